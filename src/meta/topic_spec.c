#include "meta/topic_spec.h"

#include "codec/body/body_layout.h"

static const struct bean_field part_rows[] = {
    {"perm", offsetof(struct topic_part, perm), &bean_i32},
    {"readQueueNums", offsetof(struct topic_part, read_queues), &bean_i32},
    {"writeQueueNums", offsetof(struct topic_part, write_queues), &bean_i32},
};
static const struct bean part_bean = BEAN(struct topic_part, part_rows, NULL);

static const struct bean_field place_rows[] = {
    {"deletions", offsetof(struct topic_place, deletions), &bean_i64},
    {"part", offsetof(struct topic_place, part), &bean_ref, &part_bean},
};
static const struct bean place_bean = BEAN(struct topic_place, place_rows, NULL);
static const struct bean_table_of places = {&place_bean, offsetof(struct topic_place, broker)};

static const struct bean_field spec_rows[] = {
    {"attributes", offsetof(struct topic_spec, config.attributes), &bean_pairs, NULL, true},
    {"brokers", offsetof(struct topic_spec, places), &bean_table, &places, true},
    {"creator", offsetof(struct topic_spec, creator), &bean_text},
    {"default", offsetof(struct topic_spec, default_part), &bean_ref, &part_bean},
    {"layout", offsetof(struct topic_spec, layout), &bean_ref, &topic_layout_bean},
    {"order", offsetof(struct topic_spec, config.order), &bean_bool, NULL, true},
    {"pinned", offsetof(struct topic_spec, is_pinned), &bean_bool, NULL, true},
    {"static", offsetof(struct topic_spec, is_static), &bean_bool, NULL, true},
    {"topicFilterType", offsetof(struct topic_spec, config.filter), &bean_choice,
     topic_filter_names},
    {"topicSysFlag", offsetof(struct topic_spec, config.sys_flag), &bean_i32},
};
const struct bean topic_spec_bean = BEAN(struct topic_spec, spec_rows, NULL);

bool topic_config_is_keyed(const struct topic_config *config)
{
    struct slice type = topic_attribute(config, SLICE("message.type"));
    return config->order || slice_eq(type, SLICE("FIFO")) || slice_eq(type, SLICE("LITE")) ||
           slice_eq(topic_attribute(config, SLICE("cleanup.policy")), SLICE("COMPACTION"));
}

bool topic_spec_has_layout(const struct topic_spec *spec)
{
    return !spec->is_static && (spec->is_pinned || topic_config_is_keyed(&spec->config));
}

struct topic_part topic_config_part(const struct topic_config *config)
{
    return (struct topic_part){config->read_queues, config->write_queues, config->perm};
}

static struct topic_place *find_place(const struct topic_spec *spec, struct slice broker)
{
    for (size_t i = 0; i < spec->places.count; i++) {
        if (slice_eq(spec->places.items[i].broker, broker)) return &spec->places.items[i];
    }
    return NULL;
}

static struct topic_place *ensure_place(struct topic_spec *spec, struct slice broker,
                                        struct arena *arena)
{
    struct topic_place *place = find_place(spec, broker);
    if (!place) place = SPEC_LIST_ADD(arena, spec->places);
    place->broker = broker;
    return place;
}

static struct topic_part *copy_part(struct topic_part part, struct arena *arena)
{
    struct topic_part *copy = arena_take(arena, sizeof *copy);
    *copy = part;
    return copy;
}

bool topic_parts_are_equal(const struct topic_part *a, const struct topic_part *b)
{
    return a && b && a->read_queues == b->read_queues && a->write_queues == b->write_queues &&
           a->perm == b->perm;
}

const struct topic_part *topic_spec_part(const struct topic_spec *spec, struct slice broker)
{
    const struct topic_place *place = find_place(spec, broker);
    return place ? place->part : spec->default_part;
}

int64_t topic_spec_deletions(const struct topic_spec *spec, struct slice broker)
{
    const struct topic_place *place = find_place(spec, broker);
    return place ? place->deletions : 0;
}

void topic_spec_set_part(struct topic_spec *spec, struct slice broker, struct topic_part part,
                         struct arena *arena)
{
    ensure_place(spec, broker, arena)->part = copy_part(part, arena);
}

void topic_spec_set_all_parts(struct topic_spec *spec, struct topic_part part, struct arena *arena)
{
    spec->default_part = copy_part(part, arena);
    for (size_t i = 0; i < spec->places.count; i++)
        spec->places.items[i].part = spec->default_part;
}

void topic_spec_delete_part(struct topic_spec *spec, struct slice broker, struct arena *arena)
{
    if (!topic_spec_part(spec, broker)) return;
    struct topic_place *place = ensure_place(spec, broker, arena);
    place->part = NULL;
    if (place->deletions < INT64_MAX) place->deletions++;
}

bool topic_spec_is_placed(const struct topic_spec *spec, struct broker_names members)
{
    for (size_t i = 0; i < members.count; i++) {
        if (topic_spec_part(spec, members.items[i])) return true;
    }
    return false;
}

static void drop_default(struct topic_spec *spec, struct broker_names members, struct arena *arena)
{
    for (size_t i = 0; spec->default_part && i < members.count; i++) {
        if (find_place(spec, members.items[i])) continue;
        topic_spec_set_part(spec, members.items[i], *spec->default_part, arena);
    }
    spec->default_part = NULL;
}

static const struct topic_part *find_common_part(const struct topic_spec *spec,
                                                 struct broker_names members)
{
    /* A single member changes a default that exists, but does not create one. */
    if (members.count < (spec->default_part ? 1 : 2)) return NULL;
    const struct topic_part *first = topic_spec_part(spec, members.items[0]);
    for (size_t i = 1; i < members.count; i++) {
        if (!topic_parts_are_equal(first, topic_spec_part(spec, members.items[i]))) return NULL;
    }
    return first;
}

void topic_spec_settle(struct topic_spec *spec, struct broker_names members, struct arena *arena)
{
    if (spec->is_pinned || topic_config_is_keyed(&spec->config)) {
        drop_default(spec, members, arena);
        return;
    }
    const struct topic_part *common = find_common_part(spec, members);
    if (common) spec->default_part = copy_part(*common, arena);
    for (size_t i = spec->places.count; i-- > 0;) {
        struct topic_place *place = &spec->places.items[i];
        if (place->deletions || !topic_parts_are_equal(place->part, spec->default_part)) continue;
        SPEC_LIST_REMOVE(spec->places, place);
    }
}
