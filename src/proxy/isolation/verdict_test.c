#include "proxy/isolation/verdict.h"

#include "kit/test.h"

TEST(isolation, a_proxy_is_cut_off_only_if_another_can_do_better)
{
    static const struct {
        const char *what;
        size_t silent_of_three, group_count;
        struct group_contact groups[2];
        bool has_other_proxy, has_own_replica, is_cut_off;
    } rows[] = {
        {"a cut host", 2, 1, {{3, 1, true}}, true, true, true},
        {"a cut host with two groups", 2, 2, {{3, 1, true}, {3, 0, true}}, true, true, true},
        {"a cut zone", 2, 2, {{3, 1, true}, {3, 1, false}}, true, true, true},
        {"a start during a cut", 2, 0, {{0}}, true, true, true},
        {"only its own replica is listed", 2, 1, {{1, 1, true}}, true, true, true},
        {"a separate proxy", 3, 1, {{3, 0, true}}, true, false, true},
        {"the only proxy", 3, 1, {{3, 0, true}}, false, false, false},
        {"one broken link", 1, 1, {{3, 2, false}}, true, true, false},
        {"the only group is down", 0, 1, {{3, 0, true}}, true, false, false},
        {"only name servers are down", 3, 1, {{3, 3, false}}, true, false, false},
        {"another group works", 2, 2, {{3, 1, true}, {3, 3, false}}, true, true, false},
        {"its own single broker works", 2, 2, {{1, 1, true}, {3, 0, true}}, true, false, false},
        {"brokers without replicas", 3, 1, {{1, 0, true}}, true, false, false},
        {"one of two replicas answers", 3, 1, {{2, 1, false}}, true, false, false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct cluster_contact contact = {
            .name_servers = 3,
            .silent_name_servers = rows[i].silent_of_three,
            .groups = rows[i].groups,
            .group_count = rows[i].group_count,
            .has_other_proxy = rows[i].has_other_proxy,
            .has_own_replica = rows[i].has_own_replica,
        };
        bool is_right = isolation_is_cut_off(&contact) == rows[i].is_cut_off;
        EXPECT_TEXT(slice_text(is_right ? "" : rows[i].what), "");
    }
}

TEST(isolation, an_answer_never_sends_clients_away)
{
    for (unsigned bits = 0; bits < 1 << 9; bits++) {
        struct group_contact group = {bits & 3, bits >> 2 & 3, bits & 16};
        if (group.answering > group.replicas) continue;
        struct cluster_contact contact = {3, bits >> 5 & 3, &group, 1, bits & 128, bits & 256};
        if (!isolation_is_cut_off(&contact)) continue;
        EXPECT(contact.has_other_proxy && contact.silent_name_servers >= 2);
        bool is_alone = contact.has_own_replica && group.only_own_answers;
        EXPECT(is_alone || !group.answering || group.answering < group.replicas - group.answering);
        if (group.answering) group.answering--;
        contact.silent_name_servers = 3;
        EXPECT(isolation_is_cut_off(&contact));
    }
}

static void tick(struct isolation_verdict *verdict, bool is_cut_off, int count)
{
    for (int i = 0; i < count; i++)
        isolation_verdict_tick(verdict, is_cut_off);
}

static int count_ticks_after_a_cut(struct isolation_verdict *verdict)
{
    int ticks = 0;
    for (tick(verdict, true, 1); verdict->admission != PROXY_SERVES; ticks++)
        tick(verdict, false, 1);
    return ticks;
}

TEST(isolation, a_link_that_comes_and_goes_keeps_the_proxy_away_for_longer)
{
    struct isolation_verdict verdict = {0};
    static const int waits[] = {12, 24, 48, 96, 96};
    for (size_t i = 0; i < sizeof waits / sizeof *waits; i++)
        EXPECT_EQ(count_ticks_after_a_cut(&verdict), waits[i]);
    tick(&verdict, false, ISOLATION_CALM_TICKS);
    EXPECT_EQ(count_ticks_after_a_cut(&verdict), 12);
}

TEST(isolation, a_stray_answer_does_not_end_a_cut_and_a_long_one_is_explained)
{
    struct isolation_verdict verdict = {0};
    tick(&verdict, true, 1);
    tick(&verdict, false, ISOLATION_NAME_SERVER_TICKS);
    EXPECT_EQ(verdict.admission, PROXY_REFUSES);
    tick(&verdict, true, ISOLATION_EXPLAIN_TICKS);
    EXPECT_EQ(verdict.admission, PROXY_EXPLAINS);
    tick(&verdict, false, ISOLATION_RETURN_TICKS);
    EXPECT_EQ(verdict.admission, PROXY_SERVES);
}
