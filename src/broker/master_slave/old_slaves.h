/* old_slaves.h: protects waiting messages from slaves that run Java, or release 0.3.0 or earlier.
 *
 * As a master, such a slave delivers only those whose log files it has, and 0.3.0 also expires the
 * others from the tier. So the master keeps the files while it has such a slave. If they are
 * already gone, the slave is not in sync. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_MASTER_SLAVE_OLD_SLAVES_H
#define SKYLARK_BROKER_MASTER_SLAVE_OLD_SLAVES_H

#include "replication/sender.h"

struct broker;

/* A slave of a later release. It says so in each GET_SLAVE_CHANGES. */
struct current_slave {
    int64_t id;
    struct addr source, stream; /* of its requests, and of its replication stream */
    int64_t heard_ms;
};

/* Times are monotonic. */
struct old_slaves {
    struct addr host; /* of the one that was heard last */
    int64_t heard_ms, present_until_ms;
    int64_t unknown_until_ms; /* Until then, a slave may not have found this master. */
    bool is_replaced;         /* A current slave has connected from `host` since. */
    bool has_seen_tier, has_reported;
    struct current_slave current[SENDER_LINKS_MAX];
    size_t current_count;
};

/* Begins the time in which a new master waits to hear from its slaves. */
void old_slaves_init(struct old_slaves *old, const struct broker *b);

/* Notes a request of an old slave. */
void old_slaves_note(struct old_slaves *old, const struct broker *b, const struct addr *host);

/* Notes a request of a current slave. `stream` is NULL if the request does not name it. */
void old_slaves_note_current(struct old_slaves *old, const struct broker *b, int64_t id,
                             const struct addr *source, const struct addr *stream);

/* Returns whether a current slave has made a request from this host since the master's start. */
bool old_slaves_has_current_at(const struct old_slaves *old, const struct addr *source);

/* See broker_slave_may_drop_waiting(). */
bool old_slaves_may_drop_waiting(const struct old_slaves *old, const struct broker *b,
                                 const struct replica_link *link);

/* Tells the store whether to keep waiting messages local, and logs if some have already left. It
 * must run before the other features list their holds. */
void old_slaves_hold(struct old_slaves *old, const struct broker *b);

#endif
