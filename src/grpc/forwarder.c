/* forwarder.c: the only service of a forwarding server. It passes all calls to a dispatcher.
 *
 * The forwarder always reads what the dispatcher writes, so the two cannot wait for each other. It
 * bounds what it writes by holding requests back in their connections (invariant G12).
 */
#include "grpc/forward.h"

#include "base/map.h"
#include "grpc/forward_record.h"
#include "grpc/internal.h"
#include "net/local.h"

#include <assert.h>
#include <stdlib.h>

/* A write above the window is never taken at once, so resume_requests() is sure to run. */
_Static_assert((int)GRPC_FORWARD_REQUEST_BYTES > (int)LOCAL_WINDOW, "see resume_requests");

struct grpc_forwarder {
    struct grpc_service service;
    struct grpc_server *server;
    struct conn_group group;
    struct conn *conn; /* NULL once the dispatcher is gone. */
    struct map calls;  /* By call id. */
    uint64_t last_call_id;
    struct list unannounced; /* Calls whose FORWARD_BEGIN waits, oldest first. */
    struct list paused;      /* Connections that are not read, oldest first. */
    struct buf scratch;
};

static const char stopped_text[] = "the server is shutting down";

static void write_record(struct grpc_forwarder *f, const struct grpc_call *k,
                         enum forward_kind kind, struct slice body)
{
    forward_write(f->conn, (struct forward_head){.call_id = k->forwarding.id, .kind = kind}, body);
}

static void announce_call(struct grpc_forwarder *f, struct grpc_call *k)
{
    struct forward_begin begin = {.peer = {grpc_call_origin(k), k->conn->local, k->conn->id},
                                  .begun_ms = k->begun_ms,
                                  .deadline_ms = k->deadline_ms};
    const char *name = begin.peer.origin.certificate_name;
    begin.peer.origin.certificate_name = NULL;
    buf_clear(&f->scratch);
    buf_put(&f->scratch, &begin, sizeof begin);
    buf_put_counted(&f->scratch, grpc_headers_known(&k->headers, HEADER_PATH));
    buf_put_counted(&f->scratch, slice_of(name, name ? strlen(name) + 1 : 0));
    buf_put_counted(&f->scratch, buf_slice(&k->conn->attributes));
    grpc_headers_write(&k->headers, &f->scratch);
    write_record(f, k, FORWARD_BEGIN, buf_slice(&f->scratch));
    if (k->forwarding.is_half_closed) write_record(f, k, FORWARD_HALF_CLOSE, SLICE(""));
}

/* --- back pressure --- */

static bool is_full(const struct grpc_forwarder *f)
{
    return f->conn && conn_unsent_bytes(f->conn) > GRPC_FORWARD_REQUEST_BYTES;
}

static bool is_behind(const struct grpc_forwarder *f)
{
    return is_full(f) || !list_empty(&f->unannounced);
}

bool grpc_forwarder_blocks(const struct grpc_forwarder *f, const struct grpc_call *k)
{
    return k->forwarding.is_unconfirmed || is_behind(f);
}

void grpc_forwarder_throttle(struct grpc_forwarder *f, struct grpc_conn *c)
{
    if (!is_behind(f) || list_linked(&c->paused)) return;
    list_add(&f->paused, &c->paused);
    conn_hold(c->conn, true);
}

/* A connection that fills the stream again goes to the end of the list, so that none starves. */
static void resume_requests(void *ctx)
{
    struct grpc_forwarder *f = ctx;
    while (!list_empty(&f->unannounced) && !is_full(f)) {
        struct list_node *node = list_first(&f->unannounced);
        list_remove(node);
        announce_call(f, LIST_OWNER(node, struct grpc_call, forwarding.unannounced));
    }
    while (!list_empty(&f->paused) && !is_behind(f)) {
        struct grpc_conn *c = LIST_OWNER(list_first(&f->paused), struct grpc_conn, paused);
        list_remove(&c->paused);
        conn_hold(c->conn, false);
        grpc_session_resume(c);
    }
}

/* --- events of the server's calls --- */

static bool on_begin(void *ctx, struct grpc_call *k, struct slice method)
{
    struct grpc_forwarder *f = ctx;
    (void)method;
    if (!f->conn) {
        grpc_finish(k, GRPC_UNAVAILABLE, slice_text(stopped_text));
        return true;
    }
    k->forwarding.id = ++f->last_call_id;
    list_node_init(&k->forwarding.unannounced);
    map_put(&f->calls, forward_key(&k->forwarding.id), k);
    if (is_behind(f)) {
        list_add(&f->unannounced, &k->forwarding.unannounced);
        grpc_forwarder_throttle(f, k->conn);
    } else {
        announce_call(f, k);
    }
    return true;
}

/* The headers stay until the first message, because the input budget counts them until then. */
static void on_message(void *ctx, struct grpc_call *k, struct slice bytes)
{
    assert(!grpc_forwarder_blocks(ctx, k));
    write_record(ctx, k, FORWARD_REQUEST, bytes);
    k->forwarding.is_unconfirmed = true;
    grpc_call_forget_headers(k);
}

static void on_half_closed(void *ctx, struct grpc_call *k)
{
    k->forwarding.is_half_closed = true;
    if (list_linked(&k->forwarding.unannounced)) return;
    write_record(ctx, k, FORWARD_HALF_CLOSE, SLICE(""));
}

static void on_gone(void *ctx, struct grpc_call *k)
{
    struct grpc_forwarder *f = ctx;
    struct forward_head head = {
        .call_id = k->forwarding.id, .kind = FORWARD_GONE, .value = (int32_t)k->status};
    if (f->conn && !list_linked(&k->forwarding.unannounced)) {
        forward_write(f->conn, head, SLICE(""));
    }
    list_remove(&k->forwarding.unannounced);
    map_remove(&f->calls, forward_key(&k->forwarding.id));
}

void grpc_forwarder_count(struct grpc_forwarder *f, enum metric which, int32_t n)
{
    assert(which == METRIC_CONNECTIONS || which == METRIC_FRAMES_REFUSED);
    enum forward_kind kind = which == METRIC_CONNECTIONS ? FORWARD_CONNECTIONS : FORWARD_REFUSALS;
    if (f->conn) forward_write(f->conn, (struct forward_head){.kind = kind, .value = n}, SLICE(""));
}

void grpc_forwarder_report(struct grpc_forwarder *f, const struct grpc_conn_report *report,
                           struct slice certificate_name)
{
    if (!f->conn || (report->event == GRPC_CONN_SAMPLED && is_full(f))) return;
    buf_clear(&f->scratch);
    buf_put(&f->scratch, report, sizeof *report);
    buf_put_slice(&f->scratch, certificate_name);
    forward_write(f->conn, (struct forward_head){.kind = FORWARD_REPORT}, buf_slice(&f->scratch));
}

/* --- records from the dispatcher --- */

static void on_record(void *ctx, uint8_t *p, size_t n)
{
    struct grpc_forwarder *f = ctx;
    struct forward_head head = forward_read_head(p);
    struct slice body = slice_of(p + sizeof head, n - sizeof head);
    if (head.kind == FORWARD_CLOSE) {
        grpc_server_close_conn(f->server, head.call_id);
        return;
    }
    struct grpc_call *k = map_get(&f->calls, forward_key(&head.call_id));
    if (!k) return;
    if (head.kind == FORWARD_RESPONSE) {
        grpc_send_copy(k, body);
    } else if (head.kind == FORWARD_CONFIRM) {
        k->forwarding.is_unconfirmed = false;
        grpc_call_go_on(k);
    } else {
        assert(head.kind == FORWARD_FINISH);
        map_remove(&f->calls, forward_key(&head.call_id));
        grpc_finish(k, (enum grpc_status)head.value, body);
    }
}

static void on_dispatcher_closed(void *ctx, err_t e)
{
    struct grpc_forwarder *f = ctx;
    err_drop(e, "a local stream ends without an error");
    conn_close(f->conn);
    f->conn = NULL;
    struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&f->calls, &at));) {
        grpc_call_end(entry->value, GRPC_UNAVAILABLE, stopped_text);
    }
    resume_requests(f);
}

/* --- lifetime --- */

const struct grpc_service *grpc_forwarder_service(const struct grpc_forwarder *f)
{
    return &f->service;
}

struct grpc_server *grpc_server_new_forwarding(struct stream *to_dispatcher,
                                               const struct grpc_options *options)
{
    static const struct conn_events events = {.size = forward_measure,
                                              .unit = on_record,
                                              .end = on_dispatcher_closed,
                                              .taken = resume_requests};
    static const struct conn_limits never_pause = {.max_unsent_bytes = SIZE_MAX};
    struct grpc_server *server = grpc_server_new(to_dispatcher->loop, NULL, 0, options);
    struct grpc_forwarder *f = must_zero(sizeof *f);
    f->service = (struct grpc_service){"", on_begin, on_message, on_half_closed, on_gone, f};
    f->server = server;
    f->calls = MAP_EMPTY;
    list_init(&f->unannounced);
    list_init(&f->paused);
    conn_group_init(&f->group, server->loop);
    f->conn = conn_new(&f->group, to_dispatcher, &events, &never_pause, f);
    server->options.metrics = NULL;
    server->forwarder = f;
    return server;
}

void grpc_forwarder_free(struct grpc_forwarder *f)
{
    if (!f) return;
    assert(!f->calls.count && list_empty(&f->paused));
    if (f->conn) conn_close(f->conn);
    conn_group_done(&f->group);
    map_done(&f->calls);
    buf_done(&f->scratch);
    free(f);
}
