/* A shard, whose definitions are in memory and whose copy of them is the only one on disk. */
#include "flow/flow.h"

#include "broker/definitions/home.h"
#include "definitions/memory_source.h"

struct shard {
    struct flow *flow;
    struct memory_store *store;
    struct definitions_home home;
};

static struct source *open_source(void *ctx)
{
    struct shard *shard = ctx;
    return memory_source_new(shard->store, rpc_tasks(shard->flow->loop));
}

static void open_shard(void *ctx)
{
    struct shard *shard = ctx;
    struct flow *f = shard->flow;
    struct broker_options options = {
        .loop = f->loop,
        .fs = sim_fs_disk(f->disk),
        .config = &f->config,
        .listen = {.port = FLOW_PORT},
        .definitions = &shard->home,
    };
    const char *name = f->config.broker.name;
    EXPECT_OK(addr_parse(slice_text(f->advertised), &options.advertised));
    EXPECT_OK(definitions_mark_store(&f->config, options.fs));
    sim_fs_warm(f->disk);
    EXPECT_OK(broker_new(&options, &f->broker));
    memory_store_seed(shard->store, &name, 1, 1);
}

TEST(shard, it_saves_its_copy_once_after_a_change)
{
    struct flow *f = flow_start(NULL);
    struct shard shard = {f, memory_store_new(), {open_source, &shard, "shards"}};
    flow_free_broker(f);
    sim_call(f->loop, open_shard, &shard);
    caller_close(f->caller);
    f->caller = flow_caller(f);
    flow_make_topic(f, "Orders", 1);
    sim_run_for(f->sim, 20000);
    struct slice copy = sim_fs_peek(f->disk, "/store/config/definitions");
    EXPECT(memmem(copy.p, copy.n, "Orders", strlen("Orders")));
    uint64_t renames = sim_fs_calls(f->disk, SIM_NAME);
    sim_run_for(f->sim, 2000);
    EXPECT_EQ(sim_fs_calls(f->disk, SIM_NAME), renames);
    flow_stop(f);
    memory_store_free(shard.store);
}
