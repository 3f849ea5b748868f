/* When config/popLeases is written, and what a start restores from it and from the log. */
#include "broker/pop/pop.h"
#include "broker/pop/progress.h"
#include "broker/pop/replay.h"
#include "flow/consuming/pop_kit.h"
#include "flow/sending/delivery_kit.h"

#define SNAPSHOT "/store/config/popLeases"
#define STAY_CONNECTED "serverChannelMaxIdleTimeSeconds=3600"

enum { SAVED_MS = 6000 };

struct saved_leases {
    int64_t log_offset; /* -1 if there is no file. */
    size_t queues, in_flight;
};

static struct saved_leases read_snapshot(struct flow *f)
{
    struct saved_leases snapshot = {.log_offset = -1};
    struct leases leases = LEASES_EMPTY;
    struct slice bytes = sim_fs_peek(f->disk, SNAPSHOT);
    if (!bytes.p) return snapshot;
    EXPECT_OK(pop_replay_snapshot(bytes, &leases, &snapshot.log_offset));
    snapshot.queues = leases.queues.count;
    snapshot.in_flight = leases.out;
    leases_done(&leases);
    return snapshot;
}

/* Once there is a snapshot, deleting any topic stores a mark, and so asks for a new one. */
static void store_mark(struct flow *f)
{
    flow_make_topic(f, "Deleted", 1);
    delivery_delete_topic(f, "Deleted");
}

TEST(pop_snapshot, follows_the_first_pop_and_each_mark_but_no_other_traffic)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "", 2);
    EXPECT_EQ(pop_once(f).count, 2);
    int64_t first_end = store_log_max(f->broker->store);
    sim_run_for(f->sim, SAVED_MS);
    EXPECT_EQ(read_snapshot(f).log_offset, first_end);
    EXPECT_EQ(read_snapshot(f).in_flight, 2);

    delivery_send_many(f, 0, "", 1);
    EXPECT_EQ(pop_once(f).count, 1);
    sim_run_for(f->sim, 2 * (int64_t)SAVED_MS);
    EXPECT_EQ(read_snapshot(f).log_offset, first_end);

    store_mark(f);
    sim_run_for(f->sim, 1000);
    EXPECT_EQ(read_snapshot(f).in_flight, 3);
    flow_stop(f);
}

TEST(pop_snapshot, waits_for_the_sync_of_its_log_offset_but_not_for_a_pause_of_the_producers)
{
    struct flow *f = DELIVERY_START(1, "flushIntervalCommitLog=2030");
    delivery_send_many(f, 0, "", 1);
    EXPECT_EQ(pop_once(f).count, 1);
    sim_run_for(f->sim, 8200);
    delivery_send_many(f, 0, "", 1);
    EXPECT_EQ(pop_once(f).count, 1);
    sim_process_delay_work(f->process, 50);
    store_mark(f);
    for (int i = 0; i < 150; i++) {
        delivery_send_many(f, 0, "", 1);
        sim_run_for(f->sim, 20);
        EXPECT(read_snapshot(f).log_offset <= store_log_flushed(f->broker->store));
    }
    EXPECT_EQ(read_snapshot(f).in_flight, 2);
    sim_process_delay_work(f->process, 0);
    sim_run_for(f->sim, 1000);
    flow_stop(f);
}

TEST(pop_snapshot, a_broker_without_pops_stores_no_mark_and_no_snapshot)
{
    struct flow *f = DELIVERY_START(1, NULL);
    store_mark(f);
    sim_run_for(f->sim, SAVED_MS);
    EXPECT_EQ(delivery_count(f, "rmq_sys_REVIVE_LOG_DefaultCluster"), 0);
    flow_restart(f);
    EXPECT(!flow_is_there(f, SNAPSHOT));
    flow_stop(f);
}

TEST(pop_snapshot, omits_a_queue_after_ten_idle_minutes_and_is_still_kept_up_to_date)
{
    struct flow *f = DELIVERY_START(1, STAY_CONNECTED);
    delivery_send_many(f, 0, "", 1);
    EXPECT_EQ(pop_ack(f, "G", pop_once(f).messages), 0);
    sim_run_for(f->sim, SAVED_MS);
    EXPECT_EQ(read_snapshot(f).queues, 1);
    sim_run_for(f->sim, 600000);
    for (int marks = 0; marks < 2; marks++) {
        store_mark(f);
        sim_run_for(f->sim, 1000);
        EXPECT_EQ(read_snapshot(f).queues, 0);
        EXPECT_EQ(read_snapshot(f).log_offset, store_log_max(f->broker->store));
    }
    flow_stop(f);
}

TEST(pop_snapshot, a_broker_whose_pops_are_finished_comes_to_rest)
{
    int64_t turns[2];
    for (int pops = 0; pops < 2; pops++) {
        struct flow *f = DELIVERY_START(1, STAY_CONNECTED, "cleanResourceInterval=600000");
        delivery_send_many(f, 0, "", 1);
        if (pops) EXPECT_EQ(pop_ack(f, "G", pop_invisible_for(f, 2000).messages), 0);
        sim_run_for(f->sim, 200000);
        turns[pops] = delivery_turns(f, 300000);
        flow_stop(f);
    }
    assert_in_range(turns[1], 0, turns[0] + 10);
}

TEST(pop_snapshot, a_start_after_a_clean_stop_keeps_it_and_reads_no_log)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "", 2);
    EXPECT_EQ(pop_once(f).count, 2);
    flow_free_broker(f);
    uint32_t usual_us = sim_tune(f->sim)->work_max_us;
    sim_tune(f->sim)->work_max_us = 2000000;
    flow_restart(f);
    EXPECT(pop_has_started(feature_pop(f->broker)));
    EXPECT_EQ(read_snapshot(f).in_flight, 2);
    sim_tune(f->sim)->work_max_us = usual_us;
    sim_run_for(f->sim, SAVED_MS);
    flow_stop(f);
}

TEST(pop_snapshot, no_cut_and_no_flipped_bit_is_accepted)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "", 1);
    EXPECT_EQ(pop_once(f).count, 1);
    flow_free_broker(f);
    struct buf file = BUF_EMPTY;
    struct leases leases = LEASES_EMPTY;
    int64_t log_offset;
    buf_put_slice(&file, sim_fs_peek(f->disk, SNAPSHOT));
    for (size_t at = 0; at < file.n; at++) {
        EXPECT_ERR(pop_replay_snapshot(slice_of(file.p, at), &leases, &log_offset), ERR_CORRUPT);
        file.p[at] ^= 1;
        EXPECT_ERR(pop_replay_snapshot(buf_slice(&file), &leases, &log_offset), ERR_CORRUPT);
        file.p[at] ^= 1;
    }
    buf_done(&file);
    flow_stop(f);
}

/* A checkpoint for less than a second goes straight to the revive topic, past the timer topic. */
TEST(pop_snapshot, without_one_a_start_finds_offsets_and_short_leases_in_the_log)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "", 3);
    EXPECT_EQ(pop_invisible_for(f, 900).count, 3);
    flow_crash(f);
    sim_run_for(f->sim, 50);
    EXPECT_EQ(flow_metric(f, "skylark_pop_out"), 3);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 3);
    flow_stop(f);
}

TEST(pop_snapshot, a_start_that_has_read_the_whole_log_refuses_a_used_handle)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "", 1);
    struct popped p = pop_once(f);
    EXPECT_EQ(pop_ack(f, "G", p.messages), 0);
    flow_crash(f);
    EXPECT_EQ(pop_change(f, "G", p.messages, 1000), RESPONSE_NO_MESSAGE);
    flow_stop(f);
}

TEST(pop_snapshot, a_lease_from_a_clock_that_was_ahead_lasts_only_its_invisible_time)
{
    struct flow *f = flow_start(NULL);
    sim_process_set_clock(f->process, 3600000);
    flow_make_topic(f, "T", 1);
    delivery_send_many(f, 0, "", 1);
    EXPECT_EQ(pop_invisible_for(f, 5000).count, 1);
    flow_crash(f);
    sim_run_for(f->sim, 4000);
    EXPECT_EQ(pop_once(f).count, 0);
    sim_run_for(f->sim, 2000);
    EXPECT_EQ(pop_once(f).count, 1);
    flow_stop(f);
}
