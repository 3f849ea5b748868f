/* Pull consumers with the real name server and brokers, in a simulated world. */
#include "client/world.h"

static const struct sky_queue A0 = {"broker-a", 0}, B1 = {"broker-b", 1};

struct reader {
    struct outcome last; /* first: callbacks find the reader by it */
    int64_t offset;
    struct sky_queues *queues;
    struct world *w;
    struct sim_fs *disk;
    struct sky_client *client;
    struct sky_pull_consumer_options *how;
    struct sky_pull_consumer *p;
};

/* Ten messages in each of the eight queues. */
static struct reader reader(uint64_t seed)
{
    struct reader r = {.w = world_start(seed), .how = sky_pull_consumer_options_new("takers"), .disk = sim_fs_new(seed)};
    r.client = world_client(r.w, "10.0.7.1", 7);
    client_use_fs(r.client, sim_fs_disk(r.disk));
    SKY_OKAY(sky_pull_consumer_options_set_start(r.how, SKY_START_FIRST, 0));
    world_send(r.w, 0, 80, "red");
    sim_run_for(r.w->sim, 1000);
    return r;
}

static enum sky_code ended(struct reader *r, struct sky_error *refused)
{
    SKY_OKAY(refused);
    return world_outcome(r->w, &r->last);
}

static void close_it(struct reader *r)
{
    EXPECT_EQ(ended(r, sky_pull_consumer_shutdown_async(r->p, outcome_done, r)), SKY_OK);
    SKY_FAILS(sky_pull_consumer_shutdown_async(r->p, outcome_done, r), SKY_CLOSED, NULL);
    sim_run_for(r->w->sim, 100); /* the callback returns */
    sky_pull_consumer_free(r->p);
    r->p = NULL;
}

static void end(struct reader *r)
{
    if (r->p) close_it(r);
    world_end_client(r->w, r->client);
    sky_client_free(r->client);
    sky_pull_consumer_options_free(r->how);
    sky_queues_free(r->queues);
    world_stop(r->w);
    sim_fs_free(r->disk);
}

static void open_assigned(struct reader *r, const char *tags)
{
    SKY_OKAY(sky_pull_consumer_open(r->client, r->how, &r->p));
    SKY_OKAY(sky_pull_consumer_assign(r->p, "Orders", tags, &A0, 1));
}

/* The offset of the first message; -1: none came within 20 s. */
static int64_t poll_for(struct reader *r, int32_t most)
{
    EXPECT_EQ(ended(r, sky_pull_consumer_poll_async(r->p, most, 20000, outcome_received, r)), SKY_OK);
    return sky_messages_count(r->last.messages) ? sky_message_queue_offset(sky_messages_at(r->last.messages, 0)) : -1;
}

static void on_offset(void *user, const struct sky_error *e, int64_t offset)
{
    ((struct reader *)user)->offset = offset;
    outcome_done(user, e);
}

static void on_queues(void *user, const struct sky_error *e, struct sky_queues *queues)
{
    ((struct reader *)user)->queues = queues;
    outcome_done(user, e);
}

static int64_t offset(struct reader *r, enum sky_offset which, int64_t time_ms)
{
    EXPECT_EQ(ended(r, sky_pull_consumer_offset_async(r->p, "Orders", &A0, which, time_ms, on_offset, r)), SKY_OK);
    return r->offset;
}

static enum sky_code seek(struct reader *r, const struct sky_queue *q, int64_t to)
{
    return ended(r, sky_pull_consumer_seek_async(r->p, "Orders", q, to, outcome_done, r));
}

static void count_queues(void *user, const char *topic, const struct sky_queue *queues, size_t count)
{
    (void)topic, (void)queues;
    *(size_t *)user = *(size_t *)user * 10 + count;
}

TEST(polling, a_subscriber_reads_queues_in_turn_and_shares_them_with_who_joins)
{
    struct reader r = reader(1);
    size_t assignments = 0;
    sky_pull_consumer_options_set_assignment_listener(r.how, count_queues, &assignments);
    SKY_OKAY(sky_pull_consumer_open(r.client, r.how, &r.p));
    SKY_OKAY(sky_pull_consumer_subscribe(r.p, "Orders", NULL));
    sim_run_for(r.w->sim, 3000);
    for (int i = 0; i < 16; i++) EXPECT_EQ(poll_for(&r, 5), i / 8 * 5);
    EXPECT_EQ(poll_for(&r, 5), -1);
    struct member_of_group *other = world_join(r.w, 0, NULL);
    sim_run_for(r.w->sim, 3000);
    world_send(r.w, 80, 80, NULL);
    while (poll_for(&r, 5) >= 0) continue;
    EXPECT_EQ(other->count, 40);
    EXPECT_EQ(assignments, 84); /* eight, then four */
    world_each(r.w, 0, 160, 1);
    end(&r);
}

TEST(polling, what_was_polled_is_committed_only_by_the_next_poll_or_the_shutdown)
{
    struct reader r = reader(2);
    open_assigned(&r, NULL);
    EXPECT_EQ(poll_for(&r, 3), 0);
    EXPECT_EQ(poll_for(&r, 3), 3);
    sim_run_for(r.w->sim, 60000);
    EXPECT_EQ(offset(&r, SKY_OFFSET_POSITION, 0), 6);
    EXPECT_EQ(offset(&r, SKY_OFFSET_COMMITTED, 0), 3);
    close_it(&r);
    open_assigned(&r, NULL);
    EXPECT_EQ(poll_for(&r, 4), 6);
    sim_run_for(r.w->sim, 60000); /* nor does a pull that finds nothing commit them */
    EXPECT_EQ(offset(&r, SKY_OFFSET_COMMITTED, 0), 6);
    end(&r);
}

TEST(polling, without_auto_commit_only_the_user_commits_at_the_broker_or_in_the_file)
{
    for (int broadcast = 0; broadcast < 2; broadcast++) {
        struct reader r = reader(3);
        sky_pull_consumer_options_set_auto_commit(r.how, false);
        sky_pull_consumer_options_set_broadcast(r.how, broadcast);
        open_assigned(&r, NULL);
        while (poll_for(&r, 4) >= 0) continue;
        EXPECT_EQ(offset(&r, SKY_OFFSET_COMMITTED, 0), -1);
        EXPECT_EQ(ended(&r, sky_pull_consumer_commit_async(r.p, outcome_done, &r)), SKY_OK);
        EXPECT_EQ(offset(&r, SKY_OFFSET_COMMITTED, 0), 10);
        EXPECT_EQ(ended(&r, sky_pull_consumer_commit_offset_async(r.p, "Orders", &A0, 7, outcome_done, &r)), SKY_OK);
        close_it(&r);
        open_assigned(&r, NULL);
        EXPECT_EQ(offset(&r, SKY_OFFSET_COMMITTED, 0), 7);
        EXPECT_EQ(poll_for(&r, 4), 7);
        end(&r);
    }
}

TEST(polling, a_seek_discards_what_was_fetched_ahead_and_stays_within_the_queue)
{
    struct reader r = reader(4);
    open_assigned(&r, NULL);
    EXPECT_EQ(seek(&r, &A0, 6), SKY_OK); /* before the route is known */
    EXPECT_EQ(poll_for(&r, 1), 6);
    EXPECT_EQ(seek(&r, &A0, 0), SKY_OK);
    EXPECT_EQ(poll_for(&r, 1), 0);
    EXPECT_EQ(seek(&r, &A0, 11), SKY_INVALID);
    EXPECT_EQ(seek(&r, &B1, 0), SKY_STATE);
    EXPECT_EQ(poll_for(&r, 1), 1);
    int64_t later = sky_message_stored_ms(sky_messages_at(r.last.messages, 0)) + 10000;
    EXPECT_EQ(seek(&r, &A0, 10), SKY_OK);
    EXPECT_EQ(poll_for(&r, 1), -1);
    world_send(r.w, 80, 16, NULL);
    sim_run_for(r.w->sim, 1000);
    EXPECT_EQ(offset(&r, SKY_OFFSET_FIRST, 0), 0);
    EXPECT_EQ(offset(&r, SKY_OFFSET_AT_TIME, later), 10);
    EXPECT_EQ(offset(&r, SKY_OFFSET_END, 0), 12);
    end(&r);
}

TEST(polling, a_paused_queue_keeps_its_place_while_others_are_assigned_and_read)
{
    struct reader r = reader(5);
    open_assigned(&r, NULL);
    EXPECT_EQ(poll_for(&r, 2), 0);
    EXPECT_EQ(ended(&r, sky_pull_consumer_pause_async(r.p, "Orders", &A0, true, outcome_done, &r)), SKY_OK);
    SKY_OKAY(sky_pull_consumer_assign(r.p, "Orders", NULL, (struct sky_queue[]){A0, B1, B1}, 3));
    while (poll_for(&r, 32) >= 0) continue;
    EXPECT_EQ(r.w->count, 12);
    SKY_OKAY(sky_pull_consumer_pause_async(r.p, "Orders", &A0, false, NULL, NULL));
    EXPECT_EQ(poll_for(&r, 2), 2);
    SKY_OKAY(sky_pull_consumer_unsubscribe(r.p, "Orders"));
    EXPECT_EQ(poll_for(&r, 2), -1);
    end(&r);
}

TEST(polling, who_assigns_himself_queues_filters_them_and_takes_no_share_of_the_group)
{
    struct reader r = reader(6);
    sky_pull_consumer_options_set_auto_commit(r.how, false);
    open_assigned(&r, "blue");
    world_send(r.w, 80, 8, "blue");
    EXPECT_EQ(poll_for(&r, 32), 10);
    world_join(r.w, 0, NULL);
    world_await(r.w, 1 + 88);
    end(&r);
}

TEST(polling, who_gives_up_his_last_subscription_leaves_the_group_at_once_and_may_join_again)
{
    for (int assigns = 0; assigns < 2; assigns++) {
        struct reader r = reader(8);
        struct member_of_group *other = world_join(r.w, 0, NULL);
        SKY_OKAY(sky_pull_consumer_open(r.client, r.how, &r.p));
        for (int round = 0; round < 2; round++) {
            SKY_OKAY(sky_pull_consumer_subscribe(r.p, "Orders", NULL));
            sim_run_for(r.w->sim, 25000);
            int64_t shared = world_statistics(other).queues;
            SKY_OKAY(assigns ? sky_pull_consumer_assign(r.p, "Orders", NULL, &A0, 1) : sky_pull_consumer_unsubscribe(r.p, "Orders"));
            sim_run_for(r.w->sim, 2000);
            EXPECT(world_statistics(other).queues >= shared + 4); /* and perhaps one of the retry topic */
        }
        end(&r);
    }
}

TEST(polling, who_only_assigns_himself_queues_does_not_keep_his_client_in_the_group)
{
    struct reader r = reader(9);
    struct member_of_group *other = world_join(r.w, 0, NULL);
    struct sky_pull_consumer *assigned;
    SKY_OKAY(sky_pull_consumer_open(r.client, r.how, &assigned));
    SKY_OKAY(sky_pull_consumer_assign(assigned, "Orders", NULL, &A0, 1));
    SKY_OKAY(sky_pull_consumer_open(r.client, r.how, &r.p));
    SKY_OKAY(sky_pull_consumer_subscribe(r.p, "Orders", NULL));
    sim_run_for(r.w->sim, 25000);
    int64_t shared = world_statistics(other).queues;
    close_it(&r);
    sim_run_for(r.w->sim, 2000);
    EXPECT(world_statistics(other).queues >= shared + 4);
    r.p = assigned;
    end(&r);
}

TEST(polling, an_expression_chooses_among_the_queues_that_the_strategy_chose)
{
    struct reader r = reader(10);
    struct sky_strategy *one = sky_strategy_new();
    SKY_OKAY(sky_strategy_set_allocation(one, SKY_ALLOCATE_CONFIG));
    SKY_OKAY(sky_strategy_add_queue(one, "Orders", &B1));
    sky_pull_consumer_options_set_strategy(r.how, one);
    sky_strategy_free(one);
    SKY_OKAY(sky_pull_consumer_open(r.client, r.how, &r.p));
    SKY_OKAY(sky_pull_consumer_subscribe_sql(r.p, "Orders", "number >= 40"));
    while (poll_for(&r, 32) >= 0) continue;
    EXPECT_EQ(r.w->count, 5);
    for (size_t i = 0; i < r.w->count; i++) EXPECT(r.w->got[i].number >= 40 && r.w->got[i].queue_id == B1.id);
    end(&r);
}

TEST(polling, no_more_is_fetched_ahead_than_the_batch_and_the_limits_allow)
{
    for (int by_span = 0; by_span < 2; by_span++) {
        struct reader r = reader(11);
        SKY_OKAY(sky_pull_consumer_options_set_pull_batch(r.how, 3));
        SKY_OKAY(sky_pull_consumer_options_set_queue_limits(r.how, by_span ? 1000 : 4, 100, by_span ? 1 : 2000));
        open_assigned(&r, NULL);
        sim_run_for(r.w->sim, 3000);
        EXPECT_EQ(poll_for(&r, 32), 0);
        EXPECT_EQ(r.w->count, by_span ? 3 : 6);
        end(&r);
    }
}

TEST(polling, offsets_of_broadcasting_lie_in_the_folder_that_was_named)
{
    static const struct {
        const char *folder;
        int64_t first;
    } rows[] = {{"/one", 0}, {"/other", 0}, {"/one", 4}};
    struct reader r = reader(12);
    sky_pull_consumer_options_set_broadcast(r.how, true);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        SKY_OKAY(sky_pull_consumer_options_set_offset_folder(r.how, rows[i].folder));
        open_assigned(&r, NULL);
        EXPECT_EQ(poll_for(&r, 4), rows[i].first);
        close_it(&r);
    }
    end(&r);
}

TEST(polling, failures_are_told_and_never_look_like_a_missing_offset)
{
    struct reader r = reader(7);
    struct outcome waiting = {.over = false};
    size_t count;
    open_assigned(&r, NULL);
    EXPECT_EQ(poll_for(&r, 32), 0);
    EXPECT_EQ(ended(&r, sky_pull_consumer_queues_async(r.p, "Nowhere", on_queues, &r)), SKY_NO_ROUTE);
    EXPECT_EQ(ended(&r, sky_pull_consumer_queues_async(r.p, "Orders", on_queues, &r)), SKY_OK);
    EXPECT_TEXT(slice_text(sky_queues_items(r.queues, &count)[4].broker), "broker-b");
    EXPECT_EQ(count, 8);
    meddle(refuse, &(struct refusal){REQUEST_QUERY_CONSUMER_OFFSET, RESPONSE_SYSTEM_ERROR, 1});
    EXPECT_EQ(ended(&r, sky_pull_consumer_offset_async(r.p, "Orders", &A0, SKY_OFFSET_COMMITTED, 0, on_offset, &r)), SKY_REFUSED);
    meddle(refuse, &(struct refusal){REQUEST_UPDATE_CONSUMER_OFFSET, RESPONSE_SYSTEM_BUSY, 1});
    EXPECT_EQ(ended(&r, sky_pull_consumer_commit_async(r.p, outcome_done, &r)), SKY_BUSY);
    SKY_FAILS(sky_pull_consumer_assign(r.p, "Orders", NULL, &(struct sky_queue){"broker-a", INT32_MIN}, 1), SKY_INVALID, "id");
    SKY_OKAY(sky_pull_consumer_poll_async(r.p, 1, 86400000, outcome_received, &waiting));
    close_it(&r);
    EXPECT(waiting.over && waiting.code == SKY_CLOSED);
    end(&r);
}

TEST(polling, a_timeout_within_the_time_that_brokers_hold_a_pull_is_refused_by_name)
{
    struct sky_pull_consumer_options *o = sky_pull_consumer_options_new("takers");
    SKY_FAILS(sky_pull_consumer_options_set_pull_times(o, 20000, 10000), SKY_INVALID, "raise timeout_ms");
    SKY_OKAY(sky_pull_consumer_options_set_pull_times(o, 20000, 20001));
    sky_pull_consumer_options_free(o);
}
