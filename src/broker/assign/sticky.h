/* sticky.h: remembers which consumer has which queue, so that a rebalance moves few of them.
 *
 * There is one table for each group, subscription class and topic. Clients send QUERY_ASSIGNMENT
 * to any broker of the topic, so only one broker, the coordinator, computes a topic's tables
 * (coordinator.h). The others keep copies, from which they continue if they become the coordinator.
 *
 * The tables are saved in config/stickyAssignments.json. Losing them costs one full rebalance and
 * no message. Thread: broker loop; sticky_open and sticky_close block.
 */
#ifndef SKYLARK_BROKER_ASSIGN_STICKY_H
#define SKYLARK_BROKER_ASSIGN_STICKY_H

#include "codec/body/body_assignment.h"
#include "os/saver.h"

enum {
    /* After a start, saved members keep their queues this long without being connected. Official
     * clients send a heartbeat every 30 s. */
    STICKY_RECONNECT_MS = 45000,
    /* A table that no query has used for this long is deleted when another table changes. */
    STICKY_IDLE_MS = 600000,
    /* The size of all tables, counting STICKY_ROW_BYTES and the name for each queue and client. */
    STICKY_BYTES_MAX = 8 << 20,
    STICKY_ROW_BYTES = 64,
};

struct sticky;

/* Loads the tables from `directory`. An unreadable file is logged and ignored. */
struct sticky *sticky_open(const char *directory, struct fs *fs, struct tasks *tasks);
/* Saves pending changes and frees `s`, which may be NULL. Errors: IO. */
err_t sticky_close(struct sticky *s) MUST_CHECK;
/* Returns the saver of the file, for saver_attach(). */
struct saver *sticky_saver(struct sticky *s);

/* Returns whether the broker started less than STICKY_RECONNECT_MS ago. */
bool sticky_awaits_reconnects(const struct sticky *s);

/* Sets the owners in `t`, whose other fields describe the present, and remembers the result. `t`
 * has at least one client. While members are still reconnecting after a start, t->clients is
 * replaced by the saved list, copied into `arena`. */
void sticky_rebalance(struct sticky *s, struct sticky_table *t, struct arena *arena);

/* Stores a copy of a table that has passed sticky_table_check. */
void sticky_remember(struct sticky *s, const struct sticky_table *t);

#endif
