#include "codec/body/body_replicas.h"

#define ROW(kind, member, wire, type, more) {wire, offsetof(struct kind, member), &bean_##type, more, false}

static const struct bean_field replica_rows[] = {
    ROW(replica, alive, "alive", bool, NULL),
    ROW(replica, address, "brokerAddress", text, NULL),
    ROW(replica, id, "brokerId", i64, NULL),
    ROW(replica, name, "brokerName", text, NULL),
};
static const struct bean replica_bean = BEAN(struct replica, replica_rows, NULL);

static const struct bean_field set_rows[] = {
    ROW(replica_set, in_sync, "inSyncReplicas", list, &replica_bean),
    ROW(replica_set, master_address, "masterAddress", text, NULL),
    ROW(replica_set, master_id, "masterBrokerId", i64, NULL),
    ROW(replica_set, master_epoch, "masterEpoch", i32, NULL),
    ROW(replica_set, behind, "notInSyncReplicas", list, &replica_bean),
    ROW(replica_set, epoch, "syncStateSetEpoch", i32, NULL),
};
static const struct replica_set blank_set = {.master_id = -1};
static const struct bean set_bean = BEAN(struct replica_set, set_rows, &blank_set);

static const struct bean_table_of sets_by_name = {&set_bean, offsetof(struct replica_set, name)};
static const struct bean_field sets_rows[] = {ROW(replica_sets, list, "replicasInfoTable", table, &sets_by_name)};
const struct bean replica_sets_bean = BEAN(struct replica_sets, sets_rows, NULL);

static const struct bean_field epoch_rows[] = {
    ROW(log_epoch, end_offset, "endOffset", i64, NULL),
    ROW(log_epoch, epoch, "epoch", i32, NULL),
    ROW(log_epoch, start_offset, "startOffset", i64, NULL),
};
const struct bean log_epoch_bean = BEAN(struct log_epoch, epoch_rows, NULL);

static const struct bean_field epochs_rows[] = {
    ROW(log_epochs, broker_id, "brokerId", i64, NULL),
    ROW(log_epochs, broker_name, "brokerName", text, NULL),
    ROW(log_epochs, cluster_name, "clusterName", text, NULL),
    ROW(log_epochs, list, "epochList", list, &log_epoch_bean),
    ROW(log_epochs, max_offset, "maxOffset", i64, NULL),
};
const struct bean log_epochs_bean = BEAN(struct log_epochs, epochs_rows, NULL);
