/* stream_fixture.h: a leader and a follower with real stores, on a simulated network and disks,
 * and scripted peers that stand in for other programs. */
#ifndef SKYLARK_REPLICATION_STREAM_FIXTURE_H
#define SKYLARK_REPLICATION_STREAM_FIXTURE_H

#include "base/log.h"
#include "kit/sim_fs.h"
#include "kit/sim_loop.h"
#include "kit/test.h"
#include "replication/receiver.h"
#include "replication/sender.h"
#include "store/replica.h"

enum {
    FILE_BYTES = 64 << 10,
    STREAM_PORT = 10912,
    HEARTBEAT_MS = 200,
    SILENCE_MS = 1200,
    REPLICA_TIMEOUT_MS = 3000,
    SETTLE_MS = 500, /* Enough for a handshake and a few files; less than SILENCE_MS. */
};

#define LEADER_IP "10.0.0.1"
#define FOLLOWER_IP "10.0.0.2"
#define SCRIPT_IP "10.0.0.3"
#define EPOCHS_PATH "/store/epochFileCheckpoint"
#define SECRET SLICE("the secret of the group")

/* A broker as far as replication sees it. A test may change the options before it starts a part. */
struct node {
    struct stream_fixture *fixture;
    struct sim_process *process;
    struct loop *loop;
    struct sim_fs *disk;
    struct store_options store_options;
    struct sender_options sender_options;
    struct receiver_options receiver_options;
    struct store *store;
    struct sender *sender;
    struct receiver *receiver;
    struct epoch_list epochs;
    struct replication_counters counters;
    bool refuses_followers;
    int acknowledged, unacknowledged; /* Answers to appends. */
    bool is_streaming;
    enum err_code ended;
    int64_t truncate_at; /* -1 until the receiver asks for a truncation. */
};

/* One end of a connection that the test writes and reads by hand. */
struct script {
    struct stream_fixture *fixture;
    struct listener *listener;
    struct stream *stream;
    struct buf received;
    struct buf unsent;
    bool closed;
};

enum { SCRIPTS_MAX = 64 };

struct stream_fixture {
    struct sim *sim;
    struct node leader, follower;
    struct loop *script_loop;
    struct script scripts[SCRIPTS_MAX];
    size_t script_count;
    struct log_sink sink;
    struct buf log;
};

/* Opens both stores; nothing listens or connects yet. With STORE_FAILOVER the leader has begun
 * epoch 1. The leader confirms what its own disk and any one follower have. */
struct stream_fixture *stream_fixture_new(enum store_replication mode, uint64_t seed);
void stream_fixture_free(struct stream_fixture *f);

/* Starts the leader's sender and the follower's receiver, and lets them settle. */
void stream_fixture_connect(struct stream_fixture *f);

/* Fails the test unless a log line contains the text. */
void stream_fixture_expect_log(struct stream_fixture *f, const char *text);

/* Fails the test unless the follower's log has the leader's bounds and records. */
void stream_fixture_expect_copy(struct stream_fixture *f);

/* Closes the store and opens it again, as a replica or not. The sender and receiver are stopped. */
void node_reopen(struct node *node, bool is_replica);

/* Does the same for a replica, and truncates its log in between. */
void node_truncate(struct node *node, int64_t offset);

/* Cuts the power of a replica, and opens its store again. */
void node_cut_power(struct node *node);

/* Begins an epoch at the end of the node's log, and saves the list. */
void node_begin_epoch(struct node *node, int32_t epoch);

/* Appends records of about 1 KB in one turn. Their answers wait for a replica. */
void node_append(struct node *node, int count);

/* Confirms the node's whole log, as if some other follower had reported it. */
void node_confirm_all(struct node *node);

/* Deletes all log files but the last. */
void node_delete_old_files(struct node *node);

/* Each of these replaces the running part, if there is one. */
void node_start_sender(struct node *node);
void node_start_receiver(struct node *node);

/* Frees the sender and the receiver. */
void node_stop(struct node *node);

/* Returns the first link of the node's sender, or NULL. */
const struct replica_link *node_link(const struct node *node);

/* Appends the raw bytes of the node's log in [from, to). */
void node_read_log(struct node *node, int64_t from, int64_t to, struct buf *out);

/* Connects a script to the leader's sender. */
struct script *script_connect(struct stream_fixture *f);

/* Lets a script play the leader: starts the follower's receiver, and accepts its connection. */
struct script *script_accept_follower(struct stream_fixture *f);

/* Writes the bytes, and runs the simulation until they have had their effect. */
void script_send(struct script *script, struct slice bytes);

/* Stops reading, like a peer that hangs. */
void script_stop_reading(struct script *script);

#endif
