/* Logins, rights and quotas of MQTT users. */
#include "flow/mqtt/mqtt_kit.h"

#include "broker/mqtt/access/access.h"

#include <stdio.h>

/* The user alice may do all to the topic "t". */
static struct site *start(const char *gateway_settings)
{
    struct site *site = site_new_secure(gateway_settings);
    signed_add_user(site_flow(site, A)->caller, "alice", "Topic:t", NULL);
    return site;
}

static void limit_alice(struct site *site, const char *limits)
{
    char body[128];
    snprintf(body, sizeof body, "{'subject':'user/alice','limits':{%s}}", limits);
    kinds_change(site->cluster, A, REQUEST_PUT_QUOTA, "", body);
}

static struct device *add_alice(struct site *site, const char *id)
{
    return device_add(site, (struct device){.id = id, .is_v5 = true, .user = "alice"});
}

TEST(mqtt_access, a_wrong_password_is_refused_and_many_exceed_the_connection_rate)
{
    struct site *site = start("");
    device_log_in(site, "first", "root");
    struct device *device = add_alice(site, "d");
    device->password = "mistyped";
    EXPECT_EQ(device_try_connect(device), MQTT_BAD_USER_OR_PASSWORD);
    for (int i = 0; i < 200 && device->reason == MQTT_BAD_USER_OR_PASSWORD; i++) {
        wire_close(&device->wire);
        device_try_connect(device);
    }
    EXPECT_EQ(device->reason, MQTT_CONNECTION_RATE_EXCEEDED);
    site_free(site);
}

TEST(mqtt_access, a_refusal_names_the_right_that_the_user_lacks)
{
    struct site *site = start("");
    kinds_put_topic(site->cluster, A, "other", 1, "");
    struct device *device = device_log_in(site, "d", "alice");
    device_publish(device, "other/1", "x");
    EXPECT_EQ(device->reason, MQTT_NOT_AUTHORIZED);
    device_subscribe(device, "other/1");
    EXPECT_EQ(device->reply.p[device->reply.n - 1], MQTT_NOT_AUTHORIZED);
    device_subscribe(device, "t/1");
    device_publish(device, "t/1", "allowed");
    device_expect(device, "allowed ");

    char why[MQTT_EXPLANATION_BYTES] = "";
    struct mqtt_identity alice = {.user = SLICE("alice"), .client_id = SLICE("d")};
    mqtt_access_check_publish(site_flow(site, A)->broker, &alice, SLICE("other"), SLICE("other/1"),
                              why);
    EXPECT(strstr(why, "It needs Pub"));
    site_free(site);
}

TEST(mqtt_access, only_the_clients_of_a_deleted_user_are_disconnected)
{
    struct site *site = start("");
    struct device *other = device_log_in(site, "other", "root");
    struct device *device = device_log_in(site, "d", "alice");
    managed_do(site->cluster, A, REQUEST_AUTH_DELETE_USER, "username=alice", NULL);
    sim_run_for(site->cluster->sim, 2000);
    EXPECT(other->is_accepted && !device->is_accepted);
    EXPECT_EQ(device->reason, MQTT_NOT_AUTHORIZED);
    site_free(site);
}

TEST(mqtt_access, a_user_has_no_more_connections_than_its_quota)
{
    struct site *site = start("");
    limit_alice(site, "'connections':1");
    device_log_in(site, "first", "alice");
    EXPECT_EQ(device_try_connect(add_alice(site, "second")), MQTT_QUOTA_EXCEEDED);
    EXPECT_EQ(device_try_connect(add_alice(site, "first")), MQTT_SUCCESS);
    site_free(site);
}

TEST(mqtt_access, one_user_cannot_take_all_connections_of_a_gateway)
{
    static const char *const ids[] = {"1", "2", "3", "4", "5", "6", "7"};
    struct site *site = start("mqttMaxConnections=8");
    int reason = MQTT_SUCCESS;
    device_log_in(site, "0", "alice");
    for (size_t i = 0; i < sizeof ids / sizeof *ids && reason == MQTT_SUCCESS; i++)
        reason = device_try_connect(add_alice(site, ids[i]));
    EXPECT_EQ(reason, MQTT_QUOTA_EXCEEDED);
    device_log_in(site, "other", "root");
    site_free(site);
}

static int32_t produce_retained(struct site *site, const char *payload)
{
    return signed_code(
        site_flow(site, A)->caller, "alice", REQUEST_SEND_MESSAGE,
        "producerGroup=P;topic=t;defaultTopic=TBW102;defaultTopicQueueNums=1;queueId=0;"
        "sysFlag=0;bornTimestamp=1;flag=0;properties="
        "originMqttTopic\001t/produced\002qosLevel\0011\002mqttRetain\001true\002",
        payload);
}

TEST(mqtt_access, the_retained_messages_of_clients_and_producers_count_against_their_user)
{
    char large[3000] = "";
    memset(large, 'x', sizeof large - 1);
    struct site *site = start("");
    limit_alice(site, "'retainedBytes':2000");
    struct device *device = device_log_in(site, "d", "alice");
    device_send(device, (struct mqtt_publish){SLICE("t/small"), SLICE("x"), 1, true});
    EXPECT(!mqtt_reason_is_failure(device->reason));
    device_send(device, (struct mqtt_publish){SLICE("t/large"), slice_text(large), 1, true});
    EXPECT_EQ(device->reason, MQTT_QUOTA_EXCEEDED);
    EXPECT_EQ(produce_retained(site, large), RESPONSE_SYSTEM_BUSY);
    EXPECT_EQ(produce_retained(site, "x"), RESPONSE_SUCCESS);
    EXPECT_EQ(site_status(site, A).service->totals.retained, 2);
    site_free(site);
}
