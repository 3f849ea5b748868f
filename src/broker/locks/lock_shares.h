/* lock_shares.h: each user's share of the lock table (base/pool.h). Thread: broker loop. */
#ifndef SKYLARK_BROKER_LOCKS_LOCK_SHARES_H
#define SKYLARK_BROKER_LOCKS_LOCK_SHARES_H

#include "base/pool.h"
#include "broker/locks/locks.h"

struct lock_holder {
    struct slice client_id;
    struct slice user; /* May be empty; then the pool may be NULL. */
    struct pool *pool;
};

/* Does what locks_take() does, and counts the lock against the user. A renewal is never refused. */
bool locks_take_as(struct locks *l, struct slice group, const struct message_queue *q,
                   const struct lock_holder *holder);

#endif
