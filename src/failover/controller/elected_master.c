/* Runs a master's side of replication: the port, the confirm offset and the write gate. */
#include "failover/controller/controlled_state.h"

#include "auth/auth.h"
#include "base/log.h"
#include "codec/remoting/requests.h"
#include "cluster_client/signing.h"
#include "store/replica.h"
#include "store/tiered_waiting.h"

#include <inttypes.h>
#include <stdio.h>

enum { INVITE_PAUSE_MS = 1000, FRESH_VIEW_MS = 1000 };

/* --- the port --- */

static bool has_ip(const char *address, const struct addr *remote)
{
    struct addr listed;
    err_t e = addr_parse(slice_text(address), &listed);
    bool is_literal = !e;
    err_free(e);
    return is_literal && listed.v6 == remote->v6 &&
           !memcmp(listed.ip, remote->ip, listed.v6 ? sizeof listed.ip : 4);
}

static bool is_allowed_host(const char *list, const struct addr *remote)
{
    char ip[ADDR_TEXT_MAX];
    addr_format_ip(remote, ip);
    for (struct slice rest = slice_text(list), entry; list && slice_split(&rest, ',', &entry);) {
        if (source_matches(slice_trim(entry), slice_text(ip))) return true;
    }
    return false;
}

/* The stream has no authentication, so the source address must vouch for the id (invariant CT6). */
static bool admit(void *ctx, const struct replica_link *link)
{
    struct controlled *node = ctx;
    const struct view_replica *replica = group_view_find(&node->view, link->id);
    node->view_is_due = true;
    if (!replica || link->id == node->identity.id) return false;
    if (is_allowed_host(node->cfg->store.ha_allowed_hosts, &link->remote)) return true;
    /* The registered address is for clients: it may be a host name, or lie before a NAT. */
    bool is_heard = node->broker && broker_has_heard_slave_at(node->broker, &link->remote);
    if (!is_heard && !has_ip(replica->address, &link->remote)) return false;
    const struct config_security *security = &node->cfg->security;
    return node->broker ? broker_trusts_slave_host(node->broker, &link->remote)
                        : !security->authentication || security->report_only;
}

static const struct replica_link *find_link(const struct sender *sender, int64_t id)
{
    const struct replica_link *link;
    size_t at = 0;
    do
        link = sender_next(sender, &at);
    while (link && link->id != id);
    return link;
}

/* Until the broker runs, no slave can have said which release it is. */
static bool may_drop_waiting(const struct controlled *node, const struct replica_link *link)
{
    return node->broker ? broker_slave_may_drop_waiting(node->broker, link)
                        : store_lacks_waiting_files(node->store);
}

static void confirm(void *ctx)
{
    struct controlled *node = ctx;
    struct controlled_master *master = &node->master;
    if (node->view.epoch != node->role.epoch) return;
    int64_t durable = store_log_durable(node->store);
    for (size_t i = 0; i < master->set.count; i++) {
        struct sync_slave *slave = &master->set.slaves[i];
        const struct replica_link *link = find_link(master->sender, slave->id);
        slave->may_drop_waiting = link && !slave->recorded && may_drop_waiting(node, link);
        sync_set_note_link(&master->set, slave, link, durable, controlled_now(node));
    }
    if (!sync_set_confirm(&master->set, durable)) return;
    sender_set_confirmed(master->sender, master->set.confirmed);
    store_confirm(node->store, master->set.confirmed);
}

static err_t open_port(struct controlled *node)
{
    const struct config_store *cfg = &node->cfg->store;
    struct sender_options options = {
        .loop = node->options.loop,
        .store = node->store,
        .listen = node->options.listen,
        .tls = node->options.replication_tls,
        .epochs = node->epochs.count ? &node->epochs : NULL, /* None: only the port is checked. */
        .is_autoswitch = true,
        .heartbeat_ms = cfg->ha_heartbeat_ms,
        .silence_ms = cfg->ha_housekeeping_ms,
        .batch_bytes = cfg->ha_batch_bytes,
        .catch_up_bytes_per_second = cfg->ha_flow_control ? cfg->ha_bytes_per_second : 0,
        .counters = &node->counters,
        .admit = admit,
        .changed = confirm,
        .ctx = node,
    };
    options.listen.port = (uint16_t)cfg->ha_port;
    return sender_new(&options, &node->master.sender);
}

/* --- invitations --- */

static void end_invitations(struct controlled_master *master)
{
    for (size_t i = 0; i < VIEW_REPLICAS_MAX; i++) {
        if (master->invitations[i]) rpc_peer_free(master->invitations[i]);
        master->invitations[i] = NULL;
    }
}

/* A Java slave learns the replication port from the reply to its registration. If that precedes the
 * new master's, it would wait for its next one, up to 30 s. */
static void invite_slaves(struct controlled *node)
{
    struct controlled_master *master = &node->master;
    struct rpc_options options = rpc_options_default();
    struct exchange_ha_header header = {
        .master_address = slice_text(node->address),
        .master_ha_address = slice_text(node->ha_address),
    };
    header_set(&header, exchange_ha, master_flush_offset);
    options.tls = node->options.client_tls;
    signing_attach(&options, node->signer);
    end_invitations(master);
    master->invite_ms = controlled_now(node) + INVITE_PAUSE_MS;
    for (size_t i = 0; i < master->set.count; i++) {
        const struct sync_slave *slave = &master->set.slaves[i];
        if (!slave->alive || slave->connected) continue;
        const char *address = group_view_find(&node->view, slave->id)->address;
        master->invitations[i] =
            rpc_peer_new(node->options.loop, slice_text(address), NULL, &options);
        struct rpc_request request = {REQUEST_EXCHANGE_BROKER_HA_INFO, &exchange_ha_kind, &header,
                                      .timeout_ms = INVITE_PAUSE_MS};
        rpc_peer_request(master->invitations[i], &request);
    }
}

/* --- the set --- */

static void log_set(const struct controlled *node)
{
    struct buf ids = BUF_EMPTY;
    for (size_t i = 0; i < node->view.count; i++) {
        const struct view_replica *replica = &node->view.replicas[i];
        if (replica->in_sync) buf_printf(&ids, "%s%" PRId64, ids.n ? "," : "", replica->id);
    }
    log_info("controller.set_changed epoch=%d set_epoch=%d in_sync=%.*s", node->view.epoch,
             node->view.set_epoch, SLICE_ARG(buf_slice(&ids)));
    buf_done(&ids);
}

/* Slaves are invited only on the controller's fresh word, because they obey any inviter. */
void elected_master_load_view(struct controlled *node)
{
    struct controlled_master *master = &node->master;
    int64_t now_ms = controlled_now(node);
    if (!master->sender || node->view.epoch != node->role.epoch) return;
    if (node->view.set_epoch != master->set.epoch) log_set(node);
    sync_set_load(&master->set, &node->view, now_ms);
    elected_master_step(node);
    if (now_ms >= master->invite_ms && now_ms - node->link.sent_ms < FRESH_VIEW_MS)
        invite_slaves(node);
}

bool elected_master_is_unsettled(const struct controlled *node)
{
    const struct sync_set *set = &node->master.set;
    for (size_t i = 0; i < set->count; i++) {
        const struct sync_slave *slave = &set->slaves[i];
        bool is_wanted =
            !slave->is_learner && !slave->may_drop_waiting && (slave->alive || slave->connected);
        if (slave->recorded ? !slave->connected : is_wanted || slave->uncertain) return true;
    }
    return false;
}

/* As in Apache RocketMQ, inSyncReplicas counts only without allAckInSyncStateSet. */
static int32_t copies_needed(const struct config *cfg)
{
    int32_t least = config_min_in_sync_replicas(cfg);
    bool counts = !cfg->broker.controller_all_ack && cfg->store.in_sync_replicas > least;
    return counts ? cfg->store.in_sync_replicas : least;
}

static const char *find_refusal(struct controlled *node)
{
    struct controlled_master *master = &node->master;
    const struct sync_slave *absent = sync_set_absent(&master->set, controlled_now(node));
    int32_t copies = sync_set_copies(&master->set);
    if (copies < master->set.min_copies) {
        snprintf(master->refusal, sizeof master->refusal,
                 "in-sync replicas not enough: %d connected, and %d are needed; start or repair "
                 "another replica of this broker",
                 copies, master->set.min_copies);
    } else if (absent) {
        snprintf(master->refusal, sizeof master->refusal,
                 "in-sync replica %" PRId64 " is gone, and the set cannot change without the "
                 "controller; restore either",
                 absent->id);
    } else {
        return NULL;
    }
    return master->refusal;
}

static void apply_live_keys(struct controlled *node)
{
    const struct config_store *cfg = &node->cfg->store;
    struct controlled_master *master = &node->master;
    master->set.min_copies = copies_needed(node->cfg);
    master->set.max_behind_ms = cfg->ha_max_behind_ms;
    if (!master->sender) return;
    sender_set_timing(master->sender, cfg->ha_heartbeat_ms, cfg->ha_housekeeping_ms);
    sender_set_rate(master->sender, cfg->ha_batch_bytes,
                    cfg->ha_flow_control ? cfg->ha_bytes_per_second : 0);
}

void elected_master_step(struct controlled *node)
{
    struct sync_set *set = &node->master.set;
    apply_live_keys(node);
    set->is_serving = node->phase == CONTROLLED_MASTER;
    confirm(node);
    const char *refusal = find_refusal(node);
    if (refusal && !node->role.refusal) log_warn("controller.writes_refused why=\"%s\"", refusal);
    if (!refusal && node->role.refusal) log_info("controller.writes_resumed");
    node->role.refusal = refusal;
    bool is_view_current = !*node->link.trouble && !node->awaits_outcome;
    if (is_view_current && sync_set_is_stuck(set, controlled_now(node)))
        node->resigned_epoch = node->role.epoch;
}

/* --- life --- */

err_t elected_master_check_port(struct controlled *node)
{
    err_t e = open_port(node);
    elected_master_end(node);
    return e;
}

/* No role without the file (CT3). After a failure the epoch counts as used. */
err_t elected_master_begin(struct controlled *node)
{
    int64_t start = store_log_max(node->store);
    node->role = (struct broker_role){.kind = BROKER_LEADER, .epoch = node->view.epoch};
    node->master.invite_ms = 0;
    node->master.set = (struct sync_set){
        .own_id = node->identity.id,
        .max_behind_ms = node->cfg->store.ha_max_behind_ms,
        .epoch_start = start,
        .confirmed = store_log_confirmed(node->store),
    };
    sync_set_load(&node->master.set, &node->view, controlled_now(node));
    epochs_begin(&node->epochs, node->role.epoch, start);
    err_t e = epochs_save(node->options.fs, node->epochs_path, &node->epochs);
    if (!e) e = open_port(node);
    if (e) return e;
    sender_set_confirmed(node->master.sender, node->master.set.confirmed);
    node->view_is_due = true;
    return NULL;
}

void elected_master_end(void *ctx)
{
    struct controlled *node = ctx;
    end_invitations(&node->master);
    sender_free(node->master.sender);
    node->master.sender = NULL;
}
