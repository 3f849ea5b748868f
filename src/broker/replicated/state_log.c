/* Appends the broker's state to the state topic, one batch at a time, and answers those who wait
 * when the in-sync replicas have it. */
#include "broker/replicated/state_log.h"

#include "base/log.h"
#include "broker/replicated/state_files.h"
#include "broker/write_gate.h"
#include "meta/names.h"
#include "store/replica.h"

#include <assert.h>

enum {
    RETRY_MS = 1000,
    RECORD_MAX_BYTES = 256 << 10,
    /* A replay reads each batch from another place of the log, and copies each changed item. */
    COST_OF_BATCH_BYTES = 4096,
    COST_OF_COPY_DIVISOR = 16,
    /* Full batches take at most a fifth of the log, and a replay costs at most this many images. */
    FULL_BATCH_FACTOR = 4,
    REPLAY_COST_MIN_BYTES = 4 << 20,
};

void state_log_wake(struct state_log *log)
{
    if (log->is_running && !log->soon.armed) timer_start(log->broker->tasks, &log->soon, 0);
}

/* --- appending --- */

static void on_record_answered(void *ctx, err_t e)
{
    struct state_log *log = ctx;
    struct flight *flight = &log->flight;
    flight->unanswered--;
    if (err_code(e) == ERR_FLUSH_DISK_TIMEOUT) {
        flight->timed_out = true;
    } else if (e && !flight->failure) {
        flight->failure = e;
        e = NULL;
    }
    err_free(e);
    state_log_wake(log);
}

static size_t record_payload_bytes(const struct config *cfg)
{
    int64_t bytes = RECORD_MAX_BYTES;
    if (bytes > cfg->store.max_message_bytes) bytes = cfg->store.max_message_bytes;
    if (bytes > cfg->store.log_file_bytes / 4) bytes = cfg->store.log_file_bytes / 4;
    return (size_t)bytes - STATE_HEADER_BYTES;
}

static err_t append_record(struct state_log *log, const struct state_header *header,
                           struct slice payload)
{
    struct broker *b = log->broker;
    struct flight *flight = &log->flight;
    struct buf body = BUF_EMPTY;
    struct appended at;
    state_header_encode(header, &body);
    buf_put_slice(&body, payload);
    struct message m = {
        .topic = SLICE(STATE_TOPIC),
        .born_ms = tasks_wall_ms(b->tasks),
        .born_host = b->advertised,
        .body = buf_slice(&body),
    };
    err_t e = write_gate_append_state(b, &m, on_record_answered, log, &at);
    buf_done(&body);
    if (e) return e;
    flight->unanswered++;
    flight->log_end = at.log_offset + at.size;
    if (header->part == 0) flight->log_offset = at.log_offset;
    if (header->part == 0 && header->full) log->full_queue_offset = at.queue_offset;
    return NULL;
}

static err_t append_records(struct state_log *log, struct slice batch)
{
    size_t most = record_payload_bytes(log->broker->cfg);
    struct state_header header = {.full = log->flight.full, .base = log->full_queue_offset};
    err_t e = NULL;
    for (; !e && batch.n; header.part++) {
        size_t n = batch.n < most ? batch.n : most;
        header.last = n == batch.n;
        e = append_record(log, &header, slice_of(batch.p, n));
        batch = slice_skip(batch, n);
    }
    return e;
}

static err_t check_size(const struct state_image *image, const struct buf *batch)
{
    bool fits = batch->n <= STATE_BATCH_MAX_BYTES;
    for (enum state_item i = 0; i < STATE_ITEMS; i++) {
        fits = fits && image->items[i].n <= STATE_ITEM_MAX_BYTES;
    }
    if (fits) return NULL;
    return err_new(ERR_NOT_AVAILABLE,
                   "the broker's state exceeds %d MiB in one file or %d MiB in all; delete unused "
                   "topics and groups",
                   STATE_ITEM_MAX_BYTES >> 20, STATE_BATCH_MAX_BYTES >> 20);
}

/* Brings the image up to date, and appends the items that differ to the batch. */
static void put_items(struct state_log *log, bool full, struct buf *batch)
{
    struct state_image next = {0};
    uint32_t collected = state_sources_collect(log, &next);
    uint32_t changed = 0;
    for (enum state_item i = 0; i < STATE_ITEMS; i++) {
        struct slice before = buf_slice(&log->image.items[i]);
        struct slice after = collected & state_item_bit(i) ? buf_slice(&next.items[i]) : before;
        bool differs = after.p != before.p && !slice_eq(before, after);
        if (differs) changed |= state_item_bit(i);
        if (full ? !after.n : !differs) continue;
        batch_put_item(batch, i, full ? SLICE("") : before, after);
        log->replay_cost += after.n / COST_OF_COPY_DIVISOR;
    }
    state_image_take(&log->image, &next, changed);
    state_image_done(&next);
    /* The leader's own timer files follow its wheel. */
    state_files_mark(log->files, changed & ~state_item_bit(STATE_TIMER));
}

void state_log_append(struct state_log *log)
{
    struct flight *flight = &log->flight;
    struct buf batch = BUF_EMPTY;
    size_t budget = REPLAY_COST_MIN_BYTES + FULL_BATCH_FACTOR * state_image_bytes(&log->image);
    assert(!flight->active);
    *flight = (struct flight){.active = true, .full = log->needs_full || log->replay_cost > budget};
    list_move(&log->waiters, &flight->waiters);
    state_deletions_put(log, &batch);
    put_items(log, flight->full, &batch);
    flight->failure = check_size(&log->image, &batch);
    if (!flight->failure) flight->failure = append_records(log, buf_slice(&batch));
    if (batch.n) log->replay_cost += batch.n + COST_OF_BATCH_BYTES;
    if (flight->full) {
        log->needs_full = false;
        log->replay_cost = 0;
        log->full_log_end = flight->log_end;
    }
    buf_done(&batch);
    if (!flight->unanswered) state_log_wake(log);
}

/* --- answering --- */

static err_t not_replicated(const char *why)
{
    return err_new(ERR_NOT_AVAILABLE, "the change is not replicated, and may or may not last: %s",
                   why);
}

static void fail_waiters(struct state_log *log, const char *why)
{
    err_t e = not_replicated(why);
    for (enum state_item i = 0; i < STATE_ITEMS; i++) {
        if (log->savers[i]) saver_fail_waiters(log->savers[i], e);
    }
    saver_run_waiters(&log->flight.waiters, e);
    saver_run_waiters(&log->waiters, e);
    err_free(e);
}

/* The log may hold any part of a failed batch, so the next one must not build on it (R2). */
static void note_failure(struct state_log *log, err_t e)
{
    if (!log->has_failed) {
        log_error("state.not_stored error=\"%s\" text=\"changes of topics, groups and offsets are "
                  "not replicated; retrying every second\"",
                  err_text(e));
    }
    log->has_failed = true;
    log->needs_full = true;
    log->retry_ms = tasks_mono_ms(log->broker->tasks) + RETRY_MS;
}

static void note_confirmation(struct state_log *log)
{
    if (log->has_failed) log_info("state.stored_again");
    log->has_failed = false;
    if (log->flight.full) store_keep_from(log->broker->store, log->flight.log_offset);
    state_files_clear_preferred(log->files);
}

static void end_flight(struct state_log *log)
{
    struct flight *flight = &log->flight;
    err_t e = flight->failure ? not_replicated(err_text(flight->failure)) : NULL;
    if (e) {
        note_failure(log, flight->failure);
    } else {
        note_confirmation(log);
    }
    err_free(flight->failure);
    flight->failure = NULL;
    state_deletions_end(log, !e);
    flight->active = false;
    for (enum state_item i = 0; i < STATE_ITEMS; i++) {
        if (log->savers[i] && log->savers[i]->in_entry) saver_end_entry(log->savers[i], e);
    }
    saver_run_waiters(&flight->waiters, e);
    err_free(e);
}

static bool is_flight_over(const struct state_log *log)
{
    const struct flight *flight = &log->flight;
    if (!flight->active || flight->unanswered) return false;
    return flight->failure || store_log_visible(log->broker->store) >= flight->log_end;
}

/* Returns why a waiter cannot expect a confirmation soon; NULL if it can. */
static const char *obstacle(const struct state_log *log)
{
    const char *why = write_gate_refusal(log->broker);
    if (why) return why;
    if (log->flight.active) {
        return log->flight.timed_out ? "the in-sync replicas did not confirm it in time" : NULL;
    }
    bool is_pausing = tasks_mono_ms(log->broker->tasks) < log->retry_ms;
    return is_pausing ? "the commit log does not accept it" : NULL;
}

static bool may_append(const struct state_log *log)
{
    if (log->flight.active || obstacle(log)) return false;
    return !list_empty(&log->waiters) || state_sources_have_changes(log);
}

static bool has_urgent_changes(const struct state_log *log)
{
    for (enum state_item i = 0; i < STATE_ITEMS; i++) {
        if (log->savers[i] && log->savers[i]->dirty) return true;
    }
    return log->deletions.count || !list_empty(&log->waiters);
}

/* Consumer offsets alone wait for the tick; they would otherwise follow every confirmation. */
static void run_soon(void *ctx)
{
    struct state_log *log = ctx;
    if (is_flight_over(log)) end_flight(log);
    if (has_urgent_changes(log) && may_append(log)) state_log_append(log);
}

/* A full batch in a newer log file releases the older files for cleaning (R5). */
static bool holds_back_cleaning(const struct state_log *log)
{
    struct store *store = log->broker->store;
    int64_t file_bytes = store_log_file_bytes(store);
    int64_t end = store_log_max(store);
    return end / file_bytes > log->full_log_end / file_bytes &&
           end - log->full_log_end >= FULL_BATCH_FACTOR * (int64_t)state_image_bytes(&log->image);
}

static void run_tick(void *ctx)
{
    struct state_log *log = ctx;
    timer_start(log->broker->tasks, &log->tick, STATE_TICK_MS);
    if (is_flight_over(log)) end_flight(log);
    if (holds_back_cleaning(log)) log->needs_full = true;
    if (may_append(log)) state_log_append(log);
    const char *why = obstacle(log);
    if (why) fail_waiters(log, why);
}

err_t replicated_check_change(const struct broker *b)
{
    const char *why = replicated_is_on(b) ? obstacle(b->state_log) : NULL;
    return why ? err_new(ERR_NOT_AVAILABLE, "changes cannot be replicated: %s", why) : NULL;
}

void replicated_wait(struct broker *b, struct saver_waiter *waiter)
{
    struct state_log *log = b->state_log;
    list_node_init(&waiter->node);
    if (log && !log->is_running) {
        waiter->done(waiter, not_replicated("the broker is stopping"));
    } else if (log && state_sources_have_changes(log)) {
        list_add(&log->waiters, &waiter->node);
        state_log_wake(log);
    } else if (log && log->flight.active) {
        list_add(&log->flight.waiters, &waiter->node);
    } else {
        waiter->done(waiter, NULL);
    }
}

/* --- life --- */

static void on_saver_changed(struct saver_journal *journal)
{
    state_log_wake(LIST_OWNER(journal, struct state_log, journal));
}

void state_log_init(struct state_log *log, struct broker *b)
{
    log->broker = b;
    log->journal.changed = on_saver_changed;
    log->needs_full = true;
    list_init(&log->waiters);
    list_init(&log->flight.waiters);
    timer_init(&log->soon, run_soon, log);
    timer_init(&log->tick, run_tick, log);
}

void state_log_stop(struct state_log *log)
{
    if (!log->is_running) return;
    log->is_running = false;
    timer_stop(log->broker->tasks, &log->soon);
    timer_stop(log->broker->tasks, &log->tick);
    if (is_flight_over(log)) end_flight(log);
    if (may_append(log)) state_log_append(log);
    fail_waiters(log, "the broker is stopping");
}
