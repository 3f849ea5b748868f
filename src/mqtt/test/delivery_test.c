#include "base/memory_budget.h"
#include "mqtt/test/steps_kit.h"

#include <stdio.h>

TEST(mqtt_delivery, overlapping_subscriptions_get_one_copy_with_all_identifiers)
{
    struct rig *rig = rig_new();
    struct peer *a = join(rig, 0, "a", DURABLE);
    peer_subscribe(a, (struct mqtt_subscribe_entry){SLICE("t/#"), .qos = 0}, 5);
    peer_subscribe(a, (struct mqtt_subscribe_entry){SLICE("t/1"), .qos = 1}, 5);
    peer_subscribe(a, (struct mqtt_subscribe_entry){SLICE("t/+"), 2, .no_local = true}, 9);
    peer_publish(a, "t/1", "x", 2, 1, false);
    EXPECT_GOT(a, "SUBACK; SUBACK 01; SUBACK 02; PUBREC; t/1=x q1 id=5 id=5");
    checkpoint_and_delete(rig);
    rig->deleted_below = 0;
    restart(rig);
    peer_connect(a, "a", DURABLE);
    EXPECT_GOT(a, "CONNACK present; t/1=x q1 dup id=5 id=5");
    rig_free(rig);
}

TEST(mqtt_delivery, a_smaller_window_delays_resent_publishes_but_no_pubrel)
{
    struct rig *rig = rig_new();
    struct peer *a = listen_to(join(rig, 0, "a", DURABLE), "t", 2);
    produce(rig, "t", "1", 1);
    produce(rig, "t", "2", 1);
    produce(rig, "t", "3", 2);
    produce(rig, "t", "4", 0);
    EXPECT_GOT(a, "t=1 q1; t=2 q1; t=3 q2; t=4 q0");
    peer_ack(a, MQTT_PUBREC, a->last_id);
    EXPECT_GOT(a, "PUBREL");
    peer_connect(a, "a", (struct hello){.expiry_s = 9, .receive_max = 1});
    EXPECT_GOT(a, "CONNACK present; t=1 q1 dup; PUBREL");
    peer_ack(a, MQTT_PUBACK, a->last_id);
    EXPECT_GOT(a, "t=2 q1 dup");
    rig_free(rig);
}

TEST(mqtt_delivery, packet_ids_wrap_around_one_that_is_never_acknowledged)
{
    struct rig *rig = rig_new();
    struct peer *a = listen_to(join(rig, 0, "a", TRANSIENT), "t", 1);
    produce(rig, "t", "stuck", 1);
    rig_settle(rig);
    uint16_t stuck = a->last_id;
    for (int i = 0; i < 66000; i++) {
        produce(rig, "t", "", 1);
        peer_got(a);
        EXPECT(a->last_id != stuck);
        peer_ack(a, MQTT_PUBACK, a->last_id);
    }
    EXPECT_EQ(a->publishes, 66001);
    EXPECT_EQ(rig->reads, 0);
    rig_free(rig);
}

TEST(mqtt_delivery, drops_what_is_expired_too_large_forbidden_or_deleted)
{
    struct rig *rig = rig_new();
    struct hello hello = {.expiry_s = 1000, .max_packet_bytes = 30};
    struct peer *a = listen_to(join(rig, 0, "a", hello), "#", 1);
    peer_lose(a);
    produce(rig, "t", "deleted", 1);
    checkpoint_and_delete(rig);
    for (int i = 1; i <= 2; i++)
        rig_produce(rig, &(struct mqtt_message){SLICE("t"), SLICE("x"), .qos = 1,
                                                .expires_ms = rig->tasks.wall_ms + i * 10000});
    produce(rig, "t", "more bytes than the client takes", 1);
    produce(rig, "secret", "x", 1);
    rig_advance(rig, 13000);
    peer_connect(a, "a", hello);
    EXPECT_GOT(a, "CONNACK present; t=x q1 expiry=7");
    for (int why = MQTT_DROP_EXPIRED; why < MQTT_DROP_COUNT; why++)
        EXPECT_EQ(rig_totals(rig).dropped[why], 1);
    rig_free(rig);
}

TEST(mqtt_delivery, a_qos_2_message_that_cannot_be_resent_is_released)
{
    struct rig *rig = rig_new();
    struct peer *a = listen_to(join(rig, 0, "a", DURABLE), "t", 2);
    produce(rig, "t", "x", 2);
    EXPECT_GOT(a, "t=x q2");
    checkpoint_and_delete(rig);
    restart(rig);
    peer_connect(a, "a", DURABLE);
    EXPECT_GOT(a, "CONNACK present; PUBREL");
    EXPECT_EQ(a->release_id, a->last_id);
    rig_free(rig);
}

TEST(mqtt_delivery, waits_for_the_reader_and_for_the_disk)
{
    struct rig *rig = rig_new();
    struct peer *a = listen_to(join(rig, 0, "a", TRANSIENT), "t", 0);
    static char large[1 << 20];
    memset(large, 'x', sizeof large - 1);
    a->is_blocked = rig->defers_reads = true;
    produce(rig, "t", "small", 0);
    produce(rig, "t", large, 0);
    EXPECT_GOT(a, "");
    peer_unblock(a);
    EXPECT_GOT(a, "t=small q0");
    rig->defers_reads = false;
    mqtt_engine_resume(rig->engine);
    EXPECT_EQ(peer_got(a).n, strlen("t= q0") + strlen(large));
    rig_free(rig);
}

TEST(mqtt_delivery, a_flood_is_not_consumed_while_much_is_unconfirmed)
{
    struct rig *rig = rig_new();
    rig->config.mqtt.max_queued = 10000;
    struct peer *a = listen_to(join(rig, 0, "a", TRANSIENT), "t", 0);
    struct peer *b = join(rig, 1, "b", TRANSIENT);
    for (int i = 0; i < 30000; i++)
        peer_publish(b, "t", "", 0, 0, false);
    EXPECT_EQ(rig_log_count(rig), 5000);
    EXPECT(b->unconsumed > 0);
    rig_settle(rig);
    EXPECT_EQ(a->publishes, 30000);
    EXPECT_EQ(b->unconsumed, 0);
    rig_free(rig);
}

TEST(mqtt_delivery, offline_subscribers_also_bound_the_work_of_a_turn)
{
    struct rig *rig = rig_new();
    for (int i = 0; i < 64; i++) {
        char client_id[16];
        snprintf(client_id, sizeof client_id, "device%d", i);
        listen_to(join(rig, 0, client_id, DURABLE), "t", 0);
    }
    peer_lose(&rig->peers[0]);
    struct peer *b = join(rig, 1, "b", TRANSIENT);
    for (int i = 0; i < 2000; i++)
        peer_publish(b, "t", "", 0, 0, false);
    EXPECT(rig_totals(rig).received[0] <= 16384 / 64);
    rig->holds_confirmations = true;
    rig_settle(rig);
    EXPECT_EQ(rig_totals(rig).received[0], 65536 / 64);
    rig->holds_confirmations = false;
    rig_settle(rig);
    EXPECT_EQ(rig_totals(rig).received[0], 2000);
    rig_free(rig);
}

TEST(mqtt_delivery, less_is_accepted_while_deliveries_are_behind)
{
    struct rig *rig = rig_new();
    rig->config.mqtt.max_queued = 20000;
    for (int i = 0; i < 5; i++)
        listen_to(join(rig, i, &"abcde"[i], TRANSIENT), "t", 0);
    struct peer *publisher = join(rig, 5, "p", TRANSIENT);
    rig->holds_confirmations = true;
    for (int i = 0; i < 5000; i++)
        produce(rig, "t", "", 0);
    mqtt_engine_resume(rig->engine);
    rig_settle(rig);
    rig_confirm(rig, rig_log_count(rig));
    for (int i = 0; i < 3000; i++)
        peer_publish(publisher, "t", "", 0, 0, false);
    EXPECT_EQ(rig_log_count(rig), 5000 + 8192 / 5 + 1);
    rig->holds_confirmations = false;
    rig_settle(rig);
    EXPECT_EQ(rig->peers[4].publishes, 8000);
    rig_free(rig);
}

TEST(mqtt_delivery, p2p_reaches_the_named_client_once_and_only_if_enabled)
{
    struct rig *rig = rig_new();
    struct peer *a = join(rig, 0, "a", TRANSIENT);
    produce(rig, "t/p2p/a", "off", 1);
    rig->config.mqtt.p2p = true;
    produce(rig, "t/p2p/b", "other", 1);
    produce(rig, "t/p2p/a/", "x", 1);
    EXPECT_GOT(a, "t/p2p/a/=x q1");
    produce(listen_to(a, "t/#", 0)->rig, "t/p2p/a", "y", 1);
    EXPECT_GOT(a, "t/p2p/a=y q1");
    rig_free(rig);
}

TEST(mqtt_publish, a_refusal_is_a_reason_code_or_in_3_1_1_a_close)
{
    struct rig *rig = rig_new();
    struct peer *a = join(rig, 0, "a", TRANSIENT);
    peer_publish(a, "closed", "x", 2, 1, false);
    peer_publish(a, "$SYS/x", "x", 1, 2, false);
    peer_publish(a, "$own", "x", 2, 1, false);
    EXPECT_GOT(a, "PUBREC 87; PUBACK 87; PUBREC");
    struct peer *b = join(rig, 1, "b", (struct hello){.v311 = true, .clean = true});
    peer_publish(b, "closed", "x", 0, 0, false);
    peer_publish(b, "t", "x", 1, 1, false);
    peer_publish(b, "closed", "x", 1, 2, false);
    peer_publish(b, "t", "x", 1, 3, false);
    EXPECT_GOT(b, "PUBACK; closed");
    EXPECT_EQ(rig_totals(rig).refused_publishes, 4);
    EXPECT_EQ(rig_log_count(rig), 2);
    rig_free(rig);
}

TEST(mqtt_publish, the_receive_maximum_binds_only_5_0_clients)
{
    struct rig *rig = rig_new();
    rig->config.mqtt.max_in_flight = 2;
    struct peer *a = join(rig, 0, "a", TRANSIENT);
    struct peer *b = join(rig, 1, "b", (struct hello){.v311 = true, .clean = true});
    for (uint16_t id = 1; id <= 3; id++) {
        peer_publish(a, "t", "x", 2, id, false);
        peer_publish(b, "t", "x", 2, id, false);
    }
    EXPECT_GOT(a, "PUBREC; PUBREC; DISCONNECT 93; closed");
    EXPECT_GOT(b, "PUBREC; PUBREC; PUBREC");
    rig_free(rig);
}

TEST(mqtt_limits, above_the_total_each_queue_keeps_a_reserve)
{
    struct rig *rig = rig_new();
    rig->config.mqtt.max_queued_total = 150;
    peer_lose(listen_to(join(rig, 0, "a", DURABLE), "a", 1));
    peer_lose(listen_to(join(rig, 0, "b", DURABLE), "b", 1));
    for (int i = 0; i < 400; i++)
        produce(rig, i < 200 ? "a" : "b", "x", 1);
    EXPECT_EQ(rig_totals(rig).queued, 250);
    EXPECT_EQ(rig_totals(rig).limited[MQTT_LIMIT_QUEUED], 150);
    mqtt_engine_kick(rig->engine, SLICE("a"), true);
    rig_advance(rig, 1000);
    produce(rig, "b", "x", 1);
    restart(rig);
    EXPECT_EQ(rig_totals(rig).queued, 101);
    rig_free(rig);
}

TEST(mqtt_limits, the_memory_budget_does_not_lower_the_total)
{
    struct rig *rig = rig_new();
    rig->config.mqtt.max_queued_total = 300;
    peer_lose(listen_to(join(rig, 0, "a", DURABLE), "a", 1));
    memory_budget_set(1000);
    for (int i = 0; i < 400; i++)
        produce(rig, "a", "x", 1);
    int64_t queued = rig_totals(rig).queued;
    memory_budget_set(0);
    EXPECT_EQ(queued, 300);
    rig_free(rig);
}

TEST(mqtt_retained, beyond_the_limit_qos_1_is_refused_and_qos_0_is_only_delivered)
{
    struct rig *rig = rig_new();
    rig->config.mqtt.max_retained = 1;
    struct peer *a = listen_to(join(rig, 0, "a", TRANSIENT), "#", 0);
    peer_publish(a, "t/1", "x", 0, 0, true);
    peer_publish(a, "t/2", "x", 1, 1, true);
    peer_publish(a, "t/3", "x", 0, 0, true);
    peer_publish(a, "t/1", "y", 0, 0, true);
    EXPECT_GOT(a, "PUBACK 97; t/1=x q0; t/3=x q0; t/1=y q0");
    restart(rig);
    subscribe(join(rig, 0, "a", TRANSIENT), "#", 0);
    EXPECT_GOT(a, "SUBACK; t/1=y q0 retain");
    rig_free(rig);
}

TEST(mqtt_retained, without_memory_a_publish_is_refused_and_a_stored_message_is_retained)
{
    enum { BUDGET_BYTES = 1 << 30 };
    struct rig *rig = rig_new();
    struct peer *a = join(rig, 0, "a", TRANSIENT);
    memory_budget_set(BUDGET_BYTES);
    memory_count(MEMORY_TABLES, BUDGET_BYTES);
    peer_publish(a, "t/1", "x", 1, 1, true);
    EXPECT_GOT(a, "PUBACK 97");
    produce_retained(rig, "t/2", "x", 1);
    rig_settle(rig);
    memory_count(MEMORY_TABLES, -BUDGET_BYTES);
    memory_budget_set(0);
    EXPECT_EQ(rig_totals(rig).retained, 1);
    rig_free(rig);
}

TEST(mqtt_retained, precede_later_messages_and_need_no_room_in_the_queue)
{
    struct rig *rig = rig_new();
    rig->config.mqtt.max_queued = 1;
    for (int i = 0; i < 3000; i++) {
        char topic[16];
        snprintf(topic, sizeof topic, "t/%04d", i);
        produce_retained(rig, topic, "old", 0);
    }
    struct peer *a = join(rig, 0, "a", TRANSIENT);
    a->is_blocked = true;
    subscribe(a, "t/+", 0);
    produce(rig, "t/2999", "new", 0);
    EXPECT_GOT(a, "SUBACK");
    peer_unblock(a);
    struct slice got = peer_got(a), last = SLICE("t/2999=old q0 retain; t/2999=new q0");
    EXPECT_EQ(a->publishes, 3001);
    EXPECT(slice_eq(slice_skip(got, got.n - last.n), last));
    rig_free(rig);
}

TEST(mqtt_retained, owed_deliveries_outlive_a_kill_and_the_log)
{
    struct rig *rig = rig_new();
    struct hello hello = {.expiry_s = 1000, .receive_max = 1};
    produce_retained(rig, "t/1", "x", 2);
    produce_retained(rig, "t/2", "y", 1);
    struct peer *a = join(rig, 0, "a", hello);
    subscribe(a, "t/#", 2);
    EXPECT_GOT(a, "SUBACK 02; t/1=x q2 retain");
    checkpoint_and_delete(rig);
    restart(rig);
    peer_connect(a, "a", hello);
    EXPECT_GOT(a, "CONNACK present; t/1=x q2 dup retain");
    peer_ack(a, MQTT_PUBREC, a->last_id);
    EXPECT_GOT(a, "PUBREL");
    peer_ack(a, MQTT_PUBCOMP, a->last_id);
    EXPECT_GOT(a, "t/2=y q1 retain");
    rig_free(rig);
}

TEST(mqtt_shared, members_take_turns_and_a_busy_one_is_passed_over)
{
    struct rig *rig = rig_new();
    struct peer *a = join(rig, 0, "a", (struct hello){.receive_max = 2});
    struct peer *b = join(rig, 1, "b", (struct hello){.v311 = true, .clean = true});
    listen_to(a, "$share/g/t", 1);
    listen_to(b, "$share/g/t", 1);
    for (char payload[] = "1"; payload[0] <= '6'; payload[0]++)
        produce(rig, "t", payload, 1);
    EXPECT_GOT(a, "t=1 q1; t=3 q1");
    EXPECT_GOT(b, "t=2 q1; t=4 q1; t=5 q1; t=6 q1");
    rig_free(rig);
}

TEST(mqtt_shared, qos_1_goes_to_another_member_after_a_kill_but_qos_2_does_not)
{
    struct rig *rig = rig_new();
    struct peer *a = listen_to(join(rig, 0, "a", DURABLE), "$share/g/t", 2);
    peer_lose(a);
    produce(rig, "t", "1", 1);
    produce(rig, "t", "2", 2);
    struct peer *b = join(rig, 1, "b", TRANSIENT);
    subscribe(b, "$share/g/t", 2);
    EXPECT_GOT(b, "SUBACK 02; t=1 q1; t=2 q2");
    restart(rig);
    produce(rig, "t", "3", 1);
    rig_advance(rig, 5000);
    peer_connect(a, "a", DURABLE);
    EXPECT_GOT(a, "CONNACK present; t=1 q1; t=3 q1");
    rig_free(rig);
}

TEST(mqtt_shared, a_member_without_the_right_cannot_swallow_a_message)
{
    struct rig *rig = rig_new();
    struct hello boss = {.expiry_s = 9, .user = "boss"};
    struct peer *a = listen_to(join(rig, 0, "a", boss), "$share/g/#", 1);
    struct peer *b = listen_to(join(rig, 1, "b", TRANSIENT), "$share/g/#", 1);
    peer_lose(a);
    produce(rig, "secret", "1", 1);
    EXPECT_GOT(b, "");
    peer_connect(a, "a", boss);
    EXPECT_GOT(a, "CONNACK present; secret=1 q1");
    peer_unsubscribe(a, "$share/g/#");
    produce(rig, "secret", "2", 1);
    produce(rig, "t", "3", 1);
    EXPECT_GOT(b, "t=3 q1");
    EXPECT_EQ(rig_totals(rig).dropped[MQTT_DROP_NOT_AUTHORIZED], 1);
    rig_free(rig);
}
