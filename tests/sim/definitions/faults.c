/* faults.c: restores of etcd, and wrong clocks. */
#include "sim/definitions/editor.h"

void editor_take_snapshot(struct editor *ed)
{
    if (ed->is_restored) return;
    log_info("sim.snapshot");
    ed->snapshot = fake_etcd_snapshot(ed->etcd);
    ed->snapshot_time = ed->history.now;
}

void editor_restore_etcd(struct editor *ed)
{
    log_info("sim.%s", ed->snapshot ? "restore_etcd" : "wipe_etcd");
    fake_etcd_restore(ed->etcd, ed->snapshot);
    history_note_restore(&ed->history, ed->snapshot ? ed->snapshot_time : 0);
    ed->is_restored = true;
    ed->restores++;
    model_count(ed->model, "restores of etcd", 1);
}

static void cut_from_etcd(struct editor *ed, int group, int64_t ms)
{
    EACH_HOST(ed->model->groups[group], h)
    {
        sim_partition(ed->sim, h->ip, GROUP_ETCD_IP, ms);
    }
}

static void finish_fork(void *editor)
{
    struct editor *ed = editor;
    if (!ed->may_restore) return;
    for (int i = 1; i < GROUPS; i++)
        cut_from_etcd(ed, (ed->forking_group + i) % GROUPS, 3000);
    editor_restore_etcd(ed);
}

/* One group misses all changes after a snapshot, and is then alone with the restored etcd. */
static void begin_fork(struct editor *ed, int group)
{
    log_info("sim.fork group=%d", group);
    editor_take_snapshot(ed);
    ed->forking_group = group;
    EACH_HOST(ed->model->groups[group], h)
    {
        host_kill(h, 510);
    }
    sim_after(ed->sim, 500, finish_fork, ed);
}

static void finish_split(void *editor)
{
    struct editor *ed = editor;
    struct replica_group *group = ed->model->groups[GROUPS - 1];
    if (!ed->may_restore) return;
    if (model_draw(ed->model, 2)) host_kill(group->hosts, model_draw(ed->model, 3000));
    editor_restore_etcd(ed);
    for (int i = 1; i < group->options.hosts; i++)
        host_start(&group->hosts[i]);
}

void faults_split_last_group(struct editor *ed)
{
    host_start(ed->model->groups[GROUPS - 1]->hosts);
    sim_after(ed->sim, 500 + model_draw(ed->model, 200), finish_split, ed);
}

static void disturb_history(struct editor *ed, int group)
{
    if (!ed->may_restore) {
        struct host *h = editor_find_leader(ed, group);
        if (h) host_set_clock(h, model_draw(ed->model, 20000) - 10000);
        ed->history.has_wrong_clock |= h != NULL;
        return;
    }
    int fault = model_draw(ed->model, 5);
    if (fault == 0) ed->snapshot = NULL;
    if (fault <= 2) editor_restore_etcd(ed);
    if (fault == 3) begin_fork(ed, group);
    if (fault == 4) editor_take_snapshot(ed);
}

static bool rewrite_history(struct model *m, struct replica_group *g)
{
    disturb_history(model_state(m, "definitions"), g->index);
    return true;
}

const struct workload definition_faults_workload = {
    .name = "definition-faults",
    .needs = "definitions",
    .faults = (const struct fault[]){{"rewrite-history", 14, rewrite_history}, {0}},
};
