#include "flow/mqtt/mqtt_kit.h"

#include "base/metrics/metric_text.h"
#include "broker/cluster_client.h"
#include "broker/mqtt/inspect/inspect.h"
#include "codec/mqtt/cluster/move.h"
#include "mqtt_gateway/mqtt_gateway.h"

#include <stdio.h>
#include <stdlib.h>

enum { WAIT_MS = 60000, POLL_MS = 100 };

/* --- the site --- */

static void start_gateway(struct site *site)
{
    site->process = sim_process_new(site->cluster->sim, GATEWAY_IP);
    site->loop = sim_loop_new(site->process);
    struct gateway_options options = {.loop = site->loop,
                                      .config = &site->config,
                                      .at = {.port = GATEWAY_PORT},
                                      .namesrv_addr = MANAGED_NAMESRV_IP ":9876"};
    EXPECT_OK(gateway_new(&options, &site->gateway));
}

static void kill_gateway(struct site *site)
{
    sim_process_kill(site->process);
    gateway_free(site->gateway);
}

void site_restart_gateway(struct site *site)
{
    kill_gateway(site);
    start_gateway(site);
}

struct site *site_new(struct managed *m)
{
    return site_new_with(m, "");
}

struct site *site_new_with(struct managed *m, const char *settings)
{
    struct site *site = must_zero(sizeof *site);
    site->cluster = m;
    config_init(&site->config, CONFIG_PROXY);
    EXPECT_OK(config_set(&site->config, SLICE("mqttBrokerName"), SLICE("broker-a")));
    EXPECT_OK(config_load(&site->config, slice_text(settings), "settings"));
    start_gateway(site);
    return site;
}

void site_free(struct site *site)
{
    for (size_t i = 0; i < site->device_count; i++) {
        wire_done(&site->devices[i].wire);
        buf_done(&site->devices[i].payloads);
        buf_done(&site->devices[i].reply);
    }
    kill_gateway(site);
    managed_free(site->cluster);
    config_done(&site->config);
    free(site);
}

struct managed *site_start_brokers(int count, const char *const *settings)
{
    struct managed *m = managed_new(0, 1, settings);
    for (int group = 0; group < count; group++) {
        managed_start_alone(m->replicas[group]);
        kinds_put_topic(m, group, "t", 1, "");
    }
    return m;
}

struct site *site_new_secure(const char *settings)
{
#define INNER_USER                                                                                 \
    "innerClientAuthenticationCredentials={\"accessKey\":\"inner\",\"secretKey\":\"s\"}"
    static const char *const secure[] = {"authenticationEnabled=true", "authorizationEnabled=true",
                                         ROOT_USER, INNER_USER, NULL};
    char text[256];
    struct managed *m = managed_new(0, 1, secure);
    m->user = "root";
    managed_start_alone(m->replicas[A]);
    kinds_put_topic(m, A, "t", 1, "");
    snprintf(text, sizeof text, INNER_USER "\n%s", settings);
    return site_new_with(m, text);
}

struct flow *site_flow(struct site *site, int group)
{
    return &site->cluster->replicas[group][0].flow;
}

void site_restart_broker(struct site *site, int group)
{
    managed_kill(site->cluster, group);
    managed_start_alone(site->cluster->replicas[group]);
}

void site_corrupt_log(struct site *site, int group, const char *text)
{
    struct sim_fs *disk = site_flow(site, group)->disk;
    sim_fs_warm(disk);
    struct slice log = sim_fs_peek(disk, FIRST_LOG_FILE);
    EXPECT(log.n);
    const uint8_t *found = memmem(log.p, log.n, text, strlen(text));
    EXPECT(found);
    sim_fs_flip(disk, FIRST_LOG_FILE, found - log.p, 1);
}

struct mqtt_broker_report site_status(struct site *site, int group)
{
    struct managed *m = site->cluster;
    struct mqtt_broker_report report;
    managed_do(m, group, REQUEST_GET_MQTT_STATE, "", NULL);
    struct slice body = arena_copy(&m->names.arena, slice_text(m->body));
    EXPECT_OK(bean_decode(&mqtt_broker_report_bean, body, &m->names.arena, "report", &report));
    return report;
}

int64_t site_metric(struct site *site, int group, const char *name, const char *label)
{
    struct metric_page page = METRIC_PAGE_EMPTY;
    struct buf text = BUF_EMPTY;
    int64_t value = -1;
    mqtt_put_metrics(site_flow(site, group)->broker, &page);
    metric_page_write(&page, &text);
    for (struct slice rest = buf_slice(&text), line; rest.n && slice_split(&rest, '\n', &line);) {
        char *sample = must_dup(line);
        bool has_name =
            strcspn(sample, "{ ") == strlen(name) && slice_starts(line, slice_text(name));
        if (has_name && strstr(sample, label)) value = strtoll(strrchr(sample, ' '), NULL, 10);
        free(sample);
    }
    metric_page_done(&page);
    buf_done(&text);
    return value;
}

static void change_drain(struct site *site, int group, const char *cancel)
{
    char fields[80];
    snprintf(fields, sizeof fields, "name=broker-%c;routePollMillis=100;cancel=%s", 'a' + group,
             cancel);
    managed_do(site->cluster, group, REQUEST_DRAIN_BROKER_GROUP, fields, NULL);
}

void site_drain(struct site *site, int group)
{
    change_drain(site, group, "false");
}

void site_cancel_drain(struct site *site, int group)
{
    change_drain(site, group, "true");
}

static enum point reached;

void __real_broker_ask_sibling(struct broker *b, struct slice name, const struct rpc_request *r);
void __wrap_broker_ask_sibling(struct broker *b, struct slice name, const struct rpc_request *r);

void __wrap_broker_ask_sibling(struct broker *b, struct slice name, const struct rpc_request *r)
{
    if (r->code == REQUEST_MQTT_HAND_OVER) reached = HAND_OVER;
    if (r->code == REQUEST_MQTT_COPY && r->body.n)
        reached = r->body.p[0] == MQTT_COPY_JOURNAL ? CHECKPOINT : MESSAGES;
    __real_broker_ask_sibling(b, name, r);
}

static bool has_reached(void *point)
{
    return reached >= *(enum point *)point;
}

void site_drain_until(struct site *site, enum point point)
{
    reached = NOTHING;
    site_drain(site, A);
    EXPECT(sim_run_until(site->cluster->sim, has_reached, &point, 30000));
}

struct drain_blocker site_blocker(struct site *site, int group, const char *kind)
{
    struct managed *m = site->cluster;
    struct drain_report report;
    managed_do(m, group, REQUEST_GET_DRAIN_STATUS, "", NULL);
    struct slice body = arena_copy(&m->names.arena, slice_text(m->body));
    EXPECT_OK(bean_decode(&drain_report_bean, body, &m->names.arena, "report", &report));
    for (size_t i = 0; i < report.blockers.count; i++) {
        if (slice_eq(report.blockers.items[i].kind, slice_text(kind)))
            return report.blockers.items[i];
    }
    return (struct drain_blocker){.count = 0};
}

void site_await_no_blocker(struct site *site, int group)
{
    struct managed *m = site->cluster;
    for (int waited_ms = 0;
         managed_call(m, group, REQUEST_GET_DRAIN_STATUS, "", NULL) || strstr(m->body, "\"mqtt_");
         waited_ms += POLL_MS) {
        if (waited_ms > WAIT_MS) fail_msg("%s%s", m->remark, m->body);
        sim_run_for(m->sim, POLL_MS);
    }
}

void site_produce(struct site *site, int group, const char *payload)
{
    struct flow *f = site_flow(site, group);
    if (!f->broker) f = managed_flow(site->cluster, group);
    struct sent sent = flow_send(f, "t", 0, "originMqttTopic=t/p", payload);
    if (sent.code) fail_msg("%s", sent.remark);
}

/* --- clients --- */

static enum mqtt_version version_of(const struct device *device)
{
    if (device->is_v31) return MQTT_V31;
    return device->is_v5 ? MQTT_V5 : MQTT_V311;
}

static void send_packet(struct device *device, struct mqtt_packet packet)
{
    packet.version = version_of(device);
    EXPECT(device->wire.stream);
    wire_send(&device->wire, &packet);
}

static void on_opened(void *ctx)
{
    struct device *device = ctx;
    struct mqtt_connect connect = {.client_id = slice_text(device->id),
                                   .clean_start = device->is_clean,
                                   .has_will = device->will != NULL};
    char password[64];
    if (device->user) {
        snprintf(password, sizeof password, "%s-secret", device->user);
        connect.user_name = slice_text(device->user);
        connect.password = slice_text(device->password ? device->password : password);
    }
    if (device->will)
        connect.will = (struct mqtt_will){SLICE("wills"), slice_text(device->will), .qos = 1};
    struct buf properties = BUF_EMPTY;
    if (!device->is_clean) mqtt_property_put_number(&properties, MQTT_PROP_SESSION_EXPIRY, 3600);
    send_packet(device, (struct mqtt_packet){MQTT_CONNECT, .connect = connect,
                                             .properties.block = buf_slice(&properties)});
    buf_done(&properties);
}

static void on_packet(void *ctx, struct slice bytes)
{
    struct device *device = ctx;
    struct mqtt_packet packet;
    EXPECT_EQ(mqtt_packet_decode(bytes, version_of(device), MQTT_FROM_SERVER, &packet).reason, 0);
    struct mqtt_packet answer = {.packet_id = packet.packet_id};
    if (packet.type == MQTT_PUBLISH) {
        buf_printf(&device->payloads, "%.*s ", SLICE_ARG(packet.publish.payload));
        answer.type = packet.publish.qos == 2 ? MQTT_PUBREC : MQTT_PUBACK;
    } else if (packet.type == MQTT_PUBREL) {
        answer.type = MQTT_PUBCOMP;
    } else if (packet.type != MQTT_PUBCOMP) {
        device->replies++;
        device->reason = packet.reason;
        buf_clear(&device->reply);
        buf_put_slice(&device->reply, bytes);
    }
    if (packet.type == MQTT_PUBREC) answer.type = MQTT_PUBREL;
    if (packet.type == MQTT_CONNACK) {
        device->is_accepted = !packet.reason;
        device->has_session = packet.session_present;
    }
    if (answer.type && !device->is_mute) send_packet(device, answer);
}

static void on_ended(void *ctx)
{
    ((struct device *)ctx)->is_accepted = false;
}

static bool has_reply(void *ctx)
{
    const struct device *device = ctx;
    return device->replies || !wire_is_open(&device->wire);
}

static bool await_reply(struct device *device)
{
    device->replies = 0;
    EXPECT(sim_run_until(device->site->cluster->sim, has_reply, device, WAIT_MS));
    return device->is_accepted;
}

int device_try_connect(struct device *device)
{
    static const struct wire_events events = {on_opened, on_packet, on_ended};
    wire_open(&device->wire, device->site->cluster->client_loop, GATEWAY_IP, &events, device);
    await_reply(device);
    return device->replies ? device->reason : -1;
}

void device_connect(struct device *device)
{
    struct managed *m = device->site->cluster;
    for (int64_t end_ms = sim_now_ms(m->sim) + WAIT_MS;; sim_run_for(m->sim, POLL_MS)) {
        EXPECT(sim_now_ms(m->sim) < end_ms);
        if (device_try_connect(device) == MQTT_SUCCESS && device->is_accepted) return;
    }
}

struct device *device_add(struct site *site, struct device settings)
{
    EXPECT(site->device_count < SITE_DEVICES_MAX);
    struct device *device = &site->devices[site->device_count++];
    *device = settings;
    device->site = site;
    return device;
}

struct device *device_new(struct site *site, const char *id, const char *filter)
{
    struct device *device = device_add(site, (struct device){.id = id});
    device_connect(device);
    if (filter) device_subscribe(device, filter);
    return device;
}

struct device *device_log_in(struct site *site, const char *id, const char *user)
{
    struct device *device =
        device_add(site, (struct device){.id = id, .is_v5 = true, .user = user});
    device_connect(device);
    return device;
}

void device_subscribe(struct device *device, const char *filter)
{
    struct buf filters = BUF_EMPTY;
    mqtt_subscription_put(&filters, &(struct mqtt_subscribe_entry){slice_text(filter), 2});
    send_packet(device, (struct mqtt_packet){MQTT_SUBSCRIBE, .packet_id = ++device->packet_id,
                                             .filters = buf_slice(&filters)});
    buf_done(&filters);
    EXPECT(await_reply(device));
}

void device_resume(struct device *device)
{
    device_connect(device);
    EXPECT(device->has_session);
}

void device_leave(struct device *device)
{
    wire_close(&device->wire);
    sim_run_for(device->site->cluster->sim, POLL_MS);
}

void device_begin(struct device *device, struct mqtt_publish publish)
{
    device->packet_id += !publish.dup;
    send_packet(device, (struct mqtt_packet){MQTT_PUBLISH, .packet_id = device->packet_id,
                                             .publish = publish});
}

void device_send(struct device *device, struct mqtt_publish publish)
{
    device_begin(device, publish);
    EXPECT(await_reply(device));
}

void device_publish(struct device *device, const char *topic, const char *payload)
{
    device_send(device, (struct mqtt_publish){slice_text(topic), slice_text(payload), 1});
}

void device_expect(struct device *device, const char *payloads)
{
    struct sim *sim = device->site->cluster->sim;
    for (int waited_ms = 0; waited_ms < WAIT_MS && device->payloads.n < strlen(payloads);
         waited_ms += POLL_MS)
        sim_run_for(sim, POLL_MS);
    sim_run_for(sim, 3 * POLL_MS);
    buf_put_u8(&device->payloads, 0);
    assert_string_equal((const char *)device->payloads.p, payloads);
    buf_clear(&device->payloads);
}
