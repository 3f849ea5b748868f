/* What keeps a broker group from being switched off. */
#include "flow/consuming/classes_kit.h"
#include "flow/drain/drain_kit.h"

#include <stdio.h>
#include <stdlib.h>

TEST(blockers, a_message_counts_at_each_step_until_it_is_acknowledged)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    struct flow *f = managed_flow(m, A);
    kinds_send(m, A, "T", 0, "x");
    EXPECT_EQ(retiring_count(m, A, "unread"), 1);
    retiring_commit(m, A, "T", 0);
    flow_evict(f);
    EXPECT_EQ(retiring_count(m, A, "lag"), 1);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_await(m, A, DRAIN_FENCED);
    struct pop_header pop = pop_fields(f);
    pop.invisible_time = SOME_ROUNDS_MS + 1000;
    EXPECT_EQ(pop_with(f, &pop).count, 1);
    retiring_stays(m, A, DRAIN_FENCED);
    EXPECT(retiring_count(m, A, "in_flight") == 1 && retiring_report(m, A).messages == 1);
    retiring_stays(m, A, DRAIN_FENCED);
    EXPECT_EQ(retiring_count(m, A, "retries"), 1);
    struct popped again = pop_once(f);
    EXPECT(again.count == 1 && !managed_has_logged(m, "state=drained"));
    EXPECT_EQ(pop_ack(f, "G", &again.messages[0]), 0);
    retiring_await(m, A, DRAIN_DRAINED);
    managed_free(m);
}

TEST(blockers, consumed_messages_count_while_their_topic_keeps_them_longer_than_the_broker)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    kinds_put_topic(m, A, "T", 2, FOR_CLUSTER ";attributes=+reserve.time=72");
    for (int i = 0; i < 10; i++)
        kinds_send(m, A, "T", 0, "x");
    retiring_commit(m, A, "T", 10);
    EXPECT_EQ(retiring_report(m, A).messages, 0);
    kinds_put_topic(m, A, "T", 2, FOR_CLUSTER ";attributes=+reserve.time=8760");
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_await(m, A, DRAIN_FENCED);
    retiring_stays(m, A, DRAIN_FENCED);
    flow_evict(managed_flow(m, A));
    EXPECT_EQ(retiring_count(m, A, "retention"), 10);
    EXPECT(retiring_remove(m, A, A, 0) && retiring_remove(m, B, A, 0));
    EXPECT(retiring_remove(m, A, A, 9) && strstr(m->remark, "10 messages would be lost"));
    EXPECT_EQ(retiring_remove(m, A, A, 10), 0);
    managed_free(m);
}

TEST(blockers, a_long_time_of_the_broker_keeps_the_topics_without_their_own)
{
    static const char *const settings[] = {"fileReservedTime=8760", NULL};
    struct managed *m = retiring_cluster(1, 1, settings);
    kinds_send(m, A, "T", 0, "x");
    retiring_commit(m, A, "T", 1);
    EXPECT_EQ(retiring_count(m, A, "retention"), 1);
    kinds_put_topic(m, A, "T", 2, "attributes=+reserve.time=24");
    EXPECT_EQ(retiring_report(m, A).messages, 0);
    kinds_put_topic(m, A, "T", 2, "attributes=+reserve.time=720");
    EXPECT_EQ(retiring_count(m, A, "retention"), 1);
    kinds_put_topic(m, A, "T", 2, "attributes=+reserve.time=forever");
    EXPECT_EQ(retiring_count(m, A, "retention"), 1);
    managed_free(m);
}

TEST(blockers, an_open_transaction_can_end_behind_the_fence)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    struct send_header half = flow_send_fields("T", 0);
    half.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    half.properties = flow_properties("TRAN_MSG=true;PGROUP=P;UNIQ_KEY=K");
    struct sent sent =
        flow_send_header(managed_flow(m, A), REQUEST_SEND_MESSAGE, &half, SLICE("x"));
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_await(m, A, DRAIN_FENCED);
    retiring_stays(m, A, DRAIN_FENCED);
    EXPECT_EQ(retiring_count(m, A, "transactions"), 1);
    char fields[256];
    snprintf(
        fields, sizeof fields,
        "commitLogOffset=%lld;commitOrRollback=8;msgId=K;producerGroup=P;tranStateTableOffset=0",
        strtoll(sent.msg_id + 16, NULL, 16));
    kinds_change(m, A, REQUEST_END_TRANSACTION, fields, NULL);
    EXPECT(retiring_count(m, A, "unread") == 1 && retiring_report(m, A).messages == 1);
    kinds_change(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
    retiring_await(m, A, DRAIN_DRAINED);
    EXPECT_EQ(kinds_queues(m, B, "T"), 2);
    managed_free(m);
}

TEST(blockers, an_offline_group_counts_that_only_another_broker_group_knows)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    kinds_change(m, B, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "", "{\"groupName\":\"H\"}");
    kinds_change(m, B, REQUEST_UPDATE_CONSUMER_OFFSET,
                 "consumerGroup=H;topic=T;queueId=0;commitOffset=0", NULL);
    kinds_send(m, A, "T", 0, "x");
    retiring_commit(m, A, "T", 1);
    EXPECT(retiring_count(m, A, "lag") == 1 && !strstr(m->body, "unknown_groups"));
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_await(m, A, DRAIN_FENCED);
    retiring_stays(m, A, DRAIN_FENCED);
    EXPECT_EQ(retiring_count(m, A, "lag"), 1);
    kinds_change(m, A, REQUEST_DELETE_SUBSCRIPTIONGROUP, "groupName=H;" FOR_CLUSTER, NULL);
    retiring_await(m, A, DRAIN_DRAINED);
    managed_free(m);
}

TEST(blockers, a_dry_run_says_that_it_could_not_ask_another_broker_group)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    kinds_send(m, A, "T", 0, "x");
    sim_partition(m->sim, m->replicas[A][0].ip, m->replicas[B][0].ip, 60000);
    EXPECT_EQ(retiring_count(m, A, "unknown_groups"), 1);
    sim_run_for(m->sim, SOME_ROUNDS_MS);
    signed_begin(managed_flow(m, A)->caller, NULL, REQUEST_GET_DRAIN_STATUS, "", NULL);
    sim_run_for(m->sim, 100); /* The broker stops while this one waits. */
    managed_free(m);
}

TEST(blockers, a_consumer_that_awaits_notifications_passes_what_its_filter_rejects)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    struct flow *f = managed_flow(m, A);
    struct notification_header note = note_fields(f);
    note.exp_type = SLICE("TAG");
    note.exp = SLICE("wanted");
    retiring_commit(m, A, "T", 0);
    kinds_send(m, A, "T", 0, "other");
    EXPECT(!note_with(f, &note).has_msg);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_await(m, A, DRAIN_FENCED);
    EXPECT(note_with(f, &note).has_msg);
    struct pop_header pop = pop_fields(f);
    pop.exp = note.exp;
    EXPECT_EQ(pop_with(f, &pop).count, 0);
    EXPECT(!note_with(f, &note).has_msg);
    retiring_await(m, A, DRAIN_DRAINED);
    managed_free(m);
}

/* Connects a consumer of G for a moment. It consumes only if `expected` is set. */
static void visit_as(struct managed *m, int group, const char *subscription, const char *expected)
{
    struct class_consumer c = {
        .id = subscription, .type = CONSUME_PASSIVELY, .model = MODEL_CLUSTERING};
    c.flow = managed_flow(m, group);
    c.caller = caller_open(m->sim, m->client_loop, managed_leader(m, group)->ip, FLOW_PORT);
    memset(c.offsets, -1, sizeof c.offsets);
    EXPECT_EQ(consumer_subscribe(&c, subscription), 0);
    if (expected) EXPECT_TEXT(slice_text(consumer_poll(&c)), expected);
    consumer_leave(&c);
    managed_settle(m);
}

TEST(blockers, an_offline_class_counts_even_if_it_has_never_been_here)
{
    static const char *const settings[] = {"subscriptionConsistency=isolate", NULL};
    struct managed *m = retiring_cluster(1, 1, settings);
    kinds_put_topic(m, A, "A", CLASS_QUEUES, FOR_CLUSTER);
    visit_as(m, A, "A:x", "");
    visit_as(m, A, "A:y", "");
    managed_start(m, B);
    kinds_send(m, B, "A", 0, "y");
    visit_as(m, B, "A:x", "");
    EXPECT_EQ(retiring_count(m, B, "absent_class"), 1);
    visit_as(m, B, "A:y", NULL);
    EXPECT(retiring_count(m, B, "lag") == 1 && !retiring_count(m, B, "absent_class"));
    visit_as(m, B, "A:y", "y");
    EXPECT_EQ(retiring_report(m, B).messages, 0);
    managed_free(m);
}

TEST(blockers, a_paused_rule_counts_and_then_sends_its_copies_elsewhere)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    kinds_put_topic(m, A, "Copies", 1, FOR_CLUSTER);
    kinds_change(m, A, REQUEST_PUT_BRIDGE, "kind=rule;name=r;action=create;paused=true",
                 "{\"topic\":\"T\",\"targetTopic\":\"Copies\"}");
    kinds_send(m, A, "T", 0, "x");
    retiring_commit(m, A, "T", 1);
    EXPECT_EQ(retiring_count(m, A, "lag"), 1);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_await(m, A, DRAIN_FENCED);
    kinds_change(m, A, REQUEST_PUT_BRIDGE, "kind=rule;name=r;action=resume", NULL);
    retiring_await(m, A, DRAIN_DRAINED);
    EXPECT_EQ(flow_pull(managed_flow(m, B), "Copies", 0, 0, "*").count, 1);
    managed_free(m);
}

TEST(blockers, lite_topics_count_under_their_parent)
{
    static const char *const settings[] = {"enableLmq=true", "enableMultiDispatch=true", NULL};
    struct managed *m = retiring_cluster(1, 1, settings);
    kinds_put_topic(m, A, "L", 1, "attributes=+message.type=LITE");
    EXPECT_EQ(flow_send(managed_flow(m, A), "L", 0, "__LITE_TOPIC=one", "x").code, 0);
    EXPECT_EQ(flow_send(managed_flow(m, A), "L", 0, "__LITE_TOPIC=two", "x").code, 0);
    EXPECT(retiring_count(m, A, "unread") == 2 && !strstr(m->body, "%LMQ%"));
    retiring_commit(m, A, "%LMQ%$L$one", 1);
    retiring_commit(m, A, "%LMQ%$L$two", 0);
    EXPECT(retiring_count(m, A, "lag") == 1 && retiring_report(m, A).messages == 1);
    kinds_change(m, A, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "",
                 "{\"groupName\":\"W\",\"attributes\":{\"+lite.bind.topic\":\"L\",\"+lite.sub."
                 "wildcard\":\"true\"}}");
    EXPECT_EQ(retiring_count(m, A, "lag"), 3);
    managed_free(m);
}

TEST(blockers, a_mirror_and_a_static_topic_need_the_operator)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    kinds_change(m, A, REQUEST_PUT_BRIDGE, "kind=mirror;name=m;action=create;paused=true",
                 "{\"namesrv\":\"" MANAGED_NAMESRV_IP
                 ":9876\",\"topics\":[\"X\"],\"targetBrokers\":[\"broker-a\"]}");
    kinds_change(m, A, REQUEST_UPDATE_AND_CREATE_STATIC_TOPIC,
                 "topic=S;defaultTopic=TBW102;readQueueNums=1;writeQueueNums=1;perm=6;"
                 "topicFilterType=SINGLE_TAG;order=false",
                 "{'topic':'S','scope':'__global__','totalQueues':1,'bname':'broker-a','epoch':1,'"
                 "hostedQueues':{0:[{'bname':'broker-a','queueId':0,'gen':0,'logicOffset':0}]}}");
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_await(m, A, DRAIN_FENCED);
    EXPECT(retiring_count(m, A, "mirror") == 1 && !retiring_count(m, B, "mirror"));
    EXPECT_EQ(retiring_count(m, A, "static_topic"), 1);
    EXPECT(retiring_remove(m, A, A, 0));
    EXPECT_TEXT(retiring_writers(m, "S"), "a");
    kinds_send(m, A, "S", 0, "x");
    managed_free(m);
}

TEST(blockers, a_broker_without_etcd_counts_all_and_lists_some)
{
    enum { TOPICS = 3 * DRAIN_LISTED_MAX };
    struct managed *m = kinds_start_alone();
    struct flow *f = &m->replicas[A][0].flow;
    for (int i = 0; i < TOPICS; i++) {
        char name[16];
        snprintf(name, sizeof name, "T%d", i);
        flow_make_topic(f, name, 1);
        if (i < 2) EXPECT_EQ(flow_send(f, name, 0, i ? "DELAY=17" : "", "x").code, 0);
    }
    kinds_put_topic(m, B, "T0", 1, "");
    struct drain_report report = retiring_report(m, A);
    EXPECT(report.refusal.n && report.messages == 2);
    EXPECT_EQ(retiring_count(m, A, "writable_topic"), DRAIN_LISTED_MAX);
    EXPECT_EQ(report.unlisted, 2 * (TOPICS - DRAIN_LISTED_MAX) - 1);
    int32_t opaques[17];
    for (size_t i = 0; i < 17; i++)
        opaques[i] = signed_begin(f->caller, NULL, REQUEST_GET_DRAIN_STATUS, "", NULL);
    for (size_t i = 0; i < 17; i++) {
        struct answer *answer = caller_reply(f->caller, opaques[i], 10000);
        EXPECT_EQ(answer->frame.code, i < 16 ? 0 : RESPONSE_SYSTEM_BUSY);
        answer_free(answer);
    }
    EXPECT(retiring_start(m, A, A) && retiring_remove(m, A, A, DRAIN_GIVE_UP_ALL));
    managed_free(m);
}
