/* sharers.h: finds the consumers that share the queues of a topic. Thread: broker loop. */
#ifndef SKYLARK_BROKER_ASSIGN_SHARERS_H
#define SKYLARK_BROKER_ASSIGN_SHARERS_H

#include "broker/state.h"
#include "codec/body/body_assignment.h"

struct sharer_list {
    struct slice class_name; /* of their subscription class; empty if the group has no classes */
    struct slice *clients;   /* sorted, each once; NULL if the group has no member */
    size_t count;
};

/* Returns the consumers that share the query's topic with the query's client, or would if it were
 * a member. The list is in `arena`; its names are valid during this loop iteration. */
struct sharer_list sharers_find(struct broker *b, const struct assignment_query *q,
                                struct arena *arena);

#endif
