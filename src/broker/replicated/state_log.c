/* Appends the broker's state to the state topic, one batch at a time, and answers those who wait
 * when the in-sync replicas have it.
 *
 * A full batch follows when a new log file has begun, or when a replay would cost more than 4 MiB
 * plus four images (RP5). While confirmations take longer than a tick, the full batch for a new log
 * file is delayed, by at most one more file.
 */
#include "broker/replicated/state_log.h"

#include "base/log.h"
#include "broker/replicated/queue_ends.h"
#include "broker/replicated/state_files.h"
#include "broker/write_gate.h"
#include "meta/names.h"
#include "store/keep.h"
#include "store/replica.h"
#include "store/tier.h"

#include <assert.h>
#include <stdlib.h>

enum {
    RETRY_MS = 1000,
    CONGESTED_MS = 3000, /* after a record stayed unconfirmed for a whole tick */
    RECORD_MAX_BYTES = 256 << 10,
    /* So much of a large batch is unconfirmed at a time, and sends wait behind no more. */
    PORTION_BYTES = 1 << 20,
    /* A replay reads each batch from another place of the log, and copies each changed item. */
    COST_OF_BATCH_BYTES = 4096,
    COST_OF_COPY_DIVISOR = 16,
    /* Full batches take at most a fifth of the log, and a replay costs at most this many images. */
    FULL_BATCH_FACTOR = 4,
    REPLAY_COST_MIN_BYTES = 4 << 20,
};

struct draft_job {
    struct work work;
    struct state_log *log; /* NULL: it is gone, and has left its image to the job */
    struct state_draft draft;
    struct state_image left_image;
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

static err_t append_records(struct state_log *log, size_t limit_bytes)
{
    struct flight *flight = &log->flight;
    size_t most = record_payload_bytes(log->broker->cfg);
    struct state_header header = {.full = flight->full, .base = log->full_queue_offset};
    err_t e = NULL;
    for (size_t bytes = 0; !e && bytes < limit_bytes && flight->appended_bytes < flight->batch.n;) {
        struct slice rest = slice_skip(buf_slice(&flight->batch), flight->appended_bytes);
        size_t n = rest.n < most ? rest.n : most;
        header.part = flight->parts++;
        header.last = n == rest.n;
        e = append_record(log, &header, slice_of(rest.p, n));
        flight->appended_bytes += n;
        bytes += n;
    }
    return e;
}

static err_t check_size(const struct state_image *image, const struct buf *batch)
{
    bool fits = batch->n <= STATE_BATCH_MAX_BYTES;
    for (enum table_id i = 0; i < TABLE_COUNT; i++) {
        fits = fits && image->items[i].n <= STATE_ITEM_MAX_BYTES;
    }
    if (fits) return NULL;
    return err_new(ERR_NOT_AVAILABLE,
                   "the broker's state exceeds %d MiB in one file or %d MiB in all; delete unused "
                   "topics and groups",
                   STATE_ITEM_MAX_BYTES >> 20, STATE_BATCH_MAX_BYTES >> 20);
}

/* A follower's log may begin with this batch, so the ends must be those at its first record. */
static void put_queue_ends(struct state_log *log)
{
    struct buf *ends = &log->image.items[TABLE_QUEUE_ENDS];
    buf_clear(ends);
    state_queue_ends_encode(log->broker->store, ends);
    if (ends->n) batch_put_item(&log->flight.batch, TABLE_QUEUE_ENDS, SLICE(""), buf_slice(ends));
}

static void append_portion(struct state_log *log, size_t limit_bytes)
{
    struct flight *flight = &log->flight;
    if (!flight->parts) {
        if (flight->full) put_queue_ends(log);
        flight->failure = check_size(&log->image, &flight->batch);
    }
    flight->timed_out = false;
    if (!flight->failure) flight->failure = append_records(log, limit_bytes);
    if (flight->full) log->full_log_end = flight->log_end;
    flight->is_appending = flight->appended_bytes < flight->batch.n;
    if (!flight->unanswered) state_log_wake(log);
}

/* Brings the image up to date, and takes the encoded batch. */
static void adopt_draft(struct state_log *log, struct state_draft *draft)
{
    state_image_take(&log->image, &draft->next, draft->changed);
    /* The leader's own timer files follow its wheel. */
    state_files_mark(log->files, draft->changed & ~state_item_bit(TABLE_TIMER));
    log->replay_cost += draft->items_bytes / COST_OF_COPY_DIVISOR;
    if (draft->batch.n) log->replay_cost += draft->batch.n + COST_OF_BATCH_BYTES;
    if (draft->full) log->replay_cost = 0;
    log->flight.batch = draft->batch;
    log->flight.is_appending = true;
    draft->batch = BUF_EMPTY;
}

static void run_job(struct work *work)
{
    state_draft_encode(&LIST_OWNER(work, struct draft_job, work)->draft);
}

static void end_job(struct work *work)
{
    struct draft_job *job = LIST_OWNER(work, struct draft_job, work);
    struct state_log *log = job->log;
    if (log) {
        log->flight.job = NULL;
        if (log->is_running) adopt_draft(log, &job->draft);
        state_log_wake(log);
    }
    state_image_done(&job->left_image);
    state_draft_done(&job->draft);
    free(job);
}

void state_log_append(struct state_log *log)
{
    struct flight *flight = &log->flight;
    size_t budget = REPLAY_COST_MIN_BYTES + FULL_BATCH_FACTOR * state_image_bytes(&log->image);
    assert(!flight->active);
    *flight = (struct flight){.active = true, .full = log->needs_full || log->replay_cost > budget};
    struct state_draft draft = {.full = flight->full, .before = log->image};
    log->needs_full = false;
    list_move(&log->waiters, &flight->waiters);
    state_deletions_put(log, &draft.batch);
    state_sources_collect(log, &draft);
    if (log->is_running && state_draft_is_large(&draft)) {
        flight->job = must_alloc(sizeof *flight->job);
        *flight->job = (struct draft_job){{.run = run_job, .done = end_job}, log, draft};
        tasks_work(log->broker->tasks, &flight->job->work);
        return;
    }
    state_draft_encode(&draft);
    adopt_draft(log, &draft);
    state_draft_done(&draft);
    append_portion(log, SIZE_MAX);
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
    for (enum table_id i = 0; i < TABLE_COUNT; i++) {
        if (log->broker->tables[i]) saver_fail_waiters(log->broker->tables[i], e);
    }
    saver_run_waiters(&log->flight.waiters, e);
    saver_run_waiters(&log->waiters, e);
    err_free(e);
}

/* The log may hold any part of a failed batch, so the next one must not build on it (RP2). */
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
    log->confirmed_lock_changes = log->lock_changes;
    if (log->flight.full)
        store_keep_log(log->broker->store, KEEPER_REPLICATED_STATE, log->flight.log_offset);
    /* Until its first batch is confirmed, a leader may be a stale copy. */
    if (log->flight.full) store_tier_set_epoch(log->broker->store, log->broker->first_role.epoch);
    state_files_clear_preferred(log->files);
}

static void end_entries(struct state_log *log, err_t e)
{
    for (enum table_id i = 0; i < TABLE_COUNT; i++) {
        struct saver *table = log->broker->tables[i];
        if (table && table->in_entry) saver_end_entry(table, e);
    }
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
    buf_done(&flight->batch);
    state_deletions_end(log, !e);
    flight->active = false;
    end_entries(log, e);
    saver_run_waiters(&flight->waiters, e);
    err_free(e);
}

/* Appends the next portion, or ends the flight, when the records so far are confirmed. */
static void advance_flight(struct state_log *log)
{
    const struct flight *flight = &log->flight;
    if (!flight->active || flight->job || flight->unanswered) return;
    if (!flight->failure && store_log_visible(log->broker->store) < flight->log_end) return;
    if (flight->failure || !flight->is_appending) {
        end_flight(log);
    } else if (!write_gate_refusal(log->broker)) {
        append_portion(log, PORTION_BYTES);
    }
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
    if (is_pausing && !store_is_working(log->broker->store, &why)) return why;
    return is_pausing ? "the commit log does not accept it" : NULL;
}

static bool may_append(const struct state_log *log)
{
    if (log->flight.active || obstacle(log)) return false;
    return !list_empty(&log->waiters) || state_sources_have_changes(log);
}

/* Consumer offsets alone wait for the tick; they would otherwise follow every confirmation. */
static void run_soon(void *ctx)
{
    struct state_log *log = ctx;
    advance_flight(log);
    bool is_urgent = state_sources_are_urgent(log) || !list_empty(&log->waiters);
    if (is_urgent && may_append(log)) state_log_append(log);
}

static void note_congestion(struct state_log *log)
{
    if (store_log_visible(log->broker->store) < log->tick_log_end)
        log->congested_until_ms = tasks_mono_ms(log->broker->tasks) + CONGESTED_MS;
    log->tick_log_end = store_log_max(log->broker->store);
}

/* A full batch in a newer log file releases the older files for cleaning (RP5). On a congested
 * link it would hold up sends and a handover, so it may wait for one more file. */
static bool holds_back_cleaning(const struct state_log *log)
{
    struct store *store = log->broker->store;
    int64_t file_bytes = store_log_file_bytes(store);
    int64_t end = store_log_max(store);
    if (log->flight.active && log->flight.full) return false;
    int64_t spare_files = tasks_mono_ms(log->broker->tasks) < log->congested_until_ms ? 1 : 0;
    return end / file_bytes > log->full_log_end / file_bytes + spare_files &&
           end - log->full_log_end >= FULL_BATCH_FACTOR * (int64_t)state_image_bytes(&log->image);
}

static void run_tick(void *ctx)
{
    struct state_log *log = ctx;
    timer_start(log->broker->tasks, &log->tick, STATE_TICK_MS);
    advance_flight(log);
    note_congestion(log);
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

bool replicated_has_confirmed_locks(const struct broker *b)
{
    struct state_log *log = b->state_log;
    if (!log) return true;
    return log->is_running && !log->has_failed && !obstacle(log) &&
           log->confirmed_lock_changes == b->locks.changes;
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
    advance_flight(log);
    if (may_append(log)) state_log_append(log);
    fail_waiters(log, "the broker is stopping");
    err_t e = not_replicated("the broker is stopping");
    /* The image lacks what the job has, so the savers must write their files themselves. */
    if (log->flight.job) end_entries(log, e);
    err_free(e);
}

void state_log_done(struct state_log *log)
{
    map_done_with(&log->last_appends, free);
    map_done(&log->paused);
    err_free(log->flight.failure);
    buf_done(&log->flight.batch);
    if (log->flight.job) {
        log->flight.job->log = NULL;
        log->flight.job->left_image = log->image;
    } else {
        state_image_done(&log->image);
    }
}
