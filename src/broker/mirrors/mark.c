#include "broker/mirrors/mark.h"

#include "codec/bytes/java_hash.h"
#include "codec/stored/properties.h"

/* Leaves room to add to any number of a mark. */
static const int64_t number_max = INT64_MAX / 4;

bool store_id_is_valid(struct slice id)
{
    for (size_t i = 0; i < id.n; i++) {
        if (!id.p[i] || !strchr("0123456789abcdef", id.p[i])) return false;
    }
    return id.n == STORE_ID_BYTES;
}

int64_t mark_seal(struct slice topic, int32_t queue_id)
{
    return -1 - (((int64_t)(uint32_t)java_hash(topic) << 16) | (uint16_t)queue_id);
}

void mark_put(const struct mark *mark, struct slice store_id, struct buf *properties)
{
    const int64_t numbers[] = {mark->created_ms, mark->offset, mark->store_ms,
                               mark->crc,        mark->first,  mark->gaps};
    if (properties->n && properties->p[properties->n - 1] != PROPERTY_END) {
        buf_put_u8(properties, PROPERTY_END);
    }
    buf_put_slice(properties, SLICE(MARK_PROPERTY "\x01"));
    buf_put_slice(properties, mark->mirror);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        buf_put_u8(properties, ' ');
        buf_put_i64_text(properties, numbers[i]);
    }
    buf_put_u8(properties, ' ');
    buf_put_slice(properties, mark->path);
    if (mark->path.n) buf_put_u8(properties, '.');
    buf_put_slice(properties, store_id);
    buf_put_u8(properties, ' ');
    buf_put_slice(properties, mark->broker);
    buf_put_u8(properties, PROPERTY_END);
}

static bool take_word(struct slice *rest, struct slice *out)
{
    return rest->n && slice_split(rest, ' ', out) && out->n;
}

bool mark_read(const struct message *record, struct mark *out)
{
    if (record->prepared_offset >= 0) return false;
    if (record->prepared_offset != mark_seal(record->topic, record->queue_id)) return false;
    struct slice rest = properties_get(record->properties, SLICE(MARK_PROPERTY)), word;
    struct mark mark;
    int64_t *numbers[] = {&mark.created_ms, &mark.offset, &mark.store_ms,
                          &mark.crc,        &mark.first,  &mark.gaps};
    if (!take_word(&rest, &mark.mirror)) return false;
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        if (!take_word(&rest, &word) || !slice_to_i64(word, numbers[i])) return false;
        if (*numbers[i] < 0 || *numbers[i] > number_max) return false;
    }
    if (!take_word(&rest, &mark.path) || !rest.n || memchr(rest.p, 0, rest.n)) return false;
    mark.broker = rest;
    *out = mark;
    return true;
}

int32_t record_offset_count(const struct message *record)
{
    if (!(record->sys_flag & SYS_FLAG_INNER_BATCH)) return 1;
    int32_t count = 0;
    bool has_count = slice_to_i32(properties_get(record->properties, SLICE("INNER_NUM")), &count);
    return has_count && count > 0 ? count : 0;
}
