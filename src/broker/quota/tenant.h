/* tenant.h: whose quota a request counts against. Thread: broker loop. */
#ifndef SKYLARK_BROKER_QUOTA_TENANT_H
#define SKYLARK_BROKER_QUOTA_TENANT_H

#include "base/principal.h"

struct broker;
struct call;

enum { TENANT_CLIENT_BYTES_MAX = 96 };

enum tenant_kind {
    TENANT_SERVER, /* A server acts for itself. Only a topic's own send quota binds it. */
    TENANT_USER,   /* An authenticated user, or one whom a proxy has named. */
    TENANT_CLIENT, /* There is no user. The default user's limits apply to each such client. */
};

/* It borrows its texts, and is valid until the handler returns to the loop. */
struct tenant {
    enum tenant_kind kind;
    bool is_super;       /* Defaults do not bind it. */
    struct slice user;   /* Empty unless the kind is TENANT_USER. */
    struct slice client; /* The id that a proxy, console or gateway has given; may be empty. */
    struct addr source;  /* Stands for the client if it has no id. */
};

/* Keeps the client that the request names, if its sender may name one. Runs after the guard. */
void tenant_admit(const struct broker *b, struct call *call);
/* Makes the request count against that client, and against the user if there is such a user. */
void tenant_assign(const struct broker *b, struct call *call, struct slice user,
                   struct slice client);

/* Returns whether a proxy or console has named this client in the request. */
bool tenant_is_client(const struct broker *b, const struct call *call, struct slice client);

/* Also works for a request that has waited, and for a nested one. */
struct tenant tenant_of_call(const struct broker *b, const struct call *call);
/* For MQTT clients. `user` may be empty. */
struct tenant tenant_of_names(const struct broker *b, struct slice user, struct slice client);

/* Returns the client's id or address. The end of a long id is replaced with a hash of the id. */
struct slice tenant_client_name(const struct tenant *tenant,
                                char text[static TENANT_CLIENT_BYTES_MAX]);

#endif
