#include "store/tier/state.h"

#include "base/log.h"
#include "object_store/retry.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum { LOG_INTERVAL_MS = 60000 };

static void begin(struct tier_job *job, tier_step *next)
{
    assert(!job->is_running);
    err_free(job->e);
    job->e = NULL;
    job->next = next;
    job->is_running = true;
}

/* Returns false if the store is closed; it may then be freed. */
static bool end(struct tier_job *job)
{
    job->is_running = false;
    if (!job->tier->store->closed) return true;
    tier_job_cancelled(job->tier);
    return false;
}

static void start_request(struct tier_job *job, tier_step *next)
{
    begin(job, next);
    object_store_start(job->tier->objects, &job->call);
}

static void on_reply(struct object_call *call, err_t e)
{
    struct tier_job *job = LIST_OWNER(call, struct tier_job, call);
    job->e = e;
    if (!end(job)) return;
    if (e && (call->method != OBJECT_GET || err_code(e) != ERR_NOT_FOUND)) {
        tier_job_retry(job, err_text(e), job->next);
        job->repeats = true;
    } else if (!e && job->run) {
        tier_job_work(job, job->run, job->next);
    } else {
        job->next(job->tier);
    }
}

static void run_work(struct work *work)
{
    struct tier_job *job = LIST_OWNER(work, struct tier_job, work);
    job->e = job->run(job->tier);
}

static void on_worked(struct work *work)
{
    struct tier_job *job = LIST_OWNER(work, struct tier_job, work);
    if (end(job)) job->next(job->tier);
}

static void on_timer(void *ctx)
{
    struct tier_job *job = ctx;
    if (job->repeats && job == &job->tier->job && tier_reclaim_begin(job->tier)) return;
    if (job->repeats)
        start_request(job, job->next);
    else
        job->next(job->tier);
}

void tier_job_init(struct tier_job *job, struct tier *t)
{
    *job = (struct tier_job){
        .tier = t,
        .call = {.done = on_reply},
        .work = {.run = run_work, .done = on_worked},
    };
    timer_init(&job->timer, on_timer, job);
}

void tier_job_done(struct tier_job *job)
{
    buf_done(&job->call.result);
    err_free(job->e);
    free(job->error);
}

static void prepare(struct tier_job *job, enum object_method method)
{
    job->run = NULL;
    job->call.method = method;
    job->call.body = (struct slice){0};
    job->call.if_absent = method == OBJECT_PUT;
    job->call.lists_folders = false;
    job->call.after = method == OBJECT_LIST && job->after[0] ? job->after : NULL;
}

void tier_job_request(struct tier_job *job, enum object_method method, tier_step *next)
{
    prepare(job, method);
    start_request(job, next);
}

void tier_job_list_folders(struct tier_job *job, tier_step *next)
{
    prepare(job, OBJECT_LIST);
    job->call.lists_folders = true;
    start_request(job, next);
}

void tier_job_put(struct tier_job *job, const struct buf *body, tier_step *next)
{
    prepare(job, OBJECT_PUT);
    job->call.body = buf_slice(body);
    start_request(job, next);
}

void tier_job_load(struct tier_job *job, tier_work *open, tier_step *next)
{
    prepare(job, OBJECT_GET);
    job->run = open;
    start_request(job, next);
}

void tier_job_work(struct tier_job *job, tier_work *run, tier_step *next)
{
    begin(job, next);
    job->run = run;
    tasks_work(job->tier->store->tasks, &job->work);
}

void tier_job_pause(struct tier_job *job, int64_t pause_ms, tier_step *next)
{
    assert(!job->is_running);
    buf_done(&job->call.result);
    job->next = next;
    job->repeats = false;
    timer_start(job->tier->store->tasks, &job->timer, pause_ms);
}

static void report(struct tier_job *job, const char *error)
{
    struct store *s = job->tier->store;
    int64_t now_ms = tasks_mono_ms(s->tasks);
    if (!job->error) job->error_since_ms = tasks_wall_ms(s->tasks);
    free(job->error);
    job->error = must_strdup(error);
    if (job->logged_ms && now_ms - job->logged_ms < LOG_INTERVAL_MS) return;
    job->logged_ms = now_ms;
    log_warn("tier.retrying root=\"%s\" text=\"%s\"", s->options.root, error);
}

void tier_job_retry(struct tier_job *job, const char *error, tier_step *next)
{
    if (error) report(job, error);
    job->pause_ms = object_retry_next_pause_ms(job->pause_ms);
    tier_job_pause(job, job->pause_ms, next);
}

void tier_job_succeed(struct tier_job *job)
{
    free(job->error);
    job->error = NULL;
    job->pause_ms = 0;
}

const char *tier_job_next_key(struct tier_job *job, const struct buf *listing, size_t *at)
{
    if (*at >= listing->n) return NULL;
    const char *key = (const char *)listing->p + *at;
    *at += strlen(key) + 1;
    snprintf(job->after, sizeof job->after, "%s", key);
    return key;
}
