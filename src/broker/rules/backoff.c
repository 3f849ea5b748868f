#include "broker/rules/backoff.h"

static int64_t double_up_to(int64_t ms, int64_t max_ms)
{
    return 2 * ms < max_ms ? 2 * ms : max_ms;
}

int64_t rule_retry_delay_ms(int32_t attempt, uint32_t jitter_permille)
{
    int64_t ms = RULE_RETRY_FIRST_MS;
    for (int32_t i = 1; i < attempt && ms < RULE_RETRY_MAX_MS; i++)
        ms = double_up_to(ms, RULE_RETRY_MAX_MS);
    return ms + ms * jitter_permille / 1000;
}

void rule_breaker_note_success(struct rule_breaker *breaker)
{
    *breaker = (struct rule_breaker){.asked_until_ms = breaker->asked_until_ms};
}

void rule_breaker_note_failure(struct rule_breaker *breaker, int64_t now_ms)
{
    if (!rule_breaker_is_open(breaker)) breaker->failures++;
    /* Attempts that were in flight together fail together, and lengthen the pause only once. */
    if (!rule_breaker_is_open(breaker) || now_ms < breaker->probe_at_ms) return;
    int64_t last_ms = breaker->probe_delay_ms;
    breaker->probe_delay_ms =
        last_ms ? double_up_to(last_ms, RULE_PROBE_MAX_MS) : RULE_PROBE_FIRST_MS;
    breaker->probe_at_ms = now_ms + breaker->probe_delay_ms;
}

void rule_breaker_pause_until(struct rule_breaker *breaker, int64_t until_ms)
{
    if (until_ms > breaker->asked_until_ms) breaker->asked_until_ms = until_ms;
}

int64_t rule_breaker_next_ms(const struct rule_breaker *breaker)
{
    return breaker->probe_at_ms > breaker->asked_until_ms ? breaker->probe_at_ms
                                                          : breaker->asked_until_ms;
}
