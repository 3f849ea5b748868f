/* sender_state.h: the state that the sender's three files share. Internal to this module. */
#ifndef SKYLARK_REPLICATION_SENDER_STATE_H
#define SKYLARK_REPLICATION_SENDER_STATE_H

#include "net/conn.h"
#include "replication/challenge.h"
#include "replication/faults.h"
#include "replication/liveness.h"
#include "replication/sender.h"
#include "replication/throttle.h"
#include "store/replica.h"

enum {
    SEND_WINDOW_BYTES = 512 << 10, /* Nothing is added while so much is unsent. */
    PEERS_MAX = SENDER_LINKS_MAX + SENDER_HANDSHAKES_MAX,
};

/* A classic connection starts at PEER_AWAITS_START. */
enum peer_state {
    PEER_UNUSED,
    PEER_AWAITS_HELLO,
    PEER_AWAITS_PROOF,
    PEER_AWAITS_START,
    PEER_STREAMING,
};

/* One accepted connection. */
struct peer {
    enum peer_state state;
    bool is_link; /* The owner sees it. */
    struct replica_link link;
    struct sender *sender;
    struct conn *conn;
    struct liveness liveness;
    struct challenge challenge;
    int64_t next_offset;    /* Everything from the start up to here was sent. */
    int64_t last_report;    /* -1 before the first one. */
    int64_t told_confirmed; /* The confirm offset in the last frame. */
    int64_t goal_offset;    /* The log ended here at goal_ms; reaching it proves caught_up_ms. */
    int64_t goal_ms;
    int64_t stalled_ms; /* How long a write has been waiting for the peer to read. */
    struct throttle throttle;
    struct store_fetch fetch;
};

struct sender {
    struct sender_options options;
    struct buf secret;
    struct tasks *tasks;
    struct listener *listener;
    struct conn_group conns;
    /* Slots never move, so a peer may be closed while the owner walks the links. */
    struct peer peers[PEERS_MAX];
    size_t slots_used; /* No slot from this index on has been used yet. */
    uint64_t serial;
    int64_t confirmed;
    /* No follower can have a byte from here on: it was written during this sender's life, and was
     * not sent on any connection (invariant RS2). */
    int64_t unsent_from;
    struct timer tick_timer, resume_timer, confirm_timer, changed_timer;
};

/* --- sender.c --- */

/* Makes the peer a link, in place of an older one with its id. False: it was closed instead. */
bool peer_become_link(struct peer *peer);

/* Closes the connection and frees its slot. */
void peer_close(struct peer *peer, const char *reason);

/* Records a fault and closes the connection. Takes e. */
void peer_fail(struct peer *peer, enum stream_fault fault, err_t e);

/* Sends to all followers again after at most so long. */
void sender_resume_within(struct sender *sender, int64_t delay_ms);

/* --- sender_input.c --- */

/* The events of a connection, for each of the three streams. Their context is the peer. */
extern const struct conn_events classic_peer_events, epoch_peer_events, autoswitch_peer_events;

/* --- sender_output.c --- */

/* Sends a frame of the stream with epochs, and copies its body. */
void peer_send_frame(struct peer *peer, const struct epoch_frame *frame);

/* Sends as much of the log as the window and the throttle allow. It may close the peer. */
void peer_send_log(struct peer *peer);

/* Sends a frame without log bytes, unless the peer is not reading or would misread it. */
void peer_send_heartbeat(struct peer *peer);

/* Tells a follower, before it is closed, the nearest offset at which it could have started. */
void peer_send_valid_start(struct peer *peer, int64_t offset);

#endif
