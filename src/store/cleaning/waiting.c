#include "store/cleaning/waiting.h"

#include "store/hold.h"
#include "store/state.h"
#include "store/tier/core.h"

#include <assert.h>
#include <stdlib.h>

enum { TOPICS = 4, WAITING_CLASS = RETENTION_CLASSES - 1 };

static const char *const topics[TOPICS] = {"rmq_sys_wheel_timer", DELAY_LEVELS_TOPIC,
                                           "RMQ_SYS_TRANS_HALF_TOPIC",
                                           "RMQ_SYS_TRANS_OP_HALF_TOPIC"};

bool waiting_is_topic(struct slice topic)
{
    for (size_t i = 0; i < TOPICS; i++)
        if (slice_eq(topic, slice_text(topics[i]))) return true;
    return false;
}

void waiting_add(struct waiting_lists *lists, const struct waiting_queue *queue)
{
    assert(waiting_is_topic(queue->topic));
    uint8_t key[QUEUE_KEY_BYTES];
    struct cutoff *cutoff = must_alloc(sizeof *cutoff);
    *cutoff = (struct cutoff){.is_of_waiting = true,
                              .unconsumed_from = queue->queue_offset,
                              .log_floor = queue->log_offset,
                              .retention_class = WAITING_CLASS};
    free(map_put(&lists->listed, queue_key(queue->topic, queue->queue_id, key), cutoff));
}

static void move_list(struct map *from, struct map *to)
{
    map_done_with(to, free);
    *to = *from;
    *from = MAP_EMPTY;
}

void waiting_end_list(struct waiting_lists *lists, int64_t log_end, int64_t log_final)
{
    if (lists->pending.count && lists->pending_log_end <= log_final)
        move_list(&lists->pending, &lists->settled);
    if (lists->pending.count) return; /* The next round overwrites this list. */
    lists->pending_log_end = log_end;
    move_list(&lists->listed, log_end <= log_final ? &lists->settled : &lists->pending);
}

struct cutoff waiting_cutoff(const struct waiting_lists *lists, struct slice topic,
                             int32_t queue_id)
{
    uint8_t key[QUEUE_KEY_BYTES];
    const struct cutoff *cutoff = map_get(&lists->settled, queue_key(topic, queue_id, key));
    if (cutoff) return *cutoff;
    return (struct cutoff){.is_of_waiting = true, .retention_class = WAITING_CLASS};
}

void waiting_done(struct waiting_lists *lists)
{
    map_done_with(&lists->listed, free);
    map_done_with(&lists->pending, free);
    map_done_with(&lists->settled, free);
    *lists = (struct waiting_lists){0};
}

int64_t store_waiting_log_min(const struct store *s)
{
    int64_t min = commit_log_first(&s->log);
    if (!s->tier) return min;
    if (tier_is_blind(s)) return 0;
    for (size_t i = 0; i < TOPICS; i++) {
        size_t count;
        const struct tier_segment *first = tier_topic_segments(s, slice_text(topics[i]), &count);
        if (count && first->id.log_start < min) min = first->id.log_start;
    }
    return min;
}
