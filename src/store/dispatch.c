#include "store/state.h"

#include "base/log.h"
#include "base/memory_budget.h"
#include "store/compaction/compaction.h"

#include <assert.h>
#include <stdlib.h>

enum { ROUNDS_MAX = 16 };   /* answers may lead to appends, these to answers … the loop gets its turn in between */

/* --- queue entries --- */

static void note_arrival(struct store *s, struct consume_queue *q, int64_t first)
{
    struct arrival a = {q, first, consume_queue_max(q)};
    if (a.end > first) buf_put(&s->arrivals, &a, sizeof a);
}

/* `first` is the queue's max offset before this dispatch. */
static err_t write_queue(struct store *s, struct consume_queue *q, int64_t first)
{
    s->unsynced_entry_bytes += (int64_t)q->pending.n;
    err_t e = q->pending.n ? consume_queue_write(q) : NULL;
    consume_queue_count(q);
    note_arrival(s, q, first);
    return e;
}

/* A queue that follows a deleted one needs its file at once. That makes the deletion durable, and
 * keeps a Java broker from dispatching the old records to it. */
static bool may_use_tail(const struct store *s, const struct consume_queue *q)
{
    if (rarely(q->pending.n || q->files->tail_bytes >= memory_budget_cap(TAIL_BYTES_MAX, 4))) return false;
    return usually(q->first >= 0) || (!q->is_replacement && !deleted_topics_end(&s->deleted_topics, q->topic->name));
}

static void put_entry(struct store *s, struct consume_queue *q, const struct waiting_record *r)
{
    struct queue_entry e = {
        .log_offset = r->log_offset, .size = r->size, .count = r->count, .tag_hash = r->tag_hash, .queue_offset = r->queue_offset,
        .store_ms = r->store_ms,
    };
    q->tally.end++;
    q->tally.bytes += r->size;
    if (!journal_is_on(&s->journal) || !may_use_tail(s, q)) {
        consume_queue_put(q, &e);
        return;
    }
    journal_add_entry(&s->journal, q, &e);
    s->unsynced_entry_bytes += queue_kind_entry_bytes(q->kind);
}

static void touch(struct store *s, struct consume_queue *q)
{
    struct arrival a = {.queue = q, .first = consume_queue_max(q)};
    buf_put(&s->touched, &a, sizeof a);
    q->touched = true;
}

HOT_PATH static void collect_entries(struct store *s, int64_t upto)
{
    struct waiting_record *r;
    while ((r = fifo_front(&s->records)) && r->log_offset < upto) {
        struct consume_queue *q = r->queue;
        if (!q->deleted) {
            if (rarely(!q->touched)) touch(s, q);
            put_entry(s, q, r);
        }
        fifo_pop(&s->records, sizeof *r);
    }
}

static void write_entries(struct store *s)
{
    for (size_t at = 0; at < s->touched.n; at += sizeof(struct arrival)) {
        struct arrival a;
        memcpy(&a, s->touched.p + at, sizeof a);
        a.queue->touched = false;
        err_t e = write_queue(s, a.queue, a.first);
        if (!e) continue;
        s->stuck = true;   /* the records are safe in the log; their entries follow as soon as there is room */
        store_stop_writing(s, STORE_FULL, err_in(e, "write consume queue entries"));
    }
    buf_clear(&s->touched);
}

static void tell_arrivals(struct store *s)
{
    for (size_t at = 0; at < s->arrivals.n; at += sizeof(struct arrival)) {
        struct arrival a;
        memcpy(&a, s->arrivals.p + at, sizeof a);
        if (!s->options.arrived || a.queue->deleted) continue;
        queues_remember(&s->queues, a.queue);   /* The long polls that wake read it. */
        s->options.arrived(s->options.arrived_ctx, a.queue->topic->name, a.queue->queue_id, a.first, a.end);
    }
    buf_clear(&s->arrivals);
}

/* --- answers --- */

void dispatch_answer_upto(struct fifo *waiting, int64_t upto)
{
    struct waiting_append *w;
    while ((w = fifo_front(waiting)) && w->log_end <= upto) {
        struct waiting_append now = *w;
        fifo_pop(waiting, sizeof *w);
        now.done(now.ctx, NULL);   /* may append */
    }
}

void dispatch_answer_overdue(void *store)
{
    struct store *s = store;
    int64_t now = tasks_mono_ms(s->tasks);
    struct waiting_append *w;
    while ((w = fifo_front(&s->appends)) && w->due_ms <= now) {
        struct waiting_append late = *w;
        fifo_pop(&s->appends, sizeof *w);
        late.done(late.ctx, err_new(ERR_FLUSH_DISK_TIMEOUT, "the message was not flushed to disk "
                                    "within %lld ms (syncFlushTimeout)",
                                    (long long)s->options.sync_timeout_ms));
    }
    if (w) timer_start(s->tasks, &s->answer_timer, w->due_ms - now);
}

void dispatch_publish(struct store *s, int64_t upto, int64_t upto_ms)
{
    if (upto <= s->visible) return;
    assert(!s->options.sync_flush || upto <= s->synced || upto <= s->async_end);   /* S1 */
    collect_entries(s, upto);
    write_entries(s);
    s->visible = upto;
    s->visible_ms = upto_ms;
    journal_write(s);
    if (s->index) index_advance(s->index, upto);
    if (s->compaction) compaction_note(s->compaction);
    dispatch_answer_upto(&s->appends, upto);
    if (rarely(s->options.replication)) confirm_answer(s);
    tell_arrivals(s);
    if (fifo_empty(&s->records)) queues_bury(&s->queues);
}

void dispatch_upto(struct store *s, int64_t upto, int64_t upto_ms)
{
    if (!replication_defers_visibility(&s->replication)) dispatch_publish(s, upto, upto_ms);
}

static err_t unstick_queue(void *ctx, struct consume_queue *q) { return q->pending.n ? write_queue(ctx, q, consume_queue_max(q)) : NULL; }

err_t dispatch_unstick(struct store *s)
{
    if (!s->stuck) return NULL;
    err_t e = queues_each(&s->queues, unstick_queue, s);
    if (!e) s->stuck = false;
    tell_arrivals(s);
    return e;
}

/* --- failures --- */

static err_t copy_of(err_t e) { return err_new(err_code(e), "%s", err_text(e)); }

/* Moves those behind `from` over to *failed. */
static void take_behind(struct fifo *waiting, int64_t from, struct buf *failed)
{
    struct waiting_append *w;
    while ((w = fifo_back(waiting, sizeof *w)) && w->log_end > from) {
        buf_put(failed, w, sizeof *w);
        fifo_pop_back(waiting, sizeof *w);
    }
}

static void fail_all(struct buf *failed, err_t e)
{
    for (size_t at = failed->n; at > 0; at -= sizeof(struct waiting_append)) {   /* the last one taken came first */
        struct waiting_append w;
        memcpy(&w, failed->p + at - sizeof w, sizeof w);
        w.done(w.ctx, copy_of(e));
    }
    buf_done(failed);
    err_free(e);
}

/* S3: queue offsets are dense. Those of records that were not written are given to the next ones. */
static void forget_unwritten(struct store *s)
{
    struct waiting_record *r;
    while ((r = fifo_back(&s->records, sizeof *r)) && r->log_offset >= s->log.written) {
        r->queue->next -= r->count;
        fifo_pop_back(&s->records, sizeof *r);
    }
    if (s->index) index_forget(s->index, s->log.written);
    commit_log_forget(&s->log);
}

static void fail_turn(struct store *s, err_t e)
{
    struct buf failed = BUF_EMPTY;
    forget_unwritten(s);
    take_behind(&s->appends, s->log.written, &failed);
    take_behind(&s->early, s->log.written, &failed);
    take_behind(&s->replication.waiting, s->log.written, &failed);
    if (s->options.is_replica) receive_write_failed(s);
    store_stop_writing(s, STORE_FULL, copy_of(e));
    fail_all(&failed, e);
}

void dispatch_fail_waiting(struct store *s, err_t e)
{
    struct buf failed = BUF_EMPTY;
    take_behind(&s->appends, -1, &failed);
    take_behind(&s->replication.waiting, s->visible, &failed);
    fail_all(&failed, e);
}

/* --- the end of a turn --- */

/* An asynchronous master waits for no replica, and only has a progress listener. */
static bool is_replicated(const struct store *s)
{
    return rarely(s->options.replication != STORE_ALONE || s->replication.on_progress);
}

void dispatch_write_early(struct store *s)
{
    if (s->turn_failure) return;
    s->turn_failure = commit_log_write(&s->log);
    if (s->turn_failure) store_stop_writing(s, STORE_FULL, copy_of(s->turn_failure));
}

static void write_turn(struct store *s)
{
    err_t e = s->turn_failure ? s->turn_failure : commit_log_write(&s->log);
    s->turn_failure = NULL;
    if (e) fail_turn(s, e);
    else s->written_ms = s->last_ms;
    if (s->options.sync_flush) flush_log(s);
    else dispatch_upto(s, s->log.written, s->written_ms);
    dispatch_answer_upto(&s->early, s->log.written);
    if (is_replicated(s)) confirm_step(s);
}

static bool has_work(struct store *s)
{
    const struct waiting_append *w = fifo_front(&s->early);
    if (s->log.turn.n || (w && w->log_end <= s->log.written)) return true;
    if (is_replicated(s) && confirm_has_work(s)) return true;
    if (!s->options.sync_flush)
        return s->visible < s->log.written && !replication_defers_visibility(&s->replication);
    return s->synced < s->log.written && !s->log_sync.running && s->mode < STORE_BROKEN && !s->closed;
}

void dispatch_turn_end(void *store)
{
    struct store *s = store;
    for (int round = 0; round < ROUNDS_MAX && has_work(s); round++) write_turn(s);
    if (has_work(s) && !s->closed) timer_start(s->tasks, &s->again_timer, 0);
    else if (rarely(s->again_timer.armed)) timer_stop(s->tasks, &s->again_timer);
    if (rarely(s->options.replication)) confirm_turn_ended(s);
    if (!s->closed) burst_turn_ended(&s->burst, s->synced);
    if (rarely(s->log.written >= s->cleaning.wake_offset)) clean_wake(s);
    cold_turn_ended(&s->cold, s->log.written);
    flush_arm(s);
}
