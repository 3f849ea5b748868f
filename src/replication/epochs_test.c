/* epochs_test.c: the epoch list, its file, and the decisions that rest on it. */
#include "replication/reconcile.h"

#include "kit/sim_fs.h"
#include "kit/test.h"

#define PATH "/store/epochFileCheckpoint"

/* A list on the stack, from {epoch, start} pairs. It must not grow. */
#define EPOCHS(...)                                                                                \
    (&(struct epoch_list){(struct epoch_entry[]){__VA_ARGS__},                                     \
                          sizeof((struct epoch_entry[]){__VA_ARGS__}) /                            \
                              sizeof(struct epoch_entry)})
#define NO_EPOCHS (&(struct epoch_list){NULL, 0})

/* The checksum was computed with zlib. */
static const char java_text[] = "2\n349915079\n1-0\n3-21474836480\n";

TEST(epochs, the_file_has_the_format_of_apache_rocketmq)
{
    struct epoch_list list;
    struct buf text = BUF_EMPTY;
    EXPECT_OK(epochs_decode(slice_text(java_text), &list));
    EXPECT(epochs_equal(&list, EPOCHS({1, 0}, {3, INT64_C(5) << 32})));
    epochs_encode(&list, &text);
    EXPECT_TEXT(buf_slice(&text), java_text);
    buf_done(&text);
    epochs_done(&list);
}

TEST(epochs, a_malformed_file_is_refused)
{
    static const char *const texts[] = {
        "1\n",          "x\n0\n1-0\n",      "2\n0\n1-0\n",     "1\n5\n1-0\n",
        "1\n0\n1\n",    "1\n0\n0-0\n",      "1\n0\n1--5\n",    "1\n0\n4294967297-0\n",
        "1\n0\n1-0x\n", "2\n0\n2-0\n2-9\n", "2\n0\n1-9\n2-8\n"};
    struct epoch_list list;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        EXPECT_ERR(epochs_decode(slice_text(texts[i]), &list), ERR_CORRUPT);
}

TEST(epochs, the_backup_replaces_a_missing_file_but_not_a_corrupt_one)
{
    struct sim_fs *disk = sim_fs_new(1);
    struct fs *fs = sim_fs_disk(disk);
    struct epoch_list list;
    EXPECT_OK(epochs_load(fs, PATH, &list));
    EXPECT_EQ(list.count, 0);
    EXPECT_OK(fs_put_file(fs, PATH ".bak", slice_text(java_text)));
    EXPECT_OK(epochs_load(fs, PATH, &list));
    EXPECT_EQ(epochs_last(&list), 3);
    EXPECT_OK(epochs_save(fs, PATH, &list));
    epochs_done(&list);
    sim_fs_flip(disk, PATH, (int64_t)strlen(java_text) - 2, 1);
    EXPECT_ERR(epochs_load(fs, PATH, &list), ERR_CORRUPT);
    sim_fs_free(disk);
}

TEST(epochs, h11_a_power_cut_at_any_step_of_a_save_leaves_the_old_or_the_new_list)
{
    bool is_saved = false;
    for (uint64_t step = 1; !is_saved; step++) {
        struct sim_fs *disk = sim_fs_new(step);
        struct epoch_list list;
        EXPECT_OK(epochs_save(sim_fs_disk(disk), PATH, EPOCHS({1, 0})));
        sim_fs_fail(disk, SIM_CHANGES, step, true, ERR_IO);
        err_t e = epochs_save(sim_fs_disk(disk), PATH, EPOCHS({1, 0}, {2, 50}));
        is_saved = !e;
        err_free(e);
        sim_fs_cut_power(disk);
        sim_fs_restart(disk);
        EXPECT_OK(epochs_load(sim_fs_disk(disk), PATH, &list));
        EXPECT(epochs_last(&list) == 2 || (!is_saved && epochs_last(&list) == 1));
        epochs_done(&list);
        sim_fs_free(disk);
    }
}

TEST(epochs, a_new_epoch_drops_the_entries_that_start_later)
{
    struct epoch_list list = {NULL, 0};
    epochs_begin(&list, 1, 0);
    epochs_begin(&list, 2, 100);
    epochs_begin(&list, 3, 200);
    epochs_begin(&list, 4, 100);
    epochs_begin(&list, 4, 100);
    EXPECT(epochs_equal(&list, EPOCHS({1, 0}, {2, 100}, {4, 100})));
    EXPECT_EQ(epochs_at(&list, 99).epoch, 1);
    EXPECT_EQ(epochs_at(&list, 100).epoch, 4);
    epochs_done(&list);
}

TEST(epochs, the_common_end_is_the_shorter_end_of_the_newest_shared_epoch)
{
    const int64_t far = INT64_C(1) << 32;
    EXPECT_EQ(epochs_common_end(EPOCHS({1, 0}), 50, EPOCHS({1, 0}), 90), 50);
    EXPECT_EQ(epochs_common_end(EPOCHS({1, 0}), 90, EPOCHS({1, 0}, {2, 60}), 200), 60);
    EXPECT_EQ(epochs_common_end(EPOCHS({1, 0}, {2, 40}), 90, EPOCHS({1, 0}, {3, 60}), 200), 40);
    EXPECT_EQ(epochs_common_end(EPOCHS({1, 0}, {2, 40}), 90, EPOCHS({1, 0}, {2, 60}), 200), 40);
    EXPECT_EQ(epochs_common_end(EPOCHS({1, 0}, {2, 80}), 50, EPOCHS({1, 0}, {3, 60}), 200), 50);
    EXPECT_EQ(epochs_common_end(EPOCHS({1, 30}), 90, EPOCHS({2, 20}), 200), 20);
    EXPECT_EQ(epochs_common_end(EPOCHS({1, 0}), far + 5, EPOCHS({1, 0}, {2, 9}), 2 * far), 9);
}

enum { REFUSED = -2 };

/* The follower's log begins at 0, and its last record is 10 bytes long. */
static int64_t reconcile(const struct epoch_list *own, int64_t end, int64_t keep_until,
                         const struct epoch_list *epochs, int64_t leader_first, int64_t leader_end)
{
    struct log_summary follower = {own, 0, end, 1000, end - 10, keep_until};
    struct log_summary leader = {epochs, leader_first, leader_end, 1000};
    int64_t truncate_at;
    err_t e = reconcile_logs(&follower, &leader, &truncate_at);
    if (!e) return truncate_at;
    EXPECT_ERR(e, ERR_DIVERGED);
    return REFUSED;
}

TEST(reconcile, only_unconfirmed_history_is_truncated)
{
    const struct epoch_list *own = EPOCHS({1, 0}), *leader = EPOCHS({1, 0}, {2, 60});
    EXPECT_EQ(reconcile(own, 60, 60, leader, 0, 200), NO_TRUNCATION);
    EXPECT_EQ(reconcile(own, 90, 60, leader, 0, 200), 60);
    EXPECT_EQ(reconcile(own, 90, 61, leader, 0, 200), REFUSED);
    EXPECT_EQ(reconcile(own, 90, 60, leader, 1000, 2000), 0);
    EXPECT_EQ(reconcile(own, 90, 61, leader, 1000, 2000), REFUSED);
}

TEST(reconcile, a_follower_that_is_ahead_in_the_leaders_own_epoch_is_never_truncated)
{
    EXPECT_EQ(reconcile(EPOCHS({1, 0}), 90, 0, EPOCHS({1, 0}), 0, 80), REFUSED);
}

TEST(reconcile, a_log_without_epochs_is_never_truncated)
{
    const struct epoch_list *leader = EPOCHS({1, 50});
    EXPECT_EQ(reconcile(NO_EPOCHS, 90, 0, leader, 0, 200), NO_TRUNCATION);
    EXPECT_EQ(reconcile(NO_EPOCHS, 90, 0, leader, 0, 80), REFUSED);
    EXPECT_EQ(reconcile(NO_EPOCHS, 90, 0, leader, 1000, 2000), REFUSED);
}

TEST(reconcile, a_partial_copy_of_the_bytes_before_all_epochs_continues_or_starts_over)
{
    const struct epoch_list *epochs = EPOCHS({1, 1500});
    EXPECT_EQ(reconcile(epochs, 90, 90, epochs, 0, 2000), NO_TRUNCATION);
    EXPECT_EQ(reconcile(epochs, 90, 90, epochs, 1000, 2000), 0);
}
