/* Static topics on three brokers, made and moved by the admin commands. */
#include "admin/admin.h"
#include "base/text.h"
#include "broker/state.h"
#include "codec/logical_queue.h"
#include "codec/stored/record.h"
#include "flow/grpc/grpc_world.h"
#include "rpc/rpc.h"

#include <stdlib.h>

enum { A, B, C, COMMITS = 1, WAITS = 2, SUBSCRIBES = 4, TIDIED_MS = 320000 };
#define NOTHING ((struct slice){NULL, 0})

static struct grpc_world *w;
static struct buf saved; /* the last plan */

struct run {
    char *words[16];
    int count, status;
    FILE *out;
};

static err_t write_file(const char *path, struct slice text)
{
    if (strstr(path, ".after")) buf_clear(&saved), buf_put_slice(&saved, text);
    return NULL;
}

static err_t read_file(const char *path, struct slice *out)
{
    (void)path;
    *out = buf_slice(&saved);
    return NULL;
}

static void on_done(void *ctx, enum admin_status status) { ((struct run *)ctx)->status = (int)status; }
static bool is_done(void *ctx) { return ((struct run *)ctx)->status >= 0; }

static void begin(void *ctx)
{
    struct run *r = ctx;
    struct admin_call call = {
        .loop = w->client_loop, .namesrv = "10.0.0.1:9876", .out = r->out, .err = r->out, .done = on_done, .ctx = r};
    call.read_file = read_file;
    call.write_file = write_file;
    admin_command(&call, r->count, r->words);
}

/* `part` must be in what it prints, with runs of blanks as one. */
static void admin(const char *line, enum admin_status status, const char *part)
{
    char *words = must_strdup(line), *text;
    size_t bytes, kept = 0;
    struct run r = {.words = {"admin"}, .count = 1, .status = -1, .out = open_memstream(&text, &bytes)};
    for (char *rest = words; rest;) r.words[r.count++] = strsep(&rest, " ");
    sim_call(w->client_loop, begin, &r);
    EXPECT(sim_run_until(w->sim, is_done, &r, WORLD_WAIT_MS));
    fclose(r.out);
    for (size_t i = 0; i <= bytes; i++)
        if (text[i] != ' ' || text[i + 1] != ' ') text[kept++] = text[i];
    if (r.status != (int)status || !strstr(text, part)) fail_msg("%s: status %d\n%s", line, r.status, text);
    free(text);
    free(words);
}

/* Queues 0 and 1 on broker a. */
static void start(void)
{
    static const char *const patient[] = {"serverChannelMaxIdleTimeSeconds=3600", NULL};
    w = grpc_world_start(&(struct world_options){.seed = 1, .brokers = 3, .broker = patient});
    admin("updateStaticTopic -t S -qn 2 -b broker-a", ADMIN_FINE, "1 broker-a 1 0 0\n");
}

static void stop(void)
{
    grpc_world_stop(w);
    buf_done(&saved);
}

/* A number of the reply, or minus its code. */
static int64_t ask(int broker, int32_t code, const struct header_kind *kind, const void *h, const char *body, const char *field)
{
    struct answer *a = caller_call(w->brokers[broker].caller, code, kind, h, slice_text(body));
    int64_t number = -a->frame.code;
    if (!number && field) EXPECT(slice_to_i64(frame_get(&a->frame, slice_text(field)), &number));
    answer_free(a);
    return number;
}

/* All of these are about logical queue 1. */
static int64_t send_to(int broker, const char *body)
{
    struct send_header h = {.producer_group = SLICE("P"), .topic = SLICE("S"), .default_topic = SLICE("TBW102"), .queue_id = 1};
    return ask(broker, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, body, "queueOffset");
}

static int64_t offset_at(int broker, int32_t code, int64_t ms)
{
    struct search_offset_header h = {.topic = SLICE("S"), .queue_id = 1, .timestamp = ms};
    return ask(broker, code, &search_offset_kind, &h, NULL, "offset");
}

static int64_t commit(int broker, int32_t code, int64_t offset)
{
    struct update_offset_header h = {.consumer_group = SLICE("G"), .topic = SLICE("S"), .queue_id = 1, .commit_offset = offset};
    return ask(broker, code, &update_offset_kind, &h, NULL, code == REQUEST_QUERY_CONSUMER_OFFSET ? "offset" : NULL);
}

static int32_t pull(int broker, int64_t offset, int32_t flags)
{
    struct pull_header h = {
        .consumer_group = SLICE("G"), .topic = SLICE("S"), .queue_id = 1, .queue_offset = offset, .max_msg_nums = 1};
    h.sys_flag = flags | SUBSCRIBES;
    h.subscription = SLICE("*");
    h.commit_offset = offset;
    h.suspend_timeout_millis = 60000;
    return caller_request(w->brokers[broker].caller, REQUEST_PULL_MESSAGE, &pull_kind, &h, NOTHING);
}

static void expect_pulled(int broker, int32_t opaque, int32_t code, int64_t next, const char *body)
{
    struct answer *a = caller_reply(w->brokers[broker].caller, opaque, 10000);
    struct pull_reply_header h;
    EXPECT(a);
    EXPECT_EQ(a->frame.code, code);
    EXPECT_OK(header_decode(&pull_reply_kind, &a->frame, &h));
    EXPECT_EQ(h.next_begin_offset, next);
    if (body) {
        enum { QUEUE_OFFSET_AT = 20 };
        EXPECT(memmem(a->frame.body.p, a->frame.body.n, body, strlen(body)));
        EXPECT_EQ((int64_t)get_be64(a->frame.body.p + QUEUE_OFFSET_AT) + h.offset_delta, next - 1);
    }
    answer_free(a);
}

/* "first" on a at 0, "second" on b at 10000, "third" on a at 20000. Returns a time between the last two. */
static int64_t move_there_and_back(void)
{
    EXPECT_EQ(send_to(A, "first"), 0);
    admin("remappingStaticTopic -t S -b broker-a,broker-b", ADMIN_FINE, "0 broker-a 0 0 0\n1 broker-b 0 1 10000\n");
    EXPECT_EQ(send_to(A, "refused"), -RESPONSE_NOT_LEADER_FOR_QUEUE);
    EXPECT_EQ(send_to(B, "second"), 10000);
    sim_run_for(w->sim, 1000);
    int64_t between = tasks_wall_ms(rpc_tasks(w->brokers[B].loop)) - 500;
    admin("remappingStaticTopic -t S -b broker-a", ADMIN_FINE, "1 broker-a 2 2 20000\n");
    EXPECT_EQ(send_to(A, "third"), 20000);
    return between;
}

TEST(static_topic, a_queue_is_read_in_order_across_its_segments)
{
    start();
    move_there_and_back();
    expect_pulled(A, pull(A, 0, WAITS), RESPONSE_SUCCESS, 1, "first");
    expect_pulled(A, pull(A, 1, WAITS), RESPONSE_PULL_RETRY_IMMEDIATELY, 10000, NULL);
    expect_pulled(A, pull(A, 10000, WAITS), RESPONSE_SUCCESS, 10001, "second");
    expect_pulled(A, pull(A, 15000, WAITS), RESPONSE_PULL_RETRY_IMMEDIATELY, 20000, NULL);
    expect_pulled(A, pull(A, 20000, WAITS), RESPONSE_SUCCESS, 20001, "third");
    expect_pulled(A, pull(A, INT64_MAX, 0), RESPONSE_PULL_OFFSET_MOVED, 20001, NULL);
    expect_pulled(A, pull(A, INT64_MIN, 0), RESPONSE_PULL_OFFSET_MOVED, 0, NULL);
    admin("printMsg -t S", ADMIN_FINE, "second");
    admin("queryMsgByOffset -t S -b __syslo__global__ -i 1 -o 10000", ADMIN_FINE, "second");
    admin("sendMessage -t S -p x -b __syslo__global__ -i 1", ADMIN_FINE, " 20001\n");
    stop();
}

TEST(static_topic, offsets_are_logical)
{
    start();
    int64_t between = move_there_and_back();
    EXPECT_EQ(offset_at(A, REQUEST_GET_MIN_OFFSET, 0), 0);
    EXPECT_EQ(offset_at(A, REQUEST_GET_MAX_OFFSET, 0), 20001);
    EXPECT_EQ(offset_at(A, REQUEST_SEARCH_OFFSET_BY_TIMESTAMP, 0), 0);
    EXPECT_EQ(offset_at(A, REQUEST_SEARCH_OFFSET_BY_TIMESTAMP, between), 10001);
    EXPECT_EQ(offset_at(A, REQUEST_SEARCH_OFFSET_BY_TIMESTAMP, INT64_MAX), 20001);
    EXPECT_EQ(commit(A, REQUEST_QUERY_CONSUMER_OFFSET, 0), -RESPONSE_QUERY_NOT_FOUND);
    for (int64_t offset = 1; offset <= 10001; offset += 10000) {
        EXPECT_EQ(commit(A, REQUEST_UPDATE_CONSUMER_OFFSET, offset), 0);
        EXPECT_EQ(commit(A, REQUEST_QUERY_CONSUMER_OFFSET, 0), offset);
    }
    admin("consumerProgress -g G -t S", ADMIN_FINE, "S __syslo__global__ 1 20001 10001 ");
    admin("group clone G H S --yes", ADMIN_FINE, "");
    admin("consumerProgress -g H -t S", ADMIN_FINE, "S __syslo__global__ 1 20001 10001 ");
    admin("topicStatus -t S", ADMIN_FINE, "__syslo__global__ 1 0 20001 ");
    expect_pulled(A, pull(A, 20001, COMMITS), RESPONSE_PULL_NOT_FOUND, 20001, NULL);
    EXPECT_EQ(commit(A, REQUEST_QUERY_CONSUMER_OFFSET, 0), 20001);
    stop();
}

TEST(static_topic, the_earliest_store_time_is_that_of_the_oldest_segment)
{
    start();
    struct earliest_time_header h = {.topic = SLICE("S"), .queue_id = 1};
    int32_t code = REQUEST_GET_EARLIEST_MSG_STORETIME;
    EXPECT_EQ(send_to(A, "first"), 0);
    int64_t first_ms = ask(A, code, &earliest_time_kind, &h, NULL, "timestamp");
    EXPECT(first_ms > 0);
    admin("remappingStaticTopic -t S -b broker-b", ADMIN_FINE, "");
    EXPECT_EQ(send_to(B, "second"), 10000);
    EXPECT_EQ(ask(B, code, &earliest_time_kind, &h, NULL, "timestamp"), first_ms);
    stop();
}

TEST(static_topic, a_waiting_pull_ends_with_a_message_a_remapping_or_its_connection)
{
    start();
    int32_t waiting = pull(A, 0, WAITS);
    admin("remappingStaticTopic -t S -b broker-b", ADMIN_FINE, "");
    expect_pulled(A, waiting, RESPONSE_PULL_NOT_FOUND, 0, NULL);
    waiting = pull(B, 10000, WAITS);
    EXPECT(!caller_reply(w->brokers[B].caller, waiting, 1000));
    EXPECT_EQ(send_to(B, "awaited"), 10000);
    expect_pulled(B, waiting, RESPONSE_SUCCESS, 10001, "awaited");
    EXPECT(!caller_reply(w->brokers[B].caller, pull(B, 10001, WAITS), 1000));
    stop();
}

TEST(static_topic, grows_evenly_and_refuses_what_cannot_be)
{
    start();
    admin("updateStaticTopic -t S -qn 5 -c DefaultCluster", ADMIN_FINE, "2 broker-b 0 0 0\n3 broker-c 0 0 0\n4 broker-b 1 0 0\n");
    admin("updateStaticTopic -t S -qn 4 -c DefaultCluster", ADMIN_FAILED, "has 5 queues and can only grow");
    admin("remappingStaticTopic -t S -b broker-a,nobody", ADMIN_FAILED, "no broker \"nobody\"");
    admin("remappingStaticTopic -t None -b broker-a", ADMIN_FAILED, "does not exist on any broker");
    admin("topic delete S --yes", ADMIN_FINE, "");
    world_topic(w, "S", 2, "");
    EXPECT_EQ(send_to(B, "ordinary"), 0);
    admin("updateStaticTopic -t S -qn 8 -b broker-a", ADMIN_FAILED, "is not a static topic");
    stop();
}

#define SEGMENT(broker, gen, offset) "{'bname':'broker-" #broker "','gen':" #gen ",'queueId':1,'logicOffset':" #offset "}"

static int64_t map_at(int broker, const char *epoch, const char *segments)
{
    char body[512];
    struct create_topic_header h = {
        .topic = SLICE("S"), .default_topic = SLICE("TBW102"), .topic_filter_type = SLICE("SINGLE_TAG")};
    h.read_queue_nums = h.write_queue_nums = 2;
    h.perm = PERM_READ | PERM_WRITE;
    snprintf(body, sizeof body, "{'bname':'broker-%c','topic':'S','totalQueues':2,'epoch':%s,'hostedQueues':{1:[%s]}}",
             'a' + broker, epoch, segments);
    return ask(broker, REQUEST_UPDATE_AND_CREATE_STATIC_TOPIC, &create_topic_kind, &h, body, NULL);
}

#define LATER "9000000000000"

TEST(static_topic, a_mapping_that_contradicts_the_kept_one_changes_nothing)
{
    start();
    EXPECT_EQ(map_at(A, "1", SEGMENT(a, 0, 0)), -RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(map_at(A, LATER, SEGMENT(a, 0, 7)), -RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(map_at(A, LATER, SEGMENT(b, 0, 0)), -RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(map_at(A, LATER, SEGMENT(a, 0, 0) "," SEGMENT(b, 1, 0)), -RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(map_at(A, LATER, ""), -RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(send_to(A, "first"), 0);
    stop();
}

TEST(static_topic, in_mid_move_writes_are_taken_and_readers_stay_behind)
{
    start();
    EXPECT_EQ(send_to(A, "first"), 0);
    EXPECT_EQ(map_at(B, LATER, SEGMENT(a, 0, 0) "," SEGMENT(b, 1, -1)), 0);
    EXPECT_EQ(send_to(B, "second"), -1);
    expect_pulled(B, pull(B, 1, WAITS), RESPONSE_PULL_NOT_FOUND, 1, NULL);
    EXPECT_EQ(offset_at(B, REQUEST_GET_MAX_OFFSET, 0), 1);
    admin("remappingStaticTopic -t S -b broker-c", ADMIN_FAILED, "unfinished");
    EXPECT_EQ(map_at(B, LATER, SEGMENT(a, 0, 0) "," SEGMENT(b, 1, 10000)), 0);
    expect_pulled(B, pull(B, 10000, 0), RESPONSE_SUCCESS, 10001, "second");
    stop();
}

TEST(static_topic, a_segment_on_an_unknown_broker_is_an_error_and_not_skipped)
{
    start();
    EXPECT_EQ(map_at(B, LATER, SEGMENT(z, 0, 0) "," SEGMENT(b, 1, 10000)), 0);
    sim_run_for(w->sim, TIDIED_MS);
    EXPECT_EQ(offset_at(B, REQUEST_GET_MIN_OFFSET, 0), -RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(commit(B, REQUEST_QUERY_CONSUMER_OFFSET, 0), -RESPONSE_SYSTEM_ERROR);
    stop();
}

TEST(static_topic, a_saved_plan_can_be_carried_out_again)
{
    start();
    move_there_and_back();
    admin("remappingStaticTopic -t S -b broker-c -mf plan", ADMIN_FINE, "1 broker-a 2 2 20000\n");
    EXPECT_EQ(send_to(A, "fourth"), 20001);
    stop();
}

TEST(static_topic, empty_oldest_segments_are_forgotten)
{
    start();
    EXPECT_EQ(commit(A, REQUEST_UPDATE_CONSUMER_OFFSET, 0), 0);
    admin("remappingStaticTopic -t S -b broker-b", ADMIN_FINE, "");
    EXPECT_EQ(send_to(B, "stays"), 10000);
    admin("remappingStaticTopic -t S -b broker-c", ADMIN_FINE, "");
    EXPECT_EQ(offset_at(C, REQUEST_GET_MIN_OFFSET, 0), 0);
    sim_run_for(w->sim, 2 * TIDIED_MS);
    EXPECT_EQ(commit(C, REQUEST_QUERY_CONSUMER_OFFSET, 0), 10000);
    expect_pulled(C, pull(C, 0, 0), RESPONSE_PULL_OFFSET_MOVED, 10000, NULL);
    expect_pulled(C, pull(C, 10000, 0), RESPONSE_SUCCESS, 10001, "stays");
    admin("remappingStaticTopic -t S -b broker-a", ADMIN_FINE, " 3 30000\n");
    stop();
}

/* Broker a has the epoch of the second move, but not its segment. */
TEST(static_topic, a_former_broker_forgets_a_queue_only_if_it_has_none_of_its_messages)
{
    for (int has_message = 0; has_message < 2; has_message++) {
        start();
        if (has_message) EXPECT_EQ(send_to(A, "first"), 0);
        EXPECT_EQ(map_at(A, LATER, SEGMENT(a, 0, 0) "," SEGMENT(b, 1, 10000)), 0);
        for (int broker = B; broker <= C; broker++)
            EXPECT_EQ(map_at(broker, LATER, SEGMENT(a, 0, 0) "," SEGMENT(b, 1, 10000) "," SEGMENT(c, 2, 20000)), 0);
        sim_run_for(w->sim, TIDIED_MS);
        const struct queue_mapping *mapping = mappings_find(&w->brokers[A].broker->mappings, SLICE("S"));
        EXPECT_EQ(mapping_find(mapping, 1) != NULL, has_message);
        if (has_message) expect_pulled(C, pull(C, 0, 0), RESPONSE_SUCCESS, 1, "first");
        stop();
    }
}

/* A number of the reply to a pull of queue 1, which must have this code and no message "beyond". */
static int64_t pull_field(int broker, int64_t offset, const char *tags, int32_t code, const char *field)
{
    struct pull_header h = {.consumer_group = SLICE("G"), .topic = SLICE("S"), .queue_id = 1, .queue_offset = offset, .max_msg_nums = 32};
    int64_t number;
    h.sys_flag = SUBSCRIBES;
    h.subscription = slice_text(tags);
    struct answer *a = caller_call(w->brokers[broker].caller, REQUEST_PULL_MESSAGE, &pull_kind, &h, NOTHING);
    EXPECT_EQ(a->frame.code, code);
    EXPECT(!text_contains(a->frame.body, "beyond"));
    EXPECT(slice_to_i64(frame_get(&a->frame, slice_text(field)), &number));
    answer_free(a);
    return number;
}

TEST(static_topic, a_pull_gets_logical_offsets_also_without_a_match_and_in_an_old_segment)
{
    start();
    move_there_and_back();
    EXPECT_EQ(pull_field(A, 20000, "other", RESPONSE_PULL_RETRY_IMMEDIATELY, "nextBeginOffset"), 20001);
    EXPECT_EQ(pull_field(A, 0, "other", RESPONSE_PULL_RETRY_IMMEDIATELY, "nextBeginOffset"), 1);
    EXPECT_EQ(pull_field(A, 20000, "*", RESPONSE_SUCCESS, "maxOffset"), 20001);
    EXPECT_EQ(pull_field(A, 0, "*", RESPONSE_SUCCESS, "maxOffset"), 20000);
    stop();
}

TEST(static_topic, a_segment_with_an_end_offset_hides_what_its_queue_has_after_that)
{
    start();
    for (int i = 0; i < 3; i++) EXPECT_EQ(send_to(A, i < 2 ? "within" : "beyond"), i);
    EXPECT_EQ(map_at(B, LATER, "{'bname':'broker-a','gen':0,'queueId':1,'logicOffset':0,'endOffset':2}," SEGMENT(b, 1, 10000)), 0);
    EXPECT_EQ(pull_field(B, 0, "*", RESPONSE_SUCCESS, "nextBeginOffset"), 2);
    EXPECT_EQ(pull_field(B, 2, "*", RESPONSE_PULL_RETRY_IMMEDIATELY, "nextBeginOffset"), 10000);
    stop();
}

TEST(static_topic, only_a_send_may_leave_the_choice_of_a_queue_to_the_broker)
{
    start();
    struct send_header send = {.producer_group = SLICE("P"), .topic = SLICE("S"), .default_topic = SLICE("TBW102"), .queue_id = -1};
    struct max_offset_header end = {.topic = SLICE("S"), .queue_id = -1};
    EXPECT_EQ(ask(A, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &send, "x", "queueOffset"), 0);
    EXPECT_EQ(ask(A, REQUEST_GET_MAX_OFFSET, &max_offset_kind, &end, NULL, "offset"), -RESPONSE_NOT_LEADER_FOR_QUEUE);
    stop();
}

TEST(static_topic, the_upper_boundary_of_a_segment_s_first_time_lies_in_that_segment)
{
    start();
    EXPECT_EQ(send_to(A, "first"), 0);
    admin("remappingStaticTopic -t S -b broker-a,broker-b", ADMIN_FINE, "1 broker-b 0 1 10000\n");
    sim_run_for(w->sim, 1000);
    EXPECT_EQ(send_to(B, "second"), 10000);
    struct earliest_time_header physical = {.topic = SLICE("S"), .queue_id = 0};
    header_set(&physical, earliest_time, lo);
    int64_t stored_ms = ask(B, REQUEST_GET_EARLIEST_MSG_STORETIME, &earliest_time_kind, &physical, NULL, "timestamp");
    struct search_offset_header h = {.topic = SLICE("S"), .queue_id = 1, .timestamp = stored_ms, .boundary_type = SLICE("upper")};
    EXPECT_EQ(ask(B, REQUEST_SEARCH_OFFSET_BY_TIMESTAMP, &search_offset_kind, &h, NULL, "offset"), 10000);
    h.timestamp--;
    EXPECT_EQ(ask(B, REQUEST_SEARCH_OFFSET_BY_TIMESTAMP, &search_offset_kind, &h, NULL, "offset"), 0);
    stop();
}

TEST(static_topic, a_new_group_starts_a_young_queue_at_0_unless_it_declines)
{
    start();
    EXPECT_EQ(send_to(A, "first"), 0);
    struct query_offset_header h = {.consumer_group = SLICE("G"), .topic = SLICE("S"), .queue_id = 1}, declines = h;
    header_set(&declines, query_offset, set_zero_if_not_found);
    EXPECT_EQ(ask(A, REQUEST_QUERY_CONSUMER_OFFSET, &query_offset_kind, &declines, NULL, "offset"), -RESPONSE_QUERY_NOT_FOUND);
    EXPECT_EQ(ask(A, REQUEST_QUERY_CONSUMER_OFFSET, &query_offset_kind, &h, NULL, "offset"), 0);
    stop();
}
