/* Rules with an HTTP target: retries, order, and a target that is down. */
#include "flow/bridges/rule_kit.h"

#include "broker/feature.h"
#include "broker/rules/engine.h"
#include "flow/security/access_kit.h"

#include <stdio.h>

#define FROM_S "'topic':'S'," RULE_HOOK
#define DEAD "%DLQ%skylark-rule-r"
#define RETRIES "%RETRY%skylark-rule-r_S"

static struct target target;

static int64_t gap_ms(size_t call)
{
    EXPECT(call < target.count);
    return target.calls[call].started_ms - target.calls[call - 1].started_ms;
}

static void send_many(struct flow *f, const char *properties, int count)
{
    char body[16];
    for (int i = 0; i < count; i++) {
        snprintf(body, sizeof body, "%d", i);
        rule_send(f, "S", 0, properties, body);
    }
}

TEST(rule_http, a_call_carries_the_message_its_id_and_escaped_values)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r",
                "{'topic':'S','url':'http://target.test/o/${$.data.id}'," RULE_SECRET
                ",'headers':{'X-Tag':'${$.tag}'},'secretHeaders':{'Authorization':'Bearer t'}}");
    rule_send(f, "S", 0, "UNIQ_KEY=ID1;TAGS=paid", "{\"id\":\"a/b\"}");
    rule_drain(f, "r", 1000);
    EXPECT_EQ(target.count, 1);
    EXPECT_TEXT(slice_text(target.calls[0].url), "http://target.test/o/a%2Fb");
    EXPECT_TEXT(slice_text(target.calls[0].id), "ID1");
    EXPECT_TEXT(slice_text(target.calls[0].headers),
                "Content-Type: application/json\nX-Tag: paid\nAuthorization: Bearer t\n");
    EXPECT_TEXT(slice_text(target.calls[0].body), "{\"id\":\"a/b\"}");
    rule_flow_stop(f, &target);
}

TEST(rule_http, retries_with_backoff_and_then_stores_a_dead_letter)
{
    for (int is_ordered = 0; is_ordered < 2; is_ordered++) {
        struct flow *f = rule_flow_start(&target, NULL);
        target.status = 500;
        rule_create(f, "r",
                    is_ordered ? "{" FROM_S ",'maxAttempts':4,'ordered':true}"
                               : "{" FROM_S ",'maxAttempts':4}");
        rule_send(f, "S", 0, "UNIQ_KEY=ID1", "m");
        sim_run_for(f->sim, 500);
        EXPECT_EQ(rule_number(f, "r", "retrying"), 1);
        EXPECT_EQ(rule_number(f, "r", "lag"), 1);
        rule_drain(f, "r", 20000);
        EXPECT_EQ(target.count, 4);
        for (size_t i = 1; i < 4; i++) {
            int64_t delay_ms = 500 << i;
            EXPECT(gap_ms(i) >= delay_ms && gap_ms(i) < delay_ms * 12 / 10 + 1100);
            EXPECT_TEXT(slice_text(target.calls[i].id), "ID1");
        }
        EXPECT_TEXT(rule_property(f, DEAD, 0, "DLQ_REASON"),
                    "failed 4 times; last error: the target answered with HTTP status 500");
        EXPECT_TEXT(rule_property(f, DEAD, 0, "POP_CK"), "");
        EXPECT_EQ(rule_number(f, "r", "retrying"), 0);
        EXPECT_EQ(flow_metric(f, "skylark_rule_failed_attempts_total"), 4);
        rule_flow_stop(f, &target);
    }
}

TEST(rule_http, only_a_status_that_blames_the_message_ends_it_at_once)
{
    static const int statuses[][2] = {{204, 0}, {302, 0}, {400, 1}, {401, 0},
                                      {404, 0}, {413, 1}, {422, 1}, {429, 0}};
    for (size_t i = 0; i < sizeof statuses / sizeof *statuses; i++) {
        struct flow *f = rule_flow_start(&target, NULL);
        target.status = statuses[i][0];
        rule_create(f, "r", "{" FROM_S "}");
        rule_send(f, "S", 0, "", "m");
        sim_run_for(f->sim, 500);
        EXPECT_EQ(rule_number(f, "r", "deadLetters"), statuses[i][1]);
        EXPECT_EQ(rule_number(f, "r", "delivered"), target.status == 204);
        rule_flow_stop(f, &target);
    }
}

TEST(rule_http, retry_after_holds_the_whole_rule)
{
    struct flow *f = rule_flow_start(&target, NULL);
    target.status = 429;
    target.retry_after_ms = 45000;
    rule_create(f, "r", "{" FROM_S "}");
    rule_send(f, "S", 0, "", "1");
    sim_run_for(f->sim, 100);
    target.status = 200;
    target.retry_after_ms = -1;
    rule_send(f, "S", 0, "", "2");
    EXPECT(access_contains(rule_status(f, "r", "reason"), "Retry-After"));
    EXPECT(rule_number(f, "r", "nextAttemptMs") > rule_number(f, "r", "lastErrorMs") + 44000);
    rule_drain(f, "r", 60000);
    EXPECT_EQ(target.count, 3);
    EXPECT(gap_ms(1) >= 45000 && gap_ms(1) < 45500);
    rule_flow_stop(f, &target);
}

TEST(rule_http, a_target_that_is_down_leaves_the_backlog_alone_and_delays_no_other_rule)
{
    for (int status = TARGET_HANGS; status <= TARGET_REFUSES; status++) {
        struct flow *f = rule_flow_start(&target, NULL);
        target.status = status;
        send_many(f, "", 300);
        rule_create(f, "r", "{" FROM_S ",'from':'earliest'}");
        rule_create(f, "other", "{'topic':'S','targetTopic':'T','from':'earliest'}");
        rule_drain(f, "other", 500);
        for (int minute = 0; minute < 10; minute++) {
            sim_run_for(f->sim, 60000);
            EXPECT(rule_number(f, "r", "inFlight") <= 1);
        }
        EXPECT(target.count >= 20 && target.count <= 40);
        EXPECT(flow_offset(f, "skylark-rule-r", "S", 0) <= 45);
        EXPECT_EQ(rule_number(f, "r", "lag"), 300);
        EXPECT_EQ(rule_number(f, "r", "deadLetters"), 0);
        EXPECT_TEXT(rule_status(f, "r", "state"), "waiting");
        EXPECT(access_contains(rule_status(f, "r", "reason"),
                               status == TARGET_HANGS ? "no answer" : "refused"));
        target.status = 200;
        rule_drain(f, "r", 120000);
        EXPECT_EQ(rule_number(f, "r", "delivered"), 300);
        EXPECT_TEXT(rule_status(f, "r", "state"), "running");
        rule_flow_stop(f, &target);
    }
}

TEST(rule_http, a_slow_target_gets_each_message_once_and_no_more_calls_than_allowed)
{
    for (int is_ordered = 0; is_ordered < 2; is_ordered++) {
        struct flow *f = rule_flow_start(&target, NULL);
        send_many(f, "", 80);
        rule_create(f, "r",
                    is_ordered
                        ? "{" FROM_S
                          ",'from':'earliest','concurrency':3,'maxAttempts':1,'ordered':true}"
                        : "{" FROM_S ",'from':'earliest','concurrency':3,'maxAttempts':1}");
        /* The rule pops ahead while the target is fast, and must give those messages back. */
        sim_run_for(f->sim, 40);
        target.latency_ms = 9000;
        rule_drain(f, "r", 900000);
        EXPECT_EQ(target.count, 80);
        EXPECT_EQ(target.most_in_flight, is_ordered ? 1 : 3);
        if (is_ordered) EXPECT(slice_eq(target_bodies(&target, 200), rule_bodies(f, "S", 0)));
        rule_flow_stop(f, &target);
    }
}

TEST(rule_http, a_full_caller_costs_no_attempt)
{
    struct flow *f = rule_flow_start(&target, NULL);
    target.calls_max = 1;
    send_many(f, "", 10);
    rule_create(f, "r", "{" FROM_S ",'from':'earliest','maxAttempts':1}");
    rule_drain(f, "r", 2000);
    EXPECT_EQ(rule_number(f, "r", "delivered"), 10);
    rule_flow_stop(f, &target);
}

static int count_calls(const char *body)
{
    int count = 0;
    for (size_t i = 0; i < target.count; i++)
        count += !strcmp(target.calls[i].body, body);
    return count;
}

/* a1 always fails, and a2 only the first time. */
static int fail_group_a(struct target *t, const struct target_call *call)
{
    (void)t;
    return !strcmp(call->body, "a1") || (!strcmp(call->body, "a2") && count_calls("a2") == 1) ? 500
                                                                                              : 200;
}

TEST(rule_http, a_failing_message_holds_back_only_its_message_group)
{
    struct flow *f = rule_flow_start(&target, NULL);
    target.answer = fail_group_a;
    static const char *const bodies[] = {"a1", "b1", "a2", "b2", "a3"};
    for (size_t i = 0; i < 5; i++)
        rule_send(f, "S", 0, *bodies[i] == 'a' ? "__SHARDINGKEY=a" : "__SHARDINGKEY=b", bodies[i]);
    rule_create(f, "r", "{" FROM_S ",'from':'earliest','ordered':true,'maxAttempts':3}");
    sim_run_for(f->sim, 300);
    rule_send(f, "S", 0, "__SHARDINGKEY=b", "b3");
    sim_run_for(f->sim, 100);
    EXPECT_TEXT(target_bodies(&target, 200), "b1 b2 b3");
    rule_drain(f, "r", 20000);
    /* The redeliveries that a1 has caused do not count as attempts of a2. */
    EXPECT_TEXT(target_bodies(&target, 500), "a1 a1 a1 a2");
    EXPECT_TEXT(target_bodies(&target, 200), "b1 b2 b3 a2 a3");
    EXPECT_TEXT(rule_bodies(f, DEAD, 0), "a1");
    rule_flow_stop(f, &target);
}

TEST(rule_http, retries_are_delivered_after_the_rule_becomes_ordered)
{
    struct flow *f = rule_flow_start(&target, NULL);
    target.status = 500;
    rule_create(f, "r", "{" FROM_S "}");
    rule_send(f, "S", 0, "", "early");
    sim_run_for(f->sim, 100);
    EXPECT(!*rule_put(f, "update", "r", "{'ordered':true}"));
    sim_run_for(f->sim, 2000);
    target.status = 200;
    rule_send(f, "S", 0, "", "late");
    rule_drain(f, "r", 10000);
    EXPECT_TEXT(target_bodies(&target, 500), "early early");
    EXPECT_TEXT(target_bodies(&target, 200), "late early");
    rule_flow_stop(f, &target);
}

TEST(rule_http, deleting_a_rule_ends_its_calls_and_retries_and_keeps_its_dead_letters)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{" FROM_S "}");
    static const int statuses[] = {400, 500, TARGET_HANGS};
    for (size_t i = 0; i < 3; i++) {
        target.status = statuses[i];
        rule_send(f, "S", 0, "", "old");
        sim_run_for(f->sim, 1500);
    }
    EXPECT(target.in_flight && rule_bodies(f, RETRIES, 0).n);
    rule_delete(f, "r");
    EXPECT_EQ(target.in_flight, 0);
    EXPECT_EQ(flow_offset(f, "skylark-rule-r", "S", 0), -1);
    EXPECT_EQ(flow_pull(f, RETRIES, 0, 0, "*").code, RESPONSE_TOPIC_NOT_EXIST);
    EXPECT_EQ(flow_metric(f, "skylark_rules"), 0);
    target.status = 200;
    rule_create(f, "r", "{" FROM_S "}");
    rule_send(f, "S", 0, "", "new");
    sim_run_for(f->sim, 60000);
    EXPECT_TEXT(target_bodies(&target, 200), "new");
    EXPECT_TEXT(rule_bodies(f, DEAD, 0), "old");
    rule_flow_stop(f, &target);
}

TEST(rule_http, a_call_that_a_restart_cuts_off_is_made_again)
{
    struct flow *f = rule_flow_start(&target, NULL);
    target.status = TARGET_HANGS;
    rule_create(f, "r", "{" FROM_S "}");
    rule_send(f, "S", 0, "", "m");
    sim_run_for(f->sim, 100);
    flow_restart(f);
    target.status = 200;
    sim_run_for(f->sim, 21000);
    EXPECT_TEXT(target_bodies(&target, 200), "m");
    rule_flow_stop(f, &target);
}

TEST(rule_http, a_rule_is_blocked_when_its_host_is_no_longer_allowed)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{" FROM_S ",'maxAttempts':1}");
    flow_webhooks = NULL;
    flow_restart(f);
    rule_send(f, "S", 0, "", "m");
    sim_run_for(f->sim, 30000);
    EXPECT_TEXT(rule_status(f, "r", "state"), "blocked");
    flow_webhooks = &target.client;
    flow_restart(f);
    rule_drain(f, "r", 1000);
    EXPECT_TEXT(target_bodies(&target, 200), "m");
    rule_flow_stop(f, &target);
}

/* Runs a rule on a backlog with message groups of 32, and returns the most messages it has held. */
static int32_t count_most_held(const char *spec, int64_t latency_ms, int count, int body_bytes)
{
    struct flow *f = rule_flow_start(&target, NULL);
    char group[40], *body = arena_take(&f->arena, (size_t)body_bytes + 1);
    int32_t most = 0;
    memset(body, 'x', (size_t)body_bytes);
    f->stays_warm = true;
    target.latency_ms = latency_ms;
    for (int i = 0; i < count; i++) {
        snprintf(group, sizeof group, "__SHARDINGKEY=g%d", i / 32);
        rule_send(f, "S", 0, group, body);
    }
    rule_create(f, "r", spec);
    const struct rule_runner *runner = map_get(&feature_rules(f->broker)->runners, SLICE("r"));
    for (int ms = 0; ms < 3000; ms++) {
        sim_run_for(f->sim, 1);
        if (runner->held > most) most = runner->held;
    }
    target.latency_ms = 1;
    rule_drain(f, "r", 60000);
    rule_flow_stop(f, &target);
    return most;
}

#define BACKLOG "{" FROM_S ",'from':'earliest',"

TEST(rule_http, the_messages_of_a_rule_in_memory_are_limited)
{
    EXPECT_EQ(count_most_held(BACKLOG "'concurrency':8}", 50, 200, 1), 8 + 32);
    EXPECT_EQ(count_most_held(BACKLOG "'concurrency':65,'ordered':true}", 4000, 450, 1), 65 + 287);
    EXPECT_EQ(count_most_held(BACKLOG "'concurrency':256}", 4000, 20, 300000),
              (4 << 20) / 300000 + 1);
}

TEST(rule_http, the_first_dead_letter_waits_for_its_topic_also_after_a_slow_call)
{
    struct flow *f = rule_flow_start(&target, NULL);
    target.status = 400;
    target.latency_ms = 9000;
    rule_create(f, "r", "{" FROM_S "}");
    rule_send(f, "S", 0, "", "m");
    sim_run_for(f->sim, 9500);
    EXPECT_EQ(rule_number(f, "r", "deadLetters"), 1);
    EXPECT_EQ(target.count, 1);
    rule_flow_stop(f, &target);
}

TEST(rule_http, a_backlog_fills_all_calls_with_several_pops)
{
    struct flow *f = rule_flow_start(&target, NULL);
    f->stays_warm = true;
    target.latency_ms = 1000;
    send_many(f, "", 70);
    rule_create(f, "r", "{" FROM_S ",'from':'earliest','concurrency':40}");
    sim_run_for(f->sim, 100);
    EXPECT_EQ(target.in_flight, 40);
    EXPECT_EQ(rule_number(f, "r", "retrying"), 0);
    rule_flow_stop(f, &target);
}
