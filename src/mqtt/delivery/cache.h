/* cache.h: copies of recent messages, so that a fan-out reads and decodes each message once. */
#ifndef SKYLARK_MQTT_DELIVERY_CACHE_H
#define SKYLARK_MQTT_DELIVERY_CACHE_H

#include "mqtt/state/state.h"

/* Keeps a message that has just been routed, unless it is large. */
void mqtt_cache_put(struct mqtt_engine *engine, const struct mqtt_message *message,
                    int64_t log_offset);
/* Finds a delivery's message in the cache, among the retained messages, or in the log. The result
 * may lack its client_id. It lasts until the next call here, or change of the retained messages. */
enum mqtt_read mqtt_cache_load(struct mqtt_engine *engine, const struct delivery *delivery,
                               const struct mqtt_message **out);
/* Releases the copy of the last large message. */
void mqtt_cache_trim(struct mqtt_engine *engine);
void mqtt_cache_free(struct mqtt_engine *engine);

#endif
