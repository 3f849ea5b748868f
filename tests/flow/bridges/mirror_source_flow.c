/* What a mirror asks of its source, and how it takes replies that no Skylark broker would send. */
#include "flow/bridges/mirror_kit.h"

#include "flow/bridges/event_log.h"
#include "flow/scripted_replies.h"

#include <string.h>

/* Returns the header if the request pulls queue 0 of T. */
static const struct pull_header *as_pull(const struct rpc_request *request)
{
    const struct pull_header *pull = request->kind == &pull_kind ? request->header : NULL;
    return pull && !pull->queue_id && slice_eq(pull->topic, SLICE("T")) ? pull : NULL;
}

/* --- pulls --- */

static struct buf pulls;

/* Notes "OFFSET+COUNT", or "OFFSET~COUNT" for a long poll. */
static const struct frame *note_pull(const struct rpc_request *request)
{
    const struct pull_header *pull = as_pull(request);
    if (pull)
        buf_printf(&pulls, "%s%lld%c%d", pulls.n ? " " : "", (long long)pull->queue_offset,
                   pull->suspend_timeout_millis ? '~' : '+', pull->max_msg_nums);
    return NULL;
}

static void expect_pulls(const struct two *two, int64_t ms, const char *expected)
{
    sim_run_for(two->world->sim, ms);
    EXPECT_TEXT(buf_slice(&pulls), expected);
    buf_done(&pulls);
}

TEST(mirror_source, is_checked_before_a_message_that_follows_a_pause_and_not_while_it_is_idle)
{
    struct two two = two_with("", "");
    two.east->stays_warm = two.west->stays_warm = true;
    flow_make_topic(two.west, "T", 2); /* A new topic would refuse the first copies. */
    sim_run_for(two.world->sim, 100);
    send_numbered(two.east, "T", 0, "a", 0, 2);
    scripted_reply = note_pull;
    mirror_create(two.west, EAST_NAMESRV, "");
    expect_pulls(&two, 2000, "0+1 0+1024 2~1024");
    expect_pulls(&two, 15000, "2~1024");
    send_numbered(two.east, "T", 0, "a", 2, 3);
    expect_pulls(&two, 100, "1+1 2+1024 3~1024");
    send_numbered(two.east, "T", 0, "a", 3, 4);
    expect_pulls(&two, 100, "4~1024");
    scripted_reply = NULL;
    world_free(two.world);
}

TEST(mirror_source, its_backlog_is_not_read_by_a_mirror_from_latest)
{
    struct two two = two_with("", "");
    send_numbered(two.east, "T", 0, "a", 0, 5);
    sim_run_for(two.world->sim, 100);
    scripted_reply = note_pull;
    mirror_create(two.west, EAST_NAMESRV, ",\"from\":\"latest\"");
    expect_pulls(&two, 2000, "0+1 4+1 5+1024 5~1024");
    scripted_reply = NULL;
    world_free(two.world);
}

/* --- records --- */

static struct answer *first_reply;

static const struct frame *replace_first_pull(const struct rpc_request *request)
{
    return as_pull(request) && !as_pull(request)->queue_offset ? &first_reply->frame : NULL;
}

/* The source has a0 and a1, and answers a pull from 0 with a1 alone. */
static struct two start_without_first_message(void)
{
    struct two two = two_with("", "");
    struct pull_header pull = {.topic = SLICE("T"),
                               .consumer_group = SLICE("TOOLS_CONSUMER"),
                               .queue_offset = 1,
                               .max_msg_nums = 1,
                               .sys_flag = 4,
                               .subscription = SLICE("*")};
    two.east->stays_warm = true;
    send_numbered(two.east, "T", 0, "a", 0, 2);
    first_reply = caller_call(two.east->caller, REQUEST_PULL_MESSAGE, &pull_kind, &pull, SLICE(""));
    scripted_reply = replace_first_pull;
    event_log_start();
    return two;
}

static void expect_copies(const struct two *two, const char *bodies, const char *gaps)
{
    start_mirror(two, "");
    scripted_reply = NULL;
    answer_free(first_reply);
    EXPECT_TEXT(queue_bodies(two->west, "T", 0), bodies);
    EXPECT_STATUS(two->west, "gaps", gaps);
}

TEST(mirror_source, a_message_that_it_leaves_out_is_a_gap_and_a_damaged_one_is_copied_as_it_is)
{
    struct two two = start_without_first_message();
    struct slice records = first_reply->frame.body;
    *(char *)memmem(records.p, records.n, "a1\001T", 4) = 'X';
    expect_copies(&two, "X1", "1");
    EXPECT_EQ(
        event_log_count(
            "offset=0 messages=1 text=\"these messages are missing here: the source no longer"),
        1);
    EXPECT_EQ(event_log_count("mirror.damaged topic=\"T\" queue=0 offset=1"), 1);
    event_log_stop();
    world_free(two.world);
}

TEST(mirror_source, the_offsets_that_it_passes_without_a_message_are_a_gap)
{
    struct two two = start_without_first_message();
    first_reply->frame.code = RESPONSE_PULL_RETRY_IMMEDIATELY;
    first_reply->frame.body.n = 0;
    expect_copies(&two, "", "2");
    EXPECT_EQ(event_log_count("offset=0 messages=2"), 1);
    event_log_stop();
    world_free(two.world);
}

/* --- other servers --- */

static int32_t replaced_code;
static struct frame replacement;

static const struct frame *replace_by_code(const struct rpc_request *request)
{
    return request->code == replaced_code ? &replacement : NULL;
}

static void answer_with(int32_t request, int32_t code, const char *body)
{
    replaced_code = request;
    replacement = (struct frame){.code = code, .remark = SLICE(""), .body = slice_text(body)};
    scripted_reply = replace_by_code;
}

TEST(mirror_source, brokers_without_a_store_id_hold_no_chain_back)
{
    struct two two = two_with("", "");
    struct flow *north = world_start(two.world, NORTH, "north-a", "");
    world_start(two.world, NORTH, "north-b", "");
    send_numbered(two.east, "T", 0, "a", 0, 1);
    answer_with(REQUEST_GET_STORE_ID, RESPONSE_REQUEST_CODE_NOT_SUPPORTED, "");
    mirror_create(two.west, EAST_NAMESRV, "");
    mirror_create(north, WEST_NAMESRV, "");
    sim_run_for(two.world->sim, 4000);
    scripted_reply = NULL;
    EXPECT_TEXT(queue_bodies(north, "T", 0), "a0");
    world_free(two.world);
}

TEST(mirror_source, only_a_silent_name_server_gets_the_hint_to_check_its_address)
{
    struct two two = two_with("", "");
    answer_with(REQUEST_GET_BROKER_CLUSTER_INFO, RESPONSE_NO_PERMISSION, "");
    mirror_create(two.west, EAST_NAMESRV, "");
    mirror_await(two.west, "reason", "check the mirror's credentials");
    EXPECT(!strstr(mirror_status(two.west, "reason"), "check the address"));
    scripted_reply = NULL;
    sim_partition(two.world->sim, two.west->advertised, "10.0.1.100", 60000);
    mirror_await(two.west, "reason", "check the address");
    world_free(two.world);
}

TEST(mirror_source, a_broker_name_with_a_property_separator_is_refused)
{
    struct two two = two_with("", "");
    answer_with(REQUEST_GET_BROKER_CLUSTER_INFO, RESPONSE_SUCCESS,
                "{'brokerAddrTable':{'a\\u0002':{'brokerName':'a\\u0002','cluster':'C','"
                "brokerAddrs':{}}}}");
    mirror_create(two.west, EAST_NAMESRV, "");
    sim_run_for(two.world->sim, 500);
    scripted_reply = NULL;
    EXPECT(strstr(mirror_status(two.west, "reason"), "a broker's name is malformed"));
    world_free(two.world);
}
