#include "meta/group_spec.h"

static const struct bean_field class_rows[] = {
    {"broker", offsetof(struct listed_class, broker), &bean_text},
    {"sinceMillis", offsetof(struct listed_class, since_ms), &bean_i64},
};
static const struct bean class_bean = BEAN(struct listed_class, class_rows, NULL);
static const struct bean_table_of classes = {&class_bean, offsetof(struct listed_class, id)};

static const struct bean_field spec_rows[] = {
    {"classes", offsetof(struct group_spec, classes), &bean_table, &classes, true},
    {"config", offsetof(struct group_spec, config), &bean_part, &group_config_bean},
    {"creator", offsetof(struct group_spec, creator), &bean_text},
    {"deletedOn", offsetof(struct group_spec, deleted_on), &bean_texts, NULL, true},
    {"deletesOffsets", offsetof(struct group_spec, deletes_offsets), &bean_bool, NULL, true},
    {"deletesTopics", offsetof(struct group_spec, deletes_topics), &bean_bool, NULL, true},
    {"disabledOn", offsetof(struct group_spec, disabled_on), &bean_texts, NULL, true},
    {"forbidden", offsetof(struct group_spec, forbidden), &bean_texts, NULL, true},
    {"requestModes", offsetof(struct group_spec, modes), &bean_list, &request_mode_bean, true},
};
const struct bean group_spec_bean = BEAN(struct group_spec, spec_rows, NULL);

static struct slice *find_name(const struct name_set *set, struct slice name)
{
    for (size_t i = 0; i < set->count; i++) {
        if (slice_eq(set->items[i], name)) return &set->items[i];
    }
    return NULL;
}

bool name_set_has(const struct name_set *set, struct slice name)
{
    return find_name(set, name) != NULL;
}

void name_set_put(struct name_set *set, struct slice name, bool is_in, struct arena *arena)
{
    struct slice *found = find_name(set, name);
    if (is_in && !found) *SPEC_LIST_ADD(arena, *set) = name;
    if (!is_in && found) SPEC_LIST_REMOVE(*set, found);
}

struct request_mode *group_spec_mode(const struct group_spec *spec, struct slice topic)
{
    for (size_t i = 0; i < spec->modes.count; i++) {
        if (slice_eq(spec->modes.items[i].topic, topic)) return &spec->modes.items[i];
    }
    return NULL;
}

void group_spec_set_mode(struct group_spec *spec, const struct request_mode *mode,
                         struct arena *arena)
{
    struct request_mode *listed = group_spec_mode(spec, mode->topic);
    if (!listed) listed = SPEC_LIST_ADD(arena, spec->modes);
    *listed = *mode;
}

struct listed_class *group_spec_class(const struct group_spec *spec, struct slice id)
{
    for (size_t i = 0; i < spec->classes.count; i++) {
        if (slice_eq(spec->classes.items[i].id, id)) return &spec->classes.items[i];
    }
    return NULL;
}

static bool make_room_for_class(struct group_spec *spec)
{
    if (spec->classes.count < GROUP_SPEC_CLASSES_MAX) return true;
    for (size_t i = 0; i < spec->classes.count; i++) {
        struct listed_class *listed = &spec->classes.items[i];
        if (listed->broker.n) continue;
        SPEC_LIST_REMOVE(spec->classes, listed);
        return true;
    }
    return false;
}

bool group_spec_set_class(struct group_spec *spec, struct listed_class class, struct arena *arena)
{
    struct listed_class *listed = group_spec_class(spec, class.id);
    if (!listed && !make_room_for_class(spec)) return false;
    if (!listed) listed = SPEC_LIST_ADD(arena, spec->classes);
    *listed = class;
    return true;
}

bool group_spec_merge_classes(struct group_spec *spec, const struct group_spec *own,
                              struct slice broker, struct arena *arena)
{
    bool has_changed = false;
    for (size_t i = spec->classes.count; i-- > 0;) {
        struct listed_class *listed = &spec->classes.items[i];
        if (!slice_eq(listed->broker, broker)) continue;
        const struct listed_class *class = group_spec_class(own, listed->id);
        if (class && class->since_ms == listed->since_ms) continue;
        SPEC_LIST_REMOVE(spec->classes, listed);
        has_changed = true;
    }
    for (size_t i = 0; i < own->classes.count; i++) {
        const struct listed_class *class = &own->classes.items[i];
        const struct listed_class *listed = group_spec_class(spec, class->id);
        if (listed && (listed->broker.n || class->since_ms <= listed->since_ms)) continue;
        has_changed |= group_spec_set_class(spec, *class, arena);
    }
    return has_changed;
}
