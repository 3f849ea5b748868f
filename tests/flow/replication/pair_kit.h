/* pair_kit.h: a name server and the brokers of one brokerName, each on a simulated machine.
 *
 * Each broker is a `struct flow`, so the functions of flow.h that make requests work on it. Those
 * that start or stop a broker do not. Thread: the test's.
 */
#ifndef SKYLARK_TESTS_FLOW_PAIR_KIT_H
#define SKYLARK_TESTS_FLOW_PAIR_KIT_H

#include "base/log.h"
#include "codec/body/body_replication.h"
#include "flow/flow.h"

enum {
    PAIR_NODES = 3,
    PAIR_HA_PORT = 10912,
    PAIR_LOG_FILE_BYTES = 65536,
    PAIR_SETTLE_MS = 12000, /* Enough for a slave to connect and to copy the metadata twice. */
};

#define PAIR_NAMES_IP "10.0.0.8"
#define PAIR_CLIENT_IP "10.0.0.9"
#define AS_SYNC_MASTER "brokerRole=SYNC_MASTER\ninSyncReplicas=2\n"
#define AS_SLAVE "brokerRole=SLAVE\nbrokerId=1\nslaveReadEnable=true\n"

struct pair_world {
    struct sim *sim;
    struct loop *client_loop;
    struct loop *names_loop;
    struct sim_fs *names_disk;
    struct config names_config;
    struct namesrv *namesrv;
    struct rpc_listener *names_port;
    struct flow nodes[PAIR_NODES]; /* Node N runs on 10.0.0.(N + 1). */
    struct log_sink sink;
    struct buf log;
};

/* Starts the name server. */
struct pair_world *pair_new(void);

/* Starts the name server with the keys of a properties text. */
struct pair_world *pair_new_with(const char *settings);

/* Stops all that still runs. */
void pair_free(struct pair_world *w);

/* Keeps the log lines of all servers from now on, and forgets the earlier ones. */
void pair_listen(struct pair_world *w);
/* Returns how often the text occurs in those lines. */
int pair_count_logged(const struct pair_world *w, const char *text);

/* Starts the broker of a node on the disk that it had before. `settings` is a properties text. */
struct flow *pair_start(struct pair_world *w, int node, const char *settings);

/* Stops a broker cleanly. */
void pair_stop(struct flow *f);

/* Stops a broker as its process does on a signal. Returns how long it waited for others, in ms. */
int64_t pair_shut_down(struct flow *f);
/* Ends a broker by a power cut. */
void pair_cut_power(struct flow *f);

/* Gives a stopped broker an empty disk. */
void pair_wipe(struct flow *f);

/* Returns the broker's answer to GET_REPLICATION_STATUS, which lies in the flow's arena. */
struct replication_status pair_status(struct flow *f);

/* Returns whether the broker reports itself as ready. */
bool pair_is_ready(struct flow *f);

/* Returns the bodies of queue 0 of a topic, separated by blanks. Valid until the next call. */
struct slice pair_bodies(struct flow *f, const char *topic);

/* Commits an offset of group G for queue 0 of a topic. */
void pair_commit(struct flow *f, const char *topic, int64_t queue_offset);

/* Returns whether the broker's table has the topic. */
bool pair_has_topic(struct flow *f, const char *topic);

#endif
