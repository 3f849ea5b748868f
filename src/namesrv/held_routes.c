/* held_routes.c: lets route requests wait for the end of an election (invariant N6).
 *
 * Remoting clients ask for a route every 30 s and keep what they get. A route without a master
 * would stop their sends to that group until the next poll, although the election takes a second.
 */
#include "namesrv/state.h"

#include <stdlib.h>

/* The hold is shorter than the clients' request timeout of 3 s. */
enum {
    ELECTION_WAIT_MS = 2000,
    HELD_ROUTES_MAX = 10000,
    HELD_ROUTE_BYTES_MAX = 2048,
    CHECK_MS = 100
};

struct held_route {
    struct list_node node;
    struct call *call;
    struct frame *frame; /* a copy, which the call points to */
    int64_t until_ms;
};

static void answer(struct namesrv *ns, struct held_route *held)
{
    list_remove(&held->node);
    ns->held.count--;
    route_answer(ns, held->call);
    free(held->frame);
    free(held);
}

static bool is_electing(const struct namesrv *ns, struct slice topic, int64_t now_ms)
{
    /* The topic vanishes for a moment if the only follower registers again as the master. */
    return !route_table_has_topic(ns->routes, topic) ||
           route_table_master_lost_ms(ns->routes, topic) > now_ms - ELECTION_WAIT_MS;
}

/* Each topic is examined once, because it may have a thousand groups and as many requests. */
static void on_check(void *ctx)
{
    struct namesrv *ns = ctx;
    int64_t now_ms = tasks_mono_ms(ns->tasks);
    bool yes = true, no = false;
    struct map electing = MAP_EMPTY; /* topic -> &yes or &no */
    LIST_EACH(&ns->held.requests, node) {
        struct held_route *held = LIST_OWNER(node, struct held_route, node);
        struct slice topic = frame_get(held->frame, SLICE("topic"));
        bool *waits = map_get(&electing, topic);
        if (!waits) {
            waits = is_electing(ns, topic, now_ms) ? &yes : &no;
            map_put(&electing, topic, waits);
        }
        if (!*waits || now_ms >= held->until_ms) answer(ns, held);
    }
    map_done(&electing);
    if (ns->held.count) timer_start(ns->tasks, &ns->held.check, CHECK_MS);
}

void held_routes_check_soon(struct namesrv *ns)
{
    if (ns->held.count) timer_start(ns->tasks, &ns->held.check, 0);
}

void held_routes_init(struct namesrv *ns)
{
    list_init(&ns->held.requests);
    timer_init(&ns->held.check, on_check, ns);
}

bool held_routes_take(struct namesrv *ns, struct call *call)
{
    struct slice topic = frame_get(call->frame, SLICE("topic"));
    int64_t lost_ms = topic.n ? route_table_master_lost_ms(ns->routes, topic) : INT64_MIN;
    if (lost_ms <= call->begun_ms - ELECTION_WAIT_MS) return false;
    if (ns->held.count == HELD_ROUTES_MAX || frame_copy_bytes(call->frame) > HELD_ROUTE_BYTES_MAX)
        return false;
    struct held_route *held = must_zero(sizeof *held);
    held->call = call;
    held->frame = frame_copy(call->frame);
    call->frame = held->frame;
    call->body = held->frame->body;
    held->until_ms = lost_ms + ELECTION_WAIT_MS;
    list_add(&ns->held.requests, &held->node);
    ns->held.count++;
    if (!ns->held.check.armed) timer_start(ns->tasks, &ns->held.check, CHECK_MS);
    return true;
}

void held_routes_done(struct namesrv *ns)
{
    timer_stop(ns->tasks, &ns->held.check);
    LIST_EACH(&ns->held.requests, node)
        answer(ns, LIST_OWNER(node, struct held_route, node));
}
