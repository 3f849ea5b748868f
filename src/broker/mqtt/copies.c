/* copies.c: the records by which sessions move from one commit log to another.
 *
 * A message's copy looks like a record of the outbox or the feed, but lies in a queue that neither
 * reads. It precedes the checkpoint's marker, so no replay routes it. */
#include "broker/mqtt/state.h"

#include "broker/breaks/breaks.h"
#include "broker/write_gate.h"
#include "codec/bytes/compress.h"
#include "codec/lmq.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"

#include <assert.h>

enum { COMPRESSION_FLAGS = SYS_FLAG_COMPRESSED | SYS_FLAG_COMPRESSION_MASK };

static struct mqtt_copy copy_of(const struct message *record, struct buf *properties)
{
    struct mqtt_seal seal;
    bool is_publish =
        mqtt_record_read_seal(record, &seal) && !slice_eq(record->topic, SLICE(MQTT_FEED_TOPIC));
    buf_clear(properties);
    if (!topic_name_is_private(record->topic))
        properties_put(properties, SLICE(MQTT_REAL_TOPIC), record->topic);
    properties_put_without(properties, record->properties, LMQ_OFFSETS);
    return (struct mqtt_copy){
        .kind = is_publish ? MQTT_COPY_PUBLISH : MQTT_COPY_PRODUCED,
        .flag = record->sys_flag & COMPRESSION_FLAGS,
        .properties = buf_slice(properties),
        .body = record->body,
    };
}

bool mqtt_host_read_copy(struct broker *b, int64_t log_offset, struct buf *out)
{
    struct pinned bytes = {0};
    struct message record;
    struct mqtt_copy copy = {.kind = MQTT_COPY_PUBLISH};
    err_t e = store_record_at(b->store, log_offset, &bytes);
    bool is_cold = err_code(e) == ERR_NOT_IN_MEMORY;
    if (!e && record_read(bytes.bytes, &record) == RECORD_WHOLE &&
        !breaks_is_leftover(b, &record, record.topic))
        copy = copy_of(&record, &feature_mqtt(b)->properties);
    err_drop(e, "the record is read again from the disk, or sessions skip it as they would here");
    if (!is_cold) mqtt_copy_put(&copy, out);
    pin_release(&bytes);
    return !is_cold;
}

err_t mqtt_host_append_copy(struct broker *b, const struct mqtt_copy *copy, append_done *done,
                            void *ctx, struct appended *out)
{
    assert(!mqtt_host_is_active(b));
    struct message record = mqtt_journal_record(feature_mqtt(b), MQTT_JOURNAL_QUEUE, copy->body);
    if (copy->kind == MQTT_COPY_JOURNAL) {
        record.flag = copy->flag;
    } else {
        record.topic =
            copy->kind == MQTT_COPY_PUBLISH ? SLICE(MQTT_OUTBOX_TOPIC) : SLICE(MQTT_FEED_TOPIC);
        record.queue_id = MQTT_COPIES_QUEUE;
        record.sys_flag = copy->flag & COMPRESSION_FLAGS;
        record.prepared_offset = mqtt_record_seal((struct mqtt_seal){0});
        record.properties = copy->properties;
    }
    return write_gate_append_own(b, &record, STORE_WAIT_DISK, done, ctx, out);
}
