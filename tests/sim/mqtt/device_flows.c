/* A device's publishes, subscriptions and receptions. */
#include "base/log.h"
#include "sim/mqtt/counts.h"
#include "sim/mqtt/device.h"

enum { FIRST_FILTER_PACKET_ID = 100, HELD_ACK_BYTES = 3 };

#define PROPERTY_NAME SLICE("origin")

static void send_ack(struct device *device, enum mqtt_type type, uint16_t packet_id)
{
    device_send(device, &(struct mqtt_packet){.type = type, .packet_id = packet_id});
}

/* --- publishing --- */

static void send_publish(struct device *device, const struct outbound *outbound, bool dup)
{
    const struct note *note = outbound->note;
    struct slice topic = slice_text(oracle_topics[note->topic]);
    struct buf properties = BUF_EMPTY;
    mqtt_property_put_user(&properties, PROPERTY_NAME, topic);
    struct mqtt_packet packet = {.type = MQTT_PUBLISH, .packet_id = outbound->packet_id};
    packet.properties.block = buf_slice(&properties);
    packet.publish = (struct mqtt_publish){
        .topic = topic,
        .payload = oracle_payload(device->oracle, note),
        .qos = note->qos,
        .retain = note->retain,
        .dup = dup,
    };
    device_send(device, &packet);
    buf_done(&properties);
}

static struct outbound *find_outbound(struct device_session *session, uint16_t packet_id)
{
    for (int i = 0; i < session->outbound_count; i++)
        if (session->outbound[i].packet_id == packet_id) return &session->outbound[i];
    return NULL;
}

void device_publish(struct device *device, struct note draft)
{
    struct device_session *session = &device->session;
    if (!device->connection.is_accepted || session->outbound_count >= device->connection.window)
        return;
    /* QoS 0 has no resend, so an old connection's publish may arrive after a new one's. */
    draft.stream = draft.qos ? session->stream : device->connection.stream;
    draft.is_sent_once = draft.qos != 1;
    draft.has_property = device->version == MQTT_V5;
    struct outbound outbound = {.note = oracle_add(device->oracle, &draft)};
    if (draft.qos) {
        do
            outbound.packet_id++;
        while (find_outbound(session, outbound.packet_id));
        session->outbound[session->outbound_count++] = outbound;
    }
    send_publish(device, &outbound, false);
}

static void remove_outbound(struct device_session *session, struct outbound *outbound)
{
    struct outbound *end = session->outbound + --session->outbound_count;
    memmove(outbound, outbound + 1, (size_t)(end - outbound) * sizeof *outbound);
}

static enum mqtt_type expected_reply(const struct outbound *outbound)
{
    if (outbound->note->qos == 1) return MQTT_PUBACK;
    return outbound->is_released ? MQTT_PUBCOMP : MQTT_PUBREC;
}

static void handle_publish_reply(struct device *device, const struct mqtt_packet *packet)
{
    struct outbound *outbound = find_outbound(&device->session, packet->packet_id);
    if (!outbound || packet->type != expected_reply(outbound)) {
        device_fail(device, "protocol", "an acknowledgement of nothing", packet->packet_id);
        return;
    }
    struct note *note = outbound->note;
    bool is_refused = packet->reason >= MQTT_UNSPECIFIED_ERROR;
    if (packet->type != MQTT_PUBCOMP && !is_refused) {
        oracle_acknowledged(device->oracle, note);
        mqtt_count(note->qos == 1 ? COUNT_ACKNOWLEDGED_QOS1 : COUNT_ACKNOWLEDGED_QOS2, 1);
    }
    if (packet->type == MQTT_PUBREC && is_refused) note->fate = MUST_NOT_BE_STORED;
    if (packet->type == MQTT_PUBREC && !is_refused) {
        outbound->is_released = true;
        send_ack(device, MQTT_PUBREL, packet->packet_id);
    } else {
        remove_outbound(&device->session, outbound);
    }
}

/* --- subscribing --- */

static const struct oracle_subscription *subscription_of(const struct device *device, int filter)
{
    return &device->oracle->sessions[device->index].subscriptions[filter];
}

static void send_filter(struct device *device, enum mqtt_type type, int filter, int qos)
{
    struct slice text = slice_text(oracle_filters[filter].text);
    struct buf filters = BUF_EMPTY;
    if (type == MQTT_SUBSCRIBE) {
        oracle_subscribing(device->oracle, device->index, filter, qos);
        mqtt_subscription_put(&filters,
                              &(struct mqtt_subscribe_entry){.filter = text, .qos = (uint8_t)qos});
    } else {
        oracle_unsubscribing(device->oracle, device->index, filter);
        mqtt_unsubscription_put(&filters, text);
    }
    log_info("sim.device %d names filter=%.*s qos=%d", device->index, SLICE_ARG(text), qos);
    device->session.awaits_reply[filter] = true;
    struct mqtt_packet packet = {.type = type, .filters = buf_slice(&filters)};
    packet.packet_id = (uint16_t)(FIRST_FILTER_PACKET_ID + filter);
    device_send(device, &packet);
    buf_done(&filters);
}

static bool can_change(const struct device *device, int filter)
{
    return device->connection.is_accepted && !device->session.awaits_reply[filter] &&
           oracle_may_subscribe(device->oracle, device->index, filter);
}

void device_subscribe(struct device *device, int filter, int qos)
{
    const struct oracle_subscription *old = subscription_of(device, filter);
    if (can_change(device, filter))
        send_filter(device, MQTT_SUBSCRIBE, filter, old->state == SUBSCRIBED ? old->qos : qos);
}

void device_unsubscribe(struct device *device, int filter)
{
    if (can_change(device, filter) && subscription_of(device, filter)->state == SUBSCRIBED)
        send_filter(device, MQTT_UNSUBSCRIBE, filter, 0);
}

static void handle_filter_reply(struct device *device, const struct mqtt_packet *packet)
{
    int filter = packet->packet_id - FIRST_FILTER_PACKET_ID;
    if (filter < 0 || filter >= FILTERS || !device->session.awaits_reply[filter] ||
        (packet->type == MQTT_UNSUBACK) !=
            (subscription_of(device, filter)->state == UNSUBSCRIBING)) {
        device_fail(device, "protocol", "a reply to no request", packet->packet_id);
        return;
    }
    if (packet->type == MQTT_SUBACK &&
        (packet->reasons.n != 1 || packet->reasons.p[0] != subscription_of(device, filter)->qos))
        device_fail(device, "protocol", "a subscription is not granted", packet->packet_id);
    device->session.awaits_reply[filter] = false;
    oracle_subscription_answered(device->oracle, device->index, filter);
}

void device_resend(struct device *device)
{
    struct device_session *session = &device->session;
    device->connection.stream = ++device->oracle->streams;
    for (int i = 0; i < session->outbound_count; i++) {
        const struct outbound *outbound = &session->outbound[i];
        if (outbound->is_released) {
            send_ack(device, MQTT_PUBREL, outbound->packet_id);
        } else {
            send_publish(device, outbound, true);
        }
        mqtt_count(outbound->is_released ? COUNT_RESENT_PUBREL : COUNT_RESENT_PUBLISH, 1);
    }
    for (int filter = 0; filter < FILTERS; filter++) {
        const struct oracle_subscription *subscription = subscription_of(device, filter);
        enum mqtt_type type =
            subscription->state == UNSUBSCRIBING ? MQTT_UNSUBSCRIBE : MQTT_SUBSCRIBE;
        if (session->awaits_reply[filter]) send_filter(device, type, filter, subscription->qos);
    }
}

/* --- receiving --- */

void device_send_acks(void *ctx)
{
    struct device *device = ctx;
    struct buf *acks = &device->connection.acks;
    for (size_t at = 0; at < acks->n; at += HELD_ACK_BYTES) {
        device->connection.server_quota += acks->p[at] != MQTT_PUBREC;
        send_ack(device, acks->p[at], get_be16(acks->p + at + 1));
    }
    buf_clear(acks);
}

static void acknowledge(struct device *device, enum mqtt_type type, uint16_t packet_id)
{
    struct device_connection *connection = &device->connection;
    buf_put_u8(&connection->acks, (uint8_t)type);
    buf_put_be16(&connection->acks, packet_id);
    if (!connection->ack_delay_ms || device->mood != DEVICE_RESTLESS) {
        device_send_acks(device);
    } else if (!device->send_acks.armed) {
        timer_start(&device->loop->tasks, &device->send_acks,
                    device_draw(device, connection->ack_delay_ms));
    }
}

static struct inbound *find_inbound(struct device_session *session, uint16_t packet_id)
{
    for (int i = 0; i < session->inbound_count; i++)
        if (session->inbound[i].packet_id == packet_id) return &session->inbound[i];
    return NULL;
}

static void check_property(struct device *device, const struct mqtt_packet *packet)
{
    struct slice rest = packet->properties.block;
    for (struct mqtt_property property; mqtt_property_next(&rest, &property);) {
        if (property.id == MQTT_PROP_USER && slice_eq(property.name, PROPERTY_NAME) &&
            slice_eq(property.value, packet->publish.topic))
            return;
    }
    device_fail(device, "wrong", "a user property is missing", packet->packet_id);
}

/* Returns whether the packet repeats a QoS 2 message that the application already has. */
static bool is_known_resend(struct device *device, const struct mqtt_packet *packet, int number)
{
    struct device_session *session = &device->session;
    const struct inbound *known = find_inbound(session, packet->packet_id);
    if (known && (packet->publish.qos != 2 || known->number != number))
        device_fail(device, "lost", "a packet id is reused before its PUBREL", packet->packet_id);
    if (known && !packet->publish.dup)
        device_fail(device, "protocol", "a resend lacks DUP", packet->packet_id);
    mqtt_count(COUNT_QOS2_RESENDS, known != NULL);
    if (known || packet->publish.qos != 2) return known;
    if (session->inbound_count == INBOUND_MAX) {
        device_fail(device, "protocol", "too many messages lack a PUBREL", packet->packet_id);
    } else {
        session->inbound[session->inbound_count++] = (struct inbound){packet->packet_id, number};
    }
    return false;
}

static void handle_publish(struct device *device, const struct mqtt_packet *packet)
{
    const struct mqtt_publish *publish = &packet->publish;
    struct note *note = oracle_identify(device->oracle, publish->topic, publish->payload);
    if (publish->qos && --device->connection.server_quota < 0)
        device_fail(device, "protocol", "Receive Maximum is exceeded", packet->packet_id);
    if (note && note->has_property && device->version == MQTT_V5) check_property(device, packet);
    if (!note && publish->retain)
        device_fail(device, "retained", "an empty message is retained", packet->packet_id);
    if (!is_known_resend(device, packet, note ? note->number : 0) && note)
        oracle_delivered(device->oracle, device->index, note, publish->qos, publish->retain);
    if (publish->qos)
        acknowledge(device, publish->qos == 1 ? MQTT_PUBACK : MQTT_PUBREC, packet->packet_id);
}

static void handle_pubrel(struct device *device, uint16_t packet_id)
{
    struct device_session *session = &device->session;
    struct inbound *inbound = find_inbound(session, packet_id);
    if (inbound) *inbound = session->inbound[--session->inbound_count];
    acknowledge(device, MQTT_PUBCOMP, packet_id);
}

void device_handle(struct device *device, const struct mqtt_packet *packet)
{
    if (packet->type == MQTT_PUBLISH) {
        handle_publish(device, packet);
    } else if (packet->type == MQTT_PUBREL) {
        handle_pubrel(device, packet->packet_id);
    } else if (packet->type == MQTT_SUBACK || packet->type == MQTT_UNSUBACK) {
        handle_filter_reply(device, packet);
    } else {
        handle_publish_reply(device, packet);
    }
}
