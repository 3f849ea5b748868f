/* Lets a leader report the replicas that hold up acknowledgements, itself included. */
#include "failover/node.h"

#include "base/log.h"
#include "failover/handover_rules.h"
#include "store/replica.h"

#include <assert.h>
#include <inttypes.h>

static void report(struct failover *node, int64_t id, int64_t lag_bytes, const char *text)
{
    node->slow_replicas++;
    log_warn("failover.slow_replica id=%" PRId64 " lag_bytes=%" PRId64 " text=\"%s\"", id,
             lag_bytes, text);
}

static void check_follower(struct failover *node, struct peer *peer)
{
    bool is_slow = peer->pace.is_slow || (peer->recorded && peer->offset >= 0 &&
                                          in_sync_set_is_lagging(in_sync_now(node), peer));
    if (is_slow && !peer->told_slow) {
        report(node, peer->id, store_log_max(node->store) - peer->offset,
               "this follower does not store the log in time, and leaves the in-sync set if the "
               "set can spare it; check its disk and network");
    }
    peer->told_slow = is_slow;
}

static void check_own_disk(struct failover *node)
{
    struct leader *leader = &node->leader;
    int64_t durable = store_log_durable(node->store);
    int64_t lag_bytes = store_log_max(node->store) - durable;
    if (durable != leader->disk.durable || lag_bytes <= 0) {
        leader->disk.durable = durable;
        leader->disk.progress_ms = node_now(node);
    }
    int64_t stalled_ms = node_now(node) - leader->disk.progress_ms;
    leader->disk.is_stalled = stalled_ms > node->cfg->store.slave_timeout_ms / 2;
    bool is_slow = leader->disk.is_stalled || leader->set.pace.is_slow;
    if (is_slow && !leader->disk.told_slow) {
        report(node, node->id, lag_bytes,
               "the disk of this leader does not flush the log in time; if that lasts, a follower "
               "with a quicker disk takes over");
    }
    leader->disk.told_slow = is_slow;
}

static void check_own_link(struct failover *node)
{
    struct leader *leader = &node->leader;
    if (leader->set.has_slow_link && !leader->told_slow_link) {
        report(node, node->id, store_log_max(node->store) - leader->set.confirmed,
               "the network of this leader is slow, to all followers and to etcd; if that lasts, a "
               "follower takes over");
    }
    leader->told_slow_link = leader->set.has_slow_link;
}

void slow_replicas_step(struct failover *node)
{
    in_sync_set_judge_paces(in_sync_now(node), &node->view.reads);
    for (size_t i = 0; i < node->leader.set.count; i++)
        check_follower(node, &node->leader.set.peers[i]);
    check_own_disk(node);
    check_own_link(node);
}

bool slow_replicas_must_hand_over(struct failover *node)
{
    const struct leader *leader = &node->leader;
    for (size_t i = 0; leader->disk.is_stalled && i < leader->set.count; i++) {
        const struct peer *peer = &leader->set.peers[i];
        struct stall_facts facts = {
            .stalled_ms = node_now(node) - leader->disk.progress_ms,
            .silence_ms = node->silence_ms,
            .caught_up_ms = peer->caught_up_ms - leader->disk.progress_ms,
            .is_ahead = peer->offset > leader->disk.durable,
            .is_healthy = in_sync_set_is_healthy(in_sync_now(node), peer),
        };
        if (!handover_cures_stall(&facts)) continue;
        assert(peer->recorded); /* F3 */
        return true;
    }
    return false;
}
