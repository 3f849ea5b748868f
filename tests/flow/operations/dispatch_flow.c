/* What happens to a request before and after its handler. */
#include "flow/flow.h"

#include "base/metrics/metric_text.h"
#include "broker/state.h"
#include "flow/security/signed_caller.h"

#define CONSUMER "consumerGroup=G;topic=T;queueId=0;"
#define PULL                                                                                       \
    CONSUMER "queueOffset=0;maxMsgNums=1;sysFlag=4;subscription=*;commitOffset=0;"                 \
             "suspendTimeoutMillis=0;subVersion=0"
#define NOTIFICATION CONSUMER "pollTime=0;bornTime=0"

static struct flow *start_with_consumer(const char *const *settings)
{
    struct flow *f = flow_start(settings);
    flow_make_topic(f, "T", 1);
    EXPECT_EQ(flow_send(f, "T", 0, "", "x").code, RESPONSE_SUCCESS);
    flow_subscribe(f, f->caller, "c", "G", "T", "*", 1);
    return f;
}

static void put_group(struct flow *f, const char *body)
{
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL, body, NULL), 0);
}

TEST(dispatch, an_excluded_client_cannot_pull_but_may_ask_for_notifications)
{
    struct flow *f = start_with_consumer(NULL);
    put_group(f, "{'groupName':'G','attributes':{'+excluded.c':'1'}}");
    EXPECT_EQ(signed_code(f->caller, NULL, REQUEST_PULL_MESSAGE, PULL, NULL),
              RESPONSE_NO_PERMISSION);
    EXPECT_EQ(signed_code(f->caller, NULL, REQUEST_NOTIFICATION, NOTIFICATION, NULL),
              RESPONSE_SUCCESS);
    flow_stop(f);
}

TEST(dispatch, a_lite_pull_of_a_consumer_that_has_been_silent_is_refused)
{
    struct flow *f = start_with_consumer(NULL);
    struct caller *other = flow_caller(f);
    flow_subscribe(f, other, "other", "G", "T", "*", 1);
    EXPECT_EQ(signed_code(f->caller, NULL, REQUEST_LITE_PULL_MESSAGE, PULL, NULL),
              RESPONSE_SUCCESS);
    caller_pause(f->caller, true);
    sim_run_for(f->sim, 40000);
    caller_pause(f->caller, false);
    EXPECT_EQ(signed_code(f->caller, NULL, REQUEST_LITE_PULL_MESSAGE, PULL, NULL),
              RESPONSE_SYSTEM_BUSY);
    caller_close(other);
    flow_stop(f);
}

/* Expects that the histogram has one value, of a successful request. */
static void expect_one_success(struct flow *f, enum metric which)
{
    struct metric_page page = METRIC_PAGE_EMPTY;
    struct buf text = BUF_EMPTY;
    size_t at = 0;
    metric_page_put_series(&page, &f->broker->metrics, which, &at, SIZE_MAX);
    metric_page_write(&page, &text);
    buf_put_u8(&text, 0);
    const char *count = strstr((const char *)text.p, "_count{");
    EXPECT(count && strstr(count, "invocation_status=\"success\""));
    EXPECT(count && slice_starts(slice_text(strchr(count, '}')), SLICE("} 1\n")));
    metric_page_done(&page);
    buf_done(&text);
}

TEST(dispatch, the_creation_of_a_topic_and_of_a_group_is_timed)
{
    struct flow *f = start_with_consumer((const char *[]){"metricsExporterType=PROM", NULL});
    put_group(f, "{'groupName':'H'}");
    expect_one_success(f, METRIC_TOPIC_CREATE_TIME);
    expect_one_success(f, METRIC_GROUP_CREATE_TIME);
    flow_stop(f);
}
