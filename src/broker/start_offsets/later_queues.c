/* A survey asks a topic's other brokers since when each group consumes it. One follows each change
 * of the topic, and one comes before a start that would skip messages. */
#include "broker/start_offsets/later_queues.h"

#include "base/log.h"
#include "broker/breaks/breaks.h"
#include "broker/classes/classes.h"
#include "broker/cluster_client.h"
#include "broker/definitions/scope.h"
#include "broker/disk/tier_reads.h"
#include "broker/resize/drain_state/drain_state.h"
#include "broker/feature.h"
#include "broker/feature_table.h"
#include "broker/replicated/replicated.h"
#include "broker/start_offsets/new_queues.h"
#include "broker/topic_peers.h"
#include "broker/walk.h"
#include "codec/body/body_bridges.h"
#include "codec/body/body_lists.h"
#include "codec/lite_topic.h"
#include "codec/lmq.h"
#include "codec/remoting/requests.h"
#include "meta/names.h"
#include "rpc/reply.h"
#include "store/try_read.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    ROUND_MS = 200,
    TOPICS_PER_ROUND = 16,
    GROUP_VISITS_PER_ROUND = 16384, /* Each topic visits all groups; more make rounds rarer. */
    WAIT_MS = 1500,                 /* A proxy gives an offset query 2 s. */
    COST_OF_VISIT = 2,              /* In units of a walk's budget. */
    FRESH_MS = 1000,
    RETRY_MS = 10000,
    GIVE_UP_MS = 3600000,
};

/* Times are those of the wall clock. */
struct topic_state {
    struct list_node in_due;
    struct topic_survey *survey; /* NULL: none is in progress */
    int64_t changed_ms;          /* 0: no queue awaits its start offsets */
    int64_t surveyed_ms;         /* when the last survey ended or ran out of time */
    int64_t all_asked_ms;        /* when the last complete survey with `asks_all` began */
    int64_t told_drain_ms;       /* `drain_ms` of the last complete survey that had one */
    int32_t first_new_queue;     /* the queues from here on were empty at changed_ms */
    bool is_visiting;            /* a round has visited some groups since the last change */
    bool is_complete;            /* every broker has answered the last survey */
    bool was_complete;           /* or an earlier one */
    char name[];
};

struct topic_survey {
    struct broker *broker;
    struct topic_state *topic; /* NULL: it has been deleted */
    struct list waiters;
    struct timer deadline;
    int64_t began_ms;
    int64_t drain_ms; /* Unless 0, it also tells the own groups, for the drain with this start. */
    size_t pending;
    bool asks_all;
    bool has_failed;
};

struct peer_request {
    struct topic_survey *survey;
    char *broker_name;
    int32_t code;
    struct buf body;
};

struct later_queues {
    struct map topics;  /* name -> struct topic_state */
    struct list due;    /* topics for the next rounds */
    struct list failed; /* topics that the next tick makes due again */
    struct timer round;
    struct walk walk;   /* of the round in progress; else its `steps` is NULL */
    size_t topics_done; /* in that round */
};

bool later_queues_covers_topic(const struct broker *b, struct slice topic)
{
    return !topic_name_is_retry(topic) && !name_is_lmq(topic) && topics_find(b->topics, topic) &&
           !topics_is_system(b->topics, topic) && !mappings_find(&b->mappings, topic);
}

/* A rule starts by the time of its creation, and an LMQ group has one offset for all queues. */
static bool covers_group(const struct broker *b, struct slice name)
{
    const struct group *group = groups_find(b->groups, name);
    return name.n && !(group && group->system) && !group_name_is_system(name) &&
           !name_is_lmq(name) && !slice_starts(name, SLICE(BRIDGE_RULE_GROUP_PREFIX));
}

static int64_t find_since(const struct broker *b, struct slice topic, struct slice stored_as)
{
    int64_t own_ms = offsets_since(b->offsets, topic, stored_as);
    int64_t group_ms = offsets_since(b->offsets, topic, classes_group_name(b, stored_as));
    return own_ms < group_ms ? own_ms : group_ms;
}

static struct topic_state *find_state(const struct broker *b, struct slice topic)
{
    return feature_later_queues(b) ? map_get(&feature_later_queues(b)->topics, topic) : NULL;
}

static struct topic_state *ensure_state(struct broker *b, struct slice topic)
{
    struct topic_state *state = find_state(b, topic);
    if (state) return state;
    state = must_zero(sizeof *state + topic.n + 1);
    memcpy(state->name, topic.p, topic.n);
    list_node_init(&state->in_due);
    map_put(&feature_later_queues(b)->topics, topic, state);
    return state;
}

/* The offsets make the backlog count as lag, and hold under a Java broker too. */
static void start_new_queues(struct broker *b, const struct topic_state *state, struct slice group)
{
    struct slice name = slice_text(state->name), stored_as;
    for (size_t at = 0; classes_next_name(b, group, name, &at, &stored_as);) {
        if (offsets_since(b->offsets, name, stored_as) > state->changed_ms) continue;
        if (!covers_group(b, group) || !later_queues_covers_topic(b, name)) return;
        const struct topic_config *config = &topics_find(b->topics, name)->config;
        if (slice_eq(topic_attribute(config, SLICE("message.type")), SLICE("LITE"))) return;
        for (int32_t id = state->first_new_queue; id < config->read_queues; id++) {
            if (offsets_query(b->offsets, name, stored_as, id) >= 0) continue;
            offsets_commit(b->offsets, SLICE("broker"), name, stored_as, id, 0);
        }
    }
}

/* --- surveys --- */

static void release_waiters(void *ctx)
{
    struct topic_survey *survey = ctx;
    struct topic_state *state = survey->topic;
    timer_stop(survey->broker->tasks, &survey->deadline);
    if (state) {
        state->surveyed_ms = tasks_wall_ms(survey->broker->tasks);
        state->is_complete = !survey->pending && !survey->has_failed;
        state->was_complete |= state->is_complete;
    }
    saver_run_waiters(&survey->waiters, NULL);
}

static void finish_step(void *ctx, bool has_succeeded)
{
    struct topic_survey *survey = ctx;
    struct topic_state *state = survey->topic;
    survey->has_failed |= !has_succeeded;
    if (--survey->pending) return;
    if (state) state->survey = NULL;
    if (state && survey->asks_all && !survey->has_failed) state->all_asked_ms = survey->began_ms;
    if (state && survey->drain_ms && !survey->has_failed) state->told_drain_ms = survey->drain_ms;
    if (state && !list_linked(&state->in_due)) {
        if (survey->has_failed && survey->began_ms - state->changed_ms < GIVE_UP_MS) {
            list_add(&feature_later_queues(survey->broker)->failed, &state->in_due);
        } else {
            state->changed_ms = 0;
        }
    }
    release_waiters(survey);
    free(survey);
}

static void note_group(const struct topic_survey *survey, struct slice group, int64_t since_ms)
{
    struct broker *b = survey->broker;
    if (!covers_group(b, group)) return;
    offsets_note_since(b->offsets, slice_text(survey->topic->name), group, since_ms);
    start_new_queues(b, survey->topic, group);
}

/* Brokers exchange ages, so that their clocks need not agree. */
struct kv_table later_queues_list_ages(const struct broker *b, struct slice topic,
                                       struct arena *arena)
{
    struct kv_table ages = {0};
    const struct group *group;
    for (size_t at = 0; (group = groups_next(b->groups, &at));) {
        int64_t since_ms = offsets_since(b->offsets, topic, group->config.name);
        if (since_ms == OFFSETS_NEVER) continue;
        char text[24];
        snprintf(text, sizeof text, "%lld", (long long)(tasks_wall_ms(b->tasks) - since_ms));
        *SPEC_LIST_ADD(arena, ages.pairs) =
            (struct pair){group->config.name, arena_copy(arena, slice_text(text))};
    }
    return ages;
}

static err_t read_ages(const struct topic_survey *survey, struct slice body, struct arena *arena)
{
    struct kv_table ages;
    err_t e = bean_decode(&kv_table_bean, body, arena, "consumer ages", &ages);
    for (size_t i = 0; !e && i < ages.pairs.count; i++) {
        int64_t age_ms;
        if (!slice_to_i64(ages.pairs.items[i].value, &age_ms) || age_ms < 0) age_ms = 0;
        note_group(survey, ages.pairs.items[i].key, tasks_wall_ms(survey->broker->tasks) - age_ms);
    }
    return e;
}

/* Java and 0.2.0 brokers only name the groups, which then count as older than the change. */
static err_t read_names(const struct topic_survey *survey, struct slice body, struct arena *arena)
{
    struct group_list list;
    err_t e = bean_decode(&group_list_bean, body, arena, "group list", &list);
    int64_t since_ms = survey->topic->changed_ms ?: survey->asks_all ? survey->began_ms : 0;
    for (size_t i = 0; !e && since_ms && i < list.groups.count; i++)
        note_group(survey, list.groups.items[i], since_ms);
    return e;
}

static void send_request(struct topic_survey *survey, struct slice broker_name, int32_t code);

static err_t read_reply(const struct peer_request *request, const struct frame *reply)
{
    struct topic_survey *survey = request->survey;
    bool has_ages = request->code == REQUEST_GET_CONSUMER_AGES;
    if (reply->code != RESPONSE_SUCCESS) {
        if (!has_ages) return err_new(ERR_REFUSED, "code %d", reply->code);
        send_request(survey, slice_text(request->broker_name), REQUEST_QUERY_TOPIC_CONSUME_BY_WHO);
        return NULL;
    }
    if (request->code == REQUEST_MOVE_MESSAGES) return NULL;
    struct arena arena = ARENA_EMPTY;
    err_t e = (has_ages ? read_ages : read_names)(survey, reply->body, &arena);
    arena_done(&arena);
    return e;
}

static void on_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct peer_request *request = ctx;
    if (!e && request->survey->topic) e = read_reply(request, reply->frame);
    finish_step(request->survey, !e);
    err_drop(e, "the survey counts as incomplete");
    buf_done(&request->body);
    free(request->broker_name);
    free(request);
}

static void send_request(struct topic_survey *survey, struct slice broker_name, int32_t code)
{
    struct peer_request *request = must_alloc(sizeof *request);
    *request = (struct peer_request){survey, must_dup(broker_name), code};
    if (code == REQUEST_MOVE_MESSAGES) {
        struct arena arena = SPEC_ARENA;
        struct kv_table ages =
            later_queues_list_ages(survey->broker, slice_text(survey->topic->name), &arena);
        bean_encode(&kv_table_bean, &ages, JSON_STRICT, &request->body);
        arena_done(&arena);
    }
    struct rpc_request rpc = {
        .code = code,
        .body = buf_slice(&request->body),
        .kind = &topic_consume_by_who_kind,
        .header = &(struct topic_consume_by_who_header){.topic = slice_text(survey->topic->name)},
        .done = on_reply,
        .ctx = request,
    };
    survey->pending++;
    broker_ask_sibling(survey->broker, broker_name, &rpc);
}

static void ask_peer(void *ctx, struct slice broker_name)
{
    struct topic_survey *survey = ctx;
    if (survey->topic) send_request(survey, broker_name, REQUEST_GET_CONSUMER_AGES);
    if (survey->topic && survey->drain_ms) send_request(survey, broker_name, REQUEST_MOVE_MESSAGES);
}

static void ask_placed_peers(struct topic_survey *survey, struct slice topic)
{
    struct broker *b = survey->broker;
    struct arena arena = SPEC_ARENA;
    struct topic_spec spec;
    struct broker_names members = cluster_member_names(b, &arena);
    err_t e =
        spec_decode(&topic_spec_bean, definitions_get(b, &topic_definitions, topic), &arena, &spec);
    for (size_t i = 0; !e && i < members.count; i++) {
        struct slice name = members.items[i];
        if (slice_eq(name, own_broker_name(b)) || drain_state_of(b, name) >= DRAIN_DRAINED)
            continue;
        if (topic_spec_part(&spec, name)) ask_peer(survey, name);
    }
    finish_step(survey, !e);
    err_drop(e, "applying the spec has reported it");
    arena_done(&arena);
}

static void begin_survey(struct broker *b, struct topic_state *state, bool asks_all,
                         int64_t drain_ms)
{
    if (state->survey) return;
    struct topic_survey *survey = must_alloc(sizeof *survey);
    *survey = (struct topic_survey){.broker = b,
                                    .topic = state,
                                    .began_ms = tasks_wall_ms(b->tasks),
                                    .drain_ms = drain_ms,
                                    .pending = 1,
                                    .asks_all = asks_all};
    state->survey = survey;
    list_init(&survey->waiters);
    timer_init(&survey->deadline, release_waiters, survey);
    timer_start(b->tasks, &survey->deadline, WAIT_MS);
    struct slice topic = slice_text(state->name);
    if (asks_all && topic_is_shared(b, topic)) {
        ask_placed_peers(survey, topic);
        return;
    }
    /* A crash may have cut off the survey of a new queue, and the route lacks brokers that are
     * down. So until a survey is complete, it also asks those that the definition names. */
    bool is_first = !state->changed_ms && !state->was_complete;
    if (is_first && topic_is_shared(b, topic) && definitions_get(b, &topic_definitions, topic).n) {
        survey->pending++;
        ask_placed_peers(survey, topic);
    }
    topic_peers_visit(b, topic, (struct topic_peers_visitor){ask_peer, finish_step, survey});
}

bool later_queues_knows_groups(struct broker *b, struct slice topic, int64_t since_ms)
{
    if (!feature_later_queues(b) || b->stopping) return false;
    if (!topic_peers_can_ask(b) || !later_queues_covers_topic(b, topic)) return true;
    struct topic_state *state = ensure_state(b, topic);
    if (state->all_asked_ms < since_ms) begin_survey(b, state, true, 0);
    return state->all_asked_ms >= since_ms && !new_queues_expect_consumer(b, topic);
}

bool later_queues_has_exchanged(struct broker *b, struct slice topic, int64_t drain_ms)
{
    if (!feature_later_queues(b) || b->stopping) return false;
    if (!topic_peers_can_ask(b) || !later_queues_covers_topic(b, topic)) return true;
    struct topic_state *state = ensure_state(b, topic);
    if (state->told_drain_ms != drain_ms) begin_survey(b, state, true, drain_ms);
    return state->told_drain_ms == drain_ms && !new_queues_expect_consumer(b, topic);
}

void later_queues_take_ages(struct broker *b, struct call *call, struct slice topic)
{
    if (!feature_later_queues(b) || b->stopping || !later_queues_covers_topic(b, topic)) {
        call_fail(call, err_new(ERR_TOPIC_NOT_FOUND, "it does not serve %.*s", SLICE_ARG(topic)));
        return;
    }
    struct arena arena = ARENA_EMPTY;
    err_t e = read_ages(&(struct topic_survey){b, ensure_state(b, topic)}, call->body, &arena);
    arena_done(&arena);
    if (e) {
        call_fail(call, e);
    } else if (replicated_is_on(b)) {
        replicated_wait(b, reply_when_saved(call));
    } else {
        offsets_when_saved(b->offsets, reply_when_saved(call));
    }
}

/* --- changes of topics --- */

static void schedule_round(struct broker *b)
{
    struct later_queues *all = feature_later_queues(b);
    if (b->stopping || all->round.armed || all->walk.steps || list_empty(&all->due)) return;
    int64_t periods = 1 + (int64_t)(groups_count(b->groups) / GROUP_VISITS_PER_ROUND);
    timer_start(b->tasks, &all->round, ROUND_MS * periods);
}

/* Returns false if the walk's budget ends first. A second visit of a group changes nothing. */
static bool visit_groups(struct walk *walk, struct topic_state *state)
{
    struct broker *b = walk->broker;
    if (!state->is_visiting) walk->at = 0;
    state->is_visiting = true;
    walk_restarts(walk, groups_moves(b->groups));
    for (const struct group *group; (group = groups_next(b->groups, &walk->at));) {
        start_new_queues(b, state, group->config.name);
        walk->budget -= COST_OF_VISIT;
        if (walk->budget <= 0) return false;
    }
    return true;
}

/* A topic stays the first that is due until it has visited all groups. */
static enum walk_result take_due_topics(struct walk *walk)
{
    struct broker *b = walk->broker;
    struct later_queues *all = feature_later_queues(b);
    while (all->topics_done < TOPICS_PER_ROUND && !list_empty(&all->due)) {
        struct topic_state *state = LIST_OWNER(list_first(&all->due), struct topic_state, in_due);
        bool is_covered = later_queues_covers_topic(b, slice_text(state->name));
        if (is_covered && !visit_groups(walk, state)) return WALK_MORE;
        state->is_visiting = false;
        list_remove(&state->in_due);
        if (is_covered) begin_survey(b, state, false, 0);
        if (++all->topics_done * groups_count(b->groups) >= GROUP_VISITS_PER_ROUND) break;
    }
    return WALK_DONE;
}

static void end_round(struct walk *walk)
{
    walk->steps = NULL;
    schedule_round(walk->broker);
}

static void run_round(void *ctx)
{
    static walk_step *const steps[] = {take_due_topics, NULL};
    struct later_queues *all = feature_later_queues(ctx);
    all->walk = (struct walk){.broker = ctx, .steps = steps, .release = end_round};
    all->topics_done = 0;
    walk_start(&all->walk);
}

void later_queues_topic_changed(struct broker *b, const struct topic *topic)
{
    struct slice name = topic->config.name;
    if (!feature_later_queues(b) || b->stopping || !later_queues_covers_topic(b, name)) return;
    int32_t first = topic->config.read_queues;
    while (first > 0 && store_max_offset(b->store, name, first - 1) <= 0)
        first--;
    if (first == topic->config.read_queues) return;
    struct topic_state *state = ensure_state(b, name);
    if (!state->changed_ms || first < state->first_new_queue) state->first_new_queue = first;
    state->changed_ms = tasks_wall_ms(b->tasks);
    state->is_visiting = false;
    list_remove(&state->in_due);
    list_add(&feature_later_queues(b)->due, &state->in_due);
    schedule_round(b);
}

/* --- the start of one queue --- */

/* Until all brokers have answered once, any group may be an established one. */
static bool is_in_doubt(const struct broker *b, struct slice topic)
{
    const struct topic_state *state = find_state(b, topic);
    return state && !state->was_complete &&
           tasks_wall_ms(b->tasks) - state->surveyed_ms <= RETRY_MS;
}

int64_t later_queues_start(struct broker *b, const struct group_queue *queue, int64_t offset)
{
    struct slice topic, lite_name;
    if (!lite_queue_parse(queue->topic, &topic, &lite_name)) topic = queue->topic;
    if (!later_queues_covers_topic(b, topic) || !covers_group(b, queue->group)) return offset;
    int64_t first, skipped_ms, owed;
    if (!store_try_min_offset(b->store, queue->topic, queue->queue_id, &first) || offset <= first)
        return offset;
    if (breaks_is_former_group(b, topic, queue->group)) return first;
    if (!first && is_in_doubt(b, topic)) {
        log_often("offset.start_unknown group=\"%.*s\" topic=\"%.*s\" queue=%d text=\"a name "
                  "server or another broker of the topic does not answer, so the group may not be "
                  "new; it starts the queue at the beginning\"",
                  SLICE_ARG(queue->group), SLICE_ARG(topic), queue->queue_id);
        return 0;
    }
    int64_t since_ms = find_since(b, topic, queue->group);
    if (since_ms == OFFSETS_NEVER) return offset;
    if (!tier_read_time_against(b, queue, offset - 1, since_ms, &skipped_ms)) return offset;
    if (skipped_ms >= 0 && skipped_ms < since_ms) return offset;
    if (!store_try_offset_by_time(b->store, queue->topic, queue->queue_id, since_ms, BOUNDARY_LOWER,
                                  &owed))
        return offset;
    return owed < offset ? owed : offset;
}

bool later_queues_must_wait(struct broker *b, const struct group_queue *queue)
{
    if (!feature_later_queues(b) || !topic_peers_can_ask(b)) return false;
    if (!later_queues_covers_topic(b, queue->topic) || !covers_group(b, queue->group)) return false;
    struct topic_state *state = ensure_state(b, queue->topic);
    int64_t age_ms = tasks_wall_ms(b->tasks) - state->surveyed_ms;
    if (age_ms <= (state->is_complete ? FRESH_MS : RETRY_MS)) return false;
    if (state->is_complete && state->surveyed_ms >= find_since(b, queue->topic, queue->group)) {
        return false;
    }
    begin_survey(b, state, false, 0);
    return true;
}

void later_queues_wait(struct broker *b, struct slice topic, struct saver_waiter *waiter)
{
    struct topic_survey *survey = ensure_state(b, topic)->survey;
    list_node_init(&waiter->node);
    if (!survey) {
        waiter->done(waiter, NULL);
        return;
    }
    list_add(&survey->waiters, &waiter->node);
    if (!survey->deadline.armed) timer_start(b->tasks, &survey->deadline, 0);
}

/* --- life --- */

/* A broker with an empty log may have been given another broker's topics.json. */
static err_t start(struct broker *b)
{
    struct later_queues *all = feature_later_queues(b);
    const struct topic *topic;
    list_init(&all->due);
    list_init(&all->failed);
    timer_init(&all->round, run_round, b);
    for (size_t at = 0; !b->log_max_at_start && (topic = topics_next(b->topics, &at));)
        later_queues_topic_changed(b, topic);
    return NULL;
}

static void retry_failed(struct broker *b)
{
    LIST_EACH(&feature_later_queues(b)->failed, node) {
        list_remove(node);
        list_add(&feature_later_queues(b)->due, node);
    }
    schedule_round(b);
}

static void free_state(void *ctx)
{
    struct topic_state *state = ctx;
    if (!state) return;
    if (state->survey) state->survey->topic = NULL;
    list_remove(&state->in_due);
    free(state);
}

static void forget_topic(struct broker *b, struct slice topic)
{
    free_state(map_remove(&feature_later_queues(b)->topics, topic));
}

static void stop(struct broker *b)
{
    timer_stop(b->tasks, &feature_later_queues(b)->round);
    map_done_with(&feature_later_queues(b)->topics, free_state);
}

/* B24 */
static void check_invariants(struct broker *b)
{
    const struct later_queues *all = feature_later_queues(b);
    const struct map_entry *entry;
    assert(list_empty(&all->due) || all->round.armed || all->walk.steps);
    for (size_t at = 0; (entry = map_next(&all->topics, &at));) {
        const struct topic_state *state = entry->value;
        const struct topic_survey *survey = state->survey;
        if (!survey) continue;
        assert(survey->topic == state && survey->pending);
        assert(list_empty(&survey->waiters) || survey->deadline.armed);
    }
    b->features->checked_rows += all->topics.count;
}

const struct feature later_queues_feature = {
    .leader_only = true,
    .state_bytes = sizeof(struct later_queues),
    .start = start,
    .stop = stop,
    .tick = retry_failed,
    .topic_deleted = forget_topic,
    .check_invariants = check_invariants,
};
