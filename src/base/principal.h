/* principal.h: where a request comes from, and which user made it.
 *
 * Transports report the origin. Only auth/guard.h turns it and a signature into a principal.
 * Neither ever comes from a field or header that the client is free to choose.
 */
#ifndef SKYLARK_BASE_PRINCIPAL_H
#define SKYLARK_BASE_PRINCIPAL_H

#include "base/addr.h"

/* The facts of a connection. It borrows from the connection. */
struct origin {
    struct addr source;           /* The peer, or the client that a trusted party has named. */
    const char *certificate_name; /* The common name of a verified client certificate, or NULL. */
    uint64_t connection_id;       /* Unique in the process; 0 if there is no connection. */
    bool is_own_process;          /* A server of this process calls, and relays for no client. */
    bool is_tls;                  /* The client's own connection is encrypted. */
    uint64_t verified_key_id;     /* Set for one request by auth/precheck.h; else 0. */
};

enum principal_kind {
    PRINCIPAL_ANONYMOUS, /* Authentication is off or only reports, or the request is exempt. */
    PRINCIPAL_SIGNATURE,
    PRINCIPAL_CERTIFICATE,
    PRINCIPAL_DELEGATED, /* A proxy has authenticated the user, and judged the request's names. */
    PRINCIPAL_PROCESS,   /* A server of this process acts for itself. It may do everything. */
};

/* Which rows of a list the reply may have. */
enum list_scope {
    LIST_WHOLE,          /* The request has not asked for a filtered list, or nothing is hidden. */
    LIST_WITHOUT_DENIED, /* The user may read the whole list, but Deny entries hide rows. */
    LIST_OWN,            /* Only the rows that the user has a right on. */
};

/* A plain value that owns nothing, so a request that waits can keep it. */
struct principal {
    uint64_t user_id; /* See auth_find_by_id(). 0: no user. */
    struct addr source;
    enum principal_kind kind;
    uint32_t audit_id; /* Of an administrative change whose outcome is awaited; else 0. */
    enum list_scope list_scope;
};

#endif
