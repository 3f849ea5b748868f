#include "broker/stats/latency.h"

#include <string.h>

enum { STEP_BITS = 3, STEPS = 1 << STEP_BITS, PERCENT = 100, WANTED_PERCENT = 99, MS_US = 1000 };

static int bucket_of(int64_t took_us)
{
    if (took_us < STEPS) return took_us > 0 ? (int)took_us : 0;
    int shift = 63 - __builtin_clzll((uint64_t)took_us) - STEP_BITS;
    int bucket = shift * STEPS + (int)(took_us >> shift);
    return bucket < LATENCY_BUCKETS ? bucket : LATENCY_BUCKETS - 1;
}

static int64_t longest_us(int bucket)
{
    if (bucket < STEPS) return bucket;
    return ((int64_t)(STEPS + bucket % STEPS + 1) << (bucket / STEPS - 1)) - 1;
}

void latency_add(struct latency *latency, int64_t took_us, uint32_t weight)
{
    latency->current[bucket_of(took_us)] += weight;
}

void latency_end_period(struct latency *latency)
{
    memcpy(latency->previous, latency->current, sizeof latency->current);
    memset(latency->current, 0, sizeof latency->current);
    latency->sends = 0;
}

static int64_t count_in(const struct latency *latency, int bucket, bool with_current)
{
    return (int64_t)latency->previous[bucket] + (with_current ? latency->current[bucket] : 0);
}

double latency_p99_ms(const struct latency *latency, bool with_current)
{
    int64_t total = 0;
    for (int i = 0; i < LATENCY_BUCKETS; i++) {
        total += count_in(latency, i, with_current);
    }
    int64_t passed = 0;
    for (int i = 0; total && i < LATENCY_BUCKETS; i++) {
        passed += count_in(latency, i, with_current);
        if (passed * PERCENT >= total * WANTED_PERCENT) return (double)longest_us(i) / MS_US;
    }
    return -1;
}
