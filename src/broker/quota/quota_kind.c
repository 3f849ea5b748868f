/* Quotas as definitions. A definition's name is the key of its subject. */
#include "broker/definitions/definitions.h"
#include "broker/quota/table.h"

static bool parse_known_key(struct slice key, struct quota_subject *out)
{
    err_t e = quota_key_parse(key, out);
    bool is_known = !e;
    err_drop(e, "the table cannot have such a subject");
    return is_known;
}

static err_t apply_quota(struct broker *b, struct slice name, struct slice before,
                         struct slice spec)
{
    struct quota_subject subject;
    struct quota_values values;
    (void)before;
    err_t e = quota_key_parse(name, &subject);
    if (!e) e = quota_spec_decode(spec, &values);
    if (!e) quota_table_set(feature_quota_table(b), subject, &values);
    return e;
}

static void remove_quota(struct broker *b, struct slice name, struct slice before)
{
    struct quota_subject subject;
    (void)before;
    if (parse_known_key(name, &subject)) quota_table_set(feature_quota_table(b), subject, NULL);
}

static void wait_until_saved(struct broker *b, struct saver_waiter *waiter)
{
    saver_wait(&feature_quota_table(b)->saver, waiter);
}

static void list_quotas(struct broker *b, definition_name_fn *visit, void *ctx)
{
    struct arena arena = ARENA_EMPTY;
    struct quota_list list = quota_table_list(feature_quota_table(b), NULL, NULL, &arena);
    for (size_t i = 0; i < list.quotas.count; i++)
        visit(ctx, list.quotas.items[i].key);
    arena_done(&arena);
}

static bool describe_quota(struct broker *b, struct slice name, struct buf *out)
{
    struct quota_subject subject;
    if (!parse_known_key(name, &subject)) return false;
    const struct quota_values *values = quota_table_find(feature_quota_table(b), subject);
    if (values) quota_spec_encode(values, out);
    return values != NULL;
}

const struct definition_kind quota_definitions = {
    .name = "quota",
    .apply = apply_quota,
    .remove = remove_quota,
    .wait_saved = wait_until_saved,
    .list = list_quotas,
    .describe = describe_quota,
};
