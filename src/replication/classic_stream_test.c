/* classic_stream_test.c: the classic stream against scripted slaves and masters. */
#include "replication/stream_fixture.h"

#include "replication/classic_frame.h"

static void send_report(struct script *slave, int64_t offset)
{
    struct buf report = BUF_EMPTY;
    classic_report_encode(offset, &report);
    script_send(slave, buf_slice(&report));
    buf_done(&report);
}

/* Sends the leader's log in [from, to) as one frame that claims to begin at `offset`. */
static void send_log(struct script *master, int64_t offset, int64_t from, int64_t to)
{
    struct buf frame = BUF_EMPTY;
    buf_put_be64(&frame, (uint64_t)offset);
    buf_put_be32(&frame, (uint32_t)(to - from));
    node_read_log(&master->fixture->leader, from, to, &frame);
    script_send(master, buf_slice(&frame));
    buf_done(&frame);
}

static int64_t last_report(const struct script *master)
{
    EXPECT(master->received.n >= CLASSIC_REPORT_BYTES);
    return classic_report_decode(master->received.p + master->received.n - CLASSIC_REPORT_BYTES);
}

static struct stream_fixture *master_with_waiting_appends(int count)
{
    struct stream_fixture *f = stream_fixture_new(STORE_CLASSIC, 1);
    node_start_sender(&f->leader);
    node_append(&f->leader, count);
    return f;
}

static void expect_impossible_report(struct stream_fixture *f, const struct script *slave)
{
    EXPECT(slave->closed);
    EXPECT(!node_link(&f->leader));
    EXPECT_EQ(f->leader.counters.impossible_reports, 1);
    EXPECT_EQ(f->leader.acknowledged, 0);
    stream_fixture_expect_log(f, "replication.impossible_report");
    stream_fixture_free(f);
}

TEST(classic_stream, h1_a_first_report_of_2_to_the_40_confirms_nothing)
{
    struct stream_fixture *f = master_with_waiting_appends(3);
    struct script *slave = script_connect(f);
    send_report(slave, INT64_C(1) << 40);
    expect_impossible_report(f, slave);
}

TEST(classic_stream, h1_a_first_report_of_the_logs_end_confirms_nothing_that_was_never_sent)
{
    struct stream_fixture *f = master_with_waiting_appends(3);
    struct script *slave = script_connect(f);
    send_report(slave, store_log_max(f->leader.store));
    expect_impossible_report(f, slave);
}

TEST(classic_stream, h1_a_later_report_above_what_was_sent_confirms_nothing)
{
    struct stream_fixture *f = master_with_waiting_appends(3);
    struct script *slave = script_connect(f);
    send_report(slave, 0);
    send_report(slave, store_log_max(f->leader.store) + 1);
    expect_impossible_report(f, slave);
}

TEST(classic_stream, h1_a_report_that_goes_back_ends_the_connection)
{
    struct stream_fixture *f = master_with_waiting_appends(3);
    struct script *slave = script_connect(f);
    send_report(slave, 0);
    send_report(slave, 500);
    send_report(slave, 499);
    expect_impossible_report(f, slave);
}

TEST(classic_stream, a_report_inside_a_record_confirms_the_records_before_it)
{
    struct stream_fixture *f = master_with_waiting_appends(3);
    int64_t inside_last = store_log_max(f->leader.store) - 1;
    struct script *slave = script_connect(f);
    send_report(slave, 0);
    send_report(slave, inside_last);
    EXPECT_EQ(f->leader.acknowledged, 2);

    struct script *again = script_connect(f);
    send_report(again, inside_last);
    struct classic_frame frame = classic_frame_decode(again->received.p);
    EXPECT(frame.offset == inside_last && frame.body.n == 1);
    stream_fixture_free(f);
}

TEST(classic_stream, frames_are_contiguous_and_stay_within_the_batch_size_and_one_file)
{
    struct stream_fixture *f = master_with_waiting_appends(200);
    struct script *slave = script_connect(f);
    send_report(slave, 0);
    int64_t offset = 0;
    for (size_t at = 0, size; at < slave->received.n; at += size) {
        EXPECT_OK(classic_frame_size(slave->received.p + at, slave->received.n - at, &size));
        struct classic_frame frame = classic_frame_decode(slave->received.p + at);
        EXPECT_EQ(frame.offset, offset);
        EXPECT(frame.body.n <= 32768 && offset % FILE_BYTES + (int64_t)frame.body.n <= FILE_BYTES);
        offset += (int64_t)frame.body.n;
    }
    EXPECT_EQ(offset, store_log_max(f->leader.store));
    stream_fixture_free(f);
}

TEST(classic_stream, a_slave_that_does_not_read_is_sent_little_and_is_closed)
{
    struct stream_fixture *f = master_with_waiting_appends(3000);
    struct script *slave = script_connect(f);
    script_stop_reading(slave);
    for (int second = 0; second < 59; second++) {
        send_report(slave, 0);
        sim_run_for(f->sim, 900);
    }
    EXPECT(node_link(&f->leader));
    EXPECT(f->leader.counters.sent_bytes <= (1 << 20) + sim_tune(f->sim)->window_max_bytes);
    for (int i = 0; i < 20 && node_link(&f->leader); i++)
        send_report(slave, 0);
    stream_fixture_expect_log(f, "the follower has stopped reading");
    stream_fixture_free(f);
}

TEST(classic_stream, the_number_of_links_is_limited)
{
    struct stream_fixture *f = master_with_waiting_appends(0);
    f->leader.sender_options.silence_ms = 20000;
    node_start_sender(&f->leader);
    for (int i = 0; i <= SENDER_LINKS_MAX; i++) {
        struct script *slave = script_connect(f);
        send_report(slave, 0);
        EXPECT_EQ(slave->closed, i == SENDER_LINKS_MAX);
    }
    stream_fixture_free(f);
}

TEST(classic_stream, h8_a_slave_whose_position_was_deleted_is_refused_and_not_truncated)
{
    struct stream_fixture *f = master_with_waiting_appends(3);
    stream_fixture_connect(f);
    node_stop(&f->follower);
    node_append(&f->leader, 200);
    node_delete_old_files(&f->leader);
    stream_fixture_connect(f);
    EXPECT_EQ(f->follower.ended, ERR_DIVERGED);
    EXPECT_EQ(f->leader.counters.diverged, 1);
    stream_fixture_expect_log(f, "the master has deleted that file");
    stream_fixture_free(f);
}

TEST(classic_stream, h8_an_empty_slave_asks_a_java_master_for_its_first_file_with_offset_1)
{
    struct stream_fixture *f = master_with_waiting_appends(10);
    int64_t end = store_log_max(f->leader.store);
    f->follower.receiver_options.has_first_offset = true;
    struct script *master = script_accept_follower(f);
    EXPECT_EQ(last_report(master), 1);
    send_log(master, 1, 1, 2);
    send_log(master, 2, 2, end);
    EXPECT_EQ(last_report(master), end);
    stream_fixture_expect_copy(f);
    stream_fixture_free(f);
}

TEST(classic_stream, a_skylark_master_accepts_the_first_offset_too)
{
    for (int deletes = 0; deletes <= 1; deletes++) {
        struct stream_fixture *f = master_with_waiting_appends(200);
        if (deletes) node_delete_old_files(&f->leader);
        f->follower.receiver_options.has_first_offset = true;
        f->follower.receiver_options.first_offset = store_log_min(f->leader.store);
        stream_fixture_connect(f);
        stream_fixture_expect_copy(f);
        stream_fixture_free(f);
    }
}

TEST(classic_stream, h8_a_java_master_that_sends_a_heartbeat_for_the_last_record_is_behind)
{
    struct stream_fixture *f = master_with_waiting_appends(3);
    stream_fixture_connect(f);
    struct script *master = script_accept_follower(f);
    EXPECT_EQ(last_report(master), store_last_record(f->follower.store));
    send_log(master, last_report(master), 0, 0);
    EXPECT_EQ(f->follower.ended, ERR_DIVERGED);
    stream_fixture_expect_log(f, "this slave is ahead");
    stream_fixture_free(f);
}

TEST(classic_stream, h7_a_frame_with_a_wrong_offset_or_size_ends_the_connection)
{
    struct stream_fixture *f = master_with_waiting_appends(3);
    int64_t last = store_last_record(f->leader.store), end = store_log_max(f->leader.store);
    struct script *master = script_accept_follower(f);
    send_log(master, 0, 0, last);
    send_log(master, last + 1, last, end);
    EXPECT_EQ(f->follower.ended, ERR_CORRUPT);
    EXPECT_EQ(last_report(master), last);

    master = script_accept_follower(f);
    script_send(master, SLICE("\0\0\0\0\0\0\0\0\xff\xff\xff\xff"));
    EXPECT_EQ(f->follower.ended, ERR_CORRUPT);
    EXPECT_EQ(f->follower.counters.corrupt_frames, 2);
    EXPECT_EQ(store_log_max(f->follower.store), last);
    stream_fixture_free(f);
}
