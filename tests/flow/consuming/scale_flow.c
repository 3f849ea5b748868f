/* `group scale` and `group update` against real brokers. */
#include "codec/body/body_heartbeat.h"
#include "flow/consuming/group_kit.h"

#include <stdlib.h>

#define JAVA_DEFAULT "{\"clientRebalance\":\"true\",\"PROP_CONSUMEORDERLY\":\"false\"}"
#define JAVA_ASSIGNED "{\"clientRebalance\":\"false\",\"PROP_CONSUMEORDERLY\":\"false\"}"
#define JAVA_ORDERLY "{\"clientRebalance\":\"false\",\"PROP_CONSUMEORDERLY\":\"true\"}"
#define OTHER_CLIENT "{\"PROP_CONSUME_TYPE\":\"CONSUME_PASSIVELY\"}"
#define REPORT "group scale G --seconds 0"

enum { A, B, C };

static void join(struct team *t, int from, int to, const char *properties)
{
    struct consumer c = {
        .topic = "T", .tags = "*", .model = MODEL_CLUSTERING, .properties = properties};
    for (int slot = from; slot < to; slot++)
        team_join(t, slot, c);
}

static struct answer *call(struct team *t, int broker, int32_t code, const struct header_kind *kind,
                           const void *header)
{
    return caller_call(t->world->brokers[broker].caller, code, kind, header, SLICE("x"));
}

static void send_messages(struct team *t, int broker, int count)
{
    struct send_header h = {
        .producer_group = SLICE("P"), .topic = SLICE("T"), .default_topic = SLICE("TBW102")};
    while (count--)
        answer_free(call(t, broker, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h));
}

static void commit(struct team *t, int broker, const char *group, int32_t queue, int64_t offset)
{
    struct update_offset_header h = {.consumer_group = slice_text(group),
                                     .topic = SLICE("T"),
                                     .queue_id = queue,
                                     .commit_offset = offset};
    answer_free(call(t, broker, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h));
}

/* Returns -1 if the group has no offset in the queue. */
static int64_t committed(struct team *t, int broker, const char *group, int32_t queue)
{
    struct query_offset_header h = {
        .consumer_group = slice_text(group), .topic = SLICE("T"), .queue_id = queue};
    int64_t offset = -1;
    header_set(&h, query_offset, set_zero_if_not_found);
    struct answer *a = call(t, broker, REQUEST_QUERY_CONSUMER_OFFSET, &query_offset_kind, &h);
    if (!a->frame.code) EXPECT(slice_to_i64(frame_get(&a->frame, SLICE("offset")), &offset));
    answer_free(a);
    return offset;
}

static void produce_20_and_consume_50(struct team *t, int ms)
{
    if (ms != 5000) return;
    send_messages(t, A, 5);
    send_messages(t, B, 15);
    commit(t, A, "G", 0, 30);
    commit(t, B, "G", 0, 20);
}

static void produce_100_and_consume_40(struct team *t, int ms)
{
    if (ms != 5000) return;
    send_messages(t, A, 100);
    commit(t, A, "G", 0, 70);
}

/* The interval is measured, so it includes the latency of the second sample. */
static void expect_rates(struct team *t, const char *before, double produced, double consumed,
                         const char *after)
{
    char *rest;
    team_admin(t, "group scale G", ADMIN_FINE, before);
    double produce_tps = strtod(strstr(t->output, before) + strlen(before), &rest);
    double consume_tps = strtod(rest, &rest);
    EXPECT(produce_tps >= 0.99 * produced && produce_tps <= produced);
    EXPECT(consume_tps >= 0.99 * consumed && consume_tps <= consumed);
    EXPECT(slice_starts(slice_text(rest), slice_text(after)));
}

TEST(scale, rates_and_drain_time_cover_all_brokers)
{
    struct team *t = team_start(2, 2, NULL);
    join(t, 0, 6, JAVA_DEFAULT);
    send_messages(t, A, 60);
    send_messages(t, B, 40);
    t->meanwhile = produce_20_and_consume_50;
    expect_rates(t, "T pull 4 6 2 4 70 ", 2, 5, " 24\n");
    team_expect(t, "Up to 4 consumers can help, one per queue; 2 of 6 are idle. Run: skylark admin "
                   "group scale G --topic T --apply queues\n");
    t->meanwhile = produce_100_and_consume_40;
    expect_rates(t, "T pull 4 6 2 4 130 ", 10, 4, " -\n");
    team_expect(t, "does not shrink. At the present speed per consumer, that needs 11 working");
    t->meanwhile = NULL;
    team_admin(t, "group scale G --seconds 1", ADMIN_FINE, "Nothing was consumed");
    team_admin(t, REPORT " --json", ADMIN_FINE,
               "\"idle\":2,\"maxUseful\":4,\"lag\":130,\"produceTps\":null");
    team_stop(t);
}

static void produce_24_and_consume_23(struct team *t, int ms)
{
    if (ms != 5000) return;
    send_messages(t, A, 24);
    commit(t, A, "G", 0, 23);
}

TEST(scale, messages_that_are_being_worked_on_are_no_growing_backlog)
{
    struct team *t = team_start(1, 1, NULL);
    join(t, 0, 1, JAVA_DEFAULT);
    send_messages(t, A, 1);
    commit(t, A, "G", 0, 0);
    t->meanwhile = produce_24_and_consume_23;
    team_admin(t, "group scale G", ADMIN_FINE, "T: The consumers keep up. Up to");
    team_stop(t);
}

TEST(scale, new_queues_start_at_offset_zero_for_every_group_of_the_topic)
{
    struct team *t = team_start(3, 1, NULL);
    /* A broker itself starts empty queues soon after a change, so the old ones get a message. */
    for (int broker = A; broker <= C; broker++)
        send_messages(t, broker, 1);
    sim_run_for(t->world->sim, 1000);
    team_admin(t, "topic update T --attributes +reserve.time=5", ADMIN_FINE, "");
    join(t, 0, 8, JAVA_DEFAULT);
    commit(t, B, "Offline", 0, 0);
    commit(t, B, "Offline", 2, 9);
    commit(t, B, "Deleted", 0, 0);
    team_admin(t, "deleteSubGroup -g Deleted -b 10.0.0.3:10911", ADMIN_FINE, "");
    EXPECT_EQ(committed(t, B, "Deleted", 0), 0);
    sim_run_for(t->world->sim, 1000); /* The next such round then follows the checks. */
    team_admin(t, "group scale G --apply auto", ADMIN_FINE, "T: raised from 3 to 9 queues");
    team_admin(t, REPORT, ADMIN_FINE, "T pull 9 8 0 9 ");
    team_admin(t, "topic describe T", ADMIN_FINE, "reserve.time");
    for (int broker = A; broker <= C; broker++) {
        EXPECT_EQ(committed(t, broker, "G", 0), -1);
        EXPECT_EQ(committed(t, broker, "G", 2), 0);
    }
    EXPECT_EQ(committed(t, B, "Deleted", 1), -1);
    EXPECT_EQ(committed(t, B, "Offline", 1), 0);
    EXPECT_EQ(committed(t, B, "Offline", 2), 9);
    team_admin(t, "group scale G --apply queues", ADMIN_FINE, "T: nothing to change");
    team_admin(t, "group scale G --apply queues --consumers 12", ADMIN_FINE, "from 9 to 12 queues");
    team_admin(t, "group scale G --apply queues --consumers 4000", ADMIN_FAILED,
               "more than 1024 queues per broker");
    team_stop(t);
}

TEST(scale, pop_mode_is_set_on_every_broker_if_all_consumers_follow)
{
    struct team *t = team_start(2, 1, NULL);
    join(t, 0, 5, JAVA_ASSIGNED);
    team_admin(t, "setConsumeMode -b 10.0.0.3:10911 -t T -g G -m POP", ADMIN_FINE, "");
    team_admin(t, REPORT, ADMIN_FINE, "T pop recommended");
    team_expect(t, "pop mode is set on some of its brokers only");
    team_admin(t, "group scale G --apply auto", ADMIN_FINE, "T: switched to pop mode");
    team_admin(t, REPORT, ADMIN_FINE, "T pop 2 5 0 - ");
    team_expect(t, "Any number of consumers can help");
    join(t, 5, 6, JAVA_DEFAULT);
    team_admin(t, REPORT, ADMIN_FINE, "some consumers pop and others pull");
    team_stop(t);
}

TEST(scale, pop_mode_is_refused_if_one_consumer_cannot_follow)
{
    static const struct {
        const char *properties;
        const char *reason;
    } cases[] = {
        {JAVA_DEFAULT, "(such as c3) rebalance in the client; they need setClientRebalance(false)"},
        {JAVA_ORDERLY, "(such as c3) have an orderly listener"},
        {OTHER_CLIENT, "(such as c3) can only pull"},
        {NULL, "(such as c3) did not report"},
    };
    struct team *t = team_start(1, 2, NULL);
    join(t, 0, 3, JAVA_ASSIGNED);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        join(t, 3, 4, cases[i].properties);
        team_admin(t, "group scale G --apply pop", ADMIN_FAILED, cases[i].reason);
        team_admin(t, REPORT, ADMIN_FINE, "T queues recommended");
        team_leave(t, 3);
    }
    team_admin(t, REPORT, ADMIN_FINE, "T pull 2 3 1 2 ");
    team_stop(t);
}

TEST(scale, pop_mode_is_refused_if_a_broker_has_no_timer_wheel)
{
    struct team *t = team_start(1, 1, "timerWheelEnable=false");
    join(t, 0, 2, JAVA_ASSIGNED);
    team_admin(t, "group scale G --apply pop", ADMIN_FAILED, "timerWheelEnable=true");
    team_stop(t);
}

TEST(scale, pop_mode_is_refused_if_a_broker_of_the_topic_lacks_the_group)
{
    struct team *t = team_start(2, 1, NULL);
    team_admin(t, "deleteSubGroup -g G -b 10.0.0.3:10911", ADMIN_FINE, "");
    team_admin(t, "group scale G --topic T --apply pop", ADMIN_FAILED,
               "broker 10.0.0.3:10911 does not have the group");
    team_stop(t);
}

TEST(scale, an_ordered_topic_on_separate_masters_gets_queues_only_with_allow_reorder)
{
    struct team *t = team_start(2, 1, NULL);
    team_admin(t, "topic update T --order true", ADMIN_FINE, "");
    join(t, 0, 4, JAVA_ASSIGNED);
    team_admin(t, REPORT, ADMIN_FINE, "warning: T: its messages may be ordered");
    team_admin(t, "group scale G --apply auto", ADMIN_FAILED, "add --allow-reorder");
    team_admin(t, "group scale G --apply pop", ADMIN_FAILED, "delivers them in any order");
    team_admin(t, "group scale G --apply auto --allow-reorder", ADMIN_FINE, "from 2 to 4 queues");
    team_admin(t, "updateOrderConf -t T -m get", ADMIN_FINE, "broker-a:2;broker-b:2");
    team_stop(t);
}

TEST(scale, an_ordered_topic_with_a_layout_needs_no_allow_reorder)
{
    struct team *t = team_start(1, 1, NULL);
    team_admin(t, "topic update T --order true", ADMIN_FINE, "");
    join(t, 0, 4, JAVA_ASSIGNED);
    team_admin(t, "group scale G --apply auto", ADMIN_FINE, "from 1 to 4 queues");
    team_admin(t, "topic resize T --dry-run", ADMIN_FINE, "broker-a 4 4 4 done");
    team_stop(t);
}

TEST(scale, a_silent_consumer_or_another_fifo_group_may_need_the_order)
{
    struct team *t = team_start(1, 1, NULL);
    join(t, 0, 2, JAVA_ASSIGNED);
    join(t, 2, 3, NULL);
    team_admin(t, "group scale G --apply auto", ADMIN_FAILED, "add --allow-reorder");
    team_leave(t, 2);
    team_admin(t, "group create Other --consumeMessageOrderly true", ADMIN_FINE, "");
    commit(t, A, "Other", 0, 0);
    team_admin(t, REPORT, ADMIN_FINE, "if another of its groups is broadcasting");
    team_admin(t, "group scale G --apply queues", ADMIN_FAILED, "add --allow-reorder");
    team_admin(t, "group scale G --apply auto", ADMIN_FINE, "switched to pop mode");
    team_stop(t);
}

TEST(scale, grpc_consumers_are_limited_by_queues_in_a_fifo_group_only)
{
    struct team *t = team_start(2, 1, NULL);
    static const char *const ids[] = {"g1", "g2", "g3"};
    for (size_t i = 0; i < 3; i++)
        world_consumer(t->world, ids[i], "G", "T");
    sim_run_for(t->world->sim, 3000);
    team_admin(t, REPORT, ADMIN_FINE, "T pop 2 3 0 - ");
    team_admin(t, "group scale G --apply auto", ADMIN_FINE, "T: nothing to change");
    team_admin(t, "group update G --consumeMessageOrderly true", ADMIN_FINE, "");
    team_admin(t, REPORT, ADMIN_FINE, "T fifo 2 3 1 2 ");
    team_admin(t, "group scale G --apply pop", ADMIN_FAILED, "one consumer per queue in pop mode");
    team_admin(t, "group scale G --apply auto --allow-reorder", ADMIN_FINE, "from 2 to 4 queues");
    team_stop(t);
}

TEST(scale, a_consumer_counts_only_for_the_topics_that_it_subscribes_to)
{
    struct team *t = team_start(1, 2, NULL);
    world_topic(t->world, "U", 2, "");
    join(t, 0, 3, JAVA_DEFAULT);
    team_join(t, 3, (struct consumer){"", "U", "*", MODEL_CLUSTERING, JAVA_DEFAULT, {NULL}});
    team_admin(t, "group scale G --apply auto", ADMIN_FINE, "T pull 2 3 1 2 ");
    team_expect(t, "U pull 2 1 0 2 ");
    team_expect(t, "T: raised from 2 to 3 queues");
    team_expect(t, "U: nothing to change");
    team_stop(t);
}

TEST(scale, broadcasting_groups_and_static_topics_are_not_changed)
{
    struct team *t = team_start(1, 1, NULL);
    team_join(t, 0, (struct consumer){"", "T", "*", MODEL_BROADCASTING, JAVA_DEFAULT, {NULL}});
    team_admin(t, REPORT, ADMIN_FINE, "T broadcast 1 1 0 - - ");
    team_admin(t, "group scale G --apply auto", ADMIN_FAILED, "the group is broadcasting");
    team_leave(t, 0);
    team_admin(t, "updateStaticTopic -t S -qn 2 -b broker-a", ADMIN_FINE, "");
    team_admin(t, "group scale G --topic S --consumers 3 --apply queues", ADMIN_FAILED,
               "add queues with updateStaticTopic");
    team_stop(t);
}

TEST(scale, queues_are_added_under_a_broadcasting_group_only_with_allow_skip)
{
    struct team *t = team_start(2, 1, NULL);
    join(t, 0, 4, JAVA_ASSIGNED);
    team_admin(t, "group create Cache -d true", ADMIN_FINE, "");
    struct answer *a =
        caller_call(t->world->brokers[B].caller, REQUEST_HEART_BEAT, NULL, NULL,
                    SLICE("{\"clientID\":\"b\",\"consumerDataSet\":[{\"groupName\":\"Cache\","
                          "\"consumeType\":\"CONSUME_PASSIVELY\",\"messageModel\":\"BROADCASTING\","
                          "\"subscriptionDataSet\":[{\"topic\":\"T\",\"subString\":\"*\"}]}]}"));
    EXPECT_EQ(a->frame.code, RESPONSE_SUCCESS);
    answer_free(a);
    team_admin(t, "group scale G --apply queues", ADMIN_FAILED,
               "nothing was changed: topic T: its group Cache is broadcasting");
    team_expect(t, "--allow-skip, and start them a minute later");
    team_admin(t, REPORT, ADMIN_FINE, "warning: T: its group Cache is broadcasting");
    team_expect(t, "T pull 2 4 2 2 ");
    team_admin(t, "group scale G --apply queues --allow-skip", ADMIN_FINE, "raised from 2 to 4");
    team_admin(t, "group scale G --apply pop", ADMIN_FINE, "switched to pop mode");
    team_stop(t);
}

static void stop_broker_b(struct team *t, int ms)
{
    if (ms == 500) world_stop_broker(t->world, B);
}

TEST(scale, nothing_is_applied_if_a_broker_fails)
{
    struct team *t = team_start(2, 1, NULL);
    join(t, 0, 4, JAVA_DEFAULT);
    t->meanwhile = stop_broker_b;
    team_admin(t, "group scale G --seconds 1 --apply auto", ADMIN_FAILED,
               "nothing was changed, because broker 10.0.0.3:10911 failed");
    t->meanwhile = NULL;
    team_admin(t, REPORT, ADMIN_FINE, "T pull 1 4 3 1 ");
    team_stop(t);
}

TEST(scale, wrong_options_and_names_are_refused_and_create_nothing)
{
    static const char *const wrong[][2] = {
        {"group scale G --apply more", "--apply must be auto, queues or pop"},
        {"group scale G --seconds 601", "--seconds must be between 0 and 600"},
        {"group scale G --seconds 60", "needs --timeout 62000"},
        {"group scale G --consumers 0", "--consumers must be between 1 and 4096"},
        {"group scale G --allow-reorder", "needs --apply"},
        {"group scale G --allow-skip", "needs --apply"},
        {"group scale G --apply auto --broker 10.0.0.2:10911", "leave out --broker"},
        {"group update G --consistency strict", "one of warn|reject|isolate|share|default"},
        {"group create G --allocation AVG", "one of sticky|client"},
    };
    struct team *t = team_start(1, 1, NULL);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        team_admin(t, wrong[i][0], ADMIN_USAGE, wrong[i][1]);
    team_admin(t, "group scale Typo", ADMIN_FAILED, "\"Typo\" does not exist");
    team_admin(t, "group update Typo --retryMaxTimes 1", ADMIN_FAILED, "\"Typo\" does not exist");
    team_admin(t, "group scale Typo", ADMIN_FAILED, "\"Typo\" does not exist");
    team_admin(t, "group scale G", ADMIN_FAILED, "name a topic with --topic");
    team_admin(t, "group scale G --topic Typo", ADMIN_FAILED, "topic \"Typo\" does not exist");
    team_admin(t, REPORT " --topic T", ADMIN_FINE, "No consumer is connected");
    team_stop(t);
}

TEST(group_update, changes_only_the_given_settings)
{
    struct team *t = team_start(2, 1, NULL);
    team_admin(t, "group create G --retryMaxTimes 3 -d true --consistency reject", ADMIN_FINE, "");
    team_admin(t, "group update G --allocation sticky -q 2", ADMIN_FINE, "broker-b");
    team_admin(t, "getConsumerConfig -g G", ADMIN_FINE, "retryMaxTimes 3\n");
    team_expect(t, "retryQueueNums 2\n");
    team_expect(t, "consumeBroadcastEnable true\n");
    team_expect(t, "\"subscription.consistency\":\"reject\"");
    team_expect(t, "\"allocation.strategy\":\"sticky\"");
    for (int repeat = 0; repeat < 2; repeat++)
        team_admin(t, "group update G --consistency default --allocation client", ADMIN_FINE, "");
    team_admin(t, "getConsumerConfig -g G", ADMIN_FINE, "attributes {}\n");
    team_expect(t, "retryMaxTimes 3\n");
    team_stop(t);
}
