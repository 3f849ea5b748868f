/* Subscription classes of consumers that pull, and what tools see of them. */
#include "flow/consuming/classes_kit.h"

#include "base/metrics/metric_text.h"
#include "broker/classes/classes.h"
#include "codec/body/body_queue.h"
#include "codec/stored/properties.h"
#include "os/scrape.h"

#include <stdio.h>
#include <stdlib.h>

/* Delay levels 1 and 5 are 1 s and 1 min. */
enum { SOON = 1, SOON_MS = 2000, IN_A_MINUTE = 5, MINUTE_MS = 62000 };

#define EXPECT_GETS(consumer, bodies) assert_string_equal(consumer_poll(consumer), bodies)

/* Two classes on topic A that have committed their first offsets. */
struct two_classes {
    struct flow *f;
    struct class_consumer x, y;
};

static struct two_classes start_two(const char *setting, const char *first, const char *second)
{
    struct two_classes s = {.f = classes_flow_start(setting)};
    s.x = consumer_join(s.f, "cx", first);
    s.y = consumer_join(s.f, "cy", second);
    EXPECT_GETS(&s.x, "");
    EXPECT_GETS(&s.y, "");
    return s;
}

static void stop_two(struct two_classes *s)
{
    if (s->x.caller) consumer_leave(&s->x);
    if (s->y.caller) consumer_leave(&s->y);
    flow_stop(s->f);
}

static void send_x_and_y(struct flow *f)
{
    classes_send(f, "A", 0, "x0");
    classes_send(f, "A", 0, "y0");
    classes_send(f, "A", 1, "x1");
    classes_send(f, "A", 1, "y1");
}

static void reconnect_two(struct two_classes *s)
{
    consumer_reconnect(&s->x);
    consumer_reconnect(&s->y);
}

/* --- delivery --- */

TEST(classes, members_of_a_class_share_its_queues_and_each_class_has_all)
{
    struct two_classes s = start_two(NULL, "A:x||z", "A:y");
    struct class_consumer second = consumer_join(s.f, "cz", "A:z||x||z");
    EXPECT_EQ(classes_of(s.f).classes.count, 2);
    send_x_and_y(s.f);
    EXPECT_GETS(&s.y, "y0 y1");
    EXPECT_GETS(&s.x, "x0");
    EXPECT_GETS(&second, "x1");
    consumer_leave(&second);
    stop_two(&s);
}

TEST(classes, overlapping_classes_each_get_the_message_also_with_sql92)
{
    struct two_classes s = start_two(NULL, "A:*", "A:=TAGS~=~'y' B:*");
    send_x_and_y(s.f);
    classes_send(s.f, "B", 1, "b1");
    EXPECT_GETS(&s.x, "x0 y0 x1 y1");
    EXPECT_GETS(&s.y, "y0 y1 b1");
    stop_two(&s);
}

TEST(classes, a_group_with_one_class_is_stored_as_without_classes)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer c = consumer_join(f, "c", "A:x");
    EXPECT_EQ(consumer_subscribe(&c, "A:x B:*"), RESPONSE_SUCCESS);
    classes_send(f, "A", 0, "x0");
    EXPECT_GETS(&c, "x0");
    consumer_fail_last(&c, SOON);
    sim_run_for(f->sim, SOON_MS);
    EXPECT_GETS(&c, "x0");
    EXPECT(!properties_get(c.last.properties, SLICE("__SUBSCRIPTION_CLASS")).p);
    consumer_leave(&c);
    flow_restart(f);
    EXPECT(classes_file_has(f, "consumerOffset.json", "\"A@G\""));
    EXPECT(!classes_file_has(f, "consumerOffset.json", "%%"));
    EXPECT(!classes_file_has(f, "topics.json", "%%"));
    EXPECT(!classes_file_has(f, "subscriptionGroup.json", "%%"));
    flow_stop(f);
}

TEST(classes, a_broker_without_isolate_writes_no_file_of_classes)
{
    struct flow *f = classes_flow_start("subscriptionConsistency=warn");
    struct class_consumer c = consumer_join(f, "c", "A:x");
    consumer_leave(&c);
    flow_restart(f);
    EXPECT(!flow_is_there(f, "/store/config/subscriptionClasses.json"));
    flow_stop(f);
}

TEST(classes, classes_that_consumers_pass_through_while_they_subscribe_disappear)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer a = consumer_join(f, "c1", ""), b = consumer_join(f, "c2", "A:*");
    EXPECT_EQ(consumer_subscribe(&a, "A:*"), RESPONSE_SUCCESS);
    EXPECT_EQ(consumer_subscribe(&a, "A:* B:*"), RESPONSE_SUCCESS);
    EXPECT_EQ(consumer_subscribe(&b, "B:* A:*"), RESPONSE_SUCCESS);
    sim_run_for(f->sim, SOON_MS);
    struct class_list list = classes_of(f);
    EXPECT_EQ(list.classes.count, 1);
    EXPECT_TEXT(list.classes.items[0].stored_as, "G");
    EXPECT_EQ(list.classes.items[0].clients.count, 2);
    EXPECT(!classes_file_has(f, "subscriptionClasses.json", "%%"));
    consumer_leave(&a);
    consumer_leave(&b);
    flow_stop(f);
}

TEST(classes, a_class_whose_consumers_are_away_survives_a_consumer_that_passes_through)
{
    struct two_classes s = start_two(NULL, "A:*", "A:* B:*");
    consumer_leave(&s.x);
    send_x_and_y(s.f);
    struct class_consumer passing = consumer_join(s.f, "cp", "A:*");
    EXPECT_EQ(consumer_subscribe(&passing, "A:* B:*"), RESPONSE_SUCCESS);
    consumer_leave(&passing);
    EXPECT_GETS(&s.y, "x0 y0 x1 y1");
    s.x = consumer_join(s.f, "cx", "A:*");
    EXPECT_GETS(&s.x, "x0 y0 x1 y1");
    stop_two(&s);
}

TEST(classes, a_member_that_moves_to_a_slower_class_is_rewound_to_its_offsets)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    consumer_leave(&s.y);
    send_x_and_y(s.f);
    EXPECT_GETS(&s.x, "x0 x1");
    EXPECT_EQ(consumer_subscribe(&s.x, "A:y"), RESPONSE_SUCCESS);
    EXPECT_GETS(&s.x, "y0 y1");
    stop_two(&s);
}

TEST(classes, a_member_that_widens_and_reconnects_cannot_commit_the_offset_of_its_former_filter)
{
    struct two_classes s = start_two(NULL, "A:x", "A:*");
    EXPECT_GETS(&s.y, "");
    send_x_and_y(s.f);
    EXPECT_GETS(&s.x, "x0 x1");
    int64_t former = s.x.offsets[0][0];
    EXPECT_EQ(consumer_subscribe(&s.x, "A:*"), RESPONSE_SUCCESS);
    consumer_reconnect(&s.x);
    consumer_commit_at(&s.x, "A", 0, former);
    EXPECT_EQ(classes_stored_offset(s.f, 0, "A", 0), 0);
    stop_two(&s);
}

TEST(classes, a_member_that_widens_and_reconnects_cannot_pull_at_the_offset_of_its_former_filter)
{
    struct two_classes s = start_two(NULL, "A:x", "A:*");
    send_x_and_y(s.f);
    EXPECT_GETS(&s.x, "x0 x1");
    int64_t former = s.x.offsets[0][0];
    EXPECT_EQ(consumer_subscribe(&s.x, "A:*"), RESPONSE_SUCCESS);
    consumer_reconnect(&s.x);
    int32_t code = consumer_pull_committing(&s.x, former);
    EXPECT_EQ(classes_stored_offset(s.f, 0, "A", 0), 0);
    EXPECT_EQ(code, RESPONSE_PULL_OFFSET_MOVED);
    /* Where its class has read, it needs no heartbeat. */
    EXPECT_EQ(consumer_pull_committing(&s.x, 0), RESPONSE_SUCCESS);
    EXPECT_EQ(consumer_pull_committing(&s.x, former), RESPONSE_PULL_NOT_FOUND);
    EXPECT_EQ(classes_stored_offset(s.f, 0, "A", 0), former);
    stop_two(&s);
}

TEST(classes, a_member_that_moves_to_a_class_without_offsets_is_rewound_to_the_start)
{
    struct flow *f = classes_flow_start(NULL);
    f->stays_warm = true;
    struct two_classes s = {f, consumer_join(f, "cx", "A:x"), consumer_join(f, "cy", "A:y")};
    consumer_leave(&s.y);
    send_x_and_y(f);
    EXPECT_GETS(&s.x, "x0 x1");
    EXPECT_EQ(consumer_subscribe(&s.x, "A:y"), RESPONSE_SUCCESS);
    EXPECT_GETS(&s.x, "y0 y1");
    stop_two(&s);
}

TEST(classes, a_member_that_changed_its_subscription_while_away_is_rewound_too)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    consumer_leave(&s.y);
    send_x_and_y(s.f);
    EXPECT_GETS(&s.x, "x0 x1");
    flow_restart(s.f);
    consumer_reconnect(&s.x);
    EXPECT_EQ(consumer_subscribe(&s.x, "A:y"), RESPONSE_SUCCESS);
    EXPECT_GETS(&s.x, "y0 y1");
    stop_two(&s);
}

TEST(classes, a_member_with_the_same_subscription_repeats_nothing_after_a_kill)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    send_x_and_y(s.f);
    EXPECT_GETS(&s.x, "x0 x1");
    flow_crash(s.f);
    reconnect_two(&s);
    EXPECT_EQ(consumer_subscribe(&s.x, "A:x"), RESPONSE_SUCCESS);
    EXPECT_GETS(&s.x, "");
    stop_two(&s);
}

TEST(classes, a_waiting_pull_does_not_carry_skipped_messages_into_another_class)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    struct pull_header header = {
        .consumer_group = SLICE("G"),
        .topic = SLICE("A"),
        .max_msg_nums = 32,
        .sys_flag = 2, /* it may wait */
        .suspend_timeout_millis = 15000,
    };
    int32_t opaque =
        caller_request(s.x.caller, REQUEST_PULL_MESSAGE, &pull_kind, &header, SLICE(""));
    s.f->stays_warm = true; /* a pull that finds cold data is answered instead of held */
    sim_run_for(s.f->sim, 100);
    classes_send(s.f, "A", 0, "y0");
    EXPECT_EQ(consumer_subscribe(&s.x, "A:y"), RESPONSE_SUCCESS);
    classes_send(s.f, "A", 0, "y1");
    struct answer *a = caller_reply(s.x.caller, opaque, 20000);
    EXPECT_EQ(a->frame.code, RESPONSE_PULL_RETRY_IMMEDIATELY);
    EXPECT_TEXT(frame_get(&a->frame, SLICE("nextBeginOffset")), "0");
    answer_free(a);
    stop_two(&s);
}

TEST(classes, a_broadcasting_member_has_no_class_and_takes_no_queue_from_one)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    struct class_consumer all = consumer_connect(s.f, "ca");
    all.model = MODEL_BROADCASTING;
    EXPECT_EQ(consumer_subscribe(&all, "A:x"), RESPONSE_SUCCESS);
    send_x_and_y(s.f);
    struct pull_header header = {.consumer_group = SLICE("G"), .topic = SLICE("A")};
    header.max_msg_nums = 32;
    EXPECT_EQ(consumer_request(&all, REQUEST_PULL_MESSAGE, &pull_kind, &header, NULL), 0);
    EXPECT_EQ(classes_of(s.f).classes.items[0].clients.count, 1);
    EXPECT_GETS(&s.x, "x0 x1");
    consumer_leave(&all);
    stop_two(&s);
}

TEST(classes, a_consumer_that_assigns_its_queues_itself_does_not_move_the_offsets_of_subscribers)
{
    struct two_classes s = start_two(NULL, "A:x", "A:x");
    consumer_leave(&s.y);
    struct class_consumer assigned = consumer_connect(s.f, "ca");
    assigned.type = CONSUME_ACTIVELY;
    EXPECT_EQ(consumer_subscribe(&assigned, ""), RESPONSE_SUCCESS);
    send_x_and_y(s.f);
    struct update_offset_header commit = {.consumer_group = SLICE("G"), .topic = SLICE("A")};
    commit.commit_offset = 2;
    consumer_request(&assigned, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &commit, NULL);
    consumer_leave(&s.x);
    s.x = consumer_join(s.f, "cx", "A:x");
    EXPECT_GETS(&s.x, "x0 x1");
    caller_close(s.f->caller);
    s.f->caller = assigned.caller;
    EXPECT_EQ(flow_offset(s.f, "G", "A", 0), 2);
    stop_two(&s);
}

static size_t lock_queue(struct class_consumer *c)
{
    char body[256];
    struct lock_reply reply;
    snprintf(body, sizeof body,
             "{\"clientId\":\"%s\",\"consumerGroup\":\"G\",\"mqSet\":[{\"brokerName\":"
             "\"broker-a\",\"queueId\":0,\"topic\":\"A\"}]}",
             c->id);
    struct answer *a = caller_call(c->caller, REQUEST_LOCK_BATCH_MQ, NULL, NULL, slice_text(body));
    EXPECT_OK(bean_decode(&lock_reply_bean, a->frame.body, &c->flow->arena, "locks", &reply));
    answer_free(a);
    return reply.queues.count;
}

TEST(classes, each_class_has_its_own_queue_locks_and_keeps_them_when_it_takes_the_groups_name)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    struct class_consumer rival = consumer_join(s.f, "cz", "A:y");
    struct class_consumer stranger = consumer_connect(s.f, "cs");
    EXPECT_EQ(lock_queue(&stranger), 0);
    EXPECT_EQ(lock_queue(&s.x), 1);
    EXPECT_EQ(lock_queue(&s.y), 1);
    EXPECT_EQ(lock_queue(&rival), 0);
    consumer_leave(&s.x);
    EXPECT_EQ(classes_drop(s.f, 0), RESPONSE_SUCCESS);
    sim_run_for(s.f->sim, SOON_MS);
    EXPECT_TEXT(classes_of(s.f).classes.items[0].stored_as, "G");
    EXPECT_EQ(lock_queue(&rival), 0);
    EXPECT_EQ(lock_queue(&s.y), 1);
    consumer_leave(&rival);
    consumer_leave(&stranger);
    stop_two(&s);
}

/* --- retries --- */

TEST(classes, a_retry_returns_only_to_the_class_that_failed_it)
{
    struct two_classes s = start_two(NULL, "A:*", "A:x");
    classes_send(s.f, "A", 0, "x0");
    EXPECT_GETS(&s.x, "x0");
    EXPECT_GETS(&s.y, "x0");
    for (int32_t attempt = 1; attempt <= 2; attempt++) {
        consumer_fail_last(&s.y, SOON);
        sim_run_for(s.f->sim, SOON_MS);
        EXPECT_GETS(&s.x, "");
        EXPECT_GETS(&s.y, "x0");
        EXPECT_TEXT(s.y.last.topic, "%RETRY%G");
        EXPECT_EQ(s.y.last.reconsume_times, attempt);
    }
    stop_two(&s);
}

TEST(classes, a_retry_that_the_client_sends_itself_returns_only_to_its_class)
{
    struct two_classes s = start_two(NULL, "A:*", "A:x");
    struct send_header header = flow_send_fields("%RETRY%G", 0);
    header.properties = flow_properties("TAGS=x;RETRY_TOPIC=A;__SUBSCRIPTION_CLASS=*");
    EXPECT_EQ(consumer_request(&s.y, REQUEST_SEND_MESSAGE, &send_kind, &header, "x0"), 0);
    EXPECT_GETS(&s.x, "");
    EXPECT_GETS(&s.y, "x0");
    stop_two(&s);
}

TEST(classes, a_rolling_deployment_loses_neither_backlog_nor_retries)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    classes_send(s.f, "A", 0, "x0");
    EXPECT_GETS(&s.x, "x0");
    consumer_fail_last(&s.x, SOON);
    classes_send(s.f, "A", 0, "x1");
    EXPECT_GETS(&s.x, "x1");
    consumer_fail_last(&s.x, IN_A_MINUTE);
    classes_send(s.f, "A", 1, "x2");
    EXPECT_GETS(&s.y, "");
    struct class_consumer next = consumer_join(s.f, "cn", "A:x||z");
    EXPECT_GETS(&next, "x2");
    consumer_leave(&s.x);
    sim_run_for(s.f->sim, SOON_MS);
    EXPECT_GETS(&next, ""); /* the old class may only be restarting */
    sim_run_for(s.f->sim, CLASS_GONE_MS);
    EXPECT_GETS(&next, "x0");
    EXPECT_EQ(next.last.reconsume_times, 1);
    sim_run_for(s.f->sim, MINUTE_MS);
    EXPECT_GETS(&next, "x1");
    EXPECT_GETS(&s.y, "");
    struct class_list list = classes_of(s.f);
    EXPECT_EQ(list.classes.items[0].successors.count, 1);
    EXPECT(slice_eq(list.classes.items[0].successors.items[0], list.classes.items[2].id));
    consumer_leave(&next);
    stop_two(&s);
}

TEST(classes, a_new_class_gets_the_messages_of_one_that_has_not_committed_yet)
{
    struct flow *f = classes_flow_start(NULL);
    f->stays_warm = true;
    struct two_classes s = {f, consumer_join(f, "cx", "A:x"), consumer_join(f, "cy", "A:y")};
    send_x_and_y(f);
    EXPECT_GETS(&s.y, "y0 y1");
    consumer_leave(&s.x);
    s.x = consumer_join(f, "cn", "A:x||z");
    EXPECT_GETS(&s.x, "x0 x1");
    stop_two(&s);
}

/* The old consumer fetches a message and dies before its first commit. */
TEST(classes, a_new_class_starts_at_the_first_pull_of_one_without_a_commit_also_in_a_cold_queue)
{
    struct flow *f = classes_flow_start(NULL);
    struct two_classes s = {f, consumer_join(f, "cx", "A:x"), consumer_join(f, "cy", "A:y")};
    struct pull_header pull = {.consumer_group = SLICE("G"), .topic = SLICE("A")};
    pull.max_msg_nums = 1;
    classes_send(f, "A", 0, "x0");
    classes_send(f, "A", 0, "y0");
    EXPECT_EQ(consumer_request(&s.x, REQUEST_PULL_MESSAGE, &pull_kind, &pull, NULL), 0);
    EXPECT_GETS(&s.y, "y0");
    consumer_leave(&s.x);
    consumer_leave(&s.y);
    flow_restart(f);
    sim_run_for(f->sim, SOON_MS);
    flow_evict(f);
    s.x = consumer_join(f, "cn", "A:x||z");
    EXPECT_GETS(&s.x, "x0");
    stop_two(&s);
}

/* The old class never reads. Topic C is created after it has lost its consumer. */
TEST(classes, a_class_that_never_read_a_queue_shows_as_lag_and_passes_on_its_cold_backlog)
{
    for (int is_first = 0; is_first < 2; is_first++) {
        struct flow *f = classes_flow_start(NULL);
        struct two_classes s = {.f = f};
        if (is_first) s.x = consumer_join(f, "cx", "A:x C:x");
        s.y = consumer_join(f, "cy", "A:y");
        if (!is_first) s.x = consumer_join(f, "cx", "A:x C:x");
        send_x_and_y(f);
        consumer_leave(&s.x);
        EXPECT_GETS(&s.y, "y0 y1");
        flow_make_topic(f, "C", CLASS_QUEUES);
        sim_run_for(f->sim, SOON_MS);
        classes_send(f, "C", 0, "x2");
        EXPECT_EQ(classes_group_lag(f, "A"), 4);
        EXPECT_EQ(classes_group_lag(f, "C"), 1);
        consumer_leave(&s.y);
        flow_restart(f);
        flow_evict(f);
        s.x = consumer_join(f, "cn", "A:x||z");
        EXPECT_GETS(&s.x, "x0 x1");
        stop_two(&s);
    }
}

TEST(classes, an_older_class_that_restarts_does_not_inherit_the_retries_of_a_younger_one)
{
    struct two_classes s = start_two(NULL, "A:x", "A:x||y");
    classes_send(s.f, "A", 0, "x0");
    EXPECT_GETS(&s.x, "x0");
    EXPECT_GETS(&s.y, "x0");
    consumer_fail_last(&s.y, SOON);
    consumer_leave(&s.x);
    consumer_leave(&s.y);
    s.x = consumer_join(s.f, "cx", "A:x");
    sim_run_for(s.f->sim, CLASS_GONE_MS);
    EXPECT_GETS(&s.x, "");
    stop_two(&s);
}

TEST(classes, a_restart_of_the_old_class_during_a_deployment_does_not_end_its_succession)
{
    struct flow *f = classes_flow_start(NULL);
    struct two_classes s = {.f = f, .x = consumer_join(f, "cx", "A:x")};
    classes_send(f, "A", 0, "x0");
    EXPECT_GETS(&s.x, "x0");
    consumer_fail_last(&s.x, IN_A_MINUTE);
    s.y = consumer_join(f, "cy", "A:x||y");
    consumer_leave(&s.x);
    sim_run_for(f->sim, CLASS_GONE_MS);
    s.x = consumer_join(f, "cx", "A:x");
    consumer_leave(&s.x);
    sim_run_for(f->sim, MINUTE_MS);
    EXPECT_GETS(&s.y, "x0");
    stop_two(&s);
}

TEST(classes, a_retry_that_the_successor_does_not_subscribe_to_waits_for_its_own_class)
{
    struct two_classes s = start_two(NULL, "A:x||y", "A:y");
    classes_send(s.f, "A", 0, "x0");
    EXPECT_GETS(&s.x, "x0");
    consumer_fail_last(&s.x, SOON);
    consumer_leave(&s.x);
    sim_run_for(s.f->sim, CLASS_GONE_MS);
    EXPECT_GETS(&s.y, "");
    s.x = consumer_join(s.f, "cx", "A:x||y");
    EXPECT_GETS(&s.x, "x0");
    stop_two(&s);
}

TEST(classes, a_new_class_replays_an_old_one_only_for_tags_that_no_successor_took_over)
{
    struct two_classes s = start_two(NULL, "A:x||y", "A:y");
    consumer_leave(&s.x);
    sim_run_for(s.f->sim, CLASS_GONE_MS);
    send_x_and_y(s.f);
    EXPECT_GETS(&s.y, "y0 y1");
    struct class_consumer third = consumer_join(s.f, "c3", "A:y||z");
    EXPECT_GETS(&third, "");
    struct class_consumer fourth = consumer_join(s.f, "c4", "A:x");
    EXPECT_GETS(&fourth, "x0 x1");
    consumer_leave(&third);
    consumer_leave(&fourth);
    stop_two(&s);
}

TEST(classes, a_retry_of_a_dropped_class_goes_only_to_classes_that_subscribe_to_it)
{
    struct two_classes s = start_two(NULL, "A:y", "A:x||y");
    classes_send(s.f, "A", 0, "x0");
    EXPECT_GETS(&s.y, "x0");
    consumer_fail_last(&s.y, IN_A_MINUTE);
    classes_send(s.f, "A", 0, "y0");
    EXPECT_GETS(&s.y, "y0");
    consumer_fail_last(&s.y, IN_A_MINUTE);
    EXPECT_GETS(&s.x, "y0");
    consumer_leave(&s.y);
    EXPECT_EQ(classes_drop(s.f, 1), RESPONSE_SUCCESS);
    sim_run_for(s.f->sim, MINUTE_MS);
    EXPECT_GETS(&s.x, "y0");
    stop_two(&s);
}

TEST(classes, a_retry_that_is_due_after_its_class_was_dropped_goes_only_to_the_successor)
{
    struct two_classes s = start_two(NULL, "A:*", "A:x");
    classes_send(s.f, "A", 0, "x0");
    EXPECT_GETS(&s.x, "x0");
    EXPECT_GETS(&s.y, "x0");
    consumer_fail_last(&s.y, IN_A_MINUTE);
    const char *const deployments[] = {"A:x||y", "A:x||z"};
    for (size_t i = 0; i < 2; i++) {
        struct class_consumer next = consumer_join(s.f, i ? "c2" : "c1", deployments[i]);
        consumer_leave(&s.y);
        s.y = next;
        EXPECT_EQ(classes_drop(s.f, 1), RESPONSE_SUCCESS);
        sim_run_for(s.f->sim, SOON_MS);
    }
    flow_restart(s.f);
    reconnect_two(&s);
    EXPECT_EQ(consumer_subscribe(&s.x, "A:*"), RESPONSE_SUCCESS);
    EXPECT_EQ(consumer_subscribe(&s.y, "A:x||z"), RESPONSE_SUCCESS);
    sim_run_for(s.f->sim, MINUTE_MS);
    EXPECT_GETS(&s.x, "");
    EXPECT_GETS(&s.y, "x0");
    stop_two(&s);
}

/* --- restarts --- */

TEST(classes, a_class_whose_heartbeat_was_answered_survives_a_power_cut)
{
    struct flow *f = classes_flow_start("flushDiskType=SYNC_FLUSH");
    struct two_classes s = {.f = f, .x = consumer_join(f, "cx", "A:x")};
    classes_send(f, "A", 0, "y-old");
    EXPECT_GETS(&s.x, "");
    s.y = consumer_join(f, "cy", "A:y");
    flow_cut_power(f);
    reconnect_two(&s);
    send_x_and_y(f);
    EXPECT_EQ(consumer_subscribe(&s.x, "A:x"), RESPONSE_SUCCESS);
    EXPECT_GETS(&s.x, "x0 x1");
    EXPECT_EQ(consumer_subscribe(&s.y, "A:y"), RESPONSE_SUCCESS);
    EXPECT_GETS(&s.y, "y0 y1");
    stop_two(&s);
}

TEST(classes, requests_before_the_first_heartbeat_after_a_restart_harm_no_class)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    send_x_and_y(s.f);
    EXPECT_GETS(&s.y, "y0 y1");
    flow_restart(s.f);
    reconnect_two(&s);
    struct update_offset_header commit = {.consumer_group = SLICE("G"), .topic = SLICE("A")};
    struct pull_header pull = {.consumer_group = SLICE("G"), .topic = SLICE("A"), .sys_flag = 1};
    commit.commit_offset = pull.commit_offset = pull.queue_offset = pull.max_msg_nums = 2;
    consumer_request(&s.y, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &commit, NULL);
    EXPECT_EQ(consumer_request(&s.y, REQUEST_PULL_MESSAGE, &pull_kind, &pull, NULL),
              RESPONSE_SUBSCRIPTION_NOT_EXIST);
    consumer_fail_last(&s.y, SOON);
    sim_run_for(s.f->sim, 30000); /* one heartbeat interval makes no class gone */
    EXPECT(!classes_of(s.f).classes.items[0].gone);
    consumer_leave(&s.x);
    s.x = consumer_join(s.f, "cx", "A:x");
    EXPECT_GETS(&s.x, "x0 x1");
    EXPECT_EQ(consumer_subscribe(&s.y, "A:y"), RESPONSE_SUCCESS);
    EXPECT_GETS(&s.y, "y1");
    stop_two(&s);
}

/* The disk stops at each of its calls in turn, while the class that is behind takes over the name
 * of a dropped class that was ahead. */
TEST(classes, a_kill_at_any_point_of_a_drop_loses_nothing_of_the_remaining_class)
{
    bool finished = false;
    for (uint64_t calls = 1; !finished; calls++) {
        struct two_classes s = start_two(NULL, "A:x", "A:y");
        send_x_and_y(s.f);
        EXPECT_GETS(&s.x, "x0 x1");
        consumer_leave(&s.x);
        sim_run_for(s.f->sim, CLASS_GONE_MS);
        uint64_t before = sim_fs_calls(s.f->disk, SIM_CHANGES);
        sim_fs_fail(s.f->disk, SIM_CHANGES, calls, true, ERR_IO);
        classes_drop(s.f, 0);
        sim_run_for(s.f->sim, SOON_MS);
        finished = sim_fs_calls(s.f->disk, SIM_CHANGES) - before < calls;
        sim_fs_stop(s.f->disk);
        sim_fs_heal(s.f->disk);
        flow_crash(s.f);
        consumer_leave(&s.y);
        s.y = consumer_join(s.f, "cy", "A:y");
        sim_run_for(s.f->sim, SOON_MS);
        EXPECT_GETS(&s.y, "y0 y1");
        stop_two(&s);
    }
}

/* Restarts the broker with this class file and this backup of it; NULL stands for no file. */
static void restart_with_class_file(struct flow *f, const char *text, const char *backup)
{
    struct fs *fs = sim_fs_disk(f->disk);
    const char *const paths[] = {"/store/config/subscriptionClasses.json",
                                 "/store/config/subscriptionClasses.json.bak"};
    const char *const texts[] = {text, backup};
    flow_free_broker(f);
    for (size_t i = 0; i < 2; i++) {
        EXPECT_OK(fs_replace_file(fs, paths[i], slice_text(texts[i] ? texts[i] : "")));
        if (!texts[i]) EXPECT_OK(fs_remove(fs, paths[i]));
    }
    flow_restart(f);
}

/* The first class has consumed x0 and x1, the second nothing, and the class file is lost. */
static struct two_classes lose_class_file(const char *setting)
{
    struct two_classes s = start_two(setting, "A:x", "A:y");
    send_x_and_y(s.f);
    EXPECT_GETS(&s.x, "x0 x1");
    classes_send(s.f, "A", 0, "x2");
    consumer_leave(&s.x);
    consumer_leave(&s.y);
    restart_with_class_file(s.f, NULL, NULL);
    return s;
}

TEST(classes, classes_find_their_offsets_again_after_the_class_file_was_lost)
{
    for (int x_returns_first = 0; x_returns_first < 2; x_returns_first++) {
        struct two_classes s = lose_class_file(NULL);
        if (x_returns_first) s.x = consumer_join(s.f, "cx", "A:x");
        s.y = consumer_join(s.f, "cy", "A:y");
        EXPECT_GETS(&s.y, "y0 y1");
        sim_run_for(s.f->sim, SOON_MS);
        if (!x_returns_first) s.x = consumer_join(s.f, "cx", "A:x");
        EXPECT_GETS(&s.x, "x2");
        stop_two(&s);
    }
}

TEST(classes, offsets_without_a_class_are_deleted_after_the_reserved_time)
{
    struct two_classes s = lose_class_file("subscriptionClassReservedMillis=60000");
    flow_restart(s.f);
    EXPECT(classes_file_has(s.f, "consumerOffset.json", "%%"));
    sim_run_for(s.f->sim, MINUTE_MS + CLASS_GONE_MS);
    EXPECT(!classes_file_has(s.f, "consumerOffset.json", "%%"));
    stop_two(&s);
}

#define STORED_CLASS(n, more)                                                                      \
    "{\"token\":\"000000000000000" n "\",\"storedAs\":\"G%%000000000000000" n "\",\"slot\":" n     \
    ",\"subscriptions\":[{\"topic\":\"A\",\"type\":\"TAG\",\"expression\":\"t" n "\"}]" more "}"
#define GONE_WITH_SUCCESSOR(n) ",\"gone\":true,\"successors\":[\"000000000000000" n "\"]"
#define CLASS_FILE(group, classes)                                                                 \
    "{\"groups\":[{\"group\":\"" group "\",\"wasSplit\":true,\"classes\":[" classes "]}]}"

TEST(classes, a_class_file_with_a_cycle_of_successors_or_a_nul_in_a_name_yields_to_its_backup)
{
    const char *const damaged[] = {
        CLASS_FILE("G", STORED_CLASS("1", GONE_WITH_SUCCESSOR("1"))),
        CLASS_FILE("G", STORED_CLASS("1", GONE_WITH_SUCCESSOR("2")) "," STORED_CLASS(
                            "2", GONE_WITH_SUCCESSOR("1"))),
        CLASS_FILE("G\\u0000H", STORED_CLASS("1", "")),
    };
    const char *backup =
        CLASS_FILE("G", STORED_CLASS("1", "") "," STORED_CLASS("2", "") "," STORED_CLASS("3", ""));
    for (size_t i = 0; i < sizeof damaged / sizeof *damaged; i++) {
        struct flow *f = classes_flow_start(NULL);
        restart_with_class_file(f, damaged[i], backup);
        EXPECT_EQ(classes_of(f).classes.count, 3);
        flow_stop(f);
    }
}

TEST(classes, a_future_time_in_the_class_file_does_not_reach_receipt_handles)
{
    const char *text = CLASS_FILE(
        "G", STORED_CLASS("1", "") "," STORED_CLASS("2", ",\"slotSinceMillis\":9000000000000000"));
    struct flow *f = classes_flow_start(NULL);
    restart_with_class_file(f, text, NULL);
    struct pop_header pop = pop_fields(f);
    pop.topic = SLICE("A");
    pop.exp = SLICE("t2");
    flow_send(f, "A", 0, "TAGS=t2", "m");
    struct popped popped = pop_with(f, &pop);
    EXPECT_EQ(popped.count, 1);
    EXPECT(popped.messages[0].handle.pop_ms < pop.born_time + MINUTE_MS);
    flow_stop(f);
}

/* --- the end of a class, and limits --- */

TEST(classes, a_class_without_consumers_shows_as_lag_until_it_expires)
{
    struct two_classes s = start_two("subscriptionClassReservedMillis=60000", "A:x", "A:y");
    consumer_leave(&s.x);
    send_x_and_y(s.f);
    EXPECT_GETS(&s.y, "y0 y1");
    sim_run_for(s.f->sim, CLASS_GONE_MS);
    struct class_report gone = classes_of(s.f).classes.items[0];
    EXPECT(gone.gone && gone.expires_in_ms > 0 && gone.expires_in_ms <= 40000);
    EXPECT_EQ(gone.lag, 4);
    EXPECT_EQ(classes_group_lag(s.f, "A"), 4);
    sim_run_for(s.f->sim, 45000);
    EXPECT_EQ(classes_of(s.f).classes.count, 1);
    EXPECT_EQ(classes_group_lag(s.f, "A"), 0);
    EXPECT_GETS(&s.y, "");
    consumer_leave(&s.y);
    flow_restart(s.f);
    EXPECT(!classes_file_has(s.f, "consumerOffset.json", "%%"));
    EXPECT_EQ(flow_offset(s.f, "G", "A", 1), 2);
    stop_two(&s);
}

TEST(classes, a_class_that_is_overdue_at_a_start_gets_its_reserved_time_again)
{
    struct two_classes s = start_two("subscriptionClassReservedMillis=60000", "A:x", "A:y");
    consumer_leave(&s.x);
    sim_run_for(s.f->sim, CLASS_GONE_MS);
    consumer_leave(&s.y);
    flow_free_broker(s.f);
    sim_run_for(s.f->sim, 100000);
    flow_restart(s.f);
    sim_run_for(s.f->sim, 55000);
    EXPECT_EQ(classes_of(s.f).classes.count, 2);
    sim_run_for(s.f->sim, 10000);
    EXPECT_EQ(classes_of(s.f).classes.count, 1);
    stop_two(&s);
}

TEST(classes, only_a_class_without_consumers_that_is_not_the_last_can_be_dropped)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    struct drop_class_header unknown = {.consumer_group = SLICE("G"), .class_id = SLICE("nothing")};
    EXPECT_EQ(
        flow_code(s.f, REQUEST_DROP_SUBSCRIPTION_CLASS, &drop_class_kind, &unknown, NULL, NULL),
        RESPONSE_QUERY_NOT_FOUND);
    EXPECT_EQ(classes_drop(s.f, 1), RESPONSE_SYSTEM_ERROR);
    consumer_leave(&s.x);
    consumer_leave(&s.y);
    EXPECT_EQ(classes_drop(s.f, 1), RESPONSE_SUCCESS);
    EXPECT_EQ(classes_drop(s.f, 0), RESPONSE_SYSTEM_ERROR);
    flow_crash(s.f);
    EXPECT_EQ(classes_of(s.f).classes.count, 1);
    stop_two(&s);
}

TEST(classes, a_consumer_past_the_limit_is_refused_and_takes_no_queue)
{
    struct two_classes s = start_two("maxSubscriptionClasses=2", "A:x", "A:y");
    struct class_consumer third = consumer_connect(s.f, "c0");
    EXPECT_EQ(consumer_subscribe(&third, "A:z"), RESPONSE_SYSTEM_ERROR);
    EXPECT(strstr(third.remark, "2 subscription classes (maxSubscriptionClasses)"));
    send_x_and_y(s.f);
    EXPECT_GETS(&s.x, "x0 x1");
    consumer_leave(&s.y);
    EXPECT_EQ(classes_drop(s.f, 1), RESPONSE_SUCCESS);
    EXPECT_EQ(consumer_subscribe(&third, "A:z"), RESPONSE_SUCCESS);
    consumer_leave(&third);
    stop_two(&s);
}

/* --- the mode --- */

TEST(classes, the_warning_names_the_command_that_cures_the_group_and_the_cure_lasts)
{
    classes_watch_log();
    struct two_classes s = start_two("subscriptionConsistency=warn", "A:x", "A:y");
    classes_expect_log("skylark admin group update G --consistency share");
    EXPECT_EQ(classes_set_mode(s.f, "sometimes"), RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(classes_set_mode(s.f, "share"), RESPONSE_SUCCESS);
    send_x_and_y(s.f);
    EXPECT_GETS(&s.x, "x0 x1");
    EXPECT_GETS(&s.y, "y0 y1");
    flow_restart(s.f);
    sim_run_for(s.f->sim, SOON_MS);
    struct class_list list = classes_of(s.f);
    EXPECT(list.set_for_group);
    EXPECT_EQ(list.classes.count, 2);
    stop_two(&s);
}

TEST(classes, a_group_can_reject_on_a_broker_that_isolates)
{
    struct flow *f = classes_flow_start(NULL);
    EXPECT_EQ(classes_set_mode(f, "reject"), RESPONSE_SUCCESS);
    struct two_classes s = {f, consumer_join(f, "cx", "A:x"), consumer_connect(f, "cy")};
    EXPECT_EQ(consumer_subscribe(&s.y, "A:y"), RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(classes_set_mode(f, NULL), RESPONSE_SUCCESS);
    EXPECT_EQ(consumer_subscribe(&s.y, "A:y"), RESPONSE_SUCCESS);
    stop_two(&s);
}

TEST(classes, isolate_is_refused_for_a_lite_topic_group)
{
    struct flow *f = classes_flow_start(NULL);
    const char *lite = "{\"groupName\":\"G\",\"attributes\":{\"+lite.bind.topic\":\"A\"}}";
    const int32_t update = REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP;
    EXPECT_EQ(classes_set_mode(f, "isolate"), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_code(f, update, NULL, NULL, lite, NULL), RESPONSE_INVALID_PARAMETER);
    EXPECT_EQ(classes_set_mode(f, NULL), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_code(f, update, NULL, NULL, lite, NULL), RESPONSE_SUCCESS);
    EXPECT_TEXT(classes_of(f).consistency, "warn");
    EXPECT_EQ(classes_set_mode(f, "isolate"), RESPONSE_INVALID_PARAMETER);
    flow_stop(f);
}

TEST(classes, a_group_that_leaves_isolate_continues_at_its_slowest_class)
{
    struct two_classes s = start_two(NULL, "A:*", "A:y");
    send_x_and_y(s.f);
    EXPECT_GETS(&s.x, "x0 y0 x1 y1");
    consumer_leave(&s.y);
    EXPECT_EQ(classes_set_mode(s.f, "warn"), RESPONSE_SUCCESS);
    EXPECT_EQ(classes_of(s.f).classes.count, 0);
    EXPECT_GETS(&s.x, "x0 y0 x1 y1");
    sim_run_for(s.f->sim, SOON_MS);
    consumer_leave(&s.x);
    flow_restart(s.f);
    EXPECT(!classes_file_has(s.f, "consumerOffset.json", "%%"));
    EXPECT(!classes_file_has(s.f, "subscriptionClasses.json", "\"G\""));
    stop_two(&s);
}

TEST(classes, a_group_leaves_isolate_only_when_no_class_would_lose_a_message)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    EXPECT_EQ(classes_set_mode(s.f, "warn"), RESPONSE_SUCCESS);
    send_x_and_y(s.f);
    consumer_leave(&s.x);
    consumer_leave(&s.y);
    flow_restart(s.f);
    s.x = consumer_join(s.f, "cx", "A:x");
    sim_run_for(s.f->sim, 4 * (int64_t)CLASS_GONE_MS);
    EXPECT_GETS(&s.x, "x0 x1");
    s.y = consumer_join(s.f, "cy", "A:y");
    EXPECT_GETS(&s.y, "y0 y1");
    consumer_leave(&s.y);
    sim_run_for(s.f->sim, CLASS_GONE_MS);
    EXPECT_EQ(classes_of(s.f).classes.count, 0);
    stop_two(&s);
}

/* --- tools see one group --- */

TEST(classes, a_reset_moves_every_class)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    send_x_and_y(s.f);
    EXPECT_GETS(&s.x, "x0 x1");
    EXPECT_GETS(&s.y, "y0 y1");
    classes_reset(s.f, 0);
    EXPECT_GETS(&s.x, "x0 x1");
    EXPECT_GETS(&s.y, "y0 y1");
    stop_two(&s);
}

static void clone_offsets(struct flow *f, const char *from, const char *to)
{
    struct clone_offset_header clone = {.src_group = slice_text(from),
                                        .dest_group = slice_text(to)};
    EXPECT_EQ(flow_code(f, REQUEST_CLONE_GROUP_OFFSET, &clone_offset_kind, &clone, NULL, NULL), 0);
}

TEST(classes, a_clone_copies_from_the_slowest_class_and_to_every_class)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    send_x_and_y(s.f);
    EXPECT_GETS(&s.x, "x0 x1");
    clone_offsets(s.f, "G", "H");
    EXPECT_EQ(flow_offset(s.f, "H", "A", 1), 0);
    EXPECT_GETS(&s.y, "y0 y1");
    clone_offsets(s.f, "H", "G");
    struct class_list list = classes_of(s.f);
    EXPECT_EQ(list.classes.items[0].lag, 4);
    EXPECT_EQ(list.classes.items[1].lag, 4);
    /* mqadmin cloneGroupOffset reads the statistics, and then commits each offset. */
    EXPECT_EQ(classes_group_lag(s.f, "A"), 4);
    struct update_offset_header commit = {.consumer_group = SLICE("G"), .topic = SLICE("A")};
    commit.commit_offset = 2;
    flow_code(s.f, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &commit, NULL, NULL);
    EXPECT_EQ(classes_group_lag(s.f, "A"), 2);
    stop_two(&s);
}

TEST(classes, a_clone_is_complete_although_another_tool_reads_the_statistics_meanwhile)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    struct class_consumer exporter = consumer_connect(s.f, "exporter");
    struct consume_stats_header stats = {.consumer_group = SLICE("G")};
    struct update_offset_header commit = {.consumer_group = SLICE("G"), .topic = SLICE("A")};
    commit.commit_offset = 2;
    send_x_and_y(s.f);
    EXPECT_EQ(classes_group_lag(s.f, "A"), 4);
    consumer_request(&exporter, REQUEST_GET_CONSUME_STATS, &consume_stats_kind, &stats, NULL);
    flow_code(s.f, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &commit, NULL, NULL);
    EXPECT_EQ(classes_group_lag(s.f, "A"), 2);
    consumer_leave(&exporter);
    stop_two(&s);
}

/* Sends `format` with the name in place of NAME. */
static int32_t send_body_with_name(struct flow *f, int32_t code, const char *format,
                                   struct slice name)
{
    char body[512];
    const char *at = strstr(format, "NAME");
    snprintf(body, sizeof body, "%.*s%.*s%s", (int)(at - format), format, SLICE_ARG(name), at + 4);
    return flow_code(f, code, NULL, NULL, body, NULL);
}

TEST(classes, the_storage_name_of_a_class_is_refused_as_a_group_name)
{
    static const struct {
        int32_t code;
        const char *body;
    } requests[] = {
        {REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "{\"groupName\":\"NAME\"}"},
        {REQUEST_LOCK_BATCH_MQ, "{\"consumerGroup\":\"NAME\",\"clientId\":\"c\",\"mqSet\":[]}"},
        {REQUEST_UNLOCK_BATCH_MQ, "{\"consumerGroup\":\"NAME\",\"clientId\":\"c\",\"mqSet\":[]}"},
        {REQUEST_HEART_BEAT, "{\"clientID\":\"c\",\"consumerDataSet\":[{\"groupName\":\"NAME\"}]}"},
    };
    const int32_t refused = RESPONSE_INVALID_PARAMETER;
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    struct slice name = classes_of(s.f).classes.items[1].stored_as;
    struct pop_header pop = pop_fields(s.f);
    struct get_group_config_header get = {.group = name};
    struct delete_group_header deletion = {.group_name = name, .clean_offset = true};
    header_set(&deletion, delete_group, clean_offset);
    pop.topic = SLICE("A");
    pop.consumer_group = name;
    send_x_and_y(s.f);
    EXPECT_EQ(flow_code(s.f, REQUEST_POP_MESSAGE, &pop_kind, &pop, NULL, NULL), refused);
    EXPECT_EQ(flow_code(s.f, REQUEST_GET_SUBSCRIPTIONGROUP_CONFIG, &get_group_config_kind, &get,
                        NULL, NULL),
              refused);
    EXPECT_EQ(
        flow_code(s.f, REQUEST_DELETE_SUBSCRIPTIONGROUP, &delete_group_kind, &deletion, NULL, NULL),
        refused);
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        EXPECT_EQ(send_body_with_name(s.f, requests[i].code, requests[i].body, name), refused);
    }
    char retry_topic[64];
    snprintf(retry_topic, sizeof retry_topic, "%%RETRY%%%.*s", SLICE_ARG(name));
    EXPECT_EQ(flow_send(s.f, retry_topic, 0, "TAGS=y", "m").code, refused);
    EXPECT_GETS(&s.y, "y0 y1");
    stop_two(&s);
}

TEST(classes, lists_of_groups_name_no_class_and_deleting_the_group_leaves_none)
{
    struct two_classes s = start_two(NULL, "A:*", "B:*");
    struct topic_consume_by_who_header who = {.topic = SLICE("B")};
    struct delete_group_header deletion = {.group_name = SLICE("G"), .clean_offset = true};
    consumer_leave(&s.x);
    consumer_leave(&s.y);
    struct answer *a = caller_call(s.f->caller, REQUEST_QUERY_TOPIC_CONSUME_BY_WHO,
                                   &topic_consume_by_who_kind, &who, SLICE(""));
    EXPECT_TEXT(a->frame.body, "{\"groupList\":[\"G\"]}");
    answer_free(a);
    header_set(&deletion, delete_group, clean_offset);
    flow_code(s.f, REQUEST_DELETE_SUBSCRIPTIONGROUP, &delete_group_kind, &deletion, NULL, NULL);
    flow_restart(s.f);
    EXPECT(!classes_file_has(s.f, "consumerOffset.json", "@G"));
    EXPECT(!classes_file_has(s.f, "subscriptionClasses.json", "\"G\""));
    stop_two(&s);
}

struct page {
    struct flow *flow;
    struct scrape scrape;
    bool complete;
};

static void on_scraped(struct scrape *scrape)
{
    LIST_OWNER(scrape, struct page, scrape)->complete = true;
}

static void begin_scrape(void *ctx)
{
    struct page *page = ctx;
    page->scrape.asker = &page->flow->loop->tasks;
    page->scrape.done = on_scraped;
    broker_scrape(page->flow->broker, &page->scrape);
}

static bool is_complete(void *ctx)
{
    return ((struct page *)ctx)->complete;
}

/* Returns the values of a metric's series in group G, each followed by a blank. */
static const char *scrape_values(struct flow *f, const char *name)
{
    static char values[64];
    struct page page = {.flow = f, .scrape = {.page = METRIC_PAGE_EMPTY}};
    struct buf text = BUF_EMPTY;
    struct slice line;
    sim_call(f->loop, begin_scrape, &page);
    EXPECT(sim_run_until(f->sim, is_complete, &page, 10000));
    metric_page_write(&page.scrape.page, &text);
    metric_page_done(&page.scrape.page);
    EXPECT(!memmem(text.p, text.n, "%%", 2));
    values[0] = 0;
    for (struct slice rest = buf_slice(&text); slice_split(&rest, '\n', &line);) {
        if (!slice_starts(line, slice_text(name)) || !memmem(line.p, line.n, "\"G\"", 3)) continue;
        size_t used = strlen(values);
        long value = strtol((const char *)memrchr(line.p, ' ', line.n), NULL, 10);
        snprintf(values + used, sizeof values - used, "%ld ", value);
    }
    buf_done(&text);
    return values;
}

TEST(classes, metrics_show_the_slowest_class_as_the_group_and_each_class_by_its_id)
{
    struct two_classes s = start_two("metricsExporterType=PROM", "A:x", "A:y");
    send_x_and_y(s.f);
    EXPECT_GETS(&s.x, "x0 x1");
    consumer_leave(&s.y);
    assert_string_equal(scrape_values(s.f, "rocketmq_consumer_lag_messages{"), "4 ");
    assert_string_equal(scrape_values(s.f, "skylark_subscription_classes{"), "2 ");
    assert_string_equal(scrape_values(s.f, "skylark_subscription_class_lag_messages{"), "0 4 ");
    assert_string_equal(scrape_values(s.f, "skylark_subscription_class_members{"), "1 0 ");
    stop_two(&s);
}

TEST(classes, metrics_of_popped_retries_name_the_retry_topic_of_the_group)
{
    struct two_classes s = start_two("metricsExporterType=PROM", "A:x", "A:y");
    struct pop_header pop = pop_fields(s.f);
    pop.topic = SLICE("A");
    pop.exp = SLICE("y");
    pop.invisible_time = SOON_MS;
    classes_send(s.f, "A", 0, "y0");
    for (int deliveries = 0; deliveries < 2; deliveries++) {
        pop.born_time = 0;
        EXPECT_EQ(pop_with(s.f, &pop).count, 1);
        sim_run_for(s.f->sim, CLASS_GONE_MS);
    }
    assert_string_equal(scrape_values(s.f, "rocketmq_pop_revive_retry_messages_total{"), "1 1 ");
    stop_two(&s);
}

static int32_t commit_on_vip_channel(struct flow *f, int64_t offset)
{
    struct class_consumer vip = {f, caller_open(f->sim, f->client_loop, flow_host, FLOW_PORT - 2)};
    struct update_offset_header h = {
        .consumer_group = SLICE("G"), .topic = SLICE("A"), .commit_offset = offset};
    int32_t code =
        consumer_request(&vip, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h, NULL);
    consumer_leave(&vip);
    return code;
}

TEST(classes, a_commit_on_the_vip_channel_counts_for_the_only_class_on_its_host)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer far = consumer_join(f, "far", "A:x");
    f->client_loop = sim_loop_new(sim_process_new(f->sim, "10.0.0.77"));
    struct class_consumer near = consumer_join(f, "near", "A:y");
    consumer_poll(&near);
    classes_send(f, "A", 0, "x0");
    classes_send(f, "A", 0, "y1");
    classes_send(f, "A", 0, "y2");
    struct pull_header pull = {
        .consumer_group = SLICE("G"), .topic = SLICE("A"), .max_msg_nums = 32};
    EXPECT_EQ(consumer_request(&near, REQUEST_PULL_MESSAGE, &pull_kind, &pull, NULL),
              RESPONSE_SUCCESS);
    EXPECT_EQ(commit_on_vip_channel(f, 2), RESPONSE_SUCCESS);
    struct class_consumer neighbor = consumer_join(f, "neighbor", "A:x");
    commit_on_vip_channel(f, 3); /* It could be from either class, and is ignored. */
    consumer_leave(&neighbor);
    near.offsets[0][0] = -1; /* It asks the broker again. */
    assert_string_equal(consumer_poll(&far), "x0");
    assert_string_equal(consumer_poll(&near), "y2");
    consumer_leave(&far);
    consumer_leave(&near);
    flow_stop(f);
}

TEST(classes, a_vip_commit_of_a_client_without_its_main_connection_skips_nothing_of_its_neighbor)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer sender = consumer_join(f, "sender", "A:x");
    struct class_consumer neighbor = consumer_join(f, "neighbor", "A:y");
    consumer_poll(&neighbor);
    classes_send(f, "A", 0, "y0");
    classes_send(f, "A", 0, "x1");
    assert_string_equal(consumer_poll(&sender), "x1");
    consumer_leave(&sender);
    EXPECT_EQ(commit_on_vip_channel(f, 2), RESPONSE_SUCCESS);
    neighbor.offsets[0][0] = -1;
    assert_string_equal(consumer_poll(&neighbor), "y0");
    consumer_leave(&neighbor);
    flow_stop(f);
}

/* Leaves y0 and y1 pulled by the neighbor, but not committed. */
static void pull_without_commit(struct class_consumer *neighbor)
{
    struct pull_header pull = {
        .consumer_group = SLICE("G"), .topic = SLICE("A"), .max_msg_nums = 32};
    consumer_poll(neighbor);
    classes_send(neighbor->flow, "A", 0, "y0");
    classes_send(neighbor->flow, "A", 0, "y1");
    EXPECT_EQ(consumer_request(neighbor, REQUEST_PULL_MESSAGE, &pull_kind, &pull, NULL), 0);
    neighbor->offsets[0][0] = -1;
}

TEST(classes, a_vip_commit_skips_nothing_however_long_a_neighbor_is_away)
{
    for (int waits = 0; waits < 2; waits++) {
        struct flow *f = classes_flow_start(NULL);
        struct class_consumer other = consumer_join(f, "other", "A:x");
        struct class_consumer neighbor = consumer_join(f, "neighbor", "A:y");
        struct class_consumer vip = {f,
                                     caller_open(f->sim, f->client_loop, flow_host, FLOW_PORT - 2)};
        consumer_commit_at(&vip, "A", 0, 0);
        sim_run_for(f->sim, 50000);
        pull_without_commit(&neighbor);
        consumer_leave(&other);
        if (waits) sim_run_for(f->sim, 50000);
        consumer_commit_at(&vip, "A", 0, 1);
        commit_on_vip_channel(f, 2); /* A new connection may be that of a client that was frozen. */
        assert_string_equal(consumer_poll(&neighbor), "y0 y1");
        consumer_leave(&vip);
        consumer_leave(&neighbor);
        flow_stop(f);
    }
}

TEST(classes, vip_commits_count_again_when_the_other_class_is_dropped)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer other = consumer_join(f, "other", "A:x");
    struct class_consumer neighbor = consumer_join(f, "neighbor", "A:y");
    pull_without_commit(&neighbor);
    consumer_leave(&other);
    sim_run_for(f->sim, CLASS_GONE_MS);
    EXPECT_EQ(classes_drop(f, 0), RESPONSE_SUCCESS);
    commit_on_vip_channel(f, 1);
    assert_string_equal(consumer_poll(&neighbor), "y1");
    consumer_leave(&neighbor);
    flow_stop(f);
}

TEST(classes, a_vip_client_without_its_main_connection_keeps_its_retry_and_its_offset)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer neighbor = consumer_join(f, "neighbor", "A:x||y");
    struct class_consumer sender = consumer_join(f, "sender", "A:x");
    classes_send(f, "A", 0, "x0");
    assert_string_equal(consumer_poll(&sender), "x0");
    classes_send(f, "A", 0, "x1");
    assert_string_equal(consumer_poll(&neighbor), "x0 x1");
    struct class_consumer vip = {f, caller_open(f->sim, f->client_loop, flow_host, FLOW_PORT - 2),
                                 .last = sender.last};
    consumer_leave(&sender);
    consumer_fail_last(&vip, 1);
    struct query_offset_header h = {.consumer_group = SLICE("G"), .topic = SLICE("A")};
    struct answer *a =
        caller_call(vip.caller, REQUEST_QUERY_CONSUMER_OFFSET, &query_offset_kind, &h, SLICE(""));
    EXPECT_TEXT(frame_get(&a->frame, SLICE("offset")), "1");
    answer_free(a);
    sender = consumer_join(f, "sender", "A:x");
    sim_run_for(f->sim, 2000);
    assert_string_equal(consumer_poll(&sender), "x1 x0");
    consumer_leave(&vip);
    consumer_leave(&sender);
    consumer_leave(&neighbor);
    flow_stop(f);
}

TEST(classes, a_restarted_broker_knows_that_two_classes_share_a_host)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer other = consumer_join(f, "other", "A:x");
    consumer_leave(&other);
    flow_restart(f);
    struct class_consumer neighbor = consumer_join(f, "neighbor", "A:y");
    pull_without_commit(&neighbor);
    commit_on_vip_channel(f, 2);
    assert_string_equal(consumer_poll(&neighbor), "y0 y1");
    consumer_leave(&neighbor);
    flow_stop(f);
}

TEST(classes, a_class_remembers_256_hosts)
{
    for (int hosts = 256; hosts <= 257; hosts++) {
        struct flow *f = classes_flow_start(NULL);
        struct loop *first = f->client_loop;
        for (int i = 0; i < hosts; i++) {
            char ip[32];
            snprintf(ip, sizeof ip, "10.1.%d.%d", i / 100, i % 100 + 1);
            if (i) f->client_loop = sim_loop_new(sim_process_new(f->sim, ip));
            struct class_consumer other = consumer_join(f, "other", "A:x");
            consumer_leave(&other);
        }
        f->client_loop = first;
        struct class_consumer neighbor = consumer_join(f, "neighbor", "A:y");
        pull_without_commit(&neighbor);
        commit_on_vip_channel(f, 1);
        assert_string_equal(consumer_poll(&neighbor), "y0 y1");
        consumer_leave(&neighbor);
        flow_stop(f);
    }
}

TEST(classes, a_new_class_starts_at_the_group_s_offset_in_a_queue_that_is_only_read)
{
    struct flow *f = classes_flow_start(NULL);
    struct create_topic_header fewer = {.topic = SLICE("A"),
                                        .default_topic = SLICE("TBW102"),
                                        .read_queue_nums = 2,
                                        .write_queue_nums = 1,
                                        .perm = 6,
                                        .topic_filter_type = SLICE("SINGLE_TAG")};
    struct class_consumer x = consumer_join(f, "cx", "A:x||y");
    classes_send(f, "A", 1, "y1");
    EXPECT_GETS(&x, "y1");
    classes_send(f, "A", 1, "y2");
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_TOPIC, &create_topic_kind, &fewer, NULL, NULL),
              RESPONSE_SUCCESS);
    struct class_consumer y = consumer_join(f, "cy", "A:y");
    EXPECT_GETS(&y, "y2");
    stop_two(&(struct two_classes){f, x, y});
}

/* --- what is reported of a class --- */

static struct class_report class_at(struct flow *f, size_t index)
{
    struct class_list list = classes_of(f);
    EXPECT(index < list.classes.count);
    return list.classes.items[index];
}

/* The requests of a test take some milliseconds too. */
#define EXPECT_ABOUT_MS(ms, wanted) assert_in_range(ms, (wanted)-500, (wanted) + 500)

TEST(classes, the_report_has_each_queue_of_a_class_with_its_end_and_its_offset)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y B:*");
    send_x_and_y(s.f);
    EXPECT_GETS(&s.y, "y0 y1");
    classes_send(s.f, "A", 1, "y2");
    classes_send(s.f, "B", 0, "b0");
    struct class_report report = class_at(s.f, 1);
    struct buf rows = BUF_EMPTY;
    for (size_t i = 0; i < report.queues.count; i++) {
        const struct class_queue *q = &report.queues.items[i];
        buf_printf(&rows, "%.*s/%d %d of %d; ", SLICE_ARG(q->topic), q->queue_id,
                   (int)q->consumer_offset, (int)q->broker_offset);
    }
    EXPECT_TEXT(buf_slice(&rows),
                "A/0 2 of 2; A/1 2 of 3; B/0 0 of 1; B/1 0 of 0; %RETRY%G/0 0 of 0; ");
    EXPECT_EQ(report.lag, 2);
    buf_done(&rows);
    stop_two(&s);
}

TEST(classes, the_report_counts_from_the_last_consumer_and_the_only_class_never_expires)
{
    struct two_classes s = start_two("subscriptionClassReservedMillis=60000", "A:x", "A:y");
    sim_run_for(s.f->sim, 30000);
    EXPECT_EQ(class_at(s.f, 1).expires_in_ms, -1);
    consumer_leave(&s.y);
    sim_run_for(s.f->sim, 5000);
    struct class_report away = class_at(s.f, 1);
    EXPECT(!away.gone);
    EXPECT_ABOUT_MS(away.empty_ms, 5000);
    EXPECT_ABOUT_MS(away.expires_in_ms, 55000);
    EXPECT_EQ(classes_drop(s.f, 1), RESPONSE_SUCCESS);
    consumer_leave(&s.x);
    sim_run_for(s.f->sim, CLASS_GONE_MS);
    EXPECT(class_at(s.f, 0).gone);
    EXPECT_EQ(class_at(s.f, 0).expires_in_ms, -1);
    stop_two(&s);
}

static void put_topic(void *text, struct slice stored_as, struct slice topic)
{
    buf_printf(text, "%s %.*s; ", slice_eq(stored_as, SLICE("G")) ? "first" : "second",
               SLICE_ARG(topic));
}

TEST(classes, each_class_is_listed_with_its_own_topics_and_the_retry_topic)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y B:*");
    struct buf text = BUF_EMPTY;
    EXPECT_EQ(classes_each_topic(s.f->broker, SLICE("G"), put_topic, &text), 2);
    EXPECT_TEXT(buf_slice(&text), "first A; first %RETRY%G; second A; second B; second %RETRY%G; ");
    buf_done(&text);
    stop_two(&s);
}

TEST(classes, the_slowest_class_of_a_queue_need_not_be_that_of_the_topic)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    send_x_and_y(s.f);
    consumer_pull_at(&s.x, 0, 0);
    consumer_commit_at(&s.x, "A", 0, 2);
    consumer_pull_at(&s.y, 1, 0);
    consumer_commit_at(&s.y, "A", 1, 1);
    struct slice second = class_at(s.f, 1).stored_as;
    EXPECT(slice_eq(classes_slowest(s.f->broker, SLICE("G"), SLICE("A"), 0), second));
    EXPECT_TEXT(classes_slowest(s.f->broker, SLICE("G"), SLICE("A"), 1), "G");
    EXPECT(slice_eq(classes_slowest(s.f->broker, SLICE("G"), SLICE("A"), -1), second));
    stop_two(&s);
}

TEST(classes, only_the_name_of_a_cursor_counts_as_a_handover)
{
    EXPECT(classes_is_handover(SLICE("G#0123456789abcdef")));
    EXPECT(!classes_is_handover(SLICE("G%%0123456789abcdef")));
    EXPECT(!classes_is_handover(SLICE("G")));
}

TEST(classes, the_log_names_a_new_subscription_and_no_loss_when_a_class_is_widened)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    classes_send(s.f, "A", 0, "y0");
    classes_watch_log();
    EXPECT_EQ(consumer_subscribe(&s.y, "A:y||z"), RESPONSE_SUCCESS);
    classes_expect_log("have widened their subscription\" lag=1\n");
    classes_watch_log();
    EXPECT_EQ(consumer_subscribe(&s.y, "A:y B:*"), RESPONSE_SUCCESS);
    classes_expect_log("subscription=\"A: y; B: *\"");
    stop_two(&s);
}

TEST(classes, a_system_group_warns_in_place_of_the_modes_that_have_classes)
{
    static const struct {
        const char *setting;
        enum subscription_consistency mode;
    } rows[] = {
        {"subscriptionConsistency=isolate", CONSISTENCY_WARN},
        {"subscriptionConsistency=share", CONSISTENCY_WARN},
        {"subscriptionConsistency=reject", CONSISTENCY_REJECT},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct flow *f = classes_flow_start(rows[i].setting);
        EXPECT_EQ(classes_mode(f->broker, SLICE("TOOLS_CONSUMER")), rows[i].mode);
        flow_stop(f);
    }
}

/* --- where a class starts --- */

TEST(classes, a_member_without_topics_has_no_class_and_one_that_adds_topics_splits_no_group)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer c = consumer_join(f, "c", "");
    EXPECT_EQ(classes_of(f).classes.count, 0);
    EXPECT_EQ(consumer_subscribe(&c, "A:x"), RESPONSE_SUCCESS);
    EXPECT_EQ(consumer_subscribe(&c, "A:x B:*"), RESPONSE_SUCCESS);
    EXPECT_EQ(classes_id_of(f->broker, class_at(f, 0).stored_as), 0);
    int64_t since_ms = offsets_since(f->broker->offsets, SLICE("B"), SLICE("G"));
    EXPECT_ABOUT_MS(since_ms, tasks_wall_ms(rpc_tasks(f->loop)));
    consumer_leave(&c);
    flow_stop(f);
}

static struct class_consumer join_as(struct flow *f, const char *id, const char *subscription,
                                     enum consume_type type)
{
    struct class_consumer c = consumer_connect(f, id);
    c.type = type;
    EXPECT_EQ(consumer_subscribe(&c, subscription), RESPONSE_SUCCESS);
    return c;
}

TEST(classes, a_new_class_continues_in_the_retry_topic_unless_its_consumers_never_read_that)
{
    static const enum consume_type types[] = {CONSUME_PASSIVELY, CONSUME_POP, CONSUME_ACTIVELY};
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        struct two_classes s = {.f = classes_flow_start(NULL)};
        s.x = consumer_join(s.f, "cx", "A:x");
        classes_send(s.f, "%RETRY%G", 0, "x0");
        EXPECT_GETS(&s.x, "x0");
        s.y = join_as(s.f, "cy", "A:y", types[i]);
        EXPECT_EQ(classes_stored_offset(s.f, 1, "%RETRY%G", 0),
                  types[i] == CONSUME_ACTIVELY ? -1 : 1);
        stop_two(&s);
    }
}

TEST(classes, a_split_gives_a_class_offset_0_only_in_the_queues_that_it_would_start_there)
{
    for (int pops = 0; pops < 2; pops++) {
        struct two_classes s = {.f = classes_flow_start("initPopOffsetByCheckMsgInMem=false")};
        classes_send(s.f, "A", 0, "x0");
        s.x = join_as(s.f, "cx", "A:x", pops ? CONSUME_POP : CONSUME_PASSIVELY);
        s.y = consumer_join(s.f, "cy", "B:*");
        EXPECT_EQ(classes_stored_offset(s.f, 0, "A", 0), pops ? -1 : 0);
        EXPECT_EQ(classes_stored_offset(s.f, 0, "A", 1), 0);
        stop_two(&s);
    }
}

TEST(classes, a_new_class_starts_a_young_queue_at_0_while_another_class_has_not_begun_it)
{
    struct two_classes s = {.f = classes_flow_start("initPopOffsetByCheckMsgInMem=false")};
    s.f->stays_warm = true;
    s.x = consumer_join(s.f, "cx", "A:x");
    send_x_and_y(s.f);
    s.y = join_as(s.f, "cy", "A:y", CONSUME_POP);
    EXPECT_GETS(&s.x, "x0 x1");
    EXPECT_EQ(classes_stored_offset(s.f, 1, "A", 0), -1);
    struct class_consumer third = consumer_join(s.f, "cz", "A:y||z");
    EXPECT_GETS(&third, "y0 y1");
    consumer_leave(&third);
    stop_two(&s);
}

TEST(classes, the_first_pull_of_a_push_consumer_gives_its_class_an_offset_if_the_queue_has_that)
{
    static const struct {
        enum consume_type type;
        int64_t pulled, stored;
    } rows[] = {{CONSUME_PASSIVELY, 0, 0}, {CONSUME_PASSIVELY, 9, -1}, {CONSUME_ACTIVELY, 0, -1}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct flow *f = classes_flow_start(NULL);
        send_x_and_y(f);
        struct class_consumer c = join_as(f, "c", "A:x", rows[i].type);
        consumer_pull_at(&c, 0, rows[i].pulled);
        EXPECT_EQ(classes_stored_offset(f, 0, "A", 0), rows[i].stored);
        consumer_leave(&c);
        flow_stop(f);
    }
}

TEST(classes, a_group_that_leaves_isolate_keeps_the_offsets_of_a_topic_that_only_a_later_class_read)
{
    struct two_classes s = start_two(NULL, "A:x", "A:x B:*");
    classes_send(s.f, "B", 0, "b0");
    EXPECT_GETS(&s.y, "b0");
    consumer_leave(&s.x);
    EXPECT_EQ(classes_set_mode(s.f, "warn"), RESPONSE_SUCCESS);
    EXPECT_EQ(classes_of(s.f).classes.count, 0);
    EXPECT_EQ(flow_offset(s.f, "G", "B", 0), 1);
    stop_two(&s);
}

/* --- members that enter a class --- */

/* The second class has committed offset 1 of queue 0, and has pulled up to 2. The queue ends at 4.
 */
static struct two_classes start_with_uncommitted_pull(void)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    send_x_and_y(s.f);
    EXPECT_EQ(consumer_pull_at(&s.y, 0, 0).next, 2);
    consumer_commit_at(&s.y, "A", 0, 1);
    send_x_and_y(s.f);
    return s;
}

static void expect_rewind(struct class_consumer *c, int64_t from, int64_t to)
{
    struct pulled pulled = consumer_pull_at(c, 0, from);
    EXPECT_EQ(pulled.code, RESPONSE_PULL_OFFSET_MOVED);
    EXPECT_EQ(pulled.next, to);
}

TEST(classes, a_member_that_changes_class_is_rewound_to_the_commit_as_often_as_it_is_ahead)
{
    struct two_classes s = start_with_uncommitted_pull();
    EXPECT_EQ(consumer_subscribe(&s.x, "A:y"), RESPONSE_SUCCESS);
    expect_rewind(&s.x, 2, 1);
    EXPECT_EQ(consumer_pull_committing(&s.x, 2), RESPONSE_PULL_OFFSET_MOVED);
    EXPECT_EQ(consumer_pull_at(&s.x, 0, 1).count, 2);
    stop_two(&s);
}

TEST(classes, a_new_member_may_continue_where_its_class_has_pulled_and_a_pull_consumer_anywhere)
{
    struct two_classes s = start_with_uncommitted_pull();
    struct class_consumer pushed = consumer_join(s.f, "pushed", "A:y");
    expect_rewind(&pushed, 3, 1);
    EXPECT_EQ(consumer_pull_at(&pushed, 0, 2).count, 1);
    send_x_and_y(s.f);
    struct class_consumer seeker = join_as(s.f, "seeker", "A:y", CONSUME_ACTIVELY);
    EXPECT_EQ(consumer_pull_at(&seeker, 0, 5).count, 1);
    consumer_leave(&pushed);
    consumer_leave(&seeker);
    stop_two(&s);
}

TEST(classes, a_member_that_changes_class_keeps_its_lock_and_the_others_rebalance)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    EXPECT_EQ(lock_queue(&s.x), 1);
    consumer_count_notices(&s.y, 100);
    EXPECT_EQ(consumer_subscribe(&s.x, "A:y"), RESPONSE_SUCCESS);
    EXPECT_EQ(consumer_count_notices(&s.y, 100), 1);
    EXPECT_EQ(lock_queue(&s.y), 0);
    stop_two(&s);
}

TEST(classes, a_vip_commit_counts_for_the_class_of_its_host_only_up_to_where_that_has_been)
{
    struct two_classes s = {.f = classes_flow_start(NULL)};
    s.x = consumer_join(s.f, "far", "A:x");
    s.f->client_loop = sim_loop_new(sim_process_new(s.f->sim, "10.0.0.77"));
    s.y = consumer_join(s.f, "near", "A:y");
    struct class_consumer neighbor = consumer_join(s.f, "neighbor", "A:y");
    consumer_pull_at(&s.y, 0, 0);
    consumer_pull_at(&neighbor, 0, 0);
    classes_send_many(s.f, 4, "y");
    consumer_commit_at(&s.y, "A", 0, 2);
    commit_on_vip_channel(s.f, 4);
    EXPECT_EQ(classes_stored_offset(s.f, 1, "A", 0), 2);
    commit_on_vip_channel(s.f, 1);
    EXPECT_EQ(classes_stored_offset(s.f, 1, "A", 0), 1);
    consumer_leave(&neighbor);
    stop_two(&s);
}

/* --- whose retry it is --- */

TEST(classes, a_message_that_a_member_fails_after_it_has_changed_class_returns_to_the_former_one)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    classes_send(s.f, "A", 0, "x0");
    EXPECT_GETS(&s.x, "x0");
    EXPECT_EQ(consumer_subscribe(&s.x, "A:y"), RESPONSE_SUCCESS);
    consumer_fail_last(&s.x, SOON);
    consumer_leave(&s.x);
    s.x = consumer_join(s.f, "other", "A:x");
    sim_run_for(s.f->sim, SOON_MS);
    EXPECT_GETS(&s.y, "");
    EXPECT_GETS(&s.x, "x0");
    stop_two(&s);
}

TEST(classes, a_retry_of_the_class_with_the_groups_name_is_marked_too)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    classes_send(s.f, "A", 0, "x0");
    EXPECT_GETS(&s.x, "x0");
    consumer_fail_last(&s.x, SOON);
    sim_run_for(s.f->sim, SOON_MS);
    EXPECT_GETS(&s.x, "x0");
    EXPECT(slice_eq(properties_get(s.x.last.properties, CLASS_PROPERTY), class_at(s.f, 0).id));
    stop_two(&s);
}

TEST(classes, a_message_that_is_sent_to_the_retry_topic_goes_to_the_class_with_the_groups_name)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    classes_send(s.f, "%RETRY%G", 0, "y0");
    EXPECT_GETS(&s.y, "");
    EXPECT_GETS(&s.x, "y0");
    stop_two(&s);
}

/* --- successors, and the group's name --- */

static void expect_only_successor(struct flow *f, size_t old, size_t next)
{
    struct class_report report = class_at(f, old);
    EXPECT_EQ(report.successors.count, 1);
    EXPECT(slice_eq(report.successors.items[0], class_at(f, next).id));
}

TEST(classes, only_a_later_class_succeeds_a_gone_one_also_after_a_restart)
{
    struct two_classes s = start_two(NULL, "A:*", "A:y");
    consumer_leave(&s.y);
    sim_run_for(s.f->sim, CLASS_GONE_MS);
    EXPECT_EQ(class_at(s.f, 1).successors.count, 0);
    flow_restart(s.f);
    s.y = consumer_join(s.f, "cy", "A:y||z");
    sim_run_for(s.f->sim, SOON_MS);
    expect_only_successor(s.f, 1, 2);
    stop_two(&s);
}

TEST(classes, a_gone_class_keeps_its_other_successors_when_one_is_dropped)
{
    struct two_classes s = start_two(NULL, "A:*", "A:y");
    struct class_consumer third = consumer_join(s.f, "cz", "A:z");
    consumer_leave(&s.x);
    sim_run_for(s.f->sim, CLASS_GONE_MS);
    EXPECT_EQ(class_at(s.f, 0).successors.count, 2);
    consumer_leave(&s.y);
    EXPECT_EQ(classes_drop(s.f, 1), RESPONSE_SUCCESS);
    sim_run_for(s.f->sim, SOON_MS);
    expect_only_successor(s.f, 0, 1);
    consumer_leave(&third);
    stop_two(&s);
}

TEST(classes, a_topic_that_a_successor_reads_in_full_needs_no_second_successor)
{
    struct two_classes s = start_two(NULL, "A:*", "A:* B:*");
    consumer_leave(&s.x);
    sim_run_for(s.f->sim, CLASS_GONE_MS);
    s.x = consumer_join(s.f, "cz", "A:=TAGS='z'");
    sim_run_for(s.f->sim, SOON_MS);
    expect_only_successor(s.f, 0, 1);
    stop_two(&s);
}

TEST(classes, a_gone_class_takes_the_groups_name_only_if_it_is_the_last)
{
    for (int is_last = 0; is_last < 2; is_last++) {
        struct two_classes s = start_two(NULL, "A:x", "A:y");
        consumer_leave(&s.x);
        consumer_leave(&s.y);
        if (!is_last) s.y = consumer_join(s.f, "cz", "A:z");
        sim_run_for(s.f->sim, CLASS_GONE_MS);
        EXPECT_EQ(classes_drop(s.f, 0), RESPONSE_SUCCESS);
        sim_run_for(s.f->sim, SOON_MS);
        EXPECT_TEXT(class_at(s.f, is_last ? 0 : 1).stored_as, "G");
        stop_two(&s);
    }
}

/* --- the class file --- */

TEST(classes, after_the_loss_of_the_class_file_offsets_and_the_groups_name_wait_the_reserved_time)
{
    struct two_classes s = lose_class_file("subscriptionClassReservedMillis=60000");
    sim_run_for(s.f->sim, CLASS_GONE_MS);
    s.y = consumer_join(s.f, "cy", "A:y");
    EXPECT_GETS(&s.y, "y0 y1");
    sim_run_for(s.f->sim, SOON_MS);
    EXPECT(!slice_eq(class_at(s.f, 0).stored_as, SLICE("G")));
    sim_run_for(s.f->sim, MINUTE_MS);
    EXPECT_TEXT(class_at(s.f, 0).stored_as, "G");
    stop_two(&s);
}

TEST(classes, a_restart_keeps_the_age_of_a_class_and_the_time_since_its_last_consumer)
{
    struct two_classes s = start_two(NULL, "A:x", "A:y");
    sim_run_for(s.f->sim, 10000);
    consumer_leave(&s.x);
    sim_run_for(s.f->sim, CLASS_GONE_MS);
    flow_restart(s.f);
    EXPECT_ABOUT_MS(class_at(s.f, 0).age_ms, 10000 + CLASS_GONE_MS);
    EXPECT_ABOUT_MS(class_at(s.f, 0).empty_ms, CLASS_GONE_MS);
    stop_two(&s);
}

TEST(classes, a_heartbeat_waits_until_a_slow_disk_has_its_class)
{
    struct two_classes s = {.f = classes_flow_start(NULL)};
    s.x = consumer_join(s.f, "cx", "A:x");
    sim_process_delay_work(s.f->process, 300);
    s.y = consumer_join(s.f, "cy", "A:second");
    EXPECT(classes_file_has(s.f, "subscriptionClasses.json", "second"));
    sim_process_delay_work(s.f->process, 0);
    sim_run_for(s.f->sim, SOON_MS);
    stop_two(&s);
}

TEST(classes, a_clean_stop_saves_a_class_whose_write_has_failed)
{
    struct two_classes s = {.f = classes_flow_start(NULL)};
    s.x = consumer_join(s.f, "cx", "A:x");
    sim_fs_fail(s.f->disk, SIM_NAME, 1, true, ERR_IO);
    s.y = consumer_connect(s.f, "cy");
    consumer_subscribe(&s.y, "A:y");
    sim_fs_heal(s.f->disk);
    flow_restart(s.f);
    EXPECT_EQ(classes_of(s.f).classes.count, 2);
    stop_two(&s);
}
