/* handlers.h: what a client's packets do. No handler frees its client. */
#ifndef SKYLARK_MQTT_PROTOCOL_HANDLERS_H
#define SKYLARK_MQTT_PROTOCOL_HANDLERS_H

#include "mqtt/state/state.h"

/* A handler's verdict is MQTT_ACCEPTED; or a failure, which ends the connection; or this one: the
 * packet must be handled again later, and the client is on a list that sees to that. */
#define HANDLE_LATER ((struct mqtt_verdict){MQTT_PUBLISH_LATER, NULL})

struct mqtt_verdict mqtt_handle_connect(struct mqtt_client *client,
                                        const struct mqtt_packet *packet);
struct mqtt_verdict mqtt_handle_disconnect(struct mqtt_client *client,
                                           const struct mqtt_packet *packet);
struct mqtt_verdict mqtt_handle_publish(struct mqtt_client *client,
                                        const struct mqtt_packet *packet);
struct mqtt_verdict mqtt_handle_pubrel(struct mqtt_client *client,
                                       const struct mqtt_packet *packet);
struct mqtt_verdict mqtt_handle_subscribe(struct mqtt_client *client,
                                          const struct mqtt_packet *packet);
struct mqtt_verdict mqtt_handle_unsubscribe(struct mqtt_client *client,
                                            const struct mqtt_packet *packet);

/* Returns whether clients may not publish to the topic: "$SYS" and "$share" are the server's. */
bool mqtt_topic_is_reserved(struct slice topic);
void mqtt_aliases_free(struct mqtt_client *client);

#endif
