/* forward.h: lets one loop serve gRPC connections whose services run on another loop.
 *
 * A forwarding server does the work of its connections: TLS, HTTP/2, compression, limits and
 * deadlines. It passes each call over a stream (net/local.h) to a dispatcher, which hands the call
 * to its service. A service treats such a call like any other (grpc.h). The two loops share nothing
 * but that stream. Thread: the loop of the respective end of the stream.
 */
#ifndef SKYLARK_GRPC_FORWARD_H
#define SKYLARK_GRPC_FORWARD_H

#include "grpc/grpc.h"

/* While the dispatcher has more than this to read, whole requests wait in their connections. */
enum { GRPC_FORWARD_REQUEST_BYTES = 4 << 20 };
/* While the server has more than this to read, the dispatcher reads no requests. */
enum { GRPC_FORWARD_RESPONSE_BYTES = 16 << 20 };

/* Creates a server without a port on the loop of the stream, and takes the stream. Its metrics are
 * counted by the dispatcher, so options->metrics is not used. Once the dispatcher has been freed,
 * all calls end with UNAVAILABLE. */
struct grpc_server *grpc_server_new_forwarding(struct stream *to_dispatcher,
                                               const struct grpc_options *options);

struct grpc_dispatcher;

struct grpc_dispatcher_options {
    const struct grpc_service *const *services; /* They must outlive the dispatcher. */
    size_t service_count;
    struct metrics *metrics;    /* Of the dispatcher's loop; may be NULL. */
    struct grpc_roster *roster; /* The one in the server's options, which only this loop uses. */
    /* Runs once, after the server has been closed and all of its calls are gone. It must not free
     * the dispatcher. May be NULL. */
    void (*server_closed)(void *ctx);
    void *ctx;
};

/* Creates the dispatcher of one server on the loop of the stream, and takes the stream. */
struct grpc_dispatcher *grpc_dispatcher_new(struct stream *to_server,
                                            const struct grpc_dispatcher_options *options);
/* Returns the number of calls that services have. */
size_t grpc_dispatcher_calls(const struct grpc_dispatcher *dispatcher);
/* Returns the number of connections that the server has reported as open. */
int64_t grpc_dispatcher_connections(const struct grpc_dispatcher *dispatcher);
/* Reports each call as `gone` to its service. Do not call it from a service. Accepts NULL. */
void grpc_dispatcher_free(struct grpc_dispatcher *dispatcher);

#endif
