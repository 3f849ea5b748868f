/* shared.h: shared subscriptions. A group queues its messages, and gives each to the next member
 * that can take one. */
#ifndef SKYLARK_MQTT_DELIVERY_SHARED_H
#define SKYLARK_MQTT_DELIVERY_SHARED_H

#include "mqtt/state/state.h"

/* Tells the client's groups that it may be able to take a message. With `at_once` they dispatch
 * inside this call, and else they are woken. */
void mqtt_shared_offer(struct mqtt_client *client, bool at_once);
/* Gives a bounded number of messages to members. It frees no client. */
void mqtt_shared_dispatch(struct mqtt_engine *engine, struct group *group);
/* Tells the session's groups that it has got or lost its client. */
void mqtt_shared_set_online(struct mqtt_engine *engine, struct session *session, bool online);

/* Returns the filter's group, which it creates and journals if there is none. */
struct group *mqtt_shared_open(struct mqtt_engine *engine, struct slice filter);
/* Follows the loss of a member: it ends a group without members, and wakes any other. */
void mqtt_shared_review(struct mqtt_engine *engine, struct group *group);
/* Returns the flights of a session that ends to their groups, as far as the standard allows. */
void mqtt_shared_give_back(struct mqtt_engine *engine, struct session *session);

#endif
