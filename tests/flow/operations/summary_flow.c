/* The summaries of topics, groups and consumers, and the hour of samples (90044 to 90048). */
#include "flow/consuming/classes_kit.h"
#include "flow/operations/operator_kit.h"
#include "flow/operations/why_kit.h"

#include "broker/stats/group_outcomes.h"
#include "broker/summary/summaries.h"
#include "codec/body/body_summary.h"

#include <stdio.h>

enum { PERIOD_MS = 10000, SAMPLES_PER_HOUR = 360 };

static const char *const keeps_connections[] = {"serverChannelMaxIdleTimeSeconds=0", NULL};

static struct group_summary find_group(struct flow *flow, const char *user, const char *name)
{
    struct group_summaries all;
    operator_read(flow, user, REQUEST_GET_GROUP_SUMMARIES, "ages=true&diff=true",
                  &group_summaries_bean, &all);
    for (size_t i = 0; i < all.rows.count; i++) {
        if (slice_eq(all.rows.items[i].name, slice_text(name))) return all.rows.items[i];
    }
    EXPECT(!"the group is listed");
    return group_summary_blank;
}

static struct topic_summary find_topic(struct flow *flow, const char *user, const char *name)
{
    struct topic_summaries all;
    operator_read(flow, user, REQUEST_GET_TOPIC_SUMMARIES, "messages=true", &topic_summaries_bean,
                  &all);
    for (size_t i = 0; i < all.rows.count; i++) {
        if (slice_eq(all.rows.items[i].name, slice_text(name))) return all.rows.items[i];
    }
    EXPECT(!"the topic is listed");
    return (struct topic_summary){0};
}

static struct group_queues describe(struct flow *flow)
{
    struct group_queues queues;
    operator_read(flow, NULL, REQUEST_GET_GROUP_QUEUES, "consumerGroup=G", &group_queues_bean,
                  &queues);
    return queues;
}

static struct traffic read_traffic(struct flow *flow)
{
    struct traffic traffic;
    operator_read(flow, NULL, REQUEST_GET_TRAFFIC, "history=true", &traffic_bean, &traffic);
    return traffic;
}

/* The list, the description, its rows and `why group` must agree on the lag of group G. */
static struct group_summary expect_lag(struct flow *flow, int64_t lag)
{
    struct why_group_header header = {.consumer_group = SLICE("G")};
    struct why why =
        why_ask(flow->caller, &flow->arena, REQUEST_WHY_GROUP, &why_group_kind, &header, "");
    int64_t explained = -1;
    EXPECT(slice_to_i64(why_fact(&why, "lag"), &explained));
    EXPECT_EQ(explained, lag);
    struct group_queues queues = describe(flow);
    int64_t sum = 0;
    for (size_t i = 0; i < queues.queues.count; i++) {
        sum += queues.queues.items[i].lag;
    }
    EXPECT_EQ(sum, lag);
    EXPECT_EQ(queues.group.lag, lag);
    struct group_summary group = find_group(flow, NULL, "G");
    EXPECT_EQ(group.lag, lag);
    return group;
}

static void expect_between(double value, double low, double high)
{
    if (value < low || value > high) print_error("%f is not in [%f, %f]\n", value, low, high);
    EXPECT(value >= low && value <= high);
}

static void make_group(struct flow *flow, const char *user, const char *group)
{
    EXPECT_EQ(
        access_ask(flow, user, REQUEST_GET_SUBSCRIPTIONGROUP_CONFIG, NULL, "group=%s", group)->code,
        RESPONSE_SUCCESS);
}

/* Topic T has one queue, and three messages that are 60, 40 and 20 s old. */
static struct flow *start_with_backlog(void)
{
    struct flow *flow = flow_start(keeps_connections);
    flow_make_topic(flow, "T", 1);
    make_group(flow, NULL, "G");
    for (int i = 0; i < 3; i++) {
        flow_send(flow, "T", 0, "TAGS=red", "x");
        sim_run_for(flow->sim, 20000);
    }
    return flow;
}

TEST(summary, a_pulling_group_lags_from_its_offset_also_when_the_message_is_not_in_memory)
{
    struct flow *flow = start_with_backlog();
    EXPECT_EQ(find_group(flow, NULL, "G").lag, SUMMARY_UNKNOWN);
    operator_commit(flow, "G", "T", 0, 1);
    flow_evict(flow);
    struct group_summary group = expect_lag(flow, 2);
    EXPECT_EQ(group.diff, 2);
    expect_between((double)group.lag_ms, 40000, 41000);
    operator_commit(flow, "G", "T", 0, 2);
    expect_between((double)expect_lag(flow, 1).lag_ms, 20000, 21000);
    operator_commit(flow, "G", "T", 0, 3);
    EXPECT_EQ(expect_lag(flow, 0).lag_ms, 0);
    EXPECT_EQ(access_ask(flow, NULL, REQUEST_GET_GROUP_QUEUES, NULL, "consumerGroup=absent")->code,
              RESPONSE_SUBSCRIPTION_GROUP_NOT_EXIST);
    flow_stop(flow);
}

static void check_popped_lag(bool ordered)
{
    struct flow *flow = start_with_backlog();
    flow->stays_warm = true;
    operator_commit(flow, "G", "T", 0, 0);
    struct pop_header header = pop_fields(flow);
    header.order = ordered;
    header_set(&header, pop, order);
    struct popped popped = pop_with(flow, &header);
    EXPECT_EQ(popped.count, 3);
    struct group_summary group = expect_lag(flow, 3);
    expect_between((double)group.lag_ms, 60000, 61000);
    EXPECT(group.tps > 0);
    EXPECT_EQ(describe(flow).queues.items[0].mode, MODE_POP);
    EXPECT_EQ(pop_ack(flow, "G", &popped.messages[0]), RESPONSE_SUCCESS);
    expect_between((double)expect_lag(flow, 2).lag_ms, 40000, 41000);
    EXPECT_EQ(pop_ack(flow, "G", &popped.messages[1]), RESPONSE_SUCCESS);
    /* The last message is delivered again: from its queue, or from the retry topic. */
    sim_run_for(flow->sim, 70000);
    expect_lag(flow, 1);
    header = pop_fields(flow);
    header.order = ordered;
    header_set(&header, pop, order);
    popped = pop_with(flow, &header);
    EXPECT_EQ(popped.count, 1);
    EXPECT_EQ(pop_ack(flow, "G", &popped.messages[0]), RESPONSE_SUCCESS);
    EXPECT_EQ(expect_lag(flow, 0).lag_ms, 0);
    flow_stop(flow);
}

TEST(summary, popped_messages_and_their_retries_count_until_they_are_acknowledged)
{
    check_popped_lag(false);
    check_popped_lag(true);
}

static int64_t queues_of(const struct group_queues *group, const char *client_id)
{
    for (size_t i = 0; i < group->members.count; i++) {
        const struct member_summary *member = &group->members.items[i];
        if (slice_eq(member->client_id, slice_text(client_id))) return member->queues;
    }
    return -2;
}

TEST(summary, the_slowest_class_gives_the_lag_and_each_class_has_its_own_holders)
{
    struct flow *flow = classes_flow_start(NULL);
    struct class_consumer fast = consumer_join(flow, "fast", "A:x");
    struct class_consumer slow = consumer_join(flow, "slow", "A:y");
    consumer_poll(&fast);
    consumer_poll(&slow);
    classes_send(flow, "A", 0, "x1");
    classes_send(flow, "A", 1, "y1");
    consumer_poll(&fast);
    EXPECT_EQ(expect_lag(flow, 2).consumers, 2);
    struct group_queues group = describe(flow);
    int behind = 0;
    for (size_t i = 0; i < group.queues.count; i++) {
        if (!slice_eq(group.queues.items[i].topic, SLICE("A"))) continue;
        EXPECT_TEXT(group.queues.items[i].holder, "slow");
        behind++;
    }
    EXPECT_EQ(behind, 2);
    EXPECT_EQ(queues_of(&group, "fast"), 2);
    EXPECT_EQ(queues_of(&group, "slow"), 2);
    consumer_poll(&slow);
    expect_lag(flow, 0);
    consumer_leave(&fast);
    consumer_leave(&slow);
    flow_stop(flow);
}

TEST(summary, a_broadcasting_group_has_no_lag_and_no_idle_member)
{
    struct flow *flow = classes_flow_start(NULL);
    struct class_consumer consumer = consumer_connect(flow, "one");
    consumer.model = MODEL_BROADCASTING;
    EXPECT_EQ(consumer_subscribe(&consumer, "A:*"), RESPONSE_SUCCESS);
    classes_send(flow, "A", 0, "x1");
    struct group_summary group = find_group(flow, NULL, "G");
    EXPECT_EQ(group.model, MODEL_BROADCASTING);
    EXPECT_EQ(group.lag, SUMMARY_UNKNOWN);
    EXPECT_EQ(group.lag_ms, SUMMARY_UNKNOWN);
    struct group_queues queues = describe(flow);
    EXPECT_EQ(queues_of(&queues, "one"), SUMMARY_UNKNOWN);
    consumer_leave(&consumer);
    flow_stop(flow);
}

static void begin_long_poll(struct caller *caller, int wait_ms)
{
    char fields[256];
    snprintf(fields, sizeof fields,
             "consumerGroup=G&topic=T&queueId=0&queueOffset=0&maxMsgNums=8&commitOffset=0&"
             "subVersion=0&subscription=*&expressionType=TAG&sysFlag=6&suspendTimeoutMillis=%d",
             wait_ms);
    access_begin(caller, NULL, REQUEST_PULL_MESSAGE, fields, (struct slice){NULL, 0});
}

TEST(summary, a_queue_belongs_to_the_last_member_that_started_a_pull)
{
    struct flow *flow = flow_start(keeps_connections);
    struct caller *old = flow_caller(flow);
    struct caller *new = flow_caller(flow);
    flow_make_topic(flow, "T", 1);
    flow_subscribe(flow, old, "old", "G", "T", "*", 1);
    flow_subscribe(flow, new, "new", "G", "T", "*", 1);
    begin_long_poll(old, 3000);
    sim_run_for(flow->sim, 100);
    EXPECT_TEXT(describe(flow).queues.items[0].holder, "old");
    begin_long_poll(new, 20000);
    sim_run_for(flow->sim, 5000);
    struct group_queues group = describe(flow);
    EXPECT_TEXT(group.queues.items[0].holder, "new");
    EXPECT_EQ(group.queues.items[0].mode, MODE_PULL);
    EXPECT_EQ(queues_of(&group, "old"), 0);
    EXPECT_EQ(queues_of(&group, "new"), 1);
    caller_close(new);
    sim_run_for(flow->sim, 100);
    EXPECT(!describe(flow).queues.items[0].holder.p);
    caller_close(old);
    flow_stop(flow);
}

TEST(summary, the_ring_keeps_an_hour_of_rates_and_lags)
{
    struct flow *flow = flow_start(keeps_connections);
    flow_make_topic(flow, "T", 1);
    make_group(flow, NULL, "G");
    operator_commit(flow, "G", "T", 0, 0);
    sim_run_for(flow->sim, PERIOD_MS + 1000);
    EXPECT(read_traffic(flow).now.send_p99_ms < 0);
    for (int i = 0; i < 20; i++) {
        flow_send(flow, "T", 0, "TAGS=red", "x");
    }
    struct traffic traffic = read_traffic(flow);
    expect_between(traffic.now.in_tps, 1, 2);
    EXPECT(traffic.now.send_p99_ms >= 0);
    expect_between(find_topic(flow, NULL, "T").in_tps, 1, 2);
    sim_run_for(flow->sim, 2 * PERIOD_MS);
    operator_commit(flow, "G", "T", 0, 15);
    sim_run_for(flow->sim, PERIOD_MS);
    traffic = read_traffic(flow);
    const struct traffic_sample *samples = traffic.history.items;
    EXPECT_EQ(traffic.history.count, 4);
    expect_between(samples[1].in_tps, 1.99, 2.01);
    EXPECT(samples[2].in_tps == 0 && samples[2].send_p99_ms < 0 && traffic.now.in_tps == 0);
    EXPECT(samples[0].lag == 0 && samples[1].lag == 20 && samples[2].lag == 20);
    EXPECT_EQ(samples[3].lag, 5);
    sim_run_for(flow->sim, (int64_t)SAMPLES_PER_HOUR * PERIOD_MS);
    traffic = read_traffic(flow);
    EXPECT_EQ(traffic.history.count, SAMPLES_PER_HOUR);
    expect_between((double)traffic.history.items[0].age_ms, 3590000, 3610000);
    EXPECT_EQ(traffic.history.items[SAMPLES_PER_HOUR - 1].lag, 5);
    flow_stop(flow);
}

TEST(summary, each_topic_and_group_has_its_own_history)
{
    struct flow *flow = flow_start(keeps_connections);
    flow_make_topic(flow, "T", 2);
    flow_make_topic(flow, "Other", 1);
    make_group(flow, NULL, "G");
    make_group(flow, NULL, "H");
    operator_commit(flow, "G", "T", 0, 0);
    operator_commit(flow, "H", "T", 0, 0);
    sim_run_for(flow->sim, PERIOD_MS + 1000);
    for (int i = 0; i < 30; i++) {
        flow_send(flow, i < 20 ? "T" : "Other", 0, "TAGS=red", "x");
    }
    sim_run_for(flow->sim, 2 * PERIOD_MS);
    operator_commit(flow, "G", "T", 0, 15);
    sim_run_for(flow->sim, 3 * PERIOD_MS);
    struct traffic topic, group;
    operator_read(flow, NULL, REQUEST_GET_TOPIC_HISTORY, "topic=T", &traffic_bean, &topic);
    operator_read(flow, NULL, REQUEST_GET_GROUP_HISTORY, "consumerGroup=G", &traffic_bean, &group);
    static const int64_t lags[] = {0, 20, 20, 5, 5, 5};
    EXPECT(topic.history.count == 6 && group.history.count == 6);
    for (size_t i = 0; i < 6; i++) {
        double tps = i == 1 ? 2 : 0;
        EXPECT_EQ(group.history.items[i].lag, lags[i]);
        EXPECT_EQ(topic.history.items[i].lag, lags[i] + (i ? 20 : 0));
        expect_between(group.history.items[i].in_tps, tps - 0.01, tps + 0.01);
        expect_between(topic.history.items[i].in_tps, tps - 0.01, tps + 0.01);
    }
    EXPECT_EQ(access_ask(flow, NULL, REQUEST_DELETE_TOPIC_IN_BROKER, NULL, "topic=T")->code, 0);
    flow_make_topic(flow, "T", 1);
    operator_read(flow, NULL, REQUEST_GET_TOPIC_HISTORY, "topic=T", &traffic_bean, &topic);
    EXPECT_EQ(topic.history.items[1].lag, 0);
    flow_stop(flow);
}

TEST(summary, a_large_broker_serves_other_requests_meanwhile)
{
    enum { GROUPS = 40, QUEUES = 4096 };
    struct flow *flow = flow_start(keeps_connections);
    struct slice no_body = {NULL, 0};
    flow_make_topic(flow, "T", QUEUES);
    flow_send(flow, "T", QUEUES - 1, "TAGS=red", "x");
    for (int i = 0; i < GROUPS; i++) {
        char name[16];
        snprintf(name, sizeof name, "G%d", i);
        make_group(flow, NULL, name);
        operator_commit(flow, name, "T", 0, 0);
    }
    EXPECT_EQ(find_group(flow, NULL, "G39").lag, 1);
    int32_t slow = access_begin(flow->caller, NULL, REQUEST_GET_GROUP_SUMMARIES, "", no_body);
    int32_t quick =
        access_begin(flow->caller, NULL, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", no_body);
    struct group_summaries all;
    const struct frame *reply = access_reply(flow, slow, 1000);
    EXPECT(reply && access_reply(flow, quick, 1000));
    EXPECT_OK(bean_decode(&group_summaries_bean, reply->body, &flow->arena, "summary", &all));
    /* The topic was deleted before the walk reached the last group. */
    EXPECT_TEXT(all.rows.items[all.rows.count - 1].name, "G39");
    EXPECT_EQ(all.rows.items[all.rows.count - 1].lag, SUMMARY_UNKNOWN);
    flow_stop(flow);
}

TEST(summary, a_user_sees_the_statistics_only_of_what_it_may_get)
{
    struct flow *flow = access_start(NULL);
    struct consumer_summaries consumers;
    access_send(flow, "root", "mine", "");
    access_send(flow, "root", "theirs", "");
    make_group(flow, "root", "G");
    const char *heartbeat = "{'clientID':'secret-host','consumerDataSet':[{'groupName':'H',"
                            "'consumeType':'CONSUME_PASSIVELY','messageModel':'CLUSTERING'}]}";
    EXPECT_EQ(access_ask(flow, "root", REQUEST_HEART_BEAT, heartbeat, "%s", "")->code, 0);
    access_add_user(flow, "viewer");
    EXPECT_EQ(access_ask(flow, "viewer", REQUEST_GET_GROUP_SUMMARIES, NULL, "%s", "")->code,
              REFUSED);
    access_add_entry(flow, "viewer", "Allow", "Topic:*", "List");
    access_add_entry(flow, "viewer", "Allow", "Group:*", "List");
    access_add_entry(flow, "viewer", "Allow", "Topic:mine", "Get");
    access_add_entry(flow, "viewer", "Allow", "Group:G", "Get");
    struct topic_summary topic = find_topic(flow, "viewer", "mine");
    EXPECT(topic.messages == 1 && topic.in_tps > 0 && topic.out_tps < 0);
    topic = find_topic(flow, "viewer", "theirs");
    EXPECT(topic.hidden && topic.messages < 0 && topic.in_tps < 0);
    EXPECT_EQ(find_group(flow, "viewer", "G").consumers, 0);
    EXPECT_EQ(find_group(flow, "root", "H").consumers, 1);
    struct group_summary group = find_group(flow, "viewer", "H");
    EXPECT(group.hidden && group.consumers < 0 && group.lag < 0 && group.tps < 0);
    operator_read(flow, "viewer", REQUEST_GET_ALL_CONSUMERS, "", &consumer_summaries_bean,
                  &consumers);
    EXPECT(consumers.rows.count == 0 && consumers.hidden == 1);
    operator_read(flow, "root", REQUEST_GET_ALL_CONSUMERS, "", &consumer_summaries_bean,
                  &consumers);
    EXPECT_TEXT(consumers.rows.items[0].connection.client_id, "secret-host");
    flow_stop(flow);
}

TEST(summary, each_offset_counts_once_when_the_offset_table_grows_meanwhile)
{
    enum { GROUPS = 30, QUEUES = 4096 };
    struct flow *flow = flow_start(keeps_connections);
    struct slice no_body = {NULL, 0};
    char text[80];
    flow_make_topic(flow, "T", QUEUES);
    flow_make_topic(flow, "U", 1);
    flow_send(flow, "T", 0, "", "x");
    for (int i = 0; i < GROUPS; i++) {
        snprintf(text, sizeof text, "G%d", i);
        make_group(flow, NULL, text);
        operator_commit(flow, text, "T", 0, 0);
    }
    int32_t slow =
        access_begin(flow->caller, NULL, REQUEST_GET_GROUP_SUMMARIES, "diff=true", no_body);
    for (int i = 0; i < GROUPS; i++) {
        snprintf(text, sizeof text, "consumerGroup=G%d&topic=U&queueId=0&commitOffset=0", i);
        access_begin(flow->caller, NULL, REQUEST_UPDATE_CONSUMER_OFFSET, text, no_body);
    }
    struct group_summaries all;
    const struct frame *reply = access_reply(flow, slow, 5000);
    EXPECT_OK(bean_decode(&group_summaries_bean, reply->body, &flow->arena, "summary", &all));
    EXPECT(all.rows.count >= GROUPS);
    for (size_t i = all.rows.count - GROUPS; i < all.rows.count; i++) {
        EXPECT_EQ(all.rows.items[i].diff, 1);
        EXPECT_EQ(all.rows.items[i].lag, 1);
    }
    flow_stop(flow);
}

TEST(summary, the_history_of_a_user_has_the_lag_of_its_groups)
{
    struct flow *flow = access_start(keeps_connections);
    const char *offset = "consumerGroup=G&topic=mine&queueId=0&commitOffset=1";
    struct traffic traffic;
    for (int i = 0; i < 6; i++)
        access_send(flow, "writer", "mine", "");
    EXPECT_EQ(access_ask(flow, "reader", REQUEST_UPDATE_CONSUMER_OFFSET, NULL, "%s", offset)->code,
              RESPONSE_SUCCESS);
    access_add_entry(flow, "reader", "Allow", "Group:G", "Get");
    sim_run_for(flow->sim, 3 * PERIOD_MS);
    operator_read(flow, "reader", REQUEST_GET_TRAFFIC, "history=true&skylarkVisibleOnly=true",
                  &traffic_bean, &traffic);
    EXPECT(traffic.history.count);
    EXPECT_EQ(traffic.history.items[traffic.history.count - 1].lag, 5);
    flow_stop(flow);
}

static struct queue_summary describe_queue(struct flow *flow, const char *topic)
{
    struct group_queues group = describe(flow);
    for (size_t i = 0; i < group.queues.count; i++) {
        if (slice_eq(group.queues.items[i].topic, slice_text(topic))) return group.queues.items[i];
    }
    EXPECT(!"the topic is listed");
    return (struct queue_summary){0};
}

static struct traffic_sample last_sample(struct flow *flow, const char *user, int32_t code,
                                         const char *fields)
{
    struct traffic traffic;
    operator_read(flow, user, code, fields, &traffic_bean, &traffic);
    EXPECT(traffic.history.count);
    return traffic.history.items[traffic.history.count - 1];
}

static void expect_rate(double value, double expected)
{
    expect_between(value, expected - 0.01, expected + 0.01);
}

TEST(summary, the_mode_of_a_queue_follows_the_last_request_or_else_the_settings)
{
    struct flow *flow = flow_start(NULL);
    flow_make_topic(flow, "T", 1);
    flow_subscribe(flow, flow->caller, "c", "G", "T", "*", 1);
    EXPECT_EQ(find_group(flow, NULL, "G").type, CONSUME_PASSIVELY);
    EXPECT_EQ(describe_queue(flow, "T").mode, MODE_PULL);
    flow_send(flow, "T", 0, "", "x");
    EXPECT_EQ(pop_once(flow).count, 1);
    EXPECT_EQ(describe_queue(flow, "T").mode, MODE_POP);
    sim_run_for(flow->sim, 100);
    flow_pull(flow, "T", 0, 1, "*");
    EXPECT_EQ(describe_queue(flow, "T").mode, MODE_PULL);
    flow_make_topic(flow, "U", 1);
    flow_subscribe(flow, flow->caller, "c", "G", "U", "*", 2);
    operator_do(flow, NULL, REQUEST_SET_MESSAGE_REQUEST_MODE, "",
                "{'consumerGroup':'G','topic':'U','mode':'POP'}");
    EXPECT_EQ(describe_queue(flow, "U").mode, MODE_POP);
    flow_stop(flow);
}

TEST(summary, a_connected_group_whose_topic_is_elsewhere_has_no_lag)
{
    struct flow *flow = flow_start(NULL);
    flow_subscribe(flow, flow->caller, "c", "G", "Elsewhere", "*", 1);
    struct group_summary group = find_group(flow, NULL, "G");
    EXPECT(group.lag == 0 && group.lag_ms == 0);
    flow_stop(flow);
}

TEST(summary, a_static_topic_is_described_by_its_logical_queue_and_offsets)
{
    struct flow *flow = flow_start(NULL);
    operator_do(flow, NULL, REQUEST_UPDATE_AND_CREATE_STATIC_TOPIC,
                TOPIC_FIELDS "topic=S&force=true",
                "{'bname':'broker-a','topic':'S','totalQueues':4,'epoch':1,'hostedQueues':{3:["
                "{'bname':'broker-b','gen':0,'queueId':1,'logicOffset':0},"
                "{'bname':'broker-a','gen':1,'queueId':0,'logicOffset':100}]}}");
    flow_subscribe(flow, flow->caller, "c", "G", "S", "*", 1);
    for (int i = 0; i < 3; i++)
        EXPECT_EQ(flow_send(flow, "S", 3, "", "x").queue_offset, 100 + i);
    EXPECT_EQ(describe_queue(flow, "S").consumer_offset, -1);
    operator_commit(flow, "G", "S", 3, 101);
    struct queue_summary queue = describe_queue(flow, "S");
    EXPECT_TEXT(queue.broker, "__syslo__global__");
    EXPECT_EQ(queue.queue_id, 3);
    EXPECT_EQ(queue.broker_offset, 103);
    EXPECT_EQ(queue.consumer_offset, 101);
    flow_stop(flow);
}

TEST(summary, a_topic_counts_the_messages_of_its_write_only_queues_and_dates_its_last_dead_letter)
{
    struct flow *flow = flow_start(NULL);
    struct topic_summaries dead;
    flow->stays_warm = true;
    operator_set_queues(flow, "T", 1, 2);
    flow_send(flow, "T", 1, "", "x");
    EXPECT_EQ(find_topic(flow, NULL, "T").messages, 1);
    make_group(flow, NULL, "G");
    operator_do(flow, NULL, REQUEST_CONSUMER_SEND_MSG_BACK, "group=G&offset=0&delayLevel=-1", NULL);
    sim_run_for(flow->sim, 1000);
    operator_read(flow, NULL, REQUEST_GET_TOPIC_SUMMARIES, "deadLetters=true",
                  &topic_summaries_bean, &dead);
    EXPECT_EQ(dead.rows.count, 1);
    EXPECT_EQ(dead.rows.items[0].last_store_ms,
              flow_pull(flow, "%DLQ%G", 0, 0, "*").messages[0].store_ms);
    flow_stop(flow);
}

TEST(summary, the_cache_of_store_times_grows_with_a_topic_and_outlasts_a_sample)
{
    struct flow *flow = start_with_backlog();
    const struct ages *ages = &feature_summaries(flow->broker)->ages;
    operator_commit(flow, "G", "T", 0, 0);
    for (int32_t queues = 1; queues <= 4; queues += 3) {
        flow_make_topic(flow, "T", queues);
        describe(flow);
        sim_run_for(flow->sim, PERIOD_MS);
        EXPECT_EQ(ages->queue_count, queues);
    }
    flow_stop(flow);
}

TEST(summary, an_idle_broker_counts_its_lag_only_every_five_minutes)
{
    struct flow *flow = flow_start(keeps_connections);
    const struct history *history = &feature_summaries(flow->broker)->history;
    sim_run_for(flow->sim, PERIOD_MS + 1000);
    EXPECT_EQ(history->counted_at, 1);
    sim_run_for(flow->sim, 29 * PERIOD_MS);
    EXPECT_EQ(history->counted_at, 1);
    sim_run_for(flow->sim, PERIOD_MS);
    EXPECT_EQ(history->counted_at, 31);
    flow_stop(flow);
}

TEST(summary, a_sample_has_the_use_of_the_disk)
{
    struct flow *flow = flow_start(NULL);
    sim_fs_set_used(flow->disk, 42);
    sim_run_for(flow->sim, 2 * PERIOD_MS + 1000);
    expect_between(read_traffic(flow).now.disk_ratio, 0.415, 0.425);
    flow_stop(flow);
}

TEST(summary, the_history_of_a_group_without_lag_has_its_deliveries_and_their_outcomes)
{
    struct flow *flow = flow_start(NULL);
    flow_make_topic(flow, "T", 1);
    operator_commit(flow, "G", "T", 0, 0);
    for (int i = 0; i < 10; i++)
        flow_send(flow, "T", 0, "", "x");
    sim_run_for(flow->sim, PERIOD_MS + 1000);
    flow_pull(flow, "T", 0, 0, "*");
    operator_commit(flow, "G", "T", 0, 10);
    group_outcomes_add(flow->broker, SLICE("G"), SLICE("T"), DELIVERY_FAILED, 20);
    group_outcomes_add(flow->broker, SLICE("G"), SLICE("T"), DELIVERY_TIMED_OUT, 40);
    sim_run_for(flow->sim, PERIOD_MS);
    struct traffic_sample sample =
        last_sample(flow, NULL, REQUEST_GET_GROUP_HISTORY, "consumerGroup=G");
    EXPECT_EQ(sample.lag, 0);
    expect_rate(sample.out_tps, 1);
    expect_rate(sample.finished_tps, 1);
    expect_rate(sample.failed_tps, 2);
    expect_rate(sample.timed_out_tps, 4);
    flow_stop(flow);
}

TEST(summary, the_history_of_a_broadcasting_group_has_the_rate_of_its_topics_and_no_lag)
{
    struct flow *flow = classes_flow_start(NULL);
    struct class_consumer consumer = consumer_connect(flow, "one");
    consumer.model = MODEL_BROADCASTING;
    EXPECT_EQ(consumer_subscribe(&consumer, "A:*"), RESPONSE_SUCCESS);
    sim_run_for(flow->sim, PERIOD_MS + 1000);
    for (int i = 0; i < 10; i++)
        classes_send(flow, "A", 0, "x");
    sim_run_for(flow->sim, PERIOD_MS);
    struct traffic_sample sample =
        last_sample(flow, NULL, REQUEST_GET_GROUP_HISTORY, "consumerGroup=G");
    expect_rate(sample.in_tps, 1);
    EXPECT_EQ(sample.lag, SUMMARY_UNKNOWN);
    consumer_leave(&consumer);
    flow_stop(flow);
}

TEST(summary, the_traffic_of_a_user_has_the_topics_that_it_consumes_and_the_groups_that_it_may_get)
{
    const char *own = "history=true&skylarkVisibleOnly=true";
    struct flow *flow = access_start(NULL);
    struct traffic traffic;
    access_add_entry(flow, "reader", "Allow", "Group:H", "Get");
    sim_run_for(flow->sim, PERIOD_MS + 1000);
    for (int i = 0; i < 30; i++)
        access_send(flow, "root", i < 20 ? "mine" : "theirs", "");
    operator_do(flow, "root", REQUEST_PULL_MESSAGE, PULL_FIELDS "consumerGroup=H&topic=mine", NULL);
    operator_do(flow, "root", REQUEST_PULL_MESSAGE, PULL_FIELDS "consumerGroup=G&topic=mine", NULL);
    sim_run_for(flow->sim, PERIOD_MS);
    struct traffic_sample sample = last_sample(flow, "reader", REQUEST_GET_TRAFFIC, own);
    expect_rate(sample.in_tps, 2);
    expect_rate(sample.out_tps, 0.8);
    operator_read(flow, "reader", REQUEST_GET_TRAFFIC, own, &traffic_bean, &traffic);
    expect_between(traffic.now.in_tps, 1.6, 2);
    expect_between(traffic.now.out_tps, 0.6, 0.8);
    flow_stop(flow);
}
