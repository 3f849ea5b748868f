/* A route as the proxy uses it: brokers that can be reached, queues in the order of their names. */
#include "proxy/state.h"
#include "proxy/routing/zone.h"
#include "net/loop.h"

#include <stdlib.h>

struct route *route_ref(struct route *r)
{
    r->refs++;
    return r;
}

void route_unref(struct route *r)
{
    if (!r || --r->refs) return;
    arena_done(&r->arena);
    free(r);
}

static const struct route_broker *find_addresses(const struct topic_route *route, struct slice name)
{
    for (size_t i = 0; i < route->brokers.count; i++)
        if (slice_eq(route->brokers.items[i].name, name)) return &route->brokers.items[i];
    return NULL;
}

/* The master's, or that of the smallest id. */
static struct slice main_address(const struct route_broker *b, bool *has_master)
{
    const struct id_text *best = NULL;
    for (size_t i = 0; b && i < b->addresses.count; i++)
        if (!best || b->addresses.items[i].id < best->id) best = &b->addresses.items[i];
    *has_master = best && best->id == 0;
    return best ? best->text : (struct slice){NULL, 0};
}

static bool add_parts(struct proxy *p, struct route *r)
{
    r->parts = arena_take(&r->arena, (r->data.queues.count + 1) * sizeof *r->parts);
    if (!r->parts) return false;
    for (size_t i = 0; i < r->data.queues.count; i++) {
        struct route_part *part = &r->parts[r->part_count++];
        part->queues = &r->data.queues.items[i];
        part->is_static = r->logical.count;
        part->addresses = find_addresses(&r->data, part->queues->broker);
        struct slice address = main_address(part->addresses, &part->has_master);
        if (part->has_master) address = brokers_choose_address(&p->brokers, part->addresses, address);
        if (address.n) part->broker = brokers_put(&p->brokers, part->queues->broker, address);
        if (address.n) part->broker->lacks_master = !part->has_master;
        if (address.n && (!part->has_master || part->addresses->addresses.count > 1))
            part->broker->is_replicated = true;
        for (size_t k = 0; address.n && k < part->addresses->addresses.count; k++)
            loop_resolve_ahead(p->loop, part->addresses->addresses.items[k].text);
    }
    return true;
}

const struct route_part *route_find_part(const struct route *r, struct slice broker)
{
    for (size_t i = 0; broker.p && i < r->part_count; i++)
        if (slice_eq(r->parts[i].queues->broker, broker)) return &r->parts[i];
    return NULL;
}

/* A queue without a broker stays in the list, so that no message group changes its queue. */
static bool add_logical_writable(struct route *r)
{
    r->writable = arena_take(&r->arena, r->logical.count * sizeof *r->writable);
    for (size_t id = 0; r->writable && id < r->logical.count; id++) {
        const struct route_part *part = route_find_part(r, r->logical.queues[id].writer);
        bool takes_writes = part && part->has_master && part->broker && part->queues->perm & PERM_WRITE;
        r->writable[r->writable_count++] = (struct write_queue){takes_writes ? part : NULL, (int32_t)id, r->logical.queues[id].writer};
    }
    return r->writable;
}

/* Every producer must come to the same queue for a message group: so they stand in one order. */
static bool add_writable(struct route *r, const struct write_ranges *ranges)
{
    if (r->logical.count) return add_logical_writable(r);
    r->writable = arena_take(&r->arena, (ranges->queue_count + 1) * sizeof *r->writable);
    if (!r->writable) return false;
    for (size_t i = 0; i < ranges->count; i++) {
        const struct write_range *range = &ranges->items[i];
        const struct route_part *part = range->master.p ? route_find_part(r, range->broker) : NULL;
        if (part && !part->broker) part = NULL;
        for (int32_t id = 0; id < range->count; id++) r->writable[r->writable_count++] = (struct write_queue){part, id, range->broker};
    }
    return true;
}

err_t route_make(struct proxy *p, struct slice topic, const struct topic_route *data, struct route **out)
{
    struct route *r = must_zero(sizeof *r);
    r->refs = 1;
    r->arena = ARENA_EMPTY;
    err_t e = cluster_route_copy(data, &r->arena, &r->data);
    if (!e) route_keep_zone(&r->data, p->options.zone);
    if (!e && (!r->data.queues.count || !r->data.brokers.count))
        e = err_new(ERR_TOPIC_NOT_FOUND, "No topic route info in name server for the topic: %.*s", SLICE_ARG(topic));
    if (!e) e = logical_route_build(&r->data, &r->arena, &r->logical);
    struct write_ranges ranges = {0};
    if (!e) e = write_ranges_build(&r->data, &r->arena, &ranges);
    if (!e && !(add_parts(p, r) && add_writable(r, &ranges))) e = err_new(ERR_OUT_OF_MEMORY, NULL);
    if (e) {
        route_unref(r);
        return e;
    }
    r->next_write = r->writable_count ? random_below(&p->random, (uint32_t)r->writable_count) : 0;
    r->next_read = random_below(&p->random, (uint32_t)r->part_count);
    *out = r;
    return NULL;
}

bool route_part_is_readable(const struct route_part *part)
{
    return part->queues->perm & PERM_READ && (part->queues->read_queues > 0 || part->is_static) && part->broker;
}
