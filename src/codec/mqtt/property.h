/* property.h: the properties of MQTT 5.0 packets (section 2.2.2).
 *
 * A "block" is a sequence of encoded properties without the length in front. Decoding checks a
 * block and indexes it; for encoding, the caller builds a block with mqtt_property_put_*().
 * Thread: any.
 */
#ifndef SKYLARK_CODEC_MQTT_PROPERTY_H
#define SKYLARK_CODEC_MQTT_PROPERTY_H

#include "base/buf.h"
#include "codec/mqtt/reason.h"

enum mqtt_property_id {
    MQTT_PROP_PAYLOAD_FORMAT = 0x01,
    MQTT_PROP_MESSAGE_EXPIRY = 0x02,
    MQTT_PROP_CONTENT_TYPE = 0x03,
    MQTT_PROP_RESPONSE_TOPIC = 0x08,
    MQTT_PROP_CORRELATION_DATA = 0x09,
    MQTT_PROP_SUBSCRIPTION_ID = 0x0B,
    MQTT_PROP_SESSION_EXPIRY = 0x11,
    MQTT_PROP_ASSIGNED_CLIENT_ID = 0x12,
    MQTT_PROP_SERVER_KEEP_ALIVE = 0x13,
    MQTT_PROP_AUTHENTICATION_METHOD = 0x15,
    MQTT_PROP_AUTHENTICATION_DATA = 0x16,
    MQTT_PROP_REQUEST_PROBLEM_INFO = 0x17,
    MQTT_PROP_WILL_DELAY = 0x18,
    MQTT_PROP_REQUEST_RESPONSE_INFO = 0x19,
    MQTT_PROP_RESPONSE_INFO = 0x1A,
    MQTT_PROP_SERVER_REFERENCE = 0x1C,
    MQTT_PROP_REASON_STRING = 0x1F,
    MQTT_PROP_RECEIVE_MAXIMUM = 0x21,
    MQTT_PROP_TOPIC_ALIAS_MAXIMUM = 0x22,
    MQTT_PROP_TOPIC_ALIAS = 0x23,
    MQTT_PROP_MAXIMUM_QOS = 0x24,
    MQTT_PROP_RETAIN_AVAILABLE = 0x25,
    MQTT_PROP_USER = 0x26,
    MQTT_PROP_MAXIMUM_PACKET_SIZE = 0x27,
    MQTT_PROP_WILDCARDS_AVAILABLE = 0x28,
    MQTT_PROP_SUBSCRIPTION_IDS_AVAILABLE = 0x29,
    MQTT_PROP_SHARED_AVAILABLE = 0x2A,
};

/* In place of an enum mqtt_type: the will properties of CONNECT. */
enum { MQTT_WILL_PROPERTIES = 0 };

struct mqtt_properties {
    struct slice block;
    uint64_t present; /* Bit `id` is set for each property in the block. Encoders ignore it. */
};

/* The bits of `present` for the properties that a server passes on unchanged. */
#define MQTT_FORWARDED_PROPERTIES                                                                  \
    (1ULL << MQTT_PROP_PAYLOAD_FORMAT | 1ULL << MQTT_PROP_CONTENT_TYPE |                           \
     1ULL << MQTT_PROP_RESPONSE_TOPIC | 1ULL << MQTT_PROP_CORRELATION_DATA |                       \
     1ULL << MQTT_PROP_USER)

struct mqtt_property {
    enum mqtt_property_id id;
    uint32_t number;      /* Of an integer. */
    struct slice name;    /* Of a user property. */
    struct slice value;   /* Of a string, binary data or user property. */
    struct slice encoded; /* The whole property, from its identifier on. */
};

/* Checks a block for a packet type: identifiers, lengths, UTF-8, duplicates and ranges. */
struct mqtt_verdict mqtt_properties_decode(struct slice block, int packet_type,
                                           struct mqtt_properties *out);

/* Takes the next property off the front of a block. Returns false at its end or at bad bytes. */
bool mqtt_property_next(struct slice *rest, struct mqtt_property *out);

static inline bool mqtt_has_property(const struct mqtt_properties *properties,
                                     enum mqtt_property_id id)
{
    return properties->present >> id & 1;
}

/* Returns the first integer property with that identifier, or `absent`. */
uint32_t mqtt_property_number(const struct mqtt_properties *properties, enum mqtt_property_id id,
                              uint32_t absent);

/* Returns a string or binary property; p is NULL if it is absent. */
struct slice mqtt_property_bytes(const struct mqtt_properties *properties,
                                 enum mqtt_property_id id);

/* Returns the properties of a PUBLISH or will that belong in struct mqtt_message. The result is
 * the block itself if it has no others, and else is in `scratch`, which is cleared first. */
struct slice mqtt_properties_to_forward(const struct mqtt_properties *properties,
                                        struct buf *scratch);

/* Each appends one property to a block. The value must fit the property's type. */
void mqtt_property_put_number(struct buf *block, enum mqtt_property_id id, uint32_t number);
void mqtt_property_put_bytes(struct buf *block, enum mqtt_property_id id, struct slice value);
void mqtt_property_put_user(struct buf *block, struct slice name, struct slice value);

#endif
