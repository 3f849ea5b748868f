/* A device's connections and sessions. */
#include "sim/mqtt/device.h"

#include "base/log.h"
#include "sim/mqtt/counts.h"

#include <stdio.h>

enum {
    SESSION_EXPIRY_S = 3600,
    RETRY_MAX_MS = 150,
    WILLS_END = MESSAGES_MAX / 2, /* Endless reconnects must leave numbers for the publishes. */
};

const char *const gateway_ips[GATEWAYS] = {"10.0.2.1", "10.0.2.2"};

uint32_t device_draw(struct device *device, uint32_t limit)
{
    return random_below(sim_random(device->sim), limit);
}

void device_fail(struct device *device, const char *rule, const char *problem, int packet_id)
{
    ledger_fail(device->oracle->ledger, "%s: device %d: %s (packet id %d)", rule, device->index,
                problem, packet_id);
}

static void trace(const struct device *device, const char *direction, const struct mqtt_packet *p)
{
    if (!log_enabled(LOG_INFO)) return;
    const struct mqtt_publish *publish = p->type == MQTT_PUBLISH ? &p->publish : NULL;
    struct slice payload = publish ? publish->payload : SLICE("");
    char details[80] = "";
    if (publish)
        snprintf(details, sizeof details, " message=%u qos=%d dup=%d retain=%d topic=%.*s",
                 payload.n >= 4 ? get_be32(payload.p) : 0, publish->qos, publish->dup,
                 publish->retain, SLICE_ARG(publish->topic));
    log_info("sim.device %d %s %s id=%d reason=%#x%s", device->index, direction,
             mqtt_type_name(p->type), p->packet_id, p->reason, details);
}

void device_send(struct device *device, struct mqtt_packet *packet)
{
    packet->version = device->version;
    trace(device, "->", packet);
    wire_send(device->connection.wire, packet);
}

/* --- the end of a connection --- */

static void begin_session(struct device *device, bool is_transient)
{
    device->session = (struct device_session){
        .is_transient = is_transient,
        .stream = ++device->oracle->streams,
    };
}

/* A CONNECT with Clean Start that got no answer may still arrive, and would rightly discard a later
 * session. So the device goes on under another client id. */
static void change_client_id(struct device *device)
{
    device->generation++;
    for (int i = 0; i < WIRES; i++)
        wire_close(&device->wires[i]);
}

static void forget_connection(struct device *device, bool will_is_due, int64_t pause_ms)
{
    struct device_connection *connection = &device->connection;
    log_info("sim.device %d has no connection", device->index);
    if (connection->will && connection->is_accepted && will_is_due && !connection->has_will_delay)
        connection->will->fate = MUST_BE_STORED;
    if (connection->has_clean_start && !connection->is_accepted) change_client_id(device);
    if (device->session.is_transient) {
        oracle_session_ended(device->oracle, device->index);
        begin_session(device, true);
    }
    buf_done(&connection->acks);
    *connection = (struct device_connection){.wire = NULL};
    timer_stop(&device->loop->tasks, &device->send_acks);
    timer_stop(&device->loop->tasks, &device->resume_reading);
    timer_start(&device->loop->tasks, &device->reconnect, pause_ms);
}

static void on_ended(void *ctx)
{
    forget_connection(ctx, true, device_draw(ctx, RETRY_MAX_MS));
}

void device_leave(struct device *device, enum device_exit exit, int64_t pause_ms)
{
    struct wire *wire = device->connection.wire;
    if (!wire) return;
    if (!device->connection.is_accepted) exit = EXIT_DROP;
    if (exit == EXIT_WITH_WILL && device->version != MQTT_V5) exit = EXIT_DROP;
    if (exit == EXIT_DISCONNECT || exit == EXIT_WITH_WILL) {
        uint8_t reason = exit == EXIT_WITH_WILL ? MQTT_DISCONNECT_WITH_WILL : MQTT_SUCCESS;
        device_send(device, &(struct mqtt_packet){.type = MQTT_DISCONNECT, .reason = reason});
    }
    if (exit == EXIT_DROP) {
        wire_close(wire);
    } else {
        wire_abandon(wire);
    }
    mqtt_count(COUNT_TAKEOVERS, exit == EXIT_ABANDON);
    forget_connection(device, exit != EXIT_DISCONNECT, pause_ms);
}

void device_reset(struct device *device, bool is_transient)
{
    /* Only an accepted connection shows that the server has dropped the session before this one. */
    if (!device->connection.is_accepted) return;
    device_leave(device, device_draw(device, EXIT_WITH_WILL + 1), device_draw(device, 10));
    oracle_session_ended(device->oracle, device->index);
    bool can_clean = is_transient || device->version == MQTT_V5 || device->session.is_transient;
    if (!can_clean) change_client_id(device); /* 3.1.1 cannot begin a persistent session anew. */
    begin_session(device, is_transient);
}

/* --- the start of a connection --- */

static void add_will(struct device *device, struct mqtt_connect *connect, struct buf *properties)
{
    struct note draft = {.is_will = true, .is_sent_once = true};
    draft.topic = (int)device_draw(device, TOPICS);
    draft.qos = (uint8_t)device_draw(device, 3);
    draft.retain = device_draw(device, 30) == 0;
    struct note *will = device->connection.will = oracle_add(device->oracle, &draft);
    device->connection.has_will_delay = device->version == MQTT_V5 && device_draw(device, 4) == 0;
    if (device->connection.has_will_delay)
        mqtt_property_put_number(properties, MQTT_PROP_WILL_DELAY, WILL_DELAY_S);
    connect->has_will = true;
    connect->will = (struct mqtt_will){
        .topic = slice_text(oracle_topics[will->topic]),
        .payload = oracle_payload(device->oracle, will),
        .properties.block = buf_slice(properties),
        .qos = will->qos,
        .retain = will->retain,
    };
}

static void choose_habits(struct device *device, struct buf *properties)
{
    struct device_connection *connection = &device->connection;
    const struct device_session *session = &device->session;
    bool is_v5 = device->version == MQTT_V5, is_restless = device->mood == DEVICE_RESTLESS;
    connection->has_clean_start = session->is_transient;
    if (is_v5 && !session->is_established && device->oracle->sessions[device->index].group < 0)
        connection->has_clean_start = true;
    connection->has_keep_alive = is_restless && device_draw(device, 8) == 0;
    connection->ack_delay_ms = is_restless && device_draw(device, 2) ? device_draw(device, 150) : 0;
    connection->server_quota = UINT16_MAX;
    if (is_v5 && device_draw(device, 3)) {
        connection->server_quota = 1 + (int)device_draw(device, 4);
        mqtt_property_put_number(properties, MQTT_PROP_RECEIVE_MAXIMUM,
                                 (uint32_t)connection->server_quota);
    }
    if (!session->is_transient)
        mqtt_property_put_number(properties, MQTT_PROP_SESSION_EXPIRY, SESSION_EXPIRY_S);
}

static void send_connect(void *ctx)
{
    struct device *device = ctx;
    struct device_connection *connection = &device->connection;
    struct buf properties = BUF_EMPTY, will_properties = BUF_EMPTY;
    char id[32];
    snprintf(id, sizeof id, "d%d-%d", device->index, device->generation);
    choose_habits(device, &properties);
    struct mqtt_packet packet = {.type = MQTT_CONNECT, .properties.block = buf_slice(&properties)};
    packet.connect = (struct mqtt_connect){
        .client_id = slice_text(id),
        .user_name = device->user,
        .password = device->password,
        .clean_start = connection->has_clean_start,
        .keep_alive_s = connection->has_keep_alive,
    };
    if (device->mood != DEVICE_PLAIN && device->oracle->count < WILLS_END && device_draw(device, 2))
        add_will(device, &packet.connect, &will_properties);
    log_info("sim.device %d is %s level=%d clean=%d transient=%d quota=%d will=%d delay=%d",
             device->index, id, device->version, connection->has_clean_start,
             device->session.is_transient, connection->server_quota,
             connection->will ? connection->will->number : 0, connection->has_will_delay);
    device_send(device, &packet);
    buf_done(&properties);
    buf_done(&will_properties);
}

static void handle_connack(struct device *device, const struct mqtt_packet *packet)
{
    struct device_connection *connection = &device->connection;
    if (packet->reason) {
        device_leave(device, EXIT_DROP, device_draw(device, RETRY_MAX_MS));
        return;
    }
    if (connection->is_accepted) device_fail(device, "protocol", "a second CONNACK", 0);
    if (connection->has_clean_start && packet->session_present)
        device_fail(device, "protocol", "a session is present after Clean Start", 0);
    if (device->session.is_established && !packet->session_present)
        device_fail(device, "lost", "the session is gone", 0);
    mqtt_count(COUNT_RESUMED, device->session.is_established);
    device->session.is_established = connection->is_accepted = true;
    uint32_t most = mqtt_property_number(&packet->properties, MQTT_PROP_RECEIVE_MAXIMUM, 4);
    connection->window = most < WINDOW_MAX ? (int)most : WINDOW_MAX;
    device_resend(device);
}

static void handle_disconnect(struct device *device, const struct mqtt_packet *packet)
{
    if (packet->reason == MQTT_MALFORMED_PACKET || packet->reason == MQTT_PROTOCOL_ERROR ||
        packet->reason == MQTT_RECEIVE_MAXIMUM_EXCEEDED)
        device_fail(device, "protocol", "the server blames a correct client", 0);
    device_leave(device, EXIT_DROP, device_draw(device, RETRY_MAX_MS));
}

static void on_packet(void *ctx, struct slice bytes)
{
    struct device *device = ctx;
    struct mqtt_packet packet;
    if (mqtt_packet_decode(bytes, device->version, MQTT_FROM_SERVER, &packet).reason) {
        device_fail(device, "protocol", "a malformed packet", 0);
        return;
    }
    trace(device, "<-", &packet);
    if (packet.type == MQTT_CONNACK) {
        handle_connack(device, &packet);
    } else if (!device->connection.is_accepted) {
        device_fail(device, "protocol", "a packet before CONNACK", packet.packet_id);
    } else if (packet.type == MQTT_DISCONNECT) {
        handle_disconnect(device, &packet);
    } else {
        device_handle(device, &packet);
    }
}

static void reconnect(void *ctx)
{
    static const struct wire_events events = {send_connect, on_packet, on_ended};
    struct device *device = ctx;
    if (device->mood == DEVICE_OFF || device->connection.wire) return;
    struct wire *wire = device->wires;
    while (wire < device->wires + WIRES - 1 && wire_is_open(wire))
        wire++;
    device->connection.wire = wire;
    wire_open(wire, device->loop, gateway_ips[device_draw(device, GATEWAYS)], &events, device);
}

void device_set_mood(struct device *device, enum device_mood mood)
{
    device->mood = mood;
    timer_start(&device->loop->tasks, &device->reconnect, device_draw(device, 10));
}

/* --- the rest --- */

static void resume_reading(void *ctx)
{
    struct device *device = ctx;
    stream_pause(device->connection.wire->stream, false);
}

void device_pause_reading(struct device *device, int64_t ms)
{
    if (!device->connection.is_accepted) return;
    stream_pause(device->connection.wire->stream, true);
    timer_start(&device->loop->tasks, &device->resume_reading, ms);
}

const char *device_unfinished(const struct device *device)
{
    const struct device_connection *connection = &device->connection;
    if (!connection->is_accepted) return "CONNACK";
    if (connection->has_keep_alive) return "its keep-alive to expire";
    if (device->session.outbound_count) return "the acknowledgement of a publish";
    if (device->session.inbound_count) return "PUBREL";
    if (connection->acks.n || device->resume_reading.armed) return "its own timer";
    for (int filter = 0; filter < FILTERS; filter++)
        if (device->session.awaits_reply[filter]) return "SUBACK or UNSUBACK";
    for (const struct wire *old = device->wires; old < device->wires + WIRES; old++)
        if (old != connection->wire && wire_is_open(old)) return "an old connection to end";
    return NULL;
}

void device_init(struct device *device, int index, struct oracle *oracle, struct loop *loop)
{
    *device = (struct device){
        .index = index,
        .oracle = oracle,
        .sim = oracle->ledger->sim,
        .loop = loop,
    };
    device->version = device_draw(device, 2) ? MQTT_V5 : MQTT_V311;
    begin_session(device, index == AUDITOR || oracle->sessions[index].is_visitor);
    timer_init(&device->reconnect, reconnect, device);
    timer_init(&device->send_acks, device_send_acks, device);
    timer_init(&device->resume_reading, resume_reading, device);
}

void device_done(struct device *device)
{
    timer_stop(&device->loop->tasks, &device->reconnect);
    timer_stop(&device->loop->tasks, &device->send_acks);
    timer_stop(&device->loop->tasks, &device->resume_reading);
    for (int i = 0; i < WIRES; i++)
        wire_done(&device->wires[i]);
    buf_done(&device->connection.acks);
}
