#include "store/log/burst.h"

enum {
    LOOK_MS = 1000,
    WANTED_MS = 10000,
    PAGE_BYTES = 4096,
    STEPS = 8,   /* keep_bytes / STEPS: the least that a job evicts, and that a burst writes in LOOK_MS */
};

static int64_t min_of(int64_t a, int64_t b) { return a < b ? a : b; }

/* Thread: worker. By its name: the log closes a file that is full. */
static void evict(struct work *w)
{
    struct burst_job *j = LIST_OWNER(w, struct burst_job, work);
    struct file *file;
    j->e = fs_open(j->file->fs, j->path, FILE_READ, &file);
    if (j->e) return;
    file_evict(file, j->file->bytes, j->at, j->bytes);
    file_close(file);
}

static void evicted(struct work *w)
{
    struct burst *b = LIST_OWNER(w, struct burst, job.work);
    err_drop(b->job.e, "eviction of these pages is left to the kernel");
    mapped_file_unpin(b->job.file);
    b->job.file = NULL;
    b->ended(b->ctx);
}

void burst_init(struct burst *b, struct tasks *tasks, struct commit_log *log, int64_t keep_bytes, void (*ended)(void *ctx), void *ctx)
{
    *b = (struct burst){.tasks = tasks, .log = log, .keep_bytes = keep_bytes, .ended = ended, .ctx = ctx};
    b->from = b->looked_at = log->written;
    b->hindmost = b->passed_from = INT64_MAX;
    b->looked_ms = tasks_mono_ms(tasks);
    b->job.work = (struct work){.run = evict, .done = evicted};
}

/* A place that is far from the last one is somebody else's. */
static void follow_the_past(struct burst *b)
{
    int64_t hindmost = commit_log_take_hindmost(b->log) / PAGE_BYTES * PAGE_BYTES;
    if (hindmost < b->hindmost || hindmost - b->hindmost > b->keep_bytes) b->passed_from = hindmost;
    b->hindmost = hindmost;
}

/* Since this was last asked. */
static bool writes_were_slow(struct burst *b, int64_t now_ms)
{
    int64_t ms = now_ms - b->looked_ms, bytes = b->log->written - b->looked_at;
    b->looked_ms = now_ms;
    b->looked_at = b->log->written;
    return bytes * LOOK_MS / ms < b->keep_bytes / STEPS;
}

static bool a_reader_is_behind(struct burst *b, int64_t now_ms)
{
    if (commit_log_take_lag(b->log) > b->keep_bytes / 2) b->wanted_until_ms = now_ms + WANTED_MS;
    return now_ms < b->wanted_until_ms;
}

static void begin_job(struct burst *b, struct mapped_file *f, int64_t *from, int64_t to)
{
    struct burst_job *j = &b->job;
    mapped_file_pin(f);
    segment_path(j->path, f->folder, f->start);
    j->file = f;
    j->at = *from - f->start;
    j->bytes = to - *from;
    *from = to;
    tasks_work(b->tasks, &j->work);
}

/* Moves *from on by what it evicts, if it can now. */
static void evict_some(struct burst *b, int64_t *from, int64_t to)
{
    if (to <= *from || !burst_is_idle(b)) return;
    struct mapped_file *f = mapped_files_at(&b->log->files, *from);
    if (!f) *from = commit_log_first(b->log);   /* removed meanwhile */
    else if (!f->readers) begin_job(b, f, from, min_of(to, mapped_file_end(f)));   /* the loop may still have to send what a reader holds */
}

void burst_turn_ended(struct burst *b, int64_t synced)
{
    if (!b->keep_bytes) return;
    int64_t now_ms = tasks_mono_ms(b->tasks), step = (b->keep_bytes + STEPS - 1) / STEPS;
    bool looks = now_ms - b->looked_ms >= LOOK_MS;
    if (looks) follow_the_past(b);
    bool slow = looks && writes_were_slow(b, now_ms), wanted = a_reader_is_behind(b, now_ms);
    if (slow || wanted) {
        b->from = b->log->written;
        b->passed_from = b->hindmost;
    }
    evict_some(b, &b->from, min_of(synced, b->log->written - b->keep_bytes) / step * step);
    evict_some(b, &b->passed_from, min_of(synced, b->hindmost));
}
