/* Every command that reads from a cluster names what did not answer (invariant AD3). */
#include "flow/operations/inspect_kit.h"

#include "admin/lookup.h"
#include "admin/run.h"
#include "flow/security/signed_caller.h"
#include "namesrv/namesrv.h"
#include "rpc/rpc.h"

#include <stdio.h>

enum { B = 1, SETTLE_MS = 1000, HOUR_MS = 3600000, LINE_BYTES = 256 };

enum fault { UNREGISTERED, NO_MASTER, FROZEN, REFUSING, DEAD_NAME_SERVER, FROZEN_NAME_SERVER };

enum reader_kind {
    ASKS_BROKERS,
    ASKS_NAME_SERVERS, /* It cannot notice a fault of a broker that is still registered. */
    LISTS_MEMBERS,     /* Its rows may name the fault, and then it exits with 1. */
};

/* Message ONB is on broker-b, so the answer without that broker is "not found". */
static const struct reader {
    const char *line;
    enum reader_kind kind;
} readers[] = {
    {"topic list"},
    {"topic describe T"},
    {"topic history T"},
    {"topic delete T --dry-run"},
    {"group list"},
    {"group describe G"},
    {"group history G"},
    {"group consumer G nobody"},
    {"group classes G"},
    {"group scale G --seconds 1"},
    {"group reset-offset G T --to beginning --dry-run"},
    {"message show T ONB"},
    {"message find T --key k"},
    {"message tail T --timeout 6000"},
    {"message browse T"},
    {"message browse T --key k"},
    {"message body T ONB"},
    {"message story T ONA"},
    {"message story T ONB"},
    {"dlq list"},
    {"dlq show G"},
    {"dlq export G"},
    {"timer list"},
    {"timer show"},
    {"transaction list"},
    {"cluster status", LISTS_MEMBERS},
    {"cluster can-stop 10.0.0.2 --accept-pause"},
    {"cluster export"},
    {"cluster diff --text {}"},
    {"broker resources"},
    {"broker config get fileReservedTime"},
    {"broker config diff"},
    {"replica status", LISTS_MEMBERS},
    {"user list"},
    {"user show al"},
    {"acl list"},
    {"acl show al"},
    {"acl test al Topic:T Pub"},
    {"audit list"},
    {"client list"},
    {"connection list"},
    {"subscription check G"},
    {"why queue G T 0 --broker-name broker-b"},
    {"why group G"},
    {"why message T ONB"},
    {"why send T"},
    {"why mirror m"},
    {"why rule r"},
    {"why mqtt c"},
    {"doctor", LISTS_MEMBERS},
    {"top --rounds 1"},
    {"bundle file"},
    {"mirror list"},
    {"mirror status m"},
    {"rule list"},
    {"rule status r"},
    {"rule test r --body x"},
    {"webhook list"},
    {"webhook status w"},
    {"mqtt status"},
    {"mqtt clients"},
    {"mqtt sessions"},
    {"mqtt session c"},
    {"mqtt retained #"},
    {"backup status", LISTS_MEMBERS},
    {"backup verify", LISTS_MEMBERS},
    {"quota list"},
    {"quota usage"},
    {"topicList", ASKS_NAME_SERVERS},
    {"topicList -c"},
    {"topicClusterList -t T", ASKS_NAME_SERVERS},
    {"topicRoute -t T -l", ASKS_NAME_SERVERS},
    {"topicStatus -t T"},
    {"allocateMQ -t T -i 1,2", ASKS_NAME_SERVERS},
    {"statsAll"},
    {"getBrokerLiteInfo -c DefaultCluster"},
    {"getParentTopicInfo -p L"},
    {"getLiteTopicInfo -p L -l room"},
    {"getLiteClientInfo -p L -g LG -c c"},
    {"getLiteGroupInfo -p L -g LG"},
    {"consumerProgress"},
    {"consumerProgress -g G"},
    {"consumerConnection -g G"},
    {"producerConnection -g P -t T"},
    {"getConsumerConfig -g G"},
    {"queryMsgById -t T -i ONB"},
    {"queryMsgByKey -t T -k k"},
    {"queryMsgByUniqueKey -t T -i ONB"},
    {"queryMsgByOffset -t T -b broker-b -i 0 -o 0"},
    {"printMsg -t T"},
    {"printMsgByQueue -t T -a broker-b -i 0"},
    {"consumeMessage -t T"},
    {"queryMsgTraceById -i ONB -t T"},
    {"clusterRT -a 2"},
    {"clusterList", LISTS_MEMBERS},
    {"brokerStatus -c DefaultCluster"},
    {"haStatus -c DefaultCluster"},
    {"getBrokerConfig -c DefaultCluster"},
    {"getColdDataFlowCtrInfo -c DefaultCluster"},
    {"checkRocksdbCqWriteProgress -c DefaultCluster"},
    {"getUser -c DefaultCluster -u al"},
    {"listUser -c DefaultCluster"},
    {"getAcl -c DefaultCluster -s User:al"},
    {"listAcl -c DefaultCluster"},
    {"consumerStatus -g G"},
    {"startMonitoring --rounds 1"},
    {"exportConfigs -c DefaultCluster"},
    {"exportMetadata -c DefaultCluster"},
    {"exportMetrics -c DefaultCluster"},
};

/* These read a file, one broker, or the servers whose addresses are given, or need a controller. */
static const char direct_readers[] =
    ",route diff,queryCq,getBrokerEpoch,"
    "producer,brokerConsumeStats,getNamesrvConfig,getControllerMetaData,getControllerConfig,"
    "getSyncStateSet,decodeMessageId,dumpCompactionLog,exportMetadataInRocksDB,";

static const char writers[] =
    ",topic restore,topic purge,"
    "topic resize,topic create,topic update,group create,group update,group delete,group clone,"
    "group exclude,group include,"
    "group drop-class,message send,message resend,dlq resend,dlq edit,dlq dismiss,"
    "timer cancel,transaction resume,cluster forget,cluster adopt,cluster repair,"
    "cluster apply,broker drain,broker remove,broker config set,broker config unset,"
    "replica transfer,replica add,replica remove,replica elect,replica replace,user create,"
    "user update,user delete,acl grant,acl create,acl update,acl delete,acl import,"
    "connection close,mirror create,mirror update,mirror pause,mirror resume,mirror delete,"
    "rule create,rule update,rule pause,rule resume,rule delete,webhook create,"
    "webhook update,webhook revoke,mqtt kick,quota set,quota delete,updateTopic,"
    "updateTopicList,deleteTopic,updateTopicPerm,updateOrderConf,triggerLiteDispatch,"
    "updateStaticTopic,remappingStaticTopic,updateSubGroup,updateSubGroupList,deleteSubGroup,"
    "setConsumeMode,resetOffsetByTime,skipAccumulatedMessage,cloneGroupOffset,sendMessage,"
    "checkMsgSendRT,sendMsgStatus,updateBrokerConfig,updateNamesrvConfig,updateKvConfig,"
    "deleteKvConfig,cleanExpiredCQ,cleanUnusedTopic,deleteExpiredCommitLog,wipeWritePerm,"
    "addWritePerm,resetMasterFlushOffset,updateColdDataFlowCtrGroupConfig,"
    "removeColdDataFlowCtrGroupConfig,setCommitLogReadAheadMode,switchTimerEngine,"
    "rocksDBConfigToJson,updateControllerConfig,electMaster,cleanBrokerMetadata,addBroker,"
    "removeBroker,createUser,updateUser,deleteUser,createAcl,updateAcl,deleteAcl,copyUser,"
    "copyAcl,exportPopRecord,";

#define EACH_READER(r)                                                                             \
    for (const struct reader *r = readers; (r) < readers + sizeof readers / sizeof *readers; (r)++)

TEST(missing, each_command_is_in_one_of_the_lists)
{
    const char *name;
    for (size_t i = 0; (name = admin_describe_command_at(i).name); i++) {
        char item[LINE_BYTES];
        size_t n = strlen(name);
        snprintf(item, sizeof item, ",%s,", name);
        bool is_listed = strstr(writers, item) || strstr(direct_readers, item);
        EACH_READER(r)
        {
            is_listed |= !strncmp(r->line, name, n) && (!r->line[n] || r->line[n] == ' ');
        }
        if (!is_listed) fail_msg("add '%s' to the readers or the writers", name);
    }
}

static struct team *start(void)
{
    static const char *const settings[] = {"enableLmq=true", "enableMultiDispatch=true", NULL};
    struct team *t = inspect_start(2, 2, settings);
    world_topic(t->world, "L", 1, "+message.type=LITE");
    world_topic(t->world, "Copies", 1, "");
    world_topic(t->world, "%DLQ%G", 1, "");
    world_topic(t->world, "%RETRY%G", 1, "");
    inspect_run(t, "group create G");
    inspect_run(t, "updateSubGroup -g LG -c DefaultCluster --attributes +lite.bind.topic=L");
    inspect_run(t, "user create al --password secret");
    inspect_run(t, "rule create r --topic T --target-topic Copies --paused");
    inspect_send(t, (struct inspect_message){0, .properties = "UNIQ_KEY=ONA;KEYS=k"});
    inspect_send(t, (struct inspect_message){B, .properties = "UNIQ_KEY=ONB;KEYS=k"});
    sim_run_for(t->world->sim, SETTLE_MS);
    return t;
}

static void inject(struct grpc_world *w, enum fault fault)
{
    struct config *config = &w->brokers[B].config;
    if (fault == FROZEN_NAME_SERVER) sim_isolate(w->sim, "10.0.0.8", HOUR_MS);
    if (fault == FROZEN || fault >= DEAD_NAME_SERVER) return;
    world_stop_broker(w, B);
    if (fault == NO_MASTER) {
        EXPECT_OK(config_set(config, SLICE("brokerId"), SLICE("1")));
        EXPECT_OK(config_set(config, SLICE("brokerRole"), SLICE("SLAVE")));
    } else if (fault == REFUSING) {
        EXPECT_OK(config_set(config, SLICE("authenticationEnabled"), SLICE("true")));
    }
    if (fault != UNREGISTERED) world_start_broker(w, B);
    sim_run_for(w->sim, SETTLE_MS);
}

/* A frozen broker thaws between two commands, so that it stays registered. */
static int run(struct team *t, enum fault fault, const char *line)
{
    const char *names = fault >= DEAD_NAME_SERVER ? " -n 10.0.0.1:9876;10.0.0.8:9876" : "";
    const char *timeout = strstr(line, "--timeout") ? "" : " --timeout 3000";
    if (fault == FROZEN) sim_process_freeze(t->world->brokers[B].process, true);
    int status = team_run(t, inspect_text(t, "%s%s%s", line, names, timeout));
    if (fault == FROZEN) sim_process_freeze(t->world->brokers[B].process, false);
    sim_run_for(t->world->sim, 100);
    return status;
}

/* A row of a route also has the name, so only the words of a complaint count. */
static bool names_fault(const char *output, const struct reader *r, enum fault fault, int status)
{
    if (fault >= DEAD_NAME_SERVER) return strstr(output, "10.0.0.8:9876");
    if (strstr(output, "10.0.0.2:10911: no answer")) return false;
    if (r->kind == LISTS_MEMBERS && status == ADMIN_FAILED) return strstr(output, "broker-b");
    return strstr(output, "broker broker-b");
}

static void walk(enum fault fault)
{
    struct team *t = start();
    int omissions = 0;
    inject(t->world, fault);
    EACH_READER(r)
    {
        if (r->kind == ASKS_NAME_SERVERS && (fault == FROZEN || fault == REFUSING)) continue;
        int status = run(t, fault, r->line);
        if (status >= 0 && names_fault(t->output, r, fault, status)) continue;
        fprintf(stderr, "--- %s: status %d\n%.600s\n", r->line, status, t->output);
        omissions++;
    }
    team_stop(t);
    EXPECT_EQ(omissions, 0);
}

TEST(missing, readers_name_a_group_that_has_left_the_routes)
{
    walk(UNREGISTERED);
}

TEST(missing, readers_name_a_group_without_a_master)
{
    walk(NO_MASTER);
}

TEST(missing, readers_name_a_frozen_broker_and_blame_no_other)
{
    walk(FROZEN);
}

TEST(missing, readers_name_a_broker_that_refuses)
{
    walk(REFUSING);
}

TEST(missing, readers_name_a_name_server)
{
    walk(DEAD_NAME_SERVER);
    walk(FROZEN_NAME_SERVER);
}

/* A name server that no broker registers with. */
struct empty_name_server {
    struct grpc_world *world;
    struct loop *loop;
    struct namesrv *namesrv;
    struct rpc_listener *listener;
};

static void start_name_server(void *ctx)
{
    struct empty_name_server *s = ctx;
    struct grpc_world *w = s->world;
    struct rpc_options options = rpc_options_default();
    struct addr at = {.port = 9876};
    EXPECT_OK(namesrv_new(&w->names_config, sim_fs_disk(w->names_disk), s->loop, &s->namesrv));
    struct rpc_service service = namesrv_service(s->namesrv);
    EXPECT_OK(rpc_listen(s->loop, &at, 0, &service, &options, &s->listener));
}

static void stop_name_server(void *ctx)
{
    struct empty_name_server *s = ctx;
    rpc_listener_close(s->listener);
    EXPECT_OK(namesrv_free(s->namesrv));
}

static void thaw(void *process)
{
    sim_process_freeze(process, false);
}

TEST(missing, a_busy_name_server_is_not_named)
{
    struct team *t = start();
    struct sim_process *process = sim_process_new(t->world->sim, "10.0.0.8");
    struct empty_name_server busy = {t->world, sim_loop_new(process)};
    sim_call(busy.loop, start_name_server, &busy);
    sim_run_for(t->world->sim, 60000); /* A new name server first waits for the brokers. */
    sim_process_freeze(process, true);
    sim_after(t->world->sim, 800, thaw, process);
    team_admin(t, "topic describe T -n 10.0.0.1:9876;10.0.0.8:9876", ADMIN_FINE, "broker-b");
    if (strstr(t->output, "10.0.0.8")) fail_msg("%s", t->output);
    sim_call(busy.loop, stop_name_server, &busy);
    team_stop(t);
}

static void expect_no_creation(struct team *t, const char *line, enum admin_status status,
                               const char *part)
{
    team_admin(t, line, status, part);
    if (strstr(t->output, "topic create")) fail_msg("%s", t->output);
}

TEST(missing, why_send_blames_a_name_server_that_lacks_the_brokers)
{
    struct team *t = start();
    struct grpc_world *w = t->world;
    struct empty_name_server empty = {w, sim_loop_new(sim_process_new(w->sim, "10.0.0.8"))};
    sim_call(empty.loop, start_name_server, &empty);
    sim_run_for(w->sim, 60000);
    struct caller *client = caller_open(w->sim, w->client_loop, "10.0.0.8", 9876);
    for (int i = 0; i < 4; i++) {
        sim_run_for(w->sim, 30000);
        signed_code(client, NULL, REQUEST_GET_ROUTEINFO_BY_TOPIC, "topic=T", "");
    }
    const char *advice = "not registered with name server 10.0.0.8:9876";
    expect_no_creation(t, "why send T -n 10.0.0.1:9876;10.0.0.8:9876", ADMIN_FINE, advice);
    expect_no_creation(t, "why send T -n 10.0.0.8:9876;10.0.0.1:9876", ADMIN_FINE, advice);
    expect_no_creation(t, "why send T -n 10.0.0.8:9876", ADMIN_FAILED, "broker");
    team_admin(t, "why send T -n 10.0.0.1:9876,10.0.0.8:9876", ADMIN_USAGE, "semicolon");
    caller_close(client);
    sim_call(empty.loop, stop_name_server, &empty);
    team_stop(t);
}

TEST(missing, why_send_leads_with_the_stopped_broker_that_may_have_the_topic)
{
    struct team *t = start();
    world_topic_at(t->world, B, "OnlyB", 1, "");
    inject(t->world, UNREGISTERED);
    expect_no_creation(t, "why send OnlyB", ADMIN_FAILED, "start that group first");
    team_run(t, "broker config set autoCreateTopicEnable false -b 10.0.0.2:10911");
    expect_no_creation(t, "why send OnlyB --json", ADMIN_FAILED,
                       "[{\"sentence\":\"this broker group is down");
    team_expect(t, "autoCreateTopicEnable=false. It may be");
    team_stop(t);
}

/* The command looks up both the brokers and a route. */
TEST(missing, a_frozen_name_server_gets_the_grace_period_once)
{
    struct team *t = start();
    inject(t->world, FROZEN_NAME_SERVER);
    int64_t begun_ms = sim_now_ms(t->world->sim);
    team_admin(t, "topic delete T --dry-run -n 10.0.0.1:9876;10.0.0.8:9876", ADMIN_FINE,
               "10.0.0.8");
    assert_in_range(sim_now_ms(t->world->sim) - begun_ms, LOOKUP_GRACE_MS * 11 / 10,
                    LOOKUP_GRACE_MS * 3 / 2);
    team_stop(t);
}

TEST(missing, readers_miss_nothing_in_a_healthy_cluster)
{
    struct team *t = start();
    int complaints = 0;
    EACH_READER(r)
    {
        int status = team_run(t, inspect_text(t, "%s --json", r->line));
        bool complains = strstr(t->output, "without broker") || strstr(t->output, "\"failures\"");
        if (status != ADMIN_USAGE && !complains) continue;
        fprintf(stderr, "--- %s: status %d\n%.600s\n", r->line, status, t->output);
        complaints++;
    }
    team_stop(t);
    EXPECT_EQ(complaints, 0);
}

TEST(missing, why_names_a_group_that_is_down_in_its_verdict)
{
    static const char *const lines[] = {"why group G", "why message T ONB", "why send T"};
    struct team *t = start();
    inject(t->world, UNREGISTERED);
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        inspect_run(t, lines[i]);
        team_expect(t, "Not checked: broker broker-b, which is down\",\"brokerName\":\"broker-a\"");
        team_expect(t, "cluster forget broker-b'\",\"warning\":true}]}");
    }
    team_expect(t, "FIFO key");
    team_admin(t, "why group G", ADMIN_FINE, "is down, so consumers get none of its messages");
    team_stop(t);
}

TEST(missing, why_and_doctor_give_advice_when_every_group_is_down)
{
    static const char *const lines[] = {"why send T", "why group G", "why send T --json"};
    struct team *t = start();
    world_stop_broker(t->world, 0);
    inject(t->world, UNREGISTERED);
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        expect_no_creation(t, lines[i], ADMIN_FAILED, "this broker group is down");
        team_expect(t, "or if its replicas run, check etcd");
        team_expect(t, "broker-a");
        team_expect(t, "broker-b");
    }
    team_admin(t, "doctor --json", ADMIN_FAILED, "is down; if its replicas run, check etcd");
    team_stop(t);
}

TEST(missing, why_send_suspects_the_address_of_a_registered_broker_that_is_unreachable)
{
    struct team *t = start();
    sim_partition(t->world->sim, "10.0.0.9", "10.0.0.3", HOUR_MS);
    team_admin(t, "why send T", ADMIN_FAILED, "brokerIP1");
    team_expect(t, "Not checked: broker broker-b, which does not answer");
    sim_partition(t->world->sim, "10.0.0.9", "10.0.0.2", HOUR_MS);
    team_admin(t, "why send T", ADMIN_NOBODY, "brokerIP1");
    team_expect(t, "firewall");
    team_stop(t);
}

static void announce(void *proxy)
{
    proxy_announce(proxy, "edge", "10.0.0.6:8081");
}

TEST(missing, the_list_of_connections_names_a_silent_proxy)
{
    struct team *t = start();
    sim_call(t->world->proxy_loop, announce, t->world->proxy);
    EXPECT_EQ(world_send(t->world, world_message(t->world, "T", "x"))->status->code, V2_CODE_OK);
    sim_run_for(t->world->sim, SETTLE_MS);
    sim_isolate(t->world->sim, "10.0.0.6", HOUR_MS);
    team_admin(t, "connection list", ADMIN_FAILED, ": proxy ");
    team_stop(t);
}

static void freeze_during_tail(struct team *t, int ms)
{
    if (ms == 1000) sim_process_freeze(t->world->brokers[B].process, true);
    if (ms == 2000) inspect_send(t, (struct inspect_message){0, .properties = "UNIQ_KEY=DURING"});
    if (ms != 15000) return;
    team_expect(t, "DURING");
    team_expect(t, "broker broker-b");
    sim_process_freeze(t->world->brokers[B].process, false);
    inspect_send(t, (struct inspect_message){B, .properties = "UNIQ_KEY=AFTER"});
}

TEST(missing, a_tail_names_a_frozen_broker_while_it_runs_and_reads_it_again)
{
    struct team *t = start();
    t->meanwhile = freeze_during_tail;
    team_admin(t, "message tail T --limit 2", ADMIN_FINE, "AFTER");
    team_stop(t);
}
