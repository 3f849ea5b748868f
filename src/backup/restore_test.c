#include "backup/backup_fixture.h"

#include "backup/writer_state.h"
#include "base/cursor.h"
#include "codec/stored/record.h"
#include "store/backup.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const struct restore_options newest = {0};

TEST(restore, gives_the_messages_and_the_state_of_any_kept_time)
{
    static const char *const states[] = {"first", "second", "", "fourth", "fifth"};
    int64_t times_ms[5];
    struct machine *m = world_begin(1);
    int64_t start_ms = m->f->tasks.wall_ms;
    m->reserved_ms = INT32_MAX;
    for (int i = 0; i < 5; i++) {
        m->state = states[i];
        times_ms[i] = back_up(m, "T", 50);
    }
    world_run(EXPIRY_MS);
    for (int i = 0; i < 5; i++) {
        struct machine *result = restored((struct restore_options){.time_ms = times_ms[i]});
        machine_expect(result, "T", 0, 50 * (i + 1));
        EXPECT_TEXT(sim_fs_peek(result->f->disk, "/store/config/state"), states[i]);
    }
    EXPECT_ERR(machine_restore(machine_new(), (struct restore_options){.time_ms = start_ms}),
               ERR_NOT_FOUND);
    world_end();
}

TEST(restore, reads_a_bounded_number_of_state_changes)
{
    struct machine *m = world_begin(1);
    machine_start(m);
    for (int i = 0; i < 400; i++) {
        m->state = i % 2 ? "odd" : "even";
        world_run(BACKUP_INTERVAL_MS + 200);
    }
    struct machine *result = restored(newest);
    EXPECT_TEXT(sim_fs_peek(result->f->disk, "/store/config/state"), "odd");
    EXPECT(result->link.requests[OBJECT_GET] < 140);
    world_end();
}

TEST(restore, keeps_topic_deletions_and_the_ends_of_expired_queues)
{
    struct machine *m = world_begin(1);
    struct message batch = store_fixture_batch("Batches", 0, "x", 7);
    machine_clean_eagerly(m, false);
    back_up(m, "Expired", 5);
    EXPECT_OK(store_fixture_try(m->f, &batch, &(struct appended){0}));
    machine_send(m, "Deleted", 130);
    machine_send(m, "Again", 3);
    store_delete_topic(m->f->store, SLICE("Deleted"));
    store_delete_topic(m->f->store, SLICE("Again"));
    back_up(m, "Again", 1);
    struct machine *result = restored(newest);
    machine_expect(result, "Expired", 5, 5);
    machine_expect(result, "Batches", 7, 7);
    machine_expect(result, "Deleted", 0, 0);
    machine_expect(result, "Again", 0, 1);
    world_end();
}

TEST(restore, has_the_compacted_messages_that_left_the_log)
{
    static const char *const keys[] = {"one", "two", "three", "four"};
    struct machine *m = world_begin(1);
    machine_clean_eagerly(m, false);
    machine_start(m);
    machine_send_keyed(m, "Again", "deleted");
    for (int i = 0; i < 3; i++) {
        machine_send_keyed(m, "C", keys[i]);
        if (i == 1) machine_stop_writer(m);
        back_up(m, "Filler", 130);
    }
    store_delete_topic(m->f->store, SLICE("Again"));
    backup_writer_topic_deleted(m->writer, SLICE("Again"));
    machine_send_keyed(m, "Again", "new");
    machine_send_keyed(m, "C", keys[3]);
    for (int round = 0; round < 2; round++) {
        back_up(m, "Filler", round * 130);
        struct machine *result = restored(newest);
        EXPECT_EQ(store_fixture_min(result->f, "C", 0), 3 + round);
        EXPECT_OK(store_set_compacted(result->f->store, SLICE("C"), true, false));
        EXPECT_OK(store_set_compacted(result->f->store, SLICE("Again"), true, false));
        for (int i = 0; i < 4; i++)
            store_fixture_expect(result->f, "C", 0, i, keys[i]);
        store_fixture_expect(result->f, "Again", 0, 0, "new");
    }
    world_run(EXPIRY_MS);
    machine_expect_exact_backup(m);
    world_end();
}

/* The fixture has the counted key and the counted plain bytes of each object. */
TEST(restore, reads_the_first_format)
{
    struct machine *m = world_begin(1);
    struct buf fixture = test_fixture("backup/objects-v1.bin");
    for (struct cursor c = {buf_slice(&fixture)}; c.rest.n;) {
        char *key = must_dup(cursor_counted(&c));
        struct slice plain = cursor_counted(&c);
        struct sealer *sealer = sealer_new(&m->keys, key);
        struct buf sealed = BUF_EMPTY;
        seal_block(sealer, 0, &plain, 1, &sealed);
        fake_bucket_put(test_bucket, key, buf_slice(&sealed));
        buf_done(&sealed);
        sealer_free(sealer);
        free(key);
    }
    buf_done(&fixture);
    struct machine *result = restored(newest);
    EXPECT_OK(store_set_compacted(result->f->store, SLICE("C"), true, false));
    store_fixture_expect(result->f, "C", 0, 0, "one");
    machine_expect(result, "T", 59, 62);
    EXPECT_TEXT(sim_fs_peek(result->f->disk, "/store/config/state"), "second");
    world_end();
}

TEST(restore, has_the_tiered_history_of_a_topic_that_was_deleted_later)
{
    struct machine *m = world_begin(1);
    machine_clean_eagerly(m, true);
    m->reserved_ms = INT32_MAX;
    back_up(m, "T", 300);
    int64_t before_ms = back_up(m, "T", 0);
    EXPECT(store_log_min(m->f->store) > 0);
    store_delete_topic(m->f->store, SLICE("T"));
    back_up(m, "Other", 100);
    world_run(EXPIRY_MS);
    machine_expect(restored((struct restore_options){.time_ms = before_ms}), "T", 0, 300);
    machine_expect(restored(newest), "T", 0, 0);
    world_end();
}

TEST(restore, never_chooses_a_drill_or_passes_over_a_newer_one)
{
    struct machine *m = world_begin(1);
    back_up(m, "T", 1);
    struct machine *drill = restored(newest);
    back_up(drill, "T", 10);
    machine_expect_exact_backup(m);
    EXPECT_ERR(machine_restore(machine_new(), newest), ERR_USAGE);
    back_up(m, "T", 1);
    store_fixture_listen(m->f);
    machine_expect(restored(newest), "T", 0, 2);
    store_fixture_expect_said(m->f, "backup.lineage_chosen");
    machine_stop_writer(m);
    while (machine_key(m, BACKUP_POINTS, 0))
        fake_bucket_delete(test_bucket, machine_key(m, BACKUP_POINTS, 0));
    EXPECT_ERR(machine_restore(machine_new(), newest), ERR_USAGE);
    machine_expect(restored((struct restore_options){.lineage = drill->identity.lineage}), "T", 0,
                   11);
    world_end();
}

TEST(restore, keeps_the_file_by_which_cluster_init_knows_a_host)
{
    struct machine *m = world_begin(1), *target = machine_new();
    struct fs *fs = sim_fs_disk(target->f->disk);
    struct file_info info;
    back_up(m, "T", 1);
    EXPECT_OK(fs_make_folder(fs, "/store"));
    EXPECT_OK(fs_put_file(fs, "/store/cluster-host", SLICE("id mq1\n")));
    EXPECT_OK(machine_restore(target, newest));
    EXPECT_OK(fs_info(fs, "/store/cluster-host", &info));
    machine_expect_resumable(target);
    EXPECT(!store_restore_knows("notes.txt"));
    world_end();
}

TEST(restore, refuses_a_wrong_key_and_a_used_directory_and_writes_nothing)
{
    struct machine *m = world_begin(1), *target = machine_new();
    EXPECT_ERR(machine_restore(target, newest), ERR_NOT_FOUND);
    back_up(m, "T", 1);
    EXPECT_ERR(machine_restore(m, newest), ERR_EXISTS);
    target->keys.keys[0].id[0] ^= 1;
    EXPECT_ERR(machine_restore(target, newest), ERR_CONFIG);
    target->keys = m->keys;
    target->link.is_down = true;
    EXPECT_ERR(machine_restore(target, newest), ERR_NOT_AVAILABLE);
    target->link = (struct fake_bucket_link){test_bucket, .error_percent = 30};
    EXPECT_OK(machine_restore(target, (struct restore_options){.takes_over = true}));
    EXPECT_EQ(target->link.requests[OBJECT_PUT] + target->link.requests[OBJECT_DELETE], 0);
    world_end();
}

/* Returns whether the restore got to its end before the power went. */
static bool interrupt_restore(uint64_t nth_change)
{
    back_up(world_begin(nth_change), "T", 70);
    struct machine *target = machine_new();
    struct store_fixture *f = target->f;
    sim_fs_fail(f->disk, SIM_CHANGES, nth_change, true, ERR_IO);
    err_t e = machine_restore(target, newest);
    sim_fs_cut_power(f->disk);
    sim_fs_restart(f->disk);
    bool is_complete = !e,
         has_log = sim_fs_peek(f->disk, "/store/commitlog/00000000000000000000").p;
    err_free(e);
    machine_expect_resumable(target);
    e = store_open(&f->options, sim_fs_disk(f->disk), &f->tasks.tasks, &f->store);
    if (e) EXPECT(!is_complete && strstr(err_text(e), "restore did not finish"));
    if (!e && has_log) {
        machine_expect(target, "T", 0, 70);
        EXPECT_TEXT(sim_fs_peek(f->disk, "/store/config/state"), "first");
    }
    if (e) {
        EXPECT_OK(machine_restore(target, newest));
        store_fixture_open(f);
        machine_expect(target, "T", 0, 70);
    }
    err_free(e);
    world_end();
    return is_complete;
}

TEST(restore, that_is_interrupted_at_any_step_leaves_no_partial_store_that_opens)
{
    uint64_t steps = 1;
    while (!interrupt_restore(steps))
        steps++;
    EXPECT(steps > 20);
}

/* It begins at the first request for its object, or after a number of requests. */
struct outage {
    struct machine *machine;
    int64_t duration_ms;
    const char *key;
    int requests, log_reads;
    int64_t end_ms;
};

static bool admit_outside_outage(void *ctx, const struct object_call *call)
{
    struct outage *o = ctx;
    int64_t now_ms = o->machine->f->tasks.wall_ms;
    bool begins = o->key ? strcmp(o->key, call->key) == 0 : --o->requests == 0;
    if (begins && !o->end_ms) o->end_ms = now_ms + o->duration_ms;
    o->log_reads += call->method == OBJECT_GET && strstr(call->key, "/log/");
    return now_ms >= o->end_ms;
}

static struct machine *machine_with_outage(struct outage *outage)
{
    struct machine *m = outage->machine = machine_new();
    m->link.admits = admit_outside_outage;
    m->link.ctx = outage;
    return m;
}

TEST(restore, outlasts_an_outage_at_any_request_after_the_catalog)
{
    struct outage outage = {.end_ms = 1};
    for (int nth = 4; outage.end_ms; nth++) {
        back_up(world_begin(1), "T", 130);
        outage = (struct outage){.duration_ms = 300000, .requests = nth};
        struct machine *target = machine_with_outage(&outage);
        EXPECT_OK(machine_restore(target, newest));
        store_fixture_open(target->f);
        machine_expect(target, "T", 0, 130);
        world_end();
    }
}

TEST(restore, gives_up_after_15_minutes_or_after_8_attempts_without_any_answer)
{
    back_up(world_begin(1), "T", 1);
    struct outage outage = {.duration_ms = 15 * 60000, .requests = 1};
    EXPECT_OK(machine_restore(machine_with_outage(&outage), newest));
    outage = (struct outage){.duration_ms = 16 * 60000, .requests = 1};
    EXPECT_ERR(machine_restore(machine_with_outage(&outage), newest), ERR_NOT_AVAILABLE);
    struct machine *target = machine_new();
    target->link.is_down = true;
    EXPECT_ERR(machine_restore(target, newest), ERR_NOT_AVAILABLE);
    EXPECT_EQ(target->link.requests[OBJECT_LIST], 8);
    world_end();
}

static bool kill_at_log_read(void *ctx, const struct object_call *call)
{
    struct outage *o = ctx;
    if (strcmp(call->key, o->key) == 0)
        sim_fs_fail(o->machine->f->disk, SIM_CHANGES, 1, true, ERR_IO);
    return true;
}

TEST(restore, saves_its_progress_every_256_objects)
{
    struct machine *m = world_begin(1);
    machine_start(m);
    m->writer->object_bytes = 1000;
    back_up(m, "T", 300);
    struct outage outage = {.key = machine_key(m, BACKUP_LOG, 280)};
    struct machine *target = machine_with_outage(&outage);
    target->link.admits = kill_at_log_read;
    EXPECT_ERR(machine_restore(target, newest), ERR_IO);
    sim_fs_cut_power(target->f->disk);
    sim_fs_restart(target->f->disk);
    outage = (struct outage){target};
    target->link.admits = admit_outside_outage;
    store_fixture_listen(m->f);
    EXPECT_OK(machine_restore(target, newest));
    store_fixture_expect_said(m->f, "backup.restore_resumed kept_bytes=");
    EXPECT_EQ(outage.log_reads, m->writer->session.next_object[BACKUP_LOG] - 256);
    world_end();
}

TEST(restore, resumes_towards_a_later_or_an_earlier_point)
{
    for (int is_later = 0; is_later < 2; is_later++) {
        struct machine *m = world_begin(1);
        m->reserved_ms = INT32_MAX;
        int64_t early_ms = back_up(m, "T", 10);
        back_up(m, "T", 10);
        back_up(m, "T", 10);
        struct outage outage = {.duration_ms = INT32_MAX, machine_key(m, BACKUP_LOG, 2)};
        struct machine *target = machine_with_outage(&outage);
        EXPECT_ERR(machine_restore(target, newest), ERR_NOT_AVAILABLE);
        sim_fs_cut_power(target->f->disk);
        sim_fs_restart(target->f->disk);
        back_up(m, "T", 10);
        outage = (struct outage){target};
        EXPECT_OK(
            machine_restore(target, (struct restore_options){.time_ms = is_later ? 0 : early_ms}));
        EXPECT_EQ(outage.log_reads, is_later ? 2 : 0);
        store_fixture_open(target->f);
        machine_expect(target, "T", 0, is_later ? 40 : 10);
        world_end();
    }
}

TEST(restore, waits_only_for_a_status_that_can_pass)
{
    static const struct {
        int status;
        bool waits;
    } cases[] = {{403, false}, {408, true}, {429, true}, {500, true}, {501, false}};
    back_up(world_begin(1), "T", 1);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct outage outage = {.duration_ms = 20000, .requests = 1};
        test_refusal_status = cases[i].status;
        err_t e = machine_restore(machine_with_outage(&outage), newest);
        EXPECT_EQ(!e, cases[i].waits);
        err_free(e);
    }
    world_end();
}

static size_t count_log_objects(const struct machine *m)
{
    size_t count = 0;
    while (machine_key(m, BACKUP_LOG, count))
        count++;
    return count;
}

/* Returns a machine whose restore has stopped at the last of the log's objects. */
static struct machine *interrupted(struct machine *m, struct restore_options options)
{
    struct machine *target = machine_new();
    size_t last = count_log_objects(m) - 1;
    test_refusal_status = 403;
    machine_refuse(target, OBJECT_GET, machine_key(m, BACKUP_LOG, last));
    EXPECT_ERR(machine_restore(target, options), ERR_NOT_AVAILABLE);
    machine_refuse(target, OBJECT_GET, NULL);
    return target;
}

TEST(restore, that_is_interrupted_tells_whether_a_command_began_it)
{
    struct machine *m = world_begin(1);
    back_up(m, "T", 1);
    EXPECT(!store_restore_is_manual(sim_fs_disk(m->f->disk), "/store"));
    for (int is_unattended = 0; is_unattended < 2; is_unattended++) {
        struct restore_options options = {.is_unattended = is_unattended};
        struct sim_fs *disk = interrupted(m, options)->f->disk;
        EXPECT_EQ(store_restore_is_manual(sim_fs_disk(disk), "/store"), !is_unattended);
        sim_fs_fail(disk, SIM_OPEN, 1, false, ERR_IO);
        EXPECT(store_restore_is_manual(sim_fs_disk(disk), "/store"));
    }
    world_end();
}

TEST(restore, that_resumes_towards_an_earlier_point_removes_the_later_log_files)
{
    static const char second_file[] = "/store/commitlog/00000000000000065536";
    struct machine *m = world_begin(1);
    int64_t early_ms = back_up(m, "T", 10);
    back_up(m, "T", 130);
    struct machine *target = interrupted(m, newest);
    EXPECT(sim_fs_peek(target->f->disk, second_file).p);
    EXPECT_OK(machine_restore(target, (struct restore_options){.time_ms = early_ms}));
    EXPECT(!sim_fs_peek(target->f->disk, second_file).p);
    world_end();
}

TEST(restore, refuses_a_used_log_directory_unless_its_own_interrupted_run_wrote_there)
{
    static const char other_file[] = "/used/00000000000000000000";
    struct machine *m = world_begin(1);
    back_up(m, "T", 70);
    struct machine *targets[] = {machine_new(), interrupted(m, newest)};
    for (size_t i = 0; i < 2; i++) {
        struct sim_fs *disk = targets[i]->f->disk;
        EXPECT_OK(fs_put_file(sim_fs_disk(disk), other_file, SLICE("another log")));
        EXPECT_ERR(machine_restore(targets[i], (struct restore_options){.log_folder = "/used"}),
                   ERR_EXISTS);
        EXPECT_TEXT(sim_fs_peek(disk, other_file), "another log");
    }
    world_end();
}

/* Expects that the error names the point, and returns a machine that is restored to it. */
static struct machine *follow_advice(struct machine *target, enum err_code code, int64_t point)
{
    char advice[32];
    snprintf(advice, sizeof advice, "--point %" PRId64, point);
    err_t e = machine_restore(target, newest);
    const char *found = e ? strstr(err_text(e), advice) : NULL;
    EXPECT(found && !isdigit(found[strlen(advice)]));
    EXPECT_ERR(e, code);
    return restored((struct restore_options){.point = point});
}

TEST(restore, names_the_point_before_a_corrupt_one)
{
    struct machine *m = world_begin(1);
    back_up(m, "T", 1);
    int64_t point = backup_writer_status(m->writer).point;
    back_up(m, "T", 1);
    machine_stop_writer(m);
    corrupt_object(machine_key(m, BACKUP_POINTS, 0));
    machine_expect(follow_advice(machine_new(), ERR_CORRUPT, point), "T", 0, 1);
    world_end();
}

TEST(restore, names_the_newest_complete_point_without_reading_all_later_ones)
{
    enum { LATER_POINTS = 30 };
    for (int lacks_manifest = 0; lacks_manifest < 2; lacks_manifest++) {
        char key[OBJECT_KEY_BYTES];
        struct tier_position position;
        struct machine *m = world_begin(1), *target = machine_new();
        m->reserved_ms = INT32_MAX;
        machine_clean_eagerly(m, true);
        back_up(m, "T", 1);
        int64_t point = backup_writer_status(m->writer).point;
        machine_stop_writer(m);
        store_fixture_close(m->f); /* The next start writes a manifest. */
        store_fixture_open(m->f);
        world_run(POINT_MS);
        machine_start(m);
        for (int i = 0; i < LATER_POINTS; i++) {
            machine_send(m, "T", 1);
            world_run(BACKUP_INTERVAL_MS);
        }
        machine_stop_writer(m);
        EXPECT(store_tier_position(m->f->store, &position));
        tier_inventory_manifest_key(&(struct tier_inventory){"c/b/"}, position, key);
        fake_bucket_delete(test_bucket, lacks_manifest ? key : machine_key(m, BACKUP_LOG, 1));
        machine_expect(follow_advice(target, ERR_NOT_FOUND, point), "T", 0, 1);
        EXPECT(target->link.requests[OBJECT_GET] < LATER_POINTS / 2);
        world_end();
    }
}

TEST(restore, finds_more_objects_than_one_listing_has)
{
    struct machine *m = world_begin(1);
    machine_start(m);
    m->writer->object_bytes = 50;
    back_up(m, "T", 46);
    back_up(m, "T", 0);
    EXPECT(machine_key(m, BACKUP_LOG, OBJECT_LIST_MAX));
    machine_expect(restored(newest), "T", 0, 46);
    world_end();
}

enum { GAP_MESSAGES = 200 };
static bool is_lost[GAP_MESSAGES];
static int skipped_count;

static void count_skipped(void *m, const char *key, const char *why)
{
    EXPECT(m && !fake_bucket_find(test_bucket, key) && strcmp(why, "missing") == 0);
    skipped_count++;
}

static void note_lost(void *m, const struct lost_messages *lost)
{
    EXPECT(m && lost->first >= 0 && lost->end <= GAP_MESSAGES);
    for (int64_t offset = lost->first; offset < lost->end; offset++)
        is_lost[offset] = true;
}

static void skip_random_objects(uint64_t seed)
{
    char body[1001];
    struct random random;
    struct machine *m = world_begin(seed);
    int deleted = 0, lost = 0;
    random_init(&random, seed);
    int object_bytes = seed % 2 ? 700 : 9000;
    machine_start(m);
    m->writer->object_bytes = (size_t)object_bytes;
    for (int i = 0; i < 4; i++)
        back_up(m, "T", GAP_MESSAGES / 4);
    machine_stop_writer(m);
    for (size_t i = GAP_MESSAGES * 2; i--;) {
        const char *key = machine_key(m, BACKUP_LOG, i);
        if (!key || random_u64(&random) % 8) continue;
        fake_bucket_delete(test_bucket, key);
        deleted++;
    }
    skipped_count = 0;
    memset(is_lost, 0, sizeof is_lost);
    struct machine *result =
        restored((struct restore_options){.skipped_object = count_skipped, note_lost});
    for (int offset = 0; offset < GAP_MESSAGES; offset++) {
        snprintf(body, sizeof body, "%01000d", offset);
        if (!is_lost[offset]) store_fixture_expect(result->f, "T", 0, offset, body);
        lost += is_lost[offset];
    }
    EXPECT_EQ(skipped_count, deleted);
    EXPECT(lost <= deleted * (object_bytes / 1000 + 2));
    world_end();
}

TEST(restore, with_gaps_has_each_message_that_it_does_not_report)
{
    for (uint64_t seed = 1; seed <= 40; seed++)
        skip_random_objects(seed);
}

static void expect_corrupt(void *m, const char *key, const char *why)
{
    EXPECT(m && fake_bucket_find(test_bucket, key));
    EXPECT_TEXT(slice_text(why), "corrupt");
    skipped_count++;
}

/* Java skips the messages that follow filler entries in the first log file (S32). */
TEST(restore, with_a_corrupt_first_object_points_the_lost_entries_to_the_first_intact_record)
{
    enum { LOST = 5, ENTRY_BYTES = 20 };
    struct machine *m = world_begin(1);
    back_up(m, "T", LOST);
    int64_t intact_at = store_log_max(m->f->store);
    back_up(m, "T", 5);
    corrupt_object(machine_key(m, BACKUP_LOG, 0));
    skipped_count = 0;
    struct machine *result =
        restored((struct restore_options){.skipped_object = expect_corrupt, note_lost});
    EXPECT_EQ(skipped_count, 1);
    struct slice queue =
        sim_fs_peek(result->f->disk, "/store/consumequeue/T/0/00000000000000000000");
    for (size_t i = 0; i <= LOST; i++)
        EXPECT_EQ(get_be64(queue.p + i * ENTRY_BYTES), intact_at);
    world_end();
}

TEST(restore, with_gaps_also_reports_an_earlier_page_of_zeros)
{
    struct machine *m = world_begin(1);
    m->reserved_ms = INT32_MAX;
    store_fixture_open(m->f);
    machine_send(m, "T", 40);
    world_run(POINT_MS);
    sim_fs_add_bad_sector(m->f->disk, "/store/commitlog/00000000000000000000", 20000);
    back_up(m, "T", 0);
    back_up(m, "T", 5);
    size_t last = count_log_objects(m) - 1;
    back_up(m, "T", 5);
    fake_bucket_delete(test_bucket, machine_key(m, BACKUP_LOG, last));
    memset(is_lost, 0, sizeof is_lost);
    restored((struct restore_options){.skipped_object = count_skipped, note_lost});
    EXPECT(is_lost[17] && !is_lost[30] && is_lost[42] && !is_lost[45]);
    world_end();
}

enum { GAP_PARTS = 4 };

static void send_part(struct machine *m, int part, int batch)
{
    char body[] = {(char)('a' + part), 0};
    struct message message =
        batch > 1 ? store_fixture_batch("G", 0, body, batch) : store_fixture_message("G", 0, body);
    EXPECT_OK(store_fixture_try(m->f, &message, &(struct appended){0}));
}

static void note_lost_part(void *m, const struct lost_messages *lost)
{
    struct lost_messages known = {.first = lost->first < 0 ? 0 : lost->first, lost->end};
    if (slice_eq(lost->topic, SLICE("G"))) note_lost(m, &known);
}

/* Reads as a consumer does, and expects each kept part once, under its offset. */
static void expect_parts(struct machine *m, unsigned kept, int batch)
{
    int64_t offset = 0;
    for (int reads = 0; offset < store_fixture_max(m->f, "G", 0); reads++) {
        struct read_result result;
        struct message message;
        EXPECT(reads < GAP_MESSAGES);
        machine_prefetch(m, "G", offset);
        store_fixture_read_all(m->f, &(struct read_request){SLICE("G"), 0, offset, 1, 1, 1},
                               &result);
        if (result.status == READ_FOUND) {
            EXPECT_EQ(record_read(result.slice[0].bytes, &message), RECORD_WHOLE);
            int part = message.body.p[0] - 'a';
            EXPECT(kept >> part & 1);
            kept ^= 1u << part;
            if (part <= GAP_PARTS) EXPECT_EQ(result.next_offset, (part + 1) * batch);
        }
        offset = result.next_offset;
        read_result_release(&result);
    }
    EXPECT_EQ(kept, 0);
}

/* `lost` has a bit for each part. Part 0 may be in the tier before the restore; all are after it.
 */
static void skip_parts(unsigned lost, int batch, bool is_tiered)
{
    char *keys[GAP_PARTS + 1];
    struct machine *m = world_begin(1);
    m->reserved_ms = INT32_MAX;
    machine_clean_eagerly(m, true);
    machine_start(m);
    for (int part = 0; part <= GAP_PARTS; part++) {
        size_t count = count_log_objects(m);
        send_part(m, part, batch);
        back_up(m, "T", is_tiered && !part ? 70 : 0);
        keys[part] = must_strdup(machine_key(m, BACKUP_LOG, count));
    }
    EXPECT_EQ(store_log_min(m->f->store) > 0, is_tiered);
    machine_stop_writer(m);
    store_fixture_close(m->f);
    for (int part = 0; part <= GAP_PARTS; part++) {
        if (lost >> part & 1) fake_bucket_delete(test_bucket, keys[part]);
        free(keys[part]);
    }
    if (is_tiered) lost &= ~1u;
    memset(is_lost, 0, sizeof is_lost);
    m = restored((struct restore_options){
        .takes_over = true, .skipped_object = count_skipped, note_lost_part});
    for (int offset = is_tiered * batch; offset < (GAP_PARTS + 1) * batch; offset++)
        EXPECT_EQ(is_lost[offset], lost >> offset / batch & 1);
    int64_t log_end = store_log_max(m->f->store);
    unsigned kept = ((4u << GAP_PARTS) - 1) & ~lost;
    send_part(m, GAP_PARTS + 1, batch);
    world_run(POINT_MS);
    expect_parts(m, kept, batch);
    store_fixture_kill(m->f);
    store_fixture_open(m->f);
    expect_parts(m, kept, batch);
    back_up(m, "T", 70);
    EXPECT(store_log_min(m->f->store) > log_end);
    expect_parts(m, kept, batch);
    world_end();
}

static void skip_all_subsets(int batch, bool is_tiered)
{
    for (unsigned lost = 1; lost < 2u << GAP_PARTS; lost++) {
        log_info("test.gaps lost=%u", lost);
        skip_parts(lost, batch, is_tiered);
    }
}

TEST(restore, with_gaps_moves_to_the_tier)
{
    skip_all_subsets(1, false);
}

TEST(restore, with_gaps_continues_the_tier)
{
    skip_all_subsets(1, true);
}

TEST(restore, with_gaps_between_batches)
{
    skip_all_subsets(3, false);
}

TEST(restore, with_gaps_after_tiered_batches)
{
    skip_all_subsets(3, true);
}

TEST(restore, reports_a_missing_object_of_the_tier)
{
    struct machine *m = world_begin(1);
    const char *key = "";
    machine_clean_eagerly(m, true);
    back_up(m, "T", 300);
    back_up(m, "T", 0);
    machine_stop_writer(m);
    for (size_t i = 0; !strstr(key, "/data-"); i++)
        key = fake_bucket_key(test_bucket, "c/b/tier/", i);
    fake_bucket_delete(test_bucket, key);
    skipped_count = 0;
    restored((struct restore_options){.skipped_object = count_skipped, note_lost});
    EXPECT_EQ(skipped_count, 1);
    world_end();
}

static void expect_named(struct machine *m, const char *key)
{
    struct backup_verifier *verifier = machine_verify(m);
    EXPECT_EQ(backup_verifier_report(verifier)->problem_count, 1);
    EXPECT(strstr(backup_verifier_report(verifier)->problems[0], key));
    EXPECT(!backup_verifier_report(verifier)->has_key_problem);
    backup_verifier_free(verifier);
}

TEST(restore, a_bad_sector_of_the_log_costs_the_backup_only_its_records)
{
    struct machine *m = world_begin(1);
    m->reserved_ms = INT32_MAX;
    machine_start(m);
    machine_stop_writer(m);
    machine_send(m, "T", 40);
    sim_fs_add_bad_sector(m->f->disk, "/store/commitlog/00000000000000000000", 20000);
    machine_start(m);
    world_run(5 * POINT_MS);
    store_fixture_listen(m->f);
    struct machine *copy = restored((struct restore_options){0});
    store_fixture_expect_said(m->f, "backup.restore_lacks_messages topic=\"T\" queue=0 first=1");
    struct buf body = BUF_EMPTY;
    int found = 0;
    for (int64_t offset = 0; offset < 40; offset++)
        found += store_fixture_read(copy->f, "T", 0, offset, &body) == READ_FOUND;
    buf_done(&body);
    EXPECT(found == 35 || found == 36); /* Four or five records touch the page. */
    world_end();
}

/* The backup has the log in several objects. A sector is bad that no reader has met. */
static struct machine *with_bad_sector(int64_t at)
{
    struct machine *m = world_begin(1);
    m->reserved_ms = INT32_MAX;
    machine_start(m);
    for (int i = 0; i < 8; i++) {
        machine_send(m, "T", 5);
        world_run(POINT_MS);
    }
    store_fixture_listen(m->f);
    sim_fs_add_bad_sector(m->f->disk, "/store/commitlog/00000000000000000000", at);
    return m;
}

TEST(log_repair, a_reader_gets_each_page_back_from_the_backup)
{
    for (int64_t at = 0; at < 44000; at += 4096) {
        struct machine *m = with_bad_sector(at);
        machine_expect(m, "T", 0, 40);
        store_fixture_expect_said(m->f, "store.repaired");
        world_end();
    }
}

TEST(log_repair, a_reader_in_the_middle_of_the_page_has_all_of_it_repaired)
{
    struct machine *m = with_bad_sector(20000);
    machine_prefetch(m, "T", 17);
    world_run(1000);
    backup_writer_renew(m->writer);
    world_run(5 * POINT_MS);
    machine_expect(restored((struct restore_options){0}), "T", 0, 40);
    world_end();
}

TEST(log_repair, an_upload_of_the_whole_log_repairs_the_page_first)
{
    struct machine *m = with_bad_sector(20000);
    backup_writer_renew(m->writer);
    world_run(5 * POINT_MS);
    store_fixture_expect_said(m->f, "store.repaired");
    EXPECT_EQ(backup_writer_status(m->writer).pending_bytes, 0);
    machine_expect(restored((struct restore_options){0}), "T", 0, 40);
    world_end();
}

TEST(log_repair, a_reader_waits_ten_minutes_for_an_unreachable_backup)
{
    struct machine *m = with_bad_sector(20000);
    int64_t start_ms = m->f->tasks.wall_ms;
    m->link.is_down = true;
    machine_prefetch(m, "T", 17);
    int64_t waited_ms = m->f->tasks.wall_ms - start_ms;
    EXPECT(waited_ms >= 600000 && waited_ms < 620000);
    store_fixture_expect_said(m->f, "backup.repair_waiting");
    int64_t gets = m->link.requests[OBJECT_GET];
    world_run(30000);
    EXPECT(m->link.requests[OBJECT_GET] - gets < 10); /* It now tries only once a minute. */
    m->link.is_down = false;
    world_run(70000);
    machine_expect(m, "T", 0, 40);
    world_end();
}

TEST(log_repair, a_reader_passes_a_record_whose_object_is_missing)
{
    struct machine *m = with_bad_sector(20000);
    struct buf body = BUF_EMPTY;
    fake_bucket_delete(test_bucket, machine_key(m, BACKUP_LOG, 3));
    m->refusal = "so that nothing is uploaded again";
    machine_prefetch(m, "T", 17);
    EXPECT(store_fixture_read(m->f, "T", 0, 17, &body) != READ_FOUND);
    store_fixture_expect_said(m->f, "backup.no_intact_copy");
    buf_done(&body);
    world_end();
}

TEST(log_repair, a_short_outage_of_the_backup_is_not_logged_as_a_wait)
{
    struct machine *m = with_bad_sector(20000);
    struct store_damage damage = {.is_certain = true};
    struct buf copy = BUF_EMPTY;
    m->writer->repair.is_only_source = false;
    machine_refuse(m, OBJECT_GET, "/log/");
    for (int ms = 0; ms < 3000; ms += 100) {
        EXPECT(backup_writer_read_copy(m->writer, &damage, &copy) != STORE_COPY_NONE);
        world_run(100);
    }
    buf_put_u8(&m->f->said, 0);
    EXPECT(!strstr((const char *)m->f->said.p, "backup.repair_waiting"));
    world_end();
}

/* Returns the number of requests that the search has made. */
static int64_t expect_copy(struct machine *m, struct appended at, bool keeps_sending)
{
    struct store_damage damage = {at.log_offset, .is_certain = true};
    struct buf copy = BUF_EMPTY;
    int64_t gets = m->link.requests[OBJECT_GET];
    enum store_copy result;
    /* As in a failover group, the caller drives the repair. */
    m->writer->repair.is_only_source = false;
    for (int steps = 0;
         (result = backup_writer_read_copy(m->writer, &damage, &copy)) == STORE_COPY_LATER;
         steps++) {
        EXPECT(steps < 1000);
        if (keeps_sending) store_fixture_append(m->f, "Other", 0, "x");
        world_run(20);
    }
    EXPECT_EQ(result, STORE_COPY_FOUND);
    const uint8_t *log = sim_fs_peek(m->f->disk, "/store/commitlog/00000000000000000000").p;
    EXPECT(copy.n >= (size_t)at.size && !memcmp(copy.p, log + at.log_offset, (size_t)at.size));
    buf_done(&copy);
    return m->link.requests[OBJECT_GET] - gets;
}

enum { COPIED_RECORDS = 40 };

/* Each body holds a whole record, as that of a forwarded message can. */
static struct machine *with_nested_records(size_t object_bytes,
                                           struct appended out[static COPIED_RECORDS])
{
    uint8_t body[1000];
    struct machine *m = world_begin(1);
    struct message inner = store_fixture_message("Inner", 0, "x");
    struct message outer = store_fixture_message("T", 0, "");
    memset(body, '0', sizeof body);
    record_encode(&inner, &(struct record_place){7, 0, 1, &inner.born_host},
                  record_size(&inner, &inner.born_host), body + 100);
    outer.body = slice_of(body, sizeof body);
    machine_start(m);
    m->writer->object_bytes = object_bytes;
    for (size_t i = 0; i < COPIED_RECORDS; i++)
        EXPECT_OK(store_fixture_try(m->f, &outer, &out[i]));
    back_up(m, "T", 0);
    return m;
}

TEST(log_repair, a_binary_search_finds_each_record_whatever_the_bodies_hold)
{
    struct appended records[COPIED_RECORDS];
    struct machine *m = with_nested_records(2500, records);
    for (size_t i = 0; i < COPIED_RECORDS; i++)
        EXPECT(expect_copy(m, records[i], false) <= 6); /* Of 18 objects, it may span two. */
    world_end();
}

TEST(log_repair, finds_records_that_are_larger_than_the_objects)
{
    struct appended records[COPIED_RECORDS];
    struct machine *m = world_begin(1);
    char body[1001] = "";
    machine_start(m);
    m->writer->object_bytes = 500;
    for (size_t i = 0; i < COPIED_RECORDS; i++)
        records[i] = store_fixture_append(m->f, "T", 0, memset(body, '0', sizeof body - 1));
    back_up(m, "T", 0);
    for (size_t i = 0; i < COPIED_RECORDS; i++)
        expect_copy(m, records[i], false);
    world_end();
}

TEST(log_repair, a_restarted_writer_reads_copies_before_it_has_committed_a_point)
{
    struct appended records[COPIED_RECORDS];
    struct machine *m = with_nested_records(2500, records);
    machine_stop_writer(m);
    machine_refuse(m, OBJECT_PUT, "/");
    back_up(m, "T", 0);
    expect_copy(m, records[7], false);
    world_end();
}

TEST(log_repair, a_slow_search_goes_on_while_points_are_committed)
{
    struct appended records[COPIED_RECORDS];
    struct machine *m = with_nested_records(2500, records);
    int64_t point = backup_writer_status(m->writer).point;
    m->link.delay_ms = 1500;
    EXPECT(expect_copy(m, records[0], true) <= 6);
    EXPECT(backup_writer_status(m->writer).point > point);
    world_end();
}

static void spoil_log(struct machine *m, int64_t at)
{
    sim_fs_add_bad_sector(m->f->disk, "/store/commitlog/00000000000000000000", at);
}

TEST(log_repair, a_restart_gets_the_last_page_back_and_keeps_the_lineage)
{
    /* The last record lies in one page, or in two. */
    for (int i = 0; i < 16; i++) {
        int count = 10 + i / 4;
        struct machine *m = world_begin(1);
        m->reserved_ms = INT32_MAX;
        machine_start(m);
        machine_send(m, "T", count);
        world_run(2 * POINT_MS);
        int64_t lineage = m->identity.lineage;
        int64_t at = i & 1 ? store_last_record(m->f->store) : store_log_max(m->f->store) - 1;
        machine_stop_writer(m);
        (i & 2 ? store_fixture_kill : store_fixture_close)(m->f);
        spoil_log(m, at);
        for (int start = 0; start < 2; start++) {
            machine_start(m);
            world_run(3 * POINT_MS);
            EXPECT_EQ(m->identity.lineage, lineage);
            machine_stop_writer(m);
            store_fixture_close(m->f);
        }
        machine_start(m);
        machine_send(m, "T", 1);
        machine_expect(m, "T", 0, count + 1);
        world_run(2 * POINT_MS);
        machine_expect(restored((struct restore_options){0}), "T", 0, count + 1);
        world_end();
    }
}

TEST(log_repair, a_log_cut_at_a_bad_page_names_the_lineage_that_has_its_end)
{
    struct machine *m = world_begin(1);
    char id[BACKUP_ID_BYTES];
    m->reserved_ms = INT32_MAX;
    m->f->options.queue_flush_interval_ms = INT32_MAX; /* No checkpoint covers the records. */
    machine_start(m);
    machine_send(m, "T", 10);
    world_run(2 * POINT_MS);
    int64_t lineage = m->identity.lineage, at = store_last_record(m->f->store);
    snprintf(id, sizeof id, "%016" PRIx64, lineage);
    machine_stop_writer(m);
    store_fixture_kill(m->f);
    spoil_log(m, at);
    store_fixture_listen(m->f);
    machine_start(m);
    machine_send(m, "T", 10);
    world_run(3 * POINT_MS);
    store_fixture_expect_said(m->f, "skylark store restore --lineage %s", id);
    machine_expect(restored((struct restore_options){.lineage = lineage}), "T", 0, 10);
    world_end();
}

TEST(restore, a_point_that_ends_in_a_page_of_zeros_opens_and_reports_the_loss)
{
    for (int i = 0; i < 8; i++) {
        int count = 10 + i / 2;
        struct machine *m = world_begin(1);
        m->reserved_ms = INT32_MAX;
        store_fixture_open(m->f);
        machine_send(m, "T", count);
        world_run(POINT_MS);
        spoil_log(m, i & 1 ? store_last_record(m->f->store) : store_log_max(m->f->store) - 1);
        machine_start(m);
        world_run(5 * POINT_MS);
        store_fixture_listen(m->f);
        struct machine *copy = restored((struct restore_options){0});
        store_fixture_expect_said(m->f, "backup.restore_lacks_messages topic=\"T\" queue=0");
        store_fixture_expect_said(m->f, " end=%d ", count);
        struct buf body = BUF_EMPTY;
        for (int offset = 0; offset < count - 5; offset++)
            EXPECT_EQ(store_fixture_read(copy->f, "T", 0, offset, &body), READ_FOUND);
        int64_t next = store_fixture_max(copy->f, "T", 0);
        machine_send(copy, "T", 1);
        EXPECT_EQ(store_fixture_read(copy->f, "T", 0, next, &body), READ_FOUND);
        buf_done(&body);
        world_end();
    }
}

TEST(verify, names_each_corrupt_object_of_the_backup_and_the_tier)
{
    const char *key;
    size_t tiered = 0;
    struct machine *m = world_begin(1);
    machine_clean_eagerly(m, true);
    back_up(m, "T", 130);
    back_up(m, "T", 0);
    store_delete_topic(m->f->store, SLICE("T"));
    back_up(m, "U", 70);
    back_up(m, "U", 0);
    machine_stop_writer(m);
    store_fixture_close(m->f);
    for (size_t i = 0; (key = fake_bucket_key(test_bucket, "", i)); i++) {
        struct buf *bytes = fake_bucket_find(test_bucket, key);
        if (strstr(key, "/manifest")) continue; /* No point may name it. */
        tiered += strstr(key, "/tier/") != NULL;
        bytes->p[bytes->n - 1] ^= 1;
        expect_named(m, key);
        bytes->p[bytes->n - 1] ^= 1;
    }
    EXPECT(tiered > 3);
    world_end();
}

TEST(verify, names_a_missing_object_and_a_new_upload_repairs_the_newest_point)
{
    struct machine *m = world_begin(1);
    back_up(m, "T", 130);
    char *key = must_strdup(machine_key(m, BACKUP_LOG, 1));
    fake_bucket_delete(test_bucket, key);
    expect_named(m, key);
    err_t e = machine_restore(machine_new(), newest);
    EXPECT(e && strstr(err_text(e), key));
    err_free(e);
    free(key);
    backup_writer_renew(m->writer);
    world_run(POINT_MS);
    machine_expect(restored(newest), "T", 0, 130);
    world_end();
}

static struct machine *with_two_segments(void)
{
    struct machine *m = world_begin(1);
    machine_clean_eagerly(m, true);
    back_up(m, "T", 130);
    back_up(m, "T", 0);
    return m;
}

TEST(verify, counts_all_objects_and_reads_past_missing_ones_of_the_tier)
{
    struct machine *m = with_two_segments();
    machine_stop_writer(m);
    int missing = 0;
    for (; find_key("/data-0"); missing++)
        fake_bucket_delete(test_bucket, find_key("/data-0"));
    struct backup_verifier *verifier = machine_verify(m);
    const struct verify_report *report = backup_verifier_report(verifier);
    EXPECT_EQ(missing, 2);
    EXPECT_EQ(report->problem_count, missing);
    EXPECT(report->has_read_all && report->has_tier_problem);
    EXPECT_EQ(report->total_objects, report->objects);
    backup_verifier_free(verifier);
    world_end();
}

TEST(verify, gives_up_when_the_tier_cannot_be_read)
{
    struct machine *m = with_two_segments();
    machine_refuse(m, OBJECT_GET, "/data-0");
    struct backup_verifier *verifier = machine_verify(m);
    const struct verify_report *report = backup_verifier_report(verifier);
    EXPECT_EQ(report->problem_count, 1);
    EXPECT(!report->has_read_all && !report->has_tier_problem);
    backup_verifier_free(verifier);
    world_end();
}

static void fail_if_done(void *ctx)
{
    fail_msg("the verification %p has ended", ctx);
}

TEST(verify, can_be_stopped_while_later_objects_wait_for_an_earlier_one)
{
    struct machine *m = world_begin(1);
    struct backup_verifier *verifier = NULL;
    struct backup_source source = machine_source(m);
    back_up(m, "T", 130);
    machine_refuse(m, OBJECT_GET, machine_key(m, BACKUP_LOG, 0));
    EXPECT_OK(backup_verifier_start(&source, m->identity.lineage, fail_if_done, m, &verifier));
    world_run(1000);
    EXPECT_EQ(backup_verifier_report(verifier)->objects, 0);
    backup_verifier_free(verifier);
    world_run(20000);
    world_end();
}
