#include "broker/quota/table.h"

#include "base/log.h"
#include "base/memory_budget.h"
#include "broker/replicated/table.h"

const struct quota_values *quota_table_find(const struct quota_table *table,
                                            struct quota_subject subject)
{
    return map_get(&table->quotas[subject.type], subject.name);
}

size_t quota_table_count(const struct quota_table *table)
{
    size_t count = 0;
    for (enum quota_subject_type type = 0; type < QUOTA_SUBJECT_TYPES; type++)
        count += table->quotas[type].count;
    return count;
}

static void override_limits(struct quota_limits *limits, const struct quota_values *values,
                            enum quota_source source)
{
    for (enum quota_limit limit = 0; values && limit < QUOTA_LIMITS; limit++) {
        if (values->of[limit] == QUOTA_UNSET) continue;
        limits->of[limit] = values->of[limit] == QUOTA_UNLIMITED ? 0 : values->of[limit];
        limits->source[limit] = (uint8_t)source;
    }
}

struct quota_limits quota_limits_of(const struct broker *b, enum quota_subject_type type,
                                    struct slice name, bool with_defaults)
{
    const struct map *quotas = &feature_quota_table(b)->quotas[type];
    struct quota_limits limits = {0};
    if (!quotas->count) return limits;
    if (with_defaults) override_limits(&limits, map_get(quotas, SLICE("")), QUOTA_FROM_DEFAULT);
    if (name.n) override_limits(&limits, map_get(quotas, name), QUOTA_FROM_SUBJECT);
    return limits;
}

static void replace_quota(struct quota_table *table, struct quota_subject subject,
                          const struct quota_values *values)
{
    struct map *quotas = &table->quotas[subject.type];
    struct quota_values *old;
    if (values) {
        struct quota_values *copy = memory_table_add(must_alloc(sizeof *copy));
        *copy = *values;
        old = map_put(quotas, subject.name, copy);
    } else {
        old = map_remove(quotas, subject.name);
    }
    for (enum quota_limit limit = 0; limit < QUOTA_LIMITS; limit++) {
        if (values && values->of[limit] > 0) table->limited[limit]++;
        if (old && old->of[limit] > 0) table->limited[limit]--;
    }
    memory_table_free(old);
    table->generation++;
}

void quota_table_set(struct quota_table *table, struct quota_subject subject,
                     const struct quota_values *values)
{
    const struct quota_values *old = quota_table_find(table, subject);
    if (old && values ? memcmp(old, values, sizeof *old) == 0 : old == values) return;
    replace_quota(table, subject, values);
    saver_mark(&table->saver);
}

static void clear_quotas(struct quota_table *table)
{
    for (enum quota_subject_type type = 0; type < QUOTA_SUBJECT_TYPES; type++) {
        map_done_with(&table->quotas[type], memory_table_free);
        table->quotas[type] = MAP_EMPTY;
    }
    memset(table->limited, 0, sizeof table->limited);
    table->generation++;
}

struct quota_list quota_table_list(const struct quota_table *table, quota_filter_fn *accepts,
                                   void *ctx, struct arena *arena)
{
    struct quota_list list = {.is_partial = accepts != NULL};
    const struct map_entry *entry;
    char key[QUOTA_KEY_BYTES];
    list.quotas.items = arena_take(arena, quota_table_count(table) * sizeof *list.quotas.items);
    for (enum quota_subject_type type = 0; type < QUOTA_SUBJECT_TYPES; type++) {
        for (size_t at = 0; (entry = map_next(&table->quotas[type], &at));) {
            struct quota_subject subject = {type, entry->key};
            if (accepts && !accepts(ctx, subject)) continue;
            list.quotas.items[list.quotas.count++] =
                (struct quota_entry){arena_copy(arena, quota_key_format(subject, key)),
                                     *(const struct quota_values *)entry->value};
        }
    }
    return list;
}

static void encode_quotas(void *table, struct buf *out)
{
    struct arena arena = ARENA_EMPTY;
    struct quota_list list = quota_table_list(table, NULL, NULL, &arena);
    bean_encode(&quota_list_bean, &list, JSON_RAW, out);
    arena_done(&arena);
}

static err_t decode_quotas(void *table, struct slice text)
{
    struct arena arena = ARENA_EMPTY;
    struct quota_list list;
    err_t e = bean_decode(&quota_list_bean, text, &arena, "quotas", &list);
    if (!e && list.is_partial) e = err_new(ERR_NO_PERMISSION, "the list of quotas is incomplete");
    if (!e) clear_quotas(table);
    for (size_t i = 0; !e && i < list.quotas.count; i++) {
        struct quota_subject subject;
        err_t unknown = quota_key_parse(list.quotas.items[i].key, &subject);
        if (!unknown) replace_quota(table, subject, &list.quotas.items[i].values);
        err_drop(unknown, "a later release may have other subjects");
    }
    arena_done(&arena);
    return e;
}

static void warn_not_copied(const char *why)
{
    log_warn("slave.quotas_not_copied why=\"%s\" text=\"the last quotas stay; check that the inner "
             "credentials are those of a super user\"",
             why);
}

static err_t open_quotas(struct broker *b)
{
    static const struct table_format format = {TABLE_QUOTAS, encode_quotas, decode_quotas,
                                               .warn_not_copied = warn_not_copied};
    struct quota_table *table = feature_quota_table(b);
    table->generation = 1;
    return replicated_open_table(b, &table->saver, &format, table);
}

static err_t close_quotas(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    err_t e = saver_done(&feature_quota_table(b)->saver);
    clear_quotas(feature_quota_table(b));
    return e;
}

const struct feature quota_table_feature = {
    .state_bytes = sizeof(struct quota_table),
    .open = open_quotas,
    .close = close_quotas,
};
