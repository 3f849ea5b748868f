/* A rule on broker A whose target topic is on broker B. */
#include "flow/bridges/rule_kit.h"

#include "flow/definitions/kinds_kit.h"

static struct managed *start_with_rule(void)
{
    struct managed *m = kinds_start_alone();
    EXPECT_EQ(kinds_try_topic(m, A, "S", 1, ""), 0);
    kinds_put_topic(m, B, "T", 1, "");
    rule_create(&m->replicas[A]->flow, "r", "{'topic':'S','targetTopic':'T'}");
    return m;
}

TEST(rule_remote, a_copy_that_the_target_calls_illegal_becomes_a_dead_letter_at_once)
{
    struct managed *m = start_with_rule();
    struct flow *a = &m->replicas[A]->flow;
    managed_do(m, B, REQUEST_UPDATE_BROKER_CONFIG, "", "maxMessageSize=7");
    rule_send(a, "S", 0, "", "much too long");
    rule_drain(a, "r", 500);
    EXPECT_EQ(rule_number(a, "r", "deadLetters"), 1);
    EXPECT_EQ(rule_number(a, "r", "failedAttempts"), 0);
    managed_free(m);
}

TEST(rule_remote, a_deleted_target_blocks_it_and_uses_up_no_further_attempt)
{
    struct managed *m = start_with_rule();
    struct flow *a = &m->replicas[A]->flow;
    managed_do(m, B, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
    kinds_change(m, MANAGED_NAMESRV, REQUEST_DELETE_TOPIC_IN_NAMESRV, "topic=T", NULL);
    rule_send(a, "S", 0, "", "m");
    sim_run_for(m->sim, 5000);
    EXPECT_TEXT(rule_status(a, "r", "state"), "blocked");
    EXPECT_EQ(rule_number(a, "r", "failedAttempts"), 1);
    EXPECT_EQ(rule_number(a, "r", "lag"), 1);
    managed_free(m);
}

TEST(rule_remote, does_not_wait_for_the_time_from_which_its_own_broker_takes_sends)
{
    struct managed *m = start_with_rule();
    struct flow *a = &m->replicas[A]->flow;
    rule_send(a, "S", 0, "DELAY=1", "m");
    a->config.broker.start_accept_send_ms = INT64_MAX;
    sim_run_for(m->sim, 2000);
    EXPECT_TEXT(rule_bodies(&m->replicas[B]->flow, "T", 0), "m");
    managed_free(m);
}
