#include "kit/test.h"

#include "net/loop_meter.h"

static int64_t now_us, cpu_us, cpu_readings;

static int64_t read_clock(clockid_t clock)
{
    cpu_readings += clock == CLOCK_THREAD_CPUTIME_ID;
    return 1000 * (clock == CLOCK_MONOTONIC ? now_us : cpu_us);
}

static struct loop_meter *start_meter(void)
{
    now_us = cpu_us = cpu_readings = 0;
    loop_meters_enable();
    return loop_meter_new("broker", read_clock);
}

/* Sleeps for a second, and then handles two events: one computes, and one blocks. */
static void iterate(struct loop_meter *meter, int64_t computing_us, int64_t blocked_us)
{
    now_us += 1000000;
    loop_meter_begin(meter);
    now_us += computing_us;
    cpu_us += computing_us;
    loop_meter_begin(meter);
    now_us += blocked_us;
    loop_meter_end(meter);
}

/* Returns the count in the bucket of `us`, or -1 without a series. */
static int64_t count_near(enum metric which, int64_t us)
{
    struct metrics metrics = {0};
    struct metric_page page = METRIC_PAGE_EMPTY;
    struct metric_sample sample;
    metrics_break_down(&metrics, &(struct label){"node_id", "b"}, 1, 1);
    loop_meters_put(&page, &metrics);
    bool is_found = metric_page_next(&page, which, &METRIC_WALK_BEGIN, &sample);
    int64_t count = is_found ? sample.buckets[metric_bucket(which, us)] : -1;
    metric_page_done(&page);
    metrics_done(&metrics);
    return count;
}

TEST(loop_meter, blocking_counts_as_delay_only_and_sleep_not_at_all)
{
    struct loop_meter *meter = start_meter();
    iterate(meter, 20000, 0);
    iterate(meter, 4000, 16000);
    EXPECT_EQ(count_near(METRIC_LOOP_DELAY, 20000), 2);
    EXPECT_EQ(count_near(METRIC_LOOP_CPU, 20000), 1);
    EXPECT_EQ(count_near(METRIC_LOOP_CPU, 4000), 1);
    loop_meter_free(meter);
    EXPECT_EQ(count_near(METRIC_LOOP_DELAY, 20000), -1);
}

/* Keeps the loop busy for a share of each 100 ms. */
static void run_for(struct loop_meter *meter, int seconds, int64_t percent)
{
    for (int i = 0; i < 10 * seconds; i++) {
        loop_meter_begin(meter);
        now_us += 1000 * percent;
        cpu_us += 1000 * percent / 3;
        loop_meter_end(meter);
        now_us += 1000 * (100 - percent);
    }
}

TEST(loop_meter, the_busy_share_covers_the_window_and_falls_while_the_loop_sleeps)
{
    struct loop_meter *meter = start_meter();
    run_for(meter, 10, 90);
    EXPECT_EQ(loop_meters_busy_percent("broker"), 30);
    run_for(meter, 93, 90);
    EXPECT_EQ(loop_meters_busy_percent("broker"), 90);
    EXPECT_EQ(loop_meters_busy_percent("broke"), 0);
    run_for(meter, 2, 90);
    now_us += 15000000;
    EXPECT_EQ(loop_meters_busy_percent("broker"), 45);
    now_us += 15000000;
    EXPECT_EQ(loop_meters_busy_percent("broker"), 0);
    iterate(meter, 0, 100000000);
    now_us += 5000000;
    EXPECT_EQ(loop_meters_busy_percent("broker"), 100);
    loop_meter_free(meter);
}

TEST(loop_meter, a_busy_loop_tells_its_time_on_a_cpu)
{
    struct loop_meter *meter = start_meter();
    run_for(meter, 60, 40);
    EXPECT_EQ(loop_meters_cpu_percent("broker"), 0);
    run_for(meter, 61, 90);
    EXPECT_EQ(loop_meters_cpu_percent("broker"), 30);
    now_us += 40000000;
    EXPECT_EQ(loop_meters_cpu_percent("broker"), 0);
    loop_meter_free(meter);
}

TEST(loop_meter, a_first_word_means_the_busiest_of_its_loops)
{
    struct loop_meter *meters[] = {start_meter(), loop_meter_new("connections 1", read_clock),
                                   loop_meter_new("connections 10", read_clock)};
    run_for(meters[1], 10, 30);
    run_for(meters[2], 20, 90);
    EXPECT_EQ(loop_meters_busy_percent("connections"), 60);
    EXPECT_EQ(loop_meters_busy_percent("connections 1"), 10);
    for (size_t i = 0; i < 3; i++)
        loop_meter_free(meters[i]);
}

TEST(loop_meter, short_iterations_rarely_read_the_cpu_clock_and_add_little_to_a_long_one)
{
    struct loop_meter *meter = start_meter();
    for (int i = 0; i < 10099; i++)
        iterate(meter, 10, 0);
    EXPECT_EQ(cpu_readings, 100);
    EXPECT_EQ(count_near(METRIC_LOOP_CPU, 10), 10099);
    iterate(meter, 4000, 500000);
    EXPECT_EQ(count_near(METRIC_LOOP_CPU, 4990), 1);
    loop_meter_free(meter);
}
