/* Tests the table of ordered pops: what a queue skips, when it opens, and its file. */
#include "broker/order/order.h"
#include "broker/order/order_file.h"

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

/* Adds a queue whose two messages, at 10 and 11, are in flight until these times. */
static struct order_queue *add_queue(struct order *table, int32_t queue_id, int64_t first_ms,
                                     int64_t second_ms)
{
    struct order_queue *queue = order_make_queue(table, SLICE("T"), SLICE("G"), queue_id);
    order_add_message(queue, 10)->visible_ms = first_ms;
    order_add_message(queue, 11)->visible_ms = second_ms;
    queue->unlock_ms = order_unlock_ms(queue, NOW_MS);
    return queue;
}

static void count_unlocked(void *count, struct slice topic, struct slice group, int32_t queue_id)
{
    (void)topic;
    (void)group;
    (void)queue_id;
    ++*(int *)count;
}

TEST(order, a_queue_opens_with_its_last_message_or_by_groups_with_its_first)
{
    struct order table;
    int unlocked = 0;
    order_init(&table, NULL);
    struct order_queue *queue = add_queue(&table, 0, 2000, 5000);
    add_queue(&table, 1, 4000, 3000);
    EXPECT_EQ(order_unlock_ms(queue, NOW_MS), 5000);
    EXPECT_EQ(order_unlocked(&table, NOW_MS, count_unlocked, &unlocked), 4000);
    EXPECT_EQ(order_unlocked(&table, 4000, count_unlocked, &unlocked), 5000);
    EXPECT_EQ(unlocked, 1);
    queue->by_groups = true;
    EXPECT_EQ(order_unlock_ms(queue, NOW_MS), 2000);
    order_empty(&table);
}

TEST(order, the_file_keeps_each_changed_invisible_time_and_delivery_count)
{
    struct order table;
    struct buf text = BUF_EMPTY;
    order_init(&table, NULL);
    struct order_queue *queue = add_queue(&table, 0, 2000, 5000);
    queue->pop_ms = queue->invisible_ms = 1000;
    queue->messages[1].count = 3;
    order_file_encode(&table, &text);
    EXPECT_OK(order_file_decode(&table, buf_slice(&text)));
    const struct order_message *loaded = order_find(&table, SLICE("T"), SLICE("G"), 0)->messages;
    EXPECT(loaded[0].visible_ms == 2000 && loaded[0].count == 0);
    EXPECT(loaded[1].visible_ms == 5000 && loaded[1].count == 3);
    buf_done(&text);
    order_empty(&table);
}
