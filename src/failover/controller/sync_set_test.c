/* Tests which slaves a master under a controller waits for, and what it proposes. */
#include "failover/controller/sync_set.h"
#include "kit/test.h"

enum { START = 100, MAX_BEHIND_MS = 15000, GONE = -2 };

static struct sync_set set;
static struct sync_proposal proposal;
static int64_t now_ms, durable;

/* Replica 1 is the master; 2 and 3 are slaves[0] and slaves[1]. */
static void load(int32_t set_epoch, bool has_2, bool has_3)
{
    struct group_view view = {1, set_epoch, 1, .count = 3};
    const bool in_sync[] = {true, has_2, has_3};
    for (size_t i = 0; i < view.count; i++)
        view.replicas[i] = (struct view_replica){(int64_t)i + 1, "a:1", in_sync[i], true};
    sync_set_load(&set, &view, now_ms);
}

static void begin(int32_t min_copies, bool has_2)
{
    set = (struct sync_set){1, min_copies, MAX_BEHIND_MS, START, .is_serving = true};
    now_ms = 1000;
    durable = START;
    load(1, has_2, false);
}

/* Returns the confirm offset after a report of replica 2. */
static int64_t report(int64_t offset)
{
    struct replica_link link = {.id = 2, .offset = offset};
    sync_set_note_link(&set, &set.slaves[0], offset == GONE ? NULL : &link, durable, now_ms);
    sync_set_confirm(&set, durable);
    return set.confirmed;
}

/* Returns the size of the proposed set, or 0 if there is no proposal. */
static size_t propose(void)
{
    return sync_set_propose(&set, now_ms, &proposal) ? proposal.count : 0;
}

TEST(sync_set, h3_a_slave_is_waited_for_until_the_controller_has_dropped_it)
{
    begin(1, true);
    EXPECT_EQ(report(START), START);
    EXPECT_EQ(propose(), 0);
    durable = 200;
    EXPECT_EQ(report(GONE), START);
    EXPECT_EQ(propose(), 1);
    now_ms += SYNC_ABSENT_MS + 1;
    load(1, true, false);
    EXPECT_EQ(report(GONE), START);
    EXPECT(sync_set_absent(&set, now_ms) == &set.slaves[0]);
    load(2, false, false);
    EXPECT_EQ(report(GONE), 200);
    EXPECT(!sync_set_absent(&set, now_ms));
}

TEST(sync_set, h4_a_proposed_slave_is_waited_for_while_any_proposal_is_open)
{
    begin(1, false);
    report(START);
    EXPECT_EQ(propose(), 2); /* Its answer is lost. */
    EXPECT_EQ(propose(), 2);
    sync_set_note_refusal(&set);
    durable = 200;
    load(1, false, false);
    EXPECT_EQ(report(GONE), START);
    EXPECT_EQ(propose(), 0);
    EXPECT(!sync_set_is_stuck(&set, now_ms));
    EXPECT(sync_set_is_stuck(&set, now_ms + SYNC_STUCK_MS + 1));
    load(2, false, true);
    EXPECT(!set.slaves[0].uncertain);
}

TEST(sync_set, a_refused_proposal_binds_no_longer)
{
    begin(1, false);
    report(START);
    EXPECT_EQ(propose(), 2);
    sync_set_note_refusal(&set);
    durable = 200;
    EXPECT_EQ(report(GONE), 200);
}

TEST(sync_set, a_slave_is_proposed_only_when_it_has_all_that_is_confirmed)
{
    begin(1, false);
    durable = 300;
    EXPECT_EQ(report(200), 300);
    EXPECT_EQ(propose(), 0);
    struct replica_link close = {.id = 2, .offset = 250, .caught_up_ms = now_ms};
    durable = 400;
    sync_set_note_link(&set, &set.slaves[0], &close, durable, now_ms);
    EXPECT(!sync_set_confirm(&set, durable));
    EXPECT_EQ(propose(), 0);
    EXPECT_EQ(report(350), 350);
    EXPECT_EQ(propose(), 2);
    EXPECT(proposal.ids[0] == 1 && proposal.ids[1] == 2);
}

TEST(sync_set, a_learner_is_neither_waited_for_nor_proposed)
{
    begin(1, false);
    struct replica_link learner = {.id = 2, .offset = START, .is_learner = true};
    sync_set_note_link(&set, &set.slaves[0], &learner, durable, now_ms);
    EXPECT_EQ(propose(), 0);
    EXPECT(sync_set_confirm(&set, 200) && set.confirmed == 200);
}

TEST(sync_set, a_slave_that_would_drop_waiting_messages_is_not_proposed)
{
    begin(1, false);
    set.slaves[0].may_drop_waiting = true;
    report(START);
    EXPECT_EQ(propose(), 0);
    set.slaves[0].may_drop_waiting = false;
    report(START);
    EXPECT_EQ(propose(), 2);
}

TEST(sync_set, a_slave_that_stays_behind_is_dropped)
{
    begin(1, true);
    report(START);
    durable = 200;
    now_ms += MAX_BEHIND_MS;
    report(150);
    EXPECT_EQ(propose(), 0);
    now_ms++;
    EXPECT_EQ(propose(), 1);
}

TEST(sync_set, h9_too_small_a_recorded_set_confirms_only_the_inherited_log)
{
    begin(2, false);
    EXPECT_EQ(report(GONE), START);
    EXPECT_EQ(sync_set_copies(&set), 1);
    durable = 200;
    EXPECT_EQ(report(200), START);
    EXPECT_EQ(propose(), 2);
    load(2, true, false);
    EXPECT_EQ(report(200), 200);
}

TEST(sync_set, a_member_that_the_minimum_needs_stays_unless_it_has_lost_data)
{
    begin(2, true);
    report(START);
    report(GONE);
    EXPECT_EQ(propose(), 0);
    report(START - 1);
    EXPECT_EQ(propose(), 1);
}

TEST(sync_set, a_member_that_is_gone_is_dropped_if_another_provides_the_minimum)
{
    begin(2, true);
    load(2, true, true);
    report(START);
    EXPECT_EQ(sync_set_copies(&set), 2);
    EXPECT_EQ(propose(), 2);
    EXPECT_EQ(proposal.ids[1], 2);
}
