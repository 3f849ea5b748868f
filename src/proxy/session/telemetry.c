/* Telemetry: a stream on which a client tells its settings, and hears what it shall do. Facts: docs/internals/protocol/grpc.md 5 */
#include "proxy/access/client_key.h"
#include "base/memory_budget.h"
#include "proxy/access/review.h"
#include "proxy/checks.h"
#include "proxy/consume/expression.h"
#include "proxy/consume/group_start.h"
#include "proxy/consume/lite_subscription.h"
#include "proxy/session/settings.h"
#include "proxy/consume/subscription.h"
#include "proxy/status.h"

#include "base/log.h"
#include "proxy/session/connections.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* --- the stream --- */

static void refuse_access(struct proxy *p, struct stream_of_client *s, err_t e);

void telemetry_begin(struct proxy *p, struct grpc_call *call)
{
    if (p->leaving) {
        grpc_finish(call, GRPC_OK, (struct slice){NULL, 0});
        return;
    }
    struct stream_of_client *s = must_zero(sizeof *s);
    s->data = CALL_STREAM;
    s->call = call;
    s->proxy = p;
    list_add(&p->clients.streams, &s->node);
    grpc_call_set_data(call, s);
    err_t e = access_authenticate(p, call, &telemetry_row, &s->principal);
    if (!e) proxy_connections_note_call(p, call, &s->principal);
    if (e) refuse_access(p, s, e);
}

static void stream_free(struct stream_of_client *s)
{
    if (s->client && s->client->stream == s) s->client->stream = NULL;
    list_remove(&s->node);
    free(s);
}

static void note_refusal(const struct stream_of_client *s, int32_t code, struct slice text)
{
    struct request r = {.proxy = s->proxy, .rpc = &telemetry_row, .in = s->command, .principal = s->principal};
    proxy_note_refusal(&r, s->call, code, text);
}

static void end(struct stream_of_client *s, enum grpc_status status, const char *fmt, ...) PRINTF_LIKE(3, 4);
static void end(struct stream_of_client *s, enum grpc_status status, const char *fmt, ...)
{
    char text[512];
    va_list args;
    va_start(args, fmt);
    int n = vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    struct grpc_call *call = s->call;
    if (status != GRPC_OK) note_refusal(s, (int32_t)status, slice_text(text));
    stream_free(s);
    grpc_finish(call, status, slice_of(text, (size_t)n < sizeof text ? (size_t)n : sizeof text - 1));
}

void telemetry_half_closed(struct proxy *p, struct grpc_call *call)
{
    (void)p;
    stream_free(grpc_call_data(call));
    grpc_finish(call, GRPC_OK, (struct slice){NULL, 0});
}

void telemetry_gone(struct proxy *p, struct grpc_call *call)
{
    struct stream_of_client *s = grpc_call_data(call);
    (void)p;
    client_note_cut(s->client);
    stream_free(s);
}

static void send(struct proxy *p, struct stream_of_client *s, const struct v2_telemetry_command *command)
{
    pb_out_clear(&p->out);
    pb_encode(&v2_telemetry_command_pb, command, &p->out);
    grpc_send_copy(s->call, pb_out_slice(&p->out));
}

void telemetry_send(struct proxy *p, struct client *c, const struct v2_telemetry_command *command)
{
    if (c->stream) send(p, c->stream, command);
}

void telemetry_refuse(struct proxy *p, struct stream_of_client *s, int32_t code, struct slice text)
{
    struct v2_status status = {code, utf8_valid(text) ? text : code_name(code)};
    struct v2_telemetry_command command = {.status = &status};
    note_refusal(s, code, status.message);
    send(p, s, &command);
    end(s, GRPC_OK, "%s", "");
}

/* Takes e. */
static void refuse_access(struct proxy *p, struct stream_of_client *s, err_t e)
{
    telemetry_refuse(p, s, access_status_code(e), slice_text(err_text(e)));
    err_free(e);
}

/* --- streams of clients that have gone --- */

static bool is_of_java(struct grpc_call *call) { return slice_eq(grpc_call_header(call, "x-mq-language"), SLICE("JAVA")); }

void telemetry_dismiss(struct client *c)
{
    if (c->stream && is_of_java(c->stream->call)) end(c->stream, GRPC_OK, "%s", "");
}

void telemetry_goodbye(struct request *r)
{
    if (is_of_java(r->call)) clients_note_goodbye(&r->proxy->clients, r->client_id);
    if (r->client) telemetry_dismiss(r->client);
}

/* --- settings --- */

/* A telling of settings under way: the group is looked up before it is answered. */
struct telling {
    struct v2_settings *settings;
    struct timer retry;
    int lookups;
};

/* False: the stream was ended. */
static bool check_producer(struct stream_of_client *s, const struct v2_publishing *publishing)
{
    for (size_t i = 0; i < publishing->topics.count; i++) {
        err_t e = topic_check(publishing->topics.items[i].name);
        if (!e) continue;
        end(s, GRPC_INVALID_ARGUMENT, "process client telemetryCommand failed. %s", err_text(e));
        err_free(e);
        return false;
    }
    return true;
}

static bool check_consumer(struct stream_of_client *s, const struct v2_settings *settings)
{
    err_t e = group_check(resource_name(settings->subscription->group));
    /* A simple consumer gets the error from its first receive, but a push consumer would hide it. */
    if (!e && settings->client_type == V2_CLIENT_TYPE_PUSH_CONSUMER) e = expression_check_any(settings->subscription);
    if (e) {
        end(s, GRPC_INVALID_ARGUMENT, "process client telemetryCommand failed. %s", err_text(e));
        err_free(e);
        return false;
    }
    if (client_type_is_consumer(settings->client_type)) return true;
    end(s, GRPC_INTERNAL, "process client telemetryCommand failed. Client type is not consumer, type: %s", client_type_name(settings->client_type));
    return false;
}

static bool check_settings(struct stream_of_client *s, const struct v2_settings *settings)
{
    err_t e = s->client ? NULL : memory_check_tables(MEMORY_FULL, "a new gRPC client is refused");
    if (e) {
        end(s, GRPC_RESOURCE_EXHAUSTED, "%s", err_text(e));
        err_free(e);
        return false;
    }
    switch (settings->pub_sub_case) {
    case V2_SETTINGS_PUBLISHING: return check_producer(s, settings->publishing);
    case V2_SETTINGS_SUBSCRIPTION: return check_consumer(s, settings);
    default: end(s, GRPC_INVALID_ARGUMENT, "there is no publishing or subscription data in settings"); return false;
    }
}

static struct slice first_topic(const struct v2_subscription *s)
{
    return s->subscriptions.count ? resource_name(s->subscriptions.items[0].topic) : (struct slice){NULL, 0};
}

static size_t estimate_settings(const struct v2_settings *settings)
{
    size_t bytes = 0;
    if (settings->pub_sub_case == V2_SETTINGS_PUBLISHING) {
        for (size_t i = 0; i < settings->publishing->topics.count; i++)
            bytes += client_topic_bytes(settings->publishing->topics.items[i].name, SLICE(""));
        return bytes;
    }
    for (size_t i = 0; i < settings->subscription->subscriptions.count; i++) {
        const struct v2_subscription_entry *entry = &settings->subscription->subscriptions.items[i];
        bytes += client_topic_bytes(resource_name(entry->topic), entry->expression ? entry->expression->expression : SLICE("*"));
    }
    return bytes;
}

/* NULL: the stream was ended. */
static struct client *admit_client(struct request *r, struct stream_of_client *s, const struct v2_settings *settings)
{
    struct client *c = clients_put(&r->proxy->clients, r->client_id, &s->principal, estimate_settings(settings));
    if (c) return c;
    err_t e = memory_refuse(MEMORY_TABLES, "gRPC settings beyond their user's share are refused");
    end(s, GRPC_RESOURCE_EXHAUSTED, "%s", err_text(e));
    err_free(e);
    return NULL;
}

/* The client is known from now on, and this is its stream. */
static void keep(struct proxy *p, struct stream_of_client *s, struct client *c, const struct v2_settings *settings)
{
    int64_t timeout_ms;
    if (c->stream && c->stream != s) c->stream->client = NULL;
    if (s->client && s->client != c) s->client->stream = NULL;
    c->stream = s;
    s->client = c;
    c->type = settings->client_type;
    c->request_timeout_ms = duration_ms(settings->request_timeout, &timeout_ms) ? timeout_ms : 0;
    c->attempts = settings->backoff_policy ? settings->backoff_policy->max_attempts : 0;
    c->fifo = c->untold = false;
    if (settings->pub_sub_case == V2_SETTINGS_PUBLISHING) {
        for (size_t i = 0; i < settings->publishing->topics.count; i++) {
            struct slice topic = settings->publishing->topics.items[i].name;
            client_produces(&p->clients, c, topic);
            transactions_watch(&p->transactions, topic);
        }
    } else {
        c->group = must_dup(resource_name(settings->subscription->group));
        c->fifo = settings->subscription->fifo;
        subscription_from_settings(c, settings->subscription);
        questions_changed(&p->questions);
        struct slice parent = first_topic(settings->subscription);
        if (client_type_is_lite(settings->client_type) && parent.n) c->lite_parent = must_dup(parent);
    }
}

/* A lite group is for lite consumers, and they are for it. False: the client is not known any more. */
static bool may_consume(struct request *r, struct client *c, const struct v2_settings *settings)
{
    int32_t code;
    const struct v2_subscription *s = settings->subscription;
    struct slice misuse = lite_misuse(r, settings->client_type, resource_name(s->group), first_topic(s), &code);
    if (!misuse.p) return true;
    if (c->stream) c->stream->command = r->in;
    if (c->stream) end(c->stream, GRPC_INVALID_ARGUMENT, "process client telemetryCommand failed. %.*s", SLICE_ARG(misuse));
    clients_remove(&r->proxy->clients, c);
    return false;
}

/* The client may have gone meanwhile, or told other settings: whoever listens under its id gets the answer. */
static void answer(struct request *r)
{
    struct telling *t = r->state;
    struct client *c = clients_find(&r->proxy->clients, r->client_id);
    if (c && c->stream) {
        struct v2_telemetry_command command = {.command_case = V2_TELEMETRY_COMMAND_SETTINGS};
        command.status = status_ok(r);
        command.settings = settings_merged(r, t->settings, r->wanted.group);
        send(r->proxy, c->stream, &command);
    }
    request_free(r);
}

static void with_group(struct request *r);

/* A retry also asks for a route, in case the proxy knows no broker yet. */
static void look_up_group(void *ctx)
{
    struct request *r = ctx;
    struct telling *t = r->state;
    const struct v2_subscription *s = t->settings->subscription;
    r->gone = NULL;
    request_want(r, WANT_GROUP | (t->lookups++ ? WANT_ROUTE : 0), first_topic(s), resource_name(s->group), with_group);
}

static void cancel_lookup(struct request *r)
{
    timer_stop(r->proxy->tasks, &((struct telling *)r->state)->retry);
    request_free(r);
}

/* With default settings, a push consumer of a FIFO group would ignore the order for as long as it
 * runs. So it waits for a broker; if its stream ends, it sends its settings again. */
static void await_broker(struct request *r, struct client *c)
{
    enum { RETRY_MS = 500, LOOKUPS_MAX = 60 };
    struct telling *t = r->state;
    if (c && c->stream && t->lookups == LOOKUPS_MAX) end(c->stream, GRPC_OK, "%s", "");
    if (!c || !c->stream || r->proxy->leaving || r->proxy->ending) {
        request_free(r);
        return;
    }
    r->gone = cancel_lookup;
    timer_init(&t->retry, look_up_group, r);
    timer_start(r->proxy->tasks, &t->retry, RETRY_MS);
}

/* A consumer has started once its settings are answered, so its start offsets are fixed first. */
static void with_group(struct request *r)
{
    const struct v2_settings *settings = ((struct telling *)r->state)->settings;
    struct client *c = clients_find(&r->proxy->clients, r->client_id);
    bool needs_group = settings->client_type != V2_CLIENT_TYPE_SIMPLE_CONSUMER && first_topic(settings->subscription).n;
    if (needs_group && r->wanted.is_group_unanswered) await_broker(r, c);
    else if (c && !may_consume(r, c, settings)) request_free(r);
    else if (client_type_is_lite(settings->client_type)) answer(r);
    else group_start_register(r, settings->subscription, answer);
}

static void take_settings(struct request *r, struct stream_of_client *s, const struct v2_settings *settings)
{
    struct telling *t = request_take(r, sizeof *t);
    s->command = r->in;
    struct client *c = check_settings(s, settings) ? admit_client(r, s, settings) : NULL;
    if (!c) {
        request_free(r);
        return;
    }
    s->command = NULL;
    keep(r->proxy, s, c, settings);
    t->settings = request_take(r, sizeof *t->settings);
    *t->settings = *settings;
    r->state = t;
    if (settings->pub_sub_case == V2_SETTINGS_PUBLISHING) answer(r);
    else look_up_group(r);
}

/* --- what comes in --- */

static void take_command(struct request *r, struct stream_of_client *s)
{
    const struct v2_telemetry_command *command = r->in;
    err_t e = access_authorize(r);
    if (!e && command->command_case == V2_TELEMETRY_COMMAND_SETTINGS) {
        take_settings(r, s, command->settings);
        return;
    }
    if (e) s->command = command;
    if (e) refuse_access(r->proxy, s, e);
    else questions_answer(&r->proxy->questions, s->client, command);
    request_free(r);
}

void telemetry_message(struct proxy *p, struct grpc_call *call, struct slice bytes)
{
    struct stream_of_client *s = grpc_call_data(call);
    struct slice id = grpc_call_header(call, "x-mq-client-id");
    if (is_blank(id)) {
        telemetry_refuse(p, s, V2_CODE_CLIENT_ID_REQUIRED, SLICE("client id cannot be empty"));
        return;
    }
    if (review_stream(p, s)) return;
    struct request *r = request_new(p, NULL, &telemetry_row, id);
    client_key_bind(r, &s->principal);
    client_note_call(r->client);
    if (clients_said_goodbye(&p->clients, r->client_id)) {
        request_free(r);
        end(s, GRPC_OK, "%s", "");
        return;
    }
    struct v2_telemetry_command *command = request_take(r, sizeof *command);
    err_t e = request_keep(r, bytes, &v2_telemetry_command_pb, command);
    if (e) {
        log_debug("telemetry.broken client=\"%.*s\" why=\"%s\"", SLICE_ARG(id), err_text(e));
        err_free(e);
        request_free(r);
        end(s, GRPC_UNKNOWN, "Application error processing RPC");
    } else {
        r->in = command;
        take_command(r, s);
    }
}

void telemetry_leave(struct proxy *p)
{
    struct v2_reconnect_endpoints_command reconnect = {.nonce = SLICE("0")};
    struct v2_telemetry_command command = {
        .command_case = V2_TELEMETRY_COMMAND_RECONNECT_ENDPOINTS_COMMAND, .reconnect_endpoints_command = &reconnect,
    };
    LIST_EACH(&p->clients.streams, node) {
        struct stream_of_client *s = LIST_OWNER(node, struct stream_of_client, node);
        send(p, s, &command);
        end(s, GRPC_OK, "%s", "");   /* the Node.js SDK has stopped listening for errors by now: one would end its process */
    }
}
