/* request.h - request and reply: a send that ends when a consumer's reply has come back through a broker.
 * Shape    a request carries CORRELATION_ID (here: its message id), REPLY_TO_CLIENT and TTL; the reply repeats them, is sent with
 *          code 325 to CLUSTER_REPLY_TOPIC, and is pushed to the requester with code 326
 * Threads  loop */
#ifndef SKYLARK_CLIENT_PRODUCER_REQUEST_H
#define SKYLARK_CLIENT_PRODUCER_REQUEST_H

#include <stdbool.h>

struct call;
struct sending;
struct sky_client;

/* Before its first try: the reply may overtake the broker's response to the send. */
void request_begin(struct sending *s);
/* Its tries are over. True: it waits for the reply, and sending_finish() will be called again. */
bool request_waits(struct sending *s);
void request_handle_reply(struct sky_client *c, struct call *call);

#endif
