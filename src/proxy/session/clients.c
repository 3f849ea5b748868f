#include "proxy/consume/early.h"
#include "auth/guard.h"
#include "base/client_share.h"
#include "base/memory_budget.h"
#include "proxy/consume/lite_subscription.h"

#include "auth/auth.h"
#include "base/log.h"

#include <stdlib.h>

enum { GOODBYES_MAX = 4096 };   /* between two scans; the streams of further ones are ended when they have been silent for long */
enum { EXPIRED_PER_TURN = 64 };
enum { CLIENT_BYTES = 512, TOPIC_BYTES = 128 };

static void expire_some(void *ctx);

void clients_init(struct clients *c, struct proxy *p)
{
    c->proxy = p;
    c->by_id = c->producers = c->goodbyes[0] = c->goodbyes[1] = MAP_EMPTY;
    c->memory = (struct pool){0};
    list_init(&c->streams);
    timer_init(&c->expire_more, expire_some, c);
}

static void producers_free(void *value)
{
    struct producers *p = value;
    free(p->items);
    free(p);
}

static void leave(struct clients *all, struct client *c, const char *topic)
{
    struct producers *p = map_get(&all->producers, slice_text(topic));
    for (size_t i = 0; p && i < p->count; i++) {
        if (p->items[i] != c) continue;
        p->items[i] = p->items[--p->count];
        break;
    }
    if (p && !p->count) producers_free(map_remove(&all->producers, slice_text(topic)));
}

/* What its settings said. */
static void forget_settings(struct clients *all, struct client *c)
{
    for (size_t i = 0; i < c->topic_count; i++) {
        leave(all, c, c->topics[i]);
        memory_table_free(c->topics[i]);
    }
    free(c->topics);
    free(c->group);
    free(c->lite_parent);
    memory_table_free(c->subscription);
    c->subscription = NULL;
    c->topics = NULL;
    c->topic_count = c->topic_cap = 0;
    c->group = c->lite_parent = NULL;
}

static void client_free(struct clients *all, struct client *c)
{
    poll_forget_client(c);
    forget_settings(all, c);
    if (c->stream) c->stream->client = NULL;
    pool_claim_release(&c->memory);
    free(c->id);
    memory_table_free(c);
}

void clients_done(struct clients *all)
{
    struct map_entry *e;
    if (all->expire_more.armed) timer_stop(all->proxy->tasks, &all->expire_more);
    for (size_t at = 0; (e = map_next(&all->by_id, &at));) {
        handles_drop(&all->proxy->handles, e->value);
        client_free(all, e->value);
    }
    LIST_EACH(&all->streams, node) {
        list_remove(node);
        free(LIST_OWNER(node, struct stream_of_client, node));
    }
    pool_done(&all->memory);
    map_done(&all->by_id);
    map_done_with(&all->producers, producers_free);
    map_done(&all->goodbyes[0]);
    map_done(&all->goodbyes[1]);
}

struct client *clients_find(const struct clients *all, struct slice id) { return map_get(&all->by_id, id); }

void client_note_call(struct client *client)
{
    if (client) client->presence = (struct presence){.excluded_s = client->presence.excluded_s};
}

void client_note_cut(struct client *client)
{
    if (!client) return;
    client->presence.is_cut = true;
    handles_note_cut(client);
}

size_t client_topic_bytes(struct slice topic, struct slice expression) { return TOPIC_BYTES + 2 * topic.n + expression.n; }

static struct slice find_counted_user(const struct proxy *p, const struct principal *principal)
{
    if (!principal->user_id || guard_is_super(p->access.guard, principal)) return SLICE("");
    return guard_user_name(p->access.guard, principal);
}

struct client *clients_put(struct clients *all, struct slice id, const struct principal *principal, size_t settings_bytes)
{
    struct client *c = map_get(&all->by_id, id);
    struct slice user = find_counted_user(all->proxy, principal);
    size_t bytes = CLIENT_BYTES + id.n + settings_bytes, held = c && c->memory.amount > 0 ? (size_t)c->memory.amount : 0;
    if (bytes > held && !client_share_admits(&all->memory, user, bytes - held)) return NULL;
    if (c) {
        forget_settings(all, c);
    } else {
        c = memory_table_add(must_zero(sizeof *c));
        c->id = must_dup(id);
        list_init(&c->handles);
        list_init(&c->unconfirmed);
        list_init(&c->polls);
        map_put(&all->by_id, id, c);
        proxy_count(all->proxy, METRIC_PROXY_CLIENTS, 1);
        early_wake(all->proxy, id);
    }
    c->principal = *principal;
    pool_claim_set(&c->memory, &all->memory, user, (int64_t)bytes);
    c->seen_ms = tasks_mono_ms(all->proxy->tasks);
    return c;
}

static struct producers *producers_of(struct clients *all, struct slice topic)
{
    struct producers *p = map_get(&all->producers, topic);
    if (p) return p;
    p = must_zero(sizeof *p);
    map_put(&all->producers, topic, p);
    return p;
}

static void *grow(void *items, size_t *cap, size_t size)
{
    *cap = *cap ? *cap * 2 : 4;
    items = realloc(items, *cap * size);
    if (!items) abort();
    return items;
}

void client_produces(struct clients *all, struct client *c, struct slice topic)
{
    struct producers *p = producers_of(all, topic);
    if (p->count && p->items[p->count - 1] == c) return;   /* named twice: its topics are added in one go */
    if (c->topic_count == c->topic_cap) c->topics = grow(c->topics, &c->topic_cap, sizeof *c->topics);
    c->topics[c->topic_count++] = memory_table_add(must_dup(topic));
    if (p->count == p->cap) p->items = grow(p->items, &p->cap, sizeof *p->items);
    p->items[p->count++] = c;
}

void clients_remove(struct clients *all, struct client *c)
{
    handles_give_back(&all->proxy->handles, c);
    lite_client_gone(all->proxy, c);
    questions_changed(&all->proxy->questions);
    map_remove(&all->by_id, slice_text(c->id));
    proxy_count(all->proxy, METRIC_PROXY_CLIENTS, -1);
    client_free(all, c);
}

struct client *clients_producer(struct clients *all, struct slice topic, struct slice user)
{
    struct producers *p = map_get(&all->producers, topic);
    for (size_t i = 0; p && i < p->count; i++) {
        struct client *c = p->items[p->turn++ % p->count];
        if (user.n && !slice_eq(user, guard_user_name(all->proxy->access.guard, &c->principal))) continue;
        if (c->stream && access_may_see(all->proxy, &c->principal, topic, ACTION_PUB, SLICE(""))) return c;
    }
    return NULL;
}

bool clients_produce(const struct clients *all, struct slice topic) { return map_get(&all->producers, topic); }

void clients_note_goodbye(struct clients *all, struct slice id)
{
    if (all->goodbyes[0].count < GOODBYES_MAX) map_put(&all->goodbyes[0], id, all);
}

bool clients_said_goodbye(const struct clients *all, struct slice id) { return map_get(&all->goodbyes[0], id) || map_get(&all->goodbyes[1], id); }

void clients_scan(struct clients *all)
{
    map_done(&all->goodbyes[1]);
    all->goodbyes[1] = all->goodbyes[0];
    all->goodbyes[0] = MAP_EMPTY;
    expire_some(all);
}

static void expire_some(void *ctx)
{
    struct clients *all = ctx;
    int left = EXPIRED_PER_TURN;
    int64_t oldest_ms = tasks_mono_ms(all->proxy->tasks) - all->proxy->cfg->channel_expired_ms;
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&all->by_id, &at));) {
        struct client *c = e->value;
        if (c->seen_ms > oldest_ms) continue;
        log_info("client.expired id=\"%s\" silent_ms=%lld", c->id, (long long)all->proxy->cfg->channel_expired_ms);
        telemetry_dismiss(c);
        clients_remove(all, c);
        if (!--left) break;
    }
    if (!left) timer_start(all->proxy->tasks, &all->expire_more, 0);
}
