/* bucket.h: a token bucket that saves up one second's worth, and can go into debt.
 *
 * It counts thousandths of a unit, so each millisecond adds exactly `rate`. Thread: its owner.
 */
#ifndef SKYLARK_BROKER_QUOTA_BUCKET_H
#define SKYLARK_BROKER_QUOTA_BUCKET_H

#include <stdbool.h>
#include <stdint.h>

enum { BUCKET_PARTS = 1000 };

/* Zeroed, it is full at any rate. */
struct bucket {
    int64_t rate;  /* Units per second, at most 2^40. */
    int64_t spent; /* In thousandths. What exceeds one second's worth is debt. */
    int64_t at_ms;
};

/* Adds the tokens up to now. `rate` is above 0. A new rate cancels the debt. */
static inline void bucket_refill(struct bucket *bucket, int64_t rate, int64_t now_ms)
{
    if (now_ms == bucket->at_ms && rate == bucket->rate) return;
    int64_t earned;
    if (__builtin_mul_overflow(now_ms - bucket->at_ms, bucket->rate, &earned)) earned = INT64_MAX;
    bucket->spent = earned < bucket->spent ? bucket->spent - earned : 0;
    if (rate != bucket->rate && bucket->spent > rate * BUCKET_PARTS)
        bucket->spent = rate * BUCKET_PARTS;
    bucket->rate = rate;
    bucket->at_ms = now_ms;
}

static inline void bucket_take(struct bucket *bucket, int64_t units)
{
    bucket->spent += units * BUCKET_PARTS;
}

static inline bool bucket_has_debt(const struct bucket *bucket)
{
    return bucket->spent > bucket->rate * BUCKET_PARTS;
}

/* Returns the whole units that can be taken without debt. */
static inline int64_t bucket_available(const struct bucket *bucket)
{
    int64_t left = bucket->rate * BUCKET_PARTS - bucket->spent;
    return left > 0 ? left / BUCKET_PARTS : 0;
}

/* Returns the time until `units` are available; with 0, until the debt is paid. */
static inline int64_t bucket_wait_ms(const struct bucket *bucket, int64_t units)
{
    int64_t missing = bucket->spent + (units - bucket->rate) * BUCKET_PARTS;
    return missing > 0 ? (missing + bucket->rate - 1) / bucket->rate : 0;
}

#endif
