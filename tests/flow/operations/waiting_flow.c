/* `timer show` and `timer cancel` on several brokers. */
#include "flow/operations/inspect_kit.h"

#include "timer/timer.h"

enum { A, B, SETTLE_MS = 3000 };

static void delay(struct team *t, int broker, const char *topic, const char *properties)
{
    inspect_send(
        t, (struct inspect_message){.broker = broker, .topic = topic, .properties = properties});
}

static void expect_waiting(struct team *t, const char *line, const char *ids, const char *more)
{
    sim_run_for(t->world->sim, SETTLE_MS);
    inspect_run(t, line);
    EXPECT_TEXT(slice_text(inspect_values(t, "msgId")), ids);
    team_expect(t, inspect_text(t, "\"more\":%s", more));
}

TEST(waiting, messages_of_all_brokers_are_listed_soonest_first_also_after_a_restart)
{
    struct team *t = inspect_start(2, 1, NULL);
    world_topic(t->world, "U", 1, "");
    delay(t, A, "T", "UNIQ_KEY=d;TIMER_DELAY_SEC=250000");
    delay(t, B, "U", "UNIQ_KEY=c;TIMER_DELAY_SEC=900");
    delay(t, A, "T", "UNIQ_KEY=b;DELAY=14");
    delay(t, B, "T", "UNIQ_KEY=a;TIMER_DELAY_SEC=60");
    expect_waiting(t, "timer show", "a b c d", "false");
    expect_waiting(t, "timer show --limit 2", "a b", "true");
    expect_waiting(t, "timer show --topic U", "c", "false");
    inspect_run(t, inspect_text(t, "timer cancel U %s", inspect_values(t, "offsetId")));
    for (int broker = A; broker <= B; broker++) {
        world_stop_broker(t->world, broker);
        world_start_broker(t->world, broker);
    }
    expect_waiting(t, "timer show", "a b d", "false");
    sim_run_for(t->world->sim, 60000);
    expect_waiting(t, "timer show", "b d", "false");
    team_admin(t, "timer cancel T a", ADMIN_FAILED, "not waiting");
    team_stop(t);
}

TEST(waiting, a_cancelled_message_is_not_delivered_although_its_timer_rolls)
{
    static const char *const settings[] = {"timerRollWindowSlot=20", NULL};
    struct team *t = inspect_start(1, 1, settings);
    delay(t, A, "T", "UNIQ_KEY=early;TIMER_DELAY_SEC=100");
    delay(t, A, "T", "UNIQ_KEY=late;TIMER_DELAY_SEC=101");
    delay(t, A, "T", "UNIQ_KEY=kept;TIMER_DELAY_SEC=102");
    expect_waiting(t, "timer show", "early late kept", "false");
    inspect_run(t, "timer cancel T early");
    expect_waiting(t, "timer show", "late kept", "false");
    sim_run_for(t->world->sim, 45000);
    inspect_run(t, "timer cancel T late");
    expect_waiting(t, "timer show", "kept", "false");
    sim_run_for(t->world->sim, 60000);
    expect_waiting(t, "message browse T", "kept", "false");
    team_admin(t, "message body T early", ADMIN_FINE, "x");
    inspect_run(t, "message story T late");
    EXPECT_TEXT(slice_text(inspect_values(t, "event")), "sent delayed cancelled");
    team_stop(t);
}

TEST(waiting, a_resend_after_a_recall_is_listed_and_can_be_cancelled)
{
    static const char *const settings[] = {"timerRollWindowSlot=20", NULL};
    struct team *t = inspect_start(1, 1, settings);
    struct sim *sim = t->world->sim;
    char timer[64];
    snprintf(timer, sizeof timer, "UNIQ_KEY=a;TIMER_DELIVER_MS=%lld",
             (long long)(sim_tune(sim)->start_wall_ms + sim_now_ms(sim)) + 100000);
    delay(t, A, "T", timer);
    inspect_run(t, "timer cancel T a");
    sim_run_for(sim, 10000);
    delay(t, A, "T", timer);
    sim_run_for(sim, 10000); /* The rolled recall becomes the newest record. */
    expect_waiting(t, "timer show", "a", "false");
    inspect_run(t, "message story T a");
    EXPECT_TEXT(slice_text(inspect_values(t, "event")), "sent delayed cancelled delayed waiting");
    inspect_run(t, "timer cancel T a");
    expect_waiting(t, "timer show", "", "false");
    team_stop(t);
}

TEST(waiting, cancelling_says_which_setting_it_needs)
{
    static const char *const settings[] = {"recallMessageEnable=false", NULL};
    struct team *t = inspect_start(1, 1, settings);
    delay(t, A, "T", "UNIQ_KEY=a;TIMER_DELAY_SEC=60");
    expect_waiting(t, "timer show", "a", "false");
    team_expect(t, "\"cancellable\":false");
    team_admin(t, "timer cancel T a", ADMIN_FAILED, "set recallMessageEnable=true");
    team_stop(t);
}

TEST(waiting, other_topics_and_recalled_messages_hide_no_later_message)
{
    struct team *t = inspect_start(1, 1, NULL);
    world_topic(t->world, "U", 1, "");
    for (int i = 0; i < TIMERS_PEEK_EXAMINED_MAX + 100; i++) {
        delay(t, A, "U", "TIMER_DELAY_SEC=3000");
        if (i < 1100) delay(t, A, "U", "DELAY=18");
    }
    delay(t, A, "T", "UNIQ_KEY=recalled;TIMER_DELAY_SEC=3500");
    delay(t, A, "T", "UNIQ_KEY=timer;TIMER_DELAY_SEC=3600");
    delay(t, A, "T", "UNIQ_KEY=level;DELAY=18");
    inspect_run(t, "timer show --topic U --limit 500");
    EXPECT_EQ(strlen(inspect_values(t, "topic")), 500 * strlen("U ") - 1);
    expect_waiting(t, "timer show --topic T", "recalled timer level", "false");
    inspect_run(t, "timer cancel T recalled");
    expect_waiting(t, "timer show --topic T --limit 1", "timer", "true");
    team_stop(t);
}

static void keep_pages(void *ctx)
{
    (void)ctx;
}

TEST(waiting, the_wheel_and_the_levels_are_each_searched_for_two_seconds)
{
    struct team *t = inspect_start(1, 1, NULL);
    struct world_broker *broker = &t->world->brokers[A];
    struct sim_process *process = broker->process;
    /* Each read from the disk counts here, so only the test evicts. */
    if (broker->evicts.run) broker->evicts.run = keep_pages;
    world_topic(t->world, "U", 1, "");
    for (int i = 0; i < TIMERS_PEEK_EXAMINED_MAX + 100; i++)
        delay(t, A, "U", "TIMER_DELAY_SEC=3000");
    for (int i = 0; i < 100; i++)
        delay(t, A, "U", "DELAY=18");
    delay(t, A, "T", "UNIQ_KEY=timer;TIMER_DELAY_SEC=3600");
    delay(t, A, "T", "UNIQ_KEY=level;DELAY=18");
    sim_run_for(t->world->sim, 15000);
    const char *show = "timer show --topic T --timeout 60000";
    sim_process_delay_work(process, 1900);
    expect_waiting(t, show, "timer level", "false");
    sim_process_delay_work(process, 2000);
    expect_waiting(t, show, "level", "true");
    sim_fs_evict(t->world->brokers[A].disk, "/");
    expect_waiting(t, show, "", "true");
    sim_process_delay_work(process, 0);
    sim_run_for(t->world->sim, SETTLE_MS);
    team_stop(t);
}
