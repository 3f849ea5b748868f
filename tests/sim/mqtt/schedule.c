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

/* Returns the length of a fault. Only the longest ones lead to an election. */
static int64_t duration_ms(struct site *site)
{
    uint32_t longest = site->world.group->options.single ? 1500 : 5000;
    return site_draw(site, 1, (uint32_t[]){20, 200, longest}[site_draw(site, 0, 2)]);
}

/* Returns a host, mostly the leader. */
static struct host *victim(struct site *site)
{
    struct replica_group *group = site->world.group;
    struct host *leader = site_leader(site);
    if (leader && !site_one_in(site, 4)) return leader;
    return &group->hosts[site_draw(site, 0, (uint32_t)group->options.hosts - 1)];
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
    device_leave(device, exit, duration_ms(site));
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
    device_pause_reading(device, duration_ms(site));
}

/* --- the network --- */

static void cut_connections(struct site *site)
{
    log_info("sim.cut_connections");
    for (uint32_t left = site_draw(site, 1, 4); left; left--)
        sim_cut_one(site->world.sim);
}

static void hang_connection(struct site *site)
{
    log_info("sim.hang_connection");
    sim_hang_one(site->world.sim, duration_ms(site));
}

/* The broker learns late that the gateway's clients are gone, and still gets their last packets. */
static void part_gateway(struct site *site)
{
    struct site_gateway *gateway = &site->gateways[site_draw(site, 0, GATEWAYS - 1)];
    struct host *host = victim(site);
    log_info("sim.partition gateway=%s host=%s", gateway->ip, host->ip);
    sim_partition(site->world.sim, gateway->ip, host->ip, duration_ms(site));
    if (site_one_in(site, 2)) site_kill_gateway(gateway, duration_ms(site));
}

/* The gateways still reach the old leader, while another may be elected. */
static void part_from_group(struct site *site)
{
    struct host *lonely = victim(site);
    if (lonely->group->options.single) return;
    int64_t ms = duration_ms(site);
    log_info("sim.partition host=%s ms=%d", lonely->ip, (int)ms);
    EACH_HOST(lonely->group, host)
    {
        if (host != lonely) sim_partition(site->world.sim, lonely->ip, host->ip, ms);
    }
    if (site_one_in(site, 2)) sim_partition(site->world.sim, lonely->ip, GROUP_ETCD_IP, ms);
}

/* --- processes and disks --- */

static void kill_gateway(struct site *site)
{
    struct site_gateway *gateway = &site->gateways[site_draw(site, 0, GATEWAYS - 1)];
    site_kill_gateway(gateway, duration_ms(site));
}

static void crash_broker(struct site *site)
{
    struct host *host = victim(site);
    if (site_one_in(site, 6)) host->crash_in_start = site_draw(site, 1, 40);
    site_crash(site, host, duration_ms(site));
}

static void crash_in_disk_change(struct site *site)
{
    struct host *host = victim(site);
    host->down_ms = duration_ms(site);
    host_crash_at(host, site_draw(site, 1, 12));
}

static void stop_broker(struct site *site)
{
    struct host *host = victim(site);
    host_stop(host, duration_ms(site));
}

static void repair_disk(void *ctx)
{
    struct host *host = ctx;
    sim_fs_set_space(host->disk, -1);
    if (host->process) sim_process_delay_work(host->process, 0);
}

static void slow_disk(struct site *site)
{
    struct host *host = victim(site);
    if (!host->process) return;
    log_info("sim.slow_disk host=%s", host->ip);
    sim_process_delay_work(host->process, site_draw(site, 5, 300));
    sim_after(site->world.sim, duration_ms(site), repair_disk, host);
}

static void fill_disk(struct site *site)
{
    struct host *host = victim(site);
    log_info("sim.full_disk host=%s", host->ip);
    sim_fs_set_space(host->disk, 0);
    sim_after(site->world.sim, duration_ms(site), repair_disk, host);
}

/* A replica opens its store again without a start, so only a single broker's pages go. */
static void evict_log(struct site *site)
{
    struct host *host = victim(site);
    if (host->single) sim_fs_evict(host->disk, GROUP_ROOT "/commitlog");
}

static void crash_if_aimed(void *ctx)
{
    struct site *site = ctx;
    struct host *leader = site_leader(site);
    if (leader && engine_hooks.on_delicate_moment) site_crash(site, leader, duration_ms(site));
}

/* Recoveries and checkpoints are too short to hit by chance. */
static void aim_crash(void *ctx, struct host *host)
{
    struct site *site = ctx;
    if (!site_one_in(site, 6)) return;
    if (site_one_in(site, 2)) {
        sim_after(site->world.sim, site_draw(site, 0, 3), crash_if_aimed, site);
    } else {
        host->down_ms = duration_ms(site);
        host_crash_at(host, site_draw(site, 1, 6));
    }
}

/* --- the schedule --- */

static const struct {
    uint32_t weight;
    void (*run)(struct site *site);
} events[] = {
    {30, publish_burst},  {18, subscribe},
    {8, unsubscribe},     {8, leave},
    {6, take_over},       {3, reset_session},
    {3, pause_reading},   {3, cut_connections},
    {2, hang_connection}, {2, part_gateway},
    {2, part_from_group}, {2, kill_gateway},
    {5, crash_broker},    {2, crash_in_disk_change},
    {1, stop_broker},     {3, slow_disk},
    {1, fill_disk},       {3, evict_log},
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

static void end_faults(struct site *site)
{
    log_info("sim.heal");
    engine_hooks.on_delicate_moment = NULL;
    sim_heal(site->world.sim);
    EACH_HOST(site->world.group, host)
    {
        host->down_ms = 0;
        host->crash_in_start = 0;
        host_crash_at(host, 0);
        repair_disk(host);
    }
}

void schedule_run(struct site *site)
{
    engine_hooks.on_delicate_moment = aim_crash;
    engine_hooks.ctx = site;
    for (int step = 0; step < STEPS; step++) {
        if (ledger_violation(site->world.ledger)) break;
        take_step(site);
    }
    end_faults(site);
}
