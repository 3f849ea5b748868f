#include "codec/mqtt/reason.h"

#include "codec/mqtt/packet.h"

enum {
    CONNACK = 1 << MQTT_CONNACK,
    PUBACK = 1 << MQTT_PUBACK | 1 << MQTT_PUBREC,
    PUBREL = 1 << MQTT_PUBREL | 1 << MQTT_PUBCOMP,
    SUBACK = 1 << MQTT_SUBACK,
    UNSUBACK = 1 << MQTT_UNSUBACK,
    DISCONNECT = 1 << MQTT_DISCONNECT,
    AUTH = 1 << MQTT_AUTH,
    MOST = CONNACK | PUBACK | SUBACK | UNSUBACK | DISCONNECT,
};

/* Table 2-6 of MQTT 5.0. */
static const struct reason_row {
    const char *name;
    unsigned packets;
} rows[] = {
    [MQTT_SUCCESS] = {"success", MOST | PUBREL | AUTH},
    [MQTT_GRANTED_QOS_1] = {"granted QoS 1", SUBACK},
    [MQTT_GRANTED_QOS_2] = {"granted QoS 2", SUBACK},
    [MQTT_DISCONNECT_WITH_WILL] = {"disconnect with will message", DISCONNECT},
    [MQTT_NO_MATCHING_SUBSCRIBERS] = {"no matching subscribers", PUBACK},
    [MQTT_NO_SUBSCRIPTION_EXISTED] = {"no subscription existed", UNSUBACK},
    [MQTT_CONTINUE_AUTHENTICATION] = {"continue authentication", AUTH},
    [MQTT_REAUTHENTICATE] = {"re-authenticate", AUTH},
    [MQTT_UNSPECIFIED_ERROR] = {"unspecified error", MOST},
    [MQTT_MALFORMED_PACKET] = {"malformed packet", CONNACK | DISCONNECT},
    [MQTT_PROTOCOL_ERROR] = {"protocol error", CONNACK | DISCONNECT},
    [MQTT_IMPLEMENTATION_ERROR] = {"implementation specific error", MOST},
    [MQTT_UNSUPPORTED_VERSION] = {"unsupported protocol version", CONNACK},
    [MQTT_CLIENT_ID_INVALID] = {"client identifier not valid", CONNACK},
    [MQTT_BAD_USER_OR_PASSWORD] = {"bad user name or password", CONNACK},
    [MQTT_NOT_AUTHORIZED] = {"not authorized", MOST},
    [MQTT_SERVER_UNAVAILABLE] = {"server unavailable", CONNACK},
    [MQTT_SERVER_BUSY] = {"server busy", CONNACK | DISCONNECT},
    [MQTT_BANNED] = {"banned", CONNACK},
    [MQTT_SERVER_SHUTTING_DOWN] = {"server shutting down", DISCONNECT},
    [MQTT_BAD_AUTHENTICATION_METHOD] = {"bad authentication method", CONNACK | DISCONNECT},
    [MQTT_KEEP_ALIVE_TIMEOUT] = {"keep alive timeout", DISCONNECT},
    [MQTT_SESSION_TAKEN_OVER] = {"session taken over", DISCONNECT},
    [MQTT_TOPIC_FILTER_INVALID] = {"topic filter invalid", SUBACK | UNSUBACK | DISCONNECT},
    [MQTT_TOPIC_NAME_INVALID] = {"topic name invalid", CONNACK | PUBACK | DISCONNECT},
    [MQTT_PACKET_ID_IN_USE] = {"packet identifier in use", PUBACK | SUBACK | UNSUBACK},
    [MQTT_PACKET_ID_NOT_FOUND] = {"packet identifier not found", PUBREL},
    [MQTT_RECEIVE_MAXIMUM_EXCEEDED] = {"receive maximum exceeded", DISCONNECT},
    [MQTT_TOPIC_ALIAS_INVALID] = {"topic alias invalid", DISCONNECT},
    [MQTT_PACKET_TOO_LARGE] = {"packet too large", CONNACK | DISCONNECT},
    [MQTT_MESSAGE_RATE_TOO_HIGH] = {"message rate too high", DISCONNECT},
    [MQTT_QUOTA_EXCEEDED] = {"quota exceeded", CONNACK | PUBACK | SUBACK | DISCONNECT},
    [MQTT_ADMINISTRATIVE_ACTION] = {"administrative action", DISCONNECT},
    [MQTT_PAYLOAD_FORMAT_INVALID] = {"payload format invalid", CONNACK | PUBACK | DISCONNECT},
    [MQTT_RETAIN_NOT_SUPPORTED] = {"retain not supported", CONNACK | DISCONNECT},
    [MQTT_QOS_NOT_SUPPORTED] = {"QoS not supported", CONNACK | DISCONNECT},
    [MQTT_USE_ANOTHER_SERVER] = {"use another server", CONNACK | DISCONNECT},
    [MQTT_SERVER_MOVED] = {"server moved", CONNACK | DISCONNECT},
    [MQTT_SHARED_NOT_SUPPORTED] = {"shared subscriptions not supported", SUBACK | DISCONNECT},
    [MQTT_CONNECTION_RATE_EXCEEDED] = {"connection rate exceeded", CONNACK | DISCONNECT},
    [MQTT_MAXIMUM_CONNECT_TIME] = {"maximum connect time", DISCONNECT},
    [MQTT_SUBSCRIPTION_IDS_NOT_SUPPORTED] = {"subscription identifiers not supported",
                                             SUBACK | DISCONNECT},
    [MQTT_WILDCARDS_NOT_SUPPORTED] = {"wildcard subscriptions not supported", SUBACK | DISCONNECT},
};

/* By 3.1.1 return code. */
static const uint8_t connack_reasons[] = {
    MQTT_SUCCESS,
    MQTT_UNSUPPORTED_VERSION,
    MQTT_CLIENT_ID_INVALID,
    MQTT_SERVER_UNAVAILABLE,
    MQTT_BAD_USER_OR_PASSWORD,
    MQTT_NOT_AUTHORIZED,
};

static bool is_known(int reason)
{
    return reason >= 0 && (size_t)reason < sizeof rows / sizeof *rows && rows[reason].name;
}

const char *mqtt_reason_name(int reason)
{
    return is_known(reason) ? rows[reason].name : "unknown reason";
}

bool mqtt_reason_is_allowed(int reason, int packet_type)
{
    return is_known(reason) && packet_type > 0 && packet_type <= MQTT_AUTH &&
           rows[reason].packets >> packet_type & 1;
}

/* Returns the reason that 3.1.1 has in place of one that it lacks. */
static int nearest_v311_reason(int reason)
{
    switch (reason) {
    case MQTT_BANNED:
    case MQTT_BAD_AUTHENTICATION_METHOD: return MQTT_NOT_AUTHORIZED;
    case MQTT_UNSPECIFIED_ERROR:
    case MQTT_IMPLEMENTATION_ERROR:
    case MQTT_SERVER_BUSY:
    case MQTT_SERVER_SHUTTING_DOWN:
    case MQTT_QUOTA_EXCEEDED:
    case MQTT_USE_ANOTHER_SERVER:
    case MQTT_SERVER_MOVED:
    case MQTT_CONNECTION_RATE_EXCEEDED: return MQTT_SERVER_UNAVAILABLE;
    default: return reason;
    }
}

int mqtt_reason_to_return_code(int reason)
{
    int nearest = nearest_v311_reason(reason);
    for (int code = 0; code < (int)sizeof connack_reasons; code++) {
        if (connack_reasons[code] == nearest) return code;
    }
    return -1;
}

int mqtt_reason_from_return_code(int return_code)
{
    bool is_defined = return_code >= 0 && return_code < (int)sizeof connack_reasons;
    return is_defined ? connack_reasons[return_code] : -1;
}
