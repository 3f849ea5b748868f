/* A consumer with a backlog beside a producer at full speed (docs/reference/limits.md). Each step
 * of 1 ms renews the requests that were answered: two sends for every pull, so the consumer loses
 * ground unless the broker intervenes. */
#include "flow/flow.h"
#include "flow/operations/why_kit.h"

#include "broker/disk/catch_up.h"
#include "broker/disk/disk.h"

#include <stdio.h>
#include <stdlib.h>

enum { SENDS_IN_FLIGHT = 2, NONE = -1, PULL_COMMITS = 1, PULL_HAS_SUBSCRIPTION = 4 };

struct race {
    struct flow *flow;
    struct tasks_ops busy_ops;
    struct caller *producer;
    char *body;
    int32_t sends[SENDS_IN_FLIGHT]; /* their opaques, or NONE */
    int64_t stored;
    int32_t pull;
    int32_t pull_messages;
    int64_t pull_every_ms; /* 0: the consumer is gone */
    bool evicts;           /* Each pull must wait for the disk. */
    int64_t consumed;
    int64_t queue_end; /* At the last pull. A send of the same step may follow it. */
};

static int64_t never_idle(struct tasks *tasks)
{
    (void)tasks;
    return 0;
}

static void saturate_loop(struct race *race)
{
    struct tasks *tasks = rpc_tasks(race->flow->loop);
    race->busy_ops = *tasks->ops;
    race->busy_ops.idle_us = never_idle;
    tasks->ops = &race->busy_ops;
}

/* Returns the reply to the request if it has come, and then forgets the request. */
static struct answer *take_reply(struct caller *caller, int32_t *opaque)
{
    struct answer *reply = *opaque == NONE ? NULL : caller_reply(caller, *opaque, 0);
    if (reply) *opaque = NONE;
    return reply;
}

static void step_producer(struct race *race)
{
    for (size_t i = 0; i < SENDS_IN_FLIGHT; i++) {
        struct answer *reply = take_reply(race->producer, &race->sends[i]);
        if (reply) {
            EXPECT_EQ(reply->frame.code, RESPONSE_SUCCESS);
            answer_free(reply);
            race->stored++;
        }
        if (race->sends[i] != NONE) continue;
        race->sends[i] = flow_send_begin(race->flow, race->producer, "T", race->body);
    }
}

static void step_consumer(struct race *race)
{
    struct flow *flow = race->flow;
    struct answer *reply = take_reply(flow->caller, &race->pull);
    if (reply) {
        struct pull_reply_header header;
        EXPECT_OK(header_decode(&pull_reply_kind, &reply->frame, &header));
        race->consumed = header.next_begin_offset;
        race->queue_end = header.max_offset;
        answer_free(reply);
    }
    if (race->pull != NONE || !race->pull_every_ms) return;
    if (sim_now_ms(flow->sim) % race->pull_every_ms) return;
    struct pull_header header = {
        .topic = SLICE("T"),
        .consumer_group = SLICE("G"),
        .queue_offset = race->consumed,
        .commit_offset = race->consumed,
        .max_msg_nums = race->pull_messages,
        .sys_flag = PULL_HAS_SUBSCRIPTION | PULL_COMMITS,
        .subscription = SLICE("*"),
        .expression_type = SLICE("TAG"),
    };
    if (race->evicts) sim_fs_evict(flow->disk, "/store/commitlog");
    race->pull = caller_request(flow->caller, REQUEST_PULL_MESSAGE, &pull_kind, &header, SLICE(""));
}

/* Runs for so long, or until the consumer has caught up. Returns whether it has. */
static bool run(struct race *race, int64_t ms)
{
    for (int64_t i = 0; i < ms; i++) {
        step_producer(race);
        step_consumer(race);
        if (race->consumed && race->consumed >= race->queue_end) return true;
        sim_run_for(race->flow->sim, 1);
    }
    return false;
}

static struct race *start_race(const char *setting, size_t body_bytes, int64_t backlog)
{
    const char *const settings[] = {"catchUpMinLagBytes=100000", setting, NULL};
    struct race *race = must_zero(sizeof *race);
    struct flow *flow = race->flow = flow_start(settings);
    struct sim_options *network = sim_tune(flow->sim);
    network->delay_max_us = network->delay_min_us;
    network->spike_permille = network->split_permille = 0;
    network->window_min_bytes = network->window_max_bytes;
    network->work_max_us = 100;
    flow->stays_warm = true;
    caller_close(flow->caller);
    flow->caller = flow_caller(flow);
    flow_make_topic(flow, "T", 1);
    race->producer = flow_caller(flow);
    race->body = must_zero(body_bytes + 1);
    memset(race->body, 'x', body_bytes);
    race->pull = race->sends[0] = race->sends[1] = NONE;
    run(race, backlog / SENDS_IN_FLIGHT);
    sim_run_for(flow->sim, 11000); /* Only synced data can be evicted. */
    race->pull_messages = 1;
    race->pull_every_ms = 1;
    return race;
}

static void stop_race(struct race *race)
{
    caller_close(race->producer);
    flow_stop(race->flow);
    free(race->body);
    free(race);
}

static int64_t count_pauses(struct race *race)
{
    return flow_metric(race->flow, "skylark_sender_pauses_total");
}

static struct why why_send(struct race *race, const char *text)
{
    struct why_send_header header = {.topic = SLICE("T")};
    struct flow *flow = race->flow;
    return why_ask(flow->caller, &flow->arena, REQUEST_WHY_SEND, &why_send_kind, &header, text);
}

static void set_config(struct race *race, const char *line)
{
    EXPECT_EQ(flow_code(race->flow, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, line, NULL),
              RESPONSE_SUCCESS);
}

TEST(catch_up, a_backlog_drains_on_a_saturated_loop_and_why_names_the_pauses)
{
    struct race *race = start_race(NULL, 100, 600);
    saturate_loop(race);
    EXPECT(!run(race, 2500));
    /* Another group reads on the same connection, and is not behind. */
    struct pull_header other = {
        .topic = SLICE("T"),
        .consumer_group = SLICE("H"),
        .queue_offset = race->stored - 1,
        .max_msg_nums = 32,
        .sys_flag = PULL_HAS_SUBSCRIPTION,
        .subscription = SLICE("*"),
        .expression_type = SLICE("TAG"),
    };
    EXPECT_EQ(flow_pull_header(race->flow, &other).code, RESPONSE_SUCCESS);
    struct why why = why_send(race, "group G on topic T catches up (catchUpReadPercent=200)");
    EXPECT_TEXT(why_fact(&why, "pausedPercent"), "75");
    int64_t stored = race->stored;
    EXPECT(!run(race, 1000));
    EXPECT(race->stored - stored >= 1000 * SENDS_IN_FLIGHT / 4);
    EXPECT(run(race, 10000));
    EXPECT(count_pauses(race) > 0);
    why_send(race, "no recent send to this topic was rejected");
    stop_race(race);
}

TEST(catch_up, the_advised_setting_ends_the_pauses_and_the_finding)
{
    struct race *race = start_race(NULL, 100, 600);
    saturate_loop(race);
    EXPECT(!run(race, 2500));
    char *sentence = must_dup(why_send(race, "'skylark admin broker config set ").sentence);
    char *setting = strstr(sentence, "config set ") + strlen("config set ");
    setting[strcspn(setting, " ")] = '=';
    setting[strcspn(setting, "'")] = 0;
    set_config(race, setting);
    free(sentence);
    EXPECT(!run(race, 500));
    int64_t pauses = count_pauses(race);
    EXPECT(!run(race, 500));
    EXPECT_EQ(count_pauses(race), pauses);
    why_send(race, "no recent send to this topic was rejected");
    stop_race(race);
}

TEST(catch_up, a_backlog_drains_when_the_disk_is_the_limit)
{
    struct race *race = start_race(NULL, 100, 2000);
    race->evicts = true;
    race->pull_messages = 4;
    sim_process_delay_work(race->flow->process, 2);
    run(race, 500);
    EXPECT(race->stored - race->consumed > 2000);
    EXPECT(run(race, 15000));
    EXPECT(count_pauses(race) > 0);
    sim_process_delay_work(race->flow->process, 0);
    stop_race(race);
}

TEST(catch_up, either_key_gives_producers_their_full_rate)
{
    const char *const settings[] = {"catchUpReadPercent=0", "coldReadShareDivisor=16"};
    for (size_t i = 0; i < 2; i++) {
        struct race *race = start_race(settings[i], 100, 600);
        saturate_loop(race);
        EXPECT(!run(race, 1500));
        EXPECT(race->stored - race->consumed > 2000);
        EXPECT_EQ(count_pauses(race), 0);
        stop_race(race);
    }
}

TEST(catch_up, a_consumer_that_is_slow_or_gone_does_not_slow_producers)
{
    struct race *race = start_race(NULL, 100, 600);
    saturate_loop(race);
    race->pull_every_ms = 20;
    EXPECT(!run(race, 1500));
    EXPECT(race->consumed > 0);
    EXPECT_EQ(count_pauses(race), 0);
    race->pull_every_ms = 1;
    run(race, 1500);
    race->pull_every_ms = 0;
    run(race, 600);
    int64_t pauses = count_pauses(race);
    EXPECT(pauses > 0);
    run(race, 500);
    EXPECT_EQ(count_pauses(race), pauses);
    stop_race(race);
}

static bool is_reported_as_throttled(struct race *race)
{
    struct flow *flow = race->flow;
    struct why_group_header header = {.consumer_group = SLICE("G")};
    struct why why =
        why_ask(flow->caller, &flow->arena, REQUEST_WHY_GROUP, &why_group_kind, &header, "");
    for (size_t i = 0; i < why.causes.count; i++) {
        if (!slice_eq(why.causes.items[i].name, SLICE("cold_reads_throttled"))) continue;
        why_expect_text(why.causes.items[i].finding, "coldReadShareDivisor=16 limits to 1/16");
        why_expect_text(why.causes.items[i].remedy, "config set coldReadShareDivisor 0'");
        return true;
    }
    return false;
}

TEST(catch_up, why_names_the_throttle_of_cold_reads_only_while_it_applies)
{
    struct race *race = start_race(NULL, 16000, 400);
    race->pull_messages = 8;
    set_config(race, "coldReadShareDivisor=16");
    saturate_loop(race);
    run(race, 5);
    EXPECT(!is_reported_as_throttled(race));
    race->pull_every_ms = 0;
    run(race, 50);
    flow_evict(race->flow);
    race->pull_every_ms = 1;
    run(race, 100);
    EXPECT(is_reported_as_throttled(race));
    sim_run_for(race->flow->sim, 11000);
    EXPECT(!is_reported_as_throttled(race));
    set_config(race, "coldReadShareDivisor=0");
    saturate_loop(race);
    flow_evict(race->flow);
    run(race, 100);
    EXPECT(!is_reported_as_throttled(race));
    stop_race(race);
}

static bool remembers_throttled_read(struct broker *broker, int number)
{
    char group[16];
    snprintf(group, sizeof group, "G%d", number);
    struct catch_up_reader reader = {slice_text(group), SLICE("T")};
    feature_disk(broker)->was_throttled = true;
    catch_up_note_read(broker, NULL, &reader, &(struct read_result){0});
    feature_disk(broker)->was_throttled = false;
    return catch_up_is_throttled(broker, reader.group, reader.topic);
}

TEST(catch_up, remembers_10000_throttled_readers_at_a_time)
{
    struct flow *flow = flow_start((const char *const[]){"coldReadShareDivisor=16", NULL});
    for (int i = 0; i <= 10000; i++)
        EXPECT_EQ(remembers_throttled_read(flow->broker, i), i < 10000);
    sim_run_for(flow->sim, 21000);
    EXPECT(remembers_throttled_read(flow->broker, 10000));
    flow_stop(flow);
}
