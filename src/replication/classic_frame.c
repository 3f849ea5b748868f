#include "replication/classic_frame.h"

#include <inttypes.h>

static err_t check_offset(const uint8_t *p)
{
    if (get_be64(p) <= LOG_OFFSET_MAX) return NULL;
    return err_new(ERR_FRAME, "0x%016" PRIx64 " is not a commit log offset", get_be64(p));
}

void classic_report_encode(int64_t offset, struct buf *out)
{
    buf_put_be64(out, (uint64_t)offset);
}

err_t classic_report_size(const uint8_t *p, size_t n, size_t *out)
{
    bool is_whole = n >= CLASSIC_REPORT_BYTES;
    err_t e = is_whole ? check_offset(p) : NULL;
    if (!e) *out = is_whole ? CLASSIC_REPORT_BYTES : 0;
    return e;
}

int64_t classic_report_decode(const uint8_t *p)
{
    return (int64_t)get_be64(p);
}

void classic_frame_encode_header(const struct classic_frame *frame, struct buf *out)
{
    buf_put_be64(out, (uint64_t)frame->offset);
    buf_put_be32(out, (uint32_t)frame->body.n);
}

err_t classic_frame_size(const uint8_t *p, size_t n, size_t *out)
{
    if (n < CLASSIC_HEADER_BYTES) {
        *out = 0;
        return NULL;
    }
    err_t e = check_offset(p);
    if (e) return e;
    uint32_t body_bytes = get_be32(p + 8);
    if (body_bytes > FRAME_BODY_MAX_BYTES)
        return err_new(ERR_FRAME, "a frame of %" PRIu32 " bytes exceeds the limit of %d",
                       body_bytes, FRAME_BODY_MAX_BYTES);
    *out = CLASSIC_HEADER_BYTES + (size_t)body_bytes;
    return NULL;
}

struct classic_frame classic_frame_decode(const uint8_t *p)
{
    return (struct classic_frame){(int64_t)get_be64(p),
                                  slice_of(p + CLASSIC_HEADER_BYTES, get_be32(p + 8))};
}
