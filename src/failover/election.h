/* election.h: elections among replicas whose stores may be old copies (F11 to F13).
 *
 * A store from a snapshot looks like one after a crash, so only the other logs can show that it is
 * behind. The replicas compare theirs through the record. No I/O. Thread: any.
 *
 * Such a replica is elected provisionally, with the end of its log in the field `provisional`. A
 * swap clears the field when the in-sync set has reported. Until then, another member elects itself
 * if its log continues the leader's, and if it has `wasInSync`, has `restored`, or meets F8.
 */
#ifndef SKYLARK_FAILOVER_ELECTION_H
#define SKYLARK_FAILOVER_ELECTION_H

#include "failover/record.h"
#include "replication/epochs.h"

struct replica_log {
    const struct epoch_list *epochs;
    int64_t end, confirmed;
    bool is_complete; /* The store has the broker's state and all compacted messages (F8). */
};

/* Returns where the log ends. */
struct log_position election_position(struct replica_log log);

/* Returns whether both are set, and equal. */
bool election_is_same_position(struct log_position a, struct log_position b);

/* Begins the next epoch with `member` as provisional leader. The former leader stays in the set. */
void election_elect_provisionally(struct group_record *record, struct group_member *member,
                                  struct log_position position);

/* Returns whether this member has all that the provisional leader can have confirmed, and more. */
bool election_may_overrule(const struct group_record *record, const struct group_member *member,
                           struct replica_log log);

/* Returns whether a member that cannot be elected should offer its log, because the stores of the
 * in-sync set may be gone. */
bool election_wants_offer(const struct group_record *record, const struct group_member *member);

/* Returns the member with the best offer if there is one from every address and some store was
 * restored, or else NULL. */
const struct group_member *election_best_offer(const struct group_record *record);

/* Returns whether another member of the in-sync set lacks less than `own`, and may stand (F17). */
bool election_has_fitter_member(const struct group_record *record, int64_t own_id,
                                struct member_lacks own);

#endif
