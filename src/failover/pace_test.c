#include "failover/pace.h"

#include "kit/test.h"

enum { NOW_MS = 100000 };

TEST(pace, a_follower_may_wait_twice_as_long_as_the_leader)
{
    static const struct {
        int32_t windows_ms[2];
        int64_t running_ms;
        int64_t last_ms, last_age_ms;
        int64_t allowed_ms;
    } rows[] = {
        {{0, 0}, .allowed_ms = 0},
        {{300, 900}, .allowed_ms = 600},
        {{5000, 5000}, .allowed_ms = 2000},
        {{300, 300}, .running_ms = 100, .allowed_ms = 600},
        {{300, 300}, .running_ms = 4000, .allowed_ms = 8000},
        {{300, 300}, .last_ms = 100, .last_age_ms = 10, .allowed_ms = 600},
        {{300, 300}, .last_ms = 4000, .last_age_ms = 10, .allowed_ms = 8000},
        {{300, 300}, .last_ms = 4000, .last_age_ms = 601, .allowed_ms = 600},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct pace leader = {
            .goal_offset = rows[i].running_ms > 0,
            .goal_ms = NOW_MS - rows[i].running_ms,
            .last_ms = rows[i].last_ms,
            .last_ended_ms = NOW_MS - rows[i].last_age_ms,
            .windows = {{rows[i].windows_ms[0], true}, {rows[i].windows_ms[1], true}},
        };
        int64_t since_ms = NOW_MS - rows[i].allowed_ms;
        if (pace_waits_longer(since_ms, &leader, NOW_MS)) fail_msg("row %zu is too strict", i);
        if (!pace_waits_longer(since_ms - 1, &leader, NOW_MS)) fail_msg("row %zu is too lax", i);
    }
}

/* Ends the next window, and returns its delay; -1 if nothing was measured in it. */
static int64_t end_window(struct pace *pace)
{
    int64_t end_ms = pace->window_ms + PACE_WINDOW_MS;
    EXPECT(!pace_end_window(pace, end_ms - 1));
    EXPECT(pace_end_window(pace, end_ms));
    return pace->measured_ms == end_ms ? pace->delay_ms : -1;
}

TEST(pace, a_wait_lasts_until_the_replica_has_the_log_or_its_link_is_lost)
{
    struct pace pace = {0};
    pace_note(&pace, 0, 100, 100);
    pace_note(&pace, 50, 200, 200);
    pace_note(&pace, 100, 200, 400);
    EXPECT_EQ(end_window(&pace), 300);
    pace_note(&pace, -1, 200, 1100);
    EXPECT_EQ(end_window(&pace), 700);
}

TEST(pace, progress_without_a_wait_counts_as_no_delay_and_an_idle_log_as_no_measurement)
{
    struct pace pace = {0};
    pace_note(&pace, 100, 100, 100);
    EXPECT_EQ(end_window(&pace), 0);
    pace_note(&pace, 100, 100, 1100);
    EXPECT_EQ(end_window(&pace), -1);
}

TEST(pace, a_quick_flush_of_the_leader_does_not_hide_the_slow_one_before_it)
{
    enum { SINCE_MS = 300, MEAN_MS = (900 * 900 + 20 * 20) / (900 + 20) };
    struct pace leader = {0};
    pace_note(&leader, 0, 100, 0);
    pace_note(&leader, 100, 200, 900);
    pace_note(&leader, 200, 200, 920);
    for (int has_ended = 0; has_ended <= 1; has_ended++) {
        if (has_ended) EXPECT_EQ(end_window(&leader), MEAN_MS);
        EXPECT(!pace_waits_longer(SINCE_MS, &leader, SINCE_MS + 2 * MEAN_MS));
        EXPECT(pace_waits_longer(SINCE_MS, &leader, SINCE_MS + 2 * MEAN_MS + 1));
    }
    /* One bad window excuses no wait that began after it. */
    EXPECT(pace_waits_longer(PACE_WINDOW_MS, &leader, PACE_WINDOW_MS + 1));
}

static struct pace steady_pace(int64_t delay_ms)
{
    struct pace pace = {0};
    for (int i = 0; i < 5; i++) {
        pace_add(&pace, delay_ms);
        end_window(&pace);
    }
    return pace;
}

TEST(pace, a_replica_is_slower_beyond_three_times_the_others_delay_and_50_ms)
{
    struct pace other = steady_pace(10), at_limit = steady_pace(80), slow = steady_pace(81);
    EXPECT(!pace_is_slower(&at_limit, &other, false, NOW_MS));
    EXPECT(pace_is_slower(&slow, &other, false, NOW_MS));
}

/* A delay that all replicas share may show on one of them first. */
TEST(pace, a_replica_does_not_become_slow_while_the_other_has_just_slowed_down_too)
{
    struct pace slow = steady_pace(400), waiting = steady_pace(10), delayed = steady_pace(10);
    pace_note(&waiting, 0, 100, NOW_MS - 200);
    pace_add(&delayed, 200);
    end_window(&delayed);
    for (int stays = 0; stays <= 1; stays++) {
        EXPECT_EQ(pace_is_slower(&slow, &waiting, stays, NOW_MS), stays);
        EXPECT_EQ(pace_is_slower(&slow, &delayed, stays, NOW_MS), stays);
    }
}
