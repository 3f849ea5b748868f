/* peer_kit.c: the clients of a rig. */
#include "mqtt/test/peer_kit.h"

#include "mqtt/test/rig_kit.h"

#include <assert.h>

static void show_publish(struct peer *peer, const struct mqtt_packet *packet)
{
    const struct mqtt_publish *publish = &packet->publish;
    buf_printf(&peer->got, "%.*s=", SLICE_ARG(publish->topic));
    buf_put_slice(&peer->got, publish->payload);
    buf_printf(&peer->got, " q%d%s%s", publish->qos, publish->dup ? " dup" : "",
               publish->retain ? " retain" : "");
    struct mqtt_property property;
    for (struct slice rest = packet->properties.block; mqtt_property_next(&rest, &property);) {
        if (property.id == MQTT_PROP_SUBSCRIPTION_ID)
            buf_printf(&peer->got, " id=%u", property.number);
        if (property.id == MQTT_PROP_MESSAGE_EXPIRY)
            buf_printf(&peer->got, " expiry=%u", property.number);
    }
    if (publish->qos) peer->last_id = packet->packet_id;
    peer->publishes++;
}

static void show_reply(struct peer *peer, const struct mqtt_packet *packet)
{
    buf_put_text(&peer->got, mqtt_type_name(packet->type));
    if (packet->type == MQTT_PUBREL) peer->release_id = packet->packet_id;
    if (packet->session_present) buf_put_text(&peer->got, " present");
    bool has_list = packet->type == MQTT_SUBACK || packet->type == MQTT_UNSUBACK;
    struct slice reasons = has_list ? packet->reasons : slice_of(&packet->reason, 1);
    if (reasons.n == 1 && !reasons.p[0]) return;
    for (size_t i = 0; i < reasons.n; i++)
        buf_printf(&peer->got, " %02X", reasons.p[i]);
}

static void separate(struct peer *peer)
{
    assert(peer->client);
    if (peer->got.n) buf_put_text(&peer->got, "; ");
}

void peer_on_write(void *conn, struct slice head, struct slice payload)
{
    struct peer *peer = conn;
    struct buf bytes = BUF_EMPTY;
    buf_put_slice(&bytes, head);
    buf_put_slice(&bytes, payload);
    if (mqtt_frame_type(head) == MQTT_CONNACK) peer->version = head.n > 4 ? MQTT_V5 : MQTT_V311;
    struct mqtt_packet packet;
    struct mqtt_verdict verdict =
        mqtt_packet_decode(buf_slice(&bytes), peer->version, MQTT_FROM_SERVER, &packet);
    assert(!verdict.reason && peer->has_connack == (packet.type != MQTT_CONNACK));
    peer->has_connack = true;
    separate(peer);
    if (packet.type == MQTT_PUBLISH) {
        show_publish(peer, &packet);
    } else {
        show_reply(peer, &packet);
    }
    buf_clear(&peer->properties);
    buf_put_slice(&peer->properties, packet.properties.block);
    buf_done(&bytes);
}

bool peer_on_can_write(void *conn)
{
    const struct peer *peer = conn;
    assert(peer->client);
    return !peer->is_blocked;
}

void peer_on_consumed(void *conn, size_t bytes)
{
    struct peer *peer = conn;
    peer->unconsumed -= (int64_t)bytes;
    assert(peer->client && peer->unconsumed >= 0);
}

void peer_on_close(void *conn)
{
    struct peer *peer = conn;
    separate(peer);
    buf_put_text(&peer->got, "closed");
    peer->client = NULL;
}

void peer_lose(struct peer *peer)
{
    struct mqtt_client *client = peer->client;
    peer->client = NULL;
    if (client) mqtt_client_lost(client);
}

void peer_open(struct peer *peer)
{
    peer_lose(peer);
    peer->is_blocked = peer->has_connack = false;
    peer->unconsumed = 0;
    peer->client = mqtt_client_open(peer->rig->engine, peer, &(struct addr){.ip = {10, 0, 0, 1}});
}

void peer_unblock(struct peer *peer)
{
    peer->is_blocked = false;
    if (peer->client) mqtt_client_writable(peer->client);
}

void peer_send_bytes(struct peer *peer, struct slice bytes)
{
    peer->unconsumed += (int64_t)bytes.n;
    if (peer->client) mqtt_client_input(peer->client, bytes);
}

void peer_send(struct peer *peer, struct mqtt_packet packet)
{
    if (!peer->client) return;
    struct buf bytes = BUF_EMPTY;
    packet.version = peer->version;
    mqtt_packet_encode(&packet, &bytes);
    peer_send_bytes(peer, buf_slice(&bytes));
    buf_done(&bytes);
}

static void put_if_set(struct buf *block, enum mqtt_property_id id, uint32_t number)
{
    if (number) mqtt_property_put_number(block, id, number);
}

void peer_connect(struct peer *peer, const char *client_id, struct hello hello)
{
    peer_open(peer);
    peer->version = hello.v311 ? MQTT_V311 : MQTT_V5;
    struct buf block = BUF_EMPTY, will_block = BUF_EMPTY;
    put_if_set(&block, MQTT_PROP_SESSION_EXPIRY, hello.expiry_s);
    put_if_set(&block, MQTT_PROP_RECEIVE_MAXIMUM, hello.receive_max);
    put_if_set(&block, MQTT_PROP_MAXIMUM_PACKET_SIZE, hello.max_packet_bytes);
    put_if_set(&will_block, MQTT_PROP_WILL_DELAY, hello.will_delay_s);
    struct mqtt_connect connect = {
        .client_id = slice_text(client_id),
        .user_name = slice_text(hello.user),
        .keep_alive_s = hello.keep_alive_s,
        .clean_start = hello.clean,
        .has_will = hello.will_topic != NULL,
    };
    if (connect.has_will)
        connect.will = (struct mqtt_will){slice_text(hello.will_topic), SLICE("gone"),
                                          .properties.block = buf_slice(&will_block), .qos = 1};
    peer_send(peer, (struct mqtt_packet){.type = MQTT_CONNECT,
                                         .properties.block = buf_slice(&block),
                                         .connect = connect});
    buf_done(&block);
    buf_done(&will_block);
}

void peer_subscribe(struct peer *peer, struct mqtt_subscribe_entry entry, uint32_t identifier)
{
    struct buf block = BUF_EMPTY, filters = BUF_EMPTY;
    put_if_set(&block, MQTT_PROP_SUBSCRIPTION_ID, identifier);
    mqtt_subscription_put(&filters, &entry);
    peer_send(peer, (struct mqtt_packet){.type = MQTT_SUBSCRIBE,
                                         .packet_id = 1,
                                         .properties.block = buf_slice(&block),
                                         .filters = buf_slice(&filters)});
    buf_done(&block);
    buf_done(&filters);
}

void peer_unsubscribe(struct peer *peer, const char *filter)
{
    struct buf filters = BUF_EMPTY;
    mqtt_unsubscription_put(&filters, slice_text(filter));
    peer_send(peer, (struct mqtt_packet){
                        .type = MQTT_UNSUBSCRIBE, .packet_id = 1, .filters = buf_slice(&filters)});
    buf_done(&filters);
}

void peer_publish(struct peer *peer, const char *topic, const char *payload, int qos,
                  uint16_t packet_id, bool retain)
{
    struct mqtt_publish publish = {slice_text(topic), slice_text(payload), (uint8_t)qos, retain};
    peer_send(peer, (struct mqtt_packet){.type = MQTT_PUBLISH,
                                         .packet_id = qos ? packet_id : 0,
                                         .publish = publish});
}

void peer_ack(struct peer *peer, enum mqtt_type type, uint16_t packet_id)
{
    peer_send(peer, (struct mqtt_packet){.type = type, .packet_id = packet_id});
}

struct slice peer_got(struct peer *peer)
{
    rig_settle(peer->rig);
    buf_clear(&peer->shown);
    buf_put_slice(&peer->shown, buf_slice(&peer->got));
    buf_clear(&peer->got);
    return peer->shown.n ? buf_slice(&peer->shown) : SLICE("");
}
