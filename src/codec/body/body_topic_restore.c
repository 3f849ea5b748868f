#include "codec/body/body_topic_restore.h"

#define ROW(kind, member, wire, type, more)                                                        \
    {                                                                                              \
        wire, offsetof(struct kind, member), &bean_##type, more, false                             \
    }

static const struct bean_field request_rows[] = {
    ROW(topic_restore_request, from_broker, "fromBroker", text, NULL),
    ROW(topic_restore_request, lineage, "lineage", text, NULL),
    ROW(topic_restore_request, log_offset, "logOffset", i64, NULL),
    ROW(topic_restore_request, marker, "marker", text, NULL),
    ROW(topic_restore_request, point, "point", i64, NULL),
    ROW(topic_restore_request, step, "step", i32, NULL),
    ROW(topic_restore_request, target, "target", text, NULL),
    ROW(topic_restore_request, time_ms, "timeMs", i64, NULL),
    ROW(topic_restore_request, topic, "topic", text, NULL),
};
const struct bean topic_restore_request_bean =
    BEAN(struct topic_restore_request, request_rows, NULL);

static const struct bean_field report_rows[] = {
    ROW(topic_restore_report, broker, "broker", text, NULL),
    ROW(topic_restore_report, bytes, "bytes", i64, NULL),
    ROW(topic_restore_report, config, "config", ref, &topic_config_bean),
    ROW(topic_restore_report, is_deleted, "deleted", bool, NULL),
    ROW(topic_restore_report, deleted_ms, "deletedMs", i64, NULL),
    ROW(topic_restore_report, is_finished, "finished", bool, NULL),
    ROW(topic_restore_report, has_target, "hasTarget", bool, NULL),
    ROW(topic_restore_report, log_offset, "logOffset", i64, NULL),
    ROW(topic_restore_report, marker, "marker", text, NULL),
    ROW(topic_restore_report, messages, "messages", i64, NULL),
    ROW(topic_restore_report, missing, "missing", i64, NULL),
    ROW(topic_restore_report, offsets, "offsets", i64, NULL),
    ROW(topic_restore_report, point, "point", i64, NULL),
    ROW(topic_restore_report, point_ms, "pointMs", i64, NULL),
    ROW(topic_restore_report, step, "step", i32, NULL),
    ROW(topic_restore_report, total_bytes, "totalBytes", i64, NULL),
    ROW(topic_restore_report, waiting, "waiting", i64, NULL),
};
const struct bean topic_restore_report_bean = BEAN(struct topic_restore_report, report_rows, NULL);
