#include "broker/progress/retained.h"

#include "store/tier.h"

enum { HOUR_MS = 3600000 };

/* A compacted topic is kept by key, not by time. */
bool progress_has_long_retention(const struct broker *b, struct slice name)
{
    const struct topic *topic = topics_find(b->topics, name);
    int64_t hours = b->cfg->store.clean_reserved_hours;
    if (hours > USUAL_RETENTION_HOURS) hours = USUAL_RETENTION_HOURS;
    return topic && !topic->compacted && topic->retention.reserved_ms > hours * HOUR_MS;
}

bool progress_count_retained(const struct broker *b, struct slice topic, int32_t queue_id,
                             int64_t *out_count)
{
    struct store *store = b->store;
    int64_t end = 0;
    if (progress_has_long_retention(b, topic)) {
        end = store_max_offset(store, topic, queue_id);
    } else if (store_tier_status(store).state != TIER_OFF) {
        end = store_local_min_offset(store, topic, queue_id);
    }
    int64_t first = end ? store_min_offset(store, topic, queue_id) : 0;
    if (store_is_cold(store)) return false;
    *out_count = end > first ? end - first : 0;
    return true;
}
