/* What the broker keeps of ordered pops, and what it does without that record. */
#include "broker/stats/group_outcomes.h"
#include "flow/consuming/classes_kit.h"

enum { INVISIBLE_MS = 5000 };

static struct flow *start(const char *flush)
{
    struct flow *f = flow_start((const char *[]){flush, NULL});
    flow_make_topic(f, "A", 1);
    classes_send_many(f, 2, "x");
    return f;
}

static struct popped pop_in_order(struct flow *f, int32_t count)
{
    struct pop_header h = pop_fields(f);
    h.topic = SLICE("A");
    h.max_msg_nums = count;
    h.invisible_time = INVISIBLE_MS;
    h.order = true;
    header_set(&h, pop, order);
    struct popped popped = pop_with(f, &h);
    EXPECT_EQ(popped.count, count);
    return popped;
}

TEST(order_state, a_reply_states_the_lowest_number_of_earlier_deliveries_in_its_batch)
{
    struct flow *f = start(NULL);
    pop_in_order(f, 1);
    sim_run_for(f->sim, INVISIBLE_MS + 100);
    EXPECT_TEXT(pop_in_order(f, 2).reply.order_count_info, "0 qo0%0 1;0 0 0");
    sim_run_for(f->sim, INVISIBLE_MS + 100);
    EXPECT_TEXT(pop_in_order(f, 2).reply.order_count_info, "0 qo0%0 2;0 qo0%1 1;0 0 1");
    flow_stop(f);
}

TEST(order_state, a_redelivery_counts_as_a_timeout_unless_the_consumer_asked_for_it)
{
    for (int asks = 0; asks < 2; asks++) {
        struct flow *f = start(NULL);
        struct popped first = pop_in_order(f, 1);
        if (asks) EXPECT_EQ(pop_change(f, "G", &first.messages[0], 1000), RESPONSE_SUCCESS);
        sim_run_for(f->sim, INVISIBLE_MS + 100);
        pop_in_order(f, 1);
        EXPECT_EQ(classes_count_outcomes(f, "A", DELIVERY_FAILED), asks);
        EXPECT_EQ(classes_count_outcomes(f, "A", DELIVERY_TIMED_OUT), !asks);
        flow_stop(f);
    }
}

TEST(order_state, without_a_record_an_acknowledgement_counts_only_for_a_message_older_than_its_pop)
{
    struct flow *f = start(NULL);
    struct popped_message popped = pop_in_order(f, 1).messages[0], too_early = popped;
    too_early.handle.pop_ms = popped.m.store_ms - 1;
    flow_free_broker(f);
    EXPECT_OK(
        fs_replace_file(sim_fs_disk(f->disk), "/store/config/consumerOrderInfo.json", SLICE("{}")));
    f->stays_warm = true; /* A message that is not in memory counts as old. */
    flow_restart(f);
    pop_ack(f, "G", &too_early);
    EXPECT_EQ(flow_offset(f, "G", "A", 0), 0);
    EXPECT_EQ(pop_ack(f, "G", &popped), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_offset(f, "G", "A", 0), 1);
    flow_stop(f);
}

TEST(order_state, a_queue_leaves_the_file_when_it_has_no_backlog)
{
    struct flow *f = start("flushDiskType=SYNC_FLUSH");
    for (int backlog = 1; backlog >= 0; backlog--) {
        struct popped popped = pop_in_order(f, 1);
        EXPECT_EQ(pop_ack(f, "G", &popped.messages[0]), RESPONSE_SUCCESS);
        sim_run_for(f->sim, CLASS_GONE_MS);
        flow_restart(f);
        EXPECT_EQ(classes_file_has(f, "consumerOrderInfo.json", "A@G"), backlog);
    }
    flow_stop(f);
}

TEST(order_state, a_clean_restart_keeps_an_offset_that_was_moved_back)
{
    struct flow *f = start(NULL);
    struct popped popped = pop_in_order(f, 1);
    EXPECT_EQ(pop_ack(f, "G", &popped.messages[0]), RESPONSE_SUCCESS);
    consumer_commit_at(&(struct class_consumer){f, f->caller}, "A", 0, 0);
    flow_restart(f);
    EXPECT_EQ(flow_offset(f, "G", "A", 0), 0);
    flow_stop(f);
}
