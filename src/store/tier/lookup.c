/* lookup.c: answers from the store's manifest, and the search through the queue tables. */
#include "store/tier/state.h"

#include "base/memory_budget.h"

enum { HINTED_QUEUES = 16384, HINTS_PER_QUEUE = 4 };

struct object_store *tier_objects(const struct store *s)
{
    return s->tier ? s->tier->objects : NULL;
}

const struct seal_keys *tier_keys(const struct store *s)
{
    return &s->tier->keys;
}

void tier_object_key(const struct store *s, const struct segment_id *id, uint32_t object,
                     char out[static OBJECT_KEY_BYTES])
{
    tier_key_of_object(s->tier->group, id, object, out);
}

int64_t tier_log_end(const struct store *s)
{
    return s->tier ? s->tier->manifest->header.log_end : INT64_MAX;
}

uint64_t tier_version(const struct store *s)
{
    return s->tier ? s->tier->version : 0;
}

static const struct manifest_topic *find_topic(const struct store *s, struct slice name)
{
    if (!s->tier) return NULL;
    const struct manifest_topic *topic = manifest_find_topic(s->tier->manifest, name);
    return topic && !store_was_deleted(s, name, topic->last_record) ? topic : NULL;
}

int64_t tier_stored_from(const struct store *s, struct slice topic, int32_t queue_id)
{
    const struct manifest_topic *found = find_topic(s, topic);
    const struct manifest_queue *q =
        found ? manifest_find_queue(s->tier->manifest, found, queue_id) : NULL;
    return q && q->min_offset < q->row.end_offset ? q->min_offset : -1;
}

bool tier_find_queue(const struct store *s, struct slice topic, int32_t queue_id,
                     struct tier_queue *out)
{
    const struct manifest_topic *found = find_topic(s, topic);
    if (!found) return false;
    const struct manifest *m = s->tier->manifest;
    const struct manifest_topic *hidden = tier_hidden_topic(s->tier, found);
    const struct manifest_queue *q = manifest_find_queue(m, found, queue_id);
    size_t first = manifest_seek(m, (hidden ?: found)->kept_from);
    if (!q || first == m->segment_count) return false;
    struct manifest_queue shown = tier_shown_queue(s->tier, hidden, *q);
    if (shown.min_offset == q->row.end_offset) return false;
    *out = (struct tier_queue){
        .topic = manifest_topic_name(m, found),
        .queue_id = queue_id,
        .kind = (enum queue_kind)found->kind,
        .min_offset = shown.min_offset,
        .end_offset = q->row.end_offset,
        .bytes = q->row.total_bytes - shown.expired_bytes,
        .first_ms = m->segments[first].first_ms,
        .last_ms = q->row.last_ms,
    };
    return true;
}

void tier_each_topic(const struct store *s, void (*each)(void *ctx, struct slice topic), void *ctx)
{
    const struct manifest *m = s->tier ? s->tier->manifest : NULL;
    for (size_t i = 0; m && i < m->topic_count; i++) {
        struct slice name = manifest_topic_name(m, &m->topics[i]);
        if (!store_was_deleted(s, name, m->topics[i].last_record)) each(ctx, name);
    }
}

struct tier_size store_tier_topic_size(const struct store *s, struct slice topic)
{
    const struct manifest_topic *found = find_topic(s, topic);
    if (!found) return (struct tier_size){0};
    const struct manifest *m = s->tier->manifest;
    const struct manifest_topic *hidden = tier_hidden_topic(s->tier, found);
    struct tier_size size = manifest_topic_size(m, found);
    for (int64_t i = 0; hidden && i < found->queue_count; i++) {
        const struct manifest_queue *q = &m->queues[found->first_queue + i];
        struct manifest_queue shown = tier_shown_queue(s->tier, hidden, *q);
        size.bytes -= shown.expired_bytes - q->expired_bytes;
        size.messages -= shown.min_offset - q->min_offset;
    }
    return size;
}

int64_t tier_topic_bytes(const struct store *s, struct slice topic)
{
    return store_tier_topic_size(s, topic).bytes;
}

bool tier_may_have_topic(const struct store *s, struct slice topic)
{
    if (find_topic(s, topic)) return true;
    return commit_log_first(&s->log) > tier_log_end(s) && !s->tier->is_writer &&
           queue_topic_is_legal(topic);
}

bool tier_keeps_record(const struct store *s, struct slice topic, int64_t log_offset)
{
    const struct manifest_topic *found = find_topic(s, topic);
    return found && log_offset >= (tier_hidden_topic(s->tier, found) ?: found)->kept_from;
}

const struct tier_segment *tier_segments(const struct store *s, size_t *out_count)
{
    *out_count = s->tier ? s->tier->manifest->segment_count : 0;
    return s->tier ? s->tier->manifest->segments : NULL;
}

const struct tier_segment *tier_topic_segments(const struct store *s, struct slice topic,
                                               size_t *out_count)
{
    const struct manifest_topic *found = find_topic(s, topic);
    size_t first = 0;
    *out_count = found ? manifest_topic_range(s->tier->manifest, found, &first) : 0;
    return *out_count ? s->tier->manifest->segments + first : NULL;
}

const struct tier_segment *tier_segment_at(const struct store *s, int64_t log_offset)
{
    if (!s->tier) return NULL;
    const struct manifest *m = s->tier->manifest;
    size_t i = manifest_seek(m, log_offset);
    if (i == m->segment_count || m->segments[i].id.log_start > log_offset) return NULL;
    return &m->segments[i];
}

/* --- The search --- */

/* The result of an earlier search. */
struct search_hint {
    int64_t serial, before_end, end_offset, segment;
};

struct bisection {
    struct tier_search *search;
    int64_t offset;
    struct queue_row row; /* The earliest one so far that reaches the goal. */
    size_t low;           /* No earlier segment does. */
    bool tries_low;       /* A reader goes on, so `low` is the likely result. */
};

/* Serials ascend by at least one, so each row limits where the wanted one can be. Unless queues
 * have left the tier, the first guess is right. */
static enum segment_result read_row(struct tier_search *search, const struct tier_segment *segment,
                                    int64_t serial, struct queue_row *out)
{
    int64_t low = 0, high = serial < segment->table_rows ? serial : segment->table_rows - 1;
    for (int64_t at = high; low <= high; at = low + (high - low) / 2) {
        uint8_t bytes[QUEUE_ROW_BYTES];
        int64_t position = QUEUE_TABLE_HEADER_BYTES + at * QUEUE_ROW_BYTES;
        if (!search->read(search, segment, position, sizeof bytes, bytes)) return SEGMENT_UNREAD;
        if (!queue_row_get(bytes, segment, out)) return SEGMENT_CORRUPT;
        int64_t farthest = at + serial - out->serial;
        if (farthest == at) return SEGMENT_FOUND;
        if (farthest > at) {
            low = at + 1;
            if (farthest < high) high = farthest;
        } else {
            high = at - 1;
            if (farthest > low) low = farthest;
        }
    }
    return SEGMENT_ABSENT;
}

static bool reaches(const struct bisection *b, int64_t end_offset, int64_t last_ms)
{
    return end_offset > b->offset && last_ms >= b->search->store_ms;
}

/* Returns the roundest binary number in the range, so that all searches read the same tables. */
static size_t choose_middle(size_t low, size_t high)
{
    while (high && (high & (high - 1)) >= low)
        high &= high - 1;
    return high;
}

static enum segment_result bisect(const struct manifest *m, struct bisection *b,
                                  const struct tier_segment **out)
{
    size_t high = manifest_seek(m, b->row.segment);
    while (b->low < high && reaches(b, b->row.before_end, b->row.before_ms)) {
        struct queue_row row;
        size_t at = b->tries_low ? b->low : choose_middle(b->low + 1, high) - 1;
        *out = &m->segments[at];
        enum segment_result result = read_row(b->search, *out, b->row.serial, &row);
        if (result == SEGMENT_UNREAD || result == SEGMENT_CORRUPT) return result;
        if (result == SEGMENT_FOUND && reaches(b, row.end_offset, row.last_ms))
            b->row = row;
        else
            b->low = at + 1;
        high = manifest_seek(m, b->row.segment);
        b->tries_low = false;
    }
    if (high < b->low) high = b->low;
    if (high >= m->segment_count) return SEGMENT_ABSENT;
    *out = &m->segments[high];
    return SEGMENT_FOUND;
}

static struct search_hint *hints_of(struct tier *t, int64_t serial)
{
    if (!t->hints)
        t->hints = memory_table_add(must_zero(sizeof *t->hints * HINTED_QUEUES * HINTS_PER_QUEUE));
    return t->hints + serial % HINTED_QUEUES * HINTS_PER_QUEUE;
}

/* Returns the hint that the result replaces. */
static size_t use_hints(const struct manifest *m, const struct search_hint *hints,
                        struct bisection *b)
{
    for (size_t i = 0; i < HINTS_PER_QUEUE; i++) {
        const struct search_hint *hint = &hints[i];
        if (hint->serial != b->row.serial || !hint->end_offset) continue;
        if (b->offset >= hint->before_end && b->offset < hint->end_offset) {
            b->row.before_end = hint->before_end;
            b->row.end_offset = hint->end_offset;
            b->row.segment = hint->segment;
            return i;
        }
        if (b->offset != hint->end_offset) continue;
        size_t next = manifest_seek(m, hint->segment);
        if (next < m->segment_count && m->segments[next].id.log_start == hint->segment) next++;
        if (next > b->low) b->low = next;
        b->tries_low = true;
    }
    return HINTS_PER_QUEUE - 1;
}

enum segment_result tier_search(struct store *s, struct tier_search *search,
                                const struct tier_segment **out, int64_t *out_end)
{
    const struct manifest_topic *topic = find_topic(s, search->topic);
    if (!topic) return SEGMENT_ABSENT;
    const struct manifest *m = s->tier->manifest;
    const struct manifest_queue *q = manifest_find_queue(m, topic, search->queue_id);
    if (!q) return SEGMENT_ABSENT;
    struct bisection b = {search, search->queue_offset, q->row, manifest_seek(m, topic->kept_from)};
    if (b.offset < q->min_offset) b.offset = q->min_offset;
    if (!reaches(&b, q->row.end_offset, q->row.last_ms)) return SEGMENT_ABSENT;
    bool is_by_offset = search->store_ms <= 0;
    struct search_hint *hints = hints_of(s->tier, q->row.serial);
    b.tries_low = is_by_offset && b.offset == q->min_offset;
    size_t replaced = is_by_offset ? use_hints(m, hints, &b) : HINTS_PER_QUEUE - 1;
    enum segment_result result = bisect(m, &b, out);
    if (result != SEGMENT_FOUND) return result;
    memmove(hints + 1, hints, replaced * sizeof *hints);
    *hints = (struct search_hint){b.row.serial, b.row.before_end, b.row.end_offset, b.row.segment};
    *out_end = b.row.end_offset;
    return SEGMENT_FOUND;
}
