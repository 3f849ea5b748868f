/* eviction.c: the kernel drops the pages of the logs and the queues. A broker that touches such a
 * page on its loop would wait for the disk, and crashes here (kit/sim_fs.h). */
#include "kit/broker_watch.h"
#include "kit/sim_output.h"
#include "sim/model/model.h"
#include "store/store.h"

enum { STEPS_PER_EVICTION = 12 };

__typeof__(store_fetch) __real_store_fetch, __wrap_store_fetch;

void __wrap_store_fetch(struct store *s, struct store_fetch *fetch)
{
    if (model_state(model_current(), "eviction")) model_use(model_current(), "cold-read", NULL);
    __real_store_fetch(s, fetch);
}

__typeof__(store_close) __real_store_close, __wrap_store_close;

/* Closing a store may wait for the disk. A killed host's store is closed outside of a turn. */
err_t __wrap_store_close(struct store *s)
{
    struct replica_group *first = broker_watch_warms_disks ? model_current()->groups[0] : NULL;
    for (struct replica_group *g = first; g; g = g->next) {
        EACH_HOST(g, h)
        {
            if (h->process) sim_fs_warm(h->disk);
        }
    }
    return __real_store_close(s);
}

static void configure(struct model *m, void *state)
{
    (void)m;
    (void)state;
    broker_watch_warms_disks = true;
}

static void step(struct model *m, void *state)
{
    (void)state;
    if (model_draw(m, STEPS_PER_EVICTION)) return;
    struct replica_group *g = cluster_any_group(m);
    struct host *h = &g->hosts[model_draw(m, g->options.hosts)];
    if (!h->process || sim_has_waiting_output(h->process)) return;
    if (model_draw(m, 4)) sim_fs_evict(h->disk, GROUP_ROOT "/commitlog");
    if (model_draw(m, 4)) sim_fs_evict(h->disk, GROUP_ROOT "/consumequeue");
}

static void reset(struct model *m, void *state)
{
    (void)m;
    (void)state;
    broker_watch_warms_disks = false;
}

const struct workload eviction_workload = {
    .name = "eviction",
    .percent = 30,
    .configure = configure,
    .step = step,
    .free = reset,
    .features = NAMES("cold-read"),
};
