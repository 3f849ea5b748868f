/* api.h: the HTTP API below /api/v1. Each call runs one `skylark admin` command, but for those that
 * publish and consume (console/messaging).
 *
 * The caller has checked Host and Origin, and knows the visitor's credentials. Commands are signed
 * with them, so the brokers decide on rights. Thread: loop.
 */
#ifndef SKYLARK_CONSOLE_API_API_H
#define SKYLARK_CONSOLE_API_API_H

#include "admin/admin.h"
#include "base/addr.h"
#include "http/http.h"

#define API_PREFIX "/api/v1"

/* Further calls get 429 while so many commands are running. */
enum { API_CALLS_MAX = 32 };

struct api;

/* What the pointers refer to outlives the API. */
struct api_options {
    struct loop *loop;
    const char *namesrv;     /* "host:port", several separated by semicolons. */
    const struct tls *tls;   /* For connections to the cluster; NULL: plaintext. */
    const char *version;     /* Of the program, for the OpenAPI document. */
    const char *path_prefix; /* Precedes API_PREFIX in that document; may be NULL. */
    bool authentication;     /* Whether the OpenAPI document says that calls need a login. */
};

/* Borrowed during api_serve() only. */
struct api_request {
    struct slice method;
    struct slice path;   /* As sent, with API_PREFIX. */
    struct slice query;  /* As sent, without the question mark. */
    struct slice fields; /* All headers, for http_next_field(). */
    struct slice content_type;
    struct slice body;
    const struct admin_credentials *credentials; /* An empty access key: requests are unsigned. */
    struct slice user;       /* Whom the brokers have confirmed; empty without authentication. */
    bool has_authentication; /* Of a webhook call: whether the cluster has users. */
    struct addr remote;
};

struct api *api_new(const struct api_options *o);
/* Stops all commands without answering their calls; http_close() follows. NULL is fine. */
void api_free(struct api *api);

/* Who may call a route, which its method and path tell before the body is read. */
enum api_access {
    API_ACCESS_USER,
    API_ACCESS_MESSAGING, /* A user, whose every request the broker checks; calls are frequent. */
    API_ACCESS_TOKEN,     /* Anybody: the broker checks a webhook's token. */
};

enum api_access api_access_of(struct slice method, struct slice path);

/* Answers the call, now or later. */
void api_serve(struct api *api, struct http_call *call, const struct api_request *request);

/* Answers with the API's error document. */
void api_reply_error(struct http_call *call, int status, const char *code, const char *message);

#endif
