/* Quotas of topics and clients: what is over is refused clearly, and nothing else. */
#include "flow/flow.h"

#include <stdio.h>

/* Sends all at once, and returns how many were stored. The last reply comes after about 500 ms, if any was refused. */
static int send_many(struct flow *f, const char *topic, int count, char *remark)
{
    int32_t opaques[100];
    int stored = 0;
    for (int i = 0; i < count; i++) opaques[i] = flow_send_begin(f, f->caller, topic, "0123456789");
    for (int i = 0; i < count; i++) {
        struct answer *a = caller_reply(f->caller, opaques[i], 1000);
        EXPECT(a);
        stored += a->frame.code == RESPONSE_SUCCESS;
        if (a->frame.code != RESPONSE_SUCCESS) {
            EXPECT_EQ(a->frame.code, RESPONSE_SYSTEM_BUSY);
            snprintf(remark, 512, "%.*s", SLICE_ARG(a->frame.remark));
        }
        answer_free(a);
    }
    return stored;
}

static struct flow *start(const char *setting)
{
    const char *settings[] = {setting, NULL};
    struct flow *f = flow_start(settings);
    sim_tune(f->sim)->spike_permille = 0;   /* A burst must arrive before it earns another token. */
    flow_make_topic(f, "T", 1);
    flow_make_topic(f, "U", 1);
    return f;
}

TEST(quota, a_topic_over_its_messages_is_refused_until_time_has_passed_and_others_are_not)
{
    struct flow *f = start("sendQuotaMessagesPerTopic=20");
    char remark[512] = "";
    int got = send_many(f, "T", 100, remark);
    EXPECT_EQ(got, 31);   /* a second's worth, half a second of debt, and the one that exceeds it */
    EXPECT(strstr(remark, "[QUOTA]topic T exceeds the send quota of 20 messages per second set by "
                          "sendQuotaMessagesPerTopic"));
    EXPECT_EQ(flow_metric(f, "skylark_sends_over_quota_total"), 69);
    EXPECT_EQ(flow_send(f, "U", 0, "", "x").code, RESPONSE_SUCCESS);
    sim_run_for(f->sim, 500);
    got = send_many(f, "T", 100, remark);
    EXPECT_EQ(got, 20);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").max, flow_metric(f, "rocketmq_messages_in_total") - 1);   /* what was refused left nothing */
    sim_run_for(f->sim, 60000);
    got = send_many(f, "T", 100, remark);
    EXPECT_EQ(got, 31);   /* silence saves up no more than a second's worth */
    flow_stop(f);
}

TEST(quota, bytes_count_too_and_each_message_of_a_batch)
{
    struct flow *f = start("sendQuotaBytesPerTopic=100");
    char remark[512] = "";
    int got = send_many(f, "T", 100, remark);
    EXPECT_EQ(got, 16);
    EXPECT(strstr(remark, "100 bytes per second"));
    flow_stop(f);

    f = start("sendQuotaMessagesPerTopic=20");
    struct buf batch = BUF_EMPTY;
    for (int i = 0; i < 55; i++) flow_batch_add(&batch, (struct slice){NULL, 0}, "x");
    struct send_header h = flow_send_fields("T", 0);
    h.batch = true;
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_BATCH_MESSAGE, &h, buf_slice(&batch)).code, RESPONSE_SUCCESS);   /* larger than any quota, once */
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_BATCH_MESSAGE, &h, buf_slice(&batch)).code, RESPONSE_SYSTEM_BUSY);
    EXPECT_EQ(flow_send(f, "T", 0, "", "x").code, RESPONSE_SYSTEM_BUSY);
    sim_run_for(f->sim, 600);
    EXPECT_EQ(flow_send(f, "T", 0, "", "x").code, RESPONSE_SUCCESS);
    buf_done(&batch);
    flow_stop(f);
}

TEST(quota, a_client_over_its_share_does_not_keep_others_from_sending)
{
    struct flow *f = start("sendQuotaMessagesPerClient=20");
    char remark[512] = "";
    int got = send_many(f, "T", 100, remark);
    EXPECT_EQ(got, 31);
    EXPECT(strstr(remark, "[QUOTA]client "));
    EXPECT_EQ(send_many(f, "U", 100, remark), 10);   /* whatever the topic */
    struct caller *first = f->caller;
    f->caller = flow_caller(f);
    EXPECT_EQ(send_many(f, "T", 100, remark), 31);
    caller_close(f->caller);
    f->caller = first;
    flow_stop(f);
}

TEST(quota, one_may_be_set_and_lifted_while_the_broker_runs)
{
    struct flow *f = start("sendQuotaMessagesPerTopic=0");
    char remark[512] = "";
    EXPECT_EQ(send_many(f, "T", 100, remark), 100);
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, "sendQuotaMessagesPerTopic=5", NULL), RESPONSE_SUCCESS);
    EXPECT_EQ(send_many(f, "T", 100, remark), 8);
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, "sendQuotaMessagesPerTopic=0", NULL), RESPONSE_SUCCESS);
    EXPECT_EQ(send_many(f, "T", 100, remark), 100);
    flow_stop(f);
}
