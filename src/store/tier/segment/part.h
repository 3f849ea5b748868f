/* part.h: turns records, which are added in log order, into the objects of one part of a segment.
 *
 * Add records until the part is full, set each queue's rule, call part_select(), write data objects
 * while there are any, and then the index. The records are borrowed until their data is written.
 * No I/O. Thread: any, one at a time.
 */
#ifndef SKYLARK_STORE_TIER_SEGMENT_PART_H
#define SKYLARK_STORE_TIER_SEGMENT_PART_H

#include "base/map.h"
#include "codec/message.h"
#include "object_store/seal.h"
#include "store/cleaning/cutoff.h"
#include "store/tier/core.h"

/* One record may exceed them. */
struct part_limits {
    int64_t log_bytes;
    size_t table_bytes; /* The part's memory, and so its index. */
    size_t object_bytes;
};

struct part_record {
    const uint8_t *bytes;
    int64_t store_ms;
    uint32_t log_position, size;
    int64_t tag_hash; /* On a delay level, the due time. */
    uint32_t object, position, entry;
    uint16_t messages;
    bool has_expired, is_kept, is_in_own_queue;
};

/* A record's place in one queue. */
struct part_entry {
    int64_t queue_offset; /* Negative: the queue does not have the record. */
    uint32_t record;
    bool is_own; /* The record was sent to this queue; otherwise it is a light queue of it. */
};

struct part_queue {
    struct slice topic;
    int32_t queue_id;
    struct buf entries; /* of struct part_entry, in log order */

    /* The rule, which the owner sets. Zeros keep everything. */
    enum queue_kind kind;
    struct cutoff cutoff;
    int64_t log_floor; /* Earlier records are not in this queue. */
    bool is_held;
    int64_t held_from; /* If it is held: this offset and later ones stay in spite of the cutoff. */

    int64_t file_first, file_end; /* For offsets.h: the entries that the queue's files have. */
};

struct part_key {
    uint32_t hash, record;
};

/* Zeros are an empty part. */
struct part {
    struct part_limits limits;
    int64_t log_start, log_end;
    struct map queues_by_key;
    struct buf queues;  /* of struct part_queue * */
    struct buf records; /* of struct part_record */
    struct buf keys;    /* of struct part_key */
    size_t table_bytes;
    bool has_expired_records;
    size_t kept_records, unwritten_records;
    size_t next_queue, next_entry; /* Where the next data object begins. */
};

/* Returns the limits that suit the memory budget. */
struct part_limits part_default_limits(void);

void part_init(struct part *part, struct part_limits limits, int64_t log_start);
void part_done(struct part *part);
/* As part_done() and part_init(), but it keeps the largest buffers. */
void part_restart(struct part *part, struct part_limits limits, int64_t log_start);
bool part_is_full(const struct part *part);

/* Adds a verified record, which `m` was read from, with its offset in its own queue. */
void part_add_record(struct part *part, const uint8_t *bytes, const struct message *m,
                     int64_t queue_offset);

/* Puts the last record into a light queue too. */
void part_add_light_entry(struct part *part, struct slice topic, int64_t queue_offset);

/* Applies the rules, and sets kept_records and unwritten_records. */
void part_select(struct part *part);

/* Appends the next data object, which gets that number. Needs unwritten records. */
void part_write_data(struct part *part, uint32_t object, struct sealer *sealer, struct buf *out);

/* Appends the index object. No record may be unwritten. */
void part_write_index(struct part *part, bool is_last, struct sealer *sealer, struct buf *out);

/* What each queue has in all parts of a segment. Zeros are an empty list. */
struct share_list {
    struct map by_key;
    struct buf shares; /* of struct tier_share */
};

/* Adds a part whose data is written. */
void share_list_add(struct share_list *list, const struct part *part);
void share_list_done(struct share_list *list);

static inline size_t part_queue_count(const struct part *part)
{
    return part->queues.n / sizeof(struct part_queue *);
}

static inline struct part_queue *part_queue_at(const struct part *part, size_t i)
{
    return ((struct part_queue **)(void *)part->queues.p)[i];
}

static inline size_t part_record_count(const struct part *part)
{
    return part->records.n / sizeof(struct part_record);
}

static inline struct part_record *part_record_at(const struct part *part, size_t i)
{
    return (struct part_record *)(void *)part->records.p + i;
}

static inline size_t part_entry_count(const struct part_queue *queue)
{
    return queue->entries.n / sizeof(struct part_entry);
}

static inline struct part_entry *part_entry_at(const struct part_queue *queue, size_t i)
{
    return (struct part_entry *)(void *)queue->entries.p + i;
}

#endif
