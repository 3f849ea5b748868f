/* Replicas under Apache RocketMQ's controller: ids, roles, the sync-state set, and their status. */
#include "failover/controller/controlled.h"
#include "kit/sim_slow_link.h"
#include "os/scrape.h"
#include "sim/fake_controller.h"
#include "sim/scenario.h"

#include <stdio.h>

#define CONTROLLER_IP "10.0.0.7"
#define OTHER_IP "10.0.0.6"

enum {
    MASTER_ID = 1,
    SLAVE_ID = 2,
    SETTLE_MS = 1500,
    POLL_MS = 5000, /* syncBrokerMetadataPeriod */
    ROLE_RETRY_MS = 3000,
};

static struct scenario s;
static struct fake_controller *controller;
static struct fake_controller *other; /* A second server, which no replica knows at first. */

/* --- what a replica answers --- */

static void keep_body(void *ctx, err_t e, const struct rpc_reply *reply)
{
    EXPECT_OK(e);
    *(struct slice *)ctx = arena_copy(&s.group->arena, reply->frame->body);
}

static struct slice ask(struct host *h, int32_t code)
{
    struct slice body = {0};
    struct rpc_request request = {code, .done = keep_body, .ctx = &body};
    EXPECT_EQ(group_client_call(&s.world->admin, h, &request), RESPONSE_SUCCESS);
    return body;
}

static struct replication_status ask_status(struct host *h)
{
    struct replication_status status;
    EXPECT_OK(bean_decode(&replication_status_bean, ask(h, REQUEST_GET_REPLICATION_STATUS),
                          &s.group->arena, "status", &status));
    return status;
}

static void expect_problem(struct host *h, const char *start)
{
    struct slice problem = ask_status(h).problem;
    if (!slice_starts(problem, slice_text(start)))
        fail_msg("the problem is not \"%s\": %.*s", start, SLICE_ARG(problem));
}

static void expect_role(struct host *h, enum replica_role role, int32_t epoch)
{
    struct replication_status status = ask_status(h);
    EXPECT_EQ(status.role, role);
    EXPECT_EQ(status.epoch, epoch);
    EXPECT_EQ(status.connected, role == REPLICA_SLAVE);
    EXPECT_TEXT(status.problem, "");
}

static bool is_ready(struct host *h)
{
    struct health health = {0};
    controlled_health(h->controlled, &health);
    return health.ready;
}

/* --- what the controller sees --- */

static bool is_in_set(int64_t id)
{
    return group_view_find(&controller->view, id)->in_sync;
}

static bool is_alive(int64_t id)
{
    return controller->heartbeat_connections[id];
}

/* Runs the simulation, so that the controllers' counts cover exactly that time. */
static void observe(int64_t ms)
{
    buf_clear(&controller->requests);
    buf_clear(&other->requests);
    sim_run_for(s.sim, ms);
}

static int count(const struct host *h, int32_t code)
{
    return fake_controller_count(controller, h, code);
}

static void refuse(int32_t request, int32_t code)
{
    controller->refused_request = request;
    controller->refusal = code;
}

/* --- steps --- */

/* The hosts are down. The first one to start gets MASTER_ID. */
static void begin(const char *setting, const char *second_setting)
{
    struct replica_group_options options = {
        .hosts = 2,
        .controller_addr = CONTROLLER_IP FAKE_CONTROLLER_PORT,
        .settings = {setting, second_setting},
    };
    s = scenario_prepare(&options);
    controller = fake_controller_new(s.sim, CONTROLLER_IP);
    other = fake_controller_new(s.sim, OTHER_IP);
}

static void start(struct host *h)
{
    host_start(h);
    sim_run_for(s.sim, SETTLE_MS);
}

static void notify(struct host *h)
{
    ask(h, REQUEST_NOTIFY_BROKER_ROLE_CHANGED);
}

static void begin_pair(const char *setting)
{
    begin(setting, NULL);
    start(s.leader);
    start(s.follower);
    EXPECT(is_in_set(MASTER_ID) && is_in_set(SLAVE_ID));
}

/* The popping consumer is cut off, because a slave has only an earlier copy of its progress. */
static void start_clients(void)
{
    world_start_clients(s.world, s.leader);
    sim_isolate(s.sim, s.world->popper.client.ip, FOREVER_MS);
    group_client_pin(&s.producer->client, s.leader);
    scenario_send(&s, 3);
}

static void elect(int64_t id)
{
    fake_controller_elect(controller, id);
    notify(s.leader);
    notify(s.follower);
    sim_run_for(s.sim, SETTLE_MS);
}

static void end(void)
{
    fake_controller_free(controller);
    fake_controller_free(other);
    scenario_free(&s);
}

/* --- ids --- */

TEST(controlled, the_first_replica_becomes_the_master_and_the_second_its_slave)
{
    begin_pair(NULL);
    EXPECT_TEXT(sim_fs_peek(s.follower->disk, GROUP_ROOT "/brokerIdentity"),
                "DefaultCluster#broker-a#2");
    EXPECT(host_has_logged(s.leader, "controller.set_changed epoch=1 set_epoch=2 in_sync=1,2\n"));
    s.world->monitor.min_copies = 2;
    start_clients();
    expect_role(s.leader, REPLICA_MASTER, 1);
    expect_role(s.follower, REPLICA_SLAVE, 1);
    EXPECT(is_ready(s.leader) && is_ready(s.follower));

    struct replication_status status = ask_status(s.leader);
    EXPECT_EQ(status.replicas.count, 1);
    const struct replica_status *slave = &status.replicas.items[0];
    EXPECT(slave->id == SLAVE_ID && slave->connected && slave->in_sync);
    EXPECT_TEXT(slave->address, s.follower->address);
    EXPECT_EQ(slave->offset, status.max_offset);
    EXPECT_EQ(slave->lag_bytes, 0);
    EXPECT_EQ(status.confirm_offset, status.max_offset);
    end();
}

TEST(controlled, replicas_that_are_offered_the_same_id_get_distinct_ones)
{
    begin(NULL, NULL);
    refuse(REQUEST_CONTROLLER_APPLY_BROKER_ID, RESPONSE_CONTROLLER_NOT_LEADER);
    start(s.leader);
    start(s.follower);
    EXPECT_EQ(count(s.leader, REQUEST_CONTROLLER_GET_NEXT_BROKER_ID), 1);
    EXPECT_EQ(ask_status(s.leader).id, -1);

    refuse(0, 0);
    sim_run_for(s.sim, SETTLE_MS);
    EXPECT_EQ(controller->view.count, 2);
    EXPECT_EQ(ask_status(s.leader).id + ask_status(s.follower).id, MASTER_ID + SLAVE_ID);
    end();
}

TEST(controlled, an_offer_of_id_0_is_refused)
{
    begin(NULL, NULL);
    controller->next_id = 0;
    start(s.leader);
    expect_problem(s.leader, "the controller offers no valid id");
    EXPECT_EQ(count(s.leader, REQUEST_CONTROLLER_APPLY_BROKER_ID), 0);
    end();
}

TEST(controlled, a_replica_registers_again_and_reports_if_the_controller_has_lost_its_id)
{
    begin_pair(NULL);
    controller->view.count = 1;
    controller->next_id = SLAVE_ID;
    notify(s.follower);
    sim_run_for(s.sim, SETTLE_MS);
    expect_problem(s.follower, "the controller does not know replica 2");
    end();
}

/* --- the link to the controllers --- */

TEST(controlled, a_settled_group_beats_every_second_and_polls_at_the_configured_period)
{
    begin_pair(NULL);
    buf_clear(&s.leader->log);
    observe(2 * POLL_MS);
    EACH_HOST(s.group, h)
    {
        assert_in_range(count(h, REQUEST_BROKER_HEARTBEAT), 9, 10);
        assert_in_range(count(h, REQUEST_CONTROLLER_GET_SYNC_STATE_DATA), 1, 2);
        EXPECT_EQ(count(h, REQUEST_CONTROLLER_ELECT_MASTER), 0);
        EXPECT_EQ(count(h, REQUEST_CONTROLLER_ALTER_SYNC_STATE_SET), 0);
    }
    EXPECT(!host_has_logged(s.leader, "controller."));
    end();
}

TEST(controlled, failed_requests_are_repeated_after_a_pause)
{
    begin(NULL, NULL);
    refuse(REQUEST_CONTROLLER_GET_METADATA_INFO, RESPONSE_SYSTEM_ERROR);
    host_start(s.leader);
    observe(3000);
    assert_in_range(count(s.leader, REQUEST_CONTROLLER_GET_METADATA_INFO), 8, 10);
    expect_problem(s.leader, "the controller answers code 1");
    EXPECT(!is_ready(s.leader));

    refuse(0, 0);
    sim_run_for(s.sim, SETTLE_MS);
    expect_role(s.leader, REPLICA_MASTER, 1);
    end();
}

static int32_t set_key(struct host *h, const char *text)
{
    struct rpc_request request = {REQUEST_UPDATE_BROKER_CONFIG, .body = slice_text(text)};
    return group_client_call(&s.world->admin, h, &request);
}

/* A controller starts an election when the connection of the master's heartbeats closes. */
TEST(controlled, a_new_list_of_controllers_keeps_the_connections_to_those_that_stay)
{
    begin(NULL, NULL);
    other->leader_address = controller->address;
    start(s.leader);
    uint64_t connection = controller->heartbeat_connections[MASTER_ID];
    EXPECT_EQ(set_key(s.leader, "controllerAddr=" OTHER_IP FAKE_CONTROLLER_PORT
                                ";" CONTROLLER_IP FAKE_CONTROLLER_PORT),
              RESPONSE_SUCCESS);
    sim_run_for(s.sim, SETTLE_MS);
    EXPECT(other->heartbeat_connections[MASTER_ID]);

    EXPECT_EQ(set_key(s.leader, "controllerAddr=" CONTROLLER_IP FAKE_CONTROLLER_PORT),
              RESPONSE_SUCCESS);
    sim_run_for(s.sim, SETTLE_MS);
    EXPECT(!other->heartbeat_connections[MASTER_ID]);
    EXPECT(connection && controller->heartbeat_connections[MASTER_ID] == connection);
    end();
}

/* CT5 */
TEST(controlled, a_view_with_an_older_epoch_changes_no_role)
{
    begin_pair(NULL);
    struct group_view old = controller->view;
    elect(SLAVE_ID);
    struct group_view current = controller->view;
    for (int has_old_set = 0; has_old_set <= 1; has_old_set++) {
        controller->view = old;
        if (has_old_set)
            controller->view.epoch = current.epoch;
        else
            controller->view.set_epoch = current.set_epoch;
        notify(s.follower);
        sim_run_for(s.sim, SETTLE_MS);
        EXPECT_EQ(ask_status(s.follower).role, REPLICA_MASTER);
        expect_problem(s.follower, "the controller reports master epoch");
    }
    end();
}

/* --- roles --- */

TEST(controlled, a_slave_answers_for_its_configuration_and_forwards_sends)
{
    begin_pair(NULL);
    start_clients();
    struct slice config = ask(s.follower, REQUEST_GET_BROKER_CONFIG);
    EXPECT(memmem(config.p, config.n, "brokerRole=SLAVE\n", 17));
    EXPECT_EQ(set_key(s.follower, "fileReservedTime=100"), RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(s.leader->config.store.clean_reserved_hours, 72);
    group_client_pin(&s.producer->client, s.follower);
    scenario_send(&s, 1);
    end();
}

TEST(controlled, a_notice_of_an_election_switches_the_roles_before_the_next_poll)
{
    begin_pair("syncBrokerMetadataPeriod=60000");
    start_clients();
    int64_t log_end = ask_status(s.leader).max_offset;
    elect(SLAVE_ID);
    expect_role(s.follower, REPLICA_MASTER, 2);
    expect_role(s.leader, REPLICA_SLAVE, 2);
    EXPECT(host_has_logged(s.leader, "controller.stepped_down epoch=1"));
    EXPECT(!host_has_logged(s.follower, "controller.stepped_down"));
    EXPECT(is_in_set(MASTER_ID));
    scenario_send(&s, 1);

    struct replication_status status = ask_status(s.follower);
    EXPECT_EQ(status.epochs.count, 2);
    EXPECT(status.epochs.items[1].start_offset >= log_end);
    EXPECT_EQ(status.epochs.items[0].end_offset, status.epochs.items[1].start_offset);
    EXPECT_EQ(status.epochs.items[1].end_offset, status.max_offset);
    EXPECT_EQ(ask_status(s.leader).totals.truncations, 0);
    end();
}

/* Once the controller has dropped the slave, the master confirms alone, and the election is
 * unclean. */
TEST(controlled, a_former_master_discards_what_its_successor_lacks_and_warns_if_it_was_confirmed)
{
    for (int is_confirmed = 0; is_confirmed <= 1; is_confirmed++) {
        begin_pair(NULL);
        start_clients();
        host_kill(s.follower, STAY_DOWN);
        if (!is_confirmed)
            refuse(REQUEST_CONTROLLER_ALTER_SYNC_STATE_SET, RESPONSE_CONTROLLER_NOT_LEADER);
        int32_t id = group_producer_send(s.producer, MESSAGE_PLAIN);
        sim_run_for(s.sim, SETTLE_MS);
        EXPECT_EQ(s.world->ledger->messages[id].acknowledged, is_confirmed);

        refuse(0, 0);
        fake_controller_elect(controller, SLAVE_ID);
        start(s.follower);
        notify(s.leader);
        sim_run_for(s.sim, 2 * SETTLE_MS);
        expect_role(s.leader, REPLICA_SLAVE, 2);
        EXPECT_EQ(ask_status(s.leader).totals.truncations, 1);
        EXPECT_EQ(ask_status(s.leader).max_offset, ask_status(s.follower).max_offset);
        EXPECT_EQ(host_has_logged(s.leader, "consumers may have seen some of it"), is_confirmed);
        end();
    }
}

/* CT4 */
TEST(controlled, a_restarted_master_leads_again_only_after_an_election)
{
    begin(NULL, NULL);
    start(s.leader);
    host_stop(s.leader, STAY_DOWN);
    sim_run_for(s.sim, SETTLE_MS);
    EXPECT(!s.leader->process);

    refuse(REQUEST_CONTROLLER_ELECT_MASTER, RESPONSE_CONTROLLER_ELECT_MASTER_FAILED);
    host_start(s.leader);
    observe(2900);
    EXPECT_EQ(count(s.leader, REQUEST_BROKER_HEARTBEAT), 0);
    assert_in_range(count(s.leader, REQUEST_CONTROLLER_ELECT_MASTER), 5, 6);
    expect_problem(s.leader, "the replica waits for the controller's next election");

    refuse(0, 0);
    sim_run_for(s.sim, SETTLE_MS);
    expect_role(s.leader, REPLICA_MASTER, 3);
    end();
}

TEST(controlled, a_replica_outside_the_set_reports_that_there_is_no_master)
{
    begin_pair(NULL);
    host_kill(s.follower, STAY_DOWN);
    sim_run_for(s.sim, SETTLE_MS);
    host_kill(s.leader, STAY_DOWN);
    fake_controller_elect(controller, -1);
    start(s.follower);
    expect_problem(s.follower, "the controller has elected no master");
    struct replication_status status = ask_status(s.follower);
    EXPECT(status.role == REPLICA_CANDIDATE && status.leader_id == -1);
    EXPECT_EQ(status.findings.count, 1);
    EXPECT_TEXT(status.findings.items[0].name, "no_leader");
    end();
}

TEST(controlled, a_replica_that_cannot_open_its_store_stops_its_heartbeats_and_retries)
{
    begin_pair(NULL);
    sim_fs_fail(s.follower->disk, SIM_OPEN, 1, true, ERR_IO);
    elect(MASTER_ID);
    EXPECT(host_has_logged(s.follower, "controller.role_failed"));
    EXPECT(is_alive(MASTER_ID) && !is_alive(SLAVE_ID));
    buf_clear(&s.follower->log);
    sim_run_for(s.sim, ROLE_RETRY_MS);
    EXPECT(!host_has_logged(s.follower, "controller.role_failed"));

    sim_fs_heal(s.follower->disk);
    sim_run_for(s.sim, ROLE_RETRY_MS + SETTLE_MS);
    expect_role(s.follower, REPLICA_SLAVE, 2);
    EXPECT(is_alive(SLAVE_ID) && is_in_set(SLAVE_ID));
    end();
}

/* --- the sync-state set --- */

TEST(controlled, a_master_refuses_sends_until_the_controller_has_dropped_a_lost_slave)
{
    begin_pair(NULL);
    start_clients();
    refuse(REQUEST_CONTROLLER_ALTER_SYNC_STATE_SET, RESPONSE_CONTROLLER_NOT_LEADER);
    host_kill(s.follower, STAY_DOWN);
    sim_run_for(s.sim, 2 * SETTLE_MS);
    expect_problem(s.leader, "in-sync replica 2 is gone");
    EXPECT(world_send(s.world, MESSAGE_PLAIN) != RESPONSE_SUCCESS);
    EXPECT_EQ(ask_status(s.leader).replicas.items[0].lag_bytes, -1);

    refuse(0, 0);
    sim_run_for(s.sim, SETTLE_MS);
    EXPECT(!is_in_set(SLAVE_ID));
    scenario_send(&s, 1);
    end();
}

TEST(controlled, a_slave_that_the_minimum_needs_stays_in_the_set_and_sends_are_refused)
{
    begin_pair("minInSyncReplicas=2");
    start_clients();
    host_kill(s.follower, STAY_DOWN);
    sim_run_for(s.sim, SETTLE_MS);
    EXPECT(is_in_set(SLAVE_ID));
    expect_problem(s.leader, "in-sync replicas not enough: 1 connected, and 2 are needed");
    EXPECT(world_send(s.world, MESSAGE_PLAIN) != RESPONSE_SUCCESS);
    end();
}

TEST(controlled, in_sync_replicas_raises_the_minimum_only_without_all_ack)
{
    static const struct {
        const char *setting;
        int32_t copies;
    } rows[] = {{"allAckInSyncStateSet=false", 2},
                {"allAckInSyncStateSet=true", 1},
                {"minInSyncReplicas=3", 3}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        begin("inSyncReplicas=2", rows[i].setting);
        start(s.leader);
        EXPECT_EQ(ask_status(s.leader).min_in_sync, rows[i].copies);
        end();
    }
}

static void propose_a_slave_that_then_fails(int32_t refusal)
{
    begin(NULL, NULL);
    refuse(REQUEST_CONTROLLER_ALTER_SYNC_STATE_SET, refusal);
    start(s.leader);
    start(s.follower);
    EXPECT(count(s.leader, REQUEST_CONTROLLER_ALTER_SYNC_STATE_SET) > 0);
    host_kill(s.follower, STAY_DOWN);
    sim_run_for(s.sim, 2 * SETTLE_MS);
}

TEST(controlled, a_master_does_not_wait_for_a_slave_whose_proposal_was_refused_for_certain)
{
    static const int32_t refusals[] = {
        RESPONSE_CONTROLLER_FENCED_MASTER_EPOCH, RESPONSE_CONTROLLER_INVALID_REPLICAS,
        RESPONSE_CONTROLLER_BROKER_NOT_ALIVE, RESPONSE_CONTROLLER_ALTER_SYNC_STATE_SET_FAILED};
    for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++) {
        propose_a_slave_that_then_fails(refusals[i]);
        expect_role(s.leader, REPLICA_MASTER, 1);
        end();
    }
}

/* CT1 */
TEST(controlled, a_proposal_that_may_take_effect_binds_the_master_until_a_new_election)
{
    propose_a_slave_that_then_fails(RESPONSE_CONTROLLER_NOT_LEADER);
    expect_problem(s.leader, "in-sync replica 2 is gone");
    sim_run_for(s.sim, POLL_MS);
    expect_role(s.leader, REPLICA_MASTER, 3);
    end();
}

TEST(controlled, a_slave_outside_the_set_is_not_ready_and_both_replicas_poll_often)
{
    begin(NULL, NULL);
    refuse(REQUEST_CONTROLLER_ALTER_SYNC_STATE_SET, RESPONSE_CONTROLLER_BROKER_NOT_ALIVE);
    start(s.leader);
    start(s.follower);
    observe(3000);
    EXPECT(!is_ready(s.follower));
    assert_in_range(count(s.follower, REQUEST_CONTROLLER_GET_SYNC_STATE_DATA), 8, 10);
    assert_in_range(count(s.leader, REQUEST_CONTROLLER_GET_SYNC_STATE_DATA), 8, 16);
    assert_in_range(count(s.leader, REQUEST_CONTROLLER_ALTER_SYNC_STATE_SET), 5, 6);
    end();
}

/* The second server stands for a Java slave that does not know the replication port yet. */
TEST(controlled, a_master_invites_a_live_slave_once_a_second_but_not_on_a_late_view)
{
    begin(NULL, NULL);
    start(s.leader);
    struct view_replica *slave = &controller->view.replicas[controller->view.count++];
    slave->id = SLAVE_ID;
    snprintf(slave->address, sizeof slave->address, "%s", other->address);
    controller->heartbeat_connections[SLAVE_ID] = UINT64_MAX;
    sim_run_for(s.sim, POLL_MS);
    observe(POLL_MS);
    assert_in_range(fake_controller_count(other, s.leader, REQUEST_EXCHANGE_BROKER_HA_INFO), 4, 5);

    sim_slow_link(s.sim, CONTROLLER_IP, 1100, FOREVER_MS);
    sim_run_for(s.sim, SETTLE_MS);
    observe(POLL_MS);
    EXPECT(count(s.leader, REQUEST_CONTROLLER_GET_SYNC_STATE_DATA) > 0);
    EXPECT_EQ(fake_controller_count(other, s.leader, REQUEST_EXCHANGE_BROKER_HA_INFO), 0);
    end();
}
