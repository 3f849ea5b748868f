#include "meta/pull_history.h"

/* Periodic commits are one short only now and then, so a miss outweighs several hits. */
enum { ONE_SHORT_MISS = 4, ONE_SHORT_ENOUGH = 8, ONE_SHORT_MAX = 32 };

static void add_repeat(struct pull_history *history, struct pull_event event, bool is_stuck)
{
    const struct pull_event *last = &history->repeat;
    if (event.at_ms - last->at_ms > PULL_HISTORY_MS) history->repeats = 0;
    history->repeats++;
    /* Staying with one queue shows whether the same message comes again and again. */
    if (is_stuck && event.queue_id != last->queue_id) return;
    if (!is_stuck || event.offset != last->offset) history->takeovers = 0;
    if (event.kind == PULL_TOOK_OVER && history->takeovers < INT32_MAX) history->takeovers++;
    history->repeat = event;
}

static uint64_t queue_bit(const struct queue_offsets *queue)
{
    return UINT64_C(1) << ((uint32_t)queue->queue_id % 64);
}

/* A consumer that gives up a queue leaves its long poll behind, and discards the reply. One that
 * takes the messages pulls again at once. */
static bool follows_abandoned_poll(const struct pull_history *history,
                                   const struct queue_offsets *queue, const struct pull_note *pull)
{
    return (history->woken_queues & queue_bit(queue)) && pull->from == queue->last.from;
}

void pull_history_add(struct pull_history *history, const struct queue_offsets *queue,
                      const struct pull_note *pull, bool is_stuck)
{
    struct pull_event event = {pull->at_ms, PULL_WENT_BACK, queue->queue_id, pull->from,
                               queue->pulled};
    if (pull->from < queue->pulled && queue->last.at_ms) {
        if (queue->last.was_reset) {
            event.kind = PULL_WAS_RESET;
        } else if (pull->puller != queue->last.puller && pull->from >= queue->committed) {
            if (follows_abandoned_poll(history, queue, pull)) return;
            event.kind = PULL_TOOK_OVER;
        }
        add_repeat(history, event, is_stuck);
    } else if (queue->committed <= 0 && queue->pulled < 0) {
        event.kind = PULL_STARTED;
        history->start = event;
    } else if (pull->from == queue->committed) {
        event.kind = PULL_RESUMED;
        history->start = event;
    }
}

static void follow_overlap(struct pull_overlap *overlap, const struct queue_offsets *queue,
                           const struct pull_note *pull, int64_t next)
{
    if (!overlap->at_ms || pull->at_ms - overlap->at_ms > PULL_OVERLAP_PAUSE_MS) {
        if (pull->from >= queue->pulled) return;
        *overlap = (struct pull_overlap){queue->queue_id, {pull->conn}, .at_ms = pull->at_ms};
    }
    if (overlap->queue_id != queue->queue_id) return;
    size_t own = pull->conn != overlap->conns[0];
    if (!overlap->conns[own]) overlap->conns[own] = pull->conn;
    if (overlap->conns[own] != pull->conn) return;
    /* After a handover, the former holder no longer advances. */
    int64_t other = overlap->next[1 - own];
    if (pull->from >= overlap->next[own] && pull->from < other && other > overlap->counted_to) {
        if (!overlap->count++) overlap->since_ms = pull->at_ms;
        overlap->counted_to = other;
        overlap->at_ms = pull->at_ms;
    }
    overlap->next[own] = next;
}

static bool is_jump(const struct queue_offsets *queue, const struct pull_note *pull)
{
    if (pull->puller != queue->last.conn || queue->last.was_reset) return false;
    return queue->pulled >= 0 && queue->pulled >= queue->committed && pull->from > queue->pulled &&
           pull->from > queue->last.from;
}

void pull_history_follow(struct pull_history *history, const struct queue_offsets *queue,
                         const struct pull_note *pull, int64_t next)
{
    if (pull->puller && is_jump(queue, pull)) {
        history->jump = (struct pull_event){pull->at_ms, PULL_JUMPED, queue->queue_id, pull->from,
                                            queue->pulled};
    }
    history->woken_queues &= ~queue_bit(queue);
    if (!pull->messages) return;
    if (!pull->puller) history->woken_queues |= queue_bit(queue);
    follow_overlap(&history->overlap, queue, pull, next);
    if (pull->from != queue->pulled) return;
    int32_t *score = &history->one_short_score;
    if (queue->committed != pull->from - 1) {
        *score = *score > ONE_SHORT_MISS ? *score - ONE_SHORT_MISS : 0;
    } else if (*score < ONE_SHORT_MAX) {
        ++*score;
    }
}

bool pull_history_is_one_short(const struct pull_history *history)
{
    return history->one_short_score >= ONE_SHORT_ENOUGH;
}
