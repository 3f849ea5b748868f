/* manifest.h: all that the tier holds at one moment, and the queue tables of its segments.
 *
 * A manifest has one row for each segment, topic and queue. What a queue has in each segment is
 * only in the queue tables, which are objects. A row's fields are 64-bit words in the stored order:
 * docs/internals/protocol/tier-manifests.md. Segments are named by their first log offset.
 * No I/O. Thread: any; a manifest is changed only before it is shared.
 */
#ifndef SKYLARK_STORE_TIER_MANIFEST_MANIFEST_H
#define SKYLARK_STORE_TIER_MANIFEST_MANIFEST_H

#include "store/tier/core.h"

enum { MANIFEST_ROWS_MAX = 500000, MANIFEST_ANCESTORS_MAX = 256 };

#define MANIFEST_NUMBER_MAX (INT64_C(1) << 62)
/* The part of segment_id.unique that a rewrite keeps. */
#define SEGMENT_UPLOAD_BITS UINT64_C(0xffffffff00000000)

struct manifest_header {
    struct tier_position position;
    int64_t epoch;
    uint64_t token; /* Random, so that a writer recognizes its own manifest. */
    int64_t log_end;
    uint64_t log_fingerprint; /* Of the record at log_end, unless that is 0. */
    int64_t open_number;      /* No later manifest adds a segment with a lower id.number. */
    int64_t next_serial;
};

/* An earlier lineage. Its objects up to that manifest number are this lineage's to delete. */
struct ancestor {
    uint64_t lineage;
    int64_t owned_up_to;
};

/* How far a queue had come at the end of some segment. */
struct queue_row {
    int64_t serial; /* Never reused, so a topic that is created again finds no old row. */
    int64_t end_offset, last_ms, total_bytes;
    int64_t segment;                             /* The last one that has its messages. */
    int64_t before_end, before_ms, before_bytes; /* The first three, before that segment. */
    struct object_set objects;                   /* Its objects in that segment. */
};

struct manifest_queue {
    struct queue_row row;
    int64_t queue_id;
    int64_t min_offset, expired_bytes;
    int64_t oldest_end; /* Its end in the topic's first segment; lower until that table is read. */
};

struct manifest_topic {
    int64_t name_at, name_bytes;
    int64_t first_queue, queue_count;
    int64_t kind;
    int64_t keeps_records; /* 1: as in some tier_share. */
    int64_t kept_from;     /* Its records below this log offset have expired. */
    int64_t last_record;   /* A log offset. Below kept_from, the topic is gone. */
    int64_t oldest_bytes;  /* Its bytes in its first segment; 0 until that table is read. */
};

struct manifest {
    struct manifest_header header;
    struct ancestor ancestors[MANIFEST_ANCESTORS_MAX]; /* Oldest first. */
    struct tier_segment *segments;                     /* By log offset. */
    struct manifest_topic *topics;                     /* By name. */
    struct manifest_queue *queues;                     /* By topic and id. */
    size_t ancestor_count, segment_count, topic_count, queue_count;
    struct buf names;
    int refs;
};

struct manifest *manifest_new(void);
struct manifest *manifest_copy(const struct manifest *m);
/* References are counted by one thread at a time. */
struct manifest *manifest_ref(struct manifest *m);
/* Releases *m, which may be NULL, and sets it to NULL. */
void manifest_unref(struct manifest **m);
size_t manifest_memory_bytes(const struct manifest *m);

struct slice manifest_topic_name(const struct manifest *m, const struct manifest_topic *topic);
/* These return NULL if there is none. */
struct manifest_topic *manifest_find_topic(const struct manifest *m, struct slice name);
struct manifest_queue *manifest_find_queue(const struct manifest *m,
                                           const struct manifest_topic *topic, int32_t queue_id);
struct tier_segment *manifest_find_segment(const struct manifest *m, const struct segment_id *id);
const struct ancestor *manifest_find_ancestor(const struct manifest *m, uint64_t lineage);
/* Returns false for a segment of an ancestor that another lineage deletes. */
bool manifest_owns(const struct manifest *m, const struct segment_id *id);
/* Returns the index of the first segment that ends after the offset, or their count. */
size_t manifest_seek(const struct manifest *m, int64_t log_offset);
/* Returns the number of segments that may have the topic's messages. */
size_t manifest_topic_range(const struct manifest *m, const struct manifest_topic *topic,
                            size_t *out_first);
struct tier_size manifest_topic_size(const struct manifest *m, const struct manifest_topic *topic);
bool tier_segment_has_object(const struct tier_segment *segment, uint32_t object);
/* Returns the set of the objects below that number. */
struct object_set object_set_below(int64_t count);

/* --- edit.c --- */

/* Forgets the oldest ancestor if the list is full. A known lineage, or 0, is not added. */
void manifest_add_ancestor(struct manifest *m, uint64_t lineage, int64_t owned_up_to);
/* Gives up the objects of all ancestors. */
void manifest_disown(struct manifest *m);
/* Makes it the first manifest of a new lineage. `owned_up_to` 0 disowns all earlier ones. */
void manifest_fork(struct manifest *m, uint64_t lineage, int64_t owned_up_to);
/* Expires all of a topic, and marks its segments for review. */
void manifest_drop_topic(struct manifest *m, struct manifest_topic *topic);
/* `later` descends from `m`. Takes over the segments that it has rewritten, and all that it has
 * dropped, because the old objects may be gone. */
void manifest_catch_up(struct manifest *m, const struct manifest *later);
/* Takes over the segments that `other`, of any lineage, has in place of objects that it deletes. */
void manifest_take_rewrites(struct manifest *m, const struct manifest *other);
/* Drops all from the start of a log file on. `table` is the valid table of the last segment before
 * it, or empty if there is none. The caller sets the fingerprint. */
void manifest_truncate(struct manifest *m, int64_t log_end, struct slice table);
/* Removes the rows of segments without live bytes, and of topics without segments. */
void manifest_prune(struct manifest *m);
/* Adds a commit, and appends the plain bytes of its queue table. Without shares there is none. */
void manifest_add_segment(struct manifest *m, const struct segment_id *id,
                          const struct tier_commit *commit, struct buf *out_table);

/* Makes the table and the row of a segment that replaces `old`. Returns false if the commit lacks
 * a record that the manifest keeps. */
bool manifest_describe_rewrite(const struct manifest *m, const struct tier_segment *old,
                               struct slice old_table, const struct tier_commit *commit,
                               struct buf *out_table, struct tier_segment *out);

/* --- encoding.c --- */

/* Errors: CORRUPT if it could not be decoded again, as when it exceeds a limit. */
err_t manifest_encode(const struct manifest *m, struct buf *out) MUST_CHECK;
/* Errors: CORRUPT; NOT_SUPPORTED for a later version. */
err_t manifest_decode(struct slice bytes, struct manifest **out) MUST_CHECK;

/* A queue table has a header, and then one row for each queue of its manifest, by serial. */
enum { QUEUE_TABLE_HEADER_BYTES = 8 + 8 * OBJECT_SET_BITS, QUEUE_ROW_BYTES = 80 };

void queue_table_put_header(const struct tier_commit *commit, struct buf *out);
void queue_row_put(const struct queue_row *row, uint8_t out[static QUEUE_ROW_BYTES]);
/* Returns false if the row cannot be one of that segment's table. */
bool queue_row_get(const uint8_t bytes[static QUEUE_ROW_BYTES], const struct tier_segment *segment,
                   struct queue_row *out);
/* The functions below need a table that passes this check. */
bool queue_table_is_valid(struct slice table, const struct tier_segment *segment);
/* Returns the position of a queue's row, or 0 and a row of zeros. */
size_t queue_table_find(struct slice table, int64_t serial, struct queue_row *out);
/* Returns the stored size of those data objects. */
int64_t queue_table_object_bytes(struct slice table, const struct object_set *objects);

/* The object that ends a lineage. */
struct closing {
    uint64_t successor;
    int64_t epoch; /* Of a leader of the same failover group; 0 for any other successor. */
};

void closing_encode(const struct closing *closing, struct buf *out);
bool closing_decode(struct slice bytes, struct closing *out);

#endif
