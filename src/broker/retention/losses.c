/* Finds the messages that were deleted before a group had consumed them. Whatever deleted them, the
 * queue's lowest offset has then passed the group's offset. */
#include "base/log.h"
#include "broker/classes/classes.h"
#include "broker/classes/expiry.h"
#include "broker/feature_table.h"
#include "broker/progress/progress.h"
#include "broker/progress/readers.h"
#include "broker/replicated/replicated.h"
#include "broker/retention/consumers.h"
#include "broker/retention/state.h"
#include "broker/stats/group_outcomes.h"
#include "meta/names.h"
#include "store/copies.h"
#include "store/topic_retention.h"
#include "store/try_read.h"

#include <inttypes.h>
#include <stdio.h>

/* In the store's root. It gives the operator of an old store the time to lengthen its rules. */

static void report(struct broker *b, const struct group_queue *queue, int64_t messages,
                   const char *cause)
{
    if (messages <= 0) return;
    struct slice group = classes_group_name(b, queue->group);
    struct buf name = BUF_EMPTY;
    struct slice topic = classes_shown_topic(b, queue->group, queue->topic, &name);
    metric_count(&b->metrics, METRIC_UNCONSUMED_DELETED, messages,
                 LABELS(group, topic, slice_text(cause)));
    group_outcomes_add(b, group, topic, DELIVERY_SKIPPED, messages);
    /* No rate limit applies, because each line is the only record of a loss. */
    log_write(NULL, LOG_WARN,
              "retention.unconsumed_deleted group=\"%.*s\" topic=\"%.*s\" messages=%" PRId64
              " cause=%s text=\"messages were deleted before the group had consumed them\"",
              SLICE_ARG(group), SLICE_ARG(topic), messages, cause);
    buf_done(&name);
}

/* A compacted topic drops only what newer messages have replaced. */
static bool can_lose(struct broker *b, const struct group_offsets *offsets)
{
    if (!offsets || !progress_is_reader(b, offsets, READERS_COMMITTING)) return false;
    const struct topic *topic = topics_find(b->topics, offsets->topic);
    return topic && !topic->compacted;
}

/* Returns how many messages of [first, end) were not counted yet, and marks them. */
static int64_t take_range(struct losses *losses, const struct group_queue *queue, int64_t first,
                          int64_t end)
{
    if (end <= first) return 0;
    int64_t mark = loss_marks_get(&losses->marks, queue);
    if (end <= mark) return 0;
    loss_marks_set(&losses->marks, queue, end);
    return end - (first > mark ? first : mark);
}

/* Losses are counted from an offset, so a group that loses retries before its first commit gets the
 * one at which its consumers begin. */
static void start_retries(struct broker *b, struct slice group, struct slice topic)
{
    if (!progress_has_unstarted_retries(b, group, topic)) return;
    for (int32_t id = -1; (id = progress_next_queue(b, topic, NULL, id)) >= 0;)
        offsets_commit(b->offsets, SLICE("retention"), topic, group, id, 0);
}

/* READ_MESSAGE_GONE is a gap amid a queue, which only a reader finds. */
void retention_note_read(struct broker *b, const struct group_queue *queue, int64_t offset,
                         const struct read_result *result)
{
    if (result->status == READ_FOUND && retention_has_skips(b) &&
        can_lose(b, offsets_find(b->offsets, queue->topic, queue->group)))
        skips_end_at(b, queue, offset);
    if (result->status != READ_OFFSET_TOO_SMALL && result->status != READ_MESSAGE_GONE) return;
    struct losses *losses = feature_retention(b);
    if (!losses) return;
    start_retries(b, queue->group, queue->topic);
    int64_t next = offsets_query(b->offsets, queue->topic, queue->group, queue->queue_id);
    if (next < 0 || !can_lose(b, offsets_find(b->offsets, queue->topic, queue->group))) return;
    int64_t first = offset > next ? offset : next;
    if (result->status == READ_OFFSET_TOO_SMALL) skips_add(b, queue, first, result->next_offset);
    report(b, queue, take_range(losses, queue, first, result->next_offset), "retention");
}

void retention_note_lost_pop(struct broker *b, const struct group_queue *queue)
{
    if (can_lose(b, offsets_find(b->offsets, queue->topic, queue->group)))
        report(b, queue, 1, "retention");
}

/* Without an offset, a group is owed what the queue had when a walk first saw the group. */
static bool is_owed_without_offset(struct losses *losses, const struct group_offsets *offsets,
                                   const struct group_queue *queue)
{
    return offsets_has_committed(offsets) &&
           (offsets->since_ms < losses->known_before_ms || loss_marks_get(&losses->marks, queue));
}

/* Adds the newly lost messages to *lost. Returns false after a cold read. */
static MUST_CHECK bool check_queue(struct broker *b, const struct group_offsets *offsets,
                                   const struct group_queue *queue, int64_t *lost)
{
    struct losses *losses = feature_retention(b);
    struct queue_progress at = progress_of_queue(b, queue, PROGRESS_DEFAULT);
    if (at.status == PROGRESS_COLD) return false;
    if (at.committed >= at.max_offset) return true;
    losses->walk.budget -= COST_OF_READ;
    bool is_owed = at.committed >= 0 || is_owed_without_offset(losses, offsets, queue);
    int64_t messages = take_range(losses, queue, at.committed, at.min_offset);
    if (!is_owed) return true;
    skips_add(b, queue, at.min_offset - messages, at.min_offset);
    *lost += messages;
    return true;
}

/* --- the deletion of a topic --- */

static void note_deletion_for(void *ctx, const struct group_offsets *offsets)
{
    struct broker *b = ctx;
    struct losses *losses = feature_retention(b);
    struct group_queue q = {offsets->group, offsets->topic, -1};
    int64_t messages = 0;
    while ((q.queue_id = progress_next_queue(b, q.topic, offsets, q.queue_id)) >= 0) {
        /* Expired messages count too, unless they were reported before. */
        struct queue_progress at = progress_of_queue(b, &q, PROGRESS_WITH_EXPIRED);
        int64_t reported = loss_marks_get(&losses->marks, &q) - at.next;
        if (reported > at.unread) reported = at.unread;
        messages += at.lag - (reported > 0 ? reported : 0);
        loss_marks_set(&losses->marks, &q, 0);
    }
    if (offsets_has_committed(offsets) && progress_is_reader(b, offsets, READERS_COMMITTING))
        report(b, &q, messages, "topic_deleted");
}

void retention_note_deletion(struct broker *b, struct slice topic)
{
    if (!feature_retention(b)) return;
    if (topic_name_is_retry(topic)) start_retries(b, topic_name_group(topic), topic);
    offsets_each_of_topic(b->offsets, topic, note_deletion_for, b);
}

/* --- the periodic check --- */

/* Returns false after a cold read. */
static MUST_CHECK bool start_expired_retries(struct walk *walk, struct slice group,
                                             struct slice topic)
{
    struct broker *b = walk->broker;
    bool has_expired = false;
    if (!progress_has_unstarted_retries(b, group, topic)) return true;
    for (int32_t id = -1; (id = progress_next_queue(b, topic, NULL, id)) >= 0;) {
        int64_t first;
        if (!store_try_min_offset(b->store, topic, id, &first)) return false;
        has_expired |= first > 0;
        walk->budget -= COST_OF_READ;
    }
    if (has_expired) start_retries(b, group, topic);
    return true;
}

static enum walk_result check_groups(struct walk *walk)
{
    for (size_t next = walk->at; walk->budget > 0; walk->budget -= COST_OF_ROW, walk->at = next) {
        const struct group *group = groups_next(walk->broker->groups, &next);
        struct buf topic = BUF_EMPTY;
        if (!group) return WALK_DONE;
        retry_topic_name(group->config.name, &topic);
        bool is_read = start_expired_retries(walk, group->config.name, buf_slice(&topic));
        buf_done(&topic);
        if (!is_read) return WALK_COLD;
    }
    return WALK_MORE;
}

static enum walk_result check_row(struct losses *losses, const struct group_offsets *offsets)
{
    struct broker *b = losses->walk.broker;
    struct group_queue q = {offsets->group, offsets->topic, losses->checked_queue};
    int64_t messages = 0;
    bool is_read = true;
    while (losses->walk.budget > 0 &&
           (q.queue_id = progress_next_queue(b, q.topic, offsets, q.queue_id)) >= 0) {
        is_read = check_queue(b, offsets, &q, &messages);
        if (!is_read) break;
        losses->checked_queue = q.queue_id;
        losses->walk.budget -= COST_OF_QUEUE;
    }
    report(b, &q, messages, "retention");
    if (!is_read) return WALK_COLD;
    return q.queue_id < 0 ? WALK_DONE : WALK_MORE;
}

static enum walk_result check_rows(struct walk *walk)
{
    struct losses *losses = LIST_OWNER(walk, struct losses, walk);
    const struct offsets *table = walk->broker->offsets;
    if (walk_restarts(walk, offsets_moves(table))) losses->checked_queue = -1;
    for (; walk->budget > 0; walk->budget -= COST_OF_ROW) {
        size_t next = walk->at;
        const struct group_offsets *offsets = offsets_next(table, &next);
        if (!offsets) return WALK_DONE;
        if (next != walk->at + 1) losses->checked_queue = -1; /* Its row was removed. */
        walk->at = next - 1;
        enum walk_result result =
            can_lose(walk->broker, offsets) ? check_row(losses, offsets) : WALK_DONE;
        if (result != WALK_DONE) return result;
        walk->at = next;
        losses->checked_queue = -1;
    }
    return WALK_MORE;
}

static enum walk_result prune_marks(struct walk *walk)
{
    return loss_marks_prune(&LIST_OWNER(walk, struct losses, walk)->marks, walk);
}

static void end_check(struct walk *walk)
{
    struct losses *losses = LIST_OWNER(walk, struct losses, walk);
    losses->is_walking = false;
    losses->known_before_ms = losses->walk_ms;
}

static void begin_check(struct broker *b)
{
    static walk_step *const steps[] = {check_groups, check_rows, prune_marks, skips_prune, NULL};
    struct losses *losses = feature_retention(b);
    uint64_t expiry_count = store_expiry_count(b->store);
    size_t rows = offsets_count(b->offsets);
    if (!expiry_count) losses->known_before_ms = tasks_wall_ms(b->tasks);
    if (!expiry_count || losses->is_walking) return;
    if (expiry_count == losses->expiry_count && rows == losses->rows) return;
    losses->expiry_count = expiry_count;
    losses->rows = rows;
    losses->walk_ms = tasks_wall_ms(b->tasks);
    losses->is_walking = true;
    losses->checked_queue = -1;
    losses->walk = (struct walk){.broker = b, .steps = steps, .release = end_check};
    walk_start(&losses->walk);
}

static err_t read_pause_file(struct broker *b)
{
    char path[TABLE_PATH_BYTES];
    snprintf(path, sizeof path, "%s/" RETENTION_PAUSE_FILE, b->cfg->store.root);
    err_t e = fs_info(b->options.fs, path, &(struct file_info){0});
    if (!e) {
        feature_retention(b)->is_retention_paused = true;
        log_warn("retention.paused file=\"%s\" text=\"no message expires until you run "
                 "'skylark store pause-retention --undo' and restart the broker\"",
                 path);
    }
    if (err_code(e) != ERR_NOT_FOUND) return e;
    err_free(e);
    return NULL;
}

static void keep_messages(struct broker *b)
{
    if (feature_retention(b)->is_retention_paused)
        store_hold_everything(b->store, "the file " RETENTION_PAUSE_FILE);
    retention_keep_unconsumed(b);
    never_read_schedule(b);
}

static err_t open_retention(struct broker *b)
{
    struct loss_marks *marks = &feature_retention(b)->marks;
    never_read_init(b);
    err_t e = loss_marks_open(marks, b->config_directory, b->options.fs, b->tasks);
    if (!e) replicated_attach(b, &marks->saver);
    return e ? e : read_pause_file(b);
}

static void forget_topic(struct broker *b, struct slice topic)
{
    loss_marks_forget_topic(&feature_retention(b)->marks, topic);
}

static err_t start_retention(struct broker *b)
{
    loss_marks_forget_stale(&feature_retention(b)->marks, b->store);
    classes_watch_reads(b, retention_note_read);
    return NULL;
}

static err_t close_marks(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    return loss_marks_close(&feature_retention(b)->marks);
}

static void check_invariants(struct broker *b)
{
    const struct loss_marks *marks = &feature_retention(b)->marks;
    size_t rows = marks->offsets.count + marks->skips.count;
    if (rows) loss_marks_check_invariants(marks, b->store);
    b->features->checked_rows += rows;
}

const struct feature retention_feature = {
    .leader_only = true,
    .state_bytes = sizeof(struct losses),
    .open = open_retention,
    .start = start_retention,
    .stop = never_read_stop,
    .close = close_marks,
    .tick = begin_check,
    .hold_waiting = keep_messages,
    .topic_deleted = forget_topic,
    .check_invariants = check_invariants,
};
