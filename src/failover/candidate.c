/* Decides whether and how a follower stands for election. */
#include "failover/node.h"

#include "base/log.h"
#include "failover/election.h"
#include "store/compacted_copy.h"
#include "store/replica.h"

#include <inttypes.h>

/* A replica with the longest log and a failing disk must not depose its successors for ever. */
enum { OVERRULED_EPOCHS_MAX = 3 };

enum { YIELD_SILENCES = 2 };

static struct replica_log own_log(const struct failover *node)
{
    return (struct replica_log){&node->epochs, store_log_max(node->store),
                                store_log_confirmed(node->store)};
}

struct log_position candidate_position(const struct failover *node)
{
    return election_position(own_log(node));
}

bool candidate_is_outdated(const struct failover *node)
{
    return store_log_max(node->store) < node->view.record.confirmed;
}

static bool may_swap(const struct failover *node)
{
    return !node->view.stale && !node->stop.stage && record_view_is_idle(node);
}

static bool would_be_provisional(const struct failover *node)
{
    const struct group_record *record = &node->view.record;
    bool is_current = store_log_max(node->store) >= node->candidate.current_from;
    return record->provisional.is_set || (!is_current && group_in_sync_count(record) > 1);
}

static void elect_provisionally(struct failover *node, struct group_record *draft)
{
    election_elect_provisionally(draft, group_member_by_id(draft, node->id),
                                 candidate_position(node));
}

/* The other members stay in the set (F3). */
static void stand(struct failover *node)
{
    struct group_record draft = node->view.record;
    if (would_be_provisional(node))
        elect_provisionally(node, &draft);
    else
        group_elect(&draft, node->id, draft.leader_id != node->id);
    record_view_swap(node, &draft);
}

static void lead_restored_group(struct failover *node)
{
    struct group_record draft = node->view.record;
    log_warn("failover.restored log_offset=%" PRId64 " text=\"no replica has its current store; "
             "the group continues from the longest log that is left\"",
             store_log_max(node->store));
    elect_provisionally(node, &draft);
    group_restart_from(&draft, node->id);
    record_view_swap(node, &draft);
}

static void offer_log(struct failover *node, const struct group_member *self)
{
    if (!election_wants_offer(&node->view.record, self)) return;
    if (!election_is_same_position(self->offer, candidate_position(node))) {
        struct group_record draft = node->view.record;
        group_member_by_id(&draft, node->id)->offer = candidate_position(node);
        record_view_swap(node, &draft);
    } else if (election_best_offer(&node->view.record) == self) {
        lead_restored_group(node);
    }
}

/* F17. The other replica cannot stand without etcd either, so only time with etcd counts. */
static bool yields_to_fitter_member(struct failover *node)
{
    struct detector *detector = &node->detector;
    if (!election_has_fitter_member(&node->view.record, node->id, node->lacks)) return false;
    if (!detector->yield_until_ms || !node->view.reachable)
        detector->yield_until_ms = node_now(node) + YIELD_SILENCES * node->silence_ms;
    return node_now(node) < detector->yield_until_ms;
}

void candidate_stand(struct failover *node, const struct group_member *self)
{
    if (node_now(node) < node->detector.elect_ms || yields_to_fitter_member(node)) return;
    if (!may_swap(node)) return;
    if (self->in_sync && !candidate_is_outdated(node))
        stand(node);
    else
        offer_log(node, self);
}

bool candidate_accept_election(struct failover *node)
{
    if (!would_be_provisional(node) ||
        election_is_same_position(node->view.record.provisional, candidate_position(node)))
        return true;
    if (may_swap(node)) stand(node);
    return false;
}

static bool is_store_complete(struct failover *node)
{
    struct compacted_place gap;
    if (!store_log_min(node->store)) return true; /* even if no checkpoint shows its state yet */
    return state_mirror_bytes(node->mirror) &&
           (!store_has_compacted_topics(node->store) ||
            store_find_compacted_gap(node->store, &gap) == COMPACTED_COMPLETE);
}

bool candidate_overrule(struct failover *node, const struct group_member *self)
{
    const struct group_record *record = &node->view.record;
    struct candidate *candidate = &node->candidate;
    if (node->follower.receiver || !record->provisional.is_set) return false;
    struct replica_log log = own_log(node);
    log.is_complete = is_store_complete(node);
    if (!election_may_overrule(record, self, log)) return false;
    if (candidate->overruled_epoch != record->epoch) {
        if (candidate->overruled_count == OVERRULED_EPOCHS_MAX) return false;
        candidate->overruled_count++;
        candidate->overruled_epoch = record->epoch;
        log_info("failover.overruling leader=%" PRId64 " leader_log_end=%" PRId64
                 " log_end=%" PRId64,
                 record->leader_id, record->provisional.end, store_log_max(node->store));
    }
    if (may_swap(node)) {
        struct group_record draft = *record;
        elect_provisionally(node, &draft);
        group_member_by_id(&draft, record->leader_id)->in_sync = false;
        record_view_swap(node, &draft);
    }
    return true;
}

void candidate_note_current(struct failover *node, int64_t log_offset)
{
    struct candidate *candidate = &node->candidate;
    if (log_offset < candidate->current_from) candidate->current_from = log_offset;
    candidate->overruled_count = 0;
}
