/* Rate quotas of users and topics, for sends, pulls and pops. All times are simulated. */
#include "base/memory_budget.h"
#include "broker/quota/rates.h"
#include "broker/quota/tenant.h"
#include "broker/quota/throttling.h"
#include "flow/consuming/pop_kit.h"
#include "flow/operations/operator_kit.h"
#include "flow/operations/why_kit.h"

static int64_t now_ms(struct flow *f)
{
    return tasks_mono_ms(rpc_tasks(f->loop));
}

/* Topic T gets so many messages of ten bytes. */
static struct flow *start(int messages)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    for (int i = 0; i < messages; i++) {
        EXPECT_EQ(flow_send(f, "T", 0, "__SHARDINGKEY=k", "0123456789").code, RESPONSE_SUCCESS);
    }
    return f;
}

/* Sends 50 messages at once, and returns how many were stored. A rate of 10 lets 16 through. */
static int burst(struct flow *f, const char *user, const char *fields)
{
    int32_t opaques[50];
    int stored = 0;
    for (int i = 0; i < 50; i++) {
        opaques[i] = access_begin(f->caller, user, REQUEST_SEND_MESSAGE_V2, fields, SLICE("x"));
    }
    for (int i = 0; i < 50; i++) {
        stored += access_reply(f, opaques[i], RPC_SILENCE_MS)->code == RESPONSE_SUCCESS;
    }
    sim_run_for(f->sim, 2000);
    return stored;
}

TEST(rates, a_sender_that_awaits_its_replies_is_slowed_and_never_refused)
{
    struct flow *f = start(0);
    operator_set_quota(f, "topic/T", "messagesIn", 20);
    int64_t begun_ms = now_ms(f);
    for (int i = 0; i < 120; i++) {
        EXPECT_EQ(flow_send(f, "T", 0, "", "x").code, RESPONSE_SUCCESS);
    }
    EXPECT_EQ((now_ms(f) - begun_ms) / 100, 50);
    struct usage_row row = operator_usage(f, NULL, "topic/T").rows.items[0];
    EXPECT(row.is_throttled && row.throttled_ms > 4500 && row.throttled_ms <= 5000);
    EXPECT_TEXT(row.limited_by, "messages-in");
    EXPECT_EQ(row.limits.of[QUOTA_MESSAGES_IN], 20);
    flow_stop(f);
}

TEST(rates, replies_wait_in_bounded_number_while_the_connection_is_served)
{
    struct flow *f = start(1);
    operator_set_quota(f, "default-user", "bytesIn", 1);
    for (int i = 0; i < QUOTA_DELAYED_PER_TENANT_MAX + 7; i++) {
        flow_send_begin(f, f->caller, "T", "0123456789");
    }
    sim_run_for(f->sim, 50);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").count, 2);
    EXPECT_EQ(caller_unread(f->caller), 7);
    sim_run_for(f->sim, QUOTA_DELAY_MAX_MS);
    EXPECT_EQ(caller_unread(f->caller), QUOTA_DELAYED_PER_TENANT_MAX + 7);
    flow_stop(f);
}

TEST(rates, the_replies_to_a_flood_leave_together)
{
    struct flow *f = start(0);
    operator_set_quota(f, "topic/T", "messagesIn", 100);
    int arrivals = 0;
    for (int step = 0; step < 2000; step++) {
        size_t before = caller_unread(f->caller);
        flow_send_begin(f, f->caller, "T", "x");
        sim_run_for(f->sim, 1);
        if (step >= 1000) arrivals += caller_unread(f->caller) > before;
    }
    EXPECT(arrivals >= 50 && arrivals <= 200);
    flow_stop(f);
}

TEST(rates, a_batch_costs_only_its_bodies_and_retries_cost_nothing)
{
    struct flow *f = start(0);
    operator_set_quota(f, "default-user", "bytesIn", 10);
    struct buf batch = BUF_EMPTY;
    for (int i = 0; i < 5; i++) {
        flow_batch_add(&batch, flow_properties("KEYS=key"), "x");
    }
    flow_make_topic(f, "%RETRY%G", 1);
    EXPECT_EQ(burst(f, NULL, SEND_FIELDS "b=%RETRY%G"), 50);
    struct send_header header = flow_send_fields("T", 0);
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_BATCH_MESSAGE, &header, buf_slice(&batch)).code, 0);
    EXPECT_EQ(burst(f, NULL, SEND_FIELDS "b=T"), 11);
    buf_done(&batch);
    flow_stop(f);
}

TEST(rates, one_way_sends_pause_their_connection_and_drops_are_counted)
{
    struct flow *f = flow_start((const char *const[]){"sendQuotaMessagesPerClient=10", NULL});
    flow_make_topic(f, "T", 1);
    struct send_header header = flow_send_fields("T", 0);
    for (int i = 0; i < 50; i++) {
        caller_oneway(f->caller, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &header, SLICE("x"));
    }
    int64_t begun_ms = now_ms(f), dropped = 0;
    sim_run_for(f->sim, 10);
    struct usage_report report = operator_usage(f, NULL, "");
    for (size_t i = 0; i < report.rows.count; i++)
        dropped += report.rows.items[i].dropped;
    EXPECT(dropped > 0 && now_ms(f) - begun_ms >= 100);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").max + dropped, 50);
    flow_stop(f);
}

TEST(rates, one_way_sends_over_a_topic_quota_do_not_delay_another_topic)
{
    static const uint8_t body[4000];
    struct flow *f = start(0);
    flow_make_topic(f, "Free", 1);
    operator_set_quota(f, "topic/T", "messagesIn", 100);
    struct send_header header = flow_send_fields("T", 0);
    int64_t begun_ms = now_ms(f);
    for (int i = 0; i < 1500; i++) {
        caller_oneway(f->caller, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &header,
                      slice_of(body, sizeof body));
    }
    EXPECT_EQ(flow_send(f, "Free", 0, "", "x").code, RESPONSE_SUCCESS);
    assert_in_range(now_ms(f) - begun_ms, 0, 500);
    int64_t dropped = operator_usage(f, NULL, "topic/T").rows.items[0].dropped;
    EXPECT(dropped > 1000);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").max + dropped, 1500);
    flow_stop(f);
}

TEST(rates, a_flood_of_sends_leaves_mqtt_a_part_of_a_shared_quota)
{
    struct flow *f = start(0);
    operator_set_quota(f, "topic/T", "messagesIn", 40);
    struct quota_mqtt_message message = {.client_id = SLICE("device"), .topic = SLICE("T")};
    int published = 0;
    for (int step = 0; step < 2000; step++) {
        flow_send_begin(f, f->caller, "T", "x");
        sim_run_for(f->sim, 5);
        if (step >= 200) published += quota_try_mqtt(f->broker, QUOTA_IN, &message);
    }
    EXPECT(published >= 90 && published <= 100);
    EXPECT(published + flow_pull(f, "T", 0, 0, "*").max <= 462);
    flow_stop(f);
}

TEST(rates, defaults_bind_users_and_named_clients_but_no_super_user)
{
    struct flow *f = access_start(NULL);
    operator_set_quota(f, "default-user", "messagesIn", 10);
    EXPECT_EQ(burst(f, "root", SEND_FIELDS "b=mine"), 50);
    EXPECT_EQ(burst(f, "root", SEND_FIELDS "b=mine&skylarkClient=c"), 16);
    EXPECT_EQ(burst(f, "writer", SEND_FIELDS "b=mine&skylarkClient=c&skylarkTenant=root"), 16);
    EXPECT_EQ(burst(f, "root", SEND_FIELDS "b=mine&skylarkClient=c&skylarkUser=writer"), 16);
    EXPECT_EQ(burst(f, "root", SEND_FIELDS "b=mine&skylarkClient=c&skylarkTenant=writer"), 16);
    EXPECT_EQ(operator_usage(f, "writer", "user/writer").rows.items[0].refused, 3 * 34);
    operator_set_quota(f, "user/writer", "messagesIn", QUOTA_UNLIMITED);
    EXPECT_EQ(burst(f, "writer", SEND_FIELDS "b=mine"), 50);
    operator_set_quota(f, "topic/mine", "messagesIn", 10);
    EXPECT_EQ(burst(f, "root", SEND_FIELDS "b=mine"), 16);
    flow_stop(f);
}

TEST(rates, the_key_limits_each_client_of_a_user_until_a_quota_replaces_it)
{
    struct flow *f = access_start((const char *[]){"sendQuotaMessagesPerClient=10", NULL});
    EXPECT_EQ(burst(f, "writer", SEND_FIELDS "b=mine"), 16);
    operator_set_quota(f, "user/writer", "messagesIn", 20);
    EXPECT_EQ(burst(f, "writer", SEND_FIELDS "b=mine"), 31);
    flow_stop(f);
}

TEST(rates, a_user_sees_only_its_own_usage_and_that_of_its_topics)
{
    struct flow *f = access_start(NULL);
    operator_set_quota(f, "default-topic", "bytesIn", 1000);
    access_send(f, "writer", "mine", "");
    access_send(f, "root", "theirs", "");
    struct usage_report own = operator_usage(f, "writer", "");
    EXPECT_EQ(own.rows.count, 2);
    EXPECT_TEXT(own.rows.items[0].name, "writer");
    EXPECT_TEXT(own.rows.items[1].name, "mine");
    EXPECT_EQ(operator_usage(f, "root", "").rows.count, 4);
    EXPECT_EQ(access_ask(f, "writer", REQUEST_GET_QUOTA_USAGE, "user/root", "x=1")->code, REFUSED);
    flow_stop(f);
}

TEST(rates, pulls_keep_to_the_rate_and_are_never_empty)
{
    for (int by_bytes = 0; by_bytes < 2; by_bytes++) {
        struct flow *f = start(60);
        operator_set_quota(f, "topic/T", by_bytes ? "bytesOut" : "messagesOut",
                           by_bytes ? 100 : 10);
        int64_t begun_ms = now_ms(f);
        for (int64_t offset = 0; offset < 60;) {
            struct pulled got = flow_pull(f, "T", 0, offset, "*");
            EXPECT(got.count >= 1 && got.count <= 10);
            EXPECT_EQ(got.messages[0].queue_offset, offset);
            offset = got.next;
        }
        EXPECT(now_ms(f) - begun_ms >= 4900 && now_ms(f) - begun_ms < 5100);
        EXPECT_EQ(flow_pull(f, "T", 0, 60, "*").code, RESPONSE_PULL_NOT_FOUND);
        flow_stop(f);
    }
}

TEST(rates, a_reader_whose_time_runs_out_is_told_of_the_quota_and_loses_nothing)
{
    struct flow *f = start(3);
    operator_set_quota(f, "default-user", "bytesOut", 1);
    struct popped first = pop_once(f);
    EXPECT_EQ(first.count, 1);
    EXPECT_EQ(pop_ack(f, "G", &first.messages[0]), RESPONSE_SUCCESS);
    struct popped second = pop_once(f);
    EXPECT_EQ(second.code, RESPONSE_POLLING_FULL);
    EXPECT(strstr(second.remark, "exceeds the receive quota of 1 bytes per second"));
    struct pulled pulled = flow_pull(f, "T", 0, 1, "*");
    EXPECT_EQ(pulled.code, RESPONSE_PULL_RETRY_IMMEDIATELY);
    EXPECT_EQ(pulled.next, 1);
    const struct frame *why = access_ask(f, NULL, REQUEST_WHY_GROUP, "", "consumerGroup=G");
    EXPECT(access_contains(why->body, "quota_reached"));

    int32_t waiting = flow_pull_waiting(f, "T", 0, 3, "*", 20000);
    EXPECT_EQ(flow_send(f, "T", 0, "", "late").code, RESPONSE_SUCCESS);
    EXPECT_EQ(flow_pulled(f, waiting, 1000).code, -1);
    operator_set_quota(f, "default-user", "bytesOut", QUOTA_UNLIMITED);
    EXPECT_EQ(flow_pulled(f, waiting, 300).count, 1);
    EXPECT_EQ(pop_once(f).count, 3);
    flow_stop(f);
}

TEST(rates, a_pop_waits_before_its_invisible_time_starts_and_keeps_the_order)
{
    for (int mode = 0; mode < 3; mode++) {
        struct flow *f = start(12);
        operator_set_quota(f, "default-user", "messagesOut", 2);
        int64_t begun_ms = now_ms(f);
        for (int64_t offset = 0; offset < 12;) {
            struct pop_header header = pop_fields(f);
            header.poll_time = 10000;
            header.invisible_time = 300;
            header.order = mode > 0;
            header.group_order = mode > 1;
            header_set(&header, pop, order);
            header_set(&header, pop, group_order);
            struct popped got = pop_with(f, &header);
            EXPECT(got.count >= 1 && got.count <= 2);
            for (size_t i = 0; i < got.count; i++, offset++) {
                EXPECT_EQ(got.messages[i].m.queue_offset, offset);
                EXPECT_EQ(got.messages[i].m.reconsume_times + got.messages[i].count, 0);
                EXPECT_EQ(pop_ack(f, "G", &got.messages[i]), RESPONSE_SUCCESS);
            }
        }
        EXPECT_EQ((now_ms(f) - begun_ms) / 100, 50);
        flow_stop(f);
    }
}

/* Each reader has a connection of its own. Even ones pull, and odd ones pop. */
TEST(rates, more_consumers_get_no_more_than_the_rate_of_their_group)
{
    for (int readers = 1; readers <= 16; readers *= 4) {
        struct flow *f = start(200);
        struct caller *first = f->caller, *callers[16];
        for (int i = 0; i < readers; i++)
            callers[i] = flow_caller(f);
        operator_set_quota(f, readers == 4 ? "default-group" : "group/G", "messagesOut", 10);
        int64_t begun_ms = now_ms(f), messages = 0;
        for (int i = 0; now_ms(f) - begun_ms < 5000; i++) {
            f->caller = callers[i % readers];
            messages += (int64_t)(i % 2 ? pop_once(f).count : flow_pull(f, "T", 0, 0, "*").count);
        }
        f->caller = first;
        assert_in_range(messages, 58, 62);
        struct usage_row row = operator_usage(f, NULL, "group/G").rows.items[0];
        EXPECT(row.is_throttled && row.limits.of[QUOTA_MESSAGES_OUT] == 10);
        const struct frame *why = access_ask(f, NULL, REQUEST_WHY_GROUP, "", "consumerGroup=G");
        EXPECT(access_contains(why->body, "group G exceeds the receive quota of 10 messages"));
        struct pop_header other = pop_fields(f);
        other.consumer_group = SLICE("other");
        EXPECT_EQ(pop_with(f, &other).count, readers == 4 ? 10 : 32);
        for (int i = 0; i < readers; i++)
            caller_close(callers[i]);
        flow_stop(f);
    }
}

TEST(rates, a_group_has_only_the_rates_out)
{
    static const char *const bodies[] = {
        "{\"subject\":\"group/G\",\"limits\":{\"messagesIn\":1}}",
        "{\"subject\":\"default-group\",\"limits\":{\"connections\":1}}",
        "{\"subject\":\"group/no good\",\"limits\":{\"messagesOut\":1}}",
        "{\"subject\":\"group/%LMQ%a\",\"limits\":{\"messagesOut\":1}}",
    };
    struct flow *f = start(0);
    for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++)
        EXPECT_EQ(access_ask(f, "root", REQUEST_PUT_QUOTA, bodies[i], "x=1")->code,
                  RESPONSE_INVALID_PARAMETER);
    flow_stop(f);
}

TEST(rates, a_repeated_ordered_pop_gets_its_whole_batch_again)
{
    struct flow *f = start(5);
    operator_set_quota(f, "topic/T", "messagesOut", 5);
    struct pop_header header = pop_fields(f);
    header.order = true;
    header.attempt_id = SLICE("attempt");
    header_set(&header, pop, order);
    EXPECT_EQ(pop_with(f, &header).count, 5);
    EXPECT_EQ(pop_with(f, &header).count, 5);
    flow_stop(f);
}

TEST(rates, readers_take_turns_and_may_leave_while_they_wait)
{
    struct flow *f = start(10);
    operator_set_quota(f, "topic/T", "messagesOut", 1);
    operator_set_quota(f, "default-user", "messagesOut", 1);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").count, 1);
    struct caller *leaver = flow_caller(f);
    struct pop_header header = pop_fields(f);
    header.poll_time = 20000;
    pop_begin_by(f, leaver, &header);
    int32_t waiting[4];
    for (int i = 0; i < 4; i++) {
        waiting[i] = flow_pull_waiting(f, "T", 0, 0, "*", 20000);
        sim_run_for(f->sim, 20);
    }
    caller_close(leaver);
    f->stays_warm = true;
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").count, 0);
    for (int i = 0; i < 3; i++) {
        EXPECT_EQ(flow_pulled(f, waiting[i], 1100).count, 1);
    }
    pop_begin_by(f, f->caller, &header);
    sim_run_for(f->sim, 20);
    flow_restart(f);
    EXPECT_EQ(pop_once(f).count, 1);
    flow_stop(f);
}

TEST(rates, a_flood_leaves_memory_for_the_delayed_reply_of_another_client)
{
    enum { FLOOD = 600 };
    struct flow *f = start(0);
    struct caller *other = flow_caller(f);
    operator_set_quota(f, "default-user", "bytesIn", 1);
    memory_budget_set(2 << 20);
    for (int i = 0; i < FLOOD; i++)
        flow_send_begin(f, f->caller, "T", "0123456789");
    sim_run_for(f->sim, 50);
    size_t answered_at_once = caller_unread(f->caller);
    for (int i = 0; i < 4; i++)
        flow_send_begin(f, other, "T", "0123456789");
    sim_run_for(f->sim, 50);
    memory_budget_set(0);
    assert_in_range(answered_at_once, 1, FLOOD - 1);
    EXPECT_EQ(caller_unread(other), 0);
    caller_close(other);
    flow_stop(f);
}

TEST(rates, tokens_gather_so_that_a_throttled_reader_gets_batches)
{
    struct flow *f = start(32);
    f->stays_warm = true;
    operator_set_quota(f, "topic/T", "messagesOut", 200);
    for (int i = 0; i < 7; i++)
        flow_pull(f, "T", 0, 0, "*");
    /* At least every second pull waits 20 ms, in which four tokens gather. */
    size_t messages = 0;
    for (int i = 0; i < 10; i++)
        messages += flow_pull(f, "T", 0, 0, "*").count;
    assert_in_range(messages, 20, 50);
    flow_stop(f);
}

TEST(rates, deleting_a_quota_leaves_the_other_limits_in_force)
{
    struct flow *f = start(0);
    operator_set_quota(f, "topic/T", "messagesIn", 10);
    operator_set_quota(f, "topic/U", "messagesOut", 10);
    operator_do(f, NULL, REQUEST_DELETE_QUOTA, "", "{\"subject\":\"topic/U\"}");
    EXPECT_EQ(burst(f, NULL, SEND_FIELDS "b=T"), 16);
    operator_do(f, NULL, REQUEST_DELETE_QUOTA, "", "{\"subject\":\"topic/T\"}");
    EXPECT_EQ(burst(f, NULL, SEND_FIELDS "b=T"), 50);
    flow_stop(f);
}

TEST(rates, a_throttled_mqtt_client_counts_as_a_sender_of_its_topic_only_when_it_publishes)
{
    for (enum quota_direction direction = QUOTA_IN; direction <= QUOTA_OUT; direction++) {
        struct flow *f = start(0);
        struct quota_mqtt_message message = {.client_id = SLICE("device"), .topic = SLICE("T")};
        struct throttled client = {THROTTLED_MQTT_CLIENT, SLICE("ignored"), message.client_id};
        struct throttled sends = {THROTTLED_SENDS, SLICE("T")};
        operator_set_quota(f, "topic/T", direction == QUOTA_IN ? "messagesIn" : "messagesOut", 1);
        EXPECT(quota_try_mqtt(f->broker, direction, &message));
        EXPECT(!quota_try_mqtt(f->broker, direction, &message));
        why_expect_text(slice_text(throttling_explain(f->broker, &client)), "topic T exceeds");
        EXPECT_EQ(throttling_explain(f->broker, &sends) != NULL, direction == QUOTA_IN);
        sends.topic = SLICE("U");
        EXPECT(!throttling_explain(f->broker, &sends));
        flow_stop(f);
    }
}

static struct slice explain_quota(struct flow *f, const char *user)
{
    struct why why;
    operator_read(f, user, REQUEST_WHY_SEND, "topic=mine", &why_bean, &why);
    return why_fact(&why, "quota");
}

TEST(rates, the_limit_of_a_user_or_its_client_is_hidden_from_other_users)
{
    static const char *const owners[] = {"user writer exceeds", "client writer@[::1]:7 exceeds"};
    for (int of_client = 0; of_client < 2; of_client++) {
        struct flow *f = access_start((const char *[]){"sendQuotaMessagesPerClient=10", NULL});
        if (!of_client) operator_set_quota(f, "user/writer", "messagesIn", 10);
        EXPECT_EQ(burst(f, "root", SEND_FIELDS "b=mine&skylarkUser=writer&skylarkClient=[::1]:7"),
                  16);
        why_expect_text(explain_quota(f, "root"), owners[of_client]);
        why_expect_text(explain_quota(f, "writer"), owners[of_client]);
        EXPECT_TEXT(explain_quota(f, "reader"), "another user has reached a limit");
        flow_stop(f);
    }
}

TEST(rates, a_long_client_id_ends_with_a_hash_after_its_last_whole_character)
{
    enum { WHOLE_BYTES = TENANT_CLIENT_BYTES_MAX - sizeof "~0123456789abcdef" - 1 };
    char id[2 * TENANT_CLIENT_BYTES_MAX], text[TENANT_CLIENT_BYTES_MAX];
    memset(id, 'a', sizeof id);
    memcpy(id + WHOLE_BYTES, (const uint8_t[]){0xc3, 0xa9}, 2);
    struct tenant tenant = {TENANT_CLIENT, .client = slice_of(id, sizeof id)};
    struct slice name = tenant_client_name(&tenant, text);
    EXPECT_EQ(name.n, WHOLE_BYTES + strlen("~0123456789abcdef"));
    EXPECT(slice_starts(name, slice_of(id, WHOLE_BYTES)) && name.p[WHOLE_BYTES] == '~');
    tenant.client = SLICE("short");
    EXPECT_TEXT(tenant_client_name(&tenant, text), "short");
}

TEST(rates, a_client_is_recognized_by_its_whole_id_before_the_user_that_a_proxy_appends)
{
    struct flow *f = access_start(NULL);
    char named[] = "host@12#34#reader";
    struct call call = {.client = named};
    EXPECT(tenant_is_client(f->broker, &call, SLICE("host@12#34")));
    EXPECT(!tenant_is_client(f->broker, &call, SLICE("host@12")));
    flow_stop(f);
}
