/* access_record_flow.c: requests that reach a record by its offset are judged by its real topic. */
#include "flow/security/access_kit.h"

#include "broker/state.h"
#include "codec/body/body_classes.h"
#include "codec/handle/message_id.h"
#include "codec/stored/record.h"

#include <stdio.h>

#define HALF "TRAN_MSG\1true\2PGROUP\1P"

static int32_t view(struct flow *f, const char *user, long long log_offset)
{
    return access_ask(f, user, REQUEST_VIEW_MESSAGE_BY_ID, "", "topic=mine&offset=%lld", log_offset)
        ->code;
}

static int32_t send_back(struct flow *f, long long log_offset)
{
    const char *fields = "group=G&delayLevel=1&originTopic=mine&offset=%lld";
    return access_ask(f, "reader", REQUEST_CONSUMER_SEND_MSG_BACK, "", fields, log_offset)->code;
}

static int32_t commit(struct flow *f, const char *user, long long log_offset, int queue_offset)
{
    const char *fields = "producerGroup=P&commitOrRollback=8&msgId=m&commitLogOffset=%lld&"
                         "tranStateTableOffset=%d";
    return access_ask(f, user, REQUEST_END_TRANSACTION, "", fields, log_offset, queue_offset)->code;
}

static int32_t ask_by_id(struct flow *f, const char *user, int32_t code, long long log_offset)
{
    char id[MESSAGE_ID_TEXT];
    struct addr host;
    EXPECT_OK(addr_parse(SLICE("10.0.0.1:10911"), &host));
    offset_id_format(&host, log_offset, id);
    return access_ask(f, user, code, "", "topic=mine&consumerGroup=G&clientId=c&msgId=%s", id)
        ->code;
}

static struct flow *start_with_viewer(const char *const *settings)
{
    struct flow *f = access_start(settings);
    access_add_user(f, "viewer");
    access_add_entry(f, "viewer", "Allow", "Topic:mine", "Get");
    return f;
}

TEST(access_record, a_view_is_judged_by_the_real_topic_wherever_the_message_is_held)
{
    static const char *const kinds[] = {"", "DELAY\00118", "TIMER_DELAY_SEC\001600", HALF,
                                        "REAL_TOPIC\1mine"};
    struct flow *f = start_with_viewer(NULL);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        long long mine = access_send(f, "root", "mine", kinds[i]);
        long long theirs = access_send(f, "root", "theirs", kinds[i]);
        EXPECT_EQ(view(f, "viewer", mine), 0);
        EXPECT_EQ(view(f, "viewer", theirs), REFUSED);
        flow_evict(f);
        EXPECT_EQ(view(f, "viewer", mine), 0);
    }
    EXPECT_EQ(view(f, "viewer", access_send(f, "root", "%RETRY%G", "RETRY_TOPIC\1mine")), REFUSED);
    flow_stop(f);
}

TEST(access_record, a_consumer_sends_back_only_what_it_may_read)
{
    struct flow *f =
        access_start((const char *const[]){"enableLmq=true", "enableMultiDispatch=true", NULL});
    EXPECT_EQ(send_back(f, access_send(f, "root", "theirs", "")), REFUSED);
    struct slice topics = access_ask(f, "root", REQUEST_GET_ALL_TOPIC_CONFIG, "", "%s", "")->body;
    EXPECT(access_contains(topics, "theirs") && !access_contains(topics, "%RETRY%G"));
    EXPECT_EQ(send_back(f, access_send(f, "root", "mine", "")), 0);
    EXPECT_EQ(send_back(f, access_send(f, "root", "%RETRY%G", "")), 0);
    EXPECT_EQ(send_back(f, access_send(f, "root", "%RETRY%H", "RETRY_TOPIC\1mine")), REFUSED);
    long long light = access_send(f, "root", "theirs", "INNER_MULTI_DISPATCH\1%LMQ%a,%LMQ%b");
    EXPECT_EQ(send_back(f, light), REFUSED);
    access_add_entry(f, "reader", "Allow", "Topic:%LMQ%b", "Sub");
    flow_evict(f);
    EXPECT_EQ(send_back(f, light), 0);
    flow_stop(f);
}

TEST(access_record, a_message_in_a_topic_of_batches_is_sent_back)
{
    struct flow *f = access_start(NULL);
    access_make_topic(f, "batches", "+queue.type=BatchCQ");
    access_send(f, "root", "batches", "");
    long long second = access_send(f, "root", "batches", "");
    EXPECT_EQ(send_back(f, second), REFUSED);
    access_add_entry(f, "reader", "Allow", "Topic:batches", "Sub");
    EXPECT_EQ(send_back(f, second), 0);
    flow_stop(f);
}

static void subscribe(struct caller *c, const char *tag)
{
    char body[512];
    snprintf(body, sizeof body,
             "{\"clientID\":\"%s\",\"consumerDataSet\":[{\"groupName\":\"G\",\"consumeType\":"
             "\"CONSUME_PASSIVELY\",\"messageModel\":\"CLUSTERING\",\"subscriptionDataSet\":"
             "[{\"topic\":\"mine\",\"subString\":\"%s\"}]}]}",
             tag, tag);
    int32_t opaque = access_begin(c, "reader", REQUEST_HEART_BEAT, "", slice_text(body));
    struct answer *reply = caller_reply(c, opaque, 5000);
    EXPECT(reply && reply->frame.code == 0);
    answer_free(reply);
}

TEST(access_record, the_pop_retries_of_a_subscription_class_belong_to_its_group)
{
    struct flow *f = access_start((const char *const[]){"subscriptionConsistency=isolate", NULL});
    struct caller *second = flow_caller(f);
    struct class_list list;
    char topic[256];
    subscribe(f->caller, "a");
    subscribe(second, "b");
    struct slice body =
        access_ask(f, "root", REQUEST_GET_SUBSCRIPTION_CLASSES, "", "consumerGroup=G")->body;
    EXPECT_OK(bean_decode(&class_list_bean, body, &f->arena, "classes", &list));
    EXPECT_EQ(list.classes.count, 2);
    struct slice stored_as = list.classes.items[list.classes.items[0].stored_as.n == 1].stored_as;
    EXPECT(stored_as.n > 1);
    snprintf(topic, sizeof topic, "%%RETRY%%%.*s_mine", SLICE_ARG(stored_as));
    EXPECT_EQ(send_back(f, access_send(f, "root", topic, "")), 0);
    snprintf(topic, sizeof topic, "%%RETRY%%%.*s_theirs", SLICE_ARG(stored_as));
    EXPECT_EQ(send_back(f, access_send(f, "root", topic, "")), REFUSED);
    caller_close(second);
    flow_stop(f);
}

struct stored_retry {
    struct flow *flow;
    char topic[256];
    struct appended at;
};

/* Clients cannot send to a topic with a '+'. */
static void store_retry(void *ctx)
{
    struct stored_retry *retry = ctx;
    struct message m = {.topic = slice_text(retry->topic), .body = SLICE("x")};
    EXPECT_OK(
        store_append(retry->flow->broker->store, &m, 1, STORE_WAIT_WRITE, NULL, NULL, &retry->at));
}

TEST(access_record, pop_retries_of_a_class_with_a_plus_in_their_name_belong_to_its_group)
{
    struct flow *f = access_start((const char *const[]){"subscriptionConsistency=isolate", NULL});
    struct caller *second = flow_caller(f);
    struct class_list list;
    subscribe(f->caller, "a");
    subscribe(second, "b");
    struct slice body =
        access_ask(f, "root", REQUEST_GET_SUBSCRIPTION_CLASSES, "", "consumerGroup=G")->body;
    EXPECT_OK(bean_decode(&class_list_bean, body, &f->arena, "classes", &list));
    struct slice stored_as = list.classes.items[list.classes.items[0].stored_as.n == 1].stored_as;
    for (int is_mine = 0; is_mine < 2; is_mine++) {
        struct stored_retry retry = {f};
        snprintf(retry.topic, sizeof retry.topic, "%%RETRY%%%.*s+%s", SLICE_ARG(stored_as),
                 is_mine ? "mine" : "theirs");
        sim_call(f->loop, store_retry, &retry);
        sim_run_for(f->sim, 1000);
        EXPECT_EQ(send_back(f, retry.at.log_offset), is_mine ? 0 : REFUSED);
    }
    caller_close(second);
    flow_stop(f);
}

TEST(access_record, a_transaction_is_ended_or_resumed_only_with_rights_on_its_topic)
{
    struct flow *f = access_start(NULL);
    long long theirs = access_send(f, "root", "theirs", HALF);
    long long mine = access_send(f, "writer", "mine", HALF);
    access_add_user(f, "operator");
    access_add_entry(f, "operator", "Allow", "Topic:mine", "Update");
    EXPECT_EQ(commit(f, "writer", theirs, 0), REFUSED);
    EXPECT_EQ(ask_by_id(f, "operator", REQUEST_RESUME_CHECK_HALF_MESSAGE, theirs), REFUSED);
    EXPECT_EQ(ask_by_id(f, "operator", REQUEST_RESUME_CHECK_HALF_MESSAGE, mine), 0);
    EXPECT_EQ(commit(f, "reader", mine, 1), REFUSED);
    flow_evict(f);
    EXPECT_EQ(commit(f, "writer", mine, 1), 0);
    flow_stop(f);
}

TEST(access_record, a_transaction_check_goes_only_to_a_producer_of_its_topic)
{
    struct flow *f = access_start(
        (const char *const[]){"transactionCheckInterval=1000", "transactionTimeOut=500", NULL});
    const char *producer = "{\"clientID\":\"c\",\"producerDataSet\":[{\"groupName\":\"P\"}]}";
    struct caller *stranger = flow_caller(f);
    access_begin(stranger, "reader", REQUEST_HEART_BEAT, "", slice_text(producer));
    access_send(f, "writer", "mine", HALF);
    EXPECT(!caller_asked(stranger, REQUEST_CHECK_TRANSACTION_STATE, 3000));
    access_begin(f->caller, "writer", REQUEST_HEART_BEAT, "", slice_text(producer));
    for (int i = 0; i < 3; i++) {
        struct answer *check = caller_asked(f->caller, REQUEST_CHECK_TRANSACTION_STATE, 1900);
        EXPECT(check);
        answer_free(check);
    }
    EXPECT(!caller_asked(stranger, REQUEST_CHECK_TRANSACTION_STATE, 1));
    caller_close(stranger);
    flow_stop(f);
}

TEST(access_record, a_consumer_is_not_handed_a_message_of_another_topic)
{
    struct flow *f = access_start(NULL);
    const char *consumer = "{\"clientID\":\"c\",\"consumerDataSet\":[{\"groupName\":\"G\"}]}";
    EXPECT_EQ(access_ask(f, "reader", REQUEST_HEART_BEAT, consumer, "%s", "")->code, 0);
    long long theirs = access_send(f, "root", "theirs", "");
    EXPECT_EQ(ask_by_id(f, "reader", REQUEST_CONSUME_MESSAGE_DIRECTLY, theirs), REFUSED);
    EXPECT(!caller_asked(f->caller, REQUEST_CONSUME_MESSAGE_DIRECTLY, 100));
    long long mine = access_send(f, "root", "mine", "");
    EXPECT_EQ(ask_by_id(f, "reader", REQUEST_CONSUME_MESSAGE_DIRECTLY, mine),
              RESPONSE_CONSUME_MSG_TIMEOUT);
    flow_stop(f);
}

TEST(access_record, a_recall_cannot_name_one_topic_and_carry_the_handle_of_another)
{
    struct flow *f = access_start((const char *const[]){"recallMessageEnable=true", NULL});
    const char *topics[] = {"theirs", "mine"};
    const int32_t codes[] = {RESPONSE_ILLEGAL_OPERATION, 0};
    const char *recall = "topic=%s&recallHandle=%.*s";
    for (size_t i = 0; i < 2; i++) {
        const struct frame *sent =
            access_ask(f, "root", REQUEST_SEND_MESSAGE_V2, "x",
                       SEND_FIELDS "b=%s&i=TIMER_DELAY_SEC\001600", topics[i]);
        struct slice handle = frame_get(sent, SLICE("recallHandle"));
        const struct frame *reply = access_ask(f, "writer", REQUEST_RECALL_MESSAGE, "", recall,
                                               "theirs", SLICE_ARG(handle));
        EXPECT_EQ(reply->code, REFUSED);
        reply =
            access_ask(f, "writer", REQUEST_RECALL_MESSAGE, "", recall, "mine", SLICE_ARG(handle));
        EXPECT_EQ(reply->code, codes[i]);
    }
    flow_stop(f);
}

TEST(access_record, bytes_inside_a_message_do_not_count_as_a_record)
{
    struct flow *f = start_with_viewer(NULL);
    struct addr host;
    uint8_t bytes[256];
    EXPECT_OK(addr_parse(SLICE("10.0.0.1:10911"), &host));
    struct message inner = {.topic = SLICE("mine"), .body = SLICE("x"), .born_host = host};
    struct record_place place = {.log_offset = RECORD_HEAD_BYTES, .store_host = &host};
    size_t size = record_size(&inner, &host);
    record_encode(&inner, &place, size, bytes);
    int32_t opaque = access_begin(f->caller, "writer", REQUEST_SEND_MESSAGE_V2,
                                  SEND_FIELDS "b=mine", slice_of(bytes, size));
    EXPECT_EQ(access_reply(f, opaque, 1000)->code, 0);
    EXPECT_EQ(view(f, "root", RECORD_HEAD_BYTES), 0); /* The store takes them for one. */
    EXPECT_EQ(view(f, "viewer", RECORD_HEAD_BYTES), REFUSED);
    EXPECT_EQ(send_back(f, RECORD_HEAD_BYTES), REFUSED);
    EXPECT_EQ(view(f, "viewer", access_send(f, "writer", "mine", "")), 0);
    flow_stop(f);
}
