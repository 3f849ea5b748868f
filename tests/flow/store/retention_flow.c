/* reserve.bytes, reserve.until.consumed, and the count of messages that go unconsumed. */
#include "base/log.h"
#include "broker/replicated/topic_policies.h"
#include "broker/retention/dead_letters.h"
#include "broker/retention/retention.h"
#include "broker/state.h"
#include "codec/body/body_loss.h"
#include "flow/consuming/classes_kit.h"
#include "flow/replication/failover_kit.h"
#include "flow/replication/pair_kit.h"
#include "flow/security/signed_caller.h"
#include "store/topic_retention.h"

#include <stdio.h>

enum { BODY_BYTES = 20000, CLEANED_MS = 15000, FORCED = 87 };

#define UNTIL_CONSUMED "+reserve.time=0,+reserve.until.consumed=true"
#define TWO_MESSAGES "+reserve.bytes=40000"

static struct flow *start(const char *attributes)
{
    struct flow *f = flow_start(
        (const char *const[]){"mappedFileSizeCommitLog=65536", "cleanResourceInterval=1000",
                              "messageDelayLevel=1s 1s 1s", "flushDiskType=SYNC_FLUSH", NULL});
    flow_make_topic_with(f, "T", 2, attributes);
    flow_make_topic(f, "Filler", 1);
    return f;
}

static void send_large(struct flow *f, const char *topic, int32_t queue_id, int count)
{
    static char body[BODY_BYTES + 1];
    memset(body, 'x', BODY_BYTES);
    while (count--)
        EXPECT_EQ(flow_send(f, topic, queue_id, "", body).code, RESPONSE_SUCCESS);
}

static void commit(struct flow *f, const char *group, const char *topic, int32_t queue_id,
                   int64_t offset)
{
    struct update_offset_header h = {.consumer_group = slice_text(group),
                                     .topic = slice_text(topic),
                                     .queue_id = queue_id,
                                     .commit_offset = offset};
    char body[64];
    snprintf(body, sizeof body, "{\"groupName\":\"%s\"}", group);
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL, body, NULL), 0);
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h, NULL, NULL), 0);
}

static void settle(struct flow *f)
{
    sim_run_for(f->sim, CLEANED_MS);
    flow_metric(f, "skylark_connections"); /* The connection is not idle. */
}

static int64_t settled_min(struct flow *f, const char *topic, int32_t queue_id)
{
    settle(f);
    return store_min_offset(f->broker->store, slice_text(topic), queue_id);
}

static int64_t settled_losses(struct flow *f)
{
    settle(f);
    return metric_get(&f->broker->metrics, METRIC_UNCONSUMED_DELETED);
}

static int64_t messages_by_size(struct store *store)
{
    return store_topic_size(store, SLICE("T")).local_bytes / BODY_BYTES;
}

static void expect_refused(struct flow *f, const char *attributes, const char *why)
{
    char remark[512];
    struct create_topic_header h = {.topic = SLICE("New"),
                                    .default_topic = SLICE("TBW102"),
                                    .topic_filter_type = SLICE("SINGLE_TAG"),
                                    .attributes = slice_text(attributes)};
    EXPECT(flow_code(f, REQUEST_UPDATE_AND_CREATE_TOPIC, &create_topic_kind, &h, NULL, remark));
    EXPECT(strstr(remark, why));
}

TEST(retention, rules_that_cannot_hold_are_refused)
{
    struct flow *f = start("+reserve.bytes=-1");
    expect_refused(f, "+reserve.bytes=0", "or -1 for no limit");
    expect_refused(f, "+reserve.bytes=1X", "or -1 for no limit");
    expect_refused(f, "+reserve.until.consumed=maybe", "true, false");
    expect_refused(f, "+cleanup.policy=COMPACTION," TWO_MESSAGES, "cannot have reserve.bytes");
    expect_refused(f, "+message.type=LITE," UNTIL_CONSUMED, "cannot have reserve.until.consumed");
    flow_stop(f);
}

/* `rows` has each count, after its group if it has one: "5 G:2 ". */
static void expect_preview(struct flow *f, int32_t code, const char *change, const char *rows)
{
    struct arena arena = ARENA_EMPTY;
    struct buf text = BUF_EMPTY;
    struct loss_report report;
    flow_evict(f);
    int32_t opaque = signed_begin(f->caller, NULL, code, "topic=T;groupName=Slow", change);
    struct answer *reply = caller_reply(f->caller, opaque, CLEANED_MS);
    EXPECT_OK(bean_decode(&loss_report_bean, reply->frame.body, &arena, "report", &report));
    for (size_t i = 0; i < report.rows.count; i++) {
        const struct loss_row *row = &report.rows.items[i];
        if (row->group.n) buf_printf(&text, "%.*s:", SLICE_ARG(row->group));
        buf_printf(&text, "%d ", (int)row->messages);
    }
    EXPECT(slice_eq(buf_slice(&text), slice_text(rows)));
    answer_free(reply);
    buf_done(&text);
    arena_done(&arena);
}

TEST(retention, a_preview_counts_what_the_change_then_takes)
{
    enum { TOPIC = REQUEST_PREVIEW_TOPIC_CHANGE, HOUR_MS = 3600000 };
    struct flow *f = start("+reserve.time=-1");
    send_large(f, "T", 0, 3);
    send_large(f, "T", 1, 1);
    commit(f, "Slow", "T", 0, 2);
    for (int ms = 0; ms <= HOUR_MS; ms += CLEANED_MS)
        settle(f);
    send_large(f, "T", 1, 3);
    send_large(f, "T", 0, 1);
    expect_preview(f, TOPIC, "{\"attributes\":\"+reserve.time=2\"}", "");
    expect_preview(f, TOPIC, "{\"attributes\":\"+reserve.time=1\"}", "4 Slow:2 ");
    expect_preview(f, TOPIC, "{\"attributes\":\"" UNTIL_CONSUMED "\"}", "2 ");
    expect_preview(f, TOPIC, "{\"attributes\":\"" TWO_MESSAGES "\"}", "6 Slow:4 ");
    expect_preview(f, TOPIC, "{\"setsReadQueueNums\":true,\"readQueueNums\":1}", "4 Slow:4 ");
    expect_preview(f, TOPIC, "{\"deletesTopic\":true}", "8 Slow:6 ");
    expect_preview(f, REQUEST_PREVIEW_BROKER_CONFIG, "{\"settings\":\"fileReservedTime=1h\"}",
                   "4 Slow:2 ");
    flow_make_topic_with(f, "T", 2, "+reserve.time=1");
    EXPECT_EQ(settled_min(f, "T", 0) + settled_min(f, "T", 1), 4);
    flow_make_topic_with(f, "T", 2, TWO_MESSAGES);
    EXPECT_EQ(settled_min(f, "T", 0) + settled_min(f, "T", 1), 6);
    flow_stop(f);
}

/* The preview's first read takes `read_ms`. */
static void expect_slow_preview(struct flow *f, const char *attributes, int timeout_ms,
                                int64_t read_ms, const char *part)
{
    char change[128];
    snprintf(change, sizeof change, "{\"attributes\":\"%s\",\"timeoutMillis\":%d}", attributes,
             timeout_ms);
    settle(f);
    flow_evict(f);
    sim_process_delay_work(f->process, read_ms);
    int32_t opaque = signed_begin(f->caller, NULL, REQUEST_PREVIEW_TOPIC_CHANGE, "topic=T", change);
    sim_run_for(f->sim, read_ms / 2);
    sim_process_delay_work(f->process, 0);
    struct answer *reply = caller_reply(f->caller, opaque, CLEANED_MS);
    struct slice body = reply->frame.body;
    if (!memmem(body.p, body.n, part, strlen(part)))
        fail_msg("no %s in %.*s", part, SLICE_ARG(body));
    answer_free(reply);
}

TEST(retention, a_preview_on_a_slow_disk_estimates_or_says_that_it_does_not_know)
{
    struct flow *f = flow_start((const char *const[]){"mappedFileSizeCommitLog=65536",
                                                      "cleanResourceInterval=1000",
                                                      "mappedFileSizeConsumeQueue=40", NULL});
    f->stays_warm = true;
    flow_make_topic_with(f, "T", 1, UNTIL_CONSUMED);
    send_large(f, "T", 0, 10);
    commit(f, "Slow", "T", 0, 4);
    expect_slow_preview(f, "+reserve.bytes=50000", 1000, 700, "estimated by average size");
    expect_slow_preview(f, "+reserve.bytes=50000", 1000, 700, "\"messages\":4");
    expect_slow_preview(f, TWO_MESSAGES, 1000, 2000, "could not finish counting");
    flow_make_topic(f, "T", 32768); /* The count takes many iterations. */
    sim_tune(f->sim)->turn_max_us = 5000;
    expect_slow_preview(f, "+reserve.time=9", 1, 0, "could not count the messages that come back");
    expect_slow_preview(f, "+reserve.time=9", 1, 0, "\"rows\":[]");
    flow_stop(f);
}

TEST(retention, a_preview_of_a_deletion_counts_what_waits_for_the_topic)
{
    static const char *const waits[] = {"DELAY=17", "TIMER_DELAY_SEC=600",
                                        "TRAN_MSG=true;PGROUP=P;UNIQ_KEY=A"};
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    flow_make_topic(f, "Other", 1);
    send_large(f, "T", 0, 1);
    for (int i = 0; i < 6; i++)
        EXPECT_EQ(flow_send(f, i < 3 ? "T" : "Other", 0, waits[i % 3], "x").code, RESPONSE_SUCCESS);
    settle(f);
    expect_preview(f, REQUEST_PREVIEW_TOPIC_CHANGE, "{\"deletesTopic\":true}", "1 3 ");
    flow_stop(f);
}

TEST(retention, a_preview_counts_what_only_a_slow_group_holds)
{
    struct flow *f = start(UNTIL_CONSUMED);
    send_large(f, "T", 0, 6);
    commit(f, "Slow", "T", 0, 2);
    EXPECT_EQ(settled_min(f, "T", 0), 2);
    expect_preview(f, REQUEST_PREVIEW_TOPIC_CHANGE, "{\"attributes\":\"-reserve.until.consumed\"}",
                   "4 Slow:4 ");
    commit(f, "Fast", "T", 0, 5);
    expect_preview(f, REQUEST_PREVIEW_GROUP_DELETION, "{}", "3 Slow:4 ");
    flow_stop(f);
}

TEST(retention, messages_wait_for_the_first_and_then_the_slowest_group)
{
    struct flow *f = start(UNTIL_CONSUMED);
    send_large(f, "T", 0, 6);
    send_large(f, "T", 1, 2);
    EXPECT_EQ(settled_min(f, "T", 0), 0);
    commit(f, "Slow", "T", 0, 2);
    commit(f, "Fast", "T", 0, 5);
    commit(f, "Fast", "T", 1, 2);
    EXPECT_EQ(settled_min(f, "T", 0), 2);
    flow_crash(f);
    EXPECT_EQ(settled_min(f, "T", 0), 2);
    EXPECT_EQ(settled_min(f, "T", 1), 0);
    struct delete_group_header h = {.group_name = SLICE("Slow")};
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_SUBSCRIPTIONGROUP, &delete_group_kind, &h, NULL, NULL),
              0);
    EXPECT_EQ(settled_min(f, "T", 0), 5);
    EXPECT_EQ(settled_min(f, "T", 1), 2);
    EXPECT_EQ(settled_losses(f), 0);
    flow_stop(f);
}

TEST(retention, a_popped_message_and_its_retry_are_not_consumed)
{
    struct flow *f = start(UNTIL_CONSUMED);
    send_large(f, "T", 0, 1);
    struct pop_header header = pop_fields(f);
    header.invisible_time = CLEANED_MS + 5000;
    EXPECT_EQ(pop_with(f, &header).count, 1);
    EXPECT_EQ(settled_min(f, "T", 0), 0);
    EXPECT_EQ(settled_min(f, "T", 0), 1);
    send_large(f, "Filler", 0, 9);
    sim_fs_set_used(f->disk, FORCED);
    EXPECT_EQ(settled_min(f, "Filler", 0), 0);
    struct popped again = pop_once(f);
    EXPECT_EQ(again.count, 1);
    EXPECT_EQ(pop_ack(f, "G", &again.messages[0]), RESPONSE_SUCCESS);
    EXPECT(settled_min(f, "Filler", 0) > 0);
    flow_stop(f);
}

TEST(retention, each_subscription_class_counts)
{
    struct flow *f = classes_flow_start("cleanResourceInterval=1000");
    flow_make_topic_with(f, "A", CLASS_QUEUES, UNTIL_CONSUMED);
    struct class_consumer x = consumer_join(f, "x", "A:x"), y = consumer_join(f, "y", "A:y");
    consumer_poll(&x);
    consumer_poll(&y);
    classes_send(f, "A", 0, "y1");
    consumer_poll(&x);
    EXPECT_EQ(settled_min(f, "A", 0), 0);
    EXPECT_TEXT(slice_text(consumer_poll(&y)), "y1");
    EXPECT_EQ(settled_min(f, "A", 0), 1);
    consumer_leave(&x);
    consumer_leave(&y);
    flow_stop(f);
}

TEST(retention, unconsumed_messages_hold_the_log_of_all_replicas_up_to_the_size_limit)
{
    struct replicas *replicas = replicas_found(start(UNTIL_CONSUMED));
    struct flow *f = replicas->flow;
    send_large(f, "T", 0, 60);
    commit(f, "G", "T", 0, 10);
    sim_fs_set_used(f->disk, FORCED);
    sim_fs_set_used(replicas->follower_disk, FORCED);
    EXPECT_EQ(settled_min(f, "T", 0), 10);
    int64_t held_from = store_log_min(replicas->leader);
    EXPECT(held_from > 0);
    replicas_fail_over(replicas);
    EXPECT_EQ(settled_min(f, "T", 0), 10);
    EXPECT_EQ(flow_pull(f, "T", 0, 10, "*").code, RESPONSE_SUCCESS);

    flow_make_topic_with(f, "T", 2, TWO_MESSAGES);
    EXPECT_EQ(settled_losses(f), 48);
    EXPECT(store_log_min(replicas->leader) > held_from);
    EXPECT_EQ(messages_by_size(replicas->leader), 2);
    EXPECT_EQ(messages_by_size(replicas->follower), 2);
    replicas_fail_over(replicas);
    EXPECT_EQ(settled_losses(f), 0);
    replicas_stop(replicas);
}

TEST(retention, a_follower_of_an_earlier_version_is_told_to_keep_unconsumed_messages)
{
    struct flow *f = start(UNTIL_CONSUMED);
    struct buf text = BUF_EMPTY;
    topic_policies_encode(f->broker->topics, &text);
    /* It reads topic T with the longest time, and stops at the empty name. */
    EXPECT(slice_starts(buf_slice(&text),
                        SLICE("\0\0\0\1T\x7f\xff\xff\xff\xff\xff\xff\xff\0\0\0\0\0")));
    buf_done(&text);
    flow_stop(f);
}

TEST(retention, a_slave_obeys_the_size_limit_and_keeps_unconsumed_messages)
{
    struct pair_world *world = pair_new();
    struct flow *master = pair_start(world, 0, "cleanResourceInterval=1000\n");
    struct flow *slave = pair_start(world, 1, AS_SLAVE);
    flow_make_topic_with(master, "T", 1, UNTIL_CONSUMED "," TWO_MESSAGES);
    settle(master);
    send_large(master, "T", 0, 9);
    send_large(master, "Filler", 0, 9);
    sim_fs_set_used(slave->disk, FORCED);
    settle(master);
    EXPECT_EQ(settled_min(slave, "T", 0), 7);
    EXPECT_EQ(messages_by_size(slave->broker->store), 2);
    EXPECT(store_log_min(slave->broker->store) > 0);
    pair_free(world);
}

TEST(retention, each_lost_message_is_counted_once_for_each_group)
{
    struct flow *f = start(TWO_MESSAGES);
    commit(f, "G", "T", 0, 0);
    commit(f, "OtherQueue", "T", 1, 0);
    settle(f);
    send_large(f, "T", 0, 5);
    EXPECT_EQ(settled_losses(f), 3 + 3);
    commit(f, "Late", "T", 1, 0);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").code, RESPONSE_PULL_OFFSET_MOVED);
    EXPECT_EQ(settled_losses(f), 3 + 3);

    send_large(f, "T", 0, 1);
    flow_crash(f);
    EXPECT_EQ(settled_losses(f), 1 + 1 + 1);
    commit(f, "G", "T", 0, 5);
    struct delete_topic_header h = {.topic = SLICE("T")};
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &h, NULL, NULL), 0);
    EXPECT_EQ(settled_losses(f), 3 + 1 + 2 + 2);

    flow_make_topic_with(f, "T", 1, "+reserve.time=0");
    commit(f, "G", "T", 0, 0);
    send_large(f, "T", 0, 1);
    EXPECT_EQ(settled_losses(f), 8 + 1);
    flow_stop(f);
}

static void delete_topic(struct flow *f)
{
    struct delete_topic_header h = {.topic = SLICE("T")};
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &h, NULL, NULL), 0);
}

static void delete_group_and_topic(struct flow *f)
{
    int32_t opaque = signed_begin(f->caller, NULL, REQUEST_DELETE_SUBSCRIPTIONGROUP,
                                  "groupName=G;cleanOffset=true", "");
    answer_free(caller_reply(f->caller, opaque, CLEANED_MS));
    delete_topic(f);
}

static void delete_topic_and_crash_before_the_marks_are_saved(struct flow *f)
{
    const char *path = "/store/config/unconsumedDeleted";
    struct slice marks = arena_copy(&f->arena, sim_fs_peek(f->disk, path));
    delete_topic(f);
    settle(f);
    EXPECT_OK(fs_replace_file(sim_fs_disk(f->disk), path, marks));
    flow_crash(f);
}

static void expect_loss_after(void (*deletion)(struct flow *f))
{
    struct flow *f = start(TWO_MESSAGES);
    commit(f, "G", "T", 0, 0);
    send_large(f, "T", 0, 5);
    EXPECT_EQ(settled_losses(f), 3);
    deletion(f);
    int64_t before = metric_get(&f->broker->metrics, METRIC_UNCONSUMED_DELETED);
    flow_make_topic_with(f, "T", 1, TWO_MESSAGES);
    commit(f, "G", "T", 0, 0);
    send_large(f, "T", 0, 4);
    EXPECT_EQ(settled_losses(f) - before, 2);
    flow_stop(f);
}

TEST(retention, the_losses_of_a_deleted_topic_do_not_hide_those_of_its_successor)
{
    expect_loss_after(delete_group_and_topic);
    expect_loss_after(delete_topic_and_crash_before_the_marks_are_saved);
}

TEST(retention, a_loss_is_counted_although_the_consumer_moves_on_before_the_next_check)
{
    for (int pops = 0; pops < 2; pops++) {
        struct flow *f = start("+reserve.time=48");
        commit(f, "G", "T", 0, 0);
        send_large(f, "T", 0, 9);
        sim_fs_set_used(f->disk, FORCED);
        sim_run_for(f->sim, 4000);
        int64_t lost = store_min_offset(f->broker->store, SLICE("T"), 0);
        EXPECT(lost > 0 && !metric_get(&f->broker->metrics, METRIC_UNCONSUMED_DELETED));
        if (pops) {
            EXPECT(pop_once(f).count);
        } else {
            commit(f, "G", "T", 0, flow_pull(f, "T", 0, 0, "*").next);
        }
        EXPECT_EQ(settled_losses(f), lost);
        flow_stop(f);
    }
}

TEST(retention, a_popped_message_that_is_cleaned_by_force_is_counted)
{
    struct flow *f = start("+reserve.time=100");
    const char *setting = "cleanWaitingMessagesForcibly=true";
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, setting, NULL), 0);
    send_large(f, "T", 0, 1);
    struct pop_header header = pop_fields(f);
    header.invisible_time = CLEANED_MS / 2;
    EXPECT_EQ(pop_with(f, &header).count, 1);
    send_large(f, "Filler", 0, 9);
    sim_fs_set_used(f->disk, FORCED);
    EXPECT_EQ(settled_losses(f), 1);
    flow_stop(f);
}

/* Also expects that the commands which deliver them end with the text. */
static int64_t skipped_by_g_with(struct flow *f, const char *ending)
{
    struct buf commands = BUF_EMPTY;
    settle(f);
    int64_t count;
    EXPECT(retention_count_skipped(f->broker, SLICE("G"),
                                   topics_find(f->broker->topics, SLICE("T")), &count, &commands));
    EXPECT(commands.n >= strlen(ending));
    if (*ending) EXPECT_TEXT(slice_skip(buf_slice(&commands), commands.n - strlen(ending)), ending);
    buf_done(&commands);
    return count;
}

static int64_t skipped_by_g(struct flow *f)
{
    return skipped_by_g_with(f, "");
}

TEST(retention, passed_messages_are_remembered_until_they_are_read_or_gone)
{
    for (int pops = 0; pops < 2; pops++) {
        struct flow *f = start("+reserve.bytes=-1");
        send_large(f, "T", 0, 8);
        commit(f, "G", "T", 0, 1);
        flow_make_topic_with(f, "T", 2, TWO_MESSAGES);
        EXPECT_EQ(skipped_by_g(f), 0);
        if (pops)
            EXPECT(pop_once(f).count);
        else
            commit(f, "G", "T", 0, flow_pull(f, "T", 0, 1, "*").next);
        EXPECT_EQ(skipped_by_g(f), 5);
        flow_crash(f);
        flow_make_topic_with(f, "T", 2, "+reserve.bytes=-1");
        EXPECT_EQ(skipped_by_g(f), 5);
        if (pops)
            sim_fs_set_used(f->disk, FORCED);
        else
            EXPECT(flow_pull(f, "T", 0, 1, "*").count);
        EXPECT(!skipped_by_g(f) && !retention_has_skips(f->broker));
        flow_stop(f);
    }
}

TEST(retention, early_expiry_without_a_reader_is_counted_once)
{
    static const char *const rules[] = {TWO_MESSAGES, "+reserve.time=0", "+reserve.time=1"};
    static const int64_t counts[] = {3, 5, 0};
    for (int i = 0; i < 3; i++) {
        struct flow *f = start(rules[i]);
        send_large(f, "T", 0, 5);
        while (!settled_min(f, "T", 0))
            continue;
        EXPECT_EQ(settled_losses(f), counts[i]);
        flow_crash(f);
        EXPECT_EQ(settled_losses(f), 0);
        commit(f, "G", "T", 0, 5);
        EXPECT_EQ(skipped_by_g(f), counts[i]);
        flow_stop(f);
    }
}

TEST(retention, a_read_below_the_consumer_offset_loses_only_what_follows_that_offset)
{
    struct flow *f = start("+reserve.time=48");
    send_large(f, "T", 0, 9);
    commit(f, "G", "T", 0, 2);
    sim_fs_set_used(f->disk, FORCED);
    sim_run_for(f->sim, 4000);
    int64_t next = flow_pull(f, "T", 0, 0, "*").next;
    EXPECT(next > 2);
    EXPECT_EQ(metric_get(&f->broker->metrics, METRIC_UNCONSUMED_DELETED), next - 2);
    flow_stop(f);
}

TEST(retention, messages_that_a_read_passes_get_a_command_and_count_until_they_are_read)
{
    struct flow *f = start(TWO_MESSAGES);
    commit(f, "G", "T", 0, 0);
    send_large(f, "T", 0, 7);
    sim_run_for(f->sim, 4000); /* The periodic check has not seen them yet. */
    commit(f, "G", "T", 0, flow_pull(f, "T", 0, 0, "*").next);
    EXPECT_EQ(skipped_by_g_with(f, " --queue 0 --offset 0"), 5);
    flow_make_topic_with(f, "T", 2, "+reserve.bytes=-1");
    EXPECT(flow_pull(f, "T", 0, 3, "*").count);
    EXPECT_EQ(skipped_by_g(f), 3);
    flow_stop(f);
}

TEST(retention, later_losses_in_the_last_of_many_queues_are_counted_too)
{
    enum { QUEUES = 1024 };
    struct flow *f = start(TWO_MESSAGES);
    flow_make_topic_with(f, "T", QUEUES, TWO_MESSAGES);
    commit(f, "G", "T", QUEUES - 1, 0);
    for (int64_t round = 1; round <= 2; round++) {
        send_large(f, "T", QUEUES - 1, 5);
        EXPECT_EQ(settled_losses(f), 5 * round - 2);
    }
    flow_stop(f);
}

TEST(retention, retries_that_expire_before_the_first_commit_are_counted)
{
    struct flow *f = start(TWO_MESSAGES);
    commit(f, "G", "T", 0, 0);
    flow_make_topic(f, "%RETRY%G", 1);
    send_large(f, "%RETRY%G", 0, 4);
    send_large(f, "Filler", 0, 9);
    sim_fs_set_used(f->disk, FORCED);
    EXPECT_EQ(settled_losses(f), 4);
    flow_stop(f);
}

static void expect_limit(struct flow *f, const char *topic, const char *expected)
{
    struct buf text = BUF_EMPTY;
    retention_put_limit(f->broker, topics_find(f->broker->topics, slice_text(topic)), &text);
    EXPECT_TEXT(buf_slice(&text), expected);
    buf_done(&text);
}

TEST(retention, dead_letters_follow_their_groups_rule_and_a_longer_one_of_their_own_is_noticed)
{
    struct flow *f = start("+reserve.time=-1");
    const char *group = "{\"groupName\":\"G\",\"attributes\":{\"+dlq.reserve.time\":\"480\"}}";
    commit(f, "G", "T", 0, 0);
    flow_make_topic(f, "%DLQ%G", 1);
    expect_limit(f, "%DLQ%G", "fileReservedTime=3d");
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL, group, NULL),
              0);
    expect_limit(f, "%DLQ%G", "reserve.time=20d");
    EXPECT(
        !dead_letters_have_local_rule(f->broker, topics_find(f->broker->topics, SLICE("%DLQ%G"))));
    flow_make_topic_with(f, "%DLQ%G", 1, "+reserve.time=481");
    EXPECT(
        dead_letters_have_local_rule(f->broker, topics_find(f->broker->topics, SLICE("%DLQ%G"))));
    flow_stop(f);
}

static void count_never_read(void *count, enum log_level level, const char *text)
{
    (void)level;
    *(int *)count += strstr(text, "retention.never_read topic=\"T\"") != NULL;
}

TEST(retention, expiry_without_a_reader_is_logged_whenever_its_count_has_doubled)
{
    static const int expected[] = {1, 2, 2, 3, 3};
    int lines = 0;
    struct log_sink sink = {LOG_WARN, count_never_read, &lines};
    struct flow *f = start("+reserve.time=0");
    log_set_sink(&sink);
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++) {
        send_large(f, "T", 0, 1);
        EXPECT_EQ(settled_losses(f), i + 1);
        EXPECT_EQ(lines, expected[i]);
    }
    log_set_sink(NULL);
    flow_stop(f);
}

static void count_reductions(void *count, enum log_level level, const char *text)
{
    (void)level;
    *(int *)count += strstr(text, "retention.reduced topic=\"T\" messages=9 ") != NULL;
}

TEST(retention, a_start_with_a_shorter_time_logs_the_whole_count_once)
{
    int lines = 0;
    struct log_sink sink = {LOG_WARN, count_reductions, &lines};
    struct flow *f = start("+reserve.time=-1");
    send_large(f, "T", 0, 9);
    settle(f);
    log_set_sink(&sink);
    EXPECT_OK(config_set(&f->config, SLICE("fileReservedTime"), SLICE("0")));
    for (int starts = 0; starts < 2; starts++) {
        flow_restart(f);
        settle(f);
        EXPECT_EQ(lines, 1);
    }
    EXPECT_OK(fs_replace_file(sim_fs_disk(f->disk), "/store/config/retention.properties",
                              SLICE("fileReservedTime=168\n")));
    flow_restart(f);
    sim_fs_set_used(f->disk, 80);
    EXPECT(settled_min(f, "T", 0) > 0);
    EXPECT_EQ(lines, 2);
    log_set_sink(NULL);
    flow_stop(f);
}
