#include "failover/election.h"

#include "kit/test.h"

enum { FAILED_LEADER = 1, CANDIDATE, OTHER };

static bool yields(struct member_lacks own, struct member_lacks other, bool is_other_in_sync)
{
    struct group_record record = {.leader_id = FAILED_LEADER, .next_id = FAILED_LEADER};
    group_add_member(&record, "")->in_sync = true;
    /* The candidate's own entry may be out of date. */
    group_add_member(&record, "")->in_sync = true;
    group_add_member(&record, "")->in_sync = is_other_in_sync;
    group_member_by_id(&record, OTHER)->lacks = other;
    return election_has_fitter_member(&record, CANDIDATE, own);
}

/* So two candidates never wait for each other. */
TEST(election, a_candidate_yields_only_to_an_in_sync_follower_that_lacks_less)
{
    static const struct member_lacks best_first[] = {
        {0}, {.tier = true}, {.space = true}, {.tier = true, .space = true}};
    for (size_t own = 0; own < 4; own++) {
        for (size_t other = 0; other < 4; other++) {
            EXPECT_EQ(yields(best_first[own], best_first[other], true), other < own);
            EXPECT(!yields(best_first[own], best_first[other], false));
        }
    }
}
