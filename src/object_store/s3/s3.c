/* s3.c: the S3 back end's side on the owner's loop. A call is one or more exchanges. */
#include "object_store/back_end.h"
#include "object_store/s3/exchange.h"

#include <stdio.h>
#include <stdlib.h>

enum { EMPTY_PAGES_MAX = 1000 };

struct s3 {
    struct object_store store;
    struct tasks *tasks;
    const struct libcurl *curl;
    struct s3_bucket bucket; /* Only the engine's thread changes it. */
    struct engine *engine;   /* NULL until the first call. */
    size_t references;       /* The owner and the requests. */
    bool is_closed, honours_condition;
};

struct request {
    struct s3 *s3;
    struct object_call *call, probe;
    struct s3_exchange exchange;
    int exchanges;
    struct mail mail;
    err_t error;
};

static void unref(struct s3 *s3)
{
    if (--s3->references) return;
    s3_bucket_done(&s3->bucket);
    free(s3);
}

/* Thread: any. */
static void post_outcome(struct request *request, err_t error)
{
    request->error = error;
    tasks_post(request->s3->tasks, &request->mail);
}

/* Thread: the engine's. */
static void on_finished(struct engine_job *job, CURLcode code, err_t error)
{
    struct request *request = LIST_OWNER(job, struct request, exchange.job);
    post_outcome(request, error ? error : s3_exchange_result(&request->exchange, code));
}

static err_t need_engine(struct s3 *s3)
{
    if (s3->is_closed) return err_new(ERR_CLOSED, NULL);
    struct engine_options options = {.curl = s3->curl,
                                     .thread_name = "sky-s3",
                                     .resolve = network_resolve_all,
                                     .open = s3_exchange_open,
                                     .finished = on_finished};
    return s3->engine ? NULL : engine_new(&options, &s3->engine);
}

/* The probe lies below the key's first two levels, to which a policy may confine the broker. It
 * stays, so that brokers which probe at the same time cannot mislead each other. */
static struct object_call *prepare_probe(struct request *request)
{
    const char *key = request->call->key, *end = key;
    for (int level = 0; level < 2 && strchr(end, '/'); level++)
        end = strchr(end, '/') + 1;
    request->probe =
        (struct object_call){.method = OBJECT_PUT, .body = SLICE("probe\n"), .if_absent = true};
    snprintf(request->probe.key, OBJECT_KEY_BYTES, "%.*s.if-none-match", (int)(end - key), key);
    return &request->probe;
}

static void clear_exchange(struct s3_exchange *exchange)
{
    s3_reply_done(&exchange->reply);
    buf_done(&exchange->token);
}

static void send_next(struct request *request)
{
    struct s3 *s3 = request->s3;
    struct object_call *call = request->call;
    err_t e = object_call_check(call);
    if (!e) e = need_engine(s3);
    if (e) {
        post_outcome(request, e);
        return;
    }
    if (call->method == OBJECT_PUT && call->if_absent && !s3->honours_condition)
        call = prepare_probe(request);
    struct s3_exchange next = {
        .job.target = &s3->bucket.target, .bucket = &s3->bucket, .reply.call = call};
    buf_put_slice(&next.token, buf_slice(&request->exchange.reply.next_token));
    clear_exchange(&request->exchange);
    request->exchange = next;
    request->exchanges++;
    engine_submit(s3->engine, &request->exchange.job, s3->bucket.stall_ms);
}

/* Invariant OJ4: the first probe may create its object, but the second must be refused. */
static err_t judge_probe(struct request *request)
{
    request->s3->honours_condition |= request->probe.existed;
    if (request->probe.existed || request->exchanges == 1) return NULL;
    return err_new(ERR_NOT_SUPPORTED,
                   "the server ignores If-None-Match, so two brokers could "
                   "overwrite each other's objects; use a server with conditional writes");
}

static void on_outcome(struct mail *mail)
{
    struct request *request = LIST_OWNER(mail, struct request, mail);
    const struct s3_reply *reply = &request->exchange.reply;
    bool was_probe = reply->call == &request->probe;
    err_t e = request->error;
    if (!e && was_probe) e = judge_probe(request);
    if (!e && request->exchanges > EMPTY_PAGES_MAX)
        e = err_new(ERR_NETWORK, "the listing has %d pages without a valid key", EMPTY_PAGES_MAX);
    if (!e && (was_probe || reply->next_token.n)) {
        send_next(request);
        return;
    }
    clear_exchange(&request->exchange);
    object_call_finish(&request->s3->store, request->call, e);
    unref(request->s3);
    free(request);
}

static void start(struct object_store *store, struct object_call *call)
{
    struct s3 *s3 = LIST_OWNER(store, struct s3, store);
    struct request *request = must_alloc(sizeof *request);
    *request = (struct request){.s3 = s3, .call = call, .mail.deliver = on_outcome};
    s3->references++;
    send_next(request);
}

static void close_s3(struct object_store *store)
{
    struct s3 *s3 = LIST_OWNER(store, struct s3, store);
    s3->is_closed = true;
    engine_free(s3->engine);
    unref(s3);
}

err_t object_s3_open(const struct object_store_options *options, struct fs *fs, struct tasks *tasks,
                     struct object_store **out)
{
    static const struct object_store_ops ops = {start, close_s3};
    struct s3 *s3 = must_alloc(sizeof *s3);
    *s3 = (struct s3){.store.ops = &ops, .tasks = tasks, .references = 1};
    err_t e = s3_bucket_init(&s3->bucket, options, fs);
    if (!e) e = libcurl_load("objectStoreEndpoint", &s3->curl);
    if (e)
        unref(s3);
    else
        *out = &s3->store;
    return e;
}

err_t object_s3_check(const struct object_store_options *options, struct fs *fs)
{
    struct s3_bucket bucket;
    const struct libcurl *curl = NULL;
    err_t e = s3_bucket_init(&bucket, options, fs);
    if (!e && bucket.ca_file)
        e = easy_check_trust_file("objectStoreCaFile or AWS_CA_BUNDLE", bucket.ca_file);
    s3_bucket_done(&bucket);
    return e ? e : libcurl_load("objectStoreEndpoint", &curl);
}
