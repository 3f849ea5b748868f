/* queue_request.h: requests about one queue, which follow a static topic's queue when it has moved.
 * Thread: loop. */
#ifndef SKYLARK_CLIENT_QUEUE_REQUEST_H
#define SKYLARK_CLIENT_QUEUE_REQUEST_H

#include "client/route.h"

/* Sends a request with a header and no body to the master that serves the queue, as
 * routes_request() does. If the queue is a logical one and that broker does not lead it, the
 * request is repeated by a new route, a few times at most. A one-way request is not repeated. */
void queue_request(struct sky_client *c, const struct message_queue *queue,
                   const struct rpc_request *request);

#endif
