/* Layouts on a broker that is not managed. */
#include "broker/resize/layout/layout.h"
#include "broker/resize/layout/saved_layout.h"
#include "flow/layout/layout_kit.h"

#include <stdio.h>
#include <stdlib.h>

#define FIFO "+message.type=FIFO"

static struct flow *start_with_topic(const char *setting)
{
    struct flow *f = flow_start((const char *[]){"brokerName=a", setting, NULL});
    flow_make_topic_with(f, "T", 4, FIFO);
    return f;
}

static int32_t call(struct flow *f, int32_t code, const char *fields, const char *body)
{
    struct answer *a =
        caller_reply(f->caller, signed_begin(f->caller, NULL, code, fields, body), 5000);
    int32_t result = a->frame.code;
    answer_free(a);
    return result;
}

static int32_t send_batch(struct flow *f, int64_t version)
{
    struct send_header header = flow_send_fields("T", 0);
    struct buf batch = BUF_EMPTY;
    header_state_layout(&header, send, version);
    flow_batch_add(&batch, SLICE(""), "one");
    flow_batch_add(&batch, SLICE(""), "two");
    int32_t code = flow_send_header(f, REQUEST_SEND_BATCH_MESSAGE, &header, buf_slice(&batch)).code;
    buf_done(&batch);
    return code;
}

TEST(layout, only_the_newest_version_is_accepted)
{
    struct flow *f = start_with_topic(NULL);
    int64_t first = version_of(f);
    EXPECT_EQ(send_under(f, first, 3), 0);
    EXPECT_EQ(send_batch(f, first), 0);
    EXPECT_EQ(resize_to(f, "{'queues':{'a':2}}"), 0);
    int64_t second = version_of(f);
    EXPECT_EQ(send_under(f, first, 0), MOVED);
    EXPECT_EQ(send_batch(f, first), MOVED);
    EXPECT_EQ(send_under(f, second + 1, 0), MOVED);
    EXPECT_EQ(send_under(f, second, 3), MOVED);
    EXPECT_EQ(send_under(f, LAYOUT_UNKEYED, 3), MOVED);
    EXPECT_EQ(send_under(f, LAYOUT_UNKEYED, 1), 0);
    EXPECT_EQ(send_batch(f, second), 0);
    EXPECT_EQ(resize_to(f, "{'queues':{'a':2}}"), 0);
    flow_crash(f);
    EXPECT_EQ(version_of(f), second);
    EXPECT_EQ(count_before_cut(f, second), 3);
    flow_stop(f);
}

TEST(layout, a_plain_update_cuts_without_a_pause)
{
    struct flow *f = start_with_topic(NULL);
    int64_t first = version_of(f);
    EXPECT_EQ(send_under(f, 0, 0), 0);
    flow_make_topic_with(f, "T", 4, "+reserve.time=9");
    EXPECT_EQ(version_of(f), first);
    flow_make_topic(f, "T", 5);
    EXPECT_EQ(send_under(f, version_of(f), 4), 0);
    EXPECT_EQ(send_under(f, first, 0), MOVED);
    EXPECT_EQ(send_under(f, 0, 0), 0);
    EXPECT_EQ(count_before_cut(f, version_of(f)), 1);
    flow_stop(f);
}

/* No merge follows a layout whose queues were on other masters. */
static void resize_with_refusal(struct flow *f, const char *body)
{
    EXPECT_EQ(resize_to(f, "{'queues':{'a':0}}"), 0);
    EXPECT_EQ(resize_to(f, body), 0);
}

TEST(layout, the_pause_stops_only_sends_without_a_version_and_survives_a_restart)
{
    struct flow *f = start_with_topic(NULL);
    resize_with_refusal(f, "{'pauseMillis':9000,'queues':{'a':5}}");
    EXPECT(!status_of(f).has_unversioned_senders);
    EXPECT_EQ(send_under(f, 0, 0), 0); /* The topic had no messages. */
    EXPECT(status_of(f).has_unversioned_senders);
    resize_with_refusal(f, "{'pauseMillis':9000,'queues':{'a':6}}");
    resize_with_refusal(f, "{'queues':{'a':7}}");
    EXPECT_EQ(send_under(f, version_of(f), 6), 0);
    flow_crash(f);
    sim_run_for(f->sim, 7000);
    EXPECT_EQ(send_under(f, 0, 0), PAUSED);
    sim_run_for(f->sim, status_of(f).pause_left_ms);
    EXPECT_EQ(send_under(f, 0, 0), 0);
    resize_with_refusal(f, "{'pauseMillis':1,'queues':{'a':2}}");
    sim_run_for(f->sim, 10);
    EXPECT_EQ(send_under(f, 0, 1), 0);
    EXPECT_EQ(send_under(f, 0, 6), PAUSED);
    flow_stop(f);
}

TEST(layout, the_end_of_a_pause_is_also_saved_as_the_time_that_older_releases_read)
{
    static const char key[] = "\"pauseUntil\":";
    struct flow *f = start_with_topic(NULL);
    EXPECT_EQ(send_under(f, 0, 0), 0);
    resize_with_refusal(f, "{'pauseMillis':9000,'queues':{'a':6}}");
    sim_run_for(f->sim, 2000);
    char *saved = must_dup(sim_fs_peek(f->disk, "/store/config/topicLayouts.json"));
    EXPECT(strstr(saved, key));
    int64_t until_ms = strtoll(strstr(saved, key) + strlen(key), NULL, 10);
    int64_t left_ms = until_ms - tasks_wall_ms(rpc_tasks(f->loop));
    EXPECT(left_ms > 5000 && left_ms <= 7000);
    free(saved);
    flow_stop(f);
}

TEST(layout, a_wrong_clock_does_not_shorten_the_pause)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct flow *f = start_with_topic(NULL);
        EXPECT_EQ(send_under(f, 0, 0), 0);
        sim_process_set_clock(f->process, -60000);
        resize_with_refusal(f, "{'pauseMillis':9000,'queues':{'a':6}}");
        sim_run_for(f->sim, 4500);
        sim_process_set_clock(f->process, 0);
        if (restarts) flow_crash(f);
        sim_run_for(f->sim, 3500);
        EXPECT_EQ(send_under(f, 0, 0), PAUSED);
        sim_run_for(f->sim, 3000);
        EXPECT_EQ(send_under(f, 0, 0), 0);
        flow_crash(f);
        EXPECT_EQ(send_under(f, 0, 0), 0);
        flow_stop(f);
    }
}

TEST(layout, a_cut_counts_unsynced_messages_and_is_saved_before_the_new_version_is_accepted)
{
    struct flow *f = start_with_topic("flushDiskType=SYNC_FLUSH");
    EXPECT_EQ(send_under(f, 0, 0), 0);
    sim_process_delay_work(f->process, 500);
    flow_send_begin(f, f->caller, "T", "waits for the disk");
    signed_begin(f->caller, NULL, REQUEST_RESIZE_TOPIC, "topic=T", "{'queues':{'a':8}}");
    sim_run_for(f->sim, 100);
    EXPECT(!status_of(f).is_accepting);
    EXPECT_EQ(send_under(f, version_of(f), 0), MOVED);
    sim_process_delay_work(f->process, 0);
    sim_run_for(f->sim, 2000);
    EXPECT_EQ(send_under(f, version_of(f), 0), 0);
    EXPECT_EQ(count_before_cut(f, version_of(f)), 2);
    flow_stop(f);
}

TEST(layout, a_cut_moves_back_with_a_log_that_has_lost_its_end)
{
    struct flow *f = start_with_topic("flushIntervalCommitLog=60000");
    EXPECT_EQ(send_under(f, 0, 0), 0);
    flow_restart(f);
    for (int i = 0; i < 200; i++)
        EXPECT_EQ(send_under(f, 0, 0), 0);
    EXPECT_EQ(resize_to(f, "{'queues':{'a':8}}"), 0);
    sim_run_for(f->sim, 50);
    flow_cut_power(f);
    int64_t left = flow_pull(f, "T", 0, 0, "*").max;
    EXPECT(left < 201);
    EXPECT_EQ(send_under(f, version_of(f), 0), 0);
    flow_crash(f);
    EXPECT_EQ(count_before_cut(f, version_of(f)), left);
    flow_stop(f);
}

TEST(layout, a_topic_that_is_created_again_refuses_the_versions_of_other_lists)
{
    struct flow *f = start_with_topic("autoCreateTopicEnable=false");
    int64_t first = version_of(f);
    EXPECT_EQ(send_under(f, first, 0), 0);
    EXPECT_EQ(resize_to(f, "{'pauseMillis':9000,'queues':{'a':8}}"), 0);
    int64_t second = version_of(f);
    EXPECT_EQ(call(f, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=T", NULL), 0);
    EXPECT_EQ(send_under(f, second, 0), RESPONSE_TOPIC_NOT_EXIST);
    flow_make_topic_with(f, "T", 3, FIFO);
    EXPECT_EQ(send_under(f, first, 0), MOVED);
    EXPECT_EQ(send_under(f, 0, 0), 0);
    flow_make_topic(f, "T", 5);
    EXPECT_EQ(send_under(f, second, 0), MOVED);
    flow_stop(f);
}

TEST(layout, a_broker_with_a_slash_in_its_name_registers_none)
{
    for (int has_slash = 0; has_slash < 2; has_slash++) {
        struct flow *f = start_with_topic(has_slash ? "brokerName=east/1" : NULL);
        struct topic_config config = {.name = SLICE("T")};
        struct arena arena = SPEC_ARENA;
        layout_amend_registration(f->broker, &config, &arena);
        EXPECT_EQ(config.attributes.count, !has_slash);
        arena_done(&arena);
        flow_stop(f);
    }
}

TEST(layout, a_queue_lock_makes_a_topic_ordered_for_good)
{
    struct flow *f = flow_start((const char *[]){"brokerName=a", NULL});
    flow_make_topic(f, "T", 4);
    EXPECT_EQ(resize_to(f, "{'pauseMillis':9000,'queues':{'a':8}}"), 0);
    EXPECT_EQ(send_under(f, 0, 7), 0);
    EXPECT_EQ(version_of(f), 0);
    const char *lock =
        "{'consumerGroup':'G','clientId':'c','mqSet':[{'topic':'T','brokerName':'a','queueId':0}]}";
    EXPECT_EQ(call(f, REQUEST_LOCK_BATCH_MQ, "", lock), 0);
    flow_restart(f);
    EXPECT(version_of(f));
    flow_stop(f);
}

TEST(layout, a_resize_is_refused_at_eight_open_cuts_and_an_update_drops_the_65th)
{
    struct flow *f = start_with_topic(NULL);
    char body[64];
    EXPECT_EQ(send_under(f, 0, 0), 0);
    flow_subscribe(f, f->caller, "c", "G", "T", "*", 1);
    const char *offset = "consumerGroup=G;topic=T;queueId=0;commitOffset=0";
    EXPECT_EQ(call(f, REQUEST_UPDATE_CONSUMER_OFFSET, offset, NULL), 0);
    for (int i = 0; i <= 8; i++) {
        snprintf(body, sizeof body, "{'queues':{'a':%d}}", 5 + i);
        EXPECT_EQ(resize_to(f, body) != 0, i == 8);
    }
    EXPECT_EQ(status_of(f).unfinished_groups.count, 1);
    for (int i = 8; i < 65; i++)
        flow_make_topic(f, "T", 5 + i);
    EXPECT_EQ(status_of(f).open_cuts, 64);
    offset = "consumerGroup=G;topic=T;queueId=0;commitOffset=1";
    EXPECT_EQ(call(f, REQUEST_UPDATE_CONSUMER_OFFSET, offset, NULL), 0);
    sim_run_for(f->sim, 5000);
    EXPECT_EQ(status_of(f).open_cuts, 0);
    EXPECT_EQ(resize_to(f, body), 0);
    flow_stop(f);
}

static int32_t resize_among(struct flow *f, int groups, int queues)
{
    struct buf body = BUF_EMPTY;
    buf_printf(&body, "{'queues':{'a':%d", queues ? queues : 4);
    for (int i = 1; i < groups; i++)
        buf_printf(&body, ",'g%d':%d", i, queues);
    buf_put(&body, "}}", 3);
    int32_t code = resize_to(f, (const char *)body.p);
    buf_done(&body);
    return code;
}

TEST(layout, a_bad_resize_changes_nothing)
{
    static const char *const bodies[] = {
        "[",
        "{}",
        "{'queues':{'a':-1}}",
        "{'queues':{'a':65537}}",
        "{'queues':{'a':2,'a':3}}",
        "{'queues':{'a':2,'b':2}}",
        "{'queues':{'b':0}}",
        "{'pauseMillis':3600001,'queues':{'a':2}}",
    };
    struct flow *f = start_with_topic(NULL);
    int64_t version = version_of(f);
    for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++)
        EXPECT(resize_to(f, bodies[i]));
    EXPECT_EQ(resize_among(f, 1024, 0), 0);
    EXPECT_EQ(resize_among(f, 1025, 0), RESPONSE_INVALID_PARAMETER);
    EXPECT_EQ(resize_among(f, 17, 65536), RESPONSE_INVALID_PARAMETER);
    EXPECT_EQ(resize_to(f, "{'pauseMillis':3600000,'queues':{'a':4}}"), 0);
    const char *good = "{'queues':{'a':2}}";
    EXPECT_EQ(call(f, REQUEST_RESIZE_TOPIC, "topic=U", good), RESPONSE_TOPIC_NOT_EXIST);
    EXPECT_EQ(call(f, REQUEST_RESIZE_TOPIC, "topic=TBW102", good), RESPONSE_INVALID_PARAMETER);
    EXPECT(call(f, REQUEST_CUT_TOPIC, "", "{'topic':'T','layout':{'version':9000000000}}"));
    EXPECT_EQ(version_of(f), version);
    flow_stop(f);
}

TEST(layout, a_static_topic_is_not_resized)
{
    struct flow *f = start_with_topic(NULL);
    EXPECT_EQ(call(f, REQUEST_UPDATE_AND_CREATE_STATIC_TOPIC,
                   "topic=S;defaultTopic=TBW102;readQueueNums=1;writeQueueNums=1;perm=6;"
                   "topicFilterType=SINGLE_TAG;order=false",
                   "{'bname':'a','topic':'S','totalQueues':1,'epoch':1,"
                   "'hostedQueues':{0:[{'bname':'a','gen':0,'queueId':0,'logicOffset':0}]}}"),
              0);
    int32_t opaque =
        signed_begin(f->caller, NULL, REQUEST_RESIZE_TOPIC, "topic=S", "{'queues':{'a':2}}");
    struct answer *a = caller_reply(f->caller, opaque, 5000);
    EXPECT(a->frame.code);
    EXPECT_TEXT(a->frame.remark, "topic S is static; change it with mqadmin updateStaticTopic");
    answer_free(a);
    EXPECT_EQ(flow_send(f, "S", 0, "", "x").code, RESPONSE_SUCCESS);
    flow_stop(f);
}

TEST(layout, a_cut_covers_a_retired_queue_and_stays_open_until_that_is_consumed)
{
    struct flow *f = start_with_topic(NULL);
    EXPECT(!status_of(f).has_messages);
    flow_subscribe(f, f->caller, "c", "G", "T", "*", 1);
    EXPECT_EQ(send_under(f, 0, 3), 0);
    EXPECT_EQ(resize_to(f, "{'queues':{'a':2}}"), 0);
    EXPECT_EQ(resize_to(f, "{'queues':{'a':3}}"), 0);
    sim_run_for(f->sim, 500);
    EXPECT(status_of(f).has_messages);
    EXPECT_EQ(count_before_cut(f, version_of(f)), 1);
    EXPECT_EQ(status_of(f).open_cuts, 2);
    EXPECT_EQ(call(f, REQUEST_UPDATE_CONSUMER_OFFSET,
                   "consumerGroup=G;topic=T;queueId=3;commitOffset=1", NULL),
              0);
    sim_run_for(f->sim, 5000);
    EXPECT_EQ(status_of(f).open_cuts, 0);
    flow_stop(f);
}

TEST(layout, the_status_names_the_broadcasting_groups_only)
{
    struct flow *f = start_with_topic(NULL);
    flow_subscribe(f, f->caller, "c", "G", "T", "*", 1);
    EXPECT_EQ(call(f, REQUEST_HEART_BEAT, "",
                   "{'clientID':'c','consumerDataSet':[{'groupName':'All','messageModel':"
                   "'BROADCASTING','subscriptionDataSet':[{'topic':'T','subString':'*'}]}]}"),
              0);
    struct layout_status status = status_of(f);
    EXPECT_EQ(status.broadcasting_groups.count, 1);
    EXPECT_TEXT(status.broadcasting_groups.items[0], "All");
    flow_stop(f);
}

TEST(layout, a_registration_keeps_the_topics_own_attributes)
{
    struct flow *f = start_with_topic(NULL);
    struct pair type = {SLICE("message.type"), SLICE("FIFO")};
    struct topic_config config = {.name = SLICE("T"), .attributes = {&type, 1}};
    struct arena arena = SPEC_ARENA;
    layout_amend_registration(f->broker, &config, &arena);
    EXPECT_EQ(config.attributes.count, 2);
    EXPECT_TEXT(config.attributes.items[0].value, "FIFO");
    arena_done(&arena);
    flow_stop(f);
}

TEST(layout, a_file_with_a_number_out_of_range_is_refused)
{
    static const char *const texts[] = {
        "{'topics':[{'topic':'T'},{'topic':'U','duePauseMillis':-1}]}",
        "{'topics':[{'topic':'T','cuts':[{'version':2},{'version':2}]}]}",
        "{'topics':[{'topic':'T','cuts':[{'version':2,'ends':[-1]}]}]}",
    };
    struct arena arena = ARENA_EMPTY;
    struct saved_layouts file;
    EXPECT_OK(saved_layouts_decode(SLICE("{'topics':[{'topic':'T'}]}"), &arena, &file));
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        EXPECT_ERR(saved_layouts_decode(slice_text(texts[i]), &arena, &file), ERR_BODY);
    arena_done(&arena);
}
