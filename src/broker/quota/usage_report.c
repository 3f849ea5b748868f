/* usage_report.c: GET_QUOTA_USAGE, which lists the usage that the caller may see. */
#include "broker/accounts/access.h"
#include "broker/handlers.h"
#include "broker/quota/creators.h"
#include "broker/quota/meter.h"
#include "broker/quota/throttling.h"
#include "codec/body/body_quota_usage.h"
#include "codec/lmq.h"
#include "rpc/reply.h"

enum { ROWS_MAX = 5000, SECOND_MS = 1000 };

struct listing {
    struct broker *broker;
    const struct call *call;
    struct slice own_user;
    bool sees_all;
    struct buf rows; /* struct usage_row */
    int64_t omitted;
};

static bool may_see(const struct listing *listing, enum usage_kind kind, struct slice name)
{
    if (listing->sees_all) return true;
    if (kind == USAGE_CLIENT) return false;
    if (kind == USAGE_USER) return slice_eq(name, listing->own_user);
    struct need need = {kind == USAGE_GROUP ? RESOURCE_GROUP : RESOURCE_TOPIC, name,
                        ACTION_PUB | ACTION_SUB | ACTION_GET};
    return access_allows(listing->broker, listing->call, &need);
}

static bool is_throttled(const struct broker *b, const struct quota_usage *usage)
{
    return usage->limited_by && tasks_wall_ms(b->tasks) - usage->limited_ms < THROTTLED_LATELY_MS;
}

static void read_rates(struct broker *b, struct quota_usage *usage, struct usage_row *row)
{
    const struct usage_rates *rates = meter_rates_of(b, usage);
    int64_t span_ms = tasks_mono_ms(b->tasks) - rates->older.at_ms;
    if (span_ms < SECOND_MS) span_ms = SECOND_MS;
    for (size_t i = 0; i < QUOTA_RATES; i++) {
        int64_t added = rates->totals[i] - rates->older.totals[i];
        row->used.of[i] = (added * SECOND_MS + span_ms - 1) / span_ms;
    }
    for (enum quota_limit limit = QUOTA_MESSAGES_IN; limit < QUOTA_LIMITS; limit++) {
        row->limits.of[limit] = meter_limit_of(b, usage, limit);
    }
    row->throttled_ms = rates->throttled_ms;
    row->dropped = rates->dropped;
}

static void add_row(struct listing *listing, struct quota_usage *usage)
{
    struct broker *b = listing->broker;
    if (listing->rows.n == ROWS_MAX * sizeof(struct usage_row)) {
        listing->omitted++;
        return;
    }
    struct usage_row row = {
        .kind = slice_text(usage_kind_name(usage->kind)),
        .name = usage->name,
        .used.of = {[QUOTA_CONNECTIONS] = usage->held[HELD_CONNECTIONS],
                    [QUOTA_WAITING] = usage->held[HELD_WAITING],
                    [QUOTA_RETAINED_BYTES] = usage->held[HELD_RETAINED_BYTES]},
        .is_throttled = is_throttled(b, usage),
        .limited_by = slice_text(usage->limited_by),
        .refused = usage->refused,
    };
    read_rates(b, usage, &row);
    if (usage->kind == USAGE_USER) {
        row.used.of[QUOTA_TOPICS] = (int64_t)creators_count(b, CREATED_TOPIC, usage->name);
        row.used.of[QUOTA_GROUPS] = (int64_t)creators_count(b, CREATED_GROUP, usage->name);
    }
    buf_put(&listing->rows, &row, sizeof row);
}

/* Returns NULL if the broker has no such user, topic or group. */
static struct quota_usage *open_record(struct broker *b, struct quota_subject subject)
{
    if (subject.type == QUOTA_TOPIC)
        return topics_find(b->topics, subject.name) ? usage_of(b, USAGE_TOPIC, subject.name) : NULL;
    if (subject.type == QUOTA_GROUP) {
        bool exists = !name_is_lmq(subject.name) && groups_find(b->groups, subject.name);
        return exists ? usage_of(b, USAGE_GROUP, subject.name) : NULL;
    }
    struct tenant tenant = tenant_of_names(b, subject.name, SLICE(""));
    return tenant.kind == TENANT_USER ? usage_of_tenant(b, &tenant) : NULL;
}

/* An idle subject has a row too, if it has a quota or has created something. */
static void open_idle_records(struct broker *b)
{
    struct slice user;
    for (size_t at = 0; creators_next_user(b, &at, &user);) {
        open_record(b, (struct quota_subject){QUOTA_USER, user});
    }
    for (enum quota_subject_type type = QUOTA_USER; type < QUOTA_SUBJECT_TYPES; type++) {
        const struct map_entry *entry;
        for (size_t at = 0; (entry = map_next(&feature_quota_table(b)->quotas[type], &at));) {
            if (entry->key.n) open_record(b, (struct quota_subject){type, entry->key});
        }
    }
}

static void add_rows(struct listing *listing, bool are_throttled)
{
    static const enum usage_kind order[] = {USAGE_USER, USAGE_TOPIC, USAGE_GROUP, USAGE_CLIENT};
    for (size_t i = 0; i < USAGE_KINDS; i++) {
        const struct map *records = &feature_quota_usage(listing->broker)->records[order[i]];
        const struct map_entry *entry;
        for (size_t at = 0; (entry = map_next(records, &at));) {
            if (is_throttled(listing->broker, entry->value) == are_throttled &&
                may_see(listing, order[i], entry->key))
                add_row(listing, entry->value);
        }
    }
}

static err_t add_named_row(struct listing *listing, struct slice key)
{
    static const enum usage_kind kinds[QUOTA_SUBJECT_TYPES] = {
        [QUOTA_USER] = USAGE_USER, [QUOTA_TOPIC] = USAGE_TOPIC, [QUOTA_GROUP] = USAGE_GROUP};
    struct quota_subject subject;
    err_t e = quota_key_parse(key, &subject);
    if (e) return e;
    if (!subject.name.n) return err_new(ERR_INVALID, "a default has no usage");
    if (!may_see(listing, kinds[subject.type], subject.name))
        return err_new(ERR_NO_PERMISSION,
                       "no permission to see the usage of %.*s, which needs Get on the cluster",
                       SLICE_ARG(key));
    struct quota_usage *usage = open_record(listing->broker, subject);
    if (usage) add_row(listing, usage);
    return NULL;
}

void handle_quota_usage(struct broker *b, struct call *call)
{
    struct need cluster = {RESOURCE_CLUSTER, b->cluster, ACTION_GET};
    struct listing listing = {b, call, tenant_of_call(b, call).user,
                              access_allows(b, call, &cluster)};
    err_t e = NULL;
    if (call->body.n) {
        e = add_named_row(&listing, call->body);
    } else {
        open_idle_records(b);
        add_rows(&listing, true);
        add_rows(&listing, false);
    }
    struct usage_report report = {
        {(struct usage_row *)(void *)listing.rows.p, listing.rows.n / sizeof(struct usage_row)},
        listing.omitted};
    if (e)
        call_fail(call, e);
    else
        reply_bean(call, NULL, NULL, &usage_report_bean, &report);
    buf_done(&listing.rows);
}
