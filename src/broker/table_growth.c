#include "broker/table_growth.h"

#include "base/memory_budget.h"
#include "broker/classes/classes.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/quota/creation.h"
#include "broker/transaction/transaction.h"
#include "codec/lite_topic.h"
#include "codec/lmq.h"
#include "codec/stored/properties.h"
#include "meta/names.h"

/* Returns -1, as for all queues, if the field is absent or invalid. */
static int32_t read_queue_id(struct slice field)
{
    int32_t queue_id;
    return slice_to_i32(field, &queue_id) ? queue_id : -1;
}

static err_t check_consumer(struct broker *broker, const struct frame *frame)
{
    struct slice name = frame_get(frame, SLICE("topic")), stored_as;
    struct slice group = frame_get(frame, SLICE("consumerGroup"));
    const struct topic *topic = name.n && group.n ? topics_find(broker->topics, name) : NULL;
    if (!topic) return NULL;
    int32_t queue_id = read_queue_id(frame_get(frame, SLICE("queueId")));
    if (queue_id < 0 && frame->code == REQUEST_POP_MESSAGE) queue_id = 0;
    bool consumes_topic = topic_name_is_retry(name) && slice_eq(topic_name_group(name), group);
    for (size_t at = 0; classes_next_name(broker, group, name, &at, &stored_as);) {
        if (offsets_of_queue(broker->offsets, name, stored_as, queue_id)) return NULL;
        if (offsets_find(broker->offsets, name, stored_as)) consumes_topic = true;
    }
    bool is_needed = consumes_topic && queue_id >= 0 && queue_id < topic->config.read_queues;
    err_t e = is_needed ? NULL : creation_check_offsets(broker, group);
    if (e) return e;
    return memory_check_tables(is_needed ? MEMORY_FULL : MEMORY_TIGHT,
                               "a new consumer offset is refused");
}

static bool adds_light_queue(struct broker *broker, struct slice topic, struct slice properties)
{
    struct slice names = properties_get(properties, LMQ_NAMES), name;
    while (names.n && slice_split(&names, ',', &name)) {
        if (name_is_lmq(name) && store_max_offset(broker->store, name, 0) <= 0) return true;
    }
    struct slice lite_topic = properties_get(properties, SLICE("__LITE_TOPIC"));
    if (!lite_topic.n) return false;
    struct buf queue = BUF_EMPTY;
    lite_queue_name(topic, lite_topic, &queue);
    bool is_new = store_max_offset(broker->store, buf_slice(&queue), 0) <= 0;
    buf_done(&queue);
    return is_new;
}

/* A send has its fields under long names or under single letters. */
static struct slice read_send_field(const struct frame *frame, const char *name, const char *letter)
{
    return frame_get(frame, slice_text(frame->code == REQUEST_SEND_MESSAGE ? name : letter));
}

static err_t check_send(struct broker *broker, const struct frame *frame)
{
    struct slice topic = read_send_field(frame, "topic", "b");
    struct slice properties = read_send_field(frame, "properties", "i");
    int32_t queue_id = read_queue_id(read_send_field(frame, "queueId", "e"));
    if (!topic.n) return NULL;
    if (broker->cfg->store.lmq && adds_light_queue(broker, topic, properties))
        return memory_check_tables(MEMORY_TIGHT, "a new light queue is refused");
    if (properties_get(properties, SLICE("TRAN_MSG")).n)
        return memory_check_tables(MEMORY_FULL, "a new transaction is refused");
    if (store_max_offset(broker->store, topic, queue_id < 0 ? 0 : queue_id) > 0) return NULL;
    return memory_check_tables(MEMORY_FULL, "the first message of a queue is refused");
}

/* Open transactions would otherwise fill the tables for all users. */
static err_t check_transaction_share(struct broker *broker, const struct frame *frame)
{
    const struct transactions *transactions = feature_transactions(broker);
    if (frame->code != REQUEST_SEND_MESSAGE && frame->code != REQUEST_SEND_MESSAGE_V2) return NULL;
    if (!transactions ||
        pool_admits_memory(&transactions->halves.by_topic, read_send_field(frame, "topic", "b"),
                           MEMORY_TABLES, sizeof(struct half)))
        return NULL;
    if (!properties_get(read_send_field(frame, "properties", "i"), SLICE("TRAN_MSG")).n)
        return NULL;
    return memory_refuse(MEMORY_TABLES, "a transaction beyond its topic's share is refused");
}

err_t table_growth_check(struct broker *broker, const struct call *call)
{
    enum memory_level level = memory_level(MEMORY_TABLES, 0);
    if (usually(level == MEMORY_LOW)) return NULL;
    /* A group may get a retry topic for each topic in which it has offsets. */
    bool is_half_full =
        level >= MEMORY_HALF || topics_count(broker->topics) > BROKER_TOPICS_MAX / 2;
    err_t e = call->principal.user_id ? check_transaction_share(broker, call->frame) : NULL;
    if (e || !is_half_full) return e;
    switch (call->code) {
    case REQUEST_SEND_MESSAGE:
    case REQUEST_SEND_MESSAGE_V2:
    case REQUEST_SEND_BATCH_MESSAGE:
        return level < MEMORY_TIGHT ? NULL : check_send(broker, call->frame);
    case REQUEST_PULL_MESSAGE:
    case REQUEST_LITE_PULL_MESSAGE:
    case REQUEST_POP_MESSAGE:
    case REQUEST_UPDATE_CONSUMER_OFFSET: return check_consumer(broker, call->frame);
    case REQUEST_CLONE_GROUP_OFFSET:
    case REQUEST_SET_MESSAGE_REQUEST_MODE:
        return memory_check_tables(MEMORY_TIGHT, "a new entry for a group is refused");
    default: return NULL;
    }
}
