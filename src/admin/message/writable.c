#include "admin/message/writable.h"

err_t writable_choose(const struct topic_route *route, struct slice topic,
                      struct admin_broker *broker)
{
    struct admin_broker other = {0};
    if (!route->queues.count) return NULL;
    for (size_t i = 0; i < route->queues.count; i++) {
        const struct route_queues *q = &route->queues.items[i];
        struct slice address =
            route_master_named(route->brokers.items, route->brokers.count, q->broker);
        if (!(q->perm & PERM_WRITE) || q->write_queues < 1 || !address.p) continue;
        if (slice_eq(q->broker, broker->name)) return NULL;
        other = (struct admin_broker){.name = q->broker, .address = address};
    }
    if (!other.address.p)
        return err_new(ERR_REFUSED,
                       "topic \"%.*s\" has no writable queue; 'skylark admin why send' explains it",
                       SLICE_ARG(topic));
    *broker = other;
    return NULL;
}
