#include "sim/model/bucket.h"

#include "sim/group_faults.h"

#include <inttypes.h>
#include <stdio.h>

enum { LATE_MS = 8000, ELECTION_MS = 2000, PATH_BYTES = 64 };

bool host_has_log_file(struct host *h, int64_t log_offset, int64_t file_bytes)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, GROUP_ROOT "/commitlog/%020" PRId64,
             log_offset - log_offset % file_bytes);
    return sim_fs_peek(h->disk, path).n;
}

__typeof__(store_tier_position) __real_store_tier_position, __wrap_store_tier_position;

/* No reply names the lineage. */
bool __wrap_store_tier_position(const struct store *s, struct tier_position *out)
{
    bool is_known = __real_store_tier_position(s, out);
    struct host *h = is_known ? host_running() : NULL;
    struct bucket *b = h ? model_state(model_current(), "bucket") : NULL;
    if (b) b->positions[h->group->index][h->index] = *out;
    return is_known;
}

/* --- faults --- */

static void heal_link(void *ctx)
{
    struct fake_bucket_link *link = ctx;
    link->is_down = link->is_stalled = false;
    link->error_percent = link->lost_reply_percent = link->late_percent = link->corrupt_percent = 0;
    link->jitter_ms = 20;
}

void bucket_heal(struct model *m, void *bucket)
{
    struct bucket *b = bucket;
    (void)m;
    b->writes_per_fault = 0;
    for (int group = 0; group < GROUPS; group++)
        for (int host = 0; host < GROUP_HOSTS_MAX; host++)
            heal_link(&b->links[group][host]);
}

void bucket_hit_link(struct bucket *b, struct host *h, enum link_fault fault, int ms)
{
    struct fake_bucket_link *link = &b->links[h->group->index][h->index];
    log_info("sim.bucket_fault host=%s fault=%d ms=%d", h->ip, fault, ms);
    switch (fault) {
    case LINK_DOWN: link->is_down = true; break;
    case LINK_STALLED: link->is_stalled = true; break;
    case LINK_ERRORS: link->error_percent = 30; break;
    case LINK_LOSES_REPLIES: link->lost_reply_percent = 30; break;
    case LINK_WRITES_LATE: link->late_percent = 30; break;
    case LINK_FLIPS_BITS: link->corrupt_percent = 10; break;
    default: link->jitter_ms = 800;
    }
    sim_after(b->model->sim, ms, heal_link, link);
}

static struct host *choose_victim(struct model *m, struct replica_group *g)
{
    struct host *leader = replica_group_leader(g);
    return leader && model_draw(m, 2) ? leader : &g->hosts[model_draw(m, g->options.hosts)];
}

bool bucket_hit_group(struct model *m, struct replica_group *g)
{
    int fault = model_draw(m, LINK_FAULTS), ms = model_draw(m, BUCKET_FAULT_MS);
    struct host *only = model_draw(m, 2) ? choose_victim(m, g) : NULL;
    EACH_HOST(g, h)
    {
        if (!only || h == only) bucket_hit_link(model_state(m, "bucket"), h, fault, ms);
    }
    return true;
}

/* Clients and the bucket still reach the host, whose slow uploads outlast its role. */
static bool depose_uploader(struct model *m, struct replica_group *g)
{
    struct host *h = choose_victim(m, g);
    int ms = ELECTION_MS + model_draw(m, BUCKET_FAULT_MS), fault = model_draw(m, LINK_FAULTS);
    log_info("sim.cut_off host=%s ms=%d", h->ip, ms);
    sim_partition(m->sim, h->ip, GROUP_ETCD_IP, ms);
    EACH_HOST(g, other)
    {
        if (other != h) sim_partition(m->sim, h->ip, other->ip, ms);
    }
    bucket_hit_link(model_state(m, "bucket"), h, fault, model_draw(m, ms));
    return true;
}

static void hit_uploader(void *group)
{
    const struct bucket *b = model_state(model_current(), "bucket");
    if (b->writes_per_fault) group_faults_hit_host(group, replica_group_leader(group));
}

/* The moments around a write are the most delicate, and too few to hit by chance. */
static bool on_call(void *host, const struct object_call *call)
{
    struct host *h = host;
    struct model *m = model_current();
    const struct bucket *b = model_state(m, "bucket");
    if (call->method != OBJECT_PUT && call->method != OBJECT_DELETE) return true;
    log_info("sim.%s key=%s", call->method == OBJECT_PUT ? "put" : "delete", call->key);
    model_count(m, "deleted objects", call->method == OBJECT_DELETE);
    if (host_status(h).role == REPLICA_LEADER && h != replica_group_leader(h->group))
        model_count(m, "writes of deposed leaders", 1);
    if (b->writes_per_fault && !model_draw(m, b->writes_per_fault))
        sim_after(m->sim, model_draw(m, 40), hit_uploader, h->group);
    return true;
}

/* --- the workload --- */

static void install_key(struct host *h)
{
    err_t e = fs_put_file(sim_fs_disk(h->disk), KEY_FILE, SLICE(KEY_TEXT));
    if (e) ledger_fail(h->group->ledger, "stuck: %s", err_text(e));
    err_free(e);
}

void bucket_connect(struct model *m, void *bucket)
{
    struct bucket *b = bucket;
    for (struct replica_group *g = m->groups[0]; g; g = g->next) {
        EACH_HOST(g, h)
        {
            struct fake_bucket_link *link = &b->links[g->index][h->index];
            *link = (struct fake_bucket_link){b->objects, .delay_ms = 2, .late_ms = LATE_MS,
                                              .admits = on_call, .ctx = h};
            heal_link(link);
            h->objects = fake_bucket_options(link);
            h->on_wiped = install_key;
            install_key(h);
        }
    }
}

static void configure(struct model *m, void *state)
{
    struct bucket *b = state;
    b->model = m;
    b->objects = fake_bucket_new(m->options.seed);
    model_set(m, "tieredStoreFilePath=/unused");
}

static void free_objects(struct model *m, void *state)
{
    (void)m;
    fake_bucket_free(((struct bucket *)state)->objects);
}

static const struct fault faults[] = {
    {"hit-bucket", 30, bucket_hit_group},
    {"depose-uploader", 8, depose_uploader},
    {0},
};

const struct workload bucket_workload = {
    .name = "bucket",
    .state_bytes = sizeof(struct bucket),
    .configure = configure,
    .prepare = bucket_connect,
    .heal = bucket_heal,
    .free = free_objects,
    .faults = faults,
    .events = NAMES("deleted objects", "writes of deposed leaders"),
};
