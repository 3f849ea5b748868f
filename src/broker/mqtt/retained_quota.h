/* retained_quota.h: the quota on a user's retained messages, and their part of the usage record.
 * Thread: broker loop. */
#ifndef SKYLARK_BROKER_MQTT_RETAINED_QUOTA_H
#define SKYLARK_BROKER_MQTT_RETAINED_QUOTA_H

#include "broker/mqtt/state.h"

enum { RETAINED_OWNER_BYTES = 272 };

/* These two are operations of struct mqtt_host. */
bool retained_quota_admit(void *ctx, struct slice user, int64_t bytes);
void retained_quota_count(void *ctx, struct slice user, int64_t bytes);
/* Follows the end of the engine. */
void retained_quota_clear(struct broker *b);

/* Returns the owner of a producer's message: the user whose send is being handled. A copy that a
 * broker makes later has no user, so its topic gets a share. Empty without authentication. */
struct slice retained_quota_owner(const struct mqtt_state *host, struct slice body,
                                  struct slice store_topic, char text[static RETAINED_OWNER_BYTES]);

#endif
