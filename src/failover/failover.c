/* Starts and stops a replica, and runs the step function of its phase. */
#include "failover/node.h"

#include "base/config/config_rules.h"
#include "base/log.h"
#include "etcd/etcd.h"
#include "failover/front.h"
#include "failover/group_lookup.h"
#include "failover/repair.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    CALM_STEP_MS = 100,
    BUSY_STEP_MS = 20, /* while there is no leader, or the role is changing */
    CALM_POLL_MS = 1000,
    BUSY_POLL_MS = 100,
    DELAYED_READ_MS = 20,
    RETRY_MS = 1000,
    TAKEOVER_MS = 5000,
    SUCCESSOR_MS = 500, /* to read who leads next, after a stream has ended */
};

void node_wake(struct failover *node)
{
    timer_start(node->tasks, &node->step, 0);
}

struct group_member *node_self(struct failover *node)
{
    if (!node->view.has_record) return NULL;
    return group_member_by_token(&node->view.record, node->identity.token);
}

struct group_member *node_leader(struct failover *node)
{
    if (!node->view.has_record) return NULL;
    return group_member_by_id(&node->view.record, node->view.record.leader_id);
}

const char *node_group_id(const struct failover *node)
{
    return *node->identity.group_id ? node->identity.group_id : node->view.record.group_id;
}

void node_random_token(struct failover *node, char out[static GROUP_TOKEN_TEXT])
{
    uint64_t halves[2];
    for (size_t i = 0; i < 2; i++)
        halves[i] = node->secure_random ? node->secure_random() : random_u64(&node->random);
    snprintf(out, GROUP_TOKEN_TEXT, "%016" PRIx64 "%016" PRIx64, halves[0], halves[1]);
}

void node_failed(struct failover *node, err_t e)
{
    if (strncmp(node->trouble, err_text(e), sizeof node->trouble - 1) != 0) {
        log_error("failover.failed why=\"%s\" text=\"retrying every second\"", err_text(e));
    }
    snprintf(node->trouble, sizeof node->trouble, "%s", err_text(e));
    node->retry_ms = node_now(node) + RETRY_MS;
    err_free(e);
}

/* --- what clients see of a replica that does not lead --- */

static void steer_front(struct failover *node)
{
    const struct group_member *leader = node_leader(node);
    const char *address = "";
    bool follows = node->phase == PHASE_FOLLOWING || node->phase == PHASE_CLOSED;
    bool failed = node->detector.leader_failed && node->detector.epoch == node->view.record.epoch;
    if (follows && leader && !founding_is_replaced(node) && leader->id != node->id && !failed &&
        strcmp(leader->address, node->address) != 0) {
        address = leader->address;
    }
    if (node->broker || !strcmp(address, node->forwarding_to)) return;
    snprintf(node->forwarding_to, sizeof node->forwarding_to, "%s", address);
    if (*address)
        replica_front_forward(node->front, slice_text(address));
    else
        replica_front_hold(node->front);
}

void node_end_registration(struct failover *node)
{
    follower_registration_free(node->registration);
    node->registration = NULL;
}

/* A replica that is being promoted keeps the entry that it has, until its broker replaces it. */
static void steer_registration(struct failover *node)
{
    if (node->stop.stage >= STOP_UNREGISTER) return;
    bool leads = node->phase == PHASE_PROMOTING || node->phase == PHASE_LEADING;
    bool is_replaced = node->broker && node->broker_registered;
    if (is_replaced || node->registered_id != node->id) node_end_registration(node);
    if (leads || node->registration || node->id < 0) return;
    node->registered_id = node->id;
    node->registration =
        follower_registration_new(&node->options, node->options.advertised, node->id);
}

static void on_first_registration(void *ctx)
{
    struct failover *node = ctx;
    node->broker_registered = node->phase == PHASE_PROMOTING || node->phase == PHASE_LEADING;
    node_wake(node);
    if (node->has_registered || !node->owner.first_registration_done) return;
    node->has_registered = true;
    node->owner.first_registration_done(node->owner.events_ctx);
}

static void on_address_changed(void *ctx, const char *address)
{
    struct failover *node = ctx;
    if (node->owner.address_changed) node->owner.address_changed(node->owner.events_ctx, address);
}

/* --- stopping --- */

/* Remoting clients learn of the new leader only with their next route poll. */
static bool must_linger(struct failover *node)
{
    if (node->stop.hurried || node->broker || node->led_until_ms < 0) return false;
    if (node_now(node) - node->led_until_ms >= node->cfg->store.replica_handover_ms) return false;
    int64_t streamed_ms = node->takeover_until_ms - TAKEOVER_MS;
    bool may_have_leader = *node->forwarding_to || node_now(node) < node->detector.elect_ms ||
                           node_now(node) - streamed_ms < SUCCESSOR_MS;
    return may_have_leader && replica_front_clients(node->front) > 0;
}

static void on_unregistered(void *ctx)
{
    struct failover *node = ctx;
    node->stop.unregistered = true;
    node_wake(node);
}

static void stop_step(struct failover *node)
{
    if (node->stop.stage == STOP_HANDOVER) {
        bool is_busy = node->stop.saving || node->leader.transfer.stage != TRANSFER_NONE;
        if (node->broker && is_busy) return;
        node->stop.stage = STOP_LINGER;
        if (must_linger(node)) {
            log_info("failover.lingering ms=%" PRId64 " text=\"forwarding for clients whose route "
                     "still names this broker; a second signal stops it now\"",
                     node->led_until_ms + node->cfg->store.replica_handover_ms - node_now(node));
        }
    }
    if (node->stop.stage == STOP_LINGER && !must_linger(node)) {
        node->stop.stage = STOP_UNREGISTER;
        node->stop.unregistered = !node->registration;
        if (node->registration)
            follower_registration_end(node->registration, on_unregistered, node);
    }
    if (node->stop.stage != STOP_UNREGISTER || !node->stop.unregistered) return;
    node->stop.stage = STOP_DRAIN;
    if (node->broker) broker_end_waits(node->broker);
    replica_front_stop(node->front, node->stop.done, node->stop.ctx);
}

static void on_saved_at_stop(void *ctx)
{
    struct failover *node = ctx;
    node->stop.saving = false;
    node_wake(node);
}

void failover_stop(struct failover *node, void (*done)(void *ctx), void *ctx)
{
    node->stop.stage = STOP_HANDOVER;
    node->stop.done = done;
    node->stop.ctx = ctx;
    if (node->broker && node->leader.transfer.stage == TRANSFER_NONE) {
        err_t e = transfer_begin(node, -1, TRANSFER_ROUTINE);
        if (e) {
            log_info("failover.no_handover why=\"%s\"", err_text(e));
            node->stop.saving = true;
            broker_save_state(node->broker, on_saved_at_stop, node);
        }
        err_free(e);
    }
    node_wake(node);
}

void failover_hurry(struct failover *node)
{
    node->stop.hurried = true;
    node_wake(node);
}

/* --- the step --- */

static bool is_calm(const struct failover *node)
{
    if (node->command.call) return false;
    if (node->phase == PHASE_LEADING) return node->leader.transfer.stage == TRANSFER_NONE;
    return node->phase == PHASE_FOLLOWING && node->follower.streaming;
}

static bool suspects_stalls(const struct failover *node)
{
    for (size_t i = 0; node->phase == PHASE_LEADING && i < node->leader.set.count; i++)
        if (node->leader.set.peers[i].pace.is_slow) return true;
    return node->view.reads.delay_ms >= DELAYED_READ_MS;
}

/* At a fixed period, reads could miss all stalls of a regular series. */
static int64_t poll_period_ms(struct failover *node)
{
    if (!is_calm(node)) return BUSY_POLL_MS;
    if (!suspects_stalls(node)) return CALM_POLL_MS;
    return CALM_POLL_MS - (int64_t)random_below(&node->random, CALM_POLL_MS / 2);
}

/* F10. The process still starts and stops as usual, because it may have other shards. */
static void step_removed(struct failover *node)
{
    timer_start(node->tasks, &node->step, CALM_STEP_MS);
    if (node->phase == PHASE_PROMOTING || node->phase == PHASE_LEADING) {
        err_drop(leader_end(node), "the store recovers when it is opened");
    }
    follower_disconnect(node);
    node_end_registration(node);
    if (!node->has_registered) on_first_registration(node);
    node->stop.hurried = true;
    stop_step(node);
}

static void step(void *ctx)
{
    struct failover *node = ctx;
    timer_start(node->tasks, &node->step, is_calm(node) ? CALM_STEP_MS : BUSY_STEP_MS);
    if (node->follower.streaming) node->takeover_until_ms = node_now(node) + TAKEOVER_MS;
    commands_step(node);
    if (node->view.is_removed) {
        step_removed(node);
        return;
    }
    fitness_step(node);
    founding_step(node);
    membership_answer_probe(node);
    if (node->phase == PHASE_PROMOTING || node->phase == PHASE_LEADING) leader_step(node);
    steer_front(node);
    if (node->phase == PHASE_CLOSED) local_store_step(node);
    if (node->phase == PHASE_FOLLOWING && membership_step(node)) follower_step(node);
    steer_front(node);
    steer_registration(node);
    repair_step(node);
    restored_store_step(node);
    if (is_calm(node)) membership_correct_entry(node);
    record_view_poll(node, poll_period_ms(node));
    record_view_check_writes(node);
    stop_step(node);
}

/* --- life --- */

bool failover_is_configured(const struct config *config)
{
    return config->store.etcd_endpoints && *config->store.etcd_endpoints;
}

err_t failover_check_alone(const struct config *config, struct fs *fs)
{
    if (!group_lookup_has_joined(fs, config->store.root)) return NULL;
    return err_new(ERR_CONFIG,
                   "the store in %s belongs to a failover group: set etcdEndpoints, or delete its "
                   "file " IDENTITY_FILE " to take it out of the group for good",
                   config->store.root);
}

static void on_status(void *ctx, struct arena *arena, struct replication_status *out)
{
    failover_status(ctx, arena, out);
}

static struct failover *node_new(const struct broker_options *broker)
{
    struct failover *node = must_zero(sizeof *node);
    node->owner = node->options = *broker;
    node->options.first_registration_done = on_first_registration;
    node->options.address_changed = on_address_changed;
    node->options.events_ctx = node->options.replication_ctx = node;
    node->options.role = &node->role;
    node->options.no_listeners = true;
    node->options.replication_status = on_status;
    node->options.replica_command = commands_handle;
    node->cfg = broker->config;
    node->tasks = rpc_tasks(broker->loop);
    node->silence_ms = node->cfg->store.replica_silence_ms;
    node->min_in_sync = config_min_in_sync_replicas(node->cfg);
    node->started_ms = node_now(node);
    node->id = node->truncate_to = node->led_until_ms = node->restored_end = -1;
    node->candidate.current_from = INT64_MAX;
    node->role = (struct broker_role){.kind = BROKER_SLAVE};
    random_init(&node->random, broker->seed);
    timer_init(&node->step, step, node);
    struct buf path = BUF_EMPTY;
    buf_printf(&path, "%s/" EPOCH_FILE, node->cfg->store.root);
    node->epochs_path = must_dup(buf_slice(&path));
    buf_done(&path);
    return node;
}

static err_t open_front(struct failover *node)
{
    struct replica_front_options front = {
        .broker = &node->options,
        .take = commands_take,
        .ctx = node,
    };
    err_t e = replica_front_new(&front, &node->front);
    if (e) return e;
    struct addr *advertised = &node->options.advertised;
    if (!advertised->port) advertised->port = replica_front_address(node->front).port;
    broker_format_addresses(&node->options, *advertised, node->address, node->ha_address);
    return NULL;
}

err_t failover_new(const struct broker_options *broker, const struct failover_options *options,
                   struct failover **out)
{
    err_t e = broker_check_config(broker->config);
    if (!e) e = etcd_check_endpoints(slice_text(broker->config->store.etcd_endpoints));
    if (e) return e;
    struct failover *node = node_new(broker);
    node->secure_random = options ? options->secure_random : NULL;
    broker_apply_group_settings(&node->options);
    e = local_store_open(node); /* First, because it locks the directory. */
    if (!e) e = membership_load(node);
    if (!e) e = open_front(node);
    if (!e) e = leader_check_port(node);
    if (e) {
        err_drop(failover_free(node), "only the first error is reported");
        return e;
    }
    record_view_init(node, options ? options->etcd_tls : NULL);
    cluster_source_init(node);
    copy_check_init(node);
    node_wake(node);
    *out = node;
    return NULL;
}

err_t failover_free(struct failover *node)
{
    if (!node) return NULL;
    commands_done(node);
    copy_check_done(node);
    etcd_members_done(node);
    follower_disconnect(node);
    err_t e = NULL;
    if (node->phase == PHASE_PROMOTING || node->phase == PHASE_LEADING) e = leader_end(node);
    if (node->store) e = local_store_close(node);
    local_store_abandon(node);
    repair_free(node);
    node->has_registered = true;
    node_end_registration(node);
    if (node->front) replica_front_free(node->front);
    cluster_source_done(node);
    record_view_done(node);
    timer_stop(node->tasks, &node->step);
    epochs_done(&node->epochs);
    free(node->epochs_path);
    free(node);
    return e;
}

struct addr failover_address(const struct failover *node)
{
    return replica_front_address(node->front);
}

struct local_port *failover_local_port(const struct failover *node)
{
    return replica_front_local_port(node->front);
}
