/* Delayed messages, transactions and pops over a failover: none is lost, and none comes twice. */
#include "flow/replication/failover_kit.h"
#include "flow/consuming/pop_kit.h"

#include "codec/handle/message_id.h"
#include "store/replica.h"

#include <stdio.h>

#define SETTINGS(...) ((const char *const[]){__VA_ARGS__, NULL})
#define EXPECT_BODIES(f, text) assert_string_equal(bodies(f), text)

static struct replicas *start(const char *const *settings)
{
    struct replicas *replicas = replicas_found(flow_start(settings));
    flow_make_topic(replicas->flow, "T", 1);
    return replicas;
}

/* Returns the bodies in topic T, one after the other. A pull ends at the first cold message. */
static const char *bodies(struct flow *f)
{
    static char text[256];
    struct pulled pulled = {0};
    size_t n = 0;
    text[0] = 0;
    while ((pulled = flow_pull(f, "T", 0, pulled.next, "*")).count) {
        for (size_t i = 0; i < pulled.count; i++) {
            n += (size_t)snprintf(text + n, sizeof text - n, "%.*s",
                                  SLICE_ARG(pulled.messages[i].body));
        }
    }
    return text;
}

static struct sent send_ok(struct flow *f, const char *properties, const char *body)
{
    struct sent sent = flow_send(f, "T", 0, properties, body);
    EXPECT_EQ(sent.code, RESPONSE_SUCCESS);
    return sent;
}

static struct sent send_timed(struct flow *f, int seconds, const char *body)
{
    char properties[96];
    long long due_ms = tasks_wall_ms(rpc_tasks(f->loop)) + (int64_t)seconds * 1000;
    snprintf(properties, sizeof properties, "UNIQ_KEY=%s;TIMER_DELIVER_MS=%lld", body, due_ms);
    return send_ok(f, properties, body);
}

/* --- delayed messages --- */

TEST(failover_delivery, delay_levels_deliver_once_whenever_the_leader_dies)
{
    for (int64_t alive_ms = 0; alive_ms <= 12000; alive_ms += 1500) {
        struct replicas *replicas = start(NULL);
        struct flow *f = replicas->flow;
        send_ok(f, "DELAY=1", "a");
        send_ok(f, "DELAY=2", "b");
        send_ok(f, "DELAY=3", "c");
        sim_run_for(f->sim, alive_ms);
        replicas_fail_over(replicas);
        sim_run_for(f->sim, 15000);
        EXPECT_BODIES(f, "abc");
        replicas_stop(replicas);
    }
}

TEST(failover_delivery, timer_messages_come_once_over_many_failovers)
{
    /* The short window makes the later messages roll, several times. */
    static const char *const windows[] = {"timerRollWindowSlot=172800", "timerRollWindowSlot=6"};
    static const int64_t periods_ms[] = {700, 4300, 13000};
    for (size_t i = 0; i < 6; i++) {
        struct replicas *replicas = start(SETTINGS(windows[i / 3]));
        struct flow *f = replicas->flow;
        send_timed(f, 28, "d");
        send_timed(f, 1, "a");
        send_timed(f, 16, "c");
        send_timed(f, 4, "b");
        for (int64_t ms = 0; ms < 30000; ms += periods_ms[i % 3]) {
            sim_run_for(f->sim, periods_ms[i % 3]);
            replicas_fail_over(replicas);
        }
        sim_run_for(f->sim, 5000);
        EXPECT_BODIES(f, "abcd");
        replicas_stop(replicas);
    }
}

TEST(failover_delivery, a_timer_message_that_no_leader_has_read_yet_is_delivered)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    send_timed(f, 5, "a");
    sim_run_for(f->sim, 1000);
    EXPECT_OK(config_set(&f->config, SLICE("timerStopEnqueue"), SLICE("true")));
    send_timed(f, 1, "b");
    sim_run_for(f->sim, 30000);
    EXPECT_BODIES(f, "a");
    EXPECT_OK(config_set(&f->config, SLICE("timerStopEnqueue"), SLICE("false")));
    replicas_fail_over(replicas);
    sim_run_for(f->sim, 3000);
    EXPECT_BODIES(f, "ab");
    replicas_stop(replicas);
}

TEST(failover_delivery, a_recall_holds_and_the_timers_of_a_single_broker_go_on)
{
    struct flow *f = flow_start(SETTINGS("recallMessageEnable=true"));
    flow_make_topic(f, "T", 1);
    send_timed(f, 40, "b");
    send_timed(f, 1, "a");
    struct sent recalled = send_timed(f, 30, "x");
    sim_run_for(f->sim, 15000);
    struct replicas *replicas = replicas_found(f);
    struct recall_header h = {.topic = SLICE("T"),
                              .recall_handle = slice_text(recalled.recall_handle)};
    EXPECT_EQ(flow_code(f, REQUEST_RECALL_MESSAGE, &recall_kind, &h, NULL, NULL), RESPONSE_SUCCESS);
    replicas_fail_over(replicas);
    sim_run_for(f->sim, 30000);
    EXPECT_BODIES(f, "ab");
    replicas_stop(replicas);
}

/* The single broker reads "b" late, so it rolls later than its store time says. */
TEST(failover_delivery, a_message_that_a_single_broker_has_not_rolled_yet_is_kept)
{
    struct flow *f = flow_start(SETTINGS("timerRollWindowSlot=20", "timerStopEnqueue=true"));
    flow_make_topic(f, "T", 1);
    send_timed(f, 90, "b");
    send_timed(f, 23, "a");
    sim_run_for(f->sim, 15000);
    EXPECT_OK(config_set(&f->config, SLICE("timerStopEnqueue"), SLICE("false")));
    sim_run_for(f->sim, 12000);
    EXPECT_BODIES(f, "a");
    struct replicas *replicas = replicas_found(f);
    sim_run_for(f->sim, 70000);
    EXPECT_BODIES(f, "ab");
    replicas_stop(replicas);
}

TEST(failover_delivery, a_followers_store_delivers_its_timer_messages_once_when_opened_alone)
{
    struct replicas *replicas = start(NULL);
    send_timed(replicas->flow, 40, "b");
    send_timed(replicas->flow, 1, "a");
    sim_run_for(replicas->flow->sim, 30000);
    struct flow *f = replicas_open_follower_alone(replicas);
    sim_run_for(f->sim, 15000);
    EXPECT_BODIES(f, "ab");
    flow_stop(f);
}

TEST(failover_delivery, a_rebuilt_wheel_has_the_messages_on_both_sides_of_finished_ones)
{
    enum { FINISHED = 1000 };
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    flow_make_topic(f, "Short", 1);
    send_timed(f, 60, "a");
    for (int i = 0; i < FINISHED; i++) {
        EXPECT_EQ(flow_send(f, "Short", 0, "TIMER_DELAY_SEC=1", "m").code, RESPONSE_SUCCESS);
    }
    send_timed(f, 70, "b");
    sim_run_for(f->sim, 30000);
    replicas_fail_over(replicas);
    sim_run_for(f->sim, 50000);
    EXPECT_BODIES(f, "ab");
    EXPECT_EQ(store_max_offset(replicas->leader, SLICE("Short"), 0), FINISHED);
    replicas_stop(replicas);
}

TEST(failover_delivery, delayed_messages_wait_for_the_write_gate)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    send_ok(f, "DELAY=1", "a");
    send_timed(f, 1, "a");
    replicas->role.refusal = "too few replicas";
    sim_run_for(f->sim, 30000);
    EXPECT_BODIES(f, "");
    replicas->role.refusal = NULL;
    sim_run_for(f->sim, 1000);
    replicas_fail_over(replicas);
    sim_run_for(f->sim, 5000);
    EXPECT_BODIES(f, "aa");
    replicas_stop(replicas);
}

/* The clock goes back, so that a new message is due in the slot that is being delivered. */
TEST(failover_delivery, a_timer_message_does_not_come_again_while_the_clock_repeats_its_time)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    send_timed(f, 30, "c");
    send_timed(f, 7, "a");
    sim_run_for(f->sim, 10000);
    sim_process_set_clock(f->process, -10000);
    send_timed(f, 1, "b");
    sim_run_for(f->sim, 5000);
    EXPECT_BODIES(f, "ab");
    replicas_fail_over(replicas);
    sim_run_for(f->sim, 40000);
    EXPECT_BODIES(f, "abc");
    replicas_stop(replicas);
}

TEST(failover_delivery, a_timer_message_is_not_cleared_with_a_slot_that_was_taken_before_it_came)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    send_timed(f, 3, "a");
    replicas->role.refusal = "too few replicas";
    int64_t sent_ms = sim_now_ms(f->sim);
    sim_run_for(f->sim, 6000);
    sim_process_set_clock(f->process, sent_ms - sim_now_ms(f->sim));
    replicas->role.refusal = NULL;
    send_timed(f, 3, "b");
    sim_run_for(f->sim, 10000);
    EXPECT_BODIES(f, "ab");
    replicas_fail_over(replicas);
    sim_run_for(f->sim, 10000);
    EXPECT_BODIES(f, "ab");
    replicas_stop(replicas);
}

/* --- transactions --- */

static struct end_transaction_header prepare(struct flow *f, const char *key)
{
    char properties[96];
    struct addr host;
    struct send_header h = flow_send_fields("T", 0);
    snprintf(properties, sizeof properties, "TRAN_MSG=true;PGROUP=P;UNIQ_KEY=%s", key);
    h.properties = flow_properties(properties);
    h.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    h.born_timestamp = tasks_wall_ms(rpc_tasks(f->loop));
    struct sent sent = flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &h, slice_text(key));
    EXPECT_EQ(sent.code, RESPONSE_SUCCESS);
    struct end_transaction_header end = {
        .producer_group = SLICE("P"),
        .tran_state_table_offset = sent.queue_offset,
        .commit_or_rollback = SYS_FLAG_TRANSACTION_COMMIT,
        .msg_id = slice_text(key),
        .transaction_id = slice_text(key),
    };
    EXPECT_OK(offset_id_parse(slice_text(sent.msg_id), &host, &end.commit_log_offset));
    return end;
}

static int32_t end(struct flow *f, const struct end_transaction_header *h)
{
    return flow_code(f, REQUEST_END_TRANSACTION, &end_transaction_kind, h, NULL, NULL);
}

TEST(failover_delivery, an_open_transaction_ends_on_the_new_leader_and_none_ends_twice)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    struct end_transaction_header a = prepare(f, "a");
    struct end_transaction_header b = prepare(f, "b");
    struct end_transaction_header c = prepare(f, "c");
    caller_oneway(f->caller, REQUEST_END_TRANSACTION, &end_transaction_kind, &a, SLICE(""));
    c.commit_or_rollback = SYS_FLAG_TRANSACTION_ROLLBACK;
    EXPECT_EQ(end(f, &c), RESPONSE_SUCCESS);
    replicas_fail_over(replicas);
    c.commit_or_rollback = SYS_FLAG_TRANSACTION_COMMIT;
    EXPECT_EQ(end(f, &a), RESPONSE_SUCCESS);
    EXPECT_EQ(end(f, &b), RESPONSE_SUCCESS);
    EXPECT_EQ(end(f, &c), RESPONSE_ILLEGAL_OPERATION);
    EXPECT_BODIES(f, "ab");
    replicas_stop(replicas);
}

TEST(failover_delivery, a_commit_is_not_repeated_while_the_key_index_cannot_be_written)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    struct end_transaction_header a = prepare(f, "a");
    caller_oneway(f->caller, REQUEST_END_TRANSACTION, &end_transaction_kind, &a, SLICE(""));
    sim_run_for(f->sim, 10);
    EXPECT_BODIES(f, "a");
    replicas_fail_over(replicas);
    sim_fs_set_space(f->disk, 0);
    EXPECT_EQ(end(f, &a), RESPONSE_SERVICE_NOT_AVAILABLE);
    sim_fs_set_space(f->disk, -1);
    sim_run_for(f->sim, 3000);
    EXPECT_EQ(end(f, &a), RESPONSE_SUCCESS);
    EXPECT_BODIES(f, "a");
    replicas_stop(replicas);
}

TEST(failover_delivery, an_unconfirmed_commit_is_not_acknowledged)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    struct end_transaction_header a = prepare(f, "a");
    replicas_cut(replicas);
    EXPECT_EQ(end(f, &a), RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_EQ(end(f, &a), RESPONSE_SERVICE_NOT_AVAILABLE);
    replicas_fail_over(replicas);
    EXPECT_BODIES(f, "");
    EXPECT_EQ(end(f, &a), RESPONSE_SUCCESS);
    EXPECT_BODIES(f, "a");
    replicas_stop(replicas);
}

/* A half message that was truncated leaves its offsets to another one. */
TEST(failover_delivery, an_end_does_not_apply_to_another_half_message_at_its_offsets)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    struct end_transaction_header a = prepare(f, "a");
    struct end_transaction_header lost = a;
    lost.msg_id = lost.transaction_id = SLICE("z");
    lost.commit_or_rollback = SYS_FLAG_TRANSACTION_ROLLBACK;
    EXPECT_EQ(end(f, &lost), RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(end(f, &a), RESPONSE_SUCCESS);
    EXPECT_BODIES(f, "a");
    replicas_stop(replicas);
}

/* --- pops --- */

TEST(failover_delivery, popped_messages_stay_invisible_and_their_handles_work)
{
    for (int64_t alive_ms = 0; alive_ms <= 20000; alive_ms += 20000) {
        struct replicas *replicas = start(NULL);
        struct flow *f = replicas->flow;
        send_ok(f, "", "a");
        send_ok(f, "", "b");
        send_ok(f, "", "c");
        struct popped popped = pop_once(f);
        EXPECT_EQ(popped.count, 3);
        EXPECT_EQ(pop_ack(f, "G", &popped.messages[0]), RESPONSE_SUCCESS);
        sim_run_for(f->sim, alive_ms);
        replicas_fail_over(replicas);
        EXPECT_EQ(pop_once(f).count, 0);
        EXPECT_EQ(pop_ack(f, "G", &popped.messages[1]), RESPONSE_SUCCESS);
        replicas_fail_over(replicas);
        sim_run_for(f->sim, 70000);
        replicas_fail_over(replicas);
        sim_run_for(f->sim, 5000);
        popped = pop_once(f);
        EXPECT_EQ(popped.count, 1);
        EXPECT_TEXT(popped.messages[0].m.body, "c");
        replicas_stop(replicas);
    }
}

static struct popped pop_ordered(struct flow *f, const char *attempt)
{
    struct pop_header h = pop_fields(f);
    h.order = true;
    header_set(&h, pop, order);
    h.max_msg_nums = 1;
    h.attempt_id = slice_text(attempt);
    return pop_with(f, &h);
}

TEST(failover_delivery, an_ordered_queue_stays_blocked_until_its_message_is_acknowledged)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    send_ok(f, "", "a");
    send_ok(f, "", "b");
    struct popped popped = pop_ordered(f, "first");
    EXPECT_EQ(popped.count, 1);
    replicas_fail_over(replicas);
    EXPECT_EQ(pop_ordered(f, "second").count, 0);
    EXPECT_EQ(pop_ack(f, "G", &popped.messages[0]), RESPONSE_SUCCESS);
    replicas_fail_over(replicas);
    popped = pop_ordered(f, "third");
    EXPECT_EQ(popped.count, 1);
    EXPECT_TEXT(popped.messages[0].m.body, "b");
    replicas_stop(replicas);
}

TEST(failover_delivery, an_unconfirmed_pop_hands_out_nothing)
{
    for (int ordered = 0; ordered < 2; ordered++) {
        struct replicas *replicas = start(NULL);
        struct flow *f = replicas->flow;
        send_ok(f, "", "a");
        replicas_cut(replicas);
        struct popped popped = ordered ? pop_ordered(f, "first") : pop_once(f);
        EXPECT_EQ(popped.code, RESPONSE_SERVICE_NOT_AVAILABLE);
        replicas_fail_over(replicas);
        EXPECT_EQ((ordered ? pop_ordered(f, "second") : pop_once(f)).count, 1);
        replicas_stop(replicas);
    }
}

/* --- a corrupt timer log --- */

TEST(failover_delivery, a_leader_with_a_corrupt_timer_log_delivers_each_message_once)
{
    enum { UNIT_BYTES = 52 };
    static const char *const windows[] = {"timerRollWindowSlot=172800", "timerRollWindowSlot=6"};
    for (int i = 0; i < 4; i++) {
        struct replicas *replicas = start(SETTINGS(windows[i / 2]));
        struct flow *f = replicas->flow;
        send_timed(f, 28, "d");
        send_timed(f, 5, "b");
        send_timed(f, 1, "a");
        send_timed(f, 16, "c");
        sim_run_for(f->sim, 2500);
        sim_fs_flip(f->disk, "/store/timerlog/00000000000000000000", UNIT_BYTES, 0xFF);
        sim_run_for(f->sim, 6000);
        EXPECT(flow_is_there(f, "/store/timerlog.damaged"));
        EXPECT_BODIES(f, "ab");
        if (i % 2) replicas_fail_over(replicas);
        sim_run_for(f->sim, 25000);
        EXPECT_BODIES(f, "abcd");
        replicas_stop(replicas);
    }
}
