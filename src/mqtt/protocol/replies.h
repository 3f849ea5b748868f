/* replies.h: the packets other than PUBLISH. Each is written when its ticket is confirmed, and a
 * client's replies keep their order (M1). */
#ifndef SKYLARK_MQTT_PROTOCOL_REPLIES_H
#define SKYLARK_MQTT_PROTOCOL_REPLIES_H

#include "mqtt/state/state.h"

/* Sets the packet's version. Returns false, and sends nothing, if the packet exceeds the client's
 * Maximum Packet Size [MQTT-3.1.2-24]. */
bool mqtt_reply(struct mqtt_client *client, struct mqtt_packet *packet, uint64_t ticket);
/* Sends a PUBACK, PUBREC, PUBREL or PUBCOMP. */
void mqtt_reply_ack(struct mqtt_client *client, enum mqtt_type type, uint16_t packet_id, int reason,
                    uint64_t ticket);
/* Sends a CONNACK or DISCONNECT that refuses, if the client's version has one for the reason. */
void mqtt_reply_refusal(struct mqtt_client *client, enum mqtt_type type,
                        struct mqtt_verdict verdict);
/* Writes the replies whose tickets are confirmed. */
void mqtt_replies_flush(struct mqtt_client *client);

#endif
