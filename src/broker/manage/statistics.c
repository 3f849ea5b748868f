#include "auth/guard.h"
#include "base/clamped.h"
#include "broker/accounts/access.h"
#include "broker/classes/classes.h"
#include "broker/dedup/drops.h"
#include "broker/disk/disk.h"
#include "broker/handlers.h"
#include "broker/pop/progress.h"
#include "broker/walk.h"
#include "rpc/call_memory.h"
#include "rpc/large_reply.h"

#include "codec/body/body_connection.h"
#include "codec/body/body_lists.h"
#include "codec/body/body_progress.h"
#include "codec/body/body_stats.h"
#include "codec/handle/pop_info.h"
#include "meta/names.h"
#include "meta/retention.h"
#include "store/topic_retention.h"

#include <stdlib.h>

static struct slice broker_name(const struct broker *b) { return slice_text(b->cfg->broker.name); }

static int32_t queues_of(const struct topic_config *t) { return t->read_queues > t->write_queues ? t->read_queues : t->write_queues; }

static err_t find_topic(struct broker *b, struct slice name, const struct topic **out)
{
    *out = topics_find(b->topics, name);
    return *out ? NULL : err_new(ERR_TOPIC_NOT_FOUND, "topic[%.*s] not exist", SLICE_ARG(name));
}

/* --- how far topics are (202) --- */

static void put_topic_offsets(struct broker *b, const struct topic *t, int32_t queue_id, struct arena *arena, struct topic_stats *stats)
{
    struct topic_offsets *row = arena_list_add(arena, (void **)&stats->queues.items, &stats->queues.count, sizeof *row);
    if (!row) return;
    row->queue = (struct message_queue){.topic = t->config.name, .broker = broker_name(b), .queue_id = queue_id};
    row->min_offset = store_min_offset(b->store, t->config.name, queue_id);
    row->max_offset = store_max_offset(b->store, t->config.name, queue_id);
    if (row->max_offset > 0) row->last_update_ms = store_time_near(b->store, t->config.name, queue_id, row->max_offset - 1);
}

static struct slice kept_for(const struct broker *b, const struct topic *t, struct arena *arena)
{
    enum { HOUR_MS = 3600000 };
    struct buf text = BUF_EMPTY;
    int64_t own_ms = t->retention.reserved_ms;
    retention_put_hours(&text, (own_ms < 0 ? store_default_retention_ms(b->store) : own_ms) / HOUR_MS);
    struct slice kept = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return kept;
}

void handle_topic_stats(struct broker *b, struct call *call)
{
    struct topic_stats_header h;
    const struct topic *t;
    err_t e = header_decode(&topic_stats_kind, call->frame, &h);
    if (!e) e = find_topic(b, h.topic, &t);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct arena arena = ARENA_EMPTY;
    struct stats_sum puts;
    stats_of(&b->stats, TOPIC_PUT_NUMS, h.topic, SPAN_MINUTE, &puts);
    struct topic_size size = store_topic_size(b->store, h.topic);
    struct topic_bytes bytes = {size.local_bytes, size.tier_bytes};
    bytes.kept_for = kept_for(b, t, &arena);
    struct topic_stats stats = {.put_tps = puts.per_second, .size = h.size ? &bytes : NULL};
    const struct dedup_topic *known = h.size ? dedup_find_topic(b, h.topic) : NULL;
    struct topic_dedup dedup = {known ? known->duplicates : 0};
    if (known) stats.dedup = &dedup;
    for (int32_t i = 0; i < queues_of(&t->config); i++) put_topic_offsets(b, t, i, &arena, &stats);
    if (!disk_again(b, call)) reply_bean(call, NULL, NULL, &topic_stats_bean, &stats);
    arena_done(&arena);
}

/* --- how far groups are (208) --- */

static void read_consume_offsets(struct broker *b, struct slice topic, struct slice group, int32_t queue_id, struct consume_offsets *row)
{
    group = classes_slowest(b, group, topic, queue_id);
    int64_t committed = offsets_query(b->offsets, topic, group, queue_id);
    int64_t pulled = offsets_query_pulled(b->offsets, topic, group, queue_id);
    row->queue = (struct message_queue){.topic = topic, .broker = broker_name(b), .queue_id = queue_id};
    row->broker_offset = store_max_offset(b->store, topic, queue_id);
    row->consumer_offset = committed > 0 || mappings_find(&b->mappings, topic) ? committed : 0;   /* -1: look in an older segment */
    row->pull_offset = pulled > row->consumer_offset ? pulled : row->consumer_offset;
    struct pop_progress pops = pop_progress_of(b, &(struct group_queue){group, topic, queue_id});
    if (pops.ordered) row->pull_offset = row->consumer_offset + pops.ordered;
    row->pop_in_flight = pops.concurrent;
    if (row->consumer_offset > 0) row->last_ms = store_time_near(b->store, topic, queue_id, row->consumer_offset - 1);
    if (row->last_ms < 0) row->last_ms = 0;
}

static void put_topic_progress(struct broker *b, struct slice group, struct slice topic, struct arena *arena, struct consume_stats *stats)
{
    const struct topic *t = topics_find(b->topics, topic);
    if (!t || !classes_is_consumed(b, group, topic)) return;
    stats->tps += stats_group_rate(&b->stats, topic, group);
    for (int32_t i = 0; i < t->config.read_queues; i++) {
        struct consume_offsets *row = arena_list_add(arena, (void **)&stats->queues.items, &stats->queues.count, sizeof *row);
        if (row) read_consume_offsets(b, topic, group, i, row);
    }
}

void handle_consume_stats(struct broker *b, struct call *call)
{
    struct consume_stats_header h;
    err_t e = header_decode(&consume_stats_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct arena arena = ARENA_EMPTY;
    struct consume_stats stats = {.tps = 0};
    classes_note_tool(b, call->conn);   /* mqadmin cloneGroupOffset commits next */
    struct slice rest = h.topic_list.n ? h.topic_list : h.topic, topic;
    const struct group_offsets *g;
    while (rest.n && slice_split(&rest, ';', &topic)) put_topic_progress(b, h.consumer_group, topic, &arena, &stats);
    if (!h.topic.n && !h.topic_list.n)
        for (size_t at = 0; (g = offsets_next(b->offsets, &at));)
            if (slice_eq(classes_listed_group(b, g), h.consumer_group) && offsets_has_committed(g))
                put_topic_progress(b, h.consumer_group, g->topic, &arena, &stats);
    if (!disk_again(b, call)) reply_bean(call, NULL, NULL, &consume_stats_bean, &stats);
    arena_done(&arena);
}

/* --- how far all groups are (317) --- */

struct consumed_topic {
    struct slice name;
    size_t group; /* An index into the reply's groups. */
};

/* All names are copies in the reply's arena. When that overflows, the remaining steps do nothing. */
struct progress_walk {
    struct walk walk;
    struct large_reply reply;
    struct call_memory memory;
    bool ordered_only;
    struct slice broker_name;
    struct broker_progress *all;
    struct map group_numbers; /* Name -> index + 1. */
    BEAN_LIST(struct consumed_topic) topics;
    struct consume_stats *stats; /* Of the topic that is being read; NULL between two. */
};

#define ADD(progress, list) arena_list_add(&(progress)->reply.arena, (void **)&(list).items, &(list).count, sizeof *(list).items)

static struct progress_walk *progress_of(struct walk *walk) { return LIST_OWNER(walk, struct progress_walk, walk); }

static bool may_continue(const struct progress_walk *p) { return p->walk.budget > 0 && !p->reply.arena.has_refused; }

static enum walk_result pause_step(struct progress_walk *p, enum walk_result why)
{
    call_memory_set_reply(&p->memory, p->walk.call, p->reply.arena.total);
    return p->reply.arena.has_refused ? WALK_DONE : why;
}

static enum walk_result list_groups(struct walk *walk)
{
    struct progress_walk *p = progress_of(walk);
    if (walk_restarts(walk, groups_moves(walk->broker->groups))) {
        map_done(&p->group_numbers);
        p->all->groups.count = 0;
    }
    for (; may_continue(p); walk->budget -= COST_OF_ROW) {
        const struct group *group = groups_next(walk->broker->groups, &walk->at);
        if (!group) return WALK_DONE;
        if (map_get(&p->group_numbers, group->config.name)) continue; /* It was deleted and created again. */
        struct group_progress *row = ADD(p, p->all->groups);
        if (row) row->group = arena_copy(&p->reply.arena, group->config.name);
        if (row) map_put(&p->group_numbers, group->config.name, (void *)p->all->groups.count);
    }
    return pause_step(p, WALK_MORE);
}

static void note_consumed_topic(struct progress_walk *p, const struct group_offsets *known)
{
    struct broker *b = p->walk.broker;
    struct slice group = classes_listed_group(b, known);
    size_t number = group.p ? (size_t)map_get(&p->group_numbers, group) : 0;
    const struct topic *t = topics_find(b->topics, known->topic);
    if (!number || !t || (p->ordered_only && !t->config.order) || !classes_is_consumed(b, group, known->topic)) return;
    struct consumed_topic *row = ADD(p, p->topics);
    if (row) *row = (struct consumed_topic){arena_copy(&p->reply.arena, known->topic), number - 1};
}

static enum walk_result list_consumed_topics(struct walk *walk)
{
    struct progress_walk *p = progress_of(walk);
    if (walk_restarts(walk, offsets_moves(walk->broker->offsets))) p->topics.count = 0;
    for (; may_continue(p); walk->budget -= 2 * COST_OF_ROW) {
        const struct group_offsets *known = offsets_next(walk->broker->offsets, &walk->at);
        if (!known) return WALK_DONE;
        if (offsets_has_committed(known)) note_consumed_topic(p, known);
    }
    return pause_step(p, WALK_MORE);
}

/* Returns false if the store is cold. */
static bool read_next_queue(struct progress_walk *p, struct slice topic, struct slice group)
{
    struct consume_offsets found = {0};
    read_consume_offsets(p->walk.broker, topic, group, (int32_t)p->stats->queues.count, &found);
    if (store_is_cold(p->walk.broker->store)) return false;
    found.queue.broker = p->broker_name;
    int64_t lag = clamped_minus(found.broker_offset + found.pop_in_flight, found.consumer_offset);
    p->all->lag = clamped_plus(p->all->lag, lag);
    p->all->inflight = clamped_plus(p->all->inflight, consume_in_flight(&found));
    if (found.consumer_offset > 0) p->walk.budget -= COST_OF_READ;
    struct consume_offsets *row = ADD(p, p->stats->queues);
    if (row) *row = found;
    return true;
}

static enum walk_result read_queues(struct walk *walk)
{
    struct progress_walk *p = progress_of(walk);
    for (; may_continue(p); walk->budget -= COST_OF_ROW) {
        if (walk->at == p->topics.count) return WALK_DONE;
        const struct consumed_topic *topic = &p->topics.items[walk->at];
        struct group_progress *group = &p->all->groups.items[topic->group];
        const struct topic *t = topics_find(walk->broker->topics, topic->name);
        if (t && !p->stats) {
            p->stats = ADD(p, group->topics);
            if (p->stats) p->stats->tps = stats_group_rate(&walk->broker->stats, topic->name, group->group);
        } else if (!t || (int32_t)p->stats->queues.count >= t->config.read_queues) {
            p->stats = NULL;
            walk->at++;
        } else if (!read_next_queue(p, topic->name, group->group)) {
            return pause_step(p, WALK_COLD);
        }
    }
    return pause_step(p, WALK_MORE);
}

static enum walk_result reply_progress(struct walk *walk)
{
    call_memory_done(&progress_of(walk)->memory);
    large_reply_send(walk->call, &progress_of(walk)->reply);
    walk->call = NULL;
    return WALK_DONE;
}

static void release_progress(struct walk *walk)
{
    struct progress_walk *p = progress_of(walk);
    call_memory_done(&p->memory);
    map_done(&p->group_numbers);
    arena_done(&p->reply.arena);
    free(p);
}

void handle_broker_consume_stats(struct broker *b, struct call *call)
{
    struct broker_consume_stats_header h;
    err_t e = header_decode(&broker_consume_stats_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    static walk_step *const steps[] = {list_groups, list_consumed_topics, read_queues, reply_progress, NULL};
    char address[ADDR_TEXT_MAX];
    struct progress_walk *p = must_zero(sizeof *p);
    p->walk = (struct walk){.broker = b, .call = call, .steps = steps, .release = release_progress};
    p->ordered_only = h.is_order;
    p->reply = (struct large_reply){ARENA_EMPTY, .bean = &broker_progress_bean};
    p->reply.value = p->all = arena_take(&p->reply.arena, sizeof *p->all);
    p->all->broker_address = arena_copy(&p->reply.arena, slice_text(addr_format(&b->advertised, address)));
    p->broker_name = arena_copy(&p->reply.arena, broker_name(b));
    walk_start(&p->walk);
}

/* --- who is connected (203, 204, 328) --- */

static void put_connection(const struct client *c, struct arena *arena, struct producer_connections *list)
{
    struct connection_row *row = arena_list_add(arena, (void **)&list->connections.items, &list->connections.count, sizeof *row);
    char address[ADDR_TEXT_MAX];
    if (!row) return;
    addr_format(rpc_conn_remote(c->conn), address);
    *row = (struct connection_row){
        .client_id = slice_text(c->id), .address = arena_copy(arena, slice_text(address)),
        .language = slice_text(language_name(c->language)), .version = c->version,
    };
}

static size_t put_guests(const struct broker *b, struct slice group, struct arena *arena, struct producer_connections *list)
{
    const struct guest *guest;
    size_t before = list->connections.count;
    for (size_t at = 0; (guest = guests_next(&b->guests, group, &at));) {
        struct connection_row *row = arena_list_add(arena, (void **)&list->connections.items, &list->connections.count, sizeof *row);
        if (row) *row = (struct connection_row){guest->row.client_id, guest->row.address, guest->row.language, guest->row.version};
    }
    return list->connections.count - before;
}

static void put_subscriptions(const struct member_group *g, struct arena *arena, struct consumer_connections *reply)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&g->view, &at));) {
        struct subscription *s = arena_list_add(arena, (void **)&reply->subscriptions.items, &reply->subscriptions.count, sizeof *s);
        if (s) *s = ((const struct interest *)e->value)->subscription;
    }
}

void handle_consumer_connections(struct broker *b, struct call *call)
{
    struct consumer_connections_header h;
    err_t e = header_decode(&consumer_connections_kind, call->frame, &h);
    struct member_group *g = e ? NULL : members_consumers(&b->members, h.consumer_group);
    struct arena arena = ARENA_EMPTY;
    struct producer_connections clients = {.connections = {NULL, 0}};
    if (!e && !put_guests(b, h.consumer_group, &arena, &clients) && !g)
        e = err_new(ERR_NOT_ONLINE, "the consumer group[%.*s] not online", SLICE_ARG(h.consumer_group));
    if (e) {
        arena_done(&arena);
        call_fail(call, e);
        return;
    }
    struct consumer_connections reply = {
        .type = CONSUME_NONE, .model = MODEL_CLUSTERING, .from = FROM_LAST_OFFSET};
    if (g) reply.type = g->type, reply.model = g->model, reply.from = g->from;
    for (struct list_node *n = g ? g->members.head.next : NULL; g && n != &g->members.head;
         n = n->next)
        if (!members_is_alias(MEMBER_OF(n))) put_connection(MEMBER_OF(n)->client, &arena, &clients);
    reply.connections.items = clients.connections.items;
    reply.connections.count = clients.connections.count;
    if (g) put_subscriptions(g, &arena, &reply);
    if (guests_next(&b->guests, h.consumer_group, &(size_t){0}))
        guests_describe(&b->guests, h.consumer_group, &arena, &reply);
    reply_bean(call, NULL, NULL, &consumer_connections_bean, &reply);
    arena_done(&arena);
}

/* Producer groups have no rights, so a user's own list has the producers of that user. */
static bool shows_producer(const struct broker *b, const struct call *call, const struct client *c)
{
    struct slice user = access_listed_user(b, call);
    return !user.p || slice_eq(user, guard_user_name(b->guard, &c->principal));
}

static bool shows_producer_group(const struct broker *b, const struct call *call, const struct member_group *g)
{
    MEMBERS_EACH(g, node)
        if (shows_producer(b, call, MEMBER_OF(node)->client)) return true;
    return false;
}

void handle_producer_connections(struct broker *b, struct call *call)
{
    struct producer_connections_header h;
    err_t e = header_decode(&producer_connections_kind, call->frame, &h);
    struct member_group *g = e ? NULL : members_producers(&b->members, h.producer_group);
    if (!e && (!g || !shows_producer_group(b, call, g)))
        e = err_new(ERR_REFUSED, "the producer group[%.*s] not exist", SLICE_ARG(h.producer_group));
    if (e) {
        call_fail(call, e);
        return;
    }
    struct arena arena = ARENA_EMPTY;
    struct producer_connections reply = {.connections = {NULL, 0}};
    MEMBERS_EACH(g, node) {
        const struct member *one = MEMBER_OF(node);
        if (!members_is_alias(one) && shows_producer(b, call, one->client)) put_connection(one->client, &arena, &reply);
    }
    reply_bean(call, NULL, NULL, &producer_connections_bean, &reply);
    arena_done(&arena);
}

static void put_producers(const struct broker *b, const struct call *call, const struct member_group *g, struct arena *arena,
                          struct producer_group *out)
{
    out->group = arena_copy(arena, slice_text(g->name));
    MEMBERS_EACH(g, node) {
        const struct client *c = MEMBER_OF(node)->client;
        if (!shows_producer(b, call, c)) continue;
        struct producer_row *row = arena_list_add(arena, (void **)&out->producers.items, &out->producers.count, sizeof *row);
        char address[ADDR_TEXT_MAX + 1] = "/";   /* as Java writes an address */
        if (!row) return;
        addr_format(rpc_conn_remote(c->conn), address + 1);
        *row = (struct producer_row){
            .client_id = arena_copy(arena, slice_text(c->id)), .language = slice_text(language_name(c->language)), .seen_ms = MEMBER_OF(node)->seen_wall_ms,
            .address = arena_copy(arena, slice_text(address)), .version = c->version,
        };
    }
}

void handle_all_producers(struct broker *b, struct call *call)
{
    struct arena arena = ARENA_EMPTY;
    struct producer_table *table = arena_take(&arena, sizeof *table);
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->members.producers, &at));) {
        if (!shows_producer_group(b, call, e->value)) continue;
        struct producer_group *g = arena_list_add(&arena, (void **)&table->groups.items, &table->groups.count, sizeof *g);
        if (g) put_producers(b, call, e->value, &arena, g);
    }
    large_reply_send(call, &(struct large_reply){arena, .bean = &producer_table_bean, .value = table});
}

/* --- who consumes what (300, 343) --- */

static void add_name(struct arena *arena, struct slice name, struct map *seen, struct group_list *list)
{
    if (map_put(seen, name, list)) return;
    struct slice *item = arena_list_add(arena, (void **)&list->groups.items, &list->groups.count, sizeof *item);
    if (item) *item = name;
}

/* A right on the topic does not show the groups of other users. */
static void keep_shown_groups(const struct broker *b, const struct call *call, struct group_list *list)
{
    struct principal viewer = call->principal;
    struct need cluster = {.type = RESOURCE_CLUSTER, .actions = ACTION_GET};
    size_t kept = 0;
    if (viewer.list_scope != LIST_WHOLE && !access_allows(b, call, &cluster)) viewer.list_scope = LIST_OWN;
    for (size_t i = 0; i < list->groups.count; i++)
        if (guard_shows_name(b->guard, &viewer, RESOURCE_GROUP, list->groups.items[i])) list->groups.items[kept++] = list->groups.items[i];
    list->groups.count = kept;
}

void handle_topic_consumers(struct broker *b, struct call *call)
{
    struct topic_consume_by_who_header h;
    err_t e = header_decode(&topic_consume_by_who_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct arena arena = ARENA_EMPTY;
    struct map seen = MAP_EMPTY;
    struct group_list list = {.groups = {NULL, 0}};
    struct map_entry *online;
    const struct group_offsets *known = NULL;
    for (size_t at = 0; (online = map_next(&b->members.consumers, &at));)
        if (members_subscription(online->value, h.topic)) add_name(&arena, online->key, &seen, &list);
    while ((known = offsets_next_of_topic(b->offsets, h.topic, known))) {
        if (!offsets_has_committed(known)) continue;
        struct slice group = classes_listed_group(b, known);
        if (group.p) add_name(&arena, group, &seen, &list);
    }
    keep_shown_groups(b, call, &list);
    reply_bean(call, NULL, NULL, &group_list_bean, &list);
    map_done(&seen);
    arena_done(&arena);
}

void handle_consumer_topics(struct broker *b, struct call *call)
{
    struct topics_by_consumer_header h;
    err_t e = header_decode(&topics_by_consumer_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct arena arena = ARENA_EMPTY;
    struct map seen = MAP_EMPTY;
    struct group_list found = {.groups = {NULL, 0}};
    const struct group_offsets *known;
    for (size_t at = 0; (known = offsets_next(b->offsets, &at));)
        if (slice_eq(classes_listed_group(b, known), h.group) && offsets_has_committed(known))
            add_name(&arena, known->topic, &seen, &found);
    char address[ADDR_TEXT_MAX];
    struct topic_list list = {.broker_address = slice_text(addr_format(&b->advertised, address))};
    list.topics.items = found.groups.items;
    list.topics.count = found.groups.count;
    reply_bean(call, NULL, NULL, &topic_list_bean, &list);
    map_done(&seen);
    arena_done(&arena);
}
