#include "mqtt/protocol/replies.h"

#include "mqtt/run.h"

/* It precedes the packet in client->replies, unaligned. */
struct __attribute__((packed)) reply {
    uint64_t ticket;
    uint32_t size;
    bool ends_publish; /* The client may then send another one (5.0 section 4.9). */
};

static void write_reply(struct mqtt_client *client, struct slice packet, bool ends_publish)
{
    if (ends_publish && client->unanswered) client->unanswered--;
    client->engine->host->write(client->conn, packet, SLICE(""));
}

static bool add_reply(struct mqtt_client *client, struct slice packet, uint64_t ticket,
                      bool ends_publish)
{
    if (rarely(packet.n > client->max_packet_bytes)) return false;
    if (!client->conn) return true;
    if (!client->replies.n && ticket_is_confirmed(client->engine, ticket)) {
        write_reply(client, packet, ends_publish);
        return true;
    }
    struct reply reply = {ticket, (uint32_t)packet.n, ends_publish};
    buf_put(&client->replies, &reply, sizeof reply);
    buf_put_slice(&client->replies, packet);
    client_await_confirmation(client);
    return true;
}

bool mqtt_reply(struct mqtt_client *client, struct mqtt_packet *packet, uint64_t ticket)
{
    struct buf *encoded = &client->engine->packet;
    packet->version = client->version;
    buf_clear(encoded);
    mqtt_packet_encode(packet, encoded);
    return add_reply(client, buf_slice(encoded), ticket, false);
}

void mqtt_reply_ack(struct mqtt_client *client, enum mqtt_type type, uint16_t packet_id, int reason,
                    uint64_t ticket)
{
    uint8_t encoded[MQTT_ACK_MAX_BYTES];
    size_t size = mqtt_ack_encode(type, client->version, packet_id, reason, encoded);
    bool ends_publish = type == MQTT_PUBREC ? mqtt_reason_is_failure(reason) : type != MQTT_PUBREL;
    add_reply(client, slice_of(encoded, size), ticket, ends_publish);
}

void mqtt_reply_refusal(struct mqtt_client *client, enum mqtt_type type,
                        struct mqtt_verdict verdict)
{
    if (client->version != MQTT_V5 &&
        (type == MQTT_DISCONNECT || mqtt_reason_to_return_code(verdict.reason) < 0))
        return;
    struct mqtt_packet packet = {.type = type, .reason = MQTT_UNSPECIFIED_ERROR};
    if (mqtt_reason_is_allowed(verdict.reason, type)) packet.reason = (uint8_t)verdict.reason;
    struct buf *block = &client->engine->properties;
    buf_clear(block);
    mqtt_property_put_bytes(block, MQTT_PROP_REASON_STRING, slice_text(verdict.text));
    packet.properties.block = buf_slice(block);
    if (mqtt_reply(client, &packet, 0)) return;
    packet.properties.block = SLICE(""); /* [MQTT-3.2.2-19] [MQTT-3.14.2-3] */
    mqtt_reply(client, &packet, 0);
}

void mqtt_replies_flush(struct mqtt_client *client)
{
    struct buf *replies = &client->replies;
    size_t done = 0;
    while (done < replies->n) {
        const struct reply *reply = (const struct reply *)(replies->p + done);
        if (!ticket_is_confirmed(client->engine, reply->ticket)) {
            client_await_confirmation(client);
            break;
        }
        write_reply(client, slice_of(reply + 1, reply->size), reply->ends_publish);
        done += sizeof *reply + reply->size;
    }
    if (!done) return;
    replies->n -= done;
    memmove(replies->p, replies->p + done, replies->n);
}
