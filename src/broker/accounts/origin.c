/* origin.c: DECLARE_ORIGIN, by which a relay names the client that a connection is for. */
#include "auth/guard.h"
#include "broker/handlers.h"
#include "rpc/reply.h"
#include "rpc/conn_facts.h"

#include <stdlib.h>

enum { CERTIFICATE_NAME_BYTES_MAX = 256 };

static err_t declare_origin(struct broker *b, const struct call *call)
{
    /* A relay takes NO_PERMISSION as a refusal, and continues after this. */
    if (!b->cfg->security.authentication)
        return err_new(ERR_NOT_SUPPORTED, "DECLARE_ORIGIN needs authenticationEnabled=true");
    /* The guard admits any request while it only reports. */
    if (!guard_is_super(b->guard, &call->principal))
        return err_new(ERR_NO_PERMISSION, "DECLARE_ORIGIN needs an authenticated super user");
    struct addr source;
    err_t e = addr_parse(frame_get(call->frame, SLICE("source")), &source);
    if (e) return err_in(e, "the field source");
    struct slice name = frame_get(call->frame, SLICE("certificateName"));
    if (name.n > CERTIFICATE_NAME_BYTES_MAX || (name.n && memchr(name.p, 0, name.n)))
        return err_new(ERR_INVALID, "certificateName has a NUL byte, or more than %d bytes",
                       CERTIFICATE_NAME_BYTES_MAX);
    char *text = name.n ? must_dup(name) : NULL;
    rpc_conn_set_origin(call->conn, &source, text);
    rpc_conn_declare_tls(call->conn, frame_get(call->frame, ORIGIN_TLS_FIELD));
    free(text);
    return NULL;
}

void handle_declare_origin(struct broker *b, struct call *call)
{
    reply_outcome(call, declare_origin(b, call));
}
