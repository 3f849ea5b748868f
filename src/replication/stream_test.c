/* stream_test.c: what the classic stream and the stream with epochs have in common. */
#include "replication/stream_fixture.h"

#include "replication/throttle.h"

#include <stdio.h>

/* Runs the body once for each stream, with a fresh fixture. */
#define STREAM_TEST(sentence)                                                                      \
    static void sentence(struct stream_fixture *f);                                                \
    TEST(stream, sentence)                                                                         \
    {                                                                                              \
        run_on_both_streams(sentence, 1);                                                          \
    }                                                                                              \
    static void sentence(struct stream_fixture *f)

static void run_on_both_streams(void (*body)(struct stream_fixture *f), uint64_t seed)
{
    for (enum store_replication mode = STORE_CLASSIC; mode <= STORE_FAILOVER; mode++) {
        struct stream_fixture *f = stream_fixture_new(mode, seed);
        body(f);
        stream_fixture_free(f);
    }
}

STREAM_TEST(an_empty_follower_copies_every_file_and_then_confirms_new_appends)
{
    node_append(&f->leader, 300);
    stream_fixture_connect(f);
    EXPECT(f->follower.is_streaming);
    node_append(&f->leader, 100);
    sim_run_for(f->sim, SETTLE_MS);
    int64_t end = store_log_max(f->leader.store);
    stream_fixture_expect_copy(f);
    EXPECT_EQ(f->leader.acknowledged, 400);
    EXPECT_EQ(node_link(&f->leader)->offset, end);
    EXPECT_EQ(store_log_visible(f->follower.store), end);
    EXPECT_EQ(receiver_leader_offset(f->follower.receiver), end);
    EXPECT_EQ(f->leader.counters.sent_bytes, end);
    EXPECT_EQ(f->follower.counters.received_bytes, end);
}

STREAM_TEST(an_empty_follower_begins_at_the_first_file_that_is_left)
{
    node_append(&f->leader, 200);
    node_delete_old_files(&f->leader);
    stream_fixture_connect(f);
    EXPECT(store_log_min(f->follower.store) > 0);
    stream_fixture_expect_copy(f);
}

STREAM_TEST(a_restarted_follower_resumes_at_its_last_record_when_both_logs_are_cold)
{
    node_append(&f->leader, 100);
    stream_fixture_connect(f);
    int64_t resume_at = store_last_record(f->follower.store);
    node_reopen(&f->follower, true);
    node_append(&f->leader, 200);
    sim_run_for(f->sim, SETTLE_MS);
    sim_fs_evict(f->leader.disk, "/store/commitlog");
    sim_fs_evict(f->follower.disk, "/store/commitlog");
    f->leader.counters.sent_bytes = 0;
    stream_fixture_connect(f);
    stream_fixture_expect_copy(f);
    EXPECT_EQ(f->leader.counters.sent_bytes, store_log_max(f->leader.store) - resume_at);
}

STREAM_TEST(a_follower_whose_records_have_all_expired_continues_where_its_log_ends)
{
    node_append(&f->leader, 200);
    stream_fixture_connect(f);
    node_truncate(&f->follower, 2 * FILE_BYTES);
    node_delete_old_files(&f->follower);
    EXPECT_EQ(store_log_min(f->follower.store), store_log_max(f->follower.store));
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.ended, ERR_NONE);
    EXPECT_EQ(store_log_min(f->follower.store), 2 * FILE_BYTES);
    EXPECT_EQ(store_max_offset(f->follower.store, SLICE("T"), 0), 200);
}

STREAM_TEST(a_corrupt_body_in_the_followers_last_record_does_not_keep_it_out)
{
    node_append(&f->leader, 5);
    stream_fixture_connect(f);
    sim_fs_flip(f->follower.disk, "/store/commitlog/00000000000000000000",
                store_last_record(f->follower.store) + 500, 1);
    node_start_receiver(&f->follower);
    node_append(&f->leader, 1);
    sim_run_for(f->sim, SETTLE_MS);
    EXPECT_EQ(f->follower.ended, ERR_NONE);
    EXPECT_EQ(f->leader.acknowledged, 6);
}

STREAM_TEST(frames_may_end_anywhere_in_a_record)
{
    f->leader.sender_options.batch_bytes = 37;
    node_append(&f->leader, 70);
    stream_fixture_connect(f);
    node_start_receiver(&f->follower);
    node_append(&f->leader, 5);
    sim_run_for(f->sim, SETTLE_MS);
    stream_fixture_expect_copy(f);
    EXPECT_EQ(f->leader.acknowledged, 75);
}

STREAM_TEST(h6_an_append_is_answered_only_after_the_follower_has_synced_it)
{
    stream_fixture_connect(f);
    sim_process_delay_work(f->follower.process, 2000);
    node_append(&f->leader, 3);
    sim_run_for(f->sim, 1900);
    EXPECT_EQ(store_log_max(f->follower.store), store_log_max(f->leader.store));
    EXPECT_EQ(f->leader.acknowledged, 0);
    sim_run_for(f->sim, 200);
    EXPECT_EQ(f->leader.acknowledged, 3);
    sim_process_delay_work(f->follower.process, 0);
    sim_run_for(f->sim, 2000);
    node_cut_power(&f->follower);
    stream_fixture_expect_copy(f);
}

STREAM_TEST(h6_a_follower_that_reconnects_does_not_report_unsynced_records)
{
    node_append(&f->leader, 1);
    stream_fixture_connect(f);
    sim_process_delay_work(f->follower.process, 2000);
    node_append(&f->leader, 5);
    sim_run_for(f->sim, SETTLE_MS);
    stream_fixture_connect(f);
    EXPECT(f->follower.is_streaming);
    EXPECT_EQ(f->leader.acknowledged, 1);
    sim_run_for(f->sim, 1200);
    EXPECT_EQ(f->leader.acknowledged, 6);
}

static void expect_disk_fault_confirms_nothing(struct stream_fixture *f, enum sim_op op,
                                               enum err_code code)
{
    node_append(&f->leader, 1);
    stream_fixture_connect(f);
    sim_fs_fail(f->follower.disk, op, 1, true, code);
    node_append(&f->leader, 3);
    sim_run_for(f->sim, REPLICA_TIMEOUT_MS + SETTLE_MS);
    EXPECT_EQ(f->leader.acknowledged, 1);
    EXPECT_EQ(f->leader.unacknowledged, 3);
    EXPECT(f->follower.ended == ERR_NOT_AVAILABLE || f->follower.ended == code);
    EXPECT_EQ(f->follower.counters.store_failures, 1);
    EXPECT(!node_link(&f->leader));
    stream_fixture_expect_log(f, "replication.store_failed");
}

STREAM_TEST(h7_a_full_disk_on_the_follower_confirms_nothing_and_heals)
{
    expect_disk_fault_confirms_nothing(f, SIM_WRITE, ERR_DISK_FULL);
    sim_fs_heal(f->follower.disk);
    sim_run_for(f->sim, 20000);
    stream_fixture_connect(f);
    stream_fixture_expect_copy(f);
}

STREAM_TEST(h7_a_failed_sync_on_the_follower_confirms_nothing)
{
    expect_disk_fault_confirms_nothing(f, SIM_SYNC, ERR_IO);
}

STREAM_TEST(h7_a_record_that_is_corrupt_on_the_leader_is_not_confirmed)
{
    node_append(&f->leader, 3);
    sim_run_for(f->sim, SETTLE_MS);
    sim_fs_flip(f->leader.disk, "/store/commitlog/00000000000000000000",
                store_last_record(f->leader.store) + 500, 4);
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.ended, ERR_CORRUPT);
    EXPECT_EQ(f->follower.counters.corrupt_frames, 1);
    EXPECT(f->leader.acknowledged <= 2);
    stream_fixture_expect_log(f, "replication.corrupt_frame");
}

/* The follower's store has records of its own, and no epochs. */
static void expect_own_records_are_refused(struct stream_fixture *f, int own_records)
{
    node_reopen(&f->follower, false);
    node_append(&f->follower, own_records);
    node_reopen(&f->follower, true);
    int64_t own_end = store_log_max(f->follower.store);
    node_append(&f->leader, 10);
    node_confirm_all(&f->leader);
    node_append(&f->leader, 1);
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.ended, ERR_DIVERGED);
    EXPECT(!f->follower.is_streaming);
    EXPECT_EQ(f->follower.counters.diverged, 1);
    EXPECT_EQ(store_log_max(f->follower.store), own_end);
    EXPECT_EQ(f->follower.epochs.count, 0);
    EXPECT_EQ(f->leader.acknowledged, 10);
    stream_fixture_expect_log(f, "replication.diverged");
}

STREAM_TEST(h8_a_follower_with_other_records_at_the_same_offsets_is_refused)
{
    expect_own_records_are_refused(f, 11);
    stream_fixture_expect_log(f, "differs from the leader's log");
}

STREAM_TEST(h8_a_follower_that_is_ahead_is_refused)
{
    expect_own_records_are_refused(f, 30);
    stream_fixture_expect_log(f, "is ahead");
}

STREAM_TEST(h8_a_follower_with_another_file_size_is_refused)
{
    f->follower.store_options.root = "/other";
    f->follower.store_options.log_file_bytes = 2 * FILE_BYTES;
    node_reopen(&f->follower, true);
    node_append(&f->leader, 100);
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.ended, ERR_DIVERGED);
    stream_fixture_expect_log(f, "mappedFileSizeCommitLog");
}

STREAM_TEST(h10_offsets_above_32_bits_are_kept_whole)
{
    const int64_t first = INT64_C(5) << 32;
    struct file *file;
    char path[64];
    snprintf(path, sizeof path, "/far/commitlog/%020lld", (long long)first);
    EXPECT_OK(fs_make_durable_folder(sim_fs_disk(f->leader.disk), "/far/commitlog"));
    EXPECT_OK(fs_open(sim_fs_disk(f->leader.disk), path, FILE_CREATE, &file));
    EXPECT_OK(file_set_size(file, FILE_BYTES));
    file_close(file);
    f->leader.store_options.root = "/far";
    node_reopen(&f->leader, false);
    node_append(&f->leader, 100);
    stream_fixture_connect(f);
    node_append(&f->leader, 1);
    stream_fixture_connect(f);
    stream_fixture_expect_copy(f);
    EXPECT(node_link(&f->leader)->offset > first + FILE_BYTES);
    EXPECT_EQ(f->leader.acknowledged, 101);
}

STREAM_TEST(h1_text_on_the_port_is_a_stranger_and_gets_no_byte)
{
    node_append(&f->leader, 3);
    node_start_sender(&f->leader);
    struct script *stranger = script_connect(f);
    script_send(stranger, SLICE("GET / HTTP/1.1\r\n\r\n"));
    EXPECT(stranger->closed);
    EXPECT_EQ(stranger->received.n, 0);
    EXPECT_EQ(f->leader.counters.strangers, 1);
    EXPECT_EQ(f->leader.acknowledged, 0);
    stream_fixture_expect_log(f, "replication.stranger peer=" SCRIPT_IP);
}

STREAM_TEST(h1_a_follower_that_is_not_admitted_gets_no_log)
{
    f->leader.refuses_followers = true;
    node_append(&f->leader, 3);
    stream_fixture_connect(f);
    EXPECT(f->follower.ended != ERR_NONE);
    if (f->leader.epochs.count) EXPECT_EQ(f->follower.ended, ERR_REFUSED);
    EXPECT_EQ(f->leader.counters.strangers, 1);
    EXPECT_EQ(f->leader.counters.sent_bytes, 0);
}

STREAM_TEST(idle_strangers_are_limited_and_do_not_lock_a_follower_out)
{
    node_start_sender(&f->leader);
    for (int i = 0; i < 3 * SENDER_HANDSHAKES_MAX; i++)
        script_connect(f);
    stream_fixture_connect(f);
    EXPECT(f->follower.is_streaming);
    EXPECT_EQ(f->leader.counters.strangers, 2 * SENDER_HANDSHAKES_MAX + 1);
    sim_run_for(f->sim, 2 * SILENCE_MS);
    EXPECT_EQ(f->leader.counters.strangers, 3 * SENDER_HANDSHAKES_MAX);
    EXPECT_EQ(f->follower.ended, ERR_NONE);
}

STREAM_TEST(an_idle_link_stays_up_and_caught_up)
{
    node_append(&f->leader, 1);
    stream_fixture_connect(f);
    sim_run_for(f->sim, 20 * SILENCE_MS);
    const struct replica_link *link = node_link(&f->leader);
    EXPECT_EQ(f->follower.ended, ERR_NONE);
    EXPECT(tasks_mono_ms(&f->leader.loop->tasks) - link->caught_up_ms <= HEARTBEAT_MS + 10);
}

STREAM_TEST(a_follower_that_trails_steady_writes_counts_as_caught_up)
{
    /* A round trip takes longer than the pause between appends, so no report names the end. */
    sim_tune(f->sim)->delay_min_us = sim_tune(f->sim)->delay_max_us = 15000;
    stream_fixture_connect(f);
    for (int i = 0; i < 60; i++) {
        node_append(&f->leader, 1);
        sim_run_for(f->sim, 20);
    }
    const struct replica_link *link = node_link(&f->leader);
    EXPECT(link->offset < store_log_max(f->leader.store));
    EXPECT(link->heard_ms - link->caught_up_ms < 300);
}

STREAM_TEST(both_sides_notice_silence)
{
    stream_fixture_connect(f);
    sim_partition(f->sim, LEADER_IP, FOLLOWER_IP, 10000);
    sim_run_for(f->sim, SILENCE_MS - HEARTBEAT_MS);
    EXPECT(f->follower.ended == ERR_NONE && node_link(&f->leader));
    sim_run_for(f->sim, HEARTBEAT_MS + SILENCE_MS / 4);
    EXPECT_EQ(f->follower.ended, ERR_TIMEOUT);
    EXPECT(!node_link(&f->leader));
}

STREAM_TEST(a_pause_of_both_processes_is_not_taken_for_silence)
{
    stream_fixture_connect(f);
    sim_process_freeze(f->leader.process, true);
    sim_process_freeze(f->follower.process, true);
    sim_run_for(f->sim, 10 * SILENCE_MS);
    sim_process_freeze(f->leader.process, false);
    sim_process_freeze(f->follower.process, false);
    node_append(&f->leader, 1);
    sim_run_for(f->sim, 2 * SILENCE_MS);
    EXPECT_EQ(f->follower.ended, ERR_NONE);
    EXPECT_EQ(f->leader.acknowledged, 1);
}

STREAM_TEST(a_closed_or_absent_leader_ends_the_receiver)
{
    stream_fixture_connect(f);
    node_stop(&f->leader);
    sim_run_for(f->sim, 100);
    EXPECT(f->follower.ended == ERR_CLOSED || f->follower.ended == ERR_NETWORK);
    node_start_receiver(&f->follower);
    sim_run_for(f->sim, 100);
    EXPECT_EQ(f->follower.ended, ERR_NETWORK);
    sim_partition(f->sim, LEADER_IP, FOLLOWER_IP, 10000);
    node_start_receiver(&f->follower);
    sim_run_for(f->sim, SILENCE_MS + 100);
    EXPECT_EQ(f->follower.ended, ERR_TIMEOUT);
}

static void drop_link(void *ctx)
{
    struct node *leader = ctx;
    const struct replica_link *link = node_link(leader);
    if (link->id)
        sender_drop(leader->sender, link->id);
    else
        sender_drop_link(leader->sender, link);
}

STREAM_TEST(a_dropped_link_is_closed)
{
    stream_fixture_connect(f);
    sim_call(f->leader.loop, drop_link, &f->leader);
    EXPECT(!node_link(&f->leader));
    sim_run_for(f->sim, 100);
    EXPECT(f->follower.ended != ERR_NONE);
}

STREAM_TEST(only_a_follower_that_is_far_behind_is_throttled)
{
    f->leader.sender_options.catch_up_bytes_per_second = 100000;
    node_append(&f->leader, 400);
    stream_fixture_connect(f);
    sim_run_for(f->sim, 2000 - SETTLE_MS);
    EXPECT(f->leader.counters.sent_bytes > 180000 && f->leader.counters.sent_bytes <= 200000);
    sim_run_for(f->sim, 2500);
    stream_fixture_expect_copy(f);
    node_append(&f->leader, 400);
    sim_run_for(f->sim, SETTLE_MS);
    stream_fixture_expect_copy(f);
}

TEST(throttle, the_gap_shrinks_at_the_rate_however_fast_the_log_grows)
{
    struct throttle throttle = throttle_start(1000, 5000, 0);
    int64_t backlog = 5000;
    for (int64_t now_ms = 10; now_ms <= 5000; now_ms += 10) {
        backlog = throttle_held_bytes(&throttle, backlog + 100, now_ms);
        EXPECT_EQ(backlog, 5000 - now_ms);
    }
}

TEST(throttle, a_stalled_follower_saves_up_one_second_at_most)
{
    struct throttle throttle = throttle_start(1000, 50000, 0);
    for (int64_t now_ms = 1000; now_ms <= 20000; now_ms += 1000)
        EXPECT_EQ(throttle_held_bytes(&throttle, 50000, now_ms), 49000);
}

/* The follower's records that the leader has acknowledged survive every fault. */
static void run_random_faults(struct stream_fixture *f)
{
    struct random *random = sim_random(f->sim);
    f->leader.sender_options.batch_bytes = 100 + random_below(random, 40000);
    node_start_sender(&f->leader);
    for (int step = 0; step < 60; step++) {
        if (!f->follower.receiver) node_start_receiver(&f->follower);
        node_append(&f->leader, (int)random_below(random, 12));
        sim_run_for(f->sim, random_below(random, 12));
        uint32_t fault = random_below(random, 12);
        if (fault == 0) sim_cut_one(f->sim);
        if (fault == 1) node_cut_power(&f->follower);
        if (fault == 2) node_start_sender(&f->leader);
        if (fault == 3) node_stop(&f->follower);
        if (fault == 4 && f->leader.epochs.count) sim_flip_next_write(f->sim, STREAM_PORT);
        int64_t confirmed = store_log_confirmed(f->leader.store);
        /* A classic slave with an empty log reports 0 or 1, and that confirms no record. */
        EXPECT(confirmed <= 1 || confirmed <= store_log_durable(f->follower.store));
    }
    sim_flip_next_write(f->sim, 0);
    stream_fixture_connect(f);
    stream_fixture_expect_copy(f);
    EXPECT_EQ(f->follower.counters.diverged + f->leader.counters.impossible_reports, 0);
}

TEST(stream, nothing_confirmed_is_lost_under_random_faults)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        printf("seed %d\n", (int)seed);
        run_on_both_streams(run_random_faults, seed);
    }
}
