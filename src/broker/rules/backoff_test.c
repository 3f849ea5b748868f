#include "broker/rules/backoff.h"

#include "kit/test.h"

TEST(rule_backoff, a_delay_doubles_up_to_its_limit)
{
    EXPECT_EQ(rule_retry_delay_ms(1, 0), 1000);
    EXPECT_EQ(rule_retry_delay_ms(4, 0), 8000);
    EXPECT_EQ(rule_retry_delay_ms(4, RULE_JITTER_MAX_PERMILLE), 9600);
    EXPECT_EQ(rule_retry_delay_ms(INT32_MAX, 0), RULE_RETRY_MAX_MS);
}

TEST(rule_backoff, failures_at_one_time_open_the_breaker_once_and_probes_lengthen_the_pause)
{
    struct rule_breaker breaker = {0};
    for (int i = 0; i < 100; i++) {
        EXPECT_EQ(rule_breaker_is_open(&breaker), i >= RULE_BREAKER_FAILURES);
        rule_breaker_note_failure(&breaker, 50);
    }
    EXPECT_EQ(rule_breaker_next_ms(&breaker), 1050);
    static const int64_t pauses_ms[] = {2000, 4000, 8000, 16000, 30000, 30000};
    for (size_t i = 0; i < sizeof pauses_ms / sizeof *pauses_ms; i++) {
        int64_t now_ms = rule_breaker_next_ms(&breaker);
        rule_breaker_note_failure(&breaker, now_ms);
        EXPECT_EQ(rule_breaker_next_ms(&breaker) - now_ms, pauses_ms[i]);
    }
}

TEST(rule_backoff, a_success_closes_the_breaker_and_keeps_the_pause_that_was_asked_for)
{
    struct rule_breaker breaker = {0};
    for (int i = 0; i < RULE_BREAKER_FAILURES; i++)
        rule_breaker_note_failure(&breaker, 0);
    rule_breaker_pause_until(&breaker, 700);
    rule_breaker_pause_until(&breaker, 300);
    rule_breaker_note_success(&breaker);
    EXPECT(!rule_breaker_is_open(&breaker));
    EXPECT_EQ(rule_breaker_next_ms(&breaker), 700);
}
