/* The limits of what a broker remembers about the outcomes of deliveries. */
#include "flow/operations/outcome_kit.h"

#include "broker/classes/skips.h"
#include "broker/stats/group_outcomes.h"

static void fill_windows(void *ctx)
{
    struct team *t = ctx;
    struct broker *b = t->world->brokers[0].broker;
    struct slice names[200];
    for (size_t i = 0; i < 200; i++) {
        names[i] = slice_text(inspect_text(t, "N%zu", i));
        EXPECT(groups_find_or_create(b->groups, names[i]));
        EXPECT(topics_ensure(b->topics, names[i], 1, PERM_READ, false, 0));
    }
    for (size_t i = 0; i < 30000; i++)
        group_outcomes_finish(b, names[i / 200], names[i % 200], 1);
    for (size_t i = 10000; i <= 20000; i++) {
        EXPECT_EQ(group_outcomes_are_full(b), i == 20000);
        group_outcomes_add(b, names[i / 200], names[i % 200], DELIVERY_DEAD, 1);
    }
    EXPECT(!group_outcomes_windows(b, names[100]));
}

TEST(outcome_limits, healthy_groups_leave_room_for_failures_and_a_full_table_is_reported)
{
    struct team *t = team_start(1, 1, NULL);
    sim_call(t->world->brokers[0].loop, fill_windows, t);
    inspect_run(t, "why group G");
    team_expect(t, "record of them is full");
    sim_run_for(t->world->sim, 200000);
    EXPECT(!group_outcomes_are_full(t->world->brokers[0].broker));
    team_stop(t);
}

static void fill_marks(void *broker)
{
    struct read_result result = {.status = READ_NO_MATCH, .next_offset = 1};
    struct group_queue queue = {SLICE("G"), SLICE("T")};
    for (; queue.queue_id <= 1024; queue.queue_id++) {
        skips_note_read(broker, NULL, &queue, 0, &result);
        EXPECT_EQ(skips_find(broker, &queue, 0),
                  queue.queue_id < 1024 ? SKIP_CERTAIN : SKIP_POSSIBLE);
    }
    queue.queue_id = 0;
    result.next_offset = 16385;
    skips_note_read(broker, NULL, &queue, 1, &result);
    EXPECT_EQ(skips_find(broker, &queue, 0), SKIP_POSSIBLE);
    EXPECT_EQ(skips_find(broker, &queue, 1), SKIP_CERTAIN);
}

TEST(outcome_limits, a_skip_beyond_the_record_is_possible_and_not_denied)
{
    struct team *t = team_start(1, 1, "subscriptionConsistency=warn");
    kit_join(t, 0, "new");
    kit_join(t, 1, "shipped");
    sim_call(t->world->brokers[0].loop, fill_marks, t->world->brokers[0].broker);
    team_stop(t);
}

static void skip_first_and_third(void *broker)
{
    struct group_queue queue = {SLICE("G"), SLICE("T")};
    skips_note_message(broker, &queue, 0);
    skips_note_message(broker, &queue, 2);
    EXPECT_EQ(skips_find(broker, &queue, 0), SKIP_CERTAIN);
    EXPECT_EQ(skips_find(broker, &queue, 1), SKIP_NONE);
    EXPECT_EQ(skips_find(broker, &queue, 2), SKIP_CERTAIN);
}

TEST(outcome_limits, a_message_between_two_exactly_known_skips_was_not_skipped)
{
    struct team *t = team_start(1, 1, NULL);
    sim_call(t->world->brokers[0].loop, skip_first_and_third, t->world->brokers[0].broker);
    team_stop(t);
}

TEST(outcome_limits, a_topic_that_grpc_consumers_no_longer_subscribe_to_is_left_out)
{
    struct team *t = team_start(1, 1, NULL);
    world_topic(t->world, "U", 1, "");
    kit_subscribe(t, "new");
    kit_send(t, "new", 3);
    struct world_received got = kit_receive(t, "new", 1);
    EXPECT_EQ(world_ack(t->world, "new", "G", got.messages[0]), V2_CODE_OK);
    world_consumer(t->world, "new", "G", "U");
    struct v2_receive_message_request request = world_receive_request(t->world, "G", "U");
    for (int i = 0; i < 10; i++) {
        world_run_alive(t->world, "new", "G", 10000);
        EXPECT_EQ(world_receive(t->world, "new", &request).count, 0);
    }
    team_admin(t, "why group G", ADMIN_FINE, "has nothing to consume");
    team_stop(t);
}
