/* deadlines.h: one deadline per session, all served by one timer. Times are monotonic. */
#ifndef SKYLARK_MQTT_STATE_DEADLINES_H
#define SKYLARK_MQTT_STATE_DEADLINES_H

#include "mqtt/state/state.h"

/* Sets or moves the session's deadline. */
void mqtt_deadline_set(struct mqtt_engine *engine, struct session *session, int64_t due_ms);
/* It is harmless if the session has none. */
void mqtt_deadline_clear(struct mqtt_engine *engine, struct session *session);
/* Clears the earliest deadline and returns its session; NULL if none is due. */
struct session *mqtt_deadline_take_due(struct mqtt_engine *engine);
/* Makes engine->deadline_timer fire no later than the earliest deadline. */
void mqtt_deadline_arm(struct mqtt_engine *engine);

#endif
