/* Mirrors and the readers that store their queue offsets outside the broker. */
#include "flow/bridges/mirror_kit.h"

#include "broker/state.h"
#include "flow/replication/failover_kit.h"
#include "store/replica.h"

/* More messages have expired at the source than the target's whole log could hold. */
#define FIRST INT64_C(5000000042)

static void begin_queues(void *ctx)
{
    const struct flow *flow = ctx;
    for (int32_t id = 0; id < 3; id++)
        EXPECT(store_begin_queue(flow->broker->store,
                                 &(struct store_queue_end){SLICE("T"), id, FIRST, false}));
}

/* The queues of T have three messages, one, and none. */
static struct flow *start_source(struct world *world)
{
    struct flow *east = world_start(world, EAST, "broker-a", "");
    flow_make_topic(east, "T", 3);
    sim_call(east->loop, begin_queues, east);
    send_numbered(east, "T", 0, "a", 0, 3);
    send_numbered(east, "T", 1, "b", 0, 1);
    return east;
}

static void expect_same_offsets(struct flow *target)
{
    struct pulled pulled = flow_pull(target, "T", 0, FIRST + 1, "*");
    EXPECT_EQ(pulled.min, FIRST);
    EXPECT_EQ(pulled.count, 2);
    EXPECT_TEXT(pulled.messages[0].body, "a1");
    EXPECT(pulled.messages[0].log_offset >= store_log_file_bytes(target->broker->store)); /* S32 */
    EXPECT_EQ(flow_pull(target, "T", 1, FIRST, "*").count, 1);
    EXPECT_EQ(flow_pull(target, "T", 2, FIRST, "*").max, FIRST);
}

static struct caller *connect_consumer(struct flow *flow, const char *model)
{
    struct caller *caller = caller_open(flow->sim, flow->client_loop, flow->advertised, FLOW_PORT);
    struct buf body = BUF_EMPTY;
    buf_printf(&body,
               "{\"clientID\":\"c\",\"consumerDataSet\":[{\"groupName\":\"G\",\"messageModel\":"
               "\"%s\",\"consumeType\":\"CONSUME_PASSIVELY\",\"consumeFromWhere\":"
               "\"CONSUME_FROM_LAST_OFFSET\",\"subscriptionDataSet\":[{\"topic\":\"T\","
               "\"subString\":\"*\",\"expressionType\":\"TAG\"}]}]}",
               model);
    struct answer *answer = caller_call(caller, REQUEST_HEART_BEAT, NULL, NULL, buf_slice(&body));
    EXPECT_EQ(answer->frame.code, RESPONSE_SUCCESS);
    answer_free(answer);
    buf_done(&body);
    return caller;
}

TEST(mirror_offsets, are_the_sources_after_any_end_and_after_the_queues_are_lost)
{
    for (int i = 0; i < 24; i++) {
        struct world *world = world_new((uint64_t)i + 1);
        struct flow *east = start_source(world);
        struct flow *west =
            world_start(world, WEST, "broker-a", i & 1 ? "queueJournalThreshold=1" : "");
        mirror_create(west, EAST_NAMESRV, "");
        mirror_await(west, "copied", "4");
        if (i & 2) sim_run_for(world->sim, 5000);
        node_end(west, (enum node_end)(i / 8));
        if (i & 4) {
            EXPECT_OK(fs_remove_tree(sim_fs_disk(west->disk), "/store/consumequeue"));
            EXPECT_OK(fs_remove_tree(sim_fs_disk(west->disk), "/store/queue-journal"));
        }
        commit_offset(east, "G", "T", 0, FIRST + 2);
        node_start(west, "");
        mirror_await(west, "safeToCutOver", "true");
        expect_same_offsets(west);
        EXPECT_EQ(flow_offset(west, "G", "T", 0), FIRST + 2);
        EXPECT_TEXT(slice_text(mirror_status(west, "topics.0.keepsOffsets")), "true");
        world_free(world);
    }
}

TEST(mirror_offsets, pass_along_a_chain_without_a_gap)
{
    struct world *world = world_new(1);
    struct flow *west = world_start(world, WEST, "broker-a", "");
    struct flow *north = world_start(world, NORTH, "broker-a", "");
    flow_make_topic(west, "T", 3);
    mirror_create(north, WEST_NAMESRV, "");
    mirror_await(north, "safeToCutOver", "true");
    start_source(world);
    mirror_create(west, EAST_NAMESRV, "");
    sim_run_for(world->sim, 20000);
    expect_same_offsets(north);
    EXPECT_TEXT(slice_text(mirror_status(north, "gaps")), "0");
    world_free(world);
}

TEST(mirror_offsets, survive_a_failover_without_the_mirror)
{
    struct replicas *replicas =
        replicas_found(flow_start((const char *const[]){"mappedFileSizeConsumeQueue=2000", NULL}));
    struct flow *target = replicas->flow;
    struct world *world = world_join(target->sim);
    start_source(world);
    mirror_create(target, EAST_NAMESRV, "");
    mirror_await(target, "safeToCutOver", "true");
    EXPECT_EQ(mirror_put(target, "pause", "", NULL), RESPONSE_SUCCESS);
    for (int i = 0; i < 2; i++) {
        replicas_fail_over(replicas);
        expect_same_offsets(target);
        sim_run_for(target->sim, 1000);
    }
    EXPECT_EQ(flow_send(target, "T", 2, "", "local").queue_offset, FIRST);
    world_free(world);
    replicas_stop(replicas);
}

TEST(mirror_offsets, a_broadcasting_group_blocks_the_cut_over_and_is_told_if_its_offsets_are_void)
{
    enum { KEPT, OTHER_NAME, LOCAL_MESSAGE, CASES };
    for (int kind = 0; kind < CASES; kind++) {
        struct world *world = world_new(1);
        struct caller *consumer = connect_consumer(start_source(world), "BROADCASTING");
        struct flow *west = world_start(world, WEST, kind == OTHER_NAME ? "new" : "broker-a", "");
        flow_make_topic(west, "T", 3);
        if (kind == LOCAL_MESSAGE) send_numbered(west, "T", 1, "local", 0, 1);
        mirror_create(west, EAST_NAMESRV, "");
        sim_run_for(world->sim, 20000);
        EXPECT_TEXT(slice_text(mirror_status(west, "groups.0.consumersAtSource")), "true");
        EXPECT_TEXT(slice_text(mirror_status(west, "safeToCutOver")), "false");
        caller_close(consumer);
        sim_run_for(world->sim, 5000);
        const char *expected = kind == KEPT ? "true" : "false";
        EXPECT_TEXT(slice_text(mirror_status(west, "groups.0.mayMove")), expected);
        EXPECT_TEXT(slice_text(mirror_status(west, "topics.0.keepsOffsets")), expected);
        EXPECT_TEXT(queue_bodies(west, "T", 1), kind == LOCAL_MESSAGE ? "local0 b0" : "b0");
        consumer = connect_consumer(west, "BROADCASTING");
        mirror_await(west, "safeToCutOver", "true");
        caller_close(consumer);
        world_free(world);
    }
}

/* Sends back the messages from *next on, until they have been tried ten times. */
static void fail_messages(struct flow *flow, const char *topic, int64_t *next)
{
    struct pulled pulled = flow_pull(flow, topic, 0, *next, "*");
    *next += (int64_t)pulled.count;
    for (size_t i = 0; i < pulled.count; i++) {
        struct send_back_header back = {.group = SLICE("G"),
                                        .offset = pulled.messages[i].log_offset};
        if (pulled.messages[i].reconsume_times >= 10) continue;
        EXPECT_EQ(
            flow_code(flow, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &back, NULL, NULL),
            RESPONSE_SUCCESS);
    }
}

TEST(mirror, retries_do_not_double_between_two_clusters_that_both_run_the_group)
{
    struct world *world = world_new(1);
    struct flow *sides[] = {world_start(world, EAST, "east-a", "messageDelayLevel=1s"),
                            world_start(world, WEST, "west-a", "messageDelayLevel=1s")};
    struct caller *consumers[2];
    int64_t messages[2] = {0}, retries[2] = {0};
    for (int i = 0; i < 2; i++) {
        flow_make_topic(sides[i], "T", 1);
        consumers[i] = connect_consumer(sides[i], "CLUSTERING");
        mirror_create(sides[i], i ? EAST_NAMESRV : WEST_NAMESRV, "");
    }
    send_numbered(sides[0], "T", 0, "fails", 0, 1);
    sim_run_for(world->sim, 10000);
    for (int i = 0; i < 100; i++) {
        fail_messages(sides[i % 2], "T", &messages[i % 2]);
        fail_messages(sides[i % 2], "%RETRY%G", &retries[i % 2]);
        sim_run_for(world->sim, 300);
    }
    /* Each retry of the east starts one series in the west. Doubling would give 2,046 on each side.
     */
    EXPECT_EQ(retries[0], 10);
    EXPECT_EQ(retries[1], 10 + 55);
    mirror_await(sides[0], "reason", "consumers in both clusters");
    caller_close(consumers[0]);
    caller_close(consumers[1]);
    mirror_await_caught_up(sides[0]);
    world_free(world);
}

TEST(mirror_offsets, an_empty_queue_begins_at_the_sources_offset_on_the_followers_too)
{
    struct replicas *replicas =
        replicas_found(flow_start((const char *const[]){"mappedFileSizeConsumeQueue=2000", NULL}));
    struct world *world = world_join(replicas->flow->sim);
    struct flow *east = world_start(world, EAST, "broker-a", "");
    flow_make_topic(east, "T", 3);
    sim_call(east->loop, begin_queues, east);
    mirror_create(replicas->flow, EAST_NAMESRV, "");
    mirror_await_caught_up(replicas->flow);
    switch_mirror(replicas->flow, "pause");
    replicas_fail_over(replicas);
    EXPECT_EQ(flow_send(replicas->flow, "T", 2, "", "local").queue_offset, FIRST);
    world_free(world);
    replicas_stop(replicas);
}

TEST(mirror_offsets, a_broadcasting_group_waits_for_the_copies_of_what_it_may_have_read)
{
    struct two two = two_with("brokerName=west-a", "");
    struct caller *consumer = connect_consumer(two.east, "BROADCASTING");
    send_numbered(two.east, "T", 0, "a", 0, 50);
    mirror_create(two.west, EAST_NAMESRV, ",\"maxRate\":5");
    mirror_await(two.west, "groups.0.consumersAtSource", "true");
    caller_close(consumer);
    sim_run_for(two.world->sim, 4000);
    EXPECT(strstr(mirror_status(two.west, "groups.0.reason"), "not copied yet"));
    mirror_await(two.west, "groups.0.mayMove", "true");
    EXPECT_STATUS(two.west, "copied", "50");
    world_free(two.world);
}
