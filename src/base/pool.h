/* pool.h: what each user holds of something that users share, and the rule for their shares.
 *
 * The rule: a user may hold at most three times what stays free. Alone, a user gets three quarters
 * of a pool, and the next one three quarters of the rest. A user who holds nothing may take
 * whatever fits. An empty name is no user: it is not counted, and may fill the pool.
 *
 * The owner knows the pool's size and its total. A zeroed pool or claim is empty. Thread: owner's.
 */
#ifndef SKYLARK_BASE_POOL_H
#define SKYLARK_BASE_POOL_H

#include "base/map.h"
#include "base/memory_budget.h"

struct pool {
    struct map shares; /* name -> struct pool_share, while it has a claim */
};

struct pool_share {
    struct pool *pool; /* NULL after pool_done(). */
    struct slice user;
    int64_t held;
    size_t claim_count;
};

/* One part of a user's share. Its holder embeds it. It may outlive the pool. */
struct pool_claim {
    struct pool_share *share; /* NULL: nothing is counted. */
    int64_t amount;
};

void pool_done(struct pool *pool);

/* The rule alone, for an owner that counts by itself. */
bool pool_rule_admits(int64_t held, int64_t amount, int64_t available);

int64_t pool_held(const struct pool *pool, struct slice user);
/* Returns whether the user may take `amount` more of a pool that has `available` left. */
bool pool_admits(const struct pool *pool, struct slice user, int64_t amount, int64_t available);
/* The same for one more claim, in a pool whose number of claims is limited too. */
bool pool_admits_claim(const struct pool *pool, struct slice user, int64_t available);
/* The same for a use of the memory budget. It admits a user who holds little, so the caller also
 * checks the budget. */
bool pool_admits_memory(const struct pool *pool, struct slice user, enum memory_use use,
                        size_t bytes);

/* Counts `amount` for the user, whatever the rule says, in place of what the claim counted. */
void pool_claim_set(struct pool_claim *claim, struct pool *pool, struct slice user, int64_t amount);
/* Changes the amount. A claim without a user keeps track of it too. */
void pool_claim_add(struct pool_claim *claim, int64_t amount);
/* Leaves the claim empty. */
void pool_claim_release(struct pool_claim *claim);

static inline struct slice pool_claim_user(const struct pool_claim *claim)
{
    return claim->share ? claim->share->user : SLICE("");
}

#endif
