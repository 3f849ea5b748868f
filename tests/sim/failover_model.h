/* failover_model.h: one seeded run of a failover group under random faults.
 *
 * The seed chooses the size of the group, its settings and every fault. ledger.h has the rules.
 */
#ifndef SKYLARK_TESTS_SIM_FAILOVER_MODEL_H
#define SKYLARK_TESTS_SIM_FAILOVER_MODEL_H

#include <stdint.h>

struct model_result {
    char violation[400]; /* empty if all rules held */
    int64_t acknowledged;
    int64_t epochs;
    int64_t truncations, truncation_crashes;
    uint64_t turns, trace; /* of all loops; equal for equal seeds */
};

struct model_result failover_model_run(uint64_t seed);

#endif
