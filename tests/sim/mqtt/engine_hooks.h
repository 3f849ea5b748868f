/* engine_hooks.h: the model's view between the broker and the MQTT engine, by the linker's --wrap.
 * It aims faults at recoveries and checkpoints, tells the oracle which messages met a full queue,
 * and plants bugs that the oracle must catch. */
#ifndef SKYLARK_TESTS_SIM_MQTT_ENGINE_HOOKS_H
#define SKYLARK_TESTS_SIM_MQTT_ENGINE_HOOKS_H

#include "sim/mqtt/oracle.h"
#include "sim/replica_group.h"

struct engine_hooks {
    struct oracle *oracle; /* NULL in other presets, whose queues are not watched. */
    bool has_small_queues; /* Otherwise no drop is excused. */
    bool has_quota;        /* Deliveries are refused for most of the time. */
    /* Runs inside a turn of the host, when a recovery or a checkpoint begins. May be NULL. */
    void (*on_delicate_moment)(void *ctx, struct host *host);
    void *ctx;
};

extern struct engine_hooks engine_hooks;

#endif
