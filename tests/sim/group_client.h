/* group_client.h: a client process of a simulated failover group: its connections and its route.
 *
 * A routed client sends to the master of the route, which it refreshes periodically and after each
 * failure, as the proxy and libskylark do. A pinned client stands for a stock remoting client
 * between two route polls: it stays with one replica, and relies on forwarding.
 */
#ifndef SKYLARK_TESTS_SIM_GROUP_CLIENT_H
#define SKYLARK_TESTS_SIM_GROUP_CLIENT_H

#include "codec/remoting/requests.h"
#include "rpc/rpc.h"
#include "sim/replica_group.h"

enum { CLIENT_TIMEOUT_MS = 4000, CLIENT_RETRY_MS = 200, NO_REPLY = -1 };

struct group_client {
    struct replica_group *group;
    struct ledger *ledger;
    char ip[16];
    struct loop *loop;
    struct tasks *tasks;
    struct rpc_service service;
    struct rpc_peer *namesrv;
    struct rpc_peer *peers[GROUP_HOSTS_MAX];
    struct host *target;
    bool pinned;
    bool refreshing;
    struct timer refresh;
    bool closed; /* Callbacks that still run must not start anything. */
};

/* Starts a routed client. `service` may be NULL. */
void group_client_init(struct group_client *c, struct replica_group *g, int number,
                       const struct rpc_service *service);
/* Ends the requests that are in flight, with an error. */
void group_client_done(struct group_client *c);
/* Pins the client to a host; NULL makes it a routed client again. */
void group_client_pin(struct group_client *c, struct host *h);

/* Sends a request to the client's current replica. */
void group_client_request(struct group_client *c, const struct rpc_request *r);
/* For the callback of a request: takes `e`, and returns the response code or NO_REPLY. */
int32_t group_client_code(struct group_client *c, err_t e, const struct rpc_reply *reply);
/* Sends a request to a host and runs the simulation until it ends. Returns the response code or
 * NO_REPLY. `r->done`, if set, runs only for a reply. */
int32_t group_client_call(struct group_client *c, struct host *h, const struct rpc_request *r);

/* Takes the next record off the body of a reply. Returns false at the end, and after recording a
 * violation if the record is corrupt. */
bool group_client_next_record(struct group_client *c, struct slice *body, struct message *out);
/* Decodes the header of a reply. Returns false after recording a violation. */
bool group_client_decode(struct group_client *c, const struct header_kind *kind,
                         const struct frame *frame, void *out);
/* Returns a random number below `limit`. */
uint32_t group_client_draw(struct group_client *c, uint32_t limit);

#endif
