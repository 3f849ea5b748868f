#include "sim/group_faults.h"

static int draw(struct replica_group *g, int limit)
{
    return (int)random_below(sim_random(g->sim), (uint32_t)limit);
}

static int64_t draw_duration_ms(struct replica_group *g)
{
    return 50 + draw(g, draw(g, 2) ? 1000 : 5000);
}

static void thaw(void *host)
{
    host_freeze(host, false);
}

/* With ASYNC_FLUSH a power cut may lose what was confirmed. */
static void crash(struct host *h, int64_t down_ms)
{
    (h->group->options.async_flush ? host_kill : host_cut_power)(h, down_ms);
}

void group_faults_hit_host(struct replica_group *g, struct host *h)
{
    int64_t ms = draw_duration_ms(g);
    if (!h) return;
    switch (draw(g, 7)) {
    case 0: host_kill(h, ms); break;
    case 1: crash(h, ms); break;
    case 2: host_stop(h, ms); break;
    case 3:
        h->down_ms = ms;
        host_crash_at(h, 1 + (uint64_t)draw(g, 30));
        break;
    case 4:
        host_freeze(h, true);
        sim_after(g->sim, ms, thaw, h);
        break;
    case 5:
        log_info("sim.isolate host=%s ms=%d", h->ip, (int)ms);
        sim_isolate(g->sim, h->ip, ms);
        break;
    default:
        log_info("sim.cut_from_followers host=%s ms=%d", h->ip, (int)ms);
        EACH_HOST(h->group, other)
        {
            if (other != h) sim_partition(g->sim, h->ip, other->ip, ms);
        }
    }
}

void group_faults_hit_all_hosts(struct replica_group *g)
{
    int64_t ms = draw_duration_ms(g);
    int fault = draw(g, 3);
    log_info("sim.group_fault group=%d fault=%d ms=%d", g->index, fault, (int)ms);
    EACH_HOST(g, h)
    {
        if (fault == 0) crash(h, ms);
        if (fault == 1) sim_partition(g->sim, h->ip, GROUP_ETCD_IP, ms);
        if (fault == 2) sim_partition_one_way(g->sim, GROUP_ETCD_IP, h->ip, ms);
    }
}

static void heal_etcd(void *etcd)
{
    *fake_etcd_faults(etcd) = (struct fake_etcd_faults){0};
    fake_etcd_start(etcd);
}

void group_faults_hit_etcd(struct replica_group *g)
{
    struct fake_etcd_faults *faults = fake_etcd_faults(g->etcd);
    int fault = draw(g, 6);
    log_info("sim.etcd_fault fault=%d", fault);
    switch (fault) {
    case 0: fake_etcd_stop(g->etcd); break;
    case 1: faults->no_quorum = true; break;
    case 2: faults->no_space = true; break;
    case 3: faults->lose_replies = 2; break;
    case 4:
        faults->delay_swaps = 4;
        faults->delay_ms = draw(g, 1000);
        break;
    default: fake_etcd_compact(g->etcd);
    }
    sim_after(g->sim, draw_duration_ms(g) / 2, heal_etcd, g->etcd);
}

void group_faults_heal(struct replica_group *first)
{
    log_info("sim.heal");
    sim_heal(first->sim);
    heal_etcd(first->etcd);
    for (struct replica_group *g = first; g; g = g->next) {
        EACH_HOST(g, h)
        {
            h->down_ms = 0;
            host_crash_at(h, 0);
            host_freeze(h, false);
            host_start(h);
        }
    }
}
