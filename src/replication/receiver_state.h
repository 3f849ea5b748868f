/* receiver_state.h: the state that the receiver's three files share. Internal to this module. */
#ifndef SKYLARK_REPLICATION_RECEIVER_STATE_H
#define SKYLARK_REPLICATION_RECEIVER_STATE_H

#include "net/conn.h"
#include "os/saver.h"
#include "replication/challenge.h"
#include "replication/faults.h"
#include "replication/liveness.h"
#include "replication/overlap.h"
#include "replication/receiver.h"
#include "store/replica.h"

/* In the order of a connection. The classic stream skips the states that need epochs. */
enum receiver_state {
    RECEIVER_CONNECTING,
    RECEIVER_AWAITS_CHALLENGE,
    RECEIVER_AWAITS_HANDSHAKE,
    RECEIVER_COMPARING, /* The leader is sending the overlap. */
    RECEIVER_SAVING,    /* The leader's epochs are being saved; nothing is read meanwhile. */
    RECEIVER_STREAMING,
    RECEIVER_ENDED,
};

struct receiver {
    struct receiver_options options;
    char *address;
    struct buf secret;
    struct tasks *tasks;
    enum receiver_state state;

    struct connect *connect;
    struct conn_group conns;
    struct conn *conn;
    struct liveness liveness;
    uint64_t ticked_bytes; /* The connection had received so much at the last tick. */
    struct timer start_timer, tick_timer, event_timer, backfill_timer;

    struct overlap overlap;
    struct store_fetch fetch;
    int fruitless_fetches;

    struct challenge challenge;
    struct epoch_list leader_epochs;
    struct saver saver;
    struct saver_waiter saved;
    struct buf held_bytes; /* The bytes before `position` that wait for the epoch file. */

    int64_t start;           /* The offset from which the stream was requested. */
    int64_t position;        /* The offset that the next frame must have. */
    int64_t reported;        /* -1 until something is promised. */
    int64_t wanted_tier_end; /* As last told to the leader. */
    int64_t leader_end;
    int64_t leader_confirmed;

    bool owes_streaming_event;
    err_t error;         /* The argument of `ended`. */
    int64_t truncate_at; /* The argument of `must_truncate`, if there is no error. */
};

/* --- receiver.c --- */

/* Closes the connection, and schedules `ended`. Takes e. */
void receiver_end(struct receiver *receiver, err_t e);

/* Records a fault, then does the same. Takes e. */
void receiver_fail(struct receiver *receiver, enum stream_fault fault, err_t e);

/* Closes the connection, and schedules `must_truncate`. */
void receiver_end_for_truncation(struct receiver *receiver, int64_t offset);

/* Ends the connection after bytes that are no valid frame. Takes e. */
void receiver_reject_frame(struct receiver *receiver, err_t e);

/* Schedules `streaming`. */
void receiver_announce_streaming(struct receiver *receiver);

/* Sends a frame of the stream with epochs that has no body. */
void receiver_send_frame(struct receiver *receiver, const struct epoch_frame *frame);

/* --- receiver_handshake.c --- */

/* Speaks first on a new connection whose local address is given. */
void receiver_greet(struct receiver *receiver, const struct addr *local);

/* Handles a CHALLENGE, REFUSAL or HANDSHAKE. */
void receiver_take_handshake_frame(struct receiver *receiver, const struct epoch_frame *frame);

/* --- receiver_autoswitch.c --- */

/* Speaks first on a new connection. */
void receiver_greet_autoswitch(struct receiver *receiver);

/* Handles a frame. ctx is the receiver. */
void receiver_take_autoswitch_frame(void *ctx, uint8_t *p, size_t n);

/* Ends the connection because the logs differ, for a truncation if that can help. Takes e. */
void receiver_diverge_autoswitch(struct receiver *receiver, err_t e);

/* --- receiver_stream.c --- */

/* Asks the leader for the log from that offset on. */
void receiver_request_log(struct receiver *receiver, int64_t start);

/* Handles a frame of the classic stream. */
void receiver_take_classic_frame(struct receiver *receiver, int64_t offset, struct slice body);

/* Handles a TRANSFER. */
void receiver_take_transfer(struct receiver *receiver, const struct epoch_frame *frame);

/* Repeats the last report, as a heartbeat. */
void receiver_send_report(struct receiver *receiver);

/* Returns whether the store takes writes. If not, the receiver has ended. */
bool receiver_check_store(struct receiver *receiver);

/* Reports new durable bytes, or ends if the store has failed. ctx is the receiver. */
void receiver_follow_store(void *ctx);

#endif
