/* The causes that `why group` and the metrics find, with consumers whose running info is scripted.
 * tests/system/consuming/diagnosis checks the same against the Java client. */
#include "flow/consuming/pop_kit.h"
#include "flow/operations/why_kit.h"

#include "base/metrics/metric_text.h"
#include "base/text.h"
#include "codec/body/body_running.h"
#include "codec/body/body_topic_config.h"
#include "os/scrape.h"

#include <stdio.h>

enum { CONSUMERS_MAX = 5, QUEUES_MAX = 8, PROPERTIES_MAX = 8, ASKED_WITHIN_MS = 100 };

struct consumer {
    struct caller *caller;
    bool silent;
    const char *raw_info; /* sent in place of the running info, unless NULL */
    struct pair properties[PROPERTIES_MAX];
    struct client_queue queues[QUEUES_MAX];
    struct client_running info;
};

struct scene {
    struct flow *flow;
    struct consumer consumers[CONSUMERS_MAX];
    size_t count;
    struct why why; /* the last explanation */
};

/* Starts a broker with topic T, and puts `messages` into each of its queues. */
static void begin(struct scene *scene, int32_t queues, int messages)
{
    static const char *const settings[] = {
        "metricsExporterType=PROM", "mappedFileSizeCommitLog=65536",     "deleteWhen=",
        "fileReservedTime=1",       "serverChannelMaxIdleTimeSeconds=0", NULL};
    *scene = (struct scene){.flow = flow_start(settings)};
    flow_make_topic(scene->flow, "T", queues);
    for (int i = 0; i < queues * messages; i++) {
        char properties[64];
        snprintf(properties, sizeof properties, "TAGS=red;UNIQ_KEY=K%d", i);
        flow_send(scene->flow, "T", i % queues, properties, "x");
    }
}

static void end(struct scene *scene)
{
    for (size_t i = 0; i < scene->count; i++) {
        if (scene->consumers[i].caller) caller_close(scene->consumers[i].caller);
    }
    flow_stop(scene->flow);
}

static void set_property(struct consumer *consumer, const char *name, const char *value)
{
    consumer->properties[consumer->info.properties.count++] =
        (struct pair){slice_text(name), slice_text(value)};
}

static struct consumer *join_to(struct scene *scene, const char *id, const char *topic,
                                const char *tags)
{
    struct consumer *consumer = &scene->consumers[scene->count++];
    consumer->caller = flow_caller(scene->flow);
    consumer->info.properties.items = consumer->properties;
    consumer->info.queues.items = consumer->queues;
    set_property(consumer, "PROP_CONSUME_TYPE", "CONSUME_PASSIVELY");
    flow_subscribe(scene->flow, consumer->caller, id, "G", topic, tags, 1);
    return consumer;
}

static struct consumer *join(struct scene *scene, const char *id)
{
    return join_to(scene, id, "T", "*");
}

static void leave(struct scene *scene, struct consumer *consumer)
{
    caller_close(consumer->caller);
    consumer->caller = NULL;
    sim_run_for(scene->flow->sim, 100);
}

static void expect_code(struct caller *caller, int32_t request, const struct header_kind *kind,
                        const void *header, const char *body, int32_t code)
{
    struct answer *answer = caller_call(caller, request, kind, header, slice_text(body));
    EXPECT_EQ(answer->frame.code, code);
    answer_free(answer);
}

static void commit(struct consumer *consumer, int32_t queue_id, int64_t offset)
{
    struct update_offset_header header = {.consumer_group = SLICE("G"),
                                          .topic = SLICE("T"),
                                          .queue_id = queue_id,
                                          .commit_offset = offset};
    expect_code(consumer->caller, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &header,
                NULL, RESPONSE_SUCCESS);
}

/* The consumer lists the queue, commits offset 0 and pulls from there. */
static struct client_queue_state *take_queue(struct scene *scene, struct consumer *consumer,
                                             int32_t queue_id)
{
    struct client_queue *queue = &consumer->queues[consumer->info.queues.count++];
    queue->queue = (struct message_queue){.topic = SLICE("T"),
                                          .broker = slice_text(scene->flow->config.broker.name),
                                          .queue_id = queue_id};
    struct pull_header pull = {.topic = SLICE("T"),
                               .consumer_group = SLICE("G"),
                               .queue_id = queue_id,
                               .max_msg_nums = 32};
    commit(consumer, queue_id, 0);
    answer_free(caller_call(consumer->caller, REQUEST_PULL_MESSAGE, &pull_kind, &pull, SLICE("")));
    return &queue->state;
}

static void answer_survey(struct scene *scene)
{
    for (size_t i = 0; i < scene->count; i++) {
        struct consumer *consumer = &scene->consumers[i];
        if (!consumer->caller) continue;
        struct answer *asked =
            caller_asked(consumer->caller, REQUEST_GET_CONSUMER_RUNNING_INFO, ASKED_WITHIN_MS);
        if (!asked) continue;
        struct buf body = BUF_EMPTY;
        bean_encode(&client_running_bean, &consumer->info, JSON_RAW, &body);
        if (!consumer->silent) {
            caller_answer(consumer->caller, asked, RESPONSE_SUCCESS, SLICE(""),
                          consumer->raw_info ? slice_text(consumer->raw_info) : buf_slice(&body));
        }
        buf_done(&body);
        answer_free(asked);
    }
}

static void ask(struct scene *scene, int32_t code, const struct header_kind *kind,
                const void *header, const char *text)
{
    struct flow *flow = scene->flow;
    int32_t opaque = caller_request(flow->caller, code, kind, header, SLICE(""));
    answer_survey(scene);
    scene->why = why_read(caller_reply(flow->caller, opaque, 3000), &flow->arena, text);
}

static void expect_group(struct scene *scene, const char *text)
{
    struct why_group_header header = {.consumer_group = SLICE("G")};
    ask(scene, REQUEST_WHY_GROUP, &why_group_kind, &header, text);
}

static void expect_queue(struct scene *scene, int32_t queue_id, const char *text)
{
    struct why_queue_header header = {
        .consumer_group = SLICE("G"), .topic = SLICE("T"), .queue_id = queue_id};
    ask(scene, REQUEST_WHY_QUEUE, &why_queue_kind, &header, text);
}

/* Expects the last explanation to have exactly these causes, separated by spaces. */
static void expect_causes(const struct scene *scene, const char *names)
{
    struct buf found = BUF_EMPTY;
    for (size_t i = 0; i < scene->why.causes.count; i++) {
        buf_printf(&found, "%s%.*s", i ? " " : "", SLICE_ARG(scene->why.causes.items[i].name));
    }
    EXPECT_TEXT(buf_slice(&found), names);
    buf_done(&found);
}

static bool has_finding(const struct scene *scene, const char *text)
{
    for (size_t i = 0; i < scene->why.causes.count; i++) {
        struct slice finding = scene->why.causes.items[i].finding;
        if (memmem(finding.p, finding.n, text, strlen(text))) return true;
    }
    return false;
}

static void set_key(struct scene *scene, const char *pair)
{
    expect_code(scene->flow->caller, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, pair, 0);
}

struct scraping {
    struct flow *flow;
    struct scrape scrape;
    bool over;
};

static void on_scraped(struct scrape *scrape)
{
    LIST_OWNER(scrape, struct scraping, scrape)->over = true;
}

static void start_scrape(void *ctx)
{
    struct scraping *scraping = ctx;
    scraping->scrape.asker = &scraping->flow->loop->tasks;
    scraping->scrape.done = on_scraped;
    broker_scrape(scraping->flow->broker, &scraping->scrape);
}

static bool is_scraped(void *ctx)
{
    return ((struct scraping *)ctx)->over;
}

/* Returns the value of the one series of the cause, or 0 if there is none. */
static int64_t scrape_cause(struct scene *scene, const char *cause)
{
    struct scraping scraping = {.flow = scene->flow, .scrape = {.page = METRIC_PAGE_EMPTY}};
    struct buf text = BUF_EMPTY;
    sim_call(scene->flow->loop, start_scrape, &scraping);
    EXPECT(sim_run_until(scene->flow->sim, is_scraped, &scraping, 10000));
    metric_page_write(&scraping.scrape.page, &text);
    metric_page_done(&scraping.scrape.page);
    char start[128];
    snprintf(start, sizeof start, "skylark_consumer_group_causes{cause=\"%s\"", cause);
    int64_t value = 0;
    struct slice line;
    for (struct slice rest = buf_slice(&text); rest.n && slice_split(&rest, '\n', &line);) {
        if (!slice_starts(line, slice_text(start))) continue;
        why_expect_text(line, ",remedy=\"");
        const uint8_t *space = memrchr(line.p, ' ', line.n);
        EXPECT_EQ(value, 0);
        EXPECT(slice_to_i64(slice_skip(line, (size_t)(space + 1 - line.p)), &value));
    }
    buf_done(&text);
    return value;
}

TEST(diagnosis, consumers_beyond_the_queues_are_counted_even_if_none_answers)
{
    static const char *const ids[] = {"c1", "c2", "c3", "c4", "c5"};
    struct scene scene;
    begin(&scene, 2, 9);
    for (size_t i = 0; i < 5; i++) {
        join(&scene, ids[i])->silent = true;
    }
    expect_group(&scene, "3 of 5 consumers have no queue of topic T, which has only 2, so more "
                         "consumers will not help. Add queues with 'skylark "
                         "admin group scale G --apply queues'");
    why_expect_text(why_fact(&scene.why, "notChecked"), "not every consumer reported");
    EXPECT_EQ(scrape_cause(&scene, "consumers_without_queue"), 3);
    expect_queue(&scene, 1, "no consumer has pulled queue 1 of T since the broker started");
    EXPECT_EQ(pop_once(scene.flow).count, 18);
    expect_group(&scene, "with 18 in flight");
    EXPECT_EQ(scrape_cause(&scene, "consumers_without_queue"), 0);
    end(&scene);
}

TEST(diagnosis, a_route_that_was_not_read_is_not_called_unavailable)
{
    struct scene scene;
    begin(&scene, 2, 1);
    join(&scene, "c1");
    struct flow *flow = scene.flow;
    struct why_group_header header = {.consumer_group = SLICE("G")};
    int32_t opaque =
        caller_request(flow->caller, REQUEST_WHY_GROUP, &why_group_kind, &header, SLICE(""));
    sim_run_for(flow->sim, 50);
    join_to(&scene, "c2", "Elsewhere", "*"); /* The survey has begun without this topic. */
    scene.why = why_read(caller_reply(flow->caller, opaque, 3000), &flow->arena, "");
    why_expect_text(why_fact(&scene.why, "notChecked"), "has not read their route");
    end(&scene);
}

TEST(diagnosis, all_is_well_only_after_every_consumer_has_answered)
{
    struct scene scene;
    begin(&scene, 1, 1);
    struct consumer *one = join(&scene, "c1");
    take_queue(&scene, one, 0);
    commit(one, 0, 1);
    expect_group(&scene, "everything is consumed");
    expect_causes(&scene, "");
    EXPECT(!why_fact(&scene.why, "notChecked").p);
    one->raw_info = "{\"mqTable\":[";
    expect_group(&scene, ". Not checked: queue allocation and client flow control");
    one->silent = true;
    expect_group(&scene, ". Not checked: queue allocation and client flow control");
    end(&scene);
}

TEST(diagnosis, different_strategies_leave_one_queue_shared_and_one_without_a_consumer)
{
    struct scene scene;
    begin(&scene, 4, 1);
    struct consumer *one = join(&scene, "c1");
    struct consumer *two = join(&scene, "c2");
    set_property(one, "allocateMessageQueueStrategy", "org.x.AllocateMessageQueueAveragely@1f");
    set_property(two, "allocateMessageQueueStrategy", "AVG_BY_CIRCLE");
    take_queue(&scene, one, 0);
    take_queue(&scene, one, 1);
    take_queue(&scene, two, 1);
    take_queue(&scene, two, 3);
    expect_group(&scene, "c1 uses AVG, and c2 uses AVG_BY_CIRCLE. Set the same");
    expect_causes(&scene, "mixed_allocation_strategies queues_without_consumer "
                          "queues_with_several_consumers");
    two->properties[1].value = SLICE("AVG");
    expect_group(&scene, "queue 2 of T is allocated to no consumer, and has a lag of 1");
    expect_queue(&scene, 1, "queue 1 of T is allocated to both c1 and c2. A rebalance takes");
    EXPECT_EQ(scrape_cause(&scene, "queues_without_consumer"), 1);
    leave(&scene, two);
    EXPECT_EQ(scrape_cause(&scene, "queues_with_several_consumers"), 0);
    end(&scene);
}

TEST(diagnosis, shares_count_the_queues_of_other_brokers_and_may_differ_by_one_without_lag)
{
    struct scene scene;
    begin(&scene, 3, 0);
    struct consumer *one = join(&scene, "c1");
    struct consumer *two = join(&scene, "c2");
    take_queue(&scene, one, 0);
    take_queue(&scene, one, 1);
    take_queue(&scene, two, 2);
    expect_group(&scene, "has nothing to consume");
    flow_send(scene.flow, "T", 0, "", "x");
    expect_group(&scene, "keeps up: the oldest message of its lag of 1 is");
    for (int i = 0; i < 32; i++)
        flow_send(scene.flow, "T", 0, "", "x");
    expect_group(&scene, "All 33 messages of topic T on this broker are in queue 0");
    expect_causes(&scene, "");
    flow_send(scene.flow, "T", 1, "", "x");
    expect_group(&scene, "allocated unevenly among 2 consumers: c1 has 2, and c2 has 1");
    take_queue(&scene, two, 0);
    two->queues[1].queue.broker = SLICE("broker-b");
    expect_group(&scene, "keeps up: the oldest message of its lag of 34 is");
    end(&scene);
}

TEST(diagnosis, flow_control_names_the_threshold_that_was_reached)
{
    struct scene scene;
    begin(&scene, 1, 40);
    struct consumer *one = join(&scene, "c1");
    struct client_queue_state *cache = take_queue(&scene, one, 0);
    *cache = (struct client_queue_state){.cached = 32, .cached_mib = 7, .cached_max_offset = 31};
    expect_group(&scene, "Not checked: client flow control, because a consumer does not report");
    set_property(one, "pullThresholdForQueue", "30");
    set_property(one, "pullThresholdSizeForQueue", "5");
    set_property(one, "consumeConcurrentlyMaxSpan", "20");
    expect_group(&scene, "of c1, the message count is 32 and has reached pullThresholdForQueue=30");
    cache->cached = 2;
    expect_queue(&scene, 0, "the size in MiB is 7 and has reached pullThresholdSizeForQueue=5");
    cache->cached_mib = 0;
    expect_group(&scene, "the offset span is 31 and has reached consumeConcurrentlyMaxSpan=20. The "
                         "oldest there is the message K0 at offset 0");
    expect_causes(&scene, "flow_control_span");
    cache->locked = true;
    set_property(one, "PROP_CONSUMEORDERLY", "true");
    expect_group(&scene, "keeps up");
    end(&scene);
}

TEST(diagnosis, a_scrape_asks_the_consumers_for_the_next_one_and_then_leaves_them_alone)
{
    struct scene scene;
    begin(&scene, 1, 40);
    struct consumer *one = join(&scene, "c1");
    take_queue(&scene, one, 0)->cached = 32;
    set_property(one, "pullThresholdForQueue", "30");
    EXPECT_EQ(scrape_cause(&scene, "flow_control_count"), 0);
    answer_survey(&scene);
    sim_run_for(scene.flow->sim, 100);
    EXPECT_EQ(scrape_cause(&scene, "flow_control_count"), 1);
    EXPECT(!caller_asked(one->caller, REQUEST_GET_CONSUMER_RUNNING_INFO, 30000));
    commit(one, 0, 32);
    one->queues[0].state.cached = 0;
    scrape_cause(&scene, "flow_control_count");
    answer_survey(&scene);
    sim_run_for(scene.flow->sim, 100);
    EXPECT_EQ(scrape_cause(&scene, "flow_control_count"), 0);
    end(&scene);
}

TEST(diagnosis, a_message_is_slow_only_while_the_offset_stands_at_it)
{
    struct scene scene;
    begin(&scene, 1, 10);
    struct consumer *one = join(&scene, "c1");
    struct client_queue_state *cache = take_queue(&scene, one, 0);
    sim_run_for(scene.flow->sim, 20000);
    commit(one, 0, 3);
    *cache = (struct client_queue_state){
        .cached = 1, .commit_offset = 3, .cached_min_offset = 3, .cached_max_offset = 3};
    expect_group(&scene, "no cause was found");
    sim_run_for(scene.flow->sim, 6000);
    commit(one, 0, 3);
    expect_group(&scene, "message K3 at offset 3 has held back the consumer offset of queue 0 of T "
                         "for 6 s: it was delivered to c1 and is not finished");
    cache->commit_offset = 4;
    expect_group(&scene, "no cause was found");
    *cache = (struct client_queue_state){.commit_offset = 3};
    sim_run_for(scene.flow->sim, 10000);
    expect_group(&scene, "no cause was found"); /* A push consumer has no commit to call. */
    one->properties[0].value = SLICE("CONSUME_ACTIVELY");
    expect_group(&scene, "c1 has taken the messages of queue 0 of T up to offset 9, but has not");
    one->silent = true;
    commit(one, 0, 3);
    expect_group(&scene, "message K3 at offset 3 has held back");
    end(&scene);
}

TEST(diagnosis, an_orderly_listener_is_blocked_by_one_message_and_not_by_its_full_cache)
{
    struct scene scene;
    struct client_rates rates = {.topic = SLICE("T"), .failed_tps = 1};
    begin(&scene, 1, 40);
    struct consumer *one = join(&scene, "c1");
    set_property(one, "PROP_CONSUMEORDERLY", "true");
    set_property(one, "pullThresholdForQueue", "30");
    *take_queue(&scene, one, 0) = (struct client_queue_state){.cached = 32, .locked = true};
    sim_run_for(scene.flow->sim, 6000);
    expect_group(&scene, "message K0 at offset 0 has held back");
    one->info.rates.items = &rates;
    one->info.rates.count = 1;
    expect_group(&scene, "message K0 at offset 0 has blocked queue 0 of T for 6 s");
    expect_causes(&scene, "blocking_message");
    EXPECT_EQ(scrape_cause(&scene, "blocking_message"), 1);
    end(&scene);
}

TEST(diagnosis, settings_are_named_where_they_bear_on_the_answer)
{
    struct scene scene;
    begin(&scene, 1, 1);
    struct consumer *one = join(&scene, "c1");
    set_property(one, "consumeTimeout", "1");
    set_property(one, "pollNameServerInterval", "600000");
    set_property(one, "consumeThreadMin", "64");
    set_property(one, "consumeMessageBatchMaxSize", "10");
    take_queue(&scene, one, 0)->cached = 1;
    sim_run_for(scene.flow->sim, 6000);
    expect_group(&scene, "Consumer c1 has consumeTimeout=1 (default 15)");
    EXPECT(!text_contains(scene.why.sentence, "pollNameServerInterval"));
    commit(one, 0, 1);
    expect_group(&scene, "pollNameServerInterval=600000");
    EXPECT(!text_contains(scene.why.sentence, "consumeThreadMin"));
    one->properties[4].value = SLICE("8");
    struct why_message_header header = {
        .topic = SLICE("T"), .unique_key = SLICE("K0"), .consumer_group = SLICE("G")};
    ask(&scene, REQUEST_WHY_MESSAGE, &why_message_kind, &header, "consumeMessageBatchMaxSize=8");
    end(&scene);
}

TEST(diagnosis, different_settings_are_a_warning_only_if_they_take_messages)
{
    struct scene scene;
    begin(&scene, 2, 0);
    struct consumer *one = join(&scene, "c1");
    struct consumer *two = join(&scene, "c2");
    take_queue(&scene, one, 0);
    take_queue(&scene, two, 1);
    set_property(one, "maxReconsumeTimes", "-1");
    set_property(two, "maxReconsumeTimes", "3");
    expect_group(&scene, "differ in maxReconsumeTimes");
    expect_causes(&scene, "");
    set_property(one, "namespaceV2", "test");
    set_property(two, "namespaceV2", "dev");
    expect_group(&scene, "differ in namespaceV2");
    EXPECT_EQ(scrape_cause(&scene, "mixed_settings"), 1);
    end(&scene);
}

TEST(diagnosis, an_ordered_queue_waits_for_the_holder_of_its_lock)
{
    struct scene scene;
    begin(&scene, 2, 1);
    struct consumer *one = join(&scene, "c1");
    struct consumer *two = join(&scene, "c2");
    set_property(one, "PROP_CONSUMEORDERLY", "true");
    struct client_queue_state *own = take_queue(&scene, one, 0);
    struct client_queue_state *handed_over = take_queue(&scene, two, 1);
    expect_group(&scene, "ordered queue 0 of T waits for its lock, which c1 has not obtained");
    own->locked = true;
    expect_code(two->caller, REQUEST_LOCK_BATCH_MQ, NULL, NULL,
                "{\"consumerGroup\":\"G\",\"clientId\":\"c2\",\"mqSet\":[{\"topic\":\"T\","
                "\"brokerName\":\"broker-a\",\"queueId\":1}]}",
                RESPONSE_SUCCESS);
    expect_group(&scene, "keeps up");
    handed_over->dropped = true;
    expect_group(&scene, "queue 1 of T waits for its lock: c2 holds it and is no longer assigned");
    leave(&scene, two);
    expect_queue(&scene, 1,
                 "c2 holds it and is no longer a consumer of the group; the lock expires");
    EXPECT_EQ(scrape_cause(&scene, "queue_lock_wait"), 1);
    end(&scene);
}

TEST(diagnosis, the_lock_of_a_retry_queue_matters_only_with_retries)
{
    struct scene scene;
    begin(&scene, 1, 0);
    flow_make_topic(scene.flow, "%RETRY%G", 1);
    flow_send(scene.flow, "%RETRY%G", 0, "UNIQ_KEY=K", "x");
    struct consumer *one = join(&scene, "c1");
    expect_code(one->caller, REQUEST_HEART_BEAT, NULL, NULL,
                "{\"clientID\":\"c1\",\"consumerDataSet\":[{\"groupName\":\"G\","
                "\"consumeType\":\"CONSUME_PASSIVELY\",\"messageModel\":\"CLUSTERING\","
                "\"subscriptionDataSet\":[{\"topic\":\"T\",\"subString\":\"*\"},"
                "{\"topic\":\"%RETRY%G\",\"subString\":\"*\"}]}]}",
                RESPONSE_SUCCESS);
    take_queue(&scene, one, 0);
    expect_code(one->caller, REQUEST_LOCK_BATCH_MQ, NULL, NULL,
                "{\"consumerGroup\":\"G\",\"clientId\":\"c1\",\"mqSet\":[{\"topic\":\"%RETRY%G\","
                "\"brokerName\":\"broker-a\",\"queueId\":0}]}",
                RESPONSE_SUCCESS);
    expect_group(&scene, "c1 holds it and is no longer assigned");
    EXPECT_EQ(scrape_cause(&scene, "queue_lock_wait"), 1);
    struct update_offset_header header = {
        .consumer_group = SLICE("G"), .topic = SLICE("%RETRY%G"), .commit_offset = 1};
    expect_code(one->caller, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &header, NULL,
                RESPONSE_SUCCESS);
    expect_group(&scene, "everything is consumed");
    EXPECT_EQ(scrape_cause(&scene, "queue_lock_wait"), 0);
    end(&scene);
}

TEST(diagnosis, a_missing_topic_is_named_with_the_nearest_one)
{
    static const char *const cases[][2] = {
        {"ordrs", "subscribes to topic ordrs, which does not exist"},
        {"ordrs", "The nearest topic is orders. Correct"},
        {"ORDERS", "The nearest topic is orders."},
        {"staging%orders", "The nearest topic is orders."},
        {"payments", "got no route for it. Correct"},
    };
    struct scene scene;
    begin(&scene, 1, 0);
    flow_make_topic(scene.flow, "orders", 1);
    flow_make_topic(scene.flow, "borders", 1);
    struct consumer *one = join(&scene, "c1");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        flow_subscribe(scene.flow, one->caller, "c1", "G", cases[i][0], "*", (int64_t)i + 2);
        expect_group(&scene, cases[i][1]);
    }
    for (int minute = 0; minute < 7; minute++) { /* The cause outlasts its first survey. */
        EXPECT_EQ(scrape_cause(&scene, "topic_missing"), 1);
        sim_run_for(scene.flow->sim, 60000);
        flow_subscribe(scene.flow, one->caller, "c1", "G", "payments", "*", 8);
    }
    flow_subscribe(scene.flow, one->caller, "c1", "G", "%RETRY%G", "*", 9);
    expect_group(&scene, "the consumers of group G subscribe to no topic");
    end(&scene);
}

TEST(diagnosis, a_pull_consumer_without_subscriptions_is_judged_by_the_offsets_of_its_group)
{
    struct scene scene;
    begin(&scene, 1, 3);
    struct consumer *one = &scene.consumers[scene.count++];
    one->caller = flow_caller(scene.flow);
    expect_code(one->caller, REQUEST_HEART_BEAT, NULL, NULL,
                "{\"clientID\":\"c1\",\"consumerDataSet\":[{\"groupName\":\"G\","
                "\"consumeType\":\"CONSUME_ACTIVELY\",\"messageModel\":\"CLUSTERING\"}]}",
                RESPONSE_SUCCESS);
    expect_group(&scene, "group G has not requested messages from any topic on this broker");
    commit(one, 0, 1);
    expect_group(&scene, "no consumer has pulled queue 0 of T since the broker started, which has "
                         "a lag of 2");
    end(&scene);
}

TEST(diagnosis, two_processes_with_one_client_id_count_as_one_consumer)
{
    struct scene scene;
    begin(&scene, 1, 0);
    take_queue(&scene, join(&scene, "172.17.0.1@1"), 0);
    take_queue(&scene, join(&scene, "172.17.0.1@1"), 0);
    expect_group(&scene, "have the same client id 172.17.0.1@1");
    expect_causes(&scene, "duplicate_client_id");
    end(&scene);
}

TEST(diagnosis, a_consumer_that_has_moved_to_another_proxy_is_no_duplicate)
{
    for (int is_dead = 0; is_dead < 2; is_dead++) {
        struct scene scene;
        begin(&scene, 1, 0);
        for (int i = 0; i < 2; i++) {
            struct consumer *connection = join(&scene, "172.17.0.1@1");
            set_property(connection, "PROP_CONSUMER_START_TIMESTAMP", "1700000000000");
            take_queue(&scene, connection, 0);
        }
        scene.consumers[0].silent = is_dead;
        expect_group(&scene, "");
        expect_causes(&scene, "");
        end(&scene);
    }
}

TEST(diagnosis, a_connection_that_may_be_dead_makes_no_duplicate)
{
    struct scene scene;
    begin(&scene, 1, 0);
    for (int i = 0; i < 2; i++) {
        struct consumer *connection = join(&scene, "172.17.0.1@1");
        take_queue(&scene, connection, 0);
        connection->silent = true;
        sim_run_for(scene.flow->sim, 1000);
    }
    expect_group(&scene, "");
    expect_causes(&scene, "");
    end(&scene);
}

TEST(diagnosis, its_old_connection_does_not_make_a_consumer_silent)
{
    for (int has_moved = 0; has_moved < 2; has_moved++) {
        struct scene scene;
        begin(&scene, 1, 0);
        caller_pause(join(&scene, "a")->caller, true);
        sim_run_for(scene.flow->sim, 45000);
        take_queue(&scene, join(&scene, has_moved ? "a" : "b"), 0);
        expect_group(&scene, "");
        expect_causes(&scene, has_moved ? "" : "consumer_silent");
        end(&scene);
    }
}

static void update_topic(struct scene *scene, int32_t read_queues, int32_t write_queues,
                         int32_t perm)
{
    struct create_topic_header header = {
        .topic = SLICE("T"),
        .default_topic = SLICE("TBW102"),
        .read_queue_nums = read_queues,
        .write_queue_nums = write_queues,
        .perm = perm,
        .topic_filter_type = SLICE("SINGLE_TAG"),
    };
    expect_code(scene->flow->caller, REQUEST_UPDATE_AND_CREATE_TOPIC, &create_topic_kind, &header,
                NULL, RESPONSE_SUCCESS);
}

TEST(diagnosis, messages_beyond_the_read_queues_are_found_also_after_the_topic_has_shrunk)
{
    struct scene scene;
    begin(&scene, 2, 3);
    struct consumer *one = join(&scene, "c1");
    take_queue(&scene, one, 0);
    commit(one, 0, 3);
    commit(one, 1, 1);
    update_topic(&scene, 1, 2, PERM_READ | PERM_WRITE);
    expect_group(&scene, "readQueueNums=1 and writeQueueNums=2, so no consumer reads the queues "
                         "from 1 on; 2 messages wait there");
    update_topic(&scene, 1, 1, PERM_READ | PERM_WRITE);
    expect_group(&scene, "2 messages wait there");
    commit(one, 1, 3);
    expect_group(&scene, "everything is consumed");
    commit(one, 0, 500);
    expect_group(&scene, "the consumer offset 500 is past the end of queue 0 of T at 3");
    expect_queue(&scene, 0, "is past the end");
    end(&scene);
}

static void set_readable(struct scene *scene, bool readable)
{
    struct group_forbidden_header header = {
        .group = SLICE("G"), .topic = SLICE("T"), .readable = readable};
    header_set(&header, group_forbidden, readable);
    expect_code(scene->flow->caller, REQUEST_UPDATE_AND_GET_GROUP_FORBIDDEN, &group_forbidden_kind,
                &header, NULL, RESPONSE_SUCCESS);
}

TEST(diagnosis, a_topic_that_the_group_may_not_read_is_named_until_it_may)
{
    struct scene scene;
    begin(&scene, 1, 1);
    struct consumer *one = join(&scene, "c1");
    take_queue(&scene, one, 0);
    commit(one, 0, 1);
    update_topic(&scene, 1, 1, PERM_WRITE);
    expect_group(&scene, "topic T is not readable: perm=2. Allow reads with 'skylark admin topic "
                         "update T --perm RW'");
    expect_causes(&scene, "topic_not_readable");
    EXPECT_EQ(scrape_cause(&scene, "topic_not_readable"), 1);
    update_topic(&scene, 1, 1, PERM_READ | PERM_WRITE);
    set_readable(&scene, false);
    expect_queue(&scene, 0, "group G is forbidden to read topic T");
    expect_causes(&scene, "topic_forbidden");
    EXPECT_EQ(scrape_cause(&scene, "topic_forbidden"), 1);
    set_readable(&scene, true);
    expect_group(&scene, "everything is consumed");
    end(&scene);
}

static void send_heartbeat(struct consumer *consumer, const char *id, const char *type,
                           const char *model)
{
    char heartbeat[256];
    snprintf(heartbeat, sizeof heartbeat,
             "{\"clientID\":\"%s\",\"consumerDataSet\":[{\"groupName\":\"G\","
             "\"consumeType\":\"%s\",\"messageModel\":\"%s\","
             "\"subscriptionDataSet\":[{\"topic\":\"T\",\"subString\":\"*\"}]}]}",
             id, type, model);
    expect_code(consumer->caller, REQUEST_HEART_BEAT, NULL, NULL, heartbeat, RESPONSE_SUCCESS);
}

static void pull_from(struct consumer *consumer, int64_t offset, int32_t code)
{
    struct pull_header pull = {.topic = SLICE("T"),
                               .consumer_group = SLICE("G"),
                               .queue_offset = offset,
                               .max_msg_nums = 32};
    expect_code(consumer->caller, REQUEST_PULL_MESSAGE, &pull_kind, &pull, "", code);
}

static struct consumer *join_broadcast(struct scene *scene, const char *id)
{
    struct consumer *consumer = &scene->consumers[scene->count++];
    consumer->caller = flow_caller(scene->flow);
    send_heartbeat(consumer, id, "CONSUME_PASSIVELY", "BROADCASTING");
    return consumer;
}

TEST(diagnosis, a_broadcasting_group_has_no_lag_and_needs_the_permission_to_broadcast)
{
    struct scene scene;
    begin(&scene, 1, 3);
    join_broadcast(&scene, "c0");
    join_broadcast(&scene, "c1");
    expect_group(&scene, "group G broadcasts: each consumer stores its own offsets");
    expect_causes(&scene, "broadcasting");
    EXPECT(!why_fact(&scene.why, "lag").p);
    EXPECT_EQ(scrape_cause(&scene, "broadcasting"), 0);
    expect_queue(&scene, 0, "broadcasts");
    EXPECT(slice_eq(why_fact(&scene.why, "lag"), SLICE("3")));
    pull_from(&scene.consumers[0], 0, RESPONSE_SUCCESS);
    pull_from(&scene.consumers[1], 0, RESPONSE_SUCCESS);
    pull_from(&scene.consumers[0], 3, RESPONSE_PULL_NOT_FOUND);
    pull_from(&scene.consumers[1], 2, RESPONSE_SUCCESS);
    expect_queue(&scene, 0, "broadcasts");
    EXPECT(slice_eq(why_fact(&scene.why, "lag"), SLICE("1")) && why_fact(&scene.why, "lagMs").p);
    pull_from(&scene.consumers[1], 3, RESPONSE_PULL_NOT_FOUND);
    expect_queue(&scene, 0, "broadcasts");
    EXPECT(slice_eq(why_fact(&scene.why, "lag"), SLICE("0")));
    expect_code(scene.flow->caller, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL,
                "{\"groupName\":\"G\",\"consumeBroadcastEnable\":false}", RESPONSE_SUCCESS);
    expect_group(&scene, "the consumers of group G broadcast, but consumeBroadcastEnable=false");
    expect_causes(&scene, "broadcast_disabled broadcasting");
    EXPECT_EQ(scrape_cause(&scene, "broadcast_disabled"), 1);
    end(&scene);
}

TEST(diagnosis, messages_that_expired_unconsumed_are_counted)
{
    static char body[4001];
    struct scene scene;
    begin(&scene, 1, 2);
    struct consumer *one = join(&scene, "c1");
    take_queue(&scene, one, 0);
    commit(one, 0, 2);
    memset(body, 'x', sizeof body - 1);
    for (int i = 0; i < 60; i++) {
        flow_send(scene.flow, "T", 0, "", body);
    }
    sim_run_for(scene.flow->sim, 20000);
    expect_code(scene.flow->caller, REQUEST_DELETE_EXPIRED_COMMITLOG, NULL, NULL, NULL, 0);
    sim_run_for(scene.flow->sim, 20000);
    int64_t oldest = flow_pull(scene.flow, "T", 0, 0, "*").min;
    EXPECT(oldest > 2);
    char text[96];
    snprintf(text, sizeof text, "%lld messages of T expired before the group consumed",
             (long long)oldest - 2);
    expect_group(&scene, text);
    expect_queue(&scene, 0, text);
    EXPECT_EQ(scrape_cause(&scene, "messages_expired"), oldest - 2);
    commit(one, 0, oldest);
    EXPECT_EQ(scrape_cause(&scene, "messages_expired"), 0);
    end(&scene);
}

TEST(diagnosis, pulls_beside_the_pops_of_grpc_consumers_are_named_while_they_last)
{
    struct scene scene;
    begin(&scene, 1, 2);
    take_queue(&scene, join(&scene, "c1"), 0);
    expect_code(scene.flow->caller, REQUEST_PROXY_CONSUMERS, NULL, NULL,
                "{\"consumers\":[{\"clientId\":\"g1\",\"group\":\"G\"}]}", RESPONSE_SUCCESS);
    EXPECT_EQ(scrape_cause(&scene, "pull_and_pop_mixed"), 0);
    answer_survey(&scene);
    EXPECT_EQ(pop_once(scene.flow).count, 2);
    expect_group(&scene, "remoting consumers pull topic T while gRPC consumers pop it");
    EXPECT_EQ(scrape_cause(&scene, "pull_and_pop_mixed"), 1);
    sim_run_for(scene.flow->sim, 21000);
    EXPECT_EQ(scrape_cause(&scene, "pull_and_pop_mixed"), 0);
    end(&scene);
}

TEST(diagnosis, the_consumer_that_leaves_its_share_unpulled_is_named)
{
    struct scene scene;
    begin(&scene, 2, 1);
    struct consumer *one = join(&scene, "c1");
    struct consumer *two = join(&scene, "c2");
    take_queue(&scene, one, 0);
    expect_group(&scene, "Consumer c2 is connected and reports 0 queues of the topic");
    two->properties[0].value = SLICE("CONSUME_ACTIVELY");
    set_property(two, "pullThresholdForAll", "10000");
    expect_queue(&scene, 1, "its own MessageQueueListener");
    flow_subscribe(scene.flow, two->caller, "c2", "G", "%RETRY%G", "*", 2);
    expect_group(&scene, "consumer c2 is in the group but does not subscribe to topic T");
    flow_subscribe(scene.flow, two->caller, "c2", "G", "T", "*", 3);
    take_queue(&scene, two, 1);
    expect_group(&scene, "Each message goes to only one of its 2 consumers");
    expect_causes(&scene, "");
    end(&scene);
}

TEST(diagnosis, a_filter_that_skips_everything_is_not_called_consuming)
{
    struct scene scene;
    begin(&scene, 1, 3);
    struct consumer *one = join_to(&scene, "c1", "T", "Red");
    take_queue(&scene, one, 0);
    commit(one, 0, 3);
    expect_group(&scene, "the filter \"Red\" matches none of 3 recent messages of topic T, so they "
                         "are skipped; one has the tag \"red\"");
    flow_send(scene.flow, "T", 0, "TAGS=Red", "x");
    flow_pull(scene.flow, "T", 0, 3, "Red");
    commit(one, 0, 4);
    expect_group(&scene, "no other group reads the topic");
    expect_group(&scene, "matches only 1 of 4 recent messages of topic T, so the others are");
    struct send_back_header back = {.group = SLICE("G"), .offset = 0, .delay_level = -1};
    expect_code(one->caller, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &back, NULL, 0);
    expect_group(&scene, "group G has failed on messages: it has 1 dead letter");
    end(&scene);
}

TEST(diagnosis, pop_mode_that_the_consumers_ignore_and_the_limit_of_pops_are_named)
{
    struct scene scene;
    begin(&scene, 1, 5);
    take_queue(&scene, join(&scene, "c1"), 0);
    expect_code(scene.flow->caller, REQUEST_SET_MESSAGE_REQUEST_MODE, NULL, NULL,
                "{\"consumerGroup\":\"G\",\"topic\":\"T\",\"mode\":\"POP\"}", RESPONSE_SUCCESS);
    expect_group(&scene, "the group is set to pop topic T, but its consumers still pull it");
    EXPECT_EQ(pop_once(scene.flow).count, 5);
    expect_group(&scene, "topic T has a lag of 5, with 5 in flight");
    expect_causes(&scene, "messages_in_flight");
    sim_run_for(scene.flow->sim, 6000);
    EXPECT_EQ(scrape_cause(&scene, "unacknowledged_messages"), 5);
    set_key(&scene, "enablePopMessageThreshold=true\npopInflightMessageThreshold=4");
    expect_group(&scene, "its 5 unacknowledged messages exceed popInflightMessageThreshold=4");
    end(&scene);
}

TEST(diagnosis, each_subscription_class_is_judged_on_its_own)
{
    struct scene scene;
    begin(&scene, 1, 4);
    set_key(&scene, "subscriptionConsistency=warn");
    flow_send(scene.flow, "T", 0, "TAGS=blue;UNIQ_KEY=B", "x");
    struct consumer *red = join_to(&scene, "c1", "T", "red");
    struct consumer *blue = join_to(&scene, "c2", "T", "blue");
    expect_group(&scene, "'skylark admin group update G --consistency share'");
    set_key(&scene, "subscriptionConsistency=isolate");
    take_queue(&scene, red, 0);
    take_queue(&scene, blue, 0);
    commit(red, 0, 5);
    expect_group(&scene, "keeps up: the oldest message of its lag of 5 is");
    expect_causes(&scene, "");
    EXPECT_TEXT(why_fact(&scene.why, "classes"), "2");
    struct why_message_header message = {
        .topic = SLICE("T"), .unique_key = SLICE("K0"), .consumer_group = SLICE("G")};
    ask(&scene, REQUEST_WHY_MESSAGE, &why_message_kind, &message, "group G is past the message");
    message.unique_key = SLICE("B");
    ask(&scene, REQUEST_WHY_MESSAGE, &why_message_kind, &message, "is not committed");
    join_to(&scene, "c3", "T", "red");
    expect_group(&scene, "1 of 2 consumers have no queue of topic T");
    leave(&scene, blue);
    expect_group(&scene, "The class subscribes to \"blue\" of topic T and has a lag of 5");
    expect_causes(&scene, "class_without_members consumers_without_queue");
    char remedy[64];
    snprintf(remedy, sizeof remedy, "group drop-class G %.*s'",
             SLICE_ARG(scene.why.causes.items[0].class_id));
    EXPECT_EQ(scene.why.causes.items[0].class_id.n, 16);
    expect_queue(&scene, 0, remedy);
    EXPECT_EQ(scrape_cause(&scene, "class_without_members"), 1);
    end(&scene);
}

TEST(diagnosis, a_consumer_may_leave_and_the_broker_may_stop_while_it_is_asked)
{
    struct scene scene;
    begin(&scene, 1, 1);
    struct consumer *one = join(&scene, "c1");
    struct why_group_header header = {.consumer_group = SLICE("G")};
    struct flow *flow = scene.flow;
    int32_t opaque =
        caller_request(flow->caller, REQUEST_WHY_GROUP, &why_group_kind, &header, SLICE(""));
    sim_run_for(flow->sim, 10);
    leave(&scene, one);
    why_read(caller_reply(flow->caller, opaque, 3000), &flow->arena, "no consumer of group G");
    join(&scene, "c2");
    caller_request(flow->caller, REQUEST_WHY_GROUP, &why_group_kind, &header, SLICE(""));
    sim_run_for(flow->sim, 10);
    flow_free_broker(flow);
    end(&scene);
}

enum { DIAGNOSES_AT_ONCE = 40 };

/* The broker reads all requests in one loop iteration. Returns the opaque of the first. */
static int32_t ask_many_at_once(struct flow *flow)
{
    struct why_group_header header = {.consumer_group = SLICE("G")};
    int32_t last = 0;
    sim_process_freeze(flow->process, true);
    for (int i = 0; i < DIAGNOSES_AT_ONCE; i++)
        last = caller_request(flow->caller, REQUEST_WHY_GROUP, &why_group_kind, &header, SLICE(""));
    sim_run_for(flow->sim, 100);
    sim_process_freeze(flow->process, false);
    return last - DIAGNOSES_AT_ONCE + 1;
}

TEST(diagnosis, many_diagnoses_at_once_are_all_answered)
{
    struct scene scene;
    begin(&scene, 1, 1);
    struct flow *flow = scene.flow;
    int32_t first = ask_many_at_once(flow);
    for (int32_t i = 0; i < DIAGNOSES_AT_ONCE; i++)
        why_read(caller_reply(flow->caller, first + i, 3000), &flow->arena, "group G");
    end(&scene);
}

struct turn_limit {
    const struct sim *sim;
    uint64_t turns;
};

static bool has_reached(void *ctx)
{
    const struct turn_limit *limit = ctx;
    return sim_turns(limit->sim) >= limit->turns;
}

TEST(diagnosis, diagnoses_take_an_iteration_each_and_the_broker_may_stop_between_them)
{
    struct scene scene;
    begin(&scene, 1, 1);
    struct flow *flow = scene.flow;
    ask_many_at_once(flow);
    struct turn_limit limit = {flow->sim, sim_turns(flow->sim) + DIAGNOSES_AT_ONCE / 4};
    EXPECT(sim_run_until(flow->sim, has_reached, &limit, 3000));
    flow_free_broker(flow);
    sim_run_for(flow->sim, 100);
    EXPECT(caller_unread(flow->caller) > 0);
    EXPECT(caller_unread(flow->caller) <= DIAGNOSES_AT_ONCE / 4);
    end(&scene);
}

TEST(diagnosis, a_client_is_asked_about_one_group_at_a_time)
{
    static const char *const groups[] = {"G", "H", "I"};
    struct scene scene;
    begin(&scene, 1, 1);
    struct caller *client = join(&scene, "a")->caller;
    int32_t asked[3];
    for (size_t i = 0; i < 3; i++) {
        struct why_group_header header = {.consumer_group = slice_text(groups[i])};
        flow_subscribe(scene.flow, client, "a", groups[i], "T", "*", 1);
        asked[i] = caller_request(scene.flow->caller, REQUEST_WHY_GROUP, &why_group_kind, &header,
                                  SLICE(""));
    }
    for (size_t i = 0; i < 2; i++) {
        struct answer *question =
            caller_asked(client, REQUEST_GET_CONSUMER_RUNNING_INFO, ASKED_WITHIN_MS);
        assert_non_null(question);
        assert_null(caller_asked(client, REQUEST_GET_CONSUMER_RUNNING_INFO, ASKED_WITHIN_MS));
        if (!i) caller_answer(client, question, RESPONSE_SUCCESS, SLICE(""), SLICE("{}"));
        answer_free(question);
    }
    leave(&scene, &scene.consumers[0]); /* with one question open, and one waiting */
    for (size_t i = 0; i < 3; i++) {
        struct answer *answer = caller_reply(scene.flow->caller, asked[i], ASKED_WITHIN_MS);
        assert_non_null(answer);
        answer_free(answer);
    }
    end(&scene);
}

TEST(diagnosis, a_client_that_owes_an_answer_gets_no_further_question)
{
    struct scene scene;
    begin(&scene, 1, 1);
    struct consumer *one = join(&scene, "c1");
    take_queue(&scene, one, 0);
    one->silent = true;
    expect_group(&scene, "Not checked");
    one->silent = false;
    expect_group(&scene, "Not checked");
    sim_run_for(scene.flow->sim, 60000);
    expect_group(&scene, "");
    EXPECT(!why_fact(&scene.why, "notChecked").p);
    end(&scene);
}

TEST(diagnosis, a_consumer_is_too_slow_before_its_cache_is_full)
{
    struct scene scene;
    struct client_rates rates = {.topic = SLICE("T"), .ok_tps = 2};
    begin(&scene, 2, 40);
    struct consumer *one = join(&scene, "c1");
    take_queue(&scene, one, 0)->cached = 32;
    take_queue(&scene, one, 1)->cached = 32;
    one->info.rates.items = &rates;
    one->info.rates.count = 1;
    expect_group(&scene,
                 "c1 is too slow for topic T: it finishes 2.0 messages a second, so the 64");
    EXPECT_EQ(scrape_cause(&scene, "consumers_too_slow"), 1);
    rates.ok_tps = 20;
    expect_group(&scene, "keeps up");
    end(&scene);
}

TEST(diagnosis, a_consumer_without_running_info_is_too_slow_if_more_arrives_than_it_takes)
{
    struct scene scene;
    begin(&scene, 1, 0);
    struct consumer *one = join(&scene, "c1");
    one->silent = true;
    for (int second = 0; second < 70; second++) {
        struct pull_header pull = {.topic = SLICE("T"),
                                   .consumer_group = SLICE("G"),
                                   .queue_offset = second,
                                   .max_msg_nums = 1};
        for (int i = 0; i < 3; i++) {
            flow_send(scene.flow, "T", 0, "TAGS=red", "x");
        }
        expect_code(one->caller, REQUEST_PULL_MESSAGE, &pull_kind, &pull, NULL, RESPONSE_SUCCESS);
        commit(one, 0, second + 1);
        sim_run_for(scene.flow->sim, 1000);
    }
    expect_group(&scene, "the consumers are too slow for topic T");
    commit(one, 0, 200);
    expect_group(&scene, "Note that the group's offsets are past 200 messages");
    expect_causes(&scene, "messages_never_delivered");
    end(&scene);
}

static void expect_message(struct scene *scene, const char *key, const char *text)
{
    struct why_message_header header = {
        .topic = SLICE("T"), .unique_key = slice_text(key), .consumer_group = SLICE("G")};
    ask(scene, REQUEST_WHY_MESSAGE, &why_message_kind, &header, text);
}

TEST(diagnosis, a_message_that_an_earlier_filter_has_passed_is_not_called_consumed)
{
    struct scene scene;
    begin(&scene, 1, 1);
    struct consumer *old = join_to(&scene, "c1", "T", "blue");
    take_queue(&scene, old, 0);
    commit(old, 0, 1);
    leave(&scene, old);
    join_to(&scene, "c2", "T", "red");
    expect_message(&scene, "K0", "what an earlier filter excluded");
    EXPECT(!text_contains(scene.why.sentence, "consumed"));
    end(&scene);
}

TEST(diagnosis, a_consumer_that_polls_gets_no_advice_about_a_listener)
{
    struct scene scene;
    begin(&scene, 1, 10);
    struct consumer *one = join(&scene, "c1");
    take_queue(&scene, one, 0)->cached = 10;
    sim_run_for(scene.flow->sim, 20000);
    send_heartbeat(one, "c1", "CONSUME_PASSIVELY", "CLUSTERING");
    expect_group(&scene, "The listener is slow");
    send_heartbeat(one, "c1", "CONSUME_ACTIVELY", "CLUSTERING");
    expect_group(&scene, "The application polls too rarely");
    expect_causes(&scene, "slow_message");
    end(&scene);
}

TEST(diagnosis, a_broadcast_message_is_not_judged_by_the_offsets_of_the_broker)
{
    struct scene scene;
    begin(&scene, 1, 1);
    sim_run_for(scene.flow->sim, 5000);
    struct consumer *one = join_broadcast(&scene, "c1");
    struct pull_header pull = {
        .topic = SLICE("T"), .consumer_group = SLICE("G"), .queue_offset = 1, .max_msg_nums = 1};
    expect_code(one->caller, REQUEST_PULL_MESSAGE, &pull_kind, &pull, "", RESPONSE_PULL_NOT_FOUND);
    flow_send(scene.flow, "T", 0, "UNIQ_KEY=K1", "x");
    expect_code(one->caller, REQUEST_PULL_MESSAGE, &pull_kind, &pull, "", RESPONSE_SUCCESS);
    expect_message(&scene, "K0", "consumers of group G skipped the message");
    expect_message(&scene, "K1", "group G broadcasts");
    EXPECT(!text_contains(scene.why.sentence, "skipped"));
    expect_group(&scene, "instanceName");
    leave(&scene, one);
    expect_message(&scene, "K1", "group G broadcasts");
    end(&scene);
}

TEST(diagnosis, a_start_at_old_messages_and_a_seek_are_noted_for_an_hour)
{
    struct scene scene;
    begin(&scene, 1, 3);
    sim_run_for(scene.flow->sim, 20000);
    struct consumer *one = join(&scene, "c1");
    take_queue(&scene, one, 0);
    commit(one, 0, 3);
    flow_send(scene.flow, "T", 0, "UNIQ_KEY=K0", "x");
    expect_group(&scene, "even with CONSUME_FROM_LAST_OFFSET, a new or renamed group reads");
    expect_message(&scene, "K0", "The topic has 2 messages with this id");
    leave(&scene, one);
    sim_run_for(scene.flow->sim, 20000);
    struct consumer *two = join(&scene, "c2");
    pull_from(two, 3, RESPONSE_SUCCESS);
    expect_group(&scene, "that was the group's stored offset");
    EXPECT(!text_contains(scene.why.sentence, "been repeated"));
    pull_from(two, 1, RESPONSE_SUCCESS);
    expect_group(&scene, "from offset 4 back to offset 1 of queue 0 of T: the consumer asked");
    leave(&scene, two);
    sim_run_for(scene.flow->sim, 3601000);
    expect_group(&scene, "no consumer");
    EXPECT(!text_contains(scene.why.sentence, "s ago"));
    end(&scene);
}

TEST(diagnosis, the_reply_to_an_abandoned_long_poll_is_no_repeat)
{
    for (int pulls_on = 0; pulls_on < 2; pulls_on++) {
        struct scene scene;
        begin(&scene, 1, 1);
        struct consumer *one = join(&scene, "c1"), *two = join(&scene, "c2");
        pull_from(one, 0, RESPONSE_SUCCESS);
        commit(one, 0, 1);
        struct pull_header poll = {.topic = SLICE("T"),
                                   .consumer_group = SLICE("G"),
                                   .queue_offset = 1,
                                   .max_msg_nums = 32,
                                   .sys_flag = 2,
                                   .suspend_timeout_millis = 15000};
        caller_request(one->caller, REQUEST_PULL_MESSAGE, &pull_kind, &poll, SLICE(""));
        sim_run_for(scene.flow->sim, 100);
        flow_send(scene.flow, "T", 0, "", "x");
        sim_run_for(scene.flow->sim, 100);
        if (pulls_on) pull_from(one, 2, RESPONSE_PULL_NOT_FOUND);
        pull_from(two, 1, RESPONSE_SUCCESS);
        commit(two, 0, 2);
        expect_group(&scene, "");
        EXPECT_EQ(text_contains(scene.why.sentence, "been repeated"), pulls_on);
        end(&scene);
    }
}

static struct consumer *join_pulling(struct scene *scene, const char *id)
{
    struct consumer *consumer = &scene->consumers[scene->count++];
    consumer->caller = flow_caller(scene->flow);
    consumer->info.queues.items = consumer->queues;
    send_heartbeat(consumer, id, "CONSUME_ACTIVELY", "CLUSTERING");
    return consumer;
}

TEST(diagnosis, pull_consumers_that_share_a_queue_for_longer_than_a_rebalance_are_named)
{
    struct scene scene;
    begin(&scene, 1, 1);
    struct consumer *one = join_pulling(&scene, "c1"), *two = join_pulling(&scene, "c2");
    for (int offset = 0; offset < 10; offset++) {
        pull_from(one, offset, RESPONSE_SUCCESS);
        pull_from(two, offset, RESPONSE_SUCCESS);
        commit(one, 0, offset + 1);
        if (offset == 5) expect_group(&scene, "has no lag");
        sim_run_for(scene.flow->sim, 4000);
        flow_send(scene.flow, "T", 0, "", "x");
    }
    expect_group(&scene, "c2 and c1 have both received the same messages of queue 0");
    EXPECT(!text_contains(scene.why.sentence, "changed hands"));
    expect_queue(&scene, 0, "assign()");
    end(&scene);
}

TEST(diagnosis, commits_that_are_one_short_and_jumps_are_noted)
{
    for (int is_short = 0; is_short < 2; is_short++) {
        struct scene scene;
        begin(&scene, 1, 1);
        struct consumer *one = join_pulling(&scene, "c1");
        for (int offset = 0; offset < 12; offset++) {
            pull_from(one, offset, RESPONSE_SUCCESS);
            commit(one, 0, offset + 1 - is_short);
            flow_send(scene.flow, "T", 0, "", "x");
        }
        pull_from(one, 12, RESPONSE_SUCCESS);
        leave(&scene, one);
        struct consumer *two = join_pulling(&scene, "c2");
        pull_from(two, 12 - is_short, RESPONSE_SUCCESS);
        expect_group(&scene, is_short ? "exactly one short" : "changed hands");
        EXPECT(!text_contains(scene.why.sentence, "jumped"));
        for (int i = 0; i < 2; i++)
            flow_send(scene.flow, "T", 0, "", "x");
        pull_from(two, 14, RESPONSE_SUCCESS);
        expect_group(&scene, "jumped from offset 13 to offset 14");
        end(&scene);
    }
}

TEST(diagnosis, runs_that_never_commit_are_a_warning_unless_they_broadcast)
{
    static const char *const texts[] = {"no consumer", "changed hands", "3 consumers in a row"};
    for (int broadcasts = 0; broadcasts < 2; broadcasts++) {
        struct scene scene;
        begin(&scene, 1, 3);
        for (int run = 0; run < 3; run++) {
            struct consumer *one = broadcasts ? join_broadcast(&scene, "c") : join(&scene, "c");
            pull_from(one, 0, RESPONSE_SUCCESS);
            leave(&scene, one);
            expect_group(&scene, texts[broadcasts ? 0 : run]);
        }
        commit(&(struct consumer){.caller = scene.flow->caller}, 0, 3);
        expect_group(&scene, "no consumer");
        expect_causes(&scene, "offline");
        end(&scene);
    }
}

TEST(diagnosis, an_orderly_listener_that_holds_several_batches_does_not_commit)
{
    struct scene scene;
    begin(&scene, 1, 5);
    struct consumer *one = join(&scene, "c1");
    set_property(one, "PROP_CONSUMEORDERLY", "true");
    set_property(one, "consumeMessageBatchMaxSize", "2");
    struct client_queue_state *cache = take_queue(&scene, one, 0);
    *cache = (struct client_queue_state){.locked = true, .ordered = 2};
    sim_run_for(scene.flow->sim, 20000);
    expect_group(&scene, "The listener is slow");
    expect_group(&scene, "orderly, so this blocks a backlog of 5 messages");
    cache->ordered = 5;
    expect_group(&scene, "setAutoCommit(false)");
    end(&scene);
}

TEST(diagnosis, syntax_that_tags_do_not_have_is_named)
{
    static const char *const cases[][2] = {{"Tag=red AND a=b", "looks like SQL"},
                                           {"red,blue", "Only ||"},
                                           {"red|blue", "Only ||"},
                                           {"re*", "no wildcards"},
                                           {"green||blue", "case-sensitive"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct scene scene;
        begin(&scene, 1, 3);
        take_queue(&scene, join_to(&scene, "c1", "T", cases[i][0]), 0);
        expect_group(&scene, cases[i][1]);
        end(&scene);
    }
}

TEST(diagnosis, only_a_broadcaster_that_subscribed_before_the_topic_existed_is_sent_back)
{
    struct scene scene = {.flow = flow_start((const char *const[]){NULL})};
    struct consumer *early = join_broadcast(&scene, "c1");
    sim_run_for(scene.flow->sim, 3000);
    flow_make_topic(scene.flow, "T", 1);
    flow_send(scene.flow, "T", 0, "", "x");
    sim_run_for(scene.flow->sim, 30000);
    pull_from(early, 1, RESPONSE_PULL_RETRY_IMMEDIATELY);
    pull_from(join_broadcast(&scene, "c2"), 1, RESPONSE_PULL_NOT_FOUND);
    expect_group(&scene, "consumer c2 skipped 1 message of topic T");
    join(&scene, "c3");
    expect_group(&scene, "mixes 2 broadcasting and 1 clustering");
    EXPECT_TEXT(scene.why.causes.items[0].remedy, "Give each message model its own group");
    end(&scene);
}

TEST(diagnosis, a_suspended_consumer_comes_before_the_queues_that_it_keeps)
{
    struct scene scene;
    begin(&scene, 2, 0);
    struct consumer *one = join(&scene, "c1");
    take_queue(&scene, one, 0);
    take_queue(&scene, one, 1);
    sim_run_for(scene.flow->sim, 65000);
    flow_send(scene.flow, "T", 0, "", "x");
    take_queue(&scene, join(&scene, "c2"), 1);
    expect_group(&scene, "c1 has stopped asking, as after suspend()");
    expect_causes(&scene, "queue_not_requested queues_with_several_consumers");
    end(&scene);
}

TEST(diagnosis, a_consumer_that_pulls_rarely_is_described_with_its_settings)
{
    struct scene scene;
    begin(&scene, 1, 1);
    struct consumer *one = join(&scene, "c1");
    set_property(one, "pullInterval", "60000");
    set_property(one, "pullBatchSize", "32");
    take_queue(&scene, one, 0);
    commit(one, 0, 1);
    flow_send(scene.flow, "T", 0, "", "x");
    sim_run_for(scene.flow->sim, 20000);
    expect_group(&scene, "the oldest for 20 s. The last pull, by c1, was 20 s ago and got 1");
    expect_queue(&scene, 0, "pullInterval=60000");
    end(&scene);
}

TEST(diagnosis, an_orderly_listener_that_hangs_comes_before_its_low_rate)
{
    struct scene scene;
    struct client_rates rates = {.topic = SLICE("T"), .ok_tps = 1};
    begin(&scene, 1, 40);
    struct consumer *one = join(&scene, "c1");
    set_property(one, "PROP_CONSUMEORDERLY", "true");
    struct client_queue_state *cache = take_queue(&scene, one, 0);
    *cache = (struct client_queue_state){.locked = true, .cached = 39};
    one->info.rates.items = &rates;
    one->info.rates.count = 1;
    sim_run_for(scene.flow->sim, 20000);
    expect_group(&scene, "c1 is too slow"); /* The message only waits for a thread. */
    cache->ordered = 1;
    expect_group(&scene, "orderly, so this blocks a backlog");
    expect_causes(&scene, "slow_message consumers_too_slow");
    end(&scene);
}

TEST(diagnosis, a_filter_without_matches_is_a_warning_only_after_the_group_has_passed_messages)
{
    struct scene scene;
    begin(&scene, 1, 3);
    struct consumer *one = join_to(&scene, "c1", "T", "green");
    expect_group(&scene, "");
    EXPECT(has_finding(&scene, "matches none of 3 recent messages"));
    EXPECT(!has_finding(&scene, "The group has got no message"));
    take_queue(&scene, one, 0);
    expect_group(&scene, "");
    EXPECT(has_finding(&scene, "The group has got no message"));
    end(&scene);
}

TEST(diagnosis, a_consumer_is_stuck_only_while_it_has_the_oldest_message)
{
    struct scene scene;
    begin(&scene, 2, 3);
    struct client_queue_state *cache = take_queue(&scene, join(&scene, "c1"), 0);
    struct consumer *other = join(&scene, "c2");
    take_queue(&scene, other, 1);
    commit(other, 1, 3);
    sim_run_for(scene.flow->sim, 16000);
    expect_group(&scene, "");
    EXPECT(!has_finding(&scene, "c1 has not finished"));
    cache->ordered = 1;
    sim_run_for(scene.flow->sim, 5000);
    expect_group(&scene, "");
    EXPECT(has_finding(&scene, "c1 has not finished"));
    end(&scene);
}

TEST(diagnosis, the_metric_of_a_cause_sums_up_the_subscription_classes)
{
    struct scene scene;
    begin(&scene, 1, 4);
    set_key(&scene, "subscriptionConsistency=isolate");
    struct consumer *red = join_to(&scene, "c1", "T", "red");
    struct consumer *blue = join_to(&scene, "c2", "T", "blue");
    take_queue(&scene, red, 0);
    take_queue(&scene, blue, 0);
    take_queue(&scene, join_to(&scene, "c3", "T", "green"), 0);
    flow_send(scene.flow, "T", 0, "TAGS=blue", "x");
    leave(&scene, red);
    leave(&scene, blue);
    EXPECT_EQ(scrape_cause(&scene, "class_without_members"), 2);
    end(&scene);
}

TEST(diagnosis, a_consumer_that_has_moved_is_no_duplicate_beside_another_consumer)
{
    struct scene scene;
    begin(&scene, 2, 0);
    take_queue(&scene, join(&scene, "c1"), 0);
    for (int i = 0; i < 2; i++) {
        struct consumer *connection = join(&scene, "c2");
        set_property(connection, "PROP_CONSUMER_START_TIMESTAMP", "1700000000000");
        take_queue(&scene, connection, 1);
    }
    expect_group(&scene, "");
    expect_causes(&scene, "");
    end(&scene);
}

static bool says(const struct scene *scene, const char *text)
{
    return text_contains(scene->why.sentence, text);
}

/* Reports the group's gRPC consumers as a proxy does. `rows` are JSON objects. */
static void report_guests(struct scene *scene, const char *rows)
{
    char body[512];
    snprintf(body, sizeof body, "{'consumers':[%s]}", rows);
    expect_code(scene->flow->caller, REQUEST_PROXY_CONSUMERS, NULL, NULL, body, RESPONSE_SUCCESS);
}

static void send_many(struct scene *scene, int32_t queue_id, int count)
{
    for (int i = 0; i < count; i++)
        EXPECT_EQ(flow_send(scene->flow, "T", queue_id, "", "x").code, RESPONSE_SUCCESS);
}

TEST(diagnosis, two_connections_with_one_id_are_a_duplicate_only_if_both_are_alive)
{
    static const struct {
        bool first_answers, second_answers, first_sends_again, is_duplicate;
    } cases[] = {
        {true, true, false, true},
        {false, false, true, true},
        {true, false, false, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct scene scene;
        begin(&scene, 2, 0);
        join(&scene, "bystander")->silent = true;
        struct consumer *first = join(&scene, "twin");
        sim_run_for(scene.flow->sim, 1000);
        join(&scene, "twin")->silent = !cases[i].second_answers;
        first->silent = !cases[i].first_answers;
        if (cases[i].first_sends_again)
            flow_subscribe(scene.flow, first->caller, "twin", "G", "T", "*", 1);
        expect_group(&scene, "");
        EXPECT_EQ(has_finding(&scene, "have the same client id twin"), cases[i].is_duplicate);
        end(&scene);
    }
}

TEST(diagnosis, only_the_class_with_more_consumers_than_queues_is_named)
{
    static const char *const consumers[][2] = {
        {"c1", "red"}, {"c2", "red"}, {"c3", "blue"}, {"c4", "green"}};
    struct scene scene;
    begin(&scene, 1, 0);
    set_key(&scene, "subscriptionConsistency=isolate");
    for (size_t i = 0; i < sizeof consumers / sizeof *consumers; i++)
        join_to(&scene, consumers[i][0], "T", consumers[i][1])->silent = true;
    expect_group(&scene, "1 of 2 consumers have no queue of topic T");
    expect_causes(&scene, "consumers_without_queue");
    EXPECT_TEXT(why_fact(&scene.why, "classes"), "3");
    end(&scene);
}

TEST(diagnosis, what_a_client_cannot_report_is_usual_and_a_missing_answer_is_not)
{
    struct scene scene;
    begin(&scene, 2, 0);
    struct consumer *one = join(&scene, "c1"), *two = join(&scene, "c2");
    take_queue(&scene, one, 0);
    take_queue(&scene, two, 1);
    expect_group(&scene, "If you expect some, run 'skylark admin why send T'");
    EXPECT_TEXT(why_fact(&scene.why, "notChecked"),
                "allocation strategies, because a consumer does not report its own");
    EXPECT_TEXT(why_fact(&scene.why, "notCheckedIsUsual"), "true");
    EXPECT(!why_fact(&scene.why, "classes").p && !why_fact(&scene.why, "causesLeftOut").p);
    two->silent = true;
    expect_group(&scene, "not every consumer reported its queues");
    EXPECT(!why_fact(&scene.why, "notCheckedIsUsual").p);
    end(&scene);
}

TEST(diagnosis, no_consumer_is_blamed_for_a_free_queue_if_all_have_equal_shares)
{
    struct scene scene;
    begin(&scene, 4, 0);
    struct consumer *one = join(&scene, "c1");
    take_queue(&scene, one, 0);
    expect_group(&scene, "Consumer c1 is connected and reports 1 queue of the topic");
    struct consumer *two = join(&scene, "c2");
    take_queue(&scene, two, 1);
    expect_group(&scene, "queue 2 of T is allocated to no consumer");
    EXPECT(!says(&scene, "is connected and reports"));
    take_queue(&scene, one, 2);
    expect_group(&scene, "Consumer c2 is connected and reports 1 queue of the topic");
    end(&scene);
}

TEST(diagnosis, pops_are_left_behind_until_a_consumer_pulls_the_retry_topic)
{
    struct scene scene;
    begin(&scene, 1, 2);
    struct consumer *one = join_pulling(&scene, "c1");
    EXPECT_EQ(pop_once(scene.flow).count, 2);
    sim_run_for(scene.flow->sim, 100);
    pull_from(one, 2, RESPONSE_PULL_NOT_FOUND);
    expect_group(&scene, "do not get its unacknowledged pops and pop retries: 2");
    EXPECT_EQ(flow_pull(scene.flow, "%RETRY%G", 0, 0, "*").code, RESPONSE_PULL_NOT_FOUND);
    expect_group(&scene, "");
    EXPECT(!has_finding(&scene, "do not get its unacknowledged pops"));
    end(&scene);
}

TEST(diagnosis, shares_are_not_checked_without_the_route_of_their_topic)
{
    struct scene scene;
    begin(&scene, 2, 0);
    struct flow *flow = scene.flow;
    flow_make_topic(flow, "U", 2);
    join(&scene, "c1");
    struct why_group_header header = {.consumer_group = SLICE("G")};
    int32_t opaque =
        caller_request(flow->caller, REQUEST_WHY_GROUP, &why_group_kind, &header, SLICE(""));
    sim_run_for(flow->sim, 50);
    flow_subscribe(flow, scene.consumers[0].caller, "c1", "G", "U", "*", 2);
    join_to(&scene, "c2", "U", "*");
    scene.why = why_read(caller_reply(flow->caller, opaque, 3000), &flow->arena, "");
    why_expect_text(why_fact(&scene.why, "notChecked"), "has not read their route");
    end(&scene);
}

TEST(diagnosis, settings_and_the_remark_on_order_follow_the_kind_of_listener)
{
    static const struct {
        int32_t queues;
        bool is_orderly;
        const char *remark;
    } cases[] = {
        {2, false, "The listener is concurrent"},
        {2, true, "Order holds only within a queue"},
        {1, true, ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct scene scene;
        begin(&scene, cases[i].queues, 1);
        struct consumer *one = join(&scene, "c1");
        set_property(one, "PROP_CONSUMEORDERLY", cases[i].is_orderly ? "true" : "false");
        set_property(one, "consumeTimeout", "1");
        set_property(one, "suspendCurrentQueueTimeMillis", "9000");
        set_property(one, "pullInterval", "700");
        for (int32_t id = 0; id < cases[i].queues; id++) {
            take_queue(&scene, one, id)->locked = true;
            commit(one, id, 1);
        }
        expect_group(&scene, cases[i].remark);
        EXPECT_EQ(says(&scene, " order") || says(&scene, "Order holds"), cases[i].queues > 1);
        EXPECT(says(&scene, "pullInterval=700"));
        EXPECT_EQ(says(&scene, "consumeTimeout=1"), !cases[i].is_orderly);
        EXPECT_EQ(says(&scene, "suspendCurrentQueueTimeMillis=9000"), cases[i].is_orderly);
        end(&scene);
    }
}

TEST(diagnosis, an_http_consumer_counts_for_a_minute_after_its_last_receive)
{
    for (int has_class = 0; has_class < 2; has_class++) {
        struct scene scene;
        begin(&scene, 1, 1);
        if (has_class) {
            set_key(&scene, "subscriptionConsistency=isolate");
            leave(&scene, join(&scene, "c1"));
        }
        struct pop_header header = pop_fields(scene.flow);
        header.is_http = true;
        header_set(&header, pop, is_http);
        struct popped popped = pop_with(scene.flow, &header);
        expect_group(&scene, "group G keeps up: the oldest message of its lag of 1 is");
        expect_causes(&scene, "messages_in_flight");
        EXPECT_TEXT(why_fact(&scene.why, "members"), "1");
        EXPECT_EQ(pop_ack(scene.flow, "G", &popped.messages[0]), RESPONSE_SUCCESS);
        sim_run_for(scene.flow->sim, 61000);
        expect_group(&scene, "no consumer of group G is connected");
        end(&scene);
    }
}

TEST(diagnosis, the_age_of_a_lag_is_that_of_the_oldest_message_in_any_queue)
{
    struct scene scene;
    begin(&scene, 3, 0);
    struct consumer *one = join(&scene, "c1");
    send_many(&scene, 1, 1);
    sim_run_for(scene.flow->sim, 3000);
    send_many(&scene, 0, 1);
    send_many(&scene, 2, 1);
    for (int32_t id = 0; id < 3; id++)
        take_queue(&scene, one, id);
    expect_group(&scene, "keeps up: the oldest message of its lag of 3 is 3.");
    end(&scene);
}

TEST(diagnosis, deleting_a_group_is_suggested_only_after_its_lag_has_waited_for_an_hour)
{
    struct scene scene;
    begin(&scene, 1, 1);
    commit(&(struct consumer){.caller = scene.flow->caller}, 0, 0);
    expect_group(&scene, "To see what waits, run 'skylark admin group describe G'");
    sim_process_set_clock(scene.flow->process, 3700000);
    sim_run_for(scene.flow->sim, 1000);
    expect_group(&scene, "If its application is gone, run 'skylark admin group delete G'");
    end(&scene);
}

TEST(diagnosis, a_scrape_leaves_a_single_consumer_alone_while_it_keeps_up)
{
    struct scene scene;
    begin(&scene, 2, 0);
    struct consumer *one = join(&scene, "c1");
    take_queue(&scene, one, 0);
    take_queue(&scene, one, 1);
    scrape_cause(&scene, "queues_without_consumer");
    EXPECT(!caller_asked(one->caller, REQUEST_GET_CONSUMER_RUNNING_INFO, 1000));
    join(&scene, "c2");
    scrape_cause(&scene, "queues_without_consumer");
    struct answer *question = caller_asked(one->caller, REQUEST_GET_CONSUMER_RUNNING_INFO, 1000);
    EXPECT(question);
    answer_free(question);
    end(&scene);
}

TEST(diagnosis, a_waiting_retry_is_the_answer_only_without_other_lag)
{
    struct scene scene;
    begin(&scene, 1, 30);
    struct consumer *one = join(&scene, "c1");
    take_queue(&scene, one, 0);
    struct send_back_header back = {.group = SLICE("G"), .offset = 0, .delay_level = 5};
    expect_code(one->caller, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &back, NULL, 0);
    commit(one, 0, 30);
    sim_run_for(scene.flow->sim, 1000);
    expect_group(&scene, "A consumer has failed or postponed them");
    send_many(&scene, 0, 3);
    expect_group(&scene, "keeps up: the oldest message of its lag of 3 is");
    expect_causes(&scene, "retries_waiting");
    end(&scene);
}

TEST(diagnosis, only_pull_consumers_may_get_the_same_messages_on_purpose)
{
    for (int pulls = 0; pulls < 2; pulls++) {
        struct scene scene;
        begin(&scene, 2, 1);
        for (int32_t id = 0; id < 2; id++) {
            struct consumer *consumer = (pulls ? join_pulling : join)(&scene, id ? "c2" : "c1");
            consumer->silent = true;
            take_queue(&scene, consumer, id);
            commit(consumer, id, 1);
        }
        expect_group(&scene, pulls ? "one of its 2 consumers, unless they assign() or pull()"
                                   : "one of its 2 consumers: if one misses");
        end(&scene);
    }
}

TEST(diagnosis, runs_that_never_commit_concern_only_their_queue)
{
    struct scene scene;
    begin(&scene, 2, 1);
    for (int run = 0; run < 3; run++) {
        struct consumer *one = join(&scene, "c");
        pull_from(one, 0, RESPONSE_SUCCESS);
        leave(&scene, one);
    }
    expect_queue(&scene, 0, "3 consumers in a row");
    expect_queue(&scene, 1, "no consumer of group G is connected");
    end(&scene);
}

TEST(diagnosis, a_shared_queue_is_named_beside_another_cause_in_its_topic)
{
    struct scene scene;
    begin(&scene, 2, 1);
    struct consumer *one = join_pulling(&scene, "c1"), *two = join_pulling(&scene, "c2");
    for (int offset = 0; offset < 10; offset++) {
        pull_from(one, offset, RESPONSE_SUCCESS);
        pull_from(two, offset, RESPONSE_SUCCESS);
        commit(one, 0, offset + 1);
        sim_run_for(scene.flow->sim, 4000);
        send_many(&scene, 0, 1);
    }
    expect_group(&scene, "have both received the same messages of queue 0");
    expect_causes(&scene, "queues_with_several_consumers queue_not_requested");
    end(&scene);
}

TEST(diagnosis, a_broadcaster_that_missed_the_first_message_of_a_new_topic_is_a_warning)
{
    struct scene scene;
    begin(&scene, 3, 0);
    send_many(&scene, 1, 1);
    sim_run_for(scene.flow->sim, 30000);
    struct consumer *one = join_broadcast(&scene, "c1");
    struct pull_header pull = {.topic = SLICE("T"),
                               .consumer_group = SLICE("G"),
                               .queue_id = 1,
                               .queue_offset = 1,
                               .max_msg_nums = 1};
    expect_code(one->caller, REQUEST_PULL_MESSAGE, &pull_kind, &pull, "", RESPONSE_PULL_NOT_FOUND);
    expect_group(&scene, "at the end, within a minute of the topic's first message");
    EXPECT(scene.why.causes.items[0].warning);
    end(&scene);
}

TEST(diagnosis, a_broadcaster_that_is_newer_than_a_message_may_have_skipped_it)
{
    struct scene scene;
    begin(&scene, 1, 1);
    sim_run_for(scene.flow->sim, 5000);
    pull_from(join_broadcast(&scene, "c1"), 0, RESPONSE_SUCCESS);
    expect_message(&scene, "K0", "Consumer c1 was first seen reading the topic after the message");
    end(&scene);
}

TEST(diagnosis, a_new_grpc_group_that_began_with_old_messages_is_noted)
{
    struct scene scene;
    begin(&scene, 1, 3);
    sim_run_for(scene.flow->sim, 20000);
    report_guests(&scene, "{'clientId':'g1','group':'G'}");
    struct popped popped = pop_once(scene.flow);
    EXPECT_EQ(pop_ack_batch(scene.flow, "G", popped.messages, 3), RESPONSE_SUCCESS);
    expect_group(&scene, "s ago at offset 0 of queue 0 of T, with a message that was 20 s old");
    end(&scene);
}

static struct consumer *join_as_java(struct scene *scene)
{
    struct consumer *consumer = join(scene, "c1");
    caller_close(consumer->caller);
    consumer->caller = flow_caller(scene->flow);
    caller_act_as_java(consumer->caller);
    flow_subscribe(scene->flow, consumer->caller, "c1", "G", "T", "*", 1);
    return consumer;
}

static void expect_spared(struct scene *scene, bool is_spared)
{
    expect_group(scene, "");
    struct slice unchecked = why_fact(&scene->why, "notChecked");
    EXPECT_EQ(unchecked.n && text_contains(unchecked, "Java consumers that are new"), is_spared);
}

TEST(diagnosis, a_java_consumer_is_not_asked_while_it_pulls_a_queue_without_an_offset)
{
    struct scene scene;
    begin(&scene, 1, 1);
    struct consumer *one = join_as_java(&scene);
    pull_from(one, 0, RESPONSE_SUCCESS);
    expect_spared(&scene, true);
    commit(one, 0, 1);
    expect_spared(&scene, false);
    end(&scene);
}

TEST(diagnosis, a_new_java_consumer_is_not_asked_while_it_may_read_from_other_brokers)
{
    struct scene scene = {.flow = flow_start((const char *[]){"namesrvAddr=10.0.0.1:9876", NULL})};
    join_as_java(&scene);
    expect_spared(&scene, true);
    sim_run_for(scene.flow->sim, 75000);
    expect_spared(&scene, false);
    end(&scene);
}

TEST(diagnosis, silent_consumers_are_named_with_the_shortest_silence)
{
    struct scene scene;
    begin(&scene, 1, 0);
    caller_pause(join(&scene, "a")->caller, true);
    sim_run_for(scene.flow->sim, 45000);
    take_queue(&scene, join(&scene, "b"), 0);
    expect_group(&scene, "consumer a is connected but silent, with no answer for 29 s, and so "
                         "gets no queues");
    report_guests(&scene, "{'clientId':'g1','group':'G','stalledMillis':7000},"
                          "{'clientId':'g2','group':'G','stalledMillis':90000}");
    expect_group(&scene, "are connected but silent, with no answer for 7 s, and so get no queues");
    end(&scene);
}

TEST(diagnosis, the_grpc_consumers_with_the_oldest_message_and_the_longest_stall_are_named)
{
    struct scene scene;
    begin(&scene, 1, 4);
    EXPECT_EQ(pop_once(scene.flow).count, 4);
    sim_run_for(scene.flow->sim, 30000);
    report_guests(
        &scene, "{'clientId':'g1','group':'G','held':1,'heldMillis':30000,'stalledMillis':1000},"
                "{'clientId':'g2','group':'G','held':3,'heldMillis':20000,'stalledMillis':20000}");
    expect_group(&scene, "g2 holds 3 of the group's messages and has finished none for 20 s");
    EXPECT(has_finding(&scene, "g1 holds 1 of the group's messages, the oldest for 30 s"));
    end(&scene);
}

TEST(diagnosis, a_queue_is_hot_only_while_its_consumer_works_on_it)
{
    static const char hot[] = "queue 1 of T gets far more messages than the other 1";
    struct scene scene;
    begin(&scene, 2, 0);
    take_queue(&scene, join(&scene, "c1"), 0);
    take_queue(&scene, join(&scene, "c2"), 1);
    send_many(&scene, 1, 40);
    sim_run_for(scene.flow->sim, 16000);
    expect_group(&scene, hot);
    expect_queue(&scene, 1, hot);
    expect_queue(&scene, 0, "holds no messages");
    expect_causes(&scene, "");
    sim_run_for(scene.flow->sim, 50000);
    expect_group(&scene, "c2 has stopped asking");
    expect_causes(&scene, "queue_not_requested");
    end(&scene);
}

TEST(diagnosis, messages_that_were_delivered_do_not_wait_to_be_requested)
{
    for (int pops = 0; pops < 2; pops++) {
        struct scene scene;
        begin(&scene, 1, 1);
        struct consumer *one = join(&scene, "c1");
        if (pops) {
            struct popped popped = pop_once(scene.flow);
            EXPECT_EQ(pop_ack(scene.flow, "G", &popped.messages[0]), RESPONSE_SUCCESS);
        } else {
            take_queue(&scene, one, 0);
        }
        send_many(&scene, 0, 2);
        sim_run_for(scene.flow->sim, 6000);
        expect_group(&scene, "2 messages of queue 0 of T wait to be requested, the oldest for 6 s");
        EXPECT(says(&scene, pops ? "The last pop" : "The last pull"));
        end(&scene);
    }
}

TEST(diagnosis, the_pace_of_each_consumer_is_judged)
{
    struct scene scene;
    struct client_rates rates[] = {{.topic = SLICE("T"), .ok_tps = 100},
                                   {.topic = SLICE("T"), .ok_tps = 1}};
    begin(&scene, 2, 40);
    for (int32_t id = 0; id < 2; id++) {
        struct consumer *consumer = join(&scene, id ? "slow" : "fast");
        take_queue(&scene, consumer, id)->cached = 40;
        consumer->info.rates.items = &rates[id];
        consumer->info.rates.count = 1;
    }
    expect_group(&scene, "the consumer slow is too slow for topic T: it finishes 1.0 messages");
    end(&scene);
}

/* The broker samples each connection every 10 s from its start. */
TEST(diagnosis, a_consumer_that_does_not_answer_is_frozen_only_if_it_sends_nothing_either)
{
    struct scene scene;
    begin(&scene, 1, 1);
    struct consumer *one = join(&scene, "c1");
    one->silent = true;
    take_queue(&scene, one, 0);
    sim_run_for(scene.flow->sim, 19000);
    pull_from(one, 1, RESPONSE_PULL_NOT_FOUND);
    sim_run_for(scene.flow->sim, 1200);
    expect_group(&scene, "message K0 at offset 0 has held back");
    sim_run_for(scene.flow->sim, 5000);
    expect_group(&scene, "consumer c1 does not answer, and has neither pulled nor finished a "
                         "message of queue 0 of T for 8 s");
    end(&scene);
}

TEST(diagnosis, without_running_info_an_empty_queue_that_push_consumers_never_poll_is_named)
{
    for (int pulls = 0; pulls < 2; pulls++) {
        struct scene scene;
        begin(&scene, 2, 0);
        struct consumer *one = (pulls ? join_pulling : join)(&scene, "c1");
        one->silent = true;
        sim_run_for(scene.flow->sim, 61000);
        pull_from(one, 0, RESPONSE_PULL_NOT_FOUND);
        expect_group(&scene, pulls ? "nothing to consume" : "queue 1 of T is allocated to no");
        end(&scene);
    }
}

TEST(diagnosis, the_message_that_holds_a_queue_is_the_oldest_cached_one_from_the_offset_on)
{
    struct scene scene;
    struct client_rates rates = {.topic = SLICE("T"), .failed_tps = 1};
    begin(&scene, 1, 10);
    struct consumer *one = join(&scene, "c1");
    struct client_queue_state *cache = take_queue(&scene, one, 0);
    commit(one, 0, 3);
    sim_run_for(scene.flow->sim, 6000);
    *cache = (struct client_queue_state){.cached = 1, .cached_min_offset = 5, .locked = true};
    expect_group(&scene, "message K5 at offset 5 has held back");
    set_property(one, "PROP_CONSUMEORDERLY", "true");
    one->info.rates.items = &rates;
    one->info.rates.count = 1;
    expect_group(&scene, "message K5 at offset 5 has blocked");
    cache->cached_min_offset = 0;
    expect_group(&scene, "message K3 at offset 3 has blocked");
    end(&scene);
}

TEST(diagnosis, of_three_consumers_of_one_queue_the_first_two_are_named)
{
    static const char *const ids[] = {"c1", "c2", "c3"};
    struct scene scene;
    begin(&scene, 3, 1);
    for (size_t i = 0; i < 3; i++)
        take_queue(&scene, join(&scene, ids[i]), 0);
    expect_queue(&scene, 0, "queue 0 of T is allocated to both c1 and c2");
    end(&scene);
}

TEST(diagnosis, of_equally_near_topics_the_first_by_name_is_suggested)
{
    static const char *const topics[] = {"orders-c", "orders-a", "orders-e", "orders-b",
                                         "orders-d"};
    struct scene scene;
    begin(&scene, 1, 0);
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        flow_make_topic(scene.flow, topics[i], 1);
    join_to(&scene, "c1", "orders-x", "*");
    expect_group(&scene, "The nearest topic is orders-a.");
    end(&scene);
}

TEST(diagnosis, a_filter_without_matches_is_a_warning_once_the_offset_has_moved)
{
    struct scene scene;
    begin(&scene, 1, 3);
    struct consumer *one = join_to(&scene, "c1", "T", "green");
    for (int64_t offset = 0; offset <= 3; offset += 3) {
        commit(one, 0, offset);
        expect_group(&scene, "");
        EXPECT_EQ(has_finding(&scene, "The group has got no message"), offset > 0);
    }
    end(&scene);
}

TEST(diagnosis, skipped_messages_are_not_called_unread_while_the_group_has_two_subscriptions)
{
    struct scene scene;
    begin(&scene, 2, 1);
    set_key(&scene, "subscriptionConsistency=share");
    flow_send(scene.flow, "T", 0, "TAGS=blue", "x");
    flow_send(scene.flow, "T", 0, "TAGS=green", "x");
    join_to(&scene, "c1", "T", "red");
    expect_group(&scene, "");
    EXPECT(has_finding(&scene, "no other group reads the topic"));
    join_to(&scene, "c2", "T", "blue");
    expect_group(&scene, "");
    EXPECT(!has_finding(&scene, "no other group reads the topic"));
    end(&scene);
}

TEST(diagnosis, the_only_class_of_a_group_is_told_what_its_filter_leaves_unread)
{
    struct scene scene;
    begin(&scene, 1, 1);
    set_key(&scene, "subscriptionConsistency=isolate");
    flow_send(scene.flow, "T", 0, "TAGS=blue", "x");
    join_to(&scene, "c1", "T", "red");
    expect_group(&scene, "");
    EXPECT(has_finding(&scene, "no other group reads the topic"));
    end(&scene);
}

TEST(diagnosis, retry_settings_are_named_only_for_a_message_that_has_failed)
{
    struct scene scene;
    begin(&scene, 1, 2);
    struct consumer *one = join(&scene, "c1");
    set_property(one, "maxReconsumeTimes", "3");
    set_property(one, "decodeReadBody", "false");
    take_queue(&scene, one, 0);
    struct send_back_header back = {.group = SLICE("G"), .offset = 0, .delay_level = 5};
    expect_code(one->caller, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &back, NULL, 0);
    commit(one, 0, 2);
    sim_run_for(scene.flow->sim, 1000);
    expect_message(&scene, "K0", "Consumer c1 has maxReconsumeTimes=3");
    expect_message(&scene, "K1", "Consumer c1 has decodeReadBody=false");
    EXPECT(!says(&scene, "maxReconsumeTimes"));
    end(&scene);
}

TEST(diagnosis, a_message_that_waits_lists_what_keeps_the_group_from_its_queue)
{
    struct scene scene;
    begin(&scene, 1, 1);
    scene.flow->stays_warm = true;
    join(&scene, "c1");
    set_readable(&scene, false);
    sim_run_for(scene.flow->sim, 1000);
    expect_message(&scene, "K0", "group G is forbidden to read topic T");
    expect_causes(&scene, "topic_forbidden queues_without_consumer");
    end(&scene);
}
