/* Which records of the commit log reach MQTT subscribers. */
#include "flow/mqtt/mqtt_kit.h"

#include "broker/mqtt/host.h"
#include "broker/mqtt/record.h"
#include "broker/write_gate.h"

#include <stdio.h>

TEST(mqtt_delivery, skips_the_messages_of_a_deleted_topic_and_delivers_those_of_its_successor)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct site *site = site_new(site_start_brokers(1, NULL));
        struct managed *m = site->cluster;
        struct device *reader = device_new(site, "reader", "#");
        struct device *writer = device_new(site, "writer", NULL);
        device_leave(reader);
        device_publish(writer, "t/1", "old");
        site_produce(site, A, "old-produced");
        device_publish(writer, "elsewhere", "kept");
        kinds_change(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=t", NULL);
        kinds_put_topic(m, A, "t", 1, "");
        device_publish(writer, "t/1", "new");
        site_produce(site, A, "new-produced");
        if (restarts) site_restart_broker(site, A);
        device_resume(reader);
        device_expect(reader, "kept new new-produced ");
        EXPECT_EQ(site_status(site, A).service->drops.items[MQTT_DROP_DELETED].count, 2);
        site_free(site);
    }
}

TEST(mqtt_delivery, a_message_in_the_default_topic_cannot_reach_the_clients_of_another_topic)
{
    struct site *site = site_new(site_start_brokers(1, NULL));
    struct flow *f = site_flow(site, A);
    struct device *reader = device_new(site, "reader", "#");
    EXPECT_EQ(flow_send(f, "MQTT_DEFAULT", 0, "originMqttTopic=t/1", "x").code,
              RESPONSE_MESSAGE_ILLEGAL);
    EXPECT_EQ(flow_send(f, "MQTT_DEFAULT", 0, "originMqttTopic=late/1;DELAY=2", "misplaced").code,
              0);
    EXPECT_EQ(flow_send(f, "MQTT_DEFAULT", 0, "originMqttTopic=none/1;DELAY=2", "routed").code, 0);
    kinds_put_topic(site->cluster, A, "late", 1, "");
    device_expect(reader, "routed ");
    site_free(site);
}

/* A record that a feature of the broker appends. */
struct copy {
    struct broker *broker;
    struct message record;
    err_t error;
};

static void append_copy(void *ctx)
{
    struct copy *copy = ctx;
    struct appended at;
    copy->error =
        write_gate_append(copy->broker, &copy->record, 1, STORE_WAIT_WRITE, NULL, NULL, &at);
}

TEST(mqtt_delivery, a_copy_of_a_publish_loses_its_seal)
{
    struct site *site = site_new(site_start_brokers(1, NULL));
    struct flow *f = site_flow(site, A);
    device_publish(device_new(site, "writer", NULL), "t/1", "x");
    struct copy copy = {f->broker, flow_pull(f, "t", 0, 0, "*").messages[0]};
    EXPECT(copy.record.prepared_offset < MQTT_SEAL_LIMIT);
    EXPECT_EQ(copy.record.sys_flag & SYS_FLAG_MULTI_TAGS, 0);
    copy.record.properties = SLICE("");
    sim_call(f->loop, append_copy, &copy);
    EXPECT_OK(copy.error);
    managed_settle(site->cluster);
    struct pulled pulled = flow_pull(f, "t", 0, 1, "*");
    EXPECT_EQ(pulled.count, 1);
    EXPECT_EQ(pulled.messages[0].prepared_offset, 0);
    site_free(site);
}

static void append_while_held(void *ctx)
{
    struct copy *copy = ctx;
    mqtt_host_hold_producers(copy->broker, true);
    append_copy(copy);
    mqtt_host_hold_producers(copy->broker, false);
}

TEST(mqtt_delivery, a_copy_for_clients_is_refused_while_producers_are_held)
{
    struct site *site = site_new(site_start_brokers(1, NULL));
    struct flow *f = site_flow(site, A);
    struct device *reader = device_new(site, "reader", "t/p");
    site_produce(site, A, "x");
    device_expect(reader, "x ");
    struct copy copy = {f->broker, flow_pull(f, "t", 0, 0, "*").messages[0]};
    sim_call(f->loop, append_while_held, &copy);
    EXPECT_ERR(copy.error, ERR_NOT_AVAILABLE);
    device_expect(reader, "");
    site_free(site);
}

TEST(mqtt_delivery, a_publish_to_a_static_topic_goes_to_a_queue_that_takes_messages)
{
    struct site *site = site_new(site_start_brokers(1, NULL));
    kinds_change(site->cluster, A, REQUEST_UPDATE_AND_CREATE_STATIC_TOPIC,
                 "topic=s;defaultTopic=TBW102;readQueueNums=2;writeQueueNums=2;perm=6;"
                 "topicFilterType=SINGLE_TAG;order=false",
                 "{'bname':'broker-a','topic':'s','totalQueues':2,'epoch':1,'hostedQueues':{"
                 "0:[{'bname':'broker-a','gen':0,'queueId':0,'logicOffset':0},"
                 "{'bname':'broker-b','gen':1,'queueId':0,'logicOffset':1000}],"
                 "1:[{'bname':'broker-a','gen':0,'queueId':1,'logicOffset':0}]}}");
    struct device *writer = device_new(site, "writer", NULL);
    for (char topic[] = "s/1"; topic[2] <= '4'; topic[2]++)
        device_publish(writer, topic, "x");
    EXPECT_EQ(flow_pull(site_flow(site, A), "s", 1, 0, "*").count, 4);
    site_free(site);
}

/* --- a backlog that a quota causes --- */

enum { BACKLOG = 200 };

/* The subscriber's queue is longer than the broker keeps in memory. */
static struct device *start_with_backlog(struct managed *m, const char *id)
{
    struct site *site = site_new(m);
    kinds_change(m, A, REQUEST_PUT_QUOTA, "", "{'subject':'topic/t','limits':{'messagesOut':1}}");
    struct device *reader = device_new(site, id, "t/p");
    for (int i = 0; i < BACKLOG; i++) {
        char payload[16];
        snprintf(payload, sizeof payload, "%d", i);
        site_produce(site, A, payload);
    }
    return reader;
}

static void lift_quota_and_expect_backlog(struct device *reader)
{
    struct buf expected = BUF_EMPTY;
    for (int i = 0; i < BACKLOG; i++)
        buf_printf(&expected, "%d ", i);
    buf_put_u8(&expected, 0);
    managed_do(reader->site->cluster, A, REQUEST_PUT_QUOTA, "",
               "{'subject':'topic/t','limits':{'messagesOut':100000}}");
    device_expect(reader, (const char *)expected.p);
    buf_done(&expected);
}

static const char *const short_queues[] = {"mqttMaxQueuedMessages=160", "mqttMaxInFlightMessages=4",
                                           NULL};

TEST(mqtt_delivery, a_backlog_beyond_the_queue_limit_is_read_back_from_the_log)
{
    struct device *reader = start_with_backlog(site_start_brokers(1, short_queues), "reader");
    lift_quota_and_expect_backlog(reader);
    site_free(reader->site);
}

TEST(mqtt_delivery, a_move_waits_for_such_a_backlog_and_names_its_subscriber)
{
    struct managed *m = managed_new(2, 1, short_queues);
    kinds_put_topic(m, A, "t", 1, FOR_CLUSTER);
    struct device *reader = start_with_backlog(m, "the \"slow\" one");
    site_drain(reader->site, A);
    sim_run_for(m->sim, 5000);
    EXPECT(!site_blocker(reader->site, A, "mqtt_session_broker").is_automatic);
    EXPECT(strstr(m->body, "the subscriber the 'slow' one must first receive its backlog"));
    site_free(reader->site);
}
