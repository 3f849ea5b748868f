/* Takes each change through the stages at the end of this file. */
#include "broker/forecast/forecast.h"

#include "base/cursor.h"
#include "base/utf8.h"
#include "broker/classes/classes.h"
#include "broker/classes/share.h"
#include "broker/progress/popped.h"
#include "broker/progress/progress.h"
#include "broker/progress/readers.h"
#include "broker/retention/retention.h"
#include "meta/names.h"
#include "store/tier.h"
#include "store/topic_retention.h"
#include "store/try_read.h"

#include <stdlib.h>

enum { COST_OF_SEARCH = 16 * COST_OF_READ, SHOWN_EXPRESSION_BYTES = 200 };

static struct queue_cut *first_queue(const struct forecast *f)
{
    return (struct queue_cut *)(void *)f->queues.p;
}

static size_t queue_count(const struct forecast *f)
{
    return f->queues.n / sizeof(struct queue_cut);
}

void forecast_add_row(struct forecast *f, struct loss_row row)
{
    row.topic = arena_copy(&f->arena, row.topic);
    if (row.group.n) row.group = arena_copy(&f->arena, row.group);
    struct loss_row *slot = arena_list_add(&f->arena, (void **)&f->report.rows.items,
                                           &f->report.rows.count, sizeof *slot);
    *slot = row;
}

void forecast_add_note(struct forecast *f, struct loss_note note)
{
    if (f->report.notes.count >= LOSS_ROWS_MAX) return;
    note.topic = arena_copy(&f->arena, note.topic);
    note.text = arena_copy(&f->arena, note.text);
    if (note.group.n) note.group = arena_copy(&f->arena, note.group);
    struct loss_note *slot = arena_list_add(&f->arena, (void **)&f->report.notes.items,
                                            &f->report.notes.count, sizeof *slot);
    *slot = note;
}

/* --- What goes --- */

static bool only_keeps_more(const struct topic_change *c)
{
    return c->shows_more && !c->checks_time && !c->checks_size && !c->removed_end;
}

static bool is_removed(const struct topic_change *c, const struct queue_cut *q)
{
    return q->queue_id >= c->removed_from && q->queue_id < c->removed_end;
}

/* Sets `kept_from` to the first message that is young enough. Returns false after a cold read. */
static MUST_CHECK bool cut_queue(struct forecast *f, const struct topic_change *c,
                                 struct queue_cut *q)
{
    struct broker *b = f->walk.broker;
    int64_t limit_ms = tasks_wall_ms(b->tasks) - c->rule.reserved_ms, found_ms;
    q->kept_from = c->deletes || c->compacts ? q->max_offset : q->min_offset;
    if (!c->checks_time || limit_ms < 0 || q->kept_from >= q->max_offset) return true;
    f->walk.budget -= COST_OF_SEARCH;
    q->kept_from = q->max_offset;
    if (!c->rule.reserved_ms) return true;
    if (!store_try_offset_by_time(b->store, c->topic, q->queue_id, limit_ms, BOUNDARY_LOWER,
                                  &q->kept_from))
        return false;
    if (q->kept_from >= q->max_offset) return true;
    /* The search of a queue of batches never passes the last one. */
    if (!store_try_time_of(b->store, c->topic, q->queue_id, q->kept_from, &found_ms)) return false;
    if (found_ms >= 0 && found_ms < limit_ms) q->kept_from = q->max_offset;
    return true;
}

/* Returns false after a cold read. */
static MUST_CHECK bool count_expired(struct forecast *f, const struct topic_change *c,
                                     const struct queue_cut *q)
{
    int64_t first;
    if (!store_try_hidden_from(f->walk.broker->store, c->topic, q->queue_id, &first)) return false;
    if (first > q->min_offset) first = q->min_offset;
    f->hidden += q->min_offset - first;
    f->gone += first;
    return true;
}

/* Returns the end of the messages to count. Some may be stored and not yet readable, because they
 * await a sync or the replicas, or a disk error holds up their queue entries. A deletion takes
 * them all. Other changes need their entries, and after that error they are acknowledged. */
static int64_t find_end(struct forecast *f, const struct topic_change *c, int32_t queue_id)
{
    struct store *store = f->walk.broker->store;
    int64_t next_offset = store_next_offset(store, c->topic, queue_id);
    int64_t max_offset = store_max_offset(store, c->topic, queue_id);
    if (max_offset >= next_offset) return max_offset; /* Also if only the tier has the queue. */
    if (c->deletes) return next_offset;
    const char *why;
    if (!only_keeps_more(c)) f->is_unknown |= !store_is_working(store, &why);
    return max_offset;
}

static enum walk_result cut_by_time(struct forecast *f, const struct topic_change *c)
{
    struct broker *b = f->walk.broker;
    const struct topic *topic = topics_find(b->topics, c->topic);
    int32_t end = c->is_unused ? TOPIC_QUEUES_MAX : c->removed_end;
    if (topic && topic->config.read_queues > end) end = topic->config.read_queues;
    if (topic && topic->config.write_queues > end) end = topic->config.write_queues;
    for (; f->at < (size_t)end; f->at++, f->walk.budget--) {
        if (f->walk.budget <= 0) return WALK_MORE;
        struct queue_cut q = {(int32_t)f->at, .held_from = INT64_MAX};
        q.fits_from = q.max_offset = find_end(f, c, q.queue_id);
        if (!q.max_offset) continue;
        f->walk.budget -= COST_OF_READ;
        if (!store_try_min_offset(b->store, c->topic, q.queue_id, &q.min_offset)) return WALK_COLD;
        if (!cut_queue(f, c, &q)) return WALK_COLD;
        if (c->shows_more && !count_expired(f, c, &q)) return WALK_COLD;
        if (q.min_offset < q.max_offset) buf_put(&f->queues, &q, sizeof q);
    }
    f->size = (struct size_cut){c->topic, first_queue(f), queue_count(f), c->rule.max_bytes};
    return WALK_DONE;
}

static enum walk_result cut_by_size(struct forecast *f, const struct topic_change *c)
{
    return c->checks_size && queue_count(f) ? size_cut_find(&f->size, &f->walk) : WALK_DONE;
}

/* --- Readers --- */

static enum walk_result list_readers(struct forecast *f, const struct topic_change *c)
{
    struct reader_walk readers = {READERS_SUBSCRIBED};
    struct slice reader;
    if (!queue_count(f) && !c->shows_more && !c->deletes) return WALK_DONE;
    while (progress_next_reader(f->walk.broker, c->topic, &readers, &reader))
        buf_put_counted(&f->readers, reader);
    f->walk.budget -=
        (int64_t)(f->walk.broker->members.consumers.count + f->readers.n / sizeof(uint32_t));
    return WALK_DONE;
}

/* A visit is repeated until it returns WALK_DONE. */
typedef enum walk_result reader_visit(struct forecast *f, const struct topic_change *c,
                                      struct slice reader);

static enum walk_result each_reader(struct forecast *f, const struct topic_change *c,
                                    reader_visit *visit)
{
    while (f->at < f->readers.n) {
        if (f->walk.budget <= 0) return WALK_MORE;
        struct cursor rest = {slice_skip(buf_slice(&f->readers), f->at)};
        struct slice reader = cursor_counted(&rest);
        f->walk.budget -= COST_OF_ROW * (int64_t)queue_count(f);
        enum walk_result result = visit(f, c, reader);
        if (result != WALK_DONE) return result;
        f->at = (size_t)(reader.p + reader.n - f->readers.p);
    }
    return WALK_DONE;
}

static int64_t first_unfinished(struct forecast *f, const struct topic_change *c,
                                struct slice reader, const struct queue_cut *q)
{
    struct group_queue queue = {reader, c->topic, q->queue_id};
    int64_t offset = progress_first_unfinished(f->walk.broker, &queue, PROGRESS_FOLLOW_BROADCAST);
    return offset > q->min_offset ? offset : q->min_offset;
}

static enum walk_result hold_for(struct forecast *f, const struct topic_change *c,
                                 struct slice reader)
{
    struct broker *b = f->walk.broker;
    const struct group_offsets *offsets = offsets_find(b->offsets, c->topic, reader);
    if (!offsets || !progress_is_reader(b, offsets, READERS_COMMITTING)) return WALK_DONE;
    if (slice_eq(classes_group_name(b, reader), c->deleted_group)) return WALK_DONE;
    f->is_unknown |= progress_is_starting(b);
    for (size_t i = 0; i < queue_count(f); i++) {
        struct queue_cut *q = first_queue(f) + i;
        int64_t offset = first_unfinished(f, c, reader, q);
        if (offset < q->held_from) q->held_from = offset;
    }
    return WALK_DONE;
}

static enum walk_result find_holds(struct forecast *f, const struct topic_change *c)
{
    return c->rule.until_consumed ? each_reader(f, c, hold_for) : WALK_DONE;
}

/* --- Rows --- */

static void combine_cuts(const struct topic_change *c, struct queue_cut *q)
{
    int64_t held_from = q->held_from == INT64_MAX ? q->min_offset : q->held_from;
    if (c->rule.until_consumed && held_from < q->kept_from) q->kept_from = held_from;
    if (c->checks_size && q->fits_from > q->kept_from) q->kept_from = q->fits_from;
}

static void add_stored(struct forecast *f, const struct topic_change *c, int64_t messages,
                       const char *effect)
{
    if (!messages) return;
    forecast_add_row(f, (struct loss_row){c->topic, .effect = slice_text(effect), messages});
}

static enum walk_result report_stored(struct forecast *f, const struct topic_change *c)
{
    int64_t expired = 0, removed = 0;
    for (size_t i = 0; i < queue_count(f); i++) {
        struct queue_cut *q = first_queue(f) + i;
        combine_cuts(c, q);
        expired += q->kept_from - q->min_offset;
        if (is_removed(c, q)) removed += q->max_offset - q->kept_from;
    }
    f->is_unknown |= f->size.is_unknown;
    const char *effect = c->deletes ? "will be deleted" : "will expire";
    if (c->compacts)
        effect =
            "will be compacted for good: only the newest of each key stays, and none without a key";
    if (f->size.is_estimate && !f->is_unknown) effect = "will expire (estimated by average size)";
    add_stored(f, c, f->is_unknown ? -1 : expired, effect);
    add_stored(f, c, removed,
               c->hides_queues ? "will become unreadable"
                               : "will become unreadable once no group needs them");
    return WALK_DONE;
}

/* Returns how many messages the change takes from the reader, or -1 if that is unknown. */
static int64_t count_unconsumed(struct forecast *f, const struct topic_change *c,
                                struct slice group, struct slice reader)
{
    int64_t messages = 0;
    for (size_t i = 0; i < queue_count(f); i++) {
        const struct queue_cut *q = first_queue(f) + i;
        bool loses_all = f->is_unknown || (c->hides_queues && is_removed(c, q)) ||
                         slice_eq(group, c->deleted_group);
        int64_t left =
            (loses_all ? q->max_offset : q->kept_from) - first_unfinished(f, c, reader, q);
        if (left > 0) messages += left;
    }
    return messages && (f->is_unknown || progress_is_starting(f->walk.broker)) ? -1 : messages;
}

/* The classes of a group follow one another, and the slowest one counts. */
static enum walk_result report_reader(struct forecast *f, const struct topic_change *c,
                                      struct slice reader)
{
    struct loss_row row = {c->topic, classes_group_name(f->walk.broker, reader)};
    row.messages = count_unconsumed(f, c, row.group, reader);
    if (!row.messages) return WALK_DONE;
    size_t count = f->report.rows.count;
    struct loss_row *last = count ? &f->report.rows.items[count - 1] : NULL;
    if (!last || !slice_eq(last->group, row.group) || !slice_eq(last->topic, row.topic))
        forecast_add_row(f, row);
    else if (last->messages >= 0 && row.messages > last->messages)
        last->messages = row.messages;
    return WALK_DONE;
}

static enum walk_result report_readers(struct forecast *f, const struct topic_change *c)
{
    return each_reader(f, c, report_reader);
}

static void report_backlog(struct forecast *f, const struct topic_change *c,
                           const struct ended_backlog *backlog)
{
    struct broker *b = f->walk.broker;
    struct slice reader = buf_slice(&backlog->reader);
    const struct group_offsets *offsets = offsets_find(b->offsets, c->topic, reader);
    /* Offsets that are still in use were counted with the other readers. */
    if (!offsets || progress_is_reader(b, offsets, READERS_SUBSCRIBED)) return;
    int64_t messages = count_unconsumed(f, c, backlog->group, reader);
    if (!messages) return;
    struct buf text = BUF_EMPTY;
    buf_printf(&text,
               "those that match \"%.*s\" wait for a consumer of that subscription to return",
               SLICE_ARG(utf8_cut(backlog->expression, SHOWN_EXPRESSION_BYTES)));
    forecast_add_row(f, (struct loss_row){c->topic, backlog->group,
                                          arena_copy(&f->arena, buf_slice(&text)), messages});
    buf_done(&text);
}

/* What an ended subscription has missed is no part of its group's lag. */
static enum walk_result report_backlogs(struct forecast *f, const struct topic_change *c)
{
    struct ended_backlog backlog = {.reader = BUF_EMPTY};
    while (f->walk.budget > 0 && share_next_backlog(f->walk.broker, c->topic, &f->at, &backlog)) {
        f->walk.budget -= COST_OF_SEARCH + COST_OF_ROW * (int64_t)queue_count(f);
        report_backlog(f, c, &backlog);
    }
    buf_done(&backlog.reader);
    return f->walk.budget > 0 ? WALK_DONE : WALK_MORE;
}

static enum walk_result report_skip(struct forecast *f, const struct topic_change *c,
                                    struct slice reader)
{
    struct broker *b = f->walk.broker;
    const struct topic *topic = topics_find(b->topics, c->topic);
    struct slice group = classes_group_name(b, reader);
    struct buf commands = BUF_EMPTY, text = BUF_EMPTY;
    int64_t messages = 0;
    bool is_cold = topic && !retention_count_skipped(b, reader, topic, &messages, &commands);
    if (messages) {
        buf_printf(&text,
                   "group %.*s has passed %lld expired messages of topic %.*s that can come back; "
                   "it gets them, and later ones again, only after: %.*s",
                   SLICE_ARG(group), (long long)messages, SLICE_ARG(c->topic),
                   SLICE_ARG(buf_slice(&commands)));
        forecast_add_note(f, (struct loss_note){c->topic, group, buf_slice(&text), messages});
    }
    buf_done(&commands);
    buf_done(&text);
    return is_cold ? WALK_COLD : WALK_DONE;
}

static enum walk_result report_skips(struct forecast *f, const struct topic_change *c)
{
    bool may_have_skips = c->shows_more && retention_has_skips(f->walk.broker);
    return may_have_skips ? each_reader(f, c, report_skip) : WALK_DONE;
}

static enum walk_result report_waiting(struct forecast *f, const struct topic_change *c)
{
    if (c->is_unused) return WALK_DONE;
    enum walk_result result =
        c->deletes || c->compacts ? waiting_count(&f->waiting, &f->walk, c->topic) : WALK_DONE;
    if (result != WALK_DONE) return result;
    add_stored(f, c, f->waiting.messages,
               c->compacts ? "will be compacted after waiting for a delay or a commit"
                           : "will be deleted while waiting for a delay, a retry or a commit");
    f->waiting = (struct waiting_count){0};
    return WALK_DONE;
}

static enum walk_result report_retries_of(struct forecast *f, const struct topic_change *c,
                                          struct slice reader)
{
    struct broker *b = f->walk.broker;
    struct buf name = BUF_EMPTY, text = BUF_EMPTY;
    struct slice retries = progress_retry_topic(b, reader, c->topic, RETRIES_SENT_BACK, &name);
    enum walk_result result =
        waiting_count_retries(&f->waiting, &f->walk, c->topic, reader, retries);
    if (result == WALK_DONE && f->waiting.messages) {
        buf_printf(&text, "these are retries of topic %.*s, and are dropped if it is created again",
                   SLICE_ARG(c->topic));
        forecast_add_row(f, (struct loss_row){retries, classes_group_name(b, reader),
                                              arena_copy(&f->arena, buf_slice(&text)),
                                              f->waiting.messages});
    }
    if (result == WALK_DONE) f->waiting = (struct waiting_count){0};
    buf_done(&name);
    buf_done(&text);
    return result;
}

static enum walk_result report_retries(struct forecast *f, const struct topic_change *c)
{
    bool may_have_retries = c->deletes && !topic_name_is_local(c->topic);
    return may_have_retries ? each_reader(f, c, report_retries_of) : WALK_DONE;
}

static enum walk_result report_lite(struct forecast *f, const struct topic_change *c)
{
    if (!c->lite_minutes) return WALK_DONE;
    enum walk_result result = lite_expiry_count(&f->lite, &f->walk, c->topic, c->lite_minutes);
    if (result != WALK_DONE) return result;
    add_stored(f, c, f->lite.messages, "will be deleted with their idle lite topics");
    lite_expiry_done(&f->lite);
    return WALK_DONE;
}

static enum walk_result report_popped(struct forecast *f, const struct topic_change *c)
{
    struct broker *b = f->walk.broker;
    struct loss_row row = {
        c->topic, c->pulling_group,
        SLICE("these are unacknowledged pops and pop retries, which mode PULL does not deliver "
              "with retryQueueNums=0")};
    struct slice reader;
    if (f->walk.budget <= 0) return WALK_MORE;
    for (size_t at = 0; classes_next_name(b, row.group, row.topic, &at, &reader);) {
        int64_t popped;
        if (!progress_count_popped(b, reader, row.topic, &popped)) return WALK_COLD;
        row.messages += popped;
        f->walk.budget -= COST_OF_SEARCH;
    }
    if (progress_is_starting(b)) row.messages = -1;
    if (row.messages) forecast_add_row(f, row);
    return WALK_DONE;
}

/* --- The walk --- */

static enum walk_result count_change(struct forecast *f, const struct topic_change *c)
{
    static enum walk_result (*const stages[])(struct forecast *, const struct topic_change *) = {
        cut_by_time,     cut_by_size,    list_readers,   find_holds,  report_stored, report_readers,
        report_backlogs, report_waiting, report_retries, report_lite, report_skips,
    };
    if (c->pulling_group.n) return report_popped(f, c);
    for (; f->stage < sizeof stages / sizeof *stages; f->stage++, f->at = 0) {
        enum walk_result result = stages[f->stage](f, c);
        if (result != WALK_DONE) return result;
    }
    f->stage = 0;
    f->is_unknown = false;
    buf_clear(&f->queues);
    buf_clear(&f->readers);
    return WALK_DONE;
}

static void report_restored(struct forecast *f)
{
    struct buf text = BUF_EMPTY;
    if (!f->gone) return;
    struct slice topic = f->changes.count == 1 ? f->changes.items[0].topic : SLICE("all topics");
    buf_printf(&text,
               "on %.*s, %lld expired messages of %.*s can come back; %lld older ones are deleted, "
               "and only a backup from before their deletion has them",
               SLICE_ARG(slice_text(f->walk.broker->cfg->broker.name)), (long long)f->hidden,
               SLICE_ARG(topic), (long long)f->gone);
    struct store *store = f->walk.broker->store;
    if (f->hidden && store_tier_status(store).log_end > store_log_min(store))
        buf_put_text(&text, ". Those that had expired when their log file was uploaded stay only "
                            "until that file goes");
    f->report.restored = arena_copy(&f->arena, buf_slice(&text));
    buf_done(&text);
}

static void give_up(struct forecast *f)
{
    while (f->walk.at < f->changes.count && only_keeps_more(&f->changes.items[f->walk.at])) {
        f->report.restored = SLICE("the broker could not count the messages that come back");
        f->walk.at++;
    }
    if (f->walk.at == f->changes.count) return;
    bool is_last = f->walk.at + 1 == f->changes.count;
    forecast_add_row(
        f, (struct loss_row){is_last ? f->changes.items[f->walk.at].topic : LOSS_OTHER_TOPICS,
                             .effect = SLICE("may be lost (the broker could not finish counting)"),
                             .messages = -1});
}

static enum walk_result count_changes(struct walk *walk)
{
    struct forecast *f = LIST_OWNER(walk, struct forecast, walk);
    bool is_blind = store_tier_status(walk->broker->store).is_blind;
    for (; walk->at < f->changes.count; walk->at++) {
        if (is_blind || !walk_may_read(walk) || f->report.rows.count >= LOSS_ROWS_MAX) {
            give_up(f);
            return WALK_DONE;
        }
        enum walk_result result = count_change(f, &f->changes.items[walk->at]);
        if (result != WALK_DONE) return result;
    }
    report_restored(f);
    return WALK_DONE;
}

struct forecast *forecast_new(struct broker *b)
{
    struct forecast *f = must_zero(sizeof *f);
    f->walk.broker = b;
    f->arena.limit = SIZE_MAX;
    return f;
}

void forecast_free(struct forecast *f)
{
    if (!f) return;
    arena_done(&f->arena);
    buf_done(&f->queues);
    buf_done(&f->readers);
    lite_expiry_done(&f->lite);
    free(f);
}

static void release(struct walk *walk)
{
    struct forecast *f = LIST_OWNER(walk, struct forecast, walk);
    if (f->released) f->released(walk->broker);
    forecast_free(f);
}

void forecast_start(struct forecast *f, struct call *call, int64_t time_ms, walk_step *last)
{
    f->steps[0] = count_changes;
    f->steps[1] = last;
    f->walk = (struct walk){f->walk.broker, call, f->steps, time_ms, release};
    walk_start(&f->walk);
}
