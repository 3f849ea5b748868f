/* What GET_MQTT_STATE tells an operator. */
#include "flow/mqtt/mqtt_kit.h"

#include <stdio.h>

static const char *view_after_retaining(struct site *site, struct slice payload, const char *view)
{
    struct device *device = device_new(site, "d", NULL);
    device_send(device, (struct mqtt_publish){SLICE("t/1"), payload, 1, .retain = true});
    managed_do(site->cluster, A, REQUEST_GET_MQTT_STATE, view, NULL);
    return site->cluster->body;
}

TEST(mqtt_inspect, a_limit_shows_its_settings_and_the_use_of_the_fullest)
{
    static const char *const settings[] = {"mqttMaxRetainedMessages=4", NULL};
    struct site *site = site_new(managed_new(1, 1, settings));
    const char *status = view_after_retaining(site, SLICE("x"), "view=status");
    EXPECT(strstr(status, "\"mqttMaxRetainedMessages=4 mqttMaxRetainedBytes="));
    EXPECT(strstr(status, "\"usedPercent\":25"));
    site_free(site);
}

TEST(mqtt_inspect, a_retained_text_stays_a_text_if_the_list_cuts_it_inside_a_character)
{
    struct site *site = site_new(managed_new(1, 1, NULL));
    struct buf payload = BUF_EMPTY;
    for (int i = 0; i < 100; i++)
        buf_put_text(&payload, "€");
    EXPECT(strstr(view_after_retaining(site, buf_slice(&payload), "view=retained"), "€€\""));
    buf_done(&payload);
    site_free(site);
}

TEST(mqtt_inspect, a_whole_payload_that_ends_inside_a_character_is_listed_in_base64)
{
    struct site *site = site_new(managed_new(1, 1, NULL));
    const char *list = view_after_retaining(site, SLICE("ab\xE2"), "view=retained");
    EXPECT(strstr(list, "\"payloadBase64\":\"YWLi\""));
    site_free(site);
}

/* --- lists --- */

/* The reply lies in the cluster's arena. */
static void read_view(struct site *site, const char *fields, const struct bean *bean, void *out)
{
    struct managed *m = site->cluster;
    managed_do(m, A, REQUEST_GET_MQTT_STATE, fields, NULL);
    struct slice body = arena_copy(&m->names.arena, slice_text(m->body));
    EXPECT_OK(bean_decode(bean, body, &m->names.arena, "view", out));
}

static struct mqtt_session_report read_session(struct site *site, const char *id, const char *topic)
{
    char fields[128];
    struct mqtt_session_report report;
    snprintf(fields, sizeof fields, "view=session;clientId=%s;mqttTopic=%s", id, topic);
    read_view(site, fields, &mqtt_session_report_bean, &report);
    EXPECT(report.session);
    return report;
}

/* Returns the page of one row at the cursor. */
static struct mqtt_rows read_page(struct site *site, const char *view, struct slice cursor)
{
    char fields[128];
    struct mqtt_rows page;
    snprintf(fields, sizeof fields, "view=%s;limit=1;cursor=%.*s", view, SLICE_ARG(cursor));
    read_view(site, fields,
              strcmp(view, "sessions") ? &mqtt_retained_rows_bean : &mqtt_session_rows_bean, &page);
    return page;
}

static void expect_invalid_cursor(struct site *site, struct slice cursor)
{
    char fields[128];
    snprintf(fields, sizeof fields, "view=retained;cursor=%.*s", SLICE_ARG(cursor));
    EXPECT_EQ(managed_call(site->cluster, A, REQUEST_GET_MQTT_STATE, fields, NULL), 29);
}

TEST(mqtt_inspect, sessions_are_listed_with_their_connection_protocol_and_expiry)
{
    static const char *const settings[] = {"mqttMaxSessionExpirySeconds=4294967295", NULL};
    static const struct {
        const char *id, *protocol;
        int64_t expiry_s;
    } rows[] = {{"a", "3.1.1", UINT32_MAX},
                {"b", "5.0", 3600},
                {"c", "3.1", UINT32_MAX},
                {"d", "", UINT32_MAX}};
    struct site *site = site_new(site_start_brokers(1, settings));
    struct mqtt_rows page;
    device_new(site, "a", NULL);
    device_connect(device_add(site, (struct device){.id = "b", .is_v5 = true}));
    device_connect(device_add(site, (struct device){.id = "c", .is_v31 = true}));
    device_leave(device_new(site, "d", NULL));
    read_view(site, "view=sessions", &mqtt_session_rows_bean, &page);
    EXPECT_EQ(page.rows.count, 4);
    EXPECT(!page.next_cursor.n);
    for (size_t i = 0; i < page.rows.count; i++) {
        const struct mqtt_session_row *row = (struct mqtt_session_row *)page.rows.items + i;
        EXPECT_TEXT(row->info.client_id, rows[i].id);
        EXPECT_TEXT(row->protocol, rows[i].protocol);
        EXPECT_EQ(row->is_connected, *rows[i].protocol != 0);
        EXPECT_EQ(row->info.expiry_s, rows[i].expiry_s);
    }
    site_free(site);
}

TEST(mqtt_inspect, cursors_lead_through_all_sessions_and_need_no_escaping)
{
    static const char *const ids[] = {"a", "bb", "ccc", "dddd"};
    struct site *site = site_new(site_start_brokers(1, NULL));
    struct slice cursor = SLICE("");
    for (size_t i = 0; i < 4; i++)
        device_new(site, ids[i], NULL);
    for (size_t i = 0; i < 4; i++) {
        struct mqtt_rows page = read_page(site, "sessions", cursor);
        EXPECT_EQ(page.rows.count, 1);
        EXPECT_TEXT(((struct mqtt_session_row *)page.rows.items)->info.client_id, ids[i]);
        cursor = page.next_cursor;
        EXPECT(i == 3 || (cursor.n && !memchr(cursor.p, '=', cursor.n)));
    }
    expect_invalid_cursor(site, SLICE("xYQ"));
    expect_invalid_cursor(site, SLICE("n1"));
    site_free(site);
}

TEST(mqtt_inspect, with_authorization_the_last_256_positions_of_retained_messages_have_cursors)
{
    enum { KEPT = 256 };
    struct site *site = site_new_secure("");
    struct device *device = device_log_in(site, "d", "root");
    struct slice cursors[KEPT + 2] = {SLICE("")};
    for (int i = 0; i < KEPT + 3; i++) {
        char topic[16];
        snprintf(topic, sizeof topic, "t/%03d", i);
        device_send(device, (struct mqtt_publish){slice_text(topic), SLICE("x"), 1, true});
    }
    for (int i = 0; i < KEPT; i++)
        cursors[i + 1] = read_page(site, "retained", cursors[i]).next_cursor;
    /* A page that is read again uses up no position. */
    EXPECT(slice_eq(read_page(site, "retained", cursors[1]).next_cursor, cursors[2]));
    cursors[KEPT + 1] = read_page(site, "retained", cursors[KEPT]).next_cursor;
    expect_invalid_cursor(site, cursors[1]);
    expect_invalid_cursor(site, SLICE("n9000000000000000000"));
    const struct mqtt_retained_row *row = read_page(site, "retained", cursors[2]).rows.items;
    EXPECT_TEXT(row->info.topic, "t/002");
    EXPECT_TEXT(row->info.store_topic, "t");
    site_free(site);
}

/* --- one session --- */

TEST(mqtt_inspect, a_session_shows_the_filters_near_a_topic_and_its_drops)
{
    static const char *const settings[] = {"mqttMaxQueuedMessages=1", NULL};
    struct site *site = site_new(site_start_brokers(1, settings));
    struct device *reader = device_new(site, "reader", "t/a");
    device_subscribe(reader, "t/A");
    device_subscribe(reader, "x/y/z");
    device_leave(reader);
    struct device *writer = device_new(site, "writer", NULL);
    for (int i = 0; i < 3; i++)
        device_publish(writer, "t/a", "x");
    EXPECT_EQ(read_session(site, "reader", "").filters.count, 3);

    struct mqtt_session_report report = read_session(site, "reader", "t/a");
    EXPECT_TEXT(report.cause, "offline");
    EXPECT(strstr(site->cluster->body, "has 1 queued message,"));
    EXPECT_EQ(report.filters.count, 2);
    for (size_t i = 0; i < report.filters.count; i++) {
        const struct mqtt_subscription_row *row = &report.filters.items[i];
        EXPECT_TEXT(row->note, slice_eq(row->info.filter, SLICE("t/a"))
                                   ? "matches"
                                   : "differs in upper and lower case");
    }
    EXPECT_TEXT(report.drops.items[MQTT_DROP_QUEUE_FULL].reason, "queue_full");
    EXPECT_EQ(report.drops.items[MQTT_DROP_QUEUE_FULL].count, 2);
    EXPECT_EQ(site_metric(site, A, "skylark_mqtt_dropped_messages_total", "queue_full"), 2);
    EXPECT_EQ(site_metric(site, A, "skylark_mqtt_limit_reached_total", "\"queued\""), 2);
    site_free(site);
}

TEST(mqtt_inspect, a_session_names_the_rocketmq_topic_of_an_mqtt_topic)
{
    struct site *site = site_new(site_start_brokers(2, NULL));
    struct managed *m = site->cluster;
    kinds_put_topic(m, B, "far", 1, "");
    device_new(site, "d", NULL);
    EXPECT_TEXT(read_session(site, "d", "t/1").store_topic, "t");
    EXPECT_EQ(
        managed_call(m, A, REQUEST_GET_MQTT_STATE, "view=session;clientId=d;mqttTopic=far/1", NULL),
        RESPONSE_SYSTEM_BUSY);
    sim_run_for(m->sim, 100);
    EXPECT_TEXT(read_session(site, "d", "far/1").store_topic, "far");
    EXPECT_TEXT(read_session(site, "d", "none/1").store_topic, "MQTT_DEFAULT");
    site_free(site);
}

TEST(mqtt_inspect, a_session_that_a_quota_holds_back_waits_for_the_quota)
{
    struct site *site = site_new(site_start_brokers(1, NULL));
    kinds_change(site->cluster, A, REQUEST_PUT_QUOTA, "",
                 "{'subject':'topic/t','limits':{'messagesOut':1}}");
    device_new(site, "reader", "t/p");
    for (int i = 0; i < 10; i++)
        site_produce(site, A, "x");
    struct mqtt_session_report report = read_session(site, "reader", "t/p");
    EXPECT_TEXT(report.cause, "quota_reached");
    EXPECT_TEXT(report.waits_for, "quota");
    site_free(site);
}

/* --- the broker --- */

TEST(mqtt_inspect, only_the_session_broker_has_the_metrics_of_clients)
{
    struct site *site = site_new(site_start_brokers(2, NULL));
    struct device *device = device_new(site, "d", "t/1");
    device_publish(device, "t/1", "a");
    device_publish(device, "t/2", "b");
    device_expect(device, "a ");
    EXPECT_EQ(site_metric(site, A, "skylark_mqtt_ready", ""), 1);
    EXPECT_EQ(site_metric(site, A, "skylark_mqtt_received_messages_total", "qos=\"1\""), 2);
    EXPECT_EQ(site_metric(site, A, "skylark_mqtt_sent_messages_total", "qos=\"1\""), 1);
    EXPECT_EQ(site_metric(site, B, "skylark_mqtt_ready", ""), -1);
    struct mqtt_broker_report other = site_status(site, B);
    EXPECT_EQ(other.state, MQTT_UNUSED);
    EXPECT_TEXT(other.reason, "");
    EXPECT_TEXT(other.session_broker, "broker-a");
    site_free(site);
}

TEST(mqtt_inspect, a_conflict_that_a_gateway_reports_is_shown_for_ten_seconds)
{
    struct site *site = site_new(site_start_brokers(1, NULL));
    device_new(site, "d", NULL);
    managed_do(site->cluster, A, REQUEST_MQTT_LOCATE, "", "{\"conflict\":\"a and b\"}");
    sim_run_for(site->cluster->sim, 9000);
    EXPECT_TEXT(site_status(site, A).conflict, "a and b");
    sim_run_for(site->cluster->sim, 2000);
    EXPECT_TEXT(site_status(site, A).conflict, "");
    site_free(site);
}

TEST(mqtt_inspect, a_kick_says_whether_the_client_was_connected)
{
    struct site *site = site_new(site_start_brokers(1, NULL));
    struct managed *m = site->cluster;
    struct device *device = device_new(site, "d", NULL);
    kinds_change(m, A, REQUEST_MQTT_KICK, "clientId=d", NULL);
    assert_string_equal(m->body, "{\"wasConnected\":true}");
    EXPECT(!device->is_accepted);
    managed_do(m, A, REQUEST_MQTT_KICK, "clientId=d;discard=true", NULL);
    assert_string_equal(m->body, "{\"wasConnected\":false}");
    EXPECT_EQ(managed_call(m, A, REQUEST_MQTT_KICK, "clientId=d", NULL), RESPONSE_QUERY_NOT_FOUND);
    site_free(site);
}

TEST(mqtt_inspect, a_kick_that_is_not_durable_fails_after_five_seconds)
{
    static const char *const settings[] = {"flushDiskType=SYNC_FLUSH", NULL};
    struct site *site = site_new(site_start_brokers(1, settings));
    struct managed *m = site->cluster;
    device_new(site, "d", NULL);
    sim_process_delay_work(site_flow(site, A)->process, 8000);
    int64_t begun_ms = sim_now_ms(m->sim);
    EXPECT_EQ(managed_call(m, A, REQUEST_MQTT_KICK, "clientId=d;discard=true", NULL),
              RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_EQ((sim_now_ms(m->sim) - begun_ms + 500) / 1000, 5);
    site_free(site);
}
