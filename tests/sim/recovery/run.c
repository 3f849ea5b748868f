/* The course of the preset "recovery", and its rules for the group's reaction. */
#include "sim/recovery/recovery.h"

#include "failover/record.h"

enum { EPISODES_MAX = 3, WATCH_MS = 8000, PAUSE_MS = 4000 };

static void on_swap(void *ctx, struct slice key, struct slice value)
{
    struct recovery *r = ctx;
    struct group_record record;
    (void)key;
    err_t e = group_record_decode(value, &record);
    if (e) {
        err_drop(e, "it is another key");
        return;
    }
    unsigned in_sync = 0;
    for (size_t i = 0; i < record.count; i++)
        in_sync |= (unsigned)record.members[i].in_sync << i;
    r->episode.elections += record.epoch != r->epoch;
    r->episode.set_changes += in_sync != r->in_sync;
    r->epoch = record.epoch;
    r->in_sync = in_sync;
}

static void expect_at_most(struct model *m, int elections, int set_changes)
{
    const struct episode *e = &recovery_of(m)->episode;
    if (e->elections > elections || e->set_changes > set_changes)
        ledger_fail(m->ledger, "moved: %d elections and %d changes of the in-sync set",
                    e->elections, e->set_changes);
}

static void await_handover(struct model *m, struct episode *e)
{
    const struct host *former = replica_group_leader(m->groups[0]), *leader = former;
    while ((!leader || leader == former) && !ledger_violation(m->ledger)) {
        model_run_for(m, STEP_MS);
        if (e->elections) leader = replica_group_leader(m->groups[0]);
        if (sim_now_ms(m->sim) - e->began_ms > HANDOVER_MS)
            ledger_fail(m->ledger, "kept: the leader has not handed over in %d ms", HANDOVER_MS);
    }
}

/* It leaves the set with the handover, and may join until its successor has measured it. */
static void watch_former_leader(struct model *m, struct episode *e)
{
    e->quick_from_ms = sim_now_ms(m->sim) + DROP_MS;
    model_run_for(m, DROP_MS + 2 * WATCH_MS);
    expect_at_most(m, 1, 3);
}

static void watch_reaction(struct model *m, struct episode *e)
{
    switch (e->reaction) {
    case ANY_REACTION: model_run_for(m, WATCH_MS); break;
    case STAYS_AS_IT_IS:
        model_run_for(m, HANDOVER_MS);
        expect_at_most(m, 0, 0);
        break;
    case DROPS_FOLLOWER:
        e->quick_from_ms = e->began_ms + DROP_MS;
        model_run_for(m, HANDOVER_MS);
        expect_at_most(m, 0, 1);
        break;
    case HANDS_OVER:
        await_handover(m, e);
        watch_former_leader(m, e);
        break;
    }
}

/* Returns whether another may follow. A long one is the last, which keeps seeds cheap. */
static bool run_episode(struct model *m, struct episode *e)
{
    model_run_for(m, WARM_UP_MS + model_draw(m, PAUSE_MS));
    cluster_wait_until_whole(m, 0);
    if (ledger_violation(m->ledger)) return false;
    sim_run_for(m->sim, model_draw(m, 4)); /* The last step's requests are on their way. */
    *e = (struct episode){.began_ms = sim_now_ms(m->sim)};
    faults_inject(m);
    watch_reaction(m, e);
    bool was_short = e->reaction == ANY_REACTION;
    *e = (struct episode){0};
    faults_heal(m);
    cluster_wait_until_whole(m, 0);
    return was_short;
}

static void start_servers(struct model *m, struct recovery *r)
{
    static const char *const zones[GROUP_HOSTS_MAX] = {"east", "west", "north"};
    struct replica_group_options options = {
        .hosts = GROUP_HOSTS_MAX,
        .async_flush = !model_draw(m, 4),
        .quiet = true,
        .settings = {"replicaHandoverMillis=35000"}, /* the default, which other presets shorten */
    };
    struct replica_group *g = m->groups[0] = replica_group_new(m->ledger, &options);
    log_info("sim.model async_flush=%d", options.async_flush);
    fake_etcd_on_swap(g->etcd, on_swap, r);
    for (int i = 0; i < GROUP_HOSTS_MAX; i++)
        g->hosts[i].zone = zones[i];
    cluster_switch_group(g, true);
    cluster_wait_until_whole(m, 0);
    model_run_for(m, WARM_UP_MS);
    const struct history_topic *topic = &m->history.topics[TOPIC_FIFO];
    command_run(m, "topic create %s %s", topic->name, topic->options);
    r->relay = relay_host_start(m, GROUP_PROXY_IP, NULL);
    r->spare = relay_host_start(m, SPARE_RELAY_IP, NULL);
    model_run_for(m, WARM_UP_MS);
}

static void run(struct model *m)
{
    struct recovery *r = recovery_of(m);
    for (int i = 0; i < m->history.reader_count; i++)
        m->history.readers[i].topics = 0;
    start_servers(m, r);
    r->clients = stock_clients_new(m);
    m->active[0].is_stepping = m->is_sending = true;
    for (int i = 0; i < EPISODES_MAX; i++)
        if (!run_episode(m, &r->episode)) break;
    model_run_for(m, WARM_UP_MS);
    m->is_sending = false;
    model_run_for(m, RESUME_MS);
    history_misses_message(&m->history, true);
    if (!relay_host_is_open(r->relay)) ledger_fail(m->ledger, "stuck: the proxy stays closed");
    model_count(m, "sends acknowledged", m->history.acknowledged);
    model_count(m, "simulated seconds", (int)(sim_now_ms(m->sim) / 1000));
    stock_clients_free(r->clients);
    relay_host_free(r->relay);
    relay_host_free(r->spare);
}

static void step(struct model *m, void *state)
{
    struct recovery *r = state;
    recovery_faults_step(m);
    stock_clients_step(r->clients);
}

static const struct planted_bug bugs[] = {
    {"pulls-unanswered", "recovery", "paused:"},
    {"cut-proxy-keeps-clients", "recovery", "paused:"},
    {"follower-not-spared", "recovery", "delayed:"},
    {"own-link-not-blamed", "recovery", "kept:"},
    {"own-link-always-blamed", "recovery", "moved:"},
    {0},
};

const struct workload recovery_workload = {
    .name = "recovery",
    .state_bytes = sizeof(struct recovery),
    .step = step,
    .faults = recovery_faults,
    .bugs = bugs,
    .events = NAMES("sends acknowledged", "simulated seconds"),
};

const struct preset recovery_preset = {
    .name = "recovery",
    .workloads = "recovery",
    .faults = "",
    .run = run,
    .covering_seeds = 200,
    .quick_seeds = 24,
    .full_seeds = 300,
};
