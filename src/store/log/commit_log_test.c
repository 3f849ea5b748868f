/* How the commit log writes, creates and releases its files. */
#include "store/log/commit_log.h"

#include "codec/stored/record.h"
#include "store/log/log_walk.h"
#include "store/state.h"
#include "store/trace_fixture.h"

#define LOGS "/store/commitlog"
#define LOG LOGS "/00000000000000000000"

enum { PAGE = 4096, BLOCK = 64 << 10, RECORD = 1000, BODY_AT = 90 };

static struct store_fixture *open_store(int64_t log_file_bytes)
{
    struct store_fixture *f = trace_fixture_new();
    f->options.log_file_bytes = log_file_bytes;
    store_fixture_open(f);
    store_fixture_listen(f);
    return f;
}

static int64_t bytes_written_for(struct store_fixture *f, int records)
{
    trace_clear();
    store_fixture_append_sized(f, "T", records, RECORD);
    return trace_sum(TRACE_WRITE, LOG).bytes;
}

TEST(commit_log, the_first_write_into_a_block_fills_it_unless_that_write_is_large)
{
    struct store_fixture *f = open_store(1 << 20);
    EXPECT_EQ(bytes_written_for(f, 1), BLOCK);
    EXPECT_EQ(bytes_written_for(f, 1), RECORD);
    EXPECT_EQ(bytes_written_for(f, 70), 70 * RECORD);
    /* Few zeros are missing here. */
    EXPECT_EQ(bytes_written_for(f, 120), 3 * BLOCK - 72 * RECORD);
    store_fixture_free(f);
}

TEST(commit_log, a_long_iteration_writes_at_the_first_block_boundary_after_224_kib)
{
    struct store_fixture *f = open_store(1 << 20);
    store_fixture_append_sized(f, "T", 300, RECORD);
    EXPECT_EQ(trace_sum(TRACE_WRITE, LOG).count, 2);
    EXPECT_EQ(trace_sum(TRACE_WRITE, LOG).last_at, 4 * BLOCK / RECORD * RECORD);
    store_fixture_free(f);
}

TEST(commit_log, the_buffer_of_a_very_large_message_is_not_kept)
{
    struct store_fixture *f = trace_fixture_new();
    f->options.log_file_bytes = f->options.max_message_bytes = 4 << 20;
    store_fixture_open(f);
    store_fixture_append_sized(f, "T", 1, (2 << 20) + 1);
    EXPECT_EQ(f->store->log.turn.cap, 0);
    store_fixture_free(f);
}

TEST(commit_log, the_next_file_is_created_when_the_last_one_is_half_full)
{
    struct store_fixture *f = open_store(PAGE);
    store_fixture_append_sized(f, "T", 2, RECORD);
    EXPECT(!store_fixture_exists(f, LOGS "/00000000000000004096"));
    store_fixture_append_sized(f, "T", 1, RECORD);
    EXPECT(store_fixture_exists(f, LOGS "/00000000000000004096"));
    store_fixture_free(f);
}

TEST(commit_log, full_files_are_closed_once_synced_and_unmapped_with_the_store)
{
    struct store_fixture *f = open_store(PAGE);
    store_fixture_append_sized(f, "T", 13, RECORD);
    EXPECT_EQ(trace_open_files(LOGS), 4);
    store_fixture_pass(f, 500, 500);
    EXPECT_EQ(trace_open_files(LOGS), 1);
    store_fixture_close(f);
    EXPECT_EQ(sim_fs_mapped(f->disk), 0);
    store_fixture_free(f);
}

TEST(commit_log, a_failed_write_is_erased_record_by_record_from_its_end)
{
    struct store_fixture *f = open_store(BLOCK);
    store_fixture_append_sized(f, "T", 1, RECORD);
    sim_fs_fail(f->disk, SIM_WRITE, 1, false, ERR_DISK_FULL);
    store_fixture_append_sized(f, "T", 3, RECORD);
    store_fixture_expect_said(f, "until=\"a retry succeeds");
    trace_clear();
    store_fixture_pass(f, 1000, 1000);
    struct trace_sum zeros = trace_sum(TRACE_WRITE, LOG);
    EXPECT_EQ(zeros.count, 3);
    EXPECT_EQ(zeros.largest_bytes, RECORD);
    EXPECT_EQ(zeros.last_at, RECORD);
    store_fixture_free(f);
}

TEST(commit_log, after_a_failed_sync_writes_resume_only_if_every_record_is_intact)
{
    for (int is_lost = 0; is_lost < 2; is_lost++) {
        struct store_fixture *f = open_store(BLOCK);
        const char *why;
        store_fixture_append_sized(f, "T", 3, RECORD);
        sim_fs_flip(f->disk, LOG, 2 * RECORD + BODY_AT, (uint8_t)is_lost);
        sim_fs_fail(f->disk, SIM_SYNC, 1, false, ERR_IO);
        store_fixture_pass(f, 500, 500);
        EXPECT_EQ(store_is_writable(f->store, &why), !is_lost);
        EXPECT_EQ(store_fixture_count_said(f, "offset 2000\" until=\"the next start\""), is_lost);
        store_fixture_kill(f);
        EXPECT_EQ(sim_fs_mapped(f->disk), 0);
        store_fixture_free(f);
    }
}

TEST(commit_log, the_scrub_reports_a_file_that_it_cannot_read_but_not_a_deleted_one)
{
    for (int is_deleted = 0; is_deleted < 2; is_deleted++) {
        struct store_fixture *f = open_store(BLOCK);
        store_fixture_append_sized(f, "T", 1, RECORD);
        store_fixture_close(f);
        f->options.scrub_bytes_per_second = 1 << 20;
        store_fixture_open(f);
        sim_fs_fail(f->disk, SIM_OPEN, 1, true, is_deleted ? ERR_NOT_FOUND : ERR_IO);
        store_fixture_pass(f, 60000, 10000);
        EXPECT_EQ(store_fixture_count_said(f, "store.unreadable path=\"" LOG), !is_deleted);
        store_fixture_free(f);
    }
}

TEST(commit_log, a_walk_finds_a_record_with_a_long_topic)
{
    struct store_fixture *f = open_store(BLOCK);
    char topic[200] = "%RETRY%";
    struct log_walk walk = {0};
    struct log_step step;
    memset(topic + 7, 'g', sizeof topic - 8);
    store_fixture_append_sized(f, topic, 1, RECORD);
    EXPECT_OK(log_walk_open(&walk, sim_fs_disk(f->disk), LOG, 0));
    EXPECT_OK(log_walk_next(&walk, &step));
    EXPECT_EQ(step.kind, LOG_RECORD);
    EXPECT_TEXT(step.message.topic, topic);
    log_walk_close(&walk);
    store_fixture_free(f);
}

TEST(commit_log, a_file_name_has_twenty_digits_and_no_sign)
{
    int64_t start = 0;
    EXPECT(segment_start("00000000000000004096", &start));
    EXPECT_EQ(start, 4096);
    EXPECT(!segment_start("0-000000000000004096", &start));
    EXPECT(!segment_start("4096", &start));
}

/* --- Several directories --- */

struct disks {
    struct store_fixture *f;
    struct fs *fs;
    struct log_folders folders;
    struct spare_file spare;
};

static void ignore_end(void *ctx)
{
    (void)ctx;
}

static void disks_init(struct disks *d)
{
    d->f = trace_fixture_new();
    d->fs = sim_fs_disk(d->f->disk);
    EXPECT_OK(log_folders_parse("/store", "/a/,/b//,/c,/a", NULL, &d->folders));
    EXPECT_OK(log_folders_make(&d->folders, d->fs));
    spare_file_init(&d->spare, d->fs, &d->f->tasks.tasks, &d->folders, PAGE, ignore_end, NULL);
    trace_clear();
}

static void disks_done(struct disks *d)
{
    fake_tasks_settle(&d->f->tasks);
    spare_file_done(&d->spare);
    store_fixture_free(d->f);
}

TEST(commit_log, each_directory_counts_once_whatever_slashes_follow_it)
{
    struct disks d;
    disks_init(&d);
    EXPECT_EQ(d.folders.count, 3);
    EXPECT_TEXT(slice_text(log_folder(&d.folders, 1)), "/b");
    EXPECT_OK(log_folders_sync(&d.folders, d.fs));
    EXPECT_EQ(trace_sum(TRACE_SYNC_FOLDER, "/").count, 3);
    disks_done(&d);
}

TEST(commit_log, a_file_that_no_directory_shows_is_expected_on_the_failing_disk)
{
    struct disks d;
    char path[PATH_BYTES];
    disks_init(&d);
    sim_fs_fail(d.f->disk, SIM_READ, 2, false, ERR_IO);
    log_folders_find(&d.folders, d.fs, 0, path);
    EXPECT_TEXT(slice_text(path), "/b/00000000000000000000");
    disks_done(&d);
}

TEST(commit_log, a_failure_moves_a_new_file_to_the_next_directory_unless_a_worker_creates_it)
{
    for (int has_worker = 0; has_worker < 2; has_worker++) {
        struct disks d;
        struct mapped_file *file;
        bool is_durable;
        disks_init(&d);
        if (has_worker) spare_file_prepare(&d.spare, 0);
        sim_fs_fail(d.f->disk, SIM_OPEN, 1, false, ERR_IO);
        EXPECT_ERR(spare_file_take(&d.spare, 0, &file, &is_durable), ERR_IO);
        d.spare.full = (uint32_t)has_worker; /* Not even a full /a may separate the two. */
        EXPECT_OK(spare_file_take(&d.spare, 0, &file, &is_durable));
        EXPECT_TEXT(slice_text(file->folder), has_worker ? "/a" : "/b");
        EXPECT_EQ(d.spare.failures, !has_worker);
        mapped_file_free(file);
        disks_done(&d);
    }
}
