/* connection_list.h: the part of GET_CONNECTIONS and CLOSE_CONNECTION that brokers and proxies
 * share. With the header's `owner`, only that user's unshared connections exist. Thread: loop.
 */
#ifndef SKYLARK_RPC_CONNECTION_LIST_H
#define SKYLARK_RPC_CONNECTION_LIST_H

#include "codec/body/body_open_connections.h"
#include "net/activity.h"
#include "rpc/large_reply.h"

enum { CONNECTION_CLIENT_ID_BYTES_MAX = 255 };

/* One open connection. It borrows everything. */
struct connection_facts {
    uint64_t server_key; /* Sets its ids apart from those of other servers. */
    const struct activity *activity;
    struct activity_sample totals;
    struct origin origin;
    struct slice protocol, client_id;
    bool is_relayed, is_tls_unknown;
};

struct connection_list {
    const struct get_connections_header *wanted;
    const char *search;
    size_t limit;
    struct large_reply reply;
    struct open_connections *body; /* In the reply's arena. */
};

/* Borrows the header. Errors: INVALID; nothing is left to free then. */
err_t connection_list_init(struct connection_list *list,
                           const struct get_connections_header *wanted) MUST_CHECK;
/* Copies the connection into the list if it is wanted. */
void connection_list_add(struct connection_list *list, const struct connection_facts *facts);
/* Copies the name of a proxy into the list. */
void connection_list_add_proxy(struct connection_list *list, struct slice name);
/* Answers the call, and frees the list. */
void connection_list_send(struct connection_list *list, struct call *call);

/* Returns whether this is the connection that the request wants to close. */
bool connection_is_named(const struct connection_facts *facts,
                         const struct close_connection_header *request);
/* Checks that the named connection may be closed, and logs that it is. `facts` is NULL if there is
 * none. Errors: NOT_FOUND, REFUSED. */
err_t connection_admit_close(const struct connection_facts *facts,
                             const struct close_connection_header *request) MUST_CHECK;

#endif
