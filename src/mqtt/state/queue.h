/* queue.h: the deliveries that wait for a session or a group. */
#ifndef SKYLARK_MQTT_STATE_QUEUE_H
#define SKYLARK_MQTT_STATE_QUEUE_H

#include "mqtt/state/state.h"

#include <assert.h>

enum { PAGE_MAX_ENTRIES = 32 };

/* One of the two is set. */
struct queue_owner {
    struct session *session;
    struct group *group;
};

static inline struct queue *owner_queue(struct queue_owner owner)
{
    assert(owner.group || owner.session);
    return owner.group ? &owner.group->queue : &owner.session->queue;
}

/* Returns 0 if the queue is not journaled. */
static inline uint64_t owner_journal_id(struct queue_owner owner)
{
    if (owner.group) return owner.group->id;
    return session_is_durable(owner.session) ? owner.session->id : 0;
}

/* Its QoS is 1, because only entries with a QoS are stored. */
static inline struct delivery delivery_of_page(int64_t first_offset, struct page page)
{
    struct delivery entry = {.log_offset = first_offset, .qos = 1, .is_page = true};
    entry.page = must_alloc(sizeof page);
    *entry.page = page;
    return entry;
}

/* Returns how many messages an entry of a queue stands for. */
static inline int64_t delivery_count(const struct delivery *entry)
{
    return entry->is_page ? entry->page->count : 1;
}

/* Returns the number of messages, with those in pages. */
static inline int64_t queue_length(const struct queue *queue)
{
    return queue->deliveries.count + queue->paged_extra;
}

static inline const uint32_t *delivery_ids(const struct delivery *delivery)
{
    return delivery->id_count > 1 ? delivery->ids : &delivery->id;
}

/* Makes room for the subscription identifiers, and returns it. */
static inline uint32_t *delivery_reserve_ids(struct delivery *delivery, uint32_t count)
{
    delivery->id_count = count;
    if (count <= 1) return &delivery->id;
    delivery->ids = must_alloc(count * sizeof *delivery->ids);
    return delivery->ids;
}

/* Returns what a delivery counts against the limits. */
static inline int64_t delivery_weight(const struct delivery *delivery)
{
    /* So many subscription identifiers take about the memory of one delivery. */
    enum { IDS_PER_DELIVERY = 8 };
    return 1 + delivery->id_count / IDS_PER_DELIVERY;
}

static inline void delivery_done(struct delivery *delivery)
{
    if (rarely(delivery->is_page)) {
        free(delivery->page);
    } else if (rarely(delivery->id_count > 1)) {
        free(delivery->ids);
    }
}

static inline struct delivery *queue_at(const struct queue *queue, uint32_t index)
{
    return ring_at(&queue->deliveries, index, sizeof(struct delivery));
}

/* Returns NULL if the queue is empty. */
static inline struct delivery *queue_first(const struct queue *queue)
{
    return queue->deliveries.count ? queue_at(queue, 0) : NULL;
}

/* Takes a delivery, and puts it in its place by log offset, unless that message is queued. */
void mqtt_queue_add(struct mqtt_engine *engine, struct queue *queue, struct delivery delivery);
/* Removes the first delivery, which the caller then owns. */
struct delivery mqtt_queue_pop(struct mqtt_engine *engine, struct queue *queue);
/* Returns the index of the first delivery at or after the offset, or else their number. */
uint32_t mqtt_queue_seek(const struct queue *queue, int64_t log_offset);
/* Discards one delivery. Returns how many others it had to move. */
uint32_t mqtt_queue_remove(struct mqtt_engine *engine, struct queue *queue, uint32_t index);
/* Discards the deliveries up to and including that offset. */
void mqtt_queue_discard(struct mqtt_engine *engine, struct queue *queue, int64_t log_offset);
void mqtt_queue_clear(struct mqtt_engine *engine, struct queue *queue);
/* Takes a page, in place of the entries from its log offset up to and including `last_offset`. */
void mqtt_queue_replace(struct mqtt_engine *engine, struct queue *queue, struct delivery page,
                        int64_t last_offset);
/* Returns how many entries fill a page. */
uint32_t mqtt_queue_page_length(const struct mqtt_engine *engine);
/* Returns whether a queue that is held up takes too much memory. */
bool mqtt_queue_is_long(const struct mqtt_engine *engine, const struct queue *queue);
/* Marks the queue as held up: while it has a connection, it is paged instead of getting full. */
void mqtt_queue_hold(struct mqtt_engine *engine, struct queue_owner owner);
/* Both set the queue's `full` from the limits, and journal a change. */
void mqtt_queue_review_session(struct mqtt_engine *engine, struct session *session);
void mqtt_queue_review_group(struct mqtt_engine *engine, struct group *group);

#endif
