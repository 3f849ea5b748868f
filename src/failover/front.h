/* front.h: the client ports of a replica, which stay open while its role changes.
 *
 * A request is served by the broker, forwarded to the leader, or held until one of the two is
 * possible. A request that cannot be passed on fails with SERVICE_NOT_AVAILABLE, which producers
 * retry. Thread: broker loop.
 */
#ifndef SKYLARK_FAILOVER_FRONT_H
#define SKYLARK_FAILOVER_FRONT_H

#include "broker/broker.h"

enum {
    /* A request is held this long: less than the clients' default timeout of 3 s. */
    FRONT_HOLD_MS = 2500,
    /* A oneway send is never retried, so it is held longer, even after its connection ends. */
    FRONT_ONEWAY_HOLD_MS = 30000,
    /* A loop without a turn for this long has stalled. No proxy gives a request up sooner. */
    FRONT_STALL_MS = 500,
    /* A send or offset commit that may have waited this long through a stall is refused. */
    FRONT_STALE_MS = 3000,
    /* The held and the forwarded requests of all connections together. */
    FRONT_REQUESTS_MAX = 65536,
    FRONT_REQUEST_BYTES_MAX = 64 << 20,
    /* A former leader has this long to answer what was forwarded to it. */
    FRONT_FORMER_LEADER_MS = 1000,
    /* After this time without another request, a client's heartbeats are no longer forwarded. */
    FRONT_IDLE_MS = 60000,
};

struct replica_front;

struct replica_front_options {
    /* Borrowed. The front uses loop, config, listen and the TLS settings. */
    const struct broker_options *broker;
    /* Is asked first while no broker is served, and always for a controller's notice. Returns
     * whether it has taken the call, which nothing has authenticated yet. May be NULL. */
    bool (*take)(void *ctx, struct call *call);
    void *ctx;
};

/* Listens on the main port, the VIP channel and a local port, and begins by holding. The owner's
 * timer must turn the loop well within FRONT_STALL_MS, or idleness looks like a stall. */
err_t replica_front_new(const struct replica_front_options *options,
                        struct replica_front **out) MUST_CHECK;
/* Closes all connections. A broker that was served must have been released and freed. */
void replica_front_free(struct replica_front *front);

/* Authenticates and authorizes a call that `take` answers itself. If it returns false, it has
 * answered the call with the refusal. */
bool replica_front_admit(struct replica_front *front, struct call *call);

/* Holds new requests. The broker, if there is one, still hears of closed connections. */
void replica_front_hold(struct replica_front *front);
/* Passes the held requests, and all later ones, to the broker. A new broker first gets the last
 * heartbeats of each connection. */
void replica_front_serve(struct replica_front *front, struct broker *broker);
/* Forgets the broker, and holds. Call broker_free() next, in the same turn. */
void replica_front_release_broker(struct replica_front *front);
/* Forwards the held requests, and all later ones, to "host:port". There must be no broker. */
void replica_front_forward(struct replica_front *front, struct slice leader_address);

/* Reads no more requests, and answers those that came in. `done` runs in a later turn, when the
 * connections have ended or after shutdownWaitMillis. */
void replica_front_stop(struct replica_front *front, void (*done)(void *ctx), void *ctx);

/* Returns how many calls the broker or `take` has got and not answered. */
size_t replica_front_in_flight(const struct replica_front *front);
/* Returns how many network connections treat this replica as the leader: within FRONT_IDLE_MS they
 * have sent a request other than a consumer's heartbeat. Account syncs do not count. */
size_t replica_front_clients(const struct replica_front *front);
struct addr replica_front_address(const struct replica_front *front);
struct local_port *replica_front_local_port(const struct replica_front *front);

#endif
