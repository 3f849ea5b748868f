#include "store/tier/tier_fixture.h"

#include "base/memory_budget.h"
#include "codec/delay_levels.h"
#include "codec/stored/record.h"
#include "object_store/seal.h"
#include "store/replication/pair_fixture.h"
#include "store/tier/core.h"
#include "store/topic_retention.h"

#include <stdlib.h>

enum { KIB = 1 << 10, MIB = 1 << 20, SMALL_CACHE_BYTES = 4 * MIB, DELAY_MS = 30 };

static struct fake_bucket_link bucket_link;

static struct store_fixture *prepare_store(int64_t file_bytes, int64_t cache_bytes)
{
    struct store_fixture *f = store_fixture_new(1);
    tier_fixture_attach(f, &bucket_link);
    f->options.log_file_bytes = file_bytes;
    f->options.max_message_bytes = (int32_t)file_bytes;
    f->options.tier.cache_bytes = cache_bytes;
    f->options.index = true;
    f->options.index_slots = f->options.index_entries = 10000;
    return f;
}

static struct store_fixture *open_store(int64_t file_bytes, int64_t cache_bytes)
{
    bucket_link = (struct fake_bucket_link){.bucket = fake_bucket_new(1)};
    struct store_fixture *f = prepare_store(file_bytes, cache_bytes);
    store_fixture_open(f);
    return f;
}

static void free_store(struct store_fixture *f)
{
    store_fixture_free(f);
    fake_bucket_free(bucket_link.bucket);
}

static void append(struct store_fixture *f, const char *topic, int queues, int each, int64_t bytes)
{
    char *body = memset(must_alloc((size_t)bytes), 'x', (size_t)bytes);
    for (int i = 0; i < queues * each; i++) {
        struct appended appended;
        struct message message = store_fixture_message(topic, i % queues, "");
        message.body = slice_of(body, (size_t)bytes);
        EXPECT_OK(store_fixture_try(f, &message, &appended));
        if (i % 64 == 0) fake_tasks_settle(&f->tasks);
    }
    free(body);
}

/* Moves topic T to the tier. Topic Local has its last message in the local log. */
static void fill(struct store_fixture *f, int queues, int each, int64_t bytes)
{
    append(f, "T", queues, each, bytes);
    fake_tasks_settle(&f->tasks);
    int64_t file_bytes = f->options.log_file_bytes;
    append(f, "Local", 1, 2, (file_bytes - store_log_max(f->store) % file_bytes) / 2);
    tier_fixture_offload(f);
}

static struct read_request request_at(int32_t queue_id, int64_t offset)
{
    return (struct read_request){SLICE("T"), queue_id, offset, 32, 256 << 10, 800, NULL};
}

/* Checks and releases a result, and returns the next offset. */
static int64_t take_result(const struct read_request *request, struct read_result *result)
{
    struct message message;
    int64_t offset = request->offset;
    EXPECT(result->status == READ_FOUND && result->slices == 1);
    struct slice all = result->slice[0].bytes;
    for (size_t at = 0; at < all.n; at += record_total_size(all.p + at)) {
        EXPECT_EQ(record_read(slice_of(all.p + at, all.n - at), &message), RECORD_WHOLE);
        EXPECT(record_body_intact(&message) && message.queue_id == request->queue_id);
        EXPECT_EQ(message.queue_offset, offset++);
    }
    EXPECT_EQ(result->next_offset, offset);
    read_result_release(result);
    return offset;
}

static void expect_messages(struct store_fixture *f, int32_t queue_id, int64_t from, int64_t end)
{
    struct read_result result;
    for (struct read_request r = request_at(queue_id, from); r.offset < end;) {
        tier_fixture_read(f, &r, &result);
        r.offset = take_result(&r, &result);
    }
}

static void start_read(struct store_fixture *f, struct tier_fixture_fetch *out)
{
    struct read_request request = request_at(0, 0);
    struct read_result result;
    store_read(f->store, &request, &result);
    EXPECT(store_needs_tier(f->store) && result.next_offset == 0 && result.min_offset == 0);
    tier_fixture_start(f, out);
}

static void expect_failure(struct store_fixture *f, const char *text)
{
    struct tier_fixture_fetch fetch;
    int64_t begin_ms;
    do {
        begin_ms = f->tasks.mono_ms;
        start_read(f, &fetch);
        tier_fixture_await(f, &fetch.is_done);
    } while (!fetch.error[0]);
    if (!strstr(fetch.error, text)) fail_msg("the error lacks \"%s\": %s", text, fetch.error);
    EXPECT(f->tasks.mono_ms - begin_ms >= STORE_FETCH_RETRY_MS);
}

static void expect_needs_tier(struct store_fixture *f)
{
    EXPECT(store_needs_tier(f->store));
    store_forget_cold(f->store);
}

static void expect_all_reads_to_fail(struct store_fixture *f)
{
    struct pinned record;
    struct store_entry entry;
    for (int i = 0; i < 3; i++)
        expect_failure(f, "cannot read the tier");
    EXPECT_EQ(store_fixture_min(f, "T", 0), 0);
    EXPECT_ERR(store_record_at(f->store, 0, &record), ERR_NOT_IN_MEMORY);
    expect_needs_tier(f);
    store_entries(f->store, SLICE("T"), 0, 0, 1, &entry);
    expect_needs_tier(f);
    store_time_of(f->store, SLICE("T"), 0, 5);
    expect_needs_tier(f);
    struct store_find find = {
        .topic = SLICE("T"), .key = SLICE("k"), .end_ms = INT64_MAX, .max = 1};
    EXPECT(tier_fixture_find(f, &find).error);
    find.is_local = true;
    EXPECT(!tier_fixture_find(f, &find).error);
}

TEST(tier_read, an_unreachable_bucket_never_looks_like_expiry)
{
    struct store_fixture *f = open_store(MIB / 8, 0);
    int64_t store_ms = f->tasks.wall_ms;
    fill(f, 1, 300, 1000);
    bucket_link.is_down = true;
    store_fixture_close(f);
    store_fixture_open(f);
    expect_all_reads_to_fail(f);
    EXPECT_EQ(store_time_near(f->store, SLICE("T"), 0, 299), store_ms);
    EXPECT_EQ(store_tier_oldest_ms(f->store), store_ms);
    EXPECT_EQ(store_offset_by_time(f->store, SLICE("T"), 0, store_ms + 1, BOUNDARY_LOWER), 300);
    EXPECT(!store_is_recent(f->store, SLICE("T"), 0, 299) && !store_is_cold(f->store));
    store_wait_for_disk(f->store, true);
    store_time_of(f->store, SLICE("T"), 0, 5);
    EXPECT(store_needs_tier(f->store));
    store_wait_for_disk(f->store, false);
    EXPECT(!store_is_cold(f->store) && !store_counts(f->store).tier_corrupt_reads);
    bucket_link.is_down = false;
    expect_messages(f, 0, 0, 300);
    free_store(f);
}

static bool admits_every_third(void *calls, const struct object_call *call)
{
    return !call->size || ++*(int *)calls % 3 == 0;
}

TEST(tier_read, a_failed_download_is_repeated_and_a_stop_ends_its_pause)
{
    int calls = 0;
    struct tier_fixture_fetch fetch;
    struct store_fixture *f = open_store(MIB / 8, 0);
    fill(f, 1, 20, 30000);
    bucket_link.admits = admits_every_third;
    bucket_link.ctx = &calls;
    start_read(f, &fetch);
    tier_fixture_await(f, &fetch.is_done);
    EXPECT(calls >= 3 && !fetch.error[0] && !store_counts(f->store).tier_read_errors);
    bucket_link.admits = NULL;
    bucket_link.is_down = true;
    start_read(f, &fetch);
    tier_fixture_run(f, 200);
    EXPECT(!fetch.is_done);
    store_fixture_close(f);
    EXPECT(fetch.is_done);
    EXPECT_EQ(fake_tasks_timers(&f->tasks), 0);
    free_store(f);
}

TEST(tier_read, a_stalled_bucket_delays_no_local_read_and_no_stop)
{
    struct tier_fixture_fetch fetches[40];
    struct store_fixture *f = open_store(MIB / 8, 0);
    fill(f, 1, 300, 1000);
    store_fixture_append(f, "T", 0, "new");
    tier_fixture_run(f, 2000);
    bucket_link.is_stalled = true;
    expect_failure(f, "not ended in time");
    for (int i = 0; i < 40; i++)
        start_read(f, &fetches[i]);
    EXPECT(store_counts(f->store).tier_reads == 1);
    store_fixture_evict(f);
    store_fixture_expect(f, "T", 0, 300, "new");

    struct pinned bytes;
    store_fixture_evict(f);
    store_time_of(f->store, SLICE("T"), 0, 5);
    EXPECT(store_needs_tier(f->store));
    EXPECT(!store_read_log(f->store, store_log_min(f->store), 100, &bytes));
    store_fixture_fetch(f);

    store_fetch_cancel(&fetches[0].fetch);
    store_fixture_close(f);
    EXPECT(!fetches[0].is_done && strstr(fetches[39].error, "closing"));
    free_store(f);
}

enum harm { HARM_DELETE, HARM_FLIP, HARM_EMPTY, HARMS };

static void harm_and_restore(uint32_t object, enum harm harm)
{
    char key[OBJECT_KEY_BYTES];
    struct buf intact = BUF_EMPTY;
    struct store_fixture *f = open_store(MIB / 4, 0);
    fill(f, 1, 300, 1000);
    store_fixture_listen(f);
    tier_object_key(f->store, &tier_segment_at(f->store, 0)->id, object, key);
    struct buf *stored = fake_bucket_find(bucket_link.bucket, key);
    buf_put_slice(&intact, buf_slice(stored));
    if (harm == HARM_FLIP) stored->p[SEAL_HEAD_BYTES + 9] ^= 1;
    if (harm == HARM_EMPTY) stored->n = 0;
    if (harm == HARM_DELETE) fake_bucket_delete(bucket_link.bucket, key);
    expect_failure(f, key);
    EXPECT(store_counts(f->store).tier_corrupt_reads > 0);
    EXPECT(strstr(store_counts(f->store).tier_read_error, key));
    store_fixture_expect_said(f, "tier.object_corrupt object=\"%s\"", key);
    expect_messages(f, 0, object == 0 && harm == HARM_FLIP ? 70 : 250, 300);
    fake_bucket_put(bucket_link.bucket, key, buf_slice(&intact));
    expect_messages(f, 0, 0, 300);
    buf_done(&intact);
    free_store(f);
}

TEST(tier_read, a_bad_object_is_named_and_read_again_once_restored)
{
    for (enum harm harm = HARM_DELETE; harm < HARMS; harm++) {
        harm_and_restore(0, harm);
        harm_and_restore(SEGMENT_INDEX_OBJECT, harm);
    }
}

TEST(tier_read, a_topic_that_is_created_again_has_none_of_its_old_messages)
{
    struct pinned record;
    struct store_fixture *f = open_store(MIB / 8, 0);
    for (int count = 300; count > 100; count -= 100) {
        int64_t expected_ms = f->tasks.wall_ms, store_ms;
        fill(f, 1, count, 1000);
        do {
            store_ms = store_time_of(f->store, SLICE("T"), 0, 5);
        } while (tier_fixture_retry(f));
        EXPECT_EQ(store_ms, expected_ms);
        expect_messages(f, 0, 0, count);
        store_delete_topic(f->store, SLICE("T"));
        EXPECT_EQ(store_fixture_max(f, "T", 0), 0);
        do {
            err_t e = store_record_at(f->store, 0, &record);
            EXPECT_ERR(e, store_is_cold(f->store) ? ERR_NOT_IN_MEMORY : ERR_NOT_FOUND);
        } while (tier_fixture_retry(f));
    }
    free_store(f);
}

TEST(tier_read, a_retention_rule_hides_only_what_has_expired)
{
    struct buf body = BUF_EMPTY;
    struct store_fixture *f = open_store(MIB / 8, 0);
    store_set_retention(f->store, SLICE("T"), (struct retention_rule){.reserved_ms = 60000});
    fill(f, 1, 300, 1000);
    append(f, "T", 1, 1, 10);
    tier_fixture_run(f, 30000);
    expect_messages(f, 0, 0, 301);
    append(f, "T", 1, 1, 10);
    bucket_link.is_down = true;
    tier_fixture_run(f, 40000);
    EXPECT_EQ(store_fixture_min(f, "T", 0), 301);
    EXPECT_EQ(store_fixture_read(f, "T", 0, 0, &body), READ_OFFSET_TOO_SMALL);
    free_store(f);
}

TEST(tier_read, messages_dropped_on_a_full_disk_are_a_gap_that_readers_pass)
{
    struct read_result result;
    struct read_request request = request_at(0, 100);
    struct store_fixture *f = open_store(MIB / 8, 0);
    struct clean_options dropping = f->options.clean;
    dropping.drops_not_uploaded = dropping.may_force = true;
    dropping.force_percent = -1;
    fill(f, 1, 100, 1000);
    bucket_link.is_down = true;
    store_set_clean_rules(f->store, &dropping);
    fill(f, 1, 100, 1000);
    bucket_link.is_down = false;
    store_set_clean_rules(f->store, &f->options.clean);
    for (int round = 0; round < 2; round++) {
        if (round) fill(f, 1, 100, 1000);
        expect_messages(f, 0, 0, 100);
        tier_fixture_read(f, &request, &result);
        EXPECT(result.status == READ_MESSAGE_GONE && result.next_offset == 200);
    }
    expect_messages(f, 0, 200, 300);
    free_store(f);
}

static void count_topic(void *count, struct slice topic)
{
    (void)topic;
    ++*(int *)count;
}

TEST(tier_read, a_new_replica_fails_reads_until_it_has_the_manifest)
{
    struct tier_position position;
    struct read_result result;
    int topics = 0;
    bucket_link = (struct fake_bucket_link){.bucket = fake_bucket_new(1)};
    struct pair p = {prepare_store(MIB / 8, 0), prepare_store(MIB / 8, 0)};
    p.leader->options.replication = p.replica->options.replication = STORE_CLASSIC;
    p.replica->options.is_replica = true;
    store_fixture_open(p.leader);
    store_fixture_open(p.replica);
    store_fixture_append(p.leader, "Idle", 0, "only in the tier");
    store_fixture_append(p.leader, "rmq_sys_internal", 0, "gone");
    fill(p.leader, 2, 150, 1000);
    store_fixture_append(p.leader, "rmq_sys_internal", 0, "local");
    append(p.leader, "T", 1, 1, 10);
    pair_copy(p, MIB);

    tier_fixture_run(p.replica, 100);
    EXPECT_EQ(store_fixture_min(p.replica, "T", 0), 0);
    expect_all_reads_to_fail(p.replica);
    struct read_request unknown = request_at(1, 5);
    store_read(p.replica->store, &unknown, &result);
    expect_needs_tier(p.replica);
    EXPECT_EQ(store_fixture_min(p.replica, "rmq_sys_internal", 0), 1);

    EXPECT(store_tier_position(p.leader->store, &position));
    store_tier_follow(p.replica->store, position);
    expect_messages(p.replica, 0, 0, 151);
    expect_messages(p.replica, 1, 0, 150);
    EXPECT_EQ(store_fixture_max(p.replica, "T", 1), 150);
    store_each_topic(p.replica->store, count_topic, &topics);
    EXPECT_EQ(topics, 4);
    store_fixture_free(p.replica);
    free_store(p.leader);
}

/* --- Memory and requests --- */

/* Reads a queue to its end, from the callbacks of its fetches. */
struct consumer {
    struct store_fetch fetch;
    struct store *store;
    struct read_request request;
    uint64_t peak_bytes;
    bool is_done;
};

static void consume(struct store_fetch *fetch)
{
    struct consumer *c = LIST_OWNER(fetch, struct consumer, fetch);
    struct read_result result;
    EXPECT(!fetch->error);
    for (;; c->request.offset = take_result(&c->request, &result)) {
        store_read(c->store, &c->request, &result);
        uint64_t bytes = store_counts(c->store).tier_cache_bytes;
        if (bytes > c->peak_bytes) c->peak_bytes = bytes;
        if (store_is_cold(c->store) || result.status == READ_OFFSET_AT_END) break;
    }
    c->is_done = !store_is_cold(c->store);
    if (!c->is_done) store_fetch(c->store, fetch);
}

/* Reads all queues at once, and returns how many requests that took in a row. */
static int64_t consume_all(struct store_fixture *f, int queues, uint64_t max_bytes)
{
    struct consumer *all = must_zero((size_t)queues * sizeof *all);
    int64_t begin_ms = f->tasks.mono_ms;
    bucket_link.delay_ms = DELAY_MS;
    for (int i = 0; i < queues; i++) {
        all[i] = (struct consumer){
            .fetch.done = consume, .store = f->store, .request = request_at(i, 0)};
        consume(&all[i].fetch);
    }
    for (int i = 0; i < queues; i++) {
        tier_fixture_await(f, &all[i].is_done);
        EXPECT(all[i].peak_bytes <= max_bytes);
    }
    free(all);
    return (f->tasks.mono_ms - begin_ms) / DELAY_MS;
}

TEST(tier_read, more_readers_than_blocks_all_finish_within_the_memory_limit)
{
    struct store_fixture *f = open_store(8 * MIB, SMALL_CACHE_BYTES);
    fill(f, 150, 2, 50000);
    consume_all(f, 150, SMALL_CACHE_BYTES);
    tier_fixture_run(f, 121000);
    EXPECT_EQ(store_counts(f->store).tier_cache_bytes, 0);
    expect_messages(f, 0, 0, 2);
    free_store(f);
}

TEST(tier_read, the_cache_stays_small_while_the_memory_budget_is_short)
{
    struct store_fixture *f = open_store(8 * MIB, 0);
    fill(f, 2, 160, 50000);
    memory_budget_set(256 * MIB);
    memory_count(MEMORY_TABLES, 80 * MIB);
    consume_all(f, 2, 12 * MIB);
    memory_count(MEMORY_TABLES, -80 * MIB);
    memory_budget_set(0);
    EXPECT(store_counts(f->store).tier_read_bytes < 20 * MIB);
    free_store(f);
}

TEST(tier_read, records_larger_than_the_cache_are_read_one_at_a_time)
{
    struct store_fixture *f = open_store(16 * MIB, SMALL_CACHE_BYTES);
    fill(f, 3, 1, 5 * MIB);
    consume_all(f, 3, 7 * MIB);
    free_store(f);
}

TEST(tier_read, a_request_that_starts_again_ends_although_it_exceeds_the_cache)
{
    enum { COUNT = 100 };
    struct store_fixture *f = open_store(8192, SMALL_CACHE_BYTES);
    fill(f, COUNT, 1, 5000);
    do {
        EXPECT(f->fetches < 10 * COUNT);
        for (int i = 0; i < COUNT && !store_is_cold(f->store); i++)
            EXPECT(store_time_of(f->store, SLICE("T"), i, 0) > 0 || store_is_cold(f->store));
    } while (tier_fixture_retry(f));
    free_store(f);
}

TEST(tier_read, downloads_run_ahead_of_a_consumer_across_segments)
{
    for (int queues = 1; queues <= 8; queues += 7) {
        struct store_fixture *f = open_store(2 * MIB, 0);
        fill(f, queues, 4000 / queues, 10000);
        /* Without read-ahead, each of the 20 segments takes three requests or more. */
        EXPECT(consume_all(f, queues, 128 * MIB) < 20);
        EXPECT(store_counts(f->store).tier_read_bytes < 42 * MIB);
        free_store(f);
    }
}

TEST(tier_read, blocks_that_were_read_through_are_reused_before_the_cache_grows)
{
    struct store_fixture *f = open_store(4 * MIB, 0);
    fill(f, 10, 80, 50000);
    for (int i = 0; i < 10; i++)
        expect_messages(f, i, 0, 80);
    EXPECT(store_counts(f->store).tier_cache_bytes < 36 * MIB);
    free_store(f);
}

static uint64_t count_requests(int queues, int stride)
{
    struct store_fixture *f = open_store(16 * MIB, 0);
    fill(f, queues, 16000 / queues, 900);
    for (int i = 0; i < queues; i++)
        expect_messages(f, i * stride % queues, 0, 16000 / queues);
    uint64_t requests = store_counts(f->store).tier_reads;
    free_store(f);
    return requests;
}

TEST(tier_read, small_queues_share_requests_in_any_order)
{
    uint64_t few = count_requests(8, 1);
    EXPECT(count_requests(2000, 1) <= 2 * few);
    EXPECT(count_requests(2000, 617) <= 2 * few);
}

TEST(tier_read, an_unreadable_queue_file_hides_no_tiered_message)
{
    for (int has_rule = 0; has_rule < 2; has_rule++) {
        struct store_fixture *f = open_store(64 << 10, 0);
        fill(f, 1, 3, 1000);
        store_fixture_close(f);
        store_fixture_open(f);
        if (has_rule) store_set_retention(f->store, SLICE("T"), (struct retention_rule){3600000});
        tier_fixture_run(f, 2000);
        sim_fs_fail(f->disk, SIM_OPEN | SIM_READ, 1, true, ERR_IO);
        EXPECT_EQ(store_min_offset(f->store, SLICE("T"), 0), 0);
        sim_fs_heal(f->disk);
        expect_messages(f, 0, 0, 3);
        free_store(f);
    }
}

TEST(tier_read, a_reader_is_not_sent_back_while_queue_entries_cannot_be_written)
{
    struct store_fixture *f = open_store(64 << 10, 0);
    struct read_result result;
    append(f, "Local", 1, 1, 10);
    sim_fs_fail(f->disk, SIM_OPEN, 1, true, ERR_IO);
    append(f, "T", 1, 1, 10);
    EXPECT_EQ(store_max_offset(f->store, SLICE("T"), 0), 0);
    for (struct read_request r = request_at(0, 1); r.offset <= 2; r.offset++) {
        store_read(f->store, &r, &result);
        EXPECT_EQ(result.next_offset, r.offset == 1 ? 1 : 0);
    }
    sim_fs_heal(f->disk);
    tier_fixture_run(f, 3000);
    expect_messages(f, 0, 0, 1);
    free_store(f);
}

TEST(tier_read, log_files_go_although_a_topic_was_recreated_after_a_failed_sync)
{
    struct store_fixture *f = open_store(64 << 10, 0);
    append(f, "T", 1, 5, 10);
    fake_tasks_settle(&f->tasks);
    sim_fs_fail(f->disk, SIM_OPEN, 1, true, ERR_IO);
    pair_checkpoint(f);
    sim_fs_heal(f->disk);
    store_delete_topic(f->store, SLICE("T"));
    fake_tasks_settle(&f->tasks);
    fill(f, 1, 2, 10);
    expect_messages(f, 0, 0, 2);
    free_store(f);
}

TEST(tier_read, a_read_says_how_far_its_last_record_is_behind_the_end_of_the_log)
{
    struct store_fixture *f = open_store(MIB, SMALL_CACHE_BYTES);
    struct read_request request = request_at(0, 0);
    struct read_result result;
    fill(f, 1, 10, 100);
    tier_fixture_read(f, &request, &result);
    EXPECT_EQ(result.messages, 10);
    EXPECT_EQ(result.behind_bytes, store_log_max(f->store) - (int64_t)result.bytes);
    EXPECT(!result.far_behind);
    read_result_release(&result);
    free_store(f);
}

/* --- Single records --- */

TEST(tier_read, a_record_of_several_blocks_takes_one_request_and_one_wait_after_its_index)
{
    struct pinned record;
    struct store_fixture *f = open_store(MIB / 2, 0);
    err_t e = NULL;
    fill(f, 1, 1, 200000);
    do {
        err_free(e);
        e = store_record_at(f->store, 0, &record);
    } while (tier_fixture_retry(f));
    EXPECT_OK(e);
    EXPECT_EQ(record.bytes.n, record_total_size(record.bytes.p));
    EXPECT_EQ(f->fetches, 2);
    EXPECT_EQ(store_counts(f->store).tier_reads, 2);
    /* The download's buffer counts beside the blocks. */
    EXPECT(store_counts(f->store).tier_cache_bytes > 2 * record.bytes.n);
    pin_release(&record);
    free_store(f);
}

TEST(tier_read, a_result_has_no_more_than_the_bytes_asked_for)
{
    struct store_fixture *f = open_store(MIB / 8, 0);
    struct read_request request = request_at(0, 0);
    struct read_result result;
    fill(f, 1, 20, 1000);
    request.max_bytes = 3500;
    tier_fixture_read(f, &request, &result);
    EXPECT_EQ(take_result(&request, &result), 3);
    free_store(f);
}

TEST(tier_read, a_time_is_estimated_from_the_offset_without_a_request)
{
    struct store_fixture *f = open_store(MIB / 8, 0);
    int64_t first_ms = f->tasks.wall_ms;
    for (int i = 0; i < 4; i++) {
        append(f, "T", 1, 1, 10);
        tier_fixture_run(f, 100);
    }
    fill(f, 1, 1, 10);
    for (int64_t offset = 0; offset <= 4; offset++)
        EXPECT_EQ(store_time_near(f->store, SLICE("T"), 0, offset), first_ms + 100 * offset);
    EXPECT_EQ(store_counts(f->store).tier_reads, 0);
    free_store(f);
}

TEST(tier_read, a_delayed_message_keeps_its_due_time_after_the_levels_have_changed)
{
    struct store_fixture *f = open_store(MIB / 8, 0);
    struct message message = store_fixture_message(DELAY_LEVELS_TOPIC, 0, "x");
    struct store_entry entry = {0};
    int64_t due_ms = f->tasks.wall_ms + delay_levels_ms(&delay_levels_default, 1);
    message.delay_level = 1;
    EXPECT_OK(store_fixture_try(f, &message, &(struct appended){0}));
    fill(f, 1, 1, 10);
    store_fixture_close(f);
    f->options.delay_levels = (struct delay_levels){1, {77000}};
    store_fixture_open(f);
    do {
        store_entries(f->store, SLICE(DELAY_LEVELS_TOPIC), 0, 0, 1, &entry);
    } while (tier_fixture_retry(f));
    EXPECT_EQ(entry.tag_hash, due_ms);
    free_store(f);
}

TEST(tier_read, a_search_by_key_asks_8_segments_at_once_and_finds_each_message_once)
{
    enum { SEGMENTS = 16 };
    struct store_fixture *f = open_store(8 * KIB, 0);
    struct store_find find = {SLICE("T"), SLICE("k"), .end_ms = INT64_MAX, .max = FIND_MAX};
    struct message message = store_fixture_message("T", 0, "x");
    message.properties = SLICE("KEYS\1k\2");
    for (int i = 0; i < SEGMENTS; i++) {
        EXPECT_OK(store_fixture_try(f, &message, &(struct appended){0}));
        append(f, "T", 1, 1, 5000);
    }
    fill(f, 1, 1, 10);
    bucket_link.delay_ms = DELAY_MS;
    int64_t begin_ms = f->tasks.mono_ms;
    struct store_found found = tier_fixture_find(f, &find);
    EXPECT_EQ(found.count, SEGMENTS);
    for (size_t i = 0; i < found.count; i++) {
        EXPECT_EQ(record_queue_offset(found.record[i].bytes.p), 2 * i);
        pin_release(&found.record[i]);
    }
    /* One segment after the other would take two requests each. */
    EXPECT((f->tasks.mono_ms - begin_ms) / DELAY_MS <= 6);
    free_store(f);
}

/* --- The cache --- */

/* Returns whether the read had to wait. */
static bool read_one(struct store_fixture *f, int32_t queue_id, int64_t offset)
{
    struct read_request request = request_at(queue_id, offset);
    struct read_result result;
    int fetches = f->fetches;
    request.max_messages = 1;
    tier_fixture_read(f, &request, &result);
    take_result(&request, &result);
    return f->fetches > fetches;
}

TEST(tier_cache, a_long_sequential_read_does_not_evict_the_blocks_of_scattered_ones)
{
    struct store_fixture *f = open_store(8 * MIB, SMALL_CACHE_BYTES);
    append(f, "T", 9, 3, 20000);
    fill(f, 1, 120, 50000);
    for (int round = 0; round < 2; round++) {
        if (round) expect_messages(f, 0, 0, 100);
        int waits = 0;
        for (int32_t id = 1; id < 9; id++)
            waits += read_one(f, id, 1);
        EXPECT_EQ(waits == 0, round);
    }
    free_store(f);
}

TEST(tier_cache, keeps_what_was_read_until_it_has_been_idle_for_two_minutes)
{
    struct store_fixture *f = open_store(MIB, 0);
    fill(f, 4, 4, 50000);
    for (int32_t id = 0; id < 4; id++)
        read_one(f, id, 0);
    for (int32_t id = 0; id < 4; id++)
        EXPECT(!read_one(f, id, 0));
    EXPECT(store_counts(f->store).tier_cache_bytes > 4 * (uint64_t)TIER_BLOCK_BYTES);
    for (int minutes = 0; minutes < 2; minutes++)
        fake_tasks_advance(&f->tasks, 60000);
    tier_fixture_run(f, 100);
    EXPECT_EQ(store_counts(f->store).tier_cache_bytes, 0);
    free_store(f);
}

/* --- Read-ahead --- */

/* The downloads of readers. */
static struct traffic {
    int data_requests, other_requests;
    int64_t data_bytes, largest_bytes;
} traffic;

static bool count_traffic(void *ctx, const struct object_call *call)
{
    (void)ctx;
    if (call->method != OBJECT_GET || !call->size) return true;
    bool is_data = strstr(call->key, "/data-");
    traffic.data_requests += is_data;
    traffic.other_requests += !is_data;
    traffic.data_bytes += is_data ? call->size : 0;
    if (call->size > traffic.largest_bytes) traffic.largest_bytes = call->size;
    return true;
}

static void watch_traffic(void)
{
    traffic = (struct traffic){0};
    bucket_link.delay_ms = DELAY_MS;
    bucket_link.admits = count_traffic;
}

static int64_t requested_blocks(void)
{
    return traffic.data_bytes / (TIER_BLOCK_BYTES + SEAL_OVERHEAD_BYTES);
}

/* Takes one result, and then spends the time of so many requests on it. */
static void take_step(struct store_fixture *f, struct read_request *request, int requests)
{
    struct read_result result;
    tier_fixture_read(f, request, &result);
    request->offset = take_result(request, &result);
    tier_fixture_run(f, (int64_t)requests * DELAY_MS);
}

/* Messages of this body take an eighth of a block. */
enum { EIGHTH_BODY_BYTES = TIER_BLOCK_BYTES / 8 - 102 };

TEST(tier_ahead, a_first_read_gets_only_its_result_and_later_ones_16_times_what_was_read)
{
    struct store_fixture *f = open_store(4 * MIB, 64 * MIB);
    struct read_request request = request_at(0, 0);
    fill(f, 1, 480, EIGHTH_BODY_BYTES);
    watch_traffic();
    request.max_messages = 8;
    take_step(f, &request, 3);
    EXPECT_EQ(requested_blocks(), 2); /* The queue does not begin with a block. */
    for (int64_t blocks_read = 2; blocks_read <= 3; blocks_read++) {
        take_step(f, &request, 3);
        EXPECT(llabs(requested_blocks() - 16 * blocks_read) <= 4);
    }
    free_store(f);
}

TEST(tier_ahead, a_first_read_of_several_blocks_takes_one_request_for_all_its_records)
{
    struct store_fixture *f = open_store(MIB, 64 * MIB);
    struct read_request request = request_at(0, 0);
    fill(f, 1, 100, EIGHTH_BODY_BYTES);
    watch_traffic();
    request.max_messages = 100;
    take_step(f, &request, 3);
    EXPECT_EQ(request.offset, 32); /* Four blocks, which is max_bytes. */
    EXPECT_EQ(requested_blocks(), 5);
    EXPECT_EQ(traffic.data_requests, 1);
    free_store(f);
}

TEST(tier_ahead, a_steady_consumer_waits_only_at_its_start_and_gets_whole_downloads)
{
    struct store_fixture *f = open_store(8 * MIB, 16 * MIB);
    struct read_request request = request_at(0, 0);
    fill(f, 1, 1000, EIGHTH_BODY_BYTES);
    watch_traffic();
    while (request.offset < 1000)
        take_step(f, &request, 1);
    EXPECT_EQ(f->fetches, 2); /* For the index, and for the first records. */
    EXPECT_EQ(requested_blocks(), 126);
    /* The 16 downloads share a quarter of the cache, so each has four blocks. */
    EXPECT_EQ(traffic.largest_bytes / TIER_BLOCK_BYTES, 4);
    EXPECT_EQ(traffic.data_requests, 32);
    free_store(f);
}

TEST(tier_ahead, a_fast_consumer_has_the_indexes_of_later_segments_before_it_needs_them)
{
    struct store_fixture *f = open_store(MIB / 8, 64 * MIB);
    fill(f, 1, 600, EIGHTH_BODY_BYTES);
    watch_traffic();
    int64_t segments = store_tier_status(f->store).segments;
    /* Without read-ahead, each segment takes three requests in a row. */
    EXPECT(consume_all(f, 1, 64 * MIB) <= segments / 3);
    EXPECT_EQ(traffic.data_requests, segments);
    EXPECT_EQ(traffic.other_requests, 2 * segments);
    free_store(f);
}

TEST(tier_ahead, indexes_are_requested_further_ahead_than_records_but_within_a_bound)
{
    struct store_fixture *f = open_store(MIB / 2, 64 * MIB);
    struct read_request request = request_at(0, 0);
    fill(f, 1, 750, EIGHTH_BODY_BYTES);
    watch_traffic();
    request.max_messages = 4;
    /* Each read widens the window by one segment. A segment has an index and a queue table. */
    for (int64_t reads = 1; reads <= 3; reads++) {
        take_step(f, &request, 4);
        EXPECT_EQ(traffic.other_requests, 2 * (3 * reads - 2));
    }
    free_store(f);
}

TEST(tier_ahead, a_long_index_in_several_parts_is_read_ahead_too)
{
    enum { COUNT = 12000 };
    struct store_fixture *f = open_store(2 * MIB, 64 * MIB);
    struct read_request request = request_at(0, 0);
    append(f, "T", 1, COUNT - 1, 10);
    memory_budget_set(8 * MIB); /* A part's tables get a sixteenth. */
    fill(f, 1, 1, 10);
    memory_budget_set(0);
    EXPECT_EQ(tier_segment_at(f->store, 0)->index_objects, 3);
    watch_traffic();
    request.max_messages = request.max_scan = 500;
    int64_t begin_ms = f->tasks.mono_ms;
    while (request.offset < COUNT)
        take_step(f, &request, 0);
    EXPECT((f->tasks.mono_ms - begin_ms) / DELAY_MS <= 8);
    EXPECT(traffic.other_requests <= 3 * 3);
    free_store(f);
}

/* Returns how many blocks have been requested beyond those that the consumer has then read. */
static int64_t measure_window(struct store_fixture *f, int32_t queue_id)
{
    struct read_request request = request_at(queue_id, 0);
    watch_traffic();
    request.max_messages = 8;
    while (request.offset < 32)
        take_step(f, &request, 3);
    return requested_blocks() - request.offset / 8;
}

TEST(tier_ahead, active_consumers_share_two_fifths_of_the_cache)
{
    struct store_fixture *f = open_store(8 * MIB, SMALL_CACHE_BYTES);
    fill(f, 3, 240, EIGHTH_BODY_BYTES);
    /* The cache has 47 blocks beside its downloads. */
    int64_t alone = measure_window(f, 0);
    EXPECT(alone >= 16 && alone <= 19);
    EXPECT_EQ(measure_window(f, 1), alone / 2);
    tier_fixture_run(f, 5000);
    EXPECT_EQ(measure_window(f, 2), alone);
    free_store(f);
}

TEST(tier_ahead, consumers_of_two_queues_and_at_two_offsets_of_one_each_get_their_own)
{
    struct store_fixture *f = open_store(8 * MIB, 64 * MIB);
    struct read_request requests[] = {request_at(0, 200), request_at(1, 200), request_at(0, 0)};
    fill(f, 2, 400, EIGHTH_BODY_BYTES);
    watch_traffic();
    int fetches = 0;
    for (int round = 0; round < 20; round++) {
        if (round == 2) fetches = f->fetches;
        for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
            requests[i].max_messages = 8;
            take_step(f, &requests[i], 1);
        }
    }
    EXPECT_EQ(f->fetches, fetches);
    EXPECT(traffic.data_requests <= 12);
    free_store(f);
}

TEST(tier_ahead, leaves_two_of_the_16_downloads_to_readers_that_wait)
{
    struct store_fixture *f = open_store(8 * MIB, 8 * MIB);
    struct read_request request = request_at(0, 0);
    struct read_result result;
    struct tier_fixture_fetch fetch;
    fill(f, 2, 480, EIGHTH_BODY_BYTES);
    take_step(f, &request, 3);
    uint64_t reads = store_counts(f->store).tier_reads;
    bucket_link.is_stalled = true;
    store_read(f->store, &request, &result);
    take_result(&request, &result);
    EXPECT_EQ(store_counts(f->store).tier_reads - reads, 14);
    request = request_at(1, 400);
    store_read(f->store, &request, &result);
    tier_fixture_start(f, &fetch);
    EXPECT_EQ(store_counts(f->store).tier_reads - reads, 15);
    free_store(f);
}

/* Reads from so many queues of one block each, and returns the blocks that a distant one takes. */
static int64_t read_after_others(int32_t others, int64_t pause_ms)
{
    struct store_fixture *f = open_store(2 * MIB, 16 * MIB);
    fill(f, 31, 8, EIGHTH_BODY_BYTES);
    for (int32_t id = 0; id < others; id++)
        read_one(f, id, 0);
    tier_fixture_run(f, pause_ms);
    watch_traffic();
    read_one(f, 26, 0);
    free_store(f);
    return requested_blocks();
}

TEST(tier_ahead, among_16_active_readers_of_small_queues_a_miss_gets_a_whole_download)
{
    EXPECT_EQ(read_after_others(15, 0), 1);
    EXPECT_EQ(read_after_others(16, 0), 4);
    EXPECT_EQ(read_after_others(16, 5000), 1);
}

TEST(tier_ahead, a_miss_between_blocks_that_were_used_requests_as_many_of_its_neighbours)
{
    struct store_fixture *f = open_store(2 * MIB, 64 * MIB);
    fill(f, 28, 8, EIGHTH_BODY_BYTES);
    watch_traffic();
    for (int32_t id = 0; id < 15; id++)
        read_one(f, id, 0);
    EXPECT_EQ(traffic.data_requests, 4); /* Of 1, 2, 4 and 8 blocks. */
    EXPECT_EQ(requested_blocks(), 15);
    watch_traffic();
    read_one(f, 27, 0);
    EXPECT_EQ(requested_blocks(), 1 + 4); /* Four used ones lie within a download of it. */
    free_store(f);
}
