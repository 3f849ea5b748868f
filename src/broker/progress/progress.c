#include "broker/progress/progress.h"

#include "base/clamped.h"
#include "broker/classes/classes.h"
#include "broker/disk/disk.h"
#include "broker/disk/tier_reads.h"
#include "broker/feature.h"
#include "broker/pop/pop.h"
#include "broker/progress/popped.h"
#include "broker/progress/readers.h"
#include "broker/start_offsets/later_queues.h"
#include "codec/handle/pop_info.h"
#include "meta/names.h"
#include "store/try_read.h"

#include <stdlib.h>

bool progress_knows_pops(const struct broker *b)
{
    return pop_has_started(feature_pop(b));
}

bool progress_is_starting(const struct broker *b)
{
    return feature_pop(b) && !progress_knows_pops(b);
}

bool progress_defer(struct broker *b, struct call *call)
{
    if (!progress_is_starting(b)) return false;
    pop_later(feature_pop(b), call);
    return true;
}

/* --- queues that a topic has lost --- */

struct retirement {
    struct broker *broker;
    int32_t queue_id;
    int64_t end;
    bool was_read;
};

static void check_reader(void *ctx, const struct group_offsets *offsets)
{
    struct retirement *r = ctx;
    struct broker *b = r->broker;
    if (r->was_read || !progress_is_reader(b, offsets, READERS_ANY_TRACE)) return;
    r->was_read = progress_broadcasters(b, offsets->group) ||
                  offsets_query(b->offsets, offsets->topic, offsets->group, r->queue_id) >= r->end;
}

/* For a reader without an offset. A resize removes a queue when all readers have finished it, so
 * this one broadcasts, or came later. But an operator or a Java broker can also hide a queue that
 * no group has read, and that one still counts. Returns false after a cold read. */
static MUST_CHECK bool check_retired(struct broker *b, const struct group_queue *queue, int64_t end,
                                     bool *out_is_retired)
{
    const struct topic *topic = topics_find(b->topics, queue->topic);
    bool is_hidden = topic && queue->queue_id >= topic->config.read_queues &&
                     queue->queue_id >= topic->config.write_queues;
    if (!is_hidden || progress_broadcasters(b, queue->group)) {
        *out_is_retired = is_hidden;
        return true;
    }
    struct retirement retirement = {b, queue->queue_id, end};
    offsets_each_of_topic(b->offsets, queue->topic, check_reader, &retirement);
    int64_t newest_ms = 0;
    if (retirement.was_read &&
        !store_try_time_near(b->store, queue->topic, queue->queue_id, end - 1, &newest_ms))
        return false;
    *out_is_retired =
        retirement.was_read && newest_ms < offsets_since(b->offsets, queue->topic, queue->group);
    return true;
}

/* --- one queue --- */

static int64_t find_position(struct broker *b, const struct group_queue *queue, int64_t committed,
                             unsigned options)
{
    struct member_group *members =
        options & PROGRESS_FOLLOW_BROADCAST ? progress_broadcasters(b, queue->group) : NULL;
    if (members && offsets_reset_pending(b->offsets, queue->topic, queue->group, queue->queue_id))
        return committed;
    int64_t pulled = members ? later_queues_broadcast_position(b, members, queue) : -1;
    return pulled > committed ? pulled : committed;
}

static struct queue_progress read_offsets(struct broker *b, const struct group_queue *queue)
{
    struct queue_progress progress = {
        .status = progress_is_starting(b) ? PROGRESS_STARTING : PROGRESS_EXACT,
        .max_offset = store_max_offset(b->store, queue->topic, queue->queue_id),
        .committed = -1,
        .pulled = -1,
        .reset = -1,
        .pops = pop_progress_of(b, queue),
    };
    const struct queue_offsets *offsets =
        offsets_of_queue(b->offsets, queue->topic, queue->group, queue->queue_id);
    if (!offsets) return progress;
    progress.committed = offsets->reset >= 0 ? offsets->reset : offsets->committed;
    progress.pulled = offsets->pulled;
    progress.reset = offsets->reset;
    progress.uncommitted_since_ms = offsets->reset >= 0 ? 0 : offsets->uncommitted_since_ms;
    progress.last_pull = offsets->last;
    return progress;
}

/* Moves `next` past the messages that have expired or were retired. */
static void skip_gone(struct broker *b, const struct group_queue *queue, unsigned options,
                      struct queue_progress *progress)
{
    int64_t min_offset = 0, end = progress->max_offset;
    enum store_miss miss =
        store_try_own_min_offset(b->store, queue->topic, queue->queue_id, &min_offset);
    bool is_retired = false;
    if (miss == STORE_MISS_NONE && min_offset < end) {
        bool lacks_offset = progress->committed < 0 || progress_broadcasters(b, queue->group);
        if (lacks_offset && !check_retired(b, queue, end, &is_retired)) miss = STORE_MISS_OWN;
    }
    if (miss != STORE_MISS_NONE) {
        progress->status = PROGRESS_COLD;
        if (options & PROGRESS_NO_WAIT && miss == STORE_MISS_OWN) progress_prefetch(b);
        return;
    }
    progress->min_offset = min_offset;
    if (progress->next < min_offset) progress->next = min_offset;
    if (is_retired) progress->next = progress->max_offset;
}

struct queue_progress progress_of_queue(struct broker *b, const struct group_queue *queue,
                                        unsigned options)
{
    struct queue_progress progress = read_offsets(b, queue);
    progress.next = find_position(b, queue, progress.committed, options);
    if (progress.next < 0) {
        bool is_owed_nothing =
            options & PROGRESS_ONLY_STARTED || classes_pops_beside(b, queue->group, queue->topic);
        progress.next = is_owed_nothing ? progress.max_offset : 0;
    }
    bool needs_min_offset = progress.next < progress.max_offset || progress.pops.concurrent ||
                            options & PROGRESS_WITH_MIN_OFFSET;
    if (needs_min_offset && !(options & PROGRESS_WITH_EXPIRED))
        skip_gone(b, queue, options, &progress);
    if (progress.max_offset > progress.next) progress.unread = progress.max_offset - progress.next;
    progress.lag = progress.unread + progress.pops.concurrent + progress.pops.retrying;
    progress.in_flight = progress.pops.concurrent + progress.pops.ordered;
    return progress;
}

int64_t progress_first_unfinished(struct broker *b, const struct group_queue *queue,
                                  unsigned options)
{
    if (progress_is_starting(b)) return -1;
    int64_t committed = offsets_query(b->offsets, queue->topic, queue->group, queue->queue_id);
    int64_t offset = find_position(b, queue, committed, options);
    struct popped_state first;
    bool is_in_flight = pop_progress_first(b, queue, &first) && first.queue_offset < offset;
    return is_in_flight ? first.queue_offset : offset;
}

int64_t progress_oldest_owed(struct broker *b, const struct group_queue *queue,
                             const struct queue_progress *progress)
{
    if (!progress->pops.concurrent) return progress->next;
    int64_t first = progress_first_unfinished(b, queue, PROGRESS_DEFAULT);
    return first > progress->min_offset ? first : progress->min_offset;
}

/* --- one topic --- */

struct topic_progress progress_of_topic(struct broker *b, struct slice reader, struct slice name,
                                        unsigned options)
{
    const struct topic *topic = topics_find(b->topics, name);
    struct topic_progress sum = {PROGRESS_EXACT};
    struct group_queue queue = {reader, name, 0};
    for (; topic && queue.queue_id < topic->config.read_queues; queue.queue_id++) {
        struct queue_progress progress = progress_of_queue(b, &queue, options);
        if (progress.status != PROGRESS_EXACT) sum.status = progress.status;
        sum.has_cold_queue |= progress.status == PROGRESS_COLD;
        sum.unread = clamped_plus(sum.unread, progress.unread);
        sum.lag = clamped_plus(sum.lag, progress.lag);
    }
    return sum;
}

struct slice progress_retry_topic(const struct broker *b, struct slice reader, struct slice topic,
                                  enum retry_place place, struct buf *text)
{
    buf_clear(text);
    if (place == RETRIES_SENT_BACK) {
        retry_topic_name(classes_group_name(b, reader), text);
    } else {
        pop_topic_name(place == RETRIES_POP_V1 ? POP_RETRY_V1 : POP_RETRY_V2, reader, topic, text);
    }
    return buf_slice(text);
}

bool progress_count_popped(struct broker *b, struct slice reader, struct slice topic,
                           int64_t *out_count)
{
    struct buf name = BUF_EMPTY;
    int64_t messages = 0;
    bool is_cold = false;
    for (int32_t id = progress_queue_count(b, reader, topic) - 1; id >= 0; id--)
        messages += pop_progress_of(b, &(struct group_queue){reader, topic, id}).concurrent;
    for (enum retry_place place = RETRIES_POP_V1; place <= RETRIES_POP_V2; place++) {
        struct slice retries = progress_retry_topic(b, reader, topic, place, &name);
        struct topic_progress progress = progress_of_topic(b, reader, retries, PROGRESS_DEFAULT);
        messages += progress.lag;
        is_cold |= progress.has_cold_queue;
    }
    buf_done(&name);
    if (!is_cold) *out_count = messages;
    return !is_cold;
}

/* --- upper bounds --- */

static void end_fetch(struct disk_wait *wait, bool stopping)
{
    (void)stopping;
    free(wait);
}

void progress_prefetch(struct broker *b)
{
    if (b->stopping) {
        store_forget_cold(b->store);
    } else if (store_miss_is_in_tier(b->store)) {
        tier_read_prefetch(b);
    } else {
        struct disk_wait *wait = must_zero(sizeof *wait);
        wait->go_on = end_fetch;
        disk_wait(b, wait);
    }
}

int64_t progress_stored_before(struct broker *b, struct slice topic, int32_t queue_id, int64_t end)
{
    if (end <= 0) return end;
    int64_t first = 0;
    enum store_miss miss = store_try_own_min_offset(b->store, topic, queue_id, &first);
    if (miss == STORE_MISS_OWN) progress_prefetch(b);
    if (miss != STORE_MISS_NONE) return end;
    return end > first ? end - first : 0;
}

int64_t progress_unfinished_before(struct broker *b, const struct group_queue *queue, int64_t end)
{
    int64_t position = progress_first_unfinished(b, queue, PROGRESS_FOLLOW_BROADCAST);
    if (position >= end) return 0;
    int64_t stored = progress_stored_before(b, queue->topic, queue->queue_id, end);
    return position < 0 || stored < end - position ? stored : end - position;
}

bool progress_has_pop_retries(struct broker *b, struct slice reader, struct slice topic)
{
    struct buf name = BUF_EMPTY;
    bool has_any = false;
    for (enum retry_place place = RETRIES_POP_V1; place <= RETRIES_POP_V2; place++) {
        struct group_queue queue = {reader, progress_retry_topic(b, reader, topic, place, &name)};
        const struct topic *retries = topics_find(b->topics, queue.topic);
        for (; retries && queue.queue_id < retries->config.read_queues; queue.queue_id++) {
            int64_t end = store_next_offset(b->store, queue.topic, queue.queue_id);
            has_any |= progress_unfinished_before(b, &queue, end) > 0;
        }
    }
    buf_done(&name);
    return has_any;
}
