/* model.h: one seeded run of three broker groups that share their definitions (README.md). */
#ifndef SKYLARK_TESTS_SIM_DEFINITIONS_MODEL_H
#define SKYLARK_TESTS_SIM_DEFINITIONS_MODEL_H

#include "rpc/rpc.h"
#include "sim/definitions/history.h"
#include "sim/replica_group.h"

#define ROOT_USER "root"
#define ROOT_PASSWORD "password-of-root"

enum bug {
    BUG_NONE,
    BUG_REPAIR_SKIPS_TOMBSTONES,
    BUG_ABSENCE_DELETES,
    BUG_SUCCESSOR_FORGETS_DELETION,
    BUG_COUNT
};

struct model {
    struct sim *sim;
    struct ledger *ledger;
    struct fake_etcd *etcd;
    struct replica_group *groups[GROUPS];
    int32_t epochs[GROUPS]; /* the highest that were seen */
    struct history history;

    enum bug bug;
    int64_t tombstone_ms;
    struct definitions *engines[GROUPS][GROUP_HOSTS_MAX]; /* valid while the host leads */

    struct signer *signer;
    struct rpc_peer *peers[GROUPS][GROUP_HOSTS_MAX];
    int in_flight;
    int seen[THINGS][GROUPS]; /* the numbers that were last read; -1 after a failure */

    bool may_restore; /* Otherwise the clocks jump. */
    struct fake_etcd_snapshot *snapshot;
    int snapshot_time, forking_group;
    bool is_restored; /* and some group has not joined the repair yet */
    int64_t next_election_ms[GROUPS];
    int restores, repairs;
};

static inline int model_draw(struct model *m, int limit)
{
    return (int)random_below(sim_random(m->sim), (uint32_t)limit);
}

/* requests.c */
struct request {
    int group, thing, number;
    /* `reply` is NULL if there is none. */
    void (*done)(struct model *m, const struct request *r, const struct frame *reply);
    void *subject;
    struct host *host; /* NULL: the leader, which must exist */
};

void requests_open(struct model *m);
void requests_close(struct model *m);
/* Returns NULL unless a running replica leads the highest epoch so far. */
struct host *find_leader(struct model *m, int group);
void request_send(struct model *m, struct request_text text, struct request r);
void requests_wait(struct model *m);

/* clients.c: each does nothing if the group has no leader. */
void client_change(struct model *m, int thing, int group, enum action action);
void client_read(struct model *m, int thing, int group);
void client_send(struct model *m, int thing, int group);
void client_pull_all(struct model *m, int thing, int group);
/* Does for one group what `cluster repair --replicas` does, also if it has no leader. */
void client_repair(struct model *m, int group);

/* faults.c */
void faults_inject_one(struct model *m);
/* Starts one replica of the last group, and the others after etcd has lost its record. */
void faults_split_last_group(struct model *m);
void faults_heal(struct model *m);
void take_snapshot(struct model *m);

/* hooks.c */
void hooks_attach(struct model *m);
/* Returns whether all groups have a leader that follows etcd, with the same pairs as etcd. */
bool copies_equal_etcd(struct model *m);

#endif
