/* What a walk does for steps that list a table over many iterations. */
#include "broker/walk.h"

#include "kit/test.h"

TEST(walk, restarts_when_rows_have_moved_and_the_third_time_ends_in_one_iteration)
{
    struct walk walk = {.budget = WALK_BUDGET};
    EXPECT(!walk_restarts(&walk, 0));
    for (size_t moves = 1; moves <= 3; moves++) {
        walk.at = 5;
        EXPECT(!walk_restarts(&walk, moves - 1));
        EXPECT(walk_restarts(&walk, moves));
        EXPECT_EQ(walk.at, 0);
        EXPECT_EQ(walk.budget, moves < 3 ? WALK_BUDGET : INT64_MAX);
    }
}

TEST(walk, reserves_room_for_the_remaining_rows_unless_they_are_too_many)
{
    enum { ROW_BYTES = 100, ROWS = 1000 };
    struct walk walk = {.at = 1};
    memset(buf_take(&walk.body, ROW_BYTES), ' ', ROW_BYTES);
    size_t before = walk.body.cap;
    walk_reserve_rows(&walk, 1000000);
    EXPECT_EQ(walk.body.cap, before);
    walk_reserve_rows(&walk, ROWS);
    EXPECT(walk.body.cap >= (size_t)ROWS * ROW_BYTES);
    buf_done(&walk.body);
}
