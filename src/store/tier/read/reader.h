/* reader.h: serves the store's read functions from the tier.
 *
 * A function here reads only the cache. If that lacks a block, the store is cold, and the result
 * means nothing. The same holds while the tier fails, so that no failure looks like expiry.
 * Thread: the store's loop.
 */
#ifndef SKYLARK_STORE_TIER_READ_READER_H
#define SKYLARK_STORE_TIER_READ_READER_H

#include "store/tier/core.h"

struct tier_reader;

/* The offsets of a queue that only the tier has: [min_offset, local_min). */
struct tier_range {
    struct tier_queue queue; /* With is_blind, only the name may be known. */
    int64_t local_min;
    int64_t max_offset; /* Of the whole queue. */
    bool is_blind;      /* Every read in the range fails. */
};

/* Returns the offset after the range's last message. */
static inline int64_t tier_range_end(const struct tier_range *range)
{
    return range->queue.end_offset < range->local_min ? range->queue.end_offset : range->local_min;
}

/* Returns whether the topic may have messages in the tier that this store cannot see. */
bool tier_hides_topic(const struct store *s, struct slice topic);

/* Returns false if the queue has no such offsets. It makes no request. `local_min` and `local_max`
 * are the offsets of the local queue, or 0 if there is none. */
bool tier_range_of(struct store *s, struct slice topic, int32_t queue_id, int64_t local_min,
                   int64_t local_max, struct tier_range *out);

/* As store_read(), for an offset in the range. The records are copies, in one slice. */
void tier_read(struct store *s, const struct tier_range *range, const struct read_request *request,
               struct read_result *out);

/* As store_entries(). Returns 0 if the range has no more entries. */
size_t tier_read_entries(struct store *s, const struct tier_range *range, int64_t from, size_t max,
                         struct store_entry *out);

/* Finds the entry that holds the offset, or else the next one. */
bool tier_entry_at(struct store *s, const struct tier_range *range, int64_t queue_offset,
                   struct queue_entry *out);

/* Returns the first offset that was not stored before the time, or `local_min`. */
int64_t tier_offset_by_time(struct store *s, const struct tier_range *range, int64_t store_ms);

/* Estimates a message's store time without a request; -1 if nothing is known. It is not too early
 * for the queue's last message in the tier. */
int64_t tier_estimate_time(const struct tier_range *range, int64_t queue_offset);

/* Copies the record at a log offset below the local log. Returns false if there is none. */
bool tier_read_record(struct store *s, int64_t log_offset, struct pinned *out);

/* Copies the topic's newest record that meets the query, and moves `below_log_offset` past all that
 * it has searched, also if the store becomes cold. Returns false if there is none. */
bool tier_read_by_key(struct store *s, struct slice topic, struct segment_key_query *query,
                      struct pinned *out);

/* Returns the latest store time that a record can have which that search has not reached. */
int64_t tier_unsearched_end_ms(struct store *s, struct slice topic,
                               const struct segment_key_query *query);

/* As store_fetch(), while store_needs_tier(). */
void tier_reader_fetch(struct tier_reader *reader, struct store_fetch *asker);

/* Ends all fetches of a closed store. This and the functions below accept NULL. */
void tier_reader_stop(struct tier_reader *reader);
/* Returns whether no download or callback is running. */
bool tier_reader_is_idle(const struct tier_reader *reader);
void tier_reader_free(struct tier_reader *reader);

#endif
