/* Starts the servers of a process, runs its first loop, and stops them in order. */
#include "app/host.h"

#include "app/allocator.h"
#include "app/app.h"
#include "app/empty_store/guard.h"
#include "app/start_file.h"
#include "app/launch/dev.h"
#include "app/launch/java_environment.h"
#include "base/audit/audit_output.h"
#include "base/log.h"
#include "namesrv/namesrv.h"
#include "net/client_limits.h"
#include "net/loop.h"
#include "net/loop_meter.h"
#include "os/memory_limit.h"
#include "os/network.h"
#include "os/process.h"
#include "os/process_instance.h"
#include "os/random.h"
#include "os/server_clock.h"
#include "rpc/rpc.h"
#include "server/edge.h"
#include "server/loop_pool.h"
#include "server/recovery_status.h"

#include <assert.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A store keeps files open, and its syncs must find a worker while other stores read cold data. */
enum { FILES_PER_SHARD = 1024, PATH_TEXT = 4096 };

static size_t configured_shards(const struct host *h) { return h->broker_config ? (size_t)h->broker_config->broker.shards : 0; }

/* --- what is left open in the configuration --- */

static err_t set_text(struct config *c, const char *key, const char *fmt, const char *value)
{
    char text[PATH_TEXT];
    snprintf(text, sizeof text, fmt, value);
    return config_set(c, slice_text(key), slice_text(text));
}

static err_t name_broker(struct config *b)
{
    char text[HOST_NAME_MAX_TEXT];
    return slice_text(b->broker.name).n ? NULL : set_text(b, "brokerName", "%s", network_host_name(text));
}

static err_t fill_in(const struct host *h, struct config *b)
{
    if (!h->namesrv || (b->broker.namesrv_addr && *b->broker.namesrv_addr)) return NULL;
    return set_text(b, "namesrvAddr", "%s", h->names_at);
}

/* Who edits a configuration file and sees no effect finds the reason here. */
static void tell_changes(const struct config *c, enum config_owner side)
{
    struct buf keys = BUF_EMPTY;
    if (c) config_list_changes(c, side, &keys);
    if (keys.n)
        log_warn(
            "config.overridden keys=\"%.*s\" path=%s text=\"these keys were changed at runtime and "
            "override the configuration files; to undo, stop the server and remove "
            "them from this file\"",
            SLICE_ARG(buf_slice(&keys)), c->changes_path);
    buf_done(&keys);
}

/* --- the parts --- */

/* What the user can do about it, behind the error's own words. Takes e. */
static err_t advise(err_t e, const char *port_key)
{
    char hint[160];
    switch (err_code(e)) {
    case ERR_NETWORK:
        snprintf(hint, sizeof hint,
                 "stop the process that uses the port, or choose another port: --set %s=PORT",
                 port_key);
        break;
    case ERR_LOCKED:
        snprintf(
            hint, sizeof hint,
            "stop the server that uses this directory, or choose another directory: --data DIR");
        break;
    case ERR_DISK_FULL:
        snprintf(hint, sizeof hint,
                 "free disk space, or choose a directory on another disk: --data DIR");
        break;
    case ERR_IO:
    case ERR_NOT_FOUND:
        snprintf(hint, sizeof hint,
                 "check that this user can write there, or choose another directory: --data DIR");
        break;
    default: return e;
    }
    err_t advised = err_new(err_code(e), "%s (%s)", err_text(e), hint);
    err_free(e);
    return advised;
}

/* Scripts wait for the first boot line, so none is printed before all shards are registered. */
static void on_shard_registered(void *ctx)
{
    struct host *h = ctx;
    if (++h->registered_count != h->shard_count || h->stopping) return;
    /* A shard that was removed from its cluster never registers. */
    for (size_t i = 0; h->namesrv && i < h->shard_count; i++) namesrv_give_up_group(h->namesrv, slice_text(h->shard_configs[i]->broker.name));
    if (h->start_file) start_file_apply(h->start_file);
    else host_print_registered(h);
}

static void on_file_tried(struct mail *mail)
{
    const struct host *h = LIST_OWNER(mail, struct host, file_tried);
    if (!h->stopping) host_print_registered(h);
}

static err_t prepare_start_file(struct host *h, bool was_applied)
{
    if (!h->broker_config->skylark.definitions_file) {
        start_file_note_unused(h->shard_configs[0]);
        return NULL;
    }
    struct start_file_options o = {h->shards, h->shard_count, rpc_tasks(h->loop), &h->file_tried, was_applied};
    h->file_tried.deliver = on_file_tried;
    return start_file_new(&o, &h->start_file);
}

static void on_shard_stopped(void *ctx)
{
    struct host *h = ctx;
    if (++h->stopped_count == h->shard_count) real_loop_stop(h->loop);
}

/* Thread: any */
static struct local_port *find_broker_at(void *ctx, struct slice address)
{
    const struct host *h = ctx;
    for (size_t i = 0; i < h->shard_count; i++)
        if (shard_has_address(&h->shards[i], address)) return h->shards[i].local_port;
    return NULL;
}

static err_t open_next_shard(struct host *h)
{
    struct shard_options o = {
        .config = h->shard_configs[h->shard_count], .index = h->shard_count, .first_config = h->broker_config,
        .shared_port = host_one_port(h), .keep_generated = h->namesrv_config && h->proxy_config,
        .local_namesrv = h->names_local ? rpc_listener_port(h->names_local) : NULL, .local_namesrv_at = h->names_at,
        .host_tasks = rpc_tasks(h->loop), .registered = on_shard_registered, .stopped = on_shard_stopped, .ctx = h,
        .definitions = h->shard_definitions,
    };
    err_t e = fill_in(h, o.config);
    if (e) return e;
    struct shard *shard = &h->shards[h->shard_count++];
    e = shard_open(shard, &o);
    if (!e) shard->loop->io_loops = loop_pool_io_loops(h->pool);
    if (!e && h->namesrv) namesrv_await_group(h->namesrv, slice_text(o.config->broker.cluster), slice_text(o.config->broker.name));
    return advise(e, h->namesrv ? "broker.listenPort" : "listenPort");
}

static err_t open_shards(struct host *h)
{
    err_t e = advise(shard_definitions_open(h->shard_configs, &h->shard_definitions), "listenPort");
    h->shards = must_zero(configured_shards(h) * sizeof *h->shards);
    while (!e && h->shard_count < configured_shards(h)) e = open_next_shard(h);
    if (!e) shard_definitions_start(h->shard_definitions);
    if (!e && h->namesrv) namesrv_use_local_broker(h->namesrv, h->shards[0].local_port);
    return e;
}

static err_t start_namesrv(struct host *h)
{
    struct config *c = h->namesrv_config;
    struct addr at;
    struct certificate_options tls = {.config = c, .server = CONFIG_NAMESRV, .keep_generated = h->proxy_config, .tasks = rpc_tasks(h->loop)};
    err_t e = err_in(network_resolve(slice_text(c->netty.bind_address), (uint16_t)c->namesrv.listen_port, &at), "bindAddress");
    if (host_one_port(h)) at = (struct addr){.ip = {127, 0, 0, 1}};   /* a free port that only this machine reaches */
    if (!e) e = server_tls_open(&h->namesrv_tls, &tls);
    if (!e && h->broker_config)
        e = set_text(c, "authClusterName", "%s", h->broker_config->broker.cluster);
    if (!e) e = namesrv_new(c, fs_real(), h->loop, &h->namesrv);
    if (e) return advise(e, "listenPort");
    struct rpc_service service = namesrv_service(h->namesrv);
    struct rpc_options options = rpc_options_default();
    options.idle_close_ms = (int64_t)c->netty.idle_seconds * 1000;
    options.metrics = namesrv_metrics(h->namesrv);
    options.server_tls = certificate_tls(h->namesrv_tls.certificate);
    options.tls_mode = (enum tls_mode)c->netty.tls;
    namesrv_set_client_tls(h->namesrv, h->namesrv_tls.client);
    e = rpc_listen(h->loop, &at, 0, &service, &options, &h->names_port);
    if (e) return advise(e, h->broker_config ? "namesrv.listenPort" : "listenPort");
    host_format_local(rpc_listener_addr(h->names_port), h->names_at);
    if (h->broker_config || h->proxy_config)
        h->names_local = rpc_listen_local(h->loop, 0, &service, &options);
    return NULL;
}

/* The proxy in front of a broker takes what the broker takes, unless it is told otherwise (proxy.maxMessageSize). */
static err_t follow_broker(struct config *proxy, const struct config *broker)
{
    struct config usual;
    config_init(&usual, CONFIG_PROXY);
    if (proxy->proxy.max_message_bytes == usual.proxy.max_message_bytes) proxy->proxy.max_message_bytes = broker->store.max_message_bytes;
    config_done(&usual);
    return set_text(proxy, "rocketMQClusterName", "%s", broker->broker.cluster);
}

/* A hung disk blocks the broker's loop. The proxy of a replica must then follow the next leader, so
 * it shares that loop only if the operator has raised edgeThreadFromCpus. */
static bool shares_broker_loop(const struct host *h, bool has_replica)
{
    struct config usual;
    config_init(&usual, CONFIG_PROXY);
    int32_t from_cpus = h->proxy_config->edge.thread_from_cpus;
    bool is_raised = from_cpus > usual.edge.thread_from_cpus;
    config_done(&usual);
    return h->shard_count == 1 && process_cpus() < from_cpus && (is_raised || !has_replica);
}

/* An operator who has raised edgeThreadFromCpus wants to do without threads. */
static err_t open_pool(struct host *h)
{
    const struct config *c = h->proxy_config ?: h->broker_config;
    if (!c) return NULL;
    bool avoids_threads = h->proxy_config && h->broker_config && process_cpus() < c->edge.thread_from_cpus;
    return loop_pool_new(loop_pool_size_for(c->netty.edge_loops, avoids_threads ? 1 : process_cpus()), &h->pool);
}

/* In front of what is in this process, else of the name servers that are configured. */
static err_t start_edge(struct host *h)
{
    struct edge_options o = {.config = h->proxy_config, .zone = h->proxy_zone, .pool = h->pool};
    o.namesrv_addr = h->proxy_config->edge.namesrv_addr;
    if ((!o.namesrv_addr || !*o.namesrv_addr) && h->broker_config)
        o.namesrv_addr = h->broker_config->broker.namesrv_addr;
    if (h->broker_config) {
        err_t e = follow_broker(h->proxy_config, h->broker_config);
        if (e) return e;
    }
    assert(o.namesrv_addr && "the launcher refuses a proxy without name servers");
    if (h->namesrv) {
        o.namesrv = rpc_listener_port(h->names_local);
        o.namesrv_at = h->names_at;
    }
    if (h->shard_count) {
        o.broker = h->shards[0].local_port;
        o.broker_security = &h->broker_config->security;
        o.broker_at = find_broker_at;
        o.broker_at_ctx = h;
        o.has_replica = h->broker_config->store.etcd_endpoints || h->broker_config->broker.controller_mode;
        if (shares_broker_loop(h, o.has_replica)) o.loop = h->shards[0].loop;
    }
    const char *port_key;
    err_t e = edge_new(&o, &port_key, &h->edge);
    return advise(e, port_key);
}

/* --- for operators --- */

static void scrape_namesrv(void *ctx, struct scrape *s) { namesrv_scrape(ctx, s); }
static void namesrv_is_well(void *ctx, struct health *out) { namesrv_health(ctx, out); }

/* A loop of their own, if somebody wants to hear: by HTTP, or the service manager. */
static err_t start_ops(struct host *h, const struct config *any)
{
    struct ops_source sources[4 + SHARDS_MAX + LOOP_POOL_MAX];
    struct ops_options o = {.config = any, .serve = any->metrics.exporter == METRICS_PROM, .sources = sources};
    o.server = any == h->broker_config ? CONFIG_BROKER : any == h->namesrv_config ? CONFIG_NAMESRV : CONFIG_PROXY;
    o.keep_generated = h->proxy_config && (h->namesrv_config || !h->broker_config);
    if (any->metrics.exporter == METRICS_DISABLE && !getenv("NOTIFY_SOCKET")) return NULL;
    if (h->namesrv) sources[o.count++] = (struct ops_source){"name server", rpc_tasks(h->loop), scrape_namesrv, namesrv_is_well, h->namesrv};
    for (size_t i = 0; i < h->shard_count; i++) sources[o.count++] = shard_ops_source(&h->shards[i]);
    if (h->start_file) sources[o.count++] = start_file_ops_source(h->start_file);
    if (h->edge) sources[o.count++] = edge_ops_source(h->edge);
    o.count += loop_pool_ops_sources(h->pool, sources + o.count);
    if (h->console && !h->shard_count) sources[o.count++] = hosted_console_ops_source(h->console);
    return advise(ops_new(&o, &h->ops), "metricsPromExporterPort");
}

/* The probes' port opens early in a long recovery, to show its progress. */
static void start_early_ops(void *host)
{
    struct host *h = host;
    struct ops_options o = {.config = h->broker_config, .serve = true, .server = CONFIG_BROKER, .is_early = true};
    o.keep_generated = h->proxy_config && h->namesrv_config;
    err_drop(ops_new(&o, &h->ops) ?: ops_run(h->ops), "start_ops() reports what is wrong with the port");
}

static err_t open_shards_with_progress(struct host *h)
{
    if (h->broker_config->metrics.exporter == METRICS_PROM) recovery_status_on_long(start_early_ops, h);
    err_t e = open_shards(h);
    recovery_status_on_long(NULL, NULL);
    ops_free(h->ops);
    h->ops = NULL;
    recovery_status_end();
    return e;
}

static err_t start_console(struct host *h)
{
    const struct config *c = h->console_config;
    struct hosted_console_options o = {.config = c, .is_alone = !h->shard_count, .keep_generated = h->proxy_config};
    err_t e = hosted_console_new(&o, &h->console);
    if (h->needs_console_port || err_code(e) != ERR_NETWORK) return advise(e, "consoleListenPort");
    log_warn("console.not_started why=\"%s\" text=\"running without the console; set consoleListenPort to a free port, "
             "or consoleEnable=false\"", err_text(e));
    err_free(e);
    return NULL;
}

/* --- stopping: gRPC clients first, while what is behind them still answers; the broker while the name server still listens to its
 * farewell --- */

static void stop_what_is_behind(struct host *h)
{
    namesrv_stop_account_sync(h->namesrv);
    if (!h->shard_count) real_loop_stop(h->loop);
    for (size_t i = 0; i < h->shard_count; i++) shard_stop(&h->shards[i]);
}

static void edge_has_stopped(struct mail *m)
{
    struct host *h = (struct host *)((char *)m - offsetof(struct host, edge_stopped));
    edge_free(h->edge);
    h->edge = NULL;
    stop_what_is_behind(h);
}

/* A second signal: gRPC calls that are waited for end now, and a former leader stops forwarding. */
static void hurry(struct host *h)
{
    if (h->hurried) return;
    h->hurried = true;
    if (h->edge) edge_hurry(h->edge);
    for (size_t i = 0; i < h->shard_count; i++) shard_hurry(&h->shards[i]);
}

static void stop_edge(struct host *h)
{
    if (!h->edge) {
        stop_what_is_behind(h);
        return;
    }
    h->edge_stopped.deliver = edge_has_stopped;
    edge_stop(h->edge, rpc_tasks(h->loop), &h->edge_stopped);
}

/* Nobody is asked any more how he is. */
static void ops_have_drained(struct mail *m) { stop_edge((struct host *)((char *)m - offsetof(struct host, ops_drained))); }

static void on_signal(void *ctx, int number)
{
    struct host *h = ctx;
    if (number == SIGHUP) {
        audit_reopen();
        err_t e = log_reopen();
        if (e) log_error("log.reopen_failed why=\"%s\"", err_text(e));
        err_free(e);
        return;
    }
    if (h->stopping) {
        hurry(h);
        return;
    }
    h->stopping = true;
    log_info("process.stopping signal=%s", number == SIGTERM ? "TERM" : "INT");
    hosted_console_stop(h->console);
    if (!h->ops) {
        stop_edge(h);
        return;
    }
    h->ops_drained.deliver = ops_have_drained;
    ops_drain(h->ops, rpc_tasks(h->loop), &h->ops_drained);
}

/* --- all of it --- */

/* UV_THREADPOOL_SIZE, if it is set, wins. */
static void size_worker_pool(size_t shards)
{
    char text[I64_TEXT_MAX + 1];
    if (!shards) shards = 1;
    memory_limit_choose_workers(shards);
    snprintf(text, sizeof text, "%zu", shards * memory_limit_workers_per_shard());
    setenv("UV_THREADPOOL_SIZE", text, 0);
}

static void check_clock(void *ctx)
{
    struct host *h = ctx;
    server_clock_check(server_clock_of_process());
    timer_start(rpc_tasks(h->loop), &h->clock_check, SERVER_CLOCK_CHECK_MS);
}

static err_t start(struct host *h)
{
    const struct config *any = h->broker_config ? h->broker_config : h->namesrv_config ? h->namesrv_config : h->proxy_config;
    if (!any) any = h->console_config;
    signal(SIGHUP, SIG_IGN);   /* until there is a log to open anew: a rotation of logs must not end a start */
    size_t shards = configured_shards(h);
    for (size_t i = 0; i < shards; i++) tell_changes(h->shard_configs[i], CONFIG_BROKER);
    tell_changes(h->namesrv_config, CONFIG_NAMESRV);
    tell_changes(h->proxy_config, CONFIG_PROXY);
    size_worker_pool(shards);
    allocator_configure();
    err_t e = process_allow_files((int64_t)(shards ? shards : 1) * FILES_PER_SHARD);
    if (!e) e = client_limits_apply(any);
    if (!e && shards) e = name_broker(h->shard_configs[0]);
    if (!e && shards) e = empty_store_guard(h->shard_configs, shards, &h->is_outdated);
    if (e || h->is_outdated) return e;
    e = real_loop_new(&h->loop);
    if (!e && h->namesrv_config) real_loop_measure(h->loop, "namesrv");
    const int signals[] = {SIGTERM, SIGINT, SIGHUP};   /* before anybody can see that we are there: handled once the loop runs */
    for (size_t i = 0; !e && i < sizeof signals / sizeof *signals; i++) e = real_loop_on_signal(h->loop, signals[i], on_signal, h);
    if (!e) e = open_pool(h);
    if (!e && h->namesrv_config) e = start_namesrv(h);
    bool was_file_applied = shards && start_file_was_applied(h->shard_configs[0]);
    for (size_t i = 0; !e && i < shards; i++) e = start_file_configure(h->shard_configs[i]);
    if (!e && shards) e = open_shards_with_progress(h);
    if (!e && shards) e = prepare_start_file(h, was_file_applied);
    if (!e && h->proxy_config) e = start_edge(h);
    bool is_console_alone = h->console_config && !shards;
    if (!e && is_console_alone) e = start_console(h);
    if (!e) e = start_ops(h, any);
    if (!e && h->console_config && !is_console_alone) e = start_console(h);   /* last: it yields its default port to any other */
    if (e) return e;
    config_report_ignored(any);
    e = loop_pool_run(h->pool);
    for (size_t i = 0; !e && i < h->shard_count; i++) e = shard_run(&h->shards[i]);
    if (!e && h->edge) e = edge_run(h->edge);
    if (!e && h->console) e = hosted_console_run(h->console);
    if (!e && h->ops) e = ops_run(h->ops);
    return e;
}

static void join_shards(struct host *h)
{
    for (size_t i = 0; i < h->shard_count; i++) shard_join(&h->shards[i], h->failed);
}

static err_t close_shards(struct host *h)
{
    err_t first = NULL;
    for (size_t i = 0; i < h->shard_count; i++) {
        err_t e = shard_close(&h->shards[i]);
        if (first) err_drop(e, "only the first error is reported");
        else first = e;
    }
    return first;
}

static err_t stop(struct host *h)
{
    h->stopping = true;   /* a signal that comes now, after a start that failed, changes nothing */
    hosted_console_free(h->console);
    start_file_free(h->start_file);
    if (h->failed) join_shards(h);   /* gRPC clients may be at home on the loop of one */
    edge_free(h->edge);
    namesrv_stop_account_sync(h->namesrv);
    join_shards(h);
    loop_pool_flush(h->pool);
    ops_free(h->ops);   /* nobody posts to it any more, nor it to them */
    err_t e = close_shards(h);
    loop_pool_free(h->pool);
    shard_definitions_close(h->shard_definitions);
    rpc_listener_close(h->names_local);
    rpc_listener_close(h->names_port);
    err_t names = namesrv_free(h->namesrv);
    server_tls_close(&h->namesrv_tls);
    real_loop_free(h->loop);
    free(h->shards);   /* the first loop may have held their mail */
    if (e) err_drop(names, "only the first error is reported");
    return e ? e : names;
}

int host_run(const char *name, const struct launch *l)
{
    struct host h = {.broker_config = l->broker, .namesrv_config = l->namesrv, .proxy_config = l->proxy,
                     .proxy_zone = java_route_zone(&l->properties), .shard_configs = l->shards,
                     .console_config = l->console, .began_us = process_mono_us()};
    h.needs_console_port = l->arguments->is_console || settings_find(&l->settings, "consoleListenPort");
    process_instance_set(random_seed());
    h.is_dev = l->arguments->is_dev;
    h.has_temporary_store = h.is_dev && dev_is_temporary(l, l->broker->store.root);
    server_clock_start(server_clock_of_process());
    err_t e = start(&h);
    if (h.is_dev && !l->arguments->has_free_ports && err_code(e) == ERR_NETWORK)
        e = err_in(e, "use --free-ports to run beside another server");
    if (!e && h.is_outdated) {
        audit_close();
        log_close();
        return HOST_LAUNCH_AGAIN;
    }
    if (!e) {
        host_print_ready(&h);
        client_limits_log();
        log_info("process.ready version=" SKYLARK_VERSION " pid=%lld", (long long)process_id());
        timer_init(&h.clock_check, check_clock, &h);
        check_clock(&h);
        real_loop_run(h.loop);
        timer_stop(rpc_tasks(h.loop), &h.clock_check);
    }
    h.failed = e;
    err_t end = stop(&h);
    audit_close();
    if (!e) e = end;
    else err_drop(end, "only the first error is reported");
    int status = e ? command_failed(name, e) : EXIT_FINE;
    if (!status) log_info("process.stopped");
    log_close();
    return status;
}
