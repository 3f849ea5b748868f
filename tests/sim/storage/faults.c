/* faults.c: the faults of the object store, and the schedule of all faults. */
#include "sim/group_faults.h"
#include "sim/storage/model.h"

enum { LINK_FAULTS = 7, LATE_MS = 8000, FAULT_MS = 6000, PAUSE_MS = 2000 };

/* --- the object store --- */

static void heal_link(void *ctx)
{
    struct fake_bucket_link *link = ctx;
    link->is_down = link->is_stalled = false;
    link->error_percent = link->lost_reply_percent = link->late_percent = link->corrupt_percent = 0;
    link->jitter_ms = 20;
}

static void hit_link(struct model *m, struct host *h, int fault, int ms)
{
    struct fake_bucket_link *link = &m->links[h->index];
    log_info("sim.bucket_fault host=%s fault=%d ms=%d", h->ip, fault, ms);
    switch (fault) {
    case 0: link->is_down = true; break;
    case 1: link->is_stalled = true; break;
    case 2: link->error_percent = 30; break;
    case 3: link->lost_reply_percent = 30; break;
    case 4: link->late_percent = 30; break;
    case 5: link->corrupt_percent = 10; break;
    default: link->jitter_ms = 800;
    }
    sim_after(m->sim, ms, heal_link, link);
}

static void hit_bucket(struct model *m, struct host *victim)
{
    int fault = draw(m, LINK_FAULTS), ms = draw(m, FAULT_MS);
    bool hits_all = draw(m, 2);
    EACH_HOST(m->group, h)
    {
        if (hits_all || h == victim) hit_link(m, h, fault, ms);
    }
}

/* --- machines --- */

void faults_replace_disk(struct host *h)
{
    host_wipe(h);
    err_t e = fs_put_file(sim_fs_disk(h->disk), KEY_FILE, SLICE(KEY_TEXT));
    if (e) ledger_fail(h->group->ledger, "stuck: %s", err_text(e));
    err_free(e);
}

static void hit_leader(void *ctx)
{
    struct model *m = ctx;
    if (m->hits_hosts) group_faults_hit_host(m->group, find_leader(m));
}

/* The new replica may become the leader before it has seen the bucket. */
static void lose_disk(struct model *m, struct host *h)
{
    if (!world_is_whole(m->world)) return;
    m->counts[COUNT_REPLACED_DISKS]++;
    host_kill(h, draw(m, 500));
    faults_replace_disk(h);
    if (draw(m, 2)) return;
    hit_link(m, h, 0, 2 * FAULT_MS);
    sim_after(m->sim, 1000 + draw(m, PAUSE_MS), hit_leader, m);
}

/* Clients and the bucket still reach the host, whose uploads are slow enough to outlast its role.
 */
static void cut_off(struct model *m, struct host *h)
{
    int ms = PAUSE_MS + draw(m, FAULT_MS);
    log_info("sim.cut_off host=%s ms=%d", h->ip, ms);
    sim_partition(m->sim, h->ip, GROUP_ETCD_IP, ms);
    EACH_HOST(m->group, other)
    {
        if (other != h) sim_partition(m->sim, h->ip, other->ip, ms);
    }
    hit_link(m, h, draw(m, LINK_FAULTS), draw(m, ms));
}

static void free_disk(void *host)
{
    sim_fs_set_used(((struct host *)host)->disk, 0);
}

static void fill_disk(struct model *m, struct host *h)
{
    int percent = 86 + draw(m, 15);
    log_info("sim.fill_disk host=%s percent=%d", h->ip, percent);
    sim_fs_set_used(h->disk, percent);
    sim_after(m->sim, draw(m, FAULT_MS / 2), free_disk, h);
}

static void repair_disk(void *host)
{
    struct host *h = host;
    sim_fs_heal(h->disk);
    if (h->process) sim_process_delay_work(h->process, 0);
}

static void impair_disk(struct model *m, struct host *h)
{
    int fault = draw(m, 3), ms = draw(m, PAUSE_MS);
    if (!h->process) return;
    log_info("sim.disk_fault host=%s fault=%d ms=%d", h->ip, fault, ms);
    if (fault == 0) sim_process_delay_work(h->process, draw(m, 500));
    if (fault == 1) sim_fs_fail(h->disk, SIM_OPEN, 1 + (uint64_t)draw(m, 30), draw(m, 2), ERR_IO);
    if (fault == 2) sim_fs_fail(h->disk, SIM_READ, 1 + (uint64_t)draw(m, 30), draw(m, 2), ERR_IO);
    sim_after(m->sim, ms, repair_disk, h);
}

/* --- the schedule --- */

static void hit_machines(struct model *m, struct host *h)
{
    switch (draw(m, 10)) {
    case 0: group_faults_hit_all_hosts(m->group); break;
    case 1: group_faults_hit_etcd(m->group); break;
    case 2: fill_disk(m, h); break;
    case 3: host_cut_power(h, draw(m, FAULT_MS)); break;
    case 4:
    case 5: cut_off(m, h); break;
    case 6:
    case 7: lose_disk(m, any_host(m)); break;
    default: group_faults_hit_host(m->group, h);
    }
}

static void next_fault(void *ctx)
{
    struct model *m = ctx;
    sim_after(m->sim, draw(m, PAUSE_MS), next_fault, m);
    if (!m->hits_bucket) return;
    struct host *h = find_leader(m) && draw(m, 2) ? m->leader : any_host(m);
    int choice = draw(m, 10);
    if (choice == 0) skip_time(m, draw(m, 8) ? draw(m, HOUR_MS) : 50 * HOUR_MS);
    if (choice == 1) m->idle_topics = (unsigned)draw(m, 1 << TOPICS) & ~(1u << SHORT);
    if (choice >= 2 && choice < 5) hit_bucket(m, h);
    if (choice == 5 && m->hits_hosts) impair_disk(m, h);
    if (choice >= 6 && m->hits_hosts) hit_machines(m, h);
}

/* The moments around a write are the most delicate, and too few to hit by chance. */
static bool on_call(void *ctx, const struct object_call *call)
{
    struct model *m = ctx;
    if (call->method != OBJECT_PUT && call->method != OBJECT_DELETE) return true;
    log_info("sim.%s key=%s", call->method == OBJECT_PUT ? "put" : "delete", call->key);
    m->counts[COUNT_DELETIONS] += call->method == OBJECT_DELETE;
    m->counts[COUNT_STALE_WRITES] += m->deposed && host_running() == m->deposed;
    if (m->hits_hosts && !draw(m, 60)) sim_after(m->sim, draw(m, 40), hit_leader, m);
    return true;
}

void faults_start(struct model *m)
{
    EACH_HOST(m->group, h)
    {
        struct fake_bucket_link *link = &m->links[h->index];
        *link = (struct fake_bucket_link){m->bucket, .delay_ms = 2, .late_ms = LATE_MS,
                                          .admits = on_call, .ctx = m};
        heal_link(link);
        h->objects = fake_bucket_options(link);
        faults_replace_disk(h);
    }
    next_fault(m);
}

void faults_heal(struct model *m)
{
    EACH_HOST(m->group, h)
    {
        heal_link(&m->links[h->index]);
        free_disk(h);
        repair_disk(h);
    }
    group_faults_heal(m->group);
}
