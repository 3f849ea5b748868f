/* snapshot.h: bytes that a loop hands to a worker without copying most of them.
 *
 * A snapshot is its own head, followed by parts of blocks that it shares with a table. A block does
 * not change while it is shared. Thread: any, one at a time for each snapshot.
 */
#ifndef SKYLARK_OS_SNAPSHOT_H
#define SKYLARK_OS_SNAPSHOT_H

#include "base/buf.h"

struct shared_block;

/* Takes memory from malloc, which the last shared_block_unref() frees. */
struct shared_block *shared_block_new(void *memory);
/* Returns the block, with one more reference. */
struct shared_block *shared_block_ref(struct shared_block *block);
/* Accepts NULL. */
void shared_block_unref(struct shared_block *block);
/* Returns whether the block has another holder. If not, the caller may change the memory. */
bool shared_block_is_shared(const struct shared_block *block);

/* Starts zeroed. */
struct snapshot {
    struct buf head;

    /* Private. */
    struct buf parts;
    size_t shared_bytes;
};

/* Appends the text for the joined bytes of a snapshot. Thread: any. */
typedef void snapshot_render_fn(struct slice snapshot, struct buf *out);

/* Appends `bytes`, which lie in the block. */
void snapshot_share(struct snapshot *snapshot, struct shared_block *block, struct slice bytes);
/* Returns the size of the head and all parts. */
size_t snapshot_bytes(const struct snapshot *snapshot);
/* Copies the parts into the head, releases their blocks, and returns the head. */
struct slice snapshot_join(struct snapshot *snapshot);
/* Returns the snapshot's text, or its bytes if `render` is NULL. The snapshot is then empty. */
struct buf snapshot_take_text(struct snapshot *snapshot, snapshot_render_fn *render);
/* Releases the snapshot, which is then empty. */
void snapshot_done(struct snapshot *snapshot);

#endif
