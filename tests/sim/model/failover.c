/* failover.c: the preset "failover". One group meets a dense series of faults, while its clients
 * and a monitor check each queue offset and each copy of the log (../ledger.h). */
#include "codec/stored/record.h"
#include "failover/spread.h"
#include "sim/failover_world.h"
#include "sim/model/model.h"

enum {
    FAULTS_MS = 12000,
    SEND_PAUSE_MS = 400,
    SILENCE_MS = 1200, /* replicaSilenceMillis */
    BURST_MAX = 4,
    BURST_LEAD_MS = 6, /* A fault follows a burst of sends by up to this time. */
};

struct failover_run {
    struct world world;
    bool has_wiped, has_flipped;
};

static struct failover_run *run_of(struct model *m)
{
    return model_state(m, "failover");
}

static struct world *world_of(struct model *m)
{
    return &run_of(m)->world;
}

static uint32_t draw(struct model *m, uint32_t least, uint32_t most)
{
    return least + random_below(sim_random(m->sim), most - least + 1);
}

static bool one_in(struct model *m, uint32_t n)
{
    return draw(m, 1, n) == 1;
}

static struct host *any_host(struct model *m)
{
    return &m->groups[0]->hosts[draw(m, 0, (uint32_t)m->groups[0]->options.hosts - 1)];
}

static struct group_client *any_client(struct model *m)
{
    struct world *w = world_of(m);
    struct group_client *clients[] = {&w->producers[0].client, &w->producers[1].client,
                                      &w->puller.client, &w->popper.client};
    return clients[draw(m, 0, 3)];
}

/* --- faults --- */

static bool move_client(struct model *m, struct replica_group *g)
{
    struct group_client *c = any_client(m);
    group_client_pin(c, one_in(m, 3) ? NULL : faults_draw_host(m, g));
    return true;
}

/* Gives the leader records that no other replica has, and then replaces it. */
static bool crash_in_truncation(struct model *m, struct replica_group *g)
{
    struct host *leader = replica_group_leader(g);
    if (!leader) return false;
    struct group_producer *p = &world_of(m)->producers[1];
    leader->crash_in_truncation = draw(m, 1, 24);
    leader->down_ms = faults_draw_ms(m);
    EACH_HOST(g, h)
    {
        if (h != leader) sim_partition(m->sim, leader->ip, h->ip, 2500);
    }
    group_client_pin(&p->client, leader);
    for (uint32_t n = draw(m, 1, 20); n; n--)
        group_producer_send_any(p);
    return true;
}

/* Losing a disk is survivable only while the set has another member, and is sure to keep it. */
static bool wipe_host(struct model *m, struct replica_group *g)
{
    struct failover_run *r = run_of(m);
    if (m->may_swap_late || r->has_wiped || r->has_flipped || !world_is_whole(world_of(m)))
        return false;
    r->has_wiped = true;
    struct host *h = faults_draw_host(m, g);
    host_kill(h, faults_draw_ms(m));
    host_wipe(h);
    return true;
}

/* The message must survive, so another replica has it and keeps its disk. The last record of a log
 * is spared, because a start cannot tell its flipped bit from a torn write. */
static bool flip_on_disk(struct model *m, struct replica_group *g)
{
    struct host *h = faults_draw_host(m, g);
    struct ledger *ledger = m->ledger;
    int32_t id = (int32_t)draw(m, 1, (uint32_t)ledger->last_id);
    const struct ledger_message *message = &ledger->messages[id];
    struct slice known =
        slice_skip(buf_slice(&world_of(m)->monitor.confirmed), (size_t)message->log_offset);
    if (run_of(m)->has_flipped || world_of(m)->monitor.min_copies == 1) return false;
    if (!message->acknowledged || !known.n || !world_is_whole(world_of(m))) return false;
    int64_t end = message->log_offset + get_be32(known.p);
    int64_t next_file = end - end % GROUP_LOG_FILE_BYTES + GROUP_LOG_FILE_BYTES;
    struct slice after = host_log_bytes(h, end);
    bool ends_file = after.n >= RECORD_BLANK_BYTES && get_be32(after.p + 4) == RECORD_MAGIC_BLANK;
    if (host_status(h).confirm_offset <= (ends_file ? next_file : end)) return false;
    run_of(m)->has_flipped = true;
    if (one_in(m, 2)) host_kill(h, faults_draw_ms(m));
    host_flip_message(h, id);
    return true;
}

static void ignore_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    (void)ctx;
    (void)reply;
    err_free(e);
}

static bool transfer(struct model *m, struct replica_group *g)
{
    struct replica_command_header header = {
        .action = SLICE("transfer"), .replica_id = one_in(m, 2) ? -1 : host_status(any_host(m)).id};
    struct rpc_request r = {.code = REQUEST_REPLICA_COMMAND,
                            .kind = &replica_command_kind,
                            .header = &header,
                            .timeout_ms = CLIENT_TIMEOUT_MS,
                            .done = ignore_reply};
    log_info("sim.transfer id=%d", (int)header.replica_id);
    rpc_peer_request(world_of(m)->admin.peers[faults_draw_host(m, g)->index], &r);
    return true;
}

/* --- the schedule --- */

/* Sends are most likely to be harmed while they are in flight, so each fault follows a burst. */
static void send_burst_and_fault(void *ctx)
{
    struct model *m = ctx;
    if (m->is_ending) return;
    for (uint32_t n = draw(m, 1, BURST_MAX); n; n--)
        group_producer_send_any(&world_of(m)->producers[draw(m, 0, WORLD_PRODUCERS - 1)]);
    sim_after(m->sim, draw(m, 0, BURST_LEAD_MS), faults_inject, m);
}

static void next_fault(void *ctx)
{
    struct model *m = ctx;
    if (m->is_ending) return;
    send_burst_and_fault(m);
    sim_after(m->sim, draw(m, 0, one_in(m, 3) ? 100 : 2500), next_fault, m);
}

/* The milliseconds after a change of the record are the most delicate, and too few to hit by
 * chance. */
static void on_swap(void *ctx, struct slice key, struct slice value)
{
    struct model *m = ctx;
    (void)key;
    log_info("sim.etcd_swap %.*s", SLICE_ARG(value));
    if (one_in(m, 4)) sim_after(m->sim, draw(m, 0, 30), send_burst_and_fault, m);
}

static bool has_violation(void *ledger)
{
    return ledger_violation(ledger);
}

static void run_faults(struct model *m)
{
    struct world *w = world_of(m);
    fake_etcd_on_swap(m->groups[0]->etcd, on_swap, m);
    group_client_pin(&w->producers[1].client, any_host(m));
    for (int i = 0; i < WORLD_PRODUCERS; i++)
        group_producer_run(&w->producers[i], SEND_PAUSE_MS);
    sim_after(m->sim, draw(m, 0, 1000), next_fault, m);
    sim_run_until(m->sim, has_violation, w->ledger, FAULTS_MS);
    m->is_ending = true;
}

/* The simulated group is shard 0, which prefers the first host. */
static bool has_shards(const struct model *m)
{
    return sim_tune(m->sim)->seed % 5 == 4;
}

/* Leaves the leadership elsewhere, so that its return falls into the time of the faults. */
static void await_spreading(struct model *m)
{
    struct world *w = world_of(m);
    host_kill(&w->group->hosts[0], SILENCE_MS * 3);
    sim_run_for(m->sim, SILENCE_MS * 3);
    world_wait_whole(w);
    sim_run_for(m->sim, SPREAD_SETTLE_SILENCES * SILENCE_MS - draw(m, 0, 3000));
    model_count(m, "spreadings due", replica_group_leader(w->group) != &w->group->hosts[0]);
}

static void create_world(struct model *m)
{
    struct replica_group_options *options = &m->group_options[0];
    int min_copies = one_in(m, 4) ? 1 : 2;
    options->hosts = one_in(m, 3) ? 2 : 3;
    options->quiet = true;
    options->async_flush = one_in(m, 4);
    model_set(m, "minInSyncReplicas=%d", min_copies);
    if (one_in(m, 4)) {
        model_set(m, "queueJournalThreshold=1");
        model_set(m, "flushConsumeQueueThoroughInterval=5000");
    }
    if (has_shards(m)) model_set(m, "shards=3");
    if (one_in(m, 2)) sim_tune(m->sim)->window_max_bytes = 8192;
    world_init(world_of(m), m->ledger, options, min_copies);
    m->groups[0] = world_of(m)->group;
    log_info("sim.model hosts=%d min_copies=%d async_flush=%d", options->hosts, min_copies,
             options->async_flush);
}

static void run(struct model *m)
{
    struct world *w = world_of(m);
    create_world(m);
    world_start(w);
    if (!ledger_violation(m->ledger) && has_shards(m)) await_spreading(m);
    if (!ledger_violation(m->ledger)) run_faults(m);
    if (!ledger_violation(m->ledger)) world_verify(w);
    model_count(m, "sends acknowledged", m->ledger->acknowledged);
    model_count(m, "epochs", w->monitor.last_epoch);
    model_count(m, "truncations", w->group->truncations);
    model_count(m, "truncations interrupted", w->group->truncation_crashes);
    world_done(w);
}

static const struct fault faults[] = {
    {"move-client", 6, move_client}, {"crash-in-truncation", 6, crash_in_truncation},
    {"wipe-disk", 8, wipe_host},     {"flip-on-disk", 12, flip_on_disk},
    {"transfer", 7, transfer},       {0},
};

static const struct planted_bug bugs[] = {
    {"confirm-alone", "failover"},
    {"shrink-early", "failover"},
    {"elect-outside-set", "failover"},
    {0},
};

const struct workload failover_workload = {
    .name = "failover",
    .state_bytes = sizeof(struct failover_run),
    .faults = faults,
    .bugs = bugs,
    .events = NAMES("sends acknowledged", "epochs", "truncations", "truncations interrupted",
                    "spreadings due"),
};

const struct preset failover_preset = {
    .name = "failover",
    .workloads = "failover",
    .faults = "part-replicas,part-from-etcd,part-from-group,isolate-host,slow-link,cut-connections,"
              "flip-stream,crash-host,crash-group,crash-in-write,stop-host,freeze-host,clock-step,"
              "slow-disk,full-disk,disk-error,hit-etcd,obscure-swaps",
    .run = run,
    .covering_seeds = 200,
    .quick_seeds = 40,
    .full_seeds = 600,
};
