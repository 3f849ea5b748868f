/* Mirrors between simulated clusters: what a copy keeps, and what happens when either side changes.
 */
#include "flow/bridges/mirror_kit.h"

#include "broker/state.h"
#include "codec/stored/properties.h"
#include "flow/bridges/event_log.h"
#include "flow/replication/failover_kit.h"
#include "flow/consuming/pop_kit.h"
#include "flow/scripted_replies.h"
#include "flow/storage/tier_kit.h"

#include <stdlib.h>

static struct caller *connect_to(struct flow *flow)
{
    return caller_open(flow->sim, flow->client_loop, flow->advertised, FLOW_PORT);
}

static const char *reply_body(struct flow *flow, int32_t code)
{
    struct answer *answer = caller_call(flow->caller, code, NULL, NULL, SLICE(""));
    char *text = arena_take(&flow->arena, answer->frame.body.n + 1);
    slice_move((uint8_t *)text, answer->frame.body);
    answer_free(answer);
    return text;
}

TEST(mirror, a_copy_keeps_its_queue_id_flags_birth_and_properties_and_is_not_delayed_again)
{
    struct two two = two_with("messageDelayLevel=1s", "messageDelayLevel=1h");
    struct send_header header = flow_send_fields("T", 1);
    header.flag = 77;
    header.sys_flag = 0x301;
    header.reconsume_times = 3;
    header_set(&header, send, reconsume_times);
    header.properties = flow_properties("UNIQ_KEY=ID1;TAGS=red;KEYS=k1 k2;DELAY=1;own=x");
    flow_send_header(two.east, REQUEST_SEND_MESSAGE_V2, &header, SLICE("body"));
    sim_run_for(two.world->sim, 2000);
    start_mirror(&two, "");
    struct message original = flow_pull(two.east, "T", 1, 0, "*").messages[0];
    struct pulled pulled = flow_pull(two.west, "T", 1, 0, "red");
    struct message copy = pulled.messages[0];
    EXPECT_EQ(pulled.count, 1);
    EXPECT_TEXT(copy.body, "body");
    EXPECT_EQ(copy.flag, 77);
    EXPECT_EQ(copy.sys_flag, 0x301);
    EXPECT_EQ(copy.reconsume_times, 3);
    EXPECT_EQ(copy.born_ms, original.born_ms);
    EXPECT_EQ(copy.born_host.port, original.born_host.port);
    EXPECT(slice_starts(copy.properties, original.properties));
    EXPECT_EQ(flow_pull(two.west, "T", 1, 0, "blue").count, 0);
    world_free(two.world);
}

TEST(mirror, a_message_without_a_key_waits_if_its_topic_is_compacted_here)
{
    struct two two = two_with("", "");
    flow_make_topic_with(two.west, "T", 2, "+cleanup.policy=COMPACTION");
    flow_send(two.east, "T", 0, "KEYS=k", "keyed");
    flow_send(two.east, "T", 0, "", "keyless");
    mirror_create(two.west, EAST_NAMESRV, "");
    mirror_await(two.west, "reason", "offset 1 has no key");
    EXPECT_STATUS(two.west, "state", "\"blocked\"");
    world_free(two.world);
}

TEST(mirror, a_record_without_an_id_gets_its_offset_id_and_a_batch_stays_one_record)
{
    struct two two = two_with("", "");
    struct buf batch = BUF_EMPTY;
    flow_make_topic_with(two.east, "TB", 1, "+queue.type=BatchCQ");
    for (int i = 0; i < 3; i++)
        flow_batch_add(&batch, SLICE(""), "member");
    struct send_header header = flow_send_fields("T", 0);
    struct sent sent =
        flow_send_header(two.east, REQUEST_SEND_BATCH_MESSAGE, &header, buf_slice(&batch));
    header.topic = SLICE("TB");
    header.properties = flow_properties("UNIQ_KEY=B");
    flow_send_header(two.east, REQUEST_SEND_BATCH_MESSAGE, &header, buf_slice(&batch));
    start_mirror(&two, "");
    node_end(two.west, NODE_KILL);
    flow_send_header(two.east, REQUEST_SEND_BATCH_MESSAGE, &header, buf_slice(&batch));
    commit_offset(two.east, "G", "TB", 0, 3);
    node_start(two.west, "");
    mirror_await(two.west, "groups.0.mayMove", "true");

    struct pulled singles = flow_pull(two.west, "T", 0, 0, "*");
    sent.msg_id[32] = 0;
    EXPECT_TEXT(properties_get(singles.messages[0].properties, SLICE("UNIQ_KEY")), sent.msg_id);
    struct pulled batches = flow_pull(two.west, "TB", 0, 0, "*");
    EXPECT_EQ(batches.count, 2);
    EXPECT_EQ(batches.max, 6);
    EXPECT_TEXT(properties_get(batches.messages[1].properties, SLICE("INNER_BASE")), "3");
    EXPECT_EQ(flow_offset(two.west, "G", "TB", 0), 3);
    buf_done(&batch);
    world_free(two.world);
}

TEST(mirror, follows_new_topics_and_queues_by_pattern_and_leaves_the_others)
{
    struct two two = two_with("", "");
    start_mirror(&two, ",\"excludeTopics\":[\"T?x\"]");
    static const char *const topics[] = {"T2", "T2x", "Other"};
    for (size_t i = 0; i < 3; i++) {
        flow_make_topic_with(two.east, topics[i], 1, "+message.type=FIFO");
        send_numbered(two.east, topics[i], 0, "a", 0, 2);
    }
    flow_make_topic(two.east, "T", 4);
    send_numbered(two.east, "T", 3, "b", 0, 1);
    mirror_await_caught_up(two.west);
    EXPECT_TEXT(queue_bodies(two.west, "T2", 0), "a0 a1");
    EXPECT_TEXT(queue_bodies(two.west, "T", 3), "b0");
    EXPECT_STATUS(two.west, "topicCount", "2");
    const char *table = reply_body(two.west, REQUEST_GET_ALL_TOPIC_CONFIG);
    EXPECT(strstr(table, "FIFO") && !strstr(table, "T2x") && !strstr(table, "Other"));
    world_free(two.world);
}

TEST(mirror, from_latest_copies_what_was_stored_since_its_creation_and_names_what_a_group_lacks)
{
    struct two two = two_with("", "");
    send_numbered(two.east, "T", 0, "old", 0, 40);
    commit_offset(two.east, "G", "T", 0, 10);
    sim_run_for(two.world->sim, 100);
    sim_partition(two.world->sim, two.east->advertised, two.west->advertised, 8000);
    mirror_create(two.west, EAST_NAMESRV, ",\"from\":\"latest\"");
    send_numbered(two.east, "T", 0, "new", 0, 2);
    mirror_await_caught_up(two.west);
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "new0 new1");
    EXPECT_STATUS(two.west, "rewinds", "0");
    mirror_await(two.west, "groups.0.reason", "before the mirror's start");
    struct caller *consumer = connect_to(two.west);
    flow_subscribe(two.west, consumer, "c", "G", "T", "*", 1);
    EXPECT_STATUS(two.west, "groups.0.mayMove", "false");
    caller_close(consumer);
    commit_offset(two.east, "G", "T", 0, 41);
    mirror_await(two.west, "groups.0.mayMove", "true");
    EXPECT_EQ(flow_offset(two.west, "G", "T", 0), 41);
    world_free(two.world);
}

TEST(mirror, offsets_stop_before_a_local_message_and_stay_while_the_group_is_here)
{
    struct two two = two_with("", "");
    send_numbered(two.east, "T", 0, "a", 0, 3);
    commit_offset(two.east, "G", "T", 0, 1);
    start_mirror(&two, "");
    send_numbered(two.west, "T", 0, "local", 0, 1);
    send_numbered(two.east, "T", 0, "a", 3, 5);
    mirror_await(two.west, "groups.0.mayMove", "true");
    EXPECT_EQ(flow_offset(two.west, "G", "T", 0), 1);

    struct caller *consumer = connect_to(two.west);
    flow_subscribe(two.west, consumer, "c", "G", "T", "*", 1);
    commit_offset(two.east, "G", "T", 0, 5);
    mirror_await(two.west, "groups.0.replay", "4");
    EXPECT_EQ(flow_offset(two.west, "G", "T", 0), 1);
    EXPECT_STATUS(two.west, "groups.0.consumersHere", "true");
    caller_close(consumer);
    mirror_await(two.west, "groups.0.replay", "2");
    EXPECT_EQ(flow_offset(two.west, "G", "T", 0), 3);
    commit_offset(two.east, "G", "T", 0, 0);
    mirror_await(two.west, "groups.0.replay", "0");
    EXPECT_EQ(flow_offset(two.west, "G", "T", 0), 3);
    world_free(two.world);
}

static bool is_viewing;

/* As a Java broker that lets only the group itself pull its retries. */
static const struct frame *refuse_retry_pull(const struct rpc_request *request)
{
    static struct frame refusal = {.code = RESPONSE_NO_PERMISSION};
    const struct pull_header *pull = request->kind == &pull_kind ? request->header : NULL;
    refusal.remark = SLICE("retry topic does not match consumer group");
    is_viewing |= request->code == REQUEST_VIEW_MESSAGE_BY_ID;
    return pull && slice_starts(pull->topic, SLICE("%RETRY%")) ? &refusal : NULL;
}

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

static int requests;

static const struct frame *count_and_refuse_retry_pull(const struct rpc_request *request)
{
    requests++;
    return refuse_retry_pull(request);
}

TEST(mirror, a_retry_queue_that_may_not_be_pulled_is_polled_with_pauses)
{
    struct two two = two_with("", "");
    flow_make_topic(two.east, "%RETRY%G", 1);
    EXPECT_EQ(flow_code(two.east, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL,
                        "{\"groupName\":\"G\"}", NULL),
              RESPONSE_SUCCESS);
    commit_offset(two.east, "G", "T", 0, 0);
    send_numbered(two.east, "%RETRY%G", 0, "r", 0, 2);
    scripted_reply = count_and_refuse_retry_pull;
    start_mirror(&two, "");
    mirror_await_caught_up(two.west);
    requests = 0;
    sim_run_for(two.world->sim, 2000);
    scripted_reply = NULL;
    EXPECT(requests > 0 && requests < 100);
    world_free(two.world);
}

TEST(mirror, retries_that_may_not_be_pulled_are_copied_once_through_restarts)
{
    struct two two = two_with("flushDiskType=SYNC_FLUSH", "");
    flow_make_topic(two.east, "%RETRY%G", 1);
    EXPECT_EQ(flow_code(two.east, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL,
                        "{\"groupName\":\"G\"}", NULL),
              RESPONSE_SUCCESS);
    commit_offset(two.east, "G", "T", 0, 0);
    send_numbered(two.east, "%RETRY%G", 0, "r", 0, 2);
    scripted_reply = refuse_retry_pull;
    start_mirror(&two, "");
    for (int i = 1; i <= 2; i++) {
        struct flow *restarted = i == 1 ? two.east : two.west;
        is_viewing = false;
        send_numbered(two.east, "%RETRY%G", 0, "r", 2 * i, 2 * i + 2);
        EXPECT(sim_run_until(two.world->sim, is_set, &is_viewing, 60000));
        node_end(restarted, NODE_STOP);
        node_start(restarted, "");
        mirror_await_caught_up(two.west);
    }
    scripted_reply = NULL;
    EXPECT_TEXT(queue_bodies(two.west, "%RETRY%G", 0), "r0 r1 r2 r3 r4 r5");
    world_free(two.world);
}

TEST(mirror, a_group_brings_its_settings_retries_and_dead_letters_and_keeps_popped_messages)
{
    /* The handles of pop_kit.h name this broker. */
    struct two two = two_with("brokerName=broker-a", "");
    EXPECT_EQ(flow_code(two.east, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL,
                        "{\"groupName\":\"G\",\"retryMaxTimes\":1234}", NULL),
              RESPONSE_SUCCESS);
    EXPECT_EQ(flow_code(two.east, REQUEST_SET_MESSAGE_REQUEST_MODE, NULL, NULL,
                        "{\"consumerGroup\":\"G\",\"topic\":\"T\",\"mode\":\"POP\"}", NULL),
              RESPONSE_SUCCESS);
    static const char *const topics[] = {"%DLQ%G", "%DLQ%Stranger"};
    for (size_t i = 0; i < 2; i++) {
        flow_make_topic(two.east, topics[i], 1);
        send_numbered(two.east, topics[i], 0, "dead", 0, 1);
    }
    send_numbered(two.east, "T", 0, "a", 0, 3);
    struct pop_header pop = pop_fields(two.east);
    pop.invisible_time = 20000;
    struct popped popped = pop_with(two.east, &pop);
    EXPECT_EQ(popped.count, 3);
    EXPECT_EQ(pop_ack(two.east, "G", &popped.messages[0]), RESPONSE_SUCCESS);
    EXPECT_EQ(pop_ack(two.east, "G", &popped.messages[2]), RESPONSE_SUCCESS);
    start_mirror(&two, "");
    mirror_await(two.west, "groups.0.mayMove", "true");
    EXPECT_EQ(flow_offset(two.west, "G", "T", 0), 1);
    EXPECT(strstr(mirror_status(two.west, "blockers"), "popInFlight"));

    mirror_await(two.west, "safeToCutOver", "true");
    EXPECT_TEXT(queue_bodies(two.west, "%RETRY%G_T", 0), "a1");
    EXPECT_TEXT(queue_bodies(two.west, "%DLQ%G", 0), "dead0");
    EXPECT_TEXT(queue_bodies(two.west, "%DLQ%Stranger", 0), "");
    EXPECT(strstr(reply_body(two.west, REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG), ":1234"));
    EXPECT(strstr(reply_body(two.west, REQUEST_GET_ALL_MESSAGE_REQUEST_MODE), "POP"));
    world_free(two.world);
}

TEST(mirror, is_safe_to_cut_over_only_when_the_source_is_quiet_and_holds_nothing_back)
{
    struct two two = two_with("messageDelayLevel=20s", "");
    struct caller *consumer = connect_to(two.east);
    flow_subscribe(two.east, consumer, "c", "G", "T", "*", 1);
    commit_offset(two.east, "G", "T", 0, 0);
    flow_send(two.east, "T", 0, "DELAY=1", "level");
    flow_send(two.east, "T", 0, "TIMER_DELAY_SEC=25", "timer");
    start_mirror(&two, "");
    mirror_await(two.west, "groups.0.consumersAtSource", "true");
    EXPECT_STATUS(two.west, "sources.0.delayed", "2");
    EXPECT_STATUS(two.west, "groups.0.mayMove", "false");
    caller_close(consumer);
    mirror_await(two.west, "safeToCutOver", "true");
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "level timer");

    send_numbered(two.east, "T", 1, "late", 0, 1);
    mirror_await(two.west, "blockers", "sourceWritten");
    struct send_header header = flow_send_fields("T", 0);
    header.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    header.properties = flow_properties("TRAN_MSG=true;PGROUP=P");
    flow_send_header(two.east, REQUEST_SEND_MESSAGE_V2, &header, SLICE("half"));
    mirror_await(two.west, "blockers", "\"half\"");
    node_end(two.east, NODE_KILL);
    mirror_await(two.west, "blockers", "stale");
    EXPECT_STATUS(two.west, "lag", "null");
    EXPECT_STATUS(two.west, "state", "\"waiting\"");
    world_free(two.world);
}

static void unlist_delay_levels(void *ctx)
{
    topics_remove(((struct flow *)ctx)->broker->topics, SLICE("SCHEDULE_TOPIC_XXXX"));
}

TEST(mirror, counts_delay_levels_that_the_source_does_not_list)
{
    struct two two = two_with(
        "messageDelayLevel=1h 1h 1h 1h 1h 1h 1h 1h 1h 1h 1h 1h 1h 1h 1h 1h 1h 1h 1h 1h", "");
    flow_send(two.east, "T", 0, "DELAY=16", "x");
    flow_send(two.east, "T", 0, "DELAY=20", "x");
    start_mirror(&two, "");
    EXPECT_STATUS(two.west, "sources.0.delayed", "2");
    sim_call(two.east->loop, unlist_delay_levels, two.east); /* as RocketMQ up to 4.7.0 */
    sim_run_for(two.east->sim, 20000);
    EXPECT_STATUS(two.west, "sources.0.delayed", "2");
    EXPECT_STATUS(two.west, "safeToCutOver", "false");
    world_free(two.world);
}

TEST(mirror, reports_what_the_source_deleted_first_and_remembers_it_after_a_kill)
{
    struct two two = two_with("cleanResourceInterval=1000\ndeleteWhen=00;01;02;03;04;05;06;07;08;"
                              "09;10;11;12;13;14;15;16;17;18;19;20;21;22;23\nfileReservedTime=0",
                              "");
    static char body[30000];
    memset(body, 'x', sizeof body - 1);
    start_mirror(&two, "");
    switch_mirror(two.west, "pause");
    for (int i = 0; i < 10; i++)
        flow_send(two.east, "T", 0, "", body);
    EXPECT_STATUS(two.west, "state", "\"paused\"");
    sim_run_for(two.world->sim, 70000);
    int64_t min = flow_pull(two.east, "T", 0, 0, "*").min;
    EXPECT_EQ(min, 8);
    switch_mirror(two.west, "resume");
    mirror_await(two.west, "copied", "2");
    node_end(two.west, NODE_KILL);
    node_start(two.west, "");
    mirror_await_caught_up(two.west);
    EXPECT_STATUS(two.west, "gaps", "8");
    EXPECT_EQ(flow_pull(two.west, "T", 0, 0, "*").min, 8);
    EXPECT_EQ(flow_pull(two.west, "T", 0, 0, "*").max, 10);
    EXPECT(strstr(mirror_status(two.west, "blockers"), "\"gaps\""));
    world_free(two.world);
}

TEST(mirror, the_lag_of_a_source_topic_that_is_deleted_is_a_gap)
{
    enum { STAYS_DELETED, EMPTY_AGAIN, FILLED_AGAIN, CASES };
    for (int kind = 0; kind < CASES; kind++) {
        struct two two = two_with("", "");
        send_numbered(two.east, "T", 0, "a", 0, 50);
        mirror_create(two.west, EAST_NAMESRV, ",\"maxRate\":5");
        sim_run_for(two.world->sim, 2000);
        switch_mirror(two.west, "pause");
        long copied = strtol(mirror_status(two.west, "copied"), NULL, 10);
        EXPECT(copied > 0 && copied < 50);
        delete_topic(two.east, "T");
        if (kind != STAYS_DELETED) flow_make_topic(two.east, "T", 2);
        if (kind == FILLED_AGAIN) send_numbered(two.east, "T", 0, "b", 0, 60);
        switch_mirror(two.west, "resume");
        mirror_await_caught_up(two.west);
        EXPECT_EQ(strtol(mirror_status(two.west, "gaps"), NULL, 10), 50 - copied);
        world_free(two.world);
    }
}

TEST(mirror, a_misspelt_topic_or_an_unreadable_queue_is_not_safe_to_cut_over)
{
    struct two two = two_with("", "");
    start_mirror(&two, "");
    EXPECT_EQ(mirror_put(two.west, "update", "{\"topics\":[\"T\",\"Typo\"]}", NULL),
              RESPONSE_SUCCESS);
    mirror_await(two.west, "blockers", "no topic Typo");
    flow_make_topic(two.east, "Typo", 1);
    mirror_await(two.west, "safeToCutOver", "true");
    set_queues(two.east, "T", 2, 3, PERM_READ | PERM_WRITE);
    mirror_await(two.west, "reason", "only 2 of its 3 write queues");
    send_numbered(two.east, "T", 1, "a", 0, 1);
    mirror_await(two.west, "copied", "1");
    world_free(two.world);
}

TEST(mirror, the_holes_of_a_compacted_topic_are_no_gaps)
{
    const char *compacts = "compactionScheduleInternal=1000\ncompactionMappedFileSize=4600\n"
                           "compactionCqMappedFileSize=460\nmaxMessageSize=4096";
    struct two two = two_with(compacts, "");
    flow_make_topic_with(two.east, "TC", 1, "+cleanup.policy=COMPACTION");
    flow_send(two.east, "TC", 0, "KEYS=first", "first");
    for (int i = 0; i < 100; i++)
        flow_send(two.east, "TC", 0, "KEYS=same", "replaced");
    flow_send(two.east, "TC", 0, "KEYS=same", "last");
    sim_run_for(two.world->sim, 30000);
    struct slice kept = queue_bodies(two.east, "TC", 0);
    EXPECT(kept.n < 100 * sizeof "replaced");
    start_mirror(&two, "");
    EXPECT(slice_eq(queue_bodies(two.west, "TC", 0), kept));
    EXPECT_STATUS(two.west, "gaps", "0");
    world_free(two.world);
}

TEST(mirror, a_source_topic_that_is_created_anew_is_copied_from_its_start)
{
    event_log_start();
    struct two two = two_with("", "");
    send_numbered(two.east, "T", 0, "old", 0, 3);
    send_numbered(two.east, "T", 1, "old", 0, 3);
    start_mirror(&two, "");
    switch_mirror(two.west, "pause");
    delete_topic(two.east, "T");
    flow_make_topic(two.east, "T", 2);
    send_numbered(two.east, "T", 0, "new", 0, 5);
    commit_offset(two.east, "G", "T", 0, 5);
    switch_mirror(two.west, "resume");
    mirror_await_caught_up(two.west);
    send_numbered(two.east, "T", 1, "new", 0, 1);
    mirror_await_caught_up(two.west);
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "old0 old1 old2 new0 new1 new2 new3 new4");
    EXPECT_TEXT(queue_bodies(two.west, "T", 1), "old0 old1 old2 new0");
    EXPECT_STATUS(two.west, "rewinds", "2");
    EXPECT_EQ(event_log_count("mirror.rewound"), 2);
    EXPECT_EQ(event_log_count("from=3 to=0"), 2);
    event_log_stop();
    mirror_await(two.west, "groups.0.replay", "5");
    EXPECT_EQ(flow_offset(two.west, "G", "T", 0), 0);
    world_free(two.world);
}

TEST(mirror, a_new_master_whose_clock_is_behind_loses_no_message)
{
    struct two two = two_with("", "");
    send_numbered(two.east, "T", 0, "old", 0, 2);
    start_mirror(&two, "");
    node_end(two.east, NODE_KILL);
    switch_mirror(two.west, "pause");
    struct flow *next = world_start(two.world, EAST, "east-a", "");
    sim_process_set_clock(next->process, -600000);
    flow_make_topic(next, "T", 2);
    send_numbered(next, "T", 0, "new", 0, 3);
    switch_mirror(two.west, "resume");
    mirror_await_caught_up(two.west);
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "old0 old1 new0 new1 new2");
    world_free(two.world);
}

TEST(mirror, a_target_topic_that_is_deleted_comes_back_with_the_later_messages)
{
    struct two two = two_with("", "");
    send_numbered(two.east, "T", 0, "a", 0, 3);
    start_mirror(&two, "");
    delete_topic(two.west, "T");
    flow_make_topic(two.west, "T", 2);
    send_numbered(two.west, "T", 0, "local", 0, 4);
    send_numbered(two.east, "T", 0, "a", 3, 4);
    commit_offset(two.east, "G", "T", 0, 4);
    mirror_await(two.west, "groups.0.mayMove", "true");
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "local0 local1 local2 local3 a3");
    EXPECT_EQ(flow_offset(two.west, "G", "T", 0), 0);
    delete_topic(two.west, "T");
    send_numbered(two.east, "T", 0, "a", 4, 5);
    mirror_await_caught_up(two.west);
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "a4");
    world_free(two.world);
}

TEST(mirror, a_message_that_is_too_large_blocks_its_queue_until_the_limit_is_raised)
{
    struct two two = two_with("", "maxMessageSize=8");
    send_numbered(two.east, "T", 0, "a", 0, 1);
    send_numbered(two.east, "T", 0, "much-too-long", 1, 2);
    send_numbered(two.east, "T", 0, "a", 2, 3);
    send_numbered(two.east, "T", 1, "b", 0, 1);
    mirror_create(two.west, EAST_NAMESRV, "");
    mirror_await(two.west, "reason", "offset 1 has 14 bytes; raise maxMessageSize");
    sim_run_for(two.world->sim, 10000);
    EXPECT_STATUS(two.west, "state", "\"blocked\"");
    EXPECT_STATUS(two.west, "lag", "2");
    EXPECT_TEXT(queue_bodies(two.west, "T", 1), "b0");
    node_end(two.west, NODE_STOP);
    node_start(two.west, "maxMessageSize=100");
    mirror_await_caught_up(two.west);
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "a0 much-too-long1 a2");
    world_free(two.world);
}

TEST(mirror, a_message_whose_properties_leave_no_room_for_the_mark_is_a_gap)
{
    struct two two = two_with("", "");
    static char properties[32620] = "UNIQ_KEY=A;p=";
    memset(properties + strlen(properties), 'x', sizeof properties - strlen(properties) - 1);
    EXPECT_EQ(flow_send(two.east, "T", 0, properties, "wide").code, RESPONSE_SUCCESS);
    send_numbered(two.east, "T", 0, "a", 0, 1);
    start_mirror(&two, "");
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "a0");
    EXPECT_STATUS(two.west, "gaps", "1");
    EXPECT_EQ(flow_metric(two.west, "skylark_mirror_gap_messages_total"), 1);
    world_free(two.world);
}

TEST(mirror, a_full_disk_blocks_it_and_loses_nothing)
{
    struct two two = two_with("", "cleanResourceInterval=500");
    start_mirror(&two, "");
    sim_fs_set_used(two.west->disk, 99);
    sim_run_for(two.world->sim, 70000);
    send_numbered(two.east, "T", 0, "a", 0, 3);
    mirror_await(two.west, "reason", "free disk space");
    EXPECT_STATUS(two.west, "state", "\"blocked\"");
    sim_fs_set_used(two.west->disk, 10);
    mirror_await_caught_up(two.west);
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "a0 a1 a2");
    world_free(two.world);
}

TEST(mirror, without_its_checkpoint_it_resumes_from_the_marks_and_ignores_one_that_a_client_sent)
{
    struct two two = two_with("", "");
    send_numbered(two.east, "T", 0, "a", 0, 3);
    start_mirror(&two, "");
    struct send_header header = flow_send_fields("T", 0);
    header.properties = flow_pull(two.west, "T", 0, 0, "*").messages[0].properties;
    flow_send_header(two.west, REQUEST_SEND_MESSAGE_V2, &header, SLICE("again"));
    node_end(two.west, NODE_STOP);
    struct fs *fs = sim_fs_disk(two.west->disk);
    EXPECT_OK(fs_put_file(fs, "/store/config/mirrorProgress.json", SLICE("{\"mirrors\":[")));
    EXPECT_OK(fs_remove_tree(fs, "/store/config/mirrorProgress.json.bak"));
    send_numbered(two.east, "T", 0, "a", 3, 4);
    node_start(two.west, "");
    mirror_await_caught_up(two.west);
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "a0 a1 a2 again a3");
    world_free(two.world);
}

TEST(mirror, a_ring_of_three_clusters_has_each_message_once_everywhere)
{
    struct two two = two_with("", "");
    struct flow *north = world_start(two.world, NORTH, "east-a", "");
    struct flow *all[] = {two.east, two.west, north};
    send_numbered(two.east, "T", 0, "a", 0, 2);
    start_mirror(&two, "");
    mirror_create(north, WEST_NAMESRV, "");
    mirror_create(two.east, NORTH_NAMESRV, "");
    mirror_await(two.east, "skippedLoops", "2");
    send_numbered(north, "T", 0, "n", 0, 1);
    mirror_await(north, "skippedLoops", "1");
    sim_run_for(two.world->sim, 5000);
    for (size_t i = 0; i < 3; i++)
        EXPECT_TEXT(queue_bodies(all[i], "T", 0), "a0 a1 n0");
    world_free(two.world);
}

TEST(mirror, the_messages_of_a_new_broker_do_not_come_back)
{
    struct two two = two_with("", "");
    start_mirror(&two, "");
    mirror_create(two.east, WEST_NAMESRV, "");
    mirror_await_caught_up(two.east);
    struct flow *added = world_start(two.world, EAST, "east-b", "");
    flow_make_topic(added, "T", 2);
    send_numbered(added, "T", 0, "b", 0, 2);
    mirror_await(two.west, "copied", "2");
    send_numbered(two.west, "T", 0, "w", 0, 1);
    mirror_await_caught_up(two.east);
    EXPECT_TEXT(queue_bodies(two.east, "T", 0), "w0");
    world_free(two.world);
}

TEST(mirror, its_own_cluster_is_no_source)
{
    struct two two = two_with("", "");
    send_numbered(two.east, "T", 0, "a", 0, 1);
    mirror_create(two.east, EAST_NAMESRV, "");
    mirror_await(two.east, "reason", "this cluster itself");
    EXPECT_TEXT(queue_bodies(two.east, "T", 0), "a0");
    world_free(two.world);
}

TEST(mirror, keeps_its_rate_and_creates_its_group_at_the_source)
{
    struct two two = two_with("autoCreateSubscriptionGroup=false", "");
    two.east->stays_warm = two.west->stays_warm = true;
    send_numbered(two.east, "T", 0, "a", 0, 150);
    send_numbered(two.east, "T", 1, "a", 0, 150);
    mirror_create(two.west, EAST_NAMESRV, ",\"maxRate\":20");
    sim_run_for(two.world->sim, 10000);
    long copied = strtol(mirror_status(two.west, "copied"), NULL, 10);
    EXPECT(copied >= 170 && copied <= 210);
    EXPECT_EQ(mirror_put(two.west, "update", "{\"maxRate\":null}", NULL), RESPONSE_SUCCESS);
    sim_run_for(two.world->sim, 1000);
    EXPECT_STATUS(two.west, "copied", "300");
    world_free(two.world);
}

TEST(mirror, two_thousand_queues_are_all_copied)
{
    struct two two = two_with("", "");
    flow_make_topic(two.east, "T", 2000);
    start_mirror(&two, "");
    for (int32_t id = 0; id < 2000; id += 20)
        send_numbered(two.east, "T", id, "a", 0, 2);
    mirror_await(two.west, "copied", "200");
    EXPECT_TEXT(queue_bodies(two.west, "T", 1980), "a0 a1");
    world_free(two.world);
}

TEST(mirror, a_failover_takes_back_unconfirmed_copies_together_with_the_position)
{
    struct replicas *replicas = replicas_found(flow_start(NULL));
    struct flow *target = replicas->flow;
    struct world *world = world_join(target->sim);
    struct flow *east = world_start(world, EAST, "east-a", "");
    flow_make_topic(east, "T", 1);
    send_numbered(east, "T", 0, "a", 0, 2);
    mirror_create(target, EAST_NAMESRV, "");
    mirror_await_caught_up(target);
    const char *id = reply_body(target, REQUEST_GET_STORE_ID);
    sim_run_for(target->sim, 5000);
    send_numbered(east, "T", 0, "a", 2, 3);
    sim_run_for(target->sim, 50);
    replicas_cut(replicas);
    send_numbered(east, "T", 0, "a", 3, 5);
    sim_run_for(target->sim, 10000);
    replicas_fail_over(replicas);
    commit_offset(east, "G", "T", 0, 4);
    mirror_await(target, "groups.0.mayMove", "true");
    EXPECT_TEXT(queue_bodies(target, "T", 0), "a0 a1 a2 a3 a4");
    EXPECT_EQ(flow_offset(target, "G", "T", 0), 4);
    EXPECT_TEXT(slice_text(reply_body(target, REQUEST_GET_STORE_ID)), id);
    switch_mirror(target, "pause");
    world_free(world);
    replicas_stop(replicas);
}

TEST(mirror, waits_for_enough_replicas_but_fills_a_read_only_broker)
{
    struct two two =
        two_with("", "brokerRole=SYNC_MASTER\nminInSyncReplicas=2\nbrokerPermission=4");
    send_numbered(two.east, "T", 0, "a", 0, 2);
    mirror_create(two.west, EAST_NAMESRV, "");
    mirror_await(two.west, "reason", "in-sync replicas not enough");
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "");
    EXPECT_EQ(
        flow_code(two.west, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, "minInSyncReplicas=1", NULL),
        0);
    mirror_await_caught_up(two.west);
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "a0 a1");
    world_free(two.world);
}

static bool has_freed_first_file(void *flow)
{
    return store_log_min(((struct flow *)flow)->broker->store) > 0;
}

TEST(mirror, the_tier_frees_no_mark_that_a_checkpoint_lacks)
{
    tiered_begin();
    struct two two = two_with("", "fileReservedTime=0\ncleanResourceInterval=50\n" EVERY_HOUR);
    start_mirror(&two, "");
    /* The first copy causes a checkpoint, so the next one is not due when the file is full. */
    sim_run_for(two.world->sim, 5000);
    send_numbered(two.east, "T", 0, "m", 0, 1);
    sim_run_for(two.world->sim, 500);
    send_numbered(two.east, "T", 0, "m", 1, 2);
    sim_run_for(two.world->sim, 100);
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "m0 m1");
    tiered_fill(two.west);
    EXPECT(sim_run_until(two.world->sim, has_freed_first_file, two.west, 60000));
    node_end(two.west, NODE_KILL);
    node_start(two.west, "");
    mirror_await_caught_up(two.west);
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "m0 m1");
    world_free(two.world);
    tiered_end();
}

TEST(mirror, the_copies_before_a_message_that_fits_no_log_file_are_stored)
{
    static char body[140000];
    struct two two = two_with("mappedFileSizeCommitLog=262144", "");
    memset(body, 'x', sizeof body - 1);
    send_numbered(two.east, "T", 0, "a", 0, 2);
    EXPECT_EQ(flow_send(two.east, "T", 0, "", body).code, RESPONSE_SUCCESS);
    mirror_create(two.west, EAST_NAMESRV, "");
    mirror_await(two.west, "reason", "cannot store it");
    EXPECT_STATUS(two.west, "state", "\"blocked\"");
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "a0 a1");
    world_free(two.world);
}

TEST(mirror, a_failed_write_loses_and_repeats_no_copy)
{
    struct two two = two_with("", "flushDiskType=SYNC_FLUSH");
    send_numbered(two.east, "T", 0, "a", 0, 1);
    start_mirror(&two, "");
    sim_fs_fail(two.west->disk, SIM_WRITE, 1, true, ERR_DISK_FULL);
    send_numbered(two.east, "T", 0, "a", 1, 3);
    sim_run_for(two.world->sim, 100);
    sim_fs_heal(two.west->disk);
    mirror_await_caught_up(two.west);
    EXPECT_TEXT(queue_bodies(two.west, "T", 0), "a0 a1 a2");
    world_free(two.world);
}

static struct slice read_checkpoint(struct flow *flow)
{
    sim_run_for(flow->sim, 4000);
    return arena_copy(&flow->arena, sim_fs_peek(flow->disk, "/store/config/mirrorProgress.json"));
}

TEST(mirror, saves_a_checkpoint_after_a_copy_but_not_after_each_local_message)
{
    struct two two = two_with("", "");
    start_mirror(&two, "");
    struct slice idle = read_checkpoint(two.west);
    send_numbered(two.west, "T", 1, "local", 0, 1);
    EXPECT(slice_eq(read_checkpoint(two.west), idle));
    send_numbered(two.east, "T", 0, "a", 0, 1);
    EXPECT(!slice_eq(read_checkpoint(two.west), idle));
    world_free(two.world);
}

static int32_t count_write_queues(struct flow *flow, const char *topic)
{
    return topics_find(flow->broker->topics, slice_text(topic))->config.write_queues;
}

TEST(mirror, a_topic_here_is_writable_and_grows_unless_an_operator_has_chosen_its_write_queues)
{
    struct two two = two_with("", "");
    set_queues(two.east, "TClosed", 3, 0, PERM_READ);
    set_queues(two.east, "TNarrow", 3, 1, PERM_READ | PERM_WRITE);
    flow_make_topic(two.east, "TChosen", 4);
    set_queues(two.west, "TChosen", 2, 1, PERM_READ | PERM_WRITE);
    flow_make_topic(two.west, "T", 1);
    start_mirror(&two, "");
    EXPECT_EQ(count_write_queues(two.west, "TClosed"), 3);
    EXPECT_EQ(count_write_queues(two.west, "TNarrow"), 1);
    EXPECT_EQ(count_write_queues(two.west, "TChosen"), 1);
    EXPECT_EQ(count_write_queues(two.west, "T"), 2);
    world_free(two.world);
}

TEST(mirror, a_chain_passes_on_the_messages_of_several_brokers)
{
    struct two two = two_with("", "");
    struct flow *second = world_start(two.world, EAST, "east-b", "");
    struct flow *north = world_start(two.world, NORTH, "north-a", "");
    flow_make_topic(second, "T", 2);
    send_numbered(two.east, "T", 0, "a", 0, 1);
    send_numbered(second, "T", 1, "b", 0, 1);
    start_mirror(&two, "");
    mirror_create(north, WEST_NAMESRV, "");
    sim_run_for(two.world->sim, 3000);
    EXPECT_TEXT(queue_bodies(north, "T", 0), "a0");
    EXPECT_TEXT(queue_bodies(north, "T", 1), "b0");
    world_free(two.world);
}

TEST(mirror, a_copy_is_not_copied_on_while_a_target_broker_has_never_answered)
{
    struct two two = two_with("", "");
    struct flow *north = world_start(two.world, NORTH, "west-a", "");
    send_numbered(two.east, "T", 0, "a", 0, 1);
    start_mirror(&two, "");
    mirror_create(north, WEST_NAMESRV, ",\"targetBrokers\":[\"west-a\",\"late\"]");
    sim_run_for(two.world->sim, 3000);
    EXPECT(strstr(mirror_status(north, "reason"), "check that all brokers are up"));
    EXPECT_STATUS(north, "copied", "0");
    world_start(two.world, NORTH, "late", "");
    mirror_await(north, "copied", "1");
    world_free(two.world);
}

TEST(mirror, sleeps_while_its_rate_allows_no_message)
{
    struct two two = two_with("", "");
    two.east->stays_warm = two.west->stays_warm = true;
    send_numbered(two.east, "T", 0, "a", 0, 20);
    mirror_create(two.west, EAST_NAMESRV, ",\"maxRate\":2");
    sim_run_for(two.world->sim, 2000);
    uint64_t turns = sim_turns(two.world->sim);
    sim_run_for(two.world->sim, 1000);
    EXPECT(sim_turns(two.world->sim) - turns < 1000);
    world_free(two.world);
}
