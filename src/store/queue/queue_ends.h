/* queue_ends.h - where all queues began and ended at a good stop, so that the next start need not read very many of them.
 * Shape    root/queue-ends, ours alone, big-endian: crc u32 of the rest | end of the log i64 | stamp u64 | a row for each queue:
 *          first i64 | end i64 | max i64 | queue_id i32 | topic length u8 | topic
 * Trust    all or nothing (S18). The stamp sums up size and time of change of every queue file: once anybody has written, replaced or
 *          removed one, or made the log longer, the file says nothing. So it is neither synced nor missed.
 * Threads  loop, while the store is opened and closed */
#ifndef SKYLARK_STORE_QUEUE_ENDS_H
#define SKYLARK_STORE_QUEUE_ENDS_H

#include "store/queue/queues.h"

enum { QUEUE_ENDS_LEAST = 1024 };   /* fewer queues are read in a moment */

/* Every record below log_end has its entry, on disk. */
void queue_ends_save(struct queues *qs, struct tasks *tasks, const char *root, int64_t log_end);
/* Of queues that were just discovered. True: all of them are loaded. False: none is. */
bool queue_ends_load(struct queues *qs, struct tasks *tasks, const char *root, int64_t log_end);

#endif
