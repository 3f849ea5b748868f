/* ring.h: a growing double-ended queue of fixed-size items. A zeroed ring is empty.
 * Items move when the ring changes. Thread: its owner. */
#ifndef SKYLARK_MQTT_STATE_RING_H
#define SKYLARK_MQTT_STATE_RING_H

#include "base/buf.h"

#include <stdlib.h>

struct ring {
    uint8_t *items;
    uint32_t head, count;
    uint32_t capacity; /* 0, or a power of two. */
};

enum { RING_MIN_CAPACITY = 4 };

static inline void *ring_at(const struct ring *ring, uint32_t index, size_t item_size)
{
    return ring->items + (size_t)((ring->head + index) & (ring->capacity - 1)) * item_size;
}

static inline void ring_done(struct ring *ring)
{
    free(ring->items);
    *ring = (struct ring){0};
}

static inline void ring_resize(struct ring *ring, uint32_t capacity, size_t item_size)
{
    uint8_t *items = must_alloc(capacity * item_size);
    for (uint32_t i = 0; i < ring->count; i++)
        memcpy(items + i * item_size, ring_at(ring, i, item_size), item_size);
    free(ring->items);
    *ring = (struct ring){.items = items, .count = ring->count, .capacity = capacity};
}

/* Adds an uninitialized item at the end. */
static inline void *ring_push(struct ring *ring, size_t item_size)
{
    if (rarely(ring->count == ring->capacity))
        ring_resize(ring, ring->capacity ? ring->capacity * 2 : RING_MIN_CAPACITY, item_size);
    return ring_at(ring, ring->count++, item_size);
}

/* Adds an uninitialized item before `index`. The time is proportional to `index`. */
static inline void *ring_insert(struct ring *ring, uint32_t index, size_t item_size)
{
    ring_push(ring, item_size);
    ring->head--;
    for (uint32_t i = 0; i < index; i++)
        memcpy(ring_at(ring, i, item_size), ring_at(ring, i + 1, item_size), item_size);
    return ring_at(ring, index, item_size);
}

/* The time is proportional to the number of items after `index`. */
static inline void ring_remove_late(struct ring *ring, uint32_t index, size_t item_size)
{
    ring->count--;
    for (uint32_t i = index; i < ring->count; i++)
        memcpy(ring_at(ring, i, item_size), ring_at(ring, i + 1, item_size), item_size);
}

/* The time is proportional to `index`. */
static inline void ring_remove(struct ring *ring, uint32_t index, size_t item_size)
{
    for (uint32_t i = index; i > 0; i--)
        memcpy(ring_at(ring, i, item_size), ring_at(ring, i - 1, item_size), item_size);
    ring->head++;
    ring->count--;
}

/* Releases the memory that a burst has left behind. */
static inline void ring_trim(struct ring *ring, size_t item_size)
{
    if (ring->capacity <= RING_MIN_CAPACITY) return;
    if (!ring->count) {
        ring_done(ring);
    } else if (ring->count <= ring->capacity / 8) {
        ring_resize(ring, ring->capacity / 4, item_size);
    }
}

#endif
