#include "object_store/s3/exchange.h"

#include "base/url.h"
#include "codec/bytes/base64.h"
#include "codec/bytes/crc.h"
#include "codec/bytes/md5.h"
#include "object_store/s3/signature.h"
#include "os/process.h"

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

/* MD5 costs far more than a CRC, but some servers verify nothing else (invariant OJ5). */
static void add_headers(const struct s3_bucket *bucket, const struct object_call *call,
                        struct buf *headers)
{
    bool is_put = call->method == OBJECT_PUT;
    uint8_t digest[MD5_BYTES];
    if (is_put && !bucket->verifies_crc) {
        md5(call->body, digest);
        add_digest(headers, "content-md5", slice_of(digest, sizeof digest));
    }
    if (is_put) s3_add_header(headers, "content-type", SLICE("application/octet-stream"));
    s3_add_header(headers, "host", url_split(buf_slice(&bucket->origin), "/").authority);
    if (is_put) {
        if (call->if_absent) s3_add_header(headers, "if-none-match", SLICE("*"));
        put_be32(digest, crc_of(call->body));
        add_digest(headers, "x-amz-checksum-crc32", slice_of(digest, sizeof(uint32_t)));
    } else if (call->method == OBJECT_GET && (call->offset || call->size)) {
        buf_printf(headers, "range:bytes=%" PRId64 "-", call->offset);
        if (call->size) buf_put_i64_text(headers, call->offset + call->size - 1);
        buf_put_u8(headers, 0);
    }
}

static void build_request(const struct s3_exchange *exchange, const char *method, struct buf *url,
                          struct buf *headers)
{
    const struct s3_bucket *bucket = exchange->bucket;
    const struct object_call *call = exchange->reply.call;
    struct buf query = BUF_EMPTY;
    buf_put_slice(url, buf_slice(&bucket->origin));
    buf_put_slice(url, buf_slice(&bucket->path));
    if (call->method != OBJECT_LIST || !bucket->path.n) buf_put_u8(url, '/');
    if (call->method == OBJECT_LIST)
        put_list_query(exchange, &query);
    else
        s3_escape(slice_text(call->key), true, url);
    add_headers(bucket, call, headers);
    struct s3_signing signing = {
        .credentials = &bucket->credentials,
        .region = bucket->region,
        .method = method,
        .path = slice_skip(buf_slice(url), bucket->origin.n),
        .query = buf_slice(&query),
        .payload_hash = "UNSIGNED-PAYLOAD",
        .time_s = time(NULL),
    };
    s3_sign(&signing, headers);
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
    err_t e = s3_bucket_reload(exchange->bucket, process_mono_us() / 1000);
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
    /* libcurl repeats a request if a kept connection breaks, and the first may have been stored. */
    if (reply->status == S3_PRECONDITION_FAILED && exchange->sends > 1)
        return err_new(ERR_NETWORK, "the connection broke, so the outcome is unknown");
    if (reply->call->method == OBJECT_PUT && reply->status < FIRST_REFUSAL)
        exchange->bucket->verifies_crc = reply->confirms_crc;
    return s3_reply_finish(reply);
}
