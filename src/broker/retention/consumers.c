#include "broker/retention/consumers.h"

#include "broker/classes/classes.h"
#include "broker/pop/progress.h"
#include "codec/handle/pop_info.h"
#include "meta/names.h"
#include "store/topic_retention.h"

/* Broadcasting consumers pull too, but never commit. */
static bool will_commit(struct broker *b, const struct group_offsets *offsets, struct slice group)
{
    if (offsets_has_committed(offsets)) return true;
    const struct member_group *members = members_consumers(&b->members, group);
    return members ? members->model != MODEL_BROADCASTING : offsets->since_ms > 0;
}

bool retention_is_consumer(struct broker *b, const struct group_offsets *offsets)
{
    struct slice name = classes_group_name(b, offsets->group);
    const struct group *group = groups_find(b->groups, name);
    return group && !group->system && !group_name_is_system(name) &&
           classes_use_offsets(b, offsets) && will_commit(b, offsets, name);
}

int32_t retention_next_queue(const struct broker *b, struct slice topic,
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

static void keep_for(struct broker *b, struct slice topic, struct slice stored_as)
{
    const struct group_offsets *offsets = offsets_find(b->offsets, topic, stored_as);
    struct group_queue queue = {stored_as, topic, -1};
    while ((queue.queue_id = retention_next_queue(b, topic, offsets, queue.queue_id)) >= 0) {
        int64_t next = offsets_query(b->offsets, topic, stored_as, queue.queue_id);
        struct popped_state popped;
        if (pop_progress_first(b, &queue, &popped) && popped.queue_offset < next)
            next = popped.queue_offset;
        store_keep_unconsumed(b->store, topic, queue.queue_id, next > 0 ? next : 0);
    }
}

/* A message that waits for its retry is not consumed. Takes the text out of `name`. */
static void keep_retries(struct broker *b, struct buf *name, struct slice stored_as)
{
    const struct topic *topic = topics_find(b->topics, buf_slice(name));
    if (topic && topic->retention.reserved_ms < 0) keep_for(b, buf_slice(name), stored_as);
    buf_clear(name);
}

static void keep_for_group(void *ctx, const struct group_offsets *offsets)
{
    struct broker *b = ctx;
    if (!retention_is_consumer(b, offsets) && !classes_is_handover(offsets->group)) return;
    keep_for(b, offsets->topic, offsets->group);
    struct buf name = BUF_EMPTY;
    retry_topic_name(classes_group_name(b, offsets->group), &name);
    keep_retries(b, &name, offsets->group);
    for (enum pop_kind kind = POP_RETRY_V1; kind <= POP_RETRY_V2; kind++) {
        pop_topic_name(kind, offsets->group, offsets->topic, &name);
        keep_retries(b, &name, offsets->group);
    }
    buf_done(&name);
}

static void keep_topic(void *ctx, struct slice topic)
{
    struct broker *b = ctx;
    offsets_each_of_topic(b->offsets, topic, keep_for_group, b);
}

void retention_keep_unconsumed(struct broker *b)
{
    store_each_kept_until_consumed(b->store, keep_topic, b);
}
