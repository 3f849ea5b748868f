/* How far the delay levels are: what is saved and when, and what is counted and listed. */
#include "broker/delay/levels.h"
#include "broker/delay/retry_counts.h"
#include "codec/body/body_waiting.h"
#include "codec/stored/properties.h"
#include "flow/sending/delivery_kit.h"

#define SAVE_RARELY "flushDelayOffsetInterval=600000"

static bool has_saved(struct flow *f, const char *progress)
{
    return text_contains(sim_fs_peek(f->disk, "/store/config/delayOffset.json"), progress);
}

static void deliver_one(struct flow *f, int64_t count)
{
    delivery_send_many(f, 0, "DELAY=1", 1);
    delivery_await(f, "T", count, 2000);
}

TEST(delay_progress, is_saved_a_second_after_a_rest_and_then_once_in_each_interval)
{
    struct flow *f = DELIVERY_START(1, "messageDelayLevel=0s");
    sim_run_for(f->sim, 20000);
    deliver_one(f, 1);
    sim_run_for(f->sim, 700);
    EXPECT(!has_saved(f, "\t1:1"));
    sim_run_for(f->sim, 600);
    EXPECT(has_saved(f, "\t1:1"));
    deliver_one(f, 2);
    sim_run_for(f->sim, 8000);
    EXPECT(has_saved(f, "\t1:1"));
    sim_run_for(f->sim, 2500);
    EXPECT(has_saved(f, "\t1:2"));
    flow_stop(f);
}

TEST(delay_progress, waiting_messages_cost_no_write_and_hardly_an_iteration)
{
    static const char *const waits[] = {"", "DELAY=18", "TIMER_DELAY_SEC=7200"};
    int64_t turns[3], writes[3];
    for (int i = 0; i < 3; i++) {
        struct flow *f = DELIVERY_START(1, NULL);
        delivery_send_many(f, 0, waits[i], 1);
        sim_run_for(f->sim, 70000);
        uint64_t before = sim_fs_calls(f->disk, SIM_WRITE);
        turns[i] = delivery_turns(f, 40000);
        writes[i] = (int64_t)(sim_fs_calls(f->disk, SIM_WRITE) - before);
        EXPECT_EQ(writes[i], writes[0]);
        assert_in_range(turns[i], 0, turns[0] + 6);
        flow_stop(f);
    }
}

TEST(delay_progress, a_stop_during_the_search_after_a_kill_doubles_nothing)
{
    struct flow *f = DELIVERY_START(1, SAVE_RARELY, "messageDelayLevel=1s");
    f->stays_warm = true;
    deliver_one(f, 1);
    sim_run_for(f->sim, 1000);
    uint32_t usual_us = sim_tune(f->sim)->work_max_us;
    sim_tune(f->sim)->work_max_us = 2000000;
    flow_crash(f);
    flow_free_broker(f);
    sim_tune(f->sim)->work_max_us = usual_us;
    sim_run_for(f->sim, 5000);
    flow_restart(f);
    sim_run_for(f->sim, 3000);
    EXPECT_EQ(delivery_count(f, "T"), 1);
    flow_stop(f);
}

TEST(delay_progress, one_delivery_before_a_kill_stands_for_only_one_of_two_equal_messages)
{
    struct flow *f = DELIVERY_START(1, SAVE_RARELY, "messageDelayLevel=1s 1s");
    f->stays_warm = true;
    delivery_send_many(f, 0, "UNIQ_KEY=A;DELAY=1", 1);
    delivery_send_many(f, 0, "UNIQ_KEY=B;DELAY=2", 1);
    delivery_await(f, "T", 2, 2000);
    delivery_send_many(f, 0, "UNIQ_KEY=A;DELAY=1", 1);
    flow_crash(f);
    sim_run_for(f->sim, 3000);
    EXPECT_EQ(delivery_count(f, "T"), 3);
    struct slice last = flow_pull(f, "T", 0, 2, "*").messages[0].properties;
    EXPECT_TEXT(properties_get(last, SLICE("UNIQ_KEY")), "A");
    flow_stop(f);
}

TEST(delay_progress, a_message_that_a_fast_clock_has_delivered_does_not_come_again)
{
    struct flow *f = DELIVERY_START(1, SAVE_RARELY);
    delivery_send_many(f, 0, "DELAY=4", 1);
    sim_run_for(f->sim, 100);
    sim_process_set_clock(f->process, 45000);
    delivery_await(f, "T", 1, 11000);
    flow_crash(f);
    sim_run_for(f->sim, 1000);
    flow_restart(f);
    sim_run_for(f->sim, 40000);
    EXPECT_EQ(delivery_count(f, "T"), 1);
    flow_stop(f);
}

TEST(delay_progress, a_removed_level_stays_only_while_it_has_messages)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "DELAY=4", 1);
    EXPECT_OK(config_set(&f->config, SLICE("messageDelayLevel"), SLICE("1s 2s")));
    flow_restart(f);
    EXPECT_EQ(levels_count(f->broker), 4);
    delivery_await(f, "T", 1, 31000);
    flow_restart(f);
    EXPECT_EQ(levels_count(f->broker), 2);
    flow_stop(f);
}

TEST(delay_progress, a_waiting_message_holds_its_log_file_on_a_full_disk)
{
    struct flow *f =
        DELIVERY_START(1, "mappedFileSizeCommitLog=65536", "cleanResourceInterval=1000");
    delivery_send_many(f, 0, "DELAY=4", 1);
    delivery_send_sized(f, 0, 40000, 4);
    sim_fs_set_used(f->disk, 87);
    delivery_await(f, "T", 5, 31000);
    flow_stop(f);
}

/* --- a store that is slow, or refuses --- */

TEST(delay_progress, an_outage_of_the_store_is_logged_once_and_polled_ten_times_a_second)
{
    static const struct {
        const char *wait, *refused, *resumed;
    } kinds[] = {{"DELAY=2", "delay.refused", "delay.resumed"},
                 {"TIMER_DELAY_SEC=5", "timer.refused", "timer.resumed"}};
    for (int i = 0; i < 2; i++) {
        struct flow *f = DELIVERY_START(1, NULL);
        f->stays_warm = true;
        delivery_send_many(f, 0, kinds[i].wait, 2);
        sim_run_for(f->sim, 4000);
        delivery_log_begin();
        sim_fs_fail(f->disk, SIM_WRITE, 1, true, ERR_DISK_FULL);
        sim_run_for(f->sim, 3000);
        assert_in_range(delivery_turns(f, 2000), 15, 300);
        EXPECT(delivery_log_count(kinds[i].refused) > delivery_log_count(kinds[i].resumed));
        sim_fs_heal(f->disk);
        sim_run_for(f->sim, 3000);
        EXPECT_EQ(delivery_count(f, "T"), 2);
        EXPECT_EQ(delivery_log_count(kinds[i].refused), 1);
        EXPECT_EQ(delivery_log_count(kinds[i].resumed), 1);
        delivery_log_end();
        flow_stop(f);
    }
}

TEST(delay_progress, a_delivery_whose_sync_times_out_is_not_repeated)
{
    static const char *const waits[] = {"DELAY=2", "TIMER_DELAY_SEC=5"};
    for (int i = 0; i < 2; i++) {
        struct flow *f = DELIVERY_START(1, "flushDiskType=SYNC_FLUSH", "syncFlushTimeout=200");
        f->stays_warm = true;
        delivery_send_many(f, 0, waits[i], 1);
        sim_run_for(f->sim, 4000);
        sim_process_delay_work(f->process, 1000);
        sim_run_for(f->sim, 6000);
        sim_process_delay_work(f->process, 0);
        sim_run_for(f->sim, 5000);
        EXPECT_EQ(delivery_count(f, "T"), 1);
        flow_stop(f);
    }
}

TEST(delay_progress, more_due_messages_than_may_wait_for_one_sync_all_come)
{
    enum { COUNT = 1100 };
    struct flow *f =
        DELIVERY_START(1, "messageIndexEnable=false", "mappedFileSizeConsumeQueue=200000");
    struct send_header h = flow_send_fields("T", 0);
    f->stays_warm = true;
    h.properties = flow_properties("DELAY=2");
    for (int i = 0; i < COUNT; i++)
        caller_oneway(f->caller, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, SLICE("x"));
    delivery_configure(f, "flushDiskType=SYNC_FLUSH");
    sim_run_for(f->sim, 4000);
    sim_process_delay_work(f->process, 500);
    sim_process_freeze(f->process, true);
    sim_run_for(f->sim, 2000);
    sim_process_freeze(f->process, false);
    assert_in_range(delivery_turns(f, 400), 0, 100);
    EXPECT_EQ(store_next_offset(f->broker->store, SLICE("T"), 0), 1024);
    sim_process_delay_work(f->process, 0);
    delivery_await(f, "T", COUNT, 1000);
    sim_run_for(f->sim, 1000);
    flow_stop(f);
}

/* --- counts and lists --- */

static void send_back(struct flow *f, int32_t level)
{
    struct send_back_header h = {.group = SLICE("G"), .offset = 0, .delay_level = level};
    EXPECT_EQ(flow_code(f, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &h, NULL, NULL), 0);
}

TEST(delay_progress, the_waiting_retries_of_a_group_are_counted_until_they_come_or_it_is_deleted)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "", 1);
    send_back(f, 2);
    sim_run_for(f->sim, 3000);
    send_back(f, 2);
    send_back(f, 18);
    sim_run_for(f->sim, 1000);
    EXPECT_EQ(retry_counts_of(f->broker, SLICE("G")), 3);
    EXPECT(!retry_counts_are_partial(f->broker));
    sim_run_for(f->sim, 2000);
    EXPECT_EQ(retry_counts_of(f->broker, SLICE("G")), 2);
    flow_restart(f);
    sim_run_for(f->sim, 200);
    EXPECT_EQ(retry_counts_of(f->broker, SLICE("G")), 2);
    struct delete_group_header h = {.group_name = SLICE("G")};
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_SUBSCRIPTIONGROUP, &delete_group_kind, &h, NULL, NULL),
              0);
    EXPECT_EQ(retry_counts_of(f->broker, SLICE("G")), 0);
    flow_stop(f);
}

TEST(delay_progress, the_list_has_only_waiting_messages_and_says_where_each_waits)
{
    struct flow *f = DELIVERY_START(1, NULL);
    struct waiting_list list;
    delivery_send_many(f, 0, "DELAY=2;UNIQ_KEY=delivered", 1);
    delivery_send_many(f, 0, "TIMER_DELAY_SEC=60;UNIQ_KEY=timer", 1);
    sim_run_for(f->sim, 6000);
    delivery_send_many(f, 0, "DELAY=2;UNIQ_KEY=level", 1);
    struct answer *a = caller_call(f->caller, REQUEST_GET_WAITING_MESSAGES, &waiting_messages_kind,
                                   &(struct waiting_messages_header){.max_num = 10}, SLICE(""));
    EXPECT_OK(bean_decode(&waiting_list_bean, a->frame.body, &f->arena, "list", &list));
    EXPECT_EQ(list.messages.count, 2);
    EXPECT_TEXT(list.messages.items[0].unique_key, "level");
    EXPECT(list.messages.items[0].is_on_level && !list.messages.items[1].is_on_level);
    answer_free(a);
    flow_stop(f);
}
