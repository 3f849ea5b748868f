/* mend_test.c - whatever a queue loses of its entries, it loses no message that the log has (S19, S20). */
#include "store/store_fixture.h"

#include "codec/stored/queue_entry.h"
#include "codec/stored/record.h"

#include <stdio.h>
#include <stdlib.h>

enum { FILE_ENTRIES = 1000, ENTRIES = 2700, OF_A_BATCH = 3, PAGE = 4096, HOUR_MS = 3600000 };
enum stop { GOOD, KILL, GOOD_OF_THE_ORIGINAL, KILL_OF_THE_ORIGINAL, STOPS };

struct scene {
    struct store_fixture *f;
    enum queue_kind kind;
    int64_t entries;
    int64_t other_first;
    int64_t log_offset[ENTRIES + 20];
};

static int64_t offset_of(const struct scene *s, int64_t entry) { return s->kind == QUEUE_OF_BATCHES ? entry * OF_A_BATCH : entry; }
static int64_t bytes_of(const struct scene *s, int64_t entries) { return entries * queue_kind_entry_bytes(s->kind); }

static void append(struct scene *s)
{
    struct message m = s->kind == QUEUE_OF_BATCHES ? store_fixture_batch("T", 0, "body", OF_A_BATCH) : store_fixture_message("T", 0, "body");
    struct appended at;
    EXPECT_OK(store_fixture_try(s->f, &m, &at));
    EXPECT_EQ(at.queue_offset, offset_of(s, s->entries));
    s->log_offset[s->entries++] = at.log_offset;
}

static void pass(struct store_fixture *f, int seconds)
{
    for (int i = 0; i < seconds; i++) {
        fake_tasks_settle(&f->tasks);
        fake_tasks_advance(&f->tasks, 1000);
    }
    fake_tasks_settle(&f->tasks);
}

/* T has three files, and another topic has the last files of the log. The checkpoint vouches for all. */
static struct scene *start(enum queue_kind kind)
{
    struct scene *s = must_zero(sizeof *s);
    s->f = store_fixture_new(1);
    s->kind = kind;
    s->f->options.queue_file_entries = FILE_ENTRIES;
    sim_fs_set_time(s->f->disk, s->f->tasks.wall_ms);
    store_fixture_open(s->f);
    while (s->entries < ENTRIES) append(s);
    s->other_first = store_fixture_append(s->f, "Other", 0, "body").log_offset;
    struct message sibling = store_fixture_message("T", 1, "body");
    sibling.batch_topic = kind == QUEUE_OF_BATCHES;
    EXPECT_OK(store_fixture_try(s->f, &sibling, &(struct appended){0}));
    for (int i = 0; i < 1300; i++) store_fixture_append(s->f, "Other", 0, "body");
    pass(s->f, 5);
    store_fixture_append(s->f, "Other", 0, "body");
    pass(s->f, 3);
    return s;
}

static void end(struct scene *s)
{
    store_fixture_free(s->f);
    free(s);
}

static void fill(struct scene *s, const char *path, int64_t at, int64_t bytes, int value)
{
    struct file *file;
    void *p = memset(must_alloc((size_t)bytes), value, (size_t)bytes);
    EXPECT_OK(fs_open(sim_fs_disk(s->f->disk), path, FILE_WRITE, &file));
    EXPECT_OK(file_write_at(file, at, p, (size_t)bytes));
    file_close(file);
    free(p);
}

static void stop(struct scene *s, enum stop how)
{
    if (how == KILL || how == KILL_OF_THE_ORIGINAL) store_fixture_kill(s->f);
    else store_fixture_close(s->f);
    if (how >= GOOD_OF_THE_ORIGINAL) fill(s, "/store/checkpoint", 1024, 1024, 0);
}

/* Of the queue's folder when `file` is negative. Valid until the next call. */
static const char *path_of(const struct scene *s, int file)
{
    static char path[96];
    int n = snprintf(path, sizeof path, "/store/%sconsumequeue/T/0", s->kind == QUEUE_OF_BATCHES ? "batch" : "");
    if (file >= 0) snprintf(path + n, sizeof path - (size_t)n, "/%020lld", (long long)bytes_of(s, file * FILE_ENTRIES));
    return path;
}

static bool has_the_tag(void *ctx, int64_t tag_hash)
{
    (void)ctx;
    return tag_hash == store_fixture_message("T", 0, "").tag_hash;
}

static struct read_request request_at(const struct scene *s, int64_t offset)
{
    static const struct read_filter by_tag = {.entry = has_the_tag};
    return (struct read_request){.topic = SLICE("T"), .offset = offset, .max_messages = 32, .max_bytes = 1 << 20, .max_scan = 800,
                                 .filter = s->kind == QUEUE_OF_SINGLES ? &by_tag : NULL};
}

/* A consumer that begins at the first offset gets every record that has a log_offset here, once and in order. */
static void expect_all(struct scene *s)
{
    int64_t entry = 0, max = offset_of(s, s->entries);
    struct read_result got;
    EXPECT_EQ(store_fixture_max(s->f, "T", 0), max);
    for (int64_t offset = store_fixture_min(s->f, "T", 0); offset < max; offset = got.next_offset) {
        struct read_request r = request_at(s, offset);
        store_fixture_read_all(s->f, &r, &got);
        EXPECT(got.next_offset > offset);
        for (size_t i = 0; i < got.slices; i++)
            for (struct slice b = got.slice[i].bytes; b.n; b = slice_skip(b, record_total_size(b.p))) {
                while (s->log_offset[entry] < store_log_min(s->f->store)) entry++;
                EXPECT_EQ(record_log_offset(b.p), s->log_offset[entry++]);
            }
        read_result_release(&got);
    }
    EXPECT_EQ(entry, s->entries);
}

static void expect_whole_and_end(struct scene *s)
{
    store_fixture_open(s->f);
    append(s);
    pass(s->f, 0);
    expect_all(s);
    store_fixture_close(s->f);
    store_fixture_open(s->f);
    s->f->fetches = 0;
    expect_all(s);
    EXPECT_EQ(s->f->fetches, 0);   /* it stays mended */
    end(s);
}

static void try_each_page(enum queue_kind kind, enum stop how, int value)
{
    for (int file = 0; file < 3; file++)
        for (int64_t at = 0; at + PAGE < (file < 2 ? FILE_ENTRIES : ENTRIES % FILE_ENTRIES) * queue_kind_entry_bytes(kind); at += PAGE) {
            struct scene *s = start(kind);
            stop(s, how);
            fill(s, path_of(s, file), at, PAGE, value);
            expect_whole_and_end(s);
        }
}

TEST(mend, any_page_of_zeros_amid_a_queue_costs_no_message)
{
    for (int kind = 0; kind < QUEUE_KINDS; kind++)
        for (int how = 0; how < STOPS; how++) try_each_page((enum queue_kind)kind, (enum stop)how, 0);
}

TEST(mend, nor_does_one_of_rubbish)
{
    for (int kind = 0; kind < QUEUE_KINDS; kind++) {
        try_each_page((enum queue_kind)kind, GOOD, 0x11);
        try_each_page((enum queue_kind)kind, KILL, 0xff);
    }
}

TEST(mend, the_next_write_into_its_page_does_not_bring_back_what_was_mended)
{
    struct scene *s = start(QUEUE_OF_SINGLES);
    stop(s, GOOD);
    fill(s, path_of(s, 2), bytes_of(s, ENTRIES % FILE_ENTRIES - 80), bytes_of(s, 10), 0);
    store_fixture_open(s->f);
    for (int i = 0; i < 2; i++) {   /* the second write learns the page as it is */
        append(s);
        pass(s->f, 0);
    }
    expect_all(s);
    EXPECT(s->f->fetches > 0);
    append(s);
    store_fixture_close(s->f);
    store_fixture_open(s->f);
    s->f->fetches = 0;
    expect_all(s);
    EXPECT_EQ(s->f->fetches, 0);
    end(s);
}

TEST(mend, a_queue_that_has_lost_its_end_a_file_or_its_folder_gets_them_back)
{
    static const int removed[] = {-1, 1, 2};
    for (int i = 0; i < QUEUE_KINDS * 2 * 6; i++) {
        struct scene *s = start((enum queue_kind)(i % 2));
        int loss = i / 4;
        stop(s, i / 2 % 2 ? KILL : GOOD);
        if (loss < 3) fill(s, path_of(s, 2), loss * PAGE, bytes_of(s, FILE_ENTRIES) - loss * PAGE, 0);
        else EXPECT_OK(fs_remove_tree(sim_fs_disk(s->f->disk), path_of(s, removed[loss - 3])));
        expect_whole_and_end(s);
    }
}

/* Valid until the next call. */
static const char *log_path(const struct scene *s, int64_t log_offset)
{
    static char path[64];
    snprintf(path, sizeof path, "/store/commitlog/%020lld", (long long)(log_offset - log_offset % s->f->options.log_file_bytes));
    return path;
}

static void wipe_record(struct scene *s, int64_t log_offset)
{
    fill(s, log_path(s, log_offset), log_offset % s->f->options.log_file_bytes, RECORD_SMALLEST, 0);
}

/* What a power cut may leave of files that were never synced. No record states 0, which would begin the queue again. */
TEST(mend, an_empty_late_file_is_not_where_a_queue_begins_whose_earlier_records_are_there)
{
    for (int vouched = 0; vouched < 2; vouched++) {
        struct scene *s = start(QUEUE_OF_SINGLES);
        stop(s, KILL);
        if (!vouched) EXPECT_OK(fs_remove(sim_fs_disk(s->f->disk), "/store/checkpoint"));
        for (int file = 0; file < 2; file++) EXPECT_OK(fs_remove(sim_fs_disk(s->f->disk), path_of(s, file)));
        fill(s, path_of(s, 2), 0, bytes_of(s, FILE_ENTRIES), 0);
        wipe_record(s, s->log_offset[0]);
        s->log_offset[0] = -1;
        store_fixture_open(s->f);
        expect_all(s);
        end(s);
    }
}

/* Then it comes across an old record that is damaged. */
static bool start_reads_whole_log(struct scene *s)
{
    wipe_record(s, s->other_first);
    store_fixture_open(s->f);
    return store_counts(s->f->store).damaged;
}

/* The log is synced later than the queues, so the checkpoint counts messages that it does not vouch for. */
TEST(mend, only_a_loss_makes_a_start_read_the_whole_log)
{
    for (int i = 0; i < QUEUE_KINDS * 2; i++) {
        struct scene *s = start((enum queue_kind)(i % 2));
        bool loss = i / 2;
        stop(s, GOOD);
        s->f->options.flush_interval_ms = HOUR_MS;
        EXPECT(!start_reads_whole_log(s));
        append(s);
        append(s);
        pass(s->f, 3);
        append(s);
        pass(s->f, 0);
        stop(s, KILL);
        if (loss) fill(s, path_of(s, 2), bytes_of(s, ENTRIES % FILE_ENTRIES - 1), PAGE, 0);
        EXPECT_EQ(start_reads_whole_log(s), loss);
        expect_all(s);
        end(s);
    }
}

TEST(mend, zeros_in_the_log_hide_nothing_behind_them_from_a_queue_that_is_made_anew)
{
    for (int how = 0; how < STOPS; how++) {
        struct scene *s = start(QUEUE_OF_SINGLES);
        stop(s, (enum stop)how);
        fill(s, log_path(s, 0), s->log_offset[100], s->log_offset[140] - s->log_offset[100], 0);
        for (int i = 100; i < 140; i++) s->log_offset[i] = -1;
        EXPECT_OK(fs_remove_tree(sim_fs_disk(s->f->disk), "/store/consumequeue"));
        s->f->options.sync_flush = true;
        expect_whole_and_end(s);
    }
}

/* Without our checkpoint the last file is read from its beginning. */
TEST(mend, zeros_amid_what_the_original_has_synced_are_not_the_end_of_the_log)
{
    for (int how = GOOD_OF_THE_ORIGINAL; how < STOPS; how++) {
        struct scene *s = start(QUEUE_OF_SINGLES);
        for (int i = 0; i < 15; i++) append(s);
        pass(s->f, 5);
        append(s);
        pass(s->f, 3);
        stop(s, (enum stop)how);
        int64_t from = s->log_offset[ENTRIES + 1];
        fill(s, log_path(s, from), from % s->f->options.log_file_bytes, s->log_offset[ENTRIES + 12] - from, 0);
        for (int i = 1; i < 12; i++) s->log_offset[ENTRIES + i] = -1;
        s->f->options.sync_flush = true;
        store_fixture_open(s->f);
        append(s);
        pass(s->f, 0);
        expect_all(s);
        end(s);
    }
}

TEST(mend, a_deleted_topic_is_no_loss)
{
    for (int i = 0; i < 4; i++) {
        struct scene *s = start(QUEUE_OF_SINGLES);
        store_delete_topic(s->f->store, SLICE("T"));
        store_fixture_append(s->f, "Other", 0, "body");
        pass(s->f, i / 2 * 3);
        stop(s, i % 2 ? KILL : GOOD);
        EXPECT(!start_reads_whole_log(s));
        EXPECT_EQ(store_fixture_max(s->f, "T", 0), 0);
        end(s);
    }
}

TEST(mend, a_topic_whose_deletion_was_not_recorded_does_not_come_back)
{
    struct scene *s = start(QUEUE_OF_SINGLES);
    store_delete_topic(s->f->store, SLICE("T"));
    stop(s, KILL);
    store_fixture_open(s->f);
    EXPECT_EQ(store_fixture_max(s->f, "T", 0), 0);
    end(s);
}

TEST(mend, a_torn_tail_lets_no_zeros_before_the_checkpoint_end_the_log)
{
    struct scene *s = start(QUEUE_OF_SINGLES);
    int64_t file_bytes = s->f->options.log_file_bytes;
    for (int i = 0; i < 15; i++) append(s);
    pass(s->f, 3);
    int64_t from = s->log_offset[ENTRIES + 1], tail = store_log_max(s->f->store);
    stop(s, KILL);
    fill(s, log_path(s, from), from % file_bytes, s->log_offset[ENTRIES + 12] - from, 0);
    fill(s, log_path(s, tail), tail % file_bytes, 16, 0x11);
    s->f->options.sync_flush = true;
    store_fixture_open(s->f);
    EXPECT_EQ(store_log_max(s->f->store), tail);
    end(s);
}

/* Entries 1200 to 1599, where searches begin, are zeros. */
static struct scene *stopped_with_hole(enum queue_kind kind)
{
    struct scene *s = start(kind);
    stop(s, GOOD);
    fill(s, path_of(s, 1), bytes_of(s, 200), bytes_of(s, 400), 0);
    return s;
}

TEST(mend, what_the_log_has_lost_too_is_passed_over_and_looked_for_once)
{
    for (int kind = 0; kind < QUEUE_KINDS; kind++) {
        struct scene *s = stopped_with_hole((enum queue_kind)kind);
        for (int i = 1300; i < 1305; i++) {
            wipe_record(s, s->log_offset[i]);
            s->log_offset[i] = -1;
        }
        store_fixture_open(s->f);
        expect_all(s);
        expect_all(s);
        EXPECT_EQ(s->f->fetches, 1);
        end(s);
    }
}

TEST(mend, a_hole_lets_no_file_go_early_and_keeps_none_for_ever)
{
    struct scene *s = start(QUEUE_OF_SINGLES);
    struct file_info info;
    stop(s, GOOD);
    fill(s, path_of(s, 0), 0, PAGE, 0);
    fill(s, path_of(s, 1), PAGE, 2 * PAGE, 0);
    s->f->options.clean = (struct clean_options){
        .interval_ms = 1000, .reserved_ms = HOUR_MS, .hours = ~0u, .used_percent = 75, .force_percent = 85, .full_percent = 90, .batch = 10};
    store_fixture_open(s->f);
    store_reserve(s->f->store, SLICE("T"), 3 * HOUR_MS);
    for (int late = 0; late < 2; late++) {
        fake_tasks_advance(&s->f->tasks, 2 * HOUR_MS);
        pass(s->f, 10);
        EXPECT_EQ(store_log_min(s->f->store) > 0, late);
        EXPECT_EQ(store_fixture_min(s->f, "T", 0), late ? ENTRIES : 0);
    }
    EXPECT_ERR(fs_info(sim_fs_disk(s->f->disk), path_of(s, 1), &info), ERR_NOT_FOUND);
    end(s);
}

TEST(mend, the_log_may_begin_before_a_hole_in_it_or_behind_it)
{
    for (int i = 0; i < QUEUE_KINDS * 4; i++) {
        struct scene *s = stopped_with_hole((enum queue_kind)(i % 2));
        fill(s, path_of(s, 1), 0, PAGE, 0);
        for (int file = 0; file <= i / 2; file++) EXPECT_OK(fs_remove(sim_fs_disk(s->f->disk), log_path(s, file * s->f->options.log_file_bytes)));
        store_fixture_open(s->f);
        expect_all(s);
        end(s);
    }
}

TEST(mend, who_asks_for_entries_gets_them_too)
{
    struct scene *s = stopped_with_hole(QUEUE_OF_SINGLES);
    struct store_entry e;
    store_fixture_open(s->f);
    EXPECT_EQ(store_entries(s->f->store, SLICE("T"), 0, 1300, 1, &e), 0);
    store_fixture_fetch(s->f);
    EXPECT_EQ(store_entries(s->f->store, SLICE("T"), 0, 1300, 1, &e), 1);
    EXPECT_EQ(e.log_offset, s->log_offset[1300]);
    end(s);
}

TEST(mend, an_old_entry_that_points_into_what_was_written_since_is_not_believed)
{
    struct scene *s = start(QUEUE_OF_SINGLES);
    stop(s, GOOD);
    sim_fs_flip(s->f->disk, path_of(s, 0), bytes_of(s, 7) + 5, 0x08);
    store_fixture_open(s->f);
    EXPECT(store_log_max(s->f->store) < 0x80000);
    while (store_fixture_append(s->f, "Other", 0, "body").log_offset < 0x90000) {}
    pass(s->f, 0);
    expect_all(s);
    end(s);
}

static void nothing_more(struct store_fetch *f) { (void)f; }

static void read_and_wait(struct scene *s, int64_t offset, struct store_fetch *fetch)
{
    struct read_request r = request_at(s, offset);
    struct read_result got;
    store_read(s->f->store, &r, &got);
    EXPECT(store_is_cold(s->f->store));
    *fetch = (struct store_fetch){.done = nothing_more};
    store_fetch(s->f->store, fetch);
}

/* As when descriptors run out, the disk fails for a while, or is full. */
TEST(mend, a_reader_waits_for_what_cannot_be_opened_read_or_written_now)
{
    static const unsigned failing[] = {SIM_OPEN, SIM_READ, SIM_WRITE};
    for (size_t i = 0; i < sizeof failing / sizeof *failing; i++) {
        struct scene *s = stopped_with_hole(QUEUE_OF_SINGLES);
        struct store_fetch fetch;
        store_fixture_open(s->f);
        sim_fs_fail(s->f->disk, failing[i], 1, true, ERR_IO);
        for (int second = 0; second < 3; second++) {
            read_and_wait(s, 1599, &fetch);
            pass(s->f, 0);
            EXPECT(fetch.job);
            pass(s->f, 1);
            EXPECT(!fetch.job);
        }
        sim_fs_heal(s->f->disk);
        expect_all(s);
        end(s);
    }
}

TEST(mend, whatever_read_of_a_search_fails_once_costs_no_message)
{
    for (uint64_t nth = 1; nth < 16; nth++) {
        struct scene *s = start(QUEUE_OF_SINGLES);
        struct store_fetch fetch;
        fill(s, path_of(s, 1), bytes_of(s, 300), bytes_of(s, 3), 0);
        read_and_wait(s, 1300, &fetch);
        sim_fs_fail(s->f->disk, SIM_READ, nth, false, ERR_IO);
        pass(s->f, 2);
        sim_fs_heal(s->f->disk);
        expect_all(s);
        end(s);
    }
}

static const struct fs_ops *sound_disk;
static int64_t bad_pages[2]; /* Their commit log offsets, within one file. */

static bool touches_bad_page(int64_t at, int64_t end)
{
    for (int i = 0; i < 2; i++)
        if (at < bad_pages[i] + PAGE && end > bad_pages[i]) return true;
    return false;
}

/* A log file is recognized by its first record. */
static err_t read_with_bad_pages(struct file *file, int64_t at, void *p, size_t n, size_t *out_n)
{
    uint8_t head[RECORD_SMALLEST] = {0};
    EXPECT_OK(sound_disk->read_at(file, 0, head, sizeof head, &(size_t){0}));
    if (record_magic(head) == RECORD_MAGIC_V1) {
        int64_t from = record_log_offset(head) + at;
        if (touches_bad_page(from, from + (int64_t)n)) return err_new(ERR_IO, "bad sector");
    }
    return sound_disk->read_at(file, at, p, n, out_n);
}

TEST(mend, unreadable_pages_of_the_log_cost_only_the_messages_in_them)
{
    for (int64_t page = 6; page > 0; page -= 5) {
        struct scene *s = start(QUEUE_OF_SINGLES);
        struct fs *fs = sim_fs_disk(s->f->disk);
        struct fs_ops failing = *fs->ops;
        struct store_fetch fetch;
        bad_pages[0] = 2 * s->f->options.log_file_bytes + page * PAGE;
        bad_pages[1] = bad_pages[0] + INT64_C(7) * PAGE;
        EXPECT(s->log_offset[1010] < bad_pages[0] && bad_pages[1] + PAGE < s->log_offset[1990]);
        for (int i = 1010; i < 1990; i++)
            if (touches_bad_page(s->log_offset[i], s->log_offset[i + 1])) s->log_offset[i] = -1;
        fill(s, path_of(s, 1), bytes_of(s, 10), bytes_of(s, 980), 0);
        sound_disk = fs->ops;
        failing.read_at = read_with_bad_pages;
        fs->ops = &failing;
        store_fixture_listen(s->f);
        read_and_wait(s, 1010, &fetch);
        pass(s->f, 2);
        store_fixture_expect_said(s->f, "store.unreadable");
        expect_all(s);
        end(s);
    }
}

TEST(mend, what_is_lost_a_second_time_is_mended_a_second_time)
{
    struct scene *s = start(QUEUE_OF_SINGLES);
    struct store_fetch fetch;
    for (int i = 0; i < 2; i++) {
        fill(s, path_of(s, 1), PAGE, PAGE, 0);
        read_and_wait(s, 1300, &fetch);
        pass(s->f, 2);
        expect_all(s);
    }
    end(s);
}

TEST(mend, the_topic_may_be_made_again_or_the_store_closed_meanwhile)
{
    for (int closes = 0; closes < 2; closes++) {
        struct scene *s = stopped_with_hole(QUEUE_OF_SINGLES);
        struct store_fetch fetch;
        store_fixture_open(s->f);
        read_and_wait(s, 1300, &fetch);
        if (!closes) {
            store_delete_topic(s->f->store, SLICE("T"));
            for (s->entries = 0; s->entries < ENTRIES;) append(s);
            pass(s->f, 0);
        }
        store_fixture_close(s->f);
        EXPECT(!fetch.job);
        expect_whole_and_end(s);
    }
}

TEST(mend, a_long_gap_is_written_over_several_turns_and_a_stop_may_come_between_them)
{
    for (int i = 0; i < QUEUE_KINDS * 3; i++) {
        struct scene *s = start((enum queue_kind)(i % 2));
        struct store_fetch fetch;
        fill(s, path_of(s, 0), bytes_of(s, 10), bytes_of(s, FILE_ENTRIES - 10), 0);
        fill(s, path_of(s, 1), 0, bytes_of(s, FILE_ENTRIES), 0);
        fill(s, path_of(s, 2), 0, bytes_of(s, 500), 0);
        read_and_wait(s, offset_of(s, 1300), &fetch);
        uint64_t writes = sim_fs_calls(s->f->disk, SIM_WRITE);
        struct work *search = fake_tasks_take_work(&s->f->tasks);
        search->done(search);
        EXPECT(fetch.job && sim_fs_calls(s->f->disk, SIM_WRITE) > writes);
        if (i / 2 == 0) {
            pass(s->f, 0);
            expect_all(s);
            EXPECT_EQ(s->f->fetches, 0);
        }
        stop(s, i / 2 == 2 ? KILL : GOOD);
        expect_whole_and_end(s);
    }
}

TEST(mend, a_file_that_was_copied_in_under_a_far_name_is_named_at_the_start)
{
    for (int i = 0; i < QUEUE_KINDS * STOPS; i++) {
        struct scene *s = start((enum queue_kind)(i % 2));
        struct fs *fs = sim_fs_disk(s->f->disk);
        struct buf bytes = BUF_EMPTY;
        struct file *file;
        stop(s, (enum stop)(i / 2));
        EXPECT_OK(fs_read_file(fs, path_of(s, 2), 1 << 20, &bytes));
        EXPECT_OK(fs_open(fs, path_of(s, 2000000), FILE_CREATE, &file));
        EXPECT_OK(file_write_at(file, 0, bytes.p, bytes.n));
        file_close(file);
        buf_done(&bytes);
        err_t e = store_open(&s->f->options, fs, &s->f->tasks.tasks, &s->f->store);
        EXPECT(e && strstr(err_text(e), path_of(s, 2000000)));
        EXPECT_ERR(e, ERR_CORRUPT);
        EXPECT_OK(fs_remove(fs, path_of(s, 2000000)));
        expect_whole_and_end(s);
    }
}

struct reader {
    struct store_fetch fetch;
    struct store *store;
    const char *topic;
    size_t got;
};

static void ask_until_answered(struct store_fetch *f)
{
    struct reader *r = LIST_OWNER(f, struct reader, fetch);
    f->done = ask_until_answered;
    r->got = store_entries(r->store, slice_text(r->topic), 0, 1100, 1, &(struct store_entry){0});
    if (store_is_cold(r->store)) store_fetch(r->store, f);
}

TEST(mend, a_gap_that_cannot_be_mended_does_not_keep_another_one_waiting)
{
    struct scene *s = start(QUEUE_OF_SINGLES);
    struct reader stuck = {.store = s->f->store, .topic = "T"}, other = {.store = s->f->store, .topic = "Other"};
    EXPECT_OK(fs_remove(sim_fs_disk(s->f->disk), path_of(s, 1)));
    EXPECT_OK(fs_make_folder(sim_fs_disk(s->f->disk), path_of(s, 1)));
    fill(s, "/store/consumequeue/Other/0/00000000000000020000", 0, PAGE, 0);
    ask_until_answered(&stuck.fetch);
    ask_until_answered(&other.fetch);
    EXPECT(other.fetch.job);
    pass(s->f, 5);
    EXPECT_EQ(other.got, 1);
    EXPECT(stuck.fetch.job);
    store_fetch_cancel(&stuck.fetch);
    end(s);
}
