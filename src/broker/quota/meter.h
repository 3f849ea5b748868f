/* meter.h: the buckets that one request is charged to. Internal to this directory. */
#ifndef SKYLARK_BROKER_QUOTA_METER_H
#define SKYLARK_BROKER_QUOTA_METER_H

#include "broker/quota/bucket.h"
#include "broker/quota/limits.h"
#include "broker/quota/rates.h"
#include "broker/quota/usage.h"

enum { QUOTA_RATES = QUOTA_BYTES_OUT + 1 };

struct usage_sample {
    int64_t at_ms;
    int64_t totals[QUOTA_RATES];
};

struct usage_rates {
    struct broker *broker;
    uint64_t generation; /* Of the quotas, when `limits` was copied. */
    struct quota_limits limits;
    struct bucket buckets[QUOTA_RATES];
    struct bucket reserves[QUOTA_BYTES_IN + 1]; /* For MQTT publishes and rules. */
    int64_t totals[QUOTA_RATES];
    struct usage_sample older, newer; /* Of the last two ticks. */
    int64_t throttled_ms, throttled_until_ms, dropped;
    size_t delayed_count; /* Requests of this tenant that wait for any quota. */
    struct list readers;  /* Requests that wait for this record's buckets, oldest first. */
    struct timer next_reader;
    enum quota_limit line_limit; /* The one that those requests wait for. */
    int64_t senders_until_ms;    /* The reply to a send waits until then. */
};

/* One limit that binds the request. */
struct gauge {
    struct quota_usage *usage;
    enum quota_limit limit;
    struct bucket *bucket;
    const char *key; /* The configuration key that sets it; NULL for a quota. */
};

/* Valid until the handler returns to the loop. */
struct meter {
    enum quota_direction direction;
    bool had_debt; /* A bucket was in debt before this request. */
    size_t record_count, gauge_count;
    struct quota_usage *records[USAGE_KINDS];
    struct gauge gauges[2 * USAGE_KINDS];
};

/* Returns whether a quota or key limits anybody in that direction. */
static inline bool meter_has_limits(const struct broker *b, enum quota_direction direction)
{
    const struct config_broker *cfg = &b->cfg->broker;
    if (direction == QUOTA_OUT)
        return quota_is_used(b, QUOTA_MESSAGES_OUT) || quota_is_used(b, QUOTA_BYTES_OUT);
    return quota_is_used(b, QUOTA_MESSAGES_IN) || quota_is_used(b, QUOTA_BYTES_IN) ||
           (cfg->topic_messages_quota | cfg->topic_bytes_quota | cfg->client_messages_quota |
            cfg->client_bytes_quota);
}

/* A user's traffic is always counted, and that of clients and topics only while a rate is limited.
 */
static inline bool meter_is_needed(const struct broker *b, bool may_have_user)
{
    return may_have_user || meter_has_limits(b, QUOTA_IN) || meter_has_limits(b, QUOTA_OUT);
}

static inline bool gauge_counts_bytes(const struct gauge *gauge)
{
    return gauge->limit == QUOTA_BYTES_IN || gauge->limit == QUOTA_BYTES_OUT;
}

void meter_init(struct meter *meter, struct broker *b, enum quota_direction direction,
                const struct tenant *tenant, struct slice topic);
/* Adds the limits of the consumer group for which a meter of QUOTA_OUT reads. The name is the
 * group's own, which all its subscription classes share. */
void meter_add_group(struct meter *meter, struct broker *b, const struct tenant *tenant,
                     struct slice group);
/* Takes only the limits of one record. */
void meter_init_record(struct meter *meter, struct broker *b, enum quota_direction direction,
                       struct quota_usage *usage);
/* Returns whether a bucket is in debt afterwards. */
bool meter_charge(const struct meter *meter, struct quota_cost cost);
/* Returns the gauge that needs the longest to have `units`, or NULL if all have them. */
const struct gauge *meter_slowest(const struct meter *meter, int64_t units, int64_t *out_wait_ms);

/* Returns the record's rates, with its current limits. */
struct usage_rates *meter_rates_of(struct broker *b, struct quota_usage *usage);
/* Returns the limit that holds for the record, or 0. */
int64_t meter_limit_of(struct broker *b, struct quota_usage *usage, enum quota_limit limit);

#endif
