#include "broker/members/guests.h"

#include "base/memory_budget.h"
#include "codec/subscription_set.h"

#include <stdlib.h>

static struct buf key_of(struct slice group, struct slice client_id)
{
    struct buf key = BUF_EMPTY;
    buf_put_counted(&key, group);
    buf_put_slice(&key, client_id);
    return key;
}

static void guest_free(void *guest)
{
    struct guest *g = guest;
    if (!g) return;
    memory_count(MEMORY_TABLES, -(int64_t)g->arena.total);
    arena_done(&g->arena);
    free(g);
}

void guests_done(struct guests *g)
{
    map_done_with(&g->table, guest_free);
    map_done(&g->proxies);
}

static void remove_unlisted(struct guests *g, const struct rpc_conn *conn)
{
    struct map_entry *e;
    for (size_t at = 0; g->table.count && (e = map_next(&g->table, &at));) {
        struct guest *guest = e->value;
        if (guest->is_listed) guest->is_listed = false;
        else if (guest->conn == conn) guest_free(map_remove(&g->table, e->key));
    }
}

void guests_closed(struct guests *g, const struct rpc_conn *conn)
{
    uint64_t id = rpc_conn_id(conn);
    /* The close of an ordinary client must not walk the table. */
    if (map_remove(&g->proxies, slice_of(&id, sizeof id))) remove_unlisted(g, conn);
}

/* Returns false if the guest is new, or has changed. */
static bool keep(struct guests *g, const struct rpc_conn *conn, const struct guest_row *row)
{
    struct guest *guest = (struct guest *)guests_find(g, row->group, row->client_id);
    if (!guest || guest->conn != conn) return false;
    struct guest_row *old = &guest->row;
    old->held = row->held;
    old->held_ms = row->held_ms;
    old->stalled_ms = row->stalled_ms;
    old->is_idle = row->is_idle;
    guest->is_listed = old->version == row->version && old->simple == row->simple && slice_eq(old->address, row->address) &&
                       slice_eq(old->language, row->language) && slice_eq(old->subscription, row->subscription) &&
                       slice_eq(old->subscription_id, row->subscription_id);
    return guest->is_listed;
}

static void add(struct guests *g, struct rpc_conn *conn, const struct guest_row *row)
{
    struct buf key = key_of(row->group, row->client_id);
    struct guest *guest = must_zero(sizeof *guest);
    guest->conn = conn;
    guest->is_listed = true;
    guest->arena = ARENA_EMPTY;
    guest->row = (struct guest_row){
        arena_copy(&guest->arena, row->address), arena_copy(&guest->arena, row->client_id), arena_copy(&guest->arena, row->group),
        arena_copy(&guest->arena, row->language), row->version,
        row->simple, arena_copy(&guest->arena, row->subscription), row->held, row->held_ms, row->stalled_ms, row->is_idle,
        arena_copy(&guest->arena, row->subscription_id),
    };
    memory_count(MEMORY_TABLES, (int64_t)guest->arena.total);
    guest_free(map_put(&g->table, buf_slice(&key), guest));
    buf_done(&key);
}

void guests_told(struct guests *g, struct rpc_conn *conn, const struct guest_list *list)
{
    uint64_t id = rpc_conn_id(conn);
    map_put(&g->proxies, slice_of(&id, sizeof id), g);
    for (size_t i = 0; i < list->rows.count; i++) {
        const struct guest_row *row = &list->rows.items[i];
        if (row->group.n && row->client_id.n && !keep(g, conn, row) && memory_level(MEMORY_TABLES, 0) < MEMORY_FULL) add(g, conn, row);
    }
    remove_unlisted(g, conn);
}

const struct guest *guests_find(const struct guests *g, struct slice group, struct slice client_id)
{
    struct buf key = key_of(group, client_id);
    const struct guest *guest = map_get(&g->table, buf_slice(&key));
    buf_done(&key);
    return guest;
}

static void add_subscription(const struct class_filter *filter, struct arena *arena,
                             struct map *topics, struct consumer_connections *reply)
{
    if (map_get(topics, filter->topic)) return;
    struct slice topic = arena_copy(arena, filter->topic);
    struct slice expression = arena_copy(arena, filter->expression);
    struct subscription parsed = {.topic = topic, .expression = expression, .type = SLICE("SQL92")};
    if (!topic.n || expression.n != filter->expression.n) return;
    if (subscription_is_tag(filter->type)) {
        err_t e = subscription_parse(topic, expression, arena, &parsed);
        if (e) {
            err_drop(e, "a receive with this filter reports the error");
            return;
        }
    }
    struct subscription *slot = arena_list_add(arena, (void **)&reply->subscriptions.items,
                                               &reply->subscriptions.count, sizeof *slot);
    if (slot) *slot = parsed;
    map_put(topics, topic, reply);
}

void guests_describe(const struct guests *g, struct slice group, struct arena *arena,
                     struct consumer_connections *reply)
{
    struct map topics = MAP_EMPTY;
    const struct guest *guest;
    bool all_simple = true;
    for (size_t i = 0; i < reply->subscriptions.count; i++)
        map_put(&topics, reply->subscriptions.items[i].topic, reply);
    for (size_t at = 0; (guest = guests_next(g, group, &at));) {
        struct subscription_set *set = NULL;
        all_simple &= guest->row.simple;
        if (!guest->row.subscription.n) continue;
        err_drop(subscription_set_parse(guest->row.subscription, &set), "it is not shown");
        for (size_t i = 0; set && i < set->count; i++)
            add_subscription(&set->filters[i], arena, &topics, reply);
        free(set);
    }
    map_done(&topics);
    /* The Java proxy registers a SimpleConsumer with this type too. */
    if (reply->type != CONSUME_NONE) return;
    reply->type = all_simple ? CONSUME_ACTIVELY : CONSUME_PASSIVELY;
    reply->simple = all_simple;
}

const struct guest *guests_next(const struct guests *g, struct slice group, size_t *at)
{
    struct map_entry *e;
    while ((e = map_next(&g->table, at)))
        if (slice_eq(((const struct guest *)e->value)->row.group, group)) return e->value;
    return NULL;
}
