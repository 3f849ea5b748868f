/* The gRPC transport with two real proxies before the simulated cluster: what needs control of time and of the network. */
#include "client/world.h"

#include "client/v2/internal.h"
#include "grpc/grpc.h"
#include "grpc/gzip.h"
#include "os/random.h"
#include "proxy/proxy.h"

#include <stdlib.h>

static const char *const proxy_ips[] = {"10.0.5.1", "10.0.5.2"};

struct gateway {
    struct loop *loop;
    struct config config;
    struct proxy *proxy;
    const struct grpc_service *service;
    struct grpc_server *server;
};

struct scene {
    struct world *w;
    struct gateway gateways[2];
    struct sky_simple_consumer *simple; /* of the producer's client */
    struct outcome last;
};

static void gateway_start(void *ctx)
{
    struct gateway *g = ctx;
    struct grpc_options options = grpc_options_default();
    EXPECT_OK(
        proxy_new(&(struct proxy_options){.loop = g->loop, .config = &g->config, .namesrv_addr = CLUSTER_NAMESRV}, &g->proxy));
    g->service = proxy_service(g->proxy);
    EXPECT_OK(grpc_listen(g->loop, &(struct addr){.port = 8081}, &g->service, 1, &options, &g->server));
}

static void gateway_stop(void *ctx)
{
    struct gateway *g = ctx;
    grpc_server_close(g->server);
    proxy_free(g->proxy);
}

static void gateway_drain(void *ctx) { grpc_server_drain(((struct gateway *)ctx)->server); }
static size_t calls_at(const struct scene *s, int i) { return grpc_server_calls(s->gateways[i].server); }

static void reopen_producer(struct world *w)
{
    struct sky_producer_options *o = sky_producer_options_new("makers");
    world_end_client(w, w->client);
    sky_producer_free(w->producer);
    sky_client_free(w->client);
    w->client = world_client(w, "10.0.8.1", 101);
    SKY_OKAY(sky_producer_open(w->client, o, &w->producer));
    sky_producer_options_free(o);
}

static struct scene *start(uint64_t seed)
{
    struct scene *s = must_zero(sizeof *s);
    s->w = world_start(seed);
    for (int i = 0; i < 2; i++) {
        s->gateways[i].loop = sim_loop_new(sim_process_new(s->w->sim, proxy_ips[i]));
        config_init(&s->gateways[i].config, CONFIG_PROXY);
        sim_call(s->gateways[i].loop, gateway_start, &s->gateways[i]);
    }
    s->w->endpoints = "10.0.5.1:8081;10.0.5.2:8081";
    SKY_OKAY(sky_push_consumer_options_set_start(s->w->options, SKY_START_LAST, 0));
    reopen_producer(s->w);
    return s;
}

static void stop(struct scene *s)
{
    world_end_client(s->w, s->w->client);
    sky_simple_consumer_free(s->simple);
    sky_messages_free(s->last.messages);
    for (int i = 0; i < 2; i++) {
        sim_call(s->gateways[i].loop, gateway_stop, &s->gateways[i]);
        config_done(&s->gateways[i].config);
    }
    world_stop(s->w);
    free(s);
}

static void begin_receive(struct scene *s, int32_t most, int64_t wait_ms)
{
    if (!s->simple) {
        struct sky_simple_consumer_options *o = sky_simple_consumer_options_new("takers");
        SKY_OKAY(sky_simple_consumer_open(s->w->client, o, &s->simple));
        SKY_OKAY(sky_simple_consumer_subscribe(s->simple, "Orders", NULL));
        sky_simple_consumer_options_free(o);
    }
    SKY_OKAY(sky_simple_consumer_receive_async(s->simple, most, 100000, wait_ms, outcome_received, &s->last));
}

static size_t receive(struct scene *s, int32_t most, int64_t wait_ms)
{
    begin_receive(s, most, wait_ms);
    EXPECT_EQ(world_outcome(s->w, &s->last), SKY_OK);
    return sky_messages_count(s->last.messages);
}

/* A message arrives for a poll whose receive has ended. */
static struct scene *with_message_in_inbox(uint64_t seed)
{
    struct scene *s = start(seed);
    int64_t begun_ms = sim_now_ms(s->w->sim);
    EXPECT_EQ(receive(s, 4, 300), 0);
    EXPECT(sim_now_ms(s->w->sim) - begun_ms < 500);
    world_send(s->w, 0, 1, NULL);
    sim_run_for(s->w->sim, 10000);
    return s;
}

TEST(grpc, a_message_that_waited_here_gets_its_whole_invisible_time)
{
    struct scene *s = with_message_in_inbox(1);
    EXPECT_EQ(receive(s, 4, 0), 1);
    EXPECT_EQ(receive(s, 4, 99000), 0);
    EXPECT_EQ(receive(s, 4, 30000), 1);
    stop(s);
}

TEST(grpc, what_nobody_takes_goes_back_after_a_while_or_at_the_shutdown)
{
    for (int shut_down = 0; shut_down < 2; shut_down++) {
        struct scene *s = with_message_in_inbox(2);
        if (shut_down) world_end_client(s->w, s->w->client);
        world_join(s->w, 0, NULL);
        sim_run_for(s->w->sim, 15000);
        EXPECT_EQ(s->w->count, shut_down);
        sim_run_for(s->w->sim, 20000);
        EXPECT(s->w->count == 1 && s->w->got[0].reconsume_times == 0);
        stop(s);
    }
}

TEST(grpc, what_comes_for_a_queue_that_was_dropped_goes_back_untried)
{
    struct scene *s = start(6);
    struct member_of_group *m = world_join(s->w, 0, NULL);
    sim_run_for(s->w->sim, 3000);
    SKY_OKAY(sky_push_consumer_unsubscribe(m->consumer, "Orders"));
    world_send(s->w, 0, 1, NULL);
    sim_run_for(s->w->sim, 1000);
    world_join(s->w, 1, NULL);
    sim_run_for(s->w->sim, 20000);
    EXPECT(s->w->count == 1 && s->w->got[0].reconsume_times == 0);
    stop(s);
}

TEST(grpc, what_was_consumed_stays_consumed_and_a_shutdown_leaves_no_call)
{
    struct scene *s = start(3);
    struct member_of_group *m = world_join(s->w, 0, NULL);
    sim_run_for(s->w->sim, 1000);
    world_send(s->w, 0, 1500, NULL); /* more than a connection has streams */
    sim_run_for(s->w->sim, 200000);
    world_each(s->w, 0, 1500, 1);
    int64_t begun_ms = sim_now_ms(s->w->sim);
    SKY_OKAY(sky_push_consumer_shutdown_async(m->consumer, outcome_done, &s->last));
    SKY_OKAY(sky_producer_shutdown_async(s->w->producer, NULL, NULL));
    EXPECT_EQ(world_outcome(s->w, &s->last), SKY_OK);
    EXPECT(sim_now_ms(s->w->sim) - begun_ms < 500);
    sim_run_for(s->w->sim, 500);
    EXPECT_EQ(calls_at(s, 0) + calls_at(s, 1), 0);
    stop(s);
}

TEST(grpc, an_ordered_message_is_tried_as_often_as_its_group_allows_and_not_sixteen_times)
{
    struct scene *s = start(7);
    struct slice group = SLICE("{\"groupName\":\"takers\",\"consumeMessageOrderly\":true,\"retryMaxTimes\":20}");
    for (int i = 0; i < CLUSTER_BROKERS; i++)
        answer_free(world_ask(s->w, i, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL, group));
    sky_push_consumer_options_set_ordered(s->w->options, true);
    world_join(s->w, 0, NULL)->fails = true;
    sim_run_for(s->w->sim, 3000);
    world_send(s->w, 0, 1, NULL);
    sim_run_for(s->w->sim, 120000);
    EXPECT_EQ(s->w->count, 21);
    EXPECT_EQ(world_dead_letters(s->w), 1);
    stop(s);
}

TEST(grpc, the_rest_of_an_ordered_batch_waits_for_the_acknowledgement_of_its_first_part)
{
    struct scene *s = start(7);
    struct slice group = SLICE("{\"groupName\":\"takers\",\"consumeMessageOrderly\":true}");
    for (int i = 0; i < CLUSTER_BROKERS; i++)
        answer_free(world_ask(s->w, i, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL, group));
    EXPECT_EQ(receive(s, 4, 300), 0);
    sim_run_for(s->w->sim, 10000);
    world_send(s->w, 0, 64, NULL);
    sim_run_for(s->w->sim, 1000);
    EXPECT_EQ(receive(s, 32, 0), 0);
    sim_run_for(s->w->sim, 1000);
    int received = 0;
    for (; receive(s, 1, 5000); received++)
        EXPECT_EQ(sky_message_queue_offset(sky_messages_at(s->last.messages, 0)), 0);
    EXPECT(received > 1);
    stop(s);
}

TEST(grpc, the_other_proxy_takes_over_from_one_that_drains_or_falls_silent)
{
    for (int silent = 0; silent < 2; silent++) {
        struct scene *s = start(4);
        begin_receive(s, 1, 60000);
        sim_run_for(s->w->sim, 1000);
        int used = calls_at(s, 1) > 0;
        if (silent) sim_partition(s->w->sim, "10.0.8.1", proxy_ips[used], 1000000);
        else sim_call(s->gateways[used].loop, gateway_drain, &s->gateways[used]);
        sim_run_for(s->w->sim, silent ? 20000 : 6000);
        world_send(s->w, 0, 1, NULL);
        sim_run_for(s->w->sim, 500);
        EXPECT(s->w->sent == 1 && s->last.over && sky_messages_count(s->last.messages) == 1 && calls_at(s, !used));
        stop(s);
    }
}

TEST(grpc, a_receive_reports_that_no_proxy_is_there)
{
    struct scene *s = start(5);
    EXPECT_EQ(receive(s, 1, 500), 0);
    for (int i = 0; i < 2; i++) sim_call(s->gateways[i].loop, gateway_stop, &s->gateways[i]);
    begin_receive(s, 1, 2500);
    EXPECT_EQ(world_outcome(s->w, &s->last), SKY_NETWORK);
    for (int i = 0; i < 2; i++) sim_call(s->gateways[i].loop, gateway_start, &s->gateways[i]);
    world_send(s->w, 0, 1, NULL);
    EXPECT_EQ(receive(s, 1, 10000), 1);
    stop(s);
}

static void name_no_broker(const struct sky_message *m) { memcpy(strstr(m->arrival->handle, "broker-"), "nosuch", 6); }

static enum sky_consumed spoil_handle(struct member_of_group *m, struct sky_consume_context *x, const struct sky_message *const *messages,
                                      size_t count)
{
    (void)m, (void)x, (void)count;
    name_no_broker(messages[0]);
    return SKY_CONSUMED;
}

TEST(grpc, an_acknowledgement_whose_handle_names_no_broker_is_refused_and_not_tried_again)
{
    struct scene *s = with_message_in_inbox(8);
    struct outcome acked = {.over = false};
    EXPECT_EQ(receive(s, 1, 0), 1);
    name_no_broker(sky_messages_at(s->last.messages, 0));
    SKY_OKAY(sky_simple_consumer_ack_async(s->simple, sky_messages_at(s->last.messages, 0), outcome_done, &acked));
    sim_run_for(s->w->sim, 200);
    EXPECT(acked.over && acked.code == SKY_REFUSED);
    stop(s);
}

TEST(grpc, a_push_consumer_counts_a_message_as_done_whose_handle_is_refused)
{
    struct scene *s = start(9);
    struct member_of_group *m = world_join(s->w, 0, NULL);
    m->behave = spoil_handle;
    world_send(s->w, 0, 1, NULL);
    world_await(s->w, 1);
    sim_run_for(s->w->sim, 200);
    EXPECT(world_statistics(m).consumed == 1 && world_statistics(m).waiting_messages == 0);
    SKY_OKAY(sky_push_consumer_shutdown_async(m->consumer, outcome_done, &s->last));
    sim_run_for(s->w->sim, 500);
    EXPECT(s->last.over); /* it would wait for an acknowledgement that is under way */
    stop(s);
}

TEST(grpc, a_body_that_an_sdk_packed_with_gzip_is_opened)
{
    struct buf packed = BUF_EMPTY;
    struct v2_system_properties system = {.message_id = SLICE("id"), .body_encoding = V2_ENCODING_GZIP};
    size_t bytes;
    gzip_pack(SLICE("hello"), &packed);
    struct sky_message *m =
        v2_message_read(&(struct v2_message){.system_properties = &system, .body = buf_slice(&packed)}, SLICE("T"), "b");
    message_open(m);
    const void *body = sky_message_body(m, &bytes);
    EXPECT_TEXT(slice_of(body, bytes), "hello");
    sky_message_free(m);
    buf_done(&packed);
}

/* --- trouble by chance --- */

enum { ROUNDS = 40 };

static void on_sent(void *user, const struct sky_error *e, const struct sky_receipt *r)
{
    (void)r;
    outcome_done(user, e);
}

/* The consumer ends at any moment of its work, and acknowledges nothing. */
static void visit(struct scene *s, int64_t for_ms)
{
    struct outcome ended = {.over = false};
    begin_receive(s, 2, 10000);
    sim_run_for(s->w->sim, for_ms);
    SKY_OKAY(sky_simple_consumer_shutdown_async(s->simple, outcome_done, &ended));
    world_outcome(s->w, &ended);
    EXPECT(s->last.over);
    s->last.over = false;
    sim_run_for(s->w->sim, 100);
    sky_simple_consumer_free(s->simple);
    s->simple = NULL;
}

static void make_trouble(struct scene *s)
{
    struct random *r = sim_random(s->w->sim);
    struct gateway *g = &s->gateways[random_below(r, 2)];
    switch (random_below(r, 8)) {
    case 0: sim_cut_one(s->w->sim); break;
    case 1: sim_hang_one(s->w->sim, random_below(r, 10000)); break;
    case 2: visit(s, random_below(r, 20)); break;
    case 3:
        sim_call(g->loop, gateway_drain, g);
        sim_run_for(s->w->sim, random_below(r, 200));
        __attribute__((fallthrough));
    case 4:
        sim_call(g->loop, gateway_stop, g);
        sim_call(g->loop, gateway_start, g);
        break;
    case 5:
        world_leave(&s->w->members[0]);
        world_join(s->w, 0, NULL);
        break;
    default: sim_run_for(s->w->sim, random_below(r, 3000));
    }
}

static void run_seed(uint64_t seed)
{
    struct scene *s = start(seed);
    struct outcome sends[ROUNDS] = {{.over = false}};
    int confirmed = 0;
    world_join(s->w, 0, NULL);
    sim_run_for(s->w->sim, 2000);
    for (int i = 0; i < ROUNDS; i++) {
        struct sky_message *m = sky_message_new("Orders", (char[]){(char)('0' + i / 10), (char)('0' + i % 10)}, 2);
        SKY_OKAY(sky_producer_send_async(s->w->producer, m, NULL, on_sent, &sends[i]));
        sky_message_free(m);
        sim_run_for(s->w->sim, random_below(sim_random(s->w->sim), 10));
        make_trouble(s);
    }
    sim_run_for(s->w->sim, 180000);
    for (int i = 0; i < ROUNDS; i++) {
        confirmed += sends[i].code == SKY_OK;
        if (!sends[i].over || (sends[i].code == SKY_OK && !world_times(s->w, i)))
            fail_msg("seed %d: message %d is lost", (int)seed, i);
    }
    EXPECT(confirmed);
    stop(s);
}

TEST(grpc, no_confirmed_message_is_lost_while_proxies_connections_and_consumers_fail)
{
    int seeds = getenv("GRPC_SEEDS") ? atoi(getenv("GRPC_SEEDS")) : 10;
    for (int seed = 1; seed <= seeds; seed++) run_seed((uint64_t)seed);
}
