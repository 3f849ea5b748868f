#include "store/state.h"

#include "base/log.h"
#include "store/queue/queue_tail.h"

#include <assert.h>
#include <stdlib.h>

enum { PATHS_MAX = 500 };   /* synced one by one */
enum { PAGE_BYTES = 4096 };
enum { LIGHT_WRITES_MAX = 4, LIGHT_BYTES_MAX = 32 << 10 };   /* See is_light(). */

/* Whether a sync is worth it; if so *last_ms is now. */
static bool is_due(struct store *s, struct flush_least least, int64_t waiting_bytes, int64_t *last_ms)
{
    int64_t now_ms = tasks_mono_ms(s->tasks);
    if (waiting_bytes / PAGE_BYTES < least.pages && now_ms - *last_ms < least.thorough_ms) return false;
    *last_ms = now_ms;
    return true;
}

/* --- the log --- */

static struct mapped_file *file_of(const struct log_sync *l, size_t at)
{
    struct mapped_file *f;
    memcpy(&f, l->files.p + at, sizeof f);
    return f;
}

/* Thread: worker. */
static err_t sync_files(const struct log_sync *l)
{
    err_t e = NULL;
    for (size_t at = 0; at < l->files.n && !e; at += sizeof(struct mapped_file *)) e = file_sync(file_of(l, at)->file);
    return !e && l->folders ? log_folders_sync(l->folders, l->fs) : e;
}

/* Thread: worker. */
static int64_t now_us(const struct log_sync *l) { return l->mono_us ? l->mono_us() : 0; }

/* Thread: worker. */
static void note_took(struct log_sync *l, int64_t began_us)
{
    if (!l->mono_us) return;
    int64_t us = l->mono_us() - began_us;
    atomic_fetch_add_explicit(&l->took[metric_bucket(METRIC_SYNC_TIME, us)], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&l->took_us, us, memory_order_relaxed);
}

bool store_sync_times(const struct store *s, int64_t buckets[static METRIC_BUCKETS_MAX], int64_t *sum_us)
{
    for (size_t i = 0; i < METRIC_BUCKETS_MAX; i++) buckets[i] = atomic_load_explicit(&s->log_sync.took[i], memory_order_relaxed);
    *sum_us = atomic_load_explicit(&s->log_sync.took_us, memory_order_relaxed);
    return s->log_sync.mono_us;
}

/* Thread: worker. The loop hears of it, once for several when it is busy. */
static void tell_reached(struct log_sync *l)
{
    atomic_store(&l->reached, l->target);
    atomic_store(&l->reached_ms, l->target_ms);
    atomic_fetch_add(&l->syncs, 1);
}

/* Thread: worker. False: nothing was written meanwhile, or in another file. */
static bool has_more(struct log_sync *l)
{
    int64_t ms = atomic_load(&l->written_ms), written = atomic_load(&l->written);
    if (written <= l->target || written > l->limit) return false;
    if (!atomic_exchange(&l->mailed, true)) tasks_post(l->tasks, &l->mail);
    l->target = written;
    l->target_ms = ms;
    return true;
}

/* Thread: worker. Files are listed newest first; the others and the folder are done with after the first sync. */
static void sync_log(struct work *w)
{
    struct log_sync *l = LIST_OWNER(w, struct log_sync, work);
    int64_t began_us = now_us(l);
    err_t e = sync_files(l);
    note_took(l, began_us);
    if (!e) tell_reached(l);
    while (!e && has_more(l)) {
        began_us = now_us(l);
        e = file_sync(file_of(l, 0)->file);
        note_took(l, began_us);
        if (!e) tell_reached(l);
    }
    if (e) resync_mark(l->store);
    l->e = e;
}

static bool log_needs_sync(const struct store *s) { return s->synced < s->log.written || s->log.zeroed; }

/* What the sync has to cover: all that is written and not yet synced. */
static void log_sync_begin(struct store *s, struct log_sync *l)
{
    buf_clear(&l->files);
    for (size_t i = s->log.files.count; i-- > 0;) {
        struct mapped_file *f = s->log.files.all[i];
        if (mapped_file_end(f) <= s->synced) break;
        if (f->start >= s->log.written + s->log.spoiled) continue;
        mapped_file_pin(f);
        buf_put(&l->files, &f, sizeof f);
    }
    l->folders = s->log.names_unsynced ? &s->log_folders : NULL;
    s->log.names_unsynced = false;
    l->has_zeros = s->log.zeroed;
    l->target = s->log.written;
    l->target_ms = s->written_ms;
    l->limit = l->files.n ? mapped_file_end(file_of(l, 0)) : 0;
    atomic_store(&l->reached, s->synced);
    atomic_store(&l->reached_ms, s->synced_ms);
    atomic_store(&l->written, l->target);
    atomic_store(&l->written_ms, l->target_ms);
}

static void log_sync_end(struct log_sync *l)
{
    for (size_t at = 0; at < l->files.n; at += sizeof(struct mapped_file *)) {
        struct mapped_file *f;
        memcpy(&f, l->files.p + at, sizeof f);
        mapped_file_unpin(f);
    }
    buf_clear(&l->files);
}

/* S7: after a sync that failed nothing more is confirmed until resync.c is done. */
static void log_sync_failed(struct store *s, err_t e)
{
    s->log.zeroed = false;   /* the kernel may have dropped them */
    store_stop_writing(s, STORE_BROKEN, err_new(err_code(e), "the disk failed to sync the commit log: %s", err_text(e)));
    dispatch_fail_waiting(s, e);
    resync_begin(s);
}

/* Takes over how far the job has come. */
static void take_reached(struct store *s)
{
    struct log_sync *l = &s->log_sync;
    int64_t ms = atomic_load(&l->reached_ms), reached = atomic_load(&l->reached);
    s->counts.syncs += atomic_exchange(&l->syncs, 0);
    if (reached <= s->synced) return;
    s->synced = reached;
    s->synced_ms = ms;
    mapped_files_seal(&s->log.files, s->synced);
    if (s->options.sync_flush && s->mode < STORE_BROKEN) dispatch_upto(s, s->synced, s->synced_ms);
}

/* Not before the job has ended: then what it is at began later than what is asked for. */
static void log_progressed(struct mail *m)
{
    struct store *s = LIST_OWNER(m, struct store, log_sync.mail);
    atomic_store(&s->log_sync.mailed, false);
    if (s->closed) {
        store_job_ended(s);
        return;
    }
    if (s->log_sync.running) take_reached(s);
    flush_arm(s);
}

/* S23: nothing is left of the write that failed. */
static void zeros_synced(struct store *s)
{
    s->log.spoiled = 0;
    s->log.zeroed = false;
    store_try_writing(s);
}

static void finish_log_sync(struct store *s, bool starts_next)
{
    err_t e = s->log_sync.e;
    s->log_sync.e = NULL;
    log_sync_end(&s->log_sync);
    if (s->closed) {
        s->log_sync.running = false;
        err_drop(e, "the store is closed and has already rewritten the data of this sync");
        store_job_ended(s);
        return;
    }
    take_reached(s);
    s->log_sync.running = false;
    if (e) {
        log_sync_failed(s, e);
        return;
    }
    if (s->log.zeroed && s->log_sync.has_zeros) zeros_synced(s);
    if (starts_next || s->log.zeroed) flush_log(s);
    flush_arm(s);
}

static void log_synced(struct work *w)
{
    struct store *s = LIST_OWNER(w, struct store, log_sync.work);
    s->log_sync.log_writes = s->log.writes;
    finish_log_sync(s, s->options.sync_flush);
}

/* Thread: worker. */
static void mark_failure(struct work *w) { resync_mark(LIST_OWNER(w, struct log_sync, mark_failure)->store); }

static void failure_marked(struct work *w) { finish_log_sync(LIST_OWNER(w, struct store, log_sync.mark_failure), false); }

/* The end of this iteration starts the next sync, which then also covers the sends that have just arrived. */
static void request_done(struct sync_request *request, err_t e)
{
    struct store *s = LIST_OWNER(request, struct store, log_sync.request);
    struct log_sync *l = &s->log_sync;
    note_took(l, l->began_us);
    l->e = e;
    if (e) {
        tasks_work(s->tasks, &l->mark_failure);
        return;
    }
    tell_reached(l);
    finish_log_sync(s, false);
}

/* Under a light load, waking a worker is a large part of a sync's cost. Once writes queue up for the
 * disk, the worker is better: it starts each further sync without waiting for the loop (decision 4). */
static bool is_light(const struct store *s, const struct log_sync *l)
{
    if (!s->options.sync_flush || l->folders || l->files.n != sizeof(struct mapped_file *)) return false;
    return s->log.writes - l->log_writes <= LIGHT_WRITES_MAX && l->target - s->synced <= LIGHT_BYTES_MAX;
}

static bool sync_without_worker(struct log_sync *l)
{
    l->request.file = file_of(l, 0)->file;
    l->began_us = now_us(l);
    return tasks_sync_file(l->tasks, &l->request);
}

void flush_log(struct store *s)
{
    struct log_sync *l = &s->log_sync;
    if (!log_needs_sync(s) || s->mode >= STORE_BROKEN || s->closed) return;
    if (l->running) {
        atomic_store(&l->written, s->log.written);
        atomic_store(&l->written_ms, s->written_ms);
        return;
    }
    log_sync_begin(s, l);
    l->running = true;
    if (!is_light(s, l) || !sync_without_worker(l)) tasks_work(s->tasks, &l->work);
    l->log_writes = s->log.writes;
}

static void log_timer_fired(void *store)
{
    struct store *s = store;
    if (is_due(s, s->options.log_least, s->log.written - s->synced, &s->log_flush_ms)) flush_log(s);
    else flush_arm(s);
}

/* --- the queues, and the checkpoint --- */

/* Entries that a sync which failed had to write: the kernel may have dropped them, and a second sync would not tell. */
static err_t write_entries_again(struct file *f, const char *path, const struct path_head *h)
{
    size_t n = (size_t)(h->to - h->from), got = 0;
    uint8_t *bytes = must_alloc(n + 1);
    err_t e = file_read_at(f, h->from, bytes, n, &got);
    size_t one = (size_t)queue_kind_entry_bytes(h->kind);
    for (size_t i = 0; !e && i + one <= n; i += one)
        if (got < n || !queue_entry_is_written(h->kind == QUEUE_OF_BATCHES ? batch_entry_get(bytes + i) : queue_entry_get(bytes + i, 0)))
            e = err_new(ERR_CORRUPT, "the disk lost consume queue entries that were written to %s",
                        path);
    if (!e) e = file_write_at(f, h->from, bytes, n);
    free(bytes);
    return e;
}

enum path_steps { WRITE_AGAIN = 1, SYNC = 2 };

static err_t sync_path(struct fs *fs, const struct path_head *h, const char *path, enum path_steps steps)
{
    struct file *f;
    if (h->folder) return steps & SYNC ? fs_sync_folder(fs, path) : NULL;
    err_t e = fs_open(fs, path, FILE_WRITE, &f);
    if (e) return e;
    if (steps & WRITE_AGAIN) e = write_entries_again(f, path, h);
    if (!e && steps & SYNC) e = file_sync(f);
    file_close(f);
    return e;
}

err_t flush_checkpoint(struct fs *fs, const char *path, const struct checkpoint *c)
{
    uint8_t page[CHECKPOINT_BYTES];
    struct file *f;
    checkpoint_encode(c, page);
    err_t e = fs_open(fs, path, FILE_CREATE, &f);
    if (e) return e;
    e = file_write_at(f, 0, page, sizeof page);
    if (!e) e = file_sync(f);
    file_close(f);
    return err_in(e, "write the checkpoint");
}

static err_t sync_paths(struct fs *fs, struct slice paths, enum path_steps steps)
{
    for (size_t n; paths.n; paths = slice_skip(paths, n)) {
        struct path_head head;
        const char *path = (const char *)paths.p + sizeof head;
        memcpy(&head, paths.p, sizeof head);
        n = sizeof head + strlen(path) + 1;
        err_t e = sync_path(fs, &head, path, steps);
        if (e && err_code(e) != ERR_NOT_FOUND) return e;
        err_free(e);   /* not found: its topic was deleted meanwhile */
    }
    return NULL;
}

/* Each sync of a file costs half a millisecond or more, one of the whole disk as much as there is to write. Thread: worker.
 * The checkpoint comes last: it vouches for the rest (S10). */
static void sync_queues(struct work *w)
{
    struct queue_sync *q = LIST_OWNER(w, struct queue_sync, work);
    enum path_steps steps = q->again ? WRITE_AGAIN | SYNC : SYNC;
    err_t e = q->count > PATHS_MAX && !q->again ? fs_sync_all(q->fs, q->folder) : sync_paths(q->fs, buf_slice(&q->paths), steps);
    q->failed = e;
    if (e && !q->again) {   /* at once, while what was written is most likely still in memory */
        log_warn("store.queues_not_synced text=\"%s\"", err_text(e));
        err_free(e);
        q->again = true;
        e = sync_paths(q->fs, buf_slice(&q->paths), WRITE_AGAIN | SYNC);
    }
    if (!e && !q->keeps_checkpoint && !atomic_load(&q->overtaken)) {
        e = flush_checkpoint(q->fs, q->checkpoint_path, &q->checkpoint);
        if (!e && q->journal_folder) journal_delete_segments(q->fs, q->journal_folder, q->journal_number);
    }
    q->e = e;
}

void flush_add_path(struct queue_sync *job, struct path_head head, const char *path)
{
    buf_put(&job->paths, &head, sizeof head);
    buf_put(&job->paths, path, strlen(path) + 1);
    job->count++;
}

/* A failed sync may have left entries of a deleted queue, whose path a shorter file has now. The disk has not lost those. */
static void forget_entries_after(struct queue_sync *job, const char *path, int64_t end)
{
    for (size_t at = 0; at < job->paths.n;) {
        struct path_head head;
        const char *listed = (const char *)job->paths.p + at + sizeof head;
        memcpy(&head, job->paths.p + at, sizeof head);
        if (head.to > end && !strcmp(listed, path)) head.to = head.from;
        memcpy(job->paths.p + at, &head, sizeof head);
        at += sizeof head + strlen(listed) + 1;
    }
}

static void put_queue(struct consume_queue *q, bool may_replace, struct queue_sync *paths)
{
    char folder[PATH_BYTES], path[PATH_BYTES];
    int64_t step = consume_queue_file_entries(q), end = queue_stored_end(q);
    for (int64_t first = q->dirty_from - q->dirty_from % step; first < end; first += step) {
        int64_t from = q->dirty_from > first ? q->dirty_from : first, to = end < first + step ? end : first + step;
        int64_t one = queue_kind_entry_bytes(q->kind);
        if (to < from) to = from;
        consume_queue_path(q, first, path);
        if (may_replace) forget_entries_after(paths, path, (to - first) * one);
        flush_add_path(paths, (struct path_head){.kind = q->kind, .from = (from - first) * one, .to = (to - first) * one}, path);
    }
    if (!q->new_files) return;
    consume_queue_folder(q, folder);
    flush_add_path(paths, (struct path_head){.folder = true}, folder);
    *strrchr(folder, '/') = 0;     /* the topic's */
    flush_add_path(paths, (struct path_head){.folder = true}, folder);
    q->new_files = false;
}

static void queue_sync_begin(struct store *s, struct queue_sync *q)
{
    bool names[QUEUE_KINDS];
    struct queue_files *files = &s->queues.files;
    q->folder = files->folder[QUEUE_OF_SINGLES];
    memcpy(names, files->names_gone, sizeof names);
    memset(files->names_gone, 0, sizeof files->names_gone);
    LIST_EACH(&files->dirty, node) {
        struct consume_queue *queue = LIST_OWNER(node, struct consume_queue, in_dirty);
        names[queue->kind] |= queue->new_files;
        bool may_replace = q->again && queue->new_files && (queue->is_replacement || store_was_deleted(s, queue->topic->name, 0));
        put_queue(queue, may_replace, q);
        consume_queue_count(queue);
        list_remove(node);
    }
    for (int i = 0; i < QUEUE_KINDS; i++)
        if (names[i]) flush_add_path(q, (struct path_head){.folder = true}, files->folder[i]);
    /* The root holds that folder only since there is such a topic. */
    if (names[QUEUE_OF_BATCHES]) flush_add_path(q, (struct path_head){.folder = true}, s->options.root);
    int64_t sure = s->visible < s->synced ? s->visible : s->synced;
    q->checkpoint = s->checkpoint;
    q->checkpoint.log_ms = s->synced_ms;
    if (s->index) q->checkpoint.index_ms = index_state(s->index).sure_ms;
    if (s->closing.needs_sync) q->checkpoint.index_ms = s->closing.index_ms;
    q->checkpoint.queues_ms = sure == s->visible ? s->visible_ms : s->synced_ms;
    q->checkpoint.confirmed = q->checkpoint.queues_offset = q->checkpoint.resume_offset = sure;
    q->checkpoint.messages = files->counted;
    q->checkpoint.counted_at = s->visible;
    if (journal_is_on(&s->journal)) journal_sync_begins(s, q);
}

static void forget_paths(struct queue_sync *q)
{
    buf_clear(&q->paths);
    q->count = 0;
    q->again = q->failed;   /* what the loop wrote meanwhile may have been dropped, too */
}

/* Copies of queue pages no longer match their files. */
static void note_queues_lost(struct store *s)
{
    s->queues_lost = true;
    queue_files_rest(&s->queues.files);
}

/* Until it succeeds the checkpoint stays: the next start would write the entries again from there. What the disk has lost only that
 * one can bring back. */
static void queues_synced(struct work *w)
{
    struct store *s = LIST_OWNER(w, struct store, queue_sync.work);
    struct queue_sync *q = &s->queue_sync;
    err_t e = q->e;
    q->e = NULL;
    q->running = false;
    s->queues_in_doubt = e;
    if (journal_is_on(&s->journal)) journal_sync_ended(s, q, !e);
    if (err_code(e) == ERR_CORRUPT) note_queues_lost(s);
    if (e) {
        log_warn("store.queues_not_synced_again until=\"%s\" text=\"%s\"",
                 s->queues_lost ? "the next start" : "a retry succeeds", err_text(e));
        err_free(e);
    } else {
        forget_paths(q);
        if (!q->keeps_checkpoint) s->checkpoint = s->journal.on_disk = q->checkpoint;
    }
    if (s->closed) store_job_ended(s);
    else flush_arm(s);
}

bool flush_may_checkpoint(const struct store *s)
{
    return !store_is_empty(s) && !s->queues_lost && !s->stuck && s->mode < STORE_BROKEN;
}

static bool queues_want_sync(const struct store *s)
{
    if (!flush_may_checkpoint(s)) return false;
    if (journal_is_on(&s->journal)) return s->queues_in_doubt || journal_wants_sync(s);
    return s->checkpoint.resume_offset != s->visible;
}

/* A replica repeats a topic's deletion only if it replays that record, so its checkpoint must not
 * pass the record before `topics-deleted` has the mark (S16). */
static bool awaits_deletion_mark(struct store *s)
{
    return s->options.replication == STORE_FAILOVER && !saver_is_clean(&s->deleted_topics.saver);
}

static bool may_sync_queues(struct store *s)
{
    return !s->queue_sync.running && queues_want_sync(s) && !awaits_deletion_mark(s);
}

static void start_queue_sync(struct store *s)
{
    timer_stop(s->tasks, &s->queue_timer);
    s->unsynced_entry_bytes = 0;
    queue_sync_begin(s, &s->queue_sync);
    s->queue_sync.running = true;
    tasks_work(s->tasks, &s->queue_sync.work);
}

static void queue_timer_fired(void *store)
{
    struct store *s = store;
    bool is_urgent = s->queues_in_doubt || journal_needs_sync_soon(s);
    if (may_sync_queues(s) && (is_urgent || is_due(s, s->options.queue_least, s->unsynced_entry_bytes, &s->queue_flush_ms)))
        start_queue_sync(s);
    else flush_arm(s);
}

/* --- both --- */

void flush_init(struct store *s)
{
    s->log_sync = (struct log_sync){
        .work = {.run = sync_log, .done = log_synced}, .mail = {.deliver = log_progressed}, .store = s, .tasks = s->tasks, .fs = s->fs,
        .request = {.done = request_done}, .mark_failure = {.run = mark_failure, .done = failure_marked}, .mono_us = s->options.mono_us};
    s->queue_sync = (struct queue_sync){
        .work = {.run = sync_queues, .done = queues_synced}, .fs = s->fs, .checkpoint_path = s->checkpoint_path};
    s->log_flush_ms = s->queue_flush_ms = tasks_mono_ms(s->tasks);
    timer_init(&s->log_timer, log_timer_fired, s);
    timer_init(&s->queue_timer, queue_timer_fired, s);
}

void flush_done(struct store *s)
{
    buf_done(&s->log_sync.files);
    buf_done(&s->queue_sync.paths);
}

bool flush_is_idle(const struct store *s)
{
    bool log_is_idle = !s->log_sync.running && !atomic_load(&s->log_sync.mailed) && !s->log.spare.running;
    return log_is_idle && !s->queue_sync.running && !s->resync.running && !s->journal.is_working;
}

static void arm(struct store *s, struct timer *t, bool needed, int64_t delay_ms)
{
    if (needed && !t->armed) timer_start(s->tasks, t, delay_ms);
}

/* S8: a store at rest has no timer. */
void flush_arm(struct store *s)
{
    if (s->closed) return;
    bool sync_flush = s->options.sync_flush;
    bool log_is_behind = s->synced < s->log.written && s->mode < STORE_BROKEN;
    if (!sync_flush && !s->log_sync.running && burst_wants_sync(&s->burst, s->synced)) flush_log(s);
    arm(s, &s->log_timer, !sync_flush && log_is_behind && !s->log_sync.running, s->options.flush_interval_ms);
    journal_advance(s);
    /* A sync that has failed is retried only by the timer. */
    if (rarely(journal_needs_sync_now(s)) && !s->queues_in_doubt && may_sync_queues(s)) start_queue_sync(s);
    bool queues_wait = queues_want_sync(s) || (journal_has_work(s) && flush_may_checkpoint(s));
    arm(s, &s->queue_timer, queues_wait && !s->queue_sync.running, s->options.queue_flush_interval_ms);
    arm(s, &s->answer_timer, sync_flush && !fifo_empty(&s->appends), s->options.sync_timeout_ms);
}

static err_t flush_log_now(struct store *s)
{
    if (s->mode >= STORE_BROKEN) return NULL;
    err_t e = s->log_sync.running ? resync_now(s) : NULL;   /* nobody waits for that job any more: it may have failed (S7) */
    if (e || (!log_needs_sync(s) && !s->log.names_unsynced)) return e;
    struct log_sync now = {.store = s, .fs = s->fs};   /* a worker may be busy with the other one */
    log_sync_begin(s, &now);
    sync_log(&now.work);
    log_sync_end(&now);
    buf_done(&now.files);
    if (now.e) return now.e;
    s->synced = now.target;
    s->synced_ms = now.target_ms;
    return NULL;
}

/* Nobody waits for the job that is running any more, and it may have failed. Very many files are left to the sync of the whole disk. */
static void distrust_queue_sync(struct store *s, const struct queue_sync *now)
{
    err_t e = sync_paths(s->fs, buf_slice(&now->paths), now->count > PATHS_MAX ? WRITE_AGAIN : WRITE_AGAIN | SYNC);
    if (e) log_warn("store.queues_not_synced_again until=\"the next start\" text=\"%s\"", err_text(e));
    s->queues_lost = e;
    err_free(e);
}

static err_t flush_queues_now(struct store *s)
{
    bool defers = s->closed && s->closing.is_deferred;
    atomic_store(&s->queue_sync.overtaken, !defers);
    if (s->queues_lost || store_is_empty(s)) return NULL;
    if (journal_is_on(&s->journal) && s->synced < s->visible) return NULL;   /* S30: the log's sync has failed */
    err_t e = journal_stop(s);
    if (e) return e;
    if (defers) {
        s->closing.needs_sync = true;
        s->closing.index_ms = s->index ? index_state(s->index).sure_ms : s->checkpoint.index_ms;
        return NULL;
    }
    bool running = s->queue_sync.running;
    struct queue_sync now = {.fs = s->fs, .checkpoint_path = s->checkpoint_path, .again = !running && s->queue_sync.again};
    buf_put_slice(&now.paths, buf_slice(&s->queue_sync.paths));   /* of one that failed, or is not known to have succeeded */
    now.count = s->queue_sync.count;
    queue_sync_begin(s, &now);
    if (running) distrust_queue_sync(s, &now);
    if (!s->queues_lost) sync_queues(&now.work);
    buf_done(&now.paths);
    s->queues_in_doubt = now.e;
    if (!store_doubts_queues(s)) s->checkpoint = s->journal.on_disk = now.checkpoint;
    return now.e;
}

bool flush_start_deferred(struct store *s)
{
    struct queue_sync *q = &s->queue_sync;
    if (!s->closing.needs_sync || s->queues_lost) return false;
    q->keeps_checkpoint = false;   /* The journal has stopped. */
    q->journal_folder = NULL;
    start_queue_sync(s);
    s->closing.needs_sync = false;
    return true;
}

err_t flush_checkpoint_now(struct store *s)
{
    assert(!s->queue_sync.running);
    err_t e = flush_queues_now(s);
    atomic_store(&s->queue_sync.overtaken, false);
    return e;
}

err_t flush_all(struct store *s)
{
    err_t e = commit_log_repair(&s->log);
    if (!e) e = flush_log_now(s);
    if (e) return e;
    dispatch_upto(s, s->synced, s->last_ms);
    confirm_drain(s);
    e = dispatch_unstick(s);
    if (e) return e;
    if (s->index) index_catch_up(s->index);   /* before the checkpoint, which tells how far it is synced */
    return flush_queues_now(s);
}
