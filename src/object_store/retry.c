#include "object_store/retry.h"

#include "base/backoff.h"

enum { FIRST_PAUSE_MS = 100, PAUSE_MAX_MS = 5000 };

int64_t object_retry_next_pause_ms(int64_t last_ms)
{
    return backoff_next_ms(last_ms, FIRST_PAUSE_MS, PAUSE_MAX_MS);
}

static void attempt(void *ctx)
{
    struct object_retry *retry = ctx;
    object_store_start(retry->store, retry->call);
}

void object_retry_start(struct object_retry *retry, struct tasks *tasks, struct object_store *store,
                        struct object_call *call)
{
    retry->tasks = tasks;
    retry->store = store;
    retry->call = call;
    retry->failures = retry->pause_ms = 0;
    retry->started_ms = tasks_mono_ms(tasks);
    timer_init(&retry->timer, attempt, retry);
    attempt(retry);
}

bool object_retry_again(struct object_retry *retry, err_t e)
{
    if (err_code(e) != ERR_NOT_AVAILABLE || !retry->store) return false;
    if (++retry->failures == retry->attempts) return false;
    retry->pause_ms = object_retry_next_pause_ms(retry->pause_ms);
    int64_t spent_ms = tasks_mono_ms(retry->tasks) - retry->started_ms;
    if (retry->within_ms && spent_ms + retry->pause_ms > retry->within_ms) return false;
    timer_start(retry->tasks, &retry->timer, retry->pause_ms);
    return true;
}

static void on_cancelled(struct mail *mail)
{
    struct object_call *call = LIST_OWNER(mail, struct object_retry, mail)->call;
    call->done(call, err_new(ERR_NOT_AVAILABLE, "object store: %s: cancelled", call->key));
}

void object_retry_cancel(struct object_retry *retry)
{
    retry->store = NULL;
    if (!retry->timer.armed) return;
    timer_stop(retry->tasks, &retry->timer);
    retry->mail.deliver = on_cancelled;
    tasks_post(retry->tasks, &retry->mail);
}
