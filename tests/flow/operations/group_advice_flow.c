/* Each case stages a cause, runs the command that `why group` prints, and sees the cause go. */
#include "flow/operations/outcome_kit.h"

#include "broker/state.h"
#include "codec/body/body_heartbeat.h"
#include "flow/operations/advice_kit.h"
#include "flow/security/signed_caller.h"

static struct team *start(const char *setting)
{
    struct team *t = team_start(1, 2, setting);
    kit_send(t, "m", 8);
    kit_join(t, 0, "m");
    kit_commit(t, 0, 0);
    return t;
}

/* Also ends the world. */
static void expect_cure(struct team *t, const char *cause, const char *part, const char *number)
{
    kit_follow_advice(t, cause, part, number);
    kit_expect_gone(t, cause);
    team_stop(t);
}

TEST(group_advice, undoes_a_harmful_command)
{
    static const struct {
        const char *command, *cause, *part, *number;
    } cases[] = {
        {"broker config set brokerPermission 2", "broker_not_readable", "config set"},
        {"group update G --consumeEnable false", "group_disabled", "update"},
        {"group delete G", "group_unknown", "create"},
        {"topic update T --perm W", "topic_not_readable", "update"},
        {"topic update T --readQueueNums 1", "write_only_queues", "update", "2"},
        {"topic delete T", "topic_missing", "create"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct team *t = start(NULL);
        t->confirms = true;
        team_admin(t, cases[i].command, ADMIN_FINE, "");
        expect_cure(t, cases[i].cause, cases[i].part, cases[i].number);
    }
}

TEST(group_advice, allows_broadcasting)
{
    struct team *t = team_start(1, 1, NULL);
    world_group(t->world, "{\"groupName\":\"G\",\"consumeBroadcastEnable\":false}");
    team_join(t, 0, (struct consumer){.topic = "T", .tags = "*", .model = MODEL_BROADCASTING});
    expect_cure(t, "broadcast_disabled", "update", NULL);
}

TEST(group_advice, resets_an_offset_past_the_end)
{
    struct team *t = start(NULL);
    kit_commit(t, 0, 500);
    expect_cure(t, "offset_past_end", "reset-offset", NULL);
}

TEST(group_advice, shares_the_messages_of_a_group_that_skips_them)
{
    struct team *t = start("subscriptionConsistency=warn");
    kit_join(t, 1, "other");
    expect_cure(t, "inconsistent_subscriptions", "share", NULL);
}

TEST(group_advice, ends_an_empty_class)
{
    static const char *const ways[] = {"drop-class", "--heir"};
    for (size_t i = 0; i < 2; i++) {
        struct team *t = start("subscriptionConsistency=isolate");
        kit_join(t, 1, "other");
        team_leave(t, 1);
        expect_cure(t, "class_without_members", ways[i], NULL);
    }
}

TEST(group_advice, adds_queues_for_idle_consumers)
{
    struct team *t = start(NULL);
    kit_join(t, 1, "m");
    kit_join(t, 2, "m");
    kit_follow_advice(t, "consumers_without_queue", "--apply queues", NULL);
    sim_run_for(t->world->sim, 31000);
    inspect_run(t, "why group G"); /* This refreshes the route that the broker has cached. */
    sim_run_for(t->world->sim, 100);
    kit_expect_gone(t, "consumers_without_queue");
    team_stop(t);
}

TEST(group_advice, raises_the_limit_of_pops)
{
    struct team *t = team_start(1, 1, "enablePopMessageThreshold=true");
    inspect_run(t, "broker config set popInflightMessageThreshold 2");
    kit_subscribe(t, "*");
    kit_send(t, "m", 5);
    kit_receive(t, "*", 5);
    expect_cure(t, "pop_in_flight_limit", "config set", "10");
}

TEST(group_advice, raises_a_quota)
{
    struct team *t = start(NULL);
    inspect_run(t, "quota set --topic T --messages-out 1");
    for (int step = 0; step < 60; step++) {
        kit_pull(t, 0, 0, 0);
        sim_run_for(t->world->sim, 250);
        if (step == 9) {
            team_admin(t, "group scale G --seconds 0", ADMIN_FINE, "More consumers do not help");
            team_expect(t, "quota");
            EXPECT(!strstr(t->output, "can help"));
        }
        if (step == 10) kit_follow_advice(t, "quota_reached", "--messages-out", "1000");
    }
    kit_expect_gone(t, "quota_reached");
    team_stop(t);
}

TEST(group_advice, promises_only_the_expired_messages_that_the_group_has_not_consumed)
{
    struct team *t = start(NULL);
    kit_commit(t, 0, 3);
    inspect_run(t, "topic update T --reserve-bytes 1 --yes");
    sim_run_for(t->world->sim, 71000);
    team_admin(t, "why group G", ADMIN_FINE, "brings back 4 of them");
    team_stop(t);
}

TEST(group_advice, brings_back_expired_messages)
{
    struct team *t = start(NULL);
    inspect_run(t, "topic update T --reserve-bytes 1 --yes");
    sim_run_for(t->world->sim, 71000);
    team_admin(t, "why group G", ADMIN_FINE, "reserve.bytes=1;");
    kit_pull(t, 0, 0, 0);
    kit_commit(t, 0, 8);
    inspect_run(t, "topic update T --reserve-bytes none --yes");
    sim_run_for(t->world->sim, 21000);
    kit_follow_advice(t, "restored_messages_passed", "reset-offset", NULL);
    kit_expect_gone(t, "restored_messages_passed");
    kit_expect_gone(t, "messages_expired");
    team_stop(t);
}

TEST(group_advice, orders_a_group_on_a_fifo_topic)
{
    struct team *t = inspect_start(1, 1, NULL);
    world_topic(t->world, "T", 1, "+message.type=FIFO");
    kit_subscribe(t, "*");
    team_admin(t, "doctor --own", ADMIN_FINE, "look fifo_topic_unordered G");
    expect_cure(t, "fifo_topic_unordered", "update", NULL);
}

static void request(struct team *t, int32_t code, const char *fields, const char *body)
{
    EXPECT_EQ(signed_code(t->members[0].links[0], NULL, code, fields, body), RESPONSE_SUCCESS);
}

static void pop_one(struct team *t)
{
    request(t, REQUEST_POP_MESSAGE,
            inspect_text(t,
                         "consumerGroup=G;topic=T;queueId=0;maxMsgNums=1;invisibleTime=60000;"
                         "pollTime=0;initMode=0;bornTime=%lld",
                         (long long)tasks_wall_ms(t->world->brokers[0].broker->tasks)),
            "");
}

TEST(group_advice, lets_idle_consumers_pop)
{
    struct team *t = start(NULL);
    kit_join(t, 1, "m");
    kit_join(t, 2, "m");
    for (int slot = 0; slot < 3; slot++)
        t->members[slot].properties =
            "{\"clientRebalance\":\"false\",\"PROP_CONSUMEORDERLY\":\"false\"}";
    kit_follow_advice(t, "consumers_without_queue", "--apply pop", NULL);
    kit_pull(t, 0, 0, 0);
    team_admin(t, "why group G", ADMIN_FINE, "the group is set to pop topic T");
    pop_one(t);
    kit_expect_gone(t, "consumers_without_queue");
    kit_expect_gone(t, "pop_mode_ignored");
    team_stop(t);
}

/* No command sends this request; it is that of the method in the advice. */
TEST(group_advice, lifts_a_ban)
{
    struct team *t = start(NULL);
    request(t, REQUEST_UPDATE_AND_GET_GROUP_FORBIDDEN, "group=G;topic=T;readable=false", "");
    team_admin(t, "why group G", ADMIN_FINE, "updateAndGetGroupReadForbidden");
    request(t, REQUEST_UPDATE_AND_GET_GROUP_FORBIDDEN, "group=G;topic=T;readable=true", "");
    kit_expect_gone(t, "topic_forbidden");
    team_stop(t);
}

TEST(group_advice, adds_a_retry_queue_for_pops_that_were_left_behind)
{
    static const char push_consumer[] =
        "{\"clientID\":\"c0\",\"consumerDataSet\":[{\"groupName\":\"G\","
        "\"consumeType\":\"CONSUME_PASSIVELY\",\"messageModel\":\"CLUSTERING\","
        "\"subscriptionDataSet\":[{\"topic\":\"T\",\"subString\":\"*\",\"subVersion\":1},"
        "{\"topic\":\"%RETRY%G\",\"subString\":\"*\",\"subVersion\":1}]}]}";
    struct team *t = team_start(1, 1, NULL);
    inspect_run(t, "group update G --retryQueueNums 0 --yes");
    kit_send(t, "m", 2);
    kit_join(t, 0, "*");
    pop_one(t);
    sim_run_for(t->world->sim, 90000);
    request(t, REQUEST_HEART_BEAT, "", push_consumer);
    kit_pull(t, 0, 0, 1);
    kit_follow_advice(t, "pops_left_behind", "retryQueueNums", NULL);
    kit_follow_advice(t, "pops_left_behind", "topic update", NULL);
    kit_expect_gone(t, "pops_left_behind");
    for (int i = 0; i < 12; i++) {
        request(t, REQUEST_HEART_BEAT, "", push_consumer);
        kit_pull(t, 0, 0, 1);
        signed_code(t->members[0].links[0], NULL, REQUEST_PULL_MESSAGE,
                    "consumerGroup=G;topic=%RETRY%G;queueId=0;queueOffset=0;maxMsgNums=1;sysFlag=0;"
                    "commitOffset=0;subVersion=1;suspendTimeoutMillis=0",
                    "");
        sim_run_for(t->world->sim, 10000);
    }
    struct message retry;
    EXPECT(world_pull(t->world, 0, "%RETRY%G", 0, 0, &retry));
    team_stop(t);
}

static void fill_and_clean_log(struct team *t)
{
    static const char body[40000];
    for (int i = 0; i < 4; i++)
        inspect_send(t, (struct inspect_message){.properties = "TAGS=m",
                                                 .body = slice_of(body, sizeof body)});
    sim_run_for(t->world->sim, 70000);
    inspect_run(t, "deleteExpiredCommitLog");
    sim_run_for(t->world->sim, 90000);
}

TEST(group_advice, raises_the_retention_of_the_broker)
{
    struct team *t = start("mappedFileSizeCommitLog=65536");
    inspect_run(t, "broker config set fileReservedTime 0 --yes");
    fill_and_clean_log(t);
    team_admin(t, "why group G", ADMIN_FINE, "The limit is fileReservedTime=0");
    inspect_run(t, "broker config set fileReservedTime 1000000"); /* Simulated files are of 1970. */
    kit_commit(t, 0, 12);
    fill_and_clean_log(t);
    kit_expect_gone(t, "messages_expired");
    team_stop(t);
}

TEST(group_advice, resends_dead_letters)
{
    static const char *const ways[][2] = {{"why group G", "1 dead letter"},
                                          {"why message T m0 G", "is a dead letter"},
                                          {"doctor", "look dead letters G"}};
    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
        struct team *t = start(NULL);
        kit_send_back(t, 0, 0, -1);
        kit_commit(t, 0, 8);
        sim_run_for(t->world->sim, 2000);
        team_admin(t, ways[i][0], ADMIN_FINE, "");
        advice_follow(t, ways[i][1], "resend", "GROUP=G");
        sim_run_for(t->world->sim, 2000);
        team_admin(t, ways[i][0], ADMIN_FINE, "");
        advice_expect_gone(t, ways[i][1]);
        team_stop(t);
    }
}

TEST(group_advice, repeats_a_message_only_on_its_broker)
{
    struct team *t = team_start(2, 1, NULL);
    kit_send(t, "m", 4);
    for (int i = 0; i < 4; i++)
        inspect_send(t, (struct inspect_message){.broker = 1,
                                                 .properties = inspect_text(t, "UNIQ_KEY=b%d", i)});
    inspect_run(t, "group reset-offset G T --to end --yes");
    team_run(t, "why message T m2 G");
    advice_follow(t, "is past the message", "reset-offset", NULL);
    team_admin(t, "why message T m2 G", ADMIN_FINE, "messages before it: 0");
    advice_expect_gone(t, "is past the message");
    team_admin(t, "why message T b2 G", ADMIN_FINE, "is past the message");
    team_stop(t);
}

TEST(preview, leaves_out_the_timers_of_an_earlier_topic_of_that_name)
{
    struct team *t = team_start(1, 1, NULL);
    t->confirms = true;
    for (int i = 0; i < 3; i++) {
        if (i == 2) {
            team_admin(t, "topic delete T", ADMIN_FINE, "");
            team_admin(t, "topic create T --queues 1", ADMIN_FINE, "");
        }
        team_admin(t, "message send T text --delay-ms 3600000", ADMIN_FINE, "");
        sim_run_for(t->world->sim, 2000);
    }
    team_admin(t, "topic delete T --dry-run", ADMIN_FINE, "warning: 1 stored message of");
    team_expect(t, "while waiting for a delay");
    team_stop(t);
}
