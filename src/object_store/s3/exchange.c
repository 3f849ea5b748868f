#include "object_store/s3/exchange.h"

#include "base/url.h"
#include "codec/bytes/base64.h"
#include "codec/bytes/crc.h"
#include "codec/bytes/md5.h"
#include "object_store/s3/signature.h"

#include <inttypes.h>
#include <time.h>

enum { BUFFER_BYTES = 256 << 10, STALL_BYTES_PER_S = 1024, DEADLINE_STALLS = 30 };

static void add_parameter(struct buf *query, const char *name, struct slice value)
{
    if (!value.n) return;
    buf_printf(query, "%s%s=", query->n ? "&" : "", name);
    s3_escape(value, false, query);
}

static void put_list_query(const struct s3_exchange *exchange, struct buf *query)
{
    const struct object_call *call = exchange->reply.call;
    add_parameter(query, "continuation-token", buf_slice(&exchange->token));
    if (call->lists_folders) add_parameter(query, "delimiter", SLICE("/"));
    add_parameter(query, "list-type", SLICE("2"));
    buf_printf(query, "&max-keys=%d", OBJECT_LIST_MAX);
    add_parameter(query, "prefix", slice_text(call->key));
    if (!exchange->token.n) add_parameter(query, "start-after", slice_text(call->after));
}

static void add_digest(struct buf *headers, const char *name, struct slice digest)
{
    buf_printf(headers, "%s:", name);
    base64_encode(BASE64_STANDARD, digest, headers);
    buf_put_u8(headers, 0);
}

/* Adds them in the order of their names. */
static void add_headers(const struct s3_exchange *exchange, struct s3_signing *signing,
                        struct buf *headers)
{
    const struct object_call *call = exchange->reply.call;
    bool is_put = call->method == OBJECT_PUT;
    uint8_t digest[MD5_BYTES];
    if (is_put && exchange->dialect.uses_md5) {
        md5(call->body, digest);
        add_digest(headers, "content-md5", slice_of(digest, sizeof digest));
    }
    if (is_put) s3_add_header(headers, "content-type", SLICE("application/octet-stream"));
    s3_add_header(headers, "host", url_split(buf_slice(&exchange->address->origin), "/").authority);
    if (is_put && call->if_absent) {
        const char *condition = s3_condition_header(exchange->dialect.condition);
        signing->is_google = exchange->dialect.condition == S3_GCS_GENERATION;
        if (exchange->dialect.condition == S3_IF_NONE_MATCH)
            buf_put(headers, condition, strlen(condition) + 1);
        else
            signing->last_header = condition;
    }
    if (is_put && !exchange->dialect.uses_md5) {
        put_be32(digest, crc_of(call->body));
        add_digest(headers, "x-amz-checksum-crc32", slice_of(digest, sizeof(uint32_t)));
    } else if (call->method == OBJECT_GET && (call->offset || call->size)) {
        buf_printf(headers, "range:bytes=%" PRId64 "-", call->offset);
        if (call->size) buf_put_i64_text(headers, call->offset + call->size - 1);
        buf_put_u8(headers, 0);
        /* Without it, OSS sends the whole object for a range that passes its end. */
        signing->last_header = "x-oss-range-behavior:standard";
    }
}

/* The reply keeps a copy, because the credentials may be renewed before it arrives. */
static void keep_secrets(const struct s3_credentials *credentials, struct slice signed_headers,
                         struct buf *out)
{
    struct slice signature = slice_skip(signed_headers, signed_headers.n - S3_SIGNATURE_DIGITS - 1);
    buf_printf(out, "%s%c%s%c%s%c%.*s", credentials->access_key, 0, credentials->secret_key, 0,
               credentials->token, 0, SLICE_ARG(signature));
}

static void build_request(struct s3_exchange *exchange, const char *method, struct buf *url,
                          struct buf *headers)
{
    const struct s3_bucket *bucket = exchange->bucket;
    const struct object_call *call = exchange->reply.call;
    const struct s3_address *address = exchange->address;
    struct buf query = BUF_EMPTY;
    buf_put_slice(url, buf_slice(&address->origin));
    buf_put_slice(url, buf_slice(&address->path));
    if (call->method != OBJECT_LIST || !address->path.n) buf_put_u8(url, '/');
    if (call->method == OBJECT_LIST)
        put_list_query(exchange, &query);
    else
        s3_escape(slice_text(call->key), true, url);
    struct s3_signing signing = {
        .credentials = &bucket->credentials,
        .region = bucket->region,
        .method = method,
        .path = slice_skip(buf_slice(url), address->origin.n),
        .query = buf_slice(&query),
        .payload_hash = "UNSIGNED-PAYLOAD",
        .time_s = time(NULL),
    };
    add_headers(exchange, &signing, headers);
    s3_sign(&signing, headers);
    keep_secrets(signing.credentials, buf_slice(headers), &exchange->reply.secrets);
    s3_add_header(headers, "expect", SLICE("")); /* Saves the round trip of 100 Continue. */
    if (query.n) buf_printf(url, "?%.*s", SLICE_ARG(query));
    buf_put_u8(url, 0);
    buf_done(&query);
}

#define SET(option, value) EASY_SET(&exchange->job.easy, option, value)

static size_t on_header(const char *bytes, size_t size, size_t count, void *ctx)
{
    struct s3_exchange *exchange = ctx;
    exchange->reply.status = easy_status(&exchange->job.easy);
    /* MinIO closes the connection after this status without saying so. */
    if (exchange->reply.status == S3_PRECONDITION_FAILED) (void)SET(FORBID_REUSE, 1L);
    return s3_reply_add_header(&exchange->reply, slice_of(bytes, size * count)) ? size * count : 0;
}

static size_t on_body(const char *bytes, size_t size, size_t count, void *reply)
{
    return s3_reply_add_body(reply, slice_of(bytes, size * count)) ? size * count : 0;
}

static int on_send(void *ctx, const char *ip, const char *local_ip, int port, int local_port)
{
    (void)ip;
    (void)local_ip;
    (void)port;
    (void)local_port;
    ((struct s3_exchange *)ctx)->sends++;
    return CURL_PREREQFUNC_OK;
}

static bool set_options(struct s3_exchange *exchange, int64_t connect_ms)
{
    bool is_get = exchange->reply.call->method == OBJECT_GET;
    return SET(HEADERFUNCTION, on_header) && SET(HEADERDATA, exchange) &&
           SET(WRITEFUNCTION, on_body) && SET(WRITEDATA, &exchange->reply) &&
           SET(PREREQFUNCTION, on_send) && SET(PREREQDATA, exchange) &&
           SET(CONNECTTIMEOUT_MS, (long)connect_ms) &&
           SET(LOW_SPEED_LIMIT, (long)STALL_BYTES_PER_S) &&
           SET(LOW_SPEED_TIME, (long)(exchange->bucket->stall_ms + 999) / 1000) &&
           (is_get ? SET(BUFFERSIZE, (long)BUFFER_BYTES)
                   : SET(UPLOAD_BUFFERSIZE, (long)BUFFER_BYTES));
}

err_t s3_exchange_open(struct engine_job *job, const struct resolved *found, int64_t timeout_ms)
{
    static const char *const methods[OBJECT_METHODS] = {"PUT", "GET", "DELETE", "GET"};
    struct s3_exchange *exchange = LIST_OWNER(job, struct s3_exchange, job);
    const struct object_call *call = exchange->reply.call;
    err_t e = s3_bucket_reload(exchange->bucket);
    if (e) return e;
    struct buf url = BUF_EMPTY, headers = BUF_EMPTY;
    build_request(exchange, methods[call->method], &url, &headers);
    struct easy_request request = {
        .method = methods[call->method],
        .url = (const char *)url.p,
        .target = job->target,
        .addresses = found,
        .header_lines = buf_slice(&headers),
        .has_body = call->method == OBJECT_PUT,
        .body = call->body,
        .trust_path = exchange->bucket->ca_file,
        .timeout_ms = DEADLINE_STALLS * exchange->bucket->stall_ms,
    };
    bool is_open = easy_open(&job->easy, &request) && set_options(exchange, timeout_ms);
    buf_done(&url);
    buf_wipe(&headers);
    return is_open ? NULL : err_new(ERR_INTERNAL, "libcurl cannot prepare the call");
}

err_t s3_exchange_result(struct s3_exchange *exchange, CURLcode code)
{
    enum { FIRST_REFUSAL = 300 };
    struct s3_reply *reply = &exchange->reply;
    /* A server that refuses an upload may close the connection before all of it is sent. */
    if (code != CURLE_OK && reply->status < FIRST_REFUSAL && !reply->is_too_large)
        return easy_failure(&exchange->job.easy, code, exchange->job.target, "objectStoreCaFile");
    err_t e = s3_reply_finish(reply);
    /* libcurl repeats a request if a kept connection breaks, and the first may have been stored. */
    if (!e && reply->call->existed && exchange->sends > 1)
        return err_new(ERR_NETWORK, "the connection broke, so the outcome is unknown");
    return e;
}
