#include "backup/backup_fixture.h"

#include "backup/writer_state.h"

#include <stdio.h>

static const struct restore_options newest = {0};

static struct machine *begin_with(int messages)
{
    struct machine *m = world_begin(1);
    m->epoch = 1;
    machine_start(m);
    machine_send(m, "T", messages);
    world_run(POINT_MS);
    return m;
}

/* Returns a machine with the log of the newest point, and the identity of its writer. */
static struct machine *replica_of(const struct machine *m, int64_t epoch)
{
    struct machine *replica = restored(newest);
    replica->identity = m->identity;
    replica->epoch = epoch;
    return replica;
}

TEST(writer, uploads_nothing_while_nothing_changes)
{
    struct machine *m = begin_with(100);
    machine_send(m, "T", 1);
    world_run(EXPIRY_MS);
    int64_t puts = m->link.requests[OBJECT_PUT];
    world_run(EXPIRY_MS);
    EXPECT_EQ(m->link.requests[OBJECT_PUT], puts);
    EXPECT(backup_writer_status(m->writer).lag_ms <= BACKUP_INTERVAL_MS + 200);
    EXPECT(machine_key(m, BACKUP_POINTS, 0) && !machine_key(m, BACKUP_POINTS, 1));
    machine_expect(restored(newest), "T", 0, 101);
    world_end();
}

TEST(writer, does_not_promise_its_last_capture_once_it_may_be_deposed)
{
    struct machine *m = begin_with(10);
    int64_t deposed_ms = m->f->tasks.wall_ms;
    while (backup_writer_status(m->writer).restorable_ms <= deposed_ms)
        world_run(100);
    m->refusal = "the followers are gone";
    int64_t restorable_ms = backup_writer_status(m->writer).restorable_ms;
    EXPECT(restorable_ms > 0 && restorable_ms <= deposed_ms);
    world_end();
}

TEST(writer, promises_nothing_in_the_first_turn_after_a_stall)
{
    struct machine *m = begin_with(10);
    int64_t stalled_ms = m->f->tasks.wall_ms;
    m->f->tasks.mono_ms += POINT_MS;
    m->f->tasks.wall_ms += POINT_MS;
    fake_tasks_advance(&m->f->tasks, 1);
    fake_tasks_settle(&m->f->tasks);
    EXPECT(backup_writer_status(m->writer).restorable_ms <= stalled_ms);
    world_run(POINT_MS);
    EXPECT(backup_writer_status(m->writer).restorable_ms > stalled_ms);
    world_end();
}

TEST(writer, encrypts_every_object)
{
    begin_with(10);
    const char *key;
    for (size_t i = 0; (key = fake_bucket_key(test_bucket, "", i)); i++) {
        const struct buf *bytes = fake_bucket_find(test_bucket, key);
        EXPECT(!memmem(bytes->p, bytes->n, "00000000", 8) &&
               !memmem(bytes->p, bytes->n, "first", 5));
    }
    EXPECT(fake_bucket_count(test_bucket, "") >= 3);
    world_end();
}

TEST(writer, holds_the_log_and_reports_the_problem_while_the_bucket_is_down)
{
    struct machine *m = world_begin(1);
    machine_clean_eagerly(m, false);
    machine_start(m);
    world_run(POINT_MS);
    m->link.is_stalled = true;
    int64_t sent_ms = m->f->tasks.wall_ms, puts = m->link.requests[OBJECT_PUT];
    machine_send(m, "T", 1000);
    world_run(20000);
    EXPECT_EQ(m->link.requests[OBJECT_PUT] - puts, 4); /* The bound on its memory. */
    world_run(20000);
    struct backup_status status = backup_writer_status(m->writer);
    EXPECT(status.problem && status.restorable_ms <= sent_ms && status.pending_bytes > 1000000);
    EXPECT_EQ(store_log_min(m->f->store), 0);
    m->link.is_stalled = false;
    world_run(EXPIRY_MS);
    EXPECT(!backup_writer_status(m->writer).problem);
    EXPECT(fake_bucket_bytes(test_bucket, "") < 100000);
    machine_expect(restored(newest), "T", store_fixture_min(m->f, "T", 0), 1000);
    world_end();
}

TEST(writer, a_new_leader_uploads_only_the_rest_and_the_deposed_one_commits_nothing)
{
    struct machine *old = begin_with(200), *leader = replica_of(old, 2);
    machine_start(leader);
    machine_send(leader, "T", 3);
    world_run(POINT_MS);
    EXPECT(leader->link.bytes_put < 10000);
    machine_send(old, "Stale", 100);
    world_run(3 * POINT_MS);
    EXPECT(strstr(backup_writer_status(old->writer).problem, "later epoch 2"));
    EXPECT_EQ(backup_writer_status(old->writer).restorable_ms, 0);
    old->refusal = "deposed";
    world_run(EXPIRY_MS);
    machine_expect_exact_backup(leader);
    struct machine *result = restored(newest);
    machine_expect(result, "T", 0, 203);
    machine_expect(result, "Stale", 0, 0);
    world_end();
}

TEST(writer, a_leader_that_slept_until_its_successors_first_point_expired_deletes_nothing)
{
    struct machine *old = begin_with(10), *leader = replica_of(old, 2);
    old->link.is_down = true;
    machine_send(old, "Stale", 100);
    machine_start(leader);
    world_run(POINT_MS);
    machine_send(leader, "T", 3);
    world_run(EXPIRY_MS);
    old->link.is_down = false;
    world_run(EXPIRY_MS);
    machine_expect_exact_backup(leader);
    machine_expect(restored((struct restore_options){.lineage = leader->identity.lineage}), "T", 0,
                   13);
    world_end();
}

static bool has_room(void *quota_bytes, const struct object_call *call)
{
    return call->method != OBJECT_PUT ||
           fake_bucket_bytes(test_bucket, "") < *(int64_t *)quota_bytes;
}

TEST(writer, expired_points_leave_a_bucket_that_is_over_its_quota)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct machine *m = world_begin(1);
        m->reserved_ms = 100 * (int64_t)EXPIRY_MS;
        machine_clean_eagerly(m, false);
        machine_start(m);
        for (int i = 0; i < 4; i++) {
            machine_send(m, "Old", 200);
            world_run(2 * (int64_t)POINT_MS);
        }
        int64_t quota_bytes = fake_bucket_bytes(test_bucket, "") * 3 / 4;
        m->link.admits = has_room;
        m->link.ctx = &quota_bytes;
        machine_send(m, "T", 1);
        if (restarts) {
            machine_stop_writer(m);
            machine_start(m);
        }
        world_run(EXPIRY_MS);
        EXPECT(backup_writer_status(m->writer).problem);
        m->reserved_ms = 0;
        world_run(2 * (int64_t)EXPIRY_MS);
        EXPECT(!backup_writer_status(m->writer).problem);
        machine_expect_exact_backup(m);
        machine_expect(restored(newest), "T", 0, 1);
        world_end();
    }
}

TEST(writer, after_an_unclean_election_both_histories_can_be_restored)
{
    struct machine *old = begin_with(10), *leader = replica_of(old, 2);
    machine_send(old, "T", 5);
    world_run(POINT_MS);
    machine_stop_writer(old);
    int64_t before_ms = old->f->tasks.wall_ms;
    machine_send(leader, "U", 20);
    machine_start(leader);
    world_run(POINT_MS);
    machine_expect(restored(newest), "U", 0, 20);
    machine_expect(restored((struct restore_options){.time_ms = before_ms}), "T", 0, 15);
    world_end();
}

TEST(writer, a_promoted_slave_finds_the_lineage_by_its_log)
{
    struct machine *master = begin_with(200), *slave = replica_of(master, 0);
    machine_stop_writer(master);
    slave->identity = (struct backup_identity){0};
    machine_start(slave);
    machine_send(slave, "T", 1);
    world_run(POINT_MS);
    EXPECT(slave->link.bytes_put < 10000);
    machine_expect(restored(newest), "T", 0, 201);
    world_end();
}

TEST(writer, keeps_its_lineage_while_reads_are_corrupted_on_the_way)
{
    struct machine *m = begin_with(200);
    int64_t lineage = m->identity.lineage;
    machine_stop_writer(m);
    m->link.corrupt_percent = 100;
    machine_start(m);
    world_run(60000);
    m->link.corrupt_percent = 0;
    machine_send(m, "T", 1);
    world_run(5000 + POINT_MS);
    EXPECT(m->identity.lineage == lineage);
    machine_expect(restored(newest), "T", 0, 201);
    world_end();
}

TEST(writer, starts_a_new_lineage_if_the_stored_point_is_corrupt)
{
    struct machine *m = begin_with(200);
    int64_t lineage = m->identity.lineage;
    machine_stop_writer(m);
    fake_bucket_find(test_bucket, machine_key(m, BACKUP_POINTS, 0))->p[100] ^= 1;
    machine_start(m);
    world_run(POINT_MS);
    EXPECT(m->identity.lineage != lineage);
    world_end();
}

TEST(writer, the_promoted_slave_of_a_copy_leaves_an_idle_original_alone)
{
    struct machine *original = begin_with(10), *copy = restored(newest);
    struct restore_options of_original = {.lineage = original->identity.lineage};
    machine_start(copy);
    machine_send(copy, "T", 5);
    world_run(POINT_MS);
    machine_stop_writer(copy);
    struct machine *slave = restored((struct restore_options){.lineage = copy->identity.lineage});
    slave->identity = (struct backup_identity){0};
    machine_start(slave);
    world_run(POINT_MS);
    machine_expect(restored(of_original), "T", 0, 10);
    EXPECT(slave->identity.is_copy);
    world_end();
}

TEST(writer, a_copied_disk_and_its_original_end_in_two_intact_lineages)
{
    struct machine *both[2] = {begin_with(10)};
    both[1] = replica_of(both[0], 1);
    machine_start(both[1]);
    machine_send(both[0], "T", 1);
    machine_send(both[1], "T", 2);
    world_run(EXPIRY_MS);
    EXPECT_ERR(machine_restore(machine_new(), newest), ERR_USAGE);
    for (int i = 0; i < 2; i++) {
        machine_expect_exact_backup(both[i]);
        machine_expect(restored((struct restore_options){.lineage = both[i]->identity.lineage}),
                       "T", 0, 11 + i);
    }
    world_end();
}

TEST(writer, a_take_over_continues_the_lineage_and_fences_the_old_site)
{
    struct machine *old = begin_with(200),
                   *site = restored((struct restore_options){.takes_over = true});
    machine_start(site);
    world_run(POINT_MS);
    machine_send(old, "Stale", 1);
    world_run(3 * POINT_MS);
    machine_send(site, "T", 1);
    world_run(POINT_MS);
    EXPECT(site->link.bytes_put < 10000);
    EXPECT(old->identity.is_copy && old->identity.lineage != site->identity.lineage);
    machine_expect(restored(newest), "T", 0, 201);
    world_end();
}

TEST(writer, a_take_over_succeeds_although_the_old_site_keeps_committing)
{
    struct machine *old = begin_with(2000);
    struct machine *site = restored((struct restore_options){.takes_over = true});
    site->link.delay_ms = 400;
    machine_start(site);
    for (int i = 0; i < 40; i++) {
        machine_send(old, "T", 1);
        world_run(1000);
    }
    EXPECT(old->identity.is_copy);
    machine_expect(restored((struct restore_options){.lineage = site->identity.lineage}), "T", 0,
                   2000);
    world_end();
}

TEST(writer, a_take_over_backs_up_the_log_files_that_the_newest_point_had_dropped)
{
    struct machine *old = begin_with(200);
    struct restore_options earlier = {.time_ms = old->f->tasks.wall_ms, .takes_over = true};
    machine_stop_writer(old);
    store_fixture_close(old->f);
    machine_clean_eagerly(old, false);
    old->reserved_ms = INT32_MAX;
    machine_start(old);
    world_run(EXPIRY_MS);
    machine_stop_writer(old);
    EXPECT(store_log_min(restored(newest)->f->store) > 0);
    machine_start(restored(earlier));
    world_run(POINT_MS);
    machine_expect(restored(newest), "T", 0, 200);
    world_end();
}

/* A broker replaces the identity in its tables only if the mark names that owner. */
TEST(writer, a_point_that_a_take_over_has_repeated_names_the_owner_of_its_state)
{
    struct machine *old = begin_with(10);
    struct machine *site = restored((struct restore_options){.takes_over = true});
    machine_send(old, "T", 1);
    world_run(POINT_MS);
    machine_stop_writer(old);
    struct restore_options before = {.time_ms = old->f->tasks.wall_ms};
    world_run(POINT_MS);
    machine_start(site);
    world_run(POINT_MS);
    EXPECT_EQ(restored(before)->identity.restored, old->identity.owner);
    EXPECT_EQ(restored(newest)->identity.restored, site->identity.owner);
    world_end();
}

TEST(writer, a_restart_during_a_renewal_does_not_build_on_the_damaged_point)
{
    struct machine *m = begin_with(2000);
    fake_bucket_find(test_bucket, machine_key(m, BACKUP_LOG, 0))->p[100] ^= 1;
    m->link.delay_ms = 400;
    backup_writer_renew(m->writer);
    for (int64_t bytes = m->link.bytes_put; m->link.bytes_put < bytes + 100000;)
        world_run(100);
    machine_stop_writer(m);
    m->link.delay_ms = 0;
    machine_start(m);
    world_run(POINT_MS);
    machine_expect(restored(newest), "T", 0, 2000);
    world_end();
}

TEST(writer, sweeps_more_objects_than_one_listing_has)
{
    struct machine *m = begin_with(1);
    m->reserved_ms = INT32_MAX;
    while (backup_writer_status(m->writer).point < OBJECT_LIST_MAX + 200) {
        machine_send(m, "T", 1);
        world_run(BACKUP_INTERVAL_MS);
    }
    m->reserved_ms = 0;
    world_run(EXPIRY_MS);
    EXPECT(!machine_key(m, BACKUP_POINTS, 1));
    machine_expect_exact_backup(m);
    world_end();
}

TEST(writer, the_lag_is_the_age_of_what_can_be_restored)
{
    struct machine *m = begin_with(10);
    m->link.is_down = true;
    machine_send(m, "T", 1);
    world_run(20000);
    struct backup_status status = backup_writer_status(m->writer);
    EXPECT(status.lag_ms >= 20000);
    EXPECT_EQ(status.lag_ms, m->f->tasks.wall_ms - status.restorable_ms);
    world_end();
}

TEST(writer, with_a_heartbeat_an_idle_store_gets_a_point_every_6_seconds)
{
    struct machine *m = world_begin(1);
    m->has_heartbeat = true;
    back_up(m, "T", 1);
    int64_t point = backup_writer_status(m->writer).point;
    world_run(60000);
    EXPECT_EQ(backup_writer_status(m->writer).point, point + 10);
    world_end();
}

TEST(writer, uploads_the_state_when_it_changes_and_not_with_each_point)
{
    static char text[20001];
    struct machine *m = begin_with(1);
    m->state = memset(text, 's', sizeof text - 1);
    world_run(POINT_MS);
    EXPECT_TEXT(sim_fs_peek(restored(newest)->f->disk, "/store/config/state"), text);
    int64_t bytes = m->link.bytes_put;
    back_up(m, "T", 1);
    EXPECT(m->link.bytes_put - bytes < 3000);
    world_end();
}

TEST(writer, uploads_only_the_compacted_messages_that_have_newly_left_the_log)
{
    struct machine *m = world_begin(1);
    m->reserved_ms = INT32_MAX;
    machine_clean_eagerly(m, false);
    machine_start(m);
    machine_send_keyed(m, "C", "one");
    machine_send(m, "T", 70);
    machine_send_keyed(m, "C", "two"); /* It is in the second log file when the first one goes. */
    back_up(m, "T", 0);
    back_up(m, "T", 70);
    EXPECT_EQ(fake_bucket_find(test_bucket, machine_key(m, BACKUP_COMPACTED, 1))->n,
              fake_bucket_find(test_bucket, machine_key(m, BACKUP_COMPACTED, 0))->n);
    struct machine *result = restored(newest);
    EXPECT_EQ(store_fixture_min(result->f, "C", 0), 2);
    EXPECT_OK(store_set_compacted(result->f->store, SLICE("C"), true, false));
    store_fixture_expect(result->f, "C", 0, 0, "one");
    store_fixture_expect(result->f, "C", 0, 1, "two");
    world_end();
}

TEST(writer, compacted_queues_that_exceed_one_object_get_several)
{
    struct machine *m = world_begin(1);
    machine_clean_eagerly(m, false);
    machine_start(m);
    m->writer->object_bytes = 2000;
    for (int i = 0; i < 20; i++) {
        char key[8];
        snprintf(key, sizeof key, "k%d", i);
        machine_send_keyed(m, "C", key);
        machine_send_keyed(m, "D", key);
    }
    back_up(m, "T", 70);
    EXPECT(machine_key(m, BACKUP_COMPACTED, 1));
    struct machine *result = restored(newest);
    for (const char *const *topic = (const char *const[]){"C", "D", NULL}; *topic; topic++) {
        EXPECT_OK(store_set_compacted(result->f->store, slice_text(*topic), true, false));
        store_fixture_expect(result->f, *topic, 0, 19, "k19");
    }
    world_end();
}

TEST(writer, a_new_lineage_holds_the_whole_tier_during_its_first_retention_period)
{
    struct machine *m = world_begin(1);
    machine_clean_eagerly(m, true);
    store_fixture_open(m->f);
    machine_send(m, "T", 70);
    world_run(2 * (int64_t)POINT_MS);
    store_delete_topic(m->f->store, SLICE("T"));
    world_run(POINT_MS);
    m->reserved_ms = INT32_MAX;
    machine_start(m);
    world_run(EXPIRY_MS);
    EXPECT(find_key("/data-0"));
    m->reserved_ms = 0;
    world_run(EXPIRY_MS);
    EXPECT(!find_key("/data-0"));
    world_end();
}

static void run_until_next_point(struct machine *m)
{
    int64_t point = backup_writer_status(m->writer).point;
    for (int ms = 0; backup_writer_status(m->writer).point == point; ms += 20) {
        EXPECT(ms < EXPIRY_MS);
        world_run(20);
    }
}

TEST(writer, deletes_expired_points_at_the_next_check_however_long_the_retention)
{
    enum { HOUR_MS = 3600000 };
    struct machine *m = begin_with(1);
    m->reserved_ms = 10 * (int64_t)HOUR_MS;
    back_up(m, "T", 1);
    fake_tasks_advance(&m->f->tasks, m->reserved_ms + HOUR_MS);
    run_until_next_point(m);
    world_run(BACKUP_CHECK_MS + POINT_MS);
    EXPECT(!machine_key(m, BACKUP_POINTS, 1));
    world_end();
}

TEST(writer, the_first_point_after_refused_uploads_keeps_none_that_were_deleted_meanwhile)
{
    struct machine *m = begin_with(1);
    back_up(m, "T", 1);
    back_up(m, "T", 1);
    machine_refuse(m, OBJECT_PUT, "/");
    machine_send(m, "T", 1);
    int64_t lists = m->link.requests[OBJECT_LIST];
    world_run(EXPIRY_MS);
    EXPECT(!machine_key(m, BACKUP_POINTS, 1));
    /* Each check lists the points, and then sweeps four directories. */
    EXPECT(m->link.requests[OBJECT_LIST] - lists <= 5 * EXPIRY_MS / BACKUP_CHECK_MS);
    machine_refuse(m, OBJECT_PUT, NULL);
    run_until_next_point(m);
    machine_stop_writer(m);
    machine_expect_exact_backup(m);
    world_end();
}

TEST(writer, a_take_over_from_any_owner_holds_only_for_the_one_that_it_finds)
{
    struct machine *old = begin_with(10), *site = replica_of(old, 1);
    machine_stop_writer(old);
    site->identity.owner = site->identity.replaces = 77;
    back_up(site, "T", 1);
    EXPECT_EQ(site->identity.lineage, old->identity.lineage);
    EXPECT_EQ(site->identity.replaces, old->identity.owner);
    machine_expect(restored(newest), "T", 0, 11);
    world_end();
}

TEST(writer, a_promoted_slave_continues_the_latest_of_the_lineages_that_fit_its_log)
{
    struct machine *m = begin_with(10);
    machine_stop_writer(m);
    m->identity = (struct backup_identity){.lineage = 77, .owner = 78};
    back_up(m, "T", 1);
    machine_stop_writer(m);
    m->identity = (struct backup_identity){0};
    back_up(m, "T", 1);
    EXPECT_EQ(m->identity.lineage, 77);
    world_end();
}

static void run_model(uint64_t seed)
{
    struct random random;
    struct machine *m = world_begin(seed);
    random_init(&random, seed);
    m->link = (struct fake_bucket_link){
        test_bucket,     10, 200, .error_percent = 10, .lost_reply_percent = 10, .late_percent = 10,
        .late_ms = 20000};
    machine_clean_eagerly(m, false);
    machine_start(m);
    for (int round = 0; round < 40; round++) {
        machine_send(m, "T", (int)random_below(&random, 30));
        int64_t sent_ms = m->f->tasks.wall_ms, sent = store_fixture_max(m->f, "T", 0);
        world_run(random_below(&random, 8000));
        bool is_promised = backup_writer_status(m->writer).restorable_ms > sent_ms;
        if (round % 4) continue;
        machine_stop_writer(m);
        if (is_promised) EXPECT_EQ(store_fixture_max(restored(newest)->f, "T", 0), sent);
        world_run(100);
        store_fixture_cut_power(m->f);
        machine_start(m);
    }
    m->link = (struct fake_bucket_link){test_bucket};
    world_run(EXPIRY_MS);
    machine_expect_exact_backup(m);
    machine_expect(restored(newest), "T", store_fixture_min(m->f, "T", 0),
                   store_fixture_max(m->f, "T", 0));
    world_end();
}

TEST(model, a_failing_bucket_and_power_cuts_break_no_promise_and_leak_no_object)
{
    for (uint64_t i = 0; i < store_fixture_seeds() / 6 + 1; i++) {
        print_message("seed %d\n", (int)(store_fixture_first_seed() + i));
        run_model(store_fixture_first_seed() + i);
    }
}
