/* front.c: the ports, their connections, and the way of a request (front_route.c). */
#include "failover/front_state.h"

#include "base/log.h"
#include "codec/remoting/requests.h"
#include "cluster_client/signing.h"
#include "failover/front_route.h"
#include "refusals/refusals.h"

#include <assert.h>
#include <stdlib.h>

enum { DRAIN_CHECK_MS = 5, DRAIN_LINGER_MS = 250, SWEEP_MS = 100 };

/* --- connections --- */

static struct front_client *client_of(struct replica_front *front, struct rpc_conn *conn)
{
    struct front_client *client = rpc_conn_data(conn);
    if (client) return client;
    client = must_zero(sizeof *client);
    client->front = front;
    client->conn = rpc_conn_ref(conn);
    client->is_own_process = rpc_conn_origin(conn).is_own_process;
    client->active_until_ms = INT64_MIN;
    kept_heartbeats_init(&client->heartbeats, &front->heartbeat_budget);
    list_init(&client->requests);
    list_add(&front->clients, &client->node);
    rpc_conn_set_data(conn, client);
    return client;
}

static void client_free(struct front_client *client)
{
    rpc_conn_set_data(client->conn, NULL);
    front_drop_requests(client, false);
    front_retire_upstream(client, 0);
    list_remove(&client->node);
    rpc_conn_unref(client->conn);
    free(client);
}

static void sweep_closed(void *ctx)
{
    struct replica_front *front = ctx;
    LIST_EACH(&front->clients, node) {
        struct front_client *client = LIST_OWNER(node, struct front_client, node);
        if (!client->is_closed) continue;
        if (!list_empty(&client->requests)) {
            timer_start(front->tasks, &front->sweep, SWEEP_MS);
            continue;
        }
        /* The broker may have noted the connection again for a late oneway send. */
        if (front->broker) front->service.closed(front->service.ctx, client->conn);
        client_free(client);
    }
}

static void on_closed(void *ctx, struct rpc_conn *conn)
{
    struct replica_front *front = ctx;
    struct front_client *client = rpc_conn_data(conn);
    if (front->broker) front->service.closed(front->service.ctx, conn);
    front_guard_note_closed(front->guard, conn);
    if (!client) return;
    client->is_closed = true;
    front_drop_requests(client, true);
    kept_heartbeats_done(&client->heartbeats);
    kept_heartbeats_init(&client->heartbeats, &front->heartbeat_budget);
    if (list_empty(&client->requests))
        client_free(client);
    else if (!front->sweep.armed)
        timer_start(front->tasks, &front->sweep, SWEEP_MS);
}

static bool is_active(const struct front_client *client)
{
    return !list_empty(&client->requests) ||
           tasks_mono_ms(client->front->tasks) < client->active_until_ms;
}

/* --- requests --- */

bool replica_front_admit(struct replica_front *front, struct call *call)
{
    return front_guard_admit(front->guard, call);
}

static enum front_route choose_route(const struct replica_front *front, const struct call *call)
{
    const struct front_client *client = rpc_conn_data(call->conn);
    struct route_facts facts = {
        .code = call->code,
        .is_forwarded = call->frame->flag & FRAME_FLAG_FORWARDED,
        .is_after_stall = front_stall_delays(front, call),
        .has_broker = front->broker,
        .is_serving = front->mode == FRONT_SERVING,
        .authenticates = front->options.broker->config->security.authentication,
        .has_held = client && client->held_count,
        .is_active = client && is_active(client),
    };
    return front_route_choose(&facts);
}

/* Returns whether clients send this request to every replica, so that it is no sign of use. */
static bool note_request(struct front_client *client, const struct call *call)
{
    client->is_account_sync |= call->code == REQUEST_WATCH_ACCOUNTS;
    if (front_route_is_membership(call->code) && kept_heartbeats_note(&client->heartbeats, call))
        return true;
    client->active_until_ms = call->begun_ms + FRONT_IDLE_MS;
    return false;
}

static void take_membership(struct front_client *client, struct call *call)
{
    if (!replica_front_admit(client->front, call)) return;
    if (note_request(client, call)) {
        front_retire_upstream(client, 0);
        kept_heartbeats_answer(call);
    } else {
        front_request_take(client, call);
    }
}

static void on_call(void *ctx, struct call *call)
{
    struct replica_front *front = ctx;
    const struct replica_front_options *options = &front->options;
    front_stall_check(front);
    bool asks_owner = front_route_asks_owner(call->code, front->mode == FRONT_SERVING);
    if (asks_owner && options->take && options->take(options->ctx, call)) return;
    enum front_route route = choose_route(front, call);
    if (route == ROUTE_REFUSALS) {
        if (replica_front_admit(front, call))
            refusals_answer(front->tasks, front_guard_inner(front->guard), NULL, 0, call);
        return;
    }
    struct front_client *client = client_of(front, call->conn);
    if (route == ROUTE_BROKER) {
        assert(front->broker && !client->held_count); /* A connection's order holds. */
        note_request(client, call);
        front->service.handle(front->service.ctx, call);
    } else if (route == ROUTE_QUEUE) {
        note_request(client, call);
        front_request_take(client, call);
    } else if (route == ROUTE_MEMBERSHIP) {
        take_membership(client, call);
    } else if (front_guard_declare_origin(front->guard, call)) {
        front_retire_upstream(client, FRONT_FORMER_LEADER_MS);
    }
}

/* Clients without credentials must not fill the budget that all connections share. */
static void forget_unaccepted(const struct replica_front *front, const struct call *call)
{
    struct front_client *client = rpc_conn_data(call->conn);
    if (client && front_route_is_membership(call->code) && !front->is_replaying &&
        front->options.broker->config->security.authentication)
        kept_heartbeats_forget(&client->heartbeats, call->opaque);
}

static void on_answered(void *ctx, const struct call *call, int32_t code)
{
    const struct replica_front *front = ctx;
    if (code != RESPONSE_SUCCESS) forget_unaccepted(front, call);
    if (front->guard) front_guard_note_answer(front->guard, call, code);
    if (front->broker) front->service.answered(front->service.ctx, call, code);
}

static void on_refused(void *ctx, const struct call_refusal *refusal)
{
    const struct replica_front *front = ctx;
    if (front->broker)
        front->service.refused(front->service.ctx, refusal);
    else
        refusals_note_reply(front_guard_inner(front->guard), refusal);
}

/* --- modes --- */

/* The address is NULL if this replica is the leader. */
static void change_leader(struct replica_front *front, char *address)
{
    free(front->leader_address);
    front->leader_address = address;
    LIST_EACH(&front->clients, node) {
        front_retire_upstream(LIST_OWNER(node, struct front_client, node), FRONT_FORMER_LEADER_MS);
    }
}

static void replay_heartbeat(void *ctx, const struct frame *frame)
{
    const struct front_client *client = ctx;
    rpc_conn_replay(client->conn, frame, &client->front->service);
}

static void attach_broker(struct replica_front *front, struct broker *broker)
{
    const struct config *config = front->options.broker->config;
    int64_t since_ms = tasks_mono_ms(front->tasks) - config->broker.channel_expired_ms;
    assert(!front->broker);
    front->broker = broker;
    front->service = broker_service(broker);
    broker_lend_ports(broker, &front->ports);
    change_leader(front, NULL);
    front->is_replaying = true;
    LIST_EACH(&front->clients, node) {
        struct front_client *client = LIST_OWNER(node, struct front_client, node);
        kept_heartbeats_each(&client->heartbeats, since_ms, replay_heartbeat, client);
    }
    front->is_replaying = false;
}

void replica_front_serve(struct replica_front *front, struct broker *broker)
{
    if (front->broker != broker) attach_broker(front, broker);
    front->mode = FRONT_SERVING;
    front_release_held(front);
}

void replica_front_hold(struct replica_front *front)
{
    front->mode = FRONT_HOLDING;
}

void replica_front_release_broker(struct replica_front *front)
{
    front->broker = NULL;
    replica_front_hold(front);
}

void replica_front_forward(struct replica_front *front, struct slice leader_address)
{
    assert(!front->broker && leader_address.n);
    if (!slice_eq(slice_text(front->leader_address), leader_address))
        change_leader(front, must_dup(leader_address));
    front->mode = FRONT_FORWARDING;
    front_release_held(front);
}

/* --- life --- */

static void check_drained(void *ctx)
{
    struct replica_front *front = ctx;
    const struct broker_ports *ports = &front->ports;
    int64_t now_ms = tasks_mono_ms(front->tasks);
    bool main_ended = rpc_listener_settle(ports->main);
    bool fast_ended = rpc_listener_settle(ports->fast);
    bool is_idle = rpc_listener_is_idle(ports->main) && rpc_listener_is_idle(ports->fast);
    /* A client that has all its answers, and does not close, is not waited for. */
    if (is_idle && now_ms + DRAIN_LINGER_MS < front->drain.until_ms)
        front->drain.until_ms = now_ms + DRAIN_LINGER_MS;
    if ((!main_ended || !fast_ended) && now_ms < front->drain.until_ms) {
        timer_start(front->tasks, &front->drain.check, DRAIN_CHECK_MS);
        return;
    }
    if (!is_idle)
        log_warn("front.not_drained text=\"shutdownWaitMillis is over; closing connections with "
                 "requests in flight\"");
    front->drain.done(front->drain.ctx);
}

void replica_front_stop(struct replica_front *front, void (*done)(void *ctx), void *ctx)
{
    const struct config *config = front->options.broker->config;
    rpc_listener_quiesce(front->ports.main);
    rpc_listener_quiesce(front->ports.fast);
    /* Forwarded long polls would otherwise keep their connections until the time is over. */
    LIST_EACH(&front->clients, node) {
        struct front_client *client = LIST_OWNER(node, struct front_client, node);
        if (!client->is_own_process) front_retire_upstream(client, FRONT_FORMER_LEADER_MS);
    }
    front->drain.done = done;
    front->drain.ctx = ctx;
    front->drain.until_ms = tasks_mono_ms(front->tasks) + config->broker.drain_ms;
    timer_start(front->tasks, &front->drain.check, 0);
}

err_t replica_front_new(const struct replica_front_options *options, struct replica_front **out)
{
    struct replica_front *front = must_zero(sizeof *front);
    struct rpc_service clients = {
        .handle = on_call,
        .closed = on_closed,
        .answered = on_answered,
        .refused = on_refused,
        .ctx = front,
    };
    front->options = *options;
    front->tasks = rpc_tasks(options->broker->loop);
    list_init(&front->clients);
    list_init(&front->upstreams);
    front_hold_init(front);
    timer_init(&front->drain.check, check_drained, front);
    err_t e = broker_ports_open(options->broker, &clients, false, &front->ports);
    if (e) {
        free(front);
        return e;
    }
    timer_init(&front->sweep, sweep_closed, front);
    front_stall_init(front);
    front->guard = front_guard_new(options->broker);
    front->signer = signer_new(options->broker->config);
    *out = front;
    return NULL;
}

void replica_front_free(struct replica_front *front)
{
    if (!front) return;
    assert(!front->broker);
    broker_ports_close(&front->ports);
    LIST_EACH(&front->clients, node)
        client_free(LIST_OWNER(node, struct front_client, node));
    front_free_upstreams(front);
    front_stall_done(front);
    timer_stop(front->tasks, &front->sweep);
    assert(!front->request_count);
    timer_stop(front->tasks, &front->retry);
    timer_stop(front->tasks, &front->drain.check);
    front_guard_free(front->guard);
    signer_free(front->signer);
    free(front->leader_address);
    free(front);
}

size_t replica_front_in_flight(const struct replica_front *front)
{
    const struct broker_ports *ports = &front->ports;
    size_t unanswered = rpc_listener_unanswered(ports->main) +
                        rpc_listener_unanswered(ports->fast) +
                        rpc_listener_unanswered(ports->local);
    return unanswered > front->request_count ? unanswered - front->request_count : 0;
}

size_t replica_front_clients(const struct replica_front *front)
{
    size_t count = 0;
    LIST_EACH(&front->clients, node) {
        const struct front_client *client = LIST_OWNER(node, struct front_client, node);
        count += !client->is_own_process && !client->is_account_sync && is_active(client);
    }
    return count;
}

struct addr replica_front_address(const struct replica_front *front)
{
    return rpc_listener_addr(front->ports.main);
}

struct local_port *replica_front_local_port(const struct replica_front *front)
{
    return rpc_listener_port(front->ports.local);
}
