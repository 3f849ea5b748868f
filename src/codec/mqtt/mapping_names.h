/* mapping_names.h: the names and markers that both directions of the mapping use. Internal to
 * codec/mqtt. They are part of the stored format. */
#ifndef SKYLARK_CODEC_MQTT_MAPPING_NAMES_H
#define SKYLARK_CODEC_MQTT_MAPPING_NAMES_H

#include "codec/mqtt/mapping.h"

/* RocketMQ MQTT's. */
#define MAPPED_EXT_DATA SLICE("extData")
#define MAPPED_RETRY_TIMES SLICE("retryTimes")
#define MAPPED_IS_EMPTY SLICE("IS_EMPTY_MSG")
#define EMPTY_PAYLOAD_BODY SLICE("\xE2\x98\x85\r\n\t\xE2\x98\x80")

/* Skylark's. */
#define MAPPED_EXPIRES_MS SLICE("mqttExpiresAt")
#define MAPPED_PAYLOAD_FORMAT SLICE("mqttPayloadFormat")
#define MAPPED_CONTENT_TYPE SLICE("mqttContentType")
#define MAPPED_RESPONSE_TOPIC SLICE("mqttResponseTopic")
#define MAPPED_CORRELATION_DATA SLICE("mqttCorrelationData")
#define MAPPED_BLOCK SLICE("mqttProperties")
#define MAPPED_USER_PREFIX SLICE("mqttUser_")

/* A text is stored as this marker and its Base64 if it contains a separator of the property text,
 * or starts with the marker. No topic name starts with '#'. */
#define ESCAPE_MARKER SLICE("#base64:")

/* Returns whether the mapping, ours or RocketMQ MQTT's, gives the name a meaning. */
static inline bool is_mapping_name(struct slice name)
{
    return slice_starts(name, SLICE("mqtt")) || slice_eq(name, MQTT_MAPPED_TOPIC) ||
           slice_eq(name, MQTT_MAPPED_QOS) || slice_eq(name, MQTT_MAPPED_CLIENT_ID) ||
           slice_eq(name, MAPPED_EXT_DATA) || slice_eq(name, MAPPED_RETRY_TIMES) ||
           slice_eq(name, MAPPED_IS_EMPTY) || slice_eq(name, SLICE("cleanSessionFlag"));
}

#endif
