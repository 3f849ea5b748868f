/* The heir of a gone subscription class. The canary's messages have the tag "g". */
#include "base/text.h"
#include "codec/handle/message_id.h"
#include "flow/consuming/classes_kit.h"
#include "flow/security/signed_caller.h"

#include <stdio.h>

struct scene {
    struct flow *flow;
    struct class_consumer stable, canary;
};

static int32_t set_heir(struct flow *f, const char *value, const char *is_orderly)
{
    char body[128];
    snprintf(body, sizeof body,
             "{'groupName':'G','consumeMessageOrderly':%s,'attributes':{'+" HEIR_ATTRIBUTE
             "':'%s'}}",
             is_orderly, value);
    return flow_code(f, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL, body, NULL);
}

static struct scene start(const char *setting, const char *stable)
{
    struct scene s = {classes_flow_start(setting)};
    EXPECT_EQ(set_heir(s.flow, "oldest", "false"), 0);
    s.stable = consumer_join(s.flow, "stable", stable);
    s.canary = consumer_join(s.flow, "canary", "A:g");
    return s;
}

static void expect_later(struct scene *s, const char *bodies)
{
    sim_run_for(s->flow->sim, CLASS_GONE_MS);
    EXPECT_EQ(consumer_subscribe(&s->stable, s->stable.subscription), 0);
    assert_string_equal(consumer_poll(&s->stable), bodies);
}

static void stop(struct scene *s)
{
    consumer_leave(&s->stable);
    flow_stop(s->flow);
}

TEST(class_heir, gets_backlog_and_retries_until_the_class_returns)
{
    struct scene s = start(NULL, "A:x");
    classes_send(s.flow, "A", 0, "g1");
    assert_string_equal(consumer_poll(&s.canary), "g1");
    consumer_fail_last(&s.canary, 1);
    consumer_leave(&s.canary);
    classes_send(s.flow, "A", 0, "g2");
    classes_send(s.flow, "A", 0, "unwanted");
    flow_evict(s.flow);
    expect_later(&s, "g1 g2");
    EXPECT_EQ(classes_group_lag(s.flow, "A"), 0);
    EXPECT_EQ(classes_of(s.flow).classes.items[1].heirs.count, 1);
    consumer_fail_last(&s.stable, 1);
    s.canary = consumer_join(s.flow, "canary", "A:g");
    classes_send(s.flow, "A", 0, "g3");
    expect_later(&s, "g2");
    assert_string_equal(consumer_poll(&s.canary), "g3");
    consumer_leave(&s.canary);
    stop(&s);
}

TEST(class_heir, gets_no_copy_of_what_it_subscribes_to)
{
    struct scene s = start(NULL, "A:*");
    consumer_leave(&s.canary);
    classes_send(s.flow, "A", 0, "g1");
    expect_later(&s, "g1");
    expect_later(&s, "");
    EXPECT_EQ(classes_group_lag(s.flow, "A"), 0);
    stop(&s);
}

TEST(class_heir, gets_backlog_and_late_retries_of_a_dropped_class)
{
    struct scene s = start(NULL, "A:x");
    classes_send(s.flow, "A", 0, "g1");
    assert_string_equal(consumer_poll(&s.canary), "g1");
    consumer_fail_last(&s.canary, 4);
    consumer_leave(&s.canary);
    classes_send(s.flow, "A", 1, "g2");
    EXPECT_EQ(classes_drop(s.flow, 1), 0);
    classes_send(s.flow, "A", 1, "g3");
    expect_later(&s, "g2");
    consumer_fail_last(&s.stable, 1);
    expect_later(&s, "g2 g1");
    consumer_fail_last(&s.stable, 1);
    expect_later(&s, "g1");
    expect_later(&s, "");
    EXPECT(!classes_file_has(s.flow, "subscriptionClasses.json", "G%%"));
    stop(&s);
}

static void send_delayed(struct flow *f)
{
    EXPECT_EQ(flow_send(f, "A", 0, "TAGS=g;DELAY=4", "level").code, 0);
    EXPECT_EQ(flow_send(f, "A", 0, "TAGS=g;TIMER_DELAY_SEC=50", "timer").code, 0);
}

static void expect_delayed(struct scene *s)
{
    expect_later(s, "level");
    expect_later(s, "timer");
    expect_later(s, "");
    EXPECT(!classes_file_has(s->flow, "subscriptionClasses.json", "G%%"));
}

TEST(class_heir, gets_messages_that_were_delayed_beyond_the_drop_and_a_restart)
{
    struct scene s = start(NULL, "A:x");
    consumer_leave(&s.canary);
    send_delayed(s.flow);
    EXPECT_EQ(classes_drop(s.flow, 1), 0);
    expect_later(&s, "");
    flow_restart(s.flow);
    consumer_reconnect(&s.stable);
    EXPECT_EQ(consumer_subscribe(&s.stable, "A:x"), 0);
    expect_delayed(&s);
    stop(&s);
}

TEST(class_heir, keeps_what_a_drop_promised_after_it_is_turned_off)
{
    struct scene s = start(NULL, "A:x");
    consumer_leave(&s.canary);
    send_delayed(s.flow);
    EXPECT_EQ(classes_drop(s.flow, 1), 0);
    EXPECT_EQ(set_heir(s.flow, "none", "false"), 0);
    EXPECT_EQ(classes_set_mode(s.flow, "warn"), 0);
    expect_later(&s, "");
    flow_restart(s.flow);
    consumer_reconnect(&s.stable);
    EXPECT_EQ(consumer_subscribe(&s.stable, "A:x"), 0);
    expect_delayed(&s);
    stop(&s);
}

static void expect_in_reply(struct flow *f, int32_t code, const char *body, const char *text)
{
    int32_t opaque = signed_begin(f->caller, NULL, code, "consumerGroup=G", body);
    struct answer *reply = caller_reply(f->caller, opaque, CLASS_GONE_MS);
    if (!text_contains(reply->frame.body, text)) fail_msg("%.*s", SLICE_ARG(reply->frame.body));
    answer_free(reply);
}

TEST(class_heir, without_one_a_drop_and_lower_limits_are_counted)
{
    static const char *const previews[][2] = {
        {"subscriptionClassReservedMillis=168", "\"messages\":3"},
        {"subscriptionClassReservedMillis=168", "falls from 72h to 168ms"},
        {"subscriptionClassReservedMillis=2h", "\"notes\":[],\"rows\":[]"},
        {"transactionCheckInterval=60", "falls from 30s to 60ms"},
        {"transactionCheckInterval=10s", "\"notes\":[]"},
        {"transactionCheckMax=1", "falls from 15 to 1,"},
        {"minLiteTTl=30", "falls from 15m to 30ms"},
        {"mqttMaxSessionExpirySeconds=30", "falls from 720h to 30s"},
    };
    char body[128];
    struct scene s = start(NULL, "A:x");
    EXPECT_EQ(set_heir(s.flow, "none", "false"), 0);
    consumer_leave(&s.canary);
    classes_send(s.flow, "A", 0, "g1");
    send_delayed(s.flow);
    expect_later(&s, "");
    struct slice id = classes_of(s.flow).classes.items[1].id;
    snprintf(body, sizeof body, "%.*s", SLICE_ARG(id));
    expect_in_reply(s.flow, REQUEST_GET_SUBSCRIPTION_CLASSES, body, "\"dropWaiting\":2");
    for (size_t i = 0; i < sizeof previews / sizeof *previews; i++) {
        snprintf(body, sizeof body, "{\"settings\":\"%s\"}", previews[i][0]);
        expect_in_reply(s.flow, REQUEST_PREVIEW_BROKER_CONFIG, body, previews[i][1]);
    }
    classes_watch_log();
    EXPECT_EQ(flow_code(s.flow, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, previews[0][0], NULL), 0);
    sim_run_for(s.flow->sim, 2000);
    classes_expect_log("lag=1 waiting=2");
    stop(&s);
}

TEST(class_heir, a_tiny_reserved_time_drops_no_message_that_waits_for_one)
{
    struct scene s = start("subscriptionClassReservedMillis=168", "B:*");
    consumer_leave(&s.canary);
    classes_send(s.flow, "A", 0, "g1");
    expect_later(&s, "");
    expect_later(&s, "");
    EXPECT_EQ(classes_of(s.flow).classes.count, 2);
    stop(&s);
}

TEST(class_heir, gets_a_transaction_that_was_open_at_the_drop)
{
    struct scene s = start(NULL, "A:x");
    struct send_header half = flow_send_fields("A", 0);
    half.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    half.properties = flow_properties("TRAN_MSG=true;PGROUP=P;TAGS=g");
    struct sent sent = flow_send_header(s.flow, REQUEST_SEND_MESSAGE_V2, &half, SLICE("g1"));
    consumer_leave(&s.canary);
    EXPECT_EQ(classes_drop(s.flow, 1), 0);
    expect_later(&s, "");
    struct end_transaction_header end = {.producer_group = SLICE("P"),
                                         .tran_state_table_offset = sent.queue_offset,
                                         .commit_or_rollback = SYS_FLAG_TRANSACTION_COMMIT,
                                         .msg_id = SLICE("id")};
    EXPECT_OK(offset_id_parse(slice_text(sent.msg_id), &(struct addr){0}, &end.commit_log_offset));
    EXPECT_EQ(flow_code(s.flow, REQUEST_END_TRANSACTION, &end_transaction_kind, &end, "", NULL), 0);
    expect_later(&s, "g1");
    for (int i = 0; i < 5; i++)
        expect_later(&s, "");
    EXPECT(!classes_file_has(s.flow, "subscriptionClasses.json", "G%%"));
    stop(&s);
}

TEST(class_heir, gets_everything_before_the_group_leaves_isolate)
{
    struct scene s = start(NULL, "A:x");
    consumer_leave(&s.canary);
    classes_send(s.flow, "A", 0, "g1");
    send_delayed(s.flow);
    classes_watch_log();
    EXPECT_EQ(classes_set_mode(s.flow, "warn"), 0);
    classes_expect_log("lag=1 text=\"the group stays in mode isolate");
    expect_later(&s, "g1");
    expect_delayed(&s);
    EXPECT_EQ(classes_of(s.flow).classes.count, 0);
    stop(&s);
}

TEST(class_heir, that_pops_gets_a_push_retry_that_is_due_after_the_drop)
{
    struct flow *f = classes_flow_start("enablePropertyFilter=true");
    EXPECT_EQ(set_heir(f, "oldest", "false"), 0);
    struct pop_header pop = pop_fields(f);
    pop.topic = SLICE("A");
    pop.exp_type = SLICE("SQL92");
    pop.exp = SLICE("TAGS = 'x'");
    EXPECT_EQ(popped_by(f, f->caller, &pop, pop_begin_by(f, f->caller, &pop), 30000).count, 0);
    struct class_consumer canary = consumer_join(f, "canary", "A:g");
    classes_send(f, "A", 0, "g1");
    assert_string_equal(consumer_poll(&canary), "g1");
    consumer_fail_last(&canary, 3);
    consumer_leave(&canary);
    EXPECT_EQ(classes_drop(f, 1), 0);
    sim_run_for(f->sim, 13000);
    pop.born_time = pop_fields(f).born_time;
    struct popped got = popped_by(f, f->caller, &pop, pop_begin_by(f, f->caller, &pop), 30000);
    EXPECT_EQ(got.count, 1);
    EXPECT_EQ(pop_ack(f, "G", &got.messages[0]), 0);
    EXPECT_EQ(classes_of(f).classes.items[0].lag, 0);
    flow_stop(f);
}

static int64_t count_stored(struct flow *f, const char *topic)
{
    struct max_offset_header h = {.topic = slice_text(topic)};
    struct answer *a =
        caller_call(f->caller, REQUEST_GET_MAX_OFFSET, &max_offset_kind, &h, SLICE(""));
    struct query_offset_reply_header reply;
    EXPECT_OK(header_decode(&query_offset_reply_kind, &a->frame, &reply));
    answer_free(a);
    return reply.offset;
}

static void pop_with_tag_x(struct scene *s, int seconds)
{
    for (int i = 0; i < seconds; i += 5) {
        struct pop_header pop = pop_fields(s->flow);
        pop.topic = SLICE("A");
        pop.exp_type = SLICE("TAG");
        pop.exp = SLICE("x");
        EXPECT_EQ(pop_with(s->flow, &pop).count, 0);
        sim_run_for(s->flow->sim, 5000);
    }
}

static struct scene start_with_unread_copy(void)
{
    struct scene s = start(NULL, "A:x");
    assert_string_equal(consumer_poll(&s.stable), "");
    consumer_leave(&s.canary);
    classes_send(s.flow, "A", 0, "g1");
    sim_run_for(s.flow->sim, 70000);
    EXPECT_EQ(count_stored(s.flow, "%RETRY%G"), 1);
    return s;
}

TEST(class_heir, an_unread_copy_waits_when_the_last_consumer_pops_and_leaves)
{
    struct scene s = start_with_unread_copy();
    pop_with_tag_x(&s, 5);
    consumer_leave(&s.stable);
    sim_run_for(s.flow->sim, 70000);
    s.stable = consumer_join(s.flow, "stable", "A:x");
    expect_later(&s, "g1");
    stop(&s);
}

TEST(class_heir, an_unread_copy_becomes_a_dead_letter_when_only_pops_with_tags_remain)
{
    struct scene s = start_with_unread_copy();
    consumer_leave(&s.stable);
    classes_watch_log();
    pop_with_tag_x(&s, 90);
    classes_expect_log("the group pops, and subscribes to other tags");
    EXPECT_EQ(count_stored(s.flow, "%DLQ%G"), 1);
    flow_stop(s.flow);
}

TEST(class_heir, a_message_without_room_for_a_copy_becomes_a_dead_letter)
{
    static char properties[32768] = "TAGS\1g\2pad\1";
    size_t used = strlen(properties);
    memset(properties + used, 'p', sizeof properties - used - 1);
    struct scene s = start(NULL, "A:x");
    struct send_header h = flow_send_fields("A", 0);
    h.properties = slice_text(properties);
    consumer_leave(&s.canary);
    classes_send(s.flow, "A", 0, "g1");
    while (flow_send_header(s.flow, REQUEST_SEND_MESSAGE_V2, &h, SLICE("large")).code)
        EXPECT((h.properties.n -= 8) > sizeof properties / 2);
    classes_send(s.flow, "A", 0, "g2");
    expect_later(&s, "g1 g2");
    EXPECT_EQ(flow_pull(s.flow, "%DLQ%G", 0, 0, "*").count, 1);
    stop(&s);
}

TEST(class_heir, a_class_expires_only_when_no_message_needs_it)
{
    struct scene s = start("subscriptionClassReservedMillis=30000", "B:*");
    consumer_leave(&s.canary);
    classes_send(s.flow, "A", 0, "g1");
    for (int i = 0; i < 3; i++)
        expect_later(&s, "");
    EXPECT(classes_of(s.flow).classes.items[1].lacks_heir);
    EXPECT_EQ(consumer_subscribe(&s.stable, "A:x B:*"), 0);
    for (int i = 0; i < 3; i++) {
        if (i) classes_send(s.flow, "A", 0, "g1");
        expect_later(&s, "g1");
    }
    expect_later(&s, "");
    EXPECT_EQ(classes_of(s.flow).classes.count, 1);
    stop(&s);
}

TEST(class_heir, a_consumer_that_would_miss_the_copies_is_none)
{
    struct scene s = start(NULL, "A:x");
    s.stable.type = CONSUME_ACTIVELY;
    expect_later(&s, "");
    consumer_leave(&s.canary);
    classes_send(s.flow, "A", 0, "g1");
    expect_later(&s, "");
    EXPECT(classes_of(s.flow).classes.items[1].lacks_heir);
    EXPECT_EQ(classes_group_lag(s.flow, "A"), 1);
    stop(&s);
}

TEST(class_heir, gets_each_message_of_a_batch_that_is_one_record)
{
    struct scene s = start(NULL, "A:x");
    struct delete_topic_header deletion = {.topic = SLICE("A")};
    EXPECT_EQ(flow_code(s.flow, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &deletion, NULL,
                        NULL),
              0);
    flow_make_topic_with(s.flow, "A", CLASS_QUEUES, "+queue.type=BatchCQ");
    consumer_leave(&s.canary);
    struct send_header h = flow_send_fields("A", 0);
    struct buf batch = BUF_EMPTY;
    flow_batch_add(&batch, flow_properties("TAGS=g"), "g1");
    flow_batch_add(&batch, flow_properties("TAGS=g"), "g2");
    h.properties = flow_properties("UNIQ_KEY=batch;TAGS=g");
    EXPECT_EQ(flow_send_header(s.flow, REQUEST_SEND_BATCH_MESSAGE, &h, buf_slice(&batch)).code, 0);
    expect_later(&s, "g1 g2");
    buf_done(&batch);
    stop(&s);
}

TEST(class_heir, is_refused_for_an_ordered_group)
{
    struct flow *f = classes_flow_start(NULL);
    EXPECT(set_heir(f, "oldest", "true"));
    EXPECT(set_heir(f, "newest", "false"));
    EXPECT_EQ(set_heir(f, "none", "true"), 0);
    flow_stop(f);
}

TEST(class_heir, that_is_away_at_the_drop_gets_the_backlog_when_it_returns)
{
    char id[32];
    struct scene s = start(NULL, "A:x");
    consumer_leave(&s.canary);
    consumer_leave(&s.stable);
    classes_send(s.flow, "A", 0, "g1");
    snprintf(id, sizeof id, "%.*s", SLICE_ARG(classes_of(s.flow).classes.items[1].id));
    expect_in_reply(s.flow, REQUEST_GET_SUBSCRIPTION_CLASSES, id, "\"dropPassesOn\":1");
    EXPECT_EQ(classes_drop(s.flow, 1), 0);
    sim_run_for(s.flow->sim, 90000);
    s.stable = consumer_join(s.flow, "stable", "A:x");
    expect_later(&s, "g1");
    stop(&s);
}

TEST(class_heir, is_named_in_the_diagnosis_of_the_group)
{
    char text[64];
    struct scene s = start(NULL, "A:x");
    consumer_leave(&s.canary);
    classes_send(s.flow, "A", 0, "g1");
    expect_later(&s, "g1");
    snprintf(text, sizeof text, "its heir, class %.*s; its lag is 0",
             SLICE_ARG(classes_of(s.flow).classes.items[0].id));
    expect_in_reply(s.flow, REQUEST_WHY_GROUP, NULL, text);
    stop(&s);
}

TEST(class_heir, a_gone_class_waits_until_a_living_one_has_passed_a_common_message)
{
    struct scene s = start(NULL, "A:*");
    consumer_leave(&s.canary);
    classes_send(s.flow, "A", 0, "g1");
    sim_run_for(s.flow->sim, CLASS_GONE_MS);
    EXPECT_EQ(classes_stored_offset(s.flow, 1, "A", 0), 0);
    assert_string_equal(consumer_poll(&s.stable), "g1");
    sim_run_for(s.flow->sim, 2000);
    EXPECT_EQ(classes_stored_offset(s.flow, 1, "A", 0), 1);
    stop(&s);
}

TEST(class_heir, a_dropped_class_waits_for_no_living_one)
{
    struct scene s = start(NULL, "A:*");
    consumer_leave(&s.canary);
    classes_send(s.flow, "A", 0, "g1");
    EXPECT_EQ(classes_drop(s.flow, 1), 0);
    sim_run_for(s.flow->sim, CLASS_GONE_MS);
    EXPECT(!classes_file_has(s.flow, "subscriptionClasses.json", "G%%"));
    assert_string_equal(consumer_poll(&s.stable), "g1");
    stop(&s);
}

TEST(class_heir, gets_no_retry_that_a_successor_gets)
{
    struct scene s = start(NULL, "A:x");
    classes_send(s.flow, "A", 0, "g1");
    assert_string_equal(consumer_poll(&s.canary), "g1");
    assert_string_equal(consumer_poll(&s.stable), "");
    struct class_consumer next = consumer_join(s.flow, "next", "A:g||h");
    consumer_fail_last(&s.canary, 1);
    consumer_leave(&s.canary);
    expect_later(&s, "");
    assert_string_equal(consumer_poll(&next), "g1");
    consumer_leave(&next);
    stop(&s);
}

TEST(class_heir, gets_a_message_after_many_batches_of_others_right_after_the_drop)
{
    struct scene s = start(NULL, "A:x");
    consumer_leave(&s.canary);
    classes_send_many(s.flow, 500, "unwanted");
    classes_send(s.flow, "A", 0, "g1");
    EXPECT_EQ(classes_drop(s.flow, 1), 0);
    sim_run_for(s.flow->sim, 500);
    assert_string_equal(consumer_poll(&s.stable), "g1");
    stop(&s);
}
