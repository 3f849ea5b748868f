/* limits.h: counts and logs the limits that clients reach. */
#ifndef SKYLARK_MQTT_STATE_LIMITS_H
#define SKYLARK_MQTT_STATE_LIMITS_H

#include "base/memory_budget.h"
#include "mqtt/state/state.h"

enum {
    CLIENT_ID_MAX_BYTES = 1024,
    TOPIC_ALIAS_MAX = 64,
    LOGGED_TEXT_MAX_BYTES = 128,
};

struct logged_text {
    char text[4 * LOGGED_TEXT_MAX_BYTES + 1];
};

/* Returns the start of a client's text, escaped for use between quotes in a log line. */
struct logged_text mqtt_logged_text(struct slice text);

/* Counts a refusal, and logs at most one per limit in 10 s. `subject` is a client id, a shared
 * filter or a topic. */
void mqtt_limit_reached(struct mqtt_engine *engine, enum mqtt_limit limit, struct slice subject);

/* Counts and logs a refusal because a user has reached its quota, or its share of `limit`. */
void mqtt_share_reached(struct mqtt_engine *engine, enum mqtt_limit limit, struct slice user);

/* Counts and logs a refusal whose cause is the memory budget, and not the key of `limit`. */
void mqtt_budget_reached(struct mqtt_engine *engine, enum mqtt_limit limit, struct slice subject);

/* Returns NULL if the user's sessions may take so many more bytes. Otherwise it counts a refusal,
 * and returns a static text that names the key. */
const char *mqtt_limit_check_bytes(struct mqtt_engine *engine, int64_t bytes, struct slice user,
                                   struct slice client_id);

/* Counts a message that a session does not get. `session` is NULL for a group. */
void mqtt_count_drop(struct mqtt_engine *engine, struct session *session, enum mqtt_drop why);
/* Brings the memory budget up to date with sessions, queues and retained messages. */
void mqtt_count_memory(struct mqtt_engine *engine);
/* Returns whether the tables of the process are below `level`. */
bool mqtt_has_memory(struct mqtt_engine *engine, enum memory_level level);

#endif
