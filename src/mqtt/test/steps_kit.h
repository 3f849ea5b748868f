/* steps_kit.h: the steps that most tests of the engine begin with. */
#ifndef SKYLARK_MQTT_TEST_STEPS_KIT_H
#define SKYLARK_MQTT_TEST_STEPS_KIT_H

#include "kit/test.h"
#include "mqtt/test/rig_kit.h"

#define EXPECT_GOT(peer, text) EXPECT_TEXT(peer_got(peer), text)
#define DURABLE ((struct hello){.expiry_s = 1000})
#define TRANSIENT ((struct hello){0})

/* Connects a client that has no session yet. */
static inline struct peer *join(struct rig *rig, size_t index, const char *client_id,
                                struct hello hello)
{
    struct peer *peer = &rig->peers[index];
    peer_connect(peer, client_id, hello);
    EXPECT_GOT(peer, "CONNACK");
    return peer;
}

static inline void subscribe(struct peer *peer, const char *filter, uint8_t qos)
{
    peer_subscribe(peer, (struct mqtt_subscribe_entry){.filter = slice_text(filter), .qos = qos},
                   0);
}

/* Subscribes to a filter that has no retained messages. */
static inline struct peer *listen_to(struct peer *peer, const char *filter, uint8_t qos)
{
    static const char *const granted[] = {"SUBACK", "SUBACK 01", "SUBACK 02"};
    subscribe(peer, filter, qos);
    EXPECT_GOT(peer, granted[qos]);
    return peer;
}

static inline void produce(struct rig *rig, const char *topic, const char *payload, uint8_t qos)
{
    rig_produce(rig, &(struct mqtt_message){
                         .topic = slice_text(topic), .payload = slice_text(payload), .qos = qos});
}

static inline void produce_retained(struct rig *rig, const char *topic, const char *payload,
                                    uint8_t qos)
{
    rig_produce(rig, &(struct mqtt_message){.topic = slice_text(topic),
                                            .payload = slice_text(payload),
                                            .qos = qos,
                                            .retain = true});
}

/* Kills the engine at once: entries that it has not appended are lost. */
static inline void restart(struct rig *rig)
{
    rig_kill(rig, rig_log_count(rig));
}

/* Writes a checkpoint, and deletes the records before it. */
static inline void checkpoint_and_delete(struct rig *rig)
{
    rig_begin_checkpoint(rig);
    rig_settle(rig);
    rig->deleted_below = rig_log_at(rig, rig->replay_start)->ref.log_offset;
}

#endif
