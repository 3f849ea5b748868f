#include "object_store/s3/credentials/fetch.h"

#include "http_target/engine.h"
#include "object_store/s3/signature.h"
#include "os/subprocess.h"

#include <ctype.h>
#include <stdlib.h>
#include <time.h>

enum { TEXT_BYTES_MAX = 64 << 10, HTTP_OK = 200 };

struct http_call {
    struct engine_job job;
    struct s3_fetch *fetch;
    struct url_target target;
    struct buf headers, body, *reply;
    int status;
    err_t error;
    bool is_finished; /* Guarded by the fetch's monitor. */
};

/* --- On the call's engine --- */

static size_t on_header(const char *bytes, size_t size, size_t count, void *ctx)
{
    (void)bytes;
    struct http_call *call = ctx;
    call->status = easy_status(&call->job.easy);
    return size * count;
}

static size_t on_body(const char *bytes, size_t size, size_t count, void *ctx)
{
    struct buf *reply = ctx;
    buf_put(reply, bytes, size * count);
    return reply->n > TEXT_BYTES_MAX ? 0 : size * count;
}

static err_t open_call(struct engine_job *job, const struct resolved *found, int64_t timeout_ms)
{
    struct http_call *call = LIST_OWNER(job, struct http_call, job);
    const char *ca_file = getenv("AWS_CA_BUNDLE");
    struct easy_request request = {
        .method = call->body.n ? "POST" : "GET",
        .url = (const char *)call->fetch->source.target.p,
        .target = job->target,
        .addresses = found,
        .header_lines = buf_slice(&call->headers),
        .has_body = call->body.n > 0,
        .body = buf_slice(&call->body),
        .trust_path = ca_file && *ca_file ? ca_file : NULL,
        .timeout_ms = timeout_ms,
    };
    struct easy *easy = &job->easy;
    bool is_open = easy_open(easy, &request) && EASY_SET(easy, HEADERFUNCTION, on_header) &&
                   EASY_SET(easy, HEADERDATA, call) && EASY_SET(easy, WRITEFUNCTION, on_body) &&
                   EASY_SET(easy, WRITEDATA, call->reply);
    return is_open ? NULL : err_new(ERR_INTERNAL, "libcurl cannot prepare the call");
}

static err_t outcome_of(const struct http_call *call, CURLcode code)
{
    if (call->reply->n > TEXT_BYTES_MAX)
        return err_new(ERR_NETWORK, "the reply has more than %d bytes", TEXT_BYTES_MAX);
    if (code != CURLE_OK)
        return easy_failure(&call->job.easy, code, &call->target, "AWS_CA_BUNDLE");
    if (call->status == HTTP_OK) return NULL;
    return s3_credentials_refusal(call->status, buf_slice(call->reply));
}

static void on_finished(struct engine_job *job, CURLcode code, err_t error)
{
    struct http_call *call = LIST_OWNER(job, struct http_call, job);
    struct monitor *monitor = &call->fetch->monitor;
    call->error = error ? error : outcome_of(call, code);
    lock_take(&monitor->lock);
    call->is_finished = true;
    monitor_wake(monitor);
    lock_give(&monitor->lock);
}

/* --- On the caller's thread --- */

static err_t perform(struct http_call *call)
{
    struct s3_fetch *fetch = call->fetch;
    struct engine *engine = NULL;
    struct engine_options options = {.thread_name = "sky-s3-sts",
                                     .resolve = network_resolve_all,
                                     .open = open_call,
                                     .finished = on_finished};
    err_t e = libcurl_load("objectStoreEndpoint", &options.curl);
    if (!e) e = engine_new(&options, &engine);
    if (e) return e;
    call->job.target = &call->target;
    engine_submit(engine, &call->job, fetch->timeout_ms);
    lock_take(&fetch->monitor.lock);
    while (!call->is_finished && !fetch->is_cancelled)
        monitor_wait(&fetch->monitor, INT64_MAX);
    lock_give(&fetch->monitor.lock);
    engine_free(engine);
    return call->error;
}

static err_t add_token(struct http_call *call, struct slice token)
{
    const struct s3_source *source = &call->fetch->source;
    if (source->token_path.n && !token.n)
        return err_new(ERR_CONFIG, "%s is empty", (const char *)source->token_path.p);
    for (size_t i = 0; i < token.n; i++) {
        if (iscntrl(token.p[i])) return err_new(ERR_CONFIG, "the token has a control character");
    }
    if (source->kind == S3_SOURCE_WEB_IDENTITY) {
        buf_put_slice(&call->body, buf_slice(&source->form));
        s3_escape(token, false, &call->body);
    } else if (token.n) {
        s3_add_header(&call->headers, "Authorization", token);
    }
    return NULL;
}

/* The token's file is read each time, because Kubernetes replaces it. */
static err_t ask_url(struct s3_fetch *fetch, struct buf *reply)
{
    const char *path = (const char *)fetch->source.token_path.p;
    struct http_call call = {.fetch = fetch, .reply = reply};
    struct buf token = BUF_EMPTY;
    err_t e = url_parse(slice_text((const char *)fetch->source.target.p), &call.target);
    if (!e && path) e = fs_read_file(fetch->fs, path, TEXT_BYTES_MAX, &token);
    if (!path) buf_put_slice(&token, slice_text(getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN")));
    if (!e) e = add_token(&call, slice_trim(buf_slice(&token)));
    if (!e) e = perform(&call);
    buf_wipe(&token);
    buf_wipe(&call.headers);
    buf_wipe(&call.body);
    return e;
}

static bool is_cancelled(void *ctx)
{
    struct s3_fetch *fetch = ctx;
    lock_take(&fetch->monitor.lock);
    bool result = fetch->is_cancelled;
    lock_give(&fetch->monitor.lock);
    return result;
}

static err_t ask_program(struct s3_fetch *fetch, struct buf *output)
{
    struct subprocess process = {.words = buf_slice(&fetch->source.target),
                                 .timeout_ms = fetch->timeout_ms,
                                 .output_bytes_max = TEXT_BYTES_MAX,
                                 .is_cancelled = is_cancelled,
                                 .ctx = fetch};
    return subprocess_run(&process, output);
}

err_t s3_fetch_run(struct s3_fetch *fetch, struct s3_credentials *credentials)
{
    static const char *const names[] = {[S3_SOURCE_WEB_IDENTITY] = "web identity",
                                        [S3_SOURCE_PROCESS] = "credential_process",
                                        [S3_SOURCE_CONTAINER] = "container credentials URL"};
    enum s3_source_kind kind = fetch->source.kind;
    struct buf text = BUF_EMPTY;
    err_t e = kind == S3_SOURCE_PROCESS ? ask_program(fetch, &text) : ask_url(fetch, &text);
    if (!e && kind == S3_SOURCE_WEB_IDENTITY)
        e = s3_credentials_parse_sts(buf_slice(&text), credentials);
    else if (!e)
        e = s3_credentials_parse_json(buf_slice(&text), kind == S3_SOURCE_PROCESS, credentials);
    if (!e && credentials->expiry_s <= time(NULL))
        e = err_new(ERR_CONFIG, "the new credentials have expired; check this machine's clock");
    buf_wipe(&text);
    return err_in(e, "%s", names[kind]);
}
