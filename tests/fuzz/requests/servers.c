#include "fuzz/requests/servers.h"

#include "broker/feature.h"
#include "failover/node.h"
#include "fuzz/requests/catalog.h"
#include "kit/fake_etcd.h"
#include "namesrv/namesrv.h"
#include "os/scrape.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { JOBS_END_MS = 20, ELECTION_MS = 5000, STOP_MS = 1300000, WINDOW_BYTES = 1 << 30 };

/* Small files keep an input cheap, and short intervals let every feature act within seconds. */
static const char broker_settings[] =
    "brokerName=broker-a\nnamesrvAddr=10.0.1.1:9876\nstorePathRootDir=/store\n"
    "mappedFileSizeCommitLog=65536\nmappedFileSizeConsumeQueue=200\nmappedFileSizeTimerLog=4096\n"
    "mapperFileSizeBatchConsumeQueue=460\ncompactionMappedFileSize=65536\n"
    "compactionCqMappedFileSize=460\nmaxOffsetMapSize=4096\ncompactionScheduleInternal=2000\n"
    "maxHashSlotNum=16\nmaxIndexNum=100\nreviveQueueNum=1\ndefaultTopicQueueNums=2\n"
    "transactionTimeOut=1000\ntransactionCheckInterval=1000\ntransactionCheckMax=2\n"
    "cleanResourceInterval=2000\nsubscriptionClassGraceMillis=1000\nreplicaHandoverMillis=0\n"
    "recallMessageEnable=true\nenableLmq=true\nenableMultiDispatch=true\n"
    "enableMixedMessageType=true\nmqttRecoveryGraceMillis=0\n";

/* An input chooses among these, and names no path of its own. */
static const struct {
    const char *name, *settings;
} option_settings[] = {
    {"async", "flushDiskType=ASYNC_FLUSH"},
    {"journal", "queueJournalThreshold=1"},
    {"metrics", "metricsExporterType=PROM\naccessLogEnable=true"},
    {"minimal", "enableLmq=false\nenableMultiDispatch=false\ntimerWheelEnable=false\n"
                "enableCompaction=false\nmessageIndexEnable=false"},
    {"failover", "etcdEndpoints=10.0.2.1:2379\nminInSyncReplicas=1"},
    {"secure", "authenticationEnabled=true\nauthorizationEnabled=true\ninitAuthenticationUser="
               "{\"username\":\"root\",\"password\":\"" SERVERS_PASSWORD "\"}"},
};

void fail_input(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fputs("FAILED: ", stderr);
    vfprintf(stderr, format, arguments);
    fputs("\n", stderr);
    va_end(arguments);
    abort();
}

static void require(err_t e, const char *what)
{
    if (e) fail_input("%s: %s", what, err_text(e));
}

bool servers_have_option(const struct servers *all, const char *name)
{
    for (struct slice rest = all->options, word; slice_split(&rest, ' ', &word);) {
        if (slice_eq(word, slice_text(name))) return true;
    }
    return false;
}

static struct broker *broker_of(const struct server *server)
{
    return server->replica ? server->replica->broker : server->broker;
}

/* --- start --- */

static void configure(struct server *server, const char *settings)
{
    require(config_load(&server->config, slice_text(settings), "settings"), "configure");
}

static void restore_settings(struct server *server)
{
    struct slice changed = buf_slice(&server->changed_settings);
    if (changed.n)
        require(config_restore(&server->config, changed, server->config.owner), "restore settings");
}

static void start_namesrv(void *ctx)
{
    struct server *server = ctx;
    config_init(&server->config, CONFIG_NAMESRV);
    configure(server, "kvConfigPath=/data/kvConfig.json");
    restore_settings(server);
    require(namesrv_new(&server->config, sim_fs_disk(server->disk), server->loop, &server->namesrv),
            "start the name server");
    struct rpc_service service = namesrv_service(server->namesrv);
    struct rpc_options options = rpc_options_default();
    struct addr any = {.port = NAMESRV_PORT};
    require(rpc_listen(server->loop, &any, 0, &service, &options, &server->listener), "listen");
}

static void configure_broker(struct server *server)
{
    const struct servers *all = server->all;
    config_init(&server->config, CONFIG_BROKER);
    configure(server, broker_settings);
    require(config_set(&server->config, SLICE("brokerIP1"), slice_text(server->ip)), "configure");
    for (size_t i = 0; i < COUNT(option_settings); i++) {
        if (servers_have_option(all, option_settings[i].name))
            configure(server, option_settings[i].settings);
    }
    if (server == &all->list[SECOND_BROKER]) {
        if (servers_have_option(all, "peer"))
            configure(server, "brokerName=broker-b");
        else if (!all->etcd)
            configure(server, "brokerId=1\nbrokerRole=SLAVE\nslaveReadEnable=true");
    }
    restore_settings(server);
}

static void start_broker(void *ctx)
{
    struct server *server = ctx;
    struct servers *all = server->all;
    uint8_t number = (uint8_t)(server - all->list);
    struct broker_options options = {
        .loop = server->loop,
        .fs = sim_fs_disk(server->disk),
        .config = &server->config,
        .listen = {.port = BROKER_PORT},
        .advertised = {.ip = {10, 0, 0, number}, .port = BROKER_PORT},
        .seed = random_u64(sim_random(all->sim)),
    };
    options.default_advertised = options.advertised;
    if (all->bucket.bucket) options.objects = fake_bucket_options(&all->bucket);
    configure_broker(server);
    require(all->etcd ? failover_new(&options, NULL, &server->replica)
                      : broker_new(&options, &server->broker),
            "start the broker");
}

static void start_server(struct server *server)
{
    server->process = sim_process_new(server->all->sim, server->ip);
    server->loop = sim_loop_new(server->process);
    sim_process_set_clock(server->process, server->clock_ms);
    sim_fs_restart(server->disk);
    sim_fs_set_time(server->disk, tasks_wall_ms(&server->loop->tasks));
    sim_call(server->loop, server == server->all->list ? start_namesrv : start_broker, server);
}

void server_await(struct server *server)
{
    enum { STEP_MS = 20 };
    struct health health = {0};
    for (int ms = 0; server->replica && !health.ready && ms < ELECTION_MS; ms += STEP_MS) {
        sim_run_for(server->all->sim, STEP_MS);
        failover_health(server->replica, &health);
    }
}

void servers_start(struct servers *all, enum config_owner target, struct slice options)
{
    static const char *const ips[SERVERS_MAX] = {"10.0.1.1", "10.0.0.1", "10.0.0.2"};
    struct sim_options network = sim_options_default(1);
    network.window_min_bytes = network.window_max_bytes = WINDOW_BYTES;
    network.spike_permille = network.split_permille = 0;
    *all = (struct servers){.sim = sim_new(&network), .options = options, .count = 1};
    if (target == CONFIG_BROKER) {
        all->count =
            servers_have_option(all, "peer") || servers_have_option(all, "replica") ? 3 : 2;
        if (servers_have_option(all, "failover")) all->etcd = fake_etcd_new(all->sim, "10.0.2.1");
        if (servers_have_option(all, "bucket")) all->bucket.bucket = fake_bucket_new(1);
    }
    for (size_t i = 0; i < all->count; i++) {
        all->list[i] = (struct server){.all = all, .ip = ips[i], .disk = sim_fs_new(i)};
        start_server(&all->list[i]);
        server_await(&all->list[i]);
    }
}

/* --- end --- */

static void on_stopped(void *server)
{
    ((struct server *)server)->has_stopped = true;
}

static bool has_stopped(void *server)
{
    return ((struct server *)server)->has_stopped;
}

static void begin_stop(void *ctx)
{
    struct server *server = ctx;
    server->has_stopped = server->namesrv;
    if (server->broker) broker_stop(server->broker, on_stopped, server);
    if (server->replica) failover_stop(server->replica, on_stopped, server);
}

static void free_server(void *ctx)
{
    struct server *server = ctx;
    if (server->namesrv) rpc_listener_close(server->listener);
    err_t e = server->namesrv   ? namesrv_free(server->namesrv)
              : server->replica ? failover_free(server->replica)
                                : broker_free(server->broker);
    if (sim_process_alive(server->process)) require(e, "stop the server");
    err_free(e);
}

static void exit_process(struct server *server)
{
    sim_call(server->loop, free_server, server);
    sim_run_for(server->all->sim, JOBS_END_MS);
    sim_process_kill(server->process);
}

static void stop_process(struct server *server)
{
    sim_call(server->loop, begin_stop, server);
    if (!sim_run_until(server->all->sim, has_stopped, server, STOP_MS))
        fail_input("the server does not stop");
    exit_process(server);
}

static void kill_process(struct server *server, bool cuts_power)
{
    sim_process_kill(server->process);
    (cuts_power ? sim_fs_cut_power : sim_fs_stop)(server->disk);
    free_server(server);
}

void server_restart(struct server *server, enum server_end end)
{
    bool keeps_log = server->broker && end == END_STOP;
    int64_t log_end = keeps_log ? store_log_max(server->broker->store) : 0;
    sim_fs_warm(server->disk);
    if (end == END_STOP)
        stop_process(server);
    else
        kill_process(server, end == END_POWER_CUT);
    buf_clear(&server->changed_settings);
    config_write_changes(&server->config, &server->changed_settings);
    config_done(&server->config);
    start_server(server);
    if (keeps_log && store_log_max(server->broker->store) < log_end)
        fail_input("the commit log is shorter after a clean restart");
}

void servers_done(struct servers *all)
{
    for (size_t i = all->count; i--;) {
        struct server *server = &all->list[i];
        sim_fs_warm(server->disk);
        exit_process(server);
        config_done(&server->config);
        buf_done(&server->changed_settings);
        sim_fs_free(server->disk);
    }
    if (all->etcd) fake_etcd_free(all->etcd);
    if (all->bucket.bucket) fake_bucket_free(all->bucket.bucket);
    sim_free(all->sim);
}

/* --- inspection --- */

struct visit {
    void (*function)(struct broker *broker);
    struct broker *broker;
};

static void run_visit(void *ctx)
{
    const struct visit *visit = ctx;
    visit->function(visit->broker);
}

void servers_each_broker(struct servers *all, void (*visit)(struct broker *broker))
{
    for (size_t i = FIRST_BROKER; i < all->count; i++) {
        struct broker *broker = broker_of(&all->list[i]);
        if (broker) sim_call(all->list[i].loop, run_visit, &(struct visit){visit, broker});
    }
}
