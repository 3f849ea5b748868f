#include "codec/body/body_definitions.h"

const char *const definitions_mode_names[] = {"local", "adoptable", "shards", "etcd", NULL};

static const struct bean_field member_fields[] = {
    {"name", offsetof(struct member_progress, name), &bean_text},
    {"sequence", offsetof(struct member_progress, sequence), &bean_i64},
    {"state", offsetof(struct member_progress, state), &bean_text},
};
static const struct bean member_bean = BEAN(struct member_progress, member_fields, NULL);

static const struct bean_field report_fields[] = {
    {"ageMs", offsetof(struct definitions_report, age_ms), &bean_i64},
    {"brokerName", offsetof(struct definitions_report, broker_name), &bean_text},
    {"clockMs", offsetof(struct definitions_report, clock_ms), &bean_i64},
    {"cluster", offsetof(struct definitions_report, cluster), &bean_text},
    {"members", offsetof(struct definitions_report, members), &bean_list, &member_bean},
    {"mode", offsetof(struct definitions_report, mode), &bean_choice, definitions_mode_names},
    {"needsRepair", offsetof(struct definitions_report, needs_repair), &bean_bool},
    {"problem", offsetof(struct definitions_report, problem), &bean_text},
    {"sequence", offsetof(struct definitions_report, sequence), &bean_i64},
    {"sourceId", offsetof(struct definitions_report, source_id), &bean_text},
};
const struct bean definitions_report_bean = BEAN(struct definitions_report, report_fields, NULL);

bool definitions_report_is_managed(const struct definitions_report *report)
{
    return report->mode == DEFINITIONS_MODE_SHARDS || report->mode == DEFINITIONS_MODE_ETCD;
}
