#include "broker/master_slave/master.h"

#include "base/config/config_rules.h"
#include "base/log.h"
#include "broker/master_slave/slave_hosts.h"
#include "broker/feature.h"
#include "broker/replica.h"
#include "store/replica.h"
#include "replication/sender.h"

#include <stdlib.h>

enum { REFUSAL_SHOWN_MS = 30000 };

struct master {
    struct broker *broker;
    struct replication_counters *counters;
    struct slave_hosts *hosts;
    struct sender *sender; /* NULL: the port is not open */
    err_t listen_error;    /* of the last attempt to open it */
    bool has_slaves;       /* by the configuration, or since a name server has listed one */
    int64_t confirmed;
    struct addr refused_host;
    int64_t refused_until_ms; /* monotonic; the status shows that host until then */
};

/* The links that count as slaves, the furthest first. */
struct slaves {
    const struct replica_link *links[SENDER_LINKS_MAX];
    size_t count;
    bool has_surplus; /* A host has more links than slaves. */
};

/* --- counting --- */

static void insert_by_offset(struct slaves *slaves, const struct replica_link *link)
{
    size_t at = slaves->count++;
    for (; at && slaves->links[at - 1]->offset < link->offset; at--) {
        slaves->links[at] = slaves->links[at - 1];
    }
    slaves->links[at] = link;
}

/* Behind NAT, a slave comes from an address that no name server lists. Such a host may stand for
 * the registered slaves that are not connected from elsewhere. */
static size_t slaves_allowed_at(const struct master *master, const struct addr *host)
{
    size_t listed = slave_hosts_count(master->hosts, host);
    if (listed || !broker_has_heard_slave_at(master->broker, host)) return listed;
    size_t missing = slave_hosts_registered(master->hosts);
    const struct replica_link *link;
    for (size_t at = 0; missing && master->sender && (link = sender_next(master->sender, &at));) {
        missing -= !slave_hosts_same(&link->remote, host);
    }
    return missing;
}

static bool host_has_room(const struct master *master, const struct slaves *counted,
                          const struct replica_link *link)
{
    size_t same_host = 0;
    for (size_t i = 0; i < counted->count; i++) {
        same_host += slave_hosts_same(&counted->links[i]->remote, &link->remote);
    }
    /* The first link of a host was admitted, and counts even if the name server has forgotten it.
     */
    return !same_host || same_host < slaves_allowed_at(master, &link->remote);
}

/* A slave that reconnects can have two links for a while; it counts once (invariant MS2). */
static void list_slaves(const struct master *master, struct slaves *out)
{
    struct slaves all = {.count = 0};
    const struct replica_link *link;
    for (size_t at = 0; master->sender && (link = sender_next(master->sender, &at));) {
        if (link->offset >= 0 && all.count < SENDER_LINKS_MAX) insert_by_offset(&all, link);
    }
    out->count = 0;
    for (size_t i = 0; i < all.count; i++) {
        if (host_has_room(master, out, all.links[i])) out->links[out->count++] = all.links[i];
    }
    out->has_surplus = out->count < all.count;
}

static bool is_in_sync(const struct master *master, const struct replica_link *link)
{
    const struct broker *b = master->broker;
    return store_log_max(b->store) - link->offset < b->cfg->store.ha_max_gap_bytes &&
           !broker_slave_may_drop_waiting(b, link);
}

static int32_t count_copies_in_sync(const struct master *master)
{
    struct slaves slaves;
    int32_t copies = 1;
    list_slaves(master, &slaves);
    for (size_t i = 0; i < slaves.count; i++) {
        copies += is_in_sync(master, slaves.links[i]);
    }
    return copies;
}

int32_t master_copies_needed(const struct master *master)
{
    const struct config *cfg = master->broker->cfg;
    if (cfg->store.role != SYNC_MASTER) return 1;
    int32_t copies = cfg->store.in_sync_replicas;
    if (cfg->store.in_sync_auto) {
        int32_t in_sync = count_copies_in_sync(master);
        if (in_sync < copies) copies = in_sync;
    }
    int32_t least = config_min_in_sync_replicas(cfg);
    return copies > least ? copies : least;
}

bool master_has_slave_below(const struct master *master, int64_t log_offset)
{
    struct slaves slaves;
    list_slaves(master, &slaves);
    for (size_t i = 0; i < slaves.count; i++) {
        if (slaves.links[i]->offset < log_offset && is_in_sync(master, slaves.links[i]))
            return true;
    }
    return false;
}

err_t master_check_send(const struct master *master)
{
    int32_t least = config_min_in_sync_replicas(master->broker->cfg);
    if (least <= 1 || count_copies_in_sync(master) >= least) return NULL;
    return err_new(ERR_REFUSED, "in-sync replicas not enough");
}

static void remove_old_slaves(const struct master *master, struct slaves *slaves)
{
    size_t kept = 0;
    for (size_t i = 0; i < slaves->count; i++) {
        if (!broker_slave_may_drop_waiting(master->broker, slaves->links[i]))
            slaves->links[kept++] = slaves->links[i];
    }
    slaves->count = kept;
}

/* Confirms the highest offset that enough slaves have reported (invariant MS3). */
static void confirm(void *ctx)
{
    struct master *master = ctx;
    struct store *store = master->broker->store;
    struct slaves slaves;
    if (master->broker->cfg->store.role != SYNC_MASTER) return;
    size_t slaves_needed = (size_t)master_copies_needed(master) - 1;
    list_slaves(master, &slaves);
    remove_old_slaves(master, &slaves);
    if (slaves.count < slaves_needed && slaves.has_surplus) slave_hosts_refresh(master->hosts);
    if (slaves.count < slaves_needed) return;
    int64_t offset = slaves_needed ? slaves.links[slaves_needed - 1]->offset : store_log_max(store);
    if (offset <= master->confirmed) return;
    master->confirmed = offset;
    store_confirm(store, offset);
}

/* --- the port --- */

static bool admit(void *ctx, const struct replica_link *link)
{
    struct master *master = ctx;
    slave_hosts_refresh(master->hosts);
    bool is_admitted = slaves_allowed_at(master, &link->remote) > 0 &&
                       broker_trusts_slave_host(master->broker, &link->remote);
    if (!is_admitted) {
        master->refused_host = link->remote;
        master->refused_until_ms = tasks_mono_ms(master->broker->tasks) + REFUSAL_SHOWN_MS;
    } else if (slave_hosts_same(&master->refused_host, &link->remote)) {
        master->refused_until_ms = 0;
    }
    return is_admitted;
}

static err_t open_port(struct master *master)
{
    struct broker *b = master->broker;
    const struct config_store *cfg = &b->cfg->store;
    struct sender_options options = {
        .loop = b->options.loop,
        .store = b->store,
        .listen = b->options.listen,
        .tls = b->options.replication_tls,
        .heartbeat_ms = cfg->ha_heartbeat_ms,
        .silence_ms = cfg->ha_housekeeping_ms,
        .batch_bytes = cfg->ha_batch_bytes,
        .catch_up_bytes_per_second = cfg->ha_flow_control ? cfg->ha_bytes_per_second : 0,
        .counters = master->counters,
        .admit = admit,
        .changed = confirm,
        .ctx = master,
    };
    options.listen.port = (uint16_t)cfg->ha_port;
    err_t e = sender_new(&options, &master->sender);
    if (e) return e;
    log_info("master.listening port=%d", sender_address(master->sender).port);
    return NULL;
}

/* Takes the outcome of open_port(). */
static void note_listen_result(struct master *master, err_t e)
{
    if (e && !master->listen_error)
        log_error("master.not_listening why=\"%s\" text=\"slaves cannot copy the log; free the "
                  "port, or change haListenPort\"",
                  err_text(e));
    err_free(master->listen_error);
    master->listen_error = e;
}

static void on_hosts_updated(void *ctx)
{
    struct master *master = ctx;
    master->has_slaves |= slave_hosts_registered(master->hosts) > 0;
    if (master->has_slaves && !master->sender) note_listen_result(master, open_port(master));
    confirm(master);
}

void master_note_slave_request(struct master *master, const struct call *call)
{
    if (master->sender && slaves_allowed_at(master, rpc_conn_remote(call->conn))) return;
    slave_hosts_refresh(master->hosts);
}

/* --- life --- */

static bool expects_slaves(const struct config_store *cfg)
{
    return cfg->role == SYNC_MASTER || cfg->total_replicas > 1 || cfg->ha_allowed_hosts;
}

void master_reconfigure(struct master *master)
{
    const struct config_store *cfg = &master->broker->cfg->store;
    master->has_slaves |= expects_slaves(cfg);
    on_hosts_updated(master);
    if (!master->sender) return;
    sender_set_timing(master->sender, cfg->ha_heartbeat_ms, cfg->ha_housekeeping_ms);
    sender_set_rate(master->sender, cfg->ha_batch_bytes,
                    cfg->ha_flow_control ? cfg->ha_bytes_per_second : 0);
}

err_t master_new(struct broker *b, struct replication_counters *counters, struct master **out)
{
    const struct config_store *cfg = &b->cfg->store;
    struct master *master = must_zero(sizeof *master);
    master->broker = b;
    master->counters = counters;
    master->hosts = slave_hosts_new(b, on_hosts_updated, master);
    master->has_slaves = expects_slaves(cfg);
    err_t e = master->has_slaves ? open_port(master) : NULL;
    if (e && (cfg->in_sync_replicas > 1 || cfg->min_in_sync_replicas > 1)) {
        master_free(master);
        return e;
    }
    note_listen_result(master, e);
    if (master->has_slaves) slave_hosts_refresh(master->hosts);
    *out = master;
    return NULL;
}

void master_free(struct master *master)
{
    if (!master) return;
    sender_free(master->sender);
    slave_hosts_free(master->hosts);
    err_free(master->listen_error);
    free(master);
}

void master_status(const struct master *master, struct arena *arena, struct replication_status *out)
{
    struct slaves slaves;
    char address[ADDR_TEXT_MAX];
    if (!master->has_slaves) return;
    out->mode = REPLICATION_CLASSIC;
    out->role = REPLICA_MASTER;
    out->min_in_sync = master_copies_needed(master);
    out->confirm_offset = out->min_in_sync > 1 ? master->confirmed : out->max_offset;
    if (master->listen_error)
        out->problem = arena_copy(arena, slice_text(err_text(master->listen_error)));
    list_slaves(master, &slaves);
    bool lacks_slave = !slaves.count || slaves.count < slave_hosts_registered(master->hosts);
    if (lacks_slave && tasks_mono_ms(master->broker->tasks) < master->refused_until_ms) {
        addr_format_ip(&master->refused_host, address);
        out->refused_host = arena_copy(arena, slice_text(address));
    }
    out->replicas.items = arena_take(arena, SENDER_LINKS_MAX * sizeof *out->replicas.items);
    for (size_t i = 0; out->replicas.items && i < slaves.count; i++) {
        const struct replica_link *link = slaves.links[i];
        out->replicas.items[out->replicas.count++] = (struct replica_status){
            .delay_ms = -1,
            .id = -1,
            .address = arena_copy(arena, slice_text(addr_format(&link->remote, address))),
            .connected = true,
            .in_sync = is_in_sync(master, link),
            .offset = link->offset,
            .lag_bytes = out->max_offset - link->offset,
        };
    }
}
