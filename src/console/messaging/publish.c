/* publish.c: POST /topics/{topic}/messages. The messages of a request are sent in runs that a
 * broker can store as one batch, and each run is stored before the next is sent. */
#include "base/json_member.h"
#include "codec/batch_places.h"
#include "codec/dedup.h"
#include "codec/remoting/requests.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "console/api/invocation.h"
#include "console/api/reply.h"
#include "console/messaging/idempotency.h"
#include "console/messaging/outgoing.h"
#include "console/messaging/exchange.h"

#include <stdlib.h>

/* A run stays well below the usual maxMessageSize, which limits a batch as a whole. */
enum { RUN_MAX_BYTES = 512 << 10 };

struct publish {
    struct exchange exchange;
    struct sender sender;
    struct outgoing outgoing;
    struct idempotency idempotency;
    size_t begin, end; /* The run that is being sent. */
    struct api_document document;
};

static void publish_free(struct publish *publish)
{
    exchange_done(&publish->exchange);
    buf_done(&publish->document.text);
    free(publish);
}

/* --- the request to the broker --- */

static struct slice message_group_of(const struct outgoing_message *message)
{
    return properties_get(message->properties, SLICE("__SHARDINGKEY"));
}

static struct slice dedup_property_of(const struct outgoing_message *message)
{
    return properties_get(message->properties, SLICE(PROPERTY_DEDUP_ID));
}

/* Options apply to all messages of a request. Brokers honour a delay, and what a property may ask
 * for, only in a message that comes alone. */
static size_t find_run_end(const struct publish *publish)
{
    const struct outgoing_message *messages = publish->outgoing.messages.items;
    const struct api_input *input = &publish->exchange.input;
    size_t end = publish->begin + 1, bytes = messages[publish->begin].body.n;
    if (end == publish->outgoing.messages.count || api_input_value(input, "delayMs").p ||
        api_input_value(input, "property").p)
        return end;
    for (; end < publish->outgoing.messages.count; end++) {
        bytes += messages[end].body.n + messages[end].properties.n + messages[end].dedup_id.n;
        if (bytes > RUN_MAX_BYTES ||
            !slice_eq(message_group_of(&messages[end]), publish->sender.message_group))
            break;
    }
    return end;
}

static void put_properties(const struct publish *publish, const struct outgoing_message *message,
                           struct buf *out)
{
    buf_clear(out);
    buf_put_slice(out, message->properties);
    properties_put(out, SLICE("UNIQ_KEY"), message->id);
    if (publish->sender.deduplicates)
        properties_put(out, SLICE(PROPERTY_DEDUP_ID), message->dedup_id);
}

static void put_batch(const struct publish *publish, struct buf *out)
{
    struct buf properties = BUF_EMPTY;
    for (size_t i = publish->begin; i < publish->end; i++) {
        const struct outgoing_message *message = &publish->outgoing.messages.items[i];
        put_properties(publish, message, &properties);
        batch_put(out, 0, message->body, buf_slice(&properties));
    }
    buf_done(&properties);
}

/* The topic is its own default topic, so a broker never creates one that was just deleted. */
static void transmit(struct sender *sender, const struct write_queue *queue)
{
    struct publish *publish = LIST_OWNER(sender, struct publish, sender);
    if (!idempotency_admit(&publish->idempotency, sender)) return;
    const struct outgoing_message *first = &publish->outgoing.messages.items[publish->begin];
    struct buf properties = BUF_EMPTY, batch = BUF_EMPTY;
    bool is_batch = publish->end - publish->begin > 1;
    if (is_batch) {
        put_batch(publish, &batch);
        properties_put(&properties, SLICE("WAIT"), SLICE("true"));
    } else {
        put_properties(publish, first, &properties);
    }
    struct send_header header = {
        .producer_group = SLICE("skylark_http"),
        .topic = sender->topic,
        .default_topic = sender->topic,
        .default_topic_queue_nums = 1,
        .queue_id = queue->id,
        .born_timestamp = tasks_wall_ms(publish->exchange.messaging->tasks),
        .properties = buf_slice(&properties),
        .batch = is_batch,
    };
    if (is_batch) header_set(&header, send, batch);
    header_state_layout(&header, send, sender_layout_version(sender));
    sender_transmit(
        sender,
        (struct rpc_request){is_batch ? REQUEST_SEND_BATCH_MESSAGE : REQUEST_SEND_MESSAGE_V2,
                             &send_v2_kind, &header, is_batch ? buf_slice(&batch) : first->body});
    buf_done(&properties);
    buf_done(&batch);
}

/* --- the answer --- */

static void send_next_run(struct publish *publish)
{
    struct exchange *exchange = &publish->exchange;
    publish->begin = publish->end;
    if (publish->begin < publish->outgoing.messages.count) {
        const struct outgoing_message *first = &publish->outgoing.messages.items[publish->begin];
        publish->sender.message_group = message_group_of(first);
        publish->sender.dedup_id = first->dedup_id.n ? first->dedup_id : dedup_property_of(first);
        publish->end = find_run_end(publish);
        sender_start(&publish->sender);
        return;
    }
    json_put_array_end(&publish->document.w);
    json_member_text(&publish->document.w, "command", buf_slice(&exchange->command));
    api_document_send(&publish->document, exchange->http, 200);
    exchange->http = NULL;
    publish_free(publish);
}

static void put_run(struct publish *publish, const struct send_reply_header *stored)
{
    struct json_out *w = &publish->document.w;
    struct send_reply_header rest = *stored;
    struct slice places = publish->sender.places;
    struct batch_place first = {stored->queue_id, stored->queue_offset};
    for (size_t i = publish->begin; i < publish->end; i++) {
        const struct outgoing_message *message = &publish->outgoing.messages.items[i];
        json_put_object(w);
        json_member_text(w, "brokerName", publish->sender.queue.broker->name);
        struct batch_place place = batch_places_next(&places, first, i - publish->begin);
        json_member_i64(w, "queueId", place.queue_id);
        json_member_text(w, "sendResult", SLICE("SEND_OK"));
        idempotency_put_result(&publish->idempotency, &publish->sender, &rest, message->id, w);
        json_member_i64(w, "queueOffset", place.queue_offset);
        if (message->event_id.p) json_member_text(w, "eventId", message->event_id);
        json_put_object_end(w);
    }
}

static void on_sent(struct sender *sender, err_t e, const struct send_reply_header *stored)
{
    struct publish *publish = LIST_OWNER(sender, struct publish, sender);
    if (!e) {
        put_run(publish, stored);
        send_next_run(publish);
        return;
    }
    if (publish->begin)
        e = err_in(e, "only the first %zu of %zu events are stored", publish->begin,
                   publish->outgoing.messages.count);
    if (err_code(e) == ERR_MESSAGE_ILLEGAL)
        exchange_refuse(&publish->exchange, 413, api_error_code(413), e);
    else if (err_code(e) == ERR_USAGE)
        exchange_refuse(&publish->exchange, 400, api_error_code(400), e);
    else
        exchange_fail(&publish->exchange, e);
    publish_free(publish);
}

/* --- the start --- */

static void stop(struct exchange *exchange)
{
    sender_stop(&LIST_OWNER(exchange, struct publish, exchange)->sender);
}

/* Takes `e`. */
static void refuse(struct publish *publish, err_t e)
{
    int status = err_code(e) == ERR_INVALID ? 400 : err_code(e) == ERR_NOT_SUPPORTED ? 415 : 0;
    if (status)
        exchange_refuse(&publish->exchange, status, api_error_code(status), e);
    else
        exchange_fail(&publish->exchange, e);
    publish_free(publish);
}

/* A property applies to all events of a batch, so as their DEDUP_ID it would drop all but one. */
static void assign_ids(struct publish *publish, struct slice fields)
{
    struct arena *arena = &publish->exchange.input.arena;
    struct idempotency *idempotency = &publish->idempotency;
    *idempotency = idempotency_read(fields, arena);
    for (size_t i = 0; i < publish->outgoing.messages.count; i++) {
        struct outgoing_message *message = &publish->outgoing.messages.items[i];
        message->id = exchange_new_message_id(&publish->exchange);
        message->dedup_id = idempotency_id(idempotency, i, arena);
        if ((i || idempotency->is_given) && dedup_property_of(message).n)
            idempotency->fault = "the property DEDUP_ID cannot go with Idempotency-Key or with "
                                 "several events; send only Idempotency-Key";
    }
}

void publish_start(const struct exchange_start *start)
{
    struct publish *publish = must_zero(sizeof *publish);
    struct exchange *exchange = &publish->exchange;
    exchange_init(exchange, start, stop);
    publish->sender = (struct sender){
        .context = exchange_sender_context(exchange),
        .topic = api_input_value(&exchange->input, "topic"),
        .broker_name = slice_trim(api_input_value(&exchange->input, "brokerName")),
        .queue_id = (int32_t)exchange_number(exchange, "queue", -1),
        .transmit = transmit,
        .done = on_sent,
    };
    err_t e = outgoing_read(&exchange->input, start->request, &publish->outgoing);
    if (!e && publish->sender.queue_id >= 0 && !publish->sender.broker_name.n)
        e = err_new(ERR_USAGE, "a queue id needs the broker name too");
    if (e) {
        refuse(publish, e);
        return;
    }
    if (!publish->outgoing.is_cloudevents)
        api_invocation_print(&exchange->input, start->messaging->options, &exchange->command);
    assign_ids(publish, start->request->fields);
    struct json_out *w = api_document_begin(&publish->document);
    json_put_key(w, SLICE("sent"));
    json_put_array(w);
    send_next_run(publish);
}
