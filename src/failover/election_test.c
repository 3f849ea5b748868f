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

/* Three members at their own addresses, none of them in sync. */
static struct group_record three_members(void)
{
    struct group_record record = {.epoch = 4, .leader_id = FAILED_LEADER, .next_id = FAILED_LEADER};
    for (int i = 0; i < 3; i++)
        group_add_member(&record, "")->address[0] = (char)('a' + i);
    return record;
}

TEST(election, provisional_elections_remember_the_set_before_the_first_and_end_all_offers)
{
    struct group_record record = three_members();
    struct group_member *members = record.members;
    struct log_position position = {true, 4, 100};
    members[0].in_sync = true;
    members[2].offer = position;
    election_elect_provisionally(&record, &members[1], position);
    EXPECT(record.epoch == 5 && record.leader_id == CANDIDATE);
    EXPECT(members[0].was_in_sync && !members[1].was_in_sync && !members[2].was_in_sync);
    EXPECT(!members[2].offer.is_set);

    members[0].in_sync = false;
    election_elect_provisionally(&record, &members[2], position);
    EXPECT(members[0].was_in_sync);
}

TEST(election, a_member_outside_the_set_overrules_only_with_a_longer_intact_log)
{
    static const struct {
        int64_t end;
        bool is_complete;
        int32_t unclean_epoch;
        bool overrules;
    } rows[] = {
        {101, true, 0, true},   {101, true, 3, true},  {101, true, 4, false},
        {101, false, 0, false}, {100, true, 0, false},
    };
    struct epoch_list epochs = {0};
    struct group_record record = three_members();
    record.provisional = (struct log_position){true, 3, 100};
    epochs_begin(&epochs, 3, 0);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct replica_log log = {&epochs, rows[i].end, .is_complete = rows[i].is_complete};
        record.unclean_epoch = rows[i].unclean_epoch;
        EXPECT_EQ(election_may_overrule(&record, &record.members[1], log), rows[i].overrules);
    }
    epochs_done(&epochs);
}

TEST(election, an_empty_replica_offers_its_log_only_after_another_member)
{
    struct group_record record = three_members();
    EXPECT(!election_wants_offer(&record, &record.members[0]));
    record.members[2].offer.is_set = true;
    EXPECT(election_wants_offer(&record, &record.members[0]));
}

TEST(election, the_best_offer_has_the_latest_epoch_and_then_the_longest_log)
{
    struct group_record record = three_members();
    record.members[0].is_restored = true;
    record.members[0].offer = (struct log_position){true, 2, 900};
    record.members[1].offer = (struct log_position){true, 3, 200};
    EXPECT(!election_best_offer(&record));
    record.members[2].offer = (struct log_position){true, 3, 100};
    EXPECT(election_best_offer(&record) == &record.members[1]);
    record.members[2].offer.end = 300;
    EXPECT(election_best_offer(&record) == &record.members[2]);
}
