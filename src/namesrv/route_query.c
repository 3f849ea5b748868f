#include "namesrv/route_awaited.h"
#include "namesrv/route_layouts.h"

#include <strings.h>

#define ADD(arena, list) arena_list_add(arena, (void **)&(list).items, &(list).count, sizeof *(list).items)

static void add_text(struct arena *arena, void *list, const char *text)
{
    BEAN_LIST(struct slice) *texts = list;
    struct slice *s = ADD(arena, *texts);
    *s = slice_text(text);
}

static void add_addresses(struct arena *arena, const struct group *g, void *list)
{
    BEAN_LIST(struct id_text) *addresses = list;
    for (size_t i = 0; i < g->count; i++) {
        struct id_text *a = ADD(arena, *addresses);
        *a = (struct id_text){g->brokers[i]->id, slice_text(g->brokers[i]->address)};
    }
}

static void fill_broker(struct arena *arena, const struct group *g, struct route_broker *out)
{
    *out = (struct route_broker){.cluster = slice_text(g->cluster), .name = slice_text(g->name),
                                 .enable_acting_master = g->enable_acting_master};
    if (g->zone) out->zone = slice_text(g->zone);
    add_addresses(arena, g, &out->addresses);
}

/* A group without master shows its slave of smallest id as one, if it wants that and its topic can only be read. */
static void show_acting_master(const struct group *g, const struct entry *e, struct route_broker *broker)
{
    if (group_has_master(g) || !g->enable_acting_master || e->perm & PERM_WRITE) return;
    broker->addresses.items[0].id = 0;
}

/* Brokers of other zones are left out, but those without a master. */
static bool in_other_zone(const struct group *g, struct slice zone)
{
    if (!zone.p || !group_has_master(g)) return false;
    const char *own = g->zone ? g->zone : "";
    return strlen(own) != zone.n || strncasecmp(own, (const char *)zone.p, zone.n);
}

static void add_filter_servers(struct arena *arena, const struct group *g, struct topic_route *out)
{
    for (size_t i = 0; i < g->count; i++) {
        const struct broker *b = g->brokers[i];
        if (!b->filter_servers.count) continue;
        struct named_list *named = ADD(arena, out->filter_servers);
        named->name = slice_text(b->address);
        named->texts.items = b->filter_servers.items;
        named->texts.count = b->filter_servers.count;
    }
}

static void add_entry(struct arena *arena, const struct entry *e, bool acting, struct topic_route *out)
{
    struct route_queues *q = ADD(arena, out->queues);
    *q = (struct route_queues){slice_text(e->group->name), e->read_queues, e->write_queues, e->perm, e->sys_flag};
    struct route_broker *broker = ADD(arena, out->brokers);
    fill_broker(arena, e->group, broker);
    if (acting) show_acting_master(e->group, e, broker);
    add_filter_servers(arena, e->group, out);
}

bool route_table_route(const struct route_table *t, const struct route_question *q, struct arena *arena, struct topic_route *out)
{
    const struct topic *topic = map_get(&t->topics, q->topic);
    bool acting = q->acting_master && !slice_starts(q->topic, SLICE("rmq_sys_SYNC_BROKER_MEMBER_"));
    if (!topic) return false;
    arena->limit = SIZE_MAX;
    *out = (struct topic_route){.order = q->order};
    bool is_whole = true;
    LIST_EACH(&topic->entries, node) {
        const struct entry *e = entry_of(node);
        if (!in_other_zone(e->group, q->zone)) add_entry(arena, e, acting, out);
        else is_whole = false;
        if (!e->mapping) continue;
        struct queue_mapping *m = ADD(arena, out->mappings);
        *m = e->mapping->mapping;
        m->broker = slice_text(e->group->name);
    }
    route_add_dedup(t, topic, arena, out);
    if (is_whole) route_add_layout(topic, arena, out);
    return true;
}

uint64_t route_table_generation(const struct route_table *t) { return t->generation; }

bool route_table_has_group(const struct route_table *t, struct slice group)
{
    return map_get(&t->groups, group);
}

size_t route_table_masters(const struct route_table *t) { return t->master_count; }

bool route_table_has_topic(const struct route_table *t, struct slice topic)
{
    return map_get(&t->topics, topic);
}

int64_t route_table_master_lost_ms(const struct route_table *t, struct slice name)
{
    const struct topic *topic = map_get(&t->topics, name);
    int64_t lost_ms = INT64_MIN;
    if (!topic) return lost_ms;
    LIST_EACH(&topic->entries, node) {
        const struct group *g = entry_of(node)->group;
        if (g->is_loss_noted && g->master_lost_ms > lost_ms) lost_ms = g->master_lost_ms;
    }
    return lost_ms;
}

/* `known` maps names to the elements of out->clusters, which has room for all and does not move. */
static struct named_list *find_cluster(struct map *known, struct cluster_info *out, const char *cluster)
{
    struct named_list *found = map_get(known, slice_text(cluster));
    if (found) return found;
    struct named_list *fresh = &out->clusters.items[out->clusters.count++];
    fresh->name = slice_text(cluster);
    map_put(known, fresh->name, fresh);
    return fresh;
}

void route_table_clusters(const struct route_table *t, struct arena *arena, struct cluster_info *out)
{
    struct map_entry *e;
    struct map known = MAP_EMPTY;
    arena->limit = SIZE_MAX;
    *out = (struct cluster_info){.brokers = {NULL, 0}};
    out->clusters.items = arena_take(arena, t->groups.count * sizeof *out->clusters.items);
    for (size_t at = 0; (e = map_next(&t->groups, &at));) {
        const struct group *g = e->value;
        fill_broker(arena, g, ADD(arena, out->brokers));
        add_text(arena, &find_cluster(&known, out, g->cluster)->texts, g->name);
    }
    map_done(&known);
}

void route_table_members(const struct route_table *t, struct slice cluster, struct slice group, struct arena *arena,
                         struct broker_group *out)
{
    const struct group *g = map_get(&t->groups, group);
    arena->limit = SIZE_MAX;
    *out = (struct broker_group){.cluster = cluster, .name = group};
    if (g) add_addresses(arena, g, &out->addresses);
}

static bool in_cluster(const struct topic *topic, struct slice cluster)
{
    LIST_EACH(&topic->entries, node)
        if (slice_eq(slice_text(entry_of(node)->group->cluster), cluster)) return true;
    return false;
}

static bool is_chosen(const struct topic *topic, enum topic_choice choice, struct slice cluster)
{
    if (choice == TOPICS_ALL) return true;
    int32_t flag = entry_of(topic->entries.head.next)->sys_flag;
    switch (choice) {
    case TOPICS_OF_CLUSTER: return in_cluster(topic, cluster);
    case TOPICS_UNIT: return flag & TOPIC_SYS_UNIT;
    case TOPICS_WITH_UNIT_SUB: return flag & TOPIC_SYS_UNIT_SUB;
    default: return !(flag & TOPIC_SYS_UNIT) && flag & TOPIC_SYS_UNIT_SUB;
    }
}

void route_table_topics(const struct route_table *t, enum topic_choice choice, struct slice cluster, struct arena *arena,
                        struct topic_list *out)
{
    struct map_entry *e;
    arena->limit = SIZE_MAX;
    *out = (struct topic_list){.broker_address = {NULL, 0}};
    out->topics.items = arena_take(arena, (t->topics.count + 1) * sizeof *out->topics.items);
    for (size_t at = 0; (e = map_next(&t->topics, &at));)
        if (is_chosen(e->value, choice, cluster)) out->topics.items[out->topics.count++] = arena_copy(arena, e->key);
}

void route_table_system_topics(const struct route_table *t, struct arena *arena, struct topic_list *out)
{
    struct cluster_info info;
    route_table_clusters(t, arena, &info);
    *out = (struct topic_list){.broker_address = {NULL, 0}};
    for (size_t i = 0; i < info.brokers.count; i++) *(struct slice *)ADD(arena, out->topics) = info.brokers.items[i].name;
    for (size_t i = 0; i < info.clusters.count; i++) *(struct slice *)ADD(arena, out->topics) = info.clusters.items[i].name;
    if (info.brokers.count) out->broker_address = info.brokers.items[0].addresses.items[0].text;
}
