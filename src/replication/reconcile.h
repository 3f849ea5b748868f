/* reconcile.h: decides from two epoch lists whether a follower's log can continue with the
 * leader's, must be truncated first, or has diverged for good. No I/O. Thread: any.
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
