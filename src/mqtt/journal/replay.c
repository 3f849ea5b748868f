/* replay.c: rebuilds the state from journal records and messages.
 *
 * An entry may name a session or group that the checkpoint has not reached yet. Such an entry is
 * skipped, because the entity's later snapshot includes its effect (M7). */
#include "mqtt/delivery/route.h"
#include "mqtt/journal/reader.h"
#include "mqtt/state/flights.h"
#include "mqtt/state/retain.h"
#include "mqtt/state/session.h"
#include "mqtt/state/subscription.h"

#include <assert.h>

struct entry {
    struct mqtt_engine *engine;
    struct reader *in;
    uint64_t id;
    struct session *session; /* The session or group with that id, if it is known. */
    struct group *group;
};

static uint64_t read_id(struct mqtt_engine *engine, struct reader *in)
{
    uint64_t id = read_number(in, JOURNAL_NUMBER_MAX / 2);
    if (id > engine->last_id) engine->last_id = id;
    return id;
}

static void cover_offset(struct mqtt_engine *engine, int64_t log_offset)
{
    if (log_offset >= engine->routed_end) engine->routed_end = log_offset + 1;
}

/* Returns whether the entry was read well and its session is known. */
static bool applies(const struct entry *entry)
{
    return !entry->in->failed && entry->session;
}

static void forget_session(struct mqtt_engine *engine, struct session *session)
{
    if (!session) return;
    map_remove(&engine->journal.sessions_by_id, number_key(&session->id));
    mqtt_session_free(engine, session);
}

static void replay_nothing(struct entry *entry)
{
    (void)entry;
}

static void replay_session(struct entry *entry)
{
    struct mqtt_engine *engine = entry->engine;
    struct slice client_id = read_bytes(entry->in);
    if (!require(entry->in, entry->id && !entry->group && client_id.n)) return;
    forget_session(engine, entry->session);
    forget_session(engine, map_get(&engine->sessions, client_id));
    struct session *session = mqtt_session_new(engine, entry->id, client_id);
    session->journaled = true;
    map_put(&engine->journal.sessions_by_id, number_key(&entry->id), session);
}

static void replay_session_end(struct entry *entry)
{
    forget_session(entry->engine, entry->session);
}

static void replay_connected(struct entry *entry)
{
    struct reader *in = entry->in;
    uint32_t expiry_s = (uint32_t)read_number(in, UINT32_MAX);
    int64_t since_ms = read_i64(in);
    uint8_t version = (uint8_t)read_number(in, MQTT_V5);
    uint16_t keep_alive_s = (uint16_t)read_number(in, UINT16_MAX);
    struct mqtt_identity identity = {.user = read_bytes(in)};
    struct slice ip = read_bytes(in);
    identity.source.port = (uint16_t)read_number(in, UINT16_MAX);
    if (!require(in, ip.n == 4 || ip.n == 16) || !applies(entry)) return;
    memcpy(identity.source.ip, ip.p, ip.n);
    identity.source.v6 = ip.n == 16;
    struct session *session = entry->session;
    session->connected = true;
    session->expiry_s = expiry_s;
    session->since_ms = since_ms;
    session->version = version;
    session->keep_alive_s = keep_alive_s;
    mqtt_session_set_identity(entry->engine, session, &identity);
    mqtt_session_set_will(entry->engine, session, NULL);
}

static void replay_disconnected(struct entry *entry)
{
    uint32_t expiry_s = (uint32_t)read_number(entry->in, UINT32_MAX);
    int64_t since_ms = read_i64(entry->in);
    if (!applies(entry)) return;
    entry->session->connected = false;
    entry->session->expiry_s = expiry_s;
    entry->session->since_ms = since_ms;
}

static void replay_will(struct entry *entry)
{
    struct will will = {.delay_s = (uint32_t)read_number(entry->in, UINT32_MAX)};
    will.message_expiry_s = (uint32_t)read_number(entry->in, UINT32_MAX);
    read_content(entry->in, &will.message);
    if (applies(entry)) mqtt_session_set_will(entry->engine, entry->session, &will);
}

static void replay_will_end(struct entry *entry)
{
    if (applies(entry)) mqtt_session_set_will(entry->engine, entry->session, NULL);
}

static struct slice read_filter(struct reader *in, bool *out_is_shared)
{
    struct slice filter = read_bytes(in);
    struct mqtt_filter parsed;
    *out_is_shared = require(in, !mqtt_filter_parse(filter, &parsed).reason) && parsed.share.n;
    return filter;
}

/* Returns NULL if the id or the filter belongs to something else. */
static struct group *find_or_add_group(struct entry *entry, uint64_t id, struct slice filter)
{
    struct mqtt_engine *engine = entry->engine;
    struct group *group = map_get(&engine->groups_by_id, number_key(&id));
    bool is_free = id && !map_get(&engine->journal.sessions_by_id, number_key(&id));
    if (!require(entry->in, is_free && group == map_get(&engine->groups, filter))) return NULL;
    return group ? group : mqtt_group_new(engine, id, filter);
}

static void replay_subscribe(struct entry *entry)
{
    bool is_shared;
    struct slice filter = read_filter(entry->in, &is_shared);
    unsigned flags = read_flags(entry->in, FLAG_QOS | FLAG_RETAIN | FLAG_NO_LOCAL);
    uint32_t identifier = (uint32_t)read_number(entry->in, MQTT_REMAINING_MAX_BYTES);
    uint64_t group_id = read_id(entry->engine, entry->in);
    if (!applies(entry)) return;
    struct group *group = is_shared ? find_or_add_group(entry, group_id, filter) : NULL;
    if (entry->in->failed) return;
    struct subscription *subscription = mqtt_subscription_find(entry->session, filter);
    if (!subscription)
        subscription = mqtt_subscription_new(entry->engine, entry->session, filter, group);
    subscription->options = (struct subscription_options){
        .identifier = identifier,
        .qos = flags & FLAG_QOS,
        .no_local = (flags & FLAG_NO_LOCAL) != 0,
        .retain_as_published = (flags & FLAG_RETAIN) != 0,
    };
}

static void replay_retained_owner(struct mqtt_engine *engine, struct reader *in)
{
    struct slice topic = read_bytes(in);
    struct slice owner = read_bytes(in);
    if (!in->failed) mqtt_retain_set_owner(engine, topic, owner);
}

/* Returns NULL if no known session or group has the id that comes next. */
static struct queue *read_queue(struct mqtt_engine *engine, struct reader *in)
{
    uint64_t id = read_id(engine, in);
    struct queue_owner owner = {map_get(&engine->journal.sessions_by_id, number_key(&id)),
                                map_get(&engine->groups_by_id, number_key(&id))};
    return owner.session || owner.group ? owner_queue(owner) : NULL;
}

static void replay_paged(struct mqtt_engine *engine, struct reader *in)
{
    struct queue *queue = read_queue(engine, in);
    int64_t last_offset = read_i64(in);
    struct delivery entry = read_page(in);
    if (in->failed || !queue) {
        delivery_done(&entry);
        return;
    }
    cover_offset(engine, entry.page->log_offset);
    mqtt_queue_replace(engine, queue, entry, last_offset);
}

static void replay_overtaken(struct mqtt_engine *engine, struct reader *in)
{
    struct queue *queue = read_queue(engine, in);
    int64_t log_offset = read_i64(in);
    if (in->failed || !queue) return;
    uint32_t index = mqtt_queue_seek(queue, log_offset);
    if (index < queue->deliveries.count && queue_at(queue, index)->log_offset == log_offset)
        mqtt_queue_remove(engine, queue, index);
}

static void replay_extension(struct entry *entry, struct slice bytes)
{
    struct reader in = {.rest = bytes};
    uint64_t type = read_number(&in, JOURNAL_NUMBER_MAX);
    if (type == EXTENSION_RETAINED_OWNER) replay_retained_owner(entry->engine, &in);
    if (type == EXTENSION_OVERTAKEN) replay_overtaken(entry->engine, &in);
    if (type == EXTENSION_PAGED) replay_paged(entry->engine, &in);
    require(entry->in, !in.failed);
}

static void replay_unsubscribe(struct entry *entry)
{
    struct slice filter = read_bytes(entry->in);
    if (!entry->id) replay_extension(entry, filter);
    if (!applies(entry)) return;
    struct subscription *subscription = mqtt_subscription_find(entry->session, filter);
    if (subscription) mqtt_subscription_free(entry->engine, subscription);
}

static void replay_scan(struct entry *entry)
{
    struct slice filter = read_bytes(entry->in);
    int64_t end_offset = read_i64(entry->in);
    struct slice position = read_bytes(entry->in);
    if (!applies(entry)) return;
    struct subscription *subscription = mqtt_subscription_find(entry->session, filter);
    if (subscription && require(entry->in, !subscription->group))
        mqtt_subscription_owe_retained(subscription, end_offset, position);
}

static struct pending_retained *oldest_scan(const struct entry *entry)
{
    struct list_node *node = applies(entry) ? list_first(&entry->session->retaining) : NULL;
    return node ? LIST_OWNER(node, struct pending_retained, node) : NULL;
}

static void replay_scan_position(struct entry *entry)
{
    struct slice position = read_bytes(entry->in);
    struct pending_retained *pending = oldest_scan(entry);
    if (!pending) return;
    retained_scan_done(&pending->scan);
    retained_scan_init(&pending->scan, pending->subscription->filter, position);
}

static void replay_scan_end(struct entry *entry)
{
    struct pending_retained *pending = oldest_scan(entry);
    if (pending) mqtt_subscription_end_retained(pending->subscription);
}

static void replay_group(struct entry *entry)
{
    bool is_shared;
    struct slice filter = read_filter(entry->in, &is_shared);
    if (!require(entry->in, is_shared)) return;
    struct group *group = find_or_add_group(entry, entry->id, filter);
    if (group) mqtt_queue_clear(entry->engine, &group->queue);
}

static void replay_group_end(struct entry *entry)
{
    if (entry->group && require(entry->in, !entry->group->member_count))
        mqtt_group_free(entry->engine, entry->group);
}

static struct queue *queue_of(const struct entry *entry)
{
    if (entry->in->failed) return NULL;
    if (entry->group) return &entry->group->queue;
    return entry->session ? &entry->session->queue : NULL;
}

static void replay_enqueue(struct entry *entry)
{
    struct delivery delivery = read_delivery(entry->in);
    struct queue *queue = queue_of(entry);
    if (!queue) {
        delivery_done(&delivery);
        return;
    }
    cover_offset(entry->engine, delivery.log_offset);
    mqtt_queue_add(entry->engine, queue, delivery);
}

static void replay_dequeue(struct entry *entry)
{
    int64_t log_offset = read_i64(entry->in);
    struct queue *queue = queue_of(entry);
    if (queue) mqtt_queue_discard(entry->engine, queue, log_offset);
}

static void replay_full(struct entry *entry)
{
    bool full = read_number(entry->in, 1);
    struct queue *queue = queue_of(entry);
    if (queue) queue->full = full;
}

static void replay_flight(struct entry *entry)
{
    struct flight flight = {.packet_id = read_packet_id(entry->in), .maybe_sent = true};
    flight.group_id = read_id(entry->engine, entry->in);
    flight.released = read_number(entry->in, 1);
    flight.delivery = read_delivery(entry->in);
    if (!applies(entry)) {
        delivery_done(&flight.delivery);
        return;
    }
    /* A session that is no longer durable keeps flights whose end is not journaled. */
    uint32_t index;
    bool may_clash =
        !session_is_durable(entry->session) || entry->session->flights.count >= UINT16_MAX;
    if (may_clash && mqtt_flight_find(entry->session, flight.packet_id, &index))
        mqtt_flight_remove(entry->engine, entry->session, index);
    cover_offset(entry->engine, flight.delivery.log_offset);
    mqtt_flight_add(entry->engine, entry->session, &flight);
    entry->session->packet_id = flight.packet_id;
}

static bool find_flight(struct entry *entry, uint32_t *out_index)
{
    uint16_t packet_id = read_packet_id(entry->in);
    return applies(entry) && mqtt_flight_find(entry->session, packet_id, out_index);
}

static void replay_flight_released(struct entry *entry)
{
    uint32_t index;
    if (find_flight(entry, &index)) flight_at(entry->session, index)->released = true;
}

static void replay_flight_end(struct entry *entry)
{
    uint32_t index;
    if (find_flight(entry, &index)) mqtt_flight_remove(entry->engine, entry->session, index);
}

static void replay_received(struct entry *entry)
{
    uint16_t packet_id = read_packet_id(entry->in);
    if (applies(entry)) mqtt_received_add(entry->engine, entry->session, packet_id);
}

static void replay_received_end(struct entry *entry)
{
    uint16_t packet_id = read_packet_id(entry->in);
    if (applies(entry)) mqtt_received_remove(entry->engine, entry->session, packet_id);
}

static void replay_retained(struct entry *entry)
{
    struct reader *in = entry->in;
    struct mqtt_ref ref = {.log_offset = read_i64(in)};
    ref.size = (int32_t)read_number(in, INT32_MAX);
    struct mqtt_message message = {.expires_ms = read_i64(in)};
    message.client_id = read_bytes(in);
    message.store_topic = read_bytes(in);
    read_content(in, &message);
    if (in->failed) return;
    cover_offset(entry->engine, ref.log_offset);
    mqtt_retain_apply(entry->engine, &message, ref);
}

/* The entry follows all messages of a producer's batch, of which a later one may be retained. */
static void replay_retained_end(struct entry *entry)
{
    struct slice topic = read_bytes(entry->in);
    int64_t log_offset = read_i64(entry->in);
    if (entry->in->failed) return;
    const struct retained *retained = retained_set_find(entry->engine->retained, topic);
    if (retained && retained->log_offset == log_offset) mqtt_retain_remove(entry->engine, topic);
}

static void (*const replayers[ENTRY_TYPE_END])(struct entry *entry) = {
    [ENTRY_CHECKPOINT_BEGIN] = replay_nothing,
    [ENTRY_CHECKPOINT_END] = replay_nothing,
    [ENTRY_SESSION] = replay_session,
    [ENTRY_SESSION_END] = replay_session_end,
    [ENTRY_CONNECTED] = replay_connected,
    [ENTRY_DISCONNECTED] = replay_disconnected,
    [ENTRY_WILL] = replay_will,
    [ENTRY_WILL_END] = replay_will_end,
    [ENTRY_SUBSCRIBE] = replay_subscribe,
    [ENTRY_UNSUBSCRIBE] = replay_unsubscribe,
    [ENTRY_SCAN] = replay_scan,
    [ENTRY_SCAN_POSITION] = replay_scan_position,
    [ENTRY_SCAN_END] = replay_scan_end,
    [ENTRY_GROUP] = replay_group,
    [ENTRY_GROUP_END] = replay_group_end,
    [ENTRY_ENQUEUE] = replay_enqueue,
    [ENTRY_DEQUEUE] = replay_dequeue,
    [ENTRY_FULL] = replay_full,
    [ENTRY_FLIGHT] = replay_flight,
    [ENTRY_FLIGHT_RELEASED] = replay_flight_released,
    [ENTRY_FLIGHT_END] = replay_flight_end,
    [ENTRY_RECEIVED] = replay_received,
    [ENTRY_RECEIVED_END] = replay_received_end,
    [ENTRY_RETAINED] = replay_retained,
    [ENTRY_RETAINED_END] = replay_retained_end,
};

static err_t replay_batch(struct mqtt_engine *engine, struct slice batch)
{
    struct reader in = {.rest = batch};
    while (in.rest.n) {
        size_t start = batch.n - in.rest.n;
        uint64_t type = read_number(&in, ENTRY_TYPE_END - 1);
        struct entry entry = {.engine = engine, .in = &in, .id = read_id(engine, &in)};
        entry.session = map_get(&engine->journal.sessions_by_id, number_key(&entry.id));
        entry.group = map_get(&engine->groups_by_id, number_key(&entry.id));
        if (require(&in, type != 0)) replayers[type](&entry);
        if (in.failed)
            return err_new(ERR_CORRUPT, "invalid MQTT journal entry of type %u at byte %zu",
                           batch.p[start], start);
    }
    return NULL;
}

err_t mqtt_engine_replay_journal(struct mqtt_engine *engine, struct slice record)
{
    assert(engine->replaying);
    struct journal *journal = &engine->journal;
    bool continues = journal->in_batch;
    journal->in_batch = false;
    if (record.n < JOURNAL_HEADER_BYTES)
        return err_new(ERR_CORRUPT, "an MQTT journal record has only %zu bytes", record.n);
    if (record.p[0] != JOURNAL_VERSION)
        return err_new(ERR_CORRUPT, "an MQTT journal record has version %u; this release reads %d",
                       record.p[0], JOURNAL_VERSION);
    uint8_t flags = record.p[1];
    if (flags > (JOURNAL_BATCH_FIRST | JOURNAL_BATCH_LAST))
        return err_new(ERR_CORRUPT, "an MQTT journal record has the unknown flags %u", flags);
    if (flags & JOURNAL_BATCH_FIRST) {
        buf_clear(&journal->batch); /* A kill has torn the batch that was in it (M6). */
    } else if (!continues) {
        return err_new(ERR_CORRUPT, "an MQTT journal record continues a batch that has no start");
    }
    buf_put_slice(&journal->batch, slice_skip(record, JOURNAL_HEADER_BYTES));
    journal->in_batch = !(flags & JOURNAL_BATCH_LAST);
    return journal->in_batch ? NULL : replay_batch(engine, buf_slice(&journal->batch));
}

void mqtt_engine_replay_message(struct mqtt_engine *engine, const struct mqtt_message *message,
                                struct mqtt_seal seal, struct mqtt_ref ref)
{
    assert(engine->replaying);
    bool names_session = seal.is_will || seal.packet_id;
    struct session *session = names_session ? map_get(&engine->sessions, message->client_id) : NULL;
    if (session && seal.is_will) mqtt_session_set_will(engine, session, NULL);
    if (session && seal.packet_id) mqtt_received_add(engine, session, seal.packet_id);
    mqtt_route(engine, message, ref, SLICE(""));
}
