/* send.h: starts, sends and resends the deliveries of a connected client. */
#ifndef SKYLARK_MQTT_DELIVERY_SEND_H
#define SKYLARK_MQTT_DELIVERY_SEND_H

#include "mqtt/state/state.h"

/* Returns whether a PUBLISH may be written now. If not, the client is woken when that changes. */
bool mqtt_send_is_possible(struct mqtt_client *client);

/* Flights outlive their connection, so their total needs a limit too. */
static inline bool client_has_window(const struct mqtt_client *client)
{
    enum { FLIGHTS_RESERVE = 16 };
    const struct mqtt_engine *engine = client->engine;
    if (client->session->flights.count >= client->window) return false;
    return usually(engine->flight_weight < engine->config->max_queued_total) ||
           client->session->flight_weight < FLIGHTS_RESERVE;
}

/* Checks the session's rights and its client's Maximum Packet Size. If the session may have the
 * message and has a client, the packet is left encoded for mqtt_send_start(). */
bool mqtt_send_prepare(struct mqtt_engine *engine, struct session *session,
                       const struct delivery *delivery, const struct mqtt_message *message,
                       enum mqtt_drop *out_why);

/* Takes a prepared delivery, and sends it as soon as it may be sent. With `after_journal` that is
 * not before the pending journal entries are confirmed. Unless it is of QoS 0 and can be sent at
 * once, the window must have room. */
void mqtt_send_start(struct mqtt_client *client, struct delivery delivery,
                     const struct mqtt_message *message, uint64_t group_id, bool after_journal);

/* Sends the flights that have not been sent on this connection, in their order (M8). */
void mqtt_send_flights(struct mqtt_client *client);

/* Handles a PUBACK, PUBREC or PUBCOMP. */
struct mqtt_verdict mqtt_send_acknowledged(struct mqtt_client *client,
                                           const struct mqtt_packet *packet);

#endif
