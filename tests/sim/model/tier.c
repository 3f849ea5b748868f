/* tier.c: log files leave the disks as soon as they may, so that slow consumers read the tier. */
#include "client/message.h"
#include "sim/model/bucket.h"
#include "sim/model/side_producer.h"

enum {
    FILLER_BYTES = 4000, /* Larger bodies would be compressed. */
    FILLERS_PER_STEP = 6,
    FILLER_STEPS = 30,
    DISTURBANCES = 24,
    UPLOAD_MS = 8000,
    WRITES_PER_FAULT = 60,
};

struct tiering {
    int filler_topic;
    struct side_producer filler;
};

static void configure(struct model *m, void *state)
{
    struct tiering *t = state;
    t->filler_topic =
        history_add_topic(&m->history, &(struct history_topic){"Filler", "--queues 1"});
    history_add_reader(&m->history, &(struct reader_group){"filler-pull", 1u << t->filler_topic});
    model_set(m, "cleanResourceInterval=250");
    model_set(m,
              "deleteWhen=00;01;02;03;04;05;06;07;08;09;10;11;12;13;14;15;16;17;18;19;20;21;22;23");
    model_set(m, "fileReservedTime=0");
    /* Tiered messages block a drain until they expire, so the first group has one or the other. */
    m->blocks_drain = model_draw(m, 2);
    for (const char **s = m->group_options[0].settings; !m->blocks_drain && *s; s++)
        if (!strcmp(*s, "fileReservedTime=0")) *s = "fileReservedTime=72";
}

static void start(struct model *m, void *state)
{
    side_producer_open(&((struct tiering *)state)->filler, m, "filler", APPLICATION_USER);
}

static void stop(struct model *m, void *state)
{
    (void)m;
    side_producer_close(&((struct tiering *)state)->filler);
}

static void fill_logs(struct model *m, struct tiering *t)
{
    for (int step = 0; step < FILLER_STEPS; step++) {
        for (int i = t->filler.in_flight; i < FILLERS_PER_STEP; i++)
            side_producer_send(&t->filler, t->filler_topic, FILLER_BYTES);
        model_run_for(m, STEP_MS);
    }
}

/* Most consumers go offline. Timers and retries are due before or after their files leave. */
static void outrun_consumers(struct model *m, void *state)
{
    struct bucket *b = model_state(m, "bucket");
    for (int i = 0; i < DISTURBANCES; i++)
        consumers_disturb(m);
    m->busy_until_ms = sim_now_ms(m->sim) + WARM_UP_MS;
    model_run_for(m, WARM_UP_MS);
    m->is_sending = false;
    if (model_draw(m, 2)) model_skip_time(m, DISTANT_MS);
    b->writes_per_fault = WRITES_PER_FAULT;
    fill_logs(m, state);
    m->is_sending = true;
    model_run_for(m, model_draw(m, UPLOAD_MS));
    b->writes_per_fault = 0;
}

static bool may_disturb(struct model *m, void *state)
{
    (void)state;
    return m->has_faults;
}

struct unfit_replica {
    struct host *host;
    const struct fake_bucket_link *link;
};

/* The end of another fault also mends the link. */
static bool has_fit_leader(void *ctx)
{
    const struct unfit_replica *unfit = ctx;
    const struct host *leader = replica_group_leader(unfit->host->group);
    return leader && (leader != unfit->host || !unfit->link->is_down);
}

static struct replica_group *find_replicated_group(struct model *m)
{
    struct replica_group *g = m->groups[0];
    while (g && (g->is_switched_off || g->options.hosts == 1))
        g = g->next;
    return g;
}

static bool may_spoil_replica(struct model *m, void *state)
{
    return may_disturb(m, state) && find_replicated_group(m);
}

/* A replica restarts without access to the bucket, and outlives the others (F17). */
static void spoil_replica(struct model *m, void *state)
{
    struct bucket *b = model_state(m, "bucket");
    struct replica_group *g = find_replicated_group(m);
    struct host *h = faults_draw_host(m, g);
    struct fake_bucket_link *link = &b->links[g->index][h->index];
    (void)state;
    link->is_down = true;
    host_kill(h, STEP_MS);
    model_run_for(m, UPLOAD_MS);
    EACH_HOST(g, other)
    {
        if (other != h) host_kill(other, model_draw(m, UPLOAD_MS));
    }
    model_run_for(m, UPLOAD_MS);
    model_count(m, "leaders without the bucket", replica_group_leader(g) == h);
    if (!model_wait(m, has_fit_leader, &(struct unfit_replica){h, link}))
        ledger_fail(m->ledger, "stuck: %s leads without the bucket, while another could", h->ip);
    link->is_down = false;
}

static void on_receive(struct model *m, void *state, struct send *s, int reader,
                       const struct sky_message *message)
{
    (void)state;
    struct host *origin = replica_group_host(m->groups[0], &message->arrival->store_host);
    struct host *leader = origin ? replica_group_leader(origin->group) : NULL;
    int64_t log_offset = message->arrival->log_offset; /* gRPC does not tell it. */
    if (!leader || log_offset <= 0 || s->topic == TOPIC_COMPACTED) return;
    if (host_has_log_file(leader, log_offset, GROUP_LOG_FILE_BYTES)) return;
    model_count(m, m->history.readers[reader].pops ? "pops from the tier" : "pulls from the tier",
                1);
    model_use(m, "tier", s);
}

static const struct operation operations[] = {
    {"outrun-consumers", outrun_consumers, may_disturb},
    {"spoil-replica", spoil_replica, may_spoil_replica},
    {0},
};

const struct workload tier_workload = {
    .name = "tier",
    .percent = 45,
    .needs = "bucket",
    .state_bytes = sizeof(struct tiering),
    .configure = configure,
    .start = start,
    .stop = stop,
    .on_receive = on_receive,
    .operations = operations,
    .events = NAMES("pops from the tier", "pulls from the tier", "leaders without the bucket"),
    .features = NAMES("tier"),
    .never_meet = NAMES("tier,broadcast"), /* The broadcaster runs only without faults. */
};
