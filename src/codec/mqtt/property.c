#include "codec/mqtt/property.h"

#include "codec/mqtt/packet_reader.h"
#include "codec/mqtt/packet_writer.h"

enum data_type { UNDEFINED, BYTE, TWO_BYTES, FOUR_BYTES, VARINT, STRING, BINARY, STRING_PAIR };
enum range { ANY, ZERO_OR_ONE, NOT_ZERO, TOPIC_NAME };

enum {
    WILL = 1 << MQTT_WILL_PROPERTIES,
    CONNECT = 1 << MQTT_CONNECT,
    CONNACK = 1 << MQTT_CONNACK,
    PUBLISH = 1 << MQTT_PUBLISH,
    SUBSCRIBE = 1 << MQTT_SUBSCRIBE,
    UNSUBSCRIBE = 1 << MQTT_UNSUBSCRIBE,
    DISCONNECT = 1 << MQTT_DISCONNECT,
    AUTH = 1 << MQTT_AUTH,
    REPLIES = CONNACK | 1 << MQTT_PUBACK | 1 << MQTT_PUBREC | 1 << MQTT_PUBREL | 1 << MQTT_PUBCOMP |
              1 << MQTT_SUBACK | 1 << MQTT_UNSUBACK | DISCONNECT | AUTH,
    ALL = REPLIES | WILL | CONNECT | PUBLISH | SUBSCRIBE | UNSUBSCRIBE,
};

/* Table 2-4 of MQTT 5.0. */
static const struct property_row {
    enum data_type type;
    enum range range;
    unsigned packets;
    unsigned may_repeat_in;
} rows[] = {
    [MQTT_PROP_PAYLOAD_FORMAT] = {BYTE, ZERO_OR_ONE, PUBLISH | WILL},
    [MQTT_PROP_MESSAGE_EXPIRY] = {FOUR_BYTES, ANY, PUBLISH | WILL},
    [MQTT_PROP_CONTENT_TYPE] = {STRING, ANY, PUBLISH | WILL},
    [MQTT_PROP_RESPONSE_TOPIC] = {STRING, TOPIC_NAME, PUBLISH | WILL},
    [MQTT_PROP_CORRELATION_DATA] = {BINARY, ANY, PUBLISH | WILL},
    [MQTT_PROP_SUBSCRIPTION_ID] = {VARINT, NOT_ZERO, PUBLISH | SUBSCRIBE, PUBLISH},
    [MQTT_PROP_SESSION_EXPIRY] = {FOUR_BYTES, ANY, CONNECT | CONNACK | DISCONNECT},
    [MQTT_PROP_ASSIGNED_CLIENT_ID] = {STRING, ANY, CONNACK},
    [MQTT_PROP_SERVER_KEEP_ALIVE] = {TWO_BYTES, ANY, CONNACK},
    [MQTT_PROP_AUTHENTICATION_METHOD] = {STRING, ANY, CONNECT | CONNACK | AUTH},
    [MQTT_PROP_AUTHENTICATION_DATA] = {BINARY, ANY, CONNECT | CONNACK | AUTH},
    [MQTT_PROP_REQUEST_PROBLEM_INFO] = {BYTE, ZERO_OR_ONE, CONNECT},
    [MQTT_PROP_WILL_DELAY] = {FOUR_BYTES, ANY, WILL},
    [MQTT_PROP_REQUEST_RESPONSE_INFO] = {BYTE, ZERO_OR_ONE, CONNECT},
    [MQTT_PROP_RESPONSE_INFO] = {STRING, ANY, CONNACK},
    [MQTT_PROP_SERVER_REFERENCE] = {STRING, ANY, CONNACK | DISCONNECT},
    [MQTT_PROP_REASON_STRING] = {STRING, ANY, REPLIES},
    [MQTT_PROP_RECEIVE_MAXIMUM] = {TWO_BYTES, NOT_ZERO, CONNECT | CONNACK},
    [MQTT_PROP_TOPIC_ALIAS_MAXIMUM] = {TWO_BYTES, ANY, CONNECT | CONNACK},
    [MQTT_PROP_TOPIC_ALIAS] = {TWO_BYTES, NOT_ZERO, PUBLISH},
    [MQTT_PROP_MAXIMUM_QOS] = {BYTE, ZERO_OR_ONE, CONNACK},
    [MQTT_PROP_RETAIN_AVAILABLE] = {BYTE, ZERO_OR_ONE, CONNACK},
    [MQTT_PROP_USER] = {STRING_PAIR, ANY, ALL, ALL},
    [MQTT_PROP_MAXIMUM_PACKET_SIZE] = {FOUR_BYTES, NOT_ZERO, CONNECT | CONNACK},
    [MQTT_PROP_WILDCARDS_AVAILABLE] = {BYTE, ZERO_OR_ONE, CONNACK},
    [MQTT_PROP_SUBSCRIPTION_IDS_AVAILABLE] = {BYTE, ZERO_OR_ONE, CONNACK},
    [MQTT_PROP_SHARED_AVAILABLE] = {BYTE, ZERO_OR_ONE, CONNACK},
};

static enum data_type type_of(unsigned id)
{
    return id < sizeof rows / sizeof *rows ? rows[id].type : UNDEFINED;
}

static bool read_property(struct mqtt_reader *in, struct mqtt_property *out)
{
    if (!in->rest.n) return false;
    struct slice start = in->rest;
    *out = (struct mqtt_property){.id = reader_u8(in)};
    switch (type_of(out->id)) {
    case UNDEFINED: reader_malformed(in, "a property has an unknown identifier"); break;
    case BYTE: out->number = reader_u8(in); break;
    case TWO_BYTES: out->number = reader_u16(in); break;
    case FOUR_BYTES: out->number = reader_u32(in); break;
    case VARINT: out->number = reader_varint(in); break;
    case STRING:
    case BINARY: out->value = reader_binary(in); break;
    case STRING_PAIR:
        out->name = reader_binary(in);
        out->value = reader_binary(in);
        break;
    }
    out->encoded = slice_of(start.p, start.n - in->rest.n);
    return !in->verdict.reason;
}

static void check_value(struct mqtt_reader *in, const struct mqtt_property *property)
{
    const struct property_row *row = &rows[property->id];
    if (row->type == STRING || row->type == STRING_PAIR) {
        reader_check_string(in, property->name);
        reader_check_string(in, property->value);
    }
    if (property->id == MQTT_PROP_TOPIC_ALIAS && !property->number) {
        reader_fail(in, MQTT_TOPIC_ALIAS_INVALID, "the Topic Alias is 0");
    } else if (row->range == NOT_ZERO && !property->number) {
        reader_protocol_error(in, "a property that must not be 0 is 0");
    } else if (row->range == ZERO_OR_ONE && property->number > 1) {
        reader_protocol_error(in, "a property that must be 0 or 1 has another value");
    } else if (row->range == TOPIC_NAME && mqtt_topic_check(property->value).reason) {
        reader_protocol_error(in, "the Response Topic is not a valid topic name");
    }
}

struct mqtt_verdict mqtt_properties_decode(struct slice block, int packet_type,
                                           struct mqtt_properties *out)
{
    struct mqtt_reader in = {.rest = block};
    struct mqtt_properties found = {.block = block};
    for (struct mqtt_property property; read_property(&in, &property);) {
        const struct property_row *row = &rows[property.id];
        if (!(row->packets >> packet_type & 1)) {
            reader_malformed(&in, "a property is not allowed in this packet");
        }
        check_value(&in, &property);
        if (mqtt_has_property(&found, property.id) && !(row->may_repeat_in >> packet_type & 1)) {
            reader_protocol_error(&in, "a property occurs more than once");
        }
        found.present |= 1ULL << property.id;
    }
    if (mqtt_has_property(&found, MQTT_PROP_AUTHENTICATION_DATA) &&
        !mqtt_has_property(&found, MQTT_PROP_AUTHENTICATION_METHOD)) {
        reader_protocol_error(&in, "there is Authentication Data but no Authentication Method");
    }
    if (!in.verdict.reason) *out = found;
    return in.verdict;
}

bool mqtt_property_next(struct slice *rest, struct mqtt_property *out)
{
    struct mqtt_reader in = {.rest = *rest};
    bool found = read_property(&in, out);
    *rest = in.rest;
    return found;
}

static bool find(const struct mqtt_properties *properties, enum mqtt_property_id id,
                 struct mqtt_property *out)
{
    if (!mqtt_has_property(properties, id)) return false;
    for (struct slice rest = properties->block; mqtt_property_next(&rest, out);) {
        if (out->id == id) return true;
    }
    return false;
}

uint32_t mqtt_property_number(const struct mqtt_properties *properties, enum mqtt_property_id id,
                              uint32_t absent)
{
    struct mqtt_property property;
    return find(properties, id, &property) ? property.number : absent;
}

struct slice mqtt_property_bytes(const struct mqtt_properties *properties, enum mqtt_property_id id)
{
    struct mqtt_property property;
    return find(properties, id, &property) ? property.value : (struct slice){0};
}

struct slice mqtt_properties_to_forward(const struct mqtt_properties *properties,
                                        struct buf *scratch)
{
    if (!(properties->present & ~MQTT_FORWARDED_PROPERTIES)) return properties->block;
    buf_clear(scratch);
    struct mqtt_property property;
    for (struct slice rest = properties->block; mqtt_property_next(&rest, &property);) {
        if (MQTT_FORWARDED_PROPERTIES >> property.id & 1) buf_put_slice(scratch, property.encoded);
    }
    return buf_slice(scratch);
}

void mqtt_property_put_number(struct buf *block, enum mqtt_property_id id, uint32_t number)
{
    enum data_type type = type_of(id);
    assert(type >= BYTE && type <= VARINT);
    buf_put_u8(block, (uint8_t)id);
    switch (type) {
    case BYTE: buf_put_u8(block, (uint8_t)number); break;
    case TWO_BYTES: buf_put_be16(block, (uint16_t)number); break;
    case FOUR_BYTES: buf_put_be32(block, number); break;
    default: write_varint(block, number); break;
    }
}

void mqtt_property_put_bytes(struct buf *block, enum mqtt_property_id id, struct slice value)
{
    assert(type_of(id) == STRING || type_of(id) == BINARY);
    buf_put_u8(block, (uint8_t)id);
    write_counted(block, value);
}

void mqtt_property_put_user(struct buf *block, struct slice name, struct slice value)
{
    buf_put_u8(block, MQTT_PROP_USER);
    write_counted(block, name);
    write_counted(block, value);
}
