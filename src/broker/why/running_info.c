#include "broker/why/running_info.h"

#include "broker/classes/share.h"
#include "broker/why/consumer_settings.h"

enum { STRATEGY_NAME_MAX_BYTES = 200 };

struct slice running_info_property(const struct client_running *info, const char *name)
{
    for (size_t i = 0; i < info->properties.count; i++) {
        const struct pair *property = &info->properties.items[i];
        if (slice_eq(property->key, slice_text(name))) return property->value;
    }
    return (struct slice){NULL, 0};
}

static bool has_property(const struct client_running *info, const char *name, const char *value)
{
    return slice_eq(running_info_property(info, name), slice_text(value));
}

static struct threshold find_threshold(const struct client_running *info, const char *name)
{
    int32_t value = 0;
    if (!slice_to_i32(running_info_property(info, name), &value) || value < 0) value = 0;
    return (struct threshold){name, value};
}

/* Java reports "package.Class@hash", and libskylark the name that getName() returns in Java. */
static struct slice name_strategy(struct slice reported)
{
    static const char *const names[][2] = {
        {".AllocateMessageQueueAveragely@", "AVG"},
        {".AllocateMessageQueueAveragelyByCircle@", "AVG_BY_CIRCLE"},
        {".AllocateMessageQueueConsistentHash@", "CONSISTENT_HASH"},
        {".AllocateMessageQueueByConfig@", "CONFIG"},
        {".AllocateMessageQueueByMachineRoom@", "MACHINE_ROOM"},
        {".AllocateMachineRoomNearby@", "MACHINE_ROOM_NEARBY"},
    };
    if (!reported.n || reported.n > STRATEGY_NAME_MAX_BYTES) return (struct slice){NULL, 0};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (memmem(reported.p, reported.n, names[i][0], strlen(names[i][0]))) {
            return slice_text(names[i][1]);
        }
    }
    const uint8_t *hash = memchr(reported.p, '@', reported.n);
    return hash ? slice_of(reported.p, (size_t)(hash - reported.p)) : reported;
}

static void read_properties(const struct client_running *info, struct surveyed_consumer *consumer)
{
    struct slice strategy =
        name_strategy(running_info_property(info, "allocateMessageQueueStrategy"));
    consumer->strategy = arena_copy(&consumer->survey->arena, strategy);
    consumer->orderly = has_property(info, "PROP_CONSUMEORDERLY", "true");
    consumer->assigned_by_broker = has_property(info, "clientRebalance", "false");
    consumer->batch_size = find_threshold(info, "consumeMessageBatchMaxSize").value;
    consumer->pull_interval = find_threshold(info, "pullInterval");
    consumer->pull_batch = find_threshold(info, "pullBatchSize");
    consumer->count = find_threshold(info, "pullThresholdForQueue");
    consumer->total_count = find_threshold(info, "pullThresholdForAll");
    consumer->size_mib = find_threshold(info, "pullThresholdSizeForQueue");
    consumer->span = find_threshold(info, "consumeConcurrentlyMaxSpan");
    if (!consumer->span.value) consumer->span = find_threshold(info, "consumeMaxSpan");
    /* Push and lite pull consumers list their queues; the older pull consumer lists none. */
    consumer->pushes = has_property(info, "PROP_CONSUME_TYPE", "CONSUME_PASSIVELY");
    consumer->lists_queues = info->queues.count || consumer->total_count.value || consumer->pushes;
}

/* Returns false if the queue cannot be recorded. */
static bool add_queue(const struct client_queue *queue, struct surveyed_consumer *consumer)
{
    struct survey *survey = consumer->survey;
    if (!queue->queue.topic.n) return false;
    struct surveyed_topic *topic = map_get(&survey->topics, queue->queue.topic);
    if (!topic || queue->state.dropped) return true;
    if (share_only_waits(survey->broker, survey->group, consumer->conn_id, &queue->queue))
        return true;
    struct held_queue *held = arena_list_add(&survey->arena, (void **)&topic->held.items,
                                             &topic->held.count, sizeof *held);
    if (!held) return false;
    *held = (struct held_queue){
        .consumer = consumer,
        .queue_id = queue->queue.queue_id,
        .local = slice_eq(queue->queue.broker, slice_text(survey->broker->cfg->broker.name)),
        .state = queue->state,
    };
    consumer->cached += queue->state.cached;
    return true;
}

/* Call it after add_queue(): the consumer's queues are then the last ones of each topic. */
static void add_pace(const struct client_rates *rates, const struct surveyed_consumer *consumer)
{
    struct survey *survey = consumer->survey;
    struct surveyed_topic *topic = rates->topic.n ? map_get(&survey->topics, rates->topic) : NULL;
    double per_second = rates->ok_tps + rates->failed_tps;
    if (!topic || !(per_second > 0)) return;
    if (topic->paces.count && topic->paces.items[topic->paces.count - 1].consumer == consumer)
        return;
    struct consumer_pace *pace = arena_list_add(&survey->arena, (void **)&topic->paces.items,
                                                &topic->paces.count, sizeof *pace);
    if (!pace) return;
    *pace = (struct consumer_pace){
        .consumer = consumer, .per_second = per_second, .fails = rates->failed_tps > 0};
    for (size_t i = topic->held.count; i && topic->held.items[i - 1].consumer == consumer; i--) {
        pace->cached += topic->held.items[i - 1].state.cached;
    }
}

err_t running_info_read(struct slice body, struct surveyed_consumer *consumer)
{
    struct arena arena = ARENA_EMPTY;
    struct client_running info;
    arena.limit = SURVEY_MAX_BYTES;
    err_t error = bean_decode(&client_running_bean, body, &arena, "running info", &info);
    if (!error) {
        consumer->answered = true;
        slice_to_i64(running_info_property(&info, "PROP_CONSUMER_START_TIMESTAMP"),
                     &consumer->started_ms);
        consumer->is_leftover = survey_has_answer_of(consumer);
    }
    if (!error && !consumer->is_leftover) {
        read_properties(&info, consumer);
        consumer_settings_read(&info, consumer);
        for (size_t i = 0; i < info.queues.count; i++) {
            if (!add_queue(&info.queues.items[i], consumer)) consumer->lists_queues = false;
        }
        for (size_t i = 0; i < info.rates.count; i++) {
            add_pace(&info.rates.items[i], consumer);
        }
    }
    arena_done(&arena);
    return error;
}
