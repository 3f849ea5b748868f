/* A broker group's way from active to removed. */
#include "flow/drain/drain_kit.h"

#include "failover/failover.h"
#include "os/scrape.h"

#define RECORD_OF_A SLICE("/skylark/DefaultCluster/broker-a")

static int32_t send_code(struct managed *m, int group, const char *topic)
{
    return flow_send(managed_flow(m, group), topic, 0, "", "x").code;
}

/* Fences A with two messages that G has not consumed. */
static void fence_with_lag(struct managed *m)
{
    retiring_commit(m, A, "T", 0);
    kinds_send(m, A, "T", 0, "x");
    kinds_send(m, A, "T", 0, "y");
    EXPECT_EQ(retiring_start(m, B, A), 0);
    retiring_await(m, A, DRAIN_FENCED);
}

static bool is_a_registered(struct managed *m)
{
    managed_do(m, MANAGED_NAMESRV, REQUEST_GET_BROKER_CLUSTER_INFO, "", NULL);
    return strstr(m->body, "broker-a");
}

static void expect_a_is_gone(struct managed *m)
{
    sim_run_for(m->sim, SOME_ROUNDS_MS);
    EXPECT(!is_a_registered(m));
    managed_report(m, B);
    EXPECT(!strstr(m->body, "broker-a"));
    EXPECT(slice_starts(fake_etcd_get(m->etcd, RECORD_OF_A), SLICE("{\"removed\"")));
}

TEST(retiring, a_group_leaves_the_routes_then_refuses_sends_and_waits_for_its_consumers)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    retiring_commit(m, A, "T", 0);
    EXPECT_EQ(retiring_start(m, B, A), 0);
    managed_settle(m);
    EXPECT_TEXT(retiring_writers(m, "T"), "b");
    EXPECT(retiring_count(m, A, "route_poll") > 0);
    EXPECT_EQ(send_code(m, A, "T"), 0);
    retiring_await(m, A, DRAIN_FENCED);
    EXPECT_EQ(send_code(m, A, "T"), RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_EQ(send_code(m, A, "Automatic"), RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_EQ(flow_pull(managed_flow(m, A), "T", 0, 0, "*").count, 1);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_stays(m, A, DRAIN_FENCED);
    retiring_commit(m, A, "T", 1);
    retiring_await(m, A, DRAIN_DRAINED);
    EXPECT(managed_has_logged(m, "drain.state state=drained"));
    EXPECT_EQ(send_code(m, A, "%RETRY%G"), RESPONSE_SERVICE_NOT_AVAILABLE);
    retiring_commit(m, A, "T", 0);
    EXPECT(retiring_remove(m, A, A, 0));
    retiring_stays(m, A, DRAIN_FENCED);
    EXPECT_EQ(send_code(m, A, "%RETRY%G"), 0);
    EXPECT(retiring_remove(m, B, A, 0));
    managed_free(m);
}

TEST(retiring, a_topic_that_is_only_here_is_writable_at_every_moment)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    kinds_put_topic(m, A, "Alone", 3, "");
    retiring_commit(m, A, "Alone", 0);
    EXPECT_EQ(retiring_count(m, A, "only_here"), 1);
    kinds_cut_off(m, B);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_stays(m, A, DRAIN_DRAINING);
    EXPECT_TEXT(retiring_writers(m, "Alone"), "a");
    sim_heal(m->sim);
    for (int i = 0; !slice_eq(retiring_writers(m, "Alone"), SLICE("b")); i++) {
        EXPECT(i < 1000 && retiring_writers(m, "Alone").n);
        sim_run_for(m->sim, 20);
    }
    retiring_await(m, A, DRAIN_DRAINED);
    EXPECT_EQ(kinds_queues(m, B, "Alone"), 3);
    managed_kill(m, A);
    kinds_send(m, B, "Alone", 0, "x");
    EXPECT_EQ(retiring_count(m, B, "lag"), 1);
    managed_free(m);
}

TEST(retiring, ordered_topics_leave_by_their_layout_and_new_topics_avoid_the_group)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    kinds_put_topic(m, A, "Both", 2, FOR_CLUSTER ";" AS_FIFO);
    kinds_put_topic(m, A, "Alone", 2, AS_FIFO);
    kinds_send(m, A, "Both", 0, "x");
    EXPECT_EQ(retiring_count(m, A, "ordered_topic"), 2);
    EXPECT_EQ(retiring_report(m, A).pausing_topics.count, 1);
    fence_with_lag(m);
    EXPECT(managed_has_logged(m, "layout.accepted topic=\"Alone\""));
    EXPECT_EQ(flow_pull(managed_flow(m, A), "Both", 0, 0, "*").count, 1);
    kinds_put_topic(m, B, "New", 2, FOR_CLUSTER);
    kinds_put_topic(m, B, "NewFifo", 2, FOR_CLUSTER ";" AS_FIFO);
    EXPECT(kinds_queues(m, A, "New") == -1 && kinds_queues(m, A, "NewFifo") == -1);
    EXPECT_EQ(kinds_try_topic(m, A, "Both", 3, FOR_CLUSTER), 0);
    EXPECT_EQ(retiring_cancel(m, B, A), 0);
    managed_settle(m);
    EXPECT_TEXT(retiring_writers(m, "Both"), "b");
    EXPECT_TEXT(retiring_writers(m, "Alone"), "b");
    EXPECT_TEXT(retiring_writers(m, "T"), "ab");
    EXPECT_EQ(send_code(m, A, "T"), 0);
    managed_free(m);
}

TEST(retiring, it_goes_on_after_failovers_and_the_fence_holds_without_etcd)
{
    struct managed *m = retiring_cluster(2, 3, NULL);
    kinds_put_topic(m, A, "Alone", 2, AS_FIFO);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    managed_fail_over(m, A);
    fence_with_lag(m);
    managed_fail_over(m, A);
    fake_etcd_stop(m->etcd);
    EXPECT_EQ(send_code(m, A, "T"), RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_TEXT(retiring_writers(m, "T"), "b");
    retiring_commit(m, A, "T", 2);
    retiring_stays(m, A, DRAIN_FENCED);
    EXPECT(strstr(m->body, "etcd"));
    fake_etcd_start(m->etcd);
    retiring_await(m, A, DRAIN_DRAINED);
    EXPECT_EQ(retiring_remove(m, A, A, 0), 0);
    managed_fail_over(m, B);
    expect_a_is_gone(m);
    managed_free(m);
}

TEST(retiring, a_leader_that_missed_the_cancel_does_not_finish)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    fence_with_lag(m);
    kinds_cut_off(m, A);
    EXPECT_EQ(retiring_cancel(m, B, A), 0);
    retiring_commit(m, A, "T", 2);
    sim_run_for(m->sim, 1500);
    kinds_heal(m);
    EXPECT_EQ(retiring_report(m, A).state, DRAIN_ACTIVE);
    EXPECT(!managed_has_logged(m, "state=drained"));
    managed_free(m);
}

TEST(retiring, two_groups_drain_at_once_but_never_the_last)
{
    struct managed *m = retiring_cluster(3, 1, NULL);
    static const char *const topics[] = {"U", "V"}; /* Their hashes choose B and C. */
    for (size_t i = 0; i < 2; i++)
        kinds_put_topic(m, A, topics[i], 2, AS_FIFO);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    managed_settle(m);
    EXPECT_EQ(retiring_start(m, B, B), 0);
    EXPECT(retiring_start(m, C, C) && strstr(m->remark, "no active broker group"));
    EXPECT(retiring_remove(m, A, C, DRAIN_GIVE_UP_ALL) && retiring_report(m, C).refusal.n);
    EXPECT(retiring_start(m, C, C + 1) && retiring_remove(m, C, C + 1, DRAIN_GIVE_UP_ALL));
    EXPECT(managed_call(m, A, REQUEST_DRAIN_BROKER_GROUP, "name=broker-a;routePollMillis=600001",
                        NULL));
    retiring_await(m, A, DRAIN_DRAINED);
    retiring_await(m, B, DRAIN_DRAINED);
    for (size_t i = 0; i < 2; i++)
        EXPECT_TEXT(retiring_writers(m, topics[i]), "c");
    managed_free(m);
}

TEST(retiring, nothing_is_handed_to_a_group_that_is_down)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    managed_kill(m, B);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_stays(m, A, DRAIN_DRAINING);
    EXPECT(strstr(m->body, "broker-b is not ready"));
    EXPECT_TEXT(retiring_writers(m, "T"), "a");
    managed_start(m, B);
    retiring_await(m, A, DRAIN_DRAINED);
    managed_free(m);
}

TEST(retiring, a_group_that_cannot_be_reached_is_named)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    sim_partition(m->sim, m->replicas[A][0].ip, m->replicas[B][0].ip, 60000);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_stays(m, A, DRAIN_DRAINING);
    retiring_stays(m, A, DRAIN_DRAINING);
    EXPECT(strstr(m->body, "broker-b is not ready"));
    managed_free(m);
}

static bool knows_g(struct managed *m, int group, const char *fields)
{
    managed_do(m, group, REQUEST_GET_CONSUMER_AGES, fields, NULL);
    return strstr(m->body, "\"G\"");
}

TEST(retiring, it_ends_only_when_the_others_have_saved_its_consumer_groups)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    managed_settle(m);
    retiring_commit(m, A, "T", 0);
    EXPECT(!knows_g(m, B, "topic=T"));
    managed_kill(m, B);
    retiring_await(m, A, DRAIN_FENCED);
    retiring_stays(m, A, DRAIN_FENCED);
    EXPECT_EQ(retiring_count(m, A, "unknown_groups"), 1);
    managed_start(m, B);
    retiring_await(m, A, DRAIN_DRAINED);
    managed_kill(m, A);
    managed_kill(m, B);
    managed_start(m, B);
    EXPECT(knows_g(m, B, "topic=T"));
    EXPECT(managed_call(m, B, REQUEST_MOVE_MESSAGES, "topic=T", "{"));
    EXPECT(managed_call(m, B, REQUEST_MOVE_MESSAGES, "topic=Unknown", "{}"));
    managed_free(m);
}

TEST(retiring, a_successor_that_restarts_at_once_still_learns_the_consumer_groups)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    kinds_put_topic(m, A, "Alone", 1, "");
    retiring_commit(m, A, "Alone", 0);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    sim_run_for(m->sim, 150);
    kinds_send(m, B, "Alone", 0, "x");
    EXPECT(!knows_g(m, B, "topic=Alone"));
    managed_kill(m, B);
    managed_start(m, B);
    retiring_await(m, A, DRAIN_DRAINED);
    EXPECT_EQ(retiring_count(m, B, "lag"), 1);
    managed_free(m);
}

struct gauge_scrape {
    struct scrape scrape;
    struct failover *replica;
    bool is_done;
};

static void end_scrape(struct scrape *scrape)
{
    LIST_OWNER(scrape, struct gauge_scrape, scrape)->is_done = true;
}

static void scrape_replica(void *ctx)
{
    struct gauge_scrape *pending = ctx;
    failover_scrape(pending->replica, &pending->scrape);
}

/* Returns -1 if A does not export the gauge. */
static int64_t read_gauge(struct managed *m, enum metric which)
{
    struct managed_replica *a = managed_leader(m, A);
    struct gauge_scrape pending = {
        {.page = METRIC_PAGE_EMPTY, .asker = &a->flow.loop->tasks, .done = end_scrape},
        a->failover};
    struct metric_sample sample;
    sim_call(a->flow.loop, scrape_replica, &pending);
    sim_run_for(m->sim, 100);
    EXPECT(pending.is_done);
    bool has_sample = metric_page_next(&pending.scrape.page, which, &METRIC_WALK_BEGIN, &sample);
    metric_page_done(&pending.scrape.page);
    return has_sample ? sample.value : -1;
}

TEST(retiring, the_gauges_exist_only_during_a_drain)
{
    static const char *const settings[] = {"metricsExporterType=PROM", NULL};
    struct managed *m = retiring_cluster(2, 1, settings);
    EXPECT_EQ(read_gauge(m, METRIC_DRAIN_STATE), -1);
    fence_with_lag(m);
    managed_settle(m);
    EXPECT_EQ(read_gauge(m, METRIC_DRAIN_STATE), DRAIN_FENCED);
    EXPECT_EQ(read_gauge(m, METRIC_DRAIN_MESSAGES), 2);
    managed_start(m, C); /* A new member record does not void the count. */
    EXPECT_EQ(read_gauge(m, METRIC_DRAIN_MESSAGES), 2);
    EXPECT_EQ(retiring_cancel(m, A, A), 0);
    EXPECT_EQ(read_gauge(m, METRIC_DRAIN_STATE), -1);
    managed_free(m);
}

TEST(retiring, it_counts_the_seconds_to_the_fence_and_a_group_that_has_caught_up_stays_drained)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    kinds_send(m, A, "T", 0, "x");
    retiring_commit(m, A, "T", 1);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    sim_run_for(m->sim, 1700);
    EXPECT_TEXT(retiring_writers(m, "T"), "b");
    EXPECT_EQ(retiring_count(m, A, "route_poll"), 2);
    retiring_await(m, A, DRAIN_DRAINED);
    retiring_stays(m, A, DRAIN_DRAINED);
    EXPECT(managed_has_logged(m, "drain.state state=drained"));
    managed_free(m);
}

TEST(retiring, a_group_that_is_briefly_behind_is_no_problem_and_a_lasting_one_is_logged_once)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    kinds_cut_off(m, B);
    EXPECT_EQ(kinds_try_topic(m, A, "T", 3, FOR_CLUSTER), 0);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    managed_settle(m);
    EXPECT_EQ(retiring_report(m, A).problem.n, 0);
    managed_kill(m, B);
    retiring_stays(m, A, DRAIN_DRAINING);
    EXPECT(managed_has_logged(m, "drain.waiting"));
    buf_clear(&m->log);
    retiring_stays(m, A, DRAIN_DRAINING);
    EXPECT(!managed_has_logged(m, "drain.waiting"));
    managed_free(m);
}

TEST(retiring, a_successor_keeps_its_further_read_queues)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    kinds_put_topic(m, A, "U", 2, "");
    kinds_change(m, B, REQUEST_UPDATE_AND_CREATE_TOPIC,
                 "topic=U;defaultTopic=TBW102;readQueueNums=5;writeQueueNums=0;perm=6;"
                 "topicFilterType=SINGLE_TAG;order=false",
                 NULL);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_await(m, A, DRAIN_FENCED);
    EXPECT_EQ(kinds_queues(m, B, "U"), 5);
    EXPECT(strstr(m->body, "\"writeQueueNums\":2"));
    managed_free(m);
}

TEST(retiring, a_resize_may_leave_the_group_its_queues_but_gives_it_no_new_topic)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    const char *wanted = "{'queues':{'broker-a':2,'broker-b':3}}";
    kinds_put_topic(m, B, "U", 2, "");
    EXPECT_EQ(retiring_start(m, B, A), 0);
    managed_do(m, B, REQUEST_RESIZE_TOPIC, "topic=T", wanted);
    EXPECT(managed_call(m, B, REQUEST_RESIZE_TOPIC, "topic=U", wanted));
    EXPECT(strstr(m->remark, "broker-a is not an active"));
    managed_free(m);
}

TEST(removing, a_refusal_says_whether_to_start_the_drain_or_to_wait_for_it)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    EXPECT(retiring_remove(m, B, A, 0) && strstr(m->remark, "drain broker-a' first"));
    fence_with_lag(m);
    managed_settle(m);
    EXPECT(retiring_remove(m, B, A, 0) && strstr(m->remark, "wait for its drain"));
    EXPECT(retiring_remove(m, A, A, 0) && strstr(m->remark, "has 1 blocker, and 2 messages"));
    managed_free(m);
}

TEST(removing, the_second_active_group_finishes_it_a_round_later_if_the_first_is_down)
{
    struct managed *m = retiring_cluster(3, 1, NULL);
    managed_kill(m, B);
    EXPECT_EQ(retiring_remove(m, C, A, DRAIN_GIVE_UP_ALL), 0);
    sim_run_for(m->sim, 900);
    EXPECT(!slice_starts(fake_etcd_get(m->etcd, RECORD_OF_A), SLICE("{\"removed\"")));
    managed_settle(m);
    EXPECT(slice_starts(fake_etcd_get(m->etcd, RECORD_OF_A), SLICE("{\"removed\"")));
    managed_free(m);
}

TEST(removing, it_needs_the_count_of_what_is_given_up)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    EXPECT(retiring_remove(m, A, A, 100));
    fence_with_lag(m);
    EXPECT(retiring_remove(m, A, A, 0) && strstr(m->remark, "2 messages would be lost"));
    EXPECT(retiring_remove(m, A, A, 1) && retiring_remove(m, B, A, 2));
    EXPECT_EQ(retiring_remove(m, A, A, 2), 0);
    expect_a_is_gone(m);
    EXPECT(managed_has_logged(m, "drain.giving_up messages=2"));
    EXPECT_EQ(retiring_remove(m, B, A, 0), 0);
    EXPECT(retiring_cancel(m, B, A));
    managed_free(m);
}

TEST(removing, the_old_store_stays_out_and_a_new_one_takes_the_name)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    kinds_put_topic(m, A, "Fifo", 2, FOR_CLUSTER ";" AS_FIFO);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_await(m, A, DRAIN_DRAINED);
    managed_kill(m, A);
    EXPECT_EQ(retiring_remove(m, B, A, 0), 0);
    expect_a_is_gone(m);
    managed_start(m, A);
    expect_a_is_gone(m);
    EXPECT(managed_has_logged(m, "failover.group_removed") && !managed_has_logged(m, "etcd_stale"));
    managed_kill(m, A);
    sim_fs_free(m->replicas[A][0].flow.disk);
    m->replicas[A][0].flow.disk = sim_fs_new(1);
    managed_start(m, A);
    retiring_stays(m, A, DRAIN_ACTIVE);
    EXPECT_TEXT(retiring_writers(m, "T"), "ab");
    EXPECT_EQ(kinds_queues(m, A, "Fifo"), -1);
    EXPECT_EQ(send_code(m, A, "T"), 0);
    managed_free(m);
}

TEST(removing, a_repair_renews_the_removals_that_a_restored_etcd_has_lost)
{
    struct managed *m = retiring_cluster(3, 1, NULL);
    struct fake_etcd_snapshot *before = fake_etcd_snapshot(m->etcd);
    for (int group = A; group <= C; group += C - A) {
        managed_kill(m, group);
        EXPECT_EQ(retiring_remove(m, B, group, DRAIN_GIVE_UP_ALL), 0);
        expect_a_is_gone(m);
    }
    fake_etcd_restore(m->etcd, before);
    kinds_heal(m);
    EXPECT(managed_report(m, B).needs_repair);
    managed_do(m, B, REQUEST_REPAIR_DEFINITIONS, "", NULL);
    for (int group = A; group <= C; group += C - A) {
        sim_fs_free(m->replicas[group][0].flow.disk);
        m->replicas[group][0].flow.disk = sim_fs_new(1);
        managed_start(m, group);
        EXPECT_EQ(send_code(m, group, "T"), 0);
    }
    managed_free(m);
}

TEST(removing, the_topics_of_a_dead_group_go_on_elsewhere_even_if_it_was_forgotten)
{
    for (int is_forgotten = 0; is_forgotten < 2; is_forgotten++) {
        struct managed *m = retiring_cluster(2, 1, NULL);
        kinds_put_topic(m, A, "Fifo", 2, FOR_CLUSTER ";" AS_FIFO);
        kinds_put_topic(m, A, "Alone", 2, "");
        managed_kill(m, A);
        if (is_forgotten) managed_do(m, B, REQUEST_FORGET_BROKER_GROUP, "name=broker-a", NULL);
        EXPECT(retiring_remove(m, B, A, 1000) && strstr(m->remark, "not drained"));
        EXPECT_EQ(retiring_remove(m, B, A, DRAIN_GIVE_UP_ALL), 0);
        expect_a_is_gone(m);
        EXPECT_TEXT(retiring_writers(m, "Alone"), "b");
        EXPECT_TEXT(retiring_writers(m, "Fifo"), "b");
        EXPECT(!strstr(m->body, "broker-a"));
        EXPECT_EQ(send_code(m, B, "Fifo"), 0);
        managed_free(m);
    }
}

TEST(removing, the_first_active_group_finishes_it_without_waiting_for_a_turn)
{
    struct managed *m = retiring_cluster(2, 1, NULL);
    EXPECT_EQ(retiring_remove(m, A, A, DRAIN_GIVE_UP_ALL), 0);
    sim_run_for(m->sim, 900);
    EXPECT(slice_starts(fake_etcd_get(m->etcd, RECORD_OF_A), SLICE("{\"removed\"")));
    managed_free(m);
}

TEST(removing, it_is_finished_wherever_the_other_leader_is_killed)
{
    for (int ms = 0; ms < 12; ms += 2) {
        struct managed *m = retiring_cluster(2, 1, NULL);
        kinds_put_topic(m, A, "Alone", 2, "");
        EXPECT_EQ(retiring_remove(m, A, A, DRAIN_GIVE_UP_ALL), 0);
        sim_run_for(m->sim, ms);
        managed_kill(m, B);
        managed_start(m, B);
        expect_a_is_gone(m);
        EXPECT_TEXT(retiring_writers(m, "Alone"), "b");
        managed_free(m);
    }
}

TEST(joining, a_new_group_takes_traffic_that_groups_and_rules_read_from_the_start)
{
    struct managed *m = retiring_cluster(1, 1, NULL);
    kinds_put_topic(m, A, "Fifo", 2, FOR_CLUSTER ";" AS_FIFO);
    kinds_put_topic(m, A, "Copies", 1, FOR_CLUSTER);
    kinds_change(m, A, REQUEST_PUT_BRIDGE, "kind=rule;name=r;action=create",
                 "{\"topic\":\"T\",\"targetTopic\":\"Copies\"}");
    retiring_commit(m, A, "T", 0);
    managed_start(m, B);
    kinds_send(m, B, "T", 1, "x");
    EXPECT_TEXT(retiring_writers(m, "T"), "ab");
    EXPECT_TEXT(retiring_writers(m, "Fifo"), "a");
    sim_run_for(m->sim, SOME_ROUNDS_MS);
    EXPECT_EQ(retiring_count(m, B, "lag"), 1);
    EXPECT_EQ(flow_pull(managed_flow(m, B), "Copies", 0, 0, "*").count, 1);
    managed_free(m);
}
