#include "broker/replicated/timer_progress.h"

#include "base/cursor.h"

#include <assert.h>

static struct timer_range *range_at(const struct timer_ranges *ranges, size_t i)
{
    return (struct timer_range *)(void *)ranges->items.p + i;
}

static size_t range_count(const struct timer_ranges *ranges)
{
    return ranges->items.n / sizeof(struct timer_range);
}

void timer_ranges_done(struct timer_ranges *ranges)
{
    buf_done(&ranges->items);
}

static void extend(struct timer_range *range, const struct timer_range *next)
{
    range->end = next->end;
    if (next->last_slot_ms > range->last_slot_ms) range->last_slot_ms = next->last_slot_ms;
}

static void merge_pairs(struct timer_ranges *ranges)
{
    size_t count = range_count(ranges);
    for (size_t i = 0; i < count; i += 2) {
        struct timer_range merged = *range_at(ranges, i);
        if (i + 1 < count) extend(&merged, range_at(ranges, i + 1));
        *range_at(ranges, i / 2) = merged;
    }
    ranges->items.n = (count + 1) / 2 * sizeof(struct timer_range);
}

void timer_ranges_add(struct timer_ranges *ranges, int64_t first, int64_t end, int64_t slot_ms)
{
    struct timer_range range = {first, end, slot_ms};
    size_t count = range_count(ranges);
    struct timer_range *last = count ? range_at(ranges, count - 1) : NULL;
    assert(first < end && (!last || last->end <= first));
    if (last && end - last->first <= TIMER_RANGE_MESSAGES) {
        extend(last, &range);
        return;
    }
    if (count >= TIMER_RANGES_MAX) merge_pairs(ranges);
    buf_put(&ranges->items, &range, sizeof range);
}

void timer_ranges_prune(struct timer_ranges *ranges, int64_t read_ms)
{
    size_t kept = 0;
    for (size_t i = 0; i < range_count(ranges); i++) {
        struct timer_range range = *range_at(ranges, i);
        if (range.last_slot_ms >= read_ms) *range_at(ranges, kept++) = range;
    }
    ranges->items.n = kept * sizeof(struct timer_range);
}

int64_t timer_ranges_next(const struct timer_ranges *ranges, int64_t from)
{
    size_t low = 0;
    size_t high = range_count(ranges);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (range_at(ranges, middle)->end <= from) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low == range_count(ranges)) return INT64_MAX;
    return range_at(ranges, low)->first > from ? range_at(ranges, low)->first : from;
}

bool timer_ranges_are_foreign(const struct timer_ranges *ranges)
{
    return range_count(ranges) && range_at(ranges, 0)->last_slot_ms == TIMER_SLOT_UNKNOWN;
}

void timer_progress_encode(const struct timer_progress *progress, struct buf *out)
{
    buf_put_be64(out, (uint64_t)progress->read_ms);
    buf_put_be64(out, (uint64_t)progress->checked);
    buf_put_be64(out, (uint64_t)progress->log_offset);
    buf_put_be64(out, (uint64_t)progress->tick_ms);
    for (size_t i = 0; i < range_count(&progress->ranges); i++) {
        const struct timer_range *range = range_at(&progress->ranges, i);
        buf_put_be64(out, (uint64_t)range->first);
        buf_put_be64(out, (uint64_t)range->end);
        buf_put_be64(out, (uint64_t)range->last_slot_ms);
    }
}

static bool decode_ranges(struct cursor *c, struct timer_ranges *out)
{
    for (int64_t end = 0; c->rest.n;) {
        struct timer_range range;
        range.first = cursor_i64(c);
        range.end = cursor_i64(c);
        range.last_slot_ms = cursor_i64(c);
        if (range.first < end || range.end <= range.first) return false;
        if (range_count(out) == TIMER_RANGES_MAX) return false;
        buf_put(&out->items, &range, sizeof range);
        end = range.end;
    }
    return !c->failed;
}

bool timer_progress_decode(struct slice text, struct timer_progress *out)
{
    struct cursor c = {text};
    struct timer_progress progress = {0};
    progress.read_ms = cursor_i64(&c);
    progress.checked = cursor_i64(&c);
    progress.log_offset = cursor_i64(&c);
    progress.tick_ms = cursor_i64(&c);
    bool is_sound = progress.read_ms >= 0 && progress.read_ms < INT64_MAX / 2 &&
                    progress.checked >= 0 && progress.log_offset >= -1 && progress.tick_ms > 0;
    if (is_sound && decode_ranges(&c, &progress.ranges)) {
        *out = progress;
        return true;
    }
    timer_ranges_done(&progress.ranges);
    return false;
}
