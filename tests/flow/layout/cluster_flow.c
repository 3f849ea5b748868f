/* Layouts in a managed cluster. */
#include "flow/layout/layout_kit.h"

#define FIFO "attributes=+message.type=FIFO"
#define EIGHT "{'pauseMillis':30000,'queues':{'broker-a':8,'broker-b':8}}"

/* Groups A and B have four queues of "T", and one message. */
static struct managed *start_with_topic(int replicas)
{
    struct managed *m = managed_new(2, replicas, NULL);
    kinds_put_topic(m, A, "T", 4, FOR_CLUSTER ";" FIFO);
    for (int group = A; group <= B; group++)
        EXPECT_EQ(send_under(managed_flow(m, group), version_of(managed_flow(m, A)), 3), 0);
    return m;
}

/* Returns the route's version. */
static int64_t expect_route(struct managed *m, const char *queues)
{
    struct topic_route route;
    managed_do(m, MANAGED_NAMESRV, REQUEST_GET_ROUTEINFO_BY_TOPIC, "topic=T", NULL);
    EXPECT_OK(topic_route_decode(slice_text(m->body), &m->names.arena, &route));
    EXPECT(route.layout);
    EXPECT_TEXT(route.layout->queues, queues);
    return route.layout->version;
}

static int32_t send_to(struct managed *m, int group, int64_t version, int32_t queue_id)
{
    return send_under(managed_flow(m, group), version, queue_id);
}

/* Commits a resize at A, of which B hears nothing until kinds_heal(). */
static void resize_without_b(struct managed *m, const char *body)
{
    struct managed_replica *a = managed_leader(m, A), *b = managed_leader(m, B);
    sim_partition(m->sim, a->ip, MANAGED_ETCD_IP, 200);
    sim_partition(m->sim, b->ip, MANAGED_ETCD_IP, 600000);
    signed_begin(a->flow.caller, NULL, REQUEST_RESIZE_TOPIC, "topic=T", body);
    sim_run_for(m->sim, 100);
    for (int i = 0; i < m->size; i++)
        sim_partition(m->sim, m->replicas[A][i].ip, b->ip, 600000);
    managed_settle(m);
    EXPECT(!status_of(&a->flow).is_accepting);
}

TEST(shared_layout, a_resize_adds_and_removes_groups)
{
    struct managed *m = start_with_topic(1);
    managed_start(m, C);
    sim_run_for(m->sim, 2000);
    int64_t first = expect_route(m, "broker-a:4;broker-b:4");
    EXPECT(resize_to(managed_flow(m, C), "{'queues':{'broker-x':2}}"));
    EXPECT_EQ(resize_to(managed_flow(m, C), "{'queues':{'broker-c':2,'broker-b':3}}"), 0);
    sim_run_for(m->sim, 200);
    int64_t second = expect_route(m, "broker-b:3;broker-c:2");
    for (int group = A; group <= C; group++) {
        EXPECT_EQ(send_to(m, group, first, 0), MOVED);
        EXPECT_EQ(send_to(m, group, second, 0), group == A ? MOVED : 0);
        EXPECT_EQ(count_before_cut(managed_flow(m, group), second), group != C);
    }
    kinds_put_topic(m, A, "T", 5, FOR_CLUSTER ";keep=perm");
    expect_route(m, "broker-b:5;broker-c:5");
    managed_free(m);
}

TEST(shared_layout, mqadmin_creates_and_deletes_group_by_group)
{
    struct managed *m = managed_new(2, 1, NULL);
    EXPECT_EQ(kinds_try_topic(m, A, "T", 4, FIFO), 0);
    EXPECT_EQ(kinds_try_topic(m, B, "T", 4, FIFO), 0);
    EXPECT_EQ(send_to(m, B, expect_route(m, "broker-a:4;broker-b:4"), 0), 0);
    EXPECT_EQ(send_to(m, A, 0, 0), 0);
    kinds_change(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
    EXPECT_EQ(send_to(m, A, LAYOUT_UNKEYED, 0), MOVED);
    EXPECT_EQ(send_to(m, B, expect_route(m, "broker-b:4"), 0), 0);
    managed_free(m);
}

TEST(shared_layout, a_change_is_refused_while_a_group_or_etcd_is_down)
{
    struct managed *m = start_with_topic(1);
    int64_t version = version_of(managed_flow(m, A));
    managed_kill(m, B);
    EXPECT_EQ(resize_to(managed_flow(m, A), "{'queues':{'broker-a':4}}"), PAUSED);
    EXPECT_EQ(kinds_try_topic(m, A, "T", 5, ""), PAUSED);
    EXPECT(strstr(m->remark, "start or remove broker-b"));
    kinds_put_topic(m, A, "T", 4, "attributes=+reserve.time=9");
    EXPECT_EQ(expect_route(m, "broker-a:4;broker-b:4"), version);
    managed_start(m, B);
    fake_etcd_stop(m->etcd);
    EXPECT_EQ(resize_to(managed_flow(m, A), EIGHT), PAUSED);
    EXPECT_EQ(version_of(managed_flow(m, B)), version);
    EXPECT_EQ(send_to(m, A, version, 0), 0);
    managed_free(m);
}

TEST(shared_layout, nobody_accepts_or_routes_a_version_until_all_have_cut_also_after_a_failover)
{
    struct managed *m = start_with_topic(3);
    int64_t first = version_of(managed_flow(m, A));
    resize_without_b(m, EIGHT);
    int64_t second = version_of(managed_flow(m, A));
    managed_fail_over(m, A);
    managed_settle(m);
    struct layout_status status = status_of(managed_flow(m, A));
    EXPECT_EQ(status.awaited_brokers.count, 1);
    EXPECT_TEXT(status.awaited_brokers.items[0], "broker-b");
    EXPECT_EQ(expect_route(m, "broker-a:4;broker-b:4"), first);
    EXPECT_EQ(send_to(m, A, first, 0), MOVED);
    EXPECT_EQ(send_to(m, A, second, 0), MOVED);
    EXPECT_EQ(send_to(m, A, 0, 0), PAUSED);
    EXPECT_EQ(send_to(m, B, first, 0), 0);

    kinds_heal(m);
    EXPECT_EQ(expect_route(m, "broker-a:8;broker-b:8"), second);
    EXPECT_EQ(send_to(m, A, second, 7), 0);
    EXPECT_EQ(send_to(m, B, second, 7), 0);
    managed_kill(m, A);
    managed_fail_over(m, B);
    EXPECT_EQ(send_to(m, B, second, 7), 0);
    EXPECT_EQ(send_to(m, B, 0, 0), PAUSED);
    EXPECT_EQ(count_before_cut(managed_flow(m, B), second), 2);
    managed_free(m);
}

TEST(shared_layout, a_group_without_etcd_learns_of_changes_from_the_others)
{
    struct managed *m = start_with_topic(1);
    kinds_cut_off(m, B);
    EXPECT_EQ(resize_to(managed_flow(m, A), EIGHT), 0);
    sim_run_for(m->sim, 200);
    EXPECT_EQ(send_to(m, B, expect_route(m, "broker-a:8;broker-b:8"), 7), 0);
    EXPECT_EQ(resize_to(managed_flow(m, A), "{'queues':{'broker-a':3,'broker-b':3}}"), 0);
    int64_t version = version_of(managed_flow(m, B));
    kinds_heal(m);
    EXPECT_EQ(expect_route(m, "broker-a:3;broker-b:3"), version);
    EXPECT_EQ(count_before_cut(managed_flow(m, B), version), 2);
    EXPECT_EQ(kinds_queues(m, B, "T"), 8);
    EXPECT(strstr(m->body, "\"writeQueueNums\":3"));
    managed_free(m);
}

TEST(shared_layout, a_change_of_a_deleted_topic_does_not_reach_its_successor)
{
    struct managed *m = start_with_topic(1);
    resize_without_b(m, EIGHT);
    sim_heal(m->sim);
    kinds_cut_off(m, A);
    sim_partition(m->sim, m->replicas[A][0].ip, m->replicas[B][0].ip, 20000);
    sim_run_for(m->sim, 10000);
    kinds_change(m, B, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T;" FOR_CLUSTER, NULL);
    kinds_put_topic(m, B, "T", 2, FOR_CLUSTER ";" FIFO);
    int64_t version = version_of(managed_flow(m, B));
    sim_run_for(m->sim, 20000);
    EXPECT(managed_has_logged(m, "layout.waiting"));
    EXPECT_EQ(version_of(managed_flow(m, B)), version);
    EXPECT_EQ(send_to(m, A, LAYOUT_UNKEYED, 0), 0);
    kinds_heal(m);
    EXPECT(managed_has_logged(m, "definitions.messages_kept"));
    EXPECT_EQ(status_of(managed_flow(m, A)).open_cuts, 0);
    EXPECT_EQ(expect_route(m, "broker-a:2;broker-b:2"), version);
    EXPECT_EQ(send_to(m, A, version, 0), 0);
    managed_free(m);
}

TEST(shared_layout, a_restored_etcd_takes_no_change_back)
{
    struct managed *m = start_with_topic(1);
    struct fake_etcd_snapshot *snapshot = fake_etcd_snapshot(m->etcd);
    EXPECT_EQ(resize_to(managed_flow(m, A), EIGHT), 0);
    managed_settle(m);
    int64_t version = version_of(managed_flow(m, A));
    fake_etcd_restore(m->etcd, snapshot);
    kinds_heal(m);
    kinds_change(m, A, REQUEST_REPAIR_DEFINITIONS, "", NULL);
    kinds_heal(m);
    EXPECT_EQ(expect_route(m, "broker-a:8;broker-b:8"), version);
    EXPECT_EQ(resize_to(managed_flow(m, A), "{'queues':{'broker-a':4,'broker-b':4}}"), 0);
    EXPECT(expect_route(m, "broker-a:4;broker-b:4") > version);
    managed_free(m);
}

TEST(shared_layout, a_queue_lock_gives_a_layout_that_a_new_leader_has_too)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "T", 4, "");
    kinds_put_topic(m, B, "T", 2, "");
    kinds_change(m, A, REQUEST_LOCK_BATCH_MQ, "",
                 "{'consumerGroup':'G','clientId':'c','mqSet':[{'topic':'T',"
                 "'brokerName':'broker-a','queueId':0}]}");
    int64_t version = expect_route(m, "broker-a:4;broker-b:2");
    managed_kill(m, B);
    managed_start(m, B);
    EXPECT_EQ(version_of(managed_flow(m, B)), version);
    managed_free(m);
}

TEST(shared_layout, adoption_moves_no_key_and_keeps_the_cuts)
{
    struct managed *m = kinds_start_alone();
    kinds_put_topic(m, A, "T", 2, FIFO);
    EXPECT_EQ(send_under(&m->replicas[A][0].flow, 0, 0), 0);
    kinds_put_topic(m, A, "T", 4, "");
    int64_t own = version_of(&m->replicas[A][0].flow);
    kinds_put_topic(m, B, "T", 2, FIFO);
    kinds_adopt(m);
    int64_t version = expect_route(m, "broker-a:4;broker-b:2");
    EXPECT_EQ(send_to(m, A, version, 0), 0);
    EXPECT_EQ(send_to(m, B, version, 0), 0);
    EXPECT_EQ(resize_to(managed_flow(m, A), EIGHT), 0);
    EXPECT_EQ(count_before_cut(managed_flow(m, A), own), 1);
    managed_free(m);
}

TEST(shared_layout, a_forgotten_group_holds_up_no_change)
{
    struct managed *m = start_with_topic(1);
    resize_without_b(m, EIGHT);
    managed_kill(m, B);
    kinds_change(m, A, REQUEST_FORGET_BROKER_GROUP, "name=broker-b", NULL);
    EXPECT(status_of(managed_flow(m, A)).is_accepting);
    EXPECT_EQ(resize_to(managed_flow(m, A), "{'queues':{'broker-a':8}}"), 0);
    EXPECT_EQ(send_to(m, A, expect_route(m, "broker-a:8"), 7), 0);
    managed_free(m);
}

TEST(shared_layout, a_later_change_is_checked_too_and_is_answered_when_it_is_accepted)
{
    struct managed *m = start_with_topic(1);
    sim_process_delay_work(managed_flow(m, B)->process, 300);
    EXPECT_EQ(resize_to(managed_flow(m, A), EIGHT), 0);
    EXPECT(status_of(managed_flow(m, A)).is_accepting);
    managed_kill(m, B);
    EXPECT_EQ(resize_to(managed_flow(m, A), "{'queues':{'broker-a':4}}"), PAUSED);
    EXPECT_EQ(kinds_try_topic(m, A, "T", 8, "attributes=+reserve.time=9"), 0);
    managed_free(m);
}

TEST(shared_layout, a_group_whose_cut_is_missing_is_named_at_once_and_logged_after_five_seconds)
{
    struct managed *m = start_with_topic(1);
    resize_without_b(m, EIGHT);
    sim_run_for(m->sim, 2500);
    EXPECT_EQ(status_of(managed_flow(m, A)).awaited_brokers.count, 1);
    EXPECT(!managed_has_logged(m, "layout.waiting"));
    sim_run_for(m->sim, 5000);
    EXPECT(managed_has_logged(m, "layout.waiting topic=\"T\" broker=\"broker-b\""));
    managed_free(m);
}

TEST(shared_layout, a_group_without_write_queues_comes_and_goes_within_one_version)
{
    struct managed *m = managed_new(3, 1, NULL);
    const char *read_only = "topic=T;defaultTopic=TBW102;readQueueNums=1;writeQueueNums=0;perm=6;"
                            "topicFilterType=SINGLE_TAG;order=false";
    kinds_put_topic(m, A, "T", 4, FIFO);
    int64_t version = version_of(managed_flow(m, A));
    kinds_change(m, B, REQUEST_UPDATE_AND_CREATE_TOPIC, read_only, NULL);
    EXPECT_EQ(status_of(managed_flow(m, A)).layout->groups.count, 2);

    /* A sees both changes as one. */
    kinds_cut_off(m, A);
    managed_do(m, B, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
    kinds_change(m, C, REQUEST_UPDATE_AND_CREATE_TOPIC, read_only, NULL);
    managed_kill(m, A);
    sim_heal(m->sim);
    managed_start(m, A);
    EXPECT_TEXT(status_of(managed_flow(m, A)).layout->groups.items[1].name, "broker-c");

    kinds_change(m, C, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
    EXPECT_EQ(status_of(managed_flow(m, A)).layout->groups.count, 1);
    EXPECT_EQ(version_of(managed_flow(m, A)), version);
    managed_free(m);
}

TEST(shared_layout, a_topic_that_is_created_again_with_the_same_queues_has_one_layout_everywhere)
{
    struct managed *m = start_with_topic(1);
    kinds_cut_off(m, B);
    kinds_change(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T;" FOR_CLUSTER, NULL);
    kinds_put_topic(m, A, "T", 4, FOR_CLUSTER ";" FIFO);
    EXPECT_EQ(send_to(m, B, 0, 0), 0);
    kinds_heal(m);
    EXPECT(managed_has_logged(m, "definitions.messages_kept"));
    kinds_cut_off(m, B);
    EXPECT_EQ(resize_to(managed_flow(m, A), EIGHT), 0);
    EXPECT(status_of(managed_flow(m, A)).is_accepting);
    managed_free(m);
}
