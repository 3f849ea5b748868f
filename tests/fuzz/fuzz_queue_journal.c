/* A store is killed, and the input becomes the last block of its queue journal, with a valid
 * checksum. The start must not crash, nor the next one, and reads must give whole records.
 */
#include "fuzz/fuzz.h"

#include "base/log.h"
#include "codec/stored/record.h"
#include "kit/fake_tasks.h"
#include "kit/sim_fs.h"
#include "store/journal/format.h"
#include "store/store.h"

enum { QUEUES = 2, MESSAGES = 12 };

static void ignore_answer(void *ctx, err_t e)
{
    (void)ctx;
    err_free(e);
}

static void send_some(struct store *s, struct fake_tasks *tasks)
{
    for (int i = 0; i < MESSAGES; i++) {
        struct message m = {.topic = SLICE("T"), .queue_id = i % QUEUES, .body = SLICE("x")};
        struct appended at;
        err_free(store_append(s, &m, 1, STORE_WAIT_DISK, ignore_answer, NULL, &at));
        fake_tasks_advance(tasks, 500);
        fake_tasks_settle(tasks);
    }
}

static void append_block(struct fs *fs, struct slice payload, int64_t position)
{
    struct buf block = BUF_EMPTY;
    struct file *file;
    int64_t size;
    buf_take(&block, JOURNAL_BLOCK_HEAD_BYTES);
    buf_put_slice(&block, payload);
    journal_seal_block(&block, position);
    FUZZ_EXPECT(!fs_open(fs, "/s/" QUEUE_JOURNAL "/00000000000000000001", FILE_WRITE, &file));
    FUZZ_EXPECT(!file_size(file, &size) && !file_write_at(file, size, block.p, block.n));
    file_close(file);
    buf_done(&block);
}

static void read_some(struct store *s)
{
    for (int i = 0; i < 2 * MESSAGES; i++) {
        struct read_request r = {.topic = SLICE("T"),
                                 .queue_id = i % QUEUES,
                                 .offset = i / QUEUES,
                                 .max_messages = 1,
                                 .max_bytes = 2000,
                                 .max_scan = 10};
        struct read_result out;
        struct message m;
        store_read(s, &r, &out);
        store_forget_cold(s);
        if (out.slices) FUZZ_EXPECT(record_read(out.slice[0].bytes, &m) == RECORD_WHOLE);
        read_result_release(&out);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct store_options o = {.root = "/s",
                              .log_file_bytes = 8192,
                              .queue_file_entries = 4,
                              .flush_interval_ms = 500,
                              .queue_flush_interval_ms = 1000,
                              .queue_least = {.thorough_ms = 60000},
                              .journal_queues = 1,
                              .max_message_bytes = 1024};
    struct sim_fs *disk = sim_fs_new(1);
    struct fake_tasks tasks;
    struct store *s;
    log_set_level(LOG_SILENT);
    fake_tasks_init(&tasks, 1700000000000);
    FUZZ_EXPECT(!store_open(&o, sim_fs_disk(disk), &tasks.tasks, &s));
    send_some(s, &tasks);
    int64_t position = store_log_max(s);
    sim_fs_stop(disk);
    err_free(store_close(s));
    fake_tasks_settle(&tasks);
    sim_fs_restart(disk);
    append_block(sim_fs_disk(disk), slice_of(p, n), position);
    for (int starts = 0; starts < 2; starts++) {
        err_t e = store_open(&o, sim_fs_disk(disk), &tasks.tasks, &s);
        if (!e) {
            read_some(s);
            e = store_close(s);
            fake_tasks_settle(&tasks);
        }
        err_free(e);
    }
    fake_tasks_done(&tasks);
    sim_fs_free(disk);
    return 0;
}
