/* How entries reach the queue files and the disk, and what the checkpoint then says. */
#include "store/state.h"
#include "store/trace_fixture.h"

#define QUEUES "/store/consumequeue"
#define QUEUE QUEUES "/T/0/00000000000000000000"
#define JOURNAL "/store/queue-journal/"
#define SEGMENT JOURNAL "0000000000000000000"

enum { RECORD = 120, ENTRY = 20, PAGE = 4096, BLOCK = 64 << 10, FILE_ENTRIES = 10000 };

static struct store_fixture *new_store(void)
{
    struct store_fixture *f = trace_fixture_new();
    f->options.log_file_bytes = 1 << 20;
    f->options.queue_file_entries = FILE_ENTRIES;
    store_fixture_listen(f);
    return f;
}

static struct store_fixture *with_messages(int count)
{
    struct store_fixture *f = new_store();
    store_fixture_open(f);
    store_fixture_append_sized(f, "T", count, RECORD);
    return f;
}

static struct checkpoint read_checkpoint(struct store_fixture *f)
{
    struct checkpoint checkpoint;
    checkpoint_decode(sim_fs_peek(f->disk, "/store/checkpoint"), &checkpoint);
    return checkpoint;
}

static struct trace_sum writes_for(struct store_fixture *f, int count)
{
    trace_clear();
    store_fixture_append_sized(f, "T", count, RECORD);
    EXPECT_EQ(trace_sum(TRACE_READ, QUEUE).count, 0);
    return trace_sum(TRACE_WRITE, QUEUE);
}

TEST(queue_sync, a_busy_queue_writes_only_its_new_entries_and_an_idle_one_whole_pages)
{
    struct store_fixture *f = with_messages(1);
    EXPECT_EQ(writes_for(f, 1).bytes, ENTRY);
    store_fixture_pass(f, 100, 100);
    EXPECT_EQ(writes_for(f, 1).bytes, PAGE);
    EXPECT_EQ(writes_for(f, PAGE / ENTRY).bytes, 2 * PAGE);
    EXPECT_EQ(writes_for(f, 1).bytes, ENTRY);
    store_fixture_free(f);
}

TEST(queue_sync, a_long_queue_gets_each_further_block_as_a_whole)
{
    struct store_fixture *f = with_messages(BLOCK / ENTRY);
    EXPECT_EQ(writes_for(f, 1).largest_bytes, BLOCK);
    EXPECT_EQ(writes_for(f, 1).bytes, ENTRY);
    store_fixture_free(f);
}

TEST(queue_sync, after_a_start_a_queue_learns_its_last_page_with_its_second_write)
{
    struct store_fixture *f = with_messages(5);
    store_fixture_close(f);
    store_fixture_open(f);
    for (int i = 0; i < 2; i++)
        store_fixture_append_sized(f, "T", 1, RECORD);
    EXPECT_EQ(writes_for(f, 1).bytes, ENTRY);
    store_fixture_free(f);
}

TEST(queue_sync, a_queue_does_not_keep_the_buffers_of_a_burst)
{
    struct store_fixture *f = with_messages(BLOCK / ENTRY + 100);
    const struct consume_queue *q = queues_find(&f->store->queues, SLICE("T"), 0);
    EXPECT_EQ(q->pending.cap, 0);
    EXPECT_EQ(q->last_page.cap, PAGE);
    store_fixture_free(f);
}

TEST(queue_sync, few_queues_are_synced_file_by_file)
{
    struct store_fixture *f = with_messages(1);
    store_fixture_pass(f, 1000, 500);
    EXPECT_EQ(trace_sum(TRACE_SYNC, QUEUE).count, 1);
    EXPECT_EQ(trace_sum(TRACE_SYNC_ALL, "").count, 0);
    store_fixture_free(f);
}

TEST(queue_sync, a_failed_sync_rewrites_exactly_the_entries_since_the_last_one)
{
    struct store_fixture *f = with_messages(5);
    store_fixture_pass(f, 1000, 500);
    store_fixture_append_sized(f, "T", 1, RECORD);
    store_fixture_append_sized(f, "T", 2, RECORD);
    store_fixture_pass(f, 500, 500);
    sim_fs_fail(f->disk, SIM_SYNC, 1, false, ERR_IO);
    trace_clear();
    store_fixture_pass(f, 500, 500);
    EXPECT_EQ(trace_sum(TRACE_WRITE, QUEUE).last_at, 5 * ENTRY);
    EXPECT_EQ(trace_sum(TRACE_WRITE, QUEUE).bytes, 3 * ENTRY);
    EXPECT_EQ(read_checkpoint(f).resume_offset, 8 * RECORD);
    store_fixture_free(f);
}

TEST(queue_sync, a_topic_that_is_deleted_during_the_sync_does_not_fail_it)
{
    struct store_fixture *f = with_messages(1);
    store_fixture_pass(f, 500, 500);
    fake_tasks_advance(&f->tasks, 500);
    store_delete_topic(f->store, SLICE("T"));
    fake_tasks_settle(&f->tasks);
    EXPECT_EQ(store_fixture_count_said(f, "store.queues_not_synced"), 0);
    EXPECT_EQ(read_checkpoint(f).resume_offset, RECORD);
    store_fixture_free(f);
}

TEST(queue_sync, without_failover_the_checkpoint_does_not_wait_for_the_list_of_deletions)
{
    struct store_fixture *f = with_messages(1);
    store_delete_topic(f->store, SLICE("T"));
    sim_fs_fail(f->disk, SIM_NAME, 1, true, ERR_IO);
    store_fixture_pass(f, 1000, 500);
    EXPECT(!store_fixture_exists(f, "/store/topics-deleted"));
    EXPECT_EQ(read_checkpoint(f).resume_offset, RECORD);
    store_fixture_free(f);
}

TEST(queue_sync, the_checkpoint_covers_no_record_that_is_not_synced)
{
    struct store_fixture *f = with_messages(1);
    int64_t synced_ms = f->tasks.wall_ms;
    store_fixture_pass(f, 900, 100);
    store_fixture_append_sized(f, "T", 1, RECORD);
    store_fixture_pass(f, 100, 100);
    struct checkpoint checkpoint = read_checkpoint(f);
    EXPECT_EQ(checkpoint.resume_offset, RECORD);
    EXPECT_EQ(checkpoint.queues_ms, synced_ms);
    EXPECT_EQ(checkpoint.counted_at, 2 * RECORD);
    store_fixture_free(f);
}

/* --- With the queue journal --- */

enum { CYCLE_MS = 10000 };

/* The first message turns the journal on, so the second is in a tail. */
static struct store_fixture *with_journal(int32_t least_pages)
{
    struct store_fixture *f = new_store();
    f->options.journal_queues = 1;
    f->options.queue_least = (struct flush_least){least_pages, CYCLE_MS};
    store_fixture_open(f);
    store_fixture_append_sized(f, "First", 1, RECORD);
    store_fixture_append_sized(f, "T", 1, RECORD);
    return f;
}

TEST(queue_sync, only_the_first_mark_of_a_journal_does_not_wait_for_enough_pages)
{
    struct store_fixture *f = with_journal(100);
    trace_clear();
    store_fixture_pass(f, 1000, 500);
    EXPECT_EQ(trace_sum(TRACE_SYNC, JOURNAL).count, 1);
    store_fixture_append_sized(f, "T", 1, RECORD);
    store_fixture_pass(f, 5000, 500);
    EXPECT_EQ(trace_sum(TRACE_SYNC, JOURNAL).count, 1);
    store_fixture_free(f);
}

TEST(queue_sync, a_cycle_creates_queue_files_in_full_size_and_syncs_their_names)
{
    struct store_fixture *f = with_journal(0);
    store_fixture_pass(f, 2000, 500);
    EXPECT(!store_fixture_exists(f, QUEUE));
    trace_clear();
    store_fixture_pass(f, CYCLE_MS + 2000, 500);
    EXPECT_EQ(sim_fs_peek(f->disk, QUEUE).n, FILE_ENTRIES * ENTRY);
    EXPECT_EQ(trace_sum(TRACE_SYNC_FOLDER, QUEUES "/T/0").count, 1);
    /* A mark in the new segment relies on the end of the old one. */
    EXPECT_EQ(trace_sum(TRACE_SYNC, SEGMENT "1").count, 1);
    store_fixture_free(f);
}

TEST(queue_sync, a_replay_reads_a_short_segment_at_once_and_leaves_the_checkpoint_of_the_files)
{
    struct store_fixture *f = with_journal(0);
    for (int i = 0; i < 5; i++)
        store_fixture_append_sized(f, "T", 1, RECORD);
    store_fixture_pass(f, 2000, 500);
    store_fixture_kill(f);
    trace_clear();
    store_fixture_open(f);
    EXPECT(trace_sum(TRACE_READ, SEGMENT "1").count <= 2);
    /* Cleaning deletes log files up to this offset (S29). */
    EXPECT_EQ(f->store->checkpoint.resume_offset, read_checkpoint(f).resume_offset);
    EXPECT_EQ(store_fixture_max(f, "T", 0), 6);
    store_fixture_free(f);
}
