/* users_test.c: one user neither takes a whole limit, nor holds back another. */
#include "mqtt/test/steps_kit.h"

static const struct hello boss = {.expiry_s = 1000, .user = "boss", .receive_max = 1};
static const struct hello clerk = {.expiry_s = 1000, .user = "clerk"};

static void acknowledge(struct peer *peer)
{
    peer_ack(peer, MQTT_PUBACK, peer->last_id);
}

TEST(mqtt_users, a_message_that_has_overtaken_does_not_come_again_after_a_restart)
{
    struct rig *rig = rig_new();
    struct peer *a = listen_to(join(rig, 0, "a", boss), "$share/g/#", 1);
    struct peer *b = listen_to(join(rig, 1, "b", clerk), "$share/g/#", 1);
    peer_lose(a);
    produce(rig, "secret", "1", 1);
    produce(rig, "t", "2", 1);
    produce(rig, "secret", "3", 1);
    EXPECT_GOT(b, "t=2 q1");
    acknowledge(b);
    rig_advance(rig, 100);
    restart(rig);
    peer_connect(b, "b", clerk);
    EXPECT_GOT(b, "CONNACK present");
    struct peer *other = join(rig, 2, "other", (struct hello){.user = "boss"});
    subscribe(other, "$share/g/#", 1);
    EXPECT_GOT(other, "SUBACK 01; secret=1 q1; secret=3 q1");
    rig_free(rig);
}

TEST(mqtt_users, a_member_that_does_not_acknowledge_leaves_room_in_the_shared_queue)
{
    struct rig *rig = rig_new();
    rig->config.mqtt.max_queued = 8;
    struct peer *a = listen_to(join(rig, 0, "a", boss), "$share/g/#", 1);
    struct peer *b = listen_to(join(rig, 1, "b", clerk), "$share/g/#", 1);
    for (int i = 0; i < 12; i++) {
        produce(rig, "secret", "1", 1);
        rig_settle(rig);
    }
    produce(rig, "t", "2", 1);
    EXPECT_GOT(b, "t=2 q1");
    for (int i = 0; i < 12; i++) {
        EXPECT_GOT(a, "secret=1 q1");
        acknowledge(a);
    }
    EXPECT_GOT(a, "");
    rig_free(rig);
}

TEST(mqtt_users, a_message_that_is_given_back_overtakes_too)
{
    struct rig *rig = rig_new();
    peer_lose(listen_to(join(rig, 0, "a", boss), "$share/g/#", 1));
    struct peer *b = listen_to(join(rig, 1, "b", TRANSIENT), "$share/g/#", 1);
    produce(rig, "secret", "1", 1);
    produce(rig, "t", "2", 1);
    produce(rig, "secret", "3", 1);
    EXPECT_GOT(b, "t=2 q1");
    struct peer *c = listen_to(join(rig, 2, "c", TRANSIENT), "$share/g/#", 1);
    peer_lose(b);
    EXPECT_GOT(c, "t=2 q1");
    rig_free(rig);
}

static struct slice retain(struct peer *peer, const char *topic, const char *payload)
{
    peer_publish(peer, topic, payload, 1, 1, true);
    return peer_got(peer);
}

TEST(mqtt_users, retained_messages_keep_their_owner_through_replays_and_checkpoints)
{
    struct rig *rig = rig_new();
    rig->config.mqtt.max_retained = 4;
    struct peer *a = join(rig, 0, "a", boss);
    EXPECT_TEXT(retain(a, "t/1", "x"), "PUBACK");
    EXPECT_TEXT(retain(a, "t/2", "x"), "PUBACK");
    EXPECT_TEXT(retain(a, "t/3", "x"), "PUBACK");
    for (int round = 0; round < 2; round++) {
        EXPECT_TEXT(retain(a, "t/1", "longer"), "PUBACK");
        rig_advance(rig, 100);
        if (round) checkpoint_and_delete(rig);
        restart(rig);
        peer_connect(a, "a", boss);
        EXPECT_GOT(a, "CONNACK present");
        EXPECT_TEXT(retain(a, "t/4", "x"), "PUBACK 97");
    }
    EXPECT_TEXT(retain(a, "t/1", ""), "PUBACK");
    EXPECT_TEXT(retain(a, "t/4", "x"), "PUBACK");
    EXPECT_TEXT(retain(join(rig, 1, "b", clerk), "t/5", "x"), "PUBACK");
    rig_free(rig);
}

TEST(mqtt_users, sessions_and_their_bytes_have_shares)
{
    struct rig *rig = rig_new();
    rig->config.mqtt.max_sessions = 4;
    rig->config.mqtt.max_session_bytes = 4096;
    struct peer *a = join(rig, 0, "a", boss);
    join(rig, 1, "b", boss);
    join(rig, 2, "c", boss);
    peer_connect(&rig->peers[3], "d", boss);
    EXPECT_GOT(&rig->peers[3], "CONNACK 97; closed");
    for (char filter[] = "A"; filter[0] < 'z'; filter[0]++) {
        subscribe(a, filter, 0);
        peer_got(a);
    }
    subscribe(a, "z", 0);
    EXPECT_GOT(a, "SUBACK 97");
    listen_to(join(rig, 4, "e", clerk), "z", 0);
    rig_free(rig);
}
