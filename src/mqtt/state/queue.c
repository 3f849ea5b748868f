#include "mqtt/state/queue.h"

#include "mqtt/journal/entries.h"

enum {
    /* A queue may hold so many deliveries even above mqttMaxQueuedMessagesTotal. */
    QUEUE_RESERVE = 100,
    /* Queues with a connected client may exceed that total by this fraction of it. */
    HEADROOM_DIVISOR = 4,
    PAGE_MIN_ENTRIES = 4,
};

static int64_t excess_of(const struct queue *queue)
{
    return queue->weight > QUEUE_RESERVE ? queue->weight - QUEUE_RESERVE : 0;
}

static void account(struct mqtt_engine *engine, struct queue *queue,
                    const struct delivery *delivery, int sign)
{
    engine->totals.queued += sign * delivery_count(delivery);
    if (rarely(delivery->is_page)) {
        queue->paged_extra += sign * (delivery->page->count - 1);
        queue->page_count += sign;
        engine->page_count += sign;
        return;
    }
    int64_t weight = sign * delivery_weight(delivery);
    engine->excess_weight -= excess_of(queue);
    queue->weight += weight;
    engine->excess_weight += excess_of(queue);
    engine->queued_weight += weight;
    if (!queue->weight && !queue->page_count) queue->is_held = false;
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

void mqtt_queue_replace(struct mqtt_engine *engine, struct queue *queue, struct delivery page,
                        int64_t last_offset)
{
    uint32_t index = mqtt_queue_seek(queue, page.log_offset);
    while (index < queue->deliveries.count && queue_at(queue, index)->log_offset <= last_offset)
        mqtt_queue_remove(engine, queue, index);
    mqtt_queue_add(engine, queue, page);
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

uint32_t mqtt_queue_page_length(const struct mqtt_engine *engine)
{
    int32_t length = engine->config->max_queued / 8;
    if (length < PAGE_MIN_ENTRIES) return PAGE_MIN_ENTRIES;
    return length < PAGE_MAX_ENTRIES ? (uint32_t)length : PAGE_MAX_ENTRIES;
}

/* The rest of the queue is for a time without a connection, and the rest of the total for others.
 */
bool mqtt_queue_is_long(const struct mqtt_engine *engine, const struct queue *queue)
{
    if (queue->weight > engine->config->max_queued / 4) return true;
    return engine->queued_weight > engine->config->max_queued_total / 2 &&
           queue->weight > 2 * PAGE_MAX_ENTRIES;
}

RARE_PATH static void schedule_paging(struct mqtt_engine *engine, struct queue_owner owner)
{
    struct queue *queue = owner_queue(owner);
    if (!mqtt_queue_is_long(engine, queue) || queue->growth++) return;
    struct long_queue *listed = ring_push(&engine->long_queues, sizeof *listed);
    listed->is_group = owner.group != NULL;
    listed->slot = owner.group ? owner.group->slot : owner.session->slot;
    if (!engine->run_timer.armed) timer_start(engine->tasks, &engine->run_timer, 0);
}

static inline void review(struct mqtt_engine *engine, struct queue_owner owner)
{
    struct queue *queue = owner_queue(owner);
    bool is_online = owner.group ? owner.group->online_count > 0 : owner.session->client != NULL;
    bool may_page = rarely(queue->is_held || queue->page_count) && is_online;
    if (may_page) schedule_paging(engine, owner);
    bool full = !may_page && is_full(engine, queue, is_online);
    if (usually(full == queue->full) || engine->replaying) return;
    queue->full = full;
    uint64_t id = owner_journal_id(owner);
    if (id) mqtt_note_full(engine, id, full);
}

void mqtt_queue_hold(struct mqtt_engine *engine, struct queue_owner owner)
{
    owner_queue(owner)->is_held = true;
    review(engine, owner);
}

void mqtt_queue_review_session(struct mqtt_engine *engine, struct session *session)
{
    review(engine, (struct queue_owner){.session = session});
}

void mqtt_queue_review_group(struct mqtt_engine *engine, struct group *group)
{
    review(engine, (struct queue_owner){.group = group});
}
