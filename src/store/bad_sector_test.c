/* bad_sector_test.c: one unreadable page costs at most its own records. tests/platforms/bad-sector
 * has such cases on real kernels. */
#include "store/replication/pair_fixture.h"

#include "codec/stored/record.h"

#include <stdio.h>

#define LOG "/store/commitlog/00000000000000000000"
#define QUEUE "/store/consumequeue/T/0/00000000000000000000"

enum { PAGE = 4096, MESSAGES = 700, BAD_AT = 5 * PAGE, FILE_BYTES = 256 << 10, RETRIES_MS = 3000 };

struct scene {
    struct store_fixture *f;
    int64_t starts[MESSAGES + 1];
    int64_t bad_at; /* Of the log's bad page; -PAGE if there is none. */
};

static void configure(struct store_fixture *f)
{
    f->options.log_file_bytes = FILE_BYTES;
    f->options.queue_file_entries = 2000;
    f->options.sync_flush = f->options.index = true;
    f->options.index_slots = 2000;
    f->options.index_entries = 2000;
}

static struct scene fill(struct store_fixture *f)
{
    struct scene s = {.f = f, .bad_at = -PAGE};
    for (int i = 0; i < MESSAGES; i++) {
        s.starts[i] = store_log_max(f->store);
        pair_append(f, "T", 0, 1);
    }
    s.starts[MESSAGES] = store_log_max(f->store);
    return s;
}

static struct scene start(void)
{
    struct store_fixture *f = store_fixture_new(1);
    configure(f);
    store_fixture_open(f);
    return fill(f);
}

static void spoil_log(struct scene *s, int64_t at)
{
    s->bad_at = at - at % PAGE;
    sim_fs_add_bad_sector(s->f->disk, LOG, at);
}

static bool is_lost(const struct scene *s, int i)
{
    return s->starts[i] < s->bad_at + PAGE && s->starts[i + 1] > s->bad_at;
}

static void ignore_fetch(struct store_fetch *fetch)
{
    (void)fetch;
}

static void fetch_with_retries(struct store_fixture *f)
{
    struct store_fetch fetch = {.done = ignore_fetch};
    store_fetch(f->store, &fetch);
    fake_tasks_settle(&f->tasks);
    for (int ms = 0; fetch.job && ms < RETRIES_MS; ms += 1000) {
        fake_tasks_advance(&f->tasks, 1000);
        fake_tasks_settle(&f->tasks);
    }
    EXPECT(!fetch.job);
}

struct reader {
    struct store_fetch fetch;
    struct store *store;
    struct read_request request;
    int32_t messages;
    bool is_done;
};

/* It reads again inside the callback, as the broker does. */
static void read_one(struct store_fetch *fetch)
{
    struct reader *r = LIST_OWNER(fetch, struct reader, fetch);
    struct read_result got;
    store_read(r->store, &r->request, &got);
    r->messages = got.messages;
    read_result_release(&got);
    r->is_done = !store_is_cold(r->store);
    if (!r->is_done) store_fetch(r->store, fetch);
}

static bool is_served(struct store_fixture *f, int64_t offset)
{
    struct reader r = {.fetch = {.done = read_one}, .store = f->store};
    r.request = (struct read_request){
        .topic = SLICE("T"), .offset = offset, .max_messages = 1, .max_bytes = 1, .max_scan = 1};
    read_one(&r.fetch);
    for (int i = 0; i < 10 && !r.is_done; i++) {
        fake_tasks_advance(&f->tasks, 1000);
        fake_tasks_settle(&f->tasks);
    }
    EXPECT(r.is_done);
    return r.messages;
}

static void expect_rest_and_end(struct scene *s)
{
    for (int i = 0; i < MESSAGES; i++)
        EXPECT_EQ(is_served(s->f, i), !is_lost(s, i));
    pair_append(s->f, "T", 0, 1);
    EXPECT(is_served(s->f, MESSAGES));
    store_fixture_free(s->f);
}

TEST(bad_sector, a_reader_passes_the_records_of_the_page)
{
    for (int waits = 0; waits < 2; waits++) {
        struct scene s = start();
        store_fixture_close(s.f);
        store_fixture_open(s.f);
        spoil_log(&s, BAD_AT);
        store_wait_for_disk(s.f->store, waits);
        expect_rest_and_end(&s);
    }
}

TEST(bad_sector, recovery_and_the_index_keep_what_follows_the_page)
{
    struct scene s = start();
    store_fixture_kill(s.f);
    static const char *const derived[] = {"/store/checkpoint", "/store/index"};
    for (size_t i = 0; i < 2; i++)
        EXPECT_OK(fs_remove_tree(sim_fs_disk(s.f->disk), derived[i]));
    spoil_log(&s, BAD_AT);
    store_fixture_open(s.f);
    EXPECT_EQ(pair_count_key(s.f, "T", "m699"), 1);
    expect_rest_and_end(&s);
}

static const struct fs_ops *sound_disk;

static err_t fail_long_reads(struct file *file, int64_t at, void *p, size_t n, size_t *out_n)
{
    return n > PAGE ? err_new(ERR_IO, "bad disk") : sound_disk->read_at(file, at, p, n, out_n);
}

TEST(bad_sector, a_start_fails_and_cuts_nothing_if_more_than_4_mib_are_unreadable)
{
    struct store_fixture *f = store_fixture_new(1);
    f->options.log_file_bytes = 8 << 20;
    store_fixture_open(f);
    pair_append(f, "T", 0, 3);
    store_fixture_kill(f);
    struct fs *fs = sim_fs_disk(f->disk);
    struct fs_ops failing = *(sound_disk = fs->ops);
    failing.read_at = fail_long_reads;
    fs->ops = &failing;
    err_t e = store_open(&f->options, fs, &f->tasks.tasks, &f->store);
    EXPECT(e && strstr(err_text(e), "read the commit log at offset"));
    err_free(e);
    fs->ops = sound_disk;
    store_fixture_open(f);
    EXPECT(is_served(f, 2));
    store_fixture_free(f);
}

TEST(bad_sector, appends_continue_if_the_log_ends_in_the_page)
{
    struct scene s = start();
    store_fixture_close(s.f);
    spoil_log(&s, s.starts[MESSAGES]);
    store_fixture_open(s.f);
    expect_rest_and_end(&s);
}

TEST(bad_sector, the_scrub_reports_the_page)
{
    struct scene s = start();
    store_fixture_close(s.f);
    s.f->options.scrub_bytes_per_second = 1 << 20;
    store_fixture_open(s.f);
    spoil_log(&s, BAD_AT);
    store_fixture_listen(s.f);
    for (int i = 0; i < 10; i++) {
        fake_tasks_advance(&s.f->tasks, 1000);
        fake_tasks_settle(&s.f->tasks);
    }
    store_fixture_expect_said(s.f, "store.scrubbed damaged=1");
    store_fixture_free(s.f);
}

TEST(bad_sector, each_page_of_a_queue_is_rebuilt)
{
    enum { RUNNING, STOPPED, KILLED, ENTRY_BYTES = 20 };
    for (int64_t at = 0; at < (int64_t)MESSAGES * ENTRY_BYTES; at += PAGE) {
        for (int phase = RUNNING; phase <= KILLED; phase++) {
            struct scene s = start();
            store_fixture_close(s.f);
            if (phase != STOPPED) store_fixture_open(s.f);
            if (phase == KILLED) store_fixture_kill(s.f);
            sim_fs_add_bad_sector(s.f->disk, QUEUE, at);
            if (phase != RUNNING) store_fixture_open(s.f);
            expect_rest_and_end(&s);
        }
    }
}

static void spoil_index_slots(void *disk, const char *name)
{
    char path[100];
    snprintf(path, sizeof path, "/store/index/%s", name);
    sim_fs_add_bad_sector(disk, path, 0);
}

TEST(bad_sector, an_index_file_is_rebuilt)
{
    struct scene s = start();
    store_fixture_close(s.f);
    store_fixture_open(s.f);
    store_fixture_listen(s.f);
    EXPECT_OK(fs_list(sim_fs_disk(s.f->disk), "/store/index", spoil_index_slots, s.f->disk));
    pair_append(s.f, "T", 0, 1);
    pair_count_key(s.f, "T", "m0");
    store_fixture_expect_said(s.f, "index.file_removed");
    EXPECT_EQ(pair_count_key(s.f, "T", "m0"), 1);
    EXPECT_EQ(pair_count_key(s.f, "T", "m700"), 1);
    store_fixture_free(s.f);
}

static void spoil_oldest_header(void *disk, const char *name)
{
    struct sim_fs **unspoiled = disk;
    if (*unspoiled) spoil_index_slots(*unspoiled, name);
    *unspoiled = NULL;
}

TEST(bad_sector, an_old_index_file_that_cannot_be_opened_is_rebuilt)
{
    struct store_fixture *f = store_fixture_new(1);
    configure(f);
    f->options.index_entries = 300;
    store_fixture_open(f);
    fill(f);
    store_fixture_close(f);
    struct sim_fs *disk = f->disk;
    EXPECT_OK(fs_list(sim_fs_disk(disk), "/store/index", spoil_oldest_header, &disk));
    store_fixture_open(f);
    EXPECT_EQ(pair_count_key(f, "T", "m0"), 1);
    EXPECT_EQ(pair_count_key(f, "T", "m699"), 1);
    store_fixture_free(f);
}

static struct scene start_pair(struct pair *out)
{
    *out = pair_new(1, STORE_FAILOVER);
    configure(out->leader);
    configure(out->replica);
    out->leader->options.sync_flush = false;
    store_fixture_open(out->leader);
    store_fixture_open(out->replica);
    store_enable_repair(out->leader->store);
    struct scene s = fill(out->leader);
    pair_synchronize(*out);
    pair_checkpoint(out->leader);
    return s;
}

static void expect_repaired(void *ctx, err_t e, int64_t records)
{
    (void)ctx;
    EXPECT_OK(e);
    EXPECT(records > 1);
}

TEST(bad_sector, the_page_is_repaired_from_a_replica)
{
    struct pair p;
    struct scene s = start_pair(&p);
    spoil_log(&s, BAD_AT);
    int first = 0;
    while (!is_lost(&s, first))
        first++;
    struct pinned copy;
    err_drop(store_record_at(p.leader->store, s.starts[first], &copy), "it is cold");
    fetch_with_retries(p.leader);
    struct store_damage damage;
    EXPECT(store_next_damage(p.leader->store, &damage));
    EXPECT_EQ(damage.log_offset, s.starts[first]);
    EXPECT(store_read_log(p.replica->store, damage.log_offset, FILE_BYTES, &copy));
    store_repair(p.leader->store, damage.log_offset, copy.bytes, expect_repaired, NULL);
    pin_release(&copy);
    fake_tasks_settle(&p.leader->tasks);
    pair_expect_same_queue(p, "T", 0);
    pair_expect_prefix(p);
    pair_free(p);
}

static void pass_seconds(struct store_fixture *f, int seconds)
{
    for (int i = 0; i < seconds; i++) {
        fake_tasks_advance(&f->tasks, 1000);
        fake_tasks_settle(&f->tasks);
    }
}

TEST(bad_sector, a_replay_waits_for_the_repair_of_the_page_or_passes_it)
{
    enum { NO_REPAIR, REPAIRED, GIVEN_UP };
    for (int outcome = NO_REPAIR; outcome <= GIVEN_UP; outcome++) {
        struct pair p = pair_new(1, STORE_FAILOVER);
        configure(p.leader);
        configure(p.replica);
        p.leader->options.sync_flush = false;
        store_fixture_open(p.leader);
        store_fixture_open(p.replica);
        if (outcome != NO_REPAIR) store_enable_repair(p.replica->store);
        struct scene s = fill(p.leader);
        pair_copy(p, FILE_BYTES);
        s.f = p.replica;
        spoil_log(&s, BAD_AT);
        pair_confirm(p.replica, s.starts[MESSAGES]);
        pass_seconds(s.f, 10);
        struct store_damage damage;
        for (int i = 0; outcome != NO_REPAIR && i < 10; i++) {
            struct pinned copy;
            if (!store_next_damage(s.f->store, &damage)) continue;
            if (outcome == GIVEN_UP) {
                store_give_up_repair(s.f->store, &damage);
            } else {
                EXPECT(store_read_log(p.leader->store, damage.log_offset, FILE_BYTES, &copy));
                store_repair(s.f->store, damage.log_offset, copy.bytes, expect_repaired, NULL);
                pin_release(&copy);
            }
            pass_seconds(s.f, 5);
        }
        EXPECT_EQ(store_fixture_max(s.f, "T", 0), MESSAGES);
        for (int i = 0; i < MESSAGES; i++) {
            if (outcome == REPAIRED || !is_lost(&s, i)) EXPECT(is_served(s.f, i));
        }
        pair_free(p);
    }
}

TEST(bad_sector, a_start_does_without_the_checkpoint)
{
    for (int is_killed = 0; is_killed < 2; is_killed++) {
        struct scene s = start();
        pair_checkpoint(s.f);
        (is_killed ? store_fixture_kill : store_fixture_close)(s.f);
        sim_fs_add_bad_sector(s.f->disk, "/store/checkpoint", 0);
        store_fixture_open(s.f);
        expect_rest_and_end(&s);
    }
}

TEST(bad_sector, followers_and_the_backup_get_zeros_for_the_page_alone)
{
    struct scene s = start();
    struct buf expected = BUF_EMPTY;
    struct pinned got;
    pair_read_log(s.f, 0, s.starts[MESSAGES], &expected);
    memset(expected.p + BAD_AT, 0, PAGE);
    store_fixture_close(s.f);
    store_fixture_open(s.f);
    spoil_log(&s, BAD_AT);
    EXPECT(!store_read_log_past_errors(s.f->store, 0, FILE_BYTES, &got));
    fetch_with_retries(s.f);
    EXPECT(store_read_log_past_errors(s.f->store, 0, FILE_BYTES, &got));
    EXPECT(slice_eq(got.bytes, buf_slice(&expected)));
    pin_release(&got);
    buf_done(&expected);

    fake_tasks_advance(&s.f->tasks, 6000);
    sim_fs_fail(s.f->disk, SIM_READ, 1, true, ERR_IO);
    EXPECT(!store_read_log_past_errors(s.f->store, 0, FILE_BYTES, &got));
    fetch_with_retries(s.f);
    bool passes_dead_disk = store_read_log_past_errors(s.f->store, 0, FILE_BYTES, &got);
    EXPECT(!passes_dead_disk);
    sim_fs_heal(s.f->disk);
    store_fixture_free(s.f);
}

TEST(bad_sector, a_record_whose_properties_end_in_a_cleared_page_is_not_served)
{
    static char properties[PAGE];
    struct store_fixture *f = store_fixture_new(1);
    struct message m = store_fixture_message("T", 0, "body");
    memset(properties, 'v', sizeof properties);
    memcpy(properties, "k\1", 2);
    m.properties = slice_of(properties, sizeof properties);
    f->options.max_message_bytes = 2 * PAGE;
    store_fixture_open(f);
    EXPECT_OK(store_fixture_try(f, &m, &(struct appended){0}));
    store_fixture_close(f);
    sim_fs_add_bad_sector(f->disk, LOG, PAGE);
    store_fixture_open(f);
    EXPECT(!is_served(f, 0));
    store_fixture_free(f);
}

TEST(bad_sector, a_repair_begins_at_the_first_record_that_touches_the_page)
{
    /* The fifth record begins 96 or 16 bytes before the page. In the second case its head is lost.
     */
    static const int64_t record_bytes[] = {1000, 1020};
    char long_topic[200] = "%RETRY%";
    memset(long_topic + 7, 'g', sizeof long_topic - 8);
    for (size_t i = 0; i < sizeof record_bytes / sizeof *record_bytes; i++) {
        struct store_fixture *f = store_fixture_new(1);
        struct store_damage damage;
        int64_t lowest = INT64_MAX;
        f->options.replication = STORE_FAILOVER;
        store_fixture_open(f);
        store_enable_repair(f->store);
        store_fixture_append_sized(f, long_topic, 20, (size_t)record_bytes[i]);
        pair_confirm(f, store_log_max(f->store));
        pair_checkpoint(f);
        sim_fs_add_bad_sector(f->disk, LOG, PAGE);
        EXPECT_ERR(store_record_at(f->store, 6 * record_bytes[i], &(struct pinned){0}),
                   ERR_NOT_IN_MEMORY);
        fetch_with_retries(f);
        while (store_next_damage(f->store, &damage))
            if (damage.log_offset < lowest) lowest = damage.log_offset;
        EXPECT_EQ(lowest, 4 * record_bytes[i]);
        store_fixture_free(f);
    }
}
