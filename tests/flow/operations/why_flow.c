/* Explanations: one sentence, and the facts that the broker decides from. */
#include "flow/consuming/classes_kit.h"
#include "flow/operations/operator_kit.h"
#include "flow/operations/why_kit.h"

#include "base/text.h"
#include "codec/body/body_stats.h"
#include "codec/body/body_story.h"
#include "codec/body/body_why.h"

#include <stdio.h>

/* Asks, and expects the sentence to hold this text. */
static struct why ask(struct flow *f, int32_t code, const struct header_kind *kind,
                      const void *header, const char *text)
{
    return why_ask(f->caller, &f->arena, code, kind, header, text);
}

static struct why queue(struct flow *f, const char *topic, int32_t queue_id, const char *text)
{
    struct why_queue_header h = {.consumer_group = SLICE("G"), .topic = slice_text(topic), .queue_id = queue_id};
    return ask(f, REQUEST_WHY_QUEUE, &why_queue_kind, &h, text);
}

static struct why message(struct flow *f, const char *group, const char *key, const char *text)
{
    struct why_message_header h = {.topic = SLICE("T"), .unique_key = slice_text(key)};
    if (group) h.consumer_group = slice_text(group);
    return ask(f, REQUEST_WHY_MESSAGE, &why_message_kind, &h, text);
}

static struct why send(struct flow *f, const char *topic, const char *text)
{
    struct why_send_header h = {.topic = slice_text(topic)};
    return ask(f, REQUEST_WHY_SEND, &why_send_kind, &h, text);
}

static void set_group(struct flow *f, const char *consume_enable)
{
    char body[200];
    snprintf(body, sizeof body, "{\"groupName\":\"G\",\"consumeEnable\":%s,\"retryQueueNums\":1,\"retryMaxTimes\":16}", consume_enable);
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL, body, NULL), RESPONSE_SUCCESS);
}

static void commit(struct flow *f, int64_t offset)
{
    struct update_offset_header h = {.consumer_group = SLICE("G"), .topic = SLICE("T"), .queue_id = 0, .commit_offset = offset};
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h, NULL, NULL), RESPONSE_SUCCESS);
}

/* A pull by the group's subscription. */
static int32_t pull(struct flow *f, int64_t offset)
{
    struct pull_header h = {.topic = SLICE("T"), .consumer_group = SLICE("G"), .queue_offset = offset, .max_msg_nums = 32};
    return flow_code(f, REQUEST_PULL_MESSAGE, &pull_kind, &h, NULL, NULL);
}

static void set_key(struct flow *f, const char *pair)
{
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, pair, NULL), RESPONSE_SUCCESS);
}

TEST(why, a_queue_that_nobody_may_or_can_consume_is_explained)
{
    struct flow *f = flow_start(NULL);
    queue(f, "T", 0, "topic T is not known to this broker");
    flow_make_topic(f, "T", 1);
    queue(f, "T", 7, "topic T has no read queue 7 on this broker: readQueueNums=1");
    queue(f, "T", 0, "group G is not known to this broker");
    set_group(f, "false");
    queue(f, "T", 0, "group G may not consume: consumeEnable=false");
    set_group(f, "true");
    queue(f, "T", 0, "the queue holds no messages");
    flow_send(f, "T", 0, "", "x");
    queue(f, "T", 0, "no consumer of group G is connected");
    flow_subscribe(f, f->caller, "c1", "G", "Other", "*", 1);
    queue(f, "T", 0, "no consumer of group G subscribes to topic T (1 connected)");
    flow_subscribe(f, f->caller, "c1", "G", "T", "*", 2);
    queue(f, "T", 0, "no consumer has pulled queue 0 of T since the broker started");
    set_key(f, "brokerPermission=2");
    queue(f, "T", 0, "this broker serves no consumers: brokerPermission=2");
    flow_stop(f);
}

TEST(why, a_queue_whose_consumer_is_slow_gone_or_done_is_explained)
{
    static const char *const settings[] = {"serverChannelMaxIdleTimeSeconds=0", NULL};
    struct flow *f = flow_start(settings);
    flow_make_topic(f, "T", 1);
    for (int i = 0; i < 3; i++) flow_send(f, "T", 0, "", "x");
    flow_subscribe(f, f->caller, "client-1", "G", "T", "*", 1);
    commit(f, 0);
    EXPECT_EQ(pull(f, 0), RESPONSE_SUCCESS);
    struct why w = queue(f, "T", 0, "messages 0 to 2 were delivered to client-1 and are not committed");
    EXPECT_TEXT(why_fact(&w, "lag"), "3");
    EXPECT_TEXT(why_fact(&w, "lastPullBy"), "client-1");
    EXPECT_TEXT(why_fact(&w, "lastPullResult"), "it got messages");
    EXPECT_TEXT(why_fact(&w, "verdict"), "matches");
    EXPECT(why_fact(&w, "lagMs").n);
    commit(f, 3);
    queue(f, "T", 0, "or skipped: the consumer offset is 3, and the queue ends at 3");
    flow_send(f, "T", 0, "", "y");
    sim_run_for(f->sim, 70000);
    queue(f, "T", 0, "of queue 0 of T, by client-1, was 74 s ago: the consumer has stopped asking");
    set_group(f, "false");
    EXPECT_EQ(pull(f, 3), RESPONSE_NO_PERMISSION);
    set_group(f, "true");
    sim_run_for(f->sim, 2000);
    queue(f, "T", 0, "of queue 0 of T, by client-1 2 s ago, was refused with code 16: subscription group no permission");
    flow_stop(f);
}

TEST(why, a_queue_in_order_names_the_holder_of_its_lock)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    flow_send(f, "T", 0, "", "x");
    flow_subscribe(f, f->caller, "c1", "G", "T", "*", 1);
    char body[160];
    snprintf(body, sizeof body, "{\"consumerGroup\":\"G\",\"clientId\":\"holder-9\",\"mqSet\":[{\"topic\":\"T\",\"brokerName\":\"%s\",\"queueId\":0}]}",
             f->config.broker.name);
    EXPECT_EQ(flow_code(f, REQUEST_LOCK_BATCH_MQ, NULL, NULL, body, NULL), RESPONSE_SUCCESS);
    struct why w = queue(f, "T", 0, "its lock: holder-9 holds it and is no longer a consumer");
    EXPECT_TEXT(why_fact(&w, "lockHolder"), "holder-9");
    flow_stop(f);
}

TEST(why, what_the_subscription_leaves_out_is_told_with_the_expression)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    flow_send(f, "T", 0, "TAGS=B;UNIQ_KEY=U", "x");
    flow_subscribe(f, f->caller, "c1", "G", "T", "A || C", 1);
    commit(f, 0);
    EXPECT_EQ(pull(f, 0), RESPONSE_PULL_RETRY_IMMEDIATELY);
    queue(f, "T", 0, "the message at offset 0 does not match the group's filter: "
          "its tag is \"B\", and the group subscribes to \"A || C\"");
    commit(f, 1);
    sim_run_for(f->sim, 1000);
    message(f, "G", "U", "the message at offset 0 does not match the group's filter: "
          "its tag is \"B\", and the group subscribes to \"A || C\"");
    flow_stop(f);
}

static void subscribe_by_sql(struct flow *f, const char *expression)
{
    struct subscription s = {.topic = SLICE("T"), .expression = slice_text(expression), .type = SLICE("SQL92"), .version = 1};
    struct heartbeat_consumer consumer = {.group = SLICE("G"), .type = CONSUME_PASSIVELY, .model = MODEL_CLUSTERING, .from = FROM_LAST_OFFSET};
    struct heartbeat hb = {.client_id = SLICE("c1")};
    struct buf body = BUF_EMPTY;
    consumer.subscriptions.items = &s;
    hb.consumers.items = &consumer;
    consumer.subscriptions.count = hb.consumers.count = 1;
    bean_encode(&heartbeat_bean, &hb, JSON_RAW, &body);
    struct answer *a = caller_call(f->caller, REQUEST_HEART_BEAT, NULL, NULL, buf_slice(&body));
    EXPECT_EQ(a->frame.code, RESPONSE_SUCCESS);
    answer_free(a);
    buf_done(&body);
}

TEST(why, a_short_expression_is_quoted_whole)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    flow_send(f, "T", 0, "price=5;UNIQ_KEY=U", "x");
    subscribe_by_sql(f, "price > 10");
    commit(f, 1);
    sim_run_for(f->sim, 1000);
    message(f, "G", "U", "the group subscribes to \"price > 10\"");
    flow_stop(f);
}

TEST(why, the_clause_of_an_expression_that_left_a_message_out_is_named_and_all_are_told)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    flow_send(f, "T", 0, "region=eu;price=5;UNIQ_KEY=U", "x");
    subscribe_by_sql(f, "region = 'eu' AND price > 10 AND (colour = 'red' OR price = 5)");
    commit(f, 0);
    struct pull_header h = {.topic = SLICE("T"), .consumer_group = SLICE("G"), .max_msg_nums = 32, .sub_version = 1, .expression_type = SLICE("SQL92")};
    EXPECT_EQ(flow_code(f, REQUEST_PULL_MESSAGE, &pull_kind, &h, NULL, NULL), RESPONSE_PULL_RETRY_IMMEDIATELY);
    struct why w = queue(f, "T", 0, "the message at offset 0 does not match the group's filter: "
            "price > 10 is false (price is 5); the group subscribes to \"region = 'eu' AND");
    EXPECT_TEXT(why_fact(&w, "clauses"), "region = 'eu' is true; price > 10 is false; (colour = 'red' OR price = 5) is true; > colour = 'red' asks for a "
                                     "property that is not there; > price = 5 is true");
    commit(f, 1);
    sim_run_for(f->sim, 1000);
    message(f, "G", "U", "the message at offset 0 does not match the group's filter: "
            "price > 10 is false (price is 5);");
    flow_stop(f);
}

TEST(why, a_quoted_property_name_is_a_text)
{
    static const char *const cases[][2] = {{"('TAGS' = 'a' AND k = 'p')", "(quotes make a text"},
                                           {"'b' = TAGS", "is false (TAGS is a)"}};
    for (size_t i = 0; i < 2; i++) {
        struct flow *f = flow_start(NULL);
        flow_make_topic(f, "T", 1);
        flow_send(f, "T", 0, "TAGS=a;UNIQ_KEY=U", "x");
        subscribe_by_sql(f, cases[i][0]);
        commit(f, 1);
        sim_run_for(f->sim, 1000);
        message(f, "G", "U", cases[i][1]);
        flow_stop(f);
    }
}

TEST(why, a_message_is_found_wherever_it_waits)
{
    static const char *const settings[] = {"serverChannelMaxIdleTimeSeconds=0", NULL};
    struct flow *f = flow_start(settings);
    flow_make_topic(f, "T", 1);
    message(f, "G", "none", "has no message of topic T with that key");
    flow_send(f, "T", 0, "UNIQ_KEY=A;DELAY=4", "x");
    sim_run_for(f->sim, 1000);
    struct why w = message(f, NULL, "A", "goes to topic T");
    EXPECT_EQ(w.copies.count, 1);
    EXPECT_TEXT(w.copies.items[0].place, "waiting on a delay level");
    EXPECT_EQ(w.copies.items[0].due_ms - w.copies.items[0].store_ms, 30000);
    sim_run_for(f->sim, 40000);
    w = message(f, NULL, "A", "the message is stored at offset 0 of queue 0 of T");
    EXPECT_TEXT(w.copies.items[0].place, "its delay has ended");
    message(f, "G", "A", "not reached the message at offset 0 of queue 0 of T; messages before it: 0");
    flow_subscribe(f, f->caller, "c1", "G", "T", "*", 1);
    EXPECT_EQ(pull(f, 0), RESPONSE_SUCCESS);
    message(f, "G", "A", "was delivered to a consumer and is not committed");
    commit(f, 1);
    message(f, "G", "A", "group G is past the message");
    flow_stop(f);
}

TEST(why, a_message_that_failed_is_told_from_its_newest_copy)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    flow_send(f, "T", 0, "UNIQ_KEY=A;KEYS=order-7", "x");
    struct pulled p = flow_pull(f, "T", 0, 0, "*");
    struct send_back_header h = {.group = SLICE("G"), .offset = p.messages[0].log_offset, .delay_level = 2};
    EXPECT_EQ(flow_code(f, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &h, NULL, NULL), RESPONSE_SUCCESS);
    sim_run_for(f->sim, 1000);
    message(f, "G", "A", " s from now, and then goes to topic %RETRY%G");
    message(f, "G", "A", "a consumer has failed on the message, and its log says why. Retry 1 ");
    sim_run_for(f->sim, 5000);
    struct why w = message(f, "G", "A", "has not reached the message at offset 0 of queue 0 of %RETRY%G");
    EXPECT_EQ(w.copies.count, 3);
    h.delay_level = -1;
    EXPECT_EQ(flow_code(f, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &h, NULL, NULL), RESPONSE_SUCCESS);
    sim_run_for(f->sim, 1000);
    message(f, "G", "A", "is a dead letter of group G since ");
    message(f, "G", "order-7", "for a gRPC consumer that had used up its retries. Fix the "
            "consumer, then replay it with 'skylark admin dlq resend G A --only-group'");
    message(f, "Other", "A", "has not reached the message at offset 0 of queue 0 of T");
    flow_stop(f);
}

TEST(why, a_message_that_was_prepared_is_told_with_its_state)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    struct send_header s = flow_send_fields("T", 0);
    s.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    s.properties = flow_properties("UNIQ_KEY=A;TRAN_MSG=true;PGROUP=P");
    struct sent half = flow_send_header(f, REQUEST_SEND_MESSAGE, &s, SLICE("x"));
    EXPECT_EQ(half.code, RESPONSE_SUCCESS);
    sim_run_for(f->sim, 1000);
    message(f, "G", "A", "producer group P has neither committed nor rolled back its transaction "
            "after 0 transaction checks");
    flow_stop(f);
}

TEST(why, a_send_that_is_refused_is_explained_and_the_last_one_remembered)
{
    static const char *const settings[] = {"sendQuotaMessagesPerTopic=2", NULL};
    struct flow *f = flow_start(settings);
    flow_make_topic(f, "T", 1);
    struct why w = send(f, "T", "would be accepted, but none has arrived for a day, "
                                "or since this broker's start, "
                                "and no recent send to this topic was rejected");
    EXPECT_TEXT(why_fact(&w, "sendVerdict"), "clear");
    w = send(f, "SELF_TEST_TOPIC", "is a system topic: clients may not send to it");
    EXPECT_TEXT(why_fact(&w, "sendVerdict"), "obstacle");
    for (int i = 0; i < 5; i++) flow_send_begin(f, f->caller, "T", "x");
    send(f, "T", "topic T exceeds the send quota of 2 messages per second");
    sim_run_for(f->sim, 11000);
    w = send(f, "T", "accepted now. The last rejected send, 11 s ago, came from ");
    EXPECT_TEXT(why_fact(&w, "sendVerdict"), "remark");
    EXPECT_TEXT(why_fact(&w, "lastRefusalCode"), "2");
    set_key(f, "autoCreateTopicEnable=false");
    send(f, "Unknown", "topic Unknown is not known to this broker, and autoCreateTopicEnable=false");
    set_key(f, "brokerPermission=4");
    send(f, "T", "this broker accepts no messages: brokerPermission=4");
    flow_stop(f);
}

/* Whoever asks may be gone before the answer is. */
TEST(why, a_stop_in_the_middle_of_a_search_ends_well)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    flow_send(f, "T", 0, "UNIQ_KEY=A", "x");
    struct why_message_header h = {.topic = SLICE("T"), .unique_key = SLICE("A"), .consumer_group = SLICE("G")};
    caller_request(f->caller, REQUEST_WHY_MESSAGE, &why_message_kind, &h, (struct slice){NULL, 0});
    sim_run_for(f->sim, 2);
    flow_stop(f);
}

static struct why group(struct flow *f, const char *text)
{
    return ask(f, REQUEST_WHY_GROUP, &why_group_kind, &(struct why_group_header){.consumer_group = SLICE("G")}, text);
}

TEST(why, a_group_is_explained_by_its_clients_and_its_lag)
{
    struct flow *f = flow_start((const char *const[]){"subscriptionConsistency=warn", NULL});
    struct caller *other = flow_caller(f);
    flow_make_topic(f, "T", 2);
    group(f, "is not known");
    set_group(f, "false");
    group(f, "consumeEnable=false");
    set_group(f, "true");
    group(f, "no consumer");
    group(f, "has no offsets here, so its topics and its lag are unknown");
    flow_subscribe(f, f->caller, "one", "G", "T", "red", 1);
    group(f, "has nothing to consume");
    for (int i = 0; i < 3; i++) flow_send(f, "T", i > 0, "TAGS=red", "x");
    group(f, "no consumer has pulled queue 0 of T since the broker started");
    for (int32_t id = 0; id < 2; id++) flow_pull(f, "T", id, 0, "red");
    group(f, "keeps up: the oldest message of its lag of 3 is 0.");
    sim_run_for(f->sim, 10000);
    group(f, "a lag of 3, with 2 in its worst queue, and no cause was found. "
          "Run 'skylark admin why queue G T 1'");
    flow_subscribe(f, other, "two", "G", "T", "blue", 2);
    struct why w = group(f, "client \"one\" asks for \"red\", client \"two\" for \"blue\"");
    EXPECT_TEXT(why_fact(&w, "members"), "2");
    flow_subscribe(f, other, "two", "G", "T", "red", 3);
    group(f, "group G has a lag of 3");
    caller_close(other);
    flow_stop(f);
}

/* Expects the lag and the messages in flight that `group describe` adds up. */
static void expect_described(struct flow *f, int64_t lag, int64_t in_flight)
{
    struct consume_stats_header h = {.consumer_group = SLICE("G")};
    struct consume_stats stats;
    struct answer *a =
        caller_call(f->caller, REQUEST_GET_CONSUME_STATS, &consume_stats_kind, &h, SLICE(""));
    EXPECT_OK(bean_decode(&consume_stats_bean, a->frame.body, &f->arena, "stats", &stats));
    for (size_t i = 0; i < stats.queues.count; i++) {
        lag -= consume_lag(&stats.queues.items[i]);
        in_flight -= consume_in_flight(&stats.queues.items[i]);
    }
    answer_free(a);
    EXPECT_EQ(lag, 0);
    EXPECT_EQ(in_flight, 0);
}

TEST(why, popped_messages_are_in_flight_until_they_are_acknowledged)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    for (int i = 0; i < 10; i++) flow_send(f, "T", 0, i ? "" : "UNIQ_KEY=A", "x");
    flow_subscribe(f, f->caller, "c1", "G", "T", "*", 1);
    struct popped p = pop_once(f);
    EXPECT_EQ(p.count, 10);
    sim_run_for(f->sim, 10000);
    struct why w = group(f, "topic T has a lag of 10, with 10 in flight");
    EXPECT_TEXT(why_fact(&w, "inFlight"), "10");
    group(f, "message A at offset 0 of queue 0 was popped by c1 and is delivered again in 48 s");
    w = queue(f, "T", 0, "a lag of 10, with 10 in flight");
    EXPECT_TEXT(why_fact(&w, "lastPopBy"), "c1");
    message(f, "G", "A", "is in flight: it was popped by c1 and is delivered again in 48 s");
    expect_described(f, 10, 10);
    EXPECT_EQ(pop_change(f, "G", &p.messages[0], 20000), RESPONSE_SUCCESS);
    message(f, "G", "A", "was popped by c1 and is delivered again in 20 s");
    EXPECT_EQ(pop_ack(f, "G", &p.messages[0]), RESPONSE_SUCCESS);
    message(f, "G", "A", "group G is past the message");
    w = queue(f, "T", 0, "with 9 in flight (popped and not acknowledged). The message ");
    why_expect_text(w.sentence, " at offset 1 of queue 0 was popped");
    EXPECT_EQ(pop_ack_batch(f, "G", p.messages + 1, 9), RESPONSE_SUCCESS);
    group(f, "everything is consumed");
    expect_described(f, 0, 0);
    flow_stop(f);
}

TEST(why, a_popped_message_that_timed_out_is_followed_into_the_pop_retry_topic)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    flow_send(f, "T", 0, "UNIQ_KEY=A", "x");
    flow_subscribe(f, f->caller, "c1", "G", "T", "*", 1);
    EXPECT_EQ(pop_once(f).count, 1);
    sim_run_for(f->sim, 65000);
    message(f, "G", "A", "has not reached the message at offset 0 of queue 0 of %RETRY%G_T");
    group(f, "no consumer has popped queue 0 of %RETRY%G_T recently, which has a lag of 1");
    queue(f, "%RETRY%G_T", 0, "no consumer has popped queue 0 of %RETRY%G_T recently");
    expect_described(f, 1, 0);
    EXPECT_EQ(pop_once(f).count, 1);
    message(f, "G", "A", "of %RETRY%G_T is in flight");
    flow_stop(f);
}

TEST(why, ordered_pops_count_once_and_name_the_message_that_blocks_the_queue)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    for (int i = 0; i < 3; i++) flow_send(f, "T", 0, i == 1 ? "UNIQ_KEY=B" : "", "x");
    struct pop_header h = pop_fields(f);
    h.order = true;
    header_set(&h, pop, order);
    h.max_msg_nums = 2;
    struct popped p = pop_with(f, &h);
    EXPECT_EQ(p.count, 2);
    sim_run_for(f->sim, 1000);
    queue(f, "T", 0, "a lag of 3, with 2 in flight");
    group(f, "this is delivery 1, and later FIFO messages wait for it");
    expect_described(f, 3, 2);
    EXPECT_EQ(pop_ack(f, "G", &p.messages[1]), RESPONSE_SUCCESS);
    message(f, "G", "B", "group G has consumed and acknowledged the message at offset 1");
    flow_stop(f);
}

TEST(why, the_filter_of_a_pop_explains_a_skipped_message)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    flow_send(f, "T", 0, "TAGS=B;price=5;UNIQ_KEY=U", "x");
    struct pop_header h = pop_fields(f);
    h.exp_type = SLICE("TAG");
    h.exp = SLICE("A");
    EXPECT_EQ(pop_with(f, &h).count, 0);
    sim_run_for(f->sim, 1000);
    message(f, "G", "U", "its tag is \"B\", and the group subscribes to \"A\"");
    h = pop_fields(f);
    h.exp_type = SLICE("SQL92");
    h.exp = SLICE("price > 10");
    EXPECT_EQ(pop_with(f, &h).count, 0);
    message(f, "G", "U", "price > 10 is false (price is 5)");
    flow_stop(f);
}

TEST(why, a_broker_says_that_it_reaches_no_name_server)
{
    struct flow *f = flow_start(NULL);
    struct slice sentence = send(f, "T", "would be accepted").sentence;
    EXPECT(!memmem(sentence.p, sentence.n, "namesrvAddr", strlen("namesrvAddr")));
    set_key(f, "namesrvAddr=127.0.0.1:9");
    sim_run_for(f->sim, 10000);
    send(f, "T", "cannot register with any name server");
    flow_stop(f);
}

TEST(why, an_unknown_group_is_named_with_a_group_that_is_a_few_edits_away)
{
    static const char *const groups[] = {"order-c", "order-a", "order-e", "order-b", "order-d", "billing-service"};
    static const char *const cases[][2] = {
        {"order-x", "The nearest group is order-a."},
        {"orderxx", "is not known to this broker. Check"},
        {"billing-servixx", "The nearest group is billing-service."},
        {"billing-servxxx", "is not known to this broker. Check"},
    };
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++) operator_commit(f, groups[i], "T", 0, 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        ask(f, REQUEST_WHY_GROUP, &why_group_kind, &(struct why_group_header){.consumer_group = slice_text(cases[i][0])}, cases[i][1]);
    flow_stop(f);
}

TEST(why, an_answer_lists_50_causes_and_counts_the_rest)
{
    struct flow *f = flow_start(NULL);
    for (int i = 0; i < 52; i++) {
        char topic[16];
        snprintf(topic, sizeof topic, "T%d", i);
        flow_make_topic(f, topic, 1);
        operator_commit(f, "G", topic, 0, 5);
    }
    struct why w = group(f, "the consumer offset 5 is past the end");
    EXPECT_EQ(w.causes.count, 50);
    EXPECT_TEXT(why_fact(&w, "causesLeftOut"), "3"); /* Two topics, and that the group is offline. */
    flow_stop(f);
}

TEST(why, a_long_tag_is_cut_between_two_characters)
{
    enum { WHOLE_BYTES = 199 };
    char properties[256];
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    snprintf(properties, sizeof properties, "UNIQ_KEY=U;TAGS=%0*d\xc3\xa9", WHOLE_BYTES, 0);
    flow_send(f, "T", 0, properties, "x");
    flow_subscribe(f, f->caller, "c1", "G", "T", "A", 1);
    commit(f, 1);
    sim_run_for(f->sim, 1000);
    struct why w = message(f, "G", "U", "does not match the group's filter");
    EXPECT_EQ(why_fact(&w, "tags").n, WHOLE_BYTES);
    flow_stop(f);
}

TEST(why, a_mistake_in_a_filter_is_blamed_only_for_messages_that_it_skips)
{
    static const char *const cases[][2] = {
        {"price >", "the group's SQL92 filter is invalid"},
        {"price > 10 price", "does not match the group's filter: "},
        {"price > 1 price", "group G is past the message"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct flow *f = flow_start(NULL);
        flow_make_topic(f, "T", 1);
        flow_send(f, "T", 0, "price=5;UNIQ_KEY=U", "x");
        subscribe_by_sql(f, cases[i][0]);
        commit(f, 1);
        sim_run_for(f->sim, 1000);
        struct why w = message(f, "G", "U", cases[i][1]);
        EXPECT(why_fact(&w, "filterMistake").n);
        flow_stop(f);
    }
}

TEST(why, a_pull_consumer_needs_no_subscription_for_the_queue_that_it_pulls)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    flow_send(f, "T", 0, "", "x");
    operator_do(f, NULL, REQUEST_HEART_BEAT, "",
                "{'clientID':'c1','consumerDataSet':[{'groupName':'G','consumeType':'CONSUME_ACTIVELY','messageModel':'CLUSTERING'}]}");
    queue(f, "T", 0, "no consumer of group G subscribes to topic T");
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").count, 1);
    queue(f, "T", 0, "messages 0 to 0 were delivered to c1");
    flow_stop(f);
}

TEST(why, a_retry_says_where_its_delay_comes_from)
{
    static const struct {
        const char *setting;
        int32_t asked_level;
        const char *text;
    } cases[] = {
        {NULL, 0, "Its delay is 10 s, level 3 of messageDelayLevel: each retry takes the next level"},
        {NULL, 5, "Its delay is 60 s, level 5 of messageDelayLevel: not this retry's usual level"},
        {"retryDelayLevel=4", 0, "Its delay is 30 s, level 4 of messageDelayLevel: retryDelayLevel sets it"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct flow *f = flow_start((const char *[]){cases[i].setting, NULL});
        flow_make_topic(f, "T", 1);
        flow_send(f, "T", 0, "UNIQ_KEY=A", "x");
        struct send_back_header h = {.group = SLICE("G"), .offset = 0, .delay_level = cases[i].asked_level};
        EXPECT_EQ(flow_code(f, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &h, NULL, NULL), RESPONSE_SUCCESS);
        sim_run_for(f->sim, 1000);
        message(f, "G", "A", cases[i].text);
        flow_stop(f);
    }
}

TEST(why, only_the_waiting_copy_of_a_delayed_message_has_a_due_time)
{
    static const char *const delays[] = {"UNIQ_KEY=A;TIMER_DELAY_SEC=10", "UNIQ_KEY=A;DELAY=3"};
    for (size_t i = 0; i < sizeof delays / sizeof *delays; i++) {
        struct flow *f = flow_start(NULL);
        struct story_facts story;
        flow_make_topic(f, "T", 1);
        flow_send(f, "T", 0, delays[i], "x");
        sim_run_for(f->sim, 13000);
        struct why w = message(f, NULL, "A", "is stored at offset 0 of queue 0 of T");
        operator_read(f, NULL, REQUEST_GET_MESSAGE_STORY, "topic=T&uniqKey=A", &story_facts_bean, &story);
        EXPECT(w.copies.count == 2 && story.copies.count == 2);
        /* The wheel rounds a time to its ticks of one second. */
        assert_in_range(w.copies.items[0].due_ms - w.copies.items[0].store_ms, 8000, 11000);
        assert_in_range(story.copies.items[0].due_ms - w.copies.items[0].store_ms, 8000, 11000);
        EXPECT(!w.copies.items[1].due_ms && !story.copies.items[1].due_ms);
        flow_stop(f);
    }
}

TEST(why, a_delayed_message_of_a_deleted_topic_will_be_dropped)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    flow_send(f, "T", 0, "UNIQ_KEY=A;DELAY=5", "x");
    sim_run_for(f->sim, 1000);
    operator_do(f, NULL, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
    flow_make_topic(f, "T", 1);
    message(f, NULL, "A", "because its topic was deleted after it was sent");
    flow_stop(f);
}

TEST(why, a_dropped_duplicate_is_the_answer_only_if_its_id_is_not_stored)
{
    static const char *const sends[] = {"UNIQ_KEY=A;DEDUP_ID=one", "UNIQ_KEY=B;DEDUP_ID=two", "UNIQ_KEY=B;DEDUP_ID=one", "UNIQ_KEY=C;DEDUP_ID=one"};
    struct flow *f = flow_start(NULL);
    flow_make_topic_with(f, "T", 1, "+dedup.window=60");
    for (size_t i = 0; i < sizeof sends / sizeof *sends; i++) EXPECT_EQ(flow_send(f, "T", 0, sends[i], "x").code, 0);
    sim_run_for(f->sim, 1000);
    struct why w = message(f, NULL, "B", "the message is stored at offset 1");
    EXPECT_TEXT(why_fact(&w, "duplicateOf"), "A");
    message(f, NULL, "C", "dropped it as a duplicate");
    flow_stop(f);
}

TEST(why, the_newest_repeated_send_is_the_example)
{
    static const char *const sends[] = {"UNIQ_KEY=A", "UNIQ_KEY=A", "UNIQ_KEY=C", "UNIQ_KEY=C", "UNIQ_KEY=B", "UNIQ_KEY=B"};
    struct flow *f = flow_start(NULL);
    f->stays_warm = true;
    flow_make_topic(f, "T", 1);
    for (size_t i = 0; i < sizeof sends / sizeof *sends; i++) flow_send(f, "T", 0, sends[i], "x");
    send(f, "T", "3 of 6 messages read repeat another's id and body, such as B from");
    sim_run_for(f->sim, 1000);
    message(f, NULL, "C", "The topic has 2 messages with this id or key");
    flow_stop(f);
}

TEST(why, an_order_key_may_move_twice_after_its_topic_was_resized)
{
    struct flow *f = flow_start(NULL);
    f->stays_warm = true;
    flow_make_topic(f, "T", 4);
    flow_make_topic(f, "T", 6);
    /* By id, the messages of each queue are next to each other; by their arrival they alternate. */
    static const char *const sends[] = {"__SHARDINGKEY=k;UNIQ_KEY=A", "__SHARDINGKEY=k;UNIQ_KEY=D", "__SHARDINGKEY=k;UNIQ_KEY=B",
                                        "__SHARDINGKEY=k;UNIQ_KEY=E", "__SHARDINGKEY=k;UNIQ_KEY=C"};
    for (int i = 0; i < 3; i++) flow_send(f, "T", i % 2, sends[i], "x");
    send(f, "T", "a valid message would be accepted, messages are arriving");
    for (int i = 3; i < 5; i++) flow_send(f, "T", i % 2, sends[i], "x");
    send(f, "T", "key k of topic T is in 2 queues");
    flow_stop(f);
}

TEST(why, one_value_of_keys_in_several_queues_is_only_a_notice)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 2);
    flow_send(f, "T", 0, "UNIQ_KEY=A;KEYS=k", "x");
    flow_send(f, "T", 1, "UNIQ_KEY=B;KEYS=k", "x");
    sim_run_for(f->sim, 1000);
    struct why w = message(f, NULL, "k", "The topic has 2 messages with this id or key");
    EXPECT_EQ(w.causes.count, 1);
    EXPECT_TEXT(w.causes.items[0].name, "key_in_several_queues");
    EXPECT(!w.causes.items[0].warning);
    flow_stop(f);
}

TEST(why, of_several_rejected_sends_the_last_is_shown)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    EXPECT(flow_send(f, "T", 99, "", "x").code);
    sim_run_for(f->sim, 5000);
    EXPECT_EQ(flow_send(f, "T", 0, "TIMER_DELAY_SEC=999999999", "x").code, RESPONSE_MESSAGE_ILLEGAL);
    sim_run_for(f->sim, 2000);
    struct why w = send(f, "T", "The last rejected send, 2 s ago");
    EXPECT_TEXT(why_fact(&w, "lastRefusalCode"), "13");
    flow_stop(f);
}

/* --- several subscriptions, in the topics of classes_kit.h --- */

static struct why message_of_a(struct flow *f, const char *key, const char *text)
{
    struct why_message_header h = {.topic = SLICE("A"), .unique_key = slice_text(key), .consumer_group = SLICE("G")};
    sim_run_for(f->sim, 1000);
    return ask(f, REQUEST_WHY_MESSAGE, &why_message_kind, &h, text);
}

static void expect_finding(struct flow *f, const char *text)
{
    struct why w = group(f, "");
    struct buf all = BUF_EMPTY;
    for (size_t i = 0; i < w.causes.count; i++) buf_printf(&all, "%.*s\n", SLICE_ARG(w.causes.items[i].finding));
    why_expect_text(buf_slice(&all), text);
    buf_done(&all);
}

TEST(why, a_message_is_explained_for_the_class_that_has_not_consumed_it)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer done = consumer_join(f, "done", "A:x"), behind = consumer_join(f, "behind", "A:x||y");
    consumer_poll(&done);
    consumer_poll(&behind);
    classes_send(f, "A", 0, "x1");
    consumer_poll(&done);
    struct why w = message_of_a(f, "x1", "has not reached the message");
    EXPECT(slice_eq(why_fact(&w, "classId"), classes_of(f).classes.items[1].id));
    classes_send(f, "A", 0, "x2");
    w = group(f, "");
    EXPECT_TEXT(why_fact(&w, "lag"), "2"); /* Only the slowest class counts. */
    consumer_leave(&behind);
    expect_finding(f, "has a lag of 2; it is dropped in 4319 min");
    consumer_leave(&done);
    flow_stop(f);
}

TEST(why, a_class_may_have_skipped_what_was_stored_before_it_existed)
{
    struct flow *f = classes_flow_start(NULL);
    classes_send(f, "A", 0, "x1");
    classes_send(f, "A", 0, "y1");
    sim_run_for(f->sim, 1000);
    struct class_consumer older = consumer_join(f, "older", "A:x");
    consumer_poll(&older);
    sim_run_for(f->sim, 5000);
    struct class_consumer newer = consumer_join(f, "newer", "A:y");
    consumer_poll(&newer);
    message_of_a(f, "y1", "which was stored before its subscription class existed");
    message_of_a(f, "x1", "is past the message at offset 0 of queue 0 of A: its consumer offset is 2");
    consumer_leave(&older);
    consumer_leave(&newer);
    flow_stop(f);
}

TEST(why, a_copy_for_an_heir_names_the_class_that_it_was_meant_for)
{
    struct flow *f = classes_flow_start(NULL);
    operator_do(f, NULL, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "", "{'groupName':'G','attributes':{'+" HEIR_ATTRIBUTE "':'oldest'}}");
    struct class_consumer heir = consumer_join(f, "heir", "A:x"), gone = consumer_join(f, "gone", "A:y");
    consumer_poll(&heir);
    consumer_poll(&gone);
    consumer_leave(&gone);
    classes_send(f, "A", 0, "y1");
    sim_run_for(f->sim, CLASS_GONE_MS);
    consumer_poll(&heir);
    message_of_a(f, "y1", "This copy is for the heir of subscription class ");
    consumer_leave(&heir);
    flow_stop(f);
}

TEST(why, different_subscriptions_are_named_with_the_number_of_their_topics)
{
    struct flow *f = classes_flow_start("subscriptionConsistency=share");
    flow_make_topic(f, "C", 1);
    struct class_consumer one = consumer_join(f, "one", "A:x B:*"), two = consumer_join(f, "two", "A:y B:* C:*");
    expect_finding(f, "\"x\" of topic A and 1 more topic (1 connected) and \"y\" of topic A and 2 more topics (1 connected)");
    consumer_leave(&one);
    consumer_leave(&two);
    flow_stop(f);
}

TEST(why, messages_that_inconsistent_subscriptions_have_skipped_are_counted)
{
    struct flow *f = classes_flow_start("subscriptionConsistency=warn");
    struct class_consumer one = consumer_join(f, "one", "A:x"), two = consumer_join(f, "two", "A:y");
    for (int skipped = 1; skipped <= 2; skipped++) {
        classes_send(f, "A", 0, "y");
        classes_send(f, "A", 1, "x");
        consumer_poll(skipped == 1 ? &one : &two);
        consumer_poll(&one);
        expect_finding(f, skipped == 1 ? "1 message while" : " messages while");
    }
    consumer_leave(&one);
    consumer_leave(&two);
    flow_stop(f);
}
