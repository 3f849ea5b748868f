/* What a user may create: the quotas on topics and groups, and the user's shares of the tables. */
#include "broker/quota/creation.h"
#include "broker/quota/holdings.h"
#include "broker/quota/queue_shares.h"
#include "broker/quota/table_shares.h"
#include "flow/consuming/classes_kit.h"
#include "flow/operations/operator_kit.h"
#include "flow/operations/why_kit.h"

#include <stdio.h>

#define MAKER SLICE("maker")

enum {
    BUDGET_BYTES = 4 << 20,
    /* The tables get half of the budget, and refuse growth at three quarters of that. */
    NEARLY_TIGHT_BYTES = BUDGET_BYTES / 2 / 4 * 3 - (32 << 10),
};

/* User `maker` may do everything to topics and groups. */
static struct flow *start(void)
{
    struct flow *f = access_start(NULL);
    access_add_user(f, "maker");
    access_add_entry(f, "maker", "Allow", "Topic:*", "All");
    access_add_entry(f, "maker", "Allow", "Group:*", "All");
    return f;
}

static const struct frame *create_topic(struct flow *f, const char *user, const char *name)
{
    return access_ask(f, user, REQUEST_UPDATE_AND_CREATE_TOPIC, NULL, TOPIC_FIELDS "topic=%s",
                      name);
}

static void create_group(struct flow *f)
{
    operator_do(f, "maker", REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "", "{'groupName':'G'}");
}

/* Sets a small budget, and returns the bytes that it has counted to fill the tables. */
static int64_t fill_tables(void)
{
    int64_t bytes = NEARLY_TIGHT_BYTES - memory_used(MEMORY_TABLES);
    memory_budget_set(BUDGET_BYTES);
    memory_count(MEMORY_TABLES, bytes);
    return bytes;
}

static void empty_tables(int64_t bytes)
{
    memory_count(MEMORY_TABLES, -bytes);
    memory_budget_set(0);
}

TEST(user_shares, the_quota_on_topics_binds_only_new_names_and_also_a_super_user_who_has_one)
{
    static const char *const users[][2] = {{"maker", "user/maker"}, {"root", "user/root"}};
    for (size_t i = 0; i < 2; i++) {
        struct flow *f = start();
        create_group(f);
        operator_set_quota(f, users[i][1], "topics", 1);
        EXPECT_EQ(create_topic(f, users[i][0], "first")->code, RESPONSE_SUCCESS);
        why_expect_text(create_topic(f, users[i][0], "G")->remark,
                        "has reached the quota of 1 topics, so G is not created");
        EXPECT_EQ(create_topic(f, users[i][0], "theirs")->code, RESPONSE_SUCCESS);
        flow_stop(f);
    }
}

TEST(user_shares, without_a_quota_a_user_may_fill_a_quarter_of_the_tables)
{
    enum { SHARE = BUDGET_BYTES / 2 / 4 / CREATED_BYTES };
    struct flow *f = start();
    const struct frame *reply;
    int created = -1;
    memory_budget_set(BUDGET_BYTES);
    do {
        char name[16];
        snprintf(name, sizeof name, "t%d", ++created);
        reply = create_topic(f, "maker", name);
    } while (reply->code == RESPONSE_SUCCESS && created <= SHARE);
    memory_budget_set(0);
    EXPECT_EQ(created, SHARE);
    why_expect_text(reply->remark, "one user's share of this broker's tables, about 128 topics");
    flow_stop(f);
}

TEST(user_shares, what_a_user_has_created_is_charged_again_after_a_restart_if_it_exists)
{
    struct flow *f = start();
    create_group(f);
    operator_do(f, "maker", REQUEST_UPDATE_CONSUMER_OFFSET,
                "consumerGroup=G&topic=mine&queueId=0&commitOffset=0", NULL);
    size_t offset_bytes = creators_offset_bytes(f->broker, MAKER);
    EXPECT(offset_bytes > 0);
    operator_do(f, "maker", REQUEST_HEART_BEAT, "",
                "{'clientID':'c','consumerDataSet':[{'groupName':'G'}]}");
    EXPECT_EQ(create_topic(f, "maker", "first")->code, RESPONSE_SUCCESS);
    EXPECT_EQ(create_topic(f, "maker", "second")->code, RESPONSE_SUCCESS);
    creators_set(f->broker, CREATED_TOPIC, SLICE("never-committed"), MAKER);
    flow_restart(f);
    struct usage_row row = operator_usage(f, "root", "user/maker").rows.items[0];
    EXPECT_EQ(row.used.of[QUOTA_TOPICS], 2);
    EXPECT_EQ(row.used.of[QUOTA_GROUPS], 1);
    /* The group's retry topic counts a quarter. */
    EXPECT_EQ(creators_bytes(f->broker, MAKER), 3 * CREATED_BYTES + CREATED_BYTES / 4);
    EXPECT_EQ(creators_offset_bytes(f->broker, MAKER), offset_bytes);
    flow_stop(f);
}

TEST(user_shares, further_offsets_are_refused_once_those_of_a_users_groups_exceed_a_share)
{
    struct flow *f = start();
    create_group(f);
    operator_do(f, "maker", REQUEST_UPDATE_CONSUMER_OFFSET,
                "consumerGroup=G&topic=mine&queueId=0&commitOffset=0", NULL);
    EXPECT_OK(creation_check_offsets(f->broker, SLICE("G")));
    memory_budget_set((int64_t)creators_offset_bytes(f->broker, MAKER));
    err_t e = creation_check_offsets(f->broker, SLICE("G"));
    memory_budget_set(0);
    EXPECT_ERR(e, ERR_BUSY);
    flow_stop(f);
}

static const struct frame *subscribe(struct flow *f, int expression_bytes)
{
    struct buf body = BUF_EMPTY;
    buf_put_text(&body, "{'clientID':'c','consumerDataSet':[{'groupName':'G','subscriptionDataSet':"
                        "[{'topic':'mine','subString':'");
    memset(buf_take(&body, (size_t)expression_bytes), 'x', (size_t)expression_bytes);
    buf_put_text(&body, "'}]}]}");
    int32_t opaque = access_begin(f->caller, "reader", REQUEST_HEART_BEAT, "", buf_slice(&body));
    buf_done(&body);
    return access_reply(f, opaque, 1000);
}

TEST(user_shares, nearly_full_tables_refuse_a_large_heartbeat_and_take_an_ordinary_one)
{
    struct flow *f = start();
    create_group(f);
    int64_t filled = fill_tables();
    const struct frame *large = subscribe(f, 100000), *ordinary = subscribe(f, 10);
    empty_tables(filled);
    why_expect_text(large->remark, "subscriptions beyond their user's share are refused");
    EXPECT_EQ(ordinary->code, RESPONSE_SUCCESS);
    flow_stop(f);
}

/* Reports so many gRPC consumers of group G, and returns how many the broker lists. */
static size_t report_guests(struct flow *f, int count)
{
    struct buf body = BUF_EMPTY;
    buf_put_text(&body, "{'consumers':[");
    for (int i = 0; i < count; i++)
        buf_printf(&body, "%s{'clientId':'c%d','group':'G'}", i ? "," : "", i);
    buf_put(&body, "]}", sizeof "]}");
    operator_do(f, "root", REQUEST_PROXY_CONSUMERS, "", (const char *)body.p);
    buf_done(&body);
    return f->broker->guests.table.count;
}

TEST(user_shares, beyond_a_share_known_grpc_consumers_stay_listed_and_new_ones_do_not)
{
    struct flow *f = start();
    create_group(f);
    EXPECT_EQ(report_guests(f, 300), 300);
    classes_watch_log();
    int64_t filled = fill_tables();
    size_t listed = report_guests(f, 301);
    empty_tables(filled);
    classes_expect_log("gRPC consumers beyond their share are not listed");
    EXPECT_EQ(listed, 300);
    flow_stop(f);
}

/* --- queues for which a message waits --- */

static struct flow *start_with_two_light_queues(void)
{
    struct flow *f =
        flow_start((const char *[]){"enableLmq=true", "enableMultiDispatch=true",
                                    "enableLmqQuota=true", "maxLmqConsumeQueueNum=2", NULL});
    flow_make_topic(f, "T", 2);
    EXPECT_EQ(flow_send(f, "T", 0, "INNER_MULTI_DISPATCH=%LMQ%old", "x").code, RESPONSE_SUCCESS);
    return f;
}

static size_t count_claims(struct flow *f)
{
    return holdings_table_shares(f->broker)->queues.count;
}

TEST(user_shares, the_light_queue_of_a_delayed_message_counts_once_from_its_send_on)
{
    struct flow *f = start_with_two_light_queues();
    EXPECT_EQ(flow_send(f, "T", 0, "INNER_MULTI_DISPATCH=%LMQ%late;DELAY=4", "x").code, 0);
    sim_run_for(f->sim, 25000);
    why_expect_text(slice_text(flow_send(f, "T", 0, "INNER_MULTI_DISPATCH=%LMQ%new", "x").remark),
                    "LMQ_CONSUME_QUEUE_NUM_EXCEEDED");
    sim_run_for(f->sim, 20000);
    operator_do(f, NULL, REQUEST_UPDATE_BROKER_CONFIG, "", "maxLmqConsumeQueueNum=3");
    EXPECT_EQ(flow_send(f, "T", 0, "INNER_MULTI_DISPATCH=%LMQ%new", "x").code, RESPONSE_SUCCESS);
    flow_stop(f);
}

TEST(user_shares, a_delayed_message_claims_until_it_is_due_the_queues_that_may_not_exist_then)
{
    static const struct {
        int32_t queue_id;
        const char *properties;
        size_t claims;
    } cases[] = {
        {0, "DELAY=4", 0},
        {1, "DELAY=4", 1},
        {0, "DELAY=4;INNER_MULTI_DISPATCH=%LMQ%old", 1},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct flow *f = start_with_two_light_queues();
        EXPECT_EQ(flow_send(f, "T", cases[i].queue_id, cases[i].properties, "x").code, 0);
        sim_run_for(f->sim, 25000);
        EXPECT_EQ(count_claims(f), cases[i].claims);
        sim_run_for(f->sim, 20000);
        EXPECT_EQ(count_claims(f), 0);
        flow_stop(f);
    }
}

TEST(user_shares, a_retry_claims_a_queue_that_has_had_no_message_except_the_first)
{
    struct flow *f = start();
    for (int32_t id = 0; id < 2; id++) {
        EXPECT_EQ(queue_shares_place_retry(f->broker, NULL, SLICE("%RETRY%G"), id), id);
        EXPECT_EQ(count_claims(f), id);
    }
    flow_stop(f);
}
