/* The sizes of topics, their limits, and the cutoffs that the tier is given. */
#include "store/cleaning/cutoff.h"
#include "store/hold.h"
#include "store/store_fixture.h"
#include "store/topic_retention.h"

enum { HOUR_MS = 3600000, QUEUES = 3, SENDS_MAX = 1000, BODY_MAX = 3000 };

/* All that was sent to topic T. */
struct model {
    struct store_fixture *f;
    struct appended sent[SENDS_MAX];
    int32_t queue_ids[SENDS_MAX];
    size_t count;
    uint64_t random;
    struct retention_rule rule;
};

static uint32_t roll(struct model *m, uint32_t sides)
{
    m->random = m->random * 6364136223846793005ULL + 1442695040888963407ULL;
    return (uint32_t)(m->random >> 33) % sides;
}

static struct store_fixture *new_fixture(uint64_t seed)
{
    struct store_fixture *f = store_fixture_new(seed);
    f->options.queue_file_entries = 10;
    f->options.sync_flush = true;
    f->options.clean = (struct clean_options){.interval_ms = 10000,
                                              .reserved_ms = HOUR_MS,
                                              .hours = (1U << 24) - 1,
                                              .used_percent = 75,
                                              .force_percent = 85,
                                              .full_percent = 90,
                                              .batch = 10};
    sim_fs_set_time(f->disk, f->tasks.wall_ms);
    return f;
}

static void run_rounds(struct store_fixture *f)
{
    for (int i = 0; i < 6; i++) {
        fake_tasks_advance(&f->tasks, 10000);
        fake_tasks_settle(&f->tasks);
    }
    sim_fs_set_time(f->disk, f->tasks.wall_ms);
}

static void send_some(struct model *m)
{
    for (uint32_t left = 1 + roll(m, 30); left; left--, m->count++) {
        char body[BODY_MAX + 1] = {0};
        memset(body, 'x', 1 + roll(m, BODY_MAX));
        m->queue_ids[m->count] = (int32_t)roll(m, QUEUES);
        m->sent[m->count] = store_fixture_append(m->f, "T", m->queue_ids[m->count], body);
        store_fixture_append(m->f, "Other", 0, body);
        fake_tasks_settle(&m->f->tasks);
    }
}

/* A message is readable exactly if it is in the log, and the newer ones do not fill the limit. */
static void expect_model(struct model *m)
{
    int64_t bytes = 0;
    for (size_t i = m->count; i--;) {
        bool is_kept = m->sent[i].log_offset >= store_log_min(m->f->store) &&
                       (!m->rule.max_bytes || bytes < m->rule.max_bytes);
        EXPECT_EQ(m->sent[i].queue_offset >= store_fixture_min(m->f, "T", m->queue_ids[i]),
                  is_kept);
        if (is_kept) bytes += m->sent[i].size;
    }
    EXPECT_EQ(store_topic_size(m->f->store, SLICE("T")).local_bytes, bytes);
}

static void disturb(struct model *m)
{
    switch (roll(m, 8)) {
    case 0:
        store_fixture_close(m->f);
        store_fixture_open(m->f);
        break;
    case 1:
        store_fixture_kill(m->f);
        store_fixture_open(m->f);
        break;
    case 2:
        store_delete_topic(m->f->store, SLICE("T"));
        m->count = 0;
        break;
    case 3: store_fixture_evict(m->f); break;
    default: fake_tasks_advance(&m->f->tasks, HOUR_MS / 3);
    }
    store_set_retention(m->f->store, SLICE("T"), m->rule);
}

TEST(sizes, follow_sends_limits_cleaning_restarts_and_deletions)
{
    for (uint64_t seed = 0; seed < 12; seed++) {
        struct model m = {new_fixture(seed), .random = seed, .rule = {-1, seed % 3 * 20000}};
        m.f->options.journal_queues = (int32_t)(seed % 2);
        store_fixture_open(m.f);
        for (int step = 0; step < 25; step++) {
            send_some(&m);
            disturb(&m);
            run_rounds(m.f);
            expect_model(&m);
        }
        EXPECT(store_log_min(m.f->store) > 0);
        store_fixture_free(m.f);
    }
}

TEST(sizes, a_failed_read_hides_nothing_within_the_limit)
{
    for (uint64_t nth = 1; nth < 40; nth++) {
        struct model m = {new_fixture(nth), .random = 1, .rule = {-1, 20000}};
        store_fixture_open(m.f);
        while (m.count < 40)
            send_some(&m);
        store_fixture_close(m.f);
        store_fixture_open(m.f);
        EXPECT_EQ(store_topic_size(m.f->store, SLICE("T")).local_bytes, -1);
        store_set_retention(m.f->store, SLICE("T"), m.rule);
        sim_fs_fail(m.f->disk, SIM_ANY & ~SIM_SYNC, 3 * nth, false, ERR_IO);
        run_rounds(m.f);
        sim_fs_heal(m.f->disk);
        run_rounds(m.f);
        expect_model(&m);
        store_fixture_free(m.f);
    }
}

TEST(sizes, a_corrupt_size_in_a_queue_entry_deletes_nothing)
{
    struct store_fixture *f = new_fixture(1);
    struct file *file;
    store_fixture_open(f);
    for (int i = 0; i < 9; i++)
        store_fixture_append(f, "T", 0, "small");
    store_fixture_close(f);
    const char *path = "/store/consumequeue/T/0/00000000000000000000";
    EXPECT_OK(fs_open(sim_fs_disk(f->disk), path, FILE_WRITE, &file));
    EXPECT_OK(file_write_at(file, 5 * 20 + 8, "\x40", 1)); /* 1 GiB in the sixth entry */
    file_close(file);
    store_fixture_open(f);
    store_set_retention(f->store, SLICE("T"), (struct retention_rule){-1, 20000});
    run_rounds(f);
    EXPECT_EQ(store_fixture_min(f, "T", 0), 0);
    store_fixture_free(f);
}

TEST(sizes, a_higher_limit_shows_what_is_still_there)
{
    struct model m = {new_fixture(1), .rule = {-1, 1}};
    m.f->options.queue_file_entries = SENDS_MAX;
    store_fixture_open(m.f);
    while (m.count < 40)
        send_some(&m);
    for (; m.rule.max_bytes < 100000; m.rule.max_bytes += 25000) {
        store_set_retention(m.f->store, SLICE("T"), m.rule);
        run_rounds(m.f);
        expect_model(&m);
    }
    store_fixture_free(m.f);
}

static void list_nothing_yet(void *store)
{
    store_hold_everything(store, "a test");
}

static void list_offsets(void *store)
{
    store_keep_unconsumed(store, SLICE("Owed"), 0, 7);
    store_keep_unconsumed(store, SLICE("Owed"), 0, 9);
}

static bool expires(struct store_fixture *f, const char *topic, int32_t queue_id, int64_t end)
{
    struct cutoff cutoff = cutoff_of_queue(f->store, slice_text(topic), queue_id);
    return cutoff_expires(&cutoff, 0, 0, end);
}

TEST(cutoff, nothing_expires_before_the_rules_and_offsets_are_known)
{
    struct store_fixture *f = new_fixture(1);
    f->options.awaits_hold = true;
    store_fixture_open(f);
    store_fixture_append(f, "T", 0, "old");
    store_reserve(f->store, SLICE("T"), 0);
    store_set_retention(f->store, SLICE("Owed"), (struct retention_rule){.until_consumed = true});
    for (int stage = 0; stage < 2; stage++) {
        run_rounds(f);
        EXPECT(!cutoff_is_known(f->store) && !expires(f, "T", 0, 1));
        EXPECT_EQ(store_fixture_min(f, "T", 0), 0);
        store_on_cleaning(f->store, stage ? list_offsets : list_nothing_yet, f->store);
    }
    run_rounds(f);
    EXPECT(cutoff_is_known(f->store) && expires(f, "T", 0, 1));
    EXPECT_EQ(store_fixture_min(f, "T", 0), 1);
    EXPECT(expires(f, "Owed", 0, 7) && !expires(f, "Owed", 0, 8) && !expires(f, "Owed", 1, 1));
    uint64_t version = cutoff_version(f->store);
    store_reserve(f->store, SLICE("T"), HOUR_MS);
    EXPECT(cutoff_version(f->store) != version);
    store_fixture_free(f);
}
