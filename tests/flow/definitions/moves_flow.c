/* What a drain of group A moves to the other groups (src/broker/resize/move). */
#include "flow/consuming/classes_kit.h"
#include "flow/definitions/kinds_kit.h"

#include "broker/resize/move/digest_table.h"
#include "broker/resize/move/item.h"
#include "codec/body/body_drain.h"
#include "codec/bytes/java_hash.h"
#include "codec/bytes/jump_hash.h"
#include "codec/stored/copy_place.h"
#include "codec/stored/properties.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { DELAY_MS = 60000, LATE_MS = 5000, LONG_LEVEL = 2, NUMBERS = 5000, QUEUES = 2 };

#define USUAL "recallMessageEnable=true", "messageDelayLevel=1s 60s"
#define COMPACTED FOR_CLUSTER ";attributes=+cleanup.policy=COMPACTION"

static const char *const usual[] = {USUAL, "compactionMappedFileSize=460000",
                                    "compactionCqMappedFileSize=46000", NULL};

/* How often the messages of send_timer() were delivered, by their numbers. */
static int deliveries[NUMBERS];

static struct managed *start(int groups, int size, const char *const *settings)
{
    struct managed *m = managed_new(groups, size, settings);
    kinds_put_topic(m, A, "T", QUEUES, FOR_CLUSTER);
    memset(deliveries, 0, sizeof deliveries);
    return m;
}

static int64_t wall_ms(const struct flow *f)
{
    tasks_refresh(rpc_tasks(f->client_loop));
    return tasks_wall_ms(rpc_tasks(f->client_loop));
}

/* --- the drain --- */

static struct drain_report report(struct managed *m, int group)
{
    struct drain_report r;
    managed_do(m, group, REQUEST_GET_DRAIN_STATUS, "", NULL);
    struct slice body = arena_copy(&m->names.arena, slice_text(m->body));
    EXPECT_OK(bean_decode(&drain_report_bean, body, &m->names.arena, "report", &r));
    return r;
}

static int64_t blockers(struct managed *m, int group, const char *kind)
{
    struct drain_report r = report(m, group);
    int64_t count = 0;
    for (size_t i = 0; i < r.blockers.count; i++) {
        if (slice_eq(r.blockers.items[i].kind, slice_text(kind)))
            count += r.blockers.items[i].count;
    }
    return count;
}

static void ask_drain(struct managed *m, int group, const char *more)
{
    char fields[64];
    snprintf(fields, sizeof fields, "name=broker-%c;routePollMillis=1000;%s", 'a' + group, more);
    managed_do(m, group, REQUEST_DRAIN_BROKER_GROUP, fields, NULL);
}

static void begin_drain(struct managed *m, int group)
{
    ask_drain(m, group, "cancel=false");
}

static void cancel(struct managed *m)
{
    ask_drain(m, A, "cancel=true");
    managed_settle(m);
}

/* Nothing of the log is in memory at first. */
static void await_drained(struct managed *m, int group)
{
    for (int i = 0; report(m, group).state != DRAIN_DRAINED; i++) {
        if (i == 300) fail_msg("not drained: %s", m->body);
        flow_evict(managed_flow(m, group));
        sim_run_for(m->sim, 100);
    }
}

static void retire(struct managed *m, int group)
{
    begin_drain(m, group);
    await_drained(m, group);
    managed_kill(m, group);
}

/* --- timers and delay levels --- */

static struct sent send_delayed(struct flow *f, const char *topic, int number, const char *delay)
{
    char properties[128];
    snprintf(properties, sizeof properties, "UNIQ_KEY=%d;due=%" PRId64 ";%s", number,
             wall_ms(f) + DELAY_MS, delay);
    struct sent sent = flow_send(f, topic, number % QUEUES, properties, "later");
    EXPECT_EQ(sent.code, RESPONSE_SUCCESS);
    return sent;
}

static struct sent send_timer(struct flow *f, const char *topic, int number)
{
    return send_delayed(f, topic, number, "TIMER_DELAY_MS=60000");
}

static int32_t recall(struct flow *f, const struct sent *sent)
{
    struct recall_header h = {.topic = SLICE("T"),
                              .recall_handle = slice_text(sent->recall_handle)};
    return flow_code(f, REQUEST_RECALL_MESSAGE, &recall_kind, &h, NULL, NULL);
}

/* Adds to `deliveries`, checks the times, and returns the number of messages. */
static int count_deliveries(struct managed *m, int group, const char *topic)
{
    int count = 0;
    for (int32_t id = 0; id < QUEUES; id++) {
        struct pulled p = {0};
        while ((p = flow_pull(managed_flow(m, group), topic, id, p.next, "*")).count) {
            for (const struct message *got = p.messages; got < p.messages + p.count; got++) {
                int64_t late_ms = got->store_ms - copy_number(got, "due");
                EXPECT(late_ms >= 0 && late_ms < LATE_MS);
                deliveries[copy_number(got, "UNIQ_KEY")]++;
                count++;
            }
        }
    }
    return count;
}

static void expect_each_once(int count)
{
    for (int i = 0; i < NUMBERS; i++)
        EXPECT_EQ(deliveries[i], i < count);
}

static void pass_delay(struct managed *m)
{
    sim_run_for(m->sim, DELAY_MS + LATE_MS);
}

TEST(moves, delayed_messages_keep_id_and_time_and_recalled_ones_stay_away)
{
    struct managed *m = start(2, 1, usual);
    struct flow *a = managed_flow(m, A);
    kinds_put_topic(m, A, "OnlyHere", QUEUES, "");
    send_timer(a, "T", 0);
    send_timer(a, "OnlyHere", 1);
    send_delayed(a, "T", 2, "DELAY=2");
    struct sent recalled = send_timer(a, "T", 3);
    EXPECT_EQ(recall(a, &recalled), RESPONSE_SUCCESS);
    sim_run_for(m->sim, 2 * (int64_t)LATE_MS);
    EXPECT_EQ(blockers(m, A, "timers"), 2);
    retire(m, A);
    EXPECT_EQ(blockers(m, B, "timers"), 3);
    pass_delay(m);
    count_deliveries(m, B, "T");
    count_deliveries(m, B, "OnlyHere");
    expect_each_once(3);
    managed_free(m);
}

TEST(moves, a_timer_that_has_rolled_moves_once_and_can_move_again)
{
    static const char *const settings[] = {USUAL, "timerRollWindowSlot=6", NULL};
    struct managed *m = start(3, 1, settings);
    struct flow *a = managed_flow(m, A);
    struct sent recalled = send_timer(a, "T", 20);
    for (int i = 0; i < 20; i++) {
        send_timer(a, "T", i);
        sim_run_for(m->sim, 700);
        if (i == 3) EXPECT_EQ(recall(a, &recalled), RESPONSE_SUCCESS);
    }
    retire(m, A);
    retire(m, B);
    pass_delay(m);
    count_deliveries(m, C, "T");
    expect_each_once(20);
    managed_free(m);
}

TEST(moves, a_timer_that_was_sent_again_after_its_recall_moves)
{
    static const char *const settings[] = {USUAL, "timerRollWindowSlot=6", NULL};
    struct managed *m = start(2, 1, settings);
    struct flow *a = managed_flow(m, A);
    char time[64];
    for (int i = 0; i < 8; i++) {
        snprintf(time, sizeof time, "TIMER_DELIVER_MS=%" PRId64, wall_ms(a) + DELAY_MS + 3000);
        struct sent recalled = send_delayed(a, "T", i, time);
        EXPECT_EQ(recall(a, &recalled), RESPONSE_SUCCESS);
        sim_run_for(m->sim, 2000);
        send_delayed(a, "T", i, time);
    }
    retire(m, A);
    pass_delay(m);
    count_deliveries(m, B, "T");
    expect_each_once(8);
    managed_free(m);
}

TEST(moves, timers_that_are_due_during_the_move_arrive_once)
{
    struct managed *m = start(2, 1, usual);
    for (int i = 0; i < 100; i++) {
        send_delayed(managed_flow(m, A), "T", i, i % 2 ? "DELAY=2" : "TIMER_DELAY_SEC=60");
        sim_run_for(m->sim, 100);
    }
    sim_run_for(m->sim, DELAY_MS - 10000);
    begin_drain(m, A);
    for (int i = 0; i < 3; i++) { /* The target answers slowly. */
        sim_process_freeze(m->replicas[B][0].flow.process, true);
        sim_run_for(m->sim, 1900);
        sim_process_freeze(m->replicas[B][0].flow.process, false);
        sim_run_for(m->sim, 5);
    }
    sim_run_for(m->sim, 10000);
    EXPECT(count_deliveries(m, A, "T") > 0 && count_deliveries(m, B, "T") > 0);
    expect_each_once(100);
    managed_free(m);
}

static void check_cancel(bool fails_over)
{
    struct managed *m = start(2, fails_over ? 3 : 1, usual);
    struct sent moved = send_timer(managed_flow(m, A), "T", 0);
    send_delayed(managed_flow(m, A), "T", 1, "DELAY=2");
    send_timer(managed_flow(m, A), "T", 2);
    begin_drain(m, A);
    await_drained(m, A);
    cancel(m);
    if (fails_over) managed_fail_over(m, A);
    struct flow *a = managed_flow(m, A);
    send_timer(a, "T", 3);
    struct sent recalled = send_timer(a, "T", 4);
    EXPECT_EQ(recall(a, &recalled), RESPONSE_SUCCESS);
    managed_settle(m);
    EXPECT_EQ(blockers(m, A, "timers"), 1);
    EXPECT_EQ(recall(a, &moved), RESPONSE_ILLEGAL_OPERATION);
    pass_delay(m);
    EXPECT_EQ(count_deliveries(m, A, "T"), 1);
    count_deliveries(m, B, "T");
    expect_each_once(4);
    managed_free(m);
}

TEST(moves, after_a_cancel_a_moved_timer_is_neither_delivered_nor_recalled_here)
{
    check_cancel(false);
}

TEST(moves, the_next_leader_knows_what_has_moved)
{
    check_cancel(true);
}

TEST(moves, a_cancel_amid_the_move_loses_nothing)
{
    struct managed *m = start(2, 1, usual);
    for (int i = 0; i < NUMBERS; i++)
        send_timer(managed_flow(m, A), "T", i);
    begin_drain(m, A);
    for (int i = 0; !flow_pull(managed_flow(m, B), "rmq_sys_wheel_timer", 0, 0, "none").max; i++)
        EXPECT(i < 100000);
    cancel(m);
    pass_delay(m);
    EXPECT_EQ(count_deliveries(m, A, "T") + count_deliveries(m, B, "T"), NUMBERS);
    expect_each_once(NUMBERS);
    managed_free(m);
}

TEST(moves, a_failover_of_either_side_repeats_at_most_a_batch)
{
    for (int victim = A; victim <= B; victim++) {
        struct managed *m = start(2, 3, usual);
        for (int i = 0; i < NUMBERS; i++)
            send_timer(managed_flow(m, A), "T", i);
        begin_drain(m, A);
        struct flow *b = managed_flow(m, B);
        for (int i = 0; !flow_pull(b, "rmq_sys_wheel_timer", 0, 0, "none").max; i++)
            EXPECT(i < 100000);
        managed_fail_over(m, victim);
        await_drained(m, A);
        managed_kill(m, A);
        pass_delay(m);
        EXPECT(count_deliveries(m, B, "T") <= NUMBERS + MOVE_ITEMS_MAX);
        for (int i = 0; i < NUMBERS; i++)
            EXPECT(deliveries[i]);
        managed_free(m);
    }
}

TEST(moves, a_target_that_is_down_is_named_and_causes_no_repeats_at_another)
{
    struct managed *m = start(3, 1, usual);
    const char *topics[] = {"T", "OnB", "OnC"};
    for (int group = B; group <= C; group++) {
        kinds_put_topic(m, A, topics[group], QUEUES, "");
        kinds_put_topic(m, group, topics[group], QUEUES, "");
    }
    for (int i = 0; i < 9; i++)
        send_timer(managed_flow(m, A), topics[i % 3], i);
    begin_drain(m, A);
    sim_run_for(m->sim, 900); /* The topics are handed over only while all groups answer. */
    managed_kill(m, B);
    sim_run_for(m->sim, 15000);
    EXPECT_EQ(blockers(m, A, "timers"), 3);
    EXPECT(strstr(m->body, "move to broker-b"));
    managed_start(m, B);
    await_drained(m, A);
    pass_delay(m);
    EXPECT_EQ(count_deliveries(m, A, "OnB"), 0);
    count_deliveries(m, B, "OnB");
    count_deliveries(m, C, "OnC");
    count_deliveries(m, C, "T");
    expect_each_once(9);
    managed_free(m);
}

TEST(moves, a_recalled_timer_is_no_blocker)
{
    struct managed *m = start(1, 1, usual);
    struct sent recalled = send_timer(managed_flow(m, A), "T", 0);
    EXPECT_EQ(recall(managed_flow(m, A), &recalled), RESPONSE_SUCCESS);
    managed_settle(m);
    EXPECT_EQ(blockers(m, A, "timers"), 0);
    managed_free(m);
}

TEST(moves, the_batches_go_to_the_targets_in_turn)
{
    struct managed *m = start(3, 1, usual);
    send_timer(managed_flow(m, A), "T", 0);
    send_delayed(managed_flow(m, A), "T", 1, "DELAY=2");
    retire(m, A);
    managed_settle(m);
    EXPECT_EQ(blockers(m, B, "timers"), 1);
    EXPECT_EQ(blockers(m, C, "timers"), 1);
    managed_free(m);
}

/* --- retries and dead letters --- */

/* Group G consumes a new message, and sends it back. */
static void fail_message(struct managed *m, const char *body, int level)
{
    char fields[128];
    struct flow *f = &m->replicas[A][0].flow;
    int64_t offset = flow_send(f, "T", 0, "TAGS=x", body).queue_offset;
    snprintf(fields, sizeof fields, "group=G;delayLevel=%d;offset=%" PRId64, level,
             flow_pull(f, "T", 0, offset, "*").messages[0].log_offset);
    managed_do(m, A, REQUEST_CONSUMER_SEND_MSG_BACK, fields, NULL);
    snprintf(fields, sizeof fields, "consumerGroup=G;topic=T;queueId=0;commitOffset=%" PRId64,
             offset + 1);
    managed_do(m, A, REQUEST_UPDATE_CONSUMER_OFFSET, fields, NULL);
}

TEST(moves, a_retry_keeps_its_count_and_only_pending_dead_letters_move)
{
    struct managed *m = start(2, 1, usual);
    fail_message(m, "retry", LONG_LEVEL);
    fail_message(m, "first", -1);
    fail_message(m, "dismissed", -1);
    fail_message(m, "last", -1);
    managed_do(m, A, REQUEST_SETTLE_DEAD_LETTERS,
               "action=dismiss;consumerGroup=G;queueId=0;offsets=1", NULL);
    begin_drain(m, A);
    await_drained(m, A);
    cancel(m);
    retire(m, A);
    struct flow *b = managed_flow(m, B);
    struct pulled letters = flow_pull(b, "%DLQ%G", 0, 0, "*");
    EXPECT_EQ(letters.count, 2);
    EXPECT_TEXT(letters.messages[0].body, "first");
    EXPECT_TEXT(letters.messages[1].body, "last");
    EXPECT_EQ(flow_pull(b, "%RETRY%G", 0, 0, "*").count, 0);
    pass_delay(m);
    struct pulled retries = flow_pull(b, "%RETRY%G", 0, flow_offset(b, "G", "%RETRY%G", 0), "*");
    EXPECT_EQ(retries.count, 1);
    EXPECT_EQ(retries.messages[0].reconsume_times, 1);
    EXPECT_TEXT(properties_get(retries.messages[0].properties, SLICE("RETRY_TOPIC")), "T");
    managed_free(m);
}

static void expect_dead_letter_rule(struct managed *m, int group, const char *text)
{
    managed_do(m, group, REQUEST_GET_TOPIC_CONFIG, "topic=%DLQ%G", NULL);
    EXPECT(text ? strstr(m->body, text) != NULL : !strstr(m->body, "reserve."));
}

TEST(moves, dead_letters_keep_their_retention_on_a_new_group)
{
    struct managed *m = start(1, 1, usual);
    fail_message(m, "dead", -1);
    managed_do(m, A, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, FOR_CLUSTER,
               "{\"groupName\":\"G\",\"attributes\":{\"+dlq.reserve.time\":\"14d\"}}");
    expect_dead_letter_rule(m, A, "\"reserve.time\":\"336\"");
    managed_start(m, B);
    kinds_put_topic(m, A, "T", QUEUES, FOR_CLUSTER);
    retire(m, A);
    EXPECT_EQ(flow_pull(managed_flow(m, B), "%DLQ%G", 0, 0, "*").count, 1);
    expect_dead_letter_rule(m, B, "\"reserve.time\":\"336\"");
    managed_do(m, B, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, FOR_CLUSTER,
               "{\"groupName\":\"G\",\"attributes\":{\"-dlq.reserve.time\":\"\"}}");
    expect_dead_letter_rule(m, B, NULL);
    managed_free(m);
}

TEST(moves, long_retention_keeps_the_resent_dead_letters_which_do_not_move)
{
    struct managed *m = start(2, 1, usual);
    fail_message(m, "resent", -1);
    fail_message(m, "pending", -1);
    managed_do(m, A, REQUEST_SETTLE_DEAD_LETTERS,
               "action=markResent;consumerGroup=G;queueId=0;offsets=0", NULL);
    EXPECT_EQ(blockers(m, A, "retention"), 0);
    kinds_put_topic(m, A, "%DLQ%G", 1, "attributes=+reserve.time=336");
    begin_drain(m, A);
    pass_delay(m);
    EXPECT_EQ(flow_pull(managed_flow(m, B), "%DLQ%G", 0, 0, "*").count, 0);
    EXPECT_EQ(blockers(m, A, "dead_letters"), 1); /* On B, it would lose its rule. */
    managed_do(m, A, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, FOR_CLUSTER,
               "{\"groupName\":\"G\",\"attributes\":{\"+dlq.reserve.time\":\"14d\"}}");
    sim_run_for(m->sim, 10000);
    EXPECT_EQ(flow_pull(managed_flow(m, B), "%DLQ%G", 0, 0, "*").count, 1);
    EXPECT(blockers(m, A, "retention") == 1 && report(m, A).state == DRAIN_FENCED);
    managed_free(m);
}

TEST(moves, a_dead_letter_is_replayed_to_a_group_that_has_not_pulled_on_the_target_yet)
{
    struct managed *m = start(2, 1, usual);
    fail_message(m, "dead", -1);
    retire(m, A);
    managed_do(m, B, REQUEST_SETTLE_DEAD_LETTERS,
               "action=replay;consumerGroup=G;queueId=0;offsets=0", NULL);
    EXPECT_EQ(flow_pull(managed_flow(m, B), "%RETRY%G", 0, 0, "*").count, 1);
    managed_free(m);
}

TEST(moves, a_broker_without_etcd_counts_all_that_waits)
{
    struct managed *m = kinds_start_alone();
    struct flow *a = &m->replicas[A][0].flow;
    kinds_put_topic(m, A, "T", QUEUES, "");
    for (int i = 0; i < 5; i++)
        send_delayed(a, "T", i, "DELAY=17");
    for (int i = 0; i < 3; i++)
        fail_message(m, "retry", 17);
    fail_message(m, "dead", -1);
    send_timer(a, "T", 5);
    managed_settle(m);
    flow_evict(a);
    EXPECT_EQ(blockers(m, A, "delays_and_retries"), 8);
    EXPECT_EQ(blockers(m, A, "dead_letters"), 1);
    EXPECT_EQ(blockers(m, A, "timers"), 1);
    EXPECT_EQ(report(m, A).messages, 10);
    managed_free(m);
}

static const char *const isolated[] = {USUAL, "subscriptionConsistency=isolate", NULL};

static struct class_consumer join(struct managed *m, int group, const char *subscription)
{
    struct managed_replica *r = managed_leader(m, group);
    struct caller *caller = caller_open(m->sim, m->client_loop, r->ip, FLOW_PORT);
    struct class_consumer c = {&r->flow, caller, subscription, .type = CONSUME_PASSIVELY,
                               .model = MODEL_CLUSTERING};
    memset(c.offsets, -1, sizeof c.offsets);
    EXPECT_EQ(consumer_subscribe(&c, subscription), RESPONSE_SUCCESS);
    return c;
}

TEST(moves, a_push_retry_waits_for_its_class_and_reaches_no_other)
{
    struct managed *m = start(2, 1, isolated);
    kinds_put_topic(m, A, "A", CLASS_QUEUES, FOR_CLUSTER);
    struct class_consumer narrow = join(m, A, "A:x");
    classes_send(narrow.flow, "A", 0, "x1");
    EXPECT_TEXT(slice_text(consumer_poll(&narrow)), "x1");
    consumer_fail_last(&narrow, LONG_LEVEL);
    struct class_consumer wide = join(m, A, "A:*");
    struct class_consumer wide_b = join(m, B, "A:*");
    consumer_poll(&wide);
    begin_drain(m, A);
    sim_run_for(m->sim, LATE_MS);
    EXPECT_EQ(blockers(m, A, "delays_and_retries"), 1);
    struct class_consumer narrow_b = join(m, B, "A:x");
    await_drained(m, A);
    pass_delay(m);
    EXPECT_TEXT(slice_text(consumer_poll(&wide_b)), "");
    EXPECT_TEXT(slice_text(consumer_poll(&narrow_b)), "x1");
    consumer_leave(&narrow);
    consumer_leave(&wide);
    consumer_leave(&narrow_b);
    consumer_leave(&wide_b);
    managed_free(m);
}

static struct popped pop_tags(struct flow *f, const char *tags)
{
    struct pop_header h = pop_fields(f);
    h.exp = slice_text(tags);
    h.invisible_time = 10 * (int64_t)DELAY_MS;
    return pop_with(f, &h);
}

TEST(moves, a_postponed_pop_moves_and_one_in_progress_stays)
{
    struct managed *m = start(2, 1, usual);
    struct flow *a = managed_flow(m, A), *b = managed_flow(m, B);
    kinds_send(m, A, "T", 0, "failed");
    struct popped_message failed = pop_tags(a, "*").messages[0];
    kinds_send(m, A, "T", 0, "slow");
    struct popped_message slow = pop_tags(a, "*").messages[0];
    EXPECT_EQ(pop_change(a, "G", &failed, 2 * (int64_t)DELAY_MS), RESPONSE_SUCCESS);
    begin_drain(m, A);
    flow_evict(a);
    pass_delay(m);
    EXPECT_EQ(report(m, A).messages, 1);
    EXPECT_EQ(pop_ack(a, "G", &slow), RESPONSE_SUCCESS);
    await_drained(m, A);
    EXPECT_EQ(pop_tags(b, "*").count, 0);
    pass_delay(m);
    struct popped retries = pop_tags(b, "*");
    EXPECT_EQ(retries.count, 1);
    EXPECT_TEXT(retries.messages[0].m.body, "failed");
    EXPECT_EQ(retries.messages[0].m.reconsume_times, 1);
    EXPECT_EQ(pop_tags(a, "*").count, 0);
    managed_free(m);
}

TEST(moves, due_retries_move_once_when_their_consumers_are_away)
{
    struct managed *m = start(2, 1, usual);
    struct flow *a = managed_flow(m, A), *b = managed_flow(m, B);
    fail_message(m, "pushed", 1);
    kinds_send(m, A, "T", 0, "popped");
    struct popped_message failed = pop_tags(a, "*").messages[0];
    EXPECT_EQ(pop_change(a, "G", &failed, 1000), RESPONSE_SUCCESS);
    sim_run_for(m->sim, LATE_MS);
    EXPECT_EQ(blockers(m, A, "retries"), 2);
    begin_drain(m, A);
    sim_run_for(m->sim, DELAY_MS / 3);
    await_drained(m, A);
    cancel(m);
    EXPECT_EQ(pop_tags(a, "*").count, 0);
    sim_run_for(m->sim, LATE_MS);
    struct pulled pushed = flow_pull(b, "%RETRY%G", 0, flow_offset(b, "G", "%RETRY%G", 0), "*");
    EXPECT(pushed.count == 1 && pushed.messages[0].reconsume_times == 1);
    struct popped popped = pop_tags(b, "*");
    EXPECT(popped.count == 1 && popped.messages[0].m.reconsume_times == 1);
    EXPECT_TEXT(popped.messages[0].m.body, "popped");
    managed_free(m);
}

TEST(moves, a_due_retry_of_a_recreated_topic_does_not_move)
{
    struct managed *m = start(2, 1, usual);
    struct flow *b = managed_flow(m, B);
    fail_message(m, "old", 1);
    sim_run_for(m->sim, LATE_MS);
    kinds_change(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T;" FOR_CLUSTER, NULL);
    kinds_put_topic(m, A, "T", QUEUES, FOR_CLUSTER);
    fail_message(m, "new", 1);
    sim_run_for(m->sim, LATE_MS);
    begin_drain(m, A);
    sim_run_for(m->sim, DELAY_MS / 3);
    await_drained(m, A);
    sim_run_for(m->sim, LATE_MS);
    struct pulled moved = flow_pull(b, "%RETRY%G", 0, flow_offset(b, "G", "%RETRY%G", 0), "*");
    EXPECT_EQ(moved.count, 1);
    EXPECT_TEXT(moved.messages[0].body, "new");
    managed_free(m);
}

TEST(moves, a_due_retry_stays_for_an_online_group_and_then_moves_to_its_class)
{
    struct managed *m = start(2, 1, isolated);
    kinds_put_topic(m, A, "A", CLASS_QUEUES, FOR_CLUSTER);
    struct class_consumer narrow = join(m, A, "A:x"), wide = join(m, A, "A:*");
    struct class_consumer wide_b = join(m, B, "A:*"), narrow_b = join(m, B, "A:x");
    classes_send(narrow.flow, "A", 0, "x1");
    EXPECT_TEXT(slice_text(consumer_poll(&wide)), "x1");
    EXPECT_TEXT(slice_text(consumer_poll(&narrow)), "x1");
    consumer_fail_last(&narrow, 1);
    sim_run_for(m->sim, LATE_MS);
    begin_drain(m, A);
    pass_delay(m);
    EXPECT(blockers(m, A, "retries"));
    consumer_leave(&narrow);
    consumer_leave(&wide);
    await_drained(m, A);
    sim_run_for(m->sim, LATE_MS);
    EXPECT_TEXT(slice_text(consumer_poll(&wide_b)), "");
    EXPECT_TEXT(slice_text(consumer_poll(&narrow_b)), "x1");
    consumer_leave(&narrow_b);
    consumer_leave(&wide_b);
    managed_free(m);
}

static void poll_in_vain(struct managed *m, int64_t ms)
{
    for (; ms > 0; ms -= LATE_MS) {
        /* On each broker group another class is the first, and so has the group's name. */
        EXPECT_EQ(pop_tags(managed_flow(m, A), "x").count, 0);
        EXPECT_EQ(pop_tags(managed_flow(m, A), "*").count, 0);
        EXPECT_EQ(pop_tags(managed_flow(m, B), "*").count, 0);
        EXPECT_EQ(pop_tags(managed_flow(m, B), "x").count, 0);
        sim_run_for(m->sim, LATE_MS);
    }
}

TEST(moves, a_pop_retry_follows_its_class_through_a_change_of_its_storage_name)
{
    struct managed *m = start(2, 1, isolated);
    struct flow *a = managed_flow(m, A), *b = managed_flow(m, B);
    poll_in_vain(m, 1);
    kinds_send(m, A, "T", 0, "x");
    struct popped_message failed = pop_tags(a, "x").messages[0],
                          done = pop_tags(a, "*").messages[0];
    EXPECT_EQ(pop_change(a, "G", &failed, 2 * (int64_t)DELAY_MS), RESPONSE_SUCCESS);
    EXPECT_EQ(pop_ack(a, "G", &done), RESPONSE_SUCCESS);
    begin_drain(m, A);
    poll_in_vain(m, DELAY_MS);
    await_drained(m, A);
    EXPECT_EQ(blockers(m, B, "timers"), 1);
    EXPECT(strstr(m->body, "%RETRY%G%%"));
    EXPECT_EQ(classes_set_mode(b, "warn"), RESPONSE_SUCCESS);
    pass_delay(m);
    /* The classes may merge while the first pop waits for the disk, which moves the retry. */
    size_t at_once = pop_tags(b, "x").count;
    sim_run_for(m->sim, LATE_MS);
    EXPECT_EQ(at_once + pop_tags(b, "x").count, 1);
    managed_free(m);
}

/* --- compacted topics --- */

static int32_t begin_value(struct flow *f, int32_t queue_id, const char *key, const char *value)
{
    char properties[32];
    struct send_header h = flow_send_fields("K", queue_id);
    snprintf(properties, sizeof properties, "KEYS=%s", key);
    h.properties = flow_properties(properties);
    h.born_timestamp = wall_ms(f);
    return caller_request(f->caller, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, slice_text(value));
}

static int32_t await_code(struct flow *f, int32_t opaque)
{
    struct answer *answer = caller_reply(f->caller, opaque, LATE_MS);
    EXPECT(answer);
    int32_t code = answer->frame.code;
    answer_free(answer);
    return code;
}

static void put_value(struct managed *m, int group, const char *key, const char *value)
{
    struct flow *f = managed_flow(m, group);
    EXPECT_EQ(await_code(f, begin_value(f, 0, key, value)), RESPONSE_SUCCESS);
    sim_run_for(m->sim, 10);
}

static void expect_values(struct managed *m, int group, const char *expected)
{
    struct buf text = BUF_EMPTY;
    struct pulled p = {0};
    while ((p = flow_pull(managed_flow(m, group), "K", 0, p.next, "*")).count) {
        for (size_t i = 0; i < p.count; i++)
            buf_printf(&text, "%s%.*s", text.n ? " " : "", SLICE_ARG(p.messages[i].body));
    }
    EXPECT_TEXT(buf_slice(&text), expected);
    buf_done(&text);
}

/* Of the two remaining queues, B has the keys b and d, and C has a and c. */
TEST(moves, a_drained_group_stays_drained_while_a_new_leader_checks_its_values)
{
    struct managed *m = start(2, 1, usual);
    kinds_put_topic(m, A, "K", 1, COMPACTED);
    put_value(m, A, "a", "a1");
    retire(m, A);
    managed_kill(m, B); /* So the check cannot end. */
    managed_start(m, A);
    sim_run_for(m->sim, LATE_MS);
    EXPECT_EQ(blockers(m, A, "compacted_values"), 0);
    managed_free(m);
}

TEST(moves, timers_and_values_wait_until_another_group_has_a_write_queue)
{
    for (int is_value = 0; is_value < 2; is_value++) {
        struct managed *m = start(2, 1, usual);
        kinds_put_topic(m, A, "K", 1, is_value ? COMPACTED : FOR_CLUSTER);
        if (is_value)
            put_value(m, A, "a", "a1");
        else
            send_timer(managed_flow(m, A), "K", 0);
        kinds_change(m, A, REQUEST_UPDATE_AND_CREATE_TOPIC,
                     "topic=K;defaultTopic=TBW102;readQueueNums=1;writeQueueNums=0;perm=6;"
                     "topicFilterType=SINGLE_TAG;order=false;" FOR_CLUSTER,
                     NULL);
        begin_drain(m, A);
        sim_run_for(m->sim, LATE_MS);
        EXPECT(report(m, A).state != DRAIN_DRAINED);
        if (!strstr(m->body, "no other active broker group has queues of K"))
            fail_msg("%s", m->body);
        kinds_put_topic(m, B, "K", 1, "");
        await_drained(m, A);
        if (!is_value) pass_delay(m);
        expect_values(m, B, is_value ? "a1" : "later");
        managed_free(m);
    }
}

TEST(moves, only_the_newest_value_of_a_key_moves_also_with_a_clock_that_is_ahead)
{
    struct managed *m = start(3, 1, usual);
    kinds_put_topic(m, A, "K", 1, COMPACTED);
    sim_process_set_clock(managed_flow(m, A)->process, 2000);
    put_value(m, A, "a", "a1");
    put_value(m, A, "a", "a2");
    put_value(m, A, "b", "b1");
    put_value(m, B, "b", "b2");
    put_value(m, A, "c", "c1");
    put_value(m, B, "c", "c2");
    put_value(m, B, "d", "d1");
    put_value(m, A, "d", "d2");
    EXPECT_EQ(blockers(m, A, "compacted_values"), 5);
    retire(m, A);
    expect_values(m, B, "b2 c2 d1 d2");
    expect_values(m, C, "a2");
    sim_run_for(m->sim, LATE_MS);
    put_value(m, B, "d", "d3");
    managed_start(m, A);
    sim_run_for(m->sim, LATE_MS);
    await_drained(m, A);
    expect_values(m, B, "b2 c2 d1 d2 d3");
    expect_values(m, C, "a2");
    managed_free(m);
}

TEST(moves, the_newest_value_wins_with_a_clock_that_is_an_hour_ahead_or_was_20_seconds_ahead)
{
    for (int run = 0; run < 4; run++) {
        int ahead = run % 2 ? B : A;
        bool is_corrected = run / 2;
        struct managed *m = start(2, 1, usual);
        kinds_put_topic(m, A, "K", 1, COMPACTED);
        sim_process_set_clock(managed_flow(m, ahead)->process, is_corrected ? 20000 : 3600000);
        put_value(m, A, "b", "b1");
        put_value(m, B, "b", "b2");
        put_value(m, B, "d", "d1");
        put_value(m, A, "d", "d2");
        if (is_corrected) sim_process_set_clock(managed_flow(m, ahead)->process, 0);
        retire(m, A);
        expect_values(m, B, "b2 d1 d2");
        managed_free(m);
    }
}

static int32_t queue_of(struct slice key, bool jumps, int32_t queues)
{
    return jumps ? (int32_t)jump_hash(java_hash(key), (size_t)queues) : java_hash(key) % queues;
}

TEST(moves, a_value_goes_to_the_queue_in_which_its_producer_will_replace_it)
{
    for (int run = 0; run < 4; run++) {
        bool jumps = run % 2, is_alone = run / 2;
        int32_t queues_of_a = is_alone ? 0 : QUEUES;
        struct managed *m = start(2, 1, usual);
        size_t missing = 0;
        kinds_put_topic(m, B, "K", QUEUES,
                        is_alone ? "attributes=+cleanup.policy=COMPACTION" : COMPACTED);
        for (int i = 0; i < 40; i++) {
            char key[16], properties[64];
            snprintf(key, sizeof key, "%d", i);
            snprintf(properties, sizeof properties, "KEYS=k%s;__SHARDINGKEY=%s", key, key);
            int32_t id = queue_of(slice_text(key), jumps, queues_of_a + QUEUES) - queues_of_a;
            if (id >= 0) missing += !flow_send(managed_flow(m, B), "K", id, properties, key).code;
        }
        EXPECT(missing > 10);
        retire(m, B);
        for (int32_t id = 0; id < QUEUES; id++) {
            struct pulled p = flow_pull(managed_flow(m, A), "K", id, 0, "*");
            for (size_t i = 0; i < p.count; i++, missing--)
                EXPECT_EQ(queue_of(p.messages[i].body, jumps, QUEUES), id);
        }
        EXPECT_EQ(missing, 0);
        managed_free(m);
    }
}

static int32_t move_items(struct flow *f, const struct move_item *item, int copies, size_t cut)
{
    struct buf body = BUF_EMPTY;
    for (int i = 0; i < copies; i++)
        move_item_put(item, &body);
    int32_t opaque = caller_request(f->caller, REQUEST_MOVE_MESSAGES, NULL, NULL,
                                    slice_of(body.p, body.n - cut));
    buf_done(&body);
    return await_code(f, opaque);
}

TEST(moves, an_old_value_does_not_pass_a_send_that_is_not_confirmed_yet)
{
    struct managed *m = start(1, 2, usual);
    struct flow *f = managed_flow(m, A);
    struct move_item old = {.message = {.topic = SLICE("K"),
                                        .body = SLICE("old"),
                                        .properties = SLICE("KEYS\1k"),
                                        .store_ms = wall_ms(f)}};
    kinds_put_topic(m, A, "K", 1, COMPACTED);
    EXPECT_EQ(move_items(f, &old, 1, 0), RESPONSE_SYSTEM_BUSY);
    managed_settle(m);
    int32_t sending = begin_value(f, 0, "k", "new");
    EXPECT_EQ(move_items(f, &old, 1, 0), RESPONSE_SYSTEM_BUSY);
    EXPECT_EQ(await_code(f, sending), RESPONSE_SUCCESS);
    managed_settle(m);
    EXPECT_EQ(move_items(f, &old, 1, 0), RESPONSE_SUCCESS);
    expect_values(m, A, "new");
    managed_free(m);
}

/* Returns whether the broker has a newer value than one with these times, or -1 while it is busy.
 */
static int ask_for_newer(struct flow *f, int64_t store_ms, int64_t born_ms)
{
    struct buf body = BUF_EMPTY;
    struct message value = {.topic = SLICE("K"),
                            .body = SLICE(""),
                            .properties = SLICE("KEYS\1k"),
                            .store_ms = store_ms,
                            .born_ms = born_ms};
    move_item_put(&(struct move_item){.message = value}, &body);
    struct answer *a =
        caller_call(f->caller, REQUEST_FIND_NEWER_VALUES, NULL, NULL, buf_slice(&body));
    int is_newer = a->frame.code == RESPONSE_SUCCESS ? a->frame.body.p[0] : -1;
    answer_free(a);
    buf_done(&body);
    return is_newer;
}

TEST(moves, store_times_say_which_value_is_newer_unless_they_are_close)
{
    static const struct {
        int64_t stored_later_ms, born_later_ms;
        int has_newer;
    } rows[] = {{-6000, 100, 1}, {6000, -100, 0}, {-1000, 100, 0}, {1000, -100, 1}};
    struct flow *f = flow_start(usual);
    flow_make_topic_with(f, "K", 3, "+cleanup.policy=COMPACTION");
    EXPECT_EQ(await_code(f, begin_value(f, 0, "k", "old")), RESPONSE_SUCCESS);
    EXPECT_EQ(await_code(f, begin_value(f, 2, "k", "old")), RESPONSE_SUCCESS);
    sim_run_for(f->sim, 10000);
    int64_t sent_ms = wall_ms(f);
    EXPECT_EQ(await_code(f, begin_value(f, 1, "k", "new")), RESPONSE_SUCCESS);
    EXPECT_EQ(ask_for_newer(f, 0, 0), -1);
    sim_run_for(f->sim, 100);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        EXPECT_EQ(
            ask_for_newer(f, sent_ms + rows[i].stored_later_ms, sent_ms + rows[i].born_later_ms),
            rows[i].has_newer);
    flow_stop(f);
}

TEST(moves, of_two_values_of_one_millisecond_the_later_born_is_the_newest)
{
    struct flow *f = flow_start(usual);
    flow_make_topic_with(f, "K", 2, "+cleanup.policy=COMPACTION");
    int64_t now_ms = wall_ms(f);
    for (int32_t id = 0; id < 2; id++) {
        struct send_header h = flow_send_fields("K", id);
        h.properties = flow_properties("KEYS=k");
        h.born_timestamp = now_ms + 200LL * id;
        caller_request(f->caller, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, SLICE("value"));
    }
    EXPECT_EQ(ask_for_newer(f, 0, 0), -1);
    sim_run_for(f->sim, 1000);
    EXPECT_EQ(ask_for_newer(f, now_ms, now_ms + 100), 1);
    flow_stop(f);
}

TEST(moves, a_target_that_is_reading_its_keys_is_no_problem)
{
    struct managed *m = start(2, 1, usual);
    kinds_put_topic(m, A, "K", 1, COMPACTED);
    put_value(m, A, "a", "a1");
    retire(m, A);
    expect_values(m, B, "a1");
    EXPECT(!managed_has_logged(m, "drain.not_moved"));
    managed_free(m);
}

TEST(moves, values_count_again_after_a_cancel)
{
    struct managed *m = start(2, 1, usual);
    kinds_put_topic(m, A, "K", 1, COMPACTED);
    put_value(m, A, "a", "a1");
    begin_drain(m, A);
    await_drained(m, A);
    cancel(m);
    EXPECT_EQ(blockers(m, A, "compacted_values"), 1);
    managed_free(m);
}

TEST(moves, the_next_leader_of_a_drained_group_copies_a_value_that_its_target_has_lost)
{
    struct managed *m = start(2, 1, usual);
    kinds_put_topic(m, A, "K", 1, COMPACTED);
    put_value(m, A, "a", "a1");
    retire(m, A);
    kinds_change(m, B, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=K", NULL);
    kinds_put_topic(m, B, "K", 1, "");
    expect_values(m, B, "");
    managed_start(m, A);
    sim_run_for(m->sim, LATE_MS);
    expect_values(m, B, "a1");
    managed_free(m);
}

TEST(moves, a_message_goes_to_a_queue_that_is_both_written_and_read)
{
    struct managed *m = start(1, 1, usual);
    struct move_item item = {
        .message = {
            .topic = SLICE("T"), .queue_id = 3, .body = SLICE("x"), .properties = SLICE("")}};
    kinds_change(m, A, REQUEST_UPDATE_AND_CREATE_TOPIC,
                 "topic=T;defaultTopic=TBW102;readQueueNums=2;writeQueueNums=4;perm=6;"
                 "topicFilterType=SINGLE_TAG;order=false",
                 NULL);
    EXPECT_EQ(move_items(managed_flow(m, A), &item, 1, 0), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_pull(managed_flow(m, A), "T", 1, 0, "*").count, 1);
    managed_free(m);
}

/* --- limits --- */

TEST(moves, a_refused_request_stores_nothing)
{
    struct managed *m = start(2, 1, usual);
    struct flow *f = managed_flow(m, A);
    struct move_item item = {
        .message = {.topic = SLICE("T"), .body = SLICE("x"), .properties = SLICE("")}};
    EXPECT_EQ(move_items(f, &item, 2, 1), RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(move_items(f, &item, MOVE_ITEMS_MAX + 1, 0), RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(move_items(f, &item, MOVE_ITEMS_MAX, 0), RESPONSE_SUCCESS);
    begin_drain(m, A);
    managed_settle(m);
    EXPECT_EQ(move_items(f, &item, 1, 0), RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").max, MOVE_ITEMS_MAX);
    item.message.topic = SLICE("rmq_sys_skylark_state");
    EXPECT_EQ(move_items(managed_flow(m, B), &item, 1, 0), RESPONSE_TOPIC_NOT_EXIST);
    managed_free(m);
}

TEST(moves, a_full_digest_table_keeps_its_keys)
{
    struct digest_table table = {0};
    int32_t key = 0;
    while (digest_table_add(&table, slice_of(&key, sizeof key)))
        key++;
    EXPECT_EQ(key, 3000000);
    for (key = 0; key < DIGEST_TABLE_KEYS_MAX; key += 1000)
        EXPECT(digest_table_find(&table, slice_of(&key, sizeof key)));
    digest_table_done(&table);
}
