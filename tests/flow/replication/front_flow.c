/* front_flow.c: the ports of replicas, with real brokers behind them and roles set by the test. */
#include "flow/flow.h"
#include "base/text.h"
#include "flow/grpc/grpc_world.h"
#include "flow/security/signed_caller.h"

#include "auth/auth.h"
#include "base/memory_budget.h"
#include "codec/body/body_queue.h"
#include "failover/front_state.h"
#include "net/input_budget.h"
#include "net/output_claim.h"

#include <stdio.h>
#include <stdlib.h>

enum { REPLICAS = 3, PORT = 10911, SOON_MS = 400 };

#define NO_BODY ((struct slice){NULL, 0})

struct replica {
    struct world_broker *machine;
    struct broker_options options;
    char address[32];
    struct replica_front *front;
    struct broker *broker;
    const struct replica *leader; /* for the next call of forward() */
    struct timer step;
    bool is_drained;
};

struct replicas {
    struct grpc_world *world;
    struct replica all[REPLICAS];
};

/* --- role changes; each runs as a turn of the replica's loop --- */

static void step(void *ctx)
{
    struct replica *r = ctx;
    timer_start(&r->machine->loop->tasks, &r->step, 100);
}

static void open_front(void *ctx)
{
    struct replica *r = ctx;
    timer_init(&r->step, step, r);
    step(r);
    EXPECT_OK(replica_front_new(&(struct replica_front_options){.broker = &r->options}, &r->front));
}

static void promote(void *ctx)
{
    struct replica *r = ctx;
    EXPECT_OK(broker_new(&r->options, &r->broker));
    replica_front_serve(r->front, r->broker);
}

static void demote(void *ctx)
{
    struct replica *r = ctx;
    replica_front_release_broker(r->front);
    EXPECT_OK(broker_free(r->broker));
    r->broker = NULL;
}

static void forward(void *ctx)
{
    struct replica *r = ctx;
    replica_front_forward(r->front, slice_text(r->leader->address));
}

static void close_front(void *ctx)
{
    struct replica *r = ctx;
    if (!r->front) return;
    demote(r);
    timer_stop(&r->machine->loop->tasks, &r->step);
    replica_front_free(r->front);
    r->front = NULL;
}

static void change(struct replica *r, void (*action)(void *ctx))
{
    sim_call(r->machine->loop, action, r);
}

static void follow(struct replica *r, const struct replica *leader)
{
    r->leader = leader;
    change(r, forward);
}

/* All replicas hold. Each has its own store, with the topic T. */
static struct replicas *start_with(const char *const *settings)
{
    struct replicas *g = must_zero(sizeof *g);
    g->world = grpc_world_start(
        &(struct world_options){.seed = 1, .brokers = REPLICAS, .broker = settings});
    world_topic(g->world, "T", 1, "");
    for (int i = 0; i < REPLICAS; i++) {
        struct replica *r = &g->all[i];
        world_stop_broker(g->world, i);
        sim_run_for(g->world->sim, SOON_MS);
        r->machine = &g->world->brokers[i];
        snprintf(r->address, sizeof r->address, "10.0.0.%d:%d", i + 2, PORT);
        r->options = (struct broker_options){
            .loop = r->machine->loop,
            .fs = sim_fs_disk(r->machine->disk),
            .config = &r->machine->config,
            .no_listeners = true,
        };
        EXPECT_OK(addr_parse(slice_text(r->address), &r->options.listen));
        r->options.advertised = r->options.listen;
        change(r, open_front);
    }
    return g;
}

/* Replica 0 leads, and the others follow it. */
static struct replicas *start_led(const char *const *settings)
{
    struct replicas *g = start_with(settings);
    change(&g->all[0], promote);
    for (int i = 1; i < REPLICAS; i++) {
        follow(&g->all[i], &g->all[0]);
    }
    return g;
}

static void stop(struct replicas *g)
{
    for (int i = 0; i < REPLICAS; i++) {
        change(&g->all[i], close_front);
    }
    grpc_world_stop(g->world);
    free(g);
}

/* --- clients --- */

static int32_t begin_send(struct caller *c, struct slice body)
{
    struct send_header h = flow_send_fields("T", 0);
    return caller_request(c, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, body);
}

/* Returns the code of the reply, or -1 if none comes in time. */
static int32_t code_of(struct caller *c, int32_t opaque, int64_t limit_ms)
{
    struct answer *a = caller_reply(c, opaque, limit_ms);
    int32_t code = a ? a->frame.code : -1;
    if (a) answer_free(a);
    return code;
}

static void expect_stored_at(struct caller *c, int32_t opaque, const char *queue_offset)
{
    struct answer *a = caller_reply(c, opaque, SOON_MS);
    EXPECT(a);
    EXPECT_EQ(a->frame.code, RESPONSE_SUCCESS);
    EXPECT_TEXT(frame_get(&a->frame, SLICE("queueOffset")), queue_offset);
    answer_free(a);
}

/* The pull relies on the subscription in the client's heartbeat. */
static int32_t begin_pull(struct caller *c, int64_t queue_offset)
{
    enum { SUSPEND = 2 };
    struct pull_header h = {
        .topic = SLICE("T"),
        .consumer_group = SLICE("G"),
        .queue_offset = queue_offset,
        .max_msg_nums = 32,
        .sys_flag = SUSPEND,
        .suspend_timeout_millis = 20000,
        .sub_version = 1,
        .expression_type = SLICE("TAG"),
    };
    return caller_request(c, REQUEST_PULL_MESSAGE, &pull_kind, &h, NO_BODY);
}

static struct caller *connect_consumer(struct replicas *g, int replica, const char *client_id)
{
    struct caller *c = world_connect(g->world, replica);
    flow_subscribe(NULL, c, client_id, "G", "T", "*", 1);
    return c;
}

/* Returns how often the client id occurs in the reply to a request about the group. */
static int count_listed(struct replicas *g, int replica, int32_t code, const char *client_id)
{
    struct caller *c = world_connect(g->world, replica);
    struct consumer_list_header h = {.consumer_group = SLICE("G")};
    struct answer *a = caller_call(c, code, &consumer_list_kind, &h, NO_BODY);
    struct slice body = a->frame.body;
    int count = 0;
    for (size_t i = 0; i < body.n; i++) {
        count += slice_starts(slice_skip(body, i), slice_text(client_id));
    }
    answer_free(a);
    caller_close(c);
    return count;
}

static int count_members(struct replicas *g, int replica, const char *client_id)
{
    return count_listed(g, replica, REQUEST_GET_CONSUMER_LIST_BY_GROUP, client_id);
}

/* --- holding --- */

TEST(front, held_requests_are_served_in_order_after_a_promotion)
{
    struct replicas *g = start_with(NULL);
    struct caller *c = world_connect(g->world, 0);
    int32_t first = begin_send(c, SLICE("first"));
    int32_t second = begin_send(c, SLICE("second"));
    EXPECT_EQ(code_of(c, first, 1000), -1);
    EXPECT_EQ(replica_front_in_flight(g->all[0].front), 0);
    change(&g->all[0], promote);
    expect_stored_at(c, first, "0");
    expect_stored_at(c, second, "1");
    caller_close(c);
    stop(g);
}

TEST(front, a_request_without_a_leader_fails_before_the_clients_timeout_and_is_not_stored)
{
    struct replicas *g = start_with(NULL);
    struct caller *c = world_connect(g->world, 0);
    int32_t lost = begin_send(c, SLICE("lost"));
    EXPECT_EQ(code_of(c, lost, FRONT_HOLD_MS - 100), -1);
    EXPECT_EQ(code_of(c, lost, SOON_MS), RESPONSE_SERVICE_NOT_AVAILABLE);
    change(&g->all[0], promote);
    expect_stored_at(c, begin_send(c, SLICE("kept")), "0");
    caller_close(c);
    stop(g);
}

TEST(front, a_follower_reports_its_own_refusals)
{
    struct replicas *g = start_with(NULL);
    struct caller *c = world_connect(g->world, 1);
    EXPECT_EQ(code_of(c, begin_send(c, SLICE("x")), FRONT_HOLD_MS + SOON_MS),
              RESPONSE_SERVICE_NOT_AVAILABLE);
    change(&g->all[0], promote);
    follow(&g->all[1], &g->all[0]);
    struct answer *a = caller_call(c, REQUEST_GET_REFUSALS, NULL, NULL, SLICE(""));
    EXPECT(text_contains(a->frame.body, "is not the leader of its group"));
    EXPECT(text_contains(a->frame.body, "\"topic\":\"T\""));
    answer_free(a);
    caller_close(c);
    stop(g);
}

TEST(front, held_bytes_are_limited_and_a_closed_connection_gives_its_share_back)
{
    enum { BODY_BYTES = 8 << 20, FITTING = FRONT_REQUEST_BYTES_MAX / BODY_BYTES - 1 };
    struct replicas *g = start_with(NULL);
    struct sim_options *network = sim_tune(g->world->sim);
    network->window_min_bytes = network->window_max_bytes = 2 * FRONT_REQUEST_BYTES_MAX;
    struct slice body = slice_of(must_zero(BODY_BYTES), BODY_BYTES);
    for (int round = 0; round < 2; round++) {
        struct caller *c = world_connect(g->world, 0);
        int32_t last_held = 0;
        for (int i = 0; i < FITTING; i++) {
            last_held = begin_send(c, body);
        }
        EXPECT_EQ(code_of(c, begin_send(c, body), 1000), RESPONSE_SERVICE_NOT_AVAILABLE);
        EXPECT_EQ(code_of(c, last_held, 100), -1);
        caller_close(c);
        sim_run_for(g->world->sim, 100);
    }
    free((void *)body.p);
    stop(g);
}

TEST(front, held_requests_count_against_the_memory_budget)
{
    static const uint8_t body[1 << 20];
    struct replicas *g = start_with(NULL);
    struct sim_options *network = sim_tune(g->world->sim);
    network->window_min_bytes = network->window_max_bytes = 2 * sizeof body;
    int64_t before = memory_used(MEMORY_REQUESTS);
    memory_budget_set(5 * sizeof body);
    struct caller *c = world_connect(g->world, 0);
    int32_t held = begin_send(c, slice_of(body, sizeof body));
    int32_t code = code_of(c, begin_send(c, slice_of(body, sizeof body)), 1000);
    memory_budget_set(0);
    EXPECT_EQ(code, RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_EQ(code_of(c, held, 100), -1);
    caller_close(c);
    stop(g);
    EXPECT(memory_used(MEMORY_REQUESTS) <= before);
}

/* --- stalls --- */

struct stall {
    int entry, frozen; /* replicas; 0 leads */
    int ms;
    bool closes;
};

/* A send, an offset commit and a oneway send wait through the stall. */
static void run_stall(struct stall stall, bool is_given_up)
{
    struct replicas *g = start_led(NULL);
    struct sim_process *process = g->all[stall.frozen].machine->process;
    struct caller *c = connect_consumer(g, stall.entry, "client");
    struct send_header fields = flow_send_fields("T", 0);
    struct update_offset_header commit = {
        .consumer_group = SLICE("G"), .topic = SLICE("T"), .commit_offset = 1};
    expect_stored_at(c, begin_send(c, SLICE("first")), "0");
    sim_process_freeze(process, true);
    int32_t send = begin_send(c, SLICE("waits"));
    caller_oneway(c, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &commit, NO_BODY);
    caller_oneway(c, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &fields, SLICE("oneway"));
    sim_run_for(g->world->sim, stall.ms / 2);
    if (stall.closes) caller_close(c);
    sim_run_for(g->world->sim, stall.ms / 2);
    sim_process_freeze(process, false);
    sim_run_for(g->world->sim, SOON_MS);
    if (!stall.closes) {
        EXPECT_EQ(code_of(c, send, SOON_MS),
                  is_given_up ? RESPONSE_SERVICE_NOT_AVAILABLE : RESPONSE_SUCCESS);
        caller_close(c);
    }
    c = world_connect(g->world, stall.entry);
    expect_stored_at(c, begin_send(c, SLICE("last")), is_given_up ? "2" : "3");
    struct answer *a =
        caller_call(c, REQUEST_QUERY_CONSUMER_OFFSET, &update_offset_kind, &commit, NO_BODY);
    EXPECT_EQ(slice_eq(frame_get(&a->frame, SLICE("offset")), SLICE("1")), !is_given_up);
    answer_free(a);
    caller_close(c);
    stop(g);
}

TEST(front, a_stall_leaves_only_the_oneway_sends_of_a_closed_connection)
{
    run_stall((struct stall){.ms = 1200, .closes = true}, true);
    run_stall((struct stall){.entry = 1, .frozen = 1, .ms = 1200, .closes = true}, true);
}

TEST(front, a_stall_beyond_the_clients_timeout_leaves_only_oneway_sends)
{
    run_stall((struct stall){.ms = 12000}, true);
    run_stall((struct stall){.entry = 1, .ms = 12000}, true);
    run_stall((struct stall){.entry = 1, .frozen = 1, .ms = 12000}, true);
}

TEST(front, a_stall_within_the_clients_timeout_fails_nothing)
{
    run_stall((struct stall){.ms = 2600}, false);
    run_stall((struct stall){.entry = 1, .frozen = 1, .ms = 2600}, false);
}

/* --- forwarding --- */

TEST(front, a_large_reply_of_the_leader_waits_for_memory)
{
    enum { BUDGET_BYTES = 1 << 30, TAKEN_BYTES = 500 << 20 };
    static const uint8_t body[2 * OUTPUT_SMALL_BYTES];
    static struct input_budget input;
    struct replicas *g = start_led((const char *[]){"mappedFileSizeCommitLog=4194304", NULL});
    struct sim_options *network = sim_tune(g->world->sim);
    network->window_min_bytes = network->window_max_bytes = 64 << 10;
    input_budget_init(&input, BUDGET_BYTES, 60000);
    g->all[1].machine->loop->budget = &input;
    struct world_broker *leader = g->all[0].machine; /* Its reply waits for the socket. */
    if (leader->evicts.run) tasks_off_turn_end(&leader->loop->tasks, &leader->evicts);
    struct caller *c = connect_consumer(g, 1, "client");
    EXPECT_EQ(code_of(c, begin_send(c, slice_of(body, sizeof body)), 5000), RESPONSE_SUCCESS);
    EXPECT(output_reserve_forwarded(TAKEN_BYTES));
    memory_budget_set(BUDGET_BYTES);
    int32_t pull = begin_pull(c, 0), early = code_of(c, pull, 5000);
    output_release_forwarded(TAKEN_BYTES);
    int32_t late = code_of(c, pull, 5000);
    memory_budget_set(0);
    EXPECT_EQ(early, -1);
    EXPECT_EQ(late, RESPONSE_SUCCESS);
    caller_close(c);
    stop(g);
}

TEST(front, a_follower_forwards_both_header_forms_and_oneway_requests)
{
    struct replicas *g = start_led(NULL);
    struct caller *c = connect_consumer(g, 1, "reader");
    struct send_header h = flow_send_fields("T", 0);
    int32_t pull = begin_pull(c, 0);
    EXPECT_EQ(code_of(c, pull, 5000), -1);
    EXPECT_EQ(replica_front_in_flight(g->all[0].front), 1);
    caller_oneway(c, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, SLICE("oneway"));
    struct answer *a = caller_reply(c, pull, SOON_MS);
    EXPECT(a && a->frame.code == RESPONSE_SUCCESS);
    EXPECT(a && memmem(a->frame.body.p, a->frame.body.n, "oneway", strlen("oneway")));
    answer_free(a);
    caller_use(c, FRAME_BINARY);
    expect_stored_at(c, begin_send(c, SLICE("binary")), "1");
    caller_close(c);
    stop(g);
}

static int32_t begin_signed(struct caller *c, const char *password, int32_t opaque)
{
    struct frame frame = {.code = REQUEST_GET_BROKER_RUNTIME_INFO, .count = 1};
    struct frame_writer w;
    struct buf bytes = BUF_EMPTY;
    char signature[SIGNATURE_TEXT];
    frame.fields[0] = (struct frame_field){SLICE("AccessKey"), SLICE("root")};
    auth_sign_frame(&frame, SLICE(""), slice_text(password), signature);
    frame_begin(
        &w, &bytes,
        &(struct frame_head){.code = frame.code, .version = VERSION_5_5_0, .opaque = opaque});
    frame_put(&w, SLICE("AccessKey"), SLICE("root"));
    frame_put(&w, SLICE("Signature"), slice_text(signature));
    frame_end(&w, 0);
    caller_send(c, buf_slice(&bytes));
    buf_done(&bytes);
    return opaque;
}

TEST(front, the_leader_checks_the_signature_of_a_forwarded_request)
{
    const char *const settings[] = {
        "authenticationEnabled=true",
        "authenticationWhitelist=17",
        "initAuthenticationUser={\"username\":\"root\",\"password\":\"12345678\"}",
        NULL,
    };
    struct replicas *g = start_led(settings);
    struct caller *c = world_connect(g->world, 1);
    EXPECT_EQ(code_of(c, begin_signed(c, "12345678", 1001), SOON_MS), RESPONSE_SUCCESS);
    EXPECT_EQ(code_of(c, begin_signed(c, "wrong", 1002), SOON_MS), RESPONSE_NO_PERMISSION);
    EXPECT_EQ(code_of(c, begin_send(c, SLICE("unsigned")), SOON_MS), RESPONSE_NO_PERMISSION);
    caller_close(c);
    stop(g);
}

/* Only the creation of the topic goes unsigned. */
static const char *const locked[] = {
    "authenticationEnabled=true",
    "authorizationEnabled=true",
    "authenticationWhitelist=17",
    "authorizationWhitelist=17",
    ROOT_USER,
    NULL,
};

static int32_t send_as(struct caller *c, const char *user)
{
    return signed_code(c, user, REQUEST_SEND_MESSAGE_V2, "a=P;b=T;c=TBW102;d=1;e=0;f=0;g=1;h=0",
                       "body");
}

static struct caller *connect_from(struct replicas *g, const char *ip, const char *replica_ip)
{
    struct sim *sim = g->world->sim;
    return caller_open(sim, sim_loop_new(sim_process_new(sim, ip)), replica_ip, PORT);
}

TEST(front, the_leader_judges_a_forwarded_request_by_the_address_of_its_client)
{
    struct replicas *g = start_led(locked);
    struct caller *c = connect_from(g, "10.9.9.9", "10.0.0.3");
    signed_add_user(c, "remote", "Topic:T", "10.9.9.9");
    signed_add_user(c, "neighbour", "Topic:T", "10.0.0.3");
    EXPECT_EQ(send_as(c, "remote"), RESPONSE_SUCCESS);
    EXPECT_EQ(send_as(c, "neighbour"), RESPONSE_NO_PERMISSION);
    EXPECT_EQ(signed_code(c, NULL, REQUEST_DECLARE_ORIGIN, "source=10.0.0.3:1", ""),
              RESPONSE_NO_PERMISSION);
    EXPECT_EQ(send_as(c, "neighbour"), RESPONSE_NO_PERMISSION);
    /* A proxy in front of the follower names its own client. */
    EXPECT_EQ(signed_code(c, "root", REQUEST_DECLARE_ORIGIN, "source=10.0.0.3:1", ""),
              RESPONSE_SUCCESS);
    EXPECT_EQ(send_as(c, "neighbour"), RESPONSE_SUCCESS);
    EXPECT_EQ(send_as(c, "remote"), RESPONSE_NO_PERMISSION);
    caller_close(c);
    stop(g);
}

TEST(front, open_replicas_with_credentials_forward)
{
    struct replicas *g = start_led((const char *const[]){ROOT_USER, NULL});
    struct caller *c = world_connect(g->world, 1);
    expect_stored_at(c, begin_send(c, SLICE("unsigned")), "0");
    caller_close(c);
    stop(g);
}

TEST(front, a_mirror_is_no_client_that_a_former_leader_waits_for)
{
    struct replicas *g = start_led(locked);
    struct caller *mirror = world_connect(g->world, 1), *producer = world_connect(g->world, 1);
    EXPECT_EQ(signed_code(mirror, "root", REQUEST_WATCH_ACCOUNTS, "", "{}"), RESPONSE_SUCCESS);
    EXPECT_EQ(send_as(producer, "root"), RESPONSE_SUCCESS);
    EXPECT_EQ(replica_front_clients(g->all[1].front), 1);
    caller_close(mirror);
    caller_close(producer);
    stop(g);
}

TEST(front, a_follower_whose_credentials_the_leader_refuses_forwards_nothing)
{
    struct replicas *g = start_led(locked);
    struct caller *leader = world_connect(g->world, 0), *follower = world_connect(g->world, 1);
    signed_add_user(leader, "alice", "Topic:T", NULL);
    EXPECT_EQ(signed_code(leader, "root", REQUEST_ROTATE_PASSWORD, "username=root;keepOldMillis=0",
                          "{\"password\":\"another\"}"),
              RESPONSE_SUCCESS);
    EXPECT_EQ(send_as(leader, "alice"), RESPONSE_SUCCESS);
    EXPECT_EQ(send_as(follower, "alice"), RESPONSE_SERVICE_NOT_AVAILABLE);
    caller_close(leader);
    caller_close(follower);
    stop(g);
}

TEST(front, neither_a_follower_nor_the_forwarded_flag_lets_an_unsigned_heartbeat_in)
{
    static const char heartbeat[] =
        "{\"clientID\":\"c\",\"consumerDataSet\":[{\"groupName\":\"G\"}]}";
    struct replicas *g = start_led(locked);
    struct caller *leader = world_connect(g->world, 0), *follower = world_connect(g->world, 1);
    struct frame_head head = {
        .code = REQUEST_HEART_BEAT, .opaque = 7, .flag = FRAME_FLAG_FORWARDED};
    struct buf bytes = BUF_EMPTY;
    struct frame_writer w;
    EXPECT_EQ(signed_code(follower, NULL, head.code, "", heartbeat), RESPONSE_NO_PERMISSION);
    EXPECT_EQ(signed_code(follower, "root", head.code, "", heartbeat), RESPONSE_SUCCESS);
    frame_begin(&w, &bytes, &head);
    frame_end(&w, strlen(heartbeat));
    buf_put_text(&bytes, heartbeat);
    caller_send(leader, buf_slice(&bytes));
    EXPECT_EQ(code_of(leader, head.opaque, SOON_MS), RESPONSE_NO_PERMISSION);
    EXPECT_EQ(g->all[0].front->heartbeat_budget.used_bytes, 0);
    EXPECT(g->all[1].front->heartbeat_budget.used_bytes > 0);
    buf_done(&bytes);
    caller_close(leader);
    caller_close(follower);
    stop(g);
}

TEST(front, replicas_that_take_each_other_for_the_leader_pass_no_request_in_a_circle)
{
    struct replicas *g = start_with(NULL);
    change(&g->all[2], promote);
    follow(&g->all[0], &g->all[1]);
    follow(&g->all[1], &g->all[0]);
    struct caller *c = world_connect(g->world, 0);
    int32_t send = begin_send(c, SLICE("once"));
    EXPECT_EQ(code_of(c, send, 500), -1);
    /* Replica 1 would now reach the leader, but it returns what is forwarded to it. */
    follow(&g->all[1], &g->all[2]);
    EXPECT_EQ(code_of(c, send, 500), -1);
    follow(&g->all[0], &g->all[2]);
    expect_stored_at(c, send, "0");
    expect_stored_at(c, begin_send(c, SLICE("next")), "1");
    caller_close(c);
    stop(g);
}

TEST(front, when_the_leader_ends_a_sent_request_fails_and_an_unsent_one_waits)
{
    struct replicas *g = start_led(NULL);
    struct caller *c = connect_consumer(g, 1, "reader");
    replica_front_hold(g->all[0].front); /* or the ending broker would answer it */
    int32_t sent = begin_send(c, SLICE("sent"));
    EXPECT_EQ(code_of(c, sent, SOON_MS), -1);
    change(&g->all[0], close_front);
    EXPECT_EQ(code_of(c, sent, SOON_MS), RESPONSE_SERVICE_NOT_AVAILABLE);
    sim_run_for(g->world->sim, SOON_MS);
    int32_t send = begin_send(c, SLICE("waits"));
    EXPECT_EQ(code_of(c, send, 1000), -1);
    change(&g->all[2], promote);
    follow(&g->all[1], &g->all[2]);
    expect_stored_at(c, send, "0");
    EXPECT_EQ(count_members(g, 2, "reader"), 1);
    caller_close(c);
    stop(g);
}

TEST(front, a_request_at_a_frozen_leader_fails_soon_after_the_election)
{
    struct replicas *g = start_led(NULL);
    struct caller *c = world_connect(g->world, 1);
    expect_stored_at(c, begin_send(c, SLICE("before")), "0");
    sim_process_freeze(g->all[0].machine->process, true);
    int32_t stuck = begin_send(c, SLICE("stuck"));
    EXPECT_EQ(code_of(c, stuck, 1000), -1);
    change(&g->all[1], promote);
    expect_stored_at(c, begin_send(c, SLICE("after")), "0");
    EXPECT_EQ(code_of(c, stuck, FRONT_FORMER_LEADER_MS + 100), RESPONSE_SERVICE_NOT_AVAILABLE);
    sim_process_freeze(g->all[0].machine->process, false);
    caller_close(c);
    stop(g);
}

TEST(front, a_planned_switch_fails_no_send_on_any_replica)
{
    struct replicas *g = start_led(NULL);
    struct caller *callers[REPLICAS];
    int32_t sends[REPLICAS];
    replica_front_hold(g->all[0].front);
    for (int i = 0; i < REPLICAS; i++) {
        callers[i] = world_connect(g->world, i);
        sends[i] = begin_send(callers[i], SLICE("during"));
    }
    sim_run_for(g->world->sim, 200);
    change(&g->all[1], promote);
    follow(&g->all[2], &g->all[1]);
    change(&g->all[0], demote);
    follow(&g->all[0], &g->all[1]);
    for (int i = 0; i < REPLICAS; i++) {
        EXPECT_EQ(code_of(callers[i], sends[i], SOON_MS), RESPONSE_SUCCESS);
    }
    expect_stored_at(callers[0], begin_send(callers[0], SLICE("after")), "3");
    for (int i = 0; i < REPLICAS; i++) {
        caller_close(callers[i]);
    }
    stop(g);
}

TEST(front, a_request_of_the_leader_reaches_the_client_and_its_reply_comes_back)
{
    struct replicas *g = start_led(NULL);
    struct caller *c = connect_consumer(g, 1, "reader");
    struct caller *tool = world_connect(g->world, 0);
    expect_stored_at(c, begin_send(c, SLICE("x")), "0");
    struct answer *notice = caller_asked(c, REQUEST_NOTIFY_CONSUMER_IDS_CHANGED, SOON_MS);
    EXPECT(notice && notice->frame.flag & FRAME_FLAG_ONEWAY);
    answer_free(notice);
    struct running_info_header h = {.consumer_group = SLICE("G"), .client_id = SLICE("reader")};
    int32_t question =
        caller_request(tool, REQUEST_GET_CONSUMER_RUNNING_INFO, &running_info_kind, &h, NO_BODY);
    struct answer *asked = caller_asked(c, REQUEST_GET_CONSUMER_RUNNING_INFO, SOON_MS);
    EXPECT(asked);
    caller_answer(c, asked, RESPONSE_SUCCESS, NO_BODY, SLICE("{\"jstack\":\"mine\"}"));
    answer_free(asked);
    struct answer *reply = caller_reply(tool, question, SOON_MS);
    EXPECT(reply);
    EXPECT_TEXT(reply->frame.body, "{\"jstack\":\"mine\"}");
    answer_free(reply);
    caller_close(tool);
    caller_close(c);
    stop(g);
}

/* --- heartbeats --- */

TEST(front, a_consumer_joins_through_a_follower_only_while_it_uses_it_and_is_listed_once)
{
    struct replicas *g = start_led(NULL);
    struct caller *c = connect_consumer(g, 1, "reader");
    EXPECT_EQ(count_members(g, 0, "reader"), 0);
    EXPECT_EQ(replica_front_clients(g->all[1].front), 0);
    expect_stored_at(c, begin_send(c, SLICE("x")), "0");
    EXPECT_EQ(count_members(g, 0, "reader"), 1);
    EXPECT_EQ(replica_front_clients(g->all[1].front), 1);
    struct caller *direct = connect_consumer(g, 0, "reader");
    EXPECT_EQ(count_members(g, 0, "reader"), 1);
    EXPECT_EQ(count_listed(g, 0, REQUEST_GET_CONSUMER_CONNECTION_LIST, "reader"), 1);
    caller_close(direct);
    sim_run_for(g->world->sim, FRONT_IDLE_MS);
    flow_subscribe(NULL, c, "reader", "G", "T", "*", 1);
    sim_run_for(g->world->sim, SOON_MS);
    EXPECT_EQ(count_members(g, 0, "reader"), 0);
    caller_close(c);
    stop(g);
}

TEST(front, a_new_broker_knows_the_clients_of_connections_that_stayed_open)
{
    struct replicas *g = start_led(NULL);
    struct caller *stays = connect_consumer(g, 0, "stays");
    struct caller *leaves = connect_consumer(g, 0, "leaves");
    struct unregister_client_header h = {.client_id = SLICE("leaves"),
                                         .consumer_group = SLICE("G")};
    answer_free(
        caller_call(leaves, REQUEST_UNREGISTER_CLIENT, &unregister_client_kind, &h, NO_BODY));
    int32_t pull = begin_pull(stays, 0);
    EXPECT_EQ(code_of(stays, pull, SOON_MS), -1);
    change(&g->all[0], demote);
    EXPECT_EQ(code_of(stays, pull, SOON_MS), RESPONSE_PULL_NOT_FOUND);
    EXPECT_EQ(replica_front_in_flight(g->all[0].front), 0);
    change(&g->all[0], promote);
    EXPECT_EQ(count_members(g, 0, "stays"), 1);
    EXPECT_EQ(count_members(g, 0, "leaves"), 0);
    expect_stored_at(stays, begin_send(stays, SLICE("x")), "0");
    EXPECT_EQ(code_of(stays, begin_pull(stays, 0), SOON_MS), RESPONSE_SUCCESS);
    caller_close(stays);
    caller_close(leaves);
    stop(g);
}

TEST(front, a_new_broker_knows_each_group_that_a_client_has_named_in_separate_heartbeats)
{
    struct replicas *g = start_with(NULL);
    struct caller *c = connect_consumer(g, 0, "both");
    flow_subscribe(NULL, c, "both", "Other", "T", "*", 1);
    change(&g->all[0], promote);
    EXPECT_EQ(count_members(g, 0, "both"), 1);
    caller_close(c);
    stop(g);
}

static void send_v2_heartbeat(struct caller *c, const char *without_subscriptions)
{
    struct buf body = BUF_EMPTY;
    bool is_full = !strcmp(without_subscriptions, "false");
    buf_printf(&body,
               "{\"clientID\":\"v2\",\"heartbeatFingerprint\":77,\"withoutSub\":%s,"
               "\"consumerDataSet\":[{\"groupName\":\"G\",\"subscriptionDataSet\":[%s]}]}",
               without_subscriptions,
               is_full ? "{\"topic\":\"T\",\"subString\":\"*\",\"subVersion\":1}" : "");
    struct answer *a = caller_call(c, REQUEST_HEART_BEAT, NULL, NULL, buf_slice(&body));
    EXPECT_EQ(a->frame.code, RESPONSE_SUCCESS);
    EXPECT_TEXT(frame_get(&a->frame, SLICE("IS_SUB_CHANGE")), "true");
    answer_free(a);
    buf_done(&body);
}

TEST(front, a_short_heartbeat_keeps_the_full_one_alive_and_silence_lets_it_expire)
{
    struct replicas *g = start_with(NULL);
    struct caller *silent = connect_consumer(g, 0, "silent");
    struct caller *c = world_connect(g->world, 0);
    int64_t expiry_ms = g->all[0].machine->config.broker.channel_expired_ms;
    send_v2_heartbeat(c, "false");
    for (int i = 0; i < 3; i++) {
        sim_run_for(g->world->sim, expiry_ms / 2);
        send_v2_heartbeat(c, "true");
        /* An idle connection would be closed, and its heartbeat forgotten for that reason. */
        struct unregister_client_header other = {.client_id = SLICE("silent"),
                                                 .producer_group = SLICE("P")};
        answer_free(caller_call(silent, REQUEST_UNREGISTER_CLIENT, &unregister_client_kind, &other,
                                NO_BODY));
    }
    change(&g->all[0], promote);
    EXPECT_EQ(count_members(g, 0, "silent"), 0);
    expect_stored_at(c, begin_send(c, SLICE("x")), "0");
    EXPECT_EQ(code_of(c, begin_pull(c, 0), SOON_MS), RESPONSE_SUCCESS);
    caller_close(silent);
    caller_close(c);
    stop(g);
}

/* --- shutdown --- */

static void on_drained(void *ctx)
{
    ((struct replica *)ctx)->is_drained = true;
}

static void drain(void *ctx)
{
    replica_front_stop(((struct replica *)ctx)->front, on_drained, ctx);
}

TEST(front, a_stopping_follower_answers_its_forwarded_long_polls)
{
    struct replicas *g = start_led(NULL);
    struct caller *c = connect_consumer(g, 1, "reader");
    int32_t pull = begin_pull(c, 0);
    EXPECT_EQ(code_of(c, pull, SOON_MS), -1);
    change(&g->all[1], drain);
    EXPECT_EQ(code_of(c, pull, FRONT_FORMER_LEADER_MS + 100), RESPONSE_SERVICE_NOT_AVAILABLE);
    sim_run_for(g->world->sim, SOON_MS);
    EXPECT(g->all[1].is_drained);
    caller_close(c);
    stop(g);
}

TEST(front, a_stopping_replica_waits_250_ms_for_a_client_that_has_its_answers_to_close)
{
    struct replicas *g = start_led(NULL);
    struct caller *c = world_connect(g->world, 0);
    expect_stored_at(c, begin_send(c, SLICE("x")), "0");
    caller_pause(c, true);
    change(&g->all[0], drain);
    sim_run_for(g->world->sim, 240);
    EXPECT(!g->all[0].is_drained);
    sim_run_for(g->world->sim, 20);
    EXPECT(g->all[0].is_drained);
    caller_close(c);
    stop(g);
}

/* --- the write gate --- */

TEST(write_gate, appends_need_the_leader_role_of_the_first_epoch_without_a_refusal)
{
    struct broker_role role = {.kind = BROKER_LEADER, .epoch = 3};
    const struct broker_role refused[] = {
        {.kind = BROKER_LEADER, .epoch = 3, .refusal = "too few replicas"},
        {.kind = BROKER_LEADER, .epoch = 4},
        {.kind = BROKER_SLAVE, .epoch = 3},
    };
    struct replicas *g = start_with(NULL);
    g->all[0].options.role = &role;
    change(&g->all[0], promote);
    struct caller *c = world_connect(g->world, 0);
    expect_stored_at(c, begin_send(c, SLICE("x")), "0");
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        role = refused[i];
        EXPECT_EQ(code_of(c, begin_send(c, SLICE("x")), SOON_MS), RESPONSE_SERVICE_NOT_AVAILABLE);
    }
    role = (struct broker_role){.kind = BROKER_LEADER, .epoch = 3};
    expect_stored_at(c, begin_send(c, SLICE("x")), "1");
    caller_close(c);
    stop(g);
}
