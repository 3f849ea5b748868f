/* mqtt.h: the MQTT 3.1, 3.1.1 and 5.0 engine: sessions, subscriptions, delivery, retained messages
 * and wills. It does no I/O: a host gives it bytes, and stores and sends for it (README.md).
 *
 * The commit log is its only storage. A message is routed when it is appended, so that memory
 * changes in the order of the log, and it is sent or acknowledged when the host confirms it.
 * Session queues hold references to records. Other changes go into journal records. Replaying the
 * messages and the journal from the start of a complete checkpoint restores the state.
 *
 * The host calls no engine function from inside an operation. Thread: the loop of `tasks`.
 */
#ifndef SKYLARK_MQTT_MQTT_H
#define SKYLARK_MQTT_MQTT_H

#include "base/addr.h"
#include "base/arena.h"
#include "base/buf.h"
#include "base/config/config.h"
#include "codec/mqtt/message.h"
#include "codec/mqtt/status.h"
#include "os/tasks.h"

struct mqtt_client;
struct mqtt_engine;

/* A record of the commit log. Its offset identifies the message. */
struct mqtt_ref {
    int64_t log_offset;
    int32_t size;
};

/* What the host stores inside a message's record, where no client can set or copy it. */
struct mqtt_seal {
    bool is_will;       /* The message is the will of the publisher's session. */
    uint16_t packet_id; /* Of a QoS 2 publish in a stored session; else 0. */
};

/* A client's login. The engine copies it, and stores the user's name and the source with a session
 * and its will. Only that user can resume or take over the session. */
struct mqtt_identity {
    struct slice user; /* Empty: no user. */
    uint64_t user_id;  /* The host's, valid in this process only. It is 0 after a replay. */
    struct addr source;
    struct slice client_id; /* The engine sets it after the login. */
};

struct mqtt_login {
    struct slice client_id, user_name, password; /* p is NULL if CONNECT has none. */
};

enum mqtt_read {
    MQTT_READ_READY,
    MQTT_READ_LATER, /* The host calls mqtt_engine_resume() when it is worth another try. */
    MQTT_READ_GONE,  /* Retention has deleted the record, or it is corrupt. */
};

/* A result of `publish` beside the reason codes: nothing was done, and the host calls
 * mqtt_engine_resume() when it is worth another try. */
enum { MQTT_PUBLISH_LATER = -1 };
/* The same, but the wait may be long, so the engine may refuse the publish instead. */
enum { MQTT_PUBLISH_OVER_QUOTA = -2 };

/* The most that is kept of a text of `explain_refusal`, with its zero byte. */
enum { MQTT_EXPLANATION_BYTES = 256 };

/* `ctx` is the engine's, and `conn` the host's handle of a client. Results of type int are MQTT 5
 * reason codes, where 0 is success. Slices that an operation returns last until the next one. */
struct mqtt_host {
    /* Sends one packet, in two parts. */
    void (*write)(void *conn, struct slice head, struct slice payload);
    /* Returns whether another PUBLISH may be sent. After false, mqtt_client_writable() follows. */
    bool (*can_write)(void *conn);
    /* The engine has finished with so many input bytes. The host bounds the rest. */
    void (*consumed)(void *conn, size_t bytes);
    /* Closes the connection after what was written. The mqtt_client is gone. */
    void (*close)(void *conn);

    /* Authenticates a CONNECT. `identity` comes with its source set. After a failure, it has
     * the user that the client claimed to be, if there is such a user. */
    int (*login)(void *ctx, void *conn, const struct mqtt_login *login,
                 struct mqtt_identity *identity);
    /* Judge a will's topic at CONNECT, a filter (without "$share/NAME/") at SUBSCRIBE, and each
     * message before it is sent. */
    int (*check_will)(void *ctx, const struct mqtt_identity *who, struct slice topic);
    int (*check_subscribe)(void *ctx, const struct mqtt_identity *who, struct slice filter);
    bool (*may_receive)(void *ctx, const struct mqtt_identity *who, struct slice store_topic,
                        struct slice topic);
    /* Charges a PUBLISH that is about to be sent. After false it waits, and the host calls
     * mqtt_engine_resume() when it is worth another try. NULL: there are no quotas. */
    bool (*charge_delivery)(void *ctx, const struct mqtt_identity *who, struct slice client_id,
                            const struct mqtt_message *message);

    /* Judges and appends a message, and sets its store_topic. The engine routes it. */
    int (*publish)(void *ctx, const struct mqtt_identity *who, struct mqtt_message *message,
                   struct mqtt_seal seal, struct mqtt_ref *out);
    /* Returns why `login`, a check or `publish` has just failed. The text is for operators, and
     * never goes to the client. The operation may be NULL. */
    const char *(*explain_refusal)(void *ctx);
    /* Appends a journal record, and returns its log offset. -1: refused; the engine then confirms
     * nothing more, and the host frees it from a timer and recovers. */
    int64_t (*append_journal)(void *ctx, struct slice record);
    enum mqtt_read (*read)(void *ctx, struct mqtt_ref ref, struct mqtt_message *out);
    /* Reads a confirmed journal record again. */
    enum mqtt_read (*read_journal)(void *ctx, int64_t log_offset, struct slice *out);
    /* The last journal record of a checkpoint has been appended. */
    void (*checkpoint_written)(void *ctx);

    /* The host's quotas; all three may be NULL. The first judges a valid CONNECT, maybe several
     * times. With `replaces`, the client ends another connection of its user. */
    bool (*admit_connection)(void *conn, const struct mqtt_identity *who, bool replaces);
    /* Judges and reports the size of all retained messages of a user. They end no slice's life. */
    bool (*admit_retained)(void *ctx, struct slice user, int64_t bytes);
    void (*count_retained)(void *ctx, struct slice user, int64_t bytes);
};

struct mqtt_engine_options {
    const struct mqtt_host *host;
    void *ctx;
    struct tasks *tasks;
    const struct config_mqtt *config; /* Outlives the engine. */
    size_t journal_record_max_bytes;  /* At least 4096. Longer entries span records. */
    int64_t clock_stepped_ms;         /* When a start last accepted a step of the clock, or 0. */
    uint64_t seed;
};

/* A new engine is empty, and is replaying until mqtt_engine_start(). */
struct mqtt_engine *mqtt_engine_new(const struct mqtt_engine_options *options);
/* Calls no operation, like a kill: the host closes the connections itself. NULL is fine. */
void mqtt_engine_free(struct mqtt_engine *engine);

/* --- recovery: the records from the start of the newest complete checkpoint, in log order --- */

/* Both may run on a worker that has the engine to itself. They use neither `tasks` nor the host.
 * The records of later, incomplete checkpoints are harmless. Errors: CORRUPT. */
err_t mqtt_engine_replay_journal(struct mqtt_engine *engine, struct slice record) MUST_CHECK;
void mqtt_engine_replay_message(struct mqtt_engine *engine, const struct mqtt_message *message,
                                struct mqtt_seal seal, struct mqtt_ref ref);
/* Ends the replay, and takes all that was replayed as confirmed. Connections that were open count
 * as interrupted. */
void mqtt_engine_start(struct mqtt_engine *engine);

/* --- the log --- */

/* Appends the journal entries that must precede the next message. The host calls it before it lets
 * a RocketMQ producer's message or batch into the log, and mqtt_engine_route() for each message
 * right afterwards. */
void mqtt_engine_order_journal(struct mqtt_engine *engine);
void mqtt_engine_route(struct mqtt_engine *engine, const struct mqtt_message *message,
                       struct mqtt_ref ref);
/* The same for a message that counts against `owner` while it is retained. */
void mqtt_engine_route_owned(struct mqtt_engine *engine, const struct mqtt_message *message,
                             struct mqtt_ref ref, struct slice owner);
/* Returns whether the limits let `owner` retain the message, and counts a refusal. */
bool mqtt_engine_may_retain(struct mqtt_engine *engine, const struct mqtt_message *message,
                            struct slice owner);
/* All records that begin below the offset are durable and readable. The offset never decreases. */
void mqtt_engine_confirm(struct mqtt_engine *engine, int64_t log_offset);
/* Tries the publishes and reads again that were put off. */
void mqtt_engine_resume(struct mqtt_engine *engine);
/* Appends all pending journal entries, and then begins a checkpoint: the whole state, as journal
 * records, a bounded part in each turn. Returns the log offset from which a replay must begin. */
int64_t mqtt_engine_begin_checkpoint(struct mqtt_engine *engine);
/* Appends all pending journal entries. For a clean stop. */
void mqtt_engine_flush_journal(struct mqtt_engine *engine);
/* Returns the lowest log offset that a queued or unacknowledged delivery needs, or INT64_MAX. */
int64_t mqtt_engine_oldest_needed(const struct mqtt_engine *engine);

/* --- moving the state to another log --- */

/* Returns the client id of a stored session, or the filter of a shared subscription, that has part
 * of its queue in the log; empty if none has. The state cannot move until then. */
struct slice mqtt_engine_find_paged(const struct mqtt_engine *engine);
/* Appends to `out`, as ascending int64_t, the lowest log offsets in [from, end) that a checkpoint
 * would refer to. Returns their number. It visits every session and retained message. */
size_t mqtt_engine_list_references(const struct mqtt_engine *engine, int64_t from, int64_t end,
                                   size_t max_count, struct buf *out);
/* Appends all pending journal entries, and stops for good. The host closes the connections itself,
 * and may then only read, export and free the engine. */
void mqtt_engine_freeze(struct mqtt_engine *engine);

struct mqtt_export {
    /* Returns the offset in the other log of a record, or of a boundary between records. It must
     * keep their order. */
    int64_t (*translate)(void *ctx, int64_t log_offset, bool is_record);
    void (*put_record)(void *ctx, struct slice record);
    void *ctx;
};

/* Writes the next journal records, at least one, of a frozen engine's checkpoint for the other
 * log. Returns false with the last ones. */
bool mqtt_engine_export(struct mqtt_engine *engine, const struct mqtt_export *export);

/* --- clients --- */

struct mqtt_client *mqtt_client_open(struct mqtt_engine *engine, void *conn,
                                     const struct addr *remote);
/* Takes one or more whole packets. `close` may run inside. */
void mqtt_client_input(struct mqtt_client *client, struct slice packets);
void mqtt_client_writable(struct mqtt_client *client);
/* The connection has ended. Input that was given before still counts, but no operation gets its
 * `conn` again. */
void mqtt_client_lost(struct mqtt_client *client);
/* The same if a server is the cause. The will waits for mqttRecoveryGraceMillis, and is discarded
 * if the client id connects within that time. */
void mqtt_client_interrupted(struct mqtt_client *client);
/* Disconnects the client with a reason code; MQTT_SERVER_SHUTTING_DOWN counts as an interruption.
 * `close` runs inside. */
void mqtt_client_disconnect(struct mqtt_client *client, int reason);

/* --- for operators; the types are those of codec/mqtt/status.h --- */

void mqtt_engine_totals(const struct mqtt_engine *engine, struct mqtt_totals *out);
/* Counts the clients, sessions, subscriptions and deliveries of one user. The rest is zero. */
void mqtt_engine_user_totals(const struct mqtt_engine *engine, struct slice user,
                             struct mqtt_totals *out);
/* Each fills one page, with bounded work. */
void mqtt_engine_list_sessions(struct mqtt_engine *engine, const struct mqtt_query *query,
                               struct arena *arena, struct mqtt_session_page *out);
void mqtt_engine_list_retained(struct mqtt_engine *engine, const struct mqtt_query *query,
                               struct arena *arena, struct mqtt_retained_page *out);
/* Returns false if there is no such session. */
bool mqtt_engine_describe_session(struct mqtt_engine *engine, struct slice client_id,
                                  struct arena *arena, struct mqtt_session_detail *out);
/* Disconnects the client, and with `discard` also deletes its session. Returns false if there is
 * no such session. */
bool mqtt_engine_kick(struct mqtt_engine *engine, struct slice client_id, bool discard);

/* A queued message takes so many bytes. All queues get one of so many parts of the memory budget;
 * a larger mqttMaxQueuedMessagesTotal takes memory beside the budget. */
enum { MQTT_QUEUED_BYTES = 24, MQTT_QUEUE_BUDGET_PARTS = 4 };

#endif
