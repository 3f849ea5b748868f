/* What users ask about accounts and rights, and which rows of a list they get. */
#include "account_sync/watch_body.h"
#include "auth/auth.h"
#include "broker/accounts/account_kind.h"
#include "codec/body/body_audit.h"
#include "flow/operations/operator_kit.h"
#include "flow/operations/why_kit.h"

static const struct frame *test_acl(struct flow *f, const char *question)
{
    return access_ask(f, "root", REQUEST_TEST_ACL, NULL, "subject=User:reader&%s", question);
}

TEST(account_queries, a_retry_topic_is_tested_as_its_group)
{
    static const char *const cases[][2] = {
        {"resource=Topic:%RETRY%G&action=Sub", "\"allowed\":true"},
        {"resource=Topic:%RETRY%H&action=Sub", "\"allowed\":false"},
        {"resource=Group:G&action=Sub", "\"allowed\":true"},
        {"resource=Group:mine&action=Sub", "\"allowed\":false"},
    };
    struct flow *f = access_start(NULL);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        why_expect_text(test_acl(f, cases[i][0])->body, cases[i][1]);
    flow_stop(f);
}

TEST(account_queries, only_a_tested_mqtt_subscription_may_have_wildcards_or_a_share_name)
{
    struct flow *f = access_start(NULL);
    EXPECT_EQ(test_acl(f, "resource=Topic:mine&mqttTopic=mine/#&action=Pub")->code,
              RESPONSE_INVALID_PARAMETER);
    struct slice plain = test_acl(f, "resource=Topic:mine&mqttTopic=mine/#&action=Sub")->body;
    struct slice shared =
        test_acl(f, "resource=Topic:mine&mqttTopic=$share/team/mine/#&action=Sub")->body;
    why_expect_text(plain, "\"allowed\":true");
    EXPECT(slice_eq(plain, shared));
    flow_stop(f);
}

TEST(account_queries, the_audit_list_says_whether_entries_are_kept)
{
    for (int is_secure = 0; is_secure < 2; is_secure++) {
        struct flow *f = is_secure ? access_start(NULL) : flow_start(NULL);
        struct audit_list list;
        operator_read(f, "root", REQUEST_GET_AUDIT_ENTRIES, "maxNum=1", &audit_list_bean, &list);
        EXPECT_EQ(list.is_enabled, is_secure);
        EXPECT_EQ(list.rows.count, is_secure);
        flow_stop(f);
    }
}

TEST(account_queries, a_watch_without_changes_ends_at_its_own_time_or_after_a_minute)
{
    static const int64_t waits_ms[][2] = {{5000, 5000}, {90000, WATCH_WAIT_MAX_MS}};
    struct flow *f = access_start(NULL);
    struct watch_reply page;
    struct slice first = operator_do(f, "root", REQUEST_WATCH_ACCOUNTS, "", "{}")->body;
    EXPECT_OK(bean_decode(&watch_reply_bean, first, &f->arena, "accounts", &page));
    for (size_t i = 0; i < 2; i++) {
        struct buf body = BUF_EMPTY;
        bean_encode(&watch_request_bean, &(struct watch_request){page.next, waits_ms[i][0]},
                    JSON_STRICT, &body);
        int32_t opaque =
            access_begin(f->caller, "root", REQUEST_WATCH_ACCOUNTS, "", buf_slice(&body));
        buf_done(&body);
        EXPECT(!access_reply(f, opaque, waits_ms[i][1] - 500));
        EXPECT(access_reply(f, opaque, 1000));
    }
    flow_stop(f);
}

TEST(account_queries, a_change_is_stamped_later_than_the_last_one_even_if_the_clock_is_behind)
{
    struct flow *f = flow_start(NULL);
    int64_t now_ms = tasks_wall_ms(rpc_tasks(f->loop));
    const int64_t cases[][3] = {
        {now_ms - 9, now_ms - 5, now_ms},
        {now_ms + 9, now_ms + 5, now_ms + 10},
        {now_ms - 9, now_ms + 5, now_ms + 6},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct account_stamp last = {.user_ms = cases[i][0], .acl_ms = cases[i][1]};
        EXPECT_EQ(account_next_stamp_ms(f->broker, &last), cases[i][2]);
    }
    flow_stop(f);
}

TEST(account_queries, a_user_without_rights_on_the_cluster_lists_only_its_producers_and_groups)
{
    static const char *const producers[][2] = {
        {"writer", "{'clientID':'of-writer','producerDataSet':[{'groupName':'P'}]}"},
        {"root", "{'clientID':'of-root','producerDataSet':[{'groupName':'P'}]}"},
    };
    struct flow *f = access_start(NULL);
    struct caller *other = flow_caller(f);
    access_add_entry(f, "reader", "Allow", "Topic:mine", "Get");
    for (size_t i = 0; i < 2; i++)
        access_begin(i ? other : f->caller, producers[i][0], REQUEST_HEART_BEAT, "",
                     slice_text(producers[i][1]));
    operator_do(f, "root", REQUEST_UPDATE_CONSUMER_OFFSET,
                "consumerGroup=G&topic=mine&queueId=0&commitOffset=0", NULL);
    operator_do(f, "root", REQUEST_UPDATE_CONSUMER_OFFSET,
                "consumerGroup=H&topic=mine&queueId=0&commitOffset=0", NULL);
    for (int is_root = 0; is_root < 2; is_root++) {
        struct slice list =
            operator_do(f, is_root ? "root" : "writer", REQUEST_GET_ALL_PRODUCER_INFO,
                        "skylarkVisibleOnly=true", NULL)
                ->body;
        why_expect_text(list, "of-writer");
        EXPECT_EQ(access_contains(list, "of-root"), is_root);
        list = operator_do(f, is_root ? "root" : "reader", REQUEST_QUERY_TOPIC_CONSUME_BY_WHO,
                           "topic=mine&skylarkVisibleOnly=true", NULL)
                   ->body;
        why_expect_text(list, "\"G\"");
        EXPECT_EQ(access_contains(list, "\"H\""), is_root);
    }
    caller_close(other);
    flow_stop(f);
}
