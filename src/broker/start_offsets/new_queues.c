/* A round collects the broadcasting consumers of this broker and of the other masters. Rounds
 * repeat while a queue is held back from producers, or while a master does not answer.
 *
 * A registration of new queues waits at most 500 ms for a round. The broker still stores a message
 * that is sent to a held queue, and a change of the permission that copies the route's queue
 * counts, as updateTopicPerm does, keeps the held queues. While a group drains, a broker's first
 * queues of a topic are not held. For up to 60 s, a drain or a removal of queues waits for a
 * consumer that has not reached this broker yet. The other masters also learn of the clients that
 * are away, and a client that was subscribed when the topic was created is sent back too.
 */
#include "broker/start_offsets/new_queues.h"

#include "base/log.h"
#include "broker/breaks/broadcasters.h"
#include "broker/cluster_client.h"
#include "broker/resize/drain_state/drain_state.h"
#include "broker/feature.h"
#include "broker/feature_table.h"
#include "broker/handlers.h"
#include "broker/resize/layout/layout.h"
#include "broker/registration.h"
#include "broker/start_offsets/later_queues.h"
#include "broker/topic_peers.h"
#include "codec/remoting/requests.h"
#include "meta/names.h"
#include "rpc/reply.h"

#include <assert.h>
#include <stdlib.h>

enum {
    DELAY_MAX_MS = 500,
    ROUND_MS = 1000,
    WAIT_MAX_MS = 60000, /* A Java client polls routes every 30 s, and rebalances every 20 s. */
    REMEMBER_MS = 600000,
    PEERS_MAX = 64,
    GROWN_TOPICS_MAX = 50000, /* A round visits them all in one turn. */
    LISTED_MAX_BYTES = 2 << 20,
};

struct awaited_consumer {
    int32_t queue_count; /* of `has_pulled`, which is indexed by queue id */
    bool has_arrived;    /* It has pulled some queue of the topic here. */
    bool has_pulled[];
};

/* A topic whose queues from `first_queue` on are new. */
struct grown_topic {
    struct map consumers; /* "TOPIC@GROUP@CLIENT_ID" -> struct awaited_consumer */
    int64_t grown_ms;
    int32_t first_queue, queue_count;
    bool may_hold; /* No route has offered the queues for writing yet. */
    bool is_held, was_held;
    bool needs_round;
    bool is_in_round;
    bool has_late_consumer; /* The round has found a reason to hold the queues. */
};

struct new_queues {
    struct map topics; /* name -> struct grown_topic */
    struct timer next_round;
    struct timer delay; /* While it is armed, registrations wait. */
    size_t pending;     /* The steps of the round in progress. */
    size_t peers_asked;
    bool has_failed;
    bool is_stopped;
};

static struct grown_topic *find_topic(const struct broker *b, struct slice name)
{
    const struct new_queues *all = feature_new_queues(b);
    return all && all->topics.count ? map_get(&all->topics, name) : NULL;
}

static void free_topic(void *ctx)
{
    struct grown_topic *grown = ctx;
    if (grown) map_done_with(&grown->consumers, free);
    free(grown);
}

static void forget_topic(struct broker *b, struct slice name)
{
    free_topic(map_remove(&feature_new_queues(b)->topics, name));
}

/* Registrations wait at most 500 ms for the other brokers to name their consumers. */
static bool delays_registration(const struct broker *b)
{
    return feature_new_queues(b)->delay.armed;
}

/* Takes the queues that wait for consumers out of the writable ones. */
static bool amend_registration(const struct broker *b, struct topic_config *config,
                               struct arena *arena)
{
    const struct grown_topic *grown = find_topic(b, config->name);
    (void)arena;
    if (!grown || !grown->is_held || layout_find(b, config->name)) return false;
    if (!grown->first_queue)
        config->perm &= ~PERM_WRITE;
    else if (config->write_queues > grown->first_queue)
        config->write_queues = grown->first_queue;
    return false;
}

void new_queues_amend_update(const struct broker *b, struct topic_config *wanted)
{
    const struct topic *topic = topics_find(b->topics, wanted->name);
    const struct grown_topic *grown = find_topic(b, wanted->name);
    if (!topic || !grown || !grown->first_queue || !grown->was_held) return;
    if (wanted->perm != topic->config.perm && wanted->read_queues == topic->config.read_queues &&
        wanted->write_queues == grown->first_queue &&
        wanted->write_queues < topic->config.write_queues &&
        tasks_mono_ms(b->tasks) - grown->grown_ms < 2L * WAIT_MAX_MS)
        wanted->write_queues = topic->config.write_queues;
}

/* --- consumers --- */

static struct awaited_consumer *find_consumer(struct broker *b, const struct member *member,
                                              const struct group_queue *queue)
{
    const struct grown_topic *grown = find_topic(b, queue->topic);
    if (!grown) return NULL;
    struct awaited_consumer *consumer =
        map_get(&grown->consumers, broadcasters_key(b, member, queue->topic));
    return consumer && queue->queue_id < consumer->queue_count ? consumer : NULL;
}

bool new_queues_await(struct broker *b, const struct member *member,
                      const struct group_queue *queue)
{
    const struct awaited_consumer *consumer = find_consumer(b, member, queue);
    return consumer && !consumer->has_pulled[queue->queue_id];
}

void new_queues_note_pull(struct broker *b, const struct member *member,
                          const struct group_queue *queue)
{
    struct awaited_consumer *consumer = find_consumer(b, member, queue);
    if (consumer) consumer->has_arrived = consumer->has_pulled[queue->queue_id] = true;
}

static bool is_recent(const struct broker *b, const struct grown_topic *grown)
{
    return tasks_mono_ms(b->tasks) - grown->grown_ms < WAIT_MAX_MS;
}

bool new_queues_expect_consumer(const struct broker *b, struct slice topic)
{
    const struct grown_topic *grown = find_topic(b, topic);
    const struct map_entry *entry;
    if (!grown || !is_recent(b, grown)) return false;
    for (size_t at = 0; (entry = map_next(&grown->consumers, &at));) {
        if (!((const struct awaited_consumer *)entry->value)->has_arrived) return true;
    }
    return false;
}

/* Adds the consumer if it is unknown. Returns whether it has yet to pull a new queue. */
static bool await_consumer(struct grown_topic *grown, struct slice key)
{
    struct awaited_consumer *consumer = map_get(&grown->consumers, key);
    if (!consumer || consumer->queue_count != grown->queue_count) {
        const struct awaited_consumer *old = consumer;
        consumer = must_alloc(sizeof *consumer + (size_t)grown->queue_count * sizeof(bool));
        consumer->queue_count = grown->queue_count;
        consumer->has_arrived = old && old->has_arrived;
        for (int32_t id = 0; id < grown->queue_count; id++)
            consumer->has_pulled[id] =
                old && id < old->queue_count ? old->has_pulled[id] : id < grown->first_queue;
        free(map_put(&grown->consumers, key, consumer));
    }
    for (int32_t id = grown->first_queue; id < grown->queue_count; id++) {
        if (!consumer->has_pulled[id]) return true;
    }
    return false;
}

/* Queues are held only while producers have others, so a topic always stays writable. */
static bool is_open_to_producers(const struct broker *b, struct slice name)
{
    const struct topic *topic = topics_find(b->topics, name);
    const struct grown_topic *grown = find_topic(b, name);
    if (!topic || (grown && grown->may_hold && !grown->first_queue)) return false;
    return topic->config.write_queues > 0 &&
           (topic->config.perm & b->cfg->broker.permission & PERM_WRITE) &&
           !drain_closes_topic(b, name);
}

struct broadcast_list {
    struct arena arena;
    struct kv_table table;
    struct map connected; /* The set of their keys, while the list is built. */
    size_t bytes;
};

static void add_row(struct broadcast_list *list, struct slice key, struct slice value)
{
    if (list->bytes >= LISTED_MAX_BYTES) return;
    struct pair *row = arena_list_add(&list->arena, (void **)&list->table.pairs.items,
                                      &list->table.pairs.count, sizeof *row);
    if (row) *row = (struct pair){arena_copy(&list->arena, key), value};
    list->bytes += key.n + sizeof *row;
}

static void list_member(struct broker *b, const struct member *member, struct broadcast_list *list)
{
    const struct map_entry *topic;
    for (size_t at = 0;
         list->bytes < LISTED_MAX_BYTES && (topic = map_next(&member->first_pulls, &at));) {
        if (!members_own_interest(member->group, member, topic->key)) continue;
        struct slice value = is_open_to_producers(b, topic->key) ? SLICE("open") : SLICE("closed");
        struct slice key = broadcasters_key(b, member, topic->key);
        map_put(&list->connected, key, list);
        add_row(list, key, value);
    }
}

/* A consumer that subscribed before the topic existed has had nothing to pull. No queue is held for
 * it, but it is sent back like one that was away. */
static void list_early_subscriptions(struct broker *b, const struct member *member,
                                     struct broadcast_list *list)
{
    if (member->model != MODEL_BROADCASTING) return;
    for (size_t i = 0; i < member->count; i++) {
        struct slice topic = member->interests[i].subscription.topic;
        const struct grown_topic *grown = find_topic(b, topic);
        if (!grown || grown->first_queue || member->joined_ms > grown->grown_ms) continue;
        if (grown->needs_round && !map_get(&member->first_pulls, topic))
            add_row(list, broadcasters_key(b, member, topic), SLICE("away"));
    }
}

static struct broadcast_list list_consumers(struct broker *b)
{
    struct broadcast_list list = {ARENA_EMPTY};
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&b->members.consumers, &at));) {
        struct member_group *group = entry->value;
        if (!group->tally.of_model[MODEL_BROADCASTING - MODEL_NONE]) continue;
        MEMBERS_EACH(group, node)
        {
            list_member(b, MEMBER_OF(node), &list);
            list_early_subscriptions(b, MEMBER_OF(node), &list);
        }
    }
    struct slice key;
    for (size_t at = 0; broadcasters_next(b, &at, &key);) {
        if (!map_get(&list.connected, key)) add_row(&list, key, SLICE("away"));
    }
    map_done(&list.connected);
    return list;
}

void handle_broadcast_consumers(struct broker *b, struct call *call)
{
    struct broadcast_list list = list_consumers(b);
    reply_bean(call, NULL, NULL, &kv_table_bean, &list.table);
    arena_done(&list.arena);
}

/* --- rounds --- */

/* Keys of an ordered topic move only with its layout. A group that drains counts on the others to
 * take the sends (DR1). */
static bool can_hold(struct broker *b, struct slice name, const struct grown_topic *grown)
{
    const struct topic *topic = topics_find(b->topics, name);
    return topic && grown->may_hold && !topic_config_is_keyed(&topic->config) &&
           !layout_find(b, name) && is_recent(b, grown) &&
           (grown->first_queue || !drain_is_under_way(b));
}

static void set_held(struct broker *b, struct slice name, struct grown_topic *grown, bool is_held)
{
    if (grown->is_held == is_held) return;
    grown->is_held = is_held;
    grown->was_held = true;
    if (is_held)
        log_info("topic.queues_held topic=\"%.*s\" first=%d text=\"producers get the new queues "
                 "when the broadcasting consumers read them, within %d s\"",
                 SLICE_ARG(name), grown->first_queue, WAIT_MAX_MS / 1000);
    else
        log_info("topic.queues_opened topic=\"%.*s\" first=%d", SLICE_ARG(name),
                 grown->first_queue);
    topics_touch(b->topics); /* Name servers take a topic only with a new data version. */
    registration_topic_changed(feature_registration(b), &(struct topic_config){.name = name});
}

void new_queues_review_holds(struct broker *b)
{
    const struct new_queues *all = feature_new_queues(b);
    const struct map_entry *entry;
    for (size_t at = 0; all && (entry = map_next(&all->topics, &at));) {
        struct grown_topic *grown = entry->value;
        if (!grown->is_held || can_hold(b, entry->key, grown)) continue;
        grown->may_hold = grown->has_late_consumer = false;
        set_held(b, entry->key, grown, false);
    }
}

static void take_consumers(struct broker *b, const struct kv_table *table)
{
    for (size_t i = 0; i < table->pairs.count; i++) {
        const struct pair *row = &table->pairs.items[i];
        struct slice rest = row->key, name;
        struct grown_topic *grown = slice_split(&rest, '@', &name) ? find_topic(b, name) : NULL;
        if (!grown || !grown->needs_round) continue;
        int64_t age_ms = tasks_mono_ms(b->tasks) - grown->grown_ms;
        broadcasters_expect(b, row->key, tasks_wall_ms(b->tasks) - age_ms - 1);
        if (slice_eq(row->value, SLICE("away")) || !await_consumer(grown, row->key)) continue;
        if (!slice_eq(row->value, SLICE("open")) || !can_hold(b, name, grown)) continue;
        grown->has_late_consumer = true;
        set_held(b, name, grown, true);
    }
}

static void end_delay(void *ctx)
{
    struct broker *b = ctx;
    timer_stop(b->tasks, &feature_new_queues(b)->delay);
    registration_resume(feature_registration(b));
}

static void end_round(struct broker *b)
{
    struct new_queues *all = feature_new_queues(b);
    bool has_newcomer = false, repeats = false;
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&all->topics, &at));) {
        struct grown_topic *grown = entry->value;
        has_newcomer |= grown->needs_round && !grown->is_in_round;
        if (!grown->is_in_round) continue;
        set_held(b, entry->key, grown, grown->has_late_consumer);
        grown->is_in_round = false;
        grown->may_hold = grown->is_held;
        grown->needs_round = grown->is_held || (all->has_failed && is_recent(b, grown));
        repeats |= grown->needs_round;
        if (!grown->needs_round && !grown->consumers.count) forget_topic(b, entry->key);
    }
    if (has_newcomer || repeats)
        timer_start(b->tasks, &all->next_round, has_newcomer ? 0 : ROUND_MS);
    if (!has_newcomer) end_delay(b);
}

static void finish_step(void *ctx, bool has_succeeded)
{
    struct new_queues *all = feature_new_queues(ctx);
    all->has_failed |= !has_succeeded;
    if (!--all->pending && !all->is_stopped) end_round(ctx);
}

static void on_listed(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct arena arena = ARENA_EMPTY;
    struct kv_table table = {0};
    int32_t code = e ? RESPONSE_SYSTEM_ERROR : reply->frame->code;
    if (!code) e = bean_decode(&kv_table_bean, reply->frame->body, &arena, "consumers", &table);
    if (!e) take_consumers(ctx, &table);
    bool is_final = code == RESPONSE_REQUEST_CODE_NOT_SUPPORTED || code == RESPONSE_NO_PERMISSION;
    finish_step(ctx, !e && (!code || is_final));
    err_drop(e, "another round follows");
    arena_done(&arena);
}

static void ask_peer(void *ctx, struct slice broker_name)
{
    struct new_queues *all = feature_new_queues(ctx);
    if (all->is_stopped || all->peers_asked++ >= PEERS_MAX) return;
    struct rpc_request request = {REQUEST_GET_BROADCAST_CONSUMERS, .done = on_listed, .ctx = ctx};
    all->pending++;
    broker_ask_sibling(ctx, broker_name, &request);
}

static void run_round(void *ctx)
{
    struct broker *b = ctx;
    struct new_queues *all = feature_new_queues(b);
    struct slice name = SLICE("");
    size_t count = 0;
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&all->topics, &at));) {
        struct grown_topic *grown = entry->value;
        if (!grown->needs_round) continue;
        grown->is_in_round = true;
        grown->has_late_consumer = false;
        name = entry->key;
        count++;
    }
    all->pending = 1;
    all->peers_asked = 0;
    all->has_failed = false;
    struct broadcast_list own = list_consumers(b);
    take_consumers(b, &own.table);
    arena_done(&own.arena);
    struct topic_peers_visitor visitor = {ask_peer, finish_step, b};
    if (count == 1)
        topic_peers_visit(b, name, visitor);
    else
        topic_peers_visit_all(b, visitor);
}

/* --- topics --- */

/* Only empty queues count: a consumer may have read the others before. */
static void add_queues(struct broker *b, const struct topic_config *config, int32_t known_queues,
                       bool may_hold)
{
    struct new_queues *all = feature_new_queues(b);
    if (all->topics.count >= GROWN_TOPICS_MAX && !find_topic(b, config->name)) return;
    if (!later_queues_covers_topic(b, config->name) || topic_name_is_dead_letter(config->name))
        return;
    int32_t first = config->read_queues;
    while (first > known_queues && store_max_offset(b->store, config->name, first - 1) <= 0)
        first--;
    if (first >= config->read_queues) return;
    struct grown_topic *grown = find_topic(b, config->name) ?: must_zero(sizeof *grown);
    map_put(&all->topics, config->name, grown);
    if (!grown->may_hold || first < grown->first_queue) grown->first_queue = first;
    grown->queue_count = config->read_queues;
    grown->grown_ms = tasks_mono_ms(b->tasks);
    grown->may_hold = may_hold;
    grown->needs_round = true;
    grown->is_in_round = false;
    if (!all->pending) timer_start(b->tasks, &all->next_round, 0);
    if (may_hold && !all->delay.armed) timer_start(b->tasks, &all->delay, DELAY_MAX_MS);
}

void new_queues_topic_changed(struct broker *b, const struct topic *topic)
{
    if (!feature_new_queues(b) || feature_new_queues(b)->is_stopped) return;
    struct grown_topic *grown = find_topic(b, topic->config.name);
    if (grown && grown->queue_count > topic->config.read_queues)
        grown->queue_count = topic->config.read_queues;
    add_queues(b, &topic->config, topic->previous_read_queues, true);
}

/* Any empty queue may have been added just before a restart or failover. Only a new broker holds
 * its queues, because producers may already use those of another. */
static err_t start(struct broker *b)
{
    const struct topic *topic;
    timer_init(&feature_new_queues(b)->next_round, run_round, b);
    timer_init(&feature_new_queues(b)->delay, end_delay, b);
    for (size_t at = 0; (topic = topics_next(b->topics, &at));)
        add_queues(b, &topic->config, 0, !b->log_max_at_start);
    return NULL;
}

static void forget_old_topics(struct broker *b)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&feature_new_queues(b)->topics, &at));) {
        const struct grown_topic *grown = entry->value;
        if (!grown->needs_round && tasks_mono_ms(b->tasks) - grown->grown_ms > REMEMBER_MS)
            forget_topic(b, entry->key);
    }
}

static void stop(struct broker *b)
{
    struct new_queues *all = feature_new_queues(b);
    all->is_stopped = true;
    timer_stop(b->tasks, &all->next_round);
    timer_stop(b->tasks, &all->delay);
    map_done_with(&all->topics, free_topic);
}

/* B24 */
static void check_invariants(struct broker *b)
{
    const struct new_queues *all = feature_new_queues(b);
    const struct map_entry *entry;
    assert(!all->pending || !all->next_round.armed);
    for (size_t at = 0; all->topics.count && (entry = map_next(&all->topics, &at));) {
        const struct grown_topic *grown = entry->value;
        assert(!grown->is_held || (grown->may_hold && grown->needs_round));
        assert(!grown->needs_round || all->pending || all->next_round.armed);
        assert(!grown->is_in_round || all->pending);
    }
    b->features->checked_rows += all->topics.count;
}

const struct feature new_queues_feature = {
    .leader_only = true,
    .state_bytes = sizeof(struct new_queues),
    .start = start,
    .stop = stop,
    .tick = forget_old_topics,
    .topic_deleted = forget_topic,
    .amend_registration = amend_registration,
    .delays_registration = delays_registration,
    .check_invariants = check_invariants,
};
