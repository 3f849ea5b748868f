/* A SimpleConsumer with several topics, which it asks for one at a time as the SDKs do. */
#include "flow/grpc/grpc_world.h"

#include <stdio.h>

enum { WAIT_S = 20, WAIT_MS = WAIT_S * 1000, SOON_MS = 500, TOPICS = 3 };

static const char *const topics[TOPICS] = {"A", "B", "C"};

static void tell_settings(struct grpc_world *w, const char *client, int32_t type,
                          struct v2_subscription_entry *entries, size_t count)
{
    struct v2_subscription subscription = {.group = world_name(w, "g"),
                                           .subscriptions = {entries, count}};
    struct v2_settings settings = {.has_client_type = true,
                                   .client_type = type,
                                   .pub_sub_case = V2_SETTINGS_SUBSCRIPTION,
                                   .subscription = &subscription};
    EXPECT(world_command(w, world_settings(w, client, &settings), WORLD_WAIT_MS));
}

static void subscribe(struct grpc_world *w, const char *client, int32_t type, const char *tags)
{
    struct v2_filter_expression filter = {V2_FILTER_TYPE_TAG, slice_text(tags)};
    struct v2_subscription_entry entries[TOPICS];
    for (size_t i = 0; i < TOPICS; i++)
        entries[i] = (struct v2_subscription_entry){world_name(w, topics[i]), &filter};
    tell_settings(w, client, type, entries, TOPICS);
}

static struct grpc_world *start(int brokers, const char *group_json, const char *tags)
{
    struct grpc_world *w = grpc_world_start(&(struct world_options){.seed = 3, .brokers = brokers});
    for (size_t i = 0; i < TOPICS; i++)
        world_topic(w, topics[i], 1, "");
    if (group_json) world_group(w, group_json);
    subscribe(w, "c", V2_CLIENT_TYPE_SIMPLE_CONSUMER, tags);
    return w;
}

static struct grpc_client_call *begin(struct grpc_world *w, const char *client, const char *topic,
                                      const char *tags)
{
    struct v2_filter_expression filter = {V2_FILTER_TYPE_TAG, slice_text(tags)};
    struct v2_receive_message_request q = world_receive_request(w, "g", topic);
    q.long_polling_timeout->seconds = WAIT_S;
    q.invisible_duration->seconds = 3600;
    q.filter_expression = &filter;
    return world_begin(w, client, "ReceiveMessage", "30S", &v2_receive_message_request_pb, &q);
}

static void send(struct grpc_world *w, const char *topic, const char *tag)
{
    struct v2_message *message = world_message(w, topic, "x");
    message->system_properties->tag = slice_text(tag);
    EXPECT_EQ(world_send(w, message)->status->code, V2_CODE_OK);
}

static bool has_ended(struct grpc_client_call *call, int64_t limit_ms)
{
    return grpc_client_status(call, limit_ms) != -1;
}

/* Asks for the first `count` topics in turn for a minute, and returns the number of calls. */
static int count_calls(struct grpc_world *w, int count, const char *tags)
{
    int calls = 0;
    world_run_alive(w, "c", "g", 1);
    for (int64_t end_ms = sim_now_ms(w->sim) + 3 * WAIT_MS; sim_now_ms(w->sim) < end_ms; calls++)
        EXPECT_EQ(world_received(w, begin(w, "c", topics[calls % count], tags), 30000).count, 0);
    return calls;
}

static void expect_prompt_delivery(int brokers)
{
    struct grpc_world *w = start(brokers, NULL, "*");
    int turn = 0;
    for (int i = 0; i < 30; i++) {
        struct grpc_client_call *call = begin(w, "c", topics[turn++ % TOPICS], "*");
        EXPECT(!has_ended(call, i % 4 * 1000 + 100));
        send(w, topics[i * i % 7 % TOPICS], "t");
        int64_t sent_ms = sim_now_ms(w->sim);
        while (!world_received(w, call, SOON_MS).count && sim_now_ms(w->sim) - sent_ms < SOON_MS)
            call = begin(w, "c", topics[turn++ % TOPICS], "*");
        EXPECT(sim_now_ms(w->sim) - sent_ms < SOON_MS);
    }
    grpc_world_stop(w);
}

TEST(grpc_topics, a_message_of_any_topic_arrives_at_once)
{
    expect_prompt_delivery(1);
    expect_prompt_delivery(3);
}

TEST(grpc_topics, a_backlog_is_not_held_up_by_quiet_topics)
{
    struct grpc_world *w = start(1, NULL, "*");
    size_t received = 0;
    for (int i = 0; i < 200; i++)
        send(w, "B", "t");
    int64_t start_ms = sim_now_ms(w->sim);
    for (int turn = 0; received < 200; turn++) {
        received += world_received(w, begin(w, "c", topics[turn % TOPICS], "*"), 30000).count;
        EXPECT(sim_now_ms(w->sim) - start_ms < 1000);
    }
    grpc_world_stop(w);
}

TEST(grpc_topics, messages_that_do_not_match_cause_no_calls)
{
    struct grpc_world *w = start(3, NULL, "wanted");
    for (size_t i = 0; i < TOPICS; i++)
        send(w, topics[i], "other");
    EXPECT_EQ(count_calls(w, TOPICS, "wanted"), 3);
    grpc_world_stop(w);
}

TEST(grpc_topics, a_blocked_ordered_queue_causes_no_calls_until_it_is_free)
{
    struct grpc_world *w = start(1, "{\"groupName\":\"g\",\"consumeMessageOrderly\":true}", "*");
    send(w, "B", "t");
    struct world_received first = world_received(w, begin(w, "c", "B", "*"), 30000);
    send(w, "B", "t");
    EXPECT_EQ(count_calls(w, TOPICS, "*"), 3);
    struct grpc_client_call *call = begin(w, "c", "A", "*");
    EXPECT(!has_ended(call, 1000));
    EXPECT_EQ(world_ack(w, "c", "g", first.messages[0]), V2_CODE_OK);
    EXPECT(has_ended(call, SOON_MS));
    grpc_world_stop(w);
}

TEST(grpc_topics, a_topic_that_is_never_asked_for_ends_few_receives)
{
    struct grpc_world *w = start(1, NULL, "*");
    send(w, "C", "t");
    EXPECT(count_calls(w, 2, "*") <= 8 * TOPICS + 3);
    EXPECT_EQ(count_calls(w, 2, "*"), 3);
    grpc_world_stop(w);
}

/* A broker announces messages that a quota keeps from every pop. */
TEST(grpc_topics, throttled_topics_cause_no_busy_loop)
{
    struct grpc_world *w = start(1, NULL, "*");
    for (size_t i = 0; i < TOPICS; i++) {
        struct buf quota = BUF_EMPTY;
        buf_printf(&quota, "{\"subject\":\"topic/%s\",\"limits\":{\"bytesOut\":1}}", topics[i]);
        struct answer *answer =
            caller_call(w->brokers[0].caller, REQUEST_PUT_QUOTA, NULL, NULL, buf_slice(&quota));
        EXPECT_EQ(answer->frame.code, RESPONSE_SUCCESS);
        answer_free(answer);
        buf_done(&quota);
        char body[1000] = {0};
        world_send(w, world_message(w, topics[i], memset(body, 'x', sizeof body - 1)));
        EXPECT_EQ(world_received(w, begin(w, "c", topics[i], "*"), 30000).count, 1);
        send(w, topics[i], "t");
    }
    count_calls(w, TOPICS, "*");
    int calls = count_calls(w, TOPICS, "*");
    EXPECT(calls < 25);
    grpc_world_stop(w);
}

TEST(grpc_topics, a_waiting_receive_of_that_topic_gets_the_message_and_no_other_ends)
{
    struct grpc_world *w = start(1, NULL, "*");
    subscribe(w, "d", V2_CLIENT_TYPE_SIMPLE_CONSUMER, "*");
    struct grpc_client_call *own = begin(w, "c", "A", "*");
    struct grpc_client_call *foreign = begin(w, "d", "A", "*");
    struct grpc_client_call *served = begin(w, "c", "B", "*");
    EXPECT(!has_ended(served, 1000));
    send(w, "B", "t");
    EXPECT_EQ(world_received(w, served, SOON_MS).count, 1);
    EXPECT(!has_ended(own, 1000) && !has_ended(foreign, 0));
    /* The thread that was served is busy now. One other receive ends for the next message. */
    send(w, "B", "t");
    sim_run_for(w->sim, 100);
    EXPECT_EQ(has_ended(own, 0) + has_ended(foreign, 0), 1);
    /* Its client does not come, so the other one is told. */
    EXPECT(has_ended(own, SOON_MS) && has_ended(foreign, SOON_MS));
    grpc_world_stop(w);
}

TEST(grpc_topics, a_push_consumers_receive_does_not_end_for_another_topic)
{
    struct grpc_world *w = start(1, NULL, "*");
    subscribe(w, "push", V2_CLIENT_TYPE_PUSH_CONSUMER, "*");
    send(w, "B", "t");
    EXPECT(!has_ended(begin(w, "push", "A", "*"), WAIT_MS - 1000));
    grpc_world_stop(w);
}

TEST(grpc_topics, up_to_256_topics_are_watched)
{
    enum { MOST = 256 };
    for (size_t count = MOST; count <= MOST + 1; count++) {
        struct grpc_world *w = start(1, NULL, "*");
        struct v2_subscription_entry entries[MOST + 1];
        for (size_t i = 0; i < count; i++) {
            char missing[32];
            snprintf(missing, sizeof missing, "Missing%zu", i);
            entries[i] =
                (struct v2_subscription_entry){world_name(w, i < TOPICS ? topics[i] : missing)};
        }
        tell_settings(w, "c", V2_CLIENT_TYPE_SIMPLE_CONSUMER, entries, count);
        send(w, "B", "t");
        EXPECT_EQ(has_ended(begin(w, "c", "A", "*"), SOON_MS), count == MOST);
        grpc_world_stop(w);
    }
}

TEST(grpc_topics, a_client_may_terminate_while_it_waits)
{
    struct grpc_world *w = start(3, NULL, "*");
    struct grpc_client_call *call = begin(w, "c", "A", "*");
    EXPECT(!has_ended(call, 1000));
    struct v2_notify_client_termination_request end = {.group = world_name(w, "g")};
    WORLD_CALL(w, "c", "NotifyClientTermination", notify_client_termination, &end);
    send(w, "B", "t");
    EXPECT(!has_ended(call, 1000));
    subscribe(w, "d", V2_CLIENT_TYPE_SIMPLE_CONSUMER, "*");
    EXPECT(has_ended(begin(w, "d", "A", "*"), SOON_MS));
    grpc_world_stop(w);
}
