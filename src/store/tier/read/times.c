/* times.c: finds single entries in the tier, by offset or by time.
 *
 * A request over many queues starts again after each miss, and its blocks may exceed the cache. So
 * the answers are remembered, which takes far less memory.
 */
#include "store/tier/read/state.h"

#include <stdlib.h>

enum { ANSWERS_MAX = 1 << 16 }; /* In each of two generations. */

/* A map key, up to the end of the queue's name. */
struct question {
    int64_t queue_offset, store_ms;
    uint8_t queue[QUEUE_KEY_BYTES];
};

struct answer {
    struct queue_entry entry;
    struct segment_id segment;
};

static bool recall(struct tier_reader *reader, struct slice key, struct slice topic,
                   struct queue_entry *out)
{
    const struct answer *answer = map_get(&reader->answers, key);
    if (!answer) answer = map_get(&reader->old_answers, key);
    if (!answer) return false;
    const struct tier_segment *segment = tier_segment_at(reader->store, answer->entry.log_offset);
    if (!segment || memcmp(&segment->id, &answer->segment, sizeof segment->id) != 0 ||
        !tier_keeps_record(reader->store, topic, answer->entry.log_offset))
        return false;
    *out = answer->entry;
    return true;
}

static void remember(struct tier_reader *reader, struct slice key, struct answer answer)
{
    if (reader->answers.count == ANSWERS_MAX) {
        map_done_with(&reader->old_answers, free);
        reader->old_answers = reader->answers;
        reader->answers = MAP_EMPTY;
    }
    free(map_put(&reader->answers, key, memcpy(must_alloc(sizeof answer), &answer, sizeof answer)));
}

/* Searches by time unless `store_ms` is 0. The entry may be in the local log too. */
static bool find_entry(struct store *s, const struct tier_range *range, int64_t queue_offset,
                       int64_t store_ms, struct queue_entry *out)
{
    const struct tier_queue *queue = &range->queue;
    struct tier_access access;
    struct segment_entry found;
    if (!tier_access_begin(s, range->is_blind, &access)) return false;
    struct question question = {.queue_offset = store_ms ? 0 : queue_offset, .store_ms = store_ms};
    size_t name_bytes = queue_key(queue->topic, queue->queue_id, question.queue).n;
    struct slice key = slice_of(&question, offsetof(struct question, queue) + name_bytes);
    if (recall(access.reader, key, queue->topic, out)) return true;
    struct queue_walk walk = queue_walk_from(access, range, queue_offset);
    walk.search.store_ms = store_ms;
    walk.end = queue->end_offset;
    if (!tier_access_end(&walk.access, queue_walk_next(&walk, &found))) return false;
    remember(access.reader, key, (struct answer){found.entry, walk.access.segment->id});
    *out = found.entry;
    return true;
}

bool tier_entry_at(struct store *s, const struct tier_range *range, int64_t queue_offset,
                   struct queue_entry *out)
{
    return find_entry(s, range, queue_offset, 0, out);
}

int64_t tier_offset_by_time(struct store *s, const struct tier_range *range, int64_t store_ms)
{
    const struct tier_queue *queue = &range->queue;
    struct queue_entry entry;
    if (store_ms <= queue->first_ms) return queue->min_offset;
    if (!range->is_blind && store_ms > queue->last_ms) return range->local_min;
    if (!find_entry(s, range, queue->min_offset, store_ms, &entry))
        return store_is_cold(s) ? queue->min_offset : range->local_min;
    if (entry.queue_offset < queue->min_offset) return queue->min_offset;
    return entry.queue_offset < range->local_min ? entry.queue_offset : range->local_min;
}

int64_t tier_estimate_time(const struct tier_range *range, int64_t queue_offset)
{
    const struct tier_queue *queue = &range->queue;
    int64_t last = queue->end_offset - 1;
    if (queue_offset < queue->min_offset || queue_offset > last) return -1;
    if (queue_offset == last) return queue->last_ms;
    double share = (double)(queue_offset - queue->min_offset) / (double)(last - queue->min_offset);
    return queue->first_ms + (int64_t)(share * (double)(queue->last_ms - queue->first_ms));
}

int64_t store_tier_oldest_ms(struct store *s)
{
    size_t count;
    const struct tier_segment *segments = tier_segments(s, &count);
    return count ? segments->first_ms : -1;
}
