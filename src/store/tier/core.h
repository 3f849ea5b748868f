/* core.h: what the uploader, the reader and the rest of the store ask of the tier.
 *
 * All answers come from the manifest that is durable on the local disk, and leave out deleted
 * topics. Pointers to segments are valid until the turn ends. Functions that take the store accept
 * one without a tier. Thread: the store's loop.
 *
 * In a blind store, reads below the start of the log fail (T1). So does the first append to a
 * queue, unless a failover group has supplied the ends of the queues. A new leader of a failover
 * group must assume a later manifest until it has committed its claim. Blindness also ends when a
 * listing shows no lineage that the log continues, even if no PUT succeeds.
 */
#ifndef SKYLARK_STORE_TIER_CORE_H
#define SKYLARK_STORE_TIER_CORE_H

#include "object_store/object_store.h"
#include "store/tier.h"
#include "store/tier/segment/format.h"

enum {
    TIER_BLOCK_BYTES = 64 << 10, /* Plain bytes of a sealed block; its number is its position. */
    TIER_TABLE_OBJECT = SEGMENT_INDEX_OBJECT - 1, /* A segment's queue table. */
    OBJECT_SET_BITS = 128,
};

/* Data objects of one segment. Numbers that are OBJECT_SET_BITS apart share a bit. */
struct object_set {
    uint64_t bits[OBJECT_SET_BITS / 64];
};

static inline void object_set_add(struct object_set *set, uint32_t object)
{
    set->bits[object % OBJECT_SET_BITS / 64] |= UINT64_C(1) << object % 64;
}

static inline bool object_set_has(const struct object_set *set, uint32_t object)
{
    return set->bits[object % OBJECT_SET_BITS / 64] >> object % 64 & 1;
}

/* Names the objects of one upload. A plain value without padding. */
struct segment_id {
    uint64_t lineage;
    int64_t log_start, epoch;
    int64_t number; /* Of the manifest at which the upload began. */
    uint64_t unique;
};

struct tier_segment {
    struct segment_id id;
    int64_t log_end;
    int64_t first_ms, last_ms; /* The lowest and highest store time. */
    int64_t data_objects, index_objects, table_rows;
    int64_t stored_bytes;
    int64_t was_reviewed;
    int64_t has_light_keepers; /* 1: at the last review, a light queue kept records. */
    int64_t record_bytes;      /* Of the records that it was written with. */
    int64_t live_bytes;        /* Of records that have not expired. */
    int64_t needs_review;      /* 1: `live` may have more objects than it must. */
    struct object_set live;    /* Entries that point to other data objects have expired. */
};

/* --- Life cycle --- */

/* Reads the local copy and sets s->tier, before recovery. Blocks. Errors: CONFIG, CORRUPT, IO. */
err_t tier_open(struct store *s, const struct store_options *options) MUST_CHECK;
/* Compares the copy with the recovered log, and starts the work. Blocks. Errors: IO. */
err_t tier_start(struct store *s) MUST_CHECK;
void tier_promote(struct store *s);
/* Closes the object store, which cancels the calls of the uploader and the reader too. */
void tier_stop(struct store *s);
bool tier_is_idle(const struct store *s);
void tier_free(struct store *s);

/* Call it before a deleted topic's queues go. */
void tier_note_deletion(struct store *s, struct slice topic, int64_t log_offset);
/* Adds the deletions that a crash kept from `topics-deleted`. Blocks. Errors: IO. */
err_t tier_apply_deletion_notes(struct store *s) MUST_CHECK;

/* --- Objects --- */

/* Returns NULL if none is configured, or the store is closed. */
struct object_store *tier_objects(const struct store *s);
/* The keys stay unchanged until the store is freed, so a worker may use them. Needs a tier. */
const struct seal_keys *tier_keys(const struct store *s);
/* Needs a tier. Thread: any. */
void tier_object_key(const struct store *s, const struct segment_id *id, uint32_t object,
                     char out[static OBJECT_KEY_BYTES]);

/* --- Lookups --- */

/* Returns whether there may be messages below the local log that the answers here lack. */
bool tier_is_blind(const struct store *s);
/* Call it before a queue gets offset 0. Errors: NOT_AVAILABLE if the tier may have that offset. */
err_t tier_check_new_queue(const struct store *s, struct slice topic) MUST_CHECK;
/* Returns the offset below which log files may go, and at which the next upload begins unless the
 * local log starts later. INT64_MAX without a tier. */
int64_t tier_log_end(const struct store *s);
/* Returns a number that changes with the manifest. */
uint64_t tier_version(const struct store *s);

struct tier_queue {
    struct slice topic;
    int32_t queue_id;
    enum queue_kind kind;
    int64_t min_offset, end_offset; /* There may be gaps between them. */
    int64_t bytes;
    int64_t first_ms, last_ms; /* No message is older or newer. */
};

/* Returns the queue's first offset in the tier, hidden or not, or -1 if it has none there. */
int64_t tier_stored_from(const struct store *s, struct slice topic, int32_t queue_id);

/* Returns false if the queue has no message in the tier. */
bool tier_find_queue(const struct store *s, struct slice topic, int32_t queue_id,
                     struct tier_queue *out);
/* Lists the topics that have messages in the tier. */
void tier_each_topic(const struct store *s, void (*each)(void *ctx, struct slice topic), void *ctx);
/* Returns the bytes of a topic's records below tier_log_end(). */
int64_t tier_topic_bytes(const struct store *s, struct slice topic);
/* Returns whether a topic without local queues may still have messages. */
bool tier_may_have_topic(const struct store *s, struct slice topic);
/* Returns false for a record that has expired, or belongs to a deleted topic of that name. */
bool tier_keeps_record(const struct store *s, struct slice topic, int64_t log_offset);

/* Returns the segments in log order: all, or for a topic those that may have its messages. */
const struct tier_segment *tier_segments(const struct store *s, size_t *out_count);
const struct tier_segment *tier_topic_segments(const struct store *s, struct slice topic,
                                               size_t *out_count);
/* Returns NULL if no segment covers the offset. */
const struct tier_segment *tier_segment_at(const struct store *s, int64_t log_offset);

struct tier_search {
    struct slice topic;
    int32_t queue_id;
    int64_t queue_offset, store_ms; /* Either may be 0. */
    /* As segment_source.read, for the TIER_TABLE_OBJECT of any segment. */
    bool (*read)(struct tier_search *search, const struct tier_segment *segment, int64_t position,
                 size_t size, uint8_t *out);
};

/* Finds the first segment in which the queue reaches both that offset and that time. It reads a few
 * rows from at most 2 + log2(segments) tables; a reader that goes on in a dense queue needs one for
 * each segment. If the segment's index has no such entry, search again from `out_end`, the queue's
 * end in it. With SEGMENT_CORRUPT, `out` has the bad table. */
enum segment_result tier_search(struct store *s, struct tier_search *search,
                                const struct tier_segment **out, int64_t *out_end);

/* --- Adding a segment; one at a time --- */

/* What one queue has in a new segment. */
struct tier_share {
    struct slice topic;
    int32_t queue_id;
    enum queue_kind kind;
    int64_t first_offset, end_offset;
    int64_t bytes;
    int64_t first_ms, last_ms; /* The lowest and highest store time. */
    int64_t last_log_offset;   /* Of its last record. */
    struct object_set objects; /* That hold its records; also for a light queue. */
    bool keeps_records; /* Some record was sent to it, or has left the queue that it was sent to. */
};

/* Embedded in its owner, who keeps it and all that it points to until `done`. */
struct tier_commit {
    int64_t log_end;           /* Below store_log_final(), and not below store_log_min(). */
    struct tier_share *shares; /* At most one for each queue. They get sorted. */
    size_t share_count;        /* 0: the range keeps nothing. */
    const int64_t *data_bytes; /* The size of each data object. */
    uint32_t data_objects, index_objects;
    int64_t index_bytes;
    /* Runs in a later turn or in tier_stop(), and takes `e`. Failed requests are retried before
     * that. After an error, begin again at tier_log_end(). */
    void (*done)(struct tier_commit *commit, err_t e);
};

/* Begins an upload at or after tier_log_end(), and gives up any earlier one, whose objects the
 * sweep deletes. Returns false unless this store is the writer, and no commit is running. */
bool tier_begin(struct store *s, int64_t log_start, struct segment_id *out);
/* Gives up the upload that has begun. */
void tier_abandon(struct store *s);
/* Commits it, once all its objects are stored. */
void tier_commit(struct store *s, struct tier_commit *commit);

#endif
