/* A mirror's target whose disk has lost a copy, and kept later ones. */
#include "flow/bridges/mirror_kit.h"

#include <stdio.h>

enum { SECTOR_BYTES = 512 };

static void kill_and_lose_sector(struct flow *flow, int64_t log_offset)
{
    static const uint8_t zeros[SECTOR_BYTES];
    struct file *log;
    node_end(flow, NODE_KILL);
    struct fs *fs = sim_fs_disk(flow->disk);
    EXPECT_OK(fs_open(fs, "/store/commitlog/00000000000000000000", FILE_WRITE, &log));
    EXPECT_OK(file_write_at(log, log_offset / SECTOR_BYTES * SECTOR_BYTES, zeros, sizeof zeros));
    file_close(log);
    /* None of them would have been saved before the log was synced. */
    EXPECT_OK(fs_remove_tree(fs, "/store/checkpoint"));
    EXPECT_OK(fs_remove_tree(fs, "/store/config/mirrorProgress.json"));
    EXPECT_OK(fs_remove_tree(fs, "/store/config/mirrorProgress.json.bak"));
    node_start(flow, "");
}

static void add_initial(void *initials, const struct message *record)
{
    buf_put(initials, record->body.p, 1);
}

/* Each of the messages a to d has 2,000 bytes of body, and then as many of properties. */
static void expect_after_loss(int message, int64_t byte, const char *expected)
{
    struct world *world = world_new(1);
    struct flow *east = world_start(world, EAST, "east-a", "");
    struct flow *west = world_start(world, WEST, "west-a", "flushDiskType=ASYNC_FLUSH");
    flow_make_topic(east, "T", 1);
    for (int initial = 'a'; initial <= 'd'; initial++) {
        char text[2001];
        snprintf(text, sizeof text, "%c=%01998d", initial, 0);
        flow_send(east, "T", 0, text, text);
    }
    mirror_create(west, EAST_NAMESRV, "");
    mirror_await_caught_up(west);
    int64_t lost = flow_pull(west, "T", 0, message, "*").messages[0].log_offset + byte;
    for (int crash = 0; crash < 2; crash++) {
        struct buf initials = BUF_EMPTY;
        kill_and_lose_sector(west, lost);
        mirror_await_caught_up(west);
        read_queue(west, "T", 0, add_initial, &initials);
        EXPECT_TEXT(buf_slice(&initials), expected);
        buf_done(&initials);
    }
    world_free(world);
}

TEST(mirror_holes, a_lost_copy_is_made_again_with_all_after_it)
{
    expect_after_loss(1, 1000, "acdbcd");
}

TEST(mirror_holes, the_first_copy_of_a_queue_is_made_again)
{
    expect_after_loss(0, 1000, "bcdabcd");
}

TEST(mirror_holes, a_copy_with_torn_properties_is_made_again)
{
    expect_after_loss(1, 3000, "acdbcd");
}
