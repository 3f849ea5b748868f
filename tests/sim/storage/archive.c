/* archive.c: the course of one seed of the preset "storage". */
#include "sim/storage/archive.h"

#include <stdlib.h>

enum {
    FAULTS_MS = 12000,
    CALM_MS = 60000, /* A leader needs so long to expire its first backup points. */
    BUSY_PAUSE_MS = 250,
    CALM_PAUSE_MS = 3000,
    HELD_BYTES = 5 * LOG_FILE_BYTES, /* The log stays from the last full state batch on. */
    POLL_MS = 500,
    AUDIT_PAUSE_MS = 5000,
    AUDIT_MS = 400000,
    POINT_EXPIRY_MS = 61000,
    WRITES_PER_FAULT = 60,
    NOON = 12, /* The one hour that deleteWhen lacks. */
};

int archive_draw(struct archive *a, int limit)
{
    return (int)random_below(sim_random(a->sim), (uint32_t)limit);
}

struct host *archive_find_leader(struct archive *a)
{
    struct host *leader = NULL;
    EACH_HOST(a->group, h)
    {
        struct replication_status status = host_status(h);
        if (status.role != REPLICA_LEADER || status.epoch < a->epoch) continue;
        model_count(a->model, "failovers", a->hits_hosts && a->leader != h);
        a->epoch = status.epoch;
        a->leader = leader = h;
    }
    return leader;
}

struct host *archive_any_host(struct archive *a)
{
    return &a->group->hosts[archive_draw(a, a->group->options.hosts)];
}

static void move_clocks(struct archive *a, int64_t ms)
{
    a->history.skipped_ms += ms;
    model_skip_time(a->model, ms);
}

static int64_t time_of_day_ms(struct archive *a)
{
    return history_now_ms(&a->history) % (24 * HOUR_MS);
}

void archive_skip_time(struct archive *a, int64_t ms)
{
    int64_t hour = (time_of_day_ms(a) + ms) / HOUR_MS % 24;
    move_clocks(a, hour == NOON - 1 || hour == NOON ? ms + 2 * HOUR_MS : ms);
}

/* Repeats a step until it returns true. */
static void repeat(struct archive *a, bool (*step)(struct archive *a), const char *violation)
{
    for (int ms = 0; !ledger_violation(a->ledger) && !step(a); ms += POLL_MS) {
        if (ms > WORLD_RECOVERY_MS) ledger_fail(a->ledger, "%s", violation);
        sim_run_for(a->sim, POLL_MS);
    }
}

static void heal(struct archive *a)
{
    archive_heal_faults(a);
    world_wait_whole(&a->world);
    archive_find_leader(a);
}

/* --- faults --- */

static void recreate_topic(struct archive *a, enum topic_id topic)
{
    clients_delete_topic(a, topic);
    sim_run_for(a->sim, archive_draw(a, 2) ? 0 : archive_draw(a, 2000));
    clients_create_topic(a, topic);
    model_count(a->model, "recreated topics", 1);
}

static void end_faults(void *ctx)
{
    struct archive *a = ctx;
    a->hits_bucket = a->hits_hosts = false;
    a->pause_ms = a->bucket->writes_per_fault = 0;
}

static void run_faults(struct archive *a, int ms, bool hits_hosts)
{
    log_info("sim.faults hits_hosts=%d", hits_hosts);
    a->hits_bucket = true;
    a->hits_hosts = hits_hosts;
    a->bucket->writes_per_fault = hits_hosts ? WRITES_PER_FAULT : 0;
    a->pause_ms = hits_hosts ? BUSY_PAUSE_MS : CALM_PAUSE_MS;
    sim_after(a->sim, ms, end_faults, a);
    while (a->hits_bucket && !ledger_violation(a->ledger)) {
        if (!archive_draw(a, ms / POLL_MS)) recreate_topic(a, RECREATED);
        sim_run_for(a->sim, POLL_MS);
    }
}

/* --- a lost site --- */

static bool ask_for_point(struct archive *a)
{
    clients_ask_backup(a);
    return a->promised_ms > a->wanted_ms;
}

static void lose_site(struct archive *a)
{
    repeat(a, ask_for_point, "stuck: the backup reports no point");
    if (ledger_violation(a->ledger)) return;
    backup_rebuild_site(a->model);
    a->epoch = 0;
    model_count(a->model, "messages restored", history_roll_back(&a->history, a->promised_ms));
    heal(a);
    clients_repair_etcd(a);
    clients_read_all(a);
    if (!a->history.topics[RECREATED].exists) recreate_topic(a, RECREATED);
}

/* --- the checks after the faults --- */

static bool push_log_out(struct archive *a)
{
    bool is_gone = true;
    EACH_HOST(a->group, h)
    {
        for (int64_t offset = 0; offset <= a->old_log_end; offset += LOG_FILE_BYTES)
            is_gone &= !host_has_log_file(h, offset, LOG_FILE_BYTES);
    }
    if (!archive_find_leader(a)) return false;
    if (host_status(a->leader).max_offset > a->old_log_end + HELD_BYTES) return is_gone;
    for (int i = 0; i < 16; i++)
        clients_send(a, SHORT);
    return false;
}

/* The reader is a new leader with an empty cache, and no replica has the messages in its log. */
static void check_tier(struct archive *a)
{
    for (enum topic_id topic = 0; topic < TOPICS; topic++)
        clients_send(a, topic);
    sim_run_for(a->sim, POLL_MS);
    a->old_log_end = host_status(a->leader).max_offset;
    repeat(a, push_log_out, "stuck: a replica keeps its log files");
    host_cut_power(a->leader, CLIENT_RETRY_MS);
    heal(a);
    int64_t reads = a->tier_reads;
    clients_read_all(a);
    if (reads == a->tier_reads) ledger_fail(a->ledger, "stuck: nothing was read from the tier");
}

static void take_back_a_slip(struct archive *a)
{
    clients_edit_topic(a, LONG, archive_draw(a, 2) ? "+reserve.time=0" : "+reserve.bytes=500");
    sim_run_for(a->sim, archive_draw(a, 2000));
    clients_edit_topic(a, LONG, "+reserve.bytes=-1");
    clients_edit_topic(a, LONG, topic_rules[LONG].attributes);
    clients_read_all(a);
}

/* The undo time is over, and the log files are old but wait for deleteWhen. */
static void take_back_late(struct archive *a)
{
    move_clocks(a, (24 + NOON) * HOUR_MS - time_of_day_ms(a));
    recreate_topic(a, RECREATED);
    clients_edit_topic(a, RECREATED, "+reserve.time=0");
    move_clocks(a, HOUR_MS / 4);
    for (int i = 0; i < 128; i++) {
        clients_send(a, i < 16 ? RECREATED : SHORT);
        sim_run_for(a->sim, 50);
    }
    clients_edit_topic(a, RECREATED, topic_rules[LONG].attributes);
    archive_skip_time(a, HOUR_MS);
    check_tier(a);
}

static bool is_tier_empty(struct archive *a)
{
    return archive_find_leader(a) && !host_status(a->leader).tier.stored_bytes;
}

static void expire_everything(struct archive *a)
{
    clients_delete_topic(a, UNCONSUMED);
    archive_skip_time(a, (topic_rules[LONG].hours + 1) * HOUR_MS);
    repeat(a, is_tier_empty, "leak: the tier keeps expired messages");
}

/* The leader deletes meanwhile, so only a problem that lasts is a violation. */
static void check_bucket(struct archive *a)
{
    for (int ms = 0; !ledger_violation(a->ledger); ms += AUDIT_PAUSE_MS) {
        archive_skip_time(a, POINT_EXPIRY_MS);
        sim_run_for(a->sim, AUDIT_PAUSE_MS);
        archive_find_leader(a);
        if (bucket_is_exact(a->bucket, a->leader, ms >= AUDIT_MS)) return;
    }
}

static void run_course(struct archive *a)
{
    bool loses_site_early = a->bucket->has_backup && archive_draw(a, 2);
    for (enum topic_id topic = 0; topic < TOPICS; topic++)
        clients_create_topic(a, topic);
    a->wanted_ms = history_now_ms(&a->history);
    if (!archive_draw(a, 6)) run_faults(a, CALM_MS, false);
    run_faults(a, FAULTS_MS, true);
    if (loses_site_early) lose_site(a);
    run_faults(a, FAULTS_MS, true);
    heal(a);
    archive_skip_time(a, 2 * HOUR_MS);
    check_tier(a);
    take_back_a_slip(a);
    if (!archive_draw(a, 3)) take_back_late(a);
    if (!archive_draw(a, 4)) expire_everything(a);
    check_bucket(a);
    if (a->bucket->has_backup && !loses_site_early) {
        a->wanted_ms = history_now_ms(&a->history);
        lose_site(a);
    } else {
        clients_read_all(a);
    }
}

static void configure(struct model *m, void *state)
{
    struct archive *a = state;
    *a =
        (struct archive){m, .sim = m->sim, .ledger = m->ledger, .bucket = model_state(m, "bucket")};
    a->history.ledger = m->ledger;
    a->history.start_ms = sim_tune(m->sim)->start_wall_ms;
    a->bucket->has_backup = m->options.seed % 5;
    m->group_options[0].hosts = m->options.seed % 3 ? 3 : 2;
    m->group_options[0].quiet = true;
    model_set(m, "minInSyncReplicas=2");
    model_set(m, "autoCreateTopicEnable=false");
    model_set(m, "mappedFileSizeCommitLog=%d", LOG_FILE_BYTES);
    model_set(m, "fileReservedTime=0");
    model_set(m, "deleteWhen=00;01;02;03;04;05;06;07;08;09;10;11;13;14;15;16;17;18;19;20;21;22;23");
    model_set(m, "backupReservedTime=0");
    model_set(m, "timerWheelEnable=false");
    model_set(m, "cleanResourceInterval=%d", a->bucket->has_backup ? 250 : 50);
    if (a->bucket->has_backup) model_set(m, "backupKeyFile=" KEY_FILE);
    setenv("TZ", "UTC", 1);
}

static void run(struct model *m)
{
    struct archive *a = model_state(m, "storage");
    world_init(&a->world, m->ledger, m->group_options, 2);
    a->world.monitor.is_paused = true; /* It needs logs that start at offset 0. */
    a->group = m->groups[0] = a->world.group;
    bucket_connect(m, a->bucket);
    archive_start_faults(a);
    archive_start_clients(a);
    heal(a);
    if (a->leader) run_course(a);
    model_count(m, "pulls from the tier", (int)a->tier_reads);
    end_faults(a);
    world_done(&a->world);
}

static const struct planted_bug bugs[] = {
    {"ignores-unseen-tier", "storage"},
    {"promises-early", "storage"},
    {"keeps-log-objects", "storage"},
    {0},
};

const struct workload storage_workload = {
    .name = "storage",
    .needs = "bucket",
    .state_bytes = sizeof(struct archive),
    .configure = configure,
    .faults = archive_faults,
    .bugs = bugs,
    .events = NAMES("pulls from the tier", "sends acknowledged", "failed reads",
                    "pulls of expired offsets", "messages restored", "failovers", "replaced disks",
                    "recreated topics"),
};

const struct preset storage_preset = {
    .name = "storage",
    .workloads = "bucket,storage",
    .faults = "",
    .run = run,
    .covering_seeds = 50,
    .quick_seeds = 8,
    .full_seeds = 150,
};
