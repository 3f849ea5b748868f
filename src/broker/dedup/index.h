/* index.h: the tables of all topics with dedup.window in one store, within one memory limit.
 *
 * An index follows the store's visible log until dedup_index_lead(). It must be freed before the
 * store is closed, so it never outlives a truncation. Thread: the store's loop.
 */
#ifndef SKYLARK_BROKER_DEDUP_INDEX_H
#define SKYLARK_BROKER_DEDUP_INDEX_H

#include "base/map.h"
#include "broker/dedup/table.h"
#include "broker/options.h"

/* The last client that has sent one message id again and again. */
struct dedup_repeater {
    struct addr client;
    int64_t at_ms; /* wall; 0 if there is none */
};

struct dedup_topic {
    struct dedup_table table;
    int32_t window_s;
    int64_t duplicates, evictions;
    uint64_t number; /* No other topic of the index has had it, not even one of the same name. */
    struct dedup_repeater stored_repeats, dropped_repeats;
    size_t counted_bytes;
};

/* The first topics that are set are read from the beginning of their windows. */
struct dedup_index *dedup_index_new(const struct broker_options *options, struct store *store);
/* Accepts NULL. */
void dedup_index_free(struct dedup_index *index);
/* Reads the log only up to its present end; the caller adds all later records. */
void dedup_index_lead(struct dedup_index *index);
/* Returns whether it has read that far. */
bool dedup_index_is_loaded(const struct dedup_index *index);

/* Sets a topic's window; 0 forgets the topic. */
void dedup_index_set_window(struct dedup_index *index, struct slice topic, int32_t window_s);
/* Sets the windows of a map to int32_t, and forgets all other topics. */
void dedup_index_set_windows(struct dedup_index *index, const struct map *windows);
/* Returns the map from names to struct dedup_topic. */
const struct map *dedup_index_topics(const struct dedup_index *index);

/* Adds an entry. Over the memory limit, the largest topic loses its oldest ones. */
void dedup_index_add(struct dedup_index *index, struct dedup_topic *topic, uint64_t hash,
                     int64_t log_offset, uint32_t time_s);
/* Returns the offset from which the index needs the log, or INT64_MAX. */
int64_t dedup_index_oldest_offset(const struct dedup_index *index);
/* Returns for how many seconds back the topic's table is complete, at most its window. */
int64_t dedup_topic_effective_s(const struct dedup_topic *topic, int64_t now_ms);

#endif
