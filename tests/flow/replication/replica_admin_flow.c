/* What a broker derives from a replication status: findings, `why send`, metrics, and the answers
 * to mqadmin. The test stands in for the failover owner, which supplies the status. */
#include "flow/flow.h"

#include "broker/replica_admin/status.h"
#include "codec/body/body_ha.h"
#include "flow/operations/why_kit.h"
#include "os/scrape.h"

#define MEMBERS(second, third)                                                                     \
    "'replicas':[{'id':1,'address':'a:1','inSync':true},{'id':2,'address':'b:1'," second "},"      \
    "{'id':3,'address':'c:1'," third "}]"
#define IN_SYNC "'connected':true,'inSync':true,'offset':900,'lagBytes':0"
#define BEHIND "'connected':true,'offset':100,'lagBytes':800"
#define DOWN "'inSync':true"
#define LEADER(fields)                                                                             \
    "{'mode':'failover','role':'leader','id':1,'epoch':4,'inSyncEpoch':7,'minInSync':2,"           \
    "'leaderId':1,'leaderAddress':'a:1','maxOffset':900,'confirmOffset':880," fields "}"
#define FOLLOWER(fields) "{'mode':'failover','role':'follower','id':2," fields "}"

static const char *const settings[] = {"metricsExporterType=PROM", NULL};

struct owner {
    struct flow *flow;
    const char *status;      /* as JSON */
    struct etcd_report etcd; /* The JSON has no field for it. */
    struct call *command;    /* a replica command that waits for its answer */
    int64_t command_id;
    struct scrape scrape;
    bool scraped;
};

static void parse(const char *json, struct arena *arena, struct replication_status *out)
{
    EXPECT_OK(bean_decode(&replication_status_bean, slice_text(json), arena, "status", out));
}

static void give_status(void *ctx, struct arena *arena, struct replication_status *out)
{
    const struct owner *owner = ctx;
    parse(owner->status, arena, out);
    out->etcd = owner->etcd;
}

static void take_command(void *ctx, struct call *call)
{
    struct owner *owner = ctx;
    struct replica_command_header header;
    EXPECT_OK(header_decode(&replica_command_kind, call->frame, &header));
    EXPECT_TEXT(header.action, "transfer");
    owner->command = call;
    owner->command_id = header.replica_id;
}

static void start_broker(void *ctx)
{
    struct owner *owner = ctx;
    struct flow *f = owner->flow;
    struct broker_options options = {
        .loop = f->loop,
        .fs = sim_fs_disk(f->disk),
        .config = &f->config,
        .replication_status = give_status,
        .replica_command = take_command,
        .replication_ctx = owner,
    };
    sim_fs_warm(f->disk);
    EXPECT_OK(addr_parse(SLICE("10.0.0.1:10911"), &options.listen));
    options.advertised = options.listen;
    EXPECT_OK(broker_new(&options, &f->broker));
}

static struct flow *owner_start(struct owner *owner, const char *status)
{
    struct flow *f = flow_start(settings);
    *owner = (struct owner){.flow = f, .status = status};
    flow_free_broker(f);
    sim_call(f->loop, start_broker, owner);
    if (f->caller) caller_close(f->caller);
    f->caller = flow_caller(f);
    return f;
}

/* Sends a request without a header, and decodes the body of its answer into the flow's arena. */
static void ask(struct flow *f, int32_t code, const char *body, const struct bean *bean, void *out)
{
    struct answer *answer = caller_call(f->caller, code, NULL, NULL, slice_text(body));
    EXPECT_EQ(answer->frame.code, RESPONSE_SUCCESS);
    EXPECT_OK(bean_decode(bean, arena_copy(&f->arena, answer->frame.body), &f->arena, "body", out));
    answer_free(answer);
}

static void expect_findings(const struct config *config, const char *json, const char *expected)
{
    struct arena arena = ARENA_EMPTY;
    struct buf names = BUF_EMPTY;
    struct replication_status status;
    parse(json, &arena, &status);
    replication_diagnose(config, &arena, &status);
    for (size_t i = 0; i < status.findings.count; i++) {
        const struct replication_finding *finding = &status.findings.items[i];
        EXPECT(finding->finding.n && finding->remedy.n);
        buf_printf(&names, "%.*s%s%s ", SLICE_ARG(finding->name), finding->is_error ? "!" : "",
                   finding->affects_sends ? "!" : "");
    }
    buf_put_u8(&names, '.');
    EXPECT_TEXT(buf_slice(&names), expected);
    buf_done(&names);
    arena_done(&arena);
}

/* One "!" marks an error, and two mark an error that affects sends. */
TEST(replica_admin, each_fault_has_its_finding)
{
    static const char *const cases[][2] = {
        {"{'mode':'none','role':'master'}", "."},
        {LEADER(MEMBERS(IN_SYNC, IN_SYNC)), "."},
        {LEADER(MEMBERS(IN_SYNC, BEHIND)), "replica_behind no_spare_replica ."},
        {LEADER(MEMBERS(IN_SYNC, "'removed':true")), "no_spare_replica ."},
        {LEADER("'problem':'too few'," MEMBERS(DOWN, BEHIND)),
         "too_few_in_sync!! replica_disconnected replica_behind ."},
        {LEADER(MEMBERS(IN_SYNC, BEHIND ",'slow':true")), "replica_slow no_spare_replica ."},
        {LEADER(MEMBERS(IN_SYNC ",'zone':'a'", IN_SYNC ",'zone':'A'")), "zone_needed ."},
        {LEADER(MEMBERS(IN_SYNC ",'zone':'a'", IN_SYNC)), "."},
        {LEADER("'minInSync':1"), "single_copy ."},
        {LEADER("'problem':'disk'," MEMBERS(IN_SYNC, IN_SYNC)), "problem!! ."},
        {LEADER("'etcdUnreachable':true," MEMBERS(IN_SYNC, IN_SYNC)), "etcd_unreachable ."},
        {LEADER("'etcdStale':true," MEMBERS(IN_SYNC, IN_SYNC)), "etcd_stale! ."},
        {FOLLOWER("'connected':true,'leaderId':1,'diskUsedPercent':74"), "."},
        {FOLLOWER("'connected':true,'leaderId':1,'diskUsedPercent':75"), "follower_disk ."},
        {FOLLOWER("'leaderId':2"), "promoting!! ."},
        {FOLLOWER("'leaderId':1"), "not_following! ."},
        {FOLLOWER("'etcdUnreachable':true"), "no_leader!! etcd_unreachable ."},
        {FOLLOWER("'leaderId':1,'diverged':true"), "diverged! ."},
        {FOLLOWER(MEMBERS("'removed':true", IN_SYNC)), "removed ."},
        {FOLLOWER("'connected':true," MEMBERS("'lacksTier':true", IN_SYNC)), "unfit_to_lead ."},
        {"{'mode':'controller','role':'candidate'}", "no_leader!! ."},
        {"{'mode':'controller','role':'slave'}", "not_following! ."},
        {"{'mode':'classic','role':'slave'}", "not_following! ."},
        {"{'mode':'classic','role':'master','minInSync':2}", "too_few_in_sync!! ."},
        {"{'mode':'classic','role':'master','minInSync':2,'replicas':[{" IN_SYNC "}]}", "."},
    };
    struct flow *f = flow_start(settings);
    struct config config = f->config;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        expect_findings(&config, cases[i][0], cases[i][1]);
    }
    config.store.role = SYNC_MASTER;
    expect_findings(&config, "{'mode':'classic','role':'master'}", "waits_for_nobody .");
    expect_findings(&config, LEADER(MEMBERS(IN_SYNC, IN_SYNC)), ".");
    flow_stop(f);
}

TEST(replica_admin, a_finding_names_the_replica_and_the_remedy_as_its_mode_requires)
{
    static const struct {
        const char *status, *finding, *remedy;
    } rows[] = {
        {LEADER(MEMBERS(IN_SYNC, BEHIND)), "replica 3 (c:1) is not in sync, 800 bytes behind",
         "wait while it catches up"},
        {LEADER(MEMBERS(IN_SYNC, DOWN)), "replica 3 (c:1) is not connected",
         "'skylark admin replica remove 3 --broker-name broker-a'"},
        {"{'mode':'controller','role':'master','replicas':[{'id':2,'address':'b:1'}]}",
         "replica 2 (b:1) is not connected",
         "cleanBrokerMetadata -a CONTROLLER -c DefaultCluster -bn broker-a -b 2"},
        {"{'mode':'classic','role':'master','replicas':[{'address':'b:1'," BEHIND "}]}",
         "slave b:1 is not in sync", "wait while it catches up"},
        {"{'mode':'classic','role':'master','minInSync':3,'replicas':[{" IN_SYNC "}]}",
         "the master has 1 in-sync slave", "start the slaves"},
        {"{'mode':'classic','role':'master','minInSync':2}", "the master has 0 in-sync slaves",
         "start the slaves"},
        {FOLLOWER("'diverged':true"), "differs from the leader's", "skylark admin cluster repair"},
    };
    struct flow *f = flow_start(settings);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct replication_status status;
        parse(rows[i].status, &f->arena, &status);
        replication_diagnose(&f->config, &f->arena, &status);
        EXPECT(status.findings.count);
        why_expect_text(status.findings.items[0].finding, rows[i].finding);
        why_expect_text(status.findings.items[0].remedy, rows[i].remedy);
    }
    flow_stop(f);
}

TEST(replica_admin, a_slave_that_is_too_old_counts_as_behind_only_if_it_lags)
{
    struct flow *f = flow_start(settings);
    for (int64_t lag_bytes = 0; lag_bytes <= 1; lag_bytes++) {
        struct replication_status status;
        parse("{'mode':'classic','role':'master','replicas':[{" BEHIND "}]}", &f->arena, &status);
        status.tier.has_old_replica = true;
        status.replicas.items[0].lag_bytes = lag_bytes;
        replication_diagnose(&f->config, &f->arena, &status);
        EXPECT_EQ(status.findings.count, 1 + lag_bytes);
        EXPECT_TEXT(status.findings.items[0].name, "tier_slave_too_old");
    }
    flow_stop(f);
}

static struct why why_send(struct flow *f, const char *text)
{
    struct why_send_header header = {.topic = SLICE("T")};
    return why_ask(f->caller, &f->arena, REQUEST_WHY_SEND, &why_send_kind, &header, text);
}

TEST(replica_admin, why_send_names_only_the_findings_that_stop_sends)
{
    struct owner owner;
    struct flow *f = owner_start(&owner, LEADER(MEMBERS(DOWN, BEHIND)));
    struct why why = why_send(f, "1 in-sync replica is connected, and minInSyncReplicas is 2");
    why_expect_text(why.sentence, "Start the missing replicas");
    EXPECT_TEXT(why_fact(&why, "inSyncReplicas"), "1");
    owner.status = LEADER("'etcdUnreachable':true," MEMBERS(IN_SYNC, DOWN));
    why_send(f, "would be accepted");
    flow_stop(f);
}

TEST(replica_admin, ha_status_and_epochs_describe_the_replica_that_is_asked)
{
    struct owner owner;
    struct flow *f = owner_start(
        &owner, LEADER("'epochs':[{'epoch':4,'startOffset':5}]," MEMBERS(BEHIND, DOWN)));
    struct ha_status ha;
    struct log_epochs epochs;
    ask(f, REQUEST_GET_BROKER_HA_STATUS, NULL, &ha_status_bean, &ha);
    EXPECT(ha.master && ha.in_sync == 0 && ha.connections.count == 1);
    EXPECT(ha.connections.items[0].diff == 800 && ha.connections.items[0].ack_offset == 100);
    ask(f, REQUEST_GET_BROKER_EPOCH_CACHE, NULL, &log_epochs_bean, &epochs);
    EXPECT(epochs.broker_id == 0 && epochs.max_offset == 900 && epochs.list.count == 1);
    owner.status = FOLLOWER("'leaderAddress':'a:1','maxOffset':70");
    ask(f, REQUEST_GET_BROKER_HA_STATUS, NULL, &ha_status_bean, &ha);
    EXPECT(!ha.master && ha.client.max_offset == 70);
    EXPECT_TEXT(ha.client.master, "a:1");
    ask(f, REQUEST_GET_BROKER_EPOCH_CACHE, NULL, &log_epochs_bean, &epochs);
    EXPECT_EQ(epochs.broker_id, 2);
    flow_stop(f);
}

TEST(replica_admin, the_leader_gives_the_sync_state_set_of_its_own_group_only)
{
    struct owner owner;
    struct flow *f = owner_start(&owner, LEADER(MEMBERS(BEHIND, DOWN)));
    struct answer *answer =
        caller_call(f->caller, REQUEST_CONTROLLER_GET_METADATA_INFO, NULL, NULL, SLICE(""));
    EXPECT_TEXT(frame_get(&answer->frame, SLICE("controllerLeaderAddress")), "a:1");
    EXPECT_TEXT(frame_get(&answer->frame, SLICE("peers")), "1:a:1;2:b:1;3:c:1;");
    answer_free(answer);
    struct replica_sets sets;
    ask(f, REQUEST_CONTROLLER_GET_SYNC_STATE_DATA, "[\"broker-a\"]", &replica_sets_bean, &sets);
    const struct replica_set *set = &sets.list.items[0];
    EXPECT(set->master_id == 1 && set->master_epoch == 4 && set->epoch == 7);
    EXPECT(set->in_sync.count == 2 && set->in_sync.items[0].alive && !set->in_sync.items[1].alive);
    EXPECT(set->behind.count == 1 && set->behind.items[0].id == 2);
    static const char *const refused[] = {"[\"broker-a\",\"b\"]", "[\"broker-a\"", "{}", ""};
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        EXPECT_EQ(
            flow_code(f, REQUEST_CONTROLLER_GET_SYNC_STATE_DATA, NULL, NULL, refused[i], NULL),
            RESPONSE_SYSTEM_ERROR);
    }
    char remark[512];
    flow_code(f, REQUEST_CONTROLLER_GET_SYNC_STATE_DATA, NULL, NULL, refused[0], remark);
    why_expect_text(slice_text(remark), "its own group broker-a, not for \"b\". Give");
    flow_stop(f);
}

static const struct elect_master_header election = {
    .broker_id = 2,
    .broker_name = SLICE("broker-a"),
    .cluster_name = SLICE("DefaultCluster"),
    .designate_elect = true,
};

static bool has_command(void *ctx)
{
    return ((struct owner *)ctx)->command;
}

static void grant_command(void *ctx)
{
    call_reply(((struct owner *)ctx)->command, RESPONSE_SUCCESS, NULL, NULL, NULL,
               SLICE(FOLLOWER("'epoch':5,'leaderId':2,'leaderAddress':'b:1'")));
}

static void refuse_command(void *ctx)
{
    call_fail(((struct owner *)ctx)->command, err_new(ERR_REFUSED, "replica 2 is behind"));
}

static struct answer *elect_master(struct owner *owner, void (*answer_command)(void *ctx))
{
    struct flow *f = owner->flow;
    owner->command = NULL;
    int32_t opaque = caller_request(f->caller, REQUEST_CONTROLLER_ELECT_MASTER, &elect_master_kind,
                                    &election, SLICE(""));
    EXPECT(sim_run_until(f->sim, has_command, owner, 1000));
    EXPECT_EQ(owner->command_id, 2);
    sim_call(f->loop, answer_command, owner);
    struct answer *answer = caller_reply(f->caller, opaque, 1000);
    EXPECT(answer);
    return answer;
}

TEST(replica_admin, elect_master_is_a_planned_switch)
{
    struct owner owner;
    struct flow *f = owner_start(&owner, LEADER(MEMBERS(IN_SYNC, IN_SYNC)));
    struct elect_master_header wrong[] = {election, election, election, election};
    wrong[0].designate_elect = false;
    wrong[1].broker_name = SLICE("broker-b");
    wrong[2].cluster_name = SLICE("Other");
    wrong[3].broker_id = -1;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        EXPECT_EQ(flow_code(f, REQUEST_CONTROLLER_ELECT_MASTER, &elect_master_kind, &wrong[i], NULL,
                            NULL),
                  RESPONSE_SYSTEM_ERROR);
        EXPECT(!owner.command);
    }
    struct answer *answer = elect_master(&owner, refuse_command);
    EXPECT_EQ(answer->frame.code, RESPONSE_SYSTEM_ERROR);
    EXPECT_TEXT(answer->frame.remark, "replica 2 is behind");
    answer_free(answer);
    answer = elect_master(&owner, grant_command);
    EXPECT_TEXT(frame_get(&answer->frame, SLICE("masterAddress")), "b:1");
    EXPECT_TEXT(frame_get(&answer->frame, SLICE("masterEpoch")), "5");
    answer_free(answer);
    flow_stop(f);
}

TEST(replica_admin, a_single_broker_refuses_and_names_the_command_to_use)
{
    struct flow *f = flow_start(settings);
    struct replica_command_header command = {.action = SLICE("elect"), .replica_id = 1};
    struct replication_status status;
    char remark[512];
    ask(f, REQUEST_GET_REPLICATION_STATUS, NULL, &replication_status_bean, &status);
    EXPECT(status.mode == REPLICATION_NONE && status.role == REPLICA_MASTER);
    EXPECT(flow_code(f, REQUEST_REPLICA_COMMAND, &replica_command_kind, &command, NULL, remark));
    why_expect_text(slice_text(remark), "etcdEndpoints");
    EXPECT_EQ(
        flow_code(f, REQUEST_CONTROLLER_ELECT_MASTER, &elect_master_kind, &election, NULL, remark),
        RESPONSE_REQUEST_CODE_NOT_SUPPORTED);
    why_expect_text(slice_text(remark), "skylark admin replica status");
    EXPECT(flow_code(f, REQUEST_CLEAN_BROKER_DATA, NULL, NULL, NULL, remark));
    why_expect_text(slice_text(remark), "skylark admin replica remove");
    flow_stop(f);
}

static void on_scraped(struct scrape *scrape)
{
    LIST_OWNER(scrape, struct owner, scrape)->scraped = true;
}

static bool is_scraped(void *ctx)
{
    return ((struct owner *)ctx)->scraped;
}

static void scrape_broker(void *ctx)
{
    struct owner *owner = ctx;
    broker_scrape(owner->flow->broker, &owner->scrape);
}

static void scrape_follower(void *ctx)
{
    struct owner *owner = ctx;
    struct replication_status status;
    parse(owner->status, &owner->flow->arena, &status);
    replication_scrape(&owner->flow->config, &status, &owner->scrape);
}

/* Returns the value of the sample whose labels contain `label`; -1 if there is none. */
static int64_t sample(const struct owner *owner, enum metric which, const char *label)
{
    struct metric_walk walk = METRIC_WALK_BEGIN;
    struct metric_sample one;
    while (metric_page_next(&owner->scrape.page, which, &walk, &one)) {
        if (memmem(one.labels.p, one.labels.n, label, strlen(label))) return one.value;
    }
    return -1;
}

static void scrape(struct owner *owner, void (*begin)(void *ctx))
{
    metric_page_done(&owner->scrape.page);
    owner->scrape.asker = &owner->flow->loop->tasks;
    owner->scrape.done = on_scraped;
    owner->scraped = false;
    sim_call(owner->flow->loop, begin, owner);
    EXPECT(sim_run_until(owner->flow->sim, is_scraped, owner, 10000));
}

TEST(replica_admin, metrics_follow_the_status)
{
    struct owner owner;
    struct flow *f =
        owner_start(&owner, LEADER("'totals':{'elections':3,'uncleanElections':1,'truncations':6,"
                                   "'strangers':5,'corruptFrames':2}," MEMBERS(BEHIND, DOWN)));
    scrape(&owner, scrape_broker);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_ROLE, "role=\"leader\""), 1);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_EPOCH, "node_id=\"broker-a\""), 4);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_IN_SYNC, ""), 1);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_UNCONFIRMED, ""), 20);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_HAS_LEADER, ""), 1);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_SLOW, "replica=\"2\""), 0);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_LAG, "replica=\"2\""), 800);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_LAG, "replica=\"3\""), -1);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_CONNECTED, "replica=\"3\""), 0);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_ELECTIONS, "kind=\"clean\""), 2);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_FAULTS, "kind=\"stranger\""), 5);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_TRUNCATIONS, ""), 6);
    EXPECT_EQ(flow_metric(f, "skylark_replication_faults_total"), 7);

    owner.status = FOLLOWER("'connected':true,'maxOffset':70,'leaderOffset':100,"
                            "'etcdUnreachable':true,'diskUsedPercent':12");
    scrape(&owner, scrape_follower);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_HAS_LEADER, "node_id=\"broker-a\""), 1);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_LAG, "replica=\"2\""), 30);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_ETCD_UP, ""), 0);
    EXPECT_EQ(sample(&owner, METRIC_DISK_USED, ""), 12);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_IN_SYNC, ""), -1);

    owner.status = "{'mode':'none','role':'master'}";
    scrape(&owner, scrape_broker);
    EXPECT_EQ(sample(&owner, METRIC_REPLICATION_ROLE, ""), -1);
    metric_page_done(&owner.scrape.page);
    flow_stop(f);
}

TEST(replica_admin, a_metric_has_the_earliest_end_of_the_certificates_of_etcds_members)
{
    struct etcd_report_row members[] = {
        {.endpoint = SLICE("a:2379"), .certificate_end_ms = 9000},
        {.endpoint = SLICE("b:2379"), .certificate_end_ms = 5000},
        {.endpoint = SLICE("c:2379")},
        {.endpoint = SLICE("d:2379"), .certificate_end_ms = 7000},
    };
    struct owner owner;
    struct flow *f = owner_start(&owner, LEADER(MEMBERS(IN_SYNC, IN_SYNC)));
    owner.etcd = (struct etcd_report){{members, sizeof members / sizeof *members}};
    scrape(&owner, scrape_broker);
    EXPECT_EQ(sample(&owner, METRIC_CERTIFICATE_END, "\"etcd\""), 5);
    metric_page_done(&owner.scrape.page);
    flow_stop(f);
}
