/* Decides who answers a request at a replica's client port.
 *
 * The problem: clients keep their connections through a change of leader, and reach followers too.
 * Only the leader has a broker, and a connection's requests must take effect in their order.
 *
 * An example: a producer's send is held during an election, which this replica wins. The producer's
 * next send must not reach the new broker before the held one.
 *
 * The rule: the broker gets a request at once if it serves, and nothing of the connection is held.
 * Any other request joins the connection's queue, from which it is served or forwarded. The replica
 * itself answers only what concerns itself or the connection: its status and role, its refusals,
 * the connection's origin, and the heartbeats that consumers send to every replica. */
#include "failover/front_route.h"

#include "codec/remoting/requests.h"

bool front_route_asks_owner(int32_t code, bool is_serving)
{
    /* A controller's notice is for the replica, also while its broker serves. */
    if (code == REQUEST_NOTIFY_BROKER_ROLE_CHANGED) return true;
    return !is_serving && code != REQUEST_GET_REFUSALS;
}

bool front_route_is_membership(int32_t code)
{
    return code == REQUEST_HEART_BEAT || code == REQUEST_UNREGISTER_CLIENT;
}

/* Consumers send heartbeats to every replica. One that uses the leader directly must not also be
 * connected to it through each follower. */
static bool may_answer_membership(const struct route_facts *f)
{
    /* The leader, and a client that works through this follower, need the heartbeat to arrive. */
    if (f->has_broker || f->is_active) return false;
    /* The other replica takes this one for the leader, and must learn that it is not. */
    return !f->is_forwarded;
}

enum front_route front_route_choose(const struct route_facts *f)
{
    /* A diagnosis asks each replica what it has refused, so the leader's answer would be wrong. */
    if (f->code == REQUEST_GET_REFUSALS && !f->is_serving) return ROUTE_REFUSALS;
    bool is_brokers_turn = f->is_serving && !f->has_held;
    if (is_brokers_turn) return f->is_after_stall ? ROUTE_QUEUE : ROUTE_BROKER;
    /* The origin belongs to this connection, which outlives any connection to a leader. */
    if (f->code == REQUEST_DECLARE_ORIGIN && f->authenticates) return ROUTE_DECLARATION;
    if (front_route_is_membership(f->code) && may_answer_membership(f)) return ROUTE_MEMBERSHIP;
    return ROUTE_QUEUE;
}
