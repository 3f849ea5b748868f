/* replica_monitor.h: checks the replicas of a simulated group from the inside.
 *
 * It samples each replica's status and disk, and keeps one copy of the log that any of them has
 * called confirmed. Violations go to the ledger, under its rules.
 */
#ifndef SKYLARK_TESTS_SIM_REPLICA_MONITOR_H
#define SKYLARK_TESTS_SIM_REPLICA_MONITOR_H

#include "sim/replica_group.h"

enum { MONITOR_EPOCHS_MAX = 1024 };

struct replica_monitor {
    struct replica_group *group;
    struct ledger *ledger;
    int min_copies;       /* that an acknowledged message must have */
    bool is_paused;       /* The hosts may belong to another group meanwhile. */
    struct buf confirmed; /* the confirmed log, from offset 0 */
    struct {
        int start; /* of the host's process; each process is compared from offset 0 */
        int64_t compared;
    } progress[GROUP_HOSTS_MAX];
    struct host *leaders[MONITOR_EPOCHS_MAX]; /* by epoch */
    int32_t last_epoch;
};

/* Begins sampling, which goes on as long as the simulation runs. */
void replica_monitor_init(struct replica_monitor *m, struct replica_group *g, int min_copies);
void replica_monitor_done(struct replica_monitor *m);
/* Checks that a message that was just acknowledged is on enough disks. */
void replica_monitor_check_copies(struct replica_monitor *m, int32_t id);
/* Compares all running replicas again from offset 0, and checks that each acknowledgement came from
 * the leader of the epoch in which `leader` has that message. */
void replica_monitor_check_all(struct replica_monitor *m, struct host *leader);

#endif
