#include "store/tier/group_fixture.h"

#include "codec/stored/record.h"
#include "store/log/segment.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { STEP_MS = 20, BODY_BYTES = 700 };

struct tier_group *group_new(uint64_t seed, enum store_replication mode)
{
    struct tier_group *g = must_zero(sizeof *g);
    g->bucket = fake_bucket_new(seed);
    for (int i = 0; i < GROUP_SIZE; i++) {
        struct store_fixture *f = g->members[i] = store_fixture_new(seed * GROUP_SIZE + i);
        g->links[i].bucket = g->bucket;
        tier_fixture_attach(f, &g->links[i]);
        f->options.log_file_bytes = 16 << 10;
        f->options.store_host.port += i;
        f->options.replication = mode;
        f->options.is_replica = i && mode != STORE_ALONE;
        f->options.lmq = true;
        f->options.lmq_max = 100;
    }
    return g;
}

struct tier_group *group_open(enum store_replication mode)
{
    struct tier_group *g = group_new(1, mode);
    store_fixture_open(g->members[0]);
    if (mode == STORE_FAILOVER) store_tier_set_epoch(g->members[0]->store, 1);
    return g;
}

void group_free(struct tier_group *g)
{
    for (int i = 0; i < GROUP_SIZE; i++)
        store_fixture_free(g->members[i]);
    fake_bucket_free(g->bucket);
    free(g);
}

static bool admit_others(void *ctx, const struct object_call *call)
{
    const struct group_refusal *refusal = ctx;
    return call->method != refusal->method || !strstr(call->key, refusal->text);
}

void group_refuse(struct tier_group *g, int member, enum object_method method, const char *text)
{
    g->refusals[member] = (struct group_refusal){method, text};
    g->links[member].admits = text ? admit_others : NULL;
    g->links[member].ctx = &g->refusals[member];
}

void group_run(struct tier_group *g, int64_t ms)
{
    for (; ms > 0; ms -= STEP_MS) {
        for (int i = 0; i < GROUP_SIZE; i++) {
            fake_tasks_advance(&g->members[i]->tasks, STEP_MS);
            fake_tasks_settle(&g->members[i]->tasks);
        }
    }
}

void group_age(struct tier_group *g, int64_t hours)
{
    for (int i = 0; i < GROUP_SIZE; i++)
        g->members[i]->tasks.wall_ms += hours * GROUP_HOUR_MS;
    group_run(g, 10000);
}

void group_send(struct store_fixture *f, const char *topic, int count, int label)
{
    for (int i = 0; i < count; i++) {
        char body[BODY_BYTES + 32];
        int64_t offset = store_next_offset(f->store, slice_text(topic), 0);
        snprintf(body, sizeof body, "%" PRId64 " %-*d", offset, BODY_BYTES, label);
        store_fixture_append(f, topic, 0, body);
        fake_tasks_settle(&f->tasks);
    }
    if (f->options.replication == STORE_FAILOVER) pair_confirm(f, store_log_max(f->store));
}

void group_offload(struct tier_group *g, struct store_fixture *f)
{
    int64_t file_bytes = f->options.log_file_bytes;
    int64_t end = (store_log_max(f->store) / file_bytes + 1) * file_bytes;
    while (store_log_max(f->store) <= end)
        group_send(f, "Filler", 1, 1);
    for (int steps = 0; store_log_min(f->store) < end; steps++) {
        EXPECT(steps < 6000);
        group_run(g, 100);
    }
}

void group_expect(struct store_fixture *f, const char *topic, int64_t first, int64_t end, int label)
{
    struct read_request request = {slice_text(topic), 0, first, 1, 1, 1};
    EXPECT_EQ(store_fixture_min(f, topic, 0), first);
    EXPECT_EQ(store_fixture_max(f, topic, 0), end);
    for (; request.offset < end; request.offset++) {
        struct read_result result;
        struct message m;
        char start[64];
        tier_fixture_read(f, &request, &result);
        EXPECT_EQ(result.status, READ_FOUND);
        EXPECT_EQ(record_read(result.slice[0].bytes, &m), RECORD_WHOLE);
        int size = snprintf(start, sizeof start, "%" PRId64 " ", request.offset);
        if (label) snprintf(start + size, sizeof start - size, "%d ", label);
        EXPECT_TEXT(slice_of(m.body.p, strlen(start)), start);
        read_result_release(&result);
    }
}

void group_keep_hours(struct store_fixture *f, const char *topic, int64_t hours)
{
    store_set_retention(f->store, slice_text(topic),
                        (struct retention_rule){hours * GROUP_HOUR_MS});
}

struct tier_position group_position(struct store_fixture *f)
{
    struct tier_position position;
    EXPECT(store_tier_position(f->store, &position));
    return position;
}

void group_replicate(struct store_fixture *leader, struct store_fixture *replica)
{
    pair_synchronize((struct pair){leader, replica});
    store_tier_follow(replica->store, group_position(leader));
}

void group_promote(struct store_fixture *f, int64_t epoch)
{
    pair_confirm(f, store_log_max(f->store));
    f->options.is_replica = false;
    store_promote(f->store, &f->options);
    store_tier_set_epoch(f->store, epoch);
}

struct copy {
    struct sim_fs *from, *to;
    char path[PATH_BYTES];
};

static void copy_entry(void *parent, const char *name)
{
    struct copy c = *(struct copy *)parent;
    struct file_info info;
    size_t size = strlen(c.path);
    snprintf(c.path + size, sizeof c.path - size, "/%s", name);
    EXPECT_OK(fs_info(sim_fs_disk(c.from), c.path, &info));
    if (info.folder)
        EXPECT_OK(fs_list(sim_fs_disk(c.from), c.path, copy_entry, &c));
    else
        EXPECT_OK(fs_put_file(sim_fs_disk(c.to), c.path, sim_fs_peek(c.from, c.path)));
}

void group_copy_disk(struct store_fixture *from, struct store_fixture *to)
{
    copy_entry(&(struct copy){from->disk, to->disk}, "store");
}

struct walking {
    struct tier_walk walk;
    err_t e;
    bool is_done;
};

static void on_walked(struct tier_walk *walk, err_t e)
{
    struct walking *w = LIST_OWNER(walk, struct walking, walk);
    w->e = e;
    w->is_done = true;
}

err_t group_walk(struct tier_group *g, struct tier_position position, struct tier_walk *out)
{
    struct store_fixture *f = store_fixture_new(1);
    struct fake_bucket_link link = {g->bucket};
    struct tasks *tasks = &f->tasks.tasks;
    struct walking w = {{fake_bucket_open(&link, tasks), NULL, tasks, "c", "b", position,
                         .verifies = true, .done = on_walked}};
    store_tier_walk(&w.walk);
    tier_fixture_await(f, &w.is_done);
    object_store_close(w.walk.objects);
    store_fixture_free(f);
    *out = w.walk;
    return w.e;
}

const char *group_key(const struct tier_group *g, const char *text, size_t index)
{
    const char *key;
    for (size_t i = 0; (key = fake_bucket_key(g->bucket, "", i)); i++)
        if (strstr(key, text) && !index--) break;
    return key;
}

void group_expect_no_leak(struct tier_group *g, struct store_fixture *f)
{
    struct tier_walk walk;
    size_t closings = 0;
    fake_bucket_settle(g->bucket);
    group_run(g, 5 * GROUP_GRACE_MS);
    EXPECT_OK(group_walk(g, group_position(f), &walk));
    while (group_key(g, "/closed", closings))
        closings++;
    size_t count = fake_bucket_count(g->bucket, "");
    for (size_t i = 0; i < count && count - closings != (size_t)walk.object_count; i++)
        print_message("%s\n", group_key(g, "", i));
    EXPECT_EQ(count - closings, walk.object_count);
    buf_done(&walk.manifest);
}
