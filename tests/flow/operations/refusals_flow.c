/* What `why` and `doctor` say of refusals. Name server, broker and proxy are separate processes. */
#include "broker/intake/awaited_replies.h"
#include "flow/operations/advice_kit.h"
#include "flow/security/grpc_access_kit.h"
#include "flow/security/signed_caller.h"
#include "os/refusal_log.h"

#include <stdlib.h>

#define INNER_USER                                                                                 \
    "innerClientAuthenticationCredentials={\"accessKey\":\"root\",\"secretKey\":\"root-secret\"}"
#define SEND_TO "a=P;c=TBW102;d=1;e=0;f=0;g=1;h=0;b="
#define PULL                                                                                       \
    "consumerGroup=G;topic=T;queueId=0;queueOffset=0;maxMsgNums=1;sysFlag=6;commitOffset=0;"       \
    "subVersion=1;subscription=*;expressionType=TAG;suspendTimeoutMillis=2000"
#define HEARTBEAT(group)                                                                           \
    "{\"clientID\":\"c\",\"consumerDataSet\":[{\"groupName\":\"" group "\",\"consumeType\":"       \
    "\"CONSUME_PASSIVELY\",\"messageModel\":\"CLUSTERING\",\"subscriptionDataSet\":"               \
    "[{\"topic\":\"T\",\"subString\":\"*\",\"subVersion\":1}]}]}"
#define NO_FINDING "no client is being refused"

static struct grpc_world *w;
static struct caller *broker, *names;
static struct team team;

static void expect_output(const char *part, bool is_there)
{
    if ((strstr(team.output, part) != NULL) != is_there)
        fail_msg("\"%s\" is %sin:\n%s", part, is_there ? "not " : "", team.output);
}

static void run(const char *user, const char *command, const char *part)
{
    team.user = user;
    EXPECT(team_run(&team, command) >= 0);
    expect_output(part, true);
}

/* The first sentence of `why` must have the part, and so must `doctor`. */
static void expect_named(const char *why, const char *part)
{
    run("root", "doctor", part);
    run("root", why, part);
    team.output[strcspn(team.output, "\n")] = 0;
    expect_output(part, true);
}

static void expect_end_of_refusals(void)
{
    sim_run_for(w->sim, REFUSAL_CURRENT_MS);
    run("root", "doctor", NO_FINDING);
}

static void announce(void *proxy)
{
    proxy_announce(proxy, "edge", "10.0.0.6:8081");
}

static void start_with(bool locks_name_server)
{
    static const char *const locked[] = {LOCKED, INNER_USER, NULL};
    w = grpc_world_start(
        &(struct world_options){1, 1, locked, locked, locks_name_server ? locked : NULL});
    team = (struct team){.world = w};
    sim_call(w->proxy_loop, announce, w->proxy);
    sim_run_for(w->sim, 5000);
    broker = w->brokers[0].caller;
    names = caller_open(w->sim, w->client_loop, "10.0.0.1", 9876);
    run("root", "topic create T --queues 1", "");
    access_add_user(w, "ann", "Sub", "Topic:*");
    access_add_user(w, "bob", "All", "Topic:*,Group:*");
}

static void start(void)
{
    start_with(true);
}

static void stop(void)
{
    caller_close(names);
    grpc_world_stop(w);
    free(team.output);
}

static int32_t send_as(const char *user, const char *topic)
{
    char fields[128];
    snprintf(fields, sizeof fields, SEND_TO "%s", topic);
    return signed_code(broker, user, REQUEST_SEND_MESSAGE_V2, fields, "x");
}

static int32_t send_by_grpc(const char *topic)
{
    return world_send(w, world_message(w, topic, "x"))->status->code;
}

static void miss_route(const char *fields)
{
    EXPECT_EQ(signed_code(names, NULL, REQUEST_GET_ROUTEINFO_BY_TOPIC, fields, ""),
              RESPONSE_TOPIC_NOT_EXIST);
}

static void miss_route_by_grpc(const char *topic)
{
    struct v2_address address = {.host = SLICE("10.0.0.9"), .port = WORLD_GRPC_PORT};
    struct v2_endpoints endpoints = {.addresses = {&address, 1}};
    struct v2_query_route_request query = {.topic = world_name(w, topic), .endpoints = &endpoints};
    access_become(w, "bob");
    EXPECT_EQ(WORLD_CALL(w, "c", "QueryRoute", query_route, &query)->status->code,
              V2_CODE_TOPIC_NOT_FOUND);
}

TEST(refusals, a_producer_without_pub_is_named_until_it_gets_the_right)
{
    start();
    for (int i = 0; i < 3; i++)
        EXPECT_EQ(send_as("ann", "T"), RESPONSE_NO_PERMISSION);
    expect_named("why send T", "a send was refused: User:ann has no permission");
    expect_output("(topic T, user ann, from ", true);
    expect_output("3 times", true);
    advice_follow(&team, "was refused", "grant", "USER=ann RESOURCE=Topic:T ACTION=Pub");
    EXPECT_EQ(send_as("ann", "T"), RESPONSE_SUCCESS);
    expect_end_of_refusals();
    run("root", "why send T", "accepted now. The last rejected send");
    stop();
}

static void refuse_pulls(int count, int64_t pause_ms)
{
    for (int i = 0; i < count; i++) {
        EXPECT_EQ(signed_code(broker, "ann", REQUEST_PULL_MESSAGE, PULL, ""),
                  RESPONSE_NO_PERMISSION);
        sim_run_for(w->sim, pause_ms);
    }
}

TEST(refusals, a_steady_series_ends_soon_but_bursts_do_not)
{
    start();
    refuse_pulls(30, 1000);
    expect_named("why group G", "a consumer was refused");
    expect_output("The broker's own answer: ", true);
    sim_run_for(w->sim, 5000);
    EXPECT_EQ(signed_code(broker, "bob", REQUEST_HEART_BEAT, "", HEARTBEAT("G")), 0);
    run("root", "why group G", "members");
    expect_output("was refused", false);
    run("root", "doctor", NO_FINDING);
    expect_output("Clients are refused", false);
    expect_end_of_refusals();
    for (int burst = 0; burst < 2; burst++) {
        refuse_pulls(30, 1);
        sim_run_for(w->sim, 30000);
        run("root", "doctor", "a consumer was refused");
    }
    stop();
}

TEST(refusals, a_misplaced_option_or_word_gets_the_right_command)
{
    start();
    run("root", "why group -g billing", "did you mean 'skylark admin why group GROUP");
    run("root", "why send -t T", "did you mean 'skylark admin why send TOPIC'");
    run("root", "doctor --prob", "did you mean 'skylark admin doctor --probe'");
    run("root", "doctor probe", "did you mean 'skylark admin doctor --probe'");
    stop();
}

TEST(refusals, an_old_password_is_named_on_both_protocols)
{
    start();
    access_update_user(w, "bob", "{\"password\":\"another\"}");
    access_become(w, "bob");
    EXPECT_EQ(send_by_grpc("T"), V2_CODE_UNAUTHORIZED);
    expect_named("why send T", "SendMessage was refused: check signature failed (claimed user bob");
    EXPECT_EQ(send_as("bob", "T"), RESPONSE_NO_PERMISSION);
    expect_named("why send T", "check signature failed (topic T, claimed user bob");
    stop();
}

TEST(refusals, a_grpc_send_to_a_missing_topic_is_named)
{
    start();
    miss_route_by_grpc("New");
    expect_named("why send New", "gRPC QueryRoute was refused: No topic route");
    EXPECT_EQ(send_by_grpc("New"), V2_CODE_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE);
    expect_named("why send New", "gRPC SendMessage was refused");
    run("root", "why send T", "no recent send");
    sim_run_for(w->sim, REFUSAL_CURRENT_MS);
    run("root", "why send New", "Earlier, gRPC SendMessage was refused");
    stop();
}

TEST(refusals, a_consumer_without_sub_is_named_on_both_protocols)
{
    start();
    run("root", "group create G", "");
    run("root", "why group G", "Start one, or check its group name");
    struct v2_subscription subscription = {.group = world_name(w, "G")};
    struct v2_settings settings = {.client_type = V2_CLIENT_TYPE_PUSH_CONSUMER,
                                   .pub_sub_case = V2_SETTINGS_SUBSCRIPTION,
                                   .subscription = &subscription};
    access_become(w, "ann");
    EXPECT_EQ(world_command(w, world_settings(w, "c", &settings), 1000)->status->code,
              V2_CODE_UNAUTHORIZED);
    expect_named("why group G", "Telemetry was refused: User:ann has no permission");
    expect_output("(group G, user ann, client c, ", true);
    EXPECT_EQ(signed_code(broker, "ann", REQUEST_HEART_BEAT, "", HEARTBEAT("H")),
              RESPONSE_NO_PERMISSION);
    expect_named("why group H", "a consumer was refused: User:ann has no permission");
    advice_follow(&team, "was refused", "grant", "USER=ann RESOURCE=Group:H ACTION=Sub");
    EXPECT_EQ(signed_code(broker, "ann", REQUEST_HEART_BEAT, "", HEARTBEAT("H")), 0);
    expect_end_of_refusals();
    stop();
}

TEST(refusals, a_refused_heartbeat_comes_before_its_consequence)
{
    start();
    access_add_user(w, "eve", "Sub", "Group:G");
    for (int i = 0; i < REFUSAL_LASTING_COUNT; i++) {
        sim_run_for(w->sim, REFUSAL_LASTING_MS / 2);
        EXPECT_EQ(signed_code(broker, "eve", REQUEST_HEART_BEAT, "", HEARTBEAT("G")),
                  RESPONSE_NO_PERMISSION);
        sim_run_for(w->sim, 1000);
        signed_code(broker, "eve", REQUEST_GET_CONSUMER_LIST_BY_GROUP, "consumerGroup=G", "");
    }
    run("root", "why group G", "also: a consumer was refused: no consumer for this group");
    expect_named("why group G", "User:eve has no permission");
    stop();
}

TEST(refusals, doctor_counts_the_refused_starts_that_it_does_not_check)
{
    start();
    for (int i = 0; i < 12; i++) {
        char body[160];
        snprintf(body, sizeof body,
                 "{\"clientId\":\"c\",\"group\":\"G%d\",\"subscriptionData\":{\"topic\":"
                 "\"T\",\"subString\":\"a >\",\"expressionType\":\"SQL92\"}}",
                 i);
        signed_code(broker, i % 2 ? "bob" : "root", REQUEST_CHECK_CLIENT_CONFIG, "", body);
    }
    sim_run_for(w->sim, 1000);
    expect_end_of_refusals();
    expect_output("not checked: 2 more", true);
    stop();
}

static void exceed_with_second_consumer(const char *quota, const char *reason)
{
    start();
    run("root", quota, "");
    struct caller *second = world_connect(w, 0);
    EXPECT_EQ(signed_code(broker, "bob", REQUEST_HEART_BEAT, "", HEARTBEAT("G")), 0);
    signed_begin(broker, "bob", REQUEST_PULL_MESSAGE, PULL, "");
    sim_run_for(w->sim, 100);
    EXPECT_EQ(signed_code(second, "bob", REQUEST_PULL_MESSAGE, PULL, ""), RESPONSE_SYSTEM_BUSY);
    expect_named("why group G", reason);
    caller_close(second);
}

TEST(refusals, the_quota_of_connections_is_named)
{
    exceed_with_second_consumer("quota set --user bob --connections 1", "quota: --connections 1");
    struct caller *producer = broker = world_connect(w, 0);
    EXPECT_EQ(send_as("bob", "T"), RESPONSE_SYSTEM_BUSY); /* This reply comes after a pause. */
    expect_named("why send T", "--connections 1 (topic T, user bob");
    advice_follow(&team, "was refused", "quota set", "USER=bob --LIMIT=--connections N=5");
    EXPECT_EQ(send_as("bob", "T"), RESPONSE_SUCCESS);
    expect_end_of_refusals();
    caller_close(producer);
    stop();
}

TEST(refusals, the_quota_of_waiting_requests_is_named)
{
    exceed_with_second_consumer("quota set --user bob --waiting 1", "quota: --waiting 1");
    advice_follow(&team, "was refused", "quota set", "USER=bob --LIMIT=--waiting N=5");
    signed_begin(broker, "bob", REQUEST_PULL_MESSAGE, PULL, "");
    EXPECT_EQ(signed_code(broker, "bob", REQUEST_PULL_MESSAGE, PULL, ""), RESPONSE_PULL_NOT_FOUND);
    expect_end_of_refusals();
    stop();
}

TEST(refusals, the_quota_of_groups_is_named_on_both_protocols)
{
    start();
    run("root", "quota set --user bob --groups 1", "");
    EXPECT_EQ(signed_code(broker, "bob", REQUEST_HEART_BEAT, "", HEARTBEAT("First")), 0);
    signed_code(broker, "bob", REQUEST_HEART_BEAT, "", HEARTBEAT("G"));
    expect_named("why group G", "quota of 1 groups, so G is not created");
    access_become(w, "bob");
    world_consumer(w, "c", "H", "T");
    struct v2_receive_message_request request = world_receive_request(w, "H", "T");
    world_receive(w, "c", &request);
    expect_named("why group H", "quota of 1 groups, so H is not created");
    advice_follow(&team, "was refused", "quota set", "USER=bob --LIMIT=--groups N=5");
    EXPECT_EQ(world_receive(w, "c", &request).code, V2_CODE_MESSAGE_NOT_FOUND);
    expect_end_of_refusals();
    stop();
}

TEST(refusals, the_misspelled_topic_of_a_new_group_is_named_until_it_exists)
{
    start();
    miss_route_by_grpc("Typo");
    expect_named("why group G", "for the topic: Typo");
    advice_follow(&team, "was refused", "create", "TOPIC=Typo");
    miss_route("topic=Tpyo");
    run("root", "why group G", "for the topic: Tpyo");
    run("root", "doctor", NO_FINDING); /* One lookup may be mqadmin's. */
    for (int i = 0; i < 2; i++) {
        sim_run_for(w->sim, 30000);
        miss_route("topic=Tpyo");
    }
    expect_named("why group G", "for the topic: Tpyo");
    stop();
}

TEST(refusals, a_grpc_consumer_and_the_tools_get_the_position_of_a_filter_error)
{
    start();
    access_become(w, "bob");
    world_consumer(w, "c", "G", "T");
    struct v2_filter_expression sql = {.type = V2_FILTER_TYPE_SQL,
                                       .expression = SLICE("a > 'abc'")};
    struct v2_receive_message_request request = world_receive_request(w, "G", "T");
    request.filter_expression = &sql;
    struct world_received received = world_receive(w, "c", &request);
    EXPECT_EQ(received.code, V2_CODE_ILLEGAL_FILTER_EXPRESSION);
    char *text = must_dup(received.text);
    expect_named("why group G", text);
    expect_output("is invalid at character ", true);
    free(text);
    stop();
}

TEST(refusals, ordinary_answers_and_the_typos_of_tools_are_no_findings)
{
    start();
    access_become(w, "bob");
    world_consumer(w, "c", "H", "T");
    struct v2_receive_message_request request = world_receive_request(w, "H", "T");
    for (int i = 0; i < REFUSAL_LASTING_COUNT; i++) {
        miss_route("topic=%RETRY%New");
        miss_route("topic=RMQ_SYS_TRACE_TOPIC");
        miss_route("topic=Automatic");
        EXPECT_EQ(signed_code(broker, "bob", REQUEST_PULL_MESSAGE, PULL, ""),
                  RESPONSE_PULL_NOT_FOUND);
        EXPECT_EQ(signed_code(broker, "bob", REQUEST_QUERY_CONSUMER_OFFSET,
                              "consumerGroup=New;topic=T;queueId=0;setZeroIfNotFound=false", ""),
                  RESPONSE_QUERY_NOT_FOUND);
        EXPECT_EQ(world_receive(w, "c", &request).code, V2_CODE_MESSAGE_NOT_FOUND);
        EXPECT_EQ(signed_code(broker, "bob", REQUEST_GET_CONSUMER_CONNECTION_LIST,
                              "consumerGroup=New", ""),
                  RESPONSE_CONSUMER_NOT_ONLINE);
        run("root", "topic describe Typo", "Typo");
        run("ann", "user list", "super user");
        sim_run_for(w->sim, REFUSAL_LASTING_MS / 2);
    }
    run("root", "doctor", "for the topic: Automatic");
    EXPECT_EQ(send_as("bob", "Automatic"), RESPONSE_SUCCESS);
    sim_run_for(w->sim, 1000);
    run("root", "doctor", NO_FINDING);
    stop();
}

TEST(refusals, a_user_sees_only_its_own_and_no_unknown_name_is_kept)
{
    start();
    access_become(w, "ann");
    EXPECT_EQ(send_by_grpc("T"), V2_CODE_UNAUTHORIZED);
    EXPECT_EQ(send_as("ann", "T"), RESPONSE_NO_PERMISSION);
    EXPECT_EQ(send_as("swapped-password", "T"), RESPONSE_NO_PERMISSION);
    run("ann", "why send T", "User:ann has no permission");
    run("ann", "doctor", "User:ann has no permission");
    EXPECT_EQ(send_as("bob", "T"), RESPONSE_SUCCESS); /* The text for an idle topic has "cannot". */
    run("bob", "why send T", "Not checked: refusals of other users");
    expect_output("ann", false);
    run("bob", "doctor", NO_FINDING);
    run("root", "why send T", "User:(unknown name) is not found");
    expect_output("swapped", false);
    int32_t opaque = signed_begin(names, "bob", REQUEST_GET_NAMESRV_REFUSALS,
                                  "proxy=edge at 10.0.0.6:8081;view=2;owner=ann", "");
    struct answer *reply = caller_reply(names, opaque, 1000);
    free(team.output);
    team.output = must_dup(reply->frame.body);
    expect_output("\"own\":true", true);
    expect_output("ann", false);
    answer_free(reply);
    stop();
}

TEST(refusals, the_refused_send_of_one_user_does_not_change_the_answer_to_another)
{
    start();
    run("bob", "why send T --json", "no recent send of yours");
    char *before = must_strdup(team.output);
    EXPECT_EQ(send_as("ann", "T"), RESPONSE_NO_PERMISSION);
    run("bob", "why send T --json", before);
    free(before);
    stop();
}

TEST(refusals, neither_a_user_nor_a_claimed_name_displaces_the_entries_of_a_user)
{
    start();
    access_add_user(w, "eve", "Sub", "Topic:T");
    EXPECT_EQ(send_as("ann", "T"), RESPONSE_NO_PERMISSION);
    access_update_user(w, "ann", "{\"password\":\"another\"}");
    for (int i = 0; i < 4 * REFUSALS_PER_OWNER_MAX; i++) {
        char topic[16];
        snprintf(topic, sizeof topic, "T%d", i);
        EXPECT_EQ(send_as(i % 2 ? "ann" : "eve", topic), RESPONSE_NO_PERMISSION);
    }
    sim_run_for(w->sim, 30000); /* The address may log in again. */
    run("root", "why send T", "(topic T, user ann");
    stop();
}

TEST(refusals, a_oneway_request_and_a_failed_handshake_are_named)
{
    start();
    struct buf bytes = BUF_EMPTY;
    struct frame_writer writer;
    frame_begin(&writer, &bytes,
                &(struct frame_head){.code = REQUEST_SEND_MESSAGE_V2, .flag = FRAME_FLAG_ONEWAY});
    frame_put(&writer, SLICE("b"), SLICE("T"));
    frame_end(&writer, 0);
    caller_send(broker, buf_slice(&bytes));
    buf_done(&bytes);
    expect_named("why send T",
                 "a send was refused: the client has no credentials: username cannot be null");
    struct caller *secure = world_connect(w, 0);
    caller_send(secure, SLICE("\x16\x03\x01"));
    expect_named("why group G", "connection was refused: TLS is disabled");
    caller_close(secure);
    stop();
}

static void speak_at(const char *host, uint16_t port, struct slice bytes, const char *finding)
{
    struct caller *client = caller_open(w->sim, w->client_loop, host, port);
    caller_send(client, bytes);
    expect_named("why send T", finding);
    expect_output("Correct the port", true);
    caller_close(client);
}

TEST(refusals, a_client_on_the_wrong_port_is_named_with_its_protocol)
{
    start();
    speak_at("10.0.0.1", 9876, SLICE("PRI * HTTP/2.0\r\n"),
             "gRPC (HTTP/2), but this port serves remoting (port 9876)");
    speak_at("10.0.0.1", 9876, SLICE("GET / HTTP/1.1\r\n"), "speak HTTP, but");
    speak_at("10.0.0.6", WORLD_GRPC_PORT, SLICE("\x10\x10\0\4MQTT"), "speak MQTT, but");
    run("root", "doctor -n 10.0.0.6:8081", "the port may serve gRPC");
    run("root", "why send T -n 10.0.0.6:8081", "the port may serve gRPC");
    expect_named("why send T", "remoting, but this port serves gRPC (port 8081)");
    signed_code(broker, "root", REQUEST_GET_ROUTEINFO_BY_TOPIC, "topic=%RETRY%G", "");
    expect_named("why group G", "takes this broker for a name server");
    stop();
}

TEST(refusals, a_lookup_at_the_brokers_port_concerns_only_its_topic)
{
    static const char text[] = "takes this broker for a name server";
    start();
    run("root", "topic create U", "");
    signed_code(broker, "root", REQUEST_GET_ROUTEINFO_BY_TOPIC, "topic=TBW102", "");
    signed_code(broker, "root", REQUEST_GET_ROUTEINFO_BY_TOPIC, "topic=T", "");
    expect_named("why send T", text);
    run("root", "topic describe T --json", "\"state\":\"refused\"");
    run("root", "topic describe U --json", "\"state\":\"ok\"");
    run("root", "why send U", "");
    expect_output(text, false);
    run("root", "why group G", "");
    expect_output(text, false);
    stop();
}

TEST(refusals, the_verdict_comes_first_and_covers_clients_and_missing_checks)
{
    start();
    run("bob", "doctor", "Not everything was checked: servers and other users");
    run("root", "doctor", "Topics with a send rate of 0: 1 (T)");
    expect_output("Clients are refused", false);
    EXPECT_EQ(send_as("ann", "T"), RESPONSE_NO_PERMISSION);
    expect_named("doctor", "Clients are refused, stalled or failing: refused.");
    run("root", "doctor --json", "\"verdict\":\"clients_affected\",\"healthy\":true");
    stop();
}

TEST(refusals, a_topic_without_sends_is_explained)
{
    start();
    run("root", "topic create orders", "");
    run("root", "why send Orders", "topic Orders does not exist");
    expect_output("spelling or namespace: orders.", true);
    EXPECT_EQ(send_as("bob", "shop%T"), RESPONSE_SUCCESS);
    run("root", "why send T", "shop%T (gets messages). If one of them is meant");
    expect_output("correct the producer\nalso: no remoting producer is connected", true);
    expect_output("that it runs\nalso: if a producer's sends succeed", true);
    expect_output("with this cluster's (10.0.0.1:9876)", true);
    miss_route_by_grpc("Orders");
    run("root", "why send Orders", "create Orders'. The broker's own answer: ");
    expect_output("also: topics that differ only in spelling or namespace: orders", true);
    expect_output("also: topic Orders does not exist", false);
    access_add_user(w, "eve", "All", "Topic:T");
    run("eve", "why send T", "none has arrived");
    expect_output("shop", false);
    access_become(w, "bob");
    world_producer(w, "p", "T");
    run("root", "why send T", "connected: 1. Their SDK itself rejects");
    run("root", "why send T --all", "rejects a transactional message with a delay");
    run("root", "why send T --all", "ifWrongType");
    expect_output("NORMAL, or whose body exceeds 4194304 bytes", true);
    EXPECT_EQ(send_by_grpc("T"), V2_CODE_OK);
    run("root", "why send T", "messages are arriving");
    run("root", "doctor", "send rate of 0: 1 (orders)");
    stop();
}

TEST(refusals, a_read_only_route_is_named_and_the_probe_leaves_no_finding)
{
    start();
    run("root", "wipeWritePerm -b broker-a", "");
    expect_named("why send T", "no writable queue of this broker");
    expect_output("addWritePerm -b broker-a", true);
    run("root", "doctor --probe", "not sent: no writable queue");
    expect_output(NO_FINDING, true);
    run("root", "addWritePerm -b broker-a", "");
    expect_named("why send T", "would be accepted");
    run("root", "doctor", NO_FINDING);
    expect_output("read-only route", false);
    stop();
}

static void send_correlated(int32_t code, int id)
{
    char fields[160];
    snprintf(fields, sizeof fields, SEND_TO "T;i=REPLY_TO_CLIENT\1p\2TTL\1%d\2CORRELATION_ID\1%d",
             3000, id);
    signed_code(broker, "root", code, fields, "x");
}

TEST(refusals, requests_without_a_reply_in_time_are_counted_within_a_limit)
{
    start();
    for (int id = 0; id < 4; id++)
        send_correlated(REQUEST_SEND_MESSAGE_V2, id);
    run("root", "why send T", "messages are arriving");
    send_correlated(REQUEST_SEND_REPLY_MESSAGE_V2, 0);
    sim_run_for(w->sim, REFUSAL_CURRENT_MS + 1000);
    expect_named("why send T", "3000 ms: 3 got none, and 0 a late one");
    send_correlated(REQUEST_SEND_REPLY_MESSAGE_V2, 1);
    run("root", "doctor", "2 got none, and 1 a late one");
    sim_run_for(w->sim, AWAITED_REPLY_KEPT_MS);
    run("root", "doctor", NO_FINDING);
    expect_output("got none", false);
    for (int id = 0; id < 12 * AWAITED_REPLIES_MAX; id++)
        send_correlated(REQUEST_SEND_MESSAGE_V2, id * 7919);
    sim_run_for(w->sim, 4000);
    run("root", "why send T", ": 256 got none");
    stop();
}

TEST(refusals, a_server_whose_record_is_not_read_is_named)
{
    start_with(false);
    access_become(w, "ann");
    EXPECT_EQ(send_by_grpc("T"), V2_CODE_UNAUTHORIZED);
    expect_named("why send T", "users are being refused");
    expect_output("User:ann", false);
    world_restart_proxy(w);
    expect_named("why send T", "the proxy is not connected");
    expect_output("is down, which stops the clients", true);
    expect_output("Not checked: refusals at proxy edge", true);
    stop();
}

static void pull_for_a_while(void)
{
    for (int i = 0; i < 15; i++) {
        signed_code(broker, "bob", REQUEST_PULL_MESSAGE, PULL, "");
        sim_run_for(w->sim, 1000);
    }
}

TEST(refusals, a_short_await_duration_is_named_and_is_no_stop)
{
    start();
    run("root", "group create G", "");
    access_become(w, "bob");
    world_consumer(w, "c", "G", "T");
    struct v2_receive_message_request q = world_receive_request(w, "G", "T");
    world_receive(w, "c", &q);
    for (int i = 0; i < 16; i++) {
        sim_run_for(w->sim, 5000);
        EXPECT_EQ(send_as("bob", "T"), RESPONSE_SUCCESS);
        struct grpc_client_call *call =
            world_begin(w, "c", "ReceiveMessage", "4S", &v2_receive_message_request_pb, &q);
        EXPECT_EQ(world_received(w, call, WORLD_WAIT_MS).code, V2_CODE_ILLEGAL_POLLING_TIME);
    }
    expect_named("why group G", "setAwaitDuration");
    run("root", "why group G", "calls that a proxy refuses");
    expect_output("stopped asking", false);
    run("root", "doctor", "none has reached this broker since");
    expect_output("stopped asking", false);
    stop();
}

TEST(refusals, an_unspecified_topic_type_is_named_with_its_command)
{
    start();
    run("root", "topic update T --attributes +message.type=UNSPECIFIED --yes", "");
    run("root", "why send T", "topic update T --attributes +message.type=NORMAL'");
    run("root", "topic update T --attributes +message.type=NORMAL", "");
    run("root", "why send T", "would be accepted");
    expect_output("UNSPECIFIED", false);
    stop();
}

TEST(refusals, a_refused_consumer_need_not_be_started)
{
    start();
    run("root", "group create G", "");
    run("root", "why group G --all", "has been created before");
    expect_output("check its group name", true);
    for (int i = 0; i < 15; i++) {
        signed_code(broker, "ann", REQUEST_PULL_MESSAGE, PULL, "");
        sim_run_for(w->sim, 1000);
    }
    run("root", "why group G", "correct that first");
    expect_output("check its group name", false);
    stop();
}

TEST(refusals, an_invalid_message_is_explained_by_its_setter)
{
    start();
    access_become(w, "bob");
    EXPECT_EQ(world_send(w, world_message(w, "T", ""))->status->code, V2_CODE_MESSAGE_BODY_EMPTY);
    expect_named("why send T", "at least 1 byte to setBody");
    stop();
}

TEST(refusals, the_advice_raises_the_receive_quota_of_a_user)
{
    start();
    run("root", "message send T a-body-that-exceeds-the-quota", "");
    run("root", "quota set --user bob --bytes-out 10", "");
    EXPECT_EQ(signed_code(broker, "bob", REQUEST_HEART_BEAT, "", HEARTBEAT("G")), 0);
    pull_for_a_while();
    run("root", "why group G", "");
    advice_follow(&team, "held back: user bob", "--user", "USER=bob N=1M");
    pull_for_a_while();
    run("root", "why group G", "members");
    advice_expect_gone(&team, "held back: user bob");
    stop();
}

TEST(refusals, a_consumer_that_gave_up_at_its_start_is_recalled_until_one_connects)
{
    start();
    run("root", "group create G", "");
    run("root", "broker config set enablePropertyFilter false", "");
    EXPECT_EQ(signed_code(broker, "bob", REQUEST_CHECK_CLIENT_CONFIG, "",
                          "{\"clientId\":\"c\",\"group\":\"G\",\"subscriptionData\":{\"topic\":"
                          "\"T\",\"subString\":\"a > 1\",\"expressionType\":\"SQL92\"}}"),
              RESPONSE_SYSTEM_ERROR);
    sim_run_for(w->sim, 1000);
    expect_end_of_refusals();
    run("root", "why group G", "earlier, a consumer was refused");
    expect_output("SQL92", true);
    expect_output("enablePropertyFilter true", true);
    run("root", "doctor", "one may have given up");
    advice_follow(&team, "given up", "enablePropertyFilter", "");
    run("root", "why group H", "members");
    expect_output("was refused", false);
    EXPECT_EQ(signed_code(broker, "bob", REQUEST_HEART_BEAT, "", HEARTBEAT("G")), 0);
    run("root", "why group G", "members");
    expect_output("was refused", false);
    run("root", "doctor", NO_FINDING);
    expect_output("given up", false);
    stop();
}

TEST(refusals, a_mistaken_group_is_corrected_with_names_that_the_user_may_see)
{
    start();
    run("root", "group create billing", "");
    run("root", "why group biling", "The nearest group is billing");
    run("root", "why group T", "That is the name of a topic");
    run("root", "why queue T billing 0", "the order is GROUP TOPIC QUEUE");
    run("root", "why queue billing U 0", "does not exist on any broker (");
    access_add_user(w, "eve", "All", "Group:biling,Group:T");
    run("eve", "why group biling", "not known to this broker. Check");
    run("eve", "why group T", "not known to this broker. Check");
    stop();
}

TEST(refusals, a_quiet_broker_is_compared_with_the_others)
{
    static const char *const locked[] = {LOCKED, INNER_USER, NULL};
    w = grpc_world_start(&(struct world_options){1, 2, locked, locked, NULL});
    team = (struct team){.world = w};
    sim_run_for(w->sim, 5000);
    broker = w->brokers[0].caller;
    names = caller_open(w->sim, w->client_loop, "10.0.0.1", 9876);
    run("root", "topic create T --queues 1", "");
    run("root", "why send T --all", "properties over 32 KB");
    EXPECT_EQ(send_as("root", "T"), RESPONSE_SUCCESS);
    EXPECT_EQ(send_as("root", "Automatic"), RESPONSE_SUCCESS);
    sim_run_for(w->sim, 25000);
    run("root", "why send T --all", "has got messages on broker-a since");
    expect_output("have arrived in the last minute", true);
    expect_output("exceptions", false);
    expect_output("only this broker", false);
    expect_output("no remoting producer", false);
    run("root", "why send Automatic", "so broker-b gets none");
    sim_run_for(w->sim, 60000);
    run("root", "why send T", "may just be idle");
    stop();
}

TEST(refusals, the_advice_raises_the_longest_delay)
{
    const char *topic_and_delay = "T;i=TIMER_DELAY_SEC\001604800\002";
    start();
    EXPECT_EQ(send_as("bob", topic_and_delay), RESPONSE_MESSAGE_ILLEGAL);
    expect_named("why send T", "timerMaxDelaySec");
    expect_output("it has TIMER_DELAY_SEC=604800", true);
    advice_follow(&team, "was refused", "timerMaxDelaySec", "N=700000");
    EXPECT_EQ(send_as("bob", topic_and_delay), RESPONSE_SUCCESS);
    stop();
}

TEST(refusals, causes_in_the_client_are_offered_only_when_they_fit)
{
    start();
    run("root", "why send T --all", "the same instanceName");
    expect_output("ifNotStarted", true);
    EXPECT_EQ(send_as("bob", "T"), RESPONSE_SUCCESS);
    run("root", "why send T --all", "ifOutOfOrder");
    expect_output("ifNotStarted", false);
    run("root", "topic update T --perm R", "");
    run("root", "why send T --json", "obstacle");
    expect_output("ifTimeout", false);
    run("root", "group create fresh", "");
    run("root", "topic update T --perm W", "");
    run("root", "why group fresh", "Topic T is not readable (perm=2)");
    expect_output("check its group name", false);
    run("root", "topic update T --perm RW", "");
    access_become(w, "bob");
    world_consumer(w, "c1", "fresh", "T");
    world_consumer(w, "c2", "fresh", "T");
    sim_run_for(w->sim, 10000);
    run("root", "why group fresh --all", "namespace separates nothing");
    stop();
}
