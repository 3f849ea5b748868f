#include "store/backup.h"
#include "codec/bytes/crc.h"
#include "os/random.h"
#include "store/copies.h"
#include "store/tier/group_fixture.h"

#include <inttypes.h>

static enum tier_state state_of(struct store_fixture *f)
{
    return store_tier_status(f->store).state;
}

static void send_to_tier(struct tier_group *g, struct store_fixture *f, int count)
{
    group_send(f, "T", count, 1);
    group_offload(g, f);
}

/* The first store has T's offsets [0, 50) in the tier. */
static struct tier_group *open_with_history(enum store_replication mode)
{
    struct tier_group *g = group_open(mode);
    send_to_tier(g, g->members[0], 50);
    return g;
}

static void continue_queue(void *store, const struct store_queue_end *end)
{
    EXPECT_OK(store_continue_queue(store, end));
}

static void join(struct store_fixture *leader, struct store_fixture *replica)
{
    store_fixture_open(replica);
    group_replicate(leader, replica);
    store_each_queue_end(leader->store, continue_queue, replica->store);
}

static void consent_to_loss(struct store_fixture *f)
{
    EXPECT_OK(fs_put_file(sim_fs_disk(f->disk), "/store/" TIER_ABANDON_FILE, SLICE("")));
}

TEST(tier_lineage, a_new_replica_is_blind_until_it_has_the_manifest)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *replica = g->members[1];
    g->links[1].is_down = true;
    join(g->members[0], replica);
    group_run(g, 5000);
    EXPECT(tier_is_blind(replica->store) && store_tier_status(replica->store).error);
    g->links[1].is_down = false;
    group_run(g, 10000);
    EXPECT(!tier_is_blind(replica->store) && !store_tier_status(replica->store).error);
    group_expect(replica, "T", 0, 50, 1);
    EXPECT_EQ(g->links[1].requests[OBJECT_PUT], 0);
    group_free(g);
}

TEST(tier_lineage, a_successor_that_was_told_an_old_position_is_blind_until_its_claim)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *old = g->members[0], *next = g->members[1];
    store_fixture_open(next);
    group_replicate(old, next);
    group_run(g, 1000);
    store_fixture_close(next);
    struct buf copy = BUF_EMPTY;
    buf_put_slice(&copy, sim_fs_peek(next->disk, "/store/" TIER_LOCAL_FILE));
    struct tier_position told = group_position(old);
    send_to_tier(g, old, 50);
    EXPECT_OK(store_truncate(&next->options, sim_fs_disk(next->disk), 0));
    g->links[1].is_down = true;
    join(old, next);
    store_fixture_close(next);
    EXPECT_OK(fs_put_file(sim_fs_disk(next->disk), "/store/" TIER_LOCAL_FILE, buf_slice(&copy)));
    store_fixture_open(next);
    store_tier_follow(next->store, told);
    group_promote(next, 2);
    EXPECT(tier_is_blind(next->store));
    g->links[1].is_down = false;
    group_run(g, 10000);
    group_expect(next, "T", 0, 100, 1);
    buf_done(&copy);
    group_free(g);
}

TEST(tier_lineage, a_blind_replica_remembers_a_deletion_that_the_leader_never_committed)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *replica = g->members[1];
    store_fixture_open(replica);
    group_replicate(g->members[0], replica);
    EXPECT(tier_is_blind(replica->store));
    store_delete_topic(replica->store, SLICE("T"));
    store_fixture_kill(g->members[0]);
    group_promote(replica, 2);
    group_expect_no_leak(g, replica);
    group_expect(replica, "T", 0, 0, 1);
    group_free(g);
}

TEST(tier_lineage, a_replica_with_another_bucket_or_none_keeps_its_log)
{
    struct tier_group *g = group_open(STORE_FAILOVER);
    struct fake_bucket *other = g->links[1].bucket = fake_bucket_new(2);
    g->members[2]->options.tier = (struct tier_options){0};
    group_run(g, 1000);
    group_send(g->members[0], "T", 50, 1);
    for (int i = 1; i < GROUP_SIZE; i++)
        join(g->members[0], g->members[i]);
    group_run(g, 5000);
    EXPECT_EQ(state_of(g->members[1]), TIER_FOLLOWING); /* The leader may still publish it. */
    group_run(g, 15000);
    EXPECT(store_log_min(g->members[0]->store) > 0);
    for (int i = 1; i < GROUP_SIZE; i++) {
        EXPECT_EQ(state_of(g->members[i]), TIER_MISSING);
        EXPECT_EQ(store_log_min(g->members[i]->store), 0);
    }
    group_promote(g->members[1], 2);
    send_to_tier(g, g->members[1], 10);
    group_expect(g->members[1], "T", 0, 60, 1);
    group_free(g);
    fake_bucket_free(other);
}

TEST(tier_lineage, a_replica_with_a_full_disk_finds_newer_manifests_itself)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *leader = g->members[0], *replica = g->members[1];
    join(leader, replica);
    group_run(g, 5000);
    group_send(leader, "T", 50, 1);
    group_replicate(leader, replica);
    group_run(g, 10000);
    EXPECT(store_log_min(replica->store) < store_log_min(leader->store));
    sim_fs_set_used(replica->disk, 99);
    group_run(g, 10000);
    EXPECT_EQ(store_log_min(replica->store), store_log_min(leader->store));
    group_free(g);
}

TEST(tier_lineage, a_deposed_writer_cannot_commit_under_a_number_that_was_swept)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *old = g->members[0], *next = g->members[1];
    int64_t log_min = store_log_min(old->store);
    group_refuse(g, 0, OBJECT_PUT, "/manifests/");
    group_send(old, "T", 50, 1);
    join(old, next);
    group_run(g, 10000);
    group_promote(next, 2);
    group_expect_no_leak(g, next);
    g->links[0].admits = NULL;
    group_run(g, 12000);
    EXPECT_EQ(state_of(old), TIER_FENCED);
    EXPECT_EQ(store_log_min(old->store), log_min);
    EXPECT_EQ(group_position(next).lineage, group_position(old).lineage);
    group_expect_no_leak(g, next);
    group_expect(next, "T", 0, 100, 1);
    group_free(g);
}

TEST(tier_lineage, an_unclean_election_begins_a_lineage_that_deletes_the_lost_messages)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *old = g->members[0], *next = g->members[1];
    g->links[1].is_down = true;
    join(old, next);
    group_send(old, "T", 50, 2);
    group_offload(g, old);
    struct tier_position left = group_position(old);
    group_promote(next, 2);
    group_send(next, "T", 100, 1); /* Its log is now as long, and differs. */
    g->links[1].is_down = false;
    group_expect_no_leak(g, next);
    EXPECT(group_position(next).lineage != group_position(old).lineage);
    EXPECT_EQ(state_of(old), TIER_FENCED);
    group_expect(next, "T", 0, 150, 1);

    store_fixture_close(old);
    old->options.is_replica = true;
    EXPECT_OK(store_truncate(&old->options, sim_fs_disk(old->disk), 0));
    join(next, old);
    group_run(g, 5000);
    group_expect(old, "T", 0, 150, 1);
    store_tier_follow(old->store, left); /* The log that it has copied still names that one. */
    EXPECT_EQ(group_position(old).lineage, group_position(next).lineage);
    group_free(g);
}

TEST(tier_lineage, a_long_stale_leader_learns_what_was_rewritten_and_deleted)
{
    struct tier_group *g = group_open(STORE_FAILOVER);
    struct store_fixture *old = g->members[0], *next = g->members[1];
    group_send(old, "Small", 1, 1);
    send_to_tier(g, old, 50);
    join(old, next);
    group_keep_hours(old, "Small", 1000);
    group_keep_hours(next, "Small", 1000);
    group_age(g, 100);
    send_to_tier(g, old, 50);
    group_expect_no_leak(g, old);
    store_fixture_kill(old);
    group_promote(next, 2);
    group_expect_no_leak(g, next);
    group_expect(next, "Small", 0, 1, 1);
    group_expect(next, "T", 50, 50, 1);
    group_free(g);
}

TEST(tier_lineage, a_copied_disk_cannot_delete_the_messages_of_the_running_original)
{
    for (int later = 0; later <= 50; later += 50) {
        struct tier_group *g = open_with_history(STORE_ALONE);
        struct store_fixture *original = g->members[0], *copy = g->members[1];
        group_copy_disk(original, copy);
        if (later) send_to_tier(g, original, later);
        store_fixture_open(copy);
        store_delete_topic(copy->store, SLICE("T"));
        group_send(copy, "U", 50, 2);
        group_run(g, 5 * GROUP_GRACE_MS);
        EXPECT(group_position(copy).lineage != group_position(original).lineage);
        group_expect(original, "T", 0, 50 + later, 1);
        group_expect(copy, "U", 0, 50, 2);
        group_free(g);
    }
}

/* Simulated files have no inodes, so this changes the recorded one. */
static void copy_files(struct store_fixture *from, struct store_fixture *to)
{
    enum { INODE_AT = 3, CRC_BYTES = 4 };
    struct buf file = BUF_EMPTY;
    group_copy_disk(from, to);
    sim_fs_flip(to->disk, "/store/" TIER_IDENTITY_FILE, INODE_AT, 1);
    buf_put_slice(&file, sim_fs_peek(to->disk, "/store/" TIER_IDENTITY_FILE));
    file.n -= CRC_BYTES;
    buf_put_be32(&file, crc_of(buf_slice(&file)));
    EXPECT_OK(fs_put_file(sim_fs_disk(to->disk), "/store/" TIER_IDENTITY_FILE, buf_slice(&file)));
    buf_done(&file);
}

static void open_with_take_over(struct store_fixture *f)
{
    EXPECT_OK(fs_put_file(sim_fs_disk(f->disk), "/store/" TAKE_OVER_FILE, SLICE("")));
    store_fixture_open(f);
}

static void expect_no_write(const struct tier_group *g, int member)
{
    EXPECT_EQ(g->links[member].requests[OBJECT_PUT] + g->links[member].requests[OBJECT_DELETE], 0);
}

TEST(tier_lineage, an_unreadable_identity_stops_the_start_with_advice_that_works)
{
    static const char path[] = "/store/" TIER_IDENTITY_FILE;
    struct tier_group *g = open_with_history(STORE_ALONE);
    struct store_fixture *f = g->members[0];
    store_fixture_close(f);
    sim_fs_add_bad_sector(f->disk, path, 0);
    err_t e = store_open(&f->options, sim_fs_disk(f->disk), &f->tasks.tasks, &f->store);
    EXPECT(e && strstr(err_text(e), path) && strstr(err_text(e), "mark-copy"));
    err_free(e);
    EXPECT_OK(fs_put_file(sim_fs_disk(f->disk), path, SLICE("")));
    open_with_take_over(f);
    group_run(g, GROUP_GRACE_MS);
    group_expect(f, "T", 0, 50, 1);
    group_free(g);
}

/* The copies of 0.3.0 have the same files, except for COPY_FILE. */
static void open_as_old_copy(struct store_fixture *f)
{
    store_fixture_open(f);
    store_fixture_close(f);
    EXPECT_OK(fs_remove(sim_fs_disk(f->disk), "/store/" COPY_FILE));
    store_fixture_open(f);
}

TEST(tier_lineage, an_old_copy_and_its_own_successor_spare_a_stopped_original)
{
    struct tier_group *g = open_with_history(STORE_ALONE);
    struct store_fixture *original = g->members[0], *copy = g->members[1];
    store_fixture_close(original);
    copy_files(original, copy);
    open_as_old_copy(copy);
    group_expect(copy, "T", 0, 50, 1);
    store_delete_topic(copy->store, SLICE("T"));
    group_run(g, 5 * GROUP_GRACE_MS);
    store_fixture_close(copy);
    copy_files(copy, g->members[2]);
    open_with_take_over(g->members[2]);
    group_run(g, 5 * GROUP_GRACE_MS);
    store_fixture_open(original);
    group_expect(original, "T", 0, 50, 1);
    group_free(g);
}

TEST(tier_lineage, moved_files_inherit_the_objects_before_or_after_their_first_start)
{
    enum { NONE, AS_COPY, AS_OLD_COPY };
    for (int first_start = NONE; first_start <= AS_OLD_COPY; first_start++) {
        struct tier_group *g = open_with_history(STORE_ALONE);
        struct store_fixture *moved = g->members[1], *other = g->members[2];
        store_fixture_close(g->members[0]);
        copy_files(g->members[0], moved);
        copy_files(g->members[0], other);
        open_with_take_over(other);
        send_to_tier(g, other, 10);
        store_fixture_close(other);
        if (first_start == AS_COPY) {
            store_fixture_open(moved);
            group_send(moved, "T", 10, 1);
            group_run(g, GROUP_GRACE_MS);
            store_fixture_kill(moved);
            expect_no_write(g, 1);
        } else if (first_start == AS_OLD_COPY) {
            open_as_old_copy(moved);
            send_to_tier(g, moved, 10);
            store_fixture_kill(moved);
        }
        open_with_take_over(moved);
        group_expect_no_leak(g, moved);
        group_expect(moved, "T", 0, first_start ? 60 : 50, 1);
        group_free(g);
    }
}

TEST(tier_lineage, copied_files_with_a_higher_epoch_succeed_only_in_the_same_record)
{
    for (uint64_t record_id = 7; record_id <= 8; record_id++) {
        struct tier_group *g = open_with_history(STORE_FAILOVER);
        struct store_fixture *original = g->members[0], *copy = g->members[1];
        EXPECT_OK(store_join_group(original->store, 7));
        copy_files(original, copy);
        store_fixture_open(copy);
        store_tier_follow(copy->store, group_position(original));
        EXPECT_OK(store_join_group(copy->store, record_id));
        group_promote(copy, 9);
        group_run(g, GROUP_GRACE_MS);
        group_expect(copy, "T", 0, 50, 1);
        EXPECT_EQ(state_of(copy), record_id == 7 ? TIER_WRITING : TIER_FOLLOWING);
        EXPECT_EQ(state_of(original), record_id == 7 ? TIER_FENCED : TIER_WRITING);
        group_free(g);
    }
}

TEST(tier_lineage, a_rejoining_replica_keeps_its_fork_only_if_its_leader_has_one)
{
    for (int leader = 0; leader <= 1; leader++) {
        struct tier_group *g = open_with_history(STORE_FAILOVER);
        struct store_fixture *replica = g->members[2];
        for (int i = 1; i < GROUP_SIZE; i++) {
            copy_files(g->members[0], g->members[i]);
            EXPECT_OK(
                fs_put_file(sim_fs_disk(g->members[i]->disk), "/store/" REJOIN_FILE, SLICE("")));
            store_fixture_open(g->members[i]);
        }
        group_promote(g->members[1], 2);
        group_send(g->members[leader], "T", 1, 1);
        group_run(g, 1000);
        group_replicate(g->members[leader], replica);
        group_run(g, 5000);
        EXPECT(store_tier_status(replica->store).position.lineage ==
               group_position(g->members[leader]).lineage);
        EXPECT_EQ(store_current_fork(replica->store).lineage != 0, leader);
        group_free(g);
    }
}

TEST(tier_lineage, copied_files_without_a_manifest_open_only_to_take_over)
{
    struct tier_group *g = open_with_history(STORE_ALONE);
    struct store_fixture *f = g->members[1];
    store_fixture_close(g->members[0]);
    copy_files(g->members[0], f);
    EXPECT_OK(fs_remove(sim_fs_disk(f->disk), "/store/" TIER_LOCAL_FILE));
    EXPECT_ERR(store_open(&f->options, sim_fs_disk(f->disk), &f->tasks.tasks, &f->store),
               ERR_CONFIG);
    open_with_take_over(f);
    group_expect_no_leak(g, f);
    group_expect(f, "T", 0, 50, 1);
    group_free(g);
}

static struct store_fixture *restore(struct tier_group *g, int member, bool takes_over)
{
    struct store_fixture *f = g->members[member];
    struct tier_walk walk;
    group_copy_disk(g->members[0], f);
    EXPECT_OK(group_walk(g, group_position(g->members[0]), &walk));
    EXPECT_OK(store_tier_restore(sim_fs_disk(f->disk), "/store", buf_slice(&walk.manifest), member,
                                 takes_over));
    buf_done(&walk.manifest);
    return f;
}

static bool expect_only_lineage_1(void *ctx, const struct object_call *call)
{
    (void)ctx;
    bool reads = call->method == OBJECT_GET || call->method == OBJECT_LIST;
    EXPECT(reads || strstr(call->key, "/tier/0000000000000001/"));
    return true;
}

TEST(tier_lineage, an_old_restored_copy_only_reads_its_source)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *copy = restore(g, 1, false);
    g->links[1].admits = expect_only_lineage_1;
    open_as_old_copy(copy);
    store_tier_follow(copy->store, group_position(g->members[0]));
    group_run(g, 1000);
    group_promote(copy, 9);
    send_to_tier(g, copy, 10);
    group_expect(copy, "T", 0, 60, 1);
    store_delete_topic(copy->store, SLICE("T"));
    group_run(g, 5 * GROUP_GRACE_MS);
    EXPECT(g->links[1].requests[OBJECT_DELETE] > 0);
    EXPECT_EQ(state_of(g->members[0]), TIER_WRITING);
    group_free(g);
}

TEST(tier_lineage, a_copy_and_its_promoted_replica_write_nothing)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *copy = restore(g, 1, false), *replica = g->members[2];
    store_fixture_open(copy);
    group_promote(copy, 9);
    group_send(copy, "T", 50, 1);
    join(copy, replica);
    group_run(g, GROUP_GRACE_MS);
    group_expect(copy, "T", 0, 100, 1);
    store_delete_topic(copy->store, SLICE("T"));
    store_fixture_close(replica);
    store_fixture_open(replica);
    group_promote(replica, 10);
    group_run(g, 5 * GROUP_GRACE_MS);
    expect_no_write(g, 1);
    expect_no_write(g, 2);
    group_expect(g->members[0], "T", 0, 50, 1);
    group_free(g);
}

TEST(tier_lineage, a_restored_copy_takes_over_after_it_has_run_and_moved)
{
    struct tier_group *g = open_with_history(STORE_ALONE);
    struct store_fixture *copy = restore(g, 1, false), *moved = g->members[2];
    store_fixture_close(g->members[0]);
    store_fixture_open(copy);
    group_send(copy, "T", 50, 1);
    store_fixture_close(copy);
    copy_files(copy, moved);
    open_with_take_over(moved);
    group_expect_no_leak(g, moved);
    group_expect(moved, "T", 0, 100, 1);
    group_free(g);
}

TEST(tier_lineage, an_empty_bucket_that_refuses_writes_stops_no_local_traffic)
{
    for (int has_group = 0; has_group < 2; has_group++) {
        struct tier_group *g = open_with_history(has_group ? STORE_FAILOVER : STORE_ALONE);
        struct store_fixture *f = g->members[0];
        store_fixture_close(f);
        EXPECT_OK(fs_remove(sim_fs_disk(f->disk), "/store/" TIER_LOCAL_FILE));
        struct fake_bucket *empty = g->links[0].bucket = fake_bucket_new(2);
        group_refuse(g, 0, OBJECT_PUT, "/");
        store_fixture_open(f);
        store_tier_set_epoch(f->store, has_group);
        group_run(g, 5000);
        EXPECT(!tier_is_blind(f->store) && store_tier_status(f->store).error);
        group_send(f, "New", 50, 1);
        group_expect(f, "New", 0, 50, 1);
        g->links[0].admits = NULL;
        group_offload(g, f);
        group_expect(f, "New", 0, 50, 1);
        group_free(g);
        fake_bucket_free(empty);
    }
}

TEST(tier_lineage, each_take_over_inherits_the_objects_of_all_earlier_ones)
{
    struct tier_group *g = open_with_history(STORE_ALONE);
    for (int i = 1; i < GROUP_SIZE; i++)
        restore(g, i, true);
    send_to_tier(g, g->members[0], 50);
    for (int i = 1; i < GROUP_SIZE; i++) {
        store_fixture_kill(g->members[i - 1]);
        store_fixture_open(g->members[i]);
        send_to_tier(g, g->members[i], 10);
        group_expect_no_leak(g, g->members[i]);
        group_expect(g->members[i], "T", 0, 60, 1);
    }
    store_fixture_open(g->members[0]); /* The lost site returns. */
    store_delete_topic(g->members[0]->store, SLICE("T"));
    group_run(g, 5 * GROUP_GRACE_MS);
    store_fixture_close(g->members[2]);
    store_fixture_open(g->members[2]);
    group_expect(g->members[2], "T", 0, 60, 1);
    group_free(g);
}

TEST(tier_lineage, the_bucket_replaces_a_lost_local_copy_and_lost_queues)
{
    struct tier_group *g = open_with_history(STORE_ALONE);
    struct store_fixture *f = g->members[0];
    struct fs *fs = sim_fs_disk(f->disk);
    store_fixture_close(f);
    store_fixture_open(g->members[1]); /* An empty store of the same name. */
    group_send(g->members[1], "T", 50, 2);
    group_offload(g, g->members[1]);
    group_expect(g->members[1], "T", 0, 50, 2);
    sim_fs_flip(f->disk, "/store/" TIER_LOCAL_FILE, 30, 1);
    EXPECT_ERR(store_open(&f->options, fs, &f->tasks.tasks, &f->store), ERR_CORRUPT);
    EXPECT_OK(fs_remove(fs, "/store/" TIER_LOCAL_FILE));
    EXPECT_OK(fs_remove_tree(fs, "/store/consumequeue"));
    store_fixture_open(f);
    EXPECT(tier_is_blind(f->store));
    group_run(g, 5000);
    send_to_tier(g, f, 10);
    group_expect(f, "T", 0, 60, 1);
    group_free(g);
}

TEST(tier_lineage, a_new_store_begins_its_own_lineage_beside_one_that_needs_another_key)
{
    static const char *const keys[] = {
        "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f",
        "ff0102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"};
    struct tier_group *g = group_new(1, STORE_ALONE);
    for (int i = 0; i < 2; i++) {
        struct store_fixture *f = g->members[i];
        EXPECT_OK(fs_put_file(sim_fs_disk(f->disk), "/etc/key", slice_text(keys[i])));
        f->options.tier.key_file = "/etc/key";
        store_fixture_open(f);
        group_send(f, "T", 50, i + 1);
        group_offload(g, f);
        group_expect(f, "T", 0, 50, i + 1);
    }
    group_free(g);
}

TEST(tier_lineage, removed_keys_need_the_operators_consent)
{
    struct tier_group *g = open_with_history(STORE_ALONE);
    struct store_fixture *f = g->members[0];
    store_fixture_close(f);
    f->options.tier = (struct tier_options){0};
    EXPECT_ERR(store_open(&f->options, sim_fs_disk(f->disk), &f->tasks.tasks, &f->store),
               ERR_CONFIG);
    consent_to_loss(f);
    store_fixture_open(f);
    EXPECT_EQ(state_of(f), TIER_OFF);
    group_expect(f, "T", 50, 50, 1);
    group_free(g);
}

TEST(tier_lineage, the_freed_file_goes_if_it_is_corrupt_or_its_tier_is_given_up)
{
    enum { CORRUPT, RESET, ABANDONED, CASES };
    EXPECT(store_restore_knows("tier-freed"));
    for (int i = CORRUPT; i < CASES; i++) {
        struct tier_group *g = open_with_history(STORE_ALONE);
        struct store_fixture *f = g->members[0];
        struct fs *fs = sim_fs_disk(f->disk);
        struct file_info info;
        store_fixture_close(f);
        EXPECT_OK(fs_put_file(fs, "/store/tier-freed", SLICE("no manifest")));
        if (i == ABANDONED) {
            f->options.tier = (struct tier_options){0};
            consent_to_loss(f);
        }
        if (i == RESET)
            EXPECT_OK(store_truncate(&f->options, fs, 0));
        else
            store_fixture_open(f);
        EXPECT_ERR(fs_info(fs, "/store/tier-freed", &info), ERR_NOT_FOUND);
        if (i == CORRUPT) group_expect(f, "T", 0, 50, 1);
        group_free(g);
    }
}

TEST(tier_lineage, another_bucket_needs_the_operators_consent)
{
    struct tier_group *g = open_with_history(STORE_ALONE);
    struct store_fixture *f = g->members[0];
    store_fixture_close(f);
    struct fake_bucket *other = g->links[0].bucket = fake_bucket_new(2);
    store_fixture_open(f);
    group_send(f, "T", 50, 1);
    group_run(g, 20000);
    EXPECT_EQ(state_of(f), TIER_MISSING);
    EXPECT_EQ(fake_bucket_count(other, ""), 0);
    EXPECT_EQ(store_fixture_min(f, "T", 0), 0);
    int64_t number = group_position(f).number;
    store_fixture_close(f);
    consent_to_loss(f);
    store_fixture_open(f);
    group_run(g, 100);
    EXPECT(group_position(f).number > number);
    group_offload(g, f);
    group_expect(f, "T", 50, 100, 1);
    group_free(g);
    fake_bucket_free(other);
}

static err_t try_send(struct store_fixture *f, const char *topic, const char *properties)
{
    struct message m = store_fixture_message(topic, 0, "x");
    struct appended appended;
    m.properties = slice_text(properties);
    return store_fixture_try(f, &m, &appended);
}

TEST(tier_lineage, a_blind_store_begins_no_queue_that_the_tier_may_have)
{
    for (int has_group = 0; has_group < 2; has_group++) {
        struct tier_group *g = open_with_history(has_group ? STORE_FAILOVER : STORE_ALONE);
        struct store_fixture *f = g->members[0];
        store_fixture_close(f);
        EXPECT_OK(fs_remove(sim_fs_disk(f->disk), "/store/" TIER_LOCAL_FILE));
        EXPECT_OK(fs_remove_tree(sim_fs_disk(f->disk), "/store/consumequeue"));
        g->links[0].is_down = true;
        store_fixture_open(f);
        store_tier_set_epoch(f->store, has_group);
        group_send(f, "Filler", 1, 1);
        EXPECT_ERR(try_send(f, "T", ""), ERR_NOT_AVAILABLE);
        EXPECT_ERR(try_send(f, "Filler", "INNER_MULTI_DISPATCH\1%LMQ%a\2"), ERR_NOT_AVAILABLE);
        store_delete_topic(f->store, SLICE("U"));
        group_send(f, "U", 1, 1);
        group_send(f, "rmq_sys_own", 1, 1);
        g->links[0].is_down = false;
        group_run(g, 10000);
        send_to_tier(g, f, 10);
        group_expect(f, "T", 0, 60, 1);
        group_free(g);
    }
}

TEST(tier_lineage, a_replica_that_is_told_of_no_tier_any_more_obeys_long_retentions_again)
{
    struct tier_group *g = group_open(STORE_FAILOVER);
    struct store_fixture *replica = g->members[1];
    replica->options.tier = (struct tier_options){0};
    sim_fs_set_time(replica->disk, replica->tasks.wall_ms);
    group_run(g, 1000);
    group_send(g->members[0], "T", 50, 1);
    join(g->members[0], replica);
    group_keep_hours(replica, "T", 1000);
    group_run(g, 5000);
    store_tier_follow(replica->store, (struct tier_position){0});
    group_run(g, 20000);
    group_expect(replica, "T", 0, 50, 1);
    group_free(g);
}

TEST(tier_lineage, an_unclean_leader_that_never_read_a_manifest_keeps_all_below_its_log)
{
    for (int is_swept = 0; is_swept < 2; is_swept++) {
        struct tier_group *g = open_with_history(STORE_FAILOVER);
        struct store_fixture *old = g->members[0], *next = g->members[1];
        struct tier_position early = group_position(old);
        send_to_tier(g, old, 50);
        group_send(old, "T", 5, 1);
        g->links[1].is_down = true;
        join(old, next);
        store_tier_follow(next->store, early); /* The log that it has copied names no later one. */
        group_send(old, "T", 50, 2);
        group_send(old, "Lost", 5, 2);
        store_fixture_append(old, "T", 1, "lost");
        group_offload(g, old);
        if (is_swept) group_expect_no_leak(g, old);
        store_fixture_kill(old);
        group_promote(next, 2);
        g->links[1].is_down = false;
        send_to_tier(g, next, 10);
        group_expect_no_leak(g, next);
        group_expect(next, "T", 0, 115, 1);
        group_expect(next, "Lost", 0, 0, 1);
        EXPECT_EQ(store_fixture_max(next, "T", 1), 0);
        group_free(g);
    }
}

TEST(tier_lineage, a_blind_leader_goes_on_to_the_successor_of_a_lineage_that_ends_below_its_log)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *first = g->members[0], *second = g->members[1], *third = g->members[2];
    struct tier_position early = group_position(first);
    join(first, second);
    send_to_tier(g, first, 1);
    store_fixture_kill(first);
    store_tier_pin(second->store, early);
    group_promote(second, 2);
    send_to_tier(g, second, 100);
    g->links[2].is_down = true;
    join(second, third);
    store_tier_follow(third->store, early);
    store_fixture_kill(second);
    group_promote(third, 3);
    g->links[2].is_down = false;
    group_expect_no_leak(g, third);
    group_expect(third, "T", 0, 150, 1);
    group_free(g);
}

/* The first segment has one message of "Small", and is rewritten once T is deleted. */
static struct tier_group *open_with_small_topic(enum store_replication mode)
{
    struct tier_group *g = group_open(mode);
    group_send(g->members[0], "Small", 1, 1);
    send_to_tier(g, g->members[0], 50);
    return g;
}

static void cause_rewrite(struct tier_group *g, struct store_fixture *f)
{
    struct segment_id before = tier_segment_at(f->store, 0)->id;
    store_delete_topic(f->store, SLICE("T"));
    group_run(g, 5 * GROUP_GRACE_MS);
    EXPECT(tier_segment_at(f->store, 0)->id.number > before.number);
}

static void expect_small_topic(struct store_fixture *f)
{
    struct read_request request = {SLICE("Small"), 0, 0, 1, 1, 1};
    struct read_result result;
    do {
        EXPECT_EQ(store_counts(f->store).tier_read_errors, 0);
        store_read(f->store, &request, &result);
    } while (tier_fixture_retry(f));
    EXPECT_EQ(result.messages, 1);
    read_result_release(&result);
}

TEST(tier_lineage, an_unclean_leader_keeps_what_a_lineage_that_it_missed_has_rewritten)
{
    struct tier_group *g = open_with_small_topic(STORE_FAILOVER);
    for (int i = 1; i < GROUP_SIZE; i++)
        join(g->members[0], g->members[i]);
    group_run(g, 5000);
    send_to_tier(g, g->members[0], 50);
    store_fixture_kill(g->members[0]);
    group_promote(g->members[1], 2);
    cause_rewrite(g, g->members[1]);
    store_fixture_kill(g->members[1]);
    group_promote(g->members[2], 3);
    group_run(g, 5 * GROUP_GRACE_MS);
    expect_small_topic(g->members[2]);
    store_delete_topic(g->members[2]->store, SLICE("T"));
    group_expect_no_leak(g, g->members[2]);
    group_free(g);
}

TEST(tier_lineage, a_take_over_uses_a_rewrite_only_if_the_old_objects_are_gone)
{
    for (int is_pinned = 0; is_pinned < 2; is_pinned++) {
        struct tier_group *g = open_with_small_topic(STORE_ALONE);
        struct store_fixture *source = g->members[0], *heir = restore(g, 1, true);
        if (is_pinned) store_tier_pin(source->store, group_position(source));
        cause_rewrite(g, source);
        store_fixture_kill(source);
        store_fixture_open(heir);
        group_run(g, 5 * GROUP_GRACE_MS);
        expect_small_topic(heir);
        if (is_pinned) group_expect(heir, "T", 0, 50, 1);
        group_free(g);
    }
}

TEST(tier_lineage, a_restored_copy_follows_the_rewrites_of_its_source_and_of_a_successor)
{
    for (int has_successor = 0; has_successor < 2; has_successor++) {
        struct tier_group *g = open_with_small_topic(STORE_ALONE);
        struct store_fixture *owner = g->members[0], *copy = restore(g, 1, false);
        store_fixture_open(copy);
        if (has_successor) {
            owner = restore(g, 2, true);
            store_fixture_kill(g->members[0]);
            store_fixture_open(owner);
        }
        store_tier_pin(owner->store, group_position(owner));
        cause_rewrite(g, owner);
        group_expect(copy, "T", 0, 50, 1);
        store_tier_pin(owner->store, group_position(owner));
        group_run(g, 5 * GROUP_GRACE_MS);
        expect_small_topic(copy);
        expect_small_topic(owner);
        expect_no_write(g, 1);
        group_free(g);
    }
}

TEST(tier_lineage, an_unclean_leader_numbers_on_and_serves_nothing_that_has_expired_meanwhile)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *old = g->members[0], *next = g->members[1];
    group_age(g, 60);
    send_to_tier(g, old, 50);
    join(old, next);
    group_keep_hours(next, "T", 1000);
    group_run(g, 1000);
    send_to_tier(g, old, 50);
    group_age(g, 20);
    group_expect(old, "T", 50, 150, 1);
    int64_t number = group_position(old).number;
    store_fixture_kill(old);
    group_promote(next, 2);
    group_run(g, 1000);
    EXPECT(group_position(next).number > number);
    group_expect(next, "T", 50, 100, 1);
    group_free(g);
}

TEST(tier_lineage, an_idle_leader_stops_within_a_sixth_of_the_grace_time_after_a_later_claim)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    join(g->members[0], g->members[1]);
    int64_t lists = g->links[0].requests[OBJECT_LIST];
    group_run(g, GROUP_GRACE_MS / 2);
    EXPECT(g->links[0].requests[OBJECT_LIST] - lists <= 3);
    group_promote(g->members[1], 2);
    group_run(g, GROUP_GRACE_MS / 6 + 2000);
    EXPECT_EQ(state_of(g->members[0]), TIER_FENCED);
    EXPECT_EQ(state_of(g->members[1]), TIER_WRITING);
    group_free(g);
}

TEST(tier_lineage, a_leader_leaves_the_lineage_to_a_snapshot_that_writes_with_its_epoch)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *original = g->members[0], *snapshot = g->members[1];
    uint64_t lineage = group_position(original).lineage;
    group_copy_disk(original, snapshot);
    store_fixture_open(snapshot);
    group_promote(snapshot, 1);
    group_run(g, GROUP_GRACE_MS / 2);
    EXPECT(group_position(original).lineage != lineage);
    group_expect(original, "T", 0, 50, 1);
    group_free(g);
}

TEST(tier_lineage, a_promoted_slave_continues_its_queues_and_its_masters_lineage)
{
    struct tier_group *g = open_with_history(STORE_CLASSIC);
    struct store_fixture *master = g->members[0], *slave = g->members[1];
    uint64_t lineage = group_position(master).lineage;
    store_fixture_open(slave);
    group_replicate(master, slave);
    group_run(g, 1000);
    for (int i = 0; i < 2;
         i++) { /* Each start writes a manifest, of which the slave is not told. */
        store_fixture_close(master);
        store_fixture_open(master);
        group_run(g, 1000);
    }
    store_fixture_kill(master);
    group_promote(slave, 0);
    EXPECT_EQ(store_next_offset(slave->store, SLICE("T"), 0), 50);
    group_run(g, 1000);
    EXPECT_EQ(state_of(slave), TIER_WRITING);
    EXPECT_EQ(group_position(slave).lineage, lineage);
    group_free(g);
}

TEST(tier_lineage, a_follower_with_a_current_manifest_still_tests_its_access_after_a_start)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *replica = g->members[1];
    join(g->members[0], replica);
    group_run(g, 1000);
    store_fixture_close(replica);
    g->links[1].is_down = true;
    join(g->members[0], replica);
    EXPECT_EQ(store_tier_access(replica->store), TIER_ACCESS_UNTESTED);
    group_run(g, 1000);
    EXPECT_EQ(store_tier_access(replica->store), TIER_ACCESS_FAILS);
    g->links[1].is_down = false;
    group_run(g, 6000);
    EXPECT_EQ(store_tier_access(replica->store), TIER_ACCESS_WORKS);
    group_free(g);
}

TEST(tier_lineage, a_restored_replica_returns_to_its_source_only_when_that_is_its_leader)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct tier_position source = group_position(g->members[0]);
    struct store_fixture *replica = restore(g, 1, false);
    open_as_old_copy(replica);
    store_tier_follow(replica->store, source);
    group_run(g, 1000);
    EXPECT(group_position(replica).lineage != source.lineage);
    store_tier_follow_source(replica->store);
    pair_confirm(replica, store_log_max(replica->store));
    group_run(g, 1000);
    EXPECT_EQ(store_tier_status(replica->store).position.lineage, source.lineage);
    expect_no_write(g, 1);
    group_free(g);
}

TEST(tier_lineage, a_take_over_ignores_what_its_log_says_of_a_leader_that_was_a_copy)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *heir = restore(g, 1, true), *copy = restore(g, 2, false);
    store_fixture_open(heir);
    store_fixture_open(copy);
    store_tier_follow(heir->store, group_position(copy));
    EXPECT(!store_is_copy(heir->store) && store_is_copy(copy->store));
    group_free(g);
}

TEST(tier_lineage, a_rejoined_replica_stays_in_its_leaders_lineage_after_a_restart)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *leader = g->members[0], *replica = g->members[1];
    copy_files(leader, replica);
    EXPECT_OK(fs_put_file(sim_fs_disk(replica->disk), "/store/" REJOIN_FILE, SLICE("")));
    store_fixture_open(replica);
    EXPECT_OK(store_join_group(replica->store, 7));
    group_send(leader, "T", 1, 1);
    group_replicate(leader, replica);
    group_run(g, 1000);
    store_fixture_close(replica);
    store_fixture_open(replica);
    EXPECT_EQ(store_tier_status(replica->store).position.lineage, group_position(leader).lineage);
    group_free(g);
}

TEST(tier_lineage, the_copied_files_of_a_follower_open_only_if_its_manifest_reaches_its_log)
{
    for (int is_stale = 0; is_stale < 2; is_stale++) {
        struct tier_group *g = open_with_history(STORE_FAILOVER);
        struct store_fixture *leader = g->members[0], *follower = g->members[1];
        struct store_fixture *copy = g->members[2];
        struct buf early = BUF_EMPTY;
        join(leader, follower);
        group_run(g, 1000);
        buf_put_slice(&early, sim_fs_peek(follower->disk, "/store/" TIER_LOCAL_FILE));
        group_send(leader, "T", 30, 1);
        group_replicate(leader, follower);
        group_run(g, 5000);
        group_replicate(leader, follower);
        group_run(g, 5000);
        copy_files(follower, copy);
        struct fs *fs = sim_fs_disk(copy->disk);
        if (is_stale) EXPECT_OK(fs_put_file(fs, "/store/" TIER_LOCAL_FILE, buf_slice(&early)));
        err_t e = store_open(&copy->options, fs, &copy->tasks.tasks, &copy->store);
        if (is_stale)
            EXPECT_ERR(e, ERR_CONFIG);
        else
            EXPECT_OK(e);
        buf_done(&early);
        group_free(g);
    }
}

/* --- The original's cluster --- */

#define OWN_CLUSTER SLICE("name server 10.0.0.1:9876\n")

static enum copy_state saved_copy_state(struct store_fixture *f)
{
    enum copy_state state = COPY_NONE;
    EXPECT_OK(copy_state_load(sim_fs_disk(f->disk), "/store", &state));
    return state;
}

TEST(tier_copy, refuses_the_name_server_of_its_original_and_counts_as_used_in_another_cluster)
{
    struct tier_group *g = open_with_history(STORE_ALONE);
    struct store_fixture *original = g->members[0], *copy = g->members[1];
    struct store_cluster own = {OWN_CLUSTER}, other = {SLICE("name server 10.0.0.2:9876\n")};
    EXPECT_OK(store_enter_cluster(original->store, own.addresses));
    copy_files(original, copy);
    store_fixture_open(copy);
    EXPECT_EQ(saved_copy_state(copy), COPY_UNUSED);
    EXPECT_OK(store_check_cluster(original->store, &own));
    EXPECT_ERR(store_check_cluster(copy->store, &own), ERR_CONFIG);
    EXPECT_OK(store_check_cluster(copy->store, &other));
    EXPECT_OK(store_enter_cluster(copy->store, other.addresses));
    EXPECT_EQ(saved_copy_state(copy), COPY_USED);
    group_free(g);
}

TEST(tier_copy, in_the_originals_failover_group_is_accepted_only_as_a_member_of_its_record)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *original = g->members[0], *copy = g->members[1];
    EXPECT_OK(store_join_group(original->store, 7));
    EXPECT_OK(store_enter_cluster(original->store, OWN_CLUSTER));
    copy_files(original, copy);
    store_fixture_open(copy);
    EXPECT_OK(store_check_cluster(copy->store, &(struct store_cluster){OWN_CLUSTER, 7, true}));
    EXPECT_ERR(store_check_cluster(copy->store, &(struct store_cluster){OWN_CLUSTER, 7, false}),
               ERR_CONFIG);
    EXPECT_ERR(store_check_cluster(copy->store, &(struct store_cluster){OWN_CLUSTER, 8, true}),
               ERR_CONFIG);
    group_free(g);
}

/* --- Failures and the end --- */

TEST(tier_job, logs_a_lasting_failure_once_a_minute)
{
    struct tier_group *g = group_open(STORE_ALONE);
    struct store_fixture *f = g->members[0];
    g->links[0].is_down = true;
    store_fixture_listen(f);
    group_run(g, 1000);
    store_fixture_expect_said(f, "tier.retrying");
    store_fixture_listen(f);
    group_run(g, 55000);
    EXPECT_EQ(f->said.n, 0);
    group_run(g, 10000);
    store_fixture_expect_said(f, "tier.retrying");
    group_free(g);
}

static void note_release(void *is_released)
{
    *(bool *)is_released = true;
}

TEST(tier_job, a_closed_store_is_released_after_its_last_request_and_leaves_no_timer)
{
    struct tier_group *g = group_new(1, STORE_ALONE);
    struct store_fixture *f = g->members[0];
    bool is_released = false;
    f->options.released = note_release;
    f->options.released_ctx = &is_released;
    g->links[0].is_stalled = true;
    store_fixture_open(f);
    group_run(g, 100);
    EXPECT_OK(store_close(f->store));
    f->store = NULL;
    EXPECT(!is_released);
    fake_tasks_settle(&f->tasks);
    EXPECT(is_released);
    EXPECT_EQ(fake_tasks_timers(&f->tasks), 0);
    group_free(g);
}

/* --- Random histories --- */

enum { TOPICS = 3 };

static const char *const topics[TOPICS] = {"A", "B", "C"};

struct history {
    struct tier_group *group;
    struct random random;
    struct store_fixture *leader, *replica; /* No replica: a single broker. */
    int64_t epoch, ends[TOPICS];
    int deletions[TOPICS];
};

/* The old leader goes on for a while, and then returns as the replica. */
static void crash_leader(struct history *h)
{
    struct store_fixture *old = h->leader;
    if (h->replica) {
        group_promote(h->replica, ++h->epoch);
        group_run(h->group, random_below(&h->random, 3000));
        h->leader = h->replica;
        h->replica = old;
        old->options.is_replica = true;
    }
    store_fixture_cut_power(old);
    store_fixture_open(old);
}

static void delete_topic(struct store_fixture *f, const char *topic)
{
    store_delete_topic(f->store, slice_text(topic));
    fake_tasks_settle(&f->tasks);
}

static void take_step(struct history *h)
{
    uint32_t choice = random_below(&h->random, 20), i = random_below(&h->random, TOPICS);
    int count = 1 + (int)random_below(&h->random, 1 + 15 * i);
    if (choice < 3) {
        crash_leader(h);
    } else if (choice < 5) {
        delete_topic(h->leader, topics[i]);
        if (h->replica) delete_topic(h->replica, topics[i]);
        h->deletions[i]++;
        h->ends[i] = 0;
    } else if (choice < 7) {
        h->group->links[count % 2].is_down = i == 0;
    } else {
        group_send(h->leader, topics[i], count, 1 + h->deletions[i]);
        h->ends[i] += count;
    }
    if (h->replica) group_replicate(h->leader, h->replica);
    group_run(h->group, random_below(&h->random, choice % 5 == 4 ? 2 * GROUP_GRACE_MS : 3000));
}

static void run_history(uint64_t seed)
{
    struct tier_group *g = group_new(seed, seed % 2 ? STORE_FAILOVER : STORE_ALONE);
    struct history h = {g, .leader = g->members[0], .replica = seed % 2 ? g->members[1] : NULL};
    random_init(&h.random, seed);
    for (int i = 0; i < (h.replica ? 2 : 1); i++) {
        g->links[i] = (struct fake_bucket_link){g->bucket,           .jitter_ms = 200,
                                                .error_percent = 10, .lost_reply_percent = 10,
                                                .late_percent = 10,  .late_ms = 3 * GROUP_GRACE_MS,
                                                .corrupt_percent = 5};
        g->members[i]->options.sync_flush = true;
        store_fixture_open(g->members[i]);
    }
    if (h.replica) store_tier_set_epoch(h.leader->store, ++h.epoch);
    for (int i = 0; i < 50; i++)
        take_step(&h);
    g->links[0] = g->links[1] = (struct fake_bucket_link){g->bucket};
    group_expect_no_leak(g, h.leader);
    if (h.replica) group_replicate(h.leader, h.replica);
    group_run(g, 10000);
    for (int m = 0; m < (h.replica ? 2 : 1); m++) {
        struct store_fixture *f = g->members[m];
        EXPECT(store_log_max(f->store) - store_log_min(f->store) <= f->options.log_file_bytes);
        for (int i = 0; i < TOPICS; i++)
            group_expect(f, topics[i], 0, h.ends[i], 1 + h.deletions[i]);
    }
    group_age(g, 100);
    EXPECT_EQ(store_tier_status(h.leader->store).segments, 0);
    group_free(g);
}

TEST(model, the_tier_loses_no_message_and_leaks_no_object_through_failovers)
{
    for (uint64_t i = 0; i < store_fixture_seeds(); i++) {
        uint64_t seed = store_fixture_first_seed() + i;
        print_message("SEED=%" PRIu64 "\n", seed);
        run_history(seed);
    }
}

TEST(tier_lineage, whichever_local_read_of_an_upload_fails_no_message_or_object_is_left_behind)
{
    bool has_failed = true;
    for (uint64_t nth = 1; has_failed; nth++) {
        struct tier_group *g = group_open(STORE_FAILOVER);
        struct store_fixture *f = g->members[0];
        group_send(f, "T", 5, 1);
        uint64_t reads = sim_fs_calls(f->disk, SIM_READ);
        sim_fs_fail(f->disk, SIM_READ, nth, false, ERR_IO);
        group_offload(g, f);
        has_failed = sim_fs_calls(f->disk, SIM_READ) - reads >= nth;
        sim_fs_heal(f->disk);
        group_expect(f, "T", 0, 5, 1);
        group_expect_no_leak(g, f);
        EXPECT(!store_tier_status(f->store).error);
        group_free(g);
    }
}
