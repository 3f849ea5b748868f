#include "broker/shortened_log.h"

#include "broker/breaks/breaks.h"
#include "broker/feature.h"
#include "broker/pop/pop.h"
#include "broker/state.h"

#include "base/log.h"
#include "codec/lmq.h"
#include "meta/delay_offsets.h"
#include "timer/timer.h"

#include <inttypes.h>

/* Returns the highest offset that the group can have committed for the queue. */
static int64_t highest_offset(struct broker *b, const struct group_offsets *g, int32_t queue_id)
{
    /* An LMQ group keeps one offset for all queues of an ordinary topic. */
    if (b->cfg->store.lmq && name_is_lmq(g->group) && !name_is_lmq(g->topic)) return INT64_MAX;
    int64_t end = store_max_offset(b->store, g->topic, queue_id);
    /* The revive group commits the last offset that it has read, not the next one. */
    return slice_eq(g->group, REVIVE_GROUP) ? end - 1 : end;
}

static int64_t log_end(void *store)
{
    return store_log_max(store);
}

/* A client may commit any offset, so an offset past the end is moved only with proof of a loss. The
 * proof is a longer log recorded in the offset files, or a pull that ended past the queue's end;
 * files of the Java broker have only the latter. */
static bool is_lost(const struct queue_offsets *q, int64_t highest, bool shortened)
{
    return q->committed > highest && (shortened || q->pulled > highest);
}

static bool has_lost_pull(struct broker *b)
{
    const struct group_offsets *g;
    for (size_t at = 0; (g = offsets_next(b->offsets, &at));) {
        for (size_t i = 0; i < g->count; i++) {
            const struct queue_offsets *q = &g->queues[i];
            if (is_lost(q, highest_offset(b, g, q->queue_id), false)) return true;
        }
    }
    return false;
}

static err_t repair_consumer_offsets(struct broker *b)
{
    bool shortened = offsets_follow_log(b->offsets, log_end, b->store) > b->log_max_at_start ||
                     delay_offsets_log(feature_delay_offsets(b)) > b->log_max_at_start;
    bool has_loss = shortened || has_lost_pull(b);
    err_t e = breaks_note_start(b, has_loss);
    if (e || !has_loss) return e;
    const struct group_offsets *g;
    bool changed = false;
    for (size_t at = 0; (g = offsets_next(b->offsets, &at));) {
        for (size_t i = 0; i < g->count; i++) {
            const struct queue_offsets *q = &g->queues[i];
            int64_t highest = highest_offset(b, g, q->queue_id);
            if (!is_lost(q, highest, shortened)) continue;
            struct group_queue queue = {g->group, g->topic, q->queue_id};
            breaks_note_moved_back(b, &queue, q->committed);
            offsets_commit(b->offsets, SLICE("recovery"), g->topic, g->group, q->queue_id, highest);
            changed = true;
        }
    }
    return changed ? offsets_write_now(b->offsets) : NULL;
}

static err_t repair_delay_offsets(struct broker *b)
{
    int64_t log_offset = delay_offsets_log(feature_delay_offsets(b));
    bool changed = log_offset > b->log_max_at_start;
    if (changed) log_offset = b->log_max_at_start;
    for (int32_t level = 1; level <= DELAY_LEVELS_MAX; level++) {
        int64_t saved = delay_offsets_get(feature_delay_offsets(b), level);
        int64_t end = store_max_offset(b->store, SLICE(DELAY_LEVELS_TOPIC), level - 1);
        if (saved <= end) continue;
        log_warn("delay.offset_corrected level=%d from=%" PRId64 " to=%" PRId64
                 " text=\"the saved delivery offset was beyond the end of the delay queue, and was "
                 "moved back\"",
                 level, saved, end);
        delay_offsets_set(feature_delay_offsets(b), level, end);
        changed = true;
    }
    return changed ? delay_offsets_write_now(feature_delay_offsets(b), log_offset) : NULL;
}

err_t shortened_log_repair(struct broker *b)
{
    int64_t timer_end = store_max_offset(b->store, SLICE(TIMER_TOPIC), 0);
    err_t e = repair_consumer_offsets(b);
    if (!e) e = repair_delay_offsets(b);
    if (!e) e = timers_discard_if_ahead(b->cfg->store.root, b->options.fs, timer_end);
    return e ? err_in(e, "move saved offsets back to the end of the commit log") : NULL;
}
