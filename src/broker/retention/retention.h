/* retention.h: logs and counts the messages that are deleted before a group has consumed them.
 *
 * A periodic check compares the consumer offsets with the queues. These functions are for the
 * moments after which it would see nothing. They do nothing on a slave. Thread: broker loop. */
#ifndef SKYLARK_BROKER_RETENTION_RETENTION_H
#define SKYLARK_BROKER_RETENTION_RETENTION_H

#include "broker/state.h"

/* Call it before a consumer that asked for `offset` is moved to the queue's lowest offset. */
void retention_note_skip(struct broker *b, const struct group_queue *queue, int64_t offset,
                         int64_t min_offset);

/* Call it before the queues and offsets of a topic are deleted. */
void retention_note_deletion(struct broker *b, struct slice topic);

#endif
