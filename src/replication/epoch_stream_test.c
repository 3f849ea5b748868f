/* epoch_stream_test.c: authentication, epochs, truncation and checksums of the failover stream. */
#include "replication/stream_fixture.h"

#include "replication/challenge.h"

/* Returns a connected pair that has confirmed five records in epoch 1. */
static struct stream_fixture *group_in_sync(void)
{
    struct stream_fixture *f = stream_fixture_new(STORE_FAILOVER, 1);
    node_append(&f->leader, 5);
    stream_fixture_connect(f);
    EXPECT_EQ(store_log_confirmed(f->follower.store), store_log_max(f->leader.store));
    return f;
}

static void begin_leader_epoch(struct stream_fixture *f, int32_t epoch)
{
    node_stop(&f->leader);
    node_begin_epoch(&f->leader, epoch);
    f->follower.receiver_options.epoch = epoch;
}

/* The follower leads epoch 2 for three records that nobody else gets; then epoch 3 begins. */
static void diverge_follower(struct stream_fixture *f, bool is_confirmed)
{
    node_reopen(&f->follower, false);
    node_begin_epoch(&f->follower, 2);
    node_append(&f->follower, 3);
    if (is_confirmed) node_confirm_all(&f->follower);
    node_reopen(&f->follower, true);
    begin_leader_epoch(f, 3);
    node_append(&f->leader, 10);
}

static void expect_saved_epochs(struct stream_fixture *f)
{
    struct epoch_list saved;
    EXPECT_OK(epochs_load(sim_fs_disk(f->follower.disk), EPOCHS_PATH, &saved));
    EXPECT(epochs_equal(&saved, &f->leader.epochs));
    EXPECT(epochs_equal(&f->follower.epochs, &f->leader.epochs));
    epochs_done(&saved);
}

static void expect_truncation_repairs(struct stream_fixture *f, int64_t offset)
{
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.truncate_at, offset);
    EXPECT(!epochs_equal(&f->follower.epochs, &f->leader.epochs));
    node_truncate(&f->follower, offset);
    stream_fixture_connect(f);
    stream_fixture_expect_copy(f);
    expect_saved_epochs(f);
}

TEST(epoch_stream, an_unconfirmed_tail_of_an_old_leader_is_truncated)
{
    struct stream_fixture *f = group_in_sync();
    int64_t common = store_log_max(f->leader.store);
    diverge_follower(f, false);
    expect_truncation_repairs(f, common);
    stream_fixture_free(f);
}

TEST(epoch_stream, h8_confirmed_records_are_truncated_only_with_permission)
{
    struct stream_fixture *f = group_in_sync();
    int64_t common = store_log_max(f->leader.store);
    diverge_follower(f, true);
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.ended, ERR_DIVERGED);
    EXPECT_EQ(f->leader.acknowledged, 5);
    stream_fixture_expect_log(f, "holds confirmed data");
    f->follower.receiver_options.may_drop_confirmed = true;
    expect_truncation_repairs(f, common);
    stream_fixture_free(f);
}

TEST(epoch_stream, a_follower_whose_position_was_deleted_starts_over)
{
    struct stream_fixture *f = group_in_sync();
    begin_leader_epoch(f, 2);
    node_append(&f->leader, 200);
    node_delete_old_files(&f->leader);
    expect_truncation_repairs(f, 0);
    stream_fixture_free(f);
}

TEST(epoch_stream, a_true_prefix_without_epochs_joins)
{
    struct stream_fixture *f = group_in_sync();
    node_stop(&f->follower);
    epochs_done(&f->follower.epochs);
    node_append(&f->leader, 5);
    stream_fixture_connect(f);
    stream_fixture_expect_copy(f);
    expect_saved_epochs(f);
    stream_fixture_free(f);
}

TEST(epoch_stream, h8_a_shorter_log_of_another_broker_learns_that_it_has_diverged)
{
    struct stream_fixture *f = stream_fixture_new(STORE_FAILOVER, 1);
    node_reopen(&f->follower, false);
    node_append(&f->follower, 2);
    node_reopen(&f->follower, true);
    node_start_sender(&f->leader);
    node_append(&f->leader, 5);
    node_start_receiver(&f->follower);
    sim_run_for(f->sim, SETTLE_MS);
    EXPECT_EQ(f->follower.ended, ERR_DIVERGED);
    stream_fixture_expect_log(f, "the leader has never sent offset");
    EXPECT_EQ(f->leader.acknowledged, 0);
    stream_fixture_free(f);
}

TEST(epoch_stream, h8_equal_epochs_do_not_hide_different_records)
{
    struct stream_fixture *f = group_in_sync();
    node_reopen(&f->follower, false);
    node_append(&f->follower, 2);
    node_reopen(&f->follower, true);
    node_append(&f->leader, 2);
    node_start_sender(&f->leader);
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.ended, ERR_DIVERGED);
    EXPECT_EQ(f->leader.acknowledged, 5);
    stream_fixture_free(f);
}

TEST(epoch_stream, a_leader_of_another_epoch_is_refused_on_both_sides)
{
    for (int32_t expected = 1; expected <= 3; expected += 2) {
        struct stream_fixture *f = group_in_sync();
        begin_leader_epoch(f, 2);
        f->follower.receiver_options.epoch = expected;
        node_append(&f->leader, 1);
        stream_fixture_connect(f);
        EXPECT_EQ(f->follower.ended, ERR_REFUSED);
        EXPECT_EQ(f->follower.counters.stale_epochs, 1);
        EXPECT_EQ(f->leader.counters.stale_epochs, 1);
        EXPECT_EQ(f->leader.acknowledged, 5);
        stream_fixture_expect_log(f, "replication.stale_epoch");
        stream_fixture_free(f);
    }
}

TEST(epoch_stream, a_leader_of_an_epoch_older_than_the_followers_own_is_refused)
{
    struct stream_fixture *f = group_in_sync();
    node_stop(&f->follower);
    node_begin_epoch(&f->follower, 7);
    node_append(&f->leader, 1);
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.ended, ERR_REFUSED);
    EXPECT_EQ(f->follower.counters.stale_epochs, 1);
    EXPECT_EQ(f->leader.acknowledged, 5);
    stream_fixture_free(f);
}

TEST(epoch_stream, h11_thousands_of_epochs_are_copied)
{
    struct stream_fixture *f = group_in_sync();
    node_stop(&f->leader);
    for (int32_t epoch = 2; epoch < 3000; epoch++) {
        epochs_begin(&f->leader.epochs, epoch, store_log_max(f->leader.store));
        if (epoch % 100 == 0) node_append(&f->leader, 1);
    }
    begin_leader_epoch(f, 3000);
    stream_fixture_connect(f);
    stream_fixture_expect_copy(f);
    expect_saved_epochs(f);
    stream_fixture_free(f);
}

TEST(epoch_stream, h11_nothing_is_stored_or_reported_if_the_epoch_file_cannot_be_written)
{
    struct stream_fixture *f = stream_fixture_new(STORE_FAILOVER, 1);
    sim_run_for(f->sim, SETTLE_MS);
    node_append(&f->leader, 5);
    sim_fs_fail(f->follower.disk, SIM_WRITE, 1, true, ERR_DISK_FULL);
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.ended, ERR_DISK_FULL);
    EXPECT_EQ(f->follower.counters.store_failures, 1);
    EXPECT_EQ(f->follower.epochs.count, 0);
    EXPECT_EQ(store_log_max(f->follower.store), 0);
    EXPECT_EQ(f->leader.acknowledged, 0);
    stream_fixture_free(f);
}

TEST(epoch_stream, a_slow_epoch_file_delays_the_first_report_but_keeps_the_link)
{
    struct stream_fixture *f = group_in_sync();
    begin_leader_epoch(f, 2);
    node_append(&f->leader, 100);
    sim_process_delay_work(f->follower.process, 3 * SILENCE_MS);
    stream_fixture_connect(f);
    sim_process_delay_work(f->follower.process, 0);
    sim_run_for(f->sim, 2 * SILENCE_MS);
    EXPECT_EQ(node_link(&f->leader)->offset, -1);
    sim_run_for(f->sim, SILENCE_MS + SETTLE_MS);
    stream_fixture_expect_copy(f);
    stream_fixture_free(f);
}

TEST(epoch_stream, a_pending_write_of_the_epoch_file_does_not_undo_a_later_one)
{
    struct stream_fixture *f = group_in_sync();
    begin_leader_epoch(f, 2);
    sim_process_delay_work(f->follower.process, 2000);
    stream_fixture_connect(f);
    node_stop(&f->follower);
    expect_saved_epochs(f);
    node_begin_epoch(&f->follower, 3);
    sim_run_for(f->sim, 3000);
    struct epoch_list saved;
    EXPECT_OK(epochs_load(sim_fs_disk(f->follower.disk), EPOCHS_PATH, &saved));
    EXPECT_EQ(epochs_last(&saved), 3);
    epochs_done(&saved);
    stream_fixture_free(f);
}

TEST(epoch_stream, the_follower_learns_the_confirm_offset_without_waiting_for_a_heartbeat)
{
    struct stream_fixture *f = group_in_sync();
    for (int i = 0; i < 5; i++) {
        node_append(&f->leader, 1);
        sim_run_for(f->sim, HEARTBEAT_MS / 5);
        EXPECT_EQ(store_log_visible(f->follower.store), store_log_max(f->leader.store));
    }
    stream_fixture_free(f);
}

TEST(epoch_stream, h7_every_flipped_bit_on_the_wire_is_noticed)
{
    struct stream_fixture *f = group_in_sync();
    for (uint64_t flips = 1; flips <= 30; flips++) {
        sim_flip_next_write(f->sim, STREAM_PORT);
        if (flips % 2) node_append(&f->leader, 1);
        sim_run_for(f->sim, SETTLE_MS);
        EXPECT_EQ(f->follower.counters.corrupt_frames + f->leader.counters.corrupt_frames, flips);
        EXPECT(f->follower.ended != ERR_NONE);
        stream_fixture_connect(f);
    }
    stream_fixture_expect_copy(f);
    stream_fixture_free(f);
}

TEST(epoch_stream, h1_a_wrong_secret_is_a_stranger_on_both_sides)
{
    struct stream_fixture *f = stream_fixture_new(STORE_FAILOVER, 1);
    f->follower.receiver_options.secret = SLICE("the secret of another group");
    node_append(&f->leader, 1);
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.ended, ERR_REFUSED);
    EXPECT_EQ(f->follower.counters.strangers, 1);
    EXPECT_EQ(f->leader.counters.strangers, 1);
    EXPECT_EQ(f->leader.counters.sent_bytes, 0);
    stream_fixture_free(f);
}

/* --- scripted peers --- */

static void send_frame(struct script *script, struct epoch_frame frame)
{
    struct buf bytes = BUF_EMPTY;
    epoch_frame_encode_header(&frame, &bytes);
    script_send(script, buf_slice(&bytes));
    buf_done(&bytes);
}

/* Says hello as replica 2, and returns the right answer to the leader's challenge. */
static struct epoch_frame prepare_proof(struct script *script)
{
    struct epoch_frame reply, proof = {FRAME_PROOF};
    send_frame(script, (struct epoch_frame){FRAME_HELLO, .epoch = 1, .id = 2});
    EXPECT_OK(epoch_frame_decode(FROM_LEADER, script->received.p, &reply));
    struct challenge challenge = {2, {1, 1}};
    memcpy(challenge.nonce[FROM_LEADER], reply.nonce, NONCE_BYTES);
    EXPECT(challenge_verify(&challenge, SECRET, FROM_LEADER, reply.proof));
    EXPECT(!challenge_verify(&challenge, SECRET, FROM_FOLLOWER, reply.proof));
    challenge_prove(&challenge, SECRET, FROM_FOLLOWER, proof.proof);
    return proof;
}

TEST(epoch_stream, h1_a_replayed_proof_or_a_report_without_proof_is_a_stranger)
{
    struct stream_fixture *f = stream_fixture_new(STORE_FAILOVER, 1);
    node_append(&f->leader, 1);
    node_start_sender(&f->leader);
    int64_t end = store_log_max(f->leader.store);
    struct script *recorded = script_connect(f), *replay = script_connect(f);
    struct epoch_frame proof = prepare_proof(recorded);
    prepare_proof(replay);
    send_frame(replay, proof);
    send_frame(recorded, (struct epoch_frame){FRAME_REPORT, .offset = end, .start = end});
    EXPECT(replay->closed && recorded->closed);
    EXPECT_EQ(f->leader.counters.strangers, 2);
    EXPECT_EQ(f->leader.acknowledged, 0);
    stream_fixture_free(f);
}

TEST(epoch_stream, h1_a_member_cannot_report_bytes_that_it_was_not_sent)
{
    struct stream_fixture *f = stream_fixture_new(STORE_FAILOVER, 1);
    node_start_sender(&f->leader);
    node_append(&f->leader, 3);
    int64_t end = store_log_max(f->leader.store);
    const int64_t starts[] = {end, 0};
    for (size_t i = 0; i < 2; i++) {
        struct script *member = script_connect(f);
        send_frame(member, prepare_proof(member));
        EXPECT_EQ(node_link(&f->leader)->id, 2);
        send_frame(member, (struct epoch_frame){FRAME_REPORT, .offset = end, .start = starts[i]});
        EXPECT(member->closed);
    }
    EXPECT_EQ(f->leader.counters.impossible_reports, 2);
    EXPECT_EQ(f->leader.acknowledged, 0);
    stream_fixture_free(f);
}

TEST(epoch_stream, h1_a_replica_that_connects_twice_has_one_link)
{
    struct stream_fixture *f = group_in_sync();
    struct script *twin = script_connect(f);
    send_frame(twin, prepare_proof(twin));
    size_t at = 0;
    EXPECT_EQ(sender_next(f->leader.sender, &at)->offset, -1);
    EXPECT(!sender_next(f->leader.sender, &at));
    EXPECT(f->follower.ended != ERR_NONE);
    stream_fixture_free(f);
}

TEST(epoch_stream, no_frame_crosses_the_end_of_an_epoch)
{
    struct stream_fixture *f = stream_fixture_new(STORE_FAILOVER, 1);
    epochs_done(&f->leader.epochs);
    node_append(&f->leader, 2);
    node_begin_epoch(&f->leader, 1);
    int64_t start = store_log_max(f->leader.store);
    node_append(&f->leader, 3);
    node_start_sender(&f->leader);
    struct script *member = script_connect(f);
    send_frame(member, prepare_proof(member));
    buf_clear(&member->received);
    send_frame(member, (struct epoch_frame){FRAME_REPORT, .offset = -1});
    struct epoch_frame before, within;
    EXPECT_OK(epoch_frame_decode(FROM_LEADER, member->received.p, &before));
    EXPECT_OK(epoch_frame_decode(FROM_LEADER, before.body.p + before.body.n, &within));
    EXPECT(before.epoch == 0 && (int64_t)before.body.n == start);
    EXPECT(within.epoch == 1 && within.offset == start && within.epoch_start == start);
    stream_fixture_free(f);
}

TEST(epoch_stream, a_server_that_skips_authentication_is_a_stranger)
{
    struct stream_fixture *f = stream_fixture_new(STORE_FAILOVER, 1);
    script_send(script_accept_follower(f), SLICE("HTTP/1.1 400 Bad Request\r\n\r\n"));
    EXPECT_EQ(f->follower.ended, ERR_REFUSED);
    send_frame(script_accept_follower(f), (struct epoch_frame){FRAME_TRANSFER, .epoch = 1});
    EXPECT_EQ(f->follower.ended, ERR_REFUSED);
    EXPECT_EQ(f->follower.counters.strangers, 2);
    stream_fixture_free(f);
}
