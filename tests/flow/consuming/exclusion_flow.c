/* exclusion_flow.c: `group exclude` and `group include`, and the advice that leads to them. */
#include "base/text.h"
#include "codec/body/body_heartbeat.h"
#include "codec/body/body_queue.h"
#include "flow/consuming/group_kit.h"

enum { A, B, BROKERS, HOUR_MS = 3600000 };

static struct team *start(int members)
{
    struct team *t = team_start(BROKERS, 1, NULL);
    for (int slot = 0; slot < members; slot++)
        team_join(t, slot, (struct consumer){"", "T", "*", MODEL_CLUSTERING});
    return t;
}

static void exclude(struct team *t, const char *line)
{
    team_admin(t, line, ADMIN_FINE, "consumer excluded");
}

static int32_t code_of(struct answer *a)
{
    EXPECT(a);
    int32_t code = a->frame.code;
    answer_free(a);
    return code;
}

static void send_message(struct team *t, int broker)
{
    struct send_header h = {
        .producer_group = SLICE("P"), .topic = SLICE("T"), .default_topic = SLICE("TBW102")};
    EXPECT_EQ(code_of(caller_call(t->world->brokers[broker].caller, REQUEST_SEND_MESSAGE_V2,
                                  &send_v2_kind, &h, SLICE("x"))),
              RESPONSE_SUCCESS);
}

static int32_t pull(struct caller *link)
{
    struct pull_header h = {.consumer_group = SLICE("G"), .topic = SLICE("T"), .max_msg_nums = 32};
    return code_of(caller_call(link, REQUEST_PULL_MESSAGE, &pull_kind, &h, SLICE("")));
}

static int32_t begin_pop(struct caller *link)
{
    struct pop_header h = {.consumer_group = SLICE("G"),
                           .topic = SLICE("T"),
                           .queue_id = -1,
                           .max_msg_nums = 32,
                           .invisible_time = 60000,
                           .poll_time = 20000};
    return caller_request(link, REQUEST_POP_MESSAGE, &pop_kind, &h, SLICE(""));
}

static bool lock(struct team *t, int slot)
{
    struct message_queue queue = {SLICE("T"), SLICE("broker-a"), 0};
    struct lock_request request = {slice_text(t->members[slot].id), SLICE("G"), {&queue, 1}};
    struct buf body = BUF_EMPTY;
    bean_encode(&lock_request_bean, &request, JSON_STRICT, &body);
    struct answer *a =
        caller_call(t->members[slot].links[A], REQUEST_LOCK_BATCH_MQ, NULL, NULL, buf_slice(&body));
    bool is_granted = text_contains(a->frame.body, "broker-a");
    answer_free(a);
    buf_done(&body);
    return is_granted;
}

TEST(exclusion, it_holds_on_all_brokers_through_reconnects_and_restarts_until_it_is_ended)
{
    struct team *t = start(2);
    team_count_notices(t, 0);
    exclude(t, "group exclude G c1");
    team_expect(t, "skylark admin group include G c1");
    EXPECT_EQ(team_count_notices(t, 0), BROKERS);
    world_stop_broker(t->world, B);
    world_start_broker(t->world, B);
    team_connect(t, 0, B);
    for (int broker = A; broker < BROKERS; broker++) {
        team_connect(t, 1, broker);
        EXPECT(team_lists(t, broker, 0) && !team_lists(t, broker, 1));
        EXPECT_EQ(pull(t->members[1].links[broker]), RESPONSE_NO_PERMISSION);
    }
    sim_run_for(t->world->sim, 31000);
    EXPECT_EQ(team_count_assigned(t, A, 0), 2);
    EXPECT_EQ(team_count_assigned(t, A, 1), 0);
    team_admin(t, "group describe G", ADMIN_FINE, "false excluded");
    team_count_notices(t, 1);
    team_admin(t, "group include G c1", ADMIN_FINE, "consumer included");
    EXPECT_EQ(team_count_notices(t, 1), BROKERS);
    EXPECT(team_lists(t, A, 1) && team_lists(t, B, 1));
    EXPECT_EQ(pull(t->members[1].links[A]), RESPONSE_PULL_NOT_FOUND);
    team_stop(t);
}

TEST(exclusion, a_mistyped_client_and_the_last_consumer_need_force)
{
    struct team *t = start(2);
    team_admin(t, "group exclude G c11", ADMIN_FAILED, "the nearest client id is \"c1\"");
    team_admin(t, "group exclude H c1", ADMIN_FAILED, "does not exist");
    team_admin(t, "group include G c11", ADMIN_FAILED, "is not excluded from group G");
    team_admin(t, "group include G c1", ADMIN_FINE, "was not excluded");
    exclude(t, "group exclude G c1");
    exclude(t, "group exclude G c1");
    team_admin(t, "group exclude G c0", ADMIN_FAILED, "is the last working consumer");
    EXPECT(team_lists(t, A, 0));
    exclude(t, "group exclude G c0 --force");
    team_expect(t, "its messages wait");
    team_admin(t, "why group G", ADMIN_FINE, "consumers c0, c1 are excluded from group G, which");
    team_expect(t, "skylark admin group include G c0 ");
    team_stop(t);
}

TEST(exclusion, old_entries_of_consumers_that_are_gone_end_with_the_next_one)
{
    struct team *t = start(3);
    exclude(t, "group exclude G c1");
    exclude(t, "group exclude G old-pod --force");
    for (int i = 0; i < 2; i++) {
        sim_run_for(t->world->sim, HOUR_MS / 2);
        for (int slot = 0; slot < 3; slot++)
            team_heartbeat(t, slot);
        exclude(t, i ? "group exclude G c2" : "group exclude G young-pod --force");
    }
    team_admin(t, "group include G old-pod", ADMIN_FAILED, "excluded: c1, young-pod, c2");
    team_stop(t);
}

TEST(exclusion, files_and_other_changes_of_the_group_leave_it_alone)
{
    struct team *t = start(2);
    exclude(t, "group exclude G c1");
    team_admin(t, "cluster export", ADMIN_FINE, "name: G");
    EXPECT(!strstr(t->output, "excluded"));
    team_admin(t, "cluster apply --yes --text {\"groups\":[{\"name\":\"G\",\"retryMaxTimes\":3}]}",
               ADMIN_FINE, "retryMaxTimes");
    team_admin(t, "group create G", ADMIN_FINE, "saved");
    EXPECT(!team_lists(t, A, 1) && !team_lists(t, B, 1));
    team_stop(t);
}

TEST(exclusion, a_lock_is_not_renewed_and_runs_out_before_another_consumer_gets_it)
{
    struct team *t = start(2);
    EXPECT(lock(t, 1));
    exclude(t, "group exclude G c1");
    sim_run_for(t->world->sim, 58000);
    EXPECT(!lock(t, 1) && !lock(t, 0));
    sim_run_for(t->world->sim, 3000);
    EXPECT(!lock(t, 1) && lock(t, 0));
    team_stop(t);
}

TEST(exclusion, a_pop_that_was_waiting_leaves_the_message_to_another)
{
    struct team *t = start(2);
    struct caller *excluded = t->members[1].links[A], *other = t->members[0].links[A];
    int32_t first = begin_pop(excluded);
    sim_run_for(t->world->sim, 100);
    int32_t second = begin_pop(other);
    exclude(t, "group exclude G c1");
    send_message(t, A);
    EXPECT_EQ(code_of(caller_reply(other, second, 100)), RESPONSE_SUCCESS);
    EXPECT_EQ(code_of(caller_reply(excluded, first, 20000)), RESPONSE_NO_PERMISSION);
    team_stop(t);
}

/* --- advice --- */

static void expect_first_line(const struct team *t, const char *part)
{
    const char *found = strstr(t->output, part);
    if (!found || found > strchr(t->output, '\n')) fail_msg("not first: %s\n%s", part, t->output);
}

TEST(exclusion, the_stuck_consumer_comes_before_the_idle_ones)
{
    struct team *t = start(5);
    send_message(t, B);
    EXPECT_EQ(pull(t->members[1].links[B]), RESPONSE_SUCCESS);
    sim_run_for(t->world->sim, 16000);
    team_admin(t, "why group G", ADMIN_FINE, "3 of 5 consumers have no queue");
    expect_first_line(t, "consumer c1 has not finished the message ");
    expect_first_line(t, "skylark admin group exclude G c1 ");
    team_admin(t, "group scale G --seconds 0", ADMIN_FINE, "T: consumer c1 has not finished");
    team_expect(t, "skylark admin group exclude G c1 ");
    EXPECT(!strstr(t->output, "--apply queues") && !strstr(t->output, "recommended"));
    exclude(t, "group exclude G c1");
    team_admin(t, "why group G", ADMIN_FINE, "consumer c1 is excluded from group G");
    EXPECT(!strstr(t->output, "group exclude"));
    team_admin(t, "group scale G --seconds 0", ADMIN_FINE, "consumer c1 is excluded");
    team_expect(t, "2 of 4 are idle");
    team_stop(t);
}

TEST(exclusion, a_silent_consumer_is_named_first)
{
    struct team *t = start(5);
    for (int broker = A; broker < BROKERS; broker++)
        caller_pause(t->members[1].links[broker], true);
    sim_run_for(t->world->sim, 37000);
    team_admin(t, "why group G", ADMIN_FINE, "2 of 4 consumers have no queue");
    expect_first_line(t, "consumer c1 is connected but silent");
    team_admin(t, "group scale G --seconds 0", ADMIN_FINE, "consumer c1 is silent");
    team_admin(t, "group describe G", ADMIN_FINE, "false silent");
    team_stop(t);
}

/* --- gRPC consumers --- */

static struct world_received receive(struct team *t, const char *client)
{
    struct v2_receive_message_request request = world_receive_request(t->world, "G", "T");
    request.auto_renew = true;
    return world_receive(t->world, client, &request);
}

static struct team *start_grpc(const char *group)
{
    struct team *t = team_start(1, 1, NULL);
    world_group(t->world, group);
    world_consumer(t->world, "hung", "G", "T");
    world_consumer(t->world, "other", "G", "T");
    EXPECT_EQ(receive(t, "other").count, 0);
    send_message(t, A);
    EXPECT_EQ(receive(t, "hung").count, 1);
    return t;
}

TEST(exclusion, the_messages_of_a_hung_grpc_consumer_go_to_another)
{
    for (int is_fifo = 0; is_fifo < 2; is_fifo++) {
        struct team *t = start_grpc(is_fifo ? "{\"groupName\":\"G\",\"consumeMessageOrderly\":true}"
                                            : "{\"groupName\":\"G\"}");
        world_run_alive(t->world, "hung", "G", 60000);
        exclude(t, "group exclude G hung");
        world_run_alive(t->world, "hung", "G", is_fifo ? 58000 : 8000);
        struct v2_receive_message_request request = world_receive_request(t->world, "G", "T");
        request.long_polling_timeout->seconds = 10;
        int64_t begun_ms = tasks_mono_ms(&t->world->client_loop->tasks);
        EXPECT_EQ(world_receive(t->world, "other", &request).count, 1);
        assert_in_range(tasks_mono_ms(&t->world->client_loop->tasks) - begun_ms, 1000, 9000);
        team_stop(t);
    }
}

TEST(exclusion, a_grpc_consumer_gets_empty_receives_and_can_finish_what_it_holds)
{
    struct team *t = start_grpc("{\"groupName\":\"G\"}");
    send_message(t, A);
    struct v2_message *held = receive(t, "hung").messages[0];
    exclude(t, "group exclude G hung");
    EXPECT_EQ(world_ack(t->world, "hung", "G", held), V2_CODE_OK);
    send_message(t, A);
    /* The broker refuses the first receive, and the proxy holds back the second. */
    for (int i = 0; i < 2; i++)
        EXPECT_EQ(receive(t, "hung").code, V2_CODE_MESSAGE_NOT_FOUND);
    team_admin(t, "why group G", ADMIN_FINE, "consumer hung is excluded");
    EXPECT(!strstr(t->output, "was refused"));
    team_run(t, "doctor");
    EXPECT(!strstr(t->output, "was refused"));
    team_admin(t, "group include G hung", ADMIN_FINE, "consumer included");
    size_t count = 0;
    for (int i = 0; i < 3 && !count; i++)
        count = receive(t, "hung").count;
    EXPECT(count > 0);
    team_stop(t);
}
