#include "backup/backup_fixture.h"

#include "backup/key_probe.h"
#include "store/backup.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { STEP_MS = 20, BODY_BYTES = 1000, PATIENCE_STEPS = 60000 };

#define KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"

struct fake_bucket *test_bucket;
static struct machine machines[MACHINES_MAX];
static size_t machine_count;
static struct random seeds;

struct machine *machine_new(void)
{
    EXPECT(machine_count < MACHINES_MAX);
    struct machine *m = &machines[machine_count++];
    *m = (struct machine){store_fixture_new(random_u64(&seeds)), {test_bucket}, .state = "first"};
    m->f->tasks.wall_ms = machines[0].f->tasks.wall_ms;
    m->f->options.compaction = (struct compaction_options){true, 46 << 10, 4600, 1000, 1 << 20};
    EXPECT_OK(fs_put_file(sim_fs_disk(m->f->disk), "/etc/key", SLICE(KEY)));
    EXPECT_OK(seal_keys_parse(SLICE(KEY), &m->keys));
    return m;
}

struct machine *world_begin(uint64_t seed)
{
    random_init(&seeds, seed);
    machine_count = 0;
    test_bucket = fake_bucket_new(seed);
    return machine_new();
}

void world_run(int64_t ms)
{
    for (; ms > 0; ms -= STEP_MS) {
        for (size_t i = 0; i < machine_count; i++) {
            fake_tasks_advance(&machines[i].f->tasks, STEP_MS);
            fake_tasks_settle(&machines[i].f->tasks);
        }
    }
}

void world_end(void)
{
    for (size_t i = 0; i < machine_count; i++) {
        machine_stop_writer(&machines[i]);
        buf_done(&machines[i].corruption);
        if (machines[i].f->store) store_fixture_close(machines[i].f);
    }
    world_run(1000);
    for (size_t i = 0; i < machine_count; i++)
        store_fixture_free(machines[i].f);
    fake_bucket_free(test_bucket);
}

static struct backup_source source_of(struct machine *m)
{
    return (struct backup_source){sim_fs_disk(m->f->disk),
                                  &m->f->tasks.tasks,
                                  fake_bucket_options(&m->link),
                                  &m->keys,
                                  "c",
                                  "b",
                                  "/etc/key"};
}

void machine_clean_eagerly(struct machine *m, bool has_tier)
{
    m->f->options.clean = (struct clean_options){
        1000, 0, UINT32_MAX, 75, 85, 90, .batch = 10, .tier_reserved_ms = INT32_MAX};
    if (has_tier)
        m->f->options.tier =
            (struct tier_options){fake_bucket_options(&m->link), "c", "b", "/etc/key"};
}

/* --- the writer --- */

static const char *find_refusal(void *m)
{
    return ((struct machine *)m)->refusal;
}

static bool agree(void *m)
{
    return m != NULL;
}

static void collect(void *m, struct backup_files *files)
{
    backup_files_set(files, "config/state", slice_text(((struct machine *)m)->state));
}

static void save_identity(void *m)
{
    EXPECT(((struct machine *)m)->identity.lineage);
}

static int64_t reserved_ms(void *m)
{
    return ((struct machine *)m)->reserved_ms;
}

void machine_start(struct machine *m)
{
    static const struct backup_host host = {find_refusal,  agree, collect,
                                            save_identity, agree, reserved_ms};
    if (!m->f->store) store_fixture_open(m->f);
    struct backup_writer_options options = {
        .source = source_of(m),
        .store = m->f->store,
        .identity = &m->identity,
        .corruption = &m->corruption,
        .epoch = m->epoch,
        .address = m->f->options.store_host,
        .seed = random_u64(&seeds),
        .host = &host,
        .ctx = m,
    };
    EXPECT_OK(backup_writer_new(&options, &m->writer));
}

void machine_stop_writer(struct machine *m)
{
    backup_writer_free(m->writer);
    m->writer = NULL;
}

/* --- messages --- */

static const char *body_of(int64_t offset)
{
    static char body[BODY_BYTES + 1];
    snprintf(body, sizeof body, "%0*" PRId64, BODY_BYTES, offset);
    return body;
}

void machine_send(struct machine *m, const char *topic, int count)
{
    for (int i = 0; i < count; i++) {
        store_fixture_append(m->f, topic, 0,
                             body_of(store_next_offset(m->f->store, slice_text(topic), 0)));
        fake_tasks_turn(&m->f->tasks);
    }
}

static void on_fetched(struct store_fetch *fetch)
{
    EXPECT(!fetch->error);
}

void machine_prefetch(struct machine *m, const char *topic, int64_t offset)
{
    struct read_request request = {slice_text(topic), 0, offset, 1, 1, 1};
    struct store_fetch fetch = {on_fetched};
    struct read_result result;
    for (;;) {
        store_read(m->f->store, &request, &result);
        read_result_release(&result);
        if (!store_is_cold(m->f->store)) return;
        for (store_fetch(m->f->store, &fetch); fetch.job;)
            world_run(STEP_MS);
    }
}

void machine_expect(struct machine *m, const char *topic, int64_t first, int64_t end)
{
    EXPECT_EQ(store_fixture_max(m->f, topic, 0), end);
    for (int64_t offset = first; offset < end; offset++) {
        machine_prefetch(m, topic, offset);
        store_fixture_expect(m->f, topic, 0, offset, body_of(offset));
    }
    EXPECT_EQ(store_fixture_min(m->f, topic, 0), first);
}

/* --- restoring and verifying --- */

static void on_done(void *m)
{
    ((struct machine *)m)->is_done = true;
}

static void on_restored(void *m, err_t e, int64_t lineage, const struct backup_point *point)
{
    EXPECT(e || (lineage && point->number));
    ((struct machine *)m)->error = e;
    on_done(m);
}

static void await(struct machine *m)
{
    for (int i = 0; !m->is_done; i++) {
        EXPECT(i < PATIENCE_STEPS);
        world_run(STEP_MS);
    }
    m->is_done = false;
}

static void on_probed(void *m, err_t e)
{
    ((struct machine *)m)->error = e;
    on_done(m);
}

err_t machine_probe_keys(struct machine *m)
{
    struct backup_source source = source_of(m);
    EXPECT_OK(key_probe_start(&source, on_probed, m));
    await(m);
    return m->error;
}

static void expect_cleared(void *ctx, const char *name)
{
    (void)ctx;
    if (!store_restore_knows(name))
        EXPECT_TEXT(slice_text(name), "a name in store/backup/resume.c");
}

void machine_expect_resumable(struct machine *m)
{
    EXPECT_OK(fs_list(sim_fs_disk(m->f->disk), "/store", expect_cleared, NULL));
}

err_t machine_restore(struct machine *m, struct restore_options options)
{
    options.source = source_of(m);
    options.root = "/store";
    options.seed = random_u64(&seeds);
    options.done = on_restored;
    options.ctx = m;
    err_t e = backup_restore(&options);
    if (e) return e;
    await(m);
    if (m->error) return m->error;
    char *mark = must_dup(sim_fs_peek(m->f->disk, "/store/" RESTORED_MARK));
    EXPECT_OK(backup_identity_decode(slice_skip(slice_text(strrchr(mark, '=')), 1), &m->identity));
    free(mark);
    return NULL;
}

struct machine *restored(struct restore_options options)
{
    struct machine *m = machine_new();
    EXPECT_OK(machine_restore(m, options));
    sim_fs_cut_power(m->f->disk);
    sim_fs_restart(m->f->disk);
    machine_expect_resumable(m);
    EXPECT(!sim_fs_peek(m->f->disk, "/store/abort").p);
    if (machines[0].f->options.tier.cluster) machine_clean_eagerly(m, true);
    store_fixture_open(m->f);
    EXPECT(store_ended_badly(m->f->store));
    return m;
}

struct backup_verifier *machine_verify(struct machine *m)
{
    struct backup_verifier *verifier = NULL;
    struct backup_source source = source_of(m);
    EXPECT_OK(backup_verifier_start(&source, m->identity.lineage, on_done, m, &verifier));
    await(m);
    return verifier;
}

void machine_expect_exact_backup(struct machine *m)
{
    char prefix[BACKUP_PREFIX_BYTES];
    struct backup_verifier *verifier = machine_verify(m);
    backup_lineage_prefix("c/b/", m->identity.lineage, prefix);
    EXPECT_TEXT(slice_text(backup_verifier_report(verifier)->problems[0]), "");
    EXPECT_EQ(backup_verifier_report(verifier)->objects, fake_bucket_count(test_bucket, prefix));
    backup_verifier_free(verifier);
}

const char *machine_key(const struct machine *m, enum backup_stream stream, size_t index)
{
    char prefix[BACKUP_PREFIX_BYTES], directory[OBJECT_KEY_BYTES];
    backup_lineage_prefix("c/b/", m->identity.lineage, prefix);
    backup_directory_key(prefix, stream, directory);
    return fake_bucket_key(test_bucket, directory, index);
}
