/* The whole name server on a simulated network: recorded traffic of the original, and what it does not show. */
#include "kit/caller.h"
#include "kit/sim_fs.h"
#include "kit/test.h"
#include "kit/wire_replay.h"

#include "codec/remoting/requests.h"
#include "namesrv/members.h"
#include "namesrv/namesrv.h"
#include "namesrv/reply_cache.h"
#include "namesrv/route_table.h"
#include "os/scrape.h"

#include <stdio.h>
#include <stdlib.h>

enum { PORT = 9876 };

struct fixture {
    struct sim *sim;
    struct sim_process *process;
    struct sim_fs *disk;
    struct loop *loop, *client;
    struct config config;
    struct namesrv *ns;
    struct rpc_service service;
    struct rpc_listener *listener;
};

static void open_server(struct fixture *f)
{
    struct rpc_options options = rpc_options_default();
    struct addr any = {.port = PORT};
    EXPECT_OK(namesrv_new(&f->config, sim_fs_disk(f->disk), f->loop, &f->ns));
    f->service = namesrv_service(f->ns);
    EXPECT_OK(rpc_listen(f->loop, &any, 1, &f->service, &options, &f->listener));
}

static void close_server(struct fixture *f)
{
    rpc_listener_close(f->listener);
    sim_run_for(f->sim, 100);
    EXPECT_OK(namesrv_free(f->ns));
    sim_run_for(f->sim, 100);
}

static struct fixture *start(uint64_t seed)
{
    struct fixture *f = must_zero(sizeof *f);
    struct sim_options options = sim_options_default(seed);
    f->sim = sim_new(&options);
    f->disk = sim_fs_new(seed);
    f->process = sim_process_new(f->sim, "10.0.0.1");
    f->loop = sim_loop_new(f->process);
    f->client = sim_loop_new(sim_process_new(f->sim, "10.0.0.2"));
    config_init(&f->config, CONFIG_NAMESRV);
    EXPECT_OK(config_set(&f->config, SLICE("dataFolder"), SLICE("/data")));
    open_server(f);
    return f;
}

static void stop(struct fixture *f)
{
    close_server(f);
    config_done(&f->config);
    sim_free(f->sim);
    sim_fs_free(f->disk);
    free(f);
}

static struct caller *open_caller(struct fixture *f) { return caller_open(f->sim, f->client, "10.0.0.1", PORT); }

/* A broker of ours registers so many topics; the connection stays. */
struct broker {
    const char *name, *address;
    int topics;
    int64_t id;
    bool compressed, wrong_crc;
    int64_t epoch;
    const char *version;
    int32_t known_masters;
    bool is_partial;
};

static struct answer *register_by(struct caller *c, struct broker b)
{
    struct arena arena = ARENA_EMPTY;
    struct data_version version = {b.epoch, 1, 2};
    struct register_body body = {.table = {.version = &version, .mapping_version = &version}};
    struct buf text = BUF_EMPTY;
    for (int i = 0; i < b.topics; i++) {
        struct topic_config *t = arena_list_add(&arena, (void **)&body.table.topics.items, &body.table.topics.count, sizeof *t);
        char name[16];
        snprintf(name, sizeof name, i ? "T%d" : "WireTopic", i);
        *t = (struct topic_config){.name = arena_copy(&arena, slice_text(name)), .read_queues = 2, .write_queues = 2, .perm = 6};
    }
    register_body_encode(&body, b.compressed, &text);
    struct register_broker_header h = {.broker_name = slice_text(b.name), .broker_addr = slice_text(b.address), .broker_id = b.id,
                                       .cluster_name = SLICE("DefaultCluster"), .ha_server_addr = SLICE("127.0.0.2:10912"),
                                       .compressed = b.compressed, .body_crc32 = (int32_t)register_crc(buf_slice(&text))};
    h.version = slice_text(b.version);
    h.known_masters = b.known_masters;
    h.is_partial = b.is_partial;
    header_set(&h, register_broker, known_masters);
    header_set(&h, register_broker, is_partial);
    if (b.wrong_crc) h.body_crc32 ^= 1;
    header_set(&h, register_broker, compressed);
    header_set(&h, register_broker, body_crc32);
    struct answer *a = caller_call(c, REQUEST_REGISTER_BROKER, &register_broker_kind, &h, buf_slice(&text));
    buf_done(&text);
    arena_done(&arena);
    return a;
}

static void expect_code(struct answer *a, int code)
{
    if (a->frame.code != code) print_error("remark: %.*s\n", SLICE_ARG(a->frame.remark));
    EXPECT_EQ(a->frame.code, code);
    answer_free(a);
}

static struct answer *ask_route(struct caller *c, const char *topic)
{
    struct route_header h = {.topic = slice_text(topic)};
    return caller_call(c, REQUEST_GET_ROUTEINFO_BY_TOPIC, &route_kind, &h, slice_of(NULL, 0));
}

static struct caller *join(struct fixture *f, int topics)
{
    struct caller *c = open_caller(f);
    expect_code(register_by(c, (struct broker){.name = "broker-a", .address = "127.0.0.2:10911", .topics = topics}), 0);
    return c;
}

static size_t replay(struct fixture *f, const char *file, const char *volatile_names, const char *skipped)
{
    struct wire_replay r = {.file = file, .role = "namesrv", .sim = f->sim, .loop = f->client, .host = "10.0.0.1", .port = PORT,
                            .volatile_names = volatile_names, .skip_requests = skipped};
    return wire_replay(&r);
}

TEST(namesrv, routes_are_answered_as_by_the_original)
{
    struct fixture *f = start(1);
    struct caller *c = join(f, 3);
    EXPECT(replay(f, "route", NULL, NULL) >= 4);
    caller_close(c);
    stop(f);
}

TEST(namesrv, a_java_broker_registers_and_asks_as_it_starts)
{
    struct fixture *f = start(2);
    EXPECT(replay(f, "broker_start", NULL, NULL) >= 4);
    EXPECT(replay(f, "slave_sync", NULL, "106 105") >= 2);
    stop(f);
}

TEST(namesrv, administrators_are_answered_as_by_the_original)
{
    struct fixture *f = start(3);
    struct caller *c = join(f, 36);
    /* 206 and 224 name the topics of that day, 319 the keys of Java; 901 has a remark that only says nothing was said. */
    EXPECT(replay(f, "admin_cluster", "remark counter timestamp", "206 224 319") >= 10);
    EXPECT(replay(f, "unknown_code", NULL, "105 106 103") >= 1);
    caller_close(c);
    stop(f);
}

TEST(namesrv, both_forms_of_registration_are_read_and_checksums_count)
{
    struct fixture *f = start(4);
    struct caller *c = open_caller(f);
    expect_code(register_by(c, (struct broker){.name = "b", .address = "h:1", .topics = 5, .compressed = true}), RESPONSE_SUCCESS);
    expect_code(ask_route(c, "T4"), RESPONSE_SUCCESS);
    expect_code(ask_route(c, "T5"), RESPONSE_TOPIC_NOT_EXIST);
    struct answer *a = register_by(c, (struct broker){.name = "b", .address = "h:1", .topics = 9, .wrong_crc = true});
    EXPECT_TEXT(a->frame.remark, "crc32 not match");
    expect_code(a, RESPONSE_SYSTEM_ERROR);
    a = register_by(c, (struct broker){.name = "new", .address = "n:1", .topics = 1});
    EXPECT_TEXT(a->frame.remark, "register broker failed");
    expect_code(a, RESPONSE_SYSTEM_ERROR);
    caller_close(c);
    stop(f);
}

TEST(namesrv, a_slave_is_told_its_master)
{
    struct fixture *f = start(5);
    struct caller *c = open_caller(f);
    answer_free(register_by(c, (struct broker){.name = "b", .address = "m:1", .topics = 2}));
    struct answer *a = register_by(c, (struct broker){.name = "b", .address = "s:1", .topics = 2, .id = 1});
    EXPECT_TEXT(frame_get(&a->frame, SLICE("masterAddr")), "m:1");
    EXPECT_TEXT(frame_get(&a->frame, SLICE("haServerAddr")), "127.0.0.2:10912");
    answer_free(a);
    caller_close(c);
    stop(f);
}

TEST(namesrv, a_broker_that_disconnects_or_falls_silent_leaves_the_routes)
{
    struct fixture *f = start(6);
    struct caller *broker = join(f, 2), *client = open_caller(f);
    expect_code(ask_route(client, "WireTopic"), RESPONSE_SUCCESS);
    caller_close(broker);
    sim_run_for(f->sim, 1000);
    expect_code(ask_route(client, "WireTopic"), RESPONSE_TOPIC_NOT_EXIST);
    broker = join(f, 2);
    for (int i = 0; i < 11; i++) {   /* the connections live, but nothing comes that would be a sign of the broker's life */
        sim_run_for(f->sim, 10000);
        expect_code(ask_route(broker, "nothing"), RESPONSE_TOPIC_NOT_EXIST);
        expect_code(ask_route(client, "WireTopic"), RESPONSE_SUCCESS);
    }
    sim_run_for(f->sim, 20000);
    expect_code(ask_route(client, "WireTopic"), RESPONSE_TOPIC_NOT_EXIST);
    caller_close(broker);
    caller_close(client);
    stop(f);
}

TEST(namesrv, key_value_configuration_survives_a_power_cut_once_answered)
{
    struct fixture *f = start(7);
    struct caller *c = open_caller(f);
    struct put_kv_header put = {.namespace = SLICE("N"), .key = SLICE("K"), .value = SLICE("V")};
    expect_code(caller_call(c, REQUEST_PUT_KV_CONFIG, &put_kv_kind, &put, slice_of(NULL, 0)), RESPONSE_SUCCESS);
    caller_close(c);
    sim_fs_cut_power(f->disk);
    rpc_listener_close(f->listener);
    err_free(namesrv_free(f->ns));
    sim_run_for(f->sim, 100);
    sim_fs_restart(f->disk);
    open_server(f);
    c = open_caller(f);
    struct get_kv_header get = {.namespace = SLICE("N"), .key = SLICE("K")};
    struct answer *a = caller_call(c, REQUEST_GET_KV_CONFIG, &get_kv_kind, &get, slice_of(NULL, 0));
    EXPECT_TEXT(frame_get(&a->frame, SLICE("value")), "V");
    expect_code(a, RESPONSE_SUCCESS);
    get.key = SLICE("X");
    a = caller_call(c, REQUEST_GET_KV_CONFIG, &get_kv_kind, &get, slice_of(NULL, 0));
    EXPECT_TEXT(a->frame.remark, "No config item, Namespace: N Key: X");
    expect_code(a, RESPONSE_QUERY_NOT_FOUND);
    caller_close(c);
    stop(f);
}

static void set_config(struct fixture *f, struct caller *c, const char *text)
{
    (void)f;
    expect_code(caller_call(c, REQUEST_UPDATE_NAMESRV_CONFIG, NULL, NULL, slice_text(text)), RESPONSE_SUCCESS);
}

TEST(namesrv, order_configuration_goes_into_routes_when_it_is_on)
{
    struct fixture *f = start(8);
    struct caller *broker = join(f, 2);
    struct put_kv_header put = {.namespace = SLICE("ORDER_TOPIC_CONFIG"), .key = SLICE("WireTopic"), .value = SLICE("broker-a:2")};
    answer_free(caller_call(broker, REQUEST_PUT_KV_CONFIG, &put_kv_kind, &put, slice_of(NULL, 0)));
    struct answer *a = ask_route(broker, "WireTopic");
    EXPECT(!memmem(a->frame.body.p, a->frame.body.n, "orderTopicConf", 14));
    answer_free(a);
    set_config(f, broker, "orderMessageEnable=true\n");
    a = ask_route(broker, "WireTopic");
    EXPECT(memmem(a->frame.body.p, a->frame.body.n, "\"orderTopicConf\":\"broker-a:2\"", 29));
    answer_free(a);
    a = register_by(broker, (struct broker){.name = "broker-a", .address = "127.0.0.2:10911", .topics = 2});
    EXPECT_TEXT(a->frame.body, "{\"table\":{\"WireTopic\":\"broker-a:2\"}}");
    answer_free(a);
    set_config(f, broker, "enableAllTopicList=false\n");
    a = caller_call(broker, REQUEST_GET_ALL_TOPIC_LIST_FROM_NAMESERVER, NULL, NULL, slice_of(NULL, 0));
    EXPECT_TEXT(a->frame.remark, "disable");
    expect_code(a, RESPONSE_SYSTEM_ERROR);
    caller_close(broker);
    stop(f);
}

TEST(namesrv, a_broker_name_with_a_nul_byte_is_refused)
{
    struct fixture *f = start(13);
    struct caller *c = open_caller(f);
    struct data_version version = {0};
    struct register_body body = {.table = {.version = &version, .mapping_version = &version}};
    struct register_broker_header h = {.broker_addr = SLICE("m:1"), .cluster_name = SLICE("c"), .ha_server_addr = SLICE("m:2")};
    struct buf text = BUF_EMPTY;
    register_body_encode(&body, false, &text);
    header_set(&h, register_broker, compressed);
    for (int bad = 0; bad < 2; bad++) {
        h.broker_name = slice_of(bad ? "a\0b" : "a-b", 3);
        expect_code(caller_call(c, REQUEST_REGISTER_BROKER, &register_broker_kind, &h, buf_slice(&text)),
                    bad ? RESPONSE_INVALID_PARAMETER : RESPONSE_SUCCESS);
    }
    buf_done(&text);
    caller_close(c);
    stop(f);
}

TEST(namesrv, a_worker_writes_a_long_list_of_topics_from_a_copy)
{
    struct fixture *f = start(14);
    struct caller *broker = join(f, 5000), *c = open_caller(f);
    sim_process_delay_work(f->process, 5000);
    int32_t list = caller_request(c, REQUEST_GET_ALL_TOPIC_LIST_FROM_NAMESERVER, NULL, NULL, SLICE(""));
    EXPECT(!caller_reply(c, list, 2000));
    sim_process_delay_work(f->process, 0);
    caller_close(broker);
    struct answer *a = caller_reply(c, list, 10000);
    EXPECT(a && memmem(a->frame.body.p, a->frame.body.n, "\"T4999\"", 7));
    expect_code(a, RESPONSE_SUCCESS);
    caller_close(c);
    stop(f);
}

/* Asks twice, so that the second reply comes from the cache. */
static bool large_reply_has(struct caller *c, int32_t code, const char *fields, const char *text)
{
    bool found[2];
    for (int i = 0; i < 2; i++) {
        struct buf header = BUF_EMPTY, frame = BUF_EMPTY;
        buf_printf(&header, "{\"code\":%d,\"extFields\":{\"topic\":\"WireTopic\"%s},\"opaque\":9999,\"version\":1}", code, fields);
        buf_put_be32(&frame, (uint32_t)header.n + 4);
        buf_put_counted(&frame, buf_slice(&header));
        caller_send(c, buf_slice(&frame));
        struct answer *a = caller_reply(c, 9999, 1000);
        EXPECT(a && a->frame.body.n >= REPLY_CACHE_MIN_BODY_BYTES);
        found[i] = memmem(a->frame.body.p, a->frame.body.n, text, strlen(text));
        expect_code(a, RESPONSE_SUCCESS);
        buf_done(&header);
        buf_done(&frame);
    }
    EXPECT_EQ(found[0], found[1]);
    return found[0];
}

TEST(namesrv, cached_replies_follow_the_brokers_the_request_and_the_configuration)
{
    enum { ROUTE = REQUEST_GET_ROUTEINFO_BY_TOPIC, BROKERS = REQUEST_GET_BROKER_CLUSTER_INFO };
    struct fixture *f = start(12);
    struct caller *c = open_caller(f);
    for (int i = 0; i < 50; i++) {
        char name[16];
        snprintf(name, sizeof name, "g%d", i);
        expect_code(register_by(c, (struct broker){.name = name, .address = "m:1", .topics = 2}), 0);
    }
    EXPECT(large_reply_has(c, ROUTE, "", "{0:\"m:1\"}"));
    EXPECT(large_reply_has(c, ROUTE, ",\"acceptStandardJsonOnly\":\"true\"", "{\"0\":\"m:1\"}"));
    EXPECT(!large_reply_has(c, BROKERS, "", "n:1"));
    expect_code(register_by(c, (struct broker){.name = "g7", .address = "n:1", .topics = 2}), 0);
    EXPECT(large_reply_has(c, ROUTE, "", "n:1"));
    EXPECT(large_reply_has(c, BROKERS, "", "n:1"));

    struct put_kv_header put = {.namespace = SLICE("ORDER_TOPIC_CONFIG"), .key = SLICE("WireTopic"), .value = SLICE("g1:2")};
    expect_code(caller_call(c, REQUEST_PUT_KV_CONFIG, &put_kv_kind, &put, SLICE("")), 0);
    EXPECT(!large_reply_has(c, ROUTE, "", "g1:2"));
    set_config(f, c, "orderMessageEnable=true\n");
    EXPECT(large_reply_has(c, ROUTE, "", "g1:2"));
    put.value = SLICE("g2:2");
    expect_code(caller_call(c, REQUEST_PUT_KV_CONFIG, &put_kv_kind, &put, SLICE("")), 0);
    EXPECT(large_reply_has(c, ROUTE, "", "g2:2"));

    /* Groups without a master are in the route of every zone, which keeps that route large. */
    for (int i = 0; i < 49; i++) {
        char name[16];
        snprintf(name, sizeof name, "g%d", i + (i >= 7));
        expect_code(register_by(c, (struct broker){.name = name, .address = "m:1", .topics = 2, .id = 1}), 0);
    }
    EXPECT(large_reply_has(c, ROUTE, "", "n:1"));
    EXPECT(!large_reply_has(c, ROUTE, ",\"__ZONE_MODE\":\"true\",\"__ZONE_NAME\":\"z\"", "n:1"));
    EXPECT(large_reply_has(c, ROUTE, ",\"__ZONE_MODE\":\"true\",\"__ZONE_NAME\":\"\"", "n:1"));
    caller_close(c);
    stop(f);
}

TEST(namesrv, right_after_start_it_can_be_told_to_wait)
{
    struct fixture *f = start(9);
    close_server(f);
    EXPECT_OK(config_set(&f->config, SLICE("needWaitForService"), SLICE("true")));
    open_server(f);
    struct caller *broker = join(f, 2);
    struct answer *a = ask_route(broker, "WireTopic");
    EXPECT_TEXT(a->frame.remark, "name server not ready");
    expect_code(a, RESPONSE_SYSTEM_ERROR);
    sim_run_for(f->sim, 46000);
    expect_code(ask_route(broker, "WireTopic"), RESPONSE_SUCCESS);
    caller_close(broker);
    stop(f);
}

/* A broker's own port, where it is told of changes. */
struct told {
    int count;
    char offline[64], smallest[64];
};

static void on_told(void *ctx, struct call *call)
{
    struct told *told = ctx;
    struct min_broker_change_header h;
    EXPECT_EQ(call->code, 905);
    EXPECT(call->oneway);
    EXPECT_OK(header_decode(&min_broker_change_kind, call->frame, &h));
    told->count++;
    snprintf(told->offline, sizeof told->offline, "%.*s", SLICE_ARG(h.offline_broker_addr));
    snprintf(told->smallest, sizeof told->smallest, "%lld %.*s", (long long)h.min_broker_id, SLICE_ARG(h.min_broker_addr));
    call_reply_ok(call);
}

TEST(namesrv, the_brokers_of_a_group_are_told_when_its_smallest_id_changes)
{
    struct fixture *f = start(11);
    struct caller *c = open_caller(f);
    struct told told = {0};
    struct rpc_service service = {on_told, NULL, &told};
    struct rpc_options options = rpc_options_default();
    struct rpc_listener *slave;
    struct addr at = {.port = 10911};
    EXPECT_OK(rpc_listen(f->client, &at, 1, &service, &options, &slave));
    set_config(f, c, "notifyMinBrokerIdChanged=true\n");
    answer_free(register_by(c, (struct broker){.name = "b", .address = "10.0.0.2:10911", .topics = 2, .id = 1}));
    answer_free(register_by(c, (struct broker){.name = "b", .address = "10.0.0.3:10911", .topics = 2}));
    sim_run_for(f->sim, 1000);
    EXPECT_EQ(told.count, 1);
    assert_string_equal(told.smallest, "0 10.0.0.3:10911");
    struct unregister_broker_header h = {.broker_name = SLICE("b"), .broker_addr = SLICE("10.0.0.3:10911"), .cluster_name = SLICE("DefaultCluster")};
    expect_code(caller_call(c, REQUEST_UNREGISTER_BROKER, &unregister_broker_kind, &h, slice_of(NULL, 0)), RESPONSE_SUCCESS);
    sim_run_for(f->sim, 1000);
    EXPECT_EQ(told.count, 2);
    assert_string_equal(told.smallest, "1 10.0.0.2:10911");
    assert_string_equal(told.offline, "10.0.0.3:10911");
    caller_close(c);
    rpc_listener_close(slave);
    stop(f);
}

TEST(namesrv, missing_fields_and_broken_bodies_are_answered_and_change_nothing)
{
    static const int codes[] = {100, 101, 102, 103, 104, 105, 205, 216, 217, 219, 224, 322, 327, 901, 904};
    struct fixture *f = start(10);
    struct caller *broker = join(f, 2), *c = open_caller(f);
    struct query_data_version_header h = {.broker_name = SLICE("b"), .broker_addr = SLICE("a"), .cluster_name = SLICE("c")};
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        struct answer *a = caller_call(c, codes[i], &heartbeat_kind, &(struct heartbeat_header){.bname = SLICE("x"), .present = 1}, SLICE("{"));
        EXPECT(a->frame.code != RESPONSE_SUCCESS);
        answer_free(a);
    }
    expect_code(caller_call(c, REQUEST_QUERY_DATA_VERSION, &query_data_version_kind, &h, SLICE("{\"counter\":")), RESPONSE_SYSTEM_ERROR);
    expect_code(ask_route(c, "WireTopic"), RESPONSE_SUCCESS);
    caller_close(c);
    caller_close(broker);
    stop(f);
}

/* --- elections --- */

static struct caller *join_group(struct fixture *f, const char *address, int64_t id, int64_t epoch)
{
    struct caller *c = open_caller(f);
    struct broker b = {.name = "g", .address = address, .id = id, .epoch = epoch};
    b.topics = id ? 0 : 3;
    expect_code(register_by(c, b), 0);
    return c;
}

static int32_t begin_route(struct caller *c)
{
    struct route_header h = {.topic = SLICE("WireTopic"), .accept_standard_json_only = true};
    header_set(&h, route, accept_standard_json_only);
    return caller_request(c, REQUEST_GET_ROUTEINFO_BY_TOPIC, &route_kind, &h, slice_of(NULL, 0));
}

static void expect_addresses(struct answer *a, const char *addresses)
{
    EXPECT(a);
    EXPECT(memmem(a->frame.body.p, a->frame.body.n, addresses, strlen(addresses)));
    answer_free(a);
}

/* Routes wait for brokers in the first second. */
static struct fixture *start_and_settle(void)
{
    struct fixture *f = start(1);
    sim_run_for(f->sim, 1100);
    return f;
}

TEST(election, a_route_request_waits_for_the_next_master_which_keeps_its_id_against_the_old_one)
{
    struct fixture *f = start_and_settle();
    struct caller *master = join_group(f, "10.0.1.1:1", 0, 1);
    struct caller *follower = join_group(f, "10.0.1.2:1", 2, 0);
    struct caller *client = open_caller(f);
    caller_close(master);
    sim_run_for(f->sim, 100);
    int32_t request = begin_route(client);
    EXPECT(!caller_reply(client, request, 500));
    caller_close(follower);   /* the group is empty for a moment */
    EXPECT(!caller_reply(client, request, 500));
    struct caller *next = join_group(f, "10.0.1.2:1", 0, 2);
    expect_addresses(caller_reply(client, request, 80), "{\"0\":\"10.0.1.2:1\"}");
    master = join_group(f, "10.0.1.1:1", 0, 1);
    expect_addresses(caller_reply(client, begin_route(client), 80), "{\"0\":\"10.0.1.2:1\"}");
    caller_close(master);
    caller_close(next);
    caller_close(client);
    stop(f);
}

TEST(election, a_new_master_releases_only_the_requests_whose_topic_has_no_other_election)
{
    struct fixture *f = start_and_settle();
    struct caller *masters = open_caller(f), *others = open_caller(f), *client = open_caller(f);
    /* Both groups have WireTopic, and only g has T2. */
    expect_code(register_by(masters, (struct broker){.name = "g", .address = "g:1", .topics = 3, .epoch = 1}), 0);
    expect_code(register_by(masters, (struct broker){.name = "h", .address = "h:1", .topics = 2, .epoch = 1}), 0);
    expect_code(register_by(others, (struct broker){.name = "g", .address = "g:2", .id = 2}), 0);
    expect_code(register_by(others, (struct broker){.name = "h", .address = "h:2", .id = 2}), 0);
    caller_close(masters);
    sim_run_for(f->sim, 100);
    int32_t of_both[2], of_g[2];
    for (int i = 0; i < 2; i++) {
        of_both[i] = begin_route(client);
        of_g[i] = caller_request(client, REQUEST_GET_ROUTEINFO_BY_TOPIC, &route_kind, &(struct route_header){.topic = SLICE("T2")}, SLICE(""));
    }
    EXPECT(!caller_reply(client, of_g[0], 200));
    expect_code(register_by(others, (struct broker){.name = "g", .address = "g:2", .topics = 3, .epoch = 2}), 0);
    for (int i = 0; i < 2; i++) expect_addresses(caller_reply(client, of_g[i], 40), "g:2");
    for (int i = 0; i < 2; i++) EXPECT(!caller_reply(client, of_both[i], 200));
    expect_code(register_by(others, (struct broker){.name = "h", .address = "h:2", .topics = 2, .epoch = 2}), 0);
    for (int i = 0; i < 2; i++) expect_addresses(caller_reply(client, of_both[i], 40), "{\"0\":\"h:2\"}");
    caller_close(others);
    caller_close(client);
    stop(f);
}

TEST(election, the_wait_ends_after_two_seconds_and_a_group_without_epochs_has_none)
{
    for (int64_t epoch = 0; epoch <= 1; epoch++) {
        struct fixture *f = start_and_settle();
        struct caller *master = join_group(f, "10.0.1.1:1", 0, epoch);
        struct caller *follower = join_group(f, "10.0.1.2:1", 2, 0);
        struct caller *client = open_caller(f);
        caller_close(master);
        sim_run_for(f->sim, 100);
        int32_t request = begin_route(client);
        if (epoch) EXPECT(!caller_reply(client, request, 1800));
        expect_addresses(caller_reply(client, request, 400), "{\"2\":\"10.0.1.2:1\"}");
        expect_addresses(caller_reply(client, begin_route(client), 80), "{\"2\":\"10.0.1.2:1\"}");
        caller_close(follower);
        caller_close(client);
        stop(f);
    }
}

/* --- after a start --- */

static const struct broker first_group = {"a", "10.0.0.2:1", 2, .version = "1"};
static const struct broker second_group = {"b", "10.0.0.2:2", 2, .version = "1"};

static struct broker returning(struct broker b, int32_t known_masters)
{
    b.known_masters = known_masters;
    return b;
}

static void expect_groups(struct answer *a, size_t count)
{
    struct arena arena = ARENA_EMPTY;
    struct topic_route route;
    EXPECT(a);
    EXPECT_OK(topic_route_decode(a->frame.body, &arena, &route));
    EXPECT_EQ(route.brokers.count, count);
    arena_done(&arena);
    answer_free(a);
}

static bool is_ready(struct fixture *f)
{
    struct health health = {0};
    namesrv_health(f->ns, &health);
    return health.ready;
}

/* Restarts a name server that knew both groups. The first has registered again. */
static struct caller *restart_with_one_of_two(struct fixture *f)
{
    struct caller *c = open_caller(f);
    expect_code(register_by(c, first_group), 0);
    expect_code(register_by(c, second_group), 0);
    close_server(f);
    caller_close(c);
    open_server(f);
    c = open_caller(f);
    expect_code(register_by(c, returning(first_group, 2)), 0);
    return c;
}

static void refuse_as_java(void *ctx, struct call *call)
{
    (void)ctx;
    call_fail(call, err_new(ERR_NOT_SUPPORTED, "unknown request"));
}

static struct rpc_listener *run_second_group(struct fixture *f)
{
    static const struct rpc_service service = {.handle = refuse_as_java};
    struct rpc_listener *listener;
    EXPECT_OK(rpc_listen(f->client, &(struct addr){.port = 2}, 0, &service, NULL, &listener));
    return listener;
}

TEST(startup, a_new_cluster_has_routes_at_once)
{
    struct fixture *f = start(1);
    int64_t begun_ms = sim_now_ms(f->sim);
    struct caller *c = open_caller(f);
    EXPECT(is_ready(f));
    expect_code(register_by(c, first_group), 0);
    expect_groups(ask_route(c, "T1"), 1);
    EXPECT(sim_now_ms(f->sim) - begun_ms < 200);
    caller_close(c);
    stop(f);
}

TEST(startup, a_running_group_is_awaited_until_its_last_part)
{
    struct fixture *f = start(1);
    struct rpc_listener *second = run_second_group(f);
    struct caller *c = restart_with_one_of_two(f);
    struct broker part = returning(second_group, 2);
    part.is_partial = true;
    sim_run_for(f->sim, 25000);
    EXPECT(!is_ready(f));
    expect_code(ask_route(c, "T1"), RESPONSE_SYSTEM_ERROR);
    expect_code(register_by(c, part), 0);
    expect_code(caller_call(c, REQUEST_GET_BROKER_CLUSTER_INFO, NULL, NULL, SLICE("")), RESPONSE_SYSTEM_ERROR);
    struct route_header h = {.topic = SLICE("T1")};
    int32_t held = caller_request(c, REQUEST_GET_ROUTEINFO_BY_TOPIC, &route_kind, &h, SLICE(""));
    expect_code(register_by(c, returning(second_group, 2)), 0);
    expect_groups(caller_reply(c, held, 200), 2);
    EXPECT(is_ready(f));
    rpc_listener_close(second);
    caller_close(c);
    stop(f);
}

TEST(startup, the_wait_has_a_limit_and_sends_java_clients_elsewhere)
{
    struct fixture *f = start(1);
    struct rpc_listener *second = run_second_group(f);
    struct caller *broker = restart_with_one_of_two(f), *client = open_caller(f), *both[] = {broker, client};
    struct route_header h = {.topic = SLICE("T1")};
    for (size_t i = 0; i < 2; i++) {
        caller_request_as_java(both[i], VERSION_5_5_0, REQUEST_GET_ROUTEINFO_BY_TOPIC, &route_kind, &h);
        EXPECT_EQ(caller_ended(both[i], 2500), both[i] == client);
        EXPECT_EQ(caller_unread(both[i]), both[i] == broker);
    }
    sim_run_for(f->sim, 41000);
    expect_groups(ask_route(broker, "T1"), 1);
    rpc_listener_close(second);
    caller_close(broker);
    caller_close(client);
    stop(f);
}

TEST(startup, a_group_that_is_down_fails_no_request)
{
    struct fixture *f = start(1);
    struct caller *c = restart_with_one_of_two(f);
    expect_groups(ask_route(c, "T1"), 1);
    caller_close(c);
    stop(f);
}

static void never_answer(void *ctx, struct call *call)
{
    (void)ctx;
    call_drop(call);
}

TEST(startup, a_master_that_is_slow_to_answer_is_still_awaited)
{
    static const struct rpc_service service = {.handle = never_answer};
    struct fixture *f = start(1);
    struct rpc_listener *second;
    EXPECT_OK(rpc_listen(f->client, &(struct addr){.port = 2}, 0, &service, NULL, &second));
    struct caller *c = restart_with_one_of_two(f);
    sim_run_for(f->sim, 20000);
    expect_code(ask_route(c, "T1"), RESPONSE_SYSTEM_ERROR);
    expect_code(register_by(c, returning(second_group, 2)), 0);
    expect_groups(ask_route(c, "T1"), 2);
    rpc_listener_close(second);
    caller_close(c);
    stop(f);
}

TEST(startup, a_master_that_accepts_no_connection_is_not_awaited)
{
    struct fixture *f = start(1);
    struct caller *c = open_caller(f);
    sim_loop_new(sim_process_new(f->sim, "10.0.0.3"));
    sim_partition(f->sim, "10.0.0.1", "10.0.0.3", 60000);
    expect_code(register_by(c, first_group), 0);
    expect_code(register_by(c, (struct broker){"b", "10.0.0.3:2", 2, .version = "1"}), 0);
    close_server(f);
    caller_close(c);
    open_server(f);
    c = open_caller(f);
    expect_code(register_by(c, returning(first_group, 2)), 0);
    sim_run_for(f->sim, 2500);
    EXPECT(!is_ready(f));
    sim_run_for(f->sim, 1000);
    expect_groups(ask_route(c, "T1"), 1);
    EXPECT(is_ready(f));
    caller_close(c);
    stop(f);
}

TEST(startup, a_renamed_broker_is_not_awaited)
{
    struct fixture *f = start(1);
    struct rpc_listener *second = run_second_group(f);
    struct caller *c = restart_with_one_of_two(f);
    expect_code(register_by(c, (struct broker){"c", second_group.address, 2}), 0);
    expect_groups(ask_route(c, "T1"), 2);
    rpc_listener_close(second);
    caller_close(c);
    stop(f);
}

TEST(startup, with_an_empty_disk_a_broker_says_how_many_are_missing)
{
    struct fixture *f = start(1);
    struct caller *c = open_caller(f);
    sim_run_for(f->sim, 5000);
    expect_code(register_by(c, returning(first_group, 2)), 0);
    sim_run_for(f->sim, 20000);
    expect_code(ask_route(c, "T1"), RESPONSE_SYSTEM_ERROR);
    expect_code(register_by(c, (struct broker){"java", "10.0.0.2:3", 2}), 0);
    expect_groups(ask_route(c, "T1"), 2);
    caller_close(c);
    stop(f);
}

TEST(startup, a_broker_that_only_reconnects_begins_no_wait)
{
    struct fixture *f = start(1);
    struct caller *c = open_caller(f);
    expect_code(register_by(c, first_group), 0);
    caller_close(c);
    sim_run_for(f->sim, 5000);
    c = open_caller(f);
    expect_code(register_by(c, returning(first_group, 2)), 0);
    expect_groups(ask_route(c, "T1"), 1);
    caller_close(c);
    stop(f);
}

/* --- members --- */

static struct answer *announce_proxy(struct caller *c, const char *name, const char *address)
{
    char body[512];
    snprintf(body, sizeof body, "{'members':[{'kind':'proxy','state':'up','name':'%s','address':'%s'}]}", name, address);
    return caller_call(c, REQUEST_ANNOUNCE_MEMBERS, NULL, NULL, slice_text(body));
}

static void expect_members(struct fixture *f, const char *expected)
{
    struct caller *c = open_caller(f);
    struct answer *a = caller_call(c, REQUEST_GET_MEMBERS, NULL, NULL, SLICE(""));
    struct arena arena = ARENA_EMPTY;
    struct buf text = BUF_EMPTY;
    struct cluster_members all;
    EXPECT_OK(bean_decode(&cluster_members_bean, a->frame.body, &arena, "members", &all));
    for (size_t i = 0; i < all.list.count; i++)
        buf_printf(&text, "%.*s=%s ", SLICE_ARG(all.list.items[i].name), member_state_names[all.list.items[i].state]);
    EXPECT_TEXT(buf_slice(&text), expected);
    buf_done(&text);
    arena_done(&arena);
    answer_free(a);
    caller_close(c);
}

TEST(members, a_group_stays_until_it_is_forgotten)
{
    struct fixture *f = start(1);
    struct caller *c = restart_with_one_of_two(f);
    sim_run_for(f->sim, 5000);
    expect_members(f, "a=up b=down ");
    struct forget_member_header h = {.name = SLICE("a")};
    expect_code(caller_call(c, REQUEST_FORGET_MEMBER, &forget_member_kind, &h, SLICE("")), RESPONSE_SYSTEM_ERROR);
    h.name = SLICE("b");
    expect_code(caller_call(c, REQUEST_FORGET_MEMBER, &forget_member_kind, &h, SLICE("")), 0);
    caller_close(c);
    sim_run_for(f->sim, 2 * 3600000);
    close_server(f);
    open_server(f);
    expect_members(f, "a=down ");
    stop(f);
}

TEST(members, a_proxy_is_replaced_by_its_successor_or_expires)
{
    struct fixture *f = start(1);
    struct caller *c = open_caller(f);
    expect_code(announce_proxy(c, "p", "10.0.0.5:1"), 0);
    expect_code(announce_proxy(c, "q", "10.0.0.6:1"), 0);
    sim_run_for(f->sim, 31000);
    expect_members(f, "p=down q=down ");
    expect_code(announce_proxy(c, "p", "10.0.0.7:1"), 0);
    expect_members(f, "q=down p=up ");
    caller_close(c);
    sim_run_for(f->sim, 3580000);
    expect_members(f, "p=down ");
    stop(f);
}

TEST(members, only_the_run_of_a_proxy_that_is_up_reports_its_stop)
{
    struct fixture *f = start(1);
    struct caller *former = open_caller(f), *next = open_caller(f);
    struct slice stopped = SLICE("{'members':[{'kind':'proxy','state':'stopped','name':'p','address':'h:1'}]}");
    expect_code(announce_proxy(former, "p", "h:1"), 0);
    expect_code(announce_proxy(next, "p", "h:1"), 0);
    expect_code(caller_call(former, REQUEST_ANNOUNCE_MEMBERS, NULL, NULL, stopped), 0);
    expect_members(f, "p=up ");
    expect_code(caller_call(next, REQUEST_ANNOUNCE_MEMBERS, NULL, NULL, stopped), 0);
    expect_members(f, "p=stopped ");
    caller_close(former);
    caller_close(next);
    stop(f);
}

TEST(members, their_number_and_texts_are_limited)
{
    struct fixture *f = start(1);
    struct caller *c = open_caller(f);
    char name[MEMBER_TEXT_MAX + 2] = "";
    memset(name, 'x', MEMBER_TEXT_MAX + 1);
    expect_code(announce_proxy(c, name, "h:1"), RESPONSE_INVALID_PARAMETER);
    expect_code(announce_proxy(c, "p", ""), RESPONSE_INVALID_PARAMETER);
    expect_code(announce_proxy(c, name + 1, "h:1"), 0);
    for (int i = 1; i < MEMBERS_OF_KIND_MAX;) {
        struct buf body = BUF_EMPTY;
        buf_put_text(&body, "{'members':[");
        for (int k = 0; k < 195; k++, i++)
            buf_printf(&body, "%s{'kind':'proxy','state':'up','name':'%d','address':'%d'}", k ? "," : "", i, i);
        buf_put_text(&body, "]}");
        expect_code(caller_call(c, REQUEST_ANNOUNCE_MEMBERS, NULL, NULL, buf_slice(&body)), 0);
        buf_done(&body);
    }
    expect_code(announce_proxy(c, "more", "h:2"), RESPONSE_INVALID_PARAMETER);
    caller_close(c);
    stop(f);
}
