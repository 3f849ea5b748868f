/* The records of groups and their classes, and how they are found. */
#include "broker/classes/classes_state.h"
#include "broker/classes/share/share_state.h"
#include "broker/feature.h"

#include "codec/handle/pop_info.h"
#include "meta/names.h"

#include <assert.h>
#include <stdlib.h>

/* --- groups --- */

struct class_group *class_group_find(const struct classes *table, struct slice name)
{
    return table && table->groups.count ? map_get(&table->groups, name) : NULL;
}

struct class_group *class_group_isolated(const struct classes *table, struct slice name)
{
    struct class_group *group = class_group_find(table, name);
    return group && group->isolated ? group : NULL;
}

struct class_group *class_group_ensure(struct classes *table, struct slice name)
{
    struct class_group *group = class_group_find(table, name);
    if (group) return group;
    group = must_zero(sizeof *group);
    group->table = table;
    list_init(&group->clients);
    group->name = must_dup(name);
    map_put(&table->groups, name, group);
    return group;
}

void class_group_free(struct class_group *group)
{
    for (size_t i = group->count; i-- > 0;)
        class_free(group->classes[i]);
    map_remove(&group->table->groups, slice_text(group->name));
    known_clients_done(group);
    free(group->name);
    free(group);
}

size_t class_group_size(const struct class_group *group)
{
    size_t size = 0;
    for (size_t i = 0; i < group->count; i++)
        size += !group->classes[i]->retired;
    return size;
}

struct subscription_class *class_group_only(const struct class_group *group)
{
    struct subscription_class *only = NULL;
    for (size_t i = 0; i < group->count; i++) {
        if (group->classes[i]->retired) continue;
        if (only) return NULL;
        only = group->classes[i];
    }
    return only;
}

/* --- finding a class --- */

struct subscription_class *class_by_id(const struct class_group *group, uint64_t id)
{
    for (size_t i = 0; i < group->count; i++) {
        struct subscription_class *class = group->classes[i];
        if (!class->retired && class->set->id == id) return class;
    }
    return NULL;
}

struct subscription_class *class_by_token(const struct class_group *group, uint64_t token)
{
    for (size_t i = 0; token && i < group->count; i++) {
        if (group->classes[i]->token == token) return group->classes[i];
    }
    return NULL;
}

struct subscription_class *class_by_slot(const struct class_group *group, int32_t slot)
{
    for (size_t i = 0; i < group->count; i++) {
        if (group->classes[i]->slot == slot) return group->classes[i];
    }
    return NULL;
}

struct subscription_class *class_by_storage_name(const struct classes *table,
                                                 struct slice stored_as)
{
    const struct class_group *group = class_group_find(table, stored_as);
    if (group) return class_by_slot(group, 0);
    return table ? class_by_own_name(table->broker, stored_as) : NULL;
}

/* --- adding and removing --- */

void class_set_subscription(struct subscription_class *class, const struct subscription_set *set)
{
    class_free_matchers(class);
    free(class->set);
    class->set = subscription_set_copy(set);
    class_compile(class);
}

struct subscription_class *class_add(struct class_group *group, const struct subscription_set *set,
                                     struct slice stored_as, int32_t slot)
{
    assert(slot >= 0 && slot < CLASS_SLOTS && !class_by_slot(group, slot));
    assert((slot == 0) == slice_eq(stored_as, slice_text(group->name))); /* SC1 */
    struct subscription_class *class = must_zero(sizeof *class);
    class->group = group;
    class->stored_as = must_dup(stored_as);
    class->slot = slot;
    class->needed_ms = class->retired_ms = tasks_wall_ms(group->table->broker->tasks);
    class_set_subscription(class, set);
    group->classes[group->count++] = class;
    class->entry.group = group->name;
    if (slot) map_put(&group->table->broker->storage_names.stored, stored_as, &class->entry);
    return class;
}

void class_take_group_name(struct subscription_class *class)
{
    assert(!class_by_slot(class->group, 0));
    map_remove(&class->group->table->broker->storage_names.stored, class_stored_as(class));
    free(class->stored_as);
    class->stored_as = must_strdup(class->group->name);
    class->slot = 0;
}

bool class_names_add(struct map *names, struct slice name)
{
    bool is_new = !map_remove(names, name);
    if (names->count == CLASS_NAMES_MAX) map_remove(names, map_next(names, &(size_t){0})->key);
    map_put(names, name, names);
    return is_new;
}

void class_free(struct subscription_class *class)
{
    struct class_group *group = class->group;
    size_t kept = 0;
    for (size_t i = 0; i < group->count; i++) {
        if (group->classes[i] != class) group->classes[kept++] = group->classes[i];
    }
    group->count = kept;
    if (class->slot)
        map_remove(&group->table->broker->storage_names.stored, class_stored_as(class));
    class_free_matchers(class);
    variants_done(class);
    map_done(&class->hosts);
    map_done(&class->lacking_peers);
    free(class->set);
    free(class->stored_as);
    free(class);
}

/* --- storage names --- */

/* The name is a legal group name, so that the names of its pop retry topics are legal too. */
void class_put_storage_name(struct slice group, uint64_t token, struct buf *out)
{
    char digits[SUBSCRIPTION_ID_TEXT];
    size_t room = GROUP_NAME_MAX - TOKEN_SUFFIX_BYTES;
    buf_put(out, group.p, group.n < room ? group.n : room);
    buf_put_slice(out, TOKEN_SEPARATOR);
    buf_put_slice(out, subscription_id_format(token, digits));
}

bool class_name_is_storage_name(struct slice name)
{
    if (name.n <= TOKEN_SUFFIX_BYTES) return false;
    struct slice suffix = slice_skip(name, name.n - TOKEN_SUFFIX_BYTES);
    return slice_starts(suffix, TOKEN_SEPARATOR) &&
           subscription_id_parse(slice_skip(suffix, TOKEN_SEPARATOR.n));
}

struct subscription_class *class_by_own_name(const struct broker *b, struct slice stored_as)
{
    const struct map *stored = &b->storage_names.stored;
    struct storage_name *entry = stored->count ? map_get(stored, stored_as) : NULL;
    return entry ? LIST_OWNER(entry, struct subscription_class, entry) : NULL;
}

bool classes_was_dropped(const struct broker *b, struct slice name)
{
    return class_name_is_storage_name(name) && !map_get(&b->storage_names.stored, name) &&
           !groups_find(b->groups, name);
}

err_t classes_check_name(const struct broker *b, struct slice name)
{
    struct slice group = class_name_is_storage_name(name) ? classes_group_name(b, name) : name;
    if (slice_eq(group, name)) return NULL;
    return err_new(ERR_INVALID,
                   "\"%.*s\" is not a consumer group, but the name under which a subscription "
                   "class of group \"%.*s\" is stored; use the name of the group",
                   SLICE_ARG(name), SLICE_ARG(group));
}

err_t classes_check_header(const struct broker *b, const struct frame *frame)
{
    static const char *const fields[] = {"consumerGroup", "group",     "groupName",
                                         "srcGroup",      "destGroup", "compareGroup"};
    if (!feature_classes(b) || (!b->storage_names.stored.count && !b->storage_names.orphans.count))
        return NULL;
    for (size_t i = 0; i < frame->count; i++) {
        if (!class_name_is_storage_name(frame->fields[i].value)) continue;
        for (size_t k = 0; k < sizeof fields / sizeof *fields; k++) {
            if (!slice_eq(frame->fields[i].name, slice_text(fields[k]))) continue;
            err_t e = classes_check_name(b, frame->fields[i].value);
            if (e) return e;
        }
    }
    return NULL;
}
