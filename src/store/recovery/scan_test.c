/* Which part of the log a start reads, where it lets the log end, and what it writes. */
#include "codec/stored/record.h"
#include "store/state.h"
#include "store/trace_fixture.h"

#define LOGS "/store/commitlog"
#define LOG LOGS "/00000000000000000000"
#define QUEUES "/store/consumequeue"
#define QUEUE QUEUES "/T/0/00000000000000000000"

enum { RECORD = 112, MESSAGES = 10, LOG_END = MESSAGES * RECORD, ENTRY = 20 };
enum { MAGIC_AT = 5, BODY_AT = 90, SECTOR = 512, PAGE = 4096 };

static struct store_fixture *open_store(int64_t log_file_bytes, enum flush_disk_type flush)
{
    struct store_fixture *f = trace_fixture_new();
    f->options.log_file_bytes = log_file_bytes;
    f->options.sync_flush = flush == SYNC_FLUSH;
    store_fixture_open(f);
    return f;
}

static struct store_fixture *with_messages(enum flush_disk_type flush)
{
    struct store_fixture *f = open_store(1 << 20, flush);
    store_fixture_append_sized(f, "T", MESSAGES, RECORD);
    return f;
}

static void write_checkpoint(struct store_fixture *f, struct checkpoint checkpoint)
{
    EXPECT_OK(flush_checkpoint(sim_fs_disk(f->disk), "/store/checkpoint", &checkpoint));
}

static void start(struct store_fixture *f)
{
    trace_clear();
    store_fixture_listen(f);
    store_fixture_open(f);
}

static void expect_log_end(struct store_fixture *f, int64_t end)
{
    start(f);
    EXPECT_EQ(store_log_max(f->store), end);
    store_fixture_free(f);
}

static void count_progress(void *count, int64_t done, int64_t total)
{
    EXPECT(done <= total);
    ++*(int *)count;
}

TEST(scan, a_start_after_a_clean_shutdown_reads_little_and_changes_nothing)
{
    struct store_fixture *f = with_messages(ASYNC_FLUSH);
    store_fixture_close(f);
    start(f);
    EXPECT(!store_ended_badly(f->store));
    EXPECT_EQ(trace_sum(TRACE_READ, LOGS).bytes, PAGE + (64 << 10)); /* Its start and its end. */
    EXPECT_EQ(trace_sum(TRACE_SYNC, LOGS).count, 0);
    EXPECT_EQ(trace_sum(TRACE_WRITE, QUEUES).count + trace_sum(TRACE_SET_SIZE, QUEUES).count, 0);
    EXPECT_EQ(f->said.n, 0);
    store_fixture_free(f);
}

TEST(scan, a_short_recovery_reports_no_progress)
{
    struct store_fixture *f = with_messages(ASYNC_FLUSH);
    int reports = 0;
    store_fixture_kill(f);
    f->options.progress = count_progress;
    f->options.progress_ctx = &reports;
    expect_log_end(f, LOG_END);
    EXPECT_EQ(reports, 0);
}

TEST(scan, a_start_after_a_kill_syncs_the_log_and_rewrites_it_only_if_a_sync_had_failed)
{
    for (int has_failed = 0; has_failed < 2; has_failed++) {
        struct store_fixture *f = with_messages(ASYNC_FLUSH);
        store_fixture_kill(f);
        if (has_failed) store_fixture_set_size(f, "/store/sync-failed", 0);
        start(f);
        EXPECT(store_ended_badly(f->store));
        EXPECT_EQ(trace_sum(TRACE_SYNC, LOG).count, 1);
        EXPECT_EQ(trace_sum(TRACE_WRITE, LOG).bytes, has_failed ? LOG_END : 0);
        EXPECT(!store_fixture_exists(f, "/store/sync-failed"));
        store_fixture_free(f);
    }
}

TEST(scan, begins_at_the_checkpoints_offset_or_else_at_the_file_that_both_its_times_cover)
{
    /* Each file has two records, and is ten seconds younger than the one before. */
    enum { SIZE = 2000, END = 3 * PAGE + 2 * SIZE };
    static const struct {
        int64_t log_ms, queues_ms, resume_offset, scanned_from;
    } cases[] = {
        {35000, 14000, 0, PAGE},
        {14000, 35000, 0, PAGE},
        {12000, 35000, 0, 0}, /* The times are taken to be three seconds too late. */
        {14000, 14000, 2 * PAGE + SIZE, 2 * PAGE + SIZE},
        {14000, 14000, END, END},
        {14000, 14000, 2 * PAGE + SIZE + 100, PAGE}, /* No record begins there. */
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct store_fixture *f = open_store(PAGE, ASYNC_FLUSH);
        int64_t first_ms = f->tasks.wall_ms;
        for (int file = 0; file < 4; file++) {
            store_fixture_append_sized(f, "T", 2, SIZE);
            store_fixture_pass(f, 10000, 5000);
        }
        store_fixture_kill(f);
        write_checkpoint(f, (struct checkpoint){.log_ms = first_ms + cases[i].log_ms,
                                                .queues_ms = first_ms + cases[i].queues_ms,
                                                .resume_offset = cases[i].resume_offset});
        store_fixture_listen(f);
        f->sink.level = LOG_DEBUG;
        log_set_sink(&f->sink);
        store_fixture_open(f);
        store_fixture_expect_said(f, "log_end=%d scanned_from=%d\n", END,
                                  (int)cases[i].scanned_from);
        store_fixture_free(f);
    }
}

TEST(scan, only_a_checkpoint_of_skylark_proves_that_log_files_are_missing)
{
    struct checkpoint own = {.resume_offset = 500, .counted_at = 500},
                      java = {.resume_offset = 500};
    EXPECT_OK(recovery_expect_log(&own, 0, 500));
    EXPECT_ERR(recovery_expect_log(&own, 0, 499), ERR_CORRUPT);
    EXPECT_ERR(recovery_expect_log(&own, 501, 1000), ERR_CORRUPT);
    EXPECT_OK(recovery_expect_log(&java, 0, 499));
}

TEST(scan, an_unreadable_start_of_an_old_file_is_reported_and_does_not_fail_the_start)
{
    struct store_fixture *f = open_store(4L * PAGE, ASYNC_FLUSH);
    store_fixture_append_sized(f, "T", 5, 5000);
    store_fixture_close(f);
    sim_fs_add_bad_sector(f->disk, LOG, 0);
    start(f);
    store_fixture_expect_said(f, "store.unreadable log_offset=0 ");
    EXPECT_EQ(store_fixture_max(f, "T", 0), 5);
    store_fixture_free(f);
}

static struct store_fixture *with_lost_sector(void)
{
    struct store_fixture *f = with_messages(SYNC_FLUSH);
    store_fixture_kill(f);
    store_fixture_fill(f, LOG, 4L * RECORD, SECTOR - 4 * RECORD, 0);
    return f;
}

TEST(scan, with_sync_flush_a_record_whose_first_sector_is_lost_ends_the_log)
{
    expect_log_end(with_lost_sector(), 4L * RECORD);
}

TEST(scan, a_lost_sector_before_the_checkpoint_does_not_end_the_log)
{
    struct store_fixture *f = with_lost_sector();
    /* The scan cannot begin at a corrupt record, so it reads the whole file. */
    write_checkpoint(f, (struct checkpoint){.resume_offset = 8L * RECORD});
    sim_fs_flip(f->disk, LOG, 8 * RECORD + MAGIC_AT, 1);
    expect_log_end(f, LOG_END);
}

TEST(scan, the_zeros_after_a_blank_are_no_lost_sector)
{
    struct store_fixture *f = open_store(PAGE, SYNC_FLUSH);
    store_fixture_append_sized(f, "T", 2, 2500);
    store_fixture_kill(f);
    sim_fs_flip(f->disk, LOG, BODY_AT, 1);
    expect_log_end(f, PAGE + 2500);
}

TEST(scan, zeros_end_the_log_only_where_a_clean_shutdown_has_left_its_end)
{
    for (int is_at_end = 0; is_at_end < 2; is_at_end++) {
        struct store_fixture *f = with_messages(ASYNC_FLUSH);
        store_fixture_close(f);
        store_fixture_fill(f, LOG, 5L * RECORD, RECORD, 0);
        write_checkpoint(f, (struct checkpoint){.resume_offset = is_at_end ? 5 * RECORD : 0});
        expect_log_end(f, is_at_end ? 5 * RECORD : LOG_END);
    }
}

TEST(scan, a_crash_removes_the_file_that_was_created_ahead_and_a_clean_shutdown_keeps_it)
{
    for (int is_killed = 0; is_killed < 2; is_killed++) {
        struct store_fixture *f = open_store(PAGE, ASYNC_FLUSH);
        store_fixture_append_sized(f, "T", 1, 3000);
        (is_killed ? store_fixture_kill : store_fixture_close)(f);
        start(f);
        EXPECT_EQ(store_fixture_exists(f, LOGS "/00000000000000004096"), !is_killed);
        store_fixture_free(f);
    }
}

TEST(scan, messages_that_the_checkpoint_counted_before_their_sync_are_not_missing)
{
    for (int is_damaged = 0; is_damaged < 2; is_damaged++) {
        struct store_fixture *f = with_messages(ASYNC_FLUSH);
        store_fixture_kill(f);
        write_checkpoint(f, (struct checkpoint){.resume_offset = 5L * RECORD,
                                                .messages = MESSAGES,
                                                .counted_at = LOG_END});
        if (is_damaged) sim_fs_flip(f->disk, LOG, 7 * RECORD + MAGIC_AT, 1);
        start(f);
        EXPECT_EQ(store_fixture_count_said(f, "store.queues_behind"), 0);
        EXPECT_EQ(store_fixture_max(f, "T", 0), MESSAGES);
        store_fixture_free(f);
    }
}

static struct store_fixture *closed_after_another_topic(void)
{
    struct store_fixture *f = with_messages(ASYNC_FLUSH);
    store_fixture_append_sized(f, "Other", 1, RECORD);
    store_fixture_close(f);
    return f;
}

TEST(scan, a_topic_without_a_directory_counts_as_deleted)
{
    struct store_fixture *f = closed_after_another_topic();
    store_fixture_remove(f, QUEUES "/T");
    start(f);
    store_fixture_expect_said(f, "store.queues_behind messages=1 expected=11");
    EXPECT_EQ(store_fixture_max(f, "T", 0), 0);
    EXPECT_EQ(store_fixture_max(f, "Other", 0), 1);
    store_fixture_free(f);
}

TEST(scan, a_corrupt_last_entry_is_rebuilt_also_if_the_checkpoint_has_no_count)
{
    struct store_fixture *f = closed_after_another_topic();
    write_checkpoint(f, (struct checkpoint){.resume_offset = LOG_END + RECORD});
    sim_fs_flip(f->disk, QUEUE, 9L * ENTRY, 0x40);
    start(f);
    EXPECT_EQ(store_fixture_max(f, "T", 0), MESSAGES);
    store_fixture_free(f);
}

TEST(scan, the_last_entry_of_a_batch_queue_is_compared_with_its_record)
{
    enum { INTACT = 0, QUEUE_OFFSET_END = 35, COUNT_END = 37 };
    static const int fields[] = {INTACT, QUEUE_OFFSET_END, COUNT_END};
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        struct store_fixture *f = open_store(PAGE, ASYNC_FLUSH);
        store_fixture_append_batches(f, "T", 3);
        store_fixture_close(f);
        sim_fs_flip(f->disk, "/store/batchconsumequeue/T/0/00000000000000000000",
                    2 * BATCH_ENTRY_BYTES + fields[i], fields[i] == INTACT ? 0 : 0x40);
        start(f);
        EXPECT_EQ(store_fixture_max(f, "T", 0), 9);
        EXPECT_EQ(store_fixture_count_said(f, "store.queue_end_damaged"), fields[i] != INTACT);
        store_fixture_free(f);
    }
}

TEST(scan, a_crash_leaves_no_entry_after_the_end_of_a_queue)
{
    struct store_fixture *f = open_store(PAGE, ASYNC_FLUSH);
    store_fixture_append_sized(f, "T", 1, RECORD);
    store_fixture_append_sized(f, "Other", 1, RECORD);
    store_fixture_kill(f);
    sim_fs_flip(f->disk, LOG, MAGIC_AT, 1);
    start(f);
    EXPECT_EQ(store_fixture_max(f, "T", 0), 0);
    EXPECT_EQ(queue_entry_get(sim_fs_peek(f->disk, QUEUE).p, 0).size, 0);
    store_fixture_free(f);
}
