/* plan.c: compares a file with each broker. No I/O. */
#include "admin/definitions_file/plan.h"

#include "base/config/config_rules.h"

const struct decl *file_wanted_on(struct decl_list wanted, const struct holder *h)
{
    for (size_t i = 0; i < wanted.count; i++) {
        struct decl_names brokers = wanted.items[i].brokers;
        if (!brokers.count || decl_names_have(brokers, h->member.broker.name))
            return &wanted.items[i];
    }
    return NULL;
}

const struct decl *file_find_shared(const struct file_plan *plan, const struct holder *writer,
                                    const struct decl *wanted)
{
    INVENTORY_EACH(&plan->inventory, h) {
        const struct decl *copy = decl_find(&h->set, wanted->kind, wanted->name);
        if (copy && h->writer == writer) return copy;
    }
    return NULL;
}

bool file_is_scoped(const struct file_item *item, const struct holder *h)
{
    if (!definitions_report_is_managed(&h->report)) return false;
    if (item->kind == DECL_SETTING)
        return !config_is_of_machine(item->name, h->report.mode == DEFINITIONS_MODE_ETCD);
    return !item->wanted.count || !item->wanted.items->brokers.count;
}

/* --- values that the file leaves as they are --- */

static struct slice list_masters(const struct file_plan *plan)
{
    struct decl_names names = {0};
    INVENTORY_EACH(&plan->inventory, h) {
        if (!h->member.id) *DECL_APPEND(plan->arena, names) = h->member.broker.name;
    }
    return decl_encode_list(names, plan->arena);
}

static bool has_same_server(const struct decl *a, const struct decl *b)
{
    const char *field = a->kind == DECL_RULE ? "url" : "sourceNamesrv";
    if (a->kind != DECL_RULE && a->kind != DECL_MIRROR) return true;
    return slice_eq(*decl_value(a, field), *decl_value(b, field));
}

/* Gives a field of `wanted` the value on which the brokers agree. */
static err_t resolve_kept(const struct file_plan *plan, struct decl *wanted, size_t at)
{
    const struct decl_field *field = &decl_schemas[wanted->kind].fields[at];
    struct slice value = {0};
    INVENTORY_EACH(&plan->inventory, h) {
        const struct decl *copy = decl_find(&h->set, wanted->kind, wanted->name);
        if (!copy || !copy->values[at].p) continue;
        if (decl_is_secret(field) && !has_same_server(copy, wanted))
            return err_new(ERR_CONFIG, "%s is not kept for another address; give it again",
                           field->name);
        if (!value.p || decl_is_kept(value)) value = copy->values[at];
        if (!decl_is_kept(copy->values[at]) && !slice_eq(value, copy->values[at]))
            return err_new(ERR_CONFIG, "%s differs between the brokers; give it in the file",
                           field->name);
    }
    if (!value.p && decl_is_secret(field))
        return err_new(ERR_CONFIG, "there is no %s to keep; write {file: PATH} or {env: NAME}",
                       field->name);
    if (!value.p) value = field->type == VALUE_FLAG ? SLICE("false") : list_masters(plan);
    wanted->values[at] = value;
    return NULL;
}

static err_t prepare_wanted(const struct file_plan *plan, struct decl *wanted)
{
    err_t e = file_check_wanted(plan, wanted);
    for (size_t i = 0; !e && i < decl_schemas[wanted->kind].field_count; i++) {
        if (decl_is_kept(wanted->values[i])) e = resolve_kept(plan, wanted, i);
    }
    return decl_file_blame(wanted, e);
}

/* --- changes --- */

/* A secret that the broker hides is written each time, unless that could lock someone out. */
static const struct decl *skip_hidden(const struct file_plan *plan, const struct decl *before,
                                      const struct decl *after)
{
    if (before->kind < DECL_USER) return after;
    if (!plan->is_applied && !(before->kind == DECL_USER && file_protects_user(plan, before)))
        return after;
    struct decl *copy = decl_copy(after, plan->arena);
    for (size_t i = 0; i < decl_schemas[before->kind].field_count; i++) {
        if (decl_is_kept(before->values[i])) copy->values[i] = before->values[i];
    }
    return copy;
}

bool file_has_effect(const struct file_change *c)
{
    return !c->before || !c->after || !decl_fields_eq(c->before, c->after, true) ||
           !decl_fields_eq(c->before, c->after, false);
}

/* An entry that has not changed is not applied, so it need not fit the cluster any more. */
static bool is_dormant(const struct file_plan *plan, const struct decl *wanted)
{
    if (!plan->source.p) return false;
    INVENTORY_EACH(&plan->inventory, h) {
        if (holder_lists(h, wanted->kind) && history_item_changed(&h->writer->history, wanted))
            return false;
    }
    return true;
}

static err_t plan_broker(const struct file_plan *plan, struct file_item *item,
                         const struct holder *h)
{
    struct file_change change = {h, decl_find(&h->set, item->kind, item->name),
                                 file_wanted_on(item->wanted, h)};
    if (!change.after && (!change.before || change.before->is_unlisted)) return NULL;
    if (item->kind == DECL_MODE && !file_mode_applies(plan, change.after, h)) return NULL;
    if (change.before && change.after)
        change.after = skip_hidden(plan, change.before, change.after);
    if (change.after) file_keep_values(plan, item, &change);
    /* All copies of a bridge are written together, so that owner and secrets stay in step. */
    bool writes_all = item->kind >= DECL_MIRROR && !is_dormant(plan, item->wanted.items);
    if (!writes_all && !file_has_effect(&change)) return NULL;
    if (!change.why_skipped) change.why_skipped = file_why_skipped(plan, item, &change);
    *DECL_APPEND(plan->arena, item->changes) = change;
    if (!change.after || change.why_skipped) return NULL;
    return decl_file_blame(change.after, file_check_change(plan, item, &change));
}

/* The name servers' order entry follows the flag that the topic will have. */
static void keep_order_flag(const struct file_plan *plan, const struct file_item *item)
{
    const struct decl *future = item->existing;
    if (!plan->source.p || item->kind != DECL_TOPIC) return;
    for (size_t i = 0; i < item->changes.count; i++) {
        if (!item->changes.items[i].why_skipped) future = item->changes.items[i].after;
    }
    for (size_t i = 0; i < item->wanted.count; i++) {
        *decl_value(&item->wanted.items[i], "order") =
            slice_text(file_has_order(future) ? "true" : "false");
    }
}

static err_t plan_item(struct file_plan *plan, enum decl_kind kind, struct slice name)
{
    struct file_item item = {kind, name, decl_find_all(&plan->file.set, kind, name)};
    bool is_needed = false;
    err_t e = NULL;
    INVENTORY_EACH(&plan->inventory, h) {
        if (!item.existing) item.existing = decl_find(&h->set, kind, name);
    }
    item.is_ordered = kind == DECL_TOPIC && file_topic_is_ordered(plan, name);
    for (size_t i = 0; !e && i < item.wanted.count; i++) {
        e = prepare_wanted(plan, &item.wanted.items[i]);
        if (!e || !is_dormant(plan, &item.wanted.items[i])) continue;
        decl_file_warn(&plan->file, e);
        return NULL;
    }
    INVENTORY_EACH(&plan->inventory, h) {
        if (!e && holder_lists(h, kind)) e = plan_broker(plan, &item, h);
    }
    for (size_t i = 0; i < item.changes.count; i++) {
        is_needed |= file_has_effect(&item.changes.items[i]);
    }
    if (!is_needed) item.changes.count = 0;
    keep_order_flag(plan, &item);
    if (is_needed || item.left_out.count) *DECL_APPEND(plan->arena, plan->items) = item;
    return e;
}

static err_t plan_kind(struct file_plan *plan, enum decl_kind kind)
{
    const struct decl_list *wanted = &plan->file.set.lists[kind];
    struct decl_names names = {0};
    if (plan->prunes && plan->file.sections & 1U << kind && kind != DECL_SETTING &&
        kind != DECL_MODE)
        names = inventory_names(&plan->inventory, kind, plan->arena);
    for (size_t i = 0; i < wanted->count; i++) {
        *DECL_APPEND(plan->arena, names) = wanted->items[i].name;
    }
    decl_names_sort(&names);
    err_t e = NULL;
    for (size_t i = 0; !e && i < names.count; i++) {
        e = plan_item(plan, kind, names.items[i]);
    }
    return e;
}

err_t file_plan_make(struct file_plan *plan)
{
    err_t e = NULL;
    plan->items.count = 0;
    for (enum decl_kind kind = 0; !e && kind < DECL_KINDS; kind++) {
        if (plan->file.set.kinds & 1U << kind) e = plan_kind(plan, kind);
    }
    return e;
}
