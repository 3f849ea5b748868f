#include "mqtt/delivery/send.h"

#include "mqtt/delivery/addresses.h"
#include "mqtt/delivery/cache.h"
#include "mqtt/journal/entries.h"
#include "mqtt/journal/journal.h"
#include "mqtt/protocol/replies.h"
#include "mqtt/run.h"
#include "mqtt/state/flights.h"
#include "mqtt/state/limits.h"
#include "mqtt/state/queue.h"

enum { DUP_FLAG = 0x08, FLIGHTS_PER_STEP = 16 };

bool mqtt_send_is_possible(struct mqtt_client *client)
{
    struct mqtt_engine *engine = client->engine;
    if (!client->conn || client->blocked) return false;
    if (rarely(client->output_deferred)) return false;
    if (rarely(!ticket_is_confirmed(engine, client->connack_ticket))) {
        client_await_confirmation(client);
        return false;
    }
    /* A group can get here before the client is served, with CONNACK or SUBACK still queued. */
    if (client->replies.n) mqtt_replies_flush(client);
    client->blocked = !engine->host->can_write(client->conn);
    return !client->blocked;
}

/* Returns the properties that differ between subscribers. */
static struct slice own_properties(struct mqtt_engine *engine, const struct delivery *delivery,
                                   const struct mqtt_message *message)
{
    struct buf *block = &engine->properties;
    buf_clear(block);
    if (message->expires_ms) { /* [MQTT-3.3.2-6] */
        int64_t left_s = (message->expires_ms - tasks_wall_ms(engine->tasks) - 1) / 1000 + 1;
        if (left_s < 1) left_s = 1;
        if (left_s > UINT32_MAX) left_s = UINT32_MAX;
        mqtt_property_put_number(block, MQTT_PROP_MESSAGE_EXPIRY, (uint32_t)left_s);
    }
    for (uint32_t i = 0; i < delivery->id_count; i++)
        mqtt_property_put_number(block, MQTT_PROP_SUBSCRIPTION_ID, delivery_ids(delivery)[i]);
    return buf_slice(block);
}

/* Leaves the PUBLISH up to its payload in engine->packet. Returns false if it is too large. */
static bool encode(struct mqtt_client *client, const struct delivery *delivery,
                   const struct mqtt_message *message, struct slice topic)
{
    struct mqtt_engine *engine = client->engine;
    struct mqtt_packet packet;
    packet.type = MQTT_PUBLISH;
    packet.version = client->version;
    packet.packet_id = 1;
    packet.properties = (struct mqtt_properties){.block = message->properties};
    packet.publish = (struct mqtt_publish){.topic = topic,
                                           .payload = message->payload,
                                           .qos = delivery->qos,
                                           .retain = delivery->retain};
    struct slice own = SLICE("");
    if (client->version == MQTT_V5) own = own_properties(engine, delivery, message);
    if (mqtt_publish_size(&packet, own) > client->max_packet_bytes) return false;
    buf_clear(&engine->packet);
    mqtt_publish_encode_head(&packet, own, &engine->packet);
    return true;
}

bool mqtt_send_prepare(struct mqtt_engine *engine, struct session *session,
                       const struct delivery *delivery, const struct mqtt_message *message,
                       enum mqtt_drop *out_why)
{
    engine->budget--;
    struct slice topic = message->topic;
    if (rarely(message->queue_topics.n)) topic = mqtt_topic_for_session(engine, session, message);
    if (!engine->host->may_receive(engine->ctx, &session->identity, message->store_topic, topic)) {
        *out_why = MQTT_DROP_NOT_AUTHORIZED;
        return false;
    }
    if (session->client && !encode(session->client, delivery, message, topic)) {
        *out_why = MQTT_DROP_TOO_LARGE; /* [MQTT-3.1.2-25] */
        return false;
    }
    return true;
}

RARE_PATH static void wait_for_quota(struct mqtt_client *client)
{
    struct mqtt_engine *engine = client->engine;
    client->output_deferred = true;
    list_add_once(&engine->deferred, &client->deferred_node);
    mqtt_queue_hold(engine, (struct queue_owner){.session = client->session});
    LIST_EACH(&client->session->shared, node) {
        struct group *group = LIST_OWNER(node, struct subscription, shared_node)->group;
        mqtt_queue_hold(engine, (struct queue_owner){.group = group});
    }
}

/* Returns false if the delivery has to wait, as a flight that is not sent yet. */
static bool charge(struct mqtt_client *client, const struct mqtt_message *message)
{
    struct mqtt_engine *engine = client->engine;
    const struct session *session = client->session;
    if (rarely(client->output_deferred)) return false;
    if (!engine->host->charge_delivery ||
        engine->host->charge_delivery(engine->ctx, &session->identity, session->client_id,
                                      message)) {
        client->has_had_turn = true;
        return true;
    }
    wait_for_quota(client);
    return false;
}

static void write_prepared(struct mqtt_client *client, const struct mqtt_message *message, int qos)
{
    struct mqtt_engine *engine = client->engine;
    engine->totals.sent[qos]++;
    engine->budget -= (int64_t)(message->payload.n / BYTES_PER_STEP);
    engine->host->write(client->conn, buf_slice(&engine->packet), message->payload);
}

/* Completes the prepared packet for the first flight that has not been sent, and writes it. */
static void write_flight(struct mqtt_client *client, struct flight *flight,
                         const struct mqtt_message *message)
{
    if (!flight->delivery.qos) {
        write_prepared(client, message, 0);
        mqtt_flight_remove(client->engine, client->session, client->sent_count);
        return;
    }
    uint8_t *head = client->engine->packet.p;
    if (flight->maybe_sent) head[0] |= DUP_FLAG; /* [MQTT-3.3.1-1] */
    size_t length_end = 1;
    while (head[length_end++] >= 0x80) {
    }
    put_be16(head + length_end + sizeof(uint16_t) + get_be16(head + length_end), flight->packet_id);
    write_prepared(client, message, flight->delivery.qos);
    flight->maybe_sent = true;
    client->sent_count++;
}

void mqtt_send_start(struct mqtt_client *client, struct delivery delivery,
                     const struct mqtt_message *message, uint64_t group_id, bool after_journal)
{
    struct mqtt_engine *engine = client->engine;
    struct session *session = client->session;
    bool is_next = client->sent_count == session->flights.count;
    if (!delivery.qos && is_next && !after_journal && charge(client, message)) {
        write_prepared(client, message, 0);
        delivery_done(&delivery);
        return;
    }
    struct flight started = {.delivery = delivery, .group_id = group_id};
    if (delivery.qos) started.packet_id = mqtt_flight_next_id(session);
    struct flight *flight = mqtt_flight_add(engine, session, &started);
    if (flight_is_journaled(session, flight)) {
        mqtt_note_flight(engine, session, flight);
        after_journal |= delivery.qos == 2;
    }
    if (after_journal) {
        flight->ticket = mqtt_journal_hurry(engine);
        client_await_confirmation(client);
    } else if (is_next && charge(client, message)) {
        write_flight(client, flight, message);
    }
}

static void end_flight(struct mqtt_client *client, uint32_t index)
{
    struct session *session = client->session;
    const struct flight *flight = flight_at(session, index);
    if (flight_is_journaled(session, flight))
        mqtt_note_packet_id(client->engine, ENTRY_FLIGHT_END, session, flight->packet_id);
    mqtt_flight_remove(client->engine, session, index);
}

/* PUBREL lets the client forget the packet id, so a replay must never resend the PUBLISH (M1). */
static void send_release(struct mqtt_client *client, struct flight *flight)
{
    struct mqtt_engine *engine = client->engine;
    if (!flight->released && flight_is_journaled(client->session, flight)) {
        mqtt_note_packet_id(engine, ENTRY_FLIGHT_RELEASED, client->session, flight->packet_id);
        flight->ticket = mqtt_journal_hurry(engine);
    }
    flight->released = flight->release_sent = true;
    mqtt_reply_ack(client, MQTT_PUBREL, flight->packet_id, MQTT_SUCCESS, flight->ticket);
}

/* A client that has got a QoS 2 message keeps its packet id until PUBREL, and would take the next
 * message with that id for a duplicate. */
static void abandon_flight(struct mqtt_client *client, struct flight *flight, enum mqtt_drop why)
{
    mqtt_count_drop(client->engine, client->session, why);
    if (flight->delivery.qos == 2 && flight->maybe_sent) {
        send_release(client, flight);
    } else {
        end_flight(client, client->sent_count);
    }
}

/* Returns false if the flight has to wait. A started delivery does not expire [MQTT-4.3.3-7]. */
static bool send_publish(struct mqtt_client *client, struct flight *flight)
{
    struct mqtt_engine *engine = client->engine;
    if (!ticket_is_confirmed(engine, flight->ticket)) {
        client_await_confirmation(client);
        return false;
    }
    if (client->sent_count >= client->window || !mqtt_send_is_possible(client)) return false;
    const struct mqtt_message *message = NULL;
    enum mqtt_read read = mqtt_cache_load(engine, &flight->delivery, &message);
    if (read == MQTT_READ_LATER) {
        client_await_read(client);
        return false;
    }
    enum mqtt_drop why = MQTT_DROP_DELETED;
    if (read == MQTT_READ_READY &&
        mqtt_send_prepare(engine, client->session, &flight->delivery, message, &why)) {
        if (!charge(client, message)) return false;
        write_flight(client, flight, message);
    } else {
        abandon_flight(client, flight, why);
    }
    return true;
}

/* A full window or a quota must not delay a PUBREL [MQTT-3.3.4-10]. */
static void send_due_releases(struct mqtt_client *client)
{
    client->releases_due = false;
    for (uint32_t i = client->sent_count; i < client->session->flights.count; i++) {
        struct flight *flight = flight_at(client->session, i);
        if (flight->released && !flight->release_sent) send_release(client, flight);
    }
}

void mqtt_send_flights(struct mqtt_client *client)
{
    struct session *session = client->session;
    while (client->sent_count < session->flights.count && client->engine->budget > 0) {
        struct flight *flight = flight_at(session, client->sent_count);
        if (flight->released) {
            if (!flight->release_sent) send_release(client, flight);
            client->sent_count++;
        } else if (!send_publish(client, flight)) {
            break;
        }
    }
    if (rarely(client->releases_due) &&
        (client->sent_count >= client->window || client->output_deferred))
        send_due_releases(client);
}

static bool is_expected(const struct flight *flight, enum mqtt_type type)
{
    if (flight->delivery.qos == 1) return type == MQTT_PUBACK;
    return type == MQTT_PUBREC || (type == MQTT_PUBCOMP && flight->released);
}

struct mqtt_verdict mqtt_send_acknowledged(struct mqtt_client *client,
                                           const struct mqtt_packet *packet)
{
    struct session *session = client->session;
    bool asks_release = packet->type == MQTT_PUBREC && !mqtt_reason_is_failure(packet->reason);
    uint32_t index = session->flights.count;
    bool is_known = mqtt_flight_find(session, packet->packet_id, &index);
    client->engine->input_budget -= index / FLIGHTS_PER_STEP;
    if (!is_known || !flight_at(session, index)->maybe_sent) {
        if (asks_release)
            mqtt_reply_ack(client, MQTT_PUBREL, packet->packet_id, MQTT_PACKET_ID_NOT_FOUND, 0);
        return MQTT_ACCEPTED;
    }
    struct flight *flight = flight_at(session, index);
    if (!is_expected(flight, packet->type))
        return mqtt_refuse(MQTT_PROTOCOL_ERROR, "the acknowledgement does not fit the message");
    if (asks_release) {
        send_release(client, flight);
    } else {
        end_flight(client, index);
    }
    return MQTT_ACCEPTED;
}
