/* retain.h: keeps the retained messages within their limits, and finds them by log offset. */
#ifndef SKYLARK_MQTT_STATE_RETAIN_H
#define SKYLARK_MQTT_STATE_RETAIN_H

#include "mqtt/state/state.h"

static inline bool message_is_expired(const struct mqtt_engine *engine,
                                      const struct mqtt_message *message)
{
    return message->expires_ms && message->expires_ms <= tasks_wall_ms(engine->tasks);
}

/* Returns whether the limits allow a message to be retained, and counts a refusal. */
bool mqtt_retain_admits(struct mqtt_engine *engine, const struct mqtt_message *message,
                        struct slice owner, bool is_stored);
/* Stores a message that has the retain flag, whatever the limits; an empty one deletes. It has the
 * owner of the message that it replaces. */
void mqtt_retain_apply(struct mqtt_engine *engine, const struct mqtt_message *message,
                       struct mqtt_ref ref);
/* Makes the topic's message, if there is one, count against a user or against nobody. */
void mqtt_retain_set_owner(struct mqtt_engine *engine, struct slice topic, struct slice owner);
/* Tells the host what each user retains. */
void mqtt_retain_report_all(struct mqtt_engine *engine);
void mqtt_retain_remove(struct mqtt_engine *engine, struct slice topic);
/* Removes at most `max_count` expired messages. */
void mqtt_retain_expire(struct mqtt_engine *engine, int max_count);

/* Lets mqtt_retain_find() return the message for as long as it is retained. A flight needs that,
 * because the log's retention may have deleted the record. */
void mqtt_retain_index(struct mqtt_engine *engine, struct retained *retained);
const struct mqtt_message *mqtt_retain_find(const struct mqtt_engine *engine, int64_t log_offset);

#endif
