/* recovery_test.c - whatever is found wrong in a store's files, a line says where, and what was decided. */
#include "store/store_fixture.h"

#define LOG "/store/commitlog/00000000000000000000"
#define QUEUE "/store/consumequeue/T/0/00000000000000000000"

enum { MESSAGES = 10, RECORD = 112, ENTRY = 20, MAGIC_AT = 5, BODY_AT = 90 };

/* One queue with records of RECORD bytes; after a kill the checkpoint vouches for none of them. */
static struct store_fixture *stopped(bool killed)
{
    struct store_fixture *f = store_fixture_new(1);
    store_fixture_open(f);
    for (int i = 0; i < MESSAGES; i++) EXPECT_EQ(store_fixture_append(f, "T", 0, "0123456789").size, RECORD);
    fake_tasks_settle(&f->tasks);
    if (killed) store_fixture_kill(f);
    else store_fixture_close(f);
    store_fixture_listen(f);
    return f;
}

static void clear_entries_from(struct store_fixture *f, int64_t entry)
{
    store_fixture_set_size(f, QUEUE, entry * ENTRY);
    store_fixture_set_size(f, QUEUE, f->options.queue_file_entries * ENTRY);
}

static void expect_start(struct store_fixture *f, int64_t max, const char *line)
{
    store_fixture_open(f);
    store_fixture_expect_said(f, "%s", line);
    EXPECT_EQ(store_fixture_max(f, "T", 0), max);
    store_fixture_free(f);
}

TEST(recovery, says_nothing_of_a_store_that_is_whole)
{
    for (int i = 0; i < 4; i++) {
        struct store_fixture *f = store_fixture_new(1);
        struct message m = i & 1 ? store_fixture_batch("T", 0, "body", 2) : store_fixture_message("T", 0, "body");
        f->options.queue_file_entries = MESSAGES;   /* the queue ends where its file does */
        store_fixture_open(f);
        for (int k = 0; k < MESSAGES; k++) EXPECT_OK(store_fixture_try(f, &m, &(struct appended){0}));
        fake_tasks_settle(&f->tasks);
        if (i & 2) store_fixture_kill(f);
        else store_fixture_close(f);
        store_fixture_listen(f);
        store_fixture_open(f);
        EXPECT_EQ(f->said.n, 0);
        store_fixture_free(f);
    }
}

TEST(recovery, names_a_torn_tail)
{
    struct store_fixture *f = stopped(true);
    sim_fs_flip(f->disk, LOG, 9 * RECORD + BODY_AT, 1);
    expect_start(f, 9, "store.torn_tail log_offset=1008 text=\"truncating the commit log at an "
                 "incomplete or corrupt last record\"");
}

TEST(recovery, names_a_lost_record_and_its_hole)
{
    struct store_fixture *f = stopped(true);
    sim_fs_flip(f->disk, LOG, 4 * RECORD + MAGIC_AT, 1);
    store_fixture_open(f);
    store_fixture_expect_said(f, "store.damaged log_offset=448 text=\"corrupt record; later "
                              "records are kept\"");
    store_fixture_expect_said(f, "store.queue_hole topic=\"T\" queue=0 first=4 end=5 "
                              "text=\"the messages at these queue offsets are lost; consumers skip "
                              "them\"");
    store_fixture_free(f);
}

TEST(recovery, names_a_record_whose_offset_cannot_be)
{
    struct store_fixture *f = stopped(true);
    clear_entries_from(f, 0);
    sim_fs_flip(f->disk, LOG, 9 * RECORD + 26, 1);
    expect_start(f, 9, "store.damaged_offset topic=\"T\" queue=0 log_offset=1008 states=265 "
                 "expected=9 text=\"the record has a wrong queue offset and is not delivered; "
                 "check the disk\"");
}

TEST(recovery, names_a_queue_whose_end_is_damaged)
{
    struct store_fixture *f = stopped(false);
    sim_fs_flip(f->disk, QUEUE, 9 * ENTRY, 0x40);
    expect_start(f, MESSAGES, "store.queue_end_damaged topic=\"T\" queue=0 entry=9 "
                 "text=\"the end of the consume queue is corrupt; rebuilding it from the commit "
                 "log\"");
}

TEST(recovery, says_how_far_queues_are_behind)
{
    struct store_fixture *f = stopped(false);
    clear_entries_from(f, 7);
    expect_start(f, MESSAGES, "store.queues_behind messages=7 expected=10 "
                 "text=\"consume queue entries are missing; scanning the whole commit log to "
                 "rebuild them\"");
}

TEST(recovery, names_entries_that_a_reader_has_had_mended)
{
    struct store_fixture *f = stopped(false);
    sim_fs_flip(f->disk, QUEUE, 4 * ENTRY + 8, 0x80);
    store_fixture_open(f);
    store_fixture_expect(f, "T", 0, 4, "0123456789");
    store_fixture_expect_said(f, "store.queue_mended topic=\"T\" queue=0 first=3 end=5 found=2 "
                              "text=\"rebuilt consume queue entries from the commit log\"");
    store_fixture_free(f);
}

TEST(recovery, names_files_that_are_empty_or_short)
{
    static const struct {
        const char *path;
        int64_t size;
        const char *decision;
    } cases[] = {
        {"/store/commitlog/00000000000000065536", 0, "the last file is too short; deleting it"},
        {LOG, MESSAGES * RECORD, "the file is too short; padding it with zeros"},
        {QUEUE, 0, "the last file is too short; deleting it"},
        {QUEUE, 3 * ENTRY, "the file is too short; padding it with zeros"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct store_fixture *f = stopped(true);
        store_fixture_set_size(f, cases[i].path, cases[i].size);
        store_fixture_open(f);
        store_fixture_expect_said(f, "store.short_file path=\"%s\" bytes=%d text=\"%s\"", cases[i].path, (int)cases[i].size, cases[i].decision);
        store_fixture_expect(f, "T", 0, MESSAGES - 1, "0123456789");
        store_fixture_free(f);
    }
}

TEST(recovery, names_an_empty_log_file_that_is_not_the_last)
{
    struct store_fixture *f = stopped(false);
    store_fixture_set_size(f, LOG, 0);
    store_fixture_set_size(f, "/store/commitlog/00000000000000065536", f->options.log_file_bytes);
    expect_start(f, MESSAGES, "store.short_file path=\"" LOG "\" bytes=0 "
                 "text=\"the file is too short; padding it with zeros\"");
}

TEST(recovery, names_an_unreadable_part_after_a_body_of_zeros)
{
    static uint8_t zeros[200000];
    int named = 0;
    for (uint64_t nth = 1; nth <= 30; nth++) {
        struct store_fixture *f = store_fixture_new(1);
        struct message m = store_fixture_message("T", 0, "");
        m.body = slice_of(zeros, sizeof zeros);
        f->options.log_file_bytes = f->options.max_message_bytes = 1 << 18;
        store_fixture_open(f);
        EXPECT_OK(store_fixture_try(f, &m, &(struct appended){0}));
        fake_tasks_settle(&f->tasks);
        store_fixture_kill(f);
        sim_fs_fail(f->disk, SIM_READ, nth, false, ERR_IO);
        store_fixture_listen(f);
        err_t e = store_open(&f->options, sim_fs_disk(f->disk), &f->tasks.tasks, &f->store);
        buf_put(&f->said, "", 1);
        named += !e && strstr((const char *)f->said.p, "store.unreadable log_offset=196608");
        err_free(e);
        store_fixture_kill(f);
        store_fixture_free(f);
    }
    EXPECT_EQ(named, 1);
}
