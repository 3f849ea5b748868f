#include "broker/forecast/size_cut.h"

#include "store/topic_retention.h"
#include "store/try_read.h"

enum { QUEUES_PER_UNIT = 32 };

enum entries_result { ENTRIES_READ, ENTRIES_COLD, ENTRIES_UNREADABLE };

/* Returns -1 while the queues are being measured. */
static int64_t total_bytes(const struct size_cut *cut, struct store *store)
{
    struct topic_size size = store_topic_size(store, cut->topic);
    return size.local_bytes < 0 ? -1 : size.local_bytes + size.tier_bytes;
}

/* Keeps that part of the messages that were not added up. */
static enum walk_result keep_share(struct size_cut *cut, double share)
{
    for (struct queue_cut *q = cut->queues; q < cut->queues + cut->count; q++)
        q->fits_from -= (int64_t)(share * (double)(q->fits_from - q->min_offset));
    return WALK_DONE;
}

static enum walk_result estimate(struct size_cut *cut, int64_t bytes)
{
    cut->is_estimate = true;
    cut->is_unknown = bytes < 0;
    if (cut->is_unknown) return WALK_DONE;
    return keep_share(cut, (double)(cut->max_bytes - cut->seen_bytes) /
                               (double)(bytes - cut->seen_bytes));
}

/* A read stops at the end of a file, so it may take several to reach `fits_from`. */
static MUST_CHECK enum entries_result read_entries(const struct size_cut *cut, struct store *store,
                                                   struct queue_cut *q)
{
    int64_t from = q->fits_from - SIZE_CUT_ENTRIES;
    size_t count = 0;
    if (from < q->min_offset) from = q->min_offset;
    while (from < q->fits_from) {
        size_t got;
        if (!store_try_entries(store, cut->topic, q->queue_id, from, (size_t)(q->fits_from - from),
                               q->entries + count, &got))
            return ENTRIES_COLD;
        if (!got) return ENTRIES_UNREADABLE;
        count += got;
        from = q->entries[count - 1].queue_offset + 1;
    }
    if (from > q->fits_from) return ENTRIES_UNREADABLE;
    q->entry_count = count;
    return ENTRIES_READ;
}

static const struct store_entry *last_entry(const struct queue_cut *q)
{
    return &q->entries[q->entry_count - 1];
}

/* Sets *out to NULL if no message is left. */
static MUST_CHECK enum entries_result find_newest(const struct size_cut *cut, struct store *store,
                                                  struct queue_cut **out)
{
    struct queue_cut *newest = NULL;
    for (struct queue_cut *q = cut->queues; q < cut->queues + cut->count; q++) {
        if (q->fits_from == q->min_offset) continue;
        enum entries_result result = q->entry_count ? ENTRIES_READ : read_entries(cut, store, q);
        if (result != ENTRIES_READ) return result;
        if (!newest || last_entry(q)->log_offset > last_entry(newest)->log_offset) newest = q;
    }
    *out = newest;
    return ENTRIES_READ;
}

enum walk_result size_cut_find(struct size_cut *cut, struct walk *walk)
{
    struct store *store = walk->broker->store;
    int64_t bytes = total_bytes(cut, store);
    if (bytes >= 0 && bytes <= cut->max_bytes) return keep_share(cut, 1);
    if (tasks_mono_ms(walk->broker->tasks) - walk->started_ms > walk->reads_for_ms / 2)
        return estimate(cut, bytes);
    while (cut->seen_bytes < cut->max_bytes) {
        struct queue_cut *q = NULL;
        if (walk->budget <= 0) return WALK_MORE;
        enum entries_result result = find_newest(cut, store, &q);
        if (result == ENTRIES_COLD) return WALK_COLD;
        if (result == ENTRIES_UNREADABLE) return estimate(cut, bytes);
        if (!q) break;
        cut->seen_bytes += last_entry(q)->size;
        q->fits_from = last_entry(q)->queue_offset;
        q->entry_count--;
        walk->budget -= 1 + (int64_t)cut->count / QUEUES_PER_UNIT;
    }
    return WALK_DONE;
}
