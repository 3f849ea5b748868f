#include "mqtt/state/flights.h"

#include "mqtt/state/queue.h"

#include <assert.h>

/* Packet ids run from 1 to 65,535, and then start again. */
static uint16_t id_after(uint16_t id)
{
    return id == UINT16_MAX ? 1 : id + 1;
}

/* Advances to the next run of unused ids. It is needed about once per cycle of ids. */
RARE_PATH static void find_free_ids(struct session *session)
{
    uint64_t used[(UINT16_MAX + 1) / 64] = {0};
    for (uint32_t i = 0; i < session->flights.count; i++) {
        uint16_t id = flight_at(session, i)->packet_id;
        used[id / 64] |= 1ULL << id % 64;
    }
    uint16_t id = id_after(session->packet_id);
    for (; used[id / 64] >> id % 64 & 1; id = id_after(id))
        session->packet_id = id;
    for (; !(used[id / 64] >> id % 64 & 1) && session->free_ids < UINT16_MAX; id = id_after(id))
        session->free_ids++;
}

uint16_t mqtt_flight_next_id(struct session *session)
{
    assert(session->flights.count < UINT16_MAX);
    if (!session->flights.count) session->free_ids = UINT16_MAX;
    if (!session->free_ids) find_free_ids(session);
    session->free_ids--;
    session->packet_id = id_after(session->packet_id);
    return session->packet_id;
}

static void account(struct mqtt_engine *engine, struct session *session,
                    const struct flight *flight, int sign)
{
    int64_t weight = sign * delivery_weight(&flight->delivery);
    session->flight_weight += weight;
    engine->flight_weight += weight;
    engine->totals.in_flight += sign;
}

struct flight *mqtt_flight_add(struct mqtt_engine *engine, struct session *session,
                               const struct flight *flight)
{
    struct flight *added = ring_push(&session->flights, sizeof *added);
    *added = *flight;
    account(engine, session, added, 1);
    return added;
}

/* Clients acknowledge in order, so the search seldom goes far. */
bool mqtt_flight_find(const struct session *session, uint16_t packet_id, uint32_t *out_index)
{
    for (uint32_t i = 0; i < session->flights.count; i++) {
        if (flight_at(session, i)->packet_id != packet_id) continue;
        *out_index = i;
        return true;
    }
    return false;
}

void mqtt_flight_remove(struct mqtt_engine *engine, struct session *session, uint32_t index)
{
    account(engine, session, flight_at(session, index), -1);
    delivery_done(&flight_at(session, index)->delivery);
    ring_remove(&session->flights, index, sizeof(struct flight));
    if (session->client && index < session->client->sent_count) session->client->sent_count--;
}

void mqtt_flight_clear(struct mqtt_engine *engine, struct session *session)
{
    while (session->flights.count)
        mqtt_flight_remove(engine, session, 0);
    ring_done(&session->flights);
}

/* Sets the index at which the id is or belongs. */
static bool find_received(const struct session *session, uint16_t packet_id, size_t *out_index)
{
    const uint16_t *ids = received_ids(session);
    size_t low = 0, high = received_count(session);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (ids[middle] < packet_id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    *out_index = low;
    return low < received_count(session) && ids[low] == packet_id;
}

bool mqtt_received_has(const struct session *session, uint16_t packet_id)
{
    size_t index;
    return find_received(session, packet_id, &index);
}

void mqtt_received_add(struct mqtt_engine *engine, struct session *session, uint16_t packet_id)
{
    size_t index, count = received_count(session);
    if (find_received(session, packet_id, &index)) return;
    buf_take(&session->received, sizeof packet_id);
    uint16_t *place = received_ids(session) + index;
    memmove(place + 1, place, (count - index) * sizeof packet_id);
    *place = packet_id;
    count_state_bytes(engine, &session->claim, sizeof packet_id);
}

bool mqtt_received_remove(struct mqtt_engine *engine, struct session *session, uint16_t packet_id)
{
    size_t index;
    if (!find_received(session, packet_id, &index)) return false;
    session->received.n -= sizeof packet_id;
    uint16_t *place = received_ids(session) + index;
    memmove(place, place + 1, (received_count(session) - index) * sizeof packet_id);
    count_state_bytes(engine, &session->claim, -(int64_t)sizeof packet_id);
    return true;
}

void mqtt_received_clear(struct mqtt_engine *engine, struct session *session)
{
    count_state_bytes(engine, &session->claim, -(int64_t)session->received.n);
    buf_done(&session->received);
}
