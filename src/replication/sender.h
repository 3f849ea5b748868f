/* sender.h: the leader's side of replication. It listens for followers, sends each one the commit
 * log from where that follower needs it, and verifies the offsets that they report.
 *
 * The sender confirms nothing itself: its owner reads the links and calls store_confirm(). Offsets
 * count bytes in the commit log. Thread: broker loop.
 */
#ifndef SKYLARK_REPLICATION_SENDER_H
#define SKYLARK_REPLICATION_SENDER_H

#include "net/loop.h"
#include "replication/counters.h"
#include "replication/epochs.h"
#include "replication/refetch.h"

struct sender;
struct store;
struct tls_endpoint;

enum {
    SENDER_LINKS_MAX = 32,      /* Followers at a time; further ones are refused. */
    SENDER_HANDSHAKES_MAX = 16, /* Connections that are no link yet; the oldest gives way. */
};

/* The connection of one follower. A classic connection becomes a link with its first report, and
 * any other when it has authenticated. */
struct replica_link {
    int64_t id;      /* 0 on the classic stream. Otherwise a new link replaces one of its id. */
    uint64_t serial; /* Unique within the sender; a newer connection has a higher number. */
    struct addr remote;
    const char *certificate_name; /* Of its verified TLS certificate, or NULL. */
    int64_t offset;   /* The follower has the log up to here; -1 before the first valid report. */
    int64_t began_ms; /* Monotonic time at which the connection became a link. */
    int64_t heard_ms; /* Monotonic time of the last frame from the follower. */
    /* The latest monotonic time at which the log ended at or below `offset`; 0 if none is known. */
    int64_t caught_up_ms;
    int64_t silent_ms;  /* The sum of its silences that lasted two heartbeats or more. */
    bool is_learner;    /* On the AutoSwitch stream: it asks never to be waited for. */
    bool lacks_space;   /* Its disk is too full for it to take sends as a leader. */
    bool is_registered; /* It has space, and reaches a name server. Older followers never say so. */
    int64_t etcd_ms;    /* With `is_registered`: how long its reads from etcd take. */
    bool has_compacted; /* It has said that it lacks no older message of a compacted topic. */
};

struct sender_options {
    struct loop *loop;
    struct store *store; /* Outlives the sender, which takes its store_on_progress(). */
    struct addr listen;
    const struct tls_endpoint *tls;  /* Outlives the sender. NULL: plaintext. */
    const struct epoch_list *epochs; /* Borrowed, and not empty. NULL selects the classic stream. */
    struct slice secret;             /* Copied. Followers must know it; not used if classic. */
    bool is_autoswitch;              /* With epochs: Apache RocketMQ's stream, without a secret. */
    int64_t heartbeat_ms;            /* An idle link gets a frame at least this often. */
    int64_t silence_ms;              /* A connection without a frame for so long is closed. */
    int64_t batch_bytes;             /* The most log bytes in a frame; at most 512 KiB are used. */
    /* A follower that connects further behind than this gains so much per second. 0: no limit. */
    int64_t catch_up_bytes_per_second;
    struct replication_counters *counters; /* Required. */
    /* Decides whether a peer may follow: when a classic connection is accepted, or when any other
     * has authenticated. A classic one is judged before its TLS handshake, so it has no
     * certificate name yet. NULL admits all. It must not free the sender. */
    bool (*admit)(void *ctx, const struct replica_link *link);
    /* Announces a report, a new or closed link, or progress of the store. It may run inside the
     * store's listener, and must not free the sender. */
    void (*changed)(void *ctx);
    void *ctx;
    log_copy_arrived *copy; /* Gets the answers to sender_request_copy(). May be NULL. */
};

/* Starts listening. Errors: ADDRESS, NETWORK. */
err_t sender_new(const struct sender_options *options, struct sender **out) MUST_CHECK;

/* Closes all connections, without a callback. NULL is fine. It removes a turn hook, so it must not
 * be called from one, such as a callback of the store. */
void sender_free(struct sender *sender);

/* Returns the address that the sender listens at. */
struct addr sender_address(const struct sender *sender);

/* Returns the next link, or NULL after the last. *at starts at 0. Links may be dropped meanwhile.
 * The pointer is valid until control returns to the loop. */
const struct replica_link *sender_next(const struct sender *sender, size_t *at);

/* Closes the link of a replica id, if there is one. `changed` follows in a later turn. */
void sender_drop(struct sender *sender, int64_t id);

/* Closes a link that sender_next() returned. `changed` follows in a later turn. */
void sender_drop_link(struct sender *sender, const struct replica_link *link);

/* Asks a follower for its bytes from `log_offset` on, of the record at `record_offset`. Returns
 * false if that follower has no stream. */
bool sender_request_copy(struct sender *sender, int64_t id, int64_t record_offset,
                         int64_t log_offset);

/* Asks a follower that `is_registered` to time an upload of `bytes`, which may raise `etcd_ms`. */
void sender_request_probe(struct sender *sender, int64_t id, int64_t bytes);

/* Each changes the options of those names, also for the followers that are connected. */
void sender_set_timing(struct sender *sender, int64_t heartbeat_ms, int64_t silence_ms);
void sender_set_rate(struct sender *sender, int64_t batch_bytes, int64_t catch_up_bytes_per_second);

/* Sets the confirm offset, which never goes back. Followers get it with the next frame, and within
 * 2 ms if there is none. The classic stream does not carry it. */
void sender_set_confirmed(struct sender *sender, int64_t offset);

#endif
