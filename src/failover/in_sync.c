/* Connects the leader's in-sync set to the links, the store, etcd and the write gate. */
#include "failover/node.h"

#include "base/log.h"
#include "replication/sender.h"
#include "store/compacted_copy.h"
#include "store/replica.h"
#include "store/tiered_waiting.h"

#include <inttypes.h>
#include <stdio.h>

enum { RECORD_CONFIRMED_MS = 30000, REGISTRATION_WAIT_MS = 5000, ABSENCE_MAX_MS = 600000 };

struct in_sync_set *in_sync_now(struct failover *node)
{
    node->leader.set.facts = (struct leader_facts){
        .now_ms = node_now(node),
        .durable = store_log_durable(node->store),
        .log_end = store_log_max(node->store),
        .min_size = node->min_in_sync,
        .silence_ms = node->silence_ms,
        .send_timeout_ms = node->cfg->store.slave_timeout_ms,
        .max_behind_ms = node->cfg->store.ha_max_behind_ms,
        .is_serving = node->phase == PHASE_LEADING,
        .can_swap = node->view.reachable && !node->view.stale,
    };
    return &node->leader.set;
}

/* --- the confirm offset --- */

static const struct replica_link *find_link(const struct leader *leader, int64_t id)
{
    const struct replica_link *link;
    for (size_t at = 0; (link = sender_next(leader->sender, &at));) {
        if (link->id == id) return link;
    }
    return NULL;
}

void in_sync_confirm(struct failover *node)
{
    struct leader *leader = &node->leader;
    if (!leader->sender || node->view.record.epoch != node->role.epoch) return;
    struct in_sync_set *set = in_sync_now(node);
    for (struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
        if (in_sync_set_note_link(set, peer, find_link(leader, peer->id))) node_wake(node);
    }
    if (!in_sync_set_confirm(set)) return;
    sender_set_confirmed(leader->sender, set->confirmed);
    store_confirm(node->store, set->confirmed);
}

void in_sync_load(struct failover *node)
{
    const struct group_record *record = &node->view.record;
    if (record->epoch != node->role.epoch) return;
    for (size_t i = 0; i < record->count; i++) {
        if (record->members[i].removed) sender_drop(node->leader.sender, record->members[i].id);
    }
    if (in_sync_set_load(in_sync_now(node), record)) {
        char set[GROUP_SET_TEXT];
        log_info("failover.in_sync_changed epoch=%d in_sync=%s", record->epoch,
                 group_format_set(record, set));
    }
    if (!record->provisional.is_set) candidate_note_current(node, 0);
    in_sync_confirm(node);
}

/* Returns whether it has changed the draft. An idle group writes nothing (F12). */
static bool record_confirm_offset(struct failover *node, struct group_record *draft)
{
    struct leader *leader = &node->leader;
    if (node_now(node) < leader->sample.due_ms) return false;
    bool has_moved = leader->sample.confirmed && leader->set.confirmed > leader->sample.confirmed;
    if (leader->sample.due_ms) leader->sample.confirmed = leader->set.confirmed;
    leader->sample.due_ms = node_now(node) + RECORD_CONFIRMED_MS;
    if (has_moved) draft->confirmed = leader->set.confirmed;
    return has_moved;
}

/* --- the write gate --- */

/* Returns why a new record could not be confirmed, or NULL. */
static const char *find_refusal(struct failover *node)
{
    struct leader *leader = &node->leader;
    const struct peer *blocking = in_sync_set_absent(&leader->set);
    int32_t copies = in_sync_set_copies(&leader->set);
    if (leader->transfer.stage == TRANSFER_SWAPPING) return "the leadership is being transferred";
    const char *why;
    if (copies < node->min_in_sync && !store_is_writable(node->store, &why)) {
        snprintf(leader->refusal, sizeof leader->refusal,
                 "in-sync replicas not enough, and the store is not writable: %.60s; check the "
                 "disks of all replicas",
                 why);
    } else if (copies < node->min_in_sync) {
        snprintf(leader->refusal, sizeof leader->refusal,
                 "in-sync replicas not enough: %d connected, and minInSyncReplicas is %d; start or "
                 "repair another replica of this broker",
                 copies, node->min_in_sync);
    } else if (blocking) {
        snprintf(leader->refusal, sizeof leader->refusal,
                 "in-sync replica %" PRId64 " is gone, and the set cannot change without etcd; "
                 "restore either",
                 blocking->id);
    } else if (leader->set.is_provisional) {
        return "the new leader is waiting for its in-sync replicas to compare their logs";
    } else {
        return NULL;
    }
    return leader->refusal;
}

static void update_gate(struct failover *node)
{
    const char *refusal = find_refusal(node);
    if (node->phase == PHASE_LEADING && node->leader.transfer.stage == TRANSFER_NONE &&
        node->leader.told_refusal != (refusal != NULL)) {
        node->leader.told_refusal = refusal;
        if (refusal)
            log_warn("failover.writes_refused why=\"%s\"", refusal);
        else
            log_often("failover.writes_resumed");
    }
    node->role.refusal = refusal;
}

/* --- members of release 0.3.0, which as leaders drop waiting messages from the tier --- */

static bool may_elect_old_member(const struct in_sync_set *set)
{
    for (const struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
        if (peer->removed || peer->is_after_0_3_0) continue;
        bool may_return = set->facts.now_ms - peer->changed_ms < ABSENCE_MAX_MS;
        if (peer->recorded || peer->connected || may_return) return true;
    }
    return false;
}

static bool may_drop_waiting(struct failover *node, struct peer *peer)
{
    if (peer->is_after_0_3_0 || peer->recorded || !store_lacks_waiting_files(node->store))
        return false;
    if (peer->connected && !peer->told_too_old &&
        node_now(node) - peer->changed_ms > REGISTRATION_WAIT_MS) {
        peer->told_too_old = true;
        log_warn("failover.replica_too_old id=%" PRId64 " text=\"it stays out of the in-sync set, "
                 "because only the tier has some waiting messages; upgrade it if it runs 0.3.0, "
                 "else check its disk space and its name servers\"",
                 peer->id);
    }
    return true;
}

void in_sync_step(struct failover *node)
{
    struct in_sync_set *set = in_sync_now(node);
    bool compacts = store_has_compacted_topics(node->store);
    for (struct peer *peer = set->peers; peer < set->peers + set->count; peer++) {
        const struct replica_link *link = find_link(&node->leader, peer->id);
        bool has_compacted = !compacts || (link && link->has_compacted);
        in_sync_set_update_joining(set, peer, !may_drop_waiting(node, peer) && has_compacted);
    }
    node->role.has_old_member = may_elect_old_member(set);
    store_keep_waiting_local(node->store, node->role.has_old_member);
    in_sync_confirm(node);
    if (record_view_is_idle(node) && !node->view.stale) {
        struct group_record draft = node->view.record;
        bool is_edited = commands_edit(node, &draft);
        is_edited |= record_confirm_offset(node, &draft);
        if (in_sync_set_propose(set, &draft) || is_edited) record_view_swap(node, &draft);
    }
    update_gate(node);
}
