/* The broker's end of a link, with the test as the gateway: credit, windows and rejections. */
#include "flow/flow.h"

#include "broker/feature_table.h"
#include "broker/state.h"
#include "codec/mqtt/link/link.h"
#include "codec/mqtt/packet.h"

#include <stdio.h>
#include <stdlib.h>

enum { CONNS_MAX = 20, PAYLOAD_BYTES = 100000, TRANSIT_BYTES = 4 << 20 };

/* So many messages begin within the largest window. */
enum { WINDOW_MESSAGES = MQTT_LINK_OUTPUT_WINDOW_MAX_BYTES / PAYLOAD_BYTES + 1 };

struct link {
    struct flow *flow;
    struct caller *caller;
    struct mqtt_link_writer writer;
    bool withholds_credit; /* Of the link as a whole. */
    bool has_ended;
    size_t received_bytes;
    struct {
        size_t received_bytes, credit_bytes;
        bool is_closed;
    } conns[CONNS_MAX];
};

static void send_batch(void *ctx, struct slice batch)
{
    caller_oneway(((struct link *)ctx)->caller, REQUEST_MQTT_DATA, NULL, NULL, batch);
}

static void take_frame(struct link *link, const struct mqtt_link_frame *frame)
{
    link->has_ended |= frame->kind == MQTT_LINK_END;
    link->conns[frame->id].is_closed |= frame->kind == MQTT_LINK_CLOSE;
    if (frame->kind == MQTT_LINK_CREDIT) link->conns[frame->id].credit_bytes += frame->value;
    if (frame->kind != MQTT_LINK_PACKETS) return;
    link->received_bytes += frame->bytes.n;
    link->conns[frame->id].received_bytes += frame->bytes.n;
    if (!link->withholds_credit) link->writer.credit_bytes += frame->bytes.n;
}

/* Sends the frames so far, and reads until the broker is quiet. */
static void exchange(struct link *link)
{
    mqtt_link_flush(&link->writer);
    for (struct answer *a; (a = caller_asked(link->caller, REQUEST_MQTT_DATA, 50));) {
        struct mqtt_link_batch batch;
        EXPECT_OK(mqtt_link_batch_decode(a->frame.body, &batch));
        for (struct mqtt_link_frame frame; mqtt_link_next_frame(&batch.frames, &frame);)
            take_frame(link, &frame);
        answer_free(a);
        if (mqtt_link_is_due(&link->writer)) mqtt_link_flush(&link->writer);
    }
}

static void put_packet(struct link *link, uint32_t id, struct mqtt_packet packet)
{
    struct buf bytes = BUF_EMPTY;
    packet.version = MQTT_V311;
    mqtt_packet_encode(&packet, &bytes);
    mqtt_link_put_packet(&link->writer, id, buf_slice(&bytes), SLICE(""));
    buf_done(&bytes);
}

static void open_subscriber(struct link *link, uint32_t id)
{
    struct buf origin = BUF_EMPTY, filters = BUF_EMPTY;
    char name[16];
    snprintf(name, sizeof name, "client-%u", id);
    mqtt_link_origin_encode(&(struct mqtt_link_origin){.certificate_name = SLICE("")}, &origin);
    mqtt_link_put_bytes(&link->writer, MQTT_LINK_OPEN, id, buf_slice(&origin));
    put_packet(
        link, id,
        (struct mqtt_packet){MQTT_CONNECT, .connect = {slice_text(name), .clean_start = true}});
    mqtt_subscription_put(&filters, &(struct mqtt_subscribe_entry){SLICE("t/p"), 1});
    put_packet(
        link, id,
        (struct mqtt_packet){MQTT_SUBSCRIBE, .packet_id = 1, .filters = buf_slice(&filters)});
    buf_done(&origin);
    buf_done(&filters);
}

static struct link *start(uint32_t subscribers)
{
    struct link *link = must_zero(sizeof *link);
    struct buf body = BUF_EMPTY;
    link->flow = flow_start(NULL);
    link->flow->stays_warm = true;
    link->caller = flow_caller(link->flow);
    link->writer = (struct mqtt_link_writer){.send = send_batch, .ctx = link};
    flow_make_topic(link->flow, "t", 1);
    mqtt_link_request_encode(
        &(struct mqtt_link_request){MQTT_LINK_VERSION, MQTT_LINK_VERSION, 0, SLICE("broker-a")},
        &body);
    struct answer *a = caller_call(link->caller, REQUEST_MQTT_ATTACH, NULL, NULL, buf_slice(&body));
    EXPECT_EQ(a->frame.code, RESPONSE_SUCCESS);
    answer_free(a);
    buf_done(&body);
    for (uint32_t id = 0; id < subscribers; id++)
        open_subscriber(link, id);
    exchange(link);
    return link;
}

static void finish(struct link *link)
{
    mqtt_link_writer_done(&link->writer);
    caller_close(link->caller);
    flow_stop(link->flow);
    free(link);
}

static void produce(struct link *link, int count)
{
    char *payload = must_zero(PAYLOAD_BYTES + 1);
    memset(payload, 'x', PAYLOAD_BYTES);
    for (int i = 0; i < count; i++)
        EXPECT_EQ(flow_send(link->flow, "t", 0, "originMqttTopic=t/p;qosLevel=1", payload).code, 0);
    free(payload);
    exchange(link);
}

static size_t messages_of(const struct link *link, uint32_t id)
{
    return link->conns[id].received_bytes / PAYLOAD_BYTES;
}

TEST(mqtt_link, a_connection_gets_one_window_and_then_what_its_credit_allows)
{
    struct link *link = start(1);
    produce(link, WINDOW_MESSAGES + 4);
    EXPECT_EQ(messages_of(link, 0), WINDOW_MESSAGES);
    mqtt_link_put_value(&link->writer, MQTT_LINK_CREDIT, 0, 2 * PAYLOAD_BYTES);
    exchange(link);
    EXPECT_EQ(messages_of(link, 0), WINDOW_MESSAGES + 2);
    EXPECT(!link->has_ended);
    mqtt_link_put_value(&link->writer, MQTT_LINK_CREDIT, 0, 20 * PAYLOAD_BYTES);
    exchange(link);
    EXPECT(link->has_ended);
    finish(link);
}

TEST(mqtt_link, all_connections_wait_for_the_credit_of_the_link_and_share_a_pool)
{
    struct link *link = start(CONNS_MAX);
    link->withholds_credit = true;
    size_t credited_bytes = link->received_bytes;
    produce(link, WINDOW_MESSAGES);
    EXPECT_EQ(link->received_bytes / PAYLOAD_BYTES, TRANSIT_BYTES / PAYLOAD_BYTES + 1);
    link->withholds_credit = false;
    link->writer.credit_bytes += link->received_bytes - credited_bytes;
    exchange(link);
    size_t messages = link->received_bytes / PAYLOAD_BYTES;
    assert_in_range(messages, CONNS_MAX * WINDOW_MESSAGES / 2, CONNS_MAX * WINDOW_MESSAGES - 1);
    finish(link);
}

TEST(mqtt_link, the_credit_for_input_comes_in_steps)
{
    static const uint8_t payload[MQTT_LINK_CREDIT_STEP_BYTES];
    struct link *link = start(1);
    EXPECT_EQ(link->conns[0].credit_bytes, 0);
    put_packet(link, 0,
               (struct mqtt_packet){MQTT_PUBLISH,
                                    .publish = {SLICE("t/1"), slice_of(payload, sizeof payload)}});
    exchange(link);
    assert_in_range(link->conns[0].credit_bytes, sizeof payload, sizeof payload + 100);
    finish(link);
}

TEST(mqtt_link, a_rejection_closes_one_connection_and_one_without_a_reason_ends_the_link)
{
    struct link *link = start(2);
    mqtt_link_put_value(&link->writer, MQTT_LINK_REJECT, 0, MQTT_PACKET_TOO_LARGE);
    exchange(link);
    EXPECT(link->conns[0].is_closed && !link->conns[1].is_closed && !link->has_ended);
    mqtt_link_put_value(&link->writer, MQTT_LINK_REJECT, 1, 0x100 | MQTT_PACKET_TOO_LARGE);
    exchange(link);
    EXPECT(link->has_ended);
    finish(link);
}

TEST(mqtt_link, the_check_of_the_invariants_visits_each_connection)
{
    struct link *link = start(0);
    struct broker *b = link->flow->broker;
    broker_check_invariants(b);
    size_t before = b->features->checked_rows;
    open_subscriber(link, 0);
    open_subscriber(link, 1);
    exchange(link);
    broker_check_invariants(b);
    EXPECT(b->features->checked_rows >= before + 2);
    finish(link);
}
