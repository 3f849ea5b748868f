/* Tests what a FIFO queue skips after its group's filter has changed. */
#include "broker/order/order.h"

#include "kit/test.h"

enum { NOW_MS = 1000, KEY_A = 1, KEY_B = 2 };

static struct order_message messages[] = {
    {.offset = 10, .group = KEY_A, .visible_ms = NOW_MS},
    {.offset = 20, .group = KEY_B, .visible_ms = NOW_MS + 1, .acked = true},
    {.offset = 30, .group = KEY_A, .visible_ms = NOW_MS + 1},
};

TEST(order, a_message_is_passed_if_a_later_one_of_its_key_was_delivered)
{
    struct order_queue queue = {.by_groups = true, .messages = messages, .count = 3};
    EXPECT(order_has_passed(&queue, 15, KEY_B));
    EXPECT(order_has_passed(&queue, 25, KEY_A));
    EXPECT(!order_has_passed(&queue, 25, KEY_B));
    EXPECT(!order_has_passed(&queue, 10, KEY_A));
    EXPECT(!order_has_passed(&queue, 31, KEY_A));
    EXPECT(!order_has_passed(NULL, 15, KEY_B));
    queue.by_groups = false;
    EXPECT(!order_has_passed(&queue, 15, KEY_B));
}

TEST(order, leftovers_end_at_the_first_message_that_is_wanted_or_in_flight)
{
    static const struct {
        int64_t first_wanted;
        bool has_passed;
        int64_t now_ms, next;
    } rows[] = {
        {10, false, NOW_MS, -1},     {10, true, NOW_MS, 10},     {15, false, NOW_MS, 15},
        {25, false, NOW_MS, 25},     {40, false, NOW_MS, 30},    {40, false, NOW_MS + 1, 40},
        {40, false, NOW_MS - 1, -1}, {40, true, NOW_MS - 1, 10},
    };
    struct order_queue queue = {.by_groups = true, .messages = messages, .count = 3};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        int64_t next =
            order_find_leftovers(&queue, rows[i].first_wanted, rows[i].has_passed, rows[i].now_ms);
        if (next != rows[i].next) fail_msg("row %zu", i);
    }
    EXPECT_EQ(order_find_leftovers(NULL, 40, true, NOW_MS), -1);
    queue.by_groups = false;
    EXPECT_EQ(order_find_leftovers(&queue, 40, true, NOW_MS), -1);
}
