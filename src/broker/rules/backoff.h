/* backoff.h: when a failed message is tried again, and when a rule leaves a failing target alone.
 * Pure logic. Times are monotonic ms. Threads: its owner. */
#ifndef SKYLARK_BROKER_RULES_BACKOFF_H
#define SKYLARK_BROKER_RULES_BACKOFF_H

#include <stdbool.h>
#include <stdint.h>

enum {
    RULE_RETRY_FIRST_MS = 1000,
    RULE_RETRY_MAX_MS = 600 * 1000,
    RULE_JITTER_MAX_PERMILLE = 200,
    RULE_BREAKER_FAILURES = 5,
    RULE_PROBE_FIRST_MS = 1000,
    RULE_PROBE_MAX_MS = 30 * 1000,
};

/* Returns the delay after a message's attempt with this number, counted from 1, has failed. */
int64_t rule_retry_delay_ms(int32_t attempt, uint32_t jitter_permille);

/* A circuit breaker (invariant U5). Zeroes are a target that works. */
struct rule_breaker {
    int32_t failures; /* In a row, up to RULE_BREAKER_FAILURES. */
    int64_t probe_delay_ms;
    int64_t probe_at_ms;
    int64_t asked_until_ms; /* The target has asked for a pause until then. */
};

void rule_breaker_note_success(struct rule_breaker *breaker);
void rule_breaker_note_failure(struct rule_breaker *breaker, int64_t now_ms);
/* Allows no attempt before that time, whatever succeeds meanwhile. */
void rule_breaker_pause_until(struct rule_breaker *breaker, int64_t until_ms);

/* Returns whether the target counts as down, and gets one attempt at a time. */
static inline bool rule_breaker_is_open(const struct rule_breaker *breaker)
{
    return breaker->failures >= RULE_BREAKER_FAILURES;
}

/* Returns the earliest time of the next attempt. */
int64_t rule_breaker_next_ms(const struct rule_breaker *breaker);

#endif
