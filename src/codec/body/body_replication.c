#include "codec/body/body_replication.h"

#define ROW(kind, member, wire, type, more)                                                        \
    {                                                                                              \
        wire, offsetof(struct kind, member), &bean_##type, more, false                             \
    }

const char *const replication_mode_names[] = {"none", "classic", "failover", "controller", NULL};
const char *const replica_role_names[] = {"master",   "slave",     "leader",
                                          "follower", "candidate", NULL};

static const struct bean_field replica_rows[] = {
    ROW(replica_status, address, "address", text, NULL),
    ROW(replica_status, connected, "connected", bool, NULL),
    ROW(replica_status, delay_ms, "delayMillis", i64, NULL),
    ROW(replica_status, id, "id", i64, NULL),
    ROW(replica_status, in_sync, "inSync", bool, NULL),
    ROW(replica_status, lacks_tier, "lacksTier", bool, NULL),
    ROW(replica_status, lag_bytes, "lagBytes", i64, NULL),
    ROW(replica_status, offset, "offset", i64, NULL),
    ROW(replica_status, removed, "removed", bool, NULL),
    ROW(replica_status, is_slow, "slow", bool, NULL),
    ROW(replica_status, zone, "zone", text, NULL),
};
static const struct replica_status blank_replica = {.offset = -1, .lag_bytes = -1, .delay_ms = -1};
static const struct bean replica_bean = BEAN(struct replica_status, replica_rows, &blank_replica);

static const struct bean_field totals_rows[] = {
    ROW(replication_totals, corrupt_frames, "corruptFrames", i64, NULL),
    ROW(replication_totals, diverged, "diverged", i64, NULL),
    ROW(replication_totals, elections, "elections", i64, NULL),
    ROW(replication_totals, impossible_reports, "impossibleReports", i64, NULL),
    ROW(replication_totals, received_bytes, "receivedBytes", i64, NULL),
    ROW(replication_totals, repaired_records, "repairedRecords", i64, NULL),
    ROW(replication_totals, sent_bytes, "sentBytes", i64, NULL),
    ROW(replication_totals, slow_replicas, "slowReplicas", i64, NULL),
    ROW(replication_totals, stale_epochs, "staleEpochs", i64, NULL),
    ROW(replication_totals, store_failures, "storeFailures", i64, NULL),
    ROW(replication_totals, strangers, "strangers", i64, NULL),
    ROW(replication_totals, truncations, "truncations", i64, NULL),
    ROW(replication_totals, unclean_elections, "uncleanElections", i64, NULL),
    ROW(replication_totals, unconfirmed_sends, "unconfirmedSends", i64, NULL),
    ROW(replication_totals, unrepaired_records, "unrepairedRecords", i64, NULL),
};
static const struct bean totals_bean = BEAN(struct replication_totals, totals_rows, NULL);

static const struct bean_field finding_rows[] = {
    ROW(replication_finding, affects_sends, "affectsSends", bool, NULL),
    ROW(replication_finding, finding, "finding", text, NULL),
    ROW(replication_finding, is_error, "isError", bool, NULL),
    ROW(replication_finding, name, "name", text, NULL),
    ROW(replication_finding, remedy, "remedy", text, NULL),
};
static const struct bean finding_bean = BEAN(struct replication_finding, finding_rows, NULL);

static const struct bean_field tier_rows[] = {
    ROW(tier_report, cache_bytes, "cacheBytes", i64, NULL),
    ROW(tier_report, corrupt_reads, "corruptReads", i64, NULL),
    ROW(tier_report, dropped_bytes, "droppedBytes", i64, NULL),
    ROW(tier_report, due_age_ms, "dueAgeMillis", i64, NULL),
    ROW(tier_report, due_bytes, "dueBytes", i64, NULL),
    ROW(tier_report, error, "error", text, NULL),
    ROW(tier_report, log_end, "logEnd", i64, NULL),
    ROW(tier_report, manifest, "manifest", i64, NULL),
    ROW(tier_report, read_error, "readError", text, NULL),
    ROW(tier_report, read_errors, "readErrors", i64, NULL),
    ROW(tier_report, state, "state", text, NULL),
    ROW(tier_report, stored_bytes, "storedBytes", i64, NULL),
    ROW(tier_report, is_visible, "visible", bool, NULL),
};
static const struct bean tier_bean = BEAN(struct tier_report, tier_rows, NULL);

static const struct bean_field status_rows[] = {
    ROW(replication_status, confirm_offset, "confirmOffset", i64, NULL),
    ROW(replication_status, connected, "connected", bool, NULL),
    ROW(replication_status, disk_used_percent, "diskUsedPercent", i32, NULL),
    ROW(replication_status, diverged, "diverged", bool, NULL),
    ROW(replication_status, epoch, "epoch", i32, NULL),
    ROW(replication_status, epochs, "epochs", list, &log_epoch_bean),
    ROW(replication_status, etcd_stale, "etcdStale", bool, NULL),
    ROW(replication_status, etcd_unreachable, "etcdUnreachable", bool, NULL),
    ROW(replication_status, findings, "findings", list, &finding_bean),
    ROW(replication_status, held_by, "heldBy", text, NULL),
    ROW(replication_status, id, "id", i64, NULL),
    ROW(replication_status, in_sync_epoch, "inSyncEpoch", i32, NULL),
    ROW(replication_status, instance, "instance", text, NULL),
    ROW(replication_status, leader_address, "leaderAddress", text, NULL),
    ROW(replication_status, leader_id, "leaderId", i64, NULL),
    ROW(replication_status, leader_offset, "leaderOffset", i64, NULL),
    ROW(replication_status, max_offset, "maxOffset", i64, NULL),
    ROW(replication_status, min_in_sync, "minInSync", i32, NULL),
    ROW(replication_status, mode, "mode", choice, replication_mode_names),
    ROW(replication_status, problem, "problem", text, NULL),
    ROW(replication_status, replicas, "replicas", list, &replica_bean),
    ROW(replication_status, role, "role", choice, replica_role_names),
    ROW(replication_status, tier, "tier", part, &tier_bean),
    ROW(replication_status, totals, "totals", part, &totals_bean),
    ROW(replication_status, second_master, "secondMaster", text, NULL),
    ROW(replication_status, version, "version", text, NULL),
    ROW(replication_status, zone, "zone", text, NULL),
};

const struct replication_status replication_status_blank = {
    .leader_id = -1,
    .min_in_sync = 1,
    .max_offset = -1,
    .confirm_offset = -1,
    .leader_offset = -1,
    .disk_used_percent = -1,
};
const struct bean replication_status_bean =
    BEAN(struct replication_status, status_rows, &replication_status_blank);

bool replication_status_leads(const struct replication_status *status)
{
    return status->role == REPLICA_MASTER || status->role == REPLICA_LEADER;
}

bool replication_status_is_self(const struct replication_status *status,
                                const struct replica_status *replica)
{
    return status->mode == REPLICATION_FAILOVER && replica->id == status->id;
}

int32_t replication_status_in_sync(const struct replication_status *status)
{
    int32_t count = 1;
    for (size_t i = 0; i < status->replicas.count; i++) {
        const struct replica_status *replica = &status->replicas.items[i];
        if (replication_status_is_self(status, replica)) continue;
        count += replica->connected && replica->in_sync;
    }
    return count;
}

const struct replica_status *replication_status_find(const struct replication_status *status,
                                                     int64_t id)
{
    for (size_t i = 0; i < status->replicas.count; i++) {
        if (status->replicas.items[i].id == id) return &status->replicas.items[i];
    }
    return NULL;
}
