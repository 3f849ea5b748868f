/* What the replicas of a failover group report in their status and their logs. */
#include "sim/scenario.h"

enum { RECORD_READ_MS = 1500 };

static struct replica_status member_as_seen_by(struct host *viewer, int64_t id)
{
    struct replication_status status = host_status(viewer);
    const struct replica_status *member = replication_status_find(&status, id);
    EXPECT(member);
    return *member;
}

static void expect_start(struct slice text, const char *start)
{
    if (!slice_starts(text, slice_text(start)))
        fail_msg("\"%.*s\" does not start with \"%s\"", SLICE_ARG(text), start);
}

TEST(status, a_leader_knows_the_progress_of_each_member_and_a_follower_only_its_own)
{
    struct scenario s = scenario_start(3, 2);
    int64_t leader_id = host_status(s.leader).id, gone_id = host_status(s.third).id;
    int64_t follower_id = host_status(s.follower).id;
    host_kill(s.third, STAY_DOWN);
    sim_run_for(s.sim, ELECTION_MS);
    int64_t log_end = host_status(s.leader).max_offset;
    const struct {
        struct host *viewer;
        int64_t id;
        bool connected, is_timed;
        int64_t offset, lag_bytes;
    } rows[] = {
        {s.leader, leader_id, true, true, log_end, 0},
        {s.leader, follower_id, true, true, log_end, 0},
        {s.leader, gone_id, false, false, -1, -1},
        {s.follower, follower_id, true, false, log_end, -1},
        {s.follower, leader_id, false, false, -1, -1},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct replica_status member = member_as_seen_by(rows[i].viewer, rows[i].id);
        EXPECT_EQ(member.connected, rows[i].connected);
        EXPECT_EQ(member.delay_ms >= 0, rows[i].is_timed);
        EXPECT_EQ(member.offset, rows[i].offset);
        EXPECT_EQ(member.lag_bytes, rows[i].lag_bytes);
    }
    EXPECT_EQ(host_status(s.follower).leader_id, leader_id);
    EXPECT_EQ(host_status(s.leader).totals.elections, 1);
    EXPECT_EQ(host_status(s.leader).totals.unclean_elections, 0);
    scenario_free(&s);
}

TEST(status, each_replica_corrects_its_own_entry_and_shows_the_others_as_recorded)
{
    struct scenario s = scenario_start(3, 2);
    int64_t gone_id = host_status(s.third).id;
    host_kill(s.third, STAY_DOWN);
    sim_run_for(s.sim, RECORD_READ_MS);
    struct group_record record = scenario_record(&s);
    for (size_t i = 0; i < record.count; i++)
        record.members[i].lacks.tier = true;
    record.version++;
    scenario_put_record(&s, &record);
    sim_run_for(s.sim, ELECTION_MS);
    for (int64_t id = 1; id <= 3; id++)
        EXPECT_EQ(member_as_seen_by(s.leader, id).lacks_tier, id == gone_id);
    scenario_free(&s);
}

TEST(status, a_calm_group_logs_nothing_and_reads_its_record_once_a_second)
{
    enum { OTHER_READS = 10 }; /* The count includes the reads of other keys. */
    struct scenario s = scenario_start(2, 2);
    sim_run_for(s.sim, ELECTION_MS);
    EXPECT(host_has_logged(s.follower, "failover.member id=2"));
    buf_clear(&s.leader->log);
    buf_clear(&s.follower->log);
    struct fake_etcd_counts before = fake_etcd_counts(s.etcd);
    sim_run_for(s.sim, 20000);
    struct fake_etcd_counts after = fake_etcd_counts(s.etcd);
    assert_in_range(after.reads - before.reads, 2 * 18, 2 * 20 + OTHER_READS);
    EXPECT_EQ(after.swap_requests, before.swap_requests);
    EXPECT(!host_has_logged(s.leader, "failover.") && !host_has_logged(s.follower, "failover."));
    scenario_free(&s);
}

TEST(status, a_leader_logs_once_that_it_refuses_writes_and_once_that_they_resume)
{
    struct scenario s = scenario_start(2, 2);
    buf_clear(&s.leader->log);
    host_kill(s.follower, STAY_DOWN);
    sim_run_for(s.sim, RECORD_READ_MS);
    EXPECT(host_has_logged(s.leader, "failover.writes_refused why=\"in-sync replicas not enough: "
                                     "1 connected, and minInSyncReplicas is 2"));
    buf_clear(&s.leader->log);
    sim_run_for(s.sim, RECORD_READ_MS);
    EXPECT(!host_has_logged(s.leader, "failover.writes_"));
    host_start(s.follower);
    scenario_await_whole(&s);
    EXPECT(host_has_logged(s.leader, "failover.writes_resumed"));
    scenario_free(&s);
}

TEST(status, a_leader_that_lacks_replicas_also_names_its_own_full_disk)
{
    struct scenario s = scenario_start(2, 2);
    host_kill(s.follower, STAY_DOWN);
    sim_fs_set_used(s.leader->disk, 93);
    sim_run_for(s.sim, 75000);
    expect_start(host_status(s.leader).problem,
                 "in-sync replicas not enough, and the store is not writable");
    scenario_free(&s);
}

TEST(status, a_follower_that_cannot_replace_its_leader_names_none_and_retries_quietly)
{
    struct scenario s = scenario_start(2, 2);
    fake_etcd_faults(s.etcd)->no_quorum = true;
    host_kill(s.leader, STAY_DOWN);
    sim_run_for(s.sim, RECORD_READ_MS);
    EXPECT(host_has_logged(s.follower, "failover.stream_ended"));
    struct replication_status status = host_status(s.follower);
    EXPECT(status.role == REPLICA_CANDIDATE && status.leader_id == -1 && !status.diverged);

    buf_clear(&s.follower->log);
    int swaps = fake_etcd_counts(s.etcd).swap_requests;
    sim_run_for(s.sim, 2000);
    EXPECT(!host_has_logged(s.follower, "failover.stream_ended"));
    EXPECT(fake_etcd_counts(s.etcd).swap_requests - swaps <= 20);
    scenario_free(&s);
}

/* F3, F11: the follower has caught up since its start, so its election is not provisional. */
TEST(status, a_successor_logs_a_set_without_the_failed_leader_and_lists_both_epochs)
{
    struct scenario s = scenario_start(2, 1);
    host_kill(s.leader, STAY_DOWN);
    scenario_await_leader(&s, s.leader);
    EXPECT(host_has_logged(s.follower, "failover.elected id=2 epoch=2 in_sync=2 "));
    scenario_await_send(&s);
    struct replication_status status = host_status(s.follower);
    const struct log_epoch *epochs = status.epochs.items;
    EXPECT_EQ(status.epochs.count, 2);
    EXPECT_EQ(epochs[0].end_offset, epochs[1].start_offset);
    EXPECT_EQ(epochs[1].end_offset, status.max_offset);
    scenario_free(&s);
}

/* F12 */
TEST(status, the_record_has_a_recent_confirm_offset_while_the_log_grows)
{
    struct scenario s = scenario_start(1, 1);
    sim_run_for(s.sim, 31000);
    EXPECT_EQ(scenario_record(&s).confirmed, 0);
    scenario_send(&s, 1);
    sim_run_for(s.sim, 30000);
    EXPECT_EQ(scenario_record(&s).confirmed, host_status(s.leader).confirm_offset);
    scenario_free(&s);
}

TEST(status, tells_an_etcd_that_is_down_from_one_that_refuses_the_replica)
{
    struct scenario s = scenario_prepare(&(struct replica_group_options){.hosts = 1});
    fake_etcd_stop(s.etcd);
    host_start(s.leader);
    sim_run_for(s.sim, ELECTION_MS);
    expect_start(host_status(s.leader).etcd_problem, "etcd does not answer");
    fake_etcd_require_login(s.etcd, "root", "secret");
    fake_etcd_start(s.etcd);
    sim_run_for(s.sim, ELECTION_MS);
    expect_start(host_status(s.leader).etcd_problem, "etcd refuses requests");
    scenario_free(&s);
}

TEST(status, a_leader_that_stops_alone_logs_why_it_does_not_hand_over)
{
    struct scenario s = scenario_start(1, 1);
    host_stop(s.leader, STAY_DOWN);
    EXPECT(host_has_logged(
        s.leader, "failover.no_handover why=\"no other replica is connected and in sync\""));
    scenario_free(&s);
}

/* F10 */
TEST(status, the_replicas_of_a_removed_group_stop_serving_and_say_so)
{
    struct scenario s = scenario_start(2, 2);
    fake_etcd_put(s.etcd, SLICE(SCENARIO_KEY), SLICE("{\"removed\":\"1\"}"));
    sim_run_for(s.sim, RECORD_READ_MS);
    EXPECT(!replica_group_leader(s.group) && !host_status(s.follower).connected);
    EACH_HOST(s.group, h)
    {
        expect_start(host_status(h).problem, "the broker group was removed from the cluster");
    }
    scenario_free(&s);
}
