/* seed_runner.h: runs seeds in child processes, so that an assertion, a leak or an endless loop is
 * reported with its seed. A seed is limited by CPU time. */
#ifndef SKYLARK_TESTS_SIM_MODEL_SEED_RUNNER_H
#define SKYLARK_TESTS_SIM_MODEL_SEED_RUNNER_H

#include "sim/model/model.h"

enum { JOBS_MAX = 64 };

typedef void seed_done(void *ctx, const struct run_options *run, const struct run_result *result);

/* Runs `count` seeds from `first->seed` on, in `jobs` processes. Reports them in their order. */
void seed_runner_run(const struct run_options *first, int64_t count, int jobs, seed_done *done,
                     void *ctx);

#endif
