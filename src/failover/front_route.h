/* front_route.h: decides who answers a request at a replica. front_route.c states the rule. No I/O.
 * Thread: any. */
#ifndef SKYLARK_FAILOVER_FRONT_ROUTE_H
#define SKYLARK_FAILOVER_FRONT_ROUTE_H

#include <stdbool.h>
#include <stdint.h>

struct route_facts {
    int32_t code;
    bool is_forwarded;   /* Another replica has sent it. */
    bool is_after_stall; /* A stall has just ended, and this request does harm if it is late. */
    /* The replica. */
    bool has_broker; /* It leads, even if it holds all requests for now. */
    bool is_serving; /* Implies has_broker. */
    bool authenticates;
    /* The connection. */
    bool has_held;  /* Earlier requests of it are held. */
    bool is_active; /* It uses this replica for more than heartbeats. */
};

enum front_route {
    ROUTE_BROKER,
    ROUTE_QUEUE,       /* Hold it, or forward it to the leader. */
    ROUTE_REFUSALS,    /* Answer from the front's own record of refusals. */
    ROUTE_DECLARATION, /* Record the connection's origin. */
    ROUTE_MEMBERSHIP,  /* Answer it here if consumers send it to each replica; else queue it. */
};

/* Returns whether the front's owner may take the request before a route is chosen. */
bool front_route_asks_owner(int32_t code, bool is_serving);

/* Returns whether the request adds a client to its groups, or removes it. */
bool front_route_is_membership(int32_t code);

enum front_route front_route_choose(const struct route_facts *facts);

#endif
