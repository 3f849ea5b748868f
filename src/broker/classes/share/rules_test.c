#include "broker/classes/share/rules.h"

#include "kit/test.h"

#define CHOOSE(has_room, ...)                                                                      \
    share_choose_class((const struct class_candidate[]){__VA_ARGS__},                              \
                       sizeof((const struct class_candidate[]){__VA_ARGS__}) /                     \
                           sizeof(struct class_candidate),                                         \
                       has_room)

TEST(share_rules, a_subscription_joins_the_class_that_it_overlaps)
{
    const struct class_candidate other = {.is_recent = true, .seen_ms = 9};
    const struct class_candidate live = {.overlaps = true, .is_recent = true, .seen_ms = 8};
    const struct class_candidate own = {true, true, true, 7};
    const struct class_candidate old = {.overlaps = true, .seen_ms = 2};
    const struct class_candidate older = {.overlaps = true, .seen_ms = 1};
    EXPECT_EQ(share_choose_class(NULL, 0, true), SHARE_NEW_CLASS);
    EXPECT_EQ(CHOOSE(true, other), SHARE_NEW_CLASS);
    EXPECT_EQ(CHOOSE(true, other, live), 1);
    EXPECT_EQ(CHOOSE(true, live, own), 1);
    EXPECT_EQ(CHOOSE(true, old, live), 1);
    EXPECT_EQ(CHOOSE(true, older, old, other), 1);
    EXPECT_EQ(CHOOSE(true, live, live), SHARE_NEW_CLASS);
    EXPECT_EQ(CHOOSE(false, other, live, live), 1);
    EXPECT_EQ(CHOOSE(false, {.seen_ms = 1}, other), 1);
}

TEST(share_rules, no_subscribed_message_is_passed_in_silence_or_copied_for_an_ordered_reader)
{
    for (unsigned bits = 0; bits < 64 * (SHARE_COPIES_MAX + 1); bits++) {
        struct message_facts facts = {bits & 1,  bits & 2,  bits & 4,      bits & 8,
                                      bits & 16, bits & 32, (int)bits / 64};
        if ((facts.has_copy_reader && !facts.has_subscriber) || (facts.copies && !facts.is_retry))
            continue;
        enum share_action action = share_decide_message(&facts);
        bool pulls_retry = facts.is_retry && !facts.pops;
        if (action == SHARE_PASS) EXPECT(!facts.reader_subscribes && !facts.has_copy_reader);
        if (action == SHARE_COPY) EXPECT(!facts.is_ordered && facts.copies < SHARE_COPIES_MAX);
        if (action == SHARE_COPY || action == SHARE_WAIT) EXPECT(facts.has_subscriber);
        if (action == SHARE_LOSE) EXPECT(facts.is_ordered ? !facts.pops : !facts.has_copy_reader);
        if (action == SHARE_DELIVER)
            EXPECT(facts.reader_subscribes || (pulls_retry && !facts.copies));
        if (facts.reader_subscribes && !(pulls_retry && facts.is_ordered && facts.copies))
            EXPECT_EQ(action, SHARE_DELIVER);
        if (pulls_retry && facts.is_ordered && facts.copies) EXPECT(action != SHARE_DELIVER);
    }
}

#define TURN(...) share_decide_turn(&(struct turn_facts){.holder_is_connected = true, __VA_ARGS__})

TEST(share_rules, a_queue_changes_hands_when_its_holder_has_finished_or_left)
{
    EXPECT_EQ(share_decide_turn(&(struct turn_facts){.claimant_collects = true}), TURN_TAKE);
    EXPECT_EQ(TURN(.idle_ms = TURN_IDLE_MS - 1, .is_drained = true), TURN_WAIT);
    EXPECT_EQ(TURN(.idle_ms = TURN_IDLE_MS), TURN_TAKE);

    EXPECT_EQ(TURN(.claimant_collects = true, .idle_ms = TURN_IDLE_MS), TURN_WAIT);
    EXPECT_EQ(TURN(.claimant_collects = true, .idle_ms = TURN_IDLE_MS, .is_drained = true),
              TURN_TAKE);
    EXPECT_EQ(TURN(.claimant_collects = true, .idle_ms = TURN_IDLE_MS, .silent_ms = TURN_SILENT_MS),
              TURN_TAKE);

    EXPECT_EQ(TURN(.holder_collects = true), TURN_RECALL);
    EXPECT_EQ(TURN(.holder_collects = true, .is_drained = true), TURN_TAKE);
    EXPECT_EQ(TURN(.holder_collects = true, .recalled_ms = TURN_SILENT_MS), TURN_TAKE);
    EXPECT_EQ(TURN(.holder_collects = true, .claimant_collects = true), TURN_WAIT);
    EXPECT_EQ(
        TURN(.holder_collects = true, .claimant_collects = true, .claimant_is_preferred = true),
        TURN_WAIT);
    EXPECT_EQ(TURN(.holder_collects = true, .claimant_collects = true,
                   .claimant_is_preferred = true, .is_drained = true),
              TURN_TAKE);
}

TEST(share_rules, the_retry_queue_goes_to_a_collector_that_can_read_on)
{
    EXPECT_EQ(TURN(.is_retry = true, .claimant_collects = true), TURN_RECALL);
    EXPECT_EQ(TURN(.is_retry = true, .holder_collects = true, .holder_is_blocked = true),
              TURN_WAIT);
    EXPECT_EQ(TURN(.is_retry = true, .holder_collects = true, .claimant_collects = true),
              TURN_WAIT);
    EXPECT_EQ(TURN(.is_retry = true, .holder_collects = true, .subscriptions_differ = true,
                   .holder_is_blocked = true),
              TURN_RECALL);
}
