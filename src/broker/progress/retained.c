#include "broker/progress/retained.h"

#include "store/tier.h"
#include "store/topic_retention.h"
#include "store/try_read.h"

enum { HOUR_MS = 3600000 };

/* A compacted topic is kept by key, not by time. */
bool progress_has_long_retention(const struct broker *b, struct slice name)
{
    const struct topic *topic = topics_find(b->topics, name);
    return topic && !topic->compacted && store_is_long_retention(b->store, topic->retention);
}

bool progress_count_retained(const struct broker *b, struct slice topic, int32_t queue_id,
                             int64_t *out_count)
{
    struct store *store = b->store;
    int64_t first = 0, end = 0;
    if (progress_has_long_retention(b, topic)) {
        end = store_max_offset(store, topic, queue_id);
    } else if (store_tier_status(store).state != TIER_OFF) {
        if (!store_try_local_min_offset(store, topic, queue_id, &end)) return false;
    }
    if (end && !store_try_min_offset(store, topic, queue_id, &first)) return false;
    *out_count = end > first ? end - first : 0;
    return true;
}

/* The last log file is never deleted, so the age decides. A queue's local messages count until its
 * newest one is too old. */
bool progress_count_promised(const struct broker *b, struct slice name, int32_t queue_id,
                             int64_t *out_count)
{
    const struct topic *topic = topics_find(b->topics, name);
    int64_t hours = b->cfg->store.clean_reserved_hours;
    if (!topic || topic->retention.reserved_ms >= 0 || hours <= USUAL_RETENTION_HOURS)
        return progress_count_retained(b, name, queue_id, out_count);
    int64_t end = store_max_offset(b->store, name, queue_id);
    int64_t first, newest_ms = -1;
    if (!store_try_min_offset(b->store, name, queue_id, &first)) return false;
    if (first < end && !store_try_time_near(b->store, name, queue_id, end - 1, &newest_ms))
        return false;
    if (newest_ms >= 0 && (tasks_wall_ms(b->tasks) - newest_ms) / HOUR_MS >= hours)
        return progress_count_retained(b, name, queue_id, out_count);
    *out_count = end - first;
    return true;
}
