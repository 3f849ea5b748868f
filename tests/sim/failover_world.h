/* failover_world.h: a simulated failover group with its clients and checkers.
 *
 * Scenarios and the seeded model both build one, cause faults, and end with world_verify().
 * Functions that wait run the simulation, and return early after a violation.
 */
#ifndef SKYLARK_TESTS_SIM_FAILOVER_WORLD_H
#define SKYLARK_TESTS_SIM_FAILOVER_WORLD_H

#include "sim/group_consumers.h"
#include "sim/group_producer.h"

enum { WORLD_PRODUCERS = 2, WORLD_RECOVERY_MS = 60000 };

struct world {
    struct sim *sim;
    struct ledger *ledger;
    struct replica_group *group;
    struct replica_monitor monitor;
    struct group_client admin;
    bool has_clients;
    struct group_producer producers[WORLD_PRODUCERS];
    struct group_puller puller;
    struct group_popper popper;
};

/* Returns a world whose replicas are down. An acknowledgement must have `min_copies` copies. */
struct world *world_new(uint64_t seed, const struct replica_group_options *options, int min_copies);
void world_free(struct world *w);
/* The same on the caller's ledger. The caller frees `group` after world_done(). */
void world_init(struct world *w, struct ledger *ledger, const struct replica_group_options *options,
                int min_copies);
void world_done(struct world *w);
/* Creates the topic on a host, and starts the consumers and the producers, which are idle. */
void world_start_clients(struct world *w, struct host *h);
/* Starts all replicas, waits for the group to form, and starts the clients. */
void world_start(struct world *w);

/* Waits until the condition holds, which is tested every few ms. Returns whether it does. */
bool world_wait(struct world *w, bool (*condition)(void *ctx), void *ctx, int64_t limit_ms);
/* Returns whether all hosts run, agree on the leader, and are connected and in sync. */
bool world_is_whole(void *world);
/* Waits for world_is_whole(), and returns the leader. Returns NULL after recording a violation. */
struct host *world_wait_whole(struct world *w);
/* Sends one message with the first producer and waits. Returns the response code or NO_REPLY. */
int32_t world_send(struct world *w, enum message_kind kind);
/* Sends REPLICA_COMMAND to a host and waits. Returns the response code or NO_REPLY. */
int32_t world_command(struct world *w, struct host *h, const char *action, int64_t replica_id);

/* Ends all faults, and starts the hosts that are down. */
void world_heal(struct world *w);
/* Heals, and checks that the group works again and delivers everything. Then kills the leader, and
 * checks the topic and the consumer offsets on the next one. */
void world_verify(struct world *w);

#endif
