#include "broker/progress/readers.h"

#include "broker/classes/classes.h"
#include "meta/names.h"

static bool is_user_group(const struct group *group)
{
    return group && !group->system && !group_name_is_system(group->config.name);
}

bool progress_is_lite_parent(const struct broker *b, struct slice name)
{
    const struct topic *topic = topics_find(b->topics, name);
    return topic && slice_eq(topic_attribute(&topic->config, SLICE("message.type")), SLICE("LITE"));
}

struct member_group *progress_broadcasters(struct broker *b, struct slice reader)
{
    struct member_group *members = members_consumers(&b->members, classes_group_name(b, reader));
    return members && members->model == MODEL_BROADCASTING ? members : NULL;
}

/* `offsets` is NULL if the group has not touched the topic. */
static bool reads_topic(struct broker *b, struct slice group, struct slice topic,
                        const struct group_offsets *offsets, enum reader_rule rule)
{
    if (offsets && offsets_has_committed(offsets)) return true;
    struct member_group *members = members_consumers(&b->members, group);
    bool reads = offsets && (members ? members->model != MODEL_BROADCASTING : offsets->since_ms);
    if (!reads && rule >= READERS_SUBSCRIBED) {
        reads = (offsets && (offsets->since_ms || rule == READERS_ANY_TRACE)) ||
                (members && members_subscription(members, topic)) ||
                classes_subscribe_to(b, group, topic);
    }
    return reads && !progress_is_lite_parent(b, topic);
}

bool progress_is_reader(struct broker *b, const struct group_offsets *offsets,
                        enum reader_rule rule)
{
    struct slice group = classes_group_name(b, offsets->group);
    return is_user_group(groups_find(b->groups, group)) && classes_use_offsets(b, offsets) &&
           reads_topic(b, group, offsets->topic, offsets, rule);
}

bool progress_next_reader(struct broker *b, struct slice topic, struct reader_walk *walk,
                          struct slice *out_reader)
{
    if (!topics_find(b->topics, topic)) return false;
    while (walk->group || (walk->group = groups_next(b->groups, &walk->group_at))) {
        struct slice group = walk->group->config.name;
        while (is_user_group(walk->group) &&
               classes_next_name(b, group, topic, &walk->class_at, out_reader)) {
            const struct group_offsets *offsets = offsets_find(b->offsets, topic, *out_reader);
            if (reads_topic(b, group, topic, offsets, walk->rule)) return true;
        }
        walk->group = NULL;
        walk->class_at = 0;
    }
    return false;
}

struct subscription_visitor {
    const struct broker *broker;
    void (*each)(void *ctx, struct slice reader, struct slice topic);
    void *ctx;
};

static void visit_subscription(void *ctx, struct slice reader, struct slice topic)
{
    const struct subscription_visitor *visitor = ctx;
    if (!progress_is_lite_parent(visitor->broker, topic))
        visitor->each(visitor->ctx, reader, topic);
}

void progress_each_subscription(struct broker *b, struct slice group,
                                void (*each)(void *ctx, struct slice reader, struct slice topic),
                                void *ctx)
{
    struct subscription_visitor visitor = {b, each, ctx};
    if (!is_user_group(groups_find(b->groups, group))) return;
    if (classes_each_topic(b, group, visit_subscription, &visitor)) return;
    const struct member_group *members = members_consumers(&b->members, group);
    const struct map_entry *entry;
    for (size_t at = 0; members && (entry = map_next(&members->view, &at));)
        visit_subscription(&visitor, group, entry->key);
}

int32_t progress_next_queue(const struct broker *b, struct slice topic,
                            const struct group_offsets *offsets, int32_t queue_id)
{
    const struct topic *found = topics_find(b->topics, topic);
    int32_t readable = found ? found->config.read_queues : 0;
    int32_t last = offsets && offsets->count ? offsets->queues[offsets->count - 1].queue_id : -1;
    while (++queue_id < TOPIC_QUEUES_MAX && (queue_id < readable || queue_id <= last)) {
        if (store_max_offset(b->store, topic, queue_id)) return queue_id;
    }
    return -1;
}
