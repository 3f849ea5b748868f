#include "sim/group_client.h"

#include "codec/body/body_route.h"
#include "codec/stored/record.h"

#include <stdio.h>

enum { REFRESH_MS = 2000, ROUTE_TIMEOUT_MS = 3000 };

static void take_route(struct group_client *c, struct slice body)
{
    struct arena arena = ARENA_EMPTY;
    struct topic_route route = {0};
    err_t e = topic_route_decode(body, &arena, &route);
    if (e) ledger_fail(c->ledger, "wrong: the route cannot be decoded: %s", err_text(e));
    err_free(e);
    struct slice master =
        route_master_named(route.brokers.items, route.brokers.count, SLICE(GROUP_BROKER_NAME));
    EACH_HOST(c->group, h)
    {
        if (slice_eq(master, slice_text(h->address))) c->target = h;
    }
    arena_done(&arena);
}

static void on_route(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct group_client *c = ctx;
    c->refreshing = false;
    if (!e && !c->pinned && reply->frame->code == RESPONSE_SUCCESS)
        take_route(c, reply->frame->body);
    err_free(e);
}

static void refresh_route(void *ctx)
{
    struct group_client *c = ctx;
    if (c->closed) return;
    timer_start(c->tasks, &c->refresh, REFRESH_MS);
    if (c->pinned || c->refreshing) return;
    c->refreshing = true;
    struct route_header header = {.topic = SLICE(LEDGER_TOPIC)};
    struct rpc_request r = {.code = REQUEST_GET_ROUTEINFO_BY_TOPIC,
                            .kind = &route_kind,
                            .header = &header,
                            .timeout_ms = ROUTE_TIMEOUT_MS,
                            .done = on_route,
                            .ctx = c};
    rpc_peer_request(c->namesrv, &r);
}

void group_client_init(struct group_client *c, struct replica_group *g, int number,
                       const struct rpc_service *service)
{
    *c = (struct group_client){.group = g, .ledger = g->ledger, .target = &g->hosts[0]};
    snprintf(c->ip, sizeof c->ip, "10.0.1.%d", (uint8_t)number);
    c->loop = sim_loop_new(sim_process_new(g->sim, c->ip));
    c->tasks = &c->loop->tasks;
    if (service) c->service = *service;
    struct rpc_options options = rpc_options_default();
    options.strict_timeouts = true;
    c->namesrv = rpc_peer_new(c->loop, SLICE(GROUP_NAMESRV), NULL, &options);
    EACH_HOST(g, h)
    {
        c->peers[h->index] =
            rpc_peer_new(c->loop, slice_text(h->address), service ? &c->service : NULL, &options);
    }
    timer_init(&c->refresh, refresh_route, c);
    timer_start(c->tasks, &c->refresh, 0);
}

void group_client_done(struct group_client *c)
{
    c->closed = true;
    timer_stop(c->tasks, &c->refresh);
    rpc_peer_free(c->namesrv);
    for (int i = 0; i < GROUP_HOSTS_MAX; i++)
        rpc_peer_free(c->peers[i]);
}

void group_client_pin(struct group_client *c, struct host *h)
{
    c->pinned = h != NULL;
    if (h)
        c->target = h;
    else
        timer_start(c->tasks, &c->refresh, 0);
}

void group_client_request(struct group_client *c, const struct rpc_request *r)
{
    rpc_peer_request(c->peers[c->target->index], r);
}

int32_t group_client_code(struct group_client *c, err_t e, const struct rpc_reply *reply)
{
    int32_t code = e ? NO_REPLY : reply->frame->code;
    err_free(e);
    if (code == NO_REPLY || code == RESPONSE_SERVICE_NOT_AVAILABLE ||
        code == RESPONSE_SYSTEM_BUSY || code == RESPONSE_FLUSH_SLAVE_TIMEOUT)
        refresh_route(c);
    return code;
}

struct blocking_call {
    const struct rpc_request *request;
    int32_t code;
    bool ended;
};

static void on_call_ended(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct blocking_call *call = ctx;
    call->ended = true;
    call->code = e ? NO_REPLY : reply->frame->code;
    if (e)
        log_info("sim.no_reply request=%d error=\"%s\"", call->request->code, err_text(e));
    else if (reply->frame->remark.n && call->code != RESPONSE_SUCCESS)
        log_info("sim.refused request=%d code=%d remark=\"%.*s\"", call->request->code, call->code,
                 SLICE_ARG(reply->frame->remark));
    if (!e && call->request->done) call->request->done(call->request->ctx, NULL, reply);
    err_free(e);
}

static bool has_ended(void *ctx)
{
    return ((struct blocking_call *)ctx)->ended;
}

int32_t group_client_call(struct group_client *c, struct host *h, const struct rpc_request *r)
{
    struct blocking_call call = {.request = r};
    struct rpc_request request = *r;
    if (!request.timeout_ms) request.timeout_ms = CLIENT_TIMEOUT_MS;
    request.done = on_call_ended;
    request.ctx = &call;
    rpc_peer_request(c->peers[h->index], &request);
    while (!call.ended)
        sim_run_until(c->group->sim, has_ended, &call, request.timeout_ms);
    return call.code;
}

bool group_client_next_record(struct group_client *c, struct slice *body, struct message *out)
{
    if (!body->n) return false;
    if (record_read(*body, out) != RECORD_WHOLE || !record_body_intact(out)) {
        ledger_fail(c->ledger, "wrong: a client received a corrupt record");
        return false;
    }
    *body = slice_skip(*body, record_read_size(out));
    return true;
}

bool group_client_decode(struct group_client *c, const struct header_kind *kind,
                         const struct frame *frame, void *out)
{
    err_t e = header_decode(kind, frame, out);
    bool decoded = !e;
    if (e) ledger_fail(c->ledger, "wrong: a header cannot be decoded: %s", err_text(e));
    err_free(e);
    return decoded;
}

uint32_t group_client_draw(struct group_client *c, uint32_t limit)
{
    return random_below(sim_random(c->group->sim), limit);
}
