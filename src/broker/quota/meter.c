#include "broker/quota/meter.h"

#include "codec/lmq.h"

static const enum quota_subject_type subject_types[USAGE_KINDS] = {
    [USAGE_USER] = QUOTA_USER,
    [USAGE_CLIENT] = QUOTA_USER,
    [USAGE_TOPIC] = QUOTA_TOPIC,
    [USAGE_GROUP] = QUOTA_GROUP,
};

RARE_PATH static void load_limits(struct broker *b, struct quota_usage *usage)
{
    struct usage_rates *rates = usage->rates;
    if (!rates) {
        rates = usage->rates = must_zero(sizeof *rates);
        rates->broker = b;
        rates->older.at_ms = rates->newer.at_ms = tasks_mono_ms(b->tasks);
        list_init(&rates->readers);
    }
    rates->generation = quota_generation(b);
    rates->limits = quota_limits_of(b, subject_types[usage->kind],
                                    usage->kind == USAGE_CLIENT ? SLICE("") : usage->name, true);
}

struct usage_rates *meter_rates_of(struct broker *b, struct quota_usage *usage)
{
    if (!usage->rates || usage->rates->generation != quota_generation(b)) load_limits(b, usage);
    return usage->rates;
}

struct rate {
    int64_t per_second;
    const char *key;
};

static struct rate configured_rate(const struct broker *b, enum usage_kind kind,
                                   enum quota_limit limit)
{
    const struct config_broker *cfg = &b->cfg->broker;
    if (kind == USAGE_USER || kind == USAGE_GROUP || limit > QUOTA_BYTES_IN)
        return (struct rate){0};
    if (limit == QUOTA_BYTES_IN) {
        if (kind == USAGE_TOPIC)
            return (struct rate){cfg->topic_bytes_quota, "sendQuotaBytesPerTopic"};
        return (struct rate){cfg->client_bytes_quota, "sendQuotaBytesPerClient"};
    }
    if (kind == USAGE_TOPIC)
        return (struct rate){cfg->topic_messages_quota, "sendQuotaMessagesPerTopic"};
    return (struct rate){cfg->client_messages_quota, "sendQuotaMessagesPerClient"};
}

static inline struct rate find_rate(const struct usage_rates *rates, enum usage_kind kind,
                                    enum quota_limit limit, bool skips_defaults)
{
    enum quota_source source = rates->limits.source[limit];
    if (source == QUOTA_FROM_NOWHERE) return configured_rate(rates->broker, kind, limit);
    if (source == QUOTA_FROM_DEFAULT && skips_defaults) return (struct rate){0};
    return (struct rate){rates->limits.of[limit]};
}

int64_t meter_limit_of(struct broker *b, struct quota_usage *usage, enum quota_limit limit)
{
    return find_rate(meter_rates_of(b, usage), usage->kind, limit, usage->is_super).per_second;
}

static enum quota_limit messages_limit(const struct meter *meter)
{
    return meter->direction == QUOTA_IN ? QUOTA_MESSAGES_IN : QUOTA_MESSAGES_OUT;
}

static inline void add_gauge(struct meter *meter, struct quota_usage *usage, enum quota_limit limit,
                             struct rate rate, int64_t now_ms)
{
    if (!rate.per_second) return;
    struct bucket *bucket = &usage->rates->buckets[limit];
    bucket_refill(bucket, rate.per_second, now_ms);
    if (rarely(bucket_has_debt(bucket))) meter->had_debt = true;
    meter->gauges[meter->gauge_count++] = (struct gauge){usage, limit, bucket, rate.key};
}

static void add_record(struct meter *meter, struct broker *b, struct quota_usage *usage,
                       bool skips_defaults, int64_t now_ms)
{
    const struct usage_rates *rates = meter_rates_of(b, usage);
    enum quota_limit first = messages_limit(meter), bytes = first + 1;
    meter->records[meter->record_count++] = usage;
    add_gauge(meter, usage, first, find_rate(rates, usage->kind, first, skips_defaults), now_ms);
    add_gauge(meter, usage, bytes, find_rate(rates, usage->kind, bytes, skips_defaults), now_ms);
}

/* The keys limit each client of a user, unless a quota sets that limit for the user. */
__attribute__((noinline)) static void add_client_of_user(struct meter *meter, struct broker *b,
                                                         const struct tenant *tenant)
{
    const struct quota_limits *of_user = &meter->records[0]->rates->limits;
    char text[TENANT_CLIENT_BYTES_MAX];
    struct buf name = BUF_EMPTY;
    buf_put_slice(&name, tenant->user);
    buf_put_u8(&name, '@');
    buf_put_slice(&name, tenant_client_name(tenant, text));
    struct quota_usage *usage = usage_of(b, USAGE_CLIENT, buf_slice(&name));
    buf_done(&name);
    meter_rates_of(b, usage);
    meter->records[meter->record_count++] = usage;
    for (enum quota_limit limit = QUOTA_MESSAGES_IN; limit <= QUOTA_BYTES_IN; limit++) {
        if (of_user->source[limit] != QUOTA_FROM_NOWHERE) continue;
        add_gauge(meter, usage, limit, configured_rate(b, USAGE_CLIENT, limit),
                  tasks_mono_ms(b->tasks));
    }
}

HOT_PATH void meter_init(struct meter *meter, struct broker *b, enum quota_direction direction,
                         const struct tenant *tenant, struct slice topic)
{
    const struct config_broker *cfg = &b->cfg->broker;
    bool has_limits = meter_is_needed(b, false);
    bool is_user = tenant->kind == TENANT_USER, is_server = tenant->kind == TENANT_SERVER;
    int64_t now_ms = tasks_mono_ms(b->tasks);
    meter->direction = direction;
    meter->had_debt = false;
    meter->record_count = meter->gauge_count = 0;
    if (is_user || (has_limits && !is_server))
        add_record(meter, b, usage_of_tenant(b, tenant), tenant->is_super, now_ms);
    if (!has_limits || (is_server && direction == QUOTA_OUT)) return;
    if (is_user && direction == QUOTA_IN && (cfg->client_messages_quota | cfg->client_bytes_quota))
        add_client_of_user(meter, b, tenant);
    /* Any name of a light queue exists, so their records would have no bound. */
    if (!name_is_lmq(topic))
        add_record(meter, b, usage_of(b, USAGE_TOPIC, topic), is_server || tenant->is_super,
                   now_ms);
}

void meter_add_group(struct meter *meter, struct broker *b, const struct tenant *tenant,
                     struct slice group)
{
    if (tenant->kind == TENANT_SERVER || !meter_has_limits(b, QUOTA_OUT)) return;
    /* Any name of a light group exists, so their records would have no bound. */
    if (!group.n || name_is_lmq(group)) return;
    add_record(meter, b, usage_of(b, USAGE_GROUP, group), tenant->is_super,
               tasks_mono_ms(b->tasks));
}

void meter_init_record(struct meter *meter, struct broker *b, enum quota_direction direction,
                       struct quota_usage *usage)
{
    *meter = (struct meter){.direction = direction};
    add_record(meter, b, usage, usage->is_super, tasks_mono_ms(b->tasks));
}

bool meter_charge(const struct meter *meter, struct quota_cost cost)
{
    bool has_debt = false;
    for (size_t i = 0; i < meter->record_count; i++) {
        int64_t *totals = &meter->records[i]->rates->totals[messages_limit(meter)];
        totals[0] += cost.messages;
        totals[1] += cost.bytes;
    }
    for (size_t i = 0; i < meter->gauge_count; i++) {
        const struct gauge *gauge = &meter->gauges[i];
        bucket_take(gauge->bucket, gauge_counts_bytes(gauge) ? cost.bytes : cost.messages);
        has_debt |= bucket_has_debt(gauge->bucket);
    }
    return has_debt;
}

const struct gauge *meter_slowest(const struct meter *meter, int64_t units, int64_t *out_wait_ms)
{
    const struct gauge *slowest = NULL;
    *out_wait_ms = 0;
    for (size_t i = 0; i < meter->gauge_count; i++) {
        int64_t wait_ms = bucket_wait_ms(meter->gauges[i].bucket, units);
        if (usually(wait_ms <= *out_wait_ms)) continue;
        *out_wait_ms = wait_ms;
        slowest = &meter->gauges[i];
    }
    return slowest;
}
