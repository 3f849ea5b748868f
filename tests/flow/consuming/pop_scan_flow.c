/* Which messages a pop or a notification finds, how many it may take, and what wakes it. */
#include "base/memory_budget.h"
#include "broker/pop/progress.h"
#include "codec/body/body_bridges.h"
#include "codec/body/body_classes.h"
#include "flow/consuming/pop_kit.h"
#include "flow/sending/delivery_kit.h"

enum pop_way { CONCURRENT, BY_QUEUE, BY_GROUPS, POP_WAYS };

static struct pop_header fields_for(struct flow *f, enum pop_way way, const char *tags)
{
    struct pop_header h =
        way == CONCURRENT ? pop_fields(f) : pop_fields_in_order(f, "1", way == BY_GROUPS);
    h.exp = slice_text(tags);
    return h;
}

static struct notification_header note_for(struct flow *f, const char *tags)
{
    struct notification_header h = note_fields(f);
    h.exp_type = SLICE("TAG");
    h.exp = slice_text(tags);
    return h;
}

/* Leaves one retry with the tag A. */
static void make_retry(struct flow *f)
{
    delivery_send_many(f, 0, "TAGS=A", 1);
    EXPECT_EQ(pop_invisible_for(f, 100).count, 1);
    sim_run_for(f->sim, 500);
}

/* --- offsets --- */

TEST(pop_scan, a_group_whose_messages_have_expired_continues_at_the_oldest_one)
{
    for (enum pop_way way = 0; way < POP_WAYS; way++) {
        struct flow *f = DELIVERY_START(1, "cleanResourceInterval=1000");
        delivery_send_sized(f, 0, 20000, 5);
        delivery_commit(f, "G", "T", 0, 1);
        flow_make_topic_with(f, "T", 1, "+reserve.bytes=40000");
        sim_run_for(f->sim, 15000);
        struct pop_header h = fields_for(f, way, "*");
        struct popped p = pop_with(f, &h);
        EXPECT_EQ(p.count, 2);
        EXPECT_EQ(p.messages[0].handle.start_offset, 3);
        flow_stop(f);
    }
}

TEST(pop_scan, an_offset_beyond_the_end_is_corrected_and_hides_no_later_message)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "", 2);
    delivery_commit(f, "G", "T", 0, 100);
    pop_once(f);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 2);
    delivery_send_many(f, 0, "", 1);
    EXPECT_EQ(pop_once(f).count, 1);
    flow_stop(f);
}

TEST(pop_scan, messages_that_are_passed_during_the_sync_of_a_checkpoint_are_committed_after_it)
{
    struct flow *f = DELIVERY_START(1, "flushDiskType=SYNC_FLUSH");
    f->stays_warm = true;
    delivery_send_many(f, 0, "TAGS=A", 1);
    struct pop_header h = fields_for(f, CONCURRENT, "A");
    h.max_msg_nums = 1;
    delivery_send_many(f, 0, "TAGS=B", 2);
    sim_process_delay_work(f->process, 200);
    int32_t first = pop_begin_by(f, f->caller, &h);
    EXPECT_EQ(pop_with(f, &h).count, 0);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 0);
    sim_process_delay_work(f->process, 0);
    EXPECT_EQ(popped_by(f, f->caller, &h, first, 1000).count, 1);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 3);
    flow_stop(f);
}

TEST(pop_scan, a_new_group_starts_where_its_first_pop_says)
{
    static const struct {
        int32_t init_mode, max_messages;
        int64_t offset;
        size_t count;
    } cases[] = {{0, 1, 1, 1}, {1, 1, 5, 1}, {1, 0, 5, 0}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct flow *f = DELIVERY_START(1, "initPopOffsetByCheckMsgInMem=false");
        delivery_send_many(f, 0, "", 5);
        struct pop_header h = pop_fields(f);
        h.init_mode = cases[i].init_mode;
        h.max_msg_nums = cases[i].max_messages;
        EXPECT_EQ(pop_with(f, &h).count, cases[i].count);
        EXPECT_EQ(flow_offset(f, "G", "T", 0), cases[i].offset);
        flow_stop(f);
    }
}

TEST(pop_scan, the_rest_counts_both_the_queue_that_was_read_and_the_others)
{
    for (enum pop_way way = 0; way < POP_WAYS; way++) {
        struct flow *f = DELIVERY_START(2, NULL);
        for (int32_t id = 0; id < 2; id++)
            delivery_send_many(f, id, "__SHARDINGKEY=a", 3);
        struct pop_header h = fields_for(f, way, "*");
        h.max_msg_nums = 1;
        EXPECT_EQ(pop_with(f, &h).reply.rest_num, 5);
        flow_stop(f);
    }
}

TEST(pop_scan, a_pop_through_a_proxy_creates_the_route_of_its_group)
{
    struct flow *f = DELIVERY_START(1, NULL);
    struct pop_header h = pop_fields(f);
    pop_with(f, &h);
    EXPECT(!topics_find(f->broker->topics, SLICE("%RETRY%G")));
    h.client_id = SLICE("c");
    pop_with(f, &h);
    EXPECT(topics_find(f->broker->topics, SLICE("%RETRY%G")));
    flow_stop(f);
}

/* --- filters and retries --- */

TEST(pop_scan, a_match_behind_more_than_one_scan_of_other_messages_is_found)
{
    struct flow *f =
        DELIVERY_START(1, "mappedFileSizeConsumeQueue=200000", "messageIndexEnable=false");
    delivery_send_batch(f, "TAGS=B", 4200);
    delivery_send_many(f, 0, "TAGS=A", 1);
    struct notification_header note = note_for(f, "A");
    EXPECT(note_with(f, &note).has_msg);
    struct pop_header h = fields_for(f, BY_GROUPS, "A");
    struct popped p = pop_with(f, &h);
    EXPECT_EQ(p.count, 1);
    EXPECT_EQ(p.messages[0].m.queue_offset, 4200);
    flow_stop(f);
}

TEST(pop_scan, only_a_retry_can_bypass_the_filter_as_an_inherited_message)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "a=1;" INHERITED_PROPERTY "=x", 1);
    struct pop_header h = fields_for(f, CONCURRENT, "a = 2");
    h.exp_type = SLICE("SQL92");
    EXPECT_EQ(pop_with(f, &h).code, RESPONSE_POLLING_TIMEOUT);
    flow_stop(f);
}

TEST(pop_scan, the_probability_for_retries_decides_what_comes_first)
{
    for (int retries_first = 0; retries_first < 2; retries_first++) {
        struct flow *f = DELIVERY_START(1, retries_first ? "popFromRetryProbability=100"
                                                         : "popFromRetryProbability=0");
        make_retry(f);
        delivery_send_many(f, 0, "", 1);
        struct popped p = pop_once(f);
        EXPECT_EQ(p.count, 2);
        EXPECT_EQ(p.messages[0].m.reconsume_times, retries_first);
        flow_stop(f);
    }
}

TEST(pop_scan, a_notification_finds_a_retry_although_nothing_in_the_topic_matches)
{
    struct flow *f = DELIVERY_START(1, NULL);
    make_retry(f);
    delivery_send_many(f, 0, "TAGS=B", 5);
    struct notification_header note = note_for(f, "A");
    EXPECT(note_with(f, &note).has_msg);
    flow_stop(f);
}

TEST(pop_scan, a_notification_ignores_what_a_commit_has_passed)
{
    struct flow *f = DELIVERY_START(1, NULL);
    EXPECT_EQ(pop_once(f).count, 0);
    delivery_send_many(f, 0, "", 2);
    delivery_commit(f, "G", "T", 0, 2);
    struct notification_header note = note_fields(f);
    EXPECT(!note_with(f, &note).has_msg);
    flow_stop(f);
}

TEST(pop_scan, a_waiting_notification_ignores_a_match_that_a_pop_has_taken)
{
    struct flow *f = DELIVERY_START(1, NULL);
    f->stays_warm = true;
    delivery_send_many(f, 0, "TAGS=B", 1);
    struct notification_header note = note_for(f, "A");
    struct pop_header h = fields_for(f, CONCURRENT, "A");
    note.poll_time = h.poll_time = 5000;
    int32_t noted =
        caller_request(f->caller, REQUEST_NOTIFICATION, &notification_kind, &note, SLICE(""));
    int32_t popped = pop_begin_by(f, f->caller, &h);
    delivery_send_many(f, 0, "TAGS=A", 1);
    EXPECT_EQ(popped_by(f, f->caller, &h, popped, 100).count, 1);
    delivery_send_many(f, 0, "TAGS=B", 1);
    EXPECT(!noted_by(f->caller, noted, 6000).has_msg);
    flow_stop(f);
}

TEST(pop_scan, the_offset_stays_before_the_backlog_of_a_busy_message_group)
{
    struct flow *f = DELIVERY_START(1, NULL);
    struct pop_header h = fields_for(f, BY_GROUPS, "*");
    delivery_send_many(f, 0, "__SHARDINGKEY=a", 2);
    delivery_send_many(f, 0, "__SHARDINGKEY=b", 1);
    h.max_msg_nums = 1;
    struct popped first = pop_with(f, &h);
    h.attempt_id = SLICE("2");
    EXPECT_EQ(pop_ack(f, "G", pop_with(f, &h).messages), 0);
    h.attempt_id = SLICE("3");
    EXPECT_EQ(pop_with(f, &h).count, 0);
    EXPECT_EQ(pop_ack(f, "G", first.messages), 0);
    struct popped p = pop_with(f, &h);
    EXPECT_EQ(p.count, 1);
    EXPECT_EQ(p.messages[0].m.queue_offset, 1);
    flow_stop(f);
}

/* --- wake-ups --- */

static int32_t begin_waiting(struct flow *f, struct pop_header *h, int32_t queue_id)
{
    h->queue_id = queue_id;
    h->poll_time = 20000;
    int32_t opaque = pop_begin_by(f, f->caller, h);
    EXPECT_EQ(popped_by(f, f->caller, h, opaque, 50).code, -1);
    return opaque;
}

TEST(pop_scan, a_retry_wakes_a_pop_of_one_queue_also_while_that_is_blocked)
{
    for (enum pop_way way = CONCURRENT; way <= BY_QUEUE; way++) {
        struct flow *f = DELIVERY_START(1, NULL);
        delivery_send_many(f, 0, "", 1);
        EXPECT_EQ(pop_invisible_for(f, 1000).count, 1);
        delivery_send_many(f, 0, "", 1);
        struct pop_header h = fields_for(f, way, "*");
        EXPECT_EQ(pop_with(f, &h).count, 1);
        h.attempt_id = SLICE("2");
        struct popped p = popped_by(f, f->caller, &h, begin_waiting(f, &h, 0), 1200);
        EXPECT_EQ(p.count, 1);
        EXPECT_EQ(p.messages[0].m.reconsume_times, 1);
        flow_stop(f);
    }
}

TEST(pop_scan, the_ordered_queue_that_is_unlocked_first_wakes_its_pop_without_polling)
{
    struct flow *f = DELIVERY_START(2, NULL);
    struct pop_header h = fields_for(f, BY_QUEUE, "*");
    for (h.queue_id = 0; h.queue_id < 2; h.queue_id++) {
        delivery_send_many(f, h.queue_id, "", 1);
        h.invisible_time = h.queue_id ? 2000 : 8000;
        EXPECT_EQ(pop_with(f, &h).count, 1);
    }
    h.attempt_id = SLICE("2");
    int32_t opaque = begin_waiting(f, &h, 1);
    assert_in_range(delivery_turns(f, 1800), 0, 100);
    EXPECT_EQ(popped_by(f, f->caller, &h, opaque, 300).count, 1);
    flow_stop(f);
}

/* --- limits --- */

TEST(pop_scan, a_repeated_ordered_attempt_gets_its_whole_batch_despite_a_quota)
{
    static const char *const quotas[] = {
        "{\"subject\":\"topic/T\",\"limits\":{\"messagesOut\":1}}",
        "{\"subject\":\"topic/T\",\"limits\":{\"bytesOut\":1024}}"};
    for (int i = 0; i < 2; i++) {
        struct flow *f = DELIVERY_START(1, NULL);
        delivery_send_sized(f, 0, 2000, 4);
        struct pop_header h = fields_for(f, BY_QUEUE, "*");
        EXPECT_EQ(pop_with(f, &h).count, 4);
        EXPECT_EQ(flow_code(f, REQUEST_PUT_QUOTA, NULL, NULL, quotas[i], NULL), 0);
        EXPECT_EQ(pop_with(f, &h).count, 4);
        flow_stop(f);
    }
}

/* Output and tables may each hold half of the budget. */
enum { ALLOWANCE_BYTES = 500 << 20, PERCENT_BYTES = ALLOWANCE_BYTES / 100 };

static struct popped pop_with_memory_used(struct flow *f, const struct pop_header *h,
                                          enum memory_use use, int64_t percent)
{
    memory_budget_set(2 * (int64_t)ALLOWANCE_BYTES);
    memory_count(use, percent * PERCENT_BYTES);
    struct popped p = pop_with(f, h);
    memory_count(use, -percent * PERCENT_BYTES);
    memory_budget_set(0);
    return p;
}

TEST(pop_scan, a_pop_reads_256_kib_of_a_queue_or_32_kib_if_memory_is_tight)
{
    struct flow *f = DELIVERY_START(1, NULL);
    f->stays_warm = true;
    delivery_send_sized(f, 0, 15000, 24);
    struct pop_header h = pop_fields(f);
    EXPECT_EQ(pop_with_memory_used(f, &h, MEMORY_OUTPUT, 80).count, 2);
    EXPECT_EQ(pop_with(f, &h).count, 17);
    flow_stop(f);
}

TEST(pop_scan, a_rule_reads_only_32_kib_once_rules_hold_half_of_their_memory)
{
    struct flow *f = DELIVERY_START(1, NULL);
    f->stays_warm = true;
    delivery_send_sized(f, 0, 15000, 6);
    struct pop_header h = pop_fields(f);
    h.consumer_group = SLICE(BRIDGE_RULE_GROUP_PREFIX "r");
    /* Rules may hold a quarter of the budget, so this is 60 % of their allowance. */
    EXPECT_EQ(pop_with_memory_used(f, &h, MEMORY_MESSAGES, 30).count, 2);
    EXPECT_EQ(pop_with(f, &h).count, 4);
    flow_stop(f);
}

TEST(pop_scan, full_tables_allow_32_messages_of_a_queue_in_flight_and_tight_ones_more)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_batch(f, "", 65);
    struct pop_header h = pop_fields(f);
    h.max_msg_nums = 1;
    EXPECT_EQ(pop_with(f, &h).count, 1);
    h.max_msg_nums = 32;
    EXPECT_EQ(pop_with_memory_used(f, &h, MEMORY_TABLES, 101).count, 32);
    EXPECT_EQ(pop_with_memory_used(f, &h, MEMORY_TABLES, 101).count, 0);
    EXPECT_EQ(pop_with_memory_used(f, &h, MEMORY_TABLES, 80).count, 32);
    flow_stop(f);
}

TEST(pop_scan, half_full_tables_take_no_long_attempt_id_and_remember_no_long_filter)
{
    static char text[2001];
    struct flow *f = DELIVERY_START(1, NULL);
    bool is_sql;
    memset(text, 'x', sizeof text - 1);
    struct pop_header h = fields_for(f, BY_QUEUE, "A");
    pop_with(f, &h);
    h.exp = slice_text(text);
    pop_with_memory_used(f, &h, MEMORY_TABLES, 60);
    EXPECT_TEXT(slice_text(pop_progress_expression(f->broker, SLICE("G"), SLICE("T"), &is_sql)),
                "A");

    delivery_send_many(f, 0, "", 1);
    h = pop_fields_in_order(f, text, false);
    EXPECT_EQ(pop_with_memory_used(f, &h, MEMORY_TABLES, 60).code, RESPONSE_POLLING_FULL);
    EXPECT_EQ(pop_with_memory_used(f, &h, MEMORY_TABLES, 40).count, 1);
    flow_stop(f);
}
