/* Rules from a topic to a topic: what is copied, where it starts, and what stops it. */
#include "flow/bridges/rule_kit.h"

#include "base/memory_budget.h"
#include "broker/forwarding.h"
#include "codec/bytes/compress.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "flow/bridges/event_log.h"
#include "flow/security/access_kit.h"

#include <stdio.h>
#include <stdlib.h>

#define S_TO_T "'topic':'S','targetTopic':'T'"
#define DEAD "%DLQ%skylark-rule-r"

static struct target target;

static bool has(const char *text, const char *part)
{
    if (strstr(text, part)) return true;
    fprintf(stderr, "\"%s\" lacks \"%s\"\n", text, part);
    return false;
}

static void send_numbers(struct flow *f, const char *topic, const char *properties, int count)
{
    char body[16];
    for (int i = 0; i < count; i++) {
        snprintf(body, sizeof body, "%d", i);
        rule_send(f, topic, 0, properties, body);
    }
}

TEST(rule, a_copy_keeps_what_belongs_to_the_message)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{" S_TO_T "}");
    struct send_header h = flow_send_fields("S", 1);
    h.flag = 7;
    h.born_timestamp = 12345;
    h.properties = flow_properties("UNIQ_KEY=ID1;KEYS=k1 k2;TAGS=paid;__SHARDINGKEY=g;color=red");
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_MESSAGE, &h, SLICE("body")).code, 0);
    sim_run_for(f->sim, 100);
    struct pulled copy = flow_pull(f, "T", 0, 0, "paid");
    EXPECT_EQ(copy.count, 1);
    EXPECT_TEXT(copy.messages[0].body, "body");
    EXPECT_EQ(copy.messages[0].flag, 7);
    EXPECT_EQ(copy.messages[0].born_ms, 12345);
    static const char *const kept[][2] = {{"UNIQ_KEY", "ID1"},
                                          {"KEYS", "k1 k2"},
                                          {"__SHARDINGKEY", "g"},
                                          {"color", "red"},
                                          {"SKYLARK_RULE_HOPS", "1"}};
    for (size_t i = 0; i < sizeof kept / sizeof *kept; i++)
        EXPECT_TEXT(rule_property(f, "T", 0, kept[i][0]), kept[i][1]);
    EXPECT_TEXT(rule_status(f, "r", "state"), "running");
    EXPECT_TEXT(rule_status(f, "r", "reason"), "null");
    EXPECT_EQ(rule_number(f, "r", "delivered"), 1);
    EXPECT_EQ(flow_offset(f, "skylark-rule-r", "S", 1), 1);
    EXPECT_EQ(flow_metric(f, "skylark_rule_messages_total"), 1);
    EXPECT_EQ(flow_metric(f, "skylark_rules"), 1);
    /* The message was acknowledged, so it does not come again when its lease would end. */
    sim_run_for(f->sim, 60000);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "body");
    rule_flow_stop(f, &target);
}

TEST(rule, a_lower_size_limit_does_not_stop_the_copy_of_an_accepted_message)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{" S_TO_T "}");
    rule_send(f, "S", 0, "TIMER_DELAY_SEC=5", "accepted");
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, "maxMessageSize=7", NULL), 0);
    sim_run_for(f->sim, 10000);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "accepted");
    rule_flow_stop(f, &target);
}

TEST(rule, a_delayed_message_is_not_delayed_again)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{" S_TO_T "}");
    rule_send(f, "S", 0, "DELAY=2", "level");
    rule_send(f, "S", 0, "TIMER_DELAY_SEC=3", "timer");
    sim_run_for(f->sim, 5500);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "timer level");
    EXPECT_TEXT(rule_property(f, "T", 1, "DELAY"), "");
    EXPECT_TEXT(rule_property(f, "T", 0, "REAL_TOPIC"), "");
    rule_flow_stop(f, &target);
}

TEST(rule, each_kind_of_filter_selects_with_and_without_order)
{
    /* Aa and BB have the same hash. */
    static const char *const filters[] = {"'tags':'Aa || x'", "'sql':'n > 1'",
                                          "'pattern':{'data':{'n':[2]}}"};
    for (int i = 0; i < 6; i++) {
        char spec[256];
        struct flow *f = rule_flow_start(&target, NULL);
        snprintf(spec, sizeof spec, "{" S_TO_T ",%s,'ordered':%s}", filters[i / 2],
                 i % 2 ? "true" : "false");
        rule_create(f, "r", spec);
        rule_send(f, "S", 0, "TAGS=BB;n=1", "{\"n\":1}");
        rule_send(f, "S", 0, "TAGS=Aa;n=2", "{\"n\":2}");
        rule_send(f, "S", 0, "", "text");
        rule_drain(f, "r", 1000);
        EXPECT_TEXT(rule_bodies(f, "T", 0), "{\"n\":2}");
        EXPECT_EQ(rule_number(f, "r", "deadLetters"), 0);
        rule_flow_stop(f, &target);
    }
}

TEST(rule, an_ordered_rule_passes_a_long_run_of_other_tags)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{" S_TO_T ",'tags':'rare','ordered':true}");
    EXPECT(!*rule_put(f, "pause", "r", ""));
    struct buf batch = BUF_EMPTY;
    for (int i = 0; i < 4200; i++)
        flow_batch_add(&batch, flow_properties("TAGS=common"), "x");
    struct send_header h = flow_send_fields("S", 0);
    h.batch = true;
    header_set(&h, send, batch);
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_MESSAGE, &h, buf_slice(&batch)).code, 0);
    buf_done(&batch);
    rule_send(f, "S", 0, "TAGS=rare", "found");
    EXPECT(!*rule_put(f, "resume", "r", ""));
    rule_drain(f, "r", 20000);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "found");
    rule_flow_stop(f, &target);
}

static void send_compressed(struct flow *f, struct slice packed)
{
    struct send_header h = flow_send_fields("S", 0);
    h.sys_flag = SYS_FLAG_COMPRESSED | COMPRESSION_ZLIB << SYS_FLAG_COMPRESSION_SHIFT;
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_MESSAGE, &h, packed).code, 0);
}

TEST(rule, a_compressed_body_is_inflated_only_for_a_transform)
{
    struct flow *f = rule_flow_start(&target, NULL);
    struct buf packed = BUF_EMPTY;
    flow_make_topic(f, "U", 1);
    rule_create(f, "plain", "{'topic':'S','targetTopic':'U'}");
    rule_create(f, "r", "{" S_TO_T ",'path':'$.data.a'}");
    EXPECT_OK(compress_body(COMPRESSION_ZLIB, 5, SLICE("{\"a\":\"inner\"}"), &packed));
    send_compressed(f, buf_slice(&packed));
    send_compressed(f, SLICE("not zlib"));
    rule_drain(f, "r", 1000);
    struct pulled plain = flow_pull(f, "U", 0, 0, "*"), transformed = flow_pull(f, "T", 0, 0, "*");
    EXPECT_EQ(plain.count, 2);
    EXPECT(slice_eq(plain.messages[0].body, buf_slice(&packed)));
    EXPECT(plain.messages[0].sys_flag & SYS_FLAG_COMPRESSED);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "inner");
    EXPECT_EQ(transformed.messages[0].sys_flag & SYS_FLAG_COMPRESSED, 0);
    EXPECT_TEXT(rule_bodies(f, DEAD, 0), "not zlib");
    buf_done(&packed);
    rule_flow_stop(f, &target);
}

TEST(rule, what_cannot_be_transformed_becomes_a_dead_letter_with_the_reason)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{" S_TO_T ",'template':'id=${$.data.id}','templateType':'text'}");
    rule_send(f, "S", 0, "UNIQ_KEY=ID1;TAGS=t", "{\"other\":1}");
    rule_send(f, "S", 0, "", "{\"id\":7}");
    rule_drain(f, "r", 1000);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "id=7");
    EXPECT_TEXT(rule_bodies(f, DEAD, 0), "{\"other\":1}");
    EXPECT(access_contains(rule_property(f, DEAD, 0, "DLQ_REASON"), "$.data.id"));
    EXPECT_TEXT(rule_property(f, DEAD, 0, "RETRY_TOPIC"), "S");
    EXPECT_TEXT(rule_property(f, DEAD, 0, "UNIQ_KEY"), "ID1");
    EXPECT_EQ(rule_number(f, "r", "deadLetters"), 1);
    EXPECT_EQ(flow_metric(f, "rocketmq_send_to_dlq_messages_total"), 1);
    rule_flow_stop(f, &target);
}

TEST(rule, a_message_with_no_room_for_more_properties_is_kept_as_a_dead_letter)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{" S_TO_T "}");
    rule_send(f, "S", 1, "UNIQ_KEY=ID;p=x", "small");
    size_t usual_bytes = flow_pull(f, "S", 1, 0, "*").messages[0].properties.n;
    struct buf properties = BUF_EMPTY;
    buf_put_text(&properties, "UNIQ_KEY\001ID\002p\001x");
    memset(buf_take(&properties, RECORD_PROPERTIES_MAX - usual_bytes), 'x',
           RECORD_PROPERTIES_MAX - usual_bytes);
    buf_put_u8(&properties, PROPERTY_END);
    struct send_header h = flow_send_fields("S", 0);
    h.properties = buf_slice(&properties);
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_MESSAGE, &h, SLICE("full")).code, 0);
    rule_drain(f, "r", 1000);
    EXPECT_TEXT(rule_bodies(f, DEAD, 0), "full");
    buf_done(&properties);
    rule_flow_stop(f, &target);
}

/* Copies each of `count` topics to all others, and sends one message. */
static void expect_mesh(int count, int64_t copies, int64_t letters)
{
    struct flow *f = rule_flow_start(&target, NULL);
    char name[32], spec[80];
    for (int i = 0; i < count; i++) {
        snprintf(name, sizeof name, "M%d", i);
        flow_make_topic(f, name, 1);
    }
    for (int i = 0; i < count * count; i++) {
        snprintf(name, sizeof name, "r%d", i);
        snprintf(spec, sizeof spec, "{'topic':'M%d','targetTopic':'M%d'}", i / count, i % count);
        if (i / count != i % count) rule_create(f, name, spec);
    }
    rule_send(f, "M0", 0, "", "m");
    sim_run_for(f->sim, 5000);
    EXPECT_TEXT(rule_bodies(f, "M0", 0), "m");
    EXPECT_EQ(flow_pull(f, "M1", 0, 0, "*").max * (count - 1), copies);
    EXPECT_EQ(flow_metric(f, "rocketmq_send_to_dlq_messages_total"), letters);
    rule_flow_stop(f, &target);
}

TEST(rule, a_message_returns_to_no_topic_and_its_fan_out_is_limited)
{
    expect_mesh(2, 1, 0);
    expect_mesh(4, 3 + 6 + 6, 0);
    expect_mesh(6, 5 + 20 + 60 + 120, 120);
}

TEST(rule, a_target_that_is_gone_blocks_it_until_it_is_resumed)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{'topic':'S','maxAttempts':1," RULE_HOOK "}");
    target.status = 410;
    rule_send(f, "S", 0, "", "m");
    sim_run_for(f->sim, 60000);
    EXPECT_EQ(target.count, 1);
    EXPECT_TEXT(rule_status(f, "r", "state"), "blocked");
    EXPECT(access_contains(rule_status(f, "r", "reason"), "410"));
    target.status = 200;
    EXPECT_TEXT(slice_text(rule_put(f, "resume", "r", "")), "");
    rule_drain(f, "r", 5000);
    EXPECT_TEXT(target_bodies(&target, 200), "m");
    rule_flow_stop(f, &target);
}

TEST(rule, a_cycle_through_dead_letters_ends_too)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{" S_TO_T ",'path':'$.data.absent'}");
    rule_create(f, "back", "{'topic':'" DEAD "','targetTopic':'S'}");
    rule_send(f, "S", 0, "", "m");
    sim_run_for(f->sim, 5000);
    EXPECT_EQ(rule_number(f, "r", "deadLetters"), 9);
    EXPECT_TEXT(rule_bodies(f, "%DLQ%skylark-rule-back", 0), "m");
    EXPECT(has(rule_put(f, "create", "x", "{'topic':'%DLQ%skylark-rule-back','targetTopic':'S'}"),
               "chain"));
    rule_create(f, "y", "{'topic':'%DLQ%skylark-rule-z','targetTopic':'S'}");
    EXPECT(has(rule_put(f, "create", "z", "{'topic':'%DLQ%skylark-rule-y','targetTopic':'S'}"),
               "chain"));
    rule_flow_stop(f, &target);
}

TEST(rule, starts_at_its_creation_or_at_the_earliest_message)
{
    struct flow *f = rule_flow_start(&target, NULL);
    flow_make_topic(f, "U", 1);
    rule_send(f, "S", 0, "", "old");
    sim_run_for(f->sim, 10);
    rule_create(f, "r", "{" S_TO_T "}");
    rule_create(f, "all", "{'topic':'S','targetTopic':'U','from':'earliest'}");
    rule_send(f, "S", 0, "", "new");
    rule_drain(f, "r", 1000);
    flow_make_topic(f, "S", 3);
    rule_send(f, "S", 2, "", "added");
    sim_run_for(f->sim, 200);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "new added");
    EXPECT_TEXT(rule_bodies(f, "U", 0), "old new added");
    rule_flow_stop(f, &target);
}

TEST(rule, its_start_survives_a_kill_before_the_offsets_are_saved)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_send(f, "S", 0, "", "old");
    sim_run_for(f->sim, 10);
    EXPECT_EQ(access_ask(f, NULL, REQUEST_PUT_BRIDGE, rule_json(f, "{" S_TO_T "}"),
                         "kind=rule&action=create&name=r&paused=true")
                  ->code,
              0);
    rule_send(f, "S", 0, "", "new");
    flow_crash(f);
    EXPECT(!*rule_put(f, "resume", "r", ""));
    rule_drain(f, "r", 1000);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "new");
    rule_flow_stop(f, &target);
}

TEST(rule, waits_for_the_disk_to_find_its_start_and_may_end_meanwhile)
{
    enum { NOTHING, DELETION, RESTART };
    for (int event = NOTHING; event <= RESTART; event++) {
        struct flow *f = rule_flow_start(&target, NULL);
        rule_send(f, "S", 0, "", "old");
        sim_run_for(f->sim, 15000);
        flow_evict(f);
        sim_process_delay_work(f->process, 200);
        rule_create(f, "r", "{" S_TO_T "}");
        sim_process_delay_work(f->process, 0);
        if (event == DELETION) rule_delete(f, "r");
        if (event == RESTART) flow_restart(f);
        rule_send(f, "S", 0, "", "new");
        sim_run_for(f->sim, 3000);
        EXPECT_TEXT(rule_bodies(f, "T", 0), event == DELETION ? "" : "new");
        rule_flow_stop(f, &target);
    }
}

TEST(rule, a_dead_letter_that_cannot_be_stored_is_tried_again)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{" S_TO_T ",'path':'$.data.absent'}");
    rule_send(f, "S", 0, "", "{\"absent\":1}");
    rule_drain(f, "r", 1000);
    sim_fs_fail(f->disk, SIM_NAME, 1, true, ERR_IO);
    rule_send(f, "S", 0, "", "kept");
    sim_run_for(f->sim, 40000);
    /* The topic of its retry cannot be saved either, and pop must pause between attempts. */
    EXPECT(sim_fs_calls(f->disk, SIM_NAME) < 1000);
    EXPECT(access_contains(rule_status(f, "r", "lastError"), "a dead letter could not be stored"));
    EXPECT_EQ(rule_number(f, "r", "deadLetters"), 0);
    sim_fs_heal(f->disk);
    rule_drain(f, "r", 120000);
    EXPECT_TEXT(rule_bodies(f, DEAD, 0), "kept");
    EXPECT_EQ(rule_number(f, "r", "deadLetters"), 1);
    rule_flow_stop(f, &target);
}

TEST(rule, a_pause_and_a_change_take_effect_at_once)
{
    struct flow *f =
        rule_flow_start(&target, (const char *[]){"subscriptionConsistency=reject", NULL});
    const char *group = rule_json(f, "{'groupName':'skylark-rule-r'}");
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL, group, NULL),
              0);
    rule_create(f, "r", "{" S_TO_T ",'tags':'a'}");
    sim_run_for(f->sim, 100);
    EXPECT(!*rule_put(f, "pause", "r", ""));
    rule_send(f, "S", 0, "TAGS=a", "1");
    sim_run_for(f->sim, 1000);
    EXPECT_TEXT(rule_status(f, "r", "state"), "paused");
    EXPECT_EQ(rule_number(f, "r", "lag"), 1);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "");
    EXPECT(!*rule_put(f, "resume", "r", ""));
    rule_drain(f, "r", 100);
    EXPECT(!*rule_put(f, "update", "r", "{'tags':'b'}"));
    rule_send(f, "S", 0, "TAGS=a", "2");
    rule_send(f, "S", 0, "TAGS=b", "3");
    rule_drain(f, "r", 100);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "1 3");
    EXPECT_EQ(flow_metric(f, "skylark_subscription_disagreements_total"), 0);
    rule_flow_stop(f, &target);
}

TEST(rule, waits_for_its_topics_and_loses_nothing_meanwhile)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{'topic':'A','targetTopic':'B','maxAttempts':1}");
    EXPECT_TEXT(rule_status(f, "r", "state"), "waiting");
    EXPECT_TEXT(rule_status(f, "r", "hasQueues"), "false");
    flow_make_topic(f, "A", 1);
    send_numbers(f, "A", "", 3);
    sim_run_for(f->sim, 60000);
    EXPECT_TEXT(rule_status(f, "r", "state"), "blocked");
    EXPECT(access_contains(rule_status(f, "r", "reason"), "target topic B"));
    EXPECT_EQ(rule_number(f, "r", "lag"), 3);
    flow_make_topic(f, "B", 1);
    rule_drain(f, "r", 3000);
    EXPECT_EQ(access_ask(f, NULL, REQUEST_DELETE_TOPIC_IN_BROKER, "", "topic=A")->code, 0);
    flow_make_topic(f, "A", 1);
    rule_send(f, "A", 0, "", "again");
    sim_run_for(f->sim, 200);
    EXPECT_TEXT(rule_bodies(f, "B", 0), "0 1 2 again");
    rule_flow_stop(f, &target);
}

TEST(rule, follows_a_reset_of_its_group_and_restores_a_deleted_one)
{
    struct flow *f =
        rule_flow_start(&target, (const char *[]){"autoCreateSubscriptionGroup=false", NULL});
    rule_create(f, "r", "{" S_TO_T "}");
    send_numbers(f, "S", "", 2);
    rule_drain(f, "r", 1000);
    EXPECT_EQ(access_ask(f, NULL, REQUEST_INVOKE_BROKER_TO_RESET_OFFSET, "",
                         "topic=S&group=skylark-rule-r&timestamp=0&isForce=true")
                  ->code,
              0);
    sim_run_for(f->sim, 200);
    EXPECT_EQ(rule_number(f, "r", "delivered"), 4);
    EXPECT_EQ(
        access_ask(f, NULL, REQUEST_DELETE_SUBSCRIPTIONGROUP, "", "groupName=skylark-rule-r")->code,
        0);
    rule_send(f, "S", 0, "", "next");
    rule_drain(f, "r", 1000);
    EXPECT_EQ(rule_number(f, "r", "delivered"), 5);
    rule_flow_stop(f, &target);
}

TEST(rule, keeps_to_the_quota_of_its_target)
{
    struct flow *f =
        rule_flow_start(&target, (const char *[]){"sendQuotaMessagesPerTopic=10", NULL});
    for (int i = 0; i < 50; i++) {
        rule_send(f, "S", 0, "", "m");
        sim_run_for(f->sim, 100);
    }
    rule_create(f, "r", "{" S_TO_T ",'from':'earliest','maxAttempts':1}");
    sim_run_for(f->sim, 2000);
    int64_t delivered = rule_number(f, "r", "delivered");
    EXPECT(delivered >= 25 && delivered <= 32);
    rule_drain(f, "r", 5000);
    EXPECT_EQ(rule_number(f, "r", "delivered"), 50);
    rule_flow_stop(f, &target);
}

TEST(rule, is_ordered_on_a_fifo_topic_and_keeps_a_message_group_in_one_queue)
{
    struct flow *f = rule_flow_start(&target, NULL);
    flow_make_topic_with(f, "F", 1, "+message.type=FIFO");
    flow_make_topic(f, "U", 4);
    send_numbers(f, "F", "__SHARDINGKEY=g", 40);
    rule_create(f, "r", "{'topic':'F','targetTopic':'U','from':'earliest'}");
    rule_drain(f, "r", 1000);
    EXPECT_TEXT(rule_status(f, "r", "ordered"), "true");
    int equal = 0;
    for (int32_t queue = 0; queue < 4; queue++)
        equal += slice_eq(rule_bodies(f, "U", queue), rule_bodies(f, "F", 0));
    EXPECT_EQ(equal, 1);
    rule_flow_stop(f, &target);
}

TEST(rule, a_definition_that_cannot_be_honoured_is_refused)
{
    struct flow *f = rule_flow_start(&target, NULL);
    flow_make_topic_with(f, "Batches", 1, "+queue.type=BatchCQ");
    rule_create(f, "r", "{" S_TO_T "}");
    rule_create(f, "a", "{'topic':'b_c','targetTopic':'T'}");
    EXPECT(has(rule_put(f, "create", "a_b", "{'topic':'c','targetTopic':'T'}"), "retry topic"));
    EXPECT(has(rule_put(f, "update", "r", "{'topic':'Other'}"), "cannot be changed"));
    EXPECT(has(rule_put(f, "update", "r", "{'from':'earliest'}"), "only when a rule is created"));
    EXPECT(has(rule_put(f, "create", "x", "{'topic':'Batches','targetTopic':'T'}"), "BatchCQ"));
    EXPECT(has(rule_put(f, "create", "x", "{'topic':'%DLQ%skylark-rule-x','targetTopic':'T'}"),
               "own dead letters"));
    EXPECT(
        has(rule_put(f, "create", "x", "{'topic':'S','targetTopic':'broker-a'}"), "system topic"));
    EXPECT(
        has(rule_put(f, "create", "x", "{'topic':'S','url':'http://other.test/'," RULE_SECRET "}"),
            "ruleAllowedHosts"));
    EXPECT(has(rule_put(f, "create", "x", "{'topic':'S','url':'http://target.test/'}"),
               "needs a secret"));
    rule_flow_stop(f, &target);
}

static int32_t create_as_ann(struct flow *f)
{
    const char *spec = rule_json(f, "{'topic':'theirs','targetTopic':'mine'}");
    return access_ask(f, "ann", REQUEST_PUT_BRIDGE, spec, "kind=rule&action=create&name=r")->code;
}

TEST(rule, acts_with_the_present_rights_of_its_owner)
{
    static const char *const needs[][2] = {
        {"Topic:theirs", "Sub"}, {"Topic:mine", "Pub"}, {"Group:skylark-rule-r", "Create"}};
    struct flow *f = access_start(NULL);
    access_add_user(f, "ann");
    for (int i = 0; i < 3; i++)
        access_add_entry(f, "ann", "Allow", needs[i][0], needs[i][1]);
    for (int i = 0; i < 3; i++) {
        access_add_entry(f, "ann", "Deny", needs[i][0], needs[i][1]);
        EXPECT_EQ(create_as_ann(f), REFUSED);
        access_add_entry(f, "ann", "Allow", needs[i][0], needs[i][1]);
    }
    EXPECT_EQ(create_as_ann(f), RESPONSE_SUCCESS);
    for (int i = 0; i < 2; i++) {
        access_add_entry(f, "ann", "Deny", needs[i][0], needs[i][1]);
        access_send(f, "root", "theirs", "");
        sim_run_for(f->sim, 30000);
        EXPECT_TEXT(rule_status_as(f, "root", "r", "state"), "blocked");
        EXPECT(access_contains(rule_status_as(f, "root", "r", "reason"), needs[i][0]));
        EXPECT_TEXT(rule_status_as(f, "root", "r", "delivered"), i ? "1" : "0");
        access_add_entry(f, "ann", "Allow", needs[i][0], needs[i][1]);
        sim_run_for(f->sim, 2500);
        EXPECT_TEXT(rule_status_as(f, "root", "r", "delivered"), i ? "2" : "1");
    }
    flow_stop(f);
}

static struct slice try_rule(struct flow *f, const char *request)
{
    const struct frame *reply =
        access_ask(f, NULL, REQUEST_TEST_RULE, rule_json(f, request), "%s", "");
    return reply->code == RESPONSE_SUCCESS ? reply->body : reply->remark;
}

TEST(rule, a_test_shows_the_result_and_has_no_effect)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(
        f, "r",
        "{'topic':'S','tags':'a','path':'$.data.x'," RULE_HOOK
        ",'headers':{'X-Key':'${$.properties.p}'},'secretHeaders':{'Authorization':'hush'}}");
    struct slice reply = try_rule(
        f, "{'name':'r','message':{'tag':'a','properties':{'p':'v'},'body':'{\\'x\\':[1]}'}}");
    EXPECT_TEXT(rule_member(f, reply, "outcome"), "delivered");
    EXPECT_TEXT(rule_member(f, reply, "body"), "[1]");
    EXPECT_TEXT(
        rule_member(f, reply, "headers"),
        rule_json(f, "{'Content-Type':'application/json','X-Key':'v','Authorization':'***'}"));
    EXPECT(!access_contains(reply, "hush") && !access_contains(reply, "whsec"));
    EXPECT_TEXT(
        rule_member(f, try_rule(f, "{'name':'r','message':{'tag':'b','body':'x'}}"), "outcome"),
        "filtered");
    EXPECT_TEXT(
        rule_member(f, try_rule(f, "{'name':'r','message':{'tag':'a','body':'x'}}"), "outcome"),
        "deadLetter");
    reply = try_rule(f, "{'spec':{" S_TO_T "},'message':{'bodyBase64':'/w=='}}");
    EXPECT_TEXT(rule_member(f, reply, "bodyBase64"), "/w==");
    EXPECT_TEXT(rule_member(f, reply, "targetTopic"), "T");
    EXPECT(
        access_contains(try_rule(f, "{'name':'absent','message':{'body':'x'}}"), "no rule absent"));
    EXPECT(access_contains(try_rule(f, "{'name':'r','message':{'body':'x','tag':1}}"),
                           "must be strings"));
    EXPECT(access_contains(try_rule(f, "{'name':'r','message':7}"), "needs either body"));
    EXPECT(access_contains(try_rule(f, "[]"), "either the name"));
    EXPECT(access_contains(try_rule(f, "{"), "not valid JSON"));
    EXPECT_EQ(target.count, 0);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "");
    rule_flow_stop(f, &target);
}

/* Sends as the rule "r" does when it runs on another broker. */
static const struct frame *send_for_rule(struct flow *f, int queue_id)
{
    return access_ask(f, "root", REQUEST_SEND_MESSAGE_V2, "x",
                      "a=skylark-rule-r&b=mine&c=TBW102&d=4&e=%d&f=0&g=1&h=0", queue_id);
}

TEST(rule, its_owner_pays_for_the_queues_that_it_opens_from_another_broker)
{
    enum { BUDGET_BYTES = 1 << 30, QUEUES = 300 };
    struct flow *f = access_start(NULL);
    access_add_user(f, "ann");
    access_add_entry(f, "ann", "Allow", "*", "All");
    EXPECT_EQ(access_ask(f, "root", REQUEST_UPDATE_AND_CREATE_TOPIC, "",
                         "topic=mine&defaultTopic=TBW102&readQueueNums=%d&writeQueueNums=%d&perm=6&"
                         "topicFilterType=SINGLE_TAG&order=false",
                         QUEUES, QUEUES)
                  ->code,
              0);
    EXPECT_EQ(create_as_ann(f), RESPONSE_SUCCESS);
    memory_budget_set(BUDGET_BYTES);
    int64_t tight_bytes = memory_allowance(MEMORY_TABLES) / 4 * 3;
    memory_count(MEMORY_TABLES, tight_bytes);
    int opened = 0;
    while (opened < QUEUES && !send_for_rule(f, opened)->code)
        opened++;
    struct slice refusal = send_for_rule(f, opened)->remark;
    int32_t code_of_open_queue = send_for_rule(f, 0)->code;
    memory_count(MEMORY_TABLES, -tight_bytes);
    memory_budget_set(0);
    EXPECT(slice_starts(refusal, SLICE("[QUOTA]")) && access_contains(refusal, "user's share"));
    EXPECT_EQ(code_of_open_queue, RESPONSE_SUCCESS);
    EXPECT_EQ(send_for_rule(f, opened)->code, RESPONSE_SUCCESS);
    flow_stop(f);
}

TEST(rule, a_copy_waits_for_the_start_time_and_for_memory)
{
    enum { BUDGET_BYTES = 1 << 30, LONG_MS = 120000 };
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{" S_TO_T "}");
    rule_send(f, "S", 0, "TIMER_DELAY_SEC=5", "late");
    f->config.broker.start_accept_send_ms = INT64_MAX;
    sim_run_for(f->sim, 10000);
    EXPECT_TEXT(rule_status(f, "r", "state"), "waiting");
    memory_budget_set(BUDGET_BYTES);
    memory_count(MEMORY_TABLES, BUDGET_BYTES);
    f->config.broker.start_accept_send_ms = 0;
    sim_run_for(f->sim, LONG_MS);
    memory_count(MEMORY_TABLES, -BUDGET_BYTES);
    memory_budget_set(0);
    EXPECT_EQ(rule_number(f, "r", "lag"), 1);
    rule_drain(f, "r", LONG_MS);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "late");
    rule_flow_stop(f, &target);
}

TEST(rule, a_copy_has_several_tags_only_in_a_topic_of_that_filter_type)
{
    struct flow *f = rule_flow_start(&target, NULL);
    const struct frame *reply =
        access_ask(f, NULL, REQUEST_UPDATE_AND_CREATE_TOPIC, "",
                   "topic=U&defaultTopic=TBW102&readQueueNums=1&writeQueueNums=1&perm=6&"
                   "topicFilterType=MULTI_TAG&order=false");
    EXPECT_EQ(reply->code, RESPONSE_SUCCESS);
    rule_create(f, "r", "{" S_TO_T "}");
    rule_create(f, "multi", "{'topic':'S','targetTopic':'U'}");
    rule_send(f, "S", 0, "", "m");
    sim_run_for(f->sim, 100);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").messages[0].sys_flag, 0);
    EXPECT_EQ(flow_pull(f, "U", 0, 0, "*").messages[0].sys_flag, SYS_FLAG_MULTI_TAGS);
    rule_flow_stop(f, &target);
}

TEST(rule, starts_with_the_first_message_of_a_new_source_and_logs_each_change_of_its_state_once)
{
    struct flow *f = rule_flow_start(&target, NULL);
    event_log_start();
    rule_create(f, "r", "{'topic':'A','targetTopic':'T'}");
    sim_run_for(f->sim, 4100);
    flow_make_topic(f, "A", 1);
    rule_send(f, "A", 0, "", "m");
    sim_run_for(f->sim, 50);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "m");
    EXPECT(!*rule_put(f, "update", "r", "{'targetTopic':'Absent'}"));
    sim_run_for(f->sim, 4000);
    EXPECT_EQ(event_log_count("rule.state rule=\"r\" state=waiting"), 1);
    EXPECT_EQ(event_log_count("rule.state rule=\"r\" state=running"), 1);
    EXPECT_EQ(event_log_count("rule.blocked rule=\"r\""), 1);
    EXPECT_EQ(event_log_count("rule.ack_failed"), 0);
    event_log_stop();
    rule_flow_stop(f, &target);
}

TEST(rule, a_deleted_rule_no_longer_watches_its_source)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{" S_TO_T "}");
    sim_run_for(f->sim, 100);
    rule_delete(f, "r");
    rule_create(f, "next", "{" S_TO_T "}");
    rule_send(f, "S", 0, "", "m");
    rule_drain(f, "next", 100);
    EXPECT_TEXT(rule_bodies(f, "T", 0), "m");
    rule_flow_stop(f, &target);
}

static void note_reader(void *text, const struct forwarding *reader)
{
    buf_printf(text, "%.*s %lld-%lld%s;", SLICE_ARG(reader->queue.group),
               (long long)reader->position, (long long)reader->end,
               reader->find_start ? " by time" : "");
}

TEST(rule, tells_the_backup_how_far_it_has_copied_and_how_it_found_its_start)
{
    struct flow *f = rule_flow_start(&target, NULL);
    struct buf readers = BUF_EMPTY;
    flow_make_topic(f, "A", 1);
    rule_create(f, "r", "{'topic':'A','targetTopic':'T'}");
    rule_create(f, "all", "{'topic':'A','targetTopic':'T','from':'earliest'}");
    rule_create(f, "http", "{'topic':'A'," RULE_HOOK "}");
    send_numbers(f, "A", "", 2);
    rule_drain(f, "r", 1000);
    EXPECT(!*rule_put(f, "pause", "r", ""));
    send_numbers(f, "A", "", 1);
    rule_drain(f, "all", 1000);
    rules_each_forwarding(f->broker, note_reader, &readers);
    EXPECT_TEXT(buf_slice(&readers), "skylark-rule-r 2-3 by time;skylark-rule-all 3-3;");
    buf_done(&readers);
    rule_flow_stop(f, &target);
}

TEST(rule, an_ordered_rule_that_has_caught_up_copies_each_message_at_once)
{
    struct flow *f = rule_flow_start(&target, NULL);
    rule_create(f, "r", "{" S_TO_T ",'ordered':true}");
    for (int i = 1; i <= 3; i++) {
        rule_send(f, "S", 0, "", "m");
        sim_run_for(f->sim, 50);
        EXPECT_EQ(rule_number(f, "r", "delivered"), i);
    }
    rule_flow_stop(f, &target);
}

TEST(rule, a_source_that_refuses_its_pops_blocks_it)
{
    struct flow *f = rule_flow_start(&target, (const char *[]){"brokerPermission=2", NULL});
    rule_create(f, "r", "{" S_TO_T "}");
    sim_run_for(f->sim, 100);
    EXPECT_TEXT(rule_status(f, "r", "state"), "blocked");
    EXPECT(access_contains(rule_status(f, "r", "reason"), "cannot read its source"));
    rule_flow_stop(f, &target);
}
