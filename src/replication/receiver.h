/* receiver.h: one connection of a follower to its leader. It checks that the two logs fit together,
 * passes the leader's bytes to the store, and reports how far they are durable.
 *
 * A receiver never reconnects: its owner frees it and makes a new one. Offsets count bytes in the
 * commit log. Thread: broker loop.
 */
#ifndef SKYLARK_REPLICATION_RECEIVER_H
#define SKYLARK_REPLICATION_RECEIVER_H

#include "net/loop.h"
#include "replication/counters.h"
#include "replication/epochs.h"
#include "replication/refetch.h"

struct receiver;
struct store;
struct tls_endpoint;

/* Slices and the path are copied. Events come from a timer, never from inside receiver_new() or the
 * store, and the receiver may be freed in any of them. */
struct receiver_options {
    struct loop *loop;
    struct fs *fs;
    struct store *store;  /* A replica. Outlives the receiver, which takes store_on_progress(). */
    struct slice address; /* The leader's replication port, as HOST:PORT. */
    int64_t heartbeat_ms; /* The leader gets a report at least this often. */
    int64_t silence_ms;   /* The connection ends after so long without a byte from the leader. */
    struct replication_counters *counters; /* Required. */
    const struct tls_endpoint *tls;        /* Outlives the receiver. NULL: plaintext. */

    /* The follower's epochs. NULL selects the classic stream, which ignores this group of fields.
     * The list becomes the leader's as soon as that is durable in the file. */
    struct epoch_list *epochs;
    const char *epochs_path;
    int64_t id;    /* This replica's id, above 0. */
    int32_t epoch; /* A leader in any other epoch is refused. */
    struct slice secret;
    bool may_drop_confirmed; /* Truncation below store_log_confirmed() is allowed. */

    /* With epochs: Apache RocketMQ's AutoSwitch stream. It ignores `secret` and may_drop_confirmed,
     * accepts a master in any epoch that is not outdated, and needs first_offset. */
    bool is_autoswitch;
    bool is_learner; /* Asks such a master never to wait for this replica. */

    /* For an empty store on the classic stream: where the master's log begins, if that log is not
     * empty. Without it a Java master sends only its last file. */
    bool has_first_offset;
    int64_t first_offset;

    /* The logs fit together, and the leader's bytes are being stored. May be NULL. */
    void (*streaming)(void *ctx);
    /* Last event: the log must be truncated to the offset before the next attempt. The offset is 0
     * if the leader has already deleted the follower's position. Never on the classic stream. */
    void (*must_truncate)(void *ctx, int64_t offset);
    /* Last event; takes e.
     *   ADDRESS, NETWORK, CLOSED      the connection failed or was closed
     *   TIMEOUT                       the leader was silent
     *   CORRUPT                       a frame or a record failed verification
     *   REFUSED                       wrong secret, another epoch, or this replica is not admitted
     *   DIVERGED                      the logs differ, and truncation cannot or may not repair it
     *   DISK_FULL, IO, NOT_AVAILABLE  the local store failed */
    void (*ended)(void *ctx, err_t e);
    void *ctx;
    /* Gets the answers to receiver_request_copy(), and is no event. May be NULL. */
    log_copy_arrived *copy;
    /* Is asked for each report, and is no event. May be NULL. It also tells how long reads from
     * etcd take, or -1. */
    bool (*is_registered)(void *ctx, int64_t *out_etcd_ms);
    /* Passes on sender_request_probe(). May be NULL. */
    void (*probe)(void *ctx, int64_t bytes);
};

/* Starts connecting. */
struct receiver *receiver_new(const struct receiver_options *options);

/* Closes the connection; no report or event follows. If the epoch file is being written, this
 * blocks until it is, so a later epochs_save() wins. NULL is fine. It removes a turn hook, so it
 * must not be called from one, such as a callback of the store. */
void receiver_free(struct receiver *receiver);

/* Asks the leader for its bytes from `log_offset` on, of the record at `record_offset`. Returns
 * false unless the receiver is streaming. */
bool receiver_request_copy(struct receiver *receiver, int64_t record_offset, int64_t log_offset);

/* Returns the end of the leader's log as far as it is known, or 0. */
int64_t receiver_leader_offset(const struct receiver *receiver);

/* Changes the options of those names. */
void receiver_set_timing(struct receiver *r, int64_t heartbeat_ms, int64_t silence_ms);

#endif
