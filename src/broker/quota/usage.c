#include "broker/quota/usage.h"

#include "broker/disk/disk.h"
#include "broker/feature_table.h"
#include "broker/quota/meter.h"
#include "broker/quota/throttling.h"

#include <assert.h>
#include <stdlib.h>

enum { CLIENT_IDLE_MS = 60000, IDLE_MS = 3600000 };

const char *usage_kind_name(enum usage_kind kind)
{
    static const char *const names[] = {"user", "client", "topic", "group"};
    return names[kind];
}

static struct quota_usage *add_record(struct map *records, enum usage_kind kind, struct slice name)
{
    struct quota_usage *usage = must_zero(sizeof *usage + name.n);
    usage->kind = kind;
    usage->name = slice_of(usage + 1, name.n);
    slice_move((uint8_t *)(usage + 1), name);
    map_put(records, name, usage);
    return usage;
}

struct quota_usage *usage_of(struct broker *b, enum usage_kind kind, struct slice name)
{
    struct map *records = &feature_quota_usage(b)->records[kind];
    struct quota_usage **last = &feature_quota_usage(b)->last[kind];
    if (*last && slice_eq((*last)->name, name)) return *last;
    struct quota_usage *usage = map_get(records, name);
    if (!usage && kind == USAGE_CLIENT && records->count >= USAGE_CLIENTS_MAX) {
        name = SLICE("(other clients)");
        usage = map_get(records, name);
    }
    if (!usage) usage = add_record(records, kind, name);
    usage->idle_ticks = 0;
    *last = usage;
    return usage;
}

static struct quota_usage *usage_of_client(struct broker *b, const struct tenant *tenant)
{
    struct quota_usages *all = feature_quota_usage(b);
    char text[TENANT_CLIENT_BYTES_MAX];
    if (tenant->client.n) return usage_of(b, USAGE_CLIENT, tenant_client_name(tenant, text));
    if (!all->last_by_source || !addr_eq(&all->last_source, &tenant->source)) {
        all->last_source = tenant->source;
        all->last_by_source = usage_of(b, USAGE_CLIENT, tenant_client_name(tenant, text));
    }
    return all->last_by_source;
}

struct quota_usage *usage_of_tenant(struct broker *b, const struct tenant *tenant)
{
    if (tenant->kind == TENANT_SERVER) return NULL;
    if (tenant->kind == TENANT_CLIENT) return usage_of_client(b, tenant);
    struct quota_usage *usage = usage_of(b, USAGE_USER, tenant->user);
    usage->is_super = tenant->is_super;
    return usage;
}

/* Clients come and go, so their names are not labels. */
void usage_note_limited(struct broker *b, struct quota_usage *usage, const char *limit,
                        enum metric metric, int64_t amount)
{
    usage->limited_ms = tasks_wall_ms(b->tasks);
    usage->limited_by = limit;
    struct slice name = usage->kind == USAGE_CLIENT ? (struct slice){0} : usage->name;
    metric_count(&b->metrics, metric, amount,
                 LABELS(slice_text(usage_kind_name(usage->kind)), name, slice_text(limit)));
}

void usage_note_refusal(struct broker *b, struct quota_usage *usage, const char *limit)
{
    usage->refused++;
    usage_note_limited(b, usage, limit, METRIC_QUOTA_REFUSALS, 1);
}

static void take_sample(struct broker *b, const struct quota_usage *usage)
{
    struct usage_rates *rates = usage->rates;
    rates->older = rates->newer;
    rates->newer.at_ms = tasks_mono_ms(b->tasks);
    for (size_t i = 0; i < QUOTA_RATES; i++) {
        int64_t added = rates->totals[i] - rates->older.totals[i];
        rates->newer.totals[i] = rates->totals[i];
        if (!added || usage->kind != USAGE_USER) continue;
        bool is_bytes = i == QUOTA_BYTES_IN || i == QUOTA_BYTES_OUT;
        metric_count(&b->metrics, is_bytes ? METRIC_QUOTA_BYTES : METRIC_QUOTA_MESSAGES, added,
                     LABELS(usage->name, i <= QUOTA_BYTES_IN ? SLICE("in") : SLICE("out")));
    }
}

static bool has_debt_or_waiters(const struct usage_rates *rates)
{
    for (size_t i = 0; i < QUOTA_RATES; i++) {
        const struct bucket *bucket = &rates->buckets[i];
        if (bucket->at_ms + bucket_wait_ms(bucket, 0) > rates->newer.at_ms) return true;
    }
    return rates->delayed_count || !list_empty(&rates->readers);
}

static bool is_needed(const struct quota_usage *usage)
{
    for (size_t i = 0; i < HELD_KINDS; i++) {
        if (usage->held[i]) return true;
    }
    return usage->rates && has_debt_or_waiters(usage->rates);
}

static void free_record(void *record)
{
    struct quota_usage *usage = record;
    if (usage->rates && usage->rates->next_reader.armed)
        timer_stop(usage->rates->broker->tasks, &usage->rates->next_reader);
    free(usage->rates);
    free(usage);
}

static void sample_and_expire(struct broker *b)
{
    throttling_expire(b);
    feature_quota_usage(b)->last_by_source = NULL;
    for (size_t kind = 0; kind < USAGE_KINDS; kind++) {
        struct map *records = &feature_quota_usage(b)->records[kind];
        feature_quota_usage(b)->last[kind] = NULL;
        int ticks = (kind == USAGE_CLIENT ? CLIENT_IDLE_MS : IDLE_MS) / STATS_PERIOD_MS;
        struct map_entry *entry;
        for (size_t at = 0; (entry = map_next(records, &at));) {
            struct quota_usage *usage = entry->value;
            if (usage->rates) take_sample(b, usage);
            if (is_needed(usage) || ++usage->idle_ticks <= ticks) continue;
            free_record(map_remove(records, usage->name));
        }
    }
}

static err_t open_records(struct broker *b)
{
    for (size_t kind = 0; kind < USAGE_KINDS; kind++) {
        feature_quota_usage(b)->records[kind] = MAP_EMPTY;
    }
    return NULL;
}

static err_t close_records(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    map_done_with(&feature_quota_usage(b)->notes, free);
    for (size_t kind = 0; kind < USAGE_KINDS; kind++) {
        map_done_with(&feature_quota_usage(b)->records[kind], free_record);
    }
    return NULL;
}

static int64_t count_waiting_requests(struct broker *b)
{
    size_t listed = 0;
    LIST_EACH(&b->hold.parked, node) {
        listed++;
    }
    LIST_EACH(&feature_disk(b)->waits, node) {
        listed++;
    }
    b->features->checked_rows += listed;
    return (int64_t)(listed + b->hold.waiting);
}

/* QU1 and QU2. The holders are earlier features, so they have recounted by now. */
static void check_invariants(struct broker *b)
{
    const struct map *users = &feature_quota_usage(b)->records[USAGE_USER];
    const struct map_entry *entry;
    int64_t claimed_waits = 0;
    for (size_t at = 0; users->count && (entry = map_next(users, &at));) {
        struct quota_usage *usage = entry->value;
        assert(usage->held[HELD_CONNECTIONS] == usage->recounted[HELD_CONNECTIONS]);
        assert(usage->held[HELD_REFERENCES] == usage->recounted[HELD_REFERENCES]);
        assert(usage->held[HELD_WAITING] >= usage->recounted[HELD_WAITING]);
        assert(usage->held[HELD_RETAINED_BYTES] >= 0);
        claimed_waits += usage->held[HELD_WAITING] - usage->recounted[HELD_WAITING];
        memset(usage->recounted, 0, sizeof usage->recounted);
    }
    b->features->checked_rows += users->count;
    int64_t waiting = claimed_waits ? count_waiting_requests(b) : 0;
    assert(claimed_waits <= waiting);
}

const struct feature quota_usage_feature = {
    .state_bytes = sizeof(struct quota_usages),
    .open = open_records,
    .tick = sample_and_expire,
    .close = close_records,
    .check_invariants = check_invariants,
};
