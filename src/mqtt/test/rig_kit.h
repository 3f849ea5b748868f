/* rig_kit.h: an engine with a host in memory, and clients whose packets are shown as text.
 * Tests and fuzz targets share it. A broken promise of the engine fails an assert. */
#ifndef SKYLARK_MQTT_TEST_RIG_KIT_H
#define SKYLARK_MQTT_TEST_RIG_KIT_H

#include "codec/mqtt/packet.h"
#include "kit/fake_tasks.h"
#include "mqtt/mqtt.h"

enum { RIG_PEERS = 6 };

struct rig_record {
    struct mqtt_ref ref;
    struct buf bytes; /* A journal record, or what `message` points into. */
    bool is_message;
    struct mqtt_message message;
    struct mqtt_seal seal;
};

struct peer {
    struct rig *rig;
    struct mqtt_client *client; /* NULL without a connection. */
    enum mqtt_version version;
    bool is_blocked, has_connack;
    int64_t unconsumed;
    uint16_t last_id;    /* Of the last PUBLISH of QoS 1 or 2 that it got. */
    uint16_t release_id; /* Of the last PUBREL. */
    size_t publishes;
    struct buf got; /* The packets since peer_got(), separated by "; ". */
    struct buf shown;
    struct buf properties; /* Of the last packet. */
};

/* The user "nobody" cannot log in. A topic's first level is its store topic: "closed" refuses
 * publishes, and only the user "boss" may receive "secret". */
struct rig {
    struct fake_tasks tasks;
    struct config config;
    struct mqtt_engine *engine;
    struct peer peers[RIG_PEERS];

    struct buf log; /* struct rig_record */
    size_t confirmed;
    size_t replay_start;     /* Of the newest complete checkpoint. */
    size_t checkpoint_start; /* Of the newest one. */
    size_t checkpoint_end;   /* The record after a checkpoint that is not yet confirmed; or 0. */
    int64_t deleted_below;
    size_t reads;

    bool holds_confirmations; /* Only rig_confirm() confirms. */
    bool is_over_quota;
    bool limits_deliveries;
    size_t deliveries_left;
    bool defers_publishes, defers_reads, refuses_journal;
};

struct rig *rig_new(void);
void rig_free(struct rig *rig);
size_t rig_log_count(const struct rig *rig);
struct rig_record *rig_log_at(const struct rig *rig, size_t index);
struct mqtt_totals rig_totals(const struct rig *rig);

/* Confirms the first `count` records. */
void rig_confirm(struct rig *rig, size_t count);
/* Runs turns, without time passing, until the engine has nothing left to do. */
void rig_settle(struct rig *rig);
void rig_advance(struct rig *rig, int64_t ms);
void rig_begin_checkpoint(struct rig *rig);
/* Returns an engine that is replaying, and has replayed nothing. */
struct mqtt_engine *rig_new_engine(struct rig *rig);
/* Returns a second engine that has replayed the log and is not started. */
struct mqtt_engine *rig_replay(struct rig *rig);
/* Kills the engine, keeps `count` records (at least the confirmed ones), and recovers. */
void rig_kill(struct rig *rig, size_t count);
/* Appends and routes a RocketMQ producer's message. */
void rig_produce(struct rig *rig, const struct mqtt_message *message);

/* What a CONNECT says. A zeroed one is a 5.0 client whose session ends with the connection. */
struct hello {
    bool v311, clean;
    uint16_t keep_alive_s;
    uint32_t expiry_s, receive_max, max_packet_bytes, will_delay_s;
    const char *user, *will_topic;
};

/* None of these runs a turn. */
void peer_open(struct peer *peer);
void peer_connect(struct peer *peer, const char *client_id, struct hello hello);
void peer_send_bytes(struct peer *peer, struct slice bytes);
void peer_send(struct peer *peer, struct mqtt_packet packet);
void peer_subscribe(struct peer *peer, struct mqtt_subscribe_entry entry, uint32_t identifier);
void peer_unsubscribe(struct peer *peer, const char *filter);
void peer_publish(struct peer *peer, const char *topic, const char *payload, int qos,
                  uint16_t packet_id, bool retain);
void peer_ack(struct peer *peer, enum mqtt_type type, uint16_t packet_id);
void peer_lose(struct peer *peer);
void peer_unblock(struct peer *peer);

/* Settles the rig, and returns and forgets what the peer has got. A PUBLISH is shown as
 * "TOPIC=PAYLOAD qN", then "dup", "retain", "id=N" and "expiry=N". Other packets are shown by name,
 * then their reason codes in hex, unless that is a single 0. The end of a connection is "closed".
 */
struct slice peer_got(struct peer *peer);

#endif
