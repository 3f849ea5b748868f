#include "failover/handover_rules.h"

#include "kit/test.h"

#define LISTED .is_registered = true

TEST(handover_rules, a_leader_gives_way_to_a_follower_without_its_fault)
{
    static const struct {
        struct handover_facts facts;
        struct handover_faults faults;
    } rows[] = {
        {{{LISTED}, {LISTED}}, {0}},
        {{{0}, {LISTED}}, {.is_unregistered = true}},
        {{{0}, {LISTED, .lacks_tier = true, .is_slow = true}}, {.is_unregistered = true}},
        {{{.lacks_tier = true, .is_slow = true}, {0}}, {0}},
        {{{LISTED, .lacks_tier = true}, {LISTED}}, {.lacks_tier = true}},
        {{{LISTED, .lacks_tier = true}, {LISTED, .lacks_tier = true}}, {0}},
        {{{LISTED, .is_slow = true}, {LISTED}}, {.is_slow = true}},
        {{{LISTED, .is_slow = true}, {LISTED, .is_slow = true}}, {0}},
        {{{LISTED, .is_slow = true}, {LISTED, .is_slow = true}, .has_slow_link = true},
         {.is_slow = true}},
        {{{LISTED, .is_slow = true}, {LISTED, .lacks_tier = true}}, {0}},
        {{{LISTED, .lacks_tier = true, .is_slow = true}, {LISTED, .lacks_tier = true}},
         {.is_slow = true}},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct handover_faults faults = handover_find_faults(&rows[i].facts);
        if (memcmp(&faults, &rows[i].faults, sizeof faults) != 0) fail_msg("row %zu", i);
    }
}

TEST(handover_rules, the_tier_cannot_make_the_leadership_circle)
{
    for (unsigned bits = 0; bits < 1 << 7; bits++) {
        struct handover_facts facts = {
            {bits & 1, bits & 2, bits & 4}, {bits & 8, bits & 16, bits & 32}, bits & 64};
        struct handover_facts afterwards = {facts.next, facts.leader};
        struct handover_faults faults = handover_find_faults(&facts);
        struct handover_faults back = handover_find_faults(&afterwards);
        if (faults.is_unregistered || faults.lacks_tier || faults.is_slow)
            EXPECT(facts.next.is_registered && !back.is_unregistered && !back.lacks_tier);
        if (faults.lacks_tier) EXPECT(!back.is_slow);
    }
}

TEST(handover_rules, a_stalled_leader_gives_way_only_to_a_disk_that_has_kept_working)
{
    for (unsigned doubts = 0; doubts < 1 << 4; doubts++) {
        struct stall_facts facts = {
            .stalled_ms = doubts & 1 ? 1800 : 1801,
            .silence_ms = 1200,
            .caught_up_ms = doubts & 2 ? 900 : 901,
            .is_ahead = !(doubts & 4),
            .is_healthy = !(doubts & 8),
        };
        EXPECT_EQ(handover_cures_stall(&facts), !doubts);
    }
}
