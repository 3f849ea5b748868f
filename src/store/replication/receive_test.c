#include "store/replication/pair_fixture.h"

#include "codec/stored/record.h"

/* Sends frames until the replica refuses one. */
static err_t copy_until_error(struct pair p)
{
    err_t e = NULL;
    while (!e && store_replicate_position(p.replica->store) < store_log_max(p.leader->store))
        e = pair_send_frame(p, 100);
    fake_tasks_settle(&p.replica->tasks);
    return e;
}

TEST(receive, copies_a_log_whatever_the_frame_size)
{
    static const size_t sizes[] = {1, 7, 91, 1000, 1 << 20};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct pair p = pair_open(STORE_CLASSIC);
        pair_append(p.leader, "T", 0, 150);
        pair_copy(p, sizes[i]);
        EXPECT_EQ(store_log_durable(p.replica->store), store_log_max(p.leader->store));
        EXPECT_EQ(p.replica->arrived_end, 150);
        pair_expect_prefix(p);
        pair_expect_same_queue(p, "T", 0);
        pair_free(p);
    }
}

TEST(receive, reports_only_whole_records_and_with_sync_flush_only_synced_ones)
{
    struct pair p = pair_new(1, STORE_CLASSIC);
    p.replica->options.sync_flush = true;
    store_fixture_open(p.leader);
    store_fixture_open(p.replica);
    struct appended first = store_fixture_append(p.leader, "T", 0, "m0");
    pair_append(p.leader, "T", 0, 1);
    EXPECT_OK(pair_send_frame(p, (size_t)first.size + 20));
    fake_tasks_turn(&p.replica->tasks);
    EXPECT_EQ(store_log_durable(p.replica->store), 0);
    fake_tasks_settle(&p.replica->tasks);
    EXPECT_EQ(store_log_durable(p.replica->store), first.size);
    EXPECT_EQ(store_replicate_position(p.replica->store), first.size + 20);
    store_replicate_reset(p.replica->store);
    EXPECT_EQ(store_replicate_position(p.replica->store), first.size);
    pair_free(p);
}

TEST(receive, ends_a_file_only_with_its_padding_and_drops_leftovers_there)
{
    struct pair p = pair_open(STORE_CLASSIC);
    struct buf log = BUF_EMPTY;
    char body[5000] = {0};
    memset(body, 'x', sizeof body - 1);
    struct appended first = store_fixture_append(p.leader, "T", 0, body);
    store_fixture_append(p.leader, "T", 0, body);
    fake_tasks_settle(&p.leader->tasks);
    pair_read_log(p.leader, 0, PAIR_FILE_BYTES, &log);
    memcpy(log.p + first.size + RECORD_BLANK_BYTES, log.p, 1000);

    EXPECT_OK(store_replicate(p.replica->store, 0, slice_of(log.p, log.n - 1)));
    fake_tasks_settle(&p.replica->tasks);
    EXPECT_EQ(store_log_durable(p.replica->store), first.size);
    EXPECT_OK(store_replicate(p.replica->store, PAIR_FILE_BYTES - 1, SLICE("x")));
    EXPECT_EQ(store_log_durable(p.replica->store), PAIR_FILE_BYTES);
    EXPECT_EQ(store_last_record(p.replica->store), 0);
    store_fixture_close(p.replica);
    store_fixture_open(p.replica);
    EXPECT_EQ(store_log_max(p.replica->store), PAIR_FILE_BYTES);
    EXPECT_EQ(store_last_record(p.replica->store), 0);
    pair_copy(p, 1000);
    EXPECT_EQ(store_last_record(p.replica->store), PAIR_FILE_BYTES);
    EXPECT_EQ(store_last_record(p.leader->store), PAIR_FILE_BYTES);
    pair_expect_prefix(p);
    buf_done(&log);
    pair_free(p);
}

TEST(receive, refuses_a_corrupt_record_and_keeps_those_before_it)
{
    enum { MAGIC = 5, CHECKSUM = 9, LOG_OFFSET = 35, BODY_LENGTH = 87, BODY = 88 };
    static const int fields[] = {MAGIC, CHECKSUM, LOG_OFFSET, BODY_LENGTH, BODY};
    for (size_t i = 0; i < 2 * (sizeof fields / sizeof *fields); i++) {
        struct pair p = pair_open(i % 2 ? STORE_CLASSIC : STORE_FAILOVER);
        pair_append(p.leader, "T", 0, 3);
        int64_t bad = store_log_max(p.leader->store);
        pair_append(p.leader, "T", 0, 3);
        pair_flip(p.leader, bad + fields[i / 2], 1);
        store_confirm(p.replica->store, i % 2 ? INT64_MAX : bad);
        EXPECT_ERR(copy_until_error(p), ERR_CORRUPT);
        EXPECT_EQ(store_log_durable(p.replica->store), bad);
        EXPECT_EQ(store_fixture_max(p.replica, "T", 0), 3);

        pair_flip(p.leader, bad + fields[i / 2], 1);
        store_replicate_reset(p.replica->store);
        pair_synchronize(p);
        pair_expect_same_queue(p, "T", 0);
        pair_free(p);
    }
}

TEST(receive, a_corrupt_body_at_the_end_of_a_queue_keeps_its_queue_offset)
{
    enum { BODY = 88 };
    struct pair p = pair_open(STORE_FAILOVER);
    pair_append(p.leader, "T", 0, 5);
    int64_t last = store_last_record(p.leader->store);
    pair_append(p.leader, "Other", 0, 5);
    pair_flip(p.leader, last + BODY, 1);
    store_confirm(p.replica->store, store_log_max(p.leader->store));
    pair_copy(p, 50);
    EXPECT_EQ(store_fixture_max(p.replica, "T", 0), 5);
    pair_free(p);
}

TEST(receive, copies_corruption_in_confirmed_history_and_never_serves_it)
{
    enum { MAGIC = 5, BODY = 88, LAST_OF_FIRST_FILE = -1 };
    static const struct {
        int record, field;
    } cases[] = {{5, BODY}, {5, MAGIC}, {LAST_OF_FIRST_FILE, MAGIC}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct pair p = pair_open(STORE_FAILOVER);
        struct buf text = BUF_EMPTY;
        int64_t bad = 0;
        int64_t bad_offset = 0;
        for (int n = 0; n < 100; n++) {
            pair_append(p.leader, "T", 0, 1);
            int64_t at = store_last_record(p.leader->store);
            if (at >= PAIR_FILE_BYTES || (cases[i].record >= 0 && n > cases[i].record)) continue;
            bad = at;
            bad_offset = n;
        }
        pair_flip(p.leader, bad + cases[i].field, 1);
        store_fixture_listen(p.replica);
        store_confirm(p.replica->store, store_log_max(p.leader->store));
        pair_copy(p, 50);
        store_fixture_expect_said(p.replica, "store.damaged log_offset=%lld", (long long)bad);
        EXPECT_EQ(store_counts(p.replica->store).damaged, 1);
        for (int run = 0; run < 2; run++) {
            EXPECT_EQ(store_fixture_max(p.replica, "T", 0), 100);
            EXPECT_EQ(store_fixture_read(p.replica, "T", 0, bad_offset, &text), READ_MESSAGE_GONE);
            EXPECT_EQ(store_fixture_read(p.replica, "T", 0, bad_offset + 1, &text), READ_FOUND);
            store_fixture_kill(p.replica);
            store_fixture_open(p.replica);
            pair_synchronize(p);
        }
        buf_done(&text);
        pair_free(p);
    }
}

TEST(receive, notices_a_size_that_reaches_past_the_end_of_the_log_or_of_the_file)
{
    enum { PLUS_64_KIB = 1, PLUS_4_KIB = 2 };
    for (int i = 0; i < 4; i++) {
        bool is_confirmed = i < 2;
        struct pair p = pair_open(STORE_FAILOVER);
        pair_append(p.leader, "T", 0, 3);
        int64_t bad = store_log_max(p.leader->store);
        pair_append(p.leader, "T", 0, 3);
        int64_t end = store_log_max(p.leader->store);
        pair_flip(p.leader, bad + (i % 2 ? PLUS_64_KIB : PLUS_4_KIB), i % 2 ? 0x01 : 0x10);
        store_confirm(p.replica->store, is_confirmed ? end : bad);
        err_t e = copy_until_error(p);
        EXPECT_EQ(err_code(e), is_confirmed ? ERR_NONE : ERR_CORRUPT);
        EXPECT_EQ(store_log_durable(p.replica->store), is_confirmed ? end : bad);
        EXPECT_EQ(store_fixture_max(p.replica, "T", 0), is_confirmed ? 6 : 3);
        err_free(e);
        pair_free(p);
    }
}

TEST(receive, refuses_bytes_for_another_offset_and_appends)
{
    struct pair p = pair_open(STORE_CLASSIC);
    struct message m = store_fixture_message("T", 0, "body");
    struct appended at;
    EXPECT_ERR(store_replicate(p.replica->store, -PAIR_FILE_BYTES, SLICE("x")), ERR_CORRUPT);
    pair_append(p.leader, "T", 0, 1);
    pair_copy(p, 1000);
    EXPECT_ERR(store_replicate(p.replica->store, 0, SLICE("x")), ERR_CORRUPT);
    EXPECT_ERR(store_replicate(p.replica->store, PAIR_FILE_BYTES, SLICE("x")), ERR_CORRUPT);
    EXPECT_ERR(store_fixture_try(p.replica, &m, &at), ERR_NOT_AVAILABLE);
    pair_free(p);
}

TEST(receive, names_the_setting_when_the_file_sizes_differ)
{
    static const int64_t sizes[] = {PAIR_FILE_BYTES / 2, PAIR_FILE_BYTES * 2};
    for (size_t i = 0; i < 2; i++) {
        struct pair p = pair_new(1, STORE_FAILOVER);
        p.replica->options.log_file_bytes = sizes[i];
        store_fixture_open(p.leader);
        store_fixture_open(p.replica);
        EXPECT_ERR(store_replicate(p.replica->store, sizes[i] / 2, SLICE("x")), ERR_CONFIG);
        pair_append(p.leader, "T", 0, 100);
        store_confirm(p.replica->store, INT64_MAX);
        err_t e = copy_until_error(p);
        EXPECT(e && strstr(err_text(e), "mappedFileSizeCommitLog"));
        EXPECT_ERR(e, ERR_CONFIG);
        pair_free(p);
    }
}

static void note_writability(void *ctx)
{
    struct store_fixture *f = ctx;
    const char *why;
    f->failed += !store_is_writable(f->store, &why);
}

TEST(receive, reports_nothing_that_the_disk_has_refused_and_resumes_later)
{
    static const enum sim_op failures[] = {SIM_WRITE, SIM_SYNC};
    for (size_t i = 0; i < 2; i++) {
        struct pair p = pair_new(1, STORE_FAILOVER);
        p.replica->options.sync_flush = true;
        store_fixture_open(p.leader);
        store_fixture_open(p.replica);
        store_on_progress(p.replica->store, note_writability, p.replica);
        pair_append(p.leader, "T", 0, 30);
        sim_fs_fail(p.replica->disk, failures[i], 1, true, ERR_IO);
        EXPECT_OK(pair_send_frame(p, 1000));
        fake_tasks_settle(&p.replica->tasks);
        EXPECT(p.replica->failed > 0);
        EXPECT_EQ(store_log_durable(p.replica->store), 0);
        EXPECT_ERR(pair_send_frame(p, 1000), i == 0 ? ERR_DISK_FULL : ERR_NOT_AVAILABLE);

        sim_fs_heal(p.replica->disk);
        pair_checkpoint(p.replica);
        store_replicate_reset(p.replica->store);
        pair_synchronize(p);
        pair_expect_prefix(p);
        pair_expect_same_queue(p, "T", 0);
        pair_free(p);
    }
}

TEST(receive, does_not_apply_a_former_leaders_confirm_offset_to_later_bytes)
{
    struct pair p = pair_open(STORE_FAILOVER);
    pair_append(p.leader, "T", 0, 2);
    store_confirm(p.replica->store, 5000);
    pair_copy(p, 1000);
    store_replicate_reset(p.replica->store);
    pair_append(p.leader, "T", 0, 2);
    pair_copy(p, 1000);
    EXPECT_EQ(store_fixture_max(p.replica, "T", 0), 2);

    pair_confirm(p.replica, 5000);
    store_promote(p.replica->store, &p.replica->options);
    EXPECT(store_ended_badly(p.replica->store));
    pair_append(p.replica, "T", 0, 1);
    EXPECT_EQ(p.replica->stored, 0);
    EXPECT_EQ(store_fixture_max(p.replica, "T", 0), 4);
    pair_free(p);
}

TEST(receive, reads_a_cold_log_through_a_fetch)
{
    struct pair p = pair_open(STORE_FAILOVER);
    struct pinned bytes;
    pair_append(p.leader, "T", 0, 150);
    pair_checkpoint(p.leader);
    store_fixture_evict(p.leader);
    EXPECT(!store_read_log(p.leader->store, store_log_max(p.leader->store), 100, &bytes));
    EXPECT(!store_is_cold(p.leader->store));
    pair_copy(p, 1000);
    EXPECT(p.leader->fetches > 0);

    pair_checkpoint(p.replica);
    store_fixture_evict(p.replica);
    store_confirm(p.replica->store, INT64_MAX);
    fake_tasks_turn(&p.replica->tasks);
    EXPECT_EQ(store_log_visible(p.replica->store), 0);
    pair_synchronize(p);
    pair_expect_same_queue(p, "T", 0);
    pair_free(p);
}

TEST(receive, copies_the_records_of_a_topic_with_a_long_name)
{
    struct pair p = pair_open(STORE_FAILOVER);
    pair_append(p.leader, pair_long_topic(), 0, 2);
    int64_t last = store_log_max(p.leader->store);
    pair_append(p.leader, pair_long_topic(), 0, 1);
    pair_synchronize(p);
    pair_expect_same_queue(p, pair_long_topic(), 0);
    EXPECT_EQ(store_last_record(p.leader->store), last);
    pair_free(p);
}

TEST(receive, a_leader_reads_its_last_record_from_a_cold_disk_again_after_a_failure)
{
    struct pair p = pair_open(STORE_CLASSIC);
    pair_append(p.leader, "T", 0, 2);
    int64_t last = store_fixture_append(p.leader, "T", 0, "last").log_offset;
    pair_checkpoint(p.leader);
    store_fixture_evict(p.leader);
    sim_fs_fail(p.leader->disk, SIM_READ, 1, false, ERR_IO);
    EXPECT_EQ(store_last_record(p.leader->store), -1);
    EXPECT_EQ(store_last_record(p.leader->store), last);
    pair_free(p);
}

/* Appends a message of that size to queue 0 of "T", and returns its commit log offset. */
static int64_t append_sized(struct store_fixture *f, size_t body_bytes)
{
    char body[PAIR_FILE_BYTES] = {0};
    memset(body, 'x', body_bytes);
    int64_t log_offset = store_fixture_append(f, "T", 0, body).log_offset;
    fake_tasks_settle(&f->tasks);
    return log_offset;
}

TEST(receive, a_replica_knows_its_last_record_without_the_disk_also_after_the_padding)
{
    struct pair p = pair_open(STORE_CLASSIC);
    append_sized(p.leader, 100);
    int64_t last = append_sized(p.leader, 5000);
    append_sized(p.leader, 5000);
    EXPECT_OK(pair_send_frame(p, PAIR_FILE_BYTES));
    pair_checkpoint(p.replica);
    store_fixture_evict(p.replica);
    uint64_t reads = sim_fs_calls(p.replica->disk, SIM_READ);
    EXPECT_EQ(store_last_record(p.replica->store), last);
    EXPECT_EQ(sim_fs_calls(p.replica->disk, SIM_READ), reads);
    pair_free(p);
}

TEST(receive, serves_each_record_that_follows_corrupt_bytes_even_if_it_spans_frames)
{
    enum { MAGIC = 5 };
    struct pair p = pair_open(STORE_FAILOVER);
    struct buf text = BUF_EMPTY;
    for (int i = 0; i < 5; i++) {
        int64_t at = append_sized(p.leader, 1000);
        if (i % 2) pair_flip(p.leader, at + MAGIC, 1);
    }
    store_confirm(p.replica->store, store_log_max(p.leader->store));
    pair_copy(p, 200);
    for (int i = 0; i < 5; i++) {
        EXPECT_EQ(store_fixture_read(p.replica, "T", 0, i, &text),
                  i % 2 ? READ_MESSAGE_GONE : READ_FOUND);
    }
    buf_done(&text);
    pair_free(p);
}

TEST(receive, a_corrupt_batch_at_the_end_of_a_queue_keeps_its_queue_offsets)
{
    struct pair p = pair_open(STORE_FAILOVER);
    struct message batch = store_fixture_batch("B", 0, "batch", 5);
    struct appended at;
    for (int i = 0; i < 2; i++)
        EXPECT_OK(store_fixture_try(p.leader, &batch, &at));
    pair_append(p.leader, "Other", 0, 1);
    pair_flip(p.leader, at.log_offset + RECORD_HEAD_BYTES, 1);
    store_confirm(p.replica->store, store_log_max(p.leader->store));
    pair_copy(p, 1000);
    EXPECT_EQ(store_fixture_max(p.replica, "B", 0), 10);
    pair_free(p);
}

TEST(receive, an_intact_copy_of_corrupt_bytes_that_a_failed_write_has_dropped_gets_its_entry)
{
    struct pair p = pair_open(STORE_FAILOVER);
    pair_append(p.leader, "T", 0, 2);
    int64_t bad = store_log_max(p.leader->store);
    pair_append(p.leader, "T", 0, 1);
    pair_flip(p.leader, bad + RECORD_HEAD_BYTES, 1);
    store_confirm(p.replica->store, store_log_max(p.leader->store));
    sim_fs_fail(p.replica->disk, SIM_WRITE, 1, true, ERR_IO);
    EXPECT_OK(pair_send_frame(p, PAIR_FILE_BYTES));
    fake_tasks_settle(&p.replica->tasks);

    pair_flip(p.leader, bad + RECORD_HEAD_BYTES, 1);
    sim_fs_heal(p.replica->disk);
    pair_checkpoint(p.replica);
    store_replicate_reset(p.replica->store);
    pair_synchronize(p);
    EXPECT_EQ(store_fixture_max(p.replica, "T", 0), 3);
    pair_free(p);
}
