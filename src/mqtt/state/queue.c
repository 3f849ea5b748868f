#include "mqtt/state/queue.h"

#include "mqtt/journal/entries.h"

enum {
    /* A queue may hold so many deliveries even above mqttMaxQueuedMessagesTotal. */
    QUEUE_RESERVE = 100,
    /* Queues with a connected client may exceed that total by this fraction of it. */
    HEADROOM_DIVISOR = 4,
};

static int64_t excess_of(const struct queue *queue)
{
    return queue->weight > QUEUE_RESERVE ? queue->weight - QUEUE_RESERVE : 0;
}

static void account(struct mqtt_engine *engine, struct queue *queue,
                    const struct delivery *delivery, int sign)
{
    int64_t weight = sign * delivery_weight(delivery);
    engine->excess_weight -= excess_of(queue);
    queue->weight += weight;
    engine->excess_weight += excess_of(queue);
    engine->queued_weight += weight;
    engine->totals.queued += sign;
}

uint32_t mqtt_queue_seek(const struct queue *queue, int64_t log_offset)
{
    uint32_t low = 0, high = queue->deliveries.count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (queue_at(queue, middle)->log_offset < log_offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Returns NULL if the message is queued. */
static struct delivery *insert_in_order(struct queue *queue, int64_t log_offset)
{
    uint32_t index = mqtt_queue_seek(queue, log_offset);
    if (queue_at(queue, index)->log_offset == log_offset) return NULL;
    return ring_insert(&queue->deliveries, index, sizeof(struct delivery));
}

void mqtt_queue_add(struct mqtt_engine *engine, struct queue *queue, struct delivery delivery)
{
    uint32_t count = queue->deliveries.count;
    bool is_last = !count || queue_at(queue, count - 1)->log_offset < delivery.log_offset;
    struct delivery *place = usually(is_last) ? ring_push(&queue->deliveries, sizeof delivery)
                                              : insert_in_order(queue, delivery.log_offset);
    if (!place) {
        delivery_done(&delivery);
        return;
    }
    *place = delivery;
    account(engine, queue, place, 1);
}

struct delivery mqtt_queue_pop(struct mqtt_engine *engine, struct queue *queue)
{
    struct delivery delivery = *queue_at(queue, 0);
    ring_remove(&queue->deliveries, 0, sizeof delivery);
    account(engine, queue, &delivery, -1);
    return delivery;
}

uint32_t mqtt_queue_remove(struct mqtt_engine *engine, struct queue *queue, uint32_t index)
{
    uint32_t later = queue->deliveries.count - 1 - index;
    account(engine, queue, queue_at(queue, index), -1);
    delivery_done(queue_at(queue, index));
    if (later < index) {
        ring_remove_late(&queue->deliveries, index, sizeof(struct delivery));
        return later;
    }
    ring_remove(&queue->deliveries, index, sizeof(struct delivery));
    return index;
}

void mqtt_queue_discard(struct mqtt_engine *engine, struct queue *queue, int64_t log_offset)
{
    while (queue->deliveries.count && queue_at(queue, 0)->log_offset <= log_offset) {
        struct delivery delivery = mqtt_queue_pop(engine, queue);
        delivery_done(&delivery);
    }
}

void mqtt_queue_clear(struct mqtt_engine *engine, struct queue *queue)
{
    mqtt_queue_discard(engine, queue, INT64_MAX);
    ring_done(&queue->deliveries);
    queue->full = false;
}

/* A burst fills even the queue of a client that keeps up, so absent clients must not be able to
 * take all the room. A queue takes no more of the headroom than it leaves for the others. */
static bool is_full(const struct mqtt_engine *engine, const struct queue *queue, bool is_online)
{
    int64_t total = engine->config->max_queued_total;
    if (queue->weight >= engine->config->max_queued) return true;
    if (usually(engine->queued_weight < total) || queue->weight < QUEUE_RESERVE) return false;
    return !is_online || queue->weight >= total + total / HEADROOM_DIVISOR - engine->excess_weight;
}

/* Unconfirmed messages may take another half of a queue (M9). */
bool mqtt_queue_must_drain(const struct mqtt_engine *engine, const struct queue *queue)
{
    if (queue->weight > engine->config->max_queued / 4) return true;
    return engine->queued_weight > engine->config->max_queued_total / 2 &&
           queue->weight > QUEUE_RESERVE / 4;
}

/* `owner_id` is 0 if the queue is not journaled. */
static void review(struct mqtt_engine *engine, struct queue *queue, uint64_t owner_id,
                   bool is_online)
{
    bool full = is_full(engine, queue, is_online);
    if (usually(full == queue->full) || engine->replaying) return;
    queue->full = full;
    if (owner_id) mqtt_note_full(engine, owner_id, full);
}

void mqtt_queue_review_session(struct mqtt_engine *engine, struct session *session)
{
    review(engine, &session->queue, session_is_durable(session) ? session->id : 0,
           session->client != NULL);
}

void mqtt_queue_review_group(struct mqtt_engine *engine, struct group *group)
{
    review(engine, &group->queue, group->id, group->online_count > 0);
}
