/* visit.h: takes a request for the API through the login, and answers /api/v1/session.
 * Thread: loop. */
#ifndef SKYLARK_CONSOLE_VISIT_H
#define SKYLARK_CONSOLE_VISIT_H

#include "console/api/api.h"
#include "console/gate.h"
#include "console/sessions.h"

enum {
    VISIT_MESSAGE_MAX_BYTES = 16 << 20, /* The highest maxMessageSize. */
    VISIT_JSON_MAX_BYTES = 1 << 20,
    VISIT_WEBHOOK_MAX_BYTES = 1 << 20, /* It is read before its token is checked. */
    VISIT_LOGIN_MAX_BYTES = 16 << 10,
    /* While no broker can check a session's password, the session works for this long. */
    VISIT_UNCHECKED_GRACE_MS = 5 * 60 * 1000,
};

/* What all visits use. It outlives them. */
struct visit_context {
    struct api *api; /* NULL: the console is stopping, and calls get no answer. */
    struct gate *gate;
    struct sessions sessions;
    const char *version, *namesrv, *prefix;
};

/* Answers the call, now or later. */
void visit_start(struct visit_context *context, struct http_call *call,
                 const struct http_request *request);
/* Answers with a status that the HTTP server has chosen, as an error of the API. */
void visit_refuse_input(struct http_call *call, int status, const char *why);

#endif
