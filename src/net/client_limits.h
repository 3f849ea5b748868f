/* client_limits.h: the process-wide limits on accepted connections and on their memory.
 *
 * A server calls client_limits_apply() once, before it creates a loop. Until then, and in a program
 * that only uses libskylark, nothing is limited. Thread: any, except for that call.
 */
#ifndef SKYLARK_NET_CLIENT_LIMITS_H
#define SKYLARK_NET_CLIENT_LIMITS_H

#include "base/addr.h"
#include "base/config/config.h"

struct client_limits {
    int64_t connections;
    int64_t input_bytes;
    int64_t sockets;      /* The open files that are left for accepted connections of all kinds. */
    int64_t budget_bytes; /* For base/memory_budget.h. */
};

/* Computes the limits from the keys and from what the process may use. Pure. Errors: CONFIG. */
err_t client_limits_choose(const struct config *config, int64_t memory_bytes, int64_t open_files,
                           struct client_limits *out) MUST_CHECK;
/* Chooses the limits for this process and puts them into force. Errors: CONFIG. */
err_t client_limits_apply(const struct config *config) MUST_CHECK;
/* Logs the limits that are in force, and the resources that they were computed from. */
void client_limits_log(void);

/* Returns the budget for unfinished input, or NULL if no limits are in force. */
struct input_budget *client_limits_input_budget(void);
/* Counts a new connection, and warns if its descriptor shows that few are left. False: the limit is
 * reached, the refusal is logged, and the caller closes the connection. */
bool client_limits_admit(const struct addr *remote, int descriptor);
/* Counts the end of a connection that was admitted. */
void client_limits_leave(void);
/* Returns how many more connections would be admitted; INT32_MAX if nothing is limited. */
int64_t client_limits_connections_left(void);

/* Counts a connection of a listener that has its own limit instead of maxConnections. Such
 * connections share the open files with the others, and leave them a quarter, up to 1,024.
 * False: no file is left for it, and the caller closes it. */
bool client_limits_take_socket(void);
/* Counts the end of such a connection. */
void client_limits_return_socket(void);
/* Returns how many such connections the open files allow; INT64_MAX if nothing is limited. */
int64_t client_limits_sockets_max(void);
/* Returns how many more of them fit now; INT32_MAX if nothing is limited. */
int64_t client_limits_sockets_left(void);

#endif
