/* Offsets under a storage name that the class file does not list. A crash can leave them behind,
 * but so can the loss of the file, and then they are all that is left of a class. They are kept
 * until the class is created again, or for subscriptionClassReservedMillis (invariant SC2). */
#include "broker/classes/classes_state.h"

#include "base/log.h"
#include "broker/classes/share/absences.h"
#include "broker/feature.h"
#include "codec/handle/pop_info.h"

static void add_cursor_name(const struct subscription_class *class, uint64_t successor,
                            struct map *names)
{
    struct buf name = BUF_EMPTY;
    handover_put_cursor_name(class, successor, &name);
    map_put(names, buf_slice(&name), names);
    buf_done(&name);
}

static void add_cursor_names(const struct class_group *group, struct map *names)
{
    for (size_t i = 0; i < group->count; i++) {
        const struct subscription_class *class = group->classes[i];
        add_cursor_name(class, 0, names);
        if (class->gone) add_cursor_name(class, class->token, names); /* resume.c */
        for (size_t k = 0; k < class->successor_count; k++)
            add_cursor_name(class, class->successors[k], names);
    }
}

static void add_absence_cursors(struct classes *table, struct map *names)
{
    struct buf name = BUF_EMPTY;
    LIST_EACH(&table->absences.list, node) {
        for (enum absence_cursor cursor = CURSOR_NEXT; cursor <= CURSOR_END; cursor++) {
            absence_put_cursor(LIST_OWNER(node, struct absence, node), cursor, &name);
            map_put(names, buf_slice(&name), names);
        }
    }
    buf_done(&name);
}

void orphans_find(struct classes *table)
{
    struct broker *b = table->broker;
    struct map cursors = MAP_EMPTY;
    const struct map_entry *entry;
    const struct group_offsets *offsets;
    for (size_t at = 0; (entry = map_next(&table->groups, &at));)
        add_cursor_names(entry->value, &cursors);
    add_absence_cursors(table, &cursors);
    for (size_t at = 0; (offsets = offsets_next(b->offsets, &at));) {
        struct slice name = offsets->group;
        if (handover_is_cursor_name(name)) {
            if (!map_get(&cursors, name)) offsets_remove(b->offsets, offsets->topic, name);
        } else if (classes_was_dropped(b, name) && !map_get(&b->storage_names.orphans, name)) {
            map_put(&b->storage_names.orphans, name, table);
            log_warn("class.orphaned stored_as=\"%.*s\" text=\"subscriptionClasses.json does not "
                     "list the subscription class of these offsets; they are kept for its "
                     "consumers until subscriptionClassReservedMillis has passed\"",
                     SLICE_ARG(name));
        }
    }
    table->orphans_expire_ms = tasks_mono_ms(b->tasks) + b->cfg->broker.class_reserved_ms;
    map_done(&cursors);
}

bool orphans_adopt(struct classes *table, struct slice stored_as)
{
    return map_remove(&table->broker->storage_names.orphans, stored_as);
}

static void delete_orphan(struct classes *table, struct slice name)
{
    struct broker *b = table->broker;
    struct map topics = MAP_EMPTY;
    const struct map_entry *entry;
    const struct group_offsets *offsets;
    for (size_t at = 0; (offsets = offsets_next(b->offsets, &at));) {
        if (slice_eq(offsets->group, name) && pop_origin_topic(offsets->topic, name).n) {
            map_put(&topics, offsets->topic, table);
        }
    }
    broker_group_deleted(b, name);
    for (size_t at = 0; (entry = map_next(&topics, &at));)
        class_delete_retry_topic(b, entry->key);
    offsets_remove_group(b->offsets, name);
    log_info("class.orphan_deleted stored_as=\"%.*s\"", SLICE_ARG(name));
    map_done(&topics);
}

/* `group.p` NULL stands for all groups. A real group may have taken an orphan's name meanwhile. */
void orphans_delete(struct classes *table, struct slice group)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&table->broker->storage_names.orphans, &at));) {
        if (group.p && !slice_eq(class_name_prefix(entry->key), group)) continue;
        if (classes_was_dropped(table->broker, entry->key)) delete_orphan(table, entry->key);
        map_remove(&table->broker->storage_names.orphans, entry->key);
    }
}

void orphans_expire(struct classes *table)
{
    if (tasks_mono_ms(table->broker->tasks) < table->orphans_expire_ms) return;
    orphans_delete(table, (struct slice){NULL, 0});
}
