/* route.h: puts a message into the queues of its subscribers, and retains it. */
#ifndef SKYLARK_MQTT_DELIVERY_ROUTE_H
#define SKYLARK_MQTT_DELIVERY_ROUTE_H

#include "mqtt/state/state.h"

/* Serves both a message that has just been appended and a replay. It calls no host operation. */
void mqtt_route(struct mqtt_engine *engine, const struct mqtt_message *message, struct mqtt_ref ref,
                struct slice owner);

/* Has the host append a client's message, and routes it. Returns the host's result. */
int mqtt_route_append(struct mqtt_engine *engine, const struct session *publisher,
                      struct mqtt_message *message, struct mqtt_seal seal);

#endif
