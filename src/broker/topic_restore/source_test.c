#include "broker/topic_restore/source.h"

#include "kit/test.h"

#define CLASS_OF_G "G%%0123456789abcdef"
#define TIMER "REAL_TOPIC\1T\2TIMER_OUT_MS\0015000\2"

/* Describes a store in which queue 0 of each of these topics has 5 messages. */
static void describe_store(struct backup_files *files)
{
    static const char *const topics[] = {"T", "%RETRY%Done", "%RETRY%Behind"};
    enum { SIZES = 7 };
    struct buf text = BUF_EMPTY;
    for (int i = 0; i < SIZES; i++)
        buf_put_be64(&text, 4096);
    buf_put_be32(&text, 0); /* Three flags, and no delay level. */
    buf_put_counted(&text, SLICE(""));
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++) {
        buf_put_counted(&text, slice_text(topics[i]));
        buf_put_be32(&text, 0);
        buf_put_be64(&text, 5);
        buf_put_u8(&text, 0);
    }
    backup_files_set(files, BACKUP_DESCRIPTION, buf_slice(&text));
    buf_done(&text);
}

/* `offsets` is the text of consumerOffset.json. The first message of delay level 1 is delivered. */
static void load(struct restore_source *s, const char *offsets)
{
    struct backup_files files = {0};
    struct buf changes = BUF_EMPTY;
    backup_files_set(&files, "config/topics.json",
                     SLICE("{'topicConfigTable':{'T':{'readQueueNums':3,'writeQueueNums':1}}}"));
    backup_files_set(&files, "config/consumerOffset.json", slice_text(offsets));
    backup_files_set(&files, "config/delayOffset.json", SLICE("{'offsetTable':{1:1}}"));
    describe_store(&files);
    backup_files_encode(&files, true, &changes);
    *s = (struct restore_source){.topic = SLICE("T"), .revive_topic = SLICE("R")};
    EXPECT_OK(restore_source_load(s, &files));
    backup_files_done(&files);
    buf_done(&changes);
}

struct record {
    const char *topic;
    int64_t queue_offset;
    const char *properties;
    bool is_waiting;
};

static struct message message_at(const struct record *records, size_t index)
{
    return (struct message){
        .topic = slice_text(records[index].topic),
        .queue_offset = records[index].queue_offset,
        .log_offset = 100 * (int64_t)index,
        .store_ms = 1,
        .body = SLICE(""),
        .properties = slice_text(records[index].properties),
    };
}

/* Makes both passes over the records. */
static void expect_waiting(struct restore_source *s, const struct record *records, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct message m = message_at(records, i);
        restore_source_scan(s, &m);
    }
    restore_source_settle(s);
    for (size_t i = 0; i < count; i++) {
        struct message m = message_at(records, i);
        if (restore_source_is_waiting(s, &m) != records[i].is_waiting) fail_msg("record %zu", i);
    }
}

TEST(restore_source, a_delayed_message_waits_unless_it_was_delivered_recalled_or_given_up)
{
    static const struct record records[] = {
        {"SCHEDULE_TOPIC_XXXX", 0, "REAL_TOPIC\1T\2UNIQ_KEY\1passed", false},
        {"SCHEDULE_TOPIC_XXXX", 1, "REAL_TOPIC\1T\2UNIQ_KEY\1level", true},
        {"rmq_sys_wheel_timer", 0, TIMER "UNIQ_KEY\1delivered", false},
        {"rmq_sys_wheel_timer", 1, TIMER "UNIQ_KEY\1unread", true},
        {"rmq_sys_wheel_timer", 2, TIMER "UNIQ_KEY\1recalled", false},
        {"rmq_sys_wheel_timer", 3, TIMER "TIMER_DEL_UNIQKEY\1T+recalled", false},
        {"TRANS_CHECK_MAX_TIME_TOPIC", 0, "REAL_TOPIC\1T\2UNIQ_KEY\1half", false},
    };
    struct restore_source s;
    load(&s, "{}");
    s.timers = (struct timer_check){.read_ms = 6000, .master_queue_offset = 1};
    expect_waiting(&s, records, sizeof records / sizeof *records);
    EXPECT_EQ(s.waiting_from, 100);
    EXPECT_EQ(s.given_up, 1);
    restore_source_done(&s);
}

TEST(restore_source, a_retry_waits_from_the_offset_of_the_slowest_class_of_its_group)
{
    static const struct record records[] = {
        {"T", 0, "", false},
        {"%RETRY%G", 1, "RETRY_TOPIC\1T", false},
        {"%RETRY%G", 2, "RETRY_TOPIC\1T", true},
        {"%RETRY%G", 3, "RETRY_TOPIC\1Other", false},
    };
    struct restore_source s;
    load(&s, "{'offsetTable':{'%RETRY%G@G':{0:4},'%RETRY%G@" CLASS_OF_G "':{0:2}}}");
    expect_waiting(&s, records, sizeof records / sizeof *records);
    EXPECT_EQ(s.waiting_from, 100);
    restore_source_done(&s);
}

TEST(restore_source, the_tier_is_read_for_the_topics_consumers_and_for_all_unconsumed_retries)
{
    struct restore_source s;
    load(&s, "{'offsetTable':{'T@" CLASS_OF_G "':{0:1},'%RETRY%Done@Done':{0:5},"
             "'%RETRY%Behind@Behind':{0:4}}}");
    EXPECT(map_get(&s.tiered_names, SLICE("%RETRY%G")));
    EXPECT(map_get(&s.tiered_names, SLICE("%DLQ%G")));
    EXPECT(map_get(&s.tiered_names, SLICE("%RETRY%Behind")));
    EXPECT(!map_get(&s.tiered_names, SLICE("%RETRY%Done")));
    restore_source_done(&s);
}

TEST(restore_source, a_group_that_has_popped_goes_on_from_the_higher_of_its_two_offsets)
{
    struct restore_source s;
    load(&s, "{'offsetTable':{'T@G':{0:3,1:3}}}");
    for (int32_t id = 0; id < 2; id++)
        leases_queue(&s.leases, SLICE("T"), SLICE("G"), id, true)->next = id ? 4 : 2;
    restore_source_settle(&s);
    for (int32_t id = 0; id < 2; id++)
        EXPECT_EQ(leases_queue(&s.leases, SLICE("T"), SLICE("G"), id, false)->next, id ? 4 : 3);
    restore_source_done(&s);
}

TEST(restore_source, the_extension_covers_the_read_queues_that_were_empty_at_the_point)
{
    struct restore_source s;
    load(&s, "{}");
    s.later_deleted_offset = 900;
    restore_source_extend(&s, 500);
    struct message late = {.topic = SLICE("T"),
                           .queue_id = 2,
                           .log_offset = 600,
                           .properties = SLICE(""),
                           .body = SLICE("")};
    EXPECT(restore_source_scan(&s, &late));
    EXPECT(!s.lacks_end);
    restore_source_done(&s);
}

TEST(restore_source, the_copy_of_a_commit_ends_the_wait_of_its_delayed_record)
{
    struct restore_source s;
    load(&s, "{}");
    /* A transaction may be committed into a delay, and the delivery then has its own queue id. */
    struct message timer = {.topic = SLICE("rmq_sys_wheel_timer"),
                            .sys_flag = SYS_FLAG_TRANSACTION_COMMIT,
                            .properties = SLICE(TIMER "REAL_QID\0012")};
    struct message delivery = {.topic = SLICE("T"),
                               .queue_id = 2,
                               .log_offset = 100,
                               .sys_flag = SYS_FLAG_TRANSACTION_COMMIT,
                               .properties = SLICE("TIMER_OUT_MS\0015000")};
    restore_source_scan(&s, &timer);
    EXPECT(restore_source_is_waiting(&s, &timer));
    restore_source_scan(&s, &delivery);
    EXPECT(!restore_source_is_waiting(&s, &timer));
    restore_source_done(&s);
}
