#include "proxy/session/questions.h"

#include "proxy/state.h"

#include "auth/auth.h"
#include "base/log.h"
#include "codec/body/body_guests.h"
#include "codec/stored/record.h"
#include "codec/remoting/requests.h"
#include "grpc/roster.h"
#include "proxy/access/client_key.h"
#include "proxy/consume/message_out.h"
#include "proxy/session/settings.h"

#include <stdio.h>
#include <stdlib.h>

enum { TELL_SOON_MS = 200, TELL_AGAIN_SCANS = 6, TELL_MS = 3000, ANSWER_MS = 9000 };
/* While a consumer holds a message for so long, a proxy with no more than so many clients reports at every scan. */
enum { LONG_HELD_MS = 5000, FREQUENT_CLIENTS_MAX = 2000 };

/* One that waits for its client. */
struct question {
    struct questions *all;
    struct call *call;
    bool verifies;                   /* 309; else 307 */
    char *client_id;
    char nonce[32];
    struct timer late;
};

/* --- the members of groups --- */

/* The SDKs can move to another proxy without opening a stream there. If a balancer spreads the calls of one, the proxy with
 * its stream lists it, because only that one can ask it something. */
static bool is_member(struct proxy *p, const struct client *c)
{
    if (!client_type_is_consumer(c->type) || !c->group) return false;
    if (c->stream) return true;
    if (!c->last_call.conn_id || handles_are_spread(p, c)) return false;
    if (!list_empty(&c->polls)) return true;
    return !c->presence.is_cut && grpc_roster_find(proxy_connections_roster(p), c->last_call.conn_id);
}

void questions_note_call(struct questions *q, struct client *c, const struct grpc_call *call)
{
    if (c->stream || !c->group) return;
    struct last_call *last = &c->last_call;
    last->conn_id = grpc_call_conn_id(call);
    last->remote = *grpc_call_remote(call);
    struct slice language = grpc_call_header(call, "x-mq-language");
    snprintf(last->language, sizeof last->language, "%.*s", SLICE_ARG(language));
    if (!last->is_listed && is_member(q->proxy, c)) questions_changed(q);
}

enum { REPORTED_SUBSCRIPTION_BYTES = 1 << 20 };

/* The subscriptions in one report: each appears once per group, within a total size. */
struct reported {
    struct map seen;
    size_t bytes;
};

static struct slice report_subscription(struct reported *reported, const struct client *c)
{
    struct slice none = {NULL, 0};
    if (!c->subscription) return none;
    struct slice text = c->subscription->text;
    if (reported->bytes + text.n > REPORTED_SUBSCRIPTION_BYTES) return none;
    struct buf key = BUF_EMPTY;
    buf_printf(&key, "%s%s", c->subscription_id, c->group);
    bool repeated = map_put(&reported->seen, buf_slice(&key), reported) != NULL;
    buf_done(&key);
    if (repeated || !utf8_valid(text)) return none;
    reported->bytes += text.n;
    return text;
}

static bool is_holder(const struct proxy *p, const struct client *c) { return handles_oldest_ms(&p->handles, c) >= LONG_HELD_MS; }

static void report_holdings(struct proxy *p, const struct client *c, struct guest_row *row)
{
    if (c->presence.is_frozen) {
        row->stalled_ms = tasks_mono_ms(p->tasks) - c->seen_ms;
        p->questions.told_holders = true; /* So the brokers soon hear of its return. */
        return;
    }
    row->is_idle = poll_is_client_idle(p, c);
    if (!is_holder(p, c) || handles_are_spread(p, c)) return;
    int64_t since_finish_ms = tasks_mono_ms(p->tasks) - c->finished_ms;
    row->held = (int32_t)c->held;
    row->held_ms = handles_oldest_ms(&p->handles, c);
    row->stalled_ms = c->finished_ms && since_finish_ms < row->held_ms ? since_finish_ms : row->held_ms;
    p->questions.told_holders = true;
}

static void list_consumers(struct proxy *p, struct arena *arena, struct guest_list *list)
{
    struct reported reported = {.seen = MAP_EMPTY};
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&p->clients.by_id, &at));) {
        struct client *c = e->value;
        struct guest_row *row = is_member(p, c) ? arena_list_add(arena, (void **)&list->rows.items, &list->rows.count, sizeof *row) : NULL;
        c->last_call.is_listed = row && !c->stream;
        if (!row) continue;
        struct slice language = c->stream ? grpc_call_header(c->stream->call, "x-mq-language") : slice_text(c->last_call.language);
        char address[ADDR_TEXT_MAX];
        addr_format(c->stream ? grpc_call_remote(c->stream->call) : &c->last_call.remote, address);
        *row = (struct guest_row){
            .address = arena_copy(arena, slice_text(address)), .client_id = client_key_id(p, slice_text(c->id)), .group = slice_text(c->group),
            .language = utf8_valid(language) ? language : SLICE(""), .version = RPC_VERSION,
            .simple = c->type == V2_CLIENT_TYPE_SIMPLE_CONSUMER || c->type == V2_CLIENT_TYPE_LITE_SIMPLE_CONSUMER,
            .subscription = report_subscription(&reported, c),
            .subscription_id = c->subscription ? slice_text(c->subscription_id) : SLICE(""),
        };
        report_holdings(p, c, row);
    }
    map_done(&reported.seen);
}

static void on_told(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct broker_peer *b = ctx;
    if (!e && reply->frame->code == RESPONSE_REQUEST_CODE_NOT_SUPPORTED) b->knows_no_guests = true;   /* the original's */
    err_drop(e, "the consumers are registered with the broker again later");
}

static void tell(void *ctx)
{
    struct questions *q = ctx;
    struct proxy *p = q->proxy;
    struct arena arena = ARENA_EMPTY;
    struct guest_list list = {.rows = {NULL, 0}};
    struct buf text = BUF_EMPTY;
    struct map_entry *e;
    arena.limit = SIZE_MAX / 2;
    q->told_holders = false;
    list_consumers(p, &arena, &list);
    bean_encode(&guest_list_bean, &list, JSON_STRICT, &text);
    bool any = list.rows.count || q->told_some;
    q->told_some = list.rows.count;
    for (size_t at = 0; any && (e = map_next(&p->brokers.by_name, &at));) {
        struct broker_peer *b = e->value;
        struct rpc_request r = {.code = REQUEST_PROXY_CONSUMERS, .body = buf_slice(&text), .timeout_ms = TELL_MS, .done = on_told, .ctx = b};
        if (!b->knows_no_guests) broker_request(b, &r);
    }
    buf_done(&text);
    arena_done(&arena);
}

void questions_changed(struct questions *q)
{
    if (!q->proxy->ending && !q->tell.armed) timer_start(q->proxy->tasks, &q->tell, TELL_SOON_MS);
}

static bool have_holdings_changed(const struct questions *q)
{
    const struct proxy *p = q->proxy;
    struct map_entry *e;
    if (p->clients.by_id.count > FREQUENT_CLIENTS_MAX) return false;
    for (size_t at = 0; p->handles.by_key.count && (e = map_next(&p->clients.by_id, &at));)
        if (is_holder(p, e->value)) return true;
    return q->told_holders;
}

void questions_scan(struct questions *q)
{
    if (q->proxy->scans % TELL_AGAIN_SCANS == 0 || have_holdings_changed(q)) questions_changed(q);
}

/* --- questions --- */

static void question_free(struct question *w)
{
    map_remove(&w->all->open, slice_text(w->nonce));
    timer_stop(w->all->proxy->tasks, &w->late);
    free(w->client_id);
    free(w);
}

static void on_late(void *ctx)
{
    struct question *w = ctx;
    call_fail(w->call, err_new(ERR_TIMEOUT, "client %s did not respond within %d ms", w->client_id,
                               ANSWER_MS));
    question_free(w);
}

static struct question *keep(struct broker_peer *from, struct call *call, const struct client *c, bool verifies)
{
    struct questions *all = &from->proxy->questions;
    struct question *w = must_zero(sizeof *w);
    w->all = all;
    w->call = call;
    w->verifies = verifies;
    w->client_id = must_strdup(c->id);
    snprintf(w->nonce, sizeof w->nonce, "%llx-%llx", (unsigned long long)random_u64(&all->proxy->random), (unsigned long long)++all->count);
    timer_init(&w->late, on_late, w);
    timer_start(all->proxy->tasks, &w->late, ANSWER_MS);
    map_put(&all->open, slice_text(w->nonce), w);
    return w;
}

/* NULL: it is not here, and the broker was told so. */
static struct client *find_client(struct broker_peer *from, struct call *call, struct slice group, struct slice client_id, bool needs_stream)
{
    struct client *c = client_key_find_consumer(from->proxy, group, client_id);
    if (c && is_member(from->proxy, c)) {
        if (c->stream || !needs_stream) return c;
        call_fail(call, err_new(ERR_REFUSED, "the consumer %.*s cannot be asked: it has opened no Telemetry stream to the proxy that it uses now",
                                SLICE_ARG(client_id)));
        return NULL;
    }
    call_fail(call, err_new(ERR_NOT_ONLINE, "the consumer %.*s of the group %.*s is not connected to this proxy", SLICE_ARG(client_id), SLICE_ARG(group)));
    return NULL;
}

static void answer_running(struct call *call, struct running_info info)
{
    struct buf text = BUF_EMPTY;
    bean_encode(&running_info_bean, &info, JSON_STRICT, &text);
    call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(&text));
    buf_done(&text);
}

/* gRPC clients tell of nothing but their threads. */
void questions_ask_stack(struct broker_peer *from, struct call *call)
{
    struct running_info_header h;
    err_t e = header_decode(&running_info_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct client *c = find_client(from, call, h.consumer_group, h.client_id, h.jstack_enable);
    if (!c) return;
    if (!h.jstack_enable) {
        answer_running(call, (struct running_info){.is_idle = poll_is_client_idle(from->proxy, c)});
        return;
    }
    struct v2_print_thread_stack_trace_command print = {slice_text(keep(from, call, c, false)->nonce)};
    struct v2_telemetry_command command = {
        .command_case = V2_TELEMETRY_COMMAND_PRINT_THREAD_STACK_TRACE_COMMAND, .print_thread_stack_trace_command = &print,
    };
    telemetry_send(from->proxy, c, &command);
}

static bool send_message(struct broker_peer *from, struct client *c, struct call *call, const struct message *m)
{
    struct arena arena = ARENA_EMPTY;
    struct popped place = {.topic = m->topic, .reconsume_times = m->reconsume_times};
    struct v2_message *message = message_out(&arena, m, &place, now_ms(from->proxy));
    if (message) {
        struct v2_verify_message_command verify = {slice_text(keep(from, call, c, true)->nonce), message};
        struct v2_telemetry_command command = {.command_case = V2_TELEMETRY_COMMAND_VERIFY_MESSAGE_COMMAND, .verify_message_command = &verify};
        telemetry_send(from->proxy, c, &command);
    }
    arena_done(&arena);
    return message;
}

void questions_ask_verify(struct broker_peer *from, struct call *call)
{
    struct consume_directly_header h;
    struct message m;
    err_t e = header_decode(&consume_directly_kind, call->frame, &h);
    if (!e && (record_read(call->body, &m) != RECORD_WHOLE || !utf8_valid(m.topic)))
        e = err_new(ERR_BODY, "the CONSUME_MESSAGE_DIRECTLY request contains no valid message");
    if (e) {
        call_fail(call, e);
        return;
    }
    struct client *c = find_client(from, call, h.consumer_group, h.client_id, true);
    if (!c) return;
    if (!access_may_see(from->proxy, &c->principal, m.topic, ACTION_SUB, h.consumer_group))
        call_fail(call, err_new(ERR_NO_PERMISSION, "the user of consumer %.*s has no permission to read the message's topic",
                                SLICE_ARG(h.client_id)));
    else if (!send_message(from, c, call, &m)) call_fail(call, err_new(ERR_OUT_OF_MEMORY, NULL));
}

/* --- answers --- */

static void answer_stack(struct question *w, const struct v2_status *status, struct slice stack)
{
    if (status && status->code == V2_CODE_OK) answer_running(w->call, (struct running_info){stack});
    else if (status && status->code == V2_CODE_VERIFY_FIFO_MESSAGE_UNSUPPORTED) call_fail(w->call, err_new(ERR_NO_PERMISSION, "forbidden to verify message"));
    else call_fail(w->call, err_new(ERR_REFUSED, "verify message failed"));
}

static void answer_verified(struct question *w, const struct v2_status *status)
{
    struct consume_result result = {.auto_commit = true, .outcome = -1, .remark = SLICE("from gRPC client")};
    struct buf text = BUF_EMPTY;
    switch (status ? status->code : 0) {
    case V2_CODE_OK: result.outcome = CONSUMED; break;
    case V2_CODE_FAILED_TO_CONSUME_MESSAGE: result.outcome = CONSUME_LATER; break;
    case V2_CODE_MESSAGE_CORRUPTED: result.outcome = CONSUME_NULL; break;
    default: break;
    }
    bean_encode(&consume_result_bean, &result, JSON_STRICT, &text);
    call_reply(w->call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(&text));
    buf_done(&text);
}

/* Only the one who was asked answers. */
void questions_answer(struct questions *q, const struct client *c, const struct v2_telemetry_command *command)
{
    const struct v2_thread_stack_trace *stack = command->command_case == V2_TELEMETRY_COMMAND_THREAD_STACK_TRACE ? command->thread_stack_trace : NULL;
    const struct v2_verify_message_result *result =
        command->command_case == V2_TELEMETRY_COMMAND_VERIFY_MESSAGE_RESULT ? command->verify_message_result : NULL;
    struct question *w = stack || result ? map_get(&q->open, stack ? stack->nonce : result->nonce) : NULL;
    if (!w || !c || strcmp(w->client_id, c->id) || w->verifies != (result != NULL)) return;
    if (stack) answer_stack(w, command->status, stack->thread_stack_trace);
    else answer_verified(w, command->status);
    question_free(w);
}

/* --- life --- */

void questions_init(struct questions *q, struct proxy *p)
{
    *q = (struct questions){.proxy = p, .open = MAP_EMPTY};
    timer_init(&q->tell, tell, q);
}

void questions_done(struct questions *q)
{
    struct map_entry *e;
    timer_stop(q->proxy->tasks, &q->tell);
    for (size_t at = 0; (e = map_next(&q->open, &at));) {
        struct question *w = e->value;
        call_drop(w->call);
        question_free(w);
    }
    map_done(&q->open);
}
