#include "proxy/consume/lite_subscription.h"

#include "base/log.h"
#include "codec/remoting/requests.h"
#include "proxy/access/inner.h"
#include "proxy/session/connections.h"

#include <stdlib.h>

/* Longer than any request waits. */
enum { RETIRE_MS = 700000 };
enum { PROBE_MS = 1000, PROBE_TIMEOUT_MS = 3000, RELOCATE_MS = 150 };

struct retired {
    struct list_node node;
    struct rpc_peer *peer;
    int64_t free_ms;
};

void brokers_init(struct brokers *b, struct proxy *p)
{
    b->proxy = p;
    b->by_name = MAP_EMPTY;
    list_init(&b->retired);
}

static void broker_free(void *value)
{
    struct broker_peer *b = value;
    free(b->name);
    free(b->address);
    free(b);
}

static void retired_free(struct retired *r)
{
    list_remove(&r->node);
    rpc_peer_free(r->peer);
    free(r);
}

static void run_retries(void *ctx)
{
    struct broker_peer *b = ctx;
    struct list due;
    timer_stop(b->proxy->tasks, &b->pause);
    list_move(&b->retries, &due);
    while (!list_empty(&due)) {
        struct broker_retry *retry = LIST_OWNER(list_first(&due), struct broker_retry, node);
        list_remove(&retry->node);
        retry->run(retry);
    }
}

void broker_retry_later(struct broker_peer *b, struct broker_retry *retry)
{
    list_add(&b->retries, &retry->node);
    if (b->pause.armed) return;
    timer_start(b->proxy->tasks, &b->pause, BROKER_RETRY_PAUSE_MS);
    facts_locate_broker(&b->proxy->facts, b);
}

void brokers_close(struct brokers *b)
{
    LIST_EACH(&b->retired, node) retired_free(LIST_OWNER(node, struct retired, node));
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->by_name, &at));) {   /* requests end, and look for brokers meanwhile */
        struct broker_peer *broker = e->value;
        struct rpc_peer *peer = broker->peer;
        broker->peer = NULL;
        timer_stop(b->proxy->tasks, &broker->probe);
        timer_stop(b->proxy->tasks, &broker->relocate);
        rpc_peer_free(peer);
        detour_done(&broker->detour);
        run_retries(broker);
    }
}

void brokers_done(struct brokers *b)
{
    map_done_with(&b->by_name, broker_free);
    b->by_name = MAP_EMPTY;
}

/* What brokers ask of us. */
static void handle(void *ctx, struct call *call)
{
    struct broker_peer *b = ctx;
    if (call->code == REQUEST_CHECK_TRANSACTION_STATE) transactions_check(b, call);
    else if (call->code == REQUEST_NOTIFY_UNSUBSCRIBE_LITE) lite_lost(b, call);
    else if (call->oneway) call_drop(call);
    else if (call->code == REQUEST_GET_CONSUMER_RUNNING_INFO) questions_ask_stack(b, call);
    else if (call->code == REQUEST_CONSUME_MESSAGE_DIRECTLY) questions_ask_verify(b, call);
    else if (call->code == REQUEST_GET_CONNECTIONS) proxy_connections_list(b->proxy, call);
    else if (call->code == REQUEST_CLOSE_CONNECTION) proxy_connections_close(b->proxy, call);
    else call_fail(call, err_new(ERR_NOT_SUPPORTED, " request type %d not supported", call->code));
}

struct rpc_peer *brokers_open_peer(struct proxy *p, struct slice address, const struct rpc_service *service,
                                   const struct rpc_options *options)
{
    struct rpc_peer *peer = p->options.connect ? p->options.connect(p->options.connect_ctx, address, service, options) : NULL;
    return peer ? peer : rpc_peer_new(p->loop, address, service, options);
}

struct rpc_peer *brokers_connect(struct proxy *p, struct slice address, const struct rpc_service *service, struct rpc_options o)
{
    o.metrics = p->options.metrics;
    inner_prepare_peer(p, address, &o);
    return brokers_open_peer(p, address, service, &o);
}

bool brokers_is_local(const struct proxy *p, struct slice address)
{
    return p->options.is_in_process && p->options.is_in_process(p->options.connect_ctx, address);
}

static bool is_local(void *proxy, struct slice address) { return brokers_is_local(proxy, address); }

static struct rpc_peer *open_probe(void *proxy, struct slice address)
{
    return brokers_connect(proxy, address, NULL, rpc_options_default());
}

static void relocate(void *ctx)
{
    struct broker_peer *b = ctx;
    facts_locate_broker(&b->proxy->facts, b);
}

/* Each load of a route advances the detour. Once a follower is in use, the route's regular renewals
 * find the way back. A new master is doubted too, because a broken link causes elections. */
struct slice brokers_choose_address(struct brokers *all, const struct route_broker *group, struct slice master)
{
    struct broker_peer *b = brokers_find(all, group->name);
    if (!b || !b->peer || group->addresses.count < 2) return master;
    int64_t now_ms = tasks_mono_ms(all->proxy->tasks);
    if (detour_is_needless(&b->detour, master, now_ms)) {
        detour_done(&b->detour);
        b->is_doubted = false;
        return master;
    }
    b->is_doubted |= !slice_eq(slice_text(b->address), master);
    if (!b->is_doubted) return master;
    struct slice address = detour_choose(&b->detour, group, master, now_ms);
    if (slice_eq(address, master) && !b->relocate.armed) timer_start(all->proxy->tasks, &b->relocate, RELOCATE_MS);
    return address;
}

/* A former master that still answers forwards what it gets, so its requests go on. */
static void on_suspect(void *ctx, struct rpc_peer *peer, bool silent)
{
    struct broker_peer *b = ctx;
    if (peer == b->peer && b->is_replicated) {
        b->is_doubted = true;
        facts_locate_broker(&b->proxy->facts, b);
    }
    if (peer != b->peer && silent) rpc_peer_disconnect(peer);
}

static void on_probe_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    (void)ctx;
    (void)reply;
    err_drop(e, "the peer's watch reports a master that does not answer");
}

/* A long poll on a frozen master looks like an idle one, so the master is asked for something that
 * it answers at once. on_suspect() acts on its silence. */
static void probe_master(void *ctx)
{
    struct broker_peer *b = ctx;
    struct rpc_request probe = {.code = REQUEST_CHECK_CLIENT_CONFIG, .body = SLICE("{}"),
                                .timeout_ms = PROBE_TIMEOUT_MS, .done = on_probe_reply,
                                .prompt = true};
    if (tasks_mono_ms(b->proxy->tasks) >= b->probe_until_ms) return;
    timer_start(b->proxy->tasks, &b->probe, PROBE_MS);
    rpc_peer_request(b->peer, &probe);
}

static void probe_during(struct broker_peer *b, int64_t timeout_ms)
{
    int64_t until_ms = tasks_mono_ms(b->proxy->tasks) + timeout_ms;
    if (until_ms > b->probe_until_ms) b->probe_until_ms = until_ms;
    if (!b->probe.armed) timer_start(b->proxy->tasks, &b->probe, PROBE_MS);
}

static void use_address(struct broker_peer *b, struct slice address)
{
    struct rpc_service service = {.handle = handle, .ctx = b};
    free(b->address);
    b->address = must_dup(address);
    b->peer = brokers_connect(b->proxy, address, &service, rpc_options_default());
    rpc_peer_watch(b->peer, on_suspect, b);
    b->knows_no_guests = b->is_attaching = b->refuses_attach = false;
    questions_changed(&b->proxy->questions);
}

/* Its requests that are under way go on. */
static void retire(struct brokers *all, struct rpc_peer *peer)
{
    struct retired *r = must_zero(sizeof *r);
    r->peer = peer;
    r->free_ms = tasks_mono_ms(all->proxy->tasks) + RETIRE_MS;
    list_add(&all->retired, &r->node);
}

struct broker_peer *brokers_put(struct brokers *all, struct slice name, struct slice address)
{
    struct broker_peer *b = map_get(&all->by_name, name);
    if (b && slice_eq(slice_text(b->address), address)) return b;
    if (b) {
        log_info("broker.moved broker=\"%s\" from=%s to=%.*s", b->name, b->address, SLICE_ARG(address));
        retire(all, b->peer);
        all->proxy->transactions.heartbeat_ms = 0; /* The new master must learn whom to ask. */
    } else {
        b = must_zero(sizeof *b);
        b->proxy = all->proxy;
        b->name = must_dup(name);
        b->detour = (struct detour){open_probe, is_local, all->proxy};
        list_init(&b->retries);
        timer_init(&b->pause, run_retries, b);
        timer_init(&b->relocate, relocate, b);
        timer_init(&b->probe, probe_master, b);
        map_put(&all->by_name, name, b);
    }
    use_address(b, address);
    return b;
}

struct broker_peer *brokers_find(const struct brokers *all, struct slice name) { return map_get(&all->by_name, name); }

void broker_request(struct broker_peer *b, const struct rpc_request *r)
{
    if (b->is_replicated && b->peer && r->done && !r->prompt) probe_during(b, r->timeout_ms);
    proxy_connections_attach(b);
    if (b->peer) rpc_peer_request(b->peer, r);
    else if (r->done) r->done(r->ctx, err_new(ERR_CLOSED, NULL), NULL);
}

void brokers_scan(struct brokers *all)
{
    LIST_EACH(&all->retired, node) {
        struct retired *r = LIST_OWNER(node, struct retired, node);
        if (r->free_ms <= tasks_mono_ms(all->proxy->tasks)) retired_free(r);
    }
}
