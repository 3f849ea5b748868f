#include "replication/reconcile.h"

#include <inttypes.h>

static err_t refuse_ahead(const struct log_summary *follower, const struct log_summary *leader)
{
    return err_new(ERR_DIVERGED,
                   "this replica is ahead: its log ends at %" PRId64 ", the leader's at %" PRId64,
                   follower->end, leader->end);
}

/* Only a comparison of the last record can show that a log without epochs is a prefix. */
static err_t reconcile_without_epochs(const struct log_summary *follower,
                                      const struct log_summary *leader, int64_t *out_truncate_at)
{
    if (follower->end > leader->end) return refuse_ahead(follower, leader);
    if (follower->last_record >= leader->first) {
        *out_truncate_at = NO_TRUNCATION;
        return NULL;
    }
    /* A replica that has saved a leader's epochs holds a copy, and no data of its own. */
    if (follower->epochs->count && follower->end <= leader->first) {
        *out_truncate_at = 0;
        return NULL;
    }
    return err_new(ERR_DIVERGED,
                   "this replica's log has no epochs and ends at %" PRId64 "; its last record "
                   "cannot be compared with the leader's log, which begins at %" PRId64,
                   follower->end, leader->first);
}

static err_t reconcile_by_epochs(const struct log_summary *follower,
                                 const struct log_summary *leader, int64_t *out_truncate_at)
{
    /* The leader has lost bytes of its own epoch, and they may have been acknowledged. */
    struct epoch_entry own = epochs_at(follower->epochs, follower->end);
    struct epoch_entry current = epochs_at(leader->epochs, leader->end);
    if (own.epoch == current.epoch && own.start == current.start && follower->end > leader->end)
        return refuse_ahead(follower, leader);

    int64_t common =
        epochs_common_end(follower->epochs, follower->end, leader->epochs, leader->end);
    if (common < follower->keep_until)
        return err_new(ERR_DIVERGED,
                       "the leader's log differs from offset %" PRId64
                       " on, but this replica holds confirmed data up to %" PRId64,
                       common, follower->keep_until);
    if (common < leader->first)
        *out_truncate_at = 0;
    else
        *out_truncate_at = common < follower->end ? common : NO_TRUNCATION;
    return NULL;
}

err_t reconcile_logs(const struct log_summary *follower, const struct log_summary *leader,
                     int64_t *out_truncate_at)
{
    if (follower->file_bytes != leader->file_bytes)
        return err_new(ERR_DIVERGED,
                       "mappedFileSizeCommitLog is %" PRId64 " here and %" PRId64 " on the leader",
                       follower->file_bytes, leader->file_bytes);
    if (follower->end == 0) {
        *out_truncate_at = NO_TRUNCATION;
        return NULL;
    }
    if (epochs_at(follower->epochs, follower->end - 1).epoch)
        return reconcile_by_epochs(follower, leader, out_truncate_at);
    return reconcile_without_epochs(follower, leader, out_truncate_at);
}
