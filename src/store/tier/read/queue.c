/* queue.c: reads runs of a queue's messages or entries from the tier. */
#include "store/tier/read/state.h"

#include "base/clamped.h"
#include "store/tier/segment/builder.h"
#include "store/tier/segment/layout.h"

enum { RESULT_BYTES_MAX = 4 << 20 }; /* The loop copies no more, except for one larger record. */

bool tier_range_of(struct store *s, struct slice topic, int32_t queue_id, int64_t local_min,
                   int64_t local_max, struct tier_range *out)
{
    struct tier_range range = {
        .queue = {.topic = topic, .queue_id = queue_id},
        .local_min = local_min,
        .max_offset = local_max,
        .is_blind = tier_hides_topic(s, topic),
    };
    if (!tier_find_queue(s, topic, queue_id, &range.queue) && !range.is_blind) return false;
    if (!local_max) range.local_min = range.max_offset = range.queue.end_offset;
    if (range.queue.min_offset >= range.local_min) return false;
    *out = range;
    return true;
}

bool tier_hides_topic(const struct store *s, struct slice topic)
{
    return tier_is_blind(s) && !builder_skips_topic(topic);
}

struct reading {
    const struct read_request *request;
    struct read_result *out;
    struct queue_walk walk;
    struct buf records;
    int64_t max_bytes, read_bytes;
    int64_t log_end; /* Of the last record in `records`. */
    bool has_gap;
};

static bool wants_more(const struct reading *r)
{
    const struct read_filter *filter = r->request->filter;
    if (filter && filter->enough && *filter->enough) return false;
    if (r->out->messages && r->out->messages >= r->request->max_messages) return false;
    return r->out->next_offset - r->request->offset < r->request->max_scan;
}

static bool fits(const struct reading *r, const struct queue_entry *entry)
{
    return !r->out->messages || (entry->count <= r->request->max_messages - r->out->messages &&
                                 (int64_t)r->records.n + entry->size <= r->max_bytes);
}

/* Adds the entry's record, if the filter accepts it. */
static enum segment_result add_record(struct reading *r, const struct segment_entry *found)
{
    const struct read_filter *filter = r->request->filter;
    const struct queue_entry *entry = &found->entry;
    if (filter && filter->entry && !filter->entry(filter->ctx, entry->tag_hash))
        return SEGMENT_FOUND;
    int64_t likely_bytes = (int64_t)entry->size * r->request->max_messages;
    if (likely_bytes > r->max_bytes) likely_bytes = r->max_bytes;
    if (!r->records.cap && likely_bytes > 0) buf_reserve(&r->records, (size_t)likely_bytes);
    size_t start = r->records.n;
    enum segment_result result = tier_access_record(&r->walk.access, found, &r->records);
    if (result != SEGMENT_FOUND) return result;
    r->read_bytes += entry->size;
    struct slice record = slice_of(r->records.p + start, (size_t)entry->size);
    if (filter && filter->record && !filter->record(filter->ctx, record)) {
        r->records.n = start;
    } else {
        r->out->messages += entry->count;
        r->log_end = entry->log_offset + entry->size;
    }
    return SEGMENT_FOUND;
}

/* A gap is a result of its own, so the records of one result have none between them. */
static enum segment_result read_records(struct reading *r, int64_t local_min)
{
    int64_t *next = &r->out->next_offset;
    while (*next < local_min && wants_more(r) && r->read_bytes < RESULT_BYTES_MAX) {
        struct segment_entry found;
        enum segment_result result = queue_walk_next(&r->walk, &found);
        if (result != SEGMENT_FOUND && result != SEGMENT_ABSENT) return result;
        int64_t first = result == SEGMENT_ABSENT ? local_min : found.entry.queue_offset;
        if (result == SEGMENT_FOUND && !tier_access_has(&r->walk.access, &found))
            first = queue_entry_end(found.entry);
        if (first > *next || result == SEGMENT_ABSENT) {
            if (*next > r->request->offset && !r->has_gap) break;
            r->has_gap = true;
            *next = first;
            if (first != r->walk.search.queue_offset) break;
            continue;
        }
        if (r->has_gap || !fits(r, &found.entry)) break;
        result = add_record(r, &found);
        if (result != SEGMENT_FOUND) return result;
        r->read_bytes += PART_ENTRY_BYTES;
        *next = queue_entry_end(found.entry);
    }
    return SEGMENT_FOUND;
}

void tier_read(struct store *s, const struct tier_range *range, const struct read_request *request,
               struct read_result *out)
{
    struct tier_access access;
    out->status = READ_NO_MATCH;
    out->next_offset = request->offset;
    if (!tier_access_begin(s, range->is_blind, &access)) return;
    struct reading r = {
        .request = request,
        .out = out,
        .walk = queue_walk_from(access, range, request->offset),
        .max_bytes = request->max_bytes < RESULT_BYTES_MAX ? request->max_bytes : RESULT_BYTES_MAX,
    };
    enum segment_result result = read_records(&r, range->local_min);
    /* After any progress, what stopped the read is left to the next one. */
    if (out->next_offset == request->offset) tier_access_end(&r.walk.access, result);
    if (r.has_gap) out->status = READ_MESSAGE_GONE;
    if (out->messages) {
        out->status = READ_FOUND;
        out->bytes = r.records.n;
        out->behind_bytes = s->visible > r.log_end ? s->visible - r.log_end : 0;
        out->far_behind = out->behind_bytes > s->recent_bytes;
        out->slice[out->slices++] = tier_take_records(&r.records);
    }
    buf_done(&r.records);
    ahead_follow(access.reader, range, request, out->next_offset, r.read_bytes);
}

size_t tier_read_entries(struct store *s, const struct tier_range *range, int64_t from, size_t max,
                         struct store_entry *out)
{
    struct tier_access access;
    struct segment_entry found;
    enum segment_result result = SEGMENT_ABSENT;
    size_t count = 0;
    if (range->queue.kind != QUEUE_OF_SINGLES || !tier_access_begin(s, range->is_blind, &access))
        return 0;
    if (from < range->queue.min_offset) from = range->queue.min_offset;
    struct queue_walk walk = queue_walk_from(access, range, from);
    while (count < max && (result = queue_walk_next(&walk, &found)) == SEGMENT_FOUND) {
        const struct queue_entry *e = &found.entry;
        out[count++] = (struct store_entry){e->queue_offset, e->log_offset, e->size, e->tag_hash};
        /* The due time is missing if the local entry was lost, or kept it in a ConsumeQueueExt. */
        if (e->tag_hash > 0 || !slice_eq(range->queue.topic, SLICE(DELAY_LEVELS_TOPIC))) continue;
        int64_t delay_ms = delay_levels_ms(&s->options.delay_levels, range->queue.queue_id + 1);
        out[count - 1].tag_hash = clamped_plus(e->store_ms, delay_ms);
    }
    if (!count) tier_access_end(&walk.access, result);
    return count;
}
