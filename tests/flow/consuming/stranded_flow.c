/* Retries follow a group that changes between popping and pulling. */
#include "base/text.h"
#include "broker/progress/progress.h"
#include "codec/stored/properties.h"
#include "flow/consuming/classes_kit.h"
#include "flow/operations/why_kit.h"
#include "flow/security/signed_caller.h"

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

TEST(stranded, a_class_that_has_begun_to_pop_gets_its_retry_beside_a_class_that_pulls)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer other = consumer_join(f, "other", "B:*");
    struct class_consumer c = consumer_join(f, "c", "A:*");
    fail_one(&c, "A");
    consumer_leave(&c);
    size_t count = 0;
    for (int i = 0; i < STEPS; i++) {
        EXPECT(!consumer_subscribe(&other, "B:*"));
        struct popped got = pop(f, "A", false);
        if (got.count) EXPECT(!pop_ack(f, "G", &got.messages[0]));
        count += got.count;
        sim_run_for(f->sim, STEP_MS);
    }
    EXPECT_EQ(count, 1);
    consumer_leave(&other);
    flow_stop(f);
}

/* --- what the tools say --- */

static struct slice ask(struct flow *f, int32_t code, const char *body)
{
    const char *fields = "topic=A;groupName=G;consumerGroup=G;uniqKey=x1";
    struct answer *reply =
        caller_reply(f->caller, signed_begin(f->caller, NULL, code, fields, body), STEP_MS);
    EXPECT_EQ(reply->frame.code, RESPONSE_SUCCESS);
    struct slice text = arena_copy(&f->arena, reply->frame.body);
    answer_free(reply);
    return text;
}

static size_t consume_all(struct flow *f)
{
    size_t count = 0;
    for (struct popped got = await_pop(f, "A"); got.count; got = await_pop(f, "A")) {
        for (size_t i = 0; i < got.count; i++, count++)
            EXPECT(!pop_ack(f, "G", &got.messages[i]));
    }
    return count;
}

/* The consumer fails two messages of A and one of B, and stops before it commits in %RETRY%G. */
static struct flow *start_with_young_group(void)
{
    struct flow *f = classes_flow_start(modes[0]);
    struct class_consumer c = consumer_join(f, "c", "A:* B:*");
    fail_one(&c, "A");
    fail_one(&c, "B");
    fail_one(&c, "A");
    consumer_leave(&c);
    offsets_remove(f->broker->offsets, SLICE("%RETRY%G"), SLICE("G"));
    sim_run_for(f->sim, 2 * (int64_t)STEP_MS);
    flow_restart(f);
    sim_run_for(f->sim, STEP_MS);
    return f;
}

TEST(stranded, a_group_owes_its_retries_before_its_first_commit)
{
    struct flow *f = start_with_young_group();
    why_expect_text(ask(f, REQUEST_WHY_GROUP, ""), "\"lag\":\"3\"");
    why_expect_text(ask(f, REQUEST_GET_GROUP_SUMMARIES, ""), "\"lag\":3,");
    why_expect_text(ask(f, REQUEST_PREVIEW_GROUP_DELETION, "{}"), "\"messages\":3");
    why_expect_text(ask(f, REQUEST_PREVIEW_GROUP_DELETION, "{\"deletesTopic\":true}"), ":\"G\"");
    EXPECT_EQ(offsets_query(f->broker->offsets, SLICE("%RETRY%G"), SLICE("G"), 0), -1);
    flow_stop(f);
}

TEST(stranded, the_deletion_of_a_topic_counts_its_due_retries)
{
    struct flow *f = start_with_young_group();
    flow_evict(f);
    why_expect_text(ask(f, REQUEST_PREVIEW_TOPIC_CHANGE, "{\"deletesTopic\":true}"),
                    "created again\",\"group\":\"G\",\"messages\":2");
    ask(f, REQUEST_DELETE_TOPIC_IN_BROKER, "");
    flow_make_topic(f, "A", CLASS_QUEUES);
    why_expect_text(ask(f, REQUEST_WHY_MESSAGE, ""), "is a retry from before topic A was deleted");
    flow_stop(f);
}

TEST(stranded, why_does_not_call_a_retry_dropped_that_is_delivered)
{
    struct flow *f = start_with_young_group();
    sim_process_set_clock(f->process, -3600000); /* The retries now seem newer than the deletion. */
    ask(f, REQUEST_DELETE_TOPIC_IN_BROKER, "");
    flow_make_topic(f, "A", CLASS_QUEUES);
    struct slice answer = ask(f, REQUEST_WHY_MESSAGE, "");
    EXPECT(!memmem(answer.p, answer.n, "was deleted", strlen("was deleted")));
    EXPECT_EQ(flow_pull(f, "%RETRY%G", 0, 0, "*").count, 3);
    flow_stop(f);
}

TEST(stranded, expired_retries_are_logged_and_arrive_when_the_limit_is_taken_back)
{
    struct flow *f = start_with_young_group();
    classes_watch_log();
    flow_make_topic_with(f, "%RETRY%G", 1, "+reserve.time=0");
    EXPECT(!await_pop(f, "A").count);
    classes_expect_log("unconsumed_deleted group=\"G\" topic=\"%RETRY%G\" messages=3");
    flow_make_topic_with(f, "%RETRY%G", 1, "+reserve.time=72");
    EXPECT_EQ(consume_all(f), 2);
    flow_stop(f);
}

TEST(stranded, expired_retries_that_a_move_passes_are_named_until_a_reset_delivers_them)
{
    struct flow *f = start_with_young_group();
    flow_make_topic_with(f, "%RETRY%G", 1, "+reserve.bytes=1");
    struct popped got = await_pop(f, "A");
    EXPECT(got.count == 1 && !pop_ack(f, "G", &got.messages[0]));
    why_expect_text(ask(f, REQUEST_WHY_GROUP, ""), "expired_messages_passed");
    flow_make_topic_with(f, "%RETRY%G", 1, "-reserve.bytes");
    sim_run_for(f->sim, 2 * (int64_t)STEP_MS);
    why_expect_text(ask(f, REQUEST_WHY_GROUP, ""), "restored_messages_passed");
    offsets_reset(f->broker->offsets, SLICE("%RETRY%G"), SLICE("G"), 0, 0);
    EXPECT_EQ(consume_all(f), 2);
    EXPECT(!text_contains(ask(f, REQUEST_WHY_GROUP, ""), "messages_passed"));
    flow_stop(f);
}

TEST(stranded, why_advises_to_wait_for_a_move)
{
    struct flow *f = start_with_pop(modes[0], false);
    sim_run_for(f->sim, 2 * (int64_t)STEP_MS);
    flow_restart(f);
    sim_run_for(f->sim, STEP_MS);
    struct class_consumer c = consumer_join(f, "c", "A:*");
    EXPECT(!*consumer_poll(&c));
    offsets_remove(f->broker->offsets, SLICE("%RETRY%G"), SLICE("G")); /* It is not pulled yet. */
    struct slice why = ask(f, REQUEST_WHY_GROUP, "");
    why_expect_text(why, "retries_moving");
    EXPECT(!text_contains(why, "pops_left_behind") && !text_contains(why, "queue_not_requested"));
    consumer_leave(&c);
    flow_stop(f);
}

TEST(stranded, the_removal_of_an_heir_counts_the_classes_without_consumers)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer stable = consumer_join(f, "stable", "A:x");
    struct class_consumer canary = consumer_join(f, "canary", "A:y");
    consumer_leave(&canary);
    classes_send(f, "A", 0, "y1");
    classes_send(f, "A", 1, "y2");
    why_expect_text(ask(f, REQUEST_PREVIEW_GROUP_DELETION, "{\"removesHeir\":true}"),
                    "with the class\",\"group\":\"G\",\"messages\":2");
    consumer_leave(&stable);
    flow_stop(f);
}
