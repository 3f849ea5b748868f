/* loss_limits.h: the broker's keys, apart from those of retention, whose lower value drops or gives
 * up messages. Thread: any. */
#ifndef SKYLARK_META_LOSS_LIMITS_H
#define SKYLARK_META_LOSS_LIMITS_H

#include "base/buf.h"

enum loss_limit {
    LOSS_LIMIT_CLASS_MS,
    LOSS_LIMIT_CHECKS,
    LOSS_LIMIT_CHECK_INTERVAL,
    LOSS_LIMIT_FIRST_CHECK,
    LOSS_LIMIT_LITE_MS,
    LOSS_LIMIT_DELAY,
    LOSS_LIMIT_SESSION,
    LOSS_LIMIT_QUEUED,
    LOSS_LIMIT_QUEUED_TOTAL,
    LOSS_LIMIT_RETAINED,
    LOSS_LIMIT_RETAINED_BYTES,
    LOSS_LIMITS,
};

struct loss_limits {
    int64_t values[LOSS_LIMITS]; /* Each in its key's unit. */
};

/* Returns whether the text names one of the keys. */
bool loss_limits_are_in(struct slice text);
/* Sets those that have a valid value in the properties text. */
void loss_limits_read(struct loss_limits *limits, struct slice text);
/* Returns whether the change can take stored messages at once. */
bool loss_limits_keep_less(const struct loss_limits *before, const struct loss_limits *after);
/* Returns whether the limit falls to an implausible value, and then sets `out` to a warning. */
bool loss_limits_warn_if_tiny(const struct loss_limits *before, const struct loss_limits *after,
                              enum loss_limit limit, struct buf *out);

#endif
