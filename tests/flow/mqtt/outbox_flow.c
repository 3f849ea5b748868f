/* The outbox takes publishes from the session broker, A, to the brokers that have their topic. */
#include "flow/mqtt/mqtt_kit.h"

#include "broker/mqtt/cluster/cluster.h"
#include "codec/mqtt/mapping.h"
#include "codec/mqtt/topic.h"
#include "flow/storage/tier_kit.h"

/* Only B has the topic "far", and "first" has been forwarded to it. */
static struct device *start_on(struct managed *m)
{
    kinds_put_topic(m, B, "far", 1, "");
    struct device *writer = device_new(site_new(m), "writer", NULL);
    device_publish(writer, "far/1", "first");
    sim_run_for(m->sim, 2000);
    return writer;
}

static struct device *start(const char *const *settings)
{
    return start_on(site_start_brokers(2, settings));
}

static void finish(struct site *site, const char *bodies, int64_t dropped)
{
    sim_run_for(site->cluster->sim, 10000);
    EXPECT_TEXT(pair_bodies(site_flow(site, B), "far"), bodies);
    struct mqtt_broker_report status = site_status(site, A);
    EXPECT_EQ(status.outbox_backlog, 0);
    EXPECT_EQ(status.transfers_dropped, dropped);
    EXPECT(!managed_has_logged(site->cluster, "mqtt.outbox_skipped"));
    site_free(site);
}

static void drop_replies(struct managed *m, int64_t ms)
{
    sim_partition_one_way(m->sim, m->replicas[B]->ip, m->replicas[A]->ip, ms);
}

TEST(mqtt_outbox, chooses_the_lowest_broker_name_and_the_queue_by_the_mqtt_topic)
{
    enum { QUEUES = 8 };
    struct managed *m = site_start_brokers(3, NULL);
    kinds_put_topic(m, C, "far", QUEUES, "");
    kinds_put_topic(m, B, "far", QUEUES, "");
    struct site *site = site_new(m);
    struct device *writer = device_new(site, "writer", NULL);
    for (int i = 0; i < 3; i++) {
        device_publish(writer, "far/1", "x");
        managed_settle(m);
    }
    int32_t queue_id = (int32_t)(mqtt_topic_hash(SLICE("far/1")) % QUEUES);
    EXPECT_EQ(flow_pull(site_flow(site, B), "far", queue_id, 0, "*").count, 3);
    site_free(site);
}

TEST(mqtt_outbox, reports_what_waits_and_keeps_it_over_a_kill)
{
    struct device *writer = start(NULL);
    struct site *site = writer->site;
    struct managed *m = site->cluster;
    kinds_put_topic(m, B, "other", 1, "");
    sim_run_for(m->sim, 2000);
    device_publish(writer, "other/1", "first");
    managed_settle(m);
    managed_kill(m, B);
    device_publish(writer, "far/1", "a");
    sim_run_for(m->sim, 200);
    int64_t oldest_ms = site_status(site, A).oldest_waiting_ms;
    EXPECT(oldest_ms && !managed_has_logged(m, "mqtt.outbox_waiting"));
    device_publish(writer, "other/1", "b");
    device_publish(writer, "far/1", "c");
    device_publish(writer, "other/1", "d");
    sim_run_for(m->sim, 5000);
    EXPECT(managed_has_logged(m, "mqtt.outbox_waiting"));
    EXPECT_EQ(site_status(site, A).outbox_backlog, 4);
    EXPECT_EQ(site_status(site, A).oldest_waiting_ms, oldest_ms);
    EXPECT_EQ(mqtt_cluster_status(site_flow(site, A)->broker).held_topics, 2);
    /* The saved state does not have this one yet. */
    device_publish(writer, "far/1", "e");
    site_restart_broker(site, A);
    site_restart_broker(site, B);
    finish(site, "first a c e", 0);
}

TEST(mqtt_outbox, a_backlog_beyond_its_memory_is_counted_and_forwarded)
{
    enum { COUNT = 4200 };
    static const char *const settings[] = {"mappedFileSizeCommitLog=4194304",
                                           "mappedFileSizeConsumeQueue=200000", NULL};
    struct device *writer = start(settings);
    struct site *site = writer->site;
    managed_kill(site->cluster, B);
    for (int i = 1; i < COUNT; i++)
        device_begin(writer, (struct mqtt_publish){SLICE("far/1"), SLICE("x")});
    device_publish(writer, "far/1", "last");
    managed_settle(site->cluster);
    EXPECT_EQ(site_status(site, A).outbox_backlog, COUNT);
    site_restart_broker(site, B);
    sim_run_for(site->cluster->sim, 5000);
    struct pulled pulled = flow_pull(site_flow(site, B), "far", 0, COUNT, "*");
    EXPECT_EQ(pulled.count, 1);
    EXPECT_TEXT(pulled.messages[0].body, "last");
    site_free(site);
}

TEST(mqtt_outbox, a_publish_whose_reply_is_late_is_stored_once)
{
    struct device *writer = start(NULL);
    drop_replies(writer->site->cluster, 5000);
    device_publish(writer, "far/1", "unsure");
    device_publish(writer, "far/1", "next");
    finish(writer->site, "first unsure next", 0);
}

TEST(mqtt_outbox, a_publish_that_was_forwarded_just_before_a_kill_is_stored_once)
{
    struct device *writer = start(NULL);
    drop_replies(writer->site->cluster, 1000);
    device_publish(writer, "far/1", "unsure");
    sim_run_for(writer->site->cluster->sim, 200);
    site_restart_broker(writer->site, A);
    finish(writer->site, "first unsure", 0);
}

TEST(mqtt_outbox, drops_only_the_message_of_a_batch_that_is_too_large_for_its_broker)
{
    static const char *const strict[] = {"maxMessageSize=1000", NULL};
    static const uint8_t large[2000];
    struct device *writer = start(NULL);
    struct site *site = writer->site;
    managed_kill(site->cluster, B);
    device_publish(writer, "far/1", "before");
    device_send(writer, (struct mqtt_publish){SLICE("far/1"), slice_of(large, sizeof large), 1});
    device_publish(writer, "far/1", "after");
    site->cluster->settings = strict;
    site_restart_broker(site, B);
    finish(site, "first before after", 1);
}

TEST(mqtt_outbox, drops_the_messages_of_a_deleted_topic_and_then_uses_the_default_topic)
{
    struct device *writer = start(NULL);
    struct site *site = writer->site;
    struct managed *m = site->cluster;
    sim_partition(m->sim, m->replicas[A]->ip, m->replicas[B]->ip, 2000);
    device_publish(writer, "far/1", "dropped");
    managed_do(m, B, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=far", NULL);
    managed_do(m, MANAGED_NAMESRV, REQUEST_DELETE_TOPIC_IN_NAMESRV, "topic=far", NULL);
    sim_run_for(m->sim, 5000);
    EXPECT_EQ(site_status(site, A).transfers_dropped, 1);
    EXPECT(managed_has_logged(m, "mqtt.outbox_topic_deleted"));
    device_publish(writer, "far/1", "later");
    int32_t queue_id = (int32_t)(mqtt_topic_hash(SLICE("far/1")) % 4);
    EXPECT_EQ(flow_pull(site_flow(site, A), "MQTT_DEFAULT", queue_id, 0, "*").count, 1);
    site_free(site);
}

TEST(mqtt_outbox, publishes_do_not_wait_for_a_name_server_that_lists_no_topics)
{
    struct managed *m = site_start_brokers(2, NULL);
    EXPECT_OK(config_set(&m->names.config, SLICE("enableTopicList"), SLICE("false")));
    finish(start_on(m)->site, "", 0);
}

/* Fills the session broker's disk behind a publish that waits for B. */
static struct site *fill_behind_backlog(const char *const *settings)
{
    struct device *writer = start(settings);
    struct flow *f = site_flow(writer->site, A);
    managed_kill(writer->site->cluster, B);
    device_publish(writer, "far/1", "waiting");
    sim_fs_set_used(f->disk, 86);
    tiered_fill(f);
    sim_run_for(f->sim, 20000);
    return writer->site;
}

TEST(mqtt_outbox, a_waiting_publish_keeps_its_log_file_on_a_nearly_full_disk)
{
    static const char *const settings[] = {TIER_SETTINGS, "fileReservedTime=72", NULL};
    struct site *site = fill_behind_backlog(settings);
    EXPECT(tiered_has_first_file(site_flow(site, A)));
    site_restart_broker(site, B);
    sim_run_for(site->cluster->sim, 10000);
    EXPECT(!tiered_has_first_file(site_flow(site, A)));
    finish(site, "first waiting", 0);
}

TEST(mqtt_outbox, reports_a_waiting_publish_that_retention_has_deleted)
{
    static const char *const settings[] = {TIER_SETTINGS, NULL};
    struct site *site = fill_behind_backlog(settings);
    EXPECT(!tiered_has_first_file(site_flow(site, A)));
    site_restart_broker(site, A);
    managed_settle(site->cluster);
    EXPECT(managed_has_logged(site->cluster, "mqtt.outbox_skipped messages=1 "));
    site_free(site);
}
