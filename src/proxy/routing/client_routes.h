/* client_routes.h: answers the route requests of remoting clients.
 *
 * One name server may lack a broker group that the others know, or be down. So each request is
 * looked up at all of them, and nothing is cached. Thread: loop.
 */
#ifndef SKYLARK_PROXY_ROUTING_CLIENT_ROUTES_H
#define SKYLARK_PROXY_ROUTING_CLIENT_ROUTES_H

#include "cluster_client/name_servers.h"
#include "rpc/relay.h"

enum { CLIENT_ROUTE_LOOKUPS_MAX = 16384, CLIENT_ROUTE_REQUEST_BYTES_MAX = 4096 };

/* Its owner embeds it, and sets all fields but the last. name_servers_done() ends all lookups, and
 * must precede the end of the relay. */
struct client_routes {
    struct name_servers *name_servers;
    struct rpc_relay *relay;
    const struct guard *guard; /* May be NULL. */
    /* Puts the proxy's address in place of the brokers'. */
    void (*change)(void *ctx, struct topic_route *route, const char *access);
    void *ctx;
    size_t lookups;
};

/* Turns `choice` into a deferred answer or a refusal. `access` is copied. */
void client_routes_find(struct client_routes *routes, const struct frame *request,
                        const char *access, struct relay_choice *choice);

#endif
