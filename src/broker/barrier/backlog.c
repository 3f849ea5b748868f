#include "broker/barrier/backlog.h"

#include "broker/classes/classes.h"
#include "broker/disk/disk.h"
#include "broker/disk/tier_reads.h"
#include "broker/pop/progress.h"
#include "broker/start/later_queues.h"

#include <stdlib.h>

static void end_fetch(struct disk_wait *wait, bool stopping)
{
    (void)stopping;
    free(wait);
}

bool backlog_fetch_if_cold(struct broker *b)
{
    if (!store_is_cold(b->store)) return false;
    if (b->stopping) {
        store_forget_cold(b->store);
        return true;
    }
    if (store_needs_tier(b->store)) {
        tier_read_prefetch(b);
        return true;
    }
    struct disk_wait *wait = must_zero(sizeof *wait);
    wait->go_on = end_fetch;
    disk_wait(b, wait);
    return true;
}

int64_t backlog_stored(struct broker *b, struct slice topic, int32_t queue_id, int64_t end)
{
    if (end <= 0 || store_is_cold(b->store)) return end;
    int64_t first = store_min_offset(b->store, topic, queue_id);
    if (backlog_fetch_if_cold(b)) return end;
    return end > first ? end - first : 0;
}

static int64_t find_position(struct broker *b, const struct group_queue *queue)
{
    struct member_group *members = members_consumers(&b->members, queue->group);
    /* Broadcasting consumers commit nothing. */
    if (members && members->model == MODEL_BROADCASTING)
        return later_queues_broadcast_position(b, members, queue);
    int64_t offset = offsets_query(b->offsets, queue->topic, queue->group, queue->queue_id);
    struct popped_state first;
    bool is_in_flight = pop_progress_first(b, queue, &first) && first.queue_offset < offset;
    return is_in_flight ? first.queue_offset : offset;
}

int64_t backlog_unfinished(struct broker *b, const struct group_queue *queue, int64_t end)
{
    int64_t position = find_position(b, queue);
    if (position >= end) return 0;
    int64_t stored = backlog_stored(b, queue->topic, queue->queue_id, end);
    return position < 0 || stored < end - position ? stored : end - position;
}

static bool reads_topic(struct broker *b, struct slice group, struct slice reader,
                        struct slice topic)
{
    const struct group_offsets *offsets = offsets_find(b->offsets, topic, reader);
    if (offsets && (offsets->since_ms || offsets_has_committed(offsets))) return true;
    struct member_group *members = members_consumers(&b->members, group);
    return (members && members_subscription(members, topic)) ||
           classes_subscribe_to(b, group, topic);
}

bool backlog_next_reader(struct broker *b, struct slice topic, struct reader_walk *walk,
                         struct slice *out_reader)
{
    const struct topic *found = topics_find(b->topics, topic);
    if (!found || slice_eq(topic_attribute(&found->config, SLICE("message.type")), SLICE("LITE")))
        return false;
    while (walk->group || (walk->group = groups_next(b->groups, &walk->group_at))) {
        struct slice group = walk->group->config.name;
        while (!walk->group->system &&
               classes_next_name(b, group, topic, &walk->class_at, out_reader)) {
            if (reads_topic(b, group, *out_reader, topic)) return true;
        }
        walk->group = NULL;
        walk->class_at = 0;
    }
    return false;
}
