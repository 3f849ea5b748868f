/* How a former leader closes and reopens its store. */
#include "kit/sim_world.h"
#include "sim/scenario.h"

enum { SLOW_MS = 200 };

/* Counts the syncs of one disk. */
static struct sync_counter {
    struct sim *sim;
    const struct fs_ops *real;
    struct fs_ops ops;
    const struct file *queue_file; /* The last file that was opened, if it is a queue's. */
    bool fails_queues;
    int on_loop, queues_on_loop, queues_on_worker, clean_closes;
} counter;

static err_t note_open(struct fs *fs, const char *path, enum file_mode mode, struct file **out)
{
    err_t e = counter.real->open(fs, path, mode, out);
    counter.queue_file = !e && strstr(path, "/consumequeue/") ? *out : NULL;
    return e;
}

static err_t count_sync(struct file *file)
{
    bool is_queue = file == counter.queue_file, is_on_loop = !counter.sim->working;
    counter.on_loop += is_on_loop;
    counter.queues_on_loop += is_queue && is_on_loop;
    counter.queues_on_worker += is_queue && !is_on_loop;
    if (is_queue && counter.fails_queues) return err_new(ERR_IO, "the test fails this sync");
    return counter.real->sync(file);
}

static err_t count_directory_sync(struct fs *fs, const char *path)
{
    counter.on_loop += !counter.sim->working;
    return counter.real->sync_folder(fs, path);
}

static err_t count_remove(struct fs *fs, const char *path)
{
    counter.clean_closes += !strcmp(path, GROUP_ROOT "/abort");
    return counter.real->remove(fs, path);
}

static bool has_stepped_down(void *host)
{
    return host_has_logged(host, "failover.stepped_down");
}

/* Returns when a leader with changed queues and slow workers has just closed its store. */
static struct scenario start_demotion(void)
{
    struct scenario s = scenario_start(3, 2);
    struct fs *fs = sim_fs_disk(s.leader->disk);
    scenario_send(&s, 8);
    counter = (struct sync_counter){.sim = s.sim, .real = fs->ops, .ops = *fs->ops};
    counter.ops.open = note_open;
    counter.ops.sync = count_sync;
    counter.ops.sync_folder = count_directory_sync;
    counter.ops.remove = count_remove;
    fs->ops = &counter.ops;
    sim_process_delay_work(s.leader->process, SLOW_MS);
    EXPECT_EQ(world_command(s.world, s.leader, "transfer", host_status(s.follower).id),
              RESPONSE_SUCCESS);
    EXPECT(world_wait(s.world, has_stepped_down, s.leader, ELECTION_MS));
    counter.on_loop = counter.queues_on_worker = 0;
    return s;
}

static void await_rejoin(struct scenario *s)
{
    sim_process_delay_work(s->leader->process, 0);
    scenario_await_whole(s);
}

TEST(demotion, a_worker_syncs_the_queues_while_the_loop_forwards)
{
    struct scenario s = start_demotion();
    group_client_pin(&s.producer->client, s.leader);
    scenario_send(&s, 1);
    group_client_pin(&s.producer->client, NULL);
    EXPECT_EQ(counter.queues_on_loop, 0);
    EXPECT_EQ(counter.clean_closes, 0);
    await_rejoin(&s);
    EXPECT(counter.queues_on_worker > 0);
    EXPECT_EQ(counter.clean_closes, 1);
    EXPECT_EQ(counter.on_loop, 4); /* Three for `abort`, and one for config/. */
    scenario_finish(&s);
}

TEST(demotion, a_failed_sync_of_the_queues_leaves_the_store_to_recovery)
{
    struct scenario s = start_demotion();
    counter.fails_queues = true;
    await_rejoin(&s);
    EXPECT(counter.queues_on_worker > 0);
    EXPECT_EQ(counter.clean_closes, 0);
    counter.fails_queues = false;
    scenario_finish(&s);
}

TEST(demotion, a_power_cut_at_any_step_of_the_close_loses_nothing)
{
    bool was_closed = false;
    for (uint64_t nth = 1; !was_closed; nth++) {
        struct scenario s = start_demotion();
        int starts = s.leader->starts;
        s.leader->down_ms = SLOW_MS;
        host_crash_at(s.leader, nth);
        await_rejoin(&s);
        EXPECT(s.leader->starts > starts);
        was_closed = counter.clean_closes;
        EXPECT_EQ(world_command(s.world, s.follower, "transfer", host_status(s.leader).id),
                  RESPONSE_SUCCESS);
        scenario_finish(&s);
    }
}
