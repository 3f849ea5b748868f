#include "sim/model/model.h"

#include "auth/signer.h"
#include "os/process.h"
#include "sim/group_proxy.h"
#include "sim/model/selection.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { SETTING_BYTES = 256, SEEDS_PER_CALM_RUN = 8 };

static struct model *current;

struct model *model_current(void)
{
    return current;
}

bool bug_is_planted(const char *name)
{
    return current->options.bug && !strcmp(current->options.bug, name);
}

__typeof__(process_id) __wrap_process_id;
__typeof__(process_mono_us) __wrap_process_mono_us;

/* Message ids contain it, which would make two runs of a seed differ. */
int64_t __wrap_process_id(void)
{
    return 1;
}

/* Consumers time their callbacks with it, and report the result to `why` and `doctor`. */
int64_t __wrap_process_mono_us(void)
{
    return sim_now_ms(current->sim) * 1000;
}

void *model_state(struct model *m, const char *workload)
{
    EACH_WORKLOAD(m, a)
    {
        if (!strcmp(a->workload->name, workload)) return a->state;
    }
    return NULL;
}

bool model_chooses(const struct model *m, const char *name, int percent)
{
    if (names_have(m->options.without, name)) return false;
    if (names_have(m->options.with, name)) return true;
    struct random random;
    random_init(&random, m->options.seed);
    for (; *name; name++)
        random_init(&random, random_u64(&random) + (uint8_t)*name);
    return (int)random_below(&random, 100) < percent;
}

void model_set(struct model *m, const char *format, ...)
{
    char *setting = arena_take(&m->arena, SETTING_BYTES);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(setting, SETTING_BYTES, format, arguments);
    va_end(arguments);
    for (int group = 0; group < GROUPS; group++) {
        const char **settings = m->group_options[group].settings;
        assert(!settings[GROUP_SETTINGS_MAX - 1]);
        while (*settings)
            settings++;
        *settings = setting;
    }
}

void model_count(struct model *m, const char *event, int count)
{
    m->coverage.counts[coverage_counter(event)] += count;
}

void model_use(struct model *m, const char *feature, struct send *s)
{
    int index = coverage_feature(feature);
    int64_t now_ms = sim_now_ms(m->sim);
    m->in_use_until_ms[index] = now_ms + MEETING_MS;
    for (int other = 0; other < SIM_FEATURES_MAX; other++)
        if (now_ms < m->in_use_until_ms[other]) m->coverage.met[index] |= UINT64_C(1) << other;
    if (!s) return;
    s->features |= UINT64_C(1) << index;
    m->coverage.met[index] |= s->features;
}

/* --- time --- */

bool model_wants_send(struct model *m)
{
    enum { LAST_SENDS = 500 }; /* Each producer must still show at the end that it can send. */
    if (m->history.count >= SENDS_MAX - LAST_SENDS) return false;
    return m->is_sending && !model_draw(m, sim_now_ms(m->sim) < m->busy_until_ms ? 3 : 20);
}

void model_run_for(struct model *m, int64_t ms)
{
    int64_t end_ms = sim_now_ms(m->sim) + ms;
    while (sim_now_ms(m->sim) < end_ms && !ledger_violation(m->ledger)) {
        faults_run_step(m);
        EACH_WORKLOAD(m, a)
        {
            if (a->is_stepping && a->workload->step) a->workload->step(m, a->state);
        }
    }
}

bool model_wait(struct model *m, bool (*condition)(void *ctx), void *ctx)
{
    int64_t end_ms = sim_now_ms(m->sim) + PATIENCE_MS;
    while (!condition(ctx)) {
        if (sim_now_ms(m->sim) >= end_ms || ledger_violation(m->ledger)) return false;
        model_run_for(m, STEP_MS);
    }
    return true;
}

void model_skip_time(struct model *m, int64_t ms)
{
    m->skipped_ms += ms;
    m->history.jumped_ms = tasks_mono_ms(m->history.clock);
    sim_process_set_clock(m->client_process, m->skipped_ms);
    if (m->member_process) sim_process_set_clock(m->member_process, m->skipped_ms);
    sim_process_set_clock(m->tool_process, m->skipped_ms);
    for (struct replica_group *g = m->groups[0]; g; g = g->next) {
        EACH_HOST(g, h)
        {
            host_set_clock(h, h->clock_ms + ms);
        }
    }
}

/* --- a run --- */

static void switch_on(bool is_on[static WORKLOADS_MAX], int index)
{
    is_on[index] = true;
    for (int i = 0; workloads[i]; i++)
        if (!is_on[i] && names_have(workloads[index]->needs, workloads[i]->name))
            switch_on(is_on, i);
}

static void choose_workloads(struct model *m)
{
    const char *named = m->options.preset->workloads;
    bool is_on[WORKLOADS_MAX] = {0};
    for (int i = 0; workloads[i]; i++) {
        const struct workload *w = workloads[i];
        int percent = named ? 100 * names_have(named, w->name) : w->percent;
        assert(i < WORKLOADS_MAX);
        if (selection_removes(&m->options, w)) continue;
        if (selection_adds(&m->options, w) || model_chooses(m, w->name, percent))
            switch_on(is_on, i);
    }
    for (int i = 0; workloads[i]; i++) {
        if (!is_on[i]) continue;
        size_t bytes = workloads[i]->state_bytes;
        m->active[m->active_count++] =
            (struct active_workload){workloads[i], must_zero(bytes ? bytes : 1)};
    }
}

static struct model *model_new(const struct run_options *options)
{
    struct model *m = must_zero(sizeof *m);
    struct sim_options network = sim_options_default(options->seed);
    network.syncs_without_worker = options->seed % 2;
    m->options = *options;
    m->arena = ARENA_EMPTY;
    m->sim = sim_new(&network);
    m->ledger = ledger_new(m->sim);
    history_init(&m->history, m->ledger);
    m->has_faults = options->preset->run || options->seed % SEEDS_PER_CALM_RUN;
    m->history.forbids_repeats = !m->has_faults;
    m->client_process = sim_process_new(m->sim, CLIENT_IP);
    m->tool_process = sim_process_new(m->sim, CLIENT_IP);
    m->tool_loop = sim_loop_new(m->tool_process);
    m->history.clock = &m->tool_loop->tasks;
    choose_workloads(m);
    faults_choose(m);
    return m;
}

static void end_workloads(struct model *m)
{
    m->is_ending = true;
    for (int i = m->active_count - 1; i >= 0; i--) {
        struct active_workload *a = &m->active[i];
        a->is_stepping = false;
        if (a->is_started && a->workload->stop) a->workload->stop(m, a->state);
    }
    if (m->proxy) group_proxy_free(m->proxy);
    if (m->groups[0]) replica_group_free(m->groups[0]);
    m->groups[0] = NULL; /* The hooks below may still close stores, which eviction.c watches. */
    for (int i = m->active_count - 1; i >= 0; i--) {
        struct active_workload *a = &m->active[i];
        if (a->workload->free) a->workload->free(m, a->state);
    }
}

static void model_free(struct model *m)
{
    ledger_free(m->ledger);
    sim_free(m->sim);
    EACH_WORKLOAD(m, a)
    {
        free(a->state);
    }
    signer_free(m->signer);
    signer_free(m->root_signer);
    arena_done(&m->arena);
    free(m);
}

struct run_result model_run(const struct run_options *options)
{
    struct model *m = current = model_new(options);
    EACH_WORKLOAD(m, a)
    {
        if (a->workload->configure) a->workload->configure(m, a->state);
    }
    (options->preset->run ? options->preset->run : course_run)(m);
    if (m->groups[0]) log_info("sim.finished violation=\"%s\"", m->ledger->violation);
    struct run_result result = {
        .turns = sim_turns(m->sim), .trace = sim_trace(m->sim), .coverage = m->coverage};
    end_workloads(m);
    snprintf(result.violation, sizeof result.violation, "%s", m->ledger->violation);
    model_free(m);
    current = NULL;
    return result;
}
