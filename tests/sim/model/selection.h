/* selection.h: what --with, --without and --bug may name, and which workloads follow from them. */
#ifndef SKYLARK_TESTS_SIM_MODEL_SELECTION_H
#define SKYLARK_TESTS_SIM_MODEL_SELECTION_H

#include "sim/model/model.h"

/* What cluster.c passes to model_chooses(), with NULL at the end. */
extern const char *const cluster_choices[];

/* Prints a mistake in the arguments, and exits with status 2. */
_Noreturn void usage_error(const char *format, ...) PRINTF_LIKE(1, 2);
/* Calls usage_error() unless the preset can follow the options. */
void selection_check(const struct run_options *run);
/* Returns whether --with or --bug names the workload or a part of it. */
bool selection_adds(const struct run_options *run, const struct workload *w);
/* Returns whether --without names the workload or one that it needs. */
bool selection_removes(const struct run_options *run, const struct workload *w);
/* Returns a fault or an operation of --with that has never happened, or NULL. */
const char *selection_find_missed(const struct run_options *run,
                                  const struct coverage_totals *totals);

#endif
