#include "rpc/connection_shares.h"

#include "base/buf.h"
#include "base/log.h"
#include "net/client_limits.h"

#include <stdlib.h>

static void free_claim(void *claim)
{
    if (claim) pool_claim_release(claim);
    free(claim);
}

void connection_shares_done(struct connection_shares *shares)
{
    map_done_with(&shares->claims, free_claim);
    pool_done(&shares->pool);
}

bool connection_shares_admit(struct connection_shares *shares, uint64_t id, struct slice user)
{
    struct slice key = slice_of(&id, sizeof id);
    if (map_get(&shares->claims, key)) return true;
    /* The process has counted this connection already. */
    if (!pool_admits(&shares->pool, user, 1, client_limits_connections_left() + 1)) {
        log_warn("conn.too_many user=\"%.*s\" limit=%lld text=\"connection closed: %s\"",
                 SLICE_ARG(user), (long long)pool_held(&shares->pool, user),
                 CONNECTION_SHARE_REFUSAL);
        return false;
    }
    struct pool_claim *claim = must_zero(sizeof *claim);
    pool_claim_set(claim, &shares->pool, user, 1);
    map_put(&shares->claims, key, claim);
    return true;
}

void connection_shares_forget(struct connection_shares *shares, uint64_t id)
{
    free_claim(map_remove(&shares->claims, slice_of(&id, sizeof id)));
}
