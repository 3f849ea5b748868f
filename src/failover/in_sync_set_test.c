/* Tests which followers a leader waits for, and which sets it proposes. */
#include "failover/in_sync_set.h"
#include "kit/test.h"
#include "os/random.h"

#include <stdio.h>

enum { START = 100, SILENCE_MS = 1000, SEND_TIMEOUT_MS = 3000, GONE = -2 };

static struct in_sync_set set;
static struct group_record record, draft;

/* Replica 1 has led the replicas 2 and 3 for a while. */
static void begin(int32_t min_size, const char *in_sync)
{
    record = (struct group_record){.version = 1, .epoch = 1, .leader_id = 1, .next_id = 1};
    for (int id = 1; id <= 3; id++) {
        struct group_member *member = group_add_member(&record, "");
        snprintf(member->address, sizeof member->address, "mq%d:10911", id);
        member->in_sync = strchr(in_sync, '0' + id);
    }
    set = (struct in_sync_set){.own_id = 1, .epoch_start = START, .join_offset = START};
    set.facts = (struct leader_facts){
        .now_ms = 60000,
        .durable = 200,
        .min_size = min_size,
        .silence_ms = SILENCE_MS,
        .send_timeout_ms = SEND_TIMEOUT_MS,
        .max_behind_ms = 15000,
        .is_serving = true,
        .can_swap = true,
    };
    EXPECT(!in_sync_set_load(&set, &record));
}

/* Returns the confirm offset after a follower's report. */
static int64_t report(int64_t id, int64_t offset)
{
    struct replica_link link = {.id = id, .offset = offset};
    struct peer *peer = in_sync_set_find(&set, id);
    if (offset >= set.facts.durable) link.caught_up_ms = set.facts.now_ms;
    in_sync_set_note_link(&set, peer, offset == GONE ? NULL : &link);
    in_sync_set_update_joining(&set, peer, true);
    in_sync_set_confirm(&set);
    return set.confirmed;
}

/* Returns the proposed set, or "" if the record can stay. */
static struct slice propose(void)
{
    static char text[GROUP_SET_TEXT];
    draft = record;
    bool differs = in_sync_set_propose(&set, &draft);
    draft.version++;
    return slice_text(differs ? group_format_set(&draft, text) : "");
}

/* Returns the confirm offset after the leader has read this record. */
static int64_t load(const struct group_record *found)
{
    record = *found;
    in_sync_set_load(&set, &record);
    in_sync_set_confirm(&set);
    return set.confirmed;
}

TEST(in_sync_set, a_follower_does_not_lag_while_the_leaders_disk_is_as_slow)
{
    begin(2, "123");
    report(2, 200);
    report(3, 150);
    set.facts.now_ms += 10;
    set.facts.log_end = 300;
    report(3, 150);
    set.facts.now_ms += SEND_TIMEOUT_MS;
    EXPECT_TEXT(propose(), "");
    set.facts.durable = 300;
    report(2, 300);
    EXPECT_TEXT(propose(), "");
    set.facts.now_ms += SEND_TIMEOUT_MS;
    EXPECT_TEXT(propose(), ""); /* It has waited exactly twice as long as the leader. */
    set.facts.now_ms++;
    EXPECT_TEXT(propose(), "1,2");
}

TEST(in_sync_set, only_a_followers_present_wait_is_compared_with_the_leaders)
{
    begin(2, "123");
    struct peer *peer = in_sync_set_find(&set, 3);
    report(3, 150);
    set.facts.now_ms += SEND_TIMEOUT_MS;
    set.pace = (struct pace){.goal_offset = 300, .goal_ms = set.facts.now_ms - 100};
    EXPECT(in_sync_set_is_lagging(&set, peer));
    peer->pace = (struct pace){.goal_offset = 200, .goal_ms = set.facts.now_ms - 200};
    EXPECT(!in_sync_set_is_lagging(&set, peer));
    peer->pace.goal_ms--;
    EXPECT(in_sync_set_is_lagging(&set, peer));
    peer->pace = (struct pace){.goal_ms = set.facts.now_ms}; /* No wait is being measured. */
    EXPECT(in_sync_set_is_lagging(&set, peer));
}

TEST(in_sync_set, a_dropped_member_counts_until_the_new_record_is_read)
{
    begin(2, "123");
    EXPECT_EQ(report(2, 200), 0);
    EXPECT_EQ(report(3, 150), 150);
    EXPECT_TEXT(propose(), "");
    report(3, GONE);
    EXPECT_TEXT(propose(), "1,2");
    EXPECT_EQ(report(2, 200), 150);
    EXPECT(!in_sync_set_absent(&set));
    set.facts.now_ms += SILENCE_MS + 1;
    EXPECT(in_sync_set_absent(&set) == in_sync_set_find(&set, 3));
    EXPECT_EQ(load(&draft), 200);
    EXPECT(!in_sync_set_absent(&set));
}

TEST(in_sync_set, an_added_member_counts_until_its_swap_cannot_take_effect)
{
    begin(1, "1");
    report(2, 200);
    EXPECT_TEXT(propose(), "1,2");
    set.facts.durable = 300;
    EXPECT_EQ(report(2, GONE), 200);
    EXPECT_EQ(load(&record), 200);
    EXPECT_TEXT(propose(), "1");
    EXPECT_EQ(load(&draft), 300);
}

TEST(in_sync_set, too_small_a_set_confirms_only_the_inherited_log)
{
    begin(2, "1");
    EXPECT_EQ(report(2, 200), START);
    EXPECT_EQ(in_sync_set_copies(&set), 2);
    EXPECT_TEXT(propose(), "1,2");
    EXPECT_EQ(load(&draft), 200);
}

TEST(in_sync_set, a_needed_member_stays_unless_it_has_lost_data)
{
    begin(2, "12");
    report(2, 200);
    report(2, GONE);
    EXPECT_TEXT(propose(), "");
    EXPECT_EQ(in_sync_set_copies(&set), 1);
    EXPECT_EQ(report(2, 199), 200);
    EXPECT_TEXT(propose(), "1");
}

TEST(in_sync_set, slow_members_leave_before_sends_time_out_and_the_best_one_stays)
{
    begin(2, "123");
    report(2, 150);
    report(3, 160);
    set.facts.now_ms += SEND_TIMEOUT_MS / 2;
    EXPECT_TEXT(propose(), "");
    set.facts.now_ms++;
    EXPECT_TEXT(propose(), "1,3");
    EXPECT(!in_sync_set_successor(&set));
}

TEST(in_sync_set, a_promotion_waits_one_silence_and_adds_no_member)
{
    begin(2, "12");
    set.facts.is_serving = false;
    set.elected_ms = set.facts.now_ms - SILENCE_MS + 1;
    report(3, 200);
    EXPECT(in_sync_set_awaits_members(&set));
    EXPECT_TEXT(propose(), "");
    set.facts.now_ms++;
    EXPECT(!in_sync_set_awaits_members(&set));
    EXPECT_TEXT(propose(), "1");
}

TEST(in_sync_set, a_new_leader_that_nobody_reaches_leaves_time_for_another_election)
{
    for (int32_t min_size = 1; min_size <= 2; min_size++) {
        begin(min_size, "12");
        set.facts.is_serving = false;
        set.elected_ms = set.facts.now_ms - 5 * SILENCE_MS + 1;
        EXPECT_TEXT(propose(), min_size == 1 ? "1" : "");
        set.facts.now_ms++;
        EXPECT_TEXT(propose(), "1");
    }
}

TEST(in_sync_set, joining_needs_the_state_the_compacted_messages_and_etcd)
{
    begin(2, "1");
    set.join_offset = 200;
    report(2, 199);
    EXPECT_TEXT(propose(), "");
    set.facts.can_swap = false;
    report(2, 200);
    EXPECT_TEXT(propose(), "");
    set.facts.can_swap = true;
    in_sync_set_update_joining(&set, in_sync_set_find(&set, 2), false);
    EXPECT_TEXT(propose(), "");
    report(2, 200);
    EXPECT_TEXT(propose(), "1,2");
}

TEST(in_sync_set, a_wiped_replica_replaces_its_old_entry)
{
    begin(1, "1");
    memcpy(record.members[2].address, record.members[1].address, GROUP_ADDRESS_TEXT);
    EXPECT_TEXT(propose(), "1");
    EXPECT(!group_member_by_id(&draft, 2) && group_member_by_id(&draft, 3));
}

TEST(in_sync_set, the_successor_has_disk_space_and_then_the_longest_log)
{
    begin(2, "123");
    report(2, 150);
    report(3, 200);
    EXPECT_EQ(in_sync_set_count_healthy(&set), 2);
    EXPECT(in_sync_set_successor(&set) == in_sync_set_find(&set, 3));
    in_sync_set_find(&set, 3)->lacks_space = true;
    EXPECT(in_sync_set_successor(&set) == in_sync_set_find(&set, 2));
}

TEST(in_sync_set, a_replica_without_the_tier_succeeds_only_before_one_without_space)
{
    begin(2, "123");
    report(2, 150);
    report(3, 200);
    group_member_by_id(&record, 3)->lacks.tier = true;
    load(&record);
    EXPECT(in_sync_set_successor(&set) == in_sync_set_find(&set, 2));
    in_sync_set_find(&set, 2)->lacks_space = true;
    EXPECT(in_sync_set_successor(&set) == in_sync_set_find(&set, 3));
}

TEST(in_sync_set, a_replica_that_has_just_connected_is_the_last_choice_as_successor)
{
    begin(2, "123");
    report(3, 200);
    set.facts.now_ms += 40000;
    report(2, 200);
    report(3, 200);
    EXPECT(in_sync_set_successor(&set) == in_sync_set_find(&set, 3));
    report(3, GONE);
    EXPECT(in_sync_set_successor(&set) == in_sync_set_find(&set, 2));
}

TEST(in_sync_set, a_loaded_record_is_a_change_only_if_its_set_has_other_members)
{
    begin(2, "12");
    EXPECT(!in_sync_set_load(&set, &record));
    record.members[1].in_sync = false;
    record.members[2].in_sync = true;
    EXPECT(in_sync_set_load(&set, &record));
    group_add_member(&record, "")->in_sync = true;
    EXPECT(in_sync_set_load(&set, &record));
}

TEST(in_sync_set, a_proposal_is_due_when_a_link_opens_or_closes)
{
    begin(2, "12");
    struct peer *peer = in_sync_set_find(&set, 2);
    struct replica_link link = {.id = 2, .offset = 200};
    EXPECT(in_sync_set_note_link(&set, peer, &link));
    EXPECT(!in_sync_set_note_link(&set, peer, &link));
    EXPECT(in_sync_set_note_link(&set, peer, NULL));
    EXPECT(!in_sync_set_note_link(&set, peer, NULL));
}

TEST(in_sync_set, a_follower_just_behind_is_waited_for_briefly_so_that_it_can_join)
{
    begin(1, "1");
    struct peer *peer = in_sync_set_find(&set, 2);
    EXPECT(in_sync_set_confirm(&set));
    EXPECT_EQ(report(2, 150), 200);
    EXPECT(!peer->joining);
    peer->caught_up_ms = set.facts.now_ms - JOIN_LAG_MS - 1;
    in_sync_set_update_joining(&set, peer, true);
    EXPECT(!peer->joining);
    peer->caught_up_ms++;
    in_sync_set_update_joining(&set, peer, true);
    EXPECT(peer->joining);

    set.facts.durable = 300;
    set.facts.now_ms += JOIN_LAG_MS;
    EXPECT_EQ(report(2, 150), 200);
    set.facts.now_ms++;
    EXPECT_EQ(report(2, 150), 300);
}

TEST(in_sync_set, a_leader_at_the_address_of_a_later_member_replaces_its_entry)
{
    begin(1, "1");
    memcpy(record.members[0].address, record.members[2].address, GROUP_ADDRESS_TEXT);
    EXPECT_TEXT(propose(), "1");
    EXPECT(group_member_by_id(&draft, 2) && !group_member_by_id(&draft, 3));
}

TEST(in_sync_set, a_provisional_leader_waits_for_other_members_even_if_one_copy_is_enough)
{
    for (int has_member = 0; has_member <= 1; has_member++) {
        begin(1, has_member ? "12" : "1");
        record.provisional.is_set = true;
        load(&record);
        set.elected_ms = set.facts.now_ms;
        EXPECT_EQ(in_sync_set_awaits_members(&set), has_member);
    }
}

/* --- slow followers --- */

static struct peer *make_slow(int64_t id)
{
    struct peer *peer = in_sync_set_find(&set, id);
    peer->pace.is_slow = true;
    peer->pace.was_slow_ms = set.facts.now_ms;
    return peer;
}

static void judge_after(int64_t ms, const struct pace *etcd)
{
    set.facts.now_ms += ms;
    in_sync_set_judge_paces(&set, etcd);
}

TEST(in_sync_set, followers_may_lag_twice_as_long_if_several_are_in_the_set_and_all_are_slow)
{
    static const struct {
        const char *in_sync;
        int64_t max_behind_ms, limit_ms;
    } rows[] = {
        {"123", SEND_TIMEOUT_MS, SEND_TIMEOUT_MS},
        {"123", SEND_TIMEOUT_MS - 1, SEND_TIMEOUT_MS / 2},
        {"12", SEND_TIMEOUT_MS, SEND_TIMEOUT_MS / 2},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        begin(2, rows[i].in_sync);
        set.facts.max_behind_ms = rows[i].max_behind_ms;
        report(2, 150);
        const struct peer *peer = make_slow(2);
        make_slow(3);
        set.facts.now_ms += rows[i].limit_ms;
        EXPECT(!in_sync_set_is_lagging(&set, peer));
        set.facts.now_ms++;
        EXPECT(in_sync_set_is_lagging(&set, peer));
    }
}

TEST(in_sync_set, a_follower_that_has_delayed_no_send_counts_as_slow_for_only_3_s)
{
    const struct pace etcd = {0};
    begin(2, "12");
    report(2, 200);
    const struct peer *member = make_slow(2), *outsider = make_slow(3);
    judge_after(2000, &etcd);
    EXPECT(member->pace.is_slow && outsider->pace.is_slow);
    judge_after(1000, &etcd);
    EXPECT(member->pace.is_slow && !outsider->pace.is_slow);
    judge_after(PACE_RECOVERY_MS - 3000, &etcd);
    EXPECT(!member->pace.is_slow);
}

TEST(in_sync_set, the_silence_of_a_link_counts_as_a_delay_of_its_follower)
{
    begin(2, "12");
    struct peer *peer = in_sync_set_find(&set, 2);
    in_sync_set_note_link(&set, peer, &(struct replica_link){.id = 2, .silent_ms = 400});
    judge_after(PACE_WINDOW_MS, &(struct pace){0});
    EXPECT_EQ(peer->pace.delay_ms, 400);
}

TEST(in_sync_set, the_leaders_link_is_slow_if_all_followers_seem_slow_and_reach_etcd_sooner)
{
    const struct pace etcd = {.windows = {{500, true}, {500, true}, {500, true}}};
    for (int64_t etcd_ms = 149; etcd_ms <= 150; etcd_ms++) {
        begin(2, "123");
        for (int64_t id = 2; id <= 3; id++) {
            struct replica_link link = {.id = id, .is_registered = true, .etcd_ms = etcd_ms};
            in_sync_set_note_link(&set, make_slow(id), &link);
        }
        judge_after(PACE_WINDOW_MS, &etcd);
        EXPECT_EQ(set.has_slow_link, etcd_ms == 149);
    }
}

/* Swaps reach etcd late, out of order or never, and the leader reads the outcome later still. */
TEST(in_sync_set, every_member_in_etcd_has_all_that_is_confirmed)
{
    struct random random;
    random_init(&random, 1);
    begin(2, "12");
    struct group_record etcd = record, swaps[2] = {record, record};
    int64_t stored[2] = {0};
    for (int step = 0; step < 50000; step++) {
        int which = (int)(random_u64(&random) % 2);
        set.facts.now_ms += (int64_t)(random_u64(&random) % 200);
        switch (random_u64(&random) % 8) {
        case 0: set.facts.durable++; break;
        case 1: report(2 + which, GONE); break;
        case 2: load(&etcd); break;
        case 3:
            if (propose().n) swaps[which] = draft;
            break;
        case 4:
            if (swaps[which].version == etcd.version + 1) etcd = swaps[which];
            break;
        default: stored[which] = set.facts.durable; report(2 + which, stored[which]);
        }
        for (size_t i = 0; i < 2; i++)
            EXPECT(!etcd.members[1 + i].in_sync || stored[i] >= set.confirmed);
    }
    EXPECT(etcd.version > 100 && set.confirmed > 1000);
}
