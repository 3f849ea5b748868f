/* usage.h: what each user, client, topic and consumer group uses on this broker.
 *
 * A record is made on first use. It stays at its address while one of its `held` counts is not 0,
 * and otherwise at least until the handler returns to the loop. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_QUOTA_USAGE_H
#define SKYLARK_BROKER_QUOTA_USAGE_H

#include "base/map.h"
#include "base/metrics/metrics.h"
#include "broker/quota/tenant.h"

/* Further clients share one record. */
enum { USAGE_CLIENTS_MAX = 16384 };

enum usage_kind { USAGE_USER, USAGE_CLIENT, USAGE_TOPIC, USAGE_GROUP, USAGE_KINDS };

/* Whoever adds to a count takes the same amount away again. */
enum usage_held {
    HELD_CONNECTIONS,
    HELD_WAITING,
    HELD_RETAINED_BYTES,
    HELD_REFERENCES, /* Only keeps the record. */
    HELD_KINDS,
};

struct usage_rates;

struct quota_usage {
    enum usage_kind kind;
    struct slice name;
    bool is_super;
    int64_t held[HELD_KINDS];
    /* The `check_invariants` hook of each holder adds to these (QU1). They are 0 otherwise. */
    int64_t recounted[HELD_KINDS];
    int64_t refused;           /* Requests that a quota has refused. */
    int64_t limited_ms;        /* Wall time of the last delay or refusal; 0 if there was none. */
    const char *limited_by;    /* The name of that limit. */
    int idle_ticks;            /* Since the last lookup. */
    struct usage_rates *rates; /* NULL until a message is counted. */
};

/* The state that feature_quota_usage() returns. */
struct quota_usages {
    struct map records[USAGE_KINDS]; /* name -> struct quota_usage */
    /* Requests come in runs, so the last lookups are kept. */
    struct quota_usage *last[USAGE_KINDS];
    struct quota_usage *last_by_source;
    struct addr last_source;
    struct map notes;     /* See throttling.h. */
    size_t delayed_bytes; /* See delay.h. */
};

struct quota_usage *usage_of(struct broker *b, enum usage_kind kind, struct slice name);
/* Returns NULL for TENANT_SERVER. */
struct quota_usage *usage_of_tenant(struct broker *b, const struct tenant *tenant);

/* Returns "user", "client", "topic" or "group". */
const char *usage_kind_name(enum usage_kind kind);

/* Counts a refusal for `quota usage`, `why` and the metrics. `limit` is a static text: the name of
 * the limit's option, such as "retained-bytes". */
void usage_note_refusal(struct broker *b, struct quota_usage *usage, const char *limit);
/* Marks the record as throttled by `limit`, and adds to a metric that has its labels. */
void usage_note_limited(struct broker *b, struct quota_usage *usage, const char *limit,
                        enum metric metric, int64_t amount);

#endif
