/* held_test.c - a busy queue gathers entries before it writes them, and no reader or crash can tell (S2, S10). */
#include "store/store_fixture.h"

#include "codec/checkpoint.h"
#include "store/consume_queue.h"

#include <stdio.h>

enum { TURNS = 10 };

static void send_in_a_turn(struct store_fixture *f, int number)
{
    char body[16];
    snprintf(body, sizeof body, "m%d", number);
    EXPECT_EQ(store_fixture_append(f, "T", 0, body).queue_offset, number);
    fake_tasks_settle(&f->tasks);
}

static void expect_messages(struct store_fixture *f, int count)
{
    char body[16];
    EXPECT_EQ(store_fixture_max(f, "T", 0), count);
    for (int i = 0; i < count; i++) {
        snprintf(body, sizeof body, "m%d", i);
        store_fixture_expect(f, "T", 0, i, body);
    }
}

/* How many entries the first file of the queue has. */
static int in_file(struct store_fixture *f)
{
    char path[1024];
    struct buf bytes = BUF_EMPTY;
    int count = 0;
    snprintf(path, sizeof path, "%s/consumequeue/T/0/00000000000000000000", f->options.root);
    EXPECT_OK(fs_read_file(sim_fs_disk(f->disk), path, 1 << 20, &bytes));
    for (size_t at = 0; at < bytes.n; at += QUEUE_ENTRY_BYTES) count += queue_entry_is_written(queue_entry_get(bytes.p + at, 0));
    buf_done(&bytes);
    return count;
}

/* All but the first of its entries are held. */
static struct store_fixture *make_busy(struct store_fixture *f)
{
    store_fixture_open(f);
    for (int i = 0; i < TURNS; i++) send_in_a_turn(f, i);
    EXPECT_EQ(in_file(f), 1);
    return f;
}

TEST(held, entries_are_told_and_read_at_once_and_written_together_a_moment_later)
{
    struct store_fixture *f = make_busy(store_fixture_new(1));
    struct read_request all = {.topic = SLICE("T"), .max_messages = 32, .max_bytes = 1 << 20, .max_scan = 800};
    struct read_result r;
    EXPECT_EQ(f->arrivals, TURNS);
    store_fixture_read_all(f, &all, &r);
    EXPECT_EQ(r.messages, TURNS);
    read_result_release(&r);
    uint64_t before = sim_fs_calls(f->disk, SIM_WRITE);
    fake_tasks_advance(&f->tasks, QUEUE_HOLD_MS);
    EXPECT_EQ(sim_fs_calls(f->disk, SIM_WRITE) - before, 1);
    EXPECT_EQ(in_file(f), TURNS);
    EXPECT_EQ(f->arrivals, TURNS);
    expect_messages(f, TURNS);
    store_fixture_free(f);
}

TEST(held, a_quiet_queue_holds_nothing)
{
    struct store_fixture *f = store_fixture_new(1);
    store_fixture_open(f);
    for (int i = 0; i < TURNS; i++) {
        send_in_a_turn(f, i);
        EXPECT_EQ(in_file(f), i + 1);
        fake_tasks_advance(&f->tasks, QUEUE_HOLD_MS);
    }
    store_fixture_free(f);
}

TEST(held, a_queue_whose_pages_have_left_memory_is_written_without_a_read)
{
    enum { ENTRIES = 500 };   /* of a file: two pages and a half */
    char folder[1024];
    struct store_fixture *f = store_fixture_new(1);
    f->options.queue_file_entries = ENTRIES;
    snprintf(folder, sizeof folder, "%s/consumequeue", f->options.root);
    store_fixture_open(f);
    for (int i = 0; i < ENTRIES + TURNS; i++) {
        send_in_a_turn(f, i);
        fake_tasks_advance(&f->tasks, f->options.queue_flush_interval_ms);
        fake_tasks_settle(&f->tasks);
        sim_fs_evict(f->disk, folder);
    }
    EXPECT_EQ(sim_fs_reads_for_writes(f->disk), 0);
    store_fixture_close(f);
    sim_fs_warm(f->disk);
    EXPECT_EQ(in_file(f), ENTRIES);
    store_fixture_open(f);
    sim_fs_evict(f->disk, folder);
    send_in_a_turn(f, ENTRIES + TURNS);   /* nobody knows now how its page begins */
    EXPECT_EQ(sim_fs_reads_for_writes(f->disk), 1);
    expect_messages(f, ENTRIES + TURNS + 1);
    store_fixture_free(f);
}

TEST(held, no_more_than_a_few_pages)
{
    enum { MANY = 1000 };
    struct store_fixture *f = store_fixture_new(1);
    f->options.queue_file_entries = 2 * MANY;
    make_busy(f);
    for (int i = TURNS; i < MANY; i++) send_in_a_turn(f, i);
    EXPECT(in_file(f) > MANY / 2 && in_file(f) < MANY);
    expect_messages(f, MANY);
    store_fixture_free(f);
}

TEST(held, the_entry_that_begins_a_file_is_not)
{
    struct store_fixture *f = make_busy(store_fixture_new(1));
    int entries = (int)f->options.queue_file_entries;
    for (int i = TURNS; i <= entries; i++) send_in_a_turn(f, i);
    EXPECT_EQ(in_file(f), entries);
    expect_messages(f, entries + 1);
    store_fixture_free(f);
}

TEST(held, entries_of_batches_tell_their_offsets)
{
    struct store_fixture *f = store_fixture_new(1);
    struct message m = store_fixture_batch("T", 0, "body", 3);
    store_fixture_open(f);
    for (int i = 0; i < TURNS; i++) {
        EXPECT_OK(store_fixture_try(f, &m, &(struct appended){0}));
        fake_tasks_settle(&f->tasks);
        EXPECT_EQ(f->arrived_end, 3 * i + 3);
        store_fixture_expect(f, "T", 0, 3 * i, "body");
    }
    fake_tasks_advance(&f->tasks, QUEUE_HOLD_MS);
    EXPECT_EQ(store_fixture_max(f, "T", 0), 3 * TURNS);
    store_fixture_free(f);
}

TEST(held, entries_are_there_after_any_kind_of_stop)
{
    void (*const stops[])(struct store_fixture *) = {store_fixture_close, store_fixture_kill, store_fixture_cut_power};
    for (size_t i = 0; i < sizeof stops / sizeof *stops; i++) {
        struct store_fixture *f = store_fixture_new(1);
        f->options.sync_flush = true;
        stops[i](make_busy(f));
        if (!f->store) store_fixture_open(f);
        expect_messages(f, TURNS);
        send_in_a_turn(f, TURNS);
        store_fixture_free(f);
    }
}

static int64_t checkpoint_offset(struct store_fixture *f)
{
    char path[1024];
    struct buf bytes = BUF_EMPTY;
    struct checkpoint c;
    snprintf(path, sizeof path, "%s/checkpoint", f->options.root);
    EXPECT_OK(fs_read_file(sim_fs_disk(f->disk), path, CHECKPOINT_BYTES, &bytes));
    checkpoint_decode(buf_slice(&bytes), &c);
    buf_done(&bytes);
    return c.resume_offset;
}

TEST(held, a_checkpoint_that_is_due_sooner_has_them_written_first)
{
    struct store_fixture *f = store_fixture_new(1);
    f->options.sync_flush = true;
    f->options.queue_flush_interval_ms = 1;
    make_busy(f);
    fake_tasks_advance(&f->tasks, 1);
    fake_tasks_settle(&f->tasks);
    EXPECT_EQ(checkpoint_offset(f), store_log_max(f->store));
    EXPECT_EQ(in_file(f), TURNS);
    store_fixture_free(f);
}

TEST(held, entries_that_find_no_room_stay_readable_and_keep_the_checkpoint_back)
{
    const char *why;
    struct store_fixture *f = make_busy(store_fixture_new(1));
    sim_fs_fail(f->disk, SIM_WRITE, 1, true, ERR_DISK_FULL);
    fake_tasks_advance(&f->tasks, 3000);
    fake_tasks_settle(&f->tasks);
    EXPECT(!store_is_writable(f->store, &why));
    expect_messages(f, TURNS);
    EXPECT_EQ(checkpoint_offset(f), -1);   /* none was written */
    sim_fs_heal(f->disk);
    fake_tasks_advance(&f->tasks, 1000);
    EXPECT_EQ(in_file(f), TURNS);
    EXPECT_EQ(f->arrivals, TURNS);
    send_in_a_turn(f, TURNS);
    expect_messages(f, TURNS + 1);
    store_fixture_free(f);
}

TEST(held, entries_of_a_deleted_topic_do_not_reach_the_next_one_of_its_name)
{
    struct store_fixture *f = make_busy(store_fixture_new(1));
    store_delete_topic(f->store, SLICE("T"));
    send_in_a_turn(f, 0);
    fake_tasks_advance(&f->tasks, QUEUE_HOLD_MS);
    EXPECT_EQ(in_file(f), 1);
    expect_messages(f, 1);
    store_fixture_free(f);
}
