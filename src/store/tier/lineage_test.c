#include "os/random.h"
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
    group_run(g, 20000);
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

static bool refuse_manifests(void *ctx, const struct object_call *call)
{
    (void)ctx;
    return call->method != OBJECT_PUT || !strstr(call->key, "/manifests/");
}

TEST(tier_lineage, a_deposed_writer_cannot_commit_under_a_number_that_was_swept)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *old = g->members[0], *next = g->members[1];
    int64_t log_min = store_log_min(old->store);
    g->links[0].admits = refuse_manifests;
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
    EXPECT(call->method == OBJECT_GET || strstr(call->key, "/tier/0000000000000001/"));
    return true;
}

TEST(tier_lineage, a_restored_copy_only_reads_its_source)
{
    struct tier_group *g = open_with_history(STORE_FAILOVER);
    struct store_fixture *copy = restore(g, 1, false);
    g->links[1].admits = expect_only_lineage_1;
    store_fixture_open(copy);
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
    store_fixture_close(f);
    consent_to_loss(f);
    store_fixture_open(f);
    group_offload(g, f);
    group_expect(f, "T", 50, 100, 1);
    group_free(g);
    fake_bucket_free(other);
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
