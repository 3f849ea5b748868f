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
#include "broker/second_master.h"
#include "broker/stale_routes.h"
#include "codec/body/body_lists.h"
#include "codec/body/body_register.h"
#include "cluster_client/signing.h"

#include "base/log.h"
#include "base/version.h"

#include <stdio.h>
#include <stdlib.h>

enum { PERIOD_MIN_MS = 10000, PERIOD_MAX_MS = 60000, UNREGISTER_TIMEOUT_MS = 1000, CHANGE_TIMEOUT_MS = 3000 };
enum { REPEAT_MS = 1000 };
/* Once one name server has a change, its caller waits only so long for the others. */
enum { OTHERS_TIMEOUT_MS = 1000 };
/* Changes go before a list of all topics that is due, but only so many in a row. */
enum { CHANGES_IN_ROW_MAX = 4 };

/* What a round waits for at one name server. */
enum stage { STAGE_CHANGES, STAGE_LIST, STAGE_SENT, STAGE_PARTS, STAGE_COUNT };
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
    struct registration *owner;
    struct master_check *check;     /* NULL unless the broker is a master with a fixed role. */
    struct list waiting[STAGE_COUNT]; /* struct told */
    struct timer next;              /* Sends what is due. */
    struct timer silence;           /* Ends the rounds of callers that cannot wait longer. */
    struct timer repeat;            /* See repeat_list(). */
    bool is_hurried;                /* `silence` was shortened. */
    /* What is due. */
    struct map changed;             /* names of topics -> this server */
    bool wants_changes, wants_list;
    bool is_outdated;               /* Only a list of all topics can bring it up to date. */
    int changes_in_row;
    /* The request in flight. */
    bool is_busy;
    bool is_checked;                /* No other master keeps the name, so the list may go. */
    bool sends_all, sends_news;     /* It has all topics; it has a new version. */
    bool is_dropped;
    /* A registration in parts: each is sent when the one before it is confirmed. */
    bool is_in_parts;
    struct registration_cursor cursor;
    bool overwrites;                /* The parts must replace the topics that it has. */
    bool sent_last_part;
    int64_t parts_sent;
    int32_t part;                   /* The number of the last one in the present list. */
    bool needs_one_frame;           /* It removes no routes after a list in parts. */
    bool is_pruned;                 /* It has had such a frame since the last deletion or failure. */
    struct registration_frame *frame; /* NULL unless one is being encoded. */
    struct buf frame_body;          /* The encoded frame, until it is sent. */
};

/* Everybody is told the same; ends when the last one has answered. */
struct round {
    size_t waiting;
    void (*done)(void *ctx);        /* NULL: nobody waits */
    void *ctx;
    bool is_urgent;                 /* It waits at most CHANGE_TIMEOUT_MS for a silent name server. */
};

/* One name server's part of a round. */
struct told {
    struct list_node node;
    struct round *round;
};

struct registration {
    struct broker *broker;          /* NULL: of a follower, which registers no topics */
    struct broker_options options;
    const struct config *cfg;
    struct tasks *tasks;
    struct signer *signer;          /* NULL without credentials */
    int64_t id;
    struct addr follower_address;
    const struct registration *successor; /* NULL unless this follower has been promoted */
    struct list servers;
    struct name_server_watch watch;
    struct timer regular;
    struct timer soon;              /* changes of one turn go out together */
    struct timer prune;             /* the full round that follows deletions */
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

static struct round *round_new(void (*done)(void *ctx), void *ctx)
{
    struct round *round = must_zero(sizeof *round);
    round->waiting = 1;   /* ours, until everybody has been told */
    round->done = done;
    round->ctx = ctx;
    return round;
}

static void await_answer(struct name_server *s, bool is_hurried)
{
    s->is_hurried = is_hurried;
    timer_start(s->owner->tasks, &s->silence, is_hurried ? OTHERS_TIMEOUT_MS : CHANGE_TIMEOUT_MS);
}

static void hurry_others(const struct name_server *answered)
{
    LIST_EACH(&answered->owner->servers, node) {
        struct name_server *s = LIST_OWNER(node, struct name_server, node);
        if (s != answered && s->silence.armed && !s->is_hurried) await_answer(s, true);
    }
}

static void join_round(struct name_server *s, struct round *round, enum stage stage)
{
    if (!round->done) return;
    struct told *told = must_zero(sizeof *told);
    told->round = round;
    round->waiting++;
    list_add(&s->waiting[stage], &told->node);
    if (round->is_urgent && !s->silence.armed) await_answer(s, false);
}

static void move_rounds(struct list *from, struct list *to, bool only_urgent)
{
    LIST_EACH(from, node) {
        if (only_urgent && !LIST_OWNER(node, struct told, node)->round->is_urgent) continue;
        list_remove(node);
        list_add(to, node);
    }
}

static void advance_rounds(struct name_server *s, enum stage from, enum stage to)
{
    move_rounds(&s->waiting[from], &s->waiting[to], false);
}

/* A round's `done` may begin other rounds, so the list is emptied first. */
static void end_rounds(struct list *waiting, bool only_urgent)
{
    struct list over;
    list_init(&over);
    move_rounds(waiting, &over, only_urgent);
    LIST_EACH(&over, node) {
        struct told *told = LIST_OWNER(node, struct told, node);
        end_part(told->round);
        free(told);
    }
}

static void end_all_rounds(struct name_server *s, bool only_urgent)
{
    timer_stop(s->owner->tasks, &s->silence);
    for (int stage = 0; stage < STAGE_COUNT; stage++) end_rounds(&s->waiting[stage], only_urgent);
}

static void on_silence(void *ctx) { end_all_rounds(ctx, true); }

/* Ends the request in flight, and the rounds that wait in this stage. */
static void end_request(struct name_server *s, enum stage stage, bool was_answered)
{
    struct tasks *tasks = s->owner->tasks;
    bool has_others = false;
    s->is_busy = false;
    for (enum stage other = 0; other < STAGE_COUNT; other++) has_others |= other != stage && !list_empty(&s->waiting[other]);
    if (!has_others) timer_stop(tasks, &s->silence);
    else if (was_answered) await_answer(s, false);
    timer_start(tasks, &s->next, 0);
    end_rounds(&s->waiting[stage], false);
}

/* A name server that tells its version also remembers the broker groups that are down. */
static bool is_remembered(const struct registration *r)
{
    LIST_EACH(&r->servers, node) {
        const struct name_server *s = LIST_OWNER(node, struct name_server, node);
        if (s->registered && s->watched.version[0]) return true;
    }
    return false;
}

/* Takes e. */
static void take_outcome(struct name_server *s, err_t e, const struct rpc_reply *reply, bool has_all_topics)
{
    struct broker *b = s->owner->broker;
    if (!e && b) take_order_table(b, reply->frame->body);
    if (!e) take_reply(s, reply->frame);
    if (!e && has_all_topics) s->conn_id = rpc_peer_conn_id(s->peer);
    name_server_watch_note(&s->watched, reply);
    bool is_new_contact = !s->registered && (!e || !s->complained);
    if (reply && is_new_contact && s->owner->options.role) timer_start(s->owner->tasks, &s->repeat, REPEAT_MS);
    log_outcome(s, e);
    if (b) broker_name_servers(b)->know_absent_groups = is_remembered(s->owner);
    err_free(e);
}

/* --- one name server ---
 * A name server updates the topics that it has only if a registration's version differs from the
 * last one, and Java handles the requests of a connection on several threads. So only one
 * registration is in flight, and after one with a new version has failed, the next has all topics. */

static void on_registered(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct name_server *s = ctx;
    e = reply_error(e, reply);
    if (e && s->sends_news) s->is_outdated = true;
    /* The callers also wait for earlier changes, which the parts are still bringing. */
    if (!e && s->overwrites) advance_rounds(s, STAGE_SENT, STAGE_PARTS);
    if (!e && !list_empty(&s->waiting[STAGE_SENT])) hurry_others(s);
    take_outcome(s, e, reply, s->sends_all);
    end_request(s, STAGE_SENT, reply);
}

static void send_registration(struct name_server *s, struct slice body, bool is_partial, int32_t part,
                              int64_t timeout_ms, rpc_done *done)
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
    if (r->cfg->broker.zone && *r->cfg->broker.zone) h.zone = slice_text(r->cfg->broker.zone);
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
        .done = done, .ctx = s,
    };
    s->is_busy = true;
    rpc_peer_request(s->peer, &request);
}

/* The frame must not overtake parts that are still to be sent. Their end starts another one. */
static void queue_frame(void *ctx, struct slice body)
{
    struct name_server *s = ctx;
    s->frame = NULL;
    if (s->owner->ended || s->is_in_parts) return;
    s->is_pruned = true;
    if (!body.n) return;
    s->version = registration_version(s->owner->broker);
    buf_clear(&s->frame_body);
    buf_put_slice(&s->frame_body, body);
    timer_start(s->owner->tasks, &s->next, 0);
}

static void send_frame(struct name_server *s)
{
    s->sends_all = s->sends_news = true;
    send_registration(s, buf_slice(&s->frame_body), false, 0, s->owner->cfg->broker.register_timeout_ms, on_registered);
    buf_done(&s->frame_body);
}

static void follow_parts_with_frame(struct name_server *s)
{
    if (s->needs_one_frame && !s->is_pruned && !s->frame && !s->wants_list && !s->owner->ended)
        s->frame = registration_frame_start(s->owner->broker, queue_frame, s);
}

static void on_part_registered(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct name_server *s = ctx;
    e = reply_error(e, reply);
    bool has_failed = e;
    if (!has_failed && !s->sent_last_part) {
        end_request(s, STAGE_SENT, true);
        return;
    }
    uint64_t conn_id = s->conn_id;
    take_outcome(s, e, reply, true);
    if (!has_failed) follow_parts_with_frame(s);
    else if (s->overwrites) s->is_outdated = true;
    else s->conn_id = conn_id;   /* If a list without changes fails, the name server has missed nothing. */
    s->is_in_parts = s->overwrites = false;
    s->part = 0;
    end_request(s, STAGE_PARTS, reply);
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
    s->changes_in_row = 0;
    send_registration(s, buf_slice(&body), !s->sent_last_part, ++s->part, r->cfg->broker.register_timeout_ms,
                      on_part_registered);
    buf_done(&body);
}

static bool has_current_version(const struct name_server *s)
{
    if (!s->owner->broker) return true;
    struct data_version version = registration_version(s->owner->broker);
    return data_version_eq(&version, &s->version);
}

/* Notes that the registration which is about to be sent has all changes so far. */
static void take_changes(struct name_server *s, enum stage stage)
{
    s->sends_news = s->is_outdated || !has_current_version(s);
    if (s->owner->broker) s->version = registration_version(s->owner->broker);
    s->wants_changes = s->is_outdated = false;
    map_done(&s->changed);
    advance_rounds(s, STAGE_CHANGES, stage);
}

/* If nothing has changed, the name server keeps its entries, and so a wiped write permission. */
static void begin_parts(struct name_server *s)
{
    s->overwrites = s->is_outdated || !s->conn_id || s->conn_id != rpc_peer_conn_id(s->peer);
    if (s->overwrites) take_changes(s, STAGE_PARTS);
    advance_rounds(s, STAGE_LIST, STAGE_PARTS);
    s->is_in_parts = true;
    s->part = 0;
    s->cursor = (struct registration_cursor){0};
    send_part(s);
}

static void encode_follower(const struct registration *r, struct buf *out)
{
    struct register_body none = {.table.version = &(struct data_version){0}};
    register_body_encode(&none, r->cfg->broker.compressed_register, out);
}

static void send_list(struct name_server *s)
{
    struct registration *r = s->owner;
    s->wants_list = s->is_checked = false;
    s->changes_in_row = 0;
    if (r->broker && (s->is_in_parts || registration_is_large(r->broker) || !registration_fits(r->broker, NULL))) {
        begin_parts(s);
        return;
    }
    struct buf body = BUF_EMPTY;
    if (r->broker) registration_encode(r->broker, NULL, &body);
    else encode_follower(r, &body);
    take_changes(s, STAGE_SENT);
    advance_rounds(s, STAGE_LIST, STAGE_SENT);
    s->sends_all = true;
    send_registration(s, buf_slice(&body), false, 0, r->cfg->broker.register_timeout_ms, on_registered);
    buf_done(&body);
}

static void send_changes(struct name_server *s)
{
    struct broker *b = s->owner->broker;
    struct buf body = BUF_EMPTY;
    bool is_never_partial = b->cfg->broker.register_all_topics;
    if (is_never_partial && !registration_is_large(b) && registration_fits(b, NULL)) registration_encode(b, NULL, &body);
    /* A name server that has only the first parts could take these topics for the whole list. */
    else if (is_never_partial || registration_is_large(b)) registration_encode_part(b, &s->changed, registration_version(b), &body);
    else registration_encode(b, &s->changed, &body);
    take_changes(s, STAGE_SENT);
    s->changes_in_row += s->wants_list || s->is_in_parts;
    s->sends_all = false;
    send_registration(s, buf_slice(&body), true, 0, CHANGE_TIMEOUT_MS, on_registered);
    buf_done(&body);
}

static void on_checked(void *ctx, err_t e)
{
    struct name_server *s = ctx;
    s->is_checked = !e;
    if (e) {
        if (err_code(e) != ERR_REFUSED) name_server_watch_note(&s->watched, NULL);
        log_outcome(s, e);
        err_free(e);
        take_changes(s, STAGE_SENT);
        advance_rounds(s, STAGE_LIST, STAGE_SENT);
        advance_rounds(s, STAGE_PARTS, STAGE_SENT);
        buf_done(&s->frame_body);
        s->wants_list = s->is_in_parts = s->overwrites = false;
        s->changes_in_row = 0;
        s->is_outdated = true;
    }
    end_request(s, STAGE_SENT, false);
}

static void check_or_send_list(struct name_server *s)
{
    s->wants_list = true;
    if (!s->check || s->is_checked) {
        send_list(s);
        return;
    }
    s->is_busy = true;
    master_check_start(s->check);
}

static void send_next(void *ctx)
{
    struct name_server *s = ctx;
    struct registration *r = s->owner;
    if (s->is_busy || s->is_dropped || r->ended || r->is_held) return;
    if (r->successor && !r->successor->is_held) return;
    if (r->broker && broker_delays_registration(r->broker)) return;
    if (s->wants_changes && !s->is_outdated) s->is_outdated = !registration_fits(r->broker, &s->changed);
    if (s->frame_body.n) send_frame(s);
    else if (s->is_outdated && (s->wants_changes || s->wants_list || s->is_in_parts)) check_or_send_list(s);
    else if (s->wants_changes && s->changes_in_row < CHANGES_IN_ROW_MAX) send_changes(s);
    else if (s->is_in_parts) send_part(s);
    else if (s->wants_list) check_or_send_list(s);
}

static void want_list(struct name_server *s)
{
    s->wants_list = true;
    s->is_outdated |= !s->wants_changes && !has_current_version(s);
}

/* A request of the replica's former role, or from before an outage, came by another connection. If
 * the name server has read it later than the first one of this connection, the entry is wrong. */
static void repeat_list(void *ctx)
{
    struct name_server *s = ctx;
    want_list(s);
    send_next(s);
}

/* Registers all topics with a name server that was lost and answers again. */
static void register_again(struct watched_name_server *watched)
{
    struct name_server *s = LIST_OWNER(watched, struct name_server, watched);
    s->wants_list = s->is_outdated = true;
    send_next(s);
}

/* --- all name servers --- */

void registration_resume(struct registration *r)
{
    if (!r) return;
    LIST_EACH(&r->servers, node) send_next(LIST_OWNER(node, struct name_server, node));
}

static void register_changes(struct registration *r, void (*done)(void *ctx), void *ctx)
{
    struct round *round = round_new(done, ctx);
    round->is_urgent = true;
    LIST_EACH(&r->servers, node) {
        struct name_server *s = LIST_OWNER(node, struct name_server, node);
        s->wants_changes = true;
        if (!r->is_held && !s->is_dropped) join_round(s, round, STAGE_CHANGES);
    }
    registration_resume(r);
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
    if (r->is_held) return;
    struct round *round = round_new(knows_servers ? end_first_round : NULL, r);
    r->deleted = false;
    LIST_EACH(&r->servers, node) {
        struct name_server *s = LIST_OWNER(node, struct name_server, node);
        want_list(s);
        join_round(s, round, STAGE_LIST);
    }
    registration_resume(r);
    end_part(round);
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
    register_changes(r, NULL, NULL);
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
    register_changes(r, NULL, NULL);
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
    s->is_outdated = true;
    for (int stage = 0; stage < STAGE_COUNT; stage++) list_init(&s->waiting[stage]);
    timer_init(&s->next, send_next, s);
    timer_init(&s->silence, on_silence, s);
    timer_init(&s->repeat, repeat_list, s);
    const struct broker_options *o = &r->options;
    struct rpc_options options = rpc_options_default();
    struct rpc_service service = name_server_watch_service(&s->watched);
    options.tls = o->client_tls;
    signing_attach(&options, r->signer);
    if (o->local_namesrv && slice_eq(address, slice_text(o->local_namesrv_at)))
        s->peer = rpc_peer_new_local(o->loop, o->local_namesrv, NULL, NULL);
    else s->peer = rpc_peer_new(o->loop, address, &service, &options);
    name_server_watch_add(&r->watch, &s->watched, s->address, s->peer);
    if (r->broker) s->check = master_check_new(r->broker, s->address, s->peer, on_checked, s);
    list_add(&r->servers, &s->node);
    return s;
}

/* What it was asked and has not answered ends here. */
static void drop_server(struct name_server *s)
{
    s->is_dropped = true;
    name_server_watch_remove(&s->watched);
    rpc_peer_free(s->peer);
    master_check_free(s->check);
    end_all_rounds(s, false);
    timer_stop(s->owner->tasks, &s->next);
    timer_stop(s->owner->tasks, &s->repeat);
    map_done(&s->changed);
    buf_done(&s->frame_body);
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
    signer_free(r->signer);
    free(r);
}

void registration_configured(struct registration *r)
{
    if (r->ended) return;
    LIST_EACH(&r->servers, node) {   /* The new version may concern every topic. */
        struct name_server *s = LIST_OWNER(node, struct name_server, node);
        s->is_outdated |= !has_current_version(s);
    }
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

void registration_topic_changed(struct registration *r, const struct topic_config *topic)
{
    if (!r || r->ended || list_empty(&r->servers)) return;
    r->deleted |= !topic;
    LIST_EACH(&r->servers, node) {
        struct name_server *s = LIST_OWNER(node, struct name_server, node);
        s->wants_changes = true;
        if (topic) map_put(&s->changed, topic->name, s);
        else s->is_pruned = false;
    }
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
    register_changes(r, done, ctx);
}

static bool has_topic(const struct name_server *s, struct slice topic)
{
    bool is_behind = s->is_outdated || s->is_in_parts || s->is_busy || map_get(&s->changed, topic);
    return s->registered && !is_behind;
}

bool registration_has_topic(const struct registration *r, struct slice topic)
{
    if (!r) return false;
    LIST_EACH(&r->servers, node)
        if (has_topic(LIST_OWNER(node, struct name_server, node), topic)) return true;
    return !has_name_servers(r);
}

bool registration_all_have_topic(const struct registration *r, struct slice topic)
{
    if (!r) return false;
    LIST_EACH(&r->servers, node)
        if (!has_topic(LIST_OWNER(node, struct name_server, node), topic)) return false;
    return true;
}

bool registration_check_servers(struct registration *r)
{
    bool are_healthy = true;
    if (!r) return true;
    LIST_EACH(&r->servers, node) {
        struct name_server *s = LIST_OWNER(node, struct name_server, node);
        are_healthy &= name_server_watch_check(&s->watched) && !s->complained;
    }
    return are_healthy;
}

bool registration_is_known(const struct registration *r)
{
    LIST_EACH(&r->servers, node)
        if (LIST_OWNER(node, struct name_server, node)->registered) return true;
    return r->is_withdrawn || !has_name_servers(r);
}

static bool reaches_name_server(const struct registration *r)
{
    LIST_EACH(&r->servers, node) {
        const struct name_server *s = LIST_OWNER(node, struct name_server, node);
        if (s->registered && !s->watched.is_silent) return true;
    }
    return r->is_held || r->is_withdrawn || !has_name_servers(r);
}

bool broker_reaches_name_server(const struct broker *b) { return reaches_name_server(feature_registration(b)); }

static void on_unregistered(void *ctx, err_t e, const struct rpc_reply *reply)
{
    (void)reply;
    err_drop(e, "the name server will detect by itself that the broker has stopped");
    end_part(ctx);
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
    struct round *round = round_new(done, ctx);
    LIST_EACH(&r->servers, node) {
        struct name_server *s = LIST_OWNER(node, struct name_server, node);
        end_all_rounds(s, false);
        if (!s->registered && s->part <= 1) continue;
        request.ctx = round;
        round->waiting++;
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

bool follower_reaches_name_server(const struct follower_registration *f)
{
    return reaches_name_server(f->registration);
}

void follower_registration_configured(struct follower_registration *f)
{
    registration_configured(f->registration);
}

void follower_registration_yield(struct follower_registration *f, const struct broker *leader)
{
    f->registration->successor = feature_registration(leader);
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
