#include "base/pool.h"

#include "kit/test.h"

static int64_t take_all(struct pool *pool, struct pool_claim *claim, struct slice user,
                        int64_t available)
{
    pool_claim_set(claim, pool, user, 0);
    while (pool_admits(pool, user, 1, available - claim->amount))
        pool_claim_add(claim, 1);
    return claim->amount;
}

TEST(pool, each_user_gets_three_quarters_of_what_the_others_leave)
{
    struct pool pool = {0};
    struct pool_claim a = {0}, b = {0}, nobody = {0};
    EXPECT_EQ(take_all(&pool, &a, SLICE("a"), 64), 48);
    EXPECT_EQ(take_all(&pool, &b, SLICE("b"), 16), 12);
    EXPECT(pool_admits(&pool, SLICE("c"), 4, 4) && !pool_admits(&pool, SLICE("c"), 5, 4));
    EXPECT_EQ(take_all(&pool, &nobody, SLICE(""), 4), 4);
    pool_claim_release(&a);
    EXPECT_EQ(pool.shares.count, 1);
    pool_done(&pool);
    pool_claim_release(&b);
}

TEST(pool, a_share_of_memory_ends_before_the_budget_refuses_others)
{
    enum { STEP = 64 << 10 };
    struct pool pool = {0};
    struct pool_claim claim = {0};
    memory_budget_set(64 << 20);
    pool_claim_set(&claim, &pool, SLICE("a"), 0);
    while (claim.amount < 64 << 20 &&
           pool_admits_memory(&pool, SLICE("a"), MEMORY_REQUESTS, STEP)) {
        pool_claim_add(&claim, STEP);
        memory_count(MEMORY_REQUESTS, STEP);
    }
    EXPECT_EQ(claim.amount, 9 << 20);
    EXPECT(memory_level(MEMORY_REQUESTS, 0) < MEMORY_TIGHT);
    memory_count(MEMORY_REQUESTS, -claim.amount);
    memory_budget_set(0);
    pool_claim_release(&claim);
    pool_done(&pool);
}
