/* losses.c: describes a plan to the check of admin/loss. */
#include "admin/definitions_file/plan.h"
#include "admin/definitions_file/wire.h"

#include "admin/loss/loss.h"
#include "auth/changes.h"
#include "auth/lost_rights.h"
#include "base/text.h"
#include "meta/group_losses.h"
#include "meta/retention.h"

struct item_losses {
    struct job *job;
    const struct file_item *item;
    struct decl_names reported; /* Brokers with the same change share a text. */
};

static void report_once(struct item_losses *l, const char *kind, struct slice what)
{
    if (decl_names_have(l->reported, what)) return;
    *DECL_APPEND(job_arena(l->job), l->reported) = what;
    loss_add(l->job, kind, l->item->name,
             job_text(l->job, "%s %.*s loses %.*s", decl_schemas[l->item->kind].noun,
                      SLICE_ARG(l->item->name), SLICE_ARG(what)));
}

static void compare_users(struct item_losses *l, const struct file_change *c)
{
    struct arena *arena = job_arena(l->job);
    struct auth *before = auth_new_in_memory(), *after = auth_new_in_memory();
    struct buf text = BUF_EMPTY;
    err_t e = decl_store_user(before, c->before, arena);
    if (!e && c->after) e = decl_store_user(after, c->after, arena);
    if (e) buf_printf(&text, "rights that could not be determined (%s)", err_text(e));
    if (e || rights_lost_by_account(auth_find(before, l->item->name),
                                    auth_find(after, l->item->name), &text))
        report_once(l, "right", decl_take(&text, arena));
    err_free(e);
    err_drop(auth_close(before), "a table without a file cannot fail");
    err_drop(auth_close(after), "a table without a file cannot fail");
}

static bool removes_heir(const struct file_change *c, struct arena *arena)
{
    struct slice edits =
        decl_write_edits(decl_attribute_edits(c->before, c->after, arena), "", arena);
    struct slice heir = group_config_attribute(c->before->original, SLICE("subscription.heir"));
    return slice_eq(heir, SLICE("oldest")) && text_contains(edits, "subscription.heir") &&
           !text_contains(edits, "+subscription.heir=oldest");
}

static void compare_groups(struct item_losses *l, const struct file_change *c)
{
    struct group_config after;
    decl_write_bean(c->after, &group_config_bean, job_arena(l->job), &after);
    struct group_losses lost = group_losses_between(c->before->original, &after);
    for (size_t i = 0; i < lost.count; i++) {
        report_once(l, lost.items[i].kind, slice_text(lost.items[i].text));
    }
    if (decl_has_word(c->before, "consistency", "isolate") &&
        !decl_has_word(c->after, "consistency", "isolate"))
        report_once(l, "setting",
                    SLICE("mode isolate, as soon as no subscription class needs it; a message "
                          "then reaches at most one of the group's subscriptions"));
    if (removes_heir(c, job_arena(l->job)))
        report_once(l, "setting",
                    SLICE("its heir, so the messages of a subscription class without consumers "
                          "expire with that class"));
}

static void compare_topics(struct item_losses *l, const struct file_change *c)
{
    if (decl_has_word(c->before, "type", "FIFO") && !decl_has_word(c->after, "type", "FIFO"))
        report_once(l, "order", SLICE("its type FIFO"));
    if (file_has_order(c->before) && !file_has_order(c->after))
        report_once(l, "order", SLICE("its order flag"));
}

/* Returns the edits of the attributes whose keys have this prefix, without it. */
static struct slice list_edits(const struct file_change *c, const char *prefix, struct arena *arena)
{
    struct attributes edits = decl_attribute_edits(c->before, c->after, arena);
    return decl_write_edits(edits, prefix, arena);
}

static void count_messages(struct job *j, const struct file_change *c, struct slice broker_name)
{
    struct loss_change change = {.broker_name = broker_name};
    struct slice name = c->before->name;
    if (c->before->kind == DECL_SETTING) {
        struct slice value = decl_text(c->after, "value", job_arena(j));
        change.settings = job_text(j, "%.*s=%.*s\n", SLICE_ARG(name), SLICE_ARG(value));
    } else if (c->before->kind == DECL_GROUP && !c->after) {
        change.deleted_group = name;
    } else if (c->before->kind == DECL_GROUP) {
        if (text_contains(list_edits(c, "", job_arena(j)), "+lite.bind.topic="))
            loss_add_change(j,
                            (struct loss_change){.class_group = name, .broker_name = broker_name});
        if (removes_heir(c, job_arena(j)))
            loss_add_change(j, (struct loss_change){.class_group = name,
                                                    .removes_heir = true,
                                                    .broker_name = broker_name});
        change.topic = job_text(j, "%%DLQ%%%.*s", SLICE_ARG(name));
        change.attributes = list_edits(c, DEAD_LETTER_PREFIX, job_arena(j));
    } else if (c->after) {
        const struct topic_config *before = c->before->original;
        change.topic = name;
        change.attributes = list_edits(c, "", job_arena(j));
        slice_to_i32(*decl_value(c->after, "readQueueNums"), &change.read_queues);
        slice_to_i32(*decl_value(c->after, "writeQueueNums"), &change.write_queues);
        change.sets_read_queues =
            change.read_queues < before->read_queues || change.read_queues < change.write_queues;
        if (!change.sets_read_queues) change.write_queues = 0;
        struct topic_config after;
        decl_write_bean(c->after, &topic_config_bean, job_arena(j), &after);
        change.forbids_reading = before->perm & ~after.perm & PERM_READ;
    } else {
        change.topic = name;
        change.deletes_topic = true;
    }
    loss_add_change(j, change);
}

/* A new item replaces the broker's default mode, which may be POP. */
static void count_pops(struct job *j, const struct file_change *c, struct slice broker_name)
{
    if (!c->after || !decl_has_word(c->after, "mode", "PULL")) return;
    loss_add_change(
        j, (struct loss_change){decl_text(c->after, "topic", job_arena(j)),
                                .pulling_group = decl_text(c->after, "group", job_arena(j)),
                                .broker_name = broker_name});
}

/* A new topic or group loses nothing yet, but its limit may be a slip. */
static void check_limits(struct job *j, const struct file_item *item, const struct file_change *c)
{
    bool is_group = item->kind == DECL_GROUP;
    if (!is_group && item->kind != DECL_TOPIC) return;
    struct slice topic = job_text(j, "%s%.*s", is_group ? "%DLQ%" : "", SLICE_ARG(item->name));
    struct slice edits = list_edits(c, is_group ? DEAD_LETTER_PREFIX : "", job_arena(j));
    struct buf text = BUF_EMPTY;
    if (retention_warn_if_tiny(topic, RETENTION_DEFAULT, retention_of_new_topic(edits), &text))
        loss_add(j, "limit", topic, decl_take(&text, job_arena(j)));
}

/* Such a change also reaches the groups that are down. */
static bool reaches_all(const struct file_plan *plan, const struct file_item *item,
                        const struct holder *holder)
{
    INVENTORY_EACH(&plan->inventory, h) {
        if (h->writer && !h->member.id && h->writer != holder->writer) return false;
    }
    return file_is_scoped(item, holder);
}

static void add_item(struct job *j, const struct file_item *item)
{
    struct item_losses l = {j, item};
    bool is_counted = item->kind > DECL_MODE;
    for (size_t i = 0; i < item->changes.count; i++) {
        const struct file_change *c = &item->changes.items[i];
        if (!c->why_skipped && !c->before) check_limits(j, item, c);
        if (c->why_skipped || (!c->before && item->kind != DECL_MODE)) continue;
        if (item->kind == DECL_USER) compare_users(&l, c);
        if (item->kind == DECL_GROUP && c->after) compare_groups(&l, c);
        if (item->kind == DECL_TOPIC && c->after) compare_topics(&l, c);
        if (is_counted) continue;
        is_counted = reaches_all(j->state, item, c->holder);
        struct slice broker_name = is_counted ? (struct slice){0} : c->holder->member.broker.name;
        if (item->kind == DECL_MODE)
            count_pops(j, c, broker_name);
        else
            count_messages(j, c, broker_name);
    }
}

void file_count_losses(struct job *j, job_phase *next)
{
    const struct file_plan *plan = j->state;
    for (size_t i = 0; i < plan->items.count; i++) {
        add_item(j, &plan->items.items[i]);
    }
    loss_count(j, next);
}
