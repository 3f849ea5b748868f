#include "object_store/s3/credentials/provider.h"

#include "base/backoff.h"
#include "base/log.h"
#include "object_store/s3/credentials/fetch.h"
#include "os/process.h"

#include <stdlib.h>
#include <time.h>

enum { RELOAD_MS = 1000, RENEW_MAX_S = 15 * 60, PAUSE_MIN_MS = 1000, PAUSE_MAX_MS = 30000 };

struct s3_provider {
    struct s3_fetch fetch; /* Its source changes only while there is no thread. */
    struct thread *thread;
    int64_t reload_due_ms;

    /* The fetch's monitor guards the rest. */
    struct s3_credentials current; /* expiry_s is 0 until there are any. */
    err_t error;                   /* Of the latest fetch. */
    int64_t renew_due_ms;
    bool is_closed;
};

static int64_t now_ms(void)
{
    return process_mono_us() / 1000;
}

/* --- The renewing thread --- */

static int64_t renewal_delay_ms(const struct s3_credentials *credentials)
{
    int64_t half_s = (credentials->expiry_s - time(NULL)) / 2;
    if (half_s < 1) return PAUSE_MIN_MS;
    return (half_s < RENEW_MAX_S ? half_s : RENEW_MAX_S) * 1000;
}

/* Returns false if the thread must end. */
static bool await_renewal(struct s3_provider *provider)
{
    struct s3_fetch *fetch = &provider->fetch;
    lock_take(&fetch->monitor.lock);
    while (!fetch->is_cancelled && now_ms() < provider->renew_due_ms)
        monitor_wait(&fetch->monitor, provider->renew_due_ms);
    bool is_due = !fetch->is_cancelled;
    lock_give(&fetch->monitor.lock);
    return is_due;
}

static void renew(void *ctx)
{
    struct s3_provider *provider = ctx;
    struct monitor *monitor = &provider->fetch.monitor;
    for (int64_t pause_ms = 0; await_renewal(provider);) {
        struct s3_credentials fresh = {0};
        err_t e = s3_fetch_run(&provider->fetch, &fresh);
        if (e && err_code(e) != ERR_CLOSED)
            log_warn("object_store.credentials_failed text=\"%s\"", err_text(e));
        pause_ms = e ? backoff_next_ms(pause_ms, PAUSE_MIN_MS, PAUSE_MAX_MS) : 0;
        lock_take(&monitor->lock);
        if (!e) provider->current = fresh;
        err_free(provider->error);
        provider->error = e;
        provider->renew_due_ms = now_ms() + (e ? pause_ms : renewal_delay_ms(&fresh));
        monitor_wake(monitor);
        lock_give(&monitor->lock);
        explicit_bzero(&fresh, sizeof fresh);
    }
}

/* --- The engine's side --- */

static void cancel_fetch(struct s3_provider *provider, bool closes)
{
    struct s3_fetch *fetch = &provider->fetch;
    lock_take(&fetch->monitor.lock);
    provider->is_closed |= closes;
    fetch->is_cancelled = true;
    monitor_wake(&fetch->monitor);
    lock_give(&fetch->monitor.lock);
}

static void drop_source(struct s3_provider *provider)
{
    struct s3_fetch *fetch = &provider->fetch;
    cancel_fetch(provider, false);
    thread_join(provider->thread);
    provider->thread = NULL;
    s3_source_done(&fetch->source);
    lock_take(&fetch->monitor.lock);
    err_free(provider->error);
    provider->error = NULL;
    provider->renew_due_ms = 0;
    fetch->is_cancelled = provider->is_closed;
    lock_give(&fetch->monitor.lock);
}

static err_t reload(struct s3_provider *provider, const char *region)
{
    struct s3_source source = {0};
    struct s3_credentials keys = {0};
    err_t e = s3_source_find(provider->fetch.fs, region, &source, &keys);
    if (!e && !s3_source_eq(&source, &provider->fetch.source)) {
        drop_source(provider);
        provider->fetch.source = source;
    } else {
        s3_source_done(&source);
    }
    if (e || provider->thread) return e;
    if (provider->fetch.source.kind != S3_SOURCE_KEYS)
        return thread_start("sky-s3-renew", renew, provider, &provider->thread);
    provider->current = keys;
    explicit_bzero(&keys, sizeof keys);
    return NULL;
}

/* The lock is held. A fetch's own code could be NOT_FOUND, which would mean a missing object. */
static err_t check_current(struct s3_provider *provider)
{
    if (provider->is_closed) return err_new(ERR_CLOSED, NULL);
    if (time(NULL) < provider->current.expiry_s) return NULL;
    if (!provider->error) { /* The clock has stepped, or the machine has slept. */
        provider->renew_due_ms = 0;
        monitor_wake(&provider->fetch.monitor);
    }
    return err_new(ERR_NETWORK, "%s: %s",
                   provider->current.expiry_s ? "the credentials have expired" : "no credentials",
                   provider->error ? err_text(provider->error) : "their renewal has not ended");
}

err_t s3_provider_get(struct s3_provider *provider, const char *region, struct s3_credentials *out)
{
    if (now_ms() >= provider->reload_due_ms) {
        err_t e = reload(provider, region);
        if (e && !provider->thread && !provider->current.expiry_s) return e;
        err_drop(e, "the file may be half written, so the previous source stays");
        provider->reload_due_ms = now_ms() + RELOAD_MS;
    }
    struct monitor *monitor = &provider->fetch.monitor;
    lock_take(&monitor->lock);
    while (provider->thread && !provider->current.expiry_s && !provider->error &&
           !provider->is_closed)
        monitor_wait(monitor, INT64_MAX);
    err_t e = check_current(provider);
    if (!e) *out = provider->current;
    lock_give(&monitor->lock);
    return e;
}

/* --- The owner's side --- */

struct s3_provider *s3_provider_new(struct fs *fs, int timeout_ms)
{
    struct s3_provider *provider = must_zero(sizeof *provider);
    provider->fetch = (struct s3_fetch){.fs = fs, .timeout_ms = timeout_ms};
    monitor_init(&provider->fetch.monitor);
    return provider;
}

void s3_provider_cancel(struct s3_provider *provider)
{
    if (provider) cancel_fetch(provider, true);
}

void s3_provider_free(struct s3_provider *provider)
{
    if (!provider) return;
    drop_source(provider);
    monitor_done(&provider->fetch.monitor);
    explicit_bzero(provider, sizeof *provider);
    free(provider);
}
