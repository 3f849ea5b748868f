/* The mapping between MQTT messages and records. The first byte holds QoS and flags. Then come a
 * topic, a client id, and the rest, which is tried as MQTT 5 properties and as a record's. */
#include "fuzz/fuzz.h"

#include "codec/mqtt/mapping.h"
#include "codec/mqtt/packet.h"
#include "codec/mqtt/topic.h"
#include "codec/stored/properties.h"
#include "codec/stored/reserved_properties.h"

static void expect_valid_publish(const struct mqtt_message *message)
{
    struct mqtt_packet packet = {.type = MQTT_PUBLISH, .version = MQTT_V5, .packet_id = 1};
    packet.properties.block = message->properties;
    packet.publish = (struct mqtt_publish){
        .topic = message->topic, .payload = message->payload, .qos = message->qos};
    struct buf bytes = BUF_EMPTY;
    mqtt_packet_encode(&packet, &bytes);
    FUZZ_EXPECT(!mqtt_packet_decode(buf_slice(&bytes), MQTT_V5, MQTT_FROM_SERVER, &packet).reason);
    FUZZ_EXPECT(!(packet.properties.present & ~MQTT_FORWARDED_PROPERTIES));
    buf_done(&bytes);
}

static void read_record(const struct message *record, enum mqtt_origin origin)
{
    struct buf scratch = BUF_EMPTY;
    struct mqtt_message message;
    struct mqtt_verdict verdict = mqtt_message_from_record(record, origin, &scratch, &message);
    FUZZ_EXPECT(verdict.reason == MQTT_NOT_ADDRESSED ||
                mqtt_record_may_be_addressed(record->properties));
    if (!verdict.reason) expect_valid_publish(&message);
    buf_done(&scratch);
}

/* TAGS and UNIQ_KEY are the mapping's own. */
static void expect_no_more_reserved_properties(struct slice text)
{
    int reserved = 0;
    FUZZ_EXPECT(!memchr(text.p, 0, text.n));
    for (struct slice name, value; properties_next(&text, &name, &value);) {
        reserved += property_is_reserved(name) || name.p[0] == '_';
    }
    FUZZ_EXPECT(reserved == 2);
}

static void round_trip(const struct mqtt_message *message)
{
    struct buf text = BUF_EMPTY, scratch = BUF_EMPTY;
    struct message record = {.topic = SLICE("T")};
    struct mqtt_message read;
    bool fits = mqtt_message_fits_record(message, &scratch);
    if (mqtt_message_to_record(message, SLICE("KEY"), &text, &record).reason) {
        FUZZ_EXPECT(!fits);
    } else {
        expect_no_more_reserved_properties(record.properties);
        FUZZ_EXPECT(!mqtt_message_from_record(&record, MQTT_ORIGIN_DEVICE, &scratch, &read).reason);
        FUZZ_EXPECT(slice_eq(read.topic, message->topic) &&
                    slice_eq(read.payload, message->payload) &&
                    slice_eq(read.properties, message->properties) &&
                    slice_eq(read.client_id, message->client_id));
        FUZZ_EXPECT(read.qos == message->qos && read.retain == message->retain &&
                    read.expires_ms == message->expires_ms);
        read_record(&record, MQTT_ORIGIN_PRODUCER);
    }
    buf_done(&text);
    buf_done(&scratch);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    if (!n) return 0;
    struct slice rest = slice_of(p + 1, n - 1);
    struct mqtt_message message = {
        .qos = (p[0] & 3) % 3, .retain = p[0] & 4, .expires_ms = p[0] >> 4};
    message.topic = fuzz_take(&rest);
    message.client_id = fuzz_take(&rest);
    message.payload = p[0] & 8 ? message.client_id : SLICE("");
    struct message record = {.topic = message.topic, .body = message.payload, .properties = rest};
    read_record(&record, MQTT_ORIGIN_DEVICE);
    read_record(&record, MQTT_ORIGIN_PRODUCER);

    struct mqtt_properties properties = {0};
    struct buf forwarded = BUF_EMPTY;
    mqtt_properties_decode(rest, MQTT_PUBLISH, &properties);
    message.properties = mqtt_properties_to_forward(&properties, &forwarded);
    if (!mqtt_topic_check(message.topic).reason && mqtt_string_is_valid(message.client_id)) {
        round_trip(&message);
    }
    buf_done(&forwarded);
    return 0;
}
