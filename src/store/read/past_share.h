/* past_share.h: the optional throttle of cold reads, which gives producers priority over catch-up
 * consumers (coldReadShareDivisor).
 *
 * While the event loop is less than 10 % idle, sequential cold reads are limited to the ingest rate
 * divided by `divisor`, plus 12 MB/s. Each window of 20 ms decides about the next. Thread: its owner. */
#ifndef SKYLARK_STORE_PAST_SHARE_H
#define SKYLARK_STORE_PAST_SHARE_H

#include <stdbool.h>
#include <stdint.h>

enum { PAST_WINDOW_MS = 20 };

struct past_share {
    int32_t divisor;        /* 0: nothing is throttled */
    int64_t since_ms;       /* where the window began, … */
    int64_t idle_us;        /* … what the loop had been idle by then, … */
    int64_t written;        /* … and where the log ended */
    int64_t fetched;        /* in this window, bytes */
    int64_t credit;         /* bytes that may still be fetched; below 0: what was too much */
    int64_t pressed_until_ms;
    bool limited;
};

/* A turn is over. `idle_us` and `written` only grow. */
void past_share_turn(struct past_share *p, int64_t mono_ms, int64_t idle_us, int64_t written);
void past_share_spend(struct past_share *p, int64_t bytes);
static inline bool past_share_allows(const struct past_share *p) { return !p->limited || p->credit > 0; }
/* New messages have taken all of the loop's time within the last second: the processors have none to spare for long jobs either. */
static inline bool past_share_is_pressed(const struct past_share *p) { return p->since_ms < p->pressed_until_ms; }

#endif
