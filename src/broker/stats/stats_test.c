#include "broker/stats/stats.h"

#include "kit/test.h"
#include "os/random.h"

static struct stats_sum of(const struct stats *s, enum stats_kind kind, const char *key, enum stats_span span)
{
    struct stats_sum sum;
    EXPECT(stats_of(s, kind, slice_text(key), span, &sum));
    return sum;
}

/* Ticks of ten seconds, each with as many messages. */
static int64_t run(struct stats *s, int64_t now_ms, int ticks, int64_t messages)
{
    for (int i = 0; i < ticks; i++) {
        for (int64_t k = 0; k < messages; k++) stats_add(s, TOPIC_PUT_NUMS, SLICE("T"), 1);
        stats_sample(s, now_ms += STATS_PERIOD_MS);
    }
    return now_ms;
}

TEST(stats, a_minute_an_hour_and_a_day_are_told_by_what_was_then)
{
    struct stats s;
    stats_init(&s);
    int64_t now = run(&s, 1000000, 1, 50);
    EXPECT_EQ(of(&s, TOPIC_PUT_NUMS, "T", SPAN_MINUTE).value, 50);
    EXPECT(of(&s, TOPIC_PUT_NUMS, "T", SPAN_MINUTE).per_second == 5);
    EXPECT_EQ(of(&s, TOPIC_PUT_NUMS, "T", SPAN_HOUR).value, 50);
    now = run(&s, now, 20, 10);
    EXPECT_EQ(of(&s, TOPIC_PUT_NUMS, "T", SPAN_MINUTE).value, 60);
    EXPECT(of(&s, TOPIC_PUT_NUMS, "T", SPAN_MINUTE).per_second == 1);
    EXPECT_EQ(of(&s, TOPIC_PUT_NUMS, "T", SPAN_HOUR).value, 50);   /* the next sample comes after ten minutes */
    run(&s, now, 40 + 60 * 7, 10);
    EXPECT_EQ(of(&s, TOPIC_PUT_NUMS, "T", SPAN_HOUR).value, 3600);
    EXPECT(of(&s, TOPIC_PUT_NUMS, "T", SPAN_HOUR).per_second == 1);
    EXPECT_EQ(of(&s, TOPIC_PUT_NUMS, "T", SPAN_DAY).value, 50 + 360 * 10);
    stats_done(&s);
}

TEST(stats, a_counter_that_comes_late_counts_from_its_beginning)
{
    struct stats s;
    stats_init(&s);
    int64_t now = run(&s, 1000000, 10, 1);
    stats_add_for_group(&s, GROUP_GET_NUMS, SLICE("T"), SLICE("G"), 30);
    EXPECT_EQ(of(&s, GROUP_GET_NUMS, "T@G", SPAN_MINUTE).value, 0);
    run(&s, now, 1, 1);
    EXPECT_EQ(of(&s, GROUP_GET_NUMS, "T@G", SPAN_MINUTE).value, 30);
    EXPECT_EQ(of(&s, GROUP_GET_NUMS, "T@G", SPAN_MINUTE).times, 1);
    EXPECT(stats_group_rate(&s, SLICE("T"), SLICE("G")) == 3);
    EXPECT(stats_group_rate(&s, SLICE("T"), SLICE("H")) == 0);
    stats_done(&s);
}

TEST(stats, what_is_gone_or_silent_for_more_than_a_day_is_forgotten)
{
    struct stats s;
    struct stats_sum sum;
    stats_init(&s);
    stats_add(&s, TOPIC_PUT_SIZE, SLICE("T"), 1);
    stats_add(&s, TOPIC_PUT_SIZE, SLICE("TT"), 1);
    stats_add_for_group(&s, GROUP_GET_SIZE, SLICE("T"), SLICE("G"), 1);
    stats_add_for_group(&s, GROUP_GET_SIZE, SLICE("U"), SLICE("G"), 1);
    stats_forget_topic(&s, SLICE("T"));
    EXPECT(!stats_of(&s, TOPIC_PUT_SIZE, SLICE("T"), SPAN_DAY, &sum));
    EXPECT(!stats_of(&s, GROUP_GET_SIZE, SLICE("T@G"), SPAN_DAY, &sum));
    EXPECT(stats_of(&s, TOPIC_PUT_SIZE, SLICE("TT"), SPAN_DAY, &sum));
    stats_forget_group(&s, SLICE("G"));
    EXPECT(!stats_of(&s, GROUP_GET_SIZE, SLICE("U@G"), SPAN_DAY, &sum));
    run(&s, 1000000, 25 * 360 + 2, 0);
    EXPECT(!stats_of(&s, TOPIC_PUT_SIZE, SLICE("TT"), SPAN_DAY, &sum));
    stats_done(&s);
}

enum { MODEL_TICKS = 30 * 360 };

/* totals[t] is the sum at the sample of tick t; `first` is the tick of the first addition. */
static void expect_as_the_model(const struct stats *s, const int64_t *totals, int first, int tick)
{
    static const int steps[] = {1, 60, 360};
    static const int most[] = {MINUTE_SAMPLES - 1, HOUR_SAMPLES - 1, DAY_SAMPLES - 1};
    for (enum stats_span span = 0; span < STATS_SPANS; span++) {
        int step = steps[span], newest = tick - tick % step, oldest = newest;
        while (oldest >= first && (newest - oldest) / step < most[span]) oldest -= step;
        int64_t added = totals[newest] - (oldest < 0 ? 0 : totals[oldest]);
        int64_t lately = totals[newest] - (newest < step ? 0 : totals[newest - step]);
        struct stats_sum sum = of(s, TOPIC_PUT_SIZE, "T", span);
        EXPECT_EQ(sum.value, 3 * added);
        EXPECT_EQ(sum.times, added);
        EXPECT_EQ(of(s, TOPIC_PUT_NUMS, "T", span).value, added);
        EXPECT(sum.per_second == (added ? 3.0 * (double)added / (10 * (newest - oldest)) : 0));
        EXPECT(stats_rate_of(s, TOPIC_PUT_SIZE, SLICE("T"), span, false, true) ==
               (double)lately / (10 * step));
    }
}

TEST(stats, sums_and_rates_equal_those_of_a_model_that_keeps_every_sample)
{
    static const uint32_t one_in[] = {1, 2, 10, 100, 1000};
    static int64_t totals[MODEL_TICKS];
    for (size_t seed = 0; seed < sizeof one_in / sizeof *one_in; seed++) {
        struct stats s;
        struct random r;
        int64_t total = 0;
        int first = (int)seed * 131;
        stats_init(&s);
        random_init(&r, seed + 1);
        for (int tick = 0; tick < MODEL_TICKS; tick++) {
            if (tick == first || (tick > first && !random_below(&r, one_in[seed]))) {
                stats_add(&s, TOPIC_PUT_NUMS, SLICE("T"), 1);
                stats_add(&s, TOPIC_PUT_SIZE, SLICE("T"), 3);
                total++;
            }
            if (tick > first) expect_as_the_model(&s, totals, first, tick - 1);
            stats_sample(&s, (int64_t)tick * STATS_PERIOD_MS);
            totals[tick] = total;
            if (tick >= first) expect_as_the_model(&s, totals, first, tick);
        }
        stats_done(&s);
    }
}

TEST(stats, an_older_counter_that_still_changes_does_not_keep_a_silent_one_alive)
{
    struct stats s;
    struct stats_sum sum;
    stats_init(&s);
    int64_t now = run(&s, 1000000, 1, 1);
    stats_add(&s, TOPIC_PUT_NUMS, SLICE("U"), 1);
    EXPECT(!stats_of(&s, TOPIC_PUT_SIZE, SLICE("U"), SPAN_DAY, &sum));
    now = run(&s, now, 25 * 360 + 1, 1);
    EXPECT(stats_of(&s, TOPIC_PUT_NUMS, SLICE("U"), SPAN_DAY, &sum));
    run(&s, now, 1, 1);
    EXPECT(!stats_of(&s, TOPIC_PUT_NUMS, SLICE("U"), SPAN_DAY, &sum));
    EXPECT_EQ(of(&s, TOPIC_PUT_NUMS, "T", SPAN_MINUTE).value, 6);
    stats_done(&s);
}

TEST(stats, kinds_are_found_by_their_names)
{
    enum stats_kind kind;
    EXPECT(stats_kind_named(SLICE("SNDBCK_PUT_NUMS"), &kind) && kind == SNDBCK_PUT_NUMS);
    EXPECT(!stats_kind_named(SLICE("TOPIC_PUT"), &kind));
}
