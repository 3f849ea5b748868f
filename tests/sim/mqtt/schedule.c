#include "sim/mqtt/schedule.h"

#include "sim/mqtt/engine_hooks.h"

enum {
    STEPS = 70,
    BURST_MAX = 5,
    RECONNECT_WAIT_MS = 5000,
};

static struct device *any_device(struct site *site)
{
    return &site->devices[site_draw(site, 0, AUDITOR - 1)];
}

static int group_of(const struct device *device)
{
    return device->oracle->sessions[device->index].group;
}

/* --- clients --- */

static struct note draw_message(struct site *site)
{
    static const uint8_t qos_shares[] = {0, 1, 1, 1, 2, 2, 2, 2};
    struct note draft = {.topic = (int)site_draw(site, 0, TOPICS - 1)};
    draft.qos = qos_shares[site_draw(site, 0, sizeof qos_shares - 1)];
    draft.retain = site_one_in(site, draft.qos ? 8 : 40);
    draft.is_empty = draft.retain && site_one_in(site, 5);
    return draft;
}

/* Half of the bursts repeat one topic and QoS, for which the order is fixed. */
static void publish_burst(struct site *site)
{
    struct device *device = any_device(site);
    struct note draft = draw_message(site);
    bool repeats = site_one_in(site, 2);
    for (uint32_t left = site_draw(site, 1, BURST_MAX); left; left--)
        device_publish(device, repeats ? draft : draw_message(site));
    if (site_one_in(site, 4)) site_produce(site, draw_message(site));
}

void schedule_subscribe(struct site *site, struct device *device)
{
    int group = group_of(device);
    if (group != NO_GROUP && site_one_in(site, 2)) {
        /* All members ask for the same QoS, so that it does not depend on the server's choice. */
        device_subscribe(device, FILTERS - SHARED_GROUPS + group, 2 - group);
        return;
    }
    int filter = (int)site_draw(site, 0, FILTERS - SHARED_GROUPS - 1);
    device_subscribe(device, filter, site_one_in(site, 10) ? 0 : 1 + !site_one_in(site, 3));
}

static void subscribe(struct site *site)
{
    schedule_subscribe(site, any_device(site));
}

static void unsubscribe(struct site *site)
{
    struct device *device = any_device(site);
    for (int i = 0; i < 3; i++)
        device_unsubscribe(device, (int)site_draw(site, 0, FILTERS - 1));
}

static void leave(struct site *site)
{
    struct device *device = any_device(site);
    enum device_exit exit = site_draw(site, 0, EXIT_WITH_WILL);
    device_leave(device, exit, faults_draw_ms(site->model));
}

static void take_over(struct site *site)
{
    struct device *device = any_device(site);
    device_leave(device, site_one_in(site, 2) ? EXIT_ABANDON : EXIT_DROP, 0);
}

static void reset_session(struct site *site)
{
    struct device *device = any_device(site);
    if (group_of(device) == NO_GROUP)
        device_reset(device, !device->session.is_transient && site_one_in(site, 2));
}

static void pause_reading(struct site *site)
{
    struct device *device = any_device(site);
    device_pause_reading(device, faults_draw_ms(site->model));
}

/* --- faults --- */

static struct site_gateway *any_gateway(struct model *m)
{
    struct site *site = model_state(m, "mqtt");
    return &site->gateways[model_draw(m, GATEWAYS)];
}

/* The broker learns late that the gateway's clients are gone, and still gets their last packets. */
static bool part_gateway(struct model *m, struct replica_group *g)
{
    struct site_gateway *gateway = any_gateway(m);
    struct host *host = faults_draw_host(m, g);
    log_info("sim.partition gateway=%s host=%s", gateway->ip, host->ip);
    sim_partition(m->sim, gateway->ip, host->ip, faults_draw_ms(m));
    if (model_draw(m, 2)) site_kill_gateway(gateway, faults_draw_ms(m));
    return true;
}

static bool kill_gateway(struct model *m, struct replica_group *g)
{
    struct site_gateway *gateway = any_gateway(m);
    (void)g;
    site_kill_gateway(gateway, faults_draw_ms(m));
    return true;
}

/* A replica opens its store again without a start, so only a single broker's pages go. */
static bool evict_log(struct model *m, struct replica_group *g)
{
    struct host *host = faults_draw_host(m, g);
    if (host->single) sim_fs_evict(host->disk, GROUP_ROOT "/commitlog");
    return host->single;
}

const struct fault mqtt_faults[] = {
    {"part-gateway", 5, part_gateway},
    {"kill-gateway", 5, kill_gateway},
    {"evict-log", 7, evict_log},
    {0},
};

static void inject_fault(struct site *site)
{
    faults_inject(site->model);
}

static void crash_if_aimed(void *ctx)
{
    struct site *site = ctx;
    struct host *leader = site_leader(site);
    if (leader && engine_hooks.on_delicate_moment)
        site_crash(site, leader, faults_draw_ms(site->model));
}

/* Recoveries and checkpoints are too short to hit by chance. */
static void aim_crash(void *ctx, struct host *host)
{
    struct site *site = ctx;
    if (!site_one_in(site, 6)) return;
    if (site_one_in(site, 2)) {
        sim_after(site->world.sim, site_draw(site, 0, 3), crash_if_aimed, site);
    } else {
        host->down_ms = faults_draw_ms(site->model);
        host_crash_at(host, site_draw(site, 1, 6));
    }
}

/* --- the schedule --- */

static const struct {
    uint32_t weight;
    void (*run)(struct site *site);
} events[] = {
    {30, publish_burst}, {18, subscribe},    {8, unsubscribe},   {8, leave},
    {6, take_over},      {3, reset_session}, {3, pause_reading}, {26, inject_fault},
};

static void run_event(struct site *site)
{
    uint32_t total = 0;
    for (size_t i = 0; i < sizeof events / sizeof *events; i++)
        total += events[i].weight;
    size_t chosen = 0;
    for (uint32_t n = site_draw(site, 0, total - 1); n >= events[chosen].weight; chosen++)
        n -= events[chosen].weight;
    events[chosen].run(site);
}

static bool are_half_connected(void *ctx)
{
    struct site *site = ctx;
    int connected = 0;
    EACH_DEVICE(site, device)
    {
        connected += device->connection.is_accepted;
    }
    return connected >= AUDITOR / 2;
}

/* An event does most harm to messages in flight, so each follows a burst within milliseconds. */
static void take_step(struct site *site)
{
    struct sim *sim = site->world.sim;
    if (!site_one_in(site, 8))
        world_wait(&site->world, are_half_connected, site, RECONNECT_WAIT_MS);
    publish_burst(site);
    sim_run_for(sim, site_draw(site, 0, 8));
    run_event(site);
    sim_run_for(sim, site_draw(site, 0, site_one_in(site, 6) ? 300 : 15));
}

void schedule_run(struct site *site)
{
    engine_hooks.on_delicate_moment = aim_crash;
    engine_hooks.ctx = site;
    for (int step = 0; step < STEPS; step++) {
        if (ledger_violation(site->world.ledger)) break;
        take_step(site);
    }
    engine_hooks.on_delicate_moment = NULL;
    faults_heal(site->model);
}
