#include "rpc/relay.h"

#include "base/log.h"
#include "base/map.h"
#include "base/memory_budget.h"
#include "net/conn.h"
#include "net/local.h"
#include "net/tls.h"
#include "os/refusal_log.h"
#include "rpc/offset_refusal.h"
#include "rpc/relay_flags.h"
#include "rpc/relay_pending.h"
#include "rpc/reply_parts.h"
#include "rpc/server_version.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    HOLD_BYTES = 1 << 20,               /* unsent to somebody: who talks to him waits */
    UNSENT_MAX = 64 << 20,
    STALLED_MS = 30000,
    SCAN_MS = 5000,
    HEAD_BYTES = 8,                     /* total, form and length of the header */
    CONNECT_MS = 3000,
    FORMER_SILENT_MS = 1000,            /* A former server that says nothing is taken for frozen. */
    FORMER_SEND_MS = 2800,              /* just below the clients' default timeout */
    FORMER_MAX_MS = 60000,              /* longer than any long poll */
    FORMER_SCAN_MS = 100,
    RESTORE_MS = 1000,                  /* between attempts to bring a session to a lost server */
    RESTORES_MAX = 30,                  /* By then, the client's next heartbeat tries again. */
    SESSION_FRESH_MS = 40000,           /* A server may have dropped an older one on purpose. */
    NEXT_POLL_MS = 100,                 /* A consumer polls again within this time of a reply. */
    SESSION_BYTES_MAX = 1 << 20,
    ALL_SESSIONS_BYTES_MAX = 256 << 20,
    MERGES_MAX = 256,                   /* of one client at a time */
    ASKED_MAX = 1024,                   /* requests of servers to one client; the oldest is forgotten */
    INTRODUCTION_OPAQUE = INT32_MIN,
};

#define MOVED_TEXT "the broker has moved, and its former master did not answer; retry"
#define STOPPING_TEXT "the proxy is stopping; retry"

struct relayed;

struct end {
    struct relayed *of;
    struct conn *conn;                  /* NULL: not connected, or not yet */
    struct connect *connecting;
    char *address;                      /* of a server that is reached by TLS */
    struct buf waiting;                 /* frames, until it is connected */
    size_t owed;                        /* requests that wait for its replies */
    struct buf pending;                 /* struct pending_request: those requests */
    int restores_left;
    bool is_socket;                     /* Its server can end while this process runs. */
    bool gets_session;                  /* Its server takes part in the client's session. */
    bool needs_session;                 /* Its next connection begins with the session. */
    bool is_introducing;                /* The reply to the introduction has not come. */
    bool is_moved;                      /* Its server has moved; the next turn replaces it. */
    struct list_node node;              /* in `former`, once it is replaced */
    int64_t replaced_ms;                /* monotonic */
    bool is_former, has_spoken;         /* It is replaced; it has sent a frame since. */
};

struct relayed {
    struct list_node node;
    struct rpc_relay *relay;
    uint64_t id;                        /* its origin's connection_id */
    struct addr local, remote;
    struct principal principal;         /* of its last request that had a user */
    struct end client;
    struct end **servers;               /* by number; NULL where there is none yet */
    size_t count;
    struct list former;                 /* ends at the old addresses of moved servers */
    struct buf session;                 /* one-way frames that a moved server gets first */
    int64_t session_ms;                 /* when the client last added to it */
    bool lacks_session;                 /* It was too large to keep. */
    struct buf asked;                   /* struct server_request: those it has yet to answer, oldest first */
    struct end own;                     /* It has no connection, and owes the deferred requests. */
    struct list merges;                 /* struct merge */
    size_t merge_count, merge_bytes;
    bool holds_servers, holds_client;
    bool is_quiet;                      /* Nothing more is read from the client. */
    int64_t poll_due_ms;                /* Until then, its next poll may be on the way. */
    size_t owed;                        /* requests of the client that wait for their replies */
    struct timer look;                  /* again, whether somebody is still slow */
};

struct rpc_relay {
    struct loop *loop;
    struct rpc_relay_options options;
    struct conn_group group;
    struct list all;
    struct map by_id;
    struct timer scan;
    struct timer moved;
    struct timer restore;
    size_t session_bytes;               /* of all clients */
    struct buf head;                    /* a header that is decoded */
    struct buf changed;                 /* a frame that is sent instead of another */
    struct frame frame;
    struct relay_choice choice;
    bool quiet;                         /* It is stopping, and refuses polls. */
};

/* --- who is slow --- */

static bool is_slow(const struct end *e, bool was)
{
    return (e->conn && !e->is_introducing ? conn_unsent_bytes(e->conn) : e->waiting.n) > (was ? HOLD_BYTES / 2 : HOLD_BYTES);
}

static void hold_servers(struct relayed *x)
{
    x->holds_servers = is_slow(&x->client, x->holds_servers) || conn_is_backed_up(x->client.conn);
    for (size_t i = 0; i < x->count; i++)
        if (x->servers[i] && x->servers[i]->conn) conn_hold(x->servers[i]->conn, x->holds_servers);
    LIST_EACH(&x->former, node)
        conn_hold(LIST_OWNER(node, struct end, node)->conn, x->holds_servers);
}

static void hold_client(struct relayed *x)
{
    bool slow = false;
    for (size_t i = 0; i < x->count; i++) slow |= x->servers[i] && is_slow(x->servers[i], x->holds_client);
    x->holds_client = slow;
    conn_hold(x->client.conn, slow || x->is_quiet);
}

/* A client that does not read holds back the servers; a server that does not, the client. */
static void look_again(void *ctx)
{
    struct relayed *x = ctx;
    hold_servers(x);
    hold_client(x);
}

/* Once more when this turn's output has gone out: what is left then is on its way, and `taken` comes. */
static void look(struct relayed *x)
{
    look_again(x);
    if (x->holds_servers || x->holds_client) timer_start(&x->relay->loop->tasks, &x->look, 0);
}

/* --- requests of servers to the client --- */

struct server_request {
    struct end *server;
    int32_t opaque;
};

static size_t count_asked(const struct relayed *x) { return x->asked.n / sizeof(struct server_request); }
static struct server_request *asked_at(const struct relayed *x, size_t i) { return (struct server_request *)(void *)x->asked.p + i; }

static void remove_asked(struct relayed *x, size_t i)
{
    memmove(asked_at(x, i), asked_at(x, i + 1), (count_asked(x) - i - 1) * sizeof(struct server_request));
    x->asked.n -= sizeof(struct server_request);
}

static void note_asked(struct end *server, int32_t opaque)
{
    struct server_request request = {server, opaque};
    if (count_asked(server->of) == ASKED_MAX) remove_asked(server->of, 0);
    buf_put(&server->of->asked, &request, sizeof request);
}

/* Returns the server that waits for this reply, or NULL. Two servers may have used one opaque. */
static struct end *take_asker(struct relayed *x, int32_t opaque)
{
    for (size_t i = 0; i < count_asked(x); i++) {
        struct server_request request = *asked_at(x, i);
        if (request.opaque != opaque) continue;
        remove_asked(x, i);
        return request.server;
    }
    return NULL;
}

static void forget_asked(struct end *server)
{
    for (size_t i = count_asked(server->of); i--;)
        if (asked_at(server->of, i)->server == server) remove_asked(server->of, i);
}

/* --- requests that go to several servers in turn --- */

struct merge {
    struct list_node node;
    int32_t code, opaque;
    struct buf request, body;
    struct frame *head;                 /* of the last reply that was added; NULL: none was */
    size_t next, count;
    uint16_t servers[];
};

static struct merge *find_merge(const struct relayed *x, int32_t opaque)
{
    LIST_EACH(&x->merges, node) {
        struct merge *m = LIST_OWNER(node, struct merge, node);
        if (m->opaque == opaque) return m;
    }
    return NULL;
}

static void count_merge_bytes(struct relayed *x, size_t before, size_t now)
{
    memory_recount(MEMORY_REQUESTS, &x->merge_bytes, x->merge_bytes - before + now);
}

/* Returns false if the client has too many. */
static bool begin_merge(struct relayed *x, const struct frame *f, struct slice frame, const struct relay_choice *c)
{
    if (x->merge_count == MERGES_MAX || x->merge_bytes + frame.n > FRAME_MAX_BYTES) return false;
    struct merge *m = must_alloc(sizeof *m + c->count * sizeof *m->servers);
    *m = (struct merge){.code = f->code, .opaque = f->opaque, .next = 1, .count = c->count};
    memcpy(m->servers, c->servers, c->count * sizeof *m->servers);
    buf_put_slice(&m->request, frame);
    list_add(&x->merges, &m->node);
    x->merge_count++;
    count_merge_bytes(x, 0, frame.n);
    return true;
}

static void end_merge(struct relayed *x, struct merge *m)
{
    if (!m) return;
    x->merge_count--;
    count_merge_bytes(x, m->request.n + m->body.n, 0);
    list_remove(&m->node);
    buf_done(&m->request);
    buf_done(&m->body);
    free(m->head);
    free(m);
}

/* --- life --- */

static struct slice key_of(const uint64_t *id) { return slice_of(id, sizeof *id); }

static void end_free(struct end *e)
{
    if (!e) return;
    if (e->connecting) connect_cancel(e->connecting);
    if (e->conn) conn_close(e->conn);
    if (e->is_former) list_remove(&e->node);
    forget_asked(e);
    buf_done(&e->waiting);
    buf_done(&e->pending);
    free(e->address);
    free(e);
}

static void forget_session(struct relayed *x)
{
    memory_recount(MEMORY_TABLES, &x->relay->session_bytes, x->relay->session_bytes - x->session.n);
    buf_done(&x->session);
}

static void close_all(struct relayed *x, const char *why)
{
    char text[ADDR_TEXT_MAX];
    log_debug("relay.closed remote=%s why=\"%s\"", addr_format(&x->remote, text), why);
    timer_stop(&x->relay->loop->tasks, &x->look);
    for (size_t i = 0; i < x->count; i++) end_free(x->servers[i]);
    LIST_EACH(&x->former, node) end_free(LIST_OWNER(node, struct end, node));
    if (x->relay->options.closed) x->relay->options.closed(x->relay->options.ctx, x->id);
    forget_session(x);
    conn_close(x->client.conn);
    list_remove(&x->node);
    map_remove(&x->relay->by_id, key_of(&x->id));
    LIST_EACH(&x->merges, node) end_merge(x, LIST_OWNER(node, struct merge, node));
    buf_done(&x->own.pending);
    buf_done(&x->asked);
    free(x->servers);
    free(x);
}

static void refuse(struct relayed *x, err_t e)
{
    char text[ADDR_TEXT_MAX];
    refusal_log_add_connection(&x->relay->loop->tasks, "remoting", &x->remote, err_text(e));
    log_often("relay.refused remote=%s why=\"%s\"", addr_format(&x->remote, text), err_text(e));
    err_free(e);
    close_all(x, "invalid frame");
}

static bool drop_former(struct end *e);
static bool lose_server(struct end *e);

static void on_end(void *ctx, err_t e)
{
    struct end *end = ctx;
    if (err_code(e) == ERR_FRAME || err_code(e) == ERR_BUSY) {
        refuse(end->of, e);
        return;
    }
    err_drop(e, "a relayed connection has ended");
    if (end->is_former ? drop_former(end) : end->is_socket && lose_server(end)) return;
    close_all(end->of, "the client or the broker closed the connection");
}

static void on_taken(void *ctx) { look(((struct end *)ctx)->of); }

/* --- frames --- */

/* The header is decoded from a copy, without the body: decoding changes the bytes. */
static err_t read_head(struct rpc_relay *r, const uint8_t *p, size_t n, struct frame *out)
{
    size_t header = n < HEAD_BYTES ? 0 : get_be32(p + 4) & 0xFFFFFF;
    size_t all = n < HEAD_BYTES || header > n - HEAD_BYTES ? n : HEAD_BYTES + header;
    buf_clear(&r->head);
    buf_put(&r->head, p, all);
    put_be32(r->head.p, (uint32_t)(all - FRAME_LENGTH_BYTES));
    return frame_decode(r->head.p, r->head.n, out);
}

/* Decodes the header of the frame at `at` into r->frame. */
static err_t read_kept(struct rpc_relay *r, const struct buf *frames, size_t at, size_t *out_size)
{
    err_t e = frame_size(frames->p + at, frames->n - at, out_size);
    assert(!e && *out_size && *out_size <= frames->n - at);   /* it has been cut before */
    return e ? e : read_head(r, frames->p + at, *out_size, &r->frame);
}

static void pass_on(struct end *to, struct slice frame)
{
    if (!to->conn || to->is_introducing) {
        buf_put_slice(&to->waiting, frame);
        if (is_slow(to, false)) look(to->of);
        return;
    }
    buf_put_slice(conn_out(to->conn), frame);
    conn_sent(to->conn);
    if (conn_unsent_bytes(to->conn) > HOLD_BYTES || conn_is_backed_up(to->conn)) look(to->of);
}

static void answer(struct relayed *x, const struct frame *f, int32_t code, const char *remark, struct slice body)
{
    if (is_go_member_query(f) && (code == RESPONSE_SYSTEM_ERROR || response_is_unavailable(code))) return;
    if (is_old_offset_query(f->code, f->language, f->version))
        code = old_offset_query_response(code);
    struct frame_head head = {
        .form = f->form, .code = code, .language = LANGUAGE_OTHER, .version = RPC_VERSION, .opaque = f->opaque, .flag = FRAME_FLAG_RESPONSE,
        .remark = *remark ? slice_text(remark) : (struct slice){NULL, 0},
    };
    struct frame_writer w;
    if (f->flag & (FRAME_FLAG_ONEWAY | FRAME_FLAG_RESPONSE)) return;
    frame_begin(&w, conn_out(x->client.conn), &head);
    frame_end(&w, body.n);
    buf_put_slice(conn_out(x->client.conn), body);
    conn_sent(x->client.conn);
}

/* --- servers --- */

static const struct conn_events events_of_server;
static const struct conn_limits limits = {.max_unsent_bytes = UNSENT_MAX, .stalled_close_ms = STALLED_MS, .is_forwarded = true};
static const struct conn_limits client_limits = {.max_unsent_bytes = UNSENT_MAX, .stalled_close_ms = STALLED_MS, .is_client = true};

static struct origin origin_of(const struct relayed *x)
{
    return (struct origin){.source = x->remote, .connection_id = x->id,
                           .certificate_name = conn_stream(x->client.conn)->certificate_name,
                           .is_tls = conn_stream(x->client.conn)->is_tls};
}

static void introduce_client(struct end *e)
{
    const struct rpc_relay_options *o = &e->of->relay->options;
    struct origin client = origin_of(e->of);
    o->introduce(o->ctx, &client, INTRODUCTION_OPAQUE, conn_out(e->conn));
    conn_sent(e->conn);
    e->is_introducing = true;
}

static void send_waiting(struct end *e)
{
    if (e->needs_session && !e->of->lacks_session) buf_put_slice(conn_out(e->conn), buf_slice(&e->of->session));
    e->needs_session = false;
    buf_put_slice(conn_out(e->conn), buf_slice(&e->waiting));
    conn_sent(e->conn);
    buf_done(&e->waiting);
}

/* Closes a connection that has carried nothing of the client. Its requests still wait. */
static void abandon_introduction(struct end *e)
{
    conn_close(e->conn);
    e->conn = NULL;
    e->is_introducing = false;
}

static void begin_with(struct end *e, struct stream *s, bool by_socket)
{
    struct rpc_relay *r = e->of->relay;
    s->budget = r->loop->budget;   /* Each client can have a partly received reply here. */
    e->conn = conn_new(&r->group, s, &events_of_server, &limits, e);
    e->is_socket = by_socket;
    if (e->of->holds_servers) conn_hold(e->conn, true);
    if (by_socket && r->options.introduce) introduce_client(e);
    else send_waiting(e);
}

static bool wants_reply(const struct frame *f) { return !(f->flag & (FRAME_FLAG_ONEWAY | FRAME_FLAG_RESPONSE)); }

static void lose_session(struct end *e)
{
    struct rpc_relay *r = e->of->relay;
    e->needs_session = e->gets_session;
    if (e->needs_session && !r->restore.armed) timer_start(&r->loop->tasks, &r->restore, RESTORE_MS);
}

/* Each request that waited is told why; the next one tries again. Takes error. */
static void give_up(struct end *e, err_t error)
{
    struct relayed *x = e->of;
    struct buf waiting = e->waiting;
    char remark[RELAY_REFUSAL_MAX];
    snprintf(remark, sizeof remark, "the broker cannot be reached: %s", err_text(error));
    err_free(error);
    e->waiting = BUF_EMPTY;
    x->owed -= e->owed;
    e->owed = 0;
    lose_session(e);
    for (size_t at = 0, size = 0; at < waiting.n; at += size) {
        err_t wrong = read_kept(x->relay, &waiting, at, &size);
        const struct frame *f = &x->relay->frame;
        if (!wrong && wants_reply(f) && !relay_pending_take(&e->pending, f->opaque).is_answered) {
            end_merge(x, find_merge(x, f->opaque));
            answer(x, f, RESPONSE_SYSTEM_ERROR, remark, (struct slice){NULL, 0});
        }
        err_free(wrong);
    }
    buf_done(&waiting);
    look(x);
}

static void on_connected(void *ctx, err_t error, struct stream *s)
{
    struct end *e = ctx;
    e->connecting = NULL;
    const struct tls *tls = e->of->relay->options.tls;
    if (error) give_up(e, error);
    else begin_with(e, e->address ? tls_stream_connect_to(tls, s, e->address) : s, true);
}

static struct end *end_of(struct relayed *x, size_t server)
{
    if (server >= x->count) {
        struct end **more = must_zero((server + 1) * sizeof(struct end *));
        if (x->count) memcpy(more, x->servers, x->count * sizeof(struct end *));
        free(x->servers);
        x->servers = more;
        x->count = server + 1;
    }
    if (!x->servers[server]) {
        x->servers[server] = must_zero(sizeof(struct end));
        x->servers[server]->of = x;
    }
    return x->servers[server];
}

static err_t begin_connect(struct end *e, size_t server)
{
    struct rpc_relay *r = e->of->relay;
    struct slice address = {NULL, 0}, host;
    struct stream *s;
    uint16_t port;
    struct local_port *here = r->options.place(r->options.ctx, server, &address);
    struct origin client = origin_of(e->of);
    err_t error = here ? local_connect(r->loop, here, &client, &s) : addr_split(address, &host, &port);
    if (error) return error;
    free(e->address);
    e->address = !here && r->options.tls ? must_dup(address) : NULL;
    if (here) begin_with(e, s, false);
    else error = loop_connect(r->loop, host, port, CONNECT_MS, on_connected, e, &e->connecting);
    return error;
}

static void ask(struct relayed *x, size_t server, struct slice frame)
{
    struct end *e = end_of(x, server);
    pass_on(e, frame);
    if (e->conn || e->connecting) return;
    err_t error = begin_connect(e, server);
    if (error) give_up(e, error);
}

/* --- frames --- */

/* The header of `f` with further flags and another body; valid until the next call. */
static struct slice rewrite(struct rpc_relay *r, const struct frame *f, int32_t flags, struct slice body)
{
    struct frame_head head = {.form = f->form, .code = f->code, .language = f->language, .version = f->version, .opaque = f->opaque,
                              .flag = f->flag | flags, .remark = f->remark};
    struct frame_writer w;
    buf_clear(&r->changed);
    frame_begin(&w, &r->changed, &head);
    for (size_t i = 0; i < f->count; i++) frame_put(&w, f->fields[i].name, f->fields[i].value);
    frame_end(&w, body.n);
    buf_put_slice(&r->changed, body);
    return buf_slice(&r->changed);
}

/* The same request, without a reply. */
static struct slice as_oneway(struct rpc_relay *r, const struct frame *f, struct slice body) { return rewrite(r, f, FRAME_FLAG_ONEWAY, body); }

/* So that a server which is away does not answer for those that are there. */
static size_t first_connected(const struct relayed *x, const struct relay_choice *c)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->servers[i] < x->count && x->servers[c->servers[i]] && x->servers[c->servers[i]]->conn) return i;
    return 0;
}

static void keep_session(struct relayed *x, enum relay_session kind, struct slice oneway)
{
    if (kind == RELAY_SESSION_REPLACE) {
        forget_session(x);
        x->lacks_session = false;
    }
    x->lacks_session |= x->session.n + oneway.n > SESSION_BYTES_MAX ||
                        x->relay->session_bytes + oneway.n > memory_budget_cap(ALL_SESSIONS_BYTES_MAX, 8);
    if (x->lacks_session) return;
    x->session_ms = tasks_mono_ms(&x->relay->loop->tasks);
    buf_put_slice(&x->session, oneway);
    memory_recount(MEMORY_TABLES, &x->relay->session_bytes, x->relay->session_bytes + oneway.n);
}

static void expect_reply(struct end *e, const struct frame *f)
{
    e->of->owed++;
    e->owed++;
    relay_pending_add(&e->pending, f, tasks_mono_ms(&e->of->relay->loop->tasks));
}

static void take_request(struct relayed *x, const struct frame *f, struct slice frame, struct slice body)
{
    struct rpc_relay *r = x->relay;
    struct relay_choice *c = &r->choice;
    if (r->quiet && request_is_poll(f->code)) {
        answer(x, f, RESPONSE_SERVICE_NOT_AVAILABLE, STOPPING_TEXT, (struct slice){NULL, 0});
        return;
    }
    struct origin origin = origin_of(x);
    *c = (struct relay_choice){.origin = &origin, .local = &x->local, .body = BUF_EMPTY};
    r->options.choose(r->options.ctx, f, body, c);
    c->origin = NULL;
    if (c->closes) {
        close_all(x, "its user has too many connections");
        return;
    }
    if (c->principal.user_id) x->principal = c->principal;
    if (c->is_deferred) return;
    if (c->count && c->merges && wants_reply(f) && !begin_merge(x, f, frame, c)) {
        answer(x, f, RESPONSE_SYSTEM_BUSY,
               "too many requests in flight on this connection; retry later",
               (struct slice){NULL, 0});
        return;
    }
    if (!c->count) answer(x, f, c->code, c->remark, buf_slice(&c->body));
    buf_done(&c->body);
    size_t others = c->count > 1 && !c->only_one && !c->merges ? c->count : 0, first = c->merges ? 0 : first_connected(x, c);
    struct slice oneway = others || c->session ? as_oneway(r, f, body) : (struct slice){NULL, 0};
    if (c->count && c->session) keep_session(x, c->session, oneway);
    if (c->count && wants_reply(f)) expect_reply(end_of(x, c->servers[first]), f);
    for (size_t i = 0; c->session && i < c->count; i++) end_of(x, c->servers[i])->gets_session = true;
    for (size_t i = 0; i < others; i++)
        if (i != first) ask(x, c->servers[i], oneway);
    if (c->count) ask(x, c->servers[first], frame);
}

static void on_client_frame(void *ctx, uint8_t *p, size_t n)
{
    struct relayed *x = ((struct end *)ctx)->of;
    struct frame *f = &x->relay->frame;
    err_t e = read_head(x->relay, p, n, f);
    if (e) {
        refuse(x, e);
        return;
    }
    if (f->flag & FRAME_FLAG_VERSION_PROBE) return;
    struct slice body = slice_skip(slice_of(p, n), x->relay->head.n);
    if (!(f->flag & FRAME_FLAG_RESPONSE)) {
        take_request(x, f, slice_of(p, n), body);
        return;
    }
    struct end *asker = take_asker(x, f->opaque);
    if (asker) pass_on(asker, slice_of(p, n));
}

/* Asks the next server, or answers the client. */
static void continue_merge(struct relayed *x, struct merge *m, struct frame *reply, struct slice frame)
{
    enum { HEAD_RESERVE_BYTES = 4096 };
    struct rpc_relay *r = x->relay;
    size_t before = m->body.n, size;
    reply->body = slice_skip(frame, r->head.n);
    enum relay_merge result = r->options.merge(m->code, reply, &m->body);
    count_merge_bytes(x, before, m->body.n);
    reply->body = SLICE("");
    if (result == RELAY_MERGE_ADDED) {
        free(m->head);
        m->head = frame_copy(reply);
    }
    err_t e = read_kept(r, &m->request, 0, &size);   /* It overwrites `reply`. */
    if (e || result == RELAY_MERGE_FAILED || x->merge_bytes > FRAME_MAX_BYTES - HEAD_RESERVE_BYTES) {
        answer(x, &r->frame, RESPONSE_SYSTEM_ERROR, "the brokers' replies are unreadable, or exceed 16 MiB; ask each broker directly", SLICE(""));
    } else if (result != RELAY_MERGE_FINAL && m->next < m->count) {
        size_t server = m->servers[m->next++];
        expect_reply(end_of(x, server), &r->frame);
        ask(x, server, buf_slice(&m->request));   /* A failure ends the merge. */
        return;
    } else {
        pass_on(&x->client, m->head && result != RELAY_MERGE_FINAL ? rewrite(r, m->head, 0, buf_slice(&m->body)) : frame);
    }
    err_free(e);
    end_merge(x, m);
}

static void finish_introduction(struct end *e, const struct frame *reply)
{
    const struct rpc_relay_options *o = &e->of->relay->options;
    if (!o->introduced(o->ctx, reply)) {
        abandon_introduction(e);
        give_up(e, err_new(ERR_REFUSED, "it does not trust the proxy; see the proxy's log"));
        return;
    }
    e->is_introducing = false;
    send_waiting(e);
    look(e->of);
}

/* Returns whether the client is to get this reply. */
static bool note_reply(struct end *e, const struct frame *reply)
{
    struct pending_request request = relay_pending_take(&e->pending, reply->opaque);
    if (request.is_answered) return false;
    if (request.is_poll) e->of->poll_due_ms = tasks_mono_ms(&e->of->relay->loop->tasks) + NEXT_POLL_MS;
    if (!e->owed) return true;
    e->owed--;
    e->of->owed--;
    return !(request.is_go_member_query && response_is_unavailable(reply->code));
}

static void on_server_frame(void *ctx, uint8_t *p, size_t n)
{
    struct end *end = ctx;
    struct relayed *x = end->of;
    struct frame *f = &x->relay->frame;
    err_t e = read_head(x->relay, p, n, f);
    if (e) {
        refuse(x, e);
        return;
    }
    /* It is about the server's connection. The client would take it to be about its own. */
    if (f->flag & FRAME_FLAG_RESPONSE && f->code == RESPONSE_GO_AWAY) {
        on_end(end, NULL);
        return;
    }
    if (end->is_introducing && f->flag & FRAME_FLAG_RESPONSE && f->opaque == INTRODUCTION_OPAQUE) {
        finish_introduction(end, f);
        return;
    }
    struct slice frame = slice_of(p, n);
    end->has_spoken = end->is_former;
    if (f->flag & FRAME_FLAG_PART) { /* Only the last part ends its request. */
        pass_on(&x->client, frame);
        return;
    }
    if (f->flag & FRAME_FLAG_RESPONSE && !note_reply(end, f)) return;
    if (!(f->flag & FRAME_FLAG_RESPONSE) && f->code == REQUEST_CLOSE_CONNECTION) {
        close_all(x, "closed by request");
        return;
    }
    if (wants_reply(f)) note_asked(end, f->opaque);
    struct merge *merge = f->flag & FRAME_FLAG_RESPONSE ? find_merge(x, f->opaque) : NULL;
    if (merge) continue_merge(x, merge, f, frame);
    else pass_on(&x->client, frame);
}

void rpc_relay_defer(struct rpc_relay *r, struct relay_choice *choice, const struct frame *request)
{
    struct relayed *x = map_get(&r->by_id, key_of(&choice->origin->connection_id));
    choice->is_deferred = true;
    if (wants_reply(request)) expect_reply(&x->own, request);
}

void rpc_relay_answer(struct rpc_relay *r, uint64_t connection_id, const struct frame *request, int32_t code, const char *remark,
                      struct slice body)
{
    struct relayed *x = map_get(&r->by_id, key_of(&connection_id));
    if (!x || !wants_reply(request) || !note_reply(&x->own, request)) return;
    answer(x, request, code, remark, body);
    look(x);
}

static const struct conn_events events_of_client = {.size = frame_size, .unit = on_client_frame, .end = on_end, .taken = on_taken};
static const struct conn_events events_of_server = {.size = frame_size, .unit = on_server_frame, .end = on_end, .taken = on_taken};

void rpc_relay_take(struct rpc_relay *r, struct stream *s, const struct addr *remote)
{
    static atomic_ullong last_id;
    struct relayed *x = must_zero(sizeof *x);
    x->id = (atomic_fetch_add(&last_id, 1) + 1) | UINT64_C(1) << 62;   /* The bit sets it apart from ids of rpc and grpc. */
    x->relay = r;
    x->local = stream_local(s);
    x->remote = *remote;
    x->client.of = x->own.of = x;
    list_init(&x->merges);
    map_put(&r->by_id, key_of(&x->id), x);
    list_init(&x->former);
    timer_init(&x->look, look_again, x);
    list_add(&r->all, &x->node);
    x->client.conn = conn_new(&r->group, s, &events_of_client, &client_limits, &x->client);
}

/* --- requests that a server will not answer --- */

/* Without a remark, the request must be a waiting pull, which the client then repeats at once. */
static void answer_pending(struct end *e, struct pending_request *request, const char *remark)
{
    struct relayed *x = e->of;
    if (request->is_answered) return;
    request->is_answered = true;
    if (remark) relay_pending_put_error(request, remark, conn_out(x->client.conn));
    else relay_pending_put_retry(request, conn_out(x->client.conn));
    conn_sent(x->client.conn);
    end_merge(x, find_merge(x, request->opaque));
    if (!e->owed) return;
    e->owed--;
    x->owed--;
}

/* Fails the requests of a connection that has ended. Returns false if the client has to connect
 * again. A pull gets an error too, since its server may need a moment to return. */
static bool lose_server(struct end *e)
{
    if (e->is_introducing) {
        abandon_introduction(e);
        give_up(e, err_new(ERR_CLOSED, "it has closed the connection"));
        return true;
    }
    PENDING_EACH(&e->pending, request)
        answer_pending(e, request, "the proxy has lost its connection to the server, and the request may or may not have taken effect; retry");
    if (e->owed || (e->gets_session && e->of->lacks_session)) return false;
    buf_clear(&e->pending);
    conn_close(e->conn);
    e->conn = NULL;
    bool is_alive = tasks_mono_ms(&e->of->relay->loop->tasks) - e->of->session_ms < SESSION_FRESH_MS;
    e->restores_left = is_alive ? RESTORES_MAX : 0;
    lose_session(e);
    forget_asked(e);
    look(e->of);
    return true;
}

/* --- all of them --- */

/* An idle client would otherwise be missing from its groups until its next heartbeat. */
static void restore_sessions(void *ctx)
{
    struct rpc_relay *r = ctx;
    LIST_EACH(&r->all, node) {
        struct relayed *x = LIST_OWNER(node, struct relayed, node);
        for (size_t i = 0; !r->quiet && i < x->count; i++) {
            struct end *e = x->servers[i];
            if (!e || !e->needs_session || !e->restores_left || e->conn || e->connecting) continue;
            e->restores_left--;
            err_t error = begin_connect(e, i);
            if (error) give_up(e, error);
        }
    }
}

static void refuse_polls(struct end *e)
{
    if (!e) return;
    PENDING_EACH(&e->pending, request)
        if (request->is_poll) answer_pending(e, request, STOPPING_TEXT);
}

/* Repeats the session with a flag, so that the servers keep the client in its groups. */
static void announce_reconnect(struct relayed *x)
{
    struct rpc_relay *r = x->relay;
    for (size_t at = 0, size = 0; !x->lacks_session && at < x->session.n; at += size) {
        err_t error = read_kept(r, &x->session, at, &size);
        if (error) {
            err_drop(error, "the client joins again with its next heartbeat");
            return;
        }
        r->frame.flag |= FRAME_FLAG_RECONNECTS;
        struct slice frame = as_oneway(r, &r->frame, slice_skip(slice_of(x->session.p + at, size), r->head.n));
        for (size_t i = 0; i < x->count; i++) {
            struct end *e = x->servers[i];
            if (e && e->conn && e->is_socket && e->gets_session) pass_on(e, frame);
        }
    }
}

static void stop_reading(struct relayed *x)
{
    x->is_quiet |= tasks_mono_ms(&x->relay->loop->tasks) >= x->poll_due_ms;
    if (x->is_quiet) announce_reconnect(x);
    hold_client(x);
}

void rpc_relay_quiesce(struct rpc_relay *r)
{
    r->quiet = true;
    LIST_EACH(&r->all, node) {
        struct relayed *x = LIST_OWNER(node, struct relayed, node);
        for (size_t i = 0; i < x->count; i++) refuse_polls(x->servers[i]);
        LIST_EACH(&x->former, former) refuse_polls(LIST_OWNER(former, struct end, node));
        stop_reading(x);
    }
}

bool rpc_relay_settle(struct rpc_relay *r)
{
    LIST_EACH(&r->all, node) {
        struct relayed *x = LIST_OWNER(node, struct relayed, node);
        if (!x->is_quiet) stop_reading(x);
        if (x->is_quiet && !x->owed && !conn_unsent_bytes(x->client.conn)) conn_finish(x->client.conn);
    }
    return list_empty(&r->all);
}

static void fail_pending(struct end *e, const char *remark)
{
    if (!e) return;
    PENDING_EACH(&e->pending, request) answer_pending(e, request, remark);
}

void rpc_relay_disconnect_all(struct rpc_relay *r, const char *remark)
{
    LIST_EACH(&r->all, node) {
        struct relayed *x = LIST_OWNER(node, struct relayed, node);
        fail_pending(&x->own, remark);
        for (size_t i = 0; i < x->count; i++) fail_pending(x->servers[i], remark);
        LIST_EACH(&x->former, former) fail_pending(LIST_OWNER(former, struct end, node), remark);
        close_all(x, remark);
    }
}

/* --- servers that move --- */

/* Answers the requests that it owes, and frees it. Returns false if not all of them are known. */
static bool drop_former(struct end *e)
{
    fail_pending(e, MOVED_TEXT);
    if (e->owed) return false;
    end_free(e);
    return true;
}

/* Requests that were not sent yet follow the session to the new address. */
static void follow_server(struct relayed *x, size_t server)
{
    struct end *e = x->servers[server];
    if (e->is_introducing) abandon_introduction(e);
    if (e->conn) {
        /* Pulls would wait there in vain if it is slow, or hears us no longer. */
        PENDING_EACH(&e->pending, request)
            if (request->pull_offset >= 0) answer_pending(e, request, NULL);
        e->is_former = true;
        e->replaced_ms = tasks_mono_ms(&x->relay->loop->tasks);
        list_add(&x->former, &e->node);
        x->servers[server] = NULL;
        e = end_of(x, server);
    }
    if (e->connecting) connect_cancel(e->connecting);
    e->connecting = NULL;
    e->is_moved = false;
    e->gets_session = e->needs_session = true;
    err_t error = x->session.n || e->waiting.n ? begin_connect(e, server) : NULL;
    if (error) give_up(e, error);
    look(x);
}

/* Even one that owes nothing stays for a while, so that its one-way requests arrive. */
static bool is_finished(const struct end *former, int64_t now_ms)
{
    int64_t age_ms = now_ms - former->replaced_ms;
    if (age_ms >= FORMER_MAX_MS) return true;
    return age_ms >= FORMER_SILENT_MS && (!former->owed || !former->has_spoken);
}

/* A slow former server may yet forward a send, which an early retry would overtake. So this fails
 * only the other requests. Returns whether it owes sends, and the oldest can still wait. */
static bool wait_for_sends(struct end *former, int64_t now_ms)
{
    int64_t oldest_ms = INT64_MAX;
    PENDING_EACH(&former->pending, request) {
        if (!request->is_send) answer_pending(former, request, MOVED_TEXT);
        else if (request->added_ms < oldest_ms) oldest_ms = request->added_ms;
    }
    return oldest_ms != INT64_MAX && now_ms - oldest_ms < FORMER_SEND_MS;
}

/* Returns false if the client has to connect again. */
static bool follow_servers(struct relayed *x)
{
    for (size_t i = 0; i < x->count; i++) {
        if (!x->servers[i] || !x->servers[i]->is_moved) continue;
        if (x->lacks_session) return false;
        follow_server(x, i);
    }
    LIST_EACH(&x->former, node) {
        struct end *e = LIST_OWNER(node, struct end, node);
        int64_t now_ms = tasks_mono_ms(&x->relay->loop->tasks);
        if (is_finished(e, now_ms) && !wait_for_sends(e, now_ms) && !drop_former(e)) return false;
    }
    return true;
}

static void follow_moves(void *ctx)
{
    struct rpc_relay *r = ctx;
    bool has_former = false;
    LIST_EACH(&r->all, node) {
        struct relayed *x = LIST_OWNER(node, struct relayed, node);
        if (follow_servers(x))
            has_former |= !list_empty(&x->former);
        else
            close_all(x, "the broker has moved");
    }
    if (has_former) timer_start(&r->loop->tasks, &r->moved, FORMER_SCAN_MS);
}

/* The work waits for the next turn, because the owner may be inside a callback of the relay. */
void rpc_relay_server_moved(struct rpc_relay *r, size_t server)
{
    LIST_EACH(&r->all, node) {
        struct relayed *x = LIST_OWNER(node, struct relayed, node);
        if (server < x->count && x->servers[server]) x->servers[server]->is_moved = true;
    }
    timer_start(&r->loop->tasks, &r->moved, 0);
}

size_t rpc_relay_unsent(const struct rpc_relay *r)
{
    size_t sum = 0;
    LIST_EACH(&r->all, node) {
        const struct relayed *x = LIST_OWNER(node, struct relayed, node);
        sum += conn_unsent_bytes(x->client.conn);
        for (size_t i = 0; i < x->count; i++) sum += x->servers[i] && x->servers[i]->conn ? conn_unsent_bytes(x->servers[i]->conn) : 0;
    }
    return sum;
}

static void scan(void *ctx)
{
    struct rpc_relay *r = ctx;
    int64_t now = tasks_mono_ms(&r->loop->tasks);
    int left = CONN_CLOSES_PER_TURN;
    LIST_EACH(&r->all, node) {
        struct relayed *x = LIST_OWNER(node, struct relayed, node);
        const struct rpc_relay_options *o = &r->options;
        if (o->idle_close_ms && now - conn_active_ms(x->client.conn) > o->idle_close_ms) close_all(x, "idle");
        else if (o->is_revoked && x->principal.user_id && o->is_revoked(o->ctx, &x->principal)) close_all(x, "its user is revoked");
        else continue;
        if (!--left) break;
    }
    timer_start(&r->loop->tasks, &r->scan, left ? SCAN_MS : 0);
}

struct rpc_relay *rpc_relay_new(struct loop *loop, const struct rpc_relay_options *options)
{
    struct rpc_relay *r = must_zero(sizeof *r);
    r->loop = loop;
    r->options = *options;
    list_init(&r->all);
    conn_group_init(&r->group, loop);
    timer_init(&r->scan, scan, r);
    timer_init(&r->restore, restore_sessions, r);
    timer_init(&r->moved, follow_moves, r);
    if (options->idle_close_ms || options->is_revoked) timer_start(&loop->tasks, &r->scan, SCAN_MS);
    return r;
}

void rpc_relay_free(struct rpc_relay *r)
{
    if (!r) return;
    timer_stop(&r->loop->tasks, &r->scan);
    timer_stop(&r->loop->tasks, &r->moved);
    timer_stop(&r->loop->tasks, &r->restore);
    while (!list_empty(&r->all)) close_all(LIST_OWNER(list_first(&r->all), struct relayed, node), "shutdown");
    conn_group_done(&r->group);
    map_done(&r->by_id);
    buf_done(&r->head);
    buf_done(&r->changed);
    free(r);
}
