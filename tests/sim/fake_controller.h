/* fake_controller.h: Apache RocketMQ's controller for one simulated broker group.
 *
 * It grants ids, records the sync-state set, and holds the elections that replicas ask for. It
 * starts none by itself and sends no notices, so a test decides when a role changes. Call these
 * functions from outside of a turn. tests/interop/controller_group uses the real controller.
 */
#ifndef SKYLARK_TESTS_SIM_FAKE_CONTROLLER_H
#define SKYLARK_TESTS_SIM_FAKE_CONTROLLER_H

#include "failover/controller/group_view.h"
#include "rpc/rpc.h"
#include "sim/replica_group.h"

#define FAKE_CONTROLLER_PORT ":9878"

struct fake_controller {
    /* The test may change these at any time. */
    struct group_view view;
    int64_t next_id;
    const char *leader_address; /* of the leading controller; at first its own */
    int32_t refused_request;    /* 0, or the request that is answered with `refusal` */
    int32_t refusal;

    char address[ADDR_TEXT_MAX];
    uint64_t heartbeat_connections[VIEW_REPLICAS_MAX]; /* by replica id; 0: none */
    struct buf requests;
    struct rpc_service service;
    struct rpc_listener *listener;
};

/* Starts a controller that knows no replica. */
struct fake_controller *fake_controller_new(struct sim *sim, const char *ip);
/* Call it before sim_free(), and do not run the simulation afterwards. */
void fake_controller_free(struct fake_controller *c);

/* Begins the next epoch, with this replica as the master and the whole sync-state set. With -1
 * there is no master, and the set stays. */
void fake_controller_elect(struct fake_controller *c, int64_t id);
/* Returns how many requests with this code the host has sent since `requests` was cleared. */
int fake_controller_count(const struct fake_controller *c, const struct host *h, int32_t code);

#endif
