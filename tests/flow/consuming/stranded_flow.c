/* Retries follow a group that changes between popping and pulling. */
#include "broker/progress/progress.h"
#include "codec/stored/properties.h"
#include "flow/consuming/classes_kit.h"

enum { STEP_MS = 10000, STEPS = 12, LEVEL_10_S = 3 };

static const char *const modes[] = {"subscriptionConsistency=warn", "enableRetryTopicV2=true",
                                    NULL};

static struct popped pop(struct flow *f, const char *topic, bool in_order)
{
    struct pop_header h = pop_fields(f);
    h.topic = slice_text(topic);
    h.invisible_time = 5000;
    h.order = in_order;
    header_set(&h, pop, order);
    return pop_with(f, &h);
}

/* Polls until something arrives, for at most two minutes. */
static const char *await_pull(struct class_consumer *c)
{
    for (int i = 0; i < STEPS; i++) {
        EXPECT(!consumer_subscribe(c, c->subscription));
        if (*consumer_poll(c)) break;
        sim_run_for(c->flow->sim, STEP_MS);
    }
    return c->received;
}

static struct popped await_pop(struct flow *f, const char *topic)
{
    struct popped got = pop(f, topic, false);
    for (int i = 0; i < STEPS && !got.count; i++) {
        sim_run_for(f->sim, STEP_MS);
        got = pop(f, topic, false);
    }
    return got;
}

static struct flow *start_with_pop(const char *setting, bool in_order)
{
    struct flow *f = classes_flow_start(setting);
    EXPECT(!pop(f, "A", in_order).count);
    classes_send(f, "A", 0, "x1");
    EXPECT(pop(f, "A", in_order).count == 1);
    return f;
}

TEST(stranded, a_push_consumer_gets_an_unacknowledged_pop_once)
{
    for (size_t i = 0; i < sizeof modes / sizeof *modes; i++) {
        struct flow *f = start_with_pop(modes[i], false);
        struct class_consumer c = consumer_join(f, "c", "A:*");
        EXPECT(!strcmp(await_pull(&c), "x1"));
        EXPECT(c.last.reconsume_times == 1);
        EXPECT(!*await_pull(&c));
        consumer_leave(&c);
        EXPECT(!await_pop(f, "A").count);
        flow_stop(f);
    }
}

TEST(stranded, a_restart_or_kill_at_any_time_loses_no_retry)
{
    for (int run = 0; run < 2 * STEPS; run++) {
        struct flow *f = start_with_pop(modes[0], false);
        struct class_consumer c = consumer_join(f, "c", "A:*");
        bool has_arrived = false;
        for (int i = 0; i <= run / 2; i++) {
            has_arrived |= *consumer_poll(&c) != 0;
            sim_run_for(f->sim, STEP_MS);
        }
        (run % 2 ? flow_crash : flow_restart)(f);
        consumer_reconnect(&c);
        EXPECT(has_arrived || !strcmp(await_pull(&c), "x1"));
        consumer_leave(&c);
        flow_stop(f);
    }
}

TEST(stranded, an_ordered_pop_is_pulled_from_its_own_queue)
{
    struct flow *f = start_with_pop(modes[0], true);
    struct class_consumer c = consumer_join(f, "c", "A:*");
    EXPECT(!strcmp(consumer_poll(&c), "x1"));
    EXPECT(!*await_pull(&c));
    struct group_queue queue = {SLICE("G"), SLICE("A"), 0};
    EXPECT_EQ(progress_first_unfinished(f->broker, &queue, PROGRESS_DEFAULT), 1);
    consumer_leave(&c);
    flow_stop(f);
}

TEST(stranded, a_consumer_that_still_pops_keeps_its_retries)
{
    struct flow *f = start_with_pop(modes[0], false);
    struct class_consumer c = consumer_join(f, "c", "A:*");
    for (int i = 0; i < STEPS; i++) {
        sim_run_for(f->sim, 3 * (int64_t)STEP_MS);
        EXPECT(!consumer_subscribe(&c, "A:*"));
        EXPECT(!*consumer_poll(&c));
        EXPECT(pop(f, "A", false).count == 1);
    }
    consumer_leave(&c);
    flow_stop(f);
}

static void fail_one(struct class_consumer *c, const char *topic)
{
    consumer_poll(c);
    classes_send(c->flow, topic, 0, "x1");
    EXPECT(!strcmp(consumer_poll(c), "x1"));
    consumer_fail_last(c, LEVEL_10_S);
}

TEST(stranded, pops_get_what_a_push_consumer_sent_back)
{
    for (size_t i = 0; i < sizeof modes / sizeof *modes; i++) {
        struct flow *f = classes_flow_start(modes[i]);
        struct class_consumer c = consumer_join(f, "c", "A:*");
        fail_one(&c, "A");
        consumer_leave(&c);
        flow_restart(f);
        struct popped got = await_pop(f, "A");
        EXPECT(got.count == 1 && got.messages[0].m.reconsume_times == 1);
        EXPECT(!pop_ack(f, "G", &got.messages[0]));
        EXPECT(!await_pop(f, "A").count);
        flow_stop(f);
    }
}

TEST(stranded, a_retry_of_a_topic_that_nobody_pops_blocks_none_and_can_move_back)
{
    struct flow *f = classes_flow_start(modes[0]);
    struct class_consumer c = consumer_join(f, "c", "A:* B:*");
    fail_one(&c, "B");
    fail_one(&c, "A");
    consumer_leave(&c);
    struct popped got = await_pop(f, "A");
    EXPECT(got.count == 1 && !pop_ack(f, "G", &got.messages[0]));
    c = consumer_join(f, "c", "A:* B:*");
    EXPECT(!strcmp(await_pull(&c), "x1"));
    EXPECT(slice_eq(properties_get(c.last.properties, SLICE("RETRY_TOPIC")), SLICE("B")));
    consumer_leave(&c);
    flow_stop(f);
}

TEST(stranded, a_retry_that_no_pop_could_get_becomes_a_dead_letter)
{
    struct flow *f = classes_flow_start(modes[0]);
    struct class_consumer c = consumer_join(f, "c", "A:*");
    consumer_leave(&c);
    classes_send(f, "%RETRY%G", 0, "x1");
    classes_watch_log();
    EXPECT(!await_pop(f, "A").count);
    classes_expect_log("its topic is not on this broker");
    flow_stop(f);
}

TEST(stranded, only_the_class_that_popped_gets_the_retry)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer other = consumer_join(f, "other", "A:x");
    struct class_consumer c = consumer_join(f, "c", "A:*");
    struct pop_header h = pop_fields(f);
    h.topic = SLICE("A");
    classes_send(f, "A", 0, "x1");
    EXPECT(!strcmp(consumer_poll(&other), "x1"));
    EXPECT(popped_by(f, c.caller, &h, pop_begin_by(f, c.caller, &h), STEP_MS).count == 1);
    EXPECT(!strcmp(await_pull(&c), "x1"));
    EXPECT(!*await_pull(&other));
    consumer_leave(&c);
    consumer_leave(&other);
    flow_stop(f);
}
