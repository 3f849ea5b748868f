#include "replication/overlap.h"

#include "codec/stored/record.h"
#include "store/replica.h"

#include <inttypes.h>

enum { SIZE_FIELD_BYTES = 4 };

struct overlap overlap_start(struct store *store)
{
    if (store_is_empty(store)) return (struct overlap){.record_offset = -1};
    return (struct overlap){store_last_record(store), BUF_EMPTY, store_replicate_position(store)};
}

bool overlap_load(struct overlap *overlap, struct store *store)
{
    struct buf *record = &overlap->record;
    while (overlap->record_offset >= 0) {
        size_t size = record->n < SIZE_FIELD_BYTES ? SIZE_FIELD_BYTES : get_be32(record->p);
        if (record->n >= size) break;
        struct pinned part;
        int64_t offset = overlap->record_offset + (int64_t)record->n;
        bool fits = overlap->record_offset + (int64_t)size <= overlap->end;
        if (fits && store_read_log(store, offset, size - record->n, &part)) {
            buf_put_slice(record, part.bytes);
            pin_release(&part);
        } else if (fits && store_is_cold(store)) {
            return false;
        } else {
            overlap->record_offset = -1;
            buf_done(record);
        }
    }
    return true;
}

/* Compares the part [start, end) of the record, as far as the leader's bytes cover it. */
static bool part_differs(const struct overlap *overlap, size_t start, size_t end, int64_t offset,
                         struct slice bytes)
{
    int64_t from = overlap->record_offset + (int64_t)start;
    int64_t to = overlap->record_offset + (int64_t)end;
    if (from < offset) from = offset;
    if (to > offset + (int64_t)bytes.n) to = offset + (int64_t)bytes.n;
    return from < to &&
           memcmp(bytes.p + (from - offset), overlap->record.p + (from - overlap->record_offset),
                  (size_t)(to - from)) != 0;
}

err_t overlap_consume(const struct overlap *overlap, int64_t offset, struct slice *bytes)
{
    /* The bytes after the record are the unused rest of a file, and their content is arbitrary. */
    struct message m;
    bool is_whole = record_read(buf_slice(&overlap->record), &m) == RECORD_WHOLE;
    size_t body_start = is_whole ? (size_t)(m.body.p - overlap->record.p) : 0;
    size_t body_end = is_whole ? body_start + m.body.n : 0;
    if (part_differs(overlap, 0, body_start, offset, *bytes) ||
        part_differs(overlap, body_end, overlap->record.n, offset, *bytes))
        return err_new(ERR_DIVERGED,
                       "this replica's last record, at offset %" PRId64
                       ", differs from the leader's log",
                       overlap->record_offset);
    if (offset < overlap->end) *bytes = slice_skip(*bytes, (size_t)(overlap->end - offset));
    return NULL;
}

void overlap_done(struct overlap *overlap)
{
    buf_done(&overlap->record);
}
