/* status.h: what the MQTT engine reports to operators. Times are those of the wall clock. */
#ifndef SKYLARK_CODEC_MQTT_STATUS_H
#define SKYLARK_CODEC_MQTT_STATUS_H

#include "base/addr.h"

/* Why a message did not reach a subscriber. */
enum mqtt_drop {
    MQTT_DROP_QUEUE_FULL,
    MQTT_DROP_EXPIRED,
    MQTT_DROP_DELETED, /* By the commit log's retention. */
    MQTT_DROP_TOO_LARGE,
    MQTT_DROP_NOT_AUTHORIZED,
    MQTT_DROP_COUNT
};

/* The limit that refused something. */
enum mqtt_limit {
    MQTT_LIMIT_SESSIONS,
    MQTT_LIMIT_SUBSCRIPTIONS,
    MQTT_LIMIT_QUEUED,
    MQTT_LIMIT_RETAINED,
    MQTT_LIMIT_STATE_BYTES,
    MQTT_LIMIT_COUNT
};

struct mqtt_totals {
    int64_t clients, sessions, subscriptions, queued, in_flight, retained, retained_bytes;
    int64_t state_bytes; /* About the size of a checkpoint. */
    /* Counters since the engine's start; the arrays of three are by QoS. */
    int64_t connects, refused_connects, protocol_errors, wills, refused_publishes, unmatched;
    int64_t dropped_inputs; /* Closed connections whose waiting packets found no room. */
    int64_t received[3], sent[3];
    int64_t dropped[MQTT_DROP_COUNT], limited[MQTT_LIMIT_COUNT];
};

struct mqtt_query {
    struct slice match;  /* A prefix of client ids, or a topic filter; empty: all. */
    struct slice cursor; /* `next` of the previous page; empty: the first page. */
    int32_t limit;       /* 1 to 1000. */
    bool connected_only;
    struct slice user; /* Only the sessions of this user; p NULL: all. */
    /* Chooses the retained messages; NULL: all. */
    bool (*shows_retained)(const void *ctx, struct slice store_topic, struct slice topic);
    const void *ctx;
};

struct mqtt_session_info {
    struct slice client_id, user;
    void *conn; /* The host's handle; NULL while the client is not connected. */
    struct addr remote;
    int32_t protocol_level; /* 4 or 5. */
    int32_t keep_alive_s;
    int64_t expiry_s;   /* 0: ends with the connection; -1: never. */
    int64_t since_ms;   /* Of the last connect or disconnect. */
    int64_t expires_ms; /* Of a session without a connection; else 0. */
    int64_t subscriptions, queued, in_flight, dropped;
    bool has_will;
};

struct mqtt_session_page {
    struct mqtt_session_info *items;
    size_t count;
    struct slice next; /* Empty after the last page. A page before it may have no items. */
};

struct mqtt_retained_info {
    struct slice topic, client_id;
    struct slice store_topic;   /* The RocketMQ topic, by which rights are judged. */
    struct slice payload_start; /* At most 256 bytes. */
    int64_t payload_bytes, expires_ms;
    int32_t qos;
};

struct mqtt_retained_page {
    struct mqtt_retained_info *items;
    size_t count;
    struct slice next;
};

struct mqtt_subscription_info {
    struct slice filter; /* As the client wrote it, with "$share/NAME/". */
    int32_t qos;
    bool no_local;
    int64_t shared_queued, shared_members;
};

/* What keeps a session's next queued message from being sent. */
enum mqtt_wait {
    MQTT_WAIT_NOTHING,
    MQTT_WAIT_OFFLINE,
    MQTT_WAIT_ACKNOWLEDGEMENTS, /* The in-flight window is full. */
    MQTT_WAIT_READER,           /* The client does not read its socket. */
    MQTT_WAIT_CONFIRMATION,
    MQTT_WAIT_DISK,
};

struct mqtt_session_detail {
    struct mqtt_session_info info;
    struct mqtt_subscription_info *subscriptions;
    size_t subscription_count;
    uint64_t identity_user_id; /* As in the session's mqtt_identity. */
    enum mqtt_wait wait;
    int32_t in_flight_max;
    int64_t dropped[MQTT_DROP_COUNT];
    struct slice will_topic;
    struct slice last_disconnect; /* Why its last connection ended, as a sentence; may be empty. */
};

#endif
