#include "store/read/past_share.h"

enum {
    IDLE_PERCENT = 10,              /* who has so much time to spare is not busy */
    AT_LEAST_PER_MS = 12 << 10,     /* so that it gets on whatever comes */
    ALONE = 16,                     /* a loop that fetches so many times what comes is busy with the past itself: that may go on */
    DEBT_MAX = 16 << 20,            /* about a second of the least share */
    PRESSED_MS = 1000,
};

void past_share_spend(struct past_share *p, int64_t bytes)
{
    p->fetched += bytes;
    p->credit -= bytes;
}

void past_share_turn(struct past_share *p, int64_t mono_ms, int64_t idle_us, int64_t written)
{
    int64_t ms = mono_ms - p->since_ms, idle = idle_us - p->idle_us, came = written - p->written;
    if (ms < PAST_WINDOW_MS) return;
    bool alone = came * ALONE < p->fetched;
    int64_t more = (p->divisor ? came / p->divisor : 0) + ms * AT_LEAST_PER_MS;
    int64_t debt = alone || p->credit > 0 ? 0 : -p->credit;   /* also of a window with time to spare: a busy loop has some each second */
    p->credit = more - (debt < DEBT_MAX ? debt : DEBT_MAX);   /* what was not used does not heap up */
    p->limited = p->divisor && !alone && idle * 100 < ms * 1000 * IDLE_PERCENT;
    if (p->limited && came > ms * AT_LEAST_PER_MS) p->pressed_until_ms = mono_ms + PRESSED_MS;
    p->fetched = 0;
    p->since_ms = mono_ms;
    p->idle_us = idle_us;
    p->written = written;
}
