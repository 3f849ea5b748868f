#include "broker/intake/dedup_mark.h"

#include "base/map.h"
#include "codec/dedup.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"

#include <stdlib.h>

enum {
    HASH_DIGITS = 16,
    MARK_PROPERTY_BYTES = sizeof PROPERTY_DEDUP_MARK + HASH_DIGITS + 3, /* with its separators */
    SPARE_BYTES = 1024, /* for the properties of delays and transactions, which are added later */
};

static void format_hash(struct slice id, char out[static HASH_DIGITS])
{
    uint64_t hash = map_hash(id);
    for (int i = HASH_DIGITS; i--; hash >>= 4)
        out[i] = "0123456789ABCDEF"[hash & 15];
}

bool dedup_mark_is_copied(struct slice mark, struct slice id, bool is_request)
{
    char hash[HASH_DIGITS];
    if (mark.n != HASH_DIGITS + 1 || (!is_request && mark.p[HASH_DIGITS] != 'c')) return false;
    format_hash(id, hash);
    return !memcmp(mark.p, hash, HASH_DIGITS);
}

/* Returns false if the properties need a mark, and are longer than `bytes_max`. */
static bool put_mark(struct buf *properties, size_t bytes_max)
{
    char mark[HASH_DIGITS + 1];
    struct slice id = properties_get(buf_slice(properties), SLICE(PROPERTY_DEDUP_ID));
    struct slice old = properties_get(buf_slice(properties), SLICE(PROPERTY_DEDUP_MARK));
    if (!id.n) return true;
    format_hash(id, mark);
    mark[HASH_DIGITS] = dedup_mark_is_copied(old, id, true) ? 'c' : 'p';
    if (old.n == sizeof mark) {
        memcpy((uint8_t *)old.p, mark, sizeof mark);
        return true;
    }
    if (properties->n > bytes_max) return false;
    properties_put(properties, SLICE(PROPERTY_DEDUP_MARK), slice_of(mark, sizeof mark));
    return true;
}

void dedup_mark_put(struct buf *properties)
{
    put_mark(properties, RECORD_PROPERTIES_MAX - SPARE_BYTES);
}

static void put_batch(struct slice body, void (*mark)(struct buf *properties), struct buf *out)
{
    struct buf properties = BUF_EMPTY;
    struct message m = {0};
    for (bool is_broken; batch_next(&body, &m, &is_broken);) {
        buf_clear(&properties);
        buf_put_slice(&properties, m.properties);
        mark(&properties);
        batch_put(out, m.flag, m.body, buf_slice(&properties));
    }
    buf_put_slice(out, body);
    buf_done(&properties);
}

void dedup_mark_put_batch(struct slice body, struct buf *out)
{
    put_batch(body, dedup_mark_put, out);
}

/* --- records that were stored without a mark --- */

/* Returns the DEDUP_ID if it lacks its mark. */
static struct slice unmarked_id(struct slice properties)
{
    struct slice id = properties_get(properties, SLICE(PROPERTY_DEDUP_ID));
    if (!id.n) return id;
    struct slice mark = properties_get(properties, SLICE(PROPERTY_DEDUP_MARK));
    return dedup_mark_is_copied(mark, id, true) ? SLICE("") : id;
}

static bool lacks_mark(const struct message *record)
{
    if (usually(!(record->sys_flag & SYS_FLAG_INNER_BATCH)))
        return unmarked_id(record->properties).n;
    struct slice body = record->body;
    struct message m = {0};
    for (bool is_broken; batch_next(&body, &m, &is_broken);) {
        if (unmarked_id(m.properties).n) return true;
    }
    return false;
}

/* If the mark does not fit, the id's name becomes DEDUP-ID, which no broker reads. */
static void mark_for_consumer(struct buf *properties)
{
    struct slice id = unmarked_id(buf_slice(properties));
    if (id.n && !put_mark(properties, RECORD_PROPERTIES_MAX - MARK_PROPERTY_BYTES))
        *((uint8_t *)id.p - sizeof "_ID") = '-';
}

RARE_PATH static void put_marked_record(struct message m, struct buf *out)
{
    struct buf marked = BUF_EMPTY;
    if (m.sys_flag & SYS_FLAG_INNER_BATCH) {
        put_batch(m.body, mark_for_consumer, &marked);
        m.body = buf_slice(&marked);
    } else {
        buf_put_slice(&marked, m.properties);
        mark_for_consumer(&marked);
        m.properties = buf_slice(&marked);
    }
    struct record_place place = {m.log_offset, m.queue_offset, m.store_ms, &m.store_host};
    size_t size = record_size(&m, &m.store_host);
    record_encode(&m, &place, size, buf_take(out, size));
    buf_done(&marked);
}

static bool may_have_id(struct slice record)
{
    enum { SYS_FLAG_AT = 36 };
    return get_be32(record.p + SYS_FLAG_AT) & SYS_FLAG_INNER_BATCH ||
           dedup_may_have_id(record_properties(record));
}

void dedup_mark_records(struct pinned *records)
{
    struct buf marked = BUF_EMPTY;
    struct slice rest = records->bytes, uncopied = rest;
    for (struct message m; rest.n >= RECORD_SMALLEST;) {
        struct slice record = slice_of(rest.p, record_total_size(rest.p));
        if (record.n < RECORD_SMALLEST || record.n > rest.n) break;
        rest = slice_skip(rest, record.n);
        if (usually(!may_have_id(record)) || record_read(record, &m) != RECORD_WHOLE) continue;
        /* A corrupt body must not get a new, valid checksum. */
        if (!lacks_mark(&m) || !record_body_intact(&m)) continue;
        buf_put(&marked, uncopied.p, (size_t)(record.p - uncopied.p));
        put_marked_record(m, &marked);
        uncopied = rest;
    }
    if (usually(!marked.n)) return;
    buf_put_slice(&marked, uncopied);
    pin_release(records);
    *records = (struct pinned){buf_slice(&marked), free, marked.p};
}
