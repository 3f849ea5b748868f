/* eviction.h: FLOW_EVICTS (README.md), for kits that start their own brokers. */
#ifndef SKYLARK_TESTS_FLOW_EVICTION_H
#define SKYLARK_TESTS_FLOW_EVICTION_H

#include "flow/flow.h"

/* Returns the options of a world whose brokers may lose their pages. */
struct sim_options flow_sim_options(uint64_t seed);

/* Call it once for each new loop of the flow. Without FLOW_EVICTS it does nothing. */
void flow_start_evicting(struct flow *f);

#endif
