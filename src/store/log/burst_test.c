/* burst_test.c - what of a burst stays in memory (S17). The disk of these tests kills whoever touches what was evicted. */
#include "store/store_fixture.h"

#include <stdio.h>

enum { KEEP_BYTES = 64 << 10, BODY_BYTES = 1000, FAST_MS = 1, SLOW_MS = 200 };

/* Valid until the next call. */
static const char *body_of(int64_t offset)
{
    static char body[BODY_BYTES + 1];
    snprintf(body, sizeof body, "%0*d", BODY_BYTES, (int)offset);
    return body;
}

static struct store_fixture *opened(int64_t keep_bytes, bool sync_flush)
{
    struct store_fixture *f = store_fixture_new(1);
    f->options.log_file_bytes = 256 << 10;
    f->options.burst_cache_bytes = keep_bytes;
    f->options.sync_flush = sync_flush;
    store_fixture_open(f);
    return f;
}

static void write_messages(struct store_fixture *f, int count, int64_t pause_ms)
{
    for (int i = 0; i < count; i++) {
        store_fixture_append(f, "T", 0, body_of(f->stored));
        fake_tasks_settle(&f->tasks);
        fake_tasks_advance(&f->tasks, pause_ms);
    }
}

/* How many messages of [first, end) are in memory. Asking for their times makes nobody a reader. */
static int64_t in_memory(struct store_fixture *f, int64_t first, int64_t end)
{
    int64_t count = 0;
    for (int64_t offset = first; offset < end; offset++) {
        count += store_time_of(f->store, SLICE("T"), 0, offset) >= 0;
        store_forget_cold(f->store);
    }
    return count;
}

TEST(burst, its_newest_part_stays_in_memory_and_the_rest_is_read_from_the_disk)
{
    for (int sync_flush = 0; sync_flush < 2; sync_flush++) {
        struct store_fixture *f = opened(KEEP_BYTES, sync_flush);
        write_messages(f, 450, FAST_MS);   /* two files, and less than flushIntervalCommitLog */
        EXPECT_EQ(in_memory(f, 0, 370), 0);
        EXPECT_EQ(in_memory(f, 400, 450), 50);
        for (int i = 0; i < 450; i++) store_fixture_expect(f, "T", 0, i, body_of(i));
        store_fixture_free(f);
    }
}

TEST(burst, nothing_is_evicted_when_it_is_turned_off)
{
    struct store_fixture *f = opened(0, true);
    write_messages(f, 300, FAST_MS);
    EXPECT_EQ(in_memory(f, 0, 300), 300);
    store_fixture_free(f);
}

TEST(burst, what_came_slowly_stays_also_when_a_burst_follows)
{
    struct store_fixture *f = opened(KEEP_BYTES, true);
    write_messages(f, 200, SLOW_MS);
    write_messages(f, 300, FAST_MS);
    EXPECT_EQ(in_memory(f, 0, 190), 190);
    EXPECT_EQ(in_memory(f, 210, 400), 0);
    store_fixture_free(f);
}

TEST(burst, a_reader_who_keeps_up_never_waits_for_the_disk_and_does_not_end_it)
{
    struct store_fixture *f = opened(KEEP_BYTES, true);
    write_messages(f, 10, FAST_MS);
    for (int i = 0; i < 300; i++) {
        write_messages(f, 1, FAST_MS);
        store_fixture_expect(f, "T", 0, i, body_of(i));
    }
    EXPECT_EQ(f->fetches, 0);
    EXPECT_EQ(in_memory(f, 0, 200), 0);
    store_fixture_free(f);
}

TEST(burst, a_reader_who_falls_behind_finds_everything_in_memory_until_he_is_gone)
{
    struct store_fixture *f = opened(KEEP_BYTES, true);
    for (int i = 0; i < 100; i++) {
        write_messages(f, 4, FAST_MS);
        store_fixture_expect(f, "T", 0, i, body_of(i));
    }
    EXPECT_EQ(f->fetches, 0);
    write_messages(f, 400, 50);   /* still a burst, of twenty seconds */
    EXPECT_EQ(in_memory(f, 0, 590), 590);
    EXPECT_EQ(in_memory(f, 610, 700), 0);
    store_fixture_free(f);
}

TEST(burst, a_reader_of_the_disk_ends_it_only_when_he_is_less_than_a_file_behind)
{
    struct store_fixture *f = opened(KEEP_BYTES, true);
    write_messages(f, 400, FAST_MS);
    store_fixture_expect(f, "T", 0, 0, body_of(0));
    write_messages(f, 200, FAST_MS);
    EXPECT_EQ(in_memory(f, 400, 500), 0);
    store_fixture_expect(f, "T", 0, 450, body_of(450));
    write_messages(f, 200, FAST_MS);
    EXPECT_EQ(in_memory(f, 600, 800), 200);
    store_fixture_free(f);
}

/* A hundred messages in five seconds for each reader, each from its first one on; meanwhile so many are written for each that is read. */
static struct store_fixture *after_a_replay(const int64_t *firsts, size_t readers, int written)
{
    struct store_fixture *f = opened(KEEP_BYTES, true);
    write_messages(f, 900, FAST_MS);
    for (int i = 0; i < 100; i++) {
        for (size_t r = 0; r < readers; r++) store_fixture_expect(f, "T", 0, firsts[r] + i, body_of(firsts[r] + i));
        write_messages(f, written, 0);
        fake_tasks_advance(&f->tasks, 50);
        fake_tasks_settle(&f->tasks);
    }
    return f;
}

TEST(burst, what_a_reader_of_the_past_has_passed_leaves_memory)
{
    struct store_fixture *f = after_a_replay((int64_t[]){0}, 1, 1);
    EXPECT_EQ(in_memory(f, 0, 50), 0);
    EXPECT_EQ(in_memory(f, 90, 100), 10);
    store_fixture_free(f);
}

TEST(burst, it_stays_for_a_reader_who_follows_him)
{
    struct store_fixture *f = after_a_replay((int64_t[]){100, 0}, 2, 1);
    EXPECT_EQ(in_memory(f, 0, 50), 0);
    EXPECT_EQ(in_memory(f, 100, 200), 100);
    store_fixture_free(f);
}

TEST(burst, what_lies_between_two_single_reads_far_apart_stays)
{
    struct store_fixture *f = opened(KEEP_BYTES, true);
    write_messages(f, 900, FAST_MS);
    for (int i = 0; i < 200; i++) store_fixture_expect(f, "T", 0, i, body_of(i));
    write_messages(f, 20, 50);
    store_fixture_expect(f, "T", 0, 199, body_of(199));
    write_messages(f, 30, 50);
    EXPECT_EQ(in_memory(f, 0, 200), 200);
    store_fixture_free(f);
}

TEST(burst, it_stays_when_nothing_is_written)
{
    struct store_fixture *f = after_a_replay((int64_t[]){0}, 1, 0);
    EXPECT_EQ(in_memory(f, 0, 100), 100);
    store_fixture_free(f);
}

TEST(burst, what_a_slow_client_still_holds_is_not_evicted)
{
    struct store_fixture *f = opened(KEEP_BYTES, true);
    struct pinned held;
    write_messages(f, 1, FAST_MS);
    EXPECT_OK(store_record_at(f->store, 0, &held));
    write_messages(f, 200, FAST_MS);
    EXPECT_EQ(in_memory(f, 0, 100), 100);
    pin_release(&held);
    write_messages(f, 1, FAST_MS);
    EXPECT_EQ(in_memory(f, 0, 100), 0);
    store_fixture_free(f);
}

TEST(burst, a_store_may_be_closed_at_any_moment_of_it)
{
    for (int count = 60; count < 80; count++) {
        struct store_fixture *f = opened(KEEP_BYTES, false);
        write_messages(f, count, FAST_MS);
        store_fixture_append(f, "T", 0, body_of(count));
        fake_tasks_turn(&f->tasks);   /* jobs are given away, and have not run */
        store_fixture_close(f);
        sim_fs_warm(f->disk);
        store_fixture_open(f);
        store_fixture_expect(f, "T", 0, count, body_of(count));
        store_fixture_free(f);
    }
}
