#include "sim/scenario.h"

static void expect_no_violation(struct world *w)
{
    if (ledger_violation(w->ledger)) fail_msg("%s", ledger_violation(w->ledger));
}

static struct scenario name_hosts(struct world *w, struct host *leader)
{
    struct scenario s = {.world = w,
                         .sim = w->sim,
                         .group = w->group,
                         .etcd = w->group->etcd,
                         .producer = &w->producers[0],
                         .leader = leader};
    int count = w->group->options.hosts;
    s.follower = &w->group->hosts[(leader->index + 1) % count];
    if (count > 2) s.third = &w->group->hosts[(leader->index + 2) % count];
    return s;
}

struct scenario scenario_prepare(const struct replica_group_options *options)
{
    struct world *w = world_new(SCENARIO_SEED, options, 1);
    return name_hosts(w, &w->group->hosts[0]);
}

struct scenario scenario_of(struct world *w)
{
    struct host *leader = world_wait_whole(w);
    expect_no_violation(w);
    struct scenario s = name_hosts(w, leader);
    scenario_send(&s, 3);
    return s;
}

struct scenario scenario_start_with(const struct replica_group_options *options, int min_copies)
{
    struct world *w = world_new(SCENARIO_SEED, options, min_copies);
    world_start(w);
    return scenario_of(w);
}

struct scenario scenario_start(int hosts, int min_copies)
{
    struct replica_group_options options = {.hosts = hosts};
    if (min_copies == 1) options.settings[0] = "minInSyncReplicas=1";
    return scenario_start_with(&options, min_copies);
}

void scenario_free(struct scenario *s)
{
    expect_no_violation(s->world);
    world_free(s->world);
}

void scenario_finish(struct scenario *s)
{
    world_verify(s->world);
    scenario_free(s);
}

void scenario_send(struct scenario *s, int count)
{
    for (int i = 0; i < count; i++) {
        int32_t code = world_send(s->world, MESSAGE_PLAIN);
        expect_no_violation(s->world);
        EXPECT_EQ(code, RESPONSE_SUCCESS);
    }
}

int64_t scenario_await_send(struct scenario *s)
{
    int64_t began_ms = sim_now_ms(s->sim);
    while (world_send(s->world, MESSAGE_PLAIN) != RESPONSE_SUCCESS) {
        expect_no_violation(s->world);
        EXPECT(sim_now_ms(s->sim) - began_ms < WORLD_RECOVERY_MS);
        sim_run_for(s->sim, 20);
    }
    return sim_now_ms(s->sim) - began_ms;
}

struct host *scenario_await_leader(struct scenario *s, const struct host *former)
{
    for (int64_t waited_ms = 0; waited_ms < WORLD_RECOVERY_MS; waited_ms += 10) {
        struct host *leader = replica_group_leader(s->group);
        if (leader && leader != former) return leader;
        sim_run_for(s->sim, 10);
    }
    expect_no_violation(s->world);
    fail_msg("no new leader");
    return NULL;
}

struct host *scenario_await_whole(struct scenario *s)
{
    struct host *leader = world_wait_whole(s->world);
    expect_no_violation(s->world);
    return leader;
}

void scenario_cut_off(struct scenario *s, const struct host *h)
{
    EACH_HOST(s->group, other)
    {
        if (other != h) sim_partition(s->sim, h->ip, other->ip, FOREVER_MS);
    }
}

struct group_record scenario_record(struct scenario *s)
{
    struct group_record record;
    EXPECT_OK(group_record_decode(fake_etcd_get(s->etcd, SLICE(SCENARIO_KEY)), &record));
    return record;
}

void scenario_put_record(struct scenario *s, const struct group_record *record)
{
    struct buf value = BUF_EMPTY;
    group_record_encode(record, &value);
    fake_etcd_put(s->etcd, SLICE(SCENARIO_KEY), buf_slice(&value));
    buf_done(&value);
}

int32_t scenario_set_size(struct scenario *s)
{
    struct group_record record = scenario_record(s);
    return group_in_sync_count(&record);
}
