#include "rpc/rpc_internal.h"

#include "base/log.h"
#include "base/metrics/metrics.h"
#include "base/prefetch.h"
#include "os/refusal_log.h"
#include "rpc/call_refusal.h"
#include "rpc/offset_refusal.h"
#include "rpc/relay_pending.h"
#include "rpc/server_version.h"
#include "rpc/unknown_request.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

enum { SLOTS_MAX = 65536, SPARES_MAX = 512, IDLE_SCAN_MS = 5000, REMARK_MAX_BYTES = 4096 };
/* Bounds of the time from an unanswered request to the close of its silent connection. */
enum { SILENCE_MIN_MS = 3000, SILENCE_GRACE_MAX_MS = 30000 };

/* A request of ours that waits for its reply. */
struct rpc_pending {
    struct list_node node;   /* in in_order or spares, or in neither: then it has a timer of its own */
    struct rpc_conn *conn;
    int64_t sent_ms, due_ms;
    uint64_t received_bytes; /* of the connection, when the request was made */
    int32_t opaque, code;
    bool is_withheld;        /* It was not sent, because the server lacks it. */
    bool prompt;
    rpc_done *done;
    void *ctx;
    struct timer timeout;
};

struct rpc_options rpc_options_default(void)
{
    return (struct rpc_options){.idle_close_ms = 120000, .max_reply_bytes = (size_t)64 << 20, .stalled_close_ms = 30000};
}

struct tasks *rpc_tasks(struct loop *loop) { return &loop->tasks; }

/* --- connections --- */

static void count(struct rpc_hub *h, enum metric which, int64_t n)
{
    if (h->options.metrics) metric_add(h->options.metrics, which, n);
}

const struct addr *rpc_conn_remote(const struct rpc_conn *c) { return &c->remote; }
int rpc_conn_tag(const struct rpc_conn *c) { return c->tag; }
uint64_t rpc_conn_id(const struct rpc_conn *c) { return c->id; }
bool rpc_conn_open(const struct rpc_conn *c) { return c->conn; }
bool rpc_conn_pause_input(struct rpc_conn *c, int64_t ms) { return c->conn && conn_pause_input(c->conn, ms); }
struct list *rpc_conn_waiting(struct rpc_conn *c) { return &c->waiting; }
void *rpc_conn_data(const struct rpc_conn *c) { return c->data; }
void rpc_conn_set_data(struct rpc_conn *c, void *data) { c->data = data; }

struct origin rpc_conn_origin(const struct rpc_conn *c) { return c->origin; }

bool rpc_conn_can_tap(const struct rpc_conn *c)
{
    return c->conn && stream_set_tap((struct stream *)conn_stream(c->conn), NULL);
}

void rpc_conn_set_tap(struct rpc_conn *c, struct stream_tap *tap)
{
    assert(!c->tap && rpc_conn_can_tap(c));
    stream_set_tap((struct stream *)conn_stream(c->conn), tap);
    c->tap = tap;
}

struct stream_tap *rpc_conn_tap(const struct rpc_conn *c) { return c->conn ? c->tap : NULL; }

static void keep_certificate_name(struct rpc_conn *c, const char *name)
{
    char *copy = name ? must_strdup(name) : NULL;
    free((char *)c->origin.certificate_name);
    c->origin.certificate_name = copy;
    c->has_origin = true;
}

void rpc_conn_set_origin(struct rpc_conn *c, const struct addr *source, const char *certificate_name)
{
    c->origin.source = *source;
    c->origin.is_own_process = false;
    keep_certificate_name(c, certificate_name);
}

struct rpc_conn *rpc_conn_ref(struct rpc_conn *c)
{
    c->refs++;
    return c;
}

void rpc_conn_unref(struct rpc_conn *c)
{
    assert(c->refs);
    if (--c->refs) return;
    assert(list_empty(&c->waiting));   /* R4 */
    LIST_EACH(&c->spares, node) free(LIST_OWNER(node, struct rpc_pending, node));
    activity_done(&c->activity);
    free(c->proxy_name);
    free(c->pending);
    free((char *)c->origin.certificate_name);
    free(c);
}

static struct rpc_pending *pending_new(struct rpc_conn *c)
{
    if (!c->spare_count) return must_alloc(sizeof(struct rpc_pending));
    struct list_node *node = list_first(&c->spares);
    list_remove(node);
    c->spare_count--;
    return LIST_OWNER(node, struct rpc_pending, node);
}

/* Replies come by the hundred, more than the allocator keeps at hand. */
static void pending_free(struct rpc_pending *p)
{
    struct rpc_conn *c = p->conn;
    if (c->spare_count == SPARES_MAX) {
        free(p);
        return;
    }
    list_add(&c->spares, &p->node);
    c->spare_count++;
}

/* Takes the pending request out of its slot and tells its owner how it ended. */
static void finish(struct rpc_pending *p, err_t e, const struct rpc_reply *reply)
{
    struct rpc_conn *c = p->conn;
    c->pending[(uint32_t)p->opaque & (SLOTS_MAX - 1)] = NULL;
    c->in_flight--;
    if (!list_linked(&p->node)) timer_stop(&c->hub->loop->tasks, &p->timeout);
    list_remove(&p->node);
    if (list_empty(&c->in_order)) timer_stop(&c->hub->loop->tasks, &c->in_order_timer);
    rpc_done *done = p->done;
    void *ctx = p->ctx;
    pending_free(p);
    done(ctx, e, reply);
}

static void close_if_silent(void *conn)
{
    struct rpc_conn *c = conn;
    if (conn_received_bytes(c->conn) != c->silent_at_bytes) return;
    char remote[ADDR_TEXT_MAX];
    log_often("conn.silent conn=%llu remote=%s text=\"a request timed out and nothing was "
              "received since; closing the connection\"",
              (unsigned long long)c->id, addr_format(&c->remote, remote));
    c->silent = true;
    rpc_conn_close(c, "the server does not answer");
}

/* Requests that are in flight now, such as long polls, may still be answered in their own time. */
static int64_t silence_grace_ms(const struct rpc_conn *c, int64_t sent_ms)
{
    int64_t until_ms = sent_ms + SILENCE_MIN_MS;
    for (uint32_t i = 0; i < c->slots; i++) {
        if (c->pending[i] && c->pending[i]->due_ms > until_ms) until_ms = c->pending[i]->due_ms;
    }
    int64_t grace_ms = until_ms - tasks_mono_ms(&c->hub->loop->tasks);
    return grace_ms < SILENCE_GRACE_MAX_MS ? grace_ms : SILENCE_GRACE_MAX_MS;
}

int64_t rpc_conn_oldest_prompt_ms(const struct rpc_conn *c)
{
    int64_t oldest_ms = INT64_MAX;
    for (uint32_t i = 0; c->in_flight && i < c->slots; i++) {
        const struct rpc_pending *p = c->pending[i];
        if (p && p->prompt && p->sent_ms < oldest_ms) oldest_ms = p->sent_ms;
    }
    return oldest_ms;
}

static bool begins_silence(const struct rpc_pending *p)
{
    const struct rpc_conn *c = p->conn;
    if (!c->hub->closes_silent || conn_received_bytes(c->conn) != p->received_bytes) return false;
    return !c->silence.armed || c->silent_at_bytes != p->received_bytes;
}

/* A server that vanished sends no reset, and the kernel would retransmit for many minutes (R11).
 * Without a grace period the connection closes first, so that a retry takes a new one. */
static void pending_timeout(void *pending)
{
    struct rpc_pending *p = pending;
    struct rpc_conn *c = p->conn;
    if (begins_silence(p)) {
        int64_t grace_ms = silence_grace_ms(c, p->sent_ms);
        c->silent_at_bytes = p->received_bytes;
        if (grace_ms <= 0) {
            close_if_silent(c);
            return;
        }
        timer_start(&c->hub->loop->tasks, &c->silence, grace_ms);
    }
    finish(p, err_new(ERR_TIMEOUT, NULL), NULL);
}

/* No more than were there at the beginning: who answers each end with a request that has no time must not keep the loop. */
static void time_out_in_order(void *conn)
{
    struct rpc_conn *c = rpc_conn_ref(conn);
    struct tasks *tasks = &c->hub->loop->tasks;
    for (uint32_t left = c->in_flight; !list_empty(&c->in_order); left--) {
        struct rpc_pending *p = LIST_OWNER(list_first(&c->in_order), struct rpc_pending, node);
        int64_t left_ms = p->due_ms - tasks_mono_ms(tasks);
        if (left_ms > 0 || !left) {
            timer_start(tasks, &c->in_order_timer, left_ms > 0 ? left_ms : 0);
            break;
        }
        pending_timeout(p);
    }
    rpc_conn_unref(c);
}

/* Most requests of a connection have the same time limit, and need no place of their own in the loop's heap. */
static void limit_time(struct rpc_pending *p, int64_t timeout_ms)
{
    struct rpc_conn *c = p->conn;
    struct tasks *tasks = &c->hub->loop->tasks;
    p->sent_ms = tasks_mono_ms(tasks);
    p->due_ms = p->sent_ms + timeout_ms;
    p->received_bytes = conn_received_bytes(c->conn);
    if (list_empty(&c->in_order)) {
        c->in_order_ms = timeout_ms;
        timer_start(tasks, &c->in_order_timer, timeout_ms);
    }
    if (timeout_ms == c->in_order_ms) {
        list_add(&c->in_order, &p->node);
        return;
    }
    list_node_init(&p->node);
    timer_init(&p->timeout, pending_timeout, p);
    timer_start(tasks, &p->timeout, timeout_ms);
}

/* With TLS the reason matters to the caller: it may be a certificate that was not accepted. */
static err_t closed_error(const struct rpc_pending *p, const char *why)
{
    const struct rpc_conn *c = p->conn;
    bool late = c->silent && p->due_ms <= tasks_mono_ms(&c->hub->loop->tasks);
    if (late) return err_new(ERR_TIMEOUT, NULL);
    return c->hub->options.tls || c->silent ? err_new(ERR_CLOSED, "%s", why)
                                            : err_new(ERR_CLOSED, NULL);
}

void rpc_conn_fail_pending(struct rpc_conn *c, const char *why)
{
    for (uint32_t i = 0; i < c->slots; i++)
        if (c->pending[i]) finish(c->pending[i], closed_error(c->pending[i], why), NULL);
}

void rpc_conn_close(struct rpc_conn *c, const char *why)
{
    if (!c->conn) return;
    char remote[ADDR_TEXT_MAX];
    log_debug("conn.closed conn=%llu remote=%s why=\"%s\"", (unsigned long long)c->id, addr_format(&c->remote, remote), why);
    conn_close(c->conn);
    c->conn = NULL;
    reply_parts_done(&c->parts);
    timer_stop(&c->hub->loop->tasks, &c->silence);
    timer_stop(&c->hub->loop->tasks, &c->version_check);
    count(c->hub, METRIC_CONNECTIONS, -1);
    list_remove(&c->node);
    rpc_conn_fail_pending(c, why);
    struct rpc_service service = c->hub->service;
    if (service.closed) service.closed(service.ctx, c);
    rpc_conn_unref(c);
}

/* --- requests that the server's version lacks (R15) --- */

static void answer_unsupported(struct rpc_pending *p)
{
    struct frame frame = {
        .code = RESPONSE_REQUEST_CODE_NOT_SUPPORTED, .language = LANGUAGE_JAVA, .version = p->conn->server_version,
        .opaque = p->opaque, .flag = FRAME_FLAG_RESPONSE, .body = SLICE(""),
        .remark = SLICE("request not supported by this release of RocketMQ 4"),
    };
    finish(p, NULL, &(struct rpc_reply){.frame = &frame});
}

/* Silence after a long poll is normal. */
static bool needs_probe(const struct rpc_conn *c, int32_t code)
{
    return !c->server_version && !c->has_probed && c->hub->closes_silent && !request_is_poll(code) &&
           version_lacks_request(VERSION_4_4_0, code);
}

static void check_version(void *conn)
{
    struct rpc_conn *c = rpc_conn_ref(conn);
    for (uint32_t i = 0, slots = c->slots; c->conn && i < slots; i++) {
        struct rpc_pending *p = c->pending[i];
        if (!p) continue;
        if (p->is_withheld || version_lacks_request(c->server_version, p->code)) {
            answer_unsupported(p);
        } else if (needs_probe(c, p->code)) {
            c->has_probed = true;
            version_probe_encode(p->code, conn_out(c->conn));
            conn_sent(c->conn);
        }
    }
    rpc_conn_unref(c);
}

/* The highest version counts, because a proxy passes on the replies of several servers. */
static void learn_version(struct rpc_conn *c, int32_t version)
{
    if (version <= c->server_version || !c->hub->closes_silent) return;
    c->server_version = version;
    if (version_is_before_5(version)) timer_start(&c->hub->loop->tasks, &c->version_check, 0);
}

/* Returns whether the request must not be sent. A timer then answers it. */
static bool withhold_if_lacking(struct rpc_conn *c, struct rpc_pending *p)
{
    p->is_withheld = version_lacks_request(c->server_version, p->code);
    if (!c->version_check.armed && (p->is_withheld || needs_probe(c, p->code)))
        timer_start(&c->hub->loop->tasks, &c->version_check, p->is_withheld ? 1 : VERSION_PROBE_DELAY_MS);
    return p->is_withheld;
}

/* --- requests and replies coming in --- */

/* Returns NULL for a reply that is too late, or was never asked for. */
static struct rpc_pending *find_pending(const struct rpc_conn *c, int32_t opaque)
{
    uint32_t slot = (uint32_t)opaque & (SLOTS_MAX - 1);
    struct rpc_pending *p = slot < c->slots ? c->pending[slot] : NULL;
    return p && p->opaque == opaque ? p : NULL;
}

static void take_reply(struct rpc_conn *c, struct frame *f)
{
    learn_version(c, f->version);
    struct rpc_pending *p = find_pending(c, f->opaque);
    if (!p) return;
    if (reply_is_unknown_request(f)) f->code = RESPONSE_REQUEST_CODE_NOT_SUPPORTED;
    struct rpc_reply reply = {.frame = f};
    finish(p, NULL, &reply);
}

static inline struct call *call_new(struct rpc_conn *c, const struct frame *f)
{
    struct call *call = must_alloc(sizeof *call);
    *call = (struct call){
        .conn = rpc_conn_ref(c), .frame = f, .body = f->body, .code = f->code, .version = f->version, .opaque = f->opaque,
        .language = f->language, .form = f->form, .oneway = f->flag & FRAME_FLAG_ONEWAY,
        .unsent = f->flag & FRAME_FLAG_ONEWAY, .begun_ms = tasks_mono_ms(&c->hub->loop->tasks),
        .generation = c->generation,
    };
    c->unanswered++;
    return call;
}

static void take_request(struct rpc_conn *c, const struct frame *f)
{
    enum { VERSION_5_3_1 = 475 };
    if (f->flag & FRAME_FLAG_VERSION_PROBE) return;
    if (c->is_going_away) {
        if (c->knows_go_away) c->quiet_since_ms = tasks_mono_ms(&c->hub->loop->tasks);
        call_reply(call_new(c, f), c->knows_go_away ? RESPONSE_GO_AWAY : RESPONSE_SERVICE_NOT_AVAILABLE,
                   "the broker is stopping", NULL, NULL, SLICE(""));
        return;
    }
    c->has_polled |= request_is_poll(f->code);
    c->knows_go_away = f->language == LANGUAGE_JAVA && f->version > VERSION_5_3_1;
    if (f->flag & FRAME_FLAG_ACCEPTS_PARTS) c->sends_parts = true;
    c->handled = f;
    struct call *call = call_new(c, f);
    call->stream_offset = c->frame_offset;
    c->hub->service.handle(c->hub->service.ctx, call);
    c->handled = NULL;
}

void call_resume(struct call *call, void (*handle)(void *ctx, struct call *call), void *ctx)
{
    struct rpc_conn *c = rpc_conn_ref(call->conn);
    const struct frame *outer = c->handled;
    c->handled = call->frame;
    handle(ctx, call);
    c->handled = outer;
    rpc_conn_unref(c);
}

void rpc_conn_replay(struct rpc_conn *c, const struct frame *f, const struct rpc_service *service)
{
    if (!c->conn) return;
    struct call *call = call_new(c, f);
    call->oneway = call->unsent = call->is_refusal_noted = true;
    service->handle(service->ctx, call);
}

bool call_is_abandoned(const struct call *call)
{
    return !call->conn->conn || call->generation != call->conn->generation;
}

void call_adopt(struct call *call) { call->generation = call->conn->generation; }

static void refuse(struct rpc_conn *c, err_t e)
{
    char remote[ADDR_TEXT_MAX];
    log_often("conn.refused conn=%llu remote=%s why=\"%s\"", (unsigned long long)c->id, addr_format(&c->remote, remote), err_text(e));
    if (c->hub->is_listener && c->conn) {
        char reason[REFUSAL_TEXT_BYTES_MAX + 1];
        snprintf(reason, sizeof reason, "%s (port %u)", err_text(e), (unsigned)stream_local((struct stream *)conn_stream(c->conn)).port);
        refusal_log_add_connection(&c->hub->loop->tasks, "remoting", &c->origin.source, reason);
    }
    err_free(e);
    count(c->hub, METRIC_FRAMES_REFUSED, 1);
    rpc_conn_close(c, "invalid frame");
}

static bool is_part(const struct rpc_conn *c, const struct frame *f)
{
    return c->accepts_parts &&
           (f->flag & FRAME_FLAG_PART || (c->parts.n && f->opaque == c->parts_opaque));
}

static void take_part(struct rpc_conn *c, struct frame *f)
{
    if (c->parts.n && f->opaque != c->parts_opaque) {
        refuse(c, err_new(ERR_FRAME, "the parts of two replies are interleaved"));
        return;
    }
    c->parts_opaque = f->opaque;
    struct rpc_pending *p = find_pending(c, f->opaque);
    err_t e = p ? reply_parts_append(&c->parts, f->body, c->hub->is_forwarding) : NULL;
    if (!p || e) { /* Only this request fails; its further parts are discarded as they come. */
        reply_parts_done(&c->parts);
        if (e) finish(p, e, NULL);
        return;
    }
    if (f->flag & FRAME_FLAG_PART) return;
    struct buf body = c->parts;
    c->parts = BUF_EMPTY;
    f->body = buf_slice(&body);
    take_reply(c, f);
    reply_parts_done(&body);
}

static void on_unit(void *ctx, uint8_t *p, size_t n)
{
    struct rpc_conn *c = ctx;
    struct frame *f = &c->hub->frame;
    err_t e = frame_decode(p, n, f);
    if (e) {
        refuse(c, e);
        return;
    }
    if (!c->has_origin) {
        c->origin.is_tls = conn_stream(c->conn)->is_tls;
        keep_certificate_name(c, conn_stream(c->conn)->certificate_name);
    }
    rpc_conn_ref(c);
    if (!(f->flag & FRAME_FLAG_RESPONSE)) take_request(c, f);
    else if (is_part(c, f)) take_part(c, f);
    else take_reply(c, f);
    c->frame_offset += n;
    rpc_conn_unref(c);
}

static void on_end(void *ctx, err_t e)
{
    struct rpc_conn *c = ctx;
    if (err_code(e) == ERR_FRAME || err_code(e) == ERR_BUSY) {
        refuse(c, e);
        return;
    }
    rpc_conn_close(c, e ? err_text(e) : "closed by the peer");
    err_free(e);
}

static void on_taken(void *ctx)
{
    const struct rpc_hub *h = ((struct rpc_conn *)ctx)->hub;
    if (h->caught_up) h->caught_up(h->service.ctx);
}

static const struct conn_events conn_events = {.size = frame_size, .unit = on_unit, .end = on_end, .taken = on_taken};

struct rpc_conn *rpc_conn_new(struct rpc_hub *h, struct stream *s, const struct addr *remote)
{
    static atomic_ullong ids;
    struct rpc_conn *c = must_zero(sizeof *c);
    c->hub = h;
    c->refs = 1;
    c->remote = *remote;
    c->tag = h->tag;
    c->id = atomic_fetch_add(&ids, 1) + 1;
    c->origin = (struct origin){*remote, NULL, c->id, s->is_own_process};
    activity_init(&c->activity, &h->loop->tasks);
    count(h, METRIC_CONNECTIONS, 1);
    list_init(&c->waiting);
    list_init(&c->in_order);
    list_init(&c->spares);
    timer_init(&c->in_order_timer, time_out_in_order, c);
    timer_init(&c->silence, close_if_silent, c);
    timer_init(&c->version_check, check_version, c);
    list_add(&h->conns, &c->node);
    struct conn_limits limits = {h->options.max_reply_bytes, h->options.stalled_close_ms,
                                 .is_client = h->is_listener && !s->is_own_process, .pauses_early = h->is_listener,
                                 .is_forwarded = h->is_forwarding};
    if (h->is_forwarding) s->budget = h->loop->budget;
    c->conn = conn_new(&h->group, s, &conn_events, &limits, c);
    return c;
}

/* --- replies going out --- */

static void call_free(struct call *call)
{
    call->conn->unanswered--;
    rpc_conn_unref(call->conn);
    if (call->client && !call->nested) free(call->client);
    free(call);
}

static void report_refusal(const struct call *call, const struct frame *frame, int32_t code, const char *remark)
{
    const struct rpc_conn *c = call->conn;
    if (!c->conn || !c->hub->service.refused || call->is_refusal_noted) return;
    struct call_refusal refusal = {
        .tasks = &c->hub->loop->tasks, .request_code = call->code, .frame = frame, .origin = &c->origin,
        .principal = &call->principal, .client = call->client, .is_from_tool = c->sends_parts,
        .code = code, .reason = slice_text(remark),
    };
    c->hub->service.refused(c->hub->service.ctx, &refusal);
}

void call_note_refusal(struct call *call, err_t e)
{
    report_refusal(call, call->frame, err_response(e), err_text(e));
    call->is_refusal_noted = true;
}

/* A handler may also answer an earlier call, whose frame has been overwritten or freed. */
static const struct frame *find_valid_frame(const struct call *call)
{
    const struct frame *f = call->conn->handled;
    return f && f->opaque == call->opaque && f->code == call->code ? f : NULL;
}

static void tell_answered(const struct call *call, int32_t code, const char *remark)
{
    if (!call->conn->conn || call->conn->is_going_away) return;
    if (rarely(code != RESPONSE_SUCCESS)) report_refusal(call, find_valid_frame(call), code, remark);
    const struct rpc_service *service = &call->conn->hub->service;
    if (service->answered) service->answered(service->ctx, call, code);
}

static bool wants_reply(const struct call *call) { return !call->unsent && call->conn->conn; }

/* Texts of clients stand in remarks; a header's length has 24 bits. A character that is cut loses all of its bytes. */
static struct slice cut_remark(const char *remark)
{
    struct slice s = slice_text(remark);
    if (s.n <= REMARK_MAX_BYTES) return s;
    s.n = REMARK_MAX_BYTES;
    while (s.n && (s.p[s.n] & 0xC0) == 0x80) s.n--;
    return s;
}

static void begin_reply(struct call *call, struct buf *out, struct frame_writer *w, int32_t code, const char *remark,
                        const struct header_kind *kind, const void *header)
{
    if (!call->nested && is_old_offset_query(call->code, call->language, call->version))
        code = old_offset_query_response(code);
    struct frame_head head = {
        .form = call->form, .code = code, .language = LANGUAGE_OTHER, .version = RPC_VERSION, .opaque = call->opaque,
        .flag = FRAME_FLAG_RESPONSE, .remark = cut_remark(remark),
    };
    frame_begin(w, out, &head);
    if (kind) header_write(kind, header, w);
}

struct nested_call {
    struct call call;   /* first: it is freed as one */
    struct call *outer;
    rpc_done *done;
    void *ctx;
    struct buf reply;
};

static struct buf *nested_out(struct call *call) { return &((struct nested_call *)call)->reply; }

/* w has written the fields of the reply; NULL: there is none. */
static void end_nested(struct call *call, struct frame_writer *w, struct slice body)
{
    if (w) frame_end(w, 0);
    struct nested_call n = *(struct nested_call *)call;
    struct frame *f = must_alloc(sizeof *f);
    n.outer->held |= call->held;
    call_free(call);
    err_t e = w ? frame_decode(n.reply.p, n.reply.n, f) : err_new(ERR_CLOSED, NULL);
    f->body = body;
    n.done(n.ctx, e, e ? NULL : &(struct rpc_reply){.frame = f});
    buf_done(&n.reply);
    free(f);
}

void call_nest(struct call *outer, const struct rpc_request *r, void (*handle)(void *ctx, struct call *call), void *ctx)
{
    struct buf bytes = BUF_EMPTY;
    struct frame_writer w;
    struct frame *f = must_alloc(sizeof *f);   /* not on the stack: nested calls may follow one another deeply */
    frame_begin(&w, &bytes, &(struct frame_head){.form = FRAME_BINARY, .language = outer->language});
    header_write(r->kind, r->header, &w);
    frame_end(&w, 0);
    err_t e = frame_decode(bytes.p, bytes.n, f);
    if (e) {
        r->done(r->ctx, e, NULL);
    } else {
        struct nested_call *n = must_alloc(sizeof *n);
        *n = (struct nested_call){.call = *outer, .outer = outer, .done = r->done, .ctx = r->ctx};
        n->call.frame = f;
        n->call.stream_offset = 0;
        n->call.code = f->code = r->code;
        n->call.body = f->body = r->body;
        n->call.unsent = n->call.nested = true;
        rpc_conn_ref(outer->conn)->unanswered++;
        handle(ctx, &n->call);
    }
    buf_done(&bytes);
    free(f);
}

size_t call_max_reply_bytes(const struct call *call)
{
    return call->conn->sends_parts ? REPLY_IN_PARTS_MAX_BYTES : FRAME_MAX_BYTES - REMARK_MAX_BYTES;
}

static void put_part_head(const struct call *call, size_t body_bytes)
{
    struct frame_writer w;
    struct frame_head head = {
        .form = call->form, .language = LANGUAGE_OTHER, .version = RPC_VERSION,
        .opaque = call->opaque, .flag = FRAME_FLAG_RESPONSE | FRAME_FLAG_PART,
    };
    frame_begin(&w, conn_out(call->conn->conn), &head);
    frame_end(&w, body_bytes);
}

enum { HEADERS_BYTES = 64 << 10 };

/* Writes all parts but the last, which it returns. */
static struct slice put_leading_parts(const struct call *call, struct slice body)
{
    if (body.n > REPLY_PART_BYTES) buf_reserve(conn_out(call->conn->conn), body.n + HEADERS_BYTES);
    for (; body.n > REPLY_PART_BYTES; body = slice_skip(body, REPLY_PART_BYTES)) {
        put_part_head(call, REPLY_PART_BYTES);
        buf_put(conn_out(call->conn->conn), body.p, REPLY_PART_BYTES);
    }
    return body;
}

void call_reply_more(struct call *call, int32_t code, const char *remark, const struct header_kind *kind, const void *header,
                     void (*more)(void *ctx, struct frame_writer *w), void *ctx, struct slice body)
{
    err_t e = rarely(body.n > FRAME_MAX_BYTES) && wants_reply(call) ? reply_parts_check_copy(body.n) : NULL;
    if (e) {
        call_fail(call, e);
        return;
    }
    if (wants_reply(call)) {
        struct frame_writer w;
        if (call->conn->sends_parts) body = put_leading_parts(call, body);
        begin_reply(call, conn_out(call->conn->conn), &w, code, remark, kind, header);
        if (more) more(ctx, &w);
        frame_end(&w, body.n);
        buf_put_slice(w.out, body);
        conn_sent(call->conn->conn);
    } else if (call->nested) {
        struct frame_writer w;
        begin_reply(call, nested_out(call), &w, code, remark, kind, header);
        if (more) more(ctx, &w);
        end_nested(call, &w, body);
        return;
    }
    tell_answered(call, code, remark);
    call_free(call);
}

void call_reply(struct call *call, int32_t code, const char *remark, const struct header_kind *kind, const void *header, struct slice body)
{
    call_reply_more(call, code, remark, kind, header, NULL, NULL, body);
}

void call_reply_pinned(struct call *call, int32_t code, const char *remark, const struct header_kind *kind, const void *header,
                       struct pinned *parts, size_t count)
{
    if (wants_reply(call)) {
        size_t bytes = 0;
        for (size_t i = 0; i < count; i++) bytes += parts[i].bytes.n;
        /* The receiver copies parts together, so a body that fits goes in one frame. */
        bool is_split = bytes > FRAME_MAX_BYTES - HEADERS_BYTES && call->conn->sends_parts;
        for (; is_split && bytes > REPLY_PART_BYTES && count > 1; parts++, count--) {
            bytes -= parts->bytes.n;
            put_part_head(call, parts->bytes.n);
            conn_out_pinned(call->conn->conn, parts);
            pin_release(parts);
        }
        struct frame_writer w;
        begin_reply(call, conn_out(call->conn->conn), &w, code, remark, kind, header);
        frame_end(&w, bytes);
        for (size_t i = 0; i < count; i++) conn_out_pinned(call->conn->conn, &parts[i]);
        conn_sent(call->conn->conn);
    } else if (call->nested) {
        struct buf body = BUF_EMPTY;
        for (size_t i = 0; i < count; i++) buf_put_slice(&body, parts[i].bytes), pin_release(&parts[i]);
        call_reply(call, code, remark, kind, header, buf_slice(&body));
        buf_done(&body);
        return;
    }
    for (size_t i = 0; i < count; i++) pin_release(&parts[i]);
    tell_answered(call, code, remark);
    call_free(call);
}

void call_reply_ok(struct call *call) { call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, (struct slice){NULL, 0}); }

void call_fail(struct call *call, err_t e)
{
    log_debug("call.failed conn=%llu code=%d opaque=%d error=%s text=\"%s\"", (unsigned long long)call->conn->id, call->code,
              call->opaque, err_name(err_code(e)), err_text(e));
    call_reply(call, err_response(e), err_text(e), NULL, NULL, (struct slice){NULL, 0});
    err_free(e);
}

void call_drop(struct call *call)
{
    if (call->nested) end_nested(call, NULL, (struct slice){NULL, 0});
    else if (call->conn->conn && call_is_abandoned(call))
        call_fail(call, err_new(ERR_NOT_AVAILABLE, "the broker is changing its role; retry"));
    else call_free(call);
}

/* --- requests going out --- */

/* A free slot's number; the table doubles when all are taken. */
static bool find_slot(struct rpc_conn *c, uint32_t *out)
{
    if (c->in_flight == c->slots) {
        if (c->slots == SLOTS_MAX) return false;
        uint32_t slots = c->slots ? c->slots * 2 : 8;
        struct rpc_pending **pending = must_zero(slots * sizeof(struct rpc_pending *));
        if (c->slots) memcpy(pending, c->pending, c->slots * sizeof(struct rpc_pending *));
        free(c->pending);
        c->pending = pending;
        c->slots = slots;
    }
    uint32_t slot = c->sequence & (c->slots - 1);
    while (c->pending[slot]) slot = (slot + 1) & (c->slots - 1);
    *out = slot;
    return true;
}

static bool is_oneway(const struct rpc_request *r) { return !r->done || r->paced; }

static err_t add_pending(struct rpc_conn *c, const struct rpc_request *r, int32_t *opaque)
{
    uint32_t slot;
    if (!find_slot(c, &slot))
        return err_new(ERR_BUSY, "too many requests in flight on this connection (limit %d); retry "
                       "later", SLOTS_MAX);
    *opaque = (int32_t)((++c->sequence & 0x7FFF) << 16 | slot);
    if (is_oneway(r)) return NULL;
    struct rpc_pending *p = pending_new(c);
    p->conn = c;
    p->opaque = *opaque;
    p->code = r->code;
    p->is_withheld = false;
    p->prompt = r->prompt;
    p->done = r->done;
    p->ctx = r->ctx;
    limit_time(p, r->timeout_ms);
    c->pending[slot] = p;
    c->in_flight++;
    return NULL;
}

/* JSON is understood by everybody; the binary header costs a third, but has room for small codes only. */
static enum frame_form request_form(const struct rpc_conn *c, const struct rpc_request *r)
{
    return (r->binary || c->hub->options.within_process) && r->code <= INT16_MAX ? FRAME_BINARY : FRAME_JSON;
}

static void begin_copy(struct frame_writer *w, struct buf *out, struct frame_head head,
                       const struct frame *original)
{
    head.form = original->form;
    head.language = original->language;
    head.version = original->version;
    head.remark = original->remark;
    frame_begin(w, out, &head);
    for (size_t i = 0; i < original->count; i++)
        frame_put(w, original->fields[i].name, original->fields[i].value);
}

/* The other end would close the connection, and so fail all other requests on it. */
static void withdraw_oversized(struct rpc_conn *c, const struct rpc_request *r, struct frame_writer *w)
{
    err_t e = err_new(ERR_MESSAGE_ILLEGAL, "the request has %zu bytes; a frame is limited to %d",
                      w->out->n - w->start + r->body.n, FRAME_MAX_BYTES);
    w->out->n = w->start;
    if (!is_oneway(r)) finish(c->pending[(uint32_t)w->head.opaque & (SLOTS_MAX - 1)], e, NULL);
    else if (r->done) r->done(r->ctx, e, NULL);
    else err_drop(e, "a oneway request is not answered");
}

void rpc_conn_request(struct rpc_conn *c, const struct rpc_request *r)
{
    int32_t opaque = 0;
    err_t e = c->conn ? add_pending(c, r, &opaque) : err_new(ERR_CLOSED, NULL);
    if (e) {
        if (r->done) r->done(r->ctx, e, NULL);
        else err_drop(e, "a oneway request is not answered");
        return;
    }
    if (c->server_version < VERSION_5_0_0 && !is_oneway(r) && withhold_if_lacking(c, find_pending(c, opaque))) return;
    struct frame_head head = {
        .form = request_form(c, r), .code = r->code, .language = LANGUAGE_OTHER, .version = RPC_VERSION, .opaque = opaque,
        .flag = is_oneway(r) ? FRAME_FLAG_ONEWAY : 0, .remark = {NULL, 0},
    };
    struct frame_writer w;
    head.flag |= r->extra_flags;
    if (head.flag & FRAME_FLAG_ACCEPTS_PARTS) c->accepts_parts = true;
    if (r->original) begin_copy(&w, conn_out(c->conn), head, r->original);
    else frame_begin(&w, conn_out(c->conn), &head);
    if (r->kind) header_write(r->kind, r->header, &w);
    if (c->hub->options.amend) c->hub->options.amend(c->hub->options.amend_ctx, r, &w);
    frame_end(&w, r->body.n);
    if (w.out->n - w.start + r->body.n > FRAME_MAX_BYTES) {
        withdraw_oversized(c, r, &w);
        return;
    }
    buf_put_slice(w.out, r->body);
    prefetch_to_write(w.out->p + w.out->n, w.out->n - w.start);   /* for the next one of its kind */
    conn_sent(c->conn);
    if (r->paced) r->done(r->ctx, NULL, NULL);
}

/* --- hubs --- */

static void scan_idle(void *ctx)
{
    struct rpc_hub *h = ctx;
    int64_t now = tasks_mono_ms(&h->loop->tasks);
    int left = CONN_CLOSES_PER_TURN;
    LIST_EACH(&h->conns, node) {
        struct rpc_conn *c = LIST_OWNER(node, struct rpc_conn, node);
        if (now - conn_active_ms(c->conn) <= h->options.idle_close_ms) continue;
        rpc_conn_close(c, "idle");
        if (!--left) break;
    }
    timer_start(&h->loop->tasks, &h->idle_scan, !left ? 0 : IDLE_SCAN_MS);
}

void hub_init(struct rpc_hub *h, struct loop *loop, int tag, const struct rpc_service *service, const struct rpc_options *options)
{
    h->loop = loop;
    h->tag = tag;
    h->service = *service;
    h->options = options ? *options : rpc_options_default();
    list_init(&h->conns);
    conn_group_init(&h->group, loop);
    timer_init(&h->idle_scan, scan_idle, h);
    if (h->options.idle_close_ms) timer_start(&loop->tasks, &h->idle_scan, IDLE_SCAN_MS);
}

void hub_done(struct rpc_hub *h)
{
    timer_stop(&h->loop->tasks, &h->idle_scan);
    while (!list_empty(&h->conns)) rpc_conn_close(LIST_OWNER(list_first(&h->conns), struct rpc_conn, node), "shutdown");
    conn_group_done(&h->group);
}
