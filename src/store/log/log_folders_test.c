/* log_folders_test.c - a commit log on several disks. */
#include "store/store_fixture.h"

#include "store/log/log_folders.h"

#include <stdio.h>

enum { FILE_BYTES = 4096, BODY_BYTES = 3000 };   /* a message to a file */

/* Valid until the next call. */
static const char *body_of(int number)
{
    static char body[BODY_BYTES + 1];
    snprintf(body, sizeof body, "%0*d", BODY_BYTES, number);
    return body;
}

/* Valid until the next call. */
static const char *path_of(const char *folder, int number)
{
    static char path[PATH_BYTES];
    segment_path(path, folder, (int64_t)number * FILE_BYTES);
    return path;
}

static void write_until(struct store_fixture *f, int count)
{
    for (int i = f->stored; i < count; i++) {
        store_fixture_append(f, "T", 0, body_of(i));
        fake_tasks_settle(&f->tasks);
    }
}

static struct store_fixture *spread(uint64_t seed, int count)
{
    struct store_fixture *f = store_fixture_new(seed);
    f->options.log_folder = "/a,/b,/c";
    f->options.log_file_bytes = FILE_BYTES;
    f->options.sync_flush = true;
    f->options.clean = (struct clean_options){
        .interval_ms = 1000, .used_percent = 75, .force_percent = 85, .full_percent = 90, .may_force = true, .batch = 10};
    store_fixture_open(f);
    write_until(f, count);
    return f;
}

static void pass_seconds(struct store_fixture *f, int seconds)
{
    for (int i = 0; i < seconds; i++) {
        fake_tasks_advance(&f->tasks, 1000);
        fake_tasks_settle(&f->tasks);
    }
}

static bool has(struct store_fixture *f, const char *folder, int number)
{
    struct file_info info;
    err_t e = fs_info(sim_fs_disk(f->disk), path_of(folder, number), &info);
    err_free(e);
    return !e;
}

static void expect_all_and_free(struct store_fixture *f, int count)
{
    EXPECT_EQ(store_fixture_max(f, "T", 0), count);
    for (int i = 0; i < count; i++) store_fixture_expect(f, "T", 0, i, body_of(i));
    store_fixture_free(f);
}

static void plant(struct store_fixture *f, const char *folder, int number, struct slice beginning)
{
    struct file *file;
    EXPECT_OK(fs_open(sim_fs_disk(f->disk), path_of(folder, number), FILE_CREATE, &file));
    EXPECT_OK(file_allocate(file, FILE_BYTES));
    EXPECT_OK(file_write_at(file, 0, beginning.p, beginning.n));
    file_close(file);
}

TEST(log_folders, lists_name_each_folder_once_and_one_to_write_to)
{
    struct log_folders l;
    struct buf many = BUF_EMPTY;
    EXPECT_OK(log_folders_parse("/r", " /a, /b/,,/a", "/b,/c", &l));
    EXPECT(l.count == 3 && l.read_only == 6 && !strcmp(log_folder(&l, 1), "/b"));
    EXPECT_OK(log_folders_parse("/x,y", NULL, NULL, &l));
    EXPECT(l.count == 1 && !strcmp(log_folder(&l, 0), "/x,y/commitlog"));
    EXPECT_ERR(log_folders_parse("/r", "/a", "/a", &l), ERR_CONFIG);
    EXPECT_ERR(log_folders_parse("/r", body_of(0), NULL, &l), ERR_CONFIG);
    for (int i = 0; i < LOG_FOLDERS_MAX; i++) buf_printf(&many, "/%d,", i);
    EXPECT_OK(log_folders_parse("/r", (const char *)many.p, NULL, &l));
    EXPECT(!strcmp(log_folders_choose(&l, 63, 0), "/31"));
    EXPECT_ERR(log_folders_parse("/r", (const char *)many.p, "/more", &l), ERR_CONFIG);
    buf_done(&many);
}

TEST(log_folders, files_go_to_them_in_turn_and_survive_power_cuts)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct store_fixture *f = spread(seed, 4);
        EXPECT(has(f, "/a", 0) && has(f, "/b", 1) && has(f, "/c", 2) && has(f, "/a", 3));
        for (int i = 4; i < 8; i++) store_fixture_append(f, "T", 0, body_of(i));   /* faster than files are made ahead */
        fake_tasks_settle(&f->tasks);
        store_fixture_cut_power(f);
        store_fixture_open(f);
        expect_all_and_free(f, 8);
    }
}

TEST(log_folders, one_that_is_read_only_or_nearly_full_is_read_and_gets_no_new_file)
{
    struct store_fixture *f = spread(1, 3);
    store_fixture_close(f);
    f->options.log_folder = "/b,/c";
    f->options.read_only_folders = "/a";
    sim_fs_set_full(f->disk, "/c");
    store_fixture_open(f);
    pass_seconds(f, 2);
    write_until(f, 9);
    for (int i = 4; i < 9; i++) EXPECT(has(f, "/b", i));
    expect_all_and_free(f, 9);
}

TEST(log_folders, a_file_that_one_disk_has_no_room_for_goes_to_the_next)
{
    struct store_fixture *f = spread(1, 0);
    struct appended out;
    sim_fs_fail(f->disk, SIM_SPACE, 1, false, ERR_DISK_FULL);
    store_fixture_append(f, "T", 0, body_of(0));
    struct message m = store_fixture_message("T", 0, body_of(1));
    EXPECT_ERR(store_fixture_try(f, &m, &out), ERR_DISK_FULL);
    pass_seconds(f, 2);
    write_until(f, 2);
    EXPECT(!has(f, "/b", 1) && has(f, "/c", 1));
    store_fixture_cut_power(f);
    store_fixture_open(f);
    expect_all_and_free(f, 2);
}

TEST(log_folders, old_files_are_removed_from_all_of_them)
{
    struct store_fixture *f = spread(1, 5);
    sim_fs_set_used(f->disk, 87);
    pass_seconds(f, 4);
    EXPECT(!has(f, "/a", 0) && !has(f, "/b", 1) && !has(f, "/c", 2));
    store_fixture_expect(f, "T", 0, 4, body_of(4));
    store_fixture_free(f);
}

TEST(log_folders, of_files_with_one_name_those_that_were_never_written_are_set_aside)
{
    struct store_fixture *f = spread(1, 3);
    store_fixture_close(f);
    plant(f, "/a", 1, SLICE("\0"));
    plant(f, "/c", 1, SLICE("\0"));
    store_fixture_listen(f);
    store_fixture_open(f);
    store_fixture_expect_said(f, "store.log_file_twice log_offset=4096 moved_to=\"/a/duplicate/");
    EXPECT(has(f, "/a/duplicate", 1) && has(f, "/c/duplicate", 1) && !has(f, "/a", 1) && has(f, "/b", 1));
    expect_all_and_free(f, 3);
}

TEST(log_folders, two_written_files_with_one_name_are_named_and_left_alone)
{
    struct store_fixture *f = spread(1, 3);
    struct store *s;
    store_fixture_close(f);
    plant(f, "/a", 1, SLICE("written"));
    err_t e = store_open(&f->options, sim_fs_disk(f->disk), &f->tasks.tasks, &s);
    EXPECT(e && strstr(err_text(e), "00000000000000004096 is in /a and in /b"));
    EXPECT_ERR(e, ERR_CORRUPT);
    EXPECT_OK(fs_remove(sim_fs_disk(f->disk), path_of("/a", 1)));
    store_fixture_open(f);
    expect_all_and_free(f, 3);
}
