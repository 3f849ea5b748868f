#include "admin/cluster/repair_choice.h"

#include "kit/test.h"

static struct replication_status lone_leader(int32_t epoch, int64_t max_offset)
{
    return (struct replication_status){.role = REPLICA_LEADER,
                                       .id = 1,
                                       .epoch = epoch,
                                       .min_in_sync = 2,
                                       .max_offset = max_offset};
}

TEST(repair_choice, of_two_leaders_the_one_with_the_messages_wins)
{
    struct replication_status behind = lone_leader(3, 100), real = lone_leader(2, 200);
    struct replication_status follower = {
        .role = REPLICA_FOLLOWER, .connected = true, .max_offset = 300, .etcd_stale = true};
    struct repair_choice choice = {0};
    EXPECT(repair_choice_add(&choice, &behind));
    EXPECT(repair_choice_add(&choice, &real));
    EXPECT(!repair_choice_add(&choice, &follower));
    EXPECT(choice.is_stale);
}

static bool needs_election(struct replication_status a, struct replication_status b)
{
    struct repair_choice choice = {0};
    repair_choice_add(&choice, &a);
    repair_choice_add(&choice, &b);
    return repair_choice_is_needed(&choice);
}

TEST(repair_choice, a_diverged_replica_replaces_only_a_leader_that_is_behind_and_takes_no_sends)
{
    struct replication_status leader = lone_leader(3, 100);
    struct replication_status other = {.role = REPLICA_CANDIDATE, .epoch = 3, .max_offset = 200};
    EXPECT(!needs_election(leader, other));
    other.diverged = true;
    EXPECT(needs_election(leader, other) && needs_election(other, leader));
    EXPECT(!needs_election(lone_leader(3, 300), other));
    leader.min_in_sync = 1;
    EXPECT(!needs_election(leader, other));
}

TEST(repair_choice, a_leader_without_followers_is_not_trusted_while_a_replica_is_unknown)
{
    struct replication_status leader = lone_leader(2, 100);
    struct replica_status follower = {.id = 2, .connected = true};
    struct repair_choice choice = {0};
    repair_choice_add(&choice, &leader);
    EXPECT(repair_choice_is_safe(&choice, true) && !repair_choice_is_safe(&choice, false));
    repair_choice_add(&choice, NULL);
    EXPECT(!repair_choice_is_safe(&choice, true));
    leader.replicas.items = &follower;
    leader.replicas.count = 1;
    EXPECT(repair_choice_is_safe(&choice, false));
}

TEST(repair_choice, a_replica_that_is_still_comparing_logs_is_no_follower)
{
    struct replication_status leader = lone_leader(2, 10551);
    struct replication_status other = {
        .role = REPLICA_FOLLOWER, .epoch = 2, .max_offset = 11190, .diverged = true};
    struct replica_status link = {.id = 2, .connected = true, .offset = -1};
    struct repair_choice choice = {0};
    leader.replicas.items = &link;
    leader.replicas.count = 1;
    EXPECT(needs_election(leader, other));
    repair_choice_add(&choice, &leader);
    EXPECT(!repair_choice_is_safe(&choice, false));
    link.offset = leader.max_offset;
    EXPECT(!needs_election(leader, other));
}
