/* Tests how the files under config/ follow an image of the state. */
#include "broker/replicated/state_files.h"
#include "broker/replicated/timer_progress.h"
#include "kit/fake_tasks.h"
#include "kit/sim_fs.h"
#include "kit/test.h"
#include "timer/timer.h"

#include <stdio.h>
#include <sys/stat.h>

#define ROOT "/store"

static struct sim_fs *disk;
static struct fake_tasks tasks;
static struct state_image image;

static void begin(void)
{
    disk = sim_fs_new(1);
    fake_tasks_init(&tasks, 0);
    EXPECT_OK(fs_make_durable_folder(sim_fs_disk(disk), ROOT));
}

static struct state_files *open_files(void)
{
    return state_files_new(ROOT, sim_fs_disk(disk), &tasks.tasks, &image);
}

static void end(void)
{
    fake_tasks_settle(&tasks);
    fake_tasks_done(&tasks);
    state_image_done(&image);
    sim_fs_free(disk);
}

TEST(state_files, a_restore_writes_the_items_and_removes_the_files_of_absent_ones)
{
    struct state_image loaded = {0};
    begin();
    struct state_files *files = open_files();
    EXPECT_OK(fs_put_file(sim_fs_disk(disk), ROOT "/config/subscriptionGroup.json", SLICE("old")));
    buf_put_text(&image.items[TABLE_TOPICS], "topics");
    EXPECT_OK(state_files_restore(files, ~state_item_bit(TABLE_TIMER)));
    EXPECT_OK(state_files_load(files, &loaded));
    EXPECT_TEXT(buf_slice(&loaded.items[TABLE_TOPICS]), "topics");
    EXPECT_EQ(loaded.items[TABLE_GROUPS].n, 0);

    uint64_t writes = sim_fs_calls(disk, SIM_WRITE);
    EXPECT_OK(state_files_restore(files, state_item_bit(TABLE_TOPICS)));
    EXPECT_EQ(sim_fs_calls(disk, SIM_WRITE), writes);
    state_image_done(&loaded);
    state_files_free(files);
    end();
}

TEST(state_files, a_change_that_waits_for_the_next_write_is_written_at_the_end)
{
    begin();
    struct state_files *files = open_files();
    state_files_mark(files, state_item_bit(TABLE_GROUPS));
    buf_put_text(&image.items[TABLE_TOPICS], "topics");
    state_files_mark(files, state_item_bit(TABLE_TOPICS));
    fake_tasks_settle(&tasks);
    EXPECT(!sim_fs_peek(disk, ROOT "/config/topics.json").p);
    state_files_free(files);
    EXPECT_TEXT(sim_fs_peek(disk, ROOT "/config/topics.json"), "topics");
    end();
}

TEST(state_files, the_timer_checkpoint_restarts_at_the_first_unfinished_message)
{
    for (int has_waiting = 0; has_waiting <= 1; has_waiting++) {
        struct timer_progress progress = {.read_ms = 2000, .checked = 500, .tick_ms = 1000};
        struct timer_check check;
        begin();
        if (has_waiting) timer_ranges_add(&progress.ranges, 128, 129, 9000);
        timer_progress_encode(&progress, &image.items[TABLE_TIMER]);
        timer_ranges_done(&progress.ranges);
        struct state_files *files = open_files();
        EXPECT_OK(state_files_restore(files, state_item_bit(TABLE_TIMER)));
        EXPECT_OK(timers_read_check(ROOT, sim_fs_disk(disk), &check));
        EXPECT_EQ(check.queue_offset, has_waiting ? 128 : 500);
        EXPECT_EQ(check.master_queue_offset, 500);
        state_files_free(files);
        end();
    }
}

TEST(state_files, stay_preferred_until_their_mark_is_really_removed)
{
    begin();
    EXPECT_OK(state_files_set_preferred(ROOT, sim_fs_disk(disk)));
    struct state_files *files = open_files();
    sim_fs_fail(disk, SIM_NAME, 1, false, ERR_IO);
    state_files_clear_preferred(files);
    EXPECT(state_files_are_preferred(files));
    state_files_clear_preferred(files);
    EXPECT(!state_files_are_preferred(files));
    EXPECT(!sim_fs_peek(disk, ROOT "/config/useLocalState").p);
    state_files_free(files);
    end();
}

/* The simulated disk has no permissions. */
TEST(state_files, only_the_owner_can_read_the_accounts)
{
    char *root = test_folder();
    char path[TABLE_PATH_BYTES];
    struct stat info;
    mode_t mask = umask(0);
    begin();
    struct state_files *files = state_files_new(root, fs_real(), &tasks.tasks, &image);
    buf_put_text(&image.items[TABLE_ACCOUNTS], "accounts");
    EXPECT_OK(state_files_restore(files, state_item_bit(TABLE_ACCOUNTS)));
    umask(mask);
    snprintf(path, sizeof path, "%s/config/accounts.json", root);
    EXPECT_EQ(stat(path, &info), 0);
    EXPECT_EQ(info.st_mode & 0777, 0600);
    state_files_free(files);
    end();
    test_folder_remove(root);
}
