/* Requests that create or delete topics in a managed cluster: long lists, and names that the
 * cluster does not know yet. */
#include "base/memory_budget.h"
#include "flow/definitions/kinds_kit.h"

/* Sends a list that repeats the present settings of topic T, and returns the reply's code. */
static int32_t repeat_topic(struct managed *m, int times)
{
    struct buf body = BUF_EMPTY;
    buf_put_text(&body, "{'topicConfigList':[");
    for (int i = 0; i < times; i++)
        buf_printf(&body, "%s{'topicName':'T','readQueueNums':1,'writeQueueNums':1,'perm':6}",
                   i ? "," : "");
    buf_put(&body, "]}", sizeof "]}");
    int32_t code =
        managed_call(m, A, REQUEST_UPDATE_AND_CREATE_TOPIC_LIST, "", (const char *)body.p);
    buf_done(&body);
    return code;
}

TEST(list_requests, tight_tables_refuse_a_long_list_and_take_a_short_one)
{
    enum { BUDGET_BYTES = 1 << 30, TIGHT_BYTES = BUDGET_BYTES / 2 / 5 * 4 };
    struct managed *m = managed_new(1, 1, NULL);
    kinds_put_topic(m, A, "T", 1, "");
    memory_budget_set(BUDGET_BYTES);
    memory_count(MEMORY_TABLES, TIGHT_BYTES);
    int32_t of_short = repeat_topic(m, 2), of_long = repeat_topic(m, 1001);
    memory_count(MEMORY_TABLES, -TIGHT_BYTES);
    memory_budget_set(0);
    EXPECT_EQ(of_short, RESPONSE_SUCCESS);
    EXPECT_EQ(of_long, RESPONSE_SYSTEM_BUSY);
    EXPECT(strstr(m->remark, "a long list of topics or groups is refused"));
    managed_free(m);
}

TEST(list_requests, a_topic_that_a_send_has_just_created_is_deleted_too)
{
    struct managed *m = managed_new(1, 1, NULL);
    struct flow *f = managed_flow(m, A);
    flow_send_begin(f, f->caller, "T", "x");
    managed_do(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
    EXPECT_EQ(kinds_queues(m, A, "T"), -1);
    managed_settle(m);
    EXPECT_EQ(kinds_queues(m, A, "T"), -1);
    managed_free(m);
}
