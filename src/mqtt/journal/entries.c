#include "mqtt/journal/entries.h"

#include "mqtt/journal/journal.h"
#include "mqtt/state/flights.h"
#include "mqtt/state/queue.h"

#include <assert.h>

static void put_number(struct buf *out, uint64_t number)
{
    if (number > JOURNAL_NUMBER_MAX) number = JOURNAL_NUMBER_MAX;
    for (; number >= 0x80; number >>= 7)
        buf_put_u8(out, (uint8_t)(number | 0x80));
    buf_put_u8(out, (uint8_t)number);
}

static void put_bytes(struct buf *out, struct slice bytes)
{
    put_number(out, bytes.n);
    buf_put_slice(out, bytes);
}

static uint64_t stored_offset(const struct mqtt_engine *engine, int64_t log_offset, bool is_record)
{
    const struct mqtt_export *export = engine->journal.export;
    return (uint64_t)(rarely(export) ? export->translate(export->ctx, log_offset, is_record)
                                     : log_offset);
}

static void put_delivery(const struct mqtt_engine *engine, struct buf *out,
                         const struct delivery *delivery)
{
    put_number(out, stored_offset(engine, delivery->log_offset, true));
    put_number(out, (uint64_t)delivery->size);
    put_number(out, delivery->qos | (delivery->retain ? FLAG_RETAIN : 0));
    put_number(out, delivery->id_count);
    for (uint32_t i = 0; i < delivery->id_count; i++)
        put_number(out, delivery_ids(delivery)[i]);
}

static void put_content(struct buf *out, const struct mqtt_message *message)
{
    put_number(out, message->qos | (message->retain ? FLAG_RETAIN : 0));
    put_bytes(out, message->topic);
    put_bytes(out, message->properties);
    put_bytes(out, message->payload);
}

/* Returns the buffer for the entry's fields. */
static struct buf *begin_lazy(struct mqtt_engine *engine, enum entry_type type, uint64_t id)
{
    struct buf *out = &engine->journal.pending;
    put_number(out, type);
    put_number(out, id);
    mqtt_journal_schedule(engine);
    return out;
}

static struct buf *begin_urgent(struct mqtt_engine *engine, enum entry_type type, uint64_t id)
{
    struct buf *out = begin_lazy(engine, type, id);
    mqtt_journal_hurry(engine);
    return out;
}

void mqtt_note(struct mqtt_engine *engine, enum entry_type type, uint64_t id)
{
    begin_urgent(engine, type, id);
}

void mqtt_note_connected(struct mqtt_engine *engine, const struct session *session)
{
    const struct addr *source = &session->identity.source;
    struct buf *out = begin_urgent(engine, ENTRY_CONNECTED, session->id);
    put_number(out, session->expiry_s);
    put_number(out, (uint64_t)session->since_ms);
    put_number(out, session->version);
    put_number(out, session->keep_alive_s);
    put_bytes(out, session->identity.user);
    put_bytes(out, slice_of(source->ip, source->v6 ? 16 : 4));
    put_number(out, source->port);
    if (!session->will) return;
    out = begin_urgent(engine, ENTRY_WILL, session->id);
    put_number(out, session->will->delay_s);
    put_number(out, session->will->message_expiry_s);
    put_content(out, &session->will->message);
}

void mqtt_note_disconnected(struct mqtt_engine *engine, const struct session *session)
{
    struct buf *out = begin_urgent(engine, ENTRY_DISCONNECTED, session->id);
    put_number(out, session->expiry_s);
    put_number(out, (uint64_t)session->since_ms);
}

void mqtt_note_subscribe(struct mqtt_engine *engine, const struct subscription *subscription)
{
    const struct subscription_options *options = &subscription->options;
    struct buf *out = begin_urgent(engine, ENTRY_SUBSCRIBE, subscription->session->id);
    put_bytes(out, subscription->filter);
    put_number(out, options->qos | (options->retain_as_published ? FLAG_RETAIN : 0) |
                        (options->no_local ? FLAG_NO_LOCAL : 0));
    put_number(out, options->identifier);
    put_number(out, subscription->group ? subscription->group->id : 0);
}

void mqtt_note_unsubscribe(struct mqtt_engine *engine, const struct subscription *subscription)
{
    struct buf *out = begin_urgent(engine, ENTRY_UNSUBSCRIBE, subscription->session->id);
    put_bytes(out, subscription->filter);
}

void mqtt_note_scan(struct mqtt_engine *engine, const struct pending_retained *pending)
{
    struct buf *out = begin_urgent(engine, ENTRY_SCAN, pending->subscription->session->id);
    put_bytes(out, pending->subscription->filter);
    put_number(out, stored_offset(engine, pending->end_offset, false));
    put_bytes(out, buf_slice(&pending->scan.position));
}

void mqtt_note_scan_progress(struct mqtt_engine *engine, const struct pending_retained *pending)
{
    uint64_t id = pending->subscription->session->id;
    if (pending->scan.ended) {
        begin_lazy(engine, ENTRY_SCAN_END, id);
    } else {
        put_bytes(begin_lazy(engine, ENTRY_SCAN_POSITION, id), buf_slice(&pending->scan.position));
    }
}

void mqtt_note_full(struct mqtt_engine *engine, uint64_t owner_id, bool full)
{
    put_number(begin_urgent(engine, ENTRY_FULL, owner_id), full);
}

void mqtt_note_enqueue(struct mqtt_engine *engine, uint64_t owner_id,
                       const struct delivery *delivery)
{
    if (rarely(delivery->is_page)) {
        mqtt_note_paged(engine, owner_id, delivery, delivery->log_offset);
    } else {
        put_delivery(engine, begin_lazy(engine, ENTRY_ENQUEUE, owner_id), delivery);
    }
}

void mqtt_note_dequeue(struct mqtt_engine *engine, uint64_t owner_id, int64_t log_offset)
{
    put_number(begin_lazy(engine, ENTRY_DEQUEUE, owner_id), (uint64_t)log_offset);
}

void mqtt_note_flight(struct mqtt_engine *engine, const struct session *session,
                      const struct flight *flight)
{
    struct buf *out = begin_lazy(engine, ENTRY_FLIGHT, session->id);
    put_number(out, flight->packet_id);
    put_number(out, flight->group_id);
    put_number(out, flight->released);
    put_delivery(engine, out, &flight->delivery);
}

void mqtt_note_packet_id(struct mqtt_engine *engine, enum entry_type type,
                         const struct session *session, uint16_t packet_id)
{
    put_number(begin_lazy(engine, type, session->id), packet_id);
}

/* Takes `extension`. */
static void note_extension(struct mqtt_engine *engine, struct buf *extension)
{
    put_bytes(begin_lazy(engine, ENTRY_UNSUBSCRIBE, 0), buf_slice(extension));
    buf_done(extension);
}

void mqtt_note_overtaken(struct mqtt_engine *engine, uint64_t owner_id, int64_t log_offset)
{
    struct buf extension = BUF_EMPTY;
    put_number(&extension, EXTENSION_OVERTAKEN);
    put_number(&extension, owner_id);
    put_number(&extension, (uint64_t)log_offset);
    note_extension(engine, &extension);
}

static void put_page(struct buf *out, const struct delivery *entry)
{
    put_number(out, (uint64_t)entry->log_offset);
    put_number(out, (uint64_t)entry->page->log_offset);
    put_number(out, (uint64_t)entry->page->count);
    put_number(out, entry->page->level);
}

void mqtt_note_paged(struct mqtt_engine *engine, uint64_t owner_id, const struct delivery *page,
                     int64_t last_offset)
{
    assert(!engine->journal.export);
    struct buf extension = BUF_EMPTY;
    put_number(&extension, EXTENSION_PAGED);
    put_number(&extension, owner_id);
    put_number(&extension, (uint64_t)last_offset);
    put_page(&extension, page);
    note_extension(engine, &extension);
}

/* A page is one record, so a delivery keeps only the subscription identifiers that fit its part. */
static void put_page_entry(const struct mqtt_engine *engine, struct buf *out, struct delivery entry)
{
    enum { FIXED_MAX_BYTES = 32, ID_MAX_BYTES = 4 };
    put_number(out, entry.is_page);
    if (entry.is_page) {
        put_page(out, &entry);
        return;
    }
    size_t room = engine->journal_record_max_bytes / PAGE_MAX_ENTRIES - FIXED_MAX_BYTES;
    if (entry.id_count > room / ID_MAX_BYTES) entry.id_count = (uint32_t)(room / ID_MAX_BYTES);
    put_delivery(engine, out, &entry);
}

int64_t mqtt_append_page(struct mqtt_engine *engine, const struct queue *queue, uint32_t first,
                         uint32_t end)
{
    struct buf extension = BUF_EMPTY, batch = BUF_EMPTY;
    put_number(&extension, EXTENSION_PAGE);
    for (uint32_t i = first; i < end; i++)
        put_page_entry(engine, &extension, *queue_at(queue, i));
    put_number(&batch, ENTRY_UNSUBSCRIBE);
    put_number(&batch, 0);
    put_bytes(&batch, buf_slice(&extension));
    int64_t log_offset = mqtt_journal_append_alone(engine, buf_slice(&batch));
    buf_done(&extension);
    buf_done(&batch);
    return log_offset;
}

void mqtt_note_retained_owner(struct mqtt_engine *engine, const struct retained *retained)
{
    struct buf extension = BUF_EMPTY;
    put_number(&extension, EXTENSION_RETAINED_OWNER);
    put_bytes(&extension, retained->message.topic);
    put_bytes(&extension, pool_claim_user(&retained->owner));
    note_extension(engine, &extension);
}

void mqtt_note_retained(struct mqtt_engine *engine, const struct retained *retained)
{
    const struct mqtt_message *message = &retained->message;
    struct buf *out = begin_urgent(engine, ENTRY_RETAINED, 0);
    put_number(out, stored_offset(engine, retained->log_offset, true));
    put_number(out, (uint64_t)retained->record_size);
    put_number(out, (uint64_t)message->expires_ms);
    put_bytes(out, message->client_id);
    put_bytes(out, message->store_topic);
    put_content(out, message);
    if (retained->owner.share) mqtt_note_retained_owner(engine, retained);
}

void mqtt_note_retained_end(struct mqtt_engine *engine, struct slice topic, int64_t log_offset)
{
    struct buf *out = begin_urgent(engine, ENTRY_RETAINED_END, 0);
    put_bytes(out, topic);
    put_number(out, (uint64_t)log_offset);
}

static void note_queue(struct mqtt_engine *engine, uint64_t owner_id, const struct queue *queue)
{
    for (uint32_t i = 0; i < queue->deliveries.count; i++)
        if (queue_at(queue, i)->qos) mqtt_note_enqueue(engine, owner_id, queue_at(queue, i));
    if (queue->full) mqtt_note_full(engine, owner_id, true);
}

void mqtt_note_group(struct mqtt_engine *engine, const struct group *group)
{
    put_bytes(begin_urgent(engine, ENTRY_GROUP, group->id), group->filter);
    note_queue(engine, group->id, &group->queue);
}

static void note_durable_state(struct mqtt_engine *engine, struct session *session)
{
    note_queue(engine, session->id, &session->queue);
    LIST_EACH(&session->retaining, node)
        mqtt_note_scan(engine, LIST_OWNER(node, struct pending_retained, node));
    for (size_t i = 0; i < received_count(session); i++)
        mqtt_note_packet_id(engine, ENTRY_RECEIVED, session, received_ids(session)[i]);
}

void mqtt_note_session(struct mqtt_engine *engine, struct session *session)
{
    session->journaled = true;
    put_bytes(begin_urgent(engine, ENTRY_SESSION, session->id), session->client_id);
    mqtt_note_connected(engine, session);
    if (!session->connected) mqtt_note_disconnected(engine, session);
    LIST_EACH(&session->subscriptions, node) {
        const struct subscription *subscription = LIST_OWNER(node, struct subscription, node);
        if (session_is_durable(session) || subscription->group)
            mqtt_note_subscribe(engine, subscription);
    }
    for (uint32_t i = 0; i < session->flights.count; i++) {
        const struct flight *flight = flight_at(session, i);
        if (flight_is_journaled(session, flight)) mqtt_note_flight(engine, session, flight);
    }
    if (session_is_durable(session)) note_durable_state(engine, session);
}
