/* A failover group as an operator forms, converts, restarts and changes it. */
#include "sim/scenario.h"

#include "failover/failover.h"

enum { BUSY_PAUSE_MS = 20 };

TEST(operation, replicas_that_start_together_form_one_group_with_distinct_ids)
{
    struct scenario s = scenario_start(3, 2);
    struct group_record record = scenario_record(&s);
    EXPECT_EQ(record.epoch, 1);
    EXPECT_EQ(record.count, 3);
    EXPECT_EQ(group_in_sync_count(&record), 3);
    EACH_HOST(s.group, h)
    {
        const struct group_member *member = group_member_by_id(&record, host_status(h).id);
        EXPECT(member && !strcmp(member->address, h->address));
        group_client_pin(&s.producer->client, h);
        scenario_send(&s, 1);
    }
    scenario_finish(&s);
}

TEST(operation, an_idle_group_holds_no_election_and_writes_nothing)
{
    struct scenario s = scenario_start(3, 2);
    sim_run_for(s.sim, 2 * ELECTION_MS);
    int swaps = fake_etcd_counts(s.etcd).swap_requests;
    int64_t log_end = host_status(s.leader).max_offset;
    sim_run_for(s.sim, 120000);
    EXPECT_EQ(fake_etcd_counts(s.etcd).swap_requests, swaps);
    EXPECT_EQ(host_status(s.leader).max_offset, log_end);
    scenario_finish(&s);
}

TEST(operation, the_store_of_a_single_broker_becomes_a_group_with_all_its_state)
{
    struct world *w = world_new(SCENARIO_SEED, &(struct replica_group_options){.hosts = 2}, 1);
    struct host *first = &w->group->hosts[0];
    host_start_single(first);
    world_start_clients(w, first);
    w->producers[0].leaves_open = true;
    for (int i = 0; i < 20; i++)
        EXPECT_EQ(world_send(w, (enum message_kind)(i % 5)), RESPONSE_SUCCESS);
    host_stop(first, STAY_DOWN);
    sim_run_for(w->sim, 1000);
    EXPECT(!first->process);

    w->monitor.min_copies = 2;
    host_start(&w->group->hosts[1]);
    host_start(first);
    struct scenario s = scenario_of(w);
    EXPECT(s.leader == first);
    EXPECT_ERR(failover_check_alone(&first->config, sim_fs_disk(first->disk)), ERR_CONFIG);
    host_kill(first, STAY_DOWN);
    host_wipe(first);
    scenario_finish(&s);
}

static void start_producers(struct scenario *s)
{
    for (int i = 0; i < WORLD_PRODUCERS; i++)
        group_producer_run(&s->world->producers[i], BUSY_PAUSE_MS);
}

static void expect_no_failed_send(struct scenario *s)
{
    for (int i = 0; i < WORLD_PRODUCERS; i++)
        group_producer_run(&s->world->producers[i], 0);
    sim_run_for(s->sim, CLIENT_TIMEOUT_MS);
    EXPECT(s->world->ledger->last_id > 50);
    EXPECT_EQ(s->world->ledger->acknowledged, s->world->ledger->last_id);
}

static void transfer_around(int hosts)
{
    struct scenario s = scenario_start(hosts, 2);
    group_client_pin(&s.producer->client, s.leader);
    start_producers(&s);
    struct host *leader = s.leader;
    for (int i = 0; i < hosts; i++) {
        struct host *target = &s.group->hosts[(leader->index + 1) % hosts];
        sim_run_for(s.sim, 300);
        EXPECT_EQ(world_command(s.world, s.leader, "transfer", host_status(target).id),
                  RESPONSE_SUCCESS);
        leader = scenario_await_whole(&s);
        EXPECT(leader == target);
    }
    expect_no_failed_send(&s);
    scenario_finish(&s);
}

TEST(operation, transfers_in_a_pair_fail_no_send)
{
    transfer_around(2);
}

TEST(operation, transfers_among_three_fail_no_send)
{
    transfer_around(3);
}

/* The leader is restarted each time, which is the worst order. */
TEST(operation, a_rolling_restart_fails_no_send)
{
    struct scenario s = scenario_start(3, 2);
    for (int i = 0; i < WORLD_PRODUCERS; i++)
        group_producer_run(&s.world->producers[i], 4 * BUSY_PAUSE_MS);
    for (int i = 0; i < 3; i++) {
        struct host *leader = scenario_await_whole(&s);
        int starts = leader->starts;
        host_stop(leader, 500);
        EXPECT(scenario_await_whole(&s) != leader);
        EXPECT_EQ(leader->starts, starts + 1);
    }
    expect_no_failed_send(&s);
    scenario_finish(&s);
}

TEST(operation, a_restart_right_after_a_switch_fails_no_send_with_a_long_silence_limit)
{
    struct replica_group_options options = {.hosts = 3, .settings = {"replicaSilenceMillis=20000"}};
    struct world *w = world_new(SCENARIO_SEED, &options, 2);
    world_start(w);
    struct scenario s = scenario_of(w);
    int64_t id = host_status(s.follower).id;
    EXPECT_EQ(world_command(w, s.leader, "transfer", id), RESPONSE_SUCCESS);
    scenario_await_whole(&s);
    host_stop(s.third, STAY_DOWN);
    sim_run_for(s.sim, 100);
    scenario_send(&s, 1);
    scenario_free(&s);
}

TEST(operation, a_transfer_to_a_replica_outside_the_set_is_refused)
{
    struct scenario s = scenario_start(3, 2);
    int64_t id = host_status(s.third).id;
    host_kill(s.third, STAY_DOWN);
    scenario_send(&s, 1);
    EXPECT_EQ(world_command(s.world, s.leader, "transfer", id), RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(world_command(s.world, s.leader, "transfer", 99), RESPONSE_SYSTEM_ERROR);
    scenario_send(&s, 1);
    EXPECT(replica_group_leader(s.group) == s.leader);
    scenario_finish(&s);
}

TEST(operation, a_removed_replica_stays_out_until_it_is_added)
{
    struct scenario s = scenario_start(3, 2);
    int64_t id = host_status(s.third).id;
    EXPECT_EQ(world_command(s.world, s.follower, "remove", id), RESPONSE_SUCCESS);
    host_kill(s.third, 0);
    scenario_send(&s, 3);
    sim_run_for(s.sim, ELECTION_MS);
    EXPECT_EQ(scenario_set_size(&s), 2);
    EXPECT(!host_status(s.third).connected);

    /* The leader cannot be removed, nor the replica that provides the second copy. */
    EXPECT_EQ(world_command(s.world, s.leader, "remove", host_status(s.leader).id),
              RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(world_command(s.world, s.leader, "remove", host_status(s.follower).id),
              RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(world_command(s.world, s.leader, "add", id), RESPONSE_SUCCESS);
    EXPECT(scenario_await_whole(&s) == s.leader);
    scenario_finish(&s);
}

static bool has_elected_the_follower(void *ctx)
{
    struct scenario *s = ctx;
    return scenario_record(s).leader_id == host_status(s->follower).id;
}

static void elect_after_a_clean_election(int64_t delay_ms)
{
    struct scenario s = scenario_start(3, 2);
    int64_t id = host_status(s.third).id;
    host_kill(s.third, STAY_DOWN);
    scenario_send(&s, 3);
    sim_run_for(s.sim, 100);
    host_kill(s.follower, STAY_DOWN);
    host_kill(s.leader, STAY_DOWN);
    host_start(s.third);
    sim_run_for(s.sim, 2 * ELECTION_MS);
    host_start(s.follower);
    EXPECT(world_wait(s.world, has_elected_the_follower, &s, 2 * ELECTION_MS));
    sim_run_for(s.sim, delay_ms);
    EXPECT_EQ(world_command(s.world, s.third, "elect", id), RESPONSE_SYSTEM_ERROR);
    EXPECT(has_elected_the_follower(&s));
    scenario_finish(&s);
}

/* The command arrives before the replica knows the new leader, before it follows it, or later. */
TEST(operation, an_unclean_election_does_not_overrule_a_clean_one_that_came_first)
{
    for (int64_t delay_ms = 0; delay_ms < 300; delay_ms = 2 * delay_ms + 1) {
        elect_after_a_clean_election(delay_ms);
    }
}

/* This loses messages, so it also shows that the checkers notice a loss. */
TEST(operation, an_unclean_election_happens_only_by_command)
{
    struct scenario s = scenario_start(3, 2);
    int64_t id = host_status(s.third).id;
    EXPECT_EQ(world_command(s.world, s.third, "elect", id), RESPONSE_SYSTEM_ERROR);
    host_kill(s.third, STAY_DOWN);
    scenario_send(&s, 3);
    sim_run_for(s.sim, 100);
    host_kill(s.leader, STAY_DOWN);
    host_kill(s.follower, STAY_DOWN);
    host_start(s.third);
    sim_run_for(s.sim, 2 * ELECTION_MS);
    EXPECT(!replica_group_leader(s.group));

    EXPECT_EQ(world_command(s.world, s.third, "elect", id), RESPONSE_SUCCESS);
    EXPECT(scenario_await_leader(&s, NULL) == s.third);
    EXPECT_EQ(host_status(s.third).totals.unclean_elections, 1);
    world_heal(s.world);
    sim_run_for(s.sim, ELECTION_MS);
    EXPECT(world_is_whole(s.world));
    EXPECT_EQ(host_status(s.leader).totals.truncations, 1);
    const char *violation = ledger_violation(s.world->ledger);
    EXPECT(violation && (!strncmp(violation, "unequal:", 8) || !strncmp(violation, "lost:", 5) ||
                         !strncmp(violation, "taken back:", 11)));
    world_free(s.world);
}

TEST(operation, renew_begins_a_new_epoch_where_elect_changes_nothing)
{
    struct scenario s = scenario_start(3, 2);
    struct replication_status before = host_status(s.leader);
    scenario_send(&s, 5);
    EXPECT_EQ(world_command(s.world, s.leader, "elect", before.id), RESPONSE_SUCCESS);
    EXPECT_EQ(host_status(s.leader).epoch, before.epoch);
    EXPECT_EQ(world_command(s.world, s.leader, "renew", before.id), RESPONSE_SUCCESS);
    EXPECT_EQ(host_status(s.leader).epoch, before.epoch + 1);
    scenario_await_whole(&s);
    scenario_finish(&s);
}

static void hurry(void *node)
{
    failover_hurry(node);
}

TEST(operation, a_second_signal_ends_the_forwarding_of_a_former_leader)
{
    struct scenario s = scenario_start(3, 2);
    host_stop(s.leader, STAY_DOWN);
    sim_run_for(s.sim, GROUP_HANDOVER_MS / 4);
    EXPECT(s.leader->process && host_has_logged(s.leader, "failover.lingering"));
    sim_call(s.leader->loop, hurry, s.leader->failover);
    sim_run_for(s.sim, GROUP_HANDOVER_MS / 2);
    EXPECT(!s.leader->process);
    scenario_await_send(&s);
    host_start(s.leader);
    scenario_finish(&s);
}

TEST(operation, a_replica_that_has_just_started_accepts_an_unclean_election)
{
    struct scenario s = scenario_start(3, 2);
    int64_t id = host_status(s.third).id;
    host_kill(s.third, STAY_DOWN);
    scenario_send(&s, 1);
    host_kill(s.leader, STAY_DOWN);
    host_kill(s.follower, STAY_DOWN);
    host_start(s.third);
    sim_run_for(s.sim, 300);
    EXPECT_EQ(world_command(s.world, s.third, "elect", id), RESPONSE_SUCCESS);
    world_free(s.world);
}

TEST(operation, a_leader_ends_the_stream_of_a_removed_replica_that_cannot_read_the_record)
{
    struct scenario s = scenario_start(3, 2);
    sim_partition(s.sim, s.third->ip, GROUP_ETCD_IP, FOREVER_MS);
    EXPECT_EQ(world_command(s.world, s.leader, "remove", host_status(s.third).id),
              RESPONSE_SUCCESS);
    sim_run_for(s.sim, 100);
    EXPECT(!host_status(s.third).connected);
    scenario_free(&s);
}

/* Returns after how many ms the restarted host is named as the leader of a new epoch. */
static int64_t time_election(struct scenario *s, struct host *h)
{
    int32_t epoch = scenario_record(s).epoch;
    int64_t began_ms = sim_now_ms(s->sim);
    host_start(h);
    while (scenario_record(s).epoch == epoch && sim_now_ms(s->sim) - began_ms < 2 * ELECTION_MS)
        sim_run_for(s->sim, 20);
    return sim_now_ms(s->sim) - began_ms;
}

TEST(operation, a_restarted_leader_that_is_the_whole_set_is_elected_at_once)
{
    struct scenario s = scenario_start(1, 1);
    host_kill(s.leader, STAY_DOWN);
    EXPECT(time_election(&s, s.leader) < 200);
    scenario_free(&s);
}

TEST(operation, without_sync_flush_a_replica_that_has_crashed_lets_the_others_stand_first)
{
    enum { SILENCE_MS = 1200 };
    for (int is_async = 0; is_async <= 1; is_async++) {
        struct replica_group_options options = {.hosts = 2, .async_flush = is_async};
        struct scenario s = scenario_start_with(&options, 2);
        host_kill(s.leader, STAY_DOWN);
        host_kill(s.follower, STAY_DOWN);
        int64_t delay_ms = (is_async ? 5 : 2) * SILENCE_MS;
        assert_in_range(time_election(&s, s.follower), delay_ms, delay_ms + 300);
        scenario_free(&s);
    }
}

/* F18 */
TEST(operation, a_shards_leader_declines_to_lead_after_an_operators_transfer_but_not_after_a_stop)
{
    for (int stops = 0; stops <= 1; stops++) {
        struct replica_group_options options = {.hosts = 2, .settings = {"shards=3"}};
        struct scenario s = scenario_start_with(&options, 2);
        int64_t id = host_status(s.leader).id;
        if (stops)
            host_stop(s.leader, STAY_DOWN);
        else
            EXPECT_EQ(world_command(s.world, s.leader, "transfer", -1), RESPONSE_SUCCESS);
        scenario_await_leader(&s, s.leader);
        struct group_record record = scenario_record(&s);
        EXPECT_EQ(group_member_by_id(&record, id)->declines, !stops);
        scenario_free(&s);
    }
}

/* F14 */
TEST(operation, a_store_that_moves_to_another_address_keeps_its_id)
{
    struct scenario s = scenario_start(3, 2);
    int64_t id = host_status(s.follower).id;
    struct sim_fs *moved = s.follower->disk;
    host_kill(s.follower, STAY_DOWN);
    host_kill(s.third, STAY_DOWN);
    s.follower->disk = s.third->disk;
    s.third->disk = moved;
    host_start(s.third);
    sim_run_for(s.sim, ELECTION_MS);
    EXPECT_EQ(host_status(s.third).id, id);
    EXPECT(host_status(s.third).connected);
    scenario_free(&s);
}

static void take_offset(void *offset, err_t e, const struct rpc_reply *reply)
{
    EXPECT_OK(e);
    EXPECT(slice_to_i64(frame_get(reply->frame, SLICE("offset")), offset));
}

TEST(operation, a_transfer_hands_over_the_consumer_offset_that_was_committed_just_before)
{
    struct scenario s = scenario_start(2, 2);
    int64_t found = -1;
    struct update_offset_header update = {
        .consumer_group = SLICE("G"), .topic = SLICE(LEDGER_TOPIC), .commit_offset = 1};
    struct query_offset_header query = {.consumer_group = SLICE("G"), .topic = SLICE(LEDGER_TOPIC)};
    struct rpc_request commit = {REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &update};
    struct rpc_request read = {REQUEST_QUERY_CONSUMER_OFFSET, &query_offset_kind, &query,
                               .done = take_offset, .ctx = &found};
    scenario_send(&s, 5);
    EXPECT_EQ(group_client_call(&s.world->admin, s.leader, &commit), RESPONSE_SUCCESS);
    sim_run_for(s.sim, 1000);
    update.commit_offset = 2;
    EXPECT_EQ(group_client_call(&s.world->admin, s.leader, &commit), RESPONSE_SUCCESS);
    EXPECT_EQ(world_command(s.world, s.leader, "transfer", -1), RESPONSE_SUCCESS);
    EXPECT_EQ(group_client_call(&s.world->admin, s.follower, &read), RESPONSE_SUCCESS);
    EXPECT_EQ(found, 2);
    scenario_free(&s);
}
