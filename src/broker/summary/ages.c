#include "broker/summary/ages.h"

#include "broker/summary/summaries.h"

#include <stdlib.h>

struct message_age {
    int64_t queue_offset;
    int64_t store_ms; /* 0: the slot is empty */
};

struct topic_ages {
    int32_t count;
    struct message_age queues[];
};

void ages_clear(struct ages *ages)
{
    map_done_with(&ages->topics, free);
    *ages = (struct ages){.topics = MAP_EMPTY};
}

/* Returns NULL if there is no room. */
static struct message_age *find_slot(struct broker *broker, const struct group_queue *queue,
                                     int32_t queues)
{
    struct ages *ages = &feature_summaries(broker)->ages;
    struct buf *key = &broker->scratch;
    buf_clear(key);
    buf_put_counted(key, queue->group);
    buf_put_slice(key, queue->topic);
    ages->used_ms = tasks_mono_ms(broker->tasks);
    struct topic_ages *topic = map_get(&ages->topics, buf_slice(key));
    if (!topic || topic->count < queues) {
        size_t added = (size_t)(queues - (topic ? topic->count : 0));
        if (ages->queue_count + added > AGES_QUEUES_MAX) return NULL;
        ages->queue_count += added;
        topic = must_zero(sizeof *topic + (size_t)queues * sizeof *topic->queues);
        topic->count = queues;
        free(map_put(&ages->topics, buf_slice(key), topic));
    }
    return &topic->queues[queue->queue_id];
}

bool ages_find(struct walk *walk, const struct group_queue *queue, int32_t queues,
               int64_t queue_offset, int64_t *out_ms)
{
    struct message_age *slot = find_slot(walk->broker, queue, queues);
    walk->budget -= COST_OF_QUEUE;
    if (slot && slot->store_ms && slot->queue_offset == queue_offset) {
        *out_ms = slot->store_ms;
        return true;
    }
    *out_ms = SUMMARY_UNKNOWN;
    if (!walk_may_read(walk)) return true;
    walk->budget -= COST_OF_READ;
    int64_t store_ms =
        store_time_near(walk->broker->store, queue->topic, queue->queue_id, queue_offset);
    if (store_is_cold(walk->broker->store)) return false;
    if (store_ms <= 0) return true;
    if (slot) *slot = (struct message_age){queue_offset, store_ms};
    *out_ms = store_ms;
    return true;
}
