#include "net/loop.h"
#include "codec/remoting/request_facts.h"
#include "proxy/proxy.h"

#include "auth/guard.h"
#include "base/log.h"
#include "base/wrong_port.h"
#include "cluster_client/name_servers.h"
#include "codec/body/body_queue.h"
#include "codec/body/body_route.h"
#include "codec/remoting/requests.h"
#include "proxy/access/inner.h"
#include "proxy/access/user_limits.h"
#include "proxy/detour.h"
#include "proxy/merge_replies.h"
#include "proxy/routing/access_address.h"
#include "proxy/routing/client_routes.h"
#include "proxy/routing/zone.h"
#include "refusals/refusals.h"
#include "rpc/relay.h"
#include "rpc/reply_parts.h"
#include "rpc/unknown_request.h"
#include "rpc/watch.h"

#include <stdio.h>
#include <stdlib.h>

enum { REFRESH_MS = 30000, ASK_MS = 3000 };
/* The relay cannot tell a frozen master from an idle one, so masters with replicas are polled. */
enum { REPLICATED_REFRESH_MS = 300 };

struct broker_place {
    char *name;
    char *address;                     /* of its master, or of a follower that forwards to it */
    struct detour detour;
    bool is_used;                      /* A client has asked for it, so its master is probed. */
    bool is_listed;                    /* The name servers still show its master. */
    bool checks_alike;                 /* It has always been the first broker of this process, with our settings. */
};

struct proxy_remoting {
    struct proxy_remoting_options options;
    struct rpc_relay *relay;
    struct guard *guard;               /* the proxy's; NULL: nothing is checked */
    struct name_servers name_servers;
    struct client_routes routes;
    struct broker_place brokers[RELAY_SERVERS_MAX - 1];   /* server 1 and on */
    size_t broker_count;
    struct timer refresh;
    struct timer disconnect;
    bool is_cut_off;
    bool is_asking;
    bool is_refresh_near;              /* the timer was set to the short interval */
    bool has_replicas;                 /* a group with several brokers was seen */
};

/* --- brokers that are known --- */

static size_t find_broker(const struct proxy_remoting *m, struct slice name)
{
    for (size_t i = 0; i < m->broker_count; i++)
        if (slice_eq(slice_text(m->brokers[i].name), name)) return i + 1;
    return 0;
}

static bool same_text(const char *a, const char *b) { return slice_eq(slice_text(a), slice_text(b)); }

/* Returns whether the broker at the address decides each request as our guard would. Of several
 * brokers in this process, that is known only of the one whose accounts the guard has copied. */
static bool checks_alike(const struct proxy_remoting *m, struct slice address)
{
    const struct proxy_remoting_options *o = &m->options;
    if (!m->guard || !o->local_security || !o->local) return false;
    const struct local_port *port = o->local(o->local_ctx, address), *source = o->proxy->options.local_broker;
    if (!port || (source && port != source)) return false;
    const struct config_security *own = &o->proxy->options.config->security, *its = o->local_security;
    return own->authentication == its->authentication && own->authorization == its->authorization &&
           own->by_certificate == its->by_certificate && own->report_only == its->report_only &&
           same_text(own->authentication_whitelist, its->authentication_whitelist) &&
           same_text(own->authorization_whitelist, its->authorization_whitelist);
}

static struct rpc_peer *open_probe(void *ctx, struct slice address);
static bool is_local(void *ctx, struct slice address);

/* Returns whether the group lacks its master only because that cannot register. */
static bool learn(struct proxy_remoting *m, const struct route_broker *b)
{
    struct slice address = {NULL, 0};
    for (size_t i = 0; i < b->addresses.count; i++)
        if (b->addresses.items[i].id == 0) address = b->addresses.items[i].text;
    if (b->addresses.count > 1 && !m->has_replicas) {
        m->has_replicas = true;
        timer_start(rpc_tasks(m->options.loop), &m->refresh, REPLICATED_REFRESH_MS);
    }
    size_t known = find_broker(m, b->name);
    int64_t now_ms = tasks_mono_ms(rpc_tasks(m->options.loop));
    if (!address.p || !b->name.n) return known && detour_reaches_leader(&m->brokers[known - 1].detour, now_ms);
    if (!known && m->broker_count == sizeof m->brokers / sizeof *m->brokers) {
        log_warn("proxy.too_many_brokers name=\"%.*s\" most=%zu", SLICE_ARG(b->name), m->broker_count);
        return false;
    }
    struct broker_place *place = &m->brokers[known ? known - 1 : m->broker_count++];
    if (place->is_used) address = detour_choose(&place->detour, b, address, now_ms);
    if (!known) *place = (struct broker_place){must_dup(b->name), .detour = {open_probe, is_local, m}};
    else if (!slice_eq(slice_text(place->address), address))
        rpc_relay_server_moved(m->relay, known);
    place->checks_alike = (!known || place->checks_alike) && checks_alike(m, address);
    place->is_listed = true;
    free(place->address);
    place->address = must_dup(address);
    return false;
}

/* A client can know a broker that has registered since the last refresh, as after a restart. */
static void refresh_soon(struct proxy_remoting *m)
{
    if (m->is_refresh_near) return;
    m->is_refresh_near = true;
    timer_start(rpc_tasks(m->options.loop), &m->refresh, REPLICATED_REFRESH_MS);
}

static void on_cluster_info(void *ctx, err_t e, const struct cluster_view *view)
{
    struct proxy_remoting *m = ctx;
    m->is_asking = false;
    for (size_t i = 0; view && i < m->broker_count; i++) m->brokers[i].is_listed = false;
    for (size_t i = 0; view && i < view->route.brokers.count; i++) learn(m, &view->route.brokers.items[i]);
    if (!m->broker_count) refresh_soon(m);
    if (e) log_debug("proxy.no_cluster_info why=\"%s\"", err_text(e));
    err_free(e);
}

static void refresh(void *ctx)
{
    struct proxy_remoting *m = ctx;
    timer_start(rpc_tasks(m->options.loop), &m->refresh,
                m->has_replicas ? REPLICATED_REFRESH_MS : REFRESH_MS);
    m->is_refresh_near = m->has_replicas;
    if (m->is_asking) return;
    m->is_asking = true;
    name_servers_list_brokers(&m->name_servers, ASK_MS, on_cluster_info, m);
}

/* --- where a request goes --- */

static bool is_short(int32_t code) { return code == REQUEST_SEND_MESSAGE_V2 || code == REQUEST_SEND_BATCH_MESSAGE; }

static void refuse(struct relay_choice *out, int32_t code, const char *fmt, struct slice name)
{
    out->count = 0;
    out->code = code;
    snprintf(out->remark, sizeof out->remark, fmt, name.n < 64 ? (int)name.n : 64, (const char *)name.p);
}

static void choose_broker(struct proxy_remoting *m, struct slice name, struct relay_choice *out)
{
    size_t server = name.n ? find_broker(m, name) : m->broker_count == 1;   /* without a name: the only one */
    if (server) {
        m->brokers[server - 1].is_used = true;
        out->servers[0] = (uint16_t)server;
        out->count = 1;
    } else if (name.n) {
        refresh_soon(m);
        refuse(out, RESPONSE_SYSTEM_ERROR, "broker \"%.*s\" is unknown to this proxy", name);
    } else {
        refuse(out, RESPONSE_SYSTEM_ERROR,
               "the request has no broker name (bname), which the proxy needs to route it%.*s",
               SLICE(""));
    }
}

/* Locks name their broker in the queues alone. */
static void choose_by_queues(struct proxy_remoting *m, struct slice body, struct relay_choice *out)
{
    struct arena arena = ARENA_EMPTY;
    struct lock_request r = {.queues = {NULL, 0}};
    err_t e = lock_request_decode(body, &arena, &r);
    choose_broker(m, !e && r.queues.count ? r.queues.items[0].broker : (struct slice){NULL, 0}, out);
    err_free(e);
    arena_done(&arena);
}

/* The first one answers a new client, so a group that is down or retired comes last. */
static void choose_all(const struct proxy_remoting *m, struct relay_choice *out)
{
    for (int listed = 1; listed >= 0; listed--)
        for (size_t i = 0; i < m->broker_count; i++)
            if (m->brokers[i].is_listed == listed) out->servers[out->count++] = (uint16_t)(i + 1);
    if (!out->count)
        refuse(out, RESPONSE_SYSTEM_ERROR,
               "the proxy has not discovered any broker yet; retry later%.*s", SLICE(""));
}

/* A group that is no longer listed may be retired, and would fail every such query. */
static void choose_each_listed(const struct proxy_remoting *m, struct relay_choice *out)
{
    choose_all(m, out);
    while (out->count > 1 && !m->brokers[out->servers[out->count - 1] - 1].is_listed) out->count--;
    out->merges = out->count > 1;
}

static void refuse_admin_request(const struct frame *f, struct relay_choice *out)
{
    char number[16], source[ADDR_TEXT_MAX];
    const char *name = request_name(f->code, number);
    log_often("proxy.not_relayed request=%s remote=%s text=\"this client needs the ports of the name servers and brokers\"",
              name, addr_format(&out->origin->source, source));
    out->code = RESPONSE_REQUEST_CODE_NOT_SUPPORTED;
    snprintf(out->remark, sizeof out->remark, NOT_RELAYED "%s (request code %d); send it directly to a broker or name server",
             name, f->code);
}

/* Of this proxy itself: there is no other port for it. */
static void configure(const struct proxy_remoting *m, const struct frame *f, struct slice body, struct relay_choice *out)
{
    if (f->code == REQUEST_GET_BROKER_CONFIG) {
        proxy_configuration(m->options.proxy, &out->body);
        return;
    }
    err_t e = proxy_configure(m->options.proxy, body);
    out->code = e ? err_response(e) : RESPONSE_SUCCESS;
    if (e) snprintf(out->remark, sizeof out->remark, "%s", err_text(e));
    err_free(e);
}

static bool is_about_proxy(const struct proxy_remoting *m, int32_t code)
{
    return m->options.proxy && (code == REQUEST_UPDATE_BROKER_CONFIG || code == REQUEST_GET_BROKER_CONFIG);
}

/* A heartbeat names all groups of its client, except for a V2 heartbeat without subscriptions. */
static enum relay_session session_of(int32_t code, struct slice body)
{
    struct slice partial = SLICE("\"withoutSub\":true");
    if (code == REQUEST_UNREGISTER_CLIENT) return RELAY_SESSION_APPEND;
    bool is_full = body.n && !memmem(body.p, body.n, partial.p, partial.n);
    return is_full ? RELAY_SESSION_REPLACE : RELAY_SESSION_NONE;
}

static void choose_servers(struct proxy_remoting *m, const struct frame *f, struct slice body, struct relay_choice *out)
{
    struct slice name = frame_get(f, is_short(f->code) ? SLICE("n") : SLICE("bname"));
    enum request_proxy way = request_facts(f->code)->proxy;
    /* Replies in parts cannot be merged. */
    bool may_merge = way == PROXY_ASK_EACH && !(f->flag & FRAME_FLAG_ACCEPTS_PARTS);
    if (way == PROXY_DIRECT) {
        refuse_admin_request(f, out);
    } else if (may_merge && !name.n) {
        choose_each_listed(m, out);
    } else if (way == PROXY_TO_ALL) {
        choose_all(m, out);
        out->session = session_of(f->code, body);
    } else if (way == PROXY_TO_ANY && !name.n) {
        choose_all(m, out);
        out->only_one = true;
    } else if (way == PROXY_TO_QUEUE && !name.n) {
        choose_by_queues(m, body, out);
    } else {
        choose_broker(m, name, out);
    }
}

/* --- who may ask --- */

/* A request of the session is sent again after a move, perhaps to a broker that checks nothing. */
static bool is_checked_by_broker(const struct proxy_remoting *m, const struct relay_choice *choice)
{
    if (choice->count != 1 || choice->session) return false;
    return m->brokers[choice->servers[0] - 1].checks_alike;
}

/* Returns false if the choice has become a refusal. */
static bool admit(const struct proxy_remoting *m, const struct frame *f, struct slice body, struct relay_choice *out)
{
    if (!m->guard || is_checked_by_broker(m, out)) return true;
    err_t e = guard_admit_frame(m->guard, f, body, out->origin, &out->principal);
    if (!e) out->closes = !user_limits_admit_connection(m->options.proxy, out->origin->connection_id, &out->principal);
    if (!e) return !out->closes;
    *out = (struct relay_choice){.code = err_response(e), .body = BUF_EMPTY, .origin = out->origin, .principal = out->principal};
    snprintf(out->remark, sizeof out->remark, "%s", err_text(e));
    err_free(e);
    return false;
}

/* The relay writes this reply. A broker records its own. */
static void note_refusal(const struct proxy_remoting *m, const struct frame *f, struct slice body, const struct relay_choice *choice)
{
    struct frame whole = *f;
    whole.body = body;
    refusals_note_reply(m->guard, &(struct call_refusal){
        .tasks = rpc_tasks(m->options.loop), .request_code = f->code, .frame = &whole, .origin = choice->origin,
        .principal = &choice->principal, .is_from_tool = f->flag & FRAME_FLAG_ACCEPTS_PARTS,
        .code = choice->code, .reason = slice_text(choice->remark),
    });
}

static void find_route(struct proxy_remoting *m, const struct frame *f, struct relay_choice *out)
{
    char access[ACCESS_ADDRESS_MAX];
    const struct config_edge *keys = m->options.keys;
    bool is_chosen = keys && access_address_choose(slice_text(keys->remoting_host), out->local, &out->origin->source, access);
    client_routes_find(&m->routes, f, is_chosen ? access : m->options.access, out);
}

static void choose(void *ctx, const struct frame *f, struct slice body, struct relay_choice *out)
{
    struct proxy_remoting *m = ctx;
    if (rarely(m->is_cut_off)) {
        refuse(out, RESPONSE_SERVICE_NOT_AVAILABLE, "%.*s" PROXY_CUT_OFF_TEXT, SLICE(""));
        note_refusal(m, f, body, out);
        timer_start(rpc_tasks(m->options.loop), &m->disconnect, 0);
        return;
    }
    bool is_own = is_about_proxy(m, f->code);
    bool is_route = f->code == REQUEST_GET_ROUTEINFO_BY_TOPIC;
    if (!is_own && !is_route) choose_servers(m, f, body, out);
    bool is_admitted = admit(m, f, body, out);
    if (is_admitted && is_own) configure(m, f, body, out);
    if (is_admitted && is_route) find_route(m, f, out);
    if (rarely(out->code)) note_refusal(m, f, body, out);
    if (!is_admitted) return;
    if (m->guard && !out->count) guard_note_outcome(m->guard, &out->principal, out->code);
}

static void introduce(void *ctx, const struct origin *client, int32_t opaque, struct buf *out)
{
    const struct proxy_remoting *m = ctx;
    inner_write_origin(m->options.proxy->access.signer, client, opaque, out);
}

/* Apache RocketMQ does not know the request, and goes on seeing the proxy's address. After a
 * refusal a server would take the client for the proxy, and for the user of its certificate. */
static bool on_introduced(void *ctx, const struct frame *reply)
{
    const struct proxy_remoting *m = ctx;
    const struct proxy *proxy = m->options.proxy;
    if (reply->code == RESPONSE_SUCCESS || reply_is_unknown_request(reply)) return true;
    inner_log_refusal("a broker or name server", reply);
    bool has_certificate = m->options.tls && slice_text(proxy->options.config->netty.client_certificate_path).n;
    return !proxy->access.is_enforced && !has_certificate;
}

static bool is_revoked(void *ctx, const struct principal *principal)
{
    const struct proxy_remoting *m = ctx;
    return guard_is_revoked(m->guard, principal);
}

static void on_closed(void *ctx, uint64_t connection_id)
{
    const struct proxy_remoting *m = ctx;
    guard_note_closed(m->guard, connection_id);
    user_limits_note_closed(m->options.proxy, connection_id);
}

static void guard_relay(struct proxy_remoting *m, struct rpc_relay_options *relay)
{
    const struct proxy_access *access = &m->options.proxy->access;
    m->guard = access->guard;
    if (m->guard) relay->closed = on_closed;
    if (access->is_enforced) relay->is_revoked = is_revoked;
    if (!access->signer) return;
    relay->introduce = introduce;
    relay->introduced = on_introduced;
}

static struct local_port *place(void *ctx, size_t server, struct slice *out_address)
{
    struct proxy_remoting *m = ctx;
    *out_address = slice_text(m->brokers[server - 1].address);
    return m->options.local ? m->options.local(m->options.local_ctx, *out_address) : NULL;
}

/* --- routes: clients are told this port instead of the brokers' --- */

static void change_route(void *ctx, struct topic_route *route, const char *access)
{
    struct proxy_remoting *m = ctx;
    for (size_t i = 0; i < route->brokers.count; i++) {
        struct route_broker *b = &route->brokers.items[i];
        if (learn(m, b) && b->addresses.count) b->addresses.items[0].id = 0;
        for (size_t k = 0; k < b->addresses.count; k++)
            loop_resolve_ahead(m->options.loop, b->addresses.items[k].text);
        for (size_t k = 0; k < b->addresses.count; k++) b->addresses.items[k].text = slice_text(access);
    }
    if (m->options.proxy) route_keep_zone(route, m->options.proxy->options.zone);
}

/* --- life --- */

static struct rpc_peer *peer_to(void *ctx, struct slice address, const struct rpc_options *given)
{
    struct proxy_remoting *m = ctx;
    struct local_port *here = m->options.local ? m->options.local(m->options.local_ctx, address) : NULL;
    if (here) return rpc_peer_new_local(m->options.loop, here, NULL, NULL);
    struct rpc_options options = *given;
    if (m->options.proxy) inner_prepare_peer(m->options.proxy, address, &options);
    return rpc_peer_new(m->options.loop, address, NULL, &options);
}

static struct rpc_peer *open_probe(void *ctx, struct slice address)
{
    struct proxy_remoting *m = ctx;
    struct rpc_options options = rpc_options_default();
    options.tls = m->options.tls;
    return peer_to(m, address, &options);
}

static bool is_local(void *ctx, struct slice address)
{
    const struct proxy_remoting *m = ctx;
    return m->options.local && m->options.local(m->options.local_ctx, address);
}

/* A client stays with its name server for as long as the connection lasts. */
static void disconnect_clients(void *ctx)
{
    const struct proxy_remoting *m = ctx;
    rpc_relay_disconnect_all(m->relay, PROXY_CUT_OFF_TEXT);
}

void proxy_remoting_admit(struct proxy_remoting *m, enum proxy_admission admission)
{
    m->is_cut_off = admission != PROXY_SERVES;
    if (admission == PROXY_REFUSES) disconnect_clients(m);
}

err_t proxy_remoting_new(const struct proxy_remoting_options *options, struct proxy_remoting **out)
{
    struct proxy_remoting *m = must_zero(sizeof *m);
    m->options = *options;
    m->options.access = must_strdup(options->access);
    m->name_servers = (struct name_servers){{options->loop, options->tls, .open = peer_to, .ctx = m}, inner_name_server_error};
    name_servers_set(&m->name_servers, slice_text(options->namesrv_addr));
    timer_init(&m->refresh, refresh, m);
    timer_init(&m->disconnect, disconnect_clients, m);
    if (!m->name_servers.count) {
        proxy_remoting_free(m);
        return err_new(ERR_CONFIG, "namesrvAddr contains no name server address");
    }
    struct rpc_relay_options relay = {
        .choose = choose, .place = place, .merge = merge_reply, .ctx = m, .idle_close_ms = options->idle_close_ms,
    };
    relay.tls = options->tls;
    if (options->proxy) guard_relay(m, &relay);
    m->relay = rpc_relay_new(options->loop, &relay);
    m->routes = (struct client_routes){&m->name_servers, m->relay, m->guard, change_route, m};
    timer_start(rpc_tasks(options->loop), &m->refresh, 0);
    *out = m;
    return NULL;
}

void proxy_remoting_take(struct proxy_remoting *m, struct stream *s, const struct addr *remote) { rpc_relay_take(m->relay, s, remote); }

void proxy_remoting_quiesce(struct proxy_remoting *m) { rpc_relay_quiesce(m->relay); }
bool proxy_remoting_settle(struct proxy_remoting *m) { return rpc_relay_settle(m->relay); }

void proxy_remoting_free(struct proxy_remoting *m)
{
    if (!m) return;
    name_servers_done(&m->name_servers);
    rpc_relay_free(m->relay);
    timer_stop(rpc_tasks(m->options.loop), &m->disconnect);
    timer_stop(rpc_tasks(m->options.loop), &m->refresh); /* The end of a lookup can start it. */
    for (size_t i = 0; i < m->broker_count; i++) {
        detour_done(&m->brokers[i].detour);
        free(m->brokers[i].name);
        free(m->brokers[i].address);
    }
    free((char *)m->options.access);
    free(m);
}
