#include "codec/body/body_drain.h"

#define ROW(kind, member, wire, type, more)                                                        \
    {                                                                                              \
        wire, offsetof(struct kind, member), &bean_##type, more, false                             \
    }

const char *const drain_state_names[] = {"active",  "draining", "fenced",
                                         "drained", "removed",  NULL};

static const struct bean_field blocker_rows[] = {
    ROW(drain_blocker, is_automatic, "automatic", bool, NULL),
    ROW(drain_blocker, count, "count", i64, NULL),
    ROW(drain_blocker, is_messages, "countsMessages", bool, NULL),
    ROW(drain_blocker, group, "group", text, NULL),
    ROW(drain_blocker, kind, "kind", text, NULL),
    ROW(drain_blocker, remedy, "remedy", text, NULL),
    ROW(drain_blocker, topic, "topic", text, NULL),
};
static const struct bean blocker_bean = BEAN(struct drain_blocker, blocker_rows, NULL);

static const struct bean_field report_rows[] = {
    ROW(drain_report, blockers, "blockers", list, &blocker_bean),
    ROW(drain_report, broker_name, "brokerName", text, NULL),
    ROW(drain_report, messages, "messages", i64, NULL),
    ROW(drain_report, pausing_topics, "pausingTopics", texts, NULL),
    ROW(drain_report, problem, "problem", text, NULL),
    ROW(drain_report, refusal, "refusal", text, NULL),
    ROW(drain_report, started_ms, "startedAt", i64, NULL),
    ROW(drain_report, state, "state", choice, drain_state_names),
    ROW(drain_report, unlisted, "unlisted", i64, NULL),
};
const struct bean drain_report_bean = BEAN(struct drain_report, report_rows, NULL);
