#include "store/state.h"

#include "base/log.h"
#include "codec/stored/record.h"
#include "store/queue/queue_tail.h"

#include <inttypes.h>

enum { PAUSE_MS = 1000, ENTRIES_OF_TURN = 2048 };

struct searched_gap {
    const struct consume_queue *queue;
    int64_t from, to;
    bool in_vain;        /* for some of its entries */
};

static struct searched_gap *searched_at(const struct mend *m, size_t at) { return (struct searched_gap *)(void *)(m->searched.p + at); }

static bool was_searched(const struct mend *m, const struct consume_queue *q, int64_t entry, bool in_vain)
{
    for (size_t at = 0; at < m->searched.n; at += sizeof(struct searched_gap)) {
        const struct searched_gap *g = searched_at(m, at);
        if (g->queue == q && entry >= g->from && entry < g->to && (g->in_vain || !in_vain)) return true;
    }
    return false;
}

/* --- what was found goes into the queue --- */

static const struct queue_entry *found_of(const struct gap *g) { return (const struct queue_entry *)(const void *)g->found.p; }
static size_t found_count(const struct gap *g) { return g->found.n / sizeof(struct queue_entry); }

/* Each where its offset says. */
static err_t put_singles(struct consume_queue *q, const struct gap *g, size_t first, size_t end)
{
    const struct queue_entry *found = found_of(g);
    err_t e = NULL;
    for (size_t i = first, n = 1; i < end && !e; i += n, n = 1) {
        int64_t at = found[i].queue_offset;
        if (at < g->from || at >= g->to) continue;
        while (i + n < end && found[i + n].queue_offset == at + (int64_t)n && found[i + n].queue_offset < g->to) n++;
        e = consume_queue_overwrite(q, at, &found[i], n);
    }
    return e;
}

/* These say their offsets themselves, so they close up to the end of the gap; the first one may be in its place still. */
static err_t put_batches(struct consume_queue *q, const struct gap *g, size_t first, size_t end)
{
    size_t count = found_count(g), room = (size_t)(g->to - g->from), left_out = (count > room ? count - room : 0) + g->begins_sound;
    if (first < left_out) first = left_out;
    return first < end ? consume_queue_overwrite(q, g->to - (int64_t)(count - first), found_of(g) + first, end - first) : NULL;
}

/* A lost file has megabytes of entries: other clients get their turns in between. */
static err_t put_some(struct mend *m)
{
    size_t first = m->put, left = found_count(&m->gap) - first;
    m->put += left < ENTRIES_OF_TURN ? left : ENTRIES_OF_TURN;
    err_t e = first ? NULL : consume_queue_make_files(m->queue, m->gap.from, m->gap.to);
    return e ? e : (m->queue->kind == QUEUE_OF_BATCHES ? put_batches : put_singles)(m->queue, &m->gap, first, m->put);
}

static void tell_mended(const struct consume_queue *q, const struct gap *g)
{
    size_t count = found_count(g);
    log_warn("store.queue_mended topic=\"%.*s\" queue=%d first=%" PRId64 " end=%" PRId64
             " found=%zu text=\"%s\"", SLICE_ARG(q->topic->name), q->queue_id, g->from, g->to,
             count, (int64_t)count < g->to - g->from
             ? "rebuilt consume queue entries; those without a record in the commit log are skipped"
             : "rebuilt consume queue entries from the commit log");
}

/* Each entry of the gap was found. */
static bool is_closed(const struct consume_queue *q, const struct gap *g)
{
    int64_t next = g->from;
    for (size_t i = 0; i < found_count(g); i++) next += q->kind == QUEUE_OF_BATCHES || found_of(g)[i].queue_offset == next;
    return next >= g->to;
}

/* --- one search --- */

static void let_readers_go(void *store) { cold_mended(&((struct store *)store)->cold); }

static void complain(struct mend *m, err_t e)
{
    if (!m->complained)
        log_error("store.queue_unreadable topic=\"%.*s\" queue=%d entry=%" PRId64 " why=\"%s\" "
                  "text=\"consumers of this queue wait; retrying each second; check the disk and "
                  "the open-file limit\"", SLICE_ARG(m->queue->topic->name), m->queue->queue_id,
                  m->gap.around, err_text(e));
    m->complained = true;
    err_free(e);
}

/* Takes e. False when readers would be back at once, for the same entry. */
static bool take_result(struct mend *m, err_t e)
{
    if (e) {
        complain(m, e);
        return false;
    }
    m->complained = false;
    tell_mended(m->queue, &m->gap);
    struct searched_gap searched = {m->queue, m->gap.from, m->gap.to, !is_closed(m->queue, &m->gap)};
    if (was_searched(m, m->queue, m->gap.around, searched.in_vain)) return false;
    buf_put(&m->searched, &searched, sizeof searched);
    return true;
}

/* Thread: worker. Between two parts of what it found the job only lets a turn pass. */
static void search(struct work *w)
{
    struct mend *m = LIST_OWNER(w, struct mend, work);
    if (!m->put) m->e = gap_search(&m->gap);
}

static void search_ended(struct work *w)
{
    struct store *s = LIST_OWNER(w, struct store, mend.work);
    struct mend *m = &s->mend;
    if (m->queue && !m->e) m->e = put_some(m);
    if (m->queue && !m->e && m->put < found_count(&m->gap)) {
        tasks_work(s->tasks, w);
        return;
    }
    bool go_on = true;
    if (m->queue) go_on = take_result(m, m->e);
    else err_drop(m->e, "these entries are no longer needed");
    m->queue = NULL;
    m->running = false;
    m->put = 0;
    buf_done(&m->gap.found);
    if (s->closed) store_job_ended(s);
    else if (go_on) let_readers_go(s);
    else timer_start(s->tasks, &m->pause, PAUSE_MS);
}

/* Who meets another gap meanwhile waits too, and meets it again. */
static void meet(struct store *s, struct consume_queue *q, int64_t entry)
{
    struct mend *m = &s->mend;
    if (s->closed || store_is_cold(s) || entry >= queue_stored_end(q)) return;
    cold_meet_gap(&s->cold);
    if (m->running || m->pause.armed) return;
    int64_t log_first = commit_log_first(&s->log), deleted = deleted_topics_end(&s->deleted_topics, q->topic->name);
    int64_t log_end = q->tail.n ? queue_tail_get(q, queue_stored_end(q)).log_offset : s->visible;
    m->queue = q;
    m->gap = (struct gap){
        .queue = consume_queue_snapshot(q), .files = q->files, .folders = &s->log_folders, .delay_levels = s->options.delay_levels,
        .log_file_bytes = s->options.log_file_bytes, .log_first = deleted > log_first ? deleted : log_first, .log_end = log_end, .around = entry,
    };
    m->running = true;
    tasks_work(s->tasks, &m->work);
}

static void give_up(struct mend *m)
{
    m->queue = NULL;
    atomic_store(&m->gap.stop, true);
}

/* --- readers --- */

bool mend_find(struct store *s, struct consume_queue *q, int64_t entry, struct queue_entry e, struct slice *out)
{
    if (commit_log_find(&s->log, e.log_offset, e.size, out)) return true;
    bool blames_record = entry >= queue_stored_end(q) ||
                         damage_has_record(&s->log.damage, e.log_offset) ||
                         was_searched(&s->mend, q, entry, false);
    bool names_record = queue_entry_is_written(e) && !queue_entry_is_filler(e);
    if (names_record && repair_holds_reader(s, e.log_offset, blames_record)) return false;
    if (!blames_record) meet(s, q, entry);
    return false;
}

void mend_hole(struct store *s, struct consume_queue *q, int64_t entry, int64_t next_log_offset)
{
    if (!s->replication.repair.enabled || s->cold.waits) return;
    if (repair_holds_reader_before(s, next_log_offset)) return;
    if (!was_searched(&s->mend, q, entry, false)) meet(s, q, entry);
}

/* Records of this run are served without a look at them, so no older entry may point there. */
static bool can_be(const struct store *s, const struct consume_queue *q, int64_t entry, struct queue_entry e)
{
    int64_t log_end = entry < q->inherited ? s->log.checked_below : s->log.written;
    return (queue_entry_is_written(e) && e.size >= RECORD_SMALLEST && e.log_offset <= log_end - e.size) || queue_entry_is_filler(e);
}

size_t mend_read(struct store *s, struct consume_queue *q, int64_t from, size_t n, struct queue_entry *out)
{
    size_t got = consume_queue_read(q, from, n, out);
    if (!got) meet(s, q, from);
    for (size_t i = 0; i < got; i++) {
        int64_t entry = from + (int64_t)i;
        if (can_be(s, q, entry, out[i])) continue;
        out[i] = (struct queue_entry){0};
        if (store_doubts_queues(s) || was_searched(&s->mend, q, entry, true)) continue;
        meet(s, q, entry);
        return 0;
    }
    return got == n && n > 1 ? n - 1 : got;   /* a gap may begin in the tag of the last one: only the next one tells */
}

/* --- begin and end --- */

void mend_init(struct store *s)
{
    s->mend.work = (struct work){.run = search, .done = search_ended};
    timer_init(&s->mend.pause, let_readers_go, s);
}

void mend_forget_deleted(struct mend *m)
{
    size_t kept = 0;
    for (size_t at = 0; at < m->searched.n; at += sizeof(struct searched_gap)) {
        *searched_at(m, kept) = *searched_at(m, at);
        if (!searched_at(m, kept)->queue->deleted) kept += sizeof(struct searched_gap);
    }
    m->searched.n = kept;
    if (m->queue && m->queue->deleted) give_up(m);
}

void mend_forget_searches(struct mend *m) { buf_clear(&m->searched); }

void mend_stop(struct store *s)
{
    timer_stop(s->tasks, &s->mend.pause);
    give_up(&s->mend);
}

void mend_done(struct mend *m) { buf_done(&m->searched); }
