/* io_loops.h: gives an accepted connection's system calls and TLS to a connection loop.
 *
 * The owner keeps a stream on its own loop, which behaves like the socket's. The bytes cross in two
 * bounded buffers, with at most one cross-thread message in flight in each direction.
 *
 * It differs from a socket's stream in three ways. It has no send_file. Its delivered bytes and
 * cut_off_ms are those of an earlier moment. And stream_close() drops what a full socket has not
 * taken, even after WRITE_DONE, so last words need stream_half_close().
 */
#ifndef SKYLARK_NET_IO_LOOPS_H
#define SKYLARK_NET_IO_LOOPS_H

#include "base/slice.h"
#include "net/loop.h"

struct tls;

/* Returns a value for `io_loops` of the loops that own connections. It copies the array. Thread:
 * any
 */
struct io_loops *io_loops_new(struct loop *const *connection_loops, size_t count);
/* Call it when all streams are closed, and the connection loops are freed. Accepts NULL. */
void io_loops_free(struct io_loops *io_loops);

/* Thread of the following: the stream's loop. */

/* Returns whether it is a socket on a loop with connection loops. */
bool io_loops_can_take(const struct stream *stream);
/* Takes a socket that has not been written to, and copies the bytes that were read from it. With
 * `tls` it is served by TLS. The result must be started, and its `end` reports what goes wrong. */
struct stream *io_loops_take(struct stream *socket, const struct tls *tls, struct slice first);

#endif
