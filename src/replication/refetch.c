#include "replication/refetch.h"

#include "net/conn.h"
#include "replication/epoch_frame.h"
#include "store/replica.h"

/* Above the sender's window, so that a follower that is catching up gets answers too. */
enum { UNSENT_BYTES_MAX = 2 << 20 };

static void send_frame(struct conn *conn, const struct epoch_frame *frame)
{
    if (conn_unsent_bytes(conn) > UNSENT_BYTES_MAX) return;
    struct buf *out = conn_out(conn);
    epoch_frame_encode_header(frame, out);
    buf_put_slice(out, frame->body);
    conn_sent(conn);
}

void refetch_request(struct conn *conn, int64_t record_offset, int64_t log_offset)
{
    send_frame(conn,
               &(struct epoch_frame){FRAME_FETCH, .offset = log_offset, .start = record_offset});
}

void refetch_answer(struct conn *conn, struct store *store, const struct epoch_frame *fetch,
                    bool is_leader)
{
    struct pinned bytes;
    bool checks_record = is_leader && fetch->offset == fetch->start;
    enum store_copy result =
        store_read_copy(store, fetch->offset, checks_record, COPY_BYTES_MAX, &bytes);
    struct epoch_frame copy = {FRAME_COPY, .offset = fetch->offset,
                               .is_busy = result == STORE_COPY_LATER};
    if (result == STORE_COPY_FOUND) copy.body = bytes.bytes;
    send_frame(conn, &copy);
    if (result == STORE_COPY_FOUND) pin_release(&bytes);
}

void refetch_deliver(const struct epoch_frame *frame, int64_t replica_id, log_copy_arrived *arrived,
                     void *ctx)
{
    struct log_copy copy = {replica_id, frame->offset, frame->body, frame->is_busy != 0};
    if (arrived) arrived(ctx, &copy);
}
