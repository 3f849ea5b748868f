#include "store/backup/gaps.h"

#include "codec/stored/record.h"
#include "store/store_fixture.h"

static void put_record(struct buf *out, int64_t log_offset, int64_t store_ms, struct slice body)
{
    struct message m = store_fixture_message("T", 0, "");
    m.body = body;
    size_t size = record_size(&m, &m.born_host);
    record_encode(&m, &(struct record_place){log_offset, 0, store_ms, &m.born_host}, size,
                  buf_take(out, size));
}

TEST(gaps, a_record_in_a_body_is_not_taken_for_the_first_one_of_a_piece)
{
    struct buf body = BUF_EMPTY, log = BUF_EMPTY;
    put_record(&body, 500, 1, SLICE("inner"));
    put_record(&log, 1000, 1, buf_slice(&body));
    size_t second = log.n;
    put_record(&log, 1000 + (int64_t)log.n, 1, SLICE("second"));
    put_record(&log, 1000 + (int64_t)log.n, 1, SLICE("third"));
    struct slice found = gaps_find_record(slice_skip(buf_slice(&log), 10), 0, 100000);
    EXPECT_EQ(found.n, log.n - second);
    buf_done(&body);
    buf_done(&log);
}

/* A search by time needs store times that do not jump. */
TEST(gaps, a_filler_replaces_the_cut_record_and_has_the_time_of_the_one_before)
{
    static const char path[] = "/log/00000000000000000000";
    struct sim_fs *disk = sim_fs_new(1);
    struct buf log = BUF_EMPTY;
    struct file *file;
    struct message filler;
    put_record(&log, 0, 7000, SLICE("whole"));
    size_t cut = log.n;
    put_record(&log, (int64_t)cut, 8000, SLICE("cut"));
    EXPECT_OK(fs_put_file(sim_fs_disk(disk), path, buf_slice(&log)));
    EXPECT_OK(fs_open(sim_fs_disk(disk), path, FILE_WRITE, &file));
    EXPECT_OK(file_set_size(file, 4096));
    struct log_gap gap = {
        .file_end = 4096, .from = (int64_t)cut + 20, .to = 1000, .store_ms = 9000};
    EXPECT_OK(gaps_fill(file, path, gap));
    EXPECT_EQ(record_read(slice_skip(sim_fs_peek(disk, path), cut), &filler), RECORD_WHOLE);
    EXPECT_EQ(filler.record_bytes, 1000 - cut);
    EXPECT_EQ(filler.store_ms, 7000);
    file_close(file);
    buf_done(&log);
    sim_fs_free(disk);
}
