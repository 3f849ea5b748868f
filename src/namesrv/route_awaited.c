#include "namesrv/route_awaited.h"

#include "base/memory_budget.h"
#include "codec/dedup.h"
#include "namesrv/route_entries.h"

#include <stdlib.h>

enum { GROUPS_MAX = 4096, TOPICS_MAX = 100000 };

struct awaited_group {
    char *cluster;
    struct map topics;       /* Name -> int32_t, the number of write queues. */
    bool has_unknown_topics; /* It is then awaited for every topic of its cluster. */
    int64_t lost_ms;         /* INT64_MAX until the next awaited_expire(). */
    int64_t age_ms;          /* As of the last one, so that routes change only there (N9). */
};

static void free_group(void *value)
{
    struct awaited_group *group = value;
    map_done_with(&group->topics, memory_table_free);
    free(group->cluster);
    memory_table_free(group);
}

void awaited_done(struct route_table *t)
{
    map_done_with(&t->awaited, free_group);
}

void route_table_stop_awaiting(struct route_table *t, struct slice group)
{
    struct awaited_group *awaited = map_remove(&t->awaited, group);
    if (!awaited) return;
    t->awaited_topic_count -= awaited->topics.count;
    t->generation++;
    free_group(awaited);
}

/* Returns NULL beyond the limit. */
static struct awaited_group *start_wait(struct route_table *t, struct slice cluster,
                                        struct slice name)
{
    struct awaited_group *group = map_get(&t->awaited, name);
    if (!group) {
        if (t->awaited.count == GROUPS_MAX) return NULL;
        group = memory_table_add(must_zero(sizeof *group));
        group->cluster = must_dup(cluster);
        map_put(&t->awaited, name, group);
    }
    group->lost_ms = INT64_MAX;
    group->age_ms = 0;
    t->generation++;
    return group;
}

void route_table_await(struct route_table *t, struct slice cluster, struct slice group,
                       int64_t age_ms)
{
    struct awaited_group *awaited = start_wait(t, cluster, group);
    if (!awaited) return;
    awaited->has_unknown_topics = true;
    awaited->age_ms = age_ms;
}

static void add_topic(struct route_table *t, struct awaited_group *group, const struct entry *entry)
{
    if (map_get(&group->topics, topic_name(entry->topic))) return;
    if (t->awaited_topic_count == TOPICS_MAX) {
        group->has_unknown_topics = true;
        return;
    }
    int32_t *queues = memory_table_add(must_alloc(sizeof *queues));
    *queues = entry->write_queues;
    map_put(&group->topics, topic_name(entry->topic), queues);
    t->awaited_topic_count++;
}

void awaited_add_group(struct route_table *t, const struct group *group)
{
    struct awaited_group *awaited = NULL;
    struct entry_cursor cursor = {0};
    for (const struct entry *entry; (entry = entry_next_of_group(group, &cursor));) {
        if (!entry->dedup_window_s || !(entry->perm & PERM_WRITE) || entry->write_queues <= 0)
            continue;
        if (!awaited) awaited = start_wait(t, slice_text(group->cluster), slice_text(group->name));
        if (awaited) add_topic(t, awaited, entry);
    }
}

void awaited_remove_topic(struct route_table *t, struct slice topic, struct slice cluster)
{
    struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&t->awaited, &at));) {
        struct awaited_group *group = entry->value;
        if (cluster.n && !slice_eq(slice_text(group->cluster), cluster)) continue;
        int32_t *queues = map_remove(&group->topics, topic);
        if (!queues) continue;
        memory_table_free(queues);
        t->awaited_topic_count--;
        t->generation++;
    }
}

void awaited_expire(struct route_table *t, int64_t now_ms)
{
    struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&t->awaited, &at));) {
        struct awaited_group *group = entry->value;
        if (group->lost_ms == INT64_MAX) group->lost_ms = now_ms - group->age_ms;
        group->age_ms = now_ms - group->lost_ms;
        t->generation++;
        if (group->age_ms / 1000 > DEDUP_WINDOW_MAX_S) route_table_stop_awaiting(t, entry->key);
    }
}

static bool is_in_cluster(const struct topic *topic, const char *cluster)
{
    LIST_EACH(&topic->entries, node) {
        if (!strcmp(entry_of(node)->group->cluster, cluster)) return true;
    }
    return false;
}

static void list_awaited(const struct route_table *t, const struct topic *topic,
                         struct route_dedup *dedup)
{
    struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&t->awaited, &at));) {
        const struct awaited_group *group = entry->value;
        const struct entry *listed = entry_find(topic, map_get(&t->groups, entry->key));
        if (group->age_ms / 1000 > dedup->window_s || (listed && group_has_master(listed->group)))
            continue;
        const int32_t *queues = map_get(&group->topics, topic_name(topic));
        if (queues || (group->has_unknown_topics && is_in_cluster(topic, group->cluster)))
            dedup->awaited.items[dedup->awaited.count++] =
                (struct route_queues){entry->key, .write_queues = queues ? *queues : 0};
    }
}

void route_add_dedup(const struct route_table *t, const struct topic *topic, struct arena *arena,
                     struct topic_route *route)
{
    int32_t window_s = 0;
    LIST_EACH(&topic->entries, node) {
        if (entry_of(node)->dedup_window_s > window_s) window_s = entry_of(node)->dedup_window_s;
    }
    if (!window_s) return;
    struct route_queues *room = arena_take(arena, (t->awaited.count + 1) * sizeof *room);
    route->dedup = arena_take(arena, sizeof *route->dedup);
    *route->dedup = (struct route_dedup){window_s, {room, 0}};
    list_awaited(t, topic, route->dedup);
}
