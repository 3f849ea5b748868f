/* inbox.c: MQTT_FEED. The session broker stores a copy of each record that it has not seen.
 *
 * Each copy carries the position of its original. The last position of a source is taken only from
 * copies that are read back, so it is right after any kill, failover or failed write (SB5). */
#include "base/log.h"
#include "broker/handlers.h"
#include "broker/intake/intake.h"
#include "broker/mqtt/cluster/state.h"
#include "broker/mqtt/record.h"
#include "codec/mqtt/mapping.h"

#include <stdlib.h>

/* One request, until the store has answered all its appends. */
struct delivery {
    struct inbox_source *source;
    struct call *call;
    size_t pending;
    err_t error;
};

/* --- sources --- */

static void free_source(void *value)
{
    struct inbox_source *source = value;
    free((void *)source->last.broker.p);
    free(source);
}

static void forget_oldest_source(struct inbox *inbox)
{
    const struct inbox_source *oldest = NULL;
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&inbox->sources, &at));) {
        const struct inbox_source *source = entry->value;
        /* Until its copies are read back, a source's position is older than they are. */
        if (source->is_busy || source->appended_end > inbox->position) continue;
        if (!oldest || source->last.store_ms < oldest->last.store_ms) oldest = source;
    }
    if (oldest) free_source(map_remove(&inbox->sources, oldest->last.broker));
}

static struct inbox_source *use_source(struct inbox *inbox, struct slice name)
{
    struct inbox_source *source = map_get(&inbox->sources, name);
    if (source) return source;
    if (inbox->sources.count >= INBOX_SOURCES_MAX) forget_oldest_source(inbox);
    source = must_zero(sizeof *source);
    source->last = (struct mqtt_feed_position){slice_of(must_dup(name), name.n), -1, -1};
    map_put(&inbox->sources, name, source);
    return source;
}

void inbox_note_position(struct inbox *inbox, const struct mqtt_feed_position *position)
{
    struct inbox_source *source = use_source(inbox, position->broker);
    source->last.log_offset = position->log_offset;
    source->last.store_ms = position->store_ms;
}

static void note_copies(struct inbox *inbox, struct slice records)
{
    struct message copy;
    struct mqtt_feed_position position;
    while (mqtt_feed_next(&records, &copy)) {
        if (mqtt_feed_read_position(copy.properties, &position))
            inbox_note_position(inbox, &position);
    }
}

bool inbox_catch_up(struct mqtt_cluster *cluster)
{
    struct store *store = cluster->broker->store;
    struct inbox *inbox = &cluster->inbox;
    while (inbox->position < store_max_offset(store, SLICE(MQTT_FEED_TOPIC), 0)) {
        struct read_request request = {.topic = SLICE(MQTT_FEED_TOPIC),
                                       .offset = inbox->position,
                                       .max_messages = MQTT_FEED_RECORDS_MAX,
                                       .max_bytes = TRANSFER_BATCH_BYTES,
                                       .max_scan = MQTT_FEED_RECORDS_MAX};
        struct read_result result;
        store_read(store, &request, &result);
        bool has_progress = !store_is_cold(store) && result.next_offset > inbox->position;
        for (size_t i = 0; has_progress && i < result.slices; i++) {
            note_copies(inbox, result.slice[i].bytes);
        }
        read_result_release(&result);
        if (!has_progress) return !store_is_cold(store);
        inbox->position = result.next_offset;
    }
    return true;
}

struct mqtt_feed_position *inbox_positions(const struct inbox *inbox)
{
    struct mqtt_feed_position *positions =
        must_alloc((inbox->sources.count + 1) * sizeof *positions);
    const struct map_entry *entry;
    for (size_t at = 0, count = 0; (entry = map_next(&inbox->sources, &at));)
        positions[count++] = ((const struct inbox_source *)entry->value)->last;
    return positions;
}

void inbox_done(struct inbox *inbox)
{
    map_done_with(&inbox->sources, free_source);
}

/* --- which messages may reach MQTT clients --- */

/* The source knows only its own topics. Pub on the default topic must not reach the clients of a
 * topic that another broker has. Errors: NOT_AVAILABLE, MESSAGE_ILLEGAL. */
static err_t check_first_level(struct broker *b, const struct message *record, struct buf *scratch)
{
    struct mqtt_message message;
    struct slice topic;
    if (mqtt_message_from_record(record, MQTT_ORIGIN_PRODUCER, scratch, &message).reason)
        return NULL;
    if (!mqtt_host_store_topic(b, message.topic, &topic))
        return err_new(ERR_NOT_AVAILABLE, "the cluster's topics are being listed");
    if (slice_eq(topic, record->topic)) return NULL;
    return err_new(ERR_MESSAGE_ILLEGAL, "its MQTT topic belongs to the topic %.*s",
                   SLICE_ARG(topic));
}

static err_t check_record(struct broker *b, const struct message *record, struct buf *scratch)
{
    struct slice default_topic = slice_text(b->cfg->mqtt.default_topic);
    if (!mqtt_record_is_addressed(record, default_topic)) {
        return err_new(ERR_MESSAGE_ILLEGAL,
                       "it is not addressed to MQTT; all brokers need the same mqttDefaultTopic");
    }
    return slice_eq(record->topic, default_topic) ? check_first_level(b, record, scratch) : NULL;
}

/* --- storing --- */

static void on_stored(void *ctx, err_t e)
{
    struct delivery *delivery = ctx;
    /* After a failed write the queue may never reach that end. */
    if (e && !intake_timed_out(e)) delivery->source->appended_end = 0;
    if (delivery->error)
        err_drop(e, "only the first error is reported");
    else
        delivery->error = e;
    if (--delivery->pending) return;
    delivery->source->is_busy = false;
    if (delivery->error)
        call_fail(delivery->call, delivery->error);
    else
        call_reply_ok(delivery->call);
    free(delivery);
}

static err_t append_copy(struct broker *b, struct delivery *delivery, const struct message *record,
                         struct buf *properties)
{
    struct mqtt_feed_position position = {delivery->source->last.broker, record->log_offset,
                                          record->store_ms};
    struct message copy = *record;
    struct appended appended;
    buf_clear(properties);
    buf_put_slice(properties, record->properties);
    mqtt_feed_put_position(&position, properties);
    copy.properties = buf_slice(properties);
    err_t e = mqtt_host_append_fed(b, &copy, on_stored, delivery, &appended);
    if (e) return e;
    delivery->pending++;
    delivery->source->appended_end = appended.queue_offset + 1;
    return NULL;
}

/* Stops at the first record that may be stored later, to keep the order. */
static err_t append_copies(struct mqtt_cluster *cluster, struct delivery *delivery,
                           struct slice records)
{
    struct buf scratch = BUF_EMPTY;
    struct message record;
    err_t e = NULL;
    while (!e && mqtt_feed_next(&records, &record)) {
        if (mqtt_feed_is_repeated(&delivery->source->last, &record)) continue;
        e = check_record(cluster->broker, &record, &scratch);
        if (!e) e = append_copy(cluster->broker, delivery, &record, &scratch);
        if (err_code(e) != ERR_MESSAGE_ILLEGAL) continue;
        cluster->inbox.dropped++;
        log_warn("mqtt.feed_refused broker=\"%.*s\" topic=\"%.*s\" log_offset=%lld error=\"%s\"",
                 SLICE_ARG(delivery->source->last.broker), SLICE_ARG(record.topic),
                 (long long)record.log_offset, err_text(e));
        err_free(e);
        e = NULL;
    }
    buf_done(&scratch);
    return e;
}

static void deliver(struct mqtt_cluster *cluster, struct call *call, struct slice name,
                    struct slice records)
{
    struct inbox_source *source = use_source(&cluster->inbox, name);
    if (source->is_busy || source->appended_end > cluster->inbox.position) {
        call_fail(call, err_new(ERR_NOT_AVAILABLE, "the previous batch is not confirmed yet"));
        return;
    }
    struct delivery *delivery = must_alloc(sizeof *delivery);
    *delivery = (struct delivery){.source = source, .call = call, .pending = 1};
    source->is_busy = true;
    delivery->error = append_copies(cluster, delivery, records);
    saved_mark(cluster);
    on_stored(delivery, NULL);
}

static err_t check_role(struct broker *b, const struct mqtt_cluster *cluster)
{
    if (cluster && designation_names_self(cluster)) return mqtt_host_activate(b);
    return err_new(ERR_NOT_AVAILABLE, "this broker is not the master of the session broker");
}

void handle_mqtt_feed(struct broker *b, struct call *call)
{
    struct mqtt_cluster *cluster = feature_mqtt_cluster(b);
    struct slice name, records;
    err_t e = mqtt_feed_decode(call->body, &name, &records);
    if (!e) e = check_role(b, cluster);
    if (e)
        call_fail(call, e);
    else if (inbox_catch_up(cluster) || !disk_again(b, call))
        deliver(cluster, call, name, records);
}
