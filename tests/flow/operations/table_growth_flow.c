/* Which new consumer offsets a broker accepts while its tables are nearly full. */
#include "flow/replication/pair_kit.h"

#include "base/memory_budget.h"

static int32_t commit(struct flow *f, const char *topic, int32_t queue_id)
{
    struct update_offset_header header = {
        .consumer_group = SLICE("G"), .topic = slice_text(topic), .queue_id = queue_id};
    return flow_code(f, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &header, NULL, NULL);
}

TEST(table_growth, the_last_quarter_is_kept_for_the_other_queues_of_topics_that_a_group_consumes)
{
    enum { BUDGET_BYTES = 1 << 30, TABLE_BYTES = BUDGET_BYTES / 10 * 4 };
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 2);
    flow_make_topic(f, "U", 2);
    pair_commit(f, "T", 0);
    memory_budget_set(BUDGET_BYTES);
    memory_count(MEMORY_TABLES, TABLE_BYTES);
    int32_t other_queue = commit(f, "T", 1), no_queue = commit(f, "T", 2),
            other_topic = commit(f, "U", 0);
    memory_count(MEMORY_TABLES, -TABLE_BYTES);
    memory_budget_set(0);
    EXPECT_EQ(other_queue, RESPONSE_SUCCESS);
    EXPECT_EQ(no_queue, RESPONSE_SYSTEM_BUSY);
    EXPECT_EQ(other_topic, RESPONSE_SYSTEM_BUSY);
    flow_stop(f);
}
