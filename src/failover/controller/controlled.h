/* controlled.h: one replica of a broker group under Apache RocketMQ's controller.
 *
 * It takes the place of a broker in the process, and runs a master or a slave as the controller
 * says. README.md has the states and invariants. Thread: the loop in the options. Creating and
 * freeing block, and so does a change of role while it opens or closes the store.
 */
#ifndef SKYLARK_FAILOVER_CONTROLLED_H
#define SKYLARK_FAILOVER_CONTROLLED_H

#include "broker/broker.h"

struct controlled;

/* Opens the store, listens, and starts joining the group. From then on brokerId and brokerRole in
 * the configuration follow the controller, as on a Java broker. */
err_t controlled_new(const struct broker_options *broker, struct controlled **out) MUST_CHECK;

/* Unregisters from the name servers and drains. `done` then runs on the loop. */
void controlled_stop(struct controlled *node, void (*done)(void *ctx), void *ctx);

/* Closes the store and frees the replica. NULL is fine. */
err_t controlled_free(struct controlled *node) MUST_CHECK;

/* Fills in the metrics page and sends it back, as broker_scrape() does. */
void controlled_scrape(struct controlled *node, struct scrape *scrape);

/* A master is ready when it takes messages, and a slave when it is in the sync-state set. */
void controlled_health(struct controlled *node, struct health *out);

/* Returns the address of the main port. */
struct addr controlled_address(const struct controlled *node);

/* Returns the port for other loops of the process. It is valid until controlled_free(). */
struct local_port *controlled_local_port(const struct controlled *node);

#endif
