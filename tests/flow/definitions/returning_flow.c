/* A group that returns does nothing by definitions that changed while it was down (BD7). */
#include "flow/definitions/kinds_kit.h"

#define FIRST_LOG_FILE "/store/commitlog/00000000000000000000"

enum { HOUR_MS = 3600000, CATCH_UP_MS = 2000 };

static bool is_leading(void *m)
{
    return managed_has_logged(m, "failover.leading");
}

/* Starts group B so much later. Its leader gets the definitions only after a while. */
static void return_slowly(struct managed *m, int64_t later_ms)
{
    buf_clear(&m->log);
    for (int i = 0; i < m->size; i++) {
        managed_start_replica(&m->replicas[B][i]);
        sim_process_set_clock(m->replicas[B][i].flow.process, later_ms);
    }
    EXPECT(sim_run_until(m->sim, is_leading, m, 10000));
    sim_isolate(m->sim, MANAGED_ETCD_IP, CATCH_UP_MS);
    managed_start(m, B);
    sim_run_for(m->sim, 3000);
}

static size_t count_messages(struct managed *m, const char *topic)
{
    return flow_pull(managed_flow(m, B), topic, 0, 0, "*").count;
}

TEST(returning, a_deleted_rule_does_not_run_and_another_does)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "Source", 1, FOR_CLUSTER);
    kinds_put_topic(m, A, "Deleted", 1, FOR_CLUSTER);
    kinds_put_topic(m, A, "Kept", 1, FOR_CLUSTER);
    kinds_change(m, A, REQUEST_PUT_BRIDGE, "kind=rule;name=deleted;action=create",
                 "{\"topic\":\"Source\",\"targetTopic\":\"Deleted\"}");
    kinds_change(m, A, REQUEST_PUT_BRIDGE, "kind=rule;name=kept;action=create",
                 "{\"topic\":\"Source\",\"targetTopic\":\"Kept\"}");
    EXPECT_EQ(flow_send(managed_flow(m, B), "Source", 0, "DELAY=1", "due later").code, 0);
    managed_kill(m, B);
    kinds_change(m, A, REQUEST_DELETE_BRIDGE, "kind=rule;name=deleted", NULL);
    return_slowly(m, 0);
    EXPECT_EQ(count_messages(m, "Kept"), 1);
    EXPECT_EQ(count_messages(m, "Deleted"), 0);
    EXPECT(!managed_has_logged(m, "group.created group=\"skylark-rule-deleted")); /* by a pop */
    managed_free(m);
}

/* Group C is the source, as another cluster on the same name server. */
static size_t count_mirrored(bool is_deleted)
{
    struct managed *m = managed_new(2, 1, NULL);
    struct flow *source = &m->replicas[C]->flow;
    m->settings = (const char *[]){"brokerClusterName=Other", NULL};
    managed_start_alone(m->replicas[C]);
    m->settings = NULL;
    kinds_put_topic(m, C, "Orders", 1, "");
    EXPECT_EQ(flow_send(source, "Orders", 0, "", "first").code, 0);
    kinds_change(m, A, REQUEST_PUT_BRIDGE, "kind=mirror;name=m;action=create",
                 "{\"namesrv\":\"" MANAGED_NAMESRV_IP ":9876\",\"topics\":[\"Orders\"],"
                 "\"targetBrokers\":[\"broker-b\"]}");
    sim_run_for(m->sim, 3000);
    managed_kill(m, B);
    if (is_deleted) kinds_change(m, A, REQUEST_DELETE_BRIDGE, "kind=mirror;name=m", NULL);
    EXPECT_EQ(flow_send(source, "Orders", 0, "", "second").code, 0);
    return_slowly(m, 0);
    size_t count = count_messages(m, "Orders");
    managed_free(m);
    return count;
}

TEST(returning, a_deleted_mirror_does_not_run_and_another_does)
{
    EXPECT_EQ(count_mirrored(false), 2);
    EXPECT_EQ(count_mirrored(true), 1);
}

/* Group B has several log files, which expire after an hour. */
static struct managed *start_with_full_files(void)
{
    static const char *const settings[] = {
        "fileReservedTime=1", "cleanResourceInterval=200", "mappedFileSizeCommitLog=131072",
        "deleteWhen=00;01;02;03;04;05;06;07;08;09;10;11;12;13;14;15;16;17;18;19;20;21;22;23", NULL};
    char body[16384] = "";
    struct managed *m = managed_new(2, 2, settings);
    memset(body, 'x', sizeof body - 1);
    kinds_put_topic(m, A, "Orders", 1, FOR_CLUSTER);
    for (int i = 0; i < 30; i++)
        EXPECT_EQ(flow_send(managed_flow(m, B), "Orders", 0, "", body).code, 0);
    sim_run_for(m->sim, 15000);
    return m;
}

static int count_first_files(struct managed *m)
{
    return flow_is_there(&m->replicas[B][0].flow, FIRST_LOG_FILE) +
           flow_is_there(&m->replicas[B][1].flow, FIRST_LOG_FILE);
}

TEST(returning, no_replica_cleans_by_an_outdated_retention)
{
    struct managed *m = start_with_full_files();
    managed_kill(m, B);
    kinds_change(m, A, REQUEST_UPDATE_BROKER_CONFIG, FOR_CLUSTER, "fileReservedTime=168");
    return_slowly(m, 2LL * HOUR_MS);
    EXPECT_EQ(count_first_files(m), 2);
    kinds_change(m, A, REQUEST_UPDATE_BROKER_CONFIG, FOR_CLUSTER, "fileReservedTime=1");
    sim_run_for(m->sim, 15000);
    EXPECT_EQ(count_first_files(m), 0);
    managed_free(m);
}

TEST(returning, a_full_replica_cleans_without_a_leader)
{
    struct managed *m = start_with_full_files();
    managed_kill(m, B);
    fake_etcd_stop(m->etcd);
    sim_fs_set_used(m->replicas[B]->flow.disk, 92);
    managed_start_replica(m->replicas[B]);
    sim_run_for(m->sim, 3000);
    EXPECT(!flow_is_there(&m->replicas[B]->flow, FIRST_LOG_FILE));
    managed_free(m);
}

TEST(returning, a_leader_that_serves_without_etcd_deletes_no_log_file_yet)
{
    struct managed *m = start_with_full_files();
    managed_kill(m, B);
    buf_clear(&m->log);
    for (int i = 0; i < m->size; i++) {
        managed_start_replica(&m->replicas[B][i]);
        sim_process_set_clock(m->replicas[B][i].flow.process, 2LL * HOUR_MS);
    }
    EXPECT(sim_run_until(m->sim, is_leading, m, 10000));
    fake_etcd_stop(m->etcd);
    sim_run_for(m->sim, 8000);
    EXPECT_EQ(flow_pull(managed_flow(m, B), "Orders", 0, 0, "*").min, 0);
    managed_free(m);
}
