#include "broker/backup/fork_rule.h"

#include "kit/test.h"
#include "os/random.h"

enum { LINEAGE = 1, OWNER = 2 };

static struct random ids;

static void fork_as(struct backup_identity *identity, bool takes_over, bool has_own_fork)
{
    enum fork_role role = fork_rule_choose((struct fork_facts){takes_over, has_own_fork});
    fork_rule_apply(role, identity->fork + 1, &ids, identity);
}

TEST(fork_rule, a_copy_leaves_once_and_comes_back_when_it_takes_over)
{
    struct backup_identity identity = {LINEAGE, OWNER};
    random_init(&ids, 1);
    fork_as(&identity, false, false);
    EXPECT(identity.is_copy && identity.fork == 1);
    EXPECT(identity.source == LINEAGE && identity.replaces == OWNER);
    int64_t own_lineage = identity.lineage;
    fork_as(&identity, false, true);
    EXPECT(identity.lineage == own_lineage && identity.source == LINEAGE && identity.fork == 1);
    fork_as(&identity, true, true);
    EXPECT(identity.lineage == LINEAGE && !identity.is_copy && identity.fork == 2);
}

TEST(fork_rule, a_successor_keeps_the_lineage_and_the_standing_of_its_source)
{
    random_init(&ids, 1);
    for (int is_copy = 0; is_copy < 2; is_copy++) {
        struct backup_identity identity = {LINEAGE, OWNER, .is_copy = is_copy, .source = 9};
        fork_as(&identity, true, false);
        EXPECT(identity.lineage == LINEAGE && identity.source == LINEAGE);
        EXPECT_EQ(identity.is_copy, is_copy);
    }
}

TEST(fork_rule, a_copy_of_a_store_without_a_backup_takes_over_with_its_own_lineage)
{
    struct backup_identity identity = {0};
    random_init(&ids, 1);
    fork_as(&identity, false, false);
    int64_t own_lineage = identity.lineage;
    fork_as(&identity, true, true);
    EXPECT(own_lineage && identity.lineage == own_lineage && !identity.is_copy);
}

TEST(fork_rule, only_the_operators_word_gives_a_copy_the_originals_lineage)
{
    random_init(&ids, 1);
    for (unsigned history = 0; history < 1u << 4; history++) {
        struct backup_identity identity = {LINEAGE, OWNER};
        bool has_ever_taken_over = false;
        for (int step = 0; step < 4; step++) {
            bool takes_over = history >> step & 1;
            fork_as(&identity, takes_over, step > 0);
            has_ever_taken_over |= takes_over;
            EXPECT_EQ(identity.lineage == LINEAGE, has_ever_taken_over);
            EXPECT_EQ(identity.replaces == identity.owner, has_ever_taken_over);
            EXPECT_EQ(identity.is_copy, !has_ever_taken_over);
            EXPECT(identity.owner != OWNER);
        }
    }
}
