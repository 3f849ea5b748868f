/* Decides whether a leader that still runs gives way to a follower.
 *
 * The problem: an election replaces only a leader that is silent. One without name servers, without
 * the tier, or with a slow or hung disk would keep leading. But each handover pauses the clients,
 * and the next leader applies the same rules.
 *
 * For example, a leader's disk is slow, and the best follower cannot read the tier. As leader, that
 * follower would stop the backup, and hand the leadership back. So the slow leader stays.
 *
 * The rule: a leader gives way only to a healthy follower that reaches a name server, and that
 * shows no sign of the same fault (F17). */
#include "failover/handover_rules.h"

struct handover_faults handover_find_faults(const struct handover_facts *facts)
{
    /* That follower reaches no name server, has a full disk, or is too old to say. */
    if (!facts->next.is_registered) return (struct handover_faults){0};
    bool would_hand_back = facts->next.lacks_tier && !facts->leader.lacks_tier;
    /* Through the leader's slow link, every follower looks slow. */
    bool next_is_quick = facts->has_slow_link || !facts->next.is_slow;
    return (struct handover_faults){
        /* The leader's routes would expire. */
        .is_unregistered = !facts->leader.is_registered,
        /* A rebuilt host lacks the bucket's keys, so the backup has stopped. */
        .lacks_tier = facts->leader.lacks_tier && !facts->next.lacks_tier,
        .is_slow = facts->leader.is_slow && next_is_quick && !would_hand_back,
    };
}

bool handover_cures_stall(const struct stall_facts *facts)
{
    /* By default, the next leader then serves before a client's first attempt ends at 3 s. */
    int64_t limit_ms = 3 * facts->silence_ms / 2;
    if (facts->stalled_ms <= limit_ms) return false;
    /* Replicas that share a disk stall together. So the follower must have stored what was
     * appended well after the stall began. */
    if (facts->caught_up_ms <= limit_ms / 2) return false;
    return facts->is_ahead && facts->is_healthy;
}
