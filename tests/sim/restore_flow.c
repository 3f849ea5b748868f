/* A failover group whose stores come back from snapshots, or from `skylark store restore`. */
#include "sim/scenario.h"

#include "failover/identity.h"
#include "store/backup.h"

#include <inttypes.h>
#include <stdio.h>

enum { PATH_BYTES = 256, SETTLE_MS = 3 * ELECTION_MS, RECORDED_MS = 31000 };

enum source { FROM_SNAPSHOT, FROM_BUCKET };

struct backup {
    struct sim_fs *disk;
    int64_t log_end;
};

struct copy {
    struct sim_fs *from, *to;
    const char *directory;
};

static void copy_entry(void *ctx, const char *name)
{
    const struct copy *copy = ctx;
    struct fs *from = sim_fs_disk(copy->from), *to = sim_fs_disk(copy->to);
    struct file_info info;
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/%s", copy->directory, name);
    EXPECT_OK(fs_info(from, path, &info));
    if (info.folder)
        EXPECT_OK(fs_list(from, path, copy_entry, &(struct copy){copy->from, copy->to, path}));
    else if (strcmp(name, "timerwheel") != 0) /* It is large, and each leader discards it. */
        EXPECT_OK(fs_put_file(to, path, sim_fs_peek(copy->from, path)));
}

static struct backup back_up(struct host *h)
{
    struct backup backup = {sim_fs_new(1), host_status(h).max_offset};
    copy_entry(&(struct copy){h->disk, backup.disk, ""}, "data");
    return backup;
}

static void restore(struct host *h, struct backup backup, enum source source)
{
    host_wipe(h);
    copy_entry(&(struct copy){backup.disk, h->disk, ""}, "data");
    if (source == FROM_SNAPSHOT) return;
    struct fs *fs = sim_fs_disk(h->disk);
    struct identity identity;
    char mark[PATH_BYTES];
    EXPECT_OK(identity_load(fs, GROUP_ROOT, &identity));
    snprintf(mark, sizeof mark, "groupId=%s\nlogEnd=%" PRId64 "\n", identity.group_id,
             backup.log_end);
    EXPECT_OK(fs_remove_for_good(fs, GROUP_ROOT "/" IDENTITY_FILE));
    EXPECT_OK(fs_remove_for_good(fs, GROUP_ROOT "/failover"));
    EXPECT_OK(fs_put_file(fs, GROUP_ROOT "/" RESTORED_MARK, slice_text(mark)));
}

static void kill_all(struct scenario *s)
{
    EACH_HOST(s->group, h)
    {
        host_kill(h, STAY_DOWN);
    }
}

static void start_and_wait(struct host *h)
{
    host_start(h);
    sim_run_for(h->group->sim, SETTLE_MS);
}

/* The checkers would take a read from an old copy for a loss. */
static void keep_consumers_away(struct scenario *s, struct host *stopped)
{
    group_client_pin(&s->world->puller.client, stopped);
    group_client_pin(&s->world->popper.client, stopped);
}

static void finish(struct scenario *s, struct backup backup)
{
    sim_fs_free(backup.disk);
    world_heal(s->world);
    scenario_await_whole(s);
    sim_run_for(s->sim, ELECTION_MS);
    EXPECT_EQ(scenario_record(s).count, 3);
    EACH_HOST(s->group, h)
    {
        EXPECT(!sim_fs_peek(h->disk, GROUP_ROOT "/" RESTORED_MARK).n);
    }
    scenario_finish(s);
}

/* --- an old copy beside intact replicas --- */

static void start_old_copy_first(enum source source, bool has_led_since, bool is_alone_at_first)
{
    struct scenario s = scenario_start(3, 2);
    struct backup backup = back_up(s.follower);
    if (has_led_since) {
        world_command(s.world, s.leader, "transfer", host_status(s.follower).id);
        EXPECT(scenario_await_whole(&s) == s.follower);
    }
    scenario_send(&s, 20);
    kill_all(&s);
    keep_consumers_away(&s, s.third);
    restore(s.follower, backup, source);
    host_start(s.follower);
    sim_run_for(s.sim, is_alone_at_first ? SETTLE_MS : ELECTION_MS / 5);
    if (is_alone_at_first) {
        host_kill(s.follower, STAY_DOWN);
        start_and_wait(s.follower);
    }
    start_and_wait(s.leader);
    EXPECT(replica_group_leader(s.group) == s.leader);
    finish(&s, backup);
}

TEST(restore, an_old_snapshot_that_starts_first_gives_way)
{
    start_old_copy_first(FROM_SNAPSHOT, false, true);
    start_old_copy_first(FROM_SNAPSHOT, false, false);
}

TEST(restore, an_old_snapshot_of_the_recorded_leader_gives_way)
{
    start_old_copy_first(FROM_SNAPSHOT, true, true);
}

TEST(restore, an_old_snapshot_gives_way_to_the_leader_that_failed_first)
{
    struct scenario s = scenario_start(3, 2);
    struct backup backup = back_up(s.follower);
    scenario_send(&s, 20);
    host_kill(s.leader, STAY_DOWN);
    scenario_await_leader(&s, s.leader);
    EXPECT_EQ(scenario_set_size(&s), 2);
    kill_all(&s);
    keep_consumers_away(&s, s.third);
    restore(s.follower, backup, FROM_SNAPSHOT);
    start_and_wait(s.follower);
    start_and_wait(s.leader);
    EXPECT(replica_group_leader(s.group) == s.leader);
    finish(&s, backup);
}

TEST(restore, an_old_point_that_starts_first_waits)
{
    start_old_copy_first(FROM_BUCKET, false, true);
}

static void send_for_a_minute(struct scenario *s)
{
    for (int i = 0; i < 2; i++) {
        scenario_send(s, 3);
        sim_run_for(s->sim, RECORDED_MS);
    }
}

TEST(restore, a_snapshot_that_is_a_minute_behind_does_not_lead_even_if_one_copy_is_enough)
{
    struct scenario s = scenario_start(3, 1);
    struct backup backup = back_up(s.follower);
    send_for_a_minute(&s);
    kill_all(&s);
    restore(s.follower, backup, FROM_SNAPSHOT);
    start_and_wait(s.follower);
    EXPECT(!replica_group_leader(s.group));
    EXPECT(slice_starts(host_status(s.follower).problem, SLICE("this store is an old copy")));
    finish(&s, backup);
}

TEST(restore, a_copy_of_the_running_leader_joins_without_an_election)
{
    struct scenario s = scenario_start(3, 2);
    struct backup backup = back_up(s.leader);
    host_kill(s.third, STAY_DOWN);
    scenario_send(&s, 3);
    restore(s.third, backup, FROM_SNAPSHOT);
    start_and_wait(s.third);
    EXPECT(host_has_logged(s.third, "failover.duplicate_id"));
    EXPECT_EQ(scenario_record(&s).epoch, 1);
    finish(&s, backup);
}

/* --- all stores are lost --- */

static struct backup lose_stores(struct scenario *s)
{
    sim_run_for(s->sim, ELECTION_MS);
    struct backup backup = back_up(s->follower);
    kill_all(s);
    EACH_HOST(s->group, h)
    {
        host_wipe(h);
    }
    return backup;
}

static void restore_everywhere(enum source source, bool loses_etcd)
{
    for (int first = -1; first < 3; first++) {
        struct scenario s = scenario_start(3, 2);
        struct group_record before = scenario_record(&s);
        struct backup backup = lose_stores(&s);
        if (loses_etcd) fake_etcd_restore(s.etcd, NULL);
        EACH_HOST(s.group, h)
        {
            restore(h, backup, source);
        }
        if (first >= 0) start_and_wait(&s.group->hosts[first]);
        world_heal(s.world);
        scenario_await_whole(&s);
        struct group_record after = scenario_record(&s);
        EXPECT_TEXT(slice_text(after.group_id), before.group_id);
        finish(&s, backup);
    }
}

TEST(restore, one_snapshot_works_on_all_machines)
{
    restore_everywhere(FROM_SNAPSHOT, false);
}

TEST(restore, one_point_works_on_all_machines)
{
    restore_everywhere(FROM_BUCKET, false);
}

TEST(restore, one_point_works_on_all_machines_with_a_new_etcd)
{
    restore_everywhere(FROM_BUCKET, true);
}

/* This loses the last minute, so the checkers have no say. */
TEST(restore, the_best_of_old_snapshots_leads_once_all_are_there)
{
    struct scenario s = scenario_start(3, 2);
    struct backup older = back_up(s.leader);
    scenario_send(&s, 3);
    struct backup newer = back_up(s.third);
    send_for_a_minute(&s);
    kill_all(&s);
    restore(s.leader, older, FROM_SNAPSHOT);
    restore(s.follower, older, FROM_SNAPSHOT);
    restore(s.third, newer, FROM_SNAPSHOT);
    host_start(s.leader);
    start_and_wait(s.follower);
    EXPECT(!replica_group_leader(s.group));
    start_and_wait(s.third);
    EXPECT(world_is_whole(s.world) && replica_group_leader(s.group) == s.third);
    sim_fs_free(older.disk);
    sim_fs_free(newer.disk);
    world_free(s.world);
}

TEST(restore, a_later_point_overrules_the_one_that_has_founded_the_group)
{
    struct scenario s = scenario_start(3, 2);
    struct backup older = back_up(s.leader);
    scenario_send(&s, 3);
    struct backup newer = lose_stores(&s);
    fake_etcd_restore(s.etcd, NULL);
    keep_consumers_away(&s, s.third);
    restore(s.leader, older, FROM_BUCKET);
    restore(s.follower, newer, FROM_BUCKET);
    start_and_wait(s.leader);
    start_and_wait(s.follower);
    EXPECT(replica_group_leader(s.group) == s.follower);
    sim_fs_free(older.disk);
    finish(&s, newer);
}

/* --- empty replicas and a new etcd --- */

static void restore_one(enum source source, bool empty_ones_start_first)
{
    struct scenario s = scenario_start(3, 2);
    struct backup backup = lose_stores(&s);
    fake_etcd_restore(s.etcd, NULL);
    keep_consumers_away(&s, s.follower);
    restore(s.follower, backup, source);
    if (!empty_ones_start_first) host_start(s.follower);
    s.world->monitor.is_paused = empty_ones_start_first;
    host_start(s.leader);
    start_and_wait(s.third);
    start_and_wait(s.follower);
    s.world->monitor.is_paused = false;
    EXPECT_EQ(host_has_logged(s.third, "failover.group_dissolved"), empty_ones_start_first);
    if (source == FROM_SNAPSHOT) {
        EXPECT(!replica_group_leader(s.group));
        EXPECT_EQ(world_command(s.world, s.follower, "elect", -1), RESPONSE_SUCCESS);
    }
    EXPECT(scenario_await_whole(&s) == s.follower);
    finish(&s, backup);
}

TEST(restore, empty_replicas_join_a_restored_one)
{
    restore_one(FROM_SNAPSHOT, false);
    restore_one(FROM_BUCKET, false);
}

TEST(restore, empty_replicas_that_came_first_give_up_their_group)
{
    restore_one(FROM_SNAPSHOT, true);
    restore_one(FROM_BUCKET, true);
}

TEST(restore, a_second_group_with_messages_keeps_them_and_stops_when_it_is_replaced)
{
    struct scenario s = scenario_start(3, 2);
    struct backup backup = back_up(s.third);
    host_kill(s.third, STAY_DOWN);
    restore(s.third, backup, FROM_SNAPSHOT);
    struct identity other = {"0123456789abcdef0123456789abcdef",
                             "0123456789abcdef0123456789abcdef"};
    EXPECT_OK(identity_save(sim_fs_disk(s.third->disk), GROUP_ROOT, &other));
    EXPECT_OK(fs_remove_for_good(sim_fs_disk(s.third->disk), GROUP_ROOT "/failover"));
    start_and_wait(s.third);
    scenario_send(&s, 3);
    int64_t log_end = host_status(s.leader).max_offset;
    EXPECT_EQ(world_command(s.world, s.third, "elect", -1), RESPONSE_SUCCESS);
    sim_run_for(s.sim, ELECTION_MS);
    EXPECT(host_status(s.leader).role != REPLICA_LEADER);
    EXPECT(host_status(s.leader).max_offset >= log_end);
    sim_fs_free(backup.disk);
    world_free(s.world);
}

static struct slice second_record(struct scenario *s)
{
    return fake_etcd_get(s->etcd, SLICE("/skylark/DefaultCluster/broker-b"));
}

TEST(restore, empty_replicas_do_not_found_a_group_that_the_cluster_knows)
{
    struct scenario s = scenario_start(2, 2);
    struct replica_group_options alone = {.hosts = 1, .settings = {"minInSyncReplicas=1"}};
    struct host *h = replica_group_add(s.group, &alone)->hosts;
    start_and_wait(h);
    host_kill(h, STAY_DOWN);
    host_wipe(h);
    fake_etcd_put(s.etcd, SLICE("/skylark/DefaultCluster/broker-b"), (struct slice){0});
    start_and_wait(h);
    EXPECT(!second_record(&s).p);
    EXPECT(host_has_logged(h, "start a replica that has its data"));
    scenario_free(&s);
}

TEST(restore, a_new_group_that_finds_only_repaired_records_becomes_managed)
{
    struct scenario s = scenario_start(2, 2);
    struct buf record = BUF_EMPTY;
    buf_put_slice(&record, fake_etcd_get(s.etcd, SLICE(SCENARIO_KEY)));
    kill_all(&s);
    fake_etcd_restore(s.etcd, NULL);
    fake_etcd_put(s.etcd, SLICE(SCENARIO_KEY), buf_slice(&record));
    buf_done(&record);
    struct replica_group_options alone = {.hosts = 1, .settings = {"minInSyncReplicas=1"}};
    struct host *h = replica_group_add(s.group, &alone)->hosts;
    start_and_wait(h);
    EXPECT(host_has_logged(h, "definitions.entered"));
    scenario_free(&s);
}
