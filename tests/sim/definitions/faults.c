/* faults.c: what goes wrong with the groups, the network and etcd. */
#include "sim/definitions/model.h"
#include "sim/group_faults.h"

void take_snapshot(struct model *m)
{
    if (m->is_restored) return;
    log_info("sim.snapshot");
    m->snapshot = fake_etcd_snapshot(m->etcd);
    m->snapshot_time = m->history.now;
}

static void restore_etcd(struct model *m)
{
    log_info("sim.%s", m->snapshot ? "restore_etcd" : "wipe_etcd");
    fake_etcd_restore(m->etcd, m->snapshot);
    history_note_restore(&m->history, m->snapshot ? m->snapshot_time : 0);
    m->is_restored = true;
    m->restores++;
}

static void cut_from_etcd(struct model *m, int group, int64_t ms)
{
    EACH_HOST(m->groups[group], h)
    {
        sim_partition(m->sim, h->ip, GROUP_ETCD_IP, ms);
    }
}

static void finish_fork(void *model)
{
    struct model *m = model;
    if (!m->may_restore) return;
    for (int i = 1; i < GROUPS; i++)
        cut_from_etcd(m, (m->forking_group + i) % GROUPS, 3000);
    restore_etcd(m);
}

/* One group misses all changes after a snapshot, and is then alone with the restored etcd. */
static void begin_fork(struct model *m, int group)
{
    log_info("sim.fork group=%d", group);
    take_snapshot(m);
    m->forking_group = group;
    EACH_HOST(m->groups[group], h)
    {
        host_kill(h, 510);
    }
    sim_after(m->sim, 500, finish_fork, m);
}

static void finish_split(void *model)
{
    struct model *m = model;
    struct replica_group *group = m->groups[GROUPS - 1];
    if (!m->may_restore) return;
    if (model_draw(m, 2)) host_kill(group->hosts, model_draw(m, 3000));
    restore_etcd(m);
    for (int i = 1; i < group->options.hosts; i++)
        host_start(&group->hosts[i]);
}

void faults_split_last_group(struct model *m)
{
    host_start(m->groups[GROUPS - 1]->hosts);
    sim_after(m->sim, 500 + model_draw(m, 200), finish_split, m);
}

static void disturb_history(struct model *m, int group)
{
    if (!m->may_restore) {
        struct host *h = find_leader(m, group);
        if (h) host_set_clock(h, model_draw(m, 20000) - 10000);
        m->history.has_wrong_clock |= h != NULL;
        return;
    }
    int fault = model_draw(m, 5);
    if (fault == 0) m->snapshot = NULL;
    if (fault <= 2) restore_etcd(m);
    if (fault == 3) begin_fork(m, group);
    if (fault == 4) take_snapshot(m);
}

void faults_inject_one(struct model *m)
{
    int group = model_draw(m, GROUPS), fault = model_draw(m, 10);
    if (fault < 3)
        group_faults_hit_host(m->groups[group], find_leader(m, group));
    else if (fault < 5)
        group_faults_hit_all_hosts(m->groups[group]);
    else if (fault < 7)
        group_faults_hit_etcd(m->groups[group]);
    else if (fault < 9)
        disturb_history(m, group);
    else
        sim_cut_one(m->sim);
}

void faults_heal(struct model *m)
{
    m->may_restore = false;
    group_faults_heal(m->groups[0]);
}
