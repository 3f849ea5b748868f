/* merge_replies.h: unites the brokers' replies to a query that names no broker.
 *
 * A route gives every broker the proxy's address, and Java's admin library asks an address without
 * saying which broker it means. So it gets the answer for all of them. No I/O. Thread: any.
 */
#ifndef SKYLARK_PROXY_MERGE_REPLIES_H
#define SKYLARK_PROXY_MERGE_REPLIES_H

#include "rpc/relay.h"

/* The `merge` of a relay, for the requests with the value ASK_EACH in catalog/requests.def. */
enum relay_merge merge_reply(int32_t request_code, const struct frame *reply, struct buf *body);

#endif
