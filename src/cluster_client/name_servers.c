#include "cluster_client/name_servers.h"

#include "codec/remoting/requests.h"
#include "rpc/reply_parts.h"

#include <assert.h>
#include <stdlib.h>

enum { PROBE_TIMEOUT_MS = 3000 };

struct name_server_link {
    struct name_servers *owner;
    char *address;
    struct rpc_peer *peer;
    bool is_late, has_failed; /* Both last until its next reply. */
    uint64_t rank;            /* The lowest decides. It becomes the highest in an outage (CL2). */
    struct timer probe;
};

/* One name server's part of a lookup. */
struct answer {
    struct lookup *lookup;
    struct name_server_link *awaited; /* NULL once the request has ended. */
    bool has_view;
    uint64_t rank;
    struct cluster_view view;
};

struct lookup {
    struct name_servers *servers;
    int32_t code;
    int64_t timeout_ms;
    cluster_view_fn *done; /* NULL once it has run. The lookup lasts until its last request ends. */
    void *ctx;
    struct arena arena;
    struct timer grace; /* Runs from the first answer that is not empty. */
    err_t failure;
    bool has_reply;
    size_t references, count;
    struct answer answers[];
};

static struct tasks *tasks_of(const struct name_servers *servers)
{
    return rpc_tasks(servers->connector.loop);
}

/* --- the servers --- */

/* A short timeout proves no outage, because a name server holds routes during an election (N6). */
static void note_outcome(struct name_server_link *link, bool has_failed, int64_t timeout_ms)
{
    if (has_failed && timeout_ms >= PROBE_TIMEOUT_MS) link->rank = ++link->owner->last_rank;
    link->is_late = link->has_failed = has_failed;
    if (!has_failed)
        timer_stop(tasks_of(link->owner), &link->probe);
    else if (link->owner->count > 1 && !link->probe.armed)
        timer_start(tasks_of(link->owner), &link->probe, NAME_SERVER_PROBE_MS);
}

static void on_probed(void *ctx, err_t e, const struct rpc_reply *reply)
{
    note_outcome(ctx, !reply, PROBE_TIMEOUT_MS);
    err_drop(e, "the name server is probed again");
}

/* A name server that is back must count in the very next lookup, because in a rolling restart it is
 * then the only one with the whole table. The probe is for a topic that need not exist. */
static void probe(void *ctx)
{
    struct name_server_link *link = ctx;
    struct route_header header = {.topic = SLICE("SKYLARK_PROBE")};
    rpc_peer_request(link->peer,
                     &(struct rpc_request){REQUEST_GET_ROUTEINFO_BY_TOPIC, &route_kind, &header,
                                           .timeout_ms = PROBE_TIMEOUT_MS, .done = on_probed,
                                           .ctx = link, .extra_flags = FRAME_FLAG_ACCEPTS_PARTS});
}

static struct name_server_link *find_link(const struct name_servers *servers, struct slice address)
{
    for (size_t i = 0; i < servers->count; i++) {
        if (slice_eq(name_servers_address(servers, i), address)) return servers->items[i];
    }
    return NULL;
}

static struct name_server_link *open_link(struct name_servers *servers, struct slice address)
{
    struct name_server_link *link = must_alloc(sizeof *link);
    *link = (struct name_server_link){servers, must_dup(address),
                                      connector_open(&servers->connector, address),
                                      .rank = ++servers->last_rank};
    timer_init(&link->probe, probe, link);
    return link;
}

void name_servers_set(struct name_servers *servers, struct slice addresses)
{
    struct name_servers before = *servers;
    struct buf items = BUF_EMPTY;
    servers->items = NULL;
    servers->count = 0;
    for (struct slice address; addresses.n && slice_split(&addresses, ';', &address);) {
        address = slice_trim(address);
        if (!address.n || servers->is_closed || find_link(servers, address)) continue;
        void *link = find_link(&before, address) ?: open_link(servers, address);
        buf_put(&items, &link, sizeof link);
        servers->items = (void *)items.p;
        servers->count++;
    }
    for (size_t i = 0; i < before.count; i++) {
        struct name_server_link *link = before.items[i];
        if (find_link(servers, slice_text(link->address))) continue;
        rpc_peer_free(link->peer);
        timer_stop(tasks_of(servers), &link->probe);
        free(link->address);
        free(link);
    }
    free(before.items);
}

void name_servers_done(struct name_servers *servers)
{
    servers->is_closed = true;
    name_servers_set(servers, SLICE(""));
}

struct slice name_servers_address(const struct name_servers *servers, size_t index)
{
    assert(index < servers->count);
    return slice_text(servers->items[index]->address);
}

struct rpc_peer *name_servers_peer(const struct name_servers *servers, size_t index)
{
    assert(index < servers->count);
    return servers->items[index]->peer;
}

/* --- the end of a lookup --- */

/* Returns the answer with a view that has the lowest rank above `rank`, or NULL. */
static const struct answer *next_answer(const struct lookup *lookup, uint64_t rank)
{
    const struct answer *next = NULL;
    for (const struct answer *a = lookup->answers; a < lookup->answers + lookup->count; a++) {
        if (a->has_view && a->rank > rank && (!next || a->rank < next->rank)) next = a;
    }
    return next;
}

static err_t unite_answers(struct lookup *lookup, struct cluster_view *out)
{
    if (lookup->servers->is_closed) return err_new(ERR_CLOSED, "the server is stopping");
    if (!lookup->count)
        return err_new(ERR_ADDRESS, "no name server is configured; set namesrvAddr");
    struct cluster_view *views = must_alloc(lookup->count * sizeof *views);
    size_t count = 0;
    for (const struct answer *a = next_answer(lookup, 0); a; a = next_answer(lookup, a->rank))
        views[count++] = a->view;
    assert(count || lookup->failure);
    err_t e = count ? NULL : err_new(err_code(lookup->failure), "%s", err_text(lookup->failure));
    if (count == 1) *out = views[0];
    if (count > 1) e = cluster_view_merge(views, count, &lookup->arena, out);
    free(views);
    return e;
}

static void release(struct lookup *lookup)
{
    if (--lookup->references) return;
    assert(!lookup->done);
    free(lookup);
}

static void finish(struct lookup *lookup)
{
    struct cluster_view view;
    cluster_view_fn *done = lookup->done;
    lookup->done = NULL;
    timer_stop(tasks_of(lookup->servers), &lookup->grace);
    err_t e = unite_answers(lookup, &view);
    done(lookup->ctx, e, e ? NULL : &view);
    err_free(lookup->failure);
    arena_done(&lookup->arena);
}

static void end_grace(void *ctx)
{
    struct lookup *lookup = ctx;
    for (size_t i = 0; i < lookup->count; i++) {
        if (lookup->answers[i].awaited) lookup->answers[i].awaited->is_late = true;
    }
    lookup->references++;
    finish(lookup);
    release(lookup);
}

/* The less a lookup has learnt, the more name servers it waits for (CL3). */
static bool must_wait(const struct lookup *lookup)
{
    for (size_t i = 0; i < lookup->count; i++) {
        const struct name_server_link *link = lookup->answers[i].awaited;
        if (!link || (link->is_late && lookup->grace.armed)) continue;
        if (!link->has_failed || !lookup->has_reply || lookup->servers->waits_for_all) return true;
    }
    return false;
}

/* --- answers --- */

static err_t error_of(const struct frame *reply)
{
    struct slice rest = reply->remark, line = SLICE("");
    if (rest.n) slice_split(&rest, '\n', &line);
    if (reply->code == RESPONSE_TOPIC_NOT_EXIST)
        return err_new(ERR_TOPIC_NOT_FOUND, "%.*s", SLICE_ARG(line));
    return err_new(ERR_NOT_AVAILABLE, "the name server refuses: %.*s (code %d)", SLICE_ARG(line),
                   reply->code);
}

static err_t decode_view(struct lookup *lookup, const struct frame *reply,
                         struct cluster_view *view)
{
    if (reply->code != RESPONSE_SUCCESS) return (lookup->servers->error_of ?: error_of)(reply);
    struct arena *arena = &lookup->arena;
    struct slice body = arena_copy(arena, reply->body);
    if (lookup->code == REQUEST_GET_ROUTEINFO_BY_TOPIC)
        return topic_route_decode(body, arena, &view->route);
    if (lookup->code == REQUEST_GET_TOPICS_BY_CLUSTER)
        return bean_decode(&topic_list_bean, body, arena, "topic list", &view->list);
    struct cluster_info info = {0};
    err_t e = bean_decode(&cluster_info_bean, body, arena, "cluster info", &info);
    for (size_t i = 0; !e && i < info.absent.count; i++) {
        struct route_broker *group =
            arena_list_add(arena, (void **)&info.brokers.items, &info.brokers.count, sizeof *group);
        if (!group) return err_new(ERR_BODY, "the cluster info is too large");
        *group = info.absent.items[i];
    }
    view->route.brokers.items = info.brokers.items;
    view->route.brokers.count = info.brokers.count;
    return e;
}

/* An unknown topic says more than another refusal, and that says more than silence. */
static void take_reply(struct answer *answer, const struct frame *reply)
{
    struct lookup *lookup = answer->lookup;
    err_t e = decode_view(lookup, reply, &answer->view);
    bool is_empty = e || !(answer->view.route.brokers.count || answer->view.list.topics.count);
    answer->has_view = !e;
    lookup->has_reply = true;
    if (!is_empty && !lookup->grace.armed && !lookup->servers->waits_for_all)
        timer_start(tasks_of(lookup->servers), &lookup->grace, NAME_SERVER_GRACE_MS);
    if (err_code(lookup->failure) == ERR_TOPIC_NOT_FOUND) {
        err_free(e);
    } else {
        err_free(lookup->failure);
        lookup->failure = e;
    }
}

static void on_answer(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct answer *answer = ctx;
    struct lookup *lookup = answer->lookup;
    struct name_server_link *link = answer->awaited;
    answer->awaited = NULL;
    answer->rank = link->rank;
    note_outcome(link, e != NULL, lookup->timeout_ms);
    if (lookup->done && !e) {
        take_reply(answer, reply->frame);
    } else if (lookup->done && !lookup->failure && answer == lookup->answers) {
        /* Always the first name server's error, so that a lasting outage has a constant text. */
        if (!strstr(err_text(e), link->address)) e = err_in(e, "%s", link->address);
        lookup->failure = err_in(e, "no name server answers");
    } else {
        err_drop(e, "another name server decides the lookup");
    }
    if (lookup->done && !must_wait(lookup)) finish(lookup);
    release(lookup);
}

/* --- requests --- */

static void start_lookup(struct name_servers *servers, struct rpc_request request,
                         cluster_view_fn *done, void *ctx)
{
    size_t count = servers->count;
    struct lookup *lookup = must_alloc(sizeof *lookup + count * sizeof *lookup->answers);
    *lookup = (struct lookup){servers,
                              request.code,
                              request.timeout_ms,
                              done,
                              ctx,
                              .arena.limit = count * ARENA_LIMIT_BYTES,
                              .references = count + 1,
                              .count = count};
    timer_init(&lookup->grace, end_grace, lookup);
    for (size_t i = 0; i < count; i++)
        lookup->answers[i] = (struct answer){lookup, servers->items[i]};
    request.done = on_answer;
    /* By this flag, a name server also knows that no client is missing the topic. */
    request.extra_flags = FRAME_FLAG_ACCEPTS_PARTS;
    /* `done` cannot run before the last request is made, so the header's texts stay valid. */
    for (size_t i = 0; i < count; i++) {
        request.ctx = &lookup->answers[i];
        rpc_peer_request(servers->items[i]->peer, &request);
    }
    if (!count) finish(lookup);
    release(lookup);
}

void name_servers_find_route(struct name_servers *servers, struct slice topic, int64_t timeout_ms,
                             cluster_view_fn *done, void *ctx)
{
    name_servers_find_route_for(servers, topic, LANGUAGE_OTHER, timeout_ms, done, ctx);
}

void name_servers_find_route_for(struct name_servers *servers, struct slice topic,
                                 enum language language, int64_t timeout_ms, cluster_view_fn *done,
                                 void *ctx)
{
    static const struct frame of_stock_client = {FRAME_JSON, .language = LANGUAGE_JAVA,
                                                 .version = RPC_VERSION};
    struct route_header header = {.topic = topic, .accept_standard_json_only = true};
    header_set(&header, route, accept_standard_json_only);
    struct rpc_request request = {REQUEST_GET_ROUTEINFO_BY_TOPIC, &route_kind, &header,
                                  .timeout_ms = timeout_ms};
    if (language != LANGUAGE_OTHER && slice_starts(topic, SLICE("%RETRY%")))
        request.original = &of_stock_client;
    start_lookup(servers, request, done, ctx);
}

void name_servers_list_brokers(struct name_servers *servers, int64_t timeout_ms,
                               cluster_view_fn *done, void *ctx)
{
    struct rpc_request request = {REQUEST_GET_BROKER_CLUSTER_INFO, .timeout_ms = timeout_ms};
    start_lookup(servers, request, done, ctx);
}

void name_servers_list_known_brokers(struct name_servers *servers, int64_t timeout_ms,
                                     cluster_view_fn *done, void *ctx)
{
    struct cluster_info_header header = {.with_absent = true};
    header_set(&header, cluster_info, with_absent);
    struct rpc_request request = {REQUEST_GET_BROKER_CLUSTER_INFO, &cluster_info_kind, &header,
                                  .timeout_ms = timeout_ms};
    start_lookup(servers, request, done, ctx);
}

void name_servers_list_topics(struct name_servers *servers, struct slice cluster,
                              int64_t timeout_ms, cluster_view_fn *done, void *ctx)
{
    struct topics_by_cluster_header header = {.cluster = cluster};
    struct rpc_request request = {REQUEST_GET_TOPICS_BY_CLUSTER, &topics_by_cluster_kind, &header,
                                  .timeout_ms = timeout_ms};
    start_lookup(servers, request, done, ctx);
}
