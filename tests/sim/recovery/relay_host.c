/* The proxy's remoting port. A successor takes over its address, as behind a load balancer. */
#include "sim/recovery/recovery.h"

#include "proxy/proxy.h"
#include "server/client_port.h"
#include "server/front.h"

#include <stdlib.h>

enum { PORT = 8080, SETTLE_STEP_MS = 10 };

struct relay_host {
    struct model *model;
    struct relay_host *former;
    struct loop *loop;
    const char *ip;
    struct config config;
    struct proxy *proxy;
    struct isolation_monitor *isolation;
    struct client_port port;
    struct proxy_remoting *remoting;
    struct timer settle;
    int64_t end_ms;
};

static void on_accepted(void *ctx, struct stream *stream, const struct addr *remote)
{
    struct relay_host *host = ctx;
    proxy_remoting_take(host->remoting, stream, remote);
}

static void end(void *ctx)
{
    struct relay_host *host = ctx;
    timer_stop(&host->loop->tasks, &host->settle);
    client_port_set_open(&host->port, false);
    proxy_remoting_free(host->remoting);
    proxy_free(host->proxy);
    isolation_monitor_free(host->isolation);
    host->isolation = NULL;
    host->remoting = NULL;
    host->proxy = NULL;
}

static void settle(void *ctx)
{
    struct relay_host *host = ctx;
    if (proxy_remoting_settle(host->remoting) || sim_now_ms(host->model->sim) >= host->end_ms)
        end(host);
    else
        timer_start(&host->loop->tasks, &host->settle, SETTLE_STEP_MS);
}

static void begin_stop(void *ctx)
{
    struct relay_host *host = ctx;
    client_port_set_open(&host->port, false);
    proxy_leave(host->proxy);
    host->end_ms = sim_now_ms(host->model->sim) + FRONT_SETTLE_MS;
    proxy_remoting_quiesce(host->remoting);
    timer_start(&host->loop->tasks, &host->settle, 0);
}

static void admit(void *ctx, enum proxy_admission admission)
{
    struct relay_host *host = ctx;
    struct recovery *r = recovery_of(host->model);
    if (admission != PROXY_SERVES && (host != r->relay || !r->is_relay_cut))
        ledger_fail(host->model->ledger, "dismissed: the proxy at %s is not cut off", host->ip);
    client_port_set_open(&host->port, admission != PROXY_REFUSES);
    proxy_remoting_admit(host->remoting, admission);
}

bool relay_host_is_open(const struct relay_host *host)
{
    return host->port.listener;
}

static void start(void *ctx)
{
    struct relay_host *host = ctx;
    struct proxy_remoting_options options = {host->loop, GROUP_NAMESRV, RELAY_ADDRESS};
    struct listener_events events = {on_accepted, host};
    struct proxy_options grpc = {host->loop, &host->config, .namesrv_addr = GROUP_NAMESRV};
    err_t e = proxy_new(&grpc, &host->proxy);
    if (!e) e = proxy_remoting_new(&options, &host->remoting);
    if (!e) e = client_port_open(&host->port, host->loop, &(struct addr){.port = PORT}, events);
    if (!e) {
        proxy_announce(host->proxy, host->ip, host->ip);
        host->isolation =
            isolation_monitor_new(host->proxy, &(struct isolation_options){false, admit, host});
    }
    if (e) ledger_fail(host->model->ledger, "stuck: the proxy does not start: %s", err_text(e));
    err_free(e);
}

struct relay_host *relay_host_start(struct model *m, const char *ip, struct relay_host *former)
{
    struct relay_host *host = must_alloc(sizeof *host);
    *host = (struct relay_host){m, former, sim_loop_new(sim_process_new(m->sim, ip)), ip};
    config_init(&host->config, CONFIG_PROXY);
    timer_init(&host->settle, settle, host);
    if (former) sim_call(former->loop, begin_stop, former);
    sim_call(host->loop, start, host);
    return host;
}

void relay_host_free(struct relay_host *host)
{
    while (host) {
        struct relay_host *former = host->former;
        sim_call(host->loop, end, host);
        config_done(&host->config);
        free(host);
        host = former;
    }
}
