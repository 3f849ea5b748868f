/* Files in which a server keeps what it was told, with any text in them: each is read or refused with a sentence, and what was read is written
 * and read again.
 * Shape  1 queueLocks.json | 2 topics-deleted | 3 messageRequestMode.json | 4 kvConfig.json | 5 definitions | 6 clusterKeys.json or a sealed spec |
 *        7 unconsumedDeleted | 8 topicBreaks | 9 undo times | 10 liteSubscriptions, u8 | text; another first byte is the text of
 *        consumerFilter.json */
#include "fuzz/fuzz.h"

#include "base/log.h"
#include "broker/breaks/table.h"
#include "broker/definitions/copy_format.h"
#include "broker/definitions/cluster_keys.h"
#include "broker/filters/filters.h"
#include "broker/lite/table.h"
#include "broker/locks/locks.h"
#include "broker/retention/marks.h"
#include "kit/fake_tasks.h"
#include "kit/sim_fs.h"
#include "meta/request_modes.h"
#include "namesrv/kv.h"
#include "store/cleaning/undo_times.h"
#include "store/queue/deleted_topics.h"

#include <stdlib.h>

enum { HOUR_MS = 3600000 };

static const struct filters_options options = {.folder = "/config", .error_percent = 20, .groups = 32};

static void put(struct fs *fs, const char *path, struct slice text)
{
    struct file *f;
    FUZZ_EXPECT(!fs_make_folder(fs, "/config"));
    FUZZ_EXPECT(!fs_open(fs, path, FILE_CREATE, &f));
    if (text.n) FUZZ_EXPECT(!file_write_at(f, 0, text.p, text.n));
    file_close(f);
}

static const struct subscription *next(void *ctx)
{
    static const struct subscription s = {.topic = SLICE("New"), .expression = SLICE("a = 1"), .type = SLICE("SQL92"), .version = 1};
    int *left = ctx;
    return (*left)-- > 0 ? &s : NULL;
}

/* Each of these returns how many there are, or 1 where that does not matter; -1: the text was refused. */
static int64_t use_filters(struct fs *fs, struct fake_tasks *tasks)
{
    struct filters *f;
    int left = 1;
    err_t e = filters_open(&options, fs, &tasks->tasks, &f);
    if (e) {
        FUZZ_EXPECT(*err_text(e));
        err_free(e);
        return -1;
    }
    filters_follow(f, SLICE("New"), next, &left);
    FUZZ_EXPECT(filters_find(f, SLICE("New"), SLICE("New")));
    filters_tidy(f, INT64_MAX);
    fake_tasks_settle(tasks);
    int64_t count = (int64_t)filters_count(f);
    err_free(filters_close(f));
    fake_tasks_settle(tasks);
    return count;
}

static int64_t use_locks(struct fs *fs, struct fake_tasks *tasks)
{
    struct locks l;
    struct message_queue q = {.topic = SLICE("New"), .broker = SLICE("b"), .queue_id = 3};
    locks_init(&l, &tasks->tasks);
    locks_load(&l, fs, "/config/queueLocks.json");
    if (!locks_take(&l, SLICE("New"), &q, SLICE("c"))) {
        int64_t silent_ms;
        FUZZ_EXPECT(locks_holder(&l, SLICE("New"), &q, &silent_ms) && silent_ms >= 0 && silent_ms <= LOCK_LIVES_MS);
    }
    FUZZ_EXPECT(!locks_save(&l, fs, "/config/queueLocks.json"));
    locks_done(&l);
    return 1;   /* one whose owner's name begins with a zero byte has none */
}

static int64_t use_deleted_topics(struct fs *fs, struct fake_tasks *tasks)
{
    struct deleted_topics d;
    deleted_topics_init(&d, "/config", fs, &tasks->tasks);
    FUZZ_EXPECT(!deleted_topics_load(&d) && !deleted_topics_fit(&d, 0, 1000));
    deleted_topics_add(&d, SLICE("New"), 0, 500, 1000);
    FUZZ_EXPECT(deleted_topics_end(&d, SLICE("New")) == 1000);
    int64_t count = (int64_t)d.ends.count;
    deleted_topics_done(&d);
    fake_tasks_settle(tasks);
    return count;
}

static int64_t use_request_modes(struct fs *fs, struct fake_tasks *tasks)
{
    struct request_modes *m;
    err_t e = request_modes_open("/config", fs, &tasks->tasks, &m);
    if (e) {
        FUZZ_EXPECT(*err_text(e));
        err_free(e);
        return -1;
    }
    struct request_mode mode = {.group = SLICE("G"), .mode = 1, .share = 1, .topic = SLICE("New")};
    request_modes_set(m, &mode);
    FUZZ_EXPECT(request_modes_find(m, SLICE("New"), SLICE("G"))->share == mode.share);
    fake_tasks_settle(tasks);
    err_free(request_modes_close(m));
    return 1;
}

static err_t decode_kv(void *kv, struct slice text) { return kv_decode(kv, text); }

static int64_t use_kv(struct fs *fs, struct fake_tasks *tasks)
{
    (void)tasks;
    struct kv kv = {MAP_EMPTY};
    struct buf text = BUF_EMPTY;
    err_t e = saver_load(fs, "/config/kvConfig.json", decode_kv, &kv, &(bool){false});
    FUZZ_EXPECT(!e || *err_text(e));
    int64_t count = e ? -1 : (int64_t)kv.spaces.count;
    kv_encode(&kv, &text);
    FUZZ_EXPECT(!fs_replace_file(fs, "/config/kvConfig.json", buf_slice(&text)));
    err_free(e);
    buf_done(&text);
    kv_done(&kv);
    return count;
}

/* The text gets its checksum here. */
static int64_t use_definitions(struct fs *fs, struct fake_tasks *tasks)
{
    (void)tasks;
    struct buf file = BUF_EMPTY, entries = BUF_EMPTY, again = BUF_EMPTY;
    struct copy_entry entry;
    err_free(fs_read_file(fs, "/config/definitions", INT32_MAX, &file));
    copy_seal(&file);
    err_t e = copy_unseal(buf_slice(&file), &entries);
    for (struct slice rest = buf_slice(&entries); copy_next_entry(&rest, &entry);)
        copy_put_entry(&again, entry);
    copy_seal(&again);
    FUZZ_EXPECT(e || slice_eq(buf_slice(&again), buf_slice(&file)));
    int64_t count = e ? -1 : 1;
    err_free(e);
    buf_done(&file);
    buf_done(&entries);
    buf_done(&again);
    return count;
}

static err_t decode_keys(void *keys, struct slice text)
{
    struct arena arena = ARENA_EMPTY;
    struct sealed_spec sealed = {.base64 = text}, parsed;
    struct buf plain = BUF_EMPTY;
    if (cipher_parse(text, &arena, &parsed)) sealed = parsed;
    err_t e = cipher_open(&(struct cipher_key){{1}, ""}, SLICE("account/a"), &sealed, &plain);
    FUZZ_EXPECT(e && !plain.n);
    err_free(e);
    arena_done(&arena);
    return cluster_keys_decode(text, keys);
}

static int64_t use_cluster_keys(struct fs *fs, struct fake_tasks *tasks)
{
    (void)tasks;
    struct map keys = MAP_EMPTY;
    err_t e = saver_load(fs, "/config/clusterKeys.json", decode_keys, &keys, &(bool){false});
    int64_t count = e ? -1 : (int64_t)keys.count;
    err_free(e);
    map_done_with(&keys, free);
    return count;
}

static int64_t use_loss_marks(struct fs *fs, struct fake_tasks *tasks)
{
    struct loss_marks marks = {0};
    err_t e = loss_marks_open(&marks, "/config", fs, &tasks->tasks);
    if (!e) loss_marks_set(&marks, &(struct group_queue){SLICE("G"), SLICE("T"), 0}, 7);
    int64_t count = e ? -1 : (int64_t)marks.offsets.count;
    err_free(e);
    fake_tasks_settle(tasks);
    err_free(loss_marks_close(&marks));
    return count;
}

static err_t decode_breaks(void *table, struct slice text) { return break_table_decode(table, text); }

static int64_t use_breaks(struct fs *fs, struct fake_tasks *tasks)
{
    (void)tasks;
    struct break_table table;
    struct buf text = BUF_EMPTY;
    break_table_init(&table);
    err_t e = saver_load(fs, "/config/topicBreaks", decode_breaks, &table, &(bool){false});
    int64_t count = e ? -1 : (int64_t)table.saved_count;
    break_table_encode(&table, &text);
    FUZZ_EXPECT(!fs_replace_file(fs, "/config/topicBreaks", buf_slice(&text)));
    err_free(e);
    buf_done(&text);
    break_table_done(&table);
    return count;
}

static int64_t use_undo_times(struct fs *fs, struct fake_tasks *tasks)
{
    (void)tasks;
    struct undo_times table = {0};
    struct buf text = BUF_EMPTY;
    err_free(fs_read_file(fs, "/config/" UNDO_TIMES_FILE, 1 << 20, &text));
    int64_t count = undo_times_decode(&table, buf_slice(&text)) ? (int64_t)table.topics.count : -1;
    buf_clear(&text);
    undo_times_encode(&table, &text);
    FUZZ_EXPECT(!fs_replace_file(fs, "/config/" UNDO_TIMES_FILE, buf_slice(&text)));
    buf_done(&text);
    undo_times_done(&table);
    return count;
}

static void count_record(void *count, const struct lite_record *record)
{
    (void)record;
    ++*(int64_t *)count;
}

/* The records are parsed before the checksum is compared. */
static int64_t use_lite_table(struct fs *fs, struct fake_tasks *tasks)
{
    struct lite_table table = {0};
    int64_t count = 0;
    lite_table_load(&table, "/config", fs, &tasks->tasks);
    /* The same bytes also serve as a record of the journal. */
    struct buf text = BUF_EMPTY;
    err_free(fs_read_file(fs, table.saver.path, SIZE_MAX, &text));
    lite_changes_format.apply(&table, buf_slice(&text));
    buf_done(&text);
    lite_table_restore(&table, count_record, &count);
    FUZZ_EXPECT(!saver_done(&table.saver));
    return count;
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    static const struct {
        const char *path;
        int64_t (*use)(struct fs *fs, struct fake_tasks *tasks);
    } files[] = {
        {"/config/consumerFilter.json", use_filters},
        {"/config/queueLocks.json", use_locks},
        {"/config/" DELETED_TOPICS, use_deleted_topics},
        {"/config/messageRequestMode.json", use_request_modes},
        {"/config/kvConfig.json", use_kv},
        {"/config/definitions", use_definitions},
        {"/config/clusterKeys.json", use_cluster_keys},
        {"/config/unconsumedDeleted", use_loss_marks},
        {"/config/topicBreaks", use_breaks},
        {"/config/" UNDO_TIMES_FILE, use_undo_times},
        {"/config/liteSubscriptions", use_lite_table},
    };
    size_t which = n && p[0] && p[0] < sizeof files / sizeof *files ? p[0] : 0;
    struct fake_tasks tasks;
    struct sim_fs *disk = sim_fs_new(1);
    log_set_level(LOG_SILENT);
    fake_tasks_init(&tasks, 1700000000000);
    put(sim_fs_disk(disk), files[which].path, which ? slice_of(p + 1, n - 1) : slice_of(p, n));
    int64_t count = files[which].use(sim_fs_disk(disk), &tasks);
    if (count >= 0) FUZZ_EXPECT(files[which].use(sim_fs_disk(disk), &tasks) == count);
    fake_tasks_done(&tasks);
    sim_fs_free(disk);
    return 0;
}
