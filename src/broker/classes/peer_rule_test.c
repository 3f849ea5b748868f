#include "broker/classes/peer_rule.h"

#include "kit/test.h"

#define RUNNING .own_count = 2, .has_living_class = true, .class_limit = 4
#define LACKING RUNNING, .lacks_gone_class = true

TEST(peer_rule, classes_stay_for_a_peer_that_may_have_to_learn_one)
{
    static const struct {
        struct peer_facts facts;
        enum peer_verdict verdict;
    } rows[] = {
        {{.has_failed = true}, PEER_NEEDS_ALL},
        {{.own_count = 2, .class_count = 1, .class_limit = 4}, PEER_NEEDS_ALL},
        {{.own_count = 2, .class_count = 2, .class_limit = 4}, PEER_NEEDS_LISTED},
        {{RUNNING, .has_topic = true}, PEER_NEEDS_LISTED},
        {{LACKING, .lacks_feature = true, .has_topic = true}, PEER_NEEDS_LISTED},
        {{LACKING, .class_count = 1, .has_topic = true}, PEER_NEEDS_LISTED},
        {{LACKING, .class_count = 3, .has_topic = true}, PEER_NEEDS_LISTED},
        {{LACKING, .class_count = 0}, PEER_CHECK_ROUTES},
        {{LACKING, .class_count = 4}, PEER_CHECK_ROUTES},
        {{LACKING, .class_count = 0, .has_topic = true}, PEER_NEEDS_ALL},
        {{LACKING, .class_count = 4, .has_topic = true}, PEER_NEEDS_ALL},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (peer_rule_decide(&rows[i].facts) != rows[i].verdict) fail_msg("row %zu", i);
    }
}

TEST(peer_rule, no_combination_forgets_a_class_that_a_peer_with_its_topic_cannot_get)
{
    for (unsigned n = 0; n < 5u << 5; n++) {
        struct peer_facts f = {n & 1, n & 2, n >> 5, 4, n & 4, n & 8, 2, n & 16};
        enum peer_verdict verdict = peer_rule_decide(&f);
        bool is_stuck = f.lacks_gone_class && !f.lacks_feature && f.class_count % 4 == 0;
        if (f.has_failed || (is_stuck && f.has_topic)) EXPECT_EQ(verdict, PEER_NEEDS_ALL);
        if (is_stuck) EXPECT(verdict != PEER_NEEDS_LISTED);
        if (f.has_topic) EXPECT(verdict != PEER_CHECK_ROUTES);
    }
}

TEST(peer_rule, a_peers_time_is_never_later_than_the_request)
{
    EXPECT_EQ(peer_rule_time_before(1000, 300), 700);
    EXPECT_EQ(peer_rule_time_before(1000, INT64_MIN), 1000);
    EXPECT_EQ(peer_rule_time_before(1000, 1000), 1);
    EXPECT_EQ(peer_rule_time_before(1000, INT64_MAX), 1);
}
