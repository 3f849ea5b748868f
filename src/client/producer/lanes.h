/* lanes.h: keeps the sends to a static topic's logical queue in order while the queue moves.
 *
 * A lane is the sends of one producer to one logical queue. They are in flight at one broker at a
 * time. When that broker refuses them because the queue has moved, or the route names another one,
 * further sends wait until all are answered; then they go out again in their first order. Such
 * tries are limited by a send's timeout alone, because a refused send was not stored.
 * Thread: loop.
 */
#ifndef SKYLARK_CLIENT_PRODUCER_LANES_H
#define SKYLARK_CLIENT_PRODUCER_LANES_H

#include "client/producer/producer.h"

/* Takes a send whose `queue_id` is a logical queue of its topic. sending_dispatch() is called for
 * it now or later, or sending_finish() when its time is over. */
void lanes_submit(struct sending *s);

/* Reports that a dispatched send has been answered or has failed. The caller goes on with it. */
void lanes_leave(struct sending *s);

/* Takes a dispatched send back whose broker does not lead the queue. Its error is set. */
void lanes_resubmit(struct sending *s);

#endif
