/* Follows the recorded leader, and notices when it has failed. */
#include "failover/node.h"

#include "base/log.h"
#include "failover/repair.h"
#include "replication/receiver.h"
#include "store/replica.h"

#include <inttypes.h>
#include <stdio.h>

enum { HEARTBEATS_PER_SILENCE = 6 };

int64_t follower_heartbeat_ms(const struct failover *node)
{
    return node->silence_ms / HEARTBEATS_PER_SILENCE;
}

void follower_disconnect(struct failover *node)
{
    struct follower *follower = &node->follower;
    if (!follower->receiver) return;
    int64_t offset = receiver_leader_offset(follower->receiver);
    if (offset) follower->leader_offset = offset;
    receiver_free(follower->receiver);
    follower->receiver = NULL;
    follower->streaming = false;
}

/* --- the stream --- */

static bool is_registered(void *ctx, int64_t *out_etcd_ms)
{
    struct failover *node = ctx;
    *out_etcd_ms = node->view.reachable ? node->view.delay_ms : -1;
    if (*out_etcd_ms >= 0) *out_etcd_ms += bandwidth_probe_delay_ms(node);
    return node->registration && follower_reaches_name_server(node->registration);
}

static void on_streaming(void *ctx)
{
    struct failover *node = ctx;
    struct follower *follower = &node->follower;
    log_often("failover.following leader=%" PRId64 " epoch=%d log_offset=%" PRId64,
              node->view.record.leader_id, node->detector.epoch, store_log_max(node->store));
    follower->streaming = true;
    candidate_note_current(node, receiver_leader_offset(follower->receiver));
    node->detector.leader_failed = follower->diverged = false;
    node->detector.elect_ms = node->detector.yield_until_ms = 0;
    follower->trouble[0] = node->trouble[0] = 0;
    node_wake(node);
}

static void on_must_truncate(void *ctx, int64_t offset)
{
    struct failover *node = ctx;
    log_warn("failover.truncating log_offset=%" PRId64 " log_end=%" PRId64 " confirmed=%" PRId64
             " text=\"%s\"",
             offset, store_log_max(node->store), store_log_confirmed(node->store),
             offset ? "discarding the end of the log, which the leader does not have"
                    : "discarding the log, and copying the leader's from its start");
    follower_disconnect(node);
    node->detector.leader_failed = false;
    node->truncate_to = offset;
    err_drop(local_store_close(node), "the store recovers when it is reopened");
    node_wake(node);
}

static void on_ended(void *ctx, err_t e)
{
    struct failover *node = ctx;
    struct follower *follower = &node->follower;
    struct stream_end end = {
        .why = err_code(e),
        .now_ms = node_now(node),
        .was_streaming = follower->streaming,
        .leader_offset = receiver_leader_offset(follower->receiver),
        .state_bytes = state_mirror_bytes(node->mirror),
    };
    follower_disconnect(node);
    follower->diverged = err_code(e) == ERR_DIVERGED;
    end.log_end = store_log_max(node->store);
    end.confirmed = store_log_confirmed(node->store);
    end.last_epoch = epochs_at(&node->epochs, end.log_end);
    detector_note_end(&node->detector, &end);
    if (strncmp(follower->trouble, err_text(e), sizeof follower->trouble - 1) != 0) {
        log_warn("failover.stream_ended leader=%" PRId64 " epoch=%d why=\"%s\"",
                 node->view.record.leader_id, node->detector.epoch, err_text(e));
    }
    snprintf(follower->trouble, sizeof follower->trouble, "%s", err_text(e));
    err_free(e);
    node_wake(node);
}

static void connect_to(struct failover *node, const struct group_member *leader)
{
    const struct group_record *record = &node->view.record;
    struct receiver_options options = {
        .loop = node->options.loop,
        .fs = node->options.fs,
        .store = node->store,
        .address = slice_text(leader->ha_address),
        .heartbeat_ms = follower_heartbeat_ms(node),
        .silence_ms = node->silence_ms,
        .counters = &node->counters,
        .tls = node->options.replication_tls,
        .epochs = &node->epochs,
        .epochs_path = node->epochs_path,
        .id = node->id,
        .epoch = record->epoch,
        .secret = slice_text(record->secret),
        .may_drop_confirmed = record->unclean_epoch > epochs_last(&node->epochs),
        .streaming = on_streaming,
        .must_truncate = on_must_truncate,
        .ended = on_ended,
        .is_registered = is_registered,
        .probe = bandwidth_probe_start,
        .copy = repair_take_copy,
        .ctx = node,
    };
    node->follower.receiver = receiver_new(&options);
}

/* --- elections --- */

/* A new leader needs time to start listening. Without SYNC_FLUSH, a replica that has crashed may
 * lack what it once reported, so it lets the others go first. */
static int64_t election_delay_ms(struct failover *node, bool was_leader)
{
    if (was_leader && group_in_sync_count(&node->view.record) == 1) return 0;
    bool may_have_lost = node->cfg->store.flush_disk_type != SYNC_FLUSH && !node->detector.epoch &&
                         store_ended_badly(node->store);
    return node->silence_ms * (may_have_lost ? 5 : 2) - (was_leader ? node->silence_ms / 2 : 0);
}

static void begin_epoch(struct failover *node, bool was_leader)
{
    follower_disconnect(node);
    int64_t elect_ms = node_now(node) + election_delay_ms(node, was_leader);
    node->follower = (struct follower){0};
    node->detector = (struct detector){
        .epoch = node->view.record.epoch,
        .epoch_ms = node_now(node),
        .silence_ms = node->silence_ms,
        .elect_ms = elect_ms,
    };
}

/* A leader cannot see that its target is stopping, and the others would wait for this replica to
 * start listening. It declines only once, because the next one may be stopping too. */
static void pass_on(struct failover *node)
{
    if (node->stop.passed_on || node->view.stale || !record_view_is_idle(node)) return;
    if (node->view.record.provisional.is_set) return;
    node->stop.passed_on = true;
    struct group_record draft = node->view.record;
    for (size_t i = 0; i < draft.count; i++) {
        if (!draft.members[i].in_sync || draft.members[i].id == node->id) continue;
        group_elect(&draft, draft.members[i].id, false);
        record_view_swap(node, &draft);
        return;
    }
}

void follower_step(struct failover *node)
{
    const struct group_member *self = node_self(node), *leader = node_leader(node);
    if (!self || !leader) return;
    bool is_named = leader == self;
    if (node->detector.epoch != node->view.record.epoch) begin_epoch(node, is_named);
    if (self->removed) {
        follower_disconnect(node);
        node->detector.leader_failed = false;
        return;
    }
    /* An epoch is led once: after a restart, followers may have bytes that this log has lost. */
    if (is_named && node->view.record.epoch > epochs_last(&node->epochs) &&
        !candidate_is_outdated(node)) {
        follower_disconnect(node);
        if (node->stop.stage)
            pass_on(node);
        else if (candidate_accept_election(node))
            leader_begin(node);
        return;
    }
    if (candidate_overrule(node, self)) return;
    if (is_named || node->detector.leader_failed) candidate_stand(node, self);
    if (!is_named && !node->follower.receiver && node_now(node) >= node->detector.connect_ms) {
        connect_to(node, leader);
    }
}
