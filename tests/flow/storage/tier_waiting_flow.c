/* Timers, delayed messages, transactions and pops whose log files have moved to the tier. */
#include "broker/delay/timed_move.h"
#include "broker/state.h"
#include "flow/consuming/pop_kit.h"
#include "flow/drain/drain_kit.h"
#include "flow/sending/delivery_kit.h"
#include "flow/storage/tier_kit.h"
#include "store/tier.h"

#include <stdio.h>
#include <stdlib.h>

enum { WAIT_MS = 90000, MARGIN_MS = 4000 };

static const char *const settings[] = {TIER_SETTINGS, "messageDelayLevel=90s",
                                       "serverChannelMaxIdleTimeSeconds=3600", NULL};
static const char *const rolling[] = {TIER_SETTINGS, "messageDelayLevel=90s",
                                      "timerRollWindowSlot=40", NULL};

struct waits {
    int64_t due_ms;
    struct sent open, rolled_back;
};

static int64_t now_ms(struct flow *f)
{
    return tasks_wall_ms(rpc_tasks(f->loop));
}

static struct sent send_half(struct flow *f, const char *key)
{
    char text[100];
    struct send_header half = flow_send_fields("Half", 0);
    snprintf(text, sizeof text, "TRAN_MSG=true;PGROUP=P;UNIQ_KEY=%s", key);
    half.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    half.properties = flow_properties(text);
    return flow_send_header(f, REQUEST_SEND_MESSAGE, &half, slice_text(key));
}

static struct end_transaction_header end_fields(const struct sent *sent, int32_t outcome)
{
    return (struct end_transaction_header){.producer_group = SLICE("P"),
                                           .commit_log_offset =
                                               strtoll(sent->msg_id + 16, NULL, 16),
                                           .tran_state_table_offset = sent->queue_offset,
                                           .commit_or_rollback = outcome,
                                           .msg_id = SLICE("id")};
}

static int32_t end_half(struct flow *f, const struct sent *sent, int32_t outcome)
{
    struct end_transaction_header end = end_fields(sent, outcome);
    return flow_code(f, REQUEST_END_TRANSACTION, &end_transaction_kind, &end, NULL, NULL);
}

static void send_timer(struct flow *f, int64_t due_ms, const char *property, const char *key)
{
    char text[100];
    snprintf(text, sizeof text, "TIMER_DELIVER_MS=%lld;%s=%s", (long long)due_ms, property, key);
    EXPECT_EQ(flow_send(f, "Timer", 0, text, key).code, 0);
}

/* Returns when one message of each kind waits, and only the tier has them. */
static struct waits begin_waits(struct flow *f)
{
    struct waits w = {now_ms(f) + WAIT_MS};
    send_timer(f, w.due_ms, "UNIQ_KEY", "timer");
    send_timer(f, w.due_ms, "UNIQ_KEY", "recalled");
    send_timer(f, w.due_ms, "TIMER_DEL_UNIQKEY", "recalled");
    EXPECT_EQ(flow_send(f, "Level", 0, "DELAY=1", "level").code, 0);
    w.open = send_half(f, "open");
    w.rolled_back = send_half(f, "rolled-back");
    EXPECT_EQ(end_half(f, &w.rolled_back, SYS_FLAG_TRANSACTION_ROLLBACK), 0);
    flow_send(f, "T", 0, "", "popped");
    struct pop_header pop = pop_fields(f);
    pop.invisible_time = WAIT_MS;
    EXPECT_EQ(pop_with(f, &pop).count, 1);
    tiered_push_out(f);
    return w;
}

static void expect_each_once(struct flow *f)
{
    EXPECT_TEXT(pair_bodies(f, "Timer"), "timer");
    EXPECT_TEXT(pair_bodies(f, "Level"), "level");
    EXPECT_TEXT(pair_bodies(f, "Half"), "open");
}

static void finish_waits(struct flow *f, const struct waits *w)
{
    EXPECT(end_half(f, &w->rolled_back, SYS_FLAG_TRANSACTION_COMMIT) != 0);
    EXPECT_EQ(end_half(f, &w->open, SYS_FLAG_TRANSACTION_COMMIT), 0);
    struct popped popped = pop_once(f);
    EXPECT_EQ(popped.count, 1);
    EXPECT_EQ(pop_ack(f, "G", &popped.messages[0]), 0);
    expect_each_once(f);
}

static void expect_on_time(struct flow *f, const struct waits *w)
{
    tiered_push_out(f);
    sim_run_for(f->sim, w->due_ms - MARGIN_MS - now_ms(f));
    EXPECT_EQ(pair_bodies(f, "Timer").n + pair_bodies(f, "Level").n + pop_once(f).count, 0);
    sim_run_for(f->sim, 2 * (int64_t)MARGIN_MS);
    finish_waits(f, w);
}

static struct flow *start(const char *const *keys)
{
    tiered_begin();
    return flow_start(keys);
}

static void stop(struct flow *f)
{
    flow_stop(f);
    tiered_end();
}

TEST(tier_waiting, each_kind_comes_once_and_on_time_across_crashes)
{
    for (int rolls = 0; rolls < 2; rolls++) {
        struct flow *f = start(rolls ? rolling : settings);
        struct waits w = begin_waits(f);
        flow_crash(f);
        expect_on_time(f, &w);
        tiered_push_out(f);
        flow_crash(f);
        sim_run_for(f->sim, MARGIN_MS);
        expect_each_once(f);
        stop(f);
    }
}

TEST(tier_waiting, without_the_key_index_a_tiered_transaction_commits_once)
{
    static const char *const keys[] = {TIER_SETTINGS, "messageIndexEnable=false", NULL};
    struct flow *f = start(keys);
    struct sent first = send_half(f, "first"), second = send_half(f, "second");
    tiered_push_out(f);
    f->config.store.index = true; /* The op record is then written too late for the crash. */
    flow_crash(f);
    struct end_transaction_header end = end_fields(&first, SYS_FLAG_TRANSACTION_COMMIT);
    caller_oneway(f->caller, REQUEST_END_TRANSACTION, &end_transaction_kind, &end, SLICE(""));
    sim_run_for(f->sim, 1000);
    EXPECT_TEXT(pair_bodies(f, "Half"), "first");
    EXPECT_EQ(store_max_offset(f->broker->store, SLICE("RMQ_SYS_TRANS_OP_HALF_TOPIC"), 0), 0);
    f->config.store.index = false;
    flow_crash(f);
    EXPECT_EQ(end_half(f, &first, SYS_FLAG_TRANSACTION_COMMIT), 0);
    EXPECT_TEXT(pair_bodies(f, "Half"), "first");
    tiered_push_out(f);
    EXPECT_EQ(end_half(f, &second, SYS_FLAG_TRANSACTION_COMMIT), 0);
    EXPECT_EQ(store_max_offset(f->broker->store, SLICE("Half"), 0), 2);
    stop(f);
}

TEST(tier_waiting, the_search_for_an_earlier_commit_goes_on_after_its_deadline)
{
    struct flow *f = start(settings);
    struct sent open = send_half(f, "open");
    for (int i = 0; i < 50; i++) {
        flow_send(f, "Half", 0, "KEYS=other", "x");
        tiered_push_out(f);
    }
    tiered_link.delay_ms = 600;
    flow_crash(f);
    EXPECT_EQ(end_half(f, &open, SYS_FLAG_TRANSACTION_COMMIT), 0);
    EXPECT_EQ(store_max_offset(f->broker->store, SLICE("Half"), 0), 51);
    stop(f);
}

TEST(tier_waiting, they_outlive_the_retention_and_leave_the_tier_when_they_are_done)
{
    static const char *const keys[] = {TIER_SETTINGS, "messageDelayLevel=90s",
                                       "tieredStoreFileReservedTime=0", NULL};
    struct flow *f = start(keys);
    struct waits w = begin_waits(f);
    expect_on_time(f, &w);
    sim_run_for(f->sim, WAIT_MS);
    tiered_push_out(f);
    sim_run_for(f->sim, WAIT_MS);
    EXPECT_EQ(store_tier_status(f->broker->store).segments, 0);
    stop(f);
}

TEST(tier_waiting, a_new_leader_that_never_had_their_files_delivers_them)
{
    tiered_begin();
    struct managed *m = retiring_cluster(1, 3, settings);
    struct waits w = begin_waits(managed_flow(m, A));
    for (struct managed_replica *r = m->replicas[A]; r < m->replicas[A] + m->size; r++) {
        if (r == managed_leader(m, A)) continue;
        EXPECT(!tiered_has_first_file(&r->flow));
        managed_kill_replica(r);
        sim_fs_restart(r->flow.disk);
        pair_wipe(&r->flow);
        managed_start(m, A);
    }
    managed_fail_over(m, A);
    expect_on_time(managed_flow(m, A), &w);
    managed_fail_over(m, A);
    sim_run_for(m->sim, MARGIN_MS);
    expect_each_once(managed_flow(m, A));
    managed_free(m);
    tiered_end();
}

TEST(tier_waiting, an_absent_member_of_unknown_release_holds_their_files_for_ten_minutes)
{
    tiered_begin();
    struct managed *m = retiring_cluster(1, 3, settings);
    struct managed_replica *absent = managed_leader(m, A);
    managed_kill_replica(absent);
    sim_run_for(m->sim, 30000);
    struct flow *f = managed_flow(m, A);
    send_timer(f, now_ms(f) + 3600000, "UNIQ_KEY", "timer");
    tiered_fill(f);
    sim_run_for(m->sim, WAIT_MS);
    for (struct managed_replica *r = m->replicas[A]; r < m->replicas[A] + m->size; r++)
        EXPECT(r == absent || tiered_has_first_file(&r->flow));
    sim_run_for(m->sim, 600000);
    tiered_push_out(managed_flow(m, A));
    for (struct managed_replica *r = m->replicas[A]; r < m->replicas[A] + m->size; r++)
        EXPECT(r == absent || !tiered_has_first_file(&r->flow));
    managed_free(m);
    tiered_end();
}

#define PAIR_TIER "cleanResourceInterval=500\nfileReservedTime=0\n" EVERY_HOUR "\n"

static void poll_as_0_3_0(struct flow *master)
{
    static const uint8_t body[44];
    struct slice request = slice_of(body, sizeof body);
    answer_free(caller_call(master->caller, REQUEST_GET_SLAVE_CHANGES, NULL, NULL, request));
}

static void poll_as_java(struct flow *master)
{
    caller_act_as_java(master->caller);
    EXPECT_EQ(flow_code(master, REQUEST_GET_ALL_DELAY_OFFSET, NULL, NULL, NULL, NULL), 0);
}

static void expect_hold_for(void (*poll)(struct flow *master))
{
    static const char keys[] = PAIR_TIER "serverChannelMaxIdleTimeSeconds=3600\n";
    tiered_begin();
    struct pair_world *w = pair_new();
    struct flow *master = pair_start(w, 0, keys);
    struct flow *slave = pair_start(w, 1, PAIR_TIER AS_SLAVE);
    send_timer(master, now_ms(master) + 3600000, "UNIQ_KEY", "timer");
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    poll(master);
    tiered_fill(master);
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    pair_stop(master);
    pair_start(w, 0, keys);
    sim_run_for(w->sim, 2000);
    poll(master);
    sim_run_for(w->sim, 590000);
    EXPECT(tiered_has_first_file(master) && tiered_has_first_file(slave));
    EXPECT(!tiered_finding(master, "tier_slave_too_old").n);
    sim_run_for(w->sim, 30000);
    EXPECT(!tiered_has_first_file(master) && !tiered_has_first_file(slave));
    EXPECT(!tiered_finding(master, "tier_slave_too_old").n);
    poll(master);
    sim_run_for(w->sim, MARGIN_MS);
    EXPECT(tiered_finding(master, "tier_slave_too_old").n);
    pair_free(w);
    tiered_end();
}

TEST(tier_waiting, a_slave_of_0_3_0_holds_their_files_and_is_reported_if_it_comes_late)
{
    expect_hold_for(poll_as_0_3_0);
}

TEST(tier_waiting, a_slave_of_java_holds_their_files_and_is_reported_if_it_comes_late)
{
    expect_hold_for(poll_as_java);
}

/* Moves the objects that have this text in their keys. */
static void move_objects(struct fake_bucket *from, struct fake_bucket *to, const char *text)
{
    for (size_t i = fake_bucket_count(from, ""); i--;) {
        char key[OBJECT_KEY_BYTES];
        snprintf(key, sizeof key, "%s", fake_bucket_key(from, "", i));
        if (!strstr(key, text)) continue;
        fake_bucket_put(to, key, buf_slice(fake_bucket_find(from, key)));
        fake_bucket_delete(from, key);
    }
}

static void send_both(struct flow *f, const char *body)
{
    send_timer(f, now_ms(f) + WAIT_MS, "UNIQ_KEY", body);
    EXPECT_EQ(flow_send(f, "Level", 0, "DELAY=1", body).code, 0);
}

/* One pull ends where the tier does. */
static void expect_all(struct flow *f, const char *topic, const char *bodies)
{
    struct buf all = BUF_EMPTY;
    struct pulled p = {0};
    while ((p = flow_pull(f, topic, 0, p.next, "*")).count) {
        for (size_t i = 0; i < p.count; i++)
            buf_printf(&all, "%s%.*s", all.n ? " " : "", SLICE_ARG(p.messages[i].body));
    }
    EXPECT_TEXT(buf_slice(&all), bodies);
    buf_done(&all);
}

static void expect_both(struct flow *f, const char *bodies)
{
    sim_run_for(f->sim, WAIT_MS + 5 * MARGIN_MS);
    expect_all(f, "Timer", bodies);
    expect_all(f, "Level", bodies);
}

/* A new leader rebuilds its wheel, and a restarted broker does not. */
static struct flow *interrupt(struct managed *m, struct flow *f)
{
    if (m) {
        managed_fail_over(m, A);
        return managed_flow(m, A);
    }
    flow_crash(f);
    return f;
}

static void lose_and_put_back(struct managed *m, struct flow *f)
{
    struct fake_bucket *aside = fake_bucket_new(1);
    send_both(f, "lost");
    tiered_push_out(f);
    send_both(f, "tiered");
    tiered_push_out(f);
    move_objects(tiered_link.bucket, aside, "/segments/00000000000000000000-");
    f = interrupt(m, f);
    sim_run_for(f->sim, 3 * (int64_t)MARGIN_MS);
    send_both(f, "local");
    expect_both(f, "tiered local");
    EXPECT(tiered_finding(f, "tier_corrupt").n);
    tiered_fill(f);
    sim_run_for(f->sim, MARGIN_MS);
    f = interrupt(m, f);
    expect_both(f, "tiered local");
    move_objects(aside, tiered_link.bucket, "");
    expect_both(f, "tiered local lost");
    tiered_push_out(f);
    expect_both(interrupt(m, f), "tiered local lost");
    fake_bucket_free(aside);
}

TEST(tier_waiting, a_lost_object_delays_only_its_own_messages)
{
    for (int rolls = 0; rolls < 2; rolls++) {
        struct flow *f = start(rolls ? rolling : settings);
        lose_and_put_back(NULL, f);
        stop(f);
    }
}

TEST(tier_waiting, a_new_leader_passes_a_lost_object_and_returns_to_it)
{
    tiered_begin();
    struct managed *m = retiring_cluster(1, 3, settings);
    lose_and_put_back(m, managed_flow(m, A));
    managed_free(m);
    tiered_end();
}

TEST(tier_waiting, an_outage_delays_them_but_not_local_timers)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct flow *f = start(settings);
        struct waits w = begin_waits(f);
        tiered_link.is_down = true;
        sim_run_for(f->sim, WAIT_MS);
        EXPECT_EQ(end_half(f, &w.open, SYS_FLAG_TRANSACTION_COMMIT),
                  RESPONSE_SERVICE_NOT_AVAILABLE);
        flow_send(f, "Local", 0, "TIMER_DELAY_SEC=1", "local");
        sim_run_for(f->sim, MARGIN_MS);
        EXPECT_TEXT(pair_bodies(f, "Local"), "local");
        EXPECT_EQ(pair_bodies(f, "Timer").n, 0);
        if (restarts) flow_restart(f);
        tiered_link.is_down = false;
        sim_run_for(f->sim, 40000);
        finish_waits(f, &w);
        EXPECT_TEXT(pair_bodies(f, "Local"), "local");
        stop(f);
    }
}

static int32_t recall(struct flow *f, const struct sent *sent)
{
    struct recall_header h = {.topic = SLICE("Timer"),
                              .recall_handle = slice_text(sent->recall_handle)};
    return flow_code(f, REQUEST_RECALL_MESSAGE, &recall_kind, &h, NULL, NULL);
}

TEST(tier_waiting, a_timer_that_a_drain_has_left_can_be_recalled)
{
    static const char *const keys[] = {TIER_SETTINGS, "recallMessageEnable=true", NULL};
    struct flow *f = start(keys);
    struct sent moved = flow_send(f, "Timer", 0, "TIMER_DELAY_SEC=90;UNIQ_KEY=moved", "moved");
    sim_run_for(f->sim, MARGIN_MS);
    timed_begin_move(f->broker, 1);
    timed_end_move(f->broker, 1);
    struct sent left = flow_send(f, "Timer", 0, "TIMER_DELAY_SEC=90;UNIQ_KEY=left", "left");
    tiered_push_out(f);
    tiered_link.is_down = true;
    EXPECT_EQ(recall(f, &left), RESPONSE_SYSTEM_ERROR);
    tiered_link.is_down = false;
    sim_run_for(f->sim, MARGIN_MS);
    EXPECT_EQ(recall(f, &left), RESPONSE_SUCCESS);
    EXPECT_EQ(recall(f, &moved), RESPONSE_ILLEGAL_OPERATION);
    sim_run_for(f->sim, WAIT_MS);
    EXPECT_EQ(pair_bodies(f, "Timer").n, 0);
    stop(f);
}

TEST(tier_waiting, unsaved_deliveries_hold_their_log_file_and_so_outlast_a_kill)
{
    static const char *const keys[] = {TIER_SETTINGS, "flushDelayOffsetInterval=600000",
                                       "timerFlushIntervalMs=600000", NULL};
    static const char *const waits[] = {"DELAY=1", "TIMER_DELAY_SEC=1"};
    for (int i = 0; i < 2; i++) {
        struct flow *f = start(keys);
        EXPECT_EQ(flow_send(f, "T", 0, waits[i], "x").code, 0);
        sim_run_for(f->sim, MARGIN_MS);
        tiered_fill(f);
        sim_run_for(f->sim, 5 * (int64_t)MARGIN_MS);
        struct slice saved = sim_fs_peek(f->disk, "/store/config/delayOffset.json");
        EXPECT_EQ(text_contains(saved, "\t1:1"), i == 0);
        flow_crash(f);
        sim_run_for(f->sim, MARGIN_MS);
        EXPECT_EQ(delivery_count(f, "T"), 1);
        stop(f);
    }
}

TEST(tier_waiting, a_clean_stop_while_an_object_is_lost_gives_up_none_of_its_messages)
{
    struct flow *f = start(settings);
    struct fake_bucket *aside = fake_bucket_new(1);
    EXPECT_EQ(flow_send(f, "Level", 0, "DELAY=1", "lost").code, 0);
    tiered_push_out(f);
    move_objects(tiered_link.bucket, aside, "/segments/00000000000000000000-");
    delivery_log_begin();
    for (int starts = 0; starts < 2; starts++) {
        flow_restart(f);
        sim_run_for(f->sim, WAIT_MS);
    }
    EXPECT_EQ(delivery_log_count("delay.object_lost"), 2);
    move_objects(aside, tiered_link.bucket, "");
    delivery_await(f, "Level", 1, WAIT_MS);
    EXPECT_EQ(delivery_log_count("delay.not_delivered"), 0);
    delivery_log_end();
    fake_bucket_free(aside);
    stop(f);
}

TEST(tier_waiting, an_outage_is_not_taken_for_a_lost_object)
{
    struct flow *f = start(settings);
    EXPECT_EQ(flow_send(f, "Level", 0, "DELAY=1", "x").code, 0);
    tiered_push_out(f);
    tiered_link.is_down = true;
    delivery_log_begin();
    sim_run_for(f->sim, WAIT_MS + 5 * MARGIN_MS);
    EXPECT_EQ(delivery_log_count("delay.object_lost"), 0);
    delivery_log_end();
    tiered_link.is_down = false;
    delivery_await(f, "Level", 1, WAIT_MS);
    stop(f);
}

TEST(tier_waiting, a_pop_that_needs_the_tier_fails_during_an_outage)
{
    struct flow *f = start(settings);
    flow_send(f, "T", 0, "", "x");
    tiered_push_out(f);
    tiered_link.is_down = true;
    EXPECT_EQ(pop_once(f).code, RESPONSE_SERVICE_NOT_AVAILABLE);
    stop(f);
}

TEST(tier_waiting, more_expired_pops_than_may_read_the_tier_at_once_all_return)
{
    enum { POPS = 70 };
    struct flow *f = start(settings);
    for (int i = 0; i < POPS; i++) {
        flow_send(f, "T", 0, "", "x");
        EXPECT_EQ(pop_invisible_for(f, WAIT_MS).count, 1);
    }
    tiered_push_out(f);
    tiered_link.delay_ms = 600;
    delivery_await(f, "%RETRY%G_T", POPS, WAIT_MS + MARGIN_MS);
    stop(f);
}

TEST(tier_waiting, a_shorter_local_time_takes_nothing_that_the_tier_keeps)
{
    struct flow *f = start(NULL);
    struct answer *a = caller_call(f->caller, REQUEST_PREVIEW_BROKER_CONFIG, NULL, NULL,
                                   SLICE("{\"settings\":\"fileReservedTime=1\"}"));
    EXPECT(text_contains(a->frame.body, "\"keepsLess\":false"));
    answer_free(a);
    stop(f);
}
