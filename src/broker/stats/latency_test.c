#include "broker/stats/latency.h"

#include "kit/test.h"

static int64_t p99_us_of_one(int64_t took_us)
{
    struct latency latency = {0};
    latency_add(&latency, took_us, 1);
    return (int64_t)(latency_p99_ms(&latency, true) * 1000 + 0.5);
}

TEST(latency, a_time_is_rounded_up_by_at_most_an_eighth)
{
    for (int64_t us = 0; us < 200000000; us += 1 + us / 20) {
        EXPECT(p99_us_of_one(us) >= us);
        EXPECT(p99_us_of_one(us) <= us + us / 8);
    }
    EXPECT_EQ(p99_us_of_one(-5), 0);
}
