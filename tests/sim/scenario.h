/* scenario.h: steps that the scenario tests of a failover group share. Each fails the test when the
 * group does not do what the step expects. */
#ifndef SKYLARK_TESTS_SIM_SCENARIO_H
#define SKYLARK_TESTS_SIM_SCENARIO_H

#include "failover/record.h"
#include "kit/test.h"
#include "sim/failover_world.h"

#define SCENARIO_KEY "/skylark/DefaultCluster/" GROUP_BROKER_NAME

enum { SCENARIO_SEED = 1, FOREVER_MS = 3600000, ELECTION_MS = 5000 };

/* A group that is whole and has some messages. The hosts are named by their first roles. */
struct scenario {
    struct world *world;
    struct sim *sim;
    struct replica_group *group;
    struct fake_etcd *etcd;
    struct group_producer *producer; /* the one of world_send() */
    struct host *leader, *follower;
    struct host *third; /* NULL in a pair */
};

/* Starts a group with these options. An acknowledgement must have `min_copies` copies. */
struct scenario scenario_start_with(const struct replica_group_options *options, int min_copies);
/* Starts a group with SYNC_FLUSH. `min_copies` is its minInSyncReplicas, 1 or 2. */
struct scenario scenario_start(int hosts, int min_copies);
/* Returns a scenario without clients whose hosts are down. `leader` is the first of them. */
struct scenario scenario_prepare(const struct replica_group_options *options);
/* Makes a scenario of a world whose group is about to be whole, and which has its clients. */
struct scenario scenario_of(struct world *w);
/* Expects no violation, and frees everything. */
void scenario_free(struct scenario *s);
/* Runs world_verify(), and then scenario_free(). */
void scenario_finish(struct scenario *s);

/* Sends plain messages one by one, and expects each to be acknowledged. */
void scenario_send(struct scenario *s, int count);
/* Repeats a send until one is acknowledged. Returns how many ms that took. */
int64_t scenario_await_send(struct scenario *s);
/* Waits until a host other than `former` leads, and returns it. */
struct host *scenario_await_leader(struct scenario *s, const struct host *former);
/* Waits until the group is whole, and returns its leader. */
struct host *scenario_await_whole(struct scenario *s);
/* Blocks everything between a host and the other replicas, until sim_heal(). */
void scenario_cut_off(struct scenario *s, const struct host *h);

/* Returns the group's record, as etcd has it now. */
struct group_record scenario_record(struct scenario *s);
/* Replaces the record in etcd, as an operator would. */
void scenario_put_record(struct scenario *s, const struct group_record *record);
/* Returns the size of the in-sync set in etcd. */
int32_t scenario_set_size(struct scenario *s);

#endif
