/* The windows in which a broker counts how the deliveries to a group end. */
#include "broker/stats/group_outcomes.h"
#include "flow/operations/operator_kit.h"

#define GROUP SLICE("G")
#define TOPIC SLICE("T")

static struct flow *start(void)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    operator_commit(f, "G", "T", 0, 0);
    return f;
}

static int64_t count(struct flow *f, enum delivery_outcome outcome)
{
    const struct map *windows = group_outcomes_windows(f->broker, GROUP);
    EXPECT(windows && map_get(windows, TOPIC));
    return outcome_window_count(map_get(windows, TOPIC), outcome);
}

static void fail_one(struct flow *f, struct slice topic)
{
    group_outcomes_fail(f->broker, &(struct failed_delivery){DELIVERY_FAILED, {GROUP, topic}});
}

TEST(outcome_windows, a_window_has_the_last_two_periods_and_forgets_them_after_a_pause)
{
    static const struct {
        int64_t after_ms, finished, in_window;
    } steps[] = {
        {0, 1, 1},      {20000, 2, 3},   {20000, 4, 7},
        {20000, 8, 15}, {20000, 16, 28}, {OUTCOME_PERIOD_MS + 1000, 32, 32},
    };
    struct flow *f = start();
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        sim_run_for(f->sim, steps[i].after_ms);
        group_outcomes_finish(f->broker, GROUP, TOPIC, steps[i].finished);
        EXPECT_EQ(count(f, DELIVERY_FINISHED), steps[i].in_window);
    }
    flow_stop(f);
}

TEST(outcome_windows, failures_add_up_over_pauses_until_a_message_is_finished)
{
    struct flow *f = start();
    for (int failures = 1; failures <= 2; failures++) {
        fail_one(f, TOPIC);
        EXPECT_EQ(count(f, DELIVERY_FAILED), failures);
        sim_run_for(f->sim, OUTCOME_PERIOD_MS + 1000);
    }
    group_outcomes_finish(f->broker, GROUP, TOPIC, 1);
    EXPECT_EQ(count(f, DELIVERY_FAILED), 0);
    flow_stop(f);
}

TEST(outcome_windows, a_commit_does_not_finish_what_was_sent_back)
{
    struct flow *f = start();
    group_outcomes_discount(f->broker, GROUP, TOPIC, 3);
    group_outcomes_finish(f->broker, GROUP, TOPIC, 2);
    EXPECT_EQ(count(f, DELIVERY_FINISHED), 0);
    group_outcomes_finish(f->broker, GROUP, TOPIC, 5);
    EXPECT_EQ(count(f, DELIVERY_FINISHED), 4);
    flow_stop(f);
}

TEST(outcome_windows, finished_retries_count_for_the_topic_that_failed_last_when_another_is_deleted)
{
    struct flow *f = start();
    flow_make_topic(f, "U", 1);
    fail_one(f, SLICE("U"));
    fail_one(f, TOPIC);
    operator_do(f, NULL, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=U", NULL);
    group_outcomes_finish(f->broker, GROUP, SLICE("%RETRY%G"), 2);
    EXPECT_EQ(count(f, DELIVERY_FINISHED), 2);
    flow_stop(f);
}
