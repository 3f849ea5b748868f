/* state.h: the engine's data. The invariants M1, M2, ... are those of ../README.md. */
#ifndef SKYLARK_MQTT_STATE_STATE_H
#define SKYLARK_MQTT_STATE_STATE_H

#include "base/map.h"
#include "codec/mqtt/packet.h"
#include "mqtt/index/filter_tree.h"
#include "mqtt/index/retained.h"
#include "mqtt/mqtt.h"
#include "mqtt/state/slots.h"
#include "os/random.h"

/* A session expiry that means "never". */
#define EXPIRY_NEVER UINT32_MAX

/* A journal record that holds entries of a queue (M12). */
struct page {
    int64_t log_offset;
    int64_t count;  /* Of messages, with those of the pages in it. */
    uint32_t level; /* 1 if it holds deliveries; else 1 more than that of its pages. */
};

/* One message for one session or group. In a queue it may stand for a page instead, and then has
 * the log offset of the page's first message. */
struct delivery {
    int64_t log_offset;
    int32_t size;
    uint32_t qos : 2, retain : 1, is_page : 1;
    uint32_t id_count : 28; /* Of subscription identifiers. */
    union {
        uint32_t id;       /* If there is one. */
        uint32_t *ids;     /* If there are more; owned. */
        struct page *page; /* Owned. */
    };
};

/* Deliveries that have not been started, by ascending log offset (M4). */
struct queue {
    struct ring deliveries;
    int64_t weight; /* What counts against the limits: deliveries, and long lists of identifiers. */
    bool full;      /* Routing drops messages. It is state, so that a replay drops the same (M3). */
    bool is_held;   /* A quota or missing rights have held it up since it was last empty. */
    uint32_t growth; /* About how many entries it has got since it joined engine->long_queues. */
    int64_t paged_extra; /* The messages in its pages, less one for each page. */
    uint32_t page_count;
};

/* The slot may have been freed or reused since. */
struct long_queue {
    uint32_t slot;
    bool is_group;
};

/* A delivery that has been started. One of QoS 0 is here only while it waits to be sent. */
struct flight {
    struct delivery delivery;
    uint64_t ticket;   /* It is not sent before this ticket is confirmed. */
    uint64_t group_id; /* Of the group that it came from, or 0. */
    uint16_t packet_id;
    bool maybe_sent;   /* The client may have got the PUBLISH. */
    bool released;     /* PUBREC has arrived. */
    bool release_sent; /* PUBREL has been queued on this connection. */
};

/* What the filter tree holds: a subscription that is not shared, or a group. */
struct route_target {
    struct filter_entry entry;
    bool is_group;
    uint64_t routing; /* The last one that has matched it. */
};

/* The subscriptions of all sessions to one "$share/NAME/FILTER". */
struct group {
    struct route_target target;
    uint64_t id;
    uint32_t slot;
    uint32_t member_count, online_count;
    struct list members;
    struct list available; /* The members that may be able to take a message, next one first. */
    struct list_node run_node, deferred_node;
    struct queue queue;
    int64_t refused_end; /* No member has a higher one. */
    struct slice filter; /* With "$share/NAME/". */
};

/* The retained messages that a subscription is still owed. */
struct pending_retained {
    struct list_node node;
    struct subscription *subscription;
    struct retained_scan scan;
    int64_t end_offset; /* Messages from here on came after the SUBSCRIBE, and are routed. */
    uint64_t ticket;
};

struct subscription_options {
    uint32_t identifier; /* 0: none. */
    uint8_t qos;
    bool no_local, retain_as_published;
};

struct subscription {
    struct list_node node; /* In its session. */
    struct session *session;
    struct group *group; /* NULL unless it is shared. */
    union {
        struct route_target target;
        struct {
            struct list_node member_node, available_node, shared_node;
            uint64_t ticket;     /* Of its SUBACK. */
            int64_t refused_end; /* It has refused the queued messages below this log offset. */
        };
    };
    struct pending_retained *pending;
    struct subscription_options options;
    struct slice filter;
};

struct will {
    struct mqtt_message message; /* Its bytes follow the struct. */
    uint32_t delay_s;
    uint32_t message_expiry_s; /* 0: never. */
};

struct session {
    /* Routing reads these. */
    struct mqtt_client *client;
    struct queue queue;
    uint32_t match_index; /* Into engine->matches, if that entry points back. */
    uint32_t expiry_s;
    struct slice client_id;

    struct ring flights; /* struct flight, in the order in which they were started. */
    int64_t flight_weight;
    uint16_t packet_id;    /* The last one given out. */
    uint16_t free_ids;     /* So many after it are known to be unused. */
    struct buf received;   /* uint16_t, sorted: the client's QoS 2 ids that await PUBREL. */
    struct list retaining; /* struct pending_retained, oldest first. */
    struct list shared;    /* The shared subscriptions. */

    struct list subscriptions;
    struct map *by_filter; /* Only for a session with many subscriptions. */
    uint32_t subscription_count;

    uint64_t id;
    uint32_t slot;
    bool journaled; /* The journal knows it (M5). */
    bool connected; /* Without a client: the connection was interrupted (M13). */
    uint8_t version;
    uint16_t keep_alive_s;
    struct mqtt_identity identity;
    int64_t since_ms;
    struct will *will;
    struct pool_claim claim;      /* Its part of engine->session_bytes, in state_pool. */
    struct pool_claim slot_claim; /* In session_pool. */

    int64_t due_ms;      /* Monotonic. */
    uint32_t heap_place; /* Index in engine->deadlines plus 1; 0: no deadline. */
    const char *last_disconnect;
    int64_t dropped[MQTT_DROP_COUNT];
};

enum client_state {
    CLIENT_NEW,
    CLIENT_CONNECTED,
    CLIENT_CLOSING, /* It has no session, and is closed after its last reply. */
};

struct mqtt_client {
    struct mqtt_engine *engine;
    void *conn; /* NULL once the connection is lost. */
    struct session *session;
    struct list_node run_node; /* In engine->ready or engine->waiting. */
    enum client_state state;
    enum mqtt_version version;
    uint32_t max_packet_bytes;
    uint32_t window;     /* The most deliveries that may be in flight. */
    uint32_t sent_count; /* So many of the oldest flights have been sent on this connection. */
    uint32_t unanswered; /* QoS 1 and 2 publishes that count against our Receive Maximum. */
    uint64_t connack_ticket;
    bool blocked;          /* can_write has returned false. */
    bool groups_first;     /* Alternates, so that neither groups nor the own queue starve. */
    bool releases_due;     /* Flights of an earlier connection may still need their PUBREL. */
    bool is_refusal_noted; /* The handler has recorded the refusal that ends the client. */
    bool reading;          /* A read has been put off. */
    bool input_deferred;   /* Its next packet waits for mqtt_engine_resume(). */
    bool may_set_expiry;   /* CONNECT has asked for a session expiry. */
    bool is_bridge;        /* It gets no echo of its messages, and gets the retain flag. */
    bool was_taken_over;   /* A takeover has closed its connection. */
    bool was_interrupted;  /* It has lost its connection with its gateway. */
    bool has_successor;    /* A CONNECT with its client id waits for its end. */
    bool output_deferred;  /* Its next delivery waits for mqtt_engine_resume(). */
    bool is_over_quota;    /* The deferred packet is a publish that waits for its quota. */
    bool has_had_turn;     /* It has published or received since it was last resumed. */
    size_t passed_bytes;   /* So much of `input` has no packet that may overtake that publish. */
    struct buf replies;
    struct buf input;  /* Packets that had to wait. */
    size_t lost_bytes; /* The size of `input` when the connection was lost. */
    int64_t last_input_ms;
    struct slice *aliases;         /* NULL, or TOPIC_ALIAS_MAX topics. */
    struct pool_claim alias_claim; /* Their part of engine->session_bytes, in state_pool. */
    struct list_node throttled_node, deferred_node, node;
    struct addr remote;
};

struct journal {
    struct buf pending; /* Entries that have not been appended. */
    bool urgent;        /* They must precede the next message (M2). */
    bool flush_is_near;
    struct timer timer;
    struct buf record;
    const struct mqtt_export *export; /* Set inside mqtt_engine_export(). */

    /* Each message and each batch of entries gets the next ticket when it is appended. */
    uint64_t issued, confirmed;
    uint64_t barrier;        /* The ticket of the latest urgent entry. */
    struct ring unconfirmed; /* One item per ticket. */
    int64_t unconfirmed_bytes, unconfirmed_fan_out;
    int64_t confirmed_offset;

    struct buf batch;          /* In a replay: the records of a batch so far. */
    struct map sessions_by_id; /* In a replay. */
    bool in_batch;
};

struct checkpoint {
    struct timer timer;
    uint32_t next_group, group_end, next_session, session_end;
    struct retained_scan scan;
    size_t step_size;
};

struct mqtt_engine {
    const struct mqtt_host *host;
    void *ctx;
    struct tasks *tasks;
    const struct config_mqtt *config;
    size_t journal_record_max_bytes;
    int64_t clock_stepped_ms;
    struct random random;
    bool replaying;
    bool failed; /* The host has refused a journal record. */

    uint64_t last_id;    /* Sessions and groups share one range of ids. */
    int64_t routed_end;  /* All known messages begin below this log offset. */
    uint64_t routings;   /* Counts the messages that were routed. */
    struct map sessions; /* By client id. */
    struct map groups, groups_by_id;
    struct slots session_slots, group_slots;
    struct list clients;
    struct filter_tree *filters;
    struct retained_set *retained;
    struct map retained_by_offset; /* Those that a flight may refer to. */
    struct message_cache *cache;

    struct list ready, ready_groups;       /* Have work to do. */
    struct list waiting, waiting_groups;   /* For a confirmation. */
    struct list deferred, deferred_groups; /* For mqtt_engine_resume(). */
    struct list throttled;                 /* Until less of the log is unconfirmed. */
    int64_t budget;                        /* Steps until the loop gets a turn. */
    struct list paused;                    /* By throttled_node; until `input_budget` is renewed. */
    int64_t input_budget; /* The same for input and routing, so that neither starves deliveries. */
    struct timer run_timer;
    struct ring long_queues; /* struct long_queue; they are paged in the next turn. */

    struct ring deadlines; /* struct session *: a binary heap by due_ms. */
    struct timer deadline_timer;
    int64_t deadline_timer_ms;
    struct timer sweep_timer;
    uint32_t sweep_session, sweep_group;

    struct journal journal;
    struct checkpoint checkpoint;

    struct mqtt_totals totals;
    int64_t queued_weight, flight_weight, session_bytes;
    struct pool session_pool, state_pool, retained_pool;
    size_t counted_bytes;  /* Against the memory budget. */
    int64_t excess_weight; /* The part of queued_weight above the queues' reserves. */
    size_t page_count;     /* Of all queues. */
    size_t held_bytes;     /* The input that waits in all clients. */
    size_t lost_bytes;     /* The sum of the clients' lost_bytes. */
    int64_t limit_logged_ms[MQTT_LIMIT_COUNT];

    /* Scratch space, so that the hot path allocates nothing. */
    struct buf matches, match_ids, packet, properties, forwarded;
};

/* A durable session outlives its connection, so its subscriptions and deliveries are journaled. */
static inline bool session_is_durable(const struct session *session)
{
    return session->expiry_s > 0;
}

/* Adds to the bytes that mqttMaxSessionStateBytes limits; a negative number gives bytes back. */
static inline void count_state_bytes(struct mqtt_engine *engine, struct pool_claim *claim,
                                     int64_t bytes)
{
    engine->session_bytes += bytes;
    pool_claim_add(claim, bytes);
}

static inline bool ticket_is_confirmed(const struct mqtt_engine *engine, uint64_t ticket)
{
    return ticket <= engine->journal.confirmed;
}

static inline bool delivery_is_confirmed(const struct mqtt_engine *engine,
                                         const struct delivery *delivery)
{
    int64_t last = rarely(delivery->is_page) ? delivery->page->log_offset : delivery->log_offset;
    return last < engine->journal.confirmed_offset;
}

/* Makes a map key of a number. */
static inline struct slice number_key(const void *number)
{
    return slice_of(number, sizeof(uint64_t));
}

/* Adds a node unless it is in some list. */
static inline void list_add_once(struct list *list, struct list_node *node)
{
    if (!list_linked(node)) list_add(list, node);
}

static inline void list_move_to_end(struct list *list, struct list_node *node)
{
    list_remove(node);
    list_add(list, node);
}

/* Copies bytes to *room, and advances it: for several slices in one allocation. */
static inline struct slice place_bytes(uint8_t **room, struct slice bytes)
{
    struct slice copy = slice_of(*room, bytes.n);
    *room = slice_move(*room, bytes);
    return copy;
}

#endif
