/* The leadership of a shard returns to the replica that it prefers, and does not flap (F18). */
#include "kit/sim_slow_link.h"
#include "sim/scenario.h"

enum { MINUTE_MS = 60000, SLOW_MS = 300 };

/* Sends once a second. Each send must be acknowledged. */
static void send_for(struct scenario *s, int64_t ms)
{
    for (int64_t end_ms = sim_now_ms(s->sim) + ms; sim_now_ms(s->sim) < end_ms;) {
        scenario_send(s, 1);
        sim_run_for(s->sim, 1000);
    }
}

static bool first_host_leads(struct scenario *s)
{
    return replica_group_leader(s->group) == &s->group->hosts[0];
}

/* The group is shard 0, and the first host, which it prefers, leads. */
static struct scenario start_shard(const char *shards)
{
    struct replica_group_options options = {.hosts = 3,
                                            .settings = {"minInSyncReplicas=2", shards}};
    struct world *w = world_new(SCENARIO_SEED, &options, 2);
    host_start(&w->group->hosts[0]);
    sim_run_for(w->sim, ELECTION_MS);
    world_start(w);
    struct scenario s = scenario_of(w);
    EXPECT(first_host_leads(&s));
    return s;
}

static void crash_first_host(struct scenario *s)
{
    host_kill(s->leader, ELECTION_MS);
    scenario_await_leader(s, s->leader);
    scenario_await_whole(s);
    scenario_await_send(s);
}

TEST(spread, the_leadership_returns_a_minute_after_the_host_but_only_with_shards)
{
    for (int has_shards = 0; has_shards <= 1; has_shards++) {
        struct scenario s = start_shard(has_shards ? "shards=3" : "shards=1");
        crash_first_host(&s);
        int32_t epoch = scenario_record(&s).epoch;
        send_for(&s, 50000);
        EXPECT(!first_host_leads(&s));
        send_for(&s, 30000);
        EXPECT_EQ(first_host_leads(&s), has_shards);
        sim_run_for(s.sim, 5 * MINUTE_MS);
        EXPECT_EQ(scenario_record(&s).epoch, epoch + has_shards);
        scenario_finish(&s);
    }
}

TEST(spread, an_operators_transfer_holds_until_the_former_leader_restarts)
{
    struct scenario s = start_shard("shards=3");
    EXPECT_EQ(world_command(s.world, s.leader, "transfer", -1), RESPONSE_SUCCESS);
    struct host *chosen = scenario_await_whole(&s);
    host_kill(chosen, ELECTION_MS);
    sim_isolate(s.sim, s.leader->ip, 2 * ELECTION_MS);
    sim_run_for(s.sim, 65 * MINUTE_MS);
    EXPECT(!first_host_leads(&s));
    host_stop(s.leader, 0);
    sim_run_for(s.sim, 2 * MINUTE_MS);
    EXPECT(first_host_leads(&s));
    scenario_finish(&s);
}

TEST(spread, a_replica_with_a_slow_disk_or_link_or_without_etcd_is_passed_over)
{
    for (int kind = 0; kind < 3; kind++) {
        struct scenario s = start_shard("shards=3");
        crash_first_host(&s);
        int32_t epoch = scenario_record(&s).epoch;
        if (kind == 0) sim_process_delay_work(s.leader->process, SLOW_MS);
        if (kind == 1) sim_slow_link(s.sim, s.leader->ip, SLOW_MS / 2, FOREVER_MS);
        if (kind == 2) sim_partition(s.sim, s.leader->ip, GROUP_ETCD_IP, FOREVER_MS);
        send_for(&s, 3 * MINUTE_MS);
        EXPECT_EQ(scenario_record(&s).epoch, epoch);
        world_heal(s.world);
        send_for(&s, 3 * MINUTE_MS);
        EXPECT(first_host_leads(&s));
        scenario_finish(&s);
    }
}

TEST(spread, a_replica_that_was_slow_only_as_the_leader_waits_for_an_hour)
{
    struct scenario s = start_shard("shards=3");
    sim_process_delay_work(s.leader->process, SLOW_MS);
    send_for(&s, MINUTE_MS);
    sim_process_delay_work(s.leader->process, 0);
    int32_t epoch = scenario_record(&s).epoch;
    send_for(&s, MINUTE_MS);
    sim_run_for(s.sim, 55 * MINUTE_MS);
    EXPECT(!first_host_leads(&s) && scenario_record(&s).epoch == epoch);
    sim_run_for(s.sim, 6 * MINUTE_MS);
    EXPECT(first_host_leads(&s));
    scenario_finish(&s);
}

TEST(spread, a_host_that_keeps_failing_gets_the_leadership_twice_from_each_other_replica)
{
    struct scenario s = start_shard("shards=3");
    int returns = 0;
    for (int i = 0; i < 12; i++) {
        host_kill(s.leader, ELECTION_MS);
        sim_run_for(s.sim, 3 * MINUTE_MS);
        returns += first_host_leads(&s);
    }
    EXPECT(returns >= 2 && returns <= 4);
    sim_run_for(s.sim, 2 * MINUTE_MS);
    EXPECT(first_host_leads(&s));
    scenario_finish(&s);
}
