/* deliver.h: chooses a client's next message: from its queue, the retained messages or a group. */
#ifndef SKYLARK_MQTT_DELIVERY_DELIVER_H
#define SKYLARK_MQTT_DELIVERY_DELIVER_H

#include "mqtt/state/state.h"

/* Sends a bounded number of messages to a connected client. If more are left, the client is woken
 * when it can go on. It frees no client. */
void mqtt_deliver(struct mqtt_client *client);

#endif
