/* What a mirror's status, metrics and log tell an operator. */
#include "flow/bridges/mirror_kit.h"

#include "broker/state.h"
#include "flow/bridges/event_log.h"
#include "flow/security/access_kit.h"

#include <stdio.h>
#include <string.h>

#define LAG_METRIC "skylark_mirror_lag_messages"

TEST(mirror_status, lists_a_blocked_topic_first_logs_it_once_and_keeps_the_last_known_lag)
{
    struct two two = two_with("", "maxMessageSize=8");
    flow_make_topic(two.east, "TLarge", 1);
    send_numbered(two.east, "TLarge", 0, "much-too-long", 0, 2);
    event_log_start();
    mirror_create(two.west, EAST_NAMESRV, "");
    sim_run_for(two.world->sim, 3000);
    EXPECT_STATUS(two.west, "topics.0.topic", "\"TLarge\"");
    EXPECT_STATUS(two.west, "topics.1.topic", "\"T\"");
    EXPECT_STATUS(two.west, "topics.2", "");
    EXPECT_EQ(event_log_count("raise maxMessageSize"), 1);
    EXPECT_EQ(flow_metric(two.west, LAG_METRIC), 2);
    event_log_stop();

    node_end(two.east, NODE_KILL);
    sim_run_for(two.world->sim, 2000);
    EXPECT_STATUS(two.west, "lag", "null");
    EXPECT_EQ(flow_metric(two.west, LAG_METRIC), 2);
    world_free(two.world);
}

TEST(mirror_status, the_source_counts_as_quiet_five_seconds_after_its_last_message)
{
    struct two two = two_with("", "");
    start_mirror(&two, "");
    send_numbered(two.east, "T", 0, "a", 0, 1);
    sim_run_for(two.world->sim, 4800);
    EXPECT_STATUS(two.west, "blockers.0.code", "\"sourceWritten\"");
    sim_run_for(two.world->sim, 400);
    EXPECT_STATUS(two.west, "blockers", "[]");
    world_free(two.world);
}

TEST(mirror_status, a_source_broker_that_is_gone_shows_in_the_first_list_after_a_restart)
{
    struct two two = two_with("", "");
    send_numbered(two.east, "T", 0, "a", 0, 1);
    start_mirror(&two, "");
    node_end(two.west, NODE_STOP);
    node_end(two.east, NODE_STOP);
    world_start(two.world, EAST, "east-b", "");
    sim_run_for(two.world->sim, 100);
    node_start(two.west, "");
    mirror_await(two.west, "sources", "east-b");
    EXPECT(strstr(mirror_status(two.west, "reason"), "east-a has no master"));
    world_free(two.world);
}

TEST(mirror_status, names_the_command_that_makes_a_source_topic_readable)
{
    struct two two = two_with("", "");
    set_queues(two.east, "T", 2, 2, PERM_WRITE);
    mirror_create(two.west, EAST_NAMESRV, "");
    mirror_await(two.west, "state", "blocked");
    EXPECT(strstr(mirror_status(two.west, "topics.0.reason"),
                  "updateTopicPerm -c DefaultCluster -p 6 -t T'"));
    world_free(two.world);
}

TEST(mirror_status, the_command_that_excludes_a_static_topic_keeps_the_other_exclusions)
{
    struct two two = two_with("", "");
    const struct frame *reply =
        access_ask(two.east, NULL, REQUEST_UPDATE_AND_CREATE_STATIC_TOPIC,
                   "{'topic':'TS','bname':'east-a','scope':'__global__','totalQueues':1,'epoch':1,"
                   "'hostedQueues':{0:[{'bname':'east-a','queueId':0,'gen':0,'logicOffset':0}]}}",
                   "topic=TS&defaultTopic=TBW102&readQueueNums=1&writeQueueNums=1&perm=6&"
                   "topicFilterType=SINGLE_TAG&order=false");
    EXPECT_EQ(reply->code, RESPONSE_SUCCESS);
    mirror_create(two.west, EAST_NAMESRV, "");
    mirror_await(two.west, "reason", "a static topic cannot be mirrored");
    EXPECT(strstr(mirror_status(two.west, "reason"), "--exclude-topics TS'"));
    EXPECT_EQ(mirror_put(two.west, "update", "{\"excludeTopics\":[\"TX\"]}", NULL),
              RESPONSE_SUCCESS);
    mirror_await(two.west, "reason", "--exclude-topics TS,OTHERS'");
    world_free(two.world);
}

static char long_name[200];

/* Older releases of RocketMQ accept such a name. */
static void create_long_topic(void *flow)
{
    topics_ensure(((struct flow *)flow)->broker->topics, slice_text(long_name), 1,
                  PERM_READ | PERM_WRITE, false, 0);
}

TEST(mirror_status, a_topic_whose_name_is_too_long_here_blocks_the_cut_over)
{
    struct two two = two_with("", "");
    char quoted[sizeof long_name + 2];
    memset(long_name, 'T', sizeof long_name - 1);
    snprintf(quoted, sizeof quoted, "\"%s\"", long_name);
    sim_call(two.east->loop, create_long_topic, two.east);
    start_mirror(&two, "");
    EXPECT_STATUS(two.west, "topics.0.topic", quoted);
    EXPECT(strstr(mirror_status(two.west, "blockers"), "\"topicNames\""));
    world_free(two.world);
}
