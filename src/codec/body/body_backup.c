#include "codec/body/body_backup.h"

#define ROW(kind, member, wire, type, more)                                                        \
    {                                                                                              \
        wire, offsetof(struct kind, member), &bean_##type, more, false                             \
    }

static const struct bean_field verification_rows[] = {
    ROW(backup_verification, bytes, "bytes", i64, NULL),
    ROW(backup_verification, is_finished, "finished", bool, NULL),
    ROW(backup_verification, objects, "objects", i64, NULL),
    ROW(backup_verification, problem_count, "problemCount", i64, NULL),
    ROW(backup_verification, problems, "problems", texts, NULL),
    ROW(backup_verification, start_ms, "startMs", i64, NULL),
    ROW(backup_verification, total_objects, "totalObjects", i64, NULL),
};
static const struct bean verification_bean =
    BEAN(struct backup_verification, verification_rows, NULL);

static const struct bean_field report_rows[] = {
    ROW(backup_report, checked_ms, "checkedMs", i64, NULL),
    ROW(backup_report, is_copy, "copy", bool, NULL),
    ROW(backup_report, damage, "damage", text, NULL),
    ROW(backup_report, damaged_objects, "damagedObjects", i64, NULL),
    ROW(backup_report, keys, "keys", text, NULL),
    ROW(backup_report, lag_ms, "lagMs", i64, NULL),
    ROW(backup_report, lineage, "lineage", text, NULL),
    ROW(backup_report, is_looking_up, "lookingUp", bool, NULL),
    ROW(backup_report, oldest_ms, "oldestMs", i64, NULL),
    ROW(backup_report, is_on, "on", bool, NULL),
    ROW(backup_report, other_lineage, "otherLineage", text, NULL),
    ROW(backup_report, pending_bytes, "pendingBytes", i64, NULL),
    ROW(backup_report, problem, "problem", text, NULL),
    ROW(backup_report, replay_problem, "replayProblem", text, NULL),
    ROW(backup_report, is_replaying, "replaying", bool, NULL),
    ROW(backup_report, restorable_ms, "restorableMs", i64, NULL),
    ROW(backup_report, is_stopped, "stopped", bool, NULL),
    ROW(backup_report, verification, "verification", part, &verification_bean),
};
const struct bean backup_report_bean = BEAN(struct backup_report, report_rows, NULL);
