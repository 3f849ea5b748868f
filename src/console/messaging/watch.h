/* watch.h: waits until a broker may have a message for a group, without leasing one.
 *
 * Receives that ask the same of a broker, as the same user, share one NOTIFICATION request. So
 * receives that come and go leave at most one request waiting there. An answer wakes the oldest
 * receive, and twice as many after each "yes", until one finds nothing. Thread: loop.
 */
#ifndef SKYLARK_CONSOLE_MESSAGING_WATCH_H
#define SKYLARK_CONSOLE_MESSAGING_WATCH_H

#include "console/messaging/exchange.h"

/* Each further connection of the console (http/capacity.h) allows two more watches. */
enum { WATCH_MS = 5000, WATCHES_MAX = 4096 };

/* Its owner embeds it, and sets `wake`. Removing `node` from its list ends the wait. */
struct watcher {
    struct list_node node;
    void (*wake)(struct watcher *watcher, bool has_failed);
};

/* `wake` runs at most once, maybe before this returns. Of `pop`, the group, the
 * topic, the filter and the order count. */
void watch_join(struct exchange *exchange, struct slice address, const struct pop_header *pop,
                const struct admin_credentials *credentials, struct watcher *watcher);

#endif
