/* paging_test.c: a queue that a quota or missing rights hold up loses nothing, in little memory. */
#include "mqtt/state/state.h"
#include "mqtt/test/steps_kit.h"

#include <stdio.h>

enum { MESSAGES = 3000, ENTRIES_MAX = 200 };

static const struct hello stored = {.expiry_s = 1000, .receive_max = 1};

/* Messages whose payload is their number, and a subscriber that takes one at a time. */
struct stream {
    struct peer *peer;
    const char *topic;
    uint8_t qos;
    int sent, received;
};

static struct rig *new_rig(int max_queued, bool has_quota)
{
    struct rig *rig = rig_new();
    rig->config.mqtt.max_queued = max_queued;
    rig->limits_deliveries = has_quota;
    return rig;
}

static void expect_little_memory(const struct rig *rig)
{
    EXPECT((size_t)rig->engine->queued_weight + rig->engine->page_count <= ENTRIES_MAX);
}

static void send_more(struct stream *stream, int count)
{
    struct rig *rig = stream->peer->rig;
    for (int i = 0; i < count; i++) {
        char payload[16];
        snprintf(payload, sizeof payload, "%d", stream->sent++);
        produce(rig, stream->topic, payload, stream->qos);
        rig_settle(rig);
        expect_little_memory(rig);
    }
}

static void receive_up_to(struct stream *stream, int end)
{
    struct peer *peer = stream->peer;
    for (struct slice got; stream->received < end && (got = peer_got(peer)).n;) {
        char expected[32];
        snprintf(expected, sizeof expected, "%s=%d q%d", stream->topic, stream->received++,
                 stream->qos);
        EXPECT(slice_starts(got, slice_text(expected)));
        expect_little_memory(peer->rig);
        peer_ack(peer, stream->qos == 1 ? MQTT_PUBACK : MQTT_PUBREC, peer->last_id);
        if (stream->qos == 1) continue;
        EXPECT_GOT(peer, "PUBREL");
        peer_ack(peer, MQTT_PUBCOMP, peer->release_id);
    }
}

/* Grants the quota for so many deliveries, and expects exactly those. */
static void grant(struct stream *stream, int count)
{
    int expected = stream->received + count;
    stream->peer->rig->deliveries_left = (size_t)count;
    mqtt_engine_resume(stream->peer->rig->engine);
    receive_up_to(stream, INT32_MAX);
    EXPECT_EQ(stream->received, expected);
}

static void outrun_quota(const char *filter, uint8_t qos, struct hello hello, bool is_total_small)
{
    struct rig *rig = new_rig(is_total_small ? 10000 : 40, true);
    if (is_total_small) rig->config.mqtt.max_queued_total = 200;
    struct stream stream = {listen_to(join(rig, 0, "a", hello), filter, 2), "t", qos};
    while (stream.sent < MESSAGES) {
        send_more(&stream, 10);
        grant(&stream, 1);
    }
    EXPECT_EQ(rig_totals(rig).queued + rig_totals(rig).in_flight, MESSAGES - stream.received);
    EXPECT_EQ(mqtt_engine_find_paged(rig->engine).n > 0, hello.expiry_s || *filter == '$');
    grant(&stream, MESSAGES - stream.received);
    EXPECT_EQ(rig_totals(rig).queued, 0);
    EXPECT_TEXT(mqtt_engine_find_paged(rig->engine), "");
    rig_free(rig);
}

TEST(mqtt_paging, a_quota_bounds_a_lasting_stream_and_loses_nothing)
{
    for (uint8_t qos = 1; qos <= 2; qos++) {
        for (int is_total_small = 0; is_total_small < 2; is_total_small++) {
            outrun_quota("t", qos, stored, is_total_small);
            outrun_quota("t", qos, (struct hello){.receive_max = 1}, is_total_small);
            outrun_quota("$share/g/t", qos, stored, is_total_small);
        }
    }
}

static void survive_kills(const char *filter)
{
    struct rig *rig = new_rig(40, true);
    struct stream stream = {listen_to(join(rig, 0, "a", stored), filter, 2), "t", 2};
    for (int round = 0; round < 12; round++) {
        if (round % 3 == 2) rig_begin_checkpoint(rig);
        send_more(&stream, 100);
        grant(&stream, 17);
        rig->deleted_below = mqtt_engine_oldest_needed(rig->engine);
        send_more(&stream, round);
        restart(rig);
        send_more(&stream, 10);
        peer_connect(stream.peer, "a", stored);
        EXPECT_GOT(stream.peer, "CONNACK present");
    }
    grant(&stream, stream.sent - stream.received);
    rig_free(rig);
}

TEST(mqtt_paging, a_backlog_survives_kills_checkpoints_and_cleaning)
{
    survive_kills("t");
    survive_kills("$share/g/t");
}

TEST(mqtt_paging, qos_0_is_dropped_and_counted)
{
    struct rig *rig = new_rig(40, true);
    struct stream stream = {listen_to(join(rig, 0, "a", TRANSIENT), "t", 0), "t", 0};
    send_more(&stream, MESSAGES);
    EXPECT_GOT(stream.peer, "");
    EXPECT_EQ(rig_log_count(rig), MESSAGES);
    rig->limits_deliveries = false;
    mqtt_engine_resume(rig->engine);
    rig_settle(rig);
    EXPECT_EQ(rig_totals(rig).dropped[MQTT_DROP_QUEUE_FULL], MESSAGES - stream.peer->publishes);
    rig_free(rig);
}

TEST(mqtt_paging, the_messages_of_a_deleted_page_are_counted)
{
    struct rig *rig = new_rig(40, true);
    struct stream stream = {listen_to(join(rig, 0, "a", stored), "t", 1), "t", 1};
    send_more(&stream, MESSAGES);
    checkpoint_and_delete(rig);
    restart(rig);
    peer_connect(stream.peer, "a", stored);
    EXPECT_GOT(stream.peer, "CONNACK present");
    EXPECT_EQ(rig_totals(rig).dropped[MQTT_DROP_DELETED], MESSAGES);
    rig_free(rig);
}

TEST(mqtt_paging, shared_messages_wait_for_the_only_member_that_may_have_them)
{
    struct rig *rig = new_rig(40, false);
    struct hello boss = {.user = "boss", .receive_max = 1};
    struct stream secret = {listen_to(join(rig, 0, "a", boss), "$share/g/#", 1), "secret", 1};
    struct stream open = {listen_to(join(rig, 1, "b", stored), "$share/g/#", 1), "t", 1};
    send_more(&secret, 100);
    /* The other member falls behind too, and reads pages in the middle of the queue. */
    for (int i = 1; secret.sent < MESSAGES; i++) {
        send_more(&secret, 1 + i % 3);
        send_more(&open, 1);
        if (i % 100 == 0) receive_up_to(&open, open.received + 61);
    }
    receive_up_to(&open, INT32_MAX);
    EXPECT_EQ(open.received, open.sent);
    peer_connect(open.peer, "b", stored);
    rig_settle(rig);
    receive_up_to(&secret, INT32_MAX);
    EXPECT_EQ(secret.received, secret.sent);
    rig_free(rig);
}
