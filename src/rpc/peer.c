#include "rpc/rpc_internal.h"

#include "net/local.h"
#include "net/tls.h"
#include "rpc/call_memory.h"

#include <stdlib.h>

enum { CONNECT_TIMEOUT_MS = 3000 };

/* A request that waits for the connection, or for it to catch up. */
struct waiting {
    struct list_node node;
    struct rpc_request request;
    void *header;
    struct buf body;
    struct tasks *tasks;
    struct timer timeout; /* armed with strict_timeouts */
    int64_t begun_ms;
};

struct rpc_peer {
    struct rpc_hub hub;
    char *address;                /* of logs, when there is a port */
    struct local_port *port;      /* NULL: by the network */
    struct rpc_service service;   /* of who made the peer */
    struct connect *connecting;
    struct rpc_conn *conn;        /* NULL while there is none */
    struct list waiting;
    struct {
        rpc_suspect *suspect;     /* NULL: the peer is not watched */
        void *ctx;
        struct timer check;
        uint64_t received_bytes;  /* at the last check */
        bool has_failed;          /* since the last check */
        bool was_silent;          /* and nothing has arrived since */
    } watch;
};

static void send_waiting(void *ctx);
static void fail_waiting(struct rpc_peer *p, err_t e);

static void arm_watch(struct rpc_peer *p, int64_t delay_ms)
{
    if (p->watch.suspect && !p->watch.check.armed)
        timer_start(rpc_tasks(p->hub.loop), &p->watch.check, delay_ms);
}

static void note_failure(struct rpc_peer *p)
{
    p->watch.has_failed = true;
    arm_watch(p, 0);
}

static int64_t oldest_prompt_ms(const struct rpc_peer *p)
{
    int64_t oldest_ms = p->conn ? rpc_conn_oldest_prompt_ms(p->conn) : INT64_MAX;
    LIST_EACH(&p->waiting, node) {
        const struct waiting *w = LIST_OWNER(node, struct waiting, node);
        if (w->request.prompt) return w->begun_ms < oldest_ms ? w->begun_ms : oldest_ms;
    }
    return oldest_ms;
}

static void check_watch(void *ctx)
{
    struct rpc_peer *p = ctx;
    int64_t oldest_ms = oldest_prompt_ms(p);
    uint64_t received = rpc_peer_conn_id(p) ? conn_received_bytes(p->conn->conn) : 0;
    if (received && received != p->watch.received_bytes) p->watch.was_silent = false;
    /* A request that is repeated after a timeout continues the silence. */
    int64_t limit_ms = p->watch.was_silent ? 0 : RPC_SILENCE_MS;
    bool is_overdue = oldest_ms <= tasks_mono_ms(rpc_tasks(p->hub.loop)) - limit_ms;
    bool is_silent = is_overdue && received == p->watch.received_bytes;
    bool has_failed = p->watch.has_failed;
    p->watch.received_bytes = received;
    p->watch.has_failed = false;
    p->watch.was_silent |= is_silent;
    if (has_failed || oldest_ms != INT64_MAX) arm_watch(p, RPC_WATCH_MS);
    if (has_failed || is_silent) p->watch.suspect(p->watch.ctx, p, is_silent);
}

void rpc_peer_watch(struct rpc_peer *p, rpc_suspect *suspect, void *ctx)
{
    p->watch.suspect = suspect;
    p->watch.ctx = ctx;
    timer_init(&p->watch.check, check_watch, p);
}

static void peer_handle(void *ctx, struct call *call)
{
    struct rpc_peer *p = ctx;
    if (p->service.handle) p->service.handle(p->service.ctx, call);
    else call_fail(call, err_new(ERR_NOT_SUPPORTED, " request type %d not supported", call->code));
}

static void peer_closed(void *ctx, struct rpc_conn *c)
{
    struct rpc_peer *p = ctx;
    p->conn = NULL;
    note_failure(p);
    if (!p->connecting && !list_empty(&p->waiting)) fail_waiting(p, err_new(ERR_CLOSED, NULL));
    if (p->service.closed) p->service.closed(p->service.ctx, c);
}

struct rpc_peer *rpc_peer_new(struct loop *loop, struct slice address, const struct rpc_service *service, const struct rpc_options *options)
{
    struct rpc_peer *p = must_zero(sizeof *p);
    p->address = must_dup(slice_trim(address));
    if (service) p->service = *service;
    list_init(&p->waiting);
    struct rpc_service own = {.handle = peer_handle, .closed = peer_closed, .ctx = p};
    hub_init(&p->hub, loop, -1, &own, options);
    p->hub.caught_up = send_waiting;
    p->hub.closes_silent = true;
    return p;
}

struct rpc_peer *rpc_peer_new_local(struct loop *loop, struct local_port *port, const struct rpc_service *service,
                                    const struct rpc_options *options)
{
    struct rpc_peer *p = rpc_peer_new(loop, SLICE("127.0.0.1:0"), service, options);
    p->port = local_port_ref(port);
    p->hub.options.within_process = true;
    p->hub.closes_silent = false;
    return p;
}

void rpc_peer_set_forwarding(struct rpc_peer *peer) { peer->hub.is_forwarding = true; }

static void waiting_free(struct waiting *w)
{
    list_remove(&w->node);
    timer_stop(w->tasks, &w->timeout);
    free(w->header);
    buf_done(&w->body);
    free(w);
}

static void waited_too_long(void *ctx)
{
    struct waiting *w = ctx;
    struct rpc_request r = w->request;
    waiting_free(w);
    r.done(r.ctx, err_new(ERR_TIMEOUT, "the request timed out while waiting for a connection"),
           NULL);
}

static void send_waiting(void *ctx)
{
    struct rpc_peer *p = ctx;
    while (p->conn && !list_empty(&p->waiting)) {
        struct waiting *w = LIST_OWNER(list_first(&p->waiting), struct waiting, node);
        int64_t left_ms = w->begun_ms + w->request.timeout_ms - tasks_mono_ms(w->tasks);
        if (p->hub.options.strict_timeouts) w->request.timeout_ms = left_ms > 0 ? left_ms : 0;
        rpc_conn_request(p->conn, &w->request);
        waiting_free(w);
    }
}

/* Takes e. Requests that are made while this runs wait for the next attempt. */
static void fail_waiting(struct rpc_peer *p, err_t e)
{
    struct list failed = p->waiting;
    if (list_empty(&p->waiting)) {
        err_drop(e, "no request is waiting for the connection");
        return;
    }
    failed.head.next->prev = failed.head.prev->next = &failed.head;
    list_init(&p->waiting);
    while (!list_empty(&failed)) {
        struct waiting *w = LIST_OWNER(list_first(&failed), struct waiting, node);
        struct rpc_request r = w->request;
        waiting_free(w);
        if (r.done) r.done(r.ctx, err_new(err_code(e), "%s", err_text(e)), NULL);
    }
    err_free(e);
}

static void on_connected(void *ctx, err_t e, struct stream *s)
{
    struct rpc_peer *p = ctx;
    p->connecting = NULL;
    if (e) {
        note_failure(p);
        fail_waiting(p, err_in(e, "%s", p->address));
        return;
    }
    struct addr remote = {.v6 = false};
    err_drop(addr_parse(slice_text(p->address), &remote), "a name stays unresolved in logs");
    p->conn = rpc_conn_new(&p->hub, p->hub.options.tls ? tls_stream_connect_to(p->hub.options.tls, s, p->address) : s, &remote);
    send_waiting(p);
}

static err_t connect_here(struct rpc_peer *p)
{
    struct stream *s;
    err_t e = local_connect(p->hub.loop, p->port, NULL, &s);
    if (!e) on_connected(p, NULL, s);
    return e;
}

static err_t begin_connect(struct rpc_peer *p)
{
    if (p->port) return connect_here(p);
    struct slice host;
    uint16_t port;
    err_t e = addr_split(slice_text(p->address), &host, &port);
    if (e) return e;
    return loop_connect(p->hub.loop, host, port, CONNECT_TIMEOUT_MS, on_connected, p, &p->connecting);
}

static void keep(struct rpc_peer *p, const struct rpc_request *r)
{
    struct waiting *w = must_zero(sizeof *w);
    w->request = *r;
    w->request.header = w->header = r->kind ? header_copy(r->kind, r->header) : NULL;
    buf_put_slice(&w->body, r->body);
    w->request.body = buf_slice(&w->body);
    w->tasks = rpc_tasks(p->hub.loop);
    w->begun_ms = tasks_mono_ms(w->tasks);
    timer_init(&w->timeout, waited_too_long, w);
    if (p->hub.options.strict_timeouts && r->done) timer_start(w->tasks, &w->timeout, r->timeout_ms);
    list_add(&p->waiting, &w->node);
}

/* No reply holds back who makes paced requests, so the connection must; and nothing overtakes them. */
static bool must_wait(const struct rpc_peer *p, const struct rpc_request *r)
{
    if (!p->conn) return true;
    if (!rpc_conn_open(p->conn)) return p->hub.options.reconnect_at_once;
    return !list_empty(&p->waiting) || (r->paced && conn_is_behind(p->conn->conn));
}

void rpc_peer_request(struct rpc_peer *p, const struct rpc_request *r)
{
    if (r->prompt) arm_watch(p, RPC_WATCH_MS);
    if (!must_wait(p, r)) {
        rpc_conn_request(p->conn, r);
        return;
    }
    keep(p, r);
    if (p->connecting || (p->conn && rpc_conn_open(p->conn))) return;
    err_t e = begin_connect(p);
    if (e) fail_waiting(p, err_in(e, "%s", p->address));
}

uint64_t rpc_peer_conn_id(const struct rpc_peer *p) { return p->conn && rpc_conn_open(p->conn) ? rpc_conn_id(p->conn) : 0; }

struct buf rpc_peer_take_frame(struct rpc_peer *peer) { return rpc_peer_conn_id(peer) ? conn_take_unit(peer->conn->conn) : BUF_EMPTY; }

void rpc_peer_disconnect(struct rpc_peer *p)
{
    struct rpc_conn *c = p->conn ? rpc_conn_ref(p->conn) : NULL;
    if (p->connecting) connect_cancel(p->connecting);
    p->connecting = NULL;
    fail_waiting(p, err_new(ERR_CLOSED, "the server does not answer"));
    if (!c) return;
    rpc_conn_close(c, "the server does not answer");
    rpc_conn_unref(c);
}

void rpc_peer_free(struct rpc_peer *p)
{
    if (!p) return;
    if (p->watch.suspect) timer_stop(rpc_tasks(p->hub.loop), &p->watch.check);
    p->watch.suspect = NULL;
    p->hub.options.reconnect_at_once = false;
    if (p->connecting) connect_cancel(p->connecting);
    fail_waiting(p, err_new(ERR_CLOSED, NULL));
    hub_done(&p->hub);
    local_port_unref(p->port);
    free(p->address);
    free(p);
}
