/* Runs the phases of a restore, one at a time and each in a turn of its own. */
#include "broker/topic_restore/restore.h"

#include "broker/backup/backup.h"
#include "broker/breaks/breaks.h"
#include "broker/intake/intake.h"
#include "codec/stored/copy_place.h"
#include "codec/stored/record.h"
#include "store/backup.h"

#include <stdlib.h>

enum { TURN_RECORDS = 1024, TURN_BYTES = 1 << 20, POLL_MS = 20 };
enum { LATER_POINTS_MAX = 3, POINT_WAIT_MS = 5 * BACKUP_INTERVAL_MS, POINT_POLL_MS = 500 };

static void free_if_unused(struct topic_restore *r)
{
    if (r->pending || r->reader) return;
    restore_source_done(&r->source);
    buf_done(&r->properties);
    buf_done(&r->scratch);
    buf_done(&r->lite_queue);
    arena_done(&r->arena);
    err_free(r->error);
    free(r);
}

static void schedule(struct topic_restore *r, err_t e)
{
    if (r->error) {
        err_drop(e, "the first error is reported");
    } else {
        r->error = e;
    }
    if (r->error) r->phase = NULL;
    if (r->is_abandoned) {
        free_if_unused(r);
    } else if (!r->pending && !r->is_reading && !r->timer.armed) {
        timer_start(r->broker->tasks, &r->timer, r->phase ? 0 : RESTORE_IDLE_MS);
    }
}

void topic_restore_resume(void *restore, err_t e)
{
    struct topic_restore *r = restore;
    if (e && intake_timed_out(e)) {
        err_drop(e, "the step ends only when the log is final");
        e = NULL;
    }
    r->pending--;
    schedule(r, e);
}

/* Invariant TR1. */
static err_t check_marker(const struct topic_restore *r)
{
    const struct topic *target = topics_find(r->broker->topics, r->request.target);
    struct slice marker =
        target ? topic_attribute(&target->config, SLICE(ATTRIBUTE_RESTORING)) : SLICE("");
    if (r->request.step == RESTORE_PLAN || (marker.n && slice_eq(marker, r->request.marker)))
        return NULL;
    return err_new(ERR_REFUSED, "topic %.*s is not marked for this restore",
                   SLICE_ARG(r->request.target));
}

static void on_timer(void *ctx)
{
    struct topic_restore *r = ctx;
    if (!r->phase) {
        topic_restore_abandon(r->broker);
        return;
    }
    err_t e = check_marker(r);
    schedule(r, e ? e : r->phase(r));
}

/* --- the phases, last first --- */

static err_t check_store(const struct topic_restore *r)
{
    const char *why;
    return store_is_working(r->broker->store, &why) ? NULL : err_new(ERR_NOT_AVAILABLE, "%s", why);
}

static err_t await_log(struct topic_restore *r)
{
    struct broker *b = r->broker;
    err_t e = check_store(r);
    if (e) return e;
    if (store_log_final(b->store) >= r->report.log_offset &&
        saver_is_clean(topics_saver(b->topics))) {
        r->phase = NULL;
    } else {
        timer_start(b->tasks, &r->timer, POLL_MS);
    }
    return NULL;
}

static void on_saved(struct saver_waiter *waiter, err_t e)
{
    topic_restore_resume(LIST_OWNER(waiter, struct topic_restore, saved), e);
}

static err_t save_step(struct topic_restore *r)
{
    if (!store_settle_log(r->broker->store))
        return err_new(ERR_IO, "the commit log cannot be written");
    r->report.log_offset = store_log_max(r->broker->store);
    r->phase = await_log;
    r->pending++;
    r->saved.done = on_saved;
    offsets_when_saved(r->broker->offsets, &r->saved);
    return NULL;
}

static err_t begin_waiting(struct topic_restore *r);

static err_t end_pass(struct topic_restore *r)
{
    if (r->is_scanned) return save_step(r);
    r->is_scanned = true;
    r->phase = r->request.step == RESTORE_WAITING ? begin_waiting : save_step;
    restore_source_settle(&r->source);
    r->report.dead_letters = r->source.dead_letters;
    r->report.given_up = r->source.given_up;
    r->report.lacks_end |= r->source.lacks_end;
    return restore_copy_offsets(r);
}

static err_t copy_portion(struct topic_restore *r)
{
    const struct topic *target = topics_find(r->broker->topics, r->request.target);
    err_t e = NULL;
    if (r->source.has_too_many_waiting)
        return err_new(
            ERR_REFUSED,
            "the topic had over %d delayed messages at once; restore the whole store instead",
            RESTORE_WAITING_MAX);
    if (!r->records.n) {
        r->is_reading = topic_reader_next(r->reader);
        return r->is_reading ? NULL : end_pass(r);
    }
    for (size_t n = 0, bytes = 0; !e && r->records.n && n < TURN_RECORDS && bytes < TURN_BYTES;
         n++) {
        struct message m;
        record_read(r->records, &m);
        r->records = slice_skip(r->records, m.record_bytes);
        bytes += m.record_bytes;
        e = r->is_scanned ? restore_copy_waiting(r, target, &m)
                          : restore_copy_message(r, target, &m);
    }
    return e;
}

/* Thread: worker. */
static bool note_restored(struct store_tail *tail, const struct message *m)
{
    struct topic_restore *r = LIST_OWNER(tail, struct topic_restore, tail);
    if (restore_is_for_topic(m, r->request.target)) {
        int64_t restored = copy_number(m, RESTORED_PROPERTY);
        if (restored > r->waiting_restored) r->waiting_restored = restored;
    }
    return !r->is_abandoned;
}

static void on_tail_read(struct store_tail *tail, err_t e)
{
    topic_restore_resume(LIST_OWNER(tail, struct topic_restore, tail), e);
}

/* The second pass does not need the topic itself. */
static void select_tiered(struct topic_restore *r)
{
    const struct slice *topics = (const void *)r->source.tiered.p;
    topic_reader_set_tiered(r->reader, topics, r->source.tiered.n / sizeof *topics - r->is_scanned);
}

static err_t begin_waiting(struct topic_restore *r)
{
    if (r->source.waiting_from == INT64_MAX) return save_step(r);
    r->report.may_repeat = store_log_min(r->broker->store) > r->request.log_offset;
    select_tiered(r);
    topic_reader_seek_log(r->reader, r->source.waiting_from);
    r->phase = copy_portion;
    if (r->request.log_offset >= store_log_max(r->broker->store)) return NULL;
    r->pending++;
    r->tail = (struct store_tail){note_restored, on_tail_read};
    store_tail(r->broker->store, r->request.log_offset, &r->tail);
    return NULL;
}

static void on_fetched(struct store_fetch *fetch)
{
    struct topic_restore *r = LIST_OWNER(fetch, struct topic_restore, fetch);
    r->is_reading = false;
    schedule(r, fetch->error ? err_new(ERR_NOT_AVAILABLE, "%s", fetch->error) : NULL);
}

/* Invariant TR2. The marker does not stop the target's own timers and transactions. */
static err_t read_queue_ends(struct topic_restore *r)
{
    struct store *store = r->broker->store;
    for (; r->queues_read < r->source.queue_count; r->queues_read++) {
        struct restored_queue *q = &r->source.queues[r->queues_read];
        if (!q->found_end) continue;
        if (store_max_offset(store, r->request.target, r->queues_read) < q->found_end) {
            err_t e = check_store(r);
            if (!e) timer_start(r->broker->tasks, &r->timer, POLL_MS);
            return e;
        }
        struct read_request last = {.topic = r->request.target,
                                    .queue_id = r->queues_read,
                                    .offset = q->found_end - 1,
                                    .max_messages = 1,
                                    .max_bytes = TURN_BYTES,
                                    .max_scan = TURN_RECORDS};
        struct read_result result;
        struct message m;
        store_read(store, &last, &result);
        r->is_reading = store_is_cold(store);
        if (!r->is_reading && result.slices &&
            record_read(result.slice[0].bytes, &m) == RECORD_WHOLE)
            q->found_digest = restore_digest(&m);
        read_result_release(&result);
        if (!r->is_reading) continue;
        r->fetch.done = on_fetched;
        store_fetch(store, &r->fetch);
        return NULL;
    }
    r->phase = copy_portion;
    return NULL;
}

void topic_restore_advance(struct topic_restore *r, const struct topic_restore_request *request)
{
    r->request.step = request->step;
    r->request.marker = arena_copy(&r->arena, request->marker);
    r->request.log_offset = request->log_offset;
    for (int32_t i = 0; i < r->source.queue_count; i++)
        r->source.queues[i].found_end = store_next_offset(r->broker->store, request->target, i);
    if (!r->is_scanned) select_tiered(r);
    r->phase = r->is_scanned ? begin_waiting : copy_portion;
    if (request->step == RESTORE_MESSAGES) r->phase = read_queue_ends;
    timer_start(r->broker->tasks, &r->timer, 0);
}

/* --- the point, and the log up to the deletion (invariant TR4) --- */

static bool is_after_point(const struct topic_restore *r, int64_t deleted_ms)
{
    return deleted_ms && deleted_ms != r->source.deleted_ms;
}

/* The groups delete a topic at slightly different times, and all get the same --time. */
static bool is_wanted_end(const struct topic_restore *r, int64_t deleted_ms)
{
    return is_after_point(r, deleted_ms) &&
           (!r->request.time_ms || r->request.time_ms >= deleted_ms - BACKUP_INTERVAL_MS);
}

static int64_t own_deletion_ms(const struct topic_restore *r)
{
    return r->request.from_broker.n ? 0 : breaks_deleted_ms(r->broker, r->request.topic);
}

static void extend_to_deletion(struct topic_restore *r)
{
    int64_t log_end = topic_reader_extend(r->reader);
    r->report.lacks_end = log_end < 0;
    if (log_end < 0) return;
    restore_source_extend(&r->source, log_end);
    r->report.ended_ms = r->source.later_deleted_ms;
}

static err_t read_later_point(struct topic_restore *r);

static err_t judge_later_point(struct topic_restore *r)
{
    struct tasks *tasks = r->broker->tasks;
    bool exists = topic_reader_status(r->reader).point;
    bool is_expected = r->report.is_deleted || is_wanted_end(r, own_deletion_ms(r));
    if (is_after_point(r, r->source.later_deleted_ms)) {
        if (is_wanted_end(r, r->source.later_deleted_ms)) extend_to_deletion(r);
    } else if (exists && r->later_point - r->report.point < LATER_POINTS_MAX) {
        r->later_point++;
        return read_later_point(r);
    } else if (!exists && is_expected && tasks_mono_ms(tasks) < r->wait_end_ms) {
        r->phase = read_later_point;
        timer_start(tasks, &r->timer, POINT_POLL_MS);
        return NULL;
    } else {
        r->report.lacks_end = is_expected;
    }
    topic_reader_end_peek(r->reader);
    r->phase = NULL;
    return NULL;
}

static err_t read_later_point(struct topic_restore *r)
{
    r->phase = judge_later_point;
    r->is_reading = true;
    topic_reader_peek(r->reader, r->later_point);
    return NULL;
}

static err_t search_deletion(struct topic_restore *r)
{
    bool may_be_deleted =
        r->report.is_deleted || r->request.from_broker.n || is_after_point(r, own_deletion_ms(r));
    r->phase = NULL;
    if (!r->source.config || !may_be_deleted) return NULL;
    r->later_point = r->report.point + 1;
    r->wait_end_ms = tasks_mono_ms(r->broker->tasks) + POINT_WAIT_MS;
    return read_later_point(r);
}

static void search_point(struct topic_restore *r, int64_t time_ms)
{
    r->is_reading = true;
    topic_reader_find(r->reader, r->request.point, time_ms);
}

/* A point without the topic says when it was deleted, so the search continues before that. So it
 * does if the point has the empty target itself. */
static err_t judge_point(struct topic_restore *r)
{
    struct topic_reader_status found = topic_reader_status(r->reader);
    int64_t deleted_ms = r->source.deleted_ms;
    if (!found.point && r->request.point)
        return err_new(ERR_NOT_FOUND,
                       "the point of this restore has expired; delete the topic, and start again");
    bool searches = found.point && !r->request.time_ms && !r->request.point;
    bool is_target = slice_eq(r->request.topic, r->request.target) && restore_source_is_live(r);
    if (!found.point || (searches && is_target)) r->source.config = NULL;
    if (is_target && r->source.config && !r->request.point &&
        !topics_find(r->broker->topics, r->request.target)->closed)
        return err_new(ERR_EXISTS,
                       "no deletion of the topic is known since that point, so its waiting "
                       "messages would come twice; use --as, or delete the topic first");
    if (searches && !r->source.config && deleted_ms) {
        r->report.is_deleted = true;
        search_point(r, (deleted_ms < found.point_ms ? deleted_ms : found.point_ms) - 1);
        return NULL;
    }
    r->report = (struct topic_restore_report){
        .config = r->source.config,
        .point = found.point,
        .point_ms = found.point_ms,
        .is_deleted = r->report.is_deleted,
        .deleted_ms = deleted_ms,
    };
    return search_deletion(r);
}

/* --- the reader's host --- */

static err_t read_state(void *ctx, const struct backup_files *files)
{
    struct topic_restore *r = ctx;
    return r->later_point ? restore_source_peek(&r->source, files)
                          : restore_source_load(&r->source, files);
}

static bool selects(void *ctx, const struct message *m)
{
    struct topic_restore *r = ctx;
    return r->is_scanned ? restore_source_is_waiting(&r->source, m)
                         : restore_source_scan(&r->source, m);
}

static void on_read(void *ctx, err_t e, struct slice records)
{
    struct topic_restore *r = ctx;
    r->is_reading = false;
    r->records = records;
    bool is_damaged = err_code(e) == ERR_NOT_FOUND || err_code(e) == ERR_CORRUPT;
    if (is_damaged && !r->request.from_broker.n)
        backup_note_failed_read(feature_backup(r->broker), e);
    if (is_damaged && r->request.step > RESTORE_PLAN)
        e = err_in(e, "the point has expired or is damaged, so each attempt stops here; 'skylark "
                      "admin backup status' shows the times that can be restored");
    schedule(r, e);
}

static void on_reader_released(void *ctx)
{
    struct topic_restore *r = ctx;
    r->reader = NULL;
    free_if_unused(r);
}

err_t topic_restore_new(struct broker *b, const struct backup_source *source, int64_t lineage,
                        const struct topic_restore_request *request)
{
    static const struct topic_reader_host host = {read_state, selects, on_read, on_reader_released};
    struct topic_restore *r = must_alloc(sizeof *r);
    *r = (struct topic_restore){b, ARENA_EMPTY, .phase = judge_point};
    bean_copy(&topic_restore_request_bean, request, &r->arena, &r->request);
    buf_printf(&r->scratch, REVIVE_TOPIC_PREFIX "%s", source->cluster);
    r->source.revive_topic = arena_copy(&r->arena, buf_slice(&r->scratch));
    r->source.topic = r->request.topic;
    timer_init(&r->timer, on_timer, r);
    err_t e = topic_reader_new(source, lineage, &host, r, &r->reader);
    if (e) {
        free_if_unused(r);
        return e;
    }
    feature_set_topic_restore(b, r);
    backup_set_restoring_topic(feature_backup(b), true);
    search_point(r, request->time_ms ? request->time_ms : INT64_MAX);
    return NULL;
}

void topic_restore_abandon(struct broker *b)
{
    struct topic_restore *r = feature_topic_restore(b);
    if (!r) return;
    feature_set_topic_restore(b, NULL);
    backup_set_restoring_topic(feature_backup(b), false);
    timer_stop(b->tasks, &r->timer);
    store_fetch_cancel(&r->fetch);
    r->is_abandoned = true;
    topic_reader_free(r->reader);
}
