/* Order barriers and retired queues of topic T. A message's tag is the first letter of its body. */
#include "broker/classes/classes.h"
#include "broker/pull/pull_filter.h"
#include "flow/consuming/classes_kit.h"
#include "flow/definitions/kinds_kit.h"

#include <stdio.h>

#define FIFO "attributes=+message.type=FIFO"

enum { OPENS_MS = 600, RETIRES_MS = 6000, LONG_POLL_MS = 20000, TEXT_BYTES = 512 };

static struct flow *start_fifo(int32_t queues)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic_with(f, "T", queues, "+message.type=FIFO");
    return f;
}

static void resize(struct flow *f, int32_t queues)
{
    flow_make_topic(f, "T", queues);
    sim_run_for(f->sim, OPENS_MS);
}

static void send_to(struct flow *f, int32_t queue_id, const char *body)
{
    classes_send(f, "T", queue_id, body);
}

/* Returns the body of the reply to a request that must succeed. */
static const char *ask(struct flow *f, int32_t code, const char *fields, const char *body)
{
    struct answer *a =
        caller_reply(f->caller, signed_begin(f->caller, NULL, code, fields, body), LONG_POLL_MS);
    EXPECT(a);
    if (a->frame.code) fail_msg("request %d: %.*s", code, SLICE_ARG(a->frame.remark));
    char *text = arena_take(&f->arena, a->frame.body.n + 1);
    snprintf(text, a->frame.body.n + 1, "%.*s", SLICE_ARG(a->frame.body));
    answer_free(a);
    return text;
}

static void expect_part(const char *text, const char *part)
{
    if (!strstr(text, part)) fail_msg("no %s in %s", part, text);
}

static void expect_read_queues(struct flow *f, int count)
{
    char part[TEXT_BYTES];
    sim_run_for(f->sim, RETIRES_MS);
    snprintf(part, sizeof part, "\"readQueueNums\":%d,", count);
    expect_part(ask(f, REQUEST_GET_TOPIC_CONFIG, "topic=T", NULL), part);
}

static void commit(struct flow *f, const char *group, int queue_id, int offset)
{
    char fields[TEXT_BYTES];
    snprintf(fields, sizeof fields, "consumerGroup=%s;topic=T;queueId=%d;commitOffset=%d", group,
             queue_id, offset);
    ask(f, REQUEST_UPDATE_CONSUMER_OFFSET, fields, NULL);
}

/* --- pops --- */

static struct pop_header ordered_pop(struct flow *f, int32_t queue_id, const char *tags)
{
    struct pop_header h = pop_fields(f);
    h.queue_id = queue_id;
    h.exp = slice_text(tags);
    h.poll_time = OPENS_MS;
    h.order = true;
    header_set(&h, pop, order);
    return h;
}

/* Acknowledges the messages, and expects their bodies, joined without a separator. */
static void finish(struct flow *f, const struct popped *popped, const char *bodies)
{
    struct buf all = BUF_EMPTY;
    if (popped->code != RESPONSE_POLLING_TIMEOUT) EXPECT_EQ(popped->code, RESPONSE_SUCCESS);
    for (size_t i = 0; i < popped->count; i++) {
        buf_put_slice(&all, popped->messages[i].m.body);
        EXPECT_EQ(pop_ack(f, "G", &popped->messages[i]), RESPONSE_SUCCESS);
    }
    EXPECT_TEXT(buf_slice(&all), bodies);
    buf_done(&all);
}

static void consume(struct flow *f, int32_t queue_id, const char *tags, const char *bodies)
{
    struct pop_header h = ordered_pop(f, queue_id, tags);
    struct popped popped = pop_with(f, &h);
    finish(f, &popped, bodies);
}

TEST(barrier, a_waiting_pop_wakes_when_the_last_older_message_is_acknowledged)
{
    struct flow *f = start_fifo(2);
    send_to(f, 0, "a1");
    send_to(f, 1, "b1");
    resize(f, 3);
    send_to(f, 0, "b2");
    consume(f, 0, "*", "a1");
    struct pop_header old = ordered_pop(f, 1, "*"), next = ordered_pop(f, 0, "*");
    struct popped in_flight = pop_with(f, &old);
    next.poll_time = LONG_POLL_MS;
    int32_t waiting = pop_begin_by(f, f->caller, &next);
    EXPECT_EQ(popped_by(f, f->caller, &next, waiting, 5000).code, -1);
    finish(f, &in_flight, "b1");
    struct popped woken = popped_by(f, f->caller, &next, waiting, OPENS_MS);
    finish(f, &woken, "b2");
    flow_stop(f);
}

TEST(barrier, a_new_group_passes_several_cuts_in_order_after_a_restart)
{
    struct flow *f = flow_start((const char *const[]){"flushDiskType=SYNC_FLUSH", NULL});
    flow_make_topic_with(f, "T", 4, "+message.type=FIFO");
    send_to(f, 3, "a1");
    resize(f, 8);
    send_to(f, 7, "a2");
    resize(f, 3);
    send_to(f, 1, "a3");
    flow_cut_power(f);
    expect_read_queues(f, 8);
    consume(f, -1, "*", "a1");
    consume(f, -1, "*", "a2");
    consume(f, -1, "*", "a3");
    expect_read_queues(f, 3);
    flow_stop(f);
}

TEST(barrier, it_stays_open_for_a_consumer_that_comes_rarely_and_never_waits)
{
    struct flow *f = start_fifo(1);
    send_to(f, 0, "a1");
    resize(f, 2);
    send_to(f, 1, "a2");
    consume(f, -1, "*", "a1");
    sim_run_for(f->sim, 1500000);
    caller_close(f->caller);
    f->caller = flow_caller(f);
    struct pop_header h = ordered_pop(f, -1, "*");
    h.poll_time = 0;
    EXPECT_EQ(pop_with(f, &h).count, 1);
    flow_stop(f);
}

TEST(barrier, unordered_consumers_do_not_wait)
{
    struct flow *f = start_fifo(1);
    send_to(f, 0, "a1");
    resize(f, 2);
    send_to(f, 1, "a2");
    EXPECT_EQ(flow_pull(f, "T", 1, 0, "*").count, 1);
    EXPECT_EQ(pop_once(f).count, 2);
    flow_stop(f);
}

TEST(barrier, messages_that_a_filter_leaves_out_do_not_keep_it_closed)
{
    for (int by_groups = 0; by_groups < 2; by_groups++) {
        struct flow *f = start_fifo(1);
        send_to(f, 0, "x1");
        resize(f, 2);
        send_to(f, 1, "a1");
        struct notification_header note = note_fields(f);
        struct pop_header h = ordered_pop(f, -1, "a");
        note.exp_type = h.exp_type;
        note.exp = h.exp;
        note.order = true;
        note.group_order = h.group_order = by_groups;
        header_set(&note, notification, order);
        header_set(&note, notification, group_order);
        header_set(&h, pop, group_order);
        note.queue_id = 1;
        EXPECT(!note_with(f, &note).has_msg);
        note.queue_id = 0;
        EXPECT(note_with(f, &note).has_msg);
        struct popped popped = pop_with(f, &h);
        finish(f, &popped, "a1");
        flow_stop(f);
    }
}

TEST(barrier, a_reset_closes_it_again_or_opens_it)
{
    struct flow *f = start_fifo(1);
    send_to(f, 0, "a1");
    resize(f, 2);
    send_to(f, 1, "a2");
    consume(f, -1, "*", "a1");
    consume(f, -1, "*", "a2");
    ask(f, REQUEST_INVOKE_BROKER_TO_RESET_OFFSET, "topic=T;group=G;timestamp=0;isForce=true", NULL);
    sim_run_for(f->sim, RETIRES_MS);
    consume(f, 1, "*", "");
    ask(f, REQUEST_INVOKE_BROKER_TO_RESET_OFFSET,
        "topic=T;group=G;timestamp=0;isForce=true;queueId=0;offset=1", NULL);
    sim_run_for(f->sim, RETIRES_MS);
    consume(f, -1, "*", "a2");
    flow_stop(f);
}

TEST(barrier, it_stays_closed_for_a_second_after_a_reset_which_may_not_have_reached_all_brokers)
{
    struct flow *f = start_fifo(1);
    send_to(f, 0, "a1");
    resize(f, 2);
    consume(f, -1, "*", "a1");
    sim_run_for(f->sim, RETIRES_MS);
    send_to(f, 1, "a2");
    ask(f, REQUEST_INVOKE_BROKER_TO_RESET_OFFSET,
        "topic=T;group=G;timestamp=0;isForce=true;queueId=0;offset=1", NULL);
    struct pop_header h = ordered_pop(f, 1, "*");
    int32_t waiting = pop_begin_by(f, f->caller, &h);
    EXPECT_EQ(popped_by(f, f->caller, &h, waiting, 2LL * OPENS_MS).count, 0);
    sim_run_for(f->sim, RETIRES_MS);
    consume(f, 1, "*", "a2");
    flow_stop(f);
}

static int64_t count_unfinished(struct flow *f, uint64_t filter_id)
{
    struct cut_backlog_header h = {.topic = SLICE("T"),
                                   .consumer_group = SLICE("G"),
                                   .class_id = 1,
                                   .filter_id = (int64_t)filter_id};
    struct cut_backlog_reply_header reply;
    struct answer *a =
        caller_call(f->caller, REQUEST_GET_CUT_BACKLOG, &cut_backlog_kind, &h, SLICE(""));
    EXPECT_OK(header_decode(&cut_backlog_reply_kind, &a->frame, &reply));
    answer_free(a);
    return reply.unfinished;
}

TEST(barrier, a_class_with_the_same_filter_stands_for_one_that_this_broker_does_not_know)
{
    struct flow *f = flow_start((const char *const[]){"subscriptionConsistency=isolate", NULL});
    flow_make_topic_with(f, "T", 1, "+message.type=FIFO");
    consume(f, -1, "x", "");
    consume(f, -1, "y", "");
    send_to(f, 0, "y1");
    send_to(f, 0, "x1");
    resize(f, 2);
    consume(f, -1, "x", "x1");
    uint64_t filter_of_x = classes_identify(f->broker, SLICE("G"), SLICE("T")).filter;
    EXPECT_EQ(count_unfinished(f, filter_of_x), 0);
    EXPECT_EQ(count_unfinished(f, filter_of_x + 1), 2);
    flow_stop(f);
}

TEST(barrier, expired_messages_hold_neither_a_consumer_nor_a_queue)
{
    static char filler[30000];
    struct flow *f = flow_start((const char *const[]){
        "mappedFileSizeCommitLog=65536", "maxMessageSize=32768", "fileReservedTime=0", NULL});
    flow_make_topic_with(f, "T", 2, "+message.type=FIFO");
    send_to(f, 1, "a1");
    memset(filler, 'x', sizeof filler - 1);
    for (int i = 0; i < 3; i++)
        EXPECT_EQ(flow_send(f, "Other", 0, "", filler).code, RESPONSE_SUCCESS);
    resize(f, 1);
    send_to(f, 0, "a2");
    consume(f, 0, "*", "");
    ask(f, REQUEST_DELETE_EXPIRED_COMMITLOG, "", NULL);
    sim_run_for(f->sim, 90000);
    consume(f, 0, "*", "a2");
    expect_read_queues(f, 1);
    flow_stop(f);
}

/* --- pulls --- */

static struct pulled pull_and_commit(struct flow *f, int32_t queue_id, int64_t offset)
{
    struct pull_header h = {
        .consumer_group = SLICE("G"),
        .topic = SLICE("T"),
        .queue_id = queue_id,
        .queue_offset = offset,
        .commit_offset = offset,
        .max_msg_nums = 32,
        .subscription = SLICE("*"),
        .suspend_timeout_millis = LONG_POLL_MS,
        .sys_flag = PULL_COMMITS | PULL_MAY_WAIT | PULL_HAS_SUBSCRIPTION,
    };
    return flow_pulled(
        f, caller_request(f->caller, REQUEST_PULL_MESSAGE, &pull_kind, &h, SLICE("")), OPENS_MS);
}

static struct flow *start_with_locked_queue(void)
{
    struct flow *f = flow_start((const char *const[]){"brokerName=a", NULL});
    flow_make_topic_with(f, "T", 2, "+message.type=FIFO");
    flow_subscribe(f, f->caller, "worker-1", "G", "T", "*", 1);
    ask(f, REQUEST_LOCK_BATCH_MQ, "",
        "{\"consumerGroup\":\"G\",\"clientId\":\"worker-1\",\"mqSet\":[{\"topic\":\"T\","
        "\"brokerName\":\"a\",\"queueId\":0}]}");
    send_to(f, 0, "a1");
    send_to(f, 1, "b1");
    resize(f, 3);
    send_to(f, 0, "b2");
    return f;
}

TEST(barrier, a_pull_under_a_lock_stops_at_the_cut_and_why_names_its_consumer)
{
    struct flow *f = start_with_locked_queue();
    EXPECT_EQ(pull_and_commit(f, 0, 0).next, 1);
    struct pulled held = pull_and_commit(f, 0, 1);
    EXPECT(held.code == RESPONSE_PULL_NOT_FOUND && held.next == 1);
    const char *why = ask(f, REQUEST_WHY_QUEUE, "consumerGroup=G;topic=T;queueId=0", NULL);
    expect_part(why, "worker-1 waits at an order barrier, at offset 1 of queue 0 of T");
    expect_part(why, "broker a has 1 older message that");
    commit(f, "G", 1, 1);
    EXPECT_EQ(pull_and_commit(f, 0, 1).count, 1);
    flow_stop(f);
}

TEST(barrier, it_holds_a_pull_whose_lock_a_crash_has_lost)
{
    struct flow *f = start_with_locked_queue();
    flow_crash(f);
    EXPECT_EQ(pull_and_commit(f, 0, 1).code, RESPONSE_PULL_NOT_FOUND);
    sim_run_for(f->sim, 30000);
    EXPECT_EQ(pull_and_commit(f, 0, 1).count, 1);
    flow_stop(f);
}

TEST(barrier, after_a_crash_it_holds_no_broadcasting_consumer)
{
    for (int broadcasts = 0; broadcasts < 2; broadcasts++) {
        struct flow *f = start_with_locked_queue();
        flow_crash(f);
        struct class_consumer c = consumer_connect(f, "worker-1");
        if (broadcasts) c.model = MODEL_BROADCASTING;
        EXPECT_EQ(consumer_subscribe(&c, "T:*"), RESPONSE_SUCCESS);
        EXPECT_EQ(pull_and_commit(f, 0, 1).count, broadcasts);
        consumer_leave(&c);
        flow_stop(f);
    }
}

TEST(barrier, one_pull_gets_all_messages_before_the_cut)
{
    struct flow *f = start_with_locked_queue();
    for (int i = 0; i < 10; i++)
        send_to(f, 0, "b3");
    resize(f, 4);
    for (int i = 0; i < 10; i++)
        send_to(f, 0, "b4");
    send_to(f, 1, "c1");
    commit(f, "G", 1, 1);
    pull_and_commit(f, 0, 1);
    sim_run_for(f->sim, RETIRES_MS);
    EXPECT_EQ(pull_and_commit(f, 0, 1).count, 11);
    flow_stop(f);
}

/* --- several broker groups --- */

static void move_to(struct managed *m, const char *queues)
{
    char body[TEXT_BYTES];
    snprintf(body, sizeof body, "{\"queues\":{%s}}", queues);
    kinds_change(m, A, REQUEST_RESIZE_TOPIC, "topic=T", body);
}

TEST(barrier, it_waits_for_every_earlier_broker_group_also_while_one_is_down)
{
    struct managed *m = managed_new(3, 1, NULL);
    kinds_put_topic(m, A, "T", 1, FIFO);
    send_to(managed_flow(m, A), 0, "a1");
    move_to(m, "\"broker-b\":1");
    move_to(m, "\"broker-c\":1");
    send_to(managed_flow(m, C), 0, "a2");
    consume(managed_flow(m, C), -1, "*", "");
    managed_kill(m, A);
    sim_run_for(m->sim, RETIRES_MS);
    consume(managed_flow(m, C), -1, "*", "");
    expect_part(ask(managed_flow(m, C), REQUEST_WHY_GROUP, "consumerGroup=G", NULL),
                "broker broker-a cannot report");
    managed_start(m, A);
    consume(managed_flow(m, A), -1, "*", "a1");
    expect_read_queues(managed_flow(m, A), 0);
    consume(managed_flow(m, C), -1, "*", "a2");

    managed_kill(m, A);
    managed_kill(m, C);
    managed_start(m, C);
    send_to(managed_flow(m, C), 0, "a3");
    consume(managed_flow(m, C), -1, "*", "a3");
    managed_free(m);
}

TEST(barrier, a_group_without_etcd_does_not_take_a_new_group_for_a_removed_one)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 1, FIFO);
    move_to(m, "\"broker-a\":1,\"broker-b\":1");
    kinds_cut_off(m, B);
    managed_start(m, C);
    managed_settle(m);
    move_to(m, "\"broker-a\":1,\"broker-b\":1,\"broker-c\":1");
    send_to(managed_flow(m, C), 0, "a1");
    move_to(m, "\"broker-b\":1");
    send_to(managed_flow(m, B), 0, "a2");
    consume(managed_flow(m, B), -1, "*", "");
    sim_run_for(m->sim, 6000);
    EXPECT(managed_has_logged(m, "layout.waiting topic=\"T\" broker=\"broker-c\""));
    consume(managed_flow(m, C), -1, "*", "a1");
    kinds_heal(m);
    consume(managed_flow(m, B), -1, "*", "a2");
    managed_free(m);
}

TEST(barrier, an_offset_in_a_retired_queue_does_not_open_it_while_a_group_is_down)
{
    struct managed *m = managed_new(2, 1, NULL);
    struct flow *b = managed_flow(m, B);
    kinds_put_topic(m, A, "T", 2, FIFO ";" FOR_CLUSTER);
    send_to(b, 1, "a1");
    consume(b, -1, "*", "a1");
    move_to(m, "\"broker-a\":1,\"broker-b\":1");
    consume(b, -1, "*", "");
    expect_read_queues(b, 1);
    send_to(managed_flow(m, A), 0, "a2");
    move_to(m, "\"broker-b\":1");
    send_to(b, 0, "a3");
    managed_kill(m, A);
    consume(b, -1, "*", "");
    sim_run_for(m->sim, RETIRES_MS);
    consume(b, -1, "*", "");
    managed_free(m);
}

TEST(barrier, each_class_waits_only_for_itself_whatever_its_storage_names)
{
    struct managed *m =
        managed_new(2, 1, (const char *const[]){"subscriptionConsistency=isolate", NULL});
    struct flow *a = managed_flow(m, A), *b = managed_flow(m, B);
    kinds_put_topic(m, A, "T", 1, FIFO);
    consume(a, -1, "x", "");
    consume(a, -1, "y", "");
    send_to(a, 0, "y1");
    send_to(a, 0, "x1");
    move_to(m, "\"broker-b\":1");
    send_to(b, 0, "x2");
    send_to(b, 0, "y2");
    consume(b, -1, "y", "");
    consume(a, -1, "x", "x1");
    consume(b, -1, "x", "x2");
    consume(b, -1, "y", "");
    consume(a, -1, "y", "y1");
    consume(a, -1, "y", "");
    consume(b, -1, "y", "y2");
    managed_free(m);
}

/* Returns the reply's pop time, or 0 if it has no message. */
static int64_t pop_lite(struct flow *f, const char *body)
{
    struct pop_lite_header h = {
        .client_id = SLICE("c"),
        .consumer_group = SLICE("G"),
        .topic = SLICE("T"),
        .max_msg_num = 32,
        .invisible_time = 60000,
        .poll_time = OPENS_MS,
    };
    struct pop_lite_reply_header reply;
    struct answer *a =
        caller_call(f->caller, REQUEST_POP_LITE_MESSAGE, &pop_lite_kind, &h, SLICE(""));
    EXPECT_OK(header_decode(&pop_lite_reply_kind, &a->frame, &reply));
    int64_t pop_ms = a->frame.body.n ? reply.pop_time : 0;
    EXPECT(!pop_ms || memmem(a->frame.body.p, a->frame.body.n, body, strlen(body)));
    answer_free(a);
    return pop_ms;
}

TEST(barrier, a_lite_topic_waits_only_for_its_own_older_messages)
{
    char fields[TEXT_BYTES];
    struct managed *m = managed_new(
        2, 1, (const char *const[]){"enableLmq=true", "enableMultiDispatch=true", NULL});
    struct flow *a = managed_flow(m, A), *b = managed_flow(m, B);
    kinds_put_topic(m, A, "T", 1, "attributes=+message.type=LITE");
    kinds_change(m, A, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "",
                 "{\"groupName\":\"G\",\"attributes\":{\"+lite.bind.topic\":\"T\"}}");
    EXPECT_EQ(flow_send(a, "T", 0, "__LITE_TOPIC=x", "first").code, 0);
    move_to(m, "\"broker-b\":1");
    for (int group = A; group <= B; group++) {
        ask(managed_flow(m, group), REQUEST_LITE_SUBSCRIPTION_CTL, "",
            "{\"subscriptionSet\":[{\"action\":\"PARTIAL_ADD\",\"clientId\":\"c\",\"group\":\"G\","
            "\"topic\":\"T\",\"version\":1,\"liteTopicSet\":[\"x\",\"y\"]}]}");
    }
    EXPECT_EQ(flow_send(b, "T", 0, "__LITE_TOPIC=x", "second").code, 0);
    EXPECT(!pop_lite(b, ""));
    EXPECT_EQ(flow_send(b, "T", 0, "__LITE_TOPIC=y", "other").code, 0);
    EXPECT(pop_lite(b, "other"));
    snprintf(fields, sizeof fields,
             "consumerGroup=G;topic=T;liteTopic=x;queueId=0;offset=0;extraInfo=0 %lld 60000 999 0 "
             "broker-a 0 0",
             (long long)pop_lite(a, "first"));
    ask(a, REQUEST_ACK_MESSAGE, fields, NULL);
    EXPECT(pop_lite(b, "second"));
    managed_free(m);
}

/* --- fewer queues --- */

TEST(retired_queues, they_count_as_lag_until_every_group_has_acknowledged_them)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 8);
    commit(f, "G", 0, 0);
    commit(f, "Offline", 0, 0);
    send_to(f, 3, "a1");
    resize(f, 2);
    flow_restart(f);
    expect_read_queues(f, 4);
    expect_part(ask(f, REQUEST_GET_CONSUME_STATS, "consumerGroup=G;topic=T", NULL),
                "\"brokerOffset\":1,\"consumerOffset\":0");
    ask(f, REQUEST_UPDATE_AND_CREATE_TOPIC,
        "topic=T;defaultTopic=TBW102;readQueueNums=4;writeQueueNums=2;perm=4;"
        "topicFilterType=SINGLE_TAG;order=false",
        NULL);
    struct popped in_flight = pop_once(f);
    commit(f, "Offline", 3, 1);
    expect_read_queues(f, 4);
    commit(f, "Offline", 3, 0);
    finish(f, &in_flight, "a1");
    expect_read_queues(f, 4);
    commit(f, "Offline", 3, 1);
    expect_read_queues(f, 2);
    flow_stop(f);
}

TEST(retired_queues, a_delayed_message_for_one_goes_to_a_queue_that_is_read)
{
    for (int32_t queues = 0; queues <= 2; queues += 2) {
        struct flow *f = flow_start(NULL);
        flow_make_topic(f, "T", 4);
        EXPECT_EQ(flow_send(f, "T", 3, "DELAY=3", "late").code, RESPONSE_SUCCESS);
        resize(f, queues);
        expect_read_queues(f, queues);
        sim_run_for(f->sim, RETIRES_MS);
        struct popped popped = pop_once(f);
        finish(f, &popped, "late");
        expect_read_queues(f, queues);
        flow_stop(f);
    }
}

TEST(retired_queues, they_survive_a_failover_and_stay_out_of_the_definition)
{
    struct managed *m = managed_new(1, 3, NULL);
    kinds_put_topic(m, A, "T", 4, FOR_CLUSTER);
    send_to(managed_flow(m, A), 3, "a1");
    kinds_put_topic(m, A, "T", 2, FOR_CLUSTER);
    managed_fail_over(m, A);
    expect_read_queues(managed_flow(m, A), 4);
    commit(managed_flow(m, A), "G", 3, 1);
    expect_read_queues(managed_flow(m, A), 2);
    managed_fail_over(m, A);
    expect_read_queues(managed_flow(m, A), 2);
    managed_free(m);
}

TEST(retired_queues, they_wait_for_a_group_that_only_a_broker_knows_which_is_down)
{
    struct managed *m = managed_new(2, 1, NULL);
    struct flow *b = managed_flow(m, B);
    kinds_put_topic(m, A, "T", 4, FOR_CLUSTER);
    commit(managed_flow(m, A), "Offline", 0, 0);
    send_to(b, 3, "a1");
    commit(b, "G", 3, 1);
    managed_settle(m);
    managed_kill(m, A);
    kinds_put_topic(m, B, "T", 2, FOR_CLUSTER);
    expect_read_queues(b, 4);
    managed_start(m, A);
    sim_run_for(m->sim, LONG_POLL_MS);
    expect_read_queues(b, 4);
    commit(b, "Offline", 3, 1);
    expect_read_queues(b, 2);
    managed_free(m);
}

TEST(retired_queues, they_wait_for_a_class_that_has_only_consumed_on_another_broker_group)
{
    struct managed *m =
        managed_new(2, 1, (const char *const[]){"subscriptionConsistency=isolate", NULL});
    struct flow *a = managed_flow(m, A), *b = managed_flow(m, B);
    kinds_put_topic(m, A, "T", 2, FOR_CLUSTER);
    consume(a, -1, "x", "");
    consume(a, -1, "y", "");
    send_to(b, 1, "x1");
    consume(b, -1, "x", "x1");
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    expect_read_queues(b, 2);
    managed_free(m);
}
