/* What `why` says when a group has no lag, and yet has not got what was sent. */
#include "flow/consuming/pop_kit.h"
#include "flow/operations/why_kit.h"

#include "codec/handle/message_id.h"

#include <stdio.h>
#include <stdlib.h>

static struct flow *begin(void)
{
    struct flow *f = flow_start((const char *[]){"transactionCheckInterval=10000", NULL});
    flow_make_topic(f, "T", 1);
    flow_subscribe(f, f->caller, "c1", "G", "T", "*", 1);
    return f;
}

/* Returns whether the first cause is a warning. */
static bool expect_group(struct flow *f, const char *text)
{
    struct why_group_header h = {.consumer_group = SLICE("G")};
    sim_run_for(f->sim, 1000);
    struct why why = why_ask(f->caller, &f->arena, REQUEST_WHY_GROUP, &why_group_kind, &h, text);
    return why.causes.count && why.causes.items[0].warning;
}

static void expect_message(struct flow *f, const char *text)
{
    struct why_message_header h = {.topic = SLICE("T"), .unique_key = SLICE("A")};
    why_ask(f->caller, &f->arena, REQUEST_WHY_MESSAGE, &why_message_kind, &h, text);
}

static void commit(struct flow *f, int64_t offset)
{
    struct update_offset_header h = {
        .consumer_group = SLICE("G"), .topic = SLICE("T"), .commit_offset = offset};
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h, NULL, NULL), 0);
}

static void send_for_next_minute(struct flow *f, int64_t clock_ahead_ms)
{
    char properties[80];
    struct send_header h = flow_send_fields("T", 0);
    h.born_timestamp = tasks_wall_ms(&f->loop->tasks) + clock_ahead_ms;
    snprintf(properties, sizeof properties, "UNIQ_KEY=A;TIMER_DELIVER_MS=%lld",
             (long long)h.born_timestamp + 60000);
    h.properties = flow_properties(properties);
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_MESSAGE, &h, SLICE("x")).code, 0);
}

TEST(undelivered, an_open_transaction_blames_the_checker_only_if_a_producer_can_be_asked)
{
    struct flow *f = begin();
    struct send_header h = flow_send_fields("T", 0);
    h.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    h.properties = flow_properties("UNIQ_KEY=A;TRAN_MSG=true;PGROUP=P");
    struct sent half = flow_send_header(f, REQUEST_SEND_MESSAGE, &h, SLICE("x"));
    sim_run_for(f->sim, 6000);
    EXPECT(!expect_group(f, "1 message of topic T is in an open transaction"));
    sim_run_for(f->sim, 30000);
    EXPECT(expect_group(f, "no producer of group P is registered to answer checks. Start"));
    expect_message(f, "checks reach nobody");
    const char *heartbeat = "{\"clientID\":\"c1\",\"producerDataSet\":[{\"groupName\":\"P\"}]}";
    EXPECT_EQ(flow_code(f, REQUEST_HEART_BEAT, NULL, NULL, heartbeat, NULL), 0);
    EXPECT(expect_group(f, "the checker returns UNKNOWN"));
    expect_message(f, "Check the producer's transaction checker");
    struct end_transaction_header end = {.producer_group = SLICE("P"),
                                         .commit_or_rollback = SYS_FLAG_TRANSACTION_ROLLBACK,
                                         .msg_id = SLICE("A"),
                                         .transaction_id = SLICE("A")};
    struct addr host;
    header_set(&end, end_transaction, from_transaction_check);
    EXPECT_OK(offset_id_parse(slice_text(half.msg_id), &host, &end.commit_log_offset));
    EXPECT_EQ(flow_code(f, REQUEST_END_TRANSACTION, &end_transaction_kind, &end, "", NULL), 0);
    EXPECT(!expect_group(f, "a recent transaction of topic T was rolled back"));
    expect_message(f, "was rolled back after ");
    flow_send(f, "T", 0, "", "x");
    commit(f, 0);
    flow_pull(f, "T", 0, 0, "*");
    expect_group(f, "a recent transaction of topic T was rolled back");
    flow_stop(f);
}

static void join_producers(struct flow *f, struct caller *caller, const char *id)
{
    char body[100];
    snprintf(body, sizeof body, "{\"clientID\":\"%s\",\"producerDataSet\":[{\"groupName\":\"P\"}]}",
             id);
    answer_free(caller_call(caller, REQUEST_HEART_BEAT, NULL, NULL, slice_text(body)));
    sim_run_for(f->sim, 100);
}

TEST(undelivered, the_producers_that_leave_a_transaction_open_are_named)
{
    struct flow *f = begin();
    struct caller *other = flow_caller(f);
    join_producers(f, f->caller, "c1");
    join_producers(f, other, "audit");
    flow_send(f, "T", 0, "UNIQ_KEY=A;TRAN_MSG=true;PGROUP=P", "x");
    sim_run_for(f->sim, 35000);
    expect_group(f, "Producer audit at ");
    expect_group(f, "has not answered. The transaction came from ");
    struct answer *check = caller_asked(other, REQUEST_CHECK_TRANSACTION_STATE, 1000);
    struct end_transaction_header end = {
        .producer_group = SLICE("P"), .msg_id = SLICE("A"), .from_transaction_check = true};
    header_set(&end, end_transaction, from_transaction_check);
    EXPECT(
        slice_to_i64(frame_get(&check->frame, SLICE("commitLogOffset")), &end.commit_log_offset));
    answer_free(check);
    caller_oneway(other, REQUEST_END_TRANSACTION, &end_transaction_kind, &end, SLICE(""));
    expect_group(f, "answered UNKNOWN. The transaction came from ");
    expect_message(f, "the transaction checker of producer group P answers UNKNOWN");
    caller_close(other);
    flow_stop(f);
}

static struct why ask_send(struct flow *f, const char *topic)
{
    struct why_send_header h = {.topic = slice_text(topic)};
    return why_ask(f->caller, &f->arena, REQUEST_WHY_SEND, &why_send_kind, &h, "");
}

/* Expects the text in the sentence, or in a cause with its remedy. */
static void expect_send(struct flow *f, const char *topic, const char *text)
{
    struct why why = ask_send(f, topic);
    struct buf all = BUF_EMPTY;
    buf_put_slice(&all, why.sentence);
    for (size_t i = 0; i < why.causes.count; i++)
        buf_printf(&all, "\n%.*s. %.*s", SLICE_ARG(why.causes.items[i].finding),
                   SLICE_ARG(why.causes.items[i].remedy));
    why_expect_text(buf_slice(&all), text);
    buf_done(&all);
}

/* Expects exactly these causes, separated by spaces. */
static void expect_send_causes(struct flow *f, const char *topic, const char *names)
{
    struct why why = ask_send(f, topic);
    struct buf all = BUF_EMPTY;
    for (size_t i = 0; i < why.causes.count; i++)
        buf_printf(&all, "%s%.*s", i ? " " : "", SLICE_ARG(why.causes.items[i].name));
    EXPECT_TEXT(buf_slice(&all), names);
    buf_done(&all);
}

static void expect_send_fact(struct flow *f, const char *name, const char *value)
{
    struct why_send_header h = {.topic = SLICE("T")};
    struct why why = why_ask(f->caller, &f->arena, REQUEST_WHY_SEND, &why_send_kind, &h, "valid");
    EXPECT(slice_starts(why_fact(&why, name), slice_text(value)));
}

TEST(undelivered, why_send_names_a_transaction_once_it_is_overdue)
{
    struct flow *f = begin();
    join_producers(f, f->caller, "c1");
    flow_send(f, "T", 0, "UNIQ_KEY=A;TRAN_MSG=true;PGROUP=P", "x");
    expect_send_causes(f, "T", "");
    expect_send_fact(f, "openTransactions", "1");
    sim_run_for(f->sim, 85000);
    expect_send(f, "T", "a transaction has been open for 85 s");
    expect_group(f, "(executeLocalTransaction) may also still run");
    flow_stop(f);
}

static void unregister_producer(struct flow *f, const char *group)
{
    struct unregister_client_header h = {.client_id = SLICE("c1"),
                                         .producer_group = slice_text(group)};
    EXPECT_EQ(flow_code(f, REQUEST_UNREGISTER_CLIENT, &unregister_client_kind, &h, NULL, NULL), 0);
}

TEST(undelivered, why_send_names_a_shutdown_only_if_nothing_has_arrived)
{
    struct flow *f = begin();
    unregister_producer(f, "CLIENT_INNER_PRODUCER");
    expect_send_causes(f, "T", "no_producer guess_other_cluster guess_client_failure");
    unregister_producer(f, "P");
    expect_send(f, "T", "0 s ago, a producer, of any topic, called shutdown()");
    flow_send(f, "T", 0, "", "x");
    expect_send_causes(f, "T", "");
    expect_send_fact(f, "producerShutdownSecondsAgo", "0");
    flow_stop(f);
}

TEST(undelivered, a_brief_why_send_has_the_same_causes_but_no_similar_topics)
{
    static const char *const similar_to_t[] = {"dev%T", "missing%T"};
    struct flow *f = begin();
    flow_make_topic(f, "dev%T", 1);
    for (size_t i = 0; i < sizeof similar_to_t / sizeof *similar_to_t; i++) {
        struct why full = ask_send(f, similar_to_t[i]);
        struct why_send_header h = {.topic = slice_text(similar_to_t[i]), .is_brief = true};
        header_set(&h, why_send, is_brief);
        struct why brief = why_ask(f->caller, &f->arena, REQUEST_WHY_SEND, &why_send_kind, &h, "");
        EXPECT(why_fact(&full, "similarTopics").p);
        EXPECT(!why_fact(&brief, "similarTopics").p);
        EXPECT(slice_eq(brief.sentence, full.sentence));
        EXPECT_EQ(brief.causes.count, full.causes.count);
    }
    flow_stop(f);
}

TEST(undelivered, why_send_shows_whether_messages_are_delayed)
{
    struct flow *f = begin();
    f->stays_warm = true;
    flow_send(f, "T", 0, "", "x");
    expect_send_fact(f, "sampleMessage", "the last of queue 0. It is not delayed");
    send_for_next_minute(f, 0);
    sim_run_for(f->sim, 1000);
    expect_send_fact(f, "waitingTimers", "1");
    sim_run_for(f->sim, 65000);
    expect_send_fact(f, "sampleMessage", "the last of queue 0. It is delayed");
    flow_evict(f);
    expect_send_fact(f, "sampleMessage", "not checked");
    flow_stop(f);
}

TEST(undelivered, a_property_that_only_looks_like_a_setting_is_named)
{
    static const char *const cases[][2] = {
        {"UNIQ_KEY=A;CONSUME_START_TIME=9000000000000", "sets no delay"},
        {"UNIQ_KEY=A;__STARTDELIVERTIME=1", "property __STARTDELIVERTIME"},
        {"UNIQ_KEY=A;rocketmq_TAGS=red", "sets no tag"},
        {"UNIQ_KEY=A;keys=k", "call setKeys"},
    };
    struct flow *f = begin();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        flow_send(f, "T", 0, cases[i][0], cases[i][1]);
        expect_group(f, cases[i][1]);
        expect_message(f, cases[i][1]);
        expect_message(f, "not delayed, is not transactional, has no order key, and has no tag");
    }
    struct why_send_header h = {.topic = SLICE("T")};
    struct why why = why_ask(f->caller, &f->arena, REQUEST_WHY_SEND, &why_send_kind, &h, "valid");
    /* `why send` does not wait for the disk, and says so. */
    bool is_evicted = slice_starts(why_fact(&why, "sampleMessage"), SLICE("not checked"));
    if (!is_evicted || !getenv("FLOW_EVICTS")) expect_send(f, "T", "call setKeys");
    flow_send(f, "T", 0, "CONSUME_START_TIME=-1;DELAY=0;TAGS=red;tag=red", "x");
    expect_send_causes(f, "T", "");
    flow_send(f, "T", 0, "UNIQ_KEY=A;DELAY=1;TAGS=red;__SHARDINGKEY=k", "x");
    sim_run_for(f->sim, 5000);
    expect_message(f, "is delayed, is not transactional, has an order key, and has a tag");
    flow_stop(f);
}

TEST(undelivered, why_send_remarks_on_stored_messages)
{
    struct flow *f = begin();
    join_producers(f, f->caller, "c1");
    expect_send(f, "T", "of any topic: P. If one of them sends to this topic, read its exceptions");
    flow_send(f, "T", 0, "DELAY=18", "x");
    expect_send_causes(f, "T", "");
    flow_send(f, "T", 0, "DELAY=30", "x");
    expect_send(f, "T", "a delay level above the highest");
    flow_send(f, "T", 0, "UNIQ_KEY=A;TRAN_MSG=true;PGROUP=P;DELAY=2", "x");
    expect_send(f, "T", "begins only at its commit");
    flow_make_topic(f, "U", 4);
    flow_send(f, "U", 0, "", "x");
    expect_send(f, "U", "no consumer group has a subscription");
    for (int i = 0; i < 99; i++)
        flow_send(f, "U", 2, "", "x");
    expect_send(f, "U", "queue 2 has got 99 of all 100 messages");
    flow_stop(f);
}

TEST(undelivered, why_send_recalls_slow_and_unconfirmed_sends_for_a_while)
{
    struct flow *f =
        flow_start((const char *[]){"flushDiskType=SYNC_FLUSH", "syncFlushTimeout=2000",
                                    "serverChannelMaxIdleTimeSeconds=0", NULL});
    struct send_header h = flow_send_fields("T", 0);
    flow_make_topic(f, "T", 1);
    flow_send(f, "T", 0, "", "x");
    sim_tune(f->sim)->work_max_us = 3000000;
    for (int i = 0; i < 40; i++) {
        struct caller *producer = flow_caller(f);
        caller_request(producer, REQUEST_SEND_MESSAGE, &send_kind, &h, SLICE("x"));
        sim_run_for(f->sim, i % 8 ? 6000 : 100);
        caller_close(producer);
    }
    sim_tune(f->sim)->work_max_us = 100;
    sim_run_for(f->sim, 10000);
    expect_send(f, "T", "got FLUSH_DISK_TIMEOUT instead of SEND_OK");
    expect_send(f, "T", "after its connection had closed");
    expect_send(f, "T", "took 1 s or more");
    sim_run_for(f->sim, 300000);
    expect_send_causes(f, "T",
                       "no_consumer_group no_producer guess_idle_producers guess_other_cluster "
                       "guess_client_failure");
    flow_stop(f);
}

TEST(undelivered, a_delay_is_a_warning_only_if_the_clock_of_its_producer_is_ahead)
{
    struct flow *f = begin();
    flow_send(f, "T", 0, "DELAY=18", "x");
    EXPECT(!expect_group(f, "wait on delay level 18, which is 7200 s"));
    send_for_next_minute(f, 0);
    EXPECT(!expect_group(f, "1 delayed messages of topic T are not delivered yet. A recent one"));
    send_for_next_minute(f, 28800500);
    EXPECT(expect_group(f, "is 28800 s ahead of the broker's"));
    expect_message(f, "is 28800 s ahead of the broker's");
    struct why_queue_header h = {.consumer_group = SLICE("G"), .topic = SLICE("T")};
    why_ask(f->caller, &f->arena, REQUEST_WHY_QUEUE, &why_queue_kind, &h, "2 delayed messages");
    flow_stop(f);
}

TEST(undelivered, a_delivery_time_in_the_past_is_named)
{
    struct flow *f = begin();
    send_for_next_minute(f, -3600000);
    flow_pull(f, "T", 0, 0, "*");
    commit(f, 1);
    EXPECT(!expect_group(f, "is 3600 s behind the broker's"));
    flow_stop(f);
}

TEST(undelivered, a_group_that_started_late_has_not_consumed_everything)
{
    struct flow *f = begin();
    for (int i = 0; i < 3; i++)
        flow_send(f, "T", 0, "", "x");
    flow_pull(f, "T", 0, 2, "*");
    commit(f, 3);
    EXPECT(!expect_group(f, "past 3 messages of topic T, but this broker has delivered only 1"));
    flow_pull(f, "T", 0, 0, "*");
    expect_group(f, "everything is consumed");
    flow_restart(f);
    flow_subscribe(f, f->caller, "c1", "G", "T", "*", 1);
    expect_group(f, "everything is consumed");
    flow_stop(f);
}

TEST(undelivered, an_empty_topic_is_compared_with_those_that_have_messages)
{
    struct flow *f = begin();
    flow_make_topic(f, "dev%T", 1);
    expect_group(f, "has nothing to consume");
    flow_send(f, "dev%T", 0, "", "x");
    EXPECT(!expect_group(f, "but the similar topic dev%T has"));
    flow_stop(f);
}

TEST(undelivered, the_refusal_of_an_ignored_consumer_is_recorded_with_its_cause)
{
    struct flow *f = flow_start((const char *[]){"autoCreateSubscriptionGroup=false", NULL});
    flow_subscribe(f, f->caller, "c1", "G", "T", "*", 1);
    struct consumer_list_header list = {.consumer_group = SLICE("G")};
    struct answer *a = caller_call(f->caller, REQUEST_GET_CONSUMER_LIST_BY_GROUP,
                                   &consumer_list_kind, &list, SLICE(""));
    why_expect_text(a->frame.remark, "no consumer for this group, G");
    answer_free(a);
    EXPECT(expect_group(f, "not known to this broker, and autoCreateSubscriptionGroup=false"));
    struct get_refusals_header query = {.group = SLICE("G")};
    a = caller_call(f->caller, REQUEST_GET_REFUSALS, &get_refusals_kind, &query, SLICE(""));
    why_expect_text(a->frame.body, "does not exist, and autoCreateSubscriptionGroup=false");
    answer_free(a);
    flow_stop(f);
}

TEST(undelivered, a_transaction_that_was_never_checked_tells_when_it_will_be)
{
    struct flow *f = begin();
    struct send_header h = flow_send_fields("T", 0);
    h.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    h.properties = flow_properties("UNIQ_KEY=A;TRAN_MSG=true;PGROUP=P");
    join_producers(f, f->caller, "c1");
    flow_send_header(f, REQUEST_SEND_MESSAGE, &h, SLICE("x"));
    sim_run_for(f->sim, 6000);
    EXPECT(!expect_group(f, " ms, next in "));
    expect_message(f, "after 0 transaction checks. The producer has not committed");
    flow_stop(f);
}

TEST(undelivered, a_dead_letter_that_waits_for_its_new_topic_is_counted_once)
{
    struct flow *f = begin();
    flow_make_topic(f, "%RETRY%G", 1);
    struct send_header h = flow_send_fields("%RETRY%G", 0);
    h.reconsume_times = 99;
    header_set(&h, send, reconsume_times);
    h.properties = flow_properties("UNIQ_KEY=A;RETRY_TOPIC=T");
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_MESSAGE, &h, SLICE("x")).code, 0);
    struct why_group_header group = {.consumer_group = SLICE("G")};
    struct why why = why_ask(f->caller, &f->arena, REQUEST_WHY_GROUP, &why_group_kind, &group,
                             "it has 1 dead letter");
    EXPECT_TEXT(why_fact(&why, "recentlyDead"), "1");
    flow_stop(f);
}

TEST(undelivered, producers_with_one_instance_name_are_named)
{
    for (int is_fixed = 0; is_fixed < 2; is_fixed++) {
        struct flow *f = begin();
        struct caller *caller = flow_caller(f);
        caller_act_as_java(caller);
        char body[200];
        snprintf(body, sizeof body,
                 "{\"clientID\":\"%s\",\"producerDataSet\":[{\"groupName\":\"P\"},"
                 "{\"groupName\":\"Q\"},{\"groupName\":\"CLIENT_INNER_PRODUCER\"}]}",
                 is_fixed ? "h@app" : "h@1#2");
        answer_free(caller_call(caller, REQUEST_HEART_BEAT, NULL, NULL, slice_text(body)));
        struct why_send_header h = {.topic = SLICE("T")};
        struct why why = why_ask(caller, &f->arena, REQUEST_WHY_SEND, &why_send_kind, &h, "valid");
        EXPECT_EQ(why_fact(&why, "sharedInstance").n > 0, is_fixed);
        caller_close(caller);
        flow_stop(f);
    }
}

TEST(undelivered, a_new_transaction_does_not_hide_one_that_stays_open)
{
    struct flow *f = begin();
    join_producers(f, f->caller, "c1");
    flow_send(f, "T", 0, "UNIQ_KEY=A;TRAN_MSG=true;PGROUP=P", "x");
    sim_run_for(f->sim, 33000);
    flow_send(f, "T", 0, "UNIQ_KEY=B;TRAN_MSG=true;PGROUP=P", "x");
    EXPECT(expect_group(f, "2 messages of topic T are in open transactions, which consumers do not "
                           "see. One is 36 s old and was due for 3 checks"));
    flow_stop(f);
}

TEST(undelivered, a_transaction_that_has_used_up_its_checks_is_called_given_up)
{
    struct flow *f = begin();
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, "transactionCheckMax=1", NULL),
              0);
    join_producers(f, f->caller, "c1");
    flow_send(f, "T", 0, "UNIQ_KEY=A;TRAN_MSG=true;PGROUP=P", "x");
    sim_run_for(f->sim, 35000);
    expect_group(f, "a recent transaction of topic T was given up unresolved after 1 check");
    flow_stop(f);
}
