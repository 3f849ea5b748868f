/* route_cache.h: the routes of topics, as the name servers told them within the last second.
 *
 * While no name server answers, an older route serves. That a topic does not exist is not
 * remembered. Thread: loop.
 */
#ifndef SKYLARK_CONSOLE_MESSAGING_ROUTE_CACHE_H
#define SKYLARK_CONSOLE_MESSAGING_ROUTE_CACHE_H

#include "console/messaging/links.h"
#include "console/messaging/queues.h"

enum { ROUTE_FRESH_MS = 1000, ROUTE_CACHE_TOPICS_MAX = 4096 };

struct route_cache {
    struct links *links;
    const char *namesrv;
    struct map by_topic;
    struct timer sweep;
    size_t turn; /* The first turn of a new route, so that rare sends use all queues too. */
};

/* Its owner embeds it, sets `done`, and keeps it until that has run. */
struct route_waiter {
    /* Takes `e`: TOPIC_NOT_FOUND, or why no name server answers. `queues` is NULL with an
     * error, and else valid during the call. */
    void (*done)(struct route_waiter *waiter, err_t e, struct topic_queues *queues);
    struct list_node node;
};

void route_cache_init(struct route_cache *cache, struct links *links, const char *namesrv);
/* Follows links_done(), which has ended all waits. */
void route_cache_done(struct route_cache *cache);

/* The waiter's `done` runs once, maybe before this returns. */
void route_cache_find(struct route_cache *cache, struct slice topic, struct route_waiter *waiter);
/* Makes the next route_cache_find() of the topic ask the name servers. */
void route_cache_doubt(struct route_cache *cache, struct slice topic);

#endif
