#include "codec/logical_route.h"

#include "codec/logical_queue.h"

#include <stdlib.h>

static struct slice scope_of(const struct queue_mapping *mapping)
{
    return mapping->scope.n ? mapping->scope : MAPPING_SCOPE_GLOBAL;
}

static int by_epoch(const void *a, const void *b)
{
    const struct queue_mapping *x = a;
    const struct queue_mapping *y = b;
    if (x->epoch != y->epoch) return x->epoch < y->epoch ? -1 : 1;
    return slice_compare(x->broker, y->broker);
}

static struct slice copy_name(struct slice scope, struct arena *arena)
{
    struct buf text = BUF_EMPTY;
    mapping_put_broker_name(scope, &text);
    buf_put_u8(&text, 0);
    struct slice name = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    if (name.p) name.n--;
    return name;
}

static void add_claims(struct logical_route *route, const struct queue_mapping *mapping)
{
    for (size_t i = 0; i < mapping->current.count; i++) {
        int64_t id = mapping->current.items[i].id;
        if (id < 0 || (uint64_t)id >= route->count) continue;
        route->queues[id].leader = mapping->broker;
        if (!route->queues[id].writer.p) route->queues[id].writer = mapping->broker;
    }
}

/* `mappings` is sorted by epoch. A topic has one scope; the newest mapping says which. */
static err_t list_queues(const struct queue_mapping *mappings, size_t count, struct arena *arena,
                         struct logical_route *out)
{
    struct slice scope = scope_of(&mappings[count - 1]);
    int32_t total = 0;
    for (size_t i = 0; i < count; i++) {
        if (mappings[i].total_queues > total) total = mappings[i].total_queues;
    }
    if (total > LOGICAL_QUEUES_MAX) {
        return err_new(ERR_BODY, "the route has %d logical queues, and the limit is %d", total,
                       LOGICAL_QUEUES_MAX);
    }
    struct logical_route route = {.name = copy_name(scope, arena), .count = (size_t)total};
    route.queues = arena_take(arena, (route.count + 1) * sizeof *route.queues);
    if (!route.name.p || !route.queues) return err_new(ERR_OUT_OF_MEMORY, NULL);
    for (size_t i = 0; i < count; i++) {
        if (slice_eq(scope_of(&mappings[i]), scope)) add_claims(&route, &mappings[i]);
    }
    *out = route;
    return NULL;
}

err_t logical_route_build(const struct topic_route *route, struct arena *arena,
                          struct logical_route *out)
{
    size_t count = route->mappings.count;
    if (!count) {
        *out = (struct logical_route){.count = 0};
        return NULL;
    }
    struct queue_mapping *sorted = must_alloc(count * sizeof *sorted);
    memcpy(sorted, route->mappings.items, count * sizeof *sorted);
    qsort(sorted, count, sizeof *sorted, by_epoch);
    err_t e = list_queues(sorted, count, arena, out);
    free(sorted);
    return e;
}

const struct logical_brokers *logical_route_find(const struct logical_route *route,
                                                 struct slice broker, int32_t queue_id)
{
    if (queue_id < 0 || (size_t)queue_id >= route->count) return NULL;
    return slice_eq(broker, route->name) ? &route->queues[queue_id] : NULL;
}

bool logical_route_is_name(struct slice broker)
{
    return slice_starts(broker, SLICE("__syslo__"));
}
