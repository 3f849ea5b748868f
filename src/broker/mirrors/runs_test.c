#include "broker/mirrors/runs.h"

#include "kit/test.h"

static void add(struct runs *runs, int64_t source, int64_t target, int64_t count)
{
    runs_add(runs, &(struct run){source, source + count, target, target + count, true});
}

/* The source offsets 0 to 29 lie at 100, 200 and 300, ten at each. */
static struct runs three_runs(void)
{
    struct runs runs = {NULL, 0};
    for (int64_t i = 0; i < 3; i++)
        add(&runs, 10 * i, 100 * (i + 1), 10);
    return runs;
}

TEST(mirror_runs, a_run_extends_the_last_only_if_it_continues_both_queues)
{
    struct runs runs = {NULL, 0};
    add(&runs, 0, 100, 10);
    add(&runs, 10, 110, 10);
    EXPECT_EQ(runs.count, 1);
    add(&runs, 25, 120, 10);
    EXPECT_EQ(runs.count, 2);
    EXPECT_EQ(runs_first_from(&runs, 26), 121);
    runs_done(&runs);
}

TEST(mirror_runs, the_end_below_a_source_offset_follows_the_last_message_before_it)
{
    static const int64_t rows[][2] = {{0, 0}, {4, 104}, {10, 110}, {25, 305}, {99, 310}};
    struct runs runs = three_runs();
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        EXPECT_EQ(runs_end_below(&runs, rows[i][0]), rows[i][1]);
    runs_done(&runs);
}

TEST(mirror_runs, a_merge_leaves_the_later_runs_exact)
{
    struct runs runs = three_runs();
    runs_merge_below(&runs, 25);
    EXPECT_EQ(runs.count, 2);
    EXPECT_EQ(runs_first_from(&runs, 15), 100);
    EXPECT_EQ(runs_first_from(&runs, 25), 305);
    runs_done(&runs);
}

TEST(mirror_runs, a_cut_shortens_the_run_that_it_divides_and_lengthens_none)
{
    struct runs runs = three_runs();
    runs_cut(&runs, 50);
    EXPECT_EQ(runs_end_below(&runs, 99), 310);
    runs_cut(&runs, 14);
    EXPECT_EQ(runs_end_below(&runs, 99), 204);
    EXPECT_EQ(runs_first_from(&runs, 14), INT64_MAX);
    runs_done(&runs);
}
