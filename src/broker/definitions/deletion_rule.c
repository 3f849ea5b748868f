/* Decides whether a deleted topic's queues may go (BD8).
 *
 * The problem: a failover group can learn of a deletion late. By then the topic may have been
 * created again, and the group may have acknowledged messages for that successor in the old queues.
 *
 * An example: group B is cut off from etcd. An operator deletes Orders and creates it again, and
 * producers go on sending to B. When B sees the deletion, its queues have messages of both topics.
 *
 * The rule: the queues go only if their last message cannot be the successor's. Each of these says
 * that it can:
 * 1. An earlier leader has saved that it was cut off. recreation.c gives it the time for that.
 * 2. This leader accepted the message when its copy of the definitions may have been outdated.
 * 3. The message was stored after the stamps of the deletion and the creation.
 * The first two need no agreement of clocks. With a successor, such queues stay whole, so old
 * messages are repeated and none is lost. With only a tombstone, etcd must first confirm that there
 * is no successor. */
#include "broker/definitions/deletion_rule.h"

#include "base/clamped.h"

static bool was_accepted_unaware(const struct deletion_facts *f)
{
    /* The record may have been in etcd, unseen, for as long as a watch can lag. */
    return f->accepted_ms >= 0 && f->accepted_ms >= f->current_ms - DELETION_WATCH_LAG_MS;
}

/* This is the only evidence if the creation did not wait for this group (BD9), or if a restored
 * etcd has hidden the record. */
static bool was_stored_after_stamps(const struct deletion_facts *f)
{
    int64_t stored_ms = clamped_plus(f->stored_ms, f->lag_ms);
    return stored_ms > f->deleted_ms && stored_ms >= f->created_ms - DELETION_CLOCK_MARGIN_MS;
}

enum queue_fate deletion_rule_decide(const struct deletion_facts *f)
{
    if (f->stored_ms < 0) return QUEUES_GO;
    bool may_be_new = f->was_cut_off || was_accepted_unaware(f) || was_stored_after_stamps(f);
    if (!may_be_new) return QUEUES_GO;
    /* A delayed watch shows a tombstone before it shows the successor. */
    return f->has_successor ? QUEUES_STAY : QUEUES_AWAIT_ETCD;
}

bool deletion_rule_is_cut_off(struct cut_off_facts facts)
{
    /* A group that does not serve accepts no message that could be in doubt. */
    if (!facts.is_cut_off) return facts.is_outdated && facts.is_serving;
    /* The mark must outlast the decisions about all deletions that the group had missed. */
    return facts.is_outdated || !facts.is_applied;
}

enum lag_action deletion_rule_update_lag(const struct lag_facts *f)
{
    /* A larger lag only keeps more queues. */
    if (f->measured_ms > f->saved_ms) return LAG_SAVE;
    if (f->measured_ms == f->saved_ms) return LAG_RENEW_HOLD;
    /* After a clock is corrected, the messages from before still need the old lag. So the hold
     * counts from when no deletion can be outstanding, and anew under each leader. */
    if (!f->is_applied || !f->has_hold) return LAG_RENEW_HOLD;
    return f->is_hold_over ? LAG_SAVE : LAG_WAIT;
}
