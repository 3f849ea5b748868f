/* Lets a leader that still works give way to a replica that would serve clients better. */
#include "failover/node.h"

#include "base/log.h"
#include "failover/handover_rules.h"
#include "failover/spread.h"

#include <assert.h>
#include <inttypes.h>

enum {
    SLOW_MS = 15000, /* after it was found to be slow */
    /* Longer than replicas take to agree that the name servers are down, or back. */
    UNREGISTERED_MS = 25000,
    /* Longer than a follower takes to record that it lacks the tier too. */
    WITHOUT_TIER_MS = 3000,
    /* The fault may come with the role, as a disk that consumers keep busy does. */
    SLOW_PAUSE_MS = 3600000,
    UNREGISTERED_PAUSE_MS = 300000,
};

/* An attempt that has failed is repeated without the pause. */
static bool is_paused(struct failover *node, const struct handover_reason *reason)
{
    return reason->epoch != node->role.epoch && node_now(node) < reason->paused_until_ms;
}

static bool is_due(struct failover *node, struct handover_reason *reason, bool holds,
                   int64_t wait_ms)
{
    if (!holds || is_paused(node, reason) || reason->since_ms < node->leader.set.elected_ms)
        reason->since_ms = node_now(node);
    return node_now(node) - reason->since_ms >= wait_ms;
}

static void hand_over(struct failover *node, struct handover_reason *reason, int64_t pause_ms,
                      const char *why)
{
    reason->since_ms = node_now(node);
    err_t e = transfer_begin(node, -1, TRANSFER_FOR_FAULT);
    if (e) {
        err_drop(e, "it is tried again while the reason lasts");
        return;
    }
    reason->epoch = node->role.epoch;
    reason->paused_until_ms = node_now(node) + pause_ms;
    log_warn("failover.handing_over to=%" PRId64 " why=\"%s\"", node->leader.transfer.target_id,
             why);
}

static enum spread_verdict judge_preferred(struct failover *node, const struct group_member *member)
{
    struct in_sync_set *set = in_sync_now(node);
    const struct peer *peer = in_sync_set_find(set, member->id);
    struct spread_facts facts = {
        .is_leader = member->id == node->id,
        .declines = member->declines,
        .lacks_tier = member->lacks.tier,
        .silence_ms = node->silence_ms,
        .handovers = node->spreads.count,
    };
    if (!peer) return spread_decide(&facts);
    int64_t since_ms = node->leader.preferred.fit_since_ms;
    facts.fit_ms = node_now(node) - (peer->changed_ms > since_ms ? peer->changed_ms : since_ms);
    facts.is_healthy = in_sync_set_is_healthy(set, peer);
    facts.is_slow = peer->pace.is_slow;
    facts.is_registered = peer->is_registered;
    facts.etcd_ms = peer->etcd_ms;
    return spread_decide(&facts);
}

static void spread_leaders(struct failover *node)
{
    const struct group_member *member =
        spread_preferred(&node->view.record, node->options.shard_index);
    int64_t now_ms = node_now(node);
    if (now_ms - node->spreads.last_ms > SPREAD_FORGET_MS) node->spreads.count = 0;
    if (member->id != node->leader.preferred.id) node->leader.preferred.fit_since_ms = now_ms;
    node->leader.preferred.id = member->id;
    enum spread_verdict verdict = judge_preferred(node, member);
    if (verdict != SPREAD_WAIT) node->leader.preferred.fit_since_ms = now_ms;
    if (verdict != SPREAD_HAND_OVER) return;
    assert(member->id != node->id && !member->declines); /* F18 */
    err_t e = transfer_begin(node, member->id, TRANSFER_ROUTINE);
    if (e) {
        err_drop(e, "it is tried again after the same wait");
        return;
    }
    node->spreads.count++;
    node->spreads.last_ms = now_ms;
    log_info("failover.spreading to=%" PRId64 " address=%s text=\"this shard prefers that replica, "
             "so that the shards' leaders are on different hosts\"",
             member->id, member->address);
}

static struct handover_faults find_faults(struct failover *node, const struct in_sync_set *set,
                                          const struct peer *next)
{
    if (!next) return (struct handover_faults){0};
    struct handover_facts facts = {
        .leader = {broker_reaches_name_server(node->broker), node->lacks.tier,
                   in_sync_set_can_spare_leader(set)},
        .next = {next->is_registered, next->lacks_tier, next->pace.is_slow},
        .has_slow_link = set->has_slow_link,
    };
    struct handover_faults faults = handover_find_faults(&facts);
    /* F17: the tier cannot make the leadership circle. */
    assert(!next->lacks_tier || (!faults.lacks_tier && (!faults.is_slow || node->lacks.tier)));
    return faults;
}

void handover_step(struct failover *node)
{
    const struct in_sync_set *set = in_sync_now(node);
    const struct peer *next = in_sync_set_successor(set);
    struct handover_faults faults = find_faults(node, set, next);
    /* A replica counts as slow for a while after it was, which is no reason to move. */
    const struct pace *pace = faults.is_slow && set->has_slow_link ? &next->pace : &set->pace;
    bool is_still_slow = node_now(node) - pace->was_slow_ms < PACE_WINDOW_MS;
    if (is_due(node, &node->unregistered, faults.is_unregistered, UNREGISTERED_MS)) {
        hand_over(node, &node->unregistered, UNREGISTERED_PAUSE_MS,
                  "this leader cannot register with any name server, and that replica can");
    } else if (is_due(node, &node->without_tier, faults.lacks_tier, WITHOUT_TIER_MS)) {
        hand_over(node, &node->without_tier, 0,
                  "this leader cannot read its group's tier and backup, and that replica can");
    } else if (is_due(node, &node->slow, faults.is_slow, SLOW_MS) && is_still_slow) {
        hand_over(node, &node->slow, SLOW_PAUSE_MS,
                  set->has_slow_link
                      ? "the network of this leader is much slower than its followers'"
                      : "this leader stores the log much more slowly than its followers");
    } else if (node->cfg->broker.shards > 1) {
        spread_leaders(node);
    }
    bandwidth_probe_ask(node,
                        set->has_slow_link && faults.is_slow && !is_paused(node, &node->slow));
}
