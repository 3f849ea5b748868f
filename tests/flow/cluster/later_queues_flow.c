/* A group that consumes a topic skips nothing in queues and on brokers that are added later. Topic
 * L begins with one queue on broker A. */
#include "flow/consuming/group_kit.h"

#include "base/memory_budget.h"
#include "broker/classes/classes.h"
#include "broker/start_offsets/new_queues.h"
#include "broker/state.h"
#include "codec/body/body_classes.h"
#include "codec/body/body_heartbeat.h"
#include "codec/body/body_route.h"
#include "codec/stored/record.h"
#include "rpc/rpc.h"

#include <stdlib.h>

enum { A, B, SENT = 5, MEMORY_BYTES = 200 << 20, FILLER_BYTES = 3 << 20, UNKNOWN_REQUEST = 89999 };

static bool has_old_peers, has_java_name_server, peers_refuse, class_replies_are_lost;

static int class_queries, broadcaster_queries;
static int32_t broadcaster_reply_code; /* 0: the peer's own */

static void deliver_error(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct rpc_request *request = ctx;
    (void)reply;
    request->done(request->ctx, e ? e : err_new(ERR_CLOSED, NULL), NULL);
    free(request);
}

static void deliver_refusal(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct rpc_request *request = ctx;
    struct frame refusal = {.code = RESPONSE_NO_PERMISSION};
    request->done(request->ctx, e, e ? reply : &(struct rpc_reply){.frame = &refusal});
    free(request);
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
int64_t __wrap_machine_memory_bytes(void);
void __real_rpc_peer_request(struct rpc_peer *peer, const struct rpc_request *request);
void __wrap_rpc_peer_request(struct rpc_peer *peer, const struct rpc_request *request);

int64_t __wrap_machine_memory_bytes(void)
{
    return MEMORY_BYTES;
}

void __wrap_rpc_peer_request(struct rpc_peer *peer, const struct rpc_request *request)
{
    struct rpc_request sent = *request;
    struct register_broker_header registration;
    const struct cluster_info_header without_absent = {0};
    if (has_java_name_server && sent.kind == &cluster_info_kind) sent.header = &without_absent;
    if (has_java_name_server && sent.kind == &register_broker_kind) {
        registration = *(const struct register_broker_header *)sent.header;
        registration.version = (struct slice){NULL, 0};
        sent.header = &registration;
    }
    if (has_old_peers && sent.code == REQUEST_GET_CONSUMER_AGES) sent.code = UNKNOWN_REQUEST;
    if (peers_refuse && sent.kind == &topic_consume_by_who_kind) {
        sent.ctx = memcpy(must_alloc(sizeof *request), request, sizeof *request);
        sent.done = deliver_refusal;
    }
    if (class_replies_are_lost && sent.kind == &get_classes_kind) {
        sent.ctx = memcpy(must_alloc(sizeof *request), request, sizeof *request);
        sent.done = deliver_error;
    }
    class_queries += sent.kind == &get_classes_kind;
    if (sent.code == REQUEST_GET_BROADCAST_CONSUMERS) {
        broadcaster_queries++;
        if (broadcaster_reply_code) sent.code = UNKNOWN_REQUEST;
        if (broadcaster_reply_code == RESPONSE_NO_PERMISSION) {
            sent.ctx = memcpy(must_alloc(sizeof *request), request, sizeof *request);
            sent.done = deliver_refusal;
        }
    }
    __real_rpc_peer_request(peer, &sent);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static struct caller *link_to(struct team *t, int broker)
{
    return t->world->brokers[broker].caller;
}

/* Returns the reply's field, or else minus its code. Takes the reply. */
static int64_t field_of(struct answer *reply, const char *name)
{
    int64_t number;
    if (!slice_to_i64(frame_get(&reply->frame, slice_text(name)), &number)) {
        number = -reply->frame.code;
    }
    answer_free(reply);
    return number;
}

/* Returns the queue in which the message is stored, or else minus the code. */
static int64_t send_to(struct caller *link, const char *topic, int32_t queue_id, struct slice body)
{
    struct send_header header = {.producer_group = SLICE("P"),
                                 .topic = slice_text(topic),
                                 .queue_id = queue_id,
                                 .default_topic = SLICE("TBW102"),
                                 .properties = SLICE("TAGS\1b\2")};
    struct answer *reply = caller_call(link, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &header, body);
    return field_of(reply, "queueId");
}

static void send_one(struct caller *link, const char *topic, int32_t queue_id, struct slice body)
{
    EXPECT_EQ(send_to(link, topic, queue_id, body), queue_id);
}

/* Sends SENT messages, and then so much to another topic that they are no longer recent. */
static void send_backlog(struct team *t, int broker, int32_t queue_id)
{
    static uint8_t filler[FILLER_BYTES];
    sim_run_for(t->world->sim, 100);
    for (int i = 0; i < SENT; i++)
        send_one(link_to(t, broker), "L", queue_id, SLICE("m"));
    send_one(link_to(t, broker), "T", 0, slice_of(filler, sizeof filler));
    sim_run_for(t->world->sim, 2000);
}

static int64_t query(struct caller *link, const char *group, int32_t queue_id)
{
    struct query_offset_header h = {
        .consumer_group = slice_text(group), .topic = SLICE("L"), .queue_id = queue_id};
    return field_of(
        caller_call(link, REQUEST_QUERY_CONSUMER_OFFSET, &query_offset_kind, &h, SLICE("")),
        "offset");
}

static void commit(struct caller *link, const char *group, int64_t offset)
{
    struct update_offset_header h = {
        .consumer_group = slice_text(group), .topic = SLICE("L"), .commit_offset = offset};
    struct answer *reply =
        caller_call(link, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h, SLICE(""));
    EXPECT_EQ(field_of(reply, "none"), 0);
}

/* Pops one queue with initMode MAX, and returns the number of messages. */
static int pop(struct caller *link, const char *group, int32_t queue_id, bool ordered)
{
    struct pop_header h = {.consumer_group = slice_text(group),
                           .topic = SLICE("L"),
                           .queue_id = queue_id,
                           .max_msg_nums = 32,
                           .invisible_time = 600000,
                           .poll_time = 2000,
                           .init_mode = 1,
                           .order = ordered};
    struct answer *reply = caller_call(link, REQUEST_POP_MESSAGE, &pop_kind, &h, SLICE(""));
    int count = 0;
    for (struct slice rest = reply->frame.body; rest.n; count++)
        rest = slice_skip(rest, record_total_size(rest.p));
    answer_free(reply);
    return count;
}

/* Returns the offset at which group G's consumer continues. */
static int64_t pull(struct caller *link, int32_t queue_id, int64_t offset)
{
    struct pull_header h = {.consumer_group = SLICE("G"),
                            .topic = SLICE("L"),
                            .queue_id = queue_id,
                            .queue_offset = offset,
                            .max_msg_nums = 32};
    return field_of(caller_call(link, REQUEST_PULL_MESSAGE, &pull_kind, &h, SLICE("")),
                    "nextBeginOffset");
}

static struct team *start(void)
{
    has_old_peers = peers_refuse = false;
    struct team *t = team_start(2, 1, "accessMessageInMemoryMaxRatio=1");
    world_topic_at(t->world, A, "L", 1, "");
    sim_run_for(t->world->sim, 1000);
    return t;
}

static void start_groups(struct team *t)
{
    commit(link_to(t, A), "G", 0);
    EXPECT_EQ(pop(link_to(t, A), "Pops", 0, false), 0);
    EXPECT_EQ(pop(link_to(t, A), "Ordered", 0, true), 0);
}

static void expect_only_new_groups_to_skip(struct caller *link, int32_t queue_id)
{
    EXPECT_EQ(query(link, "G", queue_id), 0);
    EXPECT_EQ(pop(link, "Pops", queue_id, false), SENT);
    EXPECT_EQ(pop(link, "Ordered", queue_id, true), SENT);
    EXPECT_EQ(query(link, "New", queue_id), -RESPONSE_QUERY_NOT_FOUND);
    EXPECT_EQ(pop(link, "New", queue_id, false), 1);
}

static void restart(struct team *t, int broker)
{
    world_stop_broker(t->world, broker);
    world_start_broker(t->world, broker);
    sim_run_for(t->world->sim, 1000);
}

TEST(later_queues, a_queue_that_is_added_while_groups_are_away_starts_at_its_beginning)
{
    struct team *t = start();
    start_groups(t);
    world_topic_at(t->world, A, "L", 2, "");
    send_backlog(t, A, 1);
    expect_only_new_groups_to_skip(link_to(t, A), 1);
    team_stop(t);
}

TEST(later_queues, a_new_broker_shows_the_lag_and_needs_the_old_one_no_more)
{
    for (int is_old = 0; is_old < 2; is_old++) {
        struct team *t = start();
        has_old_peers = is_old;
        start_groups(t);
        world_topic_at(t->world, B, "L", 1, "");
        send_backlog(t, B, 0);
        team_admin(t, "consumerProgress -g G", ADMIN_FINE, "L broker-b 0 5 0 ");
        world_stop_broker(t->world, A);
        restart(t, B);
        expect_only_new_groups_to_skip(link_to(t, B), 0);
        team_stop(t);
    }
}

TEST(later_queues, a_broker_that_could_not_ask_at_first_asks_when_a_group_comes)
{
    for (int pops_first = 0; pops_first < 2; pops_first++) {
        struct team *t = start();
        sim_process_set_clock(t->world->brokers[B].process, -3600000);
        start_groups(t);
        world_stop_broker(t->world, A);
        world_topic_at(t->world, B, "L", 1, "");
        send_backlog(t, B, 0);
        world_start_broker(t->world, A);
        sim_run_for(t->world->sim, 1000);
        if (pops_first)
            EXPECT_EQ(pop(link_to(t, B), "Pops", 0, false), SENT);
        else
            expect_only_new_groups_to_skip(link_to(t, B), 0);
        team_stop(t);
    }
}

TEST(later_queues, nothing_is_skipped_while_the_old_broker_does_not_answer)
{
    struct team *t = start();
    start_groups(t);
    sim_process_freeze(t->world->brokers[A].process, true);
    world_topic_at(t->world, B, "L", 1, "");
    send_backlog(t, B, 0);
    restart(t, B);
    EXPECT_EQ(query(link_to(t, B), "G", 0), 0);
    EXPECT_EQ(pop(link_to(t, B), "Pops", 0, false), SENT);
    world_stop_broker(t->world, B);
    sim_process_freeze(t->world->brokers[A].process, false);
    team_stop(t);
}

TEST(later_queues, nothing_is_skipped_while_the_old_broker_refuses_to_answer)
{
    struct team *t = start();
    start_groups(t);
    peers_refuse = true;
    world_topic_at(t->world, B, "L", 1, "");
    send_backlog(t, B, 0);
    EXPECT_EQ(query(link_to(t, B), "G", 0), 0);
    team_stop(t);
}

TEST(later_queues, a_new_group_replays_no_queue_because_it_has_begun_another)
{
    struct team *t = start();
    world_topic(t->world, "L", 2, "");
    send_backlog(t, A, 1);
    send_backlog(t, B, 1);
    start_groups(t);
    restart(t, A);
    for (int broker = A; broker <= B; broker++) {
        EXPECT_EQ(query(link_to(t, broker), "G", 1), -RESPONSE_QUERY_NOT_FOUND);
        EXPECT_EQ(pop(link_to(t, broker), "Ordered", 1, true), 1);
        send_backlog(t, broker, 1);
        EXPECT_EQ(pop(link_to(t, broker), "Pops", 1, false), SENT);
    }
    team_stop(t);
}

TEST(later_queues, a_grpc_consumer_gets_the_backlog_of_a_new_broker)
{
    struct team *t = start();
    world_consumer(t->world, "before", "G", "L");
    world_topic_at(t->world, B, "L", 1, "");
    send_backlog(t, B, 0);
    world_restart_proxy(t->world);
    world_consumer(t->world, "after", "G", "L");
    struct v2_receive_message_request request = world_receive_request(t->world, "G", "L");
    EXPECT_EQ(world_receive(t->world, "after", &request).count, SENT);
    team_stop(t);
}

static void join(struct team *t, int slot, const char *tags, int32_t model)
{
    team_join(t, slot, (struct consumer){.topic = "L", .tags = tags, .model = model});
}

/* The Java client commits for the first time 10 s after its start, and never in an empty queue. */
TEST(later_queues, a_group_that_has_not_committed_yet_skips_nothing_on_a_new_broker)
{
    struct team *t = start();
    join(t, 0, "*", MODEL_CLUSTERING);
    EXPECT_EQ(query(t->members[0].links[A], "G", 0), 0);
    world_topic_at(t->world, B, "L", 1, "");
    send_backlog(t, B, 0);
    commit(link_to(t, A), "G", 0);
    EXPECT_EQ(query(t->members[0].links[B], "G", 0), 0);
    team_stop(t);
}

TEST(later_queues, a_consumer_that_ends_before_its_first_commit_leaves_no_gap)
{
    struct team *t = start();
    send_backlog(t, A, 0);
    join(t, 0, "*", MODEL_CLUSTERING);
    EXPECT_EQ(query(t->members[0].links[A], "G", 0), -RESPONSE_QUERY_NOT_FOUND);
    team_leave(t, 0);
    send_backlog(t, A, 0);
    join(t, 1, "*", MODEL_CLUSTERING);
    EXPECT_EQ(query(t->members[1].links[A], "G", 0), SENT);
    team_stop(t);
}

TEST(later_queues, a_query_about_a_topic_that_the_group_does_not_consume_starts_nothing)
{
    struct team *t = start();
    team_join(t, 0, (struct consumer){.topic = "T", .tags = "*", .model = MODEL_CLUSTERING});
    EXPECT_EQ(query(link_to(t, A), "G", 0), 0);
    send_backlog(t, A, 0);
    EXPECT_EQ(query(link_to(t, A), "G", 0), -RESPONSE_QUERY_NOT_FOUND);
    team_stop(t);
}

TEST(later_queues, a_connected_broadcasting_consumer_is_sent_back_once)
{
    struct team *t = start();
    join(t, 0, "*", MODEL_BROADCASTING);
    EXPECT_EQ(pull(t->members[0].links[A], 0, 0), 0);
    world_topic_at(t->world, A, "L", 10, "");
    send_backlog(t, A, 9);
    EXPECT_EQ(pull(t->members[0].links[A], 9, SENT), 0);
    EXPECT_EQ(pull(t->members[0].links[A], 9, SENT), SENT);
    team_connect(t, 0, A);
    EXPECT_EQ(pull(t->members[0].links[A], 9, SENT), SENT);
    team_stop(t);
}

static void expect_route(struct team *t, int32_t readable, int32_t writable)
{
    struct grpc_world *w = t->world;
    struct caller *names = caller_open(w->sim, w->client_loop, "10.0.0.1", 9876);
    struct answer *reply = caller_call(names, REQUEST_GET_ROUTEINFO_BY_TOPIC, &route_kind,
                                       &(struct route_header){.topic = SLICE("L")}, SLICE(""));
    struct topic_route route;
    struct route_queues sum = {0};
    EXPECT_OK(topic_route_decode(reply->frame.body, &w->arena, &route));
    for (size_t i = 0; i < route.queues.count; i++) {
        const struct route_queues *queues = &route.queues.items[i];
        sum.read_queues += queues->read_queues;
        if (queues->perm & PERM_WRITE) sum.write_queues += queues->write_queues;
    }
    EXPECT_EQ(sum.read_queues, readable);
    EXPECT_EQ(sum.write_queues, writable);
    answer_free(reply);
    caller_close(names);
}

/* A broadcasting consumer does so for a queue in which it has no offset. */
static int64_t look_up_end(struct caller *link)
{
    struct max_offset_header h = {.topic = SLICE("L")};
    return field_of(caller_call(link, REQUEST_GET_MAX_OFFSET, &max_offset_kind, &h, SLICE("")),
                    "offset");
}

static struct team *start_broadcasting(int consumers)
{
    struct team *t = start();
    for (int slot = 0; slot < consumers; slot++) {
        join(t, slot, "*", MODEL_BROADCASTING);
        EXPECT_EQ(pull(t->members[slot].links[A], 0, 0), 0);
    }
    return t;
}

TEST(new_queues, producers_get_them_when_each_broadcasting_consumer_reads_them)
{
    for (int broker = A; broker <= B; broker++) {
        struct team *t = start_broadcasting(2);
        int32_t new_queue = broker == A;
        world_topic_at(t->world, broker, "L", new_queue + 1, "");
        for (int slot = 0; slot < 2; slot++) {
            expect_route(t, 2, 1);
            EXPECT_EQ(pull(t->members[slot].links[broker], new_queue, 0), 0);
            sim_run_for(t->world->sim, 2000);
        }
        expect_route(t, 2, 2);
        team_stop(t);
    }
}

TEST(new_queues, other_consumers_and_other_changes_hold_nothing_back)
{
    struct team *t = start();
    join(t, 0, "*", MODEL_CLUSTERING);
    EXPECT_EQ(pull(t->members[0].links[A], 0, 0), 0);
    world_topic(t->world, "L", 4, "");
    expect_route(t, 8, 8);
    team_leave(t, 0);
    join(t, 0, "*", MODEL_BROADCASTING);
    EXPECT_EQ(pull(t->members[0].links[A], 0, 0), 0);
    world_topic(t->world, "L", 4, "+reserve.time=100");
    expect_route(t, 8, 8);
    team_admin(t, "topic delete L --yes", ADMIN_FINE, "");
    world_topic_at(t->world, B, "L", 2, "");
    expect_route(t, 2, 2);
    team_stop(t);
}

TEST(new_queues, the_wait_ends_with_the_consumer_with_the_old_queues_or_after_a_minute)
{
    enum { CONSUMER_LEAVES, BROKER_STOPS, TIME_PASSES };
    for (int end = CONSUMER_LEAVES; end <= TIME_PASSES; end++) {
        struct team *t = start_broadcasting(1);
        world_topic_at(t->world, B, "L", 1, "");
        sim_run_for(t->world->sim, 50000);
        expect_route(t, 2, 1);
        if (end == CONSUMER_LEAVES) team_leave(t, 0);
        if (end == BROKER_STOPS) world_stop_broker(t->world, A);
        sim_run_for(t->world->sim, end == TIME_PASSES ? 12000 : 2000);
        int32_t queues = end == BROKER_STOPS ? 1 : 2;
        expect_route(t, queues, queues);
        team_stop(t);
    }
}

TEST(new_queues, a_consumer_of_another_broker_is_sent_back_once_and_a_later_one_is_not)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct team *t = start_broadcasting(1);
        world_topic_at(t->world, B, "L", 1, "");
        if (restarts) restart(t, B);
        send_backlog(t, B, 0);
        team_connect(t, 0, B);
        EXPECT_EQ(pull(t->members[0].links[B], 0, look_up_end(t->members[0].links[B])), 0);
        EXPECT(pull(t->members[0].links[B], 0, 0) > 0);
        team_connect(t, 0, B);
        join(t, 1, "*", MODEL_BROADCASTING);
        for (int slot = 0; slot < 2; slot++)
            EXPECT_EQ(pull(t->members[slot].links[B], 0, SENT), SENT);
        team_stop(t);
    }
}

TEST(new_queues, a_consumer_that_was_away_is_sent_back_once_also_after_restarts)
{
    for (int broker = A; broker <= B; broker++) {
        struct team *t = start_broadcasting(1);
        int32_t new_queue = broker == A;
        team_leave(t, 0);
        restart(t, A);
        world_topic_at(t->world, broker, "L", new_queue + 1, "");
        expect_route(t, 2, 2);
        send_backlog(t, broker, new_queue);
        restart(t, broker);
        for (int slot = 0; slot < 2; slot++) {
            join(t, slot, "*", MODEL_BROADCASTING);
            EXPECT_EQ(pull(t->members[slot].links[broker], new_queue, SENT), slot ? SENT : 0);
        }
        EXPECT(pull(t->members[0].links[broker], new_queue, 0) > 0);
        restart(t, broker);
        team_connect(t, 0, broker);
        EXPECT_EQ(pull(t->members[0].links[broker], new_queue, SENT), SENT);
        team_stop(t);
    }
}

/* The first member reads a queue of broker A, and a round notices that. */
static void read_queue(struct team *t, int32_t queue_id)
{
    EXPECT_EQ(pull(t->members[0].links[A], queue_id, 0), 0);
    sim_run_for(t->world->sim, 2000);
}

TEST(new_queues, a_second_extension_holds_those_of_the_first_and_keeps_what_was_read)
{
    struct team *t = start_broadcasting(1);
    world_topic_at(t->world, A, "L", 3, "");
    read_queue(t, 1);
    world_topic_at(t->world, A, "L", 4, "");
    read_queue(t, 2);
    expect_route(t, 4, 1);
    read_queue(t, 3);
    expect_route(t, 4, 4);
    team_stop(t);
}

TEST(new_queues, those_that_are_removed_again_hold_nothing_back)
{
    struct team *t = start_broadcasting(1);
    world_topic_at(t->world, A, "L", 4, "");
    world_topic_at(t->world, A, "L", 2, "");
    expect_route(t, 2, 1);
    read_queue(t, 1);
    expect_route(t, 2, 2);
    team_stop(t);
}

TEST(new_queues, a_broker_that_cannot_or_may_not_list_its_consumers_is_asked_once)
{
    static const int32_t codes[] = {RESPONSE_REQUEST_CODE_NOT_SUPPORTED, RESPONSE_NO_PERMISSION};
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        struct team *t = start();
        broadcaster_reply_code = codes[i];
        broadcaster_queries = 0;
        world_topic_at(t->world, B, "L", 1, "");
        sim_run_for(t->world->sim, 5000);
        broadcaster_reply_code = 0;
        EXPECT_EQ(broadcaster_queries, 1);
        team_stop(t);
    }
}

TEST(new_queues, a_change_of_the_permission_by_an_old_route_keeps_those_that_were_held)
{
    struct team *t = start_broadcasting(1);
    world_topic_at(t->world, A, "L", 2, "");
    read_queue(t, 1);
    sim_run_for(t->world->sim, 15000);
    struct topic_config wanted = {
        .name = SLICE("L"), .read_queues = 2, .write_queues = 1, .perm = PERM_READ};
    new_queues_amend_update(t->world->brokers[A].broker, &wanted);
    EXPECT_EQ(wanted.write_queues, 2);
    team_stop(t);
}

TEST(later_queues, a_new_broker_asks_again_until_it_can_show_the_lag)
{
    struct team *t = start();
    start_groups(t);
    peers_refuse = true;
    world_topic_at(t->world, B, "L", 1, "");
    sim_run_for(t->world->sim, 2000);
    peers_refuse = false;
    sim_run_for(t->world->sim, 12000);
    EXPECT_EQ(offsets_query(t->world->brokers[B].broker->offsets, SLICE("L"), SLICE("G"), 0), 0);
    team_stop(t);
}

TEST(new_queues, a_change_of_the_permission_keeps_the_held_ones)
{
    struct team *t = start_broadcasting(1);
    world_topic_at(t->world, A, "L", 4, "");
    expect_route(t, 4, 1);
    team_admin(t, "updateTopicPerm -t L -b 10.0.0.2:10911 -p 4", ADMIN_FINE, "");
    team_admin(t, "updateTopicPerm -t L -b 10.0.0.2:10911 -p 6", ADMIN_FINE, "");
    team_leave(t, 0);
    sim_run_for(t->world->sim, 2000);
    expect_route(t, 4, 4);
    team_stop(t);
}

TEST(removed_queues, a_send_by_the_old_route_goes_to_a_remaining_queue)
{
    struct team *t = start();
    world_topic_at(t->world, A, "L", 4, "");
    world_topic_at(t->world, A, "L", 2, "");
    expect_route(t, 2, 2);
    EXPECT_EQ(send_to(link_to(t, A), "L", 3, SLICE("m")), 1);
    EXPECT_EQ(send_to(link_to(t, A), "L", 4, SLICE("m")), -RESPONSE_INVALID_PARAMETER);
    restart(t, A);
    EXPECT_EQ(send_to(link_to(t, A), "L", 3, SLICE("m")), 1);
    sim_run_for(t->world->sim, 60000);
    EXPECT_EQ(send_to(link_to(t, A), "L", 4, SLICE("m")), -RESPONSE_INVALID_PARAMETER);
    team_stop(t);
}

TEST(later_queues, a_removed_queue_stays_for_the_slowest_broadcasting_consumer)
{
    struct team *t = start();
    world_topic_at(t->world, A, "L", 10, "");
    join(t, 0, "*", MODEL_BROADCASTING);
    join(t, 1, "*", MODEL_BROADCASTING);
    send_backlog(t, A, 9);
    world_topic_at(t->world, A, "L", 2, "");
    for (int member = 0; member < 2; member++) {
        EXPECT(pull(t->members[member].links[A], 9, 0) > 0);
        EXPECT_EQ(pull(t->members[member].links[A], 9, SENT), SENT);
        sim_run_for(t->world->sim, 12000);
    }
    EXPECT(pull(t->members[1].links[A], 9, SENT) < 0);
    team_stop(t);
}

/* Classes a and b run on broker A. Then B is added, and class a passes b's messages there. */
static struct team *start_classes(void)
{
    struct team *t = start();
    team_admin(t, "group update G --consistency isolate", ADMIN_FINE, "");
    world_stop_broker(t->world, B);
    join(t, 0, "a", MODEL_CLUSTERING);
    join(t, 1, "b", MODEL_CLUSTERING);
    world_start_broker(t->world, B);
    world_topic_at(t->world, B, "L", 1, "");
    send_backlog(t, B, 0);
    team_connect(t, 0, B);
    EXPECT_EQ(query(t->members[0].links[B], "G", 0), 0);
    commit(t->members[0].links[B], "G", SENT);
    return t;
}

TEST(later_queues, the_second_class_on_a_new_broker_starts_at_the_beginning_and_a_new_one_does_not)
{
    struct team *t = start_classes();
    join(t, 2, "b||c", MODEL_CLUSTERING);
    EXPECT_EQ(query(t->members[2].links[B], "G", 0), SENT);
    team_connect(t, 1, B);
    EXPECT_EQ(query(t->members[1].links[B], "G", 0), 0);
    team_stop(t);
}

TEST(later_queues, a_successor_gets_the_backlog_of_a_class_that_never_reached_the_new_broker)
{
    struct team *t = start_classes();
    team_leave(t, 1);
    sim_run_for(t->world->sim, 20000);
    join(t, 2, "b||c", MODEL_CLUSTERING);
    EXPECT_EQ(query(t->members[2].links[B], "G", 0), 0);
    team_stop(t);
}

TEST(later_queues, a_class_is_moved_back_when_the_old_broker_answers_after_a_restart)
{
    struct team *t = start_classes();
    sim_process_freeze(t->world->brokers[A].process, true);
    team_connect(t, 1, B);
    restart(t, B);
    team_connect(t, 1, B);
    EXPECT_EQ(pull(t->members[1].links[B], 0, SENT), SENT);
    sim_run_for(t->world->sim, 5000);
    sim_process_freeze(t->world->brokers[A].process, false);
    sim_run_for(t->world->sim, 15000);
    EXPECT_EQ(pull(t->members[1].links[B], 0, SENT), 0);
    team_stop(t);
}

TEST(later_queues, a_class_stops_asking_when_the_other_broker_answers_that_it_is_new)
{
    struct team *t = start_classes();
    join(t, 2, "a", MODEL_CLUSTERING);
    class_queries = 0;
    t->members[2].tags = "c"; /* Only broker B hears of this. */
    team_connect(t, 2, B);
    sim_run_for(t->world->sim, 15000);
    EXPECT_EQ(class_queries, 1);
    team_stop(t);
}

/* --- a canary with the tag b that has stopped before broker B came --- */

static void run_with_stable_class(struct team *t, int seconds)
{
    for (; seconds > 0; seconds -= 10) {
        team_leave(t, 0);
        join(t, 0, "a", MODEL_CLUSTERING);
        sim_run_for(t->world->sim, 10000);
    }
}

static void run_canary_while_b_is_down(struct team *t)
{
    team_admin(t, "group update G --consistency isolate --heir oldest", ADMIN_FINE, "");
    world_stop_broker(t->world, B);
    join(t, 0, "a", MODEL_CLUSTERING);
    join(t, 1, "b", MODEL_CLUSTERING);
    team_leave(t, 1);
    run_with_stable_class(t, 20);
    world_start_broker(t->world, B);
}

static void run_canary_without_b(struct team *t)
{
    run_canary_while_b_is_down(t);
    world_topic_at(t->world, B, "L", 1, "");
    send_backlog(t, B, 0);
}

static int64_t count_inherited(struct team *t)
{
    struct max_offset_header h = {.topic = SLICE("%RETRY%G")};
    return field_of(
        caller_call(link_to(t, B), REQUEST_GET_MAX_OFFSET, &max_offset_kind, &h, SLICE("")),
        "offset");
}

static struct class_list list_classes(struct team *t, int broker)
{
    struct get_classes_header h = {.consumer_group = SLICE("G")};
    struct arena *arena = &t->world->arena;
    struct class_list list;
    struct answer *reply = caller_call(link_to(t, broker), REQUEST_GET_SUBSCRIPTION_CLASSES,
                                       &get_classes_kind, &h, SLICE(""));
    EXPECT_OK(bean_decode(&class_list_bean, arena_copy(arena, reply->frame.body), arena, "classes",
                          &list));
    answer_free(reply);
    return list;
}

TEST(missed_canary, the_heir_gets_what_was_sent_since_it_began_on_a_new_or_returning_broker)
{
    for (int had_topic = 0; had_topic < 2; had_topic++) {
        struct team *t = start();
        if (had_topic) world_topic_at(t->world, B, "L", 1, "");
        if (had_topic) send_backlog(t, B, 0);
        run_canary_without_b(t);
        run_with_stable_class(t, 20);
        EXPECT_EQ(count_inherited(t), SENT);
        team_stop(t);
    }
}

TEST(missed_canary, a_survey_that_finds_nothing_new_writes_no_class_file)
{
    struct team *t = start();
    team_admin(t, "group update G --consistency isolate --heir oldest", ADMIN_FINE, "");
    join(t, 0, "a", MODEL_CLUSTERING);
    join(t, 1, "b", MODEL_CLUSTERING);
    sim_run_for(t->world->sim, 2000);
    uint64_t version = classes_file_version(t->world->brokers[A].broker);
    class_queries = 0;
    sim_run_for(t->world->sim, 12000);
    EXPECT(class_queries > 0);
    EXPECT_EQ(classes_file_version(t->world->brokers[A].broker), version);
    team_stop(t);
}

TEST(missed_canary, the_heir_gets_what_it_has_passed_when_the_old_broker_is_back)
{
    struct team *t = start();
    run_canary_without_b(t);
    world_stop_broker(t->world, A);
    run_with_stable_class(t, 20);
    commit(t->members[0].links[B], "G", SENT);
    restart(t, B);
    world_start_broker(t->world, A);
    run_with_stable_class(t, 30);
    EXPECT_EQ(count_inherited(t), SENT);
    team_stop(t);
}

TEST(missed_canary, a_dropped_class_does_not_return_from_a_broker_that_still_has_it)
{
    struct team *t = start();
    run_canary_without_b(t);
    run_with_stable_class(t, 20);
    struct class_list list = list_classes(t, B);
    EXPECT_EQ(list.classes.count, 2);
    struct drop_class_header h = {.consumer_group = SLICE("G"),
                                  .class_id = list.classes.items[1].id};
    answer_free(caller_call(link_to(t, B), REQUEST_DROP_SUBSCRIPTION_CLASS, &drop_class_kind, &h,
                            SLICE("")));
    run_with_stable_class(t, 120);
    EXPECT_EQ(list_classes(t, B).classes.count, 1);
    EXPECT_EQ(count_inherited(t), SENT);
    team_stop(t);
}

TEST(missed_canary, the_class_expires_only_when_no_broker_has_messages_for_it)
{
    struct team *t = team_start(2, 1, "subscriptionClassReservedMillis=60000");
    world_topic_at(t->world, A, "L", 1, "");
    run_canary_without_b(t);
    for (int i = 0; i < 8; i++) {
        send_one(link_to(t, A), "L", 0, SLICE("m"));
        run_with_stable_class(t, 20);
    }
    send_one(link_to(t, B), "L", 0, SLICE("m"));
    run_with_stable_class(t, 120);
    EXPECT_EQ(count_inherited(t), SENT + 1);
    for (int broker = A; broker <= B; broker++)
        EXPECT_EQ(list_classes(t, broker).classes.count, 1);
    team_stop(t);
}

TEST(missed_canary, the_class_waits_for_a_broker_that_no_consumer_has_reached)
{
    struct team *t = team_start(2, 1, "subscriptionClassReservedMillis=60000");
    world_topic_at(t->world, A, "L", 1, "");
    run_canary_without_b(t);
    team_leave(t, 0);
    sim_run_for(t->world->sim, 200000);
    run_with_stable_class(t, 30);
    EXPECT_EQ(count_inherited(t), SENT);
    team_stop(t);
}

TEST(missed_canary, the_class_waits_while_the_brokers_cannot_reach_each_other)
{
    struct team *t = team_start(2, 1, "subscriptionClassReservedMillis=60000");
    world_topic_at(t->world, A, "L", 1, "");
    run_canary_without_b(t);
    class_replies_are_lost = true;
    run_with_stable_class(t, 200);
    class_replies_are_lost = false;
    run_with_stable_class(t, 30);
    EXPECT_EQ(count_inherited(t), SENT);
    team_stop(t);
}

TEST(missed_canary, the_class_waits_for_a_broker_that_is_down_until_it_is_forgotten)
{
    for (int returns = 0; returns < 2; returns++) {
        struct team *t = team_start(2, 1, "subscriptionClassReservedMillis=60000");
        world_topic_at(t->world, A, "L", 1, "");
        run_canary_without_b(t);
        world_stop_broker(t->world, B);
        run_with_stable_class(t, 200);
        EXPECT_EQ(list_classes(t, A).classes.count, 2);
        if (returns)
            world_start_broker(t->world, B);
        else
            team_admin(t, "cluster forget broker-b --yes", ADMIN_FINE, "");
        run_with_stable_class(t, 150);
        if (returns) EXPECT_EQ(count_inherited(t), SENT);
        EXPECT_EQ(list_classes(t, A).classes.count, 1);
        team_stop(t);
    }
}

TEST(missed_canary, with_a_java_name_server_the_class_remembers_a_broker_that_lacks_it)
{
    has_java_name_server = true;
    for (int has_learned = 0; has_learned < 2; has_learned++) {
        struct team *t = team_start(2, 1, "subscriptionClassReservedMillis=60000");
        world_topic_at(t->world, A, "L", 1, "");
        run_canary_without_b(t);
        sim_run_for(t->world->sim, 12000);
        if (has_learned) run_with_stable_class(t, 30);
        world_stop_broker(t->world, B);
        restart(t, A);
        run_with_stable_class(t, 200);
        EXPECT_EQ(list_classes(t, A).classes.count, has_learned ? 1 : 2);
        world_start_broker(t->world, B);
        run_with_stable_class(t, 200);
        EXPECT_EQ(count_inherited(t), SENT);
        EXPECT_EQ(list_classes(t, A).classes.count, 1);
        team_stop(t);
    }
    has_java_name_server = false;
}

TEST(missed_canary, the_class_waits_for_a_broker_without_consumers_only_if_it_has_the_topic)
{
    for (int has_topic = 0; has_topic < 2; has_topic++) {
        struct team *t = team_start(2, 1, "subscriptionClassReservedMillis=60000");
        world_topic_at(t->world, A, "L", 1, "");
        run_canary_while_b_is_down(t);
        if (has_topic) world_topic_at(t->world, B, "L", 1, "");
        if (has_topic) send_backlog(t, B, 0);
        sim_run_for(t->world->sim, 100000); /* The stable consumer stays connected to A alone. */
        EXPECT_EQ(list_classes(t, A).classes.count, 1 + has_topic);
        run_with_stable_class(t, 30);
        if (has_topic) EXPECT_EQ(count_inherited(t), SENT);
        team_stop(t);
    }
}

static void expect_no_offset(struct team *t, int32_t java_version, int32_t code)
{
    struct caller *link = link_to(t, A);
    sim_run_for(t->world->sim, 2000); /* The last survey expires, so the query has to wait. */
    struct query_offset_header h = {.consumer_group = SLICE("New"), .topic = SLICE("L")};
    int32_t opaque = caller_request_as_java(link, java_version, REQUEST_QUERY_CONSUMER_OFFSET,
                                            &query_offset_kind, &h);
    struct answer *reply = caller_reply(link, opaque, 5000);
    EXPECT(reply);
    EXPECT_EQ(reply->frame.code, code);
    EXPECT(!frame_get(&reply->frame, SLICE("offset")).n);
    answer_free(reply);
}

TEST(later_queues, a_query_without_memory_to_wait_is_refused)
{
    enum { BUDGET_BYTES = 1 << 30 };
    struct team *t = start();
    send_backlog(t, A, 0);
    memory_budget_set(BUDGET_BYTES);
    memory_count(MEMORY_REQUESTS, BUDGET_BYTES);
    EXPECT_EQ(query(link_to(t, A), "New", 0), -RESPONSE_SYSTEM_BUSY);
    expect_no_offset(t, VERSION_5_0_0, RESPONSE_SYSTEM_BUSY);
    expect_no_offset(t, VERSION_4_9_4, RESPONSE_SUCCESS);
    memory_count(MEMORY_REQUESTS, -BUDGET_BYTES);
    memory_budget_set(0);
    expect_no_offset(t, VERSION_4_9_4, RESPONSE_QUERY_NOT_FOUND);
    EXPECT_EQ(query(link_to(t, A), "New", 0), -RESPONSE_QUERY_NOT_FOUND);
    team_stop(t);
}
