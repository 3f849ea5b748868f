/* editor.h: clients that change the definitions which the broker groups share (README.md). */
#ifndef SKYLARK_TESTS_SIM_DEFINITIONS_EDITOR_H
#define SKYLARK_TESTS_SIM_DEFINITIONS_EDITOR_H

#include "rpc/rpc.h"
#include "sim/definitions/history.h"

struct editor {
    struct model *model;
    struct sim *sim;
    struct ledger *ledger;
    struct fake_etcd *etcd;
    int thing_count;
    int first_group;        /* 1 if group 0 may be drained, and then lacks new topics */
    int32_t epochs[GROUPS]; /* the highest that were seen */
    struct edit_history history;

    int64_t tombstone_ms;
    struct definitions *engines[GROUPS][GROUP_HOSTS_MAX]; /* valid while the host leads */

    struct rpc_peer *peers[GROUPS][GROUP_HOSTS_MAX];
    int in_flight;
    int seen[THINGS][GROUPS]; /* the numbers that were last read; -1 after a failure */

    bool may_restore; /* Otherwise the clocks jump. */
    struct fake_etcd_snapshot *snapshot;
    int snapshot_time, forking_group;
    bool is_restored; /* and some group has not joined the repair yet */
    int64_t next_election_ms[GROUPS];
    int restores;
};

static inline bool editor_uses_group(const struct editor *ed, int group)
{
    return group >= ed->first_group && !ed->model->groups[group]->is_switched_off;
}

/* requests.c */
struct request {
    int group, thing, number;
    /* `reply` is NULL if there is none. */
    void (*done)(struct editor *ed, const struct request *r, const struct frame *reply);
    void *subject;
    struct host *host; /* NULL: the leader, which must exist */
};

void requests_open(struct editor *ed);
void requests_close(struct editor *ed);
/* Returns NULL unless a running replica leads the highest epoch so far. */
struct host *editor_find_leader(struct editor *ed, int group);
void editor_request(struct editor *ed, struct request_text text, struct request r);
void requests_wait(struct editor *ed);

/* clients.c: each does nothing if the group has no leader. */
void editor_change(struct editor *ed, int thing, int group, enum action action);
void editor_read(struct editor *ed, int thing, int group);
void editor_send(struct editor *ed, int thing, int group);
void editor_pull_all(struct editor *ed, int thing, int group);
/* Does for one group what `cluster repair --replicas` does, also if it has no leader. */
void editor_repair(struct editor *ed, int group);

/* faults.c */
/* Starts one replica of the last group, and the others after etcd has lost its record. */
void faults_split_last_group(struct editor *ed);
void editor_take_snapshot(struct editor *ed);
void editor_restore_etcd(struct editor *ed);

/* hooks.c */
/* Returns whether all groups have a leader that follows etcd, with the same pairs as etcd. */
bool copies_equal_etcd(struct editor *ed);

#endif
