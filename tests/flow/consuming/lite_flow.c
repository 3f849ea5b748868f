/* Lite topics by remoting: subscriptions, pops, acknowledgements, and what tools see of them. */
#include "flow/flow.h"

#include "base/memory_budget.h"
#include "broker/lite/table.h"
#include "broker/stats/group_outcomes.h"
#include "codec/body/body_lite.h"
#include "codec/body/body_loss.h"
#include "codec/stored/properties.h"
#include "codec/handle/receipt_handle.h"
#include "codec/stored/record.h"

#include <stdio.h>

static const char *const on[] = {"enableLmq=true", "enableMultiDispatch=true", NULL};

static void make_group(struct flow *f, const char *group, const char *more)
{
    char json[400];
    snprintf(json, sizeof json, "{\"groupName\":\"%s\",\"attributes\":{\"+lite.bind.topic\":\"P\"%s}}", group, more);
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL, json, NULL), RESPONSE_SUCCESS);
}

static struct flow *start_with(const char *const *settings)
{
    struct flow *f = flow_start(settings);
    flow_make_topic_with(f, "P", 4, "+message.type=LITE,+lite.topic.expiration=30");
    make_group(f, "G", "");
    return f;
}

static struct flow *start(void) { return start_with(on); }

static void send(struct flow *f, const char *lite, const char *body)
{
    char properties[100];
    snprintf(properties, sizeof properties, "__LITE_TOPIC=%s", lite);
    EXPECT_EQ(flow_send(f, "P", 1, properties, body).code, RESPONSE_SUCCESS);
}

/* lites: "a,b"; more: ',"offsetOption":…' */
static int32_t subscribe_more(struct flow *f, struct caller *c, const char *action, const char *client, const char *group, const char *lites,
                              const char *more, char *remark)
{
    struct buf body = BUF_EMPTY;
    struct slice rest = slice_text(lites), lite;
    buf_printf(&body, "{\"subscriptionSet\":[{\"action\":\"%s\",\"clientId\":\"%s\",\"group\":\"%s\",\"topic\":\"P\",\"version\":1%s", action, client, group, more);
    buf_put_text(&body, ",\"liteTopicSet\":[");
    for (bool first = true; rest.n && slice_split(&rest, ',', &lite); first = false) buf_printf(&body, "%s\"%.*s\"", first ? "" : ",", SLICE_ARG(lite));
    buf_put_text(&body, "]}]}");
    struct answer *a = caller_call(c, REQUEST_LITE_SUBSCRIPTION_CTL, NULL, NULL, buf_slice(&body));
    int32_t code = a->frame.code;
    if (remark) snprintf(remark, 200, "%.*s", SLICE_ARG(a->frame.remark));
    answer_free(a);
    buf_done(&body);
    (void)f;
    return code;
}

static void subscribe(struct flow *f, const char *action, const char *client, const char *lites)
{
    EXPECT_EQ(subscribe_more(f, f->caller, action, client, "G", lites, "", NULL), RESPONSE_SUCCESS);
}

struct lite_popped {
    int32_t code;                    /* -1: no answer */
    struct pop_lite_reply_header reply;
    size_t count;
    struct message messages[32];
    int64_t offsets[32];             /* in the lite topic */
};

static struct pop_lite_header fields(struct flow *f, const char *client)
{
    return (struct pop_lite_header){
        .client_id = slice_text(client), .consumer_group = SLICE("G"), .topic = SLICE("P"), .max_msg_num = 32, .invisible_time = 10000,
        .born_time = tasks_wall_ms(rpc_tasks(f->loop)),
    };
}

static struct lite_popped taken(struct flow *f, struct answer *a)
{
    struct lite_popped p = {.code = -1};
    if (!a) return p;
    p.code = a->frame.code;
    EXPECT_OK(header_decode(&pop_lite_reply_kind, &a->frame, &p.reply));
    p.reply.order_count_info = arena_copy(&f->arena, p.reply.order_count_info);
    struct slice rest = arena_copy(&f->arena, a->frame.body);
    for (; rest.n; p.count++) {
        struct message *m = &p.messages[p.count];
        EXPECT_EQ(record_read(rest, m), RECORD_WHOLE);
        EXPECT(slice_to_i64(properties_get(m->properties, SLICE("INNER_MULTI_QUEUE_OFFSET")), &p.offsets[p.count]));
        rest = slice_skip(rest, record_read_size(m));
    }
    answer_free(a);
    return p;
}

static struct lite_popped pop_with(struct flow *f, const struct pop_lite_header *h)
{
    return taken(f, caller_reply(f->caller, caller_request(f->caller, REQUEST_POP_LITE_MESSAGE, &pop_lite_kind, h, SLICE("")), 30000));
}

static struct lite_popped pop(struct flow *f, const char *client)
{
    struct pop_lite_header h = fields(f, client);
    return pop_with(f, &h);
}

static int32_t pop_waiting(struct flow *f, struct caller *c, const char *client, int64_t ms)
{
    struct pop_lite_header h = fields(f, client);
    h.poll_time = ms;
    return caller_request(c, REQUEST_POP_LITE_MESSAGE, &pop_lite_kind, &h, SLICE(""));
}

static void write_handle(const struct lite_popped *p, size_t i, struct buf *out)
{
    struct receipt_handle h = {
        .pop_ms = p->reply.pop_time, .invisible_ms = p->reply.invisible_time, .revive_queue = p->reply.revive_qid, .broker = SLICE("broker-a"),
        .offset = p->offsets[i],
    };
    receipt_handle_write_short(&h, out);
}

static int32_t ack_as(struct flow *f, const char *group, const char *lite, const struct lite_popped *p, size_t i, char *remark)
{
    struct buf handle = BUF_EMPTY;
    write_handle(p, i, &handle);
    struct ack_header h = {
        .consumer_group = slice_text(group), .topic = SLICE("P"), .extra_info = buf_slice(&handle), .offset = p->offsets[i], .lite_topic = slice_text(lite),
    };
    int32_t code = flow_code(f, REQUEST_ACK_MESSAGE, &ack_kind, &h, "", remark);
    buf_done(&handle);
    return code;
}

static void ack(struct flow *f, const char *lite, const struct lite_popped *p, size_t i)
{
    EXPECT_EQ(ack_as(f, "G", lite, p, i, NULL), RESPONSE_SUCCESS);
}

static void change(struct flow *f, const char *lite, struct lite_popped *p, size_t i, int64_t ms, bool suspend)
{
    struct buf handle = BUF_EMPTY;
    struct change_invisible_reply_header reply;
    write_handle(p, i, &handle);
    struct change_invisible_header h = {
        .consumer_group = SLICE("G"), .topic = SLICE("P"), .extra_info = buf_slice(&handle), .offset = p->offsets[i], .lite_topic = slice_text(lite),
        .invisible_time = ms, .suspend = suspend,
    };
    header_set(&h, change_invisible, suspend);
    struct answer *a = caller_call(f->caller, REQUEST_CHANGE_MESSAGE_INVISIBLETIME, &change_invisible_kind, &h, SLICE(""));
    EXPECT_EQ(a->frame.code, RESPONSE_SUCCESS);
    EXPECT_OK(header_decode(&change_invisible_reply_kind, &a->frame, &reply));
    EXPECT_EQ(reply.pop_time, p->reply.pop_time);
    EXPECT_EQ(reply.revive_qid, ORDERED_REVIVE_QUEUE);
    answer_free(a);
    buf_done(&handle);
}

/* --- delivery --- */

TEST(lite, pops_keep_to_the_quota_of_the_parent_topic)
{
    struct flow *f = start();
    subscribe(f, "PARTIAL_ADD", "c", "a,b,c");
    send(f, "a", "1");
    send(f, "b", "2");
    send(f, "c", "3");
    EXPECT_EQ(flow_code(f, REQUEST_PUT_QUOTA, NULL, NULL, "{\"subject\":\"topic/P\",\"limits\":{\"messagesOut\":1}}", NULL), RESPONSE_SUCCESS);
    EXPECT_EQ(pop(f, "c").count, 1);
    EXPECT_EQ(pop(f, "c").code, RESPONSE_POLLING_FULL);
    for (int i = 0; i < 2; i++) {
        int32_t opaque = pop_waiting(f, f->caller, "c", 5000);
        EXPECT(!caller_reply(f->caller, opaque, 400));
        EXPECT_EQ(taken(f, caller_reply(f->caller, opaque, 700)).count, 1);
    }
    EXPECT_EQ(pop(f, "c").code, RESPONSE_POLLING_TIMEOUT);
    flow_stop(f);
}

TEST(lite, a_client_gets_what_comes_to_its_lite_topics_and_nothing_else)
{
    struct flow *f = start();
    send(f, "a", "before");
    subscribe(f, "COMPLETE_ADD", "c", "a,b");
    struct lite_popped p = pop(f, "c");
    EXPECT_EQ(p.count, 1);
    EXPECT_TEXT(p.messages[0].body, "before");
    EXPECT_TEXT(p.messages[0].topic, "P");
    EXPECT_EQ(p.reply.revive_qid, ORDERED_REVIVE_QUEUE);
    EXPECT_TEXT(p.reply.order_count_info, "0");
    ack(f, "a", &p, 0);
    EXPECT_EQ(flow_offset(f, "G", "%LMQ%$P$a", 0), 1);
    send(f, "other", "x");
    EXPECT_EQ(pop(f, "c").code, RESPONSE_POLLING_TIMEOUT);
    send(f, "b", "b0");
    send(f, "a", "a1");
    send(f, "b", "b1");
    p = pop(f, "c");
    EXPECT_EQ(p.count, 3);
    EXPECT_TEXT(p.messages[0].body, "b0");
    EXPECT_TEXT(p.messages[1].body, "b1");
    EXPECT_TEXT(p.messages[2].body, "a1");
    EXPECT_TEXT(p.reply.order_count_info, "0;0;0");
    EXPECT_EQ(p.offsets[2], 1);
    flow_stop(f);
}

TEST(lite, a_pop_that_waits_gets_a_message_in_the_turn_in_which_it_comes)
{
    struct flow *f = start();
    subscribe(f, "PARTIAL_ADD", "c", "a");
    int32_t waiting = pop_waiting(f, f->caller, "c", 20000), late = pop_waiting(f, f->caller, "nobody", 3000);
    sim_run_for(f->sim, 1000);
    send(f, "a", "x");
    struct lite_popped p = taken(f, caller_reply(f->caller, waiting, 5));
    EXPECT_EQ(p.count, 1);
    EXPECT_EQ(taken(f, caller_reply(f->caller, late, 5000)).code, RESPONSE_POLLING_TIMEOUT);
    /* of two that wait for the same, one gets it */
    subscribe(f, "PARTIAL_ADD", "d", "b");
    subscribe(f, "PARTIAL_ADD", "e", "b");
    int32_t d = pop_waiting(f, f->caller, "d", 5000), e = pop_waiting(f, f->caller, "e", 5000);
    send(f, "b", "y");
    EXPECT_EQ(taken(f, caller_reply(f->caller, d, 6000)).count + taken(f, caller_reply(f->caller, e, 6000)).count, 1);
    flow_stop(f);
}

TEST(lite, a_lite_topic_is_blocked_until_its_batch_is_acknowledged_or_visible_again)
{
    struct flow *f = start();
    subscribe(f, "COMPLETE_ADD", "c", "a");
    subscribe(f, "COMPLETE_ADD", "d", "a");
    send(f, "a", "0");
    send(f, "a", "1");
    struct pop_lite_header h = fields(f, "c");
    h.attempt_id = SLICE("one");
    struct lite_popped p = pop_with(f, &h);
    EXPECT_EQ(p.count, 2);
    send(f, "a", "2");
    EXPECT_EQ(pop(f, "d").count, 0);
    int32_t waiting = pop_waiting(f, f->caller, "d", 20000);
    ack(f, "a", &p, 1);
    EXPECT(!caller_reply(f->caller, waiting, 100));
    ack(f, "a", &p, 0);   /* now all of it is */
    struct lite_popped next = taken(f, caller_reply(f->caller, waiting, 5));
    EXPECT_EQ(next.count, 1);
    EXPECT_TEXT(next.messages[0].body, "2");
    waiting = pop_waiting(f, f->caller, "c", 20000);
    EXPECT(!caller_reply(f->caller, waiting, 9900));
    next = taken(f, caller_reply(f->caller, waiting, 200));   /* its time is over */
    EXPECT_EQ(next.count, 1);
    EXPECT_TEXT(next.reply.order_count_info, "1");
    change(f, "a", &next, 0, 2000, false);
    waiting = pop_waiting(f, f->caller, "c", 20000);
    EXPECT(!caller_reply(f->caller, waiting, 1900));
    next = taken(f, caller_reply(f->caller, waiting, 200));
    EXPECT_TEXT(next.reply.order_count_info, "2");
    change(f, "a", &next, 0, 1000, true);   /* given back: that was no try */
    sim_run_for(f->sim, 1100);
    next = pop(f, "c");
    EXPECT_TEXT(next.reply.order_count_info, "2");
    flow_stop(f);
}

TEST(lite, the_same_attempt_gets_the_same_messages_at_once)
{
    struct flow *f = start();
    subscribe(f, "COMPLETE_ADD", "c", "a");
    send(f, "a", "0");
    struct pop_lite_header h = fields(f, "c");
    h.attempt_id = SLICE("one");
    EXPECT_EQ(pop_with(f, &h).count, 1);
    struct lite_popped p = pop_with(f, &h);   /* the answer was lost */
    EXPECT_EQ(p.count, 1);
    EXPECT_TEXT(p.reply.order_count_info, "0");
    h.attempt_id = SLICE("two");
    EXPECT_EQ(pop_with(f, &h).count, 0);
    struct lite_dispatch_header all = {.group = SLICE("G")};
    EXPECT_EQ(flow_code(f, REQUEST_TRIGGER_LITE_DISPATCH, &lite_dispatch_kind, &all, NULL, NULL), RESPONSE_SUCCESS);
    EXPECT_EQ(pop_with(f, &h).count, 0);
    flow_stop(f);
}

TEST(lite, a_full_batch_leaves_the_rest_for_the_next_pop)
{
    struct flow *f = start();
    subscribe(f, "COMPLETE_ADD", "c", "a,b,d");
    for (int i = 0; i < 3; i++) send(f, "a", "a"), send(f, "b", "b"), send(f, "d", "d");
    struct pop_lite_header h = fields(f, "c");
    h.max_msg_num = 4;
    struct lite_popped p = pop_with(f, &h);
    EXPECT_EQ(p.count, 4);   /* all of a, one of b */
    p = pop_with(f, &h);
    EXPECT_EQ(p.count, 3);   /* all of d: b is blocked */
    EXPECT_TEXT(p.messages[0].body, "d");
    flow_stop(f);
}

/* --- subscriptions --- */

TEST(lite, subscriptions_are_added_removed_and_replaced)
{
    struct flow *f = start();
    subscribe(f, "COMPLETE_ADD", "c", "a,b");
    subscribe(f, "PARTIAL_ADD", "c", "d");
    subscribe(f, "PARTIAL_REMOVE", "c", "a,unknown");
    for (int i = 0; i < 4; i++) send(f, (const char *[]){"a", "b", "d", "e"}[i], (const char *[]){"a", "b", "d", "e"}[i]);
    struct lite_popped p = pop(f, "c");
    EXPECT_EQ(p.count, 2);
    EXPECT_TEXT(p.messages[0].body, "b");
    EXPECT_TEXT(p.messages[1].body, "d");
    subscribe(f, "COMPLETE_ADD", "c", "e");   /* nothing else any more */
    p = pop(f, "c");
    EXPECT_EQ(p.count, 1);
    EXPECT_TEXT(p.messages[0].body, "e");
    subscribe(f, "COMPLETE_REMOVE", "c", "");
    send(f, "b", "x");
    sim_run_for(f->sim, 11000);
    EXPECT_EQ(pop(f, "c").count, 0);
    flow_stop(f);
}

TEST(lite, a_group_goes_on_where_a_subscription_says)
{
    static const struct {
        const char *option;
        size_t count;
    } rows[] = {{"", 1}, {"\"POLICY\",\"value\":1", 4}, {"\"POLICY\",\"value\":2", 0}, {"\"POLICY\",\"value\":0", 1}, {"\"OFFSET\",\"value\":2", 2},
                {"\"TAIL_N\",\"value\":2", 3}, {"\"TAIL_N\",\"value\":20", 4}, {"\"TIMESTAMP\",\"value\":1", 1}, {"\"OFFSET\",\"value\":-5", 1}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct flow *f = start();
        char more[100] = "";
        if (*rows[i].option) snprintf(more, sizeof more, ",\"offsetOption\":{\"type\":%s}", rows[i].option);
        subscribe(f, "PARTIAL_ADD", "c", "a");
        for (int k = 0; k < 3; k++) send(f, "a", "x");
        struct lite_popped p = pop(f, "c");
        for (size_t k = 0; k < 3; k++) ack(f, "a", &p, k);
        send(f, "a", "x");
        EXPECT_EQ(subscribe_more(f, f->caller, "PARTIAL_ADD", "d", "G", "a", more, NULL), RESPONSE_SUCCESS);
        EXPECT_EQ(pop(f, "d").count, rows[i].count);
        flow_stop(f);
    }
}

TEST(lite, an_exclusive_group_has_one_client_of_a_lite_topic_and_the_other_is_told)
{
    struct flow *f = start();
    make_group(f, "X", ",\"+lite.sub.model\":\"Exclusive\",\"+lite.sub.reset.offset.exclusive\":\"true\"");
    struct caller *first = flow_caller(f), *second = flow_caller(f);
    EXPECT_EQ(subscribe_more(f, first, "PARTIAL_ADD", "c", "X", "a,b", "", NULL), RESPONSE_SUCCESS);
    EXPECT_EQ(subscribe_more(f, first, "PARTIAL_ADD", "c", "X", "a", "", NULL), RESPONSE_SUCCESS);   /* it has it already */
    EXPECT(!caller_asked(first, -1, 100));
    EXPECT_EQ(subscribe_more(f, second, "PARTIAL_ADD", "d", "X", "a", "", NULL), RESPONSE_SUCCESS);
    struct answer *a = caller_asked(first, REQUEST_NOTIFY_UNSUBSCRIBE_LITE, 1000);
    struct notify_unsubscribe_lite_header told;
    EXPECT(a);
    EXPECT_OK(header_decode(&notify_unsubscribe_lite_kind, &a->frame, &told));
    EXPECT_TEXT(told.client_id, "c");
    EXPECT_TEXT(told.consumer_group, "X");
    EXPECT_TEXT(told.lite_topic, "a");
    answer_free(a);
    send(f, "a", "x");
    struct pop_lite_header h = fields(f, "c");
    h.consumer_group = SLICE("X");
    EXPECT_EQ(pop_with(f, &h).count, 0);
    h.client_id = SLICE("d");
    EXPECT_EQ(pop_with(f, &h).count, 1);
    caller_close(first);
    caller_close(second);
    flow_stop(f);
}

TEST(lite, a_wildcard_group_gets_all_lite_topics_of_its_topic)
{
    struct flow *f = start();
    char remark[200];
    make_group(f, "W", ",\"+lite.sub.wildcard\":\"true\"");
    send(f, "old", "0");
    EXPECT_EQ(subscribe_more(f, f->caller, "PARTIAL_ADD", "c", "W", "a", "", remark), RESPONSE_ILLEGAL_OPERATION);
    EXPECT_TEXT(slice_text(remark), "subscribe lite operation is not supported for this group");
    EXPECT_EQ(subscribe_more(f, f->caller, "COMPLETE_ADD", "c", "W", "", "", NULL), RESPONSE_SUCCESS);
    EXPECT_EQ(subscribe_more(f, f->caller, "COMPLETE_ADD", "d", "W", "", "", NULL), RESPONSE_SUCCESS);
    struct pop_lite_header h = fields(f, "d");
    h.consumer_group = SLICE("W");
    struct lite_popped p = pop_with(f, &h);
    EXPECT_EQ(p.count, 1);
    EXPECT_EQ(ack_as(f, "W", "old", &p, 0, NULL), RESPONSE_SUCCESS);
    h.poll_time = 20000;
    h.client_id = SLICE("c");
    int32_t waiting = caller_request(f->caller, REQUEST_POP_LITE_MESSAGE, &pop_lite_kind, &h, SLICE(""));
    sim_run_for(f->sim, 100);
    send(f, "new", "1");
    p = taken(f, caller_reply(f->caller, waiting, 5));
    EXPECT_EQ(p.count, 1);
    send(f, "new", "2");
    h.client_id = SLICE("d");
    h.born_time = tasks_wall_ms(rpc_tasks(f->loop));
    waiting = caller_request(f->caller, REQUEST_POP_LITE_MESSAGE, &pop_lite_kind, &h, SLICE(""));
    EXPECT(!caller_reply(f->caller, waiting, 1000));
    EXPECT_EQ(ack_as(f, "W", "new", &p, 0, NULL), RESPONSE_SUCCESS);
    EXPECT_EQ(taken(f, caller_reply(f->caller, waiting, 5)).count, 1);
    EXPECT_EQ(subscribe_more(f, f->caller, "COMPLETE_REMOVE", "c", "W", "", "", NULL), RESPONSE_SUCCESS);
    EXPECT_EQ(subscribe_more(f, f->caller, "COMPLETE_REMOVE", "d", "W", "", "", NULL), RESPONSE_SUCCESS);
    flow_stop(f);
}

TEST(lite, subscriptions_have_a_limit_and_end_with_silence)
{
    static const char *const few[] = {"enableLmq=true", "enableMultiDispatch=true", "maxLiteSubscriptionCount=2", "liteSubscriptionCheckInterval=1000",
                                      "liteSubscriptionCheckTimeoutMills=5000", NULL};
    struct flow *f = start_with(few);
    char remark[200];
    subscribe(f, "COMPLETE_ADD", "c", "a,b");
    subscribe(f, "COMPLETE_ADD", "c", "a,b");   /* the same again is none more */
    EXPECT_EQ(subscribe_more(f, f->caller, "PARTIAL_ADD", "d", "G", "a", "", remark), RESPONSE_LITE_SUBSCRIPTION_QUOTA_EXCEEDED);
    EXPECT_TEXT(slice_text(remark), "lite subscription quota exceeded 2");
    sim_run_for(f->sim, 4000);
    subscribe(f, "COMPLETE_ADD", "c", "a,b");
    sim_run_for(f->sim, 4000);
    send(f, "a", "x");
    EXPECT_EQ(pop(f, "c").count, 1);
    sim_run_for(f->sim, 20000);
    EXPECT_EQ(pop(f, "c").count, 0);
    subscribe(f, "PARTIAL_ADD", "d", "a,b");
    EXPECT_EQ(pop(f, "d").count, 1);
    flow_stop(f);
}

/* --- what is refused --- */

TEST(lite, refusals_have_the_codes_of_the_original)
{
    struct flow *f = start();
    char remark[512];
    flow_make_topic(f, "T", 1);
    EXPECT_EQ(flow_code(f, REQUEST_LITE_SUBSCRIPTION_CTL, NULL, NULL, "", remark), RESPONSE_ILLEGAL_OPERATION);
    EXPECT_TEXT(slice_text(remark), "Request body is null.");
    EXPECT_EQ(flow_code(f, REQUEST_LITE_SUBSCRIPTION_CTL, NULL, NULL, "{\"subscriptionSet\":[]}", remark), RESPONSE_ILLEGAL_OPERATION);
    EXPECT_EQ(subscribe_more(f, f->caller, "PARTIAL_ADD", "c", "Nobody", "a", "", remark), RESPONSE_ILLEGAL_OPERATION);
    EXPECT_TEXT(slice_text(remark), "Consumer group is not allowed to consume.");
    EXPECT_EQ(subscribe_more(f, f->caller, "PARTIAL_ADD", "", "G", "a", "", remark), RESPONSE_SUCCESS);
    subscribe(f, "PARTIAL_ADD", "c", "a$b,,a");
    struct pop_lite_header h = fields(f, "c");
    h.topic = SLICE("T");
    EXPECT_EQ(pop_with(f, &h).code, RESPONSE_INVALID_PARAMETER);
    h.topic = SLICE("Unknown");
    EXPECT_EQ(pop_with(f, &h).code, RESPONSE_TOPIC_NOT_EXIST);
    h = fields(f, "c");
    h.max_msg_num = 33;
    EXPECT_EQ(pop_with(f, &h).code, RESPONSE_INVALID_PARAMETER);
    h.max_msg_num = -1;
    EXPECT_EQ(pop_with(f, &h).code, RESPONSE_INVALID_PARAMETER);
    h = fields(f, "c");
    h.consumer_group = SLICE("Other");
    EXPECT_EQ(pop_with(f, &h).code, RESPONSE_INVALID_PARAMETER);
    h = fields(f, "c");
    h.born_time -= 1000;
    EXPECT_EQ(pop_with(f, &h).code, RESPONSE_POLLING_TIMEOUT);
    h = fields(f, "c");
    h.invisible_time = INT64_MAX;
    EXPECT_EQ(pop_with(f, &h).code, RESPONSE_INVALID_PARAMETER);
    send(f, "a", "x");
    struct lite_popped p = pop(f, "c");
    EXPECT_EQ(p.count, 1);
    EXPECT_EQ(ack_as(f, "Other", "a", &p, 0, remark), RESPONSE_INVALID_PARAMETER);
    EXPECT_TEXT(slice_text(remark), "group type or bind topic not match.");
    p.offsets[0] = 7;
    EXPECT_EQ(ack_as(f, "G", "a", &p, 0, remark), RESPONSE_NO_MESSAGE);
    p.offsets[0] = 1;
    EXPECT_EQ(ack_as(f, "G", "a", &p, 0, remark), RESPONSE_MESSAGE_ILLEGAL);
    p.offsets[0] = 0;
    p.reply.revive_qid = 3;
    EXPECT_EQ(ack_as(f, "G", "a", &p, 0, remark), RESPONSE_INVALID_PARAMETER);
    p.reply.revive_qid = ORDERED_REVIVE_QUEUE;
    ack(f, "a", &p, 0);
    ack(f, "a", &p, 0);   /* once more changes nothing */
    EXPECT_EQ(flow_offset(f, "G", "%LMQ%$P$a", 0), 1);
    flow_stop(f);
}

TEST(lite, without_light_queues_subscriptions_are_taken_and_nothing_comes)
{
    struct flow *f = start_with(NULL);
    subscribe(f, "COMPLETE_ADD", "c", "a");
    EXPECT_EQ(flow_send(f, "P", 1, "__LITE_TOPIC=a", "x").code, RESPONSE_MESSAGE_ILLEGAL);
    EXPECT_EQ(pop(f, "c").code, RESPONSE_POLLING_TIMEOUT);
    flow_stop(f);
}

/* --- ends --- */

TEST(lite, after_a_start_what_was_not_acknowledged_comes_again_and_the_rest_does_not)
{
    for (int how = 0; how < 2; how++) {
        struct flow *f = start();
        subscribe(f, "COMPLETE_ADD", "c", "a");
        for (int i = 0; i < 3; i++) send(f, "a", (const char *[]){"0", "1", "2"}[i]);
        struct lite_popped p = pop(f, "c");
        EXPECT_EQ(p.count, 3);
        ack(f, "a", &p, 0);
        sim_run_for(f->sim, 6000);   /* flushConsumerOffsetInterval */
        if (how) flow_crash(f);
        else flow_restart(f);
        ack(f, "a", &p, 1);
        EXPECT_EQ(flow_offset(f, "G", "%LMQ%$P$a", 0), 2);
        subscribe(f, "COMPLETE_ADD", "c", "a");
        EXPECT_EQ(pop(f, "c").count, 0);   /* the last one is still in flight */
        sim_run_for(f->sim, 5000);
        p = pop(f, "c");
        EXPECT_EQ(p.count, 1);
        EXPECT_TEXT(p.messages[0].body, "2");
        flow_stop(f);
    }
}

TEST(lite, a_client_that_dies_takes_its_waiting_pops_with_it_and_others_go_on)
{
    struct flow *f = start();
    struct caller *dies = flow_caller(f);
    EXPECT_EQ(subscribe_more(f, dies, "PARTIAL_ADD", "c", "G", "a", "", NULL), RESPONSE_SUCCESS);
    for (int i = 0; i < 5; i++) pop_waiting(f, dies, "c", 20000);
    subscribe(f, "PARTIAL_ADD", "d", "a");
    int32_t waiting = pop_waiting(f, f->caller, "d", 20000);
    sim_run_for(f->sim, 100);
    caller_close(dies);
    sim_run_for(f->sim, 100);
    send(f, "a", "x");
    EXPECT_EQ(taken(f, caller_reply(f->caller, waiting, 5)).count, 1);
    pop_waiting(f, f->caller, "c", 20000);   /* it waits while the broker ends */
    flow_stop(f);
}

static void on_stopped(void *ctx) { (void)ctx; }
static void begin_stop(void *broker) { broker_stop(broker, on_stopped, NULL); }

TEST(lite, a_stop_answers_waiting_pops)
{
    struct flow *f = start();
    int32_t waiting = pop_waiting(f, f->caller, "c", 20000);
    sim_run_for(f->sim, 100);
    sim_call(f->loop, begin_stop, f->broker);
    EXPECT_EQ(taken(f, caller_reply(f->caller, waiting, 1000)).code, RESPONSE_POLLING_TIMEOUT);
    flow_stop(f);
}

TEST(lite, a_waiting_pop_gets_nothing_from_a_broker_that_became_unreadable)
{
    struct flow *f = start();
    subscribe(f, "PARTIAL_ADD", "c", "a");
    int32_t waiting = pop_waiting(f, f->caller, "c", 20000);
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, "brokerPermission=2", NULL), RESPONSE_SUCCESS);
    send(f, "a", "x");
    EXPECT_EQ(taken(f, caller_reply(f->caller, waiting, 1000)).code, RESPONSE_NO_PERMISSION);
    flow_stop(f);
}

TEST(lite, a_pop_needs_memory_to_wait_for_the_disk)
{
    enum { BUDGET_BYTES = 1 << 30 };
    struct flow *f = start();
    subscribe(f, "PARTIAL_ADD", "c", "a");
    send(f, "a", "x");
    sim_run_for(f->sim, 20000);
    flow_evict(f);
    memory_budget_set(BUDGET_BYTES);
    memory_count(MEMORY_REQUESTS, BUDGET_BYTES);
    int32_t code = pop(f, "c").code;
    memory_count(MEMORY_REQUESTS, -BUDGET_BYTES);
    memory_budget_set(0);
    EXPECT_EQ(code, RESPONSE_POLLING_FULL);
    EXPECT_EQ(pop(f, "c").count, 1);
    flow_stop(f);
}

TEST(lite, a_pop_that_does_not_wait_finds_a_message_after_many_blocked_lite_topics)
{
    enum { BLOCKED = 1030 };
    struct flow *f = start();
    for (int i = 0; i < BLOCKED; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        subscribe(f, "PARTIAL_ADD", "c", name);
        subscribe(f, "PARTIAL_ADD", "d", name);
        send(f, name, "x");
    }
    size_t popped = 0;
    for (size_t count; (count = pop(f, "d").count);) popped += count;
    EXPECT_EQ(popped, BLOCKED);
    subscribe(f, "PARTIAL_ADD", "c", "last");
    send(f, "last", "x");
    EXPECT_EQ(pop(f, "c").count, 1);
    flow_stop(f);
}

/* Only the first pop is woken, and its time ends before its turn comes. */
TEST(lite, a_throttled_pop_passes_its_message_on_to_another_client)
{
    for (int is_wildcard = 0; is_wildcard < 2; is_wildcard++) {
        struct flow *f = start();
        if (is_wildcard) make_group(f, "G", ",\"+lite.sub.wildcard\":\"true\"");
        subscribe(f, "COMPLETE_ADD", "c", is_wildcard ? "" : "a,b");
        subscribe(f, "COMPLETE_ADD", "d", is_wildcard ? "" : "a,b");
        EXPECT_EQ(flow_code(f, REQUEST_PUT_QUOTA, NULL, NULL, "{\"subject\":\"topic/P\",\"limits\":{\"messagesOut\":1}}", NULL), RESPONSE_SUCCESS);
        send(f, "a", "uses up the quota");
        EXPECT_EQ(pop(f, "c").count, 1);
        int32_t first = pop_waiting(f, f->caller, "c", 300), second = pop_waiting(f, f->caller, "d", 20000);
        send(f, "b", "x");
        EXPECT_EQ(taken(f, caller_reply(f->caller, first, 1000)).code, RESPONSE_POLLING_FULL);
        EXPECT_EQ(taken(f, caller_reply(f->caller, second, 2000)).count, 1);
        flow_stop(f);
    }
}

/* Longer than a silent connection lives. */
static void pass_minutes(struct flow *f, int64_t minutes)
{
    caller_close(f->caller);
    sim_run_for(f->sim, minutes * 60000);
    f->caller = flow_caller(f);
}

static const char *const cleaning[] = {"enableLmq=true", "enableMultiDispatch=true", "liteTtlCheckInterval=60000", "minLiteTTl=600000", NULL};

TEST(lite, a_lite_topic_that_got_nothing_for_so_long_as_its_topic_says_is_deleted)
{
    struct flow *f = start_with(cleaning);
    subscribe(f, "COMPLETE_ADD", "c", "a,b");
    send(f, "a", "x");
    send(f, "b", "x");
    pass_minutes(f, 20);
    send(f, "b", "y");
    pass_minutes(f, 12);   /* lite.topic.expiration=30 */
    EXPECT_EQ(flow_pull(f, "%LMQ%$P$a", 0, 0, "*").max, 0);
    EXPECT_EQ(flow_pull(f, "%LMQ%$P$b", 0, 0, "*").max, 2);
    subscribe(f, "COMPLETE_ADD", "c", "a,b");
    send(f, "a", "anew");
    struct lite_popped p = pop(f, "c");
    EXPECT_EQ(p.count, 3);
    flow_stop(f);
}

static int64_t previewed_loss(struct flow *f, int minutes)
{
    char change[80];
    struct arena arena = ARENA_EMPTY;
    struct loss_report report;
    struct get_topic_config_header h = {.topic = SLICE("P")};
    snprintf(change, sizeof change, "{\"attributes\":\"+lite.topic.expiration=%d\"}", minutes);
    flow_evict(f);
    struct answer *a = caller_call(f->caller, REQUEST_PREVIEW_TOPIC_CHANGE, &get_topic_config_kind, &h, slice_text(change));
    EXPECT_OK(bean_decode(&loss_report_bean, a->frame.body, &arena, "report", &report));
    int64_t messages = report.rows.count ? report.rows.items[0].messages : 0;
    answer_free(a);
    arena_done(&arena);
    return messages;
}

TEST(lite, a_preview_counts_what_a_shorter_expiration_deletes)
{
    struct flow *f = start_with(cleaning);
    for (int i = 0; i < 3; i++) send(f, i ? "a" : "b", "x");
    pass_minutes(f, 20);
    send(f, "b", "y");
    EXPECT_EQ(previewed_loss(f, -1), 0);
    EXPECT_EQ(previewed_loss(f, 25), 0);
    EXPECT_EQ(previewed_loss(f, 15), 2);
    flow_make_topic_with(f, "P", 4, "+lite.topic.expiration=15");
    pass_minutes(f, 2);
    EXPECT_EQ(flow_pull(f, "%LMQ%$P$a", 0, 0, "*").max, 0);
    EXPECT_EQ(flow_pull(f, "%LMQ%$P$b", 0, 0, "*").max, 2);
    flow_stop(f);
}

TEST(lite, a_lite_topic_whose_last_entry_is_damaged_is_not_taken_for_old)
{
    struct flow *f = start_with(cleaning);
    send(f, "a", "x");
    sim_fs_flip(f->disk, "/store/consumequeue/%LMQ%$P$a/0/00000000000000000000", 0, 0x80);
    pass_minutes(f, 20);
    subscribe(f, "COMPLETE_ADD", "c", "a");
    EXPECT_EQ(pop(f, "c").count, 1);
    flow_stop(f);
}

TEST(lite, with_their_topic_lite_topics_are_deleted)
{
    struct flow *f = start();
    subscribe(f, "COMPLETE_ADD", "c", "a");
    send(f, "a", "x");
    struct lite_popped p = pop(f, "c");
    ack(f, "a", &p, 0);
    struct delete_topic_header h = {.topic = SLICE("P")};
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &h, NULL, NULL), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_pull(f, "%LMQ%$P$a", 0, 0, "*").max, 0);
    EXPECT_EQ(flow_offset(f, "G", "%LMQ%$P$a", 0), -1);
    flow_stop(f);
}

/* --- tools --- */

static struct slice ask(struct flow *f, int32_t code, const struct header_kind *kind, const void *header)
{
    struct answer *a = caller_call(f->caller, code, kind, header, SLICE(""));
    EXPECT_EQ(a->frame.code, RESPONSE_SUCCESS);
    struct slice body = arena_copy(&f->arena, a->frame.body);
    answer_free(a);
    return body;
}

static void ask_bean(struct flow *f, int32_t code, const struct header_kind *kind, const void *header, const struct bean *bean, void *out)
{
    EXPECT_OK(bean_decode(bean, ask(f, code, kind, header), &f->arena, "answer", out));
}

TEST(lite, tools_see_topics_groups_and_clients)
{
    struct flow *f = start();
    subscribe(f, "COMPLETE_ADD", "c", "a,b");
    for (int i = 0; i < 3; i++) send(f, "a", "x");
    send(f, "b", "x");
    struct lite_popped p = pop(f, "c");
    EXPECT_EQ(p.count, 4);
    ack(f, "a", &p, 0);
    struct lite_overview o;
    ask_bean(f, REQUEST_GET_BROKER_LITE_INFO, NULL, NULL, &lite_overview_bean, &o);
    EXPECT_EQ(o.queues, 2);
    EXPECT_EQ(o.subscriptions, 2);
    EXPECT_EQ(o.events, 1);
    EXPECT_TEXT(o.topics.items[0].name, "P");
    EXPECT_EQ(o.topics.items[0].number, 30);
    EXPECT_TEXT(o.groups.items[0].texts.items[0], "G");
    struct lite_parent_header ph = {.topic = SLICE("P")};
    struct lite_parent parent;
    ask_bean(f, REQUEST_GET_PARENT_TOPIC_INFO, &lite_parent_kind, &ph, &lite_parent_bean, &parent);
    EXPECT_EQ(parent.lite_topics, 2);
    EXPECT_EQ(parent.ttl, 30);
    struct lite_topic_header th = {.parent_topic = SLICE("P"), .lite_topic = SLICE("a")};
    struct lite_topic_info topic;
    ask_bean(f, REQUEST_GET_LITE_TOPIC_INFO, &lite_topic_kind, &th, &lite_topic_info_bean, &topic);
    EXPECT(topic.is_here);
    EXPECT_EQ(topic.offsets.max_offset, 3);
    EXPECT(topic.offsets.last_ms > 0);
    EXPECT_TEXT(topic.members.items[0].client_id, "c");
    struct lite_client_header ch = {.parent_topic = SLICE("P"), .group = SLICE("G"), .client_id = SLICE("c"), .max_count = 1};
    header_set(&ch, lite_client, max_count);
    struct lite_client_info client;
    ask_bean(f, REQUEST_GET_LITE_CLIENT_INFO, &lite_client_kind, &ch, &lite_client_info_bean, &client);
    EXPECT_EQ(client.count, 2);
    EXPECT_EQ(client.lite_topics.count, 1);
    EXPECT_TEXT(client.lite_topics.items[0], "%LMQ%$P$a");
    struct lite_group_header gh = {.group = SLICE("G"), .top_k = 1};
    header_set(&gh, lite_group, top_k);
    struct lite_group_info group;
    ask_bean(f, REQUEST_GET_LITE_GROUP_INFO, &lite_group_kind, &gh, &lite_group_info_bean, &group);
    EXPECT_EQ(group.lag, 3);
    EXPECT_EQ(group.by_lag.count, 1);
    EXPECT_EQ(group.by_lag.items[0].lag, 2);
    EXPECT(group.by_lag.items[0].earliest_ms > 0);
    gh.lite_topic = SLICE("a");
    ask_bean(f, REQUEST_GET_LITE_GROUP_INFO, &lite_group_kind, &gh, &lite_group_info_bean, &group);
    EXPECT_EQ(group.lag, 2);
    EXPECT_EQ(group.progress->broker_offset, 3);
    EXPECT_EQ(group.progress->last_ms, p.messages[0].store_ms);
    const struct outcome_window *outcomes = map_get(group_outcomes_windows(f->broker, SLICE("G")), SLICE("P"));
    EXPECT_EQ(outcome_window_count(outcomes, DELIVERY_FINISHED), 1);
    char remark[200];
    ph.topic = SLICE("T");
    EXPECT_EQ(flow_code(f, REQUEST_GET_PARENT_TOPIC_INFO, &lite_parent_kind, &ph, NULL, remark), RESPONSE_TOPIC_NOT_EXIST);
    gh.group = SLICE("TOOLS_CONSUMER");
    EXPECT_EQ(flow_code(f, REQUEST_GET_LITE_GROUP_INFO, &lite_group_kind, &gh, NULL, remark), RESPONSE_INVALID_PARAMETER);
    EXPECT_TEXT(slice_text(remark), "Group [TOOLS_CONSUMER] is not a LITE group.");
    flow_stop(f);
}

TEST(lite, offsets_by_time_are_found_in_lite_topics)
{
    struct flow *f = start();
    send(f, "a", "x");
    sim_run_for(f->sim, 1000);
    int64_t middle = tasks_wall_ms(rpc_tasks(f->loop));
    sim_run_for(f->sim, 1000);
    send(f, "a", "y");
    struct search_offset_header h = {.topic = SLICE("P"), .lite_topic = SLICE("a"), .timestamp = middle};
    struct offset_reply_header reply;
    struct answer *a = caller_call(f->caller, REQUEST_SEARCH_OFFSET_BY_TIMESTAMP, &search_offset_kind, &h, SLICE(""));
    EXPECT_OK(header_decode(&offset_reply_kind, &a->frame, &reply));
    EXPECT_EQ(reply.offset, 1);
    answer_free(a);
    flow_stop(f);
}

TEST(lite, without_a_record_of_the_batch_only_the_next_acknowledgement_counts)
{
    struct flow *f = start();
    struct lite_popped unknown = {.reply = {.pop_time = 1, .revive_qid = ORDERED_REVIVE_QUEUE}, .offsets = {0, 1, 2}};
    for (int i = 0; i < 3; i++) send(f, "a", "x");
    ack(f, "a", &unknown, 0);
    ack(f, "a", &unknown, 2);
    EXPECT_EQ(flow_offset(f, "G", "%LMQ%$P$a", 0), 1);
    flow_stop(f);
}

TEST(lite, a_power_cut_repeats_neither_acknowledged_nor_invisible_messages)
{
    for (int64_t pause_ms = 0; pause_ms <= 12000; pause_ms += 6000) {
        struct flow *f = start_with((const char *[]){on[0], on[1], "flushDiskType=SYNC_FLUSH", NULL});
        subscribe(f, "COMPLETE_ADD", "c", "a,b");
        send(f, "a", "acknowledged");
        struct lite_popped p = pop(f, "c");
        ack(f, "a", &p, 0);
        sim_run_for(f->sim, pause_ms);
        send(f, "b", "in flight");
        EXPECT_EQ(pop(f, "c").count, 1);
        flow_cut_power(f);
        subscribe(f, "COMPLETE_ADD", "c", "a,b");
        EXPECT_EQ(pop(f, "c").count, 0);
        sim_run_for(f->sim, 11000);
        p = pop(f, "c");
        EXPECT_EQ(p.count, 1);
        EXPECT_TEXT(p.messages[0].body, "in flight");
        EXPECT_TEXT(p.reply.order_count_info, "1");
        flow_stop(f);
    }
}

static void give_up(struct flow *f, const struct lite_popped *p, size_t i)
{
    struct send_back_header h = {.group = SLICE("G"), .offset = p->messages[i].log_offset, .delay_level = -1};
    EXPECT_EQ(flow_code(f, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &h, NULL, NULL), RESPONSE_SUCCESS);
    ack(f, "a", p, i);
}

static int32_t replay(struct flow *f, const char *offset)
{
    struct settle_letters_header h = {.action = SLICE("replay"), .consumer_group = SLICE("G"), .offsets = slice_text(offset)};
    return flow_code(f, REQUEST_SETTLE_DEAD_LETTERS, &settle_letters_kind, &h, NULL, NULL);
}

/* Pops and acknowledges one by one. The client has the name of its group, and each body is one letter. */
static void expect_bodies(struct flow *f, const char *group, const char *bodies)
{
    EXPECT_EQ(subscribe_more(f, f->caller, "COMPLETE_ADD", group, group, "a", "", NULL), RESPONSE_SUCCESS);
    for (;; bodies++) {
        struct pop_lite_header h = fields(f, group);
        h.consumer_group = slice_text(group);
        h.max_msg_num = 1;
        struct lite_popped p = pop_with(f, &h);
        EXPECT_EQ(p.count, *bodies != 0);
        if (!*bodies) return;
        EXPECT_EQ(p.messages[0].body.p[0], *bodies);
        EXPECT_EQ(ack_as(f, group, "a", &p, 0, NULL), RESPONSE_SUCCESS);
    }
}

TEST(lite, a_replay_reaches_only_the_group_that_failed_in_order)
{
    struct flow *f = start();
    make_group(f, "H", "");
    make_group(f, "W", ",\"+lite.sub.wildcard\":\"true\"");
    subscribe(f, "COMPLETE_ADD", "G", "a");
    send(f, "a", "x");
    send(f, "a", "y");
    struct lite_popped p = pop(f, "G");
    give_up(f, &p, 0);
    give_up(f, &p, 1);
    expect_bodies(f, "H", "xy");
    EXPECT_EQ(replay(f, "0"), RESPONSE_SUCCESS);
    EXPECT_EQ(replay(f, "1"), RESPONSE_SUCCESS);
    p = pop(f, "G");
    EXPECT_TEXT(p.reply.order_count_info, "0;0");
    EXPECT_TEXT(p.messages[0].topic, "P");
    EXPECT_TEXT(p.messages[0].body, "x");
    EXPECT_EQ(p.offsets[0], 2);
    ack(f, "a", &p, 0);
    give_up(f, &p, 1);
    EXPECT_TEXT(properties_get(flow_pull(f, "%DLQ%G", 0, 2, "*").messages[0].properties, SLICE("RETRY_TOPIC")), "P");
    sim_run_for(f->sim, 12000);
    send(f, "a", "z");
    EXPECT_EQ(replay(f, "2"), RESPONSE_SUCCESS);
    flow_crash(f);
    expect_bodies(f, "G", "zy");
    expect_bodies(f, "H", "z");
    expect_bodies(f, "W", "xyz");
    EXPECT_EQ(flow_offset(f, "H", "%LMQ%$P$a", 0), 6);
    EXPECT_EQ(flow_pull(f, "P", 0, 0, "*").max + flow_pull(f, "P", 1, 0, "*").max, 3);
    EXPECT_EQ(flow_send(f, "%DLQ%G", 0, "RETRY_TOPIC=P", "of no lite topic").code, RESPONSE_SUCCESS);
    EXPECT_EQ(replay(f, "3"), RESPONSE_MESSAGE_ILLEGAL);
    flow_stop(f);
}

TEST(lite, a_lite_topic_that_is_younger_than_the_group_starts_at_its_beginning)
{
    struct flow *f = start_with((const char *[]){on[0], on[1], "initPopOffsetByCheckMsgInMem=false", NULL});
    subscribe(f, "COMPLETE_ADD", "c", "a");
    flow_restart(f);
    for (int i = 0; i < 3; i++) send(f, "a", "x");
    sim_run_for(f->sim, 1000);
    subscribe(f, "COMPLETE_ADD", "c", "a");
    EXPECT_EQ(pop(f, "c").count, 3);
    EXPECT_EQ(flow_metric(f, "rocketmq_lmq_number"), 1);
    flow_stop(f);
}

TEST(lite, an_evicted_client_gets_a_lite_topic_back_only_by_claiming_it)
{
    struct flow *f = start();
    make_group(f, "G", ",\"+lite.sub.model\":\"Exclusive\"");
    subscribe(f, "PARTIAL_ADD", "x", "e");
    subscribe(f, "PARTIAL_ADD", "y", "e");
    for (int i = 0; i < 3; i++) {
        struct answer *notice = caller_asked(f->caller, REQUEST_NOTIFY_UNSUBSCRIBE_LITE, 1000);
        EXPECT(notice);
        answer_free(notice);
        subscribe(f, "COMPLETE_ADD", "x", "e");
    }
    send(f, "e", "first");
    EXPECT_EQ(pop(f, "x").count, 0);
    struct lite_popped p = pop(f, "y");
    EXPECT_EQ(p.count, 1);
    ack(f, "e", &p, 0);
    subscribe(f, "PARTIAL_ADD", "x", "e");
    subscribe(f, "COMPLETE_ADD", "x", "e");
    subscribe(f, "COMPLETE_ADD", "y", "e");
    send(f, "e", "second");
    EXPECT_EQ(pop(f, "y").count, 0);
    EXPECT_EQ(pop(f, "x").count, 1);
    flow_stop(f);
}

TEST(lite, a_notification_reports_only_the_lite_topics_of_its_client)
{
    struct flow *f = start();
    struct notification_header h = {
        .consumer_group = SLICE("G"), .topic = SLICE("P"), .queue_id = -1, .poll_time = 5000, .is_lite = true, .lite_client_id = SLICE("c"),
    };
    header_set(&h, notification, is_lite);
    subscribe(f, "COMPLETE_ADD", "c", "mine");
    for (int is_mine = 0; is_mine < 2; is_mine++) {
        int32_t opaque = caller_request(f->caller, REQUEST_NOTIFICATION, &notification_kind, &h, SLICE(""));
        send(f, is_mine ? "mine" : "other", "x");
        struct answer *a = caller_reply(f->caller, opaque, is_mine ? 100 : 6000);
        EXPECT(a);
        EXPECT_EQ(slice_eq(frame_get(&a->frame, SLICE("hasMsg")), SLICE("true")), is_mine);
        answer_free(a);
    }
    EXPECT_EQ(pop(f, "c").count, 1);
    flow_stop(f);
}

/* --- saved subscriptions --- */

TEST(lite, a_start_keeps_subscriptions_removals_and_evictions)
{
    for (int cuts_power = 0; cuts_power < 2; cuts_power++) {
        struct flow *f = start_with((const char *[]){on[0], on[1], "flushDiskType=SYNC_FLUSH", NULL});
        make_group(f, "G", ",\"+lite.sub.model\":\"Exclusive\"");
        send(f, "kept", "kept");
        send(f, "removed", "removed");
        send(f, "taken", "taken");
        subscribe(f, "PARTIAL_ADD", "x", "kept,removed,taken");
        subscribe(f, "PARTIAL_ADD", "y", "taken");
        subscribe(f, "PARTIAL_REMOVE", "x", "removed");
        if (cuts_power) flow_cut_power(f);
        flow_restart(f);
        struct lite_popped p = pop(f, "x");
        EXPECT_EQ(p.count, 1);
        EXPECT_TEXT(p.messages[0].body, "kept");
        subscribe(f, "PARTIAL_ADD", "y", "kept");
        struct answer *notice = caller_asked(f->caller, REQUEST_NOTIFY_UNSUBSCRIBE_LITE, 1000);
        EXPECT(notice);
        answer_free(notice);
        subscribe(f, "COMPLETE_ADD", "x", "taken");
        EXPECT_EQ(pop(f, "x").count, 0);
        EXPECT_EQ(pop(f, "y").count, 1);
        flow_stop(f);
    }
}

TEST(lite, each_request_waits_for_one_sync_and_a_start_replays_them)
{
    struct flow *f = start_with((const char *[]){on[0], on[1], "flushDiskType=SYNC_FLUSH", NULL});
    struct lite_popped p;
    f->stays_warm = true;
    for (int counts = 0; counts < 2; counts++) {
        const char *name = counts ? "second" : "first";
        EXPECT_SYNCS(f, counts, 1, subscribe(f, "PARTIAL_ADD", "c", name));
        EXPECT_SYNCS(f, counts, 0, subscribe(f, "PARTIAL_ADD", "c", name));
        EXPECT_SYNCS(f, counts, 1, send(f, name, "x"));
        EXPECT_SYNCS(f, counts, 1, p = pop(f, "c"));
        EXPECT_EQ(p.count, 1);
        EXPECT_SYNCS(f, counts, 1, ack(f, name, &p, 0));
    }
    EXPECT_SYNCS(f, true, 1, subscribe(f, "PARTIAL_REMOVE", "c", "first"));
    subscribe(f, "PARTIAL_REMOVE", "c", "second");
    subscribe(f, "PARTIAL_ADD", "other", "third");
    subscribe(f, "PARTIAL_ADD", "c", "second");
    for (int cuts = 0; cuts < 2; cuts++) {
        flow_cut_power(f);
        send(f, "first", "not subscribed");
        send(f, "second", "2");
        send(f, "third", "3");
        p = pop(f, "c");
        EXPECT_EQ(p.count, 1);
        EXPECT_TEXT(p.messages[0].body, "2");
        ack(f, "second", &p, 0);
        p = pop(f, "other");
        EXPECT_EQ(p.count, 1);
        ack(f, "third", &p, 0);
        subscribe(f, "PARTIAL_ADD", "c", cuts ? "fifth" : "fourth");
    }
    flow_stop(f);
}

TEST(lite, a_start_keeps_a_wildcard_client_and_its_attempt_until_it_expires)
{
    struct flow *f = start();
    make_group(f, "G", ",\"+lite.sub.wildcard\":\"true\"");
    subscribe(f, "COMPLETE_ADD", "c", "");
    send(f, "a", "0");
    struct pop_lite_header h = fields(f, "c");
    h.attempt_id = SLICE("lost");
    h.born_time = 0;
    EXPECT_EQ(pop_with(f, &h).count, 1);
    flow_restart(f);
    EXPECT_EQ(pop(f, "c").count, 0);
    EXPECT_EQ(pop_with(f, &h).count, 1);
    sim_run_for(f->sim, 400000);
    flow_crash(f);
    EXPECT_EQ(pop(f, "c").count, 0);
    flow_stop(f);
}

TEST(lite, a_start_ignores_damaged_subscriptions)
{
    struct flow *f = start();
    EXPECT_OK(fs_replace_file(sim_fs_disk(f->disk), "/store/config/liteSubscriptions", SLICE("damaged")));
    flow_restart(f);
    subscribe(f, "PARTIAL_ADD", "c", "a");
    flow_restart(f);
    send(f, "a", "0");
    EXPECT_EQ(pop(f, "c").count, 1);
    flow_stop(f);
}

TEST(lite, records_beyond_64_mib_are_not_saved)
{
    static char id[(1 << 20) - 21];   /* makes a record of 1 MiB */
    struct flow *f = start();
    struct lite_table table = {0};
    struct lite_row *rows[65];
    struct snapshot saved = {0};
    lite_table_load(&table, "/store", sim_fs_disk(f->disk), rpc_tasks(f->loop));
    for (int i = 0; i < 65; i++) rows[i] = lite_table_add(&table, &(struct lite_record){LITE_RECORD_CLIENT, i, slice_of(id, sizeof id)});
    saver_take_snapshot(&table.saver, &saved);
    EXPECT_EQ(snapshot_bytes(&saved), 64 << 20);
    snapshot_done(&saved);
    for (int i = 0; i < 65; i++) lite_table_remove(&table, rows[i]);
    EXPECT_OK(saver_done(&table.saver));
    flow_stop(f);
}

/* --- several groups, limits and starts --- */

static struct lite_popped pop_as_group(struct flow *f, const char *group)
{
    struct pop_lite_header h = fields(f, group);
    h.consumer_group = slice_text(group);
    return pop_with(f, &h);
}

TEST(lite, each_group_of_a_lite_topic_gets_its_message_and_loses_it_with_the_parent)
{
    static const char *const groups[] = {"G", "H"};
    struct flow *f = start();
    make_group(f, "H", "");
    for (int i = 0; i < 2; i++) {
        EXPECT_EQ(subscribe_more(f, f->caller, "PARTIAL_ADD", groups[i], groups[i], "a", "", NULL), RESPONSE_SUCCESS);
        EXPECT_EQ(pop_as_group(f, groups[i]).count, 0);
    }
    send(f, "a", "x");
    for (int i = 0; i < 2; i++) EXPECT_EQ(pop_as_group(f, groups[i]).count, 1);
    struct delete_topic_header h = {.topic = SLICE("P")};
    struct lite_overview overview;
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &h, NULL, NULL), RESPONSE_SUCCESS);
    ask_bean(f, REQUEST_GET_BROKER_LITE_INFO, NULL, NULL, &lite_overview_bean, &overview);
    EXPECT_EQ(overview.subscriptions, 0);
    flow_stop(f);
}

TEST(lite, a_new_group_starts_a_young_lite_topic_at_its_first_message_or_else_at_its_last)
{
    for (int checks = 0; checks < 2; checks++) {
        struct flow *f = start_with((const char *[]){on[0], on[1], checks ? NULL : "initPopOffsetByCheckMsgInMem=false", NULL});
        for (int i = 0; i < 3; i++) send(f, "a", "x");
        sim_run_for(f->sim, 1000);
        subscribe(f, "COMPLETE_ADD", "c", "a");
        EXPECT_EQ(pop(f, "c").count, checks ? 3 : 1);
        flow_stop(f);
    }
}

TEST(lite, a_pop_keeps_to_the_broker_s_byte_limit)
{
    struct flow *f = start_with((const char *[]){on[0], on[1], "maxTransferBytesOnMessageInMemory=1", NULL});
    subscribe(f, "COMPLETE_ADD", "c", "a");
    for (int i = 0; i < 3; i++) send(f, "a", "x");
    EXPECT_EQ(pop(f, "c").count, 1);
    flow_stop(f);
}

TEST(lite, a_notification_without_room_to_wait_says_so)
{
    struct flow *f = start_with((const char *[]){on[0], on[1], "maxPopPollingSize=0", NULL});
    struct notification_header h = {
        .consumer_group = SLICE("G"), .topic = SLICE("P"), .queue_id = -1, .poll_time = 5000, .is_lite = true, .lite_client_id = SLICE("c")};
    header_set(&h, notification, is_lite);
    subscribe(f, "COMPLETE_ADD", "c", "a");
    struct answer *a = caller_call(f->caller, REQUEST_NOTIFICATION, &notification_kind, &h, SLICE(""));
    EXPECT_TEXT(frame_get(&a->frame, SLICE("pollingFull")), "true");
    answer_free(a);
    flow_stop(f);
}

TEST(lite, a_complete_list_that_changes_nothing_writes_nothing)
{
    struct flow *f = start_with((const char *[]){on[0], on[1], "flushDiskType=SYNC_FLUSH", NULL});
    subscribe(f, "COMPLETE_ADD", "c", "a,b");
    EXPECT_SYNCS(f, true, 0, subscribe(f, "COMPLETE_ADD", "c", "a,b"));
    flow_stop(f);
}

TEST(lite, an_eviction_outlasts_the_periodic_check_of_subscriptions)
{
    struct flow *f = start_with((const char *[]){on[0], on[1], "liteSubscriptionCheckInterval=1000", NULL});
    make_group(f, "G", ",\"+lite.sub.model\":\"Exclusive\"");
    subscribe(f, "PARTIAL_ADD", "x", "e");
    subscribe(f, "PARTIAL_ADD", "y", "e");
    sim_run_for(f->sim, 25000);
    subscribe(f, "COMPLETE_ADD", "x", "e");
    send(f, "e", "first");
    EXPECT_EQ(pop(f, "x").count, 0);
    EXPECT_EQ(pop(f, "y").count, 1);
    flow_stop(f);
}

TEST(lite, tools_get_the_lite_topics_with_the_highest_lag_first)
{
    struct flow *f = start();
    subscribe(f, "COMPLETE_ADD", "c", "a,b,c");
    for (const char *name = "aabbbc"; *name; name++) send(f, (char[]){*name, 0}, "x");
    EXPECT_EQ(pop(f, "c").count, 6);
    struct lite_group_header h = {.group = SLICE("G"), .top_k = 3};
    struct lite_group_info group;
    header_set(&h, lite_group, top_k);
    ask_bean(f, REQUEST_GET_LITE_GROUP_INFO, &lite_group_kind, &h, &lite_group_info_bean, &group);
    EXPECT_EQ(group.by_lag.count, 3);
    for (int i = 0; i < 3; i++) EXPECT_EQ(group.by_lag.items[i].lag, 3 - i);
    flow_stop(f);
}

TEST(lite, a_message_in_flight_blocks_its_lite_topic_after_a_start_unless_the_log_has_lost_it)
{
    for (int is_lost = 0; is_lost < 2; is_lost++) {
        struct flow *f = start();
        char text[200];
        send(f, "a", "kept");
        long long now_ms = tasks_wall_ms(rpc_tasks(f->loop));
        snprintf(text, sizeof text, "{\"table\":{\"%%LMQ%%$P$a@G\":{\"0\":{\"o\":[%d],\"i\":600000,\"l\":%lld,\"popTime\":%lld}}}}",
                 is_lost ? 1 : 0, now_ms, now_ms);
        flow_free_broker(f);
        EXPECT_OK(fs_replace_file(sim_fs_disk(f->disk), "/store/config/consumerOrderInfo.json", slice_text(text)));
        flow_restart(f);
        subscribe(f, "COMPLETE_ADD", "c", "a");
        send(f, "a", "new");
        EXPECT_EQ(pop(f, "c").count, is_lost ? 2 : 0);
        flow_stop(f);
    }
}
