/* part.c: collects the records of a part, and decides which ones it keeps. */
#include "store/tier/segment/part.h"

#include "base/memory_budget.h"
#include "codec/bytes/java_hash.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "store/index/index_file.h"
#include "store/queue/queues.h"
#include "store/recovery/redispatch.h"
#include "store/tier/segment/layout.h"

#include <assert.h>
#include <stdlib.h>

enum { QUEUE_OVERHEAD_BYTES = 512 }; /* Its struct, its first buffer and its row in the map. */

struct part_limits part_default_limits(void)
{
    return (struct part_limits){
        .log_bytes = (int64_t)memory_budget_cap(256 << 20, 1),
        .table_bytes = memory_budget_cap(32 << 20, 16),
        .object_bytes = memory_budget_cap(8 << 20, 64),
    };
}

void part_init(struct part *part, struct part_limits limits, int64_t log_start)
{
    *part = (struct part){.limits = limits, .log_start = log_start, .log_end = log_start};
}

static void free_queue(void *value)
{
    struct part_queue *queue = value;
    buf_done(&queue->entries);
    free(queue);
}

void part_done(struct part *part)
{
    map_done_with(&part->queues_by_key, free_queue);
    buf_done(&part->queues);
    buf_done(&part->records);
    buf_done(&part->keys);
    *part = (struct part){0};
}

void part_restart(struct part *part, struct part_limits limits, int64_t log_start)
{
    struct buf records = part->records, keys = part->keys;
    part->records = part->keys = BUF_EMPTY;
    part_done(part);
    part_init(part, limits, log_start);
    buf_clear(&records);
    buf_clear(&keys);
    part->records = records;
    part->keys = keys;
}

bool part_is_full(const struct part *part)
{
    return part->log_end - part->log_start >= part->limits.log_bytes ||
           part->table_bytes >= part->limits.table_bytes;
}

/* --- Adding records --- */

static struct part_queue *get_queue(struct part *part, struct slice topic, int32_t queue_id)
{
    uint8_t bytes[QUEUE_KEY_BYTES];
    struct slice key = queue_key(topic, queue_id, bytes);
    struct part_queue *queue = map_get(&part->queues_by_key, key);
    if (queue) return queue;
    queue = must_zero(sizeof *queue + topic.n);
    queue->topic = slice_of(memcpy(queue + 1, topic.p, topic.n), topic.n);
    queue->queue_id = queue_id;
    map_put(&part->queues_by_key, key, queue);
    buf_put(&part->queues, &queue, sizeof(struct part_queue *));
    part->table_bytes += QUEUE_OVERHEAD_BYTES + 2 * topic.n;
    return queue;
}

static void add_entry(struct part *part, struct part_queue *queue, int64_t offset, bool is_own)
{
    struct part_entry entry = {offset, (uint32_t)part_record_count(part) - 1, is_own};
    size_t count = part_entry_count(queue);
    /* A message may name a light queue twice. */
    if (count && part_entry_at(queue, count - 1)->record == entry.record) return;
    buf_put(&queue->entries, &entry, sizeof entry);
    part->table_bytes += PART_ENTRY_BYTES; /* That is more than the buffer takes. */
}

static void add_key(struct part *part, uint32_t hash)
{
    struct part_key key = {hash, (uint32_t)part_record_count(part)};
    buf_put(&part->keys, &key, sizeof key);
    part->table_bytes += 2 * sizeof key; /* Sorting needs a copy. */
}

/* Adds the keys that the local index has for the message, and returns its tag hash. */
static int32_t add_keys(struct part *part, const struct message *m)
{
    struct slice rest = m->properties, tags = {0}, name, value, word;
    int32_t topic_hash = index_topic_hash(m->topic);
    while (properties_next(&rest, &name, &value)) {
        if (slice_eq(name, SLICE("UNIQ_KEY")) && value.n) {
            add_key(part, index_hash_behind(topic_hash, value));
        } else if (slice_eq(name, SLICE("KEYS"))) {
            while (value.n && slice_split(&value, ' ', &word)) {
                if (word.n) add_key(part, index_hash_behind(topic_hash, word));
            }
        } else if (slice_eq(name, SLICE("TAGS"))) {
            tags = value;
        }
    }
    if (tags.n) add_key(part, index_tag_hash(m->topic, tags));
    return (int32_t)tags_hash(tags);
}

void part_add_record(struct part *part, const uint8_t *bytes, const struct message *m,
                     int64_t queue_offset)
{
    assert(m->log_offset >= part->log_end && m->log_offset - part->log_start < INT32_MAX);
    struct part_record record = {
        .bytes = bytes,
        .store_ms = m->store_ms,
        .log_position = (uint32_t)(m->log_offset - part->log_start),
        .size = record_total_size(bytes),
        .tag_hash = add_keys(part, m),
        .messages = (uint16_t)redispatch_count(m),
    };
    buf_put(&part->records, &record, sizeof record);
    part->table_bytes += sizeof record;
    part->log_end = m->log_offset + record.size;
    add_entry(part, get_queue(part, m->topic, m->queue_id), queue_offset, true);
}

void part_add_light_entry(struct part *part, struct slice topic, int64_t queue_offset)
{
    add_entry(part, get_queue(part, topic, LMQ_QUEUE_ID), queue_offset, false);
}

/* --- Selecting --- */

static bool is_in_queue(const struct part *part, const struct part_queue *queue,
                        const struct part_entry *entry)
{
    return entry->queue_offset >= 0 && entry->queue_offset < QUEUE_OFFSET_MAX &&
           part->log_start + part_record_at(part, entry->record)->log_position >= queue->log_floor;
}

/* A queue expires from its front, also if the clock has gone back. */
static void mark_expired(struct part *part, const struct part_queue *queue)
{
    for (size_t i = 0; i < part_entry_count(queue); i++) {
        const struct part_entry *entry = part_entry_at(queue, i);
        struct part_record *record = part_record_at(part, entry->record);
        if (!entry->is_own) continue;
        int64_t end = is_in_queue(part, queue, entry) ? entry->queue_offset + record->messages : 0;
        record->has_expired = cutoff_expires(&queue->cutoff, part->log_start + record->log_position,
                                             record->store_ms, end);
        part->has_expired_records |= record->has_expired && !queue->cutoff.is_of_waiting;
        if (!record->has_expired && end) return;
    }
}

static void select_entries(struct part *part, const struct part_queue *queue)
{
    int64_t end = 0;
    for (size_t i = 0; i < part_entry_count(queue); i++) {
        struct part_entry *entry = part_entry_at(queue, i);
        struct part_record *record = part_record_at(part, entry->record);
        bool is_held = queue->is_held && entry->queue_offset > queue->held_from - record->messages;
        if (!is_in_queue(part, queue, entry) || entry->queue_offset < end ||
            (record->has_expired && !is_held)) {
            entry->queue_offset = -1;
            continue;
        }
        end = entry->queue_offset + record->messages;
        part->kept_records += !record->is_kept;
        record->is_kept = true;
        record->is_in_own_queue |= entry->is_own;
    }
}

void part_select(struct part *part)
{
    size_t count = part_queue_count(part);
    for (size_t i = 0; i < count; i++)
        mark_expired(part, part_queue_at(part, i));
    for (size_t i = 0; i < count; i++)
        select_entries(part, part_queue_at(part, i));
    part->unwritten_records = part->kept_records;
}

/* --- Shares --- */

struct share_name {
    size_t position; /* In `shares`. */
    uint8_t topic[];
};

static struct tier_share *get_share(struct share_list *list, const struct part_queue *queue,
                                    int64_t first_offset)
{
    uint8_t bytes[QUEUE_KEY_BYTES];
    struct slice key = queue_key(queue->topic, queue->queue_id, bytes);
    struct share_name *name = map_get(&list->by_key, key);
    if (!name) {
        name = must_alloc(sizeof *name + queue->topic.n);
        name->position = list->shares.n;
        struct tier_share share = {
            .topic = slice_of(memcpy(name->topic, queue->topic.p, queue->topic.n), queue->topic.n),
            .queue_id = queue->queue_id,
            .kind = queue->kind,
            .first_offset = first_offset,
            .first_ms = INT64_MAX,
        };
        buf_put(&list->shares, &share, sizeof share);
        map_put(&list->by_key, key, name);
    }
    return (struct tier_share *)(void *)(list->shares.p + name->position);
}

static void add_share(struct share_list *list, const struct part *part,
                      const struct part_queue *queue)
{
    struct tier_share *share = NULL;
    for (size_t i = 0; i < part_entry_count(queue); i++) {
        const struct part_entry *entry = part_entry_at(queue, i);
        const struct part_record *record = part_record_at(part, entry->record);
        if (entry->queue_offset < 0) continue;
        if (!share) share = get_share(list, queue, entry->queue_offset);
        int64_t end = entry->queue_offset + record->messages;
        /* No checksum covers a store time. */
        int64_t store_ms = record->store_ms > 0 ? record->store_ms : 0;
        if (end > share->end_offset) share->end_offset = end;
        if (store_ms < share->first_ms) share->first_ms = store_ms;
        if (store_ms > share->last_ms) share->last_ms = store_ms;
        share->bytes += record->size;
        share->keeps_records |= entry->is_own || !record->is_in_own_queue;
        share->last_log_offset = part->log_start + record->log_position;
        object_set_add(&share->objects, record->object);
    }
}

void share_list_add(struct share_list *list, const struct part *part)
{
    assert(!part->unwritten_records);
    for (size_t i = 0; i < part_queue_count(part); i++)
        add_share(list, part, part_queue_at(part, i));
}

void share_list_done(struct share_list *list)
{
    map_done_with(&list->by_key, free);
    buf_done(&list->shares);
    *list = (struct share_list){0};
}
