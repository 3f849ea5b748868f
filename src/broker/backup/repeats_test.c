#include "broker/backup/backup.h"

#include "kit/test.h"

/* A forwarder is at 90 in the restored point, and at 50 in the earlier one. */
#define RANGE(from, reset_ms)                                                                      \
    "{\"ranges\":[{\"from\":" #from ",\"fromStart\":false,\"name\":\"f\",\"resetMs\":" #reset_ms   \
    ",\"resetTo\":10,\"until\":100}]}"

static void expect_plan(const char *restored, const char *earlier, const char *expected)
{
    struct map ranges = MAP_EMPTY;
    struct buf text = BUF_EMPTY;
    EXPECT_OK(repeats_plan(slice_text(restored), slice_text(earlier), &ranges));
    repeats_encode(&ranges, (struct slice){0}, &text);
    EXPECT_TEXT(buf_slice(&text), expected);
    buf_done(&text);
    repeats_clear(&ranges);
}

TEST(repeats, a_forwarder_goes_back_to_its_reset_only_if_that_came_after_the_earlier_point)
{
    expect_plan(RANGE(90, 0), RANGE(50, 0), RANGE(50, 0));
    expect_plan(RANGE(90, 7), RANGE(50, 7), RANGE(50, 7));
    expect_plan(RANGE(90, 8), RANGE(50, 7), RANGE(10, 8));
}
