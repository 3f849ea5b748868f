#include "namesrv/startup.h"

#include "base/log.h"
#include "cluster_client/connector.h"
#include "codec/body/body_replication.h"
#include "codec/remoting/requests.h"
#include "namesrv/state.h"

#include <stdlib.h>

/* SETTLE_MS covers several of a broker's attempts to reconnect (broker/name_server_watch.c). */
enum { SETTLE_MS = 1000, PROBE_PAUSE_MS = 1000, CONNECT_LIMIT_MS = 2000 };

/* A group whose master has yet to register all of its topics. */
struct awaited {
    struct startup *startup;
    char *address;
    struct rpc_peer *peer; /* NULL before the first probe. */
    bool is_probed;        /* A probe is under way. */
    int64_t probed_ms;     /* When it began. */
    bool is_gone;
};

struct startup {
    struct namesrv *ns;
    struct map awaited; /* Group name -> struct awaited. */
    size_t expected_masters;
    int64_t settled_ms;
    bool has_saved_list;
    bool has_returner; /* A broker has registered that had been running before. */
    bool is_over;
    struct timer check;
};

static void awaited_free(void *value)
{
    struct awaited *group = value;
    if (!group) return;
    group->is_gone = true;
    rpc_peer_free(group->peer);
    free(group->address);
    free(group);
}

static void await_group(struct startup *startup, struct slice name, struct slice address)
{
    struct awaited *group = must_alloc(sizeof *group);
    *group = (struct awaited){startup, must_dup(address)};
    awaited_free(map_put(&startup->awaited, name, group));
}

static int64_t wait_limit_ms(const struct namesrv *ns)
{
    return (int64_t)ns->config->namesrv.wait_seconds * 1000;
}

static bool is_in_time(const struct startup *startup)
{
    const struct namesrv *ns = startup->ns;
    return !startup->is_over && tasks_mono_ms(ns->tasks) - ns->started_ms < wait_limit_ms(ns);
}

static size_t count_missing(const struct startup *startup)
{
    size_t masters = route_table_masters(startup->ns->routes);
    size_t unknown = startup->expected_masters > masters ? startup->expected_masters - masters : 0;
    return startup->awaited.count + unknown;
}

size_t startup_missing_groups(const struct startup *startup)
{
    return is_in_time(startup) ? count_missing(startup) : 0;
}

bool startup_is_waiting(const struct startup *startup)
{
    return is_in_time(startup) &&
           (tasks_mono_ms(startup->ns->tasks) < startup->settled_ms || count_missing(startup));
}

/* --- probes --- */

/* A Java broker refuses the probe, which also shows that it runs. */
static bool may_be_master(const struct frame *reply)
{
    if (reply->code != RESPONSE_SUCCESS) return true;
    struct arena arena = ARENA_EMPTY;
    struct replication_status status;
    err_t e = bean_decode(&replication_status_bean, reply->body, &arena, "status", &status);
    bool leads = !e && replication_status_leads(&status);
    err_drop(e, "it is no broker");
    arena_done(&arena);
    return leads;
}

static void on_probed(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct awaited *group = ctx;
    struct tasks *tasks = group->startup->ns->tasks;
    group->is_probed = false;
    if (!group->is_gone && (e || !may_be_master(reply->frame))) {
        group->is_gone = true;
        timer_start(tasks, &group->startup->check, 0);
    }
    err_drop(e, "the group is down");
}

/* A master that accepts the connection still runs, however long its answer takes. */
static bool is_unreachable(const struct awaited *group)
{
    return group->is_probed && !rpc_peer_conn_id(group->peer) &&
           tasks_mono_ms(group->startup->ns->tasks) - group->probed_ms >= CONNECT_LIMIT_MS;
}

static void probe(struct awaited *group)
{
    struct namesrv *ns = group->startup->ns;
    struct connector connector = {ns->loop, ns->client_tls, ns->signer};
    struct rpc_request request = {REQUEST_GET_REPLICATION_STATUS, .timeout_ms = wait_limit_ms(ns),
                                  .done = on_probed, .ctx = group};
    if (group->is_probed) return;
    group->is_probed = true;
    group->probed_ms = tasks_mono_ms(ns->tasks);
    if (!group->peer) group->peer = connector_open(&connector, slice_text(group->address));
    rpc_peer_request(group->peer, &request);
}

static void give_up(struct startup *startup, struct slice name)
{
    known_members_give_up(startup->ns->members, name);
    awaited_free(map_remove(&startup->awaited, name));
}

/* Collects the addresses of registered brokers that are not the master of an awaited group. */
static void find_other_brokers(const struct startup *startup, struct map *addresses)
{
    struct arena arena = ARENA_EMPTY;
    struct cluster_info info;
    route_table_clusters(startup->ns->routes, &arena, &info);
    for (size_t i = 0; i < info.brokers.count; i++) {
        const struct route_broker *group = &info.brokers.items[i];
        for (size_t k = 0; k < group->addresses.count; k++) {
            struct id_text broker = group->addresses.items[k];
            if (broker.id || !map_get(&startup->awaited, group->name))
                map_put(addresses, broker.text, addresses);
        }
    }
    arena_done(&arena);
}

static void check_groups(struct startup *startup)
{
    struct map others = MAP_EMPTY;
    struct map_entry *entry;
    if (startup->awaited.count) find_other_brokers(startup, &others);
    for (size_t at = 0; (entry = map_next(&startup->awaited, &at));) {
        struct awaited *group = entry->value;
        if (!is_in_time(startup) || group->is_gone || is_unreachable(group) ||
            map_get(&others, slice_text(group->address)))
            give_up(startup, entry->key);
        else
            probe(group);
    }
    map_done(&others);
}

static void on_check(void *ctx)
{
    struct startup *startup = ctx;
    struct namesrv *ns = startup->ns;
    if (!is_in_time(startup) && count_missing(startup) && ns->config->namesrv.wait_seconds)
        log_warn("namesrv.groups_missing groups=%zu text=\"they have not registered within "
                 "waitSecondsForService; routes are served without them\"",
                 count_missing(startup));
    timer_start(ns->tasks, &startup->check, PROBE_PAUSE_MS);
    check_groups(startup);
    held_routes_check_soon(ns);
    if (startup_is_waiting(startup)) return;
    timer_stop(ns->tasks, &startup->check);
    /* With an empty disk, a broker that finds the name server late may still reveal a cluster. */
    startup->is_over = startup->has_saved_list || startup->has_returner;
}

/* --- registrations --- */

static void note_returner(struct startup *startup, const struct register_broker_header *header)
{
    struct namesrv *ns = startup->ns;
    size_t masters = (size_t)header->known_masters;
    if (!startup->has_saved_list && masters > startup->expected_masters)
        startup->expected_masters = masters;
    if (!header->broker_id) await_group(startup, header->broker_name, header->broker_addr);
    if (startup->has_returner) return;
    startup->has_returner = true;
    startup->settled_ms =
        (startup->has_saved_list ? ns->started_ms : tasks_mono_ms(ns->tasks)) + SETTLE_MS;
    if (!startup->has_saved_list) timer_start(ns->tasks, &startup->check, SETTLE_MS);
}

void startup_note_registration(struct startup *startup, const struct register_broker_header *header,
                               bool is_first)
{
    if (!is_in_time(startup)) return;
    bool only_reconnects = !startup->has_saved_list && !startup->has_returner &&
                           known_members_have_group(startup->ns->members, header->broker_name);
    if (is_first && header->known_masters > 0 && !only_reconnects) note_returner(startup, header);
    if (header->version.n && !startup->has_returner) startup->settled_ms = 0;
    if (!header->broker_id && !header->is_partial)
        awaited_free(map_remove(&startup->awaited, header->broker_name));
    /* A master that leaves after this must not begin another wait. */
    if (route_table_masters(startup->ns->routes) >= startup->expected_masters)
        startup->expected_masters = 0;
}

/* A group that is saved as down may have run until its next registration was due. */
static int64_t time_down_ms(const struct namesrv *ns, const struct cluster_member *group)
{
    enum { REGISTRATION_PERIOD_MAX_MS = 60000 };
    int64_t recent_ms = tasks_wall_ms(ns->tasks) - REGISTRATION_PERIOD_MAX_MS;
    bool is_dated = group->state == MEMBER_DOWN && group->last_seen_ms > 0;
    return is_dated && group->last_seen_ms < recent_ms ? recent_ms - group->last_seen_ms : 0;
}

struct startup *startup_new(struct namesrv *ns, bool has_saved_list)
{
    struct startup *startup = must_alloc(sizeof *startup);
    *startup = (struct startup){ns, .settled_ms = ns->started_ms + SETTLE_MS,
                                .has_saved_list = has_saved_list};
    struct arena arena = ARENA_EMPTY;
    struct cluster_members saved = known_members_list(ns->members, &arena);
    for (size_t i = 0; i < saved.list.count; i++) {
        const struct cluster_member *member = &saved.list.items[i];
        if (member->kind != MEMBER_BROKER) continue;
        if (member->state == MEMBER_UNKNOWN) await_group(startup, member->name, member->address);
        route_table_await(ns->routes, member->cluster, member->name, time_down_ms(ns, member));
    }
    arena_done(&arena);
    timer_init(&startup->check, on_check, startup);
    timer_start(ns->tasks, &startup->check, SETTLE_MS);
    return startup;
}

void startup_free(struct startup *startup)
{
    timer_stop(startup->ns->tasks, &startup->check);
    map_done_with(&startup->awaited, awaited_free);
    free(startup);
}
