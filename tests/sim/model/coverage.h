/* coverage.h: what runs have exercised: events, faults, operations, and pairs of features. */
#ifndef SKYLARK_TESTS_SIM_MODEL_COVERAGE_H
#define SKYLARK_TESTS_SIM_MODEL_COVERAGE_H

#include "sim/model/workload.h"

#include <stdint.h>

enum { COUNTERS_MAX = 384, SIM_FEATURES_MAX = 64 };

/* Of one run. */
struct coverage {
    int32_t counts[COUNTERS_MAX];
    uint64_t met[SIM_FEATURES_MAX]; /* Two features met if either has the other's bit. */
};

struct coverage_totals {
    int64_t counts[COUNTERS_MAX];
    int32_t pairs[SIM_FEATURES_MAX][SIM_FEATURES_MAX]; /* in how many seeds they met */
};

/* Return the index of a name that a workload has declared, and abort for another. */
int coverage_counter(const char *name);
int coverage_feature(const char *name);

void coverage_add(struct coverage_totals *totals, const struct coverage *run);
/* Prints the counts and the rarest pairs. */
void coverage_print(const struct coverage_totals *totals, const struct preset *preset);
/* Prints all that the preset can have but did not, and returns whether there is nothing. */
bool coverage_check(const struct coverage_totals *totals, const struct preset *preset);

#endif
