#include "broker/table_journal.h"

#include "base/cursor.h"
#include "base/log.h"
#include "broker/replicated/replicated.h"
#include "broker/write_gate.h"
#include "codec/stored/record.h"
#include "meta/names.h"
#include "os/saved_table.h"
#include "store/hold.h"

#include <assert.h>
#include <stdlib.h>

enum { VERSION = 1, HEADER_BYTES = 1 + 8 };

/* A record that the store has not answered yet. */
struct journal_record {
    struct table_journal *journal;
    int64_t queue_offset;
    struct list waiters;
};

/* A requested snapshot, and what it covers. */
struct journal_save {
    struct saver_waiter waiter;
    struct table_journal *journal;
    uint64_t gaps;
    int64_t log_end;
};

bool table_journal_is_on(const struct broker *b)
{
    return b->cfg->store.flush_disk_type == SYNC_FLUSH || replicated_is_on(b);
}

static int32_t queue_of(const struct table_journal *j)
{
    return (int32_t)j->saver->format->id;
}

static bool has_unsaved_records(const struct table_journal *j)
{
    return j->unsaved_from < j->log_end;
}

/* --- the snapshot --- */

static void save_later(struct table_journal *j)
{
    const struct broker *b = j->broker;
    if (!j->save.armed) timer_start(b->tasks, &j->save, b->cfg->broker.flush_offsets_ms);
}

static void on_saved(struct saver_waiter *waiter, err_t e)
{
    struct journal_save *save = LIST_OWNER(waiter, struct journal_save, waiter);
    struct table_journal *j = save->journal;
    if (e) {
        j->needs_file |= j->saved_gaps < save->gaps;
        if (has_unsaved_records(j)) save_later(j);
    } else {
        if (j->saved_gaps < save->gaps) j->saved_gaps = save->gaps;
        if (j->unsaved_from < save->log_end) j->unsaved_from = save->log_end;
    }
    err_drop(e, "the saver logs it, and tries again");
    free(save);
}

void table_journal_save(struct table_journal *j)
{
    timer_stop(j->broker->tasks, &j->save);
    saver_mark(j->saver);
    if (!has_unsaved_records(j) && j->saved_gaps == j->gaps) return;
    struct journal_save *save = must_alloc(sizeof *save);
    *save = (struct journal_save){{.done = on_saved}, j, j->gaps, j->log_end};
    saver_wait(j->saver, &save->waiter);
}

static void on_save_due(void *ctx)
{
    table_journal_save(ctx);
}

/* Saves changes that are in no record. The skipped number keeps a replay from applying the later
 * records to an older snapshot. */
static void save_gap(struct table_journal *j)
{
    j->position.sequence++;
    j->gaps++;
    j->has_base = true;
    j->needs_file = false;
    table_journal_save(j);
}

static void wait_for_gaps(struct table_journal *j, struct saver_waiter *waiter)
{
    if (j->needs_file) save_gap(j);
    if (j->saved_gaps < j->gaps)
        saver_wait(j->saver, waiter);
    else
        waiter->done(waiter, NULL);
}

/* --- appending --- */

static void note_record(struct table_journal *j, int64_t log_offset, int64_t size_bytes)
{
    if (!has_unsaved_records(j)) j->unsaved_from = log_offset;
    j->log_end = log_offset + size_bytes;
    j->position.sequence++;
    save_later(j);
}

/* In a failover group the snapshot travels in the same log, so it would not be quicker. */
static void on_appended(void *ctx, err_t e)
{
    struct journal_record *record = ctx;
    struct table_journal *j = record->journal;
    if (j->newest == record) j->newest = NULL;
    if (e)
        save_gap(j);
    else
        j->position.queue_offset = record->queue_offset + 1;
    if (e && replicated_is_on(j->broker)) {
        err_t failure =
            err_new(ERR_NOT_AVAILABLE, "the change is not replicated, and may or may not last: %s",
                    err_text(e));
        saver_run_waiters(&record->waiters, failure);
        err_free(failure);
    }
    err_drop(e, "the change goes into the file");
    while (!list_empty(&record->waiters)) {
        struct list_node *node = list_first(&record->waiters);
        list_remove(node);
        wait_for_gaps(j, LIST_OWNER(node, struct saver_waiter, node));
    }
    free(record);
}

static bool append_record(struct table_journal *j, struct slice body)
{
    struct broker *b = j->broker;
    struct appended at;
    struct message m = {
        .topic = SLICE(TABLE_JOURNAL_TOPIC),
        .queue_id = queue_of(j),
        .born_ms = tasks_wall_ms(b->tasks),
        .born_host = b->advertised,
        .body = body,
        .properties = SLICE(""),
        .keys_known = true,
    };
    struct journal_record *record = must_alloc(sizeof *record);
    record->journal = j;
    list_init(&record->waiters);
    store_use_reserve(b->store, true);
    err_t e = write_gate_append_own(b, &m, STORE_WAIT_DISK, on_appended, record, &at);
    store_use_reserve(b->store, false);
    if (e) {
        err_drop(e, "the change goes into the file");
        free(record);
        return false;
    }
    record->queue_offset = at.queue_offset;
    j->newest = record;
    note_record(j, at.log_offset, at.size);
    return true;
}

/* A start may have changed the table, so each run begins with a snapshot. A leader of release 0.3.0
 * would read only snapshots. */
static bool may_append(const struct table_journal *j)
{
    const struct broker *b = j->broker;
    bool has_old_member = b->options.role && b->options.role->has_old_member;
    return j->has_base && !j->needs_file && !b->stopping && !has_old_member;
}

void table_journal_commit(struct table_journal *j)
{
    struct buf body = BUF_EMPTY;
    buf_put_u8(&body, VERSION);
    buf_put_be64(&body, (uint64_t)j->position.sequence);
    j->format->take_changes(j->saver->ctx, &body);
    bool has_changes = body.n > HEADER_BYTES;
    if (has_changes && !table_journal_is_on(j->broker)) {
        j->has_base = false;
        saver_mark(j->saver);
    } else if (has_changes && !(may_append(j) && append_record(j, buf_slice(&body)))) {
        save_gap(j);
    }
    buf_done(&body);
}

void table_journal_wait(struct table_journal *j, struct saver_waiter *waiter)
{
    list_node_init(&waiter->node);
    if (!table_journal_is_on(j->broker)) {
        waiter->done(waiter, NULL);
        return;
    }
    table_journal_commit(j);
    if (j->newest)
        list_add(&j->newest->waiters, &waiter->node);
    else
        wait_for_gaps(j, waiter);
}

void table_journal_hold(const struct table_journal *j)
{
    if (has_unsaved_records(j))
        store_hold_recent(j->broker->store, "a recent ordered pop or lite subscription",
                          j->unsaved_from);
}

/* --- replaying --- */

enum replay_step { REPLAY_SKIPPED, REPLAY_APPLIED, REPLAY_AT_GAP, REPLAY_UNREADABLE };

static enum replay_step apply_record(struct table_journal *j, struct slice bytes)
{
    struct message m;
    if (record_read(bytes, &m) != RECORD_WHOLE || !record_body_intact(&m)) return REPLAY_UNREADABLE;
    struct cursor c = {m.body};
    uint8_t version = cursor_u8(&c);
    int64_t sequence = cursor_i64(&c);
    if (c.failed || version != VERSION) return REPLAY_UNREADABLE;
    if (sequence < j->position.sequence) return REPLAY_SKIPPED;
    if (sequence > j->position.sequence) return REPLAY_AT_GAP;
    if (!j->format->apply(j->saver->ctx, c.rest)) return REPLAY_UNREADABLE;
    note_record(j, m.log_offset, (int64_t)bytes.n);
    return REPLAY_APPLIED;
}

static enum replay_step replay_at(struct table_journal *j, int64_t queue_offset)
{
    struct read_result result;
    struct read_request request = {
        .topic = SLICE(TABLE_JOURNAL_TOPIC),
        .queue_id = queue_of(j),
        .offset = queue_offset,
        .max_messages = 1,
        .max_bytes = 1,
        .max_scan = 1,
    };
    store_read(j->broker->store, &request, &result);
    enum replay_step step =
        result.slices ? apply_record(j, result.slice[0].bytes) : REPLAY_UNREADABLE;
    read_result_release(&result);
    return step;
}

/* A record from before the snapshot may be unreadable too. If a needed one is, a gap follows. */
static size_t replay(struct table_journal *j, int64_t end)
{
    struct store *store = j->broker->store;
    size_t applied = 0, unreadable = 0;
    store_wait_for_disk(store, true);
    int64_t at = store_local_min_offset(store, SLICE(TABLE_JOURNAL_TOPIC), queue_of(j));
    if (at < j->position.queue_offset) at = j->position.queue_offset;
    for (enum replay_step step = REPLAY_SKIPPED; at < end && step != REPLAY_AT_GAP; at++) {
        step = replay_at(j, at);
        applied += step == REPLAY_APPLIED;
        unreadable += step == REPLAY_UNREADABLE;
    }
    store_wait_for_disk(store, false);
    if (unreadable)
        log_warn("journal.unreadable path=%s records=%zu text=\"the last changes of this table may "
                 "be lost, so messages can be delivered again; check the disk\"",
                 j->saver->path, unreadable);
    return applied;
}

/* --- life --- */

size_t table_journal_open(struct table_journal *j, struct broker *b, struct saver *saver,
                          const struct journal_format *format)
{
    *j = (struct table_journal){j->position, b, saver, format};
    timer_init(&j->save, on_save_due, j);
    if (j->position.sequence < 0 || j->position.sequence > INT64_MAX / 2) j->position.sequence = 0;
    int64_t end = store_max_offset(b->store, SLICE(TABLE_JOURNAL_TOPIC), queue_of(j));
    size_t applied = j->position.sequence ? replay(j, end) : 0;
    j->position.queue_offset = end;
    return applied;
}

err_t table_journal_close(struct table_journal *j)
{
    assert(!j->newest);
    j->saver->dirty |= has_unsaved_records(j);
    err_t e = saver_done(j->saver);
    timer_stop(j->broker->tasks, &j->save);
    return e;
}
