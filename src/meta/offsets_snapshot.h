/* offsets_snapshot.h: a flat copy of the consumer offsets, and its text as consumerOffset.json.
 *
 * A snapshot is in the machine's byte order and never leaves the process. Thread: any.
 */
#ifndef SKYLARK_META_OFFSETS_SNAPSHOT_H
#define SKYLARK_META_OFFSETS_SNAPSHOT_H

#include "meta/offsets.h"

struct offsets_snapshot_head {
    struct data_version version;
    int64_t log_offset; /* the end of the commit log; -1 leaves it out */
    enum json_style style;
    bool lmq;         /* Light groups have a table of their own. */
    bool with_pulled; /* The text includes pullOffsetTable. */
};

/* Starts a snapshot in an empty buffer. */
void offsets_snapshot_begin(const struct offsets_snapshot_head *head, struct buf *snapshot);
/* Appends the offsets of one group on one topic. */
void offsets_snapshot_add(const struct group_offsets *offsets, struct buf *snapshot);
/* Writes one queue's offsets into the row that offsets_snapshot_add() has made of the same queues.
 */
void offsets_snapshot_update(const struct group_offsets *offsets, const struct queue_offsets *queue,
                             uint8_t *row);
/* Writes since_ms into such a row. */
void offsets_snapshot_update_since(int64_t since_ms, uint8_t *row);
/* Calls `each` for every row. Its queues have only their committed and pulled offsets. */
void offsets_snapshot_each(struct slice snapshot,
                           void (*each)(void *ctx, const struct group_offsets *offsets), void *ctx);
/* Appends the JSON text of a snapshot to `out`. */
void offsets_snapshot_render(struct slice snapshot, struct buf *out);

#endif
