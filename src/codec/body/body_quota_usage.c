#include "codec/body/body_quota_usage.h"

#define VALUE(wire, limit)                                                                         \
    {                                                                                              \
        wire, offsetof(struct quota_values, of[limit]), &bean_i64                                  \
    }

static const struct bean_field value_fields[] = {
    VALUE("messagesIn", QUOTA_MESSAGES_IN),
    VALUE("bytesIn", QUOTA_BYTES_IN),
    VALUE("messagesOut", QUOTA_MESSAGES_OUT),
    VALUE("bytesOut", QUOTA_BYTES_OUT),
    VALUE("connections", QUOTA_CONNECTIONS),
    VALUE("waiting", QUOTA_WAITING),
    VALUE("topics", QUOTA_TOPICS),
    VALUE("groups", QUOTA_GROUPS),
    VALUE("retainedBytes", QUOTA_RETAINED_BYTES),
};
static const struct bean values_bean = BEAN(struct quota_values, value_fields, NULL);

static const struct bean_field row_fields[] = {
    {"kind", offsetof(struct usage_row, kind), &bean_text},
    {"name", offsetof(struct usage_row, name), &bean_text},
    {"used", offsetof(struct usage_row, used), &bean_part, &values_bean},
    {"limits", offsetof(struct usage_row, limits), &bean_part, &values_bean},
    {"throttled", offsetof(struct usage_row, is_throttled), &bean_bool},
    {"limitedBy", offsetof(struct usage_row, limited_by), &bean_text},
    {"throttledMs", offsetof(struct usage_row, throttled_ms), &bean_i64},
    {"refused", offsetof(struct usage_row, refused), &bean_i64},
    {"dropped", offsetof(struct usage_row, dropped), &bean_i64},
};
static const struct bean row_bean = BEAN(struct usage_row, row_fields, NULL);

static const struct bean_field report_fields[] = {
    {"rows", offsetof(struct usage_report, rows), &bean_list, &row_bean},
    {"omitted", offsetof(struct usage_report, omitted), &bean_i64},
};
const struct bean usage_report_bean = BEAN(struct usage_report, report_fields, NULL);
