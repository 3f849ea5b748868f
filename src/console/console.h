/* console.h: the browser console and the HTTP API of a cluster, on one port.
 *
 * The console is a client of the cluster, and has no credentials of its own. Thread: loop; a
 * console may be created and freed by the thread that owns the loop while it does not run.
 */
#ifndef SKYLARK_CONSOLE_CONSOLE_H
#define SKYLARK_CONSOLE_CONSOLE_H

#include "base/addr.h"

struct console;
struct loop;
struct tls;
struct tls_endpoint;

/* How the cluster is reached. */
struct console_cluster {
    const char *namesrv;         /* "host:port", several separated by semicolons. */
    const struct tls *tls;       /* NULL: plaintext. */
    bool has_client_certificate; /* `tls` presents one, so no request may go unsigned. */
    const char *own_broker;      /* The name of a broker in this process, or NULL. */
    bool is_own_broker_locked;   /* It enforces authentication. */
};

/* The texts are copied. The loop and the TLS contexts outlive the console. */
struct console_options {
    struct loop *loop;
    struct addr at;
    const struct tls_endpoint *port_tls; /* NULL: plaintext. */
    const char *hosts;       /* Names that the Host header may have, separated by commas. */
    const char *path_prefix; /* It has passed console_check_prefix(). */
    const char *version;
    struct console_cluster cluster;
};

/* Checks the syntax of a list of host names, which may be NULL. Errors: CONFIG. */
err_t console_check_hosts(const char *hosts) MUST_CHECK;

/* Checks the path below which the console is served, which may be NULL. Errors: CONFIG. */
err_t console_check_prefix(const char *setting) MUST_CHECK;

/* Listens. Errors: NETWORK, ADDRESS. */
err_t console_new(const struct console_options *options, struct console **out) MUST_CHECK;
struct addr console_addr(const struct console *console);
/* Returns the path prefix without a final slash; it may be empty. */
const char *console_prefix(const struct console *console);
/* Closes all connections and ends all sessions. NULL is fine. */
void console_free(struct console *console);

#endif
