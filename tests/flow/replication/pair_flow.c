/* A master and its slaves: the stream, result codes, metadata, and what a slave answers. */
#include "flow/replication/pair_kit.h"

#include "broker/feature.h"
#include "broker/group_settings.h"
#include "broker/master_slave/change_format.h"
#include "broker/master_slave/master_client.h"
#include "codec/body/table_pages.h"
#include "flow/scripted_replies.h"
#include "flow/security/signed_caller.h"
#include "timer/timer.h"

#include <stdio.h>
#include <stdlib.h>

#define SECOND_SLAVE "brokerRole=SLAVE\nbrokerId=2\n"

/* Starts a master with topic T as node 0, and a slave as node 1. */
static struct pair_world *start_pair(const char *master_keys, const char *slave_keys)
{
    struct pair_world *w = pair_new();
    flow_make_topic(pair_start(w, 0, master_keys), "T", 1);
    pair_start(w, 1, slave_keys);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    return w;
}

static int32_t send_code(struct flow *f, const char *body)
{
    return flow_send(f, "T", 0, "", body).code;
}

static void set_key(struct flow *f, const char *pair)
{
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, pair, NULL), RESPONSE_SUCCESS);
}

static void delete_topic(struct flow *f, const char *topic)
{
    struct delete_topic_header header = {.topic = slice_text(topic)};
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &header, NULL, NULL),
              RESPONSE_SUCCESS);
}

/* Connects to the master's replication port from a machine, and reports an offset. */
static struct caller *report_from(struct pair_world *w, const char *ip, int64_t offset)
{
    uint8_t report[8];
    struct loop *loop = sim_loop_new(sim_process_new(w->sim, ip));
    struct caller *c = caller_open(w->sim, loop, w->nodes[0].advertised, PAIR_HA_PORT);
    caller_pause(c, true);
    put_be64(report, (uint64_t)offset);
    caller_send(c, slice_of(report, sizeof report));
    sim_run_for(w->sim, 100);
    return c;
}

/* --- the port --- */

TEST(pair, a_master_opens_its_port_only_when_a_slave_has_registered)
{
    struct pair_world *w = pair_new();
    struct flow *master = pair_start(w, 0, "");
    EXPECT_EQ(send_code(master, "one"), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_code(master, REQUEST_GET_ALL_DELAY_OFFSET, NULL, NULL, NULL, NULL), 0);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_EQ(pair_status(master).mode, REPLICATION_NONE);

    struct flow *slave = pair_start(w, 1, AS_SLAVE);
    EXPECT(!pair_is_ready(slave));
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT(pair_is_ready(slave));
    EXPECT_EQ(pair_status(master).replicas.count, 1);
    EXPECT_TEXT(pair_bodies(slave, "T"), "one");
    pair_free(w);
}

TEST(pair, a_slave_that_starts_first_finds_its_master)
{
    struct pair_world *w = pair_new();
    struct flow *slave = pair_start(w, 1, AS_SLAVE);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT(!pair_is_ready(slave) && pair_status(slave).problem.n);
    struct flow *master = pair_start(w, 0, AS_SYNC_MASTER);
    sim_run_for(w->sim, 5000);
    EXPECT_EQ(send_code(master, "one"), RESPONSE_SUCCESS);
    pair_free(w);
}

TEST(pair, h1_a_host_that_is_no_slave_is_not_served_and_not_counted)
{
    struct pair_world *w = start_pair(AS_SYNC_MASTER, AS_SLAVE);
    struct flow *master = &w->nodes[0];
    int64_t before = pair_status(master).totals.strangers;
    struct caller *stranger = report_from(w, "10.0.0.66", pair_status(master).max_offset);
    caller_pause(stranger, false);
    EXPECT(caller_ended(stranger, 1000));
    EXPECT_EQ(pair_status(master).totals.strangers, before + 1);
    EXPECT_EQ(pair_status(master).replicas.count, 1);
    caller_close(stranger);
    pair_free(w);
}

TEST(pair, h1_two_connections_of_one_slave_count_once)
{
    struct pair_world *w = start_pair(AS_SYNC_MASTER "minInSyncReplicas=3", AS_SLAVE);
    struct flow *master = &w->nodes[0];
    int64_t refused = pair_status(master).totals.strangers;
    struct caller *second = report_from(w, w->nodes[1].advertised, pair_status(master).max_offset);
    EXPECT_EQ(pair_status(master).totals.strangers, refused);
    EXPECT_EQ(pair_status(master).replicas.count, 1);
    EXPECT_EQ(send_code(master, "one"), RESPONSE_SYSTEM_ERROR);
    caller_close(second);
    pair_start(w, 2, SECOND_SLAVE);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_EQ(send_code(master, "one"), RESPONSE_SUCCESS);
    pair_free(w);
}

TEST(pair, ha_allowed_hosts_admits_a_slave_that_is_not_registered)
{
    struct pair_world *w = pair_new();
    struct flow *master = pair_start(w, 0, AS_SYNC_MASTER "haAllowedHosts=10.7.0.1, 10.8.0.0/16");
    struct caller *allowed = report_from(w, "10.8.3.4", 0);
    EXPECT_EQ(pair_status(master).replicas.count, 1);
    struct caller *other = report_from(w, "10.9.3.4", 0);
    EXPECT_EQ(pair_status(master).replicas.count, 1);
    EXPECT_OK(config_set(&master->config, SLICE("haAllowedHosts"), SLICE("slave.example")));
    EXPECT_ERR(broker_check_config(&master->config), ERR_CONFIG);
    caller_close(allowed);
    caller_close(other);
    pair_free(w);
}

TEST(pair, a_slave_copies_whatever_address_it_has_registered)
{
    static const char *const keys[] = {AS_SLAVE "brokerIP1=192.0.2.7", AS_SLAVE "brokerIP1=mq2"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        struct pair_world *w = start_pair(AS_SYNC_MASTER, keys[i]);
        struct flow *master = &w->nodes[0];
        EXPECT_EQ(send_code(master, "one"), RESPONSE_SUCCESS);
        /* With the slave connected, its request from another host earns nothing. */
        EXPECT_EQ(flow_code(master, REQUEST_GET_ALL_DELAY_OFFSET, NULL, NULL, NULL, NULL), 0);
        struct caller *other = report_from(w, PAIR_CLIENT_IP, pair_status(master).max_offset);
        EXPECT_EQ(pair_status(master).replicas.count, 1);
        EXPECT_EQ(pair_status(master).findings.count, 0);
        caller_close(other);
        pair_free(w);
    }
}

TEST(pair, a_master_admits_the_broker_ip2_of_its_slave_and_reports_other_hosts)
{
    struct pair_world *w =
        start_pair("", AS_SLAVE "brokerIP2=10.5.0.2\nhaMasterAddress=10.0.0.1:1");
    struct flow *master = &w->nodes[0];
    struct caller *refused = report_from(w, "10.5.0.3", 0);
    struct replication_status status = pair_status(master);
    EXPECT_EQ(status.findings.count, 1);
    EXPECT_TEXT(status.findings.items[0].name, "slave_refused");
    struct slice problem = pair_status(&w->nodes[1]).problem;
    EXPECT(memmem(problem.p, problem.n, "haAllowedHosts", 14));
    struct caller *admitted = report_from(w, "10.5.0.2", 0);
    EXPECT_EQ(pair_status(master).replicas.count, 1);
    caller_close(refused);
    caller_close(admitted);
    pair_free(w);
}

/* --- result codes --- */

TEST(pair, h12_a_send_that_no_slave_confirms_gets_code_12_and_is_delivered)
{
    struct pair_world *w = start_pair(AS_SYNC_MASTER, AS_SLAVE);
    struct flow *master = &w->nodes[0];
    EXPECT_EQ(send_code(master, "one"), RESPONSE_SUCCESS);
    EXPECT_EQ(pair_status(&w->nodes[1]).confirm_offset, pair_status(master).max_offset);
    pair_stop(&w->nodes[1]);
    EXPECT_EQ(send_code(master, "two"), RESPONSE_FLUSH_SLAVE_TIMEOUT);
    EXPECT_EQ(flow_send(master, "T", 0, "WAIT=false", "three").code, RESPONSE_SUCCESS);
    sim_run_for(w->sim, 1000); /* That send was answered before its sync made it visible. */
    EXPECT_TEXT(pair_bodies(master, "T"), "one two three");
    EXPECT_EQ(pair_status(master).totals.unconfirmed_sends, 1);
    pair_free(w);
}

TEST(pair, in_sync_replicas_can_change_while_the_master_runs)
{
    struct pair_world *w = pair_new();
    struct flow *master = pair_start(w, 0, "brokerRole=SYNC_MASTER");
    EXPECT_EQ(send_code(master, "one"), RESPONSE_SUCCESS);
    set_key(master, "inSyncReplicas=2");
    EXPECT_EQ(send_code(master, "two"), RESPONSE_FLUSH_SLAVE_TIMEOUT);
    set_key(master, "inSyncReplicas=1");
    EXPECT_EQ(send_code(master, "three"), RESPONSE_SUCCESS);
    pair_free(w);
}

TEST(pair, a_master_degrades_down_to_min_in_sync_replicas_and_then_stores_nothing)
{
    struct pair_world *w =
        start_pair("brokerRole=SYNC_MASTER\ninSyncReplicas=3\nminInSyncReplicas=2\n", AS_SLAVE);
    struct flow *master = &w->nodes[0];
    EXPECT_EQ(send_code(master, "one"), RESPONSE_FLUSH_SLAVE_TIMEOUT);
    set_key(master, "enableAutoInSyncReplicas=true");
    EXPECT_EQ(send_code(master, "two"), RESPONSE_SUCCESS);
    pair_stop(&w->nodes[1]);
    struct sent refused = flow_send(master, "T", 0, "", "three");
    EXPECT_EQ(refused.code, RESPONSE_SYSTEM_ERROR);
    EXPECT_TEXT(slice_text(refused.remark), "in-sync replicas not enough");
    EXPECT_TEXT(pair_bodies(master, "T"), "one two");
    pair_free(w);
}

TEST(pair, h6_an_acknowledged_message_survives_a_power_cut_of_both)
{
    struct pair_world *w = start_pair(AS_SYNC_MASTER, AS_SLAVE);
    EXPECT_EQ(send_code(&w->nodes[0], "one"), RESPONSE_SUCCESS);
    pair_cut_power(&w->nodes[1]);
    pair_cut_power(&w->nodes[0]);
    EXPECT_TEXT(pair_bodies(pair_start(w, 1, ""), "T"), "one");
    pair_free(w);
}

/* --- logs that do not fit --- */

TEST(pair, h8_a_new_slave_copies_from_the_first_file)
{
    struct pair_world *w = pair_new();
    struct flow *master = pair_start(w, 0, "");
    char *filler = must_zero(PAIR_LOG_FILE_BYTES / 2);
    memset(filler, 'x', PAIR_LOG_FILE_BYTES / 2 - 1);
    EXPECT_EQ(send_code(master, "one"), RESPONSE_SUCCESS);
    for (int i = 0; i < 4; i++) {
        EXPECT_EQ(flow_send(master, "U", 0, "", filler).code, RESPONSE_SUCCESS);
    }
    struct flow *slave = pair_start(w, 1, AS_SLAVE);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_TEXT(pair_bodies(slave, "T"), "one");
    EXPECT_EQ(pair_status(slave).max_offset, pair_status(master).max_offset);
    free(filler);
    pair_free(w);
}

TEST(pair, h8_a_master_that_lost_its_store_changes_nothing_on_the_slave)
{
    struct pair_world *w = start_pair(AS_SYNC_MASTER, AS_SLAVE);
    struct flow *master = &w->nodes[0], *slave = &w->nodes[1];
    EXPECT_EQ(send_code(master, "one"), RESPONSE_SUCCESS);
    pair_commit(master, "T", 1);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    pair_stop(master);
    pair_wipe(master);
    pair_start(w, 0, AS_SYNC_MASTER);
    /* At first the slave is ahead. Later the master's log is longer, but has other records. */
    for (int round = 0; round < 2; round++) {
        sim_run_for(w->sim, 2 * PAIR_SETTLE_MS);
        EXPECT(pair_status(slave).diverged && !pair_is_ready(slave));
        EXPECT_TEXT(pair_bodies(slave, "T"), "one");
        EXPECT_EQ(flow_offset(slave, "G", "T", 0), 1);
        EXPECT_EQ(flow_send(master, "U", 0, "", "two").code, RESPONSE_FLUSH_SLAVE_TIMEOUT);
        EXPECT_EQ(flow_send(master, "U", 0, "", "three").code, RESPONSE_FLUSH_SLAVE_TIMEOUT);
    }
    pair_free(w);
}

/* --- metadata --- */

TEST(pair, a_slave_follows_the_creation_and_deletion_of_topics)
{
    struct pair_world *w = start_pair("", AS_SLAVE);
    struct flow *master = &w->nodes[0], *slave = &w->nodes[1];
    EXPECT_EQ(flow_send(master, "U", 0, "", "old").code, RESPONSE_SUCCESS);
    sim_run_for(w->sim, 500); /* A message of an unknown topic does not wait for the interval. */
    EXPECT_TEXT(pair_bodies(slave, "U"), "old");
    pair_commit(master, "U", 1);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_EQ(flow_offset(slave, "G", "U", 0), 1);

    delete_topic(master, "U");
    sim_run_for(w->sim, 2 * PAIR_SETTLE_MS);
    EXPECT(!pair_has_topic(slave, "U") && !flow_is_there(slave, "/store/consumequeue/U"));
    EXPECT_EQ(flow_send(master, "U", 0, "", "new").code, RESPONSE_SUCCESS);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_TEXT(pair_bodies(slave, "U"), "new");
    EXPECT_EQ(flow_offset(slave, "G", "U", 0), -1);
    pair_free(w);
}

TEST(pair, a_topic_that_is_created_again_at_any_moment_keeps_its_new_messages)
{
    struct pair_world *w = start_pair("", AS_SLAVE "haSyncMetadataInterval=100");
    struct flow *master = &w->nodes[0];
    for (int pause_ms = 0; pause_ms < 330; pause_ms += 7) {
        delete_topic(master, "T");
        sim_run_for(w->sim, pause_ms);
        EXPECT_EQ(send_code(master, "new"), RESPONSE_SUCCESS);
        sim_run_for(w->sim, 500);
        EXPECT_TEXT(pair_bodies(&w->nodes[1], "T"), "new");
    }
    pair_free(w);
}

static void list_as(struct topic *topic, const char *name)
{
    topic->config.name = slice_text(name);
    flat_row_invalidate(&topic->row);
}

/* A Java master reads its table and the version one after the other. Returns the entry of a new
 * topic U, which the master lists under another name until the caller corrects it. */
static struct topic *create_unlisted_topic(struct flow *master)
{
    flow_make_topic(master, "U", 1);
    struct topic *topic = (struct topic *)topics_find(master->broker->topics, SLICE("U"));
    list_as(topic, "Other");
    return topic;
}

TEST(pair, a_table_that_is_older_than_its_version_costs_no_message)
{
    struct pair_world *w = start_pair("", AS_SLAVE);
    struct flow *master = &w->nodes[0], *slave = &w->nodes[1];
    struct topic *topic = create_unlisted_topic(master);
    sim_run_for(w->sim, 3 * PAIR_SETTLE_MS);
    EXPECT(!pair_has_topic(slave, "U"));
    list_as(topic, "U");
    EXPECT_EQ(flow_send(master, "U", 0, "", "kept").code, RESPONSE_SUCCESS);
    sim_run_for(w->sim, 2 * PAIR_SETTLE_MS);
    EXPECT(flow_is_there(slave, "/store/consumequeue/U"));
    EXPECT_TEXT(pair_bodies(slave, "U"), "kept");
    pair_free(w);
}

TEST(pair, a_table_that_is_older_than_its_version_is_copied_again)
{
    struct pair_world *w = start_pair("", AS_SLAVE);
    struct flow *slave = &w->nodes[1];
    struct topic *topic = create_unlisted_topic(&w->nodes[0]);
    for (int ms = 0; ms < PAIR_SETTLE_MS && !pair_has_topic(slave, "Other"); ms += 10)
        sim_run_for(w->sim, 10);
    EXPECT(pair_has_topic(slave, "Other"));
    list_as(topic, "U");
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT(pair_has_topic(slave, "U") && !pair_has_topic(slave, "Other"));
    pair_free(w);
}

TEST(pair, a_slave_signs_its_requests)
{
#define INNER "innerClientAuthenticationCredentials={\"accessKey\":\"inner\",\"secretKey\":\"s\"}\n"
    struct pair_world *w = pair_new();
    pair_start(w, 0, INNER "authenticationEnabled=true");
    struct flow *signing = pair_start(w, 1, AS_SLAVE INNER);
    struct flow *anonymous = pair_start(w, 2, SECOND_SLAVE);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT(pair_is_ready(signing) && !pair_is_ready(anonymous));
    struct slice problem = pair_status(anonymous).problem;
    EXPECT(problem.n && memmem(problem.p, problem.n, "code 16", 7));
    pair_free(w);
}

TEST(pair, a_slave_has_the_settings_of_its_master_also_after_its_promotion)
{
    struct pair_world *w = pair_new();
    struct flow *master = pair_start(w, 0, "brokerRole=SYNC_MASTER");
    set_key(master, "fileReservedTime=168\ninSyncReplicas=2");
    struct flow *slave = pair_start(w, 1, AS_SLAVE);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_EQ(slave->config.store.clean_reserved_hours, 168);
    set_key(slave, "fileReservedTime=500");
    set_key(master, "cleanFileForciblyEnable=false");
    sim_run_for(w->sim, 500);
    EXPECT_EQ(slave->config.store.clean_reserved_hours, 500);
    /* The master's own file stays in charge of it. */
    pair_stop(master);
    pair_start(w, 0, "fileReservedTime=200");
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    pair_stop(master);
    pair_stop(slave);
    pair_start(w, 1, "");
    EXPECT_EQ(slave->config.store.clean_reserved_hours, 200);
    EXPECT_EQ(slave->config.store.in_sync_replicas, 1);
    pair_free(w);
}

TEST(pair, a_topic_that_is_created_again_at_once_has_no_deleted_message_on_the_slave)
{
    struct pair_world *w = start_pair("", AS_SLAVE);
    struct flow *master = &w->nodes[0], *slave = &w->nodes[1];
    flow_make_topic(master, "T", 2);
    EXPECT_EQ(send_code(master, "deleted"), RESPONSE_SUCCESS);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    delete_topic(master, "T");
    flow_make_topic(master, "T", 2);
    EXPECT_EQ(flow_send(master, "T", 1, "", "kept").code, RESPONSE_SUCCESS);
    sim_run_for(w->sim, 2000);
    pair_stop(master);
    pair_stop(slave);
    EXPECT_EQ(send_code(pair_start(w, 1, ""), "new"), RESPONSE_SUCCESS);
    EXPECT_TEXT(pair_bodies(slave, "T"), "new");
    EXPECT_EQ(flow_pull(slave, "T", 1, 0, "*").count, 1);
    pair_free(w);
}

/* --- offsets --- */

/* Of five messages, G has consumed one according to both disks, and two according to both brokers.
 */
static struct pair_world *start_consumed_pair(void)
{
    struct pair_world *w = start_pair("", AS_SLAVE);
    for (int i = 0; i < 5; i++) {
        EXPECT_EQ(send_code(&w->nodes[0], "m"), RESPONSE_SUCCESS);
    }
    pair_commit(&w->nodes[0], "T", 1);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    set_key(&w->nodes[0], "flushConsumerOffsetInterval=60000");
    pair_commit(&w->nodes[0], "T", 2);
    sim_run_for(w->sim, 300);
    return w;
}

static void expect_offset_on_both(struct pair_world *w, int64_t queue_offset)
{
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_EQ(flow_offset(&w->nodes[0], "G", "T", 0), queue_offset);
    EXPECT_EQ(flow_offset(&w->nodes[1], "G", "T", 0), queue_offset);
}

TEST(pair, a_slave_has_each_offset_within_a_moment)
{
    struct pair_world *w = start_consumed_pair();
    for (int i = 0; i < 40; i++) {
        pair_commit(&w->nodes[0], "T", i % 6);
        sim_run_for(w->sim, 300);
        EXPECT_EQ(flow_offset(&w->nodes[1], "G", "T", 0), i % 6);
    }
    pair_free(w);
}

TEST(pair, a_master_that_has_crashed_gets_the_offsets_that_were_committed_on_its_slave)
{
    struct pair_world *w = start_consumed_pair();
    pair_cut_power(&w->nodes[0]);
    pair_commit(&w->nodes[1], "T", 4);
    EXPECT_EQ(flow_offset(pair_start(w, 0, ""), "G", "T", 0), 1);
    expect_offset_on_both(w, 4);
    pair_commit(&w->nodes[0], "T", 3);
    expect_offset_on_both(w, 3);
    pair_free(w);
}

static const struct frame *know_no_changes(const struct rpc_request *request)
{
    static struct frame unknown = {.code = RESPONSE_REQUEST_CODE_NOT_SUPPORTED};
    return request->code == REQUEST_GET_SLAVE_CHANGES ? &unknown : NULL;
}

TEST(pair, a_master_that_sends_only_whole_tables_also_gets_the_offsets_of_its_slave)
{
    scripted_reply = know_no_changes;
    struct pair_world *w = start_consumed_pair();
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    pair_stop(&w->nodes[0]);
    pair_commit(&w->nodes[1], "T", 4);
    pair_start(w, 0, "");
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    expect_offset_on_both(w, 4);
    scripted_reply = NULL;
    pair_free(w);
}

TEST(pair, offsets_for_the_master_survive_a_restart_of_the_slave)
{
    struct pair_world *w = start_consumed_pair();
    pair_stop(&w->nodes[0]);
    pair_commit(&w->nodes[1], "T", 9);
    pair_stop(&w->nodes[1]);
    pair_start(w, 1, AS_SLAVE);
    pair_start(w, 0, "");
    expect_offset_on_both(w, 5);
    pair_free(w);
}

TEST(pair, an_offset_from_the_slave_does_not_undo_a_reset)
{
    struct pair_world *w = start_consumed_pair();
    struct reset_offset_header reset = {.group = SLICE("G"), .topic = SLICE("T"), .is_force = true};
    header_set(&reset, reset_offset, offset);
    header_set(&reset, reset_offset, queue_id);
    pair_stop(&w->nodes[0]);
    pair_commit(&w->nodes[1], "T", 4);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    struct flow *master = pair_start(w, 0, "");
    EXPECT_EQ(flow_code(master, REQUEST_INVOKE_BROKER_TO_RESET_OFFSET, &reset_offset_kind, &reset,
                        NULL, NULL),
              0);
    flow_pull(master, "T", 0, 0, "*"); /* A pending reset would refuse any commit. */
    expect_offset_on_both(w, 0);
    pair_free(w);
}

/* --- what a slave answers --- */

static int32_t code_of(struct flow *f, int32_t request)
{
    return flow_code(f, request, NULL, NULL, NULL, NULL);
}

TEST(pair, a_slave_refuses_what_would_write_to_its_log)
{
    struct pair_world *w = start_pair("", "brokerRole=SLAVE\nbrokerId=1");
    struct flow *slave = &w->nodes[1];
    struct sent sent = flow_send(slave, "T", 0, "", "one");
    EXPECT_EQ(sent.code, RESPONSE_SYSTEM_BUSY);
    EXPECT(strstr(sent.remark, "[REJECTREQUEST]"));
    EXPECT_EQ(flow_pull(slave, "T", 0, 0, "*").code, RESPONSE_SYSTEM_BUSY);
    EXPECT_EQ(code_of(slave, REQUEST_POP_MESSAGE), RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_EQ(code_of(slave, REQUEST_CONSUMER_SEND_MSG_BACK), RESPONSE_SYSTEM_BUSY);
    EXPECT_EQ(code_of(slave, REQUEST_END_TRANSACTION), RESPONSE_SLAVE_NOT_AVAILABLE);
    EXPECT_EQ(code_of(slave, REQUEST_RECALL_MESSAGE), RESPONSE_SLAVE_NOT_AVAILABLE);
    EXPECT_EQ(code_of(slave, REQUEST_INVOKE_BROKER_TO_RESET_OFFSET), RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(pair_status(slave).max_offset, 0);
    pair_free(w);
}

/* The features that only a master runs have no state on a slave. */
TEST(pair, a_slave_answers_every_request)
{
    static const int32_t codes[] = {
#define BROKER_REQUEST(name, code, ...) code,
#define NAMESRV_REQUEST(name, code, ...) code,
#include "catalog/requests.def"
    };
    static const char *const fields[][2] = {
        {"topic", "T"},        {"consumerGroup", "G"}, {"group", "G"},      {"groupName", "G"},
        {"queueId", "0"},      {"offset", "0"},        {"timestamp", "1"},  {"clientId", "c"},
        {"isOrder", "false"},  {"index", "0"},         {"count", "1"},      {"key", "k"},
        {"commitOffset", "0"}, {"queueOffset", "0"},   {"maxMsgNums", "1"}, {"logOffset", "0"},
    };
    struct pair_world *w = start_pair("", AS_SLAVE "metricsExporterType=LOG");
    struct flow *slave = &w->nodes[1];
    struct buf bytes = BUF_EMPTY;
    EXPECT_EQ(send_code(&w->nodes[0], "one"), RESPONSE_SUCCESS);
    pair_commit(&w->nodes[0], "T", 0);
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        struct frame_writer writer;
        struct frame_head head = {.form = FRAME_JSON, .code = codes[i], .opaque = 1000000 + (int)i};
        flow_subscribe(slave, slave->caller, "c", "G", "T", "*", 1);
        sim_run_for(w->sim, 6000); /* restores what the previous request deleted */
        buf_clear(&bytes);
        frame_begin(&writer, &bytes, &head);
        for (size_t k = 0; k < sizeof fields / sizeof *fields; k++) {
            frame_put(&writer, slice_text(fields[k][0]), slice_text(fields[k][1]));
        }
        frame_end(&writer, 0);
        caller_send(slave->caller, buf_slice(&bytes));
        struct answer *a = caller_reply(slave->caller, head.opaque, 60000);
        if (!a) fail_msg("no answer to request %d", codes[i]);
        answer_free(a);
    }
    buf_done(&bytes);
    pair_free(w);
}

static int64_t suggested_broker(struct flow *f, int64_t offset, int32_t expected_code)
{
    struct pull_reply_header reply;
    struct answer *a =
        caller_reply(f->caller, flow_pull_waiting(f, "T", 0, offset, "*", 500), 2000);
    EXPECT(a);
    EXPECT_EQ(a->frame.code, expected_code);
    EXPECT_OK(header_decode(&pull_reply_kind, &a->frame, &reply));
    EXPECT_EQ(reply.next_begin_offset, offset + (expected_code == RESPONSE_SUCCESS));
    answer_free(a);
    return reply.suggest_which_broker_id;
}

TEST(pair, a_slave_sends_consumers_back_to_a_live_master_and_serves_them_without_one)
{
    struct pair_world *w = start_pair(AS_SYNC_MASTER, AS_SLAVE);
    struct flow *slave = &w->nodes[1];
    EXPECT_EQ(send_code(&w->nodes[0], "one"), RESPONSE_SUCCESS);
    EXPECT_EQ(suggested_broker(slave, 0, RESPONSE_SUCCESS), 0);
    EXPECT_EQ(suggested_broker(slave, 1, RESPONSE_PULL_RETRY_IMMEDIATELY), 0);
    pair_stop(&w->nodes[0]);
    EXPECT(pair_is_ready(slave));
    EXPECT_EQ(suggested_broker(slave, 0, RESPONSE_SUCCESS), 0);
    EXPECT_EQ(suggested_broker(slave, 1, RESPONSE_PULL_NOT_FOUND), 0);
    /* A consumer may have read more from the master than the slave has. */
    EXPECT_EQ(suggested_broker(slave, 5, RESPONSE_PULL_NOT_FOUND), 0);
    set_key(slave, "offsetCheckInSlave=true");
    EXPECT_EQ(flow_pull(slave, "T", 0, 5, "*").code, RESPONSE_PULL_OFFSET_MOVED);
    pair_free(w);
}

/* --- large tables --- */

enum { LARGE_COUNT = 3500, SLOW_WORK_MS = 300 };

static void fill_tables(void *broker)
{
    struct broker *b = broker;
    for (int i = 0; i < LARGE_COUNT; i++) {
        char text[16];
        snprintf(text, sizeof text, "large%d", i);
        struct slice name = slice_text(text);
        topics_ensure(b->topics, name, 1, PERM_READ, false, 0);
        EXPECT(groups_find_or_create(b->groups, name));
        offsets_commit(b->offsets, SLICE("test"), name, name, 0, 0);
    }
}

static struct pair_world *start_large_master(void)
{
    struct pair_world *w = pair_new();
    struct flow *master = pair_start(w, 0, "");
    sim_call(master->loop, fill_tables, master->broker);
    return w;
}

static bool has_first_topic(void *slave)
{
    return topics_find(((struct flow *)slave)->broker->topics, SLICE("large0"));
}

static bool has_first_group(void *slave)
{
    return groups_find(((struct flow *)slave)->broker->groups, SLICE("large0"));
}

TEST(pair, a_slave_applies_large_tables_in_steps_and_may_stop_in_each)
{
    struct pair_world *w = start_large_master();
    struct flow *master = &w->nodes[0], *slave = pair_start(w, 1, AS_SLAVE);
    EXPECT(sim_run_until(w->sim, has_first_topic, slave, PAIR_SETTLE_MS));
    EXPECT(topics_count(slave->broker->topics) < LARGE_COUNT / 2);
    pair_stop(slave);
    pair_start(w, 1, AS_SLAVE);
    EXPECT(sim_run_until(w->sim, has_first_group, slave, PAIR_SETTLE_MS));
    EXPECT(groups_count(slave->broker->groups) < LARGE_COUNT / 2);
    sim_process_delay_work(slave->process, SLOW_WORK_MS);
    sim_run_for(w->sim, SLOW_WORK_MS - 1);
    EXPECT(offsets_count(slave->broker->offsets) < LARGE_COUNT);
    pair_stop(slave);

    delete_topic(master, "large3000");
    pair_start(w, 1, AS_SLAVE);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT(pair_is_ready(slave) && !pair_has_topic(slave, "large3000"));
    EXPECT_EQ(topics_count(slave->broker->topics), topics_count(master->broker->topics));
    EXPECT_EQ(groups_count(slave->broker->groups), groups_count(master->broker->groups));
    EXPECT_EQ(offsets_count(slave->broker->offsets), offsets_count(master->broker->offsets));
    pair_free(w);
}

static bool has_first_offset(void *slave)
{
    return offsets_find(((struct flow *)slave)->broker->offsets, SLICE("large0"), SLICE("large0"));
}

TEST(pair, a_slave_that_stops_while_it_adopts_offsets_saves_them_all)
{
    struct pair_world *w = start_large_master();
    struct flow *slave = pair_start(w, 1, AS_SLAVE);
    EXPECT(sim_run_until(w->sim, has_first_offset, slave, PAIR_SETTLE_MS));
    EXPECT(offsets_count(slave->broker->offsets) < LARGE_COUNT);
    pair_stop(slave);
    pair_stop(&w->nodes[0]);
    EXPECT(offsets_count(pair_start(w, 1, "")->broker->offsets) >= LARGE_COUNT);
    pair_free(w);
}

TEST(pair, a_master_serves_small_pages_on_request)
{
    const int32_t codes[] = {REQUEST_GET_ALL_TOPIC_CONFIG,
                             REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG};
    struct pair_world *w = start_large_master();
    struct caller *caller = w->nodes[0].caller;
    struct table_reader reader = {0};
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        table_reader_start(&reader, codes[i], SIZE_MAX);
        table_reader_use_small_pages(&reader);
        while (!reader.is_complete) {
            int32_t opaque =
                caller_request(caller, codes[i], reader.kind, &reader.header, SLICE(""));
            struct answer *answer = caller_reply(caller, opaque, PAIR_SETTLE_MS);
            EXPECT_OK(table_reader_take(&reader, &answer->frame));
            answer_free(answer);
        }
        EXPECT_EQ(reader.pages, LARGE_COUNT / TABLE_SMALL_PAGE_ENTRIES + 1);
    }
    table_reader_done(&reader);
    pair_free(w);
}

TEST(pair, a_slave_that_reaches_only_the_second_address_of_its_master_copies_log_and_topics)
{
    struct pair_world *w = start_pair("brokerIP1=10.7.0.1\nbrokerIP2=10.0.0.1", AS_SLAVE);
    EXPECT_EQ(send_code(&w->nodes[0], "one"), RESPONSE_SUCCESS);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT(slice_eq(pair_status(&w->nodes[1]).leader_address, SLICE("10.7.0.1:10911")));
    EXPECT(slice_eq(pair_bodies(&w->nodes[1], "T"), SLICE("one")));
    EXPECT(pair_is_ready(&w->nodes[1]));
    pair_free(w);
}

static int32_t emptied_request;

static const struct frame *reply_with_empty_table(const struct rpc_request *request)
{
    static struct frame empty;
    empty.body = SLICE("{\"dataVersion\":{\"counter\":99,\"timestamp\":1}}");
    return request->code == emptied_request ? &empty : NULL;
}

TEST(pair, a_slave_keeps_its_tables_if_the_master_sends_empty_ones)
{
    static const int32_t requests[] = {REQUEST_GET_ALL_TOPIC_CONFIG,
                                       REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG};
    struct pair_world *w = start_pair(AS_SYNC_MASTER, AS_SLAVE);
    struct flow *slave = &w->nodes[1];
    EXPECT_EQ(send_code(&w->nodes[0], "kept"), RESPONSE_SUCCESS);
    EXPECT_TEXT(pair_bodies(&w->nodes[0], "T"), "kept");
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        emptied_request = requests[i];
        scripted_reply = reply_with_empty_table;
        sim_run_for(w->sim, PAIR_SETTLE_MS);
        scripted_reply = NULL;
        EXPECT_TEXT(pair_status(slave).problem,
                    i ? "copy the groups: the table is empty, or has no version"
                      : "copy the topics: the table is empty, or has no version");
        EXPECT(pair_has_topic(slave, "T"));
        sim_run_for(w->sim, PAIR_SETTLE_MS);
        EXPECT_EQ(pair_status(slave).problem.n, 0);
    }
    EXPECT_TEXT(pair_bodies(slave, "T"), "kept");
    pair_free(w);
}

static const struct frame *fail_to_list_quotas(const struct rpc_request *request)
{
    static struct frame failure = {.code = RESPONSE_SYSTEM_ERROR};
    return request->code == REQUEST_GET_QUOTAS ? &failure : NULL;
}

TEST(pair, a_slave_copies_the_other_tables_while_an_optional_one_fails)
{
    struct pair_world *w = start_pair(AS_SYNC_MASTER, AS_SLAVE);
    scripted_reply = fail_to_list_quotas;
    flow_make_topic(&w->nodes[0], "Later", 1);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    scripted_reply = NULL;
    EXPECT(pair_has_topic(&w->nodes[1], "Later"));
    EXPECT_TEXT(pair_status(&w->nodes[1]).problem, "");
    pair_free(w);
}

/* --- a copy of the progress when the master is lost --- */

TEST(pair, a_copy_whose_records_have_arrived_is_applied_after_the_master_is_lost)
{
    struct pair_world *w = start_pair("", AS_SLAVE);
    struct flow *master = &w->nodes[0], *slave = &w->nodes[1];
    sim_process_delay_work(slave->process, 15000); /* The record is appended, but not synced. */
    EXPECT_EQ(send_code(master, "one"), RESPONSE_SUCCESS);
    pair_commit(master, "T", 1);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    pair_cut_power(master);
    sim_process_delay_work(slave->process, 0);
    EXPECT(flow_offset(slave, "G", "T", 0) < 1);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_EQ(flow_offset(slave, "G", "T", 0), 1);
    pair_free(w);
}

static const struct frame *claim_longer_log(const struct rpc_request *request)
{
    static struct frame reply = {.code = RESPONSE_SUCCESS};
    reply.body = SLICE("{\"master\":true,\"masterCommitLogMaxOffset\":1000000}");
    return request->code == REQUEST_GET_BROKER_HA_STATUS ? &reply : NULL;
}

TEST(pair, a_copy_whose_records_the_master_has_lost_does_not_hold_up_later_ones)
{
    scripted_reply = claim_longer_log;
    struct pair_world *w = start_pair("", AS_SLAVE);
    scripted_reply = NULL;
    EXPECT(!pair_is_ready(&w->nodes[1]));
    pair_stop(&w->nodes[0]);
    pair_start(w, 0, "");
    sim_run_for(w->sim, 3 * PAIR_SETTLE_MS);
    EXPECT(pair_is_ready(&w->nodes[1]));
    pair_free(w);
}

/* --- what master and slave report --- */

static bool problem_has(struct flow *f, const char *text)
{
    struct slice problem = pair_status(f).problem;
    return problem.n && memmem(problem.p, problem.n, text, strlen(text));
}

TEST(pair, a_master_has_slaves_if_its_keys_ask_for_them_and_runs_without_its_port)
{
    static const char *const keys[] = {"", "totalReplicas=2",
                                       "brokerRole=SYNC_MASTER\nhaListenPort=10911"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        struct pair_world *w = pair_new();
        struct flow *master = pair_start(w, 0, keys[i]);
        EXPECT_EQ(pair_status(master).mode, i ? REPLICATION_CLASSIC : REPLICATION_NONE);
        EXPECT_EQ(pair_status(master).problem.n > 0, i == 2);
        pair_free(w);
    }
}

TEST(pair, each_request_that_only_slaves_make_has_the_master_look_for_them)
{
    static const int32_t codes[] = {REQUEST_GET_ALL_DELAY_OFFSET, REQUEST_GET_TIMER_CHECK_POINT,
                                    REQUEST_EXCHANGE_BROKER_HA_INFO};
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        struct pair_world *w = pair_new();
        struct flow *master = pair_start(w, 0, "");
        sim_partition(w->sim, master->advertised, w->nodes[1].advertised, 60000);
        pair_start(w, 1, AS_SLAVE);
        sim_run_for(w->sim, 1000);
        code_of(master, REQUEST_GET_BROKER_CONFIG);
        sim_run_for(w->sim, 1000);
        EXPECT_EQ(pair_status(master).mode, REPLICATION_NONE);
        code_of(master, codes[i]);
        sim_run_for(w->sim, 1000);
        EXPECT_EQ(pair_status(master).mode, REPLICATION_CLASSIC);
        pair_free(w);
    }
}

TEST(pair, the_furthest_slave_confirms_a_send_and_the_status_shows_how_far)
{
    struct pair_world *w = start_pair(AS_SYNC_MASTER, AS_SLAVE "haSyncMetadataInterval=60000");
    struct flow *master = &w->nodes[0], *second = pair_start(w, 2, SECOND_SLAVE);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    sim_isolate(w->sim, second->advertised, 60000);
    EXPECT_EQ(send_code(master, "one"), RESPONSE_SUCCESS);
    int64_t confirmed = pair_status(master).max_offset;
    EXPECT_EQ(pair_status(&w->nodes[1]).leader_offset, confirmed);
    pair_stop(&w->nodes[1]);
    EXPECT_EQ(send_code(master, "two"), RESPONSE_FLUSH_SLAVE_TIMEOUT);
    EXPECT_EQ(pair_status(master).confirm_offset, confirmed);
    EXPECT_EQ(pair_status(master).totals.unconfirmed_sends, 1);
    pair_free(w);
}

TEST(pair, a_refused_host_is_reported_for_a_while_and_only_if_a_slave_is_missing)
{
    struct pair_world *w = start_pair(AS_SYNC_MASTER, AS_SLAVE);
    struct flow *master = &w->nodes[0];
    caller_close(report_from(w, "10.0.0.66", 0));
    EXPECT_EQ(pair_status(master).findings.count, 0);
    pair_stop(&w->nodes[1]);
    size_t findings = pair_status(master).findings.count;
    sim_run_for(w->sim, 30000);
    EXPECT_EQ(pair_status(master).findings.count + 1, findings);
    pair_free(w);
}

TEST(pair, a_slave_logs_the_loss_of_its_master_once_and_nothing_at_a_normal_start)
{
    struct pair_world *w = pair_new();
    pair_listen(w);
    pair_start(w, 1, AS_SLAVE);
    sim_run_for(w->sim, 500);
    pair_start(w, 0, "");
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_EQ(pair_count_logged(w, "slave.copying"), 1);
    EXPECT_EQ(pair_count_logged(w, "slave.not_copying"), 0);
    pair_stop(&w->nodes[0]);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT(pair_count_logged(w, "slave.not_copying") > 0);
    pair_listen(w);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_EQ(pair_count_logged(w, "slave."), 0);
    pair_free(w);
}

TEST(pair, a_slave_that_is_ahead_of_its_master_says_so_at_once_and_retries_every_ten_seconds)
{
    struct pair_world *w = pair_new();
    EXPECT_EQ(send_code(pair_start(w, 1, ""), "only here"), RESPONSE_SUCCESS);
    pair_stop(&w->nodes[1]);
    struct flow *master = pair_start(w, 0, "");
    sim_run_for(w->sim, 1000);
    pair_listen(w);
    struct flow *slave = pair_start(w, 1, AS_SLAVE);
    sim_run_for(w->sim, 25000);
    EXPECT_EQ(pair_count_logged(w, "slave.diverged"), 1);
    EXPECT_EQ(pair_status(slave).totals.diverged, 3);
    EXPECT(problem_has(slave, "after the log of the master"));
    /* Now only the stream can find the difference. */
    EXPECT_EQ(send_code(master, "a longer message than the slave has"), RESPONSE_SUCCESS);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT(pair_status(slave).diverged && !problem_has(slave, "haAllowedHosts"));
    pair_free(w);
}

TEST(pair, a_stopping_master_waits_for_a_slave_that_lacks_messages_and_for_no_other)
{
    for (int is_behind = 0; is_behind < 2; is_behind++) {
        struct pair_world *w = start_pair("", AS_SLAVE);
        struct flow *master = &w->nodes[0];
        if (is_behind) sim_partition(w->sim, master->advertised, w->nodes[1].advertised, 2000);
        EXPECT_EQ(send_code(master, "one"), RESPONSE_SUCCESS);
        caller_pause(master->caller, true); /* A client that does not close holds nothing up. */
        int64_t took_ms = pair_shut_down(master);
        assert_in_range(took_ms, is_behind ? 1900 : 0, is_behind ? 2900 : 1000);
        EXPECT_TEXT(pair_bodies(&w->nodes[1], "T"), "one");
        pair_free(w);
    }
}

TEST(pair, a_slave_may_be_given_the_second_address_of_its_master)
{
    struct pair_world *w = start_pair("brokerIP1=10.7.0.1\nbrokerIP2=10.0.0.1",
                                      AS_SLAVE "haMasterAddress=10.0.0.1:10912");
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT(pair_is_ready(&w->nodes[1]));
    pair_free(w);
}

TEST(pair, a_master_admits_a_registered_slave_that_has_made_no_request)
{
    struct pair_world *w = pair_new();
    sim_partition(w->sim, w->nodes[0].advertised, w->nodes[1].advertised, 60000);
    pair_start(w, 1, AS_SLAVE "brokerIP1=10.5.0.2");
    sim_run_for(w->sim, 1000);
    struct flow *master = pair_start(w, 0, AS_SYNC_MASTER);
    sim_run_for(w->sim, 1000);
    struct caller *slave = report_from(w, "10.5.0.2", 0);
    EXPECT_EQ(pair_status(master).replicas.count, 1);
    caller_close(slave);
    pair_free(w);
}

/* --- the slave's files --- */

#define CREATE_MIRROR "kind=mirror;name=m;action=create;paused=true"
#define MIRROR                                                                                     \
    "{\"namesrv\":\"" PAIR_NAMES_IP ":9876\",\"topics\":[\"T\"],"                                  \
    "\"targetBrokers\":[\"broker-a\"],\"accessKey\":\"reader\",\"secretKey\":\"mirror-secret\"}"

TEST(pair, a_slave_gets_the_secrets_of_mirrors_and_discards_the_order_state_of_its_time_as_master)
{
    static const char bridges[] = "/store/config/bridges.json",
                      order[] = "/store/config/consumerOrderInfo.json";
    struct pair_world *w = pair_new();
    struct flow *master = pair_start(w, 0, ""), *slave = &w->nodes[1];
    EXPECT_EQ(signed_code(master->caller, NULL, REQUEST_PUT_BRIDGE, CREATE_MIRROR, MIRROR), 0);
    EXPECT_OK(fs_put_file(sim_fs_disk(slave->disk), order, SLICE("{\"table\":{}}")));
    pair_start(w, 1, AS_SLAVE);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    struct slice original = arena_copy(&master->arena, sim_fs_peek(master->disk, bridges));
    EXPECT(original.n && slice_eq(sim_fs_peek(slave->disk, bridges), original));
    EXPECT(!flow_is_there(slave, order));
    pair_free(w);
}

TEST(pair, the_log_that_a_takeover_must_search_for_deliveries_does_not_grow)
{
    struct pair_world *w = start_pair("", AS_SLAVE);
    struct timer_check check;
    EXPECT_EQ(send_code(&w->nodes[0], "one"), RESPONSE_SUCCESS);
    sim_run_for(w->sim, 3 * PAIR_SETTLE_MS);
    EXPECT_OK(timers_read_check("/store", sim_fs_disk(w->nodes[1].disk), &check));
    EXPECT_EQ(check.log_offset, pair_status(&w->nodes[0]).max_offset);
    pair_free(w);
}

/* --- settings --- */

TEST(pair, only_elected_replicas_share_the_number_of_copies)
{
    struct broker_role role = {.kind = BROKER_LEADER};
    EXPECT(!group_settings_shares(&(struct broker_options){0}, SLICE("inSyncReplicas")));
    EXPECT(group_settings_shares(&(struct broker_options){.role = &role}, SLICE("inSyncReplicas")));
}

TEST(pair, a_master_sends_its_settings_only_to_a_slave_that_lacks_them)
{
    struct pair_world *w = pair_new();
    struct flow *master = pair_start(w, 0, "");
    struct change_reply reply = {0};
    set_key(master, "fileReservedTime=168");
    for (int has_them = 0; has_them < 2; has_them++) {
        struct buf body = BUF_EMPTY;
        change_request_encode(&(struct change_request){reply.next, SLICE(""), .slave_id = 1},
                              &body);
        struct answer *a =
            caller_call(master->caller, REQUEST_GET_SLAVE_CHANGES, NULL, NULL, buf_slice(&body));
        EXPECT_OK(change_reply_decode(a->frame.body, &reply));
        EXPECT_TEXT(reply.settings, has_them ? "" : "fileReservedTime=168\n");
        answer_free(a);
        buf_done(&body);
    }
    pair_free(w);
}

/* --- how often they ask --- */

static int32_t counted_code;
static int counted_requests;

static const struct frame *count_request(const struct rpc_request *request)
{
    counted_requests += request->code == counted_code;
    return NULL;
}

static int count_requests(struct pair_world *w, int32_t code, int64_t ms)
{
    counted_code = code;
    counted_requests = 0;
    scripted_reply = count_request;
    sim_run_for(w->sim, ms);
    scripted_reply = NULL;
    return counted_requests;
}

TEST(pair, a_slave_fetches_the_tables_early_only_if_they_have_changed)
{
    struct pair_world *w = start_pair("", AS_SLAVE "haSyncMetadataInterval=60000");
    EXPECT_EQ(count_requests(w, REQUEST_GET_ALL_TOPIC_CONFIG, 5000), 0);
    flow_make_topic(&w->nodes[0], "U", 1);
    sim_run_for(w->sim, 500);
    EXPECT(pair_has_topic(&w->nodes[1], "U"));
    set_key(&w->nodes[0], "fileReservedTime=168");
    sim_run_for(w->sim, 500);
    EXPECT_EQ(w->nodes[1].config.store.clean_reserved_hours, 168);
    pair_free(w);
}

TEST(pair, a_master_asks_for_its_slaves_only_while_an_uncounted_connection_could_confirm_sends)
{
    struct pair_world *w = start_pair("brokerRole=SYNC_MASTER\ninSyncReplicas=3", AS_SLAVE);
    struct flow *master = &w->nodes[0];
    EXPECT_EQ(count_requests(w, REQUEST_GET_BROKER_CLUSTER_INFO, 2000), 0);
    struct caller *second = report_from(w, w->nodes[1].advertised, pair_status(master).max_offset);
    assert_in_range(count_requests(w, REQUEST_GET_BROKER_CLUSTER_INFO, 2000), 9, 11);
    set_key(master, "inSyncReplicas=2");
    sim_run_for(w->sim, 500);
    EXPECT_EQ(count_requests(w, REQUEST_GET_BROKER_CLUSTER_INFO, 2000), 0);
    caller_close(second);
    pair_free(w);
}

/* --- masters of other kinds --- */

#define CHECKS_USERS INNER ROOT_USER "\nauthenticationEnabled=true\n"

/* Its timers are off, and it knows no request that is newer. */
static const struct frame *answer_as_rocketmq_4(const struct rpc_request *request)
{
    enum { FIRST_SKYLARK_CODE = 90000 };
    static struct frame unknown = {.code = RESPONSE_REQUEST_CODE_NOT_SUPPORTED};
    static struct frame failure = {.code = RESPONSE_SYSTEM_ERROR};
    if (request->code == REQUEST_GET_TIMER_CHECK_POINT) return &failure;
    bool is_newer = request->code >= FIRST_SKYLARK_CODE ||
                    request->code == REQUEST_EXCHANGE_BROKER_HA_INFO ||
                    request->code == REQUEST_GET_BROKER_HA_STATUS;
    return is_newer ? &unknown : NULL;
}

TEST(pair, a_slave_of_rocketmq_4_becomes_ready_without_warnings)
{
    struct pair_world *w = pair_new();
    scripted_reply = answer_as_rocketmq_4;
    pair_listen(w);
    pair_start(w, 0, CHECKS_USERS);
    struct flow *slave = pair_start(w, 1, AS_SLAVE CHECKS_USERS);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    scripted_reply = NULL;
    EXPECT(pair_is_ready(slave));
    EXPECT_EQ(pair_count_logged(w, "not_copied") + pair_count_logged(w, "slave.metadata_failed"),
              0);
    pair_free(w);
}

TEST(pair, the_log_of_a_java_master_without_files_begins_at_zero)
{
    struct master_log log;
    EXPECT_OK(master_log_decode(
        SLICE("{\"table\":{\"commitLogMinOffset\":\"-1\",\"commitLogMaxOffset\":\"0\"}}"), &log));
    EXPECT_EQ(log.min_offset, 0);
    EXPECT_OK(master_log_decode(
        SLICE("{\"table\":{\"commitLogMinOffset\":\"5\",\"commitLogMaxOffset\":\"9\"}}"), &log));
    EXPECT_EQ(log.min_offset, 5);
}

static const struct frame *refuse_changes(const struct rpc_request *request)
{
    static struct frame refusal = {.code = RESPONSE_NO_PERMISSION};
    return request->code == REQUEST_GET_SLAVE_CHANGES ? &refusal : NULL;
}

TEST(pair, offsets_that_pulls_commit_on_the_slave_reach_a_master_that_refuses_its_changes)
{
    static const int32_t codes[] = {REQUEST_PULL_MESSAGE, REQUEST_LITE_PULL_MESSAGE};
    struct pair_world *w = start_consumed_pair();
    scripted_reply = refuse_changes;
    for (int i = 0; i < 2; i++) {
        struct pull_header pull = {.topic = SLICE("T"),
                                   .consumer_group = SLICE("G"),
                                   .max_msg_nums = 1,
                                   .sys_flag = 5,
                                   .subscription = SLICE("*"),
                                   .commit_offset = 3 + i};
        EXPECT_EQ(flow_code(&w->nodes[1], codes[i], &pull_kind, &pull, NULL, NULL),
                  RESPONSE_SUCCESS);
        expect_offset_on_both(w, 3 + i);
    }
    scripted_reply = NULL;
    pair_free(w);
}

TEST(pair, an_offset_from_the_slave_does_not_undo_a_reset_from_before_the_masters_restart)
{
    struct pair_world *w = start_consumed_pair();
    struct flow *master = &w->nodes[0], *slave = &w->nodes[1];
    sim_partition(w->sim, master->advertised, slave->advertised, 3000);
    sim_run_for(w->sim, 1000);
    pair_commit(slave, "T", 4);
    EXPECT_EQ(signed_code(master->caller, NULL, REQUEST_INVOKE_BROKER_TO_RESET_OFFSET,
                          "group=G;topic=T;timestamp=0;isForce=true;offset=0;queueId=0", NULL),
              RESPONSE_SUCCESS);
    flow_pull(master, "T", 0, 0, "*");
    sim_fs_set_time(master->disk, tasks_wall_ms(rpc_tasks(master->loop)));
    pair_stop(master);
    pair_start(w, 0, "");
    pair_listen(w);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    expect_offset_on_both(w, 0);
    EXPECT_EQ(pair_count_logged(w, "slave.offset_not_returned"), 1);
    pair_free(w);
}

/* --- users --- */

static int32_t ask_about_user(struct flow *f, int32_t code)
{
    return signed_code(f->caller, "root", code, "username=u", "{\"password\":\"u-secret\"}");
}

static bool knows_user(struct flow *f)
{
    return signed_code(f->caller, "u", REQUEST_GET_BROKER_CONFIG, "", NULL) == RESPONSE_SUCCESS;
}

TEST(pair, only_a_slave_accepts_a_repeated_user_and_its_next_round_restores_the_masters_users)
{
    struct pair_world *w = pair_new();
    struct flow *master = pair_start(w, 0, CHECKS_USERS);
    struct flow *slave = pair_start(w, 1, AS_SLAVE CHECKS_USERS "haSyncMetadataInterval=20000");
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_EQ(ask_about_user(slave, REQUEST_AUTH_CREATE_USER), RESPONSE_SUCCESS);
    EXPECT_EQ(ask_about_user(slave, REQUEST_AUTH_CREATE_USER), RESPONSE_SUCCESS);
    EXPECT(knows_user(slave));
    sim_run_for(w->sim, 20000);
    EXPECT(!knows_user(slave));
    EXPECT_EQ(ask_about_user(master, REQUEST_AUTH_CREATE_USER), RESPONSE_SUCCESS);
    EXPECT(ask_about_user(master, REQUEST_AUTH_CREATE_USER) != RESPONSE_SUCCESS);
    pair_free(w);
}

TEST(pair, the_log_tells_the_deletion_of_an_acl_from_its_creation)
{
    struct pair_world *w = pair_new();
    struct flow *master = pair_start(w, 0, CHECKS_USERS);
    pair_listen(w);
    signed_add_user(master->caller, "u", "Topic:T", NULL);
    EXPECT_EQ(pair_count_logged(w, "acl.set subject=\"User:u\""), 1);
    EXPECT_EQ(signed_code(master->caller, "root", REQUEST_AUTH_DELETE_ACL, "subject=User:u", NULL),
              0);
    EXPECT_EQ(pair_count_logged(w, "acl.deleted subject=\"User:u\""), 1);
    pair_free(w);
}

TEST(pair, the_deletion_of_a_user_names_the_mirrors_that_it_owned)
{
    struct pair_world *w = pair_new();
    struct caller *c = pair_start(w, 0, CHECKS_USERS)->caller;
    EXPECT_EQ(signed_code(c, "root", REQUEST_AUTH_CREATE_USER, "username=u",
                          "{'password':'u-secret','userType':'Super'}"),
              0);
    EXPECT_EQ(signed_code(c, "u", REQUEST_PUT_BRIDGE, CREATE_MIRROR, MIRROR), 0);
    struct answer *a = caller_reply(
        c, signed_begin(c, "root", REQUEST_AUTH_DELETE_USER, "username=u", NULL), 1000);
    EXPECT(a);
    EXPECT_TEXT(a->frame.body, "mirror m");
    answer_free(a);
    pair_free(w);
}
