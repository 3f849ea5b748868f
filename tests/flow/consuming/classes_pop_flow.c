/* Subscription classes and the other consistency modes, for consumers that pop. */
#include "flow/consuming/classes_kit.h"

#include "base/memory_budget.h"
#include "broker/classes/classes.h"
#include "codec/stored/properties.h"
#include "codec/subscription_set.h"

#include <stdio.h>
#include <stdlib.h>

enum { INVISIBLE_MS = 5000, REVIVED_MS = INVISIBLE_MS + 2000 };

static struct pop_header pop_of(struct flow *f, const char *tags)
{
    struct pop_header header = pop_fields(f);
    header.topic = SLICE("A");
    header.exp = slice_text(tags);
    header.invisible_time = INVISIBLE_MS;
    return header;
}

static struct popped pop_by(struct flow *f, struct caller *caller, const struct pop_header *header)
{
    return popped_by(f, caller, header, pop_begin_by(f, caller, header), 30000);
}

/* Pops on the flow's own connection, which sends no heartbeats. */
static struct popped pop_tags(struct flow *f, const char *tags)
{
    struct pop_header header = pop_of(f, tags);
    return pop_by(f, f->caller, &header);
}

static struct popped_message pop_one(struct flow *f, const char *tags, const char *body)
{
    struct popped popped = pop_tags(f, tags);
    EXPECT_EQ(popped.count, 1);
    EXPECT_TEXT(popped.messages[0].m.body, body);
    return popped.messages[0];
}

static void expect_nothing(struct flow *f, const char *tags)
{
    EXPECT_EQ(pop_tags(f, tags).code, RESPONSE_POLLING_TIMEOUT);
}

static void ack(struct flow *f, struct popped_message message)
{
    EXPECT_EQ(pop_ack(f, "G", &message), RESPONSE_SUCCESS);
}

/* Acknowledges the first message of a check point of the retry topic. */
static void ack_in_batch(struct flow *f, const struct receipt_handle *handle)
{
    struct batch_ack entry = {
        .bits = SLICE("AQ=="),
        .group = SLICE("G"),
        .retry = SLICE("1"),
        .topic = SLICE("A"),
        .start_offset = handle->start_offset,
        .pop_ms = handle->pop_ms,
        .invisible_ms = handle->invisible_ms,
        .revive_queue = handle->revive_queue,
    };
    struct batch_ack_body body = {.broker = SLICE("broker-a"), .acks = {&entry, 1}};
    struct buf text = BUF_EMPTY;
    bean_encode(&batch_ack_bean, &body, JSON_RAW, &text);
    buf_put_u8(&text, 0);
    EXPECT_EQ(flow_code(f, REQUEST_BATCH_ACK_MESSAGE, NULL, NULL, (const char *)text.p, NULL), 0);
    buf_done(&text);
}

static struct flow *start_with(const char *first, const char *second)
{
    struct flow *f = classes_flow_start(NULL);
    expect_nothing(f, first);
    expect_nothing(f, second);
    return f;
}

/* Keeps a class alive for a time, in which it must get nothing, or else `body` once. */
static void pop_for(struct flow *f, const char *tags, int64_t ms, const char *body)
{
    size_t count = 0;
    for (; ms > 0; ms -= 1000) {
        sim_run_for(f->sim, 1000);
        struct popped popped = pop_tags(f, tags);
        count += popped.count;
        if (!popped.count) continue;
        EXPECT_TEXT(popped.messages[0].m.body, body ? body : "(nothing)");
        ack(f, popped.messages[0]);
    }
    EXPECT_EQ(count, body ? 1 : 0);
}

TEST(pop_classes, pops_woken_by_one_message_are_acknowledged_separately)
{
    struct flow *f = start_with("*", "x");
    struct pop_header all = pop_of(f, "*"), some = pop_of(f, "x");
    all.poll_time = some.poll_time = 10000;
    int32_t first = pop_begin_by(f, f->caller, &all), second = pop_begin_by(f, f->caller, &some);
    classes_send(f, "A", 0, "x0");
    EXPECT_EQ(popped_by(f, f->caller, &some, second, 1000).count, 1);
    ack(f, popped_by(f, f->caller, &all, first, 1000).messages[0]);
    sim_run_for(f->sim, REVIVED_MS);
    expect_nothing(f, "*");
    struct popped_message retry = pop_one(f, "x", "x0");
    EXPECT_EQ(retry.m.reconsume_times, 1);
    EXPECT_TEXT(retry.m.topic, "A");
    EXPECT_TEXT(properties_get(retry.m.properties, SLICE("ORIGIN_GROUP")), "G");
    EXPECT_EQ(pop_change(f, "G", &retry, INVISIBLE_MS), RESPONSE_SUCCESS);
    ack_in_batch(f, &retry.handle);
    pop_for(f, "x", REVIVED_MS, NULL);
    flow_stop(f);
}

TEST(pop_classes, handles_from_before_a_split_and_from_before_a_kill_stay_valid)
{
    struct flow *f = classes_flow_start(NULL);
    struct popped_message early[40];
    for (size_t i = 0; i < sizeof early / sizeof *early; i++) {
        classes_send(f, "A", 0, "x0");
        sim_run_for(f->sim, 1);
        early[i] = pop_one(f, "x", "x0");
    }
    expect_nothing(f, "y");
    classes_send(f, "A", 0, "y0");
    struct popped_message late = pop_one(f, "y", "y0");
    flow_crash(f);
    for (size_t i = 0; i < sizeof early / sizeof *early; i++)
        ack(f, early[i]);
    ack(f, late);
    sim_run_for(f->sim, REVIVED_MS);
    expect_nothing(f, "x");
    expect_nothing(f, "y");
    flow_stop(f);
}

TEST(pop_classes, an_ordered_batch_blocks_its_queue_for_its_own_class_only)
{
    struct flow *f = start_with("*", "x");
    struct pop_header all = pop_of(f, "*"), some = pop_of(f, "x");
    all.order = some.order = true;
    all.max_msg_nums = some.max_msg_nums = 1;
    header_set(&all, pop, order);
    header_set(&some, pop, order);
    classes_send(f, "A", 0, "x0");
    classes_send(f, "A", 0, "x1");
    EXPECT_TEXT(pop_with(f, &all).messages[0].m.body, "x0");
    ack(f, pop_with(f, &some).messages[0]);
    EXPECT_EQ(pop_with(f, &all).count, 0);
    EXPECT_TEXT(pop_with(f, &some).messages[0].m.body, "x1");
    flow_stop(f);
}

TEST(pop_classes, a_member_pops_for_its_class_and_a_pop_that_fits_two_is_refused)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer a = consumer_join(f, "c1", "A:*"), b = consumer_join(f, "c2", "A:* B:*");
    struct pop_header header = pop_of(f, "*"), other = pop_of(f, "y");
    classes_send(f, "A", 0, "x0");
    EXPECT_EQ(pop_tags(f, "*").code, RESPONSE_SUBSCRIPTION_NOT_EXIST);
    EXPECT_EQ(pop_by(f, a.caller, &other).code, RESPONSE_SUBSCRIPTION_NOT_LATEST);
    EXPECT_EQ(pop_by(f, a.caller, &header).count, 1);
    EXPECT_EQ(pop_by(f, b.caller, &header).count, 1);
    consumer_leave(&a);
    consumer_leave(&b);
    flow_stop(f);
}

TEST(pop_classes, the_unacknowledged_messages_of_a_gone_class_pass_to_its_successor)
{
    struct flow *f = classes_flow_start(NULL);
    classes_send(f, "A", 0, "x0");
    classes_send(f, "A", 0, "y0");
    EXPECT_EQ(pop_tags(f, "x||y").count, 2);
    pop_for(f, "x||z", CLASS_GONE_MS, "x0");
    EXPECT_EQ(classes_drop(f, 0), RESPONSE_SUCCESS);
    pop_for(f, "x||z", REVIVED_MS, NULL);
    EXPECT_TEXT(classes_of(f).classes.items[0].stored_as, "G");
    EXPECT(!classes_file_has(f, "topics.json", "%%"));
    flow_stop(f);
}

TEST(pop_classes, retries_pass_between_a_class_that_pulls_and_one_that_pops)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer old = consumer_join(f, "c1", "A:x");
    classes_send(f, "A", 0, "x0");
    assert_string_equal(consumer_poll(&old), "x0");
    consumer_fail_last(&old, 1);
    consumer_leave(&old);
    pop_for(f, "x||y", CLASS_GONE_MS, "x0");
    classes_send(f, "A", 0, "y0");
    pop_one(f, "x||y", "y0");
    struct class_consumer next = consumer_join(f, "c2", "A:y");
    assert_string_equal(consumer_poll(&next), "");
    sim_run_for(f->sim, CLASS_GONE_MS);
    assert_string_equal(consumer_poll(&next), "y0");
    EXPECT_TEXT(properties_get(next.last.properties, SLICE("RETRY_TOPIC")), "A");
    consumer_leave(&next);
    flow_stop(f);
}

/* One of two messages in flight is acknowledged after the change, and only the other comes again.
 */
static void expect_in_flight_to_survive(void (*change)(struct flow *f))
{
    struct flow *f = start_with("x", "y");
    classes_send(f, "A", 0, "y0");
    struct popped_message acknowledged = pop_one(f, "y", "y0");
    classes_send(f, "A", 0, "y1");
    pop_one(f, "y", "y1");
    expect_nothing(f, "x");
    change(f);
    sim_run_for(f->sim, 2000);
    ack(f, acknowledged);
    pop_for(f, "y", REVIVED_MS + REVIVED_MS, "y1");
    EXPECT(!classes_file_has(f, "subscriptionClasses.json", "%%"));
    EXPECT(!classes_file_has(f, "topics.json", "%%"));
    flow_stop(f);
}

static void drop_first_class(struct flow *f)
{
    EXPECT_EQ(classes_drop(f, 0), RESPONSE_SUCCESS);
}

static void leave_isolate(struct flow *f)
{
    EXPECT_EQ(classes_set_mode(f, "warn"), RESPONSE_SUCCESS);
}

TEST(pop_classes, messages_in_flight_survive_when_their_class_takes_the_groups_name)
{
    expect_in_flight_to_survive(drop_first_class);
}

TEST(pop_classes, a_former_name_stays_while_a_retry_is_being_stored_under_it)
{
    struct flow *f = classes_flow_start("flushDiskType=SYNC_FLUSH");
    f->stays_warm = true;
    expect_nothing(f, "x");
    expect_nothing(f, "y");
    classes_send(f, "A", 0, "y0");
    pop_one(f, "y", "y0");
    drop_first_class(f);
    sim_run_for(f->sim, 2000);
    sim_process_delay_work(f->process, 3000);
    sim_run_for(f->sim, REVIVED_MS + 30000);
    sim_process_delay_work(f->process, 0);
    pop_for(f, "y", REVIVED_MS, "y0");
    flow_stop(f);
}

TEST(pop_classes, messages_in_flight_survive_when_the_group_leaves_isolate)
{
    expect_in_flight_to_survive(leave_isolate);
}

/* In mode warn, y0 of the topic becomes a pending retry and y1 stays in flight. Then the group is
 * isolated, and a class on tag x of topic A takes its name. */
static void expect_retries_to_survive_isolation(const char *topic, const char *subscription)
{
    struct flow *f = classes_flow_start("subscriptionConsistency=warn");
    struct class_consumer x = consumer_connect(f, "cx"), y = consumer_connect(f, "cy");
    x.type = y.type = CONSUME_POP;
    EXPECT_EQ(consumer_subscribe(&x, "A:x"), RESPONSE_SUCCESS);
    EXPECT_EQ(consumer_subscribe(&y, subscription), RESPONSE_SUCCESS);
    struct pop_header header = pop_of(f, "y");
    size_t counts[2] = {0};
    header.topic = slice_text(topic);
    header.born_time = 0;
    classes_send(f, topic, 0, "y0");
    EXPECT_EQ(pop_with(f, &header).count, 1);
    classes_send(f, topic, 0, "y1");
    header.invisible_time = CLASS_GONE_MS;
    EXPECT_EQ(pop_with(f, &header).count, 1);
    sim_run_for(f->sim, REVIVED_MS);
    EXPECT_EQ(classes_set_mode(f, "isolate"), RESPONSE_SUCCESS);
    consumer_leave(&x);
    consumer_leave(&y);
    for (int second = 0; second < 40; second++) {
        if (second == 5) flow_restart(f);
        expect_nothing(f, "x");
        struct popped popped = pop_with(f, &header);
        for (size_t i = 0; i < popped.count; i++) {
            counts[slice_eq(popped.messages[i].m.body, SLICE("y1"))]++;
            ack(f, popped.messages[i]);
        }
        sim_run_for(f->sim, 1000);
    }
    EXPECT_EQ(counts[0], 1);
    EXPECT_EQ(counts[1], 1);
    EXPECT(!classes_file_has(f, "consumerOffset.json", "#"));
    sim_run_for(f->sim, CLASS_GONE_MS);
    EXPECT_EQ(classes_drop(f, 0), RESPONSE_SUCCESS);
    sim_run_for(f->sim, REVIVED_MS);
    EXPECT_TEXT(classes_of(f).classes.items[0].stored_as, "G");
    EXPECT_EQ(pop_with(f, &header).count, 0);
    flow_stop(f);
}

TEST(pop_classes, retries_from_before_isolate_reach_the_class_with_their_topic)
{
    expect_retries_to_survive_isolation("B", "B:y");
}

TEST(pop_classes, retries_from_before_isolate_reach_the_class_with_their_tag)
{
    expect_retries_to_survive_isolation("A", "A:y");
}

/* Pops topic A as a proxy does for a gRPC client that also has `other_bytes` of other filters. */
static int32_t pop_for_client(struct flow *f, struct slice client_id, size_t other_bytes,
                              bool with_text)
{
    char digits[SUBSCRIPTION_ID_TEXT];
    char *other = memset(must_alloc(other_bytes + 1), 'z', other_bytes + 1);
    struct class_filter filters[] = {
        {SLICE("A"), SLICE("TAG"), SLICE("x")},
        {SLICE("B"), SLICE("SQL92"), slice_of(other, other_bytes + 1)},
    };
    struct subscription_set *set = NULL;
    EXPECT_OK(subscription_set_new(filters, 2, &set));
    struct pop_header header = pop_of(f, "x");
    header.born_time = 0;
    header.client_id = client_id;
    header.subscription_id = subscription_id_format(set->id, digits);
    if (with_text) header.subscription = set->text;
    int32_t code = pop_with(f, &header).code;
    free(set);
    free(other);
    return code;
}

TEST(pop_classes, subscriptions_past_the_memory_limit_are_served_but_not_kept)
{
    enum { LARGE_BYTES = 1000000, CLIENTS = 70 };
    struct flow *f = classes_flow_start("subscriptionConsistency=warn");
    char id[16];
    for (int i = 0; i < CLIENTS; i++) {
        snprintf(id, sizeof id, "c%d", i);
        EXPECT_EQ(pop_for_client(f, slice_text(id), LARGE_BYTES, true), RESPONSE_POLLING_TIMEOUT);
    }
    EXPECT_EQ(pop_for_client(f, SLICE("c0"), LARGE_BYTES, false), RESPONSE_POLLING_TIMEOUT);
    EXPECT_EQ(pop_for_client(f, slice_text(id), LARGE_BYTES, false),
              RESPONSE_SUBSCRIPTION_NOT_EXIST);
    sim_run_for(f->sim, 130000); /* the others expire */
    caller_close(f->caller);
    f->caller = flow_caller(f);
    EXPECT_EQ(pop_for_client(f, slice_text(id), LARGE_BYTES, true), RESPONSE_POLLING_TIMEOUT);
    EXPECT_EQ(pop_for_client(f, slice_text(id), LARGE_BYTES, false), RESPONSE_POLLING_TIMEOUT);
    flow_stop(f);
}

TEST(pop_classes, warn_and_share_serve_a_client_whose_id_is_too_long_to_keep)
{
    char id[2000];
    memset(id, 'c', sizeof id);
    for (int shares = 0; shares < 2; shares++) {
        struct flow *f = classes_flow_start(shares ? "subscriptionConsistency=share"
                                                   : "subscriptionConsistency=warn");
        classes_send(f, "A", 0, "x0");
        EXPECT_EQ(pop_for_client(f, slice_of(id, sizeof id), 0, true), RESPONSE_SUCCESS);
        flow_stop(f);
    }
}

TEST(pop_classes, warn_accepts_a_member_whose_subscription_is_too_large_to_compare)
{
    enum { TOPICS = 9000 };
    struct flow *f = classes_flow_start("subscriptionConsistency=warn");
    struct buf body = BUF_EMPTY;
    buf_put_text(&body, "{\"clientID\":\"c\",\"consumerDataSet\":[{\"groupName\":\"G\","
                        "\"subscriptionDataSet\":[");
    for (int i = 0; i < TOPICS; i++) {
        buf_printf(&body, "%s{\"topic\":\"%0120d\",\"subString\":\"*\"}", i ? "," : "", i);
    }
    buf_put(&body, "]}]}", sizeof "]}]}");
    EXPECT_EQ(pop_for_client(f, SLICE("grpc"), 0, true), RESPONSE_POLLING_TIMEOUT);
    EXPECT_EQ(flow_code(f, REQUEST_HEART_BEAT, NULL, NULL, (const char *)body.p, NULL), 0);
    buf_done(&body);
    flow_stop(f);
}

TEST(pop_classes, reject_refuses_another_filter_until_the_first_has_stopped_popping)
{
    struct flow *f = classes_flow_start("subscriptionConsistency=reject");
    classes_send(f, "A", 0, "x0");
    expect_nothing(f, "y||z");
    expect_nothing(f, "z || y");
    classes_send(f, "A", 0, "y0");
    struct popped refused = pop_tags(f, "x");
    EXPECT_EQ(refused.code, RESPONSE_ILLEGAL_OPERATION);
    EXPECT(strstr(refused.remark, "asks for \"x\"") && strstr(refused.remark, "for \"y || z\""));
    EXPECT_EQ(pop_tags(f, "x").code, RESPONSE_ILLEGAL_OPERATION);
    EXPECT_EQ(flow_metric(f, "skylark_subscription_disagreements_total"), 1);
    ack(f, pop_one(f, "y||z", "y0"));
    sim_run_for(f->sim, CLASS_GONE_MS);
    expect_nothing(f, "x");
    flow_stop(f);
}

TEST(pop_classes, reject_refuses_the_pops_of_a_consumer_whose_heartbeat_it_refused)
{
    struct flow *f = classes_flow_start("subscriptionConsistency=reject");
    struct class_consumer a = consumer_join(f, "c1", "A:x"), b = consumer_connect(f, "c2");
    struct pop_header header = pop_of(f, "y");
    EXPECT_EQ(consumer_subscribe(&b, "A:y"), RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(pop_by(f, b.caller, &header).code, RESPONSE_ILLEGAL_OPERATION);
    consumer_leave(&a);
    consumer_leave(&b);
    flow_stop(f);
}

TEST(pop_classes, a_subscription_that_grows_past_the_memory_limit_is_served_and_forgotten)
{
    enum { LARGE_BYTES = 300000, BUDGET_BYTES = 16 * 2 * LARGE_BYTES };
    struct flow *f = classes_flow_start("subscriptionConsistency=warn");
    EXPECT_EQ(pop_for_client(f, SLICE("large"), LARGE_BYTES, true), RESPONSE_POLLING_TIMEOUT);
    EXPECT_EQ(pop_for_client(f, SLICE("grows"), 0, true), RESPONSE_POLLING_TIMEOUT);
    classes_send(f, "A", 0, "x0");
    memory_budget_set(BUDGET_BYTES);
    int32_t code = pop_for_client(f, SLICE("grows"), LARGE_BYTES, true);
    memory_budget_set(0);
    EXPECT_EQ(code, RESPONSE_SUCCESS);
    EXPECT_EQ(pop_for_client(f, SLICE("grows"), 0, false), RESPONSE_SUBSCRIPTION_NOT_EXIST);
    EXPECT_EQ(pop_for_client(f, SLICE("grows"), LARGE_BYTES, false),
              RESPONSE_SUBSCRIPTION_NOT_EXIST);
    EXPECT_EQ(pop_for_client(f, SLICE("large"), LARGE_BYTES, false), RESPONSE_POLLING_TIMEOUT);
    flow_stop(f);
}

TEST(pop_classes, a_pop_without_expression_has_a_class_for_all_messages)
{
    struct flow *f = start_with("x", "");
    classes_send(f, "A", 0, "x0");
    pop_one(f, "", "x0");
    /* Invariant SC4: the class with the group's name has slot 0. */
    EXPECT_EQ(pop_one(f, "x", "x0").handle.pop_ms % 32, 0);
    EXPECT_TEXT(classes_of(f).classes.items[1].filters.items[0].expression, "*");
    flow_stop(f);
}

TEST(pop_classes, a_class_loses_its_grpc_consumers_with_the_connection_of_their_proxy)
{
    struct flow *f = classes_flow_start(NULL);
    EXPECT_EQ(pop_for_client(f, SLICE("grpc"), 0, true), RESPONSE_POLLING_TIMEOUT);
    caller_close(f->caller);
    f->caller = flow_caller(f);
    sim_run_for(f->sim, CLASS_GONE_MS);
    EXPECT(classes_of(f).classes.items[0].gone);
    flow_stop(f);
}

TEST(pop_classes, grpc_consumers_that_overlap_in_mode_share_are_variants_of_one_class)
{
    struct flow *f = classes_flow_start("subscriptionConsistency=share");
    EXPECT_EQ(pop_for_client(f, SLICE("old"), 0, true), RESPONSE_POLLING_TIMEOUT);
    EXPECT_EQ(pop_for_client(f, SLICE("new"), 1, true), RESPONSE_POLLING_TIMEOUT);
    sim_run_for(f->sim, 2000);
    struct class_report report = classes_of(f).classes.items[0];
    EXPECT_EQ(report.clients.count, 2);
    EXPECT_EQ(report.variants.count, 2);
    EXPECT_EQ(report.variants.items[0].consumers, 1);
    EXPECT_EQ(report.variants.items[1].consumers, 1);
    flow_stop(f);
}

TEST(pop_classes, only_the_oldest_class_that_wants_it_gets_a_pending_retry_from_before_isolate)
{
    struct flow *f = classes_flow_start("subscriptionConsistency=warn");
    classes_send(f, "A", 0, "x0");
    pop_one(f, "*", "x0");
    sim_run_for(f->sim, REVIVED_MS);
    ack(f, pop_one(f, "*", "x0"));
    classes_send(f, "A", 0, "x1");
    pop_one(f, "*", "x1");
    EXPECT_EQ(classes_set_mode(f, "isolate"), RESPONSE_SUCCESS);
    expect_nothing(f, "z");
    expect_nothing(f, "x");
    expect_nothing(f, "x||y");
    sim_run_for(f->sim, REVIVED_MS + 2000);
    pop_one(f, "x", "x1");
    expect_nothing(f, "x||y");
    flow_stop(f);
}

/* Class "x" has popped x0 and x1, and has acknowledged only x1. Class "*" has finished
 * `later_count` of the messages x0 to x2, and the first class is gone. */
static struct flow *start_with_abandoned_pop(int32_t later_count)
{
    struct flow *f = start_with("x", "*");
    struct pop_header first = pop_of(f, "x"), later = pop_of(f, "*");
    classes_send(f, "A", 0, "x0");
    classes_send(f, "A", 0, "x1");
    first.invisible_time = 600000;
    struct popped popped = pop_with(f, &first);
    EXPECT_EQ(popped.count, 2);
    ack(f, popped.messages[1]);
    classes_send(f, "A", 0, "x2");
    later.born_time = 0;
    later.max_msg_nums = later_count;
    popped = pop_with(f, &later);
    for (size_t i = 0; i < popped.count; i++)
        ack(f, popped.messages[i]);
    later.queue_id = 1; /* These pops keep the class alive, and take nothing. */
    for (int i = 0; i < 4; i++) {
        sim_run_for(f->sim, CLASS_GONE_MS / 4);
        EXPECT_EQ(pop_with(f, &later).count, 0);
    }
    return f;
}

TEST(pop_classes, a_class_that_returns_from_following_gets_its_unacknowledged_messages_again)
{
    struct flow *f = start_with_abandoned_pop(3);
    EXPECT_EQ(classes_stored_offset(f, 0, "A", 0), 3);
    struct popped popped = pop_tags(f, "x");
    EXPECT_EQ(popped.count, 3);
    EXPECT_TEXT(popped.messages[0].m.body, "x0");
    flow_stop(f);
}

TEST(pop_classes, a_merge_that_moves_the_group_back_repeats_its_unacknowledged_messages)
{
    struct flow *f = start_with_abandoned_pop(1);
    leave_isolate(f);
    EXPECT_EQ(classes_of(f).classes.count, 0);
    struct popped popped = pop_tags(f, "*");
    EXPECT_EQ(popped.count, 3);
    EXPECT_TEXT(popped.messages[0].m.body, "x0");
    flow_stop(f);
}

TEST(pop_classes, a_successor_gets_what_a_class_sent_back_before_it_began_to_pop)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer old = consumer_join(f, "old", "A:x");
    classes_send(f, "A", 0, "x0");
    assert_string_equal(consumer_poll(&old), "x0");
    struct class_consumer next = consumer_join(f, "next", "A:x||y");
    consumer_fail_last(&old, 1);
    consumer_leave(&old);
    expect_nothing(f, "x");
    sim_run_for(f->sim, CLASS_GONE_MS);
    assert_string_equal(consumer_poll(&next), "x0");
    consumer_leave(&next);
    flow_stop(f);
}
