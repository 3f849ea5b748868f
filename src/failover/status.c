/* Describes a replica for operators: status, metrics and readiness. */
#include "failover/node.h"

#include "failover/stream_status.h"
#include "os/scrape.h"
#include "replication/receiver.h"
#include "store/replica.h"

#include <stdio.h>

const char *status_problem(struct failover *node)
{
    const struct record_view *view = &node->view;
    const struct group_member *self = node_self(node);
    if (view->is_removed) return view->removal;
    if (*node->trouble) return node->trouble;
    if (node->phase == PHASE_LEADING) {
        const char *why = node->role.refusal;
        if (!why) why = definitions_unready_reason(node->broker);
        return why ? why : "";
    }
    if (node->phase == PHASE_PROMOTING) return "the new leader is waiting for its in-sync replicas";
    if (node->phase == PHASE_CLOSED) return "the replica is reopening its store";
    if (node->follower.streaming) return "";
    if (founding_is_replaced(node))
        return "another group has replaced this store's; save its messages, then empty the store";
    if ((view->stale || !view->reachable) && *view->trouble) return view->trouble;
    if (!view->has_record && node->cluster.is_listed) return GROUP_AWAITS_STORE;
    if (!self) return "the replica has not joined its group yet";
    if (self->removed)
        return "the replica was removed; 'skylark admin replica add' admits it again";
    if (self->offer.is_set) {
        return "this store is an old copy, and waits for the other replicas; if they are lost, run "
               "'skylark admin replica elect --unclean'";
    }
    return *node->follower.trouble ? node->follower.trouble : "the replica is looking for a leader";
}

static int32_t role_of(struct failover *node)
{
    const struct group_member *leader = node_leader(node);
    if (node->phase == PHASE_LEADING && leader && leader->id == node->id) return REPLICA_LEADER;
    bool has_leader = leader && leader->id != node->id && !node->detector.leader_failed;
    return has_leader ? REPLICA_FOLLOWER : REPLICA_CANDIDATE;
}

/* The followers only seem slow, behind the leader's network. */
static void blame_leader(const struct failover *node, struct replica_status *replica)
{
    const struct peer *next = in_sync_set_successor(&node->leader.set);
    replica->is_slow = replica->id == node->id;
    if (replica->is_slow && next) replica->delay_ms = next->pace.delay_ms;
}

static void add_replicas(struct failover *node, struct arena *arena, struct replication_status *out)
{
    const struct group_record *record = &node->view.record;
    for (size_t i = 0; i < record->count; i++) {
        const struct group_member *member = &record->members[i];
        struct replica_status *replica = arena_list_add(arena, (void **)&out->replicas.items,
                                                        &out->replicas.count, sizeof *replica);
        if (!replica) return;
        const struct peer *peer =
            node->leader.sender ? in_sync_set_find(&node->leader.set, member->id) : NULL;
        int64_t offset = peer ? peer->offset : -1;
        if (member->id == node->id) offset = out->max_offset;
        const struct pace *pace = peer && peer->connected ? &peer->pace : NULL;
        if (member->id == node->id && node->leader.sender) pace = &node->leader.set.pace;
        *replica = (struct replica_status){
            .id = member->id,
            .address = arena_copy(arena, slice_text(member->address)),
            .connected = member->id == node->id || (peer && peer->connected),
            .in_sync = member->in_sync,
            .removed = member->removed,
            .lacks_tier = member->id == node->id ? node->lacks.tier : member->lacks.tier,
            .offset = offset,
            .lag_bytes = node->leader.sender && offset >= 0 ? out->max_offset - offset : -1,
            .is_slow = pace && pace->is_slow,
            .delay_ms = pace && pace->measured_ms ? pace->delay_ms : -1,
        };
        if (pace && node->leader.set.has_slow_link) blame_leader(node, replica);
        if (*member->zone) replica->zone = arena_copy(arena, slice_text(member->zone));
    }
}

static struct replication_totals totals_of(const struct failover *node)
{
    struct replication_totals totals = stream_status_totals(&node->counters);
    totals.elections = node->elections;
    totals.unclean_elections = node->unclean_elections;
    totals.truncations = node->truncations;
    totals.slow_replicas = node->slow_replicas;
    totals.repaired_records = node->repaired_records;
    totals.unrepaired_records = node->unrepaired_records;
    return totals;
}

void failover_status(struct failover *node, struct arena *arena, struct replication_status *out)
{
    const struct record_view *view = &node->view;
    const struct follower *follower = &node->follower;
    const struct group_member *leader = node_leader(node);
    *out = replication_status_blank;
    out->mode = REPLICATION_FAILOVER;
    out->role = role_of(node);
    out->id = node->id;
    out->epoch = leader ? view->record.epoch : epochs_last(&node->epochs);
    out->in_sync_epoch = (int32_t)view->record.version;
    out->leader_id = -1;
    if (leader && (out->role != REPLICA_CANDIDATE || leader == node_self(node))) {
        out->leader_id = leader->id;
        out->leader_address = arena_copy(arena, slice_text(leader->address));
    }
    out->min_in_sync = node->min_in_sync;
    out->max_offset = node->store ? store_log_max(node->store) : -1;
    replication_describe_store(node->store, tasks_wall_ms(node->tasks), arena, out);
    out->confirm_offset = node->store ? store_log_confirmed(node->store) : -1;
    if (node->store) out->disk_used_percent = store_counts(node->store).disk_used_percent;
    out->leader_offset = follower->leader_offset ? follower->leader_offset : -1;
    if (follower->streaming) out->leader_offset = receiver_leader_offset(follower->receiver);
    out->connected = follower->streaming;
    out->diverged = follower->diverged;
    out->etcd_unreachable = !view->reachable || *view->write_trouble;
    if (out->etcd_unreachable) {
        const char *why = *view->write_trouble ? view->write_trouble : view->trouble;
        out->etcd_problem = arena_copy(arena, slice_text(why));
    }
    out->etcd_stale = view->stale;
    out->etcd = node->etcd_inquiry.latest;
    out->problem = arena_copy(arena, slice_text(status_problem(node)));
    out->totals = totals_of(node);
    stream_status_add_epochs(&node->epochs, arena, out);
    add_replicas(node, arena, out);
}

void failover_scrape(struct failover *node, struct scrape *scrape)
{
    etcd_members_refresh(node);
    if (node->broker) {
        broker_scrape(node->broker, scrape);
        return;
    }
    struct arena arena = ARENA_EMPTY;
    struct replication_status status;
    failover_status(node, &arena, &status);
    replication_scrape(node->cfg, &status, scrape);
    arena_done(&arena);
}

static const char *why_not_ready(struct failover *node)
{
    const struct group_member *self = node_self(node);
    if (node->stop.stage) return "the broker is stopping";
    if (node->view.is_removed) return ""; /* The other shards of the process still serve. */
    if (*status_problem(node) || node->broker) return status_problem(node);
    if (!self || !self->in_sync) return "the follower is catching up with its leader";
    if (node->registration && follower_registration_is_known(node->registration)) return "";
    return "the broker has not registered with any name server yet";
}

void failover_health(struct failover *node, struct health *out)
{
    const char *why = why_not_ready(node);
    out->ready = !*why;
    snprintf(out->why, sizeof out->why, "%.255s", why);
    if (out->ready && node->broker) broker_health(node->broker, out);
}
