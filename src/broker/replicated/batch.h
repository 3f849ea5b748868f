/* batch.h: the records of the state topic, and the image of the state that they build.
 *
 * A batch is an atomic change of the state, stored as one or more consecutive records. A full batch
 * holds the whole image; any other holds deltas against the image before it. The format is in
 * docs/internals/protocol/replicated-state.md. No I/O; any thread.
 */
#ifndef SKYLARK_BROKER_REPLICATED_BATCH_H
#define SKYLARK_BROKER_REPLICATED_BATCH_H

#include "os/saved_table.h"

_Static_assert(TABLE_COUNT < 64, "a set of items has 64 bits; widen it");

enum {
    STATE_ITEM_MAX_BYTES = 768 << 20, /* The most topics with the longest names take over 256. */
    STATE_BATCH_MAX_BYTES = 1 << 30,
    STATE_HEADER_BYTES = 14,
};

/* The text of each item, which is a row of catalog/tables.def; an empty one is absent. */
struct state_image {
    struct buf items[TABLE_COUNT];
    struct shared_block *blocks[TABLE_COUNT]; /* If set, it owns the item, which is read-only. */
};

/* Returns the item's bit in a set of items. */
static inline uint64_t state_item_bit(enum table_id item)
{
    return UINT64_C(1) << item;
}

/* Releases all items, which are then absent. */
void state_image_done(struct state_image *image);

/* Returns the sum of the items' sizes. */
size_t state_image_bytes(const struct state_image *image);

/* Moves the set `items` from one image into another, and leaves them absent in `from`. */
void state_image_take(struct state_image *to, struct state_image *from, uint64_t items);

/* Appends an item to a snapshot. From then on the item may be replaced, but not changed. */
void state_image_share(struct state_image *image, enum table_id item, struct snapshot *out);

/* Sets an empty item of `out` to that of `from`, followed by `more`. The two may share memory: the
 * text in `from` stays, but an earlier extension of it becomes invalid. */
void state_image_extend(struct state_image *from, enum table_id item, struct slice more,
                        struct state_image *out);

/* --- writing --- */

struct state_header {
    bool full;
    bool last;     /* the batch ends with this record */
    uint32_t part; /* counts the batch's records from 0 */
    int64_t base;  /* queue offset at which the last full batch starts; unused in a full batch */
};

/* Appends the header with which a record's body starts. */
void state_header_encode(const struct state_header *header, struct buf *out);

/* Reads the header of a record's body. Returns false if it is malformed or of another version. */
bool state_header_decode(struct slice body, struct state_header *out);

/* Appends an item's new text to a batch. In a full batch `before` is empty. */
void batch_put_item(struct buf *batch, enum table_id item, struct slice before, struct slice after);

/* Appends the deletion of a topic's queues to a batch. */
void batch_put_deletion(struct buf *batch, struct slice topic);

/* --- reading --- */

/* Starts zeroed, but for `deleted` and `ctx`. */
struct batch_reader {
    struct state_image image;
    bool has_image;          /* a full batch and every batch since were applied */
    int64_t full_log_offset; /* where that full batch starts in the commit log */
    uint64_t changed;        /* the set of items that batches have set; the owner clears it */
    /* Runs for each deletion of a complete batch, also without an image. */
    void (*deleted)(void *ctx, struct slice topic, int64_t log_offset);
    void *ctx;

    struct buf batch; /* the records of the incomplete batch */
    uint32_t parts;
    int64_t batch_log_offset;
    int64_t next_queue_offset;
};

/* Releases the image and the incomplete batch. */
void batch_reader_done(struct batch_reader *r);

/* Takes the body of the next record, and applies the batch if the record completes it. Errors:
 * CORRUPT, after which the reader has no image until the next full batch. */
err_t batch_reader_feed(struct batch_reader *r, struct slice body, int64_t queue_offset,
                        int64_t log_offset) MUST_CHECK;

#endif
