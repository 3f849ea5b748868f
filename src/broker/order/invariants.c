/* Checks the table of ordered pops. */
#include "broker/feature_table.h"
#include "broker/order/order.h"

#include <assert.h>

enum { NEIGHBOURS_MAX = 8 }; /* that a message is compared with */

static bool is_in_flight(const struct order_message *m, int64_t now_ms)
{
    return !m->acked && m->visible_ms > now_ms;
}

/* O11 and L1: a queue, or else each message group, has one batch in flight. */
static void check_batch(const struct order_queue *q, size_t index, int64_t now_ms)
{
    const struct order_message *m = &q->messages[index];
    assert(q->by_groups || m->pop_ms == q->pop_ms);
    if (!q->by_groups || !m->group || !is_in_flight(m, now_ms)) return;
    for (size_t i = index + 1; i < q->count && i <= index + NEIGHBOURS_MAX; i++) {
        const struct order_message *later = &q->messages[i];
        if (later->group == m->group && is_in_flight(later, now_ms))
            assert(later->pop_ms == m->pop_ms);
    }
}

void order_check_invariants(const struct order *o)
{
    const struct map_entry *entry;
    if (!o->queues.count) return;
    int64_t now_ms = tasks_wall_ms(o->broker->tasks);
    for (size_t at = 0; (entry = map_next(&o->queues, &at));) {
        const struct order_queue *q = entry->value;
        for (size_t i = 0; i < q->count; i++) {
            assert(!i || q->messages[i - 1].offset < q->messages[i].offset);
            assert(q->stage == ORDER_ACTIVE || q->messages[i].acked); /* O14 */
            check_batch(q, i, now_ms);
        }
        o->broker->features->checked_rows += 1 + q->count;
    }
}
