/* model.c: the course of a run. seed_runner.h has the program's arguments. */
#include "sim/resizing/model.h"

#include "sim/failover_world.h"
#include "sim/group_faults.h"
#include "sim/seed_runner.h"

#include <stdio.h>
#include <stdlib.h>

#define DRAIN "broker drain broker-a --yes" ROUTE_POLL_OPTION

enum { WARM_UP_MS = 1500, PAUSE_MS = 3000, RESEND_MS = 5000, CANCEL_MS = 8000 };

bool model_wants_send(struct model *m)
{
    return m->is_sending && !model_draw(m, sim_now_ms(m->sim) < m->busy_until_ms ? 3 : 20);
}

void model_run_for(struct model *m, int64_t ms)
{
    int64_t end_ms = sim_now_ms(m->sim) + ms;
    while (sim_now_ms(m->sim) < end_ms && !ledger_violation(m->ledger)) {
        faults_run_step(m);
        if (!m->producers) continue;
        producers_step(m->producers);
        stock_producer_step(m->stock_producer);
        consumers_step(m->consumers);
        if (m->broadcaster) stock_broadcaster_step(m->broadcaster);
        devices_step(m->devices);
    }
}

/* --- groups --- */

static void create_groups(struct model *m)
{
    int replicated = model_draw(m, GROUPS + 1) % GROUPS;
    for (int i = 0; i < GROUPS; i++) {
        int hosts = i == replicated ? 2 + model_draw(m, 2) : 1;
        struct replica_group_options options = {
            .hosts = hosts,
            .quiet = true,
            .settings = {hosts == 3 ? "minInSyncReplicas=2" : "minInSyncReplicas=1",
                         "compactionCqMappedFileSize=9200", "compactionMappedFileSize=65536"},
        };
        m->groups[i] =
            i ? replica_group_add(m->groups[0], &options) : replica_group_new(m->ledger, &options);
        m->groups[i]->is_switched_off = true;
    }
}

static void switch_group(struct replica_group *g, bool on)
{
    g->is_switched_off = !on;
    EACH_HOST(g, h)
    {
        if (on)
            host_start(h);
        else
            host_cut_power(h, STAY_DOWN);
    }
}

static void wait_until_whole(struct model *m, int group)
{
    struct world world = {.group = m->groups[group]};
    for (int ms = 0; ms < PATIENCE_MS; ms += STEP_MS) {
        if (world_is_whole(&world)) return;
        model_run_for(m, STEP_MS);
    }
    ledger_fail(m->ledger, "stuck: group %d does not become whole", group);
}

/* --- phases --- */

static void start_cluster(struct model *m)
{
    for (int group = 0; group < 2; group++) {
        switch_group(m->groups[group], true);
        wait_until_whole(m, group);
    }
    model_run_for(m, WARM_UP_MS);
    struct host *first = replica_group_leader(m->groups[0]);
    if (!first) return;
    command_run(m, "topic create Fifo --queues 4 --type FIFO");
    command_run(m, "topic create Plain --queues 2");
    command_run(m, "topic create Local --queues 1 -b %s", first->address);
    command_run(m, "topic create Compacted --queues 2 --attributes +cleanup.policy=COMPACTION");
    command_run(m, "topic create " LEDGER_TOPIC " --queues 1");
    command_run(m, "group create ordered-pop --consume-message-orderly true");
}

static void start_clients(struct model *m)
{
    m->producers = producers_new(m);
    m->stock_producer = stock_producer_new(m);
    m->consumers = consumers_new(m);
    if (m->history.has_broadcaster) m->broadcaster = stock_broadcaster_new(m);
    m->devices = devices_new(m);
    model_run_for(m, WARM_UP_MS);
    devices_subscribe(m->devices);
    m->is_sending = true;
    m->busy_until_ms = sim_now_ms(m->sim) + WARM_UP_MS;
    model_run_for(m, WARM_UP_MS);
}

static void add_group(struct model *m)
{
    switch_group(m->groups[2], true);
    faults_begin_phase(m, 1);
    wait_until_whole(m, 2);
    model_run_for(m, WARM_UP_MS);
}

static void resize(struct model *m, const char *options)
{
    faults_begin_phase(m, 2);
    command_run(m, "topic resize Fifo %s --yes" ROUTE_POLL_OPTION, options);
    model_run_for(m, model_draw(m, PAUSE_MS));
}

static void grow_topic(struct model *m)
{
    resize(m, "--queues 8 --brokers broker-a,broker-b,broker-c");
}

static void shrink_topic(struct model *m)
{
    resize(m, "--queues 3");
}

static void cancel_a_drain(struct model *m)
{
    if (model_draw(m, 3)) return;
    faults_begin_phase(m, 3);
    struct command *drain = command_start(m, DRAIN);
    model_run_for(m, model_draw(m, CANCEL_MS));
    command_run(m, "broker drain broker-a --cancel");
    m->cancels += !command_finish(drain);
    model_run_for(m, model_draw(m, PAUSE_MS));
}

static void drain_group(struct model *m)
{
    faults_begin_phase(m, 5);
    command_run(m, DRAIN);
}

/* Sometimes the removed group starts again. Whatever it took then would be lost. */
static void remove_group(struct model *m)
{
    if (model_draw(m, 2)) switch_group(m->groups[0], false);
    faults_begin_phase(m, 2);
    command_run(m, "broker remove broker-a --yes");
    if (!model_draw(m, 3)) switch_group(m->groups[0], true);
    model_run_for(m, PAUSE_MS);
    switch_group(m->groups[0], false);
}

static void end_faults(struct model *m)
{
    m->is_sending = false;
    m->is_ending = true;
    group_faults_heal(m->groups[0]);
    for (int group = 1; group < GROUPS; group++)
        wait_until_whole(m, group);
    m->publishes = devices_verify(m->devices);
    model_run_for(m, WARM_UP_MS);
}

/* The clocks jump to the time of the distant timers and retries. */
static void deliver_everything(struct model *m)
{
    sim_process_set_clock(m->client_process, DISTANT_MS);
    for (int group = 1; group < GROUPS; group++) {
        EACH_HOST(m->groups[group], h)
        {
            host_set_clock(h, DISTANT_MS);
        }
    }
    for (int ms = 0; ms < PATIENCE_MS && !ledger_violation(m->ledger); ms += STEP_MS) {
        if (!history_misses_message(&m->history, false)) break;
        if (ms % RESEND_MS == 0)
            command_finish(command_start(m, "dlq resend plain-pull --all --only-group --yes"));
        model_run_for(m, STEP_MS);
    }
    model_run_for(m, WARM_UP_MS);
    history_misses_message(&m->history, true);
}

/* --- a run --- */

static struct model *model_new(uint64_t seed)
{
    struct model *m = must_zero(sizeof *m);
    struct sim_options network = sim_options_default(seed);
    m->sim = sim_new(&network);
    m->ledger = m->history.ledger = ledger_new(m->sim);
    m->has_faults = seed % 8;
    m->history.forbids_repeats = m->history.has_broadcaster = !m->has_faults;
    m->client_process = sim_process_new(m->sim, CLIENT_IP);
    m->tool_process = sim_process_new(m->sim, CLIENT_IP);
    m->tool_loop = sim_loop_new(m->tool_process);
    create_groups(m);
    return m;
}

static void model_free(struct model *m)
{
    log_info("sim.finished violation=\"%s\"", m->ledger->violation);
    if (m->producers) {
        consumers_free(m->consumers);
        if (m->broadcaster) stock_broadcaster_free(m->broadcaster);
        producers_free(m->producers);
        stock_producer_free(m->stock_producer);
        devices_free(m->devices);
    }
    replica_group_free(m->groups[0]);
    ledger_free(m->ledger);
    sim_free(m->sim);
    free(m);
}

static struct model_result run(uint64_t seed, int bug)
{
    static void (*const phases[])(struct model * m) = {
        start_cluster,  start_clients, add_group,    grow_topic, shrink_topic,
        cancel_a_drain, drain_group,   remove_group, end_faults, deliver_everything,
    };
    struct model *m = model_new(seed);
    hooks_attach(m, (enum bug)bug);
    for (size_t i = 0; i < sizeof phases / sizeof *phases && !ledger_violation(m->ledger); i++)
        phases[i](m);
    struct model_result result = {
        .counts = {m->history.acknowledged, m->stock_sends, m->publishes, m->faults, m->cancels,
                   sim_now_ms(m->sim) / 1000},
        .turns = sim_turns(m->sim),
        .trace = sim_trace(m->sim),
    };
    snprintf(result.violation, sizeof result.violation, "%s", m->ledger->violation);
    model_free(m);
    return result;
}

int main(int argc, char **argv)
{
    static const char *const bug_names[BUG_COUNT] = {"none", "barrier-is-local",
                                                     "old-layout-accepted", "drain-ignores-lag",
                                                     "broadcasters-hidden"};
    static const struct seeded_model model = {
        .run = run,
        .count_names = {"sends acknowledged", "of them without a version", "MQTT messages",
                        "faults", "drains cancelled", "simulated seconds"},
        .bug_names = bug_names,
        .bug_count = BUG_COUNT,
    };
    return seed_runner_main(&model, argc, argv);
}
