/* fault_schedule.c: which faults a seed has, and when they begin.
 *
 * A seed has only some kinds, so that rare ones also follow each other. The steps of a change are
 * too short to hit by chance, so most faults follow a transaction in etcd closely.
 */
#include "sim/model/model.h"

#include <assert.h>

enum { BUSY_MS = 400, STEPS_PER_FAULT = 100, KINDS_PERCENT = 60, TRIES = 4, STORM_FACTOR = 5 };

static void choose(struct model *m, const struct fault *f, bool is_named)
{
    int percent = m->options.preset->faults ? 100 * is_named : KINDS_PERCENT;
    assert(m->fault_count < FAULTS_MAX);
    if (model_chooses(m, f->name, percent)) m->faults[m->fault_count++] = f;
}

void faults_choose(struct model *m)
{
    m->fault_factor = model_chooses(m, "storm", 20) ? STORM_FACTOR : 1;
    if (!m->has_faults) return;
    for (const struct fault *f = common_faults; f->name; f++)
        choose(m, f, names_have(m->options.preset->faults, f->name));
    EACH_WORKLOAD(m, a)
    {
        for (const struct fault *f = a->workload->faults; f && f->name; f++)
            choose(m, f, true);
    }
}

static const struct fault *draw_fault(struct model *m)
{
    int total = 0, chosen = 0;
    for (int i = 0; i < m->fault_count; i++)
        total += m->faults[i]->weight;
    for (int n = model_draw(m, total); n >= m->faults[chosen]->weight; chosen++)
        n -= m->faults[chosen]->weight;
    return m->faults[chosen];
}

void faults_inject(void *model)
{
    struct model *m = model;
    for (int i = 0; i < TRIES && m->fault_count && !m->is_ending; i++) {
        const struct fault *f = draw_fault(m);
        struct replica_group *g = cluster_any_group(m);
        if (!f->inject(m, g)) continue;
        log_info("sim.fault name=%s group=%d", f->name, g->index);
        model_count(m, f->name, 1);
        return;
    }
}

static void inject_soon(struct model *m)
{
    sim_after(m->sim, model_draw(m, model_draw(m, 2) ? 30 : 600), faults_inject, m);
}

void faults_begin_phase(struct model *m, int most)
{
    if (!m->has_faults) return;
    m->faults_left = model_draw(m, most * m->fault_factor);
    inject_soon(m);
    consumers_disturb(m);
}

static bool has_new_commit(void *model)
{
    struct model *m = model;
    return fake_etcd_counts(m->groups[0]->etcd).commit_requests != m->commits_seen;
}

void faults_run_step(struct model *m)
{
    bool has_commit = sim_run_until(m->sim, has_new_commit, m, STEP_MS);
    m->commits_seen = fake_etcd_counts(m->groups[0]->etcd).commit_requests;
    if (has_commit) m->busy_until_ms = sim_now_ms(m->sim) + BUSY_MS;
    if (!m->faults_left || model_draw(m, has_commit ? 4 : STEPS_PER_FAULT / m->fault_factor))
        return;
    m->faults_left--;
    inject_soon(m);
}
