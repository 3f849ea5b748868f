#include "admin/message/writable.h"

#include "codec/bytes/java_hash.h"
#include "codec/bytes/jump_hash.h"
#include "codec/logical_route.h"
#include "codec/route_layout.h"

static struct admin_broker find_master(const struct topic_route *route, struct slice name)
{
    return (struct admin_broker){
        .name = name,
        .address = route_master_named(route->brokers.items, route->brokers.count, name)};
}

static struct writable_queue find_queue(const struct write_range *range, size_t index)
{
    for (; index >= (size_t)range->count; range++)
        index -= (size_t)range->count;
    return (struct writable_queue){{.name = range->broker, .address = range->master},
                                   (int32_t)index};
}

static struct writable_queue choose(const struct topic_route *route,
                                    const struct write_ranges *ranges,
                                    const struct logical_route *logical, struct slice group,
                                    struct writable_queue wish)
{
    struct writable_queue other = {.id = -1};
    bool may_keep = !group.n || (wish.id >= 0 && !logical->count);
    for (size_t i = 0; i < ranges->count; i++) {
        const struct write_range *range = &ranges->items[i];
        if (!range->master.p) continue;
        if (may_keep && slice_eq(range->broker, wish.broker.name) && wish.id < range->count)
            return wish;
        other.broker = (struct admin_broker){.name = range->broker, .address = range->master};
    }
    if (!group.n || !ranges->count) return other;
    size_t index = jump_hash(java_hash(group), logical->count ?: ranges->queue_count);
    if (!logical->count) return find_queue(ranges->items, index);
    return (struct writable_queue){find_master(route, logical->queues[index].writer),
                                   (int32_t)index};
}

err_t writable_choose(const struct topic_route *route, struct slice topic,
                      struct slice message_group, struct writable_queue *queue)
{
    if (!route->queues.count) return NULL;
    struct arena arena = ARENA_EMPTY;
    struct logical_route logical = {.count = 0};
    err_t e = message_group.n ? logical_route_build(route, &arena, &logical) : NULL;
    struct write_ranges ranges = {0};
    if (!e) e = write_ranges_build(route, &arena, &ranges);
    struct writable_queue chosen =
        e ? *queue : choose(route, &ranges, &logical, message_group, *queue);
    arena_done(&arena);
    if (!e && !chosen.broker.address.p && chosen.broker.name.n && (route->layout || route->dedup))
        e = err_new(ERR_NOT_AVAILABLE,
                    "the message group belongs to broker %.*s, which is down or read-only",
                    SLICE_ARG(chosen.broker.name));
    if (!e && !chosen.broker.address.p)
        e = err_new(ERR_REFUSED,
                    "topic \"%.*s\" has no writable queue; 'skylark admin why send' explains it",
                    SLICE_ARG(topic));
    chosen.layout_version = route_layout_version(route, message_group.n);
    if (!e) *queue = chosen;
    return e;
}
