/* body_quota_usage.h: the reply to GET_QUOTA_USAGE (docs/internals/protocol/quota-requests.md).
 * Thread: any. */
#ifndef SKYLARK_CODEC_BODY_BODY_QUOTA_USAGE_H
#define SKYLARK_CODEC_BODY_BODY_QUOTA_USAGE_H

#include "codec/body/body_quota.h"

struct usage_row {
    struct slice kind; /* "user", "client", "topic" or "group" */
    struct slice name;
    struct quota_values used;
    struct quota_values limits; /* 0: none. */
    bool is_throttled;
    struct slice limited_by;
    int64_t throttled_ms, refused, dropped;
};

struct usage_report {
    BEAN_LIST(struct usage_row) rows;
    int64_t omitted; /* Rows that did not fit. */
};

extern const struct bean usage_report_bean;

#endif
