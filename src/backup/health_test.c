#include "backup/backup_fixture.h"

#include <stdlib.h>

enum { AUDIT_MS = BACKUP_AUDIT_MIN_MS + 2 * BACKUP_CHECK_MS, REPAIR_MS = 3 * POINT_MS };

#define OLD_KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n"
#define NEW_KEY "ff0102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n"

static struct backup_status status_of(const struct machine *m)
{
    return backup_writer_status(m->writer);
}

static struct machine *begin_with(int messages, bool has_tier)
{
    struct machine *m = world_begin(1);
    m->reserved_ms = INT32_MAX;
    if (has_tier) machine_clean_eagerly(m, true);
    machine_start(m);
    for (int i = 0; i < 2; i++) {
        machine_send(m, "T", messages / 2);
        world_run(REPAIR_MS);
    }
    EXPECT(status_of(m).restorable_ms && !status_of(m).damage);
    return m;
}

static struct backup_status audit(struct machine *m)
{
    backup_writer_audit_soon(m->writer);
    world_run(REPAIR_MS);
    return status_of(m);
}

static void start_with(struct machine *m, const char *keys)
{
    EXPECT_OK(fs_put_file(sim_fs_disk(m->f->disk), "/etc/key", slice_text(keys)));
    EXPECT_OK(seal_keys_parse(slice_text(keys), &m->keys));
    machine_start(m);
    world_run(REPAIR_MS);
}

static void restart_with(struct machine *m, const char *keys)
{
    machine_stop_writer(m);
    store_fixture_close(m->f);
    start_with(m, keys);
}

static void expect_true_range(const struct machine *m)
{
    struct machine *target = machine_new();
    struct restore_options oldest = {.lineage = m->identity.lineage, status_of(m).oldest_ms};
    target->keys = m->keys;
    EXPECT(status_of(m).restorable_ms && oldest.time_ms);
    EXPECT_OK(machine_restore(target, oldest));
}

TEST(health, finds_and_repairs_a_missing_object_by_itself)
{
    static const enum backup_stream streams[] = {BACKUP_LOG, BACKUP_STATE, BACKUP_POINTS};
    for (size_t i = 0; i < sizeof streams / sizeof *streams; i++) {
        struct machine *m = begin_with(200, false);
        int64_t lineage = m->identity.lineage, bytes = m->link.bytes_put;
        fake_bucket_delete(test_bucket, machine_key(m, streams[i], 0));
        world_run(AUDIT_MS);
        EXPECT_EQ(status_of(m).repairs, 1);
        EXPECT_EQ(status_of(m).damaged_objects, streams[i] != BACKUP_POINTS);
        EXPECT_EQ(m->link.bytes_put - bytes > 200000, streams[i] == BACKUP_LOG);
        EXPECT_EQ(m->identity.lineage, lineage);
        expect_true_range(m);
        machine_expect(restored((struct restore_options){0}), "T", 0, 200);
        world_end();
    }
}

/* Changes an object's size to so many halves of it. */
static void resize(const char *key, size_t halves)
{
    struct buf *bytes = fake_bucket_find(test_bucket, key);
    size_t size = bytes->n * halves / 2;
    while (bytes->n < size)
        buf_put_u8(bytes, 0);
    bytes->n = size;
}

TEST(health, finds_and_repairs_an_object_of_a_wrong_size)
{
    static const enum backup_stream streams[] = {BACKUP_LOG, BACKUP_STATE};
    static const size_t halves[] = {0, 1, 3};
    for (size_t i = 0; i < 6; i++) {
        struct machine *m = begin_with(200, false);
        int64_t oldest_ms = status_of(m).oldest_ms;
        resize(machine_key(m, streams[i % 2], 0), halves[i / 2]);
        world_run(AUDIT_MS);
        EXPECT_EQ(status_of(m).repairs, 1);
        EXPECT_EQ(audit(m).damaged_objects, 1);
        EXPECT(status_of(m).oldest_ms > oldest_ms);
        expect_true_range(m);
        machine_expect(restored((struct restore_options){0}), "T", 0, 200);
        world_end();
    }
}

TEST(health, a_truncated_newest_point_gets_a_successor_in_its_lineage)
{
    struct machine *m = begin_with(200, false);
    int64_t lineage = m->identity.lineage, point = status_of(m).point;
    resize(machine_key(m, BACKUP_POINTS, 0), 0);
    world_run(AUDIT_MS + REPAIR_MS);
    EXPECT_EQ(m->identity.lineage, lineage);
    EXPECT_EQ(status_of(m).point, point + 1);
    EXPECT_EQ(status_of(m).repairs, 1);
    expect_true_range(m);
    machine_expect(restored((struct restore_options){0}), "T", 0, 200);
    world_end();
}

TEST(health, finds_an_object_of_the_log_that_was_truncated_while_the_writer_was_stopped)
{
    for (size_t halves = 0; halves < 2; halves++) {
        struct machine *m = begin_with(200, false);
        machine_stop_writer(m);
        resize(machine_key(m, BACKUP_LOG, 2), halves);
        machine_start(m);
        world_run(AUDIT_MS);
        EXPECT_EQ(status_of(m).repairs, 1);
        expect_true_range(m);
        machine_expect(restored((struct restore_options){0}), "T", 0, 200);
        world_end();
    }
}

TEST(health, promises_nothing_between_a_start_and_the_repair)
{
    struct machine *m = begin_with(10, false);
    machine_stop_writer(m);
    fake_bucket_delete(test_bucket, machine_key(m, BACKUP_LOG, 0));
    m->link.delay_ms = 200;
    machine_start(m);
    for (int ms = 0; ms < AUDIT_MS && !status_of(m).restorable_ms; ms += 20)
        world_run(20);
    EXPECT_EQ(status_of(m).repairs, 1);
    world_end();
}

TEST(health, names_each_missing_object_of_the_tier_until_it_is_back)
{
    struct machine *m = begin_with(200, true);
    int tried = 0;
    for (size_t i = 0; i < fake_bucket_count(test_bucket, "c/b/tier/"); i++) {
        if (!strstr(fake_bucket_key(test_bucket, "c/b/tier/", i), "/segments/")) continue;
        char *key = must_strdup(fake_bucket_key(test_bucket, "c/b/tier/", i));
        struct buf bytes = BUF_EMPTY;
        buf_put_slice(&bytes, buf_slice(fake_bucket_find(test_bucket, key)));
        fake_bucket_delete(test_bucket, key);
        struct backup_status status = audit(m);
        EXPECT(!status.restorable_ms && strstr(status.problem, key) && !status.repairs);
        fake_bucket_put(test_bucket, key, buf_slice(&bytes));
        EXPECT(audit(m).restorable_ms);
        buf_done(&bytes);
        free(key);
        tried++;
    }
    EXPECT(tried > 3);
    world_end();
}

TEST(health, a_truncated_object_of_the_tier_is_damage)
{
    struct machine *m = begin_with(200, true);
    struct buf *bytes = fake_bucket_find(test_bucket, find_key("/data-0"));
    size_t size = bytes->n;
    bytes->n = size / 2;
    struct backup_status status = audit(m);
    EXPECT(!status.restorable_ms && strstr(status.problem, "is truncated"));
    bytes->n = size;
    EXPECT(audit(m).restorable_ms && !status_of(m).damage);
    world_end();
}

static void await_key(const char *part)
{
    for (int ms = 0; ms < AUDIT_MS && !find_key(part); ms += 20)
        world_run(20);
    EXPECT(find_key(part));
}

TEST(health, a_requested_audit_finds_a_lost_upload_that_no_point_named_yet)
{
    for (int has_tier = 0; has_tier < 2; has_tier++) {
        const char *part = has_tier ? "/data-0" : "/log/0000000000000002-";
        struct machine *m = begin_with(2, has_tier);
        machine_refuse(m, OBJECT_PUT, "/queues");
        machine_send(m, "T", 100);
        await_key(part);
        fake_bucket_delete(test_bucket, find_key(part));
        int64_t lost_ms = m->f->tasks.wall_ms;
        world_run(20);
        audit(m);
        EXPECT(!has_tier || status_of(m).checked_ms <= lost_ms);
        m->link.admits = NULL;
        world_run(REPAIR_MS);
        EXPECT(status_of(m).checked_ms > lost_ms);
        EXPECT_EQ(status_of(m).damaged_objects, 1);
        world_end();
    }
}

/* The bucket has a manifest that the store has not seen committed, so its next run adopts it. */
static struct machine *begin_with_unconfirmed_manifest(void)
{
    struct machine *m = begin_with(2, true);
    machine_refuse(m, OBJECT_LIST, "/manifests/");
    machine_send(m, "T", 100);
    await_key("/queues");
    world_run(POINT_MS);
    return m;
}

static bool admit_no_tier_listing(void *ctx, const struct object_call *call)
{
    (void)ctx;
    return !call->lists_sizes || !strstr(call->key, "/tier/");
}

TEST(health, reports_the_last_point_before_an_adopted_manifest_until_its_audit_ends)
{
    struct machine *m = begin_with_unconfirmed_manifest();
    restart_with(m, OLD_KEY);
    struct backup_status before = status_of(m);
    m->link.admits = admit_no_tier_listing;
    world_run(2 * (int64_t)REPAIR_MS);
    struct backup_status held = status_of(m);
    EXPECT_EQ(held.point, before.point);
    EXPECT(held.restorable_ms >= before.restorable_ms);
    world_run(REPAIR_MS);
    EXPECT_EQ(status_of(m).restorable_ms, held.restorable_ms);
    m->link.admits = NULL;
    world_run(REPAIR_MS);
    EXPECT(status_of(m).point > held.point && status_of(m).restorable_ms > held.restorable_ms);
    world_end();
}

TEST(health, reports_no_adopted_manifest_before_its_audit)
{
    struct machine *m = begin_with_unconfirmed_manifest();
    fake_bucket_delete(test_bucket, find_key("/data-0"));
    restart_with(m, OLD_KEY);
    struct backup_status before = status_of(m);
    EXPECT(before.restorable_ms);
    m->link.admits = NULL;
    for (int ms = 0; ms < REPAIR_MS; ms += 20) {
        world_run(20);
        EXPECT(status_of(m).point == before.point || !status_of(m).restorable_ms);
    }
    EXPECT_EQ(status_of(m).damaged_objects, 1);
    world_end();
}

TEST(health, notices_a_key_that_was_removed_too_early)
{
    for (int has_tier = 0; has_tier < 2; has_tier++) {
        struct machine *m = begin_with(200, has_tier);
        int64_t oldest_ms = status_of(m).oldest_ms;
        restart_with(m, NEW_KEY OLD_KEY);
        EXPECT_EQ(status_of(m).keys, 3);
        restart_with(m, NEW_KEY);
        EXPECT(strstr(status_of(m).damage, "not in backupKeyFile"));
        EXPECT_EQ(!status_of(m).restorable_ms, has_tier);
        if (!has_tier) expect_true_range(m);
        restart_with(m, NEW_KEY OLD_KEY);
        EXPECT_EQ(status_of(m).oldest_ms, oldest_ms);
        m->reserved_ms = 0;
        world_run(EXPIRY_MS);
        EXPECT_EQ(audit(m).keys, has_tier ? 3 : 1);
        world_end();
    }
}

TEST(health, a_lost_key_begins_a_new_lineage_and_spares_the_old_one)
{
    for (int is_tiered = 0; is_tiered < 2; is_tiered++) {
        int count = is_tiered ? 200 : 10;
        struct machine *m = begin_with(count, true);
        struct restore_options old = {.lineage = m->identity.lineage, status_of(m).oldest_ms};
        restart_with(m, NEW_KEY);
        EXPECT(m->identity.lineage == old.lineage && status_of(m).problem);
        world_run(AUDIT_MS);
        EXPECT(m->identity.lineage != old.lineage);
        EXPECT_EQ(!status_of(m).restorable_ms, is_tiered);
        if (is_tiered) restart_with(m, NEW_KEY OLD_KEY);
        int64_t log_end = store_log_max(m->f->store);
        machine_send(m, "T", 200);
        world_run(EXPIRY_MS);
        EXPECT(store_log_min(m->f->store) > log_end);
        expect_true_range(m);
        EXPECT_OK(machine_restore(machine_new(), old));
        old.time_ms = 0;
        machine_expect(restored(old), "T", 0, count);
        world_end();
    }
}

static err_t restore_with(const char *keys, int64_t expected_lineage)
{
    struct machine *target = machine_new();
    EXPECT_OK(seal_keys_parse(slice_text(keys), &target->keys));
    err_t e = machine_restore(target, (struct restore_options){0});
    if (!e) EXPECT_EQ(target->identity.source, expected_lineage);
    return e;
}

TEST(health, a_probe_fails_only_without_the_key_of_the_backup)
{
    begin_with(10, false);
    struct machine *other = machine_new();
    EXPECT_OK(machine_probe_keys(other));
    EXPECT_OK(seal_keys_parse(SLICE(NEW_KEY), &other->keys));
    EXPECT_ERR(machine_probe_keys(other), ERR_CONFIG);
    world_end();
}

TEST(health, a_restore_takes_the_successor_until_the_old_lineage_continues)
{
    struct machine *m = begin_with(10, true);
    struct machine *rival = restored((struct restore_options){.takes_over = true});
    restart_with(m, NEW_KEY);
    world_run(AUDIT_MS);
    EXPECT_OK(restore_with(NEW_KEY, m->identity.lineage));
    EXPECT_OK(restore_with(NEW_KEY OLD_KEY, m->identity.lineage));
    EXPECT_ERR(restore_with(OLD_KEY, 0), ERR_USAGE);
    machine_start(rival);
    world_run(REPAIR_MS);
    EXPECT_ERR(restore_with(NEW_KEY, 0), ERR_USAGE);
    world_end();
}

TEST(health, a_replaced_store_with_a_stale_or_wrong_key_is_no_successor)
{
    static const char *const keys[] = {
        OLD_KEY, "ee0102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n"};
    for (size_t i = 0; i < 2; i++) {
        struct machine *old = begin_with(10, true);
        machine_stop_writer(old);
        store_fixture_close(old->f);
        struct machine *site = restored((struct restore_options){.takes_over = true});
        machine_clean_eagerly(site, true);
        restart_with(site, NEW_KEY OLD_KEY);
        machine_stop_writer(site);
        start_with(old, keys[i]);
        world_run(AUDIT_MS);
        EXPECT(old->identity.lineage != site->identity.lineage);
        EXPECT_ERR(restore_with(keys[i], 0), ERR_USAGE);
        world_end();
    }
}

TEST(health, recovers_from_a_lost_key_once_the_tier_is_given_up)
{
    struct machine *m = begin_with(200, true);
    EXPECT_OK(fs_put_file(sim_fs_disk(m->f->disk), "/store/" TIER_ABANDON_FILE, SLICE("")));
    restart_with(m, NEW_KEY);
    world_run(AUDIT_MS);
    int64_t log_end = store_log_max(m->f->store);
    machine_send(m, "U", 200);
    world_run(AUDIT_MS);
    EXPECT(store_log_min(m->f->store) > log_end && !status_of(m).restorable_ms);
    store_delete_topic(m->f->store, SLICE("T"));
    world_run(EXPIRY_MS);
    EXPECT_TEXT(slice_text(status_of(m).problem), "");
    expect_true_range(m);
    world_end();
}

/* Returns the number of problems. */
static int64_t verify(struct machine *m)
{
    struct backup_verifier *verifier = machine_verify(m);
    int64_t count = backup_verifier_report(verifier)->problem_count;
    backup_writer_note_verified(m->writer, backup_verifier_report(verifier));
    backup_verifier_free(verifier);
    return count;
}

static void write_keys(struct machine *m, const char *keys)
{
    EXPECT_OK(fs_put_file(sim_fs_disk(m->f->disk), "/etc/key", slice_text(keys)));
}

TEST(health, fails_while_the_key_file_is_overwritten)
{
    static const char *const texts[] = {NEW_KEY, "", "no key"};
    struct machine *m = begin_with(10, false);
    int64_t bytes = m->link.bytes_put;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        write_keys(m, texts[i]);
        world_run(AUDIT_MS);
        EXPECT(!status_of(m).restorable_ms && strstr(status_of(m).problem, "and then restart it"));
        EXPECT_EQ(verify(m), 1);
        write_keys(m, NEW_KEY OLD_KEY);
        EXPECT(!verify(m) && audit(m).restorable_ms && !status_of(m).damage);
    }
    EXPECT_EQ(m->link.bytes_put, bytes);
    world_end();
}

TEST(health, notices_an_old_key_that_is_removed_while_it_runs)
{
    for (int has_tier = 0; has_tier < 2; has_tier++) {
        struct machine *m = begin_with(200, has_tier);
        restart_with(m, NEW_KEY OLD_KEY);
        write_keys(m, NEW_KEY);
        EXPECT(audit(m).damage && strstr(status_of(m).damage, "no longer in backupKeyFile"));
        EXPECT(verify(m));
        EXPECT_EQ(!audit(m).restorable_ms, has_tier);
        struct machine *target = machine_new();
        EXPECT_OK(seal_keys_parse(SLICE(NEW_KEY), &target->keys));
        if (!has_tier)
            EXPECT_OK(machine_restore(target,
                                      (struct restore_options){.time_ms = status_of(m).oldest_ms}));
        write_keys(m, NEW_KEY OLD_KEY);
        EXPECT(!verify(m) && !audit(m).damage);
        world_end();
    }
}

/* Corrupts the matching objects of the tier, or undoes that. Returns their number. */
static int flip_objects(const char *part)
{
    int count = 0;
    const char *key;
    for (size_t i = 0; (key = fake_bucket_key(test_bucket, "c/b/tier/", i)); i++) {
        if (!strstr(key, part)) continue;
        fake_bucket_find(test_bucket, key)->p[SEAL_HEAD_BYTES] ^= 1;
        count++;
    }
    return count;
}

TEST(health, counts_corrupt_objects_of_the_tier_until_they_are_sound_or_not_needed)
{
    struct machine *m = begin_with(200, true);
    int count = flip_objects("/data-0");
    EXPECT(count > 1 && verify(m) == count && !status_of(m).restorable_ms);
    for (int i = 0; i < 2; i++) {
        EXPECT_EQ(audit(m).damaged_objects, count);
        EXPECT(!status_of(m).restorable_ms && strstr(status_of(m).problem, "data-0 is corrupt"));
    }
    flip_objects("/data-0");
    EXPECT(audit(m).restorable_ms && !status_of(m).damage);
    flip_objects("/data-0");
    EXPECT_EQ(verify(m), count);
    store_delete_topic(m->f->store, SLICE("T"));
    world_run(EXPIRY_MS);
    EXPECT(audit(m).restorable_ms && status_of(m).damage);
    m->reserved_ms = 0;
    world_run(EXPIRY_MS);
    EXPECT(!audit(m).damage);
    world_end();
}

TEST(health, a_check_reads_8_corrupt_objects_again)
{
    struct machine *m = begin_with(800, true);
    int count = flip_objects("/data-0");
    EXPECT(count > 8 && verify(m) == count);
    flip_objects("/data-0");
    machine_stop_writer(m);
    start_with(m, OLD_KEY);
    EXPECT_EQ(status_of(m).damaged_objects, count - 8);
    world_end();
}

static void ignore_fetch(struct store_fetch *fetch)
{
    (void)fetch;
}

TEST(health, counts_a_corrupt_object_that_a_read_has_met)
{
    struct machine *m = begin_with(200, true);
    struct read_request request = {SLICE("T"), 0, 0, 1, 1, 1};
    struct store_fetch fetch = {ignore_fetch};
    flip_objects("/data-0");
    for (int i = 0; i < 5; i++) {
        struct read_result result;
        store_read(m->f->store, &request, &result);
        read_result_release(&result);
        if (store_is_cold(m->f->store)) store_fetch(m->f->store, &fetch);
        world_run(REPAIR_MS);
    }
    EXPECT(!status_of(m).restorable_ms && strstr(status_of(m).problem, "data-0 is corrupt"));
    flip_objects("/data-0");
    EXPECT(audit(m).restorable_ms);
    world_end();
}

TEST(health, reports_no_repair_while_the_tier_is_lost)
{
    struct machine *m = begin_with(200, true);
    while (fake_bucket_count(test_bucket, ""))
        fake_bucket_delete(test_bucket, fake_bucket_key(test_bucket, "", 0));
    EXPECT(verify(m));
    EXPECT(!audit(m).restorable_ms && status_of(m).point);
    EXPECT_EQ(status_of(m).repairs, 0);
    world_end();
}

TEST(health, a_restore_suggests_skipping_only_where_that_helps)
{
    enum { LOG = 1, STATE = 2, MANIFEST = 4 };
    for (int lost = LOG; lost <= (LOG | MANIFEST); lost++) {
        struct machine *m = begin_with(10, true);
        machine_stop_writer(m);
        store_fixture_close(m->f);
        if (lost & LOG) fake_bucket_delete(test_bucket, machine_key(m, BACKUP_LOG, 0));
        if (lost & STATE) fake_bucket_delete(test_bucket, machine_key(m, BACKUP_STATE, 0));
        if (lost & MANIFEST) flip_objects("/manifests/");
        err_t e = machine_restore(machine_new(), (struct restore_options){0});
        EXPECT(e && !strstr(err_text(e), "--skip-gaps") == (lost != LOG));
        err_free(e);
        world_end();
    }
}

TEST(health, leaves_out_the_points_that_a_verification_found_corrupt)
{
    struct machine *m = begin_with(10, false);
    fake_bucket_find(test_bucket, machine_key(m, BACKUP_LOG, 0))->p[100] ^= 1;
    EXPECT_EQ(verify(m), 1);
    EXPECT_EQ(audit(m).damaged_objects, 1);
    expect_true_range(m);
    restart_with(m, OLD_KEY);
    EXPECT_EQ(status_of(m).damaged_objects, 1);
    expect_true_range(m);
    world_end();
}

TEST(health, finds_the_first_intact_point_among_many_with_few_requests)
{
    struct machine *m = begin_with(2, false);
    int64_t repaired_ms = 0;
    for (int i = 0; i < OBJECT_LIST_MAX + 100; i++) {
        machine_send(m, "T", 1);
        world_run(BACKUP_INTERVAL_MS + 100);
        if (i != 333) continue;
        fake_bucket_delete(test_bucket, machine_key(m, BACKUP_LOG, 7));
        repaired_ms = audit(m).oldest_ms;
    }
    int64_t lists = m->link.requests[OBJECT_LIST], gets = m->link.requests[OBJECT_GET];
    EXPECT(repaired_ms && audit(m).oldest_ms == repaired_ms);
    EXPECT_EQ(status_of(m).damaged_objects, 1);
    EXPECT(m->link.requests[OBJECT_LIST] - lists <= 8 && m->link.requests[OBJECT_GET] - gets <= 64);
    int64_t checked_ms = status_of(m).checked_ms;
    world_run(AUDIT_MS);
    EXPECT_EQ(status_of(m).checked_ms, checked_ms);
    world_end();
}

TEST(health, audits_are_a_minute_apart_also_while_the_tier_is_damaged)
{
    for (int is_damaged = 0; is_damaged < 2; is_damaged++) {
        struct machine *m = begin_with(70, is_damaged);
        if (is_damaged) fake_bucket_delete(test_bucket, find_key("/data-0"));
        int64_t checked_ms = audit(m).checked_ms;
        world_run(BACKUP_AUDIT_MIN_MS - 2 * REPAIR_MS);
        EXPECT_EQ(status_of(m).checked_ms, checked_ms);
        world_run(BACKUP_CHECK_MS + 2 * REPAIR_MS);
        EXPECT(status_of(m).checked_ms > checked_ms);
        world_end();
    }
}

TEST(health, a_requested_audit_of_an_idle_backup_needs_no_further_point)
{
    struct machine *m = begin_with(70, true);
    for (int64_t captured_ms = status_of(m).restorable_ms;
         status_of(m).restorable_ms == captured_ms;)
        world_run(20);
    world_run(100);
    int64_t asked_ms = m->f->tasks.wall_ms;
    backup_writer_audit_soon(m->writer);
    world_run(BACKUP_INTERVAL_MS / 2);
    EXPECT(status_of(m).checked_ms >= asked_ms);
    world_end();
}

TEST(health, an_audit_of_an_intact_backup_without_a_tier_reads_no_object_and_logs_nothing)
{
    struct machine *m = begin_with(10, false);
    int64_t gets = m->link.requests[OBJECT_GET], asked_ms = m->f->tasks.wall_ms;
    store_fixture_listen(m->f);
    EXPECT(audit(m).checked_ms >= asked_ms);
    EXPECT_EQ(m->link.requests[OBJECT_GET], gets);
    EXPECT_EQ(m->f->said.n, 0);
    world_end();
}

TEST(health, an_audit_holds_only_until_the_start_of_a_pending_upload_of_compacted_messages)
{
    struct machine *m = world_begin(1);
    machine_clean_eagerly(m, false);
    back_up(m, "T", 1);
    machine_refuse(m, OBJECT_PUT, "/compacted/");
    int64_t sent_ms = m->f->tasks.wall_ms;
    machine_send_keyed(m, "C", "key");
    back_up(m, "T", 70);
    int64_t failing_ms = m->f->tasks.wall_ms;
    world_run(POINT_MS);
    int64_t checked_ms = audit(m).checked_ms;
    EXPECT(checked_ms >= sent_ms && checked_ms <= failing_ms);
    world_end();
}

static bool lose_state_before_listing(void *ctx, const struct object_call *call)
{
    (void)ctx;
    while (call->method == OBJECT_LIST && find_key("/state/"))
        fake_bucket_delete(test_bucket, find_key("/state/"));
    return true;
}

TEST(health, a_bucket_that_keeps_losing_objects_gets_three_repairs_and_then_one_for_each_audit)
{
    struct machine *m = begin_with(10, false);
    int64_t point = status_of(m).point;
    m->link.admits = lose_state_before_listing;
    backup_writer_audit_soon(m->writer);
    world_run(BACKUP_CHECK_MS);
    EXPECT_EQ(status_of(m).point, point + 3);
    m->link.admits = NULL;
    world_run(AUDIT_MS);
    EXPECT_EQ(status_of(m).point, point + 4);
    EXPECT_EQ(status_of(m).repairs, 1);
    world_end();
}

TEST(health, a_corrupt_object_stays_known_after_a_wrong_size_and_after_a_failed_verification)
{
    struct machine *m = begin_with(10, false);
    corrupt_object(machine_key(m, BACKUP_LOG, 0));
    EXPECT_EQ(verify(m), 1);
    EXPECT_EQ(audit(m).damaged_objects, 1);
    resize(machine_key(m, BACKUP_STATE, 0), 1);
    audit(m);
    EXPECT_EQ(audit(m).damaged_objects, 2);
    m->link.is_down = true;
    EXPECT_EQ(verify(m), 1);
    m->link.is_down = false;
    EXPECT_EQ(audit(m).damaged_objects, 2);
    world_end();
}

TEST(health, counts_every_object_of_a_run_whose_key_is_gone)
{
    struct machine *m = begin_with(200, false);
    size_t objects = fake_bucket_count(test_bucket, "");
    restart_with(m, NEW_KEY OLD_KEY);
    restart_with(m, NEW_KEY);
    EXPECT_EQ(audit(m).damaged_objects, objects);
    world_end();
}

TEST(health, a_probe_tries_the_tier_of_a_broker_without_a_backup)
{
    struct machine *m = world_begin(1), *other = machine_new();
    machine_clean_eagerly(m, true);
    store_fixture_open(m->f);
    world_run(POINT_MS);
    EXPECT_OK(machine_probe_keys(other));
    machine_refuse(other, OBJECT_GET, "/manifests/");
    EXPECT_ERR(machine_probe_keys(other), ERR_NOT_AVAILABLE);
    machine_refuse(other, OBJECT_GET, NULL);
    EXPECT_OK(seal_keys_parse(SLICE(NEW_KEY), &other->keys));
    err_t e = machine_probe_keys(other);
    EXPECT(e && strstr(err_text(e), "has a tier of this broker that needs another key"));
    EXPECT_ERR(e, ERR_CONFIG);
    world_end();
}
