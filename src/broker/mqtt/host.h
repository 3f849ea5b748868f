/* host.h: runs the MQTT engine over the broker's commit log (README.md).
 *
 * The host is dormant until its journal has records or mqtt_host_activate() is called. The
 * subdirectories are features of their own, below `mqtt` in features.def. They register their
 * operations in their `open` hooks, and get `stop`, `tick` and `conn_closed` as any feature does.
 * The host stops before them. All functions also work on a slave, which never has an engine.
 * Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_MQTT_HOST_H
#define SKYLARK_BROKER_MQTT_HOST_H

#include "broker/state.h"
#include "codec/mqtt/cluster/move.h"
#include "mqtt/mqtt.h"

/* Errors: CONFIG. */
err_t mqtt_host_check_config(const struct config *cfg) MUST_CHECK;
/* Errors: CONFIG, if the store's limits are too small for the journal. */
err_t mqtt_host_check_limits(const struct broker *b) MUST_CHECK;

/* Makes this broker hold MQTT sessions. The engine may be ready when this returns; otherwise
 * `engine_started` follows. Harmless if the host is active. Errors: NOT_AVAILABLE (not a leader, or
 * stopping), CONFIG (the store's limits are too small). */
err_t mqtt_host_activate(struct broker *b) MUST_CHECK;
/* Returns whether the journal has records, or the host was activated. */
bool mqtt_host_is_active(const struct broker *b);
/* Returns the engine, or NULL unless it is ready. It stays valid until `engine_stopping`. */
struct mqtt_engine *mqtt_host_engine(const struct broker *b);
/* Returns why there is no engine, as a sentence. */
const char *mqtt_host_unready_reason(const struct broker *b);

/* --- for link/ --- */

struct mqtt_link_ops {
    /* As in struct mqtt_host; `conn` is what mqtt_client_open() got. */
    void (*write)(void *conn, struct slice head, struct slice payload);
    bool (*can_write)(void *conn);
    void (*consumed)(void *conn, size_t bytes);
    void (*close)(void *conn);
    bool (*admit_connection)(void *conn, const struct mqtt_identity *who, bool replaces);
    /* For the login: the client's origin, and where the connection keeps its principal. */
    const struct origin *(*origin)(void *conn);
    struct principal *(*principal)(void *conn);

    void (*engine_started)(struct broker *b);
    /* The engine is freed right after this, because an append failed or the broker stops
     * (b->stopping). The link closes its connections and forgets their mqtt_clients, without
     * calling the engine. mqtt_host_engine() is NULL already. */
    void (*engine_stopping)(struct broker *b);
};

/* `ops` outlives the broker. */
void mqtt_host_set_link(struct broker *b, const struct mqtt_link_ops *ops);

/* --- for cluster/ --- */

enum mqtt_remote {
    MQTT_REMOTE_NO,    /* No other broker has the topic. */
    MQTT_REMOTE_YES,   /* Publishes go to MQTT_OUTBOX_TOPIC. */
    MQTT_REMOTE_LATER, /* Unknown so far; mqtt_host_resume() follows. */
};

struct mqtt_cluster_ops {
    /* Returns whether another broker has a topic. The host asks only about valid names of ordinary
     * topics that this broker lacks, but for each such publish, so the answer must be cached. */
    enum mqtt_remote (*find_topic)(struct broker *b, struct slice topic);
    /* Returns whether a publish must go through the outbox, although this broker has its topic.
     * After MQTT_REMOTE_LATER the host asks again by itself. */
    enum mqtt_remote (*place_publish)(struct broker *b, const struct topic *topic);
    /* A publish to that topic has been appended to the outbox. */
    void (*note_outbox)(struct broker *b, struct slice topic, int64_t queue_offset);
    /* Returns whether this broker passes its producers' messages on to the session broker. */
    bool (*is_feeding)(const struct broker *b);
};

/* Without it, no topic is remote. `ops` outlives the broker. */
void mqtt_host_set_cluster(struct broker *b, const struct mqtt_cluster_ops *ops);
/* Gives up all MQTT state, because another broker holds the sessions now. The host is dormant, also
 * after a restart, and mqtt_host_activate() starts it empty. Harmless if it is dormant. */
void mqtt_host_retire(struct broker *b);
/* Lets the publishes that were put off try again, in a later turn. */
void mqtt_host_resume(struct broker *b);

/* Stores another broker's record, for which mqtt_record_is_addressed() holds, in queue 0 of
 * MQTT_FEED_TOPIC, and routes it. The copy has REAL_TOPIC and then all of the record's properties,
 * to which the caller may have added its own. `done` is as for store_append(), and waits as for a
 * producer. It also works while the engine recovers. Refused (done will not run): NOT_AVAILABLE
 * (also if the host is dormant), and as store_append(). */
err_t mqtt_host_append_fed(struct broker *b, const struct message *record, append_done *done,
                           void *ctx, struct appended *out) MUST_CHECK;

/* --- for cluster/, on the broker that the sessions leave --- */

/* Returns the offset below which the log is as durable as a producer's message must be. */
int64_t mqtt_host_confirmed(const struct broker *b);
/* Appends the message at that offset to a body of MQTT_COPY. Returns false if the store is cold. */
bool mqtt_host_read_copy(struct broker *b, int64_t log_offset, struct buf *out);
/* Disconnects all clients as a restart does, and keeps the state as it is, until
 * mqtt_host_thaw() or mqtt_host_retire(). */
void mqtt_host_freeze(struct broker *b);
/* Returns the engine that was running then; NULL if none was, or the log has lost its records. */
struct mqtt_engine *mqtt_host_frozen_engine(const struct broker *b);
/* Recovers from the log, as after a restart. Harmless unless the host is frozen. */
void mqtt_host_thaw(struct broker *b);

/* --- for cluster/, on the broker that they go to --- */

/* Both need a dormant host, and are as write_gate_append() with STORE_WAIT_DISK. */
err_t mqtt_host_append_copy(struct broker *b, const struct mqtt_copy *copy, append_done *done,
                            void *ctx, struct appended *out) MUST_CHECK;
err_t mqtt_host_mark_moved(struct broker *b, const struct mqtt_moved_checkpoint *checkpoint,
                           append_done *done, void *ctx, struct appended *out) MUST_CHECK;
/* Starts from that marker, which must be durable. Only the messages after it are routed. */
void mqtt_host_activate_moved(struct broker *b);
/* While it holds, sends to MQTT clients wait, and other appends of such messages are refused. */
void mqtt_host_hold_producers(struct broker *b, bool holds);

/* --- for inspect/ --- */

enum mqtt_host_state {
    MQTT_HOST_DORMANT,
    MQTT_HOST_RECOVERING,
    MQTT_HOST_RUNNING,
    MQTT_HOST_FAILED, /* It recovers by itself when it can: see mqtt_host_unready_reason(). */
};

struct mqtt_host_status {
    enum mqtt_host_state state;
    /* Since the broker's start. */
    int64_t recoveries, checkpoints, failures;
    int64_t last_recovery_ms;  /* How long it took. */
    int64_t replay_bytes;      /* Of the commit log, that a recovery would read now. */
    int64_t unconfirmed_bytes; /* Of the commit log, that clients wait for. */
};

struct mqtt_host_status mqtt_host_status(const struct broker *b);

/* Embedded in the caller's state. */
struct mqtt_waiter {
    /* Takes e. Errors: NOT_AVAILABLE (the engine stopped, or MQTT_WAIT_MS have passed). */
    void (*done)(struct mqtt_waiter *w, err_t e);
    struct list_node node; /* The rest is the host's. */
    int64_t log_offset, due_ms;
};

enum { MQTT_WAIT_MS = 5000 };

/* Runs `done` once, never inside this call, when all changes of the engine so far are durable. The
 * engine must be ready. */
void mqtt_host_wait(struct broker *b, struct mqtt_waiter *w);

/* Sets *out to the RocketMQ topic of an MQTT topic or filter, which borrows from it or from the
 * configuration. Returns false, with the default topic, while the cluster's answer is pending. */
bool mqtt_host_store_topic(struct broker *b, struct slice topic, struct slice *out);

#endif
