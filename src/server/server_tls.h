/* server_tls.h: all TLS contexts of one name server, broker or proxy. Thread: that server's loop.
 */
#ifndef SKYLARK_SERVER_SERVER_TLS_H
#define SKYLARK_SERVER_SERVER_TLS_H

#include "server/certificate.h"

/* The contexts stay at their addresses when files are reloaded. */
struct server_tls {
    struct certificate *certificate; /* Of the ports for clients; NULL: plaintext only. */
    const struct tls *client;        /* For calls to other servers; NULL: plaintext. */
    struct tls_endpoint replication; /* Of a broker. */
    /* These own the contexts that `certificate` does not. */
    struct certificate *outgoing, *replication_port;
};

/* Fills in a zeroed struct, which must be closed even after an error. Errors: CONFIG. */
err_t server_tls_open(struct server_tls *tls, const struct certificate_options *options) MUST_CHECK;

/* Call this after the users of the contexts have ended, and before the loop is freed. */
void server_tls_close(struct server_tls *tls);

#endif
