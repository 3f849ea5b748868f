/* reconcile.h: decides from two epoch lists whether a follower's log can continue with the
 * leader's, must be truncated first, or has diverged for good. No I/O. Thread: any.
 *
 * The follower ignores its entries that start past the end of its log, and looks for its newest
 * entry that the leader has with the same number and start. The common end is the smaller of that
 * epoch's two ends. Without such an entry, only the bytes before all epochs can be common.
 *
 * An empty follower copies from the leader's first offset. One that ends at the common end compares
 * its last record and continues, and a longer one truncates there. If the leader has deleted the
 * common end, the follower empties its store. It refuses if the common end is below its confirm
 * offset or it has seen a higher epoch than the leader's, unless an unclean election allows the
 * loss. It also refuses if it is ahead within the leader's current epoch, or if its last record
 * differs. A log without epochs is never truncated.
 */
#ifndef SKYLARK_REPLICATION_RECONCILE_H
#define SKYLARK_REPLICATION_RECONCILE_H

#include "replication/epochs.h"

struct log_summary {
    const struct epoch_list *epochs;
    int64_t first, end; /* They are equal if the log is empty. */
    int64_t file_bytes;
    /* The rest is needed only of the follower. */
    int64_t last_record; /* Where its last record begins; -1 if that is unknown. */
    int64_t keep_until;  /* No history below this offset may be taken back. */
};

enum { NO_TRUNCATION = -1 };

/* Sets *out_truncate_at to the offset at which the follower must truncate, or to NO_TRUNCATION.
 * Errors: DIVERGED. */
err_t reconcile_logs(const struct log_summary *follower, const struct log_summary *leader,
                     int64_t *out_truncate_at) MUST_CHECK;

#endif
