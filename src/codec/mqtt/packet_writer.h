/* packet_writer.h: writes MQTT's data types (5.0 section 1.5). Internal to codec/mqtt. */
#ifndef SKYLARK_CODEC_MQTT_PACKET_WRITER_H
#define SKYLARK_CODEC_MQTT_PACKET_WRITER_H

#include "codec/mqtt/packet.h"

#include <assert.h>

static inline size_t varint_size(size_t value)
{
    return value < 1 << 7 ? 1 : value < 1 << 14 ? 2 : value < 1 << 21 ? 3 : 4;
}

static inline void write_varint(struct buf *out, size_t value)
{
    assert(value <= MQTT_REMAINING_MAX_BYTES);
    for (; value >= 0x80; value >>= 7) {
        buf_put_u8(out, (uint8_t)(value | 0x80));
    }
    buf_put_u8(out, (uint8_t)value);
}

/* Writes a string or binary data. */
static inline void write_counted(struct buf *out, struct slice bytes)
{
    assert(bytes.n <= MQTT_STRING_MAX_BYTES);
    uint8_t *at = buf_take(out, 2 + bytes.n);
    put_be16(at, (uint16_t)bytes.n);
    slice_move(at + 2, bytes);
}

#endif
