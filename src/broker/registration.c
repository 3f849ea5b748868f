#include "broker/registration.h"

#include "broker/advertised.h"
#include "broker/cluster_client.h"
#include "broker/definitions/definitions.h"
#include "broker/definitions/home.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/lookup.h"
#include "broker/name_server_watch.h"
#include "broker/registration_body.h"
#include "broker/registration_frame.h"
#include "broker/replica.h"
#include "broker/stale_routes.h"
#include "codec/body/body_lists.h"
#include "codec/body/body_register.h"
#include "cluster/signing.h"

#include "base/log.h"
#include "base/version.h"

#include <stdio.h>
#include <stdlib.h>

enum { PERIOD_MIN_MS = 10000, PERIOD_MAX_MS = 60000, UNREGISTER_TIMEOUT_MS = 1000, CHANGE_TIMEOUT_MS = 3000 };
enum { FIRST_PERIOD_MS = 1000 };
enum { PRUNE_TOPICS_PER_MS = 20, PRUNE_DELAY_MAX_MS = 500 };

struct name_server {
    struct list_node node;
    char *address;
    struct rpc_peer *peer;
    struct watched_name_server watched;
    struct stale_routes *stale;     /* NULL until a topic is deleted */
    bool named;                     /* in namesrvAddr as it is now */
    bool registered;                /* as of the last answer, for the log */
    bool complained;
    struct data_version version;    /* The last one that was sent to it. */
    uint64_t conn_id;               /* That carried all topics last; 0 after a failure. */
    /* A registration in parts: each is sent when the one before it is confirmed. */
    struct registration *owner;
    struct list awaiting_parts;     /* struct told; empty if none is in progress */
    struct registration_cursor cursor;
    bool overwrites;                /* The parts must replace the topics that it has. */
    bool sent_last_part;
    int64_t parts_sent;
    int32_t part;                   /* The number of the last one in the present list. */
    bool repeats;                   /* Another list follows: this one may name a deleted topic. */
    bool needs_one_frame;           /* It removes no routes after a list in parts. */
    bool is_pruned;                 /* It has had such a frame since the last deletion or failure. */
    struct registration_frame *frame; /* NULL unless one is being encoded. */
};

/* Everybody is told the same; ends when the last one has answered. */
struct round {
    struct registration *registration;
    size_t waiting;
    void (*done)(void *ctx);        /* NULL: nobody waits */
    void *ctx;
};

/* One name server's part of a round. */
struct told {
    struct list_node node;
    struct round *round;
    struct name_server *server;
    bool has_all_topics;
};

struct registration {
    struct broker *broker;          /* NULL: of a follower, which registers no topics */
    struct broker_options options;
    const struct config *cfg;
    struct tasks *tasks;
    struct signer *signer;          /* NULL without credentials */
    int64_t id;
    struct addr follower_address;
    struct list servers;
    struct name_server_watch watch;
    struct timer regular;
    struct timer soon;              /* changes of one turn go out together */
    struct timer prune;             /* the full round that follows deletions */
    struct map changed;             /* names of topics -> themselves */
    bool all;                       /* the next round tells everything */
    bool deleted;                   /* a topic was deleted since the last full round */
    bool ended;
    bool is_withdrawn;
    bool is_held;                   /* until registration_release() */
    struct lookup *lookup;          /* NULL without fetchNameSrvAddrByDnsLookup */
    bool looked_up;                 /* the lookup has had its first result */
    bool lookup_failed;             /* ... and its latest was an error */
    bool first_round_over;
    char master_address[BROKER_ADDRESS_MAX]; /* empty: none was reported */
    char master_ha_address[BROKER_ADDRESS_MAX];
};

/* --- what is told --- */

static void own_addresses(const struct registration *r, char address[static BROKER_ADDRESS_MAX],
                          char ha[static BROKER_ADDRESS_MAX])
{
    if (r->broker) broker_addresses(r->broker, address, ha);
    else broker_format_addresses(&r->options, r->follower_address, address, ha);
}

/* --- rounds --- */

static void end_part(struct round *round)
{
    if (--round->waiting) return;
    if (round->done) round->done(round->ctx);
    free(round);
}

static void set_ordered(struct broker *b, struct slice topic)
{
    const struct topic *t = topics_find(b->topics, topic);
    if (!t || t->config.order) return;
    struct topic_config wanted = t->config;
    bool changed;
    wanted.order = true;
    wanted.attributes.count = 0;   /* edits: none */
    err_drop(topics_set(b->topics, &wanted, &changed), "the order flag is a hint");
}

/* The name server answers with the order configuration of all topics. */
static void take_order_table(struct broker *b, struct slice body)
{
    struct arena arena = ARENA_EMPTY;
    struct kv_table table;
    err_t e = body.n ? bean_decode(&kv_table_bean, body, &arena, "order table", &table) : NULL;
    for (size_t i = 0; body.n && !e && i < table.pairs.count; i++) set_ordered(b, table.pairs.items[i].key);
    err_drop(e, "the order flag is a hint");
    arena_done(&arena);
}

static void log_outcome(struct name_server *s, err_t e)
{
    if (!e && !s->registered) log_info("namesrv.registered address=%s", s->address);
    if (e && !s->complained) log_warn("namesrv.register_failed address=%s why=\"%s\"", s->address, err_text(e));
    s->registered = !e;
    s->complained = e;
    if (e) s->conn_id = 0;
    if (e) s->is_pruned = false;
}

static void take_reply(struct name_server *s, const struct frame *reply)
{
    struct registration *r = s->owner;
    struct register_broker_reply_header h;
    err_t e = header_decode(&register_broker_reply_kind, reply, &h);
    if (!e) s->needs_one_frame = !h.joins_parts;
    if (!e && h.master_addr.n && h.ha_server_addr.n) {
        snprintf(r->master_address, sizeof r->master_address, "%.*s", SLICE_ARG(h.master_addr));
        snprintf(r->master_ha_address, sizeof r->master_ha_address, "%.*s",
                 SLICE_ARG(h.ha_server_addr));
    }
    err_drop(e, "the last known master is kept");
}

/* Takes e. */
static err_t reply_error(err_t e, const struct rpc_reply *reply)
{
    if (e || reply->frame->code == RESPONSE_SUCCESS) return e;
    return err_new(ERR_REFUSED, "code %d: %.*s", reply->frame->code, SLICE_ARG(reply->frame->remark));
}

static void on_registered(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct told *told = ctx;
    e = reply_error(e, reply);
    struct broker *b = told->round->registration->broker;
    if (!e && b) take_order_table(b, reply->frame->body);
    if (!e) take_reply(told->server, reply->frame);
    if (!e && told->has_all_topics) told->server->conn_id = rpc_peer_conn_id(told->server->peer);
    name_server_watch_note(&told->server->watched, reply);
    log_outcome(told->server, e);
    err_free(e);
    end_part(told->round);
    free(told);
}

static struct round *round_new(struct registration *r, void (*done)(void *ctx), void *ctx)
{
    struct round *round = must_zero(sizeof *round);
    round->registration = r;
    round->waiting = 1;   /* ours, until everybody has been told */
    round->done = done;
    round->ctx = ctx;
    return round;
}

static struct told *join_round(struct name_server *s, struct round *round, bool has_all_topics)
{
    struct told *told = must_zero(sizeof *told);
    told->round = round;
    told->server = s;
    told->has_all_topics = has_all_topics;
    round->waiting++;
    return told;
}

static void send_registration(struct name_server *s, struct slice body, bool is_partial, int32_t part,
                              int64_t timeout_ms, rpc_done *done, void *ctx)
{
    const struct registration *r = s->owner;
    char address[320], ha[320];
    own_addresses(r, address, ha);
    struct register_broker_header h = {
        .broker_addr = slice_text(address),
        .broker_id = r->id,
        .broker_name = slice_text(r->cfg->broker.name),
        .cluster_name = slice_text(r->cfg->broker.cluster),
        .ha_server_addr = slice_text(ha),
        .body_crc32 = (int32_t)register_crc(body),
        .compressed = r->cfg->broker.compressed_register,
        .version = SLICE(SKYLARK_VERSION),
        .known_masters = r->watch.known_masters,
        .is_partial = is_partial,
        .part = part,
    };
    if (part) header_set(&h, register_broker, part);
    header_set(&h, register_broker, known_masters);
    header_set(&h, register_broker, is_partial);
    /* No tool removes the route of a topic whose deletion reaches this group late. */
    h.deletes_missing = r->broker && definitions_are_managed(r->broker);
    if (h.deletes_missing) header_set(&h, register_broker, deletes_missing);
    header_set(&h, register_broker, body_crc32);
    header_set(&h, register_broker, compressed);
    header_set(&h, register_broker, enable_acting_master);
    struct rpc_request request = {
        .code = REQUEST_REGISTER_BROKER, .kind = &register_broker_kind, .header = &h, .body = body, .timeout_ms = timeout_ms,
        .done = done, .ctx = ctx,
    };
    rpc_peer_request(s->peer, &request);
}

/* The frame must not overtake parts that are still to be sent. Their end starts another one. */
static void send_frame(void *ctx, struct slice body)
{
    struct name_server *s = ctx;
    struct registration *r = s->owner;
    s->frame = NULL;
    if (r->ended || !list_empty(&s->awaiting_parts)) return;
    s->is_pruned = true;
    if (!body.n) return;
    struct round *round = round_new(r, NULL, NULL);
    s->version = registration_version(r->broker);
    send_registration(s, body, false, 0, r->cfg->broker.register_timeout_ms, on_registered, join_round(s, round, false));
    end_part(round);
}

static void follow_parts_with_frame(struct name_server *s)
{
    if (s->needs_one_frame && !s->is_pruned && !s->frame && !s->owner->ended)
        s->frame = registration_frame_start(s->owner->broker, send_frame, s);
}

static void send_part(struct name_server *s);
static void register_again(struct watched_name_server *watched);

static void on_part_registered(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct name_server *s = ctx;
    e = reply_error(e, reply);
    if (!e && !s->sent_last_part && !s->owner->ended) {
        send_part(s);
        return;
    }
    struct list over;
    list_move(&s->awaiting_parts, &over);
    /* If a list without changes fails, the name server has missed nothing. */
    uint64_t current_conn_id = s->overwrites ? 0 : s->conn_id;
    s->overwrites = false;
    s->part = 0;
    LIST_EACH(&over, node)
        on_registered(LIST_OWNER(node, struct told, node),
                      e ? err_new(err_code(e), "%s", err_text(e)) : NULL, reply);
    if (e) s->conn_id = current_conn_id;
    if (!e && s->repeats && !s->owner->ended) register_again(&s->watched);
    else if (!e) follow_parts_with_frame(s);
    err_free(e);
}

/* A name server replaces the topics that it has only if the version differs from the last one. So
 * parts that must do so each get their own, and an empty last part restores the true version. */
static void send_part(struct name_server *s)
{
    struct registration *r = s->owner;
    struct map names = MAP_EMPTY;
    struct buf body = BUF_EMPTY;
    struct data_version version = s->version;
    registration_next_part(r->broker, &s->cursor, &names);
    s->sent_last_part = !names.count;
    if (s->overwrites && names.count) version.timestamp ^= ++s->parts_sent;
    registration_encode_part(r->broker, &names, version, &body);
    map_done(&names);
    send_registration(s, buf_slice(&body), !s->sent_last_part, ++s->part, r->cfg->broker.register_timeout_ms,
                      on_part_registered, s);
    buf_done(&body);
}

/* If nothing has changed, the name server keeps its entries, and so a wiped write permission. */
static void register_in_parts(struct name_server *s, struct round *round)
{
    struct data_version version = registration_version(s->owner->broker);
    bool is_idle = list_empty(&s->awaiting_parts);
    bool is_outdated = !data_version_eq(&version, &s->version) ||
                       (is_idle && (!s->conn_id || s->conn_id != rpc_peer_conn_id(s->peer)));
    list_add(&s->awaiting_parts, &join_round(s, round, true)->node);
    s->repeats = !is_idle && !is_outdated;
    if (s->repeats) return;
    s->part = 0;
    s->version = version;
    s->overwrites = is_outdated;
    s->cursor = (struct registration_cursor){0};
    s->sent_last_part = false;
    if (is_idle) send_part(s);
}

static void encode_follower(const struct registration *r, struct buf *out)
{
    struct register_body none = {.table.version = &(struct data_version){0}};
    register_body_encode(&none, r->cfg->broker.compressed_register, out);
}

/* One frame must not overtake parts that are still to be sent. */
static bool prefers_parts(const struct name_server *s)
{
    return !list_empty(&s->awaiting_parts) || registration_is_large(s->owner->broker);
}

/* Registers all topics with one name server, such as one that was lost and answers again. */
static void register_again(struct watched_name_server *watched)
{
    struct name_server *s = LIST_OWNER(watched, struct name_server, watched);
    struct registration *r = s->owner;
    if (r->is_held) return;
    struct round *round = round_new(r, NULL, NULL);
    struct buf body = BUF_EMPTY;
    if (!r->broker) {
        encode_follower(r, &body);
    } else if (!prefers_parts(s) && registration_fits(r->broker, NULL)) {
        registration_encode(r->broker, NULL, &body);
        s->version = registration_version(r->broker);
    }
    if (body.n)
        send_registration(s, buf_slice(&body), false, 0, r->cfg->broker.register_timeout_ms,
                          on_registered, join_round(s, round, true));
    else register_in_parts(s, round);
    buf_done(&body);
    end_part(round);
}

/* Returns false if the topics of this round need several frames. */
static bool encode_round(struct registration *r, struct buf *out)
{
    struct broker *b = r->broker;
    if (!b) {
        encode_follower(r, out);
        return true;
    }
    bool is_never_partial = r->cfg->broker.register_all_topics;
    bool wants_all = r->all || (is_never_partial && !registration_is_large(b));
    if (wants_all) r->deleted = false;
    if (wants_all && registration_fits(b, NULL)) registration_encode(b, NULL, out);
    else if (r->all || !registration_fits(b, &r->changed)) return false;
    /* A name server that has only the first parts could take these topics for the whole list. */
    else if (is_never_partial || registration_is_large(b)) registration_encode_part(b, &r->changed, registration_version(b), out);
    else registration_encode(b, &r->changed, out);
    return true;
}

static bool all_prefer_parts(const struct registration *r)
{
    LIST_EACH(&r->servers, node)
        if (!prefers_parts(LIST_OWNER(node, struct name_server, node))) return false;
    return true;
}

static void register_everywhere(struct registration *r, int64_t timeout_ms, void (*done)(void *ctx), void *ctx)
{
    if (r->is_held) {
        if (done) done(ctx);
        return;
    }
    struct buf body = BUF_EMPTY;
    bool is_partial = !r->all;
    bool fits = (is_partial || !all_prefer_parts(r)) && encode_round(r, &body);
    if (r->all) r->deleted = false;
    /* Parts in progress may have passed a changed topic, so changes still get their own round. */
    if (is_partial || !registration_is_large(r->broker)) map_done(&r->changed);
    r->all = false;
    struct round *round = round_new(r, done, ctx);
    LIST_EACH(&r->servers, node) {
        struct name_server *s = LIST_OWNER(node, struct name_server, node);
        if (!fits || (!is_partial && prefers_parts(s))) {
            register_in_parts(s, round);
            continue;
        }
        /* The caller also waits for earlier changes, which such parts are still bringing. */
        if (done && s->overwrites && !s->complained) list_add(&s->awaiting_parts, &join_round(s, round, true)->node);
        if (r->broker) s->version = registration_version(r->broker);
        send_registration(s, buf_slice(&body), is_partial, 0, timeout_ms, on_registered, join_round(s, round, !is_partial));
    }
    buf_done(&body);
    end_part(round);
}

static void end_first_round(void *ctx)
{
    struct registration *r = ctx;
    const struct broker_options *o = &r->options;
    if (r->first_round_over || r->is_held) return;
    r->first_round_over = true;
    if (o->first_registration_done) o->first_registration_done(o->events_ctx);
}

static void register_all_topics(struct registration *r)
{
    bool knows_servers = !r->lookup || r->looked_up;
    r->all = true;
    register_everywhere(r, r->cfg->broker.register_timeout_ms,
                        knows_servers ? end_first_round : NULL, r);
}

static bool has_name_servers(const struct registration *r)
{
    const char *list = r->cfg->broker.namesrv_addr;
    return list && list[strspn(list, "; \t")];
}

static void regular(void *ctx)
{
    struct registration *r = ctx;
    int64_t period = r->cfg->broker.register_period_ms;
    if (period < PERIOD_MIN_MS) period = PERIOD_MIN_MS;
    if (period > PERIOD_MAX_MS) period = PERIOD_MAX_MS;
    timer_start(r->tasks, &r->regular, period);
    name_server_watch_report(&r->watch);
    if (r->lookup) lookup_start(r->lookup, r->cfg->broker.namesrv_addr);
    register_all_topics(r);
}

/* Only a full list removes a route. It follows a round of changes under the same version, so that
 * wiped write permissions stay wiped. */
static void prune(void *ctx)
{
    struct registration *r = ctx;
    register_everywhere(r, CHANGE_TIMEOUT_MS, NULL, NULL);
    if (r->deleted) register_all_topics(r);
}

/* The longer the full list of a managed or large group, the more deletions share one. */
static void soon(void *ctx)
{
    struct registration *r = ctx;
    if (!r->deleted || !(definitions_are_managed(r->broker) || registration_is_large(r->broker))) {
        prune(r);
        return;
    }
    int64_t delay_ms = (int64_t)topics_count(r->broker->topics) / PRUNE_TOPICS_PER_MS;
    if (delay_ms > PRUNE_DELAY_MAX_MS) delay_ms = PRUNE_DELAY_MAX_MS;
    register_everywhere(r, CHANGE_TIMEOUT_MS, NULL, NULL);
    if (r->deleted && !r->prune.armed && !r->ended) timer_start(r->tasks, &r->prune, delay_ms);
}

/* --- life --- */

static struct name_server *find_server(struct registration *r, struct slice address)
{
    LIST_EACH(&r->servers, node) {
        struct name_server *s = LIST_OWNER(node, struct name_server, node);
        if (slice_eq(slice_text(s->address), address)) return s;
    }
    return NULL;
}

static struct name_server *add_server(struct registration *r, struct slice address)
{
    struct name_server *s = must_zero(sizeof *s);
    s->address = must_dup(address);
    s->owner = r;
    list_init(&s->awaiting_parts);
    const struct broker_options *o = &r->options;
    struct rpc_options options = rpc_options_default();
    struct rpc_service service = name_server_watch_service(&s->watched);
    options.tls = o->client_tls;
    signing_attach(&options, r->signer);
    if (o->local_namesrv && slice_eq(address, slice_text(o->local_namesrv_at)))
        s->peer = rpc_peer_new_local(o->loop, o->local_namesrv, NULL, NULL);
    else s->peer = rpc_peer_new(o->loop, address, &service, &options);
    name_server_watch_add(&r->watch, &s->watched, s->address, s->peer);
    list_add(&r->servers, &s->node);
    return s;
}

/* What it was asked and has not answered ends here. */
static void drop_server(struct name_server *s)
{
    name_server_watch_remove(&s->watched);
    rpc_peer_free(s->peer);
    registration_frame_cancel(s->frame);
    stale_routes_free(s->stale);
    list_remove(&s->node);
    free(s->address);
    free(s);
}

/* Adds the servers of a list, and drops the others unless `keep_others` is set. Known servers keep
 * their connections. Returns whether one was added. */
static bool take_servers(struct registration *r, struct slice rest, bool keep_others)
{
    struct slice address;
    bool added = false;
    LIST_EACH(&r->servers, node) LIST_OWNER(node, struct name_server, node)->named = keep_others;
    while (rest.p && slice_split(&rest, ';', &address)) {
        address = slice_trim(address);
        if (!address.n) continue;
        struct name_server *s = find_server(r, address);
        added |= !s;
        if (!s) s = add_server(r, address);
        s->named = true;
    }
    struct buf kept = BUF_EMPTY;
    LIST_EACH(&r->servers, node) {
        struct name_server *s = LIST_OWNER(node, struct name_server, node);
        if (s->named) buf_printf(&kept, "%s;", s->address);
        else drop_server(s);
    }
    if (r->broker) name_servers_set(broker_name_servers(r->broker), buf_slice(&kept));
    buf_done(&kept);
    return added;
}

/* While DNS fails, the broker stays registered with the name servers that it knows. */
static void on_looked_up(void *ctx, err_t e, struct slice addresses)
{
    struct registration *r = ctx;
    bool is_first = !r->looked_up;
    if (e && !r->lookup_failed) log_warn("namesrv.lookup_failed why=\"%s\"", err_text(e));
    r->looked_up = true;
    r->lookup_failed = e;
    err_free(e);
    if (r->ended) return;
    if (take_servers(r, addresses, r->lookup_failed) || is_first) register_all_topics(r);
}

/* Name servers from namesrvAddr; none is fine. registration_configured() starts it. */
static struct registration *registration_new(const struct broker_options *o, int64_t id)
{
    struct registration *r = must_zero(sizeof *r);
    r->options = *o;
    r->cfg = o->config;
    r->tasks = rpc_tasks(o->loop);
    r->id = id;
    r->signer = signer_new(r->cfg);
    list_init(&r->servers);
    r->watch = (struct name_server_watch){r->tasks, r->cfg, register_again, .reports = !id};
    name_server_watch_init(&r->watch);
    timer_init(&r->regular, regular, r);
    timer_init(&r->soon, soon, r);
    timer_init(&r->prune, prune, r);
    if (r->cfg->broker.namesrv_dns_lookup) r->lookup = lookup_new(o, on_looked_up, r);
    return r;
}

/* `done` never runs after it. */
static void registration_free(struct registration *r)
{
    if (!r) return;
    r->first_round_over = true;   /* the rounds that end below are not reported */
    name_server_watch_stop(&r->watch);
    lookup_free(r->lookup);
    timer_stop(r->tasks, &r->regular);
    timer_stop(r->tasks, &r->soon);
    timer_stop(r->tasks, &r->prune);
    LIST_EACH(&r->servers, node) drop_server(LIST_OWNER(node, struct name_server, node));
    map_done(&r->changed);
    signer_free(r->signer);
    free(r);
}

void registration_configured(struct registration *r)
{
    if (r->ended) return;
    if (!r->cfg->broker.namesrv_dns_lookup) {
        lookup_free(r->lookup);
        r->lookup = NULL;
    } else if (!r->lookup) {
        r->lookup = lookup_new(&r->options, on_looked_up, r);
    }
    if (!r->lookup || !has_name_servers(r))
        take_servers(r, slice_text(r->cfg->broker.namesrv_addr), false);
    if (has_name_servers(r)) {
        regular(r);
        return;
    }
    if (r->lookup) lookup_cancel(r->lookup);
    timer_stop(r->tasks, &r->regular);
    end_first_round(r);
}

void registration_release(struct registration *r)
{
    r->is_held = false;
    registration_configured(r);
    /* A replica that leads right after its start has just registered as a follower. If that request
     * arrives later, it replaces the leader's entry. */
    if (r->regular.armed && r->options.role && !r->options.definitions->is_takeover)
        timer_start(r->tasks, &r->regular, FIRST_PERIOD_MS);
}

struct registered_master registration_master(const struct registration *r)
{
    if (!r || !r->master_address[0]) return (struct registered_master){NULL, NULL};
    return (struct registered_master){r->master_address, r->master_ha_address};
}

void registration_refresh(struct registration *r)
{
    if (!r->ended && !list_empty(&r->servers)) timer_start(r->tasks, &r->soon, 0);
}

static void note_deletion(struct registration *r)
{
    r->deleted = true;
    LIST_EACH(&r->servers, node) LIST_OWNER(node, struct name_server, node)->is_pruned = false;
}

void registration_topic_changed(struct registration *r, const struct topic_config *topic)
{
    if (!r || r->ended || list_empty(&r->servers)) return;
    if (topic) map_put(&r->changed, topic->name, r);
    else note_deletion(r);
    timer_start(r->tasks, &r->soon, 0);
}

void registration_topic_deleted(struct registration *r, struct slice topic)
{
    if (!r || r->ended || !definitions_are_managed(r->broker)) return;
    LIST_EACH(&r->servers, node) {
        struct name_server *s = LIST_OWNER(node, struct name_server, node);
        if (!s->stale) s->stale = stale_routes_new(r->broker, &s->watched);
        stale_routes_add(s->stale, topic);
    }
}

void registration_now(struct registration *r, void (*done)(void *ctx), void *ctx)
{
    if (r->ended) {   /* it would come back after its goodbye */
        done(ctx);
        return;
    }
    if (!r->deleted || r->prune.armed) timer_stop(r->tasks, &r->soon);
    register_everywhere(r, CHANGE_TIMEOUT_MS, done, ctx);
}

bool registration_is_known(const struct registration *r)
{
    LIST_EACH(&r->servers, node)
        if (LIST_OWNER(node, struct name_server, node)->registered) return true;
    return r->is_withdrawn || !has_name_servers(r);
}

static void on_unregistered(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct told *told = ctx;
    (void)reply;
    err_drop(e, "the name server will detect by itself that the broker has stopped");
    end_part(told->round);
    free(told);
}

void registration_end(struct registration *r, void (*done)(void *ctx), void *ctx)
{
    char address[320], ha[320];
    r->ended = true;
    name_server_watch_stop(&r->watch);
    timer_stop(r->tasks, &r->regular);
    timer_stop(r->tasks, &r->soon);
    timer_stop(r->tasks, &r->prune);
    own_addresses(r, address, ha);
    struct unregister_broker_header h = {
        .broker_addr = slice_text(address),
        .broker_id = r->id,
        .broker_name = slice_text(r->cfg->broker.name),
        .cluster_name = slice_text(r->cfg->broker.cluster),
    };
    struct rpc_request request = {
        .code = REQUEST_UNREGISTER_BROKER, .kind = &unregister_broker_kind, .header = &h, .timeout_ms = UNREGISTER_TIMEOUT_MS,
        .done = on_unregistered,
    };
    struct round *round = round_new(r, done, ctx);
    LIST_EACH(&r->servers, node) {
        struct name_server *s = LIST_OWNER(node, struct name_server, node);
        if (!s->registered && s->part <= 1) continue;
        request.ctx = join_round(s, round, false);
        rpc_peer_request(s->peer, &request);
    }
    end_part(round);
}

void registration_withdraw(struct registration *r)
{
    if (r->ended) return;
    r->is_withdrawn = true;
    r->is_held = false;
    end_first_round(r);
    registration_end(r, NULL, NULL);
}

/* --- of a broker --- */

static err_t start_registration(struct broker *b)
{
    bool is_elected = b->options.role && !b->options.master;
    struct registration *r = registration_new(&b->options, is_elected ? 0 : b->cfg->broker.id);
    r->broker = b;
    r->is_held = b->options.definitions;
    feature_set_registration(b, r);
    registration_configured(r);
    return NULL;
}

static void stop_registration(struct broker *b)
{
    registration_free(feature_registration(b));
    feature_set_registration(b, NULL);
}

const struct feature registration_feature = {
    .start = start_registration,
    .stop = stop_registration,
};

/* --- of a follower --- */

struct follower_registration {
    struct registration *registration;
};

struct follower_registration *follower_registration_new(const struct broker_options *o,
                                                        struct addr advertised, int64_t id)
{
    struct follower_registration *f = must_zero(sizeof *f);
    f->registration = registration_new(o, id);
    f->registration->follower_address = advertised;
    registration_configured(f->registration);
    return f;
}

bool follower_registration_is_known(const struct follower_registration *f)
{
    return registration_is_known(f->registration);
}

void follower_registration_configured(struct follower_registration *f)
{
    registration_configured(f->registration);
}

void follower_registration_end(struct follower_registration *f, void (*done)(void *ctx), void *ctx)
{
    registration_end(f->registration, done, ctx);
}

void follower_registration_free(struct follower_registration *f)
{
    if (!f) return;
    registration_free(f->registration);
    free(f);
}
