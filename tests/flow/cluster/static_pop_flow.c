/* Static topics with gRPC clients and pops, while and after their queues move. */
#include "flow/cluster/static_kit.h"

#include "broker/classes/classes.h"
#include "broker/forwarding.h"
#include "codec/stored/properties.h"

enum { TIDIED_MS = 320000 };

static struct team *team;
static struct grpc_world *world;

/* No queue counts as young, so that a group without an offset would start at its end. */
static void start(int queues)
{
    team = static_start(queues, "initPopOffsetByCheckMsgInMem=false");
    world = team->world;
}

static struct v2_send_message_response *try_send(const char *key, const char *tag, const char *body)
{
    struct v2_message *message = world_message(world, "S", body);
    if (key) message->system_properties->message_group = slice_text(key);
    if (tag) message->system_properties->tag = slice_text(tag);
    return world_send(world, message);
}

/* Sends one message for each character, all with one key. Returns the last one's offset. */
static int64_t send_each(const char *tag, const char *bodies)
{
    int64_t offset = -1;
    for (; *bodies; bodies++) {
        struct v2_send_message_response *sent = try_send("key", tag, (char[]){*bodies, 0});
        EXPECT_EQ(sent->status->code, V2_CODE_OK);
        offset = sent->entries.items->offset;
    }
    return offset;
}

/* The client is named after the tags that it subscribes to. */
static void join(const char *group, const char *tags)
{
    struct v2_filter_expression filter = {V2_FILTER_TYPE_TAG, slice_text(tags)};
    struct v2_subscription_entry entry = {world_name(world, "S"), &filter};
    struct v2_subscription subscription = {.group = world_name(world, group),
                                           .subscriptions = {&entry, 1}};
    struct v2_settings settings = {.has_client_type = true,
                                   .client_type = V2_CLIENT_TYPE_SIMPLE_CONSUMER,
                                   .pub_sub_case = V2_SETTINGS_SUBSCRIPTION,
                                   .subscription = &subscription};
    EXPECT(world_command(world, world_settings(world, tags, &settings), WORLD_WAIT_MS));
    sim_run_for(world->sim, 100);
}

static struct world_received receive(const char *group, const char *tags)
{
    struct v2_filter_expression filter = {V2_FILTER_TYPE_TAG, slice_text(tags)};
    struct v2_receive_message_request request = world_receive_request(world, group, "S");
    request.filter_expression = &filter;
    request.invisible_duration->seconds = 600;
    return world_receive(world, tags, &request);
}

static void acknowledge(const char *group, const char *tags, const struct world_received *got)
{
    for (size_t i = 0; i < got->count; i++) {
        EXPECT_EQ(world_ack(world, tags, group, got->messages[i]), V2_CODE_OK);
    }
}

/* Receives and acknowledges until a long poll stays empty. */
static void expect_drained(const char *group, const char *tags, const char *bodies)
{
    struct buf all = BUF_EMPTY;
    for (struct world_received got; (got = receive(group, tags)).count;) {
        for (size_t i = 0; i < got.count; i++) {
            buf_put_slice(&all, got.messages[i]->body);
        }
        acknowledge(group, tags, &got);
    }
    EXPECT_TEXT(buf_slice(&all), bodies);
    buf_done(&all);
}

static int64_t committed(int broker, const char *group)
{
    struct query_offset_header header = {.consumer_group = slice_text(group), .topic = SLICE("S")};
    struct rpc_request request = {REQUEST_QUERY_CONSUMER_OFFSET, &query_offset_kind, &header};
    return static_ask(team, broker, &request, "offset");
}

static void commit(int broker, int64_t offset)
{
    struct update_offset_header header = {
        .consumer_group = SLICE("G"), .topic = SLICE("S"), .commit_offset = offset};
    struct rpc_request request = {REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &header};
    EXPECT_EQ(static_ask(team, broker, &request, NULL), 0);
    sim_run_for(world->sim, 100);
}

/* "12" on broker-a, "34" on broker-b, "56" on broker-c and "78" on broker-a again. */
static void fill_four_segments(void)
{
    EXPECT_EQ(send_each(NULL, "12"), 1);
    static_move(team, "broker-b");
    EXPECT_EQ(send_each(NULL, "34"), 10001);
    static_move(team, "broker-c");
    EXPECT_EQ(send_each(NULL, "56"), 20001);
    static_move(team, "broker-a");
    EXPECT_EQ(send_each(NULL, "78"), 30001);
}

TEST(static_pop, a_group_that_was_away_gets_all_segments_in_order)
{
    static const char *const groups[] = {"F", "G"};
    for (size_t i = 0; i < 2; i++) {
        start(1);
        join(groups[i], "*");
        fill_four_segments();
        expect_drained(groups[i], "*", "12345678");
        team_stop(team);
    }
}

TEST(static_pop, a_message_in_flight_holds_the_next_segment_back)
{
    start(1);
    join("F", "*");
    send_each(NULL, "1");
    struct world_received first = receive("F", "*");
    static_move(team, "broker-b");
    send_each(NULL, "2");
    EXPECT_EQ(receive("F", "*").code, V2_CODE_MESSAGE_NOT_FOUND);

    struct v2_receive_message_request request = world_receive_request(world, "F", "S");
    struct grpc_client_call *waiting =
        world_begin(world, "*", "ReceiveMessage", "30S", &v2_receive_message_request_pb, &request);
    sim_run_for(world->sim, 1000);
    int64_t acknowledged_ms = sim_now_ms(world->sim);
    acknowledge("F", "*", &first);
    struct world_received second = world_received(world, waiting, WORLD_WAIT_MS);
    EXPECT_EQ(second.count, 1);
    EXPECT_TEXT(second.messages[0]->body, "2");
    EXPECT(sim_now_ms(world->sim) - acknowledged_ms < 1500);
    team_stop(team);
}

TEST(static_pop, messages_that_do_not_match_hold_nothing_back)
{
    static const char *const groups[] = {"F", "G"};
    for (size_t i = 0; i < 2; i++) {
        start(1);
        join(groups[i], "wanted");
        send_each("wanted", "1");
        send_each("other", "xy");
        static_move(team, "broker-b");
        send_each("other", "z");
        static_move(team, "broker-c");
        send_each("wanted", "2");
        expect_drained(groups[i], "wanted", "12");
        team_stop(team);
    }
}

TEST(static_pop, a_new_group_starts_at_the_end_of_the_logical_queue)
{
    start(1);
    fill_four_segments();
    join("F", "*");
    send_each(NULL, "9");
    expect_drained("F", "*", "9");
    team_admin(team, "consumerProgress -g F -t S", ADMIN_FINE, LOGICAL_NAME " 0 30003 30003 ");
    team_stop(team);
}

TEST(static_pop, a_group_changes_from_pop_to_pull_where_it_stands)
{
    start(1);
    join("G", "*");
    fill_four_segments();
    struct world_received first = receive("G", "*");
    EXPECT_EQ(first.count, 2);
    acknowledge("G", "*", &first);
    EXPECT_EQ(committed(BROKER_A, "G"), 2);
    team_stop(team);
}

TEST(static_pop, a_group_changes_from_pull_to_pop_where_it_stands)
{
    static const int64_t offsets[] = {1, 20001, 30001};
    static const char *const rests[] = {"2345678", "678", "8"};
    for (size_t i = 0; i < 3; i++) {
        start(1);
        fill_four_segments();
        commit(BROKER_A, 1);
        commit(BROKER_A, offsets[i]);
        join("G", "*");
        expect_drained("G", "*", rests[i]);
        team_stop(team);
    }
}

TEST(static_pop, a_former_broker_that_is_down_is_waited_for)
{
    start(1);
    join("F", "*");
    send_each(NULL, "1");
    static_move(team, "broker-b");
    send_each(NULL, "2");
    world_stop_broker(world, BROKER_A);
    expect_drained("F", "*", "");
    world_start_broker(world, BROKER_A);
    sim_run_for(world->sim, 30000);
    send_each(NULL, "3");
    expect_drained("F", "*", "123");
    team_stop(team);
}

TEST(static_pop, a_group_whose_offset_went_with_an_empty_segment_loses_nothing)
{
    start(1);
    join("G", "*");
    static_move(team, "broker-b");
    send_each(NULL, "12");
    static_move(team, "broker-c");
    send_each(NULL, "34");
    sim_run_for(world->sim, 2 * TIDIED_MS);
    world_stop_broker(world, BROKER_A);
    world_restart_proxy(world);
    join("G", "*");
    expect_drained("G", "*", "1234");
    team_stop(team);
}

TEST(static_pop, in_mid_move_sends_go_to_the_old_broker_and_the_new_one_stays_closed)
{
    start(1);
    static_move_step(team, BROKER_B, -1);
    join("F", "*");
    EXPECT_EQ(send_each(NULL, "1"), 0);
    expect_drained("F", "*", "1");
    EXPECT_EQ(send_each(NULL, "2"), 1);
    static_move_step(team, BROKER_A, -1);
    send_each(NULL, "3");
    expect_drained("F", "*", "2");
    static_move_step(team, BROKER_B, 10000);
    expect_drained("F", "*", "3");
    team_stop(team);
}

TEST(static_pop, a_class_does_not_wait_for_a_slower_one)
{
    team = static_start(1, "subscriptionConsistency=isolate");
    world = team->world;
    join("F", "slow");
    join("F", "fast");
    send_each("slow", "a");
    send_each("fast", "1");
    static_move(team, "broker-b");
    send_each("slow", "b");
    send_each("fast", "2");
    expect_drained("F", "fast", "12");
    expect_drained("F", "slow", "ab");
    team_stop(team);
}

TEST(static_pop, a_class_may_be_given_a_start_offset_only_in_a_queue_s_first_segment)
{
    start(1);
    EXPECT(!classes_is_later_segment(world->brokers[BROKER_A].broker, SLICE("S"), 0));
    static_move(team, "broker-b");
    EXPECT(!classes_is_later_segment(world->brokers[BROKER_A].broker, SLICE("S"), 0));
    EXPECT(classes_is_later_segment(world->brokers[BROKER_B].broker, SLICE("S"), 0));
    team_stop(team);
}

TEST(static_pop, a_key_keeps_its_queue_through_moves_and_while_its_broker_is_down)
{
    enum { KEYS = 16 };
    int64_t first_offsets[KEYS];
    int refused = 0;
    start(4);
    for (int round = 0; round < 3; round++) {
        if (round == 1) static_move(team, "broker-b,broker-c");
        if (round == 2) world_stop_broker(world, BROKER_C);
        for (int key = 0; key < KEYS; key++) {
            struct v2_send_message_response *sent = try_send((char[]){'a' + key, 0}, NULL, "x");
            if (round == 2) {
                refused += sent->status->code != V2_CODE_OK;
                continue;
            }
            EXPECT_EQ(sent->status->code, V2_CODE_OK);
            if (!round) first_offsets[key] = sent->entries.items->offset;
            EXPECT_EQ(sent->entries.items->offset, first_offsets[key] + round * 10000);
        }
    }
    EXPECT(refused > 0 && refused < KEYS);
    for (int i = 0; i < 4; i++) {
        EXPECT_EQ(try_send(NULL, NULL, "x")->status->code, V2_CODE_OK);
    }
    team_stop(team);
}

TEST(static_pop, grpc_names_logical_queues_and_follows_them)
{
    start(2);
    struct v2_query_route_request route_request = {.topic = world_name(world, "S")};
    struct v2_query_route_response *route =
        WORLD_CALL(world, "p", "QueryRoute", query_route, &route_request);
    EXPECT_EQ(route->message_queues.count, 2);
    struct v2_message_queue *queue = &route->message_queues.items[1];
    EXPECT_TEXT(queue->broker->name, LOGICAL_NAME);
    static_move(team, "broker-a,broker-b");
    struct v2_query_offset_request end = {.message_queue = queue,
                                          .query_offset_policy = V2_QUERY_OFFSET_POLICY_END};
    EXPECT_EQ(WORLD_CALL(world, "p", "QueryOffset", query_offset, &end)->offset, 10000);

    EXPECT_EQ(try_send(NULL, NULL, "x")->status->code, V2_CODE_OK);
    EXPECT_EQ(try_send(NULL, NULL, "x")->status->code, V2_CODE_OK);
    static_move(team, "broker-c");
    struct v2_pull_message_request pull = {
        .group = world_name(world, "G"), .message_queue = queue, .offset = 10000, .batch_size = 1};
    struct grpc_client_call *call =
        world_begin(world, "p", "PullMessage", "30S", &v2_pull_message_request_pb, &pull);
    struct slice bytes;
    EXPECT(grpc_client_message(call, WORLD_WAIT_MS, &bytes)); /* the status */
    EXPECT(grpc_client_message(call, WORLD_WAIT_MS, &bytes));
    struct v2_pull_message_response *part =
        world_decode(world, &v2_pull_message_response_pb, bytes);
    EXPECT(part->message);
    EXPECT_EQ(part->message->system_properties->queue_id, 1);
    EXPECT_EQ(part->message->system_properties->queue_offset, 10000);
    team_stop(team);
}

TEST(static_pop, a_transaction_is_committed_in_a_later_segment_and_across_a_move)
{
    start(1);
    join("G", "*");
    static_move(team, "broker-b");
    struct v2_message *half = world_message(world, "S", "t");
    half->system_properties->message_type = V2_MESSAGE_TYPE_TRANSACTION;
    struct v2_send_message_response *sent = world_send(world, half);
    EXPECT_EQ(sent->status->code, V2_CODE_OK);
    static_move(team, "broker-c");
    struct v2_end_transaction_request end = {.topic = world_name(world, "S"),
                                             .message_id = sent->entries.items->message_id,
                                             .transaction_id = sent->entries.items->transaction_id,
                                             .resolution = V2_TRANSACTION_RESOLUTION_COMMIT};
    EXPECT_EQ(WORLD_CALL(world, "p", "EndTransaction", end_transaction, &end)->status->code,
              V2_CODE_OK);
    expect_drained("G", "*", "t");
    team_admin(team, "topicStatus -t S", ADMIN_FINE, LOGICAL_NAME " 0 0 20001 ");
    team_stop(team);
}

/* Sends to broker-a with a delay of 10 s. `more` are further properties. */
static int64_t send_delayed_body(const char *topic, const char *more, const char *body)
{
    struct buf properties = BUF_EMPTY;
    buf_printf(&properties, "DELAY\0013\002%s", more);
    struct send_header header = {.producer_group = SLICE("P"),
                                 .topic = slice_text(topic),
                                 .default_topic = SLICE("TBW102"),
                                 .properties = buf_slice(&properties)};
    struct rpc_request request = {.code = REQUEST_SEND_MESSAGE_V2,
                                  .kind = &send_v2_kind,
                                  .header = &header,
                                  .body = slice_text(body)};
    int64_t result = static_ask(team, BROKER_A, &request, NULL);
    buf_done(&properties);
    return result;
}

static int64_t send_delayed(const char *topic, const char *more)
{
    return send_delayed_body(topic, more, "d");
}

TEST(static_pop, a_sender_cannot_choose_where_a_late_message_goes)
{
    start(1);
    EXPECT_EQ(send_delayed("rmq_sys_skylark_late", ""), -RESPONSE_NO_PERMISSION);
    EXPECT_EQ(send_delayed("S", "REAL_TOPIC\001T\002__LOGICAL_QUEUE\0017\002v\001\377\\\"\002"), 0);
    static_move(team, "broker-b");
    sim_run_for(world->sim, 15000);
    struct message stored;
    EXPECT(!world_pull(world, BROKER_B, "T", 0, 0, &stored));
    EXPECT(world_pull(world, BROKER_B, "S", 0, 10000, &stored));
    EXPECT_TEXT(properties_get(stored.properties, SLICE("REAL_TOPIC")), "S");
    EXPECT_TEXT(properties_get(stored.properties, SLICE("v")), "\377\\\"");
    team_stop(team);
}

TEST(static_pop, a_late_message_that_the_leader_refuses_is_popped_from_the_old_segment)
{
    start(1);
    join("G", "*");
    EXPECT_EQ(send_delayed_body("S", "", "long"), 0);
    EXPECT_EQ(send_delayed("S", ""), 0);
    static_move(team, "broker-b");
    struct rpc_request limit = {REQUEST_UPDATE_BROKER_CONFIG, .body = SLICE("maxMessageSize=3")};
    EXPECT_EQ(static_ask(team, BROKER_B, &limit, NULL), 0);
    sim_run_for(world->sim, 15000);
    expect_drained("G", "*", "longd");
    team_stop(team);
}

TEST(static_pop, a_refused_late_message_is_popped_after_its_old_segment_was_dropped)
{
    start(1);
    EXPECT_EQ(send_delayed_body("S", "DELAY\00115\002", "long"), 0); /* 20 minutes. */
    static_move(team, "broker-b");
    struct rpc_request limit = {REQUEST_UPDATE_BROKER_CONFIG, .body = SLICE("maxMessageSize=3")};
    EXPECT_EQ(static_ask(team, BROKER_B, &limit, NULL), 0);
    join("G", "*");
    expect_drained("G", "*", "");
    for (int minute = 0; minute < 20; minute++) {
        sim_run_for(world->sim, 60000);
        join("G", "*"); /* A silent client would expire. */
    }
    expect_drained("G", "*", "long");
    team_stop(team);
}

static void note_position(void *position, const struct forwarding *reader)
{
    *(int64_t *)position = reader->position;
}

TEST(static_pop, the_forwarder_tells_backups_its_position_once_it_has_one)
{
    int64_t position = INT64_MIN;
    start(1);
    EXPECT_EQ(send_delayed("S", ""), 0);
    static_move(team, "broker-b");
    static_each_forwarding(world->brokers[BROKER_A].broker, note_position, &position);
    EXPECT_EQ(position, INT64_MIN);
    sim_run_for(world->sim, 15000);
    static_each_forwarding(world->brokers[BROKER_A].broker, note_position, &position);
    EXPECT_EQ(position, 1);
    team_stop(team);
}

TEST(static_pop, a_broker_stops_while_it_forwards_to_a_silent_one)
{
    start(1);
    join("G", "*");
    EXPECT_EQ(send_delayed("S", ""), 0);
    static_move(team, "broker-b");
    sim_process_freeze(world->brokers[BROKER_B].process, true);
    sim_run_for(world->sim, 11000);
    world_stop_broker(world, BROKER_A);
    sim_process_freeze(world->brokers[BROKER_B].process, false);
    world_start_broker(world, BROKER_A);
    sim_run_for(world->sim, 30000);
    struct world_received got = receive("G", "*");
    EXPECT(got.count);
    EXPECT_TEXT(got.messages[0]->body, "d");
    team_stop(team);
}

TEST(static_pop, a_broker_stops_while_it_asks_a_silent_one_about_a_group)
{
    start(1);
    join("F", "*");
    send_each(NULL, "1");
    static_move(team, "broker-b");
    send_each(NULL, "2");
    sim_process_freeze(world->brokers[BROKER_A].process, true);
    struct pop_header header = {.consumer_group = SLICE("F"),
                                .topic = SLICE("S"),
                                .queue_id = -1,
                                .max_msg_nums = 1,
                                .invisible_time = 60000};
    struct rpc_request pop = {REQUEST_POP_MESSAGE, &pop_kind, &header};
    EXPECT(static_ask(team, BROKER_B, &pop, NULL) < 0);
    sim_run_for(world->sim, 100);
    world_stop_broker(world, BROKER_B);
    sim_process_freeze(world->brokers[BROKER_A].process, false);
    world_start_broker(world, BROKER_B);
    sim_run_for(world->sim, 30000);
    world_restart_proxy(world);
    join("F", "*");
    expect_drained("F", "*", "12");
    team_stop(team);
}

TEST(static_pop, the_proxy_stops_while_a_send_waits_for_a_leader)
{
    start(1);
    static_move(team, "broker-b");
    world_stop_broker(world, BROKER_B);
    struct v2_send_message_request request = {.messages = {world_message(world, "S", "x"), 1}};
    world_begin(world, "p", "SendMessage", "30S", &v2_send_message_request_pb, &request);
    sim_run_for(world->sim, 500);
    world_restart_proxy(world);
    world_start_broker(world, BROKER_B);
    sim_run_for(world->sim, 1000);
    EXPECT_EQ(send_each(NULL, "1"), 10000);
    team_stop(team);
}

TEST(static_pop, a_new_group_keeps_its_start_while_a_former_broker_is_down)
{
    start(1);
    send_each(NULL, "0");
    static_move(team, "broker-b");
    world_stop_broker(world, BROKER_A);
    join("F", "*");
    expect_drained("F", "*", "");
    send_each(NULL, "123");
    sim_run_for(world->sim, 200000);
    world_start_broker(world, BROKER_A);
    sim_run_for(world->sim, 30000);
    join("F", "*");
    expect_drained("F", "*", "123");
    team_stop(team);
}

TEST(static_pop, a_group_that_pauses_for_minutes_between_segments_keeps_its_order)
{
    start(1);
    join("F", "*");
    send_each(NULL, "12");
    struct world_received held = receive("F", "*");
    EXPECT_EQ(held.count, 2);
    static_move(team, "broker-b");
    send_each(NULL, "34");
    expect_drained("F", "*", "");
    sim_run_for(world->sim, 130000); /* The unused gate of the second segment is freed. */
    join("F", "*");
    expect_drained("F", "*", "");
    acknowledge("F", "*", &held);
    expect_drained("F", "*", "34");
    team_stop(team);
}
