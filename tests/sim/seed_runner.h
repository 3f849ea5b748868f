/* seed_runner.h: the command line of a seeded model.
 *
 *   PROGRAM FIRST [COUNT]   prints each seed that fails, and totals; status 1 if one failed
 *   PROGRAM repeat SEED     runs a seed twice; status 1 if the runs differ
 *   PROGRAM planted         plants each bug; status 1 if one is not caught
 *
 * TEST_LOG=1 prints the replicas' logs and the faults. Seeds run in child processes, so an
 * assertion or an endless loop is reported with its seed too.
 */
#ifndef SKYLARK_TESTS_SIM_SEED_RUNNER_H
#define SKYLARK_TESTS_SIM_SEED_RUNNER_H

#include <stdint.h>

enum { MODEL_COUNTS_MAX = 12 };

struct model_result {
    char violation[400]; /* empty if all rules held */
    int64_t counts[MODEL_COUNTS_MAX];
    uint64_t turns, trace; /* of all loops; equal for equal seeds */
};

struct seeded_model {
    struct model_result (*run)(uint64_t seed, int bug); /* Bug 0 is none. */
    const char *count_names[MODEL_COUNTS_MAX];
    const char *const *bug_names;
    int bug_count;      /* with bug 0 */
    int covering_seeds; /* If set, a run of so many seeds fails if one of its totals is 0. */
};

/* Returns the exit status. */
int seed_runner_main(const struct seeded_model *seeded, int argc, char **argv);

#endif
