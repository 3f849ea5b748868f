/* A broker that is restored from its backup goes on as after a crash. */
#include "flow/consuming/pop_kit.h"

#include "backup/backup.h"
#include "base/log.h"
#include "broker/backup/backup.h"
#include "broker/resize/drain_state/move_journal.h"
#include "codec/body/body_backup.h"
#include "codec/body/body_bridges.h"
#include "codec/handle/message_id.h"
#include "kit/fake_object_store.h"
#include "kit/sim_clock.h"

#include <stdio.h>

enum { SETTLE_MS = 10000 };

#define KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"

static struct fake_bucket_link bucket;
static struct seal_keys keys;

static void turn_backup_on(struct flow *f)
{
    bucket = (struct fake_bucket_link){fake_bucket_new(1), .delay_ms = 30};
    flow_objects = fake_bucket_options(&bucket);
    EXPECT_OK(seal_keys_parse(SLICE(KEY), &keys));
    EXPECT_OK(fs_put_file(sim_fs_disk(f->disk), "/etc/key", SLICE(KEY)));
    EXPECT_OK(config_set(&f->config, SLICE("tieredStoreFilePath"), SLICE("/unused")));
    EXPECT_OK(config_set(&f->config, SLICE("backupKeyFile"), SLICE("/etc/key")));
    flow_restart(f);
}

static struct flow *start(bool has_backup)
{
    flow_objects = (struct object_store_options){0};
    struct flow *f = flow_start((const char *[]){"maxHashSlotNum=100", "maxIndexNum=1000", NULL});
    flow_make_topic(f, "T", 1);
    if (has_backup) turn_backup_on(f);
    return f;
}

static void stop(struct flow *f)
{
    flow_stop(f);
    fake_bucket_free(bucket.bucket);
}

static void on_restored(void *ctx, err_t e, int64_t lineage, const struct backup_point *point)
{
    EXPECT_OK(e);
    EXPECT(ctx && lineage && point->number);
}

static void begin_restore(void *ctx)
{
    struct flow *f = ctx;
    struct restore_options options = {
        .source = {sim_fs_disk(f->disk), rpc_tasks(f->loop), flow_objects, &keys, "DefaultCluster",
                   "broker-a"},
        .root = "/store",
        .takes_over = true,
        .seed = (uint64_t)bucket.bytes_put,
        .done = on_restored,
        .ctx = f,
    };
    EXPECT_OK(backup_restore(&options));
}

static void lose_disk_and_restore(struct flow *f)
{
    sim_run_for(f->sim, SETTLE_MS);
    flow_free_broker(f);
    sim_run_for(f->sim, 100);
    EXPECT_OK(fs_remove_tree(sim_fs_disk(f->disk), "/store"));
    sim_call(f->loop, begin_restore, f);
    sim_run_for(f->sim, 5000);
    EXPECT(flow_is_there(f, "/store/restored"));
    flow_restart(f);
    sim_run_for(f->sim, 1000);
}

static void expect_bodies(struct flow *f, const char *expected)
{
    struct buf text = BUF_EMPTY;
    struct pulled pulled = flow_pull(f, "T", 0, 0, "*");
    for (size_t i = 0; i < pulled.count; i++)
        buf_printf(&text, "%.*s ", SLICE_ARG(pulled.messages[i].body));
    EXPECT_TEXT(buf_slice(&text), expected);
    buf_done(&text);
}

TEST(backup, delayed_messages_come_once_across_two_restores)
{
    struct flow *f = start(true);
    flow_send(f, "T", 0, "DELAY=1", "level-1s");
    flow_send(f, "T", 0, "TIMER_DELAY_SEC=3", "timer-3s");
    flow_send(f, "T", 0, "TIMER_DELAY_SEC=13", "timer-13s");
    flow_send(f, "T", 0, "DELAY=5", "level-1m");
    flow_send(f, "T", 0, "TIMER_DELAY_SEC=70", "timer-70s");
    lose_disk_and_restore(f);
    lose_disk_and_restore(f);
    expect_bodies(f, "level-1s timer-3s timer-13s ");
    sim_run_for(f->sim, 60000);
    expect_bodies(f, "level-1s timer-3s timer-13s level-1m timer-70s ");
    stop(f);
}

TEST(backup, a_popped_message_stays_invisible_and_an_acknowledged_one_stays_away)
{
    for (int has_backup = 0; has_backup < 2; has_backup++) {
        struct flow *f = start(has_backup);
        flow_send(f, "T", 0, "", "open");
        flow_send(f, "T", 0, "", "acknowledged");
        struct popped popped = pop_once(f);
        EXPECT_EQ(pop_ack(f, "G", &popped.messages[1]), RESPONSE_SUCCESS);
        if (!has_backup) turn_backup_on(f);
        lose_disk_and_restore(f);
        EXPECT_EQ(pop_once(f).count, 0);
        sim_run_for(f->sim, 70000);
        popped = pop_once(f);
        EXPECT_EQ(popped.count, 1);
        EXPECT_TEXT(popped.messages[0].m.body, "open");
        stop(f);
    }
}

static struct sent send_half(struct flow *f, const char *key)
{
    char properties[100];
    struct send_header header = flow_send_fields("T", 0);
    snprintf(properties, sizeof properties, "TRAN_MSG=true;PGROUP=P;UNIQ_KEY=%s", key);
    header.properties = flow_properties(properties);
    header.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    header.born_timestamp = tasks_wall_ms(rpc_tasks(f->loop));
    return flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &header, slice_text(key));
}

static void commit(struct flow *f, const struct sent *half)
{
    struct end_transaction_header header = {
        .producer_group = SLICE("P"),
        .tran_state_table_offset = half->queue_offset,
        .commit_or_rollback = SYS_FLAG_TRANSACTION_COMMIT,
        .msg_id = slice_text(half->transaction_id),
    };
    EXPECT_OK(
        offset_id_parse(slice_text(half->msg_id), &(struct addr){0}, &header.commit_log_offset));
    flow_code(f, REQUEST_END_TRANSACTION, &end_transaction_kind, &header, NULL, NULL);
}

TEST(backup, a_transaction_is_committed_once_at_whatever_moment_the_backup_ends)
{
    for (int64_t ms = 0; ms <= 6000; ms += 1000) {
        struct flow *f = start(true);
        struct sent ended = send_half(f, "ended"), open = send_half(f, "open");
        sim_run_for(f->sim, SETTLE_MS);
        commit(f, &ended);
        sim_run_for(f->sim, ms);
        flow_free_broker(f);
        lose_disk_and_restore(f);
        commit(f, &ended);
        commit(f, &open);
        expect_bodies(f, "ended open ");
        stop(f);
    }
}

TEST(backup, an_idle_broker_with_a_polling_consumer_and_a_waiting_timer_uploads_nothing)
{
    struct flow *f = start(true);
    int64_t puts = 0;
    flow_send(f, "T", 0, "", "now");
    flow_send(f, "T", 0, "TIMER_DELAY_SEC=7200", "later");
    for (int i = 0; i < 40; i++) {
        if (i == 5) puts = bucket.requests[OBJECT_PUT];
        flow_pull(f, "T", 0, 1, "*");
        sim_run_for(f->sim, 5000);
    }
    EXPECT(puts > 0);
    EXPECT_EQ(bucket.requests[OBJECT_PUT], puts);
    stop(f);
}

TEST(backup, can_be_off_while_the_key_serves_the_tier)
{
    struct flow *f = start(false);
    EXPECT_OK(config_set(&f->config, SLICE("backupEnable"), SLICE("false")));
    EXPECT_OK(config_set(&f->config, SLICE("cleanResourceInterval"), SLICE("100")));
    turn_backup_on(f);
    flow_send(f, "T", 0, "", "x");
    sim_run_for(f->sim, SETTLE_MS);
    flow_restart(f);
    sim_run_for(f->sim, 3 * SETTLE_MS);
    EXPECT_EQ(fake_bucket_count(bucket.bucket, "DefaultCluster/broker-a/backup/"), 0);
    size_t last = fake_bucket_count(bucket.bucket, "") - 1;
    const char *manifest = fake_bucket_key(bucket.bucket, "", last);
    EXPECT(seal_is_encrypted(buf_slice(fake_bucket_find(bucket.bucket, manifest))));
    EXPECT(bucket.requests[OBJECT_DELETE] > 0); /* The first start's manifest. */
    stop(f);
}

static void make_points(struct flow *f, int count)
{
    for (int i = 0; i < count; i++) {
        flow_send(f, "T", 0, "", "x");
        sim_run_for(f->sim, SETTLE_MS);
    }
}

TEST(backup, points_stay_for_their_reserved_time_after_a_start_that_accepts_a_step)
{
    const int64_t hour_ms = 3600000;
    struct flow *f = start(false);
    EXPECT_OK(config_set(&f->config, SLICE("backupReservedTime"), SLICE("1")));
    turn_backup_on(f);
    sim_process_set_clock(f->process, -8 * hour_ms);
    make_points(f, 4);
    sim_step_clock(f->loop, 8 * hour_ms);
    flow_restart(f);
    int64_t deletions = bucket.requests[OBJECT_DELETE];
    make_points(f, 20);
    EXPECT_EQ(bucket.requests[OBJECT_DELETE], deletions);
    sim_process_set_clock(f->process, hour_ms);
    make_points(f, 20);
    EXPECT(bucket.requests[OBJECT_DELETE] > deletions);
    stop(f);
}

static struct backup_report ask_status(struct flow *f)
{
    struct backup_report report;
    int32_t opaque = caller_request(f->caller, REQUEST_GET_BACKUP_STATUS, NULL, NULL, SLICE(""));
    struct answer *reply = caller_reply(f->caller, opaque, SETTLE_MS);
    struct slice body = arena_copy(&f->arena, reply->frame.body);
    answer_free(reply);
    EXPECT_OK(bean_decode(&backup_report_bean, body, &f->arena, "report", &report));
    return report;
}

static void count_other_lineages(void *count, enum log_level level, const char *text)
{
    (void)level;
    *(int *)count += strstr(text, "backup.other_lineage ") != NULL;
}

TEST(backup, a_second_backup_of_the_same_name_is_reported_until_a_minute_after_its_deletion)
{
    char prefix[BACKUP_PREFIX_BYTES];
    int lines = 0;
    struct log_sink sink = {LOG_ERROR, count_other_lineages, &lines};
    struct flow *f = start(true);
    make_points(f, 1);
    struct backup_report first = ask_status(f);
    EXPECT(slice_starts(first.keys, SLICE("1:")));
    flow_free_broker(f);
    sim_run_for(f->sim, 100);
    EXPECT_OK(fs_remove_tree(sim_fs_disk(f->disk), "/store"));
    log_set_sink(&sink);
    flow_restart(f);
    sim_run_for(f->sim, 15000);
    EXPECT_EQ(lines, 0);
    sim_run_for(f->sim, 35000);
    EXPECT_EQ(lines, 1);

    snprintf(prefix, sizeof prefix, "DefaultCluster/broker-a/backup/%.*s/",
             SLICE_ARG(first.lineage));
    while (fake_bucket_count(bucket.bucket, prefix))
        fake_bucket_delete(bucket.bucket, fake_bucket_key(bucket.bucket, prefix, 0));
    sim_run_for(f->sim, 20000);
    struct backup_report report = ask_status(f);
    EXPECT(slice_eq(report.other_lineage, first.lineage) && !report.is_looking_up);
    sim_run_for(f->sim, 40000);
    EXPECT(ask_status(f).is_looking_up);
    sim_run_for(f->sim, 1000);
    EXPECT_EQ(ask_status(f).other_lineage.n, 0);
    log_set_sink(NULL);
    stop(f);
}

struct collection {
    struct broker *broker;
    struct backup_files files;
};

static void collect_tables(void *ctx)
{
    struct collection *c = ctx;
    struct backup_tables tables = {0};
    struct buf changes = BUF_EMPTY;
    EXPECT_OK(backup_tables_load(c->broker, &tables));
    backup_tables_collect(c->broker, &tables, &c->files);
    backup_files_encode(&c->files, true, &changes);
    buf_done(&changes);
}

static bool is_secret(const struct collection *c, const char *name)
{
    const struct backup_file *file = map_get(&c->files.by_name, slice_text(name));
    EXPECT(file);
    return file->is_secret;
}

TEST(backup, the_state_has_the_leases_of_the_last_run_the_timers_checkpoint_and_marked_secrets)
{
    struct timer_check check;
    struct flow *f = start(false);
    flow_send(f, "T", 0, "", "popped");
    flow_send(f, "T", 0, "TIMER_DELAY_SEC=7200", "later");
    EXPECT_EQ(pop_once(f).count, 1);
    flow_restart(f);
    flow_send(f, "T", 0, "TIMER_DELAY_SEC=7200", "later");
    sim_run_for(f->sim, 3000);
    struct collection c = {f->broker};
    sim_call(f->loop, collect_tables, &c);
    EXPECT(backup_files_get(&c.files, "config/popLeases").n > 0);
    EXPECT(is_secret(&c, "config/bridges.json") && !is_secret(&c, "config/topics.json"));
    timer_check_decode(backup_files_get(&c.files, "config/timercheck"), &check);
    EXPECT_EQ(check.master_queue_offset,
              store_max_offset(f->broker->store, SLICE("rmq_sys_wheel_timer"), 0));
    EXPECT_EQ(check.tick_ms, f->config.store.timer_tick_ms);
    backup_files_done(&c.files);
    flow_stop(f);
}

static void reset_rule(void *broker)
{
    struct slice group = SLICE(BRIDGE_RULE_GROUP_PREFIX "r");
    repeats_note_reset(broker, SLICE("T"), group, 0, 5);
    repeats_note_reset(broker, SLICE("T"), group, 0, 9);
    repeats_note_reset(broker, SLICE("T"), group, 0, -1);
}

static bool saved_identity_has(struct flow *f, const char *text)
{
    sim_run_for(f->sim, 2 * (int64_t)SETTLE_MS);
    struct slice file = sim_fs_peek(f->disk, "/store/config/backupIdentity");
    return file.n && memmem(file.p, file.n, text, strlen(text));
}

TEST(backup, the_lowest_reset_of_a_rule_is_remembered_for_an_hour_longer_than_the_points)
{
    const int64_t minute_ms = 60000;
    struct flow *f = start(false);
    EXPECT_OK(config_set(&f->config, SLICE("backupReservedTime"), SLICE("1")));
    turn_backup_on(f);
    make_points(f, 1);
    sim_call(f->loop, reset_rule, f->broker);
    sim_process_set_clock(f->process, 115 * minute_ms);
    EXPECT(saved_identity_has(f, "\"resetTo\":5,"));
    sim_process_set_clock(f->process, 125 * minute_ms);
    EXPECT(!saved_identity_has(f, "resetTo"));
    stop(f);
}

static void record_move(void *broker)
{
    EXPECT_OK(move_journal_append(broker, (struct move_entry){MOVED_MESSAGES, SLICE("broker-b")}));
}

TEST(backup, a_start_scans_the_move_journal_at_once_and_no_later_start_needs_it_again)
{
    struct flow *f = start(true);
    make_points(f, 1);
    sim_call(f->loop, record_move, f->broker);
    flow_restart(f);
    sim_run_for(f->sim, 300);
    EXPECT(!ask_status(f).is_replaying);
    EXPECT(saved_identity_has(f, "\"from\":1,\"fromStart\":false,\"name\":\"move-journal\""));
    stop(f);
}
