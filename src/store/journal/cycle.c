/* cycle.c: decides when the tails go to the queue files, and what each sync vouches for.
 *
 * The sync that moves the checkpoint does not wait for flushIntervalConsumeQueue if the tails are
 * due again and hold 2 MiB in all. While it runs, tails that average 2 KiB are written early, as
 * far as their records are synced.
 */
#include "store/state.h"

#include "base/log.h"
#include "base/memory_budget.h"
#include "store/queue/queue_tail.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    /* A cycle costs a write for each queue with a tail, and a record for every queue. It begins
     * when the tails have this much for each, or after flushConsumeQueueThoroughInterval. */
    BYTES_PER_TAIL = 1024,
    BYTES_PER_QUEUE = 128,
    /* Less memory than this is not worth more than one sync per flushIntervalConsumeQueue. */
    URGENT_TAIL_BYTES = 2 << 20,
    LONG_TAIL_BYTES = 2 * BYTES_PER_TAIL,
    RETRY_MS = 1000,
    VISITS_PER_STEP = 4096,
};

static void run_step(struct work *work)
{
    write_back_run(&LIST_OWNER(work, struct queue_journal, work)->write_back);
}

bool journal_is_stuck(const struct store *s)
{
    const struct queue_journal *j = &s->journal;
    return j->is_failing && j->has_goal &&
           s->visible - j->goal.resume_offset > s->options.log_file_bytes;
}

/* Takes e. */
static void note_step_result(struct store *s, err_t e)
{
    struct queue_journal *j = &s->journal;
    if (e && !j->is_failing)
        log_error("store.queue_tails_not_written text=\"%s\" effect=\"the entries stay in memory "
                  "and the checkpoint waits; retrying each second\"",
                  err_text(e));
    if (e) j->retry_ms = tasks_mono_ms(s->tasks) + RETRY_MS;
    j->is_failing = e;
    if (journal_is_stuck(s))
        store_stop_writing(s, STORE_FULL, e);
    else
        err_free(e);
}

static void step_ended(struct work *work)
{
    struct store *s = LIST_OWNER(work, struct store, journal.work);
    struct queue_journal *j = &s->journal;
    struct list *again = j->phase == JOURNAL_WALKING ? &j->unvisited : &s->queues.files.all;
    err_t e = write_back_finish(&j->write_back, j->must_repeat, again);
    j->is_working = j->must_repeat = false;
    if (s->closed) {
        err_drop(e, "the stop has written the tails itself");
        store_job_ended(s);
        return;
    }
    note_step_result(s, e);
    flush_arm(s);
}

void journal_init(struct store *s)
{
    struct queue_journal *j = &s->journal;
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/" QUEUE_JOURNAL, s->options.root);
    j->folder = must_strdup(path);
    j->previous = -1;
    j->work = (struct work){.run = run_step, .done = step_ended};
    list_init(&j->changed);
    list_init(&j->unvisited);
}

void journal_done(struct store *s)
{
    struct queue_journal *j = &s->journal;
    journal_content_free(j->content);
    file_close(j->file);
    buf_done(&j->block);
    free(j->folder);
}

/* --- The walk over all queues --- */

static void begin_walk(struct store *s, int64_t position, const struct checkpoint *checkpoint)
{
    struct queue_journal *j = &s->journal;
    struct queue_files *files = &s->queues.files;
    assert(j->phase == JOURNAL_OFF || j->phase == JOURNAL_IDLE);
    journal_begin_segment(s, position, checkpoint);
    files->before_change = journal_before_change;
    files->before_change_ctx = s;
    list_move(&files->all, &j->unvisited);
    j->phase = JOURNAL_WALKING;
    j->began_ms = tasks_mono_ms(s->tasks);
}

/* A step without writes goes to a worker too, so that the loop serves its clients in between. */
static void walk_on(struct store *s)
{
    struct queue_journal *j = &s->journal;
    assert(!j->has_goal || s->synced >= j->goal.resume_offset); /* S30 */
    if (list_empty(&j->unvisited)) {
        journal_add_tag(j, JOURNAL_COMPLETE);
        j->phase = j->has_goal ? JOURNAL_WRITTEN : JOURNAL_IDLE;
        return;
    }
    for (int i = 0; i < VISITS_PER_STEP && !write_back_is_full(&j->write_back); i++) {
        struct list_node *node = list_first(&j->unvisited);
        if (!node) break;
        struct consume_queue *q = LIST_OWNER(node, struct consume_queue, journal.in_cycle);
        list_remove(node);
        list_add(&s->queues.files.all, node);
        journal_add_queue(j, q);
        if (q->journal.due_end > queue_stored_end(q))
            write_back_add(&j->write_back, q, q->journal.due_end);
    }
    j->is_working = true;
    tasks_work(s->tasks, &j->work);
}

/* The files get only entries of synced records, so that no power cut leaves one behind (S30). */
static bool may_walk(const struct store *s)
{
    const struct queue_journal *j = &s->journal;
    if (j->phase != JOURNAL_WALKING || j->is_working) return false;
    if (j->is_failing && tasks_mono_ms(s->tasks) < j->retry_ms) return false;
    return !j->has_goal || s->synced >= j->goal.resume_offset;
}

/* --- Long tails, while the next cycle waits for a sync --- */

static int64_t find_synced_end(const struct store *s, const struct consume_queue *q)
{
    int64_t low = queue_stored_end(q), high = q->end;
    while (low < high) {
        int64_t middle = low + (high - low) / 2;
        struct queue_entry entry = queue_tail_get(q, middle);
        if (entry.log_offset + entry.size <= s->synced)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* A disk that is busy with the commit log can take most of a second to sync the queues. */
static bool should_shorten_tails(const struct store *s)
{
    const struct queue_journal *j = &s->journal;
    const struct queue_files *files = &s->queues.files;
    if (!s->queue_sync.running || s->queue_sync.keeps_checkpoint) return false;
    if (!journal_needs_sync_now(s) || j->is_working || j->shortened_at == s->synced) return false;
    if (j->is_failing || s->queues_in_doubt || !flush_may_checkpoint(s)) return false;
    return files->tail_bytes >= files->tail_count * LONG_TAIL_BYTES;
}

/* Writes early what the next cycle would write (S30). No checkpoint depends on it, so that cycle
 * takes over whatever fails here. */
static void shorten_tails(struct store *s)
{
    struct queue_journal *j = &s->journal;
    struct list *all = &s->queues.files.all;
    for (int i = 0; i < VISITS_PER_STEP && !write_back_is_full(&j->write_back); i++) {
        struct consume_queue *q =
            LIST_OWNER(list_first(all), struct consume_queue, journal.in_cycle);
        if (q->journal.write_item) break;
        list_remove(&q->journal.in_cycle);
        list_add(all, &q->journal.in_cycle);
        int64_t end = find_synced_end(s, q);
        if ((end - queue_stored_end(q)) * queue_kind_entry_bytes(q->kind) >= BYTES_PER_TAIL)
            write_back_add(&j->write_back, q, end);
    }
    j->is_working = j->write_back.count > 0;
    if (j->is_working)
        tasks_work(s->tasks, &j->work);
    else
        j->shortened_at = s->synced;
}

/* --- When --- */

/* Entries that earlier runs or this one wrote to the files may not be synced yet. */
static void turn_on(struct store *s)
{
    begin_walk(s, s->visible, &s->journal.on_disk);
    s->journal.has_goal = false;
    journal_add_void(s);
}

static void begin_cycle(struct store *s, int64_t position)
{
    struct queue_journal *j = &s->journal;
    LIST_EACH(&s->queues.files.dirty, node)
        consume_queue_count(LIST_OWNER(node, struct consume_queue, in_dirty));
    j->goal = s->checkpoint;
    if (s->visible_ms) j->goal.log_ms = j->goal.queues_ms = s->visible_ms;
    if (s->index) j->goal.index_ms = index_state(s->index).sure_ms;
    j->goal.confirmed = j->goal.queues_offset = position;
    j->goal.resume_offset = j->goal.counted_at = position;
    j->goal.messages = s->queues.files.counted;
    j->has_goal = true;
    begin_walk(s, position, &j->goal);
}

void journal_continue(struct store *s, int64_t position)
{
    s->journal.marked = s->checkpoint.resume_offset;
    begin_cycle(s, position);
}

static bool is_checkpoint_behind(const struct store *s)
{
    return s->checkpoint.resume_offset != s->visible;
}

static bool are_tails_worth_a_cycle(const struct store *s)
{
    const struct queue_files *files = &s->queues.files;
    size_t worthwhile =
        files->tail_count * BYTES_PER_TAIL + s->queues.by_key.count * BYTES_PER_QUEUE;
    return files->tail_bytes >= worthwhile ||
           files->tail_bytes >= memory_budget_cap(TAIL_BYTES_MAX, 4) / 2;
}

/* Cleaning deletes no commit log file after the checkpoint, so it may be waiting for a cycle. */
static bool is_cycle_due(const struct store *s)
{
    const struct queue_journal *j = &s->journal;
    if (j->phase != JOURNAL_IDLE || j->is_working) return false;
    if (!is_checkpoint_behind(s) || !flush_may_checkpoint(s)) return false;
    if (are_tails_worth_a_cycle(s)) return true;
    if (!j->file || s->cleaning.crowded || s->cleaning.asked) return true;
    if (s->cleaning.needs_checkpoint) return true;
    return tasks_mono_ms(s->tasks) - j->began_ms >= s->options.queue_least.thorough_ms;
}

/* A running sync would change the checkpoint that the first segment names. */
static bool should_turn_on(const struct store *s)
{
    size_t threshold = (size_t)s->options.journal_queues;
    return threshold && s->queues.by_key.count >= threshold && !s->queue_sync.running &&
           !s->queues_in_doubt && flush_may_checkpoint(s);
}

void journal_advance(struct store *s)
{
    if (!journal_is_on(&s->journal)) {
        if (usually(!should_turn_on(s))) return;
        turn_on(s);
    } else if (is_cycle_due(s)) {
        begin_cycle(s, s->visible);
        flush_log(s);
    }
    if (may_walk(s)) walk_on(s);
    if (rarely(should_shorten_tails(s))) shorten_tails(s);
    journal_write(s);
}

bool journal_has_work(const struct store *s)
{
    const struct queue_journal *j = &s->journal;
    return journal_is_on(j) && (j->phase != JOURNAL_IDLE || is_checkpoint_behind(s));
}

/* --- Syncs --- */

bool journal_needs_sync_soon(const struct store *s)
{
    const struct queue_journal *j = &s->journal;
    return j->phase == JOURNAL_WRITTEN || (j->file && j->marked < 0);
}

bool journal_needs_sync_now(const struct store *s)
{
    return s->journal.phase == JOURNAL_WRITTEN && s->queues.files.tail_bytes >= URGENT_TAIL_BYTES &&
           are_tails_worth_a_cycle(s);
}

bool journal_wants_sync(const struct store *s)
{
    const struct queue_journal *j = &s->journal;
    return j->phase == JOURNAL_WRITTEN || (j->file && j->marked != s->visible);
}

static void sync_segment(const struct queue_journal *j, int64_t number, struct queue_sync *sync)
{
    char path[PATH_BYTES];
    segment_path(path, j->folder, number);
    flush_add_path(sync, (struct path_head){0}, path);
}

void journal_sync_begins(struct store *s, struct queue_sync *sync)
{
    struct queue_journal *j = &s->journal;
    journal_write(s);
    j->mark = sync->checkpoint;
    j->may_mark = j->mark.resume_offset >= j->voided_at;
    if (j->file) sync_segment(j, j->number, sync);
    if (j->file && j->is_new) {
        if (j->previous >= 0) sync_segment(j, j->previous, sync);
        flush_add_path(sync, (struct path_head){.folder = true}, j->folder);
        flush_add_path(sync, (struct path_head){.folder = true}, s->options.root);
        j->is_new = false;
    }
    sync->keeps_checkpoint = j->phase != JOURNAL_WRITTEN || j->is_working;
    if (sync->keeps_checkpoint) return;
    assert(j->has_goal && list_empty(&j->unvisited) && !j->is_working); /* S29 */
    sync->checkpoint = j->goal;
    sync->journal_folder = j->folder;
    sync->journal_number = j->number;
}

void journal_sync_ended(struct store *s, const struct queue_sync *sync, bool succeeded)
{
    struct queue_journal *j = &s->journal;
    /* A failed sync may have dropped what the worker wrote meanwhile. */
    if (sync->failed && j->is_working) j->must_repeat = true;
    if (!succeeded || s->closed) return;
    if (j->may_mark) journal_add_mark(j, &j->mark);
    if (!sync->keeps_checkpoint) j->phase = JOURNAL_IDLE;
}

err_t journal_stop(struct store *s)
{
    struct queue_journal *j = &s->journal;
    if (!journal_is_on(j)) return NULL;
    assert(s->synced >= s->visible); /* S30 */
    journal_write(s);
    LIST_EACH(&s->queues.files.all, node)
        write_back_cancel(&j->write_back, LIST_OWNER(node, struct consume_queue, journal.in_cycle));
    err_t e = write_back_all(&s->queues, s->tasks);
    if (e) return e;
    assert(!s->queues.files.tail_count); /* S29 */
    s->queues.files.before_change = NULL;
    j->phase = JOURNAL_OFF;
    return NULL;
}
