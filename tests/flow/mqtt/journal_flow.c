/* The MQTT journal: confirmation by slaves, checkpoints, and recoveries. */
#include "flow/mqtt/mqtt_kit.h"

#include "broker/mqtt/host.h"
#include "flow/replication/pair_kit.h"

#include <stdlib.h>

/* --- confirmation --- */

static int64_t log_end(struct site *site)
{
    return flow_metric(site_flow(site, A), "commitLogMaxOffset");
}

static void report_as_slave(struct site *site, struct caller *slave, int64_t log_offset)
{
    uint8_t report[8];
    put_be64(report, (uint64_t)log_offset);
    caller_send(slave, slice_of(report, sizeof report));
    sim_run_for(site->cluster->sim, 100);
}

TEST(mqtt_journal, a_publish_is_acknowledged_when_a_slave_has_all_of_its_record)
{
    static const char *const settings[] = {"brokerRole=SYNC_MASTER", "haAllowedHosts=10.0.0.9",
                                           NULL};
    struct site *site = site_new(site_start_brokers(1, settings));
    struct managed *m = site->cluster;
    struct device *writer = device_new(site, "writer", NULL);
    struct caller *slave = caller_open(m->sim, m->client_loop, m->replicas[A]->ip, PAIR_HA_PORT);
    int64_t ends[3];
    caller_pause(slave, true);
    kinds_change(m, A, REQUEST_UPDATE_BROKER_CONFIG, "", "inSyncReplicas=2");
    report_as_slave(site, slave, 0);
    report_as_slave(site, slave, log_end(site));
    writer->replies = 0;
    for (int i = 0; i < 3; i++) {
        device_begin(writer, (struct mqtt_publish){SLICE("t/1"), SLICE("x"), 1});
        sim_run_for(m->sim, 100);
        ends[i] = log_end(site);
    }
    for (int i = 0; i < 3; i++) {
        report_as_slave(site, slave, ends[i] - 1);
        EXPECT_EQ(writer->replies, i);
    }
    report_as_slave(site, slave, log_end(site));
    EXPECT_EQ(writer->replies, 3);
    caller_close(slave);
    site_free(site);
}

TEST(mqtt_journal, a_recovery_waits_for_the_slave_and_says_so)
{
    static const char *const needs_slave[] = {"brokerRole=SYNC_MASTER", "inSyncReplicas=2", NULL};
    struct site *site = site_new(site_start_brokers(1, NULL));
    struct device *device = device_new(site, "d", NULL);
    site->cluster->settings = needs_slave;
    site_restart_broker(site, A);
    managed_settle(site->cluster);
    struct mqtt_broker_report status = site_status(site, A);
    EXPECT_EQ(status.state, MQTT_RECOVERING);
    EXPECT_TEXT(status.reason,
                "the broker is restoring the MQTT sessions, and waits for its disk or replicas");
    EXPECT_EQ(site_metric(site, A, "skylark_mqtt_ready", ""), 0);
    kinds_change(site->cluster, A, REQUEST_UPDATE_BROKER_CONFIG, "", "inSyncReplicas=1");
    device_resume(device);
    site_free(site);
}

TEST(mqtt_journal, needs_a_broker_that_takes_large_enough_records)
{
    struct flow *f = flow_start((const char *[]){"maxMessageSize=100", NULL});
    EXPECT_ERR(mqtt_host_check_limits(f->broker), ERR_CONFIG);
    flow_stop(f);
}

/* --- checkpoints --- */

enum { FILE_BYTES = 65536 };

static int64_t checkpoints_after_sending(struct site *site, size_t body_bytes)
{
    char *body = must_zero(body_bytes + 1);
    memset(body, 'x', body_bytes);
    EXPECT_EQ(flow_send(site_flow(site, A), "t", 0, "", body).code, RESPONSE_SUCCESS);
    free(body);
    managed_settle(site->cluster);
    return site_status(site, A).service->checkpoints;
}

TEST(mqtt_journal, each_log_file_gets_a_checkpoint_that_lies_within_it)
{
    static const char *const settings[] = {"mappedFileSizeCommitLog=65536", NULL};
    char filter[3000] = "";
    memset(filter, 'f', sizeof filter - 1);
    struct site *site = site_new(site_start_brokers(1, settings));
    device_new(site, "d", filter);
    EXPECT_EQ(checkpoints_after_sending(site, FILE_BYTES / 2), 0);
    EXPECT_EQ(checkpoints_after_sending(site, FILE_BYTES / 2), 1);
    EXPECT_EQ(checkpoints_after_sending(site, FILE_BYTES / 4), 1);
    /* The checkpoint after this message begins in one file, and ends in the next. */
    EXPECT_EQ(checkpoints_after_sending(site, FILE_BYTES - 1000), 3);
    site_free(site);
}

/* --- recoveries --- */

TEST(mqtt_journal, a_message_that_is_sent_during_the_recovery_is_delivered_once)
{
    struct site *site = site_new(site_start_brokers(1, NULL));
    struct device *reader = device_new(site, "reader", "t/p");
    device_leave(reader);
    site_produce(site, A, "before");
    site_restart_broker(site, A);
    site_produce(site, A, "during");
    device_resume(reader);
    device_expect(reader, "before during ");
    site_free(site);
}

/* Returns a device that was subscribed before the record with this text became corrupt. */
static struct device *corrupt_and_accept_loss(const char *text)
{
    struct site *site = site_new(site_start_brokers(1, NULL));
    struct managed *m = site->cluster;
    struct device *early = device_new(site, "early", "t/p");
    device_new(site, "late-client", "t/late");
    site_produce(site, A, "after");
    device_expect(early, "after ");
    sim_run_for(m->sim, 5000);
    /* No gateway may wake the host. */
    sim_isolate(m->sim, GATEWAY_IP, 3000);
    site_corrupt_log(site, A, text);
    site_restart_broker(site, A);
    managed_settle(m);
    EXPECT_EQ(site_status(site, A).state, MQTT_FAILED);
    EXPECT(managed_has_logged(m, "create the file config/acceptMqttLoss"));

    struct flow *f = site_flow(site, A);
    EXPECT_OK(fs_put_file(sim_fs_disk(f->disk), "/store/config/acceptMqttLoss", SLICE("\n")));
    site_restart_broker(site, A);
    device_leave(early);
    device_connect(early);
    EXPECT(!flow_is_there(f, "/store/config/acceptMqttLoss"));
    return early;
}

TEST(mqtt_journal, a_corrupt_record_stops_mqtt_until_the_loss_of_later_changes_is_accepted)
{
    struct device *early = corrupt_and_accept_loss("late-client");
    EXPECT(early->has_session);
    EXPECT_EQ(site_status(early->site, A).service->totals.sessions, 1);
    site_free(early->site);
}

TEST(mqtt_journal, a_corrupt_marker_stops_mqtt_until_the_loss_of_all_sessions_is_accepted)
{
    struct device *early = corrupt_and_accept_loss("MQTT_DEFAULT");
    EXPECT(!early->has_session);
    site_free(early->site);
}
