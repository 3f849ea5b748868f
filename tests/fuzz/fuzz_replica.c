/* Feeds a replica's store with a stream of valid records that state any queue offset, blanks and
 * raw bytes. It must keep its offsets in order, serve only intact records, and open again.
 *
 * Input: flags u8, frame size u8, then parts (see fuzz_take). A part's first byte selects its kind.
 */
#include "fuzz/fuzz.h"

#include "base/log.h"
#include "codec/stored/record.h"
#include "kit/fake_tasks.h"
#include "kit/sim_fs.h"
#include "store/replica.h"

enum { FILE_BYTES = 2048, STREAM_BYTES_MAX = 8 * FILE_BYTES, READS_MAX = 20 };
enum { FLAG_FAILOVER = 1, FLAG_SYNC = 2, FLAG_CONFIRMED = 4 };
enum { PART_RAW, PART_BLANK, PART_RECORD, PART_BATCH, PART_KINDS };

static const struct addr store_host = {.ip = {127, 0, 0, 1}, .port = 10911};

/* The part holds a queue offset u8, a shift for it u8, and the properties. */
static void put_record(struct slice part, bool is_batch, struct buf *stream)
{
    if (part.n < 2) return;
    struct message m = {
        .topic = SLICE("T"),
        .sys_flag = is_batch ? SYS_FLAG_INNER_BATCH : 0,
        .body = SLICE("body"),
        .properties = is_batch && part.n == 2 ? SLICE("INNER_NUM\0013\002") : slice_skip(part, 2),
    };
    if (m.properties.n > FILE_BYTES) return;
    int shift = part.p[1] < 128 ? 0 : 24 + part.p[1] % 40; /* Holes of millions would be slow. */
    struct record_place place = {(int64_t)stream->n, (int64_t)((uint64_t)part.p[0] << shift),
                                 1700000000000, &store_host};
    size_t size = record_size(&m, &store_host);
    record_encode(&m, &place, size, buf_take(stream, size));
}

static void put_blank(struct buf *stream)
{
    size_t left = FILE_BYTES - stream->n % FILE_BYTES;
    if (left < RECORD_BLANK_BYTES) return;
    uint8_t *p = memset(buf_take(stream, left), 0, left);
    record_encode_blank((int64_t)left, p);
}

static void build_stream(struct slice input, struct buf *stream)
{
    while (input.n >= 2 && stream->n < STREAM_BYTES_MAX) {
        struct slice part = fuzz_take(&input);
        if (!part.n) continue;
        int kind = part.p[0] % PART_KINDS;
        part = slice_skip(part, 1);
        if (kind == PART_RAW) {
            buf_put_slice(stream, part);
        } else if (kind == PART_BLANK) {
            put_blank(stream);
        } else {
            put_record(part, kind == PART_BATCH, stream);
        }
    }
}

static void send_stream(struct store *s, struct fake_tasks *tasks, struct slice stream,
                        size_t frame_bytes)
{
    err_t e = NULL;
    for (size_t at = 0; !e && at < stream.n; at += frame_bytes) {
        size_t n = stream.n - at < frame_bytes ? stream.n - at : frame_bytes;
        e = store_replicate(s, (int64_t)at, slice_of(stream.p + at, n));
        fake_tasks_settle(tasks);
        FUZZ_EXPECT(e || store_replicate_position(s) == (int64_t)(at + n));
        FUZZ_EXPECT(store_log_durable(s) <= (int64_t)(at + n));
        FUZZ_EXPECT(store_log_visible(s) <= store_log_durable(s));
    }
    FUZZ_EXPECT(!e || err_code(e) == ERR_CORRUPT || err_code(e) == ERR_CONFIG);
    err_free(e);
}

static void confirm_and_read(struct store *s, struct fake_tasks *tasks)
{
    store_confirm(s, INT64_MAX);
    for (int turn = 0; turn < 100 && store_log_visible(s) < store_log_max(s); turn++) {
        fake_tasks_advance(tasks, 0);
        fake_tasks_settle(tasks);
    }
    FUZZ_EXPECT(store_log_visible(s) == store_log_max(s));
    int64_t end = store_max_offset(s, SLICE("T"), 0);
    for (int64_t offset = end > READS_MAX ? end - READS_MAX : 0; offset < end; offset++) {
        struct read_request request = {
            .topic = SLICE("T"), .offset = offset, .max_messages = 1, .max_scan = 1};
        struct read_result result;
        struct message m;
        store_read(s, &request, &result);
        store_forget_cold(s);
        FUZZ_EXPECT(!result.slices || (record_read(result.slice[0].bytes, &m) == RECORD_WHOLE &&
                                       record_body_intact(&m)));
        read_result_release(&result);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    if (n < 2) return 0;
    log_set_level(LOG_SILENT);
    struct sim_fs *disk = sim_fs_new(1);
    struct fake_tasks tasks;
    struct buf stream = BUF_EMPTY;
    struct store_options options = {
        .root = "/s",
        .log_file_bytes = FILE_BYTES,
        .queue_file_entries = 16,
        .sync_flush = p[0] & FLAG_SYNC,
        .flush_interval_ms = 500,
        .queue_flush_interval_ms = 1000,
        .lmq = true,
        .replication = p[0] & FLAG_FAILOVER ? STORE_FAILOVER : STORE_CLASSIC,
        .is_replica = true,
    };
    fake_tasks_init(&tasks, 1700000000000);
    build_stream(slice_of(p + 2, n - 2), &stream);
    for (int run = 0; run < 2; run++) {
        struct store *s;
        FUZZ_EXPECT(!store_open(&options, sim_fs_disk(disk), &tasks.tasks, &s));
        if (p[0] & FLAG_CONFIRMED) store_confirm(s, INT64_MAX);
        if (run == 0) send_stream(s, &tasks, buf_slice(&stream), 1 + 4 * (size_t)p[1]);
        confirm_and_read(s, &tasks);
        FUZZ_EXPECT(!store_close(s));
        fake_tasks_settle(&tasks);
    }
    buf_done(&stream);
    fake_tasks_done(&tasks);
    sim_fs_free(disk);
    return 0;
}
