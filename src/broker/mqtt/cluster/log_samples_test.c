#include "broker/mqtt/cluster/log_samples.h"

#include "kit/test.h"

TEST(log_samples, find_the_newest_that_is_strictly_earlier)
{
    struct log_samples samples = {0};
    EXPECT_EQ(log_samples_before(&samples, 5000, 7), 7);
    log_samples_add(&samples, (struct log_sample){1000, 10});
    log_samples_add(&samples, (struct log_sample){2000, 20});
    EXPECT_EQ(log_samples_before(&samples, 1000, 7), 7);
    EXPECT_EQ(log_samples_before(&samples, 2000, 7), 10);
    EXPECT_EQ(log_samples_before(&samples, 2001, 7), 20);
}

TEST(log_samples, fall_back_for_a_time_whose_sample_was_dropped)
{
    struct log_samples samples = {0};
    for (int64_t i = 1; i <= LOG_SAMPLES_MAX + 2; i++) {
        log_samples_add(&samples, (struct log_sample){1000 * i, 10 * i});
    }
    EXPECT_EQ(log_samples_before(&samples, 2500, 7), 7);
    EXPECT_EQ(log_samples_before(&samples, 3500, 7), 30);
    EXPECT_EQ(log_samples_before(&samples, INT64_MAX, 7), INT64_C(10) * (LOG_SAMPLES_MAX + 2));
}
