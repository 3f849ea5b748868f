/* `topic restore` brings one topic back into a running cluster. */
#include "flow/consuming/group_kit.h"

#include "codec/stored/properties.h"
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
    send_range(t, 0, "C", 0, 50, "");
    send_range(t, 0, "C", 0, MANY, "");
    EXPECT_EQ(call(t, 0, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h), 0);
    sim_run_for(t->world->sim, 30000);
    /* The next run of the backup uploads only what the compaction has left. */
    world_stop_broker(t->world, 0);
    world_start_broker(t->world, 0);
    send_range(t, 0, "T", 0, 50, "");
    sim_run_for(t->world->sim, 30000);
    team_admin(t, "topic restore C --as D", ADMIN_FINE, " 150 0 1 0");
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
