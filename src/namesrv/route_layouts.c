#include "namesrv/route_layouts.h"

#include "base/memory_budget.h"
#include "codec/route_layout.h"

/* Higher versions come from changes (meta/topic_layout.h). */
enum { FIRST_VERSION_MAX = INT32_MAX };

/* Equal registrations share one, because its size grows with the number of groups. */
struct shared_layout {
    size_t references;
    struct slice text, id;
    struct route_layout layout;
    bool reroutes;
    uint8_t bytes[];
};

void shared_layout_unref(struct shared_layout *layout)
{
    if (layout && !--layout->references) memory_table_free(layout);
}

static void assign(struct shared_layout **place, struct shared_layout *layout)
{
    if (layout) layout->references++;
    shared_layout_unref(*place);
    *place = layout;
}

/* Returns NULL if the text is malformed. */
static struct shared_layout *new_layout(struct slice text, bool reroutes)
{
    struct shared_layout *shared = memory_table_add(must_zero(sizeof *shared + text.n));
    shared->text = slice_of(memcpy(shared->bytes, text.p, text.n), text.n);
    shared->reroutes = reroutes;
    if (route_layout_parse(shared->text, &shared->id, &shared->layout)) return shared;
    memory_table_free(shared);
    return NULL;
}

static bool is_same(const struct shared_layout *layout, struct slice text, bool reroutes)
{
    return layout ? slice_eq(layout->text, text) && layout->reroutes == reroutes : !text.n;
}

bool entry_set_layout(struct entry *entry, const struct topic_config *config)
{
    struct slice text = topic_attribute(config, LAYOUT_ATTRIBUTE);
    bool reroutes = slice_eq(topic_attribute(config, SLICE("order.when.absent")), SLICE("reroute"));
    struct shared_layout **last = &entry->topic->last_layout;
    if (is_same(entry->layout, text, reroutes)) return false;
    if (!is_same(*last, text, reroutes)) assign(last, text.n ? new_layout(text, reroutes) : NULL);
    assign(&entry->layout, *last);
    return true;
}

/* Returns NULL if there is none, or if separate masters or clusters each have their own. */
static const struct shared_layout *find_newest(const struct topic *topic)
{
    const struct shared_layout *newest = NULL;
    LIST_EACH(&topic->entries, node) {
        const struct shared_layout *own = entry_of(node)->layout;
        if (!own) continue;
        if (newest && !slice_eq(own->id, newest->id)) return NULL;
        if (!newest || own->layout.version > newest->layout.version) newest = own;
    }
    return newest;
}

static bool lists_group(const struct write_ranges *ranges, const struct group *group)
{
    for (size_t i = 0; i < ranges->count; i++) {
        if (slice_eq(ranges->items[i].broker, slice_text(group->name))) return true;
    }
    return false;
}

/* A layout would take all sends away from a broker outside it, such as a Java broker. It would also
 * let official producers write to a topic that is read-only everywhere. */
static bool suits_topic(const struct write_ranges *ranges, const struct topic *topic)
{
    bool is_writable = false;
    LIST_EACH(&topic->entries, node) {
        const struct entry *entry = entry_of(node);
        is_writable |= !group_has_master(entry->group);
        if (!(entry->perm & PERM_WRITE)) continue;
        is_writable = true;
        if (entry->write_queues > 0 && !entry->layout && !lists_group(ranges, entry->group))
            return false;
    }
    return is_writable && ranges->count;
}

/* Returns the range at *at or the next one that takes sends, and moves *at past it; or NULL. */
static const struct write_range *next_open(const struct write_ranges *ranges, size_t *at)
{
    for (size_t tried = 0; tried < ranges->count; tried++) {
        const struct write_range *range = &ranges->items[(*at)++ % ranges->count];
        if (range->master.p) return range;
    }
    return NULL;
}

/* Fills the places of absent groups with queues of the next ones, so that no other key moves. */
static void reroute(const struct write_ranges *ranges, struct arena *arena, struct slice *list)
{
    struct buf text = BUF_EMPTY;
    if (!next_open(ranges, &(size_t){0})) return;
    for (size_t i = 0; i < ranges->count; i++) {
        size_t at = i;
        for (int32_t left = ranges->items[i].count; left > 0;) {
            const struct write_range *open = next_open(ranges, &at);
            int32_t count = open->count < left ? open->count : left;
            buf_printf(&text, "%s%.*s:%d", text.n ? ";" : "", SLICE_ARG(open->broker), count);
            left -= count;
        }
    }
    *list = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
}

static bool is_of_separate_master(const struct shared_layout *layout,
                                  const struct topic_route *route)
{
    for (size_t i = 0; i < route->queues.count; i++) {
        if (slice_eq(route->queues.items[i].broker, layout->id)) return true;
    }
    return false;
}

/* The layout of the last separate master would take over the keys of the awaited ones. */
static bool omits_awaited(const struct shared_layout *layout, const struct topic_route *route)
{
    for (size_t i = 0; route->dedup && i < route->dedup->awaited.count; i++) {
        const struct route_queues *part = &route->dedup->awaited.items[i];
        if (part->write_queues && !slice_eq(part->broker, layout->id))
            return is_of_separate_master(layout, route);
    }
    return false;
}

/* A resize or drain does not update the operator's list. But a separate master, whose layout has
 * its name as the id, cannot speak for the others in that list while they are down. */
static bool replaces_order(const struct shared_layout *newest, const struct topic_route *route)
{
    if (newest->layout.version <= FIRST_VERSION_MAX) return !route->order.n;
    bool is_separate = is_of_separate_master(newest, route);
    struct slice rest = route->order, range, broker;
    while (is_separate && rest.n && slice_split(&rest, ';', &range)) {
        if (slice_split(&range, ':', &broker) && !slice_eq(broker, newest->id)) return false;
    }
    return true;
}

void route_add_layout(const struct topic *topic, struct arena *arena, struct topic_route *route)
{
    const struct shared_layout *newest = find_newest(topic);
    struct write_ranges ranges;
    if (!newest || route->mappings.count || omits_awaited(newest, route)) return;
    route->layout = arena_take(arena, sizeof *route->layout);
    *route->layout = newest->layout;
    err_t e = write_ranges_build(route, arena, &ranges);
    if (e || !suits_topic(&ranges, topic)) {
        err_drop(e, "senders use the live groups");
        route->layout = NULL;
        return;
    }
    if (newest->reroutes) reroute(&ranges, arena, &route->layout->queues);
    if (replaces_order(newest, route)) route->order = route->layout->queues;
}
