#include "store/store_fixture.h"

#include "store/queue/held_entries.h"
#include "store/state.h"

enum { QUEUES = 4, SENDS = 40 };

static void send_alone(struct store_fixture *f, int count)
{
    for (int i = 0; i < count; i++) {
        store_fixture_append(f, "T", i % QUEUES, "body");
        fake_tasks_settle(&f->tasks);
    }
}

/* Each queue has a file and one message. */
static struct store_fixture *start(bool has_journal, bool sync_flush)
{
    struct store_fixture *f = store_fixture_new(1);
    f->options.journal_queues = has_journal;
    f->options.sync_flush = sync_flush;
    f->options.log_file_bytes = 1 << 20;
    f->options.queue_file_entries = 10000;
    store_fixture_open(f);
    send_alone(f, QUEUES);
    fake_tasks_advance(&f->tasks, 2 * ENTRY_HOLD_MS);
    return f;
}

static uint64_t count_writes(struct store_fixture *f, int sends)
{
    uint64_t before = sim_fs_calls(f->disk, SIM_WRITE);
    send_alone(f, sends);
    return sim_fs_calls(f->disk, SIM_WRITE) - before;
}

static void expect_all(struct store_fixture *f, int64_t per_queue)
{
    for (int32_t queue = 0; queue < QUEUES; queue++) {
        EXPECT_EQ(store_fixture_max(f, "T", queue), per_queue);
        store_fixture_expect(f, "T", queue, per_queue - 1, "body");
    }
}

TEST(held_entries, a_send_that_closely_follows_another_costs_one_write)
{
    for (int has_journal = 0; has_journal < 2; has_journal++) {
        struct store_fixture *f = start(has_journal, false);
        EXPECT_EQ(count_writes(f, SENDS), SENDS + 1);
        expect_all(f, 1 + SENDS / QUEUES);
        uint64_t before = sim_fs_calls(f->disk, SIM_WRITE);
        fake_tasks_advance(&f->tasks, ENTRY_HOLD_MS);
        EXPECT_EQ(sim_fs_calls(f->disk, SIM_WRITE) - before, has_journal ? 1 : QUEUES);
        EXPECT(!f->store->held.timer.armed);
        store_fixture_free(f);
    }
}

TEST(held_entries, are_not_used_with_sync_flush)
{
    for (int has_journal = 0; has_journal < 2; has_journal++) {
        struct store_fixture *f = start(has_journal, true);
        EXPECT_EQ(count_writes(f, SENDS), 2 * SENDS);
        store_fixture_free(f);
    }
}

TEST(held_entries, survive_a_kill_and_a_clean_stop)
{
    for (int i = 0; i < 4; i++) {
        struct store_fixture *f = start(i & 1, false);
        send_alone(f, SENDS);
        if (i & 2)
            store_fixture_kill(f);
        else
            store_fixture_close(f);
        store_fixture_open(f);
        expect_all(f, 1 + SENDS / QUEUES);
        store_fixture_free(f);
    }
}

TEST(held_entries, take_bounded_memory)
{
    struct store_fixture *f = start(false, false);
    for (int i = 0; i < ENTRY_HOLD_BYTES / QUEUE_ENTRY_BYTES; i++) {
        send_alone(f, 2);
        EXPECT(f->store->queues.files.tail_bytes < ENTRY_HOLD_BYTES);
    }
    store_fixture_free(f);
}

static void pass_two_minutes(struct store_fixture *f)
{
    for (int i = 0; i < 120; i++) {
        fake_tasks_advance(&f->tasks, 1000);
        fake_tasks_settle(&f->tasks);
    }
}

TEST(held_entries, that_cannot_be_written_stay_readable_and_keep_the_checkpoint)
{
    struct store_fixture *f = start(false, false);
    send_alone(f, SENDS);
    int64_t checkpoint = f->store->checkpoint.resume_offset;
    sim_fs_fail(f->disk, SIM_WRITE, 1, true, ERR_DISK_FULL);
    pass_two_minutes(f);
    EXPECT_EQ(f->store->mode, STORE_FULL);
    EXPECT_EQ(f->store->checkpoint.resume_offset, checkpoint);
    expect_all(f, 1 + SENDS / QUEUES);
    sim_fs_heal(f->disk);
    pass_two_minutes(f);
    EXPECT_EQ(f->store->mode, STORE_WRITABLE);
    EXPECT_EQ(f->store->checkpoint.resume_offset, f->store->visible);
    store_fixture_cut_power(f);
    store_fixture_open(f);
    expect_all(f, 1 + SENDS / QUEUES);
    store_fixture_free(f);
}
