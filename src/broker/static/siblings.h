/* siblings.h - asking brokers by name, this one included. Addresses of their masters come from the name servers.
 * Threads  loop */
#ifndef SKYLARK_BROKER_STATIC_SIBLINGS_H
#define SKYLARK_BROKER_STATIC_SIBLINGS_H

#include "broker/state.h"

/* A request with a header; a body must stay valid until `done`. Its time limit is forwardTimeout. `done` runs once, maybe before this returns. */
void siblings_ask(struct broker *b, struct slice name, const struct rpc_request *r);
/* After the registration has stopped, which ends the lookups. Pending requests end with CLOSED. */
void siblings_end(struct broker *b);

#endif
