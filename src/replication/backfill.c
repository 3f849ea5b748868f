#include "replication/backfill.h"

#include "net/conn.h"
#include "store/compacted_copy.h"

enum { RECORDS_BYTES = 1 << 20, UNSENT_BYTES_MAX = 2 << 20, REQUESTS_UNSENT_BYTES_MAX = 1024 };

static void send_frame(struct conn *conn, const struct epoch_frame *frame)
{
    struct buf *out = conn_out(conn);
    epoch_frame_encode_header(frame, out);
    buf_put_slice(out, frame->body);
    conn_sent(conn);
}

bool backfill_request(struct conn *conn, struct store *store)
{
    struct compacted_place gap = {.topic = SLICE("")};
    enum compacted_search result = store_find_compacted_gap(store, &gap);
    if (result != COMPACTED_UNKNOWN && conn_unsent_bytes(conn) < REQUESTS_UNSENT_BYTES_MAX) {
        send_frame(conn, &(struct epoch_frame){FRAME_GAP, .queue_id = gap.queue_id,
                                               .start = gap.offset, .body = gap.topic});
    }
    return result == COMPACTED_GAP;
}

void backfill_answer(struct conn *conn, struct store *store, const struct epoch_frame *gap)
{
    struct compacted_place from = {gap->body, gap->queue_id, gap->start};
    struct buf body = BUF_EMPTY;
    if (conn_unsent_bytes(conn) > UNSENT_BYTES_MAX) return;
    buf_put_u8(&body, (uint8_t)from.topic.n);
    buf_put_slice(&body, from.topic);
    int64_t next = store_read_compacted(store, &from, RECORDS_BYTES, &body);
    if (next > from.offset) {
        send_frame(conn, &(struct epoch_frame){FRAME_BACKFILL, .queue_id = from.queue_id,
                                               .start = from.offset, .offset = next,
                                               .body = buf_slice(&body)});
    }
    buf_done(&body);
}

err_t backfill_take(struct store *store, const struct epoch_frame *backfill)
{
    struct slice body = backfill->body;
    if (!body.n || body.p[0] >= body.n) return err_new(ERR_FRAME, "a backfill frame has no topic");
    struct compacted_place from = {slice_of(body.p + 1, body.p[0]), backfill->queue_id,
                                   backfill->start};
    store_fill_compacted_gap(store, &from, slice_skip(body, 1 + from.topic.n), backfill->offset);
    return NULL;
}
