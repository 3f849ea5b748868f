#include "broker/forecast/waiting.h"

#include "broker/breaks/breaks.h"
#include "broker/classes/classes.h"
#include "broker/delay/levels.h"
#include "broker/delay/timed_move.h"
#include "broker/delay/wheel.h"
#include "broker/intake/half.h"
#include "broker/progress/progress.h"
#include "broker/progress/readers.h"
#include "broker/transaction/transaction.h"
#include "codec/stored/attempts.h"
#include "codec/stored/copy_place.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "meta/names.h"
#include "store/try_read.h"

enum { BYTES_PER_UNIT = 1024 };

/* `reader` is empty for a record of a delay level. */
static bool waits_for(const struct broker *b, struct slice record, struct slice topic,
                      struct slice reader)
{
    struct message m;
    if (record_read(record, &m) != RECORD_WHOLE) return false;
    if (breaks_is_leftover(b, &m, topic)) return false;
    if (reader.n) {
        const struct subscription_class *class = classes_retry_reader(b, reader, m.topic);
        struct slice origin = properties_get(m.properties, SLICE("RETRY_TOPIC"));
        return slice_eq(attempts_consumed_topic(origin, classes_group_name(b, reader)), topic) &&
               (!class || classes_gets_retry(class, m.properties));
    }
    struct slice target = properties_get(m.properties, SLICE("REAL_TOPIC"));
    return slice_eq(target, topic) ||
           (topic_name_is_retry(target) &&
            slice_eq(properties_get(m.properties, SLICE("RETRY_TOPIC")), topic));
}

/* Timers are counted by their retry topic, which mixes all topics of a group. */
static bool may_have_other_retries(struct broker *b, struct slice topic)
{
    struct reader_walk readers = {READERS_SUBSCRIBED};
    struct buf name = BUF_EMPTY;
    struct slice reader;
    bool is_found = false;
    if (topic_name_is_local(topic)) return false;
    while (!is_found && progress_next_reader(b, topic, &readers, &reader)) {
        struct slice retries = progress_retry_topic(b, reader, topic, RETRIES_SENT_BACK, &name);
        is_found = feature_timed(b) && timer_metrics_get(feature_wheel(b)->metrics, retries) > 0;
    }
    buf_done(&name);
    return is_found;
}

/* Counts one message, or goes to the next queue. Returns false after a cold read. */
static MUST_CHECK bool read_next(struct waiting_count *count, struct walk *walk, struct slice topic,
                                 const struct group_queue *queue, int64_t first)
{
    struct store *store = walk->broker->store;
    struct read_request request = {queue->topic, queue->queue_id, count->offset, 1, 1, 1};
    struct read_result result;
    if (first > request.offset) request.offset = first;
    if (request.offset >= store_max_offset(store, request.topic, request.queue_id)) {
        count->queue_id++;
        count->offset = 0;
        return true;
    }
    if (!store_try_read(store, &request, &result)) return false;
    walk->budget -= COST_OF_READ + (int64_t)result.bytes / BYTES_PER_UNIT;
    count->messages +=
        result.slices && waits_for(walk->broker, result.slice[0].bytes, topic, queue->group);
    count->offset = result.next_offset > request.offset ? result.next_offset : request.offset + 1;
    read_result_release(&result);
    return true;
}

static bool is_pending_timer(const struct broker *b, const struct message *m, struct slice topic)
{
    return slice_eq(properties_get(m->properties, SLICE("REAL_TOPIC")), topic) &&
           !copy_is_recall(m) &&
           copy_timer_due_ms(m, b->cfg->store.timer_tick_ms) >= timed_finished_ms(b);
}

/* The first record that precedes the deletion ends the search. Returns false after a cold read. */
static MUST_CHECK bool read_previous_timer(struct waiting_count *count, struct walk *walk,
                                           struct slice topic)
{
    struct broker *b = walk->broker;
    struct read_request request = {SLICE(TIMER_TOPIC), 0, count->timer_offset - 1, 1, 1, 1};
    struct read_result result;
    struct message m;
    if (!store_try_read(b->store, &request, &result)) return false;
    walk->budget -= COST_OF_READ + (int64_t)result.bytes / BYTES_PER_UNIT;
    bool is_read = result.slices && record_read(result.slice[0].bytes, &m) == RECORD_WHOLE;
    if (is_read && breaks_is_leftover(b, &m, topic)) {
        count->timer_offset = 0;
    } else {
        count->new_timers += !is_read || is_pending_timer(b, &m, topic);
        count->timer_offset--;
    }
    read_result_release(&result);
    return true;
}

/* The wheel's counter includes the timers of a deleted topic until they are due. The records since
 * the deletion give a second upper bound, if there is time to read them. */
static enum walk_result count_timers(struct waiting_count *count, struct walk *walk,
                                     struct slice topic, int64_t *out)
{
    struct broker *b = walk->broker;
    *out = feature_timed(b) ? timer_metrics_get(feature_wheel(b)->metrics, topic) : 0;
    if (*out <= 0 || !breaks_deleted_offset(b, topic)) return WALK_DONE;
    /* The timers of a retry topic outlive its deletion. */
    if (topic_name_is_retry(topic)) return WALK_DONE;
    if (tasks_mono_ms(b->tasks) - walk->started_ms > walk->reads_for_ms / 4) return WALK_DONE;
    if (!count->seeks_timers)
        count->timer_offset = store_max_offset(b->store, SLICE(TIMER_TOPIC), 0);
    count->seeks_timers = true;
    while (count->timer_offset > 0 && count->new_timers < *out) {
        if (walk->budget <= 0) return WALK_MORE;
        if (!read_previous_timer(count, walk, topic)) return WALK_COLD;
    }
    if (count->new_timers < *out) *out = count->new_timers;
    return WALK_DONE;
}

/* Returns -1 until the broker has read the records of both kinds. */
static int64_t add_transactions(struct walk *walk, struct slice topic, int64_t timers)
{
    struct broker *b = walk->broker;
    struct halves *halves = &feature_transactions(b)->halves;
    if (halves->next < store_max_offset(b->store, HALF_TOPIC, 0)) return -1;
    if (feature_timed(b) && timed_is_loading(b)) return -1;
    int64_t messages = timers < 0 ? 0 : timers;
    LIST_EACH(&halves->open, node) {
        messages += slice_eq(LIST_OWNER(node, struct half, node)->topic, topic);
    }
    walk->budget -= (int64_t)halves->count;
    return messages;
}

static bool is_late(const struct walk *walk)
{
    return tasks_mono_ms(walk->broker->tasks) - walk->started_ms > walk->reads_for_ms / 2;
}

enum walk_result waiting_count_retries(struct waiting_count *count, struct walk *walk,
                                       struct slice topic, struct slice reader,
                                       struct slice retries)
{
    struct broker *b = walk->broker;
    while (count->queue_id < progress_queue_count(b, reader, retries)) {
        if (walk->budget-- <= 0) return WALK_MORE;
        struct group_queue queue = {reader, retries, count->queue_id};
        struct queue_progress at = progress_of_queue(b, &queue, PROGRESS_WITH_EXPIRED);
        if (at.unread && is_late(walk)) {
            count->messages = -1;
            break;
        }
        if (!read_next(count, walk, topic, &queue, at.next)) return WALK_COLD;
    }
    return WALK_DONE;
}

enum walk_result waiting_count(struct waiting_count *count, struct walk *walk, struct slice topic)
{
    struct broker *b = walk->broker;
    if (is_late(walk)) {
        count->messages = -1;
        return WALK_DONE;
    }
    while (count->queue_id < levels_count(b)) {
        if (walk->budget <= 0) return WALK_MORE;
        struct group_queue level = {SLICE(""), SLICE(DELAY_LEVELS_TOPIC), count->queue_id};
        int64_t first = levels_first_waiting(b, count->queue_id + 1);
        if (!read_next(count, walk, topic, &level, first)) return WALK_COLD;
    }
    int64_t timers;
    enum walk_result result = count_timers(count, walk, topic, &timers);
    if (result != WALK_DONE) return result;
    int64_t others = add_transactions(walk, topic, timers);
    count->messages =
        others < 0 || may_have_other_retries(b, topic) ? -1 : count->messages + others;
    return WALK_DONE;
}
