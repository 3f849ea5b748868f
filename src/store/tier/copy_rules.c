/* Decides whether a store is the original, a copy, or the original's successor (T10).
 *
 * The problem: a store deletes its objects in the tier when their messages expire. A copy of its
 * files names the same objects, and would delete what the original still needs.
 *
 * An example: an operator copies a store to a test machine, and shortens the retention there. That
 * must delete nothing in the bucket. But if the operator moves the store to a new disk, it must go
 * on as the owner. The files are the same in both cases.
 *
 * The rule: a store whose files have moved is a copy, and owns no object. There are two exceptions.
 * A replica that finds its own etcd record is an ordinary replica, because the elections there
 * allow only one writer. And a store that the operator tells to take over becomes the owner. */
#include "store/tier/copy_rules.h"

static enum copy_action decide_take_over(const struct copy_facts *f)
{
    /* The command was run on the original itself. */
    if (!f->has_moved && !f->was_copy) return COPY_KEEP;
    /* It has no current manifest to fork. As a leader it finds the original's, and continues it. */
    return f->lacks_history ? COPY_KEEP : COPY_SUCCEED;
}

enum copy_action copy_rules_decide(const struct copy_facts *f)
{
    if (f->takes_over) return decide_take_over(f);
    if (!f->has_moved) return COPY_KEEP;
    /* An earlier attempt to join has decided already, and then failed to write a file. */
    if (f->is_forking) return COPY_COMPLETE_FORK;
    /* A replica has got a new disk, or was seeded with the files of another. */
    if (f->is_in_own_group) return COPY_KEEP;
    /* A fork of the local manifest would skip the messages between its end and the log. */
    if (f->lacks_history && !f->may_abandon) return COPY_REFUSE;
    return f->may_rejoin ? COPY_REJOIN : COPY_SEPARATE;
}

enum copy_state copy_rules_follow(const struct follower_facts *f)
{
    if (f->leader_is_copy) {
        /* After a take-over, the log still has what the leader said as a copy. */
        if (f->is_owner) return f->state;
        /* The follower may be elected, and must then write no more than its leader did. */
        return f->state == COPY_NONE ? COPY_FOLLOWER : f->state;
    }
    /* A leader without a manifest tells nothing. */
    if (!f->leader_has_lineage) return f->state;
    if (f->state == COPY_FOLLOWER) return COPY_NONE;
    /* A former copy that leads in a new lineage has taken over, for its whole group. An ancestor's
     * position is only the original's, read again from the log. */
    return f->has_followed_copy && !f->is_ancestor ? COPY_NONE : f->state;
}
