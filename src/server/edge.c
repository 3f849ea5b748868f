#include "server/edge.h"

#include "server/client_port.h"
#include "server/connection_loops.h"
#include "server/front.h"
#include "server/server_tls.h"
#include "base/log.h"
#include "base/metrics/metrics.h"
#include "codec/proto/descriptors.h"
#include "mqtt_gateway/mqtt_gateway.h"
#include "grpc/grpc.h"
#include "grpc/health.h"
#include "grpc/reflection.h"
#include "net/loop.h"
#include "net/loop_meter.h"
#include "os/network.h"
#include "os/process.h"
#include "os/random.h"
#include "os/certificate_expiry.h"
#include "os/scrape.h"
#include "proxy/proxy.h"
#include "rpc/relay.h"
#include "rpc/rpc.h"

#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

enum { SERVICES_MAX = 8, MS_OF_S = 1000, SERIES_MAX = 2000, SETTLE_LOOK_MS = 5 };

struct edge {
    struct edge_options options;
    const struct config *config;
    char *namesrv_addr;               /* a copy: a broker may change its own while it runs */
    struct loop *loop;
    pthread_t thread;
    bool runs;                        /* the thread */
    struct metrics metrics;
    struct server_tls tls;
    struct certificate *grpc_certificate; /* NULL: the gRPC port uses tls.certificate too */
    struct health *health;
    struct reflection *reflection;
    struct proxy *proxy;
    struct isolation_monitor *isolation;
    const struct grpc_service *services[SERVICES_MAX];
    size_t service_count;
    struct grpc_server *grpc;         /* With connection loops it serves only the port of remoting clients. */
    size_t loop_count;                /* this loop included */
    struct connection_loops *connection_loops; /* NULL: this loop serves all connections */
    struct client_port grpc_port;     /* also the one port */
    struct client_port remoting_port;
    struct front *front;              /* the one port, or that of remoting clients; NULL: there is none */
    struct both_servers both;
    struct rpc_relay *relay;          /* behind the one port */
    struct proxy_remoting *remoting;  /* behind the port of remoting clients */
    struct gateway *gateway;          /* NULL without mqttEnable. */
    struct certificate *mqtt_certificate;
    bool gateway_stopped;
    struct mail stop, hurry;
    struct timer grace;
    struct timer settle;              /* while remoting clients are let go */
    int64_t settle_until_ms;
    bool settled, drained;            /* remoting clients, gRPC clients have gone */
    bool loops_drained;               /* those of the connection loops too */
    bool told;                        /* to stop */
    bool closed;
    struct tasks *stopped_at;         /* whom to tell */
    struct mail *stopped;
};

struct addr edge_grpc_addr(const struct edge *e) { return e->grpc_port.at; }

bool edge_remoting_addr(const struct edge *e, struct addr *out)
{
    if (!e->remoting) return false;
    *out = e->remoting_port.at;
    return true;
}

bool edge_mqtt_addr(const struct edge *e, struct addr *out)
{
    if (!e->gateway) return false;
    *out = gateway_addr(e->gateway);
    return true;
}

const struct certificate *edge_mqtt_certificate(const struct edge *e) { return e->mqtt_certificate; }

const struct certificate *edge_remoting_certificate(const struct edge *e) { return e->tls.certificate; }

const struct certificate *edge_grpc_certificate(const struct edge *e)
{
    return e->grpc_certificate ? e->grpc_certificate : e->tls.certificate;
}

/* --- start --- */

static struct certificate_options certificate_options_of(const struct edge *e)
{
    return (struct certificate_options){
        .config = e->config, .server = CONFIG_PROXY, .tasks = &e->loop->tasks,
        .keep_generated = e->options.namesrv || !e->options.broker,
    };
}

static err_t start_tls(struct edge *e)
{
    struct certificate_options o = certificate_options_of(e);
    err_t error = server_tls_open(&e->tls, &o);
    /* The gRPC port of the Java proxy never asks for a client certificate, and its SDKs have none.
     * `skylark server` replaces no Java program, and protects all of its ports alike. */
    if (error || e->options.namesrv || !certificate_asks_clients(e->tls.certificate)) return error;
    o.without_client_auth = true;
    return certificate_new(&o, &e->grpc_certificate);
}

/* --- ports for clients of all kinds --- */

static struct local_port *local_port_of(void *ctx, struct slice address)
{
    struct edge *e = ctx;
    const struct edge_options *o = &e->options;
    if (o->namesrv && slice_eq(address, slice_text(o->namesrv_at))) return o->namesrv;
    return o->broker ? o->broker_at(o->broker_at_ctx, address) : NULL;
}

static int64_t idle_ms(const struct edge *e) { return (int64_t)e->config->netty.idle_seconds * MS_OF_S; }

static void accept_at_front(void *ctx, struct stream *s, const struct addr *remote) { front_accept(((struct edge *)ctx)->front, s, remote); }

static void accept_at_grpc_port(void *ctx, struct stream *s, const struct addr *remote)
{
    struct edge *e = ctx;
    if (e->connection_loops) connection_loops_accept(e->connection_loops, s, remote);
    else if (e->relay) front_accept(e->front, s, remote);
    else grpc_server_accept(e->grpc, s, remote);
}

static err_t open_port(struct edge *e, struct client_port *port, int32_t number, struct listener_events events)
{
    struct addr at;
    const char *own = e->config->edge.proxy_address;
    bool has_own = own && *own;
    err_t error = network_resolve(slice_text(has_own ? own : e->config->netty.bind_address), (uint16_t)number, &at);
    return error ? err_in(error, has_own ? "proxyBindAddress" : "bindAddress") : client_port_open(port, e->loop, &at, events);
}

static void close_ports(struct edge *e)
{
    client_port_set_open(&e->grpc_port, false);
    client_port_set_open(&e->remoting_port, false);
}

/* The one port also serves the name server and the broker, so it stays open. */
static void admit_clients(void *ctx, enum proxy_admission admission)
{
    struct edge *e = ctx;
    client_port_set_open(&e->grpc_port, admission == PROXY_SERVES || e->config->edge.one_port);
    client_port_set_open(&e->remoting_port, admission != PROXY_REFUSES);
    if (e->remoting) proxy_remoting_admit(e->remoting, admission);
}

static void open_front(struct edge *e, void (*take)(void *ctx, struct stream *s, const struct addr *remote), void *ctx)
{
    struct front_options o = {.loop = e->loop, .grpc = e->grpc, .take = take, .take_ctx = ctx, .tls_mode = (enum tls_mode)e->config->netty.tls};
    o.tls = certificate_tls(e->tls.certificate);
    o.security = &e->config->security;
    e->front = front_new_unbound(&o);
}

static void take_for_both(void *ctx, struct stream *s, const struct addr *remote) { rpc_relay_take(ctx, s, remote); }
static void take_for_proxy(void *ctx, struct stream *s, const struct addr *remote) { proxy_remoting_take(ctx, s, remote); }

static err_t start_remoting(struct edge *e)
{
    char access[ADDR_TEXT_MAX];
    int32_t port = e->config->edge.remoting_port;
    if (!port || e->config->edge.one_port) return NULL;
    struct addr grpc = edge_grpc_addr(e);
    struct addr here = network_reachable_address(&grpc);
    here.port = (uint16_t)port;
    addr_format(&here, access);
    struct proxy_remoting_options o = {.loop = e->loop, .namesrv_addr = e->namesrv_addr, .access = access, .idle_close_ms = idle_ms(e),
                                       .proxy = e->proxy, .local = local_port_of, .local_ctx = e, .keys = &e->config->edge,
                                       .tls = e->tls.client, .local_security = e->options.broker_security};
    err_t error = proxy_remoting_new(&o, &e->remoting);
    if (error) return error;
    open_front(e, take_for_proxy, e->remoting);
    return open_port(e, &e->remoting_port, port, (struct listener_events){accept_at_front, e});
}

static void close_front(struct edge *e)
{
    close_ports(e);
    front_free(e->front);
    rpc_relay_free(e->relay);
    proxy_remoting_free(e->remoting);
    e->front = NULL;
    e->relay = NULL;
    e->remoting = NULL;
}

static void on_loops_drained(void *ctx);

static void start_connection_loops(struct edge *e, const struct grpc_options *grpc)
{
    const struct config_edge *keys = &e->config->edge;
    struct connection_loops_options o = {
        .proxy_loop = e->loop, .pool = e->options.pool, .services = e->services, .service_count = e->service_count, .grpc = *grpc,
        .one_port = keys->one_port ? &e->both : NULL, .remoting_idle_close_ms = idle_ms(e), .drained = on_loops_drained, .ctx = e,
    };
    e->connection_loops = connection_loops_new(&o);
}

static err_t start_grpc(struct edge *e)
{
    struct grpc_options o = grpc_options_default();
    const struct config_edge *keys = &e->config->edge;
    o.max_message_bytes = (size_t)e->config->edge.max_message_bytes;
    o.idle_close_ms = e->config->edge.idle_close_ms;
    o.max_streams = (uint32_t)e->config->netty.grpc_max_calls;
    o.metrics = &e->metrics;
    o.roster = proxy_connections_roster(e->proxy);
    o.tls = certificate_tls(edge_grpc_certificate(e));
    o.security = &e->config->security;
    o.tls_only = e->config->netty.tls == TLS_ENFORCING;
    assert((!e->config->edge.one_port || (e->options.namesrv && e->options.broker)) && "the launcher checks onePort");
    e->both = (struct both_servers){e->options.namesrv, e->options.broker};
    e->loop_count = loop_pool_count(e->options.pool) + 1;
    e->grpc = grpc_server_new(e->loop, e->services, e->service_count, &o);
    if (e->loop_count > 1) start_connection_loops(e, &o);
    if (e->loop_count == 1 && keys->one_port) {
        e->relay = front_relay_new(e->loop, &e->both, idle_ms(e));
        open_front(e, take_for_both, e->relay);
    }
    return open_port(e, &e->grpc_port, keys->one_port ? keys->one_port : keys->grpc_port, (struct listener_events){accept_at_grpc_port, e});
}

static void add_service(struct edge *e, const struct grpc_service *service)
{
    assert(e->service_count < SERVICES_MAX);
    e->services[e->service_count++] = service;
    health_add(e->health, service->name);
}

/* Health checks, and reflection for tools. Both stay open with authentication on: probes have no
 * credentials, and neither shows more than the published protocol and whether the proxy serves. */
static void add_standard_services(struct edge *e)
{
    e->health = health_new();
    e->reflection = reflection_new();
    reflection_add(e->reflection, rocketmq_v2_descriptor);
    reflection_add(e->reflection, health_descriptor);
    add_service(e, health_service(e->health));
    for (int i = 0; i < REFLECTION_SERVICES; i++) add_service(e, reflection_service(e->reflection, i));
}

/* What is in this process is reached without a socket. */
static struct rpc_peer *connect_to(void *ctx, struct slice address, const struct rpc_service *service, const struct rpc_options *options)
{
    struct edge *e = ctx;
    struct local_port *here = local_port_of(e, address);
    if (here) return rpc_peer_new_local(e->loop, here, service, options);
    struct rpc_options by_socket = *options;
    by_socket.tls = e->tls.client;
    return rpc_peer_new(e->loop, address, service, &by_socket);
}

static bool is_in_process(void *ctx, struct slice address) { return local_port_of(ctx, address); }
static void on_proxy_ready(void *ctx) { health_set_ready(((struct edge *)ctx)->health, true); }

static err_t start_proxy(struct edge *e)
{
    struct proxy_options o = {
        .loop = e->loop, .config = e->options.config, .fs = fs_real(), .namesrv_addr = e->namesrv_addr, .metrics = &e->metrics,
        .seed = random_seed(), .connect = connect_to, .connect_ctx = e, .port = (uint16_t)e->config->edge.one_port,
        .is_in_process = is_in_process, .on_ready = on_proxy_ready, .local_broker = e->options.broker,
        .zone = e->options.zone,
    };
    const char *why;
    err_t error = proxy_new(&o, &e->proxy);
    if (!error) add_service(e, proxy_service(e->proxy));
    if (!error) health_set_ready(e->health, proxy_is_ready(e->proxy, &why));
    return error;
}

/* The port has a TLS context of its own: a browser that is offered h2 would not upgrade to WebSocket. */
static err_t start_gateway(struct edge *e)
{
    struct certificate_options tls = certificate_options_of(e);
    struct gateway_options o = {
        .loop = e->loop, .config = e->config, .namesrv_addr = e->namesrv_addr,
        .connect = connect_to, .is_in_process = is_in_process, .ctx = e,
    };
    tls.without_h2 = true;
    err_t error = certificate_new(&tls, &e->mqtt_certificate);
    if (error) return error;
    o.tls = certificate_tls(e->mqtt_certificate);
    error = network_resolve(slice_text(e->config->netty.bind_address), (uint16_t)e->config->edge.mqtt_port, &o.at);
    return error ? err_in(error, "bindAddress") : gateway_new(&o, &e->gateway);
}

static void *run(void *arg)
{
    struct edge *e = arg;
    real_loop_run(e->loop);
    return NULL;
}

static void break_down(struct edge *e)
{
    char host[HOST_NAME_MAX_TEXT];
    const struct config *c = e->config;
    struct metric_names n = {
        .cluster = c->proxy.proxy_cluster, .node_type = "proxy", .node_id = c->proxy.proxy_name ? c->proxy.proxy_name : network_host_name(host),
        .proxy_mode = e->options.broker ? "local" : "cluster", .in_delta = c->metrics.in_delta, .labels = c->metrics.labels,
    };
    metrics_break_down_as(&e->metrics, &n, SERIES_MAX);
}

static void announce(struct edge *e)
{
    char host[HOST_NAME_MAX_TEXT], name[HOST_NAME_MAX_TEXT + 8], address[HOST_NAME_MAX_TEXT + 8];
    struct addr bound = edge_grpc_addr(e);
    struct addr here = network_reachable_address(&bound);
    snprintf(name, sizeof name, "%.255s:%d", e->config->proxy.proxy_name ?: network_host_name(host), bound.port);
    /* Tools that verify host names need the name in the certificate, which the broker advertises. */
    const char *certified = e->options.broker && e->config->netty.verify_host_names ? e->config->broker.ip1 : NULL;
    if (certified && *certified && !strchr(certified, ':')) snprintf(address, sizeof address, "%.255s:%d", certified, bound.port);
    else addr_format(&here, address);
    proxy_announce(e->proxy, name, address);
}

static err_t start(struct edge *e)
{
    err_t error = NULL;
    if (e->options.loop) e->loop = e->options.loop;
    else error = real_loop_new(&e->loop);
    if (!error && !e->options.loop) real_loop_measure(e->loop, "proxy");
    if (!error) e->loop->io_loops = loop_pool_io_loops(e->options.pool);
    if (!error) error = start_tls(e);
    if (error) return error;
    if (e->config->metrics.exporter != METRICS_DISABLE) break_down(e);
    add_standard_services(e);
    error = start_proxy(e);
    if (!error) error = start_grpc(e);
    if (error) return error;
    announce(e);
    e->isolation = isolation_monitor_new(e->proxy, &(struct isolation_options){e->options.has_replica, admit_clients, e});
    return start_remoting(e);
}

err_t edge_run(struct edge *e)
{
    if (e->options.loop) return NULL;
    e->runs = !pthread_create(&e->thread, NULL, run, e);
    return e->runs ? NULL
                   : err_new(ERR_IO,
                             "cannot start the proxy's thread; check the task and memory limits");
}

/* --- how it is doing --- */

static void put_connections_of(struct edge *e, struct scrape *s, size_t loop, int64_t connections)
{
    char number[24];
    snprintf(number, sizeof number, "%zu", loop);
    metric_page_put_for(&s->page, &e->metrics, METRIC_PROXY_LOOP_CONNECTIONS, LABELS(slice_text(number)), connections);
}

static void put_connections(struct edge *e, struct scrape *s)
{
    int64_t own = metric_get(&e->metrics, METRIC_CONNECTIONS);
    for (size_t loop = 1; loop < e->loop_count; loop++) {
        int64_t connections = connection_loops_connections(e->connection_loops, loop - 1);
        put_connections_of(e, s, loop, connections);
        own -= connections;
    }
    put_connections_of(e, s, 0, own);
}

/* What a proxy counts is little: one turn does. */
static void scrape_proxy(void *ctx, struct scrape *s)
{
    struct edge *e = ctx;
    metric_page_put_totals(&s->page, &e->metrics, true);
    certificate_expiry_put_metrics(&s->page, &e->metrics);
    metric_page_put_for(&s->page, &e->metrics, METRIC_PROXY_UP, NULL, 1);
    metric_page_put_for(&s->page, &e->metrics, METRIC_PROXY_CUT_OFF, NULL, isolation_monitor_is_cut_off(e->isolation));
    put_connections(e, s);
    if (e->gateway) gateway_put_metrics(e->gateway, &e->metrics, &s->page);
    for (size_t at = 0; metric_page_put_series(&s->page, &e->metrics, METRIC_GRPC_LATENCY, &at, SERIES_MAX);) {}
    scrape_done(s);
}

static void check_proxy(const struct edge *e, struct health *out)
{
    out->ready = !e->closed && !grpc_server_is_draining(e->grpc);
    if (!out->ready) snprintf(out->why, sizeof out->why, "the proxy is stopping");
    if (out->ready && isolation_monitor_is_cut_off(e->isolation)) *out = (struct health){.why = PROXY_CUT_OFF_TEXT};
    const char *why;
    if (out->ready && !proxy_is_ready(e->proxy, &why)) {
        out->ready = false;
        snprintf(out->why, sizeof out->why, "the proxy has no users and ACLs yet: %s", why);
    }
}

static void report_admission(void *ctx, struct health *out)
{
    const struct edge *e = ctx;
    check_proxy(e, out);
    if (out->ready && isolation_monitor_is_starting(e->isolation)) *out = (struct health){.why = "the proxy has not found a broker yet"};
}

static void report_health(void *ctx, struct health *out)
{
    struct edge *e = ctx;
    const char *why;
    check_proxy(e, out);
    /* Only the first link counts: a session broker that is down must not take all proxies out of service. */
    if (out->ready && e->gateway && !gateway_has_been_ready(e->gateway) && !gateway_is_ready(e->gateway, &why)) {
        out->ready = false;
        snprintf(out->why, sizeof out->why, "MQTT has no session broker yet: %s", why);
    }
}

struct ops_source edge_ops_source(struct edge *e)
{
    return (struct ops_source){.name = "proxy", .tasks = &e->loop->tasks, .scrape = scrape_proxy, .health = report_health, .ctx = e,
                               .admission = report_admission};
}

/* --- stop: on the loop --- */

static void free_proxy(struct edge *e)
{
    proxy_free(e->proxy);
    isolation_monitor_free(e->isolation);
    e->proxy = NULL;
    e->isolation = NULL;
}

static void report_stopped(struct edge *e)
{
    bool own_loop = !e->options.loop;
    tasks_post(e->stopped_at, e->stopped);
    if (own_loop) real_loop_stop(e->loop);
}

/* Everything that is at home on this loop ends on it: nobody posts to it after that. */
static void close_all(void *ctx)
{
    struct edge *e = ctx;
    if (e->closed) return;
    e->closed = true;
    timer_stop(&e->loop->tasks, &e->grace);
    timer_stop(&e->loop->tasks, &e->settle);
    close_front(e);
    gateway_free(e->gateway);
    e->gateway = NULL;
    connection_loops_disconnect(e->connection_loops);
    grpc_server_close(e->grpc);
    e->grpc = NULL;
    free_proxy(e);
    report_stopped(e);
}

/* Not inside of a call that ends. */
static void close_if_all_have_gone(struct edge *e)
{
    if (e->gateway && !e->gateway_stopped) return;
    if (e->drained && e->settled && (e->loops_drained || !e->connection_loops)) timer_start(&e->loop->tasks, &e->grace, 0);
}

static void on_loops_drained(void *ctx)
{
    struct edge *e = ctx;
    e->loops_drained = true;
    close_if_all_have_gone(e);
}

static void on_gateway_stopped(void *ctx)
{
    struct edge *e = ctx;
    e->gateway_stopped = true;
    close_if_all_have_gone(e);
}

static void on_drained(void *ctx)
{
    struct edge *e = ctx;
    e->drained = true;
    close_if_all_have_gone(e);
}

/* What remoting clients have asked is answered; those that are owed nothing are not kept waiting for others. */
static void let_go(void *ctx)
{
    struct edge *e = ctx;
    bool over = (!e->relay || rpc_relay_settle(e->relay)) && (!e->remoting || proxy_remoting_settle(e->remoting));
    if (!over && tasks_mono_ms(&e->loop->tasks) < e->settle_until_ms) {
        timer_start(&e->loop->tasks, &e->settle, SETTLE_LOOK_MS);
        return;
    }
    e->settled = true;
    close_if_all_have_gone(e);
}

static void begin_stop(struct mail *m)
{
    struct edge *e = LIST_OWNER(m, struct edge, stop);
    timer_init(&e->grace, close_all, e);
    timer_start(&e->loop->tasks, &e->grace, e->config->edge.shutdown_s * MS_OF_S);
    health_leave(e->health);
    proxy_leave(e->proxy);
    if (e->gateway) gateway_stop(e->gateway, on_gateway_stopped, e);
    close_ports(e);
    front_free(e->front);
    e->front = NULL;
    if (e->relay) rpc_relay_quiesce(e->relay);
    if (e->remoting) proxy_remoting_quiesce(e->remoting);
    e->settle_until_ms = tasks_mono_ms(&e->loop->tasks) + FRONT_SETTLE_MS;
    timer_init(&e->settle, let_go, e);
    timer_start(&e->loop->tasks, &e->settle, 0);
    size_t calls = grpc_server_calls(e->grpc);
    if (e->connection_loops) {
        calls += connection_loops_calls(e->connection_loops);
        connection_loops_drain(e->connection_loops);
    }
    if (calls) log_info("grpc.draining calls=%zu seconds=%lld", calls, (long long)e->config->edge.shutdown_s);
    grpc_server_on_drained(e->grpc, on_drained, e);
    grpc_server_drain(e->grpc);
}

static void end_now(struct mail *m)
{
    struct edge *e = LIST_OWNER(m, struct edge, hurry);
    if (!e->closed) timer_start(&e->loop->tasks, &e->grace, 0);
}

void edge_hurry(struct edge *e)
{
    e->hurry.deliver = end_now;
    tasks_post(&e->loop->tasks, &e->hurry);
}

void edge_stop(struct edge *e, struct tasks *tasks, struct mail *stopped)
{
    e->stopped_at = tasks;
    e->stopped = stopped;
    e->stop.deliver = begin_stop;
    e->told = true;
    tasks_post(&e->loop->tasks, &e->stop);
}

/* --- life --- */

err_t edge_new(const struct edge_options *options, const char **out_key, struct edge **out)
{
    struct edge *e = must_zero(sizeof *e);
    e->options = *options;
    e->options.namesrv_addr = e->namesrv_addr = must_strdup(options->namesrv_addr);
    e->config = options->config;
    err_t error = start(e);
    *out_key = options->config->edge.one_port ? "onePort" : e->remoting ? "remotingListenPort" : "grpcServerPort";
    if (!error && e->config->edge.mqtt_enabled) {
        *out_key = "mqttListenPort";
        error = start_gateway(e);
    }
    if (error) edge_free(e);
    else *out = e;
    return error;
}

/* Also of one that was not told to stop, as the start of something else failed: the loop may live on. */
static void free_all(struct edge *e)
{
    close_front(e);
    gateway_free(e->gateway);
    certificate_free(e->mqtt_certificate);
    connection_loops_free(e->connection_loops);
    grpc_server_close(e->grpc);
    free_proxy(e);
    server_tls_close(&e->tls);
    certificate_free(e->grpc_certificate);
    if (!e->options.loop) real_loop_free(e->loop);
    health_free(e->health);
    reflection_free(e->reflection);
    metrics_done(&e->metrics);
    free(e->namesrv_addr);
    free(e);
}

static void free_on_loop(struct mail *m) { free_all(LIST_OWNER(m, struct edge, stop)); }

void edge_free(struct edge *e)
{
    if (!e) return;
    if (e->runs) {
        if (!e->told) real_loop_stop(e->loop);   /* the start of something else failed */
        pthread_join(e->thread, NULL);
        real_loop_adopt(e->loop);
    }
    connection_loops_close(e->connection_loops);
    if (e->options.loop && e->told) {   /* behind every other letter to it */
        e->stop.deliver = free_on_loop;
        tasks_post(&e->loop->tasks, &e->stop);
        return;
    }
    free_all(e);
}
