/* Draining the session broker moves its sessions. */
#include "flow/mqtt/mqtt_kit.h"

#include <stdio.h>

static void cut_link(struct managed *m, int from, int to, int64_t ms)
{
    sim_partition_one_way(m->sim, managed_leader(m, from)->ip, managed_leader(m, to)->ip, ms);
}

/* --- a state with something of each kind --- */

enum { OFFLINE, SHARER, SLOW, WRITER };

static struct site *start_with_state(struct managed *m)
{
    struct site *site = site_new(m);
    device_leave(device_new(site, "offline", "t/#"));
    device_leave(device_new(site, "sharer", "$share/g/t/1"));
    struct device *slow = device_new(site, "slow", "t/1"),
                  *writer = device_new(site, "writer", NULL);
    slow->is_mute = writer->is_mute = true;
    device_send(writer, (struct mqtt_publish){SLICE("kept"), SLICE("retained"), 1, .retain = true});
    device_publish(writer, "t/1", "one");
    site_produce(site, A, "near");
    site_produce(site, B, "fed");
    managed_settle(m);
    device_send(writer, (struct mqtt_publish){SLICE("t/1"), SLICE("two"), 2});
    device_expect(slow, "one two ");
    return site;
}

static struct managed *start_cluster(int groups, int size, const char *const *settings)
{
    struct managed *m = managed_new(groups, size, settings);
    kinds_put_topic(m, A, "t", 1, FOR_CLUSTER);
    return m;
}

static struct site *start(int groups, int size)
{
    return start_with_state(start_cluster(groups, size, NULL));
}

static void expect_state_and_free(struct site *site)
{
    struct device *devices = site->devices;
    for (int i = OFFLINE; i <= WRITER; i++) {
        devices[i].is_mute = false;
        device_resume(&devices[i]);
    }
    device_send(&devices[WRITER],
                (struct mqtt_publish){SLICE("t/1"), SLICE("two"), 2, .dup = true});
    device_publish(&devices[WRITER], "t/1", "new");
    device_expect(&devices[OFFLINE], "one near fed two new ");
    device_expect(&devices[SHARER], "one two new ");
    device_expect(&devices[SLOW], "one two new ");
    device_expect(device_new(site, "late", "kept"), "retained ");
    site_free(site);
}

static void switch_off(struct site *site, int group)
{
    site_await_no_blocker(site, group);
    managed_kill(site->cluster, group);
}

TEST(mqtt_move, sessions_move_twice_and_outlast_restarts)
{
    struct site *site = start(3, 1);
    site_drain(site, A);
    site_await_no_blocker(site, A);
    site_drain(site, B);
    switch_off(site, B);
    switch_off(site, A);
    managed_kill(site->cluster, C);
    managed_start(site->cluster, C);
    site_restart_gateway(site);
    expect_state_and_free(site);
}

TEST(mqtt_move, only_messages_that_are_not_for_mqtt_need_a_consumer_group)
{
    struct site *site = start(2, 1);
    kinds_send(site->cluster, B, "t", 0, "plain");
    EXPECT_EQ(site_blocker(site, B, "unread").count, 1);
    flow_evict(managed_flow(site->cluster, A));
    site_drain(site, A);
    site_await_no_blocker(site, A);
    sim_run_for(site->cluster->sim, 3000);
    EXPECT(managed_has_logged(site->cluster, "state=drained"));
    managed_kill(site->cluster, A);
    managed_start(site->cluster, A);
    EXPECT_EQ(site_blocker(site, A, "unread").count, 0);
    switch_off(site, A);
    expect_state_and_free(site);
}

TEST(mqtt_move, sessions_return_to_a_former_session_broker)
{
    struct site *site = start(2, 1);
    site_drain(site, A);
    site_await_no_blocker(site, A);
    site_cancel_drain(site, A);
    managed_settle(site->cluster);
    site_drain(site, B);
    switch_off(site, B);
    expect_state_and_free(site);
}

TEST(mqtt_move, clients_pause_briefly_and_a_will_moves_along)
{
    struct site *site = site_new(start_cluster(2, 1, NULL));
    struct device *back = device_new(site, "back", "wills"), *gone = device_new(site, "gone", NULL);
    gone->will = "gone";
    device_resume(gone);
    site_drain_until(site, CHECKPOINT);
    int64_t frozen_ms = sim_now_ms(site->cluster->sim);
    device_resume(back);
    device_publish(back, "t/1", "again");
    EXPECT(sim_now_ms(site->cluster->sim) - frozen_ms < 2000);
    switch_off(site, A);
    device_expect(back, "gone ");
    site_free(site);
}

TEST(mqtt_move, retained_messages_that_are_owed_keep_their_place)
{
    static const char *const settings[] = {"mqttMaxInFlightMessages=1", NULL};
    struct site *site = site_new(start_cluster(2, 1, settings));
    struct device *writer = device_new(site, "writer", NULL);
    for (char topic[] = "r/1"; topic[2] <= '3'; topic[2]++)
        device_send(writer, (struct mqtt_publish){slice_text(topic), slice_text(topic), 1, true});
    struct device *reader = device_new(site, "reader", "r/#");
    reader->is_mute = true;
    device_send(writer, (struct mqtt_publish){SLICE("r/4"), SLICE("r/4"), 1, true});
    managed_settle(site->cluster);
    /* The first one may have come with the SUBACK, and is then acknowledged. */
    const char *rest = reader->payloads.n > strlen("r/1 ") ? "r/2 r/3 r/4 " : "r/1 r/2 r/3 r/4 ";
    buf_clear(&reader->payloads);
    flow_evict(managed_flow(site->cluster, A));
    site_drain(site, A);
    switch_off(site, A);
    reader->is_mute = false;
    device_resume(reader);
    device_expect(reader, rest);
    site_free(site);
}

TEST(mqtt_move, a_deleted_record_stays_deleted_and_its_retained_message_moves)
{
    struct site *site = site_new(start_cluster(2, 1, NULL));
    struct device *reader = device_new(site, "reader", "#");
    struct device *writer = device_new(site, "writer", NULL);
    device_leave(reader);
    device_send(writer, (struct mqtt_publish){SLICE("t/1"), SLICE("retained"), 1, true});
    device_publish(writer, "elsewhere", "queued");
    kinds_change(site->cluster, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=t", NULL);
    site_drain(site, A);
    switch_off(site, A);
    device_resume(reader);
    device_expect(reader, "queued ");
    device_expect(device_new(site, "late", "t/1"), "retained ");
    site_free(site);
}

/* B is the target. C never learns that the first session broker has stored "1". */
TEST(mqtt_move, producers_reach_clients_once_and_in_order)
{
    for (int group = B; group <= C; group++) {
        struct site *site = site_new(start_cluster(3, 1, NULL));
        struct managed *m = site->cluster;
        struct device *reader = device_new(site, "reader", "t/p");
        struct buf expected = BUF_EMPTY;
        device_leave(reader);
        site_produce(site, group, "0");
        managed_settle(m);
        site_drain_until(site, MESSAGES);
        if (group == C) {
            cut_link(m, A, C, 60000);
            cut_link(m, B, A, 20);
        }
        site_produce(site, group, "1");
        buf_printf(&expected, "0 1 ");
        for (char letter[] = "a"; *letter <= 'z'; ++*letter) {
            site_produce(site, group, letter);
            buf_printf(&expected, "%s ", letter);
        }
        buf_put_u8(&expected, 0);
        switch_off(site, A);
        device_resume(reader);
        device_expect(reader, (const char *)expected.p);
        buf_done(&expected);
        site_free(site);
    }
}

/* --- faults --- */

/* Runs until a request of the move is held up, or its reply is. */
static struct site *start_and_stall(int size, enum point point, bool arrives)
{
    struct site *site = start(2, size);
    site_drain_until(site, point);
    cut_link(site->cluster, arrives ? B : A, arrives ? A : B, 2000);
    sim_run_for(site->cluster->sim, arrives ? 20 : 0);
    return site;
}

TEST(mqtt_move, either_leader_may_fail_at_each_request)
{
    for (enum point point = MESSAGES; point <= HAND_OVER; point++) {
        for (int variant = 0; variant < 4; variant++) {
            struct site *site = start_and_stall(3, point, variant & 1);
            managed_fail_over(site->cluster, variant & 2 ? A : B);
            switch_off(site, A);
            expect_state_and_free(site);
        }
    }
}

TEST(mqtt_move, a_cancel_keeps_the_sessions_until_the_hand_over)
{
    for (enum point point = MESSAGES; point <= HAND_OVER; point++) {
        struct site *site = start_and_stall(1, point, true);
        site_cancel_drain(site, A);
        sim_run_for(site->cluster->sim, 3000);
        EXPECT_EQ(site_blocker(site, A, "mqtt_session_broker").count, point != HAND_OVER);
        EXPECT_EQ(site_blocker(site, B, "mqtt_session_broker").count, point == HAND_OVER);
        expect_state_and_free(site);
    }
}

TEST(mqtt_move, a_source_that_restarts_in_the_hand_over_serves_no_client)
{
    struct site *site = start(2, 1);
    struct managed *m = site->cluster;
    site_drain_until(site, HAND_OVER);
    managed_kill(m, B);
    managed_kill(m, A);
    managed_start(m, A);
    site_cancel_drain(site, A);
    managed_settle(m);
    managed_do(m, A, REQUEST_GET_MQTT_STATE, "", NULL);
    EXPECT(strstr(m->body, "are moving to another broker"));
    managed_start(m, B);
    switch_off(site, A);
    expect_state_and_free(site);
}

TEST(mqtt_move, sessions_go_elsewhere_if_the_target_is_removed_in_the_hand_over)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct site *site = start(3, 1);
        struct managed *m = site->cluster;
        char fields[64];
        site_drain_until(site, HAND_OVER);
        managed_kill(m, B);
        if (restarts) {
            managed_kill(m, A);
            managed_start(m, A);
        }
        snprintf(fields, sizeof fields, "name=broker-b;giveUp=%lld", (long long)DRAIN_GIVE_UP_ALL);
        kinds_change(m, C, REQUEST_REMOVE_BROKER_GROUP, fields, NULL);
        switch_off(site, A);
        expect_state_and_free(site);
    }
}

TEST(mqtt_move, a_move_needs_neither_etcd_nor_the_same_gateway)
{
    struct site *site = start(2, 1);
    site_drain_until(site, MESSAGES);
    fake_etcd_stop(site->cluster->etcd);
    site_restart_gateway(site);
    switch_off(site, A);
    expect_state_and_free(site);
}

TEST(mqtt_move, a_target_that_stays_down_is_replaced_and_publishes_pass_the_fence)
{
    struct site *site = start(3, 1);
    struct managed *m = site->cluster;
    kinds_put_topic(m, A, "other", 1, FOR_CLUSTER);
    site_drain_until(site, CHECKPOINT);
    managed_kill(m, B);
    device_publish(device_new(site, "third", NULL), "other/1", "fenced");
    struct drain_blocker blocker = site_blocker(site, A, "mqtt_session_broker");
    EXPECT(blocker.count && !blocker.is_automatic && strstr(m->body, "failed: broker-b"));
    EXPECT_EQ(flow_pull(managed_flow(m, A), "other", 0, 0, "*").count, 0);
    switch_off(site, A);
    EXPECT_EQ(flow_pull(managed_flow(m, C), "other", 0, 0, "*").count, 1);
    expect_state_and_free(site);
}

TEST(mqtt_move, targets_that_are_down_are_tried_in_turn_for_longer_each_time)
{
    static const struct {
        int64_t after_ms;
        const char *error;
    } checks[] = {
        {8000, "failed: broker-b"}, {16000, "failed: broker-c"}, {16000, "failed: broker-b"}};
    struct site *site = site_new(start_cluster(3, 1, NULL));
    struct managed *m = site->cluster;
    device_new(site, "reader", "t/p");
    site_drain_until(site, CHECKPOINT);
    managed_kill(m, B);
    managed_kill(m, C);
    for (size_t i = 0; i < sizeof checks / sizeof *checks; i++) {
        sim_run_for(m->sim, checks[i].after_ms);
        site_blocker(site, A, "mqtt_session_broker");
        EXPECT(strstr(m->body, checks[i].error));
    }
    site_free(site);
}

TEST(mqtt_move, clients_stay_while_a_publish_waits_in_the_outbox)
{
    struct site *site = site_new(start_cluster(3, 1, NULL));
    struct managed *m = site->cluster;
    flow_make_topic(managed_flow(m, C), "far", 1);
    struct device *writer = device_new(site, "writer", NULL);
    device_send(writer, (struct mqtt_publish){SLICE("far/1"), SLICE("first"), 1, .retain = true});
    site_drain_until(site, MESSAGES);
    cut_link(m, A, B, 800);
    cut_link(m, A, C, 2500);
    device_publish(writer, "far/1", "waiting");
    sim_run_for(m->sim, 1500);
    site_blocker(site, A, "mqtt_session_broker");
    EXPECT(strstr(m->body, "the outbox is behind") && writer->is_accepted);
    switch_off(site, A);
    EXPECT_EQ(flow_pull(managed_flow(m, C), "far", 0, 0, "*").count, 2);
    site_free(site);
}

/* --- blockers --- */

TEST(mqtt_move, a_dry_run_without_etcd_counts_what_would_be_lost)
{
    struct managed *m = kinds_start_alone();
    kinds_put_topic(m, A, "t", 1, "");
    kinds_put_topic(m, B, "t", 1, "");
    struct site *site = site_new(m);
    device_leave(device_new(site, "offline", "t/#"));
    device_send(device_new(site, "writer", NULL),
                (struct mqtt_publish){SLICE("t/1"), SLICE("one"), 1, .retain = true});
    struct drain_blocker queued = site_blocker(site, A, "mqtt_queued");
    EXPECT(queued.count == 1 && queued.is_messages && !queued.is_automatic);
    EXPECT_EQ(site_blocker(site, A, "mqtt_sessions").count, 2);
    EXPECT_EQ(site_blocker(site, A, "mqtt_retained").count, 1);
    site_await_no_blocker(site, B);
    site_free(site);
}

TEST(mqtt_move, another_group_is_blocked_until_the_session_broker_has_its_messages)
{
    struct site *site = site_new(start_cluster(2, 1, NULL));
    struct device *reader = device_new(site, "reader", "t/p");
    device_leave(reader);
    managed_kill(site->cluster, A);
    site_produce(site, B, "owed");
    EXPECT_EQ(site_blocker(site, B, "mqtt_feed").count, 1);
    managed_start(site->cluster, A);
    site_drain(site, B);
    switch_off(site, B);
    device_resume(reader);
    device_expect(reader, "owed ");
    site_free(site);
}

TEST(mqtt_move, invalid_requests_change_nothing)
{
    struct site *site = start(2, 1);
    struct managed *m = site->cluster;
    EXPECT(managed_call(m, B, REQUEST_MQTT_COPY, "", "no record at all"));
    EXPECT(managed_call(m, A, REQUEST_MQTT_COPY, "", NULL) && strstr(m->remark, "already"));
    EXPECT(managed_call(m, B, REQUEST_MQTT_HAND_OVER, "", "{}") && strstr(m->remark, "lacks"));
    EXPECT_EQ(managed_call(m, B, REQUEST_MQTT_HAND_OVER, "",
                           "{\"from\":{\"broker\":\"broker-a\",\"generation\":1},"
                           "\"checkpoint\":{\"id\":1,\"bytes\":9,\"logOffset\":999999999}}"),
              RESPONSE_MESSAGE_ILLEGAL);
    expect_state_and_free(site);
}
