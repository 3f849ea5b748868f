/* retention_rule.h: the attributes of a topic that say how much of it is kept. */
#ifndef SKYLARK_CODEC_RETENTION_RULE_H
#define SKYLARK_CODEC_RETENTION_RULE_H

#include <stdbool.h>
#include <stdint.h>

#define ATTRIBUTE_RESERVE_TIME "reserve.time"
#define ATTRIBUTE_RESERVE_BYTES "reserve.bytes"
#define ATTRIBUTE_UNTIL_CONSUMED "reserve.until.consumed"
/* Before one of those keys, it names the group attribute for the group's dead letters. */
#define DEAD_LETTER_PREFIX "dlq."

/* A reserve.time from this number on means "forever". Older versions and Java read a long time. */
enum { RESERVE_HOURS_FOREVER = INT32_MAX };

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

static inline bool retention_is_forever(struct retention_rule rule)
{
    return rule.reserved_ms >= RESERVE_HOURS_FOREVER * INT64_C(3600000);
}

/* Returns whether `after` may expire a message that `before` keeps, whatever the broker's time. */
static inline bool retention_keeps_less(struct retention_rule before, struct retention_rule after)
{
    bool changes_time = before.reserved_ms != after.reserved_ms && !retention_is_forever(after);
    return (changes_time && (before.reserved_ms < 0 || after.reserved_ms < before.reserved_ms)) ||
           (after.max_bytes && (!before.max_bytes || after.max_bytes < before.max_bytes)) ||
           after.until_consumed < before.until_consumed;
}

#endif
