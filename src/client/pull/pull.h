/* pull.h - a pull consumer: the engine of a push consumer (rebalance, fetching ahead, offsets) whose messages wait to be polled.
 * Shape    a queue's position is its first message that was not polled; its commit_offset follows only by a commit (C15)
 * Threads  loop
 * Owns     the engine comes first, so that push_free() frees the whole */
#ifndef SKYLARK_CLIENT_PULL_H
#define SKYLARK_CLIENT_PULL_H

#include "client/push/push.h"

struct sky_pull_consumer_options {
    struct sky_push_consumer_options engine;
};

struct sky_pull_consumer {
    struct sky_push_consumer engine;
    struct list polls; /* struct fetch, the oldest first */
};

/* Polls that wait get what there is. */
void polls_serve(struct sky_push_consumer *engine);

#endif
