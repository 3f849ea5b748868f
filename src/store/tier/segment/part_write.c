/* part_write.c: encodes and seals the objects of a part (layout.h). */
#include "store/tier/segment/part.h"

#include "store/tier/segment/layout.h"

#include <assert.h>
#include <stdlib.h>

enum { RADIX_BITS = 11 };

/* Gathers small pieces, because the cipher is much faster on a whole block. */
struct writer {
    struct sealer *sealer;
    struct buf *out;
    struct buf plain;
    uint64_t blocks;
};

static void seal_plain(struct writer *w, size_t size)
{
    struct slice block = slice_of(w->plain.p, size);
    seal_block(w->sealer, w->blocks++, &block, 1, w->out);
    w->plain.n -= size;
    memmove(w->plain.p, w->plain.p + size, w->plain.n);
}

/* Returns the buffer that takes the next few bytes. */
static struct buf *next_row(struct writer *w)
{
    if (w->plain.n >= TIER_BLOCK_BYTES) seal_plain(w, TIER_BLOCK_BYTES);
    return &w->plain;
}

static void write_bytes(struct writer *w, struct slice bytes)
{
    while (bytes.n) {
        size_t room = TIER_BLOCK_BYTES - next_row(w)->n;
        size_t size = bytes.n < room ? bytes.n : room;
        buf_put(&w->plain, bytes.p, size);
        bytes = slice_skip(bytes, size);
    }
}

static void finish(struct writer *w)
{
    if (next_row(w)->n) seal_plain(w, w->plain.n);
    buf_done(&w->plain);
}

static int by_name(const void *a, const void *b)
{
    const struct part_queue *x = *(struct part_queue *const *)a;
    const struct part_queue *y = *(struct part_queue *const *)b;
    int order = slice_compare(x->topic, y->topic);
    return order ? order : (x->queue_id > y->queue_id) - (x->queue_id < y->queue_id);
}

static int by_class(const void *a, const void *b)
{
    int order = (*(struct part_queue *const *)a)->cutoff.retention_class -
                (*(struct part_queue *const *)b)->cutoff.retention_class;
    return order ? order : by_name(a, b);
}

static void sort_queues(struct part *part, int (*compare)(const void *, const void *))
{
    if (part->queues.n)
        qsort(part->queues.p, part_queue_count(part), sizeof(struct part_queue *), compare);
}

/* --- Data --- */

/* Moves on to the next record that must be written. */
static struct part_record *find_unwritten(struct part *part)
{
    for (;; part->next_queue++, part->next_entry = 0) {
        const struct part_queue *queue = part_queue_at(part, part->next_queue);
        for (; part->next_entry < part_entry_count(queue); part->next_entry++) {
            const struct part_entry *entry = part_entry_at(queue, part->next_entry);
            struct part_record *record = part_record_at(part, entry->record);
            if (entry->is_own && record->is_kept) return record;
        }
    }
}

/* Growing by steps would copy the object several times, each time into fresh pages. */
static void reserve_object(const struct part *part, struct buf *out)
{
    size_t size = (size_t)(part->log_end - part->log_start);
    if (size > part->limits.object_bytes) size = part->limits.object_bytes;
    buf_reserve(out, size + (size / TIER_BLOCK_BYTES + 1) * SEAL_OVERHEAD_BYTES);
}

void part_write_data(struct part *part, uint32_t object, struct sealer *sealer, struct buf *out)
{
    struct writer w = {.sealer = sealer, .out = out};
    uint8_t retention_class = 0;
    assert(part->unwritten_records);
    if (part->unwritten_records == part->kept_records) sort_queues(part, by_class);
    reserve_object(part, out);
    for (size_t size = 0; part->unwritten_records; part->unwritten_records--) {
        struct part_record *record = find_unwritten(part);
        const struct part_queue *queue = part_queue_at(part, part->next_queue);
        bool fits = size + record->size <= part->limits.object_bytes;
        if (size && (!fits || queue->cutoff.retention_class != retention_class)) break;
        part->next_entry++;
        write_bytes(&w, slice_of(record->bytes, record->size));
        record->object = object;
        record->position = (uint32_t)size;
        retention_class = queue->cutoff.retention_class;
        size += record->size;
    }
    finish(&w);
}

/* --- The index --- */

static struct part_key *keys_of(const struct buf *keys, size_t *out_count)
{
    *out_count = keys->n / sizeof(struct part_key);
    return (struct part_key *)(void *)keys->p;
}

/* A radix sort is stable, so the records of one hash stay in log order. */
static void sort_keys(struct buf *keys)
{
    enum { DIGITS = 1 << RADIX_BITS };
    struct buf other = BUF_EMPTY;
    if (!keys->n) return;
    buf_take(&other, keys->n);
    for (int shift = 0; shift < 32; shift += RADIX_BITS) {
        uint32_t starts[DIGITS + 1] = {0};
        size_t count;
        struct part_key *to = keys_of(&other, &count), *from = keys_of(keys, &count);
        for (size_t i = 0; i < count; i++)
            starts[(from[i].hash >> shift) % DIGITS + 1]++;
        for (size_t digit = 1; digit < DIGITS; digit++)
            starts[digit] += starts[digit - 1];
        for (size_t i = 0; i < count; i++)
            to[starts[(from[i].hash >> shift) % DIGITS]++] = from[i];
        struct buf sorted = other;
        other = *keys;
        *keys = sorted;
    }
    buf_done(&other);
}

static void prune_keys(struct part *part)
{
    size_t count, kept = 0;
    struct part_key *keys = keys_of(&part->keys, &count);
    for (size_t i = 0; i < count; i++) {
        bool repeats = kept && !memcmp(&keys[kept - 1], &keys[i], sizeof *keys);
        if (!repeats && part_record_at(part, keys[i].record)->is_kept) keys[kept++] = keys[i];
    }
    part->keys.n = kept * sizeof *keys;
}

static void prune_entries(struct part_queue *queue)
{
    size_t kept = 0;
    for (size_t i = 0; i < part_entry_count(queue); i++) {
        struct part_entry entry = *part_entry_at(queue, i);
        if (entry.queue_offset >= 0) *part_entry_at(queue, kept++) = entry;
    }
    queue->entries.n = kept * sizeof(struct part_entry);
}

/* All that the header needs, and the small tables. */
struct outline {
    struct buf queues, names;
    struct buf records; /* of struct part_key, without hashes */
    uint32_t entry_count, name_position;
    int64_t first_ms, last_ms;
    uint16_t flags;
};

static void outline_records(struct outline *o, const struct part *part)
{
    for (uint32_t i = 0; i < part_record_count(part); i++) {
        struct part_record *record = part_record_at(part, i);
        if (!record->is_kept) continue;
        if (record->store_ms < o->last_ms) o->flags &= (uint16_t)~PART_IS_IN_TIME_ORDER;
        if (record->store_ms < o->first_ms) o->first_ms = record->store_ms;
        if (record->store_ms > o->last_ms) o->last_ms = record->store_ms;
        record->entry = UINT32_MAX;
        buf_put(&o->records, &(struct part_key){.record = i}, sizeof(struct part_key));
    }
}

static void outline_queue(struct outline *o, const struct part *part, struct part_queue *queue)
{
    uint32_t first_entry = o->entry_count;
    int64_t end_offset = 0, last_ms = INT64_MIN;
    prune_entries(queue);
    if (!queue->entries.n) return;
    for (size_t i = 0; i < part_entry_count(queue); i++, o->entry_count++) {
        const struct part_entry *entry = part_entry_at(queue, i);
        struct part_record *record = part_record_at(part, entry->record);
        if (entry->is_own || record->entry == UINT32_MAX) record->entry = o->entry_count;
        end_offset = entry->queue_offset + record->messages;
        last_ms = record->store_ms;
    }
    if (!slice_eq(slice_skip(buf_slice(&o->names), o->name_position), queue->topic)) {
        o->name_position = (uint32_t)o->names.n;
        buf_put_slice(&o->names, queue->topic);
    }
    buf_put_be32(&o->queues, o->name_position);
    buf_put_be32(&o->queues, (uint32_t)queue->topic.n);
    buf_put_be32(&o->queues, (uint32_t)queue->queue_id);
    buf_put_be32(&o->queues, first_entry);
    buf_put_be32(&o->queues, o->entry_count - first_entry);
    buf_put_be64(&o->queues, (uint64_t)end_offset);
    buf_put_be64(&o->queues, (uint64_t)last_ms);
}

static void put_header(struct buf *out, const struct part *part, const struct outline *o)
{
    buf_put_be32(out, PART_MAGIC);
    buf_put_be16(out, PART_VERSION);
    buf_put_be16(out, o->flags);
    buf_put_be64(out, (uint64_t)part->log_start);
    buf_put_be64(out, (uint64_t)part->log_end);
    buf_put_be64(out, (uint64_t)o->first_ms);
    buf_put_be64(out, (uint64_t)o->last_ms);
    buf_put_be32(out, (uint32_t)(o->queues.n / PART_QUEUE_BYTES));
    buf_put_be32(out, (uint32_t)o->names.n);
    buf_put_be32(out, o->entry_count);
    buf_put_be32(out, (uint32_t)part->kept_records);
    buf_put_be32(out, (uint32_t)(part->keys.n / sizeof(struct part_key)));
}

static void write_entries(struct writer *w, const struct part *part, const struct part_queue *queue)
{
    for (size_t i = 0; i < part_entry_count(queue); i++) {
        const struct part_entry *entry = part_entry_at(queue, i);
        const struct part_record *record = part_record_at(part, entry->record);
        uint8_t *row = buf_take(next_row(w), PART_ENTRY_BYTES);
        put_be64(row, (uint64_t)entry->queue_offset);
        put_be64(row + 8, (uint64_t)record->store_ms);
        put_be64(row + 16, (uint64_t)record->tag_hash);
        put_be32(row + 24, record->log_position);
        put_be32(row + 28, record->size);
        put_be32(row + 32, record->messages);
        put_be32(row + 36, record->object);
        put_be32(row + 40, record->position);
    }
}

/* Writes a table's rows if `step` is 1, and otherwise its fences. */
static void write_table(struct writer *w, const struct part *part, const struct buf *table,
                        size_t step)
{
    size_t count;
    const struct part_key *keys = keys_of(table, &count);
    for (size_t i = 0; i < count; i += step) {
        const struct part_record *record = part_record_at(part, keys[i].record);
        struct buf *row = next_row(w);
        buf_put_be64(row, (uint64_t)keys[i].hash << 32 | record->log_position);
        if (step == 1) buf_put_be32(row, record->entry);
    }
}

void part_write_index(struct part *part, bool is_last, struct sealer *sealer, struct buf *out)
{
    struct writer w = {.sealer = sealer, .out = out};
    struct outline o = {.first_ms = INT64_MAX,
                        .last_ms = INT64_MIN,
                        .flags = PART_IS_IN_TIME_ORDER | (is_last ? PART_IS_LAST : 0)};
    size_t queue_count = part_queue_count(part);
    assert(!part->unwritten_records && part->log_end > part->log_start);
    sort_queues(part, by_name);
    sort_keys(&part->keys);
    prune_keys(part);
    outline_records(&o, part);
    for (size_t i = 0; i < queue_count; i++)
        outline_queue(&o, part, part_queue_at(part, i));

    put_header(next_row(&w), part, &o);
    write_table(&w, part, &o.records, PART_FENCE_ROWS);
    write_table(&w, part, &part->keys, PART_FENCE_ROWS);
    write_bytes(&w, buf_slice(&o.queues));
    write_bytes(&w, buf_slice(&o.names));
    for (size_t i = 0; i < queue_count; i++)
        write_entries(&w, part, part_queue_at(part, i));
    write_table(&w, part, &o.records, 1);
    write_table(&w, part, &part->keys, 1);
    finish(&w);
    buf_done(&o.queues);
    buf_done(&o.names);
    buf_done(&o.records);
}
