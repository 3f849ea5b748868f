/* Which queue and kind a sent message gets, when it is refused, and how it is counted. */
#include "base/memory_budget.h"
#include "broker/admission/admission.h"
#include "broker/intake/incidents.h"
#include "codec/stored/record.h"
#include "flow/consuming/classes_kit.h"
#include "flow/sending/delivery_kit.h"

#define HALF "TRAN_MSG=true;PGROUP=P"

TEST(intake, a_send_may_name_a_read_queue_and_leaves_a_removed_one_for_a_usable_one)
{
    struct flow *f = DELIVERY_START(8, NULL);
    delivery_set_queues(f, 4, 2);
    EXPECT_EQ(flow_send(f, "T", 3, "", "x").queue_id, 3);
    EXPECT_EQ(flow_send(f, "T", 7, "", "x").queue_id, 1);
    flow_stop(f);
}

TEST(intake, a_message_of_a_single_tag_topic_has_no_flag_for_several_tags)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "TAGS=A", 1);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").messages[0].sys_flag & SYS_FLAG_MULTI_TAGS, 0);
    flow_stop(f);
}

TEST(intake, a_transactional_message_has_no_priority)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic_with(f, "T", 4, "+message.type=PRIORITY");
    EXPECT_EQ(flow_send(f, "T", 1, "_SYS_MSG_PRIORITY_=3;TRAN_MSG=none", "x").queue_id, 3);
    EXPECT_EQ(flow_send(f, "T", 1, "_SYS_MSG_PRIORITY_=3;" HALF, "x").queue_id, 1);
    flow_stop(f);
}

TEST(intake, the_delayed_retry_of_a_transactional_message_opens_no_transaction)
{
    for (int32_t retries = 0; retries < 2; retries++) {
        struct flow *f = DELIVERY_START(1, NULL);
        struct send_header h = flow_send_fields("T", 0);
        h.properties = flow_properties(HALF ";DELAY=1");
        h.reconsume_times = retries;
        header_set(&h, send, reconsume_times);
        EXPECT_EQ(flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &h, SLICE("x")).code, 0);
        sim_run_for(f->sim, 2000);
        EXPECT_EQ(delivery_count(f, "T"), retries);
        flow_stop(f);
    }
}

TEST(intake, a_retry_that_a_consumer_sends_itself_goes_only_to_its_class)
{
    struct flow *f = classes_flow_start(NULL);
    struct class_consumer x = consumer_join(f, "x", "A:x||z"), y = consumer_join(f, "y", "A:y||z");
    struct send_header h = flow_send_fields("%RETRY%G", 0);
    consumer_poll(&x);
    consumer_poll(&y);
    h.properties = flow_properties("RETRY_TOPIC=A;TAGS=z");
    EXPECT_EQ(consumer_request(&y, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, "again"), 0);
    EXPECT_TEXT(slice_text(consumer_poll(&x)), "");
    EXPECT_TEXT(slice_text(consumer_poll(&y)), "again");
    consumer_leave(&x);
    consumer_leave(&y);
    flow_stop(f);
}

TEST(intake, a_lite_message_is_refused_while_light_queues_are_off)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic_with(f, "T", 1, "+message.type=LITE");
    struct sent sent = flow_send(f, "T", 0, "__LITE_TOPIC=a", "x");
    EXPECT_EQ(sent.code, RESPONSE_MESSAGE_ILLEGAL);
    EXPECT(strstr(sent.remark, "lite topics are disabled"));
    flow_stop(f);
}

TEST(intake, full_tables_refuse_only_a_new_transaction_or_the_first_message_of_a_queue)
{
    enum { BUDGET_BYTES = 1 << 30 };
    struct flow *f = DELIVERY_START(2, NULL);
    delivery_send_many(f, 1, "", 1);
    memory_budget_set(BUDGET_BYTES);
    memory_count(MEMORY_TABLES, BUDGET_BYTES);
    int32_t to_used = flow_send(f, "T", 1, "", "x").code;
    int32_t to_empty = flow_send(f, "T", 0, "", "x").code;
    int32_t of_transaction = flow_send(f, "T", 1, HALF, "x").code;
    memory_count(MEMORY_TABLES, -BUDGET_BYTES);
    memory_budget_set(0);
    EXPECT_EQ(to_used, RESPONSE_SUCCESS);
    EXPECT_EQ(to_empty, RESPONSE_SYSTEM_BUSY);
    EXPECT_EQ(of_transaction, RESPONSE_SYSTEM_BUSY);
    flow_stop(f);
}

TEST(intake, the_bytes_of_a_batch_are_those_of_its_records)
{
    struct flow *f = DELIVERY_START(1, "metricsExporterType=PROM");
    delivery_send_batch(f, "TAGS=A", 3);
    EXPECT_EQ(delivery_series(f, METRIC_THROUGHPUT_IN, "topic=\"T\""),
              store_log_max(f->broker->store));
    flow_stop(f);
}

TEST(intake, only_a_reply_that_takes_a_second_is_noted_as_slow)
{
    struct flow *f = DELIVERY_START(1, "flushDiskType=SYNC_FLUSH");
    delivery_send_many(f, 0, "", 1);
    EXPECT_EQ(incidents_age_ms(f->broker, INCIDENT_SLOW_REPLY, SLICE("")), -1);
    sim_process_delay_work(f->process, 1200);
    delivery_send_many(f, 0, "", 1);
    assert_in_range(incidents_age_ms(f->broker, INCIDENT_SLOW_REPLY, SLICE("")), 0, 100);
    sim_process_delay_work(f->process, 0);
    sim_run_for(f->sim, 5000);
    flow_stop(f);
}

static void expect_obstacles(struct flow *f, const struct slice *topic, const char *checks)
{
    struct send_obstacles found;
    struct buf names = BUF_EMPTY;
    admission_probe(f->broker, &(struct call){0}, topic, &found);
    for (size_t i = 0; i < found.count; i++)
        buf_printf(&names, "%s%s", i ? " " : "", found.items[i].check);
    EXPECT_TEXT(buf_slice(&names), checks);
    if (topic)
        EXPECT(text_contains(buf_slice(&found.items[found.count - 1].remedy), "--queues 4 "));
    send_obstacles_done(&found);
    buf_done(&names);
}

TEST(intake, a_probe_lists_the_obstacles_of_the_broker_and_those_of_a_topic_that_it_names)
{
    struct flow *f = DELIVERY_START(4, NULL);
    delivery_set_queues(f, 4, 0);
    delivery_configure(f, "brokerPermission=4");
    sim_fs_set_used(f->disk, 99);
    sim_run_for(f->sim, 15000);
    expect_obstacles(f, NULL, "broker_permission store");
    expect_obstacles(f, &SLICE("T"), "broker_permission store write_queues");
    flow_stop(f);
}
