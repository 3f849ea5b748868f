#include "store/store_fixture.h"

#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "os/random.h"

#include <stdio.h>
#include <stdlib.h>

/* Small index files, so that a few messages fill several. */
static struct store_fixture *begin_with(uint64_t seed, bool sync_flush, int32_t slots, int32_t entries)
{
    struct store_fixture *f = store_fixture_new(seed);
    f->options.sync_flush = sync_flush;
    f->options.index = true;
    f->options.index_slots = slots;
    f->options.index_entries = entries;
    store_fixture_open(f);
    return f;
}

static struct store_fixture *begin(uint64_t seed) { return begin_with(seed, true, 11, 40); }

static void append(struct store_fixture *f, const char *topic, const char *unique, const char *words)
{
    struct message m = store_fixture_message(topic, 0, "x");
    char text[256];
    snprintf(text, sizeof text, "UNIQ_KEY\1%s\2KEYS\1%s\2", unique, words);
    m.properties = slice_text(text);
    struct appended at;
    EXPECT_OK(store_fixture_try(f, &m, &at));
    fake_tasks_settle(&f->tasks);
}

struct found {
    bool told;
    size_t count;
    int64_t offset[FIND_MAX];   /* queue offsets */
};

static void on_found(void *ctx, struct store_found *found)
{
    struct found *out = ctx;
    out->told = true;
    out->count = found->count;
    for (size_t i = 0; i < found->count; i++) {
        struct message m;
        EXPECT_EQ(record_read(found->record[i].bytes, &m), RECORD_WHOLE);
        out->offset[i] = m.queue_offset;
        pin_release(&found->record[i]);
    }
}

static struct found find(struct store_fixture *f, const char *topic, const char *key, int32_t max)
{
    struct store_find what = {.topic = slice_text(topic), .key = slice_text(key), .end_ms = INT64_MAX, .max = max};
    struct found found = {.told = false};
    store_find(f->store, &what, on_found, &found);
    fake_tasks_settle(&f->tasks);
    EXPECT(found.told);
    return found;
}

TEST(find, a_message_is_found_by_its_unique_key_and_by_each_word_of_its_keys)
{
    struct store_fixture *f = begin(1);
    append(f, "T", "U1", "order7  customer9");
    append(f, "T", "U2", "order8 customer9");
    EXPECT_EQ(find(f, "T", "U1", 10).count, 1);
    EXPECT_EQ(find(f, "T", "order8", 10).offset[0], 1);
    struct found both = find(f, "T", "customer9", 10);
    EXPECT_EQ(both.count, 2);
    EXPECT_EQ(both.offset[0], 0);   /* in the order of the log */
    EXPECT_EQ(both.offset[1], 1);
    EXPECT_EQ(find(f, "T", "customer9", 1).offset[0], 1);   /* the newest, when there is room for one */
    EXPECT_EQ(find(f, "T", "customer", 10).count, 0);
    store_fixture_free(f);
}

TEST(find, topics_and_keys_whose_hashes_collide_are_told_apart)
{
    struct store_fixture *f = begin(2);
    append(f, "AaTopic", "U1", "BB");
    append(f, "BBTopic", "U2", "Aa");
    EXPECT_EQ(find(f, "AaTopic", "Aa", 10).count, 0);
    EXPECT_EQ(find(f, "AaTopic", "BB", 10).count, 1);
    EXPECT_EQ(find(f, "BBTopic", "BB", 10).count, 0);
    store_fixture_free(f);
}

TEST(find, a_damaged_record_is_not_found_and_is_counted_once)
{
    struct store_fixture *f = begin(2);
    append(f, "T", "U1", "word");
    append(f, "T", "U2", "word");
    store_fixture_close(f);
    sim_fs_flip(f->disk, "/store/commitlog/00000000000000000000", 88, 1);   /* the body of the first */
    store_fixture_open(f);
    for (int i = 0; i < 3; i++) EXPECT_EQ(find(f, "T", "word", 10).count, 1);
    EXPECT_EQ(find(f, "T", "U1", 10).count, 0);
    EXPECT_EQ(store_counts(f->store).damaged, 1);
    store_fixture_free(f);
}

static void fill(struct store_fixture *f, int from, int to)
{
    char unique[16], word[16];
    for (int i = from; i < to; i++) {
        snprintf(unique, sizeof unique, "U%d", i);
        snprintf(word, sizeof word, "w%d", i % 7);
        append(f, "T", unique, word);
    }
}

static void expect_all(struct store_fixture *f, int count)
{
    char unique[16];
    for (int i = 0; i < count; i++) {
        snprintf(unique, sizeof unique, "U%d", i);
        struct found one = find(f, "T", unique, 10);
        EXPECT_EQ(one.count, 1);
        EXPECT_EQ(one.offset[0], i);
    }
    EXPECT_EQ(find(f, "T", "w3", FIND_MAX).count, (size_t)(count + 3) / 7);
}

TEST(find, everything_is_found_through_restarts_kills_and_power_cuts)
{
    struct store_fixture *f = begin(3);
    fill(f, 0, 50);
    store_fixture_close(f);
    store_fixture_open(f);
    expect_all(f, 50);
    fill(f, 50, 90);
    store_fixture_kill(f);
    store_fixture_open(f);
    expect_all(f, 90);
    fill(f, 90, 120);
    store_fixture_cut_power(f);
    store_fixture_open(f);
    EXPECT_EQ(store_fixture_max(f, "T", 0), 120);
    expect_all(f, 120);
    store_fixture_free(f);
}

TEST(find, an_index_that_is_behind_the_log_says_from_where_it_catches_up)
{
    struct store_fixture *f = begin(3);
    fill(f, 0, 9);
    int64_t last = store_log_flushed(f->store);
    fill(f, 9, 10);
    store_fixture_close(f);
    f->options.index = false;
    store_fixture_open(f);
    fill(f, 10, 20);
    store_fixture_close(f);
    f->options.index = true;
    store_fixture_listen(f);
    store_fixture_open(f);
    expect_all(f, 20);
    store_fixture_expect_said(f, "index.behind_log log_offset=%lld ", (long long)last);
    store_fixture_close(f);
    store_fixture_listen(f);
    store_fixture_open(f);
    expect_all(f, 20);
    EXPECT(!f->said.n || !memmem(f->said.p, f->said.n, "index.", 6));
    store_fixture_free(f);
}

static void cut_short(void *fixture, const char *name)
{
    struct store_fixture *f = fixture;
    struct file *file;
    char path[128];
    snprintf(path, sizeof path, "%s/index/%s", f->options.root, name);
    EXPECT_OK(fs_open(sim_fs_disk(f->disk), path, FILE_WRITE, &file));
    EXPECT_OK(file_set_size(file, 10));
    file_close(file);
}

TEST(find, index_files_that_were_cut_short_are_named_and_built_again)
{
    struct store_fixture *f = begin(3);
    fill(f, 0, 10);
    store_fixture_close(f);
    EXPECT_OK(fs_list(sim_fs_disk(f->disk), "/store/index", cut_short, f));
    store_fixture_listen(f);
    store_fixture_open(f);
    expect_all(f, 10);
    store_fixture_expect_said(f, "index.file_removed path=\"/store/index/");
    store_fixture_expect_said(f, "index.behind_log log_offset=0 ");
    store_fixture_free(f);
}

TEST(find, new_files_follow_the_old_ones_after_the_clock_was_set_back_by_a_year)
{
    struct store_fixture *f = begin(3);
    fill(f, 0, 10);
    store_fixture_close(f);
    f->tasks.wall_ms -= INT64_C(365) * 24 * 3600 * 1000;
    store_fixture_open(f);
    fill(f, 10, 100);
    store_fixture_close(f);
    store_fixture_open(f);
    expect_all(f, 100);
    store_fixture_free(f);
}

TEST(find, random_stops_never_lose_a_key)
{
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct store_fixture *f = begin(seed);
        struct random r;
        random_init(&r, seed);
        int count = 0;
        for (int round = 0; round < 6; round++) {
            int more = (int)random_below(&r, 30);
            fill(f, count, count + more);
            count += more;
            switch (random_below(&r, 3)) {
            case 0: store_fixture_kill(f); break;
            case 1: store_fixture_cut_power(f); break;
            case 2: store_fixture_close(f); break;
            }
            store_fixture_open(f);
        }
        expect_all(f, count);
        store_fixture_free(f);
    }
}

TEST(find, an_index_that_cannot_be_written_holds_nobody_up_and_catches_up_later)
{
    struct store_fixture *f = begin(4);
    fill(f, 0, 5);
    expect_all(f, 5);
    sim_fs_fail(f->disk, SIM_SPACE | SIM_NAME, 1, true, ERR_DISK_FULL);   /* no further index file can be made */
    fill(f, 5, 60);
    EXPECT_EQ(f->failed, 0);
    sim_fs_heal(f->disk);
    fake_tasks_advance(&f->tasks, 6000);
    fake_tasks_settle(&f->tasks);
    expect_all(f, 60);
    store_fixture_free(f);
}

TEST(find, a_query_is_answered_from_the_older_files_while_the_newest_cannot_be_repaired)
{
    struct store_fixture *f = begin(1);
    fill(f, 0, 30);
    expect_all(f, 30);
    store_fixture_kill(f);
    store_fixture_open(f);
    sim_fs_fail(f->disk, SIM_WRITE, 1, true, ERR_DISK_FULL);
    fake_tasks_settle(&f->tasks);
    EXPECT_EQ(find(f, "T", "U0", 10).count, 1);
    sim_fs_heal(f->disk);
    expect_all(f, 30);
    store_fixture_free(f);
}

TEST(find, an_index_file_whose_sync_failed_is_built_again)
{
    for (uint64_t seed = 1; seed <= 40; seed++) {
        bool at_the_stop = seed % 2;
        struct store_fixture *f = begin(seed);
        int count = at_the_stop ? 5 : 30;   /* 30 fill more than one file */
        fill(f, 0, 1);
        expect_all(f, 1);   /* the first file is made */
        fill(f, 1, count);
        store_fixture_listen(f);
        sim_fs_fail(f->disk, SIM_SYNC, 1, false, ERR_IO);
        if (at_the_stop) {
            store_fixture_close(f);
            store_fixture_open(f);
        }
        for (int i = 0; i < 2; i++) {
            fake_tasks_advance(&f->tasks, i ? 6000 : 300);
            fake_tasks_settle(&f->tasks);
        }
        store_fixture_close(f);
        store_fixture_cut_power(f);
        store_fixture_open(f);
        expect_all(f, count);
        store_fixture_expect_said(f, "index.file_removed");
        store_fixture_free(f);
    }
}

/* The disk fails while keys are written, or while the store is closed. */
static void have_trouble(struct store_fixture *f, struct random *r)
{
    static const unsigned kinds[] = {SIM_WRITE, SIM_SYNC, SIM_SYNC, SIM_SPACE, SIM_NAME, SIM_CHANGES};
    unsigned ops = kinds[random_below(r, sizeof kinds / sizeof *kinds)];
    uint64_t nth = 1 + random_below(r, 6);
    sim_fs_fail(f->disk, ops, nth, random_below(r, 2), ERR_IO);
    for (uint32_t n = random_below(r, 4); n > 0; n--) {
        fake_tasks_advance(&f->tasks, random_below(r, 2) ? 300 : 5000);
        if (random_below(r, 2)) fake_tasks_run_ahead(&f->tasks);
        else fake_tasks_run_work(&f->tasks);
    }
    uint32_t way = random_below(r, 4);
    if (way < 2) {
        err_free(store_close(f->store));
        f->store = NULL;
        fake_tasks_settle(&f->tasks);
    }
    if (way % 2) store_fixture_cut_power(f);
    else store_fixture_kill(f);
}

static void expect_found_by(struct store_fixture *f, const struct message *m, struct slice property)
{
    char key[32];
    snprintf(key, sizeof key, "%.*s", SLICE_ARG(properties_get(m->properties, property)));
    struct found found = find(f, "T", key, FIND_MAX);
    size_t times = 0;
    for (size_t i = 0; i < found.count; i++) times += found.offset[i] == m->queue_offset;
    EXPECT_EQ(times, 1);
}

/* Whatever is served is found. Returns how many that are. */
static int expect_served_found(struct store_fixture *f)
{
    int served = 0;
    for (int64_t offset = 0; offset < store_fixture_max(f, "T", 0); offset++) {
        struct read_request r = {.topic = SLICE("T"), .offset = offset, .max_messages = 1, .max_bytes = 1, .max_scan = 1};
        struct read_result got;
        struct message m;
        store_fixture_read_all(f, &r, &got);
        if (got.status == READ_FOUND) {
            EXPECT_EQ(record_read(got.slice[0].bytes, &m), RECORD_WHOLE);
            expect_found_by(f, &m, SLICE("UNIQ_KEY"));
            expect_found_by(f, &m, SLICE("KEYS"));
            served++;
        }
        read_result_release(&got);
    }
    return served;
}

static void run_with_trouble(uint64_t seed)
{
    print_message("seed %llu\n", (unsigned long long)seed);
    bool sync_flush = seed % 3, wide = seed % 2;   /* header, slots and entries in sectors of their own */
    struct store_fixture *f = begin_with(seed, sync_flush, wide ? 1201 : 11, wide ? 100 : 40);
    struct random r;
    random_init(&r, seed);
    int count = 0;
    for (int round = 0; round < 4; round++) {
        int more = (int)random_below(&r, 20);
        fill(f, count, count + more);
        count += more;
        have_trouble(f, &r);
        store_fixture_open(f);
    }
    int served = expect_served_found(f);
    EXPECT(served == count || !sync_flush);
    store_fixture_free(f);
}

TEST(model, finds_every_key_whatever_the_disk_does)
{
    for (uint64_t seed = store_fixture_first_seed(), end = seed + store_fixture_seeds(); seed < end; seed++) run_with_trouble(seed);
}

TEST(find, what_lost_keys_in_that_model_does_no_more)
{
    run_with_trouble(411);    /* a crash: slots are on disk, their entries and the header are not */
    run_with_trouble(2957);   /* the same behind a good stop at which the index failed */
    run_with_trouble(111);    /* the index is ahead of the log */
    run_with_trouble(6941);   /* entries from before a repair come back */
    run_with_trouble(4353);   /* a record that is torn in its keys is served a start later */
}
