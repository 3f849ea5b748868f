#include "broker/breaks/broadcasters.h"

#include "broker/breaks/state.h"

static struct map *all_of(const struct broker *b)
{
    return &feature_breaks(b)->table.broadcasters;
}

struct slice broadcasters_key(struct broker *b, const struct member *member, struct slice topic)
{
    struct buf *key = &feature_breaks(b)->key;
    buf_clear(key);
    buf_printf(key, "%.*s@%s@%s", SLICE_ARG(topic), member->group->name, member->client->id);
    return buf_slice(key);
}

int64_t broadcasters_since(const struct broker *b, struct slice key)
{
    const struct broadcaster *client = map_get(all_of(b), key);
    return client ? client->since_ms : INT64_MAX;
}

bool broadcasters_has_pulled(const struct broker *b, struct slice key, int32_t queue_id)
{
    const struct broadcaster *client = map_get(all_of(b), key);
    return client && broadcaster_has_pulled(client, queue_id);
}

static struct broadcaster *ensure_client(struct broker *b, struct slice key, int64_t since_ms)
{
    if (breaks_is_slave(b)) return NULL;
    struct broadcaster *client = map_get(all_of(b), key);
    if (client) return client;
    client = break_table_add_broadcaster(&feature_breaks(b)->table, key, since_ms);
    if (client) breaks_save_soon(b);
    return client;
}

void broadcasters_expect(struct broker *b, struct slice key, int64_t since_ms)
{
    ensure_client(b, key, since_ms);
}

void broadcasters_note_pull(struct broker *b, struct slice key, int32_t queue_id)
{
    int64_t now_ms = tasks_wall_ms(b->tasks);
    struct broadcaster *client = ensure_client(b, key, now_ms);
    if (!client) return;
    if (broadcaster_has_pulled(client, queue_id) && now_ms - client->seen_ms < BREAK_DAY_MS) return;
    while (client->queues.n <= (size_t)queue_id)
        buf_put_u8(&client->queues, '0');
    client->queues.p[queue_id] = '1';
    client->seen_ms = now_ms;
    breaks_save_soon(b);
}

bool broadcasters_next(const struct broker *b, size_t *at, struct slice *out)
{
    for (const struct map_entry *entry; (entry = map_next(all_of(b), at));) {
        if (!((const struct broadcaster *)entry->value)->queues.n) continue;
        *out = entry->key;
        return true;
    }
    return false;
}

void broadcasters_reset_topic(struct broker *b, struct slice topic)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(all_of(b), &at));) {
        struct broadcaster *client = entry->value;
        if (client->queues.n && slice_eq(client->topic, topic))
            memset(client->queues.p, '0', client->queues.n);
    }
}

void broadcasters_forget(struct broker *b, struct slice group)
{
    /* A full table gives up the clients that are away sooner: some take a new id at each start. */
    int64_t kept_days = all_of(b)->count < BROADCASTERS_MAX ? BREAK_KEPT_DAYS : 2;
    int64_t oldest_ms = tasks_wall_ms(b->tasks) - kept_days * BREAK_DAY_MS;
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(all_of(b), &at));) {
        const struct broadcaster *client = entry->value;
        if (client->seen_ms >= oldest_ms && !slice_eq(client->group, group)) continue;
        broadcaster_free(map_remove(all_of(b), entry->key));
        breaks_save_soon(b);
    }
}
