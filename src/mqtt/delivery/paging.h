/* paging.h: moves the older part of a long queue into the log, and reads it back (M12). */
#ifndef SKYLARK_MQTT_DELIVERY_PAGING_H
#define SKYLARK_MQTT_DELIVERY_PAGING_H

#include "mqtt/state/queue.h"

/* Shortens the queues in engine->long_queues. It appends records, so it must run between
 * operations (M6). */
void mqtt_page_out(struct mqtt_engine *engine);
/* Replaces the confirmed page at `index` with its content. Returns false if the host has put the
 * read off. */
bool mqtt_page_in(struct mqtt_engine *engine, struct queue_owner owner, uint32_t index);

#endif
