/* Which gRPC calls the proxy admits, and how it signs its own requests. */
#include "flow/security/grpc_access_kit.h"

#include "codec/handle/recall_handle.h"
#include "codec/handle/receipt_handle.h"

enum {
#define RPC(name, handler, asked, answered) RPC_##name,
#include "proxy/rpcs.def"
#undef RPC
    RPC_COUNT
};

static const struct {
    const char *name;
    const struct pb_message *request, *response;
} rpcs[] = {
#define RPC(name, handler, asked, answered) {#name, &v2_##asked##_pb, &v2_##answered##_pb},
#include "proxy/rpcs.def"
#undef RPC
};

/* A request about topic T and group g, and the rights that it takes. */
struct example {
    const void *request;
    bool publishes, needs_topic, needs_group;
};

/* Every response begins with its status. */
static int32_t call_status(struct grpc_world *w, int rpc, const void *request)
{
    struct slice bytes;
    struct grpc_client_call *call =
        world_begin(w, "c", rpcs[rpc].name, "20S", rpcs[rpc].request, request);
    EXPECT(grpc_client_message(call, WORLD_WAIT_MS, &bytes));
    const uint8_t *response = world_decode(w, rpcs[rpc].response, bytes);
    const struct v2_status *status;
    memcpy(&status, response + rpcs[rpc].response->fields[0].at, sizeof(const struct v2_status *));
    EXPECT(status);
    EXPECT_EQ(grpc_client_status(call, WORLD_WAIT_MS), GRPC_OK);
    return status->code;
}

static bool is_refused(struct grpc_world *w, const char *user, int rpc, const void *request)
{
    access_become(w, user);
    return call_status(w, rpc, request) == V2_CODE_UNAUTHORIZED;
}

static void expect_rule(struct grpc_world *w, int rpc, const struct example *example)
{
    const void *request = example->request;
    EXPECT(request); /* A new RPC needs an example. */
    EXPECT(is_refused(w, NULL, rpc, request));
    access_sign_with(w, "root", "wrong");
    EXPECT_EQ(call_status(w, rpc, request), V2_CODE_UNAUTHORIZED);
    EXPECT(is_refused(w, "none", rpc, request));
    EXPECT(is_refused(w, "other", rpc, request));
    EXPECT_EQ(is_refused(w, "group", rpc, request), example->needs_topic);
    EXPECT_EQ(is_refused(w, "topic", rpc, request), example->needs_group || example->publishes);
    EXPECT_EQ(is_refused(w, "sub", rpc, request), example->publishes);
    EXPECT_EQ(is_refused(w, "pub", rpc, request), !example->publishes && rpc != RPC_QueryRoute);
}

TEST(grpc_access, every_rpc_needs_exactly_its_rights)
{
    struct grpc_world *w = access_world_start(BROKER_OPEN, NULL);
    access_add_user(w, "none", "", "");
    access_add_user(w, "other", "All", "Topic:U,Group:h");
    access_add_user(w, "group", "Sub", "Group:g");
    access_add_user(w, "topic", "Sub", "Topic:T");
    access_add_user(w, "sub", "Sub", "Topic:T,Group:g");
    access_add_user(w, "pub", "Pub", "Topic:T");
    struct v2_resource *t = world_name(w, "T"), *g = world_name(w, "g");
    struct v2_message_queue *q = &(struct v2_message_queue){.topic = t};
#define PRODUCER(name, ...)                                                                        \
    {                                                                                              \
        &(struct v2_##name##_request){__VA_ARGS__}, true, true, false                              \
    }
#define CONSUMER(name, ...)                                                                        \
    {                                                                                              \
        &(struct v2_##name##_request){__VA_ARGS__}, false, true, true                              \
    }
#define OF_TOPIC(name, ...)                                                                        \
    {                                                                                              \
        &(struct v2_##name##_request){__VA_ARGS__}, false, true, false                             \
    }
#define OF_GROUP(name, ...)                                                                        \
    {                                                                                              \
        &(struct v2_##name##_request){__VA_ARGS__}, false, false, true                             \
    }
    const struct example examples[RPC_COUNT] = {
        [RPC_AckMessage] = CONSUMER(ack_message, .group = g, .topic = t),
        [RPC_ChangeInvisibleDuration] = CONSUMER(change_invisible_duration, .group = g, .topic = t),
        [RPC_EndTransaction] = PRODUCER(end_transaction, .topic = t),
        [RPC_ForwardMessageToDeadLetterQueue] =
            CONSUMER(forward_message_to_dead_letter_queue, .group = g, .topic = t),
        [RPC_GetOffset] = CONSUMER(get_offset, .group = g, .message_queue = q),
        [RPC_Heartbeat] =
            OF_GROUP(heartbeat, .group = g, .client_type = V2_CLIENT_TYPE_PUSH_CONSUMER),
        [RPC_NotifyClientTermination] = OF_GROUP(notify_client_termination, .group = g),
        [RPC_PullMessage] = CONSUMER(pull_message, .group = g, .message_queue = q),
        [RPC_QueryAssignment] = CONSUMER(query_assignment, .group = g, .topic = t),
        [RPC_QueryOffset] = OF_TOPIC(query_offset, .message_queue = q),
        [RPC_QueryRoute] = OF_TOPIC(query_route, .topic = t),
        [RPC_RecallMessage] = PRODUCER(recall_message, .topic = t),
        [RPC_ReceiveMessage] = CONSUMER(receive_message, .group = g, .message_queue = q),
        [RPC_SendMessage] = PRODUCER(send_message, .messages = {world_message(w, "T", "x"), 1}),
        [RPC_SyncLiteSubscription] = CONSUMER(sync_lite_subscription, .group = g, .topic = t),
        [RPC_UpdateOffset] = CONSUMER(update_offset, .group = g, .message_queue = q),
    };
    for (int rpc = 0; rpc < RPC_COUNT; rpc++)
        expect_rule(w, rpc, &examples[rpc]);
    struct message stored;
    EXPECT(world_pull(w, 0, "T", 0, 0, &stored));
    EXPECT(!world_pull(w, 0, "T", 0, 1, &stored));
    grpc_world_stop(w);
}

static int32_t send_as(struct grpc_world *w, const char *user, struct v2_message *message)
{
    access_become(w, user);
    return world_send(w, message)->status->code;
}

static struct v2_message *receive_one(struct grpc_world *w, const char *group, const char *topic)
{
    struct v2_receive_message_request request = world_receive_request(w, group, topic);
    struct world_received got = world_receive(w, "c", &request);
    EXPECT_EQ(got.code, V2_CODE_OK);
    EXPECT_EQ(got.count, 1);
    return got.messages[0];
}

static int32_t forward(struct grpc_world *w, struct slice handle)
{
    struct v2_forward_message_to_dead_letter_queue_request request = {
        .group = world_name(w, "g"),
        .topic = world_name(w, "T"),
        .receipt_handle = handle,
    };
    return call_status(w, RPC_ForwardMessageToDeadLetterQueue, &request);
}

TEST(grpc_access, pub_alone_and_sub_alone_are_enough_in_front_of_a_locked_broker)
{
    struct grpc_world *w = access_world_start(BROKER_LOCKED, NULL);
    access_add_user(w, "pub", "Pub", "Topic:T");
    access_add_user(w, "sub", "Sub", "Topic:T,Group:g");
    access_become(w, "sub");
    world_consumer(w, "c", "g", "T");
    access_become(w, "pub");
    world_producer(w, "p", "T");
    EXPECT_EQ(send_as(w, "pub", world_message(w, "T", "one")), V2_CODE_OK);
    access_become(w, "sub");
    EXPECT_EQ(world_ack(w, "c", "g", receive_one(w, "g", "T")), V2_CODE_OK);
    EXPECT_EQ(send_as(w, "pub", world_message(w, "T", "two")), V2_CODE_OK);
    access_become(w, "sub");
    EXPECT_EQ(forward(w, receive_one(w, "g", "T")->system_properties->receipt_handle), V2_CODE_OK);
    grpc_world_stop(w);
}

TEST(grpc_access, every_message_of_a_call_and_every_light_queue_is_judged)
{
    struct grpc_world *w = access_world_start(BROKER_OPEN, NULL);
    struct message stored;
    access_add_user(w, "pub", "Pub", "Topic:T");
    struct v2_message two[] = {*world_message(w, "T", "a"), *world_message(w, "U", "b")};
    EXPECT(is_refused(w, "pub", RPC_SendMessage,
                      &(struct v2_send_message_request){.messages = {two, 2}}));
    struct v2_message *m = world_message(w, "T", "c");
    m->user_properties.items = arena_take(&w->arena, sizeof *m->user_properties.items);
    m->user_properties.count = 1;
    m->user_properties.items[0].key = SLICE("INNER_MULTI_DISPATCH");
    m->user_properties.items[0].value = SLICE("%LMQ%own,%LMQ%foreign");
    access_allow(w, "pub", "Pub", "Topic:%LMQ%own", NULL);
    EXPECT_EQ(send_as(w, "pub", m), V2_CODE_UNAUTHORIZED);
    struct v2_message *smuggler = world_message(w, "T", "d");
    smuggler->system_properties->trace_context = SLICE("x\2INNER_MULTI_DISPATCH\1%LMQ%foreign");
    EXPECT_EQ(send_as(w, "pub", smuggler), V2_CODE_BAD_REQUEST);
    EXPECT(!world_pull(w, 0, "T", 0, 0, &stored));
    m->user_properties.items[0].value = SLICE("%LMQ%own");
    EXPECT_EQ(send_as(w, "pub", m), V2_CODE_OK);
    grpc_world_stop(w);
}

TEST(grpc_access, a_receipt_handle_does_not_reach_a_record_of_another_topic)
{
    struct grpc_world *w = access_world_start(BROKER_OPEN, NULL);
    struct message secret, dead;
    struct receipt_handle handle;
    struct buf forged = BUF_EMPTY;
    access_add_user(w, "sub", "Sub", "Topic:T,Group:g");
    access_become(w, "sub");
    world_consumer(w, "c", "g", "T");
    EXPECT_EQ(send_as(w, "root", world_message(w, "U", "secret")), V2_CODE_OK);
    EXPECT_EQ(send_as(w, "root", world_message(w, "T", "own")), V2_CODE_OK);
    EXPECT(world_pull(w, 0, "U", 0, 0, &secret));
    access_become(w, "sub");
    struct slice real = receive_one(w, "g", "T")->system_properties->receipt_handle;
    EXPECT(receipt_handle_parse(real, &handle));
    handle.log_offset = secret.log_offset;
    receipt_handle_write(&handle, &forged);
    EXPECT_EQ(forward(w, buf_slice(&forged)), V2_CODE_UNAUTHORIZED);
    EXPECT(!world_pull(w, 0, "%DLQ%g", 0, 0, &dead));
    EXPECT_EQ(forward(w, real), V2_CODE_OK);
    EXPECT(world_pull(w, 0, "%DLQ%g", 0, 0, &dead));
    EXPECT_TEXT(dead.body, "own");
    buf_done(&forged);
    grpc_world_stop(w);
}

TEST(grpc_access, a_recall_handle_does_not_reach_another_topic)
{
    struct grpc_world *w = access_world_start(BROKER_OPEN, NULL);
    struct recall_handle handle = {SLICE("U"), SLICE("broker-a"), SLICE("1"), SLICE("id")};
    struct buf text = BUF_EMPTY;
    access_add_user(w, "pub", "Pub", "Topic:T");
    recall_handle_encode(&handle, &text);
    struct v2_recall_message_request request = {world_name(w, "T"), buf_slice(&text)};
    EXPECT(is_refused(w, "pub", RPC_RecallMessage, &request));
    buf_done(&text);
    grpc_world_stop(w);
}

TEST(grpc_access, an_entry_with_addresses_counts_for_the_client_and_not_the_proxy)
{
    struct grpc_world *w = access_world_start(BROKER_LOCKED, NULL);
    access_add_user(w, "pub", "", "");
    access_allow(w, "pub", "Pub", "Topic:T", "10.0.0.9");
    access_allow(w, "pub", "Pub", "Topic:U", "10.0.0.6");
    EXPECT_EQ(send_as(w, "pub", world_message(w, "T", "x")), V2_CODE_OK);
    EXPECT_EQ(send_as(w, "pub", world_message(w, "U", "x")), V2_CODE_UNAUTHORIZED);
    grpc_world_stop(w);
}

TEST(grpc_access, whitelists_exempt_only_the_requests_that_they_name)
{
    static const char *const settings[] = {
        LOCKED, "authenticationWhitelist=apache.rocketmq.v2.QueryRouteRequest",
        "authorizationWhitelist=apache.rocketmq.v2.QueryRouteRequest", NULL};
    struct grpc_world *w = access_world_start(BROKER_OPEN, settings);
    struct v2_query_route_request route = {.topic = world_name(w, "T")};
    EXPECT_EQ(call_status(w, RPC_QueryRoute, &route), V2_CODE_OK);
    EXPECT_EQ(send_as(w, NULL, world_message(w, "T", "x")), V2_CODE_UNAUTHORIZED);
    grpc_world_stop(w);
}

TEST(grpc_access, report_only_mode_refuses_nothing)
{
    static const char *const settings[] = {LOCKED, "securityReportOnly=true", NULL};
    struct grpc_world *w = access_world_start(BROKER_LOCKED, settings);
    access_add_user(w, "none", "", "");
    world_consumer(w, "c", "g", "T");
    EXPECT_EQ(send_as(w, "none", world_message(w, "T", "x")), V2_CODE_OK);
    access_sign_with(w, "none", "wrong");
    EXPECT_EQ(forward(w, receive_one(w, "g", "T")->system_properties->receipt_handle), V2_CODE_OK);
    grpc_world_stop(w);
}

TEST(grpc_access, a_proxy_without_authentication_still_signs_its_requests)
{
    static const char *const inner[] = {"innerClientAuthenticationCredentials={\"accessKey\":"
                                        "\"root\",\"secretKey\":\"root-secret\"}",
                                        NULL};
    struct grpc_world *w = access_world_start(BROKER_LOCKED, inner);
    EXPECT_EQ(send_as(w, NULL, world_message(w, "T", "x")), V2_CODE_OK);
    world_restart_proxy(w); /* It has no credentials now. */
    struct v2_query_route_request route = {.topic = world_name(w, "T")};
    EXPECT_EQ(call_status(w, RPC_QueryRoute, &route), V2_CODE_INTERNAL_SERVER_ERROR);
    EXPECT_EQ(send_as(w, NULL, world_message(w, "T", "x")), V2_CODE_INTERNAL_SERVER_ERROR);
    grpc_world_stop(w);
}

TEST(grpc_access, a_proxy_that_cannot_get_the_accounts_is_not_ready_and_admits_nobody)
{
    static const char *const settings[] = {
        LOCKED,
        "innerClientAuthenticationCredentials={\"accessKey\":\"root\",\"secretKey\":\"not-right\"}",
        NULL};
    struct grpc_world *w = access_world_start(BROKER_LOCKED, settings);
    const char *why = NULL;
    EXPECT(!proxy_is_ready(w->proxy, &why));
    EXPECT(why);
    EXPECT_EQ(send_as(w, "root", world_message(w, "T", "x")), V2_CODE_INTERNAL_SERVER_ERROR);
    grpc_world_stop(w);
}

TEST(grpc_access, a_call_that_comes_before_the_accounts_waits_for_them)
{
    static const char *const settings[] = {LOCKED, NULL};
    struct world_options options = {.seed = 1, .brokers = 1, .proxy = settings, .broker = settings};
    struct grpc_world *w = grpc_world_start(&options);
    struct v2_query_route_request route = {.topic = world_name(w, "Missing")};
    const char *why;
    EXPECT(!proxy_is_ready(w->proxy, &why));
    access_become(w, "root");
    EXPECT_EQ(call_status(w, RPC_QueryRoute, &route), V2_CODE_TOPIC_NOT_FOUND);
    EXPECT(proxy_is_ready(w->proxy, &why));
    grpc_world_stop(w);
}
