/* write_back.h: writes the tails of a few queues to their files, on a worker. */
#ifndef SKYLARK_STORE_WRITE_BACK_H
#define SKYLARK_STORE_WRITE_BACK_H

#include "os/tasks.h"
#include "store/queue/queues.h"

struct tail_write;

struct write_back {
    struct tail_write *items; /* NULL while there is none. */
    size_t count;
    struct buf bytes; /* Each item's folder name and entries. */
};

/* Thread: loop, as are all but write_back_run(). */
bool write_back_is_full(const struct write_back *job);
/* Adds a copy of the queue's tail before the entry `end`. */
void write_back_add(struct write_back *job, struct consume_queue *q, int64_t end);
/* Writes the items, and stops at an error. Thread: any that may block. */
void write_back_run(struct write_back *job);
/* After it the job does not touch the queue's files. If the worker is writing just this queue, the
 * loop waits for that. Returns whether the job had the queue. */
bool write_back_cancel(struct write_back *job, struct consume_queue *q);
/* Drops what was written from the tails, and empties the job. The other queues, and all if
 * `repeat` is set, move to the list `again`. Returns the first error. */
err_t write_back_finish(struct write_back *job, bool repeat, struct list *again) MUST_CHECK;

/* Writes every tail, on several threads. No job may have one of the queues. Blocks. */
err_t write_back_all(struct queues *queues, struct tasks *tasks) MUST_CHECK;

#endif
