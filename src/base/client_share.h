/* client_share.h: a user's share (pool.h) of the table memory for its clients' subscriptions and
 * settings. Thread: that of the pool's owner. */
#ifndef SKYLARK_BASE_CLIENT_SHARE_H
#define SKYLARK_BASE_CLIENT_SHARE_H

#include "base/pool.h"

/* A user's clients may hold so much, whatever else has filled the tables. */
static inline bool client_share_is_small(int64_t bytes)
{
    enum { TABLE_PARTS = 32 };
    int64_t allowance = memory_allowance(MEMORY_TABLES);
    return !allowance || bytes <= allowance / TABLE_PARTS;
}

/* Unlike pool_admits_memory(), it also binds the first request of a user, which may be huge. */
static inline bool client_share_admits(const struct pool *pool, struct slice user, size_t bytes)
{
    int64_t held = pool_held(pool, user);
    if (!user.n || client_share_is_small(held + (int64_t)bytes)) return true;
    int64_t available = memory_allowance(MEMORY_TABLES) / 4 * 3 - memory_used(MEMORY_TABLES);
    return pool_rule_admits(held ? held : 1, (int64_t)bytes, available);
}

#endif
