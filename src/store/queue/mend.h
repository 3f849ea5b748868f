/* mend.h - entries that a queue has lost amid others are made again from the log when a reader meets them (S20).
 * Shape    sound entry | zeros, rubbish, a missing file | sound entry: the records lie between those of the two. Sound is what leads to a record
 *          that states this queue and offset. To the reader it is as if something was not in memory (cold.h): he waits, and asks again
 * Limits   one gap at a time. What the log does not have either is searched for once in a run, and passed over then
 * Threads  loop; the search runs on a worker and touches nothing but itself
 * Errors   none: while files cannot be opened, read or written that is told once, and tried again each second for those who wait */
#ifndef SKYLARK_STORE_MEND_H
#define SKYLARK_STORE_MEND_H

#include "store/queue/gap.h"

struct mend {
    struct work work;
    struct timer pause;              /* after a try that failed */
    struct consume_queue *queue;     /* whose gap it is; NULL: it was deleted meanwhile */
    struct gap gap;
    size_t put;                      /* of the entries that were found, so many are in the queue */
    struct buf searched;             /* struct searched_gap */
    err_t e;
    bool running;
    bool complained;
};

void mend_init(struct store *s);
void mend_stop(struct store *s);
void mend_done(struct mend *m);
static inline bool mend_is_idle(const struct mend *m) { return !m->running; }

/* As consume_queue_read() of entries between `first` and `end`, for those who must miss none. 0: the store is cold, or closing. An entry that
 * cannot be and was searched for in vain is given as not written. */
size_t mend_read(struct store *s, struct consume_queue *q, int64_t from, size_t n, struct queue_entry *out);
/* The record of an entry. False when it leads to none: the store is cold then, unless the record is to blame or was searched for before. */
bool mend_find(struct store *s, struct consume_queue *q, int64_t entry, struct queue_entry e, struct slice *out);
/* A reader has met a hole (S9). If its record may have been repaired, the store becomes cold. */
void mend_hole(struct store *s, struct consume_queue *q, int64_t entry, int64_t next_log_offset);
/* Records were repaired, so a search that was in vain may succeed now. */
void mend_forget_searches(struct mend *m);
/* Queues were deleted, and are not buried yet. */
void mend_forget_deleted(struct mend *m);

#endif
