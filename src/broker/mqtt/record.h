/* record.h: which records of the commit log are MQTT messages (docs/protocol/mqtt.md).
 *
 * A seal is a negative number in the record's prepared transaction offset. No client can set it,
 * and the write gate removes it from every copy (invariant H2). No I/O; any thread.
 */
#ifndef SKYLARK_BROKER_MQTT_RECORD_H
#define SKYLARK_BROKER_MQTT_RECORD_H

#include "codec/message.h"
#include "mqtt/mqtt.h"

/* The first property of a record in MQTT_OUTBOX_TOPIC or MQTT_FEED_TOPIC: its RocketMQ topic. */
#define MQTT_REAL_TOPIC "REAL_TOPIC"

/* Seals lie below this number, and those of mirrors above it. */
#define MQTT_SEAL_LIMIT (-(INT64_C(1) << 49))
/* The prepared offset of a message that was forwarded from an outbox. Its subscribers already have
 * it, so it is neither routed nor fed. The write gate lets this value pass. */
#define MQTT_FORWARDED (MQTT_SEAL_LIMIT)

/* Returns the prepared offset of a publish, or of a fed copy. */
int64_t mqtt_record_seal(struct mqtt_seal seal);
/* Returns false if the record has no seal. */
bool mqtt_record_read_seal(const struct message *record, struct mqtt_seal *out);

/* Returns whether the record is a RocketMQ producer's message to MQTT subscribers. It depends only
 * on the arguments. For a batch in one record, it returns whether any of its messages is. */
bool mqtt_record_is_addressed(const struct message *record, struct slice default_topic);

#endif
