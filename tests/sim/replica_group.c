#include "sim/replica_group.h"

#include "broker/broker.h"
#include "codec/stored/record.h"
#include "failover/controller/controlled.h"
#include "failover/failover.h"
#include "namesrv/namesrv.h"
#include "rpc/rpc.h"
#include "store/store.h"
#include "net/io_loops.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { NAMESRV_PORT = 9876, EXIT_MS = 20, PATH_BYTES = 64, ADDRESSES_PER_GROUP = 10 };

/* For functions that the linker wraps, which have no context argument. */
static struct replica_group *current_group;
static struct random kernel_random;

/* Small files keep a seed cheap, and short intervals let every feature act within seconds. */
static const char *const common_settings[] = {
    ("namesrvAddr=" GROUP_NAMESRV),
    ("storePathRootDir=" GROUP_ROOT),
    "mappedFileSizeConsumeQueue=2000",
    "mappedFileSizeTimerLog=65536",
    "maxHashSlotNum=100",
    "maxIndexNum=1000",
    "reviveQueueNum=1",
    "transactionTimeOut=1000",
    "transactionCheckInterval=1000",
    "transactionCheckMax=100000",
};

static void check(struct replica_group *g, err_t e, const char *what)
{
    if (e) ledger_fail(g->ledger, "stuck: %s: %s", what, err_text(e));
    err_free(e);
}

struct host *host_running(void)
{
    const struct addr *machine = sim_running_machine(current_group->sim);
    return machine ? replica_group_host(current_group, machine) : NULL;
}

static void take_log_line(void *ctx, enum log_level level, const char *text)
{
    struct replica_group *g = ctx;
    struct host *h = host_running();
    if (h) buf_printf(&h->log, "%s\n", text);
    if (g->prints_log)
        fprintf(stderr, "%7" PRId64 " %-8s %c %s\n", sim_now_ms(g->sim), h ? h->ip : "-",
                "DIWE"[level], text);
}

/* --- start --- */

static void set(struct host *h, const char *key, const char *value)
{
    check(h->group, config_set(&h->config, slice_text(key), slice_text(value)), key);
}

static void set_number(struct host *h, const char *key, int value)
{
    char text[16];
    snprintf(text, sizeof text, "%d", value);
    set(h, key, text);
}

static void set_pair(struct host *h, const char *pair)
{
    struct slice value = slice_text(pair), key;
    slice_split(&value, '=', &key);
    check(h->group, config_set(&h->config, key, value), pair);
}

void replica_group_share_security(struct config *config)
{
    const char *const *settings = current_group->options.settings;
    for (size_t i = 0; i < GROUP_SETTINGS_MAX && settings[i]; i++) {
        struct slice value = slice_text(settings[i]), key;
        slice_split(&value, '=', &key);
        if (slice_starts(key, SLICE("auth")) || slice_eq(key, SLICE("initAuthenticationUser")))
            check(current_group, config_set(config, key, value), settings[i]);
    }
}

static void configure(struct host *h)
{
    const struct replica_group_options *o = &h->group->options;
    config_init(&h->config, CONFIG_BROKER);
    for (size_t i = 0; i < sizeof common_settings / sizeof *common_settings; i++)
        set_pair(h, common_settings[i]);
    char name[] = GROUP_BROKER_NAME;
    name[sizeof name - 2] = (char)('a' + h->group->index);
    set(h, "brokerName", name);
    set(h, "brokerIP1", h->ip);
    set(h, "flushDiskType", o->async_flush ? "ASYNC_FLUSH" : "SYNC_FLUSH");
    set_number(h, "haListenPort", GROUP_STREAM_PORT);
    set_number(h, "mappedFileSizeCommitLog", GROUP_LOG_FILE_BYTES);
}

static struct broker_options broker_options_of(struct host *h)
{
    struct broker_options o = {
        .loop = h->loop,
        .fs = sim_fs_disk(h->disk),
        .config = &h->config,
        .objects = h->objects,
        .listen = {.port = GROUP_PORT},
        .seed = random_u64(sim_random(h->group->sim)),
    };
    check(h->group, addr_parse(slice_text(h->address), &o.advertised), h->address);
    return o;
}

/* A quarter of the seeds have them. SIM_CONNECTION_LOOPS in the environment gives them to all. */
static void add_connection_loops(struct host *h)
{
    struct loop *loops[4];
    size_t count = sizeof loops / sizeof(struct loop *);
    if (sim_tune(h->group->sim)->seed % 4 != 3 && !getenv("SIM_CONNECTION_LOOPS")) return;
    for (size_t i = 0; i < count; i++)
        loops[i] = sim_loop_new(h->process);
    h->loop->io_loops = io_loops_new(loops, count);
}

static void begin_process(struct host *h)
{
    log_info("sim.start host=%s", h->ip);
    h->process = sim_process_new(h->group->sim, h->ip);
    h->loop = sim_loop_new(h->process);
    add_connection_loops(h);
    h->starts++;
    sim_process_set_clock(h->process, h->clock_ms);
    sim_fs_restart(h->disk);
    sim_fs_warm(h->disk); /* A start may wait for the disk. */
    sim_fs_set_time(h->disk, tasks_wall_ms(&h->loop->tasks));
    configure(h);
}

static void start_server(void *ctx)
{
    struct host *h = ctx;
    struct broker_options o = broker_options_of(h);
    err_t e;
    if (h->group->options.controller_addr)
        e = controlled_new(&o, &h->controlled);
    else if (h->group->options.single)
        e = broker_new(&o, &h->single);
    else
        e = failover_new(&o, NULL, &h->failover);
    if (h->disk_failing)
        err_free(e);
    else
        check(h->group, e, "a replica does not start");
}

void host_start(struct host *h)
{
    if (h->process || h->group->is_switched_off) return;
    begin_process(h);
    if (h->group->options.controller_addr) {
        set(h, "enableControllerMode", "true");
        set(h, "controllerAddr", h->group->options.controller_addr);
    } else if (!h->group->options.single) {
        set(h, "etcdEndpoints", fake_etcd_endpoints(h->group->etcd));
        set_number(h, "replicaHandoverMillis", GROUP_HANDOVER_MS);
        if (h->zone) set(h, "brokerZone", h->zone);
    }
    const char *const *settings = h->group->options.settings;
    for (size_t i = 0; i < GROUP_SETTINGS_MAX && settings[i]; i++)
        set_pair(h, settings[i]);
    host_crash_at(h, h->crash_in_start);
    h->crash_in_start = 0;
    sim_call(h->loop, start_server, h);
}

void host_start_single(struct host *h)
{
    begin_process(h);
    struct broker_options o = broker_options_of(h);
    check(h->group, broker_new(&o, &h->single), "a single broker does not start");
}

/* --- end --- */

static void restart(void *ctx)
{
    host_start(ctx);
}

static void free_server(void *ctx)
{
    struct host *h = ctx;
    if (h->failover) err_free(failover_free(h->failover));
    err_free(broker_free(h->single));
    err_free(controlled_free(h->controlled));
    h->controlled = NULL;
    h->failover = NULL;
    h->single = NULL;
}

/* Freeing the server afterwards has no effect on a dead loop and a stopped disk. */
static void end_process(struct host *h, bool cut_power)
{
    if (!h->process) return;
    log_info("sim.%s host=%s", cut_power ? "power_cut" : "end", h->ip);
    sim_process_kill(h->process);
    if (cut_power)
        sim_fs_cut_power(h->disk);
    else
        sim_fs_stop(h->disk);
    enum log_level level = current_group->sink.level;
    current_group->sink.level = LOG_SILENT;
    free_server(h);
    current_group->sink.level = level;
    config_done(&h->config);
    io_loops_free(h->loop->io_loops);
    h->loop->io_loops = NULL;
    h->process = NULL;
    h->frozen = h->stopping = h->disk_failing = false;
    if (h->down_ms != STAY_DOWN) sim_after(h->group->sim, h->down_ms, restart, h);
}

void host_kill(struct host *h, int64_t down_ms)
{
    h->down_ms = down_ms;
    end_process(h, false);
}

void host_cut_power(struct host *h, int64_t down_ms)
{
    h->down_ms = down_ms;
    end_process(h, true);
}

static void exit_process(void *ctx)
{
    struct host *h = ctx;
    if (h->stopping && !h->failover && !h->single && !h->controlled) end_process(h, false);
}

/* Jobs that are under way get time to end, as they do when a real loop is freed. */
static void finish_stop(void *ctx)
{
    struct host *h = ctx;
    if (!h->stopping) return;
    sim_call(h->loop, free_server, h);
    sim_after(h->group->sim, EXIT_MS, exit_process, h);
}

static void on_stopped(void *ctx)
{
    struct host *h = ctx;
    sim_after(h->group->sim, 0, finish_stop, h);
}

static void begin_stop(void *ctx)
{
    struct host *h = ctx;
    log_info("sim.stop host=%s", h->ip);
    if (h->single)
        broker_stop(h->single, on_stopped, h);
    else if (h->controlled)
        controlled_stop(h->controlled, on_stopped, h);
    else
        failover_stop(h->failover, on_stopped, h);
}

void host_stop(struct host *h, int64_t down_ms)
{
    if (!h->process || h->stopping || h->disk_failing) return;
    host_freeze(h, false);
    h->down_ms = down_ms;
    h->stopping = true;
    sim_call(h->loop, begin_stop, h);
}

/* --- other faults --- */

static void crash(void *ctx)
{
    struct host *h = ctx;
    if (h->disk_failing) end_process(h, !h->group->options.async_flush);
}

static void on_disk_stopped(void *ctx)
{
    struct host *h = ctx;
    h->disk_failing = true;
    sim_after(h->group->sim, 0, crash, h);
}

void host_crash_at(struct host *h, uint64_t nth)
{
    sim_fs_stop_at(h->disk, nth, on_disk_stopped, h);
}

err_t __real_store_truncate(const struct store_options *options, struct fs *fs, int64_t offset);
err_t __wrap_store_truncate(const struct store_options *options, struct fs *fs, int64_t offset);

/* The linker sends the replicas' calls here (--wrap). A crash that comes too late for the
 * truncation hits the opening of the store after it. */
err_t __wrap_store_truncate(const struct store_options *options, struct fs *fs, int64_t offset)
{
    struct host *h = host_running();
    if (h->crash_in_truncation) host_crash_at(h, h->crash_in_truncation);
    h->crash_in_truncation = 0;
    err_t e = __real_store_truncate(options, fs, offset);
    h->group->truncations++;
    h->group->truncation_crashes += h->disk_failing;
    return e;
}

int64_t __wrap_machine_memory_bytes(void);

/* A seed must not depend on the real machine, and reading its limits is slow. */
int64_t __wrap_machine_memory_bytes(void)
{
    return (int64_t)8 << 30;
}

uint64_t __wrap_random_seed(void);

/* Random ids are sent over the network, and would make two runs of a seed differ. */
uint64_t __wrap_random_seed(void)
{
    return random_u64(&kernel_random);
}

void host_wipe(struct host *h)
{
    assert(!h->process);
    log_info("sim.wipe host=%s", h->ip);
    sim_fs_free(h->disk);
    h->disk = sim_fs_new(random_u64(sim_random(h->group->sim)));
    h->damaged_ms = sim_now_ms(h->group->sim);
    if (h->on_wiped) h->on_wiped(h);
}

void host_freeze(struct host *h, bool frozen)
{
    if (!h->process || h->frozen == frozen) return;
    log_info("sim.%s host=%s", frozen ? "freeze" : "thaw", h->ip);
    h->frozen = frozen;
    sim_process_freeze(h->process, frozen);
}

void host_set_clock(struct host *h, int64_t offset_ms)
{
    if (h->clock_ms == offset_ms) return;
    log_info("sim.clock host=%s offset_ms=%" PRId64, h->ip, offset_ms);
    h->clock_ms = offset_ms;
    h->group->ledger->clocks_jumped = true;
    if (h->process) sim_process_set_clock(h->process, offset_ms);
}

/* --- inspection --- */

struct replication_status host_status(struct host *h)
{
    struct replication_status status = replication_status_blank;
    arena_done(&h->group->arena);
    if (h->failover) failover_status(h->failover, &h->group->arena, &status);
    return status;
}

static void log_file_path(int64_t log_offset, char out[static PATH_BYTES])
{
    snprintf(out, PATH_BYTES, GROUP_ROOT "/commitlog/%020" PRId64,
             log_offset - log_offset % GROUP_LOG_FILE_BYTES);
}

struct slice host_log_bytes(struct host *h, int64_t log_offset)
{
    char path[PATH_BYTES];
    log_file_path(log_offset, path);
    return slice_skip(sim_fs_peek(h->disk, path), (size_t)(log_offset % GROUP_LOG_FILE_BYTES));
}

void host_flip_message(struct host *h, int32_t id)
{
    struct replica_group *g = h->group;
    struct random *random = sim_random(g->sim);
    char path[PATH_BYTES];
    assert(g->flipped_offset < 0);
    /* The fields that a record can vouch for: its size, magic, log offset and body. */
    const uint32_t starts[] = {0, 4, 28, RECORD_HEAD_BYTES};
    const uint32_t sizes[] = {4, 4, 8, (uint32_t)ledger_body(g->ledger, id).n};
    uint32_t field = random_below(random, 4);
    g->flipped_offset =
        g->ledger->messages[id].log_offset + starts[field] + random_below(random, sizes[field]);
    h->damaged_ms = sim_now_ms(g->sim);
    log_info("sim.flip host=%s id=%d log_offset=%" PRId64, h->ip, id, g->flipped_offset);
    log_file_path(g->flipped_offset, path);
    sim_fs_flip(h->disk, path, g->flipped_offset % GROUP_LOG_FILE_BYTES,
                (uint8_t)(1 << random_below(random, 8)));
}

bool host_has_logged(const struct host *h, const char *text)
{
    return h->log.n && memmem(h->log.p, h->log.n, text, strlen(text));
}

struct host *replica_group_leader(struct replica_group *g)
{
    struct host *leader = NULL;
    int32_t epoch = 0;
    EACH_HOST(g, h)
    {
        struct replication_status status = host_status(h);
        if (status.role != REPLICA_LEADER || status.epoch <= epoch) continue;
        leader = h;
        epoch = status.epoch;
    }
    return leader;
}

struct host *replica_group_host(struct replica_group *g, const struct addr *address)
{
    for (; g && address->ip[2] == 0; g = g->next) {
        int index = address->ip[3] - 1 - g->index * ADDRESSES_PER_GROUP;
        if (index >= 0 && index < g->options.hosts) return &g->hosts[index];
    }
    return NULL;
}

/* --- the group --- */

static err_t start_namesrv(struct replica_group *g)
{
    g->namesrv_process = sim_process_new(g->sim, GROUP_NAMESRV_IP);
    struct loop *loop = sim_loop_new(g->namesrv_process);
    g->namesrv_disk = sim_fs_new(0);
    config_init(&g->namesrv_config, CONFIG_NAMESRV);
    if (g->options.secures_namesrv) replica_group_share_security(&g->namesrv_config);
    err_t e = config_set(&g->namesrv_config, SLICE("kvConfigPath"), SLICE("/data/kvConfig.json"));
    if (!e) e = namesrv_new(&g->namesrv_config, sim_fs_disk(g->namesrv_disk), loop, &g->namesrv);
    if (e) return e;
    struct rpc_service service = namesrv_service(g->namesrv);
    struct rpc_options options = rpc_options_default();
    struct addr any = {.port = NAMESRV_PORT};
    return rpc_listen(loop, &any, 0, &service, &options, &g->namesrv_port);
}

static void free_namesrv(struct replica_group *g)
{
    rpc_listener_close(g->namesrv_port);
    err_free(namesrv_free(g->namesrv));
    config_done(&g->namesrv_config);
    sim_fs_free(g->namesrv_disk);
}

void replica_group_replace_namesrv(struct replica_group *first)
{
    log_info("sim.replace_namesrv");
    sim_process_kill(first->namesrv_process);
    free_namesrv(first);
    check(first, start_namesrv(first), "the name server does not start");
}

static void init_group(struct replica_group *g, const struct replica_group_options *options)
{
    g->options = *options;
    g->flipped_offset = -1;
    g->arena = ARENA_EMPTY;
    EACH_HOST(g, h)
    {
        *h = (struct host){
            .group = g, .index = (int)(h - g->hosts), .down_ms = STAY_DOWN, .damaged_ms = -1};
        uint8_t number = (uint8_t)(g->index * ADDRESSES_PER_GROUP + h->index + 1);
        snprintf(h->ip, sizeof h->ip, "10.0.0.%d", number);
        snprintf(h->address, sizeof h->address, "10.0.0.%d:%d", number, GROUP_PORT);
        h->disk = sim_fs_new(random_u64(sim_random(g->sim)));
    }
}

struct replica_group *replica_group_new(struct ledger *ledger,
                                        const struct replica_group_options *options)
{
    struct replica_group *g = must_zero(sizeof *g);
    current_group = g;
    random_init(&kernel_random, 1);
    g->sim = ledger->sim;
    g->ledger = ledger;
    g->prints_log = getenv("TEST_LOG");
    g->sink = (struct log_sink){.level = LOG_INFO, .line = take_log_line, .ctx = g};
    if (options->quiet && !g->prints_log) g->sink.level = LOG_SILENT;
    log_set_sink(&g->sink);
    g->etcd = fake_etcd_new(g->sim, GROUP_ETCD_IP);
    init_group(g, options);
    check(g, start_namesrv(g), "the name server does not start");
    return g;
}

struct replica_group *replica_group_add(struct replica_group *first,
                                        const struct replica_group_options *options)
{
    struct replica_group *last = first, *g = must_alloc(sizeof *g);
    while (last->next)
        last = last->next;
    *g = (struct replica_group){
        .index = last->index + 1, .sim = first->sim, .ledger = first->ledger, .etcd = first->etcd};
    last->next = g;
    init_group(g, options);
    return g;
}

static void free_hosts(struct replica_group *g)
{
    EACH_HOST(g, h)
    {
        host_kill(h, STAY_DOWN);
        sim_fs_free(h->disk);
        buf_done(&h->log);
    }
    arena_done(&g->arena);
}

void replica_group_free(struct replica_group *g)
{
    g->sink.level = LOG_SILENT;
    free_hosts(g);
    while (g->next) {
        struct replica_group *added = g->next;
        free_hosts(added);
        g->next = added->next;
        free(added);
    }
    free_namesrv(g);
    fake_etcd_free(g->etcd);
    log_set_sink(NULL);
    current_group = NULL;
    free(g);
}
