/* Steps of the system clock under a running broker, and a start after a run that was ahead. */
#include "base/log.h"
#include "codec/handle/message_id.h"
#include "flow/consuming/pop_kit.h"
#include "kit/sim_clock.h"

#include <inttypes.h>
#include <stdio.h>

#define HOUR_MS INT64_C(3600000)

static const int64_t steps_ms[] = {8 * HOUR_MS, -8 * HOUR_MS, 720 * HOUR_MS, -720 * HOUR_MS};

struct trial {
    struct flow *flow;
    int64_t step_ms;
    bool is_corrected;
};

static int64_t true_ms(struct flow *f)
{
    return tasks_wall_ms(rpc_tasks(f->client_loop));
}

static struct flow *start(void)
{
    static const char *const settings[] = {"mappedFileSizeCommitLog=65536",
                                           "fileReservedTime=1",
                                           "messageDelayLevel=90s",
                                           "enableLmq=true",
                                           "enableMultiDispatch=true",
                                           "liteTtlCheckInterval=60000",
                                           "minLiteTTl=0",
                                           NULL};
    struct flow *f = flow_start(settings);
    sim_fs_set_time(f->disk, true_ms(f));
    flow_make_topic(f, "T", 1);
    return f;
}

static void try_each_step(void (*run)(const struct trial *trial))
{
    for (size_t i = 0; i < 2 * (sizeof steps_ms / sizeof *steps_ms); i++) {
        struct trial trial = {start(), steps_ms[i / 2], i % 2};
        run(&trial);
        flow_stop(trial.flow);
    }
}

static void pass_85_seconds(const struct trial *trial)
{
    sim_run_for(trial->flow->sim, 75000);
    if (trial->is_corrected) sim_step_clock(trial->flow->loop, 0);
    sim_run_for(trial->flow->sim, 10000);
}

static void send_to(struct flow *f, const char *topic, const char *properties)
{
    EXPECT_EQ(flow_send(f, topic, 0, properties, "x").code, RESPONSE_SUCCESS);
}

static size_t count_stored(struct flow *f, const char *topic)
{
    return flow_pull(f, topic, 0, 0, "*").count;
}

/* Pops for 90 s, as a plain and as an ordered group. */
static void expect_pops(struct flow *f, const char *prefix, int64_t born_ms, size_t count)
{
    for (int is_ordered = 0; is_ordered < 2; is_ordered++) {
        char group[32];
        snprintf(group, sizeof group, "%s%d", prefix, is_ordered);
        struct pop_header h = pop_fields(f);
        h.consumer_group = slice_text(group);
        h.born_time = born_ms;
        h.invisible_time = 90000;
        h.order = is_ordered;
        EXPECT_EQ(pop_with(f, &h).count, count);
    }
}

static void pop_around_step(const struct trial *trial)
{
    struct flow *f = trial->flow;
    send_to(f, "T", "");
    expect_pops(f, "before", true_ms(f), 1);
    sim_step_clock(f->loop, trial->step_ms);
    expect_pops(f, "after", true_ms(f) + trial->step_ms, 1);
    pass_85_seconds(trial);
    for (size_t count = 0; count < 2; count++) {
        expect_pops(f, "before", true_ms(f), count);
        expect_pops(f, "after", true_ms(f), count);
        sim_run_for(f->sim, 8000);
    }
}

TEST(clock, invisible_times_keep_their_length_for_clients_on_either_clock)
{
    try_each_step(pop_around_step);
}

static void send_three_delayed(struct flow *f, int64_t born_ms)
{
    char at[64];
    snprintf(at, sizeof at, "TIMER_DELIVER_MS=%" PRId64, born_ms + 90000);
    const char *const delays[] = {"DELAY=1", "TIMER_DELAY_SEC=90", at};
    for (size_t i = 0; i < 3; i++) {
        struct send_header h = flow_send_fields("T", 0);
        h.born_timestamp = born_ms;
        h.properties = flow_properties(delays[i]);
        EXPECT_EQ(flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &h, SLICE("x")).code, 0);
    }
}

static void delay_around_step(const struct trial *trial)
{
    struct flow *f = trial->flow;
    send_three_delayed(f, true_ms(f));
    sim_step_clock(f->loop, trial->step_ms);
    send_three_delayed(f, true_ms(f));
    send_three_delayed(f, true_ms(f) + trial->step_ms);
    pass_85_seconds(trial);
    EXPECT_EQ(count_stored(f, "T"), 0);
    send_to(f, "T", "TIMER_DELAY_SEC=5");
    sim_run_for(f->sim, 8000);
    EXPECT_EQ(count_stored(f, "T"), 10);
}

TEST(clock, delays_keep_their_length_for_clients_on_either_clock)
{
    try_each_step(delay_around_step);
}

static void commit_after_step(const struct trial *trial)
{
    struct flow *f = trial->flow;
    struct addr host;
    struct send_header h = flow_send_fields("T", 0);
    h.properties = flow_properties("TRAN_MSG=true;PGROUP=P");
    h.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    struct sent half = flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &h, SLICE("x"));
    struct end_transaction_header end = {.producer_group = SLICE("P"),
                                         .commit_or_rollback = SYS_FLAG_TRANSACTION_COMMIT,
                                         .msg_id = slice_text(half.msg_id)};
    EXPECT_OK(offset_id_parse(end.msg_id, &host, &end.commit_log_offset));
    sim_step_clock(f->loop, trial->step_ms);
    pass_85_seconds(trial);
    EXPECT_EQ(flow_code(f, REQUEST_END_TRANSACTION, &end_transaction_kind, &end, NULL, NULL), 0);
    EXPECT_EQ(count_stored(f, "T"), 1);
}

TEST(clock, a_transaction_stays_open)
{
    try_each_step(commit_after_step);
}

static void fill_log_files(struct flow *f)
{
    static char body[40001];
    memset(body, 'x', sizeof body - 1);
    for (int i = 0; i < 4; i++)
        EXPECT_EQ(flow_send(f, "T", 0, "", body).code, 0);
}

static void clean_after_step(const struct trial *trial)
{
    struct flow *f = trial->flow;
    fill_log_files(f);
    sim_run_for(f->sim, 20000);
    sim_step_clock(f->loop, trial->step_ms);
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_EXPIRED_COMMITLOG, NULL, NULL, NULL, NULL), 0);
    pass_85_seconds(trial);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").min, 0);
    sim_process_set_clock(f->process, HOUR_MS);
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_EXPIRED_COMMITLOG, NULL, NULL, NULL, NULL), 0);
    sim_run_for(f->sim, 20000);
    EXPECT(flow_pull(f, "T", 0, 0, "*").min > 0);
}

TEST(clock, log_files_expire_by_the_time_that_has_passed)
{
    try_each_step(clean_after_step);
}

static void keep_topics_over_step(const struct trial *trial)
{
    struct flow *f = trial->flow;
    flow_make_topic_with(f, "Short", 1, "+reserve.time=1");
    flow_make_topic_with(f, "Once", 1, "+dedup.window=300");
    flow_make_topic_with(f, "Lite", 1, "+message.type=LITE,+lite.topic.expiration=30");
    send_to(f, "Short", "");
    send_to(f, "Once", "UNIQ_KEY=K");
    send_to(f, "Lite", "__LITE_TOPIC=a");
    sim_step_clock(f->loop, trial->step_ms);
    pass_85_seconds(trial);
    send_to(f, "Once", "UNIQ_KEY=K");
    EXPECT_EQ(count_stored(f, "Short"), 1);
    EXPECT_EQ(count_stored(f, "Once"), 1);
    EXPECT_EQ(count_stored(f, "%LMQ%$Lite$a"), 1);
}

TEST(clock, topic_retention_dedup_windows_and_lite_topics_do_not_end)
{
    try_each_step(keep_topics_over_step);
}

static void keep_line(void *text, enum log_level level, const char *line)
{
    (void)level;
    buf_put_text(text, line);
}

static void expect_step(struct flow *f, int64_t error_ms, int64_t followed_ms, const char *logged)
{
    struct buf text = BUF_EMPTY;
    struct log_sink sink = {LOG_WARN, keep_line, &text};
    log_set_sink(&sink);
    sim_step_clock(f->loop, error_ms);
    log_set_sink(NULL);
    buf_put_u8(&text, 0);
    EXPECT(logged ? strstr((const char *)text.p, logged) != NULL : text.n == 1);
    EXPECT_EQ(tasks_wall_ms(rpc_tasks(f->loop)) - true_ms(f), followed_ms);
    buf_done(&text);
}

TEST(clock, a_step_is_logged_once_and_followed_up_to_a_minute)
{
    struct flow *f = start();
    expect_step(f, 60001, 0, "clock.step_ignored step_ms=60001 system_ahead_ms=60001 ");
    expect_step(f, 60001, 0, NULL);
    expect_step(f, -60001, 0, "clock.step_ignored step_ms=-120002 system_ahead_ms=-60001 ");
    expect_step(f, 0, 0, "clock.stepped step_ms=60001 ");
    expect_step(f, 60000, 60000, "clock.stepped step_ms=60000 ");
    expect_step(f, 0, 0, "clock.stepped step_ms=-60000 ");
    expect_step(f, 999, 999, NULL);
    flow_stop(f);
}

TEST(clock, an_ignored_step_is_logged_again_every_hour)
{
    struct flow *f = start();
    expect_step(f, 90000, 0, "clock.step_ignored");
    sim_process_set_clock(f->process, HOUR_MS - 1);
    expect_step(f, 90000, HOUR_MS - 1, NULL);
    sim_process_set_clock(f->process, HOUR_MS);
    expect_step(f, 90000, HOUR_MS, "clock.step_ignored step_ms=0 system_ahead_ms=90000 ");
    expect_step(f, 90000, HOUR_MS, NULL);
    flow_stop(f);
}

/* The broker runs behind, and stores messages on both sides of the correction. */
static struct flow *start_behind(int64_t gap_ms)
{
    struct flow *f = start();
    sim_process_set_clock(f->process, -gap_ms);
    sim_fs_set_time(f->disk, true_ms(f) - gap_ms);
    flow_make_topic_with(f, "Own", 1, "+reserve.time=2");
    fill_log_files(f);
    send_to(f, "Own", "");
    sim_step_clock(f->loop, gap_ms);
    send_to(f, "Own", "");
    fill_log_files(f);
    return f;
}

static void expect_kept(struct flow *f, int64_t minutes, bool keeps_default, size_t own)
{
    sim_process_set_clock(f->process, minutes * 60000);
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_EXPIRED_COMMITLOG, NULL, NULL, NULL, NULL), 0);
    sim_run_for(f->sim, 25000);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").min == 0, keeps_default);
    EXPECT_EQ(count_stored(f, "Own"), own);
}

static void expect_full_retention(struct flow *f)
{
    expect_kept(f, 55, true, 2);
    expect_kept(f, 61, false, 2);
    expect_kept(f, 115, false, 2);
    expect_kept(f, 121, false, 0);
    flow_stop(f);
}

TEST(clock, a_restart_after_an_ignored_step_keeps_messages_for_their_retention)
{
    static const int64_t gaps_ms[] = {720 * HOUR_MS, HOUR_MS / 3, 87600 * HOUR_MS};
    for (size_t i = 0; i < sizeof gaps_ms / sizeof *gaps_ms; i++) {
        struct flow *f = start_behind(gaps_ms[i]);
        flow_restart(f);
        expect_kept(f, 0, true, 2);
        flow_restart(f);
        expect_full_retention(f);
    }
}

TEST(clock, the_record_of_a_step_survives_a_power_cut)
{
    struct flow *f = start_behind(720 * HOUR_MS);
    sim_run_for(f->sim, 11000);
    flow_cut_power(f);
    expect_full_retention(f);
}

TEST(clock, a_damaged_or_future_record_keeps_messages_for_one_retention)
{
    static const char *const texts[] = {"", "0\n-1\n0\n",
                                        "0\n9223372036854775807\n9223372036854775807\n"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct flow *f = start_behind(720 * HOUR_MS);
        sim_run_for(f->sim, 11000);
        EXPECT_OK(fs_put_file(sim_fs_disk(f->disk), "/store/clock-gap", slice_text(texts[i])));
        flow_restart(f);
        expect_full_retention(f);
    }
}

TEST(clock, deleting_the_record_lets_the_step_count_as_age)
{
    struct flow *f = start_behind(720 * HOUR_MS);
    flow_restart(f);
    expect_kept(f, 0, true, 2);
    EXPECT_OK(fs_remove_for_good(sim_fs_disk(f->disk), "/store/clock-gap"));
    flow_restart(f);
    expect_kept(f, 0, false, 0);
    flow_stop(f);
}

TEST(clock, the_record_goes_when_the_system_clock_returns)
{
    struct flow *f = start();
    for (int64_t hours = 1; hours >= -1; hours--) {
        sim_step_clock(f->loop, hours * HOUR_MS);
        sim_run_for(f->sim, 11000);
        EXPECT_EQ(flow_is_there(f, "/store/clock-gap"), hours > 0);
    }
    flow_stop(f);
}

static void expect_lite_topic_at(struct flow *f, int64_t minutes, size_t count)
{
    sim_process_set_clock(f->process, minutes * 60000);
    sim_run_for(f->sim, 61000);
    EXPECT_EQ(count_stored(f, "%LMQ%$Lite$a"), count);
}

static void restart_with_lite_topic(int64_t gap_minutes, bool sees_step, int64_t left_minutes)
{
    struct flow *f = start();
    flow_make_topic_with(f, "Lite", 1, "+message.type=LITE,+lite.topic.expiration=30");
    sim_process_set_clock(f->process, -gap_minutes * 60000);
    send_to(f, "Lite", "__LITE_TOPIC=a");
    if (sees_step) sim_step_clock(f->loop, gap_minutes * 60000);
    flow_restart(f);
    expect_lite_topic_at(f, left_minutes - 2, 1);
    expect_lite_topic_at(f, left_minutes, 0);
    flow_stop(f);
}

TEST(clock, a_lite_topic_counts_again_only_after_a_recorded_step_or_if_it_is_overdue)
{
    restart_with_lite_topic(20, false, 10);
    restart_with_lite_topic(20, true, 30);
    restart_with_lite_topic(480, false, 30);
}

static void restart_after_run_ahead(int64_t ahead_ms, void (*restart)(struct flow *f))
{
    struct flow *f = start();
    flow_make_topic(f, "Later", 1);
    sim_process_set_clock(f->process, ahead_ms);
    send_to(f, "T", "");
    expect_pops(f, "G", true_ms(f) + ahead_ms, 1);
    struct popped held = pop_once(f);
    for (int i = 0; i < 3; i++)
        send_to(f, "Later", "DELAY=1");
    sim_run_for(f->sim, 10000);
    restart(f);
    EXPECT_EQ(pop_ack(f, "G", &held.messages[0]), RESPONSE_SUCCESS);
    send_to(f, "Later", "DELAY=1");
    send_to(f, "Later", "TIMER_DELAY_SEC=90");
    sim_run_for(f->sim, 85000);
    expect_pops(f, "G", true_ms(f), 0);
    EXPECT_EQ(count_stored(f, "Later"), 0);
    sim_run_for(f->sim, 8000);
    expect_pops(f, "G", true_ms(f), 1);
    EXPECT_EQ(pop_once(f).count, 0);
    EXPECT_EQ(count_stored(f, "Later"), 5);
    flow_stop(f);
}

static size_t pop_in_order(struct flow *f)
{
    struct pop_header h = pop_fields(f);
    h.order = true;
    header_set(&h, pop, order);
    return pop_with(f, &h).count;
}

TEST(clock, an_ordered_pop_of_a_run_that_was_ahead_counts_from_the_restart_once)
{
    struct flow *f = start();
    sim_process_set_clock(f->process, 8 * HOUR_MS);
    send_to(f, "T", "");
    EXPECT_EQ(pop_in_order(f), 1);
    flow_restart(f);
    flow_restart(f);
    sim_run_for(f->sim, 50000);
    EXPECT_EQ(pop_in_order(f), 0);
    sim_run_for(f->sim, 15000);
    EXPECT_EQ(pop_in_order(f), 1);
    flow_stop(f);
}

TEST(clock, pops_and_delay_levels_of_a_run_that_was_ahead_count_from_the_restart)
{
    restart_after_run_ahead(8 * HOUR_MS, flow_restart);
    restart_after_run_ahead(8 * HOUR_MS, flow_crash);
    restart_after_run_ahead(720 * HOUR_MS, flow_restart);
    restart_after_run_ahead(720 * HOUR_MS, flow_crash);
}
