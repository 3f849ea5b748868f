/* compacted_copy.h: copies compacted messages that have left the leader's commit log to a replica.
 * It is public, like store.h.
 *
 * A new replica's log begins where the leader's does, so the older messages of a compacted topic
 * are missing from its compaction log. That log then ends before the queue's first message in the
 * commit log, and is not continued until the gap is filled. So the gap needs no file of its own to
 * survive a restart. A promoted store skips a gap that is left. Offsets are queue offsets.
 *
 * Thread: the store's loop.
 */
#ifndef SKYLARK_STORE_COMPACTED_COPY_H
#define SKYLARK_STORE_COMPACTED_COPY_H

#include "store/store.h"

struct compacted_place {
    struct slice topic;
    int32_t queue_id;
    int64_t offset;
};

/* Makes a replica wait for the messages of its gaps. Call it in the iteration that opens it. */
void store_await_compacted(struct store *s);

/* Returns whether the store knows of a compacted topic. */
bool store_has_compacted_topics(const struct store *s);

enum compacted_search {
    COMPACTED_UNKNOWN, /* The store knows of no compacted topic yet, or cannot read a queue now. */
    COMPACTED_COMPLETE,
    COMPACTED_GAP,
};

/* Looks for a gap, and stores where it begins. The topic is valid within the iteration. */
enum compacted_search store_find_compacted_gap(struct store *s, struct compacted_place *out);

/* Appends the leader's records from that place on: at least one if there is any, and otherwise at
 * most max_bytes. Returns the offset at which the copy continues, which is `from->offset` if
 * nothing can be read now. */
int64_t store_read_compacted(struct store *s, const struct compacted_place *from, int32_t max_bytes,
                             struct buf *out);

/* Starts to write what store_read_compacted() gave, as far as it lies in the gap. It is ignored if
 * the gap no longer begins at that place, or if compaction is busy: the caller then finds the same
 * gap again. A malformed record ends the copy before it. */
void store_fill_compacted_gap(struct store *s, const struct compacted_place *from,
                              struct slice records, int64_t next_offset);

#endif
