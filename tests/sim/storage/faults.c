/* faults.c: the faults that only the preset "storage" has, and its schedule. */
#include "sim/group_faults.h"
#include "sim/storage/archive.h"

enum { FAULT_MS = BUCKET_FAULT_MS, PAUSE_MS = 2000 };

static void hit_leader(void *ctx)
{
    struct archive *a = ctx;
    if (a->hits_hosts) group_faults_hit_host(a->group, archive_find_leader(a));
}

/* The new replica may become the leader before it has seen the bucket. */
static void lose_disk(struct archive *a, struct host *h)
{
    if (!world_is_whole(&a->world)) return;
    model_count(a->model, "replaced disks", 1);
    host_kill(h, archive_draw(a, 500));
    host_wipe(h);
    if (archive_draw(a, 2)) return;
    bucket_hit_link(a->bucket, h, LINK_DOWN, 2 * FAULT_MS);
    sim_after(a->sim, 1000 + archive_draw(a, PAUSE_MS), hit_leader, a);
}

static void free_disk(void *host)
{
    sim_fs_set_used(((struct host *)host)->disk, 0);
}

static void fill_disk(struct archive *a, struct host *h)
{
    int percent = 86 + archive_draw(a, 15);
    log_info("sim.fill_disk host=%s percent=%d", h->ip, percent);
    sim_fs_set_used(h->disk, percent);
    sim_after(a->sim, archive_draw(a, FAULT_MS / 2), free_disk, h);
}

static void repair_disk(void *host)
{
    struct host *h = host;
    sim_fs_heal(h->disk);
    if (h->process) sim_process_delay_work(h->process, 0);
}

static void impair_disk(struct archive *a, struct host *h)
{
    int fault = archive_draw(a, 3), ms = archive_draw(a, PAUSE_MS);
    if (!h->process) return;
    log_info("sim.disk_fault host=%s fault=%d ms=%d", h->ip, fault, ms);
    if (fault == 0) sim_process_delay_work(h->process, archive_draw(a, 500));
    if (fault == 1)
        sim_fs_fail(h->disk, SIM_OPEN, 1 + (uint64_t)archive_draw(a, 30), archive_draw(a, 2),
                    ERR_IO);
    if (fault == 2)
        sim_fs_fail(h->disk, SIM_READ, 1 + (uint64_t)archive_draw(a, 30), archive_draw(a, 2),
                    ERR_IO);
    sim_after(a->sim, ms, repair_disk, h);
}

/* --- the schedule --- */

static bool hit_machine(struct model *m, struct replica_group *g)
{
    struct archive *a = model_state(m, "storage");
    struct host *h = archive_find_leader(a) && model_draw(m, 2) ? a->leader : archive_any_host(a);
    switch (model_draw(m, 11)) {
    case 0: group_faults_hit_all_hosts(g); break;
    case 1: group_faults_hit_etcd(g); break;
    case 2: fill_disk(a, h); break;
    case 3: host_cut_power(h, model_draw(m, FAULT_MS)); break;
    case 4:
    case 5: group_faults_hit_host(g, h); break;
    case 6:
    case 7: lose_disk(a, archive_any_host(a)); break;
    default: impair_disk(a, h);
    }
    return true;
}

const struct fault archive_faults[] = {{"hit-machine", 44, hit_machine}, {0}};

static void next_fault(void *ctx)
{
    struct archive *a = ctx;
    sim_after(a->sim, archive_draw(a, PAUSE_MS), next_fault, a);
    if (!a->hits_bucket) return;
    int choice = archive_draw(a, 10);
    if (choice == 0)
        archive_skip_time(a, archive_draw(a, 8) ? archive_draw(a, HOUR_MS) : 50 * HOUR_MS);
    else if (choice == 1)
        a->idle_topics = (unsigned)archive_draw(a, 1 << TOPICS) & ~(1u << SHORT);
    else if (a->hits_hosts)
        faults_inject(a->model);
    else if (choice < 5)
        bucket_hit_group(a->model, a->group);
}

void archive_start_faults(struct archive *a)
{
    next_fault(a);
}

void archive_heal_faults(struct archive *a)
{
    EACH_HOST(a->group, h)
    {
        free_disk(h);
        repair_disk(h);
    }
    bucket_heal(a->model, a->bucket);
    group_faults_heal(a->group);
}
