/* Counts how often reads ask the kernel about pages, where move_pages is refused. */
#include "store/read/residency.h"

#include "store/state.h"
#include "store/store_fixture.h"

#include <stdlib.h>

enum { BODY_BYTES = 1000, QUEUES = 80, PER_QUEUE = 16 };

static const struct fs_ops *disk_ops;
static int64_t checks, epoch_lookups;

static size_t count_check(struct fs *fs, const uint8_t *p, size_t n)
{
    checks++;
    return disk_ops->in_memory(fs, p, n);
}

static uint32_t count_epoch_lookup(struct fs *fs, int64_t mono_ms)
{
    epoch_lookups++;
    return disk_ops->residency_epoch(fs, mono_ms);
}

static uint64_t refuse(struct fs *fs, const struct slice *parts, size_t count)
{
    (void)fs;
    (void)parts;
    (void)count;
    return 0;
}

static struct store_fixture *open_counted(void)
{
    static struct fs_ops ops;
    struct store_fixture *f = store_fixture_new(1);
    struct fs *fs = sim_fs_disk(f->disk);
    disk_ops = fs->ops;
    ops = *disk_ops;
    ops.in_memory = count_check;
    ops.residency_epoch = count_epoch_lookup;
    ops.which_in_memory = refuse;
    fs->ops = &ops;
    f->options.log_file_bytes = 4 << 20;
    store_fixture_open(f);
    checks = 0;
    return f;
}

static void append_in_turn(struct store_fixture *f, int queues, int per_queue)
{
    static char body[BODY_BYTES + 1];
    memset(body, 'x', BODY_BYTES);
    for (int i = 0; i < queues * per_queue; i++)
        store_fixture_append(f, "T", i % queues, body);
    fake_tasks_settle(&f->tasks);
}

/* Reads in a loop iteration of its own, and returns the number of messages. */
static int32_t read_from(struct store_fixture *f, int32_t queue_id, int64_t offset)
{
    struct read_request request = {SLICE("T"), queue_id, offset, 1000, 1 << 20, 1000};
    struct read_result result;
    fake_tasks_turn(&f->tasks);
    store_read(f->store, &request, &result);
    read_result_release(&result);
    return result.messages;
}

static void evict_log(struct store_fixture *f)
{
    fake_tasks_advance(&f->tasks, 5000);
    fake_tasks_settle(&f->tasks);
    sim_fs_evict(f->disk, "/store/commitlog");
}

TEST(residency, one_check_of_a_block_serves_all_queues_until_the_epoch_ends)
{
    struct store_fixture *f = open_counted();
    append_in_turn(f, QUEUES, PER_QUEUE);
    for (int i = 0; i < QUEUES; i++)
        EXPECT_EQ(read_from(f, i, 0), PER_QUEUE);
    EXPECT_EQ(checks, store_log_max(f->store) / RESIDENCY_BLOCK_BYTES + 1);
    evict_log(f);
    EXPECT(!read_from(f, 0, 0) && store_is_cold(f->store));
    store_fixture_free(f);
}

TEST(residency, records_that_this_epoch_appended_need_no_check)
{
    enum { COUNT = 50 };
    struct store_fixture *f = open_counted();
    for (int i = 0; i < COUNT; i++) {
        append_in_turn(f, 1, 1);
        EXPECT_EQ(read_from(f, 0, i), 1);
    }
    EXPECT_EQ(checks, 1);
    evict_log(f);
    EXPECT(!read_from(f, 0, COUNT / 2) && store_is_cold(f->store));
    store_fixture_free(f);
}

TEST(residency, close_records_are_checked_together_until_the_epoch_ends)
{
    struct store_fixture *f = open_counted();
    append_in_turn(f, 2, PER_QUEUE);
    EXPECT_EQ(read_from(f, 0, 0), PER_QUEUE);
    epoch_lookups = 0;
    EXPECT_EQ(read_from(f, 1, 0), PER_QUEUE);
    EXPECT_EQ(epoch_lookups, 1);
    evict_log(f);
    EXPECT(!read_from(f, 1, 0) && store_is_cold(f->store));
    store_fixture_free(f);
}

TEST(residency, no_bytes_are_trusted_if_a_record_may_need_a_check)
{
    struct store_fixture *f = open_counted();
    struct commit_log *log = &f->store->log;
    append_in_turn(f, 1, PER_QUEUE);
    EXPECT_EQ(read_from(f, 0, 0), PER_QUEUE);
    int64_t end = log->written;
    EXPECT_EQ(commit_log_trusted(log, 0, end).n, end);
    EXPECT_EQ(commit_log_trusted(log, 0, end + 1).n, 0);
    log->verifies_all = true;
    EXPECT_EQ(commit_log_trusted(log, 0, end).n, 0);
    log->verifies_all = false;
    log->checked_below = 1;
    EXPECT_EQ(commit_log_trusted(log, 0, end).n, 0);
    log->checked_below = 0;
    damage_add_record(&log->damage, 0, "planted by a test");
    EXPECT_EQ(commit_log_trusted(log, 0, end).n, 0);
    store_fixture_free(f);
}

TEST(residency, a_read_returns_a_limited_number_of_separate_records)
{
    struct store_fixture *f = open_counted();
    append_in_turn(f, 2, READ_SLICES_MAX + 3);
    EXPECT_EQ(read_from(f, 0, 0), READ_SLICES_MAX);
    EXPECT_EQ(read_from(f, 0, READ_SLICES_MAX), 3);
    store_fixture_free(f);
}

TEST(residency, agrees_with_the_disk_for_any_range_of_files_that_share_slots)
{
    enum { BYTES = 3 * RESIDENCY_BLOCK_BYTES, START = 12345, RANGE_MAX = 20000 };
    struct store_fixture *f = store_fixture_new(1);
    struct fs *fs = sim_fs_disk(f->disk);
    struct residency *r = must_zero(sizeof *r);
    struct mapped_file *files[2];
    int found = 0;
    int missing = 0;
    EXPECT_OK(fs_make_folder(fs, "/maps"));
    for (int i = 0; i < 2; i++)
        EXPECT_OK(mapped_file_make(fs, "/maps", START + i, BYTES, &files[i]));
    for (int64_t i = 0; i < 10000; i++) {
        const struct mapped_file *file = files[i / 7 % 2];
        int64_t at = file->start + i * i * 7919 % (BYTES - RANGE_MAX);
        size_t bytes = 1 + (size_t)i * 613 % RANGE_MAX;
        const uint8_t *p = mapped_file_from(file, at).p;
        if (i % 1000 == 0) sim_fs_evict(f->disk, "/maps");
        if (i % 3 == 0) EXPECT_OK(fs_fetch(fs, p, bytes, 0));
        residency_refresh(r, fs, 0);
        bool expected = fs_in_memory(fs, p, bytes) == bytes;
        EXPECT_EQ(residency_check(r, file, at, (int64_t)bytes, mapped_file_end(file)), expected);
        EXPECT_EQ(residency_is_known(r, file, at, (int64_t)bytes), expected);
        found += expected;
        missing += !expected;
    }
    EXPECT(found > 1000 && missing > 1000);
    for (int i = 0; i < 2; i++)
        mapped_file_free(files[i]);
    free(r);
    store_fixture_free(f);
}
