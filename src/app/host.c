#include "app/app.h"

#include "app/banner.h"
#include "server/certificate.h"
#include "server/edge.h"
#include "app/hosted_broker.h"
#include "app/inspect.h"
#include "app/private_files.h"
#include "server/ops.h"
#include "server/server_tls.h"
#include "base/audit_output.h"
#include "base/log.h"
#include "namesrv/namesrv.h"
#include "net/client_limits.h"
#include "net/loop.h"
#include "os/network.h"
#include "os/process.h"
#include "os/random.h"
#include "rpc/rpc.h"

#include <assert.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { FILES_LEAST = 1024, PATH_TEXT = 4096, PLACE_TEXT = 320, LATER_PLACES = 2 };

/* The name server lives on the process's first loop, broker and gRPC clients on loops and threads of their own, or together on one
 * (edgeThreadFromCpus); a process without a name server has the first loop for signals. */
struct host {
    struct config *broker_config;    /* NULL: no broker here */
    struct config *namesrv_config;   /* NULL: no name server here */
    struct config *proxy_config;     /* NULL: no gRPC clients here */
    struct loop *loop;
    struct namesrv *namesrv;
    struct rpc_listener *names_port;
    struct rpc_listener *names_local;   /* for the broker and the edge */
    struct edge *edge;
    struct ops *ops;
    struct inspector inspector;
    char broker_at[PLACE_TEXT];      /* as the broker is known to the name servers at the start */
    pthread_mutex_t later_lock;      /* guards later_at: the broker writes, the edge reads */
    char later_at[LATER_PLACES][PLACE_TEXT];   /* the latest addresses set by request */
    char *boot_namesrv_addr;         /* the broker's namesrvAddr at the start, or NULL */
    struct server_tls namesrv_tls, broker_tls;
    struct addr broker_bound;
    bool has_vip_port;
    char broker_told[PLACE_TEXT + 32];   /* broker_at as the banner words it */
    struct mail broker_registered;
    char names_at[PLACE_TEXT];
    struct mail ops_drained;
    struct mail edge_stopped;
    struct loop *broker_loop;
    struct hosted_broker *broker;
    pthread_t broker_thread;
    bool broker_runs;
    struct mail hurry_broker;
    struct mail stop_broker;     /* to the broker's loop */
    struct mail broker_stopped;  /* and back */
    bool stopping, hurried;
    bool failed;                 /* the start did, after some threads ran */
    int64_t began_ms;
};

static int64_t now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* --- what is left open in the configuration --- */

static err_t set_text(struct config *c, const char *key, const char *fmt, const char *value)
{
    char text[PATH_TEXT];
    snprintf(text, sizeof text, fmt, value);
    return config_set(c, slice_text(key), slice_text(text));
}

static err_t fill_in(struct host *h)
{
    struct config *b = h->broker_config;
    char text[HOST_NAME_MAX_TEXT];
    err_t e = NULL;
    if (!b->broker.name || !*b->broker.name)
        e = set_text(b, "brokerName", "%s", network_host_name(text));
    if (e || !h->namesrv || (b->broker.namesrv_addr && *b->broker.namesrv_addr)) return e;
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

/* The port that all of them share; 0: each has its own. */
static uint16_t one_port(const struct host *h) { return h->proxy_config ? (uint16_t)h->proxy_config->edge.one_port : 0; }

/* Behind one port, each has a port that is seen on this machine alone. */
static const struct addr hidden = {.ip = {127, 0, 0, 1}};

static err_t listen_address(const struct config *c, int32_t port, struct addr *out)
{
    return err_in(network_resolve(slice_text(c->netty.bind_address), (uint16_t)port, out), "bindAddress");
}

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

static bool is_literal(const char *host)
{
    struct addr a;
    char text[HOST_NAME_MAX_TEXT + 16];
    snprintf(text, sizeof text, strchr(host, ':') && host[0] != '[' ? "[%s]:1" : "%s:1", host);
    err_t e = addr_parse(slice_text(text), &a);
    err_free(e);
    return !e;
}

/* As it stands in routes. */
static void tell_place(struct host *h, const struct broker_options *o)
{
    struct addr at = o->advertised;
    char text[ADDR_TEXT_MAX];
    if (!at.port) at.port = hosted_broker_address(h->broker).port;
    if (o->advertised_host) snprintf(h->broker_at, sizeof h->broker_at, "%.300s:%u", o->advertised_host, (unsigned)at.port);
    else snprintf(h->broker_at, sizeof h->broker_at, "%s", addr_format(&at, text));
    const char *host = h->broker_config->broker.ip1;
    snprintf(h->broker_told, sizeof h->broker_told, "%s%s", h->broker_at,
             host && *host ? "" : " (set brokerIP1 to change it)");
    h->broker_bound = hosted_broker_address(h->broker);
    h->has_vip_port = o->listen.port > 2;
}

static err_t open_tls(const struct host *h, enum config_owner server, struct loop *loop,
                      struct server_tls *out)
{
    struct certificate_options o = {
        .config = server == CONFIG_BROKER ? h->broker_config : h->namesrv_config, .server = server,
        .keep_generated = h->namesrv_config && h->proxy_config, .tasks = rpc_tasks(loop),
    };
    return server_tls_open(out, &o);
}

/* The doctor command reports when this certificate expires. */
static void note_certificate(struct host *h, const struct certificate *c)
{
    const char *path = certificate_path(c);
    if (path) snprintf(h->inspector.certificate, sizeof h->inspector.certificate, "%s", path);
}

static void print_boot_lines(struct mail *m)
{
    struct host *h = LIST_OWNER(m, struct host, broker_registered);
    if (h->stopping) return;
    banner_broker_booted(h->broker_config, h->broker_at, h->boot_namesrv_addr);
    if (h->edge) banner_proxy_booted(h->proxy_config);
}

/* Thread: broker loop */
static void on_first_registration(void *ctx)
{
    struct host *h = ctx;
    h->broker_registered.deliver = print_boot_lines;
    tasks_post(rpc_tasks(h->loop), &h->broker_registered);
}

/* Thread: broker loop */
static void on_address_changed(void *ctx, const char *address)
{
    struct host *h = ctx;
    pthread_mutex_lock(&h->later_lock);
    memmove(h->later_at[1], h->later_at[0], (LATER_PLACES - 1) * sizeof *h->later_at);
    snprintf(h->later_at[0], sizeof h->later_at[0], "%s", address);
    pthread_mutex_unlock(&h->later_lock);
}

/* Earlier addresses count too, because cached routes still carry them. Thread: edge loop */
static bool is_broker_at(void *ctx, struct slice address)
{
    struct host *h = ctx;
    if (slice_eq(address, slice_text(h->broker_at))) return true;
    bool found = false;
    pthread_mutex_lock(&h->later_lock);
    for (size_t i = 0; i < LATER_PLACES; i++)
        found |= address.n && slice_eq(address, slice_text(h->later_at[i]));
    pthread_mutex_unlock(&h->later_lock);
    return found;
}

static struct local_port *find_broker_at(void *ctx, struct slice address)
{
    struct host *h = ctx;
    return is_broker_at(h, address) ? hosted_broker_local_port(h->broker) : NULL;
}

/* brokerIP1 need only be resolvable by clients: a container often cannot resolve its own name. */
static void choose_advertised(const struct config *c, const struct addr *bound,
                              struct broker_options *o)
{
    const char *host = c->broker.ip1;
    o->advertised = o->default_advertised = network_reachable_address(bound);
    if (!host || !*host) return;
    if (!is_literal(host)) o->advertised_host = host;
    err_t e = network_resolve(slice_text(host), bound->port, &o->advertised);
    if (e)
        log_warn("broker.host_unresolved why=\"%s\" text=\"routes carry brokerIP1, but message ids "
                 "carry an address of this machine\"", err_text(e));
    else if (network_is_loopback(bound) && !network_is_loopback(&o->advertised))
        log_warn("broker.advertised_not_bound brokerIP1=%s bindAddress=%s text=\"clients reach "
                 "the broker only if something forwards that address\"", host,
                 c->netty.bind_address);
    err_free(e);
}

static void connect_broker_to_host(struct host *h, struct broker_options *o)
{
    const char *names = h->broker_config->broker.namesrv_addr;
    if (names && *names) h->boot_namesrv_addr = must_strdup(names);
    o->resolve = network_resolve_all;
    o->server_tls = certificate_tls(h->broker_tls.certificate);
    o->client_tls = h->broker_tls.client;
    o->replication_tls = &h->broker_tls.replication;
    o->local_namesrv = h->names_local ? rpc_listener_port(h->names_local) : NULL;
    o->local_namesrv_at = h->names_at;
    o->first_registration_done = on_first_registration;
    o->address_changed = on_address_changed;
    o->events_ctx = h;
}

static err_t start_broker(struct host *h)
{
    struct config *c = h->broker_config;
    struct broker_options o = {.fs = fs_real(), .config = c, .seed = random_seed(), .mono_us = process_mono_us};
    uint16_t shared = one_port(h);
    err_t e = listen_address(c, shared ? shared : c->broker.listen_port, &o.listen);
    if (!e) choose_advertised(c, &o.listen, &o);
    if (shared) o.listen = hidden;
    if (!e) e = real_loop_new(&h->broker_loop);
    if (!e) real_loop_spin(h->broker_loop, c->broker.spin_us);
    if (!e) e = open_tls(h, CONFIG_BROKER, h->broker_loop, &h->broker_tls);
    connect_broker_to_host(h, &o);
    note_certificate(h, h->broker_tls.certificate);
    o.loop = h->broker_loop;
    o.inspect = inspect_host;
    o.inspect_ctx = &h->inspector;
    snprintf(h->inspector.store, sizeof h->inspector.store, "%s", c->store.root);
    if (!e) e = hosted_broker_new(&o, &h->broker);
    if (!e) private_files_protect(c);
    if (!e) tell_place(h, &o);
    return advise(e, h->namesrv ? "broker.listenPort" : "listenPort");
}

/* Writes the address by which a program on this machine reaches a listener. */
static char *format_for_this_machine(struct addr at, char text[static ADDR_TEXT_MAX])
{
    if (network_is_wildcard(&at)) at = (struct addr){.ip = {127, 0, 0, 1}, .port = at.port};
    return addr_format(&at, text);
}

static err_t start_namesrv(struct host *h)
{
    struct config *c = h->namesrv_config;
    struct addr at;
    err_t e = listen_address(c, c->namesrv.listen_port, &at);
    if (one_port(h)) at = hidden;
    if (!e) e = open_tls(h, CONFIG_NAMESRV, h->loop, &h->namesrv_tls);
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
    format_for_this_machine(rpc_listener_addr(h->names_port), h->names_at);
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

/* In front of what is in this process, else of the name servers that are configured. */
static err_t start_edge(struct host *h)
{
    struct edge_options o = {.config = h->proxy_config};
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
    if (h->broker) {
        o.broker = hosted_broker_local_port(h->broker);
        o.broker_security = &h->broker_config->security;
        o.broker_at = find_broker_at;
        o.broker_at_ctx = h;
        if (process_cpus() < h->proxy_config->edge.thread_from_cpus) o.loop = h->broker_loop;
    }
    const char *port_key;
    err_t e = edge_new(&o, &port_key, &h->edge);
    if (!e) note_certificate(h, edge_grpc_certificate(h->edge));
    return advise(e, port_key);
}

/* --- for operators --- */

static void scrape_broker(void *ctx, struct scrape *s) { hosted_broker_scrape(ctx, s); }
static void scrape_namesrv(void *ctx, struct scrape *s) { namesrv_scrape(ctx, s); }
static void scrape_edge(void *ctx, struct scrape *s) { edge_scrape(ctx, s); }
static void broker_is_well(void *ctx, struct health *out) { hosted_broker_health(ctx, out); }
static void namesrv_is_well(void *ctx, struct health *out) { namesrv_health(ctx, out); }
static void edge_is_well(void *ctx, struct health *out) { edge_health(ctx, out); }

/* A loop of their own, if somebody wants to hear: by HTTP, or the service manager. */
static err_t start_ops(struct host *h, const struct config *any)
{
    struct ops_source sources[OPS_SOURCES_MAX];
    struct ops_options o = {.config = any, .serve = any->metrics.exporter == METRICS_PROM, .sources = sources};
    o.server = any == h->broker_config ? CONFIG_BROKER : any == h->namesrv_config ? CONFIG_NAMESRV : CONFIG_PROXY;
    o.keep_generated = h->proxy_config && (h->namesrv_config || !h->broker_config);
    if (any->metrics.exporter == METRICS_DISABLE && !getenv("NOTIFY_SOCKET")) return NULL;
    if (h->namesrv) sources[o.count++] = (struct ops_source){"name server", rpc_tasks(h->loop), scrape_namesrv, namesrv_is_well, h->namesrv};
    if (h->broker) sources[o.count++] = (struct ops_source){"broker", rpc_tasks(h->broker_loop), scrape_broker, broker_is_well, h->broker};
    if (h->edge) sources[o.count++] = (struct ops_source){"proxy", edge_tasks(h->edge), scrape_edge, edge_is_well, h->edge};
    return advise(ops_new(&o, &h->ops), "metricsPromExporterPort");
}

static void *run_broker(void *arg)
{
    struct host *h = arg;
    real_loop_run(h->broker_loop);
    return NULL;
}

/* --- stopping: gRPC clients first, while what is behind them still answers; the broker while the name server still listens to its
 * farewell --- */

static void end_first_loop(struct mail *m)
{
    struct host *h = (struct host *)((char *)m - offsetof(struct host, broker_stopped));
    real_loop_stop(h->loop);
}

static void broker_has_stopped(void *ctx)
{
    struct host *h = ctx;
    h->broker_stopped.deliver = end_first_loop;
    tasks_post(rpc_tasks(h->loop), &h->broker_stopped);
    real_loop_stop(h->broker_loop);
}

static void begin_stop(struct mail *m)
{
    struct host *h = (struct host *)((char *)m - offsetof(struct host, stop_broker));
    hosted_broker_stop(h->broker, broker_has_stopped, h);
}

static void stop_what_is_behind(struct host *h)
{
    namesrv_stop_mirror(h->namesrv);
    if (!h->broker) {
        real_loop_stop(h->loop);
        return;
    }
    h->stop_broker.deliver = begin_stop;
    tasks_post(rpc_tasks(h->broker_loop), &h->stop_broker);
}

static void edge_has_stopped(struct mail *m)
{
    struct host *h = (struct host *)((char *)m - offsetof(struct host, edge_stopped));
    edge_free(h->edge);
    h->edge = NULL;
    stop_what_is_behind(h);
}

static void hurry_broker(struct mail *m)
{
    struct host *h = LIST_OWNER(m, struct host, hurry_broker);
    if (h->broker) hosted_broker_hurry(h->broker);
}

/* A second signal: gRPC calls that are waited for end now, and a former leader stops forwarding. */
static void hurry(struct host *h)
{
    if (h->hurried) return;
    h->hurried = true;
    if (h->edge) edge_hurry(h->edge);
    h->hurry_broker.deliver = hurry_broker;
    if (h->broker) tasks_post(rpc_tasks(h->broker_loop), &h->hurry_broker);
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
    if (!h->ops) {
        stop_edge(h);
        return;
    }
    h->ops_drained.deliver = ops_have_drained;
    ops_drain(h->ops, rpc_tasks(h->loop), &h->ops_drained);
}

/* --- all of it --- */

/* Returns NULL without TLS. */
static const char *name_certificate(const struct certificate *c)
{
    if (!c) return NULL;
    return certificate_path(c) ? certificate_path(c) : "a self-signed certificate";
}

static void say_tls(const struct config *c, const struct certificate *certificate)
{
    if (!certificate) printf("               plaintext only (tls.server.mode)\n");
    else
        printf("               %s with %s\n",
               c->netty.tls == TLS_ENFORCING ? "TLS only" : "plaintext, and TLS",
               name_certificate(certificate));
}

static void say_names(const struct host *h)
{
    char text[ADDR_TEXT_MAX];
    struct addr at = rpc_listener_addr(h->names_port);
    printf("  name server  %s\n", one_port(h) ? "same port" : addr_format(&at, text));
    if (!one_port(h)) say_tls(h->namesrv_config, h->namesrv_tls.certificate);
}

static void say_broker(const struct host *h)
{
    const struct config *c = h->broker_config;
    char text[ADDR_TEXT_MAX];
    struct addr at = h->broker_bound;
    printf("  broker       %s, \"%s\" in \"%s\"; advertised as %s\n",
           one_port(h) ? "same port" : addr_format(&at, text), c->broker.name, c->broker.cluster,
           h->broker_told);
    if (!one_port(h)) say_tls(c, h->broker_tls.certificate);
    printf("  data         %s, %s\n", c->store.root,
           c->store.flush_disk_type == SYNC_FLUSH
               ? "messages are flushed to disk before they are acknowledged"
               : "messages are acknowledged before they are flushed to disk (ASYNC_FLUSH)");
}

static void say_edge(const struct host *h)
{
    char text[ADDR_TEXT_MAX];
    struct addr at = edge_grpc_addr(h->edge);
    const char *certificate = name_certificate(edge_grpc_certificate(h->edge));
    const char *how = "plaintext only (tls.server.mode)";
    if (certificate) how = h->proxy_config->netty.tls == TLS_ENFORCING ? "TLS only with " : "plaintext, and TLS with ";
    printf("  %s     %s, %s%s%s\n", one_port(h) ? "one port" : "gRPC    ", addr_format(&at, text), how, certificate ? certificate : "",
           h->broker ? "" : ", for the brokers registered with the name servers");
    if (edge_remoting_addr(h->edge, &at))
        printf("  remoting     %s, proxies name server and brokers for remoting clients; also "
               "serves gRPC\n",
               addr_format(&at, text));
}

static void say_ops(const struct host *h)
{
    char text[ADDR_TEXT_MAX];
    struct addr at;
    if (ops_addr(h->ops, &at)) printf("  metrics      %s://%s/metrics for Prometheus; /healthz, /readyz\n", ops_scheme(h->ops), addr_format(&at, text));
}

/* In permissive mode a client avoids the certificate check by using plaintext. */
static bool is_protected_by_tls(const struct config *c, const struct certificate *certificate)
{
    return c->netty.tls == TLS_ENFORCING && certificate_authenticates_clients(certificate);
}

static void add_port(struct open_ports *open, const struct config *c,
                     const struct certificate *certificate, struct addr at)
{
    if (!is_protected_by_tls(c, certificate)) open_ports_add(open, c, at);
}

/* A failover group's replicas prove a secret. A plain master without these keys opens the port only
 * when a slave has registered. */
static bool admits_replicas_by_address(const struct host *h)
{
    const struct config *c = h->broker_config;
    const struct config_store *s = &c->store;
    const struct server_tls *tls = &h->broker_tls;
    const struct certificate *used = tls->certificate ? tls->certificate : tls->replication_port;
    if (tls->replication.mode == TLS_ENFORCING && certificate_authenticates_clients(used))
        return false;
    if (c->broker.controller_mode) return true;
    if (s->etcd_endpoints || s->role == SLAVE) return false;
    return s->role == SYNC_MASTER || s->total_replicas > 1 || s->ha_allowed_hosts;
}

static void say_open_ports(const struct host *h)
{
    struct open_ports open = {0};
    struct addr at;
    if (h->namesrv)
        add_port(&open, h->namesrv_config, h->namesrv_tls.certificate,
                 rpc_listener_addr(h->names_port));
    if (h->broker) {
        at = h->broker_bound;
        add_port(&open, h->broker_config, h->broker_tls.certificate, at);
        at.port -= 2;   /* the VIP channel, which is absent if the kernel chose the main port */
        if (h->has_vip_port) add_port(&open, h->broker_config, h->broker_tls.certificate, at);
        at.port = (uint16_t)h->broker_config->store.ha_port;
        if (at.port && admits_replicas_by_address(h))
            open_ports_add_replication(&open, h->broker_config, at);
    }
    if (h->edge)
        add_port(&open, h->proxy_config, edge_grpc_certificate(h->edge), edge_grpc_addr(h->edge));
    if (h->edge && edge_remoting_addr(h->edge, &at))
        add_port(&open, h->proxy_config, edge_remoting_certificate(h->edge), at);
    banner_security(h->broker ? h->broker_config : h->edge ? h->proxy_config : h->namesrv_config);
    open_ports_report(&open);
}

/* The broker's line, and the proxy's behind it, wait for the first registration. */
static void say_booted(const struct host *h)
{
    if (h->namesrv)
        banner_namesrv_booted(h->namesrv_config,
                              one_port(h) ? one_port(h) : rpc_listener_addr(h->names_port).port);
    if (h->edge && !h->broker) banner_proxy_booted(h->proxy_config);
}

static void say_ready(const struct host *h)
{
    printf("Skylark " SKYLARK_VERSION " is ready (%lld ms).\n", (long long)(now_ms() - h->began_ms));
    bool shared = one_port(h);
    if (shared) say_edge(h);
    if (h->namesrv) say_names(h);
    if (h->broker) say_broker(h);
    if (h->edge && !shared) say_edge(h);
    say_ops(h);
    say_open_ports(h);
    char text[ADDR_TEXT_MAX];
    if (h->namesrv && h->broker)
        printf("\nTry it: point any RocketMQ client at the name server %s. Stop with ^C; "
               "'skylark server --help' shows more.\n",
               shared ? format_for_this_machine(edge_grpc_addr(h->edge), text) : h->names_at);
    fflush(stdout);
    say_booted(h);
}

static err_t start(struct host *h)
{
    const struct config *any = h->broker_config ? h->broker_config : h->namesrv_config ? h->namesrv_config : h->proxy_config;
    signal(SIGHUP, SIG_IGN);   /* until there is a log to open anew: a rotation of logs must not end a start */
    tell_changes(h->broker_config, CONFIG_BROKER);
    tell_changes(h->namesrv_config, CONFIG_NAMESRV);
    tell_changes(h->proxy_config, CONFIG_PROXY);
    err_t e = process_allow_files(FILES_LEAST);
    if (!e) e = client_limits_apply(any);
    if (!e) e = real_loop_new(&h->loop);
    const int signals[] = {SIGTERM, SIGINT, SIGHUP};   /* before anybody can see that we are there: handled once the loop runs */
    for (size_t i = 0; !e && i < sizeof signals / sizeof *signals; i++) e = real_loop_on_signal(h->loop, signals[i], on_signal, h);
    if (!e && h->namesrv_config) e = start_namesrv(h);
    if (!e && h->broker_config) e = fill_in(h);
    if (!e && h->broker_config) e = start_broker(h);
    if (!e && h->broker && h->namesrv)
        namesrv_use_local_broker(h->namesrv, hosted_broker_local_port(h->broker));
    if (!e && h->proxy_config) e = start_edge(h);
    if (!e) e = start_ops(h, any);
    if (e) return e;
    config_report_ignored(any);
    if (h->broker && pthread_create(&h->broker_thread, NULL, run_broker, h))
        return err_new(ERR_IO,
                       "cannot start the broker's thread; check the task and memory limits");
    h->broker_runs = h->broker;
    if (h->edge) e = edge_run(h->edge);
    if (!e && h->ops) e = ops_run(h->ops);
    return e;
}

static void join_broker(struct host *h)
{
    if (!h->broker_runs) return;
    if (h->failed) real_loop_stop(h->broker_loop);
    pthread_join(h->broker_thread, NULL);
    real_loop_adopt(h->broker_loop);
    h->broker_runs = false;
}

static err_t stop(struct host *h)
{
    h->stopping = true;   /* a signal that comes now, after a start that failed, changes nothing */
    if (h->failed) join_broker(h);   /* gRPC clients may be at home on its loop */
    edge_free(h->edge);
    namesrv_stop_mirror(h->namesrv);
    join_broker(h);
    ops_free(h->ops);   /* nobody posts to it any more, nor it to them */
    err_t e = hosted_broker_free(h->broker);
    h->broker = NULL;
    server_tls_close(&h->broker_tls);
    real_loop_free(h->broker_loop);
    rpc_listener_close(h->names_local);
    rpc_listener_close(h->names_port);
    err_t names = namesrv_free(h->namesrv);
    server_tls_close(&h->namesrv_tls);
    real_loop_free(h->loop);
    free(h->boot_namesrv_addr);
    if (e) err_drop(names, "only the first error is reported");
    return e ? e : names;
}

int host_run(const char *name, struct config *broker, struct config *namesrv, struct config *proxy)
{
    struct host h = {.broker_config = broker, .namesrv_config = namesrv, .proxy_config = proxy, .began_ms = now_ms()};
    pthread_mutex_init(&h.later_lock, NULL);
    err_t e = start(&h);
    if (!e) {
        say_ready(&h);
        client_limits_log();
        log_info("process.ready version=" SKYLARK_VERSION " pid=%lld", (long long)process_id());
        real_loop_run(h.loop);
    }
    h.failed = e;
    err_t end = stop(&h);
    audit_close();
    pthread_mutex_destroy(&h.later_lock);
    if (!e) e = end;
    else err_drop(end, "only the first error is reported");
    int status = e ? command_failed(name, e) : EXIT_FINE;
    if (!status) log_info("process.stopped");
    log_close();
    return status;
}
