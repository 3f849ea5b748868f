/* get.h - fetches one small page. It asks by HTTP/1.0, so the response is never chunked; redirects are not followed.
 * Threads  loop; the two readers: any
 * Limits   a response of HTTP_RESPONSE_MAX bytes
 * Owns     itself and its connection, until `done` has run or it is cancelled */
#ifndef SKYLARK_HTTP_GET_H
#define SKYLARK_HTTP_GET_H

#include "net/loop.h"

enum { HTTP_RESPONSE_MAX = 64 << 10 };

struct tls;

/* The slices borrow from the text. */
struct http_url {
    bool tls;
    struct slice authority; /* "host:port" as written */
    struct slice host;      /* IPv6 without brackets */
    uint16_t port;
    struct slice path; /* with its query */
};
/* "http[s]://host[:port][/path]". Errors: CONFIG. */
err_t http_url_read(struct slice text, struct http_url *out) MUST_CHECK;

/* The body of a response with status 200; p NULL while more bytes are needed. `ended`: no more will come. Errors: BODY. */
err_t http_response_read(struct slice bytes, bool ended, struct slice *out_body) MUST_CHECK;

struct http_get;
/* Takes e: NETWORK, ADDRESS, TIMEOUT, BODY. The body is valid during the call. */
typedef void http_got(void *ctx, err_t e, struct slice body);
/* `done` runs once, in a later turn. `tls` is needed for https and outlives the request. */
struct http_get *http_get(struct loop *loop, const struct http_url *url, const struct tls *tls, int64_t timeout_ms,
                          http_got *done, void *ctx);
/* `done` will not run. NULL is fine. */
void http_get_cancel(struct http_get *g);

#endif
