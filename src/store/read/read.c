#include "store/state.h"

#include "base/clamped.h"
#include "codec/lmq.h"
#include "codec/stored/record.h"
#include "store/compaction/compaction.h"
#include "store/tier/read/reader.h"

#include <assert.h>

enum { ENTRIES_AT_ONCE = KNOWN_MAX };

static int64_t min_of(struct store *s, struct consume_queue *q)
{
    int64_t log_first = commit_log_first(&s->log);
    if (store_doubts_queues(s) && q->min_log_first != log_first) return q->first > 0 ? q->first : 0;   /* not to be told from what is too old */
    return consume_queue_min(q, log_first);
}

/* While a queue is in doubt or unreadable, min_of() includes entries whose log file is gone. The tier then serves all that it has. */
static int64_t skip_tiered(struct store *s, const struct consume_queue *q, int64_t min)
{
    struct tier_queue tiered;
    if (tier_hides_topic(s, q->topic->name)) return consume_queue_max(q);
    return tier_find_queue(s, q->topic->name, q->queue_id, &tiered) && tiered.end_offset > min ? tiered.end_offset : min;
}

/* Returns whether the queue has offsets that only the tier can serve. Local messages that have expired take the older ones with them. */
static bool find_tier_range(struct store *s, struct slice topic, int32_t queue_id, struct tier_range *out)
{
    if (usually(!s->tier) || (s->compaction && compaction_first(s->compaction, topic, queue_id) >= 0)) return false;
    struct consume_queue *q = queues_find(&s->queues, topic, queue_id);
    if (!q) return tier_range_of(s, topic, queue_id, 0, 0, out);
    int64_t min = min_of(s, q), max = consume_queue_max(q);
    bool knows_min = q->min_log_first == commit_log_first(&s->log);
    if (knows_min && q->expired_below > q->min) return false;
    if (!knows_min && !store_is_cold(s)) min = skip_tiered(s, q, min);
    return tier_range_of(s, topic, queue_id, min, max, out);
}

bool store_needs_tier(const struct store *s) { return s->cold.met_tier; }

static int64_t local_min_offset(struct store *s, struct slice topic, int32_t queue_id)
{
    struct consume_queue *q = queues_find(&s->queues, topic, queue_id);
    int64_t kept = s->compaction ? compaction_first(s->compaction, topic, queue_id) : -1;
    return !q ? 0 : kept >= 0 ? kept : min_of(s, q);
}

int64_t store_min_offset(struct store *s, struct slice topic, int32_t queue_id)
{
    struct tier_range range;
    return find_tier_range(s, topic, queue_id, &range) ? range.queue.min_offset : local_min_offset(s, topic, queue_id);
}

int64_t store_local_min_offset(struct store *s, struct slice topic, int32_t queue_id)
{
    struct tier_range range;
    return find_tier_range(s, topic, queue_id, &range) ? range.local_min : local_min_offset(s, topic, queue_id);
}

int64_t store_max_offset(struct store *s, struct slice topic, int32_t queue_id)
{
    struct consume_queue *q = queues_find(&s->queues, topic, queue_id);
    struct tier_queue tiered;
    int64_t max = q ? consume_queue_max(q) : 0;
    return !max && s->tier && tier_find_queue(s, topic, queue_id, &tiered) ? tiered.end_offset : max;
}

int64_t store_next_offset(struct store *s, struct slice topic, int32_t queue_id)
{
    struct consume_queue *q = queues_find(&s->queues, topic, queue_id);
    return q ? q->next : 0;
}

int64_t store_topic_end(struct store *s, struct slice topic)
{
    struct queue_topic *t = map_get(&s->queues.topics, topic);
    int64_t newest = -1;
    if (!t) return newest;
    LIST_EACH(&t->queues, node) {
        struct queue_entry last;
        if (!consume_queue_last(LIST_OWNER(node, struct consume_queue, in_topic), &last)) continue;
        bool has_record = queue_entry_is_written(last) && !queue_entry_is_filler(last);
        if (has_record && last.log_offset > newest) newest = last.log_offset;
    }
    return newest;
}

/* --- reading a run of messages --- */

struct reading {
    struct store *s;
    struct consume_queue *q;
    const struct read_request *r;
    struct read_result *out;
    struct slice trusted; /* See commit_log_trusted(). */
    int64_t trusted_from;
    int32_t scanned;
    bool gone;          /* an entry's record was not there */
    bool matched_none;  /* an entry did not match */
    bool withheld;      /* an entry was lost after a sync that failed: it is there again after the next start */
};

static enum read_status check_range(const struct read_request *r, struct read_result *out)
{
    if (out->max_offset == 0) {
        out->next_offset = 0;
        return READ_QUEUE_EMPTY;
    }
    if (r->offset < out->min_offset) {
        out->next_offset = out->min_offset;
        return READ_OFFSET_TOO_SMALL;
    }
    if (r->offset == out->max_offset) return READ_OFFSET_AT_END;
    if (r->offset > out->max_offset) {
        out->next_offset = out->max_offset;
        return READ_OFFSET_PAST_END;
    }
    return READ_FOUND;
}

static bool is_full(const struct reading *g, const struct queue_entry *e)
{
    size_t more = e->size > 0 ? (size_t)e->size : 0;
    if (g->out->messages == 0) return false;
    return g->out->messages + e->count > g->r->max_messages || g->out->bytes + more > (size_t)g->r->max_bytes;
}

/* Adds a record; false when there is no slice left for it. */
static bool add_record(struct reading *g, int64_t at, int32_t messages, struct slice record)
{
    struct read_result *out = g->out;
    struct pinned *last = out->slices ? &out->slice[out->slices - 1] : NULL;
    if (last && last->bytes.p + last->bytes.n == record.p) {   /* of one file, since a blank lies between two (S4) */
        last->bytes.n += record.n;
    } else {
        if (out->slices == READ_SLICES_MAX) return false;
        commit_log_pin(&g->s->log, at, record, &out->slice[out->slices++]);
    }
    out->messages += messages;
    out->bytes += record.n;
    out->behind_bytes = g->s->visible - at - (int64_t)record.n;
    out->far_behind = out->behind_bytes > g->s->recent_bytes;
    return true;
}

/* S9. Of a light queue the record states the offset elsewhere. */
static bool is_hole(struct reading *g, int64_t offset, struct queue_entry e, struct slice record)
{
    if (commit_log_wrote(&g->s->log, e.log_offset)) return false;
    if (!name_is_lmq(g->q->topic->name) && record_queue_offset(record.p) == offset) return false;
    if (g->q->kind == QUEUE_OF_BATCHES) return false;   /* its holes are gaps */
    struct queue_entry next;
    return consume_queue_get(g->q, offset + 1, &next) && next.log_offset == e.log_offset && next.size == e.size;
}

static bool find_trusted(const struct reading *g, const struct queue_entry *e, struct slice *out)
{
    if (e->size < RECORD_SMALLEST || e->log_offset < g->trusted_from) return false;
    int64_t at = e->log_offset - g->trusted_from;
    if (at > (int64_t)g->trusted.n - e->size) return false;
    *out = slice_of(g->trusted.p + at, (size_t)e->size);
    return true;
}

/* True to go on with the next entry. */
static bool read_entry(struct reading *g, int64_t number, struct queue_entry e)
{
    const struct read_filter *f = g->r->filter;
    struct slice record;
    g->withheld = store_doubts_queues(g->s) && !queue_entry_is_written(e);
    if (g->withheld) return false;
    if (is_full(g, &e) || (f && f->enough && *f->enough)) return false;
    if (f && f->entry && !f->entry(f->ctx, consume_queue_tag_hash(g->q, e))) {
        g->matched_none = true;
        return true;
    }
    bool found = find_trusted(g, &e, &record) || mend_find(g->s, g->q, number, e, &record);
    if (found && rarely(is_hole(g, e.queue_offset, e, record))) {
        found = false;
        mend_hole(g->s, g->q, number, e.log_offset);
    }
    if (store_is_cold(g->s)) return false;
    if (!found) {
        g->gone = true;
        return true;
    }
    if (f && f->record && !f->record(f->ctx, record)) {
        g->matched_none = true;
        return true;
    }
    return add_record(g, e.log_offset, e.count > 0 ? e.count : 1, record);
}

/* Lists the records of these entries that would fill the reply, without reading anything. So it
 * misses those whose tag is in a ConsumeQueueExt file, which costs only time. */
static size_t list_wanted(struct reading *g, const struct queue_entry *entries, size_t n, struct scattered_record *out)
{
    const struct read_filter *f = g->r->filter;
    int64_t messages = g->out->messages, bytes = (int64_t)g->out->bytes;
    size_t count = 0;
    for (const struct queue_entry *e = entries; e < entries + n && messages < g->r->max_messages; e++) {
        if (f && f->entry && !f->entry(f->ctx, e->tag_hash)) continue;
        struct mapped_file *file = commit_log_file_of(&g->s->log, e->log_offset, e->size);
        if (!file) continue;
        bytes += e->size;
        if (messages && bytes > g->r->max_bytes) break;
        messages += e->count > 0 ? e->count : 1;
        out[count++] = (struct scattered_record){file, e->log_offset, (size_t)e->size};
    }
    return count;
}

/* Among many queues, asking the kernel about each record would cost more than sending it. Among
 * few, the records are so close that one check covers them all. */
static void check_together(struct reading *g, const struct queue_entry *entries, size_t n)
{
    enum { WORTHWHILE = 3 };
    struct scattered_record wanted[ENTRIES_AT_ONCE];
    if (n < WORTHWHILE || g->r->max_messages < WORTHWHILE) return;
    if ((uint64_t)entries[n - 1].log_offset - (uint64_t)entries[0].log_offset < (n - 1) * NEAR_BYTES) {
        g->trusted_from = entries[0].log_offset;
        g->trusted = commit_log_trusted(&g->s->log, g->trusted_from, clamped_plus(entries[n - 1].log_offset, entries[n - 1].size));
        return;
    }
    cold_check_together(&g->s->cold, wanted, list_wanted(g, entries, n, wanted));
}

/* The read stopped at the record of the first of these entries. If that is cold and nothing goes
 * out, one job fetches the records for a whole reply. */
static void want_rest(struct reading *g, const struct queue_entry *entries, size_t n)
{
    struct scattered_record wanted[ENTRIES_AT_ONCE];
    if (g->out->messages || !store_is_cold(g->s)) return;
    size_t count = list_wanted(g, entries, n, wanted);
    for (size_t i = 0; i < count; i++) cold_want_also(&g->s->cold, wanted[i].file, wanted[i].at, (int64_t)wanted[i].bytes);
}

static void read_entries(struct reading *g)
{
    struct queue_entry entries[ENTRIES_AT_ONCE];
    int64_t at = g->r->offset;
    while (at < g->q->end && g->scanned < g->r->max_scan) {
        int64_t want = g->r->max_scan - g->scanned;
        /* Unless a filter skips some, the first entries fill the reply. One more shows that it is full, and mend_read() withholds the last. */
        if (!g->scanned && g->r->max_messages > 0 && want - 2 > g->r->max_messages) want = g->r->max_messages + 2;
        size_t n = mend_read(g->s, g->q, at, want < ENTRIES_AT_ONCE ? (size_t)want : ENTRIES_AT_ONCE, entries);
        check_together(g, entries, n);
        for (size_t i = 0; i < n; i++, at++, g->scanned++) {
            g->out->next_offset = at;
            if (read_entry(g, at, entries[i])) continue;
            want_rest(g, entries + i, n - i);
            return;
        }
        if (!n || store_is_cold(g->s)) return;
        g->out->next_offset = at;
    }
}

/* Where to read on behind an entry of batches: behind its messages. Where those of a later one begin before that, one of the two is
 * damaged; the offset that comes first passes over nothing. */
static int64_t offset_behind(struct reading *g, int64_t offset, const struct queue_entry *e, int64_t number)
{
    struct queue_entry next[2];
    int64_t end = g->out->max_offset;
    if (!queue_entry_is_written(*e)) return offset;
    if (queue_entry_end(*e) > offset && queue_entry_end(*e) < end) end = queue_entry_end(*e);
    for (size_t i = 0, n = consume_queue_read(g->q, number + 1, 2, next); i < n; i++)
        if (next[i].queue_offset > offset && next[i].queue_offset < end) end = next[i].queue_offset;
    return end;
}

/* A record with the message asked for is given whole: whoever reads it unwraps it. */
static void read_batches(struct reading *g)
{
    struct queue_entry entries[ENTRIES_AT_ONCE];
    int64_t number = consume_queue_seek(g->q, g->r->offset);
    if (store_is_cold(g->s)) return;
    while (number < g->q->end && g->out->next_offset - g->r->offset < g->r->max_scan) {
        size_t n = mend_read(g->s, g->q, number, ENTRIES_AT_ONCE, entries);
        check_together(g, entries, n);
        for (size_t i = 0; i < n && g->out->next_offset - g->r->offset < g->r->max_scan; i++, number++) {
            if (!read_entry(g, number, entries[i])) {
                want_rest(g, entries + i, n - i);
                return;
            }
            g->out->next_offset = offset_behind(g, g->out->next_offset, &entries[i], number);
        }
        if (!n || store_is_cold(g->s)) return;
    }
    if (number >= g->q->end) g->out->next_offset = g->out->max_offset;
}

/* What goes out, or was judged, is settled: what was not in memory behind it is the next read's. */
static void settle(struct store *s, const struct read_request *r, const struct read_result *out)
{
    bool judged = r->filter && r->filter->record && out->next_offset > r->offset;
    if (out->messages || judged) cold_forget(&s->cold);
    s->counts.read_messages += (uint64_t)out->messages;
}

static void read_local(struct store *s, const struct read_request *r, struct read_result *out)
{
    struct consume_queue *q = queues_find(&s->queues, r->topic, r->queue_id);
    if (!q) return;
    out->next_offset = r->offset;
    out->min_offset = min_of(s, q);
    if (store_is_cold(s)) return;
    out->max_offset = consume_queue_max(q);
    struct read_request rest = *r;
    if (s->compaction && compaction_read(s->compaction, q, &rest, out)) {
        settle(s, &rest, out);
        return;
    }
    r = &rest;
    out->status = check_range(r, out);
    if (out->status != READ_FOUND) return;
    struct reading g = {.s = s, .q = q, .r = r, .out = out};
    if (q->kind == QUEUE_OF_BATCHES) read_batches(&g);
    else read_entries(&g);
    cold_check_together(&s->cold, NULL, 0);
    settle(s, r, out);
    if (!out->messages && g.withheld) out->status = READ_OFFSET_AT_END;   /* who waits there loses nothing; who went on would */
    else if (!out->messages) out->status = g.gone && !g.matched_none ? READ_MESSAGE_GONE : READ_NO_MATCH;
}

static void read_with_tier(struct store *s, const struct read_request *r, struct read_result *out)
{
    struct tier_range range;
    if (!find_tier_range(s, r->topic, r->queue_id, &range)) {
        /* A consumer with an offset in an unknown queue must not be sent back to 0. */
        if (r->offset > 0 && tier_hides_topic(s, r->topic) && !store_max_offset(s, r->topic, r->queue_id))
            tier_read(s, &(struct tier_range){.is_blind = true}, r, out);
        else read_local(s, r, out);
        return;
    }
    out->next_offset = r->offset;
    out->min_offset = range.queue.min_offset;
    out->max_offset = range.max_offset;
    if (store_is_cold(s)) return;
    out->status = check_range(r, out);
    if (out->status != READ_FOUND) return;
    if (r->offset < range.local_min) {
        tier_read(s, &range, r, out);
        s->counts.read_messages += (uint64_t)out->messages;
        return;
    }
    read_local(s, r, out);
    out->min_offset = range.queue.min_offset;
}

/* Entries that could not be written yet will follow, so a reader that is past them keeps its offset. */
static void await_unwritten(struct store *s, const struct read_request *r, struct read_result *out)
{
    if (r->offset <= 0 || r->offset > store_next_offset(s, r->topic, r->queue_id)) return;
    out->status = READ_OFFSET_AT_END;
    out->next_offset = r->offset;
}

void store_read(struct store *s, const struct read_request *r, struct read_result *out)
{
    assert_on_loop(s->tasks);
    memset(out, 0, offsetof(struct read_result, slice));
    out->status = READ_NO_QUEUE;
    s->counts.reads++;
    if (rarely(s->tier)) read_with_tier(s, r, out);
    else read_local(s, r, out);
    if (out->status == READ_QUEUE_EMPTY || out->status == READ_OFFSET_PAST_END) await_unwritten(s, r, out);
}

void read_result_release(struct read_result *r)
{
    for (size_t i = 0; i < r->slices; i++) pin_release(&r->slice[i]);
    r->slices = 0;
}

size_t store_entries(struct store *s, struct slice topic, int32_t queue_id, int64_t from, size_t n, struct store_entry *out)
{
    assert_on_loop(s->tasks);
    struct queue_entry entries[ENTRIES_AT_ONCE];
    struct consume_queue *q = queues_find(&s->queues, topic, queue_id);
    size_t count = 0;
    struct tier_range range;
    if (find_tier_range(s, topic, queue_id, &range) && from < range.local_min) {
        count = tier_read_entries(s, &range, from, n, out);
        if (count || store_is_cold(s)) return count;
        from = range.local_min;
    }
    if (s->tier && store_is_cold(s)) return 0;
    if (!q || q->kind != QUEUE_OF_SINGLES || q->first < 0 || !n) return 0;
    for (int64_t at = from > q->first ? from : q->first; at < q->end && !count;) {
        size_t got = mend_read(s, q, at, n < ENTRIES_AT_ONCE ? n : ENTRIES_AT_ONCE, entries);
        for (size_t i = 0; i < got; i++) {
            if (!queue_entry_is_written(entries[i]) && store_doubts_queues(s)) return count;
            if (!queue_entry_is_written(entries[i]) || queue_entry_is_filler(entries[i])) continue;
            out[count++] = (struct store_entry){at + (int64_t)i, entries[i].log_offset, entries[i].size, consume_queue_tag_hash(q, entries[i])};
        }
        if (!got || store_is_cold(s)) return 0;
        at += (int64_t)got;
    }
    return count;
}

err_t store_record_at(struct store *s, int64_t log_offset, struct pinned *out)
{
    assert_on_loop(s->tasks);
    struct message m;
    struct slice record;
    bool hidden = s->replication.gated && log_offset >= s->visible;
    bool is_tiered = s->tier && log_offset >= 0 && log_offset < commit_log_first(&s->log);
    if (is_tiered && tier_read_record(s, log_offset, out)) return NULL;
    if (hidden || is_tiered || !commit_log_read(&s->log, log_offset, &m, &record)) {
        if (!hidden && !is_tiered) repair_hold_lookup(s, log_offset);
        return err_new(store_is_cold(s) ? ERR_NOT_IN_MEMORY : ERR_NOT_FOUND,
                       "no message starts at commit log offset %lld", (long long)log_offset);
    }
    commit_log_pin(&s->log, log_offset, record, out);
    return NULL;
}

err_t store_oldest_record(struct store *s, struct pinned *out)
{
    int64_t first = commit_log_first(&s->log);
    err_t e = store_record_at(s, first, out);
    if (first > 0 || err_code(e) != ERR_NOT_FOUND) return e;
    err_drop(e, "the first file may have ended before its first record (S32)");
    return store_record_at(s, s->options.log_file_bytes, out);
}

bool store_is_recent(struct store *s, struct slice topic, int32_t queue_id, int64_t queue_offset)
{
    struct consume_queue *q = queues_find(&s->queues, topic, queue_id);
    struct queue_entry e;
    if (!q || !consume_queue_get(q, consume_queue_seek(q, queue_offset), &e)) return false;
    if (s->tier && queue_offset < store_local_min_offset(s, topic, queue_id)) return false;
    return !queue_entry_is_written(e) || s->visible - e.log_offset <= s->recent_bytes;   /* S20 */
}

/* --- by time --- */

/* Store time of an entry; -1 when its record is not there. */
static int64_t time_at(struct store *s, struct consume_queue *q, int64_t at)
{
    struct queue_entry e;
    struct slice record;
    if (!consume_queue_get(q, at, &e) || !commit_log_find(&s->log, e.log_offset, e.size, &record)) return -1;
    return record_store_ms(record.p);
}

/* The same, or that of the next entry below `end` that has one; INT64_MAX when there is none. */
static int64_t time_from(struct store *s, struct consume_queue *q, int64_t at, int64_t end)
{
    for (; at < end; at++) {
        int64_t ms = time_at(s, q, at);
        if (ms >= 0 || store_is_cold(s)) return ms;
    }
    return INT64_MAX;
}

int64_t store_time_of(struct store *s, struct slice topic, int32_t queue_id, int64_t queue_offset)
{
    struct consume_queue *q = queues_find(&s->queues, topic, queue_id);
    struct tier_range range;
    struct queue_entry e;
    if (find_tier_range(s, topic, queue_id, &range) && queue_offset < range.local_min)
        return queue_offset >= range.queue.min_offset && tier_entry_at(s, &range, queue_offset, &e) ? e.store_ms : -1;
    return q ? time_at(s, q, consume_queue_seek(q, queue_offset)) : -1;
}

int64_t store_time_near(struct store *s, struct slice topic, int32_t queue_id, int64_t queue_offset)
{
    struct tier_range range;
    if (find_tier_range(s, topic, queue_id, &range) && queue_offset < range.local_min) return tier_estimate_time(&range, queue_offset);
    return store_time_of(s, topic, queue_id, queue_offset);
}

/* First entry whose time is at least store_ms. */
static int64_t first_not_before(struct store *s, struct consume_queue *q, int64_t min, int64_t store_ms)
{
    int64_t low = min, high = q->end;
    while (low < high && !store_is_cold(s)) {
        int64_t middle = low + (high - low) / 2;
        if (time_from(s, q, middle, high) >= store_ms) high = middle;
        else low = middle + 1;
    }
    return low;
}

static int64_t entry_by_time(struct store *s, struct consume_queue *q, int64_t store_ms, enum time_boundary b)
{
    int64_t min = consume_queue_min_entry(q, commit_log_first(&s->log));
    if (b == BOUNDARY_LOWER) return first_not_before(s, q, min, store_ms);
    int64_t behind = store_ms == INT64_MAX ? q->end : first_not_before(s, q, min, store_ms + 1);
    return behind > min ? behind - 1 : min;
}

/* Returns false if the answer lies in the local log. */
static bool find_time_in_tier(struct store *s, struct consume_queue *q, const struct tier_range *range, int64_t store_ms,
                              enum time_boundary b, int64_t *out)
{
    int64_t goal_ms = b == BOUNDARY_UPPER ? clamped_plus(store_ms, 1) : store_ms;
    if (q && time_from(s, q, consume_queue_min_entry(q, commit_log_first(&s->log)), q->end) < goal_ms) return false;
    bool has_batches = range->queue.kind == QUEUE_OF_BATCHES;
    int64_t offset = tier_offset_by_time(s, range, goal_ms);
    bool steps_back = b == BOUNDARY_UPPER || (has_batches && offset == range->max_offset);
    if (steps_back && offset > range->queue.min_offset) {
        struct queue_entry e;
        offset = (offset < tier_range_end(range) ? offset : tier_range_end(range)) - 1;
        if (has_batches && tier_entry_at(s, range, offset, &e) && e.queue_offset < offset) offset = e.queue_offset;
    }
    *out = offset;
    return true;
}

int64_t store_offset_by_time(struct store *s, struct slice topic, int32_t queue_id, int64_t store_ms, enum time_boundary b)
{
    assert_on_loop(s->tasks);
    struct consume_queue *q = queues_find(&s->queues, topic, queue_id);
    struct queue_entry e;
    struct tier_range range;
    int64_t offset;
    if (find_tier_range(s, topic, queue_id, &range) && find_time_in_tier(s, q, &range, store_ms, b, &offset)) return offset;
    if (!q || q->end == 0) return 0;
    int64_t number = entry_by_time(s, q, store_ms, b);
    if (q->kind != QUEUE_OF_BATCHES) return number;
    if (number == q->end && number > consume_queue_min_entry(q, commit_log_first(&s->log))) number--;   /* as the original */
    return consume_queue_get(q, number, &e) ? e.queue_offset : consume_queue_max(q);
}
