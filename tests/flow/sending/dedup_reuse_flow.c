/* Sends that look like retries and are none: reused message objects, and consumed messages. */
#include "broker/state.h"
#include "broker/write_gate.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "codec/stored/reserved_properties.h"
#include "flow/consuming/pop_kit.h"
#include "flow/replication/failover_kit.h"
#include "flow/replication/pair_kit.h"
#include "flow/sending/dedup_kit.h"

static int64_t count_stored(struct flow *f)
{
    return flow_pull(f, "T", 0, 0, "*").max;
}

static void tick(struct flow *f, const char *body)
{
    EXPECT_EQ(send_as_java(f, 0, "UNIQ_KEY=a", body).code, 0);
}

/* Each letter is a body, and all messages have these properties. */
static void send_batch(struct flow *f, const char *topic, const char *properties,
                       const char *letters)
{
    struct send_header h = flow_send_fields(topic, 0);
    struct buf batch = BUF_EMPTY;
    for (char body[] = "?"; (*body = *letters); letters++)
        flow_batch_add(&batch, flow_properties(properties), body);
    h.properties = flow_properties("UNIQ_KEY=batch");
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_BATCH_MESSAGE, &h, buf_slice(&batch)).code, 0);
    buf_done(&batch);
}

TEST(dedup_reuse, only_the_last_content_of_an_id_has_retries)
{
    struct replicas *replicas = replicas_found(start_with_window(NULL));
    struct flow *f = replicas->flow;
    for (int i = 0; i < 5; i++) {
        tick(f, i % 2 ? "closed" : "open");
        if (i > 1) replicas_fail_over(replicas);
        reconnect(f);
        tick(f, i % 2 ? "closed" : "open");
    }
    EXPECT_TEXT(pair_bodies(f, "T"), "open closed open closed open");
    replicas_stop(replicas);
}

TEST(dedup_reuse, an_id_can_change_its_content_within_a_batch)
{
    for (int is_one_record = 0; is_one_record < 2; is_one_record++) {
        struct flow *f = flow_start(NULL);
        flow_make_topic_with(f, "T", 1, is_one_record ? WINDOW ",+queue.type=BatchCQ" : WINDOW);
        send_batch(f, "T", "UNIQ_KEY=a", "xyx");
        send_batch(f, "T", "UNIQ_KEY=a", "yx");
        flow_crash(f);
        send_batch(f, "T", "UNIQ_KEY=a", "x");
        EXPECT_EQ(count_stored(f), 5);
        send_batch(f, "T", "UNIQ_KEY=a", "y");
        EXPECT_EQ(count_stored(f), 6);
        flow_stop(f);
    }
}

TEST(dedup_reuse, an_unchanged_object_is_new_after_a_prompt_reply)
{
    for (int64_t pause_ms = 1; pause_ms <= 10000; pause_ms *= 10) {
        struct flow *f = start_with_window(NULL);
        for (int i = 0; i < 5; i++) {
            tick(f, "x");
            sim_run_for(f->sim, pause_ms);
            if (i == 1) reconnect(f);
            if (i == 2) flow_crash(f);
        }
        EXPECT_EQ(count_stored(f), 5);
        flow_stop(f);
    }
}

TEST(dedup_reuse, a_new_connection_excuses_one_retry)
{
    struct flow *f = start_with_window(NULL);
    for (int i = 0; i < 3; i++) {
        reconnect(f);
        tick(f, "x");
    }
    EXPECT_EQ(count_stored(f), 1);
    tick(f, "x");
    EXPECT_EQ(count_stored(f), 2);
    flow_stop(f);
}

static int32_t begin_tick(struct caller *caller, int64_t born_ms)
{
    struct send_header h = flow_send_fields("T", 0);
    h.properties = flow_properties("UNIQ_KEY=a");
    h.born_timestamp = born_ms;
    caller_act_as_java(caller);
    return caller_request(caller, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, SLICE("x"));
}

TEST(dedup_reuse, sends_of_one_millisecond_are_all_stored)
{
    for (int waits = 0; waits < 2; waits++) {
        struct flow *f = start_with_window(NULL);
        int32_t first = begin_tick(f->caller, 7);
        if (waits) EXPECT_EQ(reply_code(f, first, 1000), 0);
        EXPECT_EQ(reply_code(f, begin_tick(f->caller, 7), 1000), 0);
        EXPECT_EQ(count_stored(f), 2);
        flow_stop(f);
    }
}

TEST(dedup_reuse, a_later_request_with_the_same_born_time_is_a_retry)
{
    struct flow *f = start_with_window(NULL);
    for (int i = 0; i < 3; i++) {
        if (i == 2) reconnect(f);
        EXPECT_EQ(reply_code(f, begin_tick(f->caller, 7), 1000), 0);
        sim_run_for(f->sim, i ? 40000 : 1000);
    }
    EXPECT_EQ(count_stored(f), 1);
    flow_stop(f);
}

TEST(dedup_reuse, a_try_that_arrives_after_its_retry_is_dropped)
{
    struct flow *f = start_with_window(NULL);
    EXPECT_EQ(reply_code(f, begin_tick(f->caller, 3000), 1000), 0);
    EXPECT_EQ(reply_code(f, begin_tick(f->caller, 0), 1000), 0);
    EXPECT_EQ(count_stored(f), 1);
    flow_stop(f);
}

TEST(dedup_reuse, a_send_that_follows_a_late_reply_is_new)
{
    for (int is_broker_slow = 0; is_broker_slow < 2; is_broker_slow++) {
        struct replicas *replicas = replicas_found(start_with_window(NULL));
        struct flow *f = replicas->flow;
        replicas_cut(replicas);
        int32_t first = begin_tick(f->caller, 0);
        if (is_broker_slow) sim_run_for(f->sim, 1500);
        replicas_heal(replicas);
        EXPECT_EQ(reply_code(f, first, 2000), 0);
        EXPECT_EQ(reply_code(f, begin_tick(f->caller, 2500), 1000), 0);
        EXPECT_EQ(count_stored(f), 2);
        replicas_stop(replicas);
    }
}

TEST(dedup_reuse, an_error_excuses_one_retry_of_its_own_message)
{
    struct replicas *replicas = replicas_found(start_with_window(NULL));
    struct flow *f = replicas->flow;
    const char *const failing[] = {"UNIQ_KEY=b", "UNIQ_KEY=c"};
    for (int i = 0; i < 2; i++) {
        replicas_cut(replicas);
        EXPECT_EQ(send_as_java(f, 0, failing[i], "y").code, RESPONSE_FLUSH_SLAVE_TIMEOUT);
        replicas_heal(replicas);
        tick(f, "x");
    }
    for (int i = 0; i < 2; i++)
        EXPECT_EQ(send_as_java(f, 0, failing[0], "y").code, 0);
    EXPECT_TEXT(pair_bodies(f, "T"), "y x y x y");
    replicas_stop(replicas);
}

TEST(dedup_reuse, another_connection_excuses_a_retry_only_if_a_reply_may_be_lost)
{
    static const struct {
        bool closes;
        int64_t waited_ms, stored;
    } cases[] = {
        {false, 999, 2}, {false, 1000, 1}, {true, 1, 1}, {true, 30000, 1}, {true, 30001, 2}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct flow *f = start_with_window(NULL);
        struct caller *first = flow_caller(f);
        answer_free(caller_reply(first, begin_tick(first, 0), 1000));
        if (cases[i].closes) caller_close(first);
        sim_run_for(f->sim, cases[i].waited_ms);
        EXPECT_EQ(reply_code(f, begin_tick(f->caller, cases[i].waited_ms), 1000), 0);
        EXPECT_EQ(count_stored(f), cases[i].stored);
        if (!cases[i].closes) caller_close(first);
        flow_stop(f);
    }
}

TEST(dedup_reuse, tries_that_were_held_up_together_are_one_send)
{
    struct replicas *replicas = replicas_found(start_with_window(NULL));
    struct flow *f = replicas->flow;
    replicas_cut(replicas); /* All three arrive before the first reply. */
    begin_tick(f->caller, 0);
    begin_tick(f->caller, 3000);
    int32_t last = begin_tick(f->caller, 6000);
    sim_run_for(f->sim, 20);
    replicas_heal(replicas);
    EXPECT_EQ(reply_code(f, last, 2000), 0);
    EXPECT_EQ(count_stored(f), 1);
    replicas_stop(replicas);
}

TEST(dedup_reuse, retries_that_were_held_up_behind_a_dropped_one_are_dropped)
{
    struct replicas *replicas = replicas_found(start_with_window(NULL));
    struct flow *f = replicas->flow;
    EXPECT_EQ(reply_code(f, begin_tick(f->caller, 0), 1000), 0);
    reconnect(f);
    replicas_cut(replicas);
    struct send_header h = flow_send_fields("T", 0);
    h.properties = flow_properties("DEDUP_ID=b");
    for (int i = 0; i < 2; i++) /* The second waits for the first, and holds up the retries. */
        caller_request(f->caller, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, SLICE("y"));
    begin_tick(f->caller, 1000);
    begin_tick(f->caller, 2000);
    int32_t last = begin_tick(f->caller, 3000);
    sim_run_for(f->sim, 20);
    replicas_heal(replicas);
    EXPECT_EQ(reply_code(f, last, 2000), 0);
    EXPECT_TEXT(pair_bodies(f, "T"), "x y");
    EXPECT_EQ(reply_code(f, begin_tick(f->caller, 4000), 1000), 0);
    EXPECT_TEXT(pair_bodies(f, "T"), "x y x");
    replicas_stop(replicas);
}

TEST(dedup_reuse, retries_that_are_read_together_after_a_freeze_are_dropped)
{
    struct flow *f = start_with_window(NULL);
    EXPECT_EQ(reply_code(f, begin_tick(f->caller, 0), 1000), 0);
    reconnect(f);
    sim_process_freeze(f->process, true);
    begin_tick(f->caller, 1000);
    int32_t last = begin_tick(f->caller, 2000);
    sim_run_for(f->sim, 20);
    sim_process_freeze(f->process, false);
    EXPECT_EQ(reply_code(f, last, 1000), 0);
    int32_t next = begin_tick(f->caller, 3000); /* It follows a reply, however soon. */
    EXPECT_EQ(reply_code(f, next, 1000), 0);
    EXPECT_EQ(count_stored(f), 2);
    flow_stop(f);
}

TEST(dedup_reuse, an_error_or_a_late_reply_excuses_a_retry)
{
    struct replicas *replicas = replicas_found(start_with_window(NULL));
    struct flow *f = replicas->flow;
    replicas_cut(replicas);
    EXPECT_EQ(send_as_java(f, 0, "UNIQ_KEY=a", "x").code, RESPONSE_FLUSH_SLAVE_TIMEOUT);
    replicas_heal(replicas);
    tick(f, "x");
    sim_run_for(f->sim, 1000);
    replicas_cut(replicas);
    struct send_header h = flow_send_fields("T", 0);
    h.properties = flow_properties("UNIQ_KEY=b");
    caller_request(f->caller, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, SLICE("y"));
    sim_run_for(f->sim, 2000);
    h.born_timestamp += 2000;
    int32_t retry =
        caller_request(f->caller, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, SLICE("y"));
    EXPECT_EQ(reply_code(f, retry, 100), -1);
    replicas_heal(replicas);
    EXPECT_EQ(reply_code(f, retry, 2000), 0);
    EXPECT_TEXT(pair_bodies(f, "T"), "x y");
    replicas_stop(replicas);
}

TEST(dedup_reuse, each_transaction_of_an_unchanged_object_is_delivered)
{
    struct flow *f = start_with_window(NULL);
    struct sent open[3];
    for (int i = 0; i < 3; i++) {
        EXPECT_EQ(end_transaction(f, send_as_java(f, 0, HALF "UNIQ_KEY=a", "a"), COMMIT), 0);
        flow_crash(f);
        EXPECT_EQ(end_transaction(f, flow_send(f, "T", 0, HALF "UNIQ_KEY=b", "b"), COMMIT), 0);
    }
    for (int i = 0; i < 3; i++)
        open[i] = send_as_java(f, 0, HALF "UNIQ_KEY=c", "c");
    for (int i = 0; i < 3; i++) {
        EXPECT_EQ(end_transaction(f, open[i], COMMIT), 0);
        flow_crash(f);
        caller_act_as_java(f->caller);
    }
    EXPECT_TEXT(pair_bodies(f, "T"), "a b a b a b c c c");
    flow_stop(f);
}

TEST(dedup_reuse, a_restored_transaction_takes_a_retry_only_if_it_was_not_committed)
{
    for (int variant = 0; variant < 4; variant++) {
        bool was_committed = variant & 1;
        struct flow *f = start_with_window(NULL);
        struct replicas *replicas = variant & 2 ? replicas_found(f) : NULL;
        struct sent first = send_as_java(f, 0, HALF "UNIQ_KEY=a", "x");
        if (was_committed) commit_one_way(f, first);
        sim_run_for(f->sim, 100); /* The op record is not written yet. */
        EXPECT_EQ(count_stored(f), was_committed);
        if (replicas) replicas_fail_over(replicas);
        if (!replicas) flow_crash(f);
        struct sent second = send_as_java(f, 0, HALF "UNIQ_KEY=a", "x");
        EXPECT_EQ(end_transaction(f, second, COMMIT), 0);
        EXPECT_EQ(count_stored(f), 1 + was_committed);
        EXPECT_EQ(second.queue_offset, first.queue_offset + was_committed);
        if (replicas) replicas_stop(replicas);
        if (!replicas) flow_stop(f);
    }
}

TEST(dedup_reuse, two_half_messages_of_one_send_are_delivered_once)
{
    for (int was_answered = 0; was_answered < 2; was_answered++) {
        struct flow *f = start_with_window(NULL);
        struct sent first = send_as_java(f, 0, HALF "UNIQ_KEY=a", "x");
        sim_run_for(f->sim, 70000); /* It is checked, and so takes no retry. */
        reconnect(f);
        EXPECT_EQ(end_transaction(f, send_as_java(f, 67000, HALF "UNIQ_KEY=a", "x"), COMMIT), 0);
        EXPECT_EQ((was_answered ? end_transaction : answer_check)(f, first, COMMIT), 0);
        EXPECT_EQ(count_stored(f), 1 + was_answered);
        flow_stop(f);
    }
}

TEST(dedup_reuse, two_half_messages_of_one_connection_are_one_send_only_after_a_late_reply)
{
    for (int was_late = 0; was_late < 2; was_late++) {
        struct flow *f = start_with_window("flushDiskType=SYNC_FLUSH");
        sim_process_delay_work(f->process, was_late ? 1200 : 0);
        struct sent first = send_as_java(f, 0, HALF "UNIQ_KEY=a", "x");
        sim_process_delay_work(f->process, 0);
        sim_run_for(f->sim, 70000);
        EXPECT_EQ(end_transaction(f, send_as_java(f, 67000, HALF "UNIQ_KEY=a", "x"), COMMIT), 0);
        EXPECT_EQ(answer_check(f, first, COMMIT), 0);
        EXPECT_EQ(count_stored(f), 2 - was_late);
        flow_stop(f);
    }
}

TEST(dedup_reuse, each_open_connection_counts_as_having_received_its_reply)
{
    struct flow *f = start_with_window(NULL);
    struct caller *other = flow_caller(f);
    EXPECT_EQ(send_as_java(f, 0, "UNIQ_KEY=earlier", "x").code, 0);
    answer_free(caller_reply(other, begin_tick(other, 0), 1000));
    EXPECT_EQ(reply_code(f, begin_tick(f->caller, 1), 1000), 0);
    EXPECT_EQ(count_stored(f), 3);
    caller_close(other);
    flow_stop(f);
}

/* Sends to T, with the user's properties of `m`, and with `more`. */
static struct sent send_copy(struct flow *f, const struct message *m, const char *more,
                             const char *body)
{
    struct send_header h = flow_send_fields("T", 0);
    struct buf properties = BUF_EMPTY;
    properties_put_except(&properties, m->properties, property_is_reserved);
    buf_put_slice(&properties, flow_properties(more));
    h.properties = buf_slice(&properties);
    struct sent sent = flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &h, slice_text(body));
    buf_done(&properties);
    return sent;
}

static struct sent send_on(struct flow *f, const char *topic, const char *more, const char *body)
{
    struct pulled pulled = flow_pull(f, topic, 0, 0, "*");
    return send_copy(f, &pulled.messages[pulled.count - 1], more, body);
}

/* Stores it as it is, as a mirror does. */
static void store_unmarked(struct flow *f, struct message m)
{
    struct appended appended;
    EXPECT_OK(write_gate_append(f->broker, &m, 1, STORE_WAIT_DISK, NULL, NULL, &appended));
    sim_run_for(f->sim, 1000);
}

TEST(dedup_reuse, an_id_that_was_stored_without_a_mark_is_delivered_with_one)
{
    const char *stored[] = {"DEDUP_ID=1", "DEDUP_ID=1;SKYLARK_DEDUP_MARK=0000000000000000p"};
    for (size_t i = 0; i < 2; i++) {
        struct flow *f = start_with_window(NULL);
        flow_send(f, "T", 0, "DEDUP_ID=1", "a");
        store_unmarked(f, (struct message){.topic = SLICE("T"),
                                           .body = SLICE("old"),
                                           .properties = flow_properties(stored[i])});
        flow_send(f, "T", 0, "", "b");
        struct pulled pulled = flow_pull(f, "T", 0, 0, "*");
        struct popped popped = pop_once(f);
        EXPECT_EQ(popped.count, 3);
        send_copy(f, &pulled.messages[1], "UNIQ_KEY=c", "pulled");
        send_copy(f, &popped.messages[1].m, "UNIQ_KEY=d", "popped");
        flow_send(f, "T", 0, "DEDUP_ID=1", "dropped");
        flow_send(f, "T", 0, "DEDUP_ID=1;MSG_REGION=r", "queried");
        EXPECT_TEXT(pair_bodies(f, "T"), "a old b pulled popped queried");
        flow_stop(f);
    }
}

TEST(dedup_reuse, an_unmarked_id_gets_its_mark_in_a_broker_that_has_seen_no_other_id)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct flow *f = start_with_window(NULL);
        flow_send(f, "T", 0, "", "a");
        store_unmarked(f, (struct message){.topic = SLICE("T"),
                                           .body = SLICE("old"),
                                           .properties = flow_properties("DEDUP_ID=1")});
        if (restarts) flow_restart(f);
        flow_send(f, "T", 0, "", "b");
        struct message pulled = flow_pull(f, "T", 0, 0, "*").messages[1];
        EXPECT(properties_get(pulled.properties, SLICE("SKYLARK_DEDUP_MARK")).n);
        flow_stop(f);
    }
}

TEST(dedup_reuse, the_messages_of_an_unmarked_batch_are_delivered_with_marks)
{
    struct flow *f = start_with_window(NULL);
    struct buf batch = BUF_EMPTY;
    flow_make_topic_with(f, "Source", 1, "+queue.type=BatchCQ");
    flow_batch_add(&batch, flow_properties("a=b"), "x");
    flow_batch_add(&batch, flow_properties("DEDUP_ID=1"), "y");
    store_unmarked(f, (struct message){.topic = SLICE("Source"),
                                       .body = buf_slice(&batch),
                                       .properties = flow_properties("INNER_NUM=2"),
                                       .batch_topic = true,
                                       .inner_count = 2,
                                       .sys_flag = SYS_FLAG_INNER_BATCH | SYS_FLAG_NEED_UNWRAP});
    flow_send(f, "T", 0, "DEDUP_ID=1", "own");
    struct message m = flow_pull(f, "Source", 0, 0, "*").messages[0];
    EXPECT(record_body_intact(&m));
    struct slice rest = m.body;
    for (bool is_broken; batch_next(&rest, &m, &is_broken);)
        send_copy(f, &m, "", (char[]){(char)m.body.p[0], 0});
    EXPECT_TEXT(pair_bodies(f, "T"), "own x y");
    buf_done(&batch);
    flow_stop(f);
}

TEST(dedup_reuse, an_id_is_renamed_only_if_its_mark_does_not_fit)
{
    for (size_t spare = 37; spare <= 38; spare++) {
        struct flow *f = start_with_window(NULL);
        struct buf text = BUF_EMPTY;
        buf_put_slice(&text, SLICE("DEDUP_ID\0011\002long\001"));
        while (text.n < RECORD_PROPERTIES_MAX - spare)
            buf_put_u8(&text, 'x');
        store_unmarked(f, (struct message){.topic = SLICE("T"),
                                           .body = SLICE("x"),
                                           .properties = buf_slice(&text)});
        struct slice got = flow_pull(f, "T", 0, 0, "*").messages[0].properties;
        EXPECT_EQ(properties_get(got, SLICE("SKYLARK_DEDUP_MARK")).n > 0, spare == 38);
        EXPECT_EQ(properties_get(got, SLICE("DEDUP_ID")).n, spare == 38);
        EXPECT_EQ(properties_get(got, SLICE("DEDUP-ID")).n, spare == 37);
        buf_done(&text);
        flow_stop(f);
    }
}

TEST(dedup_reuse, a_copied_dedup_id_does_not_count)
{
    for (int is_batch = 0; is_batch < 2; is_batch++) {
        struct flow *f = start_with_window(NULL);
        flow_make_topic(f, "Source", 1);
        if (is_batch) send_batch(f, "Source", "DEDUP_ID=1", "x");
        if (!is_batch) flow_send(f, "Source", 0, "DEDUP_ID=1", "x");
        for (int attempt = 0; attempt < 2; attempt++) {
            send_on(f, "Source", "UNIQ_KEY=a", "part");
            send_on(f, "Source", "UNIQ_KEY=b", "part");
            flow_crash(f);
        }
        flow_send(f, "T", 0, "DEDUP_ID=1", "own");
        send_on(f, "T", "UNIQ_KEY=c", "back");
        EXPECT_EQ(end_transaction(f, send_on(f, "T", HALF "UNIQ_KEY=d", "back"), COMMIT), 0);
        flow_send(f, "T", 0, "DEDUP_ID=1", "dropped");
        send_on(f, "Source", "UNIQ_KEY=e;DEDUP_ID=2", "renamed");
        send_on(f, "Source", "UNIQ_KEY=f;DEDUP_ID=2", "dropped");
        EXPECT_TEXT(pair_bodies(f, "T"), "part part own back back renamed");
        flow_stop(f);
    }
}

TEST(dedup_reuse, a_remoting_consumer_can_send_the_object_that_it_received)
{
    struct flow *f = start_with_window(NULL);
    flow_send(f, "T", 0, "UNIQ_KEY=a;DEDUP_ID=1", "x");
    for (int i = 0; i < 2; i++) {
        send_on(f, "T", "UNIQ_KEY=a;MIN_OFFSET=0", "x");
        send_on(f, "T", "UNIQ_KEY=a;MSG_REGION=r", "x");
    }
    EXPECT_EQ(count_stored(f), 5);
    /* Without a mark, the consumer may have set the id itself. */
    flow_send(f, "T", 0, "UNIQ_KEY=a;DEDUP_ID=1;MAX_OFFSET=1", "x");
    flow_send(f, "T", 0, "UNIQ_KEY=a;DEDUP_ID=1;MAX_OFFSET=1", "y");
    flow_send(f, "T", 0, "UNIQ_KEY=a;DEDUP_ID=1;MAX_OFFSET=2", "y");
    EXPECT_EQ(count_stored(f), 7);
    flow_stop(f);
}
