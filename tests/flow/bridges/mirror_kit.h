/* mirror_kit.h: three clusters in one simulated world, and the requests that manage a mirror.
 *
 * Each cluster has a name server of its own, and all have the default cluster name. A broker is a
 * struct flow, so the functions of flow.h work on it. Thread: the test's.
 */
#ifndef SKYLARK_TESTS_FLOW_MIRROR_KIT_H
#define SKYLARK_TESTS_FLOW_MIRROR_KIT_H

#include "flow/flow.h"

#define EAST_NAMESRV "10.0.1.100:9876"
#define WEST_NAMESRV "10.0.2.100:9876"
#define NORTH_NAMESRV "10.0.3.100:9876"

enum site { EAST, WEST, NORTH, SITES };
enum { WORLD_NODES_MAX = 6 };

struct world_node {
    struct flow flow;
    char ip[16];
    char settings[512];
};

struct world_site {
    struct loop *loop;
    struct sim_fs *disk;
    struct config config;
    struct namesrv *namesrv;
    struct rpc_listener *port;
};

struct world {
    struct sim *sim;
    bool owns_sim;
    struct loop *client_loop;
    struct world_site sites[SITES];
    struct world_node nodes[WORLD_NODES_MAX];
    size_t node_count;
};

/* Starts the name servers. */
struct world *world_new(uint64_t seed);
/* The same in a world that exists, and that the caller frees afterwards. */
struct world *world_join(struct sim *sim);
void world_free(struct world *world);
/* Starts a broker. `settings` are lines of a configuration file. */
struct flow *world_start(struct world *world, enum site site, const char *name,
                         const char *settings);

enum node_end { NODE_STOP, NODE_KILL, NODE_POWER_CUT };
/* Ends a broker of a world; its disk stays. */
void node_end(struct flow *flow, enum node_end how);
/* Starts it again, with these settings added. */
void node_start(struct flow *flow, const char *settings);

/* Sends PUT_BRIDGE for the mirror "m", and returns the reply's code. `remark` may be NULL. */
int32_t mirror_put(struct flow *flow, const char *action, const char *spec, char *remark);
/* Creates the mirror "m" of all topics T*. `more` are further members, each after a comma. */
void mirror_create(struct flow *flow, const char *namesrv, const char *more);
/* Returns the JSON text at a path such as "groups.0.replay" in the status of "m"; "" if there is
 * none. It lies in the flow's arena. */
const char *mirror_status(struct flow *flow, const char *path);
/* Runs the world until that text contains `wanted`, and fails the test after two minutes. */
void mirror_await(struct flow *flow, const char *path, const char *wanted);
/* Waits until the mirror runs, and a survey that began after this call shows no lag. */
void mirror_await_caught_up(struct flow *flow);

/* Sends the messages "PREFIX0", "PREFIX1", ... with the numbers from `first` to before `end`. */
void send_numbered(struct flow *flow, const char *topic, int32_t queue_id, const char *prefix,
                   int first, int end);
/* Calls `each` for all records of a queue. Returns the queue's end. */
int64_t read_queue(struct flow *flow, const char *topic, int32_t queue_id,
                   void (*each)(void *ctx, const struct message *record), void *ctx);
/* Returns the bodies of a queue, separated by spaces, in the flow's arena. */
struct slice queue_bodies(struct flow *flow, const char *topic, int32_t queue_id);
void commit_offset(struct flow *flow, const char *group, const char *topic, int32_t queue_id,
                   int64_t offset);

#define EXPECT_STATUS(flow, path, text) EXPECT_TEXT(slice_text(mirror_status(flow, path)), text)

/* The mirror "m" of the west copies from the east, which has the topic T with two queues. */
struct two {
    struct world *world;
    struct flow *east, *west;
};

struct two two_with(const char *east_settings, const char *west_settings);
/* Creates the west's mirror, and waits until it has caught up. `more` is as for mirror_create(). */
void start_mirror(const struct two *two, const char *more);
/* Sends "pause" or "resume", and waits for the mirror's next tick. */
void switch_mirror(struct flow *flow, const char *action);
void delete_topic(struct flow *flow, const char *topic);
/* Creates or changes a topic. */
void set_queues(struct flow *flow, const char *topic, int32_t reads, int32_t writes, int32_t perm);

#endif
