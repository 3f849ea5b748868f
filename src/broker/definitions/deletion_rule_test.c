#include "broker/definitions/deletion_rule.h"

#include "kit/test.h"

/* The topic was deleted at 100 s, and created again at 120 s. */
#define RECREATED .has_successor = true, .deleted_ms = 100000, .created_ms = 120000
#define EARLIER_LEADER .accepted_ms = -1
#define OLD .stored_ms = 0

TEST(deletion_rule, queues_stay_if_their_last_message_can_be_the_successors)
{
    static const struct {
        struct deletion_facts facts;
        enum queue_fate fate;
    } rows[] = {
        {{RECREATED, .stored_ms = -1, .was_cut_off = true}, QUEUES_GO},
        {{RECREATED, OLD, EARLIER_LEADER}, QUEUES_GO},
        {{RECREATED, OLD, EARLIER_LEADER, .was_cut_off = true}, QUEUES_STAY},
        {{RECREATED, OLD, .accepted_ms = 0, .current_ms = 10001}, QUEUES_GO},
        {{RECREATED, OLD, .accepted_ms = 0, .current_ms = 10000}, QUEUES_STAY},
        {{RECREATED, EARLIER_LEADER, .stored_ms = 114999}, QUEUES_GO},
        {{RECREATED, EARLIER_LEADER, .stored_ms = 115000}, QUEUES_STAY},
        {{RECREATED, EARLIER_LEADER, .stored_ms = 90000, .lag_ms = 25000}, QUEUES_STAY},
        {{RECREATED, EARLIER_LEADER, .stored_ms = 1, .lag_ms = INT64_MAX}, QUEUES_STAY},
        {{EARLIER_LEADER, .deleted_ms = 100000, .stored_ms = 100000}, QUEUES_GO},
        {{EARLIER_LEADER, .deleted_ms = 100000, .stored_ms = 100001}, QUEUES_AWAIT_ETCD},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (deletion_rule_decide(&rows[i].facts) != rows[i].fate) fail_msg("row %zu", i);
    }
}

TEST(deletion_rule, one_kind_of_evidence_keeps_the_queues_whatever_the_others_say)
{
    for (unsigned n = 0; n < 1u << 4; n++) {
        struct deletion_facts f = {
            .has_successor = n & 1,
            .was_cut_off = n & 2,
            .accepted_ms = n & 4 ? 50000 : 0,
            .current_ms = 50000,
            .stored_ms = n & 8 ? 130000 : 0,
            .deleted_ms = 100000,
            .created_ms = 120000,
        };
        enum queue_fate fate = deletion_rule_decide(&f);
        EXPECT_EQ(fate == QUEUES_GO, n < 2);
        if (fate != QUEUES_GO) EXPECT_EQ(fate == QUEUES_STAY, f.has_successor);
    }
}

TEST(deletion_rule, a_group_is_cut_off_from_serving_on_an_old_copy_until_it_has_applied_all)
{
    for (unsigned n = 0; n < 1u << 4; n++) {
        struct cut_off_facts f = {n & 1, n & 2, n & 4, n & 8};
        bool is_cut_off = deletion_rule_is_cut_off(f);
        if (f.is_outdated && f.is_serving) EXPECT(is_cut_off);
        if (f.is_cut_off && !is_cut_off) EXPECT(f.is_applied && !f.is_outdated);
        if (!f.is_cut_off && is_cut_off) EXPECT(f.is_outdated && f.is_serving);
        if (f.is_applied && !f.is_outdated) EXPECT(!is_cut_off);
    }
}

TEST(deletion_rule, the_lag_rises_at_once_and_falls_only_after_a_whole_hold)
{
    for (unsigned n = 0; n < 1u << 3; n++) {
        struct lag_facts f = {200, 100, n & 1, n & 2, n & 4};
        EXPECT_EQ(deletion_rule_update_lag(&f), LAG_SAVE);
        f.measured_ms = 100;
        EXPECT_EQ(deletion_rule_update_lag(&f), LAG_RENEW_HOLD);
        f.measured_ms = 0;
        EXPECT_EQ(deletion_rule_update_lag(&f),
                  n == 7 ? LAG_SAVE : (n == 3 ? LAG_WAIT : LAG_RENEW_HOLD));
    }
}
