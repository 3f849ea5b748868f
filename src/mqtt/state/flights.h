/* flights.h: a session's packet identifiers in both directions, and its deliveries in flight. */
#ifndef SKYLARK_MQTT_STATE_FLIGHTS_H
#define SKYLARK_MQTT_STATE_FLIGHTS_H

#include "mqtt/state/state.h"

static inline struct flight *flight_at(const struct session *session, uint32_t index)
{
    return ring_at(&session->flights, index, sizeof(struct flight));
}

/* A flight of a group is journaled even in a session that is not durable: after a kill it must go
 * to another member. */
static inline bool flight_is_journaled(const struct session *session, const struct flight *flight)
{
    return flight->delivery.qos && (session_is_durable(session) || flight->group_id);
}

/* Returns an unused packet id. The session must have fewer than 65,535 flights. */
uint16_t mqtt_flight_next_id(struct session *session);
/* Takes the flight's delivery. */
struct flight *mqtt_flight_add(struct mqtt_engine *engine, struct session *session,
                               const struct flight *flight);
/* Returns false if no flight has the packet id, which is not 0. */
bool mqtt_flight_find(const struct session *session, uint16_t packet_id, uint32_t *out_index);
void mqtt_flight_remove(struct mqtt_engine *engine, struct session *session, uint32_t index);
void mqtt_flight_clear(struct mqtt_engine *engine, struct session *session);

/* The ids of the client's QoS 2 publishes that await PUBREL. */
static inline size_t received_count(const struct session *session)
{
    return session->received.n / sizeof(uint16_t);
}

static inline uint16_t *received_ids(const struct session *session)
{
    return (uint16_t *)session->received.p;
}

bool mqtt_received_has(const struct session *session, uint16_t packet_id);
void mqtt_received_add(struct mqtt_engine *engine, struct session *session, uint16_t packet_id);
/* Returns whether the session had the id. */
bool mqtt_received_remove(struct mqtt_engine *engine, struct session *session, uint16_t packet_id);
void mqtt_received_clear(struct mqtt_engine *engine, struct session *session);

#endif
