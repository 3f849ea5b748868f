/* past_share_test.c - what a reader of the past gets of a loop in ten seconds. */
#include "store/read/past_share.h"

#include "kit/test.h"

enum { MB = 1 << 20, SECONDS = 10, WINDOWS = SECONDS * 1000 / PAST_WINDOW_MS, FETCH_BYTES = 4 * MB };

/* He fetches once in each window that allows it; every nth window is an idle one (0: none). Returns MB a second. */
static int64_t share_with(int32_t divisor, int64_t written_mb_per_s, int nth_idle)
{
    struct past_share p = {.divisor = divisor};
    int64_t idle_us = 0, fetched = 0;
    for (int64_t i = 1; i <= WINDOWS; i++) {
        if (past_share_allows(&p)) past_share_spend(&p, FETCH_BYTES), fetched += FETCH_BYTES;
        if (nth_idle && i % nth_idle == 0) idle_us += PAST_WINDOW_MS * 1000 / 2;
        past_share_turn(&p, i * PAST_WINDOW_MS, idle_us, i * PAST_WINDOW_MS * written_mb_per_s * MB / 1000);
    }
    return fetched / MB / SECONDS;
}

static int64_t share_beside(int64_t written_mb_per_s, int nth_idle) { return share_with(16, written_mb_per_s, nth_idle); }

TEST(past_share, the_divisor_sets_the_share_and_0_sets_no_limit)
{
    EXPECT_EQ(share_with(0, 256, 0), 200);
    int64_t quarter = share_with(4, 256, 0);
    EXPECT(quarter >= 50 && quarter <= 77);
}

TEST(past_share, a_loop_that_has_time_or_takes_nothing_new_holds_nobody_up)
{
    EXPECT_EQ(share_beside(256, 1), 200);
    EXPECT_EQ(share_beside(0, 0), 200);
}

TEST(past_share, a_busy_loop_gives_a_small_share_and_idle_moments_do_not_add_to_it)
{
    int64_t busy = share_beside(256, 0);
    EXPECT(busy >= 24 && busy <= 29);
    EXPECT(share_beside(256, 16) <= busy + 1);
}

TEST(past_share, who_got_much_of_an_idle_loop_waits_about_a_second_when_it_becomes_busy)
{
    struct past_share p = {.divisor = 16};
    int64_t i = 1;
    for (; i <= WINDOWS; i++) {
        past_share_spend(&p, FETCH_BYTES);
        past_share_turn(&p, i * PAST_WINDOW_MS, i * PAST_WINDOW_MS * 1000, i * MB);
    }
    do past_share_turn(&p, i * PAST_WINDOW_MS, p.idle_us, i * MB), i++;
    while (!past_share_allows(&p));
    EXPECT((i - WINDOWS) * PAST_WINDOW_MS < 1500);
}

TEST(past_share, a_loop_is_pressed_by_many_new_messages_and_for_a_second)
{
    struct past_share p = {.divisor = 16};
    past_share_turn(&p, PAST_WINDOW_MS, 0, 1000);   /* busy, but not with these */
    EXPECT(!past_share_is_pressed(&p));
    past_share_turn(&p, 2 * PAST_WINDOW_MS, 0, 4 * MB);
    EXPECT(past_share_is_pressed(&p));
    past_share_turn(&p, 500, 400 * 1000, 100 * MB);
    EXPECT(past_share_is_pressed(&p));
    past_share_turn(&p, 1100, 900 * 1000, 200 * MB);
    EXPECT(!past_share_is_pressed(&p));
}

TEST(past_share, a_loop_that_is_busy_with_the_past_alone_sets_no_limit)
{
    struct past_share p = {.divisor = 16};
    past_share_spend(&p, FETCH_BYTES);
    past_share_turn(&p, PAST_WINDOW_MS, 0, 1000);
    past_share_spend(&p, FETCH_BYTES);
    EXPECT(past_share_allows(&p));
}
