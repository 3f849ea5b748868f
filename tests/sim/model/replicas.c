/* replicas.c: compares the replicas' logs, and restarts and replaces replicas as an operator does.
 */
#include "sim/failover_world.h"
#include "sim/model/model.h"

struct replicas {
    struct replica_monitor monitors[GROUPS];
};

/* A monitor needs the log from its start, which a tier deletes and a restore rewinds. */
static void start(struct model *m, void *state)
{
    struct replicas *r = state;
    if (model_state(m, "bucket")) return;
    for (int i = 0; i < GROUPS; i++)
        replica_monitor_init(&r->monitors[i], m->groups[i], 1);
}

static void count_compared(struct model *m, void *state)
{
    struct replicas *r = state;
    for (int i = 0; i < GROUPS; i++)
        model_count(m, "KiB of logs compared", (int)(r->monitors[i].confirmed.n / 1024));
}

static void free_monitors(struct model *m, void *state)
{
    struct replicas *r = state;
    (void)m;
    for (int i = 0; i < GROUPS; i++)
        replica_monitor_done(&r->monitors[i]);
}

/* A group with one replica refuses sends meanwhile. */
static bool may_restart(struct model *m, void *state)
{
    (void)state;
    return m->has_faults;
}

static void restart_all(struct model *m, void *state)
{
    (void)state;
    for (struct replica_group *g = m->groups[0]; g; g = g->next) {
        if (g->is_switched_off) continue;
        EACH_HOST(g, h)
        {
            host_stop(h, STEP_MS);
            cluster_wait_until_whole(m, g->index);
        }
    }
}

/* Losing a disk is survivable only while the in-sync set is sure to keep another member. The
 * workloads of the bucket keep files of their own on the disks. */
static bool replace_replica(struct model *m, struct replica_group *g)
{
    struct world world = {.group = g};
    if (g->options.hosts == 1 || m->may_swap_late || model_state(m, "bucket")) return false;
    if (!world_is_whole(&world)) return false;
    struct host *h = faults_draw_host(m, g);
    m->may_swap_late = true;
    host_kill(h, faults_draw_ms(m));
    host_wipe(h);
    return true;
}

const struct workload replicas_workload = {
    .name = "replicas",
    .percent = 50,
    .state_bytes = sizeof(struct replicas),
    .start = start,
    .check = count_compared,
    .free = free_monitors,
    .operations = (const struct operation[]){{"rolling-restart", restart_all, may_restart}, {0}},
    .faults = (const struct fault[]){{"replace-replica", 60, replace_replica}, {0}},
    .events = NAMES("KiB of logs compared"),
};
