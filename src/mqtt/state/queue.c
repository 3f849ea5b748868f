#include "mqtt/state/queue.h"

#include "mqtt/journal/entries.h"

enum {
    /* A queue may hold so many deliveries even above mqttMaxQueuedMessagesTotal. */
    QUEUE_RESERVE = 100,
    /* So many subscription identifiers take about the memory of one delivery. */
    IDS_PER_DELIVERY = 8,
};

static void account(struct mqtt_engine *engine, struct queue *queue,
                    const struct delivery *delivery, int sign)
{
    int64_t weight = sign * (int64_t)(1 + delivery->id_count / IDS_PER_DELIVERY);
    queue->weight += weight;
    engine->queued_weight += weight;
    engine->totals.queued += sign;
}

/* Returns NULL if the message is queued. A delivery that a member gives back belongs near the
 * front, so the search starts there. */
static struct delivery *insert_in_order(struct queue *queue, int64_t log_offset)
{
    uint32_t index = 0;
    while (queue_at(queue, index)->log_offset < log_offset)
        index++;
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

void mqtt_queue_update_full(struct mqtt_engine *engine, struct queue *queue, uint64_t owner_id)
{
    const struct config_mqtt *config = engine->config;
    bool is_scarce = engine->queued_weight >= config->max_queued_total;
    bool full =
        queue->weight >= config->max_queued || (is_scarce && queue->weight >= QUEUE_RESERVE);
    if (usually(full == queue->full) || engine->replaying) return;
    queue->full = full;
    if (owner_id) mqtt_note_full(engine, owner_id, full);
}
