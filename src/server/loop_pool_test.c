#include "kit/test.h"
#include "server/loop_pool.h"

TEST(loop_pool, its_size_follows_the_processors_unless_it_is_set)
{
    static const struct {
        int edge_loops, cpus;
        size_t loops;
    } cases[] = {{0, 1, 0}, {0, 2, 0},   {0, 3, 0},  {0, 4, 2}, {0, 6, 3},
                 {0, 8, 4}, {0, 128, 4}, {1, 16, 0}, {5, 2, 4}, {64, 2, 63}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        EXPECT_EQ(loop_pool_size_for(cases[i].edge_loops, cases[i].cpus), cases[i].loops);
}
