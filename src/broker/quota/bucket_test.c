#include "broker/quota/bucket.h"

#include "kit/test.h"

/* Returns the units that a greedy sender gets in the ten seconds after its first burst. */
static int64_t take_greedily(int64_t rate, int64_t size)
{
    struct bucket bucket = {0};
    int64_t taken = 0;
    for (int64_t now_ms = 0; now_ms <= 10000; now_ms++) {
        bucket_refill(&bucket, rate, now_ms);
        while (!bucket_wait_ms(&bucket, size)) {
            bucket_take(&bucket, size);
            if (now_ms) taken += size;
        }
    }
    return taken;
}

TEST(bucket, holds_low_and_high_rates_exactly)
{
    EXPECT_EQ(take_greedily(1, 1), 10);
    EXPECT_EQ(take_greedily(7, 1), 70);
    EXPECT_EQ(take_greedily(600000, 1), 6000000);
    EXPECT_EQ(take_greedily(200000000, 100), 2000000000);
}

TEST(bucket, saves_up_one_second_also_at_the_highest_rate_after_years)
{
    const int64_t rate = INT64_C(1) << 40;
    struct bucket bucket = {0};
    bucket_refill(&bucket, rate, 0);
    bucket_take(&bucket, 3 * rate);
    EXPECT_EQ(bucket_wait_ms(&bucket, 0), 2000);
    bucket_refill(&bucket, rate, INT64_C(1) << 38);
    EXPECT_EQ(bucket_available(&bucket), rate);
}

TEST(bucket, a_lowered_rate_does_not_turn_past_use_into_debt)
{
    struct bucket bucket = {0};
    bucket_refill(&bucket, 1000000, 0);
    bucket_take(&bucket, 1000000);
    bucket_refill(&bucket, 10, 0);
    EXPECT_EQ(bucket_wait_ms(&bucket, 1), 100);
}
