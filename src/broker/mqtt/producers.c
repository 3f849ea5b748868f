#include "broker/mqtt/producers.h"

#include "broker/intake/intake.h"
#include "broker/mqtt/retained_quota.h"
#include "broker/write_gate.h"
#include "codec/bytes/compress.h"
#include "codec/lmq.h"
#include "codec/mqtt/mapping.h"
#include "codec/mqtt/topic.h"
#include "codec/remoting/quota_refusal.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"

#include <stdlib.h>

enum { HELD_SENDS_MAX = 256 };

/* A send that waits for the name server's answer about a first level, or for a move's end. */
struct held_send {
    struct list_node node;
    struct call *call;
    struct frame *frame;
};

/* Returns what the first level of a message in the default topic stands for. For any other message,
 * and if that level is the default topic, it returns MQTT_PLACE_DEFAULT. */
static enum mqtt_place find_owner(struct mqtt_state *host, struct slice topic, struct slice name)
{
    const struct topic *local;
    struct slice level = mqtt_first_level(name);
    if (!slice_eq(topic, host->default_topic) || slice_eq(level, topic)) return MQTT_PLACE_DEFAULT;
    return mqtt_find_place(host, level, &local);
}

/* --- sends --- */

bool mqtt_producers_are_served(const struct broker *b)
{
    const struct mqtt_state *host = feature_mqtt(b);
    return host->status.state != MQTT_HOST_DORMANT ||
           (host->cluster && host->cluster->is_feeding(b));
}

/* As for a device, a message that would not be retained is refused, unless its QoS is 0. */
static err_t check_retained(struct mqtt_state *host, const struct message *record,
                            const struct mqtt_message *message)
{
    if (!message->retain || !message->qos || !host->sender.user_id || !mqtt_is_running(host))
        return NULL;
    char text[RETAINED_OWNER_BYTES];
    struct slice owner = retained_quota_owner(host, record->body, record->topic, text);
    if (!mqtt_record_is_addressed(record, host->default_topic) ||
        mqtt_engine_may_retain(host->engine, message, owner))
        return NULL;
    return err_new(
        ERR_BUSY,
        QUOTA_REMARK_PREFIX
        " user %.*s has reached its quota --retained-bytes, or its share of the retained messages",
        SLICE_ARG(owner));
}

static err_t check_message(struct mqtt_state *host, const struct message *record, bool *is_pending)
{
    struct mqtt_message message;
    if (usually(!mqtt_record_may_be_addressed(record->properties))) return NULL;
    struct mqtt_verdict verdict =
        mqtt_message_from_record(record, MQTT_ORIGIN_PRODUCER, &host->producers.scratch, &message);
    if (verdict.reason == MQTT_NOT_ADDRESSED) return NULL;
    if (verdict.reason) {
        struct slice level =
            mqtt_first_level(properties_get(record->properties, MQTT_MAPPED_TOPIC));
        bool is_meant =
            slice_eq(record->topic, level) || slice_eq(record->topic, host->default_topic);
        if (!is_meant) return NULL;
        return err_new(ERR_MESSAGE_ILLEGAL, "the message cannot reach MQTT clients: %s",
                       verdict.text);
    }
    enum mqtt_place place = find_owner(host, record->topic, message.topic);
    if (place == MQTT_PLACE_PENDING || host->holds_producers) *is_pending = true;
    if (place == MQTT_PLACE_PENDING || place == MQTT_PLACE_DEFAULT)
        return check_retained(host, record, &message);
    struct slice level = mqtt_first_level(message.topic);
    return err_new(ERR_MESSAGE_ILLEGAL,
                   "the first level of the message's MQTT topic is the topic %.*s; send it there, "
                   "not to %.*s",
                   SLICE_ARG(level), SLICE_ARG(record->topic));
}

static void hold_send(struct mqtt_state *host, struct call *call)
{
    struct held_send *held = must_alloc(sizeof *held);
    *held = (struct held_send){.call = call, .frame = frame_copy(call->frame)};
    call->frame = held->frame;
    call->body = held->frame->body;
    list_add(&host->held_sends, &held->node);
    host->held_count++;
}

void mqtt_release_sends(struct mqtt_state *host)
{
    struct list sends;
    list_move(&host->held_sends, &sends);
    host->held_count = 0;
    LIST_EACH(&sends, node) {
        struct held_send *held = LIST_OWNER(node, struct held_send, node);
        if (host->has_stopped || call_is_abandoned(held->call)) {
            call_drop(held->call);
        } else {
            broker_dispatch(host->broker, held->call);
        }
        free(held->frame);
        free(held);
    }
}

bool mqtt_producers_check(struct broker *b, struct call *call, const struct send_header *header,
                          bool is_batch, err_t *out_error)
{
    struct mqtt_state *host = feature_mqtt(b);
    struct message record = {
        .topic = header->topic,
        .properties = header->properties,
        .body = call->body,
    };
    bool is_pending = false, is_broken;
    host->sender = call->principal;
    host->sender_body = call->body;
    err_t e = is_batch ? NULL : check_message(host, &record, &is_pending);
    for (struct slice rest = call->body;
         is_batch && !e && batch_next(&rest, &record, &is_broken);) {
        e = check_message(host, &record, &is_pending);
    }
    if (!e && is_pending && host->held_count == HELD_SENDS_MAX) {
        e = err_new(ERR_BUSY,
                    "%d sends to MQTT clients already wait for the name server or a move; retry",
                    HELD_SENDS_MAX);
    }
    *out_error = e;
    if (e || !is_pending) return false;
    hold_send(host, call);
    return true;
}

bool mqtt_producers_split(const struct broker *b, struct slice batch)
{
    struct message record;
    bool is_broken;
    if (!mqtt_producers_are_served(b)) return false;
    while (batch_next(&batch, &record, &is_broken)) {
        if (mqtt_record_may_be_addressed(record.properties)) return true;
    }
    return false;
}

/* --- appends --- */

static void route(struct mqtt_state *host, const struct message *record,
                  const struct appended *appended)
{
    struct mqtt_message message;
    struct mqtt_seal seal;
    struct mqtt_ref ref = {appended->log_offset, appended->size};
    if (!mqtt_is_running(host) && !host->recovery) return;
    if (!mqtt_record_decode(&host->producers, record, &message, &seal)) return;
    mqtt_note_append(host, appended);
    if (host->recovery) {
        mqtt_recovery_note(host->recovery, &message, ref);
    } else {
        char text[RETAINED_OWNER_BYTES];
        struct slice owner =
            message.retain ? retained_quota_owner(host, record->body, message.store_topic, text)
                           : SLICE("");
        mqtt_engine_route_owned(host->engine, &message, ref, owner);
    }
}

/* Returns whether the message lies in the default topic, but its first level is another topic. A
 * send is refused for that; a rule's copy, or a delayed message, is stored but not routed. */
static bool is_misplaced(struct mqtt_state *host, const struct message *record)
{
    struct mqtt_message message;
    if (!slice_eq(record->topic, host->default_topic)) return false;
    if (mqtt_message_from_record(record, MQTT_ORIGIN_PRODUCER, &host->producers.scratch, &message)
            .reason) {
        return false;
    }
    enum mqtt_place place = find_owner(host, record->topic, message.topic);
    return place == MQTT_PLACE_LOCAL || place == MQTT_PLACE_REMOTE;
}

/* Returns the prepared offset that the record must have (invariants MH2 and MH3). A mirror's copy
 * keeps its own. */
static int64_t settle_seal(struct mqtt_state *host, const struct message *record)
{
    int64_t value = record->prepared_offset < MQTT_SEAL_LIMIT ? 0 : record->prepared_offset;
    return value >= 0 && is_misplaced(host, record) ? MQTT_UNROUTED : value;
}

static bool concerns_mqtt(const struct message *messages, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (messages[i].prepared_offset < MQTT_SEAL_LIMIT) return true;
        if (mqtt_record_may_be_addressed(messages[i].properties)) return true;
    }
    return false;
}

err_t mqtt_producers_append(struct broker *b, const struct message *messages, size_t count,
                            enum store_wait wait, append_done *done, void *ctx,
                            struct appended *out)
{
    struct mqtt_state *host = feature_mqtt(b);
    if (usually(!concerns_mqtt(messages, count))) {
        return store_append(b->store, messages, count, wait, done, ctx, out);
    }
    for (size_t i = 0; rarely(host->holds_producers) && i < count; i++) {
        if (mqtt_record_is_addressed(&messages[i], host->default_topic))
            return err_new(ERR_NOT_AVAILABLE, "the MQTT sessions are moving to this broker; retry");
    }
    struct message *records = must_alloc(count * sizeof *records);
    for (size_t i = 0; i < count; i++) {
        records[i] = messages[i];
        records[i].prepared_offset = settle_seal(host, &messages[i]);
    }
    if (mqtt_is_running(host)) mqtt_engine_order_journal(host->engine);
    err_t e = store_append(b->store, records, count, wait, done, ctx, out);
    for (size_t i = 0; !e && i < count; i++)
        route(host, &records[i], &out[i]);
    free(records);
    return e;
}

err_t mqtt_host_append_fed(struct broker *b, const struct message *record, append_done *done,
                           void *ctx, struct appended *out)
{
    struct mqtt_state *host = feature_mqtt(b);
    if (!mqtt_host_is_active(b) || host->has_stopped || host->is_frozen) {
        return err_new(ERR_NOT_AVAILABLE, "%s", mqtt_host_unready_reason(b));
    }
    host->sender_body.n = 0;
    struct buf properties = BUF_EMPTY;
    properties_put(&properties, SLICE(MQTT_REAL_TOPIC), record->topic);
    /* With these offsets, a rebuild would add the copy to light queues. */
    properties_put_without(&properties, record->properties, LMQ_OFFSETS);
    struct message copy = {
        .topic = SLICE(MQTT_FEED_TOPIC),
        .flag = record->flag,
        .sys_flag = record->sys_flag & (SYS_FLAG_COMPRESSED | SYS_FLAG_COMPRESSION_MASK),
        .born_ms = record->born_ms,
        .born_host = record->born_host,
        .prepared_offset =
            is_misplaced(host, record) ? MQTT_UNROUTED : mqtt_record_seal((struct mqtt_seal){0}),
        .body = record->body,
        .properties = buf_slice(&properties),
        .keys_known = true,
    };
    enum store_wait wait = intake_wait(b, &(struct known_properties){0});
    if (mqtt_is_running(host)) mqtt_engine_order_journal(host->engine);
    err_t e = write_gate_append_own(b, &copy, wait, done, ctx, out);
    if (!e) route(host, &copy, out);
    buf_done(&properties);
    return e;
}
