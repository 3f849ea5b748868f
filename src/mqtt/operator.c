/* operator.c: what operators see of the engine, and the kick. */
#include "codec/mqtt/topic.h"
#include "mqtt/protocol/client.h"
#include "mqtt/protocol/lifetime.h"
#include "mqtt/run.h"
#include "mqtt/state/flights.h"
#include "mqtt/state/queue.h"
#include "mqtt/state/retain.h"

enum {
    PAGE_MAX_ITEMS = 1000,
    PAGE_MAX_STEPS = 20000,
    PAYLOAD_START_BYTES = 256,
    DETAIL_MAX_SUBSCRIPTIONS = 1000,
    /* About what a checkpoint needs for a session, and for a delivery or a retained message. */
    SESSION_ENTRY_BYTES = 32,
    DELIVERY_ENTRY_BYTES = 16,
};

void mqtt_engine_totals(const struct mqtt_engine *engine, struct mqtt_totals *out)
{
    *out = engine->totals;
    out->sessions = (int64_t)engine->sessions.count;
    out->retained = (int64_t)retained_set_count(engine->retained);
    out->retained_bytes = (int64_t)retained_set_bytes(engine->retained);
    out->state_bytes = engine->session_bytes + out->retained_bytes +
                       out->sessions * SESSION_ENTRY_BYTES +
                       (out->queued + out->in_flight + out->retained) * DELIVERY_ENTRY_BYTES;
}

void mqtt_engine_user_totals(const struct mqtt_engine *engine, struct slice user,
                             struct mqtt_totals *out)
{
    const struct map_entry *entry;
    *out = (struct mqtt_totals){0};
    for (size_t at = 0; (entry = map_next(&engine->sessions, &at));) {
        const struct session *session = entry->value;
        if (!slice_eq(session->identity.user, user)) continue;
        out->sessions++;
        out->clients += session->client && session->client->conn;
        out->subscriptions += session->subscription_count;
        out->queued += queue_length(&session->queue);
        out->in_flight += session->flights.count;
    }
}

/* Returns an empty slice if the arena is full. */
static struct slice copy(struct arena *arena, struct slice bytes)
{
    struct slice copied = arena_copy(arena, bytes);
    return copied.p ? copied : SLICE("");
}

static size_t page_limit(const struct mqtt_query *query)
{
    return query->limit >= 1 && query->limit < PAGE_MAX_ITEMS ? (size_t)query->limit
                                                              : PAGE_MAX_ITEMS;
}

static struct mqtt_session_info describe(const struct session *session, struct arena *arena)
{
    bool never_ends = session->expiry_s == EXPIRY_NEVER;
    struct mqtt_session_info info = {
        .client_id = copy(arena, session->client_id),
        .user = copy(arena, session->identity.user),
        .conn = session->client ? session->client->conn : NULL,
        .remote = session->identity.source,
        .protocol_level = session->version,
        .keep_alive_s = session->keep_alive_s,
        .expiry_s = never_ends ? -1 : (int64_t)session->expiry_s,
        .since_ms = session->since_ms,
        .expires_ms = session->connected || never_ends ? 0 : session_end_ms(session),
        .subscriptions = session->subscription_count,
        .queued = queue_length(&session->queue),
        .in_flight = session->flights.count,
        .has_will = session->will != NULL,
    };
    for (int why = 0; why < MQTT_DROP_COUNT; why++)
        info.dropped += session->dropped[why];
    return info;
}

static bool is_listed(const struct session *session, const struct mqtt_query *query)
{
    if (!session || (query->connected_only && !(session->client && session->client->conn)))
        return false;
    if (query->user.p && !slice_eq(session->identity.user, query->user)) return false;
    return !query->match.n || slice_starts(session->client_id, query->match);
}

/* The cursor is the number of a slot. */
void mqtt_engine_list_sessions(struct mqtt_engine *engine, const struct mqtt_query *query,
                               struct arena *arena, struct mqtt_session_page *out)
{
    size_t limit = page_limit(query);
    *out = (struct mqtt_session_page){.items = arena_take(arena, limit * sizeof *out->items)};
    int64_t slot = 0, end = slots_end(&engine->session_slots);
    if (!out->items || (query->cursor.n && (!slice_to_i64(query->cursor, &slot) || slot < 0)))
        return;
    for (int i = 0; slot < end && out->count < limit && i < PAGE_MAX_STEPS; i++) {
        const struct session *session = slots_get(&engine->session_slots, (uint32_t)slot++);
        if (is_listed(session, query)) out->items[out->count++] = describe(session, arena);
    }
    if (slot >= end) return;
    uint8_t text[I64_TEXT_MAX];
    out->next = copy(arena, slice_of(text, (size_t)(put_i64_text(text, slot) - text)));
}

static struct mqtt_retained_info describe_retained(const struct mqtt_message *message,
                                                   struct arena *arena)
{
    struct slice start = message->payload;
    if (start.n > PAYLOAD_START_BYTES) start.n = PAYLOAD_START_BYTES;
    return (struct mqtt_retained_info){
        .topic = copy(arena, message->topic),
        .client_id = copy(arena, message->client_id),
        .store_topic = copy(arena, message->store_topic),
        .payload_start = copy(arena, start),
        .payload_bytes = (int64_t)message->payload.n,
        .expires_ms = message->expires_ms,
        .qos = message->qos,
    };
}

/* The cursor is a topic. */
void mqtt_engine_list_retained(struct mqtt_engine *engine, const struct mqtt_query *query,
                               struct arena *arena, struct mqtt_retained_page *out)
{
    size_t limit = page_limit(query), steps = PAGE_MAX_STEPS;
    *out = (struct mqtt_retained_page){.items = arena_take(arena, limit * sizeof *out->items)};
    struct mqtt_filter filter = {0};
    if (!out->items || (query->match.n && mqtt_filter_parse(query->match, &filter).reason)) return;
    struct retained_scan scan;
    retained_scan_init(&scan, filter.pattern, query->cursor);
    struct retained *retained = NULL;
    while (out->count < limit &&
           retained_scan_next(&scan, engine->retained, &steps, &retained) == RETAINED_FOUND) {
        const struct mqtt_message *message = &retained->message;
        if (message_is_expired(engine, message)) continue;
        if (!query->shows_retained ||
            query->shows_retained(query->ctx, message->store_topic, message->topic))
            out->items[out->count++] = describe_retained(message, arena);
    }
    if (!scan.ended) out->next = copy(arena, buf_slice(&scan.position));
    retained_scan_done(&scan);
}

static enum mqtt_wait find_wait(struct session *session)
{
    const struct mqtt_client *client = session->client;
    if (!client || !client->conn) return MQTT_WAIT_OFFLINE;
    if (client->blocked) return MQTT_WAIT_READER;
    if (client->reading) return MQTT_WAIT_DISK;
    if (client->sent_count >= client->window) return MQTT_WAIT_ACKNOWLEDGEMENTS;
    const struct delivery *first = queue_first(&session->queue);
    if (client->sent_count < session->flights.count ||
        (first && !delivery_is_confirmed(client->engine, first)))
        return MQTT_WAIT_CONFIRMATION;
    return MQTT_WAIT_NOTHING;
}

static void describe_subscriptions(struct session *session, struct arena *arena,
                                   struct mqtt_session_detail *out)
{
    size_t limit = session->subscription_count;
    if (limit > DETAIL_MAX_SUBSCRIPTIONS) limit = DETAIL_MAX_SUBSCRIPTIONS;
    out->subscriptions = limit ? arena_take(arena, limit * sizeof *out->subscriptions) : NULL;
    LIST_EACH(&session->subscriptions, node) {
        if (!out->subscriptions || out->subscription_count == limit) return;
        const struct subscription *subscription = LIST_OWNER(node, struct subscription, node);
        const struct group *group = subscription->group;
        out->subscriptions[out->subscription_count++] = (struct mqtt_subscription_info){
            .filter = copy(arena, subscription->filter),
            .qos = subscription->options.qos,
            .no_local = subscription->options.no_local,
            .shared_queued = group ? queue_length(&group->queue) : 0,
            .shared_members = group ? group->member_count : 0,
        };
    }
}

bool mqtt_engine_describe_session(struct mqtt_engine *engine, struct slice client_id,
                                  struct arena *arena, struct mqtt_session_detail *out)
{
    struct session *session = map_get(&engine->sessions, client_id);
    if (!session) return false;
    const struct mqtt_client *client = session->client;
    *out = (struct mqtt_session_detail){
        .info = describe(session, arena),
        .identity_user_id = session->identity.user_id,
        .wait = find_wait(session),
        .in_flight_max = client ? (int32_t)client->window : engine->config->max_in_flight,
        .will_topic = copy(arena, session->will ? session->will->message.topic : SLICE("")),
        .last_disconnect = slice_text(session->last_disconnect),
    };
    memcpy(out->dropped, session->dropped, sizeof out->dropped);
    describe_subscriptions(session, arena, out);
    return true;
}

bool mqtt_engine_kick(struct mqtt_engine *engine, struct slice client_id, bool discard)
{
    struct session *session = map_get(&engine->sessions, client_id);
    if (!session) return false;
    if (session->client) {
        mqtt_client_abort(session->client, mqtt_refuse(MQTT_ADMINISTRATIVE_ACTION,
                                                       "an operator disconnected the client"));
        session = map_get(&engine->sessions, client_id);
    }
    if (session && discard) mqtt_lifetime_discard(engine, session);
    /* The host may then wait until the end of the log is confirmed. */
    mqtt_engine_order_journal(engine);
    mqtt_run(engine);
    return true;
}
