/* uploader_test.c: log files move to a fake bucket, and cleaning waits for that. */
#include "base/memory_budget.h"
#include "codec/stored/record.h"
#include "store/hold.h"
#include "store/keep.h"
#include "store/replica.h"
#include "store/tier.h"
#include "store/tier/tier_fixture.h"
#include "store/tier/upload.h"

#include <stdio.h>

enum { FILE_BYTES = 64 << 10, HOUR_MS = 3600000, QUEUE_OFFSET_AT = 20 };

#define FIRST_FILE "/store/commitlog/00000000000000000000"

struct rig {
    struct store_fixture *f;
    struct fake_bucket_link link;
    int64_t popped; /* An offset of T that is in flight, or -1. */
};

/* The log stays for an hour, and the tier for ten. Topic "Pad" keeps nothing. */
static void prepare(struct rig *r, uint64_t seed)
{
    *r = (struct rig){store_fixture_new(seed), {fake_bucket_new(seed), .delay_ms = 1}, -1};
    struct store_options *o = &r->f->options;
    o->lmq = true;
    o->lmq_max = 10;
    tier_fixture_attach(r->f, &r->link);
    o->clean.reserved_ms = HOUR_MS;
    o->clean.tier_reserved_ms = INT64_C(10) * HOUR_MS;
    o->clean.may_force = true;
}

static void list_popped(void *ctx)
{
    const struct rig *r = ctx;
    struct in_flight messages = {SLICE("G"), SLICE("T"), 0, r->popped, r->popped + 1};
    if (r->popped >= 0) store_hold_in_flight(r->f->store, &messages);
}

static void open_store(struct rig *r)
{
    store_fixture_open(r->f);
    store_reserve(r->f->store, SLICE("Pad"), 0);
    store_on_cleaning(r->f->store, list_popped, r);
}

static struct store_fixture *begin(struct rig *r, uint64_t seed)
{
    prepare(r, seed);
    open_store(r);
    return r->f;
}

static void pass(struct store_fixture *f, int64_t ms)
{
    for (; ms > 0; ms -= 10) {
        if (f->store && f->options.replication) store_confirm(f->store, store_log_max(f->store));
        tier_fixture_run(f, 10);
    }
}

static void pass_hours(struct store_fixture *f, int64_t hours)
{
    fake_tasks_advance(&f->tasks, hours * HOUR_MS);
    pass(f, 5000);
}

/* The cancelled calls of a closed store end on timers. */
static void stop(struct store_fixture *f, bool cuts_power)
{
    if (cuts_power) sim_fs_cut_power(f->disk);
    err_free(store_close(f->store));
    f->store = NULL;
    pass(f, 100);
    if (cuts_power) sim_fs_restart(f->disk);
}

static void end(struct rig *r)
{
    stop(r->f, false);
    store_fixture_free(r->f);
    fake_bucket_free(r->link.bucket);
}

/* Each body is its offset. Returns the place of the last one. */
static struct appended send_some(struct store_fixture *f, const char *topic, int count)
{
    struct appended last = {0};
    while (count--) {
        char body[24];
        snprintf(body, sizeof body, "%d", (int)store_next_offset(f->store, slice_text(topic), 0));
        last = store_fixture_append(f, topic, 0, body);
    }
    fake_tasks_settle(&f->tasks);
    return last;
}

static void end_file(struct store_fixture *f)
{
    char body[8000] = {0};
    memset(body, 'x', sizeof body - 1);
    while (store_fixture_append(f, "Pad", 0, body).log_offset % FILE_BYTES)
        pass(f, 10);
    pass(f, 2000);
}

static void fill_files(struct store_fixture *f, int files)
{
    while (files--) {
        send_some(f, "T", 10);
        end_file(f);
    }
}

/* Returns the number in the body at the offset, or -1. */
static int64_t read_number(struct store_fixture *f, const char *topic, int64_t offset)
{
    struct read_request request = {slice_text(topic), 0, offset, 1, 1, 100};
    struct read_result got;
    struct message m;
    int64_t number = -1;
    tier_fixture_read(f, &request, &got);
    if (got.slices)
        EXPECT(record_read(got.slice[0].bytes, &m) == RECORD_WHOLE &&
               slice_to_i64(m.body, &number));
    read_result_release(&got);
    return number;
}

static void expect_range(struct store_fixture *f, const char *topic, int64_t first, int64_t last)
{
    for (int64_t i = first; i <= last; i++)
        EXPECT_EQ(read_number(f, topic, i), i);
}

static bool is_blocked_by(const struct store_fixture *f, const char *name)
{
    struct log_hold holds[KEEPERS];
    for (size_t i = store_list_holds(f->store, holds); i-- > 0;) {
        if (!strcmp(holds[i].name, name)) return holds[i].is_blocking;
    }
    return false;
}

TEST(uploader, a_long_retention_costs_its_own_bytes_and_files_age_by_store_times)
{
    struct rig r;
    struct store_fixture *f = begin(&r, 1);
    sim_fs_set_time(f->disk, f->tasks.wall_ms + INT64_C(20) * HOUR_MS);
    store_reserve(f->store, SLICE("Long"), INT64_C(720) * HOUR_MS);
    send_some(f, "Long", 1);
    fill_files(f, 5);
    EXPECT_EQ(store_tier_status(f->store).log_end, 0);
    pass_hours(f, 20);
    EXPECT_EQ(store_log_min(f->store), 5 * FILE_BYTES);
    EXPECT_EQ(store_tier_status(f->store).segments, 1);
    EXPECT(store_tier_status(f->store).stored_bytes < 2000);
    expect_range(f, "Long", 0, 0);
    end(&r);
}

TEST(uploader, files_wait_for_the_tier_and_the_backup_and_a_full_disk_refuses_sends)
{
    struct rig r;
    struct store_fixture *f = begin(&r, 2);
    struct message m = store_fixture_message("T", 0, "x");
    fill_files(f, 3);
    store_keep_log(f->store, KEEPER_BACKUP, FILE_BYTES + 1);
    r.link.is_down = true;
    sim_fs_set_used(f->disk, 95);
    pass(f, 20000);
    EXPECT(store_log_min(f->store) == 0 && is_blocked_by(f, "tier") && !is_blocked_by(f, "backup"));
    EXPECT(store_upload_status(f->store).error && store_upload_status(f->store).due_bytes);
    EXPECT(r.link.requests[OBJECT_PUT] < 40);
    err_t e = store_fixture_try(f, &m, &(struct appended){0});
    EXPECT(e && strstr(err_text(e), "tiered storage"));
    EXPECT_ERR(e, ERR_DISK_FULL);
    r.link.is_down = false;
    pass(f, 20000);
    EXPECT(store_log_min(f->store) == FILE_BYTES && is_blocked_by(f, "backup"));
    EXPECT(!store_upload_status(f->store).error && !store_upload_status(f->store).due_bytes);
    store_keep_log(f->store, KEEPER_BACKUP, INT64_MAX);
    pass(f, 100);
    EXPECT_EQ(store_log_min(f->store), 3 * FILE_BYTES);
    expect_range(f, "T", 0, 29);
    end(&r);
}

TEST(uploader, the_key_drops_files_and_the_tier_goes_on_after_the_gap)
{
    struct rig r;
    prepare(&r, 3);
    struct store_fixture *f = r.f;
    f->options.clean.drops_not_uploaded = true;
    open_store(&r);
    fill_files(f, 1);
    pass_hours(f, 1);
    r.link.is_stalled = true;
    sim_fs_set_used(f->disk, 80);
    fill_files(f, 1);
    pass(f, 2000);
    EXPECT_EQ(store_log_min(f->store), FILE_BYTES);
    store_fixture_listen(f);
    size_t mapped = sim_fs_mapped(f->disk);
    sim_fs_set_used(f->disk, 86);
    pass(f, 3000);
    store_fixture_expect_said(f, "missing_from=tier log_from=65536 log_to=131072");
    EXPECT_EQ(store_upload_status(f->store).dropped_bytes, FILE_BYTES);
    EXPECT_EQ(sim_fs_mapped(f->disk), mapped - 1);
    r.link.is_stalled = false;
    sim_fs_set_used(f->disk, 80);
    fill_files(f, 1);
    pass(f, 5000);
    EXPECT_EQ(store_log_min(f->store), 3 * FILE_BYTES);
    expect_range(f, "T", 0, 9);
    expect_range(f, "T", 20, 29);
    end(&r);
}

TEST(uploader, queues_decide_the_offsets_and_lost_entries_lose_no_message)
{
    struct rig r;
    struct store_fixture *f = begin(&r, 4);
    sim_fs_flip(f->disk, FIRST_FILE, send_some(f, "Alone", 1).log_offset + QUEUE_OFFSET_AT + 7, 4);
    sim_fs_flip(f->disk, FIRST_FILE, send_some(f, "T", 3).log_offset + QUEUE_OFFSET_AT, 0x80);
    sim_fs_flip(f->disk, FIRST_FILE, send_some(f, "T", 3).log_offset + RECORD_HEAD_BYTES, 1);
    sim_fs_flip(f->disk, FIRST_FILE, send_some(f, "T", 3).log_offset + 1, 1);
    fill_files(f, 1);
    sim_fs_flip(f->disk, "/store/consumequeue/T/0/00000000000000000000", 6, 1);
    sim_fs_flip(f->disk, "/store/consumequeue/T/0/00000000000000000000", INT64_C(12) * 20, 0x80);
    store_fixture_evict(f);
    pass_hours(f, 1);
    EXPECT(store_log_min(f->store) == FILE_BYTES && store_counts(f->store).damaged == 2);
    expect_range(f, "Alone", 0, 0);
    for (int i = 0; i < 19; i++)
        EXPECT_EQ(read_number(f, "T", i), i == 5 || i == 8 ? -1 : i);
    end(&r);
}

TEST(uploader, a_record_with_a_corrupt_queue_id_leaves_a_gap_and_enters_no_other_queue)
{
    enum { QUEUE_ID_AT = 12 };
    struct rig r;
    struct store_fixture *f = begin(&r, 4);
    struct appended stray = {0};
    for (int i = 0; i < 6; i++)
        stray = store_fixture_append(f, "T", 1, "99");
    send_some(f, "T", 10);
    sim_fs_flip(f->disk, FIRST_FILE, stray.log_offset + QUEUE_ID_AT + 3, 1);
    end_file(f);
    pass_hours(f, 1);
    EXPECT_EQ(store_log_min(f->store), FILE_BYTES);
    expect_range(f, "T", 0, 9);
    end(&r);
}

TEST(uploader, the_only_record_of_a_queue_is_kept_although_its_entry_points_beside_it)
{
    struct rig r;
    struct store_fixture *f = begin(&r, 4);
    send_some(f, "T", 1);
    send_some(f, "Alone", 1);
    end_file(f);
    sim_fs_flip(f->disk, "/store/consumequeue/Alone/0/00000000000000000000", 7, 1);
    pass_hours(f, 1);
    EXPECT_EQ(store_log_min(f->store), FILE_BYTES);
    expect_range(f, "Alone", 0, 0);
    end(&r);
}

TEST(uploader, a_batch_keeps_its_offset_if_either_its_record_or_its_entry_misstates_it)
{
    enum { BATCHES = 3, ENTRY_BYTES = 46, ENTRY_OFFSET_AT = 28 };
    for (int64_t i = 0; i < 2 * (int64_t)BATCHES; i++) {
        struct rig r;
        struct store_fixture *f = begin(&r, 4);
        struct appended at[BATCHES];
        for (int n = 0; n < BATCHES; n++) {
            struct message batch = store_fixture_batch("B", 0, (char[]){(char)('0' + n), 0}, 5);
            EXPECT_OK(store_fixture_try(f, &batch, &at[n]));
        }
        end_file(f);
        if (i < BATCHES)
            sim_fs_flip(f->disk, FIRST_FILE, at[i].log_offset + QUEUE_OFFSET_AT + 7, 0x40);
        else
            sim_fs_flip(f->disk, "/store/batchconsumequeue/B/0/00000000000000000000",
                        (i - BATCHES) * ENTRY_BYTES + ENTRY_OFFSET_AT + 7, 0x40);
        pass_hours(f, 1);
        EXPECT_EQ(store_log_min(f->store), FILE_BYTES);
        for (int64_t n = 0; n < BATCHES; n++)
            EXPECT_EQ(read_number(f, "B", 5 * n), n);
        end(&r);
    }
}

TEST(uploader, a_store_time_in_the_far_future_delays_expiry_by_a_day_at_most)
{
    enum { STORE_TIME_AT = 56 };
    for (int is_corrupt = 0; is_corrupt < 2; is_corrupt++) {
        struct rig r;
        struct store_fixture *f = begin(&r, 4);
        int64_t log_offset = send_some(f, "T", 2).log_offset;
        if (is_corrupt) sim_fs_flip(f->disk, FIRST_FILE, log_offset + STORE_TIME_AT + 1, 1);
        fill_files(f, 1);
        pass_hours(f, 1);
        EXPECT_EQ(store_tier_status(f->store).segments, 1);
        pass_hours(f, 11);
        EXPECT_EQ(store_tier_status(f->store).segments, is_corrupt);
        pass_hours(f, 24);
        EXPECT_EQ(store_tier_status(f->store).segments, 0);
        end(&r);
    }
}

TEST(uploader, a_failing_upload_shows_its_error_during_each_retry_and_counts_its_buffers)
{
    struct rig r;
    struct store_fixture *f = begin(&r, 4);
    send_some(f, "T", 400);
    end_file(f);
    int64_t used = memory_used(MEMORY_MESSAGES);
    r.link.delay_ms = 500;
    r.link.is_down = true;
    pass_hours(f, 1);
    EXPECT(memory_used(MEMORY_MESSAGES) - used >= FILE_BYTES);
    for (int i = 0; i < 100; i++) {
        pass(f, 100);
        EXPECT(store_upload_status(f->store).error);
    }
    end(&r);
}

TEST(uploader, a_bad_sector_costs_only_the_records_in_its_page)
{
    struct rig r;
    struct store_fixture *f = begin(&r, 4);
    send_some(f, "T", 10);
    int64_t bad_at = send_some(f, "Other", 1).log_offset + 8192;
    while (send_some(f, "Other", 1).log_offset < bad_at + 4096)
        continue;
    send_some(f, "Later", 1);
    fill_files(f, 1);
    sim_fs_add_bad_sector(f->disk, FIRST_FILE, bad_at);
    pass_hours(f, 1);
    EXPECT(store_log_min(f->store) == FILE_BYTES && store_counts(f->store).damaged == 1);
    expect_range(f, "T", 0, 9);
    expect_range(f, "Later", 0, 0);
    end(&r);
}

static void on_repaired(void *ctx, err_t e, int64_t records)
{
    (void)ctx;
    EXPECT(!e && records == 1);
}

TEST(uploader, a_corrupt_record_waits_for_its_repair)
{
    struct rig r;
    struct buf copy = BUF_EMPTY;
    prepare(&r, 5);
    struct store_fixture *f = r.f;
    f->options.replication = STORE_FAILOVER;
    open_store(&r);
    store_enable_repair(f->store);
    store_tier_set_epoch(f->store, 1);
    struct appended at = send_some(f, "T", 2);
    fill_files(f, 1);
    buf_put(&copy, sim_fs_peek(f->disk, FIRST_FILE).p + at.log_offset, (size_t)at.size);
    sim_fs_flip(f->disk, FIRST_FILE, at.log_offset + RECORD_HEAD_BYTES, 1);
    pass_hours(f, 1);
    EXPECT(store_log_min(f->store) == 0 && store_upload_status(f->store).error);
    store_repair(f->store, at.log_offset, buf_slice(&copy), on_repaired, NULL);
    pass(f, 10000);
    EXPECT_EQ(store_log_min(f->store), FILE_BYTES);
    expect_range(f, "T", 0, 11);
    buf_done(&copy);
    end(&r);
}

TEST(uploader, each_kind_of_queue_moves_and_keeps_its_end_without_its_files)
{
    struct rig r;
    struct store_fixture *f = begin(&r, 6);
    struct message light = store_fixture_message("Gone", 0, "0");
    struct message batch = store_fixture_batch("B", 0, "7", 5);
    light.properties = SLICE("INNER_MULTI_DISPATCH\1%LMQ%a,%LMQ%a\2");
    EXPECT_OK(store_fixture_try(f, &light, &(struct appended){0}));
    for (int i = 0; i < 3; i++)
        EXPECT_OK(store_fixture_try(f, &batch, &(struct appended){0}));
    store_fixture_append(f, "T", 0, "99");
    send_some(f, "%RETRY%G", 2);
    send_some(f, "rmq_sys_skylark_state", 1);
    store_delete_topic(f->store, SLICE("Gone"));
    store_delete_topic(f->store, SLICE("T"));
    fill_files(f, 1);
    pass_hours(f, 1);
    stop(f, true);
    EXPECT_OK(fs_remove_tree(sim_fs_disk(f->disk), "/store/consumequeue"));
    EXPECT_OK(fs_remove_tree(sim_fs_disk(f->disk), "/store/batchconsumequeue"));
    open_store(&r);
    EXPECT_EQ(store_log_min(f->store), FILE_BYTES);
    EXPECT_EQ(send_some(f, "T", 1).queue_offset, 10);
    EXPECT_EQ(store_next_offset(f->store, SLICE("B"), 0), 15);
    expect_range(f, "T", 0, 10);
    expect_range(f, "%LMQ%a", 0, 0);
    expect_range(f, "%RETRY%G", 0, 1);
    EXPECT_EQ(read_number(f, "B", 14), 7);
    EXPECT_EQ(store_tier_topic_size(f->store, SLICE("Gone")).bytes, 0);
    EXPECT_EQ(store_tier_topic_size(f->store, SLICE("rmq_sys_skylark_state")).bytes, 0);
    end(&r);
}

TEST(uploader, a_popped_message_is_held_in_the_tier_and_not_in_the_log)
{
    struct rig r;
    struct store_fixture *f = begin(&r, 7);
    r.popped = 4;
    fill_files(f, 3);
    pass_hours(f, 20);
    pass_hours(f, 20);
    EXPECT_EQ(store_log_min(f->store), 3 * FILE_BYTES);
    expect_range(f, "T", 4, 29);
    r.popped = -1;
    pass(f, 2000);
    pass_hours(f, 1);
    EXPECT_EQ(store_fixture_min(f, "T", 0), 30);
    end(&r);
}

TEST(uploader, a_retention_that_is_raised_during_an_upload_counts)
{
    struct rig r;
    struct store_fixture *f = begin(&r, 8);
    store_reserve(f->store, SLICE("Short"), 1);
    send_some(f, "Short", 3);
    fill_files(f, 1);
    r.link.is_down = true;
    pass_hours(f, 1);
    store_reserve(f->store, SLICE("Short"), -1);
    r.link.is_down = false;
    pass(f, 20000);
    EXPECT_EQ(store_log_min(f->store), FILE_BYTES);
    expect_range(f, "Short", 0, 2);
    end(&r);
}

TEST(uploader, a_growing_log_does_not_wait_for_the_interval_or_the_journal)
{
    struct rig r;
    prepare(&r, 9);
    struct store_fixture *f = r.f;
    f->options.clean.interval_ms = f->options.queue_least.thorough_ms = HOUR_MS;
    f->options.journal_queues = 1;
    open_store(&r);
    pass(f, 2000);
    sim_fs_set_used(f->disk, 80);
    fill_files(f, 75);
    EXPECT(store_log_min(f->store) >= INT64_C(64) * FILE_BYTES);
    end(&r);
}

TEST(uploader, a_file_of_many_parts_moves_within_a_small_memory_budget)
{
    struct rig r;
    struct store_fixture *f = begin(&r, 11);
    send_some(f, "T", 400);
    end_file(f);
    memory_budget_set(128 << 10);
    r.link.is_stalled = true;
    int64_t used = memory_used(MEMORY_MESSAGES), puts = r.link.requests[OBJECT_PUT];
    pass_hours(f, 1);
    EXPECT_EQ(r.link.requests[OBJECT_PUT] - puts, 3);
    store_fixture_evict(f);
    memory_budget_set(0);
    r.link.is_stalled = false;
    pass(f, 5000);
    EXPECT(store_log_min(f->store) == FILE_BYTES && r.link.requests[OBJECT_PUT] - puts > 25);
    EXPECT_EQ(memory_used(MEMORY_MESSAGES), used);
    expect_range(f, "T", 0, 399);
    end(&r);
}

TEST(uploader, a_directory_on_the_same_disk_is_neither_filled_up_nor_far_ahead)
{
    struct rig r;
    prepare(&r, 10);
    struct store_fixture *f = r.f;
    f->options.tier.objects = (struct object_store_options){.directory = "/tier"};
    f->options.clean.hours = 0;
    open_store(&r);
    store_reserve(f->store, SLICE("Pad"), -1); /* A file with expired records would wait. */
    fill_files(f, 5);
    pass_hours(f, 1);
    EXPECT(store_log_min(f->store) == 0);
    EXPECT_EQ(store_tier_status(f->store).log_end, 2 * FILE_BYTES);
    sim_fs_set_used(f->disk, 97);
    pass(f, 5000);
    EXPECT_EQ(store_log_min(f->store), 2 * FILE_BYTES);
    EXPECT(strstr(store_upload_status(f->store).error, "tieredStoreFilePath"));
    sim_fs_set_used(f->disk, 80);
    pass(f, 10000);
    EXPECT_EQ(store_log_min(f->store), 5 * FILE_BYTES);
    expect_range(f, "T", 0, 49);
    end(&r);
}

TEST(uploader, a_file_with_expired_records_waits_until_it_is_due_and_then_stays_due)
{
    struct rig r;
    struct store_fixture *f = begin(&r, 10);
    struct clean_options by_day = f->options.clean;
    by_day.hours = 0;
    store_set_clean_rules(f->store, &by_day);
    fill_files(f, 5);
    pass_hours(f, 1);
    EXPECT_EQ(store_tier_status(f->store).log_end, 0);
    EXPECT_EQ(store_log_wanted_end(f->store), 0);
    r.link.is_stalled = true;
    store_set_clean_rules(f->store, &f->options.clean);
    pass(f, 3000);
    store_set_clean_rules(f->store, &by_day);
    pass(f, 3000);
    r.link.is_stalled = false;
    pass(f, 10000);
    EXPECT_EQ(store_log_min(f->store), 5 * FILE_BYTES);
    expect_range(f, "T", 0, 49);
    end(&r);
}

TEST(uploader, failing_requests_and_power_cuts_lose_nothing)
{
    for (uint64_t seed = 1; seed <= store_fixture_seeds(); seed++) {
        struct rig r;
        struct store_fixture *f = begin(&r, seed);
        fill_files(f, 5);
        r.link = (struct fake_bucket_link){r.link.bucket, .jitter_ms = 100, .error_percent = 15,
                                           .lost_reply_percent = 15};
        for (int64_t round = 0; round < 6; round++) {
            sim_fs_set_used(f->disk, 80);
            pass(f, ((int64_t)seed * 370 + round * 730) % 3000);
            stop(f, round % 3);
            open_store(&r);
        }
        r.link = (struct fake_bucket_link){r.link.bucket};
        pass_hours(f, 1);
        EXPECT_EQ(store_log_min(f->store), 5 * FILE_BYTES);
        expect_range(f, "T", 0, 49);
        end(&r);
    }
}
