/* Messages that are acknowledged after a start on a shortened commit log must be delivered, though
 * the saved offsets were past the end. Each scenario also runs with a second crash right after the
 * new messages, before any periodic flush could save the corrected offsets. */
#include "flow/consuming/pop_kit.h"

#include "codec/handle/message_id.h"

enum { LOST = 3, NEW = 5, ALL_SAVED_MS = 12000, ZEROED_BYTES = 64 << 10 };
enum ending { KILLED, STOPPED, KILLED_TWICE, ENDINGS };

static struct flow *start(void)
{
    static const char *const settings[] = {"transactionCheckInterval=1000",
                                           "transactionTimeOut=1000", NULL};
    struct flow *f = flow_start(settings);
    flow_make_topic(f, "T", 1);
    flow_make_topic(f, "Other", 1);
    EXPECT_EQ(flow_send(f, "Other", 0, "", "the log is never empty").code, RESPONSE_SUCCESS);
    return f;
}

/* Returns the log offset of the first message. All bodies have the same length, so that new
 * records start exactly where lost ones did. */
static int64_t send_some(struct flow *f, int count, const char *properties, const char *body)
{
    int64_t first = -1;
    for (int i = 0; i < count; i++) {
        struct addr host;
        struct sent s = flow_send(f, "T", 0, properties, body);
        EXPECT_EQ(s.code, RESPONSE_SUCCESS);
        if (i == 0) EXPECT_OK(offset_id_parse(slice_text(s.msg_id), &host, &first));
    }
    return first;
}

static void restart_without_tail(struct flow *f, int64_t log_offset, enum ending ending)
{
    static const uint8_t zeros[ZEROED_BYTES];
    struct fs *fs = sim_fs_disk(f->disk);
    struct file *log;
    sim_run_for(f->sim, ALL_SAVED_MS);
    if (ending == STOPPED) flow_free_broker(f);
    sim_fs_warm(f->disk);
    EXPECT_OK(fs_open(fs, "/store/commitlog/00000000000000000000", FILE_WRITE, &log));
    EXPECT_OK(file_write_at(log, log_offset, zeros, sizeof zeros));
    file_close(log);
    EXPECT_OK(fs_remove(fs, "/store/checkpoint"));
    if (ending == STOPPED)
        flow_restart(f);
    else
        flow_crash(f);
}

static void send_new(struct flow *f, const char *properties, enum ending ending)
{
    send_some(f, NEW, properties, "new");
    if (ending == KILLED_TWICE) flow_crash(f);
}

static struct pulled expect_only_new(struct flow *f, int64_t from)
{
    struct pulled p = flow_pull(f, "T", 0, from, "*");
    EXPECT_EQ(p.count, NEW);
    for (size_t i = 0; i < p.count; i++)
        EXPECT_TEXT(p.messages[i].body, "new");
    return p;
}

TEST(shortened_log, new_timer_messages_come_once_and_at_their_own_time)
{
    for (enum ending ending = KILLED; ending < ENDINGS; ending++) {
        struct flow *f = start();
        restart_without_tail(f, send_some(f, LOST, "TIMER_DELAY_SEC=20", "old"), ending);
        send_new(f, "TIMER_DELAY_SEC=03", ending);
        sim_run_for(f->sim, 5000);
        expect_only_new(f, 0);
        sim_run_for(f->sim, 20000);
        expect_only_new(f, 0);
        flow_stop(f);
    }
}

TEST(shortened_log, timer_messages_before_the_cut_are_neither_lost_nor_repeated)
{
    struct flow *f = start();
    send_some(f, 1, "TIMER_DELAY_SEC=01", "delivered");
    send_some(f, NEW, "TIMER_DELAY_SEC=30", "new");
    sim_run_for(f->sim, 3000);
    restart_without_tail(f, send_some(f, LOST, "TIMER_DELAY_SEC=20", "old"), KILLED);
    sim_run_for(f->sim, 30000);
    expect_only_new(f, 1);
    flow_stop(f);
}

TEST(shortened_log, new_messages_of_a_delay_level_come)
{
    for (enum ending ending = KILLED; ending < ENDINGS; ending++) {
        struct flow *f = start();
        restart_without_tail(f, send_some(f, LOST, "DELAY=1", "old"), ending);
        send_new(f, "DELAY=1", ending);
        sim_run_for(f->sim, 3000);
        expect_only_new(f, 0);
        flow_stop(f);
    }
}

static void commit_offset(struct flow *f, const char *topic, int64_t offset)
{
    struct update_offset_header h = {
        .consumer_group = SLICE("G"), .topic = slice_text(topic), .commit_offset = offset};
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h, "", NULL),
              RESPONSE_SUCCESS);
}

TEST(shortened_log, a_group_resumes_at_the_first_new_message)
{
    for (enum ending ending = KILLED; ending < ENDINGS; ending++) {
        struct flow *f = start();
        send_some(f, 2, "", "kept");
        int64_t cut = send_some(f, LOST, "", "old");
        commit_offset(f, "T", 2 + LOST);
        commit_offset(f, "Other", 1);
        restart_without_tail(f, cut, ending);
        send_new(f, "", ending);
        expect_only_new(f, flow_offset(f, "G", "T", 0));
        EXPECT_EQ(flow_offset(f, "G", "Other", 0), 1);
        flow_stop(f);
    }
}

TEST(shortened_log, a_consumer_that_kept_its_offset_in_memory_is_sent_back)
{
    for (int has_committed = 0; has_committed < 2; has_committed++) {
        struct flow *f = start();
        send_some(f, 2, "", "kept");
        commit_offset(f, "T", 1);
        sim_run_for(f->sim, ALL_SAVED_MS);
        int64_t cut = send_some(f, LOST, "", "old");
        if (has_committed) commit_offset(f, "T", 2 + LOST);
        restart_without_tail(f, cut, KILLED);
        send_new(f, "", KILLED);
        flow_subscribe(f, f->caller, "c", "G", "T", "*", 1);
        commit_offset(f, "T", 2 + LOST);
        struct pulled moved = flow_pull(f, "T", 0, 2 + LOST, "*");
        EXPECT_EQ(moved.code, RESPONSE_PULL_OFFSET_MOVED);
        EXPECT_EQ(moved.next, has_committed ? 2 : 1);
        expect_only_new(f, 2);
        EXPECT_EQ(flow_pull(f, "T", 0, 2 + LOST, "*").code, RESPONSE_SUCCESS);
        flow_stop(f);
    }
}

TEST(shortened_log, a_pulled_offset_proves_the_loss_in_a_file_of_the_java_broker)
{
    struct flow *f = start();
    flow_free_broker(f);
    EXPECT_OK(fs_replace_file(sim_fs_disk(f->disk), "/store/config/consumerOffset.json",
                              SLICE("{\"offsetTable\":{\"T@G\":{0:3}},"
                                    "\"pullOffsetTable\":{\"T@G\":{0:3}}}")));
    flow_restart(f);
    send_new(f, "", KILLED_TWICE);
    expect_only_new(f, flow_offset(f, "G", "T", 0));
    flow_stop(f);
}

static struct popped pop_from_start(struct flow *f, bool ordered, int64_t invisible_ms)
{
    struct pop_header h = pop_fields(f);
    h.init_mode = 0;
    h.order = ordered;
    h.invisible_time = invisible_ms;
    return pop_with(f, &h);
}

static void pop_across_the_cut(bool ordered, enum ending ending)
{
    struct flow *f = start();
    int64_t cut = send_some(f, LOST, "", "old");
    struct popped p = pop_from_start(f, ordered, 600000);
    EXPECT_EQ(p.count, LOST);
    EXPECT_EQ(pop_ack(f, "G", &p.messages[0]), RESPONSE_SUCCESS);
    restart_without_tail(f, cut, ending);
    for (int i = 0; i < 50; i++)
        flow_send(f, "Other", 0, "", "the log grows past the snapshot");
    send_new(f, "", ending);
    EXPECT_EQ(pop_from_start(f, ordered, 600000).count, NEW);
    flow_stop(f);
}

TEST(shortened_log, a_popping_group_gets_all_new_messages)
{
    for (enum ending ending = KILLED; ending < ENDINGS; ending++)
        pop_across_the_cut(false, ending);
}

TEST(shortened_log, an_ordered_group_gets_all_new_messages)
{
    for (enum ending ending = KILLED; ending < ENDINGS; ending++)
        pop_across_the_cut(true, ending);
}

TEST(shortened_log, the_revive_group_does_not_skip_new_records)
{
    static const char *const revive = "rmq_sys_REVIVE_LOG_DefaultCluster";
    static const char *const group = "CID_RMQ_SYS_REVIVE_GROUP";
    struct flow *f = start();
    int64_t cut = send_some(f, LOST, "", "old"), highest = -1;
    EXPECT_EQ(pop_from_start(f, false, 2000).count, LOST);
    sim_run_for(f->sim, ALL_SAVED_MS);
    for (int32_t i = 0; i < 8; i++)
        if (flow_offset(f, group, revive, i) > highest) highest = flow_offset(f, group, revive, i);
    EXPECT(highest >= 0);
    restart_without_tail(f, cut, KILLED);
    for (int32_t i = 0; i < 8; i++)
        EXPECT(flow_offset(f, group, revive, i) < 0);
    flow_stop(f);
}

/* Returns the log offset of the half message. */
static int64_t send_half(struct flow *f, bool roll_back)
{
    struct send_header h = flow_send_fields("T", 0);
    h.properties = flow_properties("TRAN_MSG=true;PGROUP=P");
    h.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    h.born_timestamp = tasks_wall_ms(rpc_tasks(f->loop));
    struct sent s = flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &h, SLICE("half"));
    struct addr host;
    struct end_transaction_header end = {
        .producer_group = SLICE("P"),
        .tran_state_table_offset = s.queue_offset,
        .commit_or_rollback = SYS_FLAG_TRANSACTION_ROLLBACK,
        .msg_id = slice_text(s.msg_id),
    };
    EXPECT_OK(offset_id_parse(slice_text(s.msg_id), &host, &end.commit_log_offset));
    if (roll_back)
        EXPECT_EQ(flow_code(f, REQUEST_END_TRANSACTION, &end_transaction_kind, &end, "", NULL),
                  RESPONSE_SUCCESS);
    return end.commit_log_offset;
}

TEST(shortened_log, new_transactions_stay_open)
{
    for (enum ending ending = KILLED; ending < ENDINGS; ending++) {
        struct flow *f = start();
        int64_t cut = send_half(f, true);
        for (int i = 1; i < LOST; i++)
            send_half(f, true);
        restart_without_tail(f, cut, ending);
        for (int i = 0; i < NEW; i++)
            send_half(f, false);
        if (ending == KILLED_TWICE) flow_crash(f);
        sim_run_for(f->sim, 500);
        EXPECT_EQ(flow_metric(f, "rocketmq_half_messages"), NEW);
        flow_stop(f);
    }
}
