/* table.h: maps the hashes of one topic's recent messages to their log offsets.
 *
 * A large table is split into parts that grow and shrink on their own, so that no call moves more
 * than a 64th of it. Times are seconds since 1970. No I/O. Thread: its owner.
 */
#ifndef SKYLARK_BROKER_DEDUP_TABLE_H
#define SKYLARK_BROKER_DEDUP_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { DEDUP_NO_OFFSET = -1 };

/* These bits of a hash stand for a message's content, and the others for its id. An entry replaces
 * the earlier ones of its id, whatever their content. */
enum { DEDUP_CONTENT_BITS = 0xFFF80 };

struct dedup_entry {
    uint64_t hash;
    int64_t log_offset;
    uint32_t time_s;
} __attribute__((packed, aligned(4)));

/* Zero-initialized, it is empty. */
struct dedup_table {
    struct dedup_part *parts;
    uint32_t part_count;
    uint32_t next_expired, next_evicted; /* The parts whose turn it is. */
    uint32_t forgotten_s;                /* No entry with a later time has been removed. */
    size_t count;
    size_t bytes; /* At most 48 for each entry, from the second one on (invariant DD5). */
};

void dedup_table_done(struct dedup_table *table);
/* Starts to fetch the memory that a search and an addition need for this hash. */
void dedup_table_prefetch(const struct dedup_table *table, uint64_t hash);
/* Returns the offset of the id's last entry if that has this content, or else DEDUP_NO_OFFSET. */
int64_t dedup_table_find(const struct dedup_table *table, uint64_t hash);
/* Returns whether the id's last two entries have this content, and name two records. */
bool dedup_table_has_twice(const struct dedup_table *table, uint64_t hash);
/* Entries leave in the order in which they were added. The fields come in registers, because
 * copying a struct that was just written stalls the processor. */
void dedup_table_add(struct dedup_table *table, uint64_t hash, int64_t log_offset, uint32_t time_s);
/* Removes the entries before a time or a log offset from the next part. A pass over all parts has
 * ended when `next_expired` is 0. Returns the work done, in entries. */
size_t dedup_table_expire(struct dedup_table *table, uint32_t before_s, int64_t log_min);
/* Returns the log offset of the oldest entry, or INT64_MAX. */
int64_t dedup_table_oldest_offset(const struct dedup_table *table);
/* Removes the oldest sixth of the next part. The table must not be empty. */
void dedup_table_evict(struct dedup_table *table);

#endif
