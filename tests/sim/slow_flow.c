/* Replicas that are slow or cut off from the name server, but not dead. */
#include "broker/replica_admin/status.h"
#include "kit/sim_slow_link.h"
#include "sim/scenario.h"

enum { SLOW_MS = 300, QUICK_MS = 100, PAUSE_MS = 400, DROP_MS = 10000, HANDOVER_MS = 45000 };

/* Sends for a while, and returns the longest wait. Each send must be acknowledged. */
static int64_t send_for(struct scenario *s, int64_t ms)
{
    int64_t longest_ms = 0;
    for (int64_t end_ms = sim_now_ms(s->sim) + ms; sim_now_ms(s->sim) < end_ms;) {
        int64_t began_ms = sim_now_ms(s->sim);
        scenario_send(s, 1);
        if (sim_now_ms(s->sim) - began_ms > longest_ms) longest_ms = sim_now_ms(s->sim) - began_ms;
        sim_run_for(s->sim, PAUSE_MS);
    }
    return longest_ms;
}

static bool has_finding(struct host *h, const char *name)
{
    struct replication_status status = host_status(h);
    replication_diagnose(&h->config, &h->group->arena, &status);
    for (size_t i = 0; i < status.findings.count; i++) {
        if (slice_eq(status.findings.items[i].name, slice_text(name))) return true;
    }
    return false;
}

static void expect_no_change(struct scenario *s)
{
    EXPECT(replica_group_leader(s->group) == s->leader);
    EXPECT(!host_has_logged(s->leader, "failover.transferring"));
    EXPECT(!host_has_logged(s->leader, "failover.in_sync_changed"));
}

TEST(slow, a_follower_stops_delaying_sends_and_returns_when_it_is_quick)
{
    for (int is_disk = 0; is_disk <= 1; is_disk++) {
        struct scenario s = scenario_start(3, 2);
        if (is_disk) sim_process_delay_work(s.follower->process, SLOW_MS);
        if (!is_disk) sim_slow_link(s.sim, s.follower->ip, SLOW_MS / 2, FOREVER_MS);
        EXPECT(send_for(&s, DROP_MS) >= SLOW_MS);
        buf_clear(&s.leader->log);
        EXPECT(send_for(&s, 70000) < QUICK_MS);
        expect_no_change(&s);
        EXPECT(has_finding(s.leader, "replica_slow"));
        world_heal(s.world);
        send_for(&s, 35000);
        EXPECT_EQ(scenario_set_size(&s), 3);
        EXPECT(!has_finding(s.leader, "replica_slow"));
        scenario_finish(&s);
    }
}

TEST(slow, a_dropped_follower_returns_at_once_when_it_is_needed)
{
    for (int kills_leader = 0; kills_leader <= 1; kills_leader++) {
        struct scenario s = scenario_start(3, 2);
        sim_process_delay_work(s.follower->process, SLOW_MS);
        send_for(&s, DROP_MS);
        EXPECT_EQ(scenario_set_size(&s), 2);
        host_kill(kills_leader ? s.leader : s.third, STAY_DOWN);
        EXPECT(scenario_await_send(&s) < ELECTION_MS);
        EXPECT(send_for(&s, DROP_MS) >= SLOW_MS);
        scenario_finish(&s);
    }
}

TEST(slow, a_leader_hands_over_and_then_stops_delaying_sends)
{
    for (int kind = 0; kind < 3; kind++) {
        struct scenario s = scenario_start(3, kind == 2 ? 1 : 2);
        if (!kind) sim_process_delay_work(s.leader->process, SLOW_MS);
        if (kind) sim_slow_link(s.sim, s.leader->ip, SLOW_MS / 2, FOREVER_MS);
        send_for(&s, DROP_MS);
        EXPECT(has_finding(s.leader, "leader_slow") && !has_finding(s.leader, "replica_slow"));
        send_for(&s, HANDOVER_MS - DROP_MS);
        EXPECT(host_has_logged(s.leader, "failover.handing_over"));
        EXPECT(send_for(&s, HANDOVER_MS) < QUICK_MS);
        scenario_finish(&s);
    }
}

TEST(slow, a_leader_notices_stalls_that_fall_between_its_regular_reads_from_etcd)
{
    enum { STALL_MS = 700, PERIOD_MS = 3000, STALLS = 12, POLL_MS = 1000, SEND_PAUSE_MS = 200 };
    for (int phase_ms = 0; phase_ms < POLL_MS; phase_ms += POLL_MS / 5) {
        struct scenario s = scenario_start(3, 2);
        group_producer_run(s.producer, SEND_PAUSE_MS);
        sim_run_for(s.sim, PERIOD_MS + phase_ms);
        for (int i = 0; i < STALLS; i++) {
            sim_isolate(s.sim, s.leader->ip, STALL_MS);
            sim_run_for(s.sim, PERIOD_MS);
        }
        group_producer_run(s.producer, 0);
        EXPECT(host_has_logged(s.leader, "the network of this leader is slow"));
        scenario_finish(&s);
    }
}

TEST(slow, a_leader_stays_if_its_followers_lack_the_bandwidth_to_lead)
{
    enum { BYTES_PER_SECOND = 250000, SEND_PAUSE_MS = 50 };
    for (int is_narrow = 0; is_narrow <= 1; is_narrow++) {
        struct scenario s = scenario_start(3, 2);
        sim_slow_link(s.sim, s.leader->ip, SLOW_MS * 2 / 3, FOREVER_MS);
        EACH_HOST(s.group, h)
        {
            if (is_narrow && h != s.leader)
                sim_narrow_link(s.sim, h->ip, BYTES_PER_SECOND, FOREVER_MS);
        }
        group_producer_run(s.producer, SEND_PAUSE_MS);
        sim_run_for(s.sim, HANDOVER_MS);
        group_producer_run(s.producer, 0);
        EXPECT(host_has_logged(s.leader, "the network of this leader is slow"));
        EXPECT_EQ(replica_group_leader(s.group) == s.leader, is_narrow);
        scenario_finish(&s);
    }
}

TEST(slow, a_leader_that_was_slow_only_briefly_stays_even_if_sends_end)
{
    struct scenario s = scenario_start(3, 2);
    buf_clear(&s.leader->log);
    sim_process_delay_work(s.leader->process, SLOW_MS);
    send_for(&s, DROP_MS);
    sim_process_delay_work(s.leader->process, 0);
    sim_run_for(s.sim, HANDOVER_MS);
    expect_no_change(&s);
    scenario_finish(&s);
}

TEST(slow, a_follower_that_stalls_again_and_again_stays_out)
{
    for (int64_t stall_ms = 900; stall_ms <= 1800; stall_ms += 900) {
        struct scenario s = scenario_start(3, 2);
        for (int round = 0; round < 16; round++) {
            if (round == 3) buf_clear(&s.leader->log);
            sim_isolate(s.sim, s.follower->ip, stall_ms);
            int64_t longest_ms = send_for(&s, 3200);
            EXPECT(round < 3 || longest_ms < QUICK_MS);
        }
        expect_no_change(&s);
        scenario_finish(&s);
    }
}

TEST(slow, a_follower_delays_only_three_of_rare_sends)
{
    struct scenario s = scenario_start(3, 2);
    sim_process_delay_work(s.follower->process, SLOW_MS);
    for (int i = 0; i < 7; i++) {
        int64_t longest_ms = send_for(&s, 1);
        EXPECT(i < 3 || longest_ms < QUICK_MS);
        sim_run_for(s.sim, 12000);
    }
    scenario_finish(&s);
}

TEST(slow, nothing_moves_unless_enough_quick_replicas_remain)
{
    for (int quick = 0; quick <= 2; quick++) {
        struct scenario s = scenario_start(3, 2);
        const struct host *spared[] = {NULL, s.leader, s.follower};
        EACH_HOST(s.group, h)
        {
            if (h != spared[quick]) sim_process_delay_work(h->process, SLOW_MS);
        }
        buf_clear(&s.leader->log);
        send_for(&s, 2 * HANDOVER_MS);
        expect_no_change(&s);
        EXPECT_EQ(host_has_logged(s.leader, "failover.slow_replica"), quick > 0);
        scenario_finish(&s);
    }
}

TEST(slow, a_slowness_that_follows_the_role_moves_it_once_for_each_replica)
{
    struct scenario s = scenario_start(3, 2);
    int32_t epoch = scenario_record(&s).epoch;
    for (int i = 0; i < 90; i++) {
        const struct host *leader = replica_group_leader(s.group);
        EACH_HOST(s.group, h)
        {
            sim_process_delay_work(h->process, h == leader ? SLOW_MS : 0);
        }
        send_for(&s, 2000);
    }
    EXPECT(scenario_record(&s).epoch > epoch && scenario_record(&s).epoch <= epoch + 3);
    scenario_finish(&s);
}

/* --- zones --- */

static void move_to_zone(struct scenario *s, struct host *h, const char *zone)
{
    h->zone = zone;
    host_kill(h, 0);
    sim_run_for(s->sim, 2 * ELECTION_MS);
}

TEST(slow, the_only_replica_in_another_zone_stays_in_sync)
{
    struct scenario s = scenario_start(3, 2);
    move_to_zone(&s, s.leader, "east");
    move_to_zone(&s, s.follower, "east");
    move_to_zone(&s, s.third, "EAST");
    struct host *leader = scenario_await_whole(&s);
    struct host *slow = &s.group->hosts[(leader->index + 1) % 3];
    move_to_zone(&s, slow, "west");
    sim_process_delay_work(slow->process, SLOW_MS);
    scenario_await_send(&s);
    send_for(&s, 2 * DROP_MS);
    EXPECT_EQ(scenario_set_size(&s), 3);
    EXPECT(has_finding(leader, "replica_slow") && has_finding(leader, "zone_needed"));
    move_to_zone(&s, &s.group->hosts[(leader->index + 2) % 3], "north");
    send_for(&s, DROP_MS);
    EXPECT_EQ(scenario_set_size(&s), 2);
    world_heal(s.world);
    EXPECT(!has_finding(scenario_await_whole(&s), "zone_needed"));
    scenario_finish(&s);
}

/* --- the name server --- */

TEST(slow, a_leader_that_cannot_register_hands_over_to_a_replica_that_can)
{
    struct scenario s = scenario_start(3, 2);
    sim_partition(s.sim, s.leader->ip, GROUP_NAMESRV_IP, FOREVER_MS);
    sim_partition(s.sim, s.follower->ip, GROUP_NAMESRV_IP, FOREVER_MS);
    send_for(&s, HANDOVER_MS);
    EXPECT(replica_group_leader(s.group) == s.third);
    scenario_finish(&s);
}

TEST(slow, nothing_moves_while_the_name_server_is_away_for_all_or_when_it_returns)
{
    for (int64_t away_ms = 40000; away_ms <= 70000; away_ms += 10000) {
        struct scenario s = scenario_start(3, 2);
        buf_clear(&s.leader->log);
        EACH_HOST(s.group, h)
        {
            sim_partition(s.sim, h->ip, GROUP_NAMESRV_IP, away_ms);
        }
        sim_run_for(s.sim, away_ms + HANDOVER_MS);
        expect_no_change(&s);
        scenario_finish(&s);
    }
}
