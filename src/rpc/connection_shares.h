/* connection_shares.h: each user's share of maxConnections (base/pool.h).
 *
 * A connection belongs to the first user who proves itself on it. Thread: the owner's loop.
 */
#ifndef SKYLARK_RPC_CONNECTION_SHARES_H
#define SKYLARK_RPC_CONNECTION_SHARES_H

#include "base/pool.h"

#define CONNECTION_SHARE_REFUSAL "its user has reached its share of maxConnections"

/* Zero at first. */
struct connection_shares {
    struct pool pool;
    struct map claims; /* connection id -> struct pool_claim */
};

void connection_shares_done(struct connection_shares *shares);

/* Counts an accepted connection, unless it is known. False: the refusal is logged, and the caller
 * closes the connection. */
bool connection_shares_admit(struct connection_shares *shares, uint64_t id, struct slice user);
/* Notes a close. The id may be unknown. */
void connection_shares_forget(struct connection_shares *shares, uint64_t id);

#endif
