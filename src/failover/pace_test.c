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
