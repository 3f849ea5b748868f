#include "kit/test.h"

#include "net/spin.h"

enum { LIMIT_NS = 30000, WAITS = 100000 };

/* Of WAITS waits, each after work_ns of work; the next event comes after even_ns or odd_ns, from one look to the next. */
static int looks(struct spin *s, uint64_t work_ns, uint64_t even_ns, uint64_t odd_ns)
{
    int count = 0;
    for (int i = 0; i < WAITS; i++) {
        uint64_t gap_ns = count % 2 ? odd_ns : even_ns;
        if (!spin_is_due(s, s->asked_ns + work_ns + gap_ns)) continue;
        spin_ended(s, gap_ns < s->limit_ns ? gap_ns : s->limit_ns);
        count++;
    }
    return count;
}

TEST(spin, a_client_that_answers_at_once_is_waited_for_awake)
{
    struct spin s = {.limit_ns = LIMIT_NS};
    EXPECT_EQ(looks(&s, 20000, 10000, 10000), WAITS);
    EXPECT_EQ(s.spent_ns, WAITS * 10000ull);
}

TEST(spin, not_after_long_turns_or_sleeps_and_not_when_it_is_off)
{
    struct spin s = {.limit_ns = LIMIT_NS}, off = {0};
    EXPECT_EQ(looks(&s, 500000, 10000, 10000), 0);
    EXPECT_EQ(looks(&s, 20000, 200000, 200000), 0);
    EXPECT_EQ(looks(&off, 0, 0, 0), 0);
}

TEST(spin, looks_in_vain_become_rare_until_they_pay_again)
{
    struct spin s = {.limit_ns = LIMIT_NS};
    EXPECT(looks(&s, 20000, 10000, 50000) < WAITS / 400);
    EXPECT(looks(&s, 20000, 50000, 50000) < WAITS / 1000);
    EXPECT(looks(&s, 20000, 10000, 10000) >= WAITS - SPIN_PAUSE_MAX);
}
