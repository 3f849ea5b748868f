/* Push consumers whose queues the real brokers assign, in a simulated world. */
#include "client/world.h"

static struct world *start(uint64_t seed, const char *mode)
{
    struct world *w = world_start(seed);
    world_set_mode(w, mode);
    sky_push_consumer_options_set_server_assignment(w->options, true);
    return w;
}

TEST(popping, members_follow_the_brokers_from_pulls_to_pops)
{
    struct world *w = start(1, "PULL");
    struct refusal acks = {.request = REQUEST_ACK_MESSAGE};
    meddle(refuse, &acks);
    struct member_of_group *a = world_join(w, 0, NULL), *b = world_join(w, 1, NULL);
    sim_run_for(w->sim, 5000);
    world_send(w, 0, 80, NULL);
    sim_run_for(w->sim, 20000);
    EXPECT(a->count == 40 && b->count == 40 && !acks.seen);
    world_set_mode(w, "POP");
    sim_run_for(w->sim, 21000);
    world_send(w, 80, 400, NULL);
    sim_run_for(w->sim, 90000);
    world_each(w, 0, 480, 1);
    EXPECT(a->count > 40 && b->count > 40);
    EXPECT_EQ(acks.seen, 400);
    EXPECT_EQ(world_statistics(a).waiting_messages, 0);
    world_stop(w);
}

TEST(popping, what_fails_comes_after_ten_and_thirty_seconds_and_then_is_a_dead_letter)
{
    struct world *w = start(2, "POP");
    SKY_OKAY(sky_push_consumer_options_set_max_reconsume_times(w->options, 2));
    world_join(w, 0, NULL)->fails = true;
    world_send(w, 0, 1, NULL);
    sim_run_for(w->sim, 50000);
    EXPECT_EQ(world_dead_letters(w), 1);
    sim_run_for(w->sim, 120000);
    EXPECT_EQ(w->count, 3);
    EXPECT_EQ(world_dead_letters(w), 1);
    assert_in_range(w->got[1].at_ms - w->got[0].at_ms, 10000, 13000);
    assert_in_range(w->got[2].at_ms - w->got[1].at_ms, 30000, 33000);
    world_stop(w);
}

TEST(popping, a_callback_that_outlasts_the_invisible_time_counts_as_failed)
{
    struct world *w = start(3, "POP");
    SKY_OKAY(sky_push_consumer_options_set_pop_limits(w->options, 5000, 96));
    struct member_of_group *m = world_join(w, 0, NULL);
    m->takes_ms = 7000;
    world_send(w, 0, 1, NULL);
    world_await(w, 1);
    m->takes_ms = 4000;
    sim_run_for(w->sim, 60000);
    EXPECT_EQ(w->count, 2);
    EXPECT(world_statistics(m).failed == 1 && world_statistics(m).consumed == 1);
    world_stop(w);
}

TEST(popping, a_slow_member_takes_no_more_than_its_limit_and_acknowledges_before_it_ends)
{
    struct world *w = start(4, "POP");
    SKY_OKAY(sky_push_consumer_options_set_pop_limits(w->options, 60000, 10));
    SKY_OKAY(sky_push_consumer_options_set_pull_batch(w->options, 4));
    world_send(w, 0, 200, NULL);
    sim_run_for(w->sim, 2000);
    world_join(w, 0, NULL)->takes_ms = 30000;
    sim_run_for(w->sim, 5000);
    EXPECT_EQ(w->count, CLUSTER_BROKERS * 12);
    world_join(w, 1, NULL);
    sim_run_for(w->sim, 5000);
    EXPECT_EQ(w->count, 200);
    world_leave(&w->members[0]);
    sim_run_for(w->sim, 90000);
    world_each(w, 0, 200, 1);
    world_stop(w);
}

TEST(popping, what_comes_for_a_queue_that_was_dropped_or_a_consumer_that_ended_goes_back_untried)
{
    for (int ends = 0; ends < 2; ends++) {
        struct world *w = start(6, "POP");
        struct member_of_group *m = world_join(w, 0, NULL);
        sim_run_for(w->sim, 3000);
        SKY_OKAY(ends ? sky_push_consumer_shutdown_async(m->consumer, NULL, NULL) : sky_push_consumer_unsubscribe(m->consumer, "Orders"));
        sim_run_for(w->sim, 1000);
        if (ends) {
            sky_push_consumer_free(m->consumer);
            m->consumer = NULL;
        }
        world_send(w, 0, 1, NULL);
        sim_run_for(w->sim, 1000);
        world_join(w, 1, NULL);
        sim_run_for(w->sim, 20000); /* its lease is a minute */
        EXPECT(w->count == 1 && w->got[0].reconsume_times == 0);
        world_stop(w);
    }
}

static bool assign_as_told(void *ctx, const struct rpc_request *r, int32_t *code, struct buf *body)
{
    if (r->code != REQUEST_QUERY_ASSIGNMENT) return false;
    *code = RESPONSE_SUCCESS;
    buf_put_text(body, ctx);
    return true;
}

#define ASSIGNED(id, mode)                                                                                                       \
    "{\"messageQueueAssignments\":[{\"messageQueue\":{\"brokerName\":\"broker-a\",\"queueId\":" id "},\"mode\":\"" mode "\"}]}"

TEST(popping, no_assignment_changes_nothing_and_the_only_negative_queue_is_any_queue_of_a_pop)
{
    static const struct {
        const char *answer;
        int64_t queues; /* the retry topic gets the same answer */
    } rows[] = {{ASSIGNED("-1", "POP"), 2},
                {"{}", 2},
                {"{\"messageQueueAssignments\":[]}", 0},
                {ASSIGNED("-1", "PULL"), 0},
                {ASSIGNED("-2147483648", "POP"), 0},
                {ASSIGNED("2147483647", "POP"), 2}};
    struct world *w = start(5, "POP");
    struct member_of_group *m = world_join(w, 0, NULL);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        meddle(assign_as_told, (void *)rows[i].answer);
        sim_run_for(w->sim, 45000);
        EXPECT_EQ(world_statistics(m).queues, rows[i].queues);
    }
    world_stop(w);
}
