/* messaging.h: the routes that publish, receive and acknowledge messages.
 *
 * They run no admin command: connections and topic routes are kept between calls, and each request
 * to a broker is signed as the calling user. Thread: loop.
 */
#ifndef SKYLARK_CONSOLE_MESSAGING_MESSAGING_H
#define SKYLARK_CONSOLE_MESSAGING_MESSAGING_H

#include "console/api/request.h"

/* Past one of these limits a call gets 429. Each call occupies a connection of the console, and
 * the first limit leaves 64 of them to the pages. With http_extra_capacity(), that many more calls
 * and receives fit, but no more publishes. */
enum {
    MESSAGING_CALLS_MAX = HTTP_SERVE_CONNS_MAX * 3 / 4,
    MESSAGING_RECEIVES_MAX = 128,
    MESSAGING_WEBHOOKS_MAX = 48,
    MESSAGING_BODY_BYTES_MAX = 64 << 20, /* Of all publishes that are under way. */
};

struct messaging;

/* `options` outlives the result. */
struct messaging *messaging_new(const struct api_options *options);
/* Answers the calls that are under way with 503. */
void messaging_free(struct messaging *messaging);

/* Answers a call to a route for which api_route_is_messaging() holds, now or later. Takes `input`.
 */
void messaging_serve(struct messaging *messaging, struct http_call *http, struct api_input *input,
                     const struct api_request *request);

#endif
