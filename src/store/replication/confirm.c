/* confirm.c: holds back visibility and answers until the confirm offset has passed them (S24).
 *
 * While the file `failover` exists, a start hides the log after the checkpoint's offset until it is
 * confirmed again. A log without that file counts as confirmed. A shutdown with hidden records
 * leaves `abort` in place, so that a Java broker builds their entries too.
 */
#include "store/state.h"

#include <assert.h>
#include <inttypes.h>

enum {
    RECORDS_PER_TURN = 16384,
    /* A leader takes no append while this much is unconfirmed. Each queue entry waits in memory. */
    UNCONFIRMED_BYTES_MAX = 256 << 20,
    UNCONFIRMED_ENTRIES_MAX = 1 << 20,
};

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

int64_t store_log_durable(struct store *s)
{
    if (!s->options.sync_flush) return s->log.written;
    return s->synced > s->async_end ? s->synced : s->async_end;
}

int64_t store_log_confirmed(struct store *s)
{
    return lower(s->replication.confirmed, s->log.written);
}

/* Entries that could not be written are not readable yet, and a promotion must wait for them. */
int64_t store_log_visible(struct store *s)
{
    return s->stuck ? s->replication.reported.visible : s->visible;
}

int64_t store_log_final(struct store *s)
{
    return s->replication.gated ? lower(s->synced, s->visible) : s->synced;
}

void confirm_wake(struct store *s)
{
    if (!s->closed && !s->again_timer.armed) timer_start(s->tasks, &s->again_timer, 0);
}

void store_confirm(struct store *s, int64_t log_offset)
{
    assert_on_loop(s->tasks);
    if (log_offset <= s->replication.confirmed) return;
    s->replication.confirmed = log_offset;
    confirm_wake(s);
}

/* --- Appends --- */

static size_t waiting_entries(const struct store *s)
{
    return (s->records.items.n - s->records.head) / sizeof(struct waiting_record);
}

err_t confirm_check_append(const struct store *s)
{
    if (s->options.is_replica)
        return err_new(ERR_NOT_AVAILABLE, "this broker is a replica and accepts no writes");
    int64_t bytes = commit_log_end(&s->log) - s->visible;
    bool full = bytes >= UNCONFIRMED_BYTES_MAX || waiting_entries(s) >= UNCONFIRMED_ENTRIES_MAX;
    if (!s->replication.replay.active && !(s->replication.gated && full)) return NULL;
    return err_new(ERR_NOT_AVAILABLE,
                   "%" PRId64 " bytes of the commit log still wait for the replicas; writes resume "
                   "when the replicas have caught up",
                   bytes);
}

bool confirm_hold_answer(struct store *s, enum store_wait wait, append_done *done, void *ctx)
{
    if (!s->replication.gated && wait != STORE_WAIT_REPLICAS) return false;
    struct waiting_append *w = fifo_push(&s->replication.waiting, sizeof *w);
    *w = (struct waiting_append){
        .done = done,
        .ctx = ctx,
        .log_end = commit_log_end(&s->log),
        .due_ms = tasks_mono_ms(s->tasks) + s->options.replica_timeout_ms,
        .blames_replicas = wait == STORE_WAIT_REPLICAS,
    };
    return true;
}

static int64_t answer_limit(const struct store *s)
{
    return lower(s->visible, s->replication.confirmed);
}

void confirm_answer(struct store *s)
{
    dispatch_answer_upto(&s->replication.waiting, answer_limit(s));
}

static err_t timeout_error(struct store *s, const struct waiting_append *w)
{
    int64_t ms = s->options.replica_timeout_ms;
    if (w->log_end > store_log_durable(s))
        return err_new(ERR_FLUSH_DISK_TIMEOUT,
                       "the message was not flushed to disk within %" PRId64 " ms (slaveTimeout)",
                       ms);
    return err_new(w->blames_replicas ? ERR_FLUSH_SLAVE_TIMEOUT : ERR_FLUSH_DISK_TIMEOUT,
                   "the replicas did not confirm the message within %" PRId64 " ms (slaveTimeout); "
                   "it may or may not be delivered",
                   ms);
}

static bool take_waiting(struct store *s, int64_t due_by_ms, struct waiting_append *out)
{
    const struct waiting_append *w = fifo_front(&s->replication.waiting);
    if (!w || w->due_ms > due_by_ms) return false;
    *out = *w;
    fifo_pop(&s->replication.waiting, sizeof *w);
    return true;
}

void confirm_answer_overdue(void *store)
{
    struct store *s = store;
    struct waiting_append late;
    confirm_step(s); /* A confirmation may have arrived in this iteration. */
    while (take_waiting(s, tasks_mono_ms(s->tasks), &late))
        late.done(late.ctx, timeout_error(s, &late));
}

/* In failover mode the error makes clients send again, to the next leader. */
void confirm_close(struct store *s)
{
    struct waiting_append w;
    timer_stop(s->tasks, &s->replication.timeout_timer);
    while (take_waiting(s, INT64_MAX, &w))
        w.done(w.ctx, err_new(s->replication.gated ? ERR_NOT_AVAILABLE : ERR_FLUSH_SLAVE_TIMEOUT,
                              "the store closed before the replicas confirmed the message; it may "
                              "or may not be delivered"));
}

/* --- Visibility --- */

static int64_t visible_limit(struct store *s)
{
    int64_t durable = store_log_durable(s);
    return s->replication.gated ? lower(durable, s->replication.confirmed) : durable;
}

static bool can_advance(struct store *s)
{
    const struct replication *r = &s->replication;
    int64_t limit = visible_limit(s);
    if (!replication_defers_visibility(r) || limit <= s->visible || limit <= r->examined)
        return false;
    if (!r->replay.active) return true;
    bool may_read = s->closed ? s->cold.waits : !r->replay.fetch.job;
    return may_read && !s->stuck && s->mode != STORE_LOST;
}

/* The limit may lie inside a record, but the visible offset must be a boundary. Returns false if
 * the budget ended first. */
static bool publish_appended(struct store *s, int64_t limit)
{
    struct replication *r = &s->replication;
    const struct waiting_record *records = fifo_front(&s->records);
    size_t count = waiting_entries(s);
    size_t i = 0;
    int64_t upto = s->visible;
    int64_t upto_ms = s->visible_ms;
    for (; i < count && r->budget > 0 && records[i].log_offset + records[i].size <= limit; i++) {
        upto = records[i].log_offset + records[i].size;
        upto_ms = records[i].store_ms;
        r->budget--;
    }
    if (i < count && records[i].log_offset <= limit) {
        upto = records[i].log_offset;
    } else if (limit == store_log_durable(s)) {
        upto = limit;
    }
    dispatch_publish(s, upto, upto_ms);
    return r->budget > 0;
}

static void advance(struct store *s)
{
    struct replication *r = &s->replication;
    int64_t limit = visible_limit(s);
    if (r->replay.active ? replay_upto(s, limit) : publish_appended(s, limit)) r->examined = limit;
    if (!s->options.is_replica && s->visible == s->log.written) r->replay.active = false;
}

void confirm_drain(struct store *s)
{
    while (can_advance(s)) {
        s->replication.budget = RECORDS_PER_TURN;
        advance(s);
    }
}

/* --- The end of an iteration --- */

void store_on_progress(struct store *s, void (*fn)(void *ctx), void *ctx)
{
    s->replication.on_progress = fn;
    s->replication.on_progress_ctx = ctx;
}

static struct log_progress current_progress(struct store *s)
{
    const char *why;
    return (struct log_progress){s->log.written, s->synced, store_log_visible(s),
                                 store_is_working(s, &why)};
}

static bool has_progress(struct store *s)
{
    const struct log_progress *old = &s->replication.reported;
    struct log_progress now = current_progress(s);
    return now.written != old->written || now.synced != old->synced ||
           now.visible != old->visible || now.writable != old->writable;
}

bool confirm_has_work(struct store *s)
{
    const struct replication *r = &s->replication;
    const struct waiting_append *w = fifo_front(&r->waiting);
    return (w && w->log_end <= answer_limit(s)) || (r->budget > 0 && can_advance(s)) ||
           has_progress(s);
}

void confirm_step(struct store *s)
{
    struct replication *r = &s->replication;
    if (r->budget > 0 && can_advance(s)) advance(s);
    confirm_answer(s);
    if (!has_progress(s)) return;
    r->reported = current_progress(s);
    if (r->on_progress && !s->closed) r->on_progress(r->on_progress_ctx);
}

void confirm_turn_ended(struct store *s)
{
    struct replication *r = &s->replication;
    const struct waiting_append *w = fifo_front(&r->waiting);
    r->budget = RECORDS_PER_TURN;
    if (s->closed) return;
    if (can_advance(s)) confirm_wake(s);
    if (!w || r->timeout_timer.armed) return;
    int64_t delay_ms = w->due_ms - tasks_mono_ms(s->tasks);
    timer_start(s->tasks, &r->timeout_timer, delay_ms > 0 ? delay_ms : 0);
}
