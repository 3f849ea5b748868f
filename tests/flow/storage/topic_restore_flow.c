/* `topic restore` brings one topic back into a running cluster. */
#include "flow/consuming/group_kit.h"

#include "broker/state.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "kit/fake_object_store.h"
#include "kit/sim_clock.h"

#include <stdio.h>

enum { POINT_MS = 10000, BODY_BYTES = 3000, MANY = 150 };

#define KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"

static struct fake_bucket_link bucket;

/* With `cleans`, each full log file leaves the disk at once. */
static struct team *start(int brokers, bool cleans)
{
    const char *settings[] = {
        "mappedFileSizeCommitLog=65536",
        "maxHashSlotNum=100",
        "maxIndexNum=1000",
        "serverChannelMaxIdleTimeSeconds=3600",
        "compactionScheduleInternal=1000",
        "compactionMappedFileSize=65536",
        "compactionCqMappedFileSize=46000",
        "deleteWhen=00;01;02;03;04;05;06;07;08;09;10;11;12;13;14;15;16;17;18;19;20;21;22;23",
        "cleanResourceInterval=1000",
        cleans ? "fileReservedTime=0" : NULL,
        NULL,
    };
    struct team *t = must_zero(sizeof *t);
    struct grpc_world *w = grpc_world_start(&(struct world_options){1, brokers, NULL, settings});
    t->world = w;
    bucket = (struct fake_bucket_link){fake_bucket_new(1), .delay_ms = 30};
    w->objects = fake_bucket_options(&bucket);
    for (int i = 0; i < brokers; i++) {
        struct world_broker *b = &w->brokers[i];
        world_stop_broker(w, i);
        EXPECT_OK(fs_put_file(sim_fs_disk(b->disk), "/etc/key", SLICE(KEY)));
        EXPECT_OK(config_set(&b->config, SLICE("tieredStoreFilePath"), SLICE("/unused")));
        EXPECT_OK(config_set(&b->config, SLICE("backupKeyFile"), SLICE("/etc/key")));
        world_start_broker(w, i);
    }
    world_topic(w, "T", 1, "");
    world_group(w, "{\"groupName\":\"G\"}");
    return t;
}

static void stop(struct team *t)
{
    team_stop(t);
    fake_bucket_free(bucket.bucket);
}

static int32_t call(struct team *t, int broker, int32_t code, const struct header_kind *kind,
                    const void *header)
{
    static const char body[BODY_BYTES] = "body";
    struct answer *a = caller_call(t->world->brokers[broker].caller, code, kind, header,
                                   slice_of(body, sizeof body));
    code = a->frame.code;
    answer_free(a);
    return code;
}

/* Sends the messages [first, end), whose unique ids are their numbers. */
static void send_range(struct team *t, int broker, const char *topic, int first, int end,
                       const char *more)
{
    for (int i = first; i < end; i++) {
        char properties[128];
        snprintf(properties, sizeof properties, "UNIQ_KEY\1%d\2KEYS\1k%d\2%s", i, i, more);
        struct send_header h = {.producer_group = SLICE("P"),
                                .topic = slice_text(topic),
                                .default_topic = SLICE("none"),
                                .born_timestamp = i,
                                .sys_flag =
                                    strstr(more, "TRAN_MSG") ? SYS_FLAG_TRANSACTION_PREPARED : 0,
                                .properties = slice_text(properties)};
        EXPECT_EQ(call(t, broker, REQUEST_SEND_MESSAGE, &send_kind, &h), 0);
    }
}

static void expect_range(struct team *t, int broker, const char *topic, int first, int end)
{
    struct message m;
    for (int32_t i = first, id; i < end; i++) {
        EXPECT(world_pull(t->world, broker, topic, 0, i - first, &m));
        EXPECT(slice_to_i32(properties_get(m.properties, SLICE("UNIQ_KEY")), &id));
        EXPECT_EQ(id, i);
    }
    EXPECT(!world_pull(t->world, broker, topic, 0, end - first, &m));
}

static void delete_topic(struct team *t)
{
    sim_run_for(t->world->sim, POINT_MS);
    team_admin(t, "topic delete T --yes", ADMIN_FINE, "");
    sim_run_for(t->world->sim, POINT_MS);
}

static struct world_received receive(struct team *t, const char *topic, int32_t count)
{
    struct v2_receive_message_request q = world_receive_request(t->world, "G", topic);
    world_consumer(t->world, topic, "G", topic);
    q.batch_size = count;
    return world_receive(t->world, topic, &q);
}

TEST(topic_restore, reads_tier_and_log_of_each_group_and_leaves_an_earlier_topic_out)
{
    for (int cleans = 0; cleans < 2; cleans++) {
        struct team *t = start(2, cleans);
        send_range(t, 0, "T", 1000, 1030, "");
        delete_topic(t);
        world_topic(t->world, "T", 1, "+reserve.time=99");
        send_range(t, 0, "T", 0, MANY, "");
        send_range(t, 1, "T", 5, 9, "");
        team_admin(t, "topic restore T", ADMIN_FAILED, "--as");
        delete_topic(t);
        team_admin(t, "topic restore Other", ADMIN_FAILED, "has no topic");
        team_admin(t, "topic restore T --time=-1s", ADMIN_FAILED, "at that time");
        team_admin(t, "topic restore T --time=-1d", ADMIN_FAILED, "does not reach back");
        team_admin(t, "topic restore T", ADMIN_FINE, "An earlier topic");
        send_range(t, 0, "T", MANY, MANY + 1, "");
        expect_range(t, 0, "T", 0, MANY + 1);
        expect_range(t, 1, "T", 5, 9);
        team_admin(t, "topic describe T --json", ADMIN_FINE, "reserve.time");
        EXPECT(!strstr(t->output, "restoring"));
        world_stop_broker(t->world, 1);
        sim_run_for(t->world->sim, 500); /* The name server learns of it. */
        team_admin(t, "topic restore T --as U", ADMIN_FAILED, "broker-b");
        team_admin(t, "topic restore T --as U --from-broker broker-b", ADMIN_FINE, "broker-a");
        expect_range(t, 0, "U", 5, 9);
        stop(t);
    }
}

TEST(topic_restore, translates_the_offsets_of_a_compacted_topic)
{
    struct team *t = start(1, true);
    struct update_offset_header h = {
        .consumer_group = SLICE("G"), .topic = SLICE("C"), .commit_offset = 57};
    world_topic(t->world, "C", 1, "+cleanup.policy=COMPACTION");
    /* The first key stays, so the replaced values leave a hole in the middle. */
    send_range(t, 0, "C", 0, 51, "");
    send_range(t, 0, "C", 1, MANY, "");
    EXPECT_EQ(call(t, 0, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h), 0);
    world_group(t->world, "{\"groupName\":\"H\"}");
    h.consumer_group = SLICE("H");
    h.commit_offset = 30;
    EXPECT_EQ(call(t, 0, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h), 0);
    sim_run_for(t->world->sim, 30000);
    /* The next run of the backup uploads only what the compaction has left. */
    world_stop_broker(t->world, 0);
    world_start_broker(t->world, 0);
    send_range(t, 0, "T", 0, 50, "");
    sim_run_for(t->world->sim, 30000);
    team_admin(t, "topic restore C --as D", ADMIN_FINE, " 150 0 2 0");
    EXPECT_EQ(offsets_query(t->world->brokers[0].broker->offsets, SLICE("D"), SLICE("H"), 0), 1);
    expect_range(t, 0, "D", 0, MANY);
    EXPECT_TEXT(receive(t, "D", 1).messages[0]->system_properties->message_id, "7");
    stop(t);
}

TEST(topic_restore, delivers_an_unacknowledged_pop_again_also_after_it_became_a_retry)
{
    struct team *t = start(1, false);
    send_range(t, 0, "T", 0, 3, "");
    team_admin(t, "group reset-offset G T --to beginning --yes", ADMIN_FINE, "");
    struct world_received got = receive(t, "T", 3);
    EXPECT_EQ(got.count, 3);
    for (int i = 0; i < 2; i++)
        EXPECT_EQ(world_ack(t->world, "T", "G", got.messages[i]), V2_CODE_OK);
    sim_run_for(t->world->sim, 6000);
    team_admin(t, "topic restore T --as U", ADMIN_FINE, " 3 0 1 0");
    sim_run_for(t->world->sim, 80000);
    team_admin(t, "topic restore T --as V", ADMIN_FINE, " 3 1 1 0");
    for (int i = 0; i < 2; i++) {
        got = receive(t, i ? "V" : "U", 3);
        EXPECT_EQ(got.count, 1);
        EXPECT_TEXT(got.messages[0]->system_properties->message_id, "2");
    }
    stop(t);
}

static int restart_ms;

static void restart(struct team *t, int ms)
{
    if (ms != restart_ms) return;
    world_stop_broker(t->world, 0);
    world_start_broker(t->world, 0);
}

TEST(topic_restore, continues_after_a_restart_at_any_moment_and_delivers_delayed_messages_once)
{
    struct send_header h = {
        .producer_group = SLICE("P"), .topic = SLICE("T"), .default_topic = SLICE("none")};
    int resumed = 0;
    for (restart_ms = 0;; restart_ms += 100) {
        struct team *t = start(1, restart_ms % 200);
        send_range(t, 0, "T", MANY + 1, MANY + 2, "TIMER_DELAY_SEC\00115");
        send_range(t, 0, "T", 0, MANY, "");
        send_range(t, 0, "T", MANY, MANY + 1, "TIMER_DELAY_SEC\0011");
        send_range(t, 0, "T", MANY + 2, MANY + 3, "DELAY\0015");
        delete_topic(t);
        t->meanwhile = restart;
        bool is_done = team_run(t, "topic restore T") == ADMIN_FINE;
        t->meanwhile = NULL;
        if (!is_done) {
            EXPECT(call(t, 0, REQUEST_SEND_MESSAGE, &send_kind, &h));
            sim_run_for(t->world->sim, 5000);
            team_admin(t, "topic restore T --json", ADMIN_FINE, "\"messages\":151,\"waiting\":2");
            resumed += strstr(t->output, "\"resumed\":true") != NULL;
        }
        sim_run_for(t->world->sim, 2000);
        expect_range(t, 0, "T", 0, MANY + 2);
        sim_run_for(t->world->sim, 45000);
        expect_range(t, 0, "T", 0, MANY + 3);
        stop(t);
        if (is_done && resumed) break;
        EXPECT(restart_ms < 5000);
    }
    EXPECT(resumed > 3);
}

TEST(topic_restore, leaves_out_a_recalled_message_and_the_timers_of_an_earlier_topic)
{
    struct team *t = start(1, false);
    send_range(t, 0, "T", 0, 1, "TIMER_DELAY_SEC\00160");
    delete_topic(t);
    world_topic(t->world, "T", 1, "");
    send_range(t, 0, "T", 1, 3, "TIMER_DELAY_SEC\00160");
    sim_run_for(t->world->sim, 2000);
    team_admin(t, "timer cancel T 1 --yes", ADMIN_FINE, "");
    delete_topic(t);
    team_admin(t, "topic restore T", ADMIN_FINE, " 0 1 0 0");
    sim_run_for(t->world->sim, 60000);
    expect_range(t, 0, "T", 2, 3);
    stop(t);
}

static void configure(struct team *t, const char *key, const char *value)
{
    EXPECT_OK(config_set(&t->world->brokers[0].config, slice_text(key), slice_text(value)));
    restart(t, restart_ms);
}

static void commit(struct team *t, const char *group, const char *topic, int64_t offset)
{
    struct update_offset_header h = {
        .consumer_group = slice_text(group), .topic = slice_text(topic), .commit_offset = offset};
    EXPECT_EQ(call(t, 0, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h), 0);
}

static struct message pull(struct team *t, const char *topic, int64_t offset, const char *id)
{
    struct message m;
    EXPECT(world_pull(t->world, 0, topic, 0, offset, &m));
    EXPECT_TEXT(properties_get(m.properties, SLICE("UNIQ_KEY")), id);
    return m;
}

static void send_back(struct team *t, const char *group, int64_t offset, int32_t level)
{
    struct message m;
    EXPECT(world_pull(t->world, 0, "T", 0, offset, &m));
    struct send_back_header h = {
        .group = slice_text(group), .offset = m.log_offset, .delay_level = level};
    EXPECT_EQ(call(t, 0, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &h), 0);
}

/* With `cleans`, this moves all earlier records that nothing holds to the tier. */
static void fill_log(struct team *t)
{
    world_topic(t->world, "Filler", 1, "");
    send_range(t, 0, "Filler", 0, 50, "");
    sim_run_for(t->world->sim, 2 * (int64_t)POINT_MS);
}

static void restart_and_expect_backup(struct team *t, int result, const char *text)
{
    world_stop_broker(t->world, 0);
    world_start_broker(t->world, 0);
    sim_run_for(t->world->sim, 2 * (int64_t)POINT_MS);
    team_admin(t, "backup status", result, text);
}

TEST(backup_status, fails_after_restarts_until_a_corrupt_object_of_the_tier_is_put_back)
{
    struct team *t = start(1, true);
    const char *key = "";
    fill_log(t);
    for (size_t i = 0; !strstr(key, "/data-0"); i++)
        key = fake_bucket_key(bucket.bucket, "", i);
    struct buf *object = fake_bucket_find(bucket.bucket, key);
    uint8_t *byte = &object->p[object->n - 1];
    *byte ^= 1;
    team_admin(t, "backup verify", ADMIN_FAILED, "data-0");
    for (int i = 0; i < 2; i++)
        restart_and_expect_backup(t, ADMIN_FAILED, "data-0 is corrupt");
    *byte ^= 1;
    restart_and_expect_backup(t, ADMIN_FINE, " ok ");
    stop(t);
}

TEST(topic_restore, brings_back_the_unconsumed_push_retries_of_each_group_and_counts_dead_letters)
{
    for (int cleans = 0; cleans < 2; cleans++) {
        struct team *t = start(1, cleans);
        world_group(t->world, "{\"groupName\":\"H\"}");
        send_range(t, 0, "T", 0, 4, "");
        commit(t, "G", "T", 4);
        send_back(t, "G", 0, 1);
        send_back(t, "G", 1, 1);
        send_back(t, "G", 2, 6);
        send_back(t, "H", 2, 6);
        send_back(t, "G", 3, -1);
        fill_log(t);
        commit(t, "G", "%RETRY%G", 1);
        sim_run_for(t->world->sim, POINT_MS);
        team_admin(t, "topic restore T --as U", ADMIN_FINE, "push retries 3");
        delete_topic(t);
        team_admin(t, "topic restore T", ADMIN_FINE, " 4 3 1 0");
        team_expect(t, "dead letters 1");
        sim_run_for(t->world->sim, 90000);
        EXPECT_EQ(pull(t, "%RETRY%G", 2, "1").reconsume_times, 1);
        EXPECT_TEXT(properties_get(pull(t, "%RETRY%G", 3, "2").properties, SLICE("RETRY_TOPIC")),
                    "T");
        expect_range(t, 0, "%RETRY%H", 2, 3);
        expect_range(t, 0, "%DLQ%G", 3, 4);
        stop(t);
    }
}

TEST(topic_restore, finds_the_tiered_failures_of_a_group_without_an_offset)
{
    struct team *t = start(1, true);
    send_range(t, 0, "T", 0, 2, "");
    send_back(t, "G", 0, 1);
    send_back(t, "G", 1, -1);
    sim_run_for(t->world->sim, POINT_MS);
    for (int i = 0; i < 3; i++)
        fill_log(t);
    team_admin(t, "topic restore T --as U", ADMIN_FINE, "push retries 1");
    delete_topic(t);
    team_admin(t, "topic restore T", ADMIN_FINE, " 2 1 0 0");
    team_expect(t, "dead letters 1");
    EXPECT_EQ(pull(t, "%RETRY%G", 1, "0").reconsume_times, 1);
    stop(t);
}

TEST(topic_restore, refuses_a_target_that_already_has_the_waiting_messages)
{
    struct team *t = start(2, false);
    send_range(t, 0, "T", 0, 2, "TIMER_DELAY_SEC\00190");
    sim_run_for(t->world->sim, POINT_MS);
    team_admin(t, "topic restore T --time=-1s", ADMIN_FAILED, "would come twice");
    for (int i = 0; i < 2; i++) {
        delete_topic(t);
        world_topic(t->world, "T", 1, "");
        team_admin(t, "topic restore T", ADMIN_FINE, " 0 2 0 0");
        team_admin(t, "topic restore T", ADMIN_FAILED, "has messages");
    }
    restart(t, restart_ms);
    sim_run_for(t->world->sim, POINT_MS);
    team_admin(t, "topic restore T", ADMIN_FAILED, "has messages");
    team_admin(t, "topic restore T --as U", ADMIN_FINE, " 0 2 0 0");
    team_admin(t, "topic restore T --as U", ADMIN_FAILED, "has messages");
    sim_run_for(t->world->sim, 60000);
    expect_range(t, 0, "T", 0, 2);
    expect_range(t, 0, "U", 0, 2);
    stop(t);
}

static void end_transaction(struct team *t, int64_t offset, const char *id, int32_t outcome)
{
    struct end_transaction_header h = {
        .commit_log_offset = pull(t, "RMQ_SYS_TRANS_HALF_TOPIC", offset, id).log_offset,
        .commit_or_rollback = outcome,
        .msg_id = slice_text(id),
        .producer_group = SLICE("P"),
        .tran_state_table_offset = offset,
    };
    EXPECT_EQ(call(t, 0, REQUEST_END_TRANSACTION, &end_transaction_kind, &h), 0);
}

TEST(topic_restore, reopens_only_the_open_transactions)
{
    for (int cleans = 0; cleans < 2; cleans++) {
        struct team *t = start(1, cleans);
        configure(t, "transactionCheckInterval", "600000");
        configure(t, "transactionOpBatchInterval", cleans ? "1000" : "600000");
        send_range(t, 0, "T", 1, 3, "TRAN_MSG\1true\2PGROUP\1P");
        send_range(t, 0, "T", 0, 1, "TRAN_MSG\1true\2PGROUP\1P");
        end_transaction(t, 1, "2", SYS_FLAG_TRANSACTION_ROLLBACK);
        end_transaction(t, 2, "0", SYS_FLAG_TRANSACTION_COMMIT);
        fill_log(t);
        delete_topic(t);
        team_admin(t, "topic restore T --as U", ADMIN_FINE, " 1 1 0 0");
        expect_range(t, 0, "U", 0, 1);
        end_transaction(t, 3, "1", SYS_FLAG_TRANSACTION_COMMIT);
        expect_range(t, 0, "U", 0, 2);
        stop(t);
    }
}

static void expect_lite_pop(struct team *t, const char *id)
{
    struct world_broker *b = &t->world->brokers[0];
    struct pop_lite_header h = {.client_id = SLICE("c"),
                                .consumer_group = SLICE("L"),
                                .topic = SLICE("T"),
                                .max_msg_num = 1,
                                .invisible_time = 10000,
                                .born_time = tasks_wall_ms(rpc_tasks(b->loop))};
    struct message m;
    answer_free(
        caller_call(b->caller, REQUEST_LITE_SUBSCRIPTION_CTL, NULL, NULL,
                    SLICE("{\"subscriptionSet\":[{\"action\":\"COMPLETE_ADD\",\"clientId\":\"c\","
                          "\"group\":\"L\",\"topic\":\"T\",\"liteTopicSet\":[\"a\"]}]}")));
    struct answer *a =
        caller_call(b->caller, REQUEST_POP_LITE_MESSAGE, &pop_lite_kind, &h, SLICE(""));
    EXPECT_EQ(record_read(a->frame.body, &m), RECORD_WHOLE);
    EXPECT_TEXT(properties_get(m.properties, SLICE("UNIQ_KEY")), id);
    answer_free(a);
}

TEST(topic_restore, brings_back_lite_topics_with_their_offsets)
{
    struct team *t = start(1, false);
    configure(t, "enableLmq", "true");
    configure(t, "enableMultiDispatch", "true");
    send_range(t, 0, "T", 9, 10, "INNER_MULTI_DISPATCH\1%LMQ%other");
    world_topic(t->world, "T", 1, "+message.type=LITE");
    world_group(t->world, "{\"groupName\":\"L\",\"attributes\":{\"+lite.bind.topic\":\"T\"}}");
    send_range(t, 0, "T", 5, 7, "__LITE_TOPIC\1b");
    send_range(t, 0, "T", 0, 3, "__LITE_TOPIC\1a");
    commit(t, "L", "%LMQ%$T$a", 2);
    commit(t, "G", "T", 1);
    delete_topic(t);
    team_admin(t, "topic restore T --as U", ADMIN_FINE, "light queue entries 1");
    expect_range(t, 0, "%LMQ%$U$b", 5, 7);
    team_admin(t, "topic restore T", ADMIN_FINE, " 6 0 2 0");
    expect_lite_pop(t, "2");
    stop(t);
}

static void send_late(struct team *t, int ms)
{
    if (ms == 100) send_range(t, 0, "T", 7, 8, "");
}

TEST(topic_restore, fills_an_empty_target_and_leaves_one_with_messages_open)
{
    struct team *t = start(2, false);
    char line[128];
    sim_run_for(t->world->sim, POINT_MS);
    team_admin(t, "topic restore T", ADMIN_FAILED, "from before a deletion");
    send_range(t, 0, "T", 0, 3, "");
    send_range(t, 1, "T", 3, 5, "");
    delete_topic(t);
    world_topic_at(t->world, 0, "T", 4, "");
    world_topic(t->world, "C", 1, "+cleanup.policy=COMPACTION");
    sim_run_for(t->world->sim, POINT_MS);
    team_admin(t, "topic restore T --as C", ADMIN_FAILED, "another cleanup.policy");
    team_admin(t, "topic restore T", ADMIN_FINE, "");
    expect_range(t, 0, "T", 0, 3);
    expect_range(t, 1, "T", 3, 5);

    delete_topic(t);
    world_topic(t->world, "T", 1, "");
    t->meanwhile = send_late;
    team_admin(t, "topic restore T", ADMIN_FAILED, "has messages");
    t->meanwhile = NULL;
    EXPECT_EQ(sscanf(strstr(t->output, "'skylark"), "'skylark admin %127[^']", line), 1);
    send_range(t, 0, "T", 8, 9, "");
    expect_range(t, 0, "T", 7, 9);
    team_admin(t, line, ADMIN_FINE, "");
    expect_range(t, 1, "T-restored", 3, 5);
    team_admin(t, "topic restore T", ADMIN_FAILED, "--as T-restored-2'");
    team_admin(t, line, ADMIN_FAILED, "--as T-restored-2'");
    stop(t);
}

TEST(topic_restore, reads_the_log_beyond_the_point_up_to_the_deletion)
{
    for (int variant = 0; variant < 4; variant++) {
        struct team *t = start(2, variant & 1);
        char line[128];
        send_range(t, 0, "T", 0, 20, "");
        sim_run_for(t->world->sim, POINT_MS);
        long long earlier_ms = tasks_wall_ms(rpc_tasks(t->world->brokers[0].loop)) - 3000;
        send_range(t, 0, "T", 20, 50, "");
        send_range(t, 0, "T", 50, 51, "TIMER_DELAY_SEC\00160");
        send_range(t, 1, "T", 0, 2, "");
        team_admin(t, "topic delete T --yes", ADMIN_FINE, "");
        world_topic(t->world, "T", 1, "");
        send_range(t, 1, "T", 100, 105, "");
        if (variant & 2) sim_run_for(t->world->sim, POINT_MS);
        team_admin(t, "topic restore T", ADMIN_FAILED, "has messages");
        EXPECT_EQ(sscanf(strstr(t->output, "'skylark"), "'skylark admin %127[^']", line), 1);
        team_admin(t, line, ADMIN_FINE, " 50 1 0 0");
        snprintf(line, sizeof line, "topic restore T --as U --time %lld", earlier_ms);
        team_admin(t, line, ADMIN_FINE, " 20 0 0 0");
        sim_run_for(t->world->sim, 60000);
        expect_range(t, 0, "T-restored", 0, 51);
        expect_range(t, 1, "T-restored", 0, 2);
        stop(t);
    }
}

static bool refuse_uploads(void *ctx, const struct object_call *call)
{
    (void)ctx;
    return call->method != OBJECT_PUT;
}

TEST(topic_restore, says_so_until_the_backup_has_reached_the_deletion)
{
    struct team *t = start(1, false);
    send_range(t, 0, "T", 0, 20, "");
    sim_run_for(t->world->sim, POINT_MS);
    bucket.admits = refuse_uploads;
    send_range(t, 0, "T", 20, 25, "");
    team_admin(t, "topic delete T --yes", ADMIN_FINE, "");
    team_admin(t, "topic restore T", ADMIN_FAILED, "may lack messages");
    expect_range(t, 0, "T", 0, 20);
    team_admin(t, "topic restore T", ADMIN_FAILED, "has messages");
    bucket.admits = NULL;
    sim_run_for(t->world->sim, 60000);
    char line[128];
    EXPECT_EQ(sscanf(strstr(t->output, "'skylark"), "'skylark admin %127[^']", line), 1);
    team_admin(t, line, ADMIN_FINE, "");
    expect_range(t, 0, "T-restored", 0, 25);
    stop(t);
}

TEST(topic_restore, says_so_if_the_last_messages_do_not_fit_the_point)
{
    struct team *t = start(1, false);
    sim_run_for(t->world->sim, POINT_MS + 300); /* Both deletions precede the next point. */
    for (int i = 0; i < 2; i++) {
        if (i) team_admin(t, "topic create T --queues 1", ADMIN_FINE, "");
        send_range(t, 0, "T", 10 * i, 12 * i + 2, "");
        team_admin(t, "topic delete T --yes", ADMIN_FINE, "");
    }
    team_admin(t, "topic restore T", ADMIN_FAILED, "may lack messages");
    expect_range(t, 0, "T", 0, 2);
    stop(t);
}

static const char *awaited_text;
static void (*on_awaited_text)(struct team *t);

/* Waits for a text in the first broker's report. */
static void watch_report(struct team *t, int ms)
{
    (void)ms;
    if (!awaited_text) return;
    struct answer *a = caller_call(t->world->brokers[0].caller, REQUEST_GET_TOPIC_RESTORE, NULL,
                                   NULL, SLICE("{\"topic\":\"T\",\"target\":\"T\",\"step\":1}"));
    bool is_found = a->frame.body.n &&
                    memmem(a->frame.body.p, a->frame.body.n, awaited_text, strlen(awaited_text));
    answer_free(a);
    if (!is_found) return;
    awaited_text = NULL;
    on_awaited_text(t);
}

static void restart_now(struct team *t)
{
    restart(t, restart_ms);
}

static void restore_with(struct team *t, const char *text, void (*action)(struct team *t),
                         enum admin_status status)
{
    awaited_text = text;
    on_awaited_text = action;
    t->meanwhile = watch_report;
    team_admin(t, "topic restore T", status, "");
    EXPECT(!awaited_text);
}

TEST(topic_restore, reads_up_to_the_deletion_again_after_an_interruption)
{
    for (int step = 2; step <= 3; step++) {
        struct team *t = start(1, false);
        sim_run_for(t->world->sim, POINT_MS);
        send_range(t, 0, "T", 0, 5, "");
        send_range(t, 0, "T", 5, 6, "TIMER_DELAY_SEC\00160");
        team_admin(t, "topic delete T --yes", ADMIN_FINE, "");
        restore_with(t, step == 2 ? "\"messages\":5" : "\"waiting\":1", restart_now, ADMIN_FAILED);
        sim_run_for(t->world->sim, POINT_MS);
        team_admin(t, "topic restore T", ADMIN_FINE, " 5 1 0 0");
        sim_run_for(t->world->sim, 60000);
        expect_range(t, 0, "T", 0, 6);
        stop(t);
    }
}

TEST(topic_restore, repeats_no_timer_after_a_pause_in_which_the_log_would_move_to_the_tier)
{
    struct team *t = start(1, true);
    send_range(t, 0, "T", 0, 2, "TIMER_DELAY_SEC\00130");
    delete_topic(t);
    restore_with(t, "\"waiting\":2", restart_now, ADMIN_FAILED);
    for (int i = 0; i < 6; i++)
        fill_log(t);
    team_admin(t, "topic restore T", ADMIN_FINE, " 0 2 0 0");
    EXPECT(!strstr(t->output, "twice"));
    sim_run_for(t->world->sim, POINT_MS);
    expect_range(t, 0, "T", 0, 2);
    stop(t);
}

TEST(topic_restore, does_not_take_a_timer_of_the_target_for_a_restored_message)
{
    struct team *t = start(1, false);
    send_range(t, 0, "T", 0, 3, "");
    delete_topic(t);
    world_topic(t->world, "T", 1, "");
    send_range(t, 0, "T", 7, 8, "TIMER_DELAY_SEC\0018");
    restore_with(t, "\"marker\":\"2/", restart_now, ADMIN_FAILED);
    sim_run_for(t->world->sim, POINT_MS);
    team_admin(t, "topic restore T", ADMIN_FAILED, "other messages than the backup");
    stop(t);
}

static void lose_second_group(struct team *t)
{
    world_stop_broker(t->world, 1);
    world_start_broker(t->world, 1);
}

TEST(topic_restore, holds_its_point_while_it_is_polled_and_reports_a_later_expiry)
{
    for (int is_polled = 0; is_polled < 2; is_polled++) {
        struct team *t = start(2, false);
        configure(t, "backupReservedTime", "0");
        send_range(t, 0, "T", 0, 3, "");
        delete_topic(t);
        restore_with(t, "\"marker\":\"2/", lose_second_group, ADMIN_FAILED);
        awaited_text = is_polled ? "never" : NULL;
        for (int i = 0; i < 7; i++) {
            watch_report(t, 0);
            fill_log(t);
        }
        restart_now(t);
        sim_run_for(t->world->sim, 500);
        team_admin(t, "topic restore T", is_polled ? ADMIN_FINE : ADMIN_FAILED,
                   is_polled ? " 3 0 0 0" : "has expired");
        stop(t);
    }
}

TEST(topic_restore, a_damaged_point_is_reported_by_all_tools_and_leaves_the_topic_closed)
{
    for (int is_corrupt = 0; is_corrupt < 2; is_corrupt++) {
        struct team *t = start(1, false);
        char key[256] = "";
        send_range(t, 0, "T", 0, 3, "");
        sim_run_for(t->world->sim, POINT_MS);
        team_admin(t, "backup status", ADMIN_FINE, " ok ");
        for (size_t i = 0; !strstr(key, "/log/"); i++)
            snprintf(key, sizeof key, "%s", fake_bucket_key(bucket.bucket, "", i));
        struct buf *object = fake_bucket_find(bucket.bucket, key);
        object->p[object->n - 1] ^= 1;
        if (!is_corrupt) fake_bucket_delete(bucket.bucket, key);
        team_admin(t, "topic restore T --as U", ADMIN_FAILED, "each attempt stops here");
        team_admin(t, "why send U", ADMIN_FINE, "until its restore is finished");
        team_admin(t, "topic update U --perm RW --yes", ADMIN_FAILED, "stays closed");
        sim_run_for(t->world->sim, 2 * POINT_MS);
        team_admin(t, "doctor", ADMIN_FINE, "not writable until its restore is finished");
        team_admin(t, "topic delete U --yes", ADMIN_FINE, "");
        team_admin(t, "topic restore T --as U", ADMIN_FINE, "");
        expect_range(t, 0, "U", 0, 3);
        stop(t);
    }
}

static void ask_for_another(struct team *t)
{
    struct answer *a = caller_call(t->world->brokers[0].caller, REQUEST_RESTORE_TOPIC, NULL, NULL,
                                   SLICE("{\"topic\":\"T\",\"target\":\"U\",\"step\":1}"));
    EXPECT_TEXT(a->frame.remark, "it is still restoring topic T");
    answer_free(a);
}

TEST(topic_restore, refuses_a_second_restore_at_the_same_time)
{
    struct team *t = start(1, false);
    delete_topic(t);
    restore_with(t, "\"step\":1", ask_for_another, ADMIN_FINE);
    stop(t);
}

TEST(topic_restore, does_not_delay_a_message_again_that_was_delivered_after_the_point)
{
    struct team *t = start(1, false);
    send_range(t, 0, "T", 0, 1, "");
    sim_run_for(t->world->sim, POINT_MS);
    bucket.is_down = true;
    send_range(t, 0, "T", 1, 2, "DELAY\0011");
    sim_run_for(t->world->sim, 1200);
    team_admin(t, "topic delete T --yes", ADMIN_FINE, "");
    bucket.is_down = false;
    team_admin(t, "topic restore T --json", ADMIN_FINE, "\"messages\":2,\"waiting\":0");
    sim_run_for(t->world->sim, 5000);
    expect_range(t, 0, "T", 0, 2);
    stop(t);
}

static struct answer *ask_for_plan(struct team *t, const char *lineage)
{
    char body[128];
    snprintf(body, sizeof body, "{'topic':'T','target':'U','step':1,'lineage':'%s'}", lineage);
    return caller_call(t->world->brokers[0].caller, REQUEST_RESTORE_TOPIC, NULL, NULL,
                       slice_text(body));
}

TEST(topic_restore, takes_a_lineage_of_exactly_sixteen_digits)
{
    struct team *t = start(1, false);
    struct answer *refused = ask_for_plan(t, "0123456789abcdef0");
    struct answer *accepted = ask_for_plan(t, "0123456789abcdef");
    EXPECT_TEXT(refused->frame.remark, "a lineage has 16 hexadecimal digits");
    EXPECT_EQ(accepted->frame.code, RESPONSE_SUCCESS);
    answer_free(refused);
    answer_free(accepted);
    stop(t);
}

TEST(topic_restore, a_group_keeps_its_offset_and_starts_at_its_first_restored_retry)
{
    struct team *t = start(1, false);
    send_range(t, 0, "T", 0, 3, "");
    commit(t, "G", "T", 2);
    send_back(t, "G", 0, 6);
    delete_topic(t);
    team_admin(t, "topic delete %RETRY%G --yes", ADMIN_FINE, "");
    team_admin(t, "topic restore T", ADMIN_FINE, " 3 1 1 0");
    struct offsets *offsets = t->world->brokers[0].broker->offsets;
    EXPECT_EQ(offsets_query(offsets, SLICE("T"), SLICE("G"), 0), 2);
    EXPECT_EQ(offsets_query(offsets, SLICE("%RETRY%G"), SLICE("G"), 0), 0);
    stop(t);
}
