#include "console/messaging/route_cache.h"

#include "codec/remoting/requests.h"

#include <stdlib.h>

enum { LOOKUP_TIMEOUT_MS = 2000, SWEEP_MS = 60000 };

struct cached_route {
    struct route_cache *cache;
    char *topic;
    struct topic_queues *queues; /* NULL: none is known. */
    int64_t asked_ms;            /* When the last lookup ended. */
    int64_t used_ms;
    bool is_doubted;
    bool is_unconfirmed;   /* No name server answered the last lookup. */
    struct lookup *lookup; /* NULL: none awaits its answer. */
    struct list waiters;
};

/* One question to all name servers. The first route that comes counts. */
struct lookup {
    struct cached_route *route; /* NULL: it has had its answer. */
    size_t pending_count;
    err_t failure;
};

struct question {
    struct link_request request;
    struct lookup *lookup;
};

static struct tasks *tasks_of(const struct route_cache *cache)
{
    return rpc_tasks(cache->links->loop);
}

static void free_route(void *ctx)
{
    struct cached_route *route = ctx;
    topic_queues_unref(route->queues);
    free(route->topic);
    free(route);
}

static void forget_unused(struct route_cache *cache, int64_t for_ms)
{
    struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&cache->by_topic, &at));) {
        const struct cached_route *route = entry->value;
        if (!route->lookup && tasks_mono_ms(tasks_of(cache)) - route->used_ms >= for_ms)
            free_route(map_remove(&cache->by_topic, entry->key));
    }
}

static void sweep(void *ctx)
{
    struct route_cache *cache = ctx;
    forget_unused(cache, SWEEP_MS);
    if (cache->by_topic.count) timer_start(tasks_of(cache), &cache->sweep, SWEEP_MS);
}

void route_cache_init(struct route_cache *cache, struct links *links, const char *namesrv)
{
    *cache = (struct route_cache){.links = links, .namesrv = namesrv, .by_topic = MAP_EMPTY};
    timer_init(&cache->sweep, sweep, cache);
}

void route_cache_done(struct route_cache *cache)
{
    timer_stop(tasks_of(cache), &cache->sweep);
    map_done_with(&cache->by_topic, free_route);
}

/* --- lookups --- */

/* Takes `queues`, which is NULL if the lookup has failed. A waiter may come back to the cache, so
 * the route is not touched once the first has run. */
static void end_lookup(struct lookup *lookup, struct topic_queues *queues)
{
    struct cached_route *route = lookup->route;
    struct list waiters;
    route->is_unconfirmed = !queues && err_code(lookup->failure) != ERR_TOPIC_NOT_FOUND;
    if (!route->is_unconfirmed) {
        if (queues) {
            queues->send_turn = route->queues ? route->queues->send_turn : route->cache->turn++;
            queues->receive_turn = route->queues ? route->queues->receive_turn : queues->send_turn;
        }
        topic_queues_unref(route->queues);
        route->queues = queues;
    }
    queues = route->queues ? topic_queues_ref(route->queues) : NULL;
    route->asked_ms = tasks_mono_ms(tasks_of(route->cache));
    route->is_doubted = false;
    route->lookup = NULL;
    lookup->route = NULL;
    list_move(&route->waiters, &waiters);
    if (!queues) free_route(map_remove(&route->cache->by_topic, slice_text(route->topic)));
    for (struct list_node *node; (node = list_first(&waiters));) {
        struct route_waiter *waiter = LIST_OWNER(node, struct route_waiter, node);
        err_t failure = lookup->failure;
        list_remove(node);
        waiter->done(waiter, queues ? NULL : err_new(err_code(failure), "%s", err_text(failure)),
                     queues);
    }
    topic_queues_unref(queues);
}

static void count_answer(struct lookup *lookup)
{
    if (--lookup->pending_count) return;
    if (lookup->route) end_lookup(lookup, NULL);
    err_free(lookup->failure);
    free(lookup);
}

static err_t read_route(const char *topic, const struct frame *reply, struct topic_queues **out)
{
    if (reply->code == RESPONSE_TOPIC_NOT_EXIST)
        return err_new(ERR_TOPIC_NOT_FOUND, "topic \"%s\" does not exist on any broker", topic);
    if (reply->code)
        return err_new(ERR_NOT_AVAILABLE, "the name server refuses: %.*s (code %d)",
                       SLICE_ARG(reply->remark), reply->code);
    return topic_queues_decode(reply->body, out);
}

static void on_answer(struct link_request *request, err_t e, const struct frame *reply)
{
    struct question *question = LIST_OWNER(request, struct question, request);
    struct lookup *lookup = question->lookup;
    struct topic_queues *queues = NULL;
    free(question);
    if (e) e = err_in(e, "no name server answers");
    if (!e && lookup->route) e = read_route(lookup->route->topic, reply, &queues);
    if (queues) end_lookup(lookup, queues);
    if (e && err_code(lookup->failure) != ERR_TOPIC_NOT_FOUND) {
        err_free(lookup->failure);
        lookup->failure = e;
    } else {
        err_free(e);
    }
    count_answer(lookup);
}

/* The route may be gone when this returns. */
static void start_lookup(struct cached_route *route)
{
    struct slice rest = slice_text(route->cache->namesrv), address;
    struct route_header header = {.topic = slice_text(route->topic),
                                  .accept_standard_json_only = true};
    header_set(&header, route, accept_standard_json_only);
    struct lookup *lookup = route->lookup = must_alloc(sizeof *lookup);
    *lookup = (struct lookup){route, 1, err_new(ERR_ADDRESS, "no name server is configured")};
    while (lookup->route && slice_split(&rest, ';', &address)) {
        if (!slice_trim(address).n) continue;
        struct question *question = must_alloc(sizeof *question);
        *question = (struct question){{.done = on_answer}, lookup};
        lookup->pending_count++;
        links_send(route->cache->links, slice_trim(address), &question->request,
                   (struct rpc_request){REQUEST_GET_ROUTEINFO_BY_TOPIC, &route_kind, &header,
                                        .timeout_ms = LOOKUP_TIMEOUT_MS});
    }
    count_answer(lookup);
}

/* --- the cache --- */

static struct cached_route *add_route(struct route_cache *cache, struct slice topic)
{
    if (cache->by_topic.count >= ROUTE_CACHE_TOPICS_MAX) forget_unused(cache, 0);
    struct cached_route *route = must_alloc(sizeof *route);
    *route = (struct cached_route){.cache = cache, .topic = must_dup(topic)};
    list_init(&route->waiters);
    map_put(&cache->by_topic, topic, route);
    if (!cache->sweep.armed) timer_start(tasks_of(cache), &cache->sweep, SWEEP_MS);
    return route;
}

/* A route in use is renewed at half its age, so steady traffic never waits for a name server. */
void route_cache_find(struct route_cache *cache, struct slice topic, struct route_waiter *waiter)
{
    struct cached_route *route = map_get(&cache->by_topic, topic) ?: add_route(cache, topic);
    route->used_ms = tasks_mono_ms(tasks_of(cache));
    int64_t age_ms = route->is_doubted ? ROUTE_FRESH_MS : route->used_ms - route->asked_ms;
    if (!route->queues || (age_ms >= ROUTE_FRESH_MS && !route->is_unconfirmed)) {
        list_add(&route->waiters, &waiter->node);
        if (!route->lookup) start_lookup(route);
        return;
    }
    struct topic_queues *queues = topic_queues_ref(route->queues);
    if (age_ms >= ROUTE_FRESH_MS / 2 && !route->lookup) start_lookup(route);
    waiter->done(waiter, NULL, queues);
    topic_queues_unref(queues);
}

void route_cache_doubt(struct route_cache *cache, struct slice topic)
{
    struct cached_route *route = map_get(&cache->by_topic, topic);
    if (route) route->is_doubted = true;
}
