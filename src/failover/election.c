#include "failover/election.h"

static int32_t epoch_before(struct replica_log log, int64_t log_offset)
{
    return epochs_at(log.epochs, log_offset - 1).epoch;
}

struct log_position election_position(struct replica_log log)
{
    return (struct log_position){true, epoch_before(log, log.end), log.end};
}

bool election_is_same_position(struct log_position a, struct log_position b)
{
    return a.is_set && b.is_set && a.epoch == b.epoch && a.end == b.end;
}

void election_elect_provisionally(struct group_record *record, struct group_member *member,
                                  struct log_position position)
{
    for (struct group_member *m = record->members; m < record->members + record->count; m++)
        m->was_in_sync = m->in_sync || (m->was_in_sync && record->provisional.is_set);
    member->in_sync = true;
    group_elect(record, member->id, false);
    record->provisional = position;
}

bool election_may_overrule(const struct group_record *record, const struct group_member *member,
                           struct replica_log log)
{
    struct log_position leader = record->provisional;
    bool has_followed = epochs_last(log.epochs) >= record->epoch;
    if (!leader.is_set || member->id == record->leader_id || has_followed) return false;
    if (member->was_in_sync && epoch_before(log, log.confirmed) > leader.epoch) return true;
    /* The replica that failed first has left the set, but may have more than an old copy. */
    bool is_intact = log.is_complete && record->unclean_epoch <= epochs_last(log.epochs);
    if (!member->was_in_sync && !member->is_restored && !is_intact) return false;
    return log.end > leader.end && epoch_before(log, leader.end) == leader.epoch;
}

bool election_wants_offer(const struct group_record *record, const struct group_member *member)
{
    bool is_wanted = member->in_sync || member->is_restored;
    for (size_t i = 0; i < record->count; i++)
        is_wanted |= record->members[i].offer.is_set;
    return is_wanted;
}

static bool has_offer_from(const struct group_record *record, const char *address)
{
    for (size_t i = 0; i < record->count; i++) {
        const struct group_member *member = &record->members[i];
        if (member->offer.is_set && !strcmp(member->address, address)) return true;
    }
    return false;
}

static bool is_later(struct log_position a, struct log_position b)
{
    return a.epoch != b.epoch ? a.epoch > b.epoch : a.end > b.end;
}

const struct group_member *election_best_offer(const struct group_record *record)
{
    const struct group_member *best = NULL;
    bool has_restored = false;
    for (size_t i = 0; i < record->count; i++) {
        const struct group_member *member = &record->members[i];
        if (member->removed) continue;
        if (!has_offer_from(record, member->address)) return NULL;
        if (!member->offer.is_set) continue;
        has_restored |= member->offer.end && (member->is_restored || member->in_sync);
        if (!best || is_later(member->offer, best->offer)) best = member;
    }
    return has_restored ? best : NULL;
}

/* A leader without space takes no sends, which is worse than one without the tier. */
static int rank_lacks(struct member_lacks lacks)
{
    return 2 * lacks.space + lacks.tier;
}

bool election_has_fitter_member(const struct group_record *record, int64_t own_id,
                                struct member_lacks own)
{
    for (size_t i = 0; i < record->count; i++) {
        const struct group_member *other = &record->members[i];
        /* The recorded leader is the one that has failed. */
        if (!other->in_sync || other->id == own_id || other->id == record->leader_id) continue;
        if (rank_lacks(other->lacks) < rank_lacks(own)) return true;
    }
    return false;
}
