/* queues.c: merges a topic's queues by store time, forward or backward.
 *
 * Each round reads the queues whose unread messages could come first. A message that finds no room
 * on the page stays unread, and its queue is left alone from then on. So the page has an unbroken
 * part of each queue, and a cursor skips and repeats nothing, wherever a limit ends the call.
 */
#include "admin/message/browse/browse.h"

#include "base/clamped.h"
#include "codec/lmq.h"

#include <assert.h>

enum {
    SCANNED_MAX = 20000,
    BYTES_MAX = 64 << 20, /* Received, and also decompressed. */
    TIME_MAX_MS = 2000,
    UNPACKED_BYTES_MAX = 4 << 20, /* Of the lists of batches' messages in a round. */
    RECORDS_MIN = 4,
};

struct lane {
    int64_t min_offset, max_offset, newest_ms;
    int64_t start;        /* Where this call began; -1 if that is not known. */
    struct rank frontier; /* No unread message comes before it. */
    bool is_closed;
};

static struct lane *lane_of(const struct browse *b, const struct span *span)
{
    return &b->lanes[span - b->scan.spans.items];
}

/* Makes `offset` the boundary between the read and the unread messages. */
static void move_to(const struct browse *b, struct span *span, int64_t offset)
{
    *(b->scan.is_backward ? &span->end : &span->begin) = offset;
}

/* --- the result --- */

static int64_t boundary_of(const struct browse *b, const struct span *span, bool is_backward)
{
    if (is_backward != b->scan.is_backward) return lane_of(b, span)->start;
    return is_backward ? span->end : span->begin;
}

/* The positions of brokers that did not answer are carried over. */
static struct slice make_cursor(struct job *j, const struct browse *b, bool is_backward)
{
    struct cursor known = b->cursor;
    struct buf text = BUF_EMPTY;
    known.is_backward = is_backward;
    known.positions = job_take(j, CURSOR_QUEUES_MAX * sizeof *known.positions);
    if (known.count)
        memcpy(known.positions, b->cursor.positions, known.count * sizeof *known.positions);
    struct cursor all = known;
    for (size_t i = 0; i < b->scan.spans.count; i++) {
        const struct span *span = &b->scan.spans.items[i];
        struct cursor_position *p = cursor_find(&known, span->broker.name, span->queue_id);
        if (lane_of(b, span)->start < 0 || (!p && all.count == CURSOR_QUEUES_MAX)) continue;
        if (!p) p = &all.positions[all.count++];
        *p = (struct cursor_position){span->broker.name, span->queue_id,
                                      boundary_of(b, span, is_backward)};
    }
    cursor_encode(&all, b->scan.topic, &text);
    struct slice kept = job_copy(j, buf_slice(&text));
    buf_done(&text);
    return kept;
}

static void report(struct job *j)
{
    const struct browse *b = j->state;
    bool has_newer = false, has_older = false, has_read = !j->failures.list.count;
    for (size_t i = 0; i < b->scan.spans.count; i++) {
        const struct span *span = &b->scan.spans.items[i];
        const struct lane *lane = lane_of(b, span);
        if (span->is_failed) continue;
        has_read = true;
        has_older |= boundary_of(b, span, true) > lane->min_offset;
        has_newer |= b->scan.is_backward ? lane->start < lane->max_offset && b->to_ms == INT64_MAX
                                         : span->begin < span->end;
    }
    if (!has_read && !b->row_count) {
        message_fail_as_first_failure(j);
        return;
    }
    job_report_absent(j);
    /* A search is not over while a broker is missing, and the cursor has kept its place. */
    has_older |= b->search.text.p && (j->failures.list.count || j->masterless.list.count);
    page_report(j, b, make_cursor(j, b, false),
                has_older ? make_cursor(j, b, true) : (struct slice){0}, has_newer);
    job_end(j);
}

/* --- rounds --- */

static bool is_spent(const struct browse *b)
{
    return (!b->seconds && b->scanned >= SCANNED_MAX) || b->opening.opened_bytes >= BYTES_MAX;
}

static void close_at(const struct browse *b, struct row_source unread)
{
    move_to(b, unread.span, unread.queue_offset + b->scan.is_backward);
    lane_of(b, unread.span)->is_closed = true;
}

static void take_message(struct job *j, struct browse *b, struct span *span, const struct found *f)
{
    const struct message *m = &f->message;
    struct lane *lane = lane_of(b, span);
    if (m->queue_offset < span->begin || m->queue_offset >= span->end) return;
    if (!b->scan.is_backward && m->store_ms > b->to_ms) {
        span->begin = span->end = m->queue_offset;
        lane->is_closed = true;
        return;
    }
    /* A clock that was set back must not reorder a queue. */
    if (rank_is_before(lane->frontier, rank_of(b, m))) lane->frontier = rank_of(b, m);
    if (!page_has_room(b, lane->frontier)) {
        close_at(b, (struct row_source){span, m->queue_offset});
        return;
    }
    b->scanned++;
    move_to(b, span, m->queue_offset + !b->scan.is_backward);
    if (!page_matches(b, m)) return;
    struct row_source dropped = page_add(j, b, f, lane->frontier, span);
    if (dropped.span) close_at(b, dropped);
}

static void take_record(struct job *j, struct browse *b, struct span *span, const struct found *f)
{
    struct founds inner = {0};
    if (!(f->message.sys_flag & SYS_FLAG_INNER_BATCH)) {
        take_message(j, b, span, f);
        return;
    }
    message_unpack(j, &b->opening, f, &inner);
    for (size_t i = 0, n = inner.list.count; i < n && !lane_of(b, span)->is_closed; i++)
        take_message(j, b, span, &inner.list.items[b->scan.is_backward ? n - 1 - i : i]);
}

/* Returns false if a limit has left records for a later round or call. */
static bool take_span(struct job *j, struct browse *b, struct span *span, size_t replies_bytes)
{
    const struct lane *lane = lane_of(b, span);
    if (span->is_failed) return true;
    for (size_t i = 0; i < span->stored.list.count && !lane->is_closed; i++) {
        if (is_spent(b) || job_arena(j)->total > replies_bytes + UNPACKED_BYTES_MAX) return false;
        take_record(j, b, span, &span->stored.list.items[i]);
    }
    if (!lane->is_closed) move_to(b, span, span->reached);
    return true;
}

/* Chooses the spans with the first frontiers, and returns how many are still of interest. */
static size_t choose_spans(struct browse *b)
{
    size_t open = 0, n = 0;
    for (size_t i = 0; i < b->scan.spans.count; i++) {
        struct span *span = &b->scan.spans.items[(i + b->first_span) % b->scan.spans.count];
        struct rank frontier = lane_of(b, span)->frontier;
        if (span->is_failed || span->begin >= span->end || lane_of(b, span)->is_closed) continue;
        if (!page_has_room(b, frontier)) continue;
        open++;
        size_t at = n;
        for (; at && rank_is_before(frontier, lane_of(b, b->chosen[at - 1])->frontier); at--)
            if (at < SCAN_SPANS_MAX) b->chosen[at] = b->chosen[at - 1];
        if (at < SCAN_SPANS_MAX) b->chosen[at] = span;
        n += n < SCAN_SPANS_MAX;
    }
    b->chosen_count = n;
    return open;
}

static void count_progress(struct browse *b)
{
    b->passed = b->remaining = 0;
    for (size_t i = 0; i < b->scan.spans.count; i++) {
        const struct span *span = &b->scan.spans.items[i];
        int64_t start = lane_of(b, span)->start;
        if (start >= 0)
            b->passed = clamped_plus(b->passed,
                                     b->scan.is_backward ? start - span->end : span->begin - start);
        if (span->begin < span->end)
            b->remaining = clamped_plus(b->remaining, span->end - span->begin);
    }
}

/* With --seconds, the limits of bytes and the timeout apply to each round. */
static void renew_limits(struct job *j, struct browse *b)
{
    opening_begin(&b->opening);
    b->scan.received_bytes = 0;
    admin_restart_deadline(j->admin);
    job_progress(j, b->passed, clamped_plus(b->passed, b->remaining));
}

static void take_round(struct job *j);

static void begin_round(struct job *j)
{
    struct browse *b = j->state;
    size_t open = choose_spans(b);
    count_progress(b);
    if (b->seconds) renew_limits(j, b);
    if (!open || is_spent(b) || b->scan.received_bytes >= BYTES_MAX ||
        job_mono_ms(j) > b->stop_mono_ms) {
        report(j);
        return;
    }
    /* Without a filter, each queue's share of the page is nearly all that is needed. */
    bool is_filtered = b->tags.p || b->sql.p || b->search.text.p;
    size_t records = is_filtered ? SCAN_RECORDS_MAX : (size_t)b->limit / open;
    records += RECORDS_MIN;
    b->scan.records = records < SCAN_RECORDS_MAX ? (int32_t)records : SCAN_RECORDS_MAX;
    scan_round(j, &b->scan, b->chosen, b->chosen_count, take_round);
}

static void take_spans(struct job *j)
{
    struct browse *b = j->state;
    size_t replies_bytes = job_arena(j)->total;
    err_t e = page_open(b);
    assert(!e); /* The command has compiled the same text. */
    for (size_t i = 0; i < b->chosen_count; i++)
        if (!take_span(j, b, b->chosen[i], replies_bytes)) break;
    page_close(b);
}

static void end_round(struct job *j)
{
    job_forget(j);
    begin_round(j);
}

static void take_round(struct job *j)
{
    job_compute(j, take_spans, end_round);
}

/* --- where each queue starts --- */

static void start_at(const struct browse *b, struct span *span, int64_t offset)
{
    struct lane *lane = lane_of(b, span);
    if (offset < lane->min_offset) offset = lane->min_offset;
    if (offset > lane->max_offset) offset = lane->max_offset;
    lane->start = offset;
    move_to(b, span, offset);
    if (b->scan.is_backward && offset == lane->max_offset && lane->newest_ms > 0)
        lane->frontier.time = ~lane->newest_ms;
}

static void take_starts(struct job *j)
{
    struct browse *b = j->state;
    struct slice failed = {0};
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        const struct offset_reply_header *h = r->heard.header;
        struct span *span = (struct span *)r->tag;
        span->is_failed = r->code || !h;
        if (!span->is_failed) {
            start_at(b, span, h->offset);
        } else if (!slice_eq(failed, r->broker.address)) {
            job_note_failure(j, r, r->code ? r->text : SLICE("the reply has no offset"));
            failed = r->broker.address;
        }
    }
    int64_t time_ms = admin_options(j->admin)->timeout_ms / 3;
    if (time_ms > TIME_MAX_MS) time_ms = TIME_MAX_MS;
    b->stop_mono_ms = job_mono_ms(j) + (b->seconds ? (int64_t)b->seconds * 1000 : time_ms);
    /* No queue starves when limits end every call of a live tail. */
    b->first_span = (size_t)j->now_ms;
    job_keep(j);
    begin_round(j);
}

static void find_start(struct job *j, struct browse *b, struct span *span)
{
    const struct lane *lane = lane_of(b, span);
    const struct cursor_position *p = cursor_find(&b->cursor, span->broker.name, span->queue_id);
    bool has_none_since = lane->newest_ms > 0 && lane->newest_ms < b->cursor.time_ms;
    if (p) {
        /* An offset past the end means that the topic was created anew. */
        start_at(b, span, p->offset > lane->max_offset ? 0 : p->offset);
    } else if (b->offset >= 0) {
        start_at(b, span, b->offset);
    } else if (b->starts_at_end || has_none_since || lane->min_offset == lane->max_offset) {
        start_at(b, span, lane->max_offset);
    } else if (!b->cursor.time_ms) {
        start_at(b, span, 0);
    } else {
        job_ask_offset_of_time(j, &span->broker, b->scan.topic, span->queue_id, b->cursor.time_ms,
                               span);
    }
}

static bool is_wanted(const struct browse *b, const struct topic_offsets *q)
{
    bool is_sound = q->queue.queue_id >= 0 && q->min_offset >= 0 &&
                    q->max_offset >= q->min_offset && q->max_offset <= CURSOR_OFFSET_MAX;
    return is_sound && (b->queue_id < 0 || q->queue.queue_id == b->queue_id);
}

static err_t add_queues(struct job *j, struct browse *b, const struct reply *r)
{
    struct topic_stats stats;
    if (!job_read(j, r, &topic_stats_bean, &stats)) return NULL;
    for (size_t i = 0; i < stats.queues.count; i++) {
        const struct topic_offsets *q = &stats.queues.items[i];
        size_t count = b->scan.spans.count;
        if (!is_wanted(b, q)) continue;
        struct lane *lane =
            count < CURSOR_QUEUES_MAX
                ? arena_list_add(job_arena(j), (void **)&b->lanes, &count, sizeof *lane)
                : NULL;
        struct span *span = lane ? scan_add(j, &b->scan, &r->broker, q->queue.queue_id) : NULL;
        if (!span)
            return err_new(ERR_USAGE,
                           "the topic has more than %d queues; choose some with --broker-name or "
                           "--queue",
                           CURSOR_QUEUES_MAX);
        span->begin = q->min_offset;
        span->end = q->max_offset;
        *lane = (struct lane){
            q->min_offset, q->max_offset, q->last_update_ms, -1, {INT64_MIN, INT64_MIN}};
    }
    return NULL;
}

static void take_queues(struct job *j)
{
    struct browse *b = j->state;
    err_t e = NULL;
    for (size_t i = 0; !e && i < j->replies.list.count; i++)
        e = add_queues(j, b, j->replies.list.items[i]);
    if (!e && !b->scan.spans.count && !j->failures.list.count)
        e = err_new(ERR_NOT_FOUND,
                    "topic \"%.*s\" has no such queue; 'skylark admin topic describe' lists its "
                    "queues",
                    SLICE_ARG(b->scan.topic));
    if (e) {
        job_fail(j, e);
    } else if (j->failures.list.count == j->replies.list.count) {
        job_end_with(j, &j->replies);
    } else {
        for (size_t i = 0; i < b->scan.spans.count; i++)
            find_start(j, b, &b->scan.spans.items[i]);
        job_wait(j, take_starts);
    }
}

void browse_queues(struct job *j)
{
    const struct browse *b = j->state;
    /* Cursors go by the records' own offsets, which are those of the parent topic. */
    if (name_is_lmq(b->scan.topic)) {
        job_fail(j, err_new(ERR_USAGE, "a light queue cannot be browsed; read it with 'skylark "
                                       "admin printMsg', or browse its parent topic"));
        return;
    }
    job_ask_all_offsets(j, b->scan.topic, take_queues);
}
