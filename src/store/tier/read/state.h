/* state.h: what the files of the tier's reader share. Thread: the store's loop. */
#ifndef SKYLARK_STORE_TIER_READ_STATE_H
#define SKYLARK_STORE_TIER_READ_STATE_H

#include "store/state.h"
#include "store/tier/read/cache.h"
#include "store/tier/read/reader.h"

enum { TIER_STREAMS_MAX = 128 };

/* A reader that goes through one queue. It is only a hint, so a hash identifies the queue. */
struct tier_stream {
    uint64_t queue_hash;
    int64_t last_offset, next_offset; /* Where its last read began and ended. */
    int64_t used_ms;
    uint64_t use_number;
    bool continues; /* It has made more than one read. */
    int64_t read_bytes, read_offsets;
    int64_t ahead_offset, ahead_bytes; /* Requested from next_offset on. */
    int64_t ahead_log_offset;          /* Of the last record among them. */
    int64_t window_bytes;
    uint64_t resume_load; /* Read-ahead waits until so many downloads have ended. */
};

struct tier_reader {
    struct store *store;
    struct block_cache cache;

    /* What a fetch needs: the blocks that led to the miss (struct block_key), and the miss. */
    struct buf trail;
    uint64_t trail_number;
    struct block_range missed;
    const char *error; /* Instead of them, if no download can help. */

    struct list queued, loading, ready, failed; /* Fetches. */
    int answering;                              /* Callbacks of fetches that are running. */

    struct tier_stream streams[TIER_STREAMS_MAX];
    uint64_t stream_uses;
    int64_t crowded_until_ms;        /* Many queues are being read. */
    struct map answers, old_answers; /* See times.c. */
    struct timer idle_timer;
    bool was_used;
};

/* Reads the objects of one segment through the cache. */
struct tier_access {
    struct segment_source source;
    struct tier_reader *reader;
    const struct tier_segment *segment;
    bool is_ahead;             /* A missing block is requested, and no reader waits for it. */
    struct block *short_block; /* It ended before the bytes that a read needed. */
};

/* Goes through a queue's entries, across parts and segments. */
struct queue_walk {
    struct tier_access access;
    struct tier_search search; /* Its offset is that of the next entry. */
    struct segment_cursor cursor;
    int64_t segment_end, end; /* Queue offsets. */
};

/* Returns false if the object with an entry's record has expired. */
static inline bool tier_access_has(const struct tier_access *access,
                                   const struct segment_entry *entry)
{
    return object_set_has(&access->segment->live, entry->object);
}

static inline struct block_range tier_access_blocks(const struct tier_access *access,
                                                    const struct segment_entry *entry)
{
    return block_range_of(access->segment, entry->object, entry->position, entry->entry.size);
}

/* --- fetch.c --- */

/* Returns the store's reader, which its first use creates. */
struct tier_reader *tier_reader_of(struct store *s);

/* --- access.c --- */

void tier_trail_clear(struct tier_reader *reader);
/* Begins a read. Returns false if the store is cold, which it becomes with `is_blind`. */
bool tier_access_begin(struct store *s, bool is_blind, struct tier_access *out);
/* Returns an access for read-ahead. */
struct tier_access tier_access_ahead(struct tier_reader *reader);
/* Returns whether the result is SEGMENT_FOUND. After a miss or corruption the store is cold. */
bool tier_access_end(struct tier_access *access, enum segment_result result);
/* Appends an entry's record. SEGMENT_ABSENT: its object has expired. */
enum segment_result tier_access_record(struct tier_access *access,
                                       const struct segment_entry *entry, struct buf *out);
/* Hands the buffer's memory over to a pin. */
struct pinned tier_take_records(struct buf *records);

struct queue_walk queue_walk_from(struct tier_access access, const struct tier_range *range,
                                  int64_t queue_offset);
/* If search.store_ms is set, it finds the first entry from that time on, and the walk ends. */
enum segment_result queue_walk_next(struct queue_walk *walk, struct segment_entry *out);

/* --- ahead.c --- */

/* Requests blocks that no reader waits for. Returns false if the cache has no room for all. */
bool ahead_request(struct tier_reader *reader, struct block_range range);
/* Requests a missed range with more of its neighbours, the more of them readers have used. */
void ahead_widen(struct tier_reader *reader, struct block_range missed);
/* Requests the first block of each index of a segment. */
void ahead_request_indexes(struct tier_reader *reader, const struct tier_segment *segment);
/* Requests what follows a read, which has ended at `next_offset` after using so many bytes. */
void ahead_follow(struct tier_reader *reader, const struct tier_range *range,
                  const struct read_request *request, int64_t next_offset, int64_t read_bytes);

#endif
