#include "broker/mqtt/record.h"

#include "kit/test.h"

static struct message record_to(const char *topic)
{
    return (struct message){
        .topic = slice_text(topic),
        .body = SLICE("body"),
        .properties = SLICE("originMqttTopic\x01/dev/a\x02"),
    };
}

static bool is_addressed(struct message record)
{
    return mqtt_record_is_addressed(&record, SLICE("Default"));
}

TEST(mqtt_record, seals_round_trip_and_differ_from_other_prepared_offsets)
{
    struct mqtt_seal read;
    const struct mqtt_seal seals[] = {{false, 0}, {true, 0}, {false, 65535}, {true, 65535}};
    for (size_t i = 0; i < sizeof seals / sizeof *seals; i++) {
        struct message record = {.prepared_offset = mqtt_record_seal(seals[i])};
        EXPECT(mqtt_record_read_seal(&record, &read));
        EXPECT_EQ(read.is_will, seals[i].is_will);
        EXPECT_EQ(read.packet_id, seals[i].packet_id);
    }
    const int64_t lowest_of_a_mirror = -(INT64_C(1) << 48);
    const int64_t others[] = {0, 4711, MQTT_UNROUTED, INT64_MIN, lowest_of_a_mirror};
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        EXPECT(!mqtt_record_read_seal(&(struct message){.prepared_offset = others[i]}, &read));
    }
}

TEST(mqtt_record, a_producers_message_counts_in_its_first_level_and_in_the_default_topic)
{
    EXPECT(is_addressed(record_to("dev")));
    EXPECT(is_addressed(record_to("Default")));
    EXPECT(!is_addressed(record_to("Other")));

    struct message record = record_to("%RETRY%g");
    record.properties = SLICE("originMqttTopic\x01%RETRY%g/a\x02");
    EXPECT(!is_addressed(record));
    record = record_to("dev");
    record.prepared_offset = MQTT_UNROUTED;
    EXPECT(!is_addressed(record));
    record.prepared_offset = mqtt_record_seal((struct mqtt_seal){0});
    EXPECT(!is_addressed(record));
    record = record_to("dev");
    record.sys_flag = SYS_FLAG_TRANSACTION_ROLLBACK;
    EXPECT(!is_addressed(record));
    record.sys_flag = SYS_FLAG_TRANSACTION_COMMIT;
    EXPECT(is_addressed(record));
}
