/* Receipts and delivery times at a proxy, when clocks step or differ. */
#include "flow/grpc/grpc_world.h"
#include "kit/sim_clock.h"

#define MONTH_MS INT64_C(2592000000)

static struct world_received receive(struct grpc_world *w, bool renews)
{
    struct v2_receive_message_request request = world_receive_request(w, "g", "T");
    request.auto_renew = renews;
    request.invisible_duration->seconds = 30;
    return world_receive(w, "c", &request);
}

static struct grpc_world *start(const char *attributes)
{
    struct grpc_world *w = grpc_world_simple();
    world_topic(w, "T", 1, attributes);
    world_consumer(w, "c", "g", "T");
    receive(w, false);
    return w;
}

static struct v2_message *send_and_receive(struct grpc_world *w, bool renews)
{
    EXPECT_EQ(world_send(w, world_message(w, "T", "x"))->status->code, V2_CODE_OK);
    struct world_received received = receive(w, renews);
    EXPECT_EQ(received.count, 1);
    return received.messages[0];
}

TEST(grpc_clock, receipts_and_routes_survive_steps)
{
    for (int sign = -1; sign <= 1; sign += 2) {
        struct grpc_world *w = start("");
        struct v2_message *m = send_and_receive(w, true);
        sim_step_clock(w->proxy_loop, sign * MONTH_MS);
        sim_step_clock(w->names_loop, sign * MONTH_MS);
        world_run_alive(w, "c", "g", 75000);
        EXPECT_EQ(receive(w, false).count, 0);
        EXPECT_EQ(world_ack(w, "c", "g", m), V2_CODE_OK);
        grpc_world_stop(w);
    }
}

TEST(grpc_clock, receipts_expire_by_the_time_of_their_broker)
{
    static const int64_t gaps_ms[] = {-MONTH_MS, -50000, 50000, MONTH_MS};
    for (size_t i = 0; i < sizeof gaps_ms / sizeof *gaps_ms; i++) {
        struct grpc_world *w = start("");
        sim_process_set_clock(w->brokers[0].process, gaps_ms[i]);
        struct v2_message *renewed = send_and_receive(w, true), *late = send_and_receive(w, false);
        EXPECT_EQ(world_ack(w, "c", "g", send_and_receive(w, false)), V2_CODE_OK);
        world_run_alive(w, "c", "g", 75000);
        EXPECT_EQ(world_ack(w, "c", "g", late), V2_CODE_INVALID_RECEIPT_HANDLE);
        EXPECT_EQ(receive(w, false).count, 1);
        EXPECT_EQ(world_ack(w, "c", "g", renewed), V2_CODE_OK);
        grpc_world_stop(w);
    }
}

TEST(grpc_clock, a_client_on_the_ignored_clock_gets_its_delay)
{
    struct grpc_world *w = start("+message.type=DELAY");
    struct v2_timestamp born = {.seconds =
                                    (tasks_wall_ms(&w->client_loop->tasks) + MONTH_MS) / 1000};
    struct v2_timestamp due = {.seconds = born.seconds + 60};
    struct v2_message *m = world_message(w, "T", "x");
    m->system_properties->born_timestamp = &born;
    m->system_properties->delivery_timestamp = &due;
    sim_step_clock(w->proxy_loop, MONTH_MS);
    sim_step_clock(w->brokers[0].loop, MONTH_MS);
    EXPECT_EQ(world_send(w, m)->status->code, V2_CODE_OK);
    EXPECT_EQ(receive(w, false).count, 0);
    sim_run_for(w->sim, 62000);
    EXPECT_EQ(receive(w, false).count, 1);
    grpc_world_stop(w);
}
