/* libskylark, the proxy and rules send and consume while a topic's queues and groups change. */
#include "client/client.h"
#include "flow/definitions/kinds_kit.h"
#include "grpc/grpc.h"
#include "proxy/proxy.h"

#include <stdio.h>
#include <stdlib.h>

#define FIFO "attributes=+message.type=FIFO"
#define DEDUP FOR_CLUSTER ";attributes=+dedup.window=60"
#define PROXY_IP "10.0.8.9"

enum { KEYS = 12, MESSAGES_MAX = 4096, PAUSE_MAX_MS = 2000, LIMIT_MS = 60000 };
enum transport { REMOTING, GRPC, TRANSPORTS };

/* A message's body is its number, and its key is that number modulo KEYS. */
static struct run {
    struct managed *cluster;
    struct config proxy_config;
    struct proxy *proxy;
    const struct grpc_service *service;
    struct grpc_server *server;
    struct sky_client *sender, *reader;
    struct sky_producer *producer;
    struct sky_push_consumer *consumer;
    bool is_unkeyed, selects_one_way;
    bool has_dedup_id; /* Its key is then also its DEDUP_ID. */
    char first_ids[KEYS][64];
    int changed_ids; /* Receipts whose message id is not that of the first one with their key. */
    int64_t delay_ms;
    int begun, stored, failed, consumed;
    int64_t begun_ms[MESSAGES_MAX], slowest_ms;
    bool is_consumed[MESSAGES_MAX];
    int last_of_key[KEYS];
} run;

static void expect_sky(const struct sky_error *e)
{
    if (e) fail_msg("%s", sky_error_text(e));
}

static struct loop *new_loop(const char *ip)
{
    return sim_loop_new(sim_process_new(run.cluster->sim, ip));
}

static void start_proxy(void)
{
    struct proxy_options options = {.loop = new_loop(PROXY_IP),
                                    .config = &run.proxy_config,
                                    .namesrv_addr = MANAGED_NAMESRV_IP ":9876",
                                    .port = 8081};
    struct grpc_options usual = grpc_options_default();
    config_init(&run.proxy_config, CONFIG_PROXY);
    EXPECT_OK(proxy_new(&options, &run.proxy));
    run.service = proxy_service(run.proxy);
    EXPECT_OK(grpc_listen(options.loop, &(struct addr){.port = options.port}, &run.service, 1,
                          &usual, &run.server));
}

static void stop_proxy(void)
{
    if (!run.proxy) return;
    grpc_server_close(run.server);
    proxy_free(run.proxy);
    run.proxy = NULL;
}

static struct sky_client *open_client(const char *ip, enum transport transport)
{
    struct sky_client_options *options = sky_client_options_new();
    struct sky_client *client;
    expect_sky(transport == GRPC
                   ? sky_client_options_set_endpoints(options, PROXY_IP ":8081")
                   : sky_client_options_set_name_servers(options, MANAGED_NAMESRV_IP ":9876"));
    expect_sky(sky_client_options_set_address(options, ip));
    expect_sky(client_open_on(options, new_loop(ip), 1, &client));
    sky_client_options_free(options);
    return client;
}

/* Creates the topic T with four queues on each group. */
static void start(struct managed *cluster, enum transport transport, const char *topic_fields)
{
    run = (struct run){cluster};
    kinds_put_topic(cluster, A, "T", 4, topic_fields);
    start_proxy();
    run.sender = open_client("10.0.8.1", transport);
    run.reader = open_client("10.0.8.2", transport);
    struct sky_producer_options *options = sky_producer_options_new("P");
    if (transport == GRPC) expect_sky(sky_producer_options_set_retries(options, 0));
    expect_sky(sky_producer_open(run.sender, options, &run.producer));
    sky_producer_options_free(options);
}

static bool have_clients_ended(void *unused)
{
    (void)unused;
    return client_is_over(run.sender) && client_is_over(run.reader);
}

static void stop(void)
{
    client_shutdown_begin(run.sender, NULL, NULL);
    client_shutdown_begin(run.reader, NULL, NULL);
    EXPECT(sim_run_until(run.cluster->sim, have_clients_ended, NULL, LIMIT_MS));
    sky_push_consumer_free(run.consumer);
    sky_producer_free(run.producer);
    sky_client_free(run.sender);
    sky_client_free(run.reader);
    stop_proxy();
    managed_settle(run.cluster);
    managed_free(run.cluster);
    config_done(&run.proxy_config);
}

/* --- sending --- */

static void on_sent(void *begun_ms, const struct sky_error *e, const struct sky_receipt *receipt)
{
    char *first_id = run.first_ids[((const int64_t *)begun_ms - run.begun_ms) % KEYS];
    if (!e && !*first_id)
        snprintf(first_id, sizeof *run.first_ids, "%s", sky_receipt_message_id(receipt));
    run.changed_ids += !e && strcmp(first_id, sky_receipt_message_id(receipt)) != 0;
    int64_t took_ms = sim_now_ms(run.cluster->sim) - *(const int64_t *)begun_ms;
    if (!e && took_ms > run.slowest_ms) run.slowest_ms = took_ms;
    *(e ? &run.failed : &run.stored) += 1;
}

static size_t select_queue(void *user, const struct sky_queue *queues, size_t count,
                           const struct sky_message *message)
{
    (void)user;
    (void)queues;
    return (size_t)atoi(sky_message_body(message, &(size_t){0})) % KEYS % count;
}

static void send_message(const struct sky_message *message, struct sky_send_options *options)
{
    char key[] = {(char)('a' + run.begun % KEYS), 0};
    int64_t *begun_ms = &run.begun_ms[run.begun++];
    *begun_ms = sim_now_ms(run.cluster->sim);
    if (run.selects_one_way) {
        sky_send_options_set_selector(options, select_queue, NULL);
        expect_sky(sky_producer_send_oneway(run.producer, message, options));
        run.stored++;
        return;
    }
    if (!run.is_unkeyed) expect_sky(sky_send_options_set_order_key(options, key));
    expect_sky(sky_producer_send_async(run.producer, message, options, on_sent, begun_ms));
}

/* Sends without waiting for results, so that several of a key are in flight. */
static void send_pipelined(int count)
{
    for (; count; count--) {
        char body[16];
        EXPECT(run.begun < MESSAGES_MAX);
        snprintf(body, sizeof body, "%d", run.begun);
        struct sky_message *message = sky_message_new("T", body, strlen(body));
        struct sky_send_options *options = sky_send_options_new();
        char id[] = {(char)('a' + run.begun % KEYS), 0};
        if (run.has_dedup_id) expect_sky(sky_message_set_property(message, "DEDUP_ID", id));
        if (run.delay_ms) expect_sky(sky_message_set_delay_ms(message, run.delay_ms));
        send_message(message, options);
        sky_send_options_free(options);
        sky_message_free(message);
        sim_run_for(run.cluster->sim, 1);
    }
}

static bool is_answered(void *unused)
{
    (void)unused;
    return run.stored + run.failed == run.begun;
}

static void send_and_wait(int count)
{
    send_pipelined(count);
    EXPECT(sim_run_until(run.cluster->sim, is_answered, NULL, LIMIT_MS));
}

static void resize_under_load(const char *topic_field, const char *queues)
{
    char body[128];
    snprintf(body, sizeof body, "{\"queues\":{%s}}", queues);
    send_pipelined(2 * KEYS);
    managed_do(run.cluster, A, REQUEST_RESIZE_TOPIC, topic_field, body);
    send_and_wait(12 * KEYS);
    EXPECT_EQ(run.failed, 0);
    EXPECT(run.slowest_ms <= PAUSE_MAX_MS);
}

static int64_t count_stored(int group, const char *topic, int queue_id)
{
    return flow_pull(managed_flow(run.cluster, group), topic, queue_id, 0, "*").max;
}

/* --- consuming --- */

static enum sky_consumed on_messages(void *user, struct sky_consume_context *context,
                                     const struct sky_message *const *messages, size_t count)
{
    (void)user;
    (void)context;
    EXPECT_EQ(count, 1);
    int number = atoi(sky_message_body(messages[0], &(size_t){0}));
    if (run.is_consumed[number]) return SKY_CONSUMED;
    if (number < run.last_of_key[number % KEYS])
        fail_msg("message %d came after %d", number, run.last_of_key[number % KEYS]);
    run.last_of_key[number % KEYS] = number;
    run.is_consumed[number] = true;
    run.consumed++;
    return SKY_CONSUMED;
}

static void start_consumer(const char *topic)
{
    kinds_change(run.cluster, A, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "",
                 "{\"groupName\":\"orderly\",\"consumeMessageOrderly\":true}");
    struct sky_push_consumer_options *options = sky_push_consumer_options_new("orderly");
    sky_push_consumer_options_set_ordered(options, true);
    expect_sky(sky_push_consumer_open(run.reader, options, on_messages, NULL, &run.consumer));
    expect_sky(sky_push_consumer_subscribe(run.consumer, topic, "*"));
    sky_push_consumer_options_free(options);
    managed_settle(run.cluster);
}

static bool is_consumed(void *unused)
{
    (void)unused;
    return run.consumed == run.stored;
}

/* Well within the regular route polls of 20 and 30 s. */
static void expect_consumed_promptly(void)
{
    sim_run_until(run.cluster->sim, is_consumed, NULL, 10000);
    EXPECT_EQ(run.consumed, run.stored);
}

TEST(senders, keys_stay_in_order_on_a_single_broker)
{
    for (enum transport transport = 0; transport < TRANSPORTS; transport++) {
        start(kinds_start_alone(), transport, FIFO);
        start_consumer("T");
        resize_under_load("topic=T", "\"broker-a\":8");
        expect_consumed_promptly();
        resize_under_load("topic=T", "\"broker-a\":3");
        expect_consumed_promptly();
        stop();
    }
}

TEST(senders, a_running_producer_creates_a_deleted_topic_again)
{
    for (int is_managed = 0; is_managed < 2; is_managed++) {
        start(is_managed ? managed_new(2, 1, NULL) : kinds_start_alone(), REMOTING, "order=true");
        send_and_wait(KEYS);
        kinds_change(run.cluster, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
        managed_do(run.cluster, MANAGED_NAMESRV, REQUEST_DELETE_TOPIC_IN_NAMESRV, "topic=T", NULL);
        send_and_wait(KEYS);
        EXPECT_EQ(run.failed, 0);
        stop();
    }
}

TEST(senders, one_way_sends_with_a_selector_are_neither_lost_nor_reordered)
{
    start(managed_new(2, 1, NULL), REMOTING, FOR_CLUSTER ";" FIFO);
    run.selects_one_way = true;
    resize_under_load("topic=T", "\"broker-a\":1,\"broker-b\":2");
    start_consumer("T");
    expect_consumed_promptly();
    stop();
}

TEST(senders, keys_stay_in_order_while_groups_come_and_go)
{
    for (enum transport transport = 0; transport < TRANSPORTS; transport++) {
        start(managed_new(2, 1, NULL), transport, FOR_CLUSTER ";" FIFO);
        managed_start(run.cluster, C);
        start_consumer("T");
        resize_under_load("topic=T", "\"broker-a\":4,\"broker-b\":1,\"broker-c\":1");
        expect_consumed_promptly();
        EXPECT(count_stored(C, "T", 0));
        resize_under_load("topic=T", "\"broker-b\":3,\"broker-c\":2");
        expect_consumed_promptly();
        stop();
    }
}

TEST(senders, a_key_of_an_absent_group_fails_and_delays_no_other)
{
    for (enum transport transport = 0; transport < TRANSPORTS; transport++) {
        int64_t before[4], on_b = 0;
        start(managed_new(2, 1, NULL), transport, FOR_CLUSTER ";" FIFO);
        send_and_wait(KEYS);
        for (int id = 0; id < 4; id++)
            on_b += before[id] = count_stored(B, "T", id);
        managed_kill(run.cluster, A);
        for (int round = 0; round < 2; round++)
            send_and_wait(KEYS);
        EXPECT(run.failed && run.slowest_ms < 500);
        EXPECT_EQ(run.failed, 2 * (KEYS - on_b));
        for (int id = 0; id < 4; id++)
            EXPECT_EQ(count_stored(B, "T", id), 3 * before[id]);

        send_pipelined(KEYS);
        managed_start(run.cluster, A);
        send_and_wait(KEYS);
        EXPECT_EQ(run.failed, 2 * (KEYS - on_b));
        stop();
    }
}

TEST(senders, the_proxy_ends_while_sends_wait_for_an_absent_group)
{
    start(managed_new(2, 1, NULL), GRPC, FOR_CLUSTER ";" FIFO);
    managed_kill(run.cluster, A);
    managed_settle(run.cluster);
    send_pipelined(KEYS);
    managed_settle(run.cluster);
    EXPECT(run.stored && !is_answered(NULL));
    stop_proxy();
    EXPECT(sim_run_until(run.cluster->sim, is_answered, NULL, 500));
    stop();
}

TEST(senders, an_attribute_chooses_availability)
{
    for (enum transport transport = 0; transport < TRANSPORTS; transport++) {
        start(managed_new(2, 1, NULL), transport,
              FOR_CLUSTER ";" FIFO ",+order.when.absent=reroute");
        managed_kill(run.cluster, A);
        managed_settle(run.cluster);
        send_and_wait(KEYS);
        EXPECT_EQ(run.stored, KEYS);
        stop();
    }
}

TEST(senders, sends_without_a_key_avoid_absent_groups_and_removed_queues)
{
    for (enum transport transport = 0; transport < TRANSPORTS; transport++) {
        start(managed_new(2, 1, NULL), transport, FOR_CLUSTER ";order=true");
        run.is_unkeyed = true;
        resize_under_load("topic=T", "\"broker-a\":1,\"broker-b\":2");
        managed_kill(run.cluster, A);
        send_and_wait(3); /* One of them finds that the group is gone. */
        int failed = run.failed;
        send_and_wait(KEYS);
        EXPECT_EQ(run.failed, failed);
        stop();
    }
}

TEST(senders, no_send_fails_at_the_fence_of_a_draining_group)
{
    for (enum transport transport = 0; transport < TRANSPORTS; transport++) {
        start(managed_new(2, 1, NULL), transport, FOR_CLUSTER);
        run.is_unkeyed = true;
        send_and_wait(KEYS);
        int64_t before = count_stored(A, "T", 0);
        kinds_change(run.cluster, A, REQUEST_DRAIN_BROKER_GROUP, "name=broker-a;routePollMillis=1",
                     "");
        sim_run_for(run.cluster->sim, 3000);
        send_and_wait(4 * KEYS);
        EXPECT_EQ(run.failed, 0);
        EXPECT_EQ(count_stored(A, "T", 0), before);
        stop();
    }
}

TEST(senders, a_send_follows_a_topic_whose_only_group_is_drained)
{
    start(managed_new(2, 1, NULL), REMOTING, "");
    run.is_unkeyed = true;
    send_and_wait(1);
    kinds_change(run.cluster, A, REQUEST_DRAIN_BROKER_GROUP, "name=broker-a;routePollMillis=1", "");
    sim_run_for(run.cluster->sim, 10000);
    send_and_wait(KEYS);
    EXPECT_EQ(run.failed, 0);
    EXPECT(count_stored(B, "T", 0));
    stop();
}

TEST(senders, a_rule_keeps_the_order_while_its_source_and_target_change)
{
    start(managed_new(2, 1, NULL), GRPC, FOR_CLUSTER ";" FIFO);
    kinds_put_topic(run.cluster, A, "U", 2, FIFO);
    kinds_change(run.cluster, A, REQUEST_PUT_BRIDGE, "kind=rule;action=create;name=copy",
                 "{\"topic\":\"T\",\"targetTopic\":\"U\"}");
    resize_under_load("topic=U", "\"broker-a\":3,\"broker-b\":1");
    resize_under_load("topic=T", "\"broker-a\":1,\"broker-b\":6");
    sim_run_for(run.cluster->sim, 5000);
    resize_under_load("topic=U", "\"broker-b\":2");
    start_consumer("U");
    expect_consumed_promptly();
    EXPECT(!managed_has_logged(run.cluster, "rule.attempt_failed"));
    stop();
}

/* --- topics with dedup.window --- */

static int64_t count_group(int group)
{
    int64_t sum = 0;
    for (int id = 0; id < 4; id++)
        sum += flow_pull(&run.cluster->replicas[group][0].flow, "T", id, 0, "*").max;
    return sum;
}

static bool has_sender_ended(void *unused)
{
    (void)unused;
    return client_is_over(run.sender);
}

/* The new producer knows no route, batches automatically, and retries after half a second. */
static void restart_sender(enum transport transport)
{
    client_shutdown_begin(run.sender, NULL, NULL);
    EXPECT(sim_run_until(run.cluster->sim, has_sender_ended, NULL, LIMIT_MS));
    sky_producer_free(run.producer);
    sky_client_free(run.sender);
    run.sender = open_client("10.0.8.1", transport);
    struct sky_producer_options *options = sky_producer_options_new("P");
    expect_sky(sky_producer_options_set_auto_batch(options, 5, 4096));
    expect_sky(sky_producer_options_set_try_timeout_ms(options, 500));
    expect_sky(sky_producer_open(run.sender, options, &run.producer));
    sky_producer_options_free(options);
}

TEST(senders, a_resend_finds_its_group_by_either_transport_and_waits_for_it)
{
    for (enum transport transport = 0; transport < TRANSPORTS; transport++) {
        start(managed_new(2, 1, NULL), transport, DEDUP);
        run.is_unkeyed = run.has_dedup_id = true;
        send_and_wait(KEYS);
        int64_t on_a = count_group(A);
        EXPECT(on_a > 0 && on_a < KEYS);
        managed_kill(run.cluster, A);
        restart_sender(transport == GRPC ? REMOTING : GRPC);
        sim_run_for(run.cluster->sim, 40000);
        send_and_wait(KEYS);
        EXPECT_EQ(run.failed, on_a);
        managed_start(run.cluster, A);
        send_and_wait(KEYS);
        EXPECT_EQ(run.failed, on_a);
        EXPECT_EQ(count_group(A) + count_group(B), KEYS);
        EXPECT_EQ(run.changed_ids, 0);

        managed_kill(run.cluster, A);
        sim_run_for(run.cluster->sim, 120000);
        send_and_wait(KEYS);
        EXPECT_EQ(run.failed, on_a);
        stop();
    }
}

TEST(senders, a_key_without_a_layout_keeps_its_group_within_the_window)
{
    for (enum transport transport = 0; transport < TRANSPORTS; transport++) {
        start(kinds_start_alone(), transport, FIFO ",+dedup.window=60");
        kinds_put_topic(run.cluster, B, "T", 4, FIFO ",+dedup.window=60");
        run.has_dedup_id = true;
        send_and_wait(KEYS);
        int64_t on_a = count_group(A);
        managed_kill(run.cluster, A);
        sim_run_for(run.cluster->sim, 40000);
        send_and_wait(KEYS);
        EXPECT(on_a > 0);
        EXPECT_EQ(run.failed, on_a);
        EXPECT_EQ(count_group(B), KEYS - on_a);
        stop();
    }
}

/* Over gRPC, a delay travels as a time, which must be the same in each try. */
TEST(senders, a_retry_after_a_late_reply_is_stored_once)
{
    for (enum transport transport = 0; transport < TRANSPORTS; transport++) {
        start(managed_new(2, 1, NULL), transport, DEDUP ",+message.type=DELAY");
        restart_sender(transport);
        run.is_unkeyed = true;
        run.delay_ms = 5000;
        send_and_wait(KEYS);
        const char *server = transport == GRPC ? PROXY_IP : run.cluster->replicas[A][0].ip;
        sim_partition_one_way(run.cluster->sim, server, "10.0.8.1", 800);
        send_and_wait(KEYS);
        sim_run_for(run.cluster->sim, 10000);
        EXPECT(managed_has_logged(run.cluster, "send.failed"));
        EXPECT_EQ(run.failed, 0);
        EXPECT_EQ(count_group(A) + count_group(B), 2 * KEYS);
        stop();
    }
}

TEST(senders, a_first_try_without_an_id_avoids_an_awaited_group)
{
    start(managed_new(2, 1, NULL), REMOTING, DEDUP);
    run.is_unkeyed = true;
    send_and_wait(KEYS);
    managed_kill(run.cluster, A);
    for (int round = 0; round < 2; round++) {
        sim_run_for(run.cluster->sim, 20000);
        send_and_wait(KEYS);
    }
    EXPECT_EQ(run.failed, 0);
    stop();
}

TEST(senders, a_drain_moves_only_the_ids_of_its_group)
{
    for (enum transport transport = 0; transport < TRANSPORTS; transport++) {
        start(managed_new(3, 1, NULL), transport, DEDUP);
        run.is_unkeyed = run.has_dedup_id = true;
        send_and_wait(KEYS);
        EXPECT(count_group(A));
        kinds_change(run.cluster, A, REQUEST_DRAIN_BROKER_GROUP,
                     "name=broker-a;routePollMillis=35000", "");
        sim_run_for(run.cluster->sim, 40000);
        send_and_wait(KEYS);
        EXPECT_EQ(run.failed, 0);
        EXPECT_EQ(count_group(B) + count_group(C), KEYS);
        stop();
    }
}
