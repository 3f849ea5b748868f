#include "codec/mqtt/mapping.h"

#include "codec/bytes/java_hash.h"
#include "codec/lmq.h"
#include "codec/mqtt/property.h"
#include "codec/mqtt/topic.h"
#include "codec/stored/properties.h"
#include "kit/test.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

struct mapping {
    struct buf text, scratch, block;
    struct message record;
    struct mqtt_message read;
};

static void mapping_done(struct mapping *m)
{
    buf_done(&m->text);
    buf_done(&m->scratch);
    buf_done(&m->block);
}

static struct slice stored(const struct mapping *m, const char *name)
{
    return properties_get(m->record.properties, slice_text(name));
}

static void round_trip(struct mapping *m, struct mqtt_message message)
{
    m->record.topic = SLICE("meters");
    EXPECT(!mqtt_message_to_record(&message, SLICE("KEY"), &m->text, &m->record).reason);
    EXPECT(mqtt_record_may_be_addressed(m->record.properties));
    EXPECT(!mqtt_message_from_record(&m->record, MQTT_ORIGIN_DEVICE, &m->scratch, &m->read).reason);
    EXPECT(slice_eq(m->read.topic, message.topic) && slice_eq(m->read.payload, message.payload));
    EXPECT(slice_eq(m->read.properties, message.properties));
    EXPECT(slice_eq(m->read.client_id, message.client_id));
    EXPECT(m->read.qos == message.qos && m->read.retain == message.retain);
    EXPECT_EQ(m->read.expires_ms, message.expires_ms);
    EXPECT_TEXT(m->read.store_topic, "meters");
}

/* In `properties`, '=' and ';' stand for the separators. */
static struct mqtt_verdict produce(struct mapping *m, const char *properties)
{
    buf_clear(&m->text);
    for (const char *at = properties; *at; at++) {
        buf_put_u8(&m->text, *at == '=' ? PROPERTY_NAME_END : *at == ';' ? PROPERTY_END : *at);
    }
    m->record = (struct message){
        .topic = SLICE("meters"), .body = SLICE("on"), .properties = buf_slice(&m->text)};
    return mqtt_message_from_record(&m->record, MQTT_ORIGIN_PRODUCER, &m->scratch, &m->read);
}

TEST(mqtt_mapping, writes_the_properties_of_rocketmq_mqtt)
{
    struct mapping m = {0};
    round_trip(&m, (struct mqtt_message){.topic = SLICE("meters/7"),
                                         .payload = SLICE("42"),
                                         .client_id = SLICE("c"),
                                         .qos = 1});
    EXPECT_TEXT(m.record.properties,
                "TAGS\1MQTT_COMMON\2qosLevel\0011\2extData\1{\"qosLevel\":\"1\"}\2"
                "retryTimes\0010\2UNIQ_KEY\1KEY\2originMqttTopic\1meters/7\2"
                "INNER_MULTI_DISPATCH\1%LMQ%meters%7%\2clientId\1c\2");
    EXPECT_TEXT(m.record.body, "42");
    EXPECT_EQ(m.record.tag_hash, tags_hash(stored(&m, "TAGS")));
    EXPECT(m.record.keys_known && !m.record.further_queues.n);
    mapping_done(&m);
}

TEST(mqtt_mapping, tells_an_empty_payload_from_its_filler)
{
    struct mapping m = {0};
    struct mqtt_message message = {.topic = SLICE("t"), .retain = true, .expires_ms = INT64_MAX};
    round_trip(&m, message);
    EXPECT_TEXT(m.record.body, "\u2605\r\n\t\u2600");
    EXPECT_TEXT(stored(&m, "IS_EMPTY_MSG"), "true");
    message.payload = m.record.body;
    round_trip(&m, message);
    mapping_done(&m);
}

TEST(mqtt_mapping, gives_different_topics_different_names_of_bounded_length)
{
    static char long_a[MQTT_TOPIC_MAX_BYTES + 1], long_b[MQTT_TOPIC_MAX_BYTES + 1];
    memset(long_a, 'a', MQTT_TOPIC_MAX_BYTES);
    memset(long_b, 'a', MQTT_TOPIC_MAX_BYTES - 1);
    const char *const topics[] = {"a",   "a/",   "a%",   "a/b",  "a/b/", "a%b%", "/a/b", "/",
                                  "a,b", "$a$b", "a\1b", "a\2b", "YQFi", long_a, long_b};
    struct mapping all[COUNT(topics)] = {0};
    for (size_t i = 0; i < COUNT(topics); i++) {
        round_trip(&all[i], (struct mqtt_message){.topic = slice_text(topics[i])});
        struct slice queue = stored(&all[i], "INNER_MULTI_DISPATCH");
        EXPECT(name_is_lmq(queue) && queue.n <= 160 && queue.p[5] != '$');
        EXPECT(!memchr(queue.p, ',', queue.n));
        for (size_t j = 0; j < i; j++) {
            EXPECT(!slice_eq(queue, stored(&all[j], "INNER_MULTI_DISPATCH")));
            EXPECT(
                !slice_eq(stored(&all[i], "originMqttTopic"), stored(&all[j], "originMqttTopic")));
        }
    }
    EXPECT_TEXT(stored(&all[0], "INNER_MULTI_DISPATCH"), "%LMQ%a");
    for (size_t i = 0; i < COUNT(topics); i++) {
        mapping_done(&all[i]);
    }
}

TEST(mqtt_mapping, lets_no_text_of_a_device_set_a_system_property)
{
    static const char *const names[] = {
        "DELAY",          "TIMER_DELAY_MS",           "__SHARDINGKEY", "__CRC32#",
        "SKYLARK_MIRROR", "__transactionId__",        "KEYS",          "mqttRetain",
        "IS_EMPTY_MSG",   "INNER_MULTI_QUEUE_OFFSET", "mqttExpiresAt"};
    const struct slice injection = SLICE("x\2DELAY\0013\2");
    struct mapping m = {0};
    for (size_t i = 0; i < COUNT(names); i++) {
        mqtt_property_put_user(&m.block, slice_text(names[i]), SLICE("true"));
    }
    mqtt_property_put_user(&m.block, SLICE("clientId"), SLICE("another"));
    mqtt_property_put_user(&m.block, SLICE("originMqttTopic"), SLICE("another"));
    mqtt_property_put_user(&m.block, SLICE("x\2DELAY"), SLICE("3"));
    mqtt_property_put_user(&m.block, SLICE("note"), injection);
    mqtt_property_put_bytes(&m.block, MQTT_PROP_CONTENT_TYPE, injection);
    mqtt_property_put_bytes(&m.block, MQTT_PROP_RESPONSE_TOPIC, injection);
    round_trip(&m, (struct mqtt_message){.topic = injection,
                                         .payload = SLICE("p"),
                                         .client_id = injection,
                                         .properties = buf_slice(&m.block)});
    for (size_t i = 0; i < COUNT(names); i++) {
        EXPECT_TEXT(stored(&m, names[i]), "");
    }
    EXPECT_TEXT(stored(&m, "mqttUser_DELAY"), "true");
    EXPECT_TEXT(stored(&m, "note"), "#base64:eAJERUxBWQEzAg==");
    round_trip(&m, (struct mqtt_message){.topic = SLICE("t"), .client_id = SLICE("#base64:YQ==")});
    mapping_done(&m);
}

TEST(mqtt_mapping, keeps_mqtt5_properties_exactly_and_shows_them_to_consumers)
{
    struct mapping m = {0};
    mqtt_property_put_user(&m.block, SLICE("unit"), SLICE("W"));
    mqtt_property_put_bytes(&m.block, MQTT_PROP_CORRELATION_DATA, SLICE("\0\1\2"));
    mqtt_property_put_user(&m.block, SLICE(""), SLICE("no name"));
    mqtt_property_put_user(&m.block, SLICE("empty"), SLICE(""));
    mqtt_property_put_user(&m.block, SLICE("unit"), SLICE("kW"));
    mqtt_property_put_bytes(&m.block, MQTT_PROP_RESPONSE_TOPIC, SLICE("replies/1"));
    mqtt_property_put_number(&m.block, MQTT_PROP_PAYLOAD_FORMAT, 1);
    round_trip(&m, (struct mqtt_message){.topic = SLICE("t"), .properties = buf_slice(&m.block)});
    EXPECT_TEXT(stored(&m, "unit"), "kW");
    EXPECT_TEXT(stored(&m, "mqttCorrelationData"), "AAEC");
    EXPECT_TEXT(stored(&m, "mqttResponseTopic"), "replies/1");
    EXPECT_TEXT(stored(&m, "mqttPayloadFormat"), "1");
    mapping_done(&m);
}

TEST(mqtt_mapping, refuses_properties_that_do_not_fit)
{
    static uint8_t value[12288];
    memset(value, 'v', sizeof value);
    struct mapping m = {0};
    struct mqtt_message message = {.topic = SLICE("t")};
    mqtt_property_put_user(&m.block, SLICE("k"), slice_of(value, sizeof value));
    message.properties = buf_slice(&m.block);
    EXPECT(mqtt_message_fits_record(&message, &m.scratch));
    round_trip(&m, message);
    mqtt_property_put_user(&m.block, SLICE("k"), slice_of(value, 1024));
    message.properties = buf_slice(&m.block);
    EXPECT(!mqtt_message_fits_record(&message, &m.scratch));
    struct mqtt_verdict verdict = mqtt_message_to_record(&message, SLICE("K"), &m.text, &m.record);
    EXPECT(verdict.reason == MQTT_PACKET_TOO_LARGE && strstr(verdict.text, "30720 bytes"));
    mapping_done(&m);
}

TEST(mqtt_mapping, reads_a_producers_message_and_hides_system_properties)
{
    struct mapping m = {0};
    EXPECT(!produce(&m, "UNIQ_KEY=1;WAIT=true;ORDER_ID=7;originMqttTopic=meters/7;clientId=c;"
                        "mqttCorrelationData=AAEC;SKYLARK_MQTT_FED=1;__SHARDINGKEY=k;TAGS=t;"
                        "mqttUser_TAGS=mine;mqttProperties=AQE;mqttRetain=true")
                .reason);
    EXPECT_TEXT(m.read.topic, "meters/7");
    EXPECT_TEXT(m.read.payload, "on");
    EXPECT(m.read.qos == 2 && m.read.retain && !m.read.client_id.n && !m.read.expires_ms);
    mqtt_property_put_bytes(&m.block, MQTT_PROP_CORRELATION_DATA, SLICE("\0\1\2"));
    mqtt_property_put_user(&m.block, SLICE("ORDER_ID"), SLICE("7"));
    mqtt_property_put_user(&m.block, SLICE("TAGS"), SLICE("mine"));
    EXPECT(slice_eq(m.read.properties, buf_slice(&m.block)));
    mapping_done(&m);
}

TEST(mqtt_mapping, reads_the_addresses_of_rocketmq_mqtt)
{
    static const char *const cases[][2] = {
        {"INNER_MULTI_DISPATCH=%LMQ%meters", "meters"},
        {"INNER_MULTI_DISPATCH=%LMQ%meters%6%,%LMQ%meters%7%,%LMQ%meters%+%", "meters/7"},
        {"INNER_MULTI_DISPATCH=%LMQ%%meters%7%", "/meters/7"},
        {"INNER_MULTI_DISPATCH=%LMQ%%p2p%c1%", "meters/p2p/c1"},
        {"INNER_MULTI_DISPATCH=%LMQ%meters;extData={\"mqttRealTopic\":\"meters\\/8\"}", "meters/8"},
        {"INNER_MULTI_DISPATCH=%LMQ%meters;extData={\"mqttRealTopic\":\"other/8\"}", "meters"},
        {"INNER_MULTI_DISPATCH=%LMQ%meters%7%;originMqttTopic=a/b;extData=no json", "a/b"},
    };
    struct mapping m = {0};
    for (size_t i = 0; i < COUNT(cases); i++) {
        EXPECT(!produce(&m, cases[i][0]).reason);
        EXPECT(mqtt_record_may_be_addressed(m.record.properties));
        EXPECT_TEXT(m.read.topic, cases[i][1]);
    }
    EXPECT(!produce(&m, "originMqttTopic=t;extData={\"a\":[1],\"qosLevel\":\"1\"}").reason);
    EXPECT_EQ(m.read.qos, 1);
    EXPECT(!produce(&m, "originMqttTopic=t;qosLevel=0;extData={\"qosLevel\":1}").reason);
    EXPECT_EQ(m.read.qos, 0);
    mapping_done(&m);
}

TEST(mqtt_mapping, leaves_other_messages_alone)
{
    static const char *const cases[] = {
        "INNER_MULTI_DISPATCH=%LMQ%orders%7%,meters,%LMQ%meters%#%,%LMQ%,%LMQ%$meters$lite",
        "INNER_MULTI_DISPATCH=%LMQ%meters;qosLevel=high",
        "originMqttTopic=t;UNIQ_KEY=A;SKYLARK_MQTT_FORWARDED=A",
        "",
        "TAGS=originMqttTopic;xoriginMqttTopic=t;originMqttTopic=",
    };
    struct mapping m = {0};
    for (size_t i = 0; i < COUNT(cases); i++) {
        EXPECT_EQ(produce(&m, cases[i]).reason, MQTT_NOT_ADDRESSED);
    }
    EXPECT(!mqtt_record_may_be_addressed(m.record.properties));
    EXPECT(!produce(&m, "originMqttTopic=t;UNIQ_KEY=B;SKYLARK_MQTT_FORWARDED=A").reason);
    mapping_done(&m);
}

TEST(mqtt_mapping, tells_a_producer_which_property_is_wrong)
{
    static const char *const cases[][2] = {
        {"originMqttTopic=a/+", "wildcard"},
        {"originMqttTopic=t;qosLevel=3", "qosLevel"},
        {"originMqttTopic=t;mqttRetain=yes", "mqttRetain"},
        {"originMqttTopic=t;mqttExpiresAt=-1", "mqttExpiresAt"},
        {"originMqttTopic=t;mqttPayloadFormat=2", "mqttPayloadFormat"},
        {"originMqttTopic=t;mqttCorrelationData=!", "mqttCorrelationData"},
        {"originMqttTopic=t;mqttResponseTopic=#", "mqttResponseTopic"},
        {"originMqttTopic=t;note=\xFF", "UTF-8"},
    };
    struct mapping m = {0};
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct mqtt_verdict verdict = produce(&m, cases[i][0]);
        EXPECT(mqtt_reason_is_failure(verdict.reason) && strstr(verdict.text, cases[i][1]));
    }
    mapping_done(&m);
}

TEST(mqtt_mapping, hashes_topics_evenly_and_always_alike)
{
    int counts[8] = {0};
    struct buf topic = BUF_EMPTY;
    for (int i = 0; i < 8000; i++) {
        buf_clear(&topic);
        buf_printf(&topic, "meters/%d/power", i);
        counts[mqtt_topic_hash(buf_slice(&topic)) % COUNT(counts)]++;
    }
    for (size_t i = 0; i < COUNT(counts); i++) {
        EXPECT(counts[i] > 900 && counts[i] < 1100);
    }
    EXPECT_EQ(mqtt_topic_hash(SLICE("a")), 0xE40C292C ^ 0xE40C);
    buf_done(&topic);
}
