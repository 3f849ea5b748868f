/* Hands the leadership to another replica without failing a request. */
#include "failover/node.h"

#include "base/log.h"
#include "failover/front.h"
#include "store/replica.h"

#include <inttypes.h>

/* Counted from the start. New requests wait meanwhile, and clients time out after 3 s. */
enum { DRAIN_MS = 400, SAVE_MS = 700, CONFIRM_MS = 1000, GIVE_UP_MS = 2000 };
/* With a stalled disk, only for the followers to receive the state. */
enum { STALLED_SAVE_MS = 100 };

/* An operator's choice holds until the process restarts, which ends its maintenance. */
static int64_t decline_until_ms(struct failover *node, enum transfer_cause cause)
{
    enum { FAULT_MS = 3600000 };
    if (cause == TRANSFER_FOR_OPERATOR) return INT64_MAX;
    return cause == TRANSFER_FOR_FAULT ? node_now(node) + FAULT_MS : 0;
}

err_t transfer_begin(struct failover *node, int64_t id, enum transfer_cause cause)
{
    struct in_sync_set *set = in_sync_now(node);
    const struct peer *target = id < 0 ? in_sync_set_successor(set) : in_sync_set_find(set, id);
    if (node->leader.transfer.stage != TRANSFER_NONE) {
        return err_new(ERR_REFUSED, "the leadership is already being transferred");
    }
    if (!node->view.reachable || node->view.stale) {
        return err_new(ERR_REFUSED, "%s", node->view.trouble);
    }
    if (set->is_provisional)
        return err_new(ERR_REFUSED, "the leader still waits for its followers");
    if (id < 0 && !target) return err_new(ERR_REFUSED, "no other replica is connected and in sync");
    if (!target || !in_sync_set_is_healthy(set, target)) {
        return err_new(ERR_REFUSED,
                       "replica %" PRId64 " is not connected and in sync; see 'skylark admin "
                       "replica status'",
                       id);
    }
    log_info("failover.transferring to=%" PRId64 " epoch=%d", target->id, node->role.epoch);
    node->leader.transfer.stage = TRANSFER_DRAINING;
    node->leader.transfer.target_id = target->id;
    node->leader.transfer.began_ms = node_now(node);
    node->leader.transfer.is_disk_stalled = node->leader.disk.is_stalled;
    node->leader.transfer.declines_until_ms = decline_until_ms(node, cause);
    replica_front_hold(node->front);
    broker_end_waits(node->broker);
    node_wake(node);
    return NULL;
}

static void on_saved(void *ctx)
{
    struct failover *node = ctx;
    node->leader.transfer.saved = true;
    node_wake(node);
}

/* A swap that is still in flight does no harm: the target has all that gets confirmed. */
static void give_up(struct failover *node, const char *why)
{
    log_warn("failover.transfer_failed to=%" PRId64 " why=\"%s\"", node->leader.transfer.target_id,
             why);
    node->leader.transfer.stage = TRANSFER_NONE;
    node->role.refusal = NULL;
    broker_resume_waits(node->broker);
    replica_front_serve(node->front, node->broker);
}

/* This replica leaves the set if two others remain and are enough. It has to reopen its store, or
 * is stopping, so the new leader must neither wait for it nor count on it. */
static void name_target(struct failover *node)
{
    struct group_record draft = node->view.record;
    int32_t others = in_sync_set_count_healthy(in_sync_now(node));
    bool leaves = others >= 2 && others >= node->min_in_sync;
    node->declines_until_ms = node->leader.transfer.declines_until_ms;
    group_member_by_id(&draft, node->id)->declines = node_declines(node);
    group_elect(&draft, node->leader.transfer.target_id, leaves);
    record_view_swap(node, &draft);
}

void transfer_step(struct failover *node)
{
    struct leader *leader = &node->leader;
    int64_t elapsed_ms = node_now(node) - leader->transfer.began_ms;
    const struct peer *target = in_sync_set_find(&node->leader.set, leader->transfer.target_id);
    /* The target leaves our stream as soon as it reads that it leads. */
    bool is_gone = !target || !target->recorded || !target->connected;
    if (elapsed_ms > GIVE_UP_MS || (is_gone && !node->view.busy)) {
        give_up(node, is_gone ? "the replica has left the in-sync set" : "etcd did not answer");
        return;
    }
    bool is_stalled = leader->transfer.is_disk_stalled;
    size_t own_calls = node->command.call ? 1 : 0;
    if (leader->transfer.stage == TRANSFER_DRAINING) {
        bool is_busy = replica_front_in_flight(node->front) > own_calls + node->etcd_inquiry.count;
        if (is_busy && !is_stalled && elapsed_ms < DRAIN_MS) return;
        leader->transfer.stage = TRANSFER_SAVING;
        leader->transfer.saved = false;
        broker_save_state(node->broker, on_saved, node);
    }
    if (leader->transfer.stage == TRANSFER_SAVING) {
        if (!leader->transfer.saved && elapsed_ms < (is_stalled ? STALLED_SAVE_MS : SAVE_MS))
            return;
        leader->transfer.stage = TRANSFER_SWAPPING;
        node->role.refusal = "the leadership is being transferred";
    }
    bool is_confirmed = leader->set.confirmed >= store_replicate_position(node->store);
    if (!is_confirmed && !is_stalled && elapsed_ms < CONFIRM_MS) return;
    if (record_view_is_idle(node) && !node->view.stale) name_target(node);
}
