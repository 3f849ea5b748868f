/* Which consumer groups a mirror finds, and how far it moves their offsets. */
#include "flow/bridges/mirror_kit.h"

#include "flow/consuming/pop_kit.h"

#include <stdio.h>
#include <string.h>

TEST(mirror_groups, an_offset_passes_a_local_message_whose_copy_was_consumed_at_the_source)
{
    for (int is_cold = 0; is_cold < 2; is_cold++) {
        struct two two = two_with("", "");
        start_mirror(&two, "");
        switch_mirror(two.west, "pause");
        send_numbered(two.west, "T", 0, "w", 0, 2);
        mirror_create(two.east, WEST_NAMESRV, "");
        mirror_await(two.east, "copied", "2");
        commit_offset(two.east, "G", "T", 0, 2);
        sim_run_for(two.world->sim, 1000);
        if (is_cold) flow_evict(two.west);
        switch_mirror(two.west, "resume");
        mirror_await(two.west, "groups.0.mayMove", "true");
        EXPECT_STATUS(two.west, "skippedLoops", "2");
        EXPECT_EQ(flow_offset(two.west, "G", "T", 0), 2);
        world_free(two.world);
    }
}

TEST(mirror_groups, a_consumer_without_heartbeats_keeps_its_offset)
{
    for (int pops = 0; pops < 2; pops++) {
        /* The handles of pop_kit.h name this broker. */
        struct two two = two_with("", "brokerName=broker-a");
        send_numbered(two.east, "T", 0, "a", 0, 3);
        commit_offset(two.east, "G", "T", 0, 0);
        start_mirror(&two, "");
        if (pops) {
            struct pop_header pop = pop_fields(two.west);
            pop.max_msg_nums = 1;
            struct popped popped = pop_with(two.west, &pop);
            EXPECT_EQ(pop_ack(two.west, "G", &popped.messages[0]), RESPONSE_SUCCESS);
        } else {
            commit_offset(two.west, "G", "T", 0, 1);
            EXPECT_EQ(flow_pull(two.west, "T", 0, 1, "*").count, 2);
        }
        commit_offset(two.east, "G", "T", 0, 3);
        mirror_await_caught_up(two.west);
        EXPECT_STATUS(two.west, "groups.0.consumersHere", "true");
        EXPECT_EQ(flow_offset(two.west, "G", "T", 0), 1);
        world_free(two.world);
    }
}

TEST(mirror_groups, a_group_that_has_moved_does_not_wait_for_a_source_that_is_down)
{
    struct two two = two_with("", "");
    commit_offset(two.east, "G", "T", 0, 0);
    start_mirror(&two, "");
    mirror_await(two.west, "groups.0.mayMove", "true");
    node_end(two.east, NODE_KILL);
    mirror_await(two.west, "groups.0.reason", "not known yet");
    flow_subscribe(two.west, two.west->caller, "c", "G", "T", "*", 1);
    EXPECT_STATUS(two.west, "groups.0.mayMove", "true");
    world_free(two.world);
}

TEST(mirror_groups, one_survey_asks_about_many_topics_and_groups)
{
    struct two two = two_with("", "");
    for (int i = 0; i < 10; i++) {
        char topic[16], group[16];
        snprintf(topic, sizeof topic, "T%d", i);
        snprintf(group, sizeof group, "G%d", i);
        flow_make_topic(two.east, topic, 1);
        commit_offset(two.east, group, topic, 0, 0);
    }
    start_mirror(&two, "");
    mirror_await_caught_up(two.west);
    EXPECT_STATUS(two.west, "groupCount", "10");
    EXPECT(!strstr(mirror_status(two.west, "groups"), "\"consumersAtSource\":null"));
    EXPECT(!strstr(mirror_status(two.west, "blockers"), "\"readers\""));
    world_free(two.world);
}

TEST(mirror_groups, retries_are_copied_for_a_group_that_only_another_source_broker_knows)
{
    struct two two = two_with("brokerName=west-a", "");
    struct flow *other = world_start(two.world, EAST, "west-b", "");
    world_start(two.world, WEST, "west-b", "");
    flow_make_topic(other, "TOther", 1);
    commit_offset(other, "G", "TOther", 0, 0);
    static const char *const retries[] = {"%RETRY%G", "%RETRY%G_T", "%RETRY%G-T"};
    for (size_t i = 0; i < 3; i++) {
        flow_make_topic(two.east, retries[i], 1);
        send_numbered(two.east, retries[i], 0, "r", 0, 1);
    }
    start_mirror(&two, ",\"targetBrokers\":[\"west-a\",\"west-b\"]");
    mirror_await_caught_up(two.west);
    for (size_t i = 0; i < 3; i++)
        EXPECT_TEXT(queue_bodies(two.west, retries[i], 0), i < 2 ? "r0" : "");
    EXPECT_EQ(flow_pull(two.west, "TOther", 0, 0, "*").code, RESPONSE_TOPIC_NOT_EXIST);
    world_free(two.world);
}

TEST(mirror_groups, a_copy_into_a_topic_that_is_being_deleted_stands_for_no_later_message)
{
    struct two two = two_with("", "flushDiskType=SYNC_FLUSH");
    start_mirror(&two, "");
    sim_process_delay_work(two.west->process, 500);
    send_numbered(two.east, "T", 0, "a", 0, 1);
    sim_run_for(two.world->sim, 50);
    delete_topic(two.west, "T");
    sim_process_delay_work(two.west->process, 0);
    flow_make_topic(two.west, "T", 2);
    send_numbered(two.west, "T", 0, "local", 0, 1);
    commit_offset(two.east, "G", "T", 0, 1);
    mirror_await(two.west, "groups.0.mayMove", "true");
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "local0");
    EXPECT_EQ(flow_offset(two.west, "G", "T", 0), 0);
    world_free(two.world);
}

TEST(mirror_groups, a_slow_group_keeps_exact_offsets_beside_a_fast_one)
{
    struct two two = two_with("", "");
    start_mirror(&two, "");
    for (int i = 0; i < 3; i++) {
        send_numbered(two.east, "T", 0, "a", i, i + 1);
        sim_run_for(two.world->sim, 200);
        send_numbered(two.west, "T", 0, "local", i, i + 1);
    }
    commit_offset(two.east, "Fast", "T", 0, 3);
    commit_offset(two.east, "G", "T", 0, 0);
    commit_offset(two.west, "G", "T", 0, 2);
    /* The mirror merges the runs that all groups have been past for a minute. */
    sim_run_for(two.world->sim, 65000);
    commit_offset(two.east, "G", "T", 0, 2);
    mirror_await_caught_up(two.west);
    EXPECT_EQ(flow_offset(two.west, "G", "T", 0), 3);
    world_free(two.world);
}
