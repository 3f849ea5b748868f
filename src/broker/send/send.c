#include "broker/admission/admission.h"
#include "broker/dedup/dedup.h"
#include "broker/disk/catch_up.h"
#include "broker/handlers.h"
#include "broker/intake/awaited_replies.h"
#include "broker/intake/dead_letter.h"
#include "broker/intake/dedup_mark.h"
#include "broker/intake/delay.h"
#include "broker/intake/half.h"
#include "broker/intake/intake.h"
#include "broker/intake/intake_state.h"
#include "broker/intake/traffic.h"
#include "broker/mqtt/producers.h"
#include "broker/quota/queue_shares.h"
#include "broker/resize/layout/layout.h"
#include "broker/write_gate.h"

#include "base/log.h"
#include "codec/bytes/java_hash.h"
#include "codec/handle/message_id.h"
#include "codec/route_layout.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "meta/names.h"

#include <stdlib.h>

enum { UNIQUE_KEY_MAX = 64, BATCH_MESSAGES_USUAL = 64 };

/* A message that waits to be as durable as asked. */
struct pending_send {
    struct broker *broker;
    struct call *call;
    int64_t begun_ms;                   /* mono_ms */
    int64_t begun_us;                   /* set only if it has a weight */
    int64_t reply_at_ms;                /* A quota delays the reply until then; 0 if none does. */
    uint32_t weight;                    /* see latency_begin() */
    int32_t queue_id;
    struct appended appended;
    struct buf batch_ids;               /* of a batch: all ids, with commas; else empty */
    struct buf recall_handle;           /* of a message that waits for a time; else empty */
    bool one_record;                    /* a batch that has one id */
    bool is_deduplicated;               /* Its topic has dedup.window. */
    struct dedup_receipt *receipt;      /* NULL unless it has duplicates, or is a deduplicated half message */
    size_t unique_key_bytes;
    uint8_t unique_key[UNIQUE_KEY_MAX];
};

static void send_failed(struct broker *b, struct call *call, err_t e)
{
    metric_add(&b->metrics, METRIC_SENDS_REFUSED, 1);
    log_debug("send.failed conn=%llu error=%s text=\"%s\"", (unsigned long long)rpc_conn_id(call->conn), err_name(err_code(e)), err_text(e));
    call_reply_more(call, err_response(e), err_text(e), NULL, NULL, intake_trace_fields, b, (struct slice){NULL, 0});
    err_free(e);
}

HOT_PATH static void put_more_fields(void *ctx, struct frame_writer *w)
{
    const struct pending_send *p = ctx;
    if (rarely(p->receipt)) dedup_put_places(p->receipt, w);
    intake_trace_fields(p->broker, w);
}

HOT_PATH static void send_reply(struct pending_send *p, int32_t code, const char *remark)
{
    char id[MESSAGE_ID_TEXT];
    struct slice ids = buf_slice(&p->batch_ids);
    if (!ids.n) ids = slice_of(id, offset_id_format(&p->broker->advertised, p->appended.log_offset, id));
    struct slice unique_key = p->unique_key_bytes ? slice_of(p->unique_key, p->unique_key_bytes) : (struct slice){NULL, 0};
    struct send_reply_header reply = {
        .msg_id = ids, .queue_id = p->queue_id, .queue_offset = p->appended.queue_offset, .transaction_id = unique_key,
        .batch_uniq_id = p->one_record ? unique_key : (struct slice){NULL, 0}, .recall_handle = buf_slice(&p->recall_handle),
    };
    if (rarely(p->is_deduplicated)) dedup_complete_reply(p->receipt, &reply);
    call_reply_more(p->call, code, remark, &send_reply_kind, &reply, put_more_fields, p, (struct slice){NULL, 0});
}

static void pending_free(struct pending_send *p)
{
    if (!p) return;
    buf_done(&p->batch_ids);
    buf_done(&p->recall_handle);
    if (rarely(p->receipt)) dedup_receipt_free(p->receipt);
    free(p);
}

static int64_t read_clock_us(const struct broker *b)
{
    return b->options.mono_us ? b->options.mono_us() : tasks_mono_ms(b->tasks) * 1000;
}

static void reply_late(void *ctx, enum wake_reason reason)
{
    (void)reason;
    send_reply(ctx, RESPONSE_SUCCESS, NULL);
    pending_free(ctx);
}

RARE_PATH static bool delay_reply(struct pending_send *p)
{
    size_t bytes = sizeof *p + p->batch_ids.cap + p->recall_handle.cap + dedup_receipt_bytes(p->receipt);
    struct quota_resume resume = {reply_late, p, bytes, p->reply_at_ms};
    return quota_delay(p->broker, p->call, &resume);
}

/* Runs the last stage of the admission. Returns false after a refusal. *out_error is then NULL if the call is no longer the caller's. */
static bool admit_message(struct admission *a, struct quota_demand *quota, err_t *out_error)
{
    a->quota = quota;
    err_t e = admission_check_message(a);
    a->quota = NULL;
    if (usually(!e)) return true;
    if (quota->is_over_rate) quota_refuse_send(a->broker, a->call, e, quota->reply_at_ms);
    *out_error = quota->is_over_rate ? NULL : e;
    return false;
}

/* The message is stored, or not. Stored but not known to be on disk in time counts as stored: the client gets the code that
 * says so, and the message's place. */
static void send_done(void *ctx, err_t e)
{
    struct pending_send *p = ctx;
    int64_t took_ms = tasks_mono_ms(p->broker->tasks) - p->begun_ms;
    stats_put_took(&p->broker->stats, took_ms);
    if (rarely(e ? intake_timed_out(e) : took_ms >= INCIDENT_SLOW_MS))
        incidents_note_reply(p->broker, p->call, e);
    if (rarely(p->weight))
        latency_add(&p->broker->stats.send_latency, read_clock_us(p->broker) - p->begun_us,
                    p->weight);
    if (rarely(p->is_deduplicated)) dedup_note_reply(p->broker, p->call, slice_of(p->unique_key, p->unique_key_bytes), e);
    if (e && p->receipt) dedup_note_failure(p->broker, p->receipt);
    if (!e && rarely(p->reply_at_ms) && delay_reply(p)) return;
    if (!e) send_reply(p, RESPONSE_SUCCESS, NULL);
    else if (intake_timed_out(e)) send_reply(p, err_response(e), err_text(e)), err_free(e);
    else send_failed(p->broker, p->call, e);
    pending_free(p);
}

static struct pending_send *pending_new(struct broker *b, struct call *call, const struct send_header *h, struct slice unique_key,
                                        int64_t reply_at_ms)
{
    struct pending_send *p = must_alloc(sizeof *p);
    p->broker = b;
    p->call = call;
    p->reply_at_ms = reply_at_ms;
    p->begun_ms = tasks_mono_ms(b->tasks);
    p->weight = latency_begin(&b->stats.send_latency);
    if (rarely(p->weight)) p->begun_us = read_clock_us(b);
    p->queue_id = h->queue_id;
    p->batch_ids = p->recall_handle = BUF_EMPTY;
    p->one_record = p->is_deduplicated = false;
    p->receipt = NULL;
    p->unique_key_bytes = unique_key.n < UNIQUE_KEY_MAX ? unique_key.n : 0;
    slice_move(p->unique_key, slice_of(unique_key.p, p->unique_key_bytes));
    return p;
}

/* `dedup` is NULL for a topic without dedup.window, here and below. */
static void remember(struct pending_send *p, struct dedup_send *dedup, const struct message *m, const struct appended *appended)
{
    if (usually(!dedup)) return;
    dedup_note_stored(p->broker, dedup, m, appended);
    p->is_deduplicated = true;
    p->receipt = dedup_receipt_new(p->broker, dedup);
}

/* What the topic took, for tools. */
HOT_PATH static void count_put(struct broker *b, struct slice topic, const struct known_properties *known, int64_t messages, int64_t bytes)
{
    traffic_put(b, topic, traffic_type(known), messages, bytes);
}

/* The names are read again, because those in `waiting` may lie in the broker's scratch buffer. */
static void reserve_queues(struct broker *b, const struct call *call, const struct send_header *h, const struct message *waiting)
{
    struct known_properties known = {0};
    if (waiting->further_queues.n) known_properties_read(waiting->properties, &known);
    queue_shares_reserve(b, call, h, waiting, known.further_queues);
}

static bool is_delayed(const struct known_properties *known)
{
    return (known->delay_level.n && !slice_eq(known->delay_level, SLICE("0"))) || known_has_timer(known);
}

static void follow_merge(const struct broker *b, struct send_header *h)
{
    if (h->layout_version != LAYOUT_UNKEYED) h->queue_id = layout_choose_queue(b, h->topic, h->queue_id);
}

static err_t send_one(struct admission *a, struct dedup_send *dedup)
{
    struct broker *b = a->broker;
    struct call *call = a->call;
    struct send_header *h = a->header;
    const struct topic *topic = a->topic;
    const struct known_properties *known = a->known;
    struct message m;
    struct slice unique_key;
    struct buf text = BUF_EMPTY;   /* of properties that say more than the client said */
    bool is_half = intake_is_half(h, known);
    if (!is_half && !is_delayed(known)) follow_merge(b, h);   /* These may outlast a merge. */
    if (known->priority.n) h->queue_id = intake_priority_queue(known, topic, h->queue_id);
    err_t e = intake_check(h, known, call->body);
    if (e) return e;
    intake_message(b, call, h, topic, known, &m, &unique_key);
    struct quota_demand quota = {.cost = {1, (int64_t)m.body.n}, .light_queues = m.further_queues};
    quota.may_wait = is_half || known->delay_level.n || known_has_timer(known);
    a->body_bytes = m.body.n;
    if (!admit_message(a, &quota, &e)) return e;
    m.queue_id = h->queue_id;
    e = is_half ? intake_half(b, call, h, known, &m, &text) : intake_delay(b, &m, known, &text);
    struct pending_send *p = e ? NULL : pending_new(b, call, h, unique_key, quota.reply_at_ms);
    if (!e) intake_recall_handle(b, &m, h->topic, unique_key, &p->recall_handle);
    if (!e) e = write_gate_append_send(b, &m, 1, intake_wait(b, known), send_done, p, &p->appended);
    if (!e) remember(p, dedup, &m, &p->appended);
    if (rarely(quota.must_reserve) && !e && text.n) reserve_queues(b, call, h, &m);
    if (e) pending_free(p);   /* refused: send_done will not run */
    else count_put(b, topic->config.name, known, 1, p->appended.size);
    if (rarely(known->reply_to.n) && !e) awaited_replies_note_request(b, h->topic, h->properties);
    buf_done(&text);
    return e;
}

/* --- batches --- */

static err_t check_one_of_batch(const struct send_header *h, const struct topic *topic, struct message *m, bool *has_dedup_id)
{
    struct known_properties known;
    known_properties_read(m->properties, &known);
    if (known.dedup_id.n) *has_dedup_id = true;
    err_t e = intake_check(h, &known, m->body);
    if (!e) e = intake_check_in_batch(&known);
    if (!e) e = intake_check_key(topic, &known);
    if (!e && intake_is_half(h, &known))
        e = err_new(ERR_MESSAGE_ILLEGAL,
                    "a batch cannot contain transactional messages; send them one at a time");
    if (e) return e;
    intake_keys(&known, m);
    m->further_queues = (struct slice){NULL, 0};   /* as with the original: single messages alone go there */
    return NULL;
}

/* The messages of a batch body, each with its own flag, body and properties. Each begins as a copy of the last one that was checked: where
 * their properties differ in the unique key alone, all else that was found in them holds for it too. */
HOT_PATH static err_t read_batch(struct admission *a, struct buf *messages, bool *has_dedup_id)
{
    struct call *call = a->call;
    const struct send_header *h = a->header;
    const struct topic *topic = a->topic;
    size_t model_at = 0;   /* a place, not a local: that would be put together from registers for each copy, which stalls the processor */
    for (struct slice rest = call->body; rest.n;) {
        size_t at = messages->n;
        if (at == BATCH_MESSAGES_MAX * sizeof(struct message))
            return err_new(ERR_MESSAGE_ILLEGAL, "the batch has more than %d messages; split it",
                           BATCH_MESSAGES_MAX);
        struct message *m = (struct message *)(void *)buf_take(messages, sizeof *m);
        const struct message *model = (const struct message *)(const void *)(messages->p + model_at);
        bool broken;
        if (at) *m = *model;
        else intake_common(call, h, topic, m);
        if (!batch_next(&rest, m, &broken))
            return err_new(ERR_MESSAGE_ILLEGAL,
                           "the batch is malformed: its body ends in the middle of a message");
        err_t e = admission_check_size(a, m->body.n);
        if (rarely(e)) return e;
        if (at && m->body.n && properties_differ_only_in(model->properties, m->properties, &m->unique_key)) continue;
        e = check_one_of_batch(h, topic, m, has_dedup_id);
        if (e) return e;
        model_at = at;
    }
    return messages->n ? NULL : err_new(ERR_MESSAGE_ILLEGAL,
                                        "the batch is empty; it must contain at least one message");
}

/* Makes `body` the call's body, with the marks of dedup_mark.h, and reads it. A batch that they might make too large gets none. */
RARE_PATH static err_t mark_batch(struct admission *a, struct buf *messages, struct buf *body)
{
    enum { RECORD_HEAD_BYTES_MAX = 128 };
    struct call *call = a->call;
    bool has_dedup_id;
    size_t head_bytes = messages->n / sizeof(struct message) * (RECORD_HEAD_BYTES_MAX + a->header->topic.n);
    dedup_mark_put_batch(call->body, body);
    if (body->n + head_bytes > (size_t)a->broker->cfg->store.max_message_bytes) return NULL;
    call->body = buf_slice(body);
    buf_clear(messages);
    return read_batch(a, messages, &has_dedup_id);
}

HOT_PATH static void put_batch_ids(struct pending_send *p, const struct appended *appended, size_t count)
{
    char id[MESSAGE_ID_TEXT];
    size_t n = offset_id_format(&p->broker->advertised, 0, id);
    char *to = (char *)buf_take(&p->batch_ids, count * (n + 1));
    for (size_t i = 0; i < count; i++, to += n + 1) {
        *slice_move((uint8_t *)to, slice_of(id, n)) = ',';
        offset_id_move(to, n, appended[i].log_offset);
    }
    p->batch_ids.n--;   /* no comma behind the last one */
    p->appended = appended[0];
}

static err_t append_batch(struct broker *b, struct call *call, const struct send_header *h, const struct known_properties *known,
                          struct buf *messages, struct dedup_send *dedup, int64_t reply_at_ms)
{
    size_t count = messages->n / sizeof(struct message);
    struct appended *appended = must_alloc(count * sizeof *appended);
    struct pending_send *p = pending_new(b, call, h, known->unique_key, reply_at_ms);
    err_t e = write_gate_append_send(b, (const struct message *)(const void *)messages->p, count,
                                     intake_wait(b, known), send_done, p, appended);
    if (!e) remember(p, dedup, (const void *)messages->p, appended);
    int64_t bytes = 0;
    for (size_t i = 0; !e && i < count; i++) bytes += appended[i].size;
    if (e) pending_free(p);
    else put_batch_ids(p, appended, count), count_put(b, h->topic, known, (int64_t)count, bytes);
    free(appended);
    return e;
}

/* In a topic of batches the whole body is one record, and has one id. */
static err_t append_as_one(struct admission *a, size_t count, struct dedup_send *dedup, int64_t reply_at_ms)
{
    struct broker *b = a->broker;
    struct call *call = a->call;
    const struct send_header *h = a->header;
    const struct topic *topic = a->topic;
    const struct known_properties *known = a->known;
    struct message m;
    err_t e = intake_check(h, known, call->body);
    if (!e) e = intake_check_in_batch(known);
    if (!e) e = admission_check_size(a, call->body.n);
    if (e) return e;
    intake_batch(b, call, h, topic, known, count, &m);
    struct pending_send *p = pending_new(b, call, h, known->unique_key, reply_at_ms);
    p->one_record = true;
    e = write_gate_append_send(b, &m, 1, intake_wait(b, known), send_done, p, &p->appended);
    if (!e) remember(p, dedup, &m, &p->appended);
    if (e) pending_free(p);
    else count_put(b, topic->config.name, known, (int64_t)count, p->appended.size);
    return e;
}

static struct quota_cost cost_of(const struct buf *messages)
{
    const struct message *all = (const struct message *)(const void *)messages->p;
    struct quota_cost cost = {(int64_t)(messages->n / sizeof *all), 0};
    for (int64_t i = 0; i < cost.messages; i++) cost.bytes += (int64_t)all[i].body.n;
    return cost;
}

static err_t send_batch(struct admission *a, struct dedup_send *dedup)
{
    struct broker *b = a->broker;
    struct call *call = a->call;
    struct send_header *h = a->header;
    const struct topic *topic = a->topic;
    const struct known_properties *known = a->known;
    if (h->topic.n > RECORD_TOPIC_MAX_V1)
        return err_new(ERR_MESSAGE_ILLEGAL, "message topic length too long %zu", h->topic.n);
    if (topic_name_is_retry(h->topic))
        return err_new(ERR_MESSAGE_ILLEGAL, "batch request does not support retry group %.*s", SLICE_ARG(h->topic));
    struct buf messages = BUF_EMPTY, marked = BUF_EMPTY;
    bool has_dedup_id = false;
    follow_merge(b, h);
    buf_reserve(&messages, BATCH_MESSAGES_USUAL * sizeof(struct message));
    err_t e = intake_is_half(h, known)
        ? err_new(ERR_MESSAGE_ILLEGAL,
                  "transactional messages cannot be sent in a batch; send them one at a time")
        : read_batch(a, &messages, &has_dedup_id);
    if (rarely(has_dedup_id)) b->has_stored_dedup_id = true;
    if (!e && rarely(has_dedup_id)) e = mark_batch(a, &messages, &marked);
    if (e) goto done;
    struct quota_demand quota = {.cost = cost_of(&messages)};
    if (!admit_message(a, &quota, &e)) goto done;
    bool is_one_record = topic->batches && known->unique_key.n && !mqtt_producers_split(b, call->body);
    if (is_one_record) e = append_as_one(a, messages.n / sizeof(struct message), dedup, quota.reply_at_ms);
    else e = append_batch(b, call, h, known, &messages, dedup, quota.reply_at_ms);
done:
    buf_done(&messages);
    buf_done(&marked);
    return e;
}

/* The message is a dead letter already. Clients send it again until they hear of success. */
static void reply_kept(struct broker *b, struct call *call, const struct send_header *h)
{
    struct pending_send kept = {.broker = b, .call = call, .queue_id = h->queue_id};
    send_reply(&kept, RESPONSE_SUCCESS, NULL);
}

/* Returns false if the call has been answered, or waits. Otherwise its body holds only new messages. This comes before the checks of
 * layout and drain, whose refusal would send the retry of a stored message to another group. */
static bool remove_duplicates(struct broker *b, struct call *call, const struct send_header *h, struct dedup_topic *topic,
                              struct known_properties *out_known, struct dedup_send *out)
{
    if (!dedup_check_send(b, topic, call, h, out_known, out)) return false;
    if (!out->duplicates) return true;
    call->body = buf_slice(&out->new_messages);
    if (call->body.n) return true;
    struct pending_send *p = pending_new(b, call, h, properties_get(h->properties, SLICE("UNIQ_KEY")), 0);
    p->appended = (struct appended){0};
    p->one_record = out->is_one_record;
    p->is_deduplicated = true;
    p->receipt = dedup_receipt_new(b, out);
    dedup_note_reply(b, call, slice_of(p->unique_key, p->unique_key_bytes), false);
    send_reply(p, RESPONSE_SUCCESS, NULL);
    pending_free(p);
    return false;
}

/* A retry that was tried often enough becomes a dead letter. a->topic is NULL if it is one already. */
RARE_PATH static err_t admit_retry(struct admission *a, struct buf *properties)
{
    const struct topic *retry_topic = a->topic;
    err_t e = intake_retried(a->broker, a->call, a->header, &a->topic, properties);
    if (e || !a->topic || a->topic == retry_topic) return e;
    struct admission letter = {a->broker, FROM_DEAD_LETTER, .topic = a->topic};
    e = admission_check(&letter);
    a->failed = letter.failed;
    return e;
}

/* --- the handlers --- */

/* Stores one message or a batch; the reply follows when it is as durable as asked. Facts: docs/internals/protocol/remoting.md A5 */
static void send(struct broker *b, struct call *call, const struct header_kind *kind)
{
    struct send_header h;
    struct known_properties known;
    struct buf retried = BUF_EMPTY;
    catch_up_note_send(b, call);
    err_t e = header_decode(kind, call->frame, &h);
    bool is_batch = !e && (h.batch || call->code == REQUEST_SEND_BATCH_MESSAGE);
    struct admission a = {b, is_batch ? FROM_BATCH : FROM_SEND, .call = call, .header = &h, .known = &known};
    if (!e) e = admission_check_broker(&a);
    struct dedup_topic *remembered = e ? NULL : dedup_find_topic(b, h.topic);
    struct dedup_send checked, *dedup = remembered ? &checked : NULL;
    if (rarely(dedup) && !remove_duplicates(b, call, &h, remembered, &known, dedup)) goto done;
    if (!e) e = admission_check_topic(&a);
    bool is_retried = !e && !is_batch && topic_name_is_retry(h.topic);
    if (is_retried) e = admit_retry(&a, &retried);
    if (admission_defer_call(&a, e)) goto done;
    if (!e && rarely(!a.topic)) {
        reply_kept(b, call, &h);
        goto done;
    }
    if (!e && rarely(mqtt_producers_are_served(b)) && mqtt_producers_check(b, call, &h, is_batch, &e))
        goto done;
    if (!e && (!dedup || is_retried)) known_properties_read(h.properties, &known);
    if (!e && rarely(known.dedup_id.n)) b->has_stored_dedup_id = true;
    if (!e) e = is_batch ? send_batch(&a, dedup) : send_one(&a, dedup);
    if (err_code(e) == ERR_FIELD || err_code(e) == ERR_BODY) call_fail(call, e);   /* not looked at as a message: no trace fields */
    else if (e) send_failed(b, call, e);
done:
    if (rarely(dedup)) dedup_send_done(dedup);
    buf_done(&retried);
}

void handle_send(struct broker *b, struct call *call) { send(b, call, &send_kind); }
void handle_send_v2(struct broker *b, struct call *call) { send(b, call, &send_v2_kind); }
