#include "broker/dedup/table.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/prefetch.h"

#include <assert.h>
#include <stdlib.h>

enum {
    PARTS = 64, /* The ends of so few stay in the processor's cache. */
    SPLIT_ENTRIES = 16384,
    JOIN_ENTRIES = 8192,
    PART_BYTES_PER_ENTRY = 42, /* This leaves room for the allocator's rounding. */
    POSITION_MASK = (1 << 20) - 1,
    TWICE_BIT = 0x40, /* in an entry's hash; like the content, it does not choose a part or slot */
};

/* One block holds the entries, oldest first, and then an open-addressing index of them. A slot of
 * the index has 12 bits of the hash above the entry's position plus 1, so a miss reads no entry. */
struct dedup_part {
    struct dedup_entry *entries;
    uint32_t first, end, capacity;
};

static size_t slot_count(uint32_t capacity)
{
    return capacity ? (size_t)capacity + capacity / 2 + 1 : 0;
}

static size_t block_bytes(uint32_t capacity)
{
    return capacity * sizeof(struct dedup_entry) + slot_count(capacity) * sizeof(uint32_t);
}

static uint32_t tag_of(uint64_t hash)
{
    return (uint32_t)hash & ~(uint32_t)POSITION_MASK;
}

static struct dedup_entry *entry_of(const struct dedup_part *part, uint32_t slot)
{
    return &part->entries[(slot & POSITION_MASK) - 1];
}

static size_t home_slot(const struct dedup_part *part, uint64_t hash)
{
    return (hash >> 32) * slot_count(part->capacity) >> 32;
}

static bool has_id(const struct dedup_entry *entry, uint64_t hash)
{
    return !((entry->hash ^ hash) & ~(uint64_t)(DEDUP_CONTENT_BITS | TWICE_BIT));
}

/* Returns the slot of the hash's id, or the empty one in which it belongs. */
static inline uint32_t *find_slot(const struct dedup_part *part, uint64_t hash)
{
    uint32_t *slots = (void *)(part->entries + part->capacity);
    size_t count = slot_count(part->capacity), at = home_slot(part, hash);
    while (slots[at]) {
        if (tag_of(slots[at]) == tag_of(hash) && has_id(entry_of(part, slots[at]), hash)) break;
        if (++at == count) at = 0;
    }
    return &slots[at];
}

static inline void append(struct dedup_part *part, struct dedup_entry entry)
{
    uint32_t *slot = find_slot(part, entry.hash);
    part->entries[part->end++] = entry;
    *slot = tag_of(entry.hash) | part->end;
}

__attribute__((noinline)) static void resize(struct dedup_table *table, struct dedup_part *part,
                                             uint32_t count)
{
    struct dedup_part old = *part;
    *part = (struct dedup_part){.capacity = count + count * 2 / 5};
    assert(part->capacity < POSITION_MASK);
    if (count) {
        part->entries = must_alloc(block_bytes(part->capacity));
        memset(part->entries + part->capacity, 0, slot_count(part->capacity) * sizeof(uint32_t));
        for (uint32_t i = old.first; i < old.end; i++)
            append(part, old.entries[i]);
    }
    table->bytes += block_bytes(part->capacity);
    table->bytes -= block_bytes(old.capacity);
    free(old.entries);
}

static struct dedup_part *part_of(const struct dedup_table *table, uint64_t hash)
{
    return &table->parts[hash & (table->part_count - 1)];
}

static inline const struct dedup_entry *find_last(const struct dedup_table *table, uint64_t hash)
{
    if (!table->count) return NULL;
    const struct dedup_part *part = part_of(table, hash);
    uint32_t slot = part->capacity ? *find_slot(part, hash) : 0;
    return (slot & POSITION_MASK) > part->first ? entry_of(part, slot) : NULL;
}

static void insert(struct dedup_table *table, struct dedup_entry entry)
{
    struct dedup_part *part = part_of(table, entry.hash);
    if (part->end == part->capacity) resize(table, part, part->end - part->first + 1);
    assert(part->entries);
    append(part, entry);
    table->count++;
}

void dedup_table_done(struct dedup_table *table)
{
    for (uint32_t i = 0; i < table->part_count; i++)
        free(table->parts[i].entries);
    free(table->parts);
    *table = (struct dedup_table){.forgotten_s = table->forgotten_s};
}

static int compare_offsets(const void *a, const void *b)
{
    const struct dedup_entry *x = a, *y = b;
    return (x->log_offset > y->log_offset) - (x->log_offset < y->log_offset);
}

/* Entries with one id all get its newest content, because the sort may swap those of one record. */
__attribute__((noinline)) static void repartition(struct dedup_table *table, uint32_t part_count)
{
    struct dedup_entry *all = must_alloc((table->count + 1) * sizeof *all);
    size_t count = 0;
    for (uint32_t i = 0; i < table->part_count; i++) {
        const struct dedup_part *part = &table->parts[i];
        for (uint32_t k = part->first; k < part->end; k++) {
            const struct dedup_entry *last = find_last(table, part->entries[k].hash);
            assert(last);
            struct dedup_entry *copy = &all[count++];
            *copy = part->entries[k];
            copy->hash = last->hash;
            /* The offset of a failed write is used again. */
            if (copy->log_offset > last->log_offset) copy->log_offset = last->log_offset;
        }
    }
    if (table->part_count > 1) qsort(all, count, sizeof *all, compare_offsets);
    dedup_table_done(table);
    table->part_count = part_count;
    table->bytes = part_count * sizeof *table->parts;
    table->parts = must_zero(table->bytes);
    for (size_t i = 0; i < count; i++)
        insert(table, all[i]);
    free(all);
}

void dedup_table_prefetch(const struct dedup_table *table, uint64_t hash)
{
    if (!table->count) return;
    const struct dedup_part *part = part_of(table, hash);
    size_t slots_at = part->capacity * sizeof *part->entries;
    prefetch(part->entries, slots_at + home_slot(part, hash) * sizeof(uint32_t), 1);
    prefetch(part->entries, (part->end + 1) * sizeof *part->entries, 1);
}

int64_t dedup_table_find(const struct dedup_table *table, uint64_t hash)
{
    const struct dedup_entry *last = find_last(table, hash);
    bool has_content = last && !((last->hash ^ hash) & DEDUP_CONTENT_BITS);
    return has_content ? last->log_offset : DEDUP_NO_OFFSET;
}

bool dedup_table_has_twice(const struct dedup_table *table, uint64_t hash)
{
    const struct dedup_entry *last = find_last(table, hash);
    return last && last->hash == (hash | TWICE_BIT);
}

HOT_PATH void dedup_table_add(struct dedup_table *table, uint64_t hash, int64_t log_offset,
                              uint32_t time_s)
{
    int64_t earlier = dedup_table_find(table, hash);
    hash &= ~(uint64_t)TWICE_BIT;
    if (earlier != DEDUP_NO_OFFSET && earlier < log_offset) hash |= TWICE_BIT;
    if (!table->part_count) repartition(table, 1);
    if (table->part_count == 1 && table->count >= SPLIT_ENTRIES) repartition(table, PARTS);
    insert(table, (struct dedup_entry){hash, log_offset, time_s});
}

/* Removes the oldest entries of a part, and returns the work done. */
static size_t remove_oldest(struct dedup_table *table, struct dedup_part *part, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t time_s = part->entries[part->first++].time_s;
        if (time_s > table->forgotten_s) table->forgotten_s = time_s;
    }
    table->count -= count;
    uint32_t left = part->end - part->first;
    if (!table->count) {
        dedup_table_done(table);
    } else if (table->part_count > 1 && table->count < JOIN_ENTRIES) {
        repartition(table, 1);
        return SPLIT_ENTRIES;
    } else if (block_bytes(part->capacity) + sizeof *part > (size_t)left * PART_BYTES_PER_ENTRY) {
        resize(table, part, left);
        return (size_t)count + left;
    }
    return count;
}

size_t dedup_table_expire(struct dedup_table *table, uint32_t before_s, int64_t log_min)
{
    if (!table->count) return 0;
    struct dedup_part *part = &table->parts[table->next_expired];
    table->next_expired = (table->next_expired + 1) % table->part_count;
    uint32_t end = part->first;
    while (end < part->end &&
           (part->entries[end].time_s < before_s || part->entries[end].log_offset < log_min))
        end++;
    return end > part->first ? remove_oldest(table, part, end - part->first) : 0;
}

int64_t dedup_table_oldest_offset(const struct dedup_table *table)
{
    int64_t oldest = INT64_MAX;
    for (uint32_t i = 0; i < table->part_count; i++) {
        const struct dedup_part *part = &table->parts[i];
        if (part->first < part->end && part->entries[part->first].log_offset < oldest)
            oldest = part->entries[part->first].log_offset;
    }
    return oldest;
}

void dedup_table_evict(struct dedup_table *table)
{
    struct dedup_part *part = &table->parts[table->next_evicted];
    table->next_evicted = (table->next_evicted + 1) % table->part_count;
    remove_oldest(table, part, (part->end - part->first + 5) / 6);
}
