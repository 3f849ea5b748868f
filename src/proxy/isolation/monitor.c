/* Probes name servers and replicas, and sends the clients away while the proxy is cut off. */
#include "base/log.h"
#include "codec/body/body_members.h"
#include "codec/remoting/requests.h"
#include "proxy/isolation/verdict.h"
#include "proxy/session/connections.h"
#include "proxy/state.h"

#include <assert.h>
#include <stdlib.h>

enum { TIMEOUT_MS = 3000 };
/* The other members of a new cluster appear during its first seconds. */
enum { YOUNG_TICKS = 120, YOUNG_REFRESH_TICKS = 4, REFRESH_TICKS = 40, STARTING_TICKS = 20 };

struct probe {
    struct rpc_peer *peer;
    int64_t silent_ticks;
    bool is_busy;
};

struct watched_name_server {
    struct probe probe;
    bool is_listing, lists_other_proxy;
    uint64_t refusing_conn_id; /* A Java name server has no list of members. */
};

struct watched_replica {
    struct probe probe; /* It has a peer only while the name servers are silent. */
    char *address;
    size_t group;
};

struct isolation_monitor {
    struct proxy *proxy;
    struct tasks *tasks;
    struct isolation_options options;
    struct isolation_verdict verdict;
    struct timer tick;
    int64_t ticks;
    bool is_listing, has_seen_broker;
    struct watched_replica *replicas;
    size_t replica_count, group_count;
    size_t name_server_count;
    struct watched_name_server name_servers[];
};

/* --- probes --- */

/* A host that refuses the connection is within reach. Its server is down for every proxy. */
static void on_probed(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct probe *probe = ctx;
    probe->is_busy = false;
    if (reply || strstr(err_text(e), "connection refused")) probe->silent_ticks = 0;
    err_drop(e, "the server counts as silent");
}

static void send_probe(struct probe *probe, struct rpc_request request)
{
    if (probe->is_busy) return;
    probe->is_busy = true;
    request.timeout_ms = TIMEOUT_MS;
    request.done = on_probed;
    request.ctx = probe;
    rpc_peer_request(probe->peer, &request);
}

/* Unlike a route, this is answered at once also during a start or an election. */
static void probe_name_servers(struct isolation_monitor *monitor)
{
    struct member_group_header header = {.broker_name = SLICE("SKYLARK_PROBE"),
                                         .cluster_name = SLICE("SKYLARK_PROBE")};
    for (size_t i = 0; i < monitor->name_server_count; i++) {
        struct probe *probe = &monitor->name_servers[i].probe;
        probe->silent_ticks++;
        send_probe(probe, (struct rpc_request){REQUEST_GET_BROKER_MEMBER_GROUP, &member_group_kind,
                                               &header});
    }
}

/* A replica answers this itself, also without a leader. */
static void probe_replicas(struct isolation_monitor *monitor)
{
    struct rpc_options options = rpc_options_default();
    options.strict_timeouts = true;
    for (size_t i = 0; i < monitor->replica_count; i++) {
        struct slice address = slice_text(monitor->replicas[i].address);
        struct probe *probe = &monitor->replicas[i].probe;
        if (!probe->peer) probe->peer = brokers_connect(monitor->proxy, address, NULL, options);
        probe->silent_ticks++;
        send_probe(probe, (struct rpc_request){REQUEST_GET_REPLICATION_STATUS});
    }
}

static void end_replica_probes(struct isolation_monitor *monitor)
{
    for (size_t i = 0; i < monitor->replica_count; i++) {
        rpc_peer_free(monitor->replicas[i].probe.peer);
        monitor->replicas[i].probe = (struct probe){0};
    }
}

static size_t count_silent_name_servers(const struct isolation_monitor *monitor, int64_t ticks)
{
    size_t count = 0;
    for (size_t i = 0; i < monitor->name_server_count; i++)
        count += monitor->name_servers[i].probe.silent_ticks >= ticks;
    return count;
}

static bool is_suspicious(const struct isolation_monitor *monitor)
{
    size_t silent = count_silent_name_servers(monitor, ISOLATION_SUSPECT_TICKS);
    return silent * 2 > monitor->name_server_count;
}

/* --- the members of the cluster --- */

static void forget_replicas(struct isolation_monitor *monitor)
{
    end_replica_probes(monitor);
    for (size_t i = 0; i < monitor->replica_count; i++)
        free(monitor->replicas[i].address);
    free(monitor->replicas);
    monitor->replica_count = 0;
}

static void keep_replicas(struct isolation_monitor *monitor, const struct topic_route *all)
{
    struct buf replicas = BUF_EMPTY;
    forget_replicas(monitor);
    for (size_t i = 0; i < all->brokers.count; i++) {
        const struct route_broker *group = &all->brokers.items[i];
        for (size_t k = 0; k < group->addresses.count; k++) {
            struct watched_replica replica = {.address = must_dup(group->addresses.items[k].text),
                                              .group = i};
            buf_put(&replicas, &replica, sizeof replica);
            monitor->replica_count++;
        }
    }
    monitor->replicas = (void *)replicas.p;
    monitor->group_count = all->brokers.count;
}

/* A name server on this side of a cut forgets the replicas on the other. */
static void on_brokers(void *ctx, err_t e, const struct cluster_view *view)
{
    struct isolation_monitor *monitor = ctx;
    monitor->is_listing = false;
    err_drop(e, "the last list stays");
    if (!view || is_suspicious(monitor)) return;
    keep_replicas(monitor, &view->route);
    monitor->has_seen_broker |= monitor->replica_count > 0;
}

/* A proxy that is listed as down counts, because that may be the view from this side of a cut. */
static void on_members(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct watched_name_server *server = ctx;
    struct arena arena = ARENA_EMPTY;
    struct cluster_members members = {0};
    server->is_listing = false;
    if (reply && reply->frame->code == RESPONSE_REQUEST_CODE_NOT_SUPPORTED)
        server->refusing_conn_id = rpc_peer_conn_id(server->probe.peer);
    if (reply && reply->frame->code == RESPONSE_SUCCESS)
        e = bean_decode(&cluster_members_bean, reply->frame->body, &arena, "members", &members);
    size_t proxies = 0;
    for (size_t i = 0; !e && i < members.list.count; i++) {
        const struct cluster_member *member = &members.list.items[i];
        proxies += member->kind == MEMBER_PROXY && member->state != MEMBER_STOPPED;
    }
    if (proxies) server->lists_other_proxy = proxies > 1;
    err_drop(e, "the last answer stays");
    arena_done(&arena);
}

static void list_members(struct watched_name_server *server)
{
    uint64_t conn_id = rpc_peer_conn_id(server->probe.peer);
    if (server->is_listing || (conn_id && conn_id == server->refusing_conn_id)) return;
    server->is_listing = true;
    struct rpc_request request = {REQUEST_GET_MEMBERS, .timeout_ms = TIMEOUT_MS, .done = on_members,
                                  .ctx = server};
    rpc_peer_request(server->probe.peer, &request);
}

static bool has_replicas(const struct isolation_monitor *monitor)
{
    return monitor->options.has_own_replica || monitor->replica_count > monitor->group_count;
}

static bool has_other_proxy(const struct isolation_monitor *monitor)
{
    for (size_t i = 0; i < monitor->name_server_count; i++)
        if (monitor->name_servers[i].lists_other_proxy) return true;
    return false;
}

static void refresh_members(struct isolation_monitor *monitor)
{
    for (size_t i = 0; has_replicas(monitor) && i < monitor->name_server_count; i++)
        list_members(&monitor->name_servers[i]);
    if (monitor->is_listing) return;
    monitor->is_listing = true;
    name_servers_list_brokers(&monitor->proxy->facts.name_servers, TIMEOUT_MS, on_brokers, monitor);
}

/* --- the verdict --- */

static bool is_cut_off(const struct isolation_monitor *monitor)
{
    struct group_contact *groups = must_alloc((monitor->group_count + 1) * sizeof *groups);
    for (size_t i = 0; i < monitor->group_count; i++)
        groups[i] = (struct group_contact){.only_own_answers = true};
    for (size_t i = 0; i < monitor->replica_count; i++) {
        const struct watched_replica *replica = &monitor->replicas[i];
        struct group_contact *group = &groups[replica->group];
        group->replicas++;
        if (replica->probe.silent_ticks >= ISOLATION_REPLICA_TICKS) continue;
        group->answering++;
        group->only_own_answers &= brokers_is_local(monitor->proxy, slice_text(replica->address));
    }
    struct cluster_contact contact = {
        .name_servers = monitor->name_server_count,
        .silent_name_servers = count_silent_name_servers(monitor, ISOLATION_NAME_SERVER_TICKS),
        .groups = groups,
        .group_count = monitor->group_count,
        .has_other_proxy = has_other_proxy(monitor),
        .has_own_replica = monitor->options.has_own_replica,
    };
    bool result = isolation_is_cut_off(&contact);
    assert(!result || (contact.has_other_proxy && contact.silent_name_servers)); /* PX21 */
    free(groups);
    return result;
}

/* Clients are sent away at every tick, because a connection may have been in its handshake. */
static void apply_verdict(struct isolation_monitor *monitor, enum proxy_admission before)
{
    enum proxy_admission now = monitor->verdict.admission;
    if (before == PROXY_SERVES && now != PROXY_SERVES)
        log_error("proxy.cut_off text=\"most name servers and replicas do not answer, so clients "
                  "are sent to other proxies; check the network and the other hosts\"");
    if (before != PROXY_SERVES && now == PROXY_SERVES)
        log_info("proxy.reconnected text=\"the cluster answers again, and clients are accepted\"");
    monitor->options.admit(monitor->options.ctx, now);
    if (now != PROXY_SERVES) proxy_connections_close_all(monitor->proxy);
}

static void on_tick(void *ctx)
{
    struct isolation_monitor *monitor = ctx;
    if (monitor->proxy->leaving) return;
    timer_start(monitor->tasks, &monitor->tick, ISOLATION_TICK_MS);
    int64_t period = monitor->ticks < YOUNG_TICKS ? YOUNG_REFRESH_TICKS : REFRESH_TICKS;
    if (monitor->ticks % period == 0 || isolation_monitor_is_starting(monitor))
        refresh_members(monitor);
    monitor->ticks++;

    enum proxy_admission before = monitor->verdict.admission;
    bool is_suspected = is_suspicious(monitor);
    if (is_suspected)
        probe_replicas(monitor);
    else
        end_replica_probes(monitor);
    if (is_suspected || (has_replicas(monitor) && has_other_proxy(monitor)))
        probe_name_servers(monitor);
    isolation_verdict_tick(&monitor->verdict, is_suspected && is_cut_off(monitor));
    apply_verdict(monitor, before);
}

struct isolation_monitor *isolation_monitor_new(struct proxy *proxy,
                                                const struct isolation_options *options)
{
    const struct name_servers *servers = &proxy->facts.name_servers;
    struct isolation_monitor *monitor =
        must_zero(sizeof *monitor + servers->count * sizeof *monitor->name_servers);
    monitor->proxy = proxy;
    monitor->tasks = proxy->tasks;
    monitor->options = *options;
    monitor->name_server_count = servers->count;
    for (size_t i = 0; i < servers->count; i++)
        monitor->name_servers[i].probe.peer = name_servers_peer(servers, i);
    timer_init(&monitor->tick, on_tick, monitor);
    timer_start(proxy->tasks, &monitor->tick, 0);
    return monitor;
}

bool isolation_monitor_is_cut_off(const struct isolation_monitor *monitor)
{
    return monitor->verdict.admission != PROXY_SERVES;
}

bool isolation_monitor_is_starting(const struct isolation_monitor *monitor)
{
    return !monitor->has_seen_broker && monitor->ticks < STARTING_TICKS;
}

void isolation_monitor_free(struct isolation_monitor *monitor)
{
    if (!monitor) return;
    timer_stop(monitor->tasks, &monitor->tick);
    forget_replicas(monitor);
    free(monitor);
}
