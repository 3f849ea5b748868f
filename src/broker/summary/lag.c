/* Measures the lag of a census's tracks, in messages and in age. */
#include "broker/summary/census.h"

#include "base/clamped.h"
#include "broker/classes/classes.h"
#include "broker/progress/readers.h"
#include "codec/handle/pop_info.h"

/* Tools show, for each queue, the class that is furthest behind. */
static bool counts_for_group(const struct broker *broker, const struct census_group *group,
                             const struct group_queue *name)
{
    if (group->row.model == MODEL_BROADCASTING) return false;
    if (group->class_count < 2 || pop_origin_topic(name->topic, name->group).n) return true;
    return slice_eq(classes_slowest(broker, group->row.name, name->topic, name->queue_id),
                    name->group);
}

/* Returns false if the store is cold. */
static bool measure_age(struct walk *walk, struct census_queue *queue, int32_t queues)
{
    int64_t next = progress_oldest_owed(walk->broker, &queue->name, &queue->progress);
    int64_t store_ms;
    walk->budget -= queue->progress.pops.concurrent / COST_OF_READ;
    if (!ages_find(walk, &queue->name, queues, next, &store_ms)) return false;
    if (store_ms == SUMMARY_UNKNOWN) return true;
    int64_t age_ms = clamped_minus(tasks_wall_ms(walk->broker->tasks), store_ms);
    queue->lag_ms = age_ms > 0 ? age_ms : 0;
    return true;
}

/* Returns false if the store is cold. */
static bool measure_lag(struct census *census, struct census_queue *queue, int32_t queues)
{
    struct walk *walk = &census->walk;
    bool missed = false; /* The lag then includes messages that may have been deleted. */
    if (queue->progress.status == PROGRESS_COLD && walk_must_wait(walk, &missed)) return false;
    if (progress_is_starting(walk->broker)) return true;
    queue->lag = queue->progress.lag;
    if (!queue->lag) queue->lag_ms = 0;
    return !queue->lag || !census->with_ages || measure_age(walk, queue, queues);
}

static void add_to_group(struct census_group *group, const struct census_queue *queue)
{
    struct group_summary *row = &group->row;
    if (queue->lag == SUMMARY_UNKNOWN) {
        row->lag = row->lag_ms = SUMMARY_UNKNOWN;
        return;
    }
    row->lag = clamped_plus(row->lag > 0 ? row->lag : 0, queue->lag);
    group->lacks_age |= queue->lag_ms == SUMMARY_UNKNOWN;
    if (queue->lag_ms > row->lag_ms) row->lag_ms = queue->lag_ms;
    if (group->lacks_age) row->lag_ms = SUMMARY_UNKNOWN;
}

static enum walk_result measure_track(struct census *census, const struct census_track *track)
{
    struct walk *walk = &census->walk;
    struct broker *broker = walk->broker;
    int32_t queues = progress_queue_count(broker, track->stored_as, track->topic);
    for (; census->queue_id < queues; census->queue_id++) {
        if (walk->budget <= 0) return WALK_MORE;
        walk->budget -= COST_OF_QUEUE * (int64_t)(1 + track->group->class_count);
        struct census_queue queue = {
            .name = {track->stored_as, track->topic, census->queue_id},
            .lag = SUMMARY_UNKNOWN,
            .lag_ms = SUMMARY_UNKNOWN,
        };
        queue.counts = counts_for_group(broker, track->group, &queue.name);
        queue.progress = progress_of_queue(broker, &queue.name,
                                           queue.counts ? PROGRESS_DEFAULT : PROGRESS_WITH_EXPIRED);
        if (queue.counts) {
            if (!measure_lag(census, &queue, queues)) return WALK_COLD;
            add_to_group(track->group, &queue);
        }
        if (census->visit) census->visit(census, track, &queue);
    }
    return WALK_DONE;
}

enum walk_result census_measure(struct walk *walk)
{
    struct census *census = census_of(walk);
    struct census_track track;
    for (; walk->at < census->tracks.n; walk->at += sizeof track) {
        memcpy(&track, census->tracks.p + walk->at, sizeof track);
        enum walk_result result = measure_track(census, &track);
        if (result != WALK_DONE) return result;
        census->queue_id = 0;
        walk->budget -= COST_OF_QUEUE;
    }
    return WALK_DONE;
}
