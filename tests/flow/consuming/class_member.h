/* class_member.h: a consumer of group G for class_model.c.
 *
 * It sends the requests of the official Java push consumer, in pull or pop mode, and reports each
 * delivery to the ledger. Like that client, it keeps its queues and offsets in memory across a
 * reconnection and a change of subscription, and tries again later when a request is refused.
 */
#ifndef SKYLARK_TESTS_FLOW_CLASS_MEMBER_H
#define SKYLARK_TESTS_FLOW_CLASS_MEMBER_H

#include "flow/consuming/class_ledger.h"
#include "flow/consuming/pop_kit.h"
#include "os/random.h"

/* The retry topic is the stream after the topics. */
enum { RETRY_STREAM = TOPICS, STREAMS, HELD_MAX = 64 };
extern const char *const stream_names[STREAMS];

/* What the members of one run share. */
struct class_world {
    struct flow *flow;
    struct random random;
    struct ledger ledger;
    bool pops;            /* false: the members pull */
    bool prompt;          /* no faults; members commit after each pull */
    uint32_t fail_chance; /* percent of deliveries */
    int started_members;
    int64_t left_ms[CLASSES]; /* when a member last left each class */
};

struct pulled_queue {
    bool owned;
    int64_t offset;
};

struct held_message {
    struct popped_message popped;
    struct ledger_attempt *attempt;
};

/* Zeroes are a member that is not running. */
struct class_member {
    struct class_world *world;
    struct caller *caller;
    char client_id[16];
    int class_id;
    bool respells;
    int64_t version;
    bool registered; /* it has sent a heartbeat on this connection */
    struct pulled_queue queues[STREAMS][QUEUES];
    struct held_message held[HELD_MAX];
    size_t held_count;
};

/* Prints a line with the simulated time if the variable SEED is set. */
void class_trace(const struct class_world *w, const char *format, ...) PRINTF_LIKE(2, 3);

/* Connects with a new client id and sends the first heartbeat. */
void class_member_start(struct class_member *m, struct class_world *w, int class_id);

/* Disconnects; a clean stop first acknowledges, and commits before or after it unregisters. */
void class_member_stop(struct class_member *m, bool clean);

/* Changes the subscription of a running member, on the same connection. */
void class_member_resubscribe(struct class_member *m, int class_id);

/* Replaces the connection, without a heartbeat. */
void class_member_reconnect(struct class_member *m);

/* Sends a heartbeat, which must be accepted. */
void class_member_heartbeat(struct class_member *m);

/* Takes its share of the queues by the broker's member list. In pop mode only the retry topic
 * of the group is pulled. */
void class_member_rebalance(struct class_member *m);

/* Pulls or pops up to `batch` messages once from each of its sources. Returns whether it made
 * progress. */
bool class_member_consume(struct class_member *m, int32_t batch);

/* Commits its offsets, and acknowledges or fails the messages that it holds. */
void class_member_settle(struct class_member *m);

#endif
