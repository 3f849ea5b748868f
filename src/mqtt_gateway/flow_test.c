/* Flow control in both directions. */
#include "mqtt_gateway/gateway_fixture.h"

enum { KIB = 1 << 10, MIB = 1 << 20 };

static void send_publishes(struct device *device, int count, size_t size)
{
    struct buf packets = BUF_EMPTY;
    for (int i = 0; i < count; i++) {
        put_publish(&packets, size);
    }
    device_send(device, buf_slice(&packets));
    buf_done(&packets);
}

struct delivery {
    struct site *site;
    uint32_t id;
    size_t size;
};

static void put_delivery(void *ctx)
{
    const struct delivery *delivery = ctx;
    struct buf packet = BUF_EMPTY;
    put_publish(&packet, delivery->size);
    site_put(delivery->site, delivery->id, buf_slice(&packet));
    buf_done(&packet);
}

static void deliver(struct site *site, uint32_t id, size_t size)
{
    sim_call(site->broker_loop, put_delivery, &(struct delivery){site, id, size});
    site_flush(site);
}

TEST(flow, a_client_is_read_only_as_far_as_its_credit_reaches)
{
    struct site *site = site_new();
    struct device *fast = device_connect(site, 5), *other = device_connect(site, 5);
    struct buf *seen = &site->seen[0].packets;
    size_t total = connect_packet(5).n + (size_t)50 * 20000, credited = 0;
    send_publishes(fast, 50, 20000);
    EXPECT(seen->n >= 256 * KIB && seen->n < 400 * KIB);
    send_publishes(other, 1, 20000);
    EXPECT(site->seen[1].packets.n > 20000);
    for (int round = 0; round < 4; round++) {
        mqtt_link_put_value(&site->writer, MQTT_LINK_CREDIT, 0, (uint32_t)(seen->n - credited));
        credited = seen->n;
        site_flush(site);
    }
    EXPECT_EQ(seen->n, total);
    site_free(site);
}

TEST(flow, waiting_input_is_bounded_and_stops_other_clients_only_at_the_last_limit)
{
    enum { DEVICES = 180, SIZE = 290000 };
    struct site *site = site_new();
    struct device *healthy = device_connect(site, 5);
    size_t connect_bytes = connect_packet(5).n;
    for (int i = 0; i < DEVICES; i++) {
        device_connect(site, 5);
    }
    for (int i = 1; i <= DEVICES; i++) {
        send_publishes(&site->devices[i], 1, SIZE);
        if (i != 100 && i != 101) continue;
        send_publishes(healthy, 1, 20000);
        mqtt_link_put_value(&site->writer, MQTT_LINK_CREDIT, 0, 20000);
        site_flush(site);
    }
    device_send(healthy, SLICE("\xc0\0"));
    EXPECT_EQ(site->seen[0].packets.n, connect_bytes + 40000);
    EXPECT(site->input_bytes >= 48 * MIB && site->input_bytes < 48 * MIB + SIZE);
    EXPECT_BYTES(device_connect(site, 5)->received, "\x20\3\0\x88\0");

    site->writer.credit_bytes = site->input_bytes;
    site_flush(site);
    sim_run_for(site->sim, 1000);
    EXPECT_EQ(site->input_bytes, (DEVICES + 1) * connect_bytes + 40002 + (size_t)DEVICES * SIZE);
    site_free(site);
}

TEST(flow, a_client_gets_credit_for_what_its_socket_takes_and_the_link_for_all)
{
    struct site *site = site_new();
    struct device *stalled = device_connect(site, 5), *reader = device_connect(site, 5);
    device_pause(stalled, true);
    deliver(site, 0, 500000);
    deliver(site, 0, 20000);
    deliver(site, 1, 500000);
    sim_run_for(site->sim, 60000);
    EXPECT_EQ(reader->received.n, 500000);
    EXPECT_EQ(site->seen[1].credit_bytes, 500000);
    EXPECT_EQ(site->seen[0].credit_bytes, 0);
    EXPECT_EQ(site->credit_bytes, 1020000);
    EXPECT_EQ(site->gateway->unsent_bytes, 520000);

    device_pause(stalled, false);
    EXPECT_EQ(stalled->received.n, 520000);
    EXPECT_EQ(site->seen[0].credit_bytes, 520000);
    EXPECT_EQ(site->gateway->unsent_bytes, 0);
    site_free(site);
}

TEST(flow, a_client_that_leaves_its_replies_unread_is_no_longer_read_and_then_closed)
{
    struct site *site = site_new();
    struct device *device = device_connect(site, 5);
    device_pause(device, true);
    deliver(site, 0, 1900000);
    device_send(device, SLICE("\xc0\0"));
    sim_run_for(site->sim, 31000);
    EXPECT_EQ(site->seen[0].packets.n, connect_packet(5).n);
    EXPECT_EQ(site->seen[0].closes, 1);
    EXPECT_EQ(site->gateway->faults[FAULT_NOT_READING], 1);
    site_free(site);
}

TEST(flow, the_longest_stalled_clients_are_closed_when_too_much_is_unsent)
{
    enum { DEVICES = 130 };
    struct site *site = site_new();
    for (uint32_t id = 0; id < DEVICES; id++) {
        device_pause(device_connect(site, 5), true);
        deliver(site, id, MIB);
    }
    EXPECT_EQ(site->gateway->faults[FAULT_NOT_READING], 2);
    EXPECT(site->seen[0].closes && site->seen[1].closes && !site->seen[2].closes);
    EXPECT_EQ(site->gateway->unsent_bytes, 128 * MIB);
    site_free(site);
}

enum { SUBSCRIBERS = 8 * WRITES_PER_TURN };

static void send_to_all(void *ctx)
{
    struct site *site = ctx;
    for (uint32_t id = 0; id < SUBSCRIBERS; id++)
        site_put(site, id, SLICE("one"));
    mqtt_link_flush(&site->writer);
    site_put(site, 0, SLICE("two"));
    site_put(site, SUBSCRIBERS - 1, SLICE("two"));
    mqtt_link_put_value(&site->writer, MQTT_LINK_CLOSE, SUBSCRIBERS - 2, 0);
    mqtt_link_flush(&site->writer);
}

static bool has_queued_output(void *gateway)
{
    return !list_empty(&((struct gateway *)gateway)->queued);
}

static void free_next_queued(void *gateway)
{
    client_free(
        LIST_OWNER(list_first(&((struct gateway *)gateway)->queued), struct client, queued_node));
}

static struct site *begin_fan_out(void)
{
    struct site *site = site_new();
    for (int i = 0; i < SUBSCRIBERS; i++)
        device_connect(site, 4);
    sim_call(site->broker_loop, send_to_all, site);
    EXPECT(sim_run_until(site->sim, has_queued_output, site->gateway, SETTLE_MS));
    return site;
}

TEST(flow, a_fan_out_takes_several_turns_while_clients_get_more_or_leave)
{
    struct site *site = begin_fan_out();
    EXPECT_EQ(site->gateway->uplink.writer.credit_bytes, 3 * WRITES_PER_TURN);
    sim_call(site->gateway_loop, free_next_queued, site->gateway);
    sim_run_for(site->sim, 10000);
    for (int i = 0; i < SUBSCRIBERS; i++)
        EXPECT_TEXT(buf_slice(&site->devices[i].received),
                    i % (SUBSCRIBERS - 1) ? "one" : "onetwo");
    EXPECT_EQ(site->credit_bytes, 3 * (SUBSCRIBERS + 2));
    EXPECT(!site->gateway->unsent_bytes && list_empty(&site->gateway->behind));
    site_free(site);
}

static void end_link(void *gateway)
{
    struct gateway *g = gateway;
    g->uplink.silent_periods = MQTT_LINK_SILENT_PERIODS_MAX;
    g->uplink.heartbeat.fire(g);
}

TEST(flow, a_fan_out_whose_link_ends_gives_the_next_link_no_credit)
{
    struct site *site = begin_fan_out();
    sim_call(site->gateway_loop, end_link, site->gateway);
    sim_run_for(site->sim, 10000);
    EXPECT(site_is_ready(site));
    EXPECT_EQ(site->credit_bytes, 0);
    EXPECT_BYTES(site->devices[SUBSCRIBERS / 2].received, "one");
    site_free(site);
}

static void end_link_and_count_closes(void *gateway)
{
    struct gateway *g = gateway;
    int lingering = 0;
    end_link(g);
    LIST_EACH(&g->clients, node) {
        lingering += LIST_OWNER(node, struct client, node)->deadline.armed;
    }
    EXPECT(lingering <= WRITES_PER_TURN);
}

TEST(flow, the_clients_of_a_lost_link_are_disconnected_over_several_turns)
{
    struct site *site = begin_fan_out();
    sim_call(site->gateway_loop, end_link_and_count_closes, site->gateway);
    device_send(&site->devices[WRITES_PER_TURN - 1], SLICE("\xC0\0"));
    sim_run_for(site->sim, 1000);
    for (int i = 0; i < SUBSCRIBERS; i++)
        EXPECT(site->devices[i].has_ended);
    site_free(site);
}
