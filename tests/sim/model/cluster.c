/* cluster.c: the failover groups and the topics that the other workloads share. */
#include "sim/failover_world.h"
#include "sim/model/selection.h"

enum { IDLE_MS = 5000 };

struct cluster {
    int32_t epochs[GROUPS];
};

void cluster_switch_group(struct replica_group *g, bool on)
{
    g->is_switched_off = !on;
    EACH_HOST(g, h)
    {
        if (on)
            host_start(h);
        else if (g->options.async_flush)
            host_kill(h, STAY_DOWN);
        else
            host_cut_power(h, STAY_DOWN);
    }
}

void cluster_wait_until_whole(struct model *m, int group)
{
    struct world world = {.group = m->groups[group]};
    if (!model_wait(m, world_is_whole, &world))
        ledger_fail(m->ledger, "stuck: group %d does not become whole", group);
}

struct replica_group *cluster_any_group(struct model *m)
{
    struct replica_group *chosen = m->groups[0];
    int candidates = 0;
    for (struct replica_group *g = m->groups[0]; g; g = g->next)
        if (!g->is_switched_off && !model_draw(m, ++candidates)) chosen = g;
    return chosen;
}

/* A seed has each setting with a chance of one in four. None may change what the clients get. */
const char *const cluster_choices[] = {
    "queueJournalThreshold=1",
    "flushConsumeQueueThoroughInterval=5000",
    "flushConsumerOffsetInterval=300",
    "flushDelayOffsetInterval=500",
    "transactionOpBatchInterval=50",
    "haTransferBatchSize=700",
    "enableRetryTopicV2=true",
    "popFromRetryProbability=90",
    "maxTransferCountOnMessageInMemory=2",
    "reviveQueueNum=2",
    "small-windows",
    "distant-machines",
    "slow-workers",
    "async-flush",
    NULL,
};

static void choose_settings(struct model *m)
{
    struct sim_options *network = sim_tune(m->sim);
    for (const char *const *name = cluster_choices; *name; name++)
        if (strchr(*name, '=') && model_chooses(m, *name, 25)) model_set(m, "%s", *name);
    if (model_chooses(m, "small-windows", 25)) network->window_max_bytes = 8192;
    if (model_chooses(m, "distant-machines", 25)) network->delay_max_us = 8000;
    if (model_chooses(m, "slow-workers", 25)) network->work_max_us = 20000;
}

static void configure(struct model *m, void *state)
{
    (void)state;
    int replicated = model_draw(m, GROUPS + 1) % GROUPS;
    for (int i = 0; i < GROUPS; i++) {
        int hosts = i == replicated ? 2 + model_draw(m, 2) : 1;
        m->group_options[i] = (struct replica_group_options){
            .hosts = hosts,
            .async_flush = model_chooses(m, "async-flush", 20),
            .quiet = true,
            .settings = {hosts == 3 ? "minInSyncReplicas=2" : "minInSyncReplicas=1",
                         "compactionCqMappedFileSize=9200", "compactionMappedFileSize=65536"},
        };
    }
    choose_settings(m);
}

static void create_groups(struct model *m, void *state)
{
    (void)state;
    for (int i = 0; i < GROUPS; i++) {
        const struct replica_group_options *o = &m->group_options[i];
        m->groups[i] = i ? replica_group_add(m->groups[0], o) : replica_group_new(m->ledger, o);
        m->groups[i]->is_switched_off = true;
    }
    for (int i = 0; i < GROUP_SETTINGS_MAX && m->group_options[0].settings[i]; i++)
        log_info("sim.setting %s", m->group_options[0].settings[i]);
}

static void create_topic(struct model *m, const struct history_topic *t)
{
    struct host *first = replica_group_leader(m->groups[0]);
    if (!first || !t->options) return;
    command_run(m, "topic create %s %s%s%s%s%s", t->name, t->options,
                *t->attributes ? " --attributes " : "", t->attributes, t->is_local ? " -b " : "",
                t->is_local ? first->address : "");
}

static void start(struct model *m, void *state)
{
    (void)state;
    for (int group = 0; group < 2; group++) {
        cluster_switch_group(m->groups[group], true);
        cluster_wait_until_whole(m, group);
    }
    model_run_for(m, WARM_UP_MS);
    for (int topic = 0; topic < m->history.topic_count; topic++)
        create_topic(m, &m->history.topics[topic]);
    command_run(m, "topic create " LEDGER_TOPIC " --queues 1");
}

static void note_failovers(struct model *m, void *state)
{
    struct cluster *c = state;
    for (int i = 0; i < GROUPS; i++) {
        struct host *leader = replica_group_leader(m->groups[i]);
        int32_t epoch = leader ? host_status(leader).epoch : 0;
        if (epoch <= c->epochs[i]) continue;
        if (c->epochs[i]) model_use(m, "failover", NULL);
        c->epochs[i] = epoch;
    }
}

static void note_replaced_value(struct model *m, void *state, struct send *s,
                                struct sky_message *message)
{
    (void)state;
    (void)message;
    if (s->topic == TOPIC_COMPACTED && s->previous) model_use(m, "compaction", s);
}

static void settle(struct model *m, void *state)
{
    (void)state;
    for (int group = 0; group < GROUPS; group++)
        if (!m->groups[group]->is_switched_off) cluster_wait_until_whole(m, group);
}

static void count_totals(struct model *m, void *state)
{
    (void)state;
    model_count(m, "sends acknowledged", m->history.acknowledged);
    model_count(m, "simulated seconds", (int)(sim_now_ms(m->sim) / 1000));
}

static void stay_idle(struct model *m, void *state)
{
    (void)state;
    model_run_for(m, IDLE_MS);
}

const struct workload cluster_workload = {
    .name = "cluster",
    .percent = 100,
    .state_bytes = sizeof(struct cluster),
    .configure = configure,
    .prepare = create_groups,
    .start = start,
    .step = note_failovers,
    .settle = settle,
    .check = count_totals,
    .on_send = note_replaced_value,
    .operations = (const struct operation[]){{"idle", stay_idle, .most_faults = 4}, {0}},
    .events = NAMES("sends acknowledged", "simulated seconds"),
    .features = NAMES("failover"),
};
