/* latency.h: a histogram of send times in microseconds, for the current and the previous period.
 *
 * Reading the clock twice is too dear for every send of a busy broker. So the first sends of a
 * period are all timed, and after them one in LATENCY_STRIDE, with that weight. Thread: loop.
 */
#ifndef SKYLARK_BROKER_STATS_LATENCY_H
#define SKYLARK_BROKER_STATS_LATENCY_H

#include <stdbool.h>
#include <stdint.h>

enum {
    LATENCY_ALL_TIMED = 1024,
    LATENCY_STRIDE = 31,   /* a prime, so that it keeps step with no batch size */
    LATENCY_BUCKETS = 208, /* eight for each power of two, up to 268 s */
};

/* All zero at the start. */
struct latency {
    uint32_t sends; /* in the current period */
    uint32_t current[LATENCY_BUCKETS];
    uint32_t previous[LATENCY_BUCKETS];
};

/* Counts a send that begins. Returns its weight, or 0 if it is not to be timed. */
static inline uint32_t latency_begin(struct latency *latency)
{
    if (++latency->sends <= LATENCY_ALL_TIMED) return 1;
    return latency->sends % LATENCY_STRIDE ? 0 : LATENCY_STRIDE;
}

/* Records the time of a send. */
void latency_add(struct latency *latency, int64_t took_us, uint32_t weight);

/* Makes the current period the previous one. */
void latency_end_period(struct latency *latency);

/* Returns the 99th percentile of the previous period, and `with_current` of both, rounded up by at
 * most an eighth. Returns -1 if there were no sends. */
double latency_p99_ms(const struct latency *latency, bool with_current);

#endif
