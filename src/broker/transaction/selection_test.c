#include "broker/transaction/selection.h"

#include "kit/test.h"

enum { COUNT = 200 };

/* Counts the transactions of the same topic that a stable sort by birth puts before this one. */
static int32_t count_before(const struct halves *halves, const struct half *half, bool descends)
{
    int32_t count = 0;
    for (int64_t i = 0; i < COUNT; i++) {
        const struct half *other = halves_find(halves, i);
        if (!slice_eq(other->topic, half->topic)) continue;
        count += other->born_ms == half->born_ms ? i < half->queue_offset
                                                 : (other->born_ms > half->born_ms) == descends;
    }
    return count;
}

TEST(half_selection, has_the_first_rows_of_the_filtered_and_sorted_list)
{
    struct halves halves;
    halves_init(&halves);
    for (int64_t i = 0; i < COUNT; i++) {
        halves_see(&halves, &(struct half){.first_offset = i,
                                           .queue_offset = i,
                                           .born_ms = i * 37 % 23,
                                           .topic = i % 2 ? SLICE("T") : SLICE("U")});
    }
    for (int32_t rows = 1; rows < COUNT; rows += 11) {
        struct open_transactions_header request = {.topic = SLICE("T"),
                                                   .sort = SLICE("bornTimestamp"),
                                                   .first_rows = rows,
                                                   .descending = rows % 2};
        struct half_selection selection =
            half_selection_of(&halves, &request, NULL, &(struct principal){0});
        EXPECT_EQ(selection.omitted, rows < COUNT / 2 ? COUNT / 2 - rows : 0);
        for (int64_t i = 0; i < COUNT; i++) {
            const struct half *half = halves_find(&halves, i);
            bool is_wanted = i % 2 && count_before(&halves, half, request.descending) < rows;
            EXPECT_EQ(half_selection_has(&selection, half), is_wanted);
            EXPECT(!is_wanted || i <= selection.last_queue_offset);
        }
    }
    halves_done(&halves);
}

TEST(half_selection, has_the_most_often_checked_ones_of_a_producer_group)
{
    struct halves halves;
    halves_init(&halves);
    for (int32_t i = 0; i < 6; i++) {
        halves_see(&halves,
                   &(struct half){.first_offset = i,
                                  .queue_offset = i,
                                  .checks = i,
                                  .topic = SLICE("T"),
                                  .group_hash = map_hash(i % 2 ? SLICE("Q") : SLICE("P"))});
    }
    struct open_transactions_header request = {.producer_group = SLICE("P"),
                                               .sort = SLICE("checkTimes"),
                                               .first_rows = 2,
                                               .descending = true};
    struct principal viewer = {0};
    struct half_selection selection = half_selection_of(&halves, &request, NULL, &viewer);
    for (int64_t i = 0; i < 6; i++)
        EXPECT_EQ(half_selection_has(&selection, halves_find(&halves, i)), i == 2 || i == 4);
    EXPECT_EQ(selection.omitted, 1);
    halves_done(&halves);
}
