#include "store/tier/tier_fixture.h"

#include "base/memory_budget.h"
#include "codec/stored/record.h"
#include "object_store/seal.h"
#include "store/replication/pair_fixture.h"
#include "store/tier/core.h"
#include "store/topic_retention.h"

#include <stdlib.h>

enum { MIB = 1 << 20, SMALL_CACHE_BYTES = 4 * MIB, DELAY_MS = 30 };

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
    free_store(f);
    EXPECT(fetch.is_done);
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
    read_result_release(&result);
    free_store(f);
}
