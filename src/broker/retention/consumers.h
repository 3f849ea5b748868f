/* consumers.h: decides which groups a topic's messages are owed to. Thread: broker loop. */
#ifndef SKYLARK_BROKER_RETENTION_CONSUMERS_H
#define SKYLARK_BROKER_RETENTION_CONSUMERS_H

#include "broker/state.h"

/* Returns whether the offsets are those of an existing group, or of one of its subscription
 * classes, that consumes the topic. It need not be online. */
bool retention_is_consumer(struct broker *b, const struct group_offsets *offsets);

/* Returns the lowest queue id after `queue_id` that has messages, and that the group can read or
 * has read; -1 if there is none. Begin with -1. `offsets` may be NULL. */
int32_t retention_next_queue(const struct broker *b, struct slice topic,
                             const struct group_offsets *offsets, int32_t queue_id);

/* Tells the store what reserve.until.consumed keeps. This is the hook `hold_waiting`. */
void retention_keep_unconsumed(struct broker *b);

#endif
