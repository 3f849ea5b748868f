/* What tools read from one broker and change in it: its runtime info, offsets, topics and messages.
 */
#include "base/memory_budget.h"
#include "broker/state.h"
#include "codec/body/body_host.h"
#include "codec/body/body_progress.h"
#include "codec/body/body_resources.h"
#include "codec/body/body_stats.h"
#include "codec/stored/excerpt.h"
#include "codec/stored/record.h"
#include "flow/consuming/classes_kit.h"
#include "flow/operations/operator_kit.h"
#include "flow/operations/why_kit.h"
#include "store/keep.h"

/* Topic T has one queue. `setting` may be NULL. */
static struct flow *start(const char *setting)
{
    struct flow *f = flow_start((const char *[]){setting, NULL});
    flow_make_topic(f, "T", 1);
    return f;
}

static int64_t now_ms(struct flow *f)
{
    return tasks_wall_ms(rpc_tasks(f->loop));
}

static struct slice read_runtime(struct flow *f)
{
    return operator_do(f, NULL, REQUEST_GET_BROKER_RUNTIME_INFO, "", NULL)->body;
}

static struct slice describe_topic(struct flow *f, const char *topic)
{
    return access_ask(f, NULL, REQUEST_GET_TOPIC_CONFIG, NULL, "topic=%s", topic)->body;
}

static struct slice count_skipped(struct flow *f, const char *fields)
{
    struct why why;
    operator_read(f, NULL, REQUEST_WHY_GROUP, fields, &why_bean, &why);
    return why_fact(&why, "recentlySkipped");
}

/* --- the broker --- */

TEST(runtime_info, has_rates_send_times_and_the_age_of_the_oldest_message)
{
    struct flow *f = start(NULL);
    EXPECT_EQ(flow_metric(f, "earliestMessageTimeStamp"), -1);
    sim_run_for(f->sim, 11000);
    for (int i = 0; i < 20; i++)
        flow_send(f, "T", 0, "", "x");
    sim_run_for(f->sim, 10000);
    struct slice info = read_runtime(f);
    why_expect_text(info, "\"putTps\":\"2.0000 2.0000 0.0000\"");
    why_expect_text(info, "[5~10s]:0 [10s~]:0 \"");
    EXPECT_EQ(flow_metric(f, "sendThreadPoolQueueSize"), 0);
    EXPECT_EQ(flow_metric(f, "msgPutTotalTodayMorning"), 0);
    EXPECT_EQ(flow_metric(f, "earliestMessageTimeStamp"),
              flow_pull(f, "T", 0, 0, "*").messages[0].store_ms);
    flow_stop(f);
}

TEST(runtime_info, has_the_use_of_the_disk_and_zeros_for_a_size_that_is_unknown)
{
    struct flow *f = start(NULL);
    sim_fs_set_used(f->disk, 42);
    sim_run_for(f->sim, 21000);
    struct slice info = read_runtime(f);
    why_expect_text(info, "\"commitLogDirCapacity\":\"Total : 0 B, Free : 0 B.\"");
    why_expect_text(info, "\"commitLogDiskRatio\":\"0.42\"");
    flow_stop(f);
}

TEST(runtime_info, has_the_progress_of_each_configured_delay_level)
{
    struct flow *f = start("messageDelayLevel=1s 1h");
    for (int i = 0; i < 3; i++)
        flow_send(f, "T", 0, i ? "DELAY=1" : "DELAY=2", "x");
    sim_run_for(f->sim, 3000);
    struct slice info = read_runtime(f);
    why_expect_text(info, "\"scheduleMessageOffset_1\":\"2,2\"");
    why_expect_text(info, "\"scheduleMessageOffset_2\":\"0,1\"");
    EXPECT(!access_contains(info, "scheduleMessageOffset_3"));
    flow_stop(f);
}

TEST(runtime_info, says_how_far_a_stopped_timer_wheel_is_behind)
{
    struct flow *f = start("timerStopDequeue=true");
    flow_send(f, "T", 0, "TIMER_DELAY_SEC=5", "x");
    sim_run_for(f->sim, 2000);
    EXPECT_EQ(flow_metric(f, "timerReadBehind"), 0);
    EXPECT_EQ(flow_metric(f, "timerOffsetBehind"), 0);
    operator_do(f, NULL, REQUEST_UPDATE_BROKER_CONFIG, "", "timerStopEnqueue=true");
    flow_send(f, "T", 0, "TIMER_DELAY_SEC=5", "x");
    sim_run_for(f->sim, 13000);
    assert_in_range(flow_metric(f, "timerReadBehind"), 9, 11);
    EXPECT_EQ(flow_metric(f, "timerOffsetBehind"), 1);
    flow_stop(f);
}

TEST(runtime_info, says_what_keeps_a_log_file_that_is_due_to_go)
{
    static char body[4001];
    struct flow *f = flow_start((const char *[]){"mappedFileSizeCommitLog=65536", NULL});
    memset(body, 'x', sizeof body - 1);
    flow_make_topic(f, "T", 1);
    store_keep_log(f->broker->store, KEEPER_BACKUP, 0);
    EXPECT(!access_contains(read_runtime(f), "commitLogHeldBy"));
    for (int i = 0; i < 40; i++)
        flow_send(f, "T", 0, "", body);
    sim_fs_set_used(f->disk, 88); /* Above diskSpaceCleanForciblyRatio, every file is due. */
    sim_run_for(f->sim, 21000);
    why_expect_text(read_runtime(f), "\"commitLogHeldBy\":\"the backup, which has not uploaded");
    flow_stop(f);
}

TEST(broker_queries, the_resource_use_has_the_memory_budget_and_all_that_counts_against_it)
{
    enum { BUDGET_BYTES = 1 << 30, HELD_BYTES = 64 << 20 };
    struct flow *f = start(NULL);
    struct resource_use unlimited, limited;
    operator_read(f, NULL, REQUEST_GET_RESOURCE_USE, "", &resource_use_bean, &unlimited);
    memory_budget_set(BUDGET_BYTES);
    memory_count(MEMORY_MESSAGES, HELD_BYTES);
    operator_read(f, NULL, REQUEST_GET_RESOURCE_USE, "", &resource_use_bean, &limited);
    memory_count(MEMORY_MESSAGES, -HELD_BYTES);
    memory_budget_set(0);
    EXPECT_EQ(unlimited.budget_bytes, 0);
    EXPECT_EQ(limited.budget_bytes, BUDGET_BYTES);
    assert_in_range(limited.budget_used_bytes - unlimited.budget_used_bytes, HELD_BYTES - (1 << 20),
                    HELD_BYTES + (1 << 20));
    flow_stop(f);
}

TEST(broker_queries, a_single_broker_is_no_follower)
{
    struct flow *f = start(NULL);
    struct host_facts facts;
    operator_read(f, NULL, REQUEST_GET_HOST_FACTS, "", &host_facts_bean, &facts);
    EXPECT(!facts.is_follower);
    flow_stop(f);
}

/* --- heartbeats --- */

TEST(heartbeats, only_a_heartbeat_without_a_fingerprint_is_always_asked_for_its_subscriptions)
{
    static const char *const cases[][2] = {
        {"{'clientID':'c'}", "true"},
        {"{'clientID':'c','heartbeatFingerprint':7}", "false"},
    };
    struct flow *f = start(NULL);
    for (size_t i = 0; i < 2; i++) {
        const struct frame *reply = operator_do(f, NULL, REQUEST_HEART_BEAT, "", cases[i][0]);
        EXPECT_TEXT(frame_get(reply, SLICE("IS_SUB_CHANGE")), cases[i][1]);
    }
    flow_stop(f);
}

TEST(heartbeats, the_retry_topic_of_a_group_is_ordered_if_its_topic_is)
{
    struct flow *f = start(NULL);
    operator_do(f, NULL, REQUEST_UPDATE_AND_CREATE_TOPIC, TOPIC_FIELDS "topic=Ordered&order=true",
                NULL);
    flow_subscribe(f, f->caller, "c", "G", "Ordered", "*", 1);
    flow_subscribe(f, f->caller, "c", "H", "T", "*", 1);
    why_expect_text(describe_topic(f, "%RETRY%G"), "\"order\":true");
    why_expect_text(describe_topic(f, "%RETRY%H"), "\"order\":false");
    flow_stop(f);
}

TEST(heartbeats, a_broker_that_rejects_pull_consumers_still_registers_push_consumers)
{
    struct flow *f = start("rejectPullConsumerEnable=true");
    operator_do(f, NULL, REQUEST_HEART_BEAT, "",
                "{'clientID':'c','consumerDataSet':[{'groupName':'Pulls','consumeType':"
                "'CONSUME_ACTIVELY'},{'groupName':'G','consumeType':'CONSUME_PASSIVELY'}]}");
    why_expect_text(
        operator_do(f, NULL, REQUEST_GET_CONSUMER_LIST_BY_GROUP, "consumerGroup=G", NULL)->body,
        "[\"c\"]");
    why_expect_text(
        access_ask(f, NULL, REQUEST_GET_CONSUMER_LIST_BY_GROUP, NULL, "consumerGroup=Pulls")
            ->remark,
        "no consumer for this group");
    flow_stop(f);
}

TEST(heartbeats, a_class_whose_heartbeat_was_answered_survives_a_power_cut)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer one = consumer_join(f, "one", "A:x");
    sim_run_for(f->sim, 6000);
    struct class_consumer two = consumer_join(f, "two", "A:y");
    flow_cut_power(f);
    EXPECT_EQ(classes_of(f).classes.count, 2);
    consumer_leave(&one);
    consumer_leave(&two);
    flow_stop(f);
}

/* --- topics and offsets --- */

TEST(broker_queries, topic_stats_cover_all_queues_and_consume_stats_the_readable_ones)
{
    struct flow *f = start("fileReservedTime=48");
    struct topic_stats topic;
    struct consume_stats group;
    operator_set_queues(f, "T", 2, 3);
    flow_send(f, "T", 1, "", "x");
    operator_read(f, NULL, REQUEST_GET_TOPIC_STATS_INFO, "topic=T&size=true", &topic_stats_bean,
                  &topic);
    EXPECT_EQ(topic.queues.count, 3);
    EXPECT_EQ(topic.queues.items[0].last_update_ms, 0);
    EXPECT_EQ(topic.queues.items[1].last_update_ms,
              flow_pull(f, "T", 1, 0, "*").messages[0].store_ms);
    EXPECT_TEXT(topic.size->kept_for, "2d");
    operator_read(f, NULL, REQUEST_GET_CONSUME_STATS, "consumerGroup=G&topic=T",
                  &consume_stats_bean, &group);
    EXPECT_EQ(group.queues.count, 2);
    flow_make_topic_with(f, "U", 1, "+reserve.time=5");
    operator_read(f, NULL, REQUEST_GET_TOPIC_STATS_INFO, "topic=U&size=true", &topic_stats_bean,
                  &topic);
    EXPECT_TEXT(topic.size->kept_for, "5h");
    flow_stop(f);
}

TEST(broker_queries, a_time_span_has_the_store_time_of_the_last_consumed_message)
{
    struct flow *f = start(NULL);
    struct time_spans spans;
    for (int i = 0; i < 3; i++) {
        flow_send(f, "T", 0, "", "x");
        sim_run_for(f->sim, 1000);
    }
    struct pulled all = flow_pull(f, "T", 0, 0, "*");
    for (int offset = 0; offset <= 2; offset += 2) {
        operator_commit(f, "G", "T", 0, offset);
        operator_read(f, NULL, REQUEST_QUERY_CONSUME_TIME_SPAN, "group=G&topic=T", &time_spans_bean,
                      &spans);
        EXPECT_EQ(spans.queues.items[0].consume_ms, all.messages[offset ? offset - 1 : 0].store_ms);
    }
    flow_stop(f);
}

TEST(broker_queries, a_java_slave_gets_the_offsets_without_the_table_that_it_cannot_parse)
{
    struct flow *f = start(NULL);
    flow_send(f, "T", 0, "", "x");
    flow_pull(f, "T", 0, 0, "*");
    operator_commit(f, "G", "T", 0, 0);
    for (int is_java = 0; is_java < 2; is_java++) {
        if (is_java) caller_act_as_java(f->caller);
        struct answer *a =
            caller_call(f->caller, REQUEST_GET_ALL_CONSUMER_OFFSET, NULL, NULL, SLICE(""));
        why_expect_text(a->frame.body, "\"T@G\":{0:0}");
        EXPECT_EQ(access_contains(a->frame.body, "\"T@G\":{0:1}"), !is_java);
        answer_free(a);
    }
    flow_stop(f);
}

TEST(broker_queries, a_reset_to_the_end_skips_the_unacknowledged_pops_too)
{
    struct flow *f = start(NULL);
    for (int i = 0; i < 5; i++)
        flow_send(f, "T", 0, "", "x");
    struct pop_header header = pop_fields(f);
    header.max_msg_nums = 2;
    EXPECT_EQ(pop_with(f, &header).count, 2);
    operator_do(f, NULL, REQUEST_INVOKE_BROKER_TO_RESET_OFFSET,
                "topic=T&group=G&timestamp=-1&isForce=true", NULL);
    EXPECT_TEXT(count_skipped(f, "consumerGroup=G"), "5");
    flow_stop(f);
}

TEST(broker_queries, a_clone_takes_the_slowest_class_of_each_queue_and_counts_what_it_skips)
{
    static const int64_t offsets[][CLASS_QUEUES] = {{1, 3}, {3, 2}};
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer consumers[] = {consumer_join(f, "one", "A:x"),
                                         consumer_join(f, "two", "A:y")};
    for (int32_t id = 0; id < CLASS_QUEUES; id++) {
        for (int i = 0; i < 3; i++)
            classes_send(f, "A", id, "x");
        operator_commit(f, "Copy", "A", id, 0);
    }
    for (size_t i = 0; i < 2; i++) {
        consumer_poll(&consumers[i]);
        for (int32_t id = 0; id < CLASS_QUEUES; id++) {
            struct update_offset_header header = {.consumer_group = SLICE("G"),
                                                  .topic = SLICE("A"),
                                                  .queue_id = id,
                                                  .commit_offset = offsets[i][id]};
            EXPECT_EQ(consumer_request(&consumers[i], REQUEST_UPDATE_CONSUMER_OFFSET,
                                       &update_offset_kind, &header, NULL),
                      0);
        }
    }
    operator_do(f, NULL, REQUEST_CLONE_GROUP_OFFSET, "srcGroup=G&destGroup=Copy&topic=A", NULL);
    EXPECT_EQ(flow_offset(f, "Copy", "A", 0), 1);
    EXPECT_EQ(flow_offset(f, "Copy", "A", 1), 2);
    EXPECT_TEXT(count_skipped(f, "consumerGroup=Copy"), "3");
    consumer_leave(&consumers[0]);
    consumer_leave(&consumers[1]);
    flow_stop(f);
}

TEST(broker_queries, deleting_a_topic_keeps_the_retry_topic_of_a_group_with_a_similar_name)
{
    struct flow *f = start(NULL);
    flow_subscribe(f, f->caller, "c", "G", "Other", "*", 1);
    flow_subscribe(f, f->caller, "c", "G_T", "Other", "*", 1);
    operator_do(f, NULL, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
    why_expect_text(describe_topic(f, "%RETRY%G_T"), "\"topicName\":\"%RETRY%G_T\"");
    flow_stop(f);
}

TEST(broker_queries, a_new_request_mode_is_logged)
{
    struct flow *f = start(NULL);
    classes_watch_log();
    operator_do(f, NULL, REQUEST_SET_MESSAGE_REQUEST_MODE, "",
                "{'consumerGroup':'G','topic':'T','mode':'POP'}");
    classes_expect_log("group.request_mode group=\"G\" topic=\"T\" mode=POP");
    flow_stop(f);
}

/* --- messages --- */

TEST(broker_queries, a_pop_retry_is_shown_as_a_message_of_its_topic_and_of_no_other)
{
    struct flow *f = start(NULL);
    flow_make_topic(f, "%RETRY%G_T", 1);
    EXPECT_EQ(flow_send(f, "%RETRY%G_T", 0, "", "x").code, RESPONSE_SUCCESS);
    operator_do(f, NULL, REQUEST_VIEW_MESSAGE_BY_ID, "offset=0&topic=T", NULL);
    EXPECT_EQ(access_ask(f, NULL, REQUEST_VIEW_MESSAGE_BY_ID, NULL, "offset=0&topic=U")->code,
              REFUSED);
    flow_stop(f);
}

TEST(broker_queries, browsing_by_key_returns_the_newest_messages_with_the_start_of_their_bodies)
{
    static const char *const bodies[] = {"1st body", "2nd body", "3rd body"};
    struct flow *f = start(NULL);
    struct message message;
    int64_t body_bytes;
    for (size_t i = 0; i < 3; i++)
        flow_send(f, "T", 0, "KEYS=k", bodies[i]);
    sim_run_for(f->sim, 1000);
    struct slice rest =
        operator_do(f, NULL, REQUEST_BROWSE_MESSAGES,
                    "begin=0&end=9000000000000&topic=T&key=k&maxNum=2&bodyBytes=3", NULL)
            ->body;
    for (int i = 0; i < 2; i++) {
        EXPECT(excerpt_next(&rest, &message, &body_bytes));
        EXPECT_TEXT(message.body, i ? "2nd" : "3rd");
    }
    EXPECT_EQ(rest.n, 0);
    flow_stop(f);
}

TEST(broker_queries, a_query_leaves_out_the_oldest_messages_that_do_not_fit_into_a_frame)
{
    enum { MESSAGES = 5, BODY_BYTES = 3400000 };
    struct flow *f = start("mappedFileSizeCommitLog=20971520");
    struct send_header header = flow_send_fields("T", 0);
    struct buf body = BUF_EMPTY;
    struct message first;
    f->stays_warm = true;
    memset(buf_take(&body, BODY_BYTES), 'x', BODY_BYTES);
    header.properties = flow_properties("KEYS=k");
    for (int i = 0; i < MESSAGES; i++)
        EXPECT_EQ(flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &header, buf_slice(&body)).code, 0);
    buf_done(&body);
    sim_run_for(f->sim, 1000);
    struct query_message_header query = {
        .topic = SLICE("T"), .key = SLICE("k"), .max_num = MESSAGES, .end_timestamp = now_ms(f)};
    struct answer *a =
        caller_call(f->caller, REQUEST_QUERY_MESSAGE, &query_message_kind, &query, SLICE(""));
    EXPECT_EQ(record_read(a->frame.body, &first), RECORD_WHOLE);
    EXPECT_EQ(first.queue_offset, 1);
    EXPECT_EQ(a->frame.body.n, (MESSAGES - 1) * record_read_size(&first));
    answer_free(a);
    flow_stop(f);
}
