#include "flow/definitions/managed_kit.h"

#include "failover/failover.h"
#include "flow/eviction.h"
#include "namesrv/namesrv.h"
#include "os/scrape.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { NAMESRV_PORT = 9876, WAIT_MS = 30000, POLL_MS = 10, SETTLE_MS = 1000 };

/* Small files keep a test cheap. */
static const char *const common_settings[] = {
    ("namesrvAddr=" MANAGED_NAMESRV_IP ":9876"),
    "storePathRootDir=/store",
    "mappedFileSizeCommitLog=1048576",
    "mappedFileSizeConsumeQueue=2000",
    "mappedFileSizeTimerLog=65536",
    "maxHashSlotNum=100",
    "maxIndexNum=1000",
    "reviveQueueNum=1",
    NULL,
};

static void take_log_line(void *ctx, enum log_level level, const char *text)
{
    struct managed *m = ctx;
    const struct addr *machine = sim_running_machine(m->sim);
    buf_printf(&m->log, "%s\n", text);
    if (!getenv("TEST_LOG")) return;
    fprintf(stderr, "%7" PRId64 " %d.%d %c %s\n", sim_now_ms(m->sim), machine ? machine->ip[2] : 0,
            machine ? machine->ip[3] : 0, "DIWE"[level], text);
}

bool managed_has_logged(const struct managed *m, const char *text)
{
    return m->log.n && memmem(m->log.p, m->log.n, text, strlen(text));
}

/* --- replicas --- */

static void set(struct config *config, const char *key, const char *value)
{
    EXPECT_OK(config_set(config, slice_text(key), slice_text(value)));
}

static void set_all(struct config *config, const char *const *pairs)
{
    for (; pairs && *pairs; pairs++) {
        struct slice value = slice_text(*pairs), key;
        slice_split(&value, '=', &key);
        EXPECT_OK(config_set(config, key, value));
    }
}

static void open_server(void *ctx)
{
    struct managed_replica *r = ctx;
    struct flow *f = &r->flow;
    char address[32];
    struct broker_options options = {
        .loop = f->loop,
        .fs = sim_fs_disk(f->disk),
        .config = &f->config,
        .listen = {.port = FLOW_PORT},
        .webhooks = flow_webhooks,
        .objects = flow_objects,
        .seed = random_u64(sim_random(f->sim)),
    };
    snprintf(address, sizeof address, "%s:%d", r->ip, FLOW_PORT);
    EXPECT_OK(addr_parse(slice_text(address), &options.advertised));
    EXPECT_OK(failover_is_configured(&f->config) ? failover_new(&options, NULL, &r->failover)
                                                 : broker_new(&options, &f->broker));
}

static void start_process(struct managed_replica *r, bool has_etcd)
{
    struct managed *m = r->cluster;
    struct flow *f = &r->flow;
    char name[16];
    if (f->process) return;
    f->process = sim_process_new(m->sim, r->ip);
    f->loop = sim_loop_new(f->process);
    sim_fs_restart(f->disk);
    sim_fs_warm(f->disk);
    sim_fs_set_time(f->disk, tasks_wall_ms(&f->loop->tasks));
    snprintf(name, sizeof name, "broker-%c", 'a' + r->group);
    config_init(&f->config, CONFIG_BROKER);
    set_all(&f->config, common_settings);
    set(&f->config, "brokerName", name);
    set(&f->config, "brokerIP1", r->ip);
    if (has_etcd) set(&f->config, "etcdEndpoints", fake_etcd_endpoints(m->etcd));
    if (m->size == 1) set(&f->config, "minInSyncReplicas", "1");
    set_all(&f->config, m->settings);
    sim_call(f->loop, open_server, r);
    flow_start_evicting(f);
    f->caller = caller_open(m->sim, m->client_loop, r->ip, FLOW_PORT);
}

void managed_start_replica(struct managed_replica *r)
{
    start_process(r, true);
}

void managed_start_alone(struct managed_replica *r)
{
    start_process(r, false);
}

/* Freeing the server has no effect on a dead loop and a stopped disk. */
void managed_kill_replica(struct managed_replica *r)
{
    struct flow *f = &r->flow;
    if (!f->process) return;
    sim_process_kill(f->process);
    sim_fs_warm(f->disk); /* Closing the store may read the log. */
    sim_fs_stop(f->disk);
    r->cluster->sink.level = LOG_SILENT;
    err_free(failover_free(r->failover));
    err_free(broker_free(f->broker));
    r->cluster->sink.level = LOG_INFO;
    caller_close(f->caller);
    config_done(&f->config);
    r->failover = NULL;
    f->broker = NULL;
    f->process = NULL;
}

/* --- groups --- */

static struct health health_of(struct managed_replica *r)
{
    struct health health = {0};
    if (r->failover) failover_health(r->failover, &health);
    return health;
}

static bool leads(struct managed_replica *r)
{
    struct arena arena = ARENA_EMPTY;
    struct replication_status status;
    if (!health_of(r).ready) return false;
    failover_status(r->failover, &arena, &status);
    arena_done(&arena);
    return status.role == REPLICA_LEADER;
}

void managed_start(struct managed *m, int group)
{
    int64_t deadline_ms = sim_now_ms(m->sim) + WAIT_MS;
    for (int i = 0; i < m->size; i++)
        managed_start_replica(&m->replicas[group][i]);
    for (int i = 0; i < m->size; i++) {
        for (struct health health; !(health = health_of(&m->replicas[group][i])).ready;) {
            if (sim_now_ms(m->sim) > deadline_ms) fail_msg("group %d: %s", group, health.why);
            sim_run_for(m->sim, POLL_MS);
        }
    }
}

void managed_kill(struct managed *m, int group)
{
    for (int i = 0; i < m->size; i++)
        managed_kill_replica(&m->replicas[group][i]);
}

struct managed_replica *managed_leader(struct managed *m, int group)
{
    for (int64_t waited_ms = 0;; waited_ms += POLL_MS) {
        for (int i = 0; i < m->size; i++) {
            if (leads(&m->replicas[group][i])) return &m->replicas[group][i];
        }
        if (waited_ms > WAIT_MS) fail_msg("group %d has no leader", group);
        sim_run_for(m->sim, POLL_MS);
    }
}

struct flow *managed_flow(struct managed *m, int group)
{
    return &managed_leader(m, group)->flow;
}

void managed_fail_over(struct managed *m, int group)
{
    managed_kill_replica(managed_leader(m, group));
    managed_leader(m, group);
    managed_start(m, group);
}

/* --- requests --- */

static struct caller *caller_of(struct managed *m, int group)
{
    if (group == MANAGED_NAMESRV) return m->names.caller;
    struct caller *caller = NULL;
    for (struct managed_replica *r = m->replicas[group]; r < m->replicas[group] + m->size; r++) {
        if (r->flow.process && (!caller || leads(r))) caller = r->flow.caller;
    }
    EXPECT(caller);
    return caller;
}

int32_t managed_call(struct managed *m, int group, int32_t code, const char *fields,
                     const char *body)
{
    struct caller *c = caller_of(m, group);
    struct answer *a = caller_reply(c, signed_begin(c, m->user, code, fields, body), WAIT_MS);
    EXPECT(a);
    int32_t result = a->frame.code;
    free(m->remark);
    free(m->body);
    m->remark = must_dup(a->frame.remark);
    m->body = must_dup(a->frame.body);
    answer_free(a);
    return result;
}

void managed_do(struct managed *m, int group, int32_t code, const char *fields, const char *body)
{
    int32_t result = managed_call(m, group, code, fields, body);
    if (result != RESPONSE_SUCCESS) fail_msg("request %d: code %d: %s", code, result, m->remark);
}

struct definitions_report managed_report(struct managed *m, int group)
{
    struct definitions_report report;
    managed_do(m, group, REQUEST_GET_DEFINITIONS_STATUS, "members=true", NULL);
    struct slice body = arena_copy(&m->names.arena, slice_text(m->body));
    EXPECT_OK(bean_decode(&definitions_report_bean, body, &m->names.arena, "report", &report));
    return report;
}

void managed_settle(struct managed *m)
{
    sim_run_for(m->sim, SETTLE_MS);
}

void managed_restore_unnoticed(struct managed *m, struct fake_etcd_snapshot *snapshot)
{
    managed_kill(m, 0);
    fake_etcd_restore(m->etcd, snapshot);
    managed_start(m, 1);
}

void managed_repair(struct managed *m)
{
    managed_start(m, 0);
    EXPECT(managed_report(m, 0).needs_repair);
    managed_do(m, 0, REQUEST_REPAIR_DEFINITIONS, "", NULL);
    managed_settle(m);
    EXPECT(!managed_report(m, 0).problem.n && !managed_report(m, 1).problem.n);
}

/* --- the cluster --- */

static struct flow new_machine(struct managed *m)
{
    return (struct flow){
        .sim = m->sim, .client_loop = m->client_loop, .disk = sim_fs_new(1), .arena = ARENA_EMPTY};
}

static void free_machine(struct flow *f)
{
    sim_fs_free(f->disk);
    arena_done(&f->arena);
}

static void start_namesrv(struct managed *m)
{
    struct flow *f = &m->names;
    *f = new_machine(m);
    f->loop = sim_loop_new(sim_process_new(m->sim, MANAGED_NAMESRV_IP));
    config_init(&f->config, CONFIG_NAMESRV);
    set(&f->config, "kvConfigPath", "/data/kvConfig.json");
    EXPECT_OK(namesrv_new(&f->config, sim_fs_disk(f->disk), f->loop, &m->namesrv));
    struct rpc_service service = namesrv_service(m->namesrv);
    struct rpc_options options = rpc_options_default();
    struct addr any = {.port = NAMESRV_PORT};
    EXPECT_OK(rpc_listen(f->loop, &any, 0, &service, &options, &m->namesrv_port));
    f->caller = caller_open(m->sim, m->client_loop, MANAGED_NAMESRV_IP, NAMESRV_PORT);
}

struct managed *managed_new(int groups, int size, const char *const *settings)
{
    struct managed *m = must_alloc(sizeof *m);
    struct sim_options options = flow_sim_options(flow_seeds(1).first);
    *m = (struct managed){.sim = sim_new(&options), .size = size, .settings = settings};
    m->sink = (struct log_sink){.level = LOG_INFO, .line = take_log_line, .ctx = m};
    log_set_sink(&m->sink);
    m->etcd = fake_etcd_new(m->sim, MANAGED_ETCD_IP);
    m->client_loop = sim_loop_new(sim_process_new(m->sim, "10.0.0.9"));
    start_namesrv(m);
    for (int group = 0; group < MANAGED_GROUPS; group++) {
        for (int i = 0; i < size; i++) {
            struct managed_replica *r = &m->replicas[group][i];
            *r = (struct managed_replica){m, group, .flow = new_machine(m)};
            snprintf(r->ip, sizeof r->ip, "10.0.%d.%d", (uint8_t)(group + 1), (uint8_t)(i + 1));
        }
        if (group < groups) managed_start(m, group);
    }
    return m;
}

void managed_free(struct managed *m)
{
    for (int group = 0; group < MANAGED_GROUPS; group++)
        managed_kill(m, group);
    caller_close(m->names.caller);
    rpc_listener_close(m->namesrv_port);
    EXPECT_OK(namesrv_free(m->namesrv));
    config_done(&m->names.config);
    fake_etcd_free(m->etcd);
    log_set_sink(NULL);
    sim_free(m->sim);
    for (int group = 0; group < MANAGED_GROUPS; group++) {
        for (int i = 0; i < m->size; i++)
            free_machine(&m->replicas[group][i].flow);
    }
    free_machine(&m->names);
    buf_done(&m->log);
    free(m->remark);
    free(m->body);
    free(m);
}
