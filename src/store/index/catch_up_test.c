/* What the key index reads, writes and guarantees after a start, a failed write and cleaning. */
#include "store/index/index.h"

#include "store/log/mapped_file.h"
#include "store/tier/tier_fixture.h"
#include "store/trace_fixture.h"

#include <stdio.h>

#define FOLDER "/store/index"

enum { RECORD = 100, STORE_MS = 5000, WAIT_MS = 200 };

/* --- An index over a log that has no further keys --- */

struct rig {
    struct store_fixture *f;
    struct index *index;
    struct mapped_file *log;
    int reads;
    int64_t first_read_from;
};

static void release_nothing(void *owner)
{
    (void)owner;
}

static bool read_zeros(void *ctx, int64_t from, struct pinned *out)
{
    struct rig *r = ctx;
    if (!r->reads++) r->first_read_from = from;
    *out = (struct pinned){slice_of(r->log->bytes, RECORD), release_nothing};
    return true;
}

static void ignore_end(void *ctx)
{
    (void)ctx;
}

/* Each file takes two keys. */
static void open_index(struct rig *r, int64_t sure_ms, int64_t log_end)
{
    struct index_options options = {.fs = sim_fs_disk(r->f->disk),
                                    .tasks = &r->f->tasks.tasks,
                                    .folder = FOLDER,
                                    .shape = {7, 3},
                                    .sure_ms = sure_ms,
                                    .read = read_zeros,
                                    .ended = ignore_end,
                                    .ctx = r};
    r->index = index_new(&options, 0, log_end);
    r->reads = 0;
    trace_clear();
}

static void note(struct rig *r, const char *key, int64_t log_offset)
{
    struct message m = {.topic = SLICE("T"), .unique_key = slice_text(key), .keys_known = true};
    index_note(r->index, &m, &(struct appended){.log_offset = log_offset, .store_ms = STORE_MS}, 1);
}

static void advance(struct rig *r, int64_t log_end)
{
    index_advance(r->index, log_end);
    store_fixture_pass(r->f, WAIT_MS, WAIT_MS);
}

static void begin(struct rig *r, int64_t records)
{
    *r = (struct rig){.f = trace_fixture_new()};
    EXPECT_OK(fs_make_folder(sim_fs_disk(r->f->disk), "/log"));
    EXPECT_OK(mapped_file_make(sim_fs_disk(r->f->disk), "/log", 0, RECORD, &r->log));
    open_index(r, 0, 0);
    for (int64_t i = 0; i < records; i++)
        note(r, "key", i * RECORD);
    advance(r, records * RECORD);
}

static void restart(struct rig *r, int64_t sure_ms, int64_t log_end)
{
    index_catch_up(r->index);
    index_free(r->index);
    open_index(r, sure_ms, log_end);
}

static void end(struct rig *r)
{
    fake_tasks_settle(&r->f->tasks);
    index_free(r->index);
    mapped_file_free(r->log);
    store_fixture_free(r->f);
}

static void ignore_answer(struct index_query *query)
{
    (void)query;
}

static size_t count_key(struct rig *r, const char *key)
{
    struct index_query query = {.hash = index_hash(SLICE("T"), slice_text(key)),
                                .end_ms = INT64_MAX,
                                .max = INDEX_FOUND_MAX,
                                .done = ignore_answer};
    index_find(r->index, &query);
    fake_tasks_settle(&r->f->tasks);
    return query.count;
}

TEST(catch_up, keys_of_appends_need_no_read_of_the_log_and_those_of_a_failed_write_are_dropped)
{
    struct rig r;
    begin(&r, 0);
    note(&r, "written", 0);
    note(&r, "failed", RECORD);
    index_forget(r.index, RECORD);
    note(&r, "next", RECORD);
    index_advance(r.index, 2L * RECORD);
    EXPECT(!index_is_current(r.index));
    EXPECT_EQ(count_key(&r, "written"), 1);
    EXPECT(index_is_current(r.index));
    EXPECT_EQ(count_key(&r, "failed"), 0);
    EXPECT_EQ(count_key(&r, "next"), 1);
    EXPECT_EQ(r.reads, 0);
    end(&r);
}

TEST(catch_up, a_backlog_is_read_without_pauses_from_the_last_indexed_record_on)
{
    struct rig r;
    begin(&r, 2);
    restart(&r, STORE_MS, 5L * RECORD);
    advance(&r, 5L * RECORD);
    EXPECT_EQ(r.first_read_from, RECORD);
    EXPECT_EQ(r.reads, 4);
    end(&r);
}

TEST(catch_up, only_a_file_that_is_newer_than_the_checkpoint_is_repaired)
{
    for (int is_newer = 0; is_newer < 2; is_newer++) {
        struct rig r;
        begin(&r, 2);
        restart(&r, STORE_MS - is_newer, 2L * RECORD);
        /* As on a replica, nothing is visible yet. */
        EXPECT_EQ(count_key(&r, "key"), 2);
        EXPECT_EQ(trace_sum(TRACE_SYNC, FOLDER).count, is_newer);
        advance(&r, 2L * RECORD);
        EXPECT_EQ(r.first_read_from, RECORD);
        end(&r);
    }
}

TEST(catch_up, cleaning_takes_old_files_but_the_newest_and_moves_the_start_of_the_backlog)
{
    for (int needs_repair = 0; needs_repair < 2; needs_repair++) {
        struct rig r;
        struct buf paths = BUF_EMPTY;
        begin(&r, 6);
        restart(&r, STORE_MS - needs_repair, 10L * RECORD);
        index_begin_at(r.index, 3L * RECORD, &paths);
        EXPECT_EQ(paths.n, sizeof FOLDER + INDEX_NAME_DIGITS + 1);
        index_begin_at(r.index, 8L * RECORD, &paths);
        advance(&r, 10L * RECORD);
        EXPECT_EQ(r.first_read_from, 8 * RECORD);
        EXPECT_EQ(count_key(&r, "key"), 2);
        buf_done(&paths);
        end(&r);
    }
}

TEST(catch_up, the_checkpoint_gets_no_time_that_a_removed_or_changing_file_covers)
{
    struct rig r;
    begin(&r, 3);
    restart(&r, STORE_MS + 1000, 3L * RECORD);
    EXPECT_EQ(index_state(r.index).sure_ms, STORE_MS);

    index_advance(r.index, 3L * RECORD);
    fake_tasks_advance(&r.f->tasks, WAIT_MS);
    index_catch_up(r.index); /* A job is running. */
    EXPECT_EQ(index_state(r.index).sure_ms, STORE_MS - 1);
    fake_tasks_settle(&r.f->tasks);

    restart(&r, STORE_MS, 2L * RECORD); /* The log has lost the record of the second file. */
    EXPECT_EQ(index_state(r.index).sure_ms, STORE_MS - 1);
    end(&r);
}

/* --- One file --- */

static struct index_file *make_file(struct store_fixture *f)
{
    static const struct index_key keys[] = {{1, 100, 5000}, {2, 200, 6000}, {3, 300, 9000}};
    struct index_file *file;
    EXPECT_OK(
        index_file_make(sim_fs_disk(f->disk), "/index", (struct index_shape){7, 50}, NULL, &file));
    EXPECT_OK(index_file_add(file, keys, 3));
    return file;
}

TEST(catch_up, a_header_that_disagrees_with_the_entries_is_noticed_and_repaired)
{
    static const struct {
        int at;
        uint8_t mask;
        bool is_doubtful, times_fit;
    } cases[] = {
        {0, 0, false, true},    {14, 0x40, false, false}, /* end_ms */
        {22, 0x01, true, true},                           /* begin_offset */
        {30, 0x04, true, true},                           /* end_offset */
        {36, 0x80, true, true},                           /* next */
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct store_fixture *f = store_fixture_new(1);
        struct index_file *file = make_file(f);
        struct index_shape shape = file->shape;
        index_file_close(file);
        sim_fs_flip(f->disk, "/index", cases[i].at, cases[i].mask);
        EXPECT_OK(index_file_open(sim_fs_disk(f->disk), "/index", shape, &file));
        EXPECT_EQ(file->doubtful, cases[i].is_doubtful);
        EXPECT_EQ(index_file_times_fit(file), cases[i].times_fit);
        EXPECT_OK(index_file_repair(file, NULL));
        EXPECT_EQ(file->next, 4);
        EXPECT_EQ(file->end_offset, 300);
        EXPECT(!file->has_failed);
        index_file_close(file);
        store_fixture_free(f);
    }
}

TEST(catch_up, a_slot_that_this_run_has_written_is_found_without_a_system_call)
{
    struct store_fixture *f = trace_fixture_new();
    struct index_file *file = make_file(f);
    int64_t found;
    trace_clear();
    EXPECT_EQ(index_file_find(file, 2, 0, INT64_MAX, &found, 1), 1);
    EXPECT_EQ(found, 200);
    EXPECT_EQ(trace_sum(TRACE_READ, "/index").count, 0);
    index_file_close(file);
    store_fixture_free(f);
}

/* --- In a store --- */

static struct store_fixture *new_store(int32_t index_entries)
{
    struct store_fixture *f = trace_fixture_new();
    f->options.index = true;
    f->options.index_slots = 7;
    f->options.index_entries = index_entries;
    return f;
}

static void append_keys(struct store_fixture *f, const char *words)
{
    struct buf properties = BUF_EMPTY;
    struct message m = store_fixture_message("T", 0, "body");
    buf_printf(&properties, "KEYS\x01%s\x02", words);
    m.properties = buf_slice(&properties);
    EXPECT_OK(store_fixture_try(f, &m, &(struct appended){0}));
    buf_done(&properties);
}

static size_t count_found(struct store_fixture *f, const char *key)
{
    struct store_find find = {
        .topic = SLICE("T"), .key = slice_text(key), .end_ms = INT64_MAX, .max = FIND_MAX};
    struct store_found found = tier_fixture_find(f, &find);
    for (size_t i = 0; i < found.count; i++)
        pin_release(&found.record[i]);
    return found.count;
}

TEST(catch_up, an_index_that_is_switched_on_adds_the_keys_of_each_log_file_together)
{
    struct store_fixture *f = new_store(100);
    f->options.index = false;
    f->options.log_file_bytes = 1100; /* Ten records. */
    store_fixture_open(f);
    for (int i = 0; i < 30; i++)
        append_keys(f, "key");
    fake_tasks_settle(&f->tasks);
    f->options.index = true;
    store_reconfigure(f->store, &f->options);
    EXPECT_EQ(count_found(f, "key"), 30);
    /* The new file's header, and then entries, slots and header for each log file. */
    EXPECT_EQ(trace_sum(TRACE_WRITE, FOLDER).count, 1 + 3 * 3);
    store_fixture_free(f);
}

static void keep_last_path(void *path, const char *name)
{
    snprintf(path, PATH_BYTES, FOLDER "/%s", name);
}

TEST(catch_up, a_start_adds_only_the_missing_keys_of_a_record_that_spans_two_files)
{
    struct store_fixture *f = new_store(3);
    char newest[PATH_BYTES];
    store_fixture_open(f);
    append_keys(f, "a b c");
    store_fixture_close(f);
    trace_clear();
    store_fixture_open(f);
    EXPECT_EQ(count_found(f, "c"), 1);
    EXPECT_EQ(trace_sum(TRACE_WRITE, FOLDER).count, 0);
    store_fixture_close(f);

    EXPECT_OK(fs_list(sim_fs_disk(f->disk), FOLDER, keep_last_path, newest));
    EXPECT(slice_starts(slice_text(newest), SLICE(FOLDER "/2023111"))); /* The fixture's date. */
    EXPECT_OK(fs_remove(sim_fs_disk(f->disk), newest));
    store_fixture_open(f);
    EXPECT_EQ(count_found(f, "c"), 1);
    store_fixture_free(f);
}

TEST(catch_up, the_entries_of_a_burst_are_written_in_parts_and_leave_memory)
{
    enum { WORDS = 14000, PART_ENTRIES = 16 << 10 };
    static char words[2 * WORDS];
    struct store_fixture *f = new_store(6 * WORDS);
    f->options.burst_cache_bytes = 256 << 20;
    store_fixture_open(f);
    append_keys(f, "k");
    store_fixture_pass(f, WAIT_MS, WAIT_MS);
    EXPECT_EQ(trace_sum(TRACE_EVICT, FOLDER).count, 0);
    for (size_t i = 0; i < sizeof words - 1; i++)
        words[i] = i % 2 ? ' ' : 'k';
    for (int i = 0; i < 5; i++)
        append_keys(f, words);
    store_fixture_pass(f, WAIT_MS, WAIT_MS);
    EXPECT_EQ(trace_sum(TRACE_EVICT, FOLDER).count, 1);
    EXPECT_EQ(trace_sum(TRACE_WRITE, FOLDER).largest_bytes, PART_ENTRIES * INDEX_ENTRY_BYTES);
    store_fixture_free(f);
}
