/* scripted_replies.h: gives the servers of a flow replies that no Skylark peer would send. */
#ifndef SKYLARK_TESTS_FLOW_SCRIPTED_REPLIES_H
#define SKYLARK_TESTS_FLOW_SCRIPTED_REPLIES_H

#include "rpc/rpc.h"

/* If set, it sees each request of rpc_peer_request() that expects a reply. It returns a static
 * frame that replaces the reply, or NULL. The request is sent in both cases. */
extern const struct frame *(*scripted_reply)(const struct rpc_request *request);

#endif
