#include "broker/delay/skipped.h"

#include "base/log.h"
#include "broker/disk/tier_reads.h"
#include "store/tiered_waiting.h"
#include "store/try_read.h"

#include <inttypes.h>

enum { STEPS_PER_TURN = 16, ROUND_PAUSE_MS = 1000 };

struct range {
    int64_t from, end;
};

static size_t count_ranges(const struct skipped *s)
{
    return s->ranges.n / sizeof(struct range);
}

static struct range *range_at(const struct skipped *s, size_t index)
{
    return (struct range *)(void *)s->ranges.p + index;
}

static void wake(struct skipped *s, int64_t delay_ms)
{
    if (!s->is_stopped && !s->is_fetching) timer_start(s->broker->tasks, &s->retry, delay_ms);
}

static void on_fetched(struct disk_wait *wait, bool is_stopping)
{
    struct skipped *s = LIST_OWNER(wait, struct skipped, fetch);
    s->is_fetching = false;
    if (is_stopping) return;
    if (tier_read_has_failed(s->broker) && s->at < count_ranges(s)) {
        struct range *failed = range_at(s, s->at++);
        struct range rest = {failed->from + (failed->end - failed->from) / 2, failed->end};
        if (rest.from > failed->from) {
            failed->end = rest.from;
            buf_put(&s->ranges, &rest, sizeof rest);
        }
    }
    wake(s, 0);
}

static MUST_CHECK enum take_result take_first(struct skipped *s)
{
    struct store_entry entry;
    struct range range = *range_at(s, s->at);
    size_t count;
    if (!store_try_entries(s->broker->store, slice_text(s->topic), s->queue_id, range.from, 1,
                           &entry, &count))
        return TAKE_COLD;
    if (!count) return TAKE_LATER;
    enum take_result result = entry.queue_offset < range.end ? s->take(s, &entry) : TAKE_DONE;
    if (result != TAKE_DONE) return result;
    range_at(s, s->at)->from = entry.queue_offset + 1;
    if (entry.queue_offset + 1 < range.end) return TAKE_DONE;
    *range_at(s, s->at) = *range_at(s, count_ranges(s) - 1);
    s->ranges.n -= sizeof range;
    if (!skipped_has_any(s)) s->emptied(s);
    return TAKE_DONE;
}

static void retry(void *ctx)
{
    struct skipped *s = ctx;
    for (int steps = 0; steps < STEPS_PER_TURN && s->at < count_ranges(s); steps++) {
        enum take_result result = take_first(s);
        if (result == TAKE_DONE) continue;
        if (result == TAKE_COLD) {
            s->is_fetching = true;
            s->fetch.go_on = on_fetched;
            disk_wait(s->broker, &s->fetch);
            return;
        }
        s->at++;
    }
    bool ends_round = s->at >= count_ranges(s);
    if (ends_round) s->at = 0;
    if (skipped_has_any(s)) wake(s, ends_round ? ROUND_PAUSE_MS : 0);
}

int64_t skipped_count_losses(const struct broker *b)
{
    return (int64_t)store_counts(b->store).tier_corrupt_reads;
}

bool skipped_met_loss(const struct broker *b, int64_t losses_before)
{
    return tier_read_has_failed(b) && skipped_count_losses(b) > losses_before;
}

void skipped_add(struct skipped *s, int64_t from, int64_t end)
{
    struct range range = {from, end};
    buf_put(&s->ranges, &range, sizeof range);
    if (s->retry.armed) return;
    timer_init(&s->retry, retry, s);
    wake(s, ROUND_PAUSE_MS);
}

int64_t skipped_add_tiered(struct skipped *s, int64_t from)
{
    int64_t end = store_tiered_queue_end(s->broker->store, slice_text(s->topic), s->queue_id);
    if (end <= from) return from;
    log_error("delay.object_lost topic=%s queue=%d from=%" PRId64 " to=%" PRId64 " text=\"some of "
              "these messages wait for the object that tier.object_corrupt names, and later ones "
              "go on; put it back\"",
              s->topic, s->queue_id, from, end);
    skipped_add(s, from, end);
    return end;
}

void skipped_stop(struct skipped *s)
{
    s->is_stopped = true;
    if (s->retry.armed) timer_stop(s->broker->tasks, &s->retry);
}

void skipped_clear(struct skipped *s)
{
    buf_done(&s->ranges);
    s->ranges = BUF_EMPTY;
}
