/* timer_progress.h: what a new leader needs to rebuild the timer wheel from the timer topic.
 *
 * The wheel is not replicated. A message of the timer topic is finished (delivered, recalled or
 * rolled) if it lies below `checked` and its slot is before `read_ms`. The unfinished ones below
 * `checked` lie in `ranges`, so a rebuild skips the rest of the topic, which is mostly pop records.
 * No I/O; any thread.
 *
 * A message rolls, that is, is stored again, if it is due too far ahead for the wheel. That depends
 * only on its record, so all leaders agree on it (RP8). No progress is saved while the clock is
 * behind slots that were already delivered, for up to 10 minutes.
 */
#ifndef SKYLARK_BROKER_REPLICATED_TIMER_PROGRESS_H
#define SKYLARK_BROKER_REPLICATED_TIMER_PROGRESS_H

#include "base/buf.h"

enum {
    TIMER_RANGE_MESSAGES = 64,
    /* Beyond this many ranges, neighbours are merged; a rebuild then reads more than it needs. */
    TIMER_RANGES_MAX = 65536,
};

/* The last slot of the one range that stands for the wheel of a broker outside the group. */
#define TIMER_SLOT_UNKNOWN INT64_MAX

/* Queue offsets [first, end) of the timer topic, none of which is due after last_slot_ms. */
struct timer_range {
    int64_t first, end;
    int64_t last_slot_ms;
};

/* Starts zeroed. */
struct timer_ranges {
    struct buf items; /* struct timer_range, ascending and disjoint */
};

struct timer_progress {
    int64_t read_ms;
    int64_t checked;    /* queue offset of the timer topic */
    int64_t log_offset; /* deliveries that this progress does not cover lie after it; -1: unknown */
    int64_t tick_ms;
    struct timer_ranges ranges;
};

/* Releases the ranges, which are then empty. */
void timer_ranges_done(struct timer_ranges *ranges);

/* Notes that the messages [first, end) wait in slots up to slot_ms. Offsets ascend across calls. */
void timer_ranges_add(struct timer_ranges *ranges, int64_t first, int64_t end, int64_t slot_ms);

/* Forgets the ranges whose slots all lie before read_ms. */
void timer_ranges_prune(struct timer_ranges *ranges, int64_t read_ms);

/* Returns the first queue offset from `from` on that lies in a range; INT64_MAX if none does. */
int64_t timer_ranges_next(const struct timer_ranges *ranges, int64_t from);

/* Returns whether the ranges stand for the wheel of a broker outside the group. */
bool timer_ranges_are_foreign(const struct timer_ranges *ranges);

/* Appends the progress as the text of TABLE_TIMER. */
void timer_progress_encode(const struct timer_progress *progress, struct buf *out);

/* Returns false if the text is malformed. Otherwise the caller releases out->ranges. */
bool timer_progress_decode(struct slice text, struct timer_progress *out);

#endif
