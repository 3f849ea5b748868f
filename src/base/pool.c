#include "base/pool.h"

#include "base/buf.h"

#include <stdlib.h>

enum { HELD_PER_FREE = 3, LITTLE_BYTES = 256 << 10 };

static void detach_share(void *share)
{
    ((struct pool_share *)share)->pool = NULL;
}

void pool_done(struct pool *pool)
{
    map_done_with(&pool->shares, detach_share);
}

int64_t pool_held(const struct pool *pool, struct slice user)
{
    const struct pool_share *share = user.n ? map_get(&pool->shares, user) : NULL;
    return share ? share->held : 0;
}

bool pool_rule_admits(int64_t held, int64_t amount, int64_t available)
{
    if (amount > available) return false;
    return !held || (held + amount + HELD_PER_FREE - 1) / HELD_PER_FREE <= available - amount;
}

bool pool_admits(const struct pool *pool, struct slice user, int64_t amount, int64_t available)
{
    return amount <= 0 || pool_rule_admits(pool_held(pool, user), amount, available);
}

bool pool_admits_claim(const struct pool *pool, struct slice user, int64_t available)
{
    const struct pool_share *share = user.n ? map_get(&pool->shares, user) : NULL;
    return pool_rule_admits(share ? (int64_t)share->claim_count : 0, 1, available);
}

/* The budget refuses most growth from MEMORY_TIGHT on, so the pool ends there. */
bool pool_admits_memory(const struct pool *pool, struct slice user, enum memory_use use,
                        size_t bytes)
{
    if (memory_level(use, 0) == MEMORY_LOW || pool_held(pool, user) < LITTLE_BYTES) return true;
    int64_t available = memory_allowance(use) / 4 * 3 - memory_used(use);
    return pool_admits(pool, user, (int64_t)bytes, available);
}

static struct pool_share *join_share(struct pool *pool, struct slice user)
{
    struct pool_share *share = map_get(&pool->shares, user);
    if (!share) {
        share = must_alloc(sizeof *share + user.n);
        memcpy(share + 1, user.p, user.n);
        *share = (struct pool_share){.pool = pool, .user = slice_of(share + 1, user.n)};
        map_put(&pool->shares, user, share);
    }
    share->claim_count++;
    return share;
}

/* The new share is joined first, because `user` may belong to the old one. */
void pool_claim_set(struct pool_claim *claim, struct pool *pool, struct slice user, int64_t amount)
{
    struct pool_share *share = user.n ? join_share(pool, user) : NULL;
    pool_claim_release(claim);
    claim->share = share;
    pool_claim_add(claim, amount);
}

void pool_claim_add(struct pool_claim *claim, int64_t amount)
{
    claim->amount += amount;
    if (claim->share) claim->share->held += amount;
}

void pool_claim_release(struct pool_claim *claim)
{
    struct pool_share *share = claim->share;
    pool_claim_add(claim, -claim->amount);
    claim->share = NULL;
    if (!share || --share->claim_count) return;
    if (share->pool) map_remove(&share->pool->shares, share->user);
    free(share);
}
