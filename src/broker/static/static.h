/* static.h - static topics: requests about a logical queue become requests about its segments, here or on other brokers.
 * Facts    docs/protocol/remoting.md 5.5
 * Shape    stands in front of broker_dispatch(): no handler knows of logical queues
 * Threads  loop */
#ifndef SKYLARK_BROKER_STATIC_STATIC_H
#define SKYLARK_BROKER_STATIC_STATIC_H

#include "broker/state.h"

/* True: the call is about a logical queue, and is taken. */
bool static_take(struct broker *b, struct call *call);
/* Now and then: forgets segments whose messages have expired, and queues that have moved on twice. */
void static_tidy(struct broker *b);

#endif
