#include "broker/feature.h"
#include "broker/pop/progress.h"

#include "broker/pop/pop_state.h"

static const struct lease_queue *find_leases(const struct broker *broker,
                                             const struct group_queue *queue)
{
    if (!feature_pop(broker)) return NULL;
    return leases_queue(&feature_pop(broker)->leases, queue->topic, queue->group, queue->queue_id,
                        false);
}

static const struct order_queue *find_order(const struct broker *broker,
                                            const struct group_queue *queue)
{
    if (!feature_pop(broker)) return NULL;
    return order_find(&feature_pop(broker)->order, queue->topic, queue->group, queue->queue_id);
}

/* A consumer that pulls can finish a message that an ordered pop has left. */
static bool is_finished(const struct broker *broker, const struct group_queue *queue,
                        const struct order_message *message)
{
    if (message->acked) return true;
    return message->visible_ms <= tasks_wall_ms(broker->tasks) &&
           message->offset <
               offsets_query(broker->offsets, queue->topic, queue->group, queue->queue_id);
}

struct pop_progress pop_progress_of(const struct broker *broker, const struct group_queue *queue)
{
    const struct lease_queue *leases = find_leases(broker, queue);
    const struct order_queue *order = find_order(broker, queue);
    struct pop_progress progress = {0};
    if (leases) {
        progress.concurrent = (int64_t)leases->out;
        progress.postponed = (int64_t)leases->postponed;
        progress.retrying = leases->retries_storing;
        progress.popped_ms = leases->popped_ms;
        progress.popped_by = leases->popped_by;
        progress.is_popped_by_http = leases->is_popped_by_http;
    }
    for (size_t i = 0; order && i < order->count; i++) {
        if (is_finished(broker, queue, &order->messages[i])) continue;
        progress.ordered++;
        progress.postponed += order->messages[i].change == INVISIBLE_POSTPONED;
    }
    return progress;
}

static struct popped_state state_of_lease(const struct check_point *point, size_t index)
{
    return (struct popped_state){
        .queue_offset = leases_offset(point, index),
        .popped_ms = point->pop_ms,
        .visible_ms = leases_visible_ms(point),
        .conn_id = point->popped_by,
        .postponed = point->change == INVISIBLE_POSTPONED,
    };
}

static struct popped_state state_of_ordered(const struct lease_queue *leases,
                                            const struct order_queue *order, size_t index)
{
    const struct order_message *message = &order->messages[index];
    /* By message groups, several consumers hold messages of one queue; only the last is known. */
    bool of_last_pop = leases && message->pop_ms == order->pop_ms;
    return (struct popped_state){
        .queue_offset = message->offset,
        .popped_ms = message->pop_ms,
        .visible_ms = message->visible_ms,
        .conn_id = of_last_pop ? leases->ordered_by : 0,
        .redeliveries = message->count,
        .ordered = true,
        .postponed = message->change == INVISIBLE_POSTPONED,
        .acknowledged = message->acked,
    };
}

static bool find_first_lease(const struct lease_queue *leases, bool only_held,
                             struct popped_state *out)
{
    bool found = false;
    LIST_EACH(&leases->points, node) {
        const struct check_point *point = LIST_OWNER(node, struct check_point, in_queue);
        if (only_held && point->change == INVISIBLE_POSTPONED) continue;
        for (size_t i = 0; i < point->count; i++) {
            if (!leases_is_out(point, i)) continue;
            if (!found || leases_offset(point, i) < out->queue_offset) {
                *out = state_of_lease(point, i);
            }
            found = true;
        }
    }
    return found;
}

static bool find_first(const struct broker *broker, const struct group_queue *queue, bool only_held,
                       struct popped_state *out)
{
    const struct lease_queue *leases = find_leases(broker, queue);
    const struct order_queue *order = find_order(broker, queue);
    bool is_leased = leases && find_first_lease(leases, only_held, out);
    for (size_t i = 0; order && i < order->count; i++) {
        if (is_finished(broker, queue, &order->messages[i])) continue;
        if (!is_leased || order->messages[i].offset <= out->queue_offset)
            *out = state_of_ordered(leases, order, i);
        return true;
    }
    return is_leased;
}

bool pop_progress_first(const struct broker *broker, const struct group_queue *queue,
                        struct popped_state *out)
{
    return find_first(broker, queue, false, out);
}

bool pop_progress_first_held(const struct broker *broker, const struct group_queue *queue,
                             struct popped_state *out)
{
    return find_first(broker, queue, true, out);
}

bool pop_progress_at(const struct broker *broker, const struct group_queue *queue,
                     int64_t queue_offset, struct popped_state *out)
{
    const struct lease_queue *leases = find_leases(broker, queue);
    const struct order_queue *order = find_order(broker, queue);
    for (size_t i = 0; order && i < order->count; i++) {
        if (order->messages[i].offset != queue_offset) continue;
        if (!order->messages[i].acked && is_finished(broker, queue, &order->messages[i])) break;
        *out = state_of_ordered(leases, order, i);
        return true;
    }
    size_t index = 0;
    const struct check_point *point =
        leases ? leases_find_message(leases, queue_offset, &index) : NULL;
    if (point) *out = state_of_lease(point, index);
    return point != NULL;
}

const char *pop_progress_expression(const struct broker *broker, struct slice group,
                                    struct slice topic, bool *out_sql)
{
    return feature_pop(broker) ? views_expression(feature_pop(broker), group, topic, out_sql)
                               : NULL;
}

struct order *pop_progress_order(const struct broker *broker)
{
    return &feature_pop(broker)->order;
}
