/* Reads near corrupt or missing data, and what reads ask of the disk. */
#include "codec/stored/queue_entry.h"
#include "codec/stored/record.h"
#include "store/log/damage.h"
#include "store/read/cold.h"
#include "store/tier/tier_fixture.h"
#include "store/trace_fixture.h"

#define LOG "/store/commitlog/00000000000000000000"
#define QUEUE "/store/consumequeue/T/0/00000000000000000000"
#define BATCHES "/store/batchconsumequeue/T/0/00000000000000000000"

enum { RECORD = 200, ENTRY = 20, PAGE = 4096, BODY_AT = 90, KIB = 1024, MIB = 1 << 20 };

static struct store_fixture *open_store(int64_t log_file_bytes, int64_t queue_file_entries)
{
    struct store_fixture *f = trace_fixture_new();
    f->options.log_file_bytes = log_file_bytes;
    f->options.queue_file_entries = queue_file_entries;
    f->options.max_message_bytes = MIB;
    store_fixture_open(f);
    store_fixture_listen(f);
    return f;
}

static struct store_fixture *closed_with(int count, size_t size, int64_t log_file_bytes)
{
    struct store_fixture *f = open_store(log_file_bytes, 100);
    store_fixture_append_sized(f, "T", count, size);
    store_fixture_close(f);
    return f;
}

/* The result's slices are released already. It is valid until the next call. */
static const struct read_result *read_from(struct store_fixture *f, int64_t offset,
                                           int32_t max_messages, int32_t max_bytes)
{
    static struct read_result got;
    struct read_request request = {SLICE("T"), 0, offset, max_messages, max_bytes, 100};
    tier_fixture_read(f, &request, &got);
    read_result_release(&got);
    return &got;
}

static void evict_page(struct store_fixture *f, int64_t at)
{
    struct file *file;
    EXPECT_OK(fs_open(sim_fs_disk(f->disk), LOG, FILE_READ, &file));
    file_evict(file, NULL, at, PAGE);
    file_close(file);
}

TEST(read, an_offset_whose_message_is_not_visible_yet_is_kept)
{
    struct store_fixture *f = open_store(PAGE, 100);
    store_fixture_append(f, "T", 0, "not written yet");
    EXPECT_EQ(read_from(f, 0, 1, MIB)->status, READ_QUEUE_EMPTY);
    EXPECT_EQ(read_from(f, 1, 1, MIB)->status, READ_OFFSET_AT_END);
    EXPECT_EQ(read_from(f, 1, 1, MIB)->next_offset, 1);
    EXPECT_EQ(read_from(f, 2, 1, MIB)->next_offset, 0);
    store_fixture_free(f);
}

TEST(read, the_oldest_record_is_in_the_second_file_if_the_first_has_only_a_blank)
{
    for (int is_blank = 0; is_blank < 2; is_blank++) {
        struct store_fixture *f = closed_with(2, 3000, PAGE);
        uint8_t blank[RECORD_BLANK_BYTES];
        struct pinned record;
        record_encode_blank(PAGE, blank);
        if (is_blank) store_fixture_overwrite(f, LOG, 0, slice_of(blank, sizeof blank));
        store_fixture_open(f);
        EXPECT_OK(store_oldest_record(f->store, &record));
        EXPECT_EQ(record_log_offset(record.bytes.p), is_blank ? PAGE : 0);
        pin_release(&record);
        store_fixture_free(f);
    }
}

TEST(read, a_record_whose_size_exceeds_its_file_is_missing_and_not_cold)
{
    struct store_fixture *f = closed_with(4, 3000, PAGE);
    sim_fs_flip(f->disk, LOG, 2, 0x10);
    store_fixture_open(f);
    EXPECT_ERR(store_record_at(f->store, 0, &(struct pinned){0}), ERR_NOT_FOUND);
    store_fixture_free(f);
}

TEST(read, a_record_is_cold_if_only_its_head_is_in_memory_unless_reads_may_block)
{
    struct store_fixture *f = closed_with(1, 3UL * PAGE, 4L * PAGE);
    struct pinned record;
    store_fixture_open(f);
    evict_page(f, PAGE);
    EXPECT_ERR(store_record_at(f->store, 0, &record), ERR_NOT_IN_MEMORY);
    store_forget_cold(f->store);
    store_wait_for_disk(f->store, true);
    EXPECT_OK(store_record_at(f->store, 0, &record));
    EXPECT_EQ(record.bytes.n, 3 * PAGE);
    pin_release(&record);
    store_fixture_free(f);
}

TEST(read, a_queue_file_that_cannot_be_fetched_is_reported)
{
    struct store_fixture *f = closed_with(5, RECORD, PAGE);
    store_fixture_open(f);
    store_fixture_evict(f);
    sim_fs_fail(f->disk, SIM_READ, 1, false, ERR_IO);
    EXPECT_EQ(read_from(f, 0, 1, MIB)->messages, 1);
    store_fixture_expect_said(f, "store.unreadable path=\"" QUEUE "\"");
    store_fixture_free(f);
}

TEST(read, while_a_sync_of_the_queues_fails_no_entry_counts_as_expired)
{
    struct store_fixture *f = open_store(PAGE, 10);
    store_fixture_append_sized(f, "T", 20, 300); /* The second log file begins with entry 13. */
    store_fixture_close(f);
    EXPECT_OK(fs_remove(sim_fs_disk(f->disk), LOG));
    EXPECT_OK(fs_remove(sim_fs_disk(f->disk), QUEUE));
    store_fixture_open(f);
    store_fixture_append_sized(f, "T", 1, RECORD);
    store_fixture_pass(f, 500, 500);
    sim_fs_fail(f->disk, SIM_SYNC, 1, true, ERR_IO);
    store_fixture_pass(f, 500, 500);
    EXPECT_EQ(store_fixture_min(f, "T", 0), 10);
    sim_fs_heal(f->disk);
    store_fixture_pass(f, 1000, 1000);
    EXPECT_EQ(store_fixture_min(f, "T", 0), 13);
    store_fixture_free(f);
}

/* --- Corrupt entries --- */

TEST(read, a_gap_is_rebuilt_with_one_write_and_only_when_a_reader_reaches_it)
{
    struct store_fixture *f = closed_with(30, RECORD, MIB);
    store_fixture_fill(f, QUEUE, 20L * ENTRY, 3UL * ENTRY, 0);
    sim_fs_flip(f->disk, LOG, 21 * RECORD + BODY_AT, 1);
    store_fixture_open(f);
    trace_clear();
    EXPECT_EQ(read_from(f, 0, 4, MIB)->messages, 4);
    EXPECT_EQ(f->fetches, 0);
    EXPECT_EQ(read_from(f, 20, 1, MIB)->messages, 1);
    /* The record with the corrupt body has its entry again too. */
    store_fixture_expect_said(f, "first=19 end=23 found=4");
    EXPECT_EQ(trace_sum(TRACE_WRITE, QUEUE).count, 1);
    store_fixture_free(f);
}

static struct store_fixture *closed_with_batches(void)
{
    struct store_fixture *f = open_store(MIB, 10);
    store_fixture_append_batches(f, "T", 15);
    store_fixture_close(f);
    return f;
}

TEST(read, the_entry_of_a_batch_is_rebuilt_each_time_it_is_lost)
{
    struct store_fixture *f = closed_with_batches();
    store_fixture_open(f);
    for (int i = 0; i < 2; i++) {
        EXPECT_EQ(read_from(f, 36, 1, MIB)->next_offset, 39); /* This opens the other file. */
        store_fixture_fill(f, BATCHES, 4L * BATCH_ENTRY_BYTES, BATCH_ENTRY_BYTES, 0);
        trace_clear();
        EXPECT_EQ(read_from(f, 12, 1, MIB)->next_offset, 15);
        EXPECT_EQ(trace_sum(TRACE_WRITE, BATCHES).bytes, BATCH_ENTRY_BYTES);
    }
    store_fixture_free(f);
}

TEST(read, a_wrong_count_or_offset_in_an_entry_does_not_make_a_reader_skip_a_batch)
{
    enum { FIRST_COUNT = 37, SECOND_OFFSET = BATCH_ENTRY_BYTES + 35 };
    for (int i = 0; i < 2; i++) {
        struct store_fixture *f = closed_with_batches();
        sim_fs_flip(f->disk, BATCHES, i ? FIRST_COUNT : SECOND_OFFSET, 0x10);
        store_fixture_open(f);
        EXPECT_EQ(read_from(f, 0, 1, MIB)->next_offset, 3);
        store_fixture_free(f);
    }
}

/* --- Questions to the kernel --- */

static struct store_fixture *with_records_far_apart(bool are_batches)
{
    struct store_fixture *f = open_store(4L * MIB, 100);
    for (int i = 0; i < 8; i++) {
        if (are_batches)
            store_fixture_append_batches(f, "T", 1);
        else
            store_fixture_append_sized(f, "T", 1, RECORD);
        store_fixture_append_sized(f, "Other", 1, RESIDENCY_BLOCK_BYTES + NEAR_BYTES);
    }
    trace_clear();
    return f;
}

TEST(read, one_question_to_the_kernel_covers_records_that_are_far_apart)
{
    struct store_fixture *f = with_records_far_apart(false);
    EXPECT_EQ(read_from(f, 0, 7, MIB)->messages, 7);
    EXPECT_EQ(trace_sum(TRACE_CHECK_MANY, "").count, 1);
    EXPECT_EQ(trace_sum(TRACE_CHECK_MANY, "").bytes, 6);
    /* The first record is checked alone, and the simulated disk leaves every third part open. */
    EXPECT_EQ(trace_sum(TRACE_CHECK_ONE, "").count, 3);
    store_fixture_free(f);
}

TEST(read, a_cold_record_is_fetched_although_the_later_ones_are_in_memory)
{
    struct store_fixture *f = with_records_far_apart(false);
    store_fixture_pass(f, 500, 500);
    evict_page(f, 0);
    EXPECT_EQ(read_from(f, 0, 7, MIB)->messages, 7);
    EXPECT_EQ(f->fetches, 1);
    store_fixture_free(f);
}

TEST(read, the_kernel_is_asked_only_about_records_that_fit_into_the_reply)
{
    for (int are_batches = 0; are_batches < 2; are_batches++) {
        struct store_fixture *f = with_records_far_apart(are_batches);
        int32_t messages = read_from(f, 0, 12, are_batches ? MIB : 4 * RECORD)->messages;
        EXPECT_EQ(messages, are_batches ? 12 : 4);
        EXPECT_EQ(trace_sum(TRACE_CHECK_MANY, "").bytes, 3);
        store_fixture_free(f);
    }
}

/* --- Read-ahead --- */

struct reader {
    struct store_fixture *f;
    struct fs_ops ops;
    struct cold cold;
    struct damage damage;
    struct mapped_file *files[2];
};

enum { FILE_BYTES = 32 * MIB };

static size_t find_nothing_in_memory(struct fs *fs, const uint8_t *p, size_t n)
{
    (void)fs;
    (void)p;
    (void)n;
    return 0;
}

static void ignore_end(void *ctx)
{
    (void)ctx;
}

static void ignore_fetch(struct store_fetch *fetch)
{
    (void)fetch;
}

static void reader_init(struct reader *r)
{
    *r = (struct reader){.f = store_fixture_new(1)};
    struct fs *fs = sim_fs_disk(r->f->disk);
    r->ops = *fs->ops;
    r->ops.in_memory = find_nothing_in_memory;
    fs->ops = &r->ops;
    cold_init(&r->cold, fs, &r->f->tasks.tasks, ignore_end, NULL);
    r->cold.waits = false;
    EXPECT_OK(fs_make_folder(fs, "/log"));
    for (int64_t i = 0; i < 2; i++)
        EXPECT_OK(mapped_file_make(fs, "/log", i * FILE_BYTES, FILE_BYTES, &r->files[i]));
}

static void reader_done(struct reader *r)
{
    cold_end(&r->cold);
    for (int i = 0; i < 2; i++)
        mapped_file_free(r->files[i]);
    store_fixture_free(r->f);
}

/* Fetches a record, and returns how many bytes were read ahead. */
static int64_t fetch_at(struct reader *r, int64_t at)
{
    struct store_fetch fetch = {.done = ignore_fetch};
    EXPECT(!cold_is_warm(&r->cold, r->files[at / FILE_BYTES], at, RECORD, INT64_MAX, &r->damage));
    cold_fetch(&r->cold, &fetch);
    fake_tasks_settle(&r->f->tasks);
    return fetch.bytes - RECORD;
}

TEST(read, the_read_ahead_of_a_sequential_reader_doubles_up_to_4_mib)
{
    static const int64_t ahead_kib[] = {64, 128, 256, 512, 1024, 2048, 4096, 4096};
    struct reader r;
    int64_t at = 0;
    reader_init(&r);
    for (size_t i = 0; i < sizeof ahead_kib / sizeof *ahead_kib; i++) {
        EXPECT_EQ(fetch_at(&r, at), ahead_kib[i] * KIB);
        at += RECORD + ahead_kib[i] * KIB;
    }
    /* The throttle counts all but the first fetch, which was not known to be sequential. */
    EXPECT_EQ(r.cold.share.fetched, at - RECORD - ahead_kib[0] * KIB);
    reader_done(&r);
}

TEST(read, the_read_ahead_starts_small_after_a_jump_and_ends_with_the_file)
{
    struct reader r;
    reader_init(&r);
    EXPECT_EQ(fetch_at(&r, 8L * MIB), 64 * KIB);
    EXPECT_EQ(fetch_at(&r, 16L * MIB), 64 * KIB);
    EXPECT_EQ(fetch_at(&r, 0), 64 * KIB);
    EXPECT_EQ(fetch_at(&r, FILE_BYTES - RECORD - KIB), KIB);
    EXPECT_EQ(fetch_at(&r, FILE_BYTES), 64 * KIB);
    reader_done(&r);
}
