/* The admission of publishes and wills. */
#include "base/memory_budget.h"
#include "flow/mqtt/mqtt_kit.h"

enum { BUDGET_BYTES = 1 << 30 };

/* MQTT 3.1.1 has no reason codes, so the broker's counter shows the refusal. */
static void expect_refusal(struct device *device, const char *topic)
{
    struct flow *f = managed_flow(device->site->cluster, A);
    int64_t before = flow_metric(f, "skylark_sends_refused_total");
    wire_send(&device->wire,
              &(struct mqtt_packet){MQTT_PUBLISH, .publish = {slice_text(topic), SLICE("no")}});
    sim_run_for(f->sim, 1000);
    EXPECT_EQ(flow_metric(f, "skylark_sends_refused_total"), before + 1);
}

static void expect_will_despite(const char *setting)
{
    struct site *site = site_new(managed_new(1, 1, NULL));
    struct device *watcher = device_new(site, "watcher", "wills");
    struct device *gone = device_new(site, "gone", NULL);
    device_leave(gone);
    gone->will = "gone";
    device_resume(gone);
    kinds_change(site->cluster, A, REQUEST_UPDATE_BROKER_CONFIG, "", setting);
    expect_refusal(device_new(site, "other", NULL), "wills");
    device_leave(gone);
    device_expect(watcher, "gone ");
    site_free(site);
}

TEST(mqtt_admission, a_will_is_published_while_new_messages_are_refused)
{
    expect_will_despite("startAcceptSendRequestTimeStamp=9000000000000");
    expect_will_despite("brokerPermission=4");
}

TEST(mqtt_admission, a_publish_needs_memory_for_a_new_queue_and_a_writable_broker)
{
    struct site *site = site_new(managed_new(1, 1, NULL));
    kinds_put_topic(site->cluster, A, "unused", 1, "");
    struct device *device = device_new(site, "first", NULL);
    memory_budget_set(BUDGET_BYTES);
    memory_count(MEMORY_TABLES, BUDGET_BYTES);
    expect_refusal(device, "unused/1");
    memory_count(MEMORY_TABLES, -BUDGET_BYTES);
    memory_budget_set(0);
    device = device_new(site, "second", NULL);
    device_publish(device, "unused/1", "yes");
    kinds_change(site->cluster, A, REQUEST_UPDATE_BROKER_CONFIG, "", "brokerPermission=4");
    expect_refusal(device, "unused/1");
    site_free(site);
}

TEST(mqtt_admission, a_subscription_and_a_publish_wait_for_one_sync)
{
    struct site *site =
        site_new(managed_new(1, 1, (const char *[]){"flushDiskType=SYNC_FLUSH", NULL}));
    struct flow *f = managed_flow(site->cluster, A);
    struct device *writer = device_new(site, "writer", NULL);
    f->stays_warm = true;
    for (int counts = 0; counts < 2; counts++) {
        struct device *reader;
        EXPECT_SYNCS(f, counts, 1, device_publish(writer, "t/unread", "x"));
        /* One for the session, and one for the subscription. */
        EXPECT_SYNCS(f, counts, 2, reader = device_new(site, counts ? "b" : "a", "t/read"));
        EXPECT_SYNCS(f, counts, 1, device_publish(writer, "t/read", "x"));
        device_expect(reader, "x ");
        device_leave(reader);
        sim_run_for(site->cluster->sim, 12030);
    }
    site_free(site);
}

TEST(mqtt_admission, the_reason_code_says_why_a_publish_is_refused)
{
    static const char *const settings[] = {"maxMessageSize=20000", "cleanResourceInterval=500",
                                           NULL};
    static const uint8_t large[20001];
    struct site *site = site_new(site_start_brokers(1, settings));
    struct device *device = device_add(site, (struct device){.id = "d", .is_v5 = true});
    device_connect(device);
    device_begin(device, (struct mqtt_publish){SLICE("t/1"), slice_of(large, sizeof large), 1});
    managed_settle(site->cluster);
    EXPECT_EQ(device->reason, MQTT_PACKET_TOO_LARGE);

    device_leave(device);
    device_resume(device);
    sim_fs_set_used(site_flow(site, A)->disk, 95);
    sim_run_for(site->cluster->sim, 2000);
    device_publish(device, "t/1", "x");
    EXPECT_EQ(device->reason, MQTT_QUOTA_EXCEEDED);

    sim_fs_set_used(site_flow(site, A)->disk, 10);
    kinds_change(site->cluster, A, REQUEST_UPDATE_BROKER_CONFIG, "", "brokerPermission=4");
    device_publish(device, "t/1", "x");
    EXPECT_EQ(device->reason, MQTT_NOT_AUTHORIZED);
    site_free(site);
}
