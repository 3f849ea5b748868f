/* retention_rule.h: the attributes of a topic that say how much of it is kept. */
#ifndef SKYLARK_CODEC_RETENTION_RULE_H
#define SKYLARK_CODEC_RETENTION_RULE_H

#include <stdbool.h>
#include <stdint.h>

#define ATTRIBUTE_RESERVE_TIME "reserve.time"
#define ATTRIBUTE_RESERVE_BYTES "reserve.bytes"
#define ATTRIBUTE_UNTIL_CONSUMED "reserve.until.consumed"

struct retention_rule {
    int64_t reserved_ms; /* -1: the broker's time */
    int64_t max_bytes;   /* A message goes once newer ones have this size. 0: no limit. */
    bool until_consumed; /* Unconsumed messages outlive the time, but not the size limit. */
};

#define RETENTION_DEFAULT ((struct retention_rule){.reserved_ms = -1})

static inline bool retention_rule_equals(struct retention_rule a, struct retention_rule b)
{
    return a.reserved_ms == b.reserved_ms && a.max_bytes == b.max_bytes &&
           a.until_consumed == b.until_consumed;
}

#endif
