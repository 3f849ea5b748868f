#include "backup/format.h"

#include "kit/test.h"

static err_t encode_and_decode(enum backup_stream stream, struct backup_range range)
{
    struct backup_point point = {.number = 1, .oldest = 1, .log_file_bytes = 4096}, decoded = {0};
    struct buf bytes = BUF_EMPTY;
    point.streams[stream] = range;
    buf_put(&point.runs, &(struct backup_run){.id = 7, .first_point = 1},
            sizeof(struct backup_run));
    backup_point_encode(&point, &bytes);
    err_t e = backup_point_decode(buf_slice(&bytes), &decoded);
    backup_point_done(&point);
    backup_point_done(&decoded);
    buf_done(&bytes);
    return e;
}

TEST(format, a_point_whose_range_is_out_of_order_is_corrupt)
{
    for (enum backup_stream stream = 0; stream < BACKUP_STREAMS; stream++) {
        EXPECT_OK(encode_and_decode(stream, (struct backup_range){1, 2, 2}));
        EXPECT_ERR(encode_and_decode(stream, (struct backup_range){3, 2, 4}), ERR_CORRUPT);
        EXPECT_ERR(encode_and_decode(stream, (struct backup_range){1, 3, 2}), ERR_CORRUPT);
    }
}
