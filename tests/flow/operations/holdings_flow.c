/* The quotas on a user's connections and waiting requests, and what proxies report of them. */
#include "broker/quota/delay.h"
#include "broker/quota/usage.h"
#include "flow/operations/operator_kit.h"
#include "flow/operations/why_kit.h"

#include <stdio.h>

#define PULL PULL_FIELDS "consumerGroup=G&topic=mine"
#define LONG_POLL PULL "&sysFlag=6"

enum { SOON_MS = 100 };

static struct usage_row read_usage(struct flow *f)
{
    return operator_usage(f, "root", "user/reader").rows.items[0];
}

/* Reports the clients of `reader` on the flow's connection. */
static const struct frame *report(struct flow *f, int connections, int waiting)
{
    return access_ask(f, "root", REQUEST_REPORT_USER_LOAD, NULL,
                      "subject=User:reader&connections=%d&waiting=%d&refusedConnections=0&"
                      "refusedWaiting=0",
                      connections, waiting);
}

static void expect_allowance(const struct frame *reply, const char *connections,
                             const char *waiting)
{
    EXPECT_EQ(reply->code, RESPONSE_SUCCESS);
    EXPECT_TEXT(frame_get(reply, SLICE("connections")), connections);
    EXPECT_TEXT(frame_get(reply, SLICE("waiting")), waiting);
}

static void begin_wait(struct flow *f, const char *user, int32_t code, const char *fields)
{
    EXPECT(!access_reply(f, access_begin(f->caller, user, code, fields, SLICE("")), SOON_MS));
}

TEST(holdings, beyond_the_connections_a_pull_is_refused_at_once_and_a_send_after_a_pause)
{
    struct flow *f = access_start(NULL);
    access_add_entry(f, "reader", "Allow", "Topic:theirs", "Pub");
    operator_set_quota(f, "user/reader", "connections", 1);
    access_send(f, "reader", "theirs", "");
    struct caller *first = f->caller;
    f->caller = flow_caller(f);
    int32_t pull = access_begin(f->caller, "reader", REQUEST_PULL_MESSAGE, PULL, SLICE(""));
    const struct frame *reply = access_reply(f, pull, SOON_MS);
    EXPECT(reply);
    why_expect_text(reply->remark, "user reader has reached its quota: --connections 1");
    int32_t send = access_begin(f->caller, "reader", REQUEST_SEND_MESSAGE_V2,
                                SEND_FIELDS "b=theirs", SLICE("x"));
    EXPECT(!access_reply(f, send, SOON_MS));
    reply = access_reply(f, send, QUOTA_DELAY_MAX_MS);
    EXPECT(reply && reply->code == RESPONSE_SYSTEM_BUSY);
    caller_close(first);
    sim_run_for(f->sim, SOON_MS);
    access_send(f, "reader", "theirs", "");
    flow_stop(f);
}

TEST(holdings, a_proxy_may_hold_what_the_quota_leaves_beside_the_others)
{
    struct flow *f = access_start(NULL);
    expect_allowance(report(f, 3, 1), "2147483647", "2147483647");
    operator_set_quota(f, "user/reader", "connections", 5);
    operator_set_quota(f, "user/reader", "waiting", 4);
    struct caller *first = f->caller;
    f->caller = flow_caller(f);
    expect_allowance(report(f, 9, 1), "2", "3");
    struct usage_row row = read_usage(f);
    EXPECT_EQ(row.used.of[QUOTA_CONNECTIONS], 5);
    EXPECT_EQ(row.used.of[QUOTA_WAITING], 2);
    operator_set_quota(f, "user/reader", "connections", 2);
    expect_allowance(report(f, 9, 1), "0", "3");
    caller_close(first);
    flow_stop(f);
}

TEST(holdings, a_report_must_have_sensible_counts_and_ends_unless_it_is_repeated)
{
    struct flow *f = access_start(NULL);
    EXPECT_EQ(report(f, -1, 0)->code, RESPONSE_INVALID_PARAMETER);
    EXPECT_EQ(report(f, 0, 10000001)->code, RESPONSE_INVALID_PARAMETER);
    EXPECT_EQ(report(f, 3, 0)->code, RESPONSE_SUCCESS);
    sim_run_for(f->sim, 14000);
    EXPECT_EQ(read_usage(f).used.of[QUOTA_CONNECTIONS], 3);
    sim_run_for(f->sim, 11000);
    EXPECT_EQ(read_usage(f).used.of[QUOTA_CONNECTIONS], 0);
    flow_stop(f);
}

TEST(holdings, a_wait_that_its_connection_also_reports_counts_once)
{
    struct flow *f = access_start(NULL);
    EXPECT_EQ(report(f, 0, 2)->code, RESPONSE_SUCCESS);
    for (int waits = 1; waits <= 3; waits++) {
        begin_wait(f, "reader", REQUEST_PULL_MESSAGE, LONG_POLL);
        EXPECT_EQ(read_usage(f).used.of[QUOTA_WAITING], waits < 2 ? 2 : waits);
    }
    flow_stop(f);
}

TEST(holdings, every_wait_counts_except_the_notification_of_a_proxy)
{
    static const struct {
        bool is_proxied;
        int32_t code;
        int waiting;
    } steps[] = {
        {true, REQUEST_NOTIFICATION, 0},
        {true, REQUEST_PULL_MESSAGE, 1},
        {false, REQUEST_NOTIFICATION, 2},
    };
    struct flow *f = access_start(NULL);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        char fields[512];
        snprintf(fields, sizeof fields, LONG_POLL "&pollTime=20000&bornTime=%lld%s",
                 (long long)tasks_wall_ms(rpc_tasks(f->loop)),
                 steps[i].is_proxied ? "&skylarkUser=reader" : "");
        begin_wait(f, steps[i].is_proxied ? "root" : "reader", steps[i].code, fields);
        EXPECT_EQ(read_usage(f).used.of[QUOTA_WAITING], steps[i].waiting);
    }
    flow_stop(f);
}

TEST(holdings, the_record_of_an_idle_user_stays_while_it_holds_something)
{
    struct flow *f = access_start(NULL);
    access_ask(f, "reader", REQUEST_PULL_MESSAGE, NULL, PULL);
    /* This saves the hour in which an idle record would expire. */
    usage_of(f->broker, USAGE_USER, SLICE("reader"))->idle_ticks = 1000;
    sim_run_for(f->sim, 11000);
    EXPECT_EQ(read_usage(f).used.of[QUOTA_CONNECTIONS], 1);
    flow_stop(f);
}
