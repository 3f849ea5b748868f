/* slots.h: a table in which an item keeps its index, so that a walk can span several turns.
 * A zeroed table is empty. Thread: its owner. */
#ifndef SKYLARK_MQTT_STATE_SLOTS_H
#define SKYLARK_MQTT_STATE_SLOTS_H

#include "mqtt/state/ring.h"

struct slots {
    struct ring items;  /* void *; NULL in a free slot. */
    struct ring vacant; /* uint32_t: the indexes of the free slots. */
};

static inline void slots_done(struct slots *slots)
{
    ring_done(&slots->items);
    ring_done(&slots->vacant);
}

/* Returns the index after the last slot. It never decreases. */
static inline uint32_t slots_end(const struct slots *slots)
{
    return slots->items.count;
}

/* Returns NULL for a free slot. */
static inline void *slots_get(const struct slots *slots, uint32_t index)
{
    return *(void **)ring_at(&slots->items, index, sizeof(void *));
}

static inline uint32_t slots_add(struct slots *slots, void *item)
{
    uint32_t index = slots->items.count;
    if (slots->vacant.count) {
        index = *(uint32_t *)ring_at(&slots->vacant, 0, sizeof index);
        ring_remove(&slots->vacant, 0, sizeof index);
    } else {
        ring_push(&slots->items, sizeof item);
    }
    *(void **)ring_at(&slots->items, index, sizeof item) = item;
    return index;
}

static inline void slots_remove(struct slots *slots, uint32_t index)
{
    *(void **)ring_at(&slots->items, index, sizeof(void *)) = NULL;
    *(uint32_t *)ring_push(&slots->vacant, sizeof index) = index;
}

#endif
