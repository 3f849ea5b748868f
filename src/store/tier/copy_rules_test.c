#include "store/tier/copy_rules.h"

#include "kit/test.h"

#define MOVED .has_moved = true

TEST(copy_rules, moved_files_are_a_copy_unless_the_group_or_the_operator_says_otherwise)
{
    static const struct {
        struct copy_facts facts;
        enum copy_action action;
    } rows[] = {
        {{0}, COPY_KEEP},
        {{.was_copy = true}, COPY_KEEP},
        {{MOVED}, COPY_SEPARATE},
        {{MOVED, .is_forking = true, .is_in_own_group = true}, COPY_COMPLETE_FORK},
        {{MOVED, .is_in_own_group = true, .lacks_history = true}, COPY_KEEP},
        {{MOVED, .may_rejoin = true}, COPY_REJOIN},
        {{MOVED, .lacks_history = true, .may_rejoin = true}, COPY_REFUSE},
        {{MOVED, .lacks_history = true, .may_abandon = true}, COPY_SEPARATE},
        {{.takes_over = true}, COPY_KEEP},
        {{.takes_over = true, MOVED}, COPY_SUCCEED},
        {{.takes_over = true, .was_copy = true}, COPY_SUCCEED},
        {{.takes_over = true, MOVED, .lacks_history = true}, COPY_KEEP},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (copy_rules_decide(&rows[i].facts) != rows[i].action) fail_msg("row %zu", i);
    }
}

TEST(copy_rules, no_combination_gives_a_copy_the_objects_or_skips_history)
{
    for (unsigned n = 0; n < 1u << 8; n++) {
        struct copy_facts f = {n & 1, n & 2, n & 4, n & 8, n & 16, n & 32, n & 64, n & 128};
        enum copy_action action = copy_rules_decide(&f);
        bool forks = action == COPY_SEPARATE || action == COPY_REJOIN || action == COPY_SUCCEED;
        if (action == COPY_SUCCEED) EXPECT(f.takes_over);
        if (action == COPY_KEEP && f.has_moved) EXPECT(f.takes_over || f.is_in_own_group);
        if (forks && f.lacks_history) EXPECT(f.may_abandon);
        if (!f.has_moved && !f.was_copy) EXPECT_EQ(action, COPY_KEEP);
    }
}

#define OWNING_LEADER .leader_has_lineage = true

TEST(copy_rules, a_follower_is_a_copy_while_its_leader_is_one)
{
    static const struct {
        struct follower_facts facts;
        enum copy_state next;
    } rows[] = {
        {{COPY_NONE, .leader_is_copy = true}, COPY_FOLLOWER},
        {{COPY_USED, .leader_is_copy = true}, COPY_USED},
        {{COPY_NONE, .leader_is_copy = true, .is_owner = true}, COPY_NONE},
        {{COPY_FOLLOWER}, COPY_FOLLOWER},
        {{COPY_FOLLOWER, OWNING_LEADER}, COPY_NONE},
        {{COPY_USED, OWNING_LEADER}, COPY_USED},
        {{COPY_USED, OWNING_LEADER, .has_followed_copy = true}, COPY_NONE},
        {{COPY_USED, OWNING_LEADER, .has_followed_copy = true, .is_ancestor = true}, COPY_USED},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (copy_rules_follow(&rows[i].facts) != rows[i].next) fail_msg("row %zu", i);
    }
}

TEST(copy_rules, only_a_leader_that_owns_a_lineage_ends_a_followers_time_as_a_copy)
{
    for (unsigned n = 0; n < 4u << 5; n++) {
        struct follower_facts f = {n >> 5, n & 1, n & 2, n & 4, n & 8, n & 16};
        bool is_copy = copy_rules_follow(&f) != COPY_NONE;
        if (f.state != COPY_NONE && !is_copy) EXPECT(!f.leader_is_copy && f.leader_has_lineage);
        if (f.leader_is_copy && !f.is_owner) EXPECT(is_copy);
    }
}
