/* A broker and its name servers, which here are played by the test. */
#include "flow/flow.h"

#include "broker/registration_body.h"
#include "broker/state.h"
#include "codec/body/body_register.h"
#include "os/network.h"
#include "rpc/rpc.h"

#include <stdio.h>
#include <stdlib.h>

/* A name server that remembers what it was told last. */
struct names {
    struct sim_process *process;
    struct rpc_listener *listener;
    const char *answer;             /* body of its replies to registrations; NULL: it does not answer */
    int registrations, goodbyes;
    char address[80];
    char ha_address[80];
    size_t topics;                  /* of the last registration */
    int64_t counter;                /* of its data version */
    int32_t perm;                   /* of the topic T */
    size_t attributes;              /* of that topic */
    bool joins_parts, refuses;
    size_t mappings;                /* of the last registration */
    struct data_version version;
    int version_changes;
    int whole_lists;                /* Without a mapping, so that they can remove routes. */
};

static void remember(struct names *n, const struct call *call)
{
    struct arena arena = ARENA_EMPTY;
    struct register_body body;
    struct register_broker_header h;
    EXPECT_OK(header_decode(&register_broker_kind, call->frame, &h));
    EXPECT_OK(register_body_decode(call->body, h.compressed, call->version, &arena, &body));
    snprintf(n->ha_address, sizeof n->ha_address, "%.*s", SLICE_ARG(h.ha_server_addr));
    snprintf(n->address, sizeof n->address, "%.*s", SLICE_ARG(h.broker_addr));
    n->registrations++;
    n->topics = body.table.topics.count;
    n->mappings = body.table.mappings.count;
    n->whole_lists += !n->mappings;
    n->version_changes += !data_version_eq(&n->version, body.table.version);
    n->version = *body.table.version;
    n->counter = body.table.version->counter;
    for (size_t i = 0; i < n->topics; i++) {
        if (!slice_eq(body.table.topics.items[i].name, SLICE("T"))) continue;
        n->perm = body.table.topics.items[i].perm;
        n->attributes = body.table.topics.items[i].attributes.count;
    }
    arena_done(&arena);
}

static void handle(void *ctx, struct call *call)
{
    struct names *n = ctx;
    if (call->code == REQUEST_REGISTER_BROKER) remember(n, call);
    n->goodbyes += call->code == REQUEST_UNREGISTER_BROKER;
    struct register_broker_reply_header reply = {.joins_parts = true};
    header_set(&reply, register_broker_reply, joins_parts);
    if (n->joins_parts) call_reply(call, n->refuses, NULL, &register_broker_reply_kind, &reply, SLICE(""));
    else if (n->answer) call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, slice_text(n->answer));
    else call_drop(call);
}

static void names_start(struct flow *f, struct names *n, const char *ip, const char *answer)
{
    struct rpc_service service = {.handle = handle, .ctx = n};
    struct rpc_options options = rpc_options_default();
    struct addr at = {.port = 9876};
    *n = (struct names){.process = sim_process_new(f->sim, ip), .answer = answer};
    EXPECT_OK(rpc_listen(sim_loop_new(n->process), &at, 0, &service, &options, &n->listener));
}

static struct flow *start_with_one(struct names *n, const char *answer)
{
    static const char *const settings[] = {"namesrvAddr=10.0.0.3:9876", "brokerIP2=10.9.9.9", NULL};
    struct flow *f = flow_start(settings);
    names_start(f, n, "10.0.0.3", answer);
    sim_run_for(f->sim, 35000);
    /* Without an answer, the broker cannot check for a second master, and so does not register. */
    EXPECT_EQ(n->registrations >= 1, answer != NULL);
    return f;
}

static void set_key(struct flow *f, const char *pair)
{
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, pair, NULL), RESPONSE_SUCCESS);
    sim_run_for(f->sim, 1000);
}

TEST(registration, topics_have_no_permission_that_the_broker_has_not)
{
    struct names n;
    struct flow *f = start_with_one(&n, "");
    assert_string_equal(n.ha_address, "10.9.9.9:10912");
    flow_make_topic(f, "T", 1);
    EXPECT_EQ(n.perm, 6);
    int64_t counter = n.counter;
    set_key(f, "brokerPermission=4");
    EXPECT_EQ(n.perm, 4);
    EXPECT(n.topics > 10 && n.counter > counter);   /* all of them, and under another version, or nobody would look */
    counter = n.counter;
    set_key(f, "brokerPermission=6");
    EXPECT_EQ(n.perm, 6);
    EXPECT(n.topics > 10 && n.counter > counter);
    rpc_listener_close(n.listener);
    flow_stop(f);
}

TEST(registration, name_servers_that_are_named_later_are_told_and_those_no_longer_named_are_not)
{
    struct names first, second;
    struct flow *f = start_with_one(&first, "");
    names_start(f, &second, "10.0.0.4", "");
    set_key(f, "namesrvAddr=10.0.0.4:9876;10.0.0.3:9876;10.0.0.4:9876");
    EXPECT_EQ(second.registrations, 1);
    set_key(f, "namesrvAddr=10.0.0.4:9876");
    int before = first.registrations;
    flow_make_topic(f, "T", 1);
    sim_run_for(f->sim, 61000);
    EXPECT_EQ(first.registrations, before);
    EXPECT(second.registrations > 3);
    set_key(f, "namesrvAddr=");
    before = second.registrations;
    sim_run_for(f->sim, 61000);
    EXPECT_EQ(second.registrations, before);
    flow_make_topic(f, "U", 1);
    rpc_listener_close(first.listener);
    rpc_listener_close(second.listener);
    flow_stop(f);
}

TEST(registration, a_name_server_may_make_topics_ordered)
{
    struct names n;
    struct flow *f = start_with_one(&n, "{\"table\":{\"T\":\"broker-a:1\",\"TBW102\":\"broker-a:1\",\"None\":\"x\"}}");
    struct get_topic_config_header h = {.topic = SLICE("T")};
    flow_make_topic(f, "T", 1);
    sim_run_for(f->sim, 61000);
    struct answer *a = caller_call(f->caller, REQUEST_GET_TOPIC_CONFIG, &get_topic_config_kind, &h, (struct slice){NULL, 0});
    EXPECT(memmem(a->frame.body.p, a->frame.body.n, "\"order\":true", 12));
    answer_free(a);
    rpc_listener_close(n.listener);
    flow_stop(f);
}

/* All topics under a new version would give back the write permission that an operator has wiped. */
TEST(registration, the_version_that_an_order_flag_makes_is_told_at_once_and_not_with_all_topics)
{
    struct names n;
    struct flow *f = start_with_one(&n, "");
    flow_make_topic(f, "T", 1);
    int64_t unordered = n.counter;
    n.answer = "{\"table\":{\"T\":\"broker-a:1\"}}";
    sim_run_for(f->sim, 30000);   /* one regular registration gets that answer */
    EXPECT(n.topics == 1 && n.counter > unordered);
    int64_t counter = n.counter;
    sim_run_for(f->sim, 31000);
    EXPECT(n.topics > 10);
    EXPECT_EQ(n.counter, counter);
    rpc_listener_close(n.listener);
    flow_stop(f);
}

static void expect_short_waits_for_silent_server(const char *first_answer)
{
    struct names n;
    struct flow *f = start_with_one(&n, first_answer);
    n.answer = NULL;
    int64_t begun = sim_now_ms(f->sim);
    flow_make_topic(f, "T", 1);
    EXPECT(sim_now_ms(f->sim) - begun <= 4000);
    char name[16];
    for (int i = 0; i < 200; i++) {   /* made by sending: nobody waits for the name server */
        snprintf(name, sizeof name, "New%d", i);
        EXPECT_EQ(flow_send(f, name, 0, "", "x").code, RESPONSE_SUCCESS);
    }
    sim_run_for(f->sim, 1000);   /* what is on its way arrives */
    int before = n.registrations;
    sim_run_for(f->sim, 30000);
    EXPECT(n.registrations - before < 5);
    rpc_listener_close(n.listener);
    flow_stop(f);
}

TEST(registration, a_name_server_that_never_answers_holds_nobody_up_for_long) { expect_short_waits_for_silent_server(NULL); }

TEST(registration, a_name_server_that_stops_answering_causes_no_long_wait) { expect_short_waits_for_silent_server(""); }

static void stopped(void *ctx) { *(bool *)ctx = true; }

struct stopping {
    struct flow *flow;
    bool done;
};

static void stop(void *ctx)
{
    struct stopping *s = ctx;
    broker_stop(s->flow->broker, stopped, &s->done);
}

TEST(registration, a_broker_that_said_goodbye_does_not_come_back)
{
    struct names n;
    struct flow *f = start_with_one(&n, "");
    n.answer = NULL;   /* so that the stop takes its second */
    struct stopping s = {.flow = f};
    sim_call(f->loop, stop, &s);
    sim_run_for(f->sim, 100);
    EXPECT_EQ(n.goodbyes, 1);
    EXPECT(!s.done);
    int before = n.registrations;
    flow_make_topic(f, "T", 1);
    EXPECT_EQ(flow_send(f, "New", 0, "", "x").code, RESPONSE_SUCCESS);
    set_key(f, "brokerPermission=4");
    sim_run_for(f->sim, 1500);
    EXPECT(s.done);
    EXPECT_EQ(n.registrations, before);
    rpc_listener_close(n.listener);
    flow_stop(f);
}

TEST(registration, a_stop_does_not_wait_for_a_name_server_that_never_had_the_broker)
{
    struct names n;
    struct flow *f = start_with_one(&n, NULL);
    struct stopping s = {.flow = f};
    sim_call(f->loop, stop, &s);
    sim_run_for(f->sim, 500);
    EXPECT(s.done);
    EXPECT_EQ(n.goodbyes, 0);
    rpc_listener_close(n.listener);
    flow_stop(f);
}

TEST(registration, a_change_that_one_name_server_has_waits_only_briefly_for_the_other)
{
    struct names first, second;
    struct flow *f = start_with_one(&first, "");
    names_start(f, &second, "10.0.0.4", "");
    set_key(f, "namesrvAddr=10.0.0.3:9876;10.0.0.4:9876");
    second.answer = NULL;
    int64_t begun_ms = sim_now_ms(f->sim);
    flow_make_topic_with(f, "T", 1, "+message.type=FIFO");
    assert_in_range(sim_now_ms(f->sim) - begun_ms, 1000, 2000);   /* Without an answer it waits 3 s. */
    EXPECT(first.attributes > 0);
    rpc_listener_close(first.listener);
    rpc_listener_close(second.listener);
    flow_stop(f);
}

TEST(registration, with_single_topic_register_every_registration_lists_all_topics)
{
    struct names n;
    struct flow *f = start_with_one(&n, "");
    size_t before = n.topics;
    set_key(f, "enableSingleTopicRegister=true");
    flow_make_topic(f, "T", 1);
    EXPECT_EQ(n.topics, before + 1);
    rpc_listener_close(n.listener);
    flow_stop(f);
}

/* --- a name server like Java's: it handles requests in any order, and updates known topics only under a new version --- */

enum { SLOW_CALLS_MAX = 64 };

struct slow_names {
    struct tasks *tasks;
    struct rpc_listener *listener;
    struct timer work;
    struct call *calls[SLOW_CALLS_MAX];
    size_t count;
    bool is_busy;                   /* It refuses registrations. */
    struct data_version version;
    int32_t queues;                 /* of the topic T */
};

static void apply_slowly(struct slow_names *n, const struct frame *request)
{
    struct arena arena = ARENA_EMPTY;
    struct register_body body;
    EXPECT_OK(register_body_decode(request->body, false, request->version, &arena, &body));
    for (size_t i = 0; i < body.table.topics.count && !data_version_eq(&n->version, body.table.version); i++)
        if (slice_eq(body.table.topics.items[i].name, SLICE("T"))) n->queues = body.table.topics.items[i].write_queues;
    n->version = *body.table.version;
    arena_done(&arena);
}

static void work_in_reverse(void *ctx)
{
    struct slow_names *n = ctx;
    while (n->count) {
        struct call *call = n->calls[--n->count];
        struct frame *request = (struct frame *)call->frame;
        apply_slowly(n, request);
        call_reply_ok(call);
        free(request);
    }
}

static void handle_slowly(void *ctx, struct call *call)
{
    struct slow_names *n = ctx;
    if (call->code != REQUEST_REGISTER_BROKER || n->is_busy || n->count == SLOW_CALLS_MAX) {
        call_fail(call, err_new(ERR_REFUSED, "busy"));
        return;
    }
    call->frame = frame_copy(call->frame);
    n->calls[n->count++] = call;
    if (!n->work.armed) timer_start(n->tasks, &n->work, 300);
}

TEST(registration, no_change_is_overtaken_by_a_later_registration_or_lost_in_a_refused_one)
{
    struct flow *f = flow_start((const char *const[]){"namesrvAddr=10.0.0.3:9876", NULL});
    struct loop *loop = sim_loop_new(sim_process_new(f->sim, "10.0.0.3"));
    struct slow_names n = {rpc_tasks(loop)};
    struct rpc_options options = rpc_options_default();
    timer_init(&n.work, work_in_reverse, &n);
    EXPECT_OK(rpc_listen(loop, &(struct addr){.port = 9876}, 0, &(struct rpc_service){.handle = handle_slowly, .ctx = &n}, &options, &n.listener));
    sim_run_for(f->sim, 5000);
    for (int32_t queues = 1; queues <= 4; queues++) {
        flow_make_topic(f, "T", queues);
        EXPECT_EQ(n.queues, queues);
    }
    n.is_busy = true;
    flow_make_topic(f, "T", 8);
    n.is_busy = false;
    flow_make_topic(f, "U", 1);
    EXPECT_EQ(n.queues, 8);
    sim_run_for(f->sim, 1000);
    rpc_listener_close(n.listener);
    flow_stop(f);
}

/* --- a table that is registered in parts --- */

static struct flow *start_large(struct names *n)
{
    struct flow *f = start_with_one(n, "");
    struct buf list = BUF_EMPTY;
    n->joins_parts = true;
    buf_printf(&list, "{'topicConfigList':[");
    for (int i = 2100; i >= 0; i--) buf_printf(&list, "{'topicName':'L%d','readQueueNums':1,'writeQueueNums':1,'perm':6}%s", i, i ? "," : "]}");
    buf_put_u8(&list, 0);
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_TOPIC_LIST, NULL, NULL, (const char *)list.p, NULL), RESPONSE_SUCCESS);
    buf_done(&list);
    sim_run_for(f->sim, 31000);
    return f;
}

TEST(registration, a_change_of_a_large_table_has_the_mapping_that_keeps_other_routes)
{
    struct names n;
    struct flow *f = start_large(&n);
    flow_make_topic_with(f, "T", 1, "+message.type=DELAY");
    EXPECT_EQ(n.attributes, 0);   /* No name server needs this one. */
    EXPECT_EQ(n.mappings, 1);
    EXPECT_EQ(n.perm, 6);
    rpc_listener_close(n.listener);
    flow_stop(f);
}

TEST(registration, a_refused_part_does_not_undo_a_wiped_permission)
{
    struct names n;
    struct flow *f = start_large(&n);
    n.version_changes = 0;
    n.refuses = true;
    sim_run_for(f->sim, 31000);
    n.refuses = false;
    sim_run_for(f->sim, 31000);
    EXPECT_EQ(n.version_changes, 0);
    rpc_listener_close(n.listener);
    flow_stop(f);
}

TEST(registration, a_change_does_not_wait_for_the_parts_of_a_silent_name_server)
{
    struct names n;
    struct flow *f = start_large(&n);
    n.joins_parts = false;
    n.answer = NULL;
    for (int queues = 1; queues < 20; queues++) {
        int64_t begun = sim_now_ms(f->sim);
        flow_make_topic(f, "T", queues);
        EXPECT(sim_now_ms(f->sim) - begun <= 4000);
    }
    rpc_listener_close(n.listener);
    flow_stop(f);
}

TEST(registration, a_java_name_server_gets_a_large_table_in_one_frame_only_once)
{
    struct names n;
    struct flow *f = start_large(&n);
    n.joins_parts = false;
    n.whole_lists = n.version_changes = 0;
    sim_run_for(f->sim, 100000);
    EXPECT_EQ(n.whole_lists, 1);
    EXPECT_EQ(n.version_changes, 0);
    rpc_listener_close(n.listener);
    flow_stop(f);
}

static bool has_whole_list(void *names) { return ((struct names *)names)->whole_lists; }
static bool has_registration(void *names) { return ((struct names *)names)->registrations; }

/* A frame that lacked the new topic would remove its route. */
TEST(registration, one_frame_has_the_topics_that_are_created_while_it_is_encoded)
{
    for (int creations = 1; creations <= 20; creations += 19) {
        struct names n;
        struct flow *f = start_large(&n);
        n.joins_parts = false;
        n.whole_lists = n.registrations = 0;
        EXPECT(sim_run_until(f->sim, has_registration, &n, 31000));
        sim_process_delay_work(f->process, 2000);
        sim_run_for(f->sim, 1000);
        EXPECT_EQ(n.whole_lists, 0);
        for (int i = 0; i < creations && !n.whole_lists; i++) {
            struct buf list = BUF_EMPTY;
            buf_printf(&list, "{'topicConfigList':[{'topicName':'new%d'}]}", i);
            caller_request(f->caller, REQUEST_UPDATE_AND_CREATE_TOPIC_LIST, NULL, NULL, buf_slice(&list));
            buf_done(&list);
            sim_run_until(f->sim, has_whole_list, &n, creations == 1 ? 10000 : 2000);
        }
        EXPECT_EQ(n.whole_lists, 1);
        size_t listed = n.topics;
        sim_process_delay_work(f->process, 0);
        sim_run_for(f->sim, 10000);
        EXPECT_EQ(listed, flow_metric(f, "rocketmq_topic_number"));
        rpc_listener_close(n.listener);
        flow_stop(f);
    }
}

/* --- addresses --- */

/* The addresses of the name mq.example, separated by semicolons; NULL: DNS is down. */
static const char *dns_answer;

static err_t resolve_example(struct slice host, uint16_t port, struct resolved *out)
{
    struct slice rest = slice_text(dns_answer);
    struct slice one;
    if (!dns_answer || !slice_eq(host, SLICE("mq.example"))) return err_new(ERR_ADDRESS, "unknown");
    for (out->count = 0; slice_split(&rest, ';', &one); out->count++) {
        EXPECT_OK(addr_parse(one, &out->items[out->count]));
        out->items[out->count].port = port;
    }
    return NULL;
}

/* Expects the address in the latest registration, and in the id and record of a new message. */
static void expect_address(struct flow *f, const struct names *n, const char *route,
                           const char *id_prefix, const char *store_host)
{
    char text[ADDR_TEXT_MAX];
    assert_string_equal(n->address, route);
    struct sent s = flow_send(f, "T", 0, "", "x");
    EXPECT(slice_starts(slice_text(s.msg_id), slice_text(id_prefix)));
    struct pulled p = flow_pull(f, "T", 0, s.queue_offset, "*");
    EXPECT_EQ(p.count, 1);
    assert_string_equal(addr_format(&p.messages[0].store_host, text), store_host);
}

TEST(registration, routes_and_ids_follow_an_address_that_is_changed_while_running)
{
    struct names n;
    flow_resolver = resolve_example;
    dns_answer = "10.1.1.1:0";
    struct flow *f = start_with_one(&n, "");
    flow_make_topic(f, "T", 1);
    set_key(f, "brokerIP1=mq.example\nlistenPort=32001\nbrokerIP2=\nhaListenPort=32002");
    expect_address(f, &n, "mq.example:32001", "0A01010100007D01", "10.1.1.1:32001");
    assert_string_equal(n.ha_address, "mq.example:32002");
    set_key(f, "brokerIP1=unknown.example");
    expect_address(f, &n, "unknown.example:32001", "0A01010100007D01", "10.1.1.1:32001");
    set_key(f, "brokerIP1=fd00::1");
    expect_address(f, &n, "[fd00::1]:32001", "FD000000", "[fd00::1]:32001");
    const char *wrong = "listenPort=1\nbrokerIP1=a b";
    EXPECT(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, wrong, NULL) != RESPONSE_SUCCESS);
    set_key(f, "brokerIP1=");
    expect_address(f, &n, "127.0.0.2:32001", "7F00000200007D01", "127.0.0.2:32001");
    rpc_listener_close(n.listener);
    flow_stop(f);
    flow_resolver = NULL;
}

TEST(registration, with_dns_lookup_the_broker_registers_at_every_address_of_a_name)
{
    static const char *const settings[] = {"namesrvAddr=mq.example:9876",
                                           "fetchNameSrvAddrByDnsLookup=true", NULL};
    struct names first, second;
    flow_resolver = resolve_example;
    dns_answer = NULL;
    struct flow *f = flow_start(settings);
    names_start(f, &first, "10.0.0.3", "");
    names_start(f, &second, "10.0.0.4", "");
    sim_run_for(f->sim, 1000);
    dns_answer = "10.0.0.3:0;10.0.0.4:0";
    sim_run_for(f->sim, 31000);
    EXPECT(first.topics > 10 && second.topics > 10);
    dns_answer = NULL; /* known name servers are kept */
    sim_run_for(f->sim, 31000);
    int before = first.registrations;
    sim_run_for(f->sim, 31000);
    EXPECT(first.registrations > before);
    dns_answer = "10.0.0.4:0";
    sim_run_for(f->sim, 31000);
    before = first.registrations;
    int second_before = second.registrations;
    sim_run_for(f->sim, 61000);
    EXPECT_EQ(first.registrations, before);
    EXPECT(second.registrations > second_before);
    rpc_listener_close(first.listener);
    rpc_listener_close(second.listener);
    flow_stop(f);
    flow_resolver = NULL;
}

/* --- settings --- */

TEST(settings, changes_by_request_are_kept_in_the_file_that_was_named)
{
    static const char *const settings[] = {"brokerConfigPath=/conf/broker.conf", NULL};
    struct flow *f = flow_start(settings);
    struct buf text = BUF_EMPTY;
    err_t e = fs_make_durable_folder(sim_fs_disk(f->disk), "/conf");
    EXPECT_OK(e);
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, "traceOn=false\nmaxTransferCountOnMessageInMemory=7", NULL), RESPONSE_SUCCESS);
    EXPECT_OK(fs_read_file(sim_fs_disk(f->disk), "/conf/broker.conf", 1 << 20, &text));
    EXPECT(memmem(text.p, text.n, "\ntraceOn=false\n", 15));
    EXPECT(memmem(text.p, text.n, "\nmaxTransferCountOnMessageInMemory=7\n", 37));
    struct config again;
    config_init(&again, CONFIG_BROKER);
    EXPECT_OK(config_load(&again, buf_slice(&text), "broker.conf"));
    EXPECT_EQ(again.store.transfer_memory_count, 7);
    config_done(&again);
    buf_done(&text);
    flow_stop(f);
}

TEST(settings, sends_before_their_time_are_refused)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    char pair[64];
    int64_t begins_ms = sim_tune(f->sim)->start_wall_ms + sim_now_ms(f->sim) + 60000;
    snprintf(pair, sizeof pair, "startAcceptSendRequestTimeStamp=%lld", (long long)begins_ms);
    set_key(f, pair);
    struct sent s = flow_send(f, "T", 0, "", "x");
    EXPECT_EQ(s.code, RESPONSE_SYSTEM_ERROR);
    EXPECT(strstr(s.remark, "broker unable to service, until 20"));
    sim_run_for(f->sim, 61000);
    EXPECT_EQ(flow_send(f, "T", 0, "", "x").code, RESPONSE_SUCCESS);
    set_key(f, "startAcceptSendRequestTimeStamp=9223372036854775807");
    EXPECT_EQ(flow_send(f, "T", 0, "", "x").code, RESPONSE_SYSTEM_ERROR);
    flow_stop(f);
}

TEST(settings, a_slave_with_the_id_of_its_master_does_not_start)
{
    struct flow *f = flow_start(NULL);
    struct broker_options o = {.config = &f->config};
    struct broker *slave;
    EXPECT_OK(config_set(&f->config, SLICE("brokerRole"), SLICE("SLAVE")));
    EXPECT_ERR(broker_new(&o, &slave), ERR_CONFIG);
    flow_stop(f);
}

TEST(settings, a_broker_that_would_not_check_what_users_may_do_does_not_start)
{
    struct flow *f = flow_start(NULL);
    struct broker_options o = {.config = &f->config};
    struct broker *open;
    EXPECT_OK(config_set(&f->config, SLICE("authorizationEnabled"), SLICE("true")));
    EXPECT_ERR(broker_new(&o, &open), ERR_CONFIG);
    flow_stop(f);
}

static void measure_first_part(void *ctx)
{
    enum { PART_BYTES = 256 << 10, TOPICS = 1000 };
    struct broker *b = ctx;
    struct registration_cursor cursor = {0};
    struct map names = MAP_EMPTY;
    struct buf body = BUF_EMPTY;
    char name[128];
    for (int i = 0; i < TOPICS; i++) {
        snprintf(name, sizeof name, "T%0100d", i);
        topics_ensure(b->topics, slice_text(name), 1, PERM_READ | PERM_WRITE, false, 0);
    }
    registration_next_part(b, &cursor, &names);
    registration_encode(b, &names, &body);
    EXPECT(body.n > PART_BYTES * 3 / 4 && body.n <= PART_BYTES);
    buf_done(&body);
    map_done(&names);
}

TEST(registration, a_part_with_plain_names_is_nearly_full)
{
    struct flow *f = flow_start(NULL);
    sim_call(f->loop, measure_first_part, f->broker);
    flow_stop(f);
}
