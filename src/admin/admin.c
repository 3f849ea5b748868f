#include "admin/session.h"

#include "admin/proxy_call.h"
#include "admin/table_entry.h"
#include "auth/guard.h"
#include "auth/signer.h"
#include "base/memory_budget.h"
#include "codec/body/table_pages.h"
#include "codec/body/view_pull.h"
#include "codec/remoting/requests.h"
#include "os/tasks.h"
#include "rpc/rpc.h"
#include "rpc/reply_parts.h"
#include "rpc/server_version.h"

#include <assert.h>
#include <stdlib.h>

enum { RPC_GRACE_MS = 1000 };   /* our deadline comes first, and tells in its own words */
enum { TABLE_BYTES_MAX = 1 << 30, TAKEN_FRAME_MIN_BYTES = 1 << 20 };

/* A server that was asked. */
struct contact {
    struct list_node node;
    char *address;
    const struct admin_credentials *credentials;
    struct signer *signer;      /* NULL: requests are not signed */
    struct rpc_peer *peer;
    bool has_answered;
    bool is_given_up;           /* It has used up a deadline, so its requests fail at once. */
    int64_t unanswered_ms;      /* How long it was awaited in vain under admin_limit_first_wait(). */
};

/* A request under way. Off the list: nobody waits for it any more. */
struct asking {
    struct list_node node;
    struct admin *admin;
    struct slice address;
    struct contact *contact;
    int32_t code;
    const struct header_kind *heard_kind;
    struct heard *heard;
    const struct frame_field *extra;
    size_t extra_count;
    answered *done;
    void *ctx;
    struct tasks *tasks;        /* outlives the admin */
    struct timer timeout;       /* of a request with a timeout of its own */
    int64_t timeout_ms;
    struct table_reader *table; /* NULL unless the reply comes in pages */
    struct table_entry entry;   /* With `table`, only this entry is wanted. */
    struct view_pull *views;    /* NULL unless the request is a pull */
    bool is_viewing;            /* The pull was refused, and `views` replaces it. */
};

/* Memory that stays until the admin is freed. */
struct kept {
    struct kept *before;
    struct arena arena, jobs;
};

/* The buffer in which a large reply came. It counts as a part of the arena. */
struct taken_frame {
    struct taken_frame *before;
    struct buf bytes;
};

struct admin {
    struct admin_options options;
    struct arena arena;         /* answers */
    struct arena jobs;
    struct kept *kept;
    struct taken_frame *frames, *kept_frames;
    struct list contacts;
    struct map channels;        /* to proxies */
    struct list asking;
    struct timer deadline, pause;
    size_t counted_bytes;       /* of replies, against the memory budget */
    bool expired, is_extended;
    int64_t first_wait_ms;      /* see admin_limit_first_wait(); 0: no limit */
    struct missing missing;
    struct frame_field why_user[2];
    size_t why_user_count;
    admin_done *done;
    void *ctx;
};

struct arena *admin_arena(struct admin *a) { return &a->arena; }
void *admin_take(struct admin *a, size_t n) { return arena_take(&a->jobs, n); }
const struct admin_options *admin_options(const struct admin *a) { return &a->options; }
struct missing *admin_missing(struct admin *a) { return &a->missing; }

void admin_why_for_user(struct admin *a, struct slice user, struct slice source_ip)
{
    a->why_user[0] = (struct frame_field){SLICE("user"), user};
    a->why_user[1] = (struct frame_field){SLICE("sourceIp"), source_ip};
    a->why_user_count = !user.p ? 0 : source_ip.p ? 2 : 1;
}

void admin_add_why_user(const struct admin *a, struct request *r)
{
    r->extra = a->why_user;
    r->extra_count = a->why_user_count;
}

bool admin_is_late(const struct admin *a) { return a->expired; }
bool admin_is_idle(const struct admin *a) { return list_empty(&a->asking) && !a->pause.armed; }

static void begin_arenas(struct admin *a)
{
    a->arena = ARENA_EMPTY;
    a->jobs = (struct arena){.limit = SIZE_MAX};
}

void admin_keep(struct admin *a)
{
    struct kept *k = must_zero(sizeof *k);
    *k = (struct kept){a->kept, a->arena, a->jobs};
    a->kept = k;
    a->kept_frames = a->frames;
    begin_arenas(a);
}

void admin_forget(struct admin *a)
{
    memory_recount(MEMORY_MESSAGES, &a->counted_bytes, 0);
    for (; a->frames != a->kept_frames; a->frames = a->frames->before) buf_done(&a->frames->bytes);
    arena_done(&a->arena);
    arena_done(&a->jobs);
    begin_arenas(a);
}

bool admin_is_silence(err_t e)
{
    enum err_code c = err_code(e);
    return c == ERR_TIMEOUT || c == ERR_CLOSED || c == ERR_NETWORK || c == ERR_ADDRESS;
}

static err_t no_answer(struct slice address, int64_t waited_ms)
{
    return err_new(ERR_TIMEOUT, "%.*s: no answer within %lld ms", SLICE_ARG(address), (long long)waited_ms);
}

/* Returns whether a failure of this request makes its server a missing one. */
static bool counts_as_missing(const struct asking *q)
{
    switch (q->code) {
    case REQUEST_GET_CONSUMER_RUNNING_INFO:
    case REQUEST_CONSUME_MESSAGE_DIRECTLY: return !q->contact->has_answered; /* Else the client is silent. */
    case REQUEST_GET_REFUSALS:
    case REQUEST_GET_NAMESRV_REFUSALS: return false; /* The verdict lists these, and tells proxies apart. */
    default: return true;
    }
}

/* Every request ends here. Takes `e`. */
static void end_request(const struct asking *q, err_t e, struct slice body)
{
    if (e && counts_as_missing(q)) missing_note_error(q->admin, q->address, e);
    q->done(q->ctx, e, body);
}

/* A frozen server uses up the deadline in the first phase. Without more time, the later phases
 * would fail on all others, and blame them. Returns whether the operation gets that time (AD1). */
static bool go_on_without_silent(struct admin *a)
{
    if (a->is_extended) return false;
    LIST_EACH(&a->asking, node) {
        struct contact *c = LIST_OWNER(node, struct asking, node)->contact;
        if (!c->has_answered) a->is_extended = c->is_given_up = true;
    }
    if (a->is_extended) admin_restart_deadline(a);
    return a->is_extended;
}

static void on_deadline(void *ctx)
{
    struct admin *a = ctx;
    struct list late;
    a->expired = !go_on_without_silent(a);
    list_move(&a->asking, &late);
    while (!list_empty(&late)) {
        struct asking *q = LIST_OWNER(list_first(&late), struct asking, node);
        list_remove(&q->node);
        if (q->heard) *q->heard = (struct heard){.code = -1};
        end_request(q, no_answer(q->address, a->options.timeout_ms), (struct slice){NULL, 0});
    }
}

struct admin *admin_new(const struct admin_options *o)
{
    struct admin *a = must_zero(sizeof *a);
    a->options = *o;
    begin_arenas(a);
    list_init(&a->contacts);
    list_init(&a->asking);
    timer_init(&a->deadline, on_deadline, a);
    return a;
}

void admin_disconnect(struct admin *a)
{
    timer_stop(rpc_tasks(a->options.loop), &a->deadline);
    timer_stop(rpc_tasks(a->options.loop), &a->pause);
    while (!list_empty(&a->asking)) list_remove(list_first(&a->asking));
    proxy_call_close_all(&a->channels);
    while (!list_empty(&a->contacts)) {
        struct contact *c = LIST_OWNER(list_first(&a->contacts), struct contact, node);
        list_remove(&c->node);
        rpc_peer_free(c->peer);
        signer_free(c->signer);
        free(c->address);
        free(c);
    }
}

void admin_free(struct admin *a)
{
    if (!a) return;
    admin_disconnect(a);
    missing_done(&a->missing);
    a->kept_frames = NULL;
    admin_forget(a);
    for (struct kept *k = a->kept, *before; k; k = before) {
        before = k->before;
        arena_done(&k->arena);
        arena_done(&k->jobs);
        free(k);
    }
    free(a);
}

void admin_begin(struct admin *a, admin_done *done, void *ctx)
{
    assert_on_loop(rpc_tasks(a->options.loop));
    a->done = done;
    a->ctx = ctx;
    missing_done(&a->missing);
    a->first_wait_ms = 0;
    LIST_EACH(&a->contacts, node) LIST_OWNER(node, struct contact, node)->unanswered_ms = 0;
    admin_renew_deadline(a);
}

void admin_limit_first_wait(struct admin *a, int64_t ms) { a->first_wait_ms = ms; }

void admin_restart_deadline(struct admin *a)
{
    if (!a->expired) timer_start(rpc_tasks(a->options.loop), &a->deadline, a->options.timeout_ms);
}

void admin_renew_deadline(struct admin *a)
{
    a->expired = a->is_extended = false;
    LIST_EACH(&a->contacts, node) LIST_OWNER(node, struct contact, node)->is_given_up = false;
    admin_restart_deadline(a);
}

void admin_end(struct admin *a, err_t e)
{
    timer_stop(rpc_tasks(a->options.loop), &a->deadline);
    memory_recount(MEMORY_MESSAGES, &a->counted_bytes, 0);
    if (!e && a->arena.has_refused) /* Rows were left out. */
        e = err_new(ERR_BODY, "the result is too large: more than %zu MiB; ask one broker at a time",
                    a->arena.limit >> 20);
    a->done(a->ctx, missing_add_to_error(a, e));
}

void admin_pause(struct admin *a, int64_t ms, void (*then)(void *ctx), void *ctx)
{
    timer_init(&a->pause, then, ctx);
    timer_start(rpc_tasks(a->options.loop), &a->pause, ms);
}

void admin_cancel_pause(struct admin *a) { timer_stop(rpc_tasks(a->options.loop), &a->pause); }

/* --- asking --- */

void admin_abandon(struct admin *a, const void *ctx)
{
    LIST_EACH(&a->asking, node)
        if (LIST_OWNER(node, struct asking, node)->ctx == ctx) list_remove(node);
}

const struct frame_field visible_only_field = {
    {(const uint8_t *)VISIBLE_ONLY_FIELD, sizeof VISIBLE_ONLY_FIELD - 1},
    {(const uint8_t *)"true", sizeof "true" - 1},
};

static void add_fields(void *ctx, const struct rpc_request *r, struct frame_writer *w)
{
    const struct contact *c = ctx;
    const struct asking *q = r->ctx;
    struct signer_request request = {r->kind, r->header, r->body, q->extra, q->extra_count};
    signer_sign(c->signer, &request, w);
}

static struct contact *contact(struct admin *a, struct slice address,
                               const struct admin_credentials *credentials)
{
    LIST_EACH(&a->contacts, node) {
        struct contact *c = LIST_OWNER(node, struct contact, node);
        if (slice_eq(slice_text(c->address), address) && c->credentials == credentials) return c;
    }
    struct contact *c = must_zero(sizeof *c);
    c->address = must_dup(address);
    struct rpc_options options = rpc_options_default();
    options.tls = a->options.tls;
    c->credentials = credentials;
    if (credentials->access_key[0])
        c->signer = signer_new_with_keys(slice_text(credentials->access_key),
                                         slice_text(credentials->secret_key));
    options.amend = add_fields;
    options.amend_ctx = c;
    if (a->options.redirect) address = a->options.redirect(a->options.redirect_ctx, address);
    c->peer = rpc_peer_new(a->options.loop, address, NULL, &options);
    list_add(&a->contacts, &c->node);
    return c;
}

/* The first line of what a server says: the original adds a second one with a link. */
static struct slice first_line(struct slice remark)
{
    struct slice line = remark;
    return slice_split(&remark, '\n', &line) ? slice_trim(line) : SLICE("no reason given");
}

/* These remarks are Apache RocketMQ's, so the server cannot improve them. */
static const char *explain_remark(struct slice text)
{
    if (slice_eq(text, SLICE("The subject is not exist.")))
        return "; there is no such user: see 'skylark admin user list' and 'user create'";
    if (slice_eq(text, SLICE("The user is existed")))
        return "; change it with 'skylark admin user update'";
    return "";
}

static err_t refusal(const struct frame *f)
{
    struct slice text = first_line(f->remark);
    switch (f->code) {
    case RESPONSE_TOPIC_NOT_EXIST: return err_new(ERR_TOPIC_NOT_FOUND, "%.*s", SLICE_ARG(text));
    case RESPONSE_SUBSCRIPTION_GROUP_NOT_EXIST: return err_new(ERR_GROUP_NOT_FOUND, "%.*s", SLICE_ARG(text));
    case RESPONSE_CONSUMER_NOT_ONLINE: return err_new(ERR_NOT_ONLINE, "%.*s", SLICE_ARG(text));
    case RESPONSE_REQUEST_CODE_NOT_SUPPORTED:
        return err_new(ERR_NOT_SUPPORTED,
            "request not supported: the server is of another kind or version; "
            "check the port, and whether this command needs Skylark or RocketMQ 5");
    default: return err_new(ERR_REFUSED, "%.*s (code %d)%s", SLICE_ARG(text), f->code, explain_remark(text));
    }
}

/* The typed header of an answer, with texts of its own. */
static void *keep_header(struct arena *arena, const struct header_kind *kind, const struct frame *f)
{
    uint8_t *header = arena_take(arena, kind->size);
    err_t e = header ? header_decode(kind, f, header) : NULL;
    if (!header || e) {
        err_free(e);   /* who needs it says so */
        return NULL;
    }
    for (size_t i = 0; i < kind->count; i++) {
        struct slice text;
        if (kind->rows[i].type != FIELD_TYPE_text) continue;
        memcpy(&text, header + kind->rows[i].at, sizeof text);
        text = arena_copy(arena, text);
        memcpy(header + kind->rows[i].at, &text, sizeof text);
    }
    return header;
}

static void hear(struct asking *q, err_t e, const struct rpc_reply *reply)
{
    if (!q->heard) return;
    *q->heard = (struct heard){.code = -1};
    if (e) return;
    q->heard->code = reply->frame->code;
    q->heard->version = reply->frame->version;
    if (reply->frame->code) q->heard->body = arena_copy(&q->admin->arena, reply->frame->body);
    else if (slice_starts(reply->frame->remark, SLICE("incomplete: "))) q->heard->gap = arena_copy(&q->admin->arena, reply->frame->remark);
    if (q->heard_kind) q->heard->header = keep_header(&q->admin->arena, q->heard_kind, reply->frame);
}

/* A large table brings its own allowance, so that a list of any broker's topics is complete. */
static void allow_for_table(struct admin *a, struct slice body)
{
    const size_t max_bytes = (size_t)4 << 30;
    if (body.n && body.p[0] == '{' && a->arena.limit < max_bytes)
        a->arena.limit += body.n * REPLY_DECODED_FACTOR;
}

/* The console runs many commands at once. Only the others' memory decides, so one alone never fails. */
static err_t count_reply(struct admin *a, size_t bytes)
{
    enum { SMALL_BYTES = 1 << 20, COPIES = 2 /* as received, and decoded */ };
    size_t used = (size_t)memory_used(MEMORY_MESSAGES), others = used > a->counted_bytes ? used - a->counted_bytes : 0;
    if (a->counted_bytes + bytes > SMALL_BYTES && others > memory_budget_cap(SIZE_MAX, 4))
        return memory_refuse(MEMORY_MESSAGES, "a call of the console is refused");
    memory_recount(MEMORY_MESSAGES, &a->counted_bytes, a->counted_bytes + COPIES * bytes);
    return NULL;
}

static struct slice keep_body(const struct asking *q, struct slice body)
{
    struct admin *a = q->admin;
    if (body.n < TAKEN_FRAME_MIN_BYTES || body.n > a->arena.limit - a->arena.total || q->views) return arena_copy(&a->arena, body);
    struct taken_frame *frame = admin_take(a, sizeof *frame);
    *frame = (struct taken_frame){a->frames, rpc_peer_take_frame(q->contact->peer)};
    a->frames = frame;
    bool has_body = (uintptr_t)body.p - (uintptr_t)frame->bytes.p < frame->bytes.n; /* Parts are joined elsewhere. */
    if (!has_body) return arena_copy(&a->arena, body);
    a->arena.total += body.n;
    return body;
}

static err_t take_reply(const struct asking *q, err_t e, const struct rpc_reply *reply, struct slice *body)
{
    struct admin *a = q->admin;
    if (err_code(e) == ERR_CLOSED || err_code(e) == ERR_TIMEOUT) return err_in(e, "%.*s", SLICE_ARG(q->address));
    if (!e && reply->frame->code) return refusal(reply->frame);
    if (!e) e = count_reply(a, reply->frame->body.n);
    if (!e) allow_for_table(a, reply->frame->body);
    if (!e) *body = keep_body(q, reply->frame->body);
    if (!e && reply->frame->body.n && !body->p)
        return err_new(ERR_BODY,
            "the responses are too large: more than %zu MiB", a->arena.limit >> 20);
    return e;
}

static void free_asking(struct asking *q)
{
    if (q->table) table_reader_done(q->table);
    free(q->table);
    view_pull_free(q->views);
    free(q);
}

static void on_reply(void *ctx, err_t e, const struct rpc_reply *reply);

static void send_request(struct asking *q, const struct request *r)
{
    struct rpc_request request = {
        .code = r->code, .kind = r->kind, .header = r->header, .body = r->body,
        .timeout_ms = q->admin->options.timeout_ms + RPC_GRACE_MS, .done = on_reply, .ctx = q,
        .extra_flags = FRAME_FLAG_ACCEPTS_PARTS,
    };
    if (q->timeout_ms) timer_start(q->tasks, &q->timeout, q->timeout_ms);
    rpc_peer_request(q->contact->peer, &request);
}

static void request_page(struct asking *q)
{
    send_request(q, &(struct request){q->table->code, q->table->kind, &q->table->header});
}

static void request_table(struct asking *q, int32_t code)
{
    q->table = must_zero(sizeof *q->table);
    table_reader_start(q->table, code, TABLE_BYTES_MAX);
    request_page(q);
}

static bool needs_whole_table(const struct asking *q, const struct frame *reply)
{
    return q->entry.table_code && !q->table && version_lacks_request(reply->version, q->code);
}

static err_t take_entry(struct asking *q, struct slice *out)
{
    struct buf text = BUF_EMPTY;
    err_t e = table_entry_encode(q->table, q->entry.name, &text);
    if (e && q->heard) q->heard->code = err_response(e);
    if (e) return e;
    *out = arena_copy(&q->admin->arena, buf_slice(&text));
    buf_done(&text);
    return out->p ? NULL : err_new(ERR_BODY, "the responses are too large");
}

/* Returns the reply to a pull, or NULL after it has sent a further request. */
static const struct frame *continue_pull(struct asking *q, const struct frame *reply)
{
    if (q->is_viewing) reply = view_pull_take(q->views, reply);
    else if (view_pull_is_needed(reply)) reply = NULL;
    if (reply) return reply;
    q->is_viewing = true;
    struct view_request next = view_pull_request(q->views);
    send_request(q, &(struct request){next.code, next.kind, next.header});
    return NULL;
}

static err_t join_pages(struct asking *q, struct slice *out)
{
    struct buf text = BUF_EMPTY;
    table_reader_encode(q->table, &text);
    allow_for_table(q->admin, buf_slice(&text));
    *out = arena_copy(&q->admin->arena, buf_slice(&text));
    buf_done(&text);
    return out->p ? NULL : err_new(ERR_BODY, "the responses are too large");
}

static void on_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct asking *q = ctx;
    struct slice body = {NULL, 0};
    timer_stop(q->tasks, &q->timeout);
    if (!list_linked(&q->node)) {
        err_free(e);   /* its fate was told at the deadline, or the admin is gone */
        free_asking(q);
        return;
    }
    q->contact->has_answered |= !e;
    if (!e && needs_whole_table(q, reply->frame)) {
        request_table(q, q->entry.table_code);
        return;
    }
    struct rpc_reply pulled;
    if (q->views && !e) {
        pulled.frame = continue_pull(q, reply->frame);
        if (!pulled.frame) return;
        reply = &pulled;
    }
    hear(q, e, reply);
    bool is_page = q->table && !e && !reply->frame->code;
    if (is_page) e = table_reader_take(q->table, reply->frame);
    if (is_page && !e && !q->table->is_complete) {
        admin_restart_deadline(q->admin);
        request_page(q);
        return;
    }
    list_remove(&q->node);
    if (is_page && !e && q->entry.table_code) e = take_entry(q, &body);
    else if (is_page && !e && q->table->pages > 1) e = join_pages(q, &body);
    else e = take_reply(q, e, reply, &body);
    if (q->table) table_reader_done(q->table);
    end_request(q, admin_advise(e, q->contact->credentials), body);
    free_asking(q);
}

static void on_proxy_reply(void *ctx, err_t e, struct slice body)
{
    struct asking *q = ctx;
    if (list_linked(&q->node)) {
        list_remove(&q->node);
        q->done(q->ctx, e, arena_copy(&q->admin->arena, body));
    } else {
        err_drop(e, "nobody waits for the reply");
    }
    free_asking(q);
}

static void on_timeout(void *ctx)
{
    struct asking *q = ctx;
    if (!list_linked(&q->node)) return;
    list_remove(&q->node);
    if (q->heard) *q->heard = (struct heard){.code = -1};
    if (q->admin->first_wait_ms && !q->contact->has_answered) q->contact->unanswered_ms = q->timeout_ms;
    end_request(q, no_answer(q->address, q->timeout_ms), (struct slice){NULL, 0});
}

static struct slice host_of(struct slice address)
{
    while (address.n && address.p[--address.n] != ':') continue;
    return address;
}

/* Returns whether a server on the same host was awaited in vain, and none there has answered. */
static bool is_host_silent(struct admin *a, struct slice address)
{
    bool is_silent = false;
    LIST_EACH(&a->contacts, node) {
        const struct contact *c = LIST_OWNER(node, struct contact, node);
        if (!slice_eq(host_of(slice_text(c->address)), host_of(address))) continue;
        if (c->has_answered) return false;
        is_silent |= c->unanswered_ms > 0;
    }
    return is_silent;
}

/* Only one process of a silent host may be frozen, so the others still get a short time. */
int64_t admin_shorten_for_silent_host(struct admin *a, struct slice address, int64_t timeout_ms)
{
    enum { SILENT_HOST_DIVISOR = 8 };
    int64_t short_ms = a->first_wait_ms / SILENT_HOST_DIVISOR;
    return short_ms && short_ms < timeout_ms && is_host_silent(a, address) ? short_ms : timeout_ms;
}

static int64_t choose_timeout_ms(struct admin *a, const struct contact *c, const struct request *r)
{
    if (!a->first_wait_ms || c->has_answered || r->grpc_path) return r->timeout_ms;
    int64_t limit_ms = admin_shorten_for_silent_host(a, slice_text(c->address), a->first_wait_ms);
    return r->timeout_ms && r->timeout_ms < limit_ms ? r->timeout_ms : limit_ms;
}

void admin_ask(struct admin *a, struct slice address, const struct request *r, answered *done, void *ctx)
{
    assert_on_loop(rpc_tasks(a->options.loop));
    struct asking asking = {.admin = a, .address = arena_copy(&a->jobs, address), .done = done, .ctx = ctx};
    asking.contact = contact(a, address, r->as ? r->as : &a->options.credentials);
    asking.code = r->code;
    int64_t unanswered_ms = asking.contact->has_answered ? 0 : asking.contact->unanswered_ms;
    if (a->expired || asking.contact->is_given_up || unanswered_ms) {
        if (r->heard) *r->heard = (struct heard){.code = -1};
        end_request(&asking, no_answer(address, unanswered_ms ?: a->options.timeout_ms), (struct slice){NULL, 0});
        return;
    }
    struct asking *q = must_alloc(sizeof *q);
    *q = asking;
    q->heard_kind = r->heard_kind;
    q->heard = r->heard;
    q->extra = r->extra;
    q->extra_count = r->extra_count;
    q->tasks = rpc_tasks(a->options.loop);
    q->timeout_ms = choose_timeout_ms(a, q->contact, r);
    timer_init(&q->timeout, on_timeout, q);
    list_add(&a->asking, &q->node);
    if (r->grpc_path) {
        proxy_call_begin(&a->channels, &a->options, address, r, on_proxy_reply, q);
        return;
    }
    if (r->kind == &pull_kind) q->views = view_pull_new(r->header);
    q->entry = table_entry_of(r->code, r->header, &a->jobs);
    if (table_is_paged(r->code)) request_table(q, r->code);
    else send_request(q, r);
}
