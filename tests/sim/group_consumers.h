/* group_consumers.h: a pulling and a popping consumer of a simulated failover group.
 *
 * Each reads the whole topic for its own consumer group, and enters what it gets in the ledger.
 */
#ifndef SKYLARK_TESTS_SIM_GROUP_CONSUMERS_H
#define SKYLARK_TESTS_SIM_GROUP_CONSUMERS_H

#include "sim/group_client.h"

#define PULLER_GROUP "pullers"
#define POPPER_GROUP "poppers"

struct pulled_queue {
    struct group_puller *puller;
    int32_t id;
    int64_t next_offset;
    struct timer retry;
};

/* Pulls with long polling and commits periodically. After some failures it resumes at the committed
 * offset, as a consumer does after a rebalance. */
struct group_puller {
    struct group_client client;
    struct pulled_queue queues[LEDGER_QUEUES];
    struct timer commit;
};

/* Pops with long polling. It leaves some first deliveries unacknowledged, so they must return. */
struct group_popper {
    struct group_client client;
    struct timer next_pop;
    int64_t asked_ms;
};

void group_puller_init(struct group_puller *p, struct replica_group *g, int number);
void group_puller_done(struct group_puller *p);
/* Returns the header of a pull that does not wait. */
struct pull_header group_pull_header(int32_t queue, int64_t offset);
/* Returns whether the reply to a pull tells where to continue. */
bool group_pull_has_result(int32_t code);

void group_popper_init(struct group_popper *p, struct replica_group *g, int number);
void group_popper_done(struct group_popper *p);

#endif
