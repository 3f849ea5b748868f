/* hosted_broker.h: the broker of a process, which is either a plain broker or a replica of a
 * failover group. Each function is that of broker/broker.h or failover/failover.h.
 */
#ifndef SKYLARK_APP_HOSTED_BROKER_H
#define SKYLARK_APP_HOSTED_BROKER_H

#include "broker/broker.h"

struct hosted_broker;

/* Returns the first failover setting, or fact of the store, that forbids the start. */
err_t hosted_broker_check(const struct config *config) MUST_CHECK;

err_t hosted_broker_new(const struct broker_options *options,
                        struct hosted_broker **out) MUST_CHECK;
void hosted_broker_stop(struct hosted_broker *hosted, void (*done)(void *ctx), void *ctx);
void hosted_broker_hurry(struct hosted_broker *hosted);
err_t hosted_broker_free(struct hosted_broker *hosted) MUST_CHECK;

void hosted_broker_scrape(struct hosted_broker *hosted, struct scrape *scrape);
void hosted_broker_health(struct hosted_broker *hosted, struct health *out);
struct addr hosted_broker_address(const struct hosted_broker *hosted);
struct local_port *hosted_broker_local_port(const struct hosted_broker *hosted);

#endif
