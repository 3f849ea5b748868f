/* The feed brings the session broker, A, the messages that producers send to B. */
#include "flow/mqtt/mqtt_kit.h"

#include "flow/storage/tier_kit.h"

#include <stdlib.h>

static const char *const small_files[] = {"mappedFileSizeCommitLog=65536", NULL};

static struct device *start(const char *const *settings)
{
    struct device *reader = device_new(site_new(site_start_brokers(2, settings)), "reader", "t/p");
    site_produce(reader->site, B, "first");
    device_expect(reader, "first ");
    sim_run_for(reader->site->cluster->sim, 2000);
    return reader;
}

static int64_t log_end(struct site *site)
{
    return flow_metric(site_flow(site, B), "commitLogMaxOffset");
}

static void finish(struct device *reader)
{
    struct mqtt_broker_report status = site_status(reader->site, B);
    EXPECT_EQ(status.feed_backlog_bytes, 0);
    EXPECT_EQ(site_status(reader->site, A).transfers_dropped, 0);
    EXPECT(!managed_has_logged(reader->site->cluster, "mqtt.cluster_state_not_saved"));
    site_free(reader->site);
}

TEST(mqtt_feed, a_backlog_is_reported_and_passes_file_ends_and_large_records)
{
    enum { LARGE_BYTES = 600000 };
    struct device *reader = start(NULL);
    struct site *site = reader->site;
    char *large = must_zero(LARGE_BYTES + 1);
    memset(large, 'x', LARGE_BYTES);
    managed_kill(site->cluster, A);
    int64_t fed_end = log_end(site);
    for (char payload[] = "1"; *payload <= '2'; ++*payload) {
        site_produce(site, B, payload);
        EXPECT_EQ(flow_send(site_flow(site, B), "t", 0, "", large).code, RESPONSE_SUCCESS);
    }
    site_produce(site, B, "3");
    sim_run_for(site->cluster->sim, 2000);
    EXPECT_EQ(site_status(site, B).feed_backlog_bytes, log_end(site) - fed_end);
    site_restart_broker(site, A);
    device_resume(reader);
    device_expect(reader, "1 2 3 ");
    EXPECT(!managed_has_logged(site->cluster, "mqtt.feed_skipped"));
    free(large);
    finish(reader);
}

TEST(mqtt_feed, a_corrupt_record_costs_no_other_message)
{
    struct device *reader = start(NULL);
    struct site *site = reader->site;
    managed_kill(site->cluster, A);
    site_produce(site, B, "before");
    managed_settle(site->cluster);
    site_produce(site, B, "unlucky");
    site_produce(site, B, "after");
    managed_settle(site->cluster);
    site_corrupt_log(site, B, "unlucky");
    site_restart_broker(site, A);
    device_resume(reader);
    device_expect(reader, "before after ");
    EXPECT(managed_has_logged(site->cluster, "mqtt.feed_skipped"));
    finish(reader);
}

TEST(mqtt_feed, a_batch_whose_reply_is_lost_is_delivered_once)
{
    struct device *reader = start(NULL);
    struct managed *m = reader->site->cluster;
    sim_partition_one_way(m->sim, m->replicas[A]->ip, m->replicas[B]->ip, 8000);
    site_produce(reader->site, B, "repeated");
    sim_run_for(m->sim, 10000);
    site_produce(reader->site, B, "next");
    device_expect(reader, "repeated next ");
    finish(reader);
}

TEST(mqtt_feed, a_broker_that_is_told_late_feeds_from_the_time_of_the_choice)
{
    struct managed *m = site_start_brokers(2, small_files);
    struct flow *source = &m->replicas[B]->flow;
    EXPECT_EQ(flow_send(source, "t", 0, "originMqttTopic=t/p", "old").code, RESPONSE_SUCCESS);
    tiered_fill(source);
    managed_settle(m);
    managed_kill(m, B);
    managed_settle(m);
    struct site *site = site_new(m);
    struct device *reader = device_new(site, "reader", "t/p");
    sim_partition(m->sim, GATEWAY_IP, m->replicas[B]->ip, 2000);
    site_restart_broker(site, B);
    site_produce(site, B, "new");
    tiered_fill(source);
    site_produce(site, B, "newer");
    device_expect(reader, "new newer ");
    finish(reader);
}

TEST(mqtt_feed, the_state_is_saved_once_in_each_log_file_and_outlasts_retention)
{
    static const char *const settings[] = {TIER_SETTINGS, NULL};
    struct device *reader = start(settings);
    struct site *site = reader->site;
    struct flow *source = site_flow(site, B);
    sim_partition(source->sim, GATEWAY_IP, site->cluster->replicas[B]->ip, 600000);
    EXPECT_EQ(flow_send(source, "t", 0, "", "not for MQTT").code, RESPONSE_SUCCESS);
    int64_t end = log_end(site);
    sim_run_for(source->sim, 2000);
    site_restart_broker(site, B);
    sim_run_for(source->sim, 2000);
    EXPECT_EQ(log_end(site), end);

    tiered_push_out(source);
    site_restart_broker(site, B);
    EXPECT_TEXT(site_status(site, B).session_broker, "broker-a");
    site_free(site);
}
