#include "backup/backup_fixture.h"

#include "backup/key_probe.h"
#include "base/err_status.h"
#include "store/backup.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { STEP_MS = 20, BODY_BYTES = 1000, PATIENCE_STEPS = 60000 };

#define KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"

struct fake_bucket *test_bucket;
int test_refusal_status;
static struct machine machines[MACHINES_MAX];
static size_t machine_count;
static struct random seeds;

struct machine *machine_new(void)
{
    EXPECT(machine_count < MACHINES_MAX);
    struct machine *m = &machines[machine_count++];
    *m = (struct machine){
        store_fixture_new(random_u64(&seeds)), {test_bucket}, .broker_name = "b", .state = "first"};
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
    test_refusal_status = 503;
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

/* --- the bucket --- */

static const struct object_store_ops *bucket_ops;

static void on_call_done(struct object_call *call, err_t e)
{
    call->done = (void (*)(struct object_call *, err_t))call->impl;
    call->done(call, err_status(e) ? err_with_status(e, test_refusal_status) : e);
}

static void start_call(struct object_store *store, struct object_call *call)
{
    call->impl = (void *)call->done;
    call->done = on_call_done;
    bucket_ops->start(store, call);
}

/* The fake bucket has only one status, so this handle replaces it in each error. */
static struct object_store *open_bucket(void *link, struct tasks *tasks)
{
    static struct object_store_ops ops = {start_call};
    struct object_store *store = fake_bucket_open(link, tasks);
    bucket_ops = store->ops;
    ops.close = bucket_ops->close;
    store->ops = &ops;
    return store;
}

struct backup_source machine_source(struct machine *m)
{
    return (struct backup_source){
        .fs = sim_fs_disk(m->f->disk),
        .tasks = &m->f->tasks.tasks,
        .objects = {.open = open_bucket, .open_ctx = &m->link},
        .keys = &m->keys,
        .cluster = "c",
        .broker_name = m->broker_name,
        .key_file = "/etc/key",
    };
}

static bool admit_unless_refused(void *ctx, const struct object_call *call)
{
    const struct machine *m = ctx;
    return call->method != m->refused_method || !strstr(call->key, m->refused_part);
}

void machine_refuse(struct machine *m, enum object_method method, const char *part)
{
    m->refused_method = method;
    m->refused_part = part;
    m->link.admits = part ? admit_unless_refused : NULL;
    m->link.ctx = m;
}

const char *find_key(const char *part)
{
    for (size_t i = 0;; i++) {
        const char *key = fake_bucket_key(test_bucket, "", i);
        if (!key || strstr(key, part)) return key;
    }
}

void corrupt_object(const char *key)
{
    fake_bucket_find(test_bucket, key)->p[100] ^= 1;
}

void machine_clean_eagerly(struct machine *m, bool has_tier)
{
    m->f->options.clean = (struct clean_options){
        1000, 0, UINT32_MAX, 75, 85, 90, .batch = 10, .tier_reserved_ms = INT32_MAX};
    if (has_tier)
        m->f->options.tier =
            (struct tier_options){fake_bucket_options(&m->link), "c", m->broker_name, "/etc/key"};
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

static void collect(void *ctx, struct backup_files *files)
{
    const struct machine *m = ctx;
    backup_files_set(files, "config/state", slice_text(m->state));
    if (m->forwarders) backup_files_set(files, BACKUP_FORWARDERS, slice_text(m->forwarders));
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
        .source = machine_source(m),
        .store = m->f->store,
        .identity = &m->identity,
        .corruption = &m->corruption,
        .epoch = m->epoch,
        .address = m->f->options.store_host,
        .has_heartbeat = m->has_heartbeat,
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

int64_t back_up(struct machine *m, const char *topic, int count)
{
    if (!m->writer) machine_start(m);
    machine_send(m, topic, count);
    world_run(2 * POINT_MS);
    return m->f->tasks.wall_ms;
}

void machine_send_keyed(struct machine *m, const char *topic, const char *key)
{
    char properties[64];
    struct message message = store_fixture_message(topic, 0, key);
    snprintf(properties, sizeof properties, "KEYS\x01%s\x02", key);
    message.properties = slice_text(properties);
    EXPECT_OK(store_set_compacted(m->f->store, slice_text(topic), true, true));
    EXPECT_OK(store_fixture_try(m->f, &message, &(struct appended){0}));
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

void machine_await(struct machine *m)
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
    struct backup_source source = machine_source(m);
    EXPECT_OK(key_probe_start(&source, on_probed, m));
    machine_await(m);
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
    options.source = machine_source(m);
    options.root = "/store";
    options.seed = random_u64(&seeds);
    options.done = on_restored;
    options.ctx = m;
    err_t e = backup_restore(&options);
    if (e) return e;
    machine_await(m);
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
    struct backup_source source = machine_source(m);
    EXPECT_OK(backup_verifier_start(&source, m->identity.lineage, on_done, m, &verifier));
    machine_await(m);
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
    char group[OBJECT_PREFIX_BYTES], prefix[BACKUP_PREFIX_BYTES], directory[OBJECT_KEY_BYTES];
    object_group_prefix("c", m->broker_name, group);
    backup_lineage_prefix(group, m->identity.lineage, prefix);
    backup_directory_key(prefix, stream, directory);
    return fake_bucket_key(test_bucket, directory, index);
}
