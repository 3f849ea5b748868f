#include "store/hold.h"
#include "store/tier/group_fixture.h"
#include "store/tier/manifest/objects.h"
#include "store/tier/repack.h"
#include "store/tier/upload.h"
#include "store/tier_inventory.h"

#include <stdio.h>

/* Topic T gets the offsets [0, 50), and ten hours later [50, 100). All are in the tier. */
static struct tier_group *open_with_history(void)
{
    struct tier_group *g = group_open(STORE_ALONE);
    for (int hours = 0; hours <= 10; hours += 10) {
        group_age(g, hours);
        group_send(g->members[0], "T", 50, 1);
        group_offload(g, g->members[0]);
    }
    return g;
}

static void finish(struct tier_group *g)
{
    group_expect_no_leak(g, g->members[0]);
    group_free(g);
}

TEST(tier_expiry, follows_the_time_that_the_topic_has_now)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    group_keep_hours(f, "T", 200);
    group_age(g, 100);
    group_expect(f, "T", 0, 100, 1);
    group_keep_hours(f, "T", 105);
    group_age(g, 0);
    group_expect(f, "T", 50, 100, 1);
    group_age(g, 10);
    group_expect(f, "T", 100, 100, 1);
    EXPECT_EQ(store_tier_status(f->store).segments, 0);
    finish(g);
}

static void expect_undo(struct retention_rule slip, bool restarts)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    group_keep_hours(f, "T", 200);
    group_send(f, "T", 5, 1); /* These are uploaded under the wrong rule. */
    group_age(g, 100);
    store_set_retention(f->store, SLICE("T"), slip);
    group_age(g, 0);
    if (restarts) {
        store_fixture_close(f);
        store_fixture_open(f);
        store_set_retention(f->store, SLICE("T"), slip);
    }
    group_offload(g, f);
    group_run(g, 2 * GROUP_GRACE_MS);
    EXPECT(store_fixture_min(f, "T", 0) >= 100);
    group_keep_hours(f, "T", 200);
    group_expect(f, "T", 0, 105, 1);
    group_expect_no_leak(g, f);
    group_expect(f, "T", 0, 105, 1);
    group_free(g);
}

TEST(tier_expiry, a_reduced_rule_can_be_taken_back)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        expect_undo(RETENTION_DEFAULT, restarts);
        expect_undo((struct retention_rule){GROUP_HOUR_MS}, restarts);
        expect_undo((struct retention_rule){200 * GROUP_HOUR_MS, 500}, restarts);
    }
}

TEST(tier_expiry, a_shorter_default_is_final_only_after_the_undo_time)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    struct clean_options slip = f->options.clean;
    slip.tier_reserved_ms = GROUP_HOUR_MS;
    for (int is_late = 0; is_late < 2; is_late++) {
        store_set_clean_rules(f->store, &slip);
        group_run(g, (is_late ? 4 : 2) * (int64_t)GROUP_GRACE_MS);
        group_expect(f, "T", 50, 100, 1);
        store_set_clean_rules(f->store, &f->options.clean);
        group_expect(f, "T", is_late ? 50 : 0, 100, 1);
    }
    finish(g);
}

TEST(tier_expiry, what_returns_from_the_local_log_outlives_its_file)
{
    for (int is_uploaded = 0; is_uploaded < 2; is_uploaded++) {
        struct tier_group *g = group_open(STORE_ALONE);
        struct store_fixture *f = g->members[0];
        struct clean_options by_day = f->options.clean;
        by_day.hours = 0;
        by_day.reserved_ms = GROUP_HOUR_MS;
        store_set_clean_rules(f->store, &by_day);
        group_send(f, "T", 50, 1);
        group_age(g, is_uploaded ? 2 : 0);
        group_keep_hours(f, "T", 1);
        group_age(g, 2);
        group_run(g, 4 * (int64_t)GROUP_GRACE_MS);
        group_expect(f, "T", 50, 50, 1);
        EXPECT_EQ(store_log_min(f->store), 0);
        EXPECT_EQ(store_upload_status(f->store).due_bytes, 0);
        group_keep_hours(f, "T", 200);
        store_set_clean_rules(f->store, &f->options.clean);
        group_offload(g, f);
        group_expect(f, "T", 0, 50, 1);
        finish(g);
    }
}

static void restart(struct store_fixture *f, int64_t hours)
{
    store_fixture_close(f);
    store_fixture_open(f);
    group_keep_hours(f, "T", hours);
}

static int64_t stored_from(struct store_fixture *f)
{
    return store_hidden_from(f->store, SLICE("T"), 0);
}

TEST(tier_expiry, frequent_restarts_delay_neither_expiry_nor_the_end_of_an_undo_time)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    for (int graces = 1; graces <= 4; graces++) {
        restart(f, 5);
        group_run(g, GROUP_GRACE_MS * 9 / 10);
        EXPECT_EQ(stored_from(f), graces < 4 ? 0 : 50);
    }
    store_fixture_close(f);
    group_age(g, 100);
    store_fixture_open(f);
    group_keep_hours(f, "T", 5);
    group_age(g, 0);
    EXPECT_EQ(store_tier_status(f->store).segments, 0);
    finish(g);
}

TEST(tier_expiry, the_undo_time_lasts_as_long_as_the_local_log_unless_space_is_wanted)
{
    for (int asks = 0; asks < 2; asks++) {
        struct tier_group *g = open_with_history();
        struct store_fixture *f = g->members[0];
        f->options.clean.reserved_ms = 48 * GROUP_HOUR_MS;
        restart(f, 1);
        group_age(g, 47);
        restart(f, 1);
        if (asks) store_clean_now(f->store);
        group_age(g, 0);
        group_expect(f, "T", 100, 100, 1);
        group_keep_hours(f, "T", 200);
        group_expect(f, "T", asks ? 100 : 0, 100, 1);
        group_free(g);
    }
}

TEST(tier_expiry, a_start_compares_its_rules_with_the_saved_ones)
{
    static const struct {
        const char *file;
        int64_t first;
    } cases[] = {
        {"0 3600000 0 0 *\nend\n", 50},
        {"0 259200000 0 0 *\nend\n", 0},
        {"0 3600000 0 0 *\n0 720000000 0 0 T\nend\n", 0},
        {"0 3600000 0 0 *\n", 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct tier_group *g = open_with_history();
        struct store_fixture *f = g->members[0];
        store_fixture_close(f);
        EXPECT_OK(fs_replace_file(sim_fs_disk(f->disk), "/store/tier-retention",
                                  slice_text(cases[i].file)));
        f->options.clean.tier_reserved_ms = GROUP_HOUR_MS;
        store_fixture_open(f);
        group_age(g, 0);
        EXPECT_EQ(stored_from(f), cases[i].first);
        group_free(g);
    }
}

TEST(tier_expiry, keeps_the_size_limit_and_then_asks_nothing)
{
    enum { LIMIT = 30000 };
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    store_set_retention(f->store, SLICE("T"), (struct retention_rule){-1, LIMIT});
    group_expect_no_leak(g, f);
    struct tier_size size = store_tier_topic_size(f->store, SLICE("T"));
    EXPECT(size.bytes >= LIMIT && size.bytes < LIMIT + f->options.log_file_bytes);
    struct fake_bucket_link before = g->links[0];
    group_run(g, 2 * GROUP_GRACE_MS);
    EXPECT_EQ(g->links[0].requests[OBJECT_GET], before.requests[OBJECT_GET]);
    EXPECT_EQ(g->links[0].requests[OBJECT_PUT], before.requests[OBJECT_PUT]);
    group_expect(f, "T", 100 - size.messages, 100, 1);
    group_free(g);
}

struct consumer {
    struct store *store;
    const char *topic;
    int64_t offset;
    bool holds;
};

static void report_offset(void *ctx)
{
    const struct consumer *c = ctx;
    struct in_flight popped = {SLICE("G"), slice_text(c->topic), 0, c->offset, c->offset + 1};
    if (c->holds)
        store_hold_in_flight(c->store, &popped);
    else
        store_keep_unconsumed(c->store, slice_text(c->topic), 0, c->offset);
}

TEST(tier_expiry, waits_for_consumers_and_holds)
{
    for (int holds = 0; holds < 2; holds++) {
        struct tier_group *g = open_with_history();
        struct store_fixture *f = g->members[0];
        struct consumer consumer = {f->store, "T", 55, holds};
        store_on_cleaning(f->store, report_offset, &consumer);
        store_set_retention(f->store, SLICE("T"), (struct retention_rule){-1, 0, !holds});
        group_age(g, 0);
        group_age(g, 100);
        group_expect(f, "T", 50, 100, 1);
        consumer.offset = 100;
        group_age(g, 0);
        group_expect(f, "T", 100, 100, 1);
        finish(g);
    }
}

TEST(tier_expiry, leaves_a_small_topic_only_its_own_bytes)
{
    struct tier_group *g = group_open(STORE_ALONE);
    struct store_fixture *f = g->members[0];
    for (int i = 0; i < 10; i++) {
        group_send(f, "Small", 1, 1);
        group_offload(g, f);
    }
    int64_t all_bytes = fake_bucket_bytes(g->bucket, "");
    group_keep_hours(f, "Small", 1000); /* Too late for objects of its own. */
    group_age(g, 100);
    group_expect_no_leak(g, f);
    EXPECT(fake_bucket_bytes(g->bucket, "") < all_bytes / 7);
    group_expect(f, "Small", 0, 10, 1);
    group_age(g, 1000);
    EXPECT_EQ(store_tier_status(f->store).segments, 0);
    finish(g);
}

/* Repacks the manifest's first segment in place, and returns its new number of parts. */
static int64_t repack_first(struct tier_group *g, struct manifest *m, struct part_limits limits)
{
    struct repack r;
    struct buf bytes = BUF_EMPTY;
    struct segment_id id = m->segments->id;
    id.unique++;
    repack_init(&r, m, m->segments, limits);
    for (size_t i = 0; i < m->topic_count; i++)
        r.rules[i].keeps_records = true;
    while (r.stage != REPACK_IS_DONE) {
        char key[OBJECT_KEY_BYTES];
        tier_key_of_object("c/b/", r.stage == REPACK_READS ? &m->segments->id : &id, r.object, key);
        if (r.stage == REPACK_WRITES) {
            EXPECT_OK(repack_write(&r, NULL, key, &bytes));
            fake_bucket_put(g->bucket, key, buf_slice(&bytes));
            continue;
        }
        buf_clear(&bytes);
        buf_put_slice(&bytes, buf_slice(fake_bucket_find(g->bucket, key)));
        EXPECT_OK(tier_unseal(NULL, key, &bytes));
        EXPECT_OK(repack_read(&r, &bytes));
    }
    *m->segments = r.result;
    m->segments->id = id;
    repack_done(&r);
    buf_done(&bytes);
    return m->segments->index_objects;
}

TEST(tier_expiry, repacks_in_parts_when_memory_is_short)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    struct tier_walk walk;
    struct manifest *m;
    EXPECT_OK(group_walk(g, group_position(f), &walk));
    store_fixture_close(f);
    EXPECT_OK(manifest_decode(buf_slice(&walk.manifest), &m));
    EXPECT_EQ(repack_first(g, m, (struct part_limits){0, 3000, 2000}), 5);
    EXPECT_EQ(repack_first(g, m, (struct part_limits){0, 2000, 1000}), 10);
    buf_clear(&walk.manifest);
    EXPECT_OK(manifest_encode(m, &walk.manifest));
    EXPECT_OK(
        store_tier_restore(sim_fs_disk(f->disk), "/store", buf_slice(&walk.manifest), 7, true));
    store_fixture_open(f);
    group_expect(f, "T", 0, 100, 1);
    manifest_unref(&m);
    buf_done(&walk.manifest);
    finish(g);
}

static void send_light(struct store_fixture *f, const char *parent, const char *body)
{
    struct appended at;
    struct message m = store_fixture_message(parent, 0, body);
    m.properties = SLICE("INNER_MULTI_DISPATCH\x01%LMQ%a\x02");
    EXPECT_OK(store_fixture_try(f, &m, &at));
    fake_tasks_settle(&f->tasks);
}

TEST(tier_expiry, lets_a_light_queue_follow_its_records_unless_it_is_held)
{
    struct tier_group *g = group_open(STORE_ALONE);
    struct store_fixture *f = g->members[0];
    struct consumer consumer = {f->store, "%LMQ%a", 1, true};
    group_keep_hours(f, "Parent", 200);
    send_light(f, "Parent", "0 ");
    group_offload(g, f);
    send_light(f, "Parent", "1 ");
    group_offload(g, f);
    store_on_cleaning(f->store, report_offset, &consumer);
    for (int first = 0; first < 2; first++) {
        group_age(g, 150);
        group_expect_no_leak(g, f);
        group_expect(f, "%LMQ%a", first, 2, 0);
    }
    consumer.offset = 2;
    group_age(g, 0);
    EXPECT_EQ(store_tier_status(f->store).segments, 0);
    finish(g);
}

TEST(tier_expiry, keeps_what_was_sent_straight_to_a_light_queue_for_the_usual_time)
{
    struct tier_group *g = group_open(STORE_ALONE);
    struct store_fixture *f = g->members[0];
    group_keep_hours(f, "Filler", 1);
    group_send(f, "%LMQ%a", 50, 1);
    group_offload(g, f);
    group_age(g, 50);
    group_expect(f, "%LMQ%a", 0, 50, 1);
    group_age(g, 50);
    EXPECT_EQ(store_tier_status(f->store).segments, 0);
    finish(g);
}

TEST(tier_expiry, a_rewrite_keeps_light_queues_and_separates_topics_by_their_retention)
{
    struct tier_group *g = group_open(STORE_ALONE);
    struct store_fixture *f = g->members[0];
    send_light(f, "Parent", "0 ");
    group_send(f, "Long", 1, 1);
    send_light(f, "Parent", "1 ");
    group_offload(g, f);
    group_keep_hours(f, "Parent", 200);
    group_keep_hours(f, "Long", 5000);
    group_age(g, 100);
    group_run(g, 2 * (int64_t)GROUP_GRACE_MS);
    EXPECT(tier_segment_at(f->store, 0)->stored_bytes < f->options.log_file_bytes / 4);
    EXPECT_EQ(tier_segment_at(f->store, 0)->data_objects, 2);
    group_expect(f, "%LMQ%a", 0, 2, 0);
    group_expect(f, "Parent", 0, 2, 0);
    group_expect(f, "Long", 0, 1, 1);
    group_free(g);
}

TEST(tier_expiry, names_a_corrupt_table_and_goes_on)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    struct tier_walk walk;
    const char *key = group_key(g, "/queues", 0);
    fake_bucket_find(g->bucket, key)->p[100] ^= 1;
    err_t e = group_walk(g, group_position(f), &walk);
    EXPECT(e && strstr(err_text(e), key));
    EXPECT_ERR(e, ERR_CORRUPT);
    buf_done(&walk.manifest);
    store_fixture_listen(f);
    group_age(g, 65);
    store_fixture_expect_said(f, "tier.object_unreadable key=\"%s\"", key);
    group_expect(f, "T", 50, 100, 1);
    finish(g);
}

TEST(tier_deletion, a_topic_that_is_created_again_inherits_nothing_while_the_bucket_is_down)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    g->links[0].is_down = true;
    store_delete_topic(f->store, SLICE("T"));
    store_fixture_kill(f); /* No worker has saved the deletion. */
    store_fixture_open(f);
    group_expect(f, "T", 0, 0, 2);
    group_send(f, "T", 30, 2);
    group_expect(f, "T", 0, 30, 2);
    g->links[0].is_down = false;
    group_offload(g, f);
    store_fixture_cut_power(f);
    store_fixture_open(f);
    group_expect(f, "T", 0, 30, 2);
    EXPECT_EQ(store_tier_topic_size(f->store, SLICE("T")).messages, 30);
    finish(g);
}

TEST(tier_sweep, deletes_after_the_grace_time_and_spares_other_files)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    char other[OBJECT_KEY_BYTES];
    snprintf(other, sizeof other, "%s.saved", group_key(g, "/queues", 0));
    fake_bucket_put(g->bucket, other, SLICE("x"));
    struct tier_position before = group_position(f);
    struct tier_walk walk;
    store_delete_topic(f->store, SLICE("T"));
    store_delete_topic(f->store, SLICE("Filler"));
    group_run(g, GROUP_GRACE_MS);
    EXPECT_OK(group_walk(g, before, &walk));
    group_run(g, 2 * GROUP_GRACE_MS);
    EXPECT(fake_bucket_find(g->bucket, other));
    EXPECT(!group_key(g, "/segments/", 1));
    buf_done(&walk.manifest);
    group_free(g);
}

TEST(tier_sweep, keeps_all_that_the_pinned_manifest_needs)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    struct tier_position pinned = group_position(f);
    struct tier_walk walk;
    store_tier_pin(f->store, pinned);
    store_delete_topic(f->store, SLICE("T"));
    group_run(g, 5 * GROUP_GRACE_MS);
    EXPECT_OK(group_walk(g, pinned, &walk));
    buf_done(&walk.manifest);
    store_tier_pin(f->store, group_position(f));
    finish(g);
}

TEST(tier_sweep, deletes_nothing_with_a_key_file_until_the_backup_has_pinned)
{
    struct tier_group *g = group_new(1, STORE_ALONE);
    struct store_fixture *f = g->members[0];
    struct slice key = SLICE("000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f");
    f->options.tier.key_file = "/keys/backup";
    EXPECT_OK(fs_put_file(sim_fs_disk(f->disk), f->options.tier.key_file, key));
    store_fixture_open(f);
    group_offload(g, f);
    EXPECT(
        seal_is_encrypted(buf_slice(fake_bucket_find(g->bucket, group_key(g, "/manifests/", 1)))));
    group_age(g, 100);
    group_run(g, 3 * GROUP_GRACE_MS);
    EXPECT_EQ(g->links[0].requests[OBJECT_DELETE], 0);
    store_tier_pin(f->store, group_position(f));
    group_run(g, 2 * GROUP_GRACE_MS);
    EXPECT(!group_key(g, "/segments/", 0));
    group_free(g);
}

TEST(tier_sweep, spares_an_open_upload_and_deletes_an_abandoned_one)
{
    struct tier_group *g = open_with_history();
    struct store *s = g->members[0]->store;
    struct segment_id id;
    char key[OBJECT_KEY_BYTES];
    EXPECT(tier_begin(s, tier_log_end(s), &id));
    tier_object_key(s, &id, 0, key);
    fake_bucket_put(g->bucket, key, SLICE("x"));
    group_age(g, 65);
    group_age(g, 65);
    group_run(g, 5 * GROUP_GRACE_MS);
    EXPECT(fake_bucket_find(g->bucket, key));
    tier_abandon(s);
    finish(g);
}

struct counting_search {
    struct tier_search search;
    struct tier_group *group;
    int reads;
};

static bool read_table(struct tier_search *search, const struct tier_segment *segment,
                       int64_t position, size_t size, uint8_t *out)
{
    struct counting_search *c = LIST_OWNER(search, struct counting_search, search);
    char key[OBJECT_KEY_BYTES];
    tier_key_of_object("c/b/", &segment->id, TIER_TABLE_OBJECT, key);
    memcpy(out, fake_bucket_find(c->group->bucket, key)->p + SEAL_HEAD_BYTES + position, size);
    c->reads++;
    return true;
}

static int count_reads(struct tier_group *g, const char *topic, int64_t offset, int64_t file)
{
    struct counting_search c = {{slice_text(topic), 0, offset, 0, read_table}, g};
    const struct tier_segment *segment;
    int64_t end;
    EXPECT_EQ(tier_search(g->members[0]->store, &c.search, &segment, &end), SEGMENT_FOUND);
    EXPECT_EQ(segment->id.log_start, file * g->members[0]->options.log_file_bytes);
    EXPECT_EQ(end, offset + 1);
    return c.reads;
}

TEST(tier_search, a_reader_that_goes_on_reads_one_row_for_each_segment_and_none_to_repeat)
{
    enum { FILES = 16 };
    struct tier_group *g = group_open(STORE_ALONE);
    for (int i = 0; i < FILES; i++) {
        group_send(g->members[0], "T", 1, 1);
        group_offload(g, g->members[0]);
    }
    for (int i = 0; i < FILES; i++) {
        EXPECT(count_reads(g, "T", i, i) <= 1);
        if (i == FILES / 2) group_offload(g, g->members[0]); /* A new manifest costs nothing. */
        EXPECT_EQ(count_reads(g, "T", i, i), 0);
    }
    group_free(g);
}

TEST(tier_search, finds_sparse_and_dense_queues_in_few_reads)
{
    enum { FILES = 256, GAP = 51 };
    struct tier_group *g = group_open(STORE_ALONE);
    for (int i = 0; i < FILES; i++) {
        group_send(g->members[0], "Sparse", i % GAP == 0, 1);
        group_send(g->members[0], "Dense", 1, 1);
        group_offload(g, g->members[0]);
    }
    for (int i = 0; i * GAP < FILES; i++)
        EXPECT(count_reads(g, "Sparse", i, i * GAP) <= 4);
    for (int i = 0; i < FILES; i++)
        EXPECT(count_reads(g, "Dense", i, i) <= 1);
    for (int i = FILES - 1; i >= 0; i--) {
        EXPECT(count_reads(g, "Dense", i, i) <= 9);
        EXPECT_EQ(count_reads(g, "Dense", i, i), 0);
    }
    group_free(g);
}

struct quota {
    const struct fake_bucket *bucket;
    int64_t bytes;
};

static bool has_room(void *ctx, const struct object_call *call)
{
    const struct quota *quota = ctx;
    return call->method != OBJECT_PUT || fake_bucket_bytes(quota->bucket, "") < quota->bytes;
}

TEST(tier_expiry, frees_a_bucket_that_is_over_its_quota)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct tier_group *g = open_with_history();
        struct store_fixture *f = g->members[0];
        group_expect_no_leak(g, f);
        struct quota quota = {g->bucket, fake_bucket_bytes(g->bucket, "") - 1000};
        g->links[0].admits = has_room;
        g->links[0].ctx = &quota;
        if (restarts) {
            store_fixture_close(f);
            store_fixture_open(f);
        }
        group_run(g, 2 * GROUP_GRACE_MS);
        group_expect(f, "T", 0, 100, 1);
        group_age(g, 65);
        group_run(g, 3 * GROUP_GRACE_MS);
        group_expect(f, "T", 50, 100, 1);
        finish(g);
    }
}

TEST(tier_expiry, a_longer_rule_does_not_bring_back_what_a_full_bucket_has_lost)
{
    for (int variant = 0; variant < 4; variant++) {
        bool restarts = variant & 1, stays_full = variant & 2;
        struct tier_group *g = open_with_history();
        struct store_fixture *f = g->members[0];
        group_expect_no_leak(g, f);
        int64_t bytes = fake_bucket_bytes(g->bucket, "");
        struct quota quota = {g->bucket, 0};
        g->links[0].admits = has_room;
        g->links[0].ctx = &quota;
        store_fixture_close(f);
        store_fixture_open(f); /* The PUT that waits is its claim, which drops nothing. */
        group_run(g, GROUP_GRACE_MS);
        group_age(g, 65);
        group_run(g, 3 * GROUP_GRACE_MS);
        EXPECT(fake_bucket_bytes(g->bucket, "") < bytes);
        group_expect(f, "T", 50, 100, 1);
        if (restarts) {
            store_fixture_close(f);
            store_fixture_open(f);
        }
        group_keep_hours(f, "T", 200);
        if (!stays_full) quota.bytes = INT64_MAX;
        group_run(g, GROUP_GRACE_MS);
        group_expect(f, "T", 50, 100, 1);
        quota.bytes = INT64_MAX;
        finish(g);
    }
}

TEST(tier_expiry, a_bucket_that_refuses_a_manifest_for_a_short_time_is_not_taken_for_full)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    group_refuse(g, 0, OBJECT_PUT, "/manifests/");
    group_age(g, 65);
    EXPECT(!sim_fs_peek(f->disk, "/store/tier-freed").p);
    group_run(g, GROUP_GRACE_MS / 2);
    EXPECT(sim_fs_peek(f->disk, "/store/tier-freed").p);
    group_free(g);
}

TEST(tier_expiry, hidden_messages_leave_the_size_and_are_hidden_only_once)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    struct tier_size all = store_tier_topic_size(f->store, SLICE("T"));
    group_keep_hours(f, "T", 5);
    group_age(g, 0);
    EXPECT_EQ(stored_from(f), 0);
    struct tier_size shown = store_tier_topic_size(f->store, SLICE("T"));
    EXPECT_EQ(shown.messages, 50);
    EXPECT(shown.bytes >= all.bytes / 2 && shown.bytes < all.bytes * 51 / 100);
    uint64_t expiries = store_expiry_count(f->store);
    group_age(g, 0);
    EXPECT_EQ(store_expiry_count(f->store), expiries);
    group_free(g);
}

TEST(tier_expiry, hiding_more_reads_no_table_of_what_is_hidden_already)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    f->options.clean.reserved_ms = 48 * GROUP_HOUR_MS; /* The undo time. */
    restart(f, 5);
    group_age(g, 0);
    EXPECT_EQ(store_fixture_min(f, "T", 0), 50);
    group_refuse(g, 0, OBJECT_GET, "/segments/00000000000000000000-");
    group_age(g, 10);
    EXPECT_EQ(store_fixture_min(f, "T", 0), 100);
    group_free(g);
}

static void hold_backlog(void *store)
{
    store_hold_tiered_backlog(store, "a backlog", 0);
}

static bool has_first_record(struct store_fixture *f)
{
    struct pinned record = {.release = NULL};
    bool is_found;
    do {
        err_t e = store_record_at(f->store, 0, &record);
        is_found = !e;
        err_free(e);
    } while (tier_fixture_retry(f));
    pin_release(&record);
    return is_found;
}

TEST(tier_expiry, a_hidden_record_is_found_by_its_log_offset_only_under_a_backlog_hold)
{
    for (int holds = 0; holds < 2; holds++) {
        struct tier_group *g = open_with_history();
        struct store_fixture *f = g->members[0];
        if (holds) store_on_cleaning(f->store, hold_backlog, f->store);
        group_keep_hours(f, "T", 5);
        group_age(g, 0);
        EXPECT_EQ(has_first_record(f), holds);
        group_run(g, 4 * (int64_t)GROUP_GRACE_MS); /* The undo time ends. */
        EXPECT_EQ(store_fixture_min(f, "T", 0), 50);
        EXPECT_EQ(has_first_record(f), holds);
        group_free(g);
    }
}

TEST(tier_sweep, a_backup_that_needs_only_the_newest_manifest_does_not_shorten_the_grace_time)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    struct tier_position before = group_position(f);
    struct tier_walk walk;
    store_tier_pin(f->store, before);
    group_run(g, GROUP_GRACE_MS);
    store_delete_topic(f->store, SLICE("T"));
    group_run(g, 2000);
    store_tier_pin(f->store, group_position(f));
    group_run(g, GROUP_GRACE_MS - 4000);
    EXPECT_OK(group_walk(g, before, &walk));
    buf_done(&walk.manifest);
    group_free(g);
}

TEST(tier_sweep, goes_on_after_a_full_listing_and_reports_a_refused_deletion)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    char key[OBJECT_KEY_BYTES];
    tier_key_in_lineage("c/b/", group_position(f).lineage, "notes-", key);
    for (size_t i = 0, end = strlen(key); i < OBJECT_LIST_MAX; i++) {
        snprintf(key + end, sizeof key - end, "%zu", i);
        fake_bucket_put(g->bucket, key, SLICE("x"));
    }
    group_refuse(g, 0, OBJECT_DELETE, "/segments/");
    group_age(g, 100);
    group_run(g, 3 * (int64_t)GROUP_GRACE_MS);
    const char *error = store_tier_status(f->store).error;
    EXPECT(error && strstr(error, "DELETE"));
    group_refuse(g, 0, OBJECT_DELETE, NULL);
    group_age(g, 0);
    EXPECT(!group_key(g, "/segments/", 0) && !store_tier_status(f->store).error);
    group_free(g);
}

TEST(tier_sweep, spares_the_objects_of_a_slow_rewrite_which_a_backup_knows_as_pending)
{
    struct tier_group *g = group_open(STORE_ALONE);
    struct store_fixture *f = g->members[0];
    group_send(f, "Small", 1, 1);
    group_offload(g, f);
    store_delete_topic(f->store, SLICE("Filler"));
    group_refuse(g, 0, OBJECT_PUT, "/index-");
    group_run(g, 2 * (int64_t)GROUP_GRACE_MS);
    int64_t pending_ms = store_tier_committed_ms(f->store);
    EXPECT(pending_ms < f->tasks.wall_ms - GROUP_GRACE_MS / 2);
    group_refuse(g, 0, OBJECT_PUT, "/segments/00000000000000000000-");
    for (int i = 0; i < 2; i++)
        group_offload(g, f);
    group_run(g, 3 * (int64_t)GROUP_GRACE_MS);
    EXPECT_EQ(store_tier_committed_ms(f->store), pending_ms);
    group_refuse(g, 0, OBJECT_PUT, NULL);
    group_expect_no_leak(g, f);
    EXPECT_EQ(store_tier_committed_ms(f->store), f->tasks.wall_ms);
    group_expect(f, "Small", 0, 1, 1);
    group_free(g);
}

TEST(tier_expiry, a_manifest_that_is_not_stored_yet_counts_as_pending)
{
    struct tier_group *g = open_with_history();
    struct store_fixture *f = g->members[0];
    int64_t deleted_ms = f->tasks.wall_ms;
    group_refuse(g, 0, OBJECT_PUT, "/manifests/");
    store_delete_topic(f->store, SLICE("T"));
    group_run(g, 5000);
    int64_t pending_ms = store_tier_committed_ms(f->store);
    EXPECT(pending_ms >= deleted_ms && pending_ms <= deleted_ms + 2000);
    group_free(g);
}
