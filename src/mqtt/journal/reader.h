/* reader.h: reads the fields of journal entries. After bad bytes `failed` is set, and every read
 * returns zero or an empty slice, so a caller checks once before it uses the fields. */
#ifndef SKYLARK_MQTT_JOURNAL_READER_H
#define SKYLARK_MQTT_JOURNAL_READER_H

#include "codec/mqtt/topic.h"
#include "mqtt/journal/format.h"
#include "mqtt/state/queue.h"

struct reader {
    struct slice rest;
    bool failed;
};

/* Returns whether this and all earlier checks have passed. */
static inline bool require(struct reader *reader, bool condition)
{
    if (!condition) reader->failed = true;
    return !reader->failed;
}

static inline uint64_t read_number(struct reader *reader, uint64_t max)
{
    uint64_t number = 0;
    for (int shift = 0; require(reader, reader->rest.n && shift < 63); shift += 7) {
        uint8_t byte = reader->rest.p[0];
        reader->rest = slice_skip(reader->rest, 1);
        number |= (uint64_t)(byte & 0x7F) << shift;
        if (byte < 0x80) return require(reader, number <= max) ? number : 0;
    }
    return 0;
}

/* Reads a log offset or a time. */
static inline int64_t read_i64(struct reader *reader)
{
    return (int64_t)read_number(reader, JOURNAL_NUMBER_MAX);
}

static inline struct slice read_bytes(struct reader *reader)
{
    size_t length = read_number(reader, INT32_MAX);
    if (!require(reader, length <= reader->rest.n)) return SLICE("");
    struct slice bytes = slice_of(reader->rest.p, length);
    reader->rest = slice_skip(reader->rest, length);
    return bytes;
}

static inline uint16_t read_packet_id(struct reader *reader)
{
    uint16_t packet_id = (uint16_t)read_number(reader, UINT16_MAX);
    require(reader, packet_id != 0);
    return packet_id;
}

static inline unsigned read_flags(struct reader *reader, unsigned max)
{
    unsigned flags = (unsigned)read_number(reader, max);
    require(reader, (flags & FLAG_QOS) <= 2);
    return flags;
}

/* The caller owns the result, even after a failure. */
static inline struct delivery read_delivery(struct reader *reader)
{
    struct delivery delivery = {.log_offset = read_i64(reader)};
    delivery.size = (int32_t)read_number(reader, INT32_MAX);
    unsigned flags = read_flags(reader, FLAG_QOS | FLAG_RETAIN);
    delivery.qos = flags & FLAG_QOS;
    delivery.retain = (flags & FLAG_RETAIN) != 0;
    uint32_t count = (uint32_t)read_number(reader, MQTT_REMAINING_MAX_BYTES);
    if (!require(reader, delivery.qos && count <= reader->rest.n)) return delivery;
    uint32_t *ids = delivery_reserve_ids(&delivery, count);
    for (uint32_t i = 0; i < count; i++) {
        ids[i] = (uint32_t)read_number(reader, MQTT_REMAINING_MAX_BYTES);
        require(reader, ids[i] != 0);
    }
    return delivery;
}

/* Reads what a will and a retained message have in common. */
static inline void read_content(struct reader *reader, struct mqtt_message *message)
{
    unsigned flags = read_flags(reader, FLAG_QOS | FLAG_RETAIN);
    message->qos = flags & FLAG_QOS;
    message->retain = (flags & FLAG_RETAIN) != 0;
    message->topic = read_bytes(reader);
    message->properties = read_bytes(reader);
    message->payload = read_bytes(reader);
    require(reader, !mqtt_topic_check(message->topic).reason);
}

/* The caller owns the result, also after a failure. */
static inline struct delivery read_page(struct reader *in)
{
    int64_t first_offset = read_i64(in);
    struct page page = {.log_offset = read_i64(in)};
    page.count = (int64_t)read_number(in, UINT64_C(1) << 40);
    page.level = (uint32_t)read_number(in, INT32_MAX);
    require(in, page.count && page.level && first_offset < page.log_offset);
    return delivery_of_page(first_offset, page);
}

/* Returns a reader of a page's entries. It is empty if the record is no page. */
static inline struct reader read_page_record(struct slice record)
{
    struct reader batch = {.rest = slice_skip(record, JOURNAL_HEADER_BYTES)};
    if (read_i64(&batch) != ENTRY_UNSUBSCRIBE || read_i64(&batch)) return (struct reader){0};
    struct reader in = {.rest = read_bytes(&batch)};
    return read_i64(&in) == EXTENSION_PAGE ? in : (struct reader){0};
}

static inline struct delivery read_page_entry(struct reader *in)
{
    return read_number(in, 1) ? read_page(in) : read_delivery(in);
}

#endif
