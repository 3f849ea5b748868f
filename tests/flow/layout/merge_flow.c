/* A resize on one group, with senders that state no version. */
#include "codec/handle/message_id.h"
#include "flow/layout/layout_kit.h"
#include "rpc/rpc.h"

#define GROW "{'pauseMillis':9000,'queues':{'a':8}}"
#define SHRINK "{'pauseMillis':9000,'queues':{'a':2}}"

enum { AFTER_PAUSE_MS = 10000 };

static struct flow *start_with_topic(void)
{
    struct flow *f = flow_start((const char *[]){"brokerName=a", NULL});
    flow_make_topic_with(f, "T", 4, "+message.type=FIFO");
    return f;
}

/* Returns the queue that has taken the message. */
static int32_t send_to(struct flow *f, int64_t version, int32_t queue_id)
{
    struct send_header header = flow_send_fields("T", queue_id);
    header_state_layout(&header, send, version);
    struct sent sent = flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &header, SLICE("body"));
    EXPECT_EQ(sent.code, 0);
    return sent.queue_id;
}

static int32_t begin_send(struct flow *f, int32_t queue_id)
{
    struct send_header header = flow_send_fields("T", queue_id);
    return caller_request(f->caller, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &header,
                          SLICE("body"));
}

/* Returns the reply's code, or -1 if there is none in time. */
static int32_t await_code(struct flow *f, int32_t opaque, int64_t limit_ms)
{
    struct answer *a = caller_reply(f->caller, opaque, limit_ms);
    if (!a) return -1;
    int32_t code = a->frame.code;
    answer_free(a);
    return code;
}

static int64_t count_in(struct flow *f, int32_t queue_id)
{
    return flow_pull(f, "T", queue_id, 0, "*").max;
}

TEST(merge, it_starts_with_the_first_stock_send_and_lies_between_two_cuts)
{
    struct flow *f = start_with_topic();
    EXPECT_EQ(send_to(f, version_of(f), 3), 3);
    flow_subscribe(f, f->caller, "c", "G", "T", "*", 1);
    EXPECT_EQ(resize_to(f, GROW), 0);
    int64_t version = version_of(f);
    EXPECT_EQ(send_to(f, version, 7), 7);
    EXPECT_EQ(send_to(f, 0, 3), 0);
    EXPECT_EQ(send_to(f, version, 7), 0);
    EXPECT_EQ(send_to(f, LAYOUT_UNKEYED, 7), 7);
    EXPECT(status_of(f).merge_left_ms && !status_of(f).pause_left_ms);
    sim_run_for(f->sim, AFTER_PAUSE_MS);
    EXPECT_EQ(send_to(f, 0, 7), 7);
    EXPECT_EQ(count_before_cut(f, version - 2), 1);
    EXPECT_EQ(count_before_cut(f, version - 1), 2);
    EXPECT_EQ(count_before_cut(f, version), 5);
    EXPECT_EQ(status_of(f).open_cuts, 1);
    flow_stop(f);
}

TEST(merge, it_survives_further_changes_and_a_restart)
{
    struct flow *f = start_with_topic();
    EXPECT_EQ(resize_to(f, GROW), 0);
    EXPECT_EQ(send_to(f, 0, 3), 0);
    EXPECT_EQ(resize_to(f, SHRINK), 0);
    EXPECT_EQ(resize_to(f, "{'queues':{'a':3}}"), 0);
    flow_crash(f);
    sim_run_for(f->sim, 7000);
    EXPECT_EQ(send_to(f, version_of(f), 2), 0);
    EXPECT_EQ(send_to(f, 0, 7), 0);
    flow_restart(f);
    sim_run_for(f->sim, AFTER_PAUSE_MS);
    EXPECT_EQ(send_to(f, 0, 2), 2);
    EXPECT_EQ(count_before_cut(f, version_of(f)), 3);
    sim_process_set_clock(f->process, -60000);
    flow_crash(f);
    EXPECT_EQ(send_to(f, 0, 2), 2);
    flow_stop(f);
}

TEST(merge, it_takes_batches_and_commits_but_no_delayed_message)
{
    struct flow *f = start_with_topic();
    EXPECT_EQ(resize_to(f, GROW), 0);
    struct send_header header = flow_send_fields("T", 3);
    struct buf batch = BUF_EMPTY;
    flow_batch_add(&batch, SLICE(""), "one");
    flow_batch_add(&batch, SLICE(""), "two");
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_BATCH_MESSAGE, &header, buf_slice(&batch)).code, 0);
    buf_done(&batch);
    EXPECT_EQ(flow_send(f, "T", 2, "DELAY=1", "delayed").code, 0);
    header.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    header.properties = flow_properties("TRAN_MSG=true;PGROUP=P");
    for (int is_late = 0; is_late < 2; is_late++) {
        struct sent half = flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &header, SLICE("half"));
        struct end_transaction_header end = {.producer_group = SLICE("P"),
                                             .tran_state_table_offset = half.queue_offset,
                                             .commit_or_rollback = SYS_FLAG_TRANSACTION_COMMIT,
                                             .msg_id = SLICE("id")};
        EXPECT_OK(
            offset_id_parse(slice_text(half.msg_id), &(struct addr){0}, &end.commit_log_offset));
        if (is_late) sim_run_for(f->sim, AFTER_PAUSE_MS);
        EXPECT_EQ(flow_code(f, REQUEST_END_TRANSACTION, &end_transaction_kind, &end, "", NULL), 0);
    }
    EXPECT_EQ(count_in(f, 0), 3);
    EXPECT_EQ(count_in(f, 2), 1);
    EXPECT_EQ(count_in(f, 3), 1);
    flow_stop(f);
}

TEST(merge, a_retry_by_another_route_is_a_duplicate)
{
    struct flow *f = start_with_topic();
    flow_make_topic_with(f, "T", 4, "+dedup.window=60");
    EXPECT_EQ(resize_to(f, GROW), 0);
    for (int32_t queue_id = 3; queue_id < 8; queue_id += 4) {
        struct sent sent = flow_send(f, "T", queue_id, "UNIQ_KEY=K", "body");
        EXPECT(!sent.code && !sent.queue_id && !sent.queue_offset);
    }
    EXPECT_EQ(count_in(f, 0), 1);
    flow_stop(f);
}

TEST(merge, sends_wait_in_order_until_each_cut_is_saved)
{
    struct flow *f = start_with_topic();
    EXPECT_EQ(send_to(f, 0, 3), 3);
    sim_process_delay_work(f->process, 700);
    signed_begin(f->caller, NULL, REQUEST_RESIZE_TOPIC, "topic=T", GROW);
    EXPECT_EQ(await_code(f, flow_send_begin(f, f->caller, "T", "first"), 300), -1);
    EXPECT_EQ(await_code(f, begin_send(f, 3), 3000), 0);
    struct pulled pulled = flow_pull(f, "T", 0, 0, "*");
    EXPECT_EQ(pulled.count, 2);
    EXPECT_TEXT(pulled.messages[0].body, "first");
    sim_run_for(f->sim, status_of(f).merge_left_ms + 300);
    int32_t last = begin_send(f, 7);
    EXPECT_EQ(await_code(f, last, 200), -1);
    EXPECT_EQ(await_code(f, last, 3000), 0);
    EXPECT_EQ(count_in(f, 7), 1);
    flow_stop(f);
}

TEST(merge, it_starts_at_once_if_a_stock_producer_has_sent_lately)
{
    struct flow *f = start_with_topic();
    EXPECT_EQ(send_to(f, 0, 3), 3);
    EXPECT_EQ(resize_to(f, GROW), 0);
    EXPECT_EQ(send_to(f, version_of(f), 7), 0);
    flow_stop(f);
}

TEST(merge, a_send_with_the_newest_version_waits_for_the_cut_that_starts_it)
{
    struct flow *f = start_with_topic();
    EXPECT_EQ(resize_to(f, GROW), 0);
    int64_t version = version_of(f);
    sim_process_delay_work(f->process, 700);
    int32_t first = begin_send(f, 3);
    EXPECT_EQ(send_to(f, version, 7), 0);
    EXPECT_EQ(await_code(f, first, 0), 0);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").count, 2);
    flow_stop(f);
}

TEST(merge, a_send_waits_three_seconds_at_most)
{
    enum { TIME_IS_UP, TOPIC_IS_DELETED, BROKER_STOPS, ENDS };
    for (int end = 0; end < ENDS; end++) {
        struct flow *f = start_with_topic();
        EXPECT_EQ(resize_to(f, GROW), 0);
        sim_process_delay_work(f->process, 5000);
        int32_t held = begin_send(f, 3);
        EXPECT_EQ(await_code(f, held, 2900), -1);
        sim_process_delay_work(f->process, 0);
        if (end == TIME_IS_UP) EXPECT_EQ(await_code(f, held, 400), PAUSED);
        if (end == TOPIC_IS_DELETED) {
            signed_begin(f->caller, NULL, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL);
            EXPECT(await_code(f, held, AFTER_PAUSE_MS) >= 0);
        }
        flow_stop(f);
    }
}

TEST(merge, a_new_leader_goes_on_and_a_second_group_ends_it)
{
    struct managed *m = managed_new(2, 3, NULL);
    kinds_put_topic(m, A, "T", 4, "attributes=+message.type=FIFO");
    EXPECT_EQ(resize_to(managed_flow(m, A), "{'pauseMillis':60000,'queues':{'broker-a':8}}"), 0);
    EXPECT_EQ(send_to(managed_flow(m, A), 0, 3), 0);
    managed_fail_over(m, A);
    struct flow *f = managed_flow(m, A);
    EXPECT_EQ(send_to(f, version_of(f), 7), 0);
    EXPECT_EQ(resize_to(f, "{'queues':{'broker-a':8,'broker-b':8}}"), 0);
    EXPECT_EQ(send_under(f, 0, 3), PAUSED);
    EXPECT_EQ(send_to(f, version_of(f), 7), 7);
    EXPECT_EQ(count_before_cut(f, version_of(f)), 2);
    managed_free(m);
}

TEST(merge, a_kill_during_the_first_change_leads_to_no_pause)
{
    for (int ms = 0; ms < 8; ms++) {
        struct managed *m = managed_new(1, 1, NULL);
        kinds_put_topic(m, A, "T", 4, "attributes=+message.type=FIFO");
        struct flow *f = managed_flow(m, A);
        EXPECT_EQ(send_to(f, 0, 3), 3);
        signed_begin(f->caller, NULL, REQUEST_RESIZE_TOPIC, "topic=T",
                     "{'pauseMillis':60000,'queues':{'broker-a':8}}");
        sim_run_for(m->sim, ms);
        managed_kill(m, A);
        managed_start(m, A);
        EXPECT_EQ(send_under(managed_flow(m, A), 0, 3), 0);
        managed_free(m);
    }
}

TEST(merge, it_lasts_a_whole_pause_after_a_name_server_has_the_route)
{
    struct managed *m = managed_new(1, 1, NULL);
    struct flow *f = managed_flow(m, A);
    kinds_put_topic(m, A, "T", 4, "attributes=+message.type=FIFO");
    sim_partition(m->sim, managed_leader(m, A)->ip, MANAGED_NAMESRV_IP, 600000);
    EXPECT_EQ(resize_to(f, "{'pauseMillis':9000,'queues':{'broker-a':8}}"), 0);
    sim_run_for(m->sim, AFTER_PAUSE_MS);
    sim_heal(m->sim);
    sim_run_for(m->sim, 8000);
    EXPECT_EQ(send_to(f, 0, 3), 0);
    sim_run_for(m->sim, 45000);
    EXPECT_EQ(send_to(f, 0, 3), 3);
    managed_free(m);
}

/* --- with a second name server, which can freeze --- */

struct two_names {
    struct managed *cluster;
    struct sim_process *second;
    struct rpc_listener *listener;
};

static void confirm(void *ctx, struct call *call)
{
    (void)ctx;
    bool is_known = call->code == REQUEST_REGISTER_BROKER;
    call_reply(call, is_known ? RESPONSE_SUCCESS : RESPONSE_QUERY_NOT_FOUND, NULL, NULL, NULL,
               SLICE(""));
}

static struct flow *start_two_names(struct two_names *names, int groups)
{
    static const char *const settings[] = {
        ("namesrvAddr=" MANAGED_NAMESRV_IP ":9876;10.0.9.9:9876"), NULL};
    struct managed *m = names->cluster = managed_new(groups, 1, settings);
    struct rpc_service service = {.handle = confirm};
    struct rpc_options options = rpc_options_default();
    struct addr any = {.port = 9876};
    names->second = sim_process_new(m->sim, "10.0.9.9");
    EXPECT_OK(
        rpc_listen(sim_loop_new(names->second), &any, 0, &service, &options, &names->listener));
    sim_run_for(m->sim, 35000);
    kinds_put_topic(m, A, "T", 8, "attributes=+message.type=FIFO");
    EXPECT_EQ(send_to(managed_flow(m, A), 0, 7), 7);
    return managed_flow(m, A);
}

static void stop_two_names(struct two_names *names)
{
    sim_process_freeze(names->second, false);
    rpc_listener_close(names->listener);
    managed_free(names->cluster);
}

TEST(merge, a_silent_name_server_prolongs_it_to_three_polls_at_most)
{
    static const char *const changes[] = {"{'pauseMillis':35000,'queues':{'broker-a':12}}",
                                          "{'pauseMillis':35000,'queues':{'broker-a':3}}"};
    for (size_t i = 0; i < 2; i++) {
        struct two_names names;
        struct flow *f = start_two_names(&names, 1);
        sim_process_freeze(names.second, true);
        EXPECT_EQ(resize_to(f, changes[i]), 0);
        sim_run_for(f->sim, 100000);
        EXPECT_EQ(send_to(f, 0, 7), 0);
        sim_run_for(f->sim, 6000);
        EXPECT_EQ(send_to(f, 0, 2), 2);
        stop_two_names(&names);
    }
}

TEST(merge, it_lasts_one_more_poll_after_a_short_silence)
{
    for (int freezes = 0; freezes < 2; freezes++) {
        struct two_names names;
        struct flow *f = start_two_names(&names, 1);
        EXPECT_EQ(resize_to(f, "{'pauseMillis':35000,'queues':{'broker-a':12}}"), 0);
        sim_run_for(f->sim, 29000);
        sim_process_freeze(names.second, freezes);
        sim_run_for(f->sim, 3000);
        sim_process_freeze(names.second, false);
        sim_run_for(f->sim, freezes ? 34000 : 2000);
        EXPECT_EQ(send_to(f, 0, 7), 0);
        sim_run_for(f->sim, 2000);
        EXPECT_EQ(send_to(f, 0, 7), 7);
        stop_two_names(&names);
    }
}

TEST(merge, a_silent_name_server_also_prolongs_the_pause_across_groups)
{
    struct two_names names;
    struct flow *f = start_two_names(&names, 2);
    sim_process_freeze(names.second, true);
    EXPECT_EQ(resize_to(f, "{'pauseMillis':35000,'queues':{'broker-a':8,'broker-b':4}}"), 0);
    for (int step = 0; step < 3; step++) {
        bool is_over = step == 2;
        sim_run_for(f->sim, is_over ? 6000 : 50000);
        for (int group = 0; group < 2; group++)
            EXPECT_EQ(send_under(managed_flow(names.cluster, group), 0, 2), is_over ? 0 : PAUSED);
    }
    stop_two_names(&names);
}
