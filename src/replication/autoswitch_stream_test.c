/* autoswitch_stream_test.c: the stream of brokers under a controller, and Java's habits on it. */
#include "replication/stream_fixture.h"

#include "replication/autoswitch_frame.h"

static struct stream_fixture *fixture_new(void)
{
    struct stream_fixture *f = stream_fixture_new(STORE_FAILOVER, 1);
    f->leader.sender_options.is_autoswitch = f->follower.receiver_options.is_autoswitch = true;
    return f;
}

static struct stream_fixture *group_in_sync(void)
{
    struct stream_fixture *f = fixture_new();
    node_append(&f->leader, 5);
    stream_fixture_connect(f);
    EXPECT_EQ(f->leader.acknowledged, 5);
    EXPECT_EQ(store_log_confirmed(f->follower.store), store_log_max(f->leader.store));
    return f;
}

/* The follower writes confirmed records of its own, in a new epoch unless that is 0. */
static void let_follower_write(struct stream_fixture *f, int32_t epoch, int count)
{
    node_stop(&f->leader);
    node_reopen(&f->follower, false);
    if (epoch) node_begin_epoch(&f->follower, epoch);
    node_append(&f->follower, count);
    node_confirm_all(&f->follower);
    node_reopen(&f->follower, true);
}

static void expect_truncation_repairs(struct stream_fixture *f, int64_t offset)
{
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.truncate_at, offset);
    node_truncate(&f->follower, offset);
    stream_fixture_connect(f);
    stream_fixture_expect_copy(f);
}

static void send_frame(struct script *script, struct epoch_frame frame)
{
    struct buf bytes = BUF_EMPTY;
    autoswitch_frame_encode_header(&(struct autoswitch_frame){frame}, &bytes);
    buf_put_slice(&bytes, frame.body);
    script_send(script, buf_slice(&bytes));
    buf_done(&bytes);
}

static struct script *play_master(struct stream_fixture *f, int64_t log_end)
{
    struct script *master = script_accept_follower(f);
    struct slice first_epoch = SLICE("\0\0\0\1\0\0\0\0\0\0\0\0");
    send_frame(master, (struct epoch_frame){FRAME_HANDSHAKE, .epoch = 1, .log_end = log_end,
                                            .body = first_epoch});
    return master;
}

TEST(autoswitch, an_empty_slave_gets_the_log_from_the_first_file_that_is_left)
{
    struct stream_fixture *f = fixture_new();
    node_append(&f->leader, 200);
    node_delete_old_files(&f->leader);
    f->follower.receiver_options.first_offset = store_log_min(f->leader.store);
    f->follower.receiver_options.is_learner = true;
    stream_fixture_connect(f);
    stream_fixture_expect_copy(f);
    EXPECT(node_link(&f->leader)->id == 2 && node_link(&f->leader)->is_learner);
    EXPECT(epochs_equal(&f->follower.epochs, &f->leader.epochs));
    stream_fixture_free(f);
}

TEST(autoswitch, the_elected_log_wins_even_over_confirmed_records)
{
    struct stream_fixture *f = group_in_sync();
    int64_t common = store_log_max(f->leader.store);
    let_follower_write(f, 2, 3);
    node_begin_epoch(&f->leader, 3);
    node_append(&f->leader, 10);
    f->follower.receiver_options.epoch = 3;
    expect_truncation_repairs(f, common);
    stream_fixture_free(f);
}

TEST(autoswitch, a_log_without_a_common_epoch_is_kept)
{
    struct stream_fixture *f = fixture_new();
    let_follower_write(f, 2, 3);
    node_begin_epoch(&f->leader, 3);
    node_append(&f->leader, 10);
    f->follower.receiver_options.epoch = 3;
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.ended, ERR_DIVERGED);
    EXPECT_EQ(f->leader.acknowledged, 0);
    stream_fixture_free(f);
}

TEST(autoswitch, an_outdated_master_truncates_nothing)
{
    struct stream_fixture *f = group_in_sync();
    let_follower_write(f, 2, 3);
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.ended, ERR_REFUSED);
    EXPECT_EQ(f->follower.counters.stale_epochs, 1);
    stream_fixture_free(f);
}

TEST(autoswitch, different_records_of_one_epoch_go_only_if_the_master_has_skipped_its_own)
{
    for (int written = 1; written <= 5; written += 4) {
        struct stream_fixture *f = group_in_sync();
        int64_t common = store_log_max(f->leader.store);
        let_follower_write(f, 2, 3);
        node_begin_epoch(&f->leader, 2);
        node_append(&f->leader, written);
        f->follower.receiver_options.epoch = 2;
        stream_fixture_connect(f);
        EXPECT_EQ(f->follower.ended, ERR_DIVERGED);
        f->follower.receiver_options.epoch = 3;
        expect_truncation_repairs(f, common);
        stream_fixture_free(f);
    }
}

TEST(autoswitch, a_java_master_without_a_log_file_is_followed)
{
    struct stream_fixture *f = fixture_new();
    struct script *master = play_master(f, 0);
    send_frame(master,
               (struct epoch_frame){FRAME_TRANSFER, .epoch = 1, .offset = -1, .confirmed = -1});
    EXPECT(f->follower.is_streaming && !master->closed);
    send_frame(master, (struct epoch_frame){FRAME_TRANSFER, .epoch = 2});
    EXPECT_EQ(f->follower.ended, ERR_CLOSED);
    stream_fixture_free(f);
}

TEST(autoswitch, h7_a_corrupt_record_is_refused_although_the_master_has_confirmed_it)
{
    struct stream_fixture *f = fixture_new();
    struct buf log = BUF_EMPTY;
    node_append(&f->leader, 3);
    int64_t end = store_log_max(f->leader.store);
    node_read_log(&f->leader, 0, end, &log);
    log.p[log.n / 2] ^= 1;
    struct script *master = play_master(f, end);
    send_frame(master, (struct epoch_frame){FRAME_TRANSFER, .epoch = 1, .confirmed = end,
                                            .body = buf_slice(&log)});
    EXPECT_EQ(f->follower.ended, ERR_CORRUPT);
    EXPECT(store_log_max(f->follower.store) < end / 2);
    buf_done(&log);
    stream_fixture_free(f);
}

TEST(autoswitch, h1_no_report_counts_without_admission_or_above_what_was_sent)
{
    for (int kind = 0; kind < 3; kind++) {
        struct stream_fixture *f = fixture_new();
        f->leader.refuses_followers = kind == 1;
        node_start_sender(&f->leader);
        node_append(&f->leader, 3);
        struct script *slave = script_connect(f);
        if (kind) send_frame(slave, (struct epoch_frame){FRAME_HELLO, .id = 2});
        struct epoch_frame report = {FRAME_REPORT, .offset = store_log_max(f->leader.store)};
        if (!slave->closed) send_frame(slave, report);
        EXPECT(slave->closed);
        EXPECT_EQ(f->leader.acknowledged, 0);
        EXPECT_EQ(f->leader.counters.strangers, kind < 2);
        EXPECT_EQ(f->leader.counters.impossible_reports, kind == 2);
        stream_fixture_free(f);
    }
}
