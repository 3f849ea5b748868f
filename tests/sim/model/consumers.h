/* consumers.h: libskylark consumers that a workload adds to those of the history's readers. */
#ifndef SKYLARK_TESTS_SIM_MODEL_CONSUMERS_H
#define SKYLARK_TESTS_SIM_MODEL_CONSUMERS_H

#include "sim/model/model.h"

struct consumer_kind {
    bool is_simple; /* else a push consumer */
    bool uses_grpc;
    bool sends_back;     /* It retries messages as their treatment says. */
    int32_t retries;     /* of a simple consumer over remoting; 0: the default */
    const char *sql;     /* NULL: no filter */
    const char *topic;   /* with copies, which it reads in place of the reader's topics; or NULL */
    const char *namesrv; /* of another cluster, or NULL */
    const char *feature; /* for model_use() with each message, or NULL */
    const char *user;    /* NULL: APPLICATION_USER */
    /* In place of `sql`: a filter for each topic of the history, or NULL if it does not subscribe.
     * They are read when it goes online. A filter that begins with '=' is SQL92. */
    const char *const *filters;
    bool is_undisturbed; /* It goes offline only when it is switched off. */
};

/* Adds a member to the reader's group. It goes online with the next step. */
struct consumer *consumer_add(struct model *m, int reader, struct consumer_kind kind);
/* A consumer that is switched off stays offline, also at the end of a run. Switching off waits. */
void consumer_switch(struct consumer *c, bool on);
bool consumer_is_on(const struct consumer *c);
/* Returns the consumer whose `on_receive` hooks are running. */
const struct consumer *consumer_current(struct model *m);
/* Makes a push consumer stop or resume its pulls. It keeps its offsets in memory. */
void consumer_suspend(struct consumer *c, bool suspended);
/* Makes a listener fail every message, and a simple consumer acknowledge none; or ends that. */
void consumer_set_failing(struct consumer *c, bool is_failing);

#endif
