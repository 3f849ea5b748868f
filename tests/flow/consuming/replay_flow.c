/* What a message that is sent back becomes, and where the replay of a dead letter goes. */
#include "broker/stats/group_outcomes.h"
#include "codec/stored/properties.h"
#include "flow/consuming/classes_kit.h"

enum { AS_DEAD_LETTER = -1 };

static struct flow *start(const char *setting)
{
    struct flow *f = flow_start((const char *[]){setting, NULL});
    flow_make_topic(f, "A", CLASS_QUEUES);
    return f;
}

static struct popped pop(struct flow *f)
{
    struct pop_header h = pop_fields(f);
    h.topic = SLICE("A");
    return pop_with(f, &h);
}

/* A push consumer gives up one message, and leaves. */
static struct flow *start_with_letter(const char *setting)
{
    struct flow *f = start(setting);
    struct class_consumer c = consumer_join(f, "c", "A:*");
    EXPECT_EQ(flow_send(f, "A", 0, "own=1;RECONSUME_TIME=7;CONSUME_START_TIME=8", "x").code, 0);
    assert_string_equal(consumer_poll(&c), "x");
    consumer_fail_last(&c, AS_DEAD_LETTER);
    consumer_leave(&c);
    return f;
}

static int32_t settle(struct flow *f, const char *action, const char *offsets, char *remark)
{
    struct settle_letters_header h = {
        .action = slice_text(action), .consumer_group = SLICE("G"), .offsets = slice_text(offsets)};
    return flow_code(f, REQUEST_SETTLE_DEAD_LETTERS, &settle_letters_kind, &h, NULL, remark);
}

static struct slice property_of_first(struct flow *f, const char *topic, const char *name)
{
    struct pulled pulled = flow_pull(f, topic, 0, 0, "*");
    EXPECT_EQ(pulled.count, 1);
    return properties_get(pulled.messages[0].properties, slice_text(name));
}

TEST(replay, the_letter_of_a_pull_is_a_failure_and_its_copy_has_no_past_attempts)
{
    struct flow *f = start_with_letter(NULL);
    EXPECT_TEXT(property_of_first(f, "%DLQ%G", "SKYLARK_DLQ_POPPED"), "false");
    EXPECT_EQ(classes_count_outcomes(f, "A", DELIVERY_FAILED), 1);
    EXPECT_EQ(settle(f, "replay", "0", NULL), RESPONSE_SUCCESS);
    EXPECT_TEXT(property_of_first(f, "%RETRY%G", "own"), "1");
    EXPECT_EQ(property_of_first(f, "%RETRY%G", "RECONSUME_TIME").n, 0);
    EXPECT_EQ(property_of_first(f, "%RETRY%G", "CONSUME_START_TIME").n, 0);
    flow_stop(f);
}

TEST(replay, a_group_that_pops_now_gets_the_letter_of_its_former_push_consumer_by_a_pop)
{
    struct flow *f = start_with_letter("useSeparateRetryQueue=true");
    EXPECT_EQ(pop(f).count, 0);
    EXPECT_EQ(settle(f, "replay", "0", NULL), RESPONSE_SUCCESS);
    EXPECT_EQ(pop(f).count, 1);
    EXPECT_EQ(topics_find(f->broker->topics, SLICE("%RETRY%G_A"))->config.read_queues,
              CLASS_QUEUES);
    flow_stop(f);
}

TEST(replay, is_refused_for_a_read_only_retry_topic_and_for_an_edit_of_several_letters)
{
    char remark[512];
    struct flow *f = start_with_letter(NULL);
    EXPECT_EQ(flow_send(f, "%DLQ%G", 0, "RETRY_TOPIC=A", "second").code, 0);
    EXPECT_EQ(settle(f, "replayEdited", "0,1", remark), RESPONSE_INVALID_PARAMETER);
    EXPECT(strstr(remark, "takes one offset"));
    struct create_topic_header h = {
        .topic = SLICE("%RETRY%G"),
        .default_topic = SLICE("TBW102"),
        .topic_filter_type = SLICE("SINGLE_TAG"),
        .read_queue_nums = 1,
        .write_queue_nums = 1,
        .perm = PERM_READ,
    };
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_TOPIC, &create_topic_kind, &h, NULL, NULL), 0);
    EXPECT(settle(f, "replay", "0", remark) != RESPONSE_SUCCESS);
    EXPECT(strstr(remark, "is not writable"));
    flow_stop(f);
}

TEST(replay, a_retry_from_a_batch_keeps_the_last_property_of_its_message_and_those_of_the_batch)
{
    struct flow *f = start(NULL);
    flow_make_topic_with(f, "Batches", 1, "+queue.type=BatchCQ");
    struct buf batch = BUF_EMPTY;
    flow_batch_add(&batch, SLICE("UNIQ_KEY\1one\2last\1open"), "x");
    struct send_header send = flow_send_fields("Batches", 0);
    send.properties = flow_properties("shared=1;UNIQ_KEY=batch");
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_BATCH_MESSAGE, &send, buf_slice(&batch)).code, 0);
    struct send_back_header h = {
        .group = SLICE("G"),
        .offset = flow_pull(f, "Batches", 0, 0, "*").messages[0].log_offset,
        .origin_msg_id = SLICE("one"),
        .delay_level = AS_DEAD_LETTER,
    };
    EXPECT_EQ(flow_code(f, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &h, NULL, NULL), 0);
    EXPECT_TEXT(property_of_first(f, "%DLQ%G", "last"), "open");
    EXPECT_TEXT(property_of_first(f, "%DLQ%G", "shared"), "1");
    buf_done(&batch);
    flow_stop(f);
}
