#include "proxy/session/presence.h"

#include "kit/test.h"
#include "proxy/session/clients.h"

enum { NEVER = 100 };

#define HOLDS .holds_messages = true, .has_group = true, .may_release = true

TEST(presence, messages_are_released_after_the_time_for_each_cause)
{
    static const struct {
        struct presence presence;
        struct presence_facts facts;
        int seconds;
        enum presence_action action;
    } rows[] = {
        {{0}, {HOLDS}, 35, PRESENCE_RELEASE_FROZEN},
        {{.is_cut = true}, {HOLDS}, 5, PRESENCE_RELEASE_UNLESS_MOVED},
        {{.is_cut = true}, {HOLDS, .has_open_call = true}, 35, PRESENCE_RELEASE_FROZEN},
        {{.is_cut = true},
         {.holds_messages = true, .may_release = true},
         35,
         PRESENCE_RELEASE_FROZEN},
        {{.is_cut = true}, {.has_group = true, .may_release = true}, NEVER, PRESENCE_KEEP},
        {{.is_cut = true}, {.holds_messages = true, .has_group = true}, NEVER, PRESENCE_KEEP},
        {{.is_cut = true}, {HOLDS, .is_spread = true}, NEVER, PRESENCE_KEEP},
        {{.is_cut = true, .has_moved = true}, {HOLDS}, NEVER, PRESENCE_KEEP},
        {{0}, {HOLDS, .is_excluded = true}, 11, PRESENCE_RELEASE_EXCLUDED},
        {{0},
         {HOLDS, .is_excluded = true, .is_fifo = true, .is_spread = true},
         61,
         PRESENCE_RELEASE_EXCLUDED},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct presence presence = rows[i].presence;
        enum presence_action action = PRESENCE_KEEP;
        int seconds = 0;
        for (; action == PRESENCE_KEEP && seconds < NEVER; seconds++)
            action = presence_tick(&presence, &rows[i].facts).action;
        if (action != rows[i].action || seconds != rows[i].seconds) fail_msg("row %zu", i);
    }
}

TEST(presence, brokers_hear_of_a_cut_before_they_are_asked_for_the_client)
{
    struct presence presence = {.is_cut = true};
    for (int second = 1; second <= 5; second++)
        EXPECT_EQ(presence_tick(&presence, &(struct presence_facts){HOLDS}).unlists, second == 3);
}

TEST(presence, the_end_of_an_exclusion_resets_its_time)
{
    struct presence presence = {.excluded_s = 10};
    EXPECT_EQ(presence_tick(&presence, &(struct presence_facts){HOLDS}).action, PRESENCE_KEEP);
    EXPECT_EQ(presence.excluded_s, 0);
}

TEST(presence, only_an_exclusion_takes_messages_from_a_client_that_may_be_at_work)
{
    for (unsigned bits = 0; bits < 1 << 12; bits++) {
        struct presence_facts facts = {bits & 1,  bits & 2,  bits & 4, bits & 8,
                                       bits & 16, bits & 32, bits & 64};
        struct presence presence = {
            .is_cut = bits & 128,
            .has_moved = bits & 256,
            .silent_s = bits & 512 ? NEVER : 0,
            .cut_s = bits & 1024 ? NEVER : 0,
            .excluded_s = bits & 2048 ? NEVER : 0,
        };
        bool is_absent = presence.silent_s || presence.cut_s;
        bool may_work = !is_absent || presence.has_moved || facts.is_spread;
        enum presence_action action = presence_tick(&presence, &facts).action;
        if (!facts.may_release || (may_work && !facts.is_excluded))
            EXPECT_EQ(action, PRESENCE_KEEP);
        if (facts.may_release && facts.holds_messages && facts.has_group && !may_work)
            EXPECT(action != PRESENCE_KEEP);
    }
}
