/* Ordered pops: a queue, or a message group, waits for its messages that are out. */
#include "flow/consuming/pop_kit.h"

#include "codec/stored/properties.h"

#include <stdio.h>

static struct flow *start(const char *const *settings)
{
    struct flow *f = flow_start(settings);
    flow_make_topic(f, "T", 1);
    return f;
}

static void send_in(struct flow *f, const char *group, const char *body)
{
    char properties[64];
    snprintf(properties, sizeof properties, "__SHARDINGKEY=%s", group);
    EXPECT_EQ(flow_send(f, "T", 0, properties, body).code, RESPONSE_SUCCESS);
}

static struct pop_header ordered(struct flow *f, const char *attempt)
{
    struct pop_header h = pop_fields(f);
    h.order = true;
    header_set(&h, pop, order);
    h.max_msg_nums = 2;
    h.invisible_time = 10000;
    h.attempt_id = slice_text(attempt);
    return h;
}

static struct popped pop_ordered(struct flow *f, const char *attempt)
{
    struct pop_header h = ordered(f, attempt);
    return pop_with(f, &h);
}

TEST(pop_order, an_acknowledgement_brings_the_wake_up_of_a_waiting_pop_forward)
{
    struct flow *f = start(NULL);
    for (int i = 0; i < 3; i++) send_in(f, "g", "m");
    struct popped p = pop_ordered(f, "at-1");
    EXPECT_EQ(pop_change(f, "G", &p.messages[0], 2000), RESPONSE_SUCCESS);
    EXPECT_EQ(pop_ack(f, "G", &p.messages[1]), RESPONSE_SUCCESS);
    struct pop_header h = ordered(f, "at-2");
    h.poll_time = 25000;
    EXPECT_EQ(popped_by(f, f->caller, &h, pop_begin_by(f, f->caller, &h), 2100).count, 2);
    flow_stop(f);
}

TEST(pop_order, a_queue_is_blocked_until_all_is_acknowledged_or_visible_again)
{
    struct flow *f = start(NULL);
    for (int i = 0; i < 3; i++) send_in(f, "g", (const char *[]){"0", "1", "2"}[i]);
    struct popped p = pop_ordered(f, "at-1");
    EXPECT_EQ(p.count, 2);
    EXPECT_EQ(p.reply.revive_qid, ORDERED_REVIVE_QUEUE);
    EXPECT_TEXT(p.reply.order_count_info, "0 0 0");
    EXPECT_EQ(p.reply.rest_num, 1);
    struct popped other = pop_ordered(f, "at-2");
    EXPECT_EQ(other.code, RESPONSE_POLLING_TIMEOUT);
    EXPECT_EQ(other.reply.rest_num, 0);
    p = pop_ordered(f, "at-1");   /* the answer was lost: the same once more */
    EXPECT_EQ(p.count, 2);
    EXPECT_TEXT(p.reply.order_count_info, "0 0 0");
    int64_t popped_ms = p.messages[0].handle.pop_ms;
    EXPECT_EQ(pop_change(f, "G", &p.messages[0], 2000), RESPONSE_SUCCESS);
    EXPECT_EQ(p.messages[0].handle.pop_ms, popped_ms);
    EXPECT_EQ(pop_ack(f, "G", &p.messages[1]), RESPONSE_SUCCESS);
    char remark[512];
    struct popped_message wrong = p.messages[0];
    wrong.handle.offset = 2;
    EXPECT_EQ(pop_ack_remark(f, "G", &wrong, remark), RESPONSE_MESSAGE_ILLEGAL);
    EXPECT(strstr(remark, "offset is illegal, key:T@G@0, old:0, commit:2, next:-1, /10.0.0.9:"));
    sim_run_for(f->sim, 2100);
    p = pop_ordered(f, "at-3");
    EXPECT_EQ(p.count, 2);
    EXPECT_TEXT(p.reply.order_count_info, "0 qo0%0 1;0 qo0%1 1;0 0 1");
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 0);
    EXPECT_EQ(pop_ack(f, "G", &p.messages[0]), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 1);
    EXPECT_EQ(pop_ack(f, "G", &p.messages[1]), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 2);
    EXPECT_EQ(pop_ordered(f, "at-4").count, 1);
    flow_stop(f);
}

TEST(pop_order, a_pop_that_waits_is_woken_by_the_acknowledgement_and_by_time_not_by_messages)
{
    struct flow *f = start(NULL);
    send_in(f, "g", "0");
    struct popped p = pop_ordered(f, "a");
    EXPECT_EQ(p.count, 1);
    struct pop_header h = ordered(f, "b");
    h.poll_time = 30000;
    int32_t one = pop_begin_by(f, f->caller, &h);
    for (int i = 0; i < 20; i++) send_in(f, "g", "x");
    EXPECT_EQ(popped_by(f, f->caller, &h, one, 100).code, -1);
    EXPECT_EQ(pop_ack(f, "G", &p.messages[0]), RESPONSE_SUCCESS);
    p = popped_by(f, f->caller, &h, one, 10);
    EXPECT_EQ(p.count, 2);
    h = ordered(f, "c");
    h.poll_time = 30000;
    one = pop_begin_by(f, f->caller, &h);
    EXPECT_EQ(popped_by(f, f->caller, &h, one, 9800).code, -1);
    p = popped_by(f, f->caller, &h, one, 300);
    EXPECT_EQ(p.count, 2);
    EXPECT_EQ(p.messages[0].count, 1);
    flow_stop(f);
}

TEST(pop_order, a_batch_that_is_partly_acknowledged_still_wakes_a_pop_when_its_time_is_over)
{
    for (size_t acked = 0; acked < 2; acked++) {
        struct flow *f = start(NULL);
        for (int i = 0; i < 2; i++) send_in(f, "g", "x");
        struct popped p = pop_ordered(f, "a");
        EXPECT_EQ(p.count, 2);
        EXPECT_EQ(pop_ack(f, "G", &p.messages[acked]), RESPONSE_SUCCESS);
        struct pop_header h = ordered(f, "b");
        h.poll_time = 30000;
        int32_t one = pop_begin_by(f, f->caller, &h);
        EXPECT_EQ(popped_by(f, f->caller, &h, one, 9000).code, -1);
        EXPECT_EQ(popped_by(f, f->caller, &h, one, 1100).code, RESPONSE_SUCCESS);
        flow_stop(f);
    }
}

TEST(pop_order, the_file_lists_each_topic_and_group_once_with_all_its_queues)
{
    struct flow *f = flow_start(NULL);
    struct buf file = BUF_EMPTY;
    flow_make_topic(f, "T", 3);
    for (int32_t id = 0; id < 3; id++) EXPECT_EQ(flow_send(f, "T", id, "", "x").code, RESPONSE_SUCCESS);
    for (int restarts = 0; restarts < 2; restarts++) {
        for (int i = 0; i < 6; i++) {
            struct pop_header h = ordered(f, restarts ? "b" : "a");
            h.consumer_group = i % 2 ? SLICE("G") : SLICE("H");
            h.queue_id = i / 2;
            EXPECT_EQ(pop_with(f, &h).count, restarts ? 0 : 1);
        }
        flow_restart(f);
    }
    EXPECT_OK(fs_read_file(sim_fs_disk(f->disk), "/store/config/consumerOrderInfo.json", 1 << 20, &file));
    buf_put_u8(&file, 0);
    const char *first = strstr((const char *)file.p, "\"T@G\"");
    EXPECT(first && !strstr(first + 1, "\"T@G\""));
    EXPECT(strstr((const char *)file.p, "\"orderInfoCount\":2,"));
    buf_done(&file);
    flow_stop(f);
}

TEST(pop_order, what_is_out_is_out_after_any_end)
{
    for (int how = 0; how < 3; how++) {
        static const char *const settings[] = {"flushDiskType=SYNC_FLUSH", NULL};
        struct flow *f = start(settings);
        for (int i = 0; i < 3; i++) send_in(f, "g", "x");
        struct popped p = pop_ordered(f, "a");
        EXPECT_EQ(p.count, 2);
        EXPECT_EQ(pop_ack(f, "G", &p.messages[0]), RESPONSE_SUCCESS);
        if (how == 0) flow_restart(f);
        else if (how == 1) flow_crash(f);
        else flow_cut_power(f);
        EXPECT_EQ(pop_ordered(f, "b").count, 0);
        EXPECT_EQ(pop_ack(f, "G", &p.messages[1]), RESPONSE_SUCCESS);
        p = pop_ordered(f, "b");
        EXPECT_EQ(p.count, 1);
        EXPECT_EQ(p.messages[0].m.queue_offset, 2);
        flow_stop(f);
    }
}

static void reset(struct flow *f, int64_t to)
{
    struct reset_offset_header h = {.topic = SLICE("T"), .group = SLICE("G"), .is_force = true, .queue_id = 0, .offset = to};
    header_set(&h, reset_offset, queue_id);
    header_set(&h, reset_offset, offset);
    EXPECT_EQ(flow_code(f, REQUEST_INVOKE_BROKER_TO_RESET_OFFSET, &reset_offset_kind, &h, "", NULL), RESPONSE_SUCCESS);
}

static int64_t pop_and_ack(struct flow *f, const char *attempt)
{
    struct popped p = pop_ordered(f, attempt);
    EXPECT(p.count);
    for (size_t i = 0; i < p.count; i++) EXPECT_EQ(pop_ack(f, "G", &p.messages[i]), RESPONSE_SUCCESS);
    return p.messages[0].m.queue_offset;
}

TEST(pop_order, a_group_that_was_reset_is_not_taken_back_there_by_each_start)
{
    static const char *const settings[] = {"flushDiskType=SYNC_FLUSH", NULL};
    struct flow *f = start(settings);
    for (int i = 0; i < 8; i++) send_in(f, "g", "x");
    EXPECT_EQ(pop_and_ack(f, "a"), 0);
    reset(f, 1);
    sim_run_for(f->sim, 60);
    flow_crash(f);
    EXPECT_EQ(pop_and_ack(f, "b"), 1);
    flow_cut_power(f);
    EXPECT_EQ(pop_and_ack(f, "c"), 3);
    flow_restart(f);
    EXPECT_EQ(pop_and_ack(f, "d"), 5);
    flow_stop(f);
}

static const char *const sync_flush[] = {"flushDiskType=SYNC_FLUSH", NULL};

/* The deletion of another group, which has popped, saves the file. */
static bool next_save_lists_group(struct flow *f)
{
    struct pop_header h = ordered(f, "other");
    struct delete_group_header gone = {.group_name = SLICE("H"), .clean_offset = true};
    h.consumer_group = SLICE("H");
    EXPECT(pop_with(f, &h).count);
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_SUBSCRIPTIONGROUP, &delete_group_kind, &gone, "", NULL), RESPONSE_SUCCESS);
    sim_run_for(f->sim, 20);
    struct slice text = sim_fs_peek(f->disk, "/store/config/consumerOrderInfo.json");
    return memmem(text.p, text.n, "T@G", 3);
}

TEST(pop_order, a_finished_queue_leaves_the_file_until_its_next_pop)
{
    for (int cuts_power = 0; cuts_power < 2; cuts_power++) {
        struct flow *f = start(sync_flush);
        for (int i = 0; i < 3; i++) send_in(f, "g", "x");
        EXPECT_EQ(pop_and_ack(f, "a"), 0);
        sim_run_for(f->sim, 11000);
        EXPECT(next_save_lists_group(f));
        EXPECT_EQ(pop_and_ack(f, "b"), 2);
        EXPECT(next_save_lists_group(f));
        sim_run_for(f->sim, 11000);
        EXPECT(!next_save_lists_group(f));
        if (cuts_power) flow_cut_power(f);
        send_in(f, "g", "x");
        EXPECT_EQ(pop_ordered(f, "c").messages[0].m.queue_offset, 3);
        sim_run_for(f->sim, 6000);
        flow_cut_power(f);
        EXPECT_EQ(pop_ordered(f, "d").count, 0);
        flow_stop(f);
    }
}

TEST(pop_order, a_finished_queue_stays_in_the_file_while_its_offset_or_reset_is_not_saved)
{
    for (int resets = 0; resets < 2; resets++) {
        const char *blocked = resets ? "/store/config/popLeases.tmp" : "/store/config/consumerOffset.json.tmp";
        struct flow *f = start(sync_flush);
        send_in(f, "g", "x");
        EXPECT_OK(fs_make_folder(sim_fs_disk(f->disk), blocked));
        EXPECT_EQ(pop_and_ack(f, "a"), 0);
        if (resets) {
            reset(f, 0);
            EXPECT_EQ(pop_and_ack(f, "b"), 0);
        }
        sim_run_for(f->sim, 11000);
        EXPECT(next_save_lists_group(f));
        EXPECT_OK(fs_remove_for_good(sim_fs_disk(f->disk), blocked));
        flow_cut_power(f);
        EXPECT_EQ(pop_ordered(f, "c").count, 0);
        flow_stop(f);
    }
}

TEST(pop_order, a_save_needs_no_new_disk_blocks)
{
    struct flow *f = start(sync_flush);
    for (int i = 0; i < 6; i++) send_in(f, "g", "x");
    EXPECT_EQ(pop_and_ack(f, "a"), 0);
    sim_fs_set_space(f->disk, 0);
    EXPECT_EQ(pop_and_ack(f, "b"), 2);
    flow_cut_power(f);
    EXPECT_EQ(pop_and_ack(f, "c"), 4);
    flow_stop(f);
}

/* Two saves fail, each from any step on. The first may leave the backup as the only whole file. */
TEST(pop_order, failed_saves_and_a_power_cut_lose_no_acknowledgement)
{
    enum { STEPS = 7 };
    for (uint64_t steps = 0; steps < STEPS * STEPS; steps++) {
        struct flow *f = start(sync_flush);
        for (int i = 0; i < 6; i++) send_in(f, "g", "x");
        EXPECT_EQ(pop_and_ack(f, "a"), 0);
        struct popped p = pop_ordered(f, "b");
        int64_t least = 2;
        for (int i = 0; i < 2; i++) {
            sim_fs_fail(f->disk, SIM_CHANGES, 1 + (i ? steps % STEPS : steps / STEPS), true, ERR_IO);
            if (pop_ack(f, "G", &p.messages[i]) == RESPONSE_SUCCESS) least = 3 + i;
            sim_fs_heal(f->disk);
        }
        flow_cut_power(f);
        EXPECT(flow_offset(f, "G", "T", 0) >= least);
        flow_stop(f);
    }
}

TEST(pop_order, what_is_acknowledged_and_not_known_of_moves_the_group_over_nothing)
{
    static const char *const settings[] = {"flushDiskType=ASYNC_FLUSH", NULL};
    struct flow *f = start(settings);
    for (int i = 0; i < 3; i++) send_in(f, "g", "x");
    sim_run_for(f->sim, 10000);
    struct popped p = pop_ordered(f, "a");
    EXPECT_EQ(p.count, 2);
    flow_crash(f);
    EXPECT_EQ(pop_ack(f, "G", &p.messages[1]), RESPONSE_SUCCESS);
    EXPECT_EQ(pop_and_ack(f, "b"), 0);
    EXPECT_EQ(pop_and_ack(f, "c"), 2);
    flow_stop(f);
}

/* --- by message groups --- */

static struct pop_header by_groups(struct flow *f, const char *attempt)
{
    struct pop_header h = ordered(f, attempt);
    h.group_order = true;
    header_set(&h, pop, group_order);
    return h;
}

static struct popped pop_groups(struct flow *f, const char *attempt, int32_t max)
{
    struct pop_header h = by_groups(f, attempt);
    h.max_msg_nums = max;
    return pop_with(f, &h);
}

TEST(pop_groups, a_group_that_is_busy_does_not_block_the_others)
{
    struct flow *f = start(NULL);
    send_in(f, "a", "a0");
    send_in(f, "a", "a1");
    send_in(f, "b", "b0");
    send_in(f, "a", "a2");
    send_in(f, "b", "b1");
    struct popped a = pop_groups(f, "1", 1);
    EXPECT_EQ(a.count, 1);
    EXPECT_TEXT(a.messages[0].m.body, "a0");
    struct popped b = pop_groups(f, "2", 32);
    EXPECT_EQ(b.count, 2);
    EXPECT_TEXT(b.messages[0].m.body, "b0");
    EXPECT_TEXT(b.messages[1].m.body, "b1");
    EXPECT_EQ(pop_groups(f, "3", 32).count, 0);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 0);
    EXPECT_EQ(pop_ack(f, "G", &b.messages[1]), RESPONSE_SUCCESS);
    EXPECT_EQ(pop_ack(f, "G", &b.messages[0]), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 0);   /* the first that is not acknowledged */
    EXPECT_EQ(pop_ack(f, "G", &a.messages[0]), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 1);
    a = pop_groups(f, "4", 32);
    EXPECT_EQ(a.count, 2);
    EXPECT_TEXT(a.messages[0].m.body, "a1");
    EXPECT_TEXT(a.messages[1].m.body, "a2");
    EXPECT_EQ(pop_ack_batch(f, "G", a.messages, 2), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 5);
    flow_stop(f);
}

TEST(pop_groups, a_wider_filter_does_not_bring_back_what_was_passed_over)
{
    struct flow *f = start(NULL);
    flow_send(f, "T", 0, "__SHARDINGKEY=a;TAGS=x", "a0");
    flow_send(f, "T", 0, "__SHARDINGKEY=b;TAGS=y", "b0");
    flow_send(f, "T", 0, "__SHARDINGKEY=b;TAGS=x", "b1");
    struct pop_header h = by_groups(f, "1");
    h.exp_type = SLICE("TAG");
    h.exp = SLICE("x");
    struct popped p = pop_with(f, &h);
    EXPECT_EQ(p.count, 2);
    EXPECT_EQ(pop_ack(f, "G", &p.messages[1]), RESPONSE_SUCCESS);
    flow_send(f, "T", 0, "__SHARDINGKEY=b;TAGS=y", "b2");
    struct popped wider = pop_groups(f, "2", 32);
    EXPECT_EQ(wider.count, 1);
    EXPECT_TEXT(wider.messages[0].m.body, "b2");
    EXPECT_EQ(pop_ack(f, "G", &wider.messages[0]), RESPONSE_SUCCESS);
    EXPECT_EQ(pop_ack(f, "G", &p.messages[0]), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 4);
    flow_stop(f);
}

TEST(pop_groups, a_group_restarts_at_its_first_unacknowledged_message)
{
    struct flow *f = start(NULL);
    for (int i = 0; i < 3; i++) send_in(f, "a", (const char *[]){"a0", "a1", "a2"}[i]);
    struct popped p = pop_groups(f, "1", 32);
    EXPECT_EQ(p.count, 3);
    EXPECT_EQ(pop_ack(f, "G", &p.messages[1]), RESPONSE_SUCCESS);
    struct pop_header h = by_groups(f, "2");
    h.poll_time = 30000;
    h.max_msg_nums = 32;
    int32_t one = pop_begin_by(f, f->caller, &h);
    EXPECT_EQ(popped_by(f, f->caller, &h, one, 9800).code, -1);
    p = popped_by(f, f->caller, &h, one, 300);
    EXPECT_EQ(p.count, 3);
    EXPECT_TEXT(p.messages[0].m.body, "a0");
    EXPECT_TEXT(p.messages[1].m.body, "a1");
    EXPECT_TEXT(p.messages[2].m.body, "a2");
    EXPECT_EQ(p.messages[0].count, 1);
    flow_stop(f);
}

/* Pops one message, which must be `body`, and acknowledges it. */
static void consume_one(struct flow *f, const char *body)
{
    struct popped p = pop_groups(f, NULL, 1);
    EXPECT_EQ(p.count, 1);
    EXPECT(slice_eq(p.messages[0].m.body, slice_text(body)));
    EXPECT_EQ(pop_ack(f, "G", &p.messages[0]), RESPONSE_SUCCESS);
}

TEST(pop_groups, a_restart_with_a_smaller_batch_repeats_the_rest_of_that_group_only)
{
    struct flow *f = start(NULL);
    send_in(f, "a", "a0");
    send_in(f, "b", "b0");
    send_in(f, "a", "a1");
    send_in(f, "a", "a2");
    struct popped first = pop_groups(f, "1", 32);
    EXPECT_EQ(pop_ack_batch(f, "G", first.messages + 1, 2), RESPONSE_SUCCESS);
    sim_run_for(f->sim, 10100);
    consume_one(f, "a0");
    EXPECT_EQ(pop_ack(f, "G", &first.messages[3]), RESPONSE_SUCCESS);   /* stale: no effect */
    flow_restart(f);
    consume_one(f, "a1");
    consume_one(f, "a2");
    EXPECT_EQ(pop_groups(f, "2", 32).count, 0);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 4);
    flow_stop(f);
}

TEST(pop_groups, a_batch_popped_in_queue_order_restarts_the_same_way)
{
    struct flow *f = start(NULL);
    send_in(f, "a", "a0");
    send_in(f, "a", "a1");
    struct popped first = pop_ordered(f, "1");
    EXPECT_EQ(pop_ack(f, "G", &first.messages[1]), RESPONSE_SUCCESS);
    sim_run_for(f->sim, 10100);
    consume_one(f, "a0");
    consume_one(f, "a1");
    flow_stop(f);
}

TEST(pop_groups, an_attempt_that_continues_with_another_group_counts_as_a_delivery_there)
{
    struct flow *f = start(NULL);
    send_in(f, "a", "a0");
    send_in(f, "b", "b0");
    EXPECT_EQ(pop_groups(f, "1", 2).count, 2);
    sim_run_for(f->sim, 10100);
    struct popped p = pop_groups(f, "2", 1);
    EXPECT_EQ(pop_ack(f, "G", &p.messages[0]), RESPONSE_SUCCESS);
    p = pop_groups(f, "2", 1);
    EXPECT_TEXT(p.messages[0].m.body, "b0");
    EXPECT_EQ(p.messages[0].count, 1);
    flow_stop(f);
}

TEST(pop_groups, the_same_attempt_gets_the_same_messages)
{
    struct flow *f = start(NULL);
    send_in(f, "a", "a0");
    send_in(f, "b", "b0");
    EXPECT_EQ(pop_groups(f, "1", 32).count, 2);
    EXPECT_EQ(pop_groups(f, "2", 32).count, 0);
    struct popped p = pop_groups(f, "1", 32);
    EXPECT_EQ(p.count, 2);
    EXPECT_EQ(p.messages[0].count, 0);
    flow_stop(f);
}

static struct popped pop_tagged(struct flow *f, const char *tag, int32_t max)
{
    struct pop_header h = by_groups(f, NULL);
    h.max_msg_nums = max;
    h.exp_type = SLICE("TAG");
    h.exp = slice_text(tag);
    return pop_with(f, &h);
}

TEST(pop_groups, a_scan_with_one_filter_hides_nothing_from_another)
{
    struct flow *f = start(NULL);
    send_in(f, "a;TAGS=x", "a0");
    send_in(f, "b;TAGS=y", "b0");
    send_in(f, "a;TAGS=x", "a1");
    EXPECT_EQ(pop_tagged(f, "x", 1).count, 1);
    EXPECT_EQ(pop_tagged(f, "x", 1).count, 0);
    EXPECT_EQ(pop_tagged(f, "y", 1).count, 1);
    flow_stop(f);
}

TEST(pop_groups, a_narrower_filter_does_not_wait_for_messages_that_it_excludes)
{
    for (int acknowledges = 0; acknowledges < 2; acknowledges++) {
        struct flow *f = start(NULL);
        send_in(f, "a;TAGS=y", "a0");
        struct popped held = pop_tagged(f, "x||y", 32);
        send_in(f, "a;TAGS=y", "a1");
        send_in(f, "b;TAGS=x", "b0");
        struct popped p = pop_tagged(f, "x||y", 32);
        EXPECT_TEXT(p.messages[0].m.body, "b0");
        EXPECT_EQ(pop_ack(f, "G", &p.messages[0]), RESPONSE_SUCCESS);
        EXPECT_EQ(pop_tagged(f, "x", 32).count, 0);
        EXPECT_EQ(flow_offset(f, "G", "T", 0), 0);
        if (acknowledges) EXPECT_EQ(pop_ack(f, "G", &held.messages[0]), RESPONSE_SUCCESS);
        /* The wider filter counts for a minute more. */
        for (int i = 0; i < 16; i++) {
            sim_run_for(f->sim, 5000);
            EXPECT_EQ(pop_tagged(f, "x", 32).count, 0);
        }
        EXPECT_EQ(flow_offset(f, "G", "T", 0), 3);
        flow_stop(f);
    }
}

TEST(pop_groups, two_filters_do_not_wait_for_each_other_at_a_passed_message)
{
    struct flow *f = start(NULL);
    send_in(f, "a;TAGS=x", "a0");
    struct popped first = pop_tagged(f, "x||z", 32);
    send_in(f, "b;TAGS=y", "b0");
    send_in(f, "a;TAGS=z", "a1");
    send_in(f, "b;TAGS=x", "b1");
    struct popped p = pop_tagged(f, "x||z", 32);
    EXPECT_TEXT(p.messages[0].m.body, "b1");
    EXPECT_EQ(pop_ack(f, "G", &p.messages[0]), RESPONSE_SUCCESS);
    EXPECT_EQ(pop_tagged(f, "x||y", 32).count, 0);
    EXPECT_EQ(pop_ack(f, "G", &first.messages[0]), RESPONSE_SUCCESS);
    EXPECT_EQ(pop_tagged(f, "x||y", 32).count, 0);
    p = pop_tagged(f, "x||z", 32);
    EXPECT_EQ(p.count, 1);
    EXPECT_TEXT(p.messages[0].m.body, "a1");
    flow_stop(f);
}

TEST(pop_groups, are_known_after_any_end)
{
    for (int how = 0; how < 3; how++) {
        static const char *const settings[] = {"flushDiskType=SYNC_FLUSH", NULL};
        struct flow *f = start(settings);
        send_in(f, "a", "a0");
        send_in(f, "b", "b0");
        send_in(f, "a", "a1");
        struct popped a = pop_groups(f, "1", 1), b = pop_groups(f, "2", 1);
        EXPECT_EQ(pop_ack(f, "G", &b.messages[0]), RESPONSE_SUCCESS);
        if (how == 0) flow_restart(f);
        else if (how == 1) flow_crash(f);
        else flow_cut_power(f);
        EXPECT_EQ(pop_groups(f, "3", 32).count, 0);
        EXPECT_EQ(pop_ack(f, "G", &a.messages[0]), RESPONSE_SUCCESS);
        a = pop_groups(f, "4", 32);
        EXPECT_EQ(a.count, 1);
        EXPECT_TEXT(a.messages[0].m.body, "a1");
        flow_stop(f);
    }
}

TEST(pop_groups, a_kill_undoes_a_shortened_invisible_time_only_without_sync_flush)
{
    for (int syncs = 0; syncs < 2; syncs++) {
        struct flow *f = start(syncs ? sync_flush : (const char *const[]){"flushDiskType=ASYNC_FLUSH", NULL});
        send_in(f, "a", "a0");
        struct popped p = pop_groups(f, "1", 1);
        flow_restart(f);   /* saves the invisible time of 10 s */
        EXPECT_EQ(pop_change(f, "G", &p.messages[0], 1000), RESPONSE_SUCCESS);
        flow_crash(f);
        sim_run_for(f->sim, 1100);
        if (!syncs) {
            EXPECT_EQ(pop_groups(f, "2", 1).count, 0);
            sim_run_for(f->sim, 9000);
        }
        consume_one(f, "a0");
        flow_stop(f);
    }
}

TEST(pop_groups, a_notification_knows_of_groups_that_are_free)
{
    struct flow *f = start(NULL);
    send_in(f, "a", "a0");
    send_in(f, "a", "a1");
    EXPECT_EQ(pop_groups(f, "1", 1).count, 1);
    struct notification_header n = note_fields(f);
    n.order = n.group_order = true;
    header_set(&n, notification, order);
    header_set(&n, notification, group_order);
    EXPECT(!note_with(f, &n).has_msg);
    send_in(f, "b", "b0");
    EXPECT(note_with(f, &n).has_msg);
    flow_stop(f);
}

TEST(pop_order, a_repeated_attempt_gets_its_own_queue_before_others)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 4);
    for (int i = 0; i < 8; i++) EXPECT_EQ(flow_send(f, "T", i % 4, "", "m").code, RESPONSE_SUCCESS);
    int32_t queue_id = pop_ordered(f, "lost").messages[0].handle.queue_id;
    for (int i = 0; i < 8; i++) {
        struct popped p = pop_ordered(f, "lost");
        EXPECT_EQ(p.count, 2);
        EXPECT_EQ(p.messages[0].handle.queue_id, queue_id);
    }
    flow_stop(f);
}
