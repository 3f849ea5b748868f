/* refetch.h: lets a leader and a follower read parts of each other's commit log over their stream,
 * to replace corrupt records. Only the stream with epochs has these frames.
 *
 * A request gets at most one answer, and none if the connection is congested or ends. The bytes are
 * what the other disk holds, so the asking side verifies them. Thread: broker loop.
 */
#ifndef SKYLARK_REPLICATION_REFETCH_H
#define SKYLARK_REPLICATION_REFETCH_H

#include "base/slice.h"

struct conn;
struct epoch_frame;
struct store;

/* The answer to a request. */
struct log_copy {
    int64_t replica_id; /* Of the follower that answers; 0 for the leader. */
    int64_t log_offset;
    struct slice bytes; /* Borrowed. At most COPY_BYTES_MAX, and empty if it has none there. */
    bool is_busy;       /* It has no bytes now, but may have them when it is asked again. */
};

/* Receives an answer. It must not free the sender or the receiver. */
typedef void log_copy_arrived(void *ctx, const struct log_copy *copy);

/* Asks for the bytes from `log_offset` on, which belong to the record at `record_offset`. */
void refetch_request(struct conn *conn, int64_t record_offset, int64_t log_offset);

/* Answers a FETCH. A leader whose own copy of the record is corrupt first repairs that. */
void refetch_answer(struct conn *conn, struct store *store, const struct epoch_frame *fetch,
                    bool is_leader);

/* Passes a COPY to `arrived`, which may be NULL. */
void refetch_deliver(const struct epoch_frame *frame, int64_t replica_id, log_copy_arrived *arrived,
                     void *ctx);

#endif
