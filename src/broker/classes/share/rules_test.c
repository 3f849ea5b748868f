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

TEST(share_rules, a_new_class_needs_room_and_never_replaces_the_only_running_one)
{
    for (unsigned bits = 0; bits < 1 << 10; bits++) {
        struct class_candidate classes[3];
        bool has_room = bits >> 9, has_own = false;
        int running = 0, overlapping = 0;
        for (int i = 0; i < 3; i++) {
            unsigned own = bits >> 3 * i;
            classes[i] = (struct class_candidate){own & 1, own & 2, own & 4, i};
            has_own |= classes[i].serves_it && classes[i].is_recent;
            running += classes[i].overlaps && classes[i].is_recent;
            overlapping += classes[i].overlaps;
        }
        int index = share_choose_class(classes, 3, has_room);
        if (index == SHARE_NEW_CLASS) {
            EXPECT(has_room && !has_own && (running > 1 || !overlapping));
            continue;
        }
        EXPECT(index >= 0 && index < 3);
        if (has_own || running) EXPECT(classes[index].is_recent);
        if (has_own || overlapping)
            EXPECT(has_own ? classes[index].serves_it : classes[index].overlaps);
    }
}

#define WANTED .has_subscriber = true, .has_copy_reader = true

TEST(share_rules, a_message_for_another_consumer_is_copied_awaited_or_counted)
{
    static const struct {
        struct message_facts facts;
        enum share_action action;
    } rows[] = {
        {{.reader_subscribes = true}, SHARE_DELIVER},
        {{.has_subscriber = false}, SHARE_PASS},
        {{WANTED}, SHARE_COPY},
        {{WANTED, .pops = true}, SHARE_COPY},
        {{WANTED, .is_ordered = true}, SHARE_LOSE},
        {{WANTED, .is_ordered = true, .pops = true}, SHARE_WAIT},
        {{.has_subscriber = true}, SHARE_LOSE},
        {{.is_retry = true, .pops = true}, SHARE_PASS},
        {{WANTED, .is_retry = true, .pops = true, .copies = 2}, SHARE_WAIT},
        {{.is_retry = true}, SHARE_DELIVER},
        {{.is_retry = true, .copies = 1}, SHARE_PASS},
        {{.is_retry = true, .copies = 1, .reader_subscribes = true}, SHARE_DELIVER},
        {{.is_retry = true, .awaits_heartbeat = true}, SHARE_DELIVER},
        {{.is_retry = true, .copies = 1, .reader_subscribes = true, .awaits_heartbeat = true},
         SHARE_WAIT},
        {{WANTED, .is_retry = true, .copies = 1}, SHARE_COPY},
        {{WANTED, .is_retry = true, .copies = 2}, SHARE_WAIT},
        {{WANTED, .is_retry = true, .is_ordered = true}, SHARE_DELIVER},
        {{WANTED, .is_retry = true, .is_ordered = true, .copies = 1}, SHARE_LOSE},
        {{.is_retry = true, .is_ordered = true, .copies = 1, .reader_subscribes = true},
         SHARE_LOSE},
        {{.is_retry = true, .is_ordered = true, .copies = 1}, SHARE_PASS},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (share_decide_message(&rows[i].facts) != rows[i].action) fail_msg("row %zu", i);
}

TEST(share_rules, no_subscribed_message_is_passed_in_silence_or_copied_for_an_ordered_reader)
{
    for (unsigned bits = 0; bits < 64 * (SHARE_COPIES_MAX + 1); bits++) {
        struct message_facts facts = {bits & 1,  bits & 2,  bits & 4,       bits & 8,
                                      bits & 16, bits & 32, (int)bits / 64, false};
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

TEST(share_rules, before_a_heartbeat_only_pulled_copies_wait)
{
    for (unsigned bits = 0; bits < 64 * (SHARE_COPIES_MAX + 1); bits++) {
        struct message_facts facts = {bits & 1,  bits & 2,  bits & 4,       bits & 8,
                                      bits & 16, bits & 32, (int)bits / 64, false};
        enum share_action usual = share_decide_message(&facts);
        facts.awaits_heartbeat = true;
        bool is_pulled_copy = facts.is_retry && !facts.pops && facts.copies;
        EXPECT_EQ(share_decide_message(&facts),
                  is_pulled_copy && !facts.is_ordered ? SHARE_WAIT : usual);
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

TEST(share_rules, a_holder_at_work_loses_its_queue_only_after_a_recall)
{
    for (unsigned bits = 0; bits < 1 << 11; bits++) {
        struct turn_facts facts = {
            .is_retry = bits & 1,
            .claimant_collects = bits & 2,
            .holder_collects = bits & 4,
            .claimant_is_preferred = bits & 8,
            .holder_is_connected = bits & 16,
            .subscriptions_differ = bits & 32,
            .holder_is_blocked = bits & 64,
            .is_drained = bits & 128,
            .idle_ms = TURN_IDLE_MS - !(bits & 256),
            .silent_ms = TURN_SILENT_MS - !(bits & 512),
            .recalled_ms = TURN_SILENT_MS - !(bits & 1024),
        };
        enum turn_decision decision = share_decide_turn(&facts);
        bool is_idle = facts.idle_ms == TURN_IDLE_MS;
        bool is_at_work = facts.holder_is_connected && !facts.is_drained && !is_idle;
        if (is_at_work && decision == TURN_TAKE) EXPECT_EQ(facts.recalled_ms, TURN_SILENT_MS);
        if (!facts.holder_is_connected || (is_idle && facts.is_drained))
            EXPECT_EQ(decision, TURN_TAKE);
    }
}

TEST(share_rules, an_absence_begins_and_ends_where_the_class_is)
{
    enum { NONE = -1, MAX = 90 };
    static const struct {
        struct position_facts facts; /* committed, pulled, reset */
        int64_t start, end;
    } rows[] = {
        {{NONE, NONE, NONE, MAX}, MAX, MAX},
        {{NONE, NONE, NONE, MAX, .starts_at_zero = true}, 0, MAX},
        {{NONE, NONE, NONE, MAX, .is_retry = true}, MAX, 0},
        {{0, 20, NONE, MAX}, 0, 20},
        {{10, 20, NONE, MAX}, 10, 20},
        {{10, 20, NONE, MAX, .puller_is_connected = true}, 20, 20},
        {{30, 20, NONE, MAX, .puller_is_connected = true}, 30, 30},
        {{10, 0, NONE, MAX}, 10, 10},
        {{10, NONE, NONE, MAX}, 10, MAX},
        {{10, NONE, NONE, MAX, .pops = true}, 10, 10},
        {{10, 20, 0, MAX, .puller_is_connected = true}, 0, 0},
        {{10, NONE, 5, MAX}, 5, MAX},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (share_find_absence_start(&rows[i].facts) != rows[i].start) fail_msg("start %zu", i);
        if (share_find_absence_end(&rows[i].facts) != rows[i].end) fail_msg("end %zu", i);
    }
}

TEST(share_rules, an_absence_covers_all_that_a_consumer_which_has_left_had_pulled)
{
    static const int64_t offsets[] = {-1, 0, 10, 20};
    for (unsigned bits = 0; bits < 1 << 8; bits++) {
        struct position_facts facts = {
            .committed = offsets[bits >> 4 & 3],
            .pulled = offsets[bits >> 6],
            .reset = -1,
            .max_offset = 30,
            .starts_at_zero = bits & 1,
            .puller_is_connected = bits & 2,
            .is_retry = bits & 4,
            .pops = bits & 8,
        };
        int64_t start = share_find_absence_start(&facts), end = share_find_absence_end(&facts);
        EXPECT(start >= 0 && end >= 0);
        if (facts.committed < 0) continue;
        EXPECT(start <= end && end >= facts.pulled);
        if (!facts.puller_is_connected) EXPECT_EQ(start, facts.committed);
    }
}
