/* queue_ends_test.c - very many queues are not read after a good stop, unless anything is not as it was left (S18). */
#include "store/queue/queue_ends.h"
#include "store/store_fixture.h"

#include <stdio.h>

enum { QUEUES = QUEUE_ENDS_LEAST, FILE_ENTRIES = 8, LONG = 2 * FILE_ENTRIES };

/* Valid until the next call. */
static const char *path_of(const struct store_fixture *f, const char *name)
{
    static char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/%s", f->options.root, name);
    return path;
}

/* T has a message in each queue, B a batch of three, and Z, written last, two full files. */
static struct store_fixture *stopped(void)
{
    struct store_fixture *f = store_fixture_new(1);
    struct message batch = store_fixture_batch("B", 0, "three", 3);
    struct appended at;
    f->options.log_file_bytes = 1 << 20;
    f->options.queue_file_entries = FILE_ENTRIES;
    store_fixture_open(f);
    for (int i = 0; i < QUEUES; i++) store_fixture_append(f, "T", i, "one");
    EXPECT_OK(store_fixture_try(f, &batch, &at));
    for (int i = 0; i < LONG; i++) store_fixture_append(f, "Z", 0, "many");
    fake_tasks_settle(&f->tasks);
    store_fixture_close(f);
    sim_fs_set_time(f->disk, 1800000000000);
    return f;
}

static bool start_reads_queues(struct store_fixture *f)
{
    uint64_t before = sim_fs_calls(f->disk, SIM_OPEN);
    store_fixture_open(f);
    return sim_fs_calls(f->disk, SIM_OPEN) - before >= QUEUES;
}

static void expect_all_and_free(struct store_fixture *f, int64_t of_z)
{
    for (int i = 0; i < QUEUES; i++) EXPECT_EQ(store_fixture_max(f, "T", i), 1);
    store_fixture_expect(f, "T", QUEUES - 1, 0, "one");
    EXPECT_EQ(store_fixture_max(f, "B", 0), 3);
    EXPECT_EQ(store_fixture_append(f, "Z", 0, "many").queue_offset, of_z);
    fake_tasks_settle(&f->tasks);
    for (int i = 0; i <= of_z; i++) store_fixture_expect(f, "Z", 0, i, "many");
    store_fixture_free(f);
}

static void overwrite(struct store_fixture *f, const char *name, struct slice bytes)
{
    struct file *file;
    EXPECT_OK(fs_open(sim_fs_disk(f->disk), path_of(f, name), FILE_WRITE, &file));
    EXPECT_OK(file_write_at(file, 0, bytes.p, bytes.n));
    file_close(file);
}

TEST(queue_ends, after_a_good_stop_no_queue_is_read)
{
    struct store_fixture *f = stopped();
    EXPECT(!start_reads_queues(f));
    store_fixture_append(f, "Z", 0, "many");
    store_fixture_close(f);
    EXPECT(!start_reads_queues(f));
    expect_all_and_free(f, LONG + 1);
}

TEST(queue_ends, after_a_kill_all_are)
{
    struct store_fixture *f = stopped();
    store_fixture_open(f);
    store_fixture_kill(f);
    EXPECT(start_reads_queues(f));
    expect_all_and_free(f, LONG);
}

/* As the original would: it leaves the file alone. Its entry begins a new file of Z, so that no stamp changes. */
TEST(queue_ends, another_broker_has_written_since)
{
    struct store_fixture *f = stopped();
    struct buf old = BUF_EMPTY;
    EXPECT_OK(fs_read_file(sim_fs_disk(f->disk), path_of(f, "queue-ends"), 1 << 20, &old));
    store_fixture_open(f);
    store_fixture_append(f, "Z", 0, "many");
    store_fixture_close(f);
    overwrite(f, "queue-ends", buf_slice(&old));
    buf_done(&old);
    EXPECT(start_reads_queues(f));
    expect_all_and_free(f, LONG + 1);
}

TEST(queue_ends, what_was_removed_is_made_again_from_the_log)
{
    static const char *const names[] = {"queue-ends", "consumequeue/Z", "consumequeue/Z/0/00000000000000000160"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct store_fixture *f = stopped();
        EXPECT_OK(fs_remove_tree(sim_fs_disk(f->disk), path_of(f, names[i])));
        EXPECT(start_reads_queues(f));
        expect_all_and_free(f, LONG);
    }
}

TEST(queue_ends, so_is_what_was_overwritten)
{
    static const uint8_t zeros[FILE_ENTRIES * QUEUE_ENTRY_BYTES];
    struct store_fixture *f = stopped();
    overwrite(f, "consumequeue/Z/0/00000000000000000160", slice_of(zeros, sizeof zeros));
    EXPECT(start_reads_queues(f));
    expect_all_and_free(f, LONG);
}

TEST(queue_ends, a_queue_that_it_does_not_know_is_noticed)
{
    struct store_fixture *f = stopped();
    EXPECT_OK(fs_make_folder(sim_fs_disk(f->disk), path_of(f, "consumequeue/Z/1")));
    EXPECT(start_reads_queues(f));
    expect_all_and_free(f, LONG);
}

TEST(queue_ends, a_flipped_bit_in_any_field_costs_time_alone)
{
    static const int64_t last_bytes[] = {3, 11, 19, 27, 35, 43, 47, 48, 49};
    struct store_fixture *f = stopped();
    for (size_t i = 0; i < sizeof last_bytes / sizeof *last_bytes; i++) {
        if (i) store_fixture_close(f);
        sim_fs_flip(f->disk, path_of(f, "queue-ends"), last_bytes[i], 2);
        EXPECT(start_reads_queues(f));
    }
    expect_all_and_free(f, LONG);
}

TEST(queue_ends, a_queue_that_never_had_a_file_does_not_make_the_start_read_the_others)
{
    struct store_fixture *f = stopped();
    struct message half = store_fixture_message("Half", 0, "has no entry");
    half.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    store_fixture_open(f);
    EXPECT_OK(store_fixture_try(f, &half, &(struct appended){0}));
    store_fixture_close(f);
    EXPECT(!start_reads_queues(f));
    store_fixture_free(f);
}
