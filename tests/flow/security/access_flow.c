/* access_flow.c: what users may do at a broker, by the names in their requests. */
#include "flow/security/access_kit.h"
#include "broker/quota/creators.h"
#include "flow/replication/failover_kit.h"

#include "codec/stored/record.h"

#include <stdio.h>

#define CONSUMER(group, topic)                                                                     \
    "{\"clientID\":\"c\",\"consumerDataSet\":[{\"groupName\":\"" group "\","                       \
    "\"consumeType\":\"CONSUME_PASSIVELY\",\"messageModel\":\"CLUSTERING\","                       \
    "\"subscriptionDataSet\":[{\"topic\":\"" topic "\",\"subString\":\"*\"},"                      \
    "{\"topic\":\"%RETRY%" group "\",\"subString\":\"*\"}]}]}"
#define POP_FIELDS "bornTime=%lld&initMode=0&invisibleTime=1000&maxMsgNums=1&queueId=-1&"

static long long now_ms(struct flow *f)
{
    return tasks_wall_ms(rpc_tasks(f->client_loop));
}

static int32_t pull(struct flow *f, const char *user, const char *group, const char *topic)
{
    const char *fields = PULL_FIELDS "consumerGroup=%s&topic=%s";
    return access_ask(f, user, REQUEST_PULL_MESSAGE, "", fields, group, topic)->code;
}

static int32_t send(struct flow *f, const char *user, const char *topic, const char *properties)
{
    const char *fields = SEND_FIELDS "b=%s&i=%s";
    return access_ask(f, user, REQUEST_SEND_MESSAGE_V2, "x", fields, topic, properties)->code;
}

static int32_t ask(struct flow *f, const char *user, int32_t code, const char *fields)
{
    return access_ask(f, user, code, "", "%s", fields)->code;
}

static int32_t tell(struct flow *f, const char *user, int32_t code, const char *body)
{
    return access_ask(f, user, code, body, "%s", "")->code;
}

TEST(access, a_producer_needs_only_pub)
{
    struct flow *f = access_start(NULL);
    const char *producer = "{\"clientID\":\"c\",\"producerDataSet\":[{\"groupName\":\"P\"}]}";
    EXPECT_EQ(tell(f, "writer", REQUEST_HEART_BEAT, producer), 0);
    EXPECT_EQ(send(f, "writer", "mine", ""), 0);
    EXPECT_EQ(send(f, "writer", "mine", "DELAY\0011"), 0);
    EXPECT_EQ(send(f, "writer", "RMQ_SYS_TRACE_TOPIC", ""), 0);
    EXPECT_EQ(ask(f, "writer", REQUEST_GET_MAX_OFFSET, "topic=mine&queueId=0"), 0);
    EXPECT_EQ(ask(f, "writer", REQUEST_WHY_SEND, "topic=mine"), 0);
    EXPECT_EQ(ask(f, "writer", REQUEST_UNREGISTER_CLIENT, "clientID=c&producerGroup=P"), 0);
    EXPECT_EQ(send(f, "writer", "theirs", ""), REFUSED);
    EXPECT_EQ(send(f, NULL, "mine", ""), REFUSED);
    EXPECT_EQ(pull(f, "writer", "G", "mine"), REFUSED);
    EXPECT_EQ(pull(f, "root", "G", "theirs"), RESPONSE_PULL_NOT_FOUND);
    flow_stop(f);
}

TEST(access, a_consumer_needs_only_sub)
{
    struct flow *f = access_start(NULL);
    access_send(f, "writer", "mine", "");
    EXPECT_EQ(tell(f, "reader", REQUEST_HEART_BEAT, CONSUMER("G", "mine")), 0);
    EXPECT_EQ(ask(f, "reader", REQUEST_GET_CONSUMER_LIST_BY_GROUP, "consumerGroup=G"), 0);
    EXPECT_EQ(ask(f, "reader", REQUEST_GET_MAX_OFFSET, "topic=%RETRY%G&queueId=0"), 0);
    EXPECT_EQ(ask(f, "reader", REQUEST_GET_MIN_OFFSET, "topic=mine&queueId=0"), 0);
    EXPECT_EQ(pull(f, "reader", "G", "mine"), 0);
    EXPECT_EQ(ask(f, "reader", REQUEST_UPDATE_CONSUMER_OFFSET,
                  "consumerGroup=G&topic=mine&queueId=0&commitOffset=1"),
              0);
    EXPECT_EQ(send(f, "reader", "%RETRY%G", ""), 0); /* A client's fallback for a send-back. */
    EXPECT_EQ(pull(f, "reader", "G", "%RETRY%G"), 0);
    EXPECT_EQ(tell(f, "reader", REQUEST_HEART_BEAT, CONSUMER("G", "theirs")), REFUSED);
    EXPECT_EQ(tell(f, "reader", REQUEST_HEART_BEAT, CONSUMER("H", "mine")), REFUSED);
    EXPECT_EQ(send(f, "reader", "mine", ""), REFUSED);
    flow_stop(f);
}

static const struct frame *pop(struct flow *f, const char *user, const char *topic)
{
    return access_ask(f, user, REQUEST_POP_MESSAGE, "",
                      POP_FIELDS "pollTime=20000&consumerGroup=G&topic=%s", now_ms(f), topic);
}

TEST(access, a_popped_retry_is_acknowledged_with_sub_alone)
{
    struct flow *f = access_start(NULL);
    access_send(f, "writer", "mine", "");
    EXPECT_EQ(pop(f, "reader", "theirs")->code, REFUSED);
    EXPECT_EQ(pop(f, "reader", "mine")->code, 0);
    const struct frame *again = pop(f, "reader", "mine");
    EXPECT_TEXT(frame_get(again, SLICE("startOffsetInfo")), "1 0 0");
    const char *ack = "consumerGroup=G&topic=%%RETRY%%G_%s&queueId=0&offset=0&"
                      "extraInfo=0 %.*s 1000 %.*s 1 broker-a 0 0";
    struct slice time = frame_get(again, SLICE("popTime"));
    struct slice queue = frame_get(again, SLICE("reviveQid"));
    const struct frame *reply = access_ask(f, "reader", REQUEST_ACK_MESSAGE, "", ack, "theirs",
                                           SLICE_ARG(time), SLICE_ARG(queue));
    EXPECT_EQ(reply->code, REFUSED);
    reply = access_ask(f, "reader", REQUEST_ACK_MESSAGE, "", ack, "mine", SLICE_ARG(time),
                       SLICE_ARG(queue));
    EXPECT_EQ(reply->code, 0);
    flow_stop(f);
}

TEST(access, the_retries_of_another_group_are_judged_by_that_group)
{
    struct flow *f = access_start(NULL);
    access_send(f, "root", "%RETRY%H", "");
    access_send(f, "root", "%RETRY%G_2", "");
    EXPECT_EQ(pull(f, "reader", "G", "%RETRY%H"), REFUSED);
    EXPECT_EQ(pull(f, "reader", "G", "%RETRY%G_2"), REFUSED);
    EXPECT_EQ(pop(f, "reader", "%RETRY%H")->code, REFUSED);
    EXPECT_EQ(send(f, "reader", "%RETRY%H", ""), REFUSED);
    access_add_entry(f, "reader", "Allow", "Group:H", "Sub");
    EXPECT_EQ(pull(f, "reader", "G", "%RETRY%H"), 0);
    flow_stop(f);
}

TEST(access, a_light_queue_needs_pub_of_its_own_and_cannot_name_a_path)
{
    struct flow *f =
        access_start((const char *const[]){"enableLmq=true", "enableMultiDispatch=true", NULL});
    EXPECT_EQ(send(f, "writer", "mine", "INNER_MULTI_DISPATCH\1%LMQ%mine%a%"), 0);
    EXPECT_EQ(send(f, "writer", "mine", "INNER_MULTI_DISPATCH\1%LMQ%mine,%LMQ%x"), REFUSED);
    EXPECT_EQ(pull(f, "root", "G", "%LMQ%x"), RESPONSE_PULL_NOT_FOUND);
    access_add_entry(f, "writer", "Allow", "Topic:%LMQ%x", "Pub");
    EXPECT_EQ(send(f, "writer", "mine", "INNER_MULTI_DISPATCH\1%LMQ%mine,%LMQ%x"), 0);
    EXPECT_EQ(pull(f, "root", "G", "%LMQ%x"), 0);
    EXPECT_EQ(send(f, "writer", "mine", "INNER_MULTI_DISPATCH\1%LMQ%mine%/../../x"),
              RESPONSE_MESSAGE_ILLEGAL);
    flow_stop(f);
}

TEST(access, internal_topics_are_no_way_around_a_deny)
{
    struct flow *f = access_start(NULL);
    const char *aimed = "REAL_TOPIC\1theirs\2REAL_QID\0010\2TIMER_OUT_MS\0011";
    access_add_user(f, "wide");
    access_add_entry(f, "wide", "Allow", "Topic:*", "All");
    access_add_entry(f, "wide", "Allow", "Group:*", "All");
    access_add_entry(f, "wide", "Deny", "Topic:theirs", "All");
    access_send(f, "root", "theirs", "DELAY\00118\2KEYS\1k");
    EXPECT_EQ(pull(f, "wide", "G", "SCHEDULE_TOPIC_XXXX"), REFUSED);
    EXPECT_EQ(ask(f, "wide", REQUEST_QUERY_MESSAGE,
                  "topic=SCHEDULE_TOPIC_XXXX&key=k&maxNum=1&beginTimestamp=0&endTimestamp=1"),
              REFUSED);
    access_add_entry(f, "wide", "Allow", "Cluster:*", "All");
    EXPECT_EQ(send(f, "wide", "rmq_sys_wheel_timer", aimed), REFUSED);
    EXPECT_EQ(send(f, "wide", "mine", "REAL_TOPIC\1theirs\2REAL_QID\0010\2DELAY\0011"), 0);
    EXPECT(!access_reply(f, -1, 3000));
    EXPECT_EQ(pull(f, "root", "G", "mine"), 0);
    EXPECT_EQ(pull(f, "root", "G", "theirs"), RESPONSE_PULL_NOT_FOUND);
    flow_stop(f);
}

TEST(access, lists_need_list_and_accounts_need_a_super_user)
{
    struct flow *f = access_start(NULL);
    EXPECT_EQ(ask(f, "reader", REQUEST_GET_ALL_TOPIC_CONFIG, ""), REFUSED);
    access_add_entry(f, "reader", "Allow", "Topic:*", "List");
    EXPECT_EQ(ask(f, "reader", REQUEST_GET_ALL_TOPIC_CONFIG, ""), 0);
    EXPECT_EQ(ask(f, "reader", REQUEST_GET_ALL_CONSUMER_OFFSET, ""), REFUSED);
    access_add_entry(f, "reader", "Allow", "Cluster:*", "All");
    for (int32_t code = REQUEST_AUTH_CREATE_USER; code <= REQUEST_AUTH_LIST_ACL; code++)
        EXPECT_EQ(ask(f, "reader", code, "username=root&subject=User:writer"), REFUSED);
    EXPECT_EQ(ask(f, "reader", REQUEST_WATCH_ACCOUNTS, ""), REFUSED);
    EXPECT_EQ(ask(f, "reader", REQUEST_AUTH_GET_ACL, "subject=User:reader"), 0);
    EXPECT_EQ(ask(f, "reader", 4711, ""), REFUSED);
    flow_stop(f);
}

TEST(access, no_reply_shows_a_secret_to_an_ordinary_user)
{
    struct flow *f = access_start((const char *const[]){
        "innerClientAuthenticationCredentials={\"accessKey\":\"in\",\"secretKey\":\"in-secret\"}",
        "authenticationWhitelist=26,3004,3005", "authorizationWhitelist=26,3004,3005", NULL});
    static const int32_t codes[] = {REQUEST_GET_BROKER_CONFIG, REQUEST_GET_BROKER_RUNTIME_INFO,
                                    REQUEST_GET_HOST_FACTS, REQUEST_AUTH_GET_USER,
                                    REQUEST_AUTH_LIST_USER};
    access_add_entry(f, "reader", "Allow", "Cluster:*", "All");
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        const struct frame *reply = access_ask(f, "reader", codes[i], "", "username=root");
        EXPECT(reply->code == 0 || (reply->code == REFUSED && codes[i] > 3000));
        EXPECT(!access_contains(reply->body, "-secret"));
        reply = access_ask(f, NULL, codes[i], "", "username=root&AccessKey=root");
        EXPECT(!access_contains(reply->body, "-secret"));
    }
    const struct frame *reply = access_ask(f, "root", REQUEST_AUTH_GET_USER, "", "username=root");
    EXPECT(access_contains(reply->body, "root-secret"));
    flow_stop(f);
}

TEST(access, a_claimed_access_key_makes_no_super_user)
{
    struct flow *f = access_start((const char *const[]){"authenticationWhitelist=3001,3002",
                                                        "authorizationWhitelist=3001,3002", NULL});
    const char *super = "{\"password\":\"evil-secret\",\"userType\":\"Super\"}";
    const char *claims[] = {"", "&AccessKey=root"};
    for (size_t i = 0; i < 2; i++) {
        EXPECT(access_ask(f, NULL, REQUEST_AUTH_CREATE_USER, super, "username=evil%s", claims[i])
                   ->code);
        EXPECT(access_ask(f, NULL, REQUEST_AUTH_UPDATE_USER, "{\"password\":\"p\"}",
                          "username=root%s", claims[i])
                   ->code);
    }
    EXPECT_EQ(ask(f, "evil", REQUEST_AUTH_LIST_ACL, ""), REFUSED);
    EXPECT_EQ(ask(f, "root", REQUEST_AUTH_LIST_ACL, ""), 0);
    flow_stop(f);
}

TEST(access, no_path_or_security_key_changes_over_the_wire)
{
    struct flow *f = access_start(NULL);
    static const char *const changes[] = {
        "authenticationEnabled=false",
        "authorizationEnabled=false",
        "authorizationWhitelist=310",
        "securityReportOnly=true",
        "auditLogFile=/x",
        "storePathRootDir=/x",
    };
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++)
        EXPECT(tell(f, "root", REQUEST_UPDATE_BROKER_CONFIG, changes[i]));
    EXPECT_EQ(tell(f, "writer", REQUEST_UPDATE_BROKER_CONFIG, "traceOn=false"), REFUSED);
    EXPECT_EQ(send(f, "writer", "theirs", ""), REFUSED);
    flow_stop(f);
}

static void expect_waits_to_end(int32_t change, const char *body)
{
    struct flow *f = access_start(NULL);
    char fields[512];
    snprintf(fields, sizeof fields, POP_FIELDS "pollTime=20000&consumerGroup=G&topic=mine",
             now_ms(f));
    const char *waiting = PULL_FIELDS "sysFlag=6&consumerGroup=G&topic=mine";
    int32_t waits[] = {
        access_begin(f->caller, "reader", REQUEST_PULL_MESSAGE, waiting, SLICE("")),
        access_begin(f->caller, "reader", REQUEST_POP_MESSAGE, fields, SLICE("")),
        access_begin(f->caller, "reader", REQUEST_NOTIFICATION, fields, SLICE("")),
    };
    int32_t of_root = access_begin(f->caller, "root", REQUEST_PULL_MESSAGE, waiting, SLICE(""));
    EXPECT(!access_reply(f, waits[0], 500));
    const char *user =
        change == REQUEST_ROTATE_PASSWORD ? "username=reader&keepOldMillis=50" : "username=reader";
    EXPECT_EQ(access_ask(f, "root", change, body, "%s", user)->code, 0);
    for (size_t i = 0; i < sizeof waits / sizeof *waits; i++) {
        const struct frame *reply = access_reply(f, waits[i], 100);
        EXPECT(reply && reply->code == REFUSED);
    }
    EXPECT(!access_reply(f, of_root, 500));
    EXPECT_EQ(pull(f, "reader", "G", "mine"), REFUSED);
    flow_stop(f);
}

TEST(access, the_long_polls_of_a_revoked_user_end_and_no_others)
{
    expect_waits_to_end(REQUEST_AUTH_UPDATE_USER, "{\"userStatus\":\"disable\"}");
    expect_waits_to_end(REQUEST_AUTH_UPDATE_USER, "{\"password\":\"another\"}");
    expect_waits_to_end(REQUEST_ROTATE_PASSWORD, "{\"password\":\"another\"}");
    expect_waits_to_end(REQUEST_AUTH_DELETE_USER, "");
}

#define LITE_GROUP(name)                                                                           \
    "{\"groupName\":\"" name "\",\"attributes\":{\"+lite.bind.topic\":\"parent\"}}"
#define LITE_ENTRY(group, action)                                                                  \
    "{\"subscriptionSet\":[{\"action\":\"" action "\",\"clientId\":\"of" group "\","               \
    "\"topic\":\"parent\",\"liteTopicSet\":[\"l\"],\"group\":\""

TEST(access, a_replay_to_a_lite_topic_needs_pub_and_its_consumer_only_sub)
{
    struct flow *f =
        access_start((const char *const[]){"enableLmq=true", "enableMultiDispatch=true", NULL});
    const char *replay = "action=replay&consumerGroup=G&queueId=0&offsets=0";
    const char *give_up = "group=G&delayLevel=-1&offset=%lld";
    const int32_t send_back = REQUEST_CONSUMER_SEND_MSG_BACK;
    struct message copy;
    access_make_topic(f, "parent", "+message.type=LITE");
    access_add_entry(f, "reader", "Allow", "Topic:parent", "Sub");
    EXPECT_EQ(tell(f, "root", REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, LITE_GROUP("G")), 0);
    long long offset = access_send(f, "root", "parent", "__LITE_TOPIC\001room");
    EXPECT_EQ(access_ask(f, "reader", send_back, "", give_up, offset)->code, 0);
    const struct frame *reply =
        access_ask(f, "reader", REQUEST_SETTLE_DEAD_LETTERS, "", "%s", replay);
    EXPECT(access_contains(reply->remark, "needs Pub on parent"));
    EXPECT_EQ(ask(f, "root", REQUEST_SETTLE_DEAD_LETTERS, replay), 0);
    reply = access_ask(f, "root", REQUEST_PULL_MESSAGE, "",
                       PULL_FIELDS "consumerGroup=H&topic=%%LMQ%%$parent$room&queueOffset=1");
    EXPECT_EQ(record_read(reply->body, &copy), RECORD_WHOLE);
    EXPECT_EQ(access_ask(f, "reader", send_back, "", give_up, (long long)copy.log_offset)->code, 0);
    flow_stop(f);
}

TEST(access, a_lite_consumer_keeps_to_its_group_and_its_wait_ends)
{
    struct flow *f =
        access_start((const char *const[]){"enableLmq=true", "enableMultiDispatch=true", NULL});
    const int32_t control = REQUEST_LITE_SUBSCRIPTION_CTL;
    char fields[512];
    access_make_topic(f, "parent", "+message.type=LITE");
    access_add_entry(f, "reader", "Allow", "Topic:parent", "Sub");
    EXPECT_EQ(tell(f, "root", REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, LITE_GROUP("G")), 0);
    EXPECT_EQ(tell(f, "root", REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, LITE_GROUP("H")), 0);
    EXPECT_EQ(tell(f, "root", control, LITE_ENTRY("H", "PARTIAL_ADD") "H\"}]}"), 0);
    EXPECT_EQ(tell(f, "reader", control, LITE_ENTRY("G", "PARTIAL_ADD") "G\"}]}"), 0);
    EXPECT_EQ(tell(f, "reader", control, LITE_ENTRY("H", "COMPLETE_REMOVE") "G\"}]}"), REFUSED);
    snprintf(fields, sizeof fields,
             POP_FIELDS "maxMsgNum=1&pollTime=20000&clientId=ofG&consumerGroup=G&topic=parent",
             now_ms(f));
    int32_t wait = access_begin(f->caller, "reader", REQUEST_POP_LITE_MESSAGE, fields, SLICE(""));
    EXPECT(!access_reply(f, wait, 500));
    EXPECT_EQ(ask(f, "root", REQUEST_AUTH_DELETE_USER, "username=reader"), 0);
    const struct frame *reply = access_reply(f, wait, 100);
    EXPECT(reply && reply->code == REFUSED);
    flow_stop(f);
}

TEST(access, a_new_leader_enforces_the_entries_of_the_old_one)
{
    struct replicas *replicas = replicas_found(access_start(NULL));
    struct flow *f = replicas->flow;
    access_add_entry(f, "writer", "Allow", "Topic:theirs", "Pub");
    access_add_entry(f, "writer", "Deny", "Topic:mine", "Pub");
    replicas_fail_over(replicas);
    EXPECT_EQ(send(f, "writer", "theirs", ""), 0);
    EXPECT_EQ(send(f, "writer", "mine", ""), REFUSED);
    replicas_stop(replicas);
}

TEST(access, only_a_super_user_declares_the_address_of_a_connection)
{
    struct flow *f = access_start(NULL);
    const char *acl = "{\"policies\":[{\"entries\":[{\"actions\":[\"Pub\"],\"decision\":\"Allow\","
                      "\"resource\":\"Topic:theirs\",\"sourceIps\":[\"192.0.2.0/24\"]}]}]}";
    EXPECT_EQ(access_ask(f, "root", REQUEST_AUTH_CREATE_ACL, acl, "subject=User:writer")->code, 0);
    EXPECT_EQ(ask(f, "writer", REQUEST_DECLARE_ORIGIN, "source=192.0.2.7:1"), REFUSED);
    EXPECT(ask(f, "root", REQUEST_DECLARE_ORIGIN, "source=nowhere"));
    EXPECT_EQ(send(f, "writer", "theirs", ""), REFUSED);
    EXPECT_EQ(ask(f, "root", REQUEST_DECLARE_ORIGIN, "source=192.0.2.7:1"), 0);
    EXPECT_EQ(send(f, "writer", "theirs", ""), 0);
    flow_stop(f);
}

TEST(access, an_open_broker_takes_no_declared_origin)
{
    struct flow *f = flow_start(NULL);
    EXPECT_EQ(ask(f, NULL, REQUEST_DECLARE_ORIGIN, "source=192.0.2.7:1"),
              RESPONSE_REQUEST_CODE_NOT_SUPPORTED);
    flow_stop(f);
}

TEST(access, report_only_admits_everything_but_proves_nobody)
{
    struct flow *f = access_start((const char *const[]){"securityReportOnly=true", NULL});
    EXPECT_EQ(send(f, NULL, "theirs", ""), 0);
    EXPECT_EQ(ask(f, "reader", REQUEST_VIEW_MESSAGE_BY_ID, "offset=0"), 0);
    EXPECT_EQ(ask(f, NULL, REQUEST_DECLARE_ORIGIN, "source=192.0.2.7:1&certificateName=root"),
              REFUSED);
    const struct frame *users = access_ask(f, NULL, REQUEST_AUTH_LIST_USER, "", "AccessKey=root");
    EXPECT(!access_contains(users->body, "-secret"));
    flow_stop(f);
}

TEST(access, a_test_names_the_entry_that_decides)
{
    struct flow *f = access_start(NULL);
    const char *question = "subject=User:%s&resource=Topic:%s&action=Pub";
    struct slice body =
        access_ask(f, "writer", REQUEST_TEST_ACL, "", question, "writer", "mine")->body;
    EXPECT(access_contains(body,
                           "{\"allowed\":true,\"entry\":{\"actions\":[\"Pub\"],\"decision\":"
                           "\"Allow\",\"resource\":\"Topic:mine\"},\"policyType\":\"Custom\","));
    body = access_ask(f, "root", REQUEST_TEST_ACL, "", question, "writer", "theirs")->body;
    EXPECT(access_contains(body, "{\"allowed\":false,\"reason\":\""));
    EXPECT_EQ(access_ask(f, "reader", REQUEST_TEST_ACL, "", question, "writer", "mine")->code,
              REFUSED);
    EXPECT_EQ(ask(f, "root", REQUEST_TEST_ACL, "subject=User:writer&resource=Topic:t&action=Fly"),
              RESPONSE_INVALID_PARAMETER);
    flow_stop(f);
}

TEST(access, a_test_of_an_mqtt_topic_takes_only_the_actions_pub_and_sub)
{
    struct flow *f = access_start(NULL);
    const char *question = "subject=User:reader&resource=Topic:mine&mqttTopic=mine/1&action=%s";
    struct slice body = access_ask(f, "root", REQUEST_TEST_ACL, "", question, "Sub")->body;
    EXPECT(access_contains(body, "\"allowed\":true"));
    body = access_ask(f, "root", REQUEST_TEST_ACL, "", question, "Pub")->body;
    EXPECT(access_contains(body, "\"allowed\":false"));
    EXPECT_EQ(access_ask(f, "root", REQUEST_TEST_ACL, "", question, "Get")->code,
              RESPONSE_INVALID_PARAMETER);
    flow_stop(f);
}

TEST(access, why_names_the_entry_that_decides_for_a_user)
{
    struct flow *f = access_start(NULL);
    access_add_entry(f, "writer", "Deny", "Topic:the*", "Pub");
    struct slice body =
        access_ask(f, "root", REQUEST_WHY_SEND, "", "topic=theirs&user=writer")->body;
    EXPECT(access_contains(body, "Topic:the*") && !access_contains(body, "would be accepted"));
    body = access_ask(f, "writer", REQUEST_WHY_SEND, "", "topic=mine&user=writer")->body;
    EXPECT(access_contains(body, "Topic:mine") && access_contains(body, "would be accepted"));
    body = access_ask(f, "reader", REQUEST_WHY_GROUP, "", "consumerGroup=G&user=reader")->body;
    EXPECT(access_contains(body, "Group:G"));
    const char *queue = "consumerGroup=G&topic=theirs&queueId=0&user=reader";
    body = access_ask(f, "root", REQUEST_WHY_QUEUE, "", "%s", queue)->body;
    EXPECT(access_contains(body, "Topic:theirs"));
    EXPECT_EQ(ask(f, "writer", REQUEST_WHY_SEND, "topic=mine&user=reader"), REFUSED);
    flow_stop(f);
}

/* The invariants QU1 and QU3 check the counts. */
TEST(access, a_closed_connection_and_a_deleted_topic_leave_their_users_counts)
{
    struct flow *f = access_start(NULL);
    access_send(f, "writer", "mine", "");
    caller_close(f->caller);
    f->caller = flow_caller(f);
    access_add_entry(f, "writer", "Allow", "Topic:own*", "Create");
    for (int i = 0; i < 2; i++) {
        EXPECT_EQ(
            access_ask(f, "writer", REQUEST_UPDATE_AND_CREATE_TOPIC, "",
                       "topic=own%d&defaultTopic=TBW102&readQueueNums=1&writeQueueNums=1&perm=6&"
                       "topicFilterType=SINGLE_TAG&order=false",
                       i)
                ->code,
            0);
    }
    EXPECT_EQ(access_ask(f, "root", REQUEST_DELETE_TOPIC_IN_BROKER, "", "topic=own0")->code, 0);
    sim_run_for(f->sim, 1000);
    EXPECT_EQ(creators_count(f->broker, CREATED_TOPIC, SLICE("writer")), 1);
    flow_stop(f);
}

static void change_type_of_created_topic(void *broker)
{
    creators_set(broker, CREATED_FOR_GROUP, SLICE("mine"), SLICE("writer"));
    creators_set(broker, CREATED_TOPIC, SLICE("mine"), SLICE("writer"));
    EXPECT_EQ(creators_count(broker, CREATED_TOPIC, SLICE("writer")), 1);
    EXPECT_EQ(creators_count(broker, CREATED_FOR_GROUP, SLICE("writer")), 0);
}

TEST(access, a_topic_counts_for_its_creator_under_the_newest_type)
{
    struct flow *f = access_start(NULL);
    sim_call(f->loop, change_type_of_created_topic, f->broker);
    flow_stop(f);
}
