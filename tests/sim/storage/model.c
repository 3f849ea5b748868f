/* model.c: the course of one seed; seed_runner.h has the arguments. */
#include "sim/storage/model.h"

#include "sim/seed_runner.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    FAULTS_MS = 12000,
    CALM_MS = 60000, /* A leader needs so long to expire its first backup points. */
    BUSY_PAUSE_MS = 250,
    CALM_PAUSE_MS = 3000,
    HELD_BYTES = 5 * LOG_FILE_BYTES, /* The log stays from the last full state batch on. */
    STEP_MS = 500,
    PATH_BYTES = 64,
    NOON = 12, /* The one hour that deleteWhen lacks. */
};

int draw(struct model *m, int limit)
{
    return (int)random_below(sim_random(m->sim), (uint32_t)limit);
}

struct host *find_leader(struct model *m)
{
    struct host *leader = NULL;
    m->deposed = NULL;
    EACH_HOST(m->group, h)
    {
        struct replication_status status = host_status(h);
        if (status.role != REPLICA_LEADER) continue;
        if (status.epoch < m->epoch) {
            m->deposed = h;
            continue;
        }
        m->counts[COUNT_FAILOVERS] += m->hits_hosts && m->leader != h;
        m->epoch = status.epoch;
        m->leader = leader = h;
    }
    return leader;
}

struct host *any_host(struct model *m)
{
    return &m->group->hosts[draw(m, m->group->options.hosts)];
}

bool has_log_file(struct host *h, int64_t log_offset)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, GROUP_ROOT "/commitlog/%020" PRId64,
             log_offset - log_offset % LOG_FILE_BYTES);
    return sim_fs_peek(h->disk, path).n;
}

static void move_clocks(struct model *m, int64_t ms)
{
    m->history.skipped_ms += ms;
    EACH_HOST(m->group, h)
    {
        host_set_clock(h, m->history.skipped_ms);
    }
}

static int64_t time_of_day_ms(struct model *m)
{
    return history_now_ms(&m->history) % (24 * HOUR_MS);
}

void skip_time(struct model *m, int64_t ms)
{
    int64_t hour = (time_of_day_ms(m) + ms) / HOUR_MS % 24;
    move_clocks(m, hour == NOON - 1 || hour == NOON ? ms + 2 * HOUR_MS : ms);
}

/* Repeats a step until it returns true. */
static void repeat(struct model *m, bool (*step)(struct model *m), const char *violation)
{
    for (int ms = 0; !ledger_violation(m->ledger) && !step(m); ms += STEP_MS) {
        if (ms > WORLD_RECOVERY_MS) ledger_fail(m->ledger, "%s", violation);
        sim_run_for(m->sim, STEP_MS);
    }
}

static void heal(struct model *m)
{
    faults_heal(m);
    world_wait_whole(m->world);
    find_leader(m);
}

/* --- faults --- */

static void recreate_topic(struct model *m, enum topic_id topic)
{
    clients_delete_topic(m, topic);
    sim_run_for(m->sim, draw(m, 2) ? 0 : draw(m, 2000));
    clients_create_topic(m, topic);
    m->counts[COUNT_RECREATIONS]++;
}

static void end_faults(void *ctx)
{
    struct model *m = ctx;
    m->hits_bucket = m->hits_hosts = false;
    m->pause_ms = 0;
}

static void run_faults(struct model *m, int ms, bool hits_hosts)
{
    log_info("sim.faults hits_hosts=%d", hits_hosts);
    m->hits_bucket = true;
    m->hits_hosts = hits_hosts;
    m->pause_ms = hits_hosts ? BUSY_PAUSE_MS : CALM_PAUSE_MS;
    sim_after(m->sim, ms, end_faults, m);
    while (m->hits_bucket && !ledger_violation(m->ledger)) {
        if (!draw(m, ms / STEP_MS)) recreate_topic(m, RECREATED);
        sim_run_for(m->sim, STEP_MS);
    }
}

/* --- a lost site --- */

static bool ask_for_point(struct model *m)
{
    clients_ask_backup(m);
    return m->promised_ms > m->wanted_ms;
}

static void destroy_site(struct model *m)
{
    log_info("sim.lose_site");
    m->group->is_switched_off = true;
    EACH_HOST(m->group, h)
    {
        host_kill(h, STAY_DOWN);
        faults_replace_disk(h);
    }
    faults_heal(m);
    sim_run_for(m->sim, 2000); /* What is on its way to etcd must not reach the new one. */
    fake_etcd_restore(m->group->etcd, NULL);
    replica_group_replace_namesrv(m->group);
    m->epoch = 0;
}

static void lose_site(struct model *m)
{
    repeat(m, ask_for_point, "stuck: the backup reports no point");
    if (ledger_violation(m->ledger)) return;
    destroy_site(m);
    m->counts[COUNT_RESTORED] += history_roll_back(&m->history, m->promised_ms);
    bucket_check_points(m);
    struct host *only = draw(m, 3) ? NULL : any_host(m);
    EACH_HOST(m->group, h)
    {
        if (!only || h == only) bucket_restore(m, h);
    }
    m->group->is_switched_off = false;
    if (only) {
        host_start(only);
        sim_run_for(m->sim, STEP_MS);
    }
    heal(m);
    clients_repair_etcd(m);
    clients_read_all(m);
    if (!m->history.topics[RECREATED].exists) recreate_topic(m, RECREATED);
}

/* --- the checks after the faults --- */

static bool push_log_out(struct model *m)
{
    bool is_gone = true;
    EACH_HOST(m->group, h)
    {
        for (int64_t offset = 0; offset <= m->old_log_end; offset += LOG_FILE_BYTES)
            is_gone &= !has_log_file(h, offset);
    }
    if (!find_leader(m)) return false;
    if (host_status(m->leader).max_offset > m->old_log_end + HELD_BYTES) return is_gone;
    for (int i = 0; i < 16; i++)
        clients_send(m, SHORT);
    return false;
}

/* The reader is a new leader with an empty cache, and no replica has the messages in its log. */
static void check_tier(struct model *m)
{
    for (enum topic_id topic = 0; topic < TOPICS; topic++)
        clients_send(m, topic);
    sim_run_for(m->sim, STEP_MS);
    m->old_log_end = host_status(m->leader).max_offset;
    repeat(m, push_log_out, "stuck: a replica keeps its log files");
    host_cut_power(m->leader, CLIENT_RETRY_MS);
    heal(m);
    int64_t reads = m->counts[COUNT_TIER_READS];
    clients_read_all(m);
    if (reads == m->counts[COUNT_TIER_READS])
        ledger_fail(m->ledger, "stuck: nothing was read from the tier");
}

static void take_back_a_slip(struct model *m)
{
    clients_edit_topic(m, LONG, draw(m, 2) ? "+reserve.time=0" : "+reserve.bytes=500");
    sim_run_for(m->sim, draw(m, 2000));
    clients_edit_topic(m, LONG, "+reserve.bytes=-1");
    clients_edit_topic(m, LONG, topic_rules[LONG].attributes);
    clients_read_all(m);
}

/* The undo time is over, and the log files are old but wait for deleteWhen. */
static void take_back_late(struct model *m)
{
    move_clocks(m, (24 + NOON) * HOUR_MS - time_of_day_ms(m));
    recreate_topic(m, RECREATED);
    clients_edit_topic(m, RECREATED, "+reserve.time=0");
    move_clocks(m, HOUR_MS / 4);
    for (int i = 0; i < 128; i++) {
        clients_send(m, i < 16 ? RECREATED : SHORT);
        sim_run_for(m->sim, 50);
    }
    clients_edit_topic(m, RECREATED, topic_rules[LONG].attributes);
    skip_time(m, HOUR_MS);
    check_tier(m);
}

static bool is_tier_empty(struct model *m)
{
    return find_leader(m) && !host_status(m->leader).tier.stored_bytes;
}

static void expire_everything(struct model *m)
{
    clients_delete_topic(m, UNCONSUMED);
    skip_time(m, (topic_rules[LONG].hours + 1) * HOUR_MS);
    repeat(m, is_tier_empty, "leak: the tier keeps expired messages");
}

static void run_course(struct model *m)
{
    bool loses_site_early = m->has_backup && draw(m, 2);
    for (enum topic_id topic = 0; topic < TOPICS; topic++)
        clients_create_topic(m, topic);
    m->wanted_ms = history_now_ms(&m->history);
    if (!draw(m, 6)) run_faults(m, CALM_MS, false);
    run_faults(m, FAULTS_MS, true);
    if (loses_site_early) lose_site(m);
    run_faults(m, FAULTS_MS, true);
    heal(m);
    skip_time(m, 2 * HOUR_MS);
    check_tier(m);
    take_back_a_slip(m);
    if (!draw(m, 3)) take_back_late(m);
    if (!draw(m, 4)) expire_everything(m);
    bucket_check_exact(m);
    if (m->has_backup && !loses_site_early) {
        m->wanted_ms = history_now_ms(&m->history);
        lose_site(m);
    } else {
        clients_read_all(m);
    }
}

static struct replica_group_options choose_options(uint64_t seed, bool has_backup)
{
    return (struct replica_group_options){
        .hosts = seed % 3 ? 3 : 2,
        .quiet = true,
        .settings = {
            "minInSyncReplicas=2",
            "autoCreateTopicEnable=false",
            "mappedFileSizeCommitLog=16384",
            "fileReservedTime=0",
            "deleteWhen=00;01;02;03;04;05;06;07;08;09;10;11;13;14;15;16;17;18;19;20;21;22;23",
            "tieredStoreFilePath=/unused",
            "backupReservedTime=0",
            "timerWheelEnable=false",
            has_backup ? "cleanResourceInterval=250" : "cleanResourceInterval=50",
            has_backup ? "backupKeyFile=" KEY_FILE : NULL,
        }};
}

static struct model_result run(uint64_t seed, int bug)
{
    struct model *m = must_zero(sizeof *m);
    m->has_backup = seed % 5;
    struct replica_group_options options = choose_options(seed, m->has_backup);
    struct world *w = m->world = world_new(seed, &options, 2);
    w->monitor.is_paused = true; /* It needs logs that start at offset 0. */
    m->sim = w->sim;
    m->group = w->group;
    m->ledger = m->history.ledger = w->ledger;
    m->history.start_ms = sim_tune(m->sim)->start_wall_ms;
    m->bucket = fake_bucket_new(seed);
    hooks_attach(m, (enum bug)bug);
    faults_start(m);
    clients_start(m);
    heal(m);
    if (m->leader) run_course(m);

    struct model_result result = {.turns = sim_turns(m->sim), .trace = sim_trace(m->sim)};
    memcpy(result.counts, m->counts, sizeof m->counts);
    snprintf(result.violation, sizeof result.violation, "%s", m->ledger->violation);
    world_free(w);
    fake_bucket_free(m->bucket);
    free(m);
    return result;
}

int main(int argc, char **argv)
{
    static const char *const bug_names[BUGS] = {
        [BUG_IGNORES_UNSEEN_TIER] = "answering without the tier's manifest",
        [BUG_PROMISES_EARLY] = "reporting a point before its upload",
        [BUG_KEEPS_LOG_OBJECTS] = "keeping the log of expired points",
    };
    static const struct seeded_model model = {
        .run = run,
        .count_names = {[COUNT_ACKNOWLEDGED] = "messages acknowledged",
                        [COUNT_TIER_READS] = "reads from the tier",
                        [COUNT_FAILED_READS] = "failed reads",
                        [COUNT_EXPIRED] = "pulls of expired offsets",
                        [COUNT_RESTORED] = "messages restored",
                        [COUNT_FAILOVERS] = "failovers",
                        [COUNT_STALE_WRITES] = "writes of deposed leaders",
                        [COUNT_REPLACED_DISKS] = "replaced disks",
                        [COUNT_RECREATIONS] = "recreated topics",
                        [COUNT_DELETIONS] = "deleted objects"},
        .bug_names = bug_names,
        .bug_count = BUGS,
        .covering_seeds = 50,
    };
    setenv("TZ", "UTC", 1);
    return seed_runner_main(&model, argc, argv);
}
