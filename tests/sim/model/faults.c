/* faults.c: the faults of machines, the network and etcd, which any preset may have. */
#include "sim/group_faults.h"
#include "sim/model/model.h"

enum { PARTITION_MS = 5000 };

static bool part_groups(struct model *m, struct replica_group *g)
{
    struct replica_group *other = m->groups[(g->index + 1) % GROUPS];
    int ms = model_draw(m, PARTITION_MS);
    log_info("sim.part_groups first=%d second=%d ms=%d", g->index, other->index, ms);
    EACH_HOST(g, from)
    {
        EACH_HOST(other, to)
        {
            sim_partition(m->sim, from->ip, to->ip, ms);
        }
    }
    return true;
}

static bool hit_leader(struct model *m, struct replica_group *g)
{
    (void)m;
    group_faults_hit_host(g, replica_group_leader(g));
    return true;
}

static bool hit_group(struct model *m, struct replica_group *g)
{
    (void)m;
    group_faults_hit_all_hosts(g);
    return true;
}

static bool hit_etcd(struct model *m, struct replica_group *g)
{
    (void)m;
    group_faults_hit_etcd(g);
    return true;
}

static bool replace_namesrv(struct model *m, struct replica_group *g)
{
    (void)g;
    replica_group_replace_namesrv(m->groups[0]);
    return true;
}

const struct fault common_faults[] = {
    {"hit-leader", 50, hit_leader},  {"hit-group", 17, hit_group},            {"hit-etcd", 17, hit_etcd},
    {"part-groups", 8, part_groups}, {"replace-namesrv", 8, replace_namesrv}, {0},
};

void faults_heal(struct model *m)
{
    group_faults_heal(m->groups[0]);
}
