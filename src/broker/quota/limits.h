/* limits.h: the limits that hold for a user, a topic or a group, on a leader and on a slave.
 *
 * It knows only the quotas. Callers exempt super users from defaults, and add the sendQuota* keys.
 * Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_QUOTA_LIMITS_H
#define SKYLARK_BROKER_QUOTA_LIMITS_H

#include "broker/feature.h"
#include "codec/body/body_quota.h"

struct quota_table {
    uint64_t generation;
    uint32_t limited[QUOTA_LIMITS];         /* How many quotas set each limit to a number. */
    struct map quotas[QUOTA_SUBJECT_TYPES]; /* name -> struct quota_values; "" is the default */
    struct saver saver;
};

enum quota_source { QUOTA_FROM_NOWHERE, QUOTA_FROM_DEFAULT, QUOTA_FROM_SUBJECT };

struct quota_limits {
    int64_t of[QUOTA_LIMITS];     /* 0: no limit. With a source, a quota says "unlimited". */
    uint8_t source[QUOTA_LIMITS]; /* enum quota_source */
};

/* Returns a number above 0 that grows with each change of a quota. It starts again in a new broker,
 * as after a change of role. */
static inline uint64_t quota_generation(const struct broker *b)
{
    return feature_quota_table(b)->generation;
}

/* Returns whether any quota has this limit. */
static inline bool quota_is_used(const struct broker *b, enum quota_limit limit)
{
    return feature_quota_table(b)->limited[limit] > 0;
}

/* Returns the subject's own limits; `with_defaults` fills in the others from the default. An empty
 * name, as for a client without a user, has no limits of its own. Costs two hash lookups. */
struct quota_limits quota_limits_of(const struct broker *b, enum quota_subject_type type,
                                    struct slice name, bool with_defaults);

#endif
