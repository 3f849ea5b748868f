/* The size of each topic that has messages, and what deduplication keeps of it. */
#include "broker/classes/classes.h"
#include "broker/dedup/dedup.h"
#include "broker/dedup/index.h"
#include "broker/metrics/collect.h"
#include "store/topic_retention.h"

/* Returns false if there are more. */
static bool copy_names(struct collector *c)
{
    const struct topics *topics = c->broker->topics;
    collect_names_again(c, topics_moves(topics));
    for (int n = 0; n < COLLECT_NAMES_AT_ONCE; n++) {
        const struct topic *topic = topics_next(topics, &c->at);
        if (!topic) return true;
        if (classes_own_topic(c->broker, topic->config.name)) continue; /* Its name is internal. */
        collect_put_names(c, topic->config.name, SLICE(""));
    }
    return false;
}

static void put_dedup(struct collector *c, struct slice name)
{
    const struct dedup_topic *topic = dedup_find_topic(c->broker, name);
    if (!topic) return;
    int64_t now_ms = tasks_wall_ms(c->broker->tasks);
    collect_put(c, METRIC_DEDUP_BYTES, &name, (int64_t)topic->table.bytes);
    collect_put(c, METRIC_DEDUP_DUPLICATES, &name, topic->duplicates);
    collect_put(c, METRIC_DEDUP_EVICTIONS, &name, topic->evictions);
    collect_put(c, METRIC_DEDUP_MESSAGES, &name, (int64_t)topic->table.count);
    collect_put(c, METRIC_DEDUP_WINDOW, &name, dedup_topic_effective_s(topic, now_ms));
}

enum step_result collect_topic_sizes(struct collector *c)
{
    struct slice topic, unused;
    if (!c->which) {
        if (!copy_names(c)) return STEP_AGAIN;
        c->which = 1;
        c->at = 0;
    }
    while (c->budget-- > 0) {
        if (!collect_next_names(c, &c->at, &topic, &unused)) return STEP_OVER;
        put_dedup(c, topic);
        struct topic_size size = store_topic_size(c->broker->store, topic);
        if (size.local_bytes > 0)
            collect_put(c, METRIC_TOPIC_SIZE, LABELS(topic, SLICE("local")), size.local_bytes);
        if (size.tier_bytes > 0)
            collect_put(c, METRIC_TOPIC_SIZE, LABELS(topic, SLICE("tiered")), size.tier_bytes);
    }
    return STEP_AGAIN;
}
