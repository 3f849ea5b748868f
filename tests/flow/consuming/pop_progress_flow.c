/* What the broker reports of popped messages: their state, their outcomes and their filter. */
#include "broker/pop/postponed.h"
#include "broker/pop/progress.h"
#include "broker/stats/group_outcomes.h"
#include "flow/consuming/pop_kit.h"
#include "flow/sending/delivery_kit.h"

#define QUEUE (&(struct group_queue){SLICE("G"), SLICE("T"), 0})

static int64_t count_outcomes(struct flow *f, enum delivery_outcome outcome)
{
    const struct map *windows = group_outcomes_windows(f->broker, SLICE("G"));
    const struct outcome_window *window = windows ? map_get(windows, SLICE("T")) : NULL;
    return window ? outcome_window_count(window, outcome) : 0;
}

TEST(pop_progress, each_message_counts_as_failed_timed_out_or_acknowledged_late)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "", 4);
    struct popped p = pop_invisible_for(f, 1000);
    EXPECT_EQ(pop_change(f, "G", &p.messages[3], 500), 0);
    EXPECT_EQ(pop_progress_of(f->broker, QUEUE).postponed, 1);
    sim_run_for(f->sim, 2000);
    EXPECT_EQ(pop_progress_of(f->broker, QUEUE).postponed, 0);
    EXPECT_EQ(count_outcomes(f, DELIVERY_FAILED), 1);
    EXPECT_EQ(count_outcomes(f, DELIVERY_TIMED_OUT), 3);
    EXPECT_EQ(pop_ack_batch(f, "G", p.messages, 2), 0);
    EXPECT_EQ(count_outcomes(f, DELIVERY_ACKED_LATE), 2);
    flow_stop(f);
}

TEST(pop_progress, an_ordered_message_names_its_consumer_and_whether_it_waits_for_a_retry)
{
    struct flow *f = DELIVERY_START(1, NULL);
    struct popped_state found;
    delivery_send_many(f, 0, "", 2);
    struct pop_header h = pop_fields_in_order(f, "1", false);
    struct popped p = pop_with(f, &h);
    EXPECT_EQ(pop_change(f, "G", &p.messages[1], 5000), 0);
    for (int64_t offset = 0; offset < 2; offset++) {
        EXPECT(pop_progress_at(f->broker, QUEUE, offset, &found));
        EXPECT_EQ(found.postponed, offset == 1);
        EXPECT(found.conn_id && found.conn_id == pop_progress_of(f->broker, QUEUE).popped_by);
    }
    flow_stop(f);
}

TEST(pop_progress, a_commit_finishes_ordered_messages_only_after_their_invisible_time)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "", 3);
    struct pop_header h = pop_fields_in_order(f, "1", false);
    h.invisible_time = 2000;
    EXPECT_EQ(pop_with(f, &h).count, 3);
    delivery_commit(f, "G", "T", 0, 2);
    EXPECT_EQ(pop_progress_of(f->broker, QUEUE).ordered, 3);
    sim_run_for(f->sim, 3000);
    delivery_commit(f, "G", "T", 0, 2);
    EXPECT_EQ(pop_progress_of(f->broker, QUEUE).ordered, 1);
    flow_stop(f);
}

TEST(pop_progress, the_first_message_in_flight_is_the_oldest_of_both_kinds)
{
    struct flow *f = DELIVERY_START(1, NULL);
    struct popped_state found;
    delivery_send_many(f, 0, "", 1);
    struct popped concurrent = pop_once(f);
    delivery_send_many(f, 0, "", 1);
    struct pop_header h = pop_fields_in_order(f, "1", false);
    EXPECT_EQ(pop_with(f, &h).count, 1);
    EXPECT(pop_progress_first(f->broker, QUEUE, &found));
    EXPECT(found.queue_offset == 0 && !found.ordered);
    EXPECT_EQ(pop_ack(f, "G", concurrent.messages), 0);
    EXPECT(pop_progress_first(f->broker, QUEUE, &found));
    EXPECT(found.queue_offset == 1 && found.ordered);
    flow_stop(f);
}

TEST(pop_progress, each_group_has_its_own_last_filter)
{
    static const char *const groups[] = {"G", "H"};
    struct flow *f = DELIVERY_START(1, NULL);
    bool is_sql;
    for (int i = 0; i < 2; i++) {
        struct pop_header h = pop_fields(f);
        h.consumer_group = h.exp = slice_text(groups[i]);
        pop_with(f, &h);
    }
    for (int i = 0; i < 2; i++) {
        const char *filter =
            pop_progress_expression(f->broker, slice_text(groups[i]), SLICE("T"), &is_sql);
        EXPECT_TEXT(slice_text(filter), groups[i]);
    }
    flow_stop(f);
}

static bool take_any(void *ctx, const struct message *retry, int64_t due_ms)
{
    (void)ctx;
    (void)due_ms;
    return retry->reconsume_times == 1;
}

static void expect_postponed(struct flow *f, size_t count)
{
    struct postponed walk = {0};
    EXPECT_EQ(postponed_collect(f->broker, &walk, take_any, NULL),
              count ? POSTPONED_BATCH : POSTPONED_END);
    EXPECT_EQ(walk.count, count);
    postponed_finish(f->broker, &walk, false);
}

TEST(pop_progress, a_drain_may_take_a_message_a_minute_after_its_invisible_time_was_changed)
{
    struct flow *f = DELIVERY_START(1, NULL);
    f->stays_warm = true;
    delivery_send_many(f, 0, "", 1);
    struct popped p = pop_once(f);
    EXPECT_EQ(pop_change(f, "G", p.messages, 600000), 0);
    sim_run_for(f->sim, POSTPONED_AFTER_MS - 15000);
    expect_postponed(f, 0);
    sim_run_for(f->sim, 30000);
    expect_postponed(f, 1);
    flow_stop(f);
}
