/* engine.h: the thread that runs all calls of one client. Thread: the client's loop. */
#ifndef SKYLARK_WEBHOOK_ENGINE_H
#define SKYLARK_WEBHOOK_ENGINE_H

#include "base/list.h"
#include "http_target/easy.h"
#include "http_target/resolver.h"

/* The engine owns a job from engine_submit() until it calls `finished`. */
struct engine_job {
    const struct url_target *target;

    /* The rest is the engine's, and starts as zeros. */
    struct list_node node;        /* In the list of its stage. */
    struct list_node cancel_node; /* Guarded by the engine's lock, like is_finished. */
    bool is_finished;
    int64_t deadline_ms;
    struct easy easy;
};

struct engine_options {
    const struct libcurl *curl;
    const char *thread_name;
    resolver_function *resolve;
    /* Opens the job's `easy`. `found` is NULL for a literal address. Thread: the engine's. */
    err_t (*open)(struct engine_job *job, const struct resolved *found, int64_t timeout_ms);
    /* Runs once for every job, also a cancelled one, when `easy` is closed. Takes `error`; if that
     * is NULL, libcurl has ended the call with `code`. Thread: the engine's. */
    void (*finished)(struct engine_job *job, CURLcode code, err_t error);
};

struct engine;

/* Starts the thread. Errors: INTERNAL. */
err_t engine_new(const struct engine_options *options, struct engine **out) MUST_CHECK;
/* Aborts all jobs, and waits for the thread. NULL is fine. */
void engine_free(struct engine *engine);

void engine_submit(struct engine *engine, struct engine_job *job, int64_t timeout_ms);
/* Makes the job finish soon, if it has not yet. Call it at most once for a job. */
void engine_cancel(struct engine *engine, struct engine_job *job);

#endif
