/* keep.c: the values of a cluster that stay although the file differs. No I/O. */
#include "admin/definitions_file/plan.h"
#include "admin/definitions_file/wire.h"

struct comparison {
    const struct file_plan *plan;
    struct file_item *item;
    struct file_change *change;
    const struct decl *base; /* The broker's copy, or else that of another broker. */
    const struct history *history;
};

static struct slice read_attribute(const struct comparison *c, const struct decl *decl,
                                   struct slice key)
{
    return decl_attribute(decl, key, c->plan->arena);
}

static bool is_omitted(const void *ctx, const struct decl_field *field, struct slice key)
{
    const struct comparison *c = ctx;
    return field->type != VALUE_ATTRIBUTES || !read_attribute(c, c->change->after, key).p;
}

static bool shortens(const struct comparison *c, const struct decl_field *field, struct slice key)
{
    return field->type == VALUE_ATTRIBUTES &&
           file_keeps_less(c->plan, key, read_attribute(c, c->base, key),
                           read_attribute(c, c->change->after, key));
}

static bool shortens_by_omission(const void *ctx, const struct decl_field *field, struct slice key)
{
    return shortens(ctx, field, key) && is_omitted(ctx, field, key);
}

static bool strands_by_omission(const void *ctx, const struct decl_field *field, struct slice key)
{
    const struct comparison *c = ctx;
    if (slice_eq(key, SLICE("subscription.heir"))) {
        bool can_inherit =
            !slice_eq(*decl_value(c->change->after, "consumeMessageOrderly"), SLICE("true"));
        return can_inherit && is_omitted(ctx, field, key) &&
               slice_eq(read_attribute(c, c->base, key), SLICE("oldest"));
    }
    return !strcmp(field->name, "consistency") && decl_has_word(c->base, field->name, "isolate") &&
           !decl_value(c->change->after, field->name)->p;
}

static bool is_unchanged(const void *ctx, const struct decl_field *field, struct slice key)
{
    const struct comparison *c = ctx;
    const struct decl *wanted = c->change->after;
    /* The fields of a bridge depend on each other, as a secret does on its URL. */
    if (wanted->kind >= DECL_MIRROR) return !history_item_changed(c->history, wanted);
    if (field->is_placement && !c->change->before) return false;
    /* A client may have created the topic before the file was first applied. */
    if (c->history->is_new && !c->plan->assumes_applied && field->type == VALUE_ATTRIBUTES &&
        !read_attribute(c, c->base, key).p &&
        file_keeps_less(c->plan, key, read_attribute(c, wanted, key), (struct slice){0}))
        return false;
    return !history_part_changed(c->history, wanted, field, key);
}

/* The file's author has not seen a retention that an operator set after the last apply. */
static bool shortens_unseen(const void *ctx, const struct decl_field *field, struct slice key)
{
    const struct comparison *c = ctx;
    const struct decl *wanted = c->change->after;
    struct decl_part present = {field, key, c->base->values[0]};
    if (wanted->kind != DECL_SETTING) present.value = read_attribute(c, c->base, key);
    bool is_shorter = wanted->kind == DECL_SETTING ? history_has_item(c->history, wanted) &&
                                                         file_setting_keeps_less(c->plan, c->change)
                                                   : shortens(c, field, key);
    return is_shorter && !history_had_value(c->history, wanted, present);
}

/* `group create` and mqadmin turn both flags off by default, while brokers and files turn them on.
 */
static bool is_default_of_command(const void *ctx, const struct decl_field *field, struct slice key)
{
    static const char *const flags[] = {"consumeFromMinEnable", "consumeBroadcastEnable"};
    const struct comparison *c = ctx;
    (void)key;
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++) {
        const struct slice *value = decl_value(c->base, flags[i]);
        bool is_stated = !(c->change->after->defaults & 1U << (value - c->base->values));
        if (is_stated || !slice_eq(*value, SLICE("false"))) return false;
    }
    return !strcmp(field->name, flags[0]) || !strcmp(field->name, flags[1]);
}

/* `why` is NULL if the plan need not mention what stays. */
static void keep_parts(const struct comparison *c, decl_keeps_fn *keeps, const char *why)
{
    const struct decl *wanted = c->change->after;
    struct file_change left = {c->change->holder, c->base, NULL, why};
    left.after = decl_merge(wanted, c->base, keeps, c, c->plan->arena);
    c->change->after = decl_merge(c->base, wanted, keeps, c, c->plan->arena);
    if (!why || !file_has_effect(&left)) return;
    left.after = decl_copy(left.after, c->plan->arena);
    *DECL_APPEND(c->plan->arena, c->item->left_out) = left;
}

void file_keep_values(const struct file_plan *plan, struct file_item *item,
                      struct file_change *change)
{
    const struct holder *writer = change->holder->writer;
    struct comparison c = {plan, item, change, change->before, &writer->history};
    if (plan->source.p && !change->before && !history_item_changed(c.history, change->after)) {
        change->why_skipped = "not created again, because its entry has not changed";
        return;
    }
    if (!c.base) c.base = file_find_shared(plan, writer, change->after) ?: item->existing;
    if (!c.base) return;
    if (change->after->is_partial) keep_parts(&c, is_omitted, NULL);
    if (plan->source.p)
        keep_parts(&c, is_unchanged,
                   c.history->is_new ? "not applied, because it may undo an operator's change"
                                     : "not applied, because the file has not changed here");
    if (!plan->prunes)
        keep_parts(&c, shortens_by_omission, "an omitted retention stays without --prune");
    if (!plan->prunes && item->kind == DECL_GROUP) {
        keep_parts(&c, strands_by_omission, "an omitted isolate or heir stays without --prune");
        keep_parts(&c, is_default_of_command,
                   "the defaults of 'group create' stay without --prune");
    }
    if (plan->source.p)
        keep_parts(&c, shortens_unseen, "not applied, because an operator set a longer retention");
}
