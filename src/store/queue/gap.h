/* gap.h - how far a run of bad entries of a queue reaches, and what the log says they were. See mend.h.
 * Units    around, from and to count entries; log_first and log_end are log_offsets
 * Threads  worker; it reads files that the loop may be writing to, or that may be removed
 * Errors   IO, CLOSED */
#ifndef SKYLARK_STORE_GAP_H
#define SKYLARK_STORE_GAP_H

#include "store/queue/consume_queue.h"
#include "store/log/log_folders.h"

#include <stdatomic.h>

struct gap {
    struct queue_snapshot queue;
    const struct queue_files *files;
    const struct log_folders *folders;
    struct delay_levels delay_levels;
    int64_t log_file_bytes;
    int64_t log_first, log_end;      /* the queue's records lie between them */
    int64_t around;                  /* an entry in the gap */
    atomic_bool stop;                /* any thread: the result is not wanted any more */

    int64_t from, to;                /* the result: the gap is [from, to) */
    bool begins_sound;               /* … with the sound entry before it, unless there is none */
    struct buf found;                /* struct queue_entry: of the queue's records there, in order */
};

err_t gap_search(struct gap *g) MUST_CHECK;

#endif
