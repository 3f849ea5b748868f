/* How far the timer wheel is: its checkpoint, and what a stop at a bad moment leaves. */
#include "broker/delay/timed_move.h"
#include "codec/stored/properties.h"
#include "codec/stored/timer.h"
#include "flow/replication/failover_kit.h"
#include "flow/sending/delivery_kit.h"

#include <stdio.h>

#define TIMERS "rmq_sys_wheel_timer"
#define FLUSH_RARELY "timerFlushIntervalMs=600000"

enum { TICK_MS = 1000 };

static struct timer_check saved_check(struct flow *f)
{
    struct timer_check check;
    struct slice file = sim_fs_peek(f->disk, "/store/config/timercheck");
    EXPECT(file.n);
    timer_check_decode(file, &check);
    return check;
}

/* Sends messages that are due in the middle of one tick. Returns the end of that tick. */
static int64_t send_for_one_tick(struct flow *f, const char *more, int seconds, int count)
{
    char properties[120];
    int64_t end_ms = (delivery_now_ms(f) / TICK_MS + seconds) * TICK_MS;
    snprintf(properties, sizeof properties, "%sTIMER_DELIVER_MS=%lld", more,
             (long long)end_ms - TICK_MS / 2);
    delivery_send_many(f, 0, properties, count);
    return end_ms;
}

static void restart_with(struct flow *f, const char *key, const char *value)
{
    flow_free_broker(f);
    EXPECT_OK(config_set(&f->config, slice_text(key), slice_text(value)));
    flow_restart(f);
}

static void lose_wheel(struct flow *f)
{
    flow_free_broker(f);
    EXPECT_OK(fs_remove(sim_fs_disk(f->disk), "/store/timerwheel"));
    flow_restart(f);
    sim_run_for(f->sim, 2000);
}

TEST(timer_progress, the_checkpoint_follows_the_clock_and_never_a_waiting_message)
{
    struct flow *f = DELIVERY_START(1, NULL);
    for (int sent = 1; sent <= 2; sent++) {
        sim_run_for(f->sim, 30000);
        delivery_send_many(f, 0, "TIMER_DELAY_SEC=3600", 1);
        sim_run_for(f->sim, 2000);
        EXPECT_EQ(saved_check(f).queue_offset, sent);
        assert_in_range(delivery_now_ms(f) - saved_check(f).read_ms, 0, 4000);
        flow_restart(f);
    }
    flow_stop(f);
}

TEST(timer_progress, a_kill_before_the_first_flush_doubles_nothing_even_with_enqueueing_paused)
{
    struct flow *f = DELIVERY_START(1, FLUSH_RARELY);
    sim_run_for(f->sim, 1000);
    delivery_send_many(f, 0, "TIMER_DELAY_SEC=2", 1);
    delivery_await(f, "T", 1, 4000);
    sim_run_for(f->sim, 1000);
    EXPECT_OK(config_set(&f->config, SLICE("timerStopEnqueue"), SLICE("true")));
    flow_crash(f);
    sim_run_for(f->sim, 3000);
    restart_with(f, "timerStopEnqueue", "false");
    sim_run_for(f->sim, 3000);
    EXPECT_EQ(delivery_count(f, "T"), 1);
    flow_stop(f);
}

TEST(timer_progress, a_stop_in_the_middle_of_a_tick_loses_and_doubles_nothing)
{
    enum { COUNT = 300 };
    struct flow *f = DELIVERY_START(1, "messageIndexEnable=false");
    f->stays_warm = true;
    int64_t end_ms = send_for_one_tick(f, "", 5, COUNT);
    delivery_await(f, "T", 1, 6000);
    assert_in_range(delivery_count(f, "T"), 1, COUNT - 1);
    EXPECT_EQ(timed_finished_ms(f->broker), end_ms - TICK_MS);
    flow_restart(f);
    sim_run_for(f->sim, 2000);
    EXPECT_EQ(delivery_count(f, "T"), COUNT);
    flow_stop(f);
}

TEST(timer_progress, an_overdue_message_that_a_full_disk_refuses_comes_after_a_restart)
{
    static char filler[4001];
    struct flow *f = DELIVERY_START(2, "timerStopEnqueue=true");
    delivery_send_many(f, 0, "TIMER_DELAY_SEC=2", 1);
    sim_run_for(f->sim, 5000);
    sim_fs_set_space(f->disk, 0);
    memset(filler, 'x', sizeof filler - 1);
    while (flow_send(f, "T", 1, "", filler).code == RESPONSE_SUCCESS)
        continue;
    EXPECT_OK(config_set(&f->config, SLICE("timerStopEnqueue"), SLICE("false")));
    sim_run_for(f->sim, 3000);
    EXPECT_EQ(delivery_count(f, "T"), 0);
    sim_fs_set_space(f->disk, -1);
    flow_restart(f);
    sim_run_for(f->sim, 3000);
    EXPECT_EQ(delivery_count(f, "T"), 1);
    flow_stop(f);
}

TEST(timer_progress, a_recall_that_was_not_enqueued_before_a_long_stop_still_cancels_its_message)
{
    struct flow *f = DELIVERY_START(1, "recallMessageEnable=true", "timerStopEnqueue=true");
    struct sent sent = flow_send(f, "T", 0, "UNIQ_KEY=U;TIMER_DELAY_SEC=5", "x");
    struct recall_header h = {.producer_group = SLICE("P"),
                              .topic = SLICE("T"),
                              .recall_handle = slice_text(sent.recall_handle)};
    EXPECT_EQ(flow_code(f, REQUEST_RECALL_MESSAGE, &recall_kind, &h, NULL, NULL), 0);
    struct slice properties = flow_pull(f, TIMERS, 0, 1, "*").messages[0].properties;
    EXPECT_TEXT(properties_get(properties, SLICE("PGROUP")), "P");
    flow_free_broker(f);
    sim_run_for(f->sim, 20000);
    restart_with(f, "timerStopEnqueue", "false");
    sim_run_for(f->sim, 3000);
    EXPECT_EQ(delivery_count(f, "T"), 0);
    flow_stop(f);
}

TEST(timer_progress, a_paused_wheel_looks_at_its_due_messages_once_a_second)
{
    struct flow *f = DELIVERY_START(1, "timerStopDequeue=true");
    delivery_send_many(f, 0, "TIMER_DELAY_SEC=1", 1);
    sim_run_for(f->sim, 20000);
    assert_in_range(delivery_turns(f, 10000), 10, 40);
    flow_stop(f);
}

TEST(timer_progress, a_failed_read_of_a_tick_is_repeated_a_second_later_without_a_rebuild)
{
    struct flow *f = DELIVERY_START(1, NULL);
    f->stays_warm = true;
    int64_t end_ms = send_for_one_tick(f, "", 20, 3);
    sim_run_for(f->sim, end_ms - 10 - delivery_now_ms(f));
    delivery_log_begin();
    sim_fs_fail(f->disk, SIM_READ, 1, false, ERR_IO);
    delivery_await(f, "T", 3, 3000);
    assert_in_range(delivery_now_ms(f) - end_ms, 1000, 1200);
    EXPECT_EQ(delivery_log_count("timer.wheel_lost"), 0);
    delivery_log_end();
    flow_stop(f);
}

TEST(timer_progress, a_lost_wheel_repeats_none_of_many_delivered_messages)
{
    enum { COUNT = 70 }; /* More than one read of the timer topic returns. */
    struct flow *f = DELIVERY_START(1, NULL);
    send_for_one_tick(f, "", 3, COUNT);
    sim_run_for(f->sim, 6000);
    lose_wheel(f);
    EXPECT_EQ(delivery_count(f, "T"), COUNT);
    flow_stop(f);
}

TEST(timer_progress, a_rebuild_does_not_take_the_hourly_copy_of_one_message_for_that_of_another)
{
    struct flow *f = DELIVERY_START(1, NULL);
    send_for_one_tick(f, "UNIQ_KEY=U;", 7200, 1);
    send_for_one_tick(f, "UNIQ_KEY=V;TIMER_ROLL_LABEL=R;", 7200, 2);
    sim_run_for(f->sim, 2000);
    lose_wheel(f);
    EXPECT_EQ(flow_metric(f, "timerCongestNum"), 2);
    flow_stop(f);
}

TEST(timer_progress, the_latency_metric_counts_from_the_born_time_within_its_limits)
{
    static const struct {
        int64_t born_before_due_ms, seconds;
    } cases[] = {{90000, 90}, {-5000, 0}, {INT64_MAX / 2, INT32_MAX}};
    struct flow *f = DELIVERY_START(1, "metricsExporterType=PROM");
    char properties[60];
    int64_t out_ms = (delivery_now_ms(f) / TICK_MS + 60) * TICK_MS, sum = 0;
    snprintf(properties, sizeof properties, "TIMER_DELIVER_MS=%lld", (long long)out_ms + 1);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct send_header h = flow_send_fields("T", 0);
        h.properties = flow_properties(properties);
        h.born_timestamp = out_ms - cases[i].born_before_due_ms;
        EXPECT_EQ(flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &h, SLICE("x")).code, 0);
        sim_run_for(f->sim, 100);
        sum += cases[i].seconds * 1000000;
        EXPECT_EQ(delivery_series(f, METRIC_DELAY_LATENCY, "topic=\"T\""), sum);
    }
    flow_stop(f);
}

TEST(timer_progress, a_drain_skips_the_delivered_timers_and_its_move_outlasts_a_failover)
{
    struct replicas *replicas = replicas_found(DELIVERY_START(1, NULL));
    struct flow *f = replicas->flow;
    delivery_send_many(f, 0, "TIMER_DELAY_SEC=1", 1);
    sim_run_for(f->sim, 5000);
    delivery_send_many(f, 0, "TIMER_DELAY_SEC=20", 1);
    sim_run_for(f->sim, 2000);
    EXPECT(timed_is_idle(f->broker));
    EXPECT_EQ(timed_skip_finished(f->broker, 0), 1);
    EXPECT_EQ(timed_skip_finished(f->broker, 3), 3);
    timed_begin_move(f->broker, 2);
    timed_end_move(f->broker, 2);
    sim_run_for(f->sim, 7000);
    replicas_fail_over(replicas);
    EXPECT_EQ(timed_moved(f->broker), 2);
    sim_run_for(f->sim, 20000);
    EXPECT_EQ(delivery_count(f, "T"), 1);
    replicas_stop(replicas);
}

TEST(timer_progress, a_delivered_message_names_the_tick_in_which_it_was_enqueued)
{
    struct flow *f = DELIVERY_START(1, NULL);
    int64_t enqueued_ms, sent_ms = delivery_now_ms(f);
    delivery_send_many(f, 0, "TIMER_DELAY_SEC=5", 1);
    delivery_await(f, "T", 1, 7000);
    struct slice properties = flow_pull(f, "T", 0, 0, "*").messages[0].properties;
    EXPECT(slice_to_i64(properties_get(properties, SLICE("TIMER_ENQUEUE_MS")), &enqueued_ms));
    EXPECT_EQ(enqueued_ms, sent_ms / TICK_MS * TICK_MS);
    flow_stop(f);
}
