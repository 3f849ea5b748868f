/* bridge_copy.h: copies the mirrors, rules and webhooks of a Skylark master to a slave.
 *
 * A slave runs none of them. It keeps them for the day on which it is made the master. The slave of
 * a Java master keeps its own. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_BRIDGE_COPY_H
#define SKYLARK_BROKER_BRIDGE_COPY_H

#include "broker/master_slave/master_client.h"

/* Embedded in its owner, who sets the first three members. */
struct bridge_copy {
    struct broker *broker;
    void (*done)(void *ctx); /* Ends each round that is not cancelled, also one that failed. */
    void *ctx;
    bool is_failing;
};

/* Starts a round. A failure is logged, and the last definitions stay. Freeing the client cancels
 * the round. */
void bridge_copy_start(struct bridge_copy *copy, struct master_client *master);

#endif
