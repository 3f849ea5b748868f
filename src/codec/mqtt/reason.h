/* reason.h: the reason codes of MQTT 5.0 (section 2.4), and what stands for them in 3.1.1.
 * Skylark uses the 5.0 codes for both versions; only the packet codec translates. Thread: any. */
#ifndef SKYLARK_CODEC_MQTT_REASON_H
#define SKYLARK_CODEC_MQTT_REASON_H

#include <stdbool.h>

/* Codes from 0x80 on are failures. */
enum mqtt_reason {
    MQTT_SUCCESS = 0x00, /* Also normal disconnection, and granted QoS 0. */
    MQTT_GRANTED_QOS_1 = 0x01,
    MQTT_GRANTED_QOS_2 = 0x02,
    MQTT_DISCONNECT_WITH_WILL = 0x04,
    MQTT_NO_MATCHING_SUBSCRIBERS = 0x10,
    MQTT_NO_SUBSCRIPTION_EXISTED = 0x11,
    MQTT_CONTINUE_AUTHENTICATION = 0x18,
    MQTT_REAUTHENTICATE = 0x19,
    MQTT_UNSPECIFIED_ERROR = 0x80,
    MQTT_MALFORMED_PACKET = 0x81,
    MQTT_PROTOCOL_ERROR = 0x82,
    MQTT_IMPLEMENTATION_ERROR = 0x83,
    MQTT_UNSUPPORTED_VERSION = 0x84,
    MQTT_CLIENT_ID_INVALID = 0x85,
    MQTT_BAD_USER_OR_PASSWORD = 0x86,
    MQTT_NOT_AUTHORIZED = 0x87,
    MQTT_SERVER_UNAVAILABLE = 0x88,
    MQTT_SERVER_BUSY = 0x89,
    MQTT_BANNED = 0x8A,
    MQTT_SERVER_SHUTTING_DOWN = 0x8B,
    MQTT_BAD_AUTHENTICATION_METHOD = 0x8C,
    MQTT_KEEP_ALIVE_TIMEOUT = 0x8D,
    MQTT_SESSION_TAKEN_OVER = 0x8E,
    MQTT_TOPIC_FILTER_INVALID = 0x8F,
    MQTT_TOPIC_NAME_INVALID = 0x90,
    MQTT_PACKET_ID_IN_USE = 0x91,
    MQTT_PACKET_ID_NOT_FOUND = 0x92,
    MQTT_RECEIVE_MAXIMUM_EXCEEDED = 0x93,
    MQTT_TOPIC_ALIAS_INVALID = 0x94,
    MQTT_PACKET_TOO_LARGE = 0x95,
    MQTT_MESSAGE_RATE_TOO_HIGH = 0x96,
    MQTT_QUOTA_EXCEEDED = 0x97,
    MQTT_ADMINISTRATIVE_ACTION = 0x98,
    MQTT_PAYLOAD_FORMAT_INVALID = 0x99,
    MQTT_RETAIN_NOT_SUPPORTED = 0x9A,
    MQTT_QOS_NOT_SUPPORTED = 0x9B,
    MQTT_USE_ANOTHER_SERVER = 0x9C,
    MQTT_SERVER_MOVED = 0x9D,
    MQTT_SHARED_NOT_SUPPORTED = 0x9E,
    MQTT_CONNECTION_RATE_EXCEEDED = 0x9F,
    MQTT_MAXIMUM_CONNECT_TIME = 0xA0,
    MQTT_SUBSCRIPTION_IDS_NOT_SUPPORTED = 0xA1,
    MQTT_WILDCARDS_NOT_SUPPORTED = 0xA2,
};

/* The outcome of a check: MQTT_SUCCESS and NULL, or a reason code and a static text. */
struct mqtt_verdict {
    int reason;
    const char *text;
};

#define MQTT_ACCEPTED ((struct mqtt_verdict){MQTT_SUCCESS, NULL})

static inline struct mqtt_verdict mqtt_refuse(int reason, const char *text)
{
    return (struct mqtt_verdict){reason, text};
}

static inline bool mqtt_reason_is_failure(int reason)
{
    return reason >= MQTT_UNSPECIFIED_ERROR;
}

/* Returns the standard's name in lower case, such as "not authorized"; or "unknown reason". */
const char *mqtt_reason_name(int reason);

/* Returns whether a 5.0 packet of that enum mqtt_type may carry the code. */
bool mqtt_reason_is_allowed(int reason, int packet_type);

/* Returns the 3.1.1 CONNACK return code, 0 to 5. -1: there is none, and a server closes the
 * connection without a CONNACK (MQTT-3.2.2-6). */
int mqtt_reason_to_return_code(int reason);

/* Returns the reason code for a 3.1.1 CONNACK return code; -1 for a reserved one. */
int mqtt_reason_from_return_code(int return_code);

#endif
