/* packet_reader.h: reads MQTT's data types (5.0 section 1.5). Internal to codec/mqtt.
 *
 * The first failure is kept and empties the input, so a decoder needs to check only at its end.
 */
#ifndef SKYLARK_CODEC_MQTT_PACKET_READER_H
#define SKYLARK_CODEC_MQTT_PACKET_READER_H

#include "codec/mqtt/topic.h"

struct mqtt_reader {
    struct slice rest;
    struct mqtt_verdict verdict;
};

static inline void reader_fail(struct mqtt_reader *in, int reason, const char *text)
{
    if (!in->verdict.reason) in->verdict = mqtt_refuse(reason, text);
    in->rest.n = 0;
}

static inline void reader_malformed(struct mqtt_reader *in, const char *text)
{
    reader_fail(in, MQTT_MALFORMED_PACKET, text);
}

static inline void reader_protocol_error(struct mqtt_reader *in, const char *text)
{
    reader_fail(in, MQTT_PROTOCOL_ERROR, text);
}

static inline void reader_adopt(struct mqtt_reader *in, struct mqtt_verdict verdict)
{
    if (verdict.reason) reader_fail(in, verdict.reason, verdict.text);
}

static inline struct slice reader_take(struct mqtt_reader *in, size_t count)
{
    if (count > in->rest.n) {
        reader_malformed(in, "a field is cut short");
        count = 0;
    }
    struct slice taken = slice_of(in->rest.p, count);
    in->rest = slice_skip(in->rest, count);
    return taken;
}

static inline uint8_t reader_u8(struct mqtt_reader *in)
{
    struct slice bytes = reader_take(in, 1);
    return bytes.n ? bytes.p[0] : 0;
}

static inline uint16_t reader_u16(struct mqtt_reader *in)
{
    struct slice bytes = reader_take(in, 2);
    return bytes.n ? get_be16(bytes.p) : 0;
}

static inline uint32_t reader_u32(struct mqtt_reader *in)
{
    struct slice bytes = reader_take(in, 4);
    return bytes.n ? get_be32(bytes.p) : 0;
}

static inline uint32_t reader_varint(struct mqtt_reader *in)
{
    uint32_t value = 0;
    for (int shift = 0; shift < 28; shift += 7) {
        uint8_t byte = reader_u8(in);
        value |= (uint32_t)(byte & 0x7F) << shift;
        if (!byte && shift) reader_malformed(in, "a Variable Byte Integer has needless bytes");
        if (byte < 0x80) return value;
    }
    reader_malformed(in, "a Variable Byte Integer has more than four bytes");
    return 0;
}

static inline struct slice reader_binary(struct mqtt_reader *in)
{
    return reader_take(in, reader_u16(in));
}

static inline void reader_check_string(struct mqtt_reader *in, struct slice text)
{
    if (!mqtt_string_is_valid(text)) reader_malformed(in, "a string is not UTF-8, or has U+0000");
}

static inline struct slice reader_string(struct mqtt_reader *in)
{
    struct slice text = reader_binary(in);
    reader_check_string(in, text);
    return text;
}

#endif
