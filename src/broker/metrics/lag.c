/* How far groups are, by topic: of each that has committed an offset, or subscribes. Facts: docs/internals/protocol/semantics.md 13 */
#include "broker/metrics/collect.h"

#include "base/clamped.h"
#include "broker/classes/classes.h"
#include "broker/intake/traffic.h"
#include "broker/progress/progress.h"
#include "broker/progress/readers.h"
#include "meta/names.h"

#include <stdlib.h>

enum { QUEUES_LOOKED_AT = 64 };

/* Of one topic and group, or of the topic that holds its retries. */
struct lag_sum {
    bool any;                   /* a queue of which something is known */
    bool given;                 /* and what it was given */
    bool age_unknown;
    int64_t lag, inflight, ready;
    int64_t unconsumed_ms;      /* store time of the oldest; 0: there is none */
    int64_t ungiven_ms;
};

/* The part before those of enum retry_place. */
enum { LAG_OWN = -1 };

struct lag {
    struct slice topic, group;  /* in the collector's names */
    bool pops;
    int part;
    size_t class_at;            /* in the walk over the classes, each of which has its own pop retries */
    int32_t after;              /* the queue that was looked at last; -1: none */
    struct buf name;            /* of the topic in hand, if it is one of retries */
    struct lag_sum own, retry;
};

void collect_lag_free(struct collector *c)
{
    if (c->lag) buf_done(&c->lag->name);
    free(c->lag);
    c->lag = NULL;
}

/* --- one queue --- */

static void take_age(struct collector *c, const struct group_queue *queue, int64_t offset, int64_t *oldest, bool *unknown)
{
    struct store *s = c->broker->store;
    int64_t ms = *unknown || store_is_cold(s) ? -1 : store_time_near(s, queue->topic, queue->queue_id, offset);
    if (ms <= 0 || store_is_cold(s)) *unknown = true;
    else if (!*oldest || ms < *oldest) *oldest = ms;
}

/* If this leaves the store cold, the ages are unknown, and expired messages may have been counted. */
static void add_queue(struct collector *c, const struct group_queue *queue, struct lag_sum *sum)
{
    struct queue_progress at = progress_of_queue(c->broker, queue, PROGRESS_DEFAULT);
    if (c->lag->part != LAG_OWN && at.committed < 0 && !at.max_offset) return;
    int64_t delivered = c->lag->pops ? at.pops.ordered : at.reset < 0 && at.pulled > at.next ? at.pulled - at.next : 0;
    int64_t ready = at.unread > delivered ? at.unread - delivered : 0;
    sum->any = true;
    sum->given |= c->lag->pops || at.pulled >= 0;
    sum->lag += at.lag;
    sum->inflight += at.lag - ready;
    sum->ready += ready;
    if (at.lag) take_age(c, queue, progress_oldest_owed(c->broker, queue, &at), &sum->unconsumed_ms, &sum->age_unknown);
    if (ready) take_age(c, queue, at.max_offset - ready, &sum->ungiven_ms, &sum->age_unknown);
}

/* `reader` is empty if each queue stands for the class that is furthest behind in it. */
static enum step_result add_topic(struct collector *c, struct slice topic, struct slice reader, struct lag_sum *sum)
{
    struct broker *b = c->broker;
    struct lag *l = c->lag;
    int32_t queues = progress_queue_count(b, reader.n ? reader : l->group, topic);
    for (int32_t id; (id = l->after + 1) < queues; l->after = id) {
        if (c->budget-- <= 0) return STEP_AGAIN;
        struct group_queue queue = {reader.n ? reader : classes_slowest(b, classes_group_name(b, l->group), topic, id), topic, id};
        struct lag_sum with_queue = *sum;
        add_queue(c, &queue, &with_queue);
        if (store_is_cold(b->store) && c->reads) return STEP_COLD;
        store_forget_cold(b->store);
        *sum = with_queue;
    }
    return STEP_OVER;
}

/* --- a topic and a group --- */

static int64_t age_of(const struct collector *c, int64_t ms) { return ms ? clamped_minus(tasks_wall_ms(c->broker->tasks), ms) : 0; }

/* All five have the same labels. */
static void put_lines(struct collector *c, const struct lag_sum *sum, struct slice labels)
{
    struct metric_page *page = &c->scrape->page;
    metric_page_put(page, METRIC_LAG_MESSAGES, labels, sum->lag);
    if (!sum->age_unknown) metric_page_put(page, METRIC_LAG_LATENCY, labels, age_of(c, sum->unconsumed_ms));
    if (!sum->given) return;
    metric_page_put(page, METRIC_INFLIGHT_MESSAGES, labels, sum->inflight);
    metric_page_put(page, METRIC_READY_MESSAGES, labels, sum->ready);
    if (!sum->age_unknown) metric_page_put(page, METRIC_QUEUEING_LATENCY, labels, age_of(c, sum->ungiven_ms));
}

static void put_sum(struct collector *c, const struct lag_sum *sum, bool retry)
{
    const struct lag *l = c->lag;
    struct buf text = BUF_EMPTY;
    if (!sum->any) return;
    struct slice group = classes_group_name(c->broker, l->group);
    metric_labels(&c->broker->metrics, METRIC_LAG_MESSAGES,
                  LABELS(group, l->topic, metric_bool(retry), metric_bool(traffic_is_system(l->topic, group))), &text);
    put_lines(c, sum, buf_slice(&text));
    buf_done(&text);
}

/* A push consumer's heartbeat does not show that it pops, so the group's requests count too. */
static bool pops(struct collector *c, struct slice topic, struct slice group)
{
    const struct member_group *g = members_consumers(&c->broker->members, group);
    const struct group_offsets *offsets = offsets_find(c->broker->offsets, topic, group);
    for (size_t i = 0; offsets && i < offsets->count && i < QUEUES_LOOKED_AT; i++) {
        const struct queue_offsets *q = &offsets->queues[i];
        struct pop_progress popped =
            pop_progress_of(c->broker, &(struct group_queue){group, topic, q->queue_id});
        if (popped.concurrent || popped.ordered || popped.popped_ms > q->last.at_ms) return true;
    }
    return g && g->type == CONSUME_POP;
}

static void begin(struct collector *c, struct slice topic, struct slice group)
{
    c->lag = must_zero(sizeof *c->lag);
    c->lag->topic = topic;
    c->lag->group = group;
    c->lag->part = LAG_OWN;
    c->lag->after = -1;
    c->lag->pops = pops(c, topic, group);
}

static enum step_result add_pop_retries(struct collector *c)
{
    struct lag *l = c->lag;
    struct slice reader, group = classes_group_name(c->broker, l->group);
    for (size_t at = l->class_at; classes_next_name(c->broker, group, l->topic, &at, &reader); l->class_at = at, l->after = -1) {
        struct slice retries = progress_retry_topic(c->broker, reader, l->topic, (enum retry_place)l->part, &l->name);
        enum step_result r = add_topic(c, retries, reader, &l->retry);
        if (r != STEP_OVER) return r;
    }
    l->class_at = 0;
    return STEP_OVER;
}

static enum step_result look(struct collector *c)
{
    struct lag *l = c->lag;
    for (; l->part < RETRIES_SENT_BACK; l->part++, l->after = -1) {
        enum step_result r = l->part == LAG_OWN ? add_topic(c, l->topic, SLICE(""), &l->own) : add_pop_retries(c);
        if (r != STEP_OVER) return r;
    }
    put_sum(c, &l->own, topic_name_is_retry(l->topic));
    put_sum(c, &l->retry, true);
    collect_lag_free(c);
    return STEP_OVER;
}

bool collect_lag_names(struct collector *c)
{
    const struct group_offsets *g;
    collect_names_again(c, offsets_moves(c->broker->offsets));
    for (int n = 0; n < COLLECT_NAMES_AT_ONCE; n++) {
        g = offsets_next(c->broker->offsets, &c->at);
        if (!g) return true;
        if (!offsets_has_committed(g) || topic_name_is_retry(g->topic)) continue;
        if (classes_listed_group(c->broker, g).p) collect_put_names(c, g->topic, g->group);
    }
    return false;
}

struct subscriptions {
    struct collector *collector;
    struct slice group;
};

/* Only the slowest class stands for a group, as in collect_lag_names(). */
static void add_subscription(void *ctx, struct slice reader, struct slice topic)
{
    const struct subscriptions *s = ctx;
    struct broker *b = s->collector->broker;
    s->collector->budget--;
    if (topic_name_is_retry(topic) || !slice_eq(reader, classes_slowest(b, s->group, topic, -1))) return;
    const struct group_offsets *offsets = offsets_find(b->offsets, topic, reader);
    if (!offsets || !offsets_has_committed(offsets)) collect_put_names(s->collector, topic, reader);
}

/* Adds %RETRY%group once it has had a message, and the subscribed topics without an offset. Returns false if there are more groups. */
static bool add_names_of_groups(struct collector *c)
{
    struct broker *b = c->broker;
    if (c->moves != groups_moves(b->groups)) {
        c->moves = groups_moves(b->groups);
        c->names.n = c->committed_names_bytes;
        c->at = 0;
    }
    while (c->budget-- > 0) {
        const struct group *group = groups_next(b->groups, &c->at);
        if (!group) return true;
        struct subscriptions s = {c, group->config.name};
        if (progress_broadcasters(b, s.group)) continue;
        progress_each_subscription(b, s.group, add_subscription, &s);
        struct slice retries = progress_retry_topic(b, s.group, SLICE(""), RETRIES_SENT_BACK, &b->scratch);
        if (progress_next_queue(b, retries, NULL, -1) >= 0) collect_put_names(c, retries, s.group);
    }
    return false;
}

enum step_result collect_lag(struct collector *c)
{
    enum { LIST_OFFSETS, LIST_GROUPS, MEASURE };
    struct slice topic, group;
    if (progress_is_starting(c->broker)) return STEP_OVER;
    if (c->which == LIST_OFFSETS) {
        if (!collect_lag_names(c)) return STEP_AGAIN;
        c->committed_names_bytes = c->names.n;
        c->which = LIST_GROUPS;
        c->at = 0;
    }
    if (c->which == LIST_GROUPS) {
        if (!add_names_of_groups(c)) return STEP_AGAIN;
        c->which = MEASURE;
        c->at = 0;
    }
    while (c->lag || collect_next_names(c, &c->at, &topic, &group)) {
        if (!c->lag && progress_broadcasters(c->broker, group)) continue;   /* its clients keep the offsets */
        if (!c->lag) begin(c, topic, group);
        enum step_result r = look(c);
        if (r != STEP_OVER) return r;
    }
    return STEP_OVER;
}
