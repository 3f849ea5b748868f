#include "mqtt/delivery/deliver.h"

#include "mqtt/delivery/cache.h"
#include "mqtt/delivery/paging.h"
#include "mqtt/delivery/send.h"
#include "mqtt/delivery/shared.h"
#include "mqtt/journal/entries.h"
#include "mqtt/run.h"
#include "mqtt/state/limits.h"
#include "mqtt/state/queue.h"
#include "mqtt/state/retain.h"
#include "mqtt/state/subscription.h"

enum {
    /* After so many steps the next client is served. */
    CLIENT_STEPS = 1024,
    SCAN_STEPS = 64,
};

/* Starts the delivery, or drops it. `message` is NULL if its record is gone. */
static void start_or_drop(struct mqtt_client *client, struct delivery delivery,
                          const struct mqtt_message *message, bool after_journal)
{
    struct mqtt_engine *engine = client->engine;
    enum mqtt_drop why = message ? MQTT_DROP_EXPIRED : MQTT_DROP_DELETED;
    if (message && !message_is_expired(engine, message) &&
        mqtt_send_prepare(engine, client->session, &delivery, message, &why)) {
        mqtt_send_start(client, delivery, message, 0, after_journal);
        return;
    }
    engine->budget--;
    mqtt_count_drop(engine, client->session, why);
    delivery_done(&delivery);
}

/* Returns false if the first queued delivery has to wait. */
static bool take_queued(struct mqtt_client *client, int64_t *out_stored_offset)
{
    struct mqtt_engine *engine = client->engine;
    struct session *session = client->session;
    const struct delivery *first = queue_first(&session->queue);
    if (!delivery_is_confirmed(engine, first)) {
        client_await_confirmation(client);
        return false;
    }
    bool needs_window = first->qos || client->sent_count < session->flights.count;
    if ((needs_window && !client_has_window(client)) || !mqtt_send_is_possible(client))
        return false;
    if (rarely(first->is_page)) {
        bool is_read = mqtt_page_in(engine, (struct queue_owner){.session = session}, 0);
        if (!is_read) client_await_read(client);
        return is_read;
    }
    const struct mqtt_message *message = NULL;
    if (mqtt_cache_load(engine, first, &message) == MQTT_READ_LATER) {
        client_await_read(client);
        return false;
    }
    if (first->qos) *out_stored_offset = first->log_offset;
    start_or_drop(client, mqtt_queue_pop(engine, &session->queue), message, false);
    return true;
}

static bool is_owed(const struct mqtt_engine *engine, const struct pending_retained *pending,
                    const struct retained *retained)
{
    const struct subscription *subscription = pending->subscription;
    if (retained->log_offset >= pending->end_offset) return false;
    if (message_is_expired(engine, &retained->message)) return false;
    return !subscription->options.no_local ||
           !slice_eq(retained->message.client_id, subscription->session->client_id);
}

static void start_retained(struct mqtt_client *client, const struct subscription_options *options,
                           struct retained *retained)
{
    const struct mqtt_message *message = &retained->message;
    struct delivery delivery = {
        .log_offset = retained->log_offset,
        .size = retained->record_size,
        .qos = message->qos < options->qos ? message->qos : options->qos,
        .retain = true,
        .id_count = options->identifier != 0,
        .id = options->identifier,
    };
    mqtt_retain_index(client->engine, retained);
    /* A replay must not repeat a delivery of QoS 0, so the scan's position is stored first. */
    bool after_journal = !delivery.qos && session_is_durable(client->session);
    start_or_drop(client, delivery, message, after_journal);
}

/* Returns false if the scan has to wait. */
static bool take_retained(struct mqtt_client *client, struct pending_retained *pending)
{
    struct mqtt_engine *engine = client->engine;
    if (!ticket_is_confirmed(engine, pending->ticket)) {
        client_await_confirmation(client);
        return false;
    }
    if (!client_has_window(client) || !mqtt_send_is_possible(client)) return false;
    size_t steps = SCAN_STEPS;
    struct retained *retained = NULL;
    enum retained_step step =
        retained_scan_next(&pending->scan, engine->retained, &steps, &retained);
    engine->budget -= 1 + SCAN_STEPS - (int64_t)steps;
    bool found = step == RETAINED_FOUND && is_owed(engine, pending, retained);
    if (session_is_durable(client->session) && (found || pending->scan.ended))
        mqtt_note_scan_progress(engine, pending);
    if (found) start_retained(client, &pending->subscription->options, retained);
    if (pending->scan.ended) mqtt_subscription_end_retained(pending->subscription);
    return true;
}

/* Retained messages have the place of their SUBSCRIBE among the queued ones (M8). */
static bool take_next(struct mqtt_client *client, int64_t *out_stored_offset)
{
    struct session *session = client->session;
    const struct delivery *first = queue_first(&session->queue);
    struct list_node *node = list_first(&session->retaining);
    if (rarely(node)) {
        struct pending_retained *pending = LIST_OWNER(node, struct pending_retained, node);
        if (!first || first->log_offset >= pending->end_offset)
            return take_retained(client, pending);
    }
    return first && take_queued(client, out_stored_offset);
}

static void deliver_own(struct mqtt_client *client)
{
    struct mqtt_engine *engine = client->engine;
    struct session *session = client->session;
    int64_t budget_end = engine->budget > CLIENT_STEPS ? engine->budget - CLIENT_STEPS : 0;
    int64_t stored_offset = -1;
    while (engine->budget > budget_end && take_next(client, &stored_offset)) {
    }
    if (engine->budget <= budget_end) client_wake(client);
    if (stored_offset >= 0 && session_is_durable(session))
        mqtt_note_dequeue(engine, session->id, stored_offset);
    if (rarely(session->queue.full)) mqtt_queue_review_session(engine, session);
}

void mqtt_deliver(struct mqtt_client *client)
{
    client->reading = false;
    mqtt_send_flights(client);
    if (!list_empty(&client->session->shared)) {
        client->groups_first = !client->groups_first;
        mqtt_shared_offer(client, client->groups_first);
    }
    deliver_own(client);
}
