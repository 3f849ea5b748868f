/* Settings and accounts that all replicas of a failover group share, and the checks of etcd. */
#include "sim/scenario.h"

#include <stdio.h>

enum { COPY_MS = 1500 };

static int32_t set_key(struct scenario *s, struct host *h, const char *text)
{
    struct rpc_request r = {.code = REQUEST_UPDATE_BROKER_CONFIG, .body = slice_text(text)};
    return group_client_call(&s->world->admin, h, &r);
}

static void expect_retention(struct scenario *s, int hours)
{
    sim_run_for(s->sim, COPY_MS);
    for (int i = 0; i < s->group->options.hosts; i++) {
        EXPECT_EQ(s->group->hosts[i].config.store.clean_reserved_hours, hours);
    }
}

TEST(settings, a_key_holds_on_present_and_future_replicas)
{
    struct scenario s = scenario_start(3, 2);
    EXPECT_EQ(set_key(&s, s.follower, "fileReservedTime=100"), 0);
    expect_retention(&s, 100);
    EXPECT_EQ(set_key(&s, s.leader, "fileReservedTime=168\ncleanFileForciblyEnable=false"), 0);
    host_cut_power(s.leader, STAY_DOWN);
    EXPECT(!scenario_await_leader(&s, s.leader)->config.store.clean_forcibly);
    host_wipe(s.leader);
    host_start(s.leader);
    scenario_await_whole(&s);
    expect_retention(&s, 168);
    host_kill(s.third, STAY_DOWN);
    host_start(s.third);
    EXPECT_EQ(s.third->config.store.clean_reserved_hours, 168);
    scenario_finish(&s);
}

TEST(settings, the_flush_type_changes_without_an_election)
{
    struct scenario s = scenario_start(3, 2);
    for (int i = 0; i < 6; i++) {
        const char *key = i % 2 ? "flushDiskType=SYNC_FLUSH" : "flushDiskType=ASYNC_FLUSH";
        EXPECT_EQ(set_key(&s, s.leader, key), 0);
        scenario_send(&s, 5);
        sim_run_for(s.sim, COPY_MS);
        EXPECT_EQ(s.third->config.store.flush_disk_type, i % 2 ? SYNC_FLUSH : ASYNC_FLUSH);
        EXPECT(scenario_await_leader(&s, NULL) == s.leader);
    }
    host_cut_power(s.leader, STAY_DOWN);
    scenario_await_leader(&s, s.leader);
    host_start(s.leader);
    scenario_await_whole(&s);
    scenario_finish(&s);
}

TEST(settings, a_key_of_one_machine_changes_only_the_replica_that_is_asked)
{
    struct scenario s = scenario_start(3, 2);
    EXPECT_EQ(set_key(&s, s.follower, "brokerElectionPriority=1\naccessLogEnable=true"), 0);
    EXPECT(s.follower->config.skylark.access_log && !s.leader->config.skylark.access_log);
    EXPECT_EQ(set_key(&s, s.leader, "accessLogEnable=true"), 0);
    EXPECT(set_key(&s, s.third, "accessLogEnable=true\nfileReservedTime=1") > 0);
    EXPECT(set_key(&s, s.third, "brokerIP1=10.9.9.9") > 0);
    expect_retention(&s, 72);
    EXPECT(!s.third->config.skylark.access_log);
    scenario_finish(&s);
}

TEST(settings, a_saved_value_that_a_replica_cannot_use_costs_no_other_key)
{
    struct scenario s = scenario_start(2, 2);
    host_kill(s.follower, STAY_DOWN);
    sim_fs_restart(s.follower->disk);
    EXPECT_OK(fs_put_file(sim_fs_disk(s.follower->disk), GROUP_ROOT "/config/groupSettings",
                          SLICE("flushDiskType=OF_A_LATER_RELEASE\nfileReservedTime=100\n")));
    host_start(s.follower);
    EXPECT(host_has_logged(s.follower, "config.group_setting_refused key=\"flushDiskType\""));
    EXPECT_EQ(s.follower->config.store.flush_disk_type, SYNC_FLUSH);
    EXPECT_EQ(s.follower->config.store.clean_reserved_hours, 100);
    scenario_await_whole(&s);
    scenario_finish(&s);
}

TEST(settings, a_leader_that_is_given_its_own_address_keeps_leading)
{
    struct scenario s = scenario_start(2, 2);
    char key[32];
    snprintf(key, sizeof key, "brokerIP1=%s", s.leader->ip);
    EXPECT_EQ(set_key(&s, s.leader, key), 0);
    EXPECT(host_has_logged(s.leader, "broker.advertising"));
    sim_run_for(s.sim, COPY_MS);
    scenario_send(&s, 3);
    EXPECT_EQ(scenario_record(&s).epoch, 1);
    scenario_finish(&s);
}

TEST(settings, a_leader_refuses_an_address_that_its_group_would_not_learn)
{
    static const char *const keys[] = {"brokerIP1=10.9.9.9", "brokerIP2=mq2", "listenPort=32001",
                                       "haListenPort=32002"};
    struct scenario s = scenario_start(2, 2);
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        EXPECT(set_key(&s, s.leader, keys[i]) > 0);
    char same[48];
    snprintf(same, sizeof same, "brokerIP2=\nlistenPort=%d", s.leader->config.broker.listen_port);
    EXPECT_EQ(set_key(&s, s.leader, same), 0);
    scenario_send(&s, 3);
    scenario_finish(&s);
}

TEST(settings, a_key_reaches_replicas_whose_disks_are_nearly_full)
{
    struct scenario s = scenario_start(3, 2);
    EXPECT_EQ(set_key(&s, s.leader, "cleanFileForciblyEnable=false"), 0);
    for (int i = 0; i < 3; i++) {
        sim_fs_set_used(s.group->hosts[i].disk, 93);
    }
    sim_run_for(s.sim, 75000);
    EXPECT_EQ(host_status(s.third).disk_used_percent, 93);
    EXPECT_EQ(set_key(&s, s.follower, "fileReservedTime=24"), 0);
    expect_retention(&s, 24);
    scenario_free(&s);
}

TEST(settings, a_key_is_not_acknowledged_without_replicas_unless_it_lifts_that_need)
{
    struct scenario s = scenario_start(2, 2);
    host_kill(s.follower, STAY_DOWN);
    sim_run_for(s.sim, ELECTION_MS);
    EXPECT_EQ(set_key(&s, s.leader, "fileReservedTime=168"), RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_EQ(set_key(&s, s.leader, "minInSyncReplicas=1"), 0);
    host_start(s.follower);
    scenario_await_whole(&s);
    expect_retention(&s, 168);
    scenario_free(&s);
}

static int32_t create_user(struct scenario *s, struct host *h, const char *body)
{
    struct create_user_header header = {.username = SLICE("shop")};
    struct rpc_request r = {REQUEST_AUTH_CREATE_USER, &create_user_kind, &header,
                            .body = slice_text(body)};
    return group_client_call(&s->world->admin, h, &r);
}

static void repeat_account_changes(struct scenario s, int32_t late_code)
{
    struct host *order[] = {s.follower, s.leader, s.third};
    struct delete_acl_header header = {.subject = SLICE("User:shop")};
    struct rpc_request delete_acl = {REQUEST_AUTH_DELETE_ACL, &delete_acl_kind, &header};
    for (int i = 0; i < 3; i++) {
        EXPECT_EQ(create_user(&s, order[i], "{\"password\":\"a\"}"), 0);
        EXPECT_EQ(group_client_call(&s.world->admin, order[i], &delete_acl), 0);
        EXPECT_EQ(create_user(&s, order[i], "{\"password\":\"b\"}"), RESPONSE_NO_PERMISSION);
    }
    sim_run_for(s.sim, 11000);
    EXPECT_EQ(create_user(&s, s.leader, "{\"password\":\"a\"}"), late_code);
    scenario_free(&s);
}

TEST(settings, a_tool_may_send_a_change_of_accounts_to_each_replica)
{
    struct world *w = world_new(SCENARIO_SEED, &(struct replica_group_options){.hosts = 3}, 2);
    /* A cluster that has a group record already is not founded as a managed one. */
    fake_etcd_put(w->group->etcd, SLICE("/skylark/DefaultCluster/older"), SLICE("{}"));
    world_start(w);
    repeat_account_changes(scenario_of(w), RESPONSE_NO_PERMISSION);
}

/* The first request may have gone to another group at any time. */
TEST(settings, a_managed_group_accepts_an_identical_user_at_any_time)
{
    repeat_account_changes(scenario_start(3, 2), RESPONSE_SUCCESS);
}

TEST(settings, a_calm_group_notices_that_etcd_refuses_writes)
{
    struct scenario s = scenario_start(3, 2);
    fake_etcd_faults(s.etcd)->no_space = true;
    sim_run_for(s.sim, ELECTION_MS);
    EXPECT(host_status(s.leader).etcd_unreachable && host_status(s.third).etcd_unreachable);
    EXPECT(host_has_logged(s.leader, "database space exceeded"));
    scenario_send(&s, 1);
    fake_etcd_faults(s.etcd)->no_space = false;
    sim_run_for(s.sim, COPY_MS);
    EXPECT(!host_status(s.leader).etcd_unreachable);
    scenario_free(&s);
}

static void expect_success(void *ctx, err_t e, const struct rpc_reply *reply)
{
    (void)ctx;
    EXPECT_OK(e);
    EXPECT_EQ(reply->frame->code, RESPONSE_SUCCESS);
}

/* The election waits for etcd while another change fails and another connection closes. */
TEST(settings, a_replica_without_a_broker_audits_overlapping_changes_with_their_own_outcomes)
{
    struct scenario s = scenario_start_with(
        &(struct replica_group_options){.hosts = 1,
                                        .settings = {"minInSyncReplicas=1", "auditLogFile=/x"}},
        1);
    struct replica_command_header header = {.action = SLICE("elect"), .replica_id = -1};
    struct rpc_request election = {REQUEST_REPLICA_COMMAND, &replica_command_kind, &header,
                                   .timeout_ms = ELECTION_MS, .done = expect_success};
    struct rpc_request query = {REQUEST_GET_BROKER_CONFIG};
    fake_etcd_restore(s.etcd, NULL);
    host_kill(s.leader, 0);
    sim_run_for(s.sim, COPY_MS);
    buf_clear(&s.leader->log);

    sim_partition(s.sim, s.leader->ip, GROUP_ETCD_IP, 300);
    rpc_peer_request(s.world->admin.peers[0], &election);
    EXPECT_EQ(set_key(&s, s.leader, "brokerIP1=10.9.9.9"), RESPONSE_INVALID_PARAMETER);
    EXPECT_EQ(group_client_call(&s.producer->client, s.leader, &query), RESPONSE_SUCCESS);
    rpc_peer_disconnect(s.producer->client.peers[0]);
    sim_run_for(s.sim, 100);
    EXPECT(host_has_logged(s.leader, "\"brokerIP1=10.9.9.9\" outcome=\"INVALID_PARAMETER\""));
    EXPECT(!host_has_logged(s.leader, "request=\"REPLICA_COMMAND\""));
    sim_run_for(s.sim, COPY_MS);
    EXPECT(host_has_logged(s.leader, "request=\"REPLICA_COMMAND\""));
    EXPECT(host_has_logged(s.leader, "outcome=\"SUCCESS\""));
    scenario_free(&s);
}

TEST(settings, a_replica_without_a_broker_reads_its_accounts_only_when_the_file_changes)
{
    static const char path[] = GROUP_ROOT "/config/accounts.json";
    struct scenario s = scenario_prepare(&(struct replica_group_options){
        .hosts = 1,
        .settings = {"minInSyncReplicas=1", "authenticationEnabled=true",
                     "initAuthenticationUser={\"username\":\"root\",\"password\":\"12345678\"}"}});
    host_start(s.leader);
    sim_run_for(s.sim, ELECTION_MS);
    EXPECT(sim_fs_peek(s.leader->disk, path).n);
    EXPECT(!host_has_logged(s.leader, "front.accounts_not_read"));

    fake_etcd_stop(s.etcd);
    host_kill(s.leader, 0);
    sim_run_for(s.sim, COPY_MS);
    uint64_t opens = sim_fs_calls(s.leader->disk, SIM_OPEN);
    sim_run_for(s.sim, COPY_MS);
    EXPECT_EQ(sim_fs_calls(s.leader->disk, SIM_OPEN), opens);
    EXPECT_OK(fs_put_file(sim_fs_disk(s.leader->disk), path, SLICE("{")));
    sim_run_for(s.sim, COPY_MS);
    EXPECT(host_has_logged(s.leader, "front.accounts_not_read"));
    scenario_free(&s);
}
