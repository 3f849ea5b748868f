/* coordinator.h: gets a sticky assignment from the one broker that may compute it.
 *
 * A sticky assignment depends on the previous one, so two brokers would not arrive at the same.
 * The coordinator of a topic is the first, by name, of the brokers with readable queues in its
 * route. The others ask it with GET_STICKY_ASSIGNMENT, which is never forwarded again.
 * Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_ASSIGN_COORDINATOR_H
#define SKYLARK_BROKER_ASSIGN_COORDINATOR_H

#include "broker/state.h"
#include "codec/body/body_assignment.h"

/* `table` is valid during the call. It is NULL if the client should keep the queues that it has. */
typedef void coordinator_done(void *ctx, const struct sticky_table *table);

/* Calls `done` once, now or later. `queues` are all queues of the topic, at least one, sorted by
 * broker and queue id. */
void coordinator_get_table(struct broker *b, const struct assignment_query *q,
                           const struct message_queue *queues, size_t count, coordinator_done *done,
                           void *ctx);

#endif
