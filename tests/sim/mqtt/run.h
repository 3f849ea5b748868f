/* run.h: one seed of the MQTT model (README.md). */
#ifndef SKYLARK_TESTS_SIM_MQTT_RUN_H
#define SKYLARK_TESTS_SIM_MQTT_RUN_H

#include <stdbool.h>
#include <stdint.h>

struct run_result {
    char violation[400]; /* The first one; empty if there is none. */
    uint64_t trace;      /* Equal for equal runs. */
};

struct run_result run_seed(uint64_t seed, bool with_failover);

#endif
