/* Topics with dedup.window. */
#include "base/memory_budget.h"
#include "broker/dedup/drops.h"
#include "broker/dedup/state.h"
#include "codec/batch_places.h"
#include "flow/drain/drain_kit.h"
#include "flow/layout/layout_kit.h"
#include "flow/replication/failover_kit.h"
#include "flow/replication/pair_kit.h"
#include "flow/security/access_kit.h"
#include "flow/sending/dedup_kit.h"

#include <stdio.h>

static struct sent send_new(struct flow *f, const char *properties, const char *body)
{
    const struct dedup_topic *topic = dedup_find_topic(f->broker, SLICE("T"));
    int64_t duplicates = topic->duplicates;
    struct sent sent = flow_send(f, "T", 1, properties, body);
    if (sent.code || topic->duplicates != duplicates)
        fail_msg("%s was not stored: %s", properties, sent.remark);
    return sent;
}

static void expect_same(struct sent again, struct sent first)
{
    EXPECT_EQ(again.code, 0);
    assert_string_equal(again.transaction_id, first.transaction_id);
    assert_string_equal(again.msg_id, first.msg_id);
    assert_string_equal(again.batch_id, first.batch_id);
    assert_string_equal(again.recall_handle, first.recall_handle);
    EXPECT_EQ(again.queue_id, first.queue_id);
    EXPECT_EQ(again.queue_offset, first.queue_offset);
}

/* A retry goes to another queue. */
static void expect_repeated(struct flow *f, const char *properties, struct sent first)
{
    expect_same(flow_send(f, "T", 0, properties, "x"), first);
}

static int64_t count_stored(struct flow *f)
{
    return flow_pull(f, "T", 0, 0, "*").max + flow_pull(f, "T", 1, 0, "*").max;
}

/* Each letter is a message's body and unique key; a dash has no key. */
static struct buf batch_of(const char *letters)
{
    struct buf batch = BUF_EMPTY;
    for (char text[] = "UNIQ_KEY=?"; (text[9] = *letters); letters++)
        flow_batch_add(&batch, flow_properties(*letters == '-' ? "" : text), text + 9);
    return batch;
}

static int32_t begin_letters(struct flow *f, const char *letters)
{
    struct send_header h = flow_send_fields("T", 0);
    struct buf batch = batch_of(letters);
    int32_t opaque =
        caller_request(f->caller, REQUEST_SEND_BATCH_MESSAGE, &send_v2_kind, &h, buf_slice(&batch));
    buf_done(&batch);
    return opaque;
}

static struct sent send_letters(struct flow *f, const char *topic, const char *letters)
{
    struct send_header h = flow_send_fields(topic, 0);
    struct buf batch = batch_of(letters);
    h.properties = flow_properties("UNIQ_KEY=batch");
    struct sent sent = flow_send_header(f, REQUEST_SEND_BATCH_MESSAGE, &h, buf_slice(&batch));
    EXPECT_EQ(sent.code, 0);
    buf_done(&batch);
    return sent;
}

static int32_t send_numbered(struct flow *f, const char *topic, int first, int count)
{
    struct send_header h = flow_send_fields(topic, 0);
    struct buf batch = BUF_EMPTY;
    char text[32];
    for (int i = first; i < first + count; i++) {
        snprintf(text, sizeof text, "DEDUP_ID=%d", i);
        flow_batch_add(&batch, flow_properties(text), "x");
    }
    int32_t code = flow_send_header(f, REQUEST_SEND_BATCH_MESSAGE, &h, buf_slice(&batch)).code;
    buf_done(&batch);
    return code;
}

static int32_t try_topic(struct flow *f, const char *topic, const char *attributes)
{
    struct create_topic_header h = {.topic = slice_text(topic),
                                    .default_topic = SLICE("TBW102"),
                                    .topic_filter_type = SLICE("SINGLE_TAG"),
                                    .attributes = slice_text(attributes)};
    return flow_code(f, REQUEST_UPDATE_AND_CREATE_TOPIC, &create_topic_kind, &h, NULL, NULL);
}

TEST(dedup, the_window_is_at_most_an_hour)
{
    struct flow *f = flow_start(NULL);
    EXPECT_EQ(try_topic(f, "T", "+dedup.window=3600"), 0);
    EXPECT(try_topic(f, "T", "+dedup.window=3601"));
    EXPECT(try_topic(f, "T", "+dedup.window=-1"));
    EXPECT(try_topic(f, "T", "+dedup.window=2h"));
    EXPECT(try_topic(f, "%DLQ%G", WINDOW));
    EXPECT_EQ(try_topic(f, "%DLQ%G", ""), 0);
    flow_stop(f);
}

TEST(dedup, every_kind_of_message_is_known_before_and_after_a_kill)
{
    static const char *const kinds[] = {
        "UNIQ_KEY=a",
        "UNIQ_KEY=a;TAGS=t;KEYS=k;own=1",
        "UNIQ_KEY=a;TAGS=t;KEYS=k;own=2;POP_CK=0",
        "UNIQ_KEY=a;DELAY=1",
        "UNIQ_KEY=a;DELAY=99;TIMER_DELAY_MS=5;_SYS_MSG_PRIORITY_=1",
        "UNIQ_KEY=a;TIMER_DELAY_MS=1500",
        "UNIQ_KEY=a;TIMER_DELAY_SEC=1500",
        "UNIQ_KEY=a;__SHARDINGKEY=k;_SYS_MSG_PRIORITY_=1",
        "UNIQ_KEY=a;_SYS_MSG_PRIORITY_=0",
        "UNIQ_KEY=a;__LITE_TOPIC=one",
        "UNIQ_KEY=a;__LITE_TOPIC=two",
        "UNIQ_KEY=a;INNER_MULTI_DISPATCH=%LMQ%q",
        "UNIQ_KEY=a;TRAN_MSG=true",
        "DEDUP_ID=a",
    };
    enum { KINDS = sizeof kinds / sizeof *kinds };
    struct sent first[KINDS];
    struct flow *f = start_with_window(NULL);
    char own[KINDS][100];
    for (int i = 0; i < KINDS; i++) {
        send_new(f, kinds[i], "x"); /* Its properties alone make it another message. */
        snprintf(own[i], sizeof own[i], "%s;%.8s=%d", kinds[i], kinds[i], i);
        first[i] = send_new(f, own[i], "x");
    }
    for (int round = 0; round < 3; round++) {
        int64_t log_end = store_log_max(f->broker->store);
        for (int i = 0; i < KINDS; i++)
            expect_repeated(f, own[i], first[i]);
        EXPECT_EQ(store_log_max(f->broker->store), log_end);
        sim_run_for(f->sim, 4000);
        flow_crash(f);
        flow_evict(f);
    }
    EXPECT_EQ(count_stored(f), 2 * (KINDS - 3));
    flow_stop(f);
}

TEST(dedup, only_id_and_content_make_the_same_message)
{
    struct flow *f = start_with_window(NULL);
    struct sent first = send_new(f, "UNIQ_KEY=a;p=1;q=2;TRACE_CONTEXT=1", "x");
    expect_repeated(f, "q=2;TRACE_CONTEXT=2;__BORNHOST=h;p=1;UNIQ_KEY=a", first);
    send_new(f, "UNIQ_KEY=a;p=1;q=2", "y");
    send_new(f, "UNIQ_KEY=a;p=2;q=1", "x");
    send_new(f, "UNIQ_KEY=b;p=1;q=2", "x");
    send_new(f, "UNIQ_KEY=c", "plumless"); /* These two have the same CRC-32. */
    send_new(f, "UNIQ_KEY=c", "buckeroo");
    first = send_new(f, "DEDUP_ID=1;UNIQ_KEY=d;TIMER_DELAY_SEC=99", "y");
    expect_repeated(f, "DEDUP_ID=1;UNIQ_KEY=e", first);
    flow_make_topic_with(f, "U", 1, WINDOW);
    flow_send(f, "U", 0, "DEDUP_ID=1", "x");
    EXPECT_TEXT(pair_bodies(f, "U"), "x");
    flow_stop(f);
}

TEST(dedup, copies_are_neither_dropped_nor_remembered)
{
    static const char *const copies[] = {"",
                                         "DEDUP_ID=1;SKYLARK_RULE_HOPS=1",
                                         "DEDUP_ID=1;SKYLARK_MIRROR=m",
                                         "DEDUP_ID=1;REAL_TOPIC=T",
                                         "DEDUP_ID=1;RETRY_TOPIC=T",
                                         "DEDUP_ID=1;SKYLARK_DLQ_RECEIVER=G"};
    struct flow *f = start_with_window(NULL);
    for (size_t i = 0; i < sizeof copies / sizeof *copies; i++)
        send_new(f, copies[i], "x");
    flow_crash(f);
    send_new(f, "DEDUP_ID=1", "x");
    for (size_t i = 0; i < sizeof copies / sizeof *copies; i++)
        send_new(f, copies[i], "x");
    flow_stop(f);
}

TEST(dedup, the_window_counts_from_the_first_send_and_can_be_turned_off)
{
    struct flow *f = start_with_window(NULL);
    flow_make_topic_with(f, "T", 2, "+dedup.window=10");
    struct sent first = send_new(f, "UNIQ_KEY=a", "x");
    sim_run_for(f->sim, 9800);
    expect_repeated(f, "UNIQ_KEY=a", first);
    sim_run_for(f->sim, 300);
    first = send_new(f, "UNIQ_KEY=a", "x");
    sim_run_for(f->sim, 5000);
    expect_repeated(f, "UNIQ_KEY=a", first);
    sim_run_for(f->sim, 8000);
    EXPECT_EQ(dedup_find_topic(f->broker, SLICE("T"))->table.bytes, 0);
    send_new(f, "UNIQ_KEY=a", "x");
    flow_make_topic_with(f, "T", 2, "-dedup.window");
    EXPECT_EQ(flow_send(f, "T", 1, "UNIQ_KEY=a", "x").queue_offset, 3);
    flow_stop(f);
}

TEST(dedup, of_a_batch_only_the_new_messages_are_stored)
{
    struct flow *f = start_with_window(NULL);
    struct sent first = send_letters(f, "T", "ab");
    expect_same(send_letters(f, "T", "ab"), first);
    struct sent mixed = send_letters(f, "T", "abcd");
    EXPECT(slice_starts(slice_text(mixed.msg_id), slice_text(first.msg_id)));
    flow_crash(f);
    expect_same(send_letters(f, "T", "abcd"), mixed);
    send_letters(f, "T", "--");
    send_letters(f, "T", "-a-");
    send_letters(f, "T", "ee");
    EXPECT_TEXT(pair_bodies(f, "T"), "a b c d - - - - e e");
    flow_stop(f);
}

TEST(dedup, a_batch_that_is_one_record_is_known_by_its_messages)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic_with(f, "T", 2, WINDOW ",+queue.type=BatchCQ");
    struct sent first = send_letters(f, "T", "abc");
    expect_same(send_letters(f, "T", "abc"), first);
    flow_crash(f);
    expect_same(send_letters(f, "T", "abc"), first);
    EXPECT_EQ(send_letters(f, "T", "cde").queue_offset, 2);
    EXPECT_EQ(send_letters(f, "T", "ea").queue_offset, 4);
    EXPECT_EQ(count_stored(f), 5);
    flow_stop(f);
}

TEST(dedup, one_batch_is_compared_with_at_most_64_mib)
{
    static char body[1 << 20];
    char id[32];
    struct flow *f = start_with_window("mappedFileSizeCommitLog=134217728");
    memset(body, 'x', sizeof body - 1);
    for (int i = 0; i < 64; i++) {
        snprintf(id, sizeof id, "DEDUP_ID=%d", i);
        send_new(f, id, body);
    }
    EXPECT_EQ(send_numbered(f, "T", 0, 65), RESPONSE_MESSAGE_ILLEGAL);
    EXPECT_EQ(send_numbered(f, "T", 1, 64), 0);
    flow_stop(f);
}

TEST(dedup, a_recalled_message_can_be_sent_again)
{
    struct flow *f = start_with_window(NULL);
    struct sent sent = send_new(f, "DEDUP_ID=1;TIMER_DELAY_SEC=20", "x");
    for (int is_killed = 0; is_killed < 2; is_killed++) {
        struct recall_header h = {.topic = SLICE("T"),
                                  .recall_handle = slice_text(sent.recall_handle)};
        EXPECT_EQ(flow_code(f, REQUEST_RECALL_MESSAGE, &recall_kind, &h, NULL, NULL), 0);
        if (is_killed) flow_crash(f);
        sent = send_new(f, "DEDUP_ID=1;TIMER_DELAY_SEC=20", "x");
        expect_repeated(f, "DEDUP_ID=1;TIMER_DELAY_SEC=20", sent);
    }
    sim_run_for(f->sim, 25000);
    EXPECT_EQ(count_stored(f), 1);
    flow_stop(f);
}

TEST(dedup, a_resend_with_the_recalled_id_and_time_is_stored_and_delivered_once)
{
    struct flow *f = start_with_window("timerRollWindowSlot=6");
    char timer[64];
    snprintf(timer, sizeof timer, "UNIQ_KEY=a;TIMER_DELIVER_MS=%lld",
             (long long)tasks_wall_ms(f->broker->tasks) + 30000);
    struct sent sent = send_new(f, timer, "x");
    struct recall_header h = {.topic = SLICE("T"), .recall_handle = slice_text(sent.recall_handle)};
    EXPECT_EQ(flow_code(f, REQUEST_RECALL_MESSAGE, &recall_kind, &h, NULL, NULL), 0);
    sent = send_new(f, timer, "x");
    expect_repeated(f, timer, sent);
    sim_run_for(f->sim, 10000);
    flow_crash(f);
    expect_repeated(f, timer, sent);
    sim_run_for(f->sim, 25000);
    EXPECT_EQ(count_stored(f), 1);
    flow_stop(f);
}

TEST(dedup, a_half_message_with_a_dedup_id_repeats_one_while_it_is_open_or_committed)
{
    for (int variant = 0; variant < 4; variant++) {
        const char *half =
            variant & 2 ? HALF "DEDUP_ID=1;UNIQ_KEY=a;DELAY=1" : HALF "DEDUP_ID=1;UNIQ_KEY=a";
        struct flow *f = start_with_window(NULL);
        EXPECT_EQ(end_transaction(f, send_new(f, half, "x"), ROLLBACK), 0);
        if (variant & 1) flow_crash(f);
        struct sent second = send_new(f, half, "x");
        expect_repeated(f, half, second);
        EXPECT_EQ(end_transaction(f, second, COMMIT), 0);
        sim_run_for(f->sim, 3000);
        if (variant & 1) flow_crash(f);
        expect_repeated(f, half, second);
        EXPECT_EQ(end_transaction(f, second, COMMIT), 0);
        EXPECT_EQ(count_stored(f), 1);
        flow_stop(f);
    }
}

TEST(dedup, transactions_with_one_id_end_on_their_own_and_deliver_once)
{
    struct flow *f = start_with_window(NULL);
    struct sent a = send_new(f, HALF "DEDUP_ID=1;UNIQ_KEY=a", "x");
    struct sent b = send_new(f, HALF "DEDUP_ID=1;UNIQ_KEY=b", "x");
    struct sent c = send_new(f, HALF "DEDUP_ID=1;UNIQ_KEY=c", "x");
    EXPECT_EQ(end_transaction(f, a, ROLLBACK), 0);
    EXPECT_EQ(end_transaction(f, b, COMMIT), 0);
    EXPECT_EQ(end_transaction(f, c, COMMIT), 0);
    expect_repeated(f, HALF "DEDUP_ID=1;UNIQ_KEY=d", b);
    EXPECT_EQ(count_stored(f), 1);
    EXPECT_EQ(flow_metric(f, "rocketmq_half_messages"), 0);
    flow_stop(f);
}

TEST(dedup, a_half_message_that_may_be_rolled_back_soon_takes_no_retry)
{
    struct replicas *replicas = replicas_found(start_with_window(NULL));
    struct flow *f = replicas->flow;
    replicas_cut(replicas);
    EXPECT_EQ(flow_send(f, "T", 0, HALF "UNIQ_KEY=a", "x").code, RESPONSE_FLUSH_SLAVE_TIMEOUT);
    replicas_heal(replicas);
    send_new(f, HALF "UNIQ_KEY=a", "x");
    sim_run_for(f->sim, 70000); /* It is checked. */
    send_new(f, HALF "UNIQ_KEY=a", "x");
    replicas_stop(replicas);
}

TEST(dedup, a_user_does_not_get_the_transaction_of_another)
{
    const char *half = "TRAN_MSG\001true\002UNIQ_KEY\001a";
    struct flow *f = access_start(NULL);
    access_make_topic(f, "mine", WINDOW ",+transaction.owner.only=true");
    long long theirs = access_send(f, "root", "mine", half);
    long long own = access_send(f, "writer", "mine", half);
    EXPECT(own != theirs);
    reconnect(f);
    EXPECT_EQ(access_send(f, "writer", "mine", half), own);
    flow_stop(f);
}

TEST(dedup, a_topic_that_is_created_again_knows_nothing)
{
    struct flow *f = start_with_window(NULL);
    for (int round = 0; round < 3; round++) {
        EXPECT_EQ(send_new(f, "UNIQ_KEY=a", "x").queue_offset, 0);
        send_new(f, "UNIQ_KEY=a;DELAY=1", "x");
        sim_run_for(f->sim, 3000);
        recreate_topic(f);
        if (round) flow_crash(f);
    }
    flow_stop(f);
}

TEST(dedup, a_delayed_message_of_a_deleted_topic_is_no_first_copy)
{
    struct flow *f = start_with_window(NULL);
    send_new(f, "UNIQ_KEY=a;DELAY=2", "x");
    recreate_topic(f);
    flow_crash(f);
    send_new(f, "UNIQ_KEY=a;DELAY=2", "x");
    sim_run_for(f->sim, 7000);
    EXPECT_EQ(count_stored(f), 1);
    flow_stop(f);
}

TEST(dedup, a_commit_to_a_deleted_topic_does_not_end_a_later_transaction)
{
    struct flow *f = start_with_window(NULL);
    EXPECT_EQ(end_transaction(f, send_new(f, HALF "UNIQ_KEY=a", "x"), COMMIT), 0);
    recreate_topic(f);
    struct sent again = send_new(f, HALF "UNIQ_KEY=a", "x");
    flow_crash(f);
    EXPECT_EQ(end_transaction(f, again, COMMIT), 0);
    EXPECT_EQ(count_stored(f), 1);
    flow_stop(f);
}

TEST(dedup, an_expired_log_file_stays_until_the_window_ends_or_the_disk_is_short_of_space)
{
    static const char first_file[] = "/store/commitlog/00000000000000000000";
    static char filler[40001];
    memset(filler, 'x', sizeof filler - 1);
    for (int is_short = 0; is_short < 2; is_short++) {
        struct flow *f = flow_start(
            (const char *const[]){"mappedFileSizeCommitLog=65536", "fileReservedTime=0", NULL});
        flow_make_topic_with(f, "T", 2, "+dedup.window=120");
        struct sent first = send_new(f, "DEDUP_ID=a", "x");
        for (int i = 0; i < 4; i++)
            send_new(f, "", filler);
        sim_fs_set_used(f->disk, 80); /* Expired files are due at any hour. */
        sim_run_for(f->sim, 30000);
        flow_crash(f);
        sim_run_for(f->sim, 30000);
        expect_repeated(f, "DEDUP_ID=a", first);
        if (is_short) sim_fs_set_used(f->disk, 88);
        sim_run_for(f->sim, is_short ? 30000 : 90000);
        EXPECT(!flow_is_there(f, first_file));
        int64_t now_ms = tasks_wall_ms(rpc_tasks(f->loop));
        const struct dedup_topic *topic = dedup_find_topic(f->broker, SLICE("T"));
        EXPECT_EQ(dedup_topic_effective_s(topic, now_ms) < 120, is_short);
        flow_stop(f);
    }
}

/* The store does not know the deletion of a topic that has no queue yet. */
TEST(dedup, a_delayed_commit_to_a_deleted_topic_does_not_end_a_later_transaction)
{
    struct flow *f = start_with_window(NULL);
    EXPECT_EQ(end_transaction(f, send_new(f, HALF "DELAY=2;UNIQ_KEY=a", "x"), COMMIT), 0);
    recreate_topic(f);
    struct sent again = send_new(f, HALF "DELAY=2;UNIQ_KEY=a", "x");
    flow_crash(f);
    EXPECT_EQ(end_transaction(f, again, COMMIT), 0);
    sim_run_for(f->sim, 10000);
    EXPECT_EQ(count_stored(f), 1);
    flow_stop(f);
}

TEST(dedup, a_send_whose_write_failed_is_stored_by_its_retry)
{
    struct flow *f = start_with_window(NULL);
    send_new(f, "UNIQ_KEY=0", "x");
    sim_run_for(f->sim, 3000);
    sim_fs_fail(f->disk, SIM_WRITE, 1, true, ERR_DISK_FULL);
    int32_t first = begin_send(f, 0, "UNIQ_KEY=a", "x"),
            retry = begin_send(f, 0, "UNIQ_KEY=a", "x");
    EXPECT(reply_code(f, first, 1000) > 0);
    EXPECT(reply_code(f, retry, 1000) > 0);
    sim_fs_heal(f->disk);
    sim_run_for(f->sim, 30000);
    send_new(f, "UNIQ_KEY=b", "x"); /* It gets the same log offset. */
    send_new(f, "UNIQ_KEY=a", "x");
    flow_stop(f);
}

TEST(dedup, a_retry_waits_until_the_first_copy_is_confirmed)
{
    struct replicas *replicas = replicas_found(start_with_window(NULL));
    struct flow *f = replicas->flow;
    replicas_cut(replicas);
    begin_send(f, 0, "UNIQ_KEY=a", "x");
    int32_t retry = begin_send(f, 0, "UNIQ_KEY=a", "x");
    EXPECT_EQ(reply_code(f, retry, 2400), -1);
    EXPECT_EQ(reply_code(f, retry, 200), RESPONSE_SERVICE_NOT_AVAILABLE);
    for (int i = 0; i < 16384; i++)
        retry = begin_send(f, 0, "UNIQ_KEY=a", "x");
    int32_t refused = begin_send(f, 0, "UNIQ_KEY=a", "x");
    EXPECT_EQ(reply_code(f, refused, 2000), RESPONSE_SYSTEM_BUSY);
    replicas_heal(replicas);
    EXPECT_EQ(reply_code(f, retry, 5000), 0);
    EXPECT_EQ(count_stored(f), 1);
    replicas->role.refusal = "too few replicas";
    EXPECT_EQ(flow_send(f, "T", 0, "UNIQ_KEY=a", "x").code, RESPONSE_SERVICE_NOT_AVAILABLE);
    replicas_stop(replicas);
}

TEST(dedup, no_send_overtakes_a_batch_that_waits_for_confirmation)
{
    struct replicas *replicas = replicas_found(start_with_window(NULL));
    struct flow *f = replicas->flow;
    replicas_cut(replicas);
    begin_letters(f, "a");
    begin_letters(f, "ab");
    begin_letters(f, "c");
    begin_letters(f, "cd"); /* It waits a second time. */
    int32_t last = begin_send(f, 0, "", "e");
    begin_send(f, 1, "UNIQ_KEY=other", "x");
    EXPECT_EQ(reply_code(f, last, 500), -1);
    size_t held = feature_dedup(f->broker)->held_count;
    replicas_heal(replicas);
    EXPECT_EQ(reply_code(f, last, 2000), 0);
    EXPECT_TEXT(pair_bodies(f, "T"), "a b c d e");
    EXPECT_EQ(held, 4);
    replicas_stop(replicas);
}

TEST(dedup, no_send_overtakes_a_batch_that_waits_for_a_disk_read)
{
    struct flow *f = start_with_window(NULL);
    send_letters(f, "T", "a");
    flow_crash(f);
    sim_run_for(f->sim, 3000);
    flow_evict(f);
    int32_t batch = begin_letters(f, "ab"), last = begin_letters(f, "c");
    EXPECT_EQ(reply_code(f, batch, 2000), 0);
    EXPECT_EQ(reply_code(f, last, 2000), 0);
    EXPECT_TEXT(pair_bodies(f, "T"), "a b c");
    flow_stop(f);
}

/* Leaves the first copies of "a" and "b" far apart on the disk, and only "a" in memory. */
static struct flow *start_with_cold_copy(void)
{
    static char filler[1 << 20];
    struct flow *f = start_with_window("mappedFileSizeCommitLog=16777216");
    f->stays_warm = true;
    send_letters(f, "T", "b");
    send_new(f, "", memset(filler, 'x', sizeof filler - 1));
    send_letters(f, "T", "a");
    flow_crash(f);
    sim_run_for(f->sim, 3000);
    flow_evict(f);
    send_letters(f, "T", "a");
    return f;
}

TEST(dedup, what_a_waiting_batch_has_found_ends_with_its_topic)
{
    struct flow *f = start_with_cold_copy();
    sim_process_delay_work(f->process, 2000);
    int32_t batch = begin_letters(f, "ab");
    EXPECT_EQ(reply_code(f, batch, 20), -1);
    sim_process_delay_work(f->process, 0);
    recreate_topic(f);
    EXPECT_EQ(reply_code(f, batch, 3000), 0);
    EXPECT_TEXT(pair_bodies(f, "T"), "a b");
    flow_stop(f);
}

TEST(dedup, a_static_topic_names_the_logical_place_of_each_first_copy)
{
    struct flow *f = start_with_window(NULL);
    struct create_topic_header h = {.topic = SLICE("T"),
                                    .default_topic = SLICE("TBW102"),
                                    .topic_filter_type = SLICE("SINGLE_TAG"),
                                    .read_queue_nums = 2,
                                    .write_queue_nums = 2,
                                    .perm = PERM_READ | PERM_WRITE};
    const char *mapping =
        "{'bname':'broker-a','topic':'T','totalQueues':2,'epoch':1,'hostedQueues':{"
        "0:[{'bname':'broker-a','gen':1,'queueId':1,'logicOffset':100}],"
        "1:[{'bname':'broker-a','gen':1,'queueId':0,'logicOffset':500}]}}";
    EXPECT_EQ(
        flow_code(f, REQUEST_UPDATE_AND_CREATE_STATIC_TOPIC, &create_topic_kind, &h, mapping, NULL),
        0);
    struct sent first = send_new(f, "UNIQ_KEY=a", "a");
    EXPECT_EQ(first.queue_offset, 500);
    expect_same(flow_send(f, "T", 0, "UNIQ_KEY=a", "a"), first);
    struct answer *answer = caller_reply(f->caller, begin_letters(f, "bac"), 2000);
    EXPECT_TEXT(frame_get(&answer->frame, SLICE("queueOffset")), "100");
    EXPECT_TEXT(frame_get(&answer->frame, BATCH_PLACES_FIELD), "0,400:1,1");
    answer_free(answer);
    flow_stop(f);
}

TEST(dedup, a_synchronous_master_acknowledges_no_retry_that_its_slave_lacks)
{
    struct pair_world *world = pair_new();
    struct flow *master = pair_start(world, 0, AS_SYNC_MASTER);
    struct flow *slave = pair_start(world, 1, AS_SLAVE);
    flow_make_topic_with(master, "T", 2, WINDOW);
    sim_run_for(world->sim, PAIR_SETTLE_MS);
    pair_cut_power(slave);
    EXPECT(flow_send(master, "T", 0, "UNIQ_KEY=a", "x").code);
    EXPECT_EQ(count_stored(master), 1);
    EXPECT(flow_send(master, "T", 0, "UNIQ_KEY=a", "x").code);
    pair_start(world, 1, AS_SLAVE);
    sim_run_for(world->sim, PAIR_SETTLE_MS);
    EXPECT_EQ(flow_send(master, "T", 0, "UNIQ_KEY=a", "x").code, 0);
    EXPECT_EQ(count_stored(master), 1);
    pair_free(world);
}

TEST(dedup, a_new_leader_has_its_table_at_once_and_without_what_was_truncated)
{
    struct replicas *replicas = replicas_found(start_with_window(NULL));
    struct flow *f = replicas->flow;
    struct sent first = send_new(f, "UNIQ_KEY=a", "x");
    for (int i = 0; i < 3; i++)
        EXPECT_EQ(send_numbered(f, "T", i * 4000, 4000), 0);
    expect_repeated(f, "UNIQ_KEY=a", first);
    sim_run_for(f->sim, 1000);
    replicas_cut(replicas);
    EXPECT_EQ(reply_code(f, begin_send(f, 0, "UNIQ_KEY=b", "x"), 1000), -1);
    replicas_fail_over(replicas);
    EXPECT_EQ(dedup_find_topic(f->broker, SLICE("T"))->table.count, 12001);
    expect_repeated(f, "UNIQ_KEY=a", first);
    replicas_fail_over(replicas);
    send_new(f, "UNIQ_KEY=b", "x");
    replicas_stop(replicas);
}

TEST(dedup, a_start_holds_only_its_own_topics_and_keeps_their_order)
{
    struct flow *f = start_with_window(NULL);
    flow_make_topic(f, "Other", 1);
    flow_make_topic_with(f, "T", 2, "+dedup.window=30");
    for (int i = 0; i < 20; i++) {
        if (i == 5) sim_run_for(f->sim, 40000);
        EXPECT_EQ(send_numbered(f, "T", i * 4000, 4000), 0);
    }
    flow_crash(f);
    begin_send(f, 1, "UNIQ_KEY=a", "x");
    EXPECT_EQ(flow_send(f, "Other", 0, "", "x").code, 0);
    EXPECT_EQ(feature_dedup(f->broker)->held_count, 1);
    EXPECT_EQ(send_new(f, "UNIQ_KEY=b", "x").queue_offset, 1);
    EXPECT_EQ(dedup_find_topic(f->broker, SLICE("T"))->table.count, 60002);
    flow_stop(f);
}

TEST(dedup, a_busy_topic_loses_only_its_own_entries)
{
    enum { BUDGET_BYTES = 8 << 20 };
    struct flow *f = start_with_window(NULL);
    flow_make_topic_with(f, "Busy", 1, WINDOW);
    struct sent first = send_new(f, "UNIQ_KEY=a", "x");
    memory_budget_set(BUDGET_BYTES);
    for (int i = 0; i < 60; i++) {
        send_numbered(f, "Busy", i * 1000, 1000);
        sim_run_for(f->sim, 1000);
    }
    memory_budget_set(0);
    const struct dedup_topic *busy = dedup_find_topic(f->broker, SLICE("Busy"));
    assert_in_range(busy->table.bytes, BUDGET_BYTES / 10, BUDGET_BYTES / 8);
    EXPECT_EQ(busy->evictions + (int64_t)busy->table.count, 60000);
    assert_in_range(dedup_topic_effective_s(busy, tasks_wall_ms(f->broker->tasks)), 10, 40);
    expect_repeated(f, "UNIQ_KEY=a", first);
    flow_stop(f);
}

TEST(dedup, a_retry_is_answered_after_its_queue_has_left_the_layout)
{
    struct flow *f = flow_start((const char *[]){"brokerName=a", NULL});
    flow_make_topic_with(f, "T", 4, WINDOW ",+message.type=FIFO");
    struct send_header h = flow_send_fields("T", 3);
    header_state_layout(&h, send, version_of(f));
    h.properties = SLICE("UNIQ_KEY\001a\002__SHARDINGKEY\001k");
    struct sent first = flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &h, SLICE("x"));
    EXPECT_EQ(resize_to(f, "{'queues':{'a':2}}"), 0);
    expect_same(flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &h, SLICE("x")), first);
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &h, SLICE("y")).code, MOVED);
    flow_stop(f);
}

TEST(dedup, a_retry_is_answered_after_an_election_and_behind_the_fence_of_a_drain)
{
    struct managed *m = retiring_cluster(2, 3, NULL);
    kinds_put_topic(m, B, "T", 2, FOR_CLUSTER ";attributes=" WINDOW);
    retiring_commit(m, A, "T", 0);
    struct sent first = flow_send(managed_flow(m, A), "T", 0, "UNIQ_KEY=a", "x");
    managed_fail_over(m, A);
    expect_repeated(managed_flow(m, A), "UNIQ_KEY=a", first);
    EXPECT_EQ(retiring_start(m, B, A), 0);
    retiring_await(m, A, DRAIN_FENCED);
    expect_repeated(managed_flow(m, A), "UNIQ_KEY=a", first);
    EXPECT_EQ(flow_send(managed_flow(m, A), "T", 0, "UNIQ_KEY=b", "x").code, PAUSED);
    managed_free(m);
}

TEST(dedup, an_unreadable_log_shortens_the_reported_window_and_stops_no_send)
{
    struct flow *f = start_with_window(NULL);
    struct sent old = send_new(f, "UNIQ_KEY=a", "x");
    /* The slow start of the scan lets the disk fail after the store has opened. */
    sim_tune(f->sim)->work_max_us = 1000000;
    flow_restart(f);
    sim_tune(f->sim)->work_max_us = 100;
    sim_fs_fail(f->disk, SIM_READ, 1, true, ERR_IO);
    sim_run_for(f->sim, 5000);
    sim_fs_heal(f->disk);
    const struct dedup_topic *topic = dedup_find_topic(f->broker, SLICE("T"));
    assert_in_range(dedup_topic_effective_s(topic, tasks_wall_ms(f->broker->tasks)), 0, 5);
    expect_repeated(f, "UNIQ_KEY=b", send_new(f, "UNIQ_KEY=b", "x"));
    flow_restart(f);
    expect_repeated(f, "UNIQ_KEY=a", old);
    flow_stop(f);
}

TEST(dedup, a_drop_is_found_by_its_topic_and_id_and_a_long_id_is_cut_between_characters)
{
    char properties[120];
    struct flow *f = start_with_window(NULL);
    flow_make_topic_with(f, "U", 1, WINDOW);
    snprintf(properties, sizeof properties, "UNIQ_KEY=%078d\xC3\xA9-end", 0);
    send_new(f, properties, "x");
    EXPECT_EQ(flow_send(f, "T", 0, properties, "x").code, 0);
    expect_repeated(f, "UNIQ_KEY=b", send_new(f, "UNIQ_KEY=b", "x"));
    const struct dedup_drop *drop =
        dedup_drops_find(f->broker, SLICE("T"), slice_text(properties + strlen("UNIQ_KEY=")));
    EXPECT_EQ(drop ? strlen(drop->message_id) : 0, 78);
    assert_string_equal(dedup_drops_find(f->broker, SLICE("T"), SLICE(""))->message_id, "b");
    EXPECT(!dedup_drops_find(f->broker, SLICE("T"), SLICE("c")));
    EXPECT(!dedup_drops_find(f->broker, SLICE("U"), SLICE("b")));
    flow_stop(f);
}

TEST(dedup, a_client_is_named_for_an_hour_after_its_third_retry_of_one_id)
{
    char client[ADDR_TEXT_MAX];
    struct flow *f = start_with_window(NULL);
    const struct dedup_repeater *repeater =
        &dedup_find_topic(f->broker, SLICE("T"))->dropped_repeats;
    struct sent first = send_new(f, "UNIQ_KEY=a", "x");
    for (int retries = 1; retries <= 3; retries++) {
        expect_repeated(f, "UNIQ_KEY=a", first);
        EXPECT_EQ(dedup_repeater_format(f->broker, repeater, client) != NULL, retries == 3);
    }
    sim_run_for(f->sim, 3601000);
    EXPECT(!dedup_repeater_format(f->broker, repeater, client));
    flow_stop(f);
}

TEST(dedup, a_transactional_message_and_a_plain_one_are_never_the_same)
{
    struct flow *f = start_with_window(NULL);
    send_new(f, "PGROUP=P;UNIQ_KEY=a", "x");
    EXPECT_EQ(end_transaction(f, send_new(f, HALF "UNIQ_KEY=a", "x"), COMMIT), 0);
    send_new(f, "PGROUP=P;UNIQ_KEY=a", "x");
    EXPECT_EQ(count_stored(f), 3);
    flow_stop(f);
}

TEST(dedup, a_start_with_a_short_log_holds_a_retry_only_for_its_reads)
{
    struct flow *f = start_with_window(NULL);
    f->stays_warm = true;
    send_new(f, "UNIQ_KEY=a", "x");
    flow_crash(f);
    EXPECT_EQ(reply_code(f, begin_send(f, 0, "UNIQ_KEY=a", "x"), 100), 0);
    EXPECT_EQ(count_stored(f), 1);
    flow_stop(f);
}

TEST(dedup, a_waiting_batch_does_not_read_a_first_copy_twice)
{
    enum { READ_MS = 1000 };
    struct flow *f = start_with_cold_copy();
    sim_process_delay_work(f->process, READ_MS);
    int32_t batch = begin_letters(f, "ab");
    EXPECT_EQ(reply_code(f, batch, 20), -1);
    sim_fs_evict(f->disk, "/store/commitlog");
    EXPECT_EQ(reply_code(f, batch, READ_MS + READ_MS / 2), 0);
    sim_process_delay_work(f->process, 0);
    sim_run_for(f->sim, 3000);
    EXPECT_TEXT(pair_bodies(f, "T"), "b a");
    flow_stop(f);
}

TEST(dedup, a_one_way_send_is_stored_if_its_first_copy_is_not_in_memory)
{
    struct flow *f = start_with_cold_copy();
    struct send_header h = flow_send_fields("T", 0);
    h.properties = flow_properties("UNIQ_KEY=b");
    caller_oneway(f->caller, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, SLICE("b"));
    sim_run_for(f->sim, 100);
    EXPECT_TEXT(pair_bodies(f, "T"), "b a b");
    flow_stop(f);
}

TEST(dedup, a_retry_is_acknowledged_right_after_the_sync_of_its_first_copy)
{
    struct flow *f = start_with_window("flushDiskType=SYNC_FLUSH");
    f->stays_warm = true;
    send_new(f, "UNIQ_KEY=earlier", "x");
    sim_run_for(f->sim, 5000);
    sim_process_delay_work(f->process, 500);
    begin_send(f, 0, "UNIQ_KEY=a", "x");
    int32_t retry = begin_send(f, 0, "UNIQ_KEY=a", "x");
    EXPECT_EQ(reply_code(f, retry, 400), -1);
    sim_process_delay_work(f->process, 0);
    EXPECT_EQ(reply_code(f, retry, 300), 0);
    EXPECT_EQ(count_stored(f), 2);
    sim_run_for(f->sim, 1000);
    flow_stop(f);
}

TEST(dedup, a_retry_that_waits_behind_a_failed_write_is_answered_at_once)
{
    struct flow *f = start_with_window(NULL);
    f->stays_warm = true;
    send_new(f, "UNIQ_KEY=earlier", "x");
    sim_run_for(f->sim, 5000);
    sim_fs_fail(f->disk, SIM_WRITE, 1, true, ERR_DISK_FULL);
    sim_process_freeze(f->process, true);
    begin_send(f, 0, "UNIQ_KEY=a", "x");
    int32_t retry = begin_send(f, 0, "UNIQ_KEY=a", "x");
    sim_run_for(f->sim, 50);
    sim_process_freeze(f->process, false);
    EXPECT(reply_code(f, retry, 500) > RESPONSE_SUCCESS);
    sim_fs_heal(f->disk);
    flow_stop(f);
}

TEST(dedup, an_eviction_takes_only_a_small_part_of_a_small_table)
{
    enum { LIMIT_BYTES = 100000, BUDGET_PARTS = 8 };
    struct flow *f = start_with_window(NULL);
    struct dedup_topic *topic = dedup_find_topic(f->broker, SLICE("T"));
    uint32_t now_s = (uint32_t)(tasks_wall_ms(f->broker->tasks) / 1000);
    size_t added = 0;
    memory_budget_set((int64_t)LIMIT_BYTES * BUDGET_PARTS);
    for (; !topic->evictions; added++) {
        dedup_index_add(feature_dedup(f->broker)->index, topic, random_u64(sim_random(f->sim)), 0,
                        now_s);
    }
    memory_budget_set(0);
    assert_in_range(topic->table.count, added / 2, added - 1);
    flow_stop(f);
}
