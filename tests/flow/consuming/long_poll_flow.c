/* The rules that all waiting requests share: lateness, a full pool, and many waiters. */
#include "flow/consuming/pop_kit.h"

static struct flow *start(const char *setting)
{
    struct flow *f = flow_start((const char *[]){setting, NULL});
    flow_make_topic(f, "T", 1);
    return f;
}

TEST(long_poll, a_pop_whose_poll_time_is_long_over_takes_no_message)
{
    struct flow *f = start(NULL);
    flow_send(f, "T", 0, "", "x");
    struct pop_header h = pop_fields(f);
    h.born_time -= 1000;
    EXPECT_EQ(pop_with(f, &h).code, RESPONSE_POLLING_TIMEOUT);
    EXPECT_EQ(pop_once(f).count, 1);
    flow_stop(f);
}

TEST(long_poll, a_pop_that_the_disk_has_made_late_takes_no_message_and_a_pull_does)
{
    struct flow *f = start(NULL);
    EXPECT_EQ(pop_once(f).count, 0);
    flow_send(f, "T", 0, "", "x");
    sim_run_for(f->sim, 20000);
    flow_evict(f);
    sim_process_delay_work(f->process, 2000);
    EXPECT_EQ(pop_once(f).code, RESPONSE_POLLING_TIMEOUT);
    flow_evict(f);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").count, 1);
    EXPECT(flow_metric(f, "getMessageEntireTimeMax") >= 2000);
    sim_process_delay_work(f->process, 0);
    EXPECT_EQ(pop_once(f).count, 1);
    sim_run_for(f->sim, 3000);
    flow_stop(f);
}

TEST(long_poll, a_full_pool_is_reported_also_to_a_pop_without_time_left)
{
    for (int is_full = 0; is_full < 2; is_full++) {
        struct flow *f = start(is_full ? "maxPopPollingSize=0" : NULL);
        struct pop_header h = pop_fields(f);
        h.poll_time = 10;
        EXPECT_EQ(pop_with(f, &h).code, is_full ? RESPONSE_POLLING_FULL : RESPONSE_POLLING_TIMEOUT);
        flow_stop(f);
    }
}

TEST(long_poll, one_message_wakes_all_of_many_pulls)
{
    enum { PULLS = 100 };
    struct flow *f = start(NULL);
    int32_t waiting[PULLS];
    for (int i = 0; i < PULLS; i++)
        waiting[i] = flow_pull_waiting(f, "T", 0, 0, "*", 15000);
    sim_run_for(f->sim, 100);
    flow_send(f, "T", 0, "", "x");
    for (int i = 0; i < PULLS; i++)
        EXPECT_EQ(flow_pulled(f, waiting[i], 100).count, 1);
    flow_stop(f);
}
