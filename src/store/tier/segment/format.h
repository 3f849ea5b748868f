/* format.h: the objects that hold the retained records of one commit log file, and lookups in them.
 *
 * A segment has one or more parts, each for a range of the file. A part has one index object, and
 * data objects with whole records in the order of their queues. Every object is sealed in blocks
 * (object_store/seal.h); all positions here count its plain bytes. A lookup reads a few rows, never
 * a whole index. The layout is in docs/internals/protocol/tier-segments.md. Pure; thread: any.
 */
#ifndef SKYLARK_STORE_TIER_SEGMENT_FORMAT_H
#define SKYLARK_STORE_TIER_SEGMENT_FORMAT_H

#include "base/buf.h"
#include "codec/stored/queue_entry.h"

/* Data objects are numbered from 0. The index of part n is object SEGMENT_INDEX_OBJECT + n. */
enum { SEGMENT_INDEX_OBJECT = 1 << 30, SEGMENT_RECORD_BYTES_MAX = 60 << 20 };

/* A record, as one queue sees it. */
struct segment_entry {
    struct queue_entry entry; /* All fields are set, and the tag hash is never an address. */
    uint32_t object, position;
};

/* The plain bytes of one segment's objects. */
struct segment_source {
    /* Copies `size` bytes, at most 4,096. Returns false if they are not available; the source keeps
     * the reason, which may be that the object is shorter. */
    bool (*read)(struct segment_source *source, uint32_t object, int64_t position, size_t size,
                 uint8_t *out);
    uint32_t corrupt_object; /* Set with SEGMENT_CORRUPT. */
};

enum segment_result {
    SEGMENT_FOUND,
    SEGMENT_ABSENT,
    SEGMENT_UNREAD,  /* The source returned false. */
    SEGMENT_CORRUPT, /* Also for an unknown version. */
};

/* Consecutive entries of one queue in one part. Their offsets ascend, and may have gaps. */
struct segment_cursor {
    uint32_t object;
    int64_t position, log_start;
    uint32_t left;
};

/* Finds the queue's entry that holds the offset, or else its next one. */
enum segment_result segment_seek(struct segment_source *source, struct slice topic,
                                 int32_t queue_id, int64_t queue_offset,
                                 struct segment_cursor *out);

/* Finds the queue's first entry that was not stored before that time. */
enum segment_result segment_seek_time(struct segment_source *source, struct slice topic,
                                      int32_t queue_id, int64_t store_ms,
                                      struct segment_cursor *out);

/* Reads the cursor's entry and moves on. After SEGMENT_ABSENT a later part may have more: seek
 * again with the next offset. */
enum segment_result segment_next(struct segment_source *source, struct segment_cursor *cursor,
                                 struct segment_entry *out);

/* Finds the record that begins at a commit log offset. */
enum segment_result segment_find_record(struct segment_source *source, int64_t log_offset,
                                        struct segment_entry *out);

struct segment_key_query {
    uint32_t hash;            /* index_hash() or index_tag_hash(). Keys may share a hash. */
    int64_t begin_ms, end_ms; /* Both included. */
    int64_t below_log_offset; /* Only older records, so that a search can continue. */
    size_t max;
};

/* Finds up to `max` records with the hash, newest first. */
enum segment_result segment_find_key(struct segment_source *source,
                                     const struct segment_key_query *query,
                                     struct segment_entry *out, size_t *out_count);

#endif
