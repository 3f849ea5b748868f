#include "broker/classes/listing.h"

#include "broker/classes/classes_state.h"
#include "broker/definitions/definitions.h"
#include "broker/feature.h"
#include "meta/names.h"
#include "rpc/reply.h"

#include <stdlib.h>

void class_listing_describe(const struct broker *b, struct group_spec *spec, struct arena *arena)
{
    const struct class_group *group = class_group_isolated(feature_classes(b), spec->config.name);
    for (size_t i = 0; group && i < group->count; i++) {
        const struct subscription_class *class = group->classes[i];
        char id[SUBSCRIPTION_ID_TEXT];
        if (class->retired) continue;
        struct listed_class listed = {
            .id = arena_copy(arena, subscription_id_format(class->set->id, id)),
            .broker = slice_text(b->cfg->broker.name),
            .since_ms = class->created_ms,
        };
        group_spec_set_class(spec, listed, arena);
    }
}

static void retire_if_dropped(const struct class_group *group, const struct listed_class *before,
                              const struct listed_class *listed)
{
    bool is_known = before && !before->broker.n && before->since_ms == listed->since_ms;
    if (listed->broker.n || is_known || class_group_size(group) == 1) return;
    struct subscription_class *class = class_by_id(group, subscription_id_parse(listed->id));
    if (!class || class->members || class->created_ms > listed->since_ms) return;
    class_retire(class, "an administrator dropped it");
}

void class_listing_apply(struct broker *b, const struct group_spec *before, struct group_spec *spec,
                         struct arena *arena)
{
    struct slice name = spec->config.name;
    const struct class_group *group = class_group_isolated(feature_classes(b), name);
    for (size_t i = 0; group && i < spec->classes.count; i++) {
        const struct listed_class *listed = &spec->classes.items[i];
        retire_if_dropped(group, group_spec_class(before, listed->id), listed);
    }
    struct group_spec own = {.config.name = name};
    class_listing_describe(b, &own, arena);
    if (group_spec_merge_classes(spec, &own, slice_text(b->cfg->broker.name), arena)) {
        definitions_publish(b, &group_definitions, name);
    }
}

void class_listing_publish(const struct class_group *group)
{
    struct slice name = slice_text(group->name);
    if (group_name_is_local(name)) return;
    definitions_publish(group->table->broker, &group_definitions, name);
}

static const struct listed_class *find_listed(const struct class_group *group, uint64_t id,
                                              struct arena *arena)
{
    const struct broker *b = group->table->broker;
    struct slice text = definitions_get(b, &group_definitions, slice_text(group->name));
    struct group_spec spec;
    char digits[SUBSCRIPTION_ID_TEXT];
    err_t e = spec_decode(&group_spec_bean, text, arena, &spec);
    if (!e) return group_spec_class(&spec, subscription_id_format(id, digits));
    err_drop(e, "applying the spec has reported it");
    return NULL;
}

int64_t class_listing_since(const struct subscription_class *class)
{
    const struct broker *b = class_broker(class);
    struct arena arena = SPEC_ARENA;
    const struct listed_class *listed = find_listed(class->group, class->set->id, &arena);
    bool is_elsewhere =
        listed && listed->broker.n && !slice_eq(listed->broker, slice_text(b->cfg->broker.name));
    int64_t since_ms = is_elsewhere ? listed->since_ms : INT64_MAX;
    arena_done(&arena);
    return since_ms;
}

bool class_listing_is_dropped(const struct class_group *group, uint64_t id)
{
    struct arena arena = SPEC_ARENA;
    const struct listed_class *listed = find_listed(group, id, &arena);
    bool is_dropped = listed && !listed->broker.n;
    arena_done(&arena);
    return is_dropped;
}

int64_t class_listing_count_absent(const struct broker *b, struct slice name)
{
    const struct class_group *group = class_group_isolated(feature_classes(b), name);
    struct arena arena = SPEC_ARENA;
    struct group_spec spec;
    int64_t count = 0;
    err_t e =
        spec_decode(&group_spec_bean, definitions_get(b, &group_definitions, name), &arena, &spec);
    for (size_t i = 0; !e && i < spec.classes.count; i++) {
        const struct listed_class *listed = &spec.classes.items[i];
        count +=
            listed->broker.n && !(group && class_by_id(group, subscription_id_parse(listed->id)));
    }
    err_drop(e, "applying the spec has reported it");
    arena_done(&arena);
    return count;
}

/* --- dropping --- */

struct class_drop {
    struct call *call;
    char *id;
};

/* A class that this broker group lacks may still be on others, or may have just been dropped. */
static err_t mark_dropped(struct broker *b, struct slice name, struct slice id,
                          struct group_spec *spec, struct arena *arena)
{
    const struct listed_class *listed = group_spec_class(spec, id);
    struct subscription_class *class = NULL;
    err_t e = class_find_droppable(b, name, id, &class);
    if (e && (!listed || err_code(e) != ERR_NOT_FOUND)) return e;
    err_drop(e, "the cluster knows the class");
    if (!class && listed && !listed->broker.n) return NULL;
    struct listed_class dropped = {.id = id, .since_ms = tasks_wall_ms(b->tasks)};
    if (class && class->created_ms > dropped.since_ms) dropped.since_ms = class->created_ms;
    if (group_spec_set_class(spec, dropped, arena)) return NULL;
    return err_new(ERR_REFUSED,
                   "group \"%.*s\" lists %d other subscription classes; drop one of those first",
                   SLICE_ARG(name), GROUP_SPEC_CLASSES_MAX);
}

static err_t edit_drop(struct broker *b, void *ctx, struct spec_edit *edit)
{
    const struct class_drop *drop = ctx;
    struct arena arena = SPEC_ARENA;
    struct group_spec spec;
    err_t e = spec_decode(&group_spec_bean, edit->current, &arena, &spec);
    if (!e) e = mark_dropped(b, edit->name, slice_text(drop->id), &spec, &arena);
    if (!e && edit->current.n) spec_encode(&group_spec_bean, &spec, edit->current, edit->spec);
    arena_done(&arena);
    return e;
}

static void end_drop(struct broker *b, void *ctx, err_t e, bool changed)
{
    struct class_drop *drop = ctx;
    (void)changed;
    if (e || b->stopping) {
        reply_outcome(drop->call, e);
    } else {
        classes_when_saved(b, reply_when_saved(drop->call));
    }
    free(drop->id);
    free(drop);
}

bool class_listing_drop(struct broker *b, struct call *call, struct slice group, struct slice id)
{
    if (!definitions_are_managed(b) || group_name_is_local(group)) return false;
    struct class_drop *drop = must_alloc(sizeof *drop);
    *drop = (struct class_drop){call, must_dup(id)};
    struct spec_change change = {
        .kind = &group_definitions,
        .names = &group,
        .count = 1,
        .edit = edit_drop,
        .done = end_drop,
        .ctx = drop,
    };
    definitions_change(b, &change);
    return true;
}
