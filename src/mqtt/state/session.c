#include "mqtt/state/session.h"

#include "mqtt/state/deadlines.h"
#include "mqtt/state/flights.h"
#include "mqtt/state/queue.h"
#include "mqtt/state/subscription.h"

#include <assert.h>

/* The session and the map each hold the client id. mqttMaxSessions bounds the fixed part. */
int64_t mqtt_session_cost(struct slice client_id)
{
    return 2 * (int64_t)client_id.n;
}

int64_t mqtt_will_cost(const struct will *will)
{
    if (!will) return 0;
    const struct mqtt_message *message = &will->message;
    return (int64_t)(sizeof *will + message->topic.n + message->payload.n + message->properties.n);
}

struct session *mqtt_session_new(struct mqtt_engine *engine, uint64_t id, struct slice client_id)
{
    struct session *session = must_zero(sizeof *session + client_id.n);
    uint8_t *room = (uint8_t *)(session + 1);
    session->client_id = place_bytes(&room, client_id);
    session->id = id;
    session->slot = slots_add(&engine->session_slots, session);
    list_init(&session->retaining);
    list_init(&session->shared);
    list_init(&session->subscriptions);
    map_put(&engine->sessions, client_id, session);
    count_state_bytes(engine, &session->claim, mqtt_session_cost(client_id));
    return session;
}

void mqtt_session_free(struct mqtt_engine *engine, struct session *session)
{
    assert(!session->client);
    LIST_EACH(&session->subscriptions, node)
        mqtt_subscription_free(engine, LIST_OWNER(node, struct subscription, node));
    mqtt_session_set_will(engine, session, NULL);
    mqtt_queue_clear(engine, &session->queue);
    mqtt_flight_clear(engine, session);
    mqtt_received_clear(engine, session);
    mqtt_deadline_clear(engine, session);
    slots_remove(&engine->session_slots, session->slot);
    map_remove(&engine->sessions, session->client_id);
    engine->session_bytes -= mqtt_session_cost(session->client_id);
    pool_claim_release(&session->claim);
    pool_claim_release(&session->slot_claim);
    free((void *)session->identity.user.p);
    free(session);
}

void mqtt_session_set_identity(struct mqtt_engine *engine, struct session *session,
                               const struct mqtt_identity *identity)
{
    char *user = identity->user.n ? must_dup(identity->user) : NULL;
    free((void *)session->identity.user.p);
    session->identity = *identity;
    session->identity.user = slice_of(user, identity->user.n);
    pool_claim_set(&session->claim, &engine->state_pool, session->identity.user,
                   session->claim.amount);
    pool_claim_set(&session->slot_claim, &engine->session_pool, session->identity.user, 1);
    session->identity.client_id = session->client_id;
}

void mqtt_session_set_will(struct mqtt_engine *engine, struct session *session,
                           const struct will *will)
{
    count_state_bytes(engine, &session->claim,
                      mqtt_will_cost(will) - mqtt_will_cost(session->will));
    free(session->will);
    session->will = NULL;
    if (!will) return;
    struct will *copy = must_alloc((size_t)mqtt_will_cost(will));
    *copy = *will;
    uint8_t *room = (uint8_t *)(copy + 1);
    copy->message.topic = place_bytes(&room, will->message.topic);
    copy->message.payload = place_bytes(&room, will->message.payload);
    copy->message.properties = place_bytes(&room, will->message.properties);
    copy->message.client_id = session->client_id;
    session->will = copy;
}
