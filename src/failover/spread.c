/* Spreads the leaders of a process's shards over the hosts (F18).
 *
 * The problem: each shard is a failover group that elects alone. The host that starts first, or
 * fails last, leads all of them, and does most of the cluster's work.
 *
 * For example, three shards are led from host a after a restart. A minute later, shard 1 hands over
 * to b, and shard 2 to c.
 *
 * The rule: shard N prefers the Nth host in the order of the addresses. All shards have the same
 * hosts, so they prefer different ones without knowing of each other. A leader hands over only to
 * that replica, and that replica never hands over for this reason, so the rule alone cannot circle.
 * It could circle with a failure, an operator or another handover. So it yields to them all. */
#include "failover/spread.h"

#include <assert.h>

/* A wiped replica returns as a new member, while the record still has its old entry. */
static bool is_candidate(const struct group_record *record, const struct group_member *member)
{
    for (const struct group_member *later = member + 1; later < record->members + record->count;
         later++) {
        if (!later->removed && !strcmp(later->address, member->address)) return false;
    }
    return !member->removed;
}

/* A host that is down keeps its place, so that its failure moves no other shard. */
const struct group_member *spread_preferred(const struct group_record *record, size_t shard)
{
    const struct group_member *sorted[GROUP_MEMBERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < record->count; i++) {
        const struct group_member *member = &record->members[i];
        if (!is_candidate(record, member)) continue;
        size_t at = count++;
        /* Numbers count by value, so replicas on one machine have the same order in each shard. */
        for (; at && strverscmp(sorted[at - 1]->address, member->address) > 0; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = member;
    }
    assert(count); /* The leader is never removed. */
    return sorted[shard % count];
}

enum spread_verdict spread_decide(const struct spread_facts *facts)
{
    assert(facts->silence_ms > 0 && facts->fit_ms >= 0 && facts->handovers >= 0);
    if (facts->is_leader) return SPREAD_STAY;
    /* An operator or a fault has moved the leadership off it. As a follower, it may look well. */
    if (facts->declines) return SPREAD_UNFIT;
    /* Only an in-sync replica has every acknowledged message (F3). */
    if (!facts->is_healthy) return SPREAD_UNFIT;
    /* For each of these, it would hand the leadership back. */
    if (facts->is_slow || !facts->is_registered || facts->lacks_tier) return SPREAD_UNFIT;
    /* It learns of its election from etcd. In an idle group, only this shows a slow link. */
    if (facts->etcd_ms > SPREAD_ETCD_MAX_MS) return SPREAD_UNFIT;
    /* A cluster's start takes one handover, and a host's return another. Further ones mean that
     * they do not last. A host that keeps failing is then soon never up long enough. */
    int32_t repeats = facts->handovers ? facts->handovers - 1 : 0;
    int32_t steps = repeats < SPREAD_BACKOFF_STEPS ? repeats : SPREAD_BACKOFF_STEPS;
    int64_t wait_ms = SPREAD_SETTLE_SILENCES * facts->silence_ms << 2 * steps;
    return facts->fit_ms < wait_ms ? SPREAD_WAIT : SPREAD_HAND_OVER;
}
