/* offsets.h: gives the records of a part the offsets under which their queues serve them.
 *
 * No checksum covers the queue offset that a record states, and a queue may have corrected it
 * (S21), or have started again. But entries can be lost too (S20), so a record keeps its stated
 * offset unless the queue gives that to another record. Thread: worker.
 */
#ifndef SKYLARK_STORE_TIER_SEGMENT_OFFSETS_H
#define SKYLARK_STORE_TIER_SEGMENT_OFFSETS_H

#include "store/log/log_folders.h"
#include "store/queue/consume_queue.h"
#include "store/tier/segment/part.h"

struct offset_sources {
    const struct queue_files *queue_files;
    const struct log_folders *log_folders;
    int64_t log_file_bytes, log_first, log_end;
};

/* Corrects the entries of one queue, whose rule is set. Errors: IO. */
err_t offsets_correct(const struct offset_sources *sources, const struct part *part,
                      const struct part_queue *queue) MUST_CHECK;

#endif
