/* Where publishes are stored while groups and queues change. */
#include "flow/mqtt/mqtt_kit.h"
#include "broker/mqtt/cluster/state.h"

#include <stdio.h>

#define FIFO FOR_CLUSTER ";attributes=+message.type=FIFO"

static struct device *start(int groups)
{
    struct managed *m = managed_new(groups, 1, NULL);
    kinds_put_topic(m, A, "f", 1, FIFO);
    return device_new(site_new(m), "writer", NULL);
}

static void resize(struct managed *m, int group, const char *layout)
{
    managed_do(m, group, REQUEST_RESIZE_TOPIC, "topic=f", layout);
}

/* Publishes each letter. */
static void publish(struct device *writer, const char *letters)
{
    struct sim *sim = writer->site->cluster->sim;
    int64_t begun_ms = sim_now_ms(sim);
    for (; *letters; letters++)
        device_publish(writer, "f/1", (char[]){*letters, 0});
    EXPECT(sim_now_ms(sim) - begun_ms < 1000);
}

static void expect_stored(struct managed *m, int group, const char *letters)
{
    char found[FLOW_MESSAGES_MAX + 1] = "";
    managed_settle(m);
    struct pulled pulled = flow_pull(managed_flow(m, group), "f", 0, 0, "*");
    for (size_t i = 0; i < pulled.count; i++)
        found[i] = (char)pulled.messages[i].body.p[0];
    assert_string_equal(found, letters);
}

TEST(mqtt_placement, publishes_follow_a_layout_away_and_back)
{
    struct device *writer = start(2);
    struct managed *m = writer->site->cluster;
    resize(m, A, "{\"queues\":{\"broker-b\":1}}");
    publish(writer, "abc");
    expect_stored(m, B, "abc");
    resize(m, A, "{\"queues\":{\"broker-a\":1,\"broker-b\":1}}");
    publish(writer, "defghijklmnopqrstuvwxyz");
    expect_stored(m, A, "defghijklmnopqrstuvwxyz");
    site_free(writer->site);
}

TEST(mqtt_placement, no_publish_overtakes_one_that_waits_for_a_route)
{
    struct device *writer = start(2);
    struct managed *m = writer->site->cluster;
    resize(m, A, "{\"queues\":{\"broker-b\":1}}");
    managed_settle(m);
    sim_partition(m->sim, managed_leader(m, A)->ip, MANAGED_NAMESRV_IP, 2000);
    publish(writer, "a");
    resize(m, B, "{\"queues\":{\"broker-a\":1}}");
    managed_settle(m);
    publish(writer, "b");
    managed_settle(m);
    expect_stored(m, A, "ab");
    site_free(writer->site);
}

TEST(mqtt_placement, publishes_wait_for_a_group_that_is_down)
{
    struct device *writer = start(3);
    struct managed *m = writer->site->cluster;
    resize(m, A, "{\"queues\":{\"broker-b\":1,\"broker-c\":1}}");
    publish(writer, "a");
    managed_settle(m);
    managed_kill(m, B);
    publish(writer, "bc");
    expect_stored(m, C, "");
    EXPECT_EQ(site_blocker(writer->site, A, "mqtt_outbox").count, 2);
    managed_start(m, B);
    sim_run_for(m->sim, 3000);
    expect_stored(m, B, "abc");
    site_free(writer->site);
}

TEST(mqtt_placement, a_move_of_the_sessions_moves_no_key)
{
    struct device *writer = start(3);
    struct site *site = writer->site;
    struct managed *m = site->cluster;
    resize(m, A, "{\"queues\":{\"broker-b\":1,\"broker-c\":1}}");
    publish(writer, "a");
    managed_settle(m);
    site_drain_until(site, CHECKPOINT);
    sim_partition(m->sim, managed_leader(m, A)->ip, managed_leader(m, B)->ip, 60000);
    site_await_no_blocker(site, A);
    EXPECT_EQ(site_blocker(site, C, "mqtt_session_broker").count, 1);
    device_resume(writer);
    publish(writer, "b");
    expect_stored(m, B, "ab");
    site_free(site);
}

TEST(mqtt_placement, subscribers_read_a_new_group_from_its_first_message)
{
    struct managed *m = managed_new(1, 1, NULL);
    kinds_put_topic(m, A, "t", 1, FOR_CLUSTER);
    struct site *site = site_new(m);
    struct device *reader = device_new(site, "reader", "t/p");
    managed_start(m, B);
    site_produce(site, B, "first");
    device_expect(reader, "first ");
    site_free(site);
}

/* --- full tables --- */

/* Fills both tables with entries that have nothing to do. */
static void fill_tables(void *ctx)
{
    struct mqtt_cluster *cluster = ctx;
    char name[32];
    for (int i = 0; i < OUTBOX_DESTINATIONS_MAX; i++) {
        snprintf(name, sizeof name, "topic-%d", i);
        EXPECT(outbox_add_destination(cluster, slice_text(name)));
    }
    for (int i = 0; i < INBOX_SOURCES_MAX; i++) {
        snprintf(name, sizeof name, "source-%d", i);
        inbox_note_position(&cluster->inbox, &(struct mqtt_feed_position){slice_text(name), 0, i});
    }
}

TEST(mqtt_placement, full_tables_keep_a_waiting_topic_and_a_recent_source)
{
    struct managed *m = managed_new(0, 1, NULL);
    managed_start_alone(m->replicas[A]);
    managed_start(m, B);
    kinds_put_topic(m, B, "f", 1, "");
    kinds_put_topic(m, B, "t", 1, "");
    struct site *site = site_new(m);
    struct device *device = device_new(site, "device", "t/p");
    struct flow *a = &m->replicas[A][0].flow;
    struct mqtt_cluster *cluster = feature_mqtt_cluster(a->broker);
    site_produce(site, B, "before");
    publish(device, "a");
    device_expect(device, "before ");
    sim_partition(m->sim, m->replicas[A][0].ip, m->replicas[B][0].ip, 1500);
    publish(device, "bc");
    managed_settle(m);
    sim_call(a->loop, fill_tables, cluster);
    EXPECT_EQ(cluster->outbox.destinations.count, OUTBOX_DESTINATIONS_MAX);
    EXPECT_EQ(cluster->inbox.sources.count, INBOX_SOURCES_MAX);
    EXPECT(map_get(&cluster->inbox.sources, SLICE("broker-b")));
    EXPECT(!map_get(&cluster->inbox.sources, SLICE("source-0")));
    expect_stored(m, B, "abc");
    device_publish(device, "t/p", "after");
    device_expect(device, "after ");
    EXPECT_EQ(flow_pull(managed_flow(m, B), "t", 0, 0, "*").count, 2);
    site_free(site);
}
