/* What the previews of changes report, and what the broker logs once a change is made. */
#include "codec/body/body_loss.h"
#include "flow/consuming/classes_kit.h"
#include "flow/sending/delivery_kit.h"

#define SMALL_FILES "mappedFileSizeCommitLog=65536", "cleanResourceInterval=1000"
#define PREVIEW_TOPIC(f, ...)                                                                      \
    preview(f, REQUEST_PREVIEW_TOPIC_CHANGE, "T", (struct change_preview){__VA_ARGS__})

enum { MINUTE_MS = 60000, HOUR_MS = 3600000, CLEANED_MS = 15000 };

/* The report lives in the flow's arena. */
static struct loss_report preview(struct flow *f, int32_t code, const char *name,
                                  struct change_preview change)
{
    struct get_topic_config_header topic = {.topic = slice_text(name)};
    struct delete_group_header group = {.group_name = slice_text(name)};
    struct buf body = BUF_EMPTY;
    struct loss_report report;
    bean_encode(&change_preview_bean, &change, JSON_STRICT, &body);
    struct answer *a =
        code == REQUEST_PREVIEW_GROUP_DELETION
            ? caller_call(f->caller, code, &delete_group_kind, &group, buf_slice(&body))
            : caller_call(f->caller, code, &get_topic_config_kind, &topic, buf_slice(&body));
    EXPECT_EQ(a->frame.code, RESPONSE_SUCCESS);
    EXPECT_OK(bean_decode(&loss_report_bean, arena_copy(&f->arena, a->frame.body), &f->arena,
                          "report", &report));
    answer_free(a);
    buf_done(&body);
    return report;
}

static struct loss_report preview_attributes(struct flow *f, const char *attributes)
{
    return PREVIEW_TOPIC(f, .attributes = slice_text(attributes));
}

static struct loss_report preview_settings(struct flow *f, const char *settings)
{
    return preview(f, REQUEST_PREVIEW_BROKER_CONFIG, "",
                   (struct change_preview){.settings = slice_text(settings)});
}

/* `rows` lists "TOPIC=COUNT" or "TOPIC/GROUP=COUNT", separated by spaces. */
static void expect_rows(struct loss_report report, const char *rows)
{
    struct buf text = BUF_EMPTY;
    for (size_t i = 0; i < report.rows.count; i++) {
        const struct loss_row *row = &report.rows.items[i];
        buf_printf(&text, "%s%.*s", i ? " " : "", SLICE_ARG(row->topic));
        if (row->group.n) buf_printf(&text, "/%.*s", SLICE_ARG(row->group));
        buf_printf(&text, "=%lld", (long long)row->messages);
    }
    EXPECT_TEXT(buf_slice(&text), rows);
    buf_done(&text);
}

static void restart_later(struct flow *f, int64_t ms)
{
    flow_free_broker(f);
    sim_tune(f->sim)->start_wall_ms += ms;
    flow_restart(f);
    sim_run_for(f->sim, 200);
}

/* --- a topic --- */

TEST(change_preview, a_shorter_time_takes_the_old_messages_of_either_kind_of_queue)
{
    for (int batches = 0; batches < 2; batches++) {
        struct flow *f = flow_start(NULL);
        flow_make_topic_with(f, "T", 2, batches ? "+queue.type=BatchCQ" : "");
        for (int32_t id = 0; id < 2; id++)
            delivery_send_many(f, id, "", 2);
        restart_later(f, 2 * (int64_t)HOUR_MS);
        delivery_send_many(f, 1, "", 1);
        struct loss_report report = preview_attributes(f, "+reserve.time=1");
        expect_rows(report, "T=4");
        EXPECT_TEXT(report.shortened, "retention of T: 3d -> 1h");
        report = preview_attributes(f, "+reserve.time=100");
        expect_rows(report, "");
        EXPECT(!report.shortened.n && !report.keeps_less);
        flow_stop(f);
    }
}

TEST(change_preview, a_lower_size_limit_keeps_the_newest_messages_of_all_queues)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic_with(f, "T", 2, "+reserve.bytes=1000000,+reserve.until.consumed=true");
    delivery_send_many(f, 0, "", 40);
    delivery_send_sized(f, 1, 20000, 3);
    delivery_commit(f, "G", "T", 0, 40);
    sim_run_for(f->sim, CLEANED_MS);
    struct loss_report report = preview_attributes(f, "+reserve.bytes=40000");
    expect_rows(report, "T=41 T/G=1");
    EXPECT_TEXT(report.shortened, "retention of T: 1000000 bytes -> 40000 bytes");
    EXPECT(!preview_attributes(f, "+reserve.bytes=2000000").shortened.n);
    EXPECT_TEXT(preview_attributes(f, "-reserve.until.consumed").shortened,
                "retention of T: until consumed -> consumed or not");
    flow_stop(f);
}

TEST(change_preview, a_first_size_limit_is_counted_although_the_topic_was_never_measured)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_sized(f, 0, 20000, 3);
    flow_restart(f);
    expect_rows(preview_attributes(f, "+reserve.bytes=40000"), "T=1");
    flow_stop(f);
}

TEST(change_preview, a_deletion_counts_queues_that_are_only_read_or_only_written)
{
    struct flow *f = DELIVERY_START(2, NULL);
    delivery_send_many(f, 1, "", 3);
    for (int32_t read_queues = 1; read_queues <= 2; read_queues++) {
        delivery_set_queues(f, read_queues, 3 - read_queues);
        expect_rows(PREVIEW_TOPIC(f, .deletes_topic = true), "T=3");
    }
    flow_stop(f);
}

TEST(change_preview, a_warning_comes_only_if_the_change_adds_queues_that_nobody_reads)
{
    static const struct {
        int32_t read_queues, write_queues;
        size_t warnings;
    } cases[] = {{2, 3, 0}, {2, 4, 1}, {1, 3, 1}, {4, 4, 0}, {1, 1, 0}};
    struct flow *f = DELIVERY_START(2, NULL);
    delivery_set_queues(f, 2, 3);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct loss_report report =
            PREVIEW_TOPIC(f, .sets_read_queues = true, .read_queues = cases[i].read_queues,
                          .write_queues = cases[i].write_queues);
        EXPECT_EQ(report.notes.count, cases[i].warnings);
    }
    flow_stop(f);
}

TEST(change_preview, fewer_read_queues_are_counted_before_and_logged_after_the_change)
{
    struct flow *f = DELIVERY_START(3, NULL);
    for (int32_t id = 0; id < 3; id++)
        delivery_send_many(f, id, "", 1 << id);
    expect_rows(PREVIEW_TOPIC(f, .sets_read_queues = true, .read_queues = 1), "T=6");
    delivery_log_begin();
    delivery_set_queues(f, 2, 3);
    sim_run_for(f->sim, 1000);
    EXPECT_EQ(delivery_log_count("retention.reduced topic=\"T\" messages=4 "), 1);
    delivery_log_end();
    flow_stop(f);
}

TEST(change_preview, a_deletion_counts_delayed_messages_and_the_retries_of_each_group)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "", 1);
    for (int i = 0; i < 3; i++) {
        const char *group = i ? "H" : "G";
        struct send_back_header h = {.group = slice_text(group), .delay_level = 1};
        delivery_commit(f, group, "T", 0, 1);
        EXPECT_EQ(flow_code(f, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &h, NULL, NULL), 0);
    }
    delivery_commit(f, "G", "%RETRY%G", 0, 0);
    delivery_commit(f, "H", "%RETRY%H", 0, 0);
    delivery_send_many(f, 0, "DELAY=18", 4);
    sim_run_for(f->sim, 2000);
    struct loss_report report = PREVIEW_TOPIC(f, .deletes_topic = true);
    EXPECT_EQ(report.rows.count, 4);
    EXPECT_EQ(report.rows.items[1].messages, 4);
    for (size_t i = 2; i < 4; i++) {
        const struct loss_row *row = &report.rows.items[i];
        EXPECT_EQ(row->messages, slice_eq(row->group, SLICE("G")) ? 1 : 2);
    }
    flow_stop(f);
}

TEST(change_preview, the_slowest_class_of_a_group_counts)
{
    for (int ahead = 0; ahead < 2; ahead++) {
        struct flow *f = classes_flow_start(NULL);
        struct class_consumer consumers[] = {consumer_join(f, "x", "A:x"),
                                             consumer_join(f, "y", "A:y")};
        for (int i = 0; i < 2; i++)
            consumer_poll(&consumers[i]);
        classes_send(f, "A", 0, "z1");
        consumer_poll(&consumers[ahead]);
        classes_send(f, "A", 0, "z2");
        expect_rows(preview(f, REQUEST_PREVIEW_TOPIC_CHANGE, "A",
                            (struct change_preview){.deletes_topic = true}),
                    "A=2 A/G=2");
        for (int i = 0; i < 2; i++)
            consumer_leave(&consumers[i]);
        flow_stop(f);
    }
}

TEST(change_preview, a_count_that_exceeds_its_time_names_the_topic_as_unknown)
{
    struct flow *f = DELIVERY_START(1, NULL);
    f->stays_warm = true;
    delivery_send_many(f, 0, "", 3);
    sim_run_for(f->sim, CLEANED_MS);
    flow_evict(f);
    sim_process_delay_work(f->process, 2000);
    expect_rows(preview_attributes(f, "+reserve.time=1"), "T=-1");
    sim_process_delay_work(f->process, 0);
    sim_run_for(f->sim, 5000);
    flow_stop(f);
}

TEST(change_preview, a_longer_retention_says_what_can_come_back_and_what_is_deleted)
{
    struct flow *f = DELIVERY_START(1, SMALL_FILES);
    delivery_send_sized(f, 0, 20000, 4); /* Three fill the first file. */
    sim_fs_set_used(f->disk, 87);
    sim_run_for(f->sim, CLEANED_MS);
    sim_fs_set_used(f->disk, 0);
    sim_run_for(f->sim, 2000);
    EXPECT(text_contains(preview_settings(f, "fileReservedTime=100").restored, "; 3 older ones"));
    delivery_send_sized(f, 0, 20000, 3);
    flow_make_topic_with(f, "T", 1, "+reserve.bytes=40000");
    sim_run_for(f->sim, CLEANED_MS);
    EXPECT_TEXT(preview_attributes(f, "+reserve.bytes=-1").restored,
                "on broker-a, 2 expired messages of T can come back; 3 older ones are deleted, and "
                "only a backup from before their deletion has them");
    flow_stop(f);
}

/* --- a group, and the broker's keys --- */

TEST(change_preview, only_the_deletion_of_an_existing_group_keeps_less)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_commit(f, "G", "T", 0, 0);
    EXPECT(preview(f, REQUEST_PREVIEW_GROUP_DELETION, "G", (struct change_preview){0}).keeps_less);
    EXPECT(!preview(f, REQUEST_PREVIEW_GROUP_DELETION, "H", (struct change_preview){0}).keeps_less);
    flow_stop(f);
}

TEST(change_preview, a_reserved_time_of_zero_gets_a_warning)
{
    struct flow *f = DELIVERY_START(1, NULL);
    struct loss_report report = preview_settings(f, "fileReservedTime=0");
    EXPECT_TEXT(report.shortened, "retention of the broker: 3d -> 0h");
    EXPECT_EQ(report.notes.count, 1);
    EXPECT(slice_starts(report.notes.items[0].text, SLICE("with fileReservedTime=0,")));
    flow_stop(f);
}

TEST(change_preview, a_stricter_disk_limit_takes_messages_only_if_the_disk_is_over_it)
{
    static const struct {
        int32_t used_percent;
        const char *setting, *rows;
    } cases[] = {
        {70, "diskSpaceCleanForciblyRatio=60", "*=-1"},
        {70, "diskSpaceWarningLevelRatio=60", "*=-1"},
        {70, "diskSpaceCleanForciblyRatio=80", ""},
        {87, "cleanWaitingMessagesForcibly=true", "*=-1"},
        {87, "diskSpaceCleanForciblyRatio=86", ""},
    };
    struct flow *f = DELIVERY_START(1, SMALL_FILES);
    delivery_send_many(f, 0, "", 1);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        sim_fs_set_used(f->disk, cases[i].used_percent);
        sim_run_for(f->sim, 3000);
        expect_rows(preview_settings(f, cases[i].setting), cases[i].rows);
    }
    flow_stop(f);
}

TEST(change_preview, fewer_checks_give_up_the_transactions_that_have_had_as_many)
{
    struct flow *f = DELIVERY_START(1, "transactionCheckInterval=10000");
    delivery_send_many(f, 0, "TRAN_MSG=true;PGROUP=P", 1);
    sim_run_for(f->sim, 35000);
    delivery_send_many(f, 0, "TRAN_MSG=true;PGROUP=P", 2);
    expect_rows(preview_settings(f, "transactionCheckMax=3"), "*=1");
    expect_rows(preview_settings(f, "transactionCheckMax=4"), "");
    flow_stop(f);
}

TEST(change_preview, a_lower_minimum_for_lite_topics_takes_those_that_are_idle_for_longer)
{
    struct flow *f =
        flow_start((const char *[]){"enableLmq=true", "enableMultiDispatch=true", NULL});
    flow_make_topic_with(f, "T", 1, "+message.type=LITE,+lite.topic.expiration=1");
    delivery_send_many(f, 0, "__LITE_TOPIC=old", 1);
    restart_later(f, 4 * (int64_t)MINUTE_MS);
    delivery_send_many(f, 0, "__LITE_TOPIC=young", 2);
    restart_later(f, 3 * (int64_t)MINUTE_MS);
    expect_rows(preview_settings(f, "minLiteTTl=300000"), "T=1");
    expect_rows(preview_settings(f, "minLiteTTl=0"), "T=3");
    flow_stop(f);
}

TEST(change_preview, a_start_counts_only_if_a_key_has_changed_and_waits_for_the_disk_usage)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "", 1);
    flow_restart(f);
    sim_run_for(f->sim, 2000);
    EXPECT(!flow_is_there(f, "/store/config/retention.properties"));
    sim_fs_set_used(f->disk, 70);
    flow_free_broker(f);
    EXPECT_OK(config_set(&f->config, SLICE("diskSpaceCleanForciblyRatio"), SLICE("60")));
    delivery_log_begin();
    flow_restart(f);
    sim_run_for(f->sim, 2000);
    EXPECT_EQ(delivery_log_count("because the disk is over the new limit"), 1);
    delivery_log_end();
    flow_stop(f);
}
