/* session.h: creates and frees sessions and their wills. It writes no journal entry. */
#ifndef SKYLARK_MQTT_STATE_SESSION_H
#define SKYLARK_MQTT_STATE_SESSION_H

#include "mqtt/state/state.h"

/* No session may have that client id or that id. */
struct session *mqtt_session_new(struct mqtt_engine *engine, uint64_t id, struct slice client_id);
/* The session must have no client. Its groups remain, even without members. */
void mqtt_session_free(struct mqtt_engine *engine, struct session *session);
/* Copies the identity. */
void mqtt_session_set_identity(struct mqtt_engine *engine, struct session *session,
                               const struct mqtt_identity *identity);
/* Replaces the will by a copy, or removes it if `will` is NULL. */
void mqtt_session_set_will(struct mqtt_engine *engine, struct session *session,
                           const struct will *will);

/* Both return what counts against mqttMaxSessionStateBytes. `will` may be NULL. */
int64_t mqtt_session_cost(struct slice client_id);
int64_t mqtt_will_cost(const struct will *will);

#endif
