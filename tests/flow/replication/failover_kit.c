#include "flow/replication/failover_kit.h"

#include "store/replica.h"

#include <stdlib.h>

enum { COPY_BYTES = 64 << 10, REPLICA_TIMEOUT_MS = 3000, SETTLE_MS = 50 };

static struct broker_options options_for(struct replicas *replicas, struct sim_fs *disk)
{
    struct flow *f = replicas->flow;
    struct broker_options o = {.loop = f->loop, .fs = sim_fs_disk(disk), .config = &f->config};
    EXPECT_OK(addr_parse(SLICE("10.0.0.1:10911"), &o.listen));
    EXPECT_OK(
        addr_parse(replicas->role.epoch % 2 ? SLICE("127.0.0.2:10911") : SLICE("127.0.0.3:10911"),
                   &o.advertised));
    o.default_advertised = o.advertised;
    o.webhooks = flow_webhooks;
    o.role = &replicas->role;
    return o;
}

static struct store_options replica_options(const struct broker_options *o)
{
    struct store_options options = broker_store_options(o);
    options.replication = STORE_FAILOVER;
    options.is_replica = true;
    options.replica_timeout_ms = REPLICA_TIMEOUT_MS;
    return options;
}

/* --- the stream --- */

static void copy_log(void *ctx)
{
    struct replicas *replicas = ctx;
    if (!replicas->leader || !replicas->follower) return;
    int64_t end = store_log_max(replicas->leader);
    int64_t at = store_replicate_position(replicas->follower);
    if (end > replicas->copy_limit) end = replicas->copy_limit;
    if (at < store_log_min(replicas->leader)) at = store_log_min(replicas->leader);
    sim_fs_warm(replicas->flow->disk);
    while (at < end) {
        struct pinned bytes;
        size_t most = end - at < COPY_BYTES ? (size_t)(end - at) : COPY_BYTES;
        EXPECT(store_read_log(replicas->leader, at, most, &bytes));
        EXPECT_OK(store_replicate(replicas->follower, at, bytes.bytes));
        at += (int64_t)bytes.bytes.n;
        pin_release(&bytes);
    }
    int64_t confirmed = store_log_durable(replicas->follower);
    if (confirmed > store_log_durable(replicas->leader))
        confirmed = store_log_durable(replicas->leader);
    store_confirm(replicas->leader, confirmed);
    store_confirm(replicas->follower, confirmed);
}

static void wake_copy(void *ctx)
{
    struct replicas *replicas = ctx;
    timer_start(rpc_tasks(replicas->flow->loop), &replicas->copy, 0);
}

/* --- the follower --- */

static void open_follower(void *ctx)
{
    struct replicas *replicas = ctx;
    struct broker_options o = options_for(replicas, replicas->follower_disk);
    struct store_options options = replica_options(&o);
    sim_fs_warm(replicas->follower_disk);
    EXPECT_OK(store_open(&options, o.fs, rpc_tasks(o.loop), &replicas->follower));
    replicas->mirror = state_mirror_new(&o, replicas->follower);
    store_on_progress(replicas->follower, wake_copy, replicas);
    wake_copy(replicas);
}

static void close_follower(void *ctx)
{
    struct replicas *replicas = ctx;
    state_mirror_free(replicas->mirror);
    store_on_progress(replicas->follower, NULL, NULL);
    err_t e = store_close(replicas->follower);
    if (replicas->follower_is_off) {
        err_free(e);
    } else {
        EXPECT_OK(e);
    }
    replicas->follower = NULL;
}

static void confirm_own_log(void *ctx)
{
    struct replicas *replicas = ctx;
    store_replicate_reset(replicas->follower);
    store_confirm(replicas->follower, store_log_max(replicas->follower));
}

static bool is_all_visible(void *ctx)
{
    struct replicas *replicas = ctx;
    return store_log_visible(replicas->follower) == store_log_max(replicas->follower);
}

static void start_leader(void *ctx)
{
    struct replicas *replicas = ctx;
    struct broker_options o = options_for(replicas, replicas->flow->disk);
    o.dedup_index = state_mirror_take_dedup_index(replicas->mirror);
    state_mirror_free(replicas->mirror);
    o.store = replicas->leader = replicas->follower;
    replicas->follower = NULL;
    sim_fs_warm(replicas->flow->disk);
    EXPECT_OK(broker_new(&o, &replicas->flow->broker));
    store_on_progress(replicas->leader, wake_copy, replicas);
}

/* Swaps the disks. Returns where the new leader's log ended. */
static int64_t promote(struct replicas *replicas)
{
    struct flow *f = replicas->flow;
    struct sim_fs *disk = replicas->follower_disk;
    sim_call(f->loop, confirm_own_log, replicas);
    EXPECT(sim_run_until(f->sim, is_all_visible, replicas, 10000));
    int64_t end = store_log_max(replicas->follower);
    replicas->follower_disk = f->disk;
    f->disk = disk;
    replicas->role.epoch++;
    replicas->copy_limit = INT64_MAX;
    if (replicas->role.epoch == 1) replicas->role.group_start = end;
    sim_call(f->loop, start_leader, replicas);
    replicas->role.refusal = NULL;
    caller_close(f->caller);
    f->caller = flow_caller(f);
    return end;
}

/* --- the leader --- */

static void free_leader(void *ctx)
{
    struct replicas *replicas = ctx;
    store_on_progress(replicas->leader, NULL, NULL);
    replicas->leader = NULL;
    err_free(broker_free(replicas->flow->broker)); /* fails on a stopped disk */
    replicas->flow->broker = NULL;
}

struct replicas *replicas_found(struct flow *flow)
{
    struct replicas *replicas = must_zero(sizeof *replicas);
    flow_free_broker(flow);
    sim_run_for(flow->sim, SETTLE_MS);
    replicas->flow = flow;
    replicas->role = (struct broker_role){.kind = BROKER_LEADER, .refusal = "no follower yet"};
    replicas->follower_disk = flow->disk;
    flow->disk = sim_fs_new(2);
    timer_init(&replicas->copy, copy_log, replicas);
    sim_call(flow->loop, open_follower, replicas);
    promote(replicas);
    sim_call(flow->loop, open_follower, replicas);
    return replicas;
}

void replicas_cut(struct replicas *replicas)
{
    sim_run_for(replicas->flow->sim, SETTLE_MS);
    replicas->copy_limit = store_log_max(replicas->leader);
}

void replicas_heal(struct replicas *replicas)
{
    replicas->copy_limit = INT64_MAX;
    sim_call(replicas->flow->loop, wake_copy, replicas);
}

void replicas_fail_over(struct replicas *replicas)
{
    struct flow *f = replicas->flow;
    sim_fs_stop(f->disk);
    sim_call(f->loop, free_leader, replicas);
    sim_run_for(f->sim, SETTLE_MS);
    int64_t end = promote(replicas);
    struct broker_options o = options_for(replicas, replicas->follower_disk);
    struct store_options options = replica_options(&o);
    sim_fs_restart(replicas->follower_disk);
    sim_fs_warm(replicas->follower_disk);
    EXPECT_OK(store_truncate(&options, o.fs, end));
    sim_call(f->loop, open_follower, replicas);
}

void replicas_cut_followers_power(struct replicas *replicas)
{
    sim_fs_cut_power(replicas->follower_disk);
    replicas->follower_is_off = true;
    sim_call(replicas->flow->loop, close_follower, replicas);
    replicas->follower_is_off = false;
    sim_run_for(replicas->flow->sim, SETTLE_MS);
    sim_fs_restart(replicas->follower_disk);
    sim_call(replicas->flow->loop, open_follower, replicas);
}

void replicas_wipe_follower(struct replicas *replicas)
{
    sim_call(replicas->flow->loop, close_follower, replicas);
    sim_run_for(replicas->flow->sim, SETTLE_MS);
    sim_fs_free(replicas->follower_disk);
    replicas->follower_disk = sim_fs_new(3);
    sim_call(replicas->flow->loop, open_follower, replicas);
    sim_run_for(replicas->flow->sim, SETTLE_MS);
}

static void stop_replicas(void *ctx)
{
    struct replicas *replicas = ctx;
    free_leader(replicas);
    close_follower(replicas);
    timer_stop(rpc_tasks(replicas->flow->loop), &replicas->copy);
}

/* Frees the disk that the flow does not keep. */
static struct flow *dissolve(struct replicas *replicas, struct sim_fs *kept)
{
    struct flow *f = replicas->flow;
    sim_call(f->loop, stop_replicas, replicas);
    sim_run_for(f->sim, SETTLE_MS);
    sim_fs_free(kept == f->disk ? replicas->follower_disk : f->disk);
    f->disk = kept;
    free(replicas);
    return f;
}

void replicas_stop(struct replicas *replicas)
{
    flow_stop(dissolve(replicas, replicas->flow->disk));
}

struct flow *replicas_open_follower_alone(struct replicas *replicas)
{
    struct flow *f = dissolve(replicas, replicas->follower_disk);
    flow_restart(f);
    return f;
}
