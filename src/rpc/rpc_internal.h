/* rpc_internal.h - what listener.c, peer.c and rpc_conn.c share. The room's own. */
#ifndef SKYLARK_RPC_RPC_INTERNAL_H
#define SKYLARK_RPC_RPC_INTERNAL_H

#include "base/log.h"
#include "net/activity.h"
#include "net/conn.h"
#include "rpc/reply_parts.h"

/* What connections of one listener, or of one peer, have in common. */
struct rpc_hub {
    struct loop *loop;
    struct conn_group group;
    struct rpc_service service;
    struct rpc_options options;
    void (*caught_up)(void *ctx); /* with the service's ctx: a connection that was behind is no longer. NULL: nobody cares */
    struct list conns;           /* open ones */
    struct timer idle_scan;
    struct frame frame;          /* the one being handled */
    int tag;
    bool is_listener;
    bool is_forwarding;          /* See rpc_peer_set_forwarding(). */
    bool closes_silent;          /* It belongs to a peer on the network (R11). */
};

struct rpc_pending;

struct rpc_conn {
    struct list_node node;       /* in the hub's conns while open */
    struct rpc_hub *hub;         /* valid while open */
    struct conn *conn;           /* NULL when closed */
    struct list waiting;         /* of the service */
    const struct frame *handled; /* The request whose handler runs now, or NULL. */
    unsigned refs;
    uint32_t unanswered;         /* calls that are not used up */
    size_t held_bytes;           /* of its requests that wait: see rpc/call_memory.h */
    struct addr remote;
    struct origin origin;        /* Owns its certificate name. */
    bool has_origin;             /* The certificate name is final. */
    bool is_relayed, is_tls_unknown;
    struct activity activity;
    char *proxy_name;
    uint32_t proxy_requests;
    int tag;
    uint64_t id;
    struct rpc_pending **pending;   /* by slot: the low 16 bits of the opaque */
    struct list in_order;        /* pending requests that end in the order in which they were made, … */
    int64_t in_order_ms;         /* … as they have this one time limit, … */
    struct timer in_order_timer; /* … and share one timer, which is never later than the first of them */
    struct timer silence;        /* Armed after a timeout with nothing received (R11). */
    uint64_t silent_at_bytes;    /* conn_received_bytes() when it was armed */
    bool silent;                 /* It was closed for that reason. */
    int32_t server_version;      /* The highest in its replies, or 0. Only of a peer on the network (R15). */
    bool has_probed;
    struct timer version_check;
    struct list spares;          /* of struct rpc_pending */
    uint32_t spare_count;
    uint32_t slots;
    uint32_t in_flight;
    uint32_t sequence;
    uint32_t generation;         /* Calls of an earlier one are abandoned. */
    bool sends_parts;            /* The other end accepts replies in parts. */
    bool accepts_parts;
    bool knows_go_away;          /* Its client retries a request that is answered with GO_AWAY. */
    bool has_polled;             /* Its client is a consumer. */
    bool is_going_away;          /* Requests are refused, and the service does not see them. */
    int64_t quiet_since_ms;      /* Valid while it is going away. */
    int32_t parts_opaque;        /* A relay may put replies of other servers between the parts. */
    struct buf parts;            /* The body so far of a reply in parts. */
    uint64_t frame_offset;       /* The bytes of all frames before the one that is handled. */
    struct stream_tap *tap;      /* The stream owns it. */
    void *data;
};

void hub_init(struct rpc_hub *h, struct loop *loop, int tag, const struct rpc_service *service, const struct rpc_options *options);
/* Closes its connections. */
void hub_done(struct rpc_hub *h);
/* The connection holds one reference while it is open. */
struct rpc_conn *rpc_conn_new(struct rpc_hub *h, struct stream *s, const struct addr *remote);
/* Returns when the oldest pending prompt request was sent; INT64_MAX if there is none. */
int64_t rpc_conn_oldest_prompt_ms(const struct rpc_conn *c);
/* Ends our pending requests with CLOSED. */
void rpc_conn_fail_pending(struct rpc_conn *c, const char *why);

/* Checks that a body of more than a frame may be copied into the output. Errors: REFUSED, BUSY. */
err_t reply_parts_check_copy(size_t bytes) MUST_CHECK;
/* Adds a received part, and counts it against the memory budget. Errors: REFUSED, BUSY. */
err_t reply_parts_append(struct buf *parts, struct slice part, bool is_forwarded) MUST_CHECK;
/* Frees what reply_parts_append() has collected, and leaves `parts` empty. */
void reply_parts_done(struct buf *parts);

#endif
