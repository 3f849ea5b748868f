#include "codec/route_layout.h"

#include "base/map.h"

#include <stdlib.h>

static bool parse_range(struct slice text, struct write_range *out)
{
    *out = (struct write_range){0};
    return slice_split(&text, ':', &out->broker) && out->broker.n &&
           slice_to_i32(text, &out->count) && out->count >= 0;
}

/* Returns false if the list is malformed or too long. */
static bool count_ranges(struct slice list, size_t *out_count)
{
    struct write_range range;
    size_t count = 0, queues = 0;
    for (struct slice text; list.n && slice_split(&list, ';', &text); count++) {
        if (!parse_range(text, &range)) return false;
        queues += (size_t)range.count;
        if (queues > LAYOUT_QUEUES_MAX) return false;
    }
    *out_count = count;
    return true;
}

bool route_layout_parse(struct slice text, struct slice *out_id, struct route_layout *out)
{
    struct slice id, number;
    int64_t version;
    size_t count;
    if (!slice_split(&text, '/', &id) || !slice_split(&text, '/', &number)) return false;
    if (!slice_to_i64(number, &version) || version < 1 || !count_ranges(text, &count)) return false;
    *out_id = id;
    *out = (struct route_layout){version, text};
    return true;
}

int64_t route_layout_version(const struct topic_route *route, bool is_keyed)
{
    if (!route->layout) return 0;
    return is_keyed ? route->layout->version : LAYOUT_UNKEYED;
}

static int compare_ranges(const void *left, const void *right)
{
    const struct write_range *a = left, *b = right;
    return slice_compare(a->broker, b->broker);
}

static void add_range(struct write_ranges *ranges, struct write_range range)
{
    if (range.count <= 0) return;
    ranges->items[ranges->count++] = range;
    ranges->queue_count += (size_t)range.count;
}

static void list_live(const struct topic_route *route, struct write_ranges *live)
{
    struct map brokers = MAP_EMPTY;
    for (size_t i = 0; i < route->brokers.count; i++)
        map_put(&brokers, route->brokers.items[i].name, &route->brokers.items[i]);
    for (size_t i = 0; i < route->queues.count; i++) {
        const struct route_queues *part = &route->queues.items[i];
        const struct route_broker *broker = map_get(&brokers, part->broker);
        struct slice master = route_master_named(broker, broker != NULL, part->broker);
        if (master.n && part->perm & PERM_WRITE)
            add_range(live, (struct write_range){part->broker, part->write_queues, master});
    }
    map_done(&brokers);
    qsort(live->items, live->count, sizeof *live->items, compare_ranges);
}

/* An awaited group keeps its place, so that a repeat with a key finds its first copy. */
static void list_awaited(const struct route_dedup *dedup, struct write_ranges *ranges)
{
    size_t live_count = ranges->count;
    for (size_t i = 0; i < dedup->awaited.count; i++) {
        const struct route_queues *part = &dedup->awaited.items[i];
        struct write_range range = {part->broker, part->write_queues};
        if (!bsearch(&range, ranges->items, live_count, sizeof range, compare_ranges))
            add_range(ranges, range);
    }
    qsort(ranges->items, ranges->count, sizeof *ranges->items, compare_ranges);
}

static void list_layout(struct slice list, const struct write_ranges *live,
                        struct write_ranges *ranges)
{
    struct write_range range;
    for (struct slice text; slice_split(&list, ';', &text) && parse_range(text, &range);) {
        const struct write_range *found =
            bsearch(&range, live->items, live->count, sizeof range, compare_ranges);
        if (found) range.master = found->master;
        add_range(ranges, range);
    }
}

err_t write_ranges_build(const struct topic_route *route, struct arena *arena,
                         struct write_ranges *out)
{
    size_t count = route->dedup ? route->dedup->awaited.count : 0;
    if (route->layout && !count_ranges(route->layout->queues, &count))
        return err_new(ERR_BODY,
                       "a route's layout must be BROKER:COUNT;BROKER:COUNT, with at most %d queues",
                       LAYOUT_QUEUES_MAX);
    struct write_range *room = arena_take(arena, (route->queues.count + count + 1) * sizeof *room);
    if (!room) return err_new(ERR_OUT_OF_MEMORY, NULL);
    struct write_ranges live = {room}, layout = {room + route->queues.count};
    list_live(route, &live);
    if (route->layout) list_layout(route->layout->queues, &live, &layout);
    if (!route->layout && route->dedup) list_awaited(route->dedup, &live);
    *out = route->layout ? layout : live;
    return NULL;
}
