/* dispatcher.c: hands the calls of a forwarding server to the services on this loop. */
#include "grpc/forward.h"

#include "base/map.h"
#include "grpc/forward_record.h"
#include "grpc/internal.h"
#include "grpc/words.h"

#include <assert.h>
#include <stdlib.h>

enum { COPY_BELOW_BYTES = 1024, COUNT_BYTES = 4 };

struct grpc_dispatcher {
    struct grpc_dispatcher_options options;
    struct tasks *tasks;
    struct turn_hook hook; /* It runs before the hook of the group, which sends what it writes. */
    struct conn_group group;
    struct conn *conn;       /* NULL once the server is gone. */
    struct map by_id;        /* The calls in `open`. */
    struct list open;        /* Calls that a service has. */
    struct list unconfirmed; /* Open calls that got a message in this turn, and may get more. */
    struct list ended;       /* As on a connection, a call's memory lasts until the turn ends. */
    int64_t connections;
};

/* Of `call`, which has no connection, only node, service, data, over and the times are used. */
struct dispatched_call {
    struct grpc_call call;
    struct grpc_dispatcher *dispatcher;
    uint64_t id;
    struct list_node unconfirmed;
    struct grpc_peer peer;
    struct slice path, attributes; /* These and the certificate name point into `texts`. */
    struct buf headers;
    uint8_t texts[];
};

static struct dispatched_call *dispatched_of(const struct grpc_call *k)
{
    assert(!k->conn);
    return LIST_OWNER(k, struct dispatched_call, call);
}

static struct slice take_counted(struct slice *rest)
{
    assert(rest->p && rest->n >= COUNT_BYTES);
    struct slice text = slice_of(rest->p + COUNT_BYTES, get_be32(rest->p));
    *rest = slice_skip(*rest, COUNT_BYTES + text.n);
    return text;
}

static void retire_call(struct dispatched_call *c)
{
    struct grpc_dispatcher *d = c->dispatcher;
    assert(!c->call.over);
    c->call.over = true;
    map_remove(&d->by_id, forward_key(&c->id));
    list_remove(&c->unconfirmed);
    list_remove(&c->call.node);
    list_add(&d->ended, &c->call.node);
}

static void write_finish(struct dispatched_call *c, enum grpc_status status, struct slice text)
{
    struct forward_head head = {.call_id = c->id, .kind = FORWARD_FINISH, .value = (int32_t)status};
    forward_write(c->dispatcher->conn, head, text);
}

/* Each loop reads the clock once in a turn, so this one may be slightly behind the server's. */
static void observe_latency(const struct dispatched_call *c, enum grpc_status status)
{
    int64_t elapsed_ms = tasks_mono_ms(c->dispatcher->tasks) - c->call.begun_ms;
    grpc_observe_latency(c->dispatcher->options.metrics, c->path, status,
                         elapsed_ms > 0 ? elapsed_ms : 0);
}

/* --- what services do with a call --- */

const struct grpc_peer *grpc_dispatched_peer(const struct grpc_call *k)
{
    return &dispatched_of(k)->peer;
}

struct slice grpc_dispatched_attributes(const struct grpc_call *k)
{
    return dispatched_of(k)->attributes;
}

struct slice grpc_dispatched_header(const struct grpc_call *k, struct slice name)
{
    const struct dispatched_call *c = dispatched_of(k);
    struct slice last = {NULL, 0};
    if (slice_eq(name, SLICE(":path"))) return c->path;
    for (struct slice rest = buf_slice(&c->headers); rest.n;) {
        bool matches = slice_eq(take_counted(&rest), name);
        struct slice value = take_counted(&rest);
        if (matches) last = value;
    }
    return last;
}

void grpc_dispatched_forget_headers(struct grpc_call *k)
{
    buf_done(&dispatched_of(k)->headers);
}

void grpc_dispatched_send(struct grpc_call *k, struct pinned *parts, size_t count)
{
    struct dispatched_call *c = dispatched_of(k);
    struct conn *conn = c->dispatcher->conn;
    struct forward_head head = {.call_id = c->id, .kind = FORWARD_RESPONSE};
    for (size_t i = 0; i < count; i++) {
        head.body_bytes += parts[i].bytes.n;
    }
    buf_put(conn_out(conn), &head, sizeof head);
    for (size_t i = 0; i < count; i++) {
        struct pinned part = parts[i];
        if (part.bytes.n < COPY_BELOW_BYTES) {
            buf_put_slice(conn_out(conn), part.bytes);
            pin_release(&part);
        } else {
            conn_out_pinned(conn, &part);
        }
    }
    conn_sent(conn);
}

void grpc_dispatched_send_copy(struct grpc_call *k, struct slice bytes)
{
    struct dispatched_call *c = dispatched_of(k);
    struct forward_head head = {.call_id = c->id, .kind = FORWARD_RESPONSE};
    forward_write(c->dispatcher->conn, head, bytes);
}

void grpc_dispatched_finish(struct grpc_call *k, enum grpc_status status, struct slice text)
{
    struct dispatched_call *c = dispatched_of(k);
    retire_call(c);
    observe_latency(c, status);
    write_finish(c, status, text);
}

/* --- records from the server --- */

static struct dispatched_call *read_call(struct slice body)
{
    struct forward_begin begin;
    memcpy(&begin, body.p, sizeof begin);
    struct slice texts = slice_skip(body, sizeof begin);
    struct slice headers = texts;
    for (int i = 0; i < FORWARD_BEGIN_TEXTS; i++) {
        take_counted(&headers);
    }
    texts.n -= headers.n;

    struct dispatched_call *c = must_zero(sizeof *c + texts.n);
    memcpy(c->texts, texts.p, texts.n);
    texts.p = c->texts;
    c->peer = begin.peer;
    c->call.begun_ms = begin.begun_ms;
    c->call.deadline_ms = begin.deadline_ms;
    c->path = take_counted(&texts);
    struct slice name = take_counted(&texts);
    if (name.n) c->peer.origin.certificate_name = (const char *)name.p;
    c->attributes = take_counted(&texts);
    buf_put_slice(&c->headers, headers);
    return c;
}

static void begin_call(struct grpc_dispatcher *d, uint64_t id, struct slice body)
{
    struct dispatched_call *c = read_call(body);
    c->dispatcher = d;
    c->id = id;
    list_node_init(&c->unconfirmed);
    list_add(&d->open, &c->call.node);
    map_put(&d->by_id, forward_key(&c->id), c);

    struct slice name;
    struct slice method;
    if (path_split(c->path, &name, &method)) {
        c->call.service = grpc_find_service(d->options.services, d->options.service_count, name);
    }
    const struct grpc_service *service = c->call.service;
    if (service && service->begin(service->ctx, &c->call, method)) return;

    char text[GRPC_REFUSAL_TEXT_BYTES];
    retire_call(c);
    write_finish(c, GRPC_UNIMPLEMENTED, slice_text(grpc_describe_unknown_method(c->path, text)));
}

static void abandon_call(struct dispatched_call *c)
{
    retire_call(c);
    c->call.service->gone(c->call.service->ctx, &c->call);
}

static void continue_call(struct dispatched_call *c, struct forward_head head, struct slice body)
{
    const struct grpc_service *service = c->call.service;
    if (head.kind == FORWARD_REQUEST) {
        assert(!list_linked(&c->unconfirmed));
        list_add(&c->dispatcher->unconfirmed, &c->unconfirmed);
        service->message(service->ctx, &c->call, body);
    } else if (head.kind == FORWARD_HALF_CLOSE) {
        list_remove(&c->unconfirmed);
        service->half_closed(service->ctx, &c->call);
    } else {
        assert(head.kind == FORWARD_GONE);
        if (head.value != GRPC_OK) observe_latency(c, (enum grpc_status)head.value);
        abandon_call(c);
    }
}

static void count_connections(struct grpc_dispatcher *d, int64_t change)
{
    d->connections += change;
    if (d->options.metrics) metric_add(d->options.metrics, METRIC_CONNECTIONS, change);
}

static void close_connection(void *ctx, uint64_t conn_id)
{
    struct grpc_dispatcher *d = ctx;
    struct forward_head head = {.call_id = conn_id, .kind = FORWARD_CLOSE};
    forward_write(d->conn, head, SLICE(""));
}

static void note_report(struct grpc_dispatcher *d, struct slice body)
{
    struct grpc_conn_report report;
    memcpy(&report, body.p, sizeof report);
    grpc_roster_note(d->options.roster, &report, slice_skip(body, sizeof report),
                     (struct grpc_roster_owner){close_connection, d});
}

static void on_record(void *ctx, uint8_t *p, size_t n)
{
    struct grpc_dispatcher *d = ctx;
    struct forward_head head = forward_read_head(p);
    struct slice body = slice_of(p + sizeof head, n - sizeof head);
    if (head.kind == FORWARD_BEGIN) {
        begin_call(d, head.call_id, body);
    } else if (head.kind == FORWARD_CONNECTIONS) {
        count_connections(d, head.value);
    } else if (head.kind == FORWARD_REPORT) {
        note_report(d, body);
    } else if (head.kind == FORWARD_REFUSALS) {
        if (d->options.metrics) metric_add(d->options.metrics, METRIC_FRAMES_REFUSED, head.value);
    } else {
        struct dispatched_call *c = map_get(&d->by_id, forward_key(&head.call_id));
        if (c) continue_call(c, head, body);
    }
}

/* A unary call is half-closed in the turn of its message, so it costs no confirmation. */
static void end_turn(void *ctx)
{
    struct grpc_dispatcher *d = ctx;
    LIST_EACH(&d->unconfirmed, node) {
        struct dispatched_call *c = LIST_OWNER(node, struct dispatched_call, unconfirmed);
        struct forward_head head = {.call_id = c->id, .kind = FORWARD_CONFIRM};
        list_remove(node);
        forward_write(d->conn, head, SLICE(""));
    }
    LIST_EACH(&d->ended, node) {
        struct dispatched_call *c = LIST_OWNER(node, struct dispatched_call, call.node);
        buf_done(&c->headers);
        free(c);
    }
    list_init(&d->ended);
}

/* --- lifetime --- */

/* The stream closes last, because a service may answer one call when another is gone. */
static void disconnect(struct grpc_dispatcher *d)
{
    while (!list_empty(&d->open)) {
        abandon_call(LIST_OWNER(list_first(&d->open), struct dispatched_call, call.node));
    }
    count_connections(d, -d->connections);
    if (d->options.roster) grpc_roster_forget(d->options.roster, d);
    conn_close(d->conn);
    d->conn = NULL;
}

static void on_server_closed(void *ctx, err_t e)
{
    struct grpc_dispatcher *d = ctx;
    err_drop(e, "a local stream ends without an error");
    disconnect(d);
    if (d->options.server_closed) d->options.server_closed(d->options.ctx);
}

struct grpc_dispatcher *grpc_dispatcher_new(struct stream *to_server,
                                            const struct grpc_dispatcher_options *options)
{
    static const struct conn_events events = {
        .size = forward_measure, .unit = on_record, .end = on_server_closed};
    /* A slow loop is waited for, not disconnected. */
    static const struct conn_limits limits = {.max_unsent_bytes = GRPC_FORWARD_RESPONSE_BYTES,
                                              .stalled_close_ms = INT32_MAX};
    struct grpc_dispatcher *d = must_zero(sizeof *d);
    d->options = *options;
    d->tasks = &to_server->loop->tasks;
    d->by_id = MAP_EMPTY;
    list_init(&d->open);
    list_init(&d->unconfirmed);
    list_init(&d->ended);
    d->hook = (struct turn_hook){.run = end_turn, .ctx = d};
    tasks_on_turn_end(d->tasks, &d->hook);
    conn_group_init(&d->group, to_server->loop);
    d->conn = conn_new(&d->group, to_server, &events, &limits, d);
    return d;
}

size_t grpc_dispatcher_calls(const struct grpc_dispatcher *dispatcher)
{
    return dispatcher->by_id.count;
}

int64_t grpc_dispatcher_connections(const struct grpc_dispatcher *dispatcher)
{
    return dispatcher->connections;
}

void grpc_dispatcher_free(struct grpc_dispatcher *dispatcher)
{
    if (!dispatcher) return;
    if (dispatcher->conn) disconnect(dispatcher);
    end_turn(dispatcher);
    conn_group_done(&dispatcher->group);
    tasks_off_turn_end(dispatcher->tasks, &dispatcher->hook);
    map_done(&dispatcher->by_id);
    free(dispatcher);
}
