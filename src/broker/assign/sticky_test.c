/* Tests when the sticky assignments are written. */
#include "broker/assign/sticky.h"

#include "kit/fake_tasks.h"
#include "kit/sim_fs.h"
#include "kit/test.h"

/* Returns whether the second table causes a write after the first. */
static bool is_written(const struct sticky_table *first, const struct sticky_table *second)
{
    struct fake_tasks tasks;
    struct sim_fs *disk = sim_fs_new(1);
    fake_tasks_init(&tasks, 0);
    EXPECT_OK(fs_make_folder(sim_fs_disk(disk), "/config"));
    struct sticky *sticky = sticky_open("/config", sim_fs_disk(disk), &tasks.tasks);
    sticky_remember(sticky, first);
    fake_tasks_settle(&tasks);
    uint64_t writes = sim_fs_calls(disk, SIM_WRITE);
    sticky_remember(sticky, second);
    fake_tasks_settle(&tasks);
    EXPECT_OK(sticky_close(sticky));
    bool has_written = sim_fs_calls(disk, SIM_WRITE) > writes;
    fake_tasks_done(&tasks);
    sim_fs_free(disk);
    return has_written;
}

TEST(sticky, a_table_is_written_again_only_if_a_client_a_queue_or_an_owner_has_changed)
{
    struct slice clients[] = {SLICE("a"), SLICE("b")}, others[] = {SLICE("a"), SLICE("c")};
    struct sticky_queue queues[] = {{SLICE("broker"), 0, 0}, {SLICE("broker"), 1, 0}};
    struct sticky_queue moved[] = {queues[0], {SLICE("broker"), 1, 1}};
    struct sticky_table table = {SLICE("G"), SLICE(""), SLICE("T"), {clients, 2}, {queues, 2}};
    struct sticky_table changed[] = {table, table, table, table};
    changed[0].clients.count = 1;
    changed[1].clients.items = others;
    changed[2].queues.count = 1;
    changed[3].queues.items = moved;
    EXPECT(!is_written(&table, &table));
    for (size_t i = 0; i < sizeof changed / sizeof *changed; i++)
        EXPECT(is_written(&table, &changed[i]));
}
