#include "console/messaging/exchange.h"

#include "base/memory_budget.h"
#include "http/capacity.h"
#include "os/random.h"

#include <stdlib.h>

/* A route in use is renewed at half its age, so steady traffic never waits for a name server. */
static const struct route_policy route_policy = {
    .renew_ms = 500, .fresh_ms = 1000, .unused_ms = 60000, .timeout_ms = 2000, .topics_max = 4096};

static void send_report(void *links, struct slice broker, struct slice address,
                        struct link_request *request, struct rpc_request message)
{
    (void)broker;
    links_send(links, address, request, message);
}

struct messaging *messaging_new(const struct api_options *options)
{
    struct messaging *messaging = must_alloc(sizeof *messaging);
    uint64_t seed = random_seed();
    *messaging = (struct messaging){
        .options = options,
        .tasks = rpc_tasks(options->loop),
        .name_servers.connector = {options->loop, options->tls},
        .watches = MAP_EMPTY,
        .next_id = {{.ip = {127, 0, 0, 1}}, (uint16_t)seed, (uint32_t)(seed >> 16)},
    };
    name_servers_set(&messaging->name_servers, slice_text(options->namesrv));
    links_init(&messaging->links, options->loop, options->tls);
    route_cache_init(&messaging->routes, &messaging->name_servers, route_policy);
    list_init(&messaging->exchanges);
    messaging->loads = user_loads_new(&(struct user_loads_options){
        messaging->tasks, &messaging->name_servers, send_report, &messaging->links});
    return messaging;
}

void messaging_free(struct messaging *messaging)
{
    links_done(&messaging->links);
    name_servers_done(&messaging->name_servers);
    for (struct list_node *node; (node = list_first(&messaging->exchanges));) {
        struct exchange *exchange = LIST_OWNER(node, struct exchange, node);
        exchange->stop(exchange);
    }
    route_cache_done(&messaging->routes);
    map_done(&messaging->watches);
    user_loads_free(messaging->loads);
    pool_done(&messaging->watch_pool);
    for (enum exchange_kind kind = 0; kind < EXCHANGE_KINDS; kind++) {
        pool_done(&messaging->pools[kind]);
    }
    free(messaging);
}

/* Each kind has its own shares, so a user's receives do not keep its acknowledgements out. */
static const char *find_excess_calls(const struct exchange_start *start, enum exchange_kind kind)
{
    const struct messaging *messaging = start->messaging;
    const struct pool *pool = &messaging->pools[kind];
    struct slice user = exchange_holder_of(start);
    int64_t extra = http_extra_capacity(start->http), count = messaging->counts[kind];
    if (kind == EXCHANGE_RECEIVE &&
        !pool_admits_claim(pool, user, MESSAGING_RECEIVES_MAX + extra - count))
        return "too many receives are waiting; try again";
    if (kind == EXCHANGE_WEBHOOK && !pool_admits_claim(pool, user, MESSAGING_WEBHOOKS_MAX - count))
        return "too many webhook calls are under way; try again";
    if ((kind == EXCHANGE_PUBLISH && !pool_admits_claim(pool, user, MESSAGING_CALLS_MAX - count)) ||
        !pool_admits_claim(pool, user, MESSAGING_CALLS_MAX + extra - messaging->exchange_count))
        return "too many calls are publishing or consuming; try again";
    return NULL;
}

static const char *find_excess_bytes(const struct exchange_start *start, enum exchange_kind kind)
{
    const struct pool *pool = &start->messaging->pools[kind];
    struct slice user = exchange_holder_of(start);
    int64_t bytes = exchange_bytes_of(start);
    if (kind != EXCHANGE_RECEIVE) {
        int64_t available = MESSAGING_BODY_BYTES_MAX - start->messaging->body_bytes;
        return pool_admits(pool, user, bytes, available)
                   ? NULL
                   : "too many bytes are being published; try again";
    }
    if (memory_level(MEMORY_REQUESTS, 0) < MEMORY_TIGHT &&
        pool_admits_memory(pool, user, MEMORY_REQUESTS, (size_t)bytes))
        return NULL;
    memory_note_refusal(MEMORY_REQUESTS, "an HTTP receive is refused");
    return "waiting requests hold too much memory (memoryBudgetBytes); try again";
}

/* Returns what there is too much of, or NULL if the call may start. Sets start->load. */
static const char *find_excess(struct exchange_start *start)
{
    enum exchange_kind kind = exchange_kind_of(start->input);
    const char *excess = find_excess_calls(start, kind);
    if (!excess) excess = find_excess_bytes(start, kind);
    if (excess || kind == EXCHANGE_SETTLE || !start->request->user.n) return excess;
    start->load = user_loads_find(start->messaging->loads, start->request->user);
    user_load_sign_with(start->load, slice_text(start->request->credentials->secret_key));
    return user_load_admits(start->load, LOAD_CONNECTIONS) ? NULL
                                                           : load_refusal_text(LOAD_CONNECTIONS);
}

void messaging_serve(struct messaging *messaging, struct http_call *http, struct api_input *input,
                     const struct api_request *request)
{
    struct exchange_start start = {messaging, http, input, request};
    const char *excess = find_excess(&start);
    if (excess) {
        http_add_header(http, "Retry-After", SLICE("1"));
        api_reply_error(http, 429, "TOO_MANY_REQUESTS", excess);
        api_input_done(input);
        return;
    }
    switch (input->route->kind) {
    case API_PUBLISH: publish_start(&start); break;
    case API_WEBHOOK: webhook_send_start(&start); break;
    case API_RECEIVE: receive_start(&start); break;
    default: settle_start(&start); break;
    }
}
