/* draft.h: turns what the leader has collected into the entries of a batch.
 *
 * That takes time in proportion to the changed files, so a worker does it for large ones. No I/O.
 * Thread: any, one at a time.
 */
#ifndef SKYLARK_BROKER_REPLICATED_DRAFT_H
#define SKYLARK_BROKER_REPLICATED_DRAFT_H

#include "broker/replicated/batch.h"
#include "os/saver.h"

struct state_draft {
    bool full;
    struct state_image before; /* It is borrowed, and must not change. */
    struct state_image next;   /* the collected items */
    uint64_t collected;
    snapshot_render_fn *render[TABLE_COUNT]; /* If set, the collected item is still a snapshot. */
    struct snapshot snapshots[TABLE_COUNT];

    /* The results of state_draft_encode(). */
    struct buf batch;
    uint64_t changed;   /* the items of `next` that differ from `before` */
    size_t items_bytes; /* the sizes of the items that the batch sets */
};

/* Returns whether state_draft_encode() would hold up a loop. */
bool state_draft_is_large(const struct state_draft *draft);

/* Makes texts of the snapshots, and appends the items to the batch, except the queue ends. */
void state_draft_encode(struct state_draft *draft);

/* Releases all but `before`. */
void state_draft_done(struct state_draft *draft);

#endif
