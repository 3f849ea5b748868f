#include "broker/feature.h"
#include "broker/handlers.h"

#include "allocate/allocate.h"
#include "broker/assign/coordinator.h"
#include "broker/assign/sharers.h"
#include "broker/assign/topic_queues.h"
#include "broker/classes/share.h"
#include "codec/body/body_assignment.h"
#include "codec/lmq.h"
#include "meta/names.h"
#include "meta/request_modes.h"
#include "rpc/reply.h"

#include <stdlib.h>

/* A question that waits for the queues of its topic. */
struct question {
    struct broker *broker;
    struct call *call;
    struct arena arena;              /* of the query */
    struct assignment_query query;
};

/* Queues of a topic and who shares them. */
struct sharing {
    const struct message_queue *queues;
    size_t count;
    struct arena *arena;
    struct slice *clients;           /* sorted */
    size_t clients_count;
    int32_t mode;
    struct assignment_list out;
};

/* --- the mode --- */

static struct request_mode mode_of(const struct broker *b, const struct assignment_query *q)
{
    const struct request_mode *said =
        request_modes_find(feature_request_modes(b), q->topic, q->group);
    if (said) return *said;
    if (topic_name_is_retry(q->topic)) return (struct request_mode){.mode = MODE_PULL};
    return (struct request_mode){.mode = b->cfg->broker.default_request_mode, .share = b->cfg->broker.default_pop_share};
}

/* --- who shares --- */

static bool place_of(const struct sharing *s, struct slice client, size_t *out)
{
    for (*out = 0; *out < s->clients_count; ++*out)
        if (slice_eq(s->clients[*out], client)) return true;
    return false;
}

/* The retry topic has the copies that a collector must read, wherever they are. */
static bool collects_retries(struct broker *b, const struct assignment_query *q)
{
    if (!topic_name_is_retry(q->topic)) return false;
    const struct member *asker = classes_find_member(b, &(struct class_request){.group = q->group, .client_id = q->client_id});
    return asker && share_elects_collector(b, asker);
}

/* --- the shares --- */

static void give(struct sharing *s, struct message_queue queue)
{
    struct assignment *a = arena_list_add(s->arena, (void **)&s->out.assignments.items, &s->out.assignments.count, sizeof *a);
    if (a) *a = (struct assignment){.queue = queue, .mode = s->mode};
}

static void take(void *ctx, size_t place)
{
    struct sharing *s = ctx;
    give(s, s->queues[place]);
}

static void give_all(struct sharing *s)
{
    for (size_t i = 0; i < s->count; i++) give(s, s->queues[i]);
}

/* Whoever pops gets from all queues of a broker at once. */
static void give_brokers(struct sharing *s)
{
    for (size_t i = 0; i < s->count; i++) {
        struct message_queue q = s->queues[i];
        if (i && slice_eq(q.broker, s->queues[i - 1].broker)) continue;
        q.queue_id = -1;
        give(s, q);
    }
}

/* A member pops its own queues, and those of some members behind it. */
static void give_to_popper(struct sharing *s, allocate_strategy *strategy, size_t place, int32_t share)
{
    if (s->clients_count > s->count) {
        take(s, place % s->count);
        return;
    }
    for (int32_t i = 0; i <= share; i++) strategy(s->clients_count, (place + (size_t)i) % s->clients_count, s->count, take, s);
}

/* False: nothing can be said, and the client goes on with what it has. */
static bool allocate(const struct assignment_query *q, struct sharing *s, int32_t share)
{
    allocate_strategy *strategy = allocate_named(q->strategy);
    size_t place;
    if (!s->clients || !s->count || !strategy) return false;
    bool everything = share <= 0 || (size_t)share + 1 >= s->clients_count;
    if (s->mode == MODE_POP && everything) {
        give_brokers(s);
        return true;
    }
    if (!q->client_id.n) return false;
    if (!place_of(s, q->client_id, &place)) return true;   /* no member, no queue */
    if (s->mode == MODE_POP) give_to_popper(s, strategy, place, share);
    else strategy(s->clients_count, place, s->count, take, s);
    return true;
}

static bool divide(struct broker *b, const struct assignment_query *q, struct sharing *s)
{
    struct request_mode mode = mode_of(b, q);
    s->mode = mode.mode;
    if (s->mode == MODE_PULL) topic_queues_for_pulls(b, q->topic, &s->queues, &s->count);
    if (q->model != MODEL_BROADCASTING && q->model != MODEL_CLUSTERING) return false;
    if (q->model == MODEL_BROADCASTING || !b->cfg->broker.server_balances || collects_retries(b, q)) {
        give_all(s);
        return true;
    }
    struct sharer_list sharers = sharers_find(b, q, s->arena);
    s->clients = sharers.clients;
    s->clients_count = sharers.count;
    return allocate(q, s, mode.share);
}

/* --- requests --- */

/* Replies and frees `q`. Without a list, the client keeps the queues that it has. */
static void reply_assignments(struct question *q, const struct assignment_list *list)
{
    if (list) reply_bean(q->call, NULL, NULL, &assignment_list_bean, list);
    else call_reply(q->call, RESPONSE_SUCCESS, NULL, NULL, NULL, SLICE("{}"));
    arena_done(&q->arena);
    free(q);
}

/* Pop consumers share their queues, so a move costs them nothing and needs no stickiness. */
static bool is_sticky(const struct broker *b, const struct assignment_query *q)
{
    const struct group *g = groups_find(b->groups, q->group);
    if (!g || !b->cfg->broker.server_balances || name_is_lmq(q->topic)) return false;
    return slice_eq(group_config_attribute(&g->config, SLICE(ALLOCATION_ATTRIBUTE)),
                    SLICE("sticky")) &&
           q->client_id.n && q->model == MODEL_CLUSTERING && mode_of(b, q).mode == MODE_PULL;
}

static void answer_sticky(void *ctx, const struct sticky_table *t)
{
    struct question *q = ctx;
    struct sharing s = {.arena = &q->arena, .mode = MODE_PULL};
    for (size_t i = 0; t && i < t->queues.count; i++) {
        const struct sticky_queue *row = &t->queues.items[i];
        if (slice_eq(t->clients.items[row->owner], q->query.client_id))
            give(&s, (struct message_queue){q->query.topic, row->broker, row->queue_id});
    }
    reply_assignments(q, t ? &s.out : NULL);
}

static void answer(void *ctx, bool known, const struct message_queue *queues, size_t count)
{
    struct question *q = ctx;
    struct sharing s = {.queues = queues, .count = count, .arena = &q->arena};
    if (known && count && is_sticky(q->broker, &q->query) && !collects_retries(q->broker, &q->query))
        coordinator_get_table(q->broker, &q->query, queues, count, answer_sticky, q);
    else reply_assignments(q, known && divide(q->broker, &q->query, &s) ? &s.out : NULL);
}

/* A consumer that leaves it to the broker asks what to read. */
void handle_query_assignment(struct broker *b, struct call *call)
{
    struct question *q = must_zero(sizeof *q);
    struct arena arena = ARENA_EMPTY;
    struct assignment_query query;
    err_t e = bean_decode(&assignment_query_bean, call->body, &arena, "assignment query", &query);
    if (e) {
        free(q);
        arena_done(&arena);
        call_fail(call, e);
        return;
    }
    q->broker = b;
    q->arena = ARENA_EMPTY;
    q->call = call;
    bean_copy(&assignment_query_bean, &query, &q->arena, &q->query);
    arena_done(&arena);
    if (name_is_lmq(q->query.topic)) {
        struct message_queue only = {.topic = q->query.topic, .broker = slice_text(b->cfg->broker.name)};
        answer(q, true, &only, 1);
        return;
    }
    topic_queues_get(b, q->query.topic, answer, q);
}

void handle_all_request_modes(struct broker *b, struct call *call)
{
    struct buf body = BUF_EMPTY;
    request_modes_encode(feature_request_modes(b), JSON_RAW, &body);
    call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(&body));
    buf_done(&body);
}
