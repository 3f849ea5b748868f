#include "replication/autoswitch_frame.h"

#include "replication/classic_frame.h"

#include <assert.h>
#include <inttypes.h>

/* Each frame begins with the state of its sender's connection. */
enum { STATE_HANDSHAKE = 1, STATE_TRANSFER = 2, STATE_BYTES = 4 };
enum { HELLO_BYTES = 16, REPORT_BYTES = 12, HANDSHAKE_BYTES = 20, TRANSFER_BYTES = 36 };

void autoswitch_frame_encode_header(const struct autoswitch_frame *in, struct buf *out)
{
    const struct epoch_frame *frame = &in->frame;
    bool is_handshake = frame->kind == FRAME_HELLO || frame->kind == FRAME_HANDSHAKE;
    assert(is_handshake || frame->kind == FRAME_REPORT || frame->kind == FRAME_TRANSFER);
    buf_put_be32(out, is_handshake ? STATE_HANDSHAKE : STATE_TRANSFER);
    if (frame->kind == FRAME_HELLO) {
        buf_put_be32(out, (uint32_t)in->from_last_file << 16 | in->is_learner);
        buf_put_be64(out, (uint64_t)frame->id);
        return;
    }
    if (frame->kind != FRAME_REPORT) buf_put_be32(out, (uint32_t)frame->body.n);
    buf_put_be64(out, (uint64_t)(is_handshake ? frame->log_end : frame->offset));
    if (frame->kind != FRAME_REPORT) buf_put_be32(out, (uint32_t)frame->epoch);
    if (frame->kind != FRAME_TRANSFER) return;
    buf_put_be64(out, (uint64_t)frame->epoch_start);
    buf_put_be64(out, (uint64_t)frame->confirmed);
}

static size_t header_bytes(enum frame_source source, uint32_t state)
{
    if (source == FROM_FOLLOWER) return state == STATE_HANDSHAKE ? HELLO_BYTES : REPORT_BYTES;
    return state == STATE_HANDSHAKE ? HANDSHAKE_BYTES : TRANSFER_BYTES;
}

err_t autoswitch_frame_size(enum frame_source source, const uint8_t *p, size_t n, size_t *out)
{
    uint32_t state = n >= STATE_BYTES ? get_be32(p) : STATE_TRANSFER;
    if (state != STATE_HANDSHAKE && state != STATE_TRANSFER)
        return err_new(ERR_FRAME,
                       "no frame of the stream of enableControllerMode begins with 0x%08" PRIx32,
                       state);
    size_t header = header_bytes(source, state);
    size_t body_bytes = n >= header && source == FROM_LEADER ? get_be32(p + STATE_BYTES) : 0;
    if (body_bytes > FRAME_BODY_MAX_BYTES)
        return err_new(ERR_FRAME, "a frame of %zu bytes exceeds the limit of %d", body_bytes,
                       FRAME_BODY_MAX_BYTES);
    *out = n < header ? 0 : header + body_bytes;
    return NULL;
}

static struct epoch_frame decode_from_master(const uint8_t *p)
{
    uint32_t state = get_be32(p);
    struct epoch_frame frame = {
        .kind = state == STATE_HANDSHAKE ? FRAME_HANDSHAKE : FRAME_TRANSFER,
        .epoch = (int32_t)get_be32(p + 16),
        .body = slice_of(p + header_bytes(FROM_LEADER, state), get_be32(p + 4)),
    };
    if (state == STATE_HANDSHAKE) {
        frame.log_end = (int64_t)get_be64(p + 8);
    } else {
        frame.offset = (int64_t)get_be64(p + 8);
        frame.epoch_start = (int64_t)get_be64(p + 20);
        frame.confirmed = (int64_t)get_be64(p + 28);
    }
    return frame;
}

static bool is_within(int64_t number, int64_t least)
{
    return number >= least && number <= LOG_OFFSET_MAX;
}

static bool has_valid_numbers(const struct epoch_frame *f)
{
    bool is_heartbeat = f->kind == FRAME_TRANSFER && !f->body.n;
    return f->epoch >= 0 && is_within(f->id, f->kind == FRAME_HELLO) && is_within(f->log_end, 0) &&
           is_within(f->offset, is_heartbeat ? -1 : 0) && is_within(f->epoch_start, 0) &&
           is_within(f->confirmed, -1);
}

err_t autoswitch_frame_decode(enum frame_source source, const uint8_t *p,
                              struct autoswitch_frame *out)
{
    struct autoswitch_frame decoded = {.is_learner = false};
    uint32_t flags = 0;
    if (source == FROM_LEADER) {
        decoded.frame = decode_from_master(p);
    } else if (get_be32(p) == STATE_HANDSHAKE) {
        flags = get_be32(p + 4);
        decoded.frame = (struct epoch_frame){FRAME_HELLO, .id = (int64_t)get_be64(p + 8)};
        decoded.from_last_file = flags >> 16;
        decoded.is_learner = flags & 1;
    } else {
        decoded.frame = (struct epoch_frame){FRAME_REPORT, .offset = (int64_t)get_be64(p + 4)};
    }
    if (flags & ~UINT32_C(0x10001) || !has_valid_numbers(&decoded.frame))
        return err_new(ERR_FRAME, "a frame has a number out of range");
    *out = decoded;
    return NULL;
}
