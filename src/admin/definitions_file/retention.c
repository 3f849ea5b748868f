/* retention.c: how long the declarations of a plan keep messages. No I/O. */
#include "admin/definitions_file/plan.h"
#include "admin/definitions_file/wire.h"

#include "base/text.h"
#include "meta/retention.h"

static int64_t read_number(struct slice text, int64_t unless)
{
    int64_t number;
    return text.n && slice_to_i64(text, &number) && number >= 0 ? number : unless;
}

/* Settings are the first items of a plan. */
static struct slice read_setting(const struct file_plan *plan, const struct holder *h,
                                 const char *key, bool is_planned)
{
    const struct decl *setting = decl_find(&h->set, DECL_SETTING, slice_text(key));
    for (size_t i = 0; is_planned && setting && i < plan->items.count; i++) {
        const struct file_item *item = &plan->items.items[i];
        if (item->kind != DECL_SETTING) break;
        for (size_t k = 0; k < item->changes.count; k++) {
            if (item->changes.items[k].before == setting) setting = item->changes.items[k].after;
        }
    }
    return setting ? decl_text(setting, "value", plan->arena) : (struct slice){0};
}

/* Returns the time for which a broker keeps a topic that has none of its own. */
static int64_t default_hours(const struct file_plan *plan, const struct holder *h, bool is_planned)
{
    int64_t local = read_number(read_setting(plan, h, "fileReservedTime", is_planned), 0);
    int64_t tier = read_number(read_setting(plan, h, "tieredStoreFileReservedTime", is_planned), 0);
    bool has_tier = read_setting(plan, h, "tieredStoreFilePath", false).n ||
                    read_setting(plan, h, "objectStoreBucket", false).n;
    return has_tier && tier > local ? tier : local;
}

bool file_keeps_less(const struct file_plan *plan, struct slice key, struct slice before,
                     struct slice after)
{
    text_skip_nocase(&key, DEAD_LETTER_PREFIX);
    if (slice_eq(key, SLICE(ATTRIBUTE_UNTIL_CONSUMED)))
        return slice_eq(before, SLICE("true")) && !slice_eq(after, before);
    if (slice_eq(key, SLICE(ATTRIBUTE_RESERVE_BYTES)) || text_contains(key, "ReservedTime"))
        return read_number(after, INT64_MAX) < read_number(before, INT64_MAX);
    if (!slice_eq(key, SLICE(ATTRIBUTE_RESERVE_TIME))) return false;
    /* The time of a broker that was not read may be any. */
    if (plan->has_unread_brokers && read_number(before, 0) && !after.p) return true;
    INVENTORY_EACH(&plan->inventory, h) {
        if (!h->set.lists[DECL_SETTING].count) continue;
        int64_t hours = default_hours(plan, h, true);
        if (read_number(after, hours) < read_number(before, hours)) return true;
    }
    return false;
}

bool file_setting_keeps_less(const struct file_plan *plan, const struct file_change *c)
{
    return c->before &&
           file_keeps_less(plan, c->after->name, decl_text(c->before, "value", plan->arena),
                           decl_text(c->after, "value", plan->arena));
}

static void put_time(struct slice own, int64_t brokers_hours, struct buf *out)
{
    retention_put_hours(out, read_number(own, brokers_hours));
    if (read_number(own, -1) < 0) buf_put_text(out, " (the broker's)");
}

void file_put_retention(const struct file_plan *plan, const struct file_change *c, struct buf *out)
{
    bool is_topic = c->after->kind == DECL_TOPIC;
    struct slice key =
        slice_text(is_topic ? ATTRIBUTE_RESERVE_TIME : DEAD_LETTER_PREFIX ATTRIBUTE_RESERVE_TIME);
    struct slice before = decl_attribute(c->before, key, plan->arena);
    struct slice after = decl_attribute(c->after, key, plan->arena);
    if (slice_eq(before, after)) return;
    buf_put_text(out, is_topic ? "; retention: " : "; retention of dead letters: ");
    if (c->before) {
        put_time(before, default_hours(plan, c->holder, false), out);
        buf_put_text(out, " -> ");
    }
    put_time(after, default_hours(plan, c->holder, true), out);
}
