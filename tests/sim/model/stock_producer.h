/* stock_producer.h: what an operation asks of the workload "stock-producer". */
#ifndef SKYLARK_TESTS_SIM_MODEL_STOCK_PRODUCER_H
#define SKYLARK_TESTS_SIM_MODEL_STOCK_PRODUCER_H

#include "sim/model/model.h"

struct stock_plan {
    /* Of the sends state the layout's version, like a libskylark producer with the same keys. */
    int versioned_percent;
    /* The rule "refused", for the other sends. */
    bool forbids_failure, forbids_pause;
};

/* Replaces the plan, if the run has the workload. */
void stock_producer_plan(struct model *m, struct stock_plan plan);

/* Returns whether the ordered rule of rules.c has several target queues in this seed. */
static inline bool rules_spread_ordered_copies(const struct model *m)
{
    return m->options.seed % 3 != 0;
}

#endif
