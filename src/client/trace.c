#include "client/trace.h"

#include "client/options.h"
#include "client/producer/prepare.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "meta/names.h"

#include <stdlib.h>

enum { FLUSH_MS = 500, FLUSH_BYTES = 128000, FLUSH_KEY_BYTES = 16000, KEY_BYTES_MAX = 30000 };
/* Ordinals of the original's MessageType and ConsumeReturnType. */
enum { TYPE_NORMAL = 0, TYPE_HALF = 1, TYPE_COMMIT = 2, TYPE_DELAY = 3 };
enum { RETURN_SUCCESS = 0, RETURN_TIME_OUT = 1, RETURN_FAILED = 4 };

struct trace {
    struct sky_producer producer; /* of trace messages; not among the client's members */
    struct buf body, keys;
    struct map known_keys;
    int64_t records, dropped;
    size_t pending;
    struct timer flush;
};

struct sky_error *sky_client_options_set_trace(struct sky_client_options *o, const char *topic)
{
    err_t e = topic ? topic_name_check(slice_text(topic)) : NULL;
    if (!e) option_text(topic, &o->trace_topic);
    return sky_error_from(e);
}

/* --- sending records --- */

static void on_flushed(struct sending *s)
{
    struct trace *t = LIST_OWNER(s->producer, struct trace, producer);
    t->pending--;
    if (s->error) {
        t->dropped += (intptr_t)s->user;
        log_warn("trace.lost why=\"%s\"", sky_error_text(s->error));
    }
    client_settle(t->producer.member.client);
}

/* NULL: the records are dropped. */
static struct sending *prepare(struct trace *t)
{
    struct sending *s = NULL;
    if (t->pending == TRACE_PENDING_MAX) return NULL;
    struct sky_message *m = sky_message_new(t->producer.member.client->options.trace_topic, t->body.p, t->body.n);
    buf_put_u8(&t->keys, 0);
    message_put(m, SLICE("KEYS"), (const char *)t->keys.p);
    sky_error_free(sending_of(&t->producer, m, NULL, &s));
    sky_message_free(m);
    return s;
}

static void flush(void *ctx)
{
    struct trace *t = ctx;
    int64_t records = t->records;
    if (!records) return;
    struct sending *s = prepare(t);
    t->records = 0;
    buf_clear(&t->body);
    buf_clear(&t->keys);
    map_done(&t->known_keys);
    if (!s) {
        t->dropped += records;
        client_settle(t->producer.member.client);
        return;
    }
    t->pending++;
    s->user = (void *)(intptr_t)records;
    s->ended = on_flushed;
    sending_begin(&s->mail);
}

struct trace *trace_new(struct sky_client *c)
{
    struct trace *t = must_zero(sizeof *t);
    t->producer.member.client = c;
    monitor_init(&t->producer.pending);
    t->producer.options = producer_options_default();
    t->producer.options.group = (char *)"_INNER_TRACE_PRODUCER";
    t->producer.options.compress_from_bytes = 0; /* it would be done on the loop */
    timer_init(&t->flush, flush, t);
    return t;
}

bool trace_drain(struct trace *t)
{
    if (!t) return true;
    if (t->records) timer_start(t->producer.member.client->tasks, &t->flush, 0);
    return !t->records && !t->pending;
}

void trace_free(struct trace *t)
{
    if (!t) return;
    timer_stop(t->producer.member.client->tasks, &t->flush);
    monitor_done(&t->producer.pending);
    buf_done(&t->body);
    buf_done(&t->keys);
    map_done(&t->known_keys);
    free(t);
}

int64_t trace_dropped(const struct trace *t) { return t ? t->dropped : 0; }

/* --- writing records --- */

static void put_slice(struct trace *t, struct slice text)
{
    buf_put_u8(&t->body, 1);
    buf_put_slice(&t->body, text.n ? text : SLICE("null"));
}

static void put_text(struct trace *t, const char *text) { put_slice(t, slice_text(text)); }
static void put_bool(struct trace *t, bool value) { put_text(t, value ? "true" : "false"); }

static void put_number(struct trace *t, int64_t value)
{
    buf_put_u8(&t->body, 1);
    buf_put_i64_text(&t->body, value);
}

static void begin_record(struct trace *t, const char *kind, int64_t time_ms, struct slice region, const char *group)
{
    buf_put_text(&t->body, kind);
    put_number(t, time_ms);
    put_slice(t, region.n ? region : SLICE("DefaultRegion"));
    put_text(t, group);
}

static void add_key(struct trace *t, struct slice key)
{
    if (!key.n || t->keys.n + key.n > KEY_BYTES_MAX || map_put(&t->known_keys, key, t)) return;
    if (t->keys.n) buf_put_u8(&t->keys, ' ');
    buf_put_slice(&t->keys, key);
}

static void end_record(struct trace *t, struct slice id, struct slice keys)
{
    buf_put_u8(&t->body, 2);
    add_key(t, id);
    for (struct slice key; slice_split(&keys, ' ', &key);) add_key(t, key);
    if (!t->records++) timer_start(t->producer.member.client->tasks, &t->flush, FLUSH_MS);
    if (t->body.n >= FLUSH_BYTES || t->keys.n >= FLUSH_KEY_BYTES) flush(t);
}

/* --- producers --- */

static void put_pub(struct trace *t, const struct sending *s, const struct frame *response, const struct message *m,
                    struct slice offset_id)
{
    struct sky_client *c = t->producer.member.client;
    struct slice id = properties_get(m->properties, SLICE("UNIQ_KEY")), keys = properties_get(m->properties, SLICE("KEYS"));
    int64_t cost_ms = tasks_mono_ms(c->tasks) - s->begun_ms;
    begin_record(t, "Pub", tasks_wall_ms(c->tasks) - cost_ms, frame_get(response, SLICE("MSG_REGION")),
                 s->producer->options.group);
    put_text(t, s->topic_name);
    put_slice(t, id);
    put_slice(t, properties_get(m->properties, SLICE("TAGS")));
    put_slice(t, keys);
    put_slice(t, routes_address(c, slice_text(s->broker), 0));
    put_number(t, (int64_t)m->body.n);
    put_number(t, cost_ms);
    put_number(t, s->half ? TYPE_HALF : s->delayed ? TYPE_DELAY : TYPE_NORMAL);
    put_slice(t, offset_id);
    put_bool(t, response->code == RESPONSE_SUCCESS);
    end_record(t, id, keys);
}

void trace_sent(struct trace *t, const struct sending *s, const struct frame *response)
{
    if (!t || !strcmp(s->topic_name, t->producer.member.client->options.trace_topic)) return;
    if (slice_eq(frame_get(response, SLICE("TRACE_ON")), SLICE("false"))) return;
    struct slice rest = buf_slice(&s->body), offset_ids = frame_get(response, SLICE("msgId")), offset_id = offset_ids;
    struct message m;
    while (sending_next_message(s, &rest, &m)) {
        slice_split(&offset_ids, ',', &offset_id);
        put_pub(t, s, response, &m, offset_id);
    }
}

void trace_transaction(const struct member *m, const struct half_place *half, struct slice broker_address,
                       enum sky_transaction outcome, bool from_check)
{
    struct trace *t = m->client->trace;
    if (!t) return;
    struct slice properties = slice_text(half->properties), keys = properties_get(properties, SLICE("KEYS"));
    begin_record(t, "EndTransaction", tasks_wall_ms(m->client->tasks), properties_get(properties, SLICE("MSG_REGION")), m->group);
    put_text(t, half->topic);
    put_text(t, half->message_id);
    put_slice(t, properties_get(properties, SLICE("TAGS")));
    put_slice(t, keys);
    put_slice(t, broker_address);
    put_number(t, TYPE_COMMIT);
    put_text(t, half->transaction_id);
    put_text(t, outcome == SKY_TRANSACTION_COMMIT     ? "COMMIT_MESSAGE"
                : outcome == SKY_TRANSACTION_ROLLBACK ? "ROLLBACK_MESSAGE"
                                                      : "UNKNOW");
    put_bool(t, from_check);
    end_record(t, slice_text(half->message_id), keys);
}

/* --- consumers: two letters from the callback's thread, so that a callback that hangs shows in the trace --- */

struct traced {
    char *id, *keys, *region;
    int32_t reconsume_times;
};

struct consume_trace {
    struct mail before, after;
    struct sky_client *client;
    char *group;
    char request_id[MESSAGE_ID_TEXT];
    int64_t begun_ms, timeout_ms;
    bool succeeded;
    size_t count;
    struct traced messages[];
};

static void put_before(struct mail *mail)
{
    struct consume_trace *x = LIST_OWNER(mail, struct consume_trace, before);
    struct trace *t = x->client->trace;
    x->begun_ms = tasks_mono_ms(x->client->tasks);
    client_message_id(x->client, x->request_id);
    for (const struct traced *m = x->messages; m < x->messages + x->count; m++) {
        begin_record(t, "SubBefore", tasks_wall_ms(x->client->tasks), slice_text(m->region), x->group);
        put_text(t, x->request_id);
        put_text(t, m->id);
        put_number(t, m->reconsume_times);
        put_text(t, m->keys);
        end_record(t, slice_text(m->id), slice_text(m->keys));
    }
}

static void put_after(struct mail *mail)
{
    struct consume_trace *x = LIST_OWNER(mail, struct consume_trace, after);
    struct trace *t = x->client->trace;
    int64_t cost_ms = tasks_mono_ms(x->client->tasks) - x->begun_ms;
    for (const struct traced *m = x->messages; m < x->messages + x->count; m++) {
        buf_put_text(&t->body, "SubAfter");
        put_text(t, x->request_id);
        put_text(t, m->id);
        put_number(t, cost_ms / (int64_t)x->count);
        put_bool(t, x->succeeded);
        put_text(t, m->keys);
        put_number(t, cost_ms >= x->timeout_ms ? RETURN_TIME_OUT : x->succeeded ? RETURN_SUCCESS : RETURN_FAILED);
        put_number(t, tasks_wall_ms(x->client->tasks));
        put_text(t, x->group);
        end_record(t, slice_text(m->id), slice_text(m->keys));
        free(m->id);
        free(m->keys);
        free(m->region);
    }
    free(x->group);
    free(x);
}

static char *copy_property(const struct sky_message *m, const char *name)
{
    const char *value = sky_message_property(m, name);
    return value ? must_strdup(value) : NULL;
}

/* Tracing the consumption of trace messages would never end. */
static bool is_traced(const struct sky_client *c, const struct sky_message *m)
{
    return !slice_eq(slice_text(sky_message_property(m, "TRACE_ON")), SLICE("false")) &&
           strcmp(sky_message_topic(m), c->options.trace_topic);
}

struct consume_trace *trace_consume_begin(const struct member *m, const struct sky_message *const *messages, size_t count,
                                          int64_t timeout_ms)
{
    if (!m->client->trace) return NULL;
    struct consume_trace *x = must_alloc(sizeof *x + count * sizeof *x->messages);
    *x = (struct consume_trace){.before.deliver = put_before,
                                .after.deliver = put_after,
                                .client = m->client,
                                .group = must_strdup(m->group),
                                .timeout_ms = timeout_ms};
    for (size_t i = 0; i < count; i++) {
        const struct sky_message *one = messages[i];
        if (!is_traced(m->client, one)) continue;
        x->messages[x->count++] = (struct traced){must_strdup(sky_message_id(one)), copy_property(one, "KEYS"),
                                                  copy_property(one, "MSG_REGION"), sky_message_reconsume_times(one)};
    }
    tasks_post(m->client->tasks, &x->before);
    return x;
}

void trace_consume_end(struct consume_trace *x, enum sky_consumed result)
{
    if (!x) return;
    x->succeeded = result == SKY_CONSUMED;
    tasks_post(x->client->tasks, &x->after);
}
