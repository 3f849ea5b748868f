/* Promotes an elected replica to leader, and demotes it. */
#include "failover/node.h"

#include "base/config/config_rules.h"
#include "base/log.h"
#include "failover/front.h"
#include "failover/repair.h"
#include "replication/sender.h"
#include "store/replica.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum { UNWRITABLE_SILENCES = 3, FRAME_BYTES = 512 << 10, APPLY_MS_PER_MIB = 25 };

static struct addr replication_port(const struct failover *node)
{
    struct addr at = node->options.listen;
    at.port = (uint16_t)node->cfg->store.ha_port;
    return at;
}

/* The listener is closed before the loop can accept a connection, so it needs no callback. */
err_t leader_check_port(struct failover *node)
{
    struct addr at = replication_port(node);
    struct listener_events events = {0};
    struct listener *listener;
    err_t e = loop_listen(node->options.loop, &at, &events, &listener);
    if (!e) listener_close(listener);
    err_t named = e ? err_new(ERR_CONFIG, "haListenPort cannot be used: %s", err_text(e)) : NULL;
    err_free(e);
    return named;
}

/* A replica that knows the secret but is not in our copy of the record has only just joined. */
static bool admit(void *ctx, const struct replica_link *link)
{
    struct failover *node = ctx;
    const struct group_member *member = group_member_by_id(&node->view.record, link->id);
    if (!member) record_view_poll(node, 0);
    return link->id != node->id && !(member && member->removed);
}

static void on_links_changed(void *ctx)
{
    struct failover *node = ctx;
    in_sync_confirm(node);
    if (node->phase == PHASE_PROMOTING || node->leader.transfer.stage != TRANSFER_NONE) {
        node_wake(node);
    }
}

static err_t start_sender(struct failover *node)
{
    const struct config *cfg = node->cfg;
    struct sender_options options = {
        .loop = node->options.loop,
        .store = node->store,
        .listen = replication_port(node),
        .tls = node->options.replication_tls,
        .epochs = &node->epochs,
        .secret = slice_text(node->view.record.secret),
        .heartbeat_ms = follower_heartbeat_ms(node),
        .silence_ms = node->silence_ms,
        .batch_bytes = FRAME_BYTES,
        .catch_up_bytes_per_second = cfg->store.ha_bytes_per_second,
        .counters = &node->counters,
        .admit = admit,
        .changed = on_links_changed,
        .copy = repair_take_copy,
        .ctx = node,
    };
    return sender_new(&options, &node->leader.sender);
}

/* No role without the file (F5). After a failure the epoch counts as used. */
static err_t save_epoch(struct failover *node, int64_t start)
{
    epochs_begin(&node->epochs, node->view.record.epoch, start);
    return epochs_save(node->options.fs, node->epochs_path, &node->epochs);
}

static void let_others_go_first(struct failover *node)
{
    node->detector.elect_ms = node_now(node) + 3 * node->silence_ms;
}

void leader_begin(struct failover *node)
{
    const struct group_record *record = &node->view.record;
    assert(!node->follower.receiver);                   /* F4 */
    assert(record->epoch > epochs_last(&node->epochs)); /* F5 */
    store_replicate_reset(node->store);
    int64_t start = store_log_max(node->store);
    if (store_replicate_position(node->store) != start) return; /* The turn's end writes it. */
    node->leader = (struct leader){
        .set.own_id = node->id,
        .set.epoch_start = start,
        .set.confirmed = store_log_confirmed(node->store),
        .set.elected_ms = node_now(node),
        .writable_ms = node_now(node),
        .disk.durable = -1,
    };
    err_t e = save_epoch(node, start);
    if (!e) e = start_sender(node);
    if (e) {
        node_failed(node, err_in(e, "become leader in epoch %d", record->epoch));
        let_others_go_first(node);
        return;
    }
    sender_set_confirmed(node->leader.sender, node->leader.set.confirmed);
    char set[GROUP_SET_TEXT];
    bool unclean = record->unclean_epoch == record->epoch;
    log_info(
        "failover.elected id=%" PRId64 " epoch=%d in_sync=%s log_offset=%" PRId64 " unclean=%s",
        node->id, record->epoch, group_format_set(record, set), start, unclean ? "true" : "false");
    node->declines_until_ms = 0;
    node->elections++;
    node->unclean_elections += unclean;
    node->role = (struct broker_role){.kind = BROKER_LEADER, .epoch = record->epoch};
    node->role.group_start = node->epochs.items[0].start;
    node->phase = PHASE_PROMOTING;
    in_sync_load(node);
    node_wake(node);
}

static void stop_sender(void *ctx)
{
    struct failover *node = ctx;
    sender_free(node->leader.sender);
    node->leader.sender = NULL;
}

static void start_broker(struct failover *node)
{
    assert(epochs_last(&node->epochs) == node->role.epoch);                 /* F5 */
    assert(store_log_visible(node->store) >= node->leader.set.epoch_start); /* F6 */
    struct broker_options options = node->options;
    node->broker_registered = false;
    options.store = node->store;
    options.definitions = &node->cluster.home;
    node->cluster.home.is_takeover = node_now(node) < node->takeover_until_ms;
    options.closing_store = stop_sender;
    options.seed = random_u64(&node->random);
    options.dedup_index = state_mirror_take_dedup_index(node->mirror);
    state_mirror_free(node->mirror);
    node->mirror = NULL;
    err_t e = broker_new(&options, &node->broker);
    tasks_refresh(node->tasks);
    if (e) {
        if (err_code(e) == ERR_CORRUPT) repair_note_failed_start(node);
        node_failed(node, err_in(e, "start the broker as leader in epoch %d", node->role.epoch));
        err_drop(leader_end(node), "only the first error is reported");
        node->store = NULL; /* broker_new() has closed it. */
        node->phase = PHASE_CLOSED;
        return;
    }
    node->phase = PHASE_LEADING;
    if (node->registration) follower_registration_yield(node->registration, node->broker);
    node->trouble[0] = node->forwarding_to[0] = 0;
    node->leader.set.join_offset = store_replicate_position(node->store);
    log_info("failover.leading id=%" PRId64 " epoch=%d ms=%" PRId64, node->id, node->role.epoch,
             node_now(node) - node->leader.set.elected_ms);
    replica_front_serve(node->front, node->broker);
}

err_t leader_end(struct failover *node)
{
    node->role.kind = BROKER_SLAVE;
    node->role.refusal = "this broker is no longer the leader of its group";
    stop_sender(node);
    node->leader.transfer.stage = TRANSFER_NONE;
    node->phase = PHASE_FOLLOWING;
    let_others_go_first(node);
    if (!node->broker) return NULL;
    node_end_registration(node); /* It has yielded to the broker. The next step registers anew. */
    node->led_until_ms = node_now(node);
    return local_store_close(node);
}

static void step_down(struct failover *node, const char *why)
{
    log_info("failover.stepped_down epoch=%d why=\"%s\"", node->role.epoch, why);
    if (node->broker && !node->stop.stage) store_defer_last_sync(node->store);
    err_drop(leader_end(node), "the store recovers when it is reopened");
    node_wake(node);
}

/* Returns whether the store has been unwritable or stalled for so long that another replica should
 * lead. */
static bool disk_has_failed(struct failover *node)
{
    const char *why;
    int64_t limit_ms = UNWRITABLE_SILENCES * node->silence_ms;
    const struct peer *successor = in_sync_set_successor(in_sync_now(node));
    /* A nearly full leader still serves consumers, so it gives way only to a replica with space. */
    bool may_lead = store_is_writable(node->store, &why) ||
                    (store_is_working(node->store, &why) && (!successor || successor->lacks_space));
    if (may_lead) node->leader.writable_ms = node_now(node);
    return node_now(node) - node->leader.writable_ms > limit_ms ||
           slow_replicas_must_hand_over(node);
}

/* The in-sync replicas cannot get the end of a log that this replica cannot read. They would leave
 * the set for lagging, and then nobody else could be elected. */
static bool must_yield_promotion(const struct failover *node)
{
    if (node->phase != PHASE_PROMOTING || !store_log_read_is_failing(node->store)) return false;
    for (size_t i = 0; i < node->leader.set.count; i++)
        if (node->leader.set.peers[i].recorded && node->leader.set.peers[i].connected) return true;
    return false;
}

/* All followers are silent together while they apply a change of a large table. They keep their
 * connections meanwhile; one that lags still leaves the in-sync set. */
static void tune_sender(struct failover *node)
{
    struct sender *sender = node->leader.sender;
    int64_t apply_ms = (int64_t)(broker_state_bytes(node->broker) >> 20) * APPLY_MS_PER_MIB;
    sender_set_timing(sender, follower_heartbeat_ms(node), node->silence_ms + apply_ms);
    sender_set_rate(sender, FRAME_BYTES, node->cfg->store.ha_bytes_per_second);
}

void leader_step(struct failover *node)
{
    struct leader *leader = &node->leader;
    node->min_in_sync = config_min_in_sync_replicas(node->cfg);
    if (leader->sender) tune_sender(node);
    if (node->view.record.epoch != node->role.epoch) {
        step_down(node, "the group has a newer epoch");
        return;
    }
    if (must_yield_promotion(node)) {
        step_down(node, "its commit log cannot be read");
        return;
    }
    if (leader->transfer.stage != TRANSFER_NONE) transfer_step(node);
    slow_replicas_step(node);
    in_sync_step(node);
    bool disk_failed = disk_has_failed(node);
    if (node->phase == PHASE_LEADING) {
        if (leader->transfer.stage != TRANSFER_NONE || node->stop.stage) return;
        if (!disk_failed) {
            handover_step(node);
            return;
        }
        leader->writable_ms = leader->disk.progress_ms = node_now(node);
        err_drop(transfer_begin(node, -1, TRANSFER_FOR_FAULT), "no other replica can lead either");
    } else if (node->stop.stage) {
        step_down(node, "the process is stopping");
    } else if (store_log_visible(node->store) >= leader->set.epoch_start &&
               !in_sync_set_awaits_members(in_sync_now(node)) && !repair_delays_promotion(node)) {
        start_broker(node);
    } else if (disk_failed) {
        step_down(node, "its store is not writable, or its disk has stalled");
    }
}
