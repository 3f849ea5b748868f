/* Topics in a cluster that shares its definitions. */
#include "codec/body/body_members.h"
#include "flow/definitions/kinds_kit.h"

#include <stdio.h>

#define FIFO "attributes=+message.type=FIFO"

static size_t count_messages(struct managed *m, int group, int queue_id)
{
    return flow_pull(managed_flow(m, group), "T", queue_id, 0, "*").count;
}

static bool has_route(struct managed *m)
{
    return !managed_call(m, MANAGED_NAMESRV, REQUEST_GET_ROUTEINFO_BY_TOPIC, "topic=T", NULL);
}

static void delete_everywhere(struct managed *m)
{
    kinds_change(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T;" FOR_CLUSTER, NULL);
}

TEST(shared_topics, mqadmin_sets_the_queues_of_one_group_and_the_attributes_of_all)
{
    struct managed *m = managed_new(2, 1, NULL);
    EXPECT_EQ(kinds_try_topic(m, A, "T", 4, ""), 0);
    EXPECT(has_route(m));
    managed_settle(m);
    EXPECT_EQ(kinds_queues(m, B, "T"), -1);
    kinds_put_topic(m, B, "T", 2, FIFO);
    EXPECT_EQ(kinds_queues(m, B, "T"), 2);
    EXPECT_EQ(kinds_queues(m, A, "T"), 4);
    EXPECT(strstr(m->body, "FIFO"));
    managed_free(m);
}

TEST(shared_topics, the_second_request_of_a_loop_changes_nothing)
{
    static const char *const edits[] = {"attributes=+cleanup.policy=COMPACTION,+reserve.time=5",
                                        "attributes=-reserve.time"};
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 2, FOR_CLUSTER);
    for (size_t i = 0; i < 2; i++) {
        EXPECT_EQ(kinds_try_topic(m, A, "T", 2, edits[i]), 0);
        int64_t sequence = managed_report(m, A).sequence;
        kinds_put_topic(m, B, "T", 2, edits[i]);
        EXPECT_EQ(managed_report(m, B).sequence, sequence);
    }
    EXPECT(kinds_try_topic(m, B, "T", 2, "attributes=+cleanup.policy=DELETE"));
    EXPECT(strstr(m->remark, "unchangeable"));
    EXPECT(kinds_try_topic(m, B, "T", 2, "attributes=-misspelt"));
    managed_free(m);
}

TEST(shared_topics, an_update_can_keep_the_queues_and_the_groups)
{
    struct managed *m = managed_new(3, 1, NULL);
    EXPECT_EQ(kinds_try_topic(m, A, "T", 1, FOR_CLUSTER ";keep=none"), RESPONSE_TOPIC_NOT_EXIST);
    kinds_put_topic(m, A, "T", 4, "");
    kinds_put_topic(m, B, "T", 2, "");
    EXPECT(kinds_try_topic(m, A, "T", 1, FOR_CLUSTER ";keep=queues"));
    kinds_put_topic(m, C, "T", 1, FOR_CLUSTER ";keep=readQueueNums,perm");
    EXPECT_EQ(kinds_queues(m, C, "T"), -1);
    EXPECT_EQ(kinds_queues(m, A, "T"), 4);
    EXPECT_EQ(kinds_queues(m, B, "T"), 2);
    EXPECT(strstr(m->body, "\"writeQueueNums\":1"));
    kinds_put_topic(m, A, "T", 8, FOR_CLUSTER);
    for (int group = A; group <= C; group++)
        EXPECT_EQ(kinds_queues(m, group, "T"), 8);
    managed_free(m);
}

static int32_t put_static(struct managed *m, int group, const char *broker)
{
    char body[512];
    snprintf(body, sizeof body,
             "{'topic':'Static','bname':'%s','scope':'__global__','totalQueues':2,'epoch':1,"
             "'hostedQueues':{%d:[{'bname':'%s','queueId':0,'gen':0,'logicOffset':0}]}}",
             broker, group, broker);
    return managed_call(m, group, REQUEST_UPDATE_AND_CREATE_STATIC_TOPIC,
                        "topic=Static;defaultTopic=TBW102;readQueueNums=1;writeQueueNums=1;perm=6;"
                        "topicFilterType=SINGLE_TAG;order=false",
                        body);
}

TEST(shared_topics, a_new_group_gets_only_the_unordered_topics_of_the_whole_cluster)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 4, FOR_CLUSTER);
    kinds_put_topic(m, A, "ByLoop", 3, "");
    kinds_put_topic(m, B, "ByLoop", 3, "");
    kinds_put_topic(m, B, "OnB", 1, "");
    kinds_put_topic(m, A, "Fifo", 1, FOR_CLUSTER ";" FIFO);
    kinds_put_topic(m, A, "Locked", 1, FOR_CLUSTER);
    kinds_change(m, A, REQUEST_LOCK_BATCH_MQ, "",
                 "{'clientId':'c','consumerGroup':'G',"
                 "'mqSet':[{'topic':'Locked','brokerName':'broker-a','queueId':0}]}");
    EXPECT_EQ(put_static(m, A, "broker-a"), 0);
    EXPECT_EQ(put_static(m, B, "broker-b"), 0);
    managed_start(m, C);
    EXPECT_EQ(kinds_queues(m, C, "T"), 4);
    EXPECT_EQ(kinds_queues(m, C, "ByLoop"), 3);
    static const char *const staying[] = {"OnB", "Fifo", "Locked", "Static"};
    for (size_t i = 0; i < sizeof staying / sizeof *staying; i++) {
        EXPECT_EQ(kinds_queues(m, B, staying[i]), 1);
        EXPECT_EQ(kinds_queues(m, C, staying[i]), -1);
    }
    managed_free(m);
}

TEST(shared_topics, a_static_mapping_is_local_and_ends_with_its_topic)
{
    struct managed *m = managed_new(2, 1, NULL);
    EXPECT(put_static(m, B, "broker-a"));
    EXPECT_EQ(kinds_queues(m, B, "Static"), -1);
    EXPECT_EQ(put_static(m, B, "broker-b"), 0);
    EXPECT(kinds_queues(m, B, "Static") == 1 && strstr(m->body, "hostedQueues"));
    managed_kill(m, B);
    kinds_change(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=Static;" FOR_CLUSTER, NULL);
    kinds_put_topic(m, A, "Static", 2, FOR_CLUSTER);
    managed_start(m, B);
    EXPECT(kinds_queues(m, B, "Static") == 2 && !strstr(m->body, "hostedQueues"));
    managed_free(m);
}

TEST(shared_topics, a_group_that_was_down_loses_the_messages_of_a_recreated_topic_once)
{
    struct managed *m = managed_new(2, 3, NULL);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    kinds_send(m, B, "T", 0, "old");
    managed_kill(m, B);
    delete_everywhere(m);
    kinds_put_topic(m, A, "T", 2, FOR_CLUSTER ";" FIFO);
    managed_start(m, B);
    EXPECT(kinds_queues(m, B, "T") == 2 && strstr(m->body, "FIFO"));
    EXPECT_EQ(count_messages(m, B, 0), 0);
    managed_settle(m);
    kinds_send(m, B, "T", 0, "new");
    managed_fail_over(m, B);
    managed_settle(m);
    EXPECT_EQ(count_messages(m, B, 0), 1);
    managed_free(m);
}

/* B has a message of T, and misses its deletion. */
static struct managed *delete_behind_a_partition(void)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    kinds_send(m, B, "T", 0, "old");
    kinds_cut_off(m, B);
    delete_everywhere(m);
    return m;
}

static bool has_elected(void *m)
{
    return managed_has_logged(m, "failover.leading");
}

static void restart_with_cold_files(struct managed *m)
{
    managed_kill(m, B);
    kinds_heal(m);
    buf_clear(&m->log);
    managed_start_replica(m->replicas[B]);
    EXPECT(sim_run_until(m->sim, has_elected, m, 10000));
    flow_evict(&m->replicas[B]->flow);
}

TEST(shared_topics, a_group_that_was_cut_off_keeps_what_it_took_for_a_recreated_topic)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct managed *m = delete_behind_a_partition();
        kinds_put_topic(m, A, "T", 2, FOR_CLUSTER);
        kinds_send(m, B, "T", 0, "new");
        if (restarts) restart_with_cold_files(m);
        kinds_heal(m);
        EXPECT_EQ(kinds_queues(m, B, "T"), 2);
        EXPECT_EQ(flow_pull(managed_flow(m, B), "T", 0, 0, "new").count, 1);
        EXPECT(managed_has_logged(m, "definitions.messages_kept topic=\"T\""));
        delete_everywhere(m);
        kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
        EXPECT_EQ(count_messages(m, B, 0), 0);
        managed_free(m);
    }
}

TEST(shared_topics, a_wrong_clock_loses_no_message_of_a_recreated_topic)
{
    enum { SKEW_MS = 20000 };
    for (int i = 0; i < 4; i++) {
        int group = i % 2 ? A : B;
        struct managed *m = managed_new(2, 1, NULL);
        kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
        sim_process_set_clock(managed_flow(m, group)->process, group == A ? SKEW_MS : -SKEW_MS);
        kinds_cut_off(m, B);
        delete_everywhere(m);
        kinds_put_topic(m, A, "T", 2, FOR_CLUSTER);
        kinds_send(m, B, "T", 0, "new");
        if (i >= 2) sim_run_for(m->sim, 2 * SKEW_MS);
        kinds_heal(m);
        EXPECT_EQ(kinds_queues(m, B, "T"), 2);
        EXPECT_EQ(count_messages(m, B, 0), 1);
        managed_free(m);
    }
}

TEST(shared_topics, a_later_leader_knows_whether_its_group_was_cut_off)
{
    for (int catches_up = 0; catches_up < 2; catches_up++) {
        struct managed *m = managed_new(2, 1, NULL);
        kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
        sim_process_set_clock(managed_flow(m, A)->process, 3600000);
        kinds_cut_off(m, B);
        sim_run_for(m->sim, 5000);
        if (catches_up) {
            kinds_send(m, B, "T", 0, "old");
            kinds_heal(m);
            sim_run_for(m->sim, 1000);
            managed_kill(m, B);
        }
        delete_everywhere(m);
        kinds_put_topic(m, A, "T", 2, FOR_CLUSTER);
        if (!catches_up) {
            kinds_send(m, B, "T", 0, "new");
            managed_kill(m, B);
        }
        sim_heal(m->sim);
        managed_start(m, B);
        managed_settle(m);
        EXPECT_EQ(kinds_queues(m, B, "T"), 2);
        EXPECT_EQ(count_messages(m, B, 0), !catches_up);
        managed_free(m);
    }
}

TEST(shared_topics, messages_from_long_before_a_partition_go_with_the_deleted_topic)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    kinds_send(m, B, "T", 0, "old");
    sim_run_for(m->sim, 14000);
    kinds_cut_off(m, B);
    delete_everywhere(m);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    kinds_heal(m);
    EXPECT_EQ(count_messages(m, B, 0), 0);
    managed_free(m);
}

TEST(shared_topics, late_messages_go_if_the_group_catches_up_before_the_new_creation)
{
    for (int heals_first = 0; heals_first < 2; heals_first++) {
        struct managed *m = delete_behind_a_partition();
        kinds_send(m, B, "T", 0, "late");
        sim_run_for(m->sim, 6000);
        if (heals_first) kinds_heal(m);
        EXPECT_EQ(kinds_queues(m, B, "T"), heals_first ? -1 : 1);
        kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
        kinds_heal(m);
        EXPECT_EQ(count_messages(m, B, 0), heals_first ? 0 : 2);
        managed_free(m);
    }
}

struct commit_wait {
    struct fake_etcd *etcd;
    int before;
};

static bool has_committed(void *ctx)
{
    const struct commit_wait *wait = ctx;
    return fake_etcd_counts(wait->etcd).commit_requests > wait->before;
}

/* Returns when etcd has confirmed to B that T has no successor, and B has yet to hear that. */
static struct managed *delay_a_confirmation(void)
{
    struct managed *m = delete_behind_a_partition();
    sim_run_for(m->sim, 5000); /* A new creation no longer waits for B. */
    kinds_send(m, B, "T", 0, "late");
    struct commit_wait wait = {m->etcd, fake_etcd_counts(m->etcd).commit_requests};
    sim_heal(m->sim);
    EXPECT(sim_run_until(m->sim, has_committed, &wait, 20000));
    kinds_cut_off(m, B);
    return m;
}

TEST(shared_topics, a_topic_takes_no_message_while_etcd_confirms_its_deletion)
{
    struct managed *m = delay_a_confirmation();
    EXPECT_EQ(kinds_try_topic(m, A, "T", 1, FOR_CLUSTER), 0);
    EXPECT_EQ(flow_send(managed_flow(m, B), "T", 0, "", "new").code,
              RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_EQ(kinds_queues(m, B, "T"), 1);
    kinds_send(m, B, "Other", 0, "other");
    kinds_heal(m);
    kinds_send(m, B, "T", 0, "new");
    EXPECT_EQ(flow_pull(managed_flow(m, B), "T", 0, 0, "new").count, 1);
    managed_free(m);
}

TEST(shared_topics, a_topic_takes_messages_again_when_that_confirmation_fails)
{
    for (int recreates = 0; recreates < 2; recreates++) {
        struct managed *m = delay_a_confirmation();
        if (recreates) kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
        sim_run_for(m->sim, 11000);
        for (int i = 0; i < 10; i++) {
            kinds_send(m, B, "T", 0, "new");
            sim_run_for(m->sim, 300);
        }
        kinds_heal(m);
        EXPECT_EQ(kinds_queues(m, B, "T"), recreates ? 1 : -1);
        kinds_send(m, B, "T", 0, "new");
        EXPECT_EQ(flow_pull(managed_flow(m, B), "T", 0, 0, "new").count, recreates ? 11 : 1);
        managed_free(m);
    }
}

TEST(shared_topics, a_deletion_finds_the_retry_topics_of_any_name)
{
    static const char *const names[][3] = {{"topic=T", "T", "%RETRY%G_T"},
                                           {"topic=a_T", "a_T", "%RETRY%G_a_T"},
                                           {"topic=T_", "T_", "%RETRY%G_T_"}};
    struct managed *m = managed_new(1, 1, NULL);
    kinds_change(m, A, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "", "{'groupName':'G'}");
    for (size_t i = 0; i < 3; i++) {
        char fields[128];
        kinds_put_topic(m, A, names[i][1], 1, "");
        kinds_put_topic(m, A, names[i][2], 1, "");
        snprintf(fields, sizeof fields, "%s;consumerGroup=G;queueId=0;commitOffset=0", names[i][0]);
        managed_do(m, A, REQUEST_UPDATE_CONSUMER_OFFSET, fields, NULL);
    }
    for (size_t i = 0; i < 3; i++) {
        EXPECT_EQ(kinds_queues(m, A, names[i][2]), 1);
        managed_do(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, names[i][0], NULL);
        EXPECT_EQ(kinds_queues(m, A, names[i][2]), -1);
    }
    managed_free(m);
}

TEST(shared_topics, deleted_messages_are_not_delivered_while_the_followers_are_missing)
{
    struct managed *m = managed_new(2, 2, NULL);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    kinds_send(m, B, "T", 0, "old");
    struct managed_replica *leader = managed_leader(m, B);
    managed_kill_replica(&m->replicas[B][leader == m->replicas[B]]);
    delete_everywhere(m);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    EXPECT_EQ(flow_pull(&leader->flow, "T", 0, 0, "*").code, RESPONSE_SERVICE_NOT_AVAILABLE);
    managed_start(m, B);
    kinds_heal(m);
    kinds_send(m, B, "T", 0, "new");
    EXPECT_EQ(count_messages(m, B, 0), 1);
    managed_free(m);
}

TEST(shared_topics, mqadmin_deletes_one_part_and_with_the_last_the_topic)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER ";attributes=+reserve.time=5");
    kinds_send(m, A, "T", 0, "a");
    kinds_send(m, B, "T", 0, "b");
    managed_kill(m, B);
    kinds_change(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
    EXPECT_EQ(kinds_queues(m, A, "T"), -1);
    kinds_put_topic(m, A, "T", 1, "");
    managed_start(m, B);
    EXPECT_EQ(count_messages(m, A, 0), 0);
    EXPECT_EQ(count_messages(m, B, 0), 1);
    for (int i = 0; i < 3; i++)
        managed_do(m, i % 2, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
    managed_start(m, C);
    EXPECT(!has_route(m));
    kinds_put_topic(m, B, "T", 1, "");
    EXPECT(kinds_queues(m, B, "T") == 1 && !strstr(m->body, "reserve.time"));
    managed_free(m);
}

TEST(shared_topics, a_part_that_was_deleted_and_recreated_unseen_starts_empty)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    kinds_send(m, A, "T", 0, "a");
    kinds_send(m, B, "T", 0, "b");
    *fake_etcd_faults(m->etcd) = (struct fake_etcd_faults){.delay_swaps = 1, .delay_ms = 500};
    signed_begin(managed_flow(m, B)->caller, NULL, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
    for (int ms = 0; ms < 100 && fake_etcd_faults(m->etcd)->delay_swaps; ms++)
        sim_run_for(m->sim, 1);
    managed_kill(m, B);
    managed_settle(m);
    EXPECT(!managed_has_logged(m, "topic.deleted"));
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    managed_start(m, B);
    managed_settle(m);
    EXPECT_EQ(kinds_queues(m, B, "T"), 1);
    EXPECT_EQ(count_messages(m, B, 0), 0);
    EXPECT_EQ(count_messages(m, A, 0), 1);
    managed_free(m);
}

TEST(shared_topics, a_late_deletion_also_removes_the_route)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_send(m, B, "T", 0, "automatic");
    managed_settle(m);
    kinds_cut_off(m, B);
    delete_everywhere(m);
    EXPECT(has_route(m));
    kinds_heal(m);
    EXPECT_EQ(kinds_queues(m, B, "T"), -1);
    EXPECT(!has_route(m));
    managed_free(m);
}

TEST(shared_topics, a_late_deletion_beside_a_static_topic_removes_only_its_own_route)
{
    struct managed *m = managed_new(2, 1, NULL);
    EXPECT_EQ(put_static(m, B, "broker-b"), 0);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    kinds_cut_off(m, B);
    delete_everywhere(m);
    kinds_put_topic(m, A, "T", 1, "");
    EXPECT(has_route(m) && strstr(m->body, "broker-b"));
    kinds_heal(m);
    for (int second = 0; second < 10; second++) {
        managed_settle(m);
        EXPECT(has_route(m) && strstr(m->body, "broker-a"));
    }
    EXPECT(!strstr(m->body, "broker-b"));
    managed_free(m);
}

TEST(shared_topics, without_etcd_only_clients_and_local_topics_create)
{
    struct managed *m = managed_new(2, 1, NULL);
    fake_etcd_stop(m->etcd);
    int64_t began_ms = sim_now_ms(m->sim);
    kinds_send(m, B, "T", 0, "automatic");
    EXPECT(sim_now_ms(m->sim) - began_ms < 100);
    EXPECT_EQ(kinds_try_topic(m, B, "U", 1, ""), RESPONSE_SERVICE_NOT_AVAILABLE);
    kinds_put_topic(m, B, "%DLQ%G", 1, FOR_CLUSTER);
    managed_kill(m, B);
    kinds_heal(m);
    managed_start(m, B);
    managed_settle(m);
    EXPECT_EQ(kinds_queues(m, B, "U"), -1);
    EXPECT_EQ(kinds_queues(m, A, "%DLQ%G"), -1);
    kinds_put_topic(m, A, "T", 7, FOR_CLUSTER ";keep=none");
    EXPECT_EQ(kinds_queues(m, B, "T"), 7);
    EXPECT_EQ(count_messages(m, B, 0), 1);
    managed_free(m);
}

TEST(shared_topics, a_send_after_a_deletion_creates_a_new_topic)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER ";" FIFO);
    kinds_send(m, B, "T", 0, "old");
    managed_kill(m, B);
    delete_everywhere(m);
    kinds_send(m, A, "T", 0, "new");
    managed_settle(m);
    managed_start(m, B);
    managed_settle(m);
    EXPECT_EQ(kinds_queues(m, B, "T"), -1);
    EXPECT(kinds_queues(m, A, "T") > 0 && !strstr(m->body, "FIFO"));
    EXPECT_EQ(count_messages(m, A, 0), 1);
    managed_free(m);
}

TEST(shared_topics, a_topic_created_beside_a_deleted_one_keeps_its_messages)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 1, "");
    kinds_cut_off(m, B);
    kinds_send(m, B, "T", 0, "automatic");
    kinds_change(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
    kinds_heal(m);
    EXPECT_EQ(count_messages(m, B, 0), 1);
    delete_everywhere(m);
    EXPECT_EQ(kinds_queues(m, B, "T"), -1);
    managed_free(m);
}

TEST(shared_topics, an_automatic_topic_keeps_its_queues_when_the_cluster_has_fewer)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_cut_off(m, B);
    kinds_send(m, B, "T", 2, "automatic");
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    kinds_heal(m);
    kinds_put_topic(m, A, "T", 1, "attributes=+reserve.time=5");
    EXPECT(kinds_queues(m, B, "T") == 3 && strstr(m->body, "reserve.time"));
    EXPECT_EQ(count_messages(m, B, 2), 1);
    managed_free(m);
}

static bool has_caught_up(void *m)
{
    return managed_has_logged(m, "definitions.current");
}

static bool has_delayed_a_commit(void *etcd)
{
    return !fake_etcd_faults(etcd)->delay_swaps;
}

TEST(shared_topics, queues_that_are_not_published_yet_outlast_a_change_by_another_group)
{
    struct managed *m = managed_new(2, 1, NULL);
    managed_settle(m);
    kinds_cut_off(m, B);
    sim_run_for(m->sim, 60000);
    kinds_send(m, B, "T", 2, "automatic");
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    buf_clear(&m->log);
    sim_heal(m->sim);
    EXPECT(sim_run_until(m->sim, has_caught_up, m, 20000)); /* Its election writes to etcd too. */
    *fake_etcd_faults(m->etcd) = (struct fake_etcd_faults){.delay_swaps = 1, .delay_ms = 500};
    EXPECT(sim_run_until(m->sim, has_delayed_a_commit, m->etcd, 20000));
    EXPECT_EQ(kinds_queues(m, B, "T"), 3);
    kinds_put_topic(m, A, "T", 1, "attributes=+reserve.time=5");
    kinds_heal(m);
    EXPECT_EQ(count_messages(m, B, 2), 1);
    managed_do(m, B, REQUEST_UPDATE_CONSUMER_OFFSET,
               "consumerGroup=G;topic=T;queueId=2;commitOffset=1", NULL);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    EXPECT_EQ(kinds_queues(m, B, "T"), 1);
    managed_free(m);
}

TEST(shared_topics, a_group_that_is_adopted_later_keeps_its_queue_counts)
{
    struct managed *m = kinds_start_alone();
    kinds_put_topic(m, B, "T", 2, "");
    kinds_restart_with_etcd(m);
    kinds_change(m, A, REQUEST_ADOPT_DEFINITIONS, "", NULL);
    kinds_put_topic(m, A, "T", 4, FOR_CLUSTER);
    kinds_change(m, B, REQUEST_ADOPT_DEFINITIONS, "", NULL);
    EXPECT_EQ(kinds_queues(m, B, "T"), 2);
    managed_free(m);
}

TEST(shared_topics, a_list_is_committed_in_bulk_up_to_its_first_bad_entry)
{
    enum { COUNT = 1200 };
    struct managed *m = managed_new(2, 1, NULL);
    struct buf body = BUF_EMPTY;
    buf_put_text(&body, "{'topicConfigList':[{'topicName':'%RETRY%G'},");
    for (int i = 0; i < COUNT; i++)
        buf_printf(&body, "{'topicName':'T%d','readQueueNums':1,'writeQueueNums':1},", i);
    buf_put_text(&body, "{'topicName':'Bad','readQueueNums':-1},{'topicName':'After'}]}");
    buf_put_u8(&body, 0);
    int commits = fake_etcd_counts(m->etcd).commit_requests;
    EXPECT(managed_call(m, A, REQUEST_UPDATE_AND_CREATE_TOPIC_LIST, FOR_CLUSTER, (char *)body.p));
    EXPECT(fake_etcd_counts(m->etcd).commit_requests - commits < COUNT / 40);
    managed_settle(m);
    EXPECT_EQ(kinds_queues(m, A, "%RETRY%G"), 16);
    EXPECT_EQ(kinds_queues(m, B, "T1199"), 1);
    EXPECT_EQ(kinds_queues(m, B, "After"), -1);
    kinds_change(m, A, REQUEST_DELETE_TOPIC_IN_BROKER_LIST, FOR_CLUSTER,
                 "{'topicList':['T0','T1','T0','Absent']}");
    EXPECT_EQ(kinds_queues(m, B, "T0") + kinds_queues(m, B, "T1"), -2);
    buf_done(&body);
    managed_free(m);
}

TEST(shared_topics, adoption_keeps_each_part_and_takes_the_first_attributes)
{
    struct managed *m = kinds_start_alone();
    kinds_put_topic(m, A, "T", 4, FIFO);
    kinds_put_topic(m, B, "T", 2, "attributes=+queue.type=BatchCQ");
    kinds_put_topic(m, A, "OnA", 1, "");
    EXPECT_EQ(flow_send(&m->replicas[B][0].flow, "T", 1, "", "kept").code, 0);
    kinds_adopt(m);
    EXPECT(managed_has_logged(m, "definitions.conflict kind=topic name=\"T\""));
    EXPECT_EQ(kinds_queues(m, B, "OnA"), -1);
    EXPECT_EQ(kinds_queues(m, A, "T"), 4);
    EXPECT_EQ(kinds_queues(m, B, "T"), 2);
    EXPECT(strstr(m->body, "FIFO") && strstr(m->body, "BatchCQ"));
    EXPECT_EQ(count_messages(m, B, 1), 1);
    delete_everywhere(m);
    EXPECT_EQ(kinds_queues(m, B, "T"), -1);
    managed_free(m);
}

TEST(shared_topics, a_leader_that_dies_just_after_it_was_cut_off_loses_no_message)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    sim_process_set_clock(managed_flow(m, A)->process, 20000);
    kinds_cut_off(m, B);
    managed_do(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T;" FOR_CLUSTER, NULL);
    EXPECT_EQ(kinds_try_topic(m, A, "T", 2, FOR_CLUSTER), 0);
    kinds_send(m, B, "T", 0, "new");
    managed_kill(m, B);
    sim_heal(m->sim);
    managed_start(m, B);
    managed_settle(m);
    EXPECT_EQ(kinds_queues(m, B, "T"), 2);
    EXPECT_EQ(count_messages(m, B, 0), 1);
    managed_free(m);
}

TEST(shared_topics, a_recreation_does_not_wait_for_a_current_or_stopped_group)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    for (int round = 0; round < 2; round++) {
        if (round) managed_kill(m, B);
        managed_do(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T;" FOR_CLUSTER, NULL);
        int64_t began_ms = sim_now_ms(m->sim);
        EXPECT_EQ(kinds_try_topic(m, A, "T", 2, FOR_CLUSTER), 0);
        EXPECT(sim_now_ms(m->sim) - began_ms < 500);
        EXPECT_EQ(kinds_queues(m, A, "T"), 2);
    }
    managed_free(m);
}

/* A client creates the topic again, so nothing waits for B. */
static void miss_automatic_recreation(struct managed *m)
{
    kinds_cut_off(m, B);
    managed_do(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T;" FOR_CLUSTER, NULL);
    kinds_send(m, A, "T", 0, "automatic");
    sim_run_for(m->sim, 300);
}

static void restart_with_true_clock(struct managed *m)
{
    managed_kill(m, B);
    sim_heal(m->sim);
    managed_start(m, B);
    managed_settle(m);
}

TEST(shared_topics, the_next_leader_allows_for_the_slow_clock_of_a_dead_one)
{
    for (int wrong = A; wrong <= B; wrong++) {
        struct managed *m = managed_new(2, 1, NULL);
        kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
        sim_process_set_clock(managed_flow(m, wrong)->process, wrong == A ? 20000 : -20000);
        sim_run_for(m->sim, 100000);
        miss_automatic_recreation(m);
        kinds_send(m, B, "T", 0, "new");
        sim_run_for(m->sim, 100);
        sim_process_set_clock(managed_flow(m, A)->process, 0);
        restart_with_true_clock(m);
        EXPECT_EQ(count_messages(m, B, 0), 1);
        EXPECT_EQ(kinds_queues(m, B, "T"), 1);
        managed_free(m);
    }
}

TEST(shared_topics, a_clock_that_is_or_was_slow_keeps_no_older_message)
{
    for (int is_corrected = 0; is_corrected < 2; is_corrected++) {
        struct managed *m = managed_new(2, 1, NULL);
        kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
        sim_process_set_clock(managed_flow(m, B)->process, -20000);
        sim_run_for(m->sim, 35000);
        if (is_corrected) sim_process_set_clock(managed_flow(m, B)->process, 0);
        sim_run_for(m->sim, 65000);
        kinds_send(m, B, "T", 0, "old");
        sim_run_for(m->sim, 1000);
        miss_automatic_recreation(m);
        restart_with_true_clock(m);
        EXPECT_EQ(count_messages(m, B, 0), 0);
        managed_free(m);
    }
}

TEST(shared_topics, a_topic_is_stranded_if_only_absent_groups_have_it)
{
    struct managed *m = managed_new(2, 1, NULL);
    struct arena arena = ARENA_EMPTY;
    struct stranded_definitions found;
    kinds_put_topic(m, A, "Shared", 1, FOR_CLUSTER);
    kinds_put_topic(m, B, "OnlyOnB", 1, "");
    managed_do(m, A, REQUEST_GET_STRANDED_DEFINITIONS, "", "{\"brokerNames\":[\"broker-b\"]}");
    EXPECT_OK(bean_decode(&stranded_definitions_bean, slice_text(m->body), &arena, "", &found));
    EXPECT(found.topics.count == 1 && !found.has_more);
    EXPECT_TEXT(found.topics.items[0], "OnlyOnB");
    arena_done(&arena);
    managed_free(m);
}

TEST(shared_topics, a_recreation_waits_for_a_group_that_is_cut_off_until_it_must_know_that)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    sim_run_for(m->sim, 5000);
    kinds_cut_off(m, B);
    int64_t began_ms = sim_now_ms(m->sim);
    delete_everywhere(m);
    EXPECT_EQ(kinds_try_topic(m, A, "T", 2, FOR_CLUSTER), 0);
    int64_t waited_ms = sim_now_ms(m->sim) - began_ms;
    EXPECT(waited_ms > 4000 && waited_ms < 5000);
    managed_free(m);
}

TEST(shared_topics, a_consumer_group_is_stranded_if_the_running_groups_have_deleted_it)
{
    struct managed *m = managed_new(2, 1, NULL);
    struct stranded_definitions found;
    managed_do(m, A, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, FOR_CLUSTER,
               "{'groupName':'Shared'}");
    managed_do(m, A, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, FOR_CLUSTER,
               "{'groupName':'OnlyOnB'}");
    managed_do(m, A, REQUEST_DELETE_SUBSCRIPTIONGROUP, "groupName=OnlyOnB", NULL);
    managed_do(m, A, REQUEST_GET_STRANDED_DEFINITIONS, "", "{'brokerNames':['broker-b']}");
    EXPECT_OK(
        bean_decode(&stranded_definitions_bean, slice_text(m->body), &m->names.arena, "", &found));
    EXPECT_EQ(found.groups.count, 1);
    EXPECT_TEXT(found.groups.items[0], "OnlyOnB");
    managed_free(m);
}

/* Neither this leader nor the one that died has seen that the group was cut off. */
TEST(shared_topics, the_last_message_of_any_queue_decides_whether_a_recreated_topic_keeps_them)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 2, FOR_CLUSTER);
    kinds_send(m, B, "T", 1, "old");
    managed_settle(m);
    miss_automatic_recreation(m);
    kinds_send(m, B, "T", 0, "new");
    sim_run_for(m->sim, 100);
    restart_with_true_clock(m);
    EXPECT_EQ(count_messages(m, B, 0), 1);
    managed_free(m);
}
