/* fairness_test.c: what some clients do must not cost others their messages, memory or turn. */
#include "mqtt/test/steps_kit.h"

#include <stdio.h>

#define MATCHED_TOPIC "a/a/a/a/a/a/a/a/a/a"

/* Makes a subscription to MATCHED_TOPIC, and 999 that differ from it only after its end. */
static void subscribe_overlapping(struct peer *peer)
{
    listen_to(peer, MATCHED_TOPIC, 0);
    for (size_t i = 1; i < 1000; i++) {
        char filter[] = MATCHED_TOPIC "/x";
        for (size_t level = 0; level < 10; level++)
            if (i >> level & 1) filter[2 * level] = '+';
        listen_to(peer, filter, 0);
    }
}

/* Returns a text that lasts until the buffer changes. */
static const char *filler(struct buf *text, int bytes)
{
    buf_printf(text, "%*s%c", bytes, "", 0);
    return (const char *)text->p;
}

TEST(mqtt_fairness, costly_routing_is_spread_over_turns)
{
    struct rig *rig = rig_new();
    struct peer *a = join(rig, 0, "a", TRANSIENT), *b = join(rig, 1, "b", TRANSIENT);
    subscribe_overlapping(a);
    for (int i = 0; i < 500; i++)
        peer_publish(a, MATCHED_TOPIC, "x", 0, 0, false);
    EXPECT(rig_log_count(rig) < 200);
    peer_publish(b, "other", "x", 0, 0, false);
    rig_settle(rig);
    EXPECT_EQ(a->publishes, 500);
    /* The other client did not wait for the end of the flood. */
    EXPECT_TEXT(rig_log_at(rig, 500)->message.topic, MATCHED_TOPIC);
    rig_free(rig);
}

TEST(mqtt_fairness, a_will_waits_for_a_turn_with_time_left)
{
    struct rig *rig = rig_new();
    struct peer *a = join(rig, 0, "a", TRANSIENT);
    struct peer *b = join(rig, 1, "b", (struct hello){.will_topic = "will"});
    struct peer *c = listen_to(join(rig, 2, "c", TRANSIENT), "will", 0);
    subscribe_overlapping(a);
    for (int i = 0; i < 200; i++)
        peer_publish(a, MATCHED_TOPIC, "x", 0, 0, false);
    peer_lose(b);
    EXPECT_EQ(rig_totals(rig).wills, 0);
    EXPECT_GOT(c, "will=gone q0");
    rig_free(rig);
}

TEST(mqtt_fairness, large_messages_that_are_dropped_are_read_over_several_turns)
{
    struct rig *rig = rig_new();
    struct buf text = BUF_EMPTY;
    const char *payload = filler(&text, 1000000);
    peer_lose(listen_to(join(rig, 0, "a", DURABLE), "t", 1));
    for (int i = 0; i < 80; i++)
        produce(rig, "t", payload, 1);
    rig_settle(rig);
    peer_connect(&rig->peers[0], "a", (struct hello){.expiry_s = 1000, .max_packet_bytes = 100});
    mqtt_engine_flush_journal(rig->engine);
    rig_confirm(rig, rig_log_count(rig));
    EXPECT(rig->reads > 0 && rig->reads < 80);
    EXPECT_GOT(&rig->peers[0], "CONNACK present");
    EXPECT_EQ(rig_totals(rig).dropped[MQTT_DROP_TOO_LARGE], 80);
    buf_done(&text);
    rig_free(rig);
}

TEST(mqtt_fairness, absent_clients_leave_room_for_a_burst_to_a_connected_one)
{
    struct rig *rig = rig_new();
    rig->config.mqtt.max_queued_total = 2000;
    peer_lose(listen_to(join(rig, 0, "a", DURABLE), "a", 1));
    struct peer *b = listen_to(join(rig, 1, "b", DURABLE), "b", 1);
    for (int i = 0; i < 2300; i++)
        produce(rig, i < 2000 ? "a" : "b", "x", 1);
    rig_settle(rig);
    EXPECT_EQ(b->publishes, 300);

    b->is_blocked = true;
    for (int i = 0; i < 2000; i++)
        produce(rig, "b", "x", 1);
    EXPECT_EQ(rig_totals(rig).queued, 2350);
    restart(rig);
    EXPECT_EQ(rig_totals(rig).queued + rig_totals(rig).in_flight, 2650);
    rig_free(rig);
}

TEST(mqtt_fairness, unacknowledged_messages_have_a_total)
{
    struct rig *rig = rig_new();
    rig->config.mqtt.max_queued_total = 200;
    struct peer *a = listen_to(join(rig, 0, "a", DURABLE), "a", 1);
    struct peer *b = listen_to(join(rig, 1, "b", DURABLE), "b", 1);
    for (int i = 0; i < 300; i++) {
        produce(rig, i < 250 ? "a" : "b", "x", 1);
        rig_settle(rig);
    }
    EXPECT_EQ(a->publishes, 200);
    EXPECT_EQ(b->publishes, 16);
    peer_ack(b, MQTT_PUBACK, b->last_id);
    EXPECT_EQ(b->publishes, 17);
    rig_free(rig);
}

TEST(mqtt_fairness, a_quota_holds_back_only_so_much_input)
{
    struct rig *rig = rig_new();
    struct buf text = BUF_EMPTY;
    const char *payload = filler(&text, 1000000);
    struct peer *a = join(rig, 0, "a", TRANSIENT);
    rig->is_over_quota = true;
    for (uint16_t id = 1; id <= 33; id++)
        peer_publish(a, "t", payload, 1, id, false);
    mqtt_engine_resume(rig->engine);
    EXPECT_GOT(a, "");
    peer_publish(a, "t", payload, 1, 34, false);
    mqtt_engine_resume(rig->engine);
    EXPECT(slice_starts(peer_got(a), SLICE("PUBACK 97; ")));
    EXPECT_EQ(a->unconsumed, 0);
    buf_done(&text);
    rig_free(rig);
}

TEST(mqtt_fairness, pings_and_acknowledgements_pass_publishes_that_are_over_quota)
{
    struct rig *rig = rig_new();
    struct peer *a = listen_to(join(rig, 0, "a", (struct hello){.receive_max = 1}), "in", 1);
    struct peer *b = listen_to(join(rig, 1, "b", TRANSIENT), "out", 0);
    produce(rig, "in", "1", 1);
    produce(rig, "in", "2", 1);
    EXPECT_GOT(a, "in=1 q1");
    rig->is_over_quota = true;
    peer_publish(a, "out", "x", 0, 0, false);
    peer_send(a, (struct mqtt_packet){.type = MQTT_PINGREQ});
    peer_publish(a, "out", "y", 0, 0, false);
    peer_ack(a, MQTT_PUBACK, a->last_id);
    EXPECT_GOT(a, "PINGRESP; in=2 q1");
    EXPECT_GOT(b, "");
    rig->is_over_quota = false;
    mqtt_engine_resume(rig->engine);
    EXPECT_GOT(b, "out=x q0; out=y q0");
    EXPECT_EQ(a->unconsumed, 0);
    rig_free(rig);
}

TEST(mqtt_fairness, a_release_passes_publishes_that_are_over_quota_but_not_its_own)
{
    struct rig *rig = rig_new();
    struct peer *a = join(rig, 0, "a", DURABLE);
    struct peer *b = listen_to(join(rig, 1, "b", TRANSIENT), "t", 0);
    peer_publish(a, "t", "1", 2, 1, false);
    peer_publish(a, "t", "2", 2, 2, false);
    EXPECT_GOT(a, "PUBREC; PUBREC");
    rig->is_over_quota = true;
    peer_publish(a, "t", "3", 2, 3, false);
    peer_publish(a, "t", "2", 2, 2, false);
    for (uint16_t id = 1; id <= 3; id++)
        peer_ack(a, MQTT_PUBREL, id);
    EXPECT_GOT(a, "PUBCOMP");
    rig->is_over_quota = false;
    mqtt_engine_resume(rig->engine);
    EXPECT_GOT(a, "PUBREC; PUBREC; PUBCOMP; PUBCOMP");
    EXPECT_GOT(b, "t=1 q0; t=2 q0; t=3 q0");
    EXPECT_EQ(a->unconsumed, 0);
    rig_free(rig);
}

TEST(mqtt_fairness, a_release_is_resent_past_a_delivery_that_is_over_quota)
{
    struct rig *rig = rig_new();
    struct peer *a = listen_to(join(rig, 0, "a", DURABLE), "t", 2);
    produce(rig, "t", "1", 1);
    produce(rig, "t", "2", 2);
    EXPECT_GOT(a, "t=1 q1; t=2 q2");
    peer_ack(a, MQTT_PUBREC, a->last_id);
    EXPECT_GOT(a, "PUBREL");
    uint16_t released = a->release_id;
    peer_lose(a);
    rig->limits_deliveries = true;
    a->release_id = 0;
    peer_connect(a, "a", DURABLE);
    rig_settle(rig);
    EXPECT_EQ(a->release_id, released);
    rig_free(rig);
}

TEST(mqtt_fairness, subscribers_with_one_quota_take_turns_and_keep_their_order)
{
    static const char *const expected[] = {"t=1 q0", "t=1 q1", "t=2 q0", "t=2 q1"};
    struct rig *rig = rig_new();
    listen_to(join(rig, 0, "a", TRANSIENT), "t", 0);
    listen_to(join(rig, 1, "b", DURABLE), "$share/g/t", 1);
    rig->limits_deliveries = true;
    produce(rig, "t", "1", 1);
    produce(rig, "t", "2", 1);
    rig_settle(rig);
    for (size_t i = 0; i < 4; i++) {
        rig->deliveries_left = 1;
        mqtt_engine_resume(rig->engine);
        EXPECT_GOT(&rig->peers[i % 2], expected[i]);
        EXPECT_GOT(&rig->peers[1 - i % 2], "");
    }
    rig_free(rig);
}

TEST(mqtt_fairness, lost_connections_keep_only_so_much_input)
{
    struct rig *rig = rig_new();
    struct buf text = BUF_EMPTY;
    const char *payload = filler(&text, 1000000);
    rig->defers_publishes = true;
    for (int i = 0; i < 70; i++) {
        char id[16];
        snprintf(id, sizeof id, "c%d", i);
        peer_publish(join(rig, 0, id, TRANSIENT), "t", payload, 0, 0, false);
        peer_lose(&rig->peers[0]);
    }
    rig->defers_publishes = false;
    mqtt_engine_resume(rig->engine);
    rig_settle(rig);
    EXPECT_EQ(rig_totals(rig).received[0], 67);
    EXPECT_EQ(rig_totals(rig).dropped_inputs, 3);
    EXPECT_EQ(rig_totals(rig).clients, 0);
    buf_done(&text);
    rig_free(rig);
}

TEST(mqtt_fairness, a_group_does_not_wait_for_the_only_member_that_takes_a_large_message)
{
    struct rig *rig = rig_new();
    struct buf text = BUF_EMPTY;
    struct peer *a = listen_to(join(rig, 0, "a", DURABLE), "$share/g/t", 1);
    struct peer *b = join(rig, 1, "b", (struct hello){.max_packet_bytes = 100});
    listen_to(b, "$share/g/t", 1);
    peer_lose(a);
    produce(rig, "t", filler(&text, 200), 1);
    produce(rig, "t", "small", 1);
    EXPECT_GOT(b, "t=small q1");
    peer_ack(b, MQTT_PUBACK, b->last_id);
    rig_advance(rig, 100);
    restart(rig);
    peer_connect(a, "a", DURABLE);
    EXPECT(slice_starts(peer_got(a), SLICE("CONNACK present; t=  ")));
    EXPECT_EQ(a->publishes, 1);
    buf_done(&text);
    rig_free(rig);
}

TEST(mqtt_fairness, many_lost_clients_end_over_several_turns_and_may_return_meanwhile)
{
    enum { COUNT = 3000 };
    struct rig *rig = rig_new();
    struct mqtt_client *clients[COUNT];
    char id[16];
    for (int i = 0; i < COUNT; i++) {
        snprintf(id, sizeof id, "c%d", i);
        clients[i] = join(rig, 0, id, DURABLE)->client;
        rig->peers[0].client = NULL;
    }
    for (int i = 0; i < COUNT; i++)
        mqtt_client_lost(clients[i]);
    EXPECT(rig_totals(rig).clients > COUNT / 2);
    peer_connect(&rig->peers[1], id, DURABLE);
    EXPECT_GOT(&rig->peers[1], "CONNACK present");
    EXPECT_EQ(rig_totals(rig).clients, 1);
    rig_free(rig);
}
