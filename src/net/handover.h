/* handover.h: moves a newly accepted connection from one libuv loop to another.
 *
 * The connection keeps its socket options and its place under maxConnections. Thread: the loop that
 * gives the connection away, or takes it.
 */
#ifndef SKYLARK_NET_HANDOVER_H
#define SKYLARK_NET_HANDOVER_H

#include "net/loop.h"

/* A connection that belongs to no loop. Its holder must attach it exactly once. */
struct detached_socket {
    int descriptor;
    bool is_admitted; /* It counts towards maxConnections. */
};

/* Takes a stream that a listener has accepted and that has not been started. After an error the
 * connection is closed. Errors: NETWORK, if no file descriptor is free. */
err_t real_stream_detach(struct stream *accepted, struct detached_socket *out) MUST_CHECK;
/* Creates a stream as if a listener of `loop` had accepted it. After an error the connection is
 * closed. Errors: NETWORK. */
err_t real_stream_attach(struct loop *loop, struct detached_socket detached,
                         struct stream **out) MUST_CHECK;

#endif
