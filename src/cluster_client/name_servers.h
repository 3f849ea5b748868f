/* name_servers.h: asks all name servers of a cluster at once, and unites their answers.
 *
 * README.md says for which of them a lookup waits. Nothing is cached. Thread: loop.
 */
#ifndef SKYLARK_CLUSTER_NAME_SERVERS_H
#define SKYLARK_CLUSTER_NAME_SERVERS_H

#include "cluster_client/connector.h"
#include "cluster_client/view.h"

enum { NAME_SERVER_GRACE_MS = 300, NAME_SERVER_PROBE_MS = 1000 };

/* Its owner embeds it, sets the first three fields, and zeroes the others. */
struct name_servers {
    struct connector connector;
    /* Makes the error for a reply other than SUCCESS, which must be TOPIC_NOT_FOUND for an unknown
     * topic. With NULL, every other refusal is NOT_AVAILABLE. */
    err_t (*error_of)(const struct frame *reply);
    bool waits_for_all; /* Until the timeout, also for name servers that are late or failed. */

    struct name_server_link **items;
    size_t count;
    uint64_t last_rank;
    bool is_closed;
    bool know_absent_groups; /* A broker learns that from its registrations. */
};

/* Uses these addresses, separated by semicolons, from now on. Not from within a lookup's `done`. */
void name_servers_set(struct name_servers *servers, struct slice addresses);
/* Ends all lookups with CLOSED, also later ones. Not from within a lookup's `done`. */
void name_servers_done(struct name_servers *servers);
/* Returns one of the `count` addresses. */
struct slice name_servers_address(const struct name_servers *servers, size_t index);
/* Returns the connection to that address, which lasts until the next name_servers_set(). */
struct rpc_peer *name_servers_peer(const struct name_servers *servers, size_t index);

/* Runs once, maybe before the lookup's function returns. Takes `e`: a refusal, BODY, or why no name
 * server answers. `view` is NULL with an error, and else valid during the call. */
typedef void cluster_view_fn(void *ctx, err_t e, const struct cluster_view *view);

/* Looks up a topic's route. The error is TOPIC_NOT_FOUND if no name server that answers has one. */
void name_servers_find_route(struct name_servers *servers, struct slice topic, int64_t timeout_ms,
                             cluster_view_fn *done, void *ctx);
/* The same on behalf of a client with this language. A stock consumer may get the route that its
 * retry topic is going to have. */
void name_servers_find_route_for(struct name_servers *servers, struct slice topic,
                                 enum language language, int64_t timeout_ms, cluster_view_fn *done,
                                 void *ctx);
/* Lists the broker groups of all cluster names. */
void name_servers_list_brokers(struct name_servers *servers, int64_t timeout_ms,
                               cluster_view_fn *done, void *ctx);
/* Also lists the groups that a name server remembers although they are down. A name may repeat. */
void name_servers_list_known_brokers(struct name_servers *servers, int64_t timeout_ms,
                                     cluster_view_fn *done, void *ctx);
/* Lists the topics of the brokers with this cluster name. */
void name_servers_list_topics(struct name_servers *servers, struct slice cluster,
                              int64_t timeout_ms, cluster_view_fn *done, void *ctx);

#endif
