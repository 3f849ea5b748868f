#include "http_target/transfer.h"

#include "http_target/retry_after.h"

#include <netinet/in.h>
#include <strings.h>
#include <sys/socket.h>
#include <time.h>

enum { FIRST_FINAL_STATUS = 200 };

static int64_t wall_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* The last check of invariant WH2: it holds whatever libcurl makes of the URL. */
static curl_socket_t open_socket(void *ctx, curlsocktype purpose, struct curl_sockaddr *to)
{
    (void)purpose;
    const struct transfer *transfer = ctx;
    struct addr address = {.v6 = to->family == AF_INET6};
    if (to->family == AF_INET) {
        const struct sockaddr_in *v4 = (const void *)&to->addr;
        memcpy(address.ip, &v4->sin_addr, sizeof v4->sin_addr);
        address.port = ntohs(v4->sin_port);
    } else if (to->family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const void *)&to->addr;
        memcpy(address.ip, &v6->sin6_addr, sizeof v6->sin6_addr);
        address.port = ntohs(v6->sin6_port);
    } else {
        return CURL_SOCKET_BAD;
    }
    if (!allow_list_admits_address(transfer->settings->allowed, &address)) return CURL_SOCKET_BAD;
    return socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
}

static size_t on_header(const char *bytes, size_t size, size_t count, void *ctx)
{
    struct transfer *transfer = ctx;
    const struct slice line = slice_of(bytes, size * count), name = SLICE("retry-after:");
    transfer->header_bytes += line.n;
    if (transfer->header_bytes > WEBHOOK_HEADERS_MAX_BYTES) return 0;
    if (transfer->status) return line.n; /* A trailer. */
    if (line.n >= name.n && !strncasecmp(bytes, (const char *)name.p, name.n))
        transfer->retry_after_ms = retry_after_parse_ms(slice_skip(line, name.n), wall_ms());
    if (slice_trim(line).n) return line.n;
    int status = easy_status(&transfer->job.easy);
    if (status >= FIRST_FINAL_STATUS)
        transfer->status = status;
    else
        transfer->retry_after_ms = -1;
    return line.n;
}

/* The body is read only so that the connection can be used again. */
static size_t on_body(const char *bytes, size_t size, size_t count, void *ctx)
{
    (void)bytes;
    struct transfer *transfer = ctx;
    transfer->body_bytes += size * count;
    return transfer->body_bytes > WEBHOOK_RESPONSE_BODY_MAX_BYTES ? 0 : size * count;
}

static err_t admit_addresses(const struct transfer *transfer, const struct resolved *found,
                             struct resolved *out)
{
    const struct url_target *target = &transfer->request.target;
    char ip[ADDR_TEXT_MAX];
    for (size_t i = 0; i < found->count; i++) {
        struct addr address = found->items[i];
        address.port = target->port;
        if (allow_list_admits_address(transfer->settings->allowed, &address))
            out->items[out->count++] = address;
    }
    if (out->count) return NULL;
    return err_new(ERR_REFUSED,
                   "%s resolves to %s, which is not a public address; add that "
                   "address or its network to ruleAllowedHosts",
                   target->host, addr_format_ip(&found->items[0], ip));
}

#define SET(option, value) EASY_SET(&job->easy, option, value)

err_t transfer_open(struct engine_job *job, const struct resolved *found, int64_t timeout_ms)
{
    struct transfer *transfer = LIST_OWNER(job, struct transfer, job);
    struct request_copy *copy = &transfer->request;
    struct resolved admitted = {0};
    transfer->retry_after_ms = -1;
    err_t e = found ? admit_addresses(transfer, found, &admitted) : NULL;
    if (!e) e = request_copy_sign(copy, wall_ms() / 1000);
    if (e) return e;
    struct easy_request request = {
        .method = copy->method,
        .url = copy->url,
        .target = &copy->target,
        .addresses = found ? &admitted : NULL,
        .header_lines = buf_slice(&copy->header_lines),
        .has_body = copy->has_body,
        .body = buf_slice(&copy->body),
        .trust_path = transfer->settings->trust_path,
        .timeout_ms = timeout_ms,
    };
    if (easy_open(&job->easy, &request) && SET(OPENSOCKETFUNCTION, open_socket) &&
        SET(OPENSOCKETDATA, transfer) && SET(HEADERFUNCTION, on_header) &&
        SET(HEADERDATA, transfer) && SET(WRITEFUNCTION, on_body) && SET(WRITEDATA, transfer))
        return NULL;
    return err_new(ERR_INTERNAL, "libcurl cannot prepare the call");
}

static err_t describe_failure(const struct transfer *transfer, CURLcode code)
{
    const struct url_target *target = &transfer->request.target;
    if (transfer->header_bytes > WEBHOOK_HEADERS_MAX_BYTES)
        return err_new(ERR_NETWORK, "%s port %u answered with more than %d bytes of headers",
                       target->host, (unsigned)target->port, WEBHOOK_HEADERS_MAX_BYTES);
    return easy_failure(&transfer->job.easy, code, target, "ruleTrustCertPath");
}

struct webhook_result transfer_result(const struct transfer *transfer, CURLcode code)
{
    /* The status counts even if the body is too long or too slow: the target has decided. */
    if (transfer->status)
        return (struct webhook_result){transfer->status, transfer->retry_after_ms, NULL};
    return (struct webhook_result){0, -1, describe_failure(transfer, code)};
}
