#include "store/tier/repack.h"

#include "codec/stored/record.h"
#include "store/queue/queues.h"
#include "store/tier/manifest/objects.h"
#include "store/tier/segment/whole_index.h"

#include <stdlib.h>

/* One entry. The first item of each record stands for its bytes. */
struct item {
    int64_t log_offset, queue_offset, tag_hash;
    uint32_t topic, size, object, position;
    uint32_t at; /* In `records`. */
    bool is_needed;
};

static struct item *item_at(const struct repack *r, size_t i)
{
    return (struct item *)(void *)r->items.p + i;
}

static size_t item_count(const struct repack *r)
{
    return r->items.n / sizeof(struct item);
}

/* Returns the first item of the next record. */
static size_t next_record(const struct repack *r, size_t first)
{
    size_t i = first + 1;
    while (i < item_count(r) && item_at(r, i)->log_offset == item_at(r, first)->log_offset)
        i++;
    return i;
}

static struct slice topic_name(const struct repack *r, size_t topic)
{
    return manifest_topic_name(r->manifest, &r->manifest->topics[topic]);
}

static void ask(struct repack *r, enum repack_stage stage, uint32_t object)
{
    r->stage = stage;
    r->object = object;
}

void repack_init(struct repack *r, const struct manifest *m, const struct tier_segment *old,
                 struct part_limits limits)
{
    *r = (struct repack){.manifest = m, .old = old, .commit.log_end = old->log_end};
    r->rules = must_zero((m->topic_count + 1) * sizeof *r->rules);
    part_init(&r->part, limits, old->id.log_start);
    ask(r, REPACK_READS, TIER_TABLE_OBJECT);
}

void repack_done(struct repack *r)
{
    free(r->rules);
    buf_done(&r->table);
    buf_done(&r->items);
    buf_done(&r->records);
    buf_done(&r->data_bytes);
    part_done(&r->part);
    share_list_done(&r->shares);
    *r = (struct repack){0};
}

/* --- The live entries of an index --- */

static bool list_queue(struct repack *r, struct segment_source *source, uint32_t topic,
                       const struct manifest_queue *q)
{
    struct queue_row row;
    struct segment_cursor cursor;
    struct segment_entry found;
    if (!queue_table_find(buf_slice(&r->table), q->row.serial, &row)) return true;
    enum segment_result result =
        segment_seek(source, topic_name(r, topic), (int32_t)q->queue_id, 0, &cursor);
    while (result == SEGMENT_FOUND &&
           (result = segment_next(source, &cursor, &found)) == SEGMENT_FOUND) {
        struct item item = {found.entry.log_offset,
                            found.entry.queue_offset,
                            found.entry.tag_hash,
                            topic,
                            (uint32_t)found.entry.size,
                            found.object,
                            found.position};
        if (tier_segment_has_object(r->old, found.object)) buf_put(&r->items, &item, sizeof item);
    }
    return result == SEGMENT_ABSENT;
}

static int compare_items(const void *left, const void *right)
{
    const struct item *a = left, *b = right;
    if (a->log_offset != b->log_offset) return a->log_offset > b->log_offset ? 1 : -1;
    return (a->topic > b->topic) - (a->topic < b->topic);
}

static bool list_items(struct repack *r, struct buf *index)
{
    const struct manifest *m = r->manifest;
    struct whole_index source;
    if (!whole_index_init(&source, index)) return false;
    buf_clear(&r->items);
    r->end = 0;
    r->read_indexes++;
    for (uint32_t i = 0; i < m->topic_count; i++) {
        const struct manifest_topic *topic = &m->topics[i];
        for (int64_t n = 0; n < topic->queue_count && topic->kept_from < r->old->log_end; n++)
            if (!list_queue(r, &source.source, i, &m->queues[topic->first_queue + n])) return false;
    }
    if (r->items.n) qsort(r->items.p, item_count(r), sizeof(struct item), compare_items);
    return true;
}

/* --- One part --- */

static void choose_records(struct repack *r)
{
    buf_clear(&r->records);
    for (r->first = r->end; r->end < item_count(r) && r->records.n < r->part.limits.table_bytes;) {
        struct item *record = item_at(r, r->end);
        for (size_t end = next_record(r, r->end); r->end < end; r->end++)
            record->is_needed |= r->rules[item_at(r, r->end)->topic].keeps_records;
        record->at = (uint32_t)r->records.n;
        if (record->is_needed) buf_take(&r->records, record->size);
    }
}

static bool copy_records(struct repack *r, struct slice object)
{
    for (size_t i = r->first; i < r->end; i++) {
        const struct item *item = item_at(r, i);
        if (!item->is_needed || item->object != r->object) continue;
        if ((size_t)item->position + item->size > object.n) return false;
        memcpy(r->records.p + item->at, object.p + item->position, item->size);
    }
    return true;
}

static bool add_record(struct repack *r, size_t first)
{
    const struct item *record = item_at(r, first);
    struct slice bytes = slice_of(r->records.p + record->at, record->size);
    struct message m;
    if (record_read(bytes, &m) != RECORD_WHOLE || m.log_offset != record->log_offset ||
        m.log_offset < r->part.log_end || m.log_offset + record->size >= r->old->log_end ||
        m.log_offset - r->part.log_start >= INT32_MAX || m.topic.n > TOPIC_BYTES_MAX)
        return false;
    size_t end = next_record(r, first), own = first;
    while (own < end && !slice_eq(topic_name(r, item_at(r, own)->topic), m.topic))
        own++;
    part_add_record(&r->part, bytes.p, &m, own < end ? item_at(r, own)->queue_offset : -1);
    part_record_at(&r->part, part_record_count(&r->part) - 1)->tag_hash = record->tag_hash;
    for (size_t i = first; i < end; i++) {
        const struct item *item = item_at(r, i);
        if (i != own)
            part_add_light_entry(&r->part, topic_name(r, item->topic), item->queue_offset);
    }
    return true;
}

static bool fill_part(struct repack *r)
{
    for (size_t i = r->first; i < r->end; i++)
        if (item_at(r, i)->is_needed && !add_record(r, i)) return false;
    for (size_t i = 0; i < part_queue_count(&r->part); i++) {
        struct part_queue *queue = part_queue_at(&r->part, i);
        const struct manifest_topic *topic = manifest_find_topic(r->manifest, queue->topic);
        if (topic)
            queue->cutoff.retention_class = r->rules[topic - r->manifest->topics].retention_class;
    }
    part_select(&r->part);
    return true;
}

static bool is_last_part(const struct repack *r)
{
    return r->end == item_count(r) && r->read_indexes >= r->old->index_objects;
}

static void ask_to_write(struct repack *r)
{
    uint32_t index = SEGMENT_INDEX_OBJECT + r->commit.index_objects;
    ask(r, REPACK_WRITES, r->part.unwritten_records ? r->commit.data_objects : index);
}

/* Asks for the next data object from that number on, or else for the part to be written. */
static bool gather_from(struct repack *r, uint32_t from)
{
    uint32_t next = UINT32_MAX;
    for (size_t i = r->first; i < r->end; i++) {
        const struct item *item = item_at(r, i);
        if (item->is_needed && item->object >= from && item->object < next) next = item->object;
    }
    ask(r, REPACK_READS, next);
    if (next < UINT32_MAX) return true;
    if (!fill_part(r)) return false;
    ask_to_write(r);
    return true;
}

static bool begin_part(struct repack *r)
{
    choose_records(r);
    if (r->records.n || is_last_part(r)) return gather_from(r, 0);
    ask(r, REPACK_READS, SEGMENT_INDEX_OBJECT + r->read_indexes);
    return true;
}

static bool read_object(struct repack *r, struct buf *plain)
{
    if (r->object >= SEGMENT_INDEX_OBJECT) return list_items(r, plain) && begin_part(r);
    if (r->object != TIER_TABLE_OBJECT)
        return copy_records(r, buf_slice(plain)) && gather_from(r, r->object + 1);
    buf_put_slice(&r->table, buf_slice(plain));
    return queue_table_is_valid(buf_slice(plain), r->old) && begin_part(r);
}

static err_t check(bool is_consistent)
{
    if (is_consistent) return NULL;
    return err_new(ERR_CORRUPT, "the segment's objects contradict each other");
}

err_t repack_read(struct repack *r, struct buf *plain)
{
    return check(read_object(r, plain));
}

static bool write_index(struct repack *r, struct sealer *sealer, struct buf *out)
{
    if (is_last_part(r)) r->part.log_end = r->old->log_end;
    part_write_index(&r->part, is_last_part(r), sealer, out);
    share_list_add(&r->shares, &r->part);
    r->commit.index_objects++;
    r->commit.index_bytes += (int64_t)out->n;
    struct part ended = r->part;
    part_init(&r->part, ended.limits, ended.log_end);
    part_done(&ended);
    ask(r, REPACK_WRITES, TIER_TABLE_OBJECT);
    return is_last_part(r) || begin_part(r);
}

static bool write_table(struct repack *r, const struct seal_keys *keys, const char *key,
                        struct buf *out)
{
    struct buf table = BUF_EMPTY;
    r->commit.shares = (void *)r->shares.shares.p;
    r->commit.share_count = r->shares.shares.n / sizeof *r->commit.shares;
    r->commit.data_bytes = (void *)r->data_bytes.p;
    bool is_whole = manifest_describe_rewrite(r->manifest, r->old, buf_slice(&r->table), &r->commit,
                                              &table, &r->result);
    tier_seal(keys, key, buf_slice(&table), out);
    buf_done(&table);
    r->stage = REPACK_IS_DONE;
    return is_whole;
}

err_t repack_write(struct repack *r, const struct seal_keys *keys, const char *key, struct buf *out)
{
    if (r->object == TIER_TABLE_OBJECT) return check(write_table(r, keys, key, out));
    struct sealer *sealer = sealer_new(keys, key);
    bool is_consistent = true;
    buf_clear(out);
    if (r->object >= SEGMENT_INDEX_OBJECT) {
        is_consistent = write_index(r, sealer, out);
    } else {
        part_write_data(&r->part, r->commit.data_objects++, sealer, out);
        buf_put(&r->data_bytes, &(int64_t){(int64_t)out->n}, sizeof(int64_t));
        ask_to_write(r);
    }
    sealer_free(sealer);
    return check(is_consistent);
}
