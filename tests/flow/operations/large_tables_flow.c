/* Jobs on large tables leave the loop to other requests, which may change those tables. */
#include "flow/security/access_kit.h"

#include "broker/state.h"
#include "codec/body/body_progress.h"
#include "codec/body/body_register.h"
#include "rpc/large_reply.h"

#include <stdio.h>

enum { COUNT = 4000, SLOW_WORK_MS = 500, WAIT_MS = 5000 };

/* Returns a request's body with COUNT entries, each of which has its number between two texts. */
static struct slice list_of(struct flow *flow, const char *key, const char *head, const char *tail)
{
    struct buf text = BUF_EMPTY;
    buf_printf(&text, "{'%s':[", key);
    for (int i = 0; i < COUNT; i++)
        buf_printf(&text, "%s%d%s%s", head, i, tail, i + 1 < COUNT ? "," : "]}");
    struct slice body = arena_copy(&flow->arena, buf_slice(&text));
    buf_done(&text);
    return body;
}

static int32_t begin(struct flow *flow, int32_t code, const char *fields)
{
    return access_begin(flow->caller, NULL, code, fields, SLICE(""));
}

static struct slice await_success(struct flow *flow, int32_t opaque)
{
    const struct frame *reply = access_reply(flow, opaque, WAIT_MS);
    EXPECT(reply && reply->code == RESPONSE_SUCCESS);
    return reply->body;
}

static int32_t begin_list(struct flow *flow, int32_t code, struct slice body)
{
    return caller_request(flow->caller, code, NULL, NULL, body);
}

static void create_groups(struct flow *flow, const char *head)
{
    struct slice groups = list_of(flow, "groupConfigList", head, "'}");
    await_success(flow, begin_list(flow, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, groups));
}

static int32_t begin_commit(struct flow *flow, int group, int topic)
{
    char fields[80];
    snprintf(fields, sizeof fields, "consumerGroup=G%d&topic=T%d&queueId=0&commitOffset=0", group,
             topic);
    return begin(flow, REQUEST_UPDATE_CONSUMER_OFFSET, fields);
}

/* Group Gn has an offset in topic Tn. */
static struct flow *start_large(void)
{
    struct flow *flow = flow_start(NULL);
    struct slice topics = list_of(flow, "topicConfigList", "{'topicName':'T",
                                  "','readQueueNums':1,'writeQueueNums':1,'perm':6}");
    await_success(flow, begin_list(flow, REQUEST_UPDATE_AND_CREATE_TOPIC_LIST, topics));
    create_groups(flow, "{'groupName':'G");
    for (int i = 0; i < COUNT; i++)
        answer_free(caller_reply(flow->caller, begin_commit(flow, i, i), WAIT_MS));
    return flow;
}

static void check_copied_list(int32_t code, const char *entry)
{
    struct flow *flow = start_large();
    sim_process_delay_work(flow->process, SLOW_WORK_MS);
    int32_t first = begin(flow, code, "");
    begin(flow, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T7");
    begin(flow, REQUEST_DELETE_SUBSCRIPTIONGROUP, "groupName=G7");
    for (int i = 1; i < LARGE_REPLY_JOBS_MAX; i++)
        begin(flow, code, "");
    EXPECT(!access_contains(await_success(flow, begin(flow, code, "")), entry));
    EXPECT(!access_reply(flow, first, 0));
    EXPECT(access_contains(await_success(flow, first), entry));
    sim_run_for(flow->sim, WAIT_MS);
    sim_process_delay_work(flow->process, 0);
    flow_stop(flow);
}

TEST(large_tables, a_worker_formats_a_list_as_it_was_and_the_loop_those_beyond_the_limit)
{
    check_copied_list(REQUEST_GET_ALL_TOPIC_CONFIG, "\"T7\"");
    check_copied_list(REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG, "\"G7\"");
    check_copied_list(REQUEST_GET_ALL_CONSUMER_OFFSET, "\"T7@G7\"");
}

TEST(large_tables, the_progress_of_all_groups_follows_changes_and_counts_nothing_twice)
{
    struct flow *flow = start_large();
    struct broker_progress all;
    flow_send(flow, "T0", 0, "TAGS=a", "x");
    flow_send(flow, "T3999", 0, "TAGS=a", "x");
    sim_process_freeze(flow->process, true); /* The changes must not arrive after the reply. */
    int32_t slow = begin(flow, REQUEST_GET_BROKER_CONSUME_STATS, "isOrder=false");
    begin(flow, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T3999");
    for (int i = 0; i < 100; i++) { /* The table of groups is rehashed at 4,096. */
        char fields[32];
        snprintf(fields, sizeof fields, "group=H%d", i);
        begin(flow, REQUEST_GET_SUBSCRIPTIONGROUP_CONFIG, fields);
    }
    sim_run_for(flow->sim, 100);
    sim_process_freeze(flow->process, false);
    EXPECT_OK(bean_decode(&broker_progress_bean, await_success(flow, slow), &flow->arena,
                          "progress", &all));
    size_t rows = 0;
    for (size_t i = 0; i < all.groups.count; i++)
        rows += all.groups.items[i].topics.count;
    EXPECT_EQ(rows, COUNT - 1);
    EXPECT_EQ(all.lag, 1);
    flow_stop(flow);
}

static int32_t begin_deleting_all(struct flow *flow)
{
    int32_t opaque = begin_list(flow, REQUEST_DELETE_TOPIC_IN_BROKER_LIST,
                                list_of(flow, "topicList", "'T", "'"));
    int64_t left = flow_metric(flow, "rocketmq_topic_number");
    EXPECT(left > COUNT / 2);
    return opaque;
}

TEST(large_tables, requests_are_served_within_a_list_of_deletions)
{
    struct flow *flow = start_large();
    int64_t before = flow_metric(flow, "rocketmq_topic_number");
    int32_t slow = begin_deleting_all(flow);
    begin(flow, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T3999");
    flow_make_topic(flow, "T0", 1);
    await_success(flow, slow);
    flow_crash(flow);
    EXPECT_EQ(flow_metric(flow, "rocketmq_topic_number"), before - COUNT + 1);
    flow_stop(flow);
}

TEST(large_tables, the_broker_may_stop_within_its_jobs)
{
    struct flow *flow = start_large();
    sim_process_delay_work(flow->process, SLOW_WORK_MS);
    begin(flow, REQUEST_GET_ALL_TOPIC_CONFIG, "");
    begin(flow, REQUEST_GET_BROKER_CONSUME_STATS, "isOrder=false");
    int32_t slow = begin_deleting_all(flow);
    flow_free_broker(flow);
    const struct frame *reply = access_reply(flow, slow, WAIT_MS);
    EXPECT(!reply || reply->code == RESPONSE_SERVICE_NOT_AVAILABLE);
    sim_run_for(flow->sim, WAIT_MS);
    flow_stop(flow);
}

static bool has_started(const struct flow *flow, const char *group, int32_t queue_id)
{
    return offsets_query(flow->broker->offsets, SLICE("T0"), slice_text(group), queue_id) == 0;
}

static bool has_started_first_group(void *flow)
{
    return has_started(flow, "G0", 1);
}

static void add_third_queue(void *flow)
{
    struct topic_config topic = {SLICE("T0"), 3, 3, PERM_READ | PERM_WRITE};
    EXPECT_OK(topics_set(((struct flow *)flow)->broker->topics, &topic, &(bool){false}));
}

TEST(large_tables, all_groups_start_the_queues_that_are_added_while_they_are_visited)
{
    struct flow *flow = flow_start(NULL);
    flow_make_topic(flow, "T0", 1);
    create_groups(flow, "{'groupName':'G");
    create_groups(flow, "{'groupName':'G9");
    await_success(flow, begin_commit(flow, 0, 0));
    await_success(flow, begin_commit(flow, 93999, 0));
    sim_run_for(flow->sim, WAIT_MS);
    flow_make_topic(flow, "T0", 2);
    EXPECT(sim_run_until(flow->sim, has_started_first_group, flow, WAIT_MS));
    EXPECT(!has_started(flow, "G93999", 1));
    sim_call(flow->loop, add_third_queue, flow);
    sim_run_for(flow->sim, 1000);
    EXPECT(has_started(flow, "G0", 2) && has_started(flow, "G93999", 2));
    flow_stop(flow);
}

/* --- registration --- */

struct name_server {
    struct rpc_listener *listener;
    bool joins_parts;
    int32_t part_to_hold; /* 0 for none. */
    struct call *held;
    size_t largest;          /* Topics in one frame. */
    size_t listed, complete; /* Topics in the present list of parts, and in the last whole one. */
};

static void confirm(const struct name_server *server, struct call *call)
{
    struct register_broker_reply_header header = {.joins_parts = server->joins_parts};
    header_set(&header, register_broker_reply, joins_parts);
    call_reply(call, RESPONSE_SUCCESS, NULL, &register_broker_reply_kind, &header, SLICE(""));
}

static void confirm_held(void *server)
{
    confirm(server, ((struct name_server *)server)->held);
}

static void serve(void *ctx, struct call *call)
{
    struct name_server *server = ctx;
    struct arena arena = ARENA_EMPTY;
    struct register_body body = {0};
    struct register_broker_header header = {0};
    if (call->code == REQUEST_REGISTER_BROKER) {
        EXPECT_OK(header_decode(&register_broker_kind, call->frame, &header));
        EXPECT_OK(register_body_decode(call->body, false, call->version, &arena, &body));
    }
    size_t count = body.table.topics.count;
    arena_done(&arena);
    if (count > server->largest) server->largest = count;
    if (header.part) server->listed = count + (header.part == 1 ? 0 : server->listed);
    if (header.part && !header.is_partial) server->complete = server->listed;
    if (header.part && header.part == server->part_to_hold && !server->held) {
        server->held = call;
    } else {
        confirm(server, call);
    }
}

static struct loop *add_name_server(struct flow *flow, struct name_server *server)
{
    struct loop *loop = sim_loop_new(sim_process_new(flow->sim, "10.0.0.3"));
    struct rpc_service service = {.handle = serve, .ctx = server};
    EXPECT_OK(rpc_listen(loop, &(struct addr){.port = 9876}, 0, &service, NULL, &server->listener));
    await_success(
        flow, begin_list(flow, REQUEST_UPDATE_BROKER_CONFIG, SLICE("namesrvAddr=10.0.0.3:9876")));
    sim_run_for(flow->sim, 500);
    return loop;
}

TEST(large_tables, a_registration_in_parts_is_repeated_if_a_listed_topic_is_deleted_meanwhile)
{
    struct flow *flow = start_large();
    struct name_server server = {.joins_parts = true, .part_to_hold = 2};
    struct loop *loop = add_name_server(flow, &server);
    await_success(flow, begin(flow, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T0"));
    int32_t creation = begin_list(flow, REQUEST_UPDATE_AND_CREATE_TOPIC_LIST,
                                  SLICE("{'topicConfigList':[{'topicName':'new'}]}"));
    EXPECT(!access_reply(flow, creation, 1000));
    EXPECT(server.held && !server.complete);
    sim_call(loop, confirm_held, &server);
    await_success(flow, creation);
    sim_run_for(flow->sim, 1000);
    EXPECT_EQ(server.complete, flow_metric(flow, "rocketmq_topic_number"));
    EXPECT(server.largest < COUNT / 2);
    rpc_listener_close(server.listener);
    flow_stop(flow);
}

TEST(large_tables, a_name_server_that_does_not_join_parts_gets_one_frame_after_a_deletion)
{
    struct flow *flow = start_large();
    struct name_server server = {.joins_parts = false};
    add_name_server(flow, &server);
    server.largest = 0;
    await_success(flow, begin(flow, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T0"));
    sim_run_for(flow->sim, 1000);
    EXPECT_EQ(server.largest, flow_metric(flow, "rocketmq_topic_number"));
    rpc_listener_close(server.listener);
    flow_stop(flow);
}
