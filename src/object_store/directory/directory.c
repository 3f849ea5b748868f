/* directory.c: runs the calls of the directory back end on threads of its own.
 *
 * A system call on a hung mount cannot be interrupted. So a thread works on a copy of the call, and
 * the loop may give the job up and leave it to that thread (invariant OJ3).
 */
#include "object_store/back_end.h"
#include "object_store/directory/files.h"
#include "os/threads.h"

#include <stdlib.h>

enum { THREADS_MAX = 8 };

struct directory {
    struct object_store store;
    struct object_files files;
    struct tasks *tasks;
    int64_t stall_ms;
    struct list jobs; /* Not yet reported. Only the loop uses it. */
    struct thread *threads[THREADS_MAX];
    size_t thread_count;
    atomic_int references; /* The owner, the jobs and the threads. */

    struct monitor monitor; /* Guards the rest. */
    struct list queue;
    size_t unfinished; /* Jobs in the queue or on a thread. */
    bool is_closed;
};

struct job {
    struct directory *directory;
    struct object_call *call;
    struct object_call copy; /* Has the call's `result` meanwhile. */
    struct list_node node, queue_node;
    struct timer watchdog;
    struct mail mail;
    struct work work;
    atomic_int references; /* The loop, and the thread that runs it. */
    atomic_bool has_progressed;
    bool is_queued; /* Guarded by the monitor. */

    struct lock lock; /* Guards the rest, and the use of the body. */
    bool is_decided, has_run;
    err_t error;
};

static void directory_unref(struct directory *directory)
{
    if (--directory->references) return;
    for (size_t i = 0; i < directory->thread_count; i++)
        thread_detach(directory->threads[i]);
    monitor_done(&directory->monitor);
    free(directory);
}

static void job_unref(struct job *job)
{
    if (--job->references) return;
    directory_unref(job->directory);
    lock_done(&job->lock);
    buf_done(&job->copy.result);
    free((void *)job->copy.after);
    free(job);
}

/* The first outcome counts. The lock is held while it is posted, so that no thread touches the loop
 * once the handle is closed. Thread: any. */
static void decide(struct job *job, bool has_run, err_t error)
{
    lock_take(&job->lock);
    if (job->is_decided) {
        err_free(error);
    } else {
        job->is_decided = true;
        job->has_run = has_run;
        job->error = error;
        tasks_post(job->directory->tasks, &job->mail);
    }
    lock_give(&job->lock);
}

/* --- the threads --- */

static bool read_body(void *ctx, size_t offset, size_t size, uint8_t *out)
{
    struct job *job = ctx;
    lock_take(&job->lock);
    bool is_wanted = !job->is_decided;
    if (is_wanted) memcpy(out, job->copy.body.p + offset, size);
    lock_give(&job->lock);
    job->has_progressed = true;
    return is_wanted;
}

static void run_job(struct work *work)
{
    struct job *job = LIST_OWNER(work, struct job, work);
    job->has_progressed = true;
    decide(job, true, object_files_serve(&job->directory->files, &job->copy, read_body, job));
}

static void release_job(struct work *work)
{
    job_unref(LIST_OWNER(work, struct job, work));
}

static struct job *next_job(struct directory *directory, bool has_finished_one)
{
    struct job *job = NULL;
    lock_take(&directory->monitor.lock);
    directory->unfinished -= has_finished_one;
    while (!directory->is_closed && list_empty(&directory->queue))
        monitor_wait(&directory->monitor, INT64_MAX);
    if (!directory->is_closed) {
        job = LIST_OWNER(list_first(&directory->queue), struct job, queue_node);
        list_remove(&job->queue_node);
        job->is_queued = false;
        job->references++;
    }
    lock_give(&directory->monitor.lock);
    return job;
}

static void run_thread(void *ctx)
{
    for (struct job *job = next_job(ctx, false); job; job = next_job(ctx, true)) {
        run_job(&job->work);
        job_unref(job);
    }
    directory_unref(ctx);
}

/* --- the loop --- */

static err_t enqueue(struct directory *directory, struct job *job)
{
    if (directory->files.fs != fs_real()) { /* A simulated disk has only one thread. */
        job->references++;
        tasks_work(directory->tasks, &job->work);
        return NULL;
    }
    lock_take(&directory->monitor.lock);
    list_add(&directory->queue, &job->queue_node);
    job->is_queued = true;
    bool are_all_busy = ++directory->unfinished > directory->thread_count;
    lock_give(&directory->monitor.lock);
    monitor_wake(&directory->monitor);
    if (!are_all_busy || directory->thread_count == THREADS_MAX) return NULL;
    err_t e = thread_start("sky-objects", run_thread, directory,
                           &directory->threads[directory->thread_count]);
    directory->thread_count += !e;
    directory->references += !e;
    return e;
}

static void dequeue(struct directory *directory, struct job *job)
{
    lock_take(&directory->monitor.lock);
    if (job->is_queued) list_remove(&job->queue_node);
    directory->unfinished -= job->is_queued;
    lock_give(&directory->monitor.lock);
}

static void report(struct mail *mail)
{
    struct job *job = LIST_OWNER(mail, struct job, mail);
    struct directory *directory = job->directory;
    lock_take(&job->lock); /* Waits until the thread has left tasks_post(). */
    lock_give(&job->lock);
    dequeue(directory, job);
    list_remove(&job->node);
    timer_stop(directory->tasks, &job->watchdog);
    if (job->has_run) {
        job->call->result = job->copy.result;
        job->call->has_more = job->copy.has_more;
        job->call->existed = job->copy.existed;
        job->copy.result = BUF_EMPTY;
    }
    object_call_finish(&directory->store, job->call, job->error);
    job_unref(job);
}

static void check_progress(void *ctx)
{
    struct job *job = ctx;
    const struct directory *directory = job->directory;
    if (atomic_exchange(&job->has_progressed, false))
        timer_start(directory->tasks, &job->watchdog, directory->stall_ms);
    else
        decide(job, false,
               err_new(ERR_TIMEOUT, "%s did not answer in time", directory->files.root));
}

static void start(struct object_store *store, struct object_call *call)
{
    struct directory *directory = LIST_OWNER(store, struct directory, store);
    struct job *job = must_alloc(sizeof *job);
    *job = (struct job){.directory = directory,
                        .call = call,
                        .copy = *call,
                        .mail.deliver = report,
                        .work = {.run = run_job, .done = release_job},
                        .references = 1};
    job->copy.after = call->method == OBJECT_LIST && call->after ? must_strdup(call->after) : NULL;
    call->result = BUF_EMPTY;
    directory->references++;
    lock_init(&job->lock);
    list_add(&directory->jobs, &job->node);
    timer_init(&job->watchdog, check_progress, job);
    err_t e = directory->is_closed ? err_new(ERR_CLOSED, NULL) : object_call_check(call);
    if (!e) e = enqueue(directory, job);
    if (e)
        decide(job, false, e);
    else
        timer_start(directory->tasks, &job->watchdog, directory->stall_ms);
}

static void close_directory(struct object_store *store)
{
    struct directory *directory = LIST_OWNER(store, struct directory, store);
    lock_take(&directory->monitor.lock);
    directory->is_closed = true;
    lock_give(&directory->monitor.lock);
    monitor_wake(&directory->monitor);
    LIST_EACH(&directory->jobs, node)
        decide(LIST_OWNER(node, struct job, node), false, err_new(ERR_CLOSED, NULL));
    directory_unref(directory);
}

err_t object_directory_open(const struct object_store_options *options, struct fs *fs,
                            struct tasks *tasks, struct object_store **out)
{
    static const struct object_store_ops ops = {start, close_directory};
    struct directory *directory = must_alloc(sizeof *directory);
    *directory = (struct directory){
        .store.ops = &ops, .tasks = tasks, .stall_ms = options->stall_ms, .references = 1};
    list_init(&directory->jobs);
    list_init(&directory->queue);
    monitor_init(&directory->monitor);
    err_t e = object_files_init(&directory->files, options, fs);
    if (e)
        directory_unref(directory);
    else
        *out = &directory->store;
    return e;
}
