/* The queue journal. The models in fault_test.c and replica_model_test.c also run with it. */
#include "store/store_fixture.h"

#include "store/queue/queue_tail.h"
#include "store/state.h"

#include <stdio.h>

enum { QUEUES = 8, CYCLE_SECONDS = 60, RECORD_QUEUE_OFFSET_END = 27 };

#define LOG_FILE "/store/commitlog/00000000000000000000"
#define QUEUE_FILE "/store/consumequeue/T/0/00000000000000000000"
#define FIRST_SEGMENT "/store/queue-journal/00000000000000000001"
#define REPLAYED "store.queue_journal_replayed"

static void pass_seconds(struct store_fixture *f, int seconds)
{
    for (int i = 0; i < seconds; i++) {
        fake_tasks_advance(&f->tasks, 1000);
        fake_tasks_settle(&f->tasks);
    }
}

static const char *body_of(int32_t queue, int64_t offset)
{
    static char text[48];
    snprintf(text, sizeof text, "%d@%lld", queue, (long long)offset);
    return text;
}

static void send_rounds(struct store_fixture *f, int rounds)
{
    for (int i = 0; i < rounds; i++) {
        for (int32_t q = 0; q < QUEUES; q++)
            store_fixture_append(f, "T", q, body_of(q, store_fixture_max(f, "T", q)));
        fake_tasks_settle(&f->tasks);
    }
}

static void expect_rounds(struct store_fixture *f, int rounds)
{
    for (int32_t q = 0; q < QUEUES; q++) {
        EXPECT_EQ(store_fixture_min(f, "T", q), 0);
        EXPECT_EQ(store_fixture_max(f, "T", q), rounds);
        for (int i = 0; i < rounds; i++)
            store_fixture_expect(f, "T", q, i, body_of(q, i));
    }
}

static bool has_said(struct store_fixture *f, const char *text)
{
    return store_fixture_count_said(f, text) > 0;
}

static bool exists(struct store_fixture *f, const char *path)
{
    bool found;
    EXPECT_OK(store_file_exists(sim_fs_disk(f->disk), path, &found));
    return found;
}

static int entries_in_first_file(struct store_fixture *f)
{
    struct slice bytes = sim_fs_peek(f->disk, QUEUE_FILE);
    int count = 0;
    for (; bytes.n && queue_entry_get(bytes.p, 0).size; count++)
        bytes = slice_skip(bytes, QUEUE_ENTRY_BYTES);
    return count;
}

/* The first round reaches the threshold, and is in the files. Four more are in the journal. */
static struct store_fixture *with_five_rounds(uint64_t seed)
{
    struct store_fixture *f = store_fixture_new(seed);
    f->options.journal_queues = QUEUES;
    f->options.queue_least.thorough_ms = CYCLE_SECONDS * 1000;
    f->options.log_file_bytes = 1 << 20;
    store_fixture_open(f);
    store_fixture_listen(f);
    send_rounds(f, 5);
    pass_seconds(f, 3);
    return f;
}

TEST(journal, a_bad_sector_in_it_loses_no_entry)
{
    struct store_fixture *f = with_five_rounds(1);
    store_fixture_kill(f);
    sim_fs_add_bad_sector(f->disk, FIRST_SEGMENT, 0);
    store_fixture_open(f);
    send_rounds(f, 1);
    expect_rounds(f, 6);
    store_fixture_free(f);
}

TEST(journal, an_iteration_makes_two_writes_however_many_queues_it_touches)
{
    struct store_fixture *f = with_five_rounds(1);
    uint64_t writes = sim_fs_calls(f->disk, SIM_WRITE), opens = sim_fs_calls(f->disk, SIM_OPEN);
    int arrivals = f->arrivals;
    send_rounds(f, 1);
    EXPECT_EQ(sim_fs_calls(f->disk, SIM_WRITE) - writes, 2);
    EXPECT_EQ(sim_fs_calls(f->disk, SIM_OPEN) - opens, 0);
    EXPECT_EQ(f->arrivals - arrivals, QUEUES);
    EXPECT_EQ(entries_in_first_file(f), 1);
    expect_rounds(f, 6);
    store_fixture_free(f);
}

/* A queue outside the store holds the bulk, which would else need 27 million messages. */
TEST(journal, entries_go_to_their_files_at_once_when_the_tails_have_512_mib)
{
    struct store_fixture *f = with_five_rounds(1);
    struct queue_files *files = &f->store->queues.files;
    struct consume_queue bulk = {.files = files, .kind = QUEUE_OF_SINGLES};
    while (files->tail_bytes + QUEUE_ENTRY_BYTES < 512 << 20)
        queue_tail_add(&bulk, &(struct queue_entry){.size = 1});
    for (int offset = 5; offset < 7; offset++) {
        store_fixture_append(f, "T", 0, body_of(0, offset));
        fake_tasks_turn(&f->tasks);
        EXPECT_EQ(entries_in_first_file(f), offset == 5 ? 1 : 7);
    }
    queue_tail_cut(&bulk, 0);
    store_fixture_kill(f);
    store_fixture_open(f);
    for (int offset = 0; offset < 7; offset++)
        store_fixture_expect(f, "T", 0, offset, body_of(0, offset));
    store_fixture_free(f);
}

TEST(journal, a_deferred_close_makes_the_tails_durable_at_any_point_of_a_cycle)
{
    for (int seconds = 0; seconds <= CYCLE_SECONDS; seconds++) {
        struct store_fixture *f = with_five_rounds(1 + (uint64_t)seconds);
        pass_seconds(f, seconds);
        send_rounds(f, 1);
        fake_tasks_advance(&f->tasks, 1000); /* Starts jobs, which the close must wait for. */
        int64_t end = store_log_max(f->store);
        store_defer_last_sync(f->store);
        store_fixture_close(f);
        sim_fs_cut_power(f->disk);
        sim_fs_restart(f->disk);
        EXPECT(!exists(f, "/store/abort") && !exists(f, "/store/" QUEUE_JOURNAL));
        EXPECT_EQ(entries_in_first_file(f), 6);
        store_fixture_open(f);
        EXPECT_EQ(f->store->checkpoint.resume_offset, end);
        expect_rounds(f, 6);
        store_fixture_free(f);
    }
}

TEST(journal, is_not_used_below_the_threshold)
{
    struct store_fixture *f = store_fixture_new(1);
    f->options.journal_queues = QUEUES + 1;
    store_fixture_open(f);
    send_rounds(f, 3);
    EXPECT_EQ(entries_in_first_file(f), 3);
    EXPECT(!exists(f, "/store/" QUEUE_JOURNAL));
    store_fixture_free(f);
}

TEST(journal, a_cycle_empties_the_tails_moves_the_checkpoint_and_leaves_no_timer)
{
    struct store_fixture *f = with_five_rounds(1);
    EXPECT(f->store->checkpoint.resume_offset < store_log_max(f->store));
    pass_seconds(f, CYCLE_SECONDS);
    EXPECT_EQ(entries_in_first_file(f), 5);
    EXPECT_EQ(f->store->queues.files.tail_bytes, 0);
    EXPECT_EQ(f->store->checkpoint.resume_offset, store_log_max(f->store));
    EXPECT(!exists(f, FIRST_SEGMENT));
    EXPECT_EQ(fake_tasks_timers(&f->tasks), 0);
    send_rounds(f, 2);
    expect_rounds(f, 7);
    store_fixture_free(f);
}

TEST(journal, long_tails_begin_a_cycle_early_and_fill_several_files)
{
    struct store_fixture *f = with_five_rounds(1);
    for (int i = 0; i < 5; i++) {
        send_rounds(f, 50);
        pass_seconds(f, 2);
        EXPECT(f->store->queues.files.tail_bytes < QUEUES * 2048);
    }
    EXPECT_EQ(entries_in_first_file(f), 100);
    store_fixture_kill(f);
    store_fixture_open(f);
    EXPECT(!has_said(f, REPLAYED));
    expect_rounds(f, 255);
    store_fixture_free(f);
}

/* No time passes. Returns the most bytes that the tails have held. */
static size_t send_burst(struct store_fixture *f, int rounds)
{
    size_t most = 0;
    for (int i = 1; i <= rounds; i++) {
        for (int32_t q = 0; q < QUEUES; q++)
            store_fixture_append(f, "T", q, "x");
        if (i % 100 == 0) fake_tasks_settle(&f->tasks);
        if (most < f->store->queues.files.tail_bytes) most = f->store->queues.files.tail_bytes;
    }
    return most;
}

TEST(journal, a_burst_ends_its_cycles_without_the_timer_unless_a_sync_has_failed)
{
    enum { ROUNDS = 16000, TAIL_BYTES = 2100 << 10 }; /* The rounds have 2,500 KiB of entries. */
    struct store_fixture *f = store_fixture_new(1);
    f->options.journal_queues = QUEUES;
    f->options.log_file_bytes = 64 << 20;
    f->options.queue_file_entries = 2 * ROUNDS;
    store_fixture_open(f);
    EXPECT(send_burst(f, ROUNDS) < TAIL_BYTES);
    uint64_t syncs = sim_fs_calls(f->disk, SIM_SYNC);
    sim_fs_fail(f->disk, SIM_SYNC, 1, true, ERR_IO);
    EXPECT(send_burst(f, ROUNDS) > TAIL_BYTES);
    EXPECT_EQ(sim_fs_calls(f->disk, SIM_SYNC) - syncs, 2); /* One job, which tries twice. */
    store_fixture_kill(f);
    store_fixture_open(f);
    for (int32_t q = 0; q < QUEUES; q++) {
        EXPECT_EQ(store_fixture_max(f, "T", q), 2 * ROUNDS);
        for (int i = 0; i < 2 * ROUNDS; i += 97)
            store_fixture_expect(f, "T", q, i, "x");
    }
    store_fixture_free(f);
}

enum { SLOW_SYNC_ROUNDS = 16000 }; /* They have 2,500 KiB of entries. */

/* Opens the store and sends, while the sync that ends the first cycle does not return. Stops when a
 * job is about to write tails meanwhile, and returns the rounds that were sent. */
static int send_during_slow_sync(struct store_fixture *f, bool syncs_log)
{
    bool is_syncing = false;
    f->options.journal_queues = QUEUES;
    f->options.log_file_bytes = 64 << 20;
    f->options.queue_file_entries = 4096;
    f->options.sync_flush = syncs_log;
    store_fixture_open(f);
    for (int rounds = 1; rounds <= SLOW_SYNC_ROUNDS; rounds++) {
        for (int32_t q = 0; q < QUEUES; q++)
            store_fixture_append(f, "T", q, "x");
        if (rounds % 100) continue;
        fake_tasks_turn(&f->tasks);
        for (struct work *work; (work = fake_tasks_take_work(&f->tasks));) {
            if (work == &f->store->queue_sync.work)
                is_syncing = true;
            else
                work->done(work);
            if (is_syncing && f->store->journal.is_working) return rounds;
        }
    }
    EXPECT(is_syncing);
    return SLOW_SYNC_ROUNDS;
}

static void end_slow_sync(struct store_fixture *f)
{
    f->store->queue_sync.work.done(&f->store->queue_sync.work);
}

TEST(journal, long_tails_are_written_during_a_slow_sync_and_outlive_a_stop_or_power_cut)
{
    for (int cuts_power = 0; cuts_power < 2; cuts_power++) {
        struct store_fixture *f = store_fixture_new(1);
        int rounds = send_during_slow_sync(f, true);
        EXPECT(rounds < SLOW_SYNC_ROUNDS);
        if (cuts_power) {
            fake_tasks_settle(&f->tasks);
            EXPECT(f->store->queues.files.tail_bytes < 2 << 20);
            end_slow_sync(f);
            store_fixture_cut_power(f);
        } else {
            end_slow_sync(f);
            store_fixture_close(f);
        }
        store_fixture_open(f);
        for (int32_t q = 0; q < QUEUES; q++) {
            EXPECT_EQ(store_fixture_max(f, "T", q), rounds);
            for (int i = 0; i < rounds; i += 97)
                store_fixture_expect(f, "T", q, i, "x");
        }
        store_fixture_free(f);
    }
}

TEST(journal, tails_of_records_that_are_not_synced_are_not_written_early)
{
    struct store_fixture *f = store_fixture_new(1);
    EXPECT_EQ(send_during_slow_sync(f, false), SLOW_SYNC_ROUNDS);
    end_slow_sync(f);
    store_fixture_free(f);
}

TEST(journal, a_clean_shutdown_leaves_whole_queue_files_and_no_journal)
{
    struct store_fixture *f = with_five_rounds(1);
    store_fixture_close(f);
    EXPECT_EQ(entries_in_first_file(f), 5);
    EXPECT(!exists(f, "/store/" QUEUE_JOURNAL) && !exists(f, "/store/abort"));
    store_fixture_cut_power(f);
    f->options.journal_queues = 0;
    store_fixture_open(f);
    expect_rounds(f, 5);
    store_fixture_free(f);
}

TEST(journal, a_start_after_a_kill_touches_no_queue_file_also_several_times_in_a_row)
{
    struct store_fixture *f = with_five_rounds(1);
    for (int kills = 1; kills <= 3; kills++) {
        send_rounds(f, 1);
        store_fixture_kill(f);
        int in_file = entries_in_first_file(f);
        uint64_t resizes = sim_fs_calls(f->disk, SIM_SPACE);
        store_fixture_open(f);
        EXPECT(sim_fs_calls(f->disk, SIM_SPACE) - resizes < QUEUES);
        EXPECT_EQ(entries_in_first_file(f), in_file);
        EXPECT(!has_said(f, REPLAYED));
        expect_rounds(f, 5 + kills);
    }
    store_fixture_free(f);
}

/* As a Java broker or an earlier release opens the store. */
TEST(journal, without_it_a_start_rebuilds_the_same_entries)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct store_fixture *f = with_five_rounds(seed);
        pass_seconds(f, seed % 2 ? CYCLE_SECONDS : 0);
        send_rounds(f, 2);
        pass_seconds(f, 3);
        store_fixture_cut_power(f);
        EXPECT_OK(fs_remove_tree(sim_fs_disk(f->disk), "/store/" QUEUE_JOURNAL));
        store_fixture_open(f);
        expect_rounds(f, 7);
        store_fixture_free(f);
    }
}

TEST(journal, any_corrupt_byte_in_it_loses_nothing)
{
    for (int64_t at = 0, bytes = 1; at < bytes; at += 13) {
        struct store_fixture *f = with_five_rounds(1);
        store_fixture_kill(f);
        bytes = (int64_t)sim_fs_peek(f->disk, FIRST_SEGMENT).n;
        EXPECT(bytes > 1000);
        if (at < bytes) sim_fs_flip(f->disk, FIRST_SEGMENT, at, 4);
        store_fixture_open(f);
        expect_rounds(f, 5);
        store_fixture_free(f);
    }
}

/* The Java broker changes the times in the checkpoint whenever it writes to the queues. */
TEST(journal, is_deleted_unread_when_another_broker_has_changed_the_checkpoint)
{
    struct store_fixture *f = with_five_rounds(1);
    store_fixture_kill(f);
    struct checkpoint other = {.log_ms = 1, .queues_ms = 1, .resume_offset = -1};
    EXPECT_OK(flush_checkpoint(sim_fs_disk(f->disk), "/store/checkpoint", &other));
    store_fixture_open(f);
    EXPECT(!has_said(f, REPLAYED));
    EXPECT_EQ(entries_in_first_file(f), 5);
    expect_rounds(f, 5);
    store_fixture_free(f);
}

/* No later record of the queue could speak against the offset. */
TEST(journal, a_corrupt_queue_offset_in_the_last_record_does_not_move_its_queue)
{
    for (int is_replayed = 0; is_replayed < 2; is_replayed++) {
        struct store_fixture *f = with_five_rounds(1);
        struct appended last = store_fixture_append(f, "T", 0, "last");
        fake_tasks_settle(&f->tasks);
        store_fixture_kill(f);
        sim_fs_flip(f->disk, LOG_FILE, last.log_offset + RECORD_QUEUE_OFFSET_END, 64);
        f->options.journal_queues = is_replayed ? 0 : QUEUES;
        store_fixture_open(f);
        EXPECT_EQ(has_said(f, REPLAYED), is_replayed);
        EXPECT_EQ(store_fixture_max(f, "T", 0), 6);
        store_fixture_free(f);
    }
}

static void expect_zeros_to_be_damage(bool is_voided)
{
    static const uint8_t zeros[1024];
    struct store_fixture *f = with_five_rounds(1);
    struct file *log;
    store_fixture_append(f, "Other", 0, "x");
    pass_seconds(f, 3);
    if (is_voided) store_delete_topic(f->store, SLICE("Other"));
    int64_t end = store_log_max(f->store);
    store_fixture_kill(f);
    EXPECT_OK(fs_open(sim_fs_disk(f->disk), LOG_FILE, FILE_WRITE, &log));
    EXPECT_OK(file_write_at(log, 2048, zeros, sizeof zeros));
    file_close(log);
    f->options.sync_flush = true;
    store_fixture_open(f);
    EXPECT_EQ(store_log_max(f->store), end);
    for (int32_t q = 0; q < QUEUES; q++)
        store_fixture_expect(f, "T", q, 4, body_of(q, 4));
    store_fixture_free(f);
}

TEST(journal, zeros_in_the_log_before_its_last_mark_are_damage_and_not_the_end)
{
    expect_zeros_to_be_damage(false);
    expect_zeros_to_be_damage(true);
}

TEST(journal, queues_that_an_operator_deleted_after_a_kill_are_rebuilt)
{
    struct store_fixture *f = with_five_rounds(1);
    store_fixture_append(f, "Idle", 0, "old");
    pass_seconds(f, CYCLE_SECONDS + 3);
    send_rounds(f, 1);
    store_fixture_kill(f);
    EXPECT_OK(fs_remove_tree(sim_fs_disk(f->disk), "/store/consumequeue"));
    store_fixture_open(f);
    EXPECT(exists(f, QUEUE_FILE)); /* The start has rebuilt it, and not a reader. */
    expect_rounds(f, 6);
    store_fixture_expect(f, "Idle", 0, 0, "old");
    store_fixture_free(f);
}

TEST(journal, a_reader_repairs_a_queue_file_that_the_start_did_not_check)
{
    struct store_fixture *f = with_five_rounds(1);
    pass_seconds(f, CYCLE_SECONDS);
    send_rounds(f, 2);
    store_fixture_kill(f);
    sim_fs_flip(f->disk, QUEUE_FILE, 4 * QUEUE_ENTRY_BYTES + 2, 0x40);
    store_fixture_open(f);
    expect_rounds(f, 7);
    store_fixture_expect_said(f, "store.queue_mended topic=\"T\" queue=0");
    store_fixture_free(f);
}

TEST(journal, a_topic_that_is_deleted_during_its_write_back_stays_deleted)
{
    for (int has_run = 0; has_run < 2; has_run++) {
        struct store_fixture *f = with_five_rounds(1);
        fake_tasks_advance(&f->tasks, CYCLE_SECONDS * 1000);
        EXPECT_EQ(f->store->journal.write_back.count, QUEUES);
        if (has_run) fake_tasks_run_ahead(&f->tasks);
        store_delete_topic(f->store, SLICE("T"));
        fake_tasks_settle(&f->tasks);
        EXPECT(!exists(f, "/store/consumequeue/T"));
        send_rounds(f, 2);
        pass_seconds(f, has_run ? 3 : 0);
        store_fixture_kill(f);
        store_fixture_open(f);
        EXPECT_EQ(has_said(f, REPLAYED), !has_run);
        expect_rounds(f, 2);
        store_fixture_free(f);
    }
}

TEST(journal, a_deletion_survives_a_kill_before_the_list_of_deleted_topics_is_saved)
{
    struct store_fixture *f = with_five_rounds(1);
    store_delete_topic(f->store, SLICE("T"));
    store_fixture_kill(f);
    store_fixture_open(f);
    expect_rounds(f, 0);
    store_fixture_free(f);
}

/* A Java broker would otherwise fill it with the records of the deleted topic. */
TEST(journal, the_first_entry_of_a_topic_that_is_created_again_goes_to_its_file)
{
    struct store_fixture *f = with_five_rounds(1);
    store_delete_topic(f->store, SLICE("T"));
    send_rounds(f, 3);
    EXPECT_EQ(entries_in_first_file(f), 1);
    expect_rounds(f, 3);
    store_fixture_free(f);
}

TEST(journal, cleaning_on_request_waits_for_a_cycle)
{
    struct store_fixture *f = store_fixture_new(1);
    f->options.journal_queues = 1;
    f->options.queue_least.thorough_ms = CYCLE_SECONDS * 1000;
    f->options.log_file_bytes = 4096;
    f->options.clean = (struct clean_options){.interval_ms = 1000000,
                                              .batch = 10,
                                              .used_percent = 75,
                                              .force_percent = 85,
                                              .full_percent = 90};
    store_fixture_open(f);
    send_rounds(f, 10);
    pass_seconds(f, 3);
    EXPECT_EQ(store_log_min(f->store), 0);
    store_clean_now(f->store);
    pass_seconds(f, 5);
    EXPECT(store_log_min(f->store) > 0);
    store_fixture_free(f);
}

TEST(journal, tails_that_find_no_room_stay_readable_and_are_written_later)
{
    struct store_fixture *f = with_five_rounds(1);
    int64_t checkpoint = f->store->checkpoint.resume_offset;
    sim_fs_fail(f->disk, SIM_WRITE, 1, true, ERR_DISK_FULL);
    pass_seconds(f, CYCLE_SECONDS + 3);
    store_fixture_expect_said(f, "store.queue_journal_failed");
    store_fixture_expect_said(f, "store.queue_tails_not_written");
    EXPECT_EQ(f->store->checkpoint.resume_offset, checkpoint);
    expect_rounds(f, 5);
    sim_fs_heal(f->disk);
    pass_seconds(f, 3);
    EXPECT_EQ(f->store->checkpoint.resume_offset, store_log_max(f->store));
    store_fixture_cut_power(f);
    store_fixture_open(f);
    expect_rounds(f, 5);
    store_fixture_free(f);
}

TEST(journal, one_queue_that_cannot_be_written_stops_sends_after_another_log_file)
{
    static const char *const stray = "/store/consumequeue/U";
    static char large[16000];
    const char *why;
    struct store_fixture *f = with_five_rounds(1);
    EXPECT_OK(fs_replace_file(sim_fs_disk(f->disk), stray, SLICE("not a directory")));
    store_fixture_append(f, "U", 0, "kept");
    pass_seconds(f, CYCLE_SECONDS + 3);
    store_fixture_expect_said(f, "store.queue_tails_not_written");
    EXPECT(store_is_writable(f->store, &why));

    memset(large, 'x', sizeof large - 1);
    for (int i = 0; i < 70; i++)
        store_fixture_append(f, "Large", 0, large);
    for (int i = 0; i < 5; i++) {
        pass_seconds(f, i ? 1 : 3);
        EXPECT(!store_is_writable(f->store, &why));
    }
    EXPECT(!has_said(f, "store.writing_resumed"));

    EXPECT_OK(fs_remove(sim_fs_disk(f->disk), stray));
    pass_seconds(f, 3);
    EXPECT(store_is_writable(f->store, &why));
    store_fixture_expect(f, "U", 0, 0, "kept");
    store_fixture_free(f);
}

TEST(journal, a_start_that_is_interrupted_anywhere_is_followed_by_one_that_succeeds)
{
    for (int is_replayed = 0; is_replayed < 2; is_replayed++) {
        for (uint64_t nth = 1, is_done = 0; !is_done; nth++) {
            struct store_fixture *f = with_five_rounds(nth);
            f->options.sync_flush = f->store->options.sync_flush = true;
            store_fixture_append(f, "Unsynced", 0, "in the log alone");
            fake_tasks_turn(&f->tasks);
            store_fixture_kill(f);
            f->options.journal_queues = is_replayed ? 0 : QUEUES;
            sim_fs_fail(f->disk, SIM_CHANGES, nth, true, ERR_IO);
            err_t e = store_open(&f->options, sim_fs_disk(f->disk), &f->tasks.tasks, &f->store);
            is_done = !e;
            err_free(e);
            store_fixture_cut_power(f);
            f->options.journal_queues = QUEUES;
            store_fixture_open(f);
            expect_rounds(f, 5);
            int64_t kept = store_fixture_max(f, "Unsynced", 0);
            send_rounds(f, 1);
            store_fixture_close(f);
            store_fixture_open(f);
            EXPECT_EQ(store_fixture_max(f, "Unsynced", 0), kept);
            store_fixture_free(f);
        }
    }
}

TEST(journal, a_long_tail_wastes_at_most_an_eighth_of_its_memory)
{
    enum { LONG_BYTES = 4096 };
    struct queue_files files = {0};
    struct consume_queue q = {.files = &files, .kind = QUEUE_OF_SINGLES};
    while (q.tail.n < 100 * LONG_BYTES) {
        size_t entry_bytes = queue_tail_add(&q, &(struct queue_entry){.size = 100}).n;
        if (q.tail.n > LONG_BYTES) EXPECT(q.tail.cap <= q.tail.n + q.tail.n / 8 + entry_bytes);
    }
    buf_done(&q.tail);
}
