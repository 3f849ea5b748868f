#include "broker/members/lost_pulls.h"

#include "kit/test.h"

#define GO .language = LANGUAGE_GO
#define JAVA_4 .language = LANGUAGE_JAVA, .version = VERSION_5_0_0 - 1
#define JAVA_5 .language = LANGUAGE_JAVA, .version = VERSION_5_0_0
#define PUSH .has_heartbeat = true, .is_push_consumer = true

TEST(lost_pulls, a_client_that_may_pull_again_by_itself_gets_time)
{
    static const struct {
        struct committer_facts facts;
        enum pulls pulls;
    } rows[] = {
        {{GO}, PULLS_LOST},
        {{GO, .has_polled = true}, PULLS_LOST},
        {{GO, .has_polled = true, .is_last_puller = true}, PULLS_FINE},
        {{GO, PUSH, .is_relayed = true}, PULLS_FINE},
        {{JAVA_4}, PULLS_FINE},
        {{JAVA_4, .is_relayed = true}, PULLS_LOST},
        {{JAVA_4, .is_relayed = true, .has_polled = true, .is_last_puller = true}, PULLS_FINE},
        {{JAVA_4, PUSH, .is_relayed = true}, PULLS_MAY_BE_LOST},
        {{JAVA_5}, PULLS_FINE},
        {{JAVA_5, .is_relayed = true}, PULLS_MAY_BE_LOST},
        {{JAVA_5, .is_relayed = true, .has_polled = true}, PULLS_FINE},
        {{JAVA_5, PUSH, .is_relayed = true}, PULLS_MAY_BE_LOST},
        {{JAVA_5, .is_relayed = true, .has_heartbeat = true}, PULLS_FINE},
        {{.language = LANGUAGE_OTHER, .is_relayed = true}, PULLS_FINE},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (lost_pulls_decide(&rows[i].facts) != rows[i].pulls) fail_msg("row %zu", i);
}

TEST(lost_pulls, a_consumer_that_pulls_keeps_its_queues)
{
    static const enum language languages[] = {LANGUAGE_JAVA, LANGUAGE_GO, LANGUAGE_OTHER};
    for (unsigned bits = 0; bits < 3 << 6; bits++) {
        struct committer_facts facts = {
            .language = languages[bits >> 6],
            .version = bits & 1 ? VERSION_5_0_0 : VERSION_4_9_4,
            .is_relayed = bits & 2,
            .has_heartbeat = bits & 4,
            .is_push_consumer = bits & 8,
            .has_polled = bits & 16,
            .is_last_puller = bits & 32,
        };
        enum pulls pulls = lost_pulls_decide(&facts);
        if (facts.has_polled && facts.is_last_puller) EXPECT_EQ(pulls, PULLS_FINE);
        if (!facts.is_relayed && facts.language != LANGUAGE_GO) EXPECT_EQ(pulls, PULLS_FINE);
        if (facts.has_heartbeat) EXPECT(pulls != PULLS_LOST);
    }
}
