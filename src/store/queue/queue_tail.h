/* queue_tail.h: the newest entries of a consume queue, which are visible but not in its files.
 *
 *     |<- in the files ->|<- tail ->|<- pending ->|
 *     first            stored      end
 *
 * Only a store with a queue journal has tails (journal/journal.h). Thread: loop.
 */
#ifndef SKYLARK_STORE_QUEUE_TAIL_H
#define SKYLARK_STORE_QUEUE_TAIL_H

#include "store/queue/consume_queue.h"

static inline int64_t queue_tail_count(const struct consume_queue *q)
{
    size_t bytes = q->tail.n;
    return (int64_t)(q->kind == QUEUE_OF_BATCHES ? bytes / BATCH_ENTRY_BYTES
                                                 : bytes / QUEUE_ENTRY_BYTES);
}

/* Returns the number of the first entry that is not in a file. */
static inline int64_t queue_stored_end(const struct consume_queue *q)
{
    return q->end - queue_tail_count(q);
}

/* Makes the entry visible at `end`; nothing may be pending. Returns its bytes. */
struct slice queue_tail_add(struct consume_queue *q, const struct queue_entry *entry);
/* The entry must be in the tail. */
struct queue_entry queue_tail_get(const struct consume_queue *q, int64_t entry);
/* The oldest `count` entries are in the files now. */
void queue_tail_drop_oldest(struct consume_queue *q, int64_t count);
/* Forgets the entries from `end` on. The caller moves q->end. */
void queue_tail_cut(struct consume_queue *q, int64_t end);
/* Takes back the entries of records from this commit log offset on. */
void queue_tail_take_back(struct consume_queue *q, int64_t log_offset);
/* Gives the tail to a queue that has none, possibly of another table. */
void queue_tail_move(struct consume_queue *from, struct consume_queue *to);

#endif
