/* subscription.h: creates and frees subscriptions and groups. It writes no journal entry.
 * Filters are valid, and a shared one includes its "$share/NAME/". */
#ifndef SKYLARK_MQTT_STATE_SUBSCRIPTION_H
#define SKYLARK_MQTT_STATE_SUBSCRIPTION_H

#include "mqtt/state/state.h"

/* Returns NULL if the session has no subscription with exactly that filter. */
struct subscription *mqtt_subscription_find(struct session *session, struct slice filter);
/* `group` is NULL unless the filter is shared. The caller sets the options. */
struct subscription *mqtt_subscription_new(struct mqtt_engine *engine, struct session *session,
                                           struct slice filter, struct group *group);
/* Its group remains, even without members. */
void mqtt_subscription_free(struct mqtt_engine *engine, struct subscription *subscription);
/* Returns what a subscription counts against mqttMaxSessionStateBytes, with its group. */
int64_t mqtt_subscription_cost(struct slice filter);

/* Makes the subscription owed the retained messages below `end_offset`, after all that its session
 * is owed already. It replaces what the subscription was owed. */
void mqtt_subscription_owe_retained(struct subscription *subscription, int64_t end_offset,
                                    struct slice position);
/* It is harmless if nothing is owed. */
void mqtt_subscription_end_retained(struct subscription *subscription);

struct group *mqtt_group_new(struct mqtt_engine *engine, uint64_t id, struct slice filter);
/* The group must have no members. */
void mqtt_group_free(struct mqtt_engine *engine, struct group *group);

#endif
